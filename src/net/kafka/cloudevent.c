/* kafka/cloudevent: reads both content modes of the CloudEvents Kafka binding. */
#include "kafka/cloudevent.h"

#include <stdlib.h>

#include "base/error.h"
#include "base/hash.h"
#include "json/json.h"

static trilha_status invalid(const char *why, trilha_error *err) {
  return trilha_error_set(err, TRILHA_INVALID, "KAFKA_RECORD_INVALID", "%s", why);
}

/* Without regard to case. */
static bool begins_with(trilha_text text, const char *prefix) {
  const size_t size = strlen(prefix);
  size_t i = 0;
  while (i < size && i < text.size &&
         (text.data[i] >= 'A' && text.data[i] <= 'Z' ? text.data[i] | 32 : text.data[i]) == prefix[i])
    i++;
  return i == size;
}

/* Other spellings of a header: the tracing extension's attributes, and HTTP's capitals. */
static int alias_of(trilha_text name) {
  if (trilha_text_is(name, "ce_traceparent")) return TRILHA_CE_TRACEPARENT;
  if (trilha_text_is(name, "ce_tracestate")) return TRILHA_CE_TRACESTATE;
  const bool is_type = trilha_text_is(name, "Content-Type") || trilha_text_is(name, "ce_datacontenttype");
  return is_type ? TRILHA_CE_CONTENT_TYPE : -1;
}

static void find_fields(const rd_kafka_headers_t *headers, trilha_text fields[TRILHA_CE_FIELDS]) {
  const trilha_text *names = trilha_kafka_header_names();
  const char *name = NULL;
  const void *value = NULL;
  size_t size = 0;
  int field = 0; /* the search goes on from the last match, because our own records have them in this order */
  for (size_t i = 0; rd_kafka_header_get_all(headers, i, &name, &value, &size) == RD_KAFKA_RESP_ERR_NO_ERROR; i++) {
    const trilha_text given = trilha_text_of(name);
    int tried = 0;
    for (; tried < TRILHA_CE_FIELDS && !trilha_text_equal(given, names[field]); tried++)
      field = field + 1 == TRILHA_CE_FIELDS ? 0 : field + 1;
    const int found = tried < TRILHA_CE_FIELDS ? field : alias_of(given);
    if (found >= 0 && (found == field || fields[found].data == NULL)) fields[found] = (trilha_text){value, size};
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

static trilha_status take_data(const trilha_json_value *envelope, trilha_arena *arena, trilha_kafka_cloudevent *event,
                               trilha_error *err) {
  const trilha_json_value *data = trilha_json_member(envelope, "data");
  const trilha_text encoded = trilha_json_member_string(envelope, "data_base64");
  trilha_text *payload = &event->record.payload;
  *payload = (trilha_text){0};
  if (encoded.data != NULL) {
    unsigned char *bytes = trilha_arena_alloc(arena, encoded.size + 1);
    if (bytes == NULL) return trilha_error_no_memory(err);
    payload->data = (const char *)bytes;
    return trilha_base64_decode(encoded, bytes, &payload->size) ? TRILHA_OK : invalid("data_base64 is not Base64", err);
  }
  if (data == NULL) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_json_write(&json, data);
  *payload = (trilha_text){trilha_arena_copy(arena, trilha_buffer_text(&json)), json.size};
  event->is_json = true;
  return json.failed == TRILHA_OK && payload->data != NULL ? TRILHA_OK : trilha_error_no_memory(err);
}

/* The JSON event format. Without a content type that announces it, a value that is no such envelope is left alone. */
static trilha_status read_structured(bool announced, trilha_arena *arena, trilha_kafka_cloudevent *event,
                                     trilha_error *err) {
  const trilha_json_limits limits = TRILHA_JSON_LIMITS;
  trilha_text *fields = event->record.fields;
  trilha_json_document *document = NULL;
  const trilha_text value = event->record.payload.data == NULL ? TRILHA_TEXT("") : event->record.payload;
  const trilha_status status = trilha_json_parse(value, &limits, &document, NULL, NULL);
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  if (status != TRILHA_OK)
    return announced ? invalid("the structured CloudEvent is not in the JSON event format", err) : TRILHA_OK;
  if (!trilha_arena_take_in(arena, document, free_document)) {
    trilha_json_document_free(document);
    return trilha_error_no_memory(err);
  }
  if (!announced && trilha_json_member(document->values, "specversion") == NULL) return TRILHA_OK;
  for (int i = 0; i < TRILHA_CE_FIELDS; i++) {
    const char *name = trilha_cloudevent_name(i);
    const trilha_json_value *member = i == TRILHA_CE_SEALED ? NULL : trilha_json_member(document->values, name);
    if (member != NULL && (member->type == TRILHA_JSON_STRING || member->type == TRILHA_JSON_NUMBER))
      fields[i] = trilha_json_text(member);
  }
  fields[TRILHA_CE_CONTENT_TYPE] = trilha_json_member_string(document->values, "datacontenttype");
  return take_data(document->values, arena, event, err);
}

trilha_status trilha_kafka_read(trilha_text value, const trilha_text headers[TRILHA_CE_FIELDS], trilha_arena *arena,
                                trilha_kafka_cloudevent *event, trilha_error *err) {
  trilha_text *f = event->record.fields;
  memcpy(f, headers, sizeof event->record.fields);
  event->record.payload = value;
  event->foreign = event->is_json = false;
  const trilha_text media = f[TRILHA_CE_CONTENT_TYPE];
  const bool has_headers = f[TRILHA_CE_SPECVERSION].size > 0;
  /* An envelope in another format, such as Avro, is read in binary mode if it also has the headers. */
  const bool announced = begins_with(media, has_headers ? "application/cloudevents+json" : "application/cloudevents");
  if (announced || !has_headers) {
    const trilha_status status = read_structured(announced, arena, event, err);
    if (status != TRILHA_OK) return status;
  }
  if (!trilha_text_is(f[TRILHA_CE_SPECVERSION], "1.0"))
    return invalid("the record is not a CloudEvent: it has no ce_specversion header with the value 1.0", err);
  if (f[TRILHA_CE_ID].size == 0 || f[TRILHA_CE_SOURCE].size == 0 || f[TRILHA_CE_TYPE].size == 0)
    return invalid("the CloudEvent lacks id, source or type", err);
  if (!begins_with(f[TRILHA_CE_VERSION], TRILHA_CE_SCHEMA_PREFIX)) f[TRILHA_CE_VERSION] = (trilha_text){0};
  event->foreign = f[TRILHA_CE_VERSION].data == NULL && !trilha_text_is(f[TRILHA_CE_PAYLOAD_STATE], "redigido");
  return TRILHA_OK;
}

int64_t trilha_kafka_number(trilha_text attribute) {
  int64_t number = 0;
  for (size_t i = 0; i < attribute.size; i++) {
    if (attribute.size > 18 || attribute.data[i] < '0' || attribute.data[i] > '9') return 0;
    number = number * 10 + (attribute.data[i] - '0');
  }
  return number;
}
