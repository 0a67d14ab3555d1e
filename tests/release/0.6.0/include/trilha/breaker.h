/* trilha/breaker.h: the circuit breakers of an outbox's destinations.
 *
 * Each destination has a breaker, and so has each of its tenants. They are stored in the outbox and shared by all
 * workers. While one is open, failures use no attempts, and workers send probes to find the end of the outage.
 * docs/reference/delivery.md has the rules.
 */
#ifndef TRILHA_BREAKER_H
#define TRILHA_BREAKER_H

#include "trilha/outbox.h"
#include "trilha/transport.h"

#ifdef __cplusplus
extern "C" {
#endif

/** One destination's breaker. Times are RFC 3339 by the database's clock. Texts are borrowed for the visit. */
typedef struct trilha_outbox_breaker {
  size_t size; /**< set by the library */
  trilha_text destination;
  bool open;
  int64_t failures;          /**< failed sends since the destination last accepted a message */
  trilha_text failing_since; /**< the first of them; absent: none */
  trilha_text opened_at;     /**< absent: closed */
  trilha_text probe_at;      /**< the next probe; absent: none is planned */
  trilha_text retry_at;      /**< the time that the destination named with Retry-After; absent: none is ahead */
  trilha_text error_code, error_text; /**< of the last failure; absent: none */
  /** Set if it is open only because this one of several tenants fails while the others send nothing. */
  trilha_text only_tenant;
} trilha_outbox_breaker;
typedef trilha_status (*trilha_outbox_breaker_visit)(void *user, const trilha_outbox_breaker *breaker);

/** Visits the breaker of every destination, by name. Returns the first status of `visit` that is not TRILHA_OK.
 * Not thread-safe on one handle. */
TRILHA_API trilha_status trilha_outbox_breakers(trilha_outbox *outbox, trilha_outbox_breaker_visit visit, void *user,
                                                trilha_error *error) TRILHA_MUST_USE;

/** Asks the destination's workers to probe it now, even before a time that it named with Retry-After.
 *
 * Call it after repairing a destination, to avoid waiting for the next probe. It also ends the backoff of the
 * destination's lanes. *ret_asked (may be NULL) is false, and nothing changes, if no send has failed since the
 * destination, or any of its tenants, last had a message accepted. Otherwise `user` and `reason` (optional) go to the
 * outbox's audit trail.
 *
 * Returns NOT_FOUND (DESTINATION_UNKNOWN) for a name that no route ever had, and USAGE (REASON_MISSING) without a user.
 * Not thread-safe on one handle. */
TRILHA_API trilha_status trilha_outbox_probe_as(trilha_outbox *outbox, trilha_text destination, trilha_text user,
                                                trilha_text reason, bool *ret_asked,
                                                trilha_error *error) TRILHA_MUST_USE;
/** Calls trilha_outbox_probe_as() as the user "application", without a reason. */
TRILHA_API trilha_status trilha_outbox_probe(trilha_outbox *outbox, trilha_text destination, bool *ret_asked,
                                             trilha_error *error) TRILHA_MUST_USE;

/** Sets how the destination's breaker counts this send, should it fail. For a transport that has `begin`.
 *
 * The breaker opens after `failures` in a row (0: five), even on one lane. If either number is given, it then holds the
 * whole destination for `pause_ms`, doubled after each failed probe up to 16 times as long (0: the relay's backoff).
 * Refusals are counted as usual. Call it before trilha_sending_done(), from any thread. */
TRILHA_API void trilha_sending_set_breaker(trilha_sending *sending, unsigned failures, unsigned pause_ms);

#ifdef __cplusplus
}
#endif
#endif
