/* async: consumers with several deliveries at once. The test decides in which order the deliveries end. */
#include "async/loop.h"

#include <ctype.h>
#include <libpq-fe.h>
#include <pthread.h>
#include <stdio.h>

#include "lib/handle.h"
#include "store/delivery.h"
#include "trilha/pause.h"
#include "trilha/timeout.h"

enum { AN_HOUR_MS = 3600000 };
static const trilha_text types[] = {{"teste.a", 7}, {"teste.b", 7}}, colony = {"D-4", 3};
typedef const trilha_async_item *delivery;

/* One event for each letter, which is its aggregate. A capital is the same aggregate with the type teste.b. */
static void publish(const loop *l, const char *keys) {
  for (; *keys != '\0'; keys++) {
    const char key = (char)tolower(*keys);
    char payload[32];
    (void)snprintf(payload, sizeof payload, "{\"n\":%d}", key % 2);
    const trilha_publication publication = {.tipo = types[key != *keys],
                                            .origem = TRILHA_TEXT("D-1"),
                                            .payload = trilha_text_of(payload),
                                            .aggregate_type = TRILHA_TEXT("order"),
                                            .aggregate_key = {&key, 1}};
    trilha_publish_result result;
    CHECKED(trilha_publish(l->f->handle, &publication, &result, error));
    trilha_publish_result_done(&result);
  }
}

static loop *open_with(void **state, const char *keys) {
  loop *l = loop_open(state, NULL);
  publish(l, keys);
  loop_sql(l, "CREATE TABLE effect (n bigint)");
  return l;
}

static trilha_status try_consume(const loop *l, trilha_consumer_options options, bool batches, int64_t *ret_id,
                                 trilha_error *error) {
  options.colonia = colony;
  options.types = types;
  options.type_count = 2;
  options.from = TRILHA_FROM_START;
  return trilha_async_consume(l->async, &options, batches, 7, ret_id, error);
}

static int64_t consume_with(const loop *l, trilha_consumer_options options) {
  int64_t id = 0;
  CHECKED(try_consume(l, options, false, &id, error));
  return id;
}

static int64_t consume(const loop *l, unsigned concurrency) {
  return consume_with(l, (trilha_consumer_options){.concurrency = concurrency});
}

static void stop(loop *l, int64_t id) {
  CHECKED(trilha_async_stop(l->async, id, error));
  assert_null(loop_next(l, TRILHA_ASYNC_ENDED)->error);
}

/* Cancels the open deliveries, and goes on as the next process. */
static loop *restart(void **state) {
  loop *l = *state;
  trilha_async_shutdown(l->async, 0);
  loop_next(l, TRILHA_ASYNC_CLOSED);
  if (l->f->is_postgres) PQreset(l->connection); /* cancelling a delivery shuts its connection down */
  return loop_open(state, NULL);
}

static delivery expect(loop *l, int64_t sequence_number) {
  delivery d = loop_next(l, TRILHA_ASYNC_DELIVERY);
  assert_int_equal(d->events->sequence_number, sequence_number);
  return d;
}

static trilha_consumer_state details(const loop *l) {
  trilha_consumer_states *states = NULL;
  CHECKED(trilha_consumers_list(l->f->handle, colony, &states, error));
  const trilha_consumer_state found = states->count == 0 ? (trilha_consumer_state){0} : states->items[0];
  trilha_consumer_states_free(states);
  return found;
}

static int64_t progress_rows(const loop *l) {
  return trilha_fixture_count(l->f, l->f->is_postgres ? "SELECT count(*) FROM core.consumer_progress"
                                                      : "SELECT count(*) FROM core_consumer_progress");
}

static int64_t effects(const loop *l) {
  return trilha_fixture_count(l->f, "SELECT count(*) FROM effect");
}

static void begin_effect(loop *l, delivery d) {
  loop_sql(l, "BEGIN");
  loop_sql(l, "INSERT INTO effect VALUES (1)");
  CHECKED(trilha_async_advance_in(l->async, d->delivery, l->connection, error));
}

static delivery commit_effect(loop *l, delivery d) {
  begin_effect(l, d);
  loop_sql(l, "COMMIT");
  return d;
}

static void move(const loop *l, int64_t after) {
  CHECKED(trilha_consumer_set_cursor(l->f->handle, colony, types[0], after, TRILHA_TEXT("ana"), TRILHA_TEXT("test"),
                                     error));
}

/* --- order and the window ---------------------------------------------------------------------------------------- */

static void a_slow_key_holds_up_only_itself_and_the_cursor(void **state) {
  loop *l = open_with(state, "abAcbd");
  const int64_t id = consume(l, 3);
  delivery slow = expect(l, 1), b = expect(l, 2), c = expect(l, 4);
  WAIT_UNTIL(details(l).in_flight == 3);
  assert_int_equal(loop_unseen(l, TRILHA_ASYNC_DELIVERY), 0);
  loop_ack(l, c);
  loop_ack(l, expect(l, 6));
  loop_ack(l, b);
  loop_ack(l, expect(l, 5));
  publish(l, "e");
  loop_ack(l, expect(l, 7));
  WAIT_UNTIL(details(l).finished_ahead == 5 && details(l).in_flight == 1);
  const trilha_consumer_state d = details(l);
  assert_true(d.concurrency == 3 && d.window == TRILHA_WINDOW_EVENTS && d.window_used == 7 && d.oldest_unfinished == 1);
  assert_int_equal(cursor_of(l->f, "teste.a"), 0);
  loop_ack(l, slow);
  delivery other_type = expect(l, 3);
  WAIT_UNTIL(cursor_of(l->f, "teste.a") == 2);
  loop_ack(l, other_type);
  stop(l, id);
  assert_true(cursor_of(l->f, "teste.a") == 7 && cursor_of(l->f, "teste.b") == 3 && progress_rows(l) == 0);
}

static void nothing_beyond_the_window_is_begun(void **state) {
  loop *l = open_with(state, "abcde");
  consume_with(l, (trilha_consumer_options){.concurrency = 2, .window = 3});
  delivery slow = expect(l, 1);
  loop_ack(l, expect(l, 2));
  loop_ack(l, expect(l, 3));
  WAIT_UNTIL(details(l).finished_ahead == 2 && details(l).window_used == 3);
  assert_int_equal(loop_unseen(l, TRILHA_ASYNC_DELIVERY), 0);
  loop_ack(l, slow);
  expect(l, 4);
  expect(l, 5);
}

static void the_next_page_is_read_while_every_call_is_busy(void **state) {
  enum { EVENTS = 510 }; /* more than a page */
  loop *l = open_with(state, "");
  for (int i = 0; i < EVENTS / 10; i++) publish(l, "abcdefghij");
  consume(l, 2);
  expect(l, 1);
  expect(l, 2);
  WAIT_UNTIL(details(l).window_used == EVENTS);
}

static void the_key_can_be_chosen(void **state) {
  static const struct {
    const char *order_by;
    int64_t at_once[5];
  } choices[] = {{"/n", {1, 4}},         {"/absent", {1}},        {"tenant_id", {1}}, {"correlacao_id", {1, 2, 3, 4}},
                 {"none", {1, 2, 3, 4}}, {"aggregate", {1, 3, 4}}};
  loop *l = open_with(state, "aacb");
  for (size_t i = 0; i < sizeof choices / sizeof *choices; i++, l = restart(state)) {
    int64_t count = 0;
    consume_with(l, (trilha_consumer_options){.concurrency = 8, .order_by = trilha_text_of(choices[i].order_by)});
    while (choices[i].at_once[count] != 0) expect(l, choices[i].at_once[count++]);
    WAIT_UNTIL(details(l).in_flight == count);
  }
}

static void options_that_cannot_work_are_refused(void **state) {
  const trilha_consumer_options wrong[] = {{.concurrency = TRILHA_CONCURRENCY_MAX + 1},
                                           {.window = 10},
                                           {.order_by = TRILHA_TEXT("none")},
                                           {.concurrency = 4, .window = 3},
                                           {.concurrency = 4, .window = TRILHA_WINDOW_EVENTS_MAX + 1},
                                           {.concurrency = 4, .order_by = TRILHA_TEXT("order.id")},
                                           {.concurrency = 4, .order_by = TRILHA_TEXT("/a~")}};
  const trilha_consumer_options two = {.concurrency = 2};
  const loop *l = loop_open(state, NULL);
  int64_t id = 0;
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
    REFUSED(try_consume(l, wrong[i], false, &id, error), "CONSUMER_OPTION_INVALID");
  REFUSED(try_consume(l, two, true, &id, error), "CONSUMER_OPTION_INVALID");
}

/* --- failures ---------------------------------------------------------------------------------------------------- */

static void a_key_that_waits_to_retry_uses_no_call_and_a_move_skips_its_event(void **state) {
  loop *l = open_with(state, "aabc");
  consume_with(l, (trilha_consumer_options){.concurrency = 2, .retry_attempts = 2, .retry_delay_ms = AN_HOUR_MS});
  loop_fail(l, expect(l, 1), "down");
  delivery b = expect(l, 3), c = expect(l, 4);
  loop_ack(l, b);
  loop_ack(l, c);
  WAIT_UNTIL(details(l).retry_sequence == 1 && details(l).retry_failures == 1 && details(l).finished_ahead == 2);
  move(l, 1);
  loop_ack(l, expect(l, 2));
  WAIT_UNTIL(cursor_of(l->f, "teste.a") == 4);
  assert_int_equal(loop_unseen(l, TRILHA_ASYNC_DELIVERY) + count_letters_with(l->f->handle, NULL), 0);
}

static void *reprocess(void *user) {
  const loop *l = user;
  trilha_reprocessed done = {0};
  const trilha_status status = trilha_reprocess(l->f->handle, colony, TRILHA_TEXT("ana"), PATIENCE_MS, &done, NULL);
  return status == TRILHA_OK && done.reprocessados == 1 ? user : NULL;
}

static int64_t requests_taken(const loop *l) {
  return trilha_fixture_count(l->f, l->f->is_postgres
                                        ? "SELECT count(*) FROM core.reprocess_request WHERE status <> 'open'"
                                        : "SELECT count(*) FROM core_reprocess_request WHERE status <> 'open'");
}

static void a_dead_letter_frees_its_key_and_waits_for_it_when_it_is_reprocessed(void **state) {
  loop *l = open_with(state, "aa");
  pthread_t thread;
  void *succeeded = NULL;
  consume_with(l, (trilha_consumer_options){.concurrency = 4, .retry_attempts = 2, .retry_delay_ms = 1});
  loop_fail(l, expect(l, 1), "down");
  delivery d = expect(l, 1);
  assert_int_equal(d->attempt, 2);
  loop_fail(l, d, "down");
  delivery same_key = expect(l, 2);
  assert_true(same_key->attempt == 1 && count_letters_with(l->f->handle, "pendente") == 1);
  assert_int_equal(pthread_create(&thread, NULL, reprocess, l), 0);
  WAIT_UNTIL(requests_taken(l) == 1);
  publish(l, "b");
  loop_ack(l, expect(l, 3));
  loop_ack(l, same_key);
  delivery reprocessed = expect(l, 1);
  publish(l, "ab");
  loop_ack(l, expect(l, 5));
  loop_ack(l, commit_effect(l, reprocessed));
  loop_ack(l, expect(l, 4));
  pthread_join(thread, &succeeded);
  assert_non_null(succeeded);
  WAIT_UNTIL(cursor_of(l->f, "teste.a") == 5);
}

static void each_call_has_its_own_time_limit(void **state) {
  loop *l = open_with(state, "aba");
  CHECKED(trilha_set_handler_timeout(trilha_async_handle(l->async), colony, 20, error));
  consume(l, 2);
  for (int n = 1; n <= 3; n++) loop_next(l, TRILHA_ASYNC_ABANDONED);
  WAIT_UNTIL(count_letters_with(l->f->handle, "pendente") == 3);
}

static void a_pause_waits_for_the_running_calls_and_keeps_their_results(void **state) {
  loop *l = open_with(state, "aba");
  bool changed = false;
  consume_with(l, (trilha_consumer_options){.concurrency = 2, .retry_attempts = 2, .retry_delay_ms = AN_HOUR_MS});
  loop_fail(l, expect(l, 1), "down");
  delivery running = expect(l, 2);
  WAIT_UNTIL(details(l).concurrency == 2);
  CHECKED(
      trilha_consumer_set_paused(l->f->handle, colony, true, TRILHA_TEXT("ana"), TRILHA_TEXT("x"), &changed, error));
  loop_ack(l, running);
  WAIT_UNTIL(details(l).concurrency == 0 && details(l).finished_ahead == 1);
  CHECKED(
      trilha_consumer_set_paused(l->f->handle, colony, false, TRILHA_TEXT("ana"), TRILHA_TEXT("x"), &changed, error));
  loop_ack(l, expect(l, 1));
  loop_ack(l, expect(l, 3));
  WAIT_UNTIL(cursor_of(l->f, "teste.a") == 3);
}

/* --- the next holder --------------------------------------------------------------------------------------------- */

/* Of "abcbd": 1 and 4 are unfinished, 2 is a dead letter, 3 was committed and never acknowledged, 5 succeeded. */
static loop *leave_gaps(void **state) {
  loop *l = open_with(state, "abcbd");
  consume(l, 4);
  expect(l, 1);
  delivery fails = expect(l, 2);
  commit_effect(l, expect(l, 3));
  loop_ack(l, expect(l, 5));
  loop_fail(l, fails, "broken");
  expect(l, 4);
  l = restart(state);
  assert_true(details(l).finished_ahead == 2 && cursor_of(l->f, "teste.a") == 0);
  return l;
}

static void a_holder_without_concurrency_skips_what_is_finished_and_goes_on_in_order(void **state) {
  loop *l = leave_gaps(state);
  publish(l, "ef");
  consume(l, 0);
  loop_ack(l, commit_effect(l, expect(l, 1)));
  loop_ack(l, commit_effect(l, expect(l, 4)));
  commit_effect(l, expect(l, 6));
  assert_true(cursor_of(l->f, "teste.a") == 6 && progress_rows(l) == 0);
  assert_int_equal(loop_unseen(l, TRILHA_ASYNC_DELIVERY), 0);
}

static void moving_the_cursor_back_delivers_finished_events_again(void **state) {
  loop *l = open_with(state, "abc");
  consume(l, 4);
  loop_ack(l, expect(l, 1));
  expect(l, 2);
  loop_ack(l, commit_effect(l, expect(l, 3)));
  l = restart(state);
  move(l, 0);
  assert_int_equal(details(l).finished_ahead, 0);
  consume(l, 4);
  for (int n = 1; n <= 3; n++) commit_effect(l, expect(l, n));
}

/* --- the handler's transaction ----------------------------------------------------------------------------------- */

static void the_transaction_decides_whatever_the_handler_returns(void **state) {
  loop *l = open_with(state, "abc");
  const int64_t id = consume(l, 4);
  delivery rolls_back = expect(l, 1), fails = expect(l, 2), twice = expect(l, 3);
  loop_fail(l, commit_effect(l, fails), "after all");
  commit_effect(l, twice);
  loop_sql(l, "BEGIN");
  REFUSED(trilha_async_advance_in(l->async, twice->delivery, l->connection, error), "LEASE_LOST");
  loop_sql(l, "ROLLBACK");
  loop_ack(l, twice);
  begin_effect(l, rolls_back);
  loop_sql(l, "ROLLBACK");
  loop_ack(l, rolls_back);
  stop(l, id);
  trilha_dead_letters *letters = loop_letter(l);
  assert_true(letters->items->sequence_number == 1 && effects(l) == 2 && cursor_of(l->f, "teste.a") == 3);
  trilha_dead_letters_free(letters);
}

/* The row disappears between the consumer's reading it and the checkpoint. */
static void a_commit_that_a_failover_lost_is_repeated_before_the_next_event_of_its_key(void **state) {
  loop *l = open_with(state, "aa");
  loop_sql(l,
           "ALTER FUNCTION core.window_store RENAME TO real_store; "
           "CREATE FUNCTION core.window_store(text, text, int8, int8, jsonb, jsonb, jsonb) RETURNS bool LANGUAGE sql "
           "AS $$ DELETE FROM core.consumer_progress WHERE $7 <> '[]'; "
           "SELECT core.real_store($1, $2, $3, $4, $5, $6, $7) $$");
  consume(l, 4);
  loop_ack(l, commit_effect(l, expect(l, 1)));
  delivery next = expect(l, 2);
  WAIT_UNTIL(progress_rows(l) == 0);
  loop_sql(l, "BEGIN");
  REFUSED(trilha_async_advance_in(l->async, next->delivery, l->connection, error), "LEASE_LOST");
  loop_sql(l, "ROLLBACK");
  loop_fail(l, next, "refused");
  expect(l, 1);
}

static char *receipt_of(const loop *l, delivery d) {
  char *receipt = NULL;
  CHECKED(trilha_async_receipt(l->async, d->delivery, &receipt, error));
  return receipt;
}

/* Ends the open transaction. */
static bool confirms(loop *l, char *take_receipt) {
  const char *const values[] = {take_receipt};
  PGresult *result = PQexecParams(l->connection, TRILHA_ASYNC_CONFIRM_SQL, 1, NULL, values, NULL, NULL, 0);
  const bool confirmed = PQresultStatus(result) == PGRES_TUPLES_OK;
  PQclear(result);
  trilha_free(take_receipt);
  loop_sql(l, "COMMIT");
  return confirmed;
}

static void the_receipt_of_a_failed_call_is_void_even_with_an_old_snapshot(void **state) {
  loop *l = open_with(state, "a");
  consume_with(l, (trilha_consumer_options){.concurrency = 2, .retry_attempts = 2, .retry_delay_ms = 1});
  delivery d = expect(l, 1);
  char *late = receipt_of(l, d), *later = receipt_of(l, d);
  loop_sql(l, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1");
  void *with_old_snapshot = l->connection;
  l->connection = NULL;
  loop_fail(l, d, "down");
  d = expect(l, 1);
  loop_sql(l, "BEGIN");
  assert_false(confirms(l, late));
  loop_sql(l, "BEGIN");
  assert_true(confirms(l, receipt_of(l, d)));
  loop_ack(l, d);
  WAIT_UNTIL(trilha_fixture_count(l->f, "SELECT max(progress_after) FROM core.cursor_anchor") == 1);
  PQfinish(l->connection);
  l->connection = with_old_snapshot;
  assert_false(confirms(l, later));
}

static void a_transaction_that_outlives_its_handler_holds_up_no_other_key(void **state) {
  loop *l = open_with(state, "aabb");
  consume(l, 4);
  delivery open = expect(l, 1), other = expect(l, 3);
  begin_effect(l, open);
  loop_fail(l, open, "gave up");
  loop_ack(l, other);
  loop_ack(l, expect(l, 4));
  WAIT_UNTIL(details(l).finished_ahead == 2);
  loop_sql(l, "COMMIT");
  loop_ack(l, expect(l, 2));
  WAIT_UNTIL(cursor_of(l->f, "teste.a") == 4);
  assert_int_equal(count_letters_with(l->f->handle, NULL), 0);
}

typedef struct mover {
  trilha *handle;
  _Atomic int status; /* -1: under way */
} mover;

static void *move_to_start(void *user) {
  mover *m = user;
  m->status =
      (int)trilha_consumer_set_cursor(m->handle, colony, types[0], 0, TRILHA_TEXT("ana"), TRILHA_TEXT("x"), NULL);
  return NULL;
}

static bool arrives_soon(loop *l) {
  const trilha_deadline end = trilha_deadline_in_ms(300);
  while (loop_unseen(l, TRILHA_ASYNC_DELIVERY) == 0 && !trilha_deadline_passed(end)) trilha_clock_sleep_ms(2);
  return loop_unseen(l, TRILHA_ASYNC_DELIVERY) != 0;
}

/* Each transaction commits only after the next has confirmed, as long as there is a next. */
static void overlapping_transactions_do_not_keep_a_cursor_move_out(void **state) {
  loop *l = open_with(state, "a");
  mover m = {trilha_fixture_open(l->f, NULL), -1};
  pthread_t thread;
  consume_with(l, (trilha_consumer_options){.concurrency = 2, .order_by = TRILHA_TEXT("none")});
  delivery open = expect(l, 1);
  begin_effect(l, open);
  void *with_open = l->connection;
  l->connection = NULL;
  assert_int_equal(pthread_create(&thread, NULL, move_to_start, &m), 0);
  for (publish(l, "a"); m.status == -1 && arrives_soon(l); publish(l, "a")) {
    delivery next = loop_next(l, TRILHA_ASYNC_DELIVERY);
    loop_sql(l, "BEGIN");
    if (trilha_async_advance_in(l->async, next->delivery, l->connection, NULL) != TRILHA_OK) break;
    void *with_next = l->connection;
    l->connection = with_open;
    loop_sql(l, "COMMIT");
    loop_ack(l, open);
    with_open = with_next;
    open = next;
    trilha_clock_sleep_ms(20);
  }
  PQfinish(with_open);
  pthread_join(thread, NULL);
  trilha_close(m.handle);
  assert_int_equal(m.status, TRILHA_OK);
}

static void a_holder_that_lost_its_lease_commits_nothing(void **state) {
  loop *l = open_with(state, "ab");
  consume(l, 2);
  delivery stale = expect(l, 1), done = commit_effect(l, expect(l, 2));
  loop_sql(l, l->f->is_postgres ? "UPDATE core.consumer_lease SET token = token + 1"
                                : "UPDATE core_consumer_lease SET token = token + 1");
  loop_sql(l, "BEGIN");
  REFUSED(trilha_async_advance_in(l->async, stale->delivery, l->connection, error), "LEASE_LOST");
  loop_sql(l, "ROLLBACK");
  loop_fail(l, stale, "refused");
  loop_ack(l, done);
  loop_ack(l, commit_effect(l, expect(l, 1)));
  WAIT_UNTIL(cursor_of(l->f, "teste.a") == 2);
  assert_true(effects(l) == 2 && count_letters_with(l->f->handle, NULL) == 0);
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      LOOP_TEST(a_slow_key_holds_up_only_itself_and_the_cursor),
      LOOP_TEST(nothing_beyond_the_window_is_begun),
      LOOP_TEST(the_next_page_is_read_while_every_call_is_busy),
      LOOP_TEST(the_key_can_be_chosen),
      LOOP_TEST(options_that_cannot_work_are_refused),
      LOOP_TEST(a_key_that_waits_to_retry_uses_no_call_and_a_move_skips_its_event),
      LOOP_TEST(a_dead_letter_frees_its_key_and_waits_for_it_when_it_is_reprocessed),
      LOOP_TEST(each_call_has_its_own_time_limit),
      LOOP_TEST(a_pause_waits_for_the_running_calls_and_keeps_their_results),
      LOOP_TEST(a_holder_without_concurrency_skips_what_is_finished_and_goes_on_in_order),
      LOOP_TEST(moving_the_cursor_back_delivers_finished_events_again),
      LOOP_TEST(the_transaction_decides_whatever_the_handler_returns),
      LOOP_TEST(a_holder_that_lost_its_lease_commits_nothing),
      ON_POSTGRES(LOOP_TEST(a_commit_that_a_failover_lost_is_repeated_before_the_next_event_of_its_key)),
      ON_POSTGRES(LOOP_TEST(overlapping_transactions_do_not_keep_a_cursor_move_out)),
      ON_POSTGRES(LOOP_TEST(the_receipt_of_a_failed_call_is_void_even_with_an_old_snapshot)),
      ON_POSTGRES(LOOP_TEST(a_transaction_that_outlives_its_handler_holds_up_no_other_key)),
  };
  return cmocka_run_group_tests_name("async-concurrency", tests, NULL, NULL);
}
