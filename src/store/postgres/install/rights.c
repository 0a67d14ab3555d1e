/* store/postgres/install/rights: comparing and repairing privileges; granting and revoking duties. */
#include <string.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "store/postgres/install/install.h"
#include "store/postgres/outbox/outbox.h"

enum { STAGE, ROLE, OBJECT, STATEMENT };                                     /* columns of the query differences */
enum { STAGE_OWNER = 1, STAGE_GRANT = 4, STAGE_KEPT = 5, STAGE_BACKUP = 6 }; /* stages 2 and 3 revoke */
enum { HAS_OBJECTS, HAS_DUTY_TABLE, IS_OWNER };                              /* columns of the query state */

bool trilha_pg_rights_read_state(trilha_pg_rights *r, const PGresult *state) {
  r->is_owner = trilha_pg_get_bool(state, 0, IS_OWNER);
  return trilha_pg_get_bool(state, 0, HAS_OBJECTS) && trilha_pg_get_bool(state, 0, HAS_DUTY_TABLE);
}

/* The differences are ordered by their stage. */
bool trilha_pg_rights_need_repair(const trilha_pg_rights *r) {
  return PQntuples(r->missing_roles) > 0 ||
         (PQntuples(r->differences) > 0 && trilha_pg_get_i64(r->differences, 0, STAGE) < STAGE_KEPT);
}

trilha_status trilha_pg_rights_compare(trilha_pg_rights *r, trilha_pg_connection *c, bool migrating,
                                       trilha_error *err) {
  trilha_pg_marks marks = {.outbox = r->outbox};
  TRILHA_PG_RESULT_SCOPED *state = NULL;
  trilha_status status = trilha_pg_install_query(c, trilha_sql_install_state, &marks, NULL, &state, err);
  if (status != TRILHA_OK) return status;
  r->migrating = migrating;
  r->is_owner = trilha_pg_get_bool(state, 0, IS_OWNER);
  if (!r->is_owner || !trilha_pg_get_bool(state, 0, HAS_OBJECTS)) return TRILHA_OK;
  if (trilha_pg_get_bool(state, 0, HAS_DUTY_TABLE))
    status = trilha_pg_install_query(c, trilha_sql_install_missing_roles, &marks, NULL, &r->missing_roles, err);
  else
    marks.recorded =
        r->outbox == NULL ? trilha_sql_install_recorded_by_shared_roles : trilha_sql_install_recorded_by_functions;
  if (marks.recorded == NULL && migrating && r->outbox == NULL)
    marks.recorded = trilha_sql_install_recorded_before_upgrade;
  if (marks.recorded == trilha_sql_install_recorded_by_functions)
    status = trilha_pg_install_query(c, trilha_sql_install_assumed_duties, &marks, NULL, &r->assumed_duties, err);
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_null(&p, TRILHA_PG_TEXT);
  if (status == TRILHA_OK)
    status = trilha_pg_install_query(c, trilha_sql_install_differences, &marks, &p, &r->differences, err);
  if (status != TRILHA_OK) trilha_error_while(err, "comparing the rights");
  return status;
}

trilha_status trilha_pg_rights_repair(trilha_pg_rights *r, trilha_pg_connection *c, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  if (!r->dry_run && (r->is_owner || r->migrating)) {
    TRILHA_BUFFER_SCOPED sql;
    trilha_buffer_init(&sql, 0);
    trilha_pg_add_rights_step(&sql, r->outbox);
    status = trilha_buffer_check(&sql, err);
    if (status == TRILHA_OK) status = trilha_pg_script(c, sql.data, err);
    if (status != TRILHA_OK) trilha_error_while(err, "setting the rights");
  }
  return status == TRILHA_OK ? trilha_pg_rights_survey(r, c, err) : status;
}

trilha_status trilha_pg_rights_survey(trilha_pg_rights *r, trilha_pg_connection *c, trilha_error *err) {
  if (r->outbox != NULL || !r->is_owner) return TRILHA_OK;
  const trilha_pg_marks marks = {0};
  const trilha_status status =
      trilha_pg_install_query(c, trilha_sql_install_shared_reach, &marks, NULL, &r->shared_reach, err);
  if (status != TRILHA_OK) return status;
  return trilha_pg_install_query(c, trilha_sql_install_row_security_gaps, &marks, NULL, &r->row_security_gaps, err);
}

void trilha_pg_rights_done(trilha_pg_rights *r) {
  trilha_pg_clear(&r->differences);
  trilha_pg_clear(&r->missing_roles);
  trilha_pg_clear(&r->assumed_duties);
  trilha_pg_clear(&r->shared_reach);
  trilha_pg_clear(&r->row_security_gaps);
}

/* --- reporting --------------------------------------------------------------------------------------------------- */

/* libpq terminates text values in binary results too. */
static const char *string_at(const PGresult *result, int row, int column) {
  return PQgetvalue(result, row, column);
}

/* Rows first to end - 1 of the differences have one stage and one role. */
static void report_role(const trilha_pg_rights *r, int first, int end, const trilha_diagnostics *sink) {
  int64_t stage = trilha_pg_get_i64(r->differences, first, STAGE);
  const char *role = string_at(r->differences, first, ROLE);
  const bool kept = stage == STAGE_KEPT;
  const char *outcome = kept ? "kept" : r->dry_run ? "would repair" : "repaired";
  const char *action = kept                   ? "keep"
                       : stage == STAGE_OWNER ? "change owner"
                       : stage == STAGE_GRANT ? "grant"
                                              : "revoke";
  const char *fault = stage == STAGE_OWNER   ? "should own"
                      : stage == STAGE_GRANT ? "lacks privileges of its duties on"
                                             : "has privileges outside its duties on";
  TRILHA_BUFFER_SCOPED text;
  trilha_buffer_init(&text, 0);
  trilha_buffer_add_format(&text, "%s: role %s %s %s", outcome, role, fault, string_at(r->differences, first, OBJECT));
  if (end - first > 1) trilha_buffer_add_format(&text, " and %d more", end - first - 1);
  if (stage != STAGE_OWNER && stage != STAGE_GRANT && strcmp(role, "public") != 0)
    trilha_buffer_add_format(
        &text, "; if it needs access, give it a duty with `trilha %sgrant`, or pg_read_all_data for a backup",
        r->outbox == NULL ? "" : "outbox ");
  if (kept)
    trilha_buffer_add_format(&text, ". To remove them, run `trilha %srevoke %s --duty extra`",
                             r->outbox == NULL ? "" : "outbox ", role);
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "role", role);
  trilha_fields_string(&fields, "action", action);
  trilha_fields_i64(&fields, "statements", end - first);
  if (kept && strcmp(role, "public") == 0)
    trilha_emit(sink, TRILHA_WARNING, "rights.public", trilha_buffer_text(&text).data, &fields);
  else if (kept)
    trilha_emit(sink, TRILHA_WARNING, "rights.kept", trilha_buffer_text(&text).data, &fields);
  else
    trilha_emit(sink, TRILHA_WARNING, "rights.differ", trilha_buffer_text(&text).data, &fields);
  for (int row = first; row < end; row++)
    trilha_emit(sink, TRILHA_INFO, "rights.statement", string_at(r->differences, row, STATEMENT), NULL);
}

static void report_backup_role(const char *role, const trilha_diagnostics *sink) {
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "role", role);
  trilha_buffer_add_format(&text, "role %s can read every table, payloads included, and gets that right on new tables",
                           role);
  trilha_emit(sink, TRILHA_INFO, "rights.backup_role", trilha_buffer_text(&text).data, &fields);
}

static void report_differences(const trilha_pg_rights *r, const trilha_diagnostics *sink) {
  const PGresult *d = r->differences;
  int count = d == NULL ? 0 : PQntuples(d);
  for (int first = 0, end = 0; first < count; first = end) {
    int64_t stage = trilha_pg_get_i64(d, first, STAGE);
    while (end < count && trilha_pg_get_i64(d, end, STAGE) == stage &&
           strcmp(string_at(d, end, ROLE), string_at(d, first, ROLE)) == 0)
      end++;
    if (stage == STAGE_BACKUP)
      report_backup_role(string_at(d, first, ROLE), sink);
    else if (stage != STAGE_GRANT || !r->migrating)
      report_role(r, first, end, sink); /* an upgrade may extend a duty */
  }
}

void trilha_pg_rights_report(const trilha_pg_rights *r, const trilha_diagnostics *sink) {
  TRILHA_BUFFER_SCOPED text;
  trilha_buffer_init(&text, 0);
  if (!r->is_owner)
    trilha_emit(sink, TRILHA_WARNING, "rights.unchecked", "the rights were not compared: only the owner can", NULL);
  report_differences(r, sink);
  for (int row = 0; r->missing_roles != NULL && row < PQntuples(r->missing_roles); row++) {
    trilha_buffer_add_format(&text, "role %s no longer exists: its duties (%s) %s removed",
                             string_at(r->missing_roles, row, 0), string_at(r->missing_roles, row, 1),
                             r->dry_run ? "would be" : "were");
    trilha_emit(sink, TRILHA_WARNING, "rights.role_missing", trilha_buffer_text(&text).data, NULL);
    trilha_buffer_clear(&text);
  }
  for (int row = 0; r->assumed_duties != NULL && row < PQntuples(r->assumed_duties); row++) {
    trilha_buffer_add_format(&text,
                             "role %s may execute every function, so it keeps the duties %s; revoke those that it does "
                             "not need with `trilha outbox revoke`",
                             string_at(r->assumed_duties, row, 0), string_at(r->assumed_duties, row, 1));
    trilha_emit(sink, TRILHA_WARNING, "rights.duties_assumed", trilha_buffer_text(&text).data, NULL);
    trilha_buffer_clear(&text);
  }
  for (int row = 0; r->row_security_gaps != NULL && row < PQntuples(r->row_security_gaps); row++) {
    trilha_buffer_add_format(&text, "%s shows the ids and types of events that the log's row security hides: run %s",
                             string_at(r->row_security_gaps, row, 0), string_at(r->row_security_gaps, row, 1));
    trilha_emit(sink, TRILHA_WARNING, "rights.row_security", trilha_buffer_text(&text).data, NULL);
    trilha_buffer_clear(&text);
  }
  if (r->shared_reach == NULL || PQntuples(r->shared_reach) == 0) return;
  trilha_buffer_add_format(
      &text,
      "the cluster-wide roles %s reach this database and others (%s), and so do their members; to "
      "separate them, `trilha grant` each login its duty here, then `trilha revoke` each of these roles",
      string_at(r->shared_reach, 0, 0), string_at(r->shared_reach, 0, 1));
  trilha_emit(sink, TRILHA_WARNING, "rights.shared_roles", trilha_buffer_text(&text).data, NULL);
}

/* --- granting and revoking --------------------------------------------------------------------------------------- */

/* Replaces PostgreSQL's words where Trilha knows the fix. */
static trilha_status explain(const trilha_error *cause, const char *outbox, trilha_text role, trilha_error *err) {
  if (strcmp(cause->sqlstate, "42704") == 0)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "ROLE_UNKNOWN",
                            "the server has no role \"%.*s\": check its spelling and case, or create it first",
                            (int)role.size, role.data);
  if (strcmp(cause->sqlstate, "42883") == 0 && outbox == NULL)
    return trilha_error_set(err, TRILHA_UNSUPPORTED, "STORE_OUTDATED",
                            "this database has no event log of this version: for an outbox, use `trilha outbox grant`; "
                            "for the log, run `trilha init`");
  trilha_error copy = *cause;
  if (outbox != NULL) trilha_pg_outbox_explain(copy.status, outbox, &copy);
  return trilha_error_copy(err, &copy);
}

/* One statement in a transaction of its own. */
static trilha_status call(trilha_pg_store *s, const char *outbox, const char *text, const trilha_pg_parameters *p,
                          PGresult **ret_result, trilha_error *err) {
  TRILHA_BUFFER_SCOPED sql;
  trilha_buffer_init(&sql, 0);
  trilha_pg_fill(&sql, text, &(trilha_pg_marks){.outbox = outbox});
  trilha_status status = trilha_buffer_check(&sql, err);
  if (status != TRILHA_OK) return status;
  const trilha_pg_step step = {.sql = sql.data, .parameters = p, .once = true};
  return trilha_pg_write_step(s, &step, trilha_deadline_in_ms(s->lock_timeout_ms), ret_result, err);
}

static trilha_status set_duty(trilha_pg_store *s, const trilha_duty_change *change, trilha_error *err) {
  const char *outbox = change->outbox;
  trilha_error cause = {0};
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, change->role);
  trilha_pg_add_text(&p, change->duty);
  const char *sql = change->revoke ? trilha_sql_install_revoke : trilha_sql_install_grant;
  if (call(s, outbox, sql, &p, &result, &cause) != TRILHA_OK) return explain(&cause, outbox, change->role, err);
  trilha_pg_clear(&result);
  sql = change->revoke ? trilha_sql_install_after_revoke : trilha_sql_install_after_grant;
  trilha_status status = call(s, outbox, sql, &p, &result, err);
  if (status != TRILHA_OK || PQntuples(result) == 0) return status;
  TRILHA_BUFFER_SCOPED text;
  trilha_buffer_init(&text, 0);
  trilha_buffer_add_format(&text, "role %.*s %s: %s", (int)change->role.size, change->role.data,
                           change->revoke ? "still has access, as the owner or as a member of"
                                          : "cannot use the schema until the schema's owner runs",
                           string_at(result, 0, 0));
  trilha_emit(&s->diagnostics, TRILHA_WARNING, "rights.incomplete", trilha_buffer_text(&text).data, NULL);
  return TRILHA_OK;
}

trilha_status trilha_postgres_set_duty(const trilha_store_options *options, const trilha_duty_change *change,
                                       trilha_error *err) {
  trilha_pg_store *s = NULL;
  trilha_status status = trilha_pg_open_bare(options, &s, err);
  if (status == TRILHA_OK) status = set_duty(s, change, err);
  trilha_pg_close(s);
  return status;
}
