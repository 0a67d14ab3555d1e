/* tests/api/async/outbox_only: a relay without an event log, its handlers' outcomes, and the outbox's jobs. */
#include <stdio.h>

#include "async/loop.h"
#include "trilha/breaker.h"
#include "trilha/postgres.h"
#include "trilha/sqlite.h"

enum { HOUR_MS = 3600000 };

/* Runs a job on the outbox, and checks that its result contains `expected`. */
static void expect_job(const loop *l, const char *job, const char *more, const char *expected) {
  char arguments[1024], *json = NULL;
  (void)snprintf(arguments, sizeof arguments, "{\"url\":\"%s\",\"schema\":\"shop\"%s}", l->f->url, more);
  CHECKED(trilha_async_call(l->async, job, arguments, NULL, NULL, &json, error));
  if (strstr(json, expected) == NULL) fail_msg("%s returned %s", job, json);
  trilha_free(json);
}

static void enqueue(loop *l, const char *tenant, const char *key) {
  const trilha_message m = {.tenant_id = trilha_text_of(tenant),
                            .aggregate_type = TRILHA_TEXT("order"),
                            .aggregate_key = trilha_text_of(key),
                            .message_type = TRILHA_TEXT("order.placed"),
                            .version = TRILHA_TEXT("1.0.0"),
                            .payload = TRILHA_TEXT("{}"),
                            .origin = TRILHA_TEXT("shop"),
                            .correlation_id = TRILHA_TEXT("a8767a61-82e6-4978-b826-563ee88b6727")};
  trilha_enqueued enqueued;
  loop_sql(l, "BEGIN");
  CHECKED(l->f->is_postgres ? trilha_outbox_enqueue_postgres(l->connection, "shop", &m, &enqueued, error)
                            : trilha_outbox_enqueue_sqlite(l->connection, "shop", &m, &enqueued, error));
  loop_sql(l, "COMMIT");
}

/* The outbox has one message, of the tenant "a" and the aggregate "1". */
static int64_t start(loop *l, unsigned attempts_max) {
  char options[1024];
  int64_t id = 0;
  (void)snprintf(options, sizeof options,
                 "{\"url\":\"%s\",\"schema\":\"shop\",\"destinations\":[\"mail\"],\"timeoutMs\":%d,"
                 "\"initialBackoffMs\":1,\"maxBackoffMs\":1,\"maxAttempts\":%u}",
                 l->f->url, PATIENCE_MS, attempts_max);
  expect_job(l, "installOutbox", ",\"routes\":[[\"*\",\"mail\"]]", "null");
  enqueue(l, "a", "1");
  CHECKED(trilha_async_open_without_log(NULL, &l->async, error));
  CHECKED(trilha_async_start_relay(l->async, options, 8, &id, error));
  return id;
}

static void stop(loop *l) {
  trilha_async_shutdown(l->async, 0);
  assert_null(loop_next(l, TRILHA_ASYNC_ENDED)->error);
}

typedef struct lanes {
  int64_t dead, leased;
} lanes;

static trilha_status keep_lanes(void *user, const trilha_outbox_standing *standing) {
  *(lanes *)user = (lanes){standing->dead, standing->leased};
  return TRILHA_OK;
}

static trilha_outbox *open_outbox(const loop *l) {
  const trilha_outbox_options options = {.url = l->f->url, .schema = "shop"};
  trilha_outbox *outbox = NULL;
  CHECKED(trilha_outbox_open(&options, &outbox, error));
  return outbox;
}

static lanes lanes_of(const loop *l) {
  lanes found = {0};
  trilha_outbox *outbox = open_outbox(l);
  CHECKED(trilha_outbox_status(outbox, keep_lanes, &found, error));
  trilha_outbox_close(outbox);
  return found;
}

/* Returns the delivery's attempt, once its failure is stored: the lane is then free, or its message has come again. */
static int64_t fail_next(loop *l, trilha_async_failure failure) {
  const trilha_async_item *d = loop_next(l, TRILHA_ASYNC_DELIVERY);
  CHECKED(trilha_async_ack(l->async, d->delivery, &failure, error));
  WAIT_UNTIL(loop_unseen(l, TRILHA_ASYNC_DELIVERY) > 0 || lanes_of(l).leased == 0);
  return d->attempt;
}

static void accept_next(loop *l, const char *tenant, const char *key) {
  const trilha_async_item *d = loop_next(l, TRILHA_ASYNC_DELIVERY);
  assert_string_equal(d->envelope->tenant_id.data, tenant);
  assert_string_equal(d->envelope->aggregate_key.data, key);
  loop_ack(l, d);
}

static trilha_status keep_breaker(void *user, const trilha_outbox_breaker *breaker) {
  *(trilha_outbox_breaker *)user = *breaker;
  return TRILHA_OK;
}

/* Of its texts, only the sizes are valid. */
static trilha_outbox_breaker breaker_of(const loop *l) {
  trilha_outbox_breaker breaker = {0};
  trilha_outbox *outbox = open_outbox(l);
  CHECKED(trilha_outbox_breakers(outbox, keep_breaker, &breaker, error));
  trilha_outbox_close(outbox);
  return breaker;
}

static void the_calls_of_the_log_are_refused(void **state) {
  loop *l = *state;
  char *json = NULL;
  CHECKED(trilha_async_open_without_log(NULL, &l->async, error));
  assert_null(trilha_async_handle(l->async));
  REFUSED(loop_try(l, "teste.a", 1, NULL, error), "LOG_NOT_OPEN");
  REFUSED(trilha_async_subscribe(l->async, &(trilha_subscription){0}, 1, NULL, error), "LOG_NOT_OPEN");
  REFUSED(trilha_async_consume(l->async, &(trilha_consumer_options){0}, false, 1, NULL, error), "LOG_NOT_OPEN");
  REFUSED(trilha_async_forward(l->async, 1, NULL, error), "LOG_NOT_OPEN");
  REFUSED(trilha_async_call(l->async, "lastSequence", NULL, NULL, NULL, &json, error), "LOG_NOT_OPEN");
  REFUSED(trilha_async_call(l->async, "checkHealth", NULL, NULL, NULL, &json, error), "LOG_NOT_OPEN");
  assert_int_equal(loop_counts(l).items, 0);
}

static void a_wait_ends_with_an_item_or_with_its_time(void **state) {
  loop *l = *state;
  start(l, 0);
  assert_true(trilha_async_wait(l->async, -1) && trilha_async_wait(l->async, 0));
  accept_next(l, "a", "1");
  const trilha_deadline end = trilha_deadline_in_ms(30);
  assert_false(trilha_async_wait(l->async, 0) || trilha_async_wait(l->async, 30));
  assert_true(trilha_deadline_passed(end));
  trilha_async_shutdown(l->async, 0);
  assert_true(trilha_async_wait(l->async, PATIENCE_MS));
  stop(l);
}

static void a_message_that_is_given_back_uses_no_attempt_and_delays_only_its_lane(void **state) {
  loop *l = *state;
  start(l, 1);
  trilha_async_failure failure = {.outcome = TRILHA_ASYNC_GIVEN_BACK};
  for (int i = 0; i < 7; i++) assert_int_equal(fail_next(l, failure), 1);
  failure.retry_after_ms = HOUR_MS;
  fail_next(l, failure);
  assert_int_equal(breaker_of(l).failures, 0);
  enqueue(l, "a", "2");
  accept_next(l, "a", "2");
  assert_int_equal(lanes_of(l).dead, 0);
  stop(l);
}

static void a_destination_that_is_down_kills_no_message(void **state) {
  loop *l = *state;
  start(l, 6);
  for (int i = 0; i < 10; i++) fail_next(l, (trilha_async_failure){.outcome = TRILHA_ASYNC_DESTINATION_DOWN});
  assert_true(breaker_of(l).open);
  accept_next(l, "a", "1");
  WAIT_UNTIL(!breaker_of(l).open);
  assert_int_equal(lanes_of(l).dead, 0);
  stop(l);
}

static void retry_after_holds_only_the_tenant(void **state) {
  loop *l = *state;
  start(l, 1);
  fail_next(l, (trilha_async_failure){.retry_after_ms = HOUR_MS});
  enqueue(l, "a", "2");
  for (int i = 0; i < 3; i++) {
    enqueue(l, "b", "3");
    accept_next(l, "b", "3");
  }
  assert_int_equal(lanes_of(l).dead, 0);
  stop(l);
}

static void retry_after_of_a_destination_that_is_down_holds_every_tenant(void **state) {
  loop *l = *state;
  const int64_t id = start(l, 1);
  fail_next(l, (trilha_async_failure){.outcome = TRILHA_ASYNC_DESTINATION_DOWN, .retry_after_ms = HOUR_MS});
  enqueue(l, "b", "2");
  trilha_async_wake_relay(l->async, id);
  assert_false(trilha_async_wait(l->async, 300));
  assert_true(breaker_of(l).open && breaker_of(l).retry_at.size > 0);
  assert_int_equal(lanes_of(l).dead, 0);
  stop(l);
}

static void health_reports_a_permanent_failure_whatever_its_outcome(void **state) {
  loop *l = *state;
  start(l, 0);
  const trilha_async_failure unknown = {.outcome = (trilha_async_outcome)5};
  REFUSED(trilha_async_ack(l->async, 1, &unknown, error), "ARGUMENT_INVALID");
  fail_next(l, (trilha_async_failure){.permanent = true, .outcome = TRILHA_ASYNC_GIVEN_BACK});
  expect_job(l, "checkHealth", "", "\"kind\":\"lanes_dead\"");
  expect_job(l, "checkHealth", ",\"server\":true", "\"findings\":[");
  expect_job(l, "listDeadMessages", ",\"limit\":1", "HANDLER_FAILED");
  stop(l);
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      LOOP_TEST(the_calls_of_the_log_are_refused),
      LOOP_TEST(a_wait_ends_with_an_item_or_with_its_time),
      LOOP_TEST(a_message_that_is_given_back_uses_no_attempt_and_delays_only_its_lane),
      LOOP_TEST(a_destination_that_is_down_kills_no_message),
      LOOP_TEST(retry_after_holds_only_the_tenant),
      LOOP_TEST(retry_after_of_a_destination_that_is_down_holds_every_tenant),
      LOOP_TEST(health_reports_a_permanent_failure_whatever_its_outcome),
  };
  return cmocka_run_group_tests_name("async-outbox_only", tests, NULL, NULL);
}
