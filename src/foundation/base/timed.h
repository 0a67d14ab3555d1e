/* base/timed: runs foreign code on another thread and stops waiting for it at a deadline. Thread-safe.
 *
 * C cannot end a thread safely, so a call past its limit is abandoned: it keeps its thread and its job until it
 * returns. A job must therefore own all the memory that its call uses. */
#ifndef TRILHA_BASE_TIMED_H
#define TRILHA_BASE_TIMED_H

#include "trilha/timeout.h"

/* The first member of the caller's own struct. */
typedef struct trilha_timed_job {
  void (*run)(struct trilha_timed_job *job); /* on a thread of the pool */
  /* May be NULL. On the waiting thread, at the deadline, perhaps while `run` is still running. */
  void (*expire)(struct trilha_timed_job *job);
  /* On the pool's thread, after both `expire` and `run` have returned. */
  void (*discard)(struct trilha_timed_job *take_job);
} trilha_timed_job;

typedef struct trilha_timed_pool trilha_timed_pool;

/* NULL when out of memory. Threads start when they are first needed. */
trilha_timed_pool *trilha_timed_pool_new(void);
/* Joins the idle threads and does not wait for abandoned calls. No trilha_timed_run() may be under way. */
void trilha_timed_pool_free(trilha_timed_pool *pool);

/* UNAVAILABLE (HANDLERS_STUCK) while TRILHA_ABANDONED_CALLS_MAX abandoned calls are running. */
trilha_status trilha_timed_pool_check(trilha_timed_pool *pool, trilha_error *err) TRILHA_MUST_USE;
/* Adds the pool's counts to `sum`. */
void trilha_timed_pool_count(trilha_timed_pool *pool, trilha_timeout_counts *sum);

/* OK: the job ran. TIMEOUT (HANDLER_TIMED_OUT): the job now belongs to the pool. Any other error: it did not start. */
trilha_status trilha_timed_run(trilha_timed_pool *pool, trilha_timed_job *job, int64_t timeout_ms,
                               trilha_error *err) TRILHA_MUST_USE;

#endif
