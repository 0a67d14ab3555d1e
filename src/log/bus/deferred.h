/* bus/deferred: publishing in two steps, and handlers that finish later on another thread. Module header.
 *
 * Thread-safe, except that a batch has one owner at a time. */
#ifndef TRILHA_BUS_DEFERRED_H
#define TRILHA_BUS_DEFERRED_H

#include "bus/deliver.h"

/* --- publishing in two steps ------------------------------------------------------------------------------------- */

/* Up to TRILHA_EVENTLOG_BATCH_MAX publications that are validated and redacted now, and committed together later. */
typedef struct trilha_publish_batch trilha_publish_batch;

/* NULL when out of memory. */
trilha_publish_batch *trilha_publish_batch_new(trilha_bus *bus);
void trilha_publish_batch_free(trilha_publish_batch *take_batch);
/* Borrows both arguments until the commit returns. A publication that is refused has its result at once. */
void trilha_publish_batch_add(trilha_publish_batch *batch, const trilha_publication *publication, unsigned depth,
                              trilha_publish_result *ret_result);
/* Appends what was accepted, fills its results and empties the batch. */
void trilha_publish_batch_commit(trilha_publish_batch *batch);
/* Runs the blocking subscriptions of the committed events. Call it after each commit. */
void trilha_publish_batch_deliver(trilha_publish_batch *batch);

/* LIMIT (NESTED_TOO_DEEP) past TRILHA_NESTED_PUBLISH_MAX. */
trilha_status trilha_bus_check_depth(unsigned depth, trilha_error *err) TRILHA_MUST_USE;

/* --- subscriptions that another module keeps --------------------------------------------------------------------- */

/* A colony's subscriptions are either all here or all in the bus. No lock of the bus is held during these calls. */
typedef struct trilha_deferred_subscribers {
  /* For each stored event, in sequence order. `row` has the full payload. Must not block. */
  void (*committed)(void *user, const trilha_event_row *row, trilha_text stored_payload, unsigned depth);
  /* Whether a blocking publish of this type may go ahead. */
  trilha_status (*admit)(void *user, trilha_text tipo, bool nested, trilha_error *err);
  /* An absent type: any. */
  bool (*listens)(void *user, trilha_text tipo, trilha_text colonia);
  /* As the functions of bus/deliver.h with these names. */
  trilha_status (*listened_types)(void *user, trilha_text colonia, trilha_arena *arena, trilha_text **ret_types,
                                  size_t *ret_count, trilha_error *err);
  trilha_status (*deliver_now)(void *user, trilha_text colonia, const trilha_event *event, int64_t attempt,
                               trilha_outcome *ret_outcome, trilha_buffer *handler_nome, trilha_error *err);
  trilha_status (*can_call)(void *user, trilha_error *err);
  trilha_bus_phase (*phase_of)(void *user);
  trilha_running (*sample_running)(void *user, trilha_text colonia, int64_t *ret_failures);
  void (*count_timeouts)(void *user, trilha_timeout_counts *sum);
  /* Handlers that enforce the colony's time limit themselves. */
  trilha_handler handler;
  trilha_batch_handler batch_handler;
} trilha_deferred_subscribers;

/* Call it once, before the bus is used. Borrows both arguments for the life of the bus. */
void trilha_bus_defer(trilha_bus *bus, const trilha_deferred_subscribers *subscribers, void *user);
/* Whether the colony has a subscription in the bus itself. */
bool trilha_bus_has_blocking(trilha_bus *bus, trilha_text colonia);
/* Logs that a type has more than TRILHA_LISTENERS_WARN listeners. */
void trilha_bus_warn_of_many(const trilha_bus *bus, trilha_text tipo, size_t count);
/* CONFLICT (COLONY_MIXED). */
trilha_status trilha_bus_refuse_mixed(trilha_error *err);

/* --- one deferred call ------------------------------------------------------------------------------------------- */

/* The colony's time limit; 0: none. */
unsigned trilha_bus_timeout_ms(trilha_bus *bus, trilha_text colonia);
/* A call of the colony has a time limit of its own. Only the health checks use it. */
void trilha_bus_note_call_timeout(trilha_bus *bus, trilha_text colonia, unsigned timeout_ms);
/* The longest of the colony's time limit and those that were noted. */
unsigned trilha_bus_longest_timeout_ms(trilha_bus *bus, trilha_text colonia);
/* TIMEOUT (HANDLER_TIMED_OUT). */
trilha_status trilha_bus_timed_out(unsigned timeout_ms, trilha_error *err);
/* False when out of memory. */
bool trilha_bus_copy_event(trilha_arena *arena, const trilha_event *from, trilha_event *to);

/* Begins the span event.process. `traceparent` becomes "" when the span is not recorded. */
void trilha_bus_call_begin(trilha_bus *bus, const trilha_attempt *attempt, trilha_span *ret_span,
                           char traceparent[TRILHA_TRACEPARENT_SIZE]);
/* Ends the span, and records the call's metrics and diagnostics. `exceeded_ms` is the limit that it passed, or 0. */
void trilha_bus_call_end(trilha_bus *bus, const trilha_attempt *attempt, const trilha_span *span, bool success,
                         unsigned exceeded_ms, int64_t took_ns);

/* trilha_protected_call() in two steps, on one thread. Borrows its arguments until the second. NULL: out of memory. */
trilha_delivery *trilha_delivery_defer(trilha_bus *bus, const trilha_attempt *attempt, trilha_outcome *outcome);
void trilha_delivery_conclude(trilha_delivery *take_delivery, trilha_status status);

/* For the two handlers above, to return, like trilha_delivery_cancel(). */
trilha_status trilha_delivery_time_out(trilha_delivery *delivery, unsigned timeout_ms);
/* The socket of a connection that trilha_delivery_advance_in() accepted; -1: it has none. */
int trilha_delivery_socket(const trilha_delivery *delivery, void *connection);

/* --- receipts: the parameter of core.delivery_confirm (receipt.c) ------------------------------------------------ */

/* Appends a JSON object. From here on the delivery counts as advanced in the handler's transaction. */
trilha_status trilha_delivery_receipt(trilha_delivery *delivery, unsigned timeout_ms, trilha_buffer *out,
                                      trilha_error *err) TRILHA_MUST_USE;
/* For trilha_attempt.receipt: the members for a cursor move, a concurrent call and a reprocessed dead letter. */
void trilha_receipt_add_moves(trilha_buffer *out, const trilha_lease *lease, const trilha_cursor *moves, size_t count,
                              const unsigned char (*event_ids)[16], size_t id_count);
void trilha_receipt_add_finish(trilha_buffer *out, const trilha_lease *lease, const trilha_finish *finish);
void trilha_receipt_add_retry(trilha_buffer *out, int64_t dead_letter, int64_t token);

#endif
