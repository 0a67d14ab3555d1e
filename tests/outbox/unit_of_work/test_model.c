/* unit_of_work: random transactions with savepoints of the unit and of SQL, calls that join, repeated ids and
 * rollbacks. Each raise also writes a row, so the database itself is the oracle: what left must be the rows that are
 * there, in the order in which they were written. A second oracle, a stack in memory, must agree with both. The seed is
 * printed; TRILHA_TEST_SEED repeats a run, TRILHA_TEST_STEPS makes it longer. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <libpq-fe.h>
#include <sqlite3.h>

#include "base/clock.h"
#include "base/text.h"
#include "unit_of_work/session.h"

enum { TRANSACTIONS = 60, STEPS_MAX = 40, STACK_MAX = 64, DEPTH_MAX = 5 };

typedef struct savepoint {
  bool raw;       /* made with SQL of the program's own */
  bool returned;  /* of a call that has returned: nobody may use it any more */
  int64_t number; /* of the unit, or of the name */
  int alive;      /* events before it */
  int depth;
} savepoint;

typedef struct model {
  session s;
  unsigned seed;
  int step, raised;
  int alive[STEPS_MAX + 1], alive_count;
  savepoint stack[STACK_MAX];
  int stack_count, depth;
} model;

static int draw(model *m, int sides) {
  return rand_r(&m->seed) % sides;
}

/* --- what may happen
 * --------------------------------------------------------------------------------------------------- */

static void raise_one(model *m) {
  char type[16], sql[64];
  snprintf(type, sizeof type, "E%d", ++m->raised);
  snprintf(sql, sizeof sql, "INSERT INTO effect VALUES ('%s')", type);
  /* Before or after it: both are in the same savepoint. */
  bool first = draw(m, 2) == 0;
  if (first) session_run(&m->s, sql);
  session_say(&m->s, type);
  if (!first) session_run(&m->s, sql);
  m->alive[m->alive_count++] = m->raised;
}

static void make_savepoint(model *m) {
  if (m->stack_count == STACK_MAX) return;
  savepoint made = {.raw = draw(m, 2) == 0, .number = ++m->step, .alive = m->alive_count, .depth = m->depth};
  char sql[64];
  snprintf(sql, sizeof sql, "SAVEPOINT theirs_%lld", (long long)made.number);
  if (made.raw)
    session_run(&m->s, sql);
  else
    made.number = session_savepoint(&m->s);
  m->stack[m->stack_count++] = made;
}

/* The index of one that may be used now; -1: none. */
static int choose(model *m) {
  if (m->stack_count == 0) return -1;
  int at = draw(m, m->stack_count);
  const savepoint *chosen = &m->stack[at];
  return !chosen->returned && (chosen->raw || chosen->depth == m->depth) ? at : -1;
}

static void roll_back_to(model *m) {
  int at = choose(m);
  char sql[64];
  if (at < 0) return;
  snprintf(sql, sizeof sql, "ROLLBACK TO SAVEPOINT theirs_%lld", (long long)m->stack[at].number);
  if (m->stack[at].raw)
    session_run(&m->s, sql);
  else
    CHECKED(trilha_unit_of_work_rollback_to(m->s.unit, m->stack[at].number, error));
  m->stack_count = at + 1;
  m->alive_count = m->stack[at].alive;
}

static void release(model *m) {
  int at = choose(m);
  char sql[64];
  if (at < 0) return;
  snprintf(sql, sizeof sql, "RELEASE SAVEPOINT theirs_%lld", (long long)m->stack[at].number);
  if (m->stack[at].raw)
    session_run(&m->s, sql);
  else
    CHECKED(trilha_unit_of_work_release(m->s.unit, m->stack[at].number, error));
  m->stack_count = at;
}

static void join(model *m) {
  if (m->depth == DEPTH_MAX) return;
  session_begin(&m->s);
  m->depth++;
}

static void return_from_call(model *m) {
  if (m->depth == 1) return;
  assert_int_equal(session_commit(&m->s).outcome, TRILHA_UNIT_OF_WORK_JOINED);
  for (int i = 0; i < m->stack_count; i++)
    if (!m->stack[i].raw && m->stack[i].depth == m->depth) m->stack[i].returned = true;
  m->depth--;
}

/* --- one transaction
 * --------------------------------------------------------------------------------------------------- */

static void begin(model *m) {
  m->alive_count = m->stack_count = 0;
  m->depth = 1;
  m->s.left[0] = m->s.undelivered[0] = '\0';
  session_run(&m->s, "DELETE FROM effect");
  if (draw(m, 3) > 0) {
    session_begin(&m->s);
    return;
  }
  session_run(&m->s, m->s.p.pg != NULL ? "BEGIN" : "BEGIN IMMEDIATE");
  if (draw(m, 2) == 0) { /* adopted inside a savepoint, which may take the adoption with it */
    m->stack[m->stack_count++] = (savepoint){.raw = true, .number = ++m->step, .depth = 1};
    char sql[64];
    snprintf(sql, sizeof sql, "SAVEPOINT theirs_%lld", (long long)m->step);
    session_run(&m->s, sql);
  }
  CHECKED(trilha_unit_of_work_adopt(m->s.unit, 0, error));
}

static void expected(const model *m, char *out, size_t size) {
  size_t used = 0;
  out[0] = '\0';
  for (int i = 0; i < m->alive_count; i++)
    used += (size_t)snprintf(out + used, size - used, "%sE%d", used == 0 ? "" : " ", m->alive[i]);
}

static void rows(const model *m, char *out, size_t size) {
  trilha_producer_text(&m->s.p,
                       m->s.p.pg != NULL ? "SELECT string_agg(name, ' ' ORDER BY substr(name, 2)::int) FROM effect"
                                         : "SELECT group_concat(name, ' ') FROM (SELECT name FROM effect ORDER BY "
                                           "CAST(substr(name, 2) AS INTEGER))",
                       out, size);
}

static bool agrees(const model *m) {
  char stack[SESSION_TEXT_SIZE], stored[SESSION_TEXT_SIZE];
  expected(m, stack, sizeof stack);
  rows(m, stored, sizeof stored);
  return strcmp(m->s.left, stack) == 0 && strcmp(m->s.left, stored) == 0 && m->s.undelivered[0] == '\0';
}

static void end(model *m) {
  while (m->depth > 1) return_from_call(m);
  if (draw(m, 4) > 0) {
    assert_int_equal(session_commit(&m->s).outcome, TRILHA_UNIT_OF_WORK_COMMITTED);
    return;
  }
  session_rollback(&m->s);
  m->alive_count = 0;
}

static void transact(model *m) {
  static void (*const moves[])(model *) = {raise_one, raise_one, raise_one,    make_savepoint,  make_savepoint,
                                           release,   join,      roll_back_to, return_from_call};
  enum { MOVES = sizeof moves / sizeof moves[0] };
  begin(m);
  for (int steps = draw(m, STEPS_MAX); steps > 0; steps--) moves[draw(m, MOVES)](m);
  end(m);
}

static unsigned seed_of_run(void) {
  const char *given = getenv("TRILHA_TEST_SEED");
  unsigned seed = given == NULL ? (unsigned)trilha_clock_wall_us() : (unsigned)strtoul(given, NULL, 10);
  printf("# TRILHA_TEST_SEED=%u\n", seed);
  return seed;
}

static void what_leaves_is_what_the_database_kept_for_any_sequence_of_savepoints(void **state) {
  model m = {.seed = seed_of_run()};
  unsigned seed = m.seed;
  const char *longer = getenv("TRILHA_TEST_STEPS");
  int transactions = longer == NULL ? TRANSACTIONS : atoi(longer);
  session_open(&m.s, *state, true);
  for (int i = 0; i < transactions; i++) {
    transact(&m);
    if (!agrees(&m)) fail_msg("seed %u, transaction %d: left '%s', reported '%s'", seed, i, m.s.left, m.s.undelivered);
  }
  session_close(&m.s);
}

/* The control: an event too many, one that is missing and one out of its place must be seen. */
static void the_oracle_catches_what_is_missing_added_or_moved(void **state) {
  model m = {.seed = 1};
  session_open(&m.s, *state, true);
  session_begin(&m.s);
  m.depth = 1;
  raise_one(&m);
  raise_one(&m);
  session_commit(&m.s);
  assert_true(agrees(&m));
  strcpy(m.s.left, "E2 E1");
  assert_false(agrees(&m));
  strcpy(m.s.left, "E1 E2");
  session_run(&m.s, "DELETE FROM effect WHERE name = 'E1'");
  assert_false(agrees(&m));
  m.alive[0] = 2;
  m.alive_count = 1;
  assert_false(agrees(&m));
  session_close(&m.s);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(what_leaves_is_what_the_database_kept_for_any_sequence_of_savepoints),
      TEST(the_oracle_catches_what_is_missing_added_or_moved),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
