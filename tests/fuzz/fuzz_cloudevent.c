/* fuzz: a Kafka record of any producer, in binary or structured mode. Whatever is read as a CloudEvent maps to
 * attributes that a publication accepts, and events of different sources have different identities.
 *
 * An input is lines of the form HEADER=VALUE, an empty line, and the record's value. */
#include "base/clock.h"
#include "base/uuid.h"
#include "consumer/kafka/mapping.h"
#include "fuzz/fuzz.h"
#include "json/json.h"

static trilha_text take_headers(trilha_text rest, trilha_text headers[TRILHA_CE_FIELDS]) {
  for (const char *end; (end = trilha_text_find(rest, '\n')) != NULL;) {
    const trilha_text line = {rest.data, (size_t)(end - rest.data)};
    const char *equals = trilha_text_find(line, '=');
    rest = (trilha_text){end + 1, rest.size - line.size - 1};
    if (line.size == 0) return rest;
    for (int i = 0; equals != NULL && i < TRILHA_CE_FIELDS; i++)
      if (trilha_text_equal((trilha_text){line.data, (size_t)(equals - line.data)}, trilha_kafka_header_names()[i]))
        headers[i] = (trilha_text){equals + 1, (size_t)(end - equals - 1)};
  }
  return (trilha_text){0};
}

static bool fits(trilha_text text, size_t most) {
  return text.data == NULL ||
         (text.size > 0 && trilha_utf8_valid(text.data, text.size) && trilha_text_find(text, '\0') == NULL &&
          trilha_utf8_length(text.data, text.size) <= most);
}

static bool is_uuid_or_absent(trilha_text text) {
  unsigned char id[16];
  return text.data == NULL || trilha_uuid_parse(text, id);
}

static void check_attributes(const trilha_publication *p) {
  CHECK(p->origem.data != NULL && fits(p->origem, TRILHA_ORIGEM_CHARS_MAX));
  CHECK(fits(p->tenant_id, TRILHA_SIDE_CHARS_MAX) && fits(p->company_id, TRILHA_SIDE_CHARS_MAX));
  CHECK(fits(p->aggregate_type, TRILHA_SIDE_CHARS_MAX) && fits(p->aggregate_key, TRILHA_SIDE_CHARS_MAX));
  CHECK(fits(p->tracestate, TRILHA_TRACESTATE_CHARS_MAX) && p->aggregate_sequence >= 0);
  CHECK(p->event_id.data != NULL && is_uuid_or_absent(p->event_id));
  CHECK(is_uuid_or_absent(p->correlacao_id) && is_uuid_or_absent(p->causation_id));
}

/* Only data that is declared as JSON can be malformed, and then it is passed on unchanged. */
static void check_payload(const trilha_kafka_cloudevent *event, trilha_text payload) {
  const trilha_json_limits limits = {TRILHA_JSON_BYTES_MAX, TRILHA_JSON_DEPTH_MAX, TRILHA_JSON_NUMBER_SIZE_MAX};
  const trilha_text data = event->record.payload;
  trilha_json_document *document = NULL;
  trilha_json_fault fault = {0};
  if (trilha_json_parse(payload, &limits, &document, &fault, NULL) != TRILHA_OK) {
    CHECK(strcmp(fault.code, "JSON_DEPTH") == 0 || (uintptr_t)payload.data - (uintptr_t)data.data <= data.size);
    return;
  }
  CHECK(document->values->type == TRILHA_JSON_OBJECT);
  trilha_json_document_free(document);
}

void trilha_fuzz(const char *data, size_t size) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_text headers[TRILHA_CE_FIELDS] = {0};
  const trilha_text value = take_headers((trilha_text){data, size}, headers);
  trilha_kafka_cloudevent event;
  trilha_publication publication;
  trilha_error error = {0};
  unsigned char identity[16], other[16];
  int64_t us = 0;
  if (trilha_kafka_read(value, headers, &arena, &event, &error) != TRILHA_OK) {
    CHECK(strcmp(error.code, "KAFKA_RECORD_INVALID") == 0);
    return;
  }
  CHECK(trilha_kafka_map(&event, 1000, &arena, &publication, identity, NULL) == TRILHA_OK);
  check_attributes(&publication);
  if (!event.foreign) return;
  CHECK(trilha_timestamp_parse(publication.timestamp, &us) && trilha_timestamp_round_centis(us, &us));
  check_payload(&event, publication.payload);
  event.record.fields[TRILHA_CE_SOURCE].size--;
  CHECK(trilha_kafka_map(&event, 1000, &arena, &publication, other, NULL) == TRILHA_OK);
  CHECK(memcmp(identity, other, sizeof other) != 0);
}
