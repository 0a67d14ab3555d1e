/* policy/schedule: the cases that the world of test_policy.c lacks: a single lane, rounds of several claims, one run.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "policy/policy.h"
#include "policy/schedule.h"

#define MS INT64_C(1000000)

static const int64_t START = 100000 * MS;
static const trilha_claim_schedule_view THROTTLED = {.has_room = true, .any_throttled = true};

static trilha_claim_schedule schedule_of(bool once) {
  trilha_claim_schedule s;
  trilha_claim_schedule_init(&s, (trilha_claim_schedule_options){.poll_ms = 100, .scan_ms = 1000, .once = once}, 0);
  return s;
}

static trilha_usual_plan find_nothing(trilha_claim_schedule *s, const char *after, int64_t now_ns) {
  return trilha_claim_schedule_note_usual(s, &(trilha_usual_result){.after = trilha_text_of(after)}, now_ns);
}

static trilha_claim_kind first_claim(trilha_claim_schedule *s, trilha_claim_schedule_view view, int64_t now_ns) {
  trilha_turn_step step = TRILHA_TURN_BEGUN;
  return trilha_claim_schedule_next(s, &step, view, now_ns);
}

static void idle_lanes_are_lent_only_after_the_usual_claim_has_found_nothing(void **state) {
  for (int found = 0; found < 2; found++) {
    trilha_claim_schedule s = schedule_of(false);
    trilha_turn_step step = TRILHA_TURN_BEGUN;
    assert_int_equal(trilha_claim_schedule_next(&s, &step, THROTTLED, START), TRILHA_CLAIM_THROTTLED);
    trilha_claim_schedule_note_throttled(&s, true, true, START);
    assert_int_equal(trilha_claim_schedule_next(&s, &step, THROTTLED, START), TRILHA_CLAIM_USUAL);
    (void)trilha_claim_schedule_note_usual(&s, &(trilha_usual_result){.after = TRILHA_TEXT(""), .found = found}, START);
    assert_int_equal(trilha_claim_schedule_next(&s, &step, THROTTLED, START),
                     found ? TRILHA_CLAIM_NONE : TRILHA_CLAIM_IDLE);
    assert_int_equal(trilha_claim_schedule_next(&s, &step, THROTTLED, START), TRILHA_CLAIM_NONE);
  }
}

static void a_single_lane_goes_to_throttled_tenants_once_in_each_pause_between_probes(void **state) {
  const trilha_claim_schedule_view single = {.has_room = true, .one_free_lane = true, .any_throttled = true};
  const int64_t pause_ns = TRILHA_BREAKER_PAUSE_MS_MAX * MS;
  trilha_claim_schedule s = schedule_of(false);
  assert_int_equal(first_claim(&s, single, START), TRILHA_CLAIM_THROTTLED);
  assert_int_equal(first_claim(&s, single, START + pause_ns - 1), TRILHA_CLAIM_USUAL);
  assert_int_equal(first_claim(&s, single, START + pause_ns), TRILHA_CLAIM_THROTTLED);
  trilha_claim_schedule_note_settled(&s, true, true, START + 2 * pause_ns);
  assert_int_equal(first_claim(&s, single, START + 2 * pause_ns), TRILHA_CLAIM_USUAL);
}

static void the_worker_waits_only_after_a_whole_round_and_longer_after_a_long_one(void **state) {
  trilha_claim_schedule s = schedule_of(false);
  (void)trilha_claim_schedule_note_usual(&s, &(trilha_usual_result){.after = TRILHA_TEXT("m"), .found = true}, START);
  assert_int_equal(find_nothing(&s, "x", START).action, TRILHA_PLAN_GO_ON);
  assert_int_equal(find_nothing(&s, "c", START + 30 * MS).action, TRILHA_PLAN_GO_ON);
  assert_false(trilha_claim_schedule_is_exhausted(&s, false));
  assert_int_equal(find_nothing(&s, "n", START + 60 * MS).pause_ms, 240);
  assert_int_equal(trilha_claim_schedule_due_ns(&s, false), START + 300 * MS);
  assert_true(trilha_claim_schedule_is_exhausted(&s, false));
}

static void a_single_run_ends_only_after_a_scan_without_low_water_marks(void **state) {
  trilha_claim_schedule s = schedule_of(true);
  const trilha_usual_result partial = {.after = TRILHA_TEXT(""), .partial = true};
  assert_int_equal(trilha_claim_schedule_note_usual(&s, &partial, START).action, TRILHA_PLAN_RESCAN);
  assert_false(trilha_claim_schedule_is_exhausted(&s, false));
  (void)find_nothing(&s, "", START);
  assert_true(trilha_claim_schedule_is_exhausted(&s, false));
  assert_false(trilha_claim_schedule_is_exhausted(&s, true));
  trilha_claim_schedule_restart_round(&s, START);
  assert_false(trilha_claim_schedule_is_exhausted(&s, false));
}

static void a_throttled_lane_causes_no_usual_claim(void **state) {
  trilha_claim_schedule s = schedule_of(false);
  (void)find_nothing(&s, "", START);
  trilha_claim_schedule_note_settled(&s, true, false, START);
  assert_int_equal(trilha_claim_schedule_due_ns(&s, false), START + 100 * MS);
  trilha_claim_schedule_note_settled(&s, false, false, START);
  assert_int_equal(trilha_claim_schedule_due_ns(&s, false), START);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(idle_lanes_are_lent_only_after_the_usual_claim_has_found_nothing),
      cmocka_unit_test(a_single_lane_goes_to_throttled_tenants_once_in_each_pause_between_probes),
      cmocka_unit_test(the_worker_waits_only_after_a_whole_round_and_longer_after_a_long_one),
      cmocka_unit_test(a_single_run_ends_only_after_a_scan_without_low_water_marks),
      cmocka_unit_test(a_throttled_lane_causes_no_usual_claim),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
