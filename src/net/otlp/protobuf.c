/* otlp/protobuf: a request in OTLP's JSON encoding, rewritten as Protocol Buffers.
 *
 * The encoders write JSON only, so both encodings carry the same. When an encoder gains a member, add its field below:
 * an unknown member fails the request. */
#include <stdlib.h>

#include "json/json.h"
#include "otlp/otlp_internal.h"

typedef enum kind { MESSAGE, STRING, HEX, VARINT, FIXED32, FIXED64, DOUBLE } kind;
enum { WIRE_VARINT = 0, WIRE_64 = 1, WIRE_BYTES = 2, WIRE_32 = 5, VARINT_BYTES = 10, DEPTH = 32 };

typedef struct field {
  const char *name; /* NULL ends a message's list */
  unsigned number;
  kind kind;
  const struct field *message;
} field;

/* Field numbers of opentelemetry-proto 1.x. */
static const field any_value[] = {
    {"stringValue", 1, STRING}, {"boolValue", 2, VARINT}, {"intValue", 3, VARINT}, {NULL}};
static const field key_value[] = {{"key", 1, STRING}, {"value", 2, MESSAGE, any_value}, {NULL}};
static const field resource[] = {{"attributes", 1, MESSAGE, key_value}, {NULL}};
static const field scope[] = {{"name", 1, STRING}, {"version", 2, STRING}, {NULL}};
static const field span_link[] = {{"traceId", 1, HEX}, {"spanId", 2, HEX}, {"flags", 6, FIXED32}, {NULL}};
static const field span_status[] = {{"message", 2, STRING}, {"code", 3, VARINT}, {NULL}};
static const field span[] = {{"traceId", 1, HEX},
                             {"spanId", 2, HEX},
                             {"traceState", 3, STRING},
                             {"parentSpanId", 4, HEX},
                             {"name", 5, STRING},
                             {"kind", 6, VARINT},
                             {"startTimeUnixNano", 7, FIXED64},
                             {"endTimeUnixNano", 8, FIXED64},
                             {"attributes", 9, MESSAGE, key_value},
                             {"links", 13, MESSAGE, span_link},
                             {"status", 15, MESSAGE, span_status},
                             {"flags", 16, FIXED32},
                             {NULL}};
static const field scope_spans[] = {{"scope", 1, MESSAGE, scope}, {"spans", 2, MESSAGE, span}, {NULL}};
static const field resource_spans[] = {
    {"resource", 1, MESSAGE, resource}, {"scopeSpans", 2, MESSAGE, scope_spans}, {NULL}};
static const field number_point[] = {{"startTimeUnixNano", 2, FIXED64},
                                     {"timeUnixNano", 3, FIXED64},
                                     {"asInt", 6, FIXED64},
                                     {"attributes", 7, MESSAGE, key_value},
                                     {NULL}};
static const field histogram_point[] = {{"startTimeUnixNano", 2, FIXED64},
                                        {"timeUnixNano", 3, FIXED64},
                                        {"count", 4, FIXED64},
                                        {"sum", 5, DOUBLE},
                                        {"bucketCounts", 6, FIXED64},
                                        {"explicitBounds", 7, DOUBLE},
                                        {"attributes", 9, MESSAGE, key_value},
                                        {NULL}};
static const field sum[] = {{"dataPoints", 1, MESSAGE, number_point},
                            {"aggregationTemporality", 2, VARINT},
                            {"isMonotonic", 3, VARINT},
                            {NULL}};
static const field histogram[] = {
    {"dataPoints", 1, MESSAGE, histogram_point}, {"aggregationTemporality", 2, VARINT}, {NULL}};
static const field metric[] = {{"name", 1, STRING},      {"description", 2, STRING},           {"unit", 3, STRING},
                               {"sum", 7, MESSAGE, sum}, {"histogram", 9, MESSAGE, histogram}, {NULL}};
static const field scope_metrics[] = {{"scope", 1, MESSAGE, scope}, {"metrics", 2, MESSAGE, metric}, {NULL}};
static const field resource_metrics[] = {
    {"resource", 1, MESSAGE, resource}, {"scopeMetrics", 2, MESSAGE, scope_metrics}, {NULL}};
static const field request[] = {
    {"resourceSpans", 1, MESSAGE, resource_spans}, {"resourceMetrics", 1, MESSAGE, resource_metrics}, {NULL}};

static size_t put_varint(unsigned char out[VARINT_BYTES], uint64_t value) {
  size_t size = 0;
  for (; value >= 0x80; value >>= 7) out[size++] = (unsigned char)(value | 0x80);
  out[size++] = (unsigned char)value;
  return size;
}

static void add_varint(trilha_buffer *out, uint64_t value) {
  unsigned char bytes[VARINT_BYTES];
  trilha_buffer_append(out, bytes, put_varint(bytes, value));
}

/* Inserts the length of what was appended since `start`, before it. */
static void insert_length(trilha_buffer *out, size_t start) {
  unsigned char bytes[VARINT_BYTES];
  size_t length = out->size - start, size = put_varint(bytes, length);
  trilha_buffer_append(out, bytes, size);
  if (out->failed != TRILHA_OK) return;
  memmove(out->data + start + size, out->data + start, length);
  memcpy(out->data + start, bytes, size);
}

/* The encoders write no negative numbers. */
static uint64_t bits_of(const field *f, const trilha_json_value *value) {
  uint64_t bits = 0;
  double real = 0;
  if (value->type == TRILHA_JSON_TRUE || value->type == TRILHA_JSON_FALSE) return value->type == TRILHA_JSON_TRUE;
  if (f->kind == DOUBLE && trilha_otlp_read_decimal(trilha_json_text(value), &real)) memcpy(&bits, &real, sizeof bits);
  for (size_t i = 0; f->kind != DOUBLE && i < value->size; i++) bits = bits * 10 + (uint64_t)(value->u.text[i] - '0');
  return bits;
}

static bool add_message(trilha_buffer *out, const field *fields, const trilha_json_value *object);

static bool add_field(trilha_buffer *out, const field *f, const trilha_json_value *value) {
  static const unsigned char wire_types[] = {
      [MESSAGE] = WIRE_BYTES, [STRING] = WIRE_BYTES, [HEX] = WIRE_BYTES, [VARINT] = WIRE_VARINT,
      [FIXED32] = WIRE_32,    [FIXED64] = WIRE_64,   [DOUBLE] = WIRE_64};
  const unsigned wire = wire_types[f->kind];
  add_varint(out, (uint64_t)f->number << 3 | wire);
  const size_t start = out->size;
  if (wire == WIRE_VARINT) {
    add_varint(out, bits_of(f, value));
  } else if (wire != WIRE_BYTES) {
    const uint64_t bits = bits_of(f, value);
    for (unsigned shift = 0; shift < (wire == WIRE_32 ? 32U : 64U); shift += 8)
      trilha_buffer_add_char(out, (char)(bits >> shift & 0xFF));
  } else if (f->kind == STRING) {
    trilha_buffer_add_text(out, trilha_json_text(value));
  } else if (f->kind == HEX) {
    for (size_t i = 0; i + 1 < value->size; i += 2) {
      const char pair[] = {value->u.text[i], value->u.text[i + 1], '\0'};
      trilha_buffer_add_char(out, (char)strtoul(pair, NULL, 16));
    }
  } else if (!add_message(out, f->message, value)) {
    return false;
  }
  if (wire == WIRE_BYTES) insert_length(out, start);
  return true;
}

static bool add_message(trilha_buffer *out, const field *fields, const trilha_json_value *object) {
  const trilha_json_value *key = object + 1;
  for (size_t i = 0; i < object->size; i++, key = trilha_json_next(key + 1)) {
    const field *f = fields;
    while (f->name != NULL && !trilha_json_is(key, f->name)) f++;
    if (f->name == NULL) return false;
    const trilha_json_value *value = key + 1;
    size_t count = 1;
    if (value->type == TRILHA_JSON_ARRAY) count = value++->size;
    for (size_t j = 0; j < count; j++, value = trilha_json_next(value))
      if (!add_field(out, f, value)) return false;
  }
  return true;
}

bool trilha_otlp_to_protobuf(trilha_buffer *body) {
  const trilha_json_limits limits = {TRILHA_JSON_BYTES_MAX, DEPTH, TRILHA_JSON_NUMBER_SIZE_MAX};
  trilha_json_document *document = NULL;
  if (trilha_json_parse(trilha_buffer_text(body), &limits, &document, NULL, NULL) != TRILHA_OK) return false;
  trilha_buffer_clear(body); /* the document has its own copy */
  bool done = add_message(body, request, document->values) && body->failed == TRILHA_OK;
  trilha_json_document_free(document);
  return done;
}

/* --- the response ------------------------------------------------------------------------------------------------- */

static uint64_t take_varint(trilha_text *rest) {
  uint64_t value = 0;
  for (unsigned shift = 0; rest->size > 0 && shift < 64; shift += 7) {
    unsigned char byte = (unsigned char)*rest->data++;
    rest->size--;
    value |= (uint64_t)(byte & 0x7F) << shift;
    if (byte < 0x80) return value;
  }
  return 0;
}

/* partial_success is field 1 of the response and rejected_spans is its field 1; encoders write fields in order. */
int64_t trilha_otlp_rejected_protobuf(trilha_text answer) {
  if (take_varint(&answer) != (1 << 3 | WIRE_BYTES) || take_varint(&answer) == 0) return 0;
  if (take_varint(&answer) != (1 << 3 | WIRE_VARINT)) return 0;
  uint64_t rejected = take_varint(&answer);
  return rejected <= INT32_MAX ? (int64_t)rejected : 0;
}
