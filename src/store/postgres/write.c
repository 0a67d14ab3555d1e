/* store/postgres/write: what every short writing transaction begins and ends with.
 *
 * PostgreSQL makes a commit wait for a synchronous standby only if the transaction wrote WAL. What a transaction finds
 * already written may be missing on the standby: it became visible when its own wait was cancelled, or at a restart. So
 * a success that wrote nothing is followed by a commit that does write. */
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "postgres_internal.h"

void trilha_pg_write_transaction_done(trilha_pg_write_transaction *w) {
  trilha_pg_parameters_done(&w->settings);
  trilha_pg_parameters_done(&w->durable);
}

void trilha_pg_begin_writing(trilha_pg_store *s, trilha_deadline deadline, trilha_pg_write_transaction *w,
                             trilha_pg_step steps[3]) {
  trilha_pg_parameters_init(&w->settings);
  trilha_pg_parameters_init(&w->durable);
  trilha_pg_add_i64(&w->settings, 0);
  const int64_t left_ms = trilha_deadline_left_ms(deadline, s->lock_timeout_ms);
  trilha_pg_add_i64(&w->settings, left_ms > 0 ? left_ms : 1); /* 0 would be no timeout */
  trilha_pg_add_text(&w->settings, trilha_text_of(trilha_pg_plan_mode(false)));
  trilha_pg_add_bool(&w->durable, s->durable);
  steps[0] = (trilha_pg_step){.sql = trilha_sql_postgres_transaction_begin_write};
  steps[1] = (trilha_pg_step){.sql = trilha_sql_postgres_transaction_settings, .parameters = &w->settings};
  steps[2] = (trilha_pg_step){.sql = trilha_sql_postgres_transaction_durable, .parameters = &w->durable};
}

/* COMMIT was among the steps: a lost answer, or a shutdown while it ran, leaves it open whether it happened. */
trilha_status trilha_pg_after_commit(trilha_status status, trilha_pg_reach reach, trilha_error *err) {
  if (status == TRILHA_OK || reach == TRILHA_PG_NOT_SENT) return status;
  if (reach == TRILHA_PG_ANSWERED && (err == NULL || strncmp(err->sqlstate, "57P", 3) != 0)) return status;
  trilha_error_clear(err);
  return trilha_error_set(err, TRILHA_OUTCOME_UNKNOWN, "STORE_COMMIT_UNKNOWN",
                          "the reply to COMMIT was lost: the change may or may not be stored");
}

/* --- waiting for what others wrote -------------------------------------------------------------------------------- */

trilha_status trilha_pg_flush_wal(trilha_pg_connection *c, bool on_standby, trilha_deadline deadline,
                                  trilha_error *err) {
  enum { STEPS = 4 };
  TRILHA_PG_PARAMETERS_SCOPED durable;
  trilha_pg_parameters_init(&durable);
  trilha_pg_add_bool(&durable, true);
  const trilha_pg_step steps[STEPS] = {
      {.sql = trilha_sql_postgres_transaction_begin_write},
      on_standby ? (trilha_pg_step){.sql = trilha_sql_postgres_transaction_durable, .parameters = &durable}
                 : (trilha_pg_step){.sql = trilha_sql_postgres_transaction_local_flush},
      {.sql = trilha_sql_postgres_wal_record},
      {.sql = trilha_sql_postgres_transaction_commit}};
  PGresult *results[STEPS];
  trilha_pg_reach reach;
  trilha_status status = trilha_pg_run(c, steps, STEPS, deadline, results, &reach, err);
  for (size_t i = 0; i < STEPS; i++) trilha_pg_clear(&results[i]);
  return status;
}

static trilha_status wait_for_standby(trilha_pg_connection *c, trilha_deadline deadline, trilha_error *err) {
  trilha_error cause = {0};
  if (trilha_pg_flush_wal(c, true, deadline, &cause) == TRILHA_OK) return TRILHA_OK;
  if (cause.status == TRILHA_OUTCOME_UNKNOWN) return trilha_error_copy(err, &cause);
  return trilha_error_set(err, TRILHA_OUTCOME_UNKNOWN, "STORE_COMMIT_UNKNOWN",
                          "the primary has the change, but the synchronous standby did not confirm it (%s): check the "
                          "standby and repeat",
                          cause.text);
}

trilha_status trilha_pg_confirm(trilha_pg_connection *c, trilha_deadline deadline, trilha_error *err) {
  const trilha_pg_step step = {.sql = trilha_sql_postgres_transaction_skips_standby};
  TRILHA_PG_RESULT_SCOPED *skips = NULL;
  trilha_pg_reach reach;
  trilha_status status = trilha_pg_run(c, &step, 1, deadline, &skips, &reach, err);
  return status == TRILHA_OK && trilha_pg_get_bool(skips, 0, 0) ? wait_for_standby(c, deadline, err) : status;
}

trilha_status trilha_pg_confirm_store(trilha_store *store, trilha_deadline deadline, trilha_error *err) {
  trilha_pg_store *s = trilha_pg_of(store);
  trilha_pg_connection *c = NULL;
  if (!s->durable) return TRILHA_OK;
  deadline = trilha_deadline_earlier(deadline, trilha_deadline_in_ms(s->lock_timeout_ms));
  trilha_status status = trilha_pg_take_writer(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_pg_confirm(c, deadline, err);
  trilha_pg_give_back(s, c);
  return status;
}

/* --- committing --------------------------------------------------------------------------------------------------- */

static bool is_marked(const trilha_pg_step *steps, size_t count, trilha_text mark) {
  for (size_t i = 0; i < count; i++)
    if (strncmp(steps[i].sql, mark.data, mark.size) == 0) return true;
  return false;
}

/* Runs the steps, and asks just before the commit whether it will skip the wait for the standby. */
static trilha_status run_and_ask(trilha_pg_connection *c, const trilha_pg_step *steps, size_t count,
                                 trilha_deadline deadline, PGresult **ret_results, bool *ret_skipped,
                                 trilha_error *err) {
  TRILHA_ASSERT(count < TRILHA_PG_STEPS_MAX);
  const size_t at = steps[count - 1].sql == trilha_sql_postgres_transaction_commit ? count - 1 : count;
  trilha_pg_step all[TRILHA_PG_STEPS_MAX];
  PGresult *results[TRILHA_PG_STEPS_MAX];
  trilha_pg_reach reach;
  for (size_t i = 0; i < count; i++) all[i < at ? i : i + 1] = steps[i];
  all[at] = (trilha_pg_step){.sql = trilha_sql_postgres_transaction_skips_standby};
  trilha_status status = trilha_pg_run(c, all, count + 1, deadline, results, &reach, err);
  for (size_t i = 0; i < count; i++) ret_results[i] = results[i < at ? i : i + 1];
  *ret_skipped = status == TRILHA_OK && trilha_pg_get_bool(results[at], 0, 0);
  trilha_pg_clear(&results[at]);
  return trilha_pg_after_commit(status, reach, err);
}

trilha_status trilha_pg_commit(trilha_pg_connection *c, const trilha_pg_step *steps, size_t count, bool durable,
                               trilha_deadline deadline, PGresult **ret_results, trilha_error *err) {
  const bool only_reads = is_marked(steps, count, TRILHA_TEXT(TRILHA_PG_ONLY_READS));
  if (only_reads || !durable || is_marked(steps, count, TRILHA_TEXT(TRILHA_PG_ACKNOWLEDGES_NOTHING))) {
    trilha_pg_reach reach;
    trilha_status status = trilha_pg_run(c, steps, count, deadline, ret_results, &reach, err);
    return only_reads ? status : trilha_pg_after_commit(status, reach, err);
  }
  bool skipped = false;
  trilha_status status = run_and_ask(c, steps, count, deadline, ret_results, &skipped, err);
  if (skipped) status = wait_for_standby(c, deadline, err);
  for (size_t i = 0; status != TRILHA_OK && i < count; i++) trilha_pg_clear(&ret_results[i]);
  return status;
}

/* A migration's commit has no deadline. The wait of one that had nothing to do has, since programs migrate at start. */
trilha_status trilha_pg_commit_migration(trilha_pg_store *s, trilha_pg_connection *c, bool dry_run, trilha_error *err) {
  enum { STEPS = 2 };
  const trilha_pg_step steps[STEPS] = {{.sql = trilha_sql_postgres_transaction_durable_again, .once = true},
                                       {.sql = trilha_sql_postgres_transaction_commit, .once = true}};
  const trilha_pg_step rollback = {.sql = trilha_sql_postgres_transaction_rollback, .once = true};
  PGresult *results[STEPS] = {NULL};
  trilha_pg_reach reach;
  bool skipped = false;
  trilha_status status = dry_run ? trilha_pg_run(c, &rollback, 1, TRILHA_NO_DEADLINE, results, &reach, err)
                                 : run_and_ask(c, steps, STEPS, TRILHA_NO_DEADLINE, results, &skipped, err);
  for (size_t i = 0; i < STEPS; i++) trilha_pg_clear(&results[i]);
  return skipped && s->durable ? wait_for_standby(c, trilha_deadline_in_ms(s->lock_timeout_ms), err) : status;
}
