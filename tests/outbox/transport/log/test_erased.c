/* transport: what subscribers and handlers receive of a message that is older than the erasure of its subject. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/clock.h"
#include "outbox/producer.h"
#include "trilha/backup.h"
#include "trilha/private/bindings.h"
#include "trilha/relay.h"
#include "trilha/restore.h"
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
  const trilha_subject_request request = {
      .subject = TRILHA_TEXT("ana"), .tenant_id = TRILHA_TEXT("acme"), .reason = TRILHA_TEXT("test"), .force = true};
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

/* The backup then looks like its original, as a copied file does, and holds no message. */
static void acknowledge(const char *path) {
  char url[256];
  (void)snprintf(url, sizeof url, "sqlite:%s", path);
  const trilha_outbox_options where = {.url = url, .schema = "billing"};
  const trilha_restore_options options = {
      .user = TRILHA_TEXT("test"), .reason = TRILHA_TEXT("test"), .accept_ledger_loss = true};
  trilha_outbox *outbox = NULL;
  trilha_restore *restore = NULL;
  assert_int_equal(trilha_outbox_open(&where, &outbox, NULL), TRILHA_OK);
  assert_int_equal(trilha_restore_of_outbox(outbox, &restore, NULL), TRILHA_OK);
  assert_int_equal(trilha_restore_acknowledge(restore, &options, NULL), TRILHA_OK);
  trilha_restore_free(restore);
  trilha_outbox_close(outbox);
}

/* Leaves a message about Ana in a backup from before her erasure. */
static void lose_an_erasure(const trilha_fixture *f, const char *path) {
  const trilha_backup_options backup = {.store_url = f->url, .destination = path};
  const trilha_subject_request request = {
      .subject = TRILHA_TEXT("ana"), .tenant_id = TRILHA_TEXT("acme"), .reason = TRILHA_TEXT("test")};
  trilha_fixture_register(f->handle, "demand", "1.0.0", "{\"type\":\"object\",\"properties\":{\"who\":" SEALED "}}");
  relay(f->handle, "00000000-0000-4000-8000-000000000001", 1, trilha_clock_wall_us());
  trilha_producer producer = trilha_producer_open(f, true);
  trilha_outbox *outbox = trilha_producer_outbox(f);
  assert_int_equal(trilha_outbox_route_add(outbox, TRILHA_TEXT("demand"), TRILHA_TEXT("mail"), NULL), TRILHA_OK);
  trilha_outbox_close(outbox);
  trilha_message message = trilha_producer_message("acme", "2");
  message.message_type = TRILHA_TEXT("demand");
  message.payload = TRILHA_TEXT("{\"who\":\"ana\"}");
  trilha_producer_run(&producer, "BEGIN");
  assert_int_equal(trilha_producer_enqueue(&producer, &message, &(trilha_enqueued){0}, NULL), TRILHA_OK);
  trilha_producer_run(&producer, "COMMIT");
  trilha_producer_close(&producer);
  assert_int_equal(trilha_backup(&backup, NULL, NULL), TRILHA_OK);
  acknowledge(path);
  assert_int_equal(trilha_subject_erase(f->handle, &request, NULL, NULL), TRILHA_OK);
}

static void a_hosted_relay_applies_the_ledger_before_its_handler_gets_a_restored_message(void **state) {
  const trilha_fixture *f = *state;
  char url[256], options[512], payload[1024] = "";
  trilha_async *async = NULL;
  int64_t id = 0;
  (void)snprintf(url, sizeof url, "sqlite:%s/copy.db", f->folder);
  (void)snprintf(options, sizeof options, "{\"url\":\"%s\",\"schema\":\"billing\",\"destinations\":[\"mail\"]}", url);
  lose_an_erasure(f, url + strlen("sqlite:"));
  const trilha_options log = {.store_url = url, .keyring = f->keyring};
  assert_int_equal(trilha_async_open(&log, NULL, &async, NULL), TRILHA_OK);
  assert_int_equal(trilha_async_start_relay(async, options, 1, &id, NULL), TRILHA_OK);
  while (payload[0] == '\0' && trilha_async_wait(async, 120000)) {
    const trilha_async_item *item = trilha_async_take(async, 1);
    if (item != NULL && item->envelope != NULL)
      (void)snprintf(payload, sizeof payload, "%.*s", (int)item->envelope->payload.size, item->envelope->payload.data);
    trilha_async_items_free(item);
  }
  trilha_async_close(async);
  assert_non_null(strstr(payload, "trilha_apagado"));
  assert_null(strstr(payload, "\"ana\""));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(a_subscriber_gets_only_the_kept_fields_of_a_message_from_before_the_erasure,
                                      trilha_fixture_setup, trilha_fixture_teardown),
      cmocka_unit_test_setup_teardown(a_hosted_relay_applies_the_ledger_before_its_handler_gets_a_restored_message,
                                      trilha_fixture_setup, trilha_fixture_teardown),
  };
  cmocka_set_message_output(CM_OUTPUT_TAP);
  return cmocka_run_group_tests(tests, NULL, NULL);
}
