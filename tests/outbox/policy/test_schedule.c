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
    (void)trilha_claim_schedule_note_usual(&s, &(trilha_usual_result){.after = TRILHA_TEXT(""), .lanes = found}, START);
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
  (void)trilha_claim_schedule_note_usual(&s, &(trilha_usual_result){.after = TRILHA_TEXT("m"), .lanes = 1}, START);
  assert_int_equal(find_nothing(&s, "x", START).action, TRILHA_PLAN_GO_ON);
  assert_int_equal(find_nothing(&s, "c", START + 30 * MS).action, TRILHA_PLAN_GO_ON);
  assert_false(trilha_claim_schedule_is_exhausted(&s, false));
  assert_int_equal(find_nothing(&s, "n", START + 60 * MS).pause_ms, 240);
  assert_int_equal(trilha_claim_schedule_due_ns(&s, false), START + 300 * MS);
  assert_true(trilha_claim_schedule_is_exhausted(&s, false));
}

static void a_round_ends_with_a_claim_that_passes_its_beginning_and_the_last_tenant(void **state) {
  trilha_claim_schedule s = schedule_of(false);
  (void)trilha_claim_schedule_note_usual(&s, &(trilha_usual_result){.after = TRILHA_TEXT("x"), .lanes = 1}, START);
  assert_int_equal(find_nothing(&s, "m", START).action, TRILHA_PLAN_GO_ON);
  assert_int_equal(find_nothing(&s, "b", START).action, TRILHA_PLAN_WAIT);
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

/* A whole round in one claim. */
static trilha_usual_plan walk(trilha_claim_schedule *s, int64_t skipped, int64_t lanes, int64_t now_ns) {
  assert_false(trilha_claim_schedule_begin_usual(s, now_ns));
  const trilha_usual_result result = {.after = TRILHA_TEXT(""), .lanes = lanes, .skipped = skipped};
  return trilha_claim_schedule_note_usual(s, &result, now_ns);
}

static void a_walk_rests_for_the_tenants_that_it_skipped_but_two_seconds_at_most(void **state) {
  static const int64_t skipped[] = {32, 1000, 1000, 1000, 100000}, lanes[] = {0, 0, 50, 125, 0};
  static const int64_t rest_ms[] = {0, 1000, 600, 0, 2000};
  for (size_t i = 0; i < sizeof skipped / sizeof *skipped; i++) {
    trilha_claim_schedule s = schedule_of(false);
    (void)walk(&s, skipped[i], lanes[i], START);
    if (rest_ms[i] > 0) assert_true(trilha_claim_schedule_begin_usual(&s, START + rest_ms[i] * MS - 1));
    assert_false(trilha_claim_schedule_begin_usual(&s, START + rest_ms[i] * MS));
  }
  trilha_claim_schedule out = schedule_of(false), once = schedule_of(true);
  const trilha_usual_result in_outage = {.after = TRILHA_TEXT(""), .skipped = 500, .is_out = true};
  assert_int_equal(trilha_claim_schedule_note_usual(&out, &in_outage, START).rest_until_ns, START + 1000 * MS);
  assert_int_equal(walk(&once, 1000, 0, START).rest_until_ns, 0);
}

static void a_hundred_waiting_tenants_delay_no_other_unless_the_destination_is_out(void **state) {
  trilha_claim_schedule s = schedule_of(false), out = schedule_of(false);
  assert_int_equal(walk(&s, 100, 0, START).rest_until_ns, 0);
  assert_false(trilha_claim_schedule_begin_usual(&s, START));
  assert_false(trilha_claim_schedule_is_crowded(&s));
  const trilha_usual_result in_outage = {.after = TRILHA_TEXT(""), .skipped = 100, .is_out = true};
  assert_int_equal(trilha_claim_schedule_note_usual(&out, &in_outage, START).rest_until_ns, START + 200 * MS);
}

static void known_tenants_are_polled_during_a_rest_and_the_walk_goes_on_where_it_was(void **state) {
  trilha_claim_schedule s = schedule_of(false);
  const trilha_usual_result far = {.after = TRILHA_TEXT("x"), .lanes = 1, .skipped = 808};
  const trilha_usual_result wrapped = {.after = TRILHA_TEXT("c"), .skipped = 200};
  (void)trilha_claim_schedule_note_usual(&s, &far, START);
  assert_int_equal(trilha_claim_schedule_note_usual(&s, &wrapped, START).action, TRILHA_PLAN_GO_ON);
  assert_true(trilha_claim_schedule_begin_usual(&s, START));
  const trilha_usual_plan plan = find_nothing(&s, "", START);
  assert_true(plan.action == TRILHA_PLAN_WAIT && plan.known_only);
  assert_in_range(plan.pause_ms, 1, 100);
  assert_int_equal(plan.rest_until_ns, START + 1000 * MS);
  assert_false(trilha_claim_schedule_begin_usual(&s, START + 1000 * MS));
  assert_string_equal(s.after, "c");
}

static int64_t list_from(trilha_claim_schedule *s, trilha_throttled_kind kind, bool with_slow, int64_t now_ns) {
  trilha_throttled_list list = {.with_slow = with_slow};
  trilha_claim_schedule_begin_list(s, &list, now_ns);
  return list.from_us[kind];
}

static void a_list_that_skipped_many_is_continued_at_its_first_tenant_until_its_rest_ends(void **state) {
  trilha_claim_schedule s = schedule_of(false);
  trilha_throttled_tenant failing = {.state = TRILHA_BREAKER_OPEN, .served_us = 7};
  const trilha_throttled_list list = {.tenants = &failing, .count = 1, .skipped = 1000, .now_us = 1000000};
  trilha_claim_schedule_note_list(&s, &list, START);
  assert_int_equal(list_from(&s, TRILHA_FAILING, false, START + 999 * MS), 7);
  assert_int_equal(list_from(&s, TRILHA_RECOVERING, false, START + 999 * MS), 750000);
  assert_int_equal(list_from(&s, TRILHA_FAILING, true, START), 0);
  assert_int_equal(list_from(&s, TRILHA_FAILING, false, START + 1000 * MS), 0);
}

static int64_t mark_after_list(trilha_claim_schedule *s, trilha_throttled_kind kind, int64_t at_ms, int64_t skipped) {
  trilha_throttled_list list = {0};
  trilha_claim_schedule_begin_list(s, &list, START + at_ms * MS);
  list.skipped = skipped;
  list.now_us = 1000000 + at_ms * 1000;
  trilha_claim_schedule_note_list(s, &list, START + at_ms * MS);
  return list_from(s, kind, false, START + at_ms * MS);
}

static void many_tenants_that_have_just_failed_are_skipped_by_only_one_list(void **state) {
  trilha_claim_schedule s = schedule_of(false);
  assert_int_equal(mark_after_list(&s, TRILHA_FAILING, 0, 1000), 1000000);
  assert_int_equal(mark_after_list(&s, TRILHA_FAILING, 10, 5), 1000000);
  assert_int_equal(mark_after_list(&s, TRILHA_FAILING, 20, 100), 1020000);
  assert_int_equal(mark_after_list(&s, TRILHA_RECOVERING, 30, 100), 780000);
  assert_int_equal(mark_after_list(&s, TRILHA_FAILING, 500, 5), 1250000);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(idle_lanes_are_lent_only_after_the_usual_claim_has_found_nothing),
      cmocka_unit_test(a_single_lane_goes_to_throttled_tenants_once_in_each_pause_between_probes),
      cmocka_unit_test(the_worker_waits_only_after_a_whole_round_and_longer_after_a_long_one),
      cmocka_unit_test(a_round_ends_with_a_claim_that_passes_its_beginning_and_the_last_tenant),
      cmocka_unit_test(a_single_run_ends_only_after_a_scan_without_low_water_marks),
      cmocka_unit_test(a_throttled_lane_causes_no_usual_claim),
      cmocka_unit_test(a_walk_rests_for_the_tenants_that_it_skipped_but_two_seconds_at_most),
      cmocka_unit_test(a_hundred_waiting_tenants_delay_no_other_unless_the_destination_is_out),
      cmocka_unit_test(known_tenants_are_polled_during_a_rest_and_the_walk_goes_on_where_it_was),
      cmocka_unit_test(a_list_that_skipped_many_is_continued_at_its_first_tenant_until_its_rest_ends),
      cmocka_unit_test(many_tenants_that_have_just_failed_are_skipped_by_only_one_list),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
