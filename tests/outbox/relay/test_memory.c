/* relay: the payload bytes that a process holds, counted where the transports get them. */
#include "relay/handlers.h"

#include "outbox/outbox.h"

enum { MIB = 1 << 20, LARGE = 1000000, DESTINATIONS_MAX = 16, CALLS_MAX = 4096, LANES = 128, RUNS = 24 };
static const char NAMES[] = "abcdefghijklmnop"; /* of the destinations, a letter each */

/* Receivers that accept a message at once, unless its tenant begins with `slow` and they are among the first `hanging`.
 */
typedef struct scene {
  trilha_producer producer;
  trilha_relay *relay;
  pthread_t thread;
  int hanging;
  unsigned scan_ms;     /* 0: the default */
  pthread_mutex_t lock; /* guards what follows */
  trilha_sending *open[CALLS_MAX];
  size_t open_count;
  atomic_int accepted, retries;
  int64_t last[DESTINATIONS_MAX][RUNS]; /* the last sequence of each aggregate of the tenant `runs` */
  int disorders;
  _Atomic int64_t open_bytes, most_bytes; /* in the open calls; the most that the relay has held */
} scene;

static void receive_or_hang(void *user, const trilha_envelope *e, trilha_sending *sending) {
  scene *s = user;
  pthread_mutex_lock(&s->lock);
  const int64_t held = trilha_relay_bytes_in_flight();
  if (held > s->most_bytes) s->most_bytes = held;
  s->retries += e->attempt > 1 || e->payload.data[e->payload.size - 1] != '}';
  if (trilha_text_is(e->tenant_id, "runs")) {
    int64_t *last = &s->last[e->destination.data[0] - 'a'][e->aggregate_key.data[0] - 'a'];
    s->disorders += e->previous_sequence != *last || e->aggregate_sequence != *last + 1;
    *last = e->aggregate_sequence;
  }
  const bool hangs = e->destination.data[0] - 'a' < s->hanging && strncmp(e->tenant_id.data, "slow", 4) == 0;
  if (hangs) s->open[s->open_count++] = sending;
  if (hangs) s->open_bytes += (int64_t)e->payload.size;
  pthread_mutex_unlock(&s->lock);
  if (hangs) return;
  s->accepted++;
  trilha_sending_done(sending, &(trilha_send_result){0});
}

static void open_scene(scene *s, const trilha_fixture *f, int destinations) {
  *s = (scene){.producer = trilha_producer_open(f, true), .lock = PTHREAD_MUTEX_INITIALIZER};
  trilha_outbox *outbox = trilha_producer_outbox(f);
  for (int i = 0; i < destinations; i++)
    CHECKED(trilha_outbox_route_add(outbox, TRILHA_TEXT("*"), (trilha_text){NAMES + i, 1}, error));
  trilha_outbox_close(outbox);
}

static void enqueue_one(scene *s, const char *tenant, const char *key, size_t size) {
  static char payload[MIB + 1];
  trilha_enqueued enqueued;
  memcpy(payload, "{\"a\":\"", 7);
  memset(payload + 6, 'x', size - 6);
  memcpy(payload + size - 2, "\"}", 3);
  trilha_message message = trilha_producer_message(tenant, key);
  message.payload = trilha_text_of(payload);
  CHECKED(trilha_producer_enqueue(&s->producer, &message, &enqueued, error));
}

/* Each message has an aggregate of its own. */
static void enqueue(scene *s, const char *tenant, int count, size_t size) {
  static int keys;
  trilha_producer_run(&s->producer, "BEGIN");
  for (int i = 0; i < count; i++) {
    char key[16];
    snprintf(key, sizeof key, "%d", keys++);
    enqueue_one(s, tenant, key, size);
  }
  trilha_producer_run(&s->producer, "COMMIT");
}

/* A configured window is as wide from the start as one that has grown on small messages. */
static void start(scene *s, int destinations) {
  trilha_transport transports[DESTINATIONS_MAX];
  for (int i = 0; i < destinations; i++)
    transports[i] = (trilha_transport){
        .destination = {NAMES + i, 1}, .user = s, .begin = receive_or_hang, .guarantee = TRILHA_GUARANTEE_DURABLE};
  const trilha_relay_options options = {.outbox = trilha_producer_options(s->producer.f),
                                        .transports = transports,
                                        .transport_count = (size_t)destinations,
                                        .lanes = LANES,
                                        .scan_ms = s->scan_ms,
                                        .lease_ms = 3600000};
  CHECKED(trilha_relay_new(&options, &s->relay, error));
  assert_int_equal(pthread_create(&s->thread, NULL, run_relay, s->relay), 0);
}

static void end_hanging(scene *s) {
  pthread_mutex_lock(&s->lock);
  s->hanging = 0;
  pthread_mutex_unlock(&s->lock);
  for (size_t i = 0; i < s->open_count; i++, s->accepted++) trilha_sending_done(s->open[i], &(trilha_send_result){0});
}

static void finish(scene *s, int messages) {
  WAIT_UNTIL(s->accepted >= messages);
  trilha_relay_stop(s->relay);
  pthread_join(s->thread, NULL);
  trilha_relay_free(s->relay);
  assert_int_equal(s->accepted, messages);
  assert_int_equal(s->retries, 0);
  assert_int_equal(trilha_relay_bytes_in_flight(), 0);
  trilha_producer_close(&s->producer);
}

/* Each destination has 1 MiB to spare, and may exceed that by one message. */
static int64_t bound_for(int destinations) {
  return TRILHA_RELAY_BYTES_MAX + destinations * INT64_C(2) * MIB;
}

static void expect_bounded(const trilha_fixture *f, int destinations, int large) {
  enum { SMALL = 100 };
  scene s;
  open_scene(&s, f, destinations);
  enqueue(&s, "acme", SMALL, 100);
  enqueue(&s, "acme", large, LARGE);
  start(&s, destinations);
  finish(&s, destinations * (SMALL + large));
  print_message("# %d destinations: at most %lld bytes\n", destinations, (long long)s.most_bytes);
  assert_in_range(s.most_bytes, LARGE, bound_for(destinations));
}

static void large_messages_behind_small_ones_stay_within_the_bound(void **state) {
  expect_bounded(*state, 1, 60);
}

static void and_so_they_do_for_sixteen_destinations(void **state) {
  expect_bounded(*state, DESTINATIONS_MAX, 12);
}

static void slow_destinations_leave_the_last_one_its_largest_messages(void **state) {
  enum { MESSAGES = 20 };
  scene s;
  open_scene(&s, *state, DESTINATIONS_MAX);
  s.hanging = DESTINATIONS_MAX - 1;
  enqueue(&s, "slow", MESSAGES, MIB);
  start(&s, DESTINATIONS_MAX);
  WAIT_UNTIL(s.accepted == MESSAGES);
  assert_in_range(s.open_bytes, (DESTINATIONS_MAX - 1) * MIB, bound_for(DESTINATIONS_MAX));
  end_hanging(&s);
  finish(&s, DESTINATIONS_MAX * MESSAGES);
}

static void a_slow_tenant_leaves_the_others_their_large_and_small_messages(void **state) {
  enum { DESTINATIONS = 4, MESSAGES = 20 };
  scene s;
  open_scene(&s, *state, DESTINATIONS);
  s.hanging = DESTINATIONS;
  enqueue(&s, "slow", MESSAGES, LARGE);
  start(&s, DESTINATIONS);
  WAIT_UNTIL(s.open_bytes >= (int64_t)DESTINATIONS * LARGE);
  enqueue(&s, "acme", MESSAGES, 100);
  enqueue(&s, "zeta", MESSAGES, LARGE);
  WAIT_UNTIL(s.accepted == 2 * DESTINATIONS * MESSAGES);
  assert_in_range(s.open_bytes, 1, TRILHA_RELAY_BYTES_MAX);
  end_hanging(&s);
  finish(&s, 3 * DESTINATIONS * MESSAGES);
}

/* After each small message, the next claim takes the lanes to be small. */
static void many_tenants_that_are_known_to_hang_leave_the_others_their_messages(void **state) {
  enum { TENANTS = 40, MESSAGES = 100 };
  scene s;
  open_scene(&s, *state, 1);
  s.hanging = 1;
  s.scan_ms = 1; /* throttled tenants are polled between any two messages */
  for (int i = 0; i < TENANTS; i++) {
    char tenant[16];
    snprintf(tenant, sizeof tenant, "slow-%d", i);
    enqueue(&s, tenant, 1, LARGE);
  }
  trilha_producer_run(
      &s.producer,
      s.producer.pg != NULL
          ? "INSERT INTO {p}outbox_tenant_breaker (destination, tenant_id, changed_at, state, failures, lanes, "
            "failing_since, throttled_until, slow_until) SELECT destination, tenant_id, now(), 'failing', 1, 1, "
            "now(), '2999-01-01', '2999-01-01' FROM {p}outbox_lane"
          : "INSERT INTO {p}outbox_tenant_breaker (destination, tenant_id, changed_us, served_us, state, failures, "
            "lanes, failing_since_us, throttled_until_us, slow_until_us) SELECT destination, tenant_id, 1, 1, "
            "'failing', 1, 1, 1, 32000000000000000, 32000000000000000 FROM {p}outbox_lane");
  start(&s, 1);
  WAIT_UNTIL(s.open_bytes > 0);
  for (int i = 1; i <= MESSAGES; i++) {
    enqueue(&s, "acme", 1, 100);
    trilha_relay_ring(s.relay);
    WAIT_UNTIL(s.accepted == i);
  }
  assert_in_range(s.open_bytes, 1, TRILHA_RELAY_BYTES_MAX / 2 + LARGE);
  end_hanging(&s);
  finish(&s, TENANTS + MESSAGES);
}

/* Both limits end reads inside a lane, and small messages follow the one that was left out. */
static void runs_of_mixed_sizes_arrive_once_and_in_order(void **state) {
  enum { DESTINATIONS = 4, SIZES = 6 };
  static const size_t sizes[SIZES] = {100, 600000, 600000, 60000, 100, 60000};
  scene s;
  open_scene(&s, *state, DESTINATIONS);
  trilha_producer_run(&s.producer, "BEGIN");
  for (int run = 0; run < RUNS; run++)
    for (int i = 0; i < SIZES; i++)
      enqueue_one(&s, "runs", (char[]){(char)('a' + run), '\0'}, sizes[(run + i) % SIZES]);
  trilha_producer_run(&s.producer, "COMMIT");
  start(&s, DESTINATIONS);
  finish(&s, DESTINATIONS * RUNS * SIZES);
  assert_int_equal(s.disorders, 0);
}

static trilha_status count_bytes(void *user, const trilha_outbox_row *row, trilha_error *err) {
  *(int64_t *)user += (int64_t)row->payload.size;
  return TRILHA_OK;
}

static void a_fetch_ends_with_the_message_that_reaches_its_limit(void **state) {
  enum { MESSAGES = 4 };
  static const int64_t limits[] = {1, LARGE, LARGE + 1, INT64_MAX}, read[] = {1, 1, 2, MESSAGES};
  const trilha_claim claim = {.destination = TRILHA_TEXT("a"),
                              .owner = TRILHA_TEXT("test"),
                              .after = TRILHA_TEXT(""),
                              .lanes = MESSAGES,
                              .lease_ms = 600000};
  scene s;
  open_scene(&s, *state, 1);
  enqueue(&s, "acme", MESSAGES, LARGE);
  trilha_outbox *outbox = trilha_producer_outbox(*state);
  trilha_outbox_store *store = outbox->store;
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_lane_lease leases[MESSAGES];
  size_t count = 0;
  trilha_text after;
  CHECKED(store->op->claim(store, &claim, &arena, leases, &count, &after, error));
  for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
    int64_t bytes = 0;
    const trilha_fetch_limits asked = {.run = 16, .run_bytes = MIB, .bytes = limits[i]};
    CHECKED(store->op->fetch(store, claim.destination, leases, count, asked, &arena, count_bytes, &bytes, error));
    assert_int_equal(bytes, read[i] * LARGE);
  }
  trilha_outbox_close(outbox);
  trilha_producer_close(&s.producer);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_fetch_ends_with_the_message_that_reaches_its_limit),
      TEST(large_messages_behind_small_ones_stay_within_the_bound),
      TEST(and_so_they_do_for_sixteen_destinations),
      TEST(runs_of_mixed_sizes_arrive_once_and_in_order),
      TEST(slow_destinations_leave_the_last_one_its_largest_messages),
      TEST(a_slow_tenant_leaves_the_others_their_large_and_small_messages),
      TEST(many_tenants_that_are_known_to_hang_leave_the_others_their_messages),
  };
  return cmocka_run_group_tests_name("relay memory", tests, NULL, NULL);
}
