/* store/postgres/install/upgrade: applies the pending migrations of the log or an outbox beside a running application.
 *
 * One transaction takes the migration lock, then all table locks, and only then changes anything. If a lock is busy,
 * it rolls back and starts again. Indexes of large tables are built after its commit. */
#include <stdio.h>
#include <string.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "store/postgres/install/install.h"

enum { RETRY_PAUSE_MS = 200, FIRST_REPORT_MS = 1000, REPORT_INTERVAL_MS = 10000 };

static bool has_pending(const trilha_pg_upgrade *u) {
  return trilha_migrations_first_pending(&u->found) != NULL;
}

/* False for a first installation, which nobody uses yet. */
static bool has_tables(const trilha_pg_upgrade *u) {
  return u->found.applied[0] || u->adopted > 0;
}

static void add_pending_locks(const trilha_pg_upgrade *u, trilha_buffer *rows) {
  for (int i = u->adopted; has_tables(u) && i < u->found.count; i++)
    if (!u->found.applied[i]) trilha_pg_add_locks(rows, u->outbox, &u->found.known[i], false);
}

static trilha_status run(trilha_pg_upgrade *u, const char *sql, trilha_error *err) {
  return trilha_pg_install_script(u->c, sql, &(trilha_pg_marks){.outbox = u->outbox}, err);
}

/* Opens the transaction, takes the migration lock and finds what is pending. */
static trilha_status begin(trilha_pg_upgrade *u, trilha_error *err) {
  enum { STEPS = 3 };
  TRILHA_PG_PARAMETERS_SCOPED settings;
  trilha_pg_parameters_init(&settings);
  trilha_pg_add_i64(&settings, 0);
  trilha_pg_add_i64(&settings, u->s->lock_timeout_ms);
  trilha_pg_add_text(&settings, trilha_text_of("auto"));
  const trilha_pg_step steps[STEPS] = {
      {.sql = trilha_sql_postgres_transaction_begin_write, .once = true},
      {.sql = trilha_sql_postgres_transaction_settings, .parameters = &settings, .once = true},
      {.sql = trilha_sql_postgres_transaction_free_plans, .once = true}};
  PGresult *results[STEPS];
  trilha_pg_reach reach;
  trilha_status status = trilha_pg_run(u->c, steps, STEPS, TRILHA_NO_DEADLINE, results, &reach, err);
  for (int i = 0; i < STEPS; i++) trilha_pg_clear(&results[i]);
  if (status == TRILHA_OK) status = run(u, trilha_sql_install_begin_upgrade, err);
  return status == TRILHA_OK ? u->inspect(u, err) : status;
}

static trilha_status describe_locks(trilha_pg_upgrade *u, trilha_error *err) {
  TRILHA_BUFFER_SCOPED rows = {0};
  TRILHA_PG_RESULT_SCOPED *plan = NULL;
  add_pending_locks(u, &rows);
  trilha_status status = trilha_buffer_check(&rows, err);
  const trilha_pg_marks marks = {.outbox = u->outbox, .body = rows.data};
  if (status == TRILHA_OK && rows.size > 0)
    status = trilha_pg_install_query(u->c, trilha_sql_install_describe_locks, &marks, NULL, &plan, err);
  const int count = plan == NULL ? 0 : PQntuples(plan);
  for (int row = 0; row < count; row++)
    trilha_emit(&u->s->diagnostics, TRILHA_WARNING, "migration.plan", PQgetvalue(plan, row, 0), NULL);
  if (status == TRILHA_OK && count == 0 && has_tables(u) && has_pending(u))
    trilha_emit(&u->s->diagnostics, TRILHA_WARNING, "migration.plan", "the upgrade blocks no reads or writes", NULL);
  return status;
}

/* The message of lock_tables names the session in the way, and needs no addition. */
static trilha_status explain(trilha_pg_upgrade *u, const PGresult *failed, trilha_error *err) {
  const trilha_status status = trilha_pg_failure(failed, err);
  if (strcmp(err->sqlstate, "55P03") != 0) return status;
  const char *hint = PQresultErrorField(failed, PG_DIAG_MESSAGE_HINT);
  snprintf(err->text, sizeof err->text, "%s", PQresultErrorField(failed, PG_DIAG_MESSAGE_PRIMARY));
  snprintf(u->lock_hint, sizeof u->lock_hint, "%s", hint == NULL ? "" : hint);
  return status;
}

/* Runs a script in which each migration is preceded by a row with its name, so that an error can name it. */
static trilha_status run_named(trilha_pg_upgrade *u, const char *sql, trilha_error *err) {
  PGconn *pg = u->c->pg;
  char name[TRILHA_MIGRATION_NAME_SIZE] = "";
  if (PQsetnonblocking(pg, 0) != 0 || PQsendQuery(pg, sql) != 1)
    return trilha_pg_lost(pg, NULL, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", err);
  trilha_status status = TRILHA_OK;
  for (PGresult *result; (result = PQgetResult(pg)) != NULL; PQclear(result)) {
    if (status == TRILHA_OK && PQresultStatus(result) == PGRES_FATAL_ERROR) status = explain(u, result, err);
    if (PQntuples(result) == 1 && PQnfields(result) == 1 && strcmp(PQfname(result, 0), "applying") == 0)
      snprintf(name, sizeof name, "%s", PQgetvalue(result, 0, 0));
  }
  if (status != TRILHA_OK && *name != '\0')
    trilha_error_while(err, "applying %smigration %s", u->outbox == NULL ? "" : "outbox ", name);
  return status == TRILHA_OK && PQsetnonblocking(pg, 1) != 0 ? trilha_error_no_memory(err) : status;
}

/* Long enough for the short attempts and a few long ones. Between rounds the upgrade reports its wait. */
static int64_t round_ms(const trilha_pg_upgrade *u) {
  enum { SHORTEST_MS = 1000, USUAL_MS = 25000, PAUSES = 6 };
  const int64_t ms = trilha_deadline_left_ms(u->deadline, USUAL_MS + PAUSES * trilha_pg_max_pause_ms());
  return ms < SHORTEST_MS ? SHORTEST_MS : ms;
}

/* The locks and all migrations travel in one message, so the application does not wait for the network. */
static trilha_status apply_pending(trilha_pg_upgrade *u, trilha_error *err) {
  TRILHA_BUFFER_SCOPED rows = {0};
  TRILHA_BUFFER_SCOPED sql = {0};
  add_pending_locks(u, &rows);
  trilha_pg_marks marks = {.outbox = u->outbox, .body = rows.data, .round_ms = round_ms(u)};
  trilha_pg_add_statement(&sql, trilha_sql_install_prepare, &marks);
  if (rows.size > 0) trilha_pg_add_statement(&sql, trilha_sql_install_lock_tables_statement, &marks);
  for (int i = 0; i < u->found.count; i++) {
    if (u->found.applied[i]) continue;
    marks.migration = &u->found.known[i];
    trilha_pg_add_statement(&sql, trilha_sql_install_announce, &marks);
    if (i >= u->adopted) trilha_pg_add_migration(&sql, u->outbox, marks.migration);
    trilha_pg_add_statement(&sql, trilha_sql_install_record, &marks);
  }
  trilha_status status = trilha_buffer_check(&rows, err);
  if (status == TRILHA_OK) status = trilha_buffer_check(&sql, err);
  return status == TRILHA_OK ? run_named(u, sql.data, err) : status;
}

static trilha_status attempt(trilha_pg_upgrade *u, trilha_pg_rights *rights, trilha_error *err) {
  trilha_status status = begin(u, err);
  if (status == TRILHA_OK && !u->prepared && u->found.applied[0] && has_pending(u)) {
    u->prepared = true;
    status = run(u, trilha_sql_postgres_transaction_rollback, err);
    if (status == TRILHA_OK) trilha_pg_warn_before_upgrade(u);
    if (status == TRILHA_OK && trilha_pg_needs_early_index(u)) status = trilha_pg_build_early_index(u, err);
    if (status == TRILHA_OK) status = begin(u, err);
  }
  if (status != TRILHA_OK || *u->found.newer != '\0') return status;
  status = trilha_pg_rights_compare(rights, u->c, has_pending(u), err);
  if (status == TRILHA_OK && has_pending(u)) status = u->dry_run ? describe_locks(u, err) : apply_pending(u, err);
  if (status == TRILHA_OK && !u->dry_run && u->verify != NULL) status = u->verify(u, err);
  if (status == TRILHA_OK) status = trilha_pg_rights_repair(rights, u->c, err);
  return status == TRILHA_OK ? trilha_pg_commit_migration(u->s, u->c, u->dry_run, err) : status;
}

void trilha_pg_upgrade_report_wait(trilha_pg_upgrade *u, const char *obstacle) {
  if (!trilha_deadline_passed(u->next_report)) return;
  u->next_report = trilha_deadline_in_ms(REPORT_INTERVAL_MS);
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_buffer_add_format(&text, "the upgrade waits, and the application goes on: %s", obstacle);
  trilha_emit(&u->s->diagnostics, TRILHA_WARNING, "migration.waiting", trilha_buffer_text(&text).data, NULL);
}

static trilha_status attempt_until_deadline(trilha_pg_upgrade *u, trilha_pg_rights *rights, trilha_error *err) {
  u->deadline = trilha_deadline_in_ms(u->s->migration_wait_ms);
  for (;;) {
    trilha_status status = attempt(u, rights, err);
    const bool busy = strcmp(err->sqlstate, "55P03") == 0 || strcmp(err->sqlstate, "40P01") == 0;
    if (!busy || u->c->pg == NULL || run(u, trilha_sql_postgres_transaction_rollback, NULL) != TRILHA_OK ||
        trilha_deadline_passed(u->deadline))
      return status;
    trilha_pg_upgrade_report_wait(u, err->text);
    trilha_error_clear(err);
    trilha_pg_rights_done(rights);
    u->adopted = 0;
    *u->lock_hint = '\0';
    trilha_clock_sleep_ms(RETRY_PAUSE_MS);
  }
}

/* Tells the operator what state a failed upgrade has left. */
static void add_advice(const trilha_pg_upgrade *u, bool committed, trilha_error *err) {
  const trilha_error cause = *err;
  const char *state = committed ? "The migrations are committed and the new release can run, but slowly without it"
                      : cause.status == TRILHA_OUTCOME_UNKNOWN ? "The upgrade was applied whole or not at all"
                      : u->outbox == NULL                      ? "The event log was not changed"
                                                               : "This outbox was not changed";
  trilha_error_clear(err);
  trilha_error_set(err, cause.status, cause.code,
                   "%s. %s. Running processes keep working. Remove the cause and run `trilha %s%s` again%s%s",
                   cause.text, state, u->outbox == NULL ? "init" : "outbox install --schema ",
                   u->outbox == NULL ? "" : u->outbox, *u->lock_hint == '\0' ? "" : ". ", u->lock_hint);
  memcpy(err->sqlstate, cause.sqlstate, sizeof err->sqlstate);
}

static const char *outcome_of(const trilha_pg_upgrade *u, int i) {
  if (u->found.applied[i]) return "present";
  if (i < u->adopted) return "adopted";
  return u->dry_run ? "pending" : "applied";
}

/* Closes the connection, which rolls back what is open, and ends what the scripts left in the session. */
static trilha_status upgrade(trilha_pg_upgrade *u, trilha_pg_rights *rights, bool *ret_done, trilha_error *err) {
  u->next_report = trilha_deadline_in_ms(FIRST_REPORT_MS);
  trilha_status status = u->c->pg == NULL ? trilha_pg_connect(u->s->target, u->c, TRILHA_NO_DEADLINE, err) : TRILHA_OK;
  if (status == TRILHA_OK) status = attempt_until_deadline(u, rights, err);
  const bool done = status == TRILHA_OK && *u->found.newer == '\0', changes = rights->migrating && !u->dry_run;
  if (done && has_tables(u)) status = trilha_pg_finish_indexes(u, err);
  trilha_pg_disconnect(u->c);
  /* The statements that other sessions prepared may no longer fit. */
  if (done && changes && (u->outbox == NULL || has_tables(u))) trilha_pg_renew_sessions(u->s);
  if (status != TRILHA_OK && !u->dry_run && has_tables(u) && (done || changes || u->prepared)) add_advice(u, done, err);
  *ret_done = done;
  return status;
}

trilha_status trilha_pg_upgrade_run(trilha_pg_upgrade *u, trilha_migration_report report, void *user,
                                    trilha_error *err) {
  trilha_pg_rights rights = {.outbox = u->outbox, .dry_run = u->dry_run};
  trilha_error cause = {0};
  trilha_status status = trilha_pg_take(u->s, TRILHA_PG_MIGRATE, TRILHA_NO_DEADLINE, &u->c, err);
  if (status != TRILHA_OK) return status;
  bool done = false;
  if (!u->dry_run && trilha_pg_is_unchanged(u, &rights)) {
    status = trilha_pg_commit_migration(u->s, u->c, false, &cause); /* a synchronous standby must have what was found */
    done = status == TRILHA_OK;
  } else {
    status = upgrade(u, &rights, &done, &cause);
  }
  trilha_pg_give_back(u->s, u->c);
  if (done) trilha_pg_rights_report(&rights, &u->s->diagnostics);
  trilha_pg_rights_done(&rights);
  if (status != TRILHA_OK) return trilha_error_copy(err, &cause);
  for (int i = 0; report != NULL && i < u->found.count; i++) report(user, u->found.known[i].name, outcome_of(u, i));
  return TRILHA_OK;
}
