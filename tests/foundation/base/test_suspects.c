/* base/suspects, on a clock that only the test moves. The state is the process's, so each test ends with an
 * empty queue, and the first one uses up the wait for starting relays. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

#include <cmocka.h>

#include "base/suspects.h"

enum { TURN_MS = TRILHA_SUSPECT_TURN_MS, POLL_MS = TRILHA_SUSPECT_POLL_MS, HOUR_MS = 3600000 };

static int64_t now_ms = HOUR_MS;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names */
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret);
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret) {
  *ret = (struct timespec){.tv_sec = now_ms / 1000, .tv_nsec = now_ms % 1000 * 1000000};
  return 0;
}
/* NOLINTEND(bugprone-reserved-identifier) */

typedef struct suspect {
  trilha_suspect_ticket ticket;
  trilha_suspect_rank rank;
} suspect;

static suspect suspect_of(int64_t crashes, int64_t due_us) {
  return (suspect){.rank = {crashes, due_us, TURN_MS, crashes >= TRILHA_CRASHES_BEFORE_BLAME}};
}

static trilha_suspect_answer ask(suspect *s) {
  return trilha_suspects_ask(&s->ticket, s->rank);
}

/* Returns how long it has waited. */
static int64_t await_turn(suspect *s, trilha_suspect_answer expected) {
  const int64_t begun_ms = now_ms;
  trilha_suspect_answer answer;
  for (; (answer = ask(s)) < TRILHA_SUSPECT_ALONE; now_ms += POLL_MS) assert_true(now_ms - begun_ms < HOUR_MS);
  assert_int_equal(answer, expected);
  return now_ms - begun_ms;
}

static void end_call(suspect *s) {
  trilha_suspects_end_turn(&s->ticket);
  trilha_suspects_leave();
}

static void finish(suspect *s) {
  end_call(s);
  trilha_suspects_withdraw(&s->ticket);
}

static int let_time_pass(void **state) {
  now_ms += HOUR_MS;
  return trilha_suspects_hold_others();
}

static void after_a_crash_the_oldest_suspect_goes_first_although_its_relay_starts_last(void **state) {
  suspect early = suspect_of(2, 20), late = suspect_of(2, 10);
  trilha_suspects_begin_start();
  trilha_suspects_note_crash();
  assert_false(trilha_suspects_enter());
  for (int ms = 0; ms < 1000; ms += POLL_MS, now_ms += POLL_MS) assert_int_equal(ask(&early), TRILHA_SUSPECT_WAITS);
  assert_int_equal(ask(&late), TRILHA_SUSPECT_WAITS);
  trilha_suspects_end_start();
  assert_int_equal(ask(&early), TRILHA_SUSPECT_WAITS);
  assert_int_equal(ask(&late), TRILHA_SUSPECT_ALONE);
  assert_int_equal(ask(&early), TRILHA_SUSPECT_WAITS);
  finish(&late);
  assert_false(trilha_suspects_enter());
  assert_int_equal(ask(&early), TRILHA_SUSPECT_ALONE);
  finish(&early);
  trilha_suspects_note_crash();
  assert_false(trilha_suspects_hold_others());
}

static void a_suspect_waits_for_running_work_and_no_more_begins(void **state) {
  suspect s = suspect_of(2, 0);
  assert_true(trilha_suspects_enter());
  assert_int_equal(ask(&s), TRILHA_SUSPECT_WAITS);
  assert_false(trilha_suspects_enter());
  trilha_suspects_leave();
  assert_int_equal(ask(&s), TRILHA_SUSPECT_ALONE);
  assert_false(trilha_suspects_enter());
  finish(&s);
  assert_false(trilha_suspects_hold_others());
}

static void hanging_work_and_a_hanging_suspect_each_cost_one_patience(void **state) {
  suspect hanging = suspect_of(2, 0), next = suspect_of(2, 1);
  assert_true(trilha_suspects_enter());
  assert_int_equal(await_turn(&hanging, TRILHA_SUSPECT_ACCOMPANIED), TURN_MS);
  trilha_suspects_leave();
  now_ms += TURN_MS - 1;
  assert_true(trilha_suspects_hold_others());
  now_ms += 1;
  assert_false(trilha_suspects_hold_others());
  assert_int_equal(await_turn(&next, TRILHA_SUSPECT_ACCOMPANIED), 2 * TURN_MS);
  finish(&next);
  finish(&hanging);
}

static void endless_suspects_leave_a_busy_process_half_of_the_time(void **state) {
  suspect s = suspect_of(2, 0);
  for (int round = 0; round < 3; round++) {
    for (int second = 0; second < TURN_MS / 1000; second++) {
      assert_int_equal(ask(&s), TRILHA_SUSPECT_ALONE);
      now_ms += 1000;
      end_call(&s);
    }
    for (int ms = 0; ms < TURN_MS; ms += POLL_MS, now_ms += POLL_MS) {
      assert_true(trilha_suspects_enter());
      assert_int_equal(ask(&s), TRILHA_SUSPECT_WAITS);
      trilha_suspects_leave();
    }
  }
  trilha_suspects_withdraw(&s.ticket);
}

static void a_blamed_suspect_lets_other_work_and_other_suspects_go_first(void **state) {
  suspect blamed = suspect_of(3, 0), other = suspect_of(2, 1);
  for (int ms = 0; ms < TURN_MS; ms += POLL_MS, now_ms += POLL_MS) {
    assert_true(trilha_suspects_enter());
    assert_int_equal(ask(&blamed), TRILHA_SUSPECT_YIELDS);
    trilha_suspects_leave();
  }
  assert_true(trilha_suspects_enter());
  assert_int_equal(ask(&blamed), TRILHA_SUSPECT_WAITS);
  assert_int_equal(ask(&other), TRILHA_SUSPECT_WAITS);
  trilha_suspects_leave();
  assert_int_equal(ask(&blamed), TRILHA_SUSPECT_WAITS);
  assert_int_equal(ask(&other), TRILHA_SUSPECT_ALONE);
  finish(&other);
  assert_int_equal(ask(&blamed), TRILHA_SUSPECT_ALONE);
  finish(&blamed);
}

static void an_idle_process_does_not_keep_a_blamed_suspect_waiting(void **state) {
  suspect blamed = suspect_of(3, 0);
  assert_in_range(await_turn(&blamed, TRILHA_SUSPECT_ALONE), POLL_MS, 300);
  finish(&blamed);
}

static void a_suspect_that_stops_asking_holds_nothing_for_long(void **state) {
  suspect s = suspect_of(2, 0);
  assert_true(trilha_suspects_enter());
  assert_int_equal(ask(&s), TRILHA_SUSPECT_WAITS);
  trilha_suspects_leave();
  now_ms += TURN_MS + 500;
  assert_false(trilha_suspects_hold_others());
  trilha_suspects_withdraw(&s.ticket);
}

#define TEST(name) cmocka_unit_test_teardown(name, let_time_pass)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(after_a_crash_the_oldest_suspect_goes_first_although_its_relay_starts_last),
      TEST(a_suspect_waits_for_running_work_and_no_more_begins),
      TEST(hanging_work_and_a_hanging_suspect_each_cost_one_patience),
      TEST(endless_suspects_leave_a_busy_process_half_of_the_time),
      TEST(a_blamed_suspect_lets_other_work_and_other_suspects_go_first),
      TEST(an_idle_process_does_not_keep_a_blamed_suspect_waiting),
      TEST(a_suspect_that_stops_asking_holds_nothing_for_long),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
