/* lib/partition: the calls of trilha/partition.h. The steps themselves are SQL functions; this file repeats them. */
#include "trilha/partition.h"

#include <stdio.h>

#include "archive/archive.h"
#include "base/error.h"
#include "base/fault.h"
#include "lib/handle.h"

enum { STATEMENT_MS = 60000, DEFAULT_BATCH = 10000, DEFAULT_WAIT_MS = 60000, RETRY_PAUSE_MS = 400, NAME_SIZE = 32 };

static trilha_status read_rows(trilha *handle, trilha_statement_call statement, trilha_error *err) {
  return trilha_archive_sql(trilha_archive_of(handle->store), statement, trilha_deadline_in_ms(STATEMENT_MS), err);
}

static void copy_text(char *out, size_t room, trilha_text text) {
  (void)snprintf(out, room, "%.*s", (int)text.size, text.size == 0 ? "" : text.data);
}

typedef struct found_state {
  trilha_partition_state state;
  bool supported;
} found_state;

static trilha_status keep_state(void *user, const trilha_sql_archive_partition_state_row *row, trilha_error *err) {
  found_state *found = user;
  char layout[NAME_SIZE];
  (void)err;
  copy_text(layout, sizeof layout, row->layout);
  found->supported = strcmp(layout, "unsupported") != 0;
  if (strcmp(layout, "converting") == 0) found->state.layout = TRILHA_LOG_CONVERTING;
  if (strcmp(layout, "partitioned") == 0) found->state.layout = TRILHA_LOG_PARTITIONED;
  found->state.partitions = row->partitions;
  found->state.room = row->room;
  copy_text(found->state.month, sizeof found->state.month, row->month);
  found->state.overdue = row->overdue;
  return TRILHA_OK;
}

static trilha_status read_state(trilha *handle, found_state *found, trilha_error *err) {
  const trilha_statement_call statement = trilha_sql_archive_partition_state(keep_state, found);
  *found = (found_state){0};
  return read_rows(handle, statement, err);
}

trilha_status trilha_log_get_partition_state(trilha *handle, trilha_partition_state *ret_state, trilha_error *error) {
  found_state found;
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  if (ret_state == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "ret_state is NULL");
  status = read_state(handle, &found, error);
  if (status != TRILHA_OK) return status;
  *ret_state = found.state;
  return TRILHA_OK;
}

/* --- steps -------------------------------------------------------------------------------------------------------- */

typedef struct run {
  trilha *handle;
  trilha_partition_job job;
  found_state found;
  int64_t estimated, obstacles;
  char step[NAME_SIZE], partition[NAME_SIZE]; /* of the last step */
  int64_t copied;
} run;

static trilha_status begin(run *r, const trilha_partition_job *job, trilha_error *err) {
  trilha_status status = trilha_handle_check(r->handle, err);
  r->job = job != NULL ? *job : (trilha_partition_job){0};
  if (r->job.batch <= 0) r->job.batch = DEFAULT_BATCH;
  if (r->job.wait_ms <= 0) r->job.wait_ms = DEFAULT_WAIT_MS;
  return status == TRILHA_OK ? read_state(r->handle, &r->found, err) : status;
}

static trilha_status report(const run *r, const char *name, trilha_text subject, trilha_error *err) {
  const trilha_partition_step step = {name, subject, r->copied, r->estimated};
  const trilha_status status = r->job.visit == NULL ? TRILHA_OK : r->job.visit(r->job.user, &step);
  if (status == TRILHA_OK) return status;
  return trilha_error_set(err, status, "PARTITION_STOPPED", "stopped; run the same command again to continue");
}

static trilha_status keep_step(void *user, const trilha_sql_archive_partition_convert_row *row, trilha_error *err) {
  run *r = user;
  (void)err;
  copy_text(r->step, sizeof r->step, row->step);
  copy_text(r->partition, sizeof r->partition, row->partition);
  r->copied = row->copied;
  return TRILHA_OK;
}

/* A step has no deadline, because checking a constraint reads a whole partition. */
static trilha_status repeat_until_done(run *r, bool converts, trilha_error *err) {
  const trilha_sql_archive_partition_convert_params params = {
      .user = trilha_text_of(r->handle->user == NULL ? "unknown" : r->handle->user), .batch = r->job.batch};
  const trilha_statement_call statement = converts ? trilha_sql_archive_partition_convert(&params, keep_step, r)
                                                   : trilha_sql_archive_partition_maintain(&params, keep_step, r);
  trilha_deadline patience = trilha_deadline_in_ms(r->job.wait_ms);
  for (;;) {
    trilha_status status = trilha_archive_sql(trilha_archive_of(r->handle->store), statement, TRILHA_NO_DEADLINE, err);
    if (status != TRILHA_OK || strcmp(r->step, "done") == 0) return status;
    if (TRILHA_FAULT("partition.step.committed"))
      return trilha_error_set(err, TRILHA_UNAVAILABLE, "PARTITION_STOPPED", "a fault point ended the call");
    status = report(r, r->step, trilha_text_of(*r->partition == '\0' ? NULL : r->partition), err);
    if (status != TRILHA_OK) return status;
    if (strcmp(r->step, "waiting") != 0)
      patience = trilha_deadline_in_ms(r->job.wait_ms);
    else if (trilha_deadline_passed(patience))
      return trilha_error_set(err, TRILHA_TIMEOUT, "PARTITION_BUSY",
                              "a long transaction keeps using the log; look for it in pg_stat_activity, and run the "
                              "same command again when it has ended");
    else
      trilha_clock_sleep_ms(RETRY_PAUSE_MS);
  }
}

static trilha_status report_obstacle(void *user, const trilha_sql_archive_partition_obstacles_row *row,
                                     trilha_error *err) {
  run *r = user;
  r->obstacles++;
  return report(r, "obstacle", row->finding, err);
}

static trilha_status report_kept(void *user, const trilha_sql_archive_partition_kept_row *row, trilha_error *err) {
  return report(user, "kept", row->finding, err);
}

static trilha_status maintain(run *r, trilha_error *err) {
  const trilha_statement_call kept = trilha_sql_archive_partition_kept(report_kept, r);
  const trilha_status status = repeat_until_done(r, false, err);
  return status == TRILHA_OK ? read_rows(r->handle, kept, err) : status;
}

static trilha_status keep_estimate(void *user, const trilha_sql_archive_partition_estimate_row *row,
                                   trilha_error *err) {
  (void)err;
  ((run *)user)->estimated = row->ids;
  return TRILHA_OK;
}

trilha_status trilha_log_partition(trilha *handle, const trilha_partition_job *job, trilha_error *error) {
  run r = {.handle = handle};
  const trilha_statement_call obstacles = trilha_sql_archive_partition_obstacles(report_obstacle, &r);
  const trilha_statement_call estimate = trilha_sql_archive_partition_estimate(keep_estimate, &r);
  trilha_status status = begin(&r, job, error);
  if (status != TRILHA_OK) return status;
  if (!r.found.supported)
    return trilha_error_set(error, TRILHA_UNSUPPORTED, "PARTITION_UNSUPPORTED",
                            "only a PostgreSQL log has partitions; `trilha archive run` keeps a SQLite log small");
  status = read_rows(handle, obstacles, error);
  if (status == TRILHA_DENIED) trilha_error_while(error, "converting the log, which only its owner may do");
  if (status == TRILHA_OK && r.obstacles > 0)
    return trilha_error_set(error, TRILHA_CONFLICT, "PARTITION_OBSTACLE",
                            "the log cannot be converted until these obstacles are removed: %lld",
                            (long long)r.obstacles);
  if (status != TRILHA_OK || r.job.dry_run) return status;
  status = read_rows(handle, estimate, error);
  if (status == TRILHA_OK) status = repeat_until_done(&r, true, error);
  return status == TRILHA_OK ? maintain(&r, error) : status;
}

trilha_status trilha_log_maintain(trilha *handle, const trilha_partition_job *job, trilha_error *error) {
  run r = {.handle = handle};
  const trilha_status status = begin(&r, job, error);
  if (status != TRILHA_OK || r.found.state.layout != TRILHA_LOG_PARTITIONED) return status;
  return maintain(&r, error);
}
