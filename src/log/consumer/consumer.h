/* consumer: durable consumers and reprocessing. Room: consumer. Corridor header.
 *
 * Specification 000, sections 3.6, 5.2, 5.3; rulings R9, R14 to R20. A consumer follows the log under its colony's
 * lease; nothing here is fed by a publishing thread. Public contracts: trilha/delivery.h.
 */
#ifndef TRILHA_CONSUMER_CONSUMER_H
#define TRILHA_CONSUMER_CONSUMER_H

#include "bus/retry.h"
#include "store/delivery.h"

#define TRILHA_CONSUMER_TYPES_MAX      64
#define TRILHA_CONSUMER_BATCH_MAX      1000
#define TRILHA_CONSUMER_BATCH_DEFAULT  100   /* events of one call of a batch handler */
#define TRILHA_CONSUMER_LEASE_MS       15000 /* default; renewed every third of it */
#define TRILHA_CONSUMER_LEASE_LEAST_MS 1000
#define TRILHA_CONSUMER_PAGE_BYTES_MAX ((size_t)4 << 20) /* memory of one page, one event more */

trilha_status trilha_consumer_create(trilha_bus *bus, trilha_store *store, trilha_deadletter *deadletter,
                                     const trilha_diagnostics *diagnostics, const trilha_consumer_options *options,
                                     trilha_consumer **ret_consumer, trilha_error *err) TRILHA_MUST_USE;

/* A handler that needs no thread while it runs. Both functions are called on the consumer's thread. */
typedef struct trilha_deferred_handler {
  /* Starts a call and returns its handle. It must lead to exactly one ended(argument), on any thread. */
  void *(*begin)(void *user, const trilha_event *event, trilha_delivery *context, void (*ended)(void *argument),
                 void *argument);
  /* After that: what a trilha_handler would return. */
  trilha_status (*end)(void *take_call);
} trilha_deferred_handler;
/* Before it runs. Concurrent calls use this in place of the handler. */
void trilha_consumer_defer(trilha_consumer *consumer, const trilha_deferred_handler *handler);
/* Any thread. */
bool trilha_consumer_is_retrying(const trilha_consumer *consumer);
/* Any thread. See trilha_async_counts. */
bool trilha_consumer_is_resuming(const trilha_consumer *consumer);
/* For a handler that cannot start its work, before it cancels its delivery: the consumer gives up its lease, and asks
 * for it again only when can_start(options.user) returns true. */
void trilha_consumer_stall(trilha_consumer *consumer, bool (*can_start)(void *user));
/* For a handler whose process exits with a failure, before it cancels its delivery: the call counts as a crash. */
void trilha_consumer_note_crash(trilha_consumer *consumer);
/* As trilha_consumer_prepare(). */
trilha_status trilha_consumer_seed_missing(trilha_consumer *consumer, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_consumer_run_until_stopped(trilha_consumer *consumer, trilha_error *err) TRILHA_MUST_USE;
void trilha_consumer_ask_stop(trilha_consumer *consumer); /* async-signal-safe */
void trilha_consumer_destroy(trilha_consumer *consumer);

trilha_status trilha_consumer_states_list(trilha_store *store, trilha_text colonia, trilha_consumer_states **ret_states,
                                          trilha_error *err) TRILHA_MUST_USE;
/* Of all colonies, with the retired consumers, which the list above has only when it is given a colony. */
trilha_status trilha_consumer_states_with_retired(trilha_store *store, trilha_consumer_states **ret_states,
                                                  trilha_error *err) TRILHA_MUST_USE;
void trilha_consumer_states_release(trilha_consumer_states *states);

trilha_status trilha_consumer_handlers_list(trilha_store *store, trilha_handler_guarantee_visit visit, void *user,
                                            trilha_error *err) TRILHA_MUST_USE;

/* The handler call under way, written by the delivering thread and read by the one that renews the lease. */
typedef struct trilha_current_call {
  _Atomic int64_t sequence_number; /* 0: none */
  _Atomic int64_t since_ns;
} trilha_current_call;

/* What reprocessing works with. */
typedef struct trilha_reprocessor {
  trilha_bus *bus;
  trilha_store *store;
  trilha_deadletter *deadletter;
  const trilha_diagnostics *diagnostics;
} trilha_reprocessor;
/* As trilha_chosen_obstacle(), but NULL if this process listens for the colony itself. *ret_why_left: why a run would
 * leave some pending dead letters alone, or NULL. */
trilha_status trilha_reprocess_obstacle(const trilha_reprocessor *r, trilha_text colonia, const char **ret_obstacle,
                                        const char **ret_why_left, trilha_error *err) TRILHA_MUST_USE;
/* The audit row is written in the transaction that takes the first rows, or that stores the request. */
trilha_status trilha_reprocess_colony(const trilha_reprocessor *r, trilha_text colonia, trilha_text user,
                                      const trilha_audit_row *audit, unsigned wait_ms,
                                      trilha_reprocessed *ret_reprocessed, trilha_error *err) TRILHA_MUST_USE;
/* No handler: the subscriptions of this process. Rows of types that `types` does not list are left alone (type_count
 * 0: all). */
typedef struct trilha_reprocess_how {
  trilha_text colonia;
  const trilha_text *types;
  size_t type_count;
  const int64_t *ids;
  size_t id_count;
  trilha_handler handler;
  trilha_batch_handler batch_handler; /* called instead, with one event, where handler is NULL */
  trilha_text handler_nome;
  void *user;
  int64_t max_attempts;      /* before failed_permanent; 0: the handle's */
  int64_t lease_ms;          /* of the row that is being run, renewed every third of it; 0: the default */
  bool atomic;               /* a success without its own settlement is a failure: see trilha_delivery_advance_in() */
  bool until_drain;          /* no further row is taken once the application drains */
  const _Atomic bool *stop;  /* may be NULL */
  trilha_consumer *consumer; /* no further row is taken when it must end; may be NULL */
  trilha_current_call *current;    /* may be NULL */
  const trilha_lease *requests_of; /* whose requests get the counts during the run; may be NULL */
  const trilha_audit_row *audit;   /* written with the first rows that are taken; NULL: their request was */
} trilha_reprocess_how;
trilha_status trilha_reprocess_rows(const trilha_reprocessor *r, const trilha_reprocess_how *how,
                                    trilha_reprocessed *ret_reprocessed, trilha_error *err) TRILHA_MUST_USE;
/* A copy's inherited dead letters stay pending. CONFLICT (COPY_HELD) if a run in a copy has found no others. */
trilha_status trilha_reprocess_explain(const trilha_reprocessor *r, const trilha_reprocessed *done,
                                       trilha_error *err) TRILHA_MUST_USE;

/* Runs this process's subscriptions of the colony on one stored event; records the failure, or closes the dead letter.
 */
trilha_status trilha_redeliver_event(const trilha_reprocessor *r, trilha_text colonia, const trilha_event *event,
                                     trilha_error *err) TRILHA_MUST_USE;

/* As trilha_dead_letter_watch_start() and trilha_dead_letter_watch_stop(). */
trilha_status trilha_dead_letter_poll_start(const trilha_reprocessor *r, trilha_text colonia, unsigned interval_ms,
                                            trilha_dead_letters_callback callback, void *user,
                                            trilha_dead_letter_watch **ret_watch, trilha_error *err) TRILHA_MUST_USE;
void trilha_dead_letter_poll_stop(trilha_dead_letter_watch *take_watch);

#endif
