/* trilha/backfill.h: giving a new destination the stored messages of its types (docs/operating/outbox.md).
 *
 * No call is thread-safe on one handle.
 */
#ifndef TRILHA_BACKFILL_H
#define TRILHA_BACKFILL_H

#include "trilha/outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef enum trilha_backfill_state {
  TRILHA_BACKFILL_UNROUTED,  /**< a route of its types is missing */
  TRILHA_BACKFILL_REQUESTED, /**< no worker has begun it */
  TRILHA_BACKFILL_WAITING,   /**< for transactions that were open at its beginning, and may not know its routes */
  TRILHA_BACKFILL_READING,
  TRILHA_BACKFILL_ENDED /**< the messages are in their lanes, and workers may send them */
} trilha_backfill_state;

/** Its texts are valid only during the visit. */
typedef struct trilha_outbox_backfill {
  trilha_text destination;
  trilha_backfill_state state;
  trilha_text requested_at;
  int64_t percent;           /**< of the aggregates that it has to read */
  int64_t found;             /**< stored messages that got the destination */
  int64_t erased;            /**< messages that were left out, because they were erased */
  int64_t overtaken;         /**< left out, because a worker had just taken a newer message of their aggregate */
  trilha_text purged_before; /**< messages that were settled before this time are purged; absent: none is missing */
} trilha_outbox_backfill;

typedef trilha_status (*trilha_outbox_backfill_visit)(void *user, const trilha_outbox_backfill *backfill);

/** Adds a route, and requests a backfill of its stored messages. `from` is "start" or an ISO-8601 time of enqueue.
 *
 * Any running relay does the backfill in short transactions. Until it has ended, nothing is sent to the destination
 * and no message is purged. A second call for the same pattern and destination only adds the route, and sets
 * *ret_is_new to false.
 *
 * Errors: USAGE (BACKFILL_FROM_INVALID), CONFLICT (BACKFILL_REFUSED) if messages were already sent to the destination,
 * and those of trilha_outbox_route_add(). They change nothing. */
TRILHA_API trilha_status trilha_outbox_route_add_from(trilha_outbox *outbox, trilha_text type_pattern,
                                                      trilha_text destination, trilha_text from, bool *ret_is_new,
                                                      trilha_error *error) TRILHA_MUST_USE;

/** Does a destination's backfill in this thread, or waits while another process does it, until it has ended or lacks a
 * route.
 *
 * Visits it after each step. Any other result than TRILHA_OK from the visitor ends the call, and relays go on with it.
 * On PostgreSQL it needs the relay duty. */
TRILHA_API trilha_status trilha_outbox_backfill_finish(trilha_outbox *outbox, trilha_text destination,
                                                       trilha_outbox_backfill_visit visit, void *user,
                                                       trilha_error *error) TRILHA_MUST_USE;

/** Visits every backfill, also those that have ended. On PostgreSQL it needs the relay, operator or reader duty. */
TRILHA_API trilha_status trilha_outbox_backfills(trilha_outbox *outbox, trilha_outbox_backfill_visit visit, void *user,
                                                 trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif

#endif
