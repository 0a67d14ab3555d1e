/* Both stores answer the watcher's questions alike, and a flush mark stands for one stored event only. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "outbox/producer.h"
#include "store/outbox.h"
#include "store/postgres/postgres.h"
#include "store/sqlite/sqlite.h"
#include "store/watcher.h"
#include "support/cases.h"
#include "support/expect.h"

enum { INTERVAL_MS = 10, SILENT_MS = 300, PATIENCE_MS = 60000 };

static trilha_store *open_log(const trilha_fixture *f) {
  const trilha_store_options options = {.url = trilha_text_of(f->url)};
  trilha_store *store = NULL;
  CHECKED((f->is_postgres ? trilha_postgres_open : trilha_sqlite_open)(&options, &store, error));
  return store;
}

static trilha_outbox_store *open_outbox(const trilha_fixture *f, const char *schema) {
  const trilha_store_options options = {.url = trilha_text_of(f->url)};
  trilha_outbox_store *store = NULL;
  CHECKED((f->is_postgres ? trilha_postgres_outbox_open : trilha_sqlite_outbox_open)(&options, schema, &store, error));
  return store;
}

static trilha_watch watch_of(trilha_question_kind kind, const trilha_text *names, size_t count) {
  return (trilha_watch){
      .kind = kind, .names = names, .name_count = count, .group = TRILHA_TEXT(""), .interval_ms = INTERVAL_MS};
}

static bool fires_within(trilha_watch *watch, int64_t number, int64_t ms) {
  trilha_watch_disarm(watch);
  trilha_watch_arm(watch, number, INTERVAL_MS);
  return trilha_watch_wait(watch, ms) && trilha_watch_has_fired(watch);
}

/* A watch may fire without cause, as while the watcher connects, but not for ever. */
static bool answer_is_no(trilha_watch *watch, int64_t number) {
  for (const trilha_deadline end = trilha_deadline_in_ms(PATIENCE_MS); !trilha_deadline_passed(end);)
    if (!fires_within(watch, number, SILENT_MS)) return true;
  return false;
}

static bool answer_is_yes(trilha_watch *watch, int64_t number) {
  for (int i = 0; i < 3; i++)
    if (!fires_within(watch, number, PATIENCE_MS)) return false;
  return true;
}

static void publish(trilha *handle, const char *type) {
  const trilha_publication event = {
      .tipo = trilha_text_of(type), .origem = TRILHA_TEXT("loja"), .payload = TRILHA_TEXT("{}")};
  trilha_publish_result result = {0};
  trilha_fixture_register(handle, type, "1.0.0", "{\"type\":\"object\",\"x-redacao\":\"manter\"}");
  CHECKED(trilha_publish_many(handle, &event, 1, &result, error));
  trilha_publish_result_done(&result);
}

static void only_a_later_event_of_its_types_or_a_shorter_log_fires_a_watch_for_events(void **state) {
  const trilha_fixture *f = *state;
  const trilha_text types[] = {TRILHA_TEXT("pedido.criado"), TRILHA_TEXT("pedido.pago")};
  trilha_store *log = open_log(f);
  trilha_watch events = watch_of(TRILHA_QUESTION_EVENTS, types, 2);
  log->op->watch(log, &events);
  assert_true(answer_is_no(&events, 0));
  publish(f->handle, "nota.emitida");
  assert_true(answer_is_no(&events, 0));
  publish(f->handle, "pedido.pago");
  assert_true(answer_is_yes(&events, 1));
  assert_true(answer_is_no(&events, 2));
  assert_true(answer_is_yes(&events, 3));
  trilha_watch_end(&events);
  log->op->close(log);
}

static bool colony_has(trilha_store *log, const char *name, trilha_question_kind kind, int64_t token, bool expected) {
  const trilha_text colony = trilha_text_of(name);
  trilha_watch watch = watch_of(kind, &colony, 1);
  log->op->watch(log, &watch);
  const bool answer = expected ? answer_is_yes(&watch, token) : !answer_is_no(&watch, token);
  trilha_watch_end(&watch);
  return answer;
}

#define ASSERT_ANSWER(expected, ...) assert_int_equal(colony_has(__VA_ARGS__, expected), expected)
#define CHANGE(f, verb, rest)        trilha_fixture_change(f, verb " core." rest, verb " core_" rest)
#define A_TIME                       "'2026-01-01T00:00:00.00Z'"

static void a_request_fires_its_colonys_watch_until_that_consumer_takes_it(void **state) {
  trilha_store *log = open_log(*state);
  ASSERT_ANSWER(false, log, "faturas", TRILHA_QUESTION_REQUEST, 1);
  CHANGE(*state, "INSERT INTO",
         "reprocess_request (request, colonia, grupo, user_name, created_at) VALUES (1, 'faturas', '', 'ana', " A_TIME
         ")");
  ASSERT_ANSWER(true, log, "faturas", TRILHA_QUESTION_REQUEST, 1);
  ASSERT_ANSWER(false, log, "estoque", TRILHA_QUESTION_REQUEST, 1);
  CHANGE(*state, "UPDATE", "reprocess_request SET status = 'taken', token = 1");
  ASSERT_ANSWER(false, log, "faturas", TRILHA_QUESTION_REQUEST, 1);
  ASSERT_ANSWER(true, log, "faturas", TRILHA_QUESTION_REQUEST, 2);
  log->op->close(log);
}

static void a_pause_fires_only_its_colonys_watch(void **state) {
  trilha_store *log = open_log(*state);
  CHANGE(*state, "INSERT INTO", "consumer_pause (colonia, user_name, reason) VALUES ('faturas', 'ana', 'deploy')");
  ASSERT_ANSWER(true, log, "faturas", TRILHA_QUESTION_PAUSE, 1);
  ASSERT_ANSWER(false, log, "estoque", TRILHA_QUESTION_PAUSE, 1);
  log->op->close(log);
}

static void a_dead_letter_fires_a_watch_only_while_it_is_retried(void **state) {
  const trilha_fixture *f = *state;
  trilha_store *log = open_log(f);
  publish(f->handle, "pedido.criado");
#define DEAD_LETTER(prefix)                                                                             \
  "INSERT INTO " prefix                                                                                 \
  "dead_letter_queue (event_id, sequence_number, colonia, mensagem_erro, ultima_tentativa, criado_em) " \
  "SELECT event_id, sequence_number, 'faturas', 'no stock', criado_em, criado_em FROM " prefix "event_log"
  trilha_fixture_change(f, DEAD_LETTER("core."), DEAD_LETTER("core_"));
  ASSERT_ANSWER(false, log, "faturas", TRILHA_QUESTION_RETRIES, 1);
  CHANGE(f, "UPDATE", "dead_letter_queue SET status = 'retrying'");
  ASSERT_ANSWER(true, log, "faturas", TRILHA_QUESTION_RETRIES, 1);
  log->op->close(log);
}

static void a_due_lane_of_any_tenant_fires_only_its_own_outbox_and_destination(void **state) {
  const trilha_text names[] = {TRILHA_TEXT("everything"), TRILHA_TEXT("other")};
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_outbox_store *billing = open_outbox(p.f, "billing"), *stock = open_outbox(p.f, "stock");
  CHECKED(stock->op->install(stock, false, NULL, NULL, error));
  CHECKED(stock->op->route_add(stock, TRILHA_TEXT("*"), names[0], error));
  CHECKED(billing->op->route_add(billing, TRILHA_TEXT("other.*"), names[1], error));
  trilha_watch watches[] = {watch_of(TRILHA_QUESTION_LANES, names, 1), watch_of(TRILHA_QUESTION_LANES, names, 1),
                            watch_of(TRILHA_QUESTION_LANES, names + 1, 1), watch_of(TRILHA_QUESTION_DELAYED, NULL, 0)};
  for (int i = 0; i < 4; i++) billing->op->watch(i == 1 ? stock : billing, &watches[i]);
  assert_ptr_equal(watches[0].watcher, watches[1].watcher);
  trilha_producer_say(&p, "acme", "1");
  trilha_fixture_change(p.f, "UPDATE billing.outbox_lane SET due_at = due_at + interval '1 hour'",
                        "UPDATE billing_outbox_lane SET due_us = due_us + 3600000000");
  assert_true(answer_is_no(&watches[0], 0));
  trilha_producer_say(&p, "zeta", "1");
  for (int i = 1; i < 4; i++) assert_true(answer_is_no(&watches[i], 0));
  assert_true(answer_is_yes(&watches[0], 0));
  for (int i = 0; i < 4; i++) trilha_watch_end(&watches[i]);
  billing->op->close(billing);
  stock->op->close(stock);
  trilha_producer_close(&p);
}

static void a_broken_outbox_fires_its_watch_and_the_others_go_on(void **state) {
  const trilha_text name = TRILHA_TEXT("everything");
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_outbox_store *billing = open_outbox(p.f, "billing");
  trilha_store *log = open_log(p.f);
  trilha_watch lanes = watch_of(TRILHA_QUESTION_LANES, &name, 1), events = watch_of(TRILHA_QUESTION_EVENTS, &name, 1);
  billing->op->watch(billing, &lanes);
  log->op->watch(log, &events);
  assert_true(answer_is_no(&lanes, 0));
  trilha_producer_run(&p, p.f->is_postgres ? "BEGIN; LOCK TABLE {p}outbox_lane" : "DROP INDEX {p}outbox_lane_soonest");
  assert_true(answer_is_yes(&lanes, 0));
  assert_true(answer_is_no(&events, 0));
  trilha_watch_end(&lanes);
  trilha_watch_end(&events);
  trilha_producer_close(&p);
  billing->op->close(billing);
  log->op->close(log);
}

static void count_warning(void *user, const trilha_diagnostic *diagnostic) {
  if (strcmp(diagnostic->name, "postgres.watcher_failing") == 0) atomic_fetch_add((atomic_int *)user, 1);
}

static void a_poll_that_keeps_failing_is_logged_once(void **state) {
  static atomic_int warnings;
  const trilha_text colony = TRILHA_TEXT("faturas");
  const trilha_fixture *f = *state;
  const trilha_store_options options = {.url = trilha_text_of(f->url), .diagnostics = {count_warning, &warnings}};
  trilha_store *log = NULL;
  CHECKED(trilha_postgres_open(&options, &log, error));
  CHANGE(f, "DROP FUNCTION", "watcher_answers");
  trilha_watch pause = watch_of(TRILHA_QUESTION_PAUSE, &colony, 1);
  log->op->watch(log, &pause);
  for (const trilha_deadline end = trilha_deadline_in_ms(PATIENCE_MS); warnings == 0 && !trilha_deadline_passed(end);)
    assert_true(answer_is_yes(&pause, 0));
  for (const trilha_deadline end = trilha_deadline_in_ms((int64_t)2 * TRILHA_WATCH_FAILED_MS);
       !trilha_deadline_passed(end);)
    assert_true(answer_is_yes(&pause, 0));
  assert_int_equal(warnings, 1);
  trilha_watch_end(&pause);
  log->op->close(log);
}

#define IS_FLUSHED "SELECT core.event_log_is_flushed()::int"
#define MARK(time) "SELECT core.event_log_note_flushed(sequence_number, " time ") FROM core.event_log"

static void a_flush_mark_covers_no_later_event_and_none_that_reuses_its_number(void **state) {
  trilha_producer p = trilha_producer_open(*state, false);
  publish(p.f->handle, "pedido.criado");
  assert_int_equal(trilha_producer_count(&p, IS_FLUSHED), 0);
  trilha_producer_run(&p, MARK("criado_em - interval '1 microsecond'"));
  assert_int_equal(trilha_producer_count(&p, IS_FLUSHED), 0);
  trilha_producer_run(&p, MARK("criado_em"));
  assert_int_equal(trilha_producer_count(&p, IS_FLUSHED), 1);
  publish(p.f->handle, "pedido.pago");
  assert_int_equal(trilha_producer_count(&p, IS_FLUSHED), 0);
  trilha_producer_close(&p);
}

static void only_a_publisher_that_waits_for_the_disk_sets_the_flush_mark(void **state) {
  trilha_producer p = trilha_producer_open(*state, false);
  trilha_producer_run(&p, "SELECT pg_advisory_lock_shared(1953655148, 1)"); /* as a listener does */
  for (int durable = 0; durable < 2; durable++) {
    trilha *publisher = NULL;
    CHECKED(trilha_open(&(trilha_options){.store_url = p.f->url, .unsafe_no_fsync = !durable}, &publisher, error));
    publish(publisher, durable ? "pedido.pago" : "pedido.criado");
    trilha_close(publisher);
    const trilha_deadline patience = trilha_deadline_in_ms(PATIENCE_MS);
    while (trilha_producer_count(&p, IS_FLUSHED) < durable && !trilha_deadline_passed(patience))
      trilha_clock_sleep_ms(5);
    assert_int_equal(trilha_producer_count(&p, IS_FLUSHED), durable);
  }
  trilha_producer_close(&p);
}

#define ON_STORE(test) cmocka_unit_test_setup_teardown(test, trilha_fixture_setup, trilha_fixture_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      ON_STORE(only_a_later_event_of_its_types_or_a_shorter_log_fires_a_watch_for_events),
      ON_STORE(a_request_fires_its_colonys_watch_until_that_consumer_takes_it),
      ON_STORE(a_pause_fires_only_its_colonys_watch),
      ON_STORE(a_dead_letter_fires_a_watch_only_while_it_is_retried),
      ON_STORE(a_due_lane_of_any_tenant_fires_only_its_own_outbox_and_destination),
      ON_STORE(a_broken_outbox_fires_its_watch_and_the_others_go_on),
      ON_POSTGRES(ON_STORE(a_poll_that_keeps_failing_is_logged_once)),
      ON_POSTGRES(ON_STORE(a_flush_mark_covers_no_later_event_and_none_that_reuses_its_number)),
      ON_POSTGRES(ON_STORE(only_a_publisher_that_waits_for_the_disk_sets_the_flush_mark)),
  };
  if (trilha_fixture_skips()) return 0;
  return cmocka_run_group_tests(tests, NULL, NULL);
}
