/* consumer/kafka/mapping: fits a CloudEvent's attributes and data into an event.
 *
 * If you change a derived value, an event that is read again after the upgrade is no longer recognised as a repeat. */
#include "consumer/kafka/mapping.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/hash.h"
#include "base/uuid.h"
#include "json/json.h"

enum { SUFFIX_BYTES = 16, SUFFIX_CHARS = 1 + 2 * SUFFIX_BYTES };

/* Remembers a lack of memory, so that the caller checks once at the end. */
typedef struct mapper {
  trilha_arena *arena;
  bool failed;
} mapper;

static char *allocate(mapper *m, size_t size) {
  char *memory = trilha_arena_alloc(m->arena, size);
  m->failed |= memory == NULL;
  return memory;
}

static trilha_text keep(mapper *m, const trilha_buffer *text) {
  const char *copy = text->failed == TRILHA_OK ? trilha_arena_copy(m->arena, trilha_buffer_text(text)) : NULL;
  m->failed |= copy == NULL;
  return (trilha_text){copy, copy == NULL ? 0 : text->size};
}

static bool is_text(trilha_text text) {
  return trilha_utf8_valid(text.data, text.size) && trilha_text_find(text, '\0') == NULL;
}

/* --- attributes ------------------------------------------------------------------------------------------------- */

/* A version 8 UUID from SHA-256(SHA-256(scope) || SHA-256(name)). */
static void derive(trilha_text scope, trilha_text name, unsigned char out[16]) {
  unsigned char both[2 * TRILHA_SHA256_SIZE], digest[TRILHA_SHA256_SIZE];
  trilha_sha256(scope, both);
  trilha_sha256(name, both + TRILHA_SHA256_SIZE);
  trilha_sha256((trilha_text){(const char *)both, sizeof both}, digest);
  memcpy(out, digest, 16);
  out[6] = (out[6] & 0x0f) | 0x80;
  out[8] = (out[8] & 0x3f) | 0x80;
}

static trilha_text as_uuid(mapper *m, trilha_text scope, trilha_text given) {
  unsigned char id[16];
  if (given.size == 0) return (trilha_text){0};
  if (trilha_uuid_parse(given, id)) return given;
  char *text = allocate(m, TRILHA_UUID_TEXT_SIZE);
  derive(scope, given, id);
  if (text != NULL) trilha_uuid_format(id, text);
  return trilha_text_of(text);
}

/* A value that is too long keeps its beginning and ends in a digest, so that different values stay different. */
static trilha_text fit(mapper *m, trilha_text given, size_t most) {
  if (given.size == 0) return (trilha_text){0};
  const bool valid = is_text(given);
  if (valid && (given.size <= most || trilha_utf8_length(given.data, given.size) <= most)) return given;
  size_t kept = 0;
  for (size_t i = 0; valid && i < most - SUFFIX_CHARS; i++) trilha_utf8_next(given.data, given.size, &kept);
  unsigned char digest[TRILHA_SHA256_SIZE];
  char *text = allocate(m, kept + SUFFIX_CHARS + 1);
  if (text == NULL) return (trilha_text){0};
  trilha_sha256(given, digest);
  memcpy(text, given.data, kept);
  text[kept] = '~';
  trilha_hex(digest, SUFFIX_BYTES, text + kept + 1);
  return (trilha_text){text, kept + SUFFIX_CHARS};
}

/* Escapes that do not stand for text stay as they are. */
static trilha_text percent_decoded(mapper *m, trilha_text given) {
  char *out = trilha_text_find(given, '%') == NULL ? NULL : allocate(m, given.size);
  size_t size = 0;
  for (size_t i = 0; out != NULL && i < given.size; i++) {
    const char *at = given.data + i;
    out[size++] = *at;
    if (*at != '%' || i + 2 >= given.size || !isxdigit((unsigned char)at[1]) || !isxdigit((unsigned char)at[2]))
      continue;
    out[size - 1] = (char)strtol((const char[]){at[1], at[2], '\0'}, NULL, 16);
    i += 2;
  }
  return out != NULL && is_text((trilha_text){out, size}) ? (trilha_text){out, size} : given;
}

static trilha_text version_in(mapper *m, trilha_text schema) {
  if (schema.data == NULL) return TRILHA_TEXT("1.0.0");
  size_t start = schema.size;
  while (schema.data[start - 1] != ':') start--;
  return percent_decoded(m, (trilha_text){schema.data + start, schema.size - start});
}

static trilha_text time_of(mapper *m, const trilha_kafka_cloudevent *event, int64_t written_us) {
  const trilha_text given = event->record.fields[TRILHA_CE_TIME];
  int64_t us = 0;
  if (given.data != NULL &&
      (!event->foreign || (trilha_timestamp_parse(given, &us) && trilha_timestamp_round_centis(us, &us))))
    return given;
  char *text = written_us == 0 ? NULL : allocate(m, TRILHA_TIMESTAMP_SIZE);
  if (text != NULL) trilha_timestamp_format(written_us, text);
  return trilha_text_of(text);
}

/* --- data ------------------------------------------------------------------------------------------------------- */

/* The subtype is json, or ends in +json. */
static bool declares_json(trilha_text media) {
  const char *parameters = trilha_text_find(media, ';');
  size_t end = parameters == NULL ? media.size : (size_t)(parameters - media.data);
  while (end > 0 && (media.data[end - 1] == ' ' || media.data[end - 1] == '\t')) end--;
  if (end < 5 || (media.data[end - 5] != '/' && media.data[end - 5] != '+')) return false;
  for (size_t i = 0; i < 4; i++)
    if ((media.data[end - 4 + i] | 32) != "json"[i]) return false;
  return true;
}

static bool parses(mapper *m, trilha_text data) {
  const trilha_json_limits limits = TRILHA_JSON_LIMITS;
  trilha_json_document *document = NULL;
  const trilha_status status = trilha_json_parse(data, &limits, &document, NULL, NULL);
  if (status == TRILHA_OK) trilha_json_document_free(document);
  m->failed |= status == TRILHA_NO_MEMORY;
  return status == TRILHA_OK;
}

static bool is_space(char c) {
  return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static trilha_text trimmed(trilha_text json) {
  if (json.size >= 3 && memcmp(json.data, "\xef\xbb\xbf", 3) == 0) json = (trilha_text){json.data + 3, json.size - 3};
  while (json.size > 0 && is_space(json.data[0])) json = (trilha_text){json.data + 1, json.size - 1};
  while (json.size > 0 && is_space(json.data[json.size - 1])) json.size--;
  return json;
}

static void add_base64(mapper *m, trilha_buffer *out, trilha_text bytes) {
  char *text = allocate(m, bytes.size / 3 * 4 + 5);
  if (text == NULL) return;
  size_t size = trilha_base64url((const unsigned char *)bytes.data, bytes.size, text);
  for (size_t i = 0; i < size; i++)
    if (text[i] == '-' || text[i] == '_') text[i] = text[i] == '-' ? '+' : '/';
  while (size % 4 != 0) text[size++] = '=';
  trilha_json_write_string(out, (trilha_text){text, size});
}

/* A JSON object is the payload. Other data is wrapped in one, under the names of the JSON event format. Data that is
 * declared as JSON and is not passes unchanged, so that the import reports where it is malformed. */
static trilha_text payload_of(mapper *m, const trilha_kafka_cloudevent *event) {
  const trilha_text data = event->record.payload, media = event->record.fields[TRILHA_CE_CONTENT_TYPE];
  if (data.size == 0) return TRILHA_TEXT("{}");
  if (!event->foreign) return data;
  const trilha_text json = trimmed(data);
  const bool is_object = json.size > 0 && json.data[0] == '{', declared = declares_json(media);
  const bool trusted = event->is_json || (declared && is_object);
  const bool is_json = trusted || ((declared || is_object || media.size == 0) && parses(m, json));
  if (is_json ? is_object : declared) return json;
  if (is_json && trilha_text_is(json, "null")) return TRILHA_TEXT("{}");
  TRILHA_BUFFER_SCOPED out = {0};
  const bool as_text = !is_json && is_text(data);
  trilha_buffer_add_string(&out, is_json || as_text ? "{\"data\":" : "{\"data_base64\":");
  if (is_json)
    trilha_buffer_add_text(&out, json);
  else if (as_text)
    trilha_json_write_string(&out, data);
  else
    add_base64(m, &out, data);
  if (!declared && media.size > 0 && is_text(media)) {
    trilha_buffer_add_string(&out, ",\"datacontenttype\":");
    trilha_json_write_string(&out, media);
  }
  trilha_buffer_add_char(&out, '}');
  return keep(m, &out);
}

trilha_status trilha_kafka_map(const trilha_kafka_cloudevent *event, int64_t written_us, trilha_arena *arena,
                               trilha_publication *ret_publication, unsigned char ret_identity[16], trilha_error *err) {
  const trilha_text *f = event->record.fields, source = f[TRILHA_CE_SOURCE], state = f[TRILHA_CE_TRACESTATE];
  mapper m = {.arena = arena};
  const bool keeps_id = !event->foreign && trilha_uuid_parse(f[TRILHA_CE_ID], ret_identity);
  if (!keeps_id) derive(source, f[TRILHA_CE_ID], ret_identity);
  const trilha_text parent = f[TRILHA_CE_TRACEPARENT]; /* W3C: ignore an invalid one */
  const bool traced = parent.size <= TRILHA_SIDE_CHARS_MAX && trilha_trace_parse(parent, NULL);
  const bool state_fits = traced && state.size > 0 && state.size <= TRILHA_TRACESTATE_CHARS_MAX && is_text(state);
  *ret_publication =
      (trilha_publication){.tipo = f[TRILHA_CE_TYPE],
                           .origem = fit(&m, percent_decoded(&m, source), TRILHA_ORIGEM_CHARS_MAX),
                           .payload = payload_of(&m, event),
                           .event_id = keeps_id ? f[TRILHA_CE_ID] : as_uuid(&m, source, f[TRILHA_CE_ID]),
                           .versao_schema = version_in(&m, f[TRILHA_CE_VERSION]),
                           .timestamp = time_of(&m, event, written_us),
                           /* A correlation spans sources. A cause is taken to be an event of the same source. */
                           .correlacao_id = as_uuid(&m, TRILHA_TEXT(""), f[TRILHA_CE_CORRELATION]),
                           .causation_id = as_uuid(&m, source, f[TRILHA_CE_CAUSATION]),
                           .tenant_id = fit(&m, f[TRILHA_CE_TENANT], TRILHA_SIDE_CHARS_MAX),
                           .company_id = fit(&m, f[TRILHA_CE_COMPANY], TRILHA_SIDE_CHARS_MAX),
                           .aggregate_type = fit(&m, f[TRILHA_CE_AGGREGATE_TYPE], TRILHA_SIDE_CHARS_MAX),
                           .aggregate_key = fit(&m, f[TRILHA_CE_SUBJECT], TRILHA_SIDE_CHARS_MAX),
                           .aggregate_sequence = trilha_kafka_number(f[TRILHA_CE_SEQUENCE]),
                           .traceparent = traced ? parent : (trilha_text){0},
                           .tracestate = state_fits ? state : (trilha_text){0}};
  return m.failed ? trilha_error_no_memory(err) : TRILHA_OK;
}
