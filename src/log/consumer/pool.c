/* consumer/pool: runs several calls of the handler at once, and settles them on the consumer's thread.
 *
 * Locks and ownership: a slot holds one call. The consumer's thread fills it and hands it to a worker thread, or to a
 * deferred handler, which needs no thread. From then on only the handler's side uses it, until call_ended() puts it on
 * the `ended` list. The mutex guards the lists `queued` and `ended` and the flags `woken` and `closing`. It is held
 * across nothing else. Everything else, the schedule included, belongs to the consumer's thread. */
#include "consumer/pool.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/exit.h"
#include "base/wait.h"
#include "bus/deferred.h"
#include "consumer/consumer_internal.h"

enum { FENCE_AGAIN_MS = 200 };

/* FREE -> CALLING -> ENDED -> FREE. The step to ENDED is made under the mutex. */
typedef enum slot_phase { SLOT_FREE, SLOT_CALLING, SLOT_ENDED } slot_phase;

typedef struct slot {
  slot_phase phase;
  struct slot *next;
  trilha_pool *pool;
  size_t index; /* in pool->order */
  trilha_caller caller;
  trilha_call call;
  trilha_call_state state;
  trilha_call_state *running; /* `state`, or a guest's */
  trilha_retry retry;
  int64_t sequence_number, since_ns;
  trilha_delivery *context; /* of a deferred call that has not been concluded */
  void *deferred;
  trilha_deadline fence_until; /* 0: its transaction was never found open */
} slot;

typedef struct slot_list {
  slot *first, *last;
} slot_list;

struct trilha_pool {
  trilha_consumer *consumer;
  trilha_schedule *schedule;
  const trilha_feed_operations *op;
  void *feed;
  slot *slots;
  slot **order; /* the running slots first */
  size_t size, running;
  bool alone;     /* the job that was taken last must run alone */
  bool failed;    /* the turn is ending because of an error */
  slot_list open; /* their handlers have returned and left a transaction open */
  trilha_deadline fence_at;
  uint64_t guest_key;        /* 0: none */
  trilha_task *behind_guest; /* the task of that key that became ready meanwhile */
  pthread_t *threads;
  size_t thread_count;

  pthread_mutex_t mutex;
  pthread_cond_t has_queued, has_ended;
  slot_list queued, ended;
  bool woken, closing;
};

static void append(slot_list *list, slot *s) {
  s->next = NULL;
  *(list->first == NULL ? &list->first : &list->last->next) = s;
  list->last = s;
}

/* --- the handler's side ----------------------------------------------------------------------------------------- */

static void call_ended(void *user) {
  slot *s = user;
  trilha_pool *pool = s->pool;
  pthread_mutex_lock(&pool->mutex);
  TRILHA_ASSERT(s->phase == SLOT_CALLING); /* a call ends once */
  s->phase = SLOT_ENDED;
  append(&pool->ended, s);
  pthread_cond_signal(&pool->has_ended);
  pthread_mutex_unlock(&pool->mutex);
}

static void *work(void *user) {
  trilha_pool *pool = user;
  for (;;) {
    pthread_mutex_lock(&pool->mutex);
    while (pool->queued.first == NULL && !pool->closing) pthread_cond_wait(&pool->has_queued, &pool->mutex);
    slot *s = pool->queued.first;
    if (s != NULL) pool->queued.first = s->next;
    pthread_mutex_unlock(&pool->mutex);
    if (s == NULL) return NULL;
    trilha_protected_call(s->caller.bus, &s->running->attempt, &s->running->outcome);
    call_ended(s);
  }
}

void trilha_pool_wake(trilha_pool *pool) {
  pthread_mutex_lock(&pool->mutex);
  pool->woken = true;
  pthread_cond_signal(&pool->has_ended);
  pthread_mutex_unlock(&pool->mutex);
}

/* --- life ------------------------------------------------------------------------------------------------------- */

trilha_status trilha_pool_new(trilha_consumer *c, trilha_schedule *schedule, const trilha_feed_operations *op,
                              void *feed, trilha_pool **ret_pool, trilha_error *err) {
  const size_t size = c->concurrency.calls;
  trilha_pool *pool = malloc(sizeof *pool);
  if (pool == NULL) return trilha_error_no_memory(err);
  *pool = (trilha_pool){.consumer = c,
                        .schedule = schedule,
                        .op = op,
                        .feed = feed,
                        .slots = calloc(size, sizeof(slot)),
                        .order = calloc(size, sizeof(slot *)),
                        .threads = calloc(size, sizeof(pthread_t))};
  pthread_mutex_init(&pool->mutex, NULL);
  pthread_cond_init(&pool->has_queued, NULL);
  trilha_cond_init(&pool->has_ended);
  if (pool->slots == NULL || pool->order == NULL || pool->threads == NULL) {
    trilha_pool_free(pool);
    return trilha_error_no_memory(err);
  }
  for (; pool->size < size; pool->size++) {
    slot *s = pool->order[pool->size] = &pool->slots[pool->size];
    s->pool = pool;
    s->index = pool->size;
    s->retry.policy = c->retry.policy;
    s->caller =
        (trilha_caller){.bus = c->bus, .store = c->store, .options = &c->options, .consumer = c, .retry = &s->retry};
  }
  *ret_pool = pool;
  return TRILHA_OK;
}

void trilha_pool_free(trilha_pool *take_pool) {
  trilha_pool *pool = take_pool;
  if (pool == NULL) return;
  TRILHA_ASSERT(pool->running == 0);
  pthread_mutex_lock(&pool->mutex);
  pool->closing = true;
  pthread_cond_broadcast(&pool->has_queued);
  pthread_mutex_unlock(&pool->mutex);
  for (size_t i = 0; i < pool->thread_count; i++) pthread_join(pool->threads[i], NULL);
  for (size_t i = 0; i < pool->size; i++) trilha_caller_done(&pool->slots[i].caller);
  pthread_cond_destroy(&pool->has_ended);
  pthread_cond_destroy(&pool->has_queued);
  pthread_mutex_destroy(&pool->mutex);
  free(pool->threads);
  free(pool->order);
  free(pool->slots);
  free(pool);
}

size_t trilha_pool_running(const trilha_pool *pool) {
  return pool->running;
}

trilha_job *trilha_pool_job_at(const trilha_pool *pool, size_t index) {
  TRILHA_ASSERT(index < pool->running);
  return pool->order[index]->call.job;
}

/* --- starting --------------------------------------------------------------------------------------------------- */

trilha_job *trilha_pool_take(trilha_pool *pool, size_t reserved) {
  const size_t busy = pool->running + reserved;
  trilha_task *task = trilha_schedule_peek(pool->schedule);
  if (task != NULL && task->key != 0 && task->key == pool->guest_key) {
    trilha_schedule_take(pool->schedule, task);
    TRILHA_ASSERT(pool->behind_guest == NULL); /* a key has one ready task */
    pool->behind_guest = task;
    task = trilha_schedule_peek(pool->schedule);
  }
  trilha_job *job = (trilha_job *)(void *)task;
  if (job == NULL || busy >= pool->size || (busy > 0 && (pool->alone || job->alone))) return NULL;
  trilha_schedule_take(pool->schedule, &job->task);
  pool->alone = job->alone;
  return job;
}

static trilha_status run_on_thread(trilha_pool *pool, slot *s, trilha_error *err) {
  if (pool->thread_count <= pool->running) {
    const int failed = trilha_thread_start(&pool->threads[pool->thread_count], work, pool);
    if (failed != 0)
      return trilha_error_set_errno(err, TRILHA_IO, "THREAD_FAILED", failed,
                                    "a thread for the handler could not be started; lower the concurrency");
    pool->thread_count++;
  }
  pthread_mutex_lock(&pool->mutex);
  append(&pool->queued, s);
  pthread_mutex_unlock(&pool->mutex);
  pthread_cond_signal(&pool->has_queued);
  return TRILHA_OK;
}

static trilha_status run_deferred(const trilha_consumer *c, slot *s, trilha_error *err) {
  s->context = trilha_delivery_defer(c->bus, &s->running->attempt, &s->running->outcome);
  if (s->context == NULL) return trilha_error_no_memory(err);
  s->deferred = c->deferred->begin(c->options.user, s->running->opened, s->context, call_ended, s);
  return TRILHA_OK;
}

/* The lease's heartbeat reports the call that has been running longest. */
static void show(trilha_consumer *c, const slot *longest) {
  if (longest != NULL) atomic_store(&c->current.since_ns, longest->since_ns);
  atomic_store(&c->current.sequence_number, longest == NULL ? 0 : longest->sequence_number);
}

/* An outcome with a message: the handler must not get the event. */
static trilha_status launch(trilha_pool *pool, slot *s, trilha_call_state *state, trilha_error *err) {
  trilha_consumer *c = pool->consumer;
  trilha_status status = TRILHA_OK;
  TRILHA_ASSERT(s->phase == SLOT_FREE);
  s->phase = SLOT_CALLING;
  s->running = state;
  s->sequence_number = state->opened->sequence_number;
  s->since_ns = trilha_clock_monotonic_ns();
  s->fence_until = (trilha_deadline){0};
  if (state->outcome.message.size != 0)
    call_ended(s);
  else
    status = c->deferred != NULL ? run_deferred(c, s, err) : run_on_thread(pool, s, err);
  if (status != TRILHA_OK) s->phase = SLOT_FREE;
  if (status == TRILHA_OK && pool->running++ == 0) show(c, s);
  return status;
}

trilha_status trilha_pool_start(trilha_pool *pool, trilha_job *job, trilha_error *err) {
  TRILHA_ASSERT(job->task.state == TRILHA_TASK_TAKEN);
  TRILHA_ASSERT(pool->running < (job->alone ? 1 : pool->size));
  slot *s = pool->order[pool->running];
  s->call = (trilha_call){.op = pool->op,
                          .feed = pool->feed,
                          .job = job,
                          .events = job->event,
                          .due = &job->due,
                          .count = 1,
                          .attempt = job->attempt};
  atomic_store(&s->retry.failures, job->failures);
  s->retry.since_ns = job->first_failed_ns;
  trilha_status status = trilha_call_prepare(&s->caller, &s->call, &s->state, err);
  if (status == TRILHA_OK) status = launch(pool, s, &s->state, err);
  if (status != TRILHA_OK) trilha_call_state_done(&s->state);
  return status;
}

bool trilha_pool_has_space_for(const trilha_pool *pool, uint64_t key) {
  for (size_t i = 0; i < pool->running; i++) {
    const trilha_job *job = trilha_pool_job_at(pool, i);
    if (job->alone || (key != 0 && job->task.key == key)) return false;
  }
  return pool->running < pool->size;
}

trilha_status trilha_pool_start_guest(trilha_pool *pool, trilha_job *job, trilha_call_state *state, trilha_error *err) {
  TRILHA_ASSERT(pool->guest_key == 0 && trilha_pool_has_space_for(pool, job->task.key));
  slot *s = pool->order[pool->running];
  s->call = (trilha_call){.job = job};
  s->state = (trilha_call_state){0};
  job->task.state = TRILHA_TASK_TAKEN;
  pool->alone = false;
  const trilha_status status = launch(pool, s, state, err);
  if (status == TRILHA_OK) pool->guest_key = job->task.key;
  return status;
}

/* --- settling --------------------------------------------------------------------------------------------------- */

static void release(trilha_pool *pool, slot *s) {
  TRILHA_ASSERT(s->index < pool->running && pool->order[s->index] == s);
  s->phase = SLOT_FREE;
  slot *last = pool->order[--pool->running];
  trilha_call_state_done(&s->state);
  last->index = s->index;
  pool->order[last->index] = last;
  s->index = pool->running;
  pool->order[s->index] = s;
}

static void end_guest(trilha_pool *pool, slot *s) {
  s->call.job->task.state = TRILHA_TASK_FINISHED;
  if (pool->behind_guest != NULL) trilha_schedule_delay(pool->schedule, pool->behind_guest, (trilha_deadline){0});
  pool->behind_guest = NULL;
  pool->guest_key = 0;
  release(pool, s);
}

/* After an error each further use of the store could take as long to fail. */
static bool needs_store(const slot *s) {
  return !s->state.outcome.success || s->call.confirmed || s->call.due->attempts > 0 ||
         s->caller.options->guarantee == TRILHA_GUARANTEE_ATOMIC;
}

static bool stays_open(trilha_pool *pool, slot *s, const trilha_error *error) {
  if (strcmp(error->code, "TRANSACTION_OPEN") != 0) return false;
  if (s->fence_until.monotonic_ns == 0) s->fence_until = trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS);
  if (trilha_deadline_passed(s->fence_until)) return false;
  if (pool->open.first == NULL) pool->fence_at = trilha_deadline_in_ms(FENCE_AGAIN_MS);
  append(&pool->open, s);
  return true;
}

static trilha_status settle(trilha_pool *pool, slot *s, trilha_error *err) {
  const trilha_consumer *c = pool->consumer;
  trilha_job *job = s->call.job;
  trilha_error own = {0};
  TRILHA_ASSERT(s->phase == SLOT_ENDED);
  if (s->context != NULL) trilha_delivery_conclude(s->context, c->deferred->end(s->deferred));
  s->context = NULL;
  if (s->running != &s->state) {
    end_guest(pool, s);
    return TRILHA_OK;
  }
  if (pool->failed && needs_store(s)) {
    release(pool, s);
    return TRILHA_OK;
  }
  const trilha_status status = trilha_call_settle(&s->caller, &s->call, &s->state, &own);
  if (status != TRILHA_OK && stays_open(pool, s, &own)) return TRILHA_OK;
  if (status == TRILHA_OK && atomic_load(&s->retry.failures) != 0) {
    job->failures = atomic_load(&s->retry.failures);
    job->first_failed_ns = s->retry.since_ns;
    trilha_schedule_delay(pool->schedule, &job->task, s->retry.at);
  }
  pool->failed |= status != TRILHA_OK && status != TRILHA_CANCELLED;
  release(pool, s);
  return status == TRILHA_OK ? TRILHA_OK : trilha_error_copy(err, &own);
}

static trilha_status settle_each(trilha_pool *pool, slot *first, trilha_status status, trilha_error *err) {
  for (slot *s = first, *next; s != NULL; s = next) {
    next = s->next;
    const trilha_status own = settle(pool, s, status == TRILHA_OK ? err : NULL);
    if (status == TRILHA_OK) status = own;
  }
  return status;
}

static trilha_status wait_and_settle(trilha_pool *pool, int64_t wait_ms, trilha_error *err) {
  trilha_deadline until = trilha_deadline_in_ms(wait_ms);
  if (pool->open.first != NULL) until = trilha_deadline_earlier(until, pool->fence_at);
  pthread_mutex_lock(&pool->mutex);
  while (pool->ended.first == NULL && !pool->woken && wait_ms > 0 &&
         trilha_cond_wait(&pool->has_ended, &pool->mutex, until))
    continue;
  slot *ended = pool->ended.first, *open = NULL;
  pool->ended.first = NULL;
  pool->woken = false;
  pthread_mutex_unlock(&pool->mutex);
  if (pool->open.first != NULL && trilha_deadline_passed(pool->fence_at)) {
    open = pool->open.first;
    pool->open.first = NULL;
  }
  trilha_status status = settle_each(pool, open, TRILHA_OK, err);
  if (open != NULL) pool->fence_at = trilha_deadline_in_ms(FENCE_AGAIN_MS);
  status = settle_each(pool, ended, status, err);
  const slot *longest = NULL;
  for (size_t i = 0; i < pool->running; i++)
    if (longest == NULL || pool->order[i]->since_ns < longest->since_ns) longest = pool->order[i];
  show(pool->consumer, longest);
  return status;
}

trilha_status trilha_pool_settle(trilha_pool *pool, int64_t wait_ms, trilha_error *err) {
  const bool was_due = trilha_schedule_wait_ms(pool->schedule, 1) == 0;
  /* Retries that are due become ready here, so that they do not end every wait while no slot is free. */
  (void)trilha_schedule_peek(pool->schedule);
  return wait_and_settle(pool, was_due ? 0 : trilha_schedule_wait_ms(pool->schedule, wait_ms), err);
}

trilha_status trilha_pool_drain(trilha_pool *pool, bool failed, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  pool->failed |= failed;
  while (pool->running > 0) {
    const trilha_status own = wait_and_settle(pool, TRILHA_CONSUMER_WAIT_MS, status == TRILHA_OK ? err : NULL);
    if (status == TRILHA_OK) status = own;
  }
  TRILHA_ASSERT(pool->open.first == NULL && pool->behind_guest == NULL);
  pool->failed = false;
  return status;
}
