/* costs: the round trips of consumers and destinations that wait, counted where libpq is called. A count for one event
 * or message is the lowest of several, because heartbeats fall into some of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <dlfcn.h>
#include <libpq-fe.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/clock.h"
#include "base/text.h"
#include "outbox/producer.h"
#include "support/expect.h"
#include "trilha/delivery.h"

enum { CONSUMERS = 12, DESTINATIONS = 10, TIMES = 5, QUIET_MS = 450, PATIENCE_MS = 120000 };

#define COUNTED __attribute__((visibility("default")))
#define REAL(name)               \
  __typeof__(name) *real = NULL; \
  memcpy(&real, &(void *){dlsym(RTLD_NEXT, #name)}, sizeof real)

static atomic_int trips, flush_checks, claims, handled, trips_at_handler;

static bool is_publisher(const PGconn *c) {
  return trilha_text_is(trilha_text_of(PQparameterStatus(c, "application_name")), "publisher");
}

COUNTED int PQsendQueryPrepared(PGconn *c, const char *name, int count, const char *const *values, const int *lengths,
                                const int *formats, int format) {
  flush_checks += strcmp(name, "log_reached") == 0; /* a forced flush comes only after these */
  claims += strncmp(name, "outbox_claim", strlen("outbox_claim")) == 0;
  REAL(PQsendQueryPrepared);
  return real(c, name, count, values, lengths, formats, format);
}

COUNTED int PQpipelineSync(PGconn *c) {
  trips += !is_publisher(c);
  REAL(PQpipelineSync);
  return real(c);
}

static void await_handled(int count) {
  const trilha_deadline patience = trilha_deadline_in_ms(PATIENCE_MS);
  while (handled < count && !trilha_deadline_passed(patience)) trilha_clock_sleep_ms(1);
  assert_int_equal(handled, count);
}

static int least(int a, int b) {
  return a < b ? a : b;
}

static double per_second(atomic_int *counter, int64_t ms) {
  const int64_t begun_ns = trilha_clock_monotonic_ns();
  const int before = *counter;
  trilha_clock_sleep_ms(ms);
  const int count = *counter - before;
  return count * 1e9 / (double)(trilha_clock_monotonic_ns() - begun_ns);
}

/* --- consumers ---------------------------------------------------------------------------------------------------- */

typedef struct application {
  trilha *handle, *publisher;
  trilha_consumer *consumers[CONSUMERS];
  pthread_t threads[CONSUMERS];
  char types[CONSUMERS][32];
  int count;
} application;

static trilha_status handle(void *user, const trilha_event *event, trilha_delivery *delivery) {
  trips_at_handler = trips;
  handled++;
  return TRILHA_OK;
}

static void *consume(void *consumer) {
  CHECKED(trilha_consumer_run(consumer, error));
  return NULL;
}

static void publish(const application *a, int type) {
  const trilha_publication event = {
      .tipo = trilha_text_of(a->types[type]), .origem = TRILHA_TEXT("contador"), .payload = TRILHA_TEXT("{}")};
  trilha_publish_result result = {0};
  const int before = handled;
  CHECKED(trilha_publish_many(a->publisher, &event, 1, &result, error));
  trilha_publish_result_done(&result);
  await_handled(before + 1);
}

/* Another connection string gives the publisher its own connections, as in another process. */
static void open_application(application *a, const trilha_fixture *f, const char *idle_ms) {
  char url[sizeof f->url + 32];
  *a = (application){0};
  for (int i = 0; i < CONSUMERS; i++) {
    snprintf(a->types[i], sizeof a->types[i], "custo.tipo_%c", 'a' + i);
    trilha_fixture_register(f->handle, a->types[i], "1.0.0", "{\"type\":\"object\",\"x-redacao\":\"manter\"}");
  }
  snprintf(url, sizeof url, "%s%capplication_name=publisher", f->url, strchr(f->url, '?') == NULL ? '?' : '&');
  setenv("TRILHA_IDLE_POLL_MS", idle_ms, 1);
  CHECKED(trilha_open(&(trilha_options){.store_url = f->url}, &a->handle, error));
  CHECKED(trilha_open(&(trilha_options){.store_url = url}, &a->publisher, error));
}

static void start_consumers(application *a, int total) {
  for (; a->count < total; a->count++) {
    const trilha_text type = trilha_text_of(a->types[a->count]);
    const trilha_consumer_options options = {.colonia = trilha_text_of(strchr(type.data, '.') + 1),
                                             .types = &type,
                                             .type_count = 1,
                                             .handler = handle,
                                             .handler_nome = TRILHA_TEXT("handle"),
                                             .from = TRILHA_FROM_START};
    CHECKED(trilha_consumer_new(a->handle, &options, &a->consumers[a->count], error));
    assert_int_equal(pthread_create(&a->threads[a->count], NULL, consume, a->consumers[a->count]), 0);
    publish(a, a->count);
  }
  trilha_clock_sleep_ms(QUIET_MS);
}

static void close_application(const application *a) {
  for (int i = 0; i < a->count; i++) trilha_consumer_stop(a->consumers[i]);
  for (int i = 0; i < a->count; i++) {
    pthread_join(a->threads[i], NULL);
    trilha_consumer_free(a->consumers[i]);
  }
  trilha_close(a->publisher);
  trilha_close(a->handle);
}

static void an_idle_consumer_adds_at_most_one_round_trip_a_second(void **state) {
  enum { SHARED_POLLS = 5, RECHECK_MS = 15000 };
  application a;
  open_application(&a, *state, "");
  start_consumers(&a, CONSUMERS);
  const double rate = per_second(&trips, RECHECK_MS);
  close_application(&a);
  print_message("# %d idle consumers: %.1f round trips a second\n", CONSUMERS, rate);
  assert_true(rate > 0 && rate <= SHARED_POLLS + CONSUMERS);
}

typedef struct event_cost {
  int trips, to_handler, flush_checks;
} event_cost;

static event_cost cost_of_an_event(const application *a) {
  event_cost cost = {INT32_MAX, INT32_MAX, INT32_MAX};
  for (int i = 0; i < TIMES; i++) {
    trips = flush_checks = 0;
    publish(a, 0);
    trilha_clock_sleep_ms(QUIET_MS);
    cost = (event_cost){least(cost.trips, trips), least(cost.to_handler, trips_at_handler),
                        least(cost.flush_checks, flush_checks)};
  }
  print_message("# %d consumers: %d round trips for an event, %d before its handler\n", a->count, cost.trips,
                cost.to_handler);
  return cost;
}

/* Alone: the page, the cursor and an empty page. Rare polls keep the timed ones out of the count. */
static void consumers_of_other_types_add_one_round_trip_to_an_event_and_nobody_flushes(void **state) {
  application a;
  open_application(&a, *state, "15000");
  start_consumers(&a, 1);
  const event_cost alone = cost_of_an_event(&a);
  start_consumers(&a, CONSUMERS);
  const event_cost beside = cost_of_an_event(&a);
  close_application(&a);
  assert_in_range(alone.trips, 1, 3);
  assert_in_range(beside.trips, 1, 4);
  assert_in_range(beside.to_handler, 1, 2);
  assert_int_equal(alone.flush_checks + beside.flush_checks, 0);
}

/* --- destinations ------------------------------------------------------------------------------------------------- */

typedef struct worker {
  trilha_producer producer;
  trilha_relay *relay;
  pthread_t thread;
} worker;

static trilha_status receive(void *user, const trilha_envelope *envelope, trilha_error *err) {
  handled++;
  return TRILHA_OK;
}

static void *relay(void *user) {
  CHECKED(trilha_relay_run(user, error));
  return NULL;
}

static void send_one(const worker *w, bool notifies) {
  const int before = handled;
  trilha_producer_say(&w->producer, "acme", "1");
  if (notifies) trilha_producer_run(&w->producer, "NOTIFY trilha_outbox, 'billing'");
  await_handled(before + 1);
  trilha_clock_sleep_ms(QUIET_MS);
}

static worker start_worker(const trilha_fixture *f, const char *idle_ms) {
  static const char *const names[DESTINATIONS] = {"everything", "b", "c", "d", "e", "f", "g", "h", "i", "j"};
  worker w = {.producer = trilha_producer_open(f, true)};
  trilha_transport transports[DESTINATIONS];
  trilha_producer_run(&w.producer, "SELECT {p}outbox_route_add('other.*', chr(n)) FROM generate_series(98, 106) n");
  for (int i = 0; i < DESTINATIONS; i++)
    transports[i] = (trilha_transport){trilha_text_of(names[i]), receive, .guarantee = TRILHA_GUARANTEE_DURABLE};
  const trilha_relay_options options = {
      .outbox = trilha_producer_options(f), .transports = transports, .transport_count = DESTINATIONS};
  setenv("TRILHA_IDLE_POLL_MS", idle_ms, 1);
  CHECKED(trilha_relay_new(&options, &w.relay, error));
  assert_int_equal(pthread_create(&w.thread, NULL, relay, w.relay), 0);
  send_one(&w, true);
  return w;
}

static void stop_worker(worker *w) {
  trilha_relay_stop(w->relay);
  pthread_join(w->thread, NULL);
  trilha_relay_free(w->relay);
  trilha_producer_close(&w->producer);
}

static void a_message_causes_claims_only_for_its_destination(void **state) {
  worker w = start_worker(*state, "");
  int fewest_trips[2] = {INT32_MAX, INT32_MAX}, fewest_claims[2] = {INT32_MAX, INT32_MAX};
  for (int i = 0; i < 2 * TIMES; i++) {
    trips = claims = 0;
    send_one(&w, i % 2);
    fewest_trips[i % 2] = least(fewest_trips[i % 2], trips);
    fewest_claims[i % 2] = least(fewest_claims[i % 2], claims);
  }
  stop_worker(&w);
  print_message("# a notified message: %d round trips, timed polls included\n", fewest_trips[1]);
  assert_in_range(fewest_trips[1], 3, 20);
  for (int i = 0; i < 2; i++) assert_in_range(fewest_claims[i], 1, 5);
}

static void one_variable_makes_an_idle_process_poll_rarely(void **state) {
  application a;
  open_application(&a, *state, "15000");
  start_consumers(&a, 2);
  worker w = start_worker(*state, "15000");
  double rate = 100;
  for (int i = 0; i < 20 && rate > 2; i++) rate = per_second(&trips, 2000);
  stop_worker(&w);
  close_application(&a);
  assert_true(rate <= 2);
}

static void an_invalid_idle_interval_is_refused(void **state) {
  static const char *const values[] = {"10s", "-1", "15001", "1e4", "99999999999999999999"};
  const trilha_fixture *f = *state;
  for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
    trilha *opened = NULL;
    trilha_error error = {0};
    setenv("TRILHA_IDLE_POLL_MS", values[i], 1);
    const trilha_status status = trilha_open(&(trilha_options){.store_url = f->url}, &opened, &error);
    unsetenv("TRILHA_IDLE_POLL_MS");
    assert_int_equal(status, TRILHA_USAGE);
    assert_string_equal(error.code, "IDLE_POLL_INVALID");
  }
}

#define ON_STORE(test) cmocka_unit_test_setup_teardown(test, trilha_fixture_setup, trilha_fixture_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      ON_STORE(an_idle_consumer_adds_at_most_one_round_trip_a_second),
      ON_STORE(consumers_of_other_types_add_one_round_trip_to_an_event_and_nobody_flushes),
      ON_STORE(a_message_causes_claims_only_for_its_destination),
      ON_STORE(one_variable_makes_an_idle_process_poll_rarely),
      ON_STORE(an_invalid_idle_interval_is_refused),
  };
  if (trilha_fixture_skips()) return 0;
  return cmocka_run_group_tests(tests, NULL, NULL);
}
