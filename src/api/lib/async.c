/* lib/async: opens and closes a handle together with its asynchronous queues. */
#include "async/async.h"

#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "base/error.h"
#include "jobs/jobs.h"
#include "lib/handle.h"
#include "os/os.h"
#include "store/postgres/postgres.h"

/* The only line that the library prints: an exiting host takes no more diagnostics. It avoids stdio's locks. */
static void report_at_exit(size_t publishes, const char *outcome) {
  char line[160];
  if (publishes == 0) return;
  const int size =
      snprintf(line, sizeof line, "trilha: the process exited before its handle was drained; publishes %s: %zu\n",
               outcome, publishes);
  struct pollfd out = {.fd = STDERR_FILENO, .events = POLLOUT};
  if (!trilha_os_has.polling_of_files || (poll(&out, 1, 0) == 1 && out.revents == POLLOUT))
    (void)!write(out.fd, line, (size_t)size);
}

static void cancel_at_exit(void *async) {
  report_at_exit(trilha_async_cancel_at_exit(async), "cancelled");
}

static void abandon_at_exit(void *async) {
  report_at_exit(trilha_async_abandon_at_exit(async), "that may not be stored");
}

static void stop_at_exit(void *async) {
  const trilha *handle = trilha_async_handle(async);
  trilha_async_stop_threads(async);
  if (handle != NULL) trilha_service_give_leases_back(handle->service);
  trilha_postgres_stop_listeners();
}

static trilha_status refuse_at_exit(trilha_error *error) {
  return trilha_error_set(error, TRILHA_CANCELLED, "ASYNC_CLOSED", "the process is exiting");
}

static void close_all(trilha_async *take_async) {
  trilha_exit_remove(trilha_async_exit_hook(take_async));
  trilha_async_stop_threads(take_async);
  trilha_close(trilha_async_handle(take_async));
  trilha_async_free(take_async);
}

static trilha_status start_with_log(trilha_async *async, trilha_options options, trilha_error *error) {
  trilha *handle = NULL;
  options.diagnostics = trilha_async_diagnostics(async);
  const trilha_status status = trilha_open(&options, &handle, error);
  if (status != TRILHA_OK) return status;
  if (handle->kafka != NULL && !trilha_os_has.services) { /* a binding starts Kafka's parts in the background */
    trilha_close(handle);
    return trilha_error_platform(error, "Kafka, which the option `kafka` or TRILHA_KAFKA turns on");
  }
  const trilha_reprocessor parts = {handle->bus, handle->store, handle->deadletter, &handle->diagnostics};
  return trilha_async_start_threads(async, handle, &parts, handle->service, error);
}

/* `log` NULL: without an event log. */
static trilha_status open_all(const trilha_options *log, const trilha_async_options *async_options,
                              trilha_async **ret_async, trilha_error *error) {
  const trilha_diagnostics sink = log == NULL ? (trilha_diagnostics){0} : log->diagnostics;
  trilha_async_options own = async_options != NULL ? *async_options : (trilha_async_options){0};
  trilha_async *async = NULL;
  if (ret_async == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "ret_async must not be NULL");
  if (!trilha_exit_enter_call()) return refuse_at_exit(error);
  trilha_status status = trilha_async_new(&own, &sink, &async, error);
  if (status == TRILHA_OK)
    status =
        log == NULL ? trilha_async_start_threads(async, NULL, NULL, NULL, error) : start_with_log(async, *log, error);
  if (status == TRILHA_OK) {
    trilha_exit_hook *hook = trilha_async_exit_hook(async);
    *hook =
        (trilha_exit_hook){.cancel = cancel_at_exit, .stop = stop_at_exit, .abandon = abandon_at_exit, .user = async};
    trilha_exit_add(hook);
    *ret_async = async;
  } else if (async != NULL) {
    close_all(async);
  }
  trilha_exit_leave_call();
  return status;
}

trilha_status trilha_async_open(const trilha_options *options, const trilha_async_options *async_options,
                                trilha_async **ret_async, trilha_error *error) {
  return open_all(options == NULL ? &(trilha_options){0} : options, async_options, ret_async, error);
}

trilha_status trilha_async_open_without_log(const trilha_async_options *async_options, trilha_async **ret_async,
                                            trilha_error *error) {
  return open_all(NULL, async_options, ret_async, error);
}

void trilha_async_close(trilha_async *take_async) {
  if (trilha_async_check_process(take_async, NULL) != TRILHA_OK) return; /* NULL, or its threads are the parent's */
  if (trilha_exit_enter_call()) {
    close_all(take_async);
    trilha_exit_leave_call();
  } else {
    trilha_exit_await(); /* the caller may free its relays next */
  }
}

int trilha_async_start_job_thread(trilha_async_job_run run, void *user) {
  pthread_t thread;
  const int failed = trilha_thread_start(&thread, run, user);
  if (failed == 0) (void)pthread_detach(thread);
  return failed;
}

trilha_status trilha_async_call(trilha_async *async, const char *job, const char *arguments, trilha_async_part part,
                                void *user, char **ret_json, trilha_error *error) {
  if (job == NULL || ret_json == NULL)
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "the job and ret_json must not be NULL");
  if (async != NULL && trilha_async_check_process(async, error) != TRILHA_OK) return TRILHA_USAGE;
  const trilha *handle = trilha_async_handle(async);
  const trilha_job_caller caller = {async, handle == NULL ? NULL : handle->store_url, part, user};
  if (!trilha_exit_enter_call()) return refuse_at_exit(error);
  const trilha_status status = trilha_jobs_run(&caller, job, arguments, ret_json, error);
  trilha_exit_leave_call();
  return status;
}

trilha_status trilha_async_start_relay(trilha_async *async, const char *options, uint64_t token, int64_t *ret_id,
                                       trilha_error *error) {
  return trilha_jobs_start_relay(async, options, token, ret_id, error);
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
