/* jobs/repair: the jobs that show a message with its history, and that complete advice. */
#include "doctor/advice.h"
#include "jobs/jobs_internal.h"
#include "view/operator.h"
#include "view/outbox.h"

static trilha_status add_delivery(void *user, const trilha_outbox_entry *entry) {
  trilha_buffer *out = user;
  if (out->size == 0) {
    trilha_json_open(out);
    trilha_view_message(out, entry);
    trilha_json_open_array(out, "deliveries");
  }
  TRILHA_JSON_PUT_OBJECT(out, trilha_view_delivery, entry);
  return TRILHA_OK;
}

static trilha_status add_attempt(void *out, const trilha_outbox_attempt *attempt) {
  TRILHA_JSON_PUT_OBJECT(out, trilha_view_attempt, attempt);
  return TRILHA_OK;
}

static trilha_status add_revision(void *out, const trilha_outbox_revision *revision) {
  TRILHA_JSON_PUT_OBJECT(out, trilha_view_revision, revision);
  return TRILHA_OK;
}

static trilha_status add_receipt(void *out, const trilha_outbox_receipt *receipt) {
  TRILHA_JSON_PUT_OBJECT(out, trilha_view_receipt, receipt);
  return TRILHA_OK;
}

static trilha_buffer *next_array(trilha_job *job, const char *name) {
  trilha_json_close_array(&job->out);
  trilha_json_open_array(&job->out, name);
  return &job->out;
}

static trilha_status inspect_message(trilha_job *job, trilha_error *error) {
  const trilha_text id = trilha_job_required(job, "message_id");
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK) status = trilha_outbox_message(job->outbox, id, add_delivery, &job->out, error);
  if (status == TRILHA_OK)
    status = trilha_outbox_attempts(job->outbox, id, add_attempt, next_array(job, "attempts"), error);
  if (status == TRILHA_OK)
    status = trilha_outbox_revisions(job->outbox, id, add_revision, next_array(job, "revisions"), error);
  if (status == TRILHA_OK)
    status = trilha_outbox_receipts(job->outbox, id, add_receipt, next_array(job, "receipts"), error);
  trilha_view_close_list(&job->out);
  return status;
}

/* It asks no database, so a binding may call it on any thread. */
static trilha_status complete_advice(trilha_job *job, trilha_error *error) {
  trilha_advice advice;
  if (!trilha_advice_of_host(trilha_job_text(job, "host"), &advice))
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_INVALID", "host must be node or dotnet");
  const trilha_text schema = trilha_job_text(job, "schema");
  advice.schema = schema.size == 0 ? NULL : schema.data;
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_advice_add_error(&text, &advice, trilha_job_text(job, "code"), trilha_job_text(job, "text"));
  TRILHA_JSON_PUT_OBJECT(&job->out, trilha_json_put_text, "text", trilha_buffer_text(&text));
  return trilha_buffer_check(&text, error);
}

const trilha_job_kind trilha_repair_jobs[] = {
    {"completeAdvice", complete_advice, .arguments = "text host schema code", .without_log = true},
    {"inspectMessage", inspect_message, .arguments = TRILHA_JOB_OUTBOX "message_id", .without_log = true},
    {0},
};
