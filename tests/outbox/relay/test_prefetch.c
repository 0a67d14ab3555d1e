/* relay: handlers that stall after the worker has prefetched lanes for them. */
#include "relay/destination.h"
#include "relay/relay_internal.h"
#include "relay/sending.h"

enum { LANES = 400, SHARE = TRILHA_RELAY_LANES_MAX / 2, CALLS_MAX = 2 * LANES };

/* A call stays open until the test's thread ends it. */
typedef struct application {
  trilha_producer producer;
  trilha_relay *relay;
  pthread_t thread;
  pthread_mutex_t lock; /* guards `calls` */
  trilha_sending *calls[CALLS_MAX];
  atomic_int begun, ended, most_open, retries;
  bool widened;
} application;

static void call(void *user, const trilha_envelope *envelope, trilha_sending *sending) {
  application *a = user;
  pthread_mutex_lock(&a->lock);
  a->calls[a->begun++] = sending;
  if (a->begun - a->ended > a->most_open) a->most_open = a->begun - a->ended;
  a->retries += envelope->attempt > 1;
  pthread_mutex_unlock(&a->lock);
}

/* The first claim that follows has the largest window, however busy the machine is. */
static size_t capacity(void *user, int64_t *ret_again_ms) {
  application *a = user;
  if (!a->widened) a->relay->workers->rounds->window = TRILHA_RELAY_HANDLER_LANES;
  a->widened = true;
  *ret_again_ms = 0;
  return TRILHA_RELAY_HANDLER_CLAIM;
}

static void await_calls(const application *a, int count) {
  for (const trilha_deadline end = trilha_deadline_in_ms(PATIENCE_MS); a->begun < count; trilha_clock_sleep_ms(1))
    assert_false(trilha_deadline_passed(end));
}

static void await_count(application *a, const char *sql, int64_t count) {
  const trilha_deadline end = trilha_deadline_in_ms(PATIENCE_MS);
  for (; trilha_producer_count(&a->producer, sql) != count; trilha_clock_sleep_ms(10))
    assert_false(trilha_deadline_passed(end));
}

static void end_calls(application *a, int count, const trilha_send_result *result) {
  for (int i = 0; i < count; i++) {
    await_calls(a, a->ended + 1);
    pthread_mutex_lock(&a->lock);
    trilha_sending *sending = a->calls[a->ended++];
    pthread_mutex_unlock(&a->lock);
    trilha_sending_done(sending, result);
  }
}

static void start(application *a, trilha_fixture *fixture) {
  a->producer = trilha_producer_open(fixture, true);
  trilha_producer_run(&a->producer, "BEGIN");
  for (int i = 0; i < LANES; i++) {
    char key[16];
    trilha_enqueued enqueued;
    snprintf(key, sizeof key, "%d", i);
    const trilha_message message = trilha_producer_message("acme", key);
    assert_int_equal(trilha_producer_enqueue(&a->producer, &message, &enqueued, NULL), TRILHA_OK);
  }
  trilha_producer_run(&a->producer, "COMMIT");
  const trilha_transport transport = {.destination = TRILHA_TEXT("everything"),
                                      .guarantee = TRILHA_GUARANTEE_DURABLE,
                                      .user = a,
                                      .begin = call,
                                      .capacity = capacity};
  const trilha_relay_options options = {
      .outbox = fast(fixture, &transport, 1).outbox, .transports = &transport, .transport_count = 1};
  assert_int_equal(trilha_relay_new(&options, &a->relay, NULL), TRILHA_OK);
  trilha_relay_host(a->relay, false);
  assert_int_equal(pthread_create(&a->thread, NULL, run_relay, a->relay), 0);
  await_calls(a, SHARE);
}

static void stop(application *a, int calls, int lanes_left) {
  trilha_relay_stop(a->relay);
  pthread_join(a->thread, NULL);
  assert_int_equal(a->begun, calls);
  assert_int_equal(a->retries, 0);
  assert_int_equal(trilha_producer_count(&a->producer, "SELECT count(*) FROM {p}outbox_lane"), lanes_left);
  assert_int_equal(trilha_producer_count(&a->producer, "SELECT count(*) FROM {p}outbox_lane WHERE state = 'L'"), 0);
  trilha_relay_free(a->relay);
  trilha_producer_close(&a->producer);
}

static const trilha_send_result ACCEPTED;

static void prefetching_gives_a_tenant_no_more_calls_at_once(void **state) {
  static application a = {.lock = PTHREAD_MUTEX_INITIALIZER};
  start(&a, *state);
  end_calls(&a, LANES, &ACCEPTED);
  stop(&a, LANES, 0);
  assert_int_equal(a.most_open, SHARE);
}

static void stalled_handlers_keep_no_prefetched_lane_and_stop_no_other_tenant(void **state) {
  static application a = {.lock = PTHREAD_MUTEX_INITIALIZER};
  start(&a, *state);
  await_count(&a, "SELECT count(*) FROM {p}outbox_lane WHERE state = 'L'", SHARE);
  trilha_producer_say(&a.producer, "other", "1");
  await_calls(&a, SHARE + 1);
  end_calls(&a, LANES + 1, &ACCEPTED);
  stop(&a, LANES + 1, 0);
}

static void a_stopped_relay_begins_no_prefetched_lane(void **state) {
  static application a = {.lock = PTHREAD_MUTEX_INITIALIZER};
  start(&a, *state);
  trilha_relay_stop(a.relay);
  end_calls(&a, SHARE, &ACCEPTED);
  stop(&a, SHARE, LANES - SHARE);
}

static void no_prefetched_lane_begins_after_a_handler_asks_for_a_pause(void **state) {
  static application a = {.lock = PTHREAD_MUTEX_INITIALIZER};
  start(&a, *state);
  end_calls(&a, 1, &(trilha_send_result){.status = TRILHA_UNAVAILABLE, .retry_after_ms = 3600000});
  end_calls(&a, SHARE - 1, &ACCEPTED);
  await_count(&a, "SELECT count(*) FROM {p}outbox_lane WHERE state = 'L'", 0);
  stop(&a, SHARE, LANES - SHARE + 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(prefetching_gives_a_tenant_no_more_calls_at_once),
      TEST(stalled_handlers_keep_no_prefetched_lane_and_stop_no_other_tenant),
      TEST(a_stopped_relay_begins_no_prefetched_lane),
      TEST(no_prefetched_lane_begins_after_a_handler_asks_for_a_pause),
  };
  return cmocka_run_group_tests_name("relay prefetch", tests, NULL, NULL);
}
