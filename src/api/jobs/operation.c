/* jobs/operation: runs a row of the table of operations as a job. */
#include "jobs/jobs_internal.h"

static void spell(trilha_buffer *out, const trilha_argument *a) {
  trilha_buffer_add_format(out, "%s%s", out->size > 0 ? " or " : "", a->in_job != NULL ? a->in_job : a->name);
}

void trilha_job_operation_arguments(trilha_buffer *out, const trilha_operation *operation) {
  if (!operation->on_log) trilha_buffer_add_string(out, TRILHA_JOB_OUTBOX);
  for (const trilha_argument *a = NULL; (a = trilha_operation_next(operation, a)) != NULL;)
    trilha_buffer_add_format(out, "%s ", a->in_job != NULL ? a->in_job : a->name);
}

trilha_status trilha_job_operate(trilha_job *job, trilha_error *error) {
  const trilha_operation *o = job->operation;
  trilha_operation_call call = {.operation = o, .log = job->handle};
  for (const trilha_argument *a = NULL; (a = trilha_operation_next(o, a)) != NULL;) {
    const char *name = a->in_job != NULL ? a->in_job : a->name;
    const int64_t number = a->type == TRILHA_ARGUMENT_FLAG   ? trilha_job_flag(job, name)
                           : a->type != TRILHA_ARGUMENT_TEXT ? trilha_job_integer(job, name)
                                                             : 0;
    trilha_operation_set(&call, a, trilha_job_text(job, name), number);
  }
  if (o->is_list && call.in.after.data == NULL) call.in.after = TRILHA_TEXT("0"); /* a program pages by cursor */
  TRILHA_BUFFER_SCOPED missing = {0};
  if (trilha_operation_lacks(&call, NULL, spell, &missing)) {
    const trilha_text names = trilha_buffer_text(&missing);
    trilha_error_set(&job->invalid, TRILHA_USAGE,
                     trilha_text_is(names, "reason") ? "REASON_MISSING" : "ARGUMENT_INVALID", "%s is required",
                     names.data);
  }
  trilha_status status = o->on_log ? trilha_error_copy(error, &job->invalid) : trilha_job_open_outbox(job, error);
  call.outbox = job->outbox;
  if (status == TRILHA_OK) status = trilha_operation_run(&call, error);
  if (o->is_list)
    trilha_buffer_add_format(&job->out, "[%s]", trilha_buffer_text(&call.rows).data);
  else
    trilha_operation_write(&job->out, &call, true);
  trilha_operation_done(&call);
  return status;
}
