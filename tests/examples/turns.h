/* examples: two sessions of an example, the second begun while the first has done its work and not committed. Included
 * behind the example's source. */
#ifndef TRILHA_TESTS_EXAMPLES_TURNS_H
#define TRILHA_TESTS_EXAMPLES_TURNS_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/clock.h"
#include "support/expect.h"
#include "support/store_fixture.h"

typedef struct turn {
  database db;
  bool (*step)(database *db, void *user);
  void *user;
  bool committed;
  atomic_bool waits, ended;
} turn;

static int note_wait(void *user, int times) {
  (void)times;
  atomic_store(&((turn *)user)->waits, true);
  trilha_clock_sleep_ms(1);
  return 1;
}

static void *take_turn(void *user) {
  turn *t = user;
  t->committed = begin(&t->db) && t->step(&t->db, t->user) && run(&t->db, "COMMIT");
  atomic_store(&t->ended, true);
  return NULL;
}

static bool holds_up(database *db, turn *t) {
  char found[VALUE_SIZE];
  if (db->pg == NULL) return atomic_load(&t->waits);
  assert_true(ask(db, "SELECT 1 FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))",
                  NULL, 0, found));
  return found[0] != '\0';
}

/* The first commits when the second has come as far as it can. */
static void overlap(database *db, const char *url, bool (*step)(database *, void *), void *first, void *second) {
  turn t = {.step = step, .user = second};
  pthread_t thread;
  assert_true(database_open(&t.db, url, db->schema));
  if (t.db.lite != NULL) sqlite3_busy_handler(t.db.lite, note_wait, &t);
  assert_true(begin(db) && step(db, first));
  assert_int_equal(pthread_create(&thread, NULL, take_turn, &t), 0);
  while (!atomic_load(&t.ended) && !holds_up(db, &t)) trilha_clock_sleep_ms(1);
  bool committed = run(db, "COMMIT");
  pthread_join(thread, NULL);
  database_close(&t.db);
  if (!committed || !t.committed) fail_msg("%s%s", db->fault, t.db.fault);
}

static void expect_answer(database *db, const char *sql, const char *expected) {
  char answer[VALUE_SIZE];
  assert_true(ask(db, sql, NULL, 0, answer));
  assert_string_equal(answer, expected);
}

#endif
