/* transport/wire/map: a message as a CloudEvent 1.0.2, binary or structured, and as our own JSON. */
#include "base/error.h"
#include "cloudevent/cloudevent.h"
#include "transport/wire/wire.h"

/* docs/guide/webhooks.md lists the attributes. */
static trilha_cloudevent event_of(const trilha_envelope *e, char digits[3][TRILHA_DIGITS_SIZE]) {
  trilha_cloudevent event = trilha_cloudevent_of_message(e, digits);
  event.fields[TRILHA_CE_PARTITION_KEY] = e->aggregate_key;
  return event;
}

/* --- binary --------------------------------------------------------------------------------------------------- */

/* As section 3.1.3.2 of the HTTP binding says: exactly once, and only what it names. */
static void add_encoded(trilha_buffer *out, trilha_text value) {
  trilha_buffer_add_percent_encoded(out, value, "!#$&'()*+,/:;<=>?@[\\]^`{|}");
}

static trilha_status put_headers(const trilha_cloudevent *event, trilha_wire *wire, trilha_error *err) {
  TRILHA_BUFFER_SCOPED header = {0}, scratch = {0};
  trilha_status status = TRILHA_OK;
  for (int i = 0; status == TRILHA_OK && i < TRILHA_CE_CONTENT_TYPE; i++) {
    const trilha_text value = trilha_cloudevent_value(event, i, &scratch);
    if (value.data == NULL) continue;
    trilha_buffer_clear(&header);
    trilha_buffer_add_string(&header, "ce-");
    trilha_buffer_add_string(&header, trilha_cloudevent_name(i));
    const size_t name_size = header.size;
    add_encoded(&header, value);
    status = trilha_buffer_check(&scratch, err);
    if (status == TRILHA_OK) status = trilha_buffer_check(&header, err);
    if (status == TRILHA_OK)
      trilha_wire_header(wire, (trilha_text){header.data, name_size},
                         (trilha_text){header.data + name_size, header.size - name_size});
  }
  return status;
}

trilha_status trilha_map_cloudevents_binary(void *user, const trilha_envelope *envelope, trilha_wire *wire,
                                            trilha_error *err) {
  (void)user;
  char digits[3][TRILHA_DIGITS_SIZE];
  const trilha_cloudevent event = event_of(envelope, digits);
  const trilha_status status = put_headers(&event, wire, err);
  if (status == TRILHA_OK && envelope->traceparent.data != NULL)
    trilha_wire_header(wire, TRILHA_TEXT("traceparent"), envelope->traceparent);
  if (status == TRILHA_OK) trilha_wire_body(wire, TRILHA_TEXT("application/json"), envelope->payload);
  return status;
}

/* --- structured ------------------------------------------------------------------------------------------------- */

trilha_status trilha_map_cloudevents_structured(void *user, const trilha_envelope *envelope, trilha_wire *wire,
                                                trilha_error *err) {
  (void)user;
  char digits[3][TRILHA_DIGITS_SIZE];
  const trilha_cloudevent event = event_of(envelope, digits);
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_cloudevent_write_json(&json, &event);
  const trilha_status status = trilha_buffer_check(&json, err);
  if (status == TRILHA_OK && envelope->traceparent.data != NULL)
    trilha_wire_header(wire, TRILHA_TEXT("traceparent"), envelope->traceparent);
  if (status == TRILHA_OK)
    trilha_wire_body(wire, TRILHA_TEXT("application/cloudevents+json; charset=utf-8"), trilha_buffer_text(&json));
  return status;
}

/* --- our own ----------------------------------------------------------------------------------------------------- */

trilha_status trilha_map_envelope(void *user, const trilha_envelope *envelope, trilha_wire *wire, trilha_error *err) {
  (void)user;
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  trilha_envelope_write_json(&json, envelope);
  trilha_status status = trilha_buffer_check(&json, err);
  if (status == TRILHA_OK) trilha_wire_body(wire, TRILHA_TEXT("application/json"), trilha_buffer_text(&json));
  return status;
}
