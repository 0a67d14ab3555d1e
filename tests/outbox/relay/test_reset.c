/* relay: an outbox is reset while its relay runs. */
#include "relay/destination.h"

#include <stdatomic.h>

#include "trilha/pause.h"
#include "trilha/purge.h"

#define UNTIL(condition)                                            \
  for (int waited_ms = 0; !(condition); waited_ms += 5) {           \
    if (waited_ms > PATIENCE_MS) fail_msg("never: %s", #condition); \
    trilha_clock_sleep_ms(5);                                       \
  }

typedef struct application {
  trilha_producer producer;
  trilha_outbox *outbox;
  trilha_transport transport;
  trilha_relay *relay;
  pthread_t thread;
} application;

static void start(application *a, const trilha_fixture *f, destination *d) {
  a->producer = trilha_producer_open(f, true);
  a->outbox = trilha_producer_outbox(f);
  a->transport = (trilha_transport){TRILHA_TEXT("everything"), receive, d, .guarantee = TRILHA_GUARANTEE_DURABLE};
  trilha_relay_options options = fast(f, &a->transport, 1);
  options.once = false;
  CHECKED(trilha_relay_new(&options, &a->relay, error));
  assert_int_equal(pthread_create(&a->thread, NULL, run_relay, a->relay), 0);
}

static void reset(application *a) {
  CHECKED(trilha_outbox_reset(a->outbox, TRILHA_TEXT("delete all messages"), error));
}

static void stop_when_delivered(application *a) {
  UNTIL(trilha_producer_count(&a->producer, "SELECT count(*) FROM {p}outbox_lane") == 0);
  trilha_relay_stop(a->relay);
  pthread_join(a->thread, NULL);
  trilha_relay_free(a->relay);
  trilha_outbox_close(a->outbox);
}

/* The next test uses the same aggregate and the same message id. */
static void reset_with_a_delivery_in_flight(const trilha_fixture *f, trilha_status late_result) {
  destination d = DESTINATION;
  d.holds = true;
  d.fail_key = "1";
  d.fail_times = late_result != TRILHA_OK;
  d.fail_with = late_result;
  application a;
  start(&a, f, &d);
  const trilha_enqueued first = trilha_producer_say(&a.producer, "acme", "1");
  UNTIL(times_seen(&d, "1", 1) == 1);
  reset(&a);
  trilha_message message = trilha_producer_message("acme", "1");
  message.message_id = trilha_text_of(first.message_id);
  trilha_enqueued second;
  trilha_producer_run(&a.producer, a.producer.pg != NULL ? "BEGIN" : "BEGIN IMMEDIATE");
  CHECKED(trilha_producer_enqueue(&a.producer, &message, &second, error));
  trilha_producer_run(&a.producer, "COMMIT");
  pthread_mutex_lock(&d.lock);
  d.holds = false;
  pthread_mutex_unlock(&d.lock);
  stop_when_delivered(&a);
  assert_int_equal(d.count, 2);
  assert_int_equal(d.items[1].sequence, 2);
  assert_int_equal(d.items[1].previous, 0);
  assert_int_equal(d.items[1].attempt, 1);
  assert_int_equal(trilha_producer_count(&a.producer, "SELECT count(*) FROM {p}outbox_attempt"), 0);
  assert_int_equal(trilha_producer_count(&a.producer, "SELECT min(sequence_from) FROM {p}outbox_delivery"), 2);
  trilha_producer_close(&a.producer);
}

static void a_late_success_does_not_confirm_a_new_message(void **state) {
  reset_with_a_delivery_in_flight(*state, TRILHA_OK);
}

static void a_late_failure_costs_a_new_message_no_attempt(void **state) {
  reset_with_a_delivery_in_flight(*state, TRILHA_UNAVAILABLE);
}

static void a_late_refusal_makes_no_new_message_a_dead_letter(void **state) {
  reset_with_a_delivery_in_flight(*state, TRILHA_INVALID);
}

static void a_paused_relay_delivers_only_what_follows_the_reset(void **state) {
  destination d = DESTINATION;
  application a;
  bool changed = false;
  start(&a, *state, &d);
  CHECKED(trilha_outbox_set_paused(a.outbox, TRILHA_TEXT("everything"), true, TRILHA_TEXT("ana"), TRILHA_TEXT("test"),
                                   &changed, error));
  trilha_producer_say(&a.producer, "acme", "old");
  REFUSED(trilha_outbox_reset(a.outbox, TRILHA_TEXT("yes"), error), "RESET_NOT_CONFIRMED");
  reset(&a);
  trilha_producer_say(&a.producer, "acme", "new");
  stop_when_delivered(&a);
  assert_int_equal(times_seen(&d, "new", 0), 1);
  assert_int_equal(d.count, 1);
  trilha_producer_close(&a.producer);
}

typedef struct resetter {
  trilha_outbox *outbox;
  trilha_error error;
  atomic_bool stop;
  atomic_int rounds;
} resetter;

static void *keep_resetting(void *user) {
  resetter *r = user;
  for (; !r->stop; r->rounds++)
    if (trilha_outbox_reset(r->outbox, TRILHA_TEXT("delete all messages"), &r->error) == TRILHA_OK)
      trilha_clock_sleep_ms(20);
  return NULL;
}

static void resets_under_traffic_fail_nobody_and_reuse_no_sequence(void **state) {
  destination d = DESTINATION;
  application a;
  start(&a, *state, &d);
  resetter r = {.outbox = a.outbox};
  pthread_t thread;
  assert_int_equal(pthread_create(&thread, NULL, keep_resetting, &r), 0);
  int64_t last = 0;
  for (int i = 0; i < SEEN_MAX / 2 && r.rounds < 40; i++) {
    const int64_t sequence = trilha_producer_say(&a.producer, "acme", "1").aggregate_sequence;
    assert_true(sequence > last);
    last = sequence;
    trilha_clock_sleep_ms(2);
  }
  r.stop = true;
  pthread_join(thread, NULL);
  assert_string_equal(r.error.code, "");
  last = trilha_producer_say(&a.producer, "acme", "1").aggregate_sequence;
  stop_when_delivered(&a);
  assert_int_equal(times_seen(&d, "1", last), 1);
  trilha_producer_close(&a.producer);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_late_success_does_not_confirm_a_new_message),
      TEST(a_late_failure_costs_a_new_message_no_attempt),
      TEST(a_late_refusal_makes_no_new_message_a_dead_letter),
      TEST(a_paused_relay_delivers_only_what_follows_the_reset),
      TEST(resets_under_traffic_fail_nobody_and_reuse_no_sequence),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
