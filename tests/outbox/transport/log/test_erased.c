/* transport: what live subscribers receive of a message that is older than the erasure of its subject. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/clock.h"
#include "outbox/producer.h"
#include "trilha/relay.h"
#include "trilha/subject.h"

#define SEALED "{\"x-redacao\":{\"selar\":{\"titular\":\"/who\"}}}"

typedef struct received {
  trilha_payload_state state;
  char payload[100];
} received;

static trilha_status keep(void *user, const trilha_event *event, trilha_delivery *delivery) {
  received *r = user;
  r->state = event->payload_estado;
  (void)snprintf(r->payload, sizeof r->payload, "%s", event->payload);
  return TRILHA_OK;
}

static void relay(trilha *handle, const char *id, int64_t sequence, int64_t enqueued_at_us) {
  const trilha_envelope envelope = {.message_id = trilha_text_of(id),
                                    .message_type = TRILHA_TEXT("demand"),
                                    .version = TRILHA_TEXT("1.0.0"),
                                    .origin = TRILHA_TEXT("app"),
                                    .tenant_id = TRILHA_TEXT("acme"),
                                    .aggregate_type = TRILHA_TEXT("case"),
                                    .aggregate_key = TRILHA_TEXT("1"),
                                    .aggregate_sequence = sequence,
                                    .payload = TRILHA_TEXT("{\"who\":\"ana\"}"),
                                    .enqueued_at_us = enqueued_at_us};
  trilha_error error = {0};
  if (trilha_send_to_bus(handle, &envelope, &error) != TRILHA_OK) fail_msg("%s: %s", error.code, error.text);
}

static void a_subscriber_gets_only_the_kept_fields_of_a_message_from_before_the_erasure(void **state) {
  const trilha_fixture *f = *state;
  received got = {0};
  const trilha_subscription subscription = {
      .tipo = TRILHA_TEXT("demand"), .colonia = TRILHA_TEXT("live"), .handler = keep, .user = &got};
  const trilha_subject_request request = {.size = sizeof request,
                                          .subject = TRILHA_TEXT("ana"),
                                          .tenant_id = TRILHA_TEXT("acme"),
                                          .reason = TRILHA_TEXT("test"),
                                          .force = true};
  int64_t id = 0;
  trilha_fixture_register(f->handle, "demand", "1.0.0", "{\"type\":\"object\",\"properties\":{\"who\":" SEALED "}}");
  assert_int_equal(trilha_subscribe(f->handle, &subscription, &id, NULL), TRILHA_OK);
  const int64_t before_us = trilha_clock_wall_us();
  assert_int_equal(trilha_subject_erase(f->handle, &request, NULL, NULL), TRILHA_OK);

  relay(f->handle, "00000000-0000-4000-8000-000000000001", 1, before_us);
  assert_int_equal(got.state, TRILHA_PAYLOAD_APAGADO);
  assert_string_equal(got.payload, "{}");
  relay(f->handle, "00000000-0000-4000-8000-000000000002", 2, trilha_clock_wall_us());
  assert_int_equal(got.state, TRILHA_PAYLOAD_COMPLETO);
  assert_non_null(strstr(got.payload, "ana"));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(a_subscriber_gets_only_the_kept_fields_of_a_message_from_before_the_erasure,
                                      trilha_fixture_setup, trilha_fixture_teardown),
  };
  cmocka_set_message_output(CM_OUTPUT_TAP);
  return cmocka_run_group_tests(tests, NULL, NULL);
}
