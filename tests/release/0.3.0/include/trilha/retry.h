/* trilha/retry.h: retries with backoff before a dead letter, and consumers that handle several events at once.
 *
 * An event is retried in place: the later events of the same consumer, or of the same colony's subscriptions, wait, so
 * their order holds. With concurrency, only the later events of the same key wait. A call that passes its time limit
 * counts as a failure. An event that already has a dead letter is never retried in place. */
#ifndef TRILHA_RETRY_H
#define TRILHA_RETRY_H

#include "trilha/delivery.h"

#ifdef __cplusplus
extern "C" {
#endif

/** With the default delays, this many attempts span 90 to 120 seconds. */
enum { TRILHA_RETRY_ATTEMPTS = 10, TRILHA_RETRY_DELAY_MS = 500, TRILHA_RETRY_MAX_DELAY_MS = 30000 };
#define TRILHA_RETRY_FOREVER 0xffffffffU

enum { TRILHA_CONCURRENCY_MAX = 1024, TRILHA_WINDOW_EVENTS = 10000, TRILHA_WINDOW_EVENTS_MAX = 100000 };

/** More options of a consumer or subscription. Set `size` to sizeof(trilha_handler_options); zero is each default. */
typedef struct trilha_handler_options {
  size_t size;
  unsigned retry_attempts;     /**< calls for one event, the first included, or TRILHA_RETRY_FOREVER; 0: no retries */
  unsigned retry_delay_ms;     /**< the wait after the first failure; default 500. It doubles after each failure, and
                                  each wait is shortened at random by up to a quarter */
  unsigned retry_max_delay_ms; /**< the longest wait; default 30000, or retry_delay_ms if that is longer */
  /** Calls of a durable consumer's handler at once, at most TRILHA_CONCURRENCY_MAX. 0 or 1: one at a time, in the order
   * of the log. Above 1, the handler runs on threads of Trilha's and must be thread-safe; order holds per key, and
   * batch_max has no effect. Not for a batch_handler or a subscription. */
  unsigned concurrency;
  /** With concurrency: the most events from the oldest unfinished one to the newest one read. A slow key holds up the
   * others only when it is this far behind, and a crash repeats no more than this. Default TRILHA_WINDOW_EVENTS. */
  unsigned window;
  /** With concurrency: the key. "aggregate" (the default: the event's aggregate, else its correlacao_id),
   * "correlacao_id", "tenant_id", "none" (no order), or a JSON Pointer into the stored payload, such as "/order/id".
   * All events that lack the chosen value share one key. */
  trilha_text order_by;
} trilha_handler_options;

/** trilha_consumer_new() with more options; `more` may be NULL.
 *
 * While the consumer waits to retry, it keeps its lease or its Kafka partitions, and obeys trilha_consumer_stop(), a
 * pause and a cursor move. The event then stays due, without a dead letter, and its attempts start again at 1. The same
 * holds for a call that fails after trilha_consumer_stop(), even with retry_attempts 1. After a batch fails, its events
 * are retried one at a time.
 *
 * Errors: USAGE (CONSUMER_OPTION_INVALID: a delay without retry_attempts, a window or order_by without
 * concurrency, a value out of range; STRUCT_SIZE_INVALID). */
TRILHA_API trilha_status trilha_consumer_new_with(trilha *handle, const trilha_consumer_options *options,
                                                  const trilha_handler_options *more, trilha_consumer **ret_consumer,
                                                  trilha_error *error) TRILHA_MUST_USE;

/** trilha_subscribe() with more options; `more` may be NULL.
 *
 * The publish waits for the retries, since it waits for the handler. Only the handler that failed is called again.
 * trilha_unsubscribe() ends the wait, and the event becomes a dead letter. Errors: as trilha_consumer_new_with(). */
TRILHA_API trilha_status trilha_subscribe_with(trilha *handle, const trilha_subscription *subscription,
                                               const trilha_handler_options *more, int64_t *ret_id,
                                               trilha_error *error) TRILHA_MUST_USE;

/** Marks this call's failure as one that no retry can fix. If the handler then fails, the event becomes a dead letter
 * at once, which can be reprocessed like any other. The mark has no effect in a batch of several events. */
TRILHA_API void trilha_delivery_mark_permanent(trilha_delivery *delivery);

/** Ends a durable consumer's run without a dead letter. Return its result from a handler that cannot handle any event.
 *
 * The run returns CANCELLED (ASYNC_CLOSED), and the next run gets the event again. In a subscription, and when a dead
 * letter is reprocessed, it is an ordinary failure. */
TRILHA_API trilha_status trilha_delivery_cancel(trilha_delivery *delivery) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
