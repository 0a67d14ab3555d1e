/* async/deliveries: a delivery from its offer to its acknowledgement.
 *
 * A delivery ends under the mutex, by an acknowledgement or by the supervisor. Its `finish` runs afterwards without the
 * mutex, because it emits diagnostics and wakes other threads. */
#include <stdio.h>
#include <stdlib.h>

#include "async/async_internal.h"
#include "base/error.h"
#include "os/os.h"
#include "relay/sending.h"

/* --- memory ------------------------------------------------------------------------------------------------------ */

trilha_async_content *trilha_async_content_new(void) {
  trilha_async_content *content = calloc(1, sizeof *content);
  if (content != NULL) atomic_init(&content->references, 1);
  return content;
}

void trilha_async_content_release(trilha_async_content *take_content) {
  if (take_content == NULL || atomic_fetch_sub(&take_content->references, 1) != 1) return;
  trilha_arena_done(&take_content->arena);
  free(take_content);
}

trilha_async_content *trilha_async_content_copy(const trilha_event *events, size_t count) {
  trilha_async_content *content = trilha_async_content_new();
  if (content == NULL) return NULL;
  content->events = trilha_arena_array(&content->arena, count, sizeof *events);
  bool ok = content->events != NULL;
  for (; ok && content->count < count; content->count++) {
    ok = trilha_bus_copy_event(&content->arena, &events[content->count], &content->events[content->count]);
    content->bytes += events[content->count].payload_size;
  }
  if (ok) return content;
  trilha_async_content_release(content);
  return NULL;
}

void trilha_async_delivery_release(trilha_async_delivery *take_delivery) {
  if (take_delivery == NULL || atomic_fetch_sub(&take_delivery->references, 1) != 1) return;
  if (take_delivery->failed != take_delivery) trilha_async_delivery_release(take_delivery->failed);
  trilha_async_content_release(take_delivery->content);
  trilha_buffer_done(&take_delivery->message);
  trilha_buffer_done(&take_delivery->stack);
  free(take_delivery->cause);
  free(take_delivery);
}

static void release_node(trilha_async_node *take_node) {
  trilha_async_delivery_release(take_node->owner);
}

trilha_async_delivery *trilha_async_delivery_new(trilha_async_content *content, trilha_text colonia,
                                                 trilha_text handler_nome, uint64_t token, int64_t attempt) {
  trilha_async_delivery *d = content == NULL ? NULL : calloc(1, sizeof *d + colonia.size + handler_nome.size + 2);
  if (d == NULL) return NULL;
  char *at = d->texts;
  d->colonia = trilha_async_pack(&at, colonia);
  d->handler_nome = trilha_async_pack(&at, handler_nome);
  atomic_init(&d->references, 1);
  atomic_fetch_add(&content->references, 1);
  d->content = content;
  d->last_of_event = true;
  d->node = (trilha_async_node){.item = {.kind = TRILHA_ASYNC_DELIVERY,
                                         .token = token,
                                         .colonia = d->colonia.data,
                                         .events = content->events,
                                         .event_count = content->count,
                                         .envelope = content->envelope,
                                         .attempt = attempt,
                                         .depth = content->depth},
                                .release = release_node,
                                .owner = d};
  return d;
}

/* --- open deliveries: locked ------------------------------------------------------------------------------------- */

static trilha_async_delivery **bucket_place(trilha_async *async, uint64_t id) {
  trilha_async_delivery **at = &async->buckets[id % TRILHA_ASYNC_BUCKETS];
  while (*at != NULL && (*at)->node.item.delivery != id) at = &(*at)->next_in_bucket;
  return at;
}

trilha_async_delivery *trilha_async_find(trilha_async *async, uint64_t id) {
  trilha_async_delivery *d = *bucket_place(async, id);
  return d != NULL && d->taken ? d : NULL;
}

static void add_head(trilha_async *async, trilha_async_delivery *d) {
  d->next_head = async->heads;
  if (async->heads != NULL) async->heads->previous_head = d;
  async->heads = d;
}

static void remove_head(trilha_async *async, const trilha_async_delivery *d) {
  TRILHA_ASSERT((d->previous_head == NULL ? async->heads : d->previous_head->next_head) == d);
  *(d->previous_head == NULL ? &async->heads : &d->previous_head->next_head) = d->next_head;
  if (d->next_head != NULL) d->next_head->previous_head = d->previous_head;
}

void trilha_async_supervise_at(trilha_async *async, int64_t monotonic_ns) {
  if (monotonic_ns >= async->supervisor_wakes_ns) return;
  async->supervisor_wakes_ns = monotonic_ns;
  pthread_cond_signal(&async->supervise);
}

static void restart_clock(trilha_async *async, trilha_async_delivery *d) {
  d->started_ns = trilha_clock_monotonic_ns();
  if (async->options.explicit_begin) async->caller_seen_ns = d->started_ns;
  if (d->timeout_ms != 0) trilha_async_supervise_at(async, d->started_ns + (int64_t)d->timeout_ms * 1000000);
}

void trilha_async_start_clock(trilha_async *async, trilha_async_delivery *d) {
  if (d->started_ns == 0 && !async->options.explicit_begin) restart_clock(async, d);
}

static void start_first(trilha_async *async, const trilha_async_queue *queue) {
  if (queue->first != NULL && queue->first->taken && !queue->paused) trilha_async_start_clock(async, queue->first);
}

/* An event's payload is counted once for each colony. */
static size_t bytes_of(const trilha_async_delivery *d) {
  return d->last_of_event ? d->content->bytes : 0;
}

static void register_open(trilha_async *async, trilha_async_delivery *d) {
  TRILHA_ASSERT(d->node.item.delivery == 0); /* it is offered once */
  d->node.item.delivery = ++async->last_delivery;
  *bucket_place(async, d->node.item.delivery) = d;
  async->deliveries++;
  if (d->queue == NULL) return;
  d->node.item.queue = d->queue->number;
  async->backlog++;
}

void trilha_async_offer(trilha_async *async, trilha_async_delivery *take_delivery) {
  trilha_async_delivery *d = take_delivery;
  trilha_async_queue *queue = d->queue;
  register_open(async, d);
  if (queue == NULL || queue->first == NULL) add_head(async, d);
  async->delivery_bytes += bytes_of(d);
  if (queue != NULL) {
    *(queue->last == NULL ? &queue->first : &queue->last->next) = d;
    queue->last = d;
    async->backlog_bytes += bytes_of(d);
    if (queue->withheld == NULL) queue->withheld = d;
    trilha_async_post_withheld(async, queue);
  } else {
    atomic_fetch_add(&d->references, 1);
    trilha_async_post(async, &d->node);
  }
  trilha_async_progress(async);
}

void trilha_async_open_after(trilha_async *async, trilha_async_delivery *head, trilha_async_delivery *take_delivery) {
  register_open(async, take_delivery);
  take_delivery->next = head->next;
  head->next = take_delivery;
  if (head->queue->last == head) head->queue->last = take_delivery;
}

bool trilha_async_delivery_taken(trilha_async *async, const trilha_async_node *node) {
  trilha_async_delivery *d = node->owner;
  if (node == &d->notice) {
    /* The delivery has ended, and the thread that finishes it reads it without the mutex. Only its queue changes. */
    if (d->queue == NULL) return true;
    d->queue->paused = false;
    start_first(async, d->queue);
    return true;
  }
  if (d->ending != TRILHA_ASYNC_OPEN) return false;
  d->taken = true;
  if (d->queue != NULL)
    start_first(async, d->queue);
  else
    trilha_async_start_clock(async, d);
  return true;
}

bool trilha_async_backlog_full(const trilha_async *async, size_t times) {
  return async->backlog / times >= async->options.deliveries_max ||
         async->backlog_bytes / times >= async->options.delivery_bytes_max;
}

/* --- ending: locked ---------------------------------------------------------------------------------------------- */

/* An event has one dead letter for each colony, with the last failure among the colony's handlers. */
static void leave_queue(trilha_async *async, trilha_async_delivery *d) {
  trilha_async_queue *queue = d->queue;
  const bool failed = d->ending != TRILHA_ASYNC_SUCCEEDED && !trilha_async_schedule_retry(async, d);
  if (queue->barrier == d) queue->barrier = NULL;
  if (queue->withheld == d) queue->withheld = d->next;
  if (queue->withheld != NULL) {
    trilha_async_post_withheld(async, queue);
    trilha_async_wake(async);
  }
  queue->first = d->next;
  if (queue->first == NULL) queue->last = NULL;
  if (queue->first != NULL) add_head(async, queue->first);
  queue->paused = d->ending == TRILHA_ASYNC_TIMED_OUT;
  start_first(async, queue);
  if (failed) {
    trilha_async_delivery_release(queue->failed);
    queue->failed = d;
    if (!d->last_of_event) atomic_fetch_add(&d->references, 1);
  }
  if (!d->last_of_event) return;
  d->failed = queue->failed;
  queue->failed = NULL;
}

static void end(trilha_async *async, trilha_async_delivery *head, trilha_async_ending ending,
                trilha_async_ended *ended) {
  TRILHA_ASSERT(head->ending == TRILHA_ASYNC_OPEN && ending != TRILHA_ASYNC_OPEN); /* it ends once */
  TRILHA_ASSERT(head->queue == NULL || head->queue->first == head);                /* in its queue's order */
  head->ending = ending;
  if (head->started_ns != 0) head->took_ns = trilha_clock_monotonic_ns() - head->started_ns;
  *bucket_place(async, head->node.item.delivery) = head->next_in_bucket;
  remove_head(async, head);
  if (head->queue != NULL) leave_queue(async, head);
  head->next = NULL;
  *(ended->last == NULL ? &ended->first : &ended->last->next) = head;
  ended->last = head;
}

static const trilha_error timed_out = {
    .status = TRILHA_TIMEOUT, .code = "HANDLER_TIMED_OUT", .text = "the handler passed its time limit"};

static void notify(trilha_async *async, trilha_async_delivery *d, trilha_async_kind kind, const trilha_error *why) {
  trilha_async_node *node = kind == TRILHA_ASYNC_OVERDUE ? &d->warning : &d->notice;
  const trilha_async_item *item = &d->node.item;
  *node = (trilha_async_node){
      .item = {.kind = kind, .token = item->token, .error = why, .delivery = item->delivery, .queue = item->queue},
      .release = release_node,
      .owner = d};
  atomic_fetch_add(&d->references, 1);
  trilha_async_post(async, node);
  trilha_async_wake(async);
}

void trilha_async_set_overdue(trilha_async *async, trilha_async_delivery *delivery) {
  delivery->overdue = true;
  trilha_sending_set_overdue(delivery->sending, delivery->started_ns);
  notify(async, delivery, TRILHA_ASYNC_OVERDUE, &timed_out);
}

void trilha_async_abandon(trilha_async *async, trilha_async_delivery *head, trilha_async_ending why,
                          trilha_async_ended *ended) {
  static const trilha_error cancelled = {
      .status = TRILHA_CANCELLED, .code = "ASYNC_CLOSED", .text = "the process shut down before the handler finished"};
  trilha_error reason = {0};
  if (why == TRILHA_ASYNC_TIMED_OUT)
    trilha_bus_timed_out(head->timeout_ms, &reason);
  else
    reason = cancelled;
  trilha_buffer_add_format(&head->message, "%s [%s]", reason.text, reason.code);
  if (why == TRILHA_ASYNC_TIMED_OUT && head->taken) {
    const size_t place = (size_t)(async->timed_out++ % TRILHA_ASYNC_LATE_IDS);
    async->late_ids[place] = head->node.item.delivery;
    async->late_acked[place] = false;
  }
  if (head->taken) notify(async, head, TRILHA_ASYNC_ABANDONED, why == TRILHA_ASYNC_TIMED_OUT ? &timed_out : &cancelled);
  end(async, head, why, ended);
}

/* TRILHA_ASYNC_LATE_IDS: it did not time out, or too long ago. */
static size_t late_place(const trilha_async *async, uint64_t id) {
  for (size_t i = 0; i < TRILHA_ASYNC_LATE_IDS && (int64_t)i < async->timed_out; i++)
    if (async->late_ids[i] == id) return i;
  return TRILHA_ASYNC_LATE_IDS;
}

bool trilha_async_is_late(const trilha_async *async, uint64_t id) {
  return late_place(async, id) != TRILHA_ASYNC_LATE_IDS;
}

void trilha_async_retire(trilha_async *async, trilha_async_delivery *take_delivery) {
  const bool was_full = trilha_async_backlog_full(async, 1);
  TRILHA_ASSERT(take_delivery->ending != TRILHA_ASYNC_OPEN);
  TRILHA_ASSERT(async->deliveries > 0 && async->delivery_bytes >= bytes_of(take_delivery));
  async->deliveries--;
  async->delivery_bytes -= bytes_of(take_delivery);
  if (take_delivery->queue != NULL) {
    TRILHA_ASSERT(async->backlog > 0 && async->backlog_bytes >= bytes_of(take_delivery));
    async->backlog--;
    async->backlog_bytes -= bytes_of(take_delivery);
  }
  if (was_full && !trilha_async_backlog_full(async, 1)) pthread_cond_broadcast(&async->room);
  trilha_async_progress(async);
  trilha_async_delivery_release(take_delivery);
}

void trilha_async_await(trilha_async *async, trilha_async_delivery *delivery, trilha_delivery *context,
                        int *ret_socket) {
  trilha_async_waiter waiter = {.context = context, .socket = -1};
  trilha_os_semaphore_init(&waiter.ended);
  delivery->waiter = &waiter;
  trilha_async_unlock_and_wake(async);
  trilha_os_semaphore_wait(&waiter.ended);
  pthread_mutex_lock(&async->mutex);
  while (waiter.users > 0) pthread_cond_wait(&async->room, &async->mutex);
  delivery->waiter = NULL;
  trilha_os_semaphore_destroy(&waiter.ended);
  if (ret_socket != NULL) *ret_socket = waiter.socket;
}

/* --- finishing and acknowledging --------------------------------------------------------------------------------- */

void trilha_async_wake_waiter(trilha_async *async, trilha_async_delivery *delivery) {
  (void)async;
  trilha_os_semaphore_post(&delivery->waiter->ended);
}

void trilha_async_finish(trilha_async *async, trilha_async_ended *ended) {
  for (trilha_async_delivery *d = ended->first, *next; d != NULL; d = next) {
    next = d->next;
    d->finish(async, d);
  }
}

trilha_status trilha_async_no_delivery(trilha_error *err) {
  return trilha_error_set(err, TRILHA_NOT_FOUND, "DELIVERY_NOT_FOUND",
                          "this delivery is over: it was acknowledged before, passed its time limit or was cancelled");
}

trilha_status trilha_async_begin(trilha_async *async, uint64_t delivery, int timeout_ms, unsigned *ret_timeout_ms,
                                 trilha_error *error) {
  const trilha_status status = trilha_async_check(async, true, "", error);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&async->mutex);
  trilha_async_delivery *d = trilha_async_find(async, delivery);
  const bool begins = d != NULL;
  if (begins && !d->overdue) d->timeout_ms = timeout_ms < 0 ? d->default_timeout_ms : (unsigned)timeout_ms;
  if (begins && !d->overdue) restart_clock(async, d);
  if (begins && d->sending != NULL) trilha_sending_set_queued(d->sending, false);
  if (begins && ret_timeout_ms != NULL) *ret_timeout_ms = d->timeout_ms;
  TRILHA_BUFFER_SCOPED extended = {0}; /* the colony, if a consumer's call may take longer than the colony's limit */
  if (begins && d->lease_ms != 0 && d->timeout_ms > d->default_timeout_ms)
    trilha_buffer_add_text(&extended, d->colonia);
  pthread_mutex_unlock(&async->mutex);
  const trilha_text colonia = trilha_buffer_text(&extended);
  if (colonia.size > 0) trilha_bus_note_call_timeout(async->parts.bus, colonia, (unsigned)timeout_ms);
  return begins ? TRILHA_OK : trilha_async_no_delivery(error);
}

trilha_status trilha_async_withdraw(trilha_async *async, uint64_t delivery, trilha_error *error) {
  trilha_async_ended ended = {0};
  const trilha_status status = trilha_async_check(async, true, "", error);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&async->mutex);
  trilha_async_delivery *d = trilha_async_find(async, delivery);
  const bool found = d != NULL && (d->queue == NULL || d->queue->first == d);
  if (found) trilha_async_abandon(async, d, TRILHA_ASYNC_CANCELLED, &ended);
  pthread_mutex_unlock(&async->mutex);
  trilha_async_finish(async, &ended);
  return found ? TRILHA_OK : trilha_async_no_delivery(error);
}

void trilha_async_note_settled(trilha_async *async, uint64_t delivery, bool is_confirmed) {
  if (trilha_async_check(async, true, "", NULL) != TRILHA_OK) return;
  pthread_mutex_lock(&async->mutex);
  const trilha_async_delivery *d = trilha_async_find(async, delivery);
  if (d != NULL && d->sending != NULL) trilha_sending_set_settled(d->sending, is_confirmed);
  pthread_mutex_unlock(&async->mutex);
}

const char *trilha_async_item_source(const trilha_async_item *item) {
  if (item == NULL || item->kind != TRILHA_ASYNC_DELIVERY) return NULL;
  const trilha_async_delivery *d = ((const trilha_async_node *)(const void *)item)->owner;
  return d->content->source;
}

static trilha_text cut(trilha_text text, size_t max) {
  if (text.size > max) text.size = trilha_utf8_boundary(text.data, max);
  return text;
}

static void keep_failure(trilha_async_delivery *d, const trilha_async_failure *failure) {
  const trilha_text code = cut(failure->code, sizeof d->code - 1);
  trilha_buffer_add_text(&d->message, failure->message.size == 0 ? TRILHA_TEXT("the handler failed without a message")
                                                                 : cut(failure->message, TRILHA_FAILURE_STACK_MAX));
  if (failure->stack.size != 0) trilha_buffer_add_text(&d->stack, cut(failure->stack, TRILHA_FAILURE_STACK_MAX));
  if (code.size != 0) memcpy(d->code, code.data, code.size);
  d->cause = trilha_cause_new(failure->error_class, failure->error_location);
  d->permanent = failure->permanent;
  if (d->permanent) return;
  d->outcome = failure->outcome;
  d->retry_after_ms = failure->retry_after_ms;
}

static void count_late_result(trilha_async *async, uint64_t id) {
  const size_t place = late_place(async, id);
  if (place == TRILHA_ASYNC_LATE_IDS || async->late_acked[place]) return;
  async->late_acked[place] = true;
  async->late_results++;
}

trilha_status trilha_async_ack(trilha_async *async, uint64_t delivery, const trilha_async_failure *failure,
                               trilha_error *error) {
  trilha_async_failure own = failure != NULL ? *failure : (trilha_async_failure){0};
  trilha_async_ended ended = {0};
  trilha_status status = trilha_async_check(async, true, "", error);
  if (status == TRILHA_OK && (unsigned)own.outcome > TRILHA_ASYNC_LEVEL_REQUIRED)
    status = trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_INVALID", "outcome must be a trilha_async_outcome");
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&async->mutex);
  trilha_async_delivery *d = trilha_async_find(async, delivery);
  if (d == NULL) {
    count_late_result(async, delivery);
    status = trilha_async_no_delivery(error);
  } else {
    while (d->queue != NULL && d->queue->first != d) end(async, d->queue->first, TRILHA_ASYNC_SUCCEEDED, &ended);
    if (failure != NULL) keep_failure(d, &own);
    end(async, d, failure == NULL ? TRILHA_ASYNC_SUCCEEDED : TRILHA_ASYNC_FAILED, &ended);
  }
  pthread_mutex_unlock(&async->mutex);
  trilha_async_finish(async, &ended);
  return status;
}
