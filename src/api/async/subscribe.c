/* async/subscribe: plain subscriptions and their redeliveries.
 *
 * Publishers' threads add deliveries to a colony's queue, the caller's thread or a time limit ends them, and the
 * recorder's thread stores the failed ones. async->mutex guards the queues, the subscriptions and the recorder's list;
 * it is not held while the store is used. Queues live as long as the trilha_async. A delivery copies what it needs of
 * its subscription, which may end first, and is freed with its last reference. */
#include <stdlib.h>

#include "async/async_internal.h"
#include "base/error.h"

enum { NESTED_ALLOWANCE = 4 }; /* handlers may publish on while outside publishers are refused, to drain */

/* --- who subscribes: locked -------------------------------------------------------------------------------------- */

static trilha_async_queue *find_queue(const trilha_async *async, trilha_text colonia) {
  trilha_async_queue *queue = async->queues;
  while (queue != NULL && !trilha_text_equal(queue->colonia, colonia)) queue = queue->next;
  return queue;
}

/* The first subscription to the type from `s` on. An absent type: any. */
static const trilha_async_subscription *next_of_type(const trilha_async_subscription *s, trilha_text tipo) {
  while (s != NULL && tipo.data != NULL && !trilha_text_equal(s->tipo, tipo)) s = s->next;
  return s;
}

static size_t count_listeners(const trilha_async *async, trilha_text tipo) {
  size_t count = 0;
  for (const trilha_async_queue *queue = async->queues; queue != NULL; queue = queue->next)
    for (const trilha_async_subscription *s = queue->subscriptions; s != NULL; s = s->next)
      count += trilha_text_equal(s->tipo, tipo);
  return count;
}

static trilha_async_queue *make_queue(trilha_async *async, trilha_text colonia) {
  trilha_async_queue *queue = find_queue(async, colonia), **end = &async->queues;
  if (queue != NULL) return queue;
  queue = calloc(1, sizeof *queue + colonia.size + 1);
  if (queue == NULL) return NULL;
  char *at = queue->name;
  queue->colonia = trilha_async_pack(&at, colonia);
  for (queue->number = 1; *end != NULL; end = &(*end)->next) queue->number++;
  *end = queue;
  return queue;
}

static trilha_status add(trilha_async *async, const trilha_subscription *given, trilha_retry_policy policy,
                         uint64_t token, trilha_error *err) {
  if (async->closing) return trilha_async_refuse_closed(err);
  const trilha_text nome = given->handler_nome.data == NULL ? TRILHA_TEXT("anônimo") : given->handler_nome;
  trilha_async_queue *queue = make_queue(async, given->colonia);
  trilha_async_subscription *s = queue == NULL ? NULL : calloc(1, sizeof *s + given->tipo.size + nome.size + 2);
  if (s == NULL) return trilha_error_no_memory(err);
  char *at = s->texts;
  s->tipo = trilha_async_pack(&at, given->tipo);
  s->handler_nome = trilha_async_pack(&at, nome);
  s->token = token;
  if (policy.attempts > 1) s->policy = policy;
  s->id = ++async->last_id;
  trilha_async_subscription **end = &queue->subscriptions;
  while (*end != NULL) end = &(*end)->next;
  *end = s;
  return TRILHA_OK;
}

bool trilha_async_unsubscribe(trilha_async *async, int64_t id) {
  for (trilha_async_queue *queue = async->queues; queue != NULL; queue = queue->next)
    for (trilha_async_subscription **at = &queue->subscriptions; *at != NULL; at = &(*at)->next) {
      trilha_async_subscription *s = *at;
      if (s->id != id) continue;
      *at = s->next;
      free(s);
      trilha_async_end_retries_of(async, queue, id);
      return true;
    }
  return false;
}

void trilha_async_queues_free(trilha_async *async) {
  for (trilha_async_queue *queue = async->queues, *next_queue; queue != NULL; queue = next_queue) {
    next_queue = queue->next;
    for (trilha_async_subscription *s = queue->subscriptions, *next; s != NULL; s = next) {
      next = s->next;
      free(s);
    }
    free(queue);
  }
}

trilha_status trilha_async_admit(trilha_async *async, trilha_text tipo, bool nested, trilha_error *err) {
  if (!trilha_async_backlog_full(async, nested ? NESTED_ALLOWANCE : 1) || count_listeners(async, tipo) == 0)
    return TRILHA_OK;
  async->refused++;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "DELIVERY_BACKLOG_FULL",
                          "handlers are slower than publishers: %zu deliveries of %zu bytes in all are waiting. Try "
                          "again later, or use a durable consumer for the slow colony",
                          async->backlog, async->backlog_bytes);
}

/* --- subscribing ------------------------------------------------------------------------------------------------- */

static trilha_status check_subscription(trilha_async *async, const trilha_subscription *s, trilha_error *err) {
  trilha_status status = trilha_bus_check_name(s->tipo, "tipo", TRILHA_TIPO_CHARS_MAX, err);
  if (status == TRILHA_OK) status = trilha_bus_check_name(s->colonia, "colonia", TRILHA_COLONIA_CHARS_MAX, err);
  if (status == TRILHA_OK && s->handler_nome.data != NULL)
    status = trilha_bus_check_name(s->handler_nome, "handler_nome", TRILHA_HANDLER_NOME_CHARS_MAX, err);
  if (status == TRILHA_OK && trilha_bus_has_blocking(async->parts.bus, s->colonia))
    status = trilha_bus_refuse_mixed(err);
  return status;
}

trilha_status trilha_async_subscribe(trilha_async *async, const trilha_subscription *subscription, uint64_t token,
                                     int64_t *ret_id, trilha_error *error) {
  trilha_retry_policy policy;
  trilha_status status = trilha_async_check_log(async, subscription != NULL, "the subscription", error);
  if (status == TRILHA_OK) status = trilha_retry_policy_of(subscription, &policy, error);
  if (status == TRILHA_OK) status = check_subscription(async, subscription, error);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&async->mutex);
  status = add(async, subscription, policy, token, error);
  const int64_t id = async->last_id;
  const size_t listeners = count_listeners(async, subscription->tipo);
  pthread_mutex_unlock(&async->mutex);
  if (status != TRILHA_OK) return status;
  status = trilha_service_watch(async->service, subscription->colonia, error);
  if (status != TRILHA_OK) {
    (void)!trilha_async_stop(async, id, NULL);
    return status;
  }
  if (listeners > TRILHA_LISTENERS_WARN) trilha_bus_warn_of_many(async->parts.bus, subscription->tipo, listeners);
  if (ret_id != NULL) *ret_id = id;
  return TRILHA_OK;
}

/* --- delivering -------------------------------------------------------------------------------------------------- */

static trilha_attempt attempt_of(const trilha_async_delivery *d) {
  return (trilha_attempt){.event = d->content->events,
                          .colonia = d->colonia,
                          .handler_nome = d->handler_nome,
                          .attempt = d->node.item.attempt};
}

static void finish(trilha_async *async, trilha_async_delivery *d) {
  const trilha_attempt attempt = attempt_of(d);
  if (d->ending != TRILHA_ASYNC_CANCELLED || d->started_ns != 0)
    trilha_bus_call_end(async->parts.bus, &attempt, &d->span, d->ending == TRILHA_ASYNC_SUCCEEDED,
                        d->ending == TRILHA_ASYNC_TIMED_OUT ? d->timeout_ms : 0, d->took_ns);
  if (d->retry_delay_ms != 0) {
    const trilha_failed_delivery failed = trilha_async_failure_of(d);
    trilha_retry_keep_reason(async->parts.bus, &failed, d->retry_delay_ms);
    trilha_retry_log(async->parts.bus, &attempt, d->retry_delay_ms);
  }
  if (d->waiter != NULL) {
    trilha_async_wake_waiter(async, d);
    return;
  }
  pthread_mutex_lock(&async->mutex);
  if (d->failed == NULL) {
    trilha_async_retire(async, d);
  } else {
    if (async->last_dead_letter == NULL)
      async->first_dead_letter = d;
    else
      async->last_dead_letter->next_dead_letter = d;
    async->last_dead_letter = d;
    pthread_cond_signal(&async->record);
  }
  pthread_mutex_unlock(&async->mutex);
}

void trilha_async_subscribed(trilha_async *async, trilha_async_queue *queue, trilha_async_delivery *d) {
  const trilha_attempt attempt = attempt_of(d);
  trilha_bus_call_begin(async->parts.bus, &attempt, &d->span, d->traceparent);
  d->node.item.traceparent = d->traceparent[0] != '\0' ? d->traceparent : d->content->events->traceparent;
  d->finish = finish;
  d->queue = queue;
  d->timeout_ms = d->default_timeout_ms = trilha_bus_timeout_ms(async->parts.bus, queue->colonia);
}

/* Locked. Offers the event to each of the colony's handlers of its type, or to none when out of memory. Returns the
 * last delivery, or NULL. `publish` may be NULL. */
static trilha_async_delivery *offer_to(trilha_async *async, trilha_async_queue *queue, trilha_async_content *content,
                                       int64_t attempt_number, bool may_retry, const trilha_async_node *publish) {
  const trilha_text tipo = trilha_text_of(content->events->tipo);
  trilha_async_delivery *first = NULL, *last = NULL;
  const trilha_async_subscription *s = next_of_type(queue->subscriptions, tipo);
  for (; s != NULL; s = next_of_type(s->next, tipo)) {
    trilha_async_delivery *d =
        trilha_async_delivery_new(content, queue->colonia, s->handler_nome, s->token, attempt_number);
    if (d == NULL) break;
    if (may_retry) d->policy = s->policy;
    d->subscription = s->id;
    *(last == NULL ? &first : &last->next) = d;
    last = d;
  }
  for (trilha_async_delivery *d = first, *next; d != NULL; d = next) {
    next = d->next;
    if (s != NULL) {
      trilha_async_delivery_release(d);
      continue;
    }
    trilha_async_subscribed(async, queue, d);
    /* A withheld delivery comes after its publish's completion, when the token means nothing any more. */
    if (publish != NULL && d->policy.attempts == 0 && queue->barrier == NULL && queue->withheld == NULL) {
      d->node.item.publish_token = publish->item.token;
      d->node.publish_number = publish->publish_number;
    }
    d->next = NULL;
    d->last_of_event = next == NULL;
    trilha_async_offer(async, d);
  }
  return s == NULL ? last : NULL;
}

static trilha_async_content *content_of_row(const trilha_event_row *row, trilha_text stored_payload, unsigned depth) {
  trilha_async_content *content = trilha_async_content_new();
  if (content == NULL) return NULL;
  content->count = 1;
  content->bytes = row->payload.size;
  content->depth = depth;
  content->events = trilha_arena_alloc(&content->arena, sizeof *content->events);
  content->stored_payload = (trilha_text){trilha_arena_copy(&content->arena, stored_payload), stored_payload.size};
  if (content->events != NULL && content->stored_payload.data != NULL &&
      trilha_event_from_row(&content->arena, row, TRILHA_PAYLOAD_COMPLETO, content->events, NULL) == TRILHA_OK)
    return content;
  trilha_async_content_release(content);
  return NULL;
}

static void committed(void *user, const trilha_event_row *row, trilha_text stored_payload, unsigned depth) {
  trilha_async *async = user;
  size_t dropped = 0;
  pthread_mutex_lock(&async->mutex);
  const bool has_subscribers = count_listeners(async, row->tipo) > 0;
  pthread_mutex_unlock(&async->mutex);
  if (!has_subscribers) return;
  trilha_async_content *content = content_of_row(row, stored_payload, depth);
  pthread_mutex_lock(&async->mutex);
  const trilha_async_node *publish = trilha_async_publish_of(async, row);
  for (trilha_async_queue *queue = async->queues; queue != NULL; queue = queue->next)
    if (next_of_type(queue->subscriptions, row->tipo) != NULL)
      dropped += content == NULL || async->closed || offer_to(async, queue, content, 1, true, publish) == NULL;
  /* A writer wakes the caller once, when it has posted the completions too. */
  if (!async->publishes.committing || !pthread_equal(async->publishes.committer, pthread_self()))
    trilha_async_wake(async);
  pthread_mutex_unlock(&async->mutex);
  trilha_async_content_release(content);
  if (dropped > 0) trilha_async_report_dropped(async, dropped, row->sequence_number);
}

static void copy_outcome(const trilha_async_delivery *failed, trilha_outcome *ret_outcome,
                         trilha_buffer *handler_nome) {
  *ret_outcome = (trilha_outcome){.success = failed == NULL};
  if (failed == NULL) return;
  trilha_buffer_add_text(&ret_outcome->message, trilha_buffer_text(&failed->message));
  trilha_buffer_add_text(&ret_outcome->stack, trilha_buffer_text(&failed->stack));
  ret_outcome->cause = trilha_cause_copy(failed->cause);
  trilha_buffer_clear(handler_nome);
  trilha_buffer_add_text(handler_nome, failed->handler_nome);
}

static trilha_status deliver_now(void *user, trilha_text colonia, const trilha_event *event, int64_t attempt,
                                 trilha_outcome *ret_outcome, trilha_buffer *handler_nome, trilha_error *err) {
  trilha_async *async = user;
  trilha_status status = TRILHA_OK;
  trilha_async_content *content = trilha_async_content_copy(event, 1);
  if (content == NULL) return trilha_error_no_memory(err);
  pthread_mutex_lock(&async->mutex);
  trilha_async_queue *queue = find_queue(async, colonia);
  if (async->closed || queue == NULL || next_of_type(queue->subscriptions, trilha_text_of(event->tipo)) == NULL) {
    status = trilha_error_set(err, TRILHA_NOT_FOUND, "LISTENER_NOT_FOUND",
                              "no subscription of this colony to this type exists in this process");
  } else {
    trilha_async_delivery *last = offer_to(async, queue, content, attempt, false, NULL);
    if (last == NULL) {
      status = trilha_error_no_memory(err);
    } else {
      trilha_async_await(async, last, NULL, NULL);
      copy_outcome(last->failed, ret_outcome, handler_nome);
      trilha_async_retire(async, last);
    }
  }
  pthread_mutex_unlock(&async->mutex);
  trilha_async_content_release(content);
  return status;
}

/* --- the bus's questions ----------------------------------------------------------------------------------------- */

static trilha_status admit(void *user, trilha_text tipo, bool nested, trilha_error *err) {
  trilha_async *async = user;
  pthread_mutex_lock(&async->mutex);
  const trilha_status status = trilha_async_admit(async, tipo, nested, err);
  pthread_mutex_unlock(&async->mutex);
  return status;
}

static bool listens(void *user, trilha_text tipo, trilha_text colonia) {
  trilha_async *async = user;
  pthread_mutex_lock(&async->mutex);
  const trilha_async_queue *queue = find_queue(async, colonia);
  const bool found = queue != NULL && next_of_type(queue->subscriptions, tipo) != NULL;
  pthread_mutex_unlock(&async->mutex);
  return found;
}

static trilha_status listened_types(void *user, trilha_text colonia, trilha_arena *arena, trilha_text **ret_types,
                                    size_t *ret_count, trilha_error *err) {
  trilha_async *async = user;
  size_t most = 0, count = 0;
  pthread_mutex_lock(&async->mutex);
  const trilha_async_queue *queue = find_queue(async, colonia);
  const trilha_async_subscription *first = queue == NULL ? NULL : queue->subscriptions;
  for (const trilha_async_subscription *s = first; s != NULL; s = s->next) most++;
  trilha_text *types = trilha_arena_array(arena, most, sizeof *types);
  bool ok = types != NULL;
  for (const trilha_async_subscription *s = first; s != NULL && ok; s = s->next) {
    if (next_of_type(first, s->tipo) != s) continue;
    types[count] = (trilha_text){trilha_arena_copy(arena, s->tipo), s->tipo.size};
    ok = types[count++].data != NULL;
  }
  pthread_mutex_unlock(&async->mutex);
  if (!ok) return trilha_error_no_memory(err);
  *ret_types = types;
  *ret_count = count;
  return TRILHA_OK;
}

static trilha_bus_phase phase_of(void *user) {
  trilha_async *async = user;
  pthread_mutex_lock(&async->mutex);
  const bool closing = async->closing, draining = async->retries_ended;
  pthread_mutex_unlock(&async->mutex);
  return closing ? TRILHA_BUS_CLOSING : draining ? TRILHA_BUS_DRAINING : TRILHA_BUS_RUNNING;
}

static trilha_status can_call(void *user, trilha_error *err) {
  return phase_of(user) == TRILHA_BUS_CLOSING ? trilha_async_refuse_closed(err) : TRILHA_OK;
}

static trilha_running sample_running(void *user, trilha_text colonia, int64_t *ret_failures) {
  trilha_async *async = user;
  trilha_running running = {0};
  pthread_mutex_lock(&async->mutex);
  const trilha_async_queue *queue = find_queue(async, colonia);
  const trilha_async_delivery *d = queue == NULL ? NULL : queue->first;
  *ret_failures = d == NULL ? 0 : d->failures;
  const int64_t since_ns = d == NULL ? 0 : d->failures != 0 ? d->first_failed_ns : d->started_ns;
  if (since_ns != 0)
    running = (trilha_running){d->content->events->sequence_number, (trilha_clock_monotonic_ns() - since_ns) / 1000000};
  pthread_mutex_unlock(&async->mutex);
  return running;
}

static void count_timeouts(void *user, trilha_timeout_counts *sum) {
  trilha_async *async = user;
  pthread_mutex_lock(&async->mutex);
  sum->timed_out += async->timed_out;
  sum->late_results += async->late_results;
  sum->abandoned += async->timed_out - async->late_results;
  pthread_mutex_unlock(&async->mutex);
}

const trilha_deferred_subscribers trilha_async_subscribers = {.committed = committed,
                                                              .admit = admit,
                                                              .listens = listens,
                                                              .listened_types = listened_types,
                                                              .deliver_now = deliver_now,
                                                              .can_call = can_call,
                                                              .phase_of = phase_of,
                                                              .sample_running = sample_running,
                                                              .count_timeouts = count_timeouts,
                                                              .handler = trilha_async_handle_one,
                                                              .batch_handler = trilha_async_handle_batch};
