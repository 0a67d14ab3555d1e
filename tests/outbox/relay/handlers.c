/* tests/outbox/relay/handlers: see handlers.h. */
#include "relay/handlers.h"

#include "base/error.h"
#include "relay/sending.h"

static handlers *handlers_of(const trilha_outbox_store *store) {
  const union {
    const trilha_outbox_operations *first_member;
    handlers *whole;
  } address = {store->op};
  return address.whole;
}

static trilha_status claim(trilha_outbox_store *store, const trilha_claim *asked, trilha_arena *arena,
                           trilha_lane_lease *leases, size_t *ret_count, trilha_text *ret_after, trilha_error *err) {
  handlers *h = handlers_of(store);
  h->claims += trilha_text_is(asked->destination, "everything");
  return h->real->claim(store, asked, arena, leases, ret_count, ret_after, err);
}

static trilha_status fetch(trilha_outbox_store *store, trilha_text to, const trilha_lane_lease *leases, size_t count,
                           trilha_fetch_limits limits, trilha_arena *arena, trilha_outbox_row_visit visit, void *user,
                           trilha_error *err) {
  handlers *h = handlers_of(store);
  h->claimed_lanes += (int)count;
  return h->real->fetch(store, to, leases, count, limits, arena, visit, user, err);
}

static trilha_status read_saved_lane(trilha_outbox_store *store, trilha_saved_lane *lane, trilha_arena *arena,
                                     trilha_error *err) {
  handlers *h = handlers_of(store);
  if (h->saved_reads++ < h->failing_reads) return trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "unreachable");
  return h->real->read_saved_lane(store, lane, arena, err);
}

static trilha_status settle(trilha_outbox_store *store, trilha_text to, trilha_lane_outcome *outcomes, size_t count,
                            trilha_breaker_set *set, trilha_error *err) {
  handlers *h = handlers_of(store);
  h->settlements++;
  h->settled_lanes += (int)count;
  return h->real->settle(store, to, outcomes, count, set, err);
}

/* The worker calls it before every claim. */
static size_t capacity(void *user, int64_t *ret_again_ms) {
  handlers *h = user;
  trilha_relay_worker *worker = h->relay->workers;
  if (worker->store->op != &h->counted) {
    h->real = worker->store->op;
    h->counted = *h->real;
    h->counted.claim = claim;
    h->counted.fetch = fetch;
    h->counted.settle = settle;
    if (h->real->read_saved_lane != NULL) h->counted.read_saved_lane = read_saved_lane;
    worker->store->op = &h->counted;
  }
  h->looks++;
  for (; h->stalls; trilha_clock_sleep_ms(2)) h->has_stalled = true;
  worker->rounds->batching.until_ns = INT64_MAX;
  *ret_again_ms = 0;
  return TRILHA_RELAY_HANDLER_CLAIM;
}

static void call(void *user, const trilha_envelope *envelope, trilha_sending *sending) {
  handlers *h = user;
  trilha_sending_set_queued(sending, true);
  h->calls[h->begun] = sending;
  h->begun++;
}

int handlers_setup(void **state) {
  const int failed = trilha_fixture_setup_outbox(state);
  handlers *h = calloc(1, sizeof *h);
  assert_non_null(h);
  h->fixture = *state;
  h->producer = trilha_producer_open(*state, true);
  h->options = (trilha_relay_options){
      .outbox = fast(*state, NULL, 0).outbox, .lanes = 128, .margin_ms = 600000, .lease_ms = 3600000};
  *state = h;
  return failed;
}

int handlers_teardown(void **state) {
  handlers *h = *state;
  if (h->relay != NULL) handlers_stop(h);
  trilha_producer_close(&h->producer);
  *state = h->fixture;
  free(h);
  return trilha_fixture_teardown(state);
}

static void *work(void *user) {
  handlers *h = user;
  run_relay(h->relay);
  h->has_ended = true;
  return NULL;
}

void handlers_start(handlers *h) {
  const trilha_transport first = {.destination = TRILHA_TEXT("everything"),
                                  .guarantee = TRILHA_GUARANTEE_DURABLE,
                                  .user = h,
                                  .begin = call,
                                  .capacity = capacity};
  trilha_transport transports[] = {first, first};
  transports[1].destination = TRILHA_TEXT("second");
  trilha_relay_options options = h->options;
  options.transports = transports;
  options.transport_count = 2;
  assert_int_equal(trilha_relay_new(&options, &h->relay, NULL), TRILHA_OK);
  assert_int_equal(trilha_relay_set_limits(h->relay, &h->limits, NULL), TRILHA_OK);
  trilha_relay_host(h->relay, false);
  h->has_ended = false;
  assert_int_equal(pthread_create(&h->thread, NULL, work, h), 0);
}

static bool end_open_calls(handlers *h) {
  while (h->ended < h->begun) handlers_end(h, TRILHA_OK);
  return h->has_ended;
}

void handlers_stop(handlers *h) {
  trilha_relay_stop(h->relay);
  h->stalls = false;
  WAIT_UNTIL(end_open_calls(h));
  pthread_join(h->thread, NULL);
  trilha_relay_free(h->relay);
  h->relay = NULL;
}

const trilha_envelope *handlers_next(const handlers *h) {
  WAIT_UNTIL(h->begun > h->ended);
  return &h->calls[h->ended]->envelope;
}

void handlers_end(handlers *h, trilha_status status) {
  (void)handlers_next(h);
  trilha_sending_done(h->calls[h->ended++], &(trilha_send_result){.status = status});
}

int64_t handlers_lanes(const handlers *h, const char *condition) {
  char sql[256];
  (void)snprintf(sql, sizeof sql, "SELECT count(*) FROM {p}outbox_lane WHERE %s", condition);
  return trilha_producer_count(&h->producer, sql);
}
