/* relay: delayed messages through the C API, beside open transactions and a running relay. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/clock.h"
#include "base/text.h"
#include "outbox/producer.h"
#include "support/cases.h"
#include "support/expect.h"
#include "trilha/delayed.h"

#define ID   "0190a000-0000-7000-8000-000000000001"
#define PAST "2020-01-01T00:00:0"

enum { HOUR_MS = 3600000, WAIT_MS = 60000, RACED = 200 };

static void begin(const trilha_producer *p) {
  trilha_producer_run(p, p->pg != NULL ? "BEGIN" : "BEGIN IMMEDIATE");
}

static trilha_status try_delay(const trilha_producer *p, const trilha_message *m, trilha_delay delay,
                               trilha_delayed *ret, trilha_error *err) {
  return p->pg != NULL ? trilha_outbox_enqueue_delayed_postgres(p->pg, "billing", m, &delay, ret, err)
                       : trilha_outbox_enqueue_delayed_sqlite(p->db, "billing", m, &delay, ret, err);
}

/* In the open transaction. `name` is the message's origin, by which the tests recognise it. */
static trilha_delayed delay_in(const trilha_producer *p, const char *aggregate, const char *name, trilha_delay delay) {
  trilha_message m = trilha_producer_message("acme", aggregate);
  trilha_delayed delayed;
  m.origin = trilha_text_of(name);
  CHECKED(try_delay(p, &m, delay, &delayed, error));
  return delayed;
}

static trilha_delayed delay(const trilha_producer *p, const char *aggregate, const char *name, trilha_delay when) {
  begin(p);
  const trilha_delayed delayed = delay_in(p, aggregate, name, when);
  trilha_producer_run(p, "COMMIT");
  return delayed;
}

static trilha_cancel_outcome outcome_in(const trilha_producer *p, const char *tenant, const char *key) {
  trilha_cancel_outcome outcome = TRILHA_CANCEL_NOT_WAITING;
  const trilha_text t = trilha_text_of(tenant), k = trilha_text_of(key);
  CHECKED(p->pg != NULL ? trilha_outbox_cancel_delayed_postgres(p->pg, "billing", t, k, &outcome, error)
                        : trilha_outbox_cancel_delayed_sqlite(p->db, "billing", t, k, &outcome, error));
  return outcome;
}

static bool cancel_in(const trilha_producer *p, const char *tenant, const char *key) {
  return outcome_in(p, tenant, key) == TRILHA_CANCEL_CANCELLED;
}

static trilha_status note(void *user, const trilha_envelope *e, trilha_error *err) {
  char *sent = user;
  (void)snprintf(sent + strlen(sent), 40, "%.*s:%d ", (int)e->origin.size, e->origin.data, (int)e->aggregate_sequence);
  return TRILHA_OK;
}

static void assert_sends(const trilha_fixture *f, const char *expected) {
  char sent[512] = "";
  trilha_producer_deliver(f, "everything", note, sent);
  assert_string_equal(sent, expected);
}

static void advance(const trilha_fixture *f, int64_t ms) {
  trilha_outbox *outbox = trilha_producer_outbox(f);
  CHECKED(trilha_outbox_delayed_advance(outbox, ms, error));
  trilha_outbox_close(outbox);
}

static void a_key_cancels_or_replaces_a_message_until_it_is_promoted(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  const trilha_delay later = {.delay_ms = HOUR_MS, .key = TRILHA_TEXT("it's é")};
  assert_false(delay(&p, "1", "first", later).replaced);
  assert_true(delay(&p, "1", "second", later).replaced);
  begin(&p);
  assert_false(cancel_in(&p, "beta", "it's é"));
  assert_true(cancel_in(&p, "acme", "it's é"));
  assert_false(cancel_in(&p, "acme", "it's é"));
  delay_in(&p, "1", "undone", (trilha_delay){0});
  trilha_producer_run(&p, "ROLLBACK");
  delay(&p, "1", "cancelled", (trilha_delay){.key = TRILHA_TEXT("due")});
  begin(&p);
  assert_int_equal(outcome_in(&p, "beta", "due"), TRILHA_CANCEL_OTHER_TENANT);
  assert_int_equal(outcome_in(&p, "acme", "due"), TRILHA_CANCEL_CANCELLED);
  assert_int_equal(outcome_in(&p, "beta", "due"), TRILHA_CANCEL_NOT_WAITING);
  trilha_producer_run(&p, "COMMIT");
  assert_sends(*state, "");
  advance(*state, HOUR_MS + 1);
  assert_sends(*state, "second:1 ");
  begin(&p);
  assert_false(cancel_in(&p, "acme", "it's é"));
  assert_false(delay_in(&p, "1", "third", later).replaced);
  trilha_producer_run(&p, "COMMIT");
  trilha_producer_close(&p);
}

static void assert_refused(const trilha_producer *p, const trilha_message *m, trilha_delay when, const char *code) {
  trilha_delayed delayed;
  trilha_error err = {0};
  begin(p);
  assert_int_not_equal(try_delay(p, m, when, &delayed, &err), TRILHA_OK);
  assert_string_equal(err.code, code);
  trilha_producer_run(p, "ROLLBACK");
}

static void a_bad_delay_or_message_is_refused_when_it_is_written(void **state) {
  const trilha_delay bad[] = {{.delay_ms = -1},
                              {.delay_ms = INT64_MAX},
                              {.due_at = TRILHA_TEXT("2030-01-01T00:00:00")},
                              {.due_at = TRILHA_TEXT("2030-02-30T00:00:00Z")},
                              {.due_at = TRILHA_TEXT("1969-01-01T00:00:00Z")},
                              {.due_at = TRILHA_TEXT("9999-12-31T23:59:59.9999Z")},
                              {.due_at = TRILHA_TEXT("2030-01-01T00:00:00Z"), .delay_ms = 1},
                              {.key = TRILHA_TEXT("")},
                              {.key = TRILHA_TEXT("a\0b")},
                              {.key = TRILHA_TEXT("\xff")}};
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_message m = trilha_producer_message("acme", "1");
  for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) assert_refused(&p, &m, bad[i], "MESSAGE_REFUSED");
  m.payload = TRILHA_TEXT("[]");
  assert_refused(&p, &m, (trilha_delay){0}, "MESSAGE_REFUSED");
  assert_string_equal(
      delay(&p, "1", "zoned", (trilha_delay){.due_at = TRILHA_TEXT("2100-01-01T21:30:00.0001-03:00")}).due_at,
      "2100-01-02T00:30:00.001Z");
  trilha_producer_run(&p, "DELETE FROM {p}outbox_route");
  m = trilha_producer_message("acme", "1");
  assert_refused(&p, &m, (trilha_delay){0}, "NO_ROUTE");
  trilha_producer_close(&p);
}

static void an_id_belongs_to_one_message_whether_it_waits_or_not(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  const trilha_delay keyed = {.key = TRILHA_TEXT("k")};
  trilha_message m = trilha_producer_message("acme", "1");
  trilha_delayed delayed;
  trilha_enqueued enqueued;
  trilha_error err = {0};
  m.message_id = TRILHA_TEXT(ID);
  m.origin = TRILHA_TEXT("once");
  begin(&p);
  for (int i = 0; i < 2; i++) CHECKED(try_delay(&p, &m, keyed, &delayed, error));
  trilha_producer_run(&p, "COMMIT");
  assert_string_equal(delayed.message_id, ID);
  assert_refused(&p, &m, (trilha_delay){0}, "MESSAGE_ID_TAKEN");
  begin(&p);
  assert_int_equal(trilha_producer_enqueue(&p, &m, &enqueued, &err), TRILHA_CONFLICT);
  assert_string_equal(err.code, "MESSAGE_ID_TAKEN");
  trilha_producer_run(&p, "ROLLBACK");
  assert_sends(*state, "once:1 ");
  assert_refused(&p, &m, keyed, "MESSAGE_ID_TAKEN");
  trilha_producer_close(&p);
}

static trilha_status count_taken(void *user, const trilha_delayed_message *m) {
  *(int *)user += m->id_taken && m->overdue;
  return TRILHA_OK;
}

static void a_message_that_loses_its_id_in_a_race_stays_and_is_reported(void **state) {
  trilha_producer p = trilha_producer_open(*state, true), other = trilha_producer_open(*state, false);
  trilha_message m = trilha_producer_message("acme", "1");
  trilha_delayed delayed;
  trilha_enqueued enqueued;
  m.message_id = TRILHA_TEXT(ID);
  m.origin = TRILHA_TEXT("direct");
  begin(&p);
  begin(&other);
  CHECKED(try_delay(&p, &m, (trilha_delay){0}, &delayed, error));
  CHECKED(trilha_producer_enqueue(&other, &m, &enqueued, error));
  trilha_producer_run(&p, "COMMIT");
  trilha_producer_run(&other, "COMMIT");
  delay(&p, "1", "behind", (trilha_delay){0});
  assert_sends(*state, "direct:1 behind:2 ");
  trilha_outbox *outbox = trilha_producer_outbox(*state);
  trilha_delayed_counts counts = {0};
  char next[TRILHA_DELAYED_CURSOR_SIZE];
  int taken = 0;
  CHECKED(trilha_outbox_delayed_count(outbox, &counts, error));
  CHECKED(trilha_outbox_delayed_list(outbox, NULL, count_taken, &taken, next, error));
  assert_true(counts.waiting == 1 && counts.overdue == 1 && counts.id_taken == 1 && taken == 1);
  trilha_outbox_close(outbox);
  trilha_producer_close(&other);
  trilha_producer_close(&p);
}

static void an_open_transaction_postpones_only_its_own_aggregate_and_keeps_the_order(void **state) {
  trilha_producer p = trilha_producer_open(*state, true), open = trilha_producer_open(*state, false);
  trilha_enqueued enqueued;
  delay(&p, "known", "earlier", (trilha_delay){0});
  assert_sends(*state, "earlier:1 ");
  const char *const aggregates[] = {"known", "new", "cancelled"};
  for (size_t i = 0; i < 3; i++) {
    delay(&p, aggregates[i], "b", (trilha_delay){.due_at = TRILHA_TEXT(PAST "2Z")});
    delay(&p, aggregates[i], "a",
          (trilha_delay){.due_at = TRILHA_TEXT(PAST "1Z"), .key = trilha_text_of(aggregates[i])});
    delay(&p, "free", "free", (trilha_delay){.due_at = TRILHA_TEXT(PAST "3Z")});
    trilha_message m = trilha_producer_message("acme", aggregates[i]);
    m.origin = TRILHA_TEXT("open");
    begin(&open);
    if (i < 2)
      CHECKED(trilha_producer_enqueue(&open, &m, &enqueued, error));
    else
      assert_true(cancel_in(&open, "acme", "cancelled"));
    assert_sends(*state, (const char *[]){"free:1 ", "free:2 ", "free:3 "}[i]);
    trilha_producer_run(&open, i < 2 ? "COMMIT" : "ROLLBACK");
    assert_sends(*state, (const char *[]){"open:2 a:3 b:4 ", "open:1 a:2 b:3 ", "a:1 b:2 "}[i]);
  }
  trilha_producer_close(&open);
  trilha_producer_close(&p);
}

/* --- beside a running relay ------------------------------------------------------------------------------------- */

typedef struct running {
  trilha_relay *relay;
  pthread_t thread;
  trilha_status status;
  atomic_int sent[RACED], total, early;
} running;

/* The origin is a number. The due time is the default of occurred_at. */
static trilha_status count_sent(void *user, const trilha_envelope *e, trilha_error *err) {
  running *r = user;
  int64_t due_us = 0, number = 0;
  for (size_t i = 0; i < e->origin.size; i++) number = number * 10 + (e->origin.data[i] - '0');
  if (!trilha_timestamp_parse(e->occurred_at, &due_us) || due_us > trilha_clock_wall_us()) r->early++;
  r->sent[number]++;
  r->total++;
  return TRILHA_OK;
}

static void *run_relay(void *user) {
  running *r = user;
  r->status = trilha_relay_run(r->relay, NULL);
  return NULL;
}

/* Its scan interval is longer than the test waits, so only a due time can wake it. */
static void start(const trilha_fixture *f, running *r, running *counts) {
  const trilha_transport transport = {.destination = TRILHA_TEXT("everything"),
                                      .send = count_sent,
                                      .user = counts,
                                      .guarantee = TRILHA_GUARANTEE_DURABLE};
  const trilha_relay_options options = {
      .outbox = trilha_producer_options(f), .transports = &transport, .transport_count = 1, .scan_ms = 2 * WAIT_MS};
  CHECKED(trilha_relay_new(&options, &r->relay, error));
  assert_int_equal(pthread_create(&r->thread, NULL, run_relay, r), 0);
}

static void stop(running *r) {
  trilha_relay_stop(r->relay);
  assert_int_equal(pthread_join(r->thread, NULL), 0);
  assert_int_equal(r->status, TRILHA_OK);
  trilha_relay_free(r->relay);
}

static void each_message_is_either_cancelled_in_time_or_sent_once_and_never_early(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  running relays[2] = {0};
  bool cancelled[RACED] = {false};
  char name[16], aggregate[16];
  int expected = RACED;
  begin(&p);
  for (int i = 0; i < RACED; i++) {
    (void)snprintf(name, sizeof name, "%d", i);
    (void)snprintf(aggregate, sizeof aggregate, "%d", i % 3 == 0 ? i : -1);
    delay_in(&p, aggregate, name, (trilha_delay){.delay_ms = i == RACED - 1 ? 700 : i, .key = trilha_text_of(name)});
  }
  trilha_producer_run(&p, "COMMIT");
  for (size_t i = 0; i < 2; i++) start(*state, &relays[i], relays);
  for (int i = 0; i < RACED; i += 2) {
    (void)snprintf(name, sizeof name, "%d", i);
    begin(&p);
    cancelled[i] = cancel_in(&p, "acme", name);
    trilha_producer_run(&p, "COMMIT");
    expected -= cancelled[i];
  }
  for (const trilha_deadline end = trilha_deadline_in_ms(WAIT_MS);
       relays[0].total < expected && !trilha_deadline_passed(end);)
    trilha_clock_sleep_ms(5);
  for (size_t i = 0; i < 2; i++) stop(&relays[i]);
  for (int i = 0; i < RACED; i++) assert_int_equal(relays[0].sent[i], !cancelled[i]);
  assert_int_equal(relays[0].early, 0);
  assert_int_equal(trilha_producer_count(&p, "SELECT sum(last_sequence) FROM {p}outbox_aggregate"), expected);
  trilha_producer_close(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_key_cancels_or_replaces_a_message_until_it_is_promoted),
      TEST(a_bad_delay_or_message_is_refused_when_it_is_written),
      TEST(an_id_belongs_to_one_message_whether_it_waits_or_not),
      ON_POSTGRES(TEST(a_message_that_loses_its_id_in_a_race_stays_and_is_reported)),
      ON_POSTGRES(TEST(an_open_transaction_postpones_only_its_own_aggregate_and_keeps_the_order)),
      TEST(each_message_is_either_cancelled_in_time_or_sent_once_and_never_early),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
