/* trilha/async.h: Trilha for event loops and language bindings.
 *
 * Poll one descriptor. When it is readable, take a batch of items: publish completions, deliveries and diagnostics.
 * Run each delivery's handler in your own way and acknowledge it later. Trilha's threads never call your code.
 *
 * Every function may be called from any thread. Only opening, closing, trilha_async_wait(), trilha_async_call() and
 * trilha_async_advance_in() block. Arguments are borrowed for the call. A `token` is a number of your choice that comes
 * back in the items. Set the `size` of each struct that you pass to its sizeof. All ids are below 2^53.
 */
#ifndef TRILHA_ASYNC_H
#define TRILHA_ASYNC_H

#include "trilha/delivery.h"
#include "trilha/relay.h"
#include "trilha/retry.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct trilha_async trilha_async;

/* --- opening and closing ----------------------------------------------------------------------------------------- */

/** Zero means the default. */
typedef struct trilha_async_options {
  size_t size;
  size_t publishes_max;      /**< publishes whose completion has not been taken; default 10,000 */
  size_t publish_bytes_max;  /**< their texts; default 64 MiB. An empty queue accepts a publish of any size */
  size_t deliveries_max;     /**< unacknowledged subscription deliveries from which publishes are refused; default
                                10,000. Publishes with a parent are refused from four times as many */
  size_t delivery_bytes_max; /**< the same for their payloads; default 64 MiB */
  bool diagnostics;          /**< queue diagnostics as items, in place of calling trilha_options.diagnostics */
  trilha_level level;        /**< the lowest level that is queued */
  trilha_text keys;          /**< the keyring itself, as lines of "kid:base64url", in place of trilha_options.keyring */
  trilha_variable_lookup lookup; /**< as in trilha_open_with_otel(); may be NULL */
  void *lookup_user;
  bool explicit_begin; /**< a delivery's time limit starts at trilha_async_begin(), and not when it is taken */
} trilha_async_options;

/** Opens a store as trilha_open() does, and starts the threads. Blocks. Both options may be NULL.
 *
 * Errors: those of trilha_open(); USAGE (KEYRING_SOURCE) when both a keyring and keys are given; IO (THREAD_FAILED). */
TRILHA_API trilha_status trilha_async_open(const trilha_options *options, const trilha_async_options *async_options,
                                           trilha_async **ret_async, trilha_error *error) TRILHA_MUST_USE;
/** Starts the threads for an application that has only outboxes. It opens no database. The options may be NULL.
 *
 * Relays and the outbox's jobs work as usual, and trilha_async_handle() returns NULL. Publishing, subscribing,
 * consuming and the log's jobs fail with USAGE (LOG_NOT_OPEN). Errors: IO (THREAD_FAILED). */
TRILHA_API trilha_status trilha_async_open_without_log(const trilha_async_options *async_options,
                                                       trilha_async **ret_async, trilha_error *error) TRILHA_MUST_USE;
/** Returns the handle, for queries, the registry, dead letters and trilha_set_handler_timeout(). Do not close it.
 *
 * Its calls block as usual. trilha_reprocess() and trilha_redeliver() deliver to asynchronous subscriptions and
 * consumers and wait for the acknowledgements, so call them on another thread than the one that takes items. */
TRILHA_API trilha *trilha_async_handle(trilha_async *async);
/** Returns the sink that the handle uses, to put into trilha_outbox_options. Valid until trilha_async_close(). */
TRILHA_API trilha_diagnostics trilha_async_diagnostics(trilha_async *async);

/** Begins an orderly shutdown and returns. Keep taking and acknowledging items until TRILHA_ASYNC_CLOSED arrives.
 *
 * Consumers and relays stop after their current deliveries. Queued publishes are committed and delivered. New work is
 * refused (ASYNC_CLOSED), except publishes with a parent. After `timeout_ms` the rest is cancelled:
 * - a queued publish completes with CANCELLED; a commit that is under way is waited for;
 * - a consumer's or a relay's delivery is repeated by the next process, at no cost in attempts;
 * - a subscription's delivery becomes a dead letter. These are written in batches, for at most ten more seconds, or one
 *   if the store fails. The rest are reported by the diagnostic async.deliveries_dropped.
 * A second call can only shorten the deadline. */
TRILHA_API void trilha_async_shutdown(trilha_async *async, unsigned timeout_ms);
/** Reports that the process is about to exit because of a failure, and stops the consumers and relays.
 *
 * Their running deliveries then use an attempt, as after a kill, so that a message that ends its process is not
 * repeated without end. It changes nothing once a shutdown has begun. Thread-safe. */
TRILHA_API void trilha_async_note_crash(trilha_async *async);
/** Cancels what is left, joins the threads, closes the handle and the descriptor, and frees everything.
 *
 * No other call on `take_async` or its handle may be under way or follow. Items that were taken stay valid. NULL is
 * allowed. A process may also exit() without it: Trilha then stops its threads, and waits up to two seconds for them.
 * On Windows the system ends them at once.
 */
TRILHA_API void trilha_async_close(trilha_async *take_async);

/* --- items ------------------------------------------------------------------------------------------------------- */

/** Ignore kinds that you do not know. */
typedef enum trilha_async_kind {
  TRILHA_ASYNC_PUBLISHED = 1,  /**< a publish has its `result`; on OK the event is on disk */
  TRILHA_ASYNC_DELIVERY = 2,   /**< run the handler of `token`, then call trilha_async_ack() */
  TRILHA_ASYNC_ABANDONED = 3,  /**< Trilha stopped waiting for `delivery`, for the reason in `error`: HANDLER_TIMED_OUT
                                  or ASYNC_CLOSED. Do not start it or wait for it; go on with the next of its queue */
  TRILHA_ASYNC_DIAGNOSTIC = 4, /**< `diagnostic` */
  TRILHA_ASYNC_ENDED = 5,      /**< the consumer or relay of `token` has ended, with `error` unless it ended cleanly */
  TRILHA_ASYNC_CLOSED = 6,     /**< the shutdown is complete: call trilha_async_close() */
  /** `delivery`, of a relay from trilha_async_start_relay(), has passed its time limit. Ask its handler to stop, and
   * acknowledge its real result when it ends. Its lane stays leased. At five times the limit ABANDONED follows. */
  TRILHA_ASYNC_OVERDUE = 7
} trilha_async_kind;

/** Members that do not apply are zero. Everything lives until trilha_async_items_free(), also after the
 * acknowledgement. */
typedef struct trilha_async_item {
  size_t size; /**< of the library's version of this struct */
  const struct trilha_async_item *next;
  trilha_async_kind kind;
  uint64_t token; /**< of the publish, subscription, consumer, transport or relay */
  const trilha_publish_result *result;
  const trilha_error *error;
  const trilha_diagnostic *diagnostic;

  /* DELIVERY; ABANDONED and OVERDUE have `delivery` and `queue`. */
  uint64_t delivery; /**< its id, from 1 */
  uint64_t queue; /**< Run deliveries with the same queue one at a time, in the order taken. Each colony's subscriptions
                     share one, numbered from 1. 0: start it at once; Trilha keeps the order of consumers and lanes */
  const char *colonia;             /**< NULL for an outbox message */
  const trilha_event *events;      /**< NULL for an outbox message */
  size_t event_count;              /**< 1, except for a consumer with `batches` */
  const trilha_envelope *envelope; /**< an outbox message */
  int64_t attempt;                 /**< from 1 */
  unsigned depth;                  /**< how many handlers in a row caused this event */
  const char *traceparent;         /**< as trilha_delivery_traceparent(); may be NULL */
  /** Of a subscription's delivery: the token of the trilha_async_publish() that stored the event, whose completion is
   * still to be taken. 0 for a redelivery and for an event that was published in another way. */
  uint64_t publish_token;
  /** Of an outbox message: its last delivery failed. `attempt` can still be 1, because not every failure uses an
   * attempt. False after a resend. */
  bool failed_before;
} trilha_async_item;

/** Returns the descriptor that is readable while items wait. Only poll it: never read or close it.
 *
 * Now and then it is readable with no item waiting; the next take clears that. On Windows it is a SOCKET. */
TRILHA_API int trilha_async_fd(const trilha_async *async);
/** Waits until an item can be taken, for a thread that cannot poll the descriptor. A negative time means no limit.
 *
 * Returns false when the time has passed. The next take can still be empty, if a delivery was withdrawn. To end a
 * waiting thread, call trilha_async_shutdown(), and let the thread return when it takes TRILHA_ASYNC_CLOSED. */
TRILHA_API bool trilha_async_wait(trilha_async *async, int timeout_ms);
/** Takes up to `max` items (0: all), oldest first, as a list. Returns NULL when none waits.
 *
 * The deliveries of an event come before its publish's completion. Completions come in call order. */
TRILHA_API const trilha_async_item *trilha_async_take(trilha_async *async, size_t max) TRILHA_MUST_USE;
/** Frees a whole list, given its first item. NULL is allowed. */
TRILHA_API void trilha_async_items_free(const trilha_async_item *take_first);

/** Nothing is in progress when `publishes`, `deliveries` and `items` are 0. Consumers may still have events to read. */
typedef struct trilha_async_counts {
  size_t size;
  size_t publishes, publish_bytes;   /**< accepted, and their completion not taken */
  size_t deliveries, delivery_bytes; /**< of any kind: unacknowledged, or their dead letter not written yet */
  size_t items;                      /**< waiting to be taken */
  int64_t refused;                   /**< publishes refused so far because a bound was reached */
  int64_t diagnostics_dropped;       /**< so far, because 1,000 were waiting to be taken */
  int64_t lost_first_sequence, lost_last_sequence; /**< as trilha_lost_events_get() */
  size_t retrying; /**< consumers, and colonies' queues of subscriptions, that are retrying an event */
  /** Consumers of the log that have not reached its end since they started or took their lease. They may still repeat
   * the pending dead letters after their cursors. Those that stand by or are paused do not count. */
  size_t resuming;
} trilha_async_counts;
/** Counts what is in progress. Errors: USAGE. */
TRILHA_API trilha_status trilha_async_count(trilha_async *async, trilha_async_counts *ret_counts,
                                            trilha_error *error) TRILHA_MUST_USE;

/* --- publishing -------------------------------------------------------------------------------------------------- */

/** The delivery in whose handler a publish is made: copies from its item. It stays usable after the acknowledgement. */
typedef struct trilha_async_parent {
  size_t size;
  uint64_t delivery;         /**< a publish of one that passed its time limit is refused; 0: not checked */
  unsigned depth;            /**< the item's; the new event is one deeper */
  trilha_text event_id;      /**< the default of causation_id; of an outbox message its message_id */
  trilha_text correlacao_id; /**< the default of correlacao_id */
  trilha_text traceparent;   /**< the default of traceparent */
} trilha_async_parent;

/** Copies a publication into the queue. Events get their sequence numbers in call order. `parent` may be NULL.
 *
 * On OK exactly one TRILHA_ASYNC_PUBLISHED follows, with any result of trilha_publish(); it does not wait for handlers.
 * Otherwise nothing was stored and no item follows: UNAVAILABLE and retriable (PUBLISH_QUEUE_FULL; or
 * DELIVERY_BACKLOG_FULL, only for a type that has a subscription), LIMIT (NESTED_TOO_DEEP), CANCELLED (ASYNC_CLOSED,
 * HANDLER_TIMED_OUT), NO_MEMORY. */
TRILHA_API trilha_status trilha_async_publish(trilha_async *async, const trilha_publication *publication,
                                              const trilha_async_parent *parent, uint64_t token,
                                              trilha_error *error) TRILHA_MUST_USE;
/** Withdraws the oldest publish with this token that has not been sent to the store. It completes with CANCELLED
 * (PUBLISH_CANCELLED). Returns false when it is too late. */
TRILHA_API bool trilha_async_cancel(trilha_async *async, uint64_t token);

/* --- receiving --------------------------------------------------------------------------------------------------- */

/** Subscribes as trilha_subscribe() does; `handler` and `user` are ignored.
 *
 * Every event of the type that is published through this handle becomes a delivery, without waiting for the
 * acknowledgement of earlier ones. A delivery's time limit starts when it has been taken and the one before it in its
 * queue is over. Errors: INVALID (FIELD_LENGTH), CONFLICT (COLONY_MIXED: the colony has a blocking subscription). */
TRILHA_API trilha_status trilha_async_subscribe(trilha_async *async, const trilha_subscription *subscription,
                                                uint64_t token, int64_t *ret_id, trilha_error *error) TRILHA_MUST_USE;
/** A value for trilha_consumer_options.from: TRILHA_FROM_NOW as of the application's start, when from_sequence was the
 * next number. Unlike TRILHA_FROM_SEQUENCE, it is not audited and never recreates a lost cursor. */
#define TRILHA_FROM_STARTUP ((trilha_consumer_from)3)
/** Runs a durable consumer on a thread of its own; `handler`, `batch_handler` and `user` are ignored.
 *
 * It has one delivery at a time. With `batches` a delivery has up to batch_max events, as for a batch_handler.
 * If a delivery is not taken within lease_ms, the consumer withdraws it and gives up its lease until you take items
 * again. One TRILHA_ASYNC_ENDED follows. Errors: those of trilha_consumer_new(); IO (THREAD_FAILED). */
TRILHA_API trilha_status trilha_async_consume(trilha_async *async, const trilha_consumer_options *options, bool batches,
                                              uint64_t token, int64_t *ret_id, trilha_error *error) TRILHA_MUST_USE;
/** trilha_async_consume() with the options of trilha_consumer_new_with(). Each retry is a new delivery.
 *
 * With concurrency, that many deliveries can be open. They need no thread each, and may end in any order. */
TRILHA_API trilha_status trilha_async_consume_with(trilha_async *async, const trilha_consumer_options *options,
                                                   const trilha_handler_options *more, bool batches, uint64_t token,
                                                   int64_t *ret_id, trilha_error *error) TRILHA_MUST_USE;
/** trilha_async_subscribe() with the options of trilha_subscribe_with().
 *
 * Each retry is a new delivery, and no publish waits for it. With retries, a delivery has no publish_token and may come
 * after its publish's completion, because the later deliveries of its queue come only when it has ended. */
TRILHA_API trilha_status trilha_async_subscribe_with(trilha_async *async, const trilha_subscription *subscription,
                                                     const trilha_handler_options *more, uint64_t token,
                                                     int64_t *ret_id, trilha_error *error) TRILHA_MUST_USE;
/** Ends the retries of all subscriptions for good: an event that waits gets its last attempt now.
 *
 * A running reprocessing of their dead letters ends, and so does the wait for a consumer's reprocessing.
 * Call it when the application begins to drain. trilha_async_shutdown() includes it. Thread-safe. */
TRILHA_API void trilha_async_end_retries(trilha_async *async);
/** Runs the forwarder of trilha_kafka_forwarder_new() on a thread of its own. It is stopped, and ends, as a consumer.
 */
TRILHA_API trilha_status trilha_async_forward(trilha_async *async, uint64_t token, int64_t *ret_id,
                                              trilha_error *error) TRILHA_MUST_USE;
/** Makes a transport whose messages become deliveries: one at a time per lane, many lanes at once.
 *
 * Set `destination` and `guarantee` first; this sets the callbacks and `user`. The time limit is the relay's
 * timeout_ms. End its relay before trilha_async_close(), or let trilha_async_relay() run it. */
TRILHA_API trilha_status trilha_async_transport(trilha_async *async, uint64_t token, trilha_transport *transport,
                                                trilha_error *error) TRILHA_MUST_USE;
/** Runs a relay on a thread of its own. Free the relay after its TRILHA_ASYNC_ENDED or after trilha_async_close(). */
TRILHA_API trilha_status trilha_async_relay(trilha_async *async, trilha_relay *relay, uint64_t token, int64_t *ret_id,
                                            trilha_error *error) TRILHA_MUST_USE;
/** Starts a relay that restarts itself, and whose messages become deliveries with this token.
 *
 * `options` is a JSON object, such as {"url": "sqlite:app.db", "destinations": ["erp"]}; docs/guide/bindings.md lists
 * its members. The call opens nothing. A missing database, schema, route or privilege is reported by a diagnostic and
 * by the job checkHealth, and is tried again with backoff. A lane's lease is renewed while its delivery is open. One
 * TRILHA_ASYNC_ENDED follows trilha_async_stop(), a shutdown or an operator's drain.
 * Errors: USAGE (ARGUMENT_INVALID, which names the member; RELAY_OPTIONS, WINDOW_INVALID, GUARANTEE_INVALID,
 * PURGE_OPTIONS, LOG_NOT_OPEN, and those of a wrong URL or schema), INVALID (JSON_SYNTAX), CANCELLED (ASYNC_CLOSED), IO
 * (THREAD_FAILED). */
TRILHA_API trilha_status trilha_async_start_relay(trilha_async *async, const char *options, uint64_t token,
                                                  int64_t *ret_id, trilha_error *error) TRILHA_MUST_USE;
/** Makes a relay of trilha_async_start_relay() poll now, and shortens its wait for a restart or a route.
 *
 * Call it after committing an enqueue. It is only an optimisation, and never waits for the database. An unknown id is
 * ignored. */
TRILHA_API void trilha_async_wake_relay(trilha_async *async, int64_t id);
/** Ends a subscription, consumer or relay. Deliveries that exist already still arrive and need their acknowledgement.
 *
 * Errors: NOT_FOUND (SUBSCRIPTION_NOT_FOUND), also when it has ended by itself. */
TRILHA_API trilha_status trilha_async_stop(trilha_async *async, int64_t id, trilha_error *error) TRILHA_MUST_USE;

/** Starts a delivery's time limit, or starts it again. With `explicit_begin`, call it right before each handler.
 *
 * `timeout_ms` is this call's limit; 0: none; negative: the colony's or the relay's. `*ret_timeout_ms` gets that limit,
 * unless it is NULL. An outbox message also times out at the relay's timeout_ms after it was offered, since its lease
 * runs. One that has waited so long that its limit no longer fits is withdrawn instead of begun. A consumer's delivery
 * may wait for as long as you take items or begin a delivery once in every lease_ms.
 * With trilha_async_start_relay() only this call's limit applies, which may exceed the relay's. Such a delivery is
 * withdrawn, at no cost in attempts, unless it begins within leaseMs of its offer. Once overdue, its limit is fixed.
 * Errors: NOT_FOUND (DELIVERY_NOT_FOUND): the delivery is over, so do not call the handler. */
TRILHA_API trilha_status trilha_async_begin(trilha_async *async, uint64_t delivery, int timeout_ms,
                                            unsigned *ret_timeout_ms, trilha_error *error) TRILHA_MUST_USE;
/** Ends a delivery as a shutdown's deadline does, in place of trilha_async_ack(). Stop its consumer or relay first.
 *
 * Errors: NOT_FOUND (DELIVERY_NOT_FOUND), also when an earlier delivery of its queue is still open. */
TRILHA_API trilha_status trilha_async_withdraw(trilha_async *async, uint64_t delivery, trilha_error *error);

/** What the failure of an outbox message concerns. */
typedef enum trilha_async_outcome {
  /** This message. It uses an attempt, unless a breaker is open. retry_after_ms holds its tenant, as a 429 does. */
  TRILHA_ASYNC_MESSAGE_FAILED = 0,
  /** Every tenant, as when a webhook cannot connect. After five in a row, workers send only probes, which use no
   * attempts. retry_after_ms holds the whole destination at once. */
  TRILHA_ASYNC_DESTINATION_DOWN = 1,
  /** Nothing: the handler did not try. It uses no attempt, and no breaker counts it. Only this lane waits, for
   * retry_after_ms or else for up to the relay's backoff_ms. */
  TRILHA_ASYNC_GIVEN_BACK = 2,
  /** This process has no handler for the message's type. It uses no attempt, and is left to other processes first.
   * If none handles it, the pauses grow to 30 s and health names the type. `code` and retry_after_ms are ignored. */
  TRILHA_ASYNC_NO_HANDLER = 3
} trilha_async_outcome;

/** Why a handler failed. Trilha masks payload values in both texts before it stores them. */
typedef struct trilha_async_failure {
  size_t size;
  trilha_text message;
  trilha_text stack; /**< your language's; may be absent. An outbox keeps none */
  trilha_text code; /**< of an outbox message: its error_code; absent: HANDLER_FAILED, DESTINATION_DOWN or GIVEN_BACK */
  bool permanent;   /**< make it a dead letter without further attempts */
  /* These apply only to an outbox message, and not with `permanent`. */
  int64_t retry_after_ms; /**< do not send before this time has passed, which is cut to a day; 0: the relay decides */
  trilha_async_outcome outcome;
} trilha_async_failure;

/** Reports that a delivery's handler succeeded (`failure` NULL) or failed. Costs no thread switch for a subscription.
 *
 * It also acknowledges, as successes, the earlier deliveries of the same queue, so one call can end a whole run. Time
 * limits and spans are exact only when each delivery is acknowledged as it ends. Errors: NOT_FOUND (DELIVERY_NOT_FOUND)
 * when it was abandoned or acknowledged before, which changes nothing; USAGE. */
TRILHA_API trilha_status trilha_async_ack(trilha_async *async, uint64_t delivery, const trilha_async_failure *failure,
                                          trilha_error *error);

/** Run this in your own PostgreSQL transaction, with the text of trilha_async_receipt() as its parameter. */
#define TRILHA_ASYNC_CONFIRM_SQL "SELECT core.delivery_confirm($1::text)"

/** Lets a consumer's handler commit its effect and the cursor together, with any PostgreSQL driver.
 *
 * TRILHA_ASYNC_CONFIRM_SQL moves the cursor, or resolves the dead letter that is being run again, and returns true. It
 * raises SQLSTATE 55000, which aborts your transaction, when the lease is lost or the delivery is over. Acknowledge
 * success only after the commit. With a time limit, the server ends a transaction that then stays idle for that long.
 * Free `*ret_receipt` with trilha_free(). Errors: NOT_FOUND (DELIVERY_NOT_FOUND), UNSUPPORTED (NO_CURSOR: not a
 * consumer's delivery; RECEIPT_UNSUPPORTED: an SQLite store). */
TRILHA_API trilha_status trilha_async_receipt(trilha_async *async, uint64_t delivery, char **ret_receipt,
                                              trilha_error *error) TRILHA_MUST_USE;
/** Does the same on a PGconn * or sqlite3 *, as trilha_delivery_advance_in(). Blocks on that connection. */
TRILHA_API trilha_status trilha_async_advance_in(trilha_async *async, uint64_t delivery, void *connection,
                                                 trilha_error *error) TRILHA_MUST_USE;

/* --- jobs -------------------------------------------------------------------------------------------------------- */

/** Receives JSON ahead of a job's result, on the calling thread. Return false to cancel a replay. */
typedef bool (*trilha_async_part)(void *user, const char *json, size_t size);

/** Runs a job, such as "checkHealth", and returns its result as JSON. Blocks. docs/guide/bindings.md lists the jobs.
 *
 * `arguments` is a JSON object; NULL: none. `async` may be NULL for a job that names its own database. `part` may be
 * NULL. Free `*ret_json` with trilha_free(). Some jobs wait for deliveries, so do not call it on the thread that takes
 * items. Errors: USAGE (JOB_UNKNOWN, ARGUMENT_INVALID, LOG_NOT_OPEN), INVALID (JSON_SYNTAX), and the job's own. */
TRILHA_API trilha_status trilha_async_call(trilha_async *async, const char *job, const char *arguments,
                                           trilha_async_part part, void *user, char **ret_json,
                                           trilha_error *error) TRILHA_MUST_USE;

/* --- JSON -------------------------------------------------------------------------------------------------------- */

/** Returns {code, message, kind, retriable, sqlstate, payloadErrors}, or NULL when out of memory.
 *
 * The payload errors come from `result`, which may be NULL. Free the text with trilha_free(). */
TRILHA_API char *trilha_error_to_json(const trilha_error *error, const trilha_publish_result *result) TRILHA_MUST_USE;
/** Returns {level, name, message, fields}, or NULL when out of memory. Free the text with trilha_free(). */
TRILHA_API char *trilha_diagnostic_to_json(const trilha_diagnostic *diagnostic) TRILHA_MUST_USE;
/** Writes events, such as a page or a replay, as one JSON array of the objects of trilha_event_to_json().
 *
 * Free `*ret_json` with trilha_free(). `ret_size` may be NULL. */
TRILHA_API trilha_status trilha_events_to_json(const trilha_event *events, size_t count, char **ret_json,
                                               size_t *ret_size, trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
