/* async: the queues and threads behind trilha/async.h. Module header.
 *
 * This module defines the public calls that need no handle. The caller composes the rest in this order: new, open the
 * handle with the sink, start; and stop, close the handle, free. */
#ifndef TRILHA_ASYNC_ASYNC_H
#define TRILHA_ASYNC_ASYNC_H

#include "base/exit.h"
#include "consumer/service.h"
#include "trilha/async.h"

/* Limits (docs/reference/limits.md). */
enum {
  TRILHA_ASYNC_PUBLISHES_MAX = 10000,
  TRILHA_ASYNC_DELIVERIES_MAX = 10000,
  TRILHA_ASYNC_BYTES_MAX = 64 << 20,
  TRILHA_ASYNC_DIAGNOSTICS_MAX = 1000
};

/* `sink` is used unless the options ask for diagnostics as items. */
trilha_status trilha_async_new(const trilha_async_options *options, const trilha_diagnostics *sink,
                               trilha_async **ret_async, trilha_error *err) TRILHA_MUST_USE;
/* Borrows the handle and its parts until trilha_async_stop_threads(). Without an event log, all three are NULL. */
trilha_status trilha_async_start_threads(trilha_async *async, trilha *handle, const trilha_reprocessor *parts,
                                         trilha_service *service, trilha_error *err) TRILHA_MUST_USE;
/* USAGE unless `async` was opened in this process. */
trilha_status trilha_async_check_process(const trilha_async *async, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_async_refuse_without_log(trilha_error *err);
/* Zeroed storage for the caller, which lives as long as `async`. */
trilha_exit_hook *trilha_async_exit_hook(trilha_async *async);
/* Cancels all work and joins the threads, also after a failed start. */
void trilha_async_stop_threads(trilha_async *async);
void trilha_async_free(trilha_async *take_async);

#endif
