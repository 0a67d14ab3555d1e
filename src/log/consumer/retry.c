/* consumer/retry: the event that a consumer retries in place, and how operators see it.
 *
 * Nothing sleeps here. The failed event stays unsettled and its feed's loop goes on, so pauses, requests and Kafka's
 * polls are served as usual. The loop delivers the event again when the wait is over. */
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "consumer/consumer_internal.h"
#include "consumer/operate.h"
#include "store/operator.h"

/* --- what operators see ----------------------------------------------------------------------------------------- */

trilha_status trilha_retry_publish(trilha_bus *bus, trilha_store *store, const trilha_lease *lease, const char *tipo,
                                   trilha_running event, int64_t failures, trilha_error *err) {
  const trilha_retry_reason why =
      failures == 0 ? (trilha_retry_reason){0} : trilha_retry_reason_of(bus, lease->colonia, event.sequence_number);
  const trilha_cause cause = why.cause == NULL ? (trilha_cause){0} : *why.cause;
  const trilha_sql_lease_set_retry_params params = {.lease = *lease,
                                                    .tipo = trilha_text_of(tipo),
                                                    .sequence_number = event.sequence_number,
                                                    .failures = failures,
                                                    .failing_ms = event.ms,
                                                    .error = trilha_text_of(why.text[0] == '\0' ? NULL : why.text),
                                                    .cause = cause.id,
                                                    .error_class = cause.error_class,
                                                    .error_location = cause.location};
  const trilha_status status = trilha_statement_on_log(store, trilha_sql_lease_set_retry(&params), err);
  free(why.cause);
  return status;
}

typedef struct consumer_list {
  trilha_arena *arena;
  trilha_consumer_state *items;
  size_t count;
} consumer_list;

/* All partitions of a Kafka member wait with the one that failed. */
static bool is_about(const trilha_sql_lease_retries_row *row, const trilha_consumer_state *item, bool is_subscription) {
  if (item->holder == NULL || !trilha_text_is(row->colonia, item->colonia)) return false;
  if (is_subscription) return trilha_text_is(row->grupo, item->grupo);
  return trilha_text_is(row->holder, item->holder) && (trilha_text_is(row->tipo, item->tipo) || item->kafka != NULL);
}

/* Any other state, such as that of a stopped partition, is more urgent. */
static bool is_consuming(const char *state) {
  return strcmp(state, "live") == 0 || strcmp(state, "catching-up") == 0 || strcmp(state, "behind") == 0;
}

static trilha_text keep(trilha_arena *arena, trilha_text text) {
  return text.data == NULL ? text : trilha_text_of(trilha_arena_copy(arena, text));
}

static trilha_status describe(void *user, const trilha_sql_lease_retries_row *row, trilha_error *err) {
  const consumer_list *list = user;
  for (size_t i = 0; i < list->count; i++) {
    trilha_consumer_state *item = &list->items[i];
    if (!item->is_subscription && !is_consuming(item->state)) continue;
    if (!is_about(row, item, item->is_subscription)) continue;
    item->retry_sequence = row->sequence_number;
    item->retry_failures = row->failures;
    item->retry_seconds = row->seconds;
    item->retry_error = keep(list->arena, row->error).data;
    item->retry_cause = (trilha_cause){keep(list->arena, row->cause), keep(list->arena, row->error_class),
                                       keep(list->arena, row->error_location)};
    if (item->is_subscription)
      item->running_sequence = item->running_seconds = 0; /* they include the waits */
    else
      item->state = "retrying";
  }
  return TRILHA_OK;
}

trilha_status trilha_retry_describe(trilha_store *store, trilha_text colonia, trilha_arena *arena,
                                    trilha_consumer_state *items, size_t count, trilha_error *err) {
  consumer_list list = {arena, items, count};
  const trilha_sql_lease_retries_params params = {.colonia = colonia};
  const trilha_statement_call call = trilha_sql_lease_retries(&params, describe, &list);
  return count == 0 ? TRILHA_OK : trilha_statement_on_log(store, call, err);
}

/* --- the consumer's state --------------------------------------------------------------------------------------- */

bool trilha_consumer_is_retrying(const trilha_consumer *c) {
  return atomic_load(&c->retry.failures) != 0;
}

int64_t trilha_consumer_retry_wait_ms(const trilha_consumer *c, int64_t most_ms) {
  return trilha_consumer_is_retrying(c) ? trilha_deadline_left_ms(c->retry.at, most_ms) : 0;
}

/* A write that fails only leaves the operators' view stale, so it does not interrupt the consumer. */
static void publish(const trilha_consumer *c, const trilha_event *event) {
  const trilha_running since = {event == NULL ? 0 : event->sequence_number,
                                (trilha_clock_monotonic_ns() - c->retry.since_ns) / 1000000};
  (void)!trilha_retry_publish(c->bus, c->store, &c->lease, event == NULL ? NULL : event->tipo, since,
                              atomic_load(&c->retry.failures), NULL);
}

bool trilha_consumer_schedule_retry(trilha_consumer *c, trilha_retry *retry, const trilha_attempt *failed,
                                    const trilha_failed_delivery *why, bool permanent) {
  const int64_t failures = atomic_load(&retry->failures) + 1;
  const int64_t delay_ms = trilha_retry_delay_ms(&retry->policy, failures, permanent);
  /* The shutdown may be the cause, so the next process decides, also after the last attempt. */
  const bool leaves = retry->policy.attempts != 0 && !permanent && atomic_load(&c->stopping);
  if (delay_ms == 0 && !leaves) return false;
  if (failures == 1) retry->since_ns = trilha_clock_monotonic_ns();
  (void)snprintf(retry->event_id, sizeof retry->event_id, "%s", failed->event->event_id);
  retry->at = trilha_deadline_in_ms(delay_ms);
  atomic_store(&retry->failures, failures);
  if (leaves) return true;
  trilha_retry_keep_reason(c->bus, why, delay_ms);
  trilha_retry_log(c->bus, failed, delay_ms);
  if (retry == &c->retry) publish(c, failed->event);
  return true;
}

void trilha_consumer_show_retry(trilha_consumer *c, const trilha_event *event, int64_t failures, int64_t since_ns) {
  if (atomic_exchange(&c->retry.failures, failures) == failures && c->retry.since_ns == since_ns) return;
  c->retry.since_ns = since_ns;
  publish(c, event);
}

void trilha_consumer_end_retry(trilha_consumer *c) {
  if (!trilha_consumer_is_retrying(c)) return;
  atomic_store(&c->retry.failures, 0);
  /* A lease that is released or lost hides its retry. */
  if (c->lease.token != 0 && !trilha_consumer_must_end(c)) publish(c, NULL);
}
