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
                                   .build = of->build,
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

static inline void let_starts_expire(world *w) {
  trilha_producer_run(&w->p, w->p.pg != NULL ? "UPDATE {p}outbox_build SET starts_until = 'epoch'"
                                             : "UPDATE {p}outbox_build SET starts_us = 1");
}

static inline void silence(world *w, const char *worker) {
  char sql[160];
  snprintf(sql, sizeof sql, "UPDATE {p}outbox_worker SET %s WHERE worker = '%s'",
           w->p.pg != NULL ? "expected_by = 'epoch'" : "expected_us = 1", worker);
  trilha_producer_run(&w->p, sql);
}

static inline void let_moves_settle(world *w) {
  trilha_producer_run(&w->p, w->p.pg != NULL
                                 ? "UPDATE {p}outbox_move SET since = since - interval '2 h' WHERE step > 0"
                                 : "UPDATE {p}outbox_move SET since_us = since_us - 7200000000 WHERE step > 0");
}

static inline trilha_status add_name(void *user, trilha_text type_pattern, trilha_text destination) {
  (void)type_pattern;
  trilha_buffer_add_format(user, " %.*s", (int)destination.size, destination.data);
  return TRILHA_OK;
}

static inline bool lists(trilha_buffer *names, const char *expected) {
  const char *found = names->size > 0 ? names->data + 1 : "";
  const bool equal = strcmp(found, expected) == 0;
  if (!equal) print_error("'%s' is not '%s'\n", found, expected);
  return equal;
}

static inline bool routes_are(world *w, const char *expected) {
  TRILHA_BUFFER_SCOPED names = {0};
  CHECK(trilha_outbox_routes(w->outbox, add_name, &names, &err));
  return lists(&names, expected);
}

static inline bool runs_at(const trilha_placement *placement, const char *expected) {
  TRILHA_BUFFER_SCOPED names = {0};
  for (size_t i = 0; i < placement->count; i++) (void)add_name(&names, (trilha_text){0}, placement->runs_at[i]);
  return lists(&names, expected);
}

static inline bool refuses(world *w, const trilha_declaration *declaration, const char *code, const char *part) {
  const char *rows =
      "SELECT (SELECT count(*) FROM {p}outbox_declared) + (SELECT count(*) FROM {p}outbox_move) + "
      "(SELECT count(*) FROM {p}outbox_known_handler) + (SELECT count(*) FROM {p}outbox_route_history)";
  const int64_t before = trilha_producer_count(&w->p, rows);
  trilha_declared_result result;
  trilha_error err = {0};
  const bool refused = trilha_outbox_declare(w->outbox, declaration, &w->arena, &result, &err) != TRILHA_OK &&
                       strcmp(err.code, code) == 0 && strstr(err.text, part) != NULL;
  if (!refused) print_error("%s: %s\n", err.code, err.text);
  return refused && trilha_producer_count(&w->p, rows) == before;
}

static inline void remove_as_a_migration(world *w, const char *name) {
  char sql[160];
  snprintf(sql, sizeof sql,
           w->p.pg != NULL
               ? "SELECT {p}outbox_route_remove('paid', '%s')"
               : "INSERT INTO {p}outbox_route_remove (type_pattern, destination_name) VALUES ('paid', '%s')",
           name);
  trilha_producer_run(&w->p, sql);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

#endif
