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

static void enqueue_from_sql(sqlite3_context *context, int count, sqlite3_value **values) {
  const trilha_message message = trilha_producer_message("acme", (const char *)sqlite3_value_text(values[0]));
  trilha_error error = {0};
  if (trilha_producer_enqueue(sqlite3_user_data(context), &message, &(trilha_enqueued){0}, &error) != TRILHA_OK)
    sqlite3_result_error(context, error.text, -1);
}

static void an_enqueue_may_run_inside_a_query_and_inside_another_enqueue(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  sqlite3_create_function(p.db, "say", 1, SQLITE_UTF8, &p, enqueue_from_sql, NULL, NULL);
  trilha_producer_run(&p,
                      "CREATE TEMP TRIGGER echo AFTER INSERT ON {p}outbox_message WHEN NEW.aggregate_key <> 'echo' "
                      "BEGIN SELECT say('echo'); END");
  trilha_producer_run(&p, "BEGIN");
  trilha_producer_run(&p, "INSERT INTO effect VALUES ('a'), ('b'), ('c')");
  trilha_producer_run(&p, "SELECT say(name) FROM effect UNION ALL SELECT say(name) FROM effect");
  trilha_producer_run(&p, "COMMIT");
  assert_int_equal(sqlite3_last_insert_rowid(p.db), 3);
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}outbox_message"), 12);
  close_strictly(&p);
}

static void the_last_rowid_stays_the_caller_s(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  const trilha_message m = trilha_producer_message("acme", "1");
  const trilha_inbox_message incoming = {
      .tenant_id = m.tenant_id, .consumer = TRILHA_TEXT("stock"), .message_id = m.correlation_id, .payload = m.payload};
  trilha_producer_run(&p, "BEGIN");
  trilha_producer_run(&p, "INSERT INTO effect (rowid, name) VALUES (77, 'a')");
  for (int i = 0; i < 2; i++) CHECKED(trilha_producer_accept(&p, &incoming, &(trilha_inbox_answer){0}, error));
  assert_int_equal(sqlite3_last_insert_rowid(p.db), 77);
  close_strictly(&p);
}

/* --- a handler's -------------------------------------------------------------------------------------------------- */

typedef struct script {
  const char *runs, *forgets; /* the second is left at its first row; NULL: none */
  sqlite3_stmt *forgotten[2];
  int calls;
  bool fails;
} script;

static trilha_status follow(void *user, const trilha_envelope *e, trilha_reaction_call *call, trilha_error *error) {
  script *s = user;
  sqlite3 *db = trilha_reaction_sqlite(call);
  sqlite3_stmt **left = &s->forgotten[s->calls++ % 2];
  if (sqlite3_exec(db, s->runs, NULL, NULL, NULL) != SQLITE_OK || s->fails) return TRILHA_INVALID;
  if (s->forgets != NULL) sqlite3_prepare_v2(db, s->forgets, -1, left, NULL);
  return s->forgets == NULL || sqlite3_step(*left) == SQLITE_ROW ? TRILHA_OK : TRILHA_INVALID;
}

/* So many messages, each of its own aggregate, all have their effect or all fail. Answers how many handles were closed.
 */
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
  assert_int_equal(counts.effects, s->fails ? 0 : messages);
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
  assert_int_equal(react_to(&p, 1, &(script){.runs = "CREATE TEMP TABLE t (a); COMMIT", .fails = true}), 1);
  close_strictly(&p);
}

static void an_attached_database_is_not_the_next_message_s(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  assert_int_equal(react_to(&p, 3, &(script){.runs = "ATTACH ':memory:' AS tenant; CREATE TABLE tenant.t (a)"}), 3);
  close_strictly(&p);
}

/* As the manual of FTS5 advises. */
static void triggers_and_views_of_the_consumer_may_use_a_search_index(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_producer_run(&p, "CREATE VIRTUAL TABLE words USING fts5(name, content = effect)");
  trilha_producer_run(&p, "CREATE VIEW found AS SELECT name FROM words('nota')");
  trilha_producer_run(&p,
                      "CREATE TRIGGER indexes AFTER INSERT ON effect "
                      "BEGIN INSERT INTO words (rowid, name) VALUES (NEW.rowid, NEW.name); END");
  react_to(&p, 3, &(script){.runs = "INSERT INTO effect VALUES ('nota'); SELECT * FROM found"});
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM found"), 3);
  close_strictly(&p);
}

static void tables_of_the_application_may_be_defined_with_json_functions(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_producer_run(&p, "CREATE TABLE document (body CHECK (json_valid(body)), kind AS (body ->> 'kind'))");
  trilha_producer_run(&p, "CREATE INDEX by_owner ON document (json_extract(body, '$.owner'))");
  react_to(&p, 3, &(script){.runs = "INSERT INTO document VALUES ('{}')"});
  close_strictly(&p);
}

/* Undone, it is in no schema and has its statements until the transaction ends. */
static void a_handler_may_make_a_search_index_and_drop_or_undo_it(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
#define MAKE "CREATE VIRTUAL TABLE places USING rtree(id, x, y); INSERT INTO places VALUES (1, 1, 2); "
  react_to(&p, 3, &(script){.runs = MAKE "DROP TABLE places"});
  react_to(&p, 3, &(script){.runs = "SAVEPOINT s; " MAKE "ROLLBACK TO s"});
  close_strictly(&p);
}

/* One message, three times, with a commit of another handle after each. */
static trilha_reaction_counts send_thrice(const trilha_producer *p, trilha_react react, void *user) {
  const trilha_reaction_options options = {.inbox = trilha_producer_options(p->f), .react = react, .user = user};
  const trilha_envelope envelope = {.message_id = TRILHA_TEXT("a8767a61-82e6-4978-b826-563ee88b6701"),
                                    .tenant_id = TRILHA_TEXT("acme"),
                                    .destination = TRILHA_TEXT("everything"),
                                    .payload = TRILHA_TEXT("{}"),
                                    .timeout_ms = 30000};
  trilha_reaction *reaction = NULL;
  trilha_reaction_counts counts;
  CHECKED(trilha_reaction_new(&options, &reaction, error));
  const trilha_transport transport = trilha_reaction_transport(reaction, envelope.destination);
  for (int i = 0; i < 3; i++) {
    transport.send(transport.user, &envelope, &(trilha_error){0});
    say(p);
  }
  trilha_reaction_counted(reaction, &counts);
  trilha_reaction_free(reaction);
  return counts;
}

static trilha_status pass_on(void *user, const trilha_envelope *e, trilha_reaction_call *call, trilha_error *error) {
  const trilha_message message = trilha_producer_message("next", "1");
  return trilha_outbox_enqueue_sqlite(trilha_reaction_sqlite(call), "billing", &message, &(trilha_enqueued){0}, error);
}

static void a_handler_may_enqueue(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  assert_int_equal(send_thrice(&p, pass_on, NULL).effects, 1);
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}outbox_message WHERE tenant_id = 'next'"), 1);
  close_strictly(&p);
}

static trilha_status forget_blobs(void *user, const trilha_envelope *e, trilha_reaction_call *call,
                                  trilha_error *error) {
  sqlite3_blob **blobs = user;
  sqlite3 *db = trilha_reaction_sqlite(call);
  int rc = sqlite3_exec(db, "INSERT INTO effect VALUES ('a'); INSERT INTO places VALUES (1, 1, 2)", NULL, NULL, NULL);
  for (int writes = 0; writes < 2 && rc == SQLITE_OK; writes++)
    rc = sqlite3_blob_open(db, "main", "effect", "name", 1, writes, &blobs[writes]);
  return rc == SQLITE_OK ? TRILHA_OK : TRILHA_INVALID;
}

static void a_blob_that_a_handler_forgot_stops_no_later_message(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  sqlite3_blob *blobs[2] = {NULL};
  trilha_producer_run(&p, "CREATE VIRTUAL TABLE places USING rtree(id, x, y)");
  assert_int_equal(send_thrice(&p, forget_blobs, blobs).duplicates, 2);
  for (int i = 0; i < 2; i++) sqlite3_blob_close(blobs[i]);
  close_strictly(&p);
}

static trilha_status go_on_after_a_refusal(void *user, const trilha_envelope *e, trilha_reaction_call *call,
                                           trilha_error *error) {
  sqlite3_exec(trilha_reaction_sqlite(call), "INSERT INTO once VALUES (1), (1)", NULL, NULL, NULL);
  return follow(user, e, call, error);
}

static void no_effect_is_stored_after_the_database_has_undone_the_acceptance(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  script scripts[] = {{.runs = "INSERT INTO effect VALUES ('a')"},
                      {.runs = "SAVEPOINT s; INSERT INTO effect VALUES ('a')"},
                      {.runs = "", .forgets = "INSERT INTO effect VALUES ('a') RETURNING name"}};
  trilha_producer_run(&p, "CREATE TABLE once (a UNIQUE ON CONFLICT ROLLBACK)");
  for (size_t i = 0; i < sizeof scripts / sizeof scripts[0]; i++) {
    assert_int_equal(send_thrice(&p, go_on_after_a_refusal, &scripts[i]).failed, 3);
    assert_int_equal(scripts[i].calls, 3);
    assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM effect"), 0);
  }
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
  assert_in_range(compiled - for_two, 1, for_two + MANY / 2);
  close_strictly(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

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
      TEST(an_enqueue_may_run_inside_a_query_and_inside_another_enqueue),
      TEST(the_last_rowid_stays_the_caller_s),
      TEST(a_handler_may_enqueue),
      TEST(an_attached_database_is_not_the_next_message_s),
      TEST(triggers_and_views_of_the_consumer_may_use_a_search_index),
      TEST(tables_of_the_application_may_be_defined_with_json_functions),
      TEST(a_blob_that_a_handler_forgot_stops_no_later_message),
      TEST(no_effect_is_stored_after_the_database_has_undone_the_acceptance),
      TEST(a_handler_may_make_a_search_index_and_drop_or_undo_it),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
