/* async: the queues and threads behind trilha/async.h. Module header.
 *
 * This module defines the public calls that need no handle. The caller composes the rest in this order: new, open the
 * handle with the sink, start; and stop, close the handle, free. */
#ifndef TRILHA_ASYNC_ASYNC_H
#define TRILHA_ASYNC_ASYNC_H

#include "base/exit.h"
#include "consumer/service.h"
#include "trilha/private/bindings.h"

/* Limits (docs/reference/limits.md). */
enum {
  TRILHA_ASYNC_PUBLISHES_MAX = 10000,
  TRILHA_ASYNC_DELIVERIES_MAX = 10000,
  TRILHA_ASYNC_BYTES_MAX = 64 << 20,
  TRILHA_ASYNC_DIAGNOSTICS_MAX = 1000,
  TRILHA_ASYNC_LATE_FACTOR_MAX = 5 /* a call that may run late is abandoned at this multiple of its limit */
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
/* Shuts down without a grace period. Returns how many publishes that cancelled. */
size_t trilha_async_cancel_at_exit(trilha_async *async);
/* After an exit has given up on the threads: completes their publishes and posts the last item, so that a drain ends.
 * Returns how many publishes have an unknown outcome. */
size_t trilha_async_abandon_at_exit(trilha_async *async);
/* Cancels all work and joins the threads, also after a failed start. */
void trilha_async_stop_threads(trilha_async *async);
void trilha_async_free(trilha_async *take_async);

/* --- for hosted relays --- */

/* Makes a transport whose messages become deliveries; set its `destination` and `guarantee` first. Its relay renews the
 * leases of open deliveries. A delivery may wait `wait_ms` for its start, and may run late. A relay that runs `once`
 * keeps its deliveries while the caller is blocked, or it would end early. */
trilha_status trilha_async_hosted_transport(trilha_async *async, uint64_t token, unsigned wait_ms, bool once,
                                            trilha_transport *transport, trilha_error *err) TRILHA_MUST_USE;

typedef struct trilha_async_work {
  trilha_status (*run)(void *subject, trilha_error *err);
  void (*stop)(void *subject); /* must not block */
  void (*destroy)(void *subject);
} trilha_async_work;
/* Runs it on a thread of its own; TRILHA_ASYNC_ENDED follows. Destroys the subject also on failure. */
trilha_status trilha_async_run(trilha_async *async, const trilha_async_work *work, void *take_subject, uint64_t token,
                               int64_t *ret_id, trilha_error *err) TRILHA_MUST_USE;
/* Posts TRILHA_ASYNC_STALE. False: no memory. */
bool trilha_async_post_stale(trilha_async *async, uint64_t token);
/* Visits the running subjects of `work`, under the mutex: `visit` must neither block nor emit a diagnostic. */
void trilha_async_visit(trilha_async *async, const trilha_async_work *work,
                        void (*visit)(void *user, int64_t id, void *subject), void *user);

#endif
