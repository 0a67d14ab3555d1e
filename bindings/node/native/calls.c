/* The jobs that read the log and act on dead letters and cursors, and the table of all jobs. */
#include <stdlib.h>

#include "addon.h"
#include "trilha/kafka.h"
#include "trilha/registry.h"
#include "trilha/subject.h"
#include "view/kafka.h"
#include "view/log.h"

/* A replay is sent in parts, so that JavaScript parses one while the next is read. */
enum { REPLAY_PART_BYTES = 96 * 1024 };

/* Adds the event as the next item of an array, or as the whole result. */
static trilha_status write_event(trilha_buffer *out, const trilha_event *event, trilha_error *error) {
  char *json = NULL;
  size_t size = 0;
  trilha_status status = trilha_event_to_json(event, &json, &size, error);
  if (status != TRILHA_OK) return status;
  if (out->size > 0 && out->data[out->size - 1] != '[') trilha_buffer_add_char(out, ',');
  trilha_buffer_append(out, json, size);
  trilha_free(json);
  return TRILHA_OK;
}

static trilha_status query_events(node_job *job, trilha_error *error) {
  node_arguments *arguments = &job->arguments;
  const trilha_events_filter filter = {
      .tipo = node_text(arguments, "tipo"),
      .origem = node_text(arguments, "origem"),
      .correlacao_id = node_text(arguments, "correlacao_id"),
      .timestamp_inicio = node_text(arguments, "timestamp_inicio"),
      .timestamp_fim = node_text(arguments, "timestamp_fim"),
      .sequence_inicio = node_integer(arguments, "sequence_inicio"),
      .sequence_fim = node_integer(arguments, "sequence_fim"),
      .limite = node_integer(arguments, "limite"),
      .deslocamento = node_integer(arguments, "deslocamento"),
  };
  trilha_events_page *page = NULL;
  trilha_status status = trilha_error_copy(error, &arguments->error);
  if (status == TRILHA_OK) status = trilha_events_query(job->handle, &filter, &page, error);
  if (status != TRILHA_OK) return status;
  trilha_view_open(&job->out);
  trilha_view_name(&job->out, "linhas");
  trilha_buffer_add_char(&job->out, '[');
  for (size_t i = 0; status == TRILHA_OK && i < page->count; i++)
    status = write_event(&job->out, &page->linhas[i], error);
  trilha_buffer_add_char(&job->out, ']');
  trilha_view_number(&job->out, "total", page->total);
  trilha_view_number(&job->out, "limite", page->limite);
  trilha_view_number(&job->out, "deslocamento", page->deslocamento);
  trilha_view_close(&job->out);
  trilha_events_page_free(page);
  return status;
}

static trilha_status get_event(node_job *job, trilha_error *error) {
  trilha_event *event = NULL;
  trilha_status status = trilha_event_get(job->handle, node_text(&job->arguments, "event_id"), &event, error);
  if (status != TRILHA_OK) return status == TRILHA_NOT_FOUND ? TRILHA_OK : status;
  status = write_event(&job->out, event, error);
  trilha_event_free(event);
  return status;
}

typedef struct replaying {
  node_job *job;
  int64_t left; /* events until the limit */
} replaying;

static trilha_status replay_event(void *user, const trilha_event *event, trilha_error *error) {
  replaying *replay = user;
  trilha_buffer *out = &replay->job->out;
  trilha_status status = write_event(out, event, error);
  if (status == TRILHA_OK && --replay->left == 0) return TRILHA_CANCELLED;
  if (status != TRILHA_OK || out->size < REPLAY_PART_BYTES) return status;
  trilha_buffer_add_char(out, ']');
  status = node_job_send_part(replay->job, error);
  trilha_buffer_add_char(out, '[');
  return status;
}

static trilha_status replay_events(node_job *job, trilha_error *error) {
  replaying replay = {job, node_integer(&job->arguments, "limit")};
  const trilha_text colonia = node_text(&job->arguments, "colonia");
  trilha_stream_options options = {.after = node_integer(&job->arguments, "deSequence")};
  trilha_text *types = node_list(&job->arguments, "tipos", &options.type_count);
  options.types = types;
  trilha_buffer_add_char(&job->out, '[');
  trilha_status status = trilha_error_copy(error, &job->arguments.error);
  if (status == TRILHA_OK && colonia.data != NULL)
    status = trilha_replay_stream_as(job->handle, colonia, &options, replay_event, &replay, NULL, error);
  else if (status == TRILHA_OK)
    status = trilha_replay_stream(job->handle, &options, replay_event, &replay, NULL, error);
  trilha_buffer_add_char(&job->out, ']');
  free(types);
  return status == TRILHA_CANCELLED && replay.left == 0 ? TRILHA_OK : status;
}

static trilha_status subject_id(node_job *job, trilha_error *error) {
  char id[TRILHA_SUBJECT_ID_SIZE] = "";
  const trilha_text tenant_id = node_text(&job->arguments, "tenantId"), subject = node_text(&job->arguments, "subject");
  trilha_status status = trilha_error_copy(error, &job->arguments.error);
  if (status == TRILHA_OK) status = trilha_subject_id(job->handle, tenant_id, subject, id, error);
  trilha_buffer_add_format(&job->out, "\"%s\"", id);
  return status;
}

static trilha_status last_sequence(node_job *job, trilha_error *error) {
  int64_t sequence = 0;
  trilha_status status = trilha_last_sequence(job->handle, &sequence, error);
  trilha_buffer_add_format(&job->out, "\"%lld\"", (long long)sequence);
  return status;
}

/* Whether an event of this type can be published here. */
static trilha_status is_known_type(node_job *job, trilha_error *error) {
  const trilha_text tipo = node_text(&job->arguments, "tipo");
  bool registered = false;
  trilha_status status = trilha_registry_has_type(job->handle, tipo, &registered, error);
  if (status != TRILHA_OK) return status;
  trilha_buffer_add_format(&job->out, "%s",
                           registered || trilha_text_is(tipo, TRILHA_TOMBSTONE_TYPE) ? "true" : "false");
  return TRILHA_OK;
}

static trilha_status last_event_id(node_job *job, trilha_error *error) {
  char id[37];
  trilha_status status = trilha_last_event_id(job->handle, id, error);
  if (status == TRILHA_OK) trilha_view_item(&job->out, trilha_text_of(id));
  return status == TRILHA_NOT_FOUND ? TRILHA_OK : status;
}

static trilha_status dead_letter_stats(node_job *job, trilha_error *error) {
  trilha_dead_letter_statistics *statistics = NULL;
  trilha_status status = trilha_dead_letter_stats(job->handle, &statistics, error);
  if (status != TRILHA_OK) return status;
  TRILHA_VIEW_OBJECT(&job->out, trilha_view_dead_letter_stats, statistics);
  trilha_dead_letter_statistics_free(statistics);
  return TRILHA_OK;
}

static void write_dead_letters(trilha_buffer *out, trilha_dead_letters *take_letters) {
  trilha_buffer_add_char(out, '[');
  for (size_t i = 0; i < take_letters->count; i++)
    TRILHA_VIEW_OBJECT(out, trilha_view_dead_letter, &take_letters->items[i]);
  trilha_buffer_add_char(out, ']');
  trilha_dead_letters_free(take_letters);
}

static trilha_status pending_dead_letters(node_job *job, trilha_error *error) {
  trilha_dead_letters *letters = NULL;
  trilha_status status =
      trilha_dead_letters_pending(job->handle, node_text(&job->arguments, "colonia"), &letters, error);
  if (status == TRILHA_OK) write_dead_letters(&job->out, letters);
  return status;
}

static trilha_status query_dead_letters(node_job *job, trilha_error *error) {
  node_arguments *arguments = &job->arguments;
  const trilha_dead_letters_filter filter = {
      .colonia = node_text(arguments, "colonia"),
      .tipo = node_text(arguments, "tipo"),
      .status = node_text(arguments, "status"),
      .event_id = node_text(arguments, "event_id"),
      .after_id = node_integer(arguments, "afterId"),
      .limite = node_integer(arguments, "limite"),
  };
  trilha_dead_letters *letters = NULL;
  trilha_status status = trilha_error_copy(error, &arguments->error);
  if (status == TRILHA_OK) status = trilha_dead_letters_query(job->handle, &filter, &letters, error);
  if (status == TRILHA_OK) write_dead_letters(&job->out, letters);
  return status;
}

static trilha_status retry_dead_letter(node_job *job, trilha_error *error) {
  node_arguments *arguments = &job->arguments;
  int64_t id = node_integer(arguments, "id");
  if (arguments->error.status != TRILHA_OK) return trilha_error_copy(error, &arguments->error);
  return trilha_dead_letter_retry(job->handle, id, node_text(arguments, "user"), node_text(arguments, "reason"), error);
}

static trilha_status reprocess(node_job *job, trilha_error *error) {
  node_arguments *arguments = &job->arguments;
  const trilha_audit_pair address = {"address", node_text(arguments, "address")};
  trilha_reprocessed result = {0};
  trilha_status status =
      trilha_reprocess_for(job->handle, node_text(arguments, "colonia"), node_text(arguments, "user"), &address,
                           address.value.data == NULL ? 0 : 1, 0, &result, error);
  if (status == TRILHA_OK) TRILHA_VIEW_OBJECT(&job->out, trilha_view_reprocessed, &result);
  return status;
}

static trilha_status redeliver(node_job *job, trilha_error *error) {
  node_arguments *arguments = &job->arguments;
  trilha_text payload = node_text(arguments, "payload");
  bool complete = trilha_text_is(node_text(arguments, "payload_estado"), "completo");
  const trilha_event event = {
      .sequence_number = node_integer(arguments, "sequence_number"),
      .event_id = node_string(arguments, "event_id"),
      .tipo = node_string(arguments, "tipo"),
      .versao_schema = node_string(arguments, "versao_schema"),
      .timestamp = node_string(arguments, "timestamp"),
      .origem = node_string(arguments, "origem"),
      .correlacao_id = node_string(arguments, "correlacao_id"),
      .payload = payload.data,
      .payload_size = payload.size,
      .payload_estado = complete ? TRILHA_PAYLOAD_COMPLETO : TRILHA_PAYLOAD_REDIGIDO,
      .criado_em = node_string(arguments, "criado_em"),
      .tenant_id = node_string(arguments, "tenant_id"),
      .company_id = node_string(arguments, "company_id"),
      .aggregate_type = node_string(arguments, "aggregate_type"),
      .aggregate_key = node_string(arguments, "aggregate_key"),
      .aggregate_sequence = node_integer(arguments, "aggregate_sequence"),
      .causation_id = node_string(arguments, "causation_id"),
      .traceparent = node_string(arguments, "traceparent"),
      .tracestate = node_string(arguments, "tracestate"),
  };
  if (arguments->error.status != TRILHA_OK) return trilha_error_copy(error, &arguments->error);
  return trilha_redeliver(job->handle, node_text(arguments, "tipo"), node_text(arguments, "colonia"), &event, error);
}

static trilha_status list_consumers(node_job *job, trilha_error *error) {
  trilha_consumer_states *states = NULL;
  trilha_status status = trilha_consumers_list(job->handle, node_text(&job->arguments, "colonia"), &states, error);
  if (status != TRILHA_OK) return status;
  trilha_buffer_add_char(&job->out, '[');
  for (size_t i = 0; i < states->count; i++) TRILHA_VIEW_OBJECT(&job->out, trilha_view_consumer_at, states, i);
  trilha_buffer_add_char(&job->out, ']');
  trilha_consumer_states_free(states);
  return TRILHA_OK;
}

static trilha_status refresh_kafka_lag(node_job *job, trilha_error *error) {
  return trilha_kafka_refresh_lag(job->handle, error);
}

static trilha_status set_cursor(node_job *job, trilha_error *error) {
  node_arguments *arguments = &job->arguments;
  int64_t after = node_integer(arguments, "after");
  if (arguments->error.status != TRILHA_OK) return trilha_error_copy(error, &arguments->error);
  return trilha_consumer_set_cursor(job->handle, node_text(arguments, "colonia"), node_text(arguments, "tipo"), after,
                                    node_text(arguments, "user"), node_text(arguments, "reason"), error);
}

node_job_run node_job_find(trilha_text name) {
  static const struct {
    const char *name;
    node_job_run run;
  } jobs[] = {
      {"open", node_job_open},
      {"close", node_job_close},
      {"checkHealth", node_job_check_health},
      {"configureArchive", node_job_configure_archive},
      {"registerTypes", node_job_register_types},
      {"checkMessage", node_job_check_message},
      {"installOutbox", node_job_install_outbox},
      {"advanceOutbox", node_job_advance_outbox},
      {"listOutbox", node_job_list_outbox},
      {"listDeadMessages", node_job_list_dead_messages},
      {"retryDeadMessage", node_job_retry_dead_message},
      {"queryEvents", query_events},
      {"searchEvents", node_job_search},
      {"getEvent", get_event},
      {"replay", replay_events},
      {"subject", node_job_subject},
      {"subjectId", subject_id},
      {"lastSequence", last_sequence},
      {"isKnownType", is_known_type},
      {"lastEventId", last_event_id},
      {"deadLetterStats", dead_letter_stats},
      {"pendingDeadLetters", pending_dead_letters},
      {"queryDeadLetters", query_dead_letters},
      {"retryDeadLetter", retry_dead_letter},
      {"reprocess", reprocess},
      {"redeliver", redeliver},
      {"listConsumers", list_consumers},
      {"refreshKafkaLag", refresh_kafka_lag},
      {"setCursor", set_cursor},
  };
  for (size_t i = 0; i < sizeof jobs / sizeof jobs[0]; i++)
    if (trilha_text_is(name, jobs[i].name)) return jobs[i].run;
  return NULL;
}
