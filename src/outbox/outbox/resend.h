/* outbox/resend: walking through an outbox by ranges of aggregates, for resends and comparisons. */
#ifndef TRILHA_OUTBOX_RESEND_H
#define TRILHA_OUTBOX_RESEND_H

#include "outbox/outbox.h"
#include "store/operator.h"

enum { TRILHA_RESEND_AGGREGATES = 500 }; /* of one range; SQLite's view outbox_resend_recent depends on it */

typedef struct trilha_aggregate_range {
  trilha_text destination;
  trilha_text message_id; /* only this message's aggregate; in lower case */
  bool lost;              /* skip aggregates without lost messages */
  int64_t low, high;      /* the ids above low, up to high; 0 at first */
  bool ended;
} trilha_aggregate_range;

/* Moves to the next range, or sets `ended`. NOT_FOUND (DESTINATION_UNKNOWN). */
trilha_status trilha_aggregate_range_next(trilha_outbox *outbox, trilha_aggregate_range *range,
                                          trilha_error *err) TRILHA_MUST_USE;

/* The same for a former name, which has no range once its number went to another destination. */
trilha_status trilha_former_range_next(trilha_outbox *outbox, trilha_aggregate_range *range,
                                       trilha_error *err) TRILHA_MUST_USE;

/* USAGE (RESEND_OPTIONS) unless `since` is an ISO-8601 time. A time before 1970 gives 0. */
trilha_status trilha_resend_read_since(trilha_text since, int64_t *ret_us, trilha_error *err) TRILHA_MUST_USE;

/* Reads the time before which a message is old. The window is the shorter of the outbox's and the caller's (0: none),
 * or the default without either. A message is also old if a purge of this schema's inbox has gone past its time. */
trilha_status trilha_resend_old_before(trilha_outbox *outbox, int64_t retry_ms, int64_t *ret_us,
                                       trilha_error *err) TRILHA_MUST_USE;
/* Returns CONFLICT (MESSAGE_TOO_OLD). */
trilha_status trilha_resend_refuse_old(int64_t count, trilha_error *err);

#endif
