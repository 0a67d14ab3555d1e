/* outbox tests: builds that declare handlers, and their heartbeats. */
#ifndef TRILHA_TESTS_OUTBOX_DECLARING_H
#define TRILHA_TESTS_OUTBOX_DECLARING_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "outbox/declare.h"
#include "outbox/outbox.h"
#include "outbox/producer.h"
#include "store/operator.h"
#include "support/cases.h"

#define ITEM(role_, name_, place_, ...)                                                           \
  {                                                                                               \
    .role = TRILHA_ROLE_##role_, .type_pattern = TRILHA_TEXT("paid"), .name = TRILHA_TEXT(name_), \
    .place = TRILHA_TEXT(place_), __VA_ARGS__                                                     \
  }
#define FORMERLY(name) .formerly = TRILHA_TEXT(name)
#define WAS(place)     .former_place = TRILHA_TEXT(place)
#define INBOX(module)  .inbox = TRILHA_TEXT(module)
#define ITEMS(...) \
  .items = (trilha_declared[]){__VA_ARGS__}, .count = sizeof((trilha_declared[]){__VA_ARGS__}) / sizeof(trilha_declared)
#define BUILD(...) (&(trilha_declaration){ITEMS(__VA_ARGS__), .former_line = "formerly: '{}'"})

typedef struct world {
  trilha_producer p;
  trilha_outbox *outbox;
  trilha_arena arena;
} world;

static inline world begin(void **state) {
  world w = {.p = trilha_producer_open(*state, true), .outbox = trilha_producer_outbox(*state)};
  trilha_producer_run(&w.p, "DELETE FROM {p}outbox_route");
  return w;
}

static inline void end(world *w) {
  trilha_arena_done(&w->arena);
  trilha_outbox_close(w->outbox);
  trilha_producer_close(&w->p);
}

#define CHECK(call)                                                  \
  do {                                                               \
    trilha_error err = {0};                                          \
    if ((call) != TRILHA_OK) fail_msg("%s: %s", err.code, err.text); \
  } while (0)

static inline trilha_declared_result declare(world *w, const trilha_declaration *declaration) {
  trilha_declared_result result;
  CHECK(trilha_outbox_declare(w->outbox, declaration, &w->arena, &result, &err));
  return result;
}

/* One heartbeat, and what a relay does after it. */
static inline trilha_builds_work beat(world *w, const char *worker, const trilha_declared_result *of, bool steady) {
  trilha_outbox_store *store = w->outbox->store;
  const trilha_worker_beat said = {.worker = trilha_text_of(worker),
                                   .destinations = TRILHA_TEXT("a, b"),
                                   .threads = 1,
                                   .expected_ms = 600000,
                                   .holds = TRILHA_TEXT("{}"),
                                   .build = {strstr(of->build.data, "\"build\":\"") + 9, 64},
                                   .steady = steady};
  const trilha_sql_follow_builds_params follow = {.steady = steady};
  trilha_beat_answer answer = {0};
  CHECK(store->op->worker_beat(store, &said, &answer, &err));
  if (answer.builds == TRILHA_BUILDS_FOLLOW)
    CHECK(trilha_statement_on_outbox(store, trilha_sql_follow_builds(&follow), &err));
  return answer.builds;
}

static inline trilha_declared_result start(world *w, const char *worker, const trilha_declaration *declaration) {
  const trilha_declared_result result = declare(w, declaration);
  beat(w, worker, &result, false);
  return result;
}

static inline void stop(world *w, const char *worker) {
  const trilha_worker_beat said = {.worker = trilha_text_of(worker)};
  CHECK(w->outbox->store->op->worker_end(w->outbox->store, &said, &err));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

#endif
