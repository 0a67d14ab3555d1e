/* outbox: the store decides which occurrences of a schedule are enqueued. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/error.h"
#include "outbox/declare.h"
#include "outbox/outbox.h"
#include "outbox/producer.h"
#include "store/operator.h"
#include "support/cases.h"
#include "support/expect.h"
#include "trilha/delayed.h"
#include "trilha/private/operations.h"

#define HOUR(n)   (INT64_C(1577836800000) + (n)*INT64_C(3600000)) /* of 1 January 2020 */
#define FUTURE_MS INT64_C(7258118400000)

enum { RACERS = 4, RACED = 20, LIST_SIZE = 512, DAY_MS = 86400000 };

#define REPORT(cron)                                                                           \
  ((trilha_recurring_definition){TRILHA_TEXT("report"), TRILHA_TEXT(cron), TRILHA_TEXT("UTC"), \
                                 TRILHA_TEXT("report.due")})
#define HOURLY REPORT("0 * * * *")
#define DAILY  REPORT("0 0 * * *")

typedef struct world {
  trilha_producer p;
  trilha_outbox *outbox;
} world;

/* Each build is live for the whole test, unless end_builds() is called. */
static void declare(const world *w, const trilha_recurring_definition *schedule) {
  const trilha_declaration declaration = {.schedules = schedule, .schedule_count = schedule != NULL};
  trilha_arena arena = {0};
  trilha_declared_result result;
  CHECKED(trilha_outbox_declare(w->outbox, &declaration, &arena, &result, error));
  trilha_arena_done(&arena);
  trilha_producer_run(&w->p, w->p.pg != NULL ? "UPDATE {p}outbox_build SET starts_until = 'infinity'"
                                             : "UPDATE {p}outbox_build SET starts_us = 1 << 62");
}

static void end_builds(const world *w) {
  trilha_producer_run(&w->p, w->p.pg != NULL ? "UPDATE {p}outbox_build SET starts_until = NULL"
                                             : "UPDATE {p}outbox_build SET starts_us = NULL");
}

static trilha_recurring_state read_state(const world *w, const trilha_recurring_definition *schedule) {
  trilha_recurring_state state;
  CHECKED(trilha_recurring_read(w->outbox, schedule, &state, error));
  return state;
}

/* The schedule has existed since 2020. */
static world begin(void **state) {
  const world w = {.p = trilha_producer_open(*state, true), .outbox = trilha_producer_outbox(*state)};
  declare(&w, &HOURLY);
  const trilha_recurring_state first = read_state(&w, &HOURLY);
  assert_true(first.wait_ms == 0 && first.done_ms > HOUR(24) && first.done_ms <= first.now_ms);
  trilha_producer_run(&w.p, w.p.pg != NULL ? "UPDATE {p}outbox_schedule SET done_until = '2020-01-01 00:00+00'"
                                           : "UPDATE {p}outbox_schedule SET done_us = 1577836800000000");
  return w;
}

static void end(world *w) {
  trilha_outbox_close(w->outbox);
  trilha_producer_close(&w->p);
}

static trilha_occurrence occurrence_at(int64_t at_ms) {
  return (trilha_occurrence){.at_ms = at_ms,
                             .tenant_id = TRILHA_TEXT("acme"),
                             .message_type = TRILHA_TEXT("report.due"),
                             .version = TRILHA_TEXT("1.0.0"),
                             .origin = TRILHA_TEXT("reports"),
                             .payload = TRILHA_TEXT("{}")};
}

static void offer(const world *w, const trilha_recurring_definition *schedule, int64_t at_ms, int64_t next_ms) {
  const trilha_occurrence due = occurrence_at(at_ms);
  CHECKED(trilha_recurring_advance(w->outbox, schedule, &due, next_ms, error));
}

static trilha_status note_hour(void *user, const trilha_envelope *e, trilha_error *err) {
  char *sent = user, key[64];
  (void)snprintf(key, sizeof key, "report/%.19sZ", e->occurred_at.data);
  if (trilha_text_is(e->aggregate_key, key)) (void)snprintf(sent + strlen(sent), 4, "%.2s ", e->occurred_at.data + 11);
  return TRILHA_OK;
}

static void assert_sends(const world *w, const char *destination, const char *hours) {
  char sent[LIST_SIZE] = "";
  trilha_producer_deliver(w->p.f, destination, note_hour, sent);
  assert_string_equal(sent, hours);
}

/* A relay that runs once may end before it promotes the occurrence that waited. */
static void assert_sends_in_two_passes(const world *w, const char *destination, const char *hours) {
  char sent[LIST_SIZE] = "";
  for (int pass = 0; pass < 2; pass++) trilha_producer_deliver(w->p.f, destination, note_hour, sent);
  assert_string_equal(sent, hours);
}

static trilha_status note_schedule(void *user, const trilha_outbox_schedule *s) {
  (void)snprintf(user, LIST_SIZE, "%s|%s|%s%s%s", s->cron.data, s->last_at.size > 0 ? s->last_at.data : "",
                 s->next_at.size > 0 ? s->next_at.data : "", s->waiting ? " waiting" : "",
                 s->overdue ? " overdue" : "");
  return TRILHA_OK;
}

static void assert_listed(const world *w, const char *expected) {
  char listed[LIST_SIZE] = "";
  CHECKED(trilha_outbox_schedules(w->outbox, note_schedule, listed, error));
  assert_string_equal(listed, expected);
}

static void an_occurrence_is_taken_once_and_not_before_its_time(void **state) {
  world w = begin(state);
  offer(&w, &HOURLY, FUTURE_MS - 1000, FUTURE_MS);
  offer(&w, &HOURLY, HOUR(0), HOUR(1));
  assert_sends(&w, "everything", "");
  offer(&w, &HOURLY, HOUR(2), HOUR(3));
  assert_listed(&w, "0 * * * *|2020-01-01T02:00:00Z|2020-01-01T03:00:00Z overdue");
  assert_int_equal(read_state(&w, &HOURLY).wait_ms, 0);
  assert_sends(&w, "everything", "02 ");
  offer(&w, &HOURLY, HOUR(3), FUTURE_MS);
  offer(&w, &HOURLY, HOUR(3), HOUR(4));
  offer(&w, &HOURLY, HOUR(1), HOUR(2));
  CHECKED(trilha_recurring_advance(w.outbox, &HOURLY, NULL, HOUR(3), error));
  assert_sends(&w, "everything", "03 ");
  assert_listed(&w, "0 * * * *|2020-01-01T03:00:00Z|2200-01-01T00:00:00Z");
  assert_int_equal(read_state(&w, &HOURLY).wait_ms, 3600000);
  end(&w);
}

static void a_refused_message_leaves_its_occurrence_due(void **state) {
  world w = begin(state);
  trilha_occurrence due = occurrence_at(HOUR(1));
  trilha_error err = {0};
  due.payload = TRILHA_TEXT("[]");
  assert_int_equal(trilha_recurring_advance(w.outbox, &HOURLY, &due, FUTURE_MS, &err), TRILHA_INVALID);
  assert_string_equal(err.code, "MESSAGE_REFUSED");
  assert_int_equal(read_state(&w, &HOURLY).done_ms, HOUR(0));
  offer(&w, &HOURLY, HOUR(1), FUTURE_MS);
  assert_sends(&w, "everything", "01 ");
  end(&w);
}

/* The heartbeat of a worker that stays live, unless `expected_ms` is negative. */
static void beat(const world *w, const char *destination, trilha_text build, int64_t expected_ms) {
  char holds[64];
  (void)snprintf(holds, sizeof holds, "{\"%s\":\"\"}", destination);
  const trilha_worker_beat said = {.worker = trilha_text_of(destination),
                                   .destinations = trilha_text_of(destination),
                                   .threads = 1,
                                   .expected_ms = expected_ms,
                                   .holds = trilha_text_of(holds),
                                   .build = build};
  CHECKED(w->outbox->store->op->worker_beat(w->outbox->store, &said, &(trilha_beat_answer){0}, error));
}

static void only_the_latest_waits_until_every_handler_has_finished_the_earlier_one(void **state) {
  world w = begin(state);
  CHECKED(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("*"), TRILHA_TEXT("slow"), error));
  beat(&w, "slow", TRILHA_TEXT(""), DAY_MS);
  beat(&w, "everything", TRILHA_TEXT(""), DAY_MS);
  for (int hour = 1; hour <= 3; hour++) offer(&w, &HOURLY, HOUR(hour), FUTURE_MS);
  assert_sends(&w, "everything", "01 ");
  assert_listed(&w, "0 * * * *|2020-01-01T03:00:00Z|2200-01-01T00:00:00Z waiting");
  trilha_producer_run(&w.p, w.p.pg != NULL ? "UPDATE {p}outbox_delayed SET written_at = due_at"
                                           : "UPDATE {p}outbox_delayed SET written_us = due_us");
  trilha_delayed_counts counts;
  CHECKED(trilha_outbox_delayed_count(w.outbox, &counts, error));
  assert_true(counts.waiting == 1 && counts.overdue == 0 && counts.late_us == 0);

  /* An operator's cancellation skips one occurrence, and the next still waits. */
  char id[40];
  trilha_producer_text(&w.p, "SELECT message_id FROM {p}outbox_delayed", id, sizeof id);
  CHECKED(trilha_outbox_delayed_cancel(w.outbox, trilha_text_of(id), TRILHA_TEXT("ana"), TRILHA_TEXT("skip"), error));
  offer(&w, &HOURLY, HOUR(4), HOUR(5));
  assert_sends(&w, "everything", "");

  /* After downtime, the one that waited gives way to the latest. */
  assert_sends(&w, "slow", "01 ");
  assert_sends(&w, "everything", "");
  offer(&w, &HOURLY, HOUR(9), FUTURE_MS);
  offer(&w, &HOURLY, HOUR(10), FUTURE_MS);
  assert_sends(&w, "slow", "09 ");
  assert_sends(&w, "slow", "");
  trilha_producer_run(&w.p, "UPDATE {p}outbox_lane SET state = 'X'");
  assert_sends(&w, "everything", "10 ");
  end(&w);
}

/* A build with the schedule, its handler "reports", and a handler "audit" of that type. Each has a worker. */
static void start_build(const world *w, const char *audited_type) {
  const trilha_declared items[] = {
      {.role = TRILHA_ROLE_HANDLER, .type_pattern = TRILHA_TEXT("report.*"), .name = TRILHA_TEXT("reports")},
      {.role = TRILHA_ROLE_HANDLER, .type_pattern = trilha_text_of(audited_type), .name = TRILHA_TEXT("audit")}};
  const trilha_declaration declaration = {.items = items, .count = 2, .schedules = &HOURLY, .schedule_count = 1};
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_declared_result result;
  trilha_producer_run(&w->p, "DELETE FROM {p}outbox_worker");
  end_builds(w);
  CHECKED(trilha_outbox_declare(w->outbox, &declaration, &arena, &result, error));
  beat(w, "reports", result.build, DAY_MS);
  beat(w, "audit", result.build, DAY_MS);
}

static void a_handler_that_was_rolled_back_holds_up_no_occurrence(void **state) {
  world w = begin(state);
  start_build(&w, "report.due");
  for (int hour = 1; hour <= 2; hour++) offer(&w, &HOURLY, HOUR(hour), FUTURE_MS);
  assert_sends(&w, "reports", "01 ");
  assert_sends(&w, "reports", "");

  /* The older build has that name too, for another type. */
  start_build(&w, "order.paid");
  assert_sends(&w, "reports", "02 ");
  for (int hour = 3; hour <= 5; hour++) offer(&w, &HOURLY, HOUR(hour), FUTURE_MS);
  assert_sends_in_two_passes(&w, "reports", "03 05 ");
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(*) FROM {p}producer_outbox WHERE destination = 'audit'"),
                   4);
  end(&w);
}

static void an_occurrence_that_went_only_to_absent_handlers_does_not_hold_up_one_that_has_returned(void **state) {
  world w = begin(state);
  for (int hour = 1; hour <= 2; hour++) offer(&w, &HOURLY, HOUR(hour), FUTURE_MS);
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(*) FROM {p}outbox_delayed"), 1);
  start_build(&w, "order.paid");
  assert_sends(&w, "reports", "02 ");
  end(&w);
}

static void a_silent_worker_holds_up_occurrences_only_if_no_other_gets_them(void **state) {
  world w = begin(state);
  CHECKED(trilha_outbox_route_add(w.outbox, TRILHA_TEXT("*"), TRILHA_TEXT("down"), error));
  beat(&w, "down", TRILHA_TEXT(""), -DAY_MS);
  for (int hour = 1; hour <= 3; hour++) offer(&w, &HOURLY, HOUR(hour), FUTURE_MS);
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(*) FROM {p}outbox_message"), 1);
  beat(&w, "everything", TRILHA_TEXT(""), DAY_MS);
  assert_sends_in_two_passes(&w, "everything", "01 03 ");
  end(&w);
}

static trilha_status fail_at_one(void *user, const trilha_envelope *e, trilha_error *err) {
  if (!trilha_text_is(e->aggregate_key, "report/2020-01-01T01:00:00Z")) return note_hour(user, e, err);
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "HANDLER_FAILED", "this hour's data are wrong");
}

/* It holds the only messages whose success could show that the fault is its own. */
static void an_occurrence_that_fails_alone_for_a_day_gives_way(void **state) {
  world w = begin(state);
  char sent[LIST_SIZE] = "";
  for (int hour = 1; hour <= 2; hour++) offer(&w, &HOURLY, HOUR(hour), FUTURE_MS);
  trilha_producer_deliver(*state, "everything", fail_at_one, sent);
  assert_string_equal(sent, "");
  trilha_producer_run(
      &w.p, w.p.pg != NULL ? "UPDATE {p}outbox_lane SET attempts = 30, due_at = now(), failing_since = '2020-01-02'"
                           : "UPDATE {p}outbox_lane SET attempts = 30, due_us = 1, failing_since_us = 1");
  for (int pass = 0; pass < 2; pass++) trilha_producer_deliver(*state, "everything", fail_at_one, sent);
  assert_string_equal(sent, "02 ");
  end(&w);
}

static trilha_status note_outcome(void *user, const trilha_outbox_schedule *s) {
  (void)snprintf(user, LIST_SIZE, "%d|%s|%s", s->failing, s->succeeded_at.size > 0 ? s->succeeded_at.data : "",
                 s->stuck_message_id.size > 0 ? s->stuck_message_id.data : "");
  return TRILHA_OK;
}

static void a_schedule_fails_until_an_occurrence_succeeds_and_keeps_its_last_success(void **state) {
  world w = begin(state);
  char sent[LIST_SIZE] = "", id[40], expected[LIST_SIZE], listed[LIST_SIZE];
  for (int hour = 1; hour <= 2; hour++) offer(&w, &HOURLY, HOUR(hour), FUTURE_MS);
  trilha_producer_text(&w.p, "SELECT message_id FROM {p}outbox_message", id, sizeof id);
  (void)snprintf(expected, sizeof expected, "0||%s", id);
  CHECKED(trilha_outbox_schedules(w.outbox, note_outcome, listed, error));
  assert_string_equal(listed, expected);

  expected[0] = '1';
  trilha_producer_deliver(*state, "everything", fail_at_one, sent);
  CHECKED(trilha_outbox_schedules(w.outbox, note_outcome, listed, error));
  assert_string_equal(listed, expected);
  trilha_producer_run(&w.p, "UPDATE {p}outbox_lane SET state = 'X'");
  CHECKED(trilha_outbox_schedules(w.outbox, note_outcome, listed, error));
  assert_string_equal(listed, expected);
  CHECKED(trilha_outbox_schedule_times(w.outbox, note_outcome, listed, error));
  assert_string_equal(listed, "0||");

  assert_sends_in_two_passes(&w, "everything", "02 ");
  CHECKED(trilha_outbox_schedules(w.outbox, note_outcome, expected, error));
  assert_true(strncmp(expected, "0|20", 4) == 0 && expected[strlen(expected) - 1] == '|');
  (void)read_state(&w, &HOURLY);
  trilha_producer_run(&w.p, "DELETE FROM {p}outbox_delivery");
  CHECKED(trilha_outbox_schedules(w.outbox, note_outcome, listed, error));
  assert_string_equal(listed, expected);
  end(&w);
}

static void a_definition_stays_in_force_while_a_live_build_has_it(void **state) {
  world w = begin(state);
  offer(&w, &HOURLY, HOUR(1), FUTURE_MS);
  declare(&w, &DAILY);
  assert_int_equal(read_state(&w, &DAILY).wait_ms, 5000);
  offer(&w, &DAILY, HOUR(24), FUTURE_MS);
  assert_sends(&w, "everything", "01 ");

  /* What the new expression had before its deployment was not missed. */
  end_builds(&w);
  declare(&w, &DAILY);
  const trilha_recurring_state changed = read_state(&w, &DAILY);
  assert_true(changed.wait_ms == 0 && changed.done_ms > HOUR(24));
  offer(&w, &DAILY, HOUR(24), FUTURE_MS);
  offer(&w, &HOURLY, HOUR(2), FUTURE_MS);
  assert_sends(&w, "everything", "");
  CHECKED(trilha_recurring_advance(w.outbox, &DAILY, NULL, FUTURE_MS, error));
  assert_listed(&w, "0 0 * * *|2020-01-01T01:00:00Z|2200-01-01T00:00:00Z");

  end_builds(&w);
  declare(&w, NULL);
  assert_listed(&w, "");
  assert_int_equal(read_state(&w, &DAILY).wait_ms, 5000);
  end(&w);
}

static void a_change_after_downtime_counts_from_the_first_missed_occurrence(void **state) {
  world w = begin(state);
  offer(&w, &HOURLY, HOUR(1), HOUR(2));
  end_builds(&w);
  declare(&w, &DAILY);
  assert_int_equal(read_state(&w, &DAILY).done_ms, HOUR(2) - 1);
  end(&w);
}

/* Declares the schedule with that type, in a build that handles it under `name` and also routes it to "audit". */
static trilha_status start(trilha_outbox *outbox, const char *type, const char *name, const char *formerly) {
  trilha_recurring_definition schedule = HOURLY;
  schedule.message_type = trilha_text_of(type);
  const trilha_declared items[] = {
      {.role = TRILHA_ROLE_HANDLER,
       .type_pattern = schedule.message_type,
       .name = trilha_text_of(name),
       .formerly = formerly != NULL ? trilha_text_of(formerly) : (trilha_text){0}},
      {.role = TRILHA_ROLE_ROUTE, .type_pattern = schedule.message_type, .name = TRILHA_TEXT("audit")}};
  const trilha_declaration declaration = {.items = items, .count = 2, .schedules = &schedule, .schedule_count = 1};
  trilha_arena arena = {0};
  trilha_declared_result result;
  trilha_error err = {0};
  const trilha_status status = trilha_outbox_declare(outbox, &declaration, &arena, &result, &err);
  trilha_arena_done(&arena);
  return status == TRILHA_CONFLICT && strcmp(err.code, "SCHEDULE_NAME_TAKEN") != 0 ? TRILHA_INVALID : status;
}

static void a_name_belongs_to_one_application_while_it_runs(void **state) {
  world w = {.p = trilha_producer_open(*state, true), .outbox = trilha_producer_outbox(*state)};
  char stored[16];
  assert_int_equal(start(w.outbox, "report.due", "reports", NULL), TRILHA_OK);
  assert_int_equal(start(w.outbox, "sweep.due", "report", NULL), TRILHA_CONFLICT);
  trilha_producer_text(&w.p, "SELECT count(*) FROM {p}outbox_route WHERE type_pattern = 'sweep.due'", stored,
                       sizeof stored);
  assert_string_equal(stored, "0");

  /* A second pool of workers. */
  assert_int_equal(start(w.outbox, "report.due", "mail", NULL), TRILHA_OK);
  end_builds(&w);

  /* A new type, then another with a rename, and a rollback. */
  assert_int_equal(start(w.outbox, "report.due", "reports", NULL), TRILHA_OK);
  assert_int_equal(start(w.outbox, "report.asked", "reports", NULL), TRILHA_OK);
  assert_int_equal(start(w.outbox, "summary.due", "summaries", "reports"), TRILHA_OK);
  assert_int_equal(start(w.outbox, "report.due", "reports", NULL), TRILHA_OK);
  end_builds(&w);
  assert_int_equal(start(w.outbox, "sweep.due", "report", NULL), TRILHA_OK);
  end(&w);
}

typedef struct applicant {
  trilha_outbox *outbox;
  char name[16];
  trilha_status status;
} applicant;

static void *apply(void *user) {
  applicant *a = user;
  a->status = start(a->outbox, a->name, a->name, NULL);
  return NULL;
}

static void of_applications_that_start_together_one_gets_the_name(void **state) {
  world w = {.p = trilha_producer_open(*state, true), .outbox = trilha_producer_outbox(*state)};
  pthread_t threads[RACERS];
  applicant all[RACERS];
  int refused = 0;
  for (int i = 0; i < RACERS; i++) {
    all[i] = (applicant){.outbox = trilha_producer_outbox(*state)};
    (void)snprintf(all[i].name, sizeof all[i].name, "app%d", i);
  }
  for (int i = 0; i < RACERS; i++) assert_int_equal(pthread_create(&threads[i], NULL, apply, &all[i]), 0);
  for (int i = 0; i < RACERS; i++) {
    assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_true(all[i].status == TRILHA_OK || all[i].status == TRILHA_CONFLICT);
    refused += all[i].status == TRILHA_CONFLICT;
    trilha_outbox_close(all[i].outbox);
  }
  assert_int_equal(refused, RACERS - 1);
  end(&w);
}

static void *race(void *outbox) {
  trilha_status status = TRILHA_OK;
  for (int hour = 1; status == TRILHA_OK && hour <= RACED; hour++) {
    const trilha_occurrence due = occurrence_at(HOUR(hour));
    status = trilha_recurring_advance(outbox, &HOURLY, &due, FUTURE_MS, &(trilha_error){0});
  }
  return status == TRILHA_OK ? outbox : NULL;
}

static void replicas_that_race_leave_the_first_occurrence_and_the_latest(void **state) {
  world w = begin(state);
  pthread_t threads[RACERS];
  for (int i = 0; i < RACERS; i++)
    assert_int_equal(pthread_create(&threads[i], NULL, race, trilha_producer_outbox(*state)), 0);
  for (int i = 0; i < RACERS; i++) {
    void *outbox = NULL;
    assert_int_equal(pthread_join(threads[i], &outbox), 0);
    assert_non_null(outbox);
    trilha_outbox_close(outbox);
  }
  assert_sends_in_two_passes(&w, "everything", "01 20 ");
  end(&w);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(an_occurrence_is_taken_once_and_not_before_its_time),
      TEST(a_refused_message_leaves_its_occurrence_due),
      TEST(only_the_latest_waits_until_every_handler_has_finished_the_earlier_one),
      TEST(a_handler_that_was_rolled_back_holds_up_no_occurrence),
      TEST(an_occurrence_that_went_only_to_absent_handlers_does_not_hold_up_one_that_has_returned),
      TEST(a_silent_worker_holds_up_occurrences_only_if_no_other_gets_them),
      TEST(an_occurrence_that_fails_alone_for_a_day_gives_way),
      TEST(a_schedule_fails_until_an_occurrence_succeeds_and_keeps_its_last_success),
      TEST(a_definition_stays_in_force_while_a_live_build_has_it),
      TEST(a_change_after_downtime_counts_from_the_first_missed_occurrence),
      TEST(a_name_belongs_to_one_application_while_it_runs),
      TEST(of_applications_that_start_together_one_gets_the_name),
      TEST(replicas_that_race_leave_the_first_occurrence_and_the_latest),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
