/* tests/api/async/failing: a hosted relay whose handlers throw, hang or do not start. */
#include <stdio.h>

#include "async/application.h"

#define FAILED_LANES "SELECT count(*) FROM {p}outbox_lane WHERE state = 'R' AND error_code IS NOT NULL"

static const trilha_async_failure THROWN = {.outcome = TRILHA_ASYNC_MESSAGE_FAILED};

static const trilha_async_item *next_delivery(const application *a) {
  return loop_next(a->l, TRILHA_ASYNC_DELIVERY);
}

static void stop(const application *a, int64_t id) {
  CHECKED(trilha_async_stop(a->l->async, id, error));
  loop_next(a->l, TRILHA_ASYNC_ENDED);
}

/* Fails a new message once, stops the relay, and lengthens the backoff to years. */
static trilha_enqueued fail_and_stop(const application *a, trilha_async_failure failure) {
  app_install(a, "erp");
  const trilha_enqueued message = app_enqueue(a, "bad");
  const int64_t id = app_start(a, 1, "");
  const trilha_async_item *delivery = next_delivery(a);
  CHECKED(trilha_async_stop(a->l->async, id, error));
  app_fail(a, delivery, failure);
  loop_next(a->l, TRILHA_ASYNC_ENDED);
  assert_int_equal(app_count(a, FAILED_LANES), 1);
  app_sql(a, "UPDATE {p}outbox_lane SET %s",
          a->l->f->is_postgres ? "due_at = '2100-01-01Z'" : "due_us = 4102444800000000");
  return message;
}

static trilha_status retry(application *a, const trilha_enqueued *message, trilha_error *error) {
  char more[200];
  (void)snprintf(more, sizeof more, ",'message_id':'%s','destination':'erp','user':'ana','reason':'fixed'",
                 message->message_id);
  return app_try_job(a, "retryDeadMessage", more, error);
}

static void one_failing_message_opens_no_breaker_and_a_retry_keeps_its_count(void **state) {
  application *a = *state;
  app_install(a, "erp");
  const trilha_enqueued message = app_enqueue(a, "bad");
  REFUSED(retry(a, &message, error), "LANE_NOT_DEAD");
  app_start(a, 1, "");
  for (int attempt = 1; attempt <= 9; attempt++) {
    const trilha_async_item *delivery = next_delivery(a);
    assert_int_equal(delivery->attempt, attempt);
    REFUSED(retry(a, &message, error), "LANE_NOT_DEAD");
    app_fail(a, delivery, THROWN);
    /* A retry also takes its failure out of the breakers' counts. */
    app_sql(a, "UPDATE {p}outbox_tenant_breaker SET failures = 5");
    WAIT_UNTIL(loop_unseen(a->l, TRILHA_ASYNC_DELIVERY) > 0 || retry(a, &message, NULL) == TRILHA_OK);
  }
  assert_int_equal(app_count(a, "SELECT count(*) FROM {p}outbox_tenant_breaker WHERE state = 'failing'"), 1);
  loop_ack(a->l, next_delivery(a));
}

static void a_failed_head_is_named_and_tried_at_the_next_start(void **state) {
  application *a = *state;
  const trilha_enqueued message = fail_and_stop(a, THROWN);
  char named[100];
  (void)snprintf(named, sizeof named, "`nota.emitida` %s (acme) failed once.", message.message_id);
  app_expect(a, "checkHealth", "", named);
  if (a->l->f->is_postgres) app_use_login(a, "relay");
  app_start(a, 2, "");
  assert_int_equal(next_delivery(a)->attempt, 2);
}

/* A relay wakes the failed heads before its first claim, which a second destination shows. */
static void expect_start_to_keep_the_wait(application *a, const char *options) {
  char more[100];
  (void)snprintf(more, sizeof more, ",'destinations':['erp','crm']%s", options);
  const int64_t id = app_start(a, 2, more);
  app_await_log(a, "relay.route_missing", "'destination':'crm'");
  app_expect(a, "listLanes", "", "'due_at':'2100-");
  stop(a, id);
}

static void a_configured_backoff_outlasts_a_start_but_not_a_retry(void **state) {
  application *a = *state;
  const trilha_enqueued message = fail_and_stop(a, THROWN);
  expect_start_to_keep_the_wait(a, ",'maxAttempts':5");
  app_start(a, 3, ",'maxAttempts':5");
  CHECKED(retry(a, &message, error));
  assert_int_equal(next_delivery(a)->attempt, 2);
  assert_int_equal(app_count(a, "SELECT count(*) FROM {p}outbox_operation WHERE user_name = 'ana'"), 1);
}

static void a_start_keeps_the_wait_of_a_tenant(void **state) {
  fail_and_stop(*state, (trilha_async_failure){.retry_after_ms = 600000});
  expect_start_to_keep_the_wait(*state, "");
}

static void a_start_keeps_the_wait_of_a_destination(void **state) {
  fail_and_stop(*state, (trilha_async_failure){.outcome = TRILHA_ASYNC_DESTINATION_DOWN, .retry_after_ms = 600000});
  expect_start_to_keep_the_wait(*state, "");
}

static void a_start_keeps_the_wait_of_a_message_that_was_given_back(void **state) {
  fail_and_stop(*state, (trilha_async_failure){.outcome = TRILHA_ASYNC_GIVEN_BACK, .retry_after_ms = 600000});
  expect_start_to_keep_the_wait(*state, "");
}

static void a_start_keeps_the_wait_after_a_crash(void **state) {
  fail_and_stop(*state, THROWN);
  app_sql(*state, "UPDATE {p}outbox_lane SET expired_leases = 1");
  expect_start_to_keep_the_wait(*state, "");
}

static void tenants_that_have_recovered_use_all_lanes(void **state) {
  enum { LANES = 16, TENANTS = 4 };
  application *a = *state;
  app_install(a, "erp");
  trilha_producer producer = trilha_producer_open(a->l->f, false);
  for (int i = 0; i < 3 * LANES; i++)
    trilha_producer_say(&producer, (char[]){(char)('a' + i % TENANTS), '\0'}, (char[]){(char)('A' + i), '\0'});
  trilha_producer_close(&producer);
  /* Each tenant is throttled, as in the minute after an outage. */
  const bool postgres = a->l->f->is_postgres;
  app_sql(a,
          "INSERT INTO {p}outbox_tenant_breaker (destination, tenant_id, state, failures, lanes, %s) "
          "SELECT DISTINCT destination, tenant_id, 'passing', 0, 0, %s FROM {p}outbox_lane",
          postgres ? "changed_at, served_at, throttled_until" : "changed_us, served_us, throttled_until_us",
          postgres ? "now(), now(), now() + interval '1 day'" : "1, 1, 4102444800000000");
  app_start(a, 1, ",'maxLanes':16");
  const trilha_deadline throttled = trilha_deadline_in_ms(45000);
  for (int i = 0; i < LANES; i++) loop_ack(a->l, next_delivery(a));
  for (int i = 0; i < LANES; i++) next_delivery(a);
  assert_false(trilha_deadline_passed(throttled));
}

static void calls_past_their_limit_are_reported_until_they_end(void **state) {
  application *a = *state;
  app_install(a, "erp");
  const trilha_async_item *calls[3];
  for (int i = 0; i < 3; i++) app_enqueue(a, (char[]){(char)('a' + i), '\0'});
  app_start(a, 1, ",'timeoutMs':3500");
  for (int i = 0; i < 3; i++) calls[i] = next_delivery(a);
  for (int i = 0; i < 3; i++) /* the last has a longer limit of its own */
    CHECKED(trilha_async_begin(a->l->async, calls[i]->delivery, i < 2 ? -1 : 600000, NULL, error));
  for (int i = 0; i < 2; i++) loop_next(a->l, TRILHA_ASYNC_OVERDUE);
  WAIT_UNTIL(app_health_has(a, "2 calls of the handler of erp are past the time limit"));
  assert_true(app_result_has(a, calls[0]->envelope->message_id.data));
  for (int i = 0; i < 3; i++) loop_ack(a->l, calls[i]);
  WAIT_UNTIL(app_health_has(a, "'findings':[]"));
}

static void a_blocked_caller_gives_its_messages_back_and_claims_none_until_it_takes_items(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_enqueue(a, "taken");
  app_start(a, 1, ",'leaseMs':600000");
  next_delivery(a);
  app_enqueue(a, "offered");
  WAIT_UNTIL(app_count(a, "SELECT count(*) FROM {p}outbox_lane WHERE state = 'R'") == 2);
  app_enqueue(a, "later");
  WAIT_UNTIL(app_health_has(a, "'kind':'process_blocked'"));
  assert_int_equal(app_count(a, "SELECT lease_token FROM {p}outbox_lane ORDER BY aggregate_id DESC LIMIT 1"), 0);
  app_await_log(a, "relay.process_blocked", "");
  for (int i = 0; i < 3; i++) {
    const trilha_async_item *delivery = next_delivery(a);
    assert_int_equal(delivery->attempt, 1);
    loop_ack(a->l, delivery);
  }
}

static void a_caller_that_is_always_slow_still_gets_its_messages(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_enqueue(a, "1");
  app_start(a, 1, "");
  for (int turns = 0; loop_unseen(a->l, TRILHA_ASYNC_DELIVERY) == 0; turns++) {
    assert_true(turns < 10);
    trilha_clock_sleep_ms(1800); /* the caller's synchronous work */
  }
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      APP_TEST(one_failing_message_opens_no_breaker_and_a_retry_keeps_its_count),
      APP_TEST(a_failed_head_is_named_and_tried_at_the_next_start),
      APP_TEST(a_configured_backoff_outlasts_a_start_but_not_a_retry),
      APP_TEST(a_start_keeps_the_wait_of_a_tenant),
      APP_TEST(a_start_keeps_the_wait_of_a_destination),
      APP_TEST(a_start_keeps_the_wait_of_a_message_that_was_given_back),
      APP_TEST(a_start_keeps_the_wait_after_a_crash),
      APP_TEST(tenants_that_have_recovered_use_all_lanes),
      APP_TEST(calls_past_their_limit_are_reported_until_they_end),
      APP_TEST(a_blocked_caller_gives_its_messages_back_and_claims_none_until_it_takes_items),
      APP_TEST(a_caller_that_is_always_slow_still_gets_its_messages),
  };
  return cmocka_run_group_tests_name("async-failing", tests, NULL, NULL);
}
