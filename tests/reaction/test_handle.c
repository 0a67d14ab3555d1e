/* reaction: on SQLite, statements stay with a handle and are in nobody's way (ADR 0032), and a handler leaves nothing
 * in one (requirement O10). */
#include <sqlite3.h>

#include "relay/destination.h"
#include "trilha/reaction.h"

static int kept_on(sqlite3 *db) {
  int count = 0;
  for (sqlite3_stmt *at = NULL; (at = sqlite3_next_stmt(db, at)) != NULL;) count++;
  return count;
}

static void close_strictly(trilha_producer *p) {
  assert_int_equal(sqlite3_close(p->db), SQLITE_OK);
}

static int64_t say(const trilha_producer *p) {
  return trilha_producer_say(p, "acme", "1").aggregate_sequence;
}

/* --- a caller's handle -------------------------------------------------------------------------------------------- */

static void a_caller_may_finalize_every_statement_drop_every_module_and_fail_to_close(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  sqlite3_stmt *own = NULL;
  assert_int_equal(say(&p), 1);
  assert_int_equal(kept_on(p.db), 2);
  while (kept_on(p.db) > 0) sqlite3_finalize(sqlite3_next_stmt(p.db, NULL));
  assert_int_equal(say(&p), 2);

  const trilha_message message = trilha_producer_message("acme", "1");
  trilha_producer_run(&p, "BEGIN");
  trilha_producer_run(&p, "CREATE TEMP TABLE expires_statements (a)");
  trilha_producer_run(&p, "DROP TABLE effect");
  assert_int_equal(sqlite3_drop_modules(p.db, (const char *[]){"json_each", "json_tree", NULL}), SQLITE_OK);
  CHECKED(trilha_producer_enqueue(&p, &message, &(trilha_enqueued){0}, error));
  trilha_producer_run(&p, "COMMIT");

  assert_int_equal(sqlite3_prepare_v2(p.db, "SELECT 1", -1, &own, NULL), SQLITE_OK);
  assert_int_equal(sqlite3_close(p.db), SQLITE_BUSY);
  assert_int_equal(say(&p), 4);
  assert_int_equal(kept_on(p.db), 3);
  sqlite3_finalize(own);
  close_strictly(&p);
}

static int forbid_keeper(void *user, int action, const char *table, const char *column, const char *database,
                         const char *inside) {
  return table != NULL && strcmp(table, "trilha_statements") == 0 ? SQLITE_DENY : SQLITE_OK;
}

static void where_an_authorizer_forbids_the_keeper_nothing_is_kept(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  sqlite3_set_authorizer(p.db, forbid_keeper, NULL);
  assert_int_equal(say(&p), 1);
  assert_int_equal(say(&p), 2);
  assert_int_equal(kept_on(p.db), 0);
  close_strictly(&p);
}

static void a_kept_statement_holds_nothing_of_the_message_before(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_message message = trilha_producer_message("canary", "1");
  message.occurred_at = TRILHA_TEXT("2001-01-01T00:00:00Z");
  trilha_producer_run(&p, "BEGIN");
  CHECKED(trilha_producer_enqueue(&p, &message, &(trilha_enqueued){0}, error));
  message.payload = TRILHA_TEXT("[]");
  REFUSED(trilha_producer_enqueue(&p, &message, &(trilha_enqueued){0}, error), "MESSAGE_REFUSED");
  trilha_producer_run(&p, "COMMIT");
  assert_int_equal(kept_on(p.db), 2);
  for (sqlite3_stmt *at = NULL; (at = sqlite3_next_stmt(p.db, at)) != NULL;) {
    char *bound = sqlite3_expanded_sql(at);
    assert_true(strstr(bound, "canary") == NULL && strstr(bound, "2001") == NULL && !sqlite3_stmt_busy(at));
    sqlite3_free(bound);
  }
  close_strictly(&p);
}

static void an_outbox_that_was_taken_away_is_told_so(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  const trilha_message message = trilha_producer_message("acme", "1");
  assert_int_equal(say(&p), 1);
  trilha_producer_run(&p, "BEGIN");
  trilha_producer_run(&p, "DROP VIEW {p}outbox_enqueue");
  for (int i = 0; i < 2; i++)
    REFUSED(trilha_producer_enqueue(&p, &message, &(trilha_enqueued){0}, error), "OUTBOX_NOT_INSTALLED");
  trilha_producer_run(&p, "ROLLBACK");
  assert_int_equal(say(&p), 2);
  close_strictly(&p);
}

/* --- a handler's -------------------------------------------------------------------------------------------------- */

typedef struct script {
  const char *runs, *forgets; /* the second is left at its first row; NULL: none */
  sqlite3_stmt *forgotten[2];
  int calls;
} script;

static trilha_status follow(void *user, const trilha_envelope *e, trilha_reaction_call *call, trilha_error *error) {
  script *s = user;
  sqlite3 *db = trilha_reaction_sqlite(call);
  sqlite3_stmt **left = &s->forgotten[s->calls++ % 2];
  if (sqlite3_exec(db, s->runs, NULL, NULL, NULL) != SQLITE_OK) return TRILHA_INVALID;
  if (s->forgets != NULL) sqlite3_prepare_v2(db, s->forgets, -1, left, NULL);
  return s->forgets == NULL || sqlite3_step(*left) == SQLITE_ROW ? TRILHA_OK : TRILHA_INVALID;
}

/* So many messages, each of its own aggregate, all have their effect. Answers how many handles were closed. */
static int64_t react_to(const trilha_producer *p, int messages, script *s) {
  const trilha_reaction_options options = {
      .inbox = trilha_producer_options(p->f), .react = follow, .user = s, .ordered = true};
  trilha_reaction *reaction = NULL;
  trilha_reaction_counts counts;
  trilha_producer_run(p, "BEGIN");
  for (int i = 0; i < messages; i++) {
    char key[16];
    snprintf(key, sizeof key, "%d", i);
    const trilha_message message = trilha_producer_message("acme", key);
    CHECKED(trilha_producer_enqueue(p, &message, &(trilha_enqueued){0}, error));
  }
  trilha_producer_run(p, "COMMIT");
  CHECKED(trilha_reaction_new(&options, &reaction, error));
  const trilha_transport transport = trilha_reaction_transport(reaction, TRILHA_TEXT("everything"));
  trilha_producer_deliver(p->f, "everything", transport.send, transport.user);
  trilha_reaction_counted(reaction, &counts);
  trilha_reaction_free(reaction);
  assert_int_equal(counts.effects, messages);
  return counts.closed;
}

/* Virtual tables have statements of their own on the handle. */
static void a_handler_may_keep_a_search_index(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_producer_run(&p, "CREATE VIRTUAL TABLE words USING fts5(a)");
  trilha_producer_run(&p, "CREATE VIRTUAL TABLE places USING rtree(id, x, y)");
  script s = {.runs = "INSERT INTO words VALUES ('nota'); INSERT INTO places VALUES (NULL, 1, 2)"};
  assert_int_equal(react_to(&p, 3, &s), 0);
  s.forgets = "SELECT a FROM words('nota')";
  assert_int_equal(react_to(&p, 2, &s), 0);
  for (int i = 0; i < 2; i++) sqlite3_finalize(s.forgotten[i]);
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM words('nota')"), 5);
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM places"), 5);
  close_strictly(&p);
}

static void a_statement_that_a_handler_forgot_stops_no_commit(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  react_to(&p, 3, &(script){.runs = "", .forgets = "INSERT INTO effect VALUES ('a') RETURNING name"});
  react_to(&p, 3, &(script){.runs = "", .forgets = "SELECT name FROM pragma_table_info('effect')"});
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM effect"), 3);
  close_strictly(&p);
}

static void a_temporary_table_is_not_the_next_message_s(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  assert_int_equal(react_to(&p, 3, &(script){.runs = "CREATE TEMP TABLE of_a_tenant AS SELECT 1"}), 3);
  close_strictly(&p);
}

/* --- every handle of the process ------------------------------------------------------------------------------------
 */

static _Atomic int compiled; /* reads and writes of tables, as authorizers are asked while a statement is compiled */

static int count_compiled(void *user, int action, const char *table, const char *column, const char *database,
                          const char *inside) {
  compiled += action == SQLITE_SELECT || action == SQLITE_INSERT || action == SQLITE_UPDATE || action == SQLITE_DELETE;
  return SQLITE_OK;
}

static int watch(sqlite3 *db, char **ret_error, const sqlite3_api_routines *api) {
  return sqlite3_set_authorizer(db, count_compiled, NULL);
}

static void from_enqueue_to_settlement_nothing_is_compiled_for_each_message(void **state) {
  enum { MANY = 300 };
  sqlite3_auto_extension((void (*)(void))watch);
  trilha_producer p = trilha_producer_open(*state, true);
  compiled = 0;
  react_to(&p, 2, &(script){.runs = ""});
  int for_two = compiled;
  react_to(&p, MANY, &(script){.runs = ""});
  sqlite3_cancel_auto_extension((void (*)(void))watch);
  print_message("compiled: %d for two messages, %d for %d\n", for_two, compiled - for_two, MANY);
  assert_in_range(compiled - for_two, 1, for_two + MANY / 2);
  close_strictly(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup, trilha_fixture_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_caller_may_finalize_every_statement_drop_every_module_and_fail_to_close),
      TEST(where_an_authorizer_forbids_the_keeper_nothing_is_kept),
      TEST(a_kept_statement_holds_nothing_of_the_message_before),
      TEST(an_outbox_that_was_taken_away_is_told_so),
      TEST(from_enqueue_to_settlement_nothing_is_compiled_for_each_message),
      TEST(a_temporary_table_is_not_the_next_message_s),
      TEST(a_handler_may_keep_a_search_index),
      TEST(a_statement_that_a_handler_forgot_stops_no_commit),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
