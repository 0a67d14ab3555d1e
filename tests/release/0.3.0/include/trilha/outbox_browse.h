/* trilha/outbox_browse.h: finding out what is stuck in an outbox, and why. No call returns a payload.
 *
 * A visitor borrows its record for the call and must not call Trilha; a status other than TRILHA_OK ends the list and
 * is returned. An absent text in a filter matches everything. A limit of 0 means 100, and the largest is
 * TRILHA_BROWSE_ROWS_MAX. Times are RFC 3339. Not thread-safe on one handle.
 */
#ifndef TRILHA_OUTBOX_BROWSE_H
#define TRILHA_OUTBOX_BROWSE_H

#include "trilha/outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

enum {
  TRILHA_OUTBOX_ATTEMPTS_MAX = 50, /**< kept for a message and destination: the first and the last 49 */
  TRILHA_OUTBOX_SCAN_MAX = 20000,  /**< messages that one search scans */
  TRILHA_OUTBOX_CURSOR_SIZE = 48   /**< bytes of a pagination cursor with its terminator */
};

/** One failed attempt to send a message. */
typedef struct trilha_outbox_attempt {
  size_t size; /**< set by the library */
  trilha_text destination;
  int64_t attempt; /**< from 1; counts on through retries and corrections, and includes failures during an outage */
  trilha_text at, worker;
  trilha_text error_code; /**< LEASE_EXPIRED: the worker reported no result */
  trilha_text error_text; /**< the part that anyone may see, unless it is revealed (trilha/repair.h); may be absent */
} trilha_outbox_attempt;
typedef trilha_status (*trilha_outbox_attempt_visit)(void *user, const trilha_outbox_attempt *attempt);
/** Visits a message's failed attempts, oldest first. NOT_FOUND (MESSAGE_NOT_FOUND). */
TRILHA_API trilha_status trilha_outbox_attempts(trilha_outbox *outbox, trilha_text message_id,
                                                trilha_outbox_attempt_visit visit, void *user,
                                                trilha_error *error) TRILHA_MUST_USE;

/** The lanes of one destination that are blocked for the same cause. */
typedef struct trilha_outbox_blocked_group {
  size_t size; /**< set by the library */
  trilha_text destination;
  trilha_text state; /**< "dead", "failing" or "held" */
  trilha_text code;  /**< the heads' error code, or the reason for the hold; absent after an expired lease */
  int64_t lanes;
  trilha_text since;      /**< the earliest last failure or due time of these lanes; may be absent */
  trilha_text error_text; /**< of one of the lanes; may be absent */
} trilha_outbox_blocked_group;
typedef trilha_status (*trilha_outbox_blocked_visit)(void *user, const trilha_outbox_blocked_group *group);
/** Visits the groups by state, the largest first. Reads every lane that has work. */
TRILHA_API trilha_status trilha_outbox_blocked(trilha_outbox *outbox, trilha_text tenant_id,
                                               trilha_outbox_blocked_visit visit, void *user,
                                               trilha_error *error) TRILHA_MUST_USE;

/** Visits one aggregate's lanes: one for each destination that has work. All three names are required. */
TRILHA_API trilha_status trilha_outbox_lanes_of(trilha_outbox *outbox, trilha_text tenant_id,
                                                trilha_text aggregate_type, trilha_text aggregate_key,
                                                trilha_outbox_lane_visit visit, void *user,
                                                trilha_error *error) TRILHA_MUST_USE;

/** One tenant's work for one destination. */
typedef struct trilha_outbox_tenant {
  size_t size; /**< set by the library */
  trilha_text tenant_id, destination;
  int64_t lanes, dead, leased;
  int64_t backlog; /**< messages from the heads on; an upper bound if an aggregate has several destinations */
} trilha_outbox_tenant;
typedef trilha_status (*trilha_outbox_tenant_visit)(void *user, const trilha_outbox_tenant *tenant);
/** Visits the tenants that have work, most lanes first. Reads every lane that has work. */
TRILHA_API trilha_status trilha_outbox_tenants(trilha_outbox *outbox, trilha_text tenant_id, int64_t limit,
                                               trilha_outbox_tenant_visit visit, void *user,
                                               trilha_error *error) TRILHA_MUST_USE;

/** An aggregate that has had messages. */
typedef struct trilha_outbox_aggregate {
  size_t size; /**< set by the library */
  trilha_text tenant_id, aggregate_type, aggregate_key;
  int64_t last_sequence;
} trilha_outbox_aggregate;
typedef trilha_status (*trilha_outbox_aggregate_visit)(void *user, const trilha_outbox_aggregate *aggregate);
/** Visits the aggregates that have this key, of any type, and of any tenant if `tenant_id` is absent. The cost grows
 * with the number of tenants and aggregate types, not with the aggregates or messages. */
TRILHA_API trilha_status trilha_outbox_aggregates(trilha_outbox *outbox, trilha_text tenant_id,
                                                  trilha_text aggregate_key, int64_t limit,
                                                  trilha_outbox_aggregate_visit visit, void *user,
                                                  trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_outbox_messages_filter {
  size_t size; /**< sizeof this struct */
  trilha_text tenant_id, aggregate_type, aggregate_key, message_type, correlation_id, destination;
  trilha_text id_prefix; /**< the start of the message id */
  trilha_text after;     /**< `ret_next` of the previous page; for one aggregate, any sequence in decimal */
  int64_t limit;
  trilha_text status;   /**< such as "DeadLettered": at `destination`, or without one at any */
  trilha_text from, to; /**< of `created_at`, inclusive: a timestamp, a date (midnight UTC), or a duration before now */
} trilha_outbox_messages_filter;
/** A message's status at one destination. */
typedef struct trilha_outbox_message_status {
  trilha_text destination, status;
} trilha_outbox_message_status;
typedef struct trilha_outbox_message_summary {
  size_t size; /**< set by the library */
  trilha_text message_id, tenant_id, aggregate_type, aggregate_key;
  int64_t aggregate_sequence;
  trilha_text message_type, correlation_id, created_at;
  const trilha_outbox_message_status *deliveries; /**< by destination */
  size_t delivery_count;
} trilha_outbox_message_summary;
typedef trilha_status (*trilha_outbox_summary_visit)(void *user, const trilha_outbox_message_summary *message);
/** Visits matching messages.
 *
 * With tenant, aggregate type and key, the order is that of the aggregate. Otherwise it is by id, descending, which is
 * newest first for the ids that Trilha generates; with a fixed `to`, the ids above that time come last. A call scans at
 * most TRILHA_OUTBOX_SCAN_MAX messages on either side of that time, so a page can be short or empty. Continue until
 * `ret_next` is "". Errors: USAGE (FILTER_INVALID), INVALID (PLACE_INVALID). */
TRILHA_API trilha_status trilha_outbox_messages(trilha_outbox *outbox, const trilha_outbox_messages_filter *filter,
                                                trilha_outbox_summary_visit visit, void *user,
                                                char ret_next[TRILHA_OUTBOX_CURSOR_SIZE],
                                                trilha_error *error) TRILHA_MUST_USE;

/** One action of an operator on a message or on the whole outbox. */
typedef struct trilha_outbox_trail_entry {
  size_t size; /**< set by the library */
  trilha_text at, action, user, reason;
  trilha_text message_id, destination, reconciliation; /**< of an action on a message; each may be absent */
  trilha_text subject; /**< of an action on the outbox: the worker, destination, path or table */
  int64_t rows;        /**< of a purge or an import; else -1 */
} trilha_outbox_trail_entry;
typedef trilha_status (*trilha_outbox_trail_visit)(void *user, const trilha_outbox_trail_entry *entry);
/** Visits what operators did to the outbox, or to one message, newest first. `after` is absent, or `ret_next` of the
 * previous page, which is "" at the end. INVALID (PLACE_INVALID). */
TRILHA_API trilha_status trilha_outbox_trail(trilha_outbox *outbox, trilha_text message_id, trilha_text after,
                                             int64_t limit, trilha_outbox_trail_visit visit, void *user,
                                             char ret_next[TRILHA_OUTBOX_CURSOR_SIZE],
                                             trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
