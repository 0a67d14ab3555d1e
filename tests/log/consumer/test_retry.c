/* consumer: retries of blocking subscriptions, and consumers that start together. */
#include "support/expect.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/suspects.h"
#include "base/text.h"
#include "bus/retry.h"
#include "conformance/publishing.h"
#include "support/cases.h"

enum { PATIENCE_MS = 60000, AN_HOUR_MS = 3600000 };
static const trilha_text type_a = {"teste.a", 7}, colony = {"D-4", 3};

#define WAIT_UNTIL(condition)                                                                             \
  for (trilha_deadline end = trilha_deadline_in_ms(PATIENCE_MS); !(condition); trilha_clock_sleep_ms(10)) \
  assert_false(trilha_deadline_passed(end))

typedef struct handler {
  int64_t succeeds_at; /* this attempt; 0: never */
  bool permanent;
  _Atomic int calls;
} handler;

static trilha_status handle(void *user, const trilha_event *event, trilha_delivery *delivery) {
  handler *h = user;
  h->calls++;
  if (h->permanent) trilha_delivery_mark_permanent(delivery);
  return trilha_delivery_attempt(delivery) == h->succeeds_at ? TRILHA_OK : trilha_delivery_fail(delivery, "down");
}

static trilha *begin(void **state) {
  const trilha_fixture *f = *state;
  trilha_fixture_register(f->handle, "teste.a", "1.0.0", trilha_test_schema);
  return f->handle;
}

static int64_t subscribe(trilha *bus, handler *h, unsigned attempts, unsigned delay_ms) {
  const trilha_subscription subscription = {.tipo = type_a,
                                            .colonia = colony,
                                            .handler = handle,
                                            .user = h,
                                            .retry_attempts = attempts,
                                            .retry_delay_ms = delay_ms};
  int64_t id = 0;
  CHECKED(trilha_subscribe(bus, &subscription, &id, error));
  return id;
}

static void the_default_backoff_outlasts_a_minute_and_is_capped(void **state) {
  trilha_retry_policy policy;
  trilha_subscription subscription = {.retry_attempts = TRILHA_RETRY_ATTEMPTS};
  int64_t total_ms = 0;
  CHECKED(trilha_retry_policy_of(&subscription, &policy, error));
  for (int failures = 1; failures < TRILHA_RETRY_ATTEMPTS; failures++)
    total_ms += trilha_retry_delay_ms(&policy, failures, false);
  assert_in_range(total_ms, 90000, 121500);
  assert_int_equal(trilha_retry_delay_ms(&policy, TRILHA_RETRY_ATTEMPTS, false), 0);
  policy.attempts = TRILHA_RETRY_FOREVER;
  assert_in_range(trilha_retry_delay_ms(&policy, INT64_MAX, false), 22500, TRILHA_RETRY_MAX_DELAY_MS);
  subscription = (trilha_subscription){.retry_delay_ms = 1};
  REFUSED(trilha_retry_policy_of(&subscription, &policy, error), "CONSUMER_OPTION_INVALID");
}

static void only_the_subscription_that_failed_is_called_again(void **state) {
  trilha *bus = begin(state);
  handler before = {.succeeds_at = 1}, flaky = {.succeeds_at = 3}, after = {.succeeds_at = 1};
  subscribe(bus, &before, 3, 1);
  subscribe(bus, &flaky, 3, 1);
  subscribe(bus, &after, 0, 0);
  publish_number(bus, "teste.a", 1);
  assert_true(before.calls == 1 && flaky.calls == 3 && after.calls == 1);
  assert_int_equal(count_letters_with(bus, NULL), 0);
}

static void a_subscription_gets_its_dead_letter_at_the_limit_or_when_it_asks(void **state) {
  trilha *bus = begin(state);
  trilha_reprocessed done;
  handler rejects = {.permanent = true}, fails = {0};
  subscribe(bus, &rejects, 3, 1);
  subscribe(bus, &fails, 3, 1);
  publish_number(bus, "teste.a", 1);
  assert_true(rejects.calls == 1 && fails.calls == 3);
  assert_int_equal(count_letters_with(bus, "pendente"), 1);
  CHECKED(trilha_reprocess(bus, colony, (trilha_text){0}, 0, &done, error));
  assert_true(done.failed == 1 && fails.calls == 4);
}

static void *publish_one(void *bus) {
  publish_number(bus, "teste.a", 1);
  return NULL;
}

static bool is_listed_as_retrying(trilha *bus) {
  trilha_consumer_states *states = NULL;
  CHECKED(trilha_consumers_list(bus, colony, &states, error));
  const bool found = states->count > 0 && states->items[0].retry_sequence == 1 && states->items[0].retry_failures == 1;
  trilha_consumer_states_free(states);
  return found;
}

static void a_subscription_that_waits_is_listed_and_unsubscribing_ends_the_wait(void **state) {
  trilha *bus = begin(state);
  handler fails = {0};
  pthread_t publisher;
  const int64_t id = subscribe(bus, &fails, 2, AN_HOUR_MS);
  assert_int_equal(pthread_create(&publisher, NULL, publish_one, bus), 0);
  WAIT_UNTIL(is_listed_as_retrying(bus));
  CHECKED(trilha_unsubscribe(bus, id, error));
  pthread_join(publisher, NULL);
  assert_true(fails.calls == 1 && count_letters_with(bus, "pendente") == 1);
}

static trilha_consumer *new_consumer(trilha *bus, trilha_text colonia, handler *h) {
  const trilha_consumer_options options = {
      .colonia = colonia, .types = &type_a, .type_count = 1, .handler = handle, .user = h, .once = true};
  trilha_consumer *consumer = NULL;
  CHECKED(trilha_consumer_new(bus, &options, &consumer, error));
  return consumer;
}

static void a_prepared_consumer_gets_what_is_published_before_it_runs_and_notices_a_lost_cursor(void **state) {
  trilha *bus = begin(state);
  handler h = {.succeeds_at = 1};
  trilha_consumer *kept = new_consumer(bus, colony, &h), *lost = new_consumer(bus, TRILHA_TEXT("D-5"), &h);
  publish_number(bus, "teste.a", 1);
  CHECKED(trilha_consumer_prepare(kept, error));
  CHECKED(trilha_consumer_prepare(lost, error));
  publish_number(bus, "teste.a", 2);
  trilha_fixture_change(*state, "DELETE FROM d5.consumer_offset", "DELETE FROM d5_consumer_offset");
  CHECKED(trilha_consumer_run(kept, error));
  REFUSED(trilha_consumer_run(lost, error), "CURSOR_LOST");
  assert_true(h.calls == 1 && cursor_of(*state, "teste.a") == 2);
  trilha_consumer_free(kept);
  trilha_consumer_free(lost);
}

static trilha_status cancel(void *reason, const trilha_event *event, trilha_delivery *delivery) {
  if (reason != NULL) (void)!trilha_delivery_fail(delivery, "%s", (const char *)reason);
  return trilha_delivery_cancel(delivery);
}

static void a_cancelled_event_goes_to_the_next_run_with_or_without_a_time_limit(void **state) {
  trilha *bus = begin(state);
  handler h = {.succeeds_at = 1};
  const trilha_consumer_options options = {
      .colonia = colony, .types = &type_a, .type_count = 1, .handler = cancel, .once = true};
  trilha_consumer *works = new_consumer(bus, colony, &h), *cancels = NULL;
  CHECKED(trilha_consumer_new(bus, &options, &cancels, error));
  CHECKED(trilha_consumer_run(works, error));
  for (int round = 1; round <= 2; round++) {
    publish_number(bus, "teste.a", round);
    for (int run = 0; run < 7; run++) REFUSED(trilha_consumer_run(cancels, error), "ASYNC_CLOSED");
    CHECKED(trilha_consumer_run(works, error));
    assert_true(h.calls == round && count_letters_with(bus, NULL) == 0);
    CHECKED(trilha_set_handler_timeout(bus, colony, AN_HOUR_MS, error));
  }
  trilha_consumer_free(works);
  trilha_consumer_free(cancels);
}

static void a_subscription_that_cancels_gets_a_dead_letter_with_its_reason(void **state) {
  trilha *bus = begin(state);
  char reason[] = "no licence";
  const trilha_subscription subscription = {.tipo = type_a, .colonia = colony, .handler = cancel, .user = reason};
  trilha_dead_letters *letters = NULL;
  int64_t id = 0;
  CHECKED(trilha_subscribe(bus, &subscription, &id, error));
  publish_number(bus, "teste.a", 1);
  CHECKED(trilha_dead_letters_query(bus, NULL, &letters, error));
  assert_int_equal(letters->count, 1);
  assert_string_equal(letters->items->mensagem_erro, reason);
  trilha_dead_letters_free(letters);
}

static void *run_often(void *consumer) {
  for (int i = 0; i < 5; i++)
    if (trilha_consumer_run(consumer, NULL) != TRILHA_OK) return consumer;
  return NULL;
}

static void ten_new_consumers_start_at_once_without_a_deadlock(void **state) {
  enum { COUNT = 10 };
  trilha *bus = begin(state);
  trilha_consumer *consumers[COUNT];
  pthread_t threads[COUNT];
  const char *message = NULL;
  for (int i = 0; i < COUNT; i++) {
    const char name[] = {'c', (char)('0' + i), '\0'};
    consumers[i] = new_consumer(bus, trilha_text_of(name), NULL);
  }
  for (int i = 0; i < COUNT; i++) assert_int_equal(pthread_create(&threads[i], NULL, run_often, consumers[i]), 0);
  for (int i = 0; i < COUNT; i++) {
    void *failed = NULL;
    pthread_join(threads[i], &failed);
    assert_null(failed);
    trilha_consumer_free(consumers[i]);
  }
  assert_int_equal(trilha_fixture_diagnostics(*state, "consumer.retrying", &message), 0);
}

/* --- reprocessing in a process with a suspect --------------------------------------------------------------------- */

typedef struct reprocessing {
  atomic_int calls;
  bool ran_in_a_turn;
  trilha_suspect_answer answer; /* to a suspect that asked during the call */
} reprocessing;

static trilha_suspect_answer take_turn(trilha_suspect_ticket *ticket, int64_t patience_ms) {
  trilha_suspect_answer answer;
  while ((answer = trilha_suspects_ask(ticket, (trilha_suspect_rank){.patience_ms = patience_ms})) <
         TRILHA_SUSPECT_ALONE)
    trilha_clock_sleep_ms(TRILHA_SUSPECT_POLL_MS);
  trilha_suspects_leave();
  return answer;
}

static trilha_status fail_once(void *user, const trilha_event *event, trilha_delivery *delivery) {
  reprocessing *r = user;
  trilha_suspect_ticket ticket = {0};
  if (r->calls++ == 0) {
    trilha_delivery_mark_permanent(delivery);
    return trilha_delivery_fail(delivery, "down");
  }
  r->ran_in_a_turn = trilha_suspects_hold_others();
  r->answer = take_turn(&ticket, 0);
  trilha_suspects_withdraw(&ticket);
  return TRILHA_OK;
}

/* The first suspect's turn ends by itself. */
static void expect_reprocessing_apart(trilha *bus, const reprocessing *r) {
  enum { TURN_MS = 1000 };
  trilha_suspect_ticket ticket = {0};
  trilha_reprocessed done;
  publish_number(bus, "teste.a", 1);
  WAIT_UNTIL(count_letters_with(bus, "pendente") == 1);
  (void)take_turn(&ticket, TURN_MS);
  CHECKED(trilha_reprocess(bus, colony, (trilha_text){0}, 0, &done, error));
  trilha_suspects_withdraw(&ticket);
  assert_int_equal(done.reprocessados, 1);
  assert_false(r->ran_in_a_turn);
  assert_int_equal(r->answer, TRILHA_SUSPECT_ACCOMPANIED);
  assert_int_equal(take_turn(&ticket, TURN_MS), TRILHA_SUSPECT_ALONE);
  trilha_suspects_withdraw(&ticket);
}

static void a_subscriptions_dead_letter_and_a_suspect_wait_for_each_other(void **state) {
  trilha *bus = begin(state);
  reprocessing r = {0};
  const trilha_subscription subscription = {.tipo = type_a, .colonia = colony, .handler = fail_once, .user = &r};
  int64_t id = 0;
  CHECKED(trilha_subscribe(bus, &subscription, &id, error));
  expect_reprocessing_apart(bus, &r);
}

static void *run_consumer(void *consumer) {
  return trilha_consumer_run(consumer, NULL) == TRILHA_OK ? NULL : consumer;
}

static void expect_consumer_apart(trilha *bus, unsigned concurrency) {
  reprocessing r = {0};
  const trilha_consumer_options options = {.colonia = colony,
                                           .types = &type_a,
                                           .type_count = 1,
                                           .handler = fail_once,
                                           .user = &r,
                                           .concurrency = concurrency};
  trilha_consumer *consumer = NULL;
  pthread_t thread;
  void *failed = NULL;
  CHECKED(trilha_consumer_new(bus, &options, &consumer, error));
  CHECKED(trilha_consumer_prepare(consumer, error));
  assert_int_equal(pthread_create(&thread, NULL, run_consumer, consumer), 0);
  expect_reprocessing_apart(bus, &r);
  trilha_consumer_stop(consumer);
  pthread_join(thread, &failed);
  assert_null(failed);
  trilha_consumer_free(consumer);
}

static void so_do_a_consumers_dead_letter_and_a_suspect(void **state) {
  expect_consumer_apart(begin(state), 1);
}

static void so_do_a_concurrent_consumers_dead_letter_and_a_suspect(void **state) {
  expect_consumer_apart(begin(state), 4);
}

#define ON_A_FRESH_STORE(f) cmocka_unit_test_setup_teardown(f, trilha_fixture_setup, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_default_backoff_outlasts_a_minute_and_is_capped),
      ON_A_FRESH_STORE(only_the_subscription_that_failed_is_called_again),
      ON_A_FRESH_STORE(a_subscription_gets_its_dead_letter_at_the_limit_or_when_it_asks),
      ON_A_FRESH_STORE(a_subscription_that_waits_is_listed_and_unsubscribing_ends_the_wait),
      ON_A_FRESH_STORE(a_prepared_consumer_gets_what_is_published_before_it_runs_and_notices_a_lost_cursor),
      ON_A_FRESH_STORE(a_cancelled_event_goes_to_the_next_run_with_or_without_a_time_limit),
      ON_A_FRESH_STORE(a_subscription_that_cancels_gets_a_dead_letter_with_its_reason),
      ON_A_FRESH_STORE(ten_new_consumers_start_at_once_without_a_deadlock),
      ON_A_FRESH_STORE(a_subscriptions_dead_letter_and_a_suspect_wait_for_each_other),
      ON_A_FRESH_STORE(so_do_a_consumers_dead_letter_and_a_suspect),
      ON_A_FRESH_STORE(so_do_a_concurrent_consumers_dead_letter_and_a_suspect),
  };
  return cmocka_run_group_tests_name("consumer-retry", tests, NULL, NULL);
}
