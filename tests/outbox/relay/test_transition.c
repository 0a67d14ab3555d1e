/* relay: where and when a message runs while a deployment changes its handlers. */
#include "outbox/declare.h"
#include "relay/handlers.h"
#include "relay/sending.h"
#include "support/cases.h"
#include "trilha/delayed.h"
#include "trilha/inspect.h"

#define PLACED "order.placed"
#define PAID   "order.paid"

/* The destination for what Shop.SendMail is owed of "a". The tests call it o. */
#define OWN_NAME "a-send-mail-d1dd47"

#define ITEM(as, type, at, code, ...)                                                                                 \
  {                                                                                                                   \
    .role = TRILHA_ROLE_##as, .type_pattern = TRILHA_TEXT(type), .name = TRILHA_TEXT(at), .place = TRILHA_TEXT(code), \
    __VA_ARGS__                                                                                                       \
  }
#define HANDLER(type, at, code)        ITEM(HANDLER, type, at, code, )
#define MOVED(type, at, code, former)  ITEM(HANDLER, type, at, code, .formerly = TRILHA_TEXT(former))
#define LISTENER(at, code)             ITEM(LISTENER, PLACED, at, code, )
#define MOVED_LISTENER(at, code, from) ITEM(LISTENER, PLACED, at, code, .formerly = TRILHA_TEXT(from))
#define DECLARE(w, ...)                              \
  declare(w, (const trilha_declared[]){__VA_ARGS__}, \
          sizeof((const trilha_declared[]){__VA_ARGS__}) / sizeof(trilha_declared))

enum { BUILDS_MAX = 8, ITEMS_MAX = 4, DESTINATIONS_MAX = 4, KEYS = 12 };

typedef struct build {
  trilha_declared items[ITEMS_MAX];
  size_t count;
  trilha_text text;
  const char *id;
  bool is_live;
} build;

/* The destinations have names of one letter. */
typedef struct world {
  trilha_fixture *fixture;
  trilha_producer producer;
  trilha_outbox *outbox;
  trilha_arena arena;
  build builds[BUILDS_MAX];
  size_t build_count;

  bool delivers_elsewhere, batches;
  const char *refused;                 /* the call that fails, as `calls` has it */
  trilha_status refusal;               /* and how */
  void (*during_call)(struct world *); /* of the next call */

  pthread_mutex_t lock;
  trilha_buffer calls; /* "a:k1 b:k2[a>b] ": destination, key, sequence and the moves that are elsewhere */
} world;

typedef struct process {
  trilha_relay *relay;
  pthread_t thread;
} process;

static int setup(void **state) {
  const int failed = trilha_fixture_setup(state);
  world *w = calloc(1, sizeof *w);
  assert_non_null(w);
  *w = (world){.fixture = *state, .refusal = TRILHA_CONFLICT, .lock = PTHREAD_MUTEX_INITIALIZER};
  w->producer = trilha_producer_open(*state, true);
  w->outbox = trilha_producer_outbox(*state);
  CHECKED(trilha_outbox_route_remove(w->outbox, TRILHA_TEXT("*"), TRILHA_TEXT("everything"), error));
  *state = w;
  return failed;
}

static int teardown(void **state) {
  world *w = *state;
  trilha_outbox_close(w->outbox);
  trilha_producer_close(&w->producer);
  trilha_arena_done(&w->arena);
  trilha_buffer_done(&w->calls);
  *state = w->fixture;
  free(w);
  return trilha_fixture_teardown(state);
}

/* --- builds ------------------------------------------------------------------------------------------------------- */

/* A live build counts as starting for the whole test, so it needs no process. */
static void keep_builds(const world *w) {
  const bool pg = trilha_test_store_is_postgres();
  for (const build *b = w->builds; b < w->builds + w->build_count; b++) {
    char sql[256];
    const char *far = pg ? "'9000-01-01'" : "200000000000000000";
    (void)snprintf(sql, sizeof sql, "UPDATE {p}outbox_build SET %s = %s WHERE build = '%.64s'",
                   pg ? "starts_until" : "starts_us", b->is_live ? far : "NULL", b->id);
    trilha_producer_run(&w->producer, sql);
  }
}

static trilha_text declare_items(world *w, const build *b) {
  const trilha_declaration declaration = {.items = b->items, .count = b->count};
  trilha_declared_result result;
  CHECKED(trilha_outbox_declare(w->outbox, &declaration, &w->arena, &result, error));
  return result.build;
}

static build *declare(world *w, const trilha_declared *items, size_t count) {
  static const char member[] = "\"build\":\"";
  build *b = &w->builds[w->build_count++];
  *b = (build){.count = count, .is_live = true};
  memcpy(b->items, items, count * sizeof *items);
  b->text = declare_items(w, b);
  b->id = strstr(b->text.data, member) + strlen(member);
  keep_builds(w);
  return b;
}

/* Another replica of `survivor` starts, and so the outbox notices at once. */
static void end_build(world *w, build *ended, const build *survivor) {
  ended->is_live = false;
  keep_builds(w);
  if (survivor != NULL) (void)declare_items(w, survivor);
  keep_builds(w);
}

static void add_route(const world *w, const char *to) {
  CHECKED(trilha_outbox_route_add(w->outbox, TRILHA_TEXT(PLACED), trilha_text_of(to), error));
}

static void remove_route(const world *w, const char *to) {
  CHECKED(trilha_outbox_route_remove(w->outbox, TRILHA_TEXT(PLACED), trilha_text_of(to), error));
}

/* SQLite's clock may give a message the millisecond in which a step began. */
static void await_next_millisecond(void) {
  const int64_t begun_us = trilha_clock_wall_us();
  WAIT_UNTIL(trilha_clock_wall_us() > begun_us + 1000);
}

static trilha_enqueued enqueue_in(const trilha_producer *producer, const char *type, const char *key) {
  trilha_message message = trilha_producer_message("acme", key);
  trilha_enqueued enqueued;
  message.message_type = trilha_text_of(type);
  CHECKED(trilha_producer_enqueue(producer, &message, &enqueued, error));
  return enqueued;
}

static trilha_enqueued enqueue(const world *w, const char *type, const char *key) {
  await_next_millisecond();
  trilha_producer_run(&w->producer, trilha_test_store_is_postgres() ? "BEGIN" : "BEGIN IMMEDIATE");
  const trilha_enqueued enqueued = enqueue_in(&w->producer, type, key);
  trilha_producer_run(&w->producer, "COMMIT");
  return enqueued;
}

/* --- relays ------------------------------------------------------------------------------------------------------- */

static trilha_status note_call(world *w, const trilha_envelope *e, trilha_text elsewhere) {
  char call[64];
  (void)snprintf(call, sizeof call, "%c:%.*s%lld", e->destination.size > 1 ? 'o' : e->destination.data[0],
                 (int)e->aggregate_key.size, e->aggregate_key.data, (long long)e->aggregate_sequence);
  if (w->refused != NULL && strcmp(w->refused, call) == 0) return w->refusal;
  pthread_mutex_lock(&w->lock);
  trilha_buffer_add_string(&w->calls, call);
  const bool is_owed = elsewhere.data != NULL && strstr(elsewhere.data, "\na-send-mail-") != NULL;
  if (is_owed) elsewhere = TRILHA_TEXT("owed");
  if (call[0] == 'o') elsewhere = trilha_text_is(elsewhere, OWN_NAME) ? (trilha_text){0} : TRILHA_TEXT("not owed");
  if (elsewhere.data != NULL) trilha_buffer_add_format(&w->calls, "[%.*s]", (int)elsewhere.size, elsewhere.data);
  trilha_buffer_add_char(&w->calls, ' ');
  pthread_mutex_unlock(&w->lock);
  return TRILHA_OK;
}

static void begin_call(void *user, const trilha_envelope *envelope, trilha_sending *sending) {
  world *w = user;
  void (*during)(world *) = w->during_call;
  if (during != NULL) {
    w->during_call = NULL;
    during(w);
  }
  const trilha_status status = note_call(w, envelope, trilha_sending_elsewhere(sending));
  trilha_sending_done(sending, &(trilha_send_result){.status = status});
}

static trilha_status send_one(void *user, const trilha_envelope *envelope, trilha_error *error) {
  return note_call(user, envelope, (trilha_text){0});
}

static trilha_status send_all(void *user, const trilha_envelope *envelopes, size_t count, trilha_error *error) {
  for (size_t i = 0; i < count; i++) (void)send_one(user, &envelopes[i], error);
  return TRILHA_OK;
}

static size_t capacity(void *user, int64_t *ret_again_ms) {
  *ret_again_ms = 0;
  return TRILHA_RELAY_HANDLER_CLAIM;
}

/* Without a build it is a plain relay, and else a hosted one. */
static trilha_relay *new_relay(world *w, const build *b, const char *destinations, bool once) {
  trilha_transport transports[DESTINATIONS_MAX];
  for (size_t i = 0; destinations[i] != '\0'; i++)
    transports[i] = (trilha_transport){
        .destination = destinations[i] == 'o' ? TRILHA_TEXT(OWN_NAME) : (trilha_text){&destinations[i], 1},
        .guarantee = TRILHA_GUARANTEE_DURABLE,
        .user = w,
        .begin = b != NULL ? begin_call : NULL,
        .capacity = b != NULL ? capacity : NULL,
        .send = b != NULL ? NULL : send_one,
        .send_batch = b == NULL && w->batches ? send_all : NULL};
  trilha_relay_options options = fast(w->fixture, transports, strlen(destinations));
  trilha_relay *relay = NULL;
  options.once = once;
  CHECKED(trilha_relay_new(&options, &relay, error));
  if (b == NULL) return relay;
  trilha_relay_host(relay, false);
  CHECKED(trilha_relay_set_build(relay, b->text, error));
  if (w->delivers_elsewhere) trilha_relay_deliver_elsewhere(relay);
  return relay;
}

/* Delivers what is due, and returns the accepted calls. */
static const char *deliver(world *w, const build *b, const char *destinations) {
  trilha_relay *relay = new_relay(w, b, destinations, true);
  trilha_buffer_clear(&w->calls);
  CHECKED(trilha_relay_run(relay, error));
  trilha_relay_free(relay);
  keep_builds(w);
  return trilha_buffer_text(&w->calls).data;
}

static process start(world *w, const build *b, const char *destinations) {
  process p = {.relay = new_relay(w, b, destinations, false)};
  assert_int_equal(pthread_create(&p.thread, NULL, run_relay, p.relay), 0);
  return p;
}

static void stop(process p) {
  trilha_relay_stop(p.relay);
  pthread_join(p.thread, NULL);
  trilha_relay_free(p.relay);
}

static int64_t count(const world *w, const char *rows) {
  char sql[256];
  (void)snprintf(sql, sizeof sql, "SELECT count(*) FROM {p}%s", rows);
  return trilha_producer_count(&w->producer, sql);
}

/* Asserts that one lane waits, and makes its pause so long that only a wake-up ends it. */
static void assert_one_waits(const world *w) {
  assert_int_equal(count(w, "outbox_lane WHERE error_code = 'HANDLER_MOVING' AND state = 'R' AND attempts = 0"), 1);
  trilha_producer_run(&w->producer,
                      trilha_test_store_is_postgres()
                          ? "UPDATE {p}outbox_lane SET due_at = '9000-01-01' WHERE error_code = 'HANDLER_MOVING'"
                          : "UPDATE {p}outbox_lane SET due_us = 2e17 WHERE error_code = 'HANDLER_MOVING'");
}

static trilha_outbox_operation operation_on(const trilha_enqueued *message, const char *at) {
  return (trilha_outbox_operation){.message_id = trilha_text_of(message->message_id),
                                   .destination = trilha_text_of(at),
                                   .user = TRILHA_TEXT("ana"),
                                   .reason = TRILHA_TEXT("fixed"),
                                   .override_reconciliation = true};
}

/* The handler had the name a, where k1 still waits, and is now b. */
static build *rename_with_backlog(world *w, trilha_enqueued *ret_waiting) {
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  const trilha_enqueued waiting = enqueue(w, PLACED, "k");
  if (ret_waiting != NULL) *ret_waiting = waiting;
  end_build(w, old, NULL);
  return DECLARE(w, MOVED(PLACED, "b", "Billing", "a"));
}

/* --- in order ----------------------------------------------------------------------------------------------------- */

static void a_message_waits_for_its_predecessor_at_the_former_name_and_holds_up_nothing_else(void **state) {
  world *w = *state;
  const build *b = rename_with_backlog(w, NULL);
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "z");
  assert_string_equal(deliver(w, b, "b"), "b:z1 ");
  assert_int_equal(count(w, "outbox_lane WHERE error_text LIKE 'a handler has moved%'"), 1);
  assert_one_waits(w);
  assert_int_equal(count(w, "outbox_attempt") + count(w, "outbox_tenant_breaker"), 0);
  assert_string_equal(deliver(w, b, "ba"), "a:k1 b:k2 ");
  assert_int_equal(count(w, "outbox_lane"), 0);
}

static void a_dead_predecessor_holds_its_follower_until_its_retry_succeeds(void **state) {
  world *w = *state;
  trilha_enqueued dead;
  const build *b = rename_with_backlog(w, &dead);
  enqueue(w, PLACED, "k");
  w->refused = "a:k1";
  assert_string_equal(deliver(w, b, "ab"), "");
  assert_one_waits(w);
  w->refused = NULL;
  const trilha_outbox_operation retry = operation_on(&dead, "a");
  CHECKED(trilha_outbox_retry(w->outbox, &retry, NULL, error));
  assert_string_equal(deliver(w, b, "a"), "a:k1 ");
  assert_string_equal(deliver(w, b, "b"), "b:k2 ");
}

static void discarding_the_predecessor_ends_the_wait(void **state) {
  world *w = *state;
  trilha_enqueued dead;
  const build *b = rename_with_backlog(w, &dead);
  enqueue(w, PLACED, "k");
  add_route(w, "a");
  enqueue(w, PLACED, "k"); /* so the lane at a outlives the discard */
  w->refused = "a:k1";
  assert_string_equal(deliver(w, b, "ab"), "");
  assert_one_waits(w);
  const trilha_outbox_operation discard = operation_on(&dead, "a");
  CHECKED(trilha_outbox_discard(w->outbox, &discard, NULL, error));
  assert_string_equal(deliver(w, b, "b"), "b:k2 b:k3 ");
  assert_string_equal(deliver(w, b, "a"), "");
}

static void deliver_at_a(world *w) {
  (void)deliver(w, NULL, "a");
}

static void a_predecessor_that_ends_before_the_pause_is_stored_is_not_missed(void **state) {
  world *w = *state;
  const build *b = rename_with_backlog(w, NULL);
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "z");
  w->during_call = deliver_at_a;
  assert_string_equal(deliver(w, b, "b"), "a:k1 b:z1 b:k2 ");
}

static void a_destination_that_is_renamed_keeps_the_order_across_its_types(void **state) {
  world *w = *state;
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"), HANDLER(PAID, "a", "Billing"));
  enqueue(w, PLACED, "k");
  enqueue(w, PAID, "z");
  end_build(w, old, NULL);
  const build *b = DECLARE(w, MOVED(PLACED, "b", "Billing", "a"), MOVED(PAID, "b", "Billing", "a"),
                           HANDLER("order.shipped", "b", "Billing"));
  enqueue(w, PAID, "k");
  enqueue(w, "order.shipped", "z");
  assert_string_equal(deliver(w, b, "b"), "");
  assert_string_equal(deliver(w, b, "a"), "a:k1 a:z1 ");
  assert_int_equal(strlen(deliver(w, b, "b")), strlen("b:k2 b:z2 "));
}

static void a_type_that_is_added_with_a_rename_keeps_the_order_beside_the_old_build(void **state) {
  world *w = *state;
  (void)DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  const build *b = DECLARE(w, MOVED(PLACED, "b", "Billing", "a"), HANDLER(PAID, "b", "Billing"));
  enqueue(w, PLACED, "k");
  enqueue(w, PAID, "k");
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, b, "b"), "");
  assert_string_equal(deliver(w, b, "a"), "a:k1 ");
  assert_string_equal(deliver(w, b, "ab"), "b:k2 a:k3 ");
}

static void a_type_that_is_added_after_a_reverted_rename_keeps_the_order(void **state) {
  world *w = *state;
  end_build(w, DECLARE(w, HANDLER(PLACED, "a", "Billing")), NULL);
  end_build(w, DECLARE(w, MOVED(PLACED, "b", "Billing", "a")), NULL);
  const build *b = DECLARE(w, HANDLER(PLACED, "a", "Billing"), HANDLER(PAID, "a", "Billing"));
  enqueue(w, PLACED, "k");
  enqueue(w, PAID, "k");
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, b, "a"), "");
  assert_string_equal(deliver(w, b, "b"), "b:k1 ");
  assert_string_equal(deliver(w, b, "ba"), "a:k2 b:k3 ");
}

static void a_pattern_moves_with_all_of_its_types(void **state) {
  world *w = *state;
  build *old = DECLARE(w, HANDLER("order.*", "a", "Billing"));
  enqueue(w, PLACED, "k");
  end_build(w, old, NULL);
  const build *b = DECLARE(w, MOVED("order.*", "b", "Billing", "a"));
  enqueue(w, PAID, "k");
  assert_string_equal(deliver(w, b, "b"), "");
  assert_string_equal(deliver(w, b, "ab"), "a:k1 b:k2 ");
}

static void a_chain_of_moves_that_returns_to_its_start_keeps_the_order(void **state) {
  world *w = *state;
  build *second = rename_with_backlog(w, NULL);
  enqueue(w, PLACED, "k");
  end_build(w, second, NULL);
  build *third = DECLARE(w, MOVED(PLACED, "c", "Billing", "b"));
  enqueue(w, PLACED, "k");
  end_build(w, third, NULL);
  const build *last = DECLARE(w, MOVED(PLACED, "a", "Billing", "c"));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, last, "cb"), "");
  assert_string_equal(deliver(w, last, "a"), "a:k1 ");
  assert_string_equal(deliver(w, last, "acb"), "b:k2 c:k3 a:k4 ");
}

static void a_rolled_back_build_follows_the_move(void **state) {
  world *w = *state;
  end_build(w, rename_with_backlog(w, NULL), NULL);
  const build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "b"), "");
  assert_string_equal(deliver(w, old, "ba"), "a:k1 b:k2 ");
}

static void a_producer_that_still_sees_the_old_route_does_not_overtake(void **state) {
  world *w = *state;
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  trilha_producer late = trilha_producer_open(w->fixture, false);
  trilha_producer_run(&late, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM {p}outbox_route");
  end_build(w, old, NULL);
  const build *b = DECLARE(w, MOVED(PLACED, "b", "Billing", "a"));
  enqueue_in(&late, PLACED, "k");
  trilha_producer_run(&late, "COMMIT");
  trilha_producer_close(&late);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, b, "b"), "");
  assert_one_waits(w);
  assert_string_equal(deliver(w, b, "ba"), "a:k1 b:k2 ");
}

static void a_later_message_at_the_former_name_waits_too(void **state) {
  world *w = *state;
  const build *b = rename_with_backlog(w, NULL);
  enqueue(w, PLACED, "k");
  add_route(w, "a");
  remove_route(w, "b");
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, b, "a"), "a:k1 ");
  assert_int_equal(count(w, "outbox_lane WHERE error_code = 'HANDLER_MOVING'"), 1);
  const process p = start(w, b, "ab");
  WAIT_UNTIL(count(w, "outbox_lane") == 0);
  stop(p);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:k1 b:k2 a:k3 ");
}

static void a_delayed_message_runs_where_the_handler_is_when_it_falls_due(void **state) {
  world *w = *state;
  const bool pg = trilha_test_store_is_postgres();
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  trilha_message message = trilha_producer_message("acme", "k");
  const trilha_delay delay = {.delay_ms = 1};
  trilha_delayed delayed;
  message.message_type = TRILHA_TEXT(PLACED);
  trilha_producer_run(&w->producer, "BEGIN");
  CHECKED(pg ? trilha_outbox_enqueue_delayed_postgres(w->producer.pg, "billing", &message, &delay, &delayed, error)
             : trilha_outbox_enqueue_delayed_sqlite(w->producer.db, "billing", &message, &delay, &delayed, error));
  trilha_producer_run(&w->producer, "COMMIT");
  enqueue(w, PLACED, "k");
  end_build(w, old, NULL);
  const build *b = DECLARE(w, MOVED(PLACED, "b", "Billing", "a"));
  await_next_millisecond();
  assert_string_equal(deliver(w, b, "ba"), "a:k1 b:k2 ");
}

/* --- once --------------------------------------------------------------------------------------------------------- */

/* k1 and k2 go to both names, and run at a. k3 and k4 go to both, and run at b. */
static build *route_to_both_names(world *w) {
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  build *b = DECLARE(w, MOVED(PLACED, "b", "Billing", "a"));
  add_route(w, "b");
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "k");
  end_build(w, old, b);
  add_route(w, "a");
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "k");
  return b;
}

static void a_message_that_reaches_both_names_runs_at_one(void **state) {
  world *w = *state;
  const build *b = route_to_both_names(w);
  assert_string_equal(deliver(w, b, "b"), "");
  assert_one_waits(w);
  assert_string_equal(deliver(w, b, "ab"), "a:k1 a:k2 b:k3 b:k4 ");
  assert_int_equal(count(w, "outbox_lane"), 0);
}

static void a_plain_relay_that_sends_batches_follows_the_move(void **state) {
  world *w = *state;
  route_to_both_names(w);
  w->batches = true;
  assert_string_equal(deliver(w, NULL, "b"), "");
  assert_string_equal(deliver(w, NULL, "ab"), "a:k1 a:k2 b:k3 b:k4 ");
  assert_int_equal(count(w, "outbox_lane"), 0);
}

static void a_host_can_ask_for_the_messages_whose_handlers_are_all_elsewhere(void **state) {
  world *w = *state;
  const build *b = route_to_both_names(w);
  w->delivers_elsewhere = true;
  assert_string_equal(deliver(w, b, "a"), "a:k1 a:k2 a:k3[a>b] a:k4[a>b] ");
  assert_string_equal(deliver(w, b, "b"), "b:k1[a>b] b:k2[a>b] b:k3 b:k4 ");
}

static void a_message_that_is_settled_without_a_call_does_not_close_a_breaker(void **state) {
  world *w = *state;
  const build *b = rename_with_backlog(w, NULL);
  w->refused = "a:k1";
  w->refusal = TRILHA_UNAVAILABLE;
  assert_string_equal(deliver(w, b, "a"), "");
  const char *failing = trilha_test_store_is_postgres() ? "outbox_breaker WHERE failing_since IS NOT NULL"
                                                        : "outbox_breaker WHERE failing_since_us IS NOT NULL";
  assert_int_equal(count(w, failing), 1);
  trilha_producer_run(&w->producer, "UPDATE {p}outbox_lane SET state = 'X'");
  add_route(w, "a");
  enqueue(w, PLACED, "z");
  assert_string_equal(deliver(w, b, "a"), "");
  assert_int_equal(count(w, "outbox_delivery"), 1);
  assert_int_equal(count(w, failing), 1);
}

static void a_handler_that_leaves_a_shared_destination_no_longer_holds_up_its_neighbour(void **state) {
  world *w = *state;
  add_route(w, "a");
  build *old = DECLARE(w, LISTENER("a", "Billing"), LISTENER("a", "Mail"));
  add_route(w, "b");
  const build *b = DECLARE(w, MOVED_LISTENER("b", "Billing", "a"), LISTENER("a", "Mail"));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, b, "b"), "");
  assert_string_equal(deliver(w, old, "a"), "a:k1 ");
  end_build(w, old, b);
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "k");
  w->refused = "b:k2";
  assert_string_equal(deliver(w, b, "ba"), "a:k2[a>b] a:k3[a>b] ");
}

static void a_build_that_was_forgotten_does_not_repeat_a_handler_that_has_moved(void **state) {
  world *w = *state;
  add_route(w, "a");
  build *frozen = DECLARE(w, LISTENER("a", "Billing"), LISTENER("a", "Mail"));
  end_build(w, frozen, NULL);
  add_route(w, "b");
  const build *b = DECLARE(w, MOVED_LISTENER("b", "Billing", "a"), LISTENER("a", "Mail"));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, frozen, "a"), "");
  assert_int_equal(count(w, "outbox_lane WHERE error_code = 'NO_HANDLER' AND attempts = 0"), 1);
  assert_string_equal(deliver(w, b, "b"), "b:k1 ");
  const process p = start(w, b, "a");
  WAIT_UNTIL(count(w, "outbox_lane") == 0);
  stop(p);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "b:k1 a:k1[a>b] ");
}

static void a_worker_with_unknown_handlers_at_the_new_destination_holds_the_step_back(void **state) {
  world *w = *state;
  add_route(w, "b");
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  const process unknown = start(w, NULL, "b");
  WAIT_UNTIL(count(w, "outbox_worker WHERE build = ''") == 1);
  trilha_producer_run(&w->producer, "CREATE TABLE kept AS SELECT * FROM {p}outbox_worker");
  stop(unknown);
  trilha_producer_run(&w->producer, "UPDATE kept SET build = NULL");
  trilha_producer_run(&w->producer, "INSERT INTO {p}outbox_worker SELECT * FROM kept");
  const build *b = DECLARE(w, MOVED(PLACED, "b", "Billing", "a"));
  end_build(w, old, b);
  assert_int_equal(count(w, "outbox_move_current WHERE destination_name = 'a'"), 1);
  trilha_producer_run(&w->producer, "DELETE FROM {p}outbox_worker");
  end_build(w, old, b);
  assert_int_equal(count(w, "outbox_move_current WHERE destination_name = 'b'"), 1);
}

static void a_message_that_is_read_while_its_step_begins_runs_once(void **state) {
  world *w = *state;
  add_route(w, "a");
  build *old = DECLARE(w, LISTENER("a", "Billing"), LISTENER("a", "Mail"));
  add_route(w, "b");
  const build *b = DECLARE(w, MOVED_LISTENER("b", "Billing", "a"), LISTENER("a", "Mail"));
  const process p = start(w, b, "a");
  WAIT_UNTIL(count(w, "outbox_worker") == 1);
  trilha_producer step = trilha_producer_open(w->fixture, false);
  char sql[256];
  (void)snprintf(sql, sizeof sql,
                 "BEGIN; UPDATE {p}outbox_build SET starts_until = NULL WHERE build = '%.64s'; "
                 "SELECT {p}outbox_follow_builds(false, true)",
                 old->id);
  trilha_producer_run(&step, sql);
  enqueue(w, PLACED, "k");
  WAIT_UNTIL(trilha_producer_count(&w->producer,
                                   "SELECT count(*) FROM pg_locks WHERE NOT granted AND "
                                   "relation = '{p}outbox_move'::regclass") > 0);
  trilha_producer_run(&step, "COMMIT");
  trilha_producer_close(&step);
  WAIT_UNTIL(count(w, "outbox_delivery") == 1);
  stop(p);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:k1[a>b] ");
  assert_string_equal(deliver(w, b, "b"), "b:k1 ");
}

static void a_lane_that_a_save_has_leased_waits_like_any_other(void **state) {
  world *w = *state;
  const build *b = rename_with_backlog(w, NULL);
  const process p = start(w, b, "b");
  char owner[64], sql[256], report[2048];
  int64_t lease_ms = 0;
  trilha_producer_run(&w->producer, "BEGIN");
  const trilha_enqueued saved = enqueue_in(&w->producer, PLACED, "k");
  WAIT_UNTIL((lease_ms = trilha_relay_reserve(p.relay, "b", saved.message_id, owner, sizeof owner)) > 0);
  (void)snprintf(sql, sizeof sql, "SELECT {p}outbox_try_lease('b', '%s', '%s', %lld)", saved.message_id, owner,
                 (long long)lease_ms);
  trilha_producer_text(&w->producer, sql, report, sizeof report);
  assert_string_not_equal(report, "");
  trilha_producer_run(&w->producer, "COMMIT");
  trilha_relay_end_reservation(p.relay, "b", saved.message_id, TRILHA_RESERVATION_COMMITTED, report);
  WAIT_UNTIL(count(w, "outbox_lane WHERE error_code = 'HANDLER_MOVING'") == 1);
  stop(p);
  assert_int_equal(w->calls.size, 0);
}

/* --- whole -------------------------------------------------------------------------------------------------------- */

static void a_message_is_left_to_the_build_that_has_more_handlers_for_it(void **state) {
  world *w = *state;
  add_route(w, "a");
  const build *old = DECLARE(w, LISTENER("a", "Billing"), HANDLER(PAID, "a", "Billing"));
  build *b = DECLARE(w, LISTENER("a", "Billing"), LISTENER("a", "Mail"), HANDLER(PAID, "a", "Billing"));
  enqueue(w, PAID, "k");
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "a"), "a:k1 ");
  assert_int_equal(count(w, "outbox_lane WHERE error_code = 'NO_HANDLER' AND attempts = 0"), 1);
  assert_int_equal(count(w, "outbox_tenant_breaker"), 0);
  const process p = start(w, b, "a");
  WAIT_UNTIL(count(w, "outbox_lane") == 0);
  stop(p);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:k1 a:k2 ");
  end_build(w, b, old);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "a"), "a:k3 ");
}

/* --- debts -------------------------------------------------------------------------------------------------------- */

#define BILLING LISTENER("a", "Billing")
#define MAIL    LISTENER("a", "Shop.SendMail")

/* Its relay runs and ends without a delivery. */
static void run_and_end(world *w, build *b, const build *survivor) {
  assert_string_equal(deliver(w, b, "z"), "");
  end_build(w, b, survivor);
}

static build *start_without_mail(world *w) {
  add_route(w, "a");
  CHECKED(trilha_outbox_route_add(w->outbox, TRILHA_TEXT("unused"), TRILHA_TEXT("z"), error));
  return DECLARE(w, BILLING);
}

/* k1 and k2 waited when the build with Mail ended. */
static const build *roll_back_with_backlog(world *w) {
  const build *old = start_without_mail(w);
  build *b = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "k");
  run_and_end(w, b, old);
  return old;
}

static trilha_status keep_owed(void *user, const trilha_route_obstacle *obstacle) {
  if (obstacle->kind == TRILHA_ROUTE_OWED || obstacle->kind == TRILHA_ROUTE_OWED_UNPLACED)
    trilha_buffer_add_format(user, "%.*s at %.*s", (int)obstacle->former.size, obstacle->former.data,
                             (int)obstacle->destination.size, obstacle->destination.data);
  return TRILHA_OK;
}

static void await_owed_finding(world *w, const build *b, const char *expected) {
  const process p = start(w, b, "z");
  WAIT_UNTIL(count(w, "outbox_worker WHERE build <> ''") == 1);
  TRILHA_BUFFER_SCOPED found = {0};
  CHECKED(trilha_inspect_route_obstacles(w->outbox, keep_owed, &found, error));
  assert_string_equal(trilha_buffer_text(&found).data, expected);
  stop(p);
  keep_builds(w);
}

static void a_returning_handler_gets_what_waited_at_its_end_before_newer_messages(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] a:k3 ");
  await_owed_finding(w, old, "Shop.SendMail at " OWN_NAME);

  const build *again = DECLARE(w, BILLING, MAIL);
  assert_non_null(strstr(again->text.data, "\"name\":\"" OWN_NAME "\""));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, again, "a"), "");
  assert_one_waits(w);
  assert_string_equal(deliver(w, again, "o"), "o:k1 o:k2 ");
  assert_string_equal(deliver(w, again, "a"), "a:k4 ");
  assert_int_equal(count(w, "outbox_debt"), 0);
}

static void a_handler_that_returns_before_its_messages_are_sent_gets_them_with_the_others(void **state) {
  world *w = *state;
  roll_back_with_backlog(w);
  assert_string_equal(deliver(w, DECLARE(w, BILLING, MAIL), "ao"), "a:k1 a:k2 ");
}

static void an_owed_message_waits_until_the_shared_destination_has_finished_it(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  w->refused = "a:k2";
  w->refusal = TRILHA_INVALID;
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] ");
  w->refused = NULL;
  const build *again = DECLARE(w, BILLING, MAIL);
  assert_string_equal(deliver(w, again, "o"), "o:k1 ");
  assert_one_waits(w);
  trilha_producer_run(&w->producer, trilha_test_store_is_postgres()
                                        ? "UPDATE {p}outbox_lane SET state = 'R', due_at = now() WHERE attempts > 0"
                                        : "UPDATE {p}outbox_lane SET state = 'R', due_us = 0 WHERE attempts > 0");
  assert_string_equal(deliver(w, again, "a"), "a:k2[owed] ");
  assert_string_equal(deliver(w, again, "o"), "o:k2 ");
}

static void a_second_rollback_adds_to_the_debt(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] a:k3 ");
  build *again = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, again, old);
  assert_string_equal(deliver(w, old, "a"), "a:k4[owed] ");
  assert_string_equal(deliver(w, DECLARE(w, BILLING, MAIL), "ao"), "o:k1 o:k2 o:k4 ");
}

static void a_debt_follows_a_renamed_class_and_never_a_renamed_neighbour(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[owed] ");
  assert_null(strstr(DECLARE(w, LISTENER("a", "Invoices"))->text.data, OWN_NAME));
  const build *again = DECLARE(w, LISTENER("a", "Invoices"), LISTENER("a", "Letters"));
  assert_non_null(strstr(again->text.data, "\"place\":\"Letters\",\"role\":\"listener\",\"move\":\"" OWN_NAME));
  assert_string_equal(deliver(w, again, "o"), "o:k1 o:k2 ");
}

static void a_build_that_was_taken_for_ended_neither_repeats_nor_overtakes_what_it_is_owed(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  build *b = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, b, old);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] ");
  enqueue(w, PLACED, "k");
  b->is_live = true;
  assert_string_equal(deliver(w, b, "a"), "");
  assert_one_waits(w);
  await_owed_finding(w, b, "Shop.SendMail at " OWN_NAME);
  const build *restarted = DECLARE(w, BILLING, MAIL);
  assert_string_equal(deliver(w, restarted, "o"), "o:k1 ");
  assert_string_equal(deliver(w, restarted, "a"), "a:k2 ");
}

static void a_build_that_starts_after_the_handlers_end_owes_it_too(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  build *b = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, b, DECLARE(w, HANDLER(PAID, "z", "Unrelated")));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, DECLARE(w, BILLING), "a"), "a:k1[owed] a:k2 ");
  assert_int_equal(count(w, "outbox_ended_listener"), 0);
}

static void a_handler_that_has_moved_is_owed_what_waited_at_its_former_destination(void **state) {
  world *w = *state;
  end_build(w, start_without_mail(w), NULL);
  build *added = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  add_route(w, "b");
  build *moved = DECLARE(w, BILLING, MOVED_LISTENER("b", "Shop.SendMail", "a"));
  run_and_end(w, added, moved);
  enqueue(w, PLACED, "k");
  const build *old = DECLARE(w, BILLING);
  run_and_end(w, moved, old);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] a:k2[a>b] ");
  const build *again = DECLARE(w, BILLING, MOVED_LISTENER("b", "Shop.SendMail", "a"));
  assert_string_equal(deliver(w, again, "b"), "");
  assert_one_waits(w);
  assert_int_equal(count(w, "outbox_lane"), 2);
}

static void nothing_is_owed_for_later_messages_a_retired_handler_a_failed_start_or_a_rename(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  build *b = DECLARE(w, BILLING, MAIL);
  assert_string_equal(deliver(w, b, "a"), "");
  enqueue(w, PLACED, "k");
  end_build(w, b, old);
  run_and_end(w, DECLARE(w, BILLING, ITEM(RETIRED, PLACED, "a", "Shop.SendMail", )), old);
  end_build(w, DECLARE(w, BILLING, LISTENER("a", "Failed")), old);
  run_and_end(w, DECLARE(w, LISTENER("a", "Invoices")), old);
  assert_int_equal(count(w, "outbox_debt") + count(w, "outbox_move") + count(w, "outbox_transition"), 0);
  assert_int_equal(count(w, "outbox_destination WHERE name LIKE 'a-%'"), 0);
}

static void discarding_the_owed_messages_ends_the_debt(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  build *b = DECLARE(w, BILLING, MAIL);
  const trilha_enqueued owed = enqueue(w, PLACED, "k");
  run_and_end(w, b, old);
  assert_string_equal(deliver(w, old, "a"), "a:k1[owed] ");
  const trilha_outbox_operation discard = operation_on(&owed, OWN_NAME);
  CHECKED(trilha_outbox_discard(w->outbox, &discard, NULL, error));
  await_owed_finding(w, old, "");
  assert_string_equal(deliver(w, old, "a"), "");
  assert_int_equal(count(w, "outbox_debt") + count(w, "outbox_transition"), 0);
}

static void without_a_free_destination_the_owed_messages_wait_where_they_are(void **state) {
  world *w = *state;
  const build *old = start_without_mail(w);
  for (int64_t i = count(w, "outbox_destination"); i < TRILHA_OUTBOX_DESTINATIONS_MAX; i++) {
    char name[16];
    (void)snprintf(name, sizeof name, "other-%d", (int)i);
    CHECKED(trilha_outbox_route_add(w->outbox, TRILHA_TEXT("unused"), trilha_text_of(name), error));
  }
  CHECKED(trilha_outbox_route_add(w->outbox, TRILHA_TEXT("unused"), TRILHA_TEXT("everything"), error));
  build *b = DECLARE(w, BILLING, MAIL);
  enqueue(w, PLACED, "k");
  run_and_end(w, b, old);
  assert_string_equal(deliver(w, old, "a"), "");
  await_owed_finding(w, old, "Shop.SendMail at a");
  const process p = start(w, DECLARE(w, BILLING, MAIL), "a");
  WAIT_UNTIL(count(w, "outbox_lane") == 0);
  stop(p);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:k1 ");
}

static void a_producer_that_holds_the_aggregate_only_delays_an_owed_message(void **state) {
  world *w = *state;
  const build *old = roll_back_with_backlog(w);
  trilha_producer other = trilha_producer_open(w->fixture, false);
  trilha_producer_run(&other, "BEGIN");
  enqueue_in(&other, PLACED, "k");
  const process p = start(w, old, "a");
  WAIT_UNTIL(count(w, "outbox_lane WHERE error_code = 'HANDLER_MOVING'") == 1);
  trilha_producer_run(&other, "COMMIT");
  WAIT_UNTIL(count(w, "outbox_lane WHERE head_sequence = 1 AND lease_token = 0") == 1 && count(w, "outbox_lane") == 1);
  stop(p);
  trilha_producer_close(&other);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:k1[owed] a:k2[owed] a:k3 ");
}

/* --- under traffic ------------------------------------------------------------------------------------------------ */

static void enqueue_round(const world *w) {
  for (int key = 0; key < KEYS; key++) enqueue(w, key % 3 == 0 ? PAID : PLACED, (char[]){(char)('m' + key), '\0'});
  for (int key = 0; key < KEYS; key++) enqueue(w, key % 2 == 0 ? PAID : PLACED, (char[]){(char)('m' + key), '\0'});
}

/* Each deployment first runs a replica that serves only the new name, so that messages wait there. */
static void renames_under_traffic_deliver_each_message_once_and_in_order(void **state) {
  world *w = *state;
  static const char *const names[] = {"a", "b", "c", "a"}, *const known[] = {"a", "ab", "abc", "abc"};
  int64_t rounds = 0, next[KEYS] = {0};
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"), HANDLER(PAID, "a", "Billing"));
  process running = start(w, old, "a");
  for (size_t i = 1; i < sizeof names / sizeof *names; i++, rounds += 4) {
    trilha_declared items[] = {HANDLER(PLACED, "", "Billing"), HANDLER(PAID, "", "Billing")};
    items[0].name = items[1].name = trilha_text_of(names[i]);
    items[0].formerly = items[1].formerly = trilha_text_of(names[i - 1]);
    build *b = declare(w, items, 2);
    const process first = start(w, b, names[i]);
    enqueue_round(w);
    stop(running);
    enqueue_round(w);
    end_build(w, old, b);
    add_route(w, names[i - 1]);
    enqueue_round(w);
    running = start(w, b, known[i]);
    enqueue_round(w);
    stop(first);
    old = b;
  }
  WAIT_UNTIL(count(w, "outbox_lane") == 0);
  stop(running);
  for (const char *call = trilha_buffer_text(&w->calls).data; *call != '\0'; call = strchr(call, ' ') + 1)
    assert_int_equal(strtoll(call + 3, NULL, 10), ++next[call[2] - 'm']);
  for (int key = 0; key < KEYS; key++) assert_int_equal(next[key], 2 * rounds);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_message_waits_for_its_predecessor_at_the_former_name_and_holds_up_nothing_else),
      TEST(a_dead_predecessor_holds_its_follower_until_its_retry_succeeds),
      TEST(discarding_the_predecessor_ends_the_wait),
      TEST(a_predecessor_that_ends_before_the_pause_is_stored_is_not_missed),
      TEST(a_destination_that_is_renamed_keeps_the_order_across_its_types),
      TEST(a_type_that_is_added_with_a_rename_keeps_the_order_beside_the_old_build),
      TEST(a_type_that_is_added_after_a_reverted_rename_keeps_the_order),
      TEST(a_pattern_moves_with_all_of_its_types),
      TEST(a_chain_of_moves_that_returns_to_its_start_keeps_the_order),
      TEST(a_rolled_back_build_follows_the_move),
      ON_POSTGRES(TEST(a_producer_that_still_sees_the_old_route_does_not_overtake)),
      TEST(a_later_message_at_the_former_name_waits_too),
      TEST(a_delayed_message_runs_where_the_handler_is_when_it_falls_due),
      TEST(a_message_that_reaches_both_names_runs_at_one),
      TEST(a_plain_relay_that_sends_batches_follows_the_move),
      TEST(a_host_can_ask_for_the_messages_whose_handlers_are_all_elsewhere),
      TEST(a_message_that_is_settled_without_a_call_does_not_close_a_breaker),
      TEST(a_handler_that_leaves_a_shared_destination_no_longer_holds_up_its_neighbour),
      TEST(a_build_that_was_forgotten_does_not_repeat_a_handler_that_has_moved),
      TEST(a_worker_with_unknown_handlers_at_the_new_destination_holds_the_step_back),
      ON_POSTGRES(TEST(a_message_that_is_read_while_its_step_begins_runs_once)),
      ON_POSTGRES(TEST(a_lane_that_a_save_has_leased_waits_like_any_other)),
      TEST(a_message_is_left_to_the_build_that_has_more_handlers_for_it),
      TEST(a_returning_handler_gets_what_waited_at_its_end_before_newer_messages),
      TEST(a_handler_that_returns_before_its_messages_are_sent_gets_them_with_the_others),
      TEST(an_owed_message_waits_until_the_shared_destination_has_finished_it),
      TEST(a_second_rollback_adds_to_the_debt),
      TEST(a_debt_follows_a_renamed_class_and_never_a_renamed_neighbour),
      TEST(a_build_that_was_taken_for_ended_neither_repeats_nor_overtakes_what_it_is_owed),
      TEST(a_build_that_starts_after_the_handlers_end_owes_it_too),
      TEST(a_handler_that_has_moved_is_owed_what_waited_at_its_former_destination),
      TEST(nothing_is_owed_for_later_messages_a_retired_handler_a_failed_start_or_a_rename),
      TEST(discarding_the_owed_messages_ends_the_debt),
      TEST(without_a_free_destination_the_owed_messages_wait_where_they_are),
      ON_POSTGRES(TEST(a_producer_that_holds_the_aggregate_only_delays_an_owed_message)),
      TEST(renames_under_traffic_deliver_each_message_once_and_in_order),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
