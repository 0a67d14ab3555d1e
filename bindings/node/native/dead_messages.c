/* The jobs that list and retry an outbox's dead messages. */
#include "addon.h"
#include "trilha/resend.h"
#include "view/outbox.h"

/* Call it after reading the other arguments, because it reports their failure too. */
static trilha_status open_outbox(node_job *job, trilha_outbox **ret_outbox, trilha_error *error) {
  const trilha_outbox_options options = {.url = node_string(&job->arguments, "url"),
                                         .schema = node_string(&job->arguments, "schema"),
                                         .diagnostics = trilha_async_diagnostics(job->async)};
  const trilha_status status = trilha_error_copy(error, &job->arguments.error);
  return status == TRILHA_OK ? trilha_outbox_open(&options, ret_outbox, error) : status;
}

static trilha_status add_lane(void *out, const trilha_outbox_lane *lane) {
  TRILHA_VIEW_OBJECT(out, trilha_view_lane, lane);
  return TRILHA_OK;
}

trilha_status node_job_list_dead_messages(node_job *job, trilha_error *error) {
  node_arguments *arguments = &job->arguments;
  const trilha_outbox_lanes_filter filter = {.tenant_id = node_text(arguments, "tenant_id"),
                                             .destination = node_text(arguments, "destination"),
                                             .status = TRILHA_TEXT("DeadLettered"),
                                             .error_code = node_text(arguments, "error_code"),
                                             .limit = node_integer(arguments, "limit"),
                                             .by_place = true,
                                             .after_place = node_integer(arguments, "after")};
  trilha_outbox *outbox = NULL;
  trilha_status status = open_outbox(job, &outbox, error);
  trilha_buffer_add_char(&job->out, '[');
  if (status == TRILHA_OK) status = trilha_outbox_lanes(outbox, &filter, add_lane, &job->out, error);
  trilha_buffer_add_char(&job->out, ']');
  trilha_outbox_close(outbox);
  return status;
}

trilha_status node_job_retry_dead_message(node_job *job, trilha_error *error) {
  node_arguments *arguments = &job->arguments;
  const trilha_outbox_operation operation = {.message_id = node_text(arguments, "message_id"),
                                             .destination = node_text(arguments, "destination"),
                                             .user = node_text(arguments, "user"),
                                             .reason = node_text(arguments, "reason")};
  const trilha_outbox_retry_options options = {.size = sizeof options,
                                               .operation = &operation,
                                               .retry_ms = node_integer(arguments, "retryMs"),
                                               .allow_old = node_flag(arguments, "allowOld")};
  int64_t old = 0;
  trilha_outbox *outbox = NULL;
  trilha_status status = open_outbox(job, &outbox, error);
  if (status == TRILHA_OK) status = trilha_outbox_retry_recent(outbox, &options, NULL, &old, error);
  trilha_outbox_close(outbox);
  return status;
}
