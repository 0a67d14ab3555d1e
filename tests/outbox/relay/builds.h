/* relay tests: builds that declare handlers, and relays that note their calls. */
#ifndef TRILHA_TESTS_RELAY_BUILDS_H
#define TRILHA_TESTS_RELAY_BUILDS_H

#include <stdatomic.h>

#include "outbox/declare.h"
#include "relay/handlers.h"
#include "relay/sending.h"
#include "support/cases.h"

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

enum { BUILDS_MAX = 12, ITEMS_MAX = 4, DESTINATIONS_MAX = 4, KEYS = 12 };

typedef struct build {
  trilha_declared items[ITEMS_MAX];
  size_t count;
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

  bool delivers_elsewhere, batches, notes_previous;
  const char *refused;                 /* the call that fails, as `calls` has it */
  trilha_status refusal;               /* and how */
  void (*during_call)(struct world *); /* of the next call */

  atomic_int replacements; /* that relays have asked for */

  pthread_mutex_t lock;
  trilha_buffer calls; /* "a:k1 b:k2[a>b] ": destination, key, sequence and the moves that are elsewhere */
} world;

typedef struct process {
  trilha_relay *relay;
  pthread_t thread;
} process;

static inline int setup(void **state) {
  const int failed = trilha_fixture_setup_outbox(state);
  world *w = calloc(1, sizeof *w);
  assert_non_null(w);
  *w = (world){.fixture = *state, .refusal = TRILHA_CONFLICT, .lock = PTHREAD_MUTEX_INITIALIZER};
  w->producer = trilha_producer_open(*state, true);
  w->outbox = trilha_producer_outbox(*state);
  CHECKED(trilha_outbox_route_remove(w->outbox, TRILHA_TEXT("*"), TRILHA_TEXT("everything"), error));
  *state = w;
  return failed;
}

static inline int teardown(void **state) {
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
static inline void keep_builds(const world *w) {
  const bool pg = trilha_test_store_is_postgres();
  for (const build *b = w->builds; b < w->builds + w->build_count; b++) {
    char sql[256];
    const char *far = pg ? "'9000-01-01'" : "200000000000000000";
    (void)snprintf(sql, sizeof sql, "UPDATE {p}outbox_build SET %s = %s WHERE build = '%.64s'",
                   pg ? "starts_until" : "starts_us", b->is_live ? far : "NULL", b->id);
    trilha_producer_run(&w->producer, sql);
  }
}

static inline trilha_text declare_items(world *w, const build *b) {
  const trilha_declaration declaration = {.items = b->items, .count = b->count};
  trilha_declared_result result;
  CHECKED(trilha_outbox_declare(w->outbox, &declaration, &w->arena, &result, error));
  return result.build;
}

static inline build *declare(world *w, const trilha_declared *items, size_t count) {
  build *b = &w->builds[w->build_count++];
  *b = (build){.count = count, .is_live = true};
  memcpy(b->items, items, count * sizeof *items);
  b->id = declare_items(w, b).data;
  keep_builds(w);
  return b;
}

/* Another replica of `survivor` starts, and so the outbox notices at once. */
static inline void end_build(world *w, build *ended, const build *survivor) {
  ended->is_live = false;
  keep_builds(w);
  if (survivor != NULL) (void)declare_items(w, survivor);
  keep_builds(w);
}

static inline void add_route(const world *w, const char *to) {
  CHECKED(trilha_outbox_route_add(w->outbox, TRILHA_TEXT(PLACED), trilha_text_of(to), error));
}

static inline void remove_route(const world *w, const char *to) {
  CHECKED(trilha_outbox_route_remove(w->outbox, TRILHA_TEXT(PLACED), trilha_text_of(to), error));
}

/* SQLite's clock may give a message the millisecond in which a step began. */
static inline void await_next_millisecond(void) {
  const int64_t begun_us = trilha_clock_wall_us();
  WAIT_UNTIL(trilha_clock_wall_us() > begun_us + 1000);
}

static inline trilha_enqueued enqueue_in(const trilha_producer *producer, const char *type, const char *key) {
  trilha_message message = trilha_producer_message("acme", key);
  trilha_enqueued enqueued;
  message.message_type = trilha_text_of(type);
  CHECKED(trilha_producer_enqueue(producer, &message, &enqueued, error));
  return enqueued;
}

static inline trilha_enqueued enqueue(const world *w, const char *type, const char *key) {
  await_next_millisecond();
  trilha_producer_run(&w->producer, trilha_test_store_is_postgres() ? "BEGIN" : "BEGIN IMMEDIATE");
  const trilha_enqueued enqueued = enqueue_in(&w->producer, type, key);
  trilha_producer_run(&w->producer, "COMMIT");
  return enqueued;
}

/* --- relays ------------------------------------------------------------------------------------------------------- */

static inline trilha_status note_call(world *w, const trilha_envelope *e, trilha_text elsewhere) {
  char call[64];
  (void)snprintf(call, sizeof call, "%c:%.*s%lld", e->destination.size > 1 ? 'o' : e->destination.data[0],
                 (int)e->aggregate_key.size, e->aggregate_key.data, (long long)e->aggregate_sequence);
  if (w->refused != NULL && strcmp(w->refused, call) == 0) return w->refusal;
  pthread_mutex_lock(&w->lock);
  trilha_buffer_add_string(&w->calls, call);
  const bool is_owed = elsewhere.data != NULL && strstr(elsewhere.data, "\na-send-mail-") != NULL;
  if (is_owed) elsewhere = TRILHA_TEXT("owed");
  if (call[0] == 'o') elsewhere = trilha_text_is(elsewhere, OWN_NAME) ? (trilha_text){0} : TRILHA_TEXT("not owed");
  if (w->notes_previous) trilha_buffer_add_format(&w->calls, "<%lld", (long long)e->previous_sequence);
  if (elsewhere.data != NULL) trilha_buffer_add_format(&w->calls, "[%.*s]", (int)elsewhere.size, elsewhere.data);
  trilha_buffer_add_char(&w->calls, ' ');
  pthread_mutex_unlock(&w->lock);
  return TRILHA_OK;
}

static inline void begin_call(void *user, const trilha_envelope *envelope, trilha_sending *sending) {
  world *w = user;
  void (*during)(world *) = w->during_call;
  if (during != NULL) {
    w->during_call = NULL;
    during(w);
  }
  const trilha_status status = note_call(w, envelope, trilha_sending_elsewhere(sending));
  trilha_sending_done(sending, &(trilha_send_result){.status = status});
}

static inline trilha_status send_one(void *user, const trilha_envelope *envelope, trilha_error *error) {
  return note_call(user, envelope, (trilha_text){0});
}

static inline trilha_status send_all(void *user, const trilha_envelope *envelopes, size_t count, trilha_error *error) {
  for (size_t i = 0; i < count; i++) (void)send_one(user, &envelopes[i], error);
  return TRILHA_OK;
}

static inline size_t capacity(void *user, int64_t *ret_again_ms) {
  *ret_again_ms = 0;
  return TRILHA_RELAY_HANDLER_CLAIM;
}

static inline bool count_replacement(void *user) {
  atomic_fetch_add(&((world *)user)->replacements, 1);
  return true;
}

/* Without a build it is a plain relay, and else a hosted one. */
static inline trilha_relay *new_relay(world *w, const build *b, const char *destinations, bool once) {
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
  CHECKED(trilha_relay_set_build(relay, trilha_text_of(b->id), (trilha_relay_replacer){count_replacement, w}, error));
  if (w->delivers_elsewhere) trilha_relay_deliver_elsewhere(relay);
  return relay;
}

/* Delivers what is due, and returns the accepted calls. */
static inline const char *deliver(world *w, const build *b, const char *destinations) {
  trilha_relay *relay = new_relay(w, b, destinations, true);
  trilha_buffer_clear(&w->calls);
  CHECKED(trilha_relay_run(relay, error));
  trilha_relay_free(relay);
  keep_builds(w);
  return trilha_buffer_text(&w->calls).data;
}

static inline process start(world *w, const build *b, const char *destinations) {
  process p = {.relay = new_relay(w, b, destinations, false)};
  assert_int_equal(pthread_create(&p.thread, NULL, run_relay, p.relay), 0);
  return p;
}

static inline void stop(process p) {
  trilha_relay_stop(p.relay);
  pthread_join(p.thread, NULL);
  trilha_relay_free(p.relay);
}

static inline int64_t count(const world *w, const char *rows) {
  char sql[256];
  (void)snprintf(sql, sizeof sql, "SELECT count(*) FROM {p}%s", rows);
  return trilha_producer_count(&w->producer, sql);
}

/* Asserts that one lane waits, and makes its pause so long that only a wake-up ends it. */
static inline void assert_one_waits(const world *w) {
  assert_int_equal(count(w, "outbox_lane WHERE error_code = 'HANDLER_MOVING' AND state = 'R' AND attempts = 0"), 1);
  trilha_producer_run(&w->producer,
                      trilha_test_store_is_postgres()
                          ? "UPDATE {p}outbox_lane SET due_at = '9000-01-01' WHERE error_code = 'HANDLER_MOVING'"
                          : "UPDATE {p}outbox_lane SET due_us = 2e17 WHERE error_code = 'HANDLER_MOVING'");
}

static inline trilha_outbox_operation operation_on(const trilha_enqueued *message, const char *at) {
  return (trilha_outbox_operation){.message_id = trilha_text_of(message->message_id),
                                   .destination = trilha_text_of(at),
                                   .user = TRILHA_TEXT("ana"),
                                   .reason = TRILHA_TEXT("fixed"),
                                   .override_reconciliation = true};
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

#endif
