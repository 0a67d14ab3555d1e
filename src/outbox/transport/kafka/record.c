/* transport/kafka/record: writes and reads the key and headers of a record. */
#include "transport/kafka/record.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/error.h"
#include "json/json.h"

#define NAME(literal) \
  { (literal), sizeof(literal) - 1 }
static const trilha_text names[TRILHA_CE_FIELDS] = {[TRILHA_CE_SPECVERSION] = NAME("ce_specversion"),
                                                    [TRILHA_CE_ID] = NAME("ce_id"),
                                                    [TRILHA_CE_SOURCE] = NAME("ce_source"),
                                                    [TRILHA_CE_TYPE] = NAME("ce_type"),
                                                    [TRILHA_CE_TIME] = NAME("ce_time"),
                                                    [TRILHA_CE_VERSION] = NAME("ce_dataschema"),
                                                    [TRILHA_CE_SUBJECT] = NAME("ce_subject"),
                                                    [TRILHA_CE_AGGREGATE_TYPE] = NAME("ce_aggregatetype"),
                                                    [TRILHA_CE_SEQUENCE] = NAME("ce_sequence"),
                                                    [TRILHA_CE_PREVIOUS_SEQUENCE] = NAME("ce_previoussequence"),
                                                    [TRILHA_CE_REVISION] = NAME("ce_revision"),
                                                    [TRILHA_CE_CORRELATION] = NAME("ce_correlationid"),
                                                    [TRILHA_CE_CAUSATION] = NAME("ce_causationid"),
                                                    [TRILHA_CE_TENANT] = NAME("ce_tenantid"),
                                                    [TRILHA_CE_COMPANY] = NAME("ce_companyid"),
                                                    [TRILHA_CE_LOG_SEQUENCE] = NAME("ce_logsequence"),
                                                    [TRILHA_CE_RECORDED] = NAME("ce_recordedtime"),
                                                    [TRILHA_CE_PAYLOAD_STATE] = NAME("ce_payloadstate"),
                                                    [TRILHA_CE_TRACEPARENT] = NAME("traceparent"),
                                                    [TRILHA_CE_TRACESTATE] = NAME("tracestate"),
                                                    [TRILHA_CE_SEALED] = NAME("trilha-sealed"),
                                                    [TRILHA_CE_CONTENT_TYPE] = NAME("content-type")};
static const char schema_prefix[] = "urn:trilha:";
enum { HEADER_FRAME_BYTES = 10 }; /* two varints */

trilha_text trilha_kafka_digits(int64_t number, char out[TRILHA_KAFKA_DIGITS_SIZE]) {
  char *const end = out + TRILHA_KAFKA_DIGITS_SIZE, *at = end;
  for (uint64_t rest = (uint64_t)number; at == end || rest != 0; rest /= 10) *--at = (char)('0' + rest % 10);
  return (trilha_text){at, (size_t)(end - at)};
}

void trilha_kafka_write_key(trilha_buffer *out, const trilha_kafka_record *record) {
  const trilha_text *f = record->fields;
  if (f[TRILHA_CE_SUBJECT].data == NULL) {
    trilha_buffer_add_text(out, f[f[TRILHA_CE_CORRELATION].data != NULL ? TRILHA_CE_CORRELATION : TRILHA_CE_ID]);
    return;
  }
  trilha_buffer_add_percent_encoded(out, f[TRILHA_CE_TENANT], "");
  trilha_buffer_add_char(out, '/');
  trilha_buffer_add_percent_encoded(out, f[TRILHA_CE_AGGREGATE_TYPE], "");
  trilha_buffer_add_char(out, '/');
  trilha_buffer_add_percent_encoded(out, f[TRILHA_CE_SUBJECT], "");
}

static trilha_text header_value(const trilha_kafka_record *record, int field, trilha_buffer *scratch) {
  if (field == TRILHA_CE_SPECVERSION) return TRILHA_TEXT("1.0");
  if (field == TRILHA_CE_CONTENT_TYPE) return TRILHA_TEXT("application/json");
  if (field != TRILHA_CE_SOURCE && field != TRILHA_CE_VERSION) return record->fields[field];
  const size_t start = scratch->size;
  if (field == TRILHA_CE_VERSION) {
    trilha_buffer_add_string(scratch, schema_prefix);
    trilha_buffer_add_percent_encoded(scratch, record->fields[TRILHA_CE_TYPE], "");
    trilha_buffer_add_char(scratch, ':');
  }
  trilha_buffer_add_percent_encoded(scratch, record->fields[field], "");
  return (trilha_text){trilha_buffer_text(scratch).data + start, scratch->size - start};
}

rd_kafka_headers_t *trilha_kafka_write_headers(const trilha_kafka_record *record, trilha_buffer *scratch,
                                               size_t *ret_size) {
  rd_kafka_headers_t *headers = rd_kafka_headers_new(TRILHA_CE_FIELDS);
  *ret_size = 0;
  for (int i = 0; i < TRILHA_CE_FIELDS; i++) {
    const trilha_text value = header_value(record, i, scratch);
    if (value.data == NULL) continue;
    rd_kafka_header_add(headers, names[i].data, (ssize_t)names[i].size, value.data, (ssize_t)value.size);
    *ret_size += names[i].size + value.size + HEADER_FRAME_BYTES;
  }
  return headers;
}

/* --- reading ---------------------------------------------------------------------------------------------------- */

static trilha_status invalid(const char *why, trilha_error *err) {
  return trilha_error_set(err, TRILHA_INVALID, "KAFKA_RECORD_INVALID", "%s", why);
}

static bool begins_with(trilha_text text, const char *prefix) {
  const size_t size = strlen(prefix);
  return text.data != NULL && text.size >= size && memcmp(text.data, prefix, size) == 0;
}

static void find_fields(const rd_kafka_headers_t *headers, trilha_text fields[TRILHA_CE_FIELDS]) {
  const char *name = NULL;
  const void *value = NULL;
  size_t size = 0;
  int field = 0; /* the search goes on from the last match, because our own records have them in this order */
  for (size_t i = 0; rd_kafka_header_get_all(headers, i, &name, &value, &size) == RD_KAFKA_RESP_ERR_NO_ERROR; i++) {
    trilha_text given = trilha_text_of(name);
    if (trilha_text_equal(given, TRILHA_TEXT("ce_traceparent"))) given = names[TRILHA_CE_TRACEPARENT];
    for (int tried = 0; tried < TRILHA_CE_FIELDS; tried++, field = field + 1 == TRILHA_CE_FIELDS ? 0 : field + 1) {
      if (!trilha_text_equal(given, names[field])) continue;
      fields[field] = (trilha_text){value, size};
      break;
    }
  }
}

trilha_kafka_headers *trilha_kafka_detach_headers(rd_kafka_message_t *message) {
  rd_kafka_headers_t *headers = NULL;
  trilha_text fields[TRILHA_CE_FIELDS] = {0};
  size_t size = 0;
  const bool any = rd_kafka_message_detach_headers(message, &headers) == RD_KAFKA_RESP_ERR_NO_ERROR;
  if (any) find_fields(headers, fields);
  for (int i = 0; i < TRILHA_CE_FIELDS; i++) size += fields[i].size + 1;
  trilha_kafka_headers *copy = malloc(sizeof *copy + size);
  for (size_t i = 0, at = 0; copy != NULL && i < TRILHA_CE_FIELDS; i++) {
    copy->fields[i] = (trilha_text){0};
    if (fields[i].data == NULL) continue;
    copy->fields[i] = (trilha_text){memcpy(copy->bytes + at, fields[i].data, fields[i].size), fields[i].size};
    at += fields[i].size;
    copy->bytes[at++] = '\0';
  }
  if (any) rd_kafka_headers_destroy(headers);
  return copy;
}

static void free_document(void *document) {
  trilha_json_document_free(document);
}

static trilha_status read_structured(trilha_arena *arena, trilha_kafka_record *record, trilha_error *err) {
  const trilha_json_limits limits = TRILHA_JSON_LIMITS;
  trilha_json_document *document = NULL;
  trilha_status status = trilha_json_parse(record->payload, &limits, &document, NULL, NULL);
  if (status != TRILHA_OK)
    return status == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : invalid("the value is not JSON", err);
  if (!trilha_arena_take_in(arena, document, free_document)) {
    trilha_json_document_free(document);
    return trilha_error_no_memory(err);
  }
  for (int i = 0; i < TRILHA_CE_SEALED; i++) {
    const char *name = names[i].data + (begins_with(names[i], "ce_") ? 3 : 0);
    const trilha_json_value *value = trilha_json_member(document->values, name);
    if (value != NULL && (value->type == TRILHA_JSON_STRING || value->type == TRILHA_JSON_NUMBER))
      record->fields[i] = trilha_json_text(value);
  }
  const trilha_json_value *data = trilha_json_member(document->values, "data");
  if (data == NULL) return invalid("the structured CloudEvent has no data member", err);
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  trilha_json_write(&json, data);
  record->payload = (trilha_text){trilha_arena_copy(arena, trilha_buffer_text(&json)), json.size};
  return json.failed == TRILHA_OK && record->payload.data != NULL ? TRILHA_OK : trilha_error_no_memory(err);
}

static bool decode(trilha_arena *arena, trilha_text *text) {
  if (trilha_text_find(*text, '%') == NULL) return true;
  char *out = trilha_arena_alloc(arena, text->size);
  size_t size = 0;
  for (size_t i = 0; out != NULL && i < text->size; i++) {
    const char *at = text->data + i;
    out[size++] = *at;
    if (*at != '%' || i + 2 >= text->size || !isxdigit((unsigned char)at[1]) || !isxdigit((unsigned char)at[2]))
      continue;
    out[size - 1] = (char)strtol((const char[]){at[1], at[2], '\0'}, NULL, 16);
    i += 2;
  }
  *text = (trilha_text){out, size};
  return out != NULL;
}

/* Another producer's dataschema names no version of ours. */
static trilha_text version_in(trilha_text schema) {
  if (!begins_with(schema, schema_prefix)) return TRILHA_TEXT("1.0.0");
  size_t start = schema.size;
  while (schema.data[start - 1] != ':') start--;
  return (trilha_text){schema.data + start, schema.size - start};
}

trilha_status trilha_kafka_read(const rd_kafka_message_t *message, const trilha_kafka_headers *headers,
                                trilha_arena *arena, trilha_kafka_record *record, trilha_error *err) {
  *record = (trilha_kafka_record){.payload = {message->payload, message->len}};
  trilha_text *f = record->fields;
  memcpy(f, headers->fields, sizeof headers->fields);
  if (message->payload == NULL) return invalid("the record has no value", err);
  if (begins_with(f[TRILHA_CE_CONTENT_TYPE], "application/cloudevents")) {
    const trilha_status status = read_structured(arena, record, err);
    if (status != TRILHA_OK) return status;
  }
  if (!trilha_text_is(f[TRILHA_CE_SPECVERSION], "1.0"))
    return invalid("the record is not a CloudEvent: it has no ce_specversion header with the value 1.0", err);
  if (f[TRILHA_CE_ID].size == 0 || f[TRILHA_CE_SOURCE].size == 0 || f[TRILHA_CE_TYPE].size == 0)
    return invalid("the CloudEvent lacks id, source or type", err);
  f[TRILHA_CE_VERSION] = version_in(f[TRILHA_CE_VERSION]);
  const bool decoded = decode(arena, &f[TRILHA_CE_SOURCE]) && decode(arena, &f[TRILHA_CE_VERSION]);
  return decoded ? TRILHA_OK : trilha_error_no_memory(err);
}
