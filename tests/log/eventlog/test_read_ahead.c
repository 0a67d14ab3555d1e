/* eventlog: a replay that reads ahead, on a store that the test controls. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <pthread.h>

#include "base/error.h"
#include "eventlog/eventlog.h"

/* FIRST: rows of a replay's first page, which it reads itself; ANSWER: of one that this store gives ahead. */
enum { EVENTS = 2000, FIRST = 500, ANSWER = 100, PATIENCE_MS = 60000 };

/* A log of the numbers 1 to `last`, and the replay's handler. */
typedef struct world {
  trilha_store store;
  _Atomic int64_t last;
  int64_t ahead_fails_from, all_fail_from; /* reads behind this sequence; 0: none */
  atomic_int asked, held, held_most;       /* answers */
  pthread_t caller;
  int64_t seen, refuse_at, stop_at, grow_at, await_next_at;
  bool stop;
} world;

static trilha_event_row row_of(int64_t sequence) {
  return (trilha_event_row){.sequence_number = sequence, .tipo = TRILHA_TEXT("a"), .payload = TRILHA_TEXT("{}")};
}

static trilha_status reach(int64_t fails_from, int64_t after, trilha_error *err) {
  if (fails_from == 0 || after < fails_from) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", "no answer");
}

static trilha_status events_after(trilha_store *store, int64_t after, const trilha_text *types, size_t type_count,
                                  int64_t limit, trilha_deadline deadline, trilha_event_visit visit, void *user,
                                  int64_t *ret_scanned_to, trilha_error *err) {
  world *w = (world *)store;
  trilha_status status = reach(w->all_fail_from, after, err);
  for (*ret_scanned_to = after; status == TRILHA_OK && limit > 0 && *ret_scanned_to < w->last; limit--) {
    const trilha_event_row row = row_of(++*ret_scanned_to);
    status = visit(user, &row, err);
  }
  return status;
}

static trilha_status events_ask(trilha_store *store, int64_t after, const trilha_text *types, size_t type_count,
                                int64_t limit, trilha_deadline deadline, trilha_event_answer *ret_answer,
                                trilha_error *err) {
  world *w = (world *)store;
  trilha_status status = reach(w->ahead_fails_from, after, err);
  if (status != TRILHA_OK) return status;
  int64_t left = w->last - after, count = left < ANSWER ? left : ANSWER;
  *ret_answer = (trilha_event_answer){w, (size_t)count, count > 0 ? after + count : 0, count == ANSWER};
  int held = ++w->held;
  if (held > w->held_most) w->held_most = held;
  w->asked++;
  return TRILHA_OK;
}

static void answer_row(const trilha_event_answer *answer, size_t index, trilha_event_row *ret_row) {
  *ret_row = row_of(answer->last_sequence - (int64_t)(answer->count - 1 - index));
}

static void answer_done(trilha_event_answer *answer) {
  ((world *)answer->rows)->held--;
}

static trilha_status handle(void *user, const trilha_event *event, trilha_error *err) {
  world *w = user;
  if (event->sequence_number != w->seen + 1 || !pthread_equal(w->caller, pthread_self())) return TRILHA_INTERNAL;
  if (event->sequence_number == w->refuse_at) return trilha_error_set(err, TRILHA_CANCELLED, "REFUSED", "no");
  w->stop = ++w->seen == w->stop_at;
  if (w->seen == w->grow_at) w->last++;
  for (trilha_deadline end = trilha_deadline_in_ms(PATIENCE_MS); w->seen == w->await_next_at && w->held < 2;
       trilha_clock_sleep_ms(1))
    if (trilha_deadline_passed(end)) return TRILHA_TIMEOUT;
  return TRILHA_OK;
}

/* However it ends: each event once and in order on the caller's thread, the cursor at the last, no answer kept. */
static void expect_replay(world *w, int64_t until, trilha_status wanted, int64_t last) {
  static const trilha_store_operations operations = {
      .events_after = events_after, .events_ask = events_ask, .answer_row = answer_row, .answer_done = answer_done};
  const trilha_stream_options options = {.stop = &w->stop, .until = until};
  trilha_eventlog *log = NULL;
  trilha_error err = {0};
  int64_t cursor = -1;
  w->store.op = &operations;
  w->last = EVENTS;
  w->caller = pthread_self();
  assert_int_equal(trilha_eventlog_new(&w->store, 0, PATIENCE_MS, &(trilha_diagnostics){0}, &log, NULL), TRILHA_OK);
  assert_int_equal(trilha_eventlog_stream(log, &options, handle, w, &cursor, &err), wanted);
  trilha_eventlog_free(log);
  assert_int_equal(err.status, wanted);
  assert_int_equal(w->seen, last);
  assert_int_equal(cursor, last);
  assert_int_equal(w->held, 0);
  assert_true(w->held_most <= 2);
}

static void the_next_page_is_read_while_the_handler_runs(void **state) {
  expect_replay(&(world){.await_next_at = FIRST + 1}, 0, TRILHA_OK, EVENTS);
}

static void a_replay_ends_where_it_is_told_at_every_edge_of_a_page(void **state) {
  static const int64_t places[] = {FIRST, FIRST + 1, FIRST + ANSWER - 1, FIRST + ANSWER, FIRST + ANSWER + 1, EVENTS};
  for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
    world bounded = {0};
    expect_replay(&bounded, places[i], TRILHA_OK, places[i]);
    assert_int_equal(bounded.asked, (places[i] - FIRST + ANSWER - 1) / ANSWER); /* nothing is read behind `until` */
    expect_replay(&(world){.stop_at = places[i]}, 0, TRILHA_OK, places[i]);
    expect_replay(&(world){.refuse_at = places[i]}, 0, TRILHA_CANCELLED, places[i] - 1);
  }
}

static void a_read_ahead_that_fails_is_not_taken_for_the_end_of_the_log(void **state) {
  expect_replay(&(world){.ahead_fails_from = 800}, 0, TRILHA_OK, EVENTS);
  expect_replay(&(world){.ahead_fails_from = 800, .all_fail_from = 800}, 0, TRILHA_UNAVAILABLE, 800);
}

static void what_is_published_after_the_end_was_read_ahead_is_replayed(void **state) {
  expect_replay(&(world){.await_next_at = EVENTS - 1, .grow_at = EVENTS}, 0, TRILHA_OK, EVENTS + 1);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_next_page_is_read_while_the_handler_runs),
      cmocka_unit_test(a_replay_ends_where_it_is_told_at_every_edge_of_a_page),
      cmocka_unit_test(a_read_ahead_that_fails_is_not_taken_for_the_end_of_the_log),
      cmocka_unit_test(what_is_published_after_the_end_was_read_ahead_is_replayed),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
