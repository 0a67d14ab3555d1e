/* jobs/metrics: an outbox's metrics as JSON, with the names and units that the service exports. */
#include "view/metrics.h"
#include "jobs/jobs_internal.h"

/* `user` has a buffer for the samples of each metric. */
static trilha_status add_sample(void *user, const trilha_outbox_gauge *gauge) {
  const trilha_metric *m = trilha_outbox_metrics;
  while (m->name != NULL && !trilha_text_is(gauge->name, m->gauge)) m++;
  if (m->name == NULL) return TRILHA_OK;
  trilha_buffer *out = (trilha_buffer *)user + (m - trilha_outbox_metrics);
  trilha_view_open(out);
  trilha_view_name(out, "labels");
  trilha_view_open(out);
  if (m->label != NULL) trilha_view_text(out, m->label, gauge->label);
  if (gauge->tenant.data != NULL) trilha_view_text(out, "tenant", gauge->tenant);
  trilha_view_close(out);
  trilha_view_name(out, "value");
  trilha_metric_write_value(out, m, gauge->value);
  trilha_view_close(out);
  return TRILHA_OK;
}

static void view_metric(trilha_buffer *out, const trilha_metric *m, const trilha_buffer *samples) {
  trilha_view_string(out, "name", m->name);
  trilha_view_string(out, "type", m->type);
  trilha_view_string(out, "help", m->help);
  trilha_view_open_array(out, "samples");
  trilha_buffer_add_text(out, trilha_buffer_text(samples));
  trilha_view_close_array(out);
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
    if (tenants || !m->tenants) TRILHA_VIEW_OBJECT(&job->out, view_metric, m, &samples[i]);
    trilha_buffer_done(&samples[i]);
  }
  trilha_buffer_add_char(&job->out, ']');
  return status;
}

const trilha_job_kind trilha_metrics_jobs[] = {
    {"outboxMetrics", outbox_metrics, .arguments = TRILHA_JOB_OUTBOX "tenants", .without_log = true},
    {0},
};
