/* jobs/repair: what an operator sees and repairs in an outbox. These are the calls and results of the service's routes,
 * so the database checks the same duties and writes the same audit rows. */
#include "view/repair.h"
#include "doctor/advice.h"
#include "jobs/jobs_internal.h"
#include "view/breaker.h"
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

static trilha_status reveal_message(trilha_job *job, trilha_error *error) {
  const trilha_text id = trilha_job_required(job, "message_id");
  const trilha_text user = trilha_job_required(job, "user"), reason = trilha_job_required(job, "reason");
  int64_t revision = trilha_job_integer(job, "revision");
  char *payload = NULL;
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK)
    status = trilha_outbox_reveal(job->outbox, id, revision, user, reason, &payload, &revision, error);
  if (status != TRILHA_OK) return status;
  trilha_json_open(&job->out);
  trilha_json_put_number(&job->out, "revision", revision);
  trilha_json_put_string(&job->out, "payload", payload);
  trilha_json_close(&job->out);
  trilha_free(payload);
  return TRILHA_OK;
}

typedef struct revealed_errors {
  trilha_buffer *attempts, *answers;
} revealed_errors;

static trilha_status add_revealed_attempt(void *user, const trilha_outbox_attempt *attempt) {
  return add_attempt(((revealed_errors *)user)->attempts, attempt);
}

static trilha_status add_answer(void *user, const trilha_outbox_answer *answer) {
  TRILHA_JSON_PUT_OBJECT(((revealed_errors *)user)->answers, trilha_view_answer, answer);
  return TRILHA_OK;
}

static trilha_status reveal_errors(trilha_job *job, trilha_error *error) {
  const trilha_text id = trilha_job_required(job, "message_id");
  const trilha_text user = trilha_job_required(job, "user"), reason = trilha_job_required(job, "reason");
  TRILHA_BUFFER_SCOPED answers = {0}; /* continues job->out after the last attempt */
  trilha_json_open(&job->out);
  trilha_json_open_array(&job->out, "attempts");
  trilha_json_close_array(&answers);
  trilha_json_open_array(&answers, "answers");
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK)
    status = trilha_outbox_reveal_attempts(job->outbox, id, user, reason, add_revealed_attempt, add_answer,
                                           &(revealed_errors){&job->out, &answers}, error);
  if (status == TRILHA_OK) status = trilha_buffer_check(&answers, error);
  trilha_buffer_add_text(&job->out, trilha_buffer_text(&answers));
  trilha_view_close_list(&job->out);
  return status;
}

static trilha_status correct_message(trilha_job *job, trilha_error *error) {
  const trilha_outbox_correction correction = {.message_id = trilha_job_required(job, "message_id"),
                                               .payload = trilha_job_required(job, "payload"),
                                               .revision = trilha_job_integer(job, "revision"),
                                               .user = trilha_job_required(job, "user"),
                                               .reason = trilha_job_required(job, "reason"),
                                               .dry_run = trilha_job_flag(job, "dryRun")};
  trilha_outbox_corrected corrected = {0};
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK) status = trilha_outbox_correct(job->outbox, &correction, &corrected, error);
  if (status != TRILHA_OK) return status;
  TRILHA_JSON_PUT_OBJECT(&job->out, trilha_view_corrected, &corrected, correction.dry_run);
  trilha_outbox_corrected_done(&corrected);
  return TRILHA_OK;
}

static trilha_status probe_destination(trilha_job *job, trilha_error *error) {
  const trilha_text destination = trilha_job_required(job, "destination"), user = trilha_job_required(job, "user");
  bool asked = false;
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK)
    status = trilha_outbox_probe(job->outbox, destination, user, trilha_job_text(job, "reason"), &asked, error);
  if (status == TRILHA_OK) TRILHA_JSON_PUT_OBJECT(&job->out, trilha_view_probe, destination, asked);
  return status;
}

static trilha_status record_receipt(trilha_job *job, trilha_error *error) {
  const trilha_outbox_receipt receipt = {
      .message_id = trilha_job_required(job, "message_id"),
      .destination = trilha_job_required(job, "destination"),
      .fact = trilha_job_required(job, "fact"),
      .revision = trilha_job_integer(job, "revision"),
      .operation_id = trilha_job_text(job, "operation_id"),
      .stated_at = trilha_job_text(job, "stated_at"),
      .source = trilha_text_of(trilha_job_flag(job, "callback") ? "callback" : "operator"),
      .user = trilha_job_required(job, "user"),
      .note = trilha_job_text(job, "note")};
  bool is_new = false;
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK) status = trilha_outbox_record(job->outbox, &receipt, &is_new, error);
  if (status == TRILHA_OK) TRILHA_JSON_PUT_OBJECT(&job->out, trilha_json_put_bool, "recorded", is_new);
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
    {"revealMessage", reveal_message, .arguments = TRILHA_JOB_OUTBOX "message_id revision user reason",
     .without_log = true},
    {"revealErrors", reveal_errors, .arguments = TRILHA_JOB_OUTBOX "message_id user reason", .without_log = true},
    {"correctMessage", correct_message, .arguments = TRILHA_JOB_OUTBOX "message_id payload revision dryRun user reason",
     .without_log = true},
    {"probeDestination", probe_destination, .arguments = TRILHA_JOB_OUTBOX "destination user reason",
     .without_log = true},
    {"recordReceipt", record_receipt,
     .arguments = TRILHA_JOB_OUTBOX "message_id destination fact revision operation_id stated_at note user callback",
     .without_log = true},
    {0},
};
