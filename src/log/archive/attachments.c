/* archive/attachments: what is attached to the log, and what else keeps events from moving or from being read.
 *
 * The rules are in the database, where each step applies them again in its own transaction: core.log_attachments() on
 * PostgreSQL, the view core_log_attachment on SQLite. This file asks beforehand, and reports all findings at once. */
#include <stdio.h>

#include "archive/archive_internal.h"
#include "base/moment.h"

enum { KIND_SIZE = 16, LOOK_AHEAD_EVENTS = 1000 };

trilha_status trilha_archive_notify(const trilha_archive_job *job, const char *kind, trilha_text text,
                                    trilha_error *err) {
  const trilha_archive_notice notice = {kind, text};
  const trilha_status status = job->notice == NULL ? TRILHA_OK : job->notice(job->user, &notice);
  return status == TRILHA_OK ? status : trilha_error_set(err, status, "ARCHIVE_STOPPED", "the visitor ended the call");
}

/* --- attached objects --------------------------------------------------------------------------------------------- */

typedef struct findings {
  const trilha_archive_job *job;
  int64_t obstacles, columns;
  trilha_buffer texts; /* of the obstacles */
} findings;

static trilha_status add_finding(void *user, const trilha_sql_archive_attachments_row *row, trilha_error *err) {
  findings *f = user;
  char kind[KIND_SIZE];
  const bool column = trilha_text_is(row->kind, "column");
  const bool refuses = column || trilha_text_is(row->kind, "obstacle");
  snprintf(kind, sizeof kind, "%.*s", (int)row->kind.size, row->kind.data);
  f->columns += column;
  if (refuses)
    trilha_buffer_add_format(&f->texts, " (%lld) %.*s.", (long long)++f->obstacles, (int)row->finding.size,
                             row->finding.data);
  return trilha_archive_notify(f->job, refuses ? "obstacle" : kind, row->finding, err);
}

static trilha_status find(trilha_archive *a, const char *operation, findings *f, trilha_error *err) {
  const trilha_sql_archive_attachments_params params = {.operation = trilha_text_of(operation)};
  const trilha_statement_call list = trilha_sql_archive_attachments(&params, add_finding, f);
  const trilha_status status = trilha_archive_sql(a, list, trilha_archive_soon(), err);
  return status == TRILHA_OK ? trilha_buffer_check(&f->texts, err) : status;
}

trilha_status trilha_archive_refuse_obstacles(trilha_archive *a, const char *operation, const trilha_archive_job *job,
                                              trilha_error *err) {
  findings f = {.job = job};
  trilha_status status = find(a, operation, &f, err);
  const bool only_columns = f.columns == f.obstacles;
  if (status == TRILHA_OK && f.obstacles > 0)
    status = trilha_error_set(err, only_columns ? TRILHA_UNSUPPORTED : TRILHA_CONFLICT,
                              only_columns ? "ARCHIVE_COLUMN_UNKNOWN" : "ARCHIVE_OBSTACLE",
                              "events cannot be moved until these obstacles are removed:%.*s", (int)f.texts.size,
                              f.texts.data);
  trilha_buffer_done(&f.texts);
  return status;
}

trilha_status trilha_archive_name_obstacles(trilha_archive *a, const char *operation, trilha_status status,
                                            trilha_error *err) {
  trilha_error named = {0};
  if (status == TRILHA_OK || status == TRILHA_CANCELLED || status == TRILHA_UNAVAILABLE || status == TRILHA_TIMEOUT)
    return status;
  const trilha_status found = trilha_archive_refuse_obstacles(a, operation, &(trilha_archive_job){0}, &named);
  if (found != TRILHA_CONFLICT && found != TRILHA_UNSUPPORTED) return status;
  trilha_error_clear(err);
  return trilha_error_copy(err, &named);
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

typedef struct readable {
  bool restricted;
  int64_t boundary, stranded;
  char month[TRILHA_ARCHIVE_MONTH_SIZE];
} readable;

static trilha_status keep_access(void *user, const trilha_sql_archive_readable_row *row, trilha_error *err) {
  readable *found = user;
  (void)err;
  *found = (readable){row->restricted, row->boundary, row->stranded, ""};
  if (row->month.data != NULL)
    snprintf(found->month, sizeof found->month, "%.*s", (int)row->month.size, row->month.data);
  return TRILHA_OK;
}

trilha_status trilha_archive_require_readable(trilha_archive *a, int64_t sound_to, trilha_deadline deadline,
                                              trilha_error *err) {
  readable found = {0};
  const trilha_sql_archive_readable_params params = {.sound_to = sound_to};
  const trilha_statement_call ask = trilha_sql_archive_readable(&params, keep_access, &found);
  const trilha_status status = trilha_archive_sql(a, ask, deadline, err);
  if (status != TRILHA_OK) return status;
  if (found.restricted)
    return trilha_error_set(err, TRILHA_DENIED, "ARCHIVE_ROW_SECURITY",
                            "row level security or column privileges restrict what this role reads of the log, and the "
                            "archive cannot enforce them; run `trilha archive restore --all --yes` as the log's owner");
  if (*found.month != '\0')
    return trilha_error_set(
        err, TRILHA_CORRUPT, "ARCHIVE_EVENTS_LEFT_BEHIND",
        "the archiver left events behind in the database, from event %lld on, where readers would "
        "skip them; nothing is lost: run `trilha archive restore --month %s --yes`, and archive again",
        (long long)found.stranded, found.month);
  atomic_store(&a->sound_to, found.boundary);
  return TRILHA_OK;
}

trilha_status trilha_archive_admit(trilha_archive_reader *r) {
  if (r->admitted) return TRILHA_OK;
  const trilha_status status =
      trilha_archive_require_readable(r->archive, atomic_load(&r->archive->sound_to), r->deadline, &r->error);
  r->admitted = status == TRILHA_OK;
  return status;
}

/* --- an event that blocks ----------------------------------------------------------------------------------------- */

static trilha_status report_blocker(void *user, const trilha_sql_archive_blocker_row *row, trilha_error *err) {
  const findings *f = user;
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_buffer_add_format(
      &text,
      "archiving stops at event %lld (%.*s), whose criado_em is %.*s: events leave in the order "
      "of the log, so all later ones wait; `trilha archive run --before TIME` with a later time moves it "
      "with all others stored until then",
      (long long)row->sequence_number, (int)row->event_id.size, row->event_id.data, (int)row->criado_em.size,
      row->criado_em.data);
  const trilha_status status = trilha_buffer_check(&text, err);
  return status == TRILHA_OK ? trilha_archive_notify(f->job, "blocked", trilha_buffer_text(&text), err) : status;
}

trilha_status trilha_archive_name_blocker(trilha_archive *a, const trilha_archive_job *job, int64_t after,
                                          int64_t before_us, trilha_error *err) {
  findings f = {.job = job};
  char before[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(trilha_timestamp_clamp(before_us), before);
  const trilha_sql_archive_blocker_params params = {
      .after = after, .before = trilha_text_of(before), .limit = LOOK_AHEAD_EVENTS};
  const trilha_statement_call ask = trilha_sql_archive_blocker(&params, report_blocker, &f);
  return job->notice == NULL ? TRILHA_OK : trilha_archive_sql(a, ask, trilha_archive_soon(), err);
}

/* --- all of it ---------------------------------------------------------------------------------------------------- */

static trilha_status report_behind(void *user, const trilha_sql_archive_expiry_behind_row *row, trilha_error *err) {
  return trilha_archive_notify(((const findings *)user)->job, "behind", row->colonia, err);
}

static trilha_status report_expiry_obstacle(void *user, const trilha_sql_archive_expiry_obstacles_row *row,
                                            trilha_error *err) {
  return trilha_archive_notify(((const findings *)user)->job, "obstacle", row->finding, err);
}

trilha_status trilha_archive_list_notices(trilha_archive *a, const trilha_archive_job *job, trilha_error *err) {
  findings f = {.job = job};
  trilha_error problem = {0};
  int64_t before_us = 0;
  trilha_status status = trilha_archive_read_before(job, &before_us, err);
  if (status == TRILHA_OK) status = find(a, "read", &f, err);
  if (status == TRILHA_OK) status = find(a, "remove", &f, err);
  const trilha_statement_call expiry = trilha_sql_archive_expiry_obstacles(report_expiry_obstacle, &f);
  if (status == TRILHA_OK && job->ids_ms != 0) status = trilha_archive_sql(a, expiry, trilha_archive_soon(), err);
  const trilha_statement_call behind = trilha_sql_archive_expiry_behind(report_behind, &f);
  if (status == TRILHA_OK && atomic_load(&a->watch.horizon) > 0)
    status = trilha_archive_sql(a, behind, trilha_archive_soon(), err);
  trilha_buffer_done(&f.texts);
  if (status != TRILHA_OK) return status;
  status = trilha_archive_require_readable(a, 0, trilha_archive_soon(), &problem);
  if (strcmp(problem.code, "ARCHIVE_EVENTS_LEFT_BEHIND") == 0)
    status = trilha_archive_notify(job, "left_behind", trilha_text_of(problem.text), err);
  else if (strcmp(problem.code, "ARCHIVE_ROW_SECURITY") == 0)
    status = TRILHA_OK; /* reported above, for all roles */
  else if (status != TRILHA_OK)
    return trilha_error_copy(err, &problem);
  return status == TRILHA_OK ? trilha_archive_name_blocker(a, job, 0, before_us, err) : status;
}

trilha_status trilha_archive_read_before(const trilha_archive_job *job, int64_t *ret_us, trilha_error *err) {
  const int64_t now = trilha_clock_wall_us();
  char start[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(now, start);
  memcpy(start + TRILHA_ARCHIVE_MONTH_SIZE - 1, "-01", sizeof "-01");
  const trilha_text before = trilha_text_of(job->before == NULL ? start : job->before);
  if (trilha_moment_parse(before, now, ret_us)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_USAGE, "ARCHIVE_SETTING_INVALID", "before must be %s",
                          trilha_moment_expected(before));
}
