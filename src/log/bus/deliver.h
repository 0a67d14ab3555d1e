/* bus/deliver: the protected call of a handler, and live delivery to the subscriptions of this process. Room: bus.
 * Corridor header.
 *
 * Thread-safe. Specification 000, sections 3.5 and 4.2; rulings R11, R18, R29. Live deliveries go through one mailbox
 * per colony: entries are put there by the leader of a group commit in the order of their sequence, and taken by
 * publishing threads, one at a time per colony.
 */
#ifndef TRILHA_BUS_DELIVER_H
#define TRILHA_BUS_DELIVER_H

#include "base/cause.h"
#include "bus/bus.h"
#include "deadletter/deadletter.h"
#include "trilha/delivery.h"
#include "trilha/timeout.h"

#define TRILHA_LISTENERS_WARN 30 /* specification 000, section 1: the 31st listener of a type is warned about */
#define TRILHA_NESTED_PUBLISH_MAX                                                       \
  100 /* handlers whose events cause handlers whose events …; then publish is refused \
       */
#define TRILHA_COLONIA_CHARS_MAX      100 /* ruling R2 */
#define TRILHA_HANDLER_NOME_CHARS_MAX 255

/* One call of one handler. */
typedef struct trilha_attempt {
  const trilha_event *event; /* the first of `count` */
  size_t count;              /* 0: one, as 1 */
  trilha_text colonia, handler_nome;
  trilha_handler handler;
  trilha_batch_handler batch_handler; /* called instead where handler is NULL */
  void *user;
  int64_t attempt; /* 1 for the first */
  /* How this delivery's cursor moves inside the handler's own transaction; NULL where there is no cursor. */
  trilha_status (*advance)(void *advance_user, void *connection, trilha_error *err);
  void *advance_user;
  int (*connection_socket)(void *connection); /* beside `advance`: the store's; may be NULL */
  /* Beside `advance`: appends the members of a receipt, for the same move by a foreign driver. */
  trilha_status (*receipt)(void *advance_user, trilha_buffer *out, trilha_error *err);
  bool opened; /* an event has sealed values put back */
} trilha_attempt;
bool trilha_delivery_is_opened(const trilha_delivery *delivery);

/* Why a handler failed, unscrubbed. */
typedef struct trilha_outcome {
  bool success, timed_out;
  bool cancelled; /* by a shutdown: no fault of the handler */
  bool own_text;  /* the message is Trilha's, not the handler's */
  bool permanent; /* a retry would fail too */
  trilha_buffer message, stack;
  trilha_cause *cause; /* owned; NULL: unknown */
} trilha_outcome;
void trilha_outcome_done(trilha_outcome *outcome);
/* Copies the cause of the handler's failure, which may be NULL. */
void trilha_delivery_set_cause(trilha_delivery *delivery, const trilha_cause *cause);

/* Calls the handler with its context, measures and says span and outcome (`event.process`, ruling R29), and never lets
 * a failure out. */
void trilha_protected_call(trilha_bus *bus, const trilha_attempt *attempt, trilha_outcome *ret_outcome);

/* As trilha_set_handler_timeout(). */
trilha_status trilha_bus_set_timeout(trilha_bus *bus, trilha_text colonia, unsigned timeout_ms,
                                     trilha_error *err) TRILHA_MUST_USE;
void trilha_bus_count_timeouts(trilha_bus *bus, trilha_timeout_counts *sum);
/* How far the shutdown of the event loop has come. It never goes back. */
typedef enum trilha_bus_phase { TRILHA_BUS_RUNNING, TRILHA_BUS_DRAINING, TRILHA_BUS_CLOSING } trilha_bus_phase;
trilha_bus_phase trilha_bus_phase_of(const trilha_bus *bus);
/* UNAVAILABLE (HANDLERS_STUCK) when a call for this colony would fail without reaching its handler. */
trilha_status trilha_bus_can_call(trilha_bus *bus, trilha_text colonia, trilha_error *err) TRILHA_MUST_USE;
/* The event that the colony's subscriptions are handling, timed from the first of these calls that saw it, so that
 * deliveries need not read the clock. *ret_failures: its failed calls, if it is being retried. */
trilha_running trilha_bus_sample_running(trilha_bus *bus, trilha_text colonia, int64_t *ret_failures);

/* INVALID (FIELD_LENGTH) unless the text has 1 to `max` characters of UTF-8. */
trilha_status trilha_bus_check_name(trilha_text text, const char *name, size_t max, trilha_error *err) TRILHA_MUST_USE;

/* Who subscribes to (tipo, colonia) here. */
bool trilha_bus_listens(trilha_bus *bus, trilha_text tipo, trilha_text colonia);
/* The types that the colony subscribes to here, each once, copied into the arena. */
trilha_status trilha_bus_listened_types(trilha_bus *bus, trilha_text colonia, trilha_arena *arena,
                                        trilha_text **ret_types, size_t *ret_count, trilha_error *err) TRILHA_MUST_USE;

trilha_status trilha_bus_subscribe(trilha_bus *bus, const trilha_subscription *subscription, int64_t *ret_id,
                                   trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_bus_unsubscribe(trilha_bus *bus, int64_t id, trilha_error *err) TRILHA_MUST_USE;

/* Runs this process's handlers of (tipo, colonia) on one stored event, in the colony's turn. The first failure is the
 * outcome, success when all succeed (ruling R11). NOT_FOUND when nobody listens here. Nothing is written to the
 * dead-letter queue. */
trilha_status trilha_bus_deliver_now(trilha_bus *bus, trilha_text colonia, const trilha_event *event, int64_t attempt,
                                     trilha_outcome *ret_outcome, trilha_buffer *handler_nome,
                                     trilha_error *err) TRILHA_MUST_USE;

#endif
