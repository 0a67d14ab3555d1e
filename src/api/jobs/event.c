/* jobs/event: the jobs that read the log. */
#include "jobs/jobs_internal.h"
#include "view/search.h"

/* A replay is sent in parts, so that the caller parses one while the next is read. */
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

static trilha_status query_events(trilha_job *job, trilha_error *error) {
  const trilha_events_filter filter = {
      .tipo = trilha_job_text(job, "tipo"),
      .origem = trilha_job_text(job, "origem"),
      .correlacao_id = trilha_job_text(job, "correlacao_id"),
      .timestamp_inicio = trilha_job_text(job, "timestamp_inicio"),
      .timestamp_fim = trilha_job_text(job, "timestamp_fim"),
      .sequence_inicio = trilha_job_integer(job, "sequence_inicio"),
      .sequence_fim = trilha_job_integer(job, "sequence_fim"),
      .limite = trilha_job_integer(job, "limite"),
      .deslocamento = trilha_job_integer(job, "deslocamento"),
  };
  trilha_events_page *page = NULL;
  trilha_status status = trilha_error_copy(error, &job->invalid);
  if (status == TRILHA_OK) status = trilha_events_query(job->handle, &filter, &page, error);
  if (status != TRILHA_OK) return status;
  trilha_json_open(&job->out);
  trilha_json_put_name(&job->out, "linhas");
  trilha_buffer_add_char(&job->out, '[');
  for (size_t i = 0; status == TRILHA_OK && i < page->count; i++)
    status = write_event(&job->out, &page->linhas[i], error);
  trilha_buffer_add_char(&job->out, ']');
  trilha_json_put_number(&job->out, "total", page->total);
  trilha_json_put_number(&job->out, "limite", page->limite);
  trilha_json_put_number(&job->out, "deslocamento", page->deslocamento);
  trilha_json_close(&job->out);
  trilha_events_page_free(page);
  return status;
}

static trilha_status get_event(trilha_job *job, trilha_error *error) {
  trilha_event *event = NULL;
  trilha_status status = trilha_event_get(job->handle, trilha_job_text(job, "event_id"), &event, error);
  if (status != TRILHA_OK) return status == TRILHA_NOT_FOUND ? TRILHA_OK : status;
  status = write_event(&job->out, event, error);
  trilha_event_free(event);
  return status;
}

typedef struct replaying {
  trilha_job *job;
  int64_t left; /* events until the limit */
  bool at_limit;
} replaying;

static trilha_status replay_event(void *user, const trilha_event *event, trilha_error *error) {
  replaying *replay = user;
  trilha_buffer *out = &replay->job->out;
  trilha_status status = write_event(out, event, error);
  replay->at_limit = status == TRILHA_OK && --replay->left == 0;
  if (replay->at_limit) return TRILHA_CANCELLED;
  if (status != TRILHA_OK || replay->job->caller.part == NULL || out->size < REPLAY_PART_BYTES) return status;
  trilha_buffer_add_char(out, ']');
  status = trilha_job_send_part(replay->job, error);
  trilha_buffer_add_char(out, '[');
  return status;
}

static trilha_status replay_events(trilha_job *job, trilha_error *error) {
  replaying replay = {.job = job, .left = trilha_job_integer(job, "limit")};
  trilha_stream_options options = {.after = trilha_job_integer(job, "deSequence"),
                                   .colonia = trilha_job_text(job, "colonia")};
  const trilha_text *types = trilha_job_list(job, "tipos", &options.type_count);
  options.types = types;
  trilha_buffer_add_char(&job->out, '[');
  trilha_status status = trilha_error_copy(error, &job->invalid);
  if (status == TRILHA_OK) status = trilha_replay_stream(job->handle, &options, replay_event, &replay, NULL, error);
  trilha_buffer_add_char(&job->out, ']');
  return replay.at_limit ? TRILHA_OK : status;
}

static trilha_status last_sequence(trilha_job *job, trilha_error *error) {
  int64_t sequence = 0;
  trilha_status status = trilha_last_sequence(job->handle, &sequence, error);
  trilha_buffer_add_format(&job->out, "\"%lld\"", (long long)sequence);
  return status;
}

static trilha_status last_event_id(trilha_job *job, trilha_error *error) {
  char id[37];
  trilha_status status = trilha_last_event_id(job->handle, id, error);
  if (status == TRILHA_OK) trilha_json_put_item(&job->out, trilha_text_of(id));
  return status == TRILHA_NOT_FOUND ? TRILHA_OK : status;
}

static trilha_status search_events(trilha_job *job, trilha_error *error) {
  trilha_search search = {.tipo = trilha_job_text(job, "tipo"),
                          .origem = trilha_job_text(job, "origem"),
                          .correlacao_id = trilha_job_text(job, "correlacao_id"),
                          .tenant_id = trilha_job_text(job, "tenant_id"),
                          .aggregate_type = trilha_job_text(job, "aggregate_type"),
                          .aggregate_key = trilha_job_text(job, "aggregate_key"),
                          .from = trilha_job_text(job, "timestamp_inicio"),
                          .to = trilha_job_text(job, "timestamp_fim"),
                          .from_sequence = trilha_job_integer(job, "sequence_inicio"),
                          .to_sequence = trilha_job_integer(job, "sequence_fim"),
                          .after = trilha_job_integer(job, "apos"),
                          .limit = trilha_job_integer(job, "limite"),
                          .timeout_ms = trilha_job_integer(job, "timeoutMs"),
                          .newest_first = trilha_job_flag(job, "newestFirst"),
                          .allow_hashed = trilha_job_flag(job, "allowHashed"),
                          .user = trilha_job_text(job, "user"),
                          .reason = trilha_job_text(job, "reason")};
  const trilha_text *where = trilha_job_list(job, "where", &search.where_count);
  search.where = search.where_count > 0 ? where : NULL;
  trilha_search_result result = {0};
  trilha_status status = trilha_error_copy(error, &job->invalid);
  if (status == TRILHA_OK) status = trilha_view_search(&job->out, job->handle, &search, &result, error);
  if (!result.timed_out) return status;
  trilha_error_clear(error);
  return TRILHA_OK;
}

const trilha_job_kind trilha_event_jobs[] = {
    {"queryEvents", query_events,
     .arguments =
         "tipo origem correlacao_id timestamp_inicio timestamp_fim sequence_inicio sequence_fim limite deslocamento"},
    {"searchEvents", search_events,
     .arguments = "tipo origem correlacao_id timestamp_inicio timestamp_fim sequence_inicio sequence_fim limite where "
                  "tenant_id aggregate_type aggregate_key apos timeoutMs newestFirst allowHashed user reason"},
    {"getEvent", get_event, .arguments = "event_id"},
    {"replay", replay_events, .arguments = "deSequence tipos colonia limit"},
    {"lastSequence", last_sequence, .arguments = ""},
    {"lastEventId", last_event_id, .arguments = ""},
    {0},
};
