/* policy/batching: the sizes of settlements behind handlers with a backlog, on a virtual clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "policy/batching.h"

#define MS INT64_C(1000000)

enum { SHARE = 64, MESSAGES = 1000 };
static const trilha_handler_queue LONG_QUEUE = {.share = SHARE, .unfinished = 60, .queued = 44};

typedef struct sizes {
  size_t smallest, largest, shortest_queue;
} sizes;

static void settle_and_claim(trilha_batching *batching, int64_t now_ns) {
  trilha_batching_note_settlement(batching, now_ns);
  trilha_batching_note_claim(batching);
  trilha_batching_note_tenant(batching, TRILHA_TEXT("acme"));
}

/* The handlers finish at even intervals, and each claim fills the tenant's share. */
static sizes drain(size_t handlers, int64_t handler_ms) {
  trilha_batching batching = {0};
  sizes seen = {.smallest = SIZE_MAX, .shortest_queue = SIZE_MAX};
  size_t finished = 0;
  settle_and_claim(&batching, 0);
  for (int64_t message = 1; message <= MESSAGES; message++) {
    const int64_t now_ns = message * handler_ms * MS / (int64_t)handlers;
    const size_t unfinished = SHARE - ++finished;
    const trilha_handler_queue queue = {
        .share = SHARE, .unfinished = unfinished, .queued = unfinished > handlers ? unfinished - handlers : 0};
    if (queue.queued < seen.shortest_queue) seen.shortest_queue = queue.queued;
    if (trilha_batching_decide(&batching, queue, now_ns) != TRILHA_POSTPONE_NOTHING) continue;
    if (finished < seen.smallest) seen.smallest = finished;
    if (finished > seen.largest) seen.largest = finished;
    finished = 0;
    settle_and_claim(&batching, now_ns);
  }
  return seen;
}

static void behind_16_busy_handlers_a_settlement_carries_16_lanes_or_more_and_no_handler_idles(void **state) {
  for (int64_t handler_ms = 1; handler_ms <= TRILHA_BATCHING_MS; handler_ms++) {
    const sizes seen = drain(16, handler_ms);
    assert_in_range(seen.smallest, 16, SHARE / 2);
    assert_in_range(seen.shortest_queue, 16, SHARE);
  }
}

static void slow_handlers_are_settled_every_100_ms(void **state) {
  assert_int_equal(drain(16, 400).largest, 4);
}

static void handlers_without_a_queue_postpone_nothing(void **state) {
  assert_int_equal(drain(SHARE, 20).largest, 1);
}

static void an_urgent_lane_is_settled_at_once_and_a_claim_follows(void **state) {
  trilha_batching batching = {0};
  trilha_handler_queue urgent = LONG_QUEUE;
  urgent.is_urgent = true;
  settle_and_claim(&batching, 0);
  assert_int_equal(trilha_batching_decide(&batching, urgent, MS), TRILHA_POSTPONE_NOTHING);
  trilha_batching_note_settlement(&batching, MS);
  assert_int_equal(trilha_batching_decide(&batching, LONG_QUEUE, MS), TRILHA_POSTPONE_SETTLEMENT);
}

static void no_claim_is_postponed_once_a_second_tenant_was_seen(void **state) {
  trilha_batching batching = {0};
  settle_and_claim(&batching, 0);
  assert_int_equal(trilha_batching_decide(&batching, LONG_QUEUE, MS), TRILHA_POSTPONE_BOTH);
  trilha_batching_note_tenant(&batching, TRILHA_TEXT("other"));
  settle_and_claim(&batching, 3600000 * MS);
  assert_int_equal(trilha_batching_decide(&batching, LONG_QUEUE, 3600001 * MS), TRILHA_POSTPONE_SETTLEMENT);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(behind_16_busy_handlers_a_settlement_carries_16_lanes_or_more_and_no_handler_idles),
      cmocka_unit_test(slow_handlers_are_settled_every_100_ms),
      cmocka_unit_test(handlers_without_a_queue_postpone_nothing),
      cmocka_unit_test(an_urgent_lane_is_settled_at_once_and_a_claim_follows),
      cmocka_unit_test(no_claim_is_postponed_once_a_second_tenant_was_seen),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
