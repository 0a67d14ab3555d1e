/* consumer/pool: several calls of a consumer's handler at once, for every feed. Private header.
 *
 * Call everything here on the consumer's thread, except trilha_pool_wake(). The feed's operations run on that thread
 * too, inside trilha_pool_settle(). The exception is `confirm`: it runs on the handler's thread, so it may read only
 * what does not change while its job runs. */
#ifndef TRILHA_CONSUMER_POOL_H
#define TRILHA_CONSUMER_POOL_H

#include "consumer/call.h"
#include "consumer/schedule.h"

/* One event. A feed puts it first in a struct of its own, and finds that again through trilha_call.job. */
typedef struct trilha_job {
  trilha_task task;          /* first */
  const trilha_event *event; /* until the task is finished */
  trilha_due_event due;
  int64_t attempt;                   /* as trilha_call.attempt */
  bool alone;                        /* no other call may run beside it */
  int64_t failures, first_failed_ns; /* of its retries in place; the pool counts them */
} trilha_job;

typedef struct trilha_pool trilha_pool;

/* Uses the consumer's concurrency. `succeed` and `fail` must finish call->job's task; the pool delays it after
 * `postpone`. A `fence` must not wait long: if the handler's transaction is still open, it returns TIMEOUT
 * (TRANSACTION_OPEN) and is repeated. */
trilha_status trilha_pool_new(trilha_consumer *c, trilha_schedule *schedule, const trilha_feed_operations *op,
                              void *feed, trilha_pool **ret_pool, trilha_error *err) TRILHA_MUST_USE;
/* Drain it first. NULL is allowed. */
void trilha_pool_free(trilha_pool *take_pool);

/* Takes the next job that may run from the schedule. NULL: there is none, or no call may start. `reserved` counts the
 * jobs that the caller took before and has not started yet. */
trilha_job *trilha_pool_take(trilha_pool *pool, size_t reserved);
/* Opens the event's sealed fields and starts its call. After an error the job stays unsettled. */
trilha_status trilha_pool_start(trilha_pool *pool, trilha_job *job, trilha_error *err) TRILHA_MUST_USE;
/* Whether a call for an event of this key could start now. */
bool trilha_pool_has_space_for(const trilha_pool *pool, uint64_t key);
/* Starts a prepared call from outside the schedule, such as a reprocessed dead letter's, for which the pool has space.
 * It holds job->task.key until trilha_pool_settle() sets that task to finished. The caller then settles the call. */
trilha_status trilha_pool_start_guest(trilha_pool *pool, trilha_job *job, trilha_call_state *state,
                                      trilha_error *err) TRILHA_MUST_USE;
/* Settles the calls that have ended. If none has, it waits for one, for a wake-up or for a retry, up to wait_ms. */
trilha_status trilha_pool_settle(trilha_pool *pool, int64_t wait_ms, trilha_error *err) TRILHA_MUST_USE;
/* Waits for all calls and settles them. With `failed`, or after an error, only what needs no store is settled. */
trilha_status trilha_pool_drain(trilha_pool *pool, bool failed, trilha_error *err) TRILHA_MUST_USE;
/* Ends the wait of trilha_pool_settle(). Any thread. */
void trilha_pool_wake(trilha_pool *pool);

/* The calls that are not settled, and the job of each. */
size_t trilha_pool_running(const trilha_pool *pool);
trilha_job *trilha_pool_job_at(const trilha_pool *pool, size_t index);

/* For operators (concurrency.c). Call it about once a second. `oldest` is the oldest unfinished job and `retried` the
 * oldest that is being retried; each may be NULL. */
typedef struct trilha_window_report {
  size_t in_flight, used;
  const trilha_job *oldest, *retried;
  int64_t oldest_read_ns;
  bool is_last; /* the holder goes on without a window */
} trilha_window_report;
/* *ret_contended (may be NULL): another session waits to lock a lease. CONFLICT (LEASE_LOST). */
trilha_status trilha_consumer_report_window(trilha_consumer *c, const trilha_window_report *report, bool *ret_contended,
                                            trilha_error *err) TRILHA_MUST_USE;

/* The event's key under the consumer's order_by (concurrency.c). */
trilha_status trilha_consumer_key(trilha_consumer *c, const trilha_event *event, uint64_t *ret_key,
                                  trilha_error *err) TRILHA_MUST_USE;

#endif
