/* jobs/retention: the argument `retention`, and the job that applies it once. */
#include "jobs/jobs_internal.h"
#include "view/purge.h"

/* As for a source of the service. */
enum { MESSAGES_DAYS = 30, INBOX_DAYS = 60, RESTORE_DAYS = 14 };

static int64_t period(trilha_job *job, const char *name, int64_t otherwise) {
  return trilha_job_text(job, name).data == NULL ? otherwise : trilha_job_integer(job, name);
}

bool trilha_job_retention(trilha_job *job, trilha_purge_options *ret_retention) {
  const trilha_text flag = trilha_job_text(job, "retention");
  const bool defaults = trilha_text_is(flag, "true");
  if (flag.data != NULL && !defaults && !trilha_text_is(flag, "false"))
    trilha_error_set(&job->invalid, TRILHA_USAGE, "ARGUMENT_INVALID",
                     "retention must be true, false or an object of periods");
  if (!defaults && !trilha_job_is_object(job, "retention")) return false;
  *ret_retention = (trilha_purge_options){
      .messages_ms = period(job, "retention.messagesMs", defaults ? MESSAGES_DAYS * TRILHA_JOB_DAY_MS : -1),
      .inbox_ms = period(job, "retention.inboxMs", defaults ? INBOX_DAYS * TRILHA_JOB_DAY_MS : -1),
      .restore_ms = period(job, "retention.restoreMs", RESTORE_DAYS * TRILHA_JOB_DAY_MS),
      .receipts_ms = period(job, "retention.receiptsMs", 0),
      .aggregates_ms = period(job, "retention.aggregatesMs", 0),
      .inbox_marks_ms = period(job, "retention.inboxMarksMs", 0),
      .interval_ms = period(job, "retention.intervalMs", 0)};
  /* A purge that leaves the inbox alone does not replace the stored window with the default. */
  ret_retention->retry_ms =
      period(job, "retention.retryMs", ret_retention->inbox_ms < 0 ? 0 : TRILHA_RETRY_WINDOW_DEFAULT_MS);
  if (job->invalid.status == TRILHA_OK && trilha_purge_check(ret_retention, &job->invalid) != TRILHA_OK)
    trilha_error_while(&job->invalid, "reading the option retention, which also sets the retry and restore windows");
  return true;
}

static trilha_status purge_outbox(trilha_job *job, trilha_error *error) {
  trilha_purge_options retention = {0};
  trilha_purged result = {0};
  if (!trilha_job_retention(job, &retention))
    trilha_error_set(&job->invalid, TRILHA_USAGE, "ARGUMENT_INVALID", "retention is required");
  retention.dry_run = trilha_job_flag(job, "dryRun");
  retention.user = trilha_job_text(job, "user");
  retention.reason = trilha_job_text(job, "reason");
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK) status = trilha_outbox_purge(job->outbox, &retention, NULL, NULL, &result, error);
  if (status == TRILHA_OK) TRILHA_JSON_PUT_OBJECT(&job->out, trilha_view_purged, &result, retention.dry_run);
  return status;
}

const trilha_job_kind trilha_retention_jobs[] = {
    {"purgeOutbox", purge_outbox, .arguments = TRILHA_JOB_OUTBOX TRILHA_JOB_RETENTION "dryRun user reason",
     .without_log = true},
    {0},
};
