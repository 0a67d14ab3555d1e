/* jobs/dead_letter: the jobs on the log's dead letters. */
#include "jobs/jobs_internal.h"
#include "view/log.h"

static trilha_status dead_letter_stats(trilha_job *job, trilha_error *error) {
  trilha_dead_letter_statistics *statistics = NULL;
  trilha_status status = trilha_dead_letter_stats(job->handle, &statistics, error);
  if (status != TRILHA_OK) return status;
  TRILHA_JSON_PUT_OBJECT(&job->out, trilha_view_dead_letter_stats, statistics);
  trilha_dead_letter_statistics_free(statistics);
  return TRILHA_OK;
}

static void write_dead_letters(trilha_buffer *out, trilha_dead_letters *take_letters) {
  trilha_buffer_add_char(out, '[');
  for (size_t i = 0; i < take_letters->count; i++)
    TRILHA_JSON_PUT_OBJECT(out, trilha_view_dead_letter, &take_letters->items[i]);
  trilha_buffer_add_char(out, ']');
  trilha_dead_letters_free(take_letters);
}

static trilha_status pending_dead_letters(trilha_job *job, trilha_error *error) {
  trilha_dead_letters *letters = NULL;
  trilha_status status = trilha_dead_letters_pending(job->handle, trilha_job_text(job, "colonia"), &letters, error);
  if (status == TRILHA_OK) write_dead_letters(&job->out, letters);
  return status;
}

static trilha_status query_dead_letters(trilha_job *job, trilha_error *error) {
  const trilha_dead_letters_filter filter = {
      .colonia = trilha_job_text(job, "colonia"),
      .tipo = trilha_job_text(job, "tipo"),
      .status = trilha_job_text(job, "status"),
      .event_id = trilha_job_text(job, "event_id"),
      .after_id = trilha_job_integer(job, "afterId"),
      .limite = trilha_job_integer(job, "limite"),
  };
  trilha_dead_letters *letters = NULL;
  trilha_status status = trilha_error_copy(error, &job->invalid);
  if (status == TRILHA_OK) status = trilha_dead_letters_query(job->handle, &filter, &letters, error);
  if (status == TRILHA_OK) write_dead_letters(&job->out, letters);
  return status;
}

static trilha_status retry_dead_letter(trilha_job *job, trilha_error *error) {
  int64_t id = trilha_job_integer(job, "id");
  if (job->invalid.status != TRILHA_OK) return trilha_error_copy(error, &job->invalid);
  return trilha_dead_letter_retry(job->handle, id, trilha_job_text(job, "user"), trilha_job_text(job, "reason"), error);
}

static trilha_status reprocess(trilha_job *job, trilha_error *error) {
  const trilha_audit_pair address = {"address", trilha_job_text(job, "address")};
  trilha_reprocessed result = {0};
  trilha_status status =
      trilha_reprocess_for(job->handle, trilha_job_text(job, "colonia"), trilha_job_text(job, "user"), &address,
                           address.value.data == NULL ? 0 : 1, 0, &result, error);
  if (status == TRILHA_OK) TRILHA_JSON_PUT_OBJECT(&job->out, trilha_view_reprocessed, &result);
  return status;
}

static trilha_status redeliver(trilha_job *job, trilha_error *error) {
  trilha_text payload = trilha_job_text(job, "payload");
  bool complete = trilha_text_is(trilha_job_text(job, "payload_estado"), "completo");
  const trilha_event event = {
      .sequence_number = trilha_job_integer(job, "sequence_number"),
      .event_id = trilha_job_string(job, "event_id"),
      .tipo = trilha_job_string(job, "tipo"),
      .versao_schema = trilha_job_string(job, "versao_schema"),
      .timestamp = trilha_job_string(job, "timestamp"),
      .origem = trilha_job_string(job, "origem"),
      .correlacao_id = trilha_job_string(job, "correlacao_id"),
      .payload = payload.data,
      .payload_size = payload.size,
      .payload_estado = complete ? TRILHA_PAYLOAD_COMPLETO : TRILHA_PAYLOAD_REDIGIDO,
      .criado_em = trilha_job_string(job, "criado_em"),
      .tenant_id = trilha_job_string(job, "tenant_id"),
      .company_id = trilha_job_string(job, "company_id"),
      .aggregate_type = trilha_job_string(job, "aggregate_type"),
      .aggregate_key = trilha_job_string(job, "aggregate_key"),
      .aggregate_sequence = trilha_job_integer(job, "aggregate_sequence"),
      .causation_id = trilha_job_string(job, "causation_id"),
      .traceparent = trilha_job_string(job, "traceparent"),
      .tracestate = trilha_job_string(job, "tracestate"),
  };
  if (job->invalid.status != TRILHA_OK) return trilha_error_copy(error, &job->invalid);
  return trilha_redeliver(job->handle, trilha_job_text(job, "tipo"), trilha_job_text(job, "colonia"), &event, error);
}

const trilha_job_kind trilha_dead_letter_jobs[] = {
    {"deadLetterStats", dead_letter_stats, .arguments = ""},
    {"pendingDeadLetters", pending_dead_letters, .arguments = "colonia"},
    {"queryDeadLetters", query_dead_letters, .arguments = "colonia tipo status event_id afterId limite"},
    {"retryDeadLetter", retry_dead_letter, .arguments = "id user reason"},
    {"reprocess", reprocess, .arguments = "colonia user address"},
    {"redeliver", redeliver, .arguments = NULL},
    {0},
};
