/* store/postgres/install/indexes: builds the indexes that migrations skipped, beside the writers. Each step follows
 * from the catalog, so a run finishes whatever an earlier one left. */
#include <string.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "base/uuid.h"
#include "postgres_locks.h"
#include "store/postgres/install/install.h"

enum { WATCH_INTERVAL_MS = 100, WATCH_TIMEOUT_MS = 5000, RETRY_PAUSE_MS = 500 };
enum { IS_INVALID, IS_OWNER, IS_LARGE, ROWS, OTHER_BUILDS }; /* columns of the query index_state */
enum { OBSTACLE, CANCELLED };                                /* columns of the query index_watch */

/* The migration needs this index for a constraint, so it is built before the transaction instead of after it. */
static const trilha_sql_index aggregate_ids = {"20261225030050_outbox_sequence_guards",
                                               "outbox_sequence_behind_run_trilha_restore_acknowledge",
                                               "outbox_aggregate", "(aggregate_id)"};

typedef struct index_build {
  trilha_pg_upgrade *u;
  trilha_pg_marks marks;
  bool unique;
  char tag[TRILHA_UUID_TEXT_SIZE];
  trilha_deadline deadline; /* for repeating a step */
  trilha_pg_connection watcher;
} index_build;

/* Runs one query in a transaction of its own, since a pooler's session may have any search path. */
static trilha_status read_catalog(trilha_pg_connection *c, const char *sql, const trilha_pg_parameters *p,
                                  trilha_deadline deadline, PGresult **ret_result, trilha_error *err) {
  const trilha_pg_step steps[] = {{.sql = trilha_sql_postgres_migration_search_path, .once = true},
                                  {.sql = sql, .parameters = p, .once = true}};
  PGresult *results[2];
  trilha_pg_reach reach;
  trilha_status status = trilha_pg_run(c, steps, 2, deadline, results, &reach, err);
  trilha_pg_clear(&results[0]);
  *ret_result = results[1];
  return status;
}

/* Sets `cause` if it cancels the build. If the second connection is lost, the build goes on unwatched. */
static void watch(index_build *b, trilha_deadline *patience, trilha_error *cause) {
  TRILHA_BUFFER_SCOPED sql = {0};
  TRILHA_PG_RESULT_SCOPED *seen = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_bool(&p, trilha_deadline_passed(*patience));
  trilha_pg_fill(&sql, trilha_sql_install_index_watch, &b->marks);
  if (b->watcher.pg == NULL || sql.failed != TRILHA_OK ||
      read_catalog(&b->watcher, sql.data, &p, trilha_deadline_in_ms(WATCH_TIMEOUT_MS), &seen, NULL) != TRILHA_OK)
    return;
  if (PQntuples(seen) == 0) {
    *patience = trilha_deadline_in_ms(b->u->s->migration_wait_ms);
    return;
  }
  trilha_pg_upgrade_report_wait(b->u, PQgetvalue(seen, 0, OBSTACLE));
  if (trilha_pg_get_bool(seen, 0, CANCELLED))
    trilha_error_set(cause, TRILHA_TIMEOUT, "STORE_BUSY", "%s", PQgetvalue(seen, 0, OBSTACLE));
}

static trilha_status run_watched(index_build *b, const char *statement, trilha_error *err) {
  PGconn *pg = b->u->c->pg;
  TRILHA_BUFFER_SCOPED sql = {0};
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  trilha_error cancelled = {0};
  trilha_deadline patience = trilha_deadline_in_ms(b->u->s->migration_wait_ms);
  trilha_pg_fill(&sql, statement, &b->marks);
  if (sql.failed != TRILHA_OK) return trilha_buffer_check(&sql, err);
  bool connected = PQsendQuery(pg, sql.data) == 1;
  while (connected && PQisBusy(pg)) {
    if (!trilha_pg_wait_socket(pg, PQflush(pg) == 1, trilha_deadline_in_ms(WATCH_INTERVAL_MS)))
      watch(b, &patience, &cancelled);
    connected = PQconsumeInput(pg) == 1;
  }
  if (!connected || trilha_pg_read_statement(pg, TRILHA_NO_DEADLINE, &result) != TRILHA_OK)
    return trilha_pg_lost(pg, NULL, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", err);
  if (PQresultStatus(result) == PGRES_COMMAND_OK) return TRILHA_OK;
  return cancelled.status != TRILHA_OK ? trilha_error_copy(err, &cancelled) : trilha_pg_failure(result, err);
}

/* Returns OK also when the step gave way, or met another upgrade's build, and is worth repeating. */
static trilha_status take_step(index_build *b, const PGresult *state, trilha_error *err) {
  const bool invalid = trilha_pg_get_bool(state, 0, IS_INVALID);
  trilha_error cause = {0};
  if (trilha_pg_get_bool(state, 0, OTHER_BUILDS)) {
    trilha_pg_upgrade_report_wait(b->u, "another upgrade is building an index");
  } else {
    const char *create = b->unique ? trilha_sql_install_unique_index_build : trilha_sql_install_index_build;
    if (run_watched(b, invalid ? trilha_sql_install_index_drop : create, &cause) == TRILHA_OK) return TRILHA_OK;
    const bool busy = strcmp(cause.code, "STORE_BUSY") == 0 || strcmp(cause.code, "STORE_CONTENTION") == 0 ||
                      strcmp(cause.sqlstate, "42P07") == 0;
    if (b->u->c->pooled && strcmp(cause.code, "STORE_TIMEOUT") == 0)
      trilha_error_while(&cause, "behind a pooler, where statement_timeout applies: connect directly");
    if (!busy || trilha_deadline_passed(b->deadline)) return trilha_error_copy(err, &cause);
  }
  trilha_clock_sleep_ms(RETRY_PAUSE_MS);
  return TRILHA_OK;
}

static trilha_status read_state(index_build *b, PGresult **state, trilha_error *err) {
  TRILHA_BUFFER_SCOPED sql = {0};
  trilha_pg_clear(state);
  trilha_pg_fill(&sql, trilha_sql_install_index_state, &b->marks);
  if (sql.failed != TRILHA_OK) return trilha_buffer_check(&sql, err);
  return read_catalog(b->u->c, sql.data, NULL, TRILHA_NO_DEADLINE, state, err);
}

static trilha_status build(index_build *b, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *state = NULL;
  unsigned char id[16] = {0};
  if (!trilha_uuid_v4(id))
    return trilha_error_set(err, TRILHA_IO, "RANDOM_FAILED", "the system's random source failed");
  trilha_uuid_format(id, b->tag);
  b->marks.body = b->tag;
  b->deadline = trilha_deadline_in_ms(b->u->s->migration_wait_ms);
  trilha_status status = trilha_pg_connect(b->u->s->target, &b->watcher, TRILHA_NO_DEADLINE, err);
  if (status == TRILHA_OK && !b->u->c->pooled)
    status = trilha_pg_script(b->u->c, trilha_sql_install_index_session, err);
  if (status == TRILHA_OK && !b->u->c->pooled)
    status = trilha_pg_script(b->u->c, trilha_sql_install_index_read_write, err);
  while (status == TRILHA_OK) {
    status = read_state(b, &state, err);
    if (status != TRILHA_OK || PQntuples(state) == 0) break;
    status = take_step(b, state, err);
  }
  trilha_pg_disconnect(&b->watcher);
  return status;
}

static bool is_pending(const trilha_pg_upgrade *u, const char *migration) {
  for (int i = 0; i < u->found.count; i++)
    if (strcmp(u->found.known[i].name, migration) == 0) return !u->found.applied[i];
  return false;
}

static trilha_status finish_index(trilha_pg_upgrade *u, const trilha_sql_index *index, trilha_error *err) {
  index_build b = {.u = u, .marks = {.outbox = u->outbox, .index = index}, .unique = index == &aggregate_ids};
  TRILHA_PG_RESULT_SCOPED *state = NULL;
  trilha_status status = read_state(&b, &state, err);
  if (status != TRILHA_OK || PQntuples(state) == 0) return status;
  if (b.unique && !trilha_pg_get_bool(state, 0, IS_LARGE)) return TRILHA_OK;
  const bool pending = u->dry_run && is_pending(u, index->migration),
             builds = !u->dry_run && trilha_pg_get_bool(state, 0, IS_OWNER);
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_buffer_add_format(&text, "the index %s %s beside the writers, from about %lld rows of %s", index->name,
                           builds    ? "is being built"
                           : pending ? "will be built"
                                     : "is missing or invalid; the owner's next upgrade command builds it",
                           (long long)trilha_pg_get_i64(state, 0, ROWS), index->table);
  const char *message = trilha_buffer_text(&text).data;
  if (!builds && !pending)
    trilha_emit(&u->s->diagnostics, TRILHA_WARNING, "migration.index_missing", message, NULL);
  else if (trilha_pg_get_bool(state, 0, IS_LARGE))
    trilha_emit(&u->s->diagnostics, TRILHA_WARNING, "migration.plan", message, NULL);
  return builds ? build(&b, err) : TRILHA_OK;
}

bool trilha_pg_needs_early_index(const trilha_pg_upgrade *u) {
  return u->found.applied[0] && is_pending(u, aggregate_ids.migration);
}

trilha_status trilha_pg_build_early_index(trilha_pg_upgrade *u, trilha_error *err) {
  trilha_error cause = {0};
  /* Aggregates that share an id fail the build. The migration separates them, and replaces the invalid index. */
  if (finish_index(u, &aggregate_ids, &cause) == TRILHA_OK || strcmp(cause.sqlstate, "23505") == 0) return TRILHA_OK;
  trilha_error_while(&cause, "building an index of %s", aggregate_ids.table);
  return trilha_error_copy(err, &cause);
}

trilha_status trilha_pg_finish_indexes(trilha_pg_upgrade *u, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (const trilha_sql_index *index = trilha_pg_indexes_of(u->outbox); status == TRILHA_OK && index->migration != NULL;
       index++) {
    status = finish_index(u, index, err);
    if (status != TRILHA_OK) trilha_error_while(err, "building the index %s", index->name);
  }
  return status;
}
