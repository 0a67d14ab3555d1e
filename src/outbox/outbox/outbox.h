/* outbox/outbox: an open outbox, and the checks of its street door. Room: outbox. Corridor header. */
#ifndef TRILHA_OUTBOX_OUTBOX_H
#define TRILHA_OUTBOX_OUTBOX_H

#include "store/outbox.h"
#include "trilha/outbox_browse.h"

struct trilha_outbox {
  trilha_outbox_store *store;
};

/* USAGE: `what` must not be NULL. */
trilha_status trilha_outbox_missing(trilha_error *error, const char *what);
/* INVALID (MESSAGE_ID_INVALID) unless a UUID. */
trilha_status trilha_outbox_read_id(trilha_text text, unsigned char id[16], trilha_error *error) TRILHA_MUST_USE;
/* USAGE (REASON_MISSING) unless both are there. */
trilha_status trilha_outbox_check_who(trilha_text user, trilha_text reason, trilha_error *error) TRILHA_MUST_USE;
/* The same for a repair, which also needs this release's migrations: see trilha_outbox_check_schema(). */
trilha_status trilha_outbox_check_repair(trilha_outbox *outbox, trilha_text user, trilha_text reason,
                                         trilha_error *error) TRILHA_MUST_USE;
/* INVALID (PATTERN_INVALID). */
trilha_status trilha_outbox_check_pattern(trilha_text pattern, trilha_error *error) TRILHA_MUST_USE;
trilha_status trilha_outbox_check_destination(trilha_text name, trilha_error *error) TRILHA_MUST_USE;
/* The arguments of a call in the caller's transaction. `arguments` is false when one of them is NULL. */
trilha_status trilha_outbox_check_call(const void *connection, const char *schema, bool schema_needed, bool arguments,
                                       trilha_error *error) TRILHA_MUST_USE;
/* Whether the event log has refused this lane head at every attempt, and so cannot have it. */
trilha_status trilha_outbox_was_refused(trilha_outbox *outbox, trilha_text destination, trilha_text message_id,
                                        bool *ret_refused, trilha_error *error) TRILHA_MUST_USE;
/* One page of the store's lanes, with their causes. The filter is checked; `before_us` is INT64_MAX for any time. */
trilha_status trilha_outbox_read_lanes(trilha_outbox *outbox, const trilha_outbox_lanes_filter *filter,
                                       int64_t before_us, trilha_text cause_id, trilha_outbox_lane_cause_visit visit,
                                       void *user, trilha_error *error) TRILHA_MUST_USE;
/* INVALID (MESSAGE_REFUSED). */
trilha_status trilha_outbox_check_inbox(const trilha_inbox_message *m, trilha_error *error) TRILHA_MUST_USE;

#endif
