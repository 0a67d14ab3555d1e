/* relay: settlements behind 16 handlers with a queue. The limit of 100 ms is lifted, so no count depends on time. */
#include "relay/handlers.h"
#include "relay/sending.h"

enum { HANDLERS = 16, SHARE = 64, AGGREGATES = 3 * SHARE };

static void start_with_backlog(handlers *h) {
  trilha_producer_run(&h->producer, "BEGIN");
  for (int i = 0; i < AGGREGATES; i++) {
    char key[16];
    trilha_enqueued enqueued;
    (void)snprintf(key, sizeof key, "%d", i);
    const trilha_message message = trilha_producer_message("acme", key);
    assert_int_equal(trilha_producer_enqueue(&h->producer, &message, &enqueued, NULL), TRILHA_OK);
  }
  trilha_producer_run(&h->producer, "COMMIT");
  handlers_start(h);
  WAIT_UNTIL(h->begun >= SHARE);
}

/* The worker sees each end by itself. The next handler starts only then. */
static void finish_one(handlers *h) {
  for (int i = 0; i < HANDLERS; i++) trilha_sending_set_queued(h->calls[h->ended + i], false);
  handlers_end(h, TRILHA_OK);
  WAIT_UNTIL(h->relay->sent == h->ended);
}

static void a_settlement_carries_half_of_the_share(void **state) {
  handlers *h = *state;
  start_with_backlog(h);
  for (int round = 1; round <= 3; round++) {
    for (int i = 0; i < SHARE / 2; i++) finish_one(h);
    WAIT_UNTIL(h->begun == SHARE + h->ended);
    assert_int_equal(h->settlements, round);
  }
}

static void a_failure_is_not_postponed(void **state) {
  handlers *h = *state;
  start_with_backlog(h);
  handlers_end(h, TRILHA_CONFLICT);
  WAIT_UNTIL(handlers_lanes(h, "state = 'X'") == 1);
}

static void a_lane_that_may_have_a_successor_is_not_postponed(void **state) {
  handlers *h = *state;
  h->options.run = 1;
  start_with_backlog(h);
  finish_one(h);
  WAIT_UNTIL(h->begun == SHARE + 1);
}

static void another_tenant_is_claimed_and_settled_meanwhile(void **state) {
  handlers *h = *state;
  trilha_producer_say(&h->producer, "a", "1");
  start_with_backlog(h);
  assert_true(trilha_text_is(handlers_next(h)->tenant_id, "a"));
  finish_one(h);
  WAIT_UNTIL(handlers_lanes(h, "tenant_id = 'a'") == 0);
  finish_one(h);
  trilha_producer_say(&h->producer, "b", "1");
  WAIT_UNTIL(h->begun == SHARE + 2);
  assert_int_equal(h->settled_lanes, 1);
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      HANDLERS_TEST(a_settlement_carries_half_of_the_share),
      HANDLERS_TEST(a_failure_is_not_postponed),
      HANDLERS_TEST(a_lane_that_may_have_a_successor_is_not_postponed),
      HANDLERS_TEST(another_tenant_is_claimed_and_settled_meanwhile),
  };
  return cmocka_run_group_tests_name("relay postpone", tests, NULL, NULL);
}
