/* trilha/private/bindings.h: what only the npm and NuGet packages need, beside trilha/async.h.
 *
 * This header is not installed, and any release may change it: each package carries the library that it was built with.
 * The shared library exports the functions, because .NET finds them by name. Every function may be called from any
 * thread. Only opening, trilha_async_call() and trilha_reprocess_for() block. */
#ifndef TRILHA_PRIVATE_BINDINGS_H
#define TRILHA_PRIVATE_BINDINGS_H

#include "trilha/async.h"

/* --- starting and ending ------------------------------------------------------------------------------------------ */

/** Starts the threads for an application that has only outboxes. It opens no database. The options may be NULL.
 *
 * Relays and the outbox's jobs work as usual, and trilha_async_handle() returns NULL. Publishing, subscribing,
 * consuming and the log's jobs fail with USAGE (LOG_NOT_OPEN). Errors: IO (THREAD_FAILED). */
TRILHA_API trilha_status trilha_async_open_without_log(const trilha_async_options *async_options,
                                                       trilha_async **ret_async, trilha_error *error) TRILHA_MUST_USE;
/** Returns the sink that the handle uses, to put into trilha_outbox_options. Valid until trilha_async_close(). */
TRILHA_API trilha_diagnostics trilha_async_diagnostics(trilha_async *async);
/** A value for trilha_consumer_options.from: TRILHA_FROM_NOW as of the application's start, when from_sequence was the
 * next number. Unlike TRILHA_FROM_SEQUENCE, it is not audited and never recreates a lost cursor. */
#define TRILHA_FROM_STARTUP ((trilha_consumer_from)3)
/** Ends the retries of all subscriptions for good: an event that waits gets its last attempt now.
 *
 * A running reprocessing of their dead letters ends, and so does the wait for a consumer's reprocessing.
 * Call it when the application begins to drain. trilha_async_shutdown() includes it. Thread-safe. */
TRILHA_API void trilha_async_end_retries(trilha_async *async);
/** Ends a delivery as a shutdown's deadline does, in place of trilha_async_ack(). Stop its consumer or relay first.
 *
 * Errors: NOT_FOUND (DELIVERY_NOT_FOUND), also when an earlier delivery of its queue is still open. */
TRILHA_API trilha_status trilha_async_withdraw(trilha_async *async, uint64_t delivery, trilha_error *error);
/** Reports that the process is about to exit because of a failure, and stops the consumers and relays.
 *
 * Their running deliveries then use an attempt, as after a kill, so that a message that ends its process is not
 * repeated without end. It changes nothing once a shutdown has begun. Thread-safe. */
TRILHA_API void trilha_async_note_crash(trilha_async *async);

/* --- hosted relays ------------------------------------------------------------------------------------------------ */

/** Starts a relay that restarts itself, and whose messages become deliveries with this token.
 *
 * `options` is a JSON object, such as {"url": "sqlite:app.db", "destinations": ["erp"]}; src/api/jobs/README.md lists
 * its members. The call opens nothing. A missing database, schema, route or privilege is reported by a diagnostic and
 * by the job checkHealth, and is tried again with backoff. A lane's lease is renewed while its delivery is open. One
 * TRILHA_ASYNC_ENDED follows trilha_async_stop(), a shutdown or an operator's drain.
 * Only the limit of trilha_async_begin() applies to a delivery, and it may exceed the relay's. A delivery is withdrawn,
 * at no cost in attempts, unless it begins within leaseMs of its offer. Once it is overdue, its limit is fixed.
 * If a delivery waits to begin and you take no items for over a second, the relay gives such deliveries back and claims
 * nothing until your next take. So if your handlers run on a thread pool, take no items while it starts no work.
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
/** Lets a PostgreSQL transaction lease a new message's lane for a relay of trilha_async_start_relay(), which then
 * delivers the message without a claim.
 *
 * Call it just before sending the enqueue. Returns the lease's duration in milliseconds, which is the same for all of
 * a message's reservations, and writes its owner, for which 64 bytes are enough. Pass both to the SQL function
 * outbox_save(), and always call trilha_async_end_reservation() afterwards.
 *
 * Returns 0 if the relay is busy or has no handler for the destination, or if an argument is unknown or NULL. It is
 * only an optimisation, and never waits for the database. */
TRILHA_API int64_t trilha_async_reserve_lane(trilha_async *async, int64_t id, const char *destination,
                                             const char *message_id, char *ret_owner, size_t owner_size);
/** Ends a reservation of trilha_async_reserve_lane(), once its transaction has ended.
 *
 * `report` is the lease's line of outbox_save(). `message` is a JSON object with the texts that it was given, under the
 * names of outbox_enqueue()'s parameters. Both are copied, and spare the relay a read; either may be NULL. The
 * envelope then has no previous_sequence, so pass no message for a destination that needs one.
 * `may_be_leased` is false only if outbox_save() reported no lease. `committed` is true only if the commit is
 * confirmed; otherwise the relay gives back any lease that it finds. It never waits for the database. An unknown
 * reservation is ignored. */
TRILHA_API void trilha_async_end_reservation(trilha_async *async, int64_t id, const char *destination,
                                             const char *message_id, const char *report, const char *message,
                                             bool may_be_leased, bool committed);
/** Reports that a delivery's handler has settled its lane, so that the relay need not.
 *
 * Pass the item's `lease` to the SQL function outbox_settle_saved() behind the handler's COMMIT. If that returned
 * true and has committed too, call this before trilha_async_ack(). If the answer was lost, call it without
 * `is_confirmed`: the relay then settles, and does not warn if the lane is gone. A delivery that is over is ignored. */
TRILHA_API void trilha_async_note_settled(trilha_async *async, uint64_t delivery, bool is_confirmed);

/** Returns the source of an outbox message's delivery, which is borrowed from the item, or NULL if it has none.
 *
 * Pass it to the SQL function inbox_check_source() in the statement that writes the inbox's row. If a failover has made
 * the delivery void, that fails with SERVER_CHANGED. Acknowledge the delivery with that code: it uses no attempt. */
TRILHA_API const char *trilha_async_item_source(const trilha_async_item *item);

/* --- jobs --------------------------------------------------------------------------------------------------------- */

/** The work of a job's thread. */
typedef void *(*trilha_async_job_run)(void *user);
/** Runs `run` on a new, detached thread, for a binding that has no threads of its own for jobs. Returns 0 or an errno
 * value. Unlike a thread of the host, it parks for good if it wakes after an exit has stopped waiting for it. */
TRILHA_API int trilha_async_start_job_thread(trilha_async_job_run run, void *user) TRILHA_MUST_USE;
/** Receives JSON ahead of a job's result, on the calling thread. Return false to cancel a replay. */
typedef bool (*trilha_async_part)(void *user, const char *json, size_t size);
/** Runs a job, such as "checkHealth", and returns its result as JSON. Blocks. src/api/jobs/README.md lists the jobs.
 *
 * `arguments` is a JSON object; NULL: none. `async` may be NULL for a job that names its own database. `part` may be
 * NULL. Free `*ret_json` with trilha_free(). Some jobs wait for deliveries, so do not call it on the thread that takes
 * items. Errors: USAGE (JOB_UNKNOWN, ARGUMENT_INVALID, LOG_NOT_OPEN), INVALID (JSON_SYNTAX), and the job's own. */
TRILHA_API trilha_status trilha_async_call(trilha_async *async, const char *job, const char *arguments,
                                           trilha_async_part part, void *user, char **ret_json,
                                           trilha_error *error) TRILHA_MUST_USE;

/** Works like trilha_reprocess(), for a request of the HTTP API: `pairs`, such as its address, go into the audit row.
 *
 * The row is written in the transaction that takes the first dead letters or stores the request, so nothing is done
 * that cannot be audited. Errors: also INVALID (AUDIT_ENTRY_INVALID). */
TRILHA_API trilha_status trilha_reprocess_for(trilha *handle, trilha_text colonia, trilha_text user,
                                              const trilha_audit_pair *pairs, size_t pair_count, unsigned wait_ms,
                                              trilha_reprocessed *ret_reprocessed, trilha_error *error) TRILHA_MUST_USE;

/* --- JSON --------------------------------------------------------------------------------------------------------- */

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

#endif
