/* jobs/metrics: the metrics of an outbox and of the log, with the names and units that the service exports. */
#include "view/metrics.h"
#include "jobs/jobs_internal.h"
#include "view/prometheus.h"

/* `user` has a buffer for the samples of each metric. */
static trilha_status add_sample(void *user, const trilha_outbox_gauge *gauge) {
  const trilha_metric *m = trilha_outbox_metrics;
  while (m->name != NULL && !trilha_text_is(gauge->name, m->gauge)) m++;
  if (m->name == NULL) return TRILHA_OK;
  trilha_buffer *out = (trilha_buffer *)user + (m - trilha_outbox_metrics);
  trilha_json_open(out);
  trilha_json_put_name(out, "labels");
  trilha_json_open(out);
  if (m->label != NULL) trilha_json_put_text(out, m->label, gauge->label);
  if (gauge->tenant.data != NULL) trilha_json_put_text(out, "tenant", gauge->tenant);
  trilha_json_close(out);
  trilha_json_put_name(out, "value");
  trilha_metric_write_value(out, m, gauge->value);
  trilha_json_close(out);
  return TRILHA_OK;
}

static void view_metric(trilha_buffer *out, const trilha_metric *m, const trilha_buffer *samples) {
  trilha_json_put_string(out, "name", m->name);
  trilha_json_put_string(out, "type", m->type);
  trilha_json_put_string(out, "help", m->help);
  trilha_json_open_array(out, "samples");
  trilha_buffer_add_text(out, trilha_buffer_text(samples));
  trilha_json_close_array(out);
}

static trilha_status outbox_metrics(trilha_job *job, trilha_error *error) {
  const bool tenants = trilha_job_flag(job, "tenants");
  size_t count = 0;
  while (trilha_outbox_metrics[count].name != NULL) count++;
  trilha_buffer *samples = trilha_arena_array(&job->arena, count, sizeof *samples);
  if (samples == NULL) return trilha_error_no_memory(error);
  memset(samples, 0, count * sizeof *samples);
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK) status = trilha_metrics_read_outbox(job->outbox, add_sample, samples, error);
  trilha_buffer_add_char(&job->out, '[');
  for (size_t i = 0; i < count; i++) {
    const trilha_metric *m = &trilha_outbox_metrics[i];
    if (status == TRILHA_OK) status = trilha_buffer_check(&samples[i], error);
    if (tenants || !m->tenants) TRILHA_JSON_PUT_OBJECT(&job->out, view_metric, m, &samples[i]);
    trilha_buffer_done(&samples[i]);
  }
  trilha_buffer_add_char(&job->out, ']');
  return status;
}

static bool has_dead_letters(const trilha_dead_letter_statistics *letters, const char *colony) {
  for (size_t i = 0; i < letters->count; i++)
    if (strcmp(letters->pendentes_por_colonia[i].colonia, colony) == 0) return true;
  return false;
}

/* A consumer's colony has a sample of 0 while it has no dead letters. */
static void write_dead_letters(const trilha_dead_letter_statistics *letters, const trilha_consumer_states *consumers,
                               trilha_buffer *out) {
  trilha_metrics_write_dead_letters_head(out);
  for (size_t i = 0; i < letters->count; i++)
    trilha_metrics_write_dead_letters(letters->pendentes_por_colonia[i].colonia,
                                      letters->pendentes_por_colonia[i].pendentes, out);
  for (size_t i = 0; i < consumers->count; i++) {
    const char *colony = consumers->items[i].colonia;
    size_t first = 0;
    while (strcmp(consumers->items[first].colonia, colony) != 0) first++;
    if (first == i && !has_dead_letters(letters, colony)) trilha_metrics_write_dead_letters(colony, 0, out);
  }
}

static trilha_status write_log(trilha *log, trilha_buffer *out, trilha_error *error) {
  int64_t last_sequence = 0;
  trilha_dead_letter_statistics *letters = NULL;
  trilha_consumer_states *consumers = NULL;
  trilha_restore *restore = NULL;
  trilha_restore_state state = {0};
  trilha_status status = trilha_last_sequence(log, &last_sequence, error);
  if (status == TRILHA_OK) status = trilha_dead_letter_stats(log, &letters, error);
  if (status == TRILHA_OK) status = trilha_consumers_list(log, (trilha_text){NULL, 0}, &consumers, error);
  if (status == TRILHA_OK) status = trilha_restore_of_log(log, &restore, error);
  if (status == TRILHA_OK) status = trilha_restore_status(restore, &state, error);
  if (status == TRILHA_OK) {
    trilha_metrics_write_restore(&state, out);
    trilha_metrics_write_last_sequence(last_sequence, out);
    write_dead_letters(letters, consumers, out);
    trilha_metrics_write_consumers(consumers, out);
    status = trilha_buffer_check(out, error);
  }
  trilha_restore_free(restore);
  trilha_consumer_states_free(consumers);
  trilha_dead_letter_statistics_free(letters);
  return status;
}

static trilha_status log_metrics(trilha_job *job, trilha_error *error) {
  TRILHA_BUFFER_SCOPED text = {0};
  const trilha_status status = write_log(job->handle, &text, error);
  if (status == TRILHA_OK) TRILHA_JSON_PUT_OBJECT(&job->out, trilha_json_put_text, "text", trilha_buffer_text(&text));
  return status;
}

const trilha_job_kind trilha_metrics_jobs[] = {
    {"logMetrics", log_metrics, .arguments = ""},
    {"outboxMetrics", outbox_metrics, .arguments = TRILHA_JOB_OUTBOX "tenants", .without_log = true},
    {0},
};
