/* bus: who is called, when, and by whom, while many threads publish, come and go: a whole bus over a store in memory,
 * so that the races of a turn are met thousands of times a second. What handlers write here has no lock of its own: a
 * colony's turn is one, and the thread sanitizer sees where it is not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <pthread.h>
#include <stdatomic.h>

#include "base/error.h"
#include "bus/deliver.h"
#include "store/delivery.h"

enum {
  PUBLISHERS = 4,
  BATCHERS = 1,
  GUESTS = 3,
  REDELIVERERS = 1,
  THREADS = PUBLISHERS + BATCHERS + GUESTS + REDELIVERERS,
  ROUNDS = 1500, /* of each publisher */
  BATCH = 4,
  COLONIES = 3,
  TYPES = 2,
  EVENTS_MAX = 1 << 16,
  REFUSED_EACH = 97, /* batches of which the store refuses one, and one of which it does not say whether it is stored */
  FAILS_EACH = 7,
  ANSWERS_EACH = 5
};
static const char *const colonies[COLONIES] = {"D-1", "D-2", "D-3"};
static const char *const types[TYPES] = {"teste.a", "teste.b"};

/* cmocka's assertions jump: not on threads of the test's own. */
#define MUST(condition)                                   \
  do {                                                    \
    if (!(condition)) {                                   \
      print_error("line %d: %s\n", __LINE__, #condition); \
      abort();                                            \
    }                                                     \
  } while (0)

/* --- a store in memory ------------------------------------------------------------------------------------------ */

typedef struct memory_store {
  trilha_store store; /* first */
  int64_t calls, next;
  unsigned char type[EVENTS_MAX]; /* of each event that the store says it has, and 1 */
  _Atomic int64_t letters;
} memory_store;

static unsigned type_of(trilha_text tipo) {
  return trilha_text_is(tipo, types[0]) ? 0 : 1;
}

/* The event log lets in one at a time. */
static trilha_status append(trilha_store *store, const trilha_event_row *rows, size_t count, trilha_deadline deadline,
                            trilha_arena *arena, trilha_append_result *results, int64_t *ret_revision,
                            trilha_error *err) {
  (void)deadline, (void)arena;
  memory_store *s = (memory_store *)(void *)store;
  const int64_t call = ++s->calls;
  *ret_revision = 1;
  if (call % REFUSED_EACH == 0) return trilha_error_set(err, TRILHA_UNAVAILABLE, "REFUSED", "the test asked for it");
  for (size_t i = 0; i < count; i++) {
    results[i] = (trilha_append_result){.stored = true, .row = rows[i]};
    results[i].row.sequence_number = ++s->next;
    MUST(s->next < EVENTS_MAX);
    if (call % REFUSED_EACH != 1) s->type[s->next] = (unsigned char)(1 + type_of(rows[i].tipo));
  }
  if (call % REFUSED_EACH != 1) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_OUTCOME_UNKNOWN, "UNKNOWN", "the test asked for it");
}

static trilha_status revision(trilha_store *store, trilha_deadline deadline, int64_t *ret_revision, trilha_error *err) {
  (void)store, (void)deadline, (void)err;
  *ret_revision = 1;
  return TRILHA_OK;
}

static trilha_status read_type(trilha_store *store, trilha_text tipo, trilha_text versao, trilha_deadline deadline,
                               trilha_type_visit visit, void *user, trilha_error *err) {
  (void)store, (void)versao, (void)deadline;
  trilha_status status = TRILHA_OK;
  for (int i = 0; i < TYPES && status == TRILHA_OK; i++) {
    if (!trilha_text_is(tipo, types[i])) continue;
    const trilha_type_row row = {
        .tipo = trilha_text_of(types[i]),
        .versao = TRILHA_TEXT("1.0.0"),
        .status = TRILHA_TEXT("ativo"),
        .schema = TRILHA_TEXT("{\"type\":\"object\",\"properties\":{\"n\":{\"type\":\"number\",\"x-redacao\":"
                              "\"manter\"}},\"additionalProperties\":false}")};
    status = visit(user, &row, err);
  }
  return status;
}

static trilha_status keep_letter(trilha_store *store, const trilha_failure *failure, int64_t max_attempts,
                                 trilha_deadline deadline, int64_t *ret_attempts, trilha_error *err) {
  (void)failure, (void)max_attempts, (void)deadline, (void)err;
  atomic_fetch_add(&((memory_store *)(void *)store)->letters, 1);
  *ret_attempts = 1;
  return TRILHA_OK;
}

static const trilha_store_operations operations = {
    .append = append, .registry_revision = revision, .type_read = read_type};
static const trilha_delivery_operations letters = {.dead_letter_fail = keep_letter};

/* --- the bus ------------------------------------------------------------------------------------------------------ */

/* What a colony's turn guards. */
typedef struct guarded {
  bool busy;
  int64_t last, failed, succeeded;
} guarded;

typedef struct world {
  memory_store store;
  trilha_registry *registry;
  trilha_eventlog *log;
  trilha_deadletter *deadletter;
  trilha_telemetry *telemetry;
  trilha_bus *bus;
  guarded colonies[COLONIES];
  atomic_bool over;
} world;

static int setup(void **state) {
  static const trilha_diagnostics silent;
  world *w = calloc(1, sizeof *w);
  assert_non_null(w);
  w->store.store = (trilha_store){&operations, &letters};
  assert_int_equal(trilha_registry_new(&w->store.store, 3600000, &silent, &w->registry, NULL), TRILHA_OK);
  assert_int_equal(trilha_eventlog_new(&w->store.store, 0, 3600000, &silent, &w->log, NULL), TRILHA_OK);
  assert_int_equal(trilha_deadletter_new(&w->store.store, &silent, 0, 0, &w->deadletter, NULL), TRILHA_OK);
  assert_int_equal(trilha_telemetry_new(16, &w->telemetry, NULL), TRILHA_OK);
  assert_int_equal(trilha_bus_new(w->log, w->registry, NULL, w->deadletter, w->telemetry, &silent, &w->bus, NULL),
                   TRILHA_OK);
  *state = w;
  return 0;
}

static int teardown(void **state) {
  world *w = *state;
  trilha_bus_free(w->bus);
  trilha_telemetry_free(w->telemetry);
  trilha_deadletter_free(w->deadletter);
  trilha_eventlog_free(w->log);
  trilha_registry_free(w->registry);
  free(w);
  return 0;
}

/* --- listeners ------------------------------------------------------------------------------------------------------
 */

typedef struct listener {
  world *world;
  unsigned colony, type;
  bool fails, answers;
  size_t count;
  unsigned char heard[EVENTS_MAX]; /* how often */
  bool gone;                       /* unsubscribed */
} listener;

static trilha_publication publication_of(unsigned type) {
  return (trilha_publication){
      .tipo = trilha_text_of(types[type]), .origem = TRILHA_TEXT("D-1"), .payload = TRILHA_TEXT("{\"n\":1}")};
}

static trilha_status hear(void *user, const trilha_event *event, trilha_delivery *delivery) {
  listener *l = user;
  guarded *c = &l->world->colonies[l->colony];
  const int64_t sequence = event->sequence_number;
  bool fails = false;
  MUST(!l->gone);
  MUST(!c->busy);
  c->busy = true;
  if (event->payload_estado == TRILHA_PAYLOAD_COMPLETO) { /* not one that is redelivered */
    MUST(sequence >= c->last);
    c->last = sequence;
    MUST(type_of(trilha_text_of(event->tipo)) == l->type);
    MUST(l->heard[sequence]++ == 0);
    l->count++;
    fails = l->fails && sequence % FAILS_EACH == 0;
  }
  if (l->answers && l->type == 0 && sequence % ANSWERS_EACH == 0) {
    const trilha_publication p = publication_of(1);
    trilha_publish_result result;
    (void)!trilha_delivery_publish(delivery, &p, &result, NULL);
    trilha_bus_result_done(&result);
  }
  *(fails ? &c->failed : &c->succeeded) += 1;
  c->busy = false;
  return fails ? TRILHA_INTERNAL : TRILHA_OK;
}

static listener *listener_new(world *w, unsigned colony, unsigned type, int64_t *ret_id) {
  listener *l = calloc(1, sizeof *l);
  MUST(l != NULL);
  l->world = w;
  l->colony = colony;
  l->type = type;
  const trilha_subscription s = {
      .tipo = trilha_text_of(types[type]), .colonia = trilha_text_of(colonies[colony]), .handler = hear, .user = l};
  MUST(trilha_bus_subscribe(w->bus, &s, ret_id, NULL) == TRILHA_OK);
  return l;
}

/* --- threads ---------------------------------------------------------------------------------------------------------
 */

static void *publish(void *user) {
  world *w = user;
  for (int i = 0; i < ROUNDS; i++) {
    const trilha_publication p = publication_of((unsigned)i % TYPES);
    trilha_publish_result result;
    (void)!trilha_bus_publish(w->bus, &p, 1, &result, NULL);
    trilha_bus_result_done(&result);
  }
  return NULL;
}

static void *publish_batches(void *user) {
  world *w = user;
  for (int i = 0; i < ROUNDS / BATCH; i++) {
    trilha_publication p[BATCH];
    trilha_publish_result results[BATCH];
    for (unsigned k = 0; k < BATCH; k++) p[k] = publication_of(k % TYPES);
    (void)!trilha_bus_publish(w->bus, p, BATCH, results, NULL);
    for (int k = 0; k < BATCH; k++) trilha_bus_result_done(&results[k]);
  }
  return NULL;
}

static void *redeliver(void *user) {
  world *w = user;
  const trilha_event event = {.sequence_number = 1,
                              .event_id = "00000000-0000-4000-8000-000000000001",
                              .tipo = types[0],
                              .payload = "{}",
                              .payload_size = 2,
                              .payload_estado = TRILHA_PAYLOAD_REDIGIDO};
  for (unsigned i = 0; !atomic_load(&w->over); i++) {
    trilha_outcome outcome;
    trilha_buffer name;
    trilha_buffer_init(&name, 0);
    MUST(trilha_bus_deliver_now(w->bus, trilha_text_of(colonies[i % COLONIES]), &event, 2, &outcome, &name, NULL) ==
         TRILHA_OK);
    MUST(outcome.success);
    trilha_outcome_done(&outcome);
    trilha_buffer_done(&name);
  }
  return NULL;
}

/* An event that its own listener heard, and all between the first and the last of its type. */
static void check_guest(const world *w, const listener *l, int64_t own) {
  int64_t first = 0, last = 0;
  size_t between = 0;
  if (own != 0) MUST(l->heard[own] == 1);
  if (l->count == 0) return;
  for (first = 1; l->heard[first] == 0;) first++;
  for (last = EVENTS_MAX - 1; l->heard[last] == 0;) last--;
  for (int64_t i = first; i <= last; i++) between += w->store.type[i] == l->type + 1;
  MUST(between == l->count);
}

/* Listens, publishes, leaves, and gives back at once what its handler used. */
static void *come_and_go(void *user) {
  world *w = user;
  for (unsigned i = 0; !atomic_load(&w->over); i++) {
    int64_t id = 0, own = 0;
    listener *l = listener_new(w, i % COLONIES, i % TYPES, &id);
    const trilha_publication p = publication_of(l->type);
    trilha_publish_result result;
    if (i % 4 == 0 && trilha_bus_publish(w->bus, &p, 1, &result, NULL) == TRILHA_OK)
      own = result.event->sequence_number;
    if (i % 4 == 0) trilha_bus_result_done(&result);
    MUST(trilha_bus_unsubscribe(w->bus, id, NULL) == TRILHA_OK);
    l->gone = true;
    check_guest(w, l, own);
    free(l);
  }
  return NULL;
}

/* --- the test
 * --------------------------------------------------------------------------------------------------------- */

static void expect_heard_once(const world *w, const listener *l) {
  for (int64_t i = 1; i < EVENTS_MAX; i++) assert_int_equal(l->heard[i], w->store.type[i] == l->type + 1);
}

static void expect_measured(const world *w) {
  trilha_measurements *m = malloc(sizeof *m);
  assert_non_null(m);
  trilha_telemetry_measurements(w->telemetry, m);
  assert_int_equal(m->colony_count, COLONIES);
  for (size_t i = 0; i < COLONIES; i++)
    for (size_t k = 0; k < COLONIES; k++)
      if (strcmp(m->colonies[k].name, colonies[i]) == 0) {
        assert_int_equal(m->colonies[k].succeeded.count, w->colonies[i].succeeded);
        assert_int_equal(m->colonies[k].failed.count, w->colonies[i].failed);
      }
  free(m);
}

static void every_event_reaches_who_listens_once_and_in_order_whoever_comes_and_goes(void **state) {
  world *w = *state;
  listener *residents[COLONIES][TYPES];
  pthread_t threads[THREADS];
  int64_t id = 0, failed = 0;
  for (unsigned c = 0; c < COLONIES; c++)
    for (unsigned t = 0; t < TYPES; t++) residents[c][t] = listener_new(w, c, t, &id);
  residents[0][0]->answers = true;
  residents[1][0]->fails = residents[1][1]->fails = true;
  for (int i = 0; i < THREADS; i++)
    assert_int_equal(pthread_create(&threads[i], NULL,
                                    i < PUBLISHERS                       ? publish
                                    : i < PUBLISHERS + BATCHERS          ? publish_batches
                                    : i < PUBLISHERS + BATCHERS + GUESTS ? come_and_go
                                                                         : redeliver,
                                    w),
                     0);
  for (int i = 0; i < THREADS; i++) {
    if (i == PUBLISHERS + BATCHERS) atomic_store(&w->over, true);
    pthread_join(threads[i], NULL);
  }
  for (int64_t i = 1; i < EVENTS_MAX; i++) failed += w->store.type[i] != 0 && i % FAILS_EACH == 0;
  assert_int_equal(w->store.letters, failed);
  expect_measured(w);
  for (unsigned c = 0; c < COLONIES; c++)
    for (unsigned t = 0; t < TYPES; t++) {
      expect_heard_once(w, residents[c][t]);
      free(residents[c][t]);
    }
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(
      every_event_reaches_who_listens_once_and_in_order_whoever_comes_and_goes, setup, teardown)};
  return cmocka_run_group_tests_name("turns", tests, NULL, NULL);
}
