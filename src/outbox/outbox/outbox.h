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
/* *ret_id stays as it is if there is no such aggregate. */
trilha_status trilha_outbox_find_aggregate(trilha_outbox *outbox, trilha_text tenant, trilha_text type, trilha_text key,
                                           int64_t *ret_id, trilha_error *error) TRILHA_MUST_USE;
/* A status for trilha_outbox_lanes(): the dead lanes, and the failed ones that at most a breaker holds. failed_before
 * then applies only to the dead ones, because the others keep failing. */
#define TRILHA_LANES_RETRIABLE "Retriable"
enum { TRILHA_OUTBOX_NOTICE_SIZE = 128 };
/* Returns a stored error text for its reader. The notice that stands for a hidden text gets the command that reveals
 * it, and is then in `out`. Every error_text of a public record passes through here. */
trilha_text trilha_outbox_advise_on_hidden(trilha_text stored, char out[TRILHA_OUTBOX_NOTICE_SIZE]);
/* INVALID (MESSAGE_REFUSED). */
trilha_status trilha_outbox_check_inbox(const trilha_inbox_message *m, trilha_error *error) TRILHA_MUST_USE;

#endif
