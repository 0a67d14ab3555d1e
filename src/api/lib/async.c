/* lib/async: opens and closes a handle together with its asynchronous queues. */
#include "async/async.h"

#include "base/error.h"
#include "base/sized.h"
#include "jobs/jobs.h"
#include "lib/handle.h"

trilha_status trilha_async_open(const trilha_options *options, const trilha_async_options *async_options,
                                trilha_async **ret_async, trilha_error *error) {
  trilha_options with_sink = options == NULL ? (trilha_options){0} : *options;
  trilha_async_options own;
  trilha_async *async = NULL;
  trilha *handle = NULL;
  if (ret_async == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "ret_async must not be NULL");
  trilha_status status = trilha_sized_read(&own, sizeof own, async_options, "trilha_async_options", error);
  if (status == TRILHA_OK && own.keys.data != NULL && with_sink.keyring != NULL)
    status = trilha_error_set(error, TRILHA_USAGE, "KEYRING_SOURCE", "give either a keyring source or keys, not both");
  if (status == TRILHA_OK) status = trilha_async_new(&own, &with_sink.diagnostics, &async, error);
  if (status != TRILHA_OK) return status;
  with_sink.diagnostics = trilha_async_diagnostics(async);
  status = trilha_handle_open(&with_sink, own.keys, own.lookup, own.lookup_user, &handle, error);
  if (status == TRILHA_OK) {
    const trilha_reprocessor parts = {handle->bus, handle->store, handle->deadletter, &handle->diagnostics};
    status = trilha_async_start_threads(async, handle, &parts, handle->service, error);
  }
  if (status == TRILHA_OK)
    *ret_async = async;
  else
    trilha_async_close(async);
  return status;
}

trilha_status trilha_async_open_without_log(const trilha_async_options *async_options, trilha_async **ret_async,
                                            trilha_error *error) {
  trilha_async_options own;
  trilha_async *async = NULL;
  if (ret_async == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "ret_async must not be NULL");
  trilha_status status = trilha_sized_read(&own, sizeof own, async_options, "trilha_async_options", error);
  if (status == TRILHA_OK) status = trilha_async_new(&own, &(trilha_diagnostics){0}, &async, error);
  if (status == TRILHA_OK) status = trilha_async_start_threads(async, NULL, NULL, NULL, error);
  if (status == TRILHA_OK)
    *ret_async = async;
  else
    trilha_async_close(async);
  return status;
}

void trilha_async_close(trilha_async *take_async) {
  if (trilha_async_check_process(take_async, NULL) != TRILHA_OK) return; /* NULL, or its threads are the parent's */
  trilha *handle = trilha_async_handle(take_async);
  trilha_async_stop_threads(take_async);
  trilha_close(handle);
  trilha_async_free(take_async);
}

trilha_status trilha_async_call(trilha_async *async, const char *job, const char *arguments, trilha_async_part part,
                                void *user, char **ret_json, trilha_error *error) {
  if (job == NULL || ret_json == NULL)
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "the job and ret_json must not be NULL");
  if (async != NULL && trilha_async_check_process(async, error) != TRILHA_OK) return TRILHA_USAGE;
  const trilha *handle = trilha_async_handle(async);
  const trilha_job_caller caller = {async, handle == NULL ? NULL : handle->store_url, part, user};
  return trilha_jobs_run(&caller, job, arguments, ret_json, error);
}

trilha_status trilha_events_to_json(const trilha_event *events, size_t count, char **ret_json, size_t *ret_size,
                                    trilha_error *error) {
  TRILHA_BUFFER_SCOPED json = {0};
  if ((events == NULL && count != 0) || ret_json == NULL)
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "the events and ret_json must not be NULL");
  trilha_buffer_add_char(&json, '[');
  for (size_t i = 0; i < count; i++) {
    if (i != 0) trilha_buffer_add_char(&json, ',');
    trilha_event_write_json(&json, &events[i]);
  }
  trilha_buffer_add_char(&json, ']');
  return trilha_buffer_finish(&json, ret_json, ret_size, error);
}
