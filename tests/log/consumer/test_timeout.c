/* consumer: time limits of subscriptions, durable consumers and reprocessing; long-running handlers; the callback for
 * pending dead letters. */
#include "support/expect.h"

#include <libpq-fe.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/text.h"
#include "conformance/publishing.h"
#include "support/cases.h"
#include "trilha/delivery.h"
#include "trilha/timeout.h"

enum { LIMIT_MS = 1000, PATIENCE_MS = 60000 };
static const trilha_text type_a[] = {{"teste.a", 7}}, colony = {"D-4", 3};

#define WAIT_UNTIL(condition)                                                                             \
  for (trilha_deadline end = trilha_deadline_in_ms(PATIENCE_MS); !(condition); trilha_clock_sleep_ms(10)) \
  assert_false(trilha_deadline_passed(end))

typedef struct scene {
  trilha_fixture *f;
  _Atomic int stuck, returned, healthy, refused, intact;
  _Atomic bool released;
  bool commits_first;
  void *connection;
} scene;

static trilha *begin(void **state, scene *s, unsigned limit_ms) {
  s->f = *state;
  trilha_fixture_register(s->f->handle, "teste.a", "1.0.0", trilha_test_schema);
  trilha_fixture_register(s->f->handle, "teste.b", "1.0.0", trilha_test_schema);
  CHECKED(trilha_set_handler_timeout(s->f->handle, colony, limit_ms, error));
  return s->f->handle;
}

static void hang(scene *s) {
  s->stuck++;
  while (!s->released) trilha_clock_sleep_ms(10);
}

static trilha_status publish_b(trilha_delivery *delivery, trilha_error *error) {
  const trilha_publication p = {
      .tipo = TRILHA_TEXT("teste.b"), .origem = TRILHA_TEXT("D-4"), .payload = TRILHA_TEXT("{\"n\":1}")};
  trilha_publish_result result;
  trilha_status status = trilha_delivery_publish(delivery, &p, &result, error);
  trilha_publish_result_done(&result);
  return status;
}

/* Hangs, then uses everything that it was given. */
static trilha_status hang_always(void *user, const trilha_event *event, trilha_delivery *delivery) {
  scene *s = user;
  trilha_error error = {0};
  hang(s);
  s->intact += strcmp(event->tipo, "teste.a") == 0 && strstr(event->payload, "\"n\"") != NULL &&
               strcmp(trilha_delivery_colonia(delivery), "D-4") == 0;
  s->refused += publish_b(delivery, &error) != TRILHA_OK && strcmp(error.code, "HANDLER_TIMED_OUT") == 0;
  s->returned++;
  return TRILHA_OK;
}

static trilha_status succeed(void *user, const trilha_event *event, trilha_delivery *delivery) {
  (void)event, (void)delivery;
  ((scene *)user)->healthy++;
  return TRILHA_OK;
}

static trilha_status hang_on_the_first(void *user, const trilha_event *event, trilha_delivery *delivery) {
  return event->sequence_number == 1 ? hang_always(user, event, delivery) : succeed(user, event, delivery);
}

static trilha_status fail_always(void *user, const trilha_event *event, trilha_delivery *delivery) {
  (void)user, (void)event;
  return trilha_delivery_fail(delivery, "its own words");
}

static void subscribe(trilha *handle, const char *tipo, const char *colonia, trilha_handler handler, scene *s) {
  const trilha_subscription subscription = {
      .tipo = trilha_text_of(tipo), .colonia = trilha_text_of(colonia), .handler = handler, .user = s};
  CHECKED(trilha_subscribe(handle, &subscription, NULL, error));
}

static trilha_consumer *new_consumer(scene *s, trilha_handler handler) {
  trilha_consumer *consumer = NULL;
  const trilha_consumer_options options = {.colonia = colony,
                                           .types = type_a,
                                           .type_count = 1,
                                           .handler = handler,
                                           .user = s,
                                           .from = TRILHA_FROM_START,
                                           .lease_ms = 1000,
                                           .once = true};
  CHECKED(trilha_consumer_new(s->f->handle, &options, &consumer, error));
  return consumer;
}

static void drain(scene *s, trilha_handler handler) {
  trilha_consumer *consumer = new_consumer(s, handler);
  CHECKED(trilha_consumer_run(consumer, error));
  trilha_consumer_free(consumer);
}

static trilha_timeout_counts counts_of(trilha *handle) {
  trilha_timeout_counts counts = {0};
  CHECKED(trilha_handler_timeouts(handle, &counts, error));
  return counts;
}

static void release(scene *s, int64_t late_results) {
  s->released = true;
  WAIT_UNTIL(counts_of(s->f->handle).abandoned == 0);
  assert_int_equal(counts_of(s->f->handle).late_results, late_results);
}

static size_t letters_saying(trilha *handle, const char *words) {
  trilha_dead_letters *letters = NULL;
  size_t count = 0;
  CHECKED(trilha_dead_letters_pending(handle, colony, &letters, error));
  for (size_t i = 0; i < letters->count; i++) count += strstr(letters->items[i].mensagem_erro, words) != NULL;
  trilha_dead_letters_free(letters);
  return count;
}

/* --- time limits ------------------------------------------------------------------------------------------------ */

static void a_subscription_past_its_limit_has_failed_and_close_does_not_wait_for_it(void **state) {
  scene s = {0};
  trilha *first = begin(state, &s, 0), *handle = trilha_fixture_open(s.f, s.f->keyring);
  CHECKED(trilha_set_handler_timeout(handle, (trilha_text){0}, LIMIT_MS, error));
  subscribe(handle, "teste.a", "D-4", hang_on_the_first, &s);
  subscribe(handle, "teste.a", "D-5", succeed, &s);
  publish_number(handle, "teste.a", 1);
  publish_number(handle, "teste.a", 2);
  assert_int_equal(s.healthy, 3);
  assert_int_equal(letters_saying(handle, "HANDLER_TIMED_OUT"), 1);
  assert_int_equal(counts_of(handle).abandoned, 1);
  trilha_close(handle);
  s.released = true;
  WAIT_UNTIL(s.returned == 1);
  assert_true(s.intact == 1 && s.refused == 1);
  assert_int_equal(count_letters_with(first, "pendente"), 1);
}

static trilha_status publish_to_own_colony(void *user, const trilha_event *event, trilha_delivery *delivery) {
  scene *s = user;
  (void)event;
  trilha_status status = publish_b(delivery, NULL);
  publish_number(s->f->handle, "teste.b", 2);
  s->intact += s->healthy == 0; /* the nested events wait until this handler has returned */
  return status == TRILHA_OK ? trilha_delivery_fail(delivery, "its own words") : status;
}

static void a_handler_within_its_limit_publishes_and_fails_as_without_one(void **state) {
  scene s = {0};
  trilha *handle = begin(state, &s, PATIENCE_MS);
  subscribe(handle, "teste.a", "D-4", publish_to_own_colony, &s);
  subscribe(handle, "teste.b", "D-4", succeed, &s);
  publish_number(handle, "teste.a", 1);
  assert_true(s.healthy == 2 && s.intact == 1);
  assert_int_equal(letters_saying(handle, "its own words"), 1);
  assert_int_equal(counts_of(handle).timed_out, 0);
  REFUSED(trilha_set_handler_timeout(handle, TRILHA_TEXT(""), 1, error), "FIELD_LENGTH");
}

static void a_consumer_and_a_retry_go_on_after_a_call_passed_its_limit(void **state) {
  scene s = {0};
  trilha_reprocessed done;
  trilha *handle = begin(state, &s, LIMIT_MS);
  for (int i = 1; i <= 3; i++) publish_number(handle, "teste.a", i);
  drain(&s, hang_on_the_first);
  assert_int_equal(cursor_of(s.f, "teste.a"), 3);
  CHECKED(trilha_reprocess_with(handle, colony, NULL, 0, TRILHA_TEXT("h"), hang_always, &s, &done, error));
  assert_int_equal(done.failed, 1);
  assert_int_equal(trilha_fixture_diagnostics(s.f, "event.handler_timed_out", NULL), 2);
  release(&s, 2);
  assert_true(s.intact == 2 && s.refused == 2);
  assert_int_equal(letters_saying(handle, "HANDLER_TIMED_OUT"), 1); /* the late successes resolved nothing */
}

static void stuck_calls_are_bounded_and_stop_only_their_own_colony(void **state) {
  scene s = {0};
  trilha_reprocessed done;
  trilha *handle = begin(state, &s, 20);
  subscribe(handle, "teste.a", "D-4", hang_always, &s);
  WAIT_UNTIL((publish_number(handle, "teste.a", 1), s.stuck == TRILHA_ABANDONED_CALLS_MAX));
  CHECKED(trilha_set_handler_timeout(handle, TRILHA_TEXT("D-5"), PATIENCE_MS, error));
  subscribe(handle, "teste.a", "D-5", succeed, &s);
  publish_number(handle, "teste.a", 1);
  assert_int_equal(s.healthy, 1);
  assert_int_equal(counts_of(handle).abandoned, TRILHA_ABANDONED_CALLS_MAX);
  assert_int_not_equal(letters_saying(handle, "HANDLERS_STUCK"), 0);
  trilha_consumer *consumer = new_consumer(&s, succeed);
  REFUSED(trilha_consumer_run(consumer, error), "HANDLERS_STUCK");
  trilha_consumer_free(consumer);
  REFUSED(trilha_reprocess(handle, colony, (trilha_text){0}, 0, &done, error), "HANDLERS_STUCK");
  release(&s, counts_of(handle).timed_out);
  CHECKED(trilha_set_handler_timeout(handle, colony, PATIENCE_MS, error));
  drain(&s, succeed);
  assert_int_equal(count_letters_with(handle, "pendente"), 0);
}

/* --- transactions ----------------------------------------------------------------------------------------------- */

static bool run_sql(const scene *s, const char *sql) {
  if (!s->f->is_postgres) return sqlite3_exec(s->connection, sql, NULL, NULL, NULL) == SQLITE_OK;
  PGresult *result = PQexec(s->connection, sql);
  bool ok = PQresultStatus(result) == PGRES_COMMAND_OK;
  PQclear(result);
  return ok;
}

static void drain_with_an_effect(scene *s, trilha_handler handler) {
  sqlite3 *db = NULL;
  if (!s->f->is_postgres) assert_int_equal(sqlite3_open(s->f->url + strlen("sqlite:"), &db), SQLITE_OK);
  if (db != NULL) sqlite3_busy_timeout(db, PATIENCE_MS);
  s->connection = db != NULL ? (void *)db : (void *)PQconnectdb(s->f->url);
  assert_true(run_sql(s, "CREATE TABLE effects (n int)"));
  publish_number(s->f->handle, "teste.a", 1);
  drain(s, handler);
  release(s, 1);
  if (db != NULL)
    sqlite3_close(db);
  else
    PQfinish(s->connection);
}

static bool write_effect(const scene *s) {
  return run_sql(s, s->f->is_postgres ? "BEGIN" : "BEGIN IMMEDIATE") && run_sql(s, "INSERT INTO effects VALUES (1)");
}

static trilha_status advance_late(void *user, const trilha_event *event, trilha_delivery *delivery) {
  scene *s = user;
  trilha_error error = {0};
  (void)event;
  hang(s);
  s->refused += write_effect(s) && trilha_delivery_advance_in(delivery, s->connection, &error) != TRILHA_OK &&
                strcmp(error.code, "HANDLER_TIMED_OUT") == 0;
  return run_sql(s, "ROLLBACK") ? TRILHA_OK : TRILHA_IO;
}

static trilha_status advance_and_hang(void *user, const trilha_event *event, trilha_delivery *delivery) {
  scene *s = user;
  (void)event;
  s->intact += write_effect(s) && trilha_delivery_advance_in(delivery, s->connection, NULL) == TRILHA_OK;
  if (!s->commits_first) hang(s);
  s->refused += !run_sql(s, "COMMIT");
  if (s->commits_first) hang(s);
  return TRILHA_OK;
}

static void expect_effects(const scene *s, int effects) {
  assert_int_equal(trilha_fixture_count(s->f, "SELECT count(*) FROM effects"), effects);
  assert_int_equal(cursor_of(s->f, "teste.a"), effects);
  assert_int_equal(letters_saying(s->f->handle, "HANDLER_TIMED_OUT"), 1 - effects);
  assert_int_equal(s->refused, 1 - effects);
}

static void a_late_call_cannot_move_the_cursor_in_its_transaction(void **state) {
  scene s = {0};
  begin(state, &s, LIMIT_MS);
  drain_with_an_effect(&s, advance_late);
  expect_effects(&s, 0);
}

static void an_effect_that_was_committed_within_the_limit_gets_no_dead_letter(void **state) {
  scene s = {.commits_first = true};
  begin(state, &s, 2 * LIMIT_MS);
  drain_with_an_effect(&s, advance_and_hang);
  expect_effects(&s, 1);
}

static void a_postgresql_transaction_that_is_open_at_the_limit_is_aborted(void **state) {
  scene s = {0};
  begin(state, &s, 2 * LIMIT_MS);
  drain_with_an_effect(&s, advance_and_hang);
  assert_int_equal(s.intact, 1);
  expect_effects(&s, 0);
}

/* --- without a limit -------------------------------------------------------------------------------------------- */

static trilha_status hang_and_succeed(void *user, const trilha_event *event, trilha_delivery *delivery) {
  hang(user);
  return succeed(user, event, delivery);
}

static void *publish_and_consume(void *user) {
  scene *s = user;
  publish_number(s->f->handle, "teste.a", 1);
  s->released = false;
  drain(s, hang_and_succeed);
  return NULL;
}

static bool is_listed_as_running(trilha *handle, bool as_subscription) {
  trilha_consumer_states *states = NULL;
  bool found = false;
  CHECKED(trilha_consumers_list(handle, colony, &states, error));
  for (size_t i = 0; i < states->count; i++) {
    const trilha_consumer_state *d = &states->items[i];
    found |= d->is_subscription == as_subscription && d->running_sequence == 1 && d->running_seconds >= 1 &&
             strcmp(states->items[i].tipo, "teste.a") == 0;
  }
  trilha_consumer_states_free(states);
  return found;
}

static void a_handler_that_runs_long_is_listed_until_it_returns(void **state) {
  scene s = {0};
  pthread_t thread;
  trilha *handle = begin(state, &s, 0);
  subscribe(handle, "teste.a", "D-4", hang_and_succeed, &s);
  assert_int_equal(pthread_create(&thread, NULL, publish_and_consume, &s), 0);
  WAIT_UNTIL(is_listed_as_running(handle, true));
  s.released = true;
  WAIT_UNTIL(is_listed_as_running(handle, false) && !is_listed_as_running(handle, true));
  s.released = true;
  pthread_join(thread, NULL);
  assert_false(is_listed_as_running(handle, false));
}

/* --- pending dead letters --------------------------------------------------------------------------------------- */

/* Does not acknowledge its first call, and reprocesses once there are two rows. */
static trilha_status hear(void *user, const char *colonia, int64_t pending) {
  scene *s = user;
  trilha_reprocessed done;
  if (pending == 1) return ++s->returned == 1 ? TRILHA_UNAVAILABLE : TRILHA_OK;
  return trilha_reprocess_with(s->f->handle, trilha_text_of(colonia), NULL, 0, TRILHA_TEXT("h"), succeed, s, &done,
                               NULL);
}

static void a_colony_hears_of_its_own_dead_letters_whoever_wrote_them(void **state) {
  scene s = {0};
  trilha_dead_letter_watch *watch = NULL;
  trilha *handle = begin(state, &s, 0), *other = trilha_fixture_open(s.f, s.f->keyring);
  subscribe(other, "teste.a", "D-4", fail_always, &s);
  subscribe(other, "teste.a", "D-5", fail_always, &s);
  publish_number(other, "teste.a", 1);
  CHECKED(trilha_dead_letter_watch_start(handle, colony, 20, hear, &s, &watch, error));
  WAIT_UNTIL(s.returned == 2);
  publish_number(other, "teste.a", 2);
  WAIT_UNTIL(count_letters_with(handle, "resolved") == 2);
  trilha_dead_letter_watch_stop(watch);
  trilha_close(other);
  assert_int_equal(s.returned, 2);
  assert_int_equal(count_letters_with(handle, "pendente"), 2); /* those of D-5 */
  REFUSED(trilha_dead_letter_watch_start(handle, colony, 0, NULL, NULL, &watch, error), "ARGUMENT_MISSING");
}

#define ON_A_FRESH_STORE(test) cmocka_unit_test_setup_teardown(test, trilha_fixture_setup, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      ON_A_FRESH_STORE(a_subscription_past_its_limit_has_failed_and_close_does_not_wait_for_it),
      ON_A_FRESH_STORE(a_handler_within_its_limit_publishes_and_fails_as_without_one),
      ON_A_FRESH_STORE(a_consumer_and_a_retry_go_on_after_a_call_passed_its_limit),
      ON_A_FRESH_STORE(stuck_calls_are_bounded_and_stop_only_their_own_colony),
      ON_A_FRESH_STORE(a_late_call_cannot_move_the_cursor_in_its_transaction),
      ON_A_FRESH_STORE(an_effect_that_was_committed_within_the_limit_gets_no_dead_letter),
      ON_A_FRESH_STORE(a_handler_that_runs_long_is_listed_until_it_returns),
      ON_A_FRESH_STORE(a_colony_hears_of_its_own_dead_letters_whoever_wrote_them),
      ON_POSTGRES(ON_A_FRESH_STORE(a_postgresql_transaction_that_is_open_at_the_limit_is_aborted)),
  };
  return cmocka_run_group_tests_name("consumer-timeout", tests, NULL, NULL);
}
