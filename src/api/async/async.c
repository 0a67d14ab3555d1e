/* async: creation, threads and shutdown.
 *
 * Locks and ownership: see async_internal.h for the mutex, and async.h for the order of closing. This file starts and
 * joins the supervisor, the recorder and the writers. The supervisor joins the threads of consumers and relays. */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "async/async_internal.h"
#include "base/error.h"
#include "base/exit.h"
#include "base/wait.h"
#include "os/os.h"

trilha_status trilha_async_refuse_closed(trilha_error *err) {
  return trilha_error_set(err, TRILHA_CANCELLED, "ASYNC_CLOSED", "Trilha is shutting down and accepts no new work");
}

trilha_status trilha_async_refuse_without_log(trilha_error *err) {
  return trilha_error_set(err, TRILHA_USAGE, "LOG_NOT_OPEN",
                          "this call needs the event log, and Trilha was opened without one: open it with the log");
}

trilha_status trilha_async_check_process(const trilha_async *async, trilha_error *err) {
  return trilha_async_check(async, true, "", err);
}

trilha_status trilha_async_spawn(pthread_t *ret_thread, void *(*run)(void *), void *user, trilha_error *err) {
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, &before);
  const int failed = trilha_thread_start(ret_thread, run, user);
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  if (failed == 0) return TRILHA_OK;
  return trilha_error_set_errno(err, TRILHA_IO, "THREAD_FAILED", failed, "a thread could not be started");
}

void trilha_async_wait_until(trilha_async *async, pthread_cond_t *condition, int64_t monotonic_ns) {
  trilha_cond_wait(condition, &async->mutex, (trilha_deadline){monotonic_ns});
}

trilha_text trilha_async_pack(char **at, trilha_text text) {
  if (text.data == NULL) return (trilha_text){0};
  char *copy = *at;
  memcpy(copy, text.data, text.size);
  copy[text.size] = '\0';
  *at += text.size + 1;
  return (trilha_text){copy, text.size};
}

/* --- life -------------------------------------------------------------------------------------------------------- */

enum { CONDITIONS = 5 };

static pthread_cond_t *condition_at(trilha_async *async, size_t index) {
  pthread_cond_t *const all[CONDITIONS] = {&async->publishes.arrived, &async->publishes.vacant, &async->room,
                                           &async->supervise, &async->record};
  return all[index];
}

static void free_node(trilha_async_node *take_node) {
  free(take_node);
}

static size_t or_default(size_t value, size_t fallback) {
  return value == 0 ? fallback : value;
}

static const bool *map_unforked(void) {
  bool *page = mmap(NULL, sizeof *page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (page == MAP_FAILED) return NULL;
  *page = true;
  if (trilha_os_wipe_on_fork(page, sizeof *page)) return page;
  munmap(page, sizeof *page);
  return NULL;
}

trilha_status trilha_async_new(const trilha_async_options *options, const trilha_diagnostics *sink,
                               trilha_async **ret_async, trilha_error *err) {
  trilha_async *async = calloc(1, sizeof *async);
  if (async == NULL) return trilha_error_no_memory(err);
  async->options =
      (trilha_async_options){.publishes_max = or_default(options->publishes_max, TRILHA_ASYNC_PUBLISHES_MAX),
                             .publish_bytes_max = or_default(options->publish_bytes_max, TRILHA_ASYNC_BYTES_MAX),
                             .deliveries_max = or_default(options->deliveries_max, TRILHA_ASYNC_DELIVERIES_MAX),
                             .delivery_bytes_max = or_default(options->delivery_bytes_max, TRILHA_ASYNC_BYTES_MAX),
                             .level = options->level,
                             .explicit_begin = options->explicit_begin};
  async->sink = options->diagnostics ? (trilha_diagnostics){trilha_async_emit, async} : *sink;
  async->opened_by = getpid();
  async->unforked = map_unforked();
  async->deadline_ns = INT64_MAX;
  pthread_mutex_init(&async->mutex, NULL);
  for (size_t i = 0; i < CONDITIONS; i++) trilha_cond_init(condition_at(async, i));
  async->closed_node = calloc(1, sizeof *async->closed_node);
  async->waker = trilha_os_waker_open();
  if (async->closed_node != NULL && async->waker.fd >= 0) {
    *async->closed_node = (trilha_async_node){.item.kind = TRILHA_ASYNC_CLOSED, .release = free_node};
    *ret_async = async;
    return TRILHA_OK;
  }
  const trilha_status status = async->waker.fd >= 0 ? trilha_error_no_memory(err)
                                                    : trilha_error_set_errno(err, TRILHA_IO, "DESCRIPTOR_FAILED", errno,
                                                                             "the descriptor could not be created");
  trilha_async_free(async);
  return status;
}

trilha_status trilha_async_start_threads(trilha_async *async, trilha *handle, const trilha_reprocessor *parts,
                                         trilha_service *service, trilha_error *err) {
  async->handle = handle;
  async->service = service;
  if (handle != NULL) {
    async->parts = *parts;
    trilha_bus_defer(parts->bus, &trilha_async_subscribers, async);
  }
  trilha_status status = trilha_async_spawn(&async->supervisor, trilha_async_supervise, async, err);
  async->has_supervisor = status == TRILHA_OK;
  if (handle == NULL) return status;
  if (status == TRILHA_OK) status = trilha_async_spawn(&async->recorder, trilha_async_record, async, err);
  async->has_recorder = status == TRILHA_OK;
  for (size_t i = 0; i < TRILHA_ASYNC_WRITERS && status == TRILHA_OK; i++) {
    struct trilha_async_writer *writer = &async->publishes.writers[i];
    writer->async = async;
    writer->batch = trilha_publish_batch_new(parts->bus);
    status = writer->batch == NULL ? trilha_error_no_memory(err)
                                   : trilha_async_spawn(&writer->thread, trilha_async_write, writer, err);
    writer->running = status == TRILHA_OK;
  }
  return status;
}

void trilha_async_shutdown(trilha_async *async, unsigned timeout_ms) {
  if (trilha_async_check(async, true, "", NULL) != TRILHA_OK) return;
  const int64_t deadline_ns = trilha_deadline_in_ms(timeout_ms).monotonic_ns;
  pthread_mutex_lock(&async->mutex);
  async->closing = true;
  if (deadline_ns < async->deadline_ns) async->deadline_ns = deadline_ns;
  for (trilha_async_task *task = async->tasks; task != NULL; task = task->next) trilha_async_task_stop(task);
  trilha_async_progress(async);
  pthread_mutex_unlock(&async->mutex);
}

void trilha_async_note_crash(trilha_async *async) {
  if (trilha_async_check(async, true, "", NULL) != TRILHA_OK) return;
  pthread_mutex_lock(&async->mutex);
  if (!async->closing) atomic_store(&async->crashing, true);
  for (trilha_async_task *task = async->tasks; task != NULL; task = task->next) trilha_async_task_stop(task);
  pthread_mutex_unlock(&async->mutex);
}

bool trilha_async_crashed_in(const trilha_async *async, const trilha_async_delivery *d) {
  return atomic_load(&async->crashing) && d->ending == TRILHA_ASYNC_CANCELLED && d->started_ns != 0;
}

void trilha_async_stop_threads(trilha_async *async) {
  trilha_async_shutdown(async, 0);
  if (async->has_supervisor) pthread_join(async->supervisor, NULL);
  if (async->has_recorder) pthread_join(async->recorder, NULL);
  for (size_t i = 0; i < TRILHA_ASYNC_WRITERS; i++) {
    struct trilha_async_writer *writer = &async->publishes.writers[i];
    if (writer->running) pthread_join(writer->thread, NULL);
    trilha_publish_batch_free(writer->batch);
  }
}

void trilha_async_free(trilha_async *take_async) {
  trilha_async *async = take_async;
  trilha_async_items_free(trilha_async_take(async, 0));
  trilha_async_queues_free(async);
  trilha_async_destinations_free(async);
  free(async->closed_node);
  trilha_os_waker_close(&async->waker);
  for (size_t i = 0; i < CONDITIONS; i++) pthread_cond_destroy(condition_at(async, i));
  pthread_mutex_destroy(&async->mutex);
  if (async->unforked != NULL) munmap((void *)(uintptr_t)async->unforked, sizeof *async->unforked);
  free(async);
}

/* --- accessors --------------------------------------------------------------------------------------------------- */

trilha *trilha_async_handle(trilha_async *async) {
  return async == NULL ? NULL : async->handle;
}

trilha_diagnostics trilha_async_diagnostics(trilha_async *async) {
  return async == NULL ? (trilha_diagnostics){0} : async->sink;
}

trilha_exit_hook *trilha_async_exit_hook(trilha_async *async) {
  return &async->exit_hook;
}

int trilha_async_fd(const trilha_async *async) {
  return async == NULL ? -1 : async->waker.fd;
}

trilha_status trilha_async_count(trilha_async *async, trilha_async_counts *ret_counts, trilha_error *error) {
  const trilha_status status = trilha_async_check(async, ret_counts != NULL, "ret_counts", error);
  if (status != TRILHA_OK) return status;
  const trilha_sequence_range lost =
      async->handle == NULL ? (trilha_sequence_range){0} : trilha_store_lost_events(async->parts.store);
  pthread_mutex_lock(&async->mutex);
  trilha_async_counts counts = {.publishes = async->publishes.count,
                                .publish_bytes = async->publishes.bytes,
                                .deliveries = async->deliveries,
                                .delivery_bytes = async->delivery_bytes,
                                .items = async->items,
                                .refused = async->refused,
                                .diagnostics_dropped = async->diagnostics_dropped,
                                .lost_first_sequence = lost.first,
                                .lost_last_sequence = lost.last,
                                .retrying = trilha_async_count_retrying(async)};
  for (const trilha_async_task *task = async->tasks; task != NULL; task = task->next)
    counts.resuming += task->consumer != NULL && trilha_consumer_is_resuming(task->consumer);
  pthread_mutex_unlock(&async->mutex);
  *ret_counts = counts;
  return TRILHA_OK;
}
