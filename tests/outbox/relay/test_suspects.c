/* relay: a message that has crashed twice, in a process with two outboxes. Crashes are set by SQL, and the monotonic
 * clock is moved on by --wrap=clock_gettime. */
#include <time.h>

#include "relay/handlers.h"
#include "relay/sending.h"

enum { TURN_S = TRILHA_SUSPECT_TURN_MS / 1000, LIMIT_S = 600 };

static atomic_llong offset_s;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names */
int __real_clock_gettime(clockid_t clock, struct timespec *ret);
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret);
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret) {
  const int failed = __real_clock_gettime(clock, ret);
  if (failed == 0 && clock == CLOCK_MONOTONIC) ret->tv_sec += (time_t)offset_s;
  return failed;
}

int __real_pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until);
int __wrap_pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until);
int __wrap_pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until) {
  const struct timespec real = {.tv_sec = until->tv_sec - (time_t)offset_s, .tv_nsec = until->tv_nsec};
  return __real_pthread_cond_timedwait(cond, mutex, &real);
}
/* NOLINTEND(bugprone-reserved-identifier) */

typedef struct process {
  handlers *crashed, *other; /* the outbox with the suspects, and another */
} process;

static int setup(void **state) {
  void *crashed = NULL, *other = NULL;
  process *p = malloc(sizeof *p);
  assert_non_null(p);
  const int failed = handlers_setup(&crashed) | handlers_setup(&other);
  *p = (process){crashed, other};
  p->crashed->options.timeout_ms = LIMIT_S * 1000;
  offset_s += TURN_S; /* the previous test's turns are forgotten */
  *state = p;
  return failed;
}

static int teardown(void **state) {
  process *p = *state;
  void *crashed = p->crashed, *other = p->other;
  free(p);
  return handlers_teardown(&crashed) | handlers_teardown(&other);
}

static void pass_time(const process *p, int seconds) {
  offset_s += seconds;
  trilha_relay_ring(p->crashed->relay);
  trilha_relay_ring(p->other->relay);
}

static void add_suspects(handlers *h, int count, const char *also) {
  char text[256];
  for (int i = 0; i < count; i++) {
    (void)snprintf(text, sizeof text, "suspect %d", i);
    trilha_producer_say(&h->producer, i % 2 == 0 ? "acme" : "beta", text);
  }
  (void)snprintf(text, sizeof text, "UPDATE {p}outbox_lane SET attempts = 2, expired_leases = 2 %s", also);
  trilha_producer_run(&h->producer, text);
}

static void send_one(handlers *h, const char *key) {
  trilha_producer_say(&h->producer, "acme", key);
  trilha_relay_ring(h->relay);
}

/* The suspects wait for a call of the other outbox. */
static void start_beside_a_call(const process *p) {
  handlers_start(p->other);
  send_one(p->other, "running");
  (void)handlers_next(p->other);
  handlers_start(p->crashed);
  WAIT_UNTIL(trilha_suspects_hold_others());
}

static void start_alone(const process *p) {
  start_beside_a_call(p);
  handlers_end(p->other, TRILHA_OK);
  assert_int_equal(handlers_next(p->crashed)->attempt, 3);
  send_one(p->other, "waiting");
}

static int64_t leases(const process *p) {
  return handlers_lanes(p->crashed, "state = 'L'") + handlers_lanes(p->other, "state = 'L'");
}

static void a_suspect_is_leased_only_when_nothing_else_of_the_process_is(void **state) {
  enum { SUSPECTS = 3 };
  const process *p = *state;
  add_suspects(p->crashed, SUSPECTS, "");
  trilha_producer_say(&p->crashed->producer, "acme", "fresh");
  start_beside_a_call(p);
  send_one(p->other, "waiting");
  assert_int_equal(handlers_lanes(p->crashed, "lease_token <> 0"), 0);
  handlers_end(p->other, TRILHA_OK);
  for (int i = 0; i < SUSPECTS; i++) {
    assert_int_equal(handlers_next(p->crashed)->attempt, 3);
    assert_int_equal(leases(p), 1);
    handlers_end(p->crashed, TRILHA_OK);
  }
  assert_int_equal(handlers_next(p->crashed)->attempt, 1);
  assert_true(trilha_text_is(handlers_next(p->other)->aggregate_key, "waiting"));
}

static void a_busy_lane_does_not_go_on_with_its_run_while_a_suspect_waits(void **state) {
  const process *p = *state;
  add_suspects(p->crashed, 1, "");
  for (int i = 0; i < 4; i++) trilha_producer_say(&p->other->producer, "acme", "running");
  start_beside_a_call(p);
  handlers_end(p->other, TRILHA_OK);
  (void)handlers_next(p->crashed);
  assert_int_equal(p->other->begun, 1);
  handlers_end(p->crashed, TRILHA_OK);
  assert_int_equal(handlers_next(p->other)->aggregate_sequence, 2);
  assert_int_equal(handlers_next(p->other)->attempt, 1);
}

static void a_slow_suspect_lets_the_others_in_and_a_crash_then_would_not_blame_it(void **state) {
  const process *p = *state;
  add_suspects(p->crashed, 1, "");
  start_alone(p);
  pass_time(p, TURN_S);
  (void)handlers_next(p->other);
  WAIT_UNTIL(handlers_lanes(p->crashed, "expired_leases = 1 AND accompanied_sequence = 1") == 1);
}

static void a_call_that_hangs_does_not_keep_a_suspect_from_its_turn(void **state) {
  const process *p = *state;
  add_suspects(p->crashed, 1, "");
  start_beside_a_call(p);
  for (int i = 0; i < 4 * TURN_S && p->crashed->begun == 0; i++) {
    pass_time(p, 1);
    trilha_clock_sleep_ms(TRILHA_SUSPECT_POLL_MS);
  }
  (void)handlers_next(p->crashed);
  assert_int_equal(handlers_lanes(p->crashed, "expired_leases = 1 AND accompanied_sequence = 1"), 1);
  assert_false(trilha_suspects_hold_others());
}

static void after_a_crash_in_company_a_suspect_is_alone_for_its_time_limit_and_keeps_its_count(void **state) {
  const process *p = *state;
  add_suspects(p->crashed, 1, ", accompanied_sequence = head_sequence");
  start_alone(p);
  pass_time(p, LIMIT_S / 2);
  assert_true(trilha_suspects_hold_others());
  pass_time(p, LIMIT_S / 2);
  (void)handlers_next(p->other);
  assert_int_equal(handlers_lanes(p->crashed, "expired_leases = 2"), 1);
}

static void blame_beta(const process *p) {
  trilha_producer_run(
      &p->crashed->producer,
      p->crashed->producer.pg != NULL
          ? "UPDATE {p}outbox_lane SET expired_leases = 3, due_at = '2999-01-01' WHERE tenant_id = 'beta'"
          : "UPDATE {p}outbox_lane SET expired_leases = 3, due_us = 32000000000000000 WHERE tenant_id = 'beta'");
}

static void beside_a_blamed_message_a_suspect_follows_other_destinations_and_precedes_its_own(void **state) {
  const process *p = *state;
  add_suspects(p->crashed, 2, "");
  blame_beta(p);
  trilha_producer_say(&p->crashed->producer, "acme", "fresh");
  handlers_start(p->other);
  send_one(p->other, "running");
  (void)handlers_next(p->other);
  handlers_start(p->crashed);
  WAIT_UNTIL(trilha_producer_count(&p->crashed->producer, "SELECT count(*) FROM {p}outbox_worker") == 1);
  send_one(p->other, "next");
  WAIT_UNTIL(p->other->begun == 2);
  assert_int_equal(p->crashed->begun, 0);
  handlers_end(p->other, TRILHA_OK);
  handlers_end(p->other, TRILHA_OK);
  assert_int_equal(handlers_next(p->crashed)->attempt, 3);
  assert_int_equal(leases(p), 1);
}

static void beside_a_blamed_message_slow_suspects_let_their_own_destination_in_between_turns(void **state) {
  const process *p = *state;
  add_suspects(p->crashed, 3, "");
  blame_beta(p);
  trilha_producer_say(&p->crashed->producer, "acme", "fresh");
  handlers_start(p->other);
  handlers_start(p->crashed);
  assert_int_equal(handlers_next(p->crashed)->attempt, 3);
  pass_time(p, TURN_S);
  WAIT_UNTIL(p->crashed->begun >= 2);
  assert_true(trilha_text_is(p->crashed->calls[1]->envelope.aggregate_key, "fresh"));
}

static void a_suspect_without_a_handler_holds_up_the_process_only_once(void **state) {
  const process *p = *state;
  add_suspects(p->crashed, 1, "");
  start_alone(p);
  trilha_sending *call = p->crashed->calls[p->crashed->ended++];
  trilha_sending_set_unhandled(call);
  trilha_sending_done(call, &(trilha_send_result){.status = TRILHA_IO, .error = {.code = "NO_HANDLER"}});
  (void)handlers_next(p->other);
  (void)handlers_next(p->crashed);
  assert_int_equal(handlers_lanes(p->crashed, "expired_leases = 2 AND accompanied_sequence IS NULL"), 1);
  assert_false(trilha_suspects_hold_others());
}

static void a_throttled_suspect_holds_up_nobody_until_the_time_that_its_receiver_named(void **state) {
  const process *p = *state;
  add_suspects(p->crashed, 1, "");
  trilha_producer_run(
      &p->crashed->producer,
      p->crashed->producer.pg != NULL
          ? "INSERT INTO {p}outbox_tenant_breaker (destination, tenant_id, changed_at, state, failures, "
            "lanes, retry_at, throttled_until) SELECT destination, tenant_id, now(), 'held', 1, 1, "
            "'2999-01-01', '2999-01-01' FROM {p}outbox_lane"
          : "INSERT INTO {p}outbox_tenant_breaker (destination, tenant_id, changed_us, served_us, state, "
            "failures, lanes, retry_us, throttled_until_us) SELECT destination, tenant_id, 1, 1, 'held', "
            "1, 1, 32000000000000000, 32000000000000000 FROM {p}outbox_lane");
  trilha_producer_say(&p->crashed->producer, "beta", "fresh");
  handlers_start(p->crashed);
  assert_true(trilha_text_is(handlers_next(p->crashed)->aggregate_key, "fresh"));
  assert_false(trilha_suspects_hold_others());
  handlers_end(p->crashed, TRILHA_OK);
  trilha_producer_run(&p->crashed->producer, p->crashed->producer.pg != NULL
                                                 ? "UPDATE {p}outbox_tenant_breaker SET retry_at = NULL"
                                                 : "UPDATE {p}outbox_tenant_breaker SET retry_us = NULL");
  assert_int_equal(handlers_next(p->crashed)->attempt, 3);
}

/* The first suspect is acme's, whose other lane is "fresh". The second is beta's. */
static void expect_passed_over(const process *p, const char *on_postgres, const char *on_sqlite) {
  add_suspects(p->crashed, 2, "");
  trilha_producer_say(&p->crashed->producer, "acme", "fresh");
  trilha_producer_run(&p->crashed->producer, p->crashed->producer.pg != NULL ? on_postgres : on_sqlite);
  handlers_start(p->crashed);
  assert_true(trilha_text_is(handlers_next(p->crashed)->aggregate_key, "suspect 1"));
  handlers_end(p->crashed, TRILHA_OK);
  WAIT_UNTIL(!trilha_suspects_hold_others());
}

static void a_suspect_whose_tenant_has_its_quota_in_another_process_holds_up_nobody(void **state) {
  const process *p = *state;
  p->crashed->options.tenant_quota = 1;
  expect_passed_over(p,
                     "UPDATE {p}outbox_lane SET state = 'L', lease_owner = 'other', lease_token = 1, "
                     "due_at = '2999-01-01' WHERE attempts = 0",
                     "UPDATE {p}outbox_lane SET state = 'L', lease_owner = 'other', lease_token = 1, "
                     "due_us = 32000000000000000 WHERE attempts = 0");
  trilha_producer_run(&p->crashed->producer, "DELETE FROM {p}outbox_lane WHERE lease_owner = 'other'");
  assert_true(trilha_text_is(handlers_next(p->crashed)->aggregate_key, "suspect 0"));
}

static void nor_does_one_whose_tenant_is_paused(void **state) {
  expect_passed_over(*state,
                     "INSERT INTO {p}outbox_tenant_pause (destination, tenant_id, user_name, reason) "
                     "SELECT destination, tenant_id, 'ana', 'unpaid' FROM {p}outbox_lane WHERE attempts = 0",
                     "INSERT INTO {p}outbox_tenant_pause (destination, tenant_id, paused_us, user_name, reason) "
                     "SELECT destination, tenant_id, 1, 'ana', 'unpaid' FROM {p}outbox_lane WHERE attempts = 0");
}

static void nor_does_one_whose_lane_is_held(void **state) {
  expect_passed_over(*state, "UPDATE {p}outbox_lane SET due_at = '9999-12-31 00:00:00+00' WHERE tenant_id = 'acme'",
                     "UPDATE {p}outbox_lane SET due_us = 253402214400000000 WHERE tenant_id = 'acme'");
}

static void give_back(handlers *h) {
  trilha_sending *call = h->calls[h->ended++];
  trilha_sending_defer(call, 0);
  trilha_sending_done(call,
                      &(trilha_send_result){.status = TRILHA_IO, .retry_after_ms = 1, .error = {.code = "GIVEN_BACK"}});
}

static void a_suspect_that_is_given_back_is_retried_beside_others_and_a_crash_then_would_not_blame_it(void **state) {
  const process *p = *state;
  add_suspects(p->crashed, 1, "");
  start_alone(p);
  give_back(p->crashed);
  (void)handlers_next(p->crashed);
  assert_int_equal(handlers_lanes(p->crashed, "expired_leases = 1 AND accompanied_sequence = 1"), 1);
  assert_false(trilha_suspects_hold_others());
}

static void after_a_further_crash_it_keeps_its_count(void **state) {
  const process *p = *state;
  add_suspects(p->crashed, 1, ", accompanied_sequence = head_sequence");
  handlers_start(p->crashed);
  (void)handlers_next(p->crashed);
  give_back(p->crashed);
  (void)handlers_next(p->crashed);
  assert_int_equal(handlers_lanes(p->crashed, "expired_leases = 2"), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_suspect_is_leased_only_when_nothing_else_of_the_process_is),
      TEST(a_busy_lane_does_not_go_on_with_its_run_while_a_suspect_waits),
      TEST(a_slow_suspect_lets_the_others_in_and_a_crash_then_would_not_blame_it),
      TEST(a_call_that_hangs_does_not_keep_a_suspect_from_its_turn),
      TEST(after_a_crash_in_company_a_suspect_is_alone_for_its_time_limit_and_keeps_its_count),
      TEST(beside_a_blamed_message_a_suspect_follows_other_destinations_and_precedes_its_own),
      TEST(beside_a_blamed_message_slow_suspects_let_their_own_destination_in_between_turns),
      TEST(a_suspect_without_a_handler_holds_up_the_process_only_once),
      TEST(a_throttled_suspect_holds_up_nobody_until_the_time_that_its_receiver_named),
      TEST(a_suspect_whose_tenant_has_its_quota_in_another_process_holds_up_nobody),
      TEST(nor_does_one_whose_tenant_is_paused),
      TEST(nor_does_one_whose_lane_is_held),
      TEST(a_suspect_that_is_given_back_is_retried_beside_others_and_a_crash_then_would_not_blame_it),
      TEST(after_a_further_crash_it_keeps_its_count),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
