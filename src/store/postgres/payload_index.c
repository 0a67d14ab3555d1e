/* store/postgres/payload_index: builds and drops the payload index. Each step follows from the catalogs, so a call
 * continues whatever an earlier one left. It uses a connection of its own, because it changes the session. */
#include "base/error.h"
#include "base/fault.h"
#include "postgres_install_queries.h"
#include "postgres_internal.h"
#include "postgres_search_queries.h"
#include "store/postgres/payloads.h"

enum { RETRY_PAUSE_MS = 400, LOCK_PATIENCE_MS = 60000 };
enum { STEP, TABLE, STATEMENT, BLOCKS }; /* the columns of index_next_step */

static trilha_status ask(trilha_pg_connection *c, const char *sql, const bool *flag, PGresult **ret_result,
                         trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  if (flag != NULL) trilha_pg_add_bool(&p, *flag);
  const trilha_pg_step step = {.sql = sql, .parameters = &p, .once = true};
  trilha_pg_reach reach;
  trilha_pg_clear(ret_result);
  return trilha_pg_run(c, &step, 1, trilha_deadline_in_ms(TRILHA_STATEMENT_MS), ret_result, &reach, err);
}

static trilha_status report(const trilha_search_index_job *job, const char *step, const char *table,
                            trilha_error *err) {
  const trilha_status status = job->visit == NULL ? TRILHA_OK : job->visit(job->user, step, table);
  if (status == TRILHA_OK) return status;
  return trilha_error_set(err, status, "SEARCH_INDEX_STOPPED", "stopped; run the same command again to continue");
}

static trilha_status pause_before_retry(const trilha_search_index_job *job, const char *table, trilha_error *err) {
  const trilha_status status = report(job, "wait", table, err);
  if (status == TRILHA_OK) trilha_clock_sleep_ms(RETRY_PAUSE_MS);
  return status;
}

static trilha_status wait_for_other_builds(trilha_pg_connection *c, const trilha_search_index_job *job,
                                           trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  for (;;) {
    trilha_status status = ask(c, trilha_sql_postgres_search_index_lock, NULL, &r, err);
    if (status != TRILHA_OK || trilha_pg_get_bool(r, 0, 0)) return status;
    status = pause_before_retry(job, "event_log", err);
    if (status != TRILHA_OK) return status;
  }
}

static trilha_status run_step(trilha_pg_connection *c, const trilha_search_index_job *job, const PGresult *next,
                              trilha_error *err) {
  const char *table = PQgetvalue(next, 0, TABLE);
  const bool blocks = trilha_pg_get_bool(next, 0, BLOCKS);
  const trilha_deadline patience = trilha_deadline_in_ms(LOCK_PATIENCE_MS);
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_status status = report(job, PQgetvalue(next, 0, STEP), table, err);
  if (status == TRILHA_OK) status = ask(c, trilha_sql_postgres_search_index_lock_timeout, &blocks, &r, err);
  while (status == TRILHA_OK) {
    trilha_error cause = {0};
    if (trilha_pg_script(c, PQgetvalue(next, 0, STATEMENT), &cause) == TRILHA_OK) break;
    if (!blocks || (strcmp(cause.sqlstate, "55P03") != 0 && strcmp(cause.sqlstate, "40P01") != 0))
      return trilha_error_copy(err, &cause);
    if (trilha_deadline_passed(patience))
      return trilha_error_set(err, TRILHA_TIMEOUT, "SEARCH_INDEX_BUSY",
                              "a long transaction keeps using the log; look for it in pg_stat_activity, and run the "
                              "same command again when it has ended");
    status = pause_before_retry(job, table, err);
  }
  return status;
}

static trilha_status run_steps(trilha_pg_connection *c, const trilha_search_index_job *job, trilha_error *err) {
  if (c->pooled)
    return trilha_error_set(err, TRILHA_UNSUPPORTED, "SEARCH_INDEX_UNSUPPORTED",
                            "changing the index needs a session of its own: connect directly, not through the pooler");
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_status status = trilha_pg_script(c, trilha_sql_install_index_session, err);
  if (status == TRILHA_OK) status = wait_for_other_builds(c, job, err);
  while (status == TRILHA_OK) {
    status = ask(c, trilha_sql_postgres_search_index_next_step, &job->drop, &r, err);
    if (status != TRILHA_OK || PQntuples(r) == 0) break;
    status = run_step(c, job, r, err);
    if (status == TRILHA_OK && TRILHA_FAULT("postgres.index.after_step"))
      status = trilha_error_set(err, TRILHA_UNAVAILABLE, "SEARCH_INDEX_STOPPED", "a fault point ended the call");
  }
  if (status == TRILHA_DENIED) trilha_error_while(err, "changing the payload index, which only the log's owner may do");
  return status;
}

trilha_status trilha_pg_payload_index(trilha_store *store, const trilha_search_index_job *job, trilha_error *err) {
  trilha_pg_connection c = {0};
  trilha_status status = trilha_pg_connect(trilha_pg_of(store)->target, &c, TRILHA_NO_DEADLINE, err);
  if (status == TRILHA_OK) status = run_steps(&c, job, err);
  if (status == TRILHA_OK) status = trilha_pg_confirm(&c, trilha_deadline_in_ms(TRILHA_STATEMENT_MS), err);
  trilha_pg_disconnect(&c);
  return status;
}
