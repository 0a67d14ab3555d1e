/* base/timed: a pool of threads whose calls can be abandoned.
 *
 * Locks and ownership: see timed.h for the jobs. One mutex guards the pool and its workers, and is never held while a
 * job's function runs. A worker belongs to the idle list or to the caller that took it. An abandoned worker is detached
 * and frees itself. If abandoned calls outlive trilha_timed_pool_free(), the last one frees the pool. */
#include "base/timed.h"
#include "base/wait.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/exit.h"

typedef enum worker_state { IDLE, RUNNING, EXPIRING, ABANDONED, ENDING } worker_state;

typedef struct worker {
  struct worker *next; /* in the idle list */
  trilha_timed_pool *pool;
  pthread_t thread;
  pthread_cond_t changed;
  worker_state state;
  trilha_timed_job *job;
} worker;

struct trilha_timed_pool {
  pthread_mutex_t mutex;
  worker *idle;
  int64_t timed_out, late_results;
  bool freed; /* by its owner */
};

static int64_t abandoned(const trilha_timed_pool *pool) {
  return pool->timed_out - pool->late_results;
}

static void unlock_and_release(trilha_timed_pool *pool) {
  bool last = pool->freed && abandoned(pool) == 0;
  pthread_mutex_unlock(&pool->mutex);
  if (!last) return;
  pthread_mutex_destroy(&pool->mutex);
  free(pool);
}

static void worker_free(worker *take_worker) {
  pthread_cond_destroy(&take_worker->changed);
  free(take_worker);
}

static void end_abandoned(worker *take_worker) {
  trilha_timed_pool *pool = take_worker->pool;
  take_worker->job->discard(take_worker->job);
  worker_free(take_worker);
  pthread_mutex_lock(&pool->mutex);
  pool->late_results++;
  unlock_and_release(pool);
}

static void *work(void *user) {
  worker *w = user;
  pthread_mutex_t *mutex = &w->pool->mutex;
  pthread_mutex_lock(mutex);
  for (;;) {
    while (w->state == IDLE || w->state == EXPIRING) pthread_cond_wait(&w->changed, mutex);
    if (w->state != RUNNING) break;
    pthread_mutex_unlock(mutex);
    w->job->run(w->job);
    pthread_mutex_lock(mutex);
    if (w->state == RUNNING) w->state = IDLE;
    pthread_cond_broadcast(&w->changed);
  }
  bool is_abandoned = w->state == ABANDONED;
  pthread_mutex_unlock(mutex);
  if (is_abandoned) end_abandoned(w);
  return NULL;
}

/* An idle worker or a new one. NULL: see err. */
static worker *worker_take(trilha_timed_pool *pool, trilha_error *err) {
  pthread_mutex_lock(&pool->mutex);
  worker *w = pool->idle;
  if (w != NULL) pool->idle = w->next;
  pthread_mutex_unlock(&pool->mutex);
  if (w != NULL) return w;
  w = calloc(1, sizeof *w);
  if (w == NULL) {
    trilha_error_no_memory(err);
    return NULL;
  }
  w->pool = pool;
  trilha_cond_init(&w->changed);
  int failed = trilha_thread_start(&w->thread, work, w);
  if (failed == 0) return w;
  worker_free(w);
  trilha_error_set_errno(err, TRILHA_IO, "THREAD_FAILED", failed, "the handler's thread could not be started");
  return NULL;
}

/* Mutex held on entry, released on return. */
static void abandon(trilha_timed_pool *pool, worker *take_worker) {
  worker *w = take_worker;
  w->state = EXPIRING;
  pool->timed_out++;
  pthread_mutex_unlock(&pool->mutex);
  if (w->job->expire != NULL) w->job->expire(w->job);
  pthread_detach(w->thread);
  pthread_mutex_lock(&pool->mutex);
  w->state = ABANDONED;
  pthread_cond_broadcast(&w->changed);
  pthread_mutex_unlock(&pool->mutex);
}

trilha_status trilha_timed_run(trilha_timed_pool *pool, trilha_timed_job *job, int64_t timeout_ms, trilha_error *err) {
  trilha_error own = {0};
  worker *w = trilha_timed_pool_check(pool, &own) == TRILHA_OK ? worker_take(pool, &own) : NULL;
  if (w == NULL) return trilha_error_copy(err, &own);
  const trilha_deadline end = trilha_deadline_in_ms(timeout_ms);
  pthread_mutex_lock(&pool->mutex);
  w->job = job;
  w->state = RUNNING;
  pthread_cond_broadcast(&w->changed);
  while (w->state == RUNNING && trilha_cond_wait(&w->changed, &pool->mutex, end)) continue;
  if (w->state == RUNNING) {
    abandon(pool, w);
    return trilha_error_set(err, TRILHA_TIMEOUT, "HANDLER_TIMED_OUT",
                            "the handler did not return within its time limit of %lld ms", (long long)timeout_ms);
  }
  w->next = pool->idle;
  pool->idle = w;
  pthread_mutex_unlock(&pool->mutex);
  return TRILHA_OK;
}

trilha_status trilha_timed_pool_check(trilha_timed_pool *pool, trilha_error *err) {
  pthread_mutex_lock(&pool->mutex);
  bool full = abandoned(pool) >= TRILHA_ABANDONED_CALLS_MAX;
  pthread_mutex_unlock(&pool->mutex);
  if (!full) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "HANDLERS_STUCK",
                          "the handler was not called: %d earlier calls passed their time limit and have not "
                          "returned; fix the handler and restart the process",
                          TRILHA_ABANDONED_CALLS_MAX);
}

void trilha_timed_pool_count(trilha_timed_pool *pool, trilha_timeout_counts *sum) {
  pthread_mutex_lock(&pool->mutex);
  sum->timed_out += pool->timed_out;
  sum->late_results += pool->late_results;
  sum->abandoned += abandoned(pool);
  pthread_mutex_unlock(&pool->mutex);
}

trilha_timed_pool *trilha_timed_pool_new(void) {
  trilha_timed_pool *pool = calloc(1, sizeof *pool);
  if (pool != NULL) pthread_mutex_init(&pool->mutex, NULL);
  return pool;
}

void trilha_timed_pool_free(trilha_timed_pool *pool) {
  if (pool == NULL) return;
  pthread_mutex_lock(&pool->mutex);
  while (pool->idle != NULL) {
    worker *w = pool->idle;
    pool->idle = w->next;
    w->state = ENDING;
    pthread_cond_broadcast(&w->changed);
    pthread_mutex_unlock(&pool->mutex);
    pthread_join(w->thread, NULL);
    worker_free(w);
    pthread_mutex_lock(&pool->mutex);
  }
  pool->freed = true;
  unlock_and_release(pool);
}
