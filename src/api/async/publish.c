/* async/publish: the bounded publish queue and its two writer threads.
 *
 * One writer at a time is the preparer: it validates and redacts queued publishes into its batch until the other
 * writer's commit is over. It then commits that batch and the other becomes the preparer. Batches are therefore
 * committed in call order, and a lone publish stays on one thread. */
#include <stdlib.h>

#include "async/async_internal.h"
#include "base/error.h"
#include "os/os.h"

enum {
  GATHER_MAX = 32,        /* so many share a commit well enough */
  PREPARE_AT = 8,         /* queued publishes that wake a waiting preparer */
  GATHER_NS_MAX = 1000000 /* 1 ms */
};

typedef struct trilha_async_request {
  trilha_async_node node; /* first */
  struct trilha_async_request *next;
  trilha_publication publication;
  unsigned depth;
  size_t bytes;
  trilha_publish_result result;
  char texts[];
} request;

static void request_free(trilha_async_node *take_node) {
  request *r = take_node->owner;
  trilha_bus_result_done(&r->result);
  free(r);
}

static request *request_new(const trilha_publication *publication, uint64_t token) {
  trilha_publication p = *publication;
  trilha_text *const texts[] = {&p.tipo,          &p.origem,        &p.payload,     &p.event_id,   &p.versao_schema,
                                &p.timestamp,     &p.correlacao_id, &p.tenant_id,   &p.company_id, &p.aggregate_type,
                                &p.aggregate_key, &p.causation_id,  &p.traceparent, &p.tracestate};
  const size_t count = sizeof texts / sizeof texts[0];
  size_t bytes = 0;
  for (size_t i = 0; i < count; i++) bytes += texts[i]->data == NULL ? 0 : texts[i]->size;
  request *r = malloc(sizeof *r + bytes + count);
  if (r == NULL) return NULL;
  char *at = r->texts;
  memset(r, 0, offsetof(request, texts));
  for (size_t i = 0; i < count; i++) *texts[i] = trilha_async_pack(&at, *texts[i]);
  r->node = (trilha_async_node){.item = {.kind = TRILHA_ASYNC_PUBLISHED, .token = token, .result = &r->result},
                                .release = request_free,
                                .owner = r};
  r->publication = p;
  r->bytes = bytes;
  return r;
}

/* --- accepting --------------------------------------------------------------------------------------------------- */

/* Locked. `parent` may be NULL. */
static trilha_status admit(trilha_async *async, const request *r, const trilha_async_parent *parent,
                           trilha_error *err) {
  const trilha_async_publish_queue *q = &async->publishes;
  if (parent == NULL ? async->closing : async->cancelled || async->closed) return trilha_async_refuse_closed(err);
  if (parent != NULL && trilha_async_is_late(async, parent->delivery))
    return trilha_error_set(err, TRILHA_CANCELLED, "HANDLER_TIMED_OUT",
                            "this call passed its time limit and its delivery has failed: roll back and return");
  if (q->count < async->options.publishes_max &&
      (q->count == 0 || q->bytes + r->bytes <= async->options.publish_bytes_max))
    return trilha_async_admit(async, r->publication.tipo, parent != NULL, err);
  async->refused++;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "PUBLISH_QUEUE_FULL",
                          "the publish queue is full, with %zu publishes of %zu bytes in all: wait for earlier "
                          "publishes to complete, then try again",
                          q->count, q->bytes);
}

static void inherit(trilha_publication *p, const trilha_async_parent *parent) {
  if (p->correlacao_id.data == NULL) p->correlacao_id = parent->correlacao_id;
  if (p->causation_id.data == NULL) p->causation_id = parent->event_id;
  if (p->traceparent.data == NULL) p->traceparent = parent->traceparent;
}

trilha_status trilha_async_publish(trilha_async *async, const trilha_publication *publication,
                                   const trilha_async_parent *parent, uint64_t token, trilha_error *error) {
  trilha_async_parent own = parent != NULL ? *parent : (trilha_async_parent){0};
  trilha_status status = trilha_async_check_log(async, publication != NULL, "the publication", error);
  if (status != TRILHA_OK) return status;
  const unsigned depth = parent == NULL ? 0 : own.depth + (own.depth <= TRILHA_NESTED_PUBLISH_MAX);
  status = trilha_bus_check_depth(depth, error);
  if (status != TRILHA_OK) return status;
  trilha_publication with_parent = *publication;
  inherit(&with_parent, &own);
  request *r = request_new(&with_parent, token);
  if (r == NULL) return trilha_error_no_memory(error);
  r->depth = depth;
  trilha_async_publish_queue *q = &async->publishes;
  pthread_cond_t *sleeper = NULL;
  pthread_mutex_lock(&async->mutex);
  status = admit(async, r, parent == NULL ? NULL : &own, error);
  if (status == TRILHA_OK) {
    *(q->last == NULL ? &q->first : &q->last->next) = r;
    q->last = r;
    r->node.publish_number = ++q->accepted;
    q->queued++;
    q->uncompleted++;
    q->count++;
    q->bytes += r->bytes;
    if (!q->preparing) sleeper = &q->vacant;
    if (q->queued == q->wake_at) sleeper = &q->arrived;
  } else {
    free(r);
  }
  pthread_mutex_unlock(&async->mutex);
  if (sleeper != NULL) pthread_cond_signal(sleeper);
  return status;
}

void trilha_async_publish_taken(trilha_async *async, const trilha_async_node *node) {
  const request *r = node->owner;
  TRILHA_ASSERT(async->publishes.count > async->publishes.uncompleted && async->publishes.bytes >= r->bytes);
  async->publishes.count--;
  async->publishes.bytes -= r->bytes;
}

/* A stored row borrows its publication's payload, so the address identifies the request. */
const trilha_async_node *trilha_async_publish_of(trilha_async *async, const trilha_event_row *row) {
  const request *r = async->publishes.unannounced;
  while (r != NULL && r->publication.payload.data != row->payload.data) r = r->next;
  if (r == NULL) return NULL;
  async->publishes.unannounced = r->next;
  return &r->node;
}

/* --- cancelling: locked ------------------------------------------------------------------------------------------ */

static void complete(trilha_async *async, request *take_request) {
  TRILHA_ASSERT(async->publishes.uncompleted > async->publishes.queued); /* it has left the queue */
  async->publishes.uncompleted--;
  trilha_async_post(async, &take_request->node);
}

/* Completes the request after `previous`, or the first one. */
static void withdraw(trilha_async *async, request *previous, const char *why) {
  trilha_async_publish_queue *q = &async->publishes;
  request **at = previous == NULL ? &q->first : &previous->next, *r = *at;
  *at = r->next;
  if (q->last == r) q->last = previous;
  q->queued--;
  r->result.status =
      trilha_error_set(&r->result.error, TRILHA_CANCELLED, "PUBLISH_CANCELLED", "the event was not stored: %s", why);
  complete(async, r);
  trilha_async_wake(async);
  trilha_async_progress(async);
}

void trilha_async_cancel_publishes(trilha_async *async) {
  while (async->publishes.first != NULL) withdraw(async, NULL, "the shutdown's deadline passed");
}

bool trilha_async_cancel(trilha_async *async, uint64_t token) {
  if (trilha_async_check(async, true, "", NULL) != TRILHA_OK) return false;
  pthread_mutex_lock(&async->mutex);
  request *previous = NULL, *r = async->publishes.first;
  for (; r != NULL && r->node.item.token != token; r = r->next) previous = r;
  const bool found = r != NULL;
  if (found) withdraw(async, previous, "its publish was cancelled");
  pthread_mutex_unlock(&async->mutex);
  return found;
}

/* --- exit --- */

size_t trilha_async_cancel_at_exit(trilha_async *async) {
  pthread_mutex_lock(&async->mutex);
  const size_t queued = async->publishes.queued;
  async->closing = true;
  while (async->publishes.first != NULL) withdraw(async, NULL, "the process is exiting");
  pthread_mutex_unlock(&async->mutex);
  trilha_async_shutdown(async, 0);
  return queued;
}

/* Locked. The writer may still fill in `r`, so the caller gets a substitute. */
static void complete_as_unknown(trilha_async *async, const request *r) {
  request *substitute = request_new(&(trilha_publication){0}, r->node.item.token);
  if (substitute == NULL) return;
  substitute->bytes = r->bytes;
  substitute->result.status =
      trilha_error_set(&substitute->result.error, TRILHA_OUTCOME_UNKNOWN, "STORE_COMMIT_UNKNOWN",
                       "the process is exiting, and the database has not answered");
  complete(async, substitute);
}

size_t trilha_async_abandon_at_exit(trilha_async *async) {
  enum { LOCK_MS = 200 };
  if (!trilha_os_has.threads_at_exit) return async->publishes.uncompleted; /* no thread is left to wait for them */
  for (const trilha_deadline end = trilha_deadline_in_ms(LOCK_MS); pthread_mutex_trylock(&async->mutex) != 0;
       trilha_clock_sleep_ms(1))
    if (trilha_deadline_passed(end)) return 0;
  const size_t uncompleted = async->publishes.uncompleted;
  trilha_async_cancel_publishes(async);
  for (size_t i = 0; i < TRILHA_ASYNC_WRITERS; i++)
    for (const request *r = async->publishes.writers[i].staged; r != NULL; r = r->next) complete_as_unknown(async, r);
  if (async->closed_node != NULL) trilha_async_post(async, async->closed_node);
  async->closed_node = NULL;
  trilha_async_unlock_and_wake(async);
  return uncompleted;
}

/* Locked. trilha_async_abandon_at_exit() completes this writer's batch. */
static void park_if_abandoned(trilha_async *async) {
  if (!trilha_exit_gave_up()) return;
  pthread_mutex_unlock(&async->mutex);
  for (;;) trilha_exit_park();
}

/* --- writing: locked, with the mutex released for the work itself ------------------------------------------------ */

typedef struct staged {
  request *first, *last;
  size_t count, bytes;
} staged;

static bool has_room(const staged *s) {
  return s->count < TRILHA_EVENTLOG_BATCH_MAX && s->bytes < TRILHA_EVENTLOG_BATCH_BYTES_MAX / 2;
}

static void prepare_queued(struct trilha_async_writer *writer, staged *s) {
  trilha_async_publish_queue *q = &writer->async->publishes;
  request *from = q->first;
  *(s->last == NULL ? &s->first : &s->last->next) = from;
  do {
    s->last = q->first;
    q->first = s->last->next;
    q->queued--;
    s->count++;
    s->bytes += s->last->bytes;
  } while (q->first != NULL && has_room(s));
  s->last->next = NULL;
  writer->staged = s->first;
  TRILHA_ASSERT((q->first == NULL) == (q->queued == 0));
  if (q->first == NULL) q->last = NULL;
  pthread_mutex_unlock(&writer->async->mutex);
  for (request *r = from; r != NULL; r = r->next)
    trilha_publish_batch_add(writer->batch, &r->publication, r->depth, &r->result);
  pthread_mutex_lock(&writer->async->mutex);
}

static void sleep_until(trilha_async *async, size_t queued, int64_t until_ns) {
  async->publishes.wake_at = queued;
  trilha_async_wait_until(async, &async->publishes.arrived, until_ns);
  async->publishes.wake_at = 0;
}

/* Fills a batch until it may be committed. Empty: the queue is closed. */
static staged prepare(struct trilha_async_writer *writer) {
  trilha_async *async = writer->async;
  trilha_async_publish_queue *q = &async->publishes;
  staged s = {0};
  while (!async->closed) {
    const bool gathers = s.count < q->expected && has_room(&s) && trilha_clock_monotonic_ns() < q->gather_until_ns;
    if (s.count > 0 && !q->committing && !gathers && (q->queued == 0 || s.count >= GATHER_MAX || !has_room(&s))) break;
    if (q->queued > 0 && has_room(&s))
      prepare_queued(writer, &s);
    else if (s.count == 0)
      sleep_until(async, 1, INT64_MAX);
    else if (q->committing)
      sleep_until(async, PREPARE_AT, INT64_MAX);
    else
      sleep_until(async, q->expected - s.count < PREPARE_AT ? q->expected - s.count : PREPARE_AT, q->gather_until_ns);
  }
  return s;
}

/* Callers who were just answered tend to publish again together. The next commit waits for them for a part of this
 * commit's time; otherwise the first to return would commit alone. A lone caller never waits. */
static void expect_callers(trilha_async_publish_queue *q, int64_t began_ns) {
  const int64_t now_ns = trilha_clock_monotonic_ns(), patience_ns = (now_ns - began_ns) / 2;
  q->expected = q->uncompleted < GATHER_MAX ? q->uncompleted : GATHER_MAX;
  q->gather_until_ns = now_ns + (patience_ns < GATHER_NS_MAX ? patience_ns : GATHER_NS_MAX);
}

/* Puts each completion right behind its event's deliveries. A caller that takes a few items at a time then answers its
 * first publishers, and they publish again, while the rest of the batch waits. */
static void complete_batch(trilha_async *async, const staged *s) {
  request *r = s->first;
  for (trilha_async_node **at = &async->first; r != s->last && *at != NULL; at = &(*at)->next) {
    if ((*at)->publish_number <= r->node.publish_number || (*at)->item.kind != TRILHA_ASYNC_DELIVERY) continue;
    async->publishes.uncompleted--;
    trilha_async_post_before(async, at, &r->node);
    r = r->next;
  }
  for (; r != NULL; r = r->next) complete(async, r);
}

static void commit(struct trilha_async_writer *writer, const staged *s) {
  trilha_async *async = writer->async;
  trilha_async_publish_queue *q = &async->publishes;
  const int64_t began_ns = trilha_clock_monotonic_ns();
  park_if_abandoned(async);
  TRILHA_ASSERT(!q->committing); /* batches commit one at a time, in call order */
  q->committing = true;
  q->committer = pthread_self();
  q->unannounced = s->first;
  pthread_mutex_unlock(&async->mutex);
  trilha_publish_batch_commit(writer->batch);
  pthread_mutex_lock(&async->mutex);
  park_if_abandoned(async);
  writer->staged = NULL;
  q->committing = false;
  q->unannounced = NULL;
  expect_callers(q, began_ns);
  complete_batch(async, s);
  if (q->uncompleted > 0) pthread_cond_signal(&q->arrived);
  trilha_async_progress(async);
  trilha_async_unlock_and_wake(async);
  trilha_publish_batch_deliver(writer->batch);
  pthread_mutex_lock(&async->mutex);
}

void *trilha_async_write(void *user) {
  struct trilha_async_writer *writer = user;
  trilha_async *async = writer->async;
  trilha_async_publish_queue *q = &async->publishes;
  pthread_mutex_lock(&async->mutex);
  while (!async->closed) {
    if (q->preparing) {
      pthread_cond_wait(&q->vacant, &async->mutex);
      continue;
    }
    q->preparing = true;
    const staged s = prepare(writer);
    q->preparing = false;
    if (s.count == 0) break;
    /* With nothing queued the other writer sleeps on, until a publish needs it. */
    if (q->queued > 0) pthread_cond_signal(&q->vacant);
    commit(writer, &s);
  }
  pthread_mutex_unlock(&async->mutex);
  return NULL;
}
