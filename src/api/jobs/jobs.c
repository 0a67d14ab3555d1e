/* jobs: finds a job by its name, and runs it. */
#include "jobs/jobs_internal.h"

static const trilha_job_kind *const TABLES[] = {
    trilha_health_jobs,    trilha_outbox_jobs,   trilha_declare_jobs,     trilha_setup_jobs,
    trilha_event_jobs,     trilha_consumer_jobs, trilha_dead_letter_jobs, trilha_subject_jobs,
    trilha_repair_jobs,    trilha_metrics_jobs,  trilha_retention_jobs,   trilha_console_jobs,
    trilha_recurring_jobs, trilha_erasure_jobs,  trilha_relay_jobs,       NULL};

static const trilha_job_kind *find(const char *name) {
  for (const trilha_job_kind *const *table = TABLES; *table != NULL; table++)
    for (const trilha_job_kind *kind = *table; kind->name != NULL; kind++)
      if (strcmp(kind->name, name) == 0) return kind;
  return NULL;
}

static trilha_status refuse_name(const char *name, trilha_error *err) {
  TRILHA_BUFFER_SCOPED names = {0};
  for (const trilha_job_kind *const *table = TABLES; *table != NULL; table++)
    for (const trilha_job_kind *kind = *table; kind->name != NULL; kind++)
      trilha_buffer_add_format(&names, " %s", kind->name);
  for (const trilha_operation *o = trilha_operations; o->name != NULL; o++)
    trilha_buffer_add_format(&names, " %s", o->name);
  return trilha_error_set(err, TRILHA_USAGE, "JOB_UNKNOWN", "there is no job '%s'; this library has:%s", name,
                          trilha_buffer_text(&names).data);
}

trilha_status trilha_job_send_part(trilha_job *job, trilha_error *err) {
  const trilha_job_caller *to = &job->caller;
  trilha_status status = trilha_buffer_check(&job->out, err);
  if (status == TRILHA_OK && to->part != NULL && !to->part(to->user, job->out.data, job->out.size))
    status = trilha_error_set(err, TRILHA_CANCELLED, "JOB_CANCELLED", "the caller did not accept a part of the result");
  trilha_buffer_clear(&job->out);
  return status;
}

trilha_status trilha_jobs_run(const trilha_job_caller *caller, const char *name, const char *arguments, char **ret_json,
                              trilha_error *err) {
  trilha_job job = {.caller = *caller, .handle = trilha_async_handle(caller->async)};
  TRILHA_BUFFER_SCOPED names = {0};
  job.operation = trilha_operation_find(name);
  if (job.operation != NULL) trilha_job_operation_arguments(&names, job.operation);
  const trilha_job_kind operation = {name, trilha_job_operate, trilha_buffer_text(&names).data,
                                     .without_log = job.operation != NULL && !job.operation->on_log};
  const trilha_job_kind *kind = job.operation != NULL ? &operation : find(name);
  if (kind == NULL) return refuse_name(name, err);
  if (job.handle == NULL && !kind->without_log) return trilha_async_refuse_without_log(err);
  trilha_error own = {0}; /* jobs read it, and some succeed after setting it */
  trilha_status status = trilha_job_arguments_read(&job, kind, arguments, &own);
  if (status == TRILHA_OK) status = kind->run(&job, &own);
  if (status == TRILHA_OK && job.out.size == 0) trilha_buffer_add_string(&job.out, "null");
  if (status == TRILHA_OK)
    status = trilha_buffer_finish(&job.out, ret_json, NULL, err);
  else
    (void)trilha_error_copy(err, &own);
  trilha_outbox_close(job.outbox);
  trilha_buffer_done(&job.out);
  trilha_job_arguments_done(&job);
  return status;
}
