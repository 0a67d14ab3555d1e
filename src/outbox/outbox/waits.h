/* outbox/waits: gives each waiting lane one reason, by the list of trilha/wait.h. Module header.
 *
 * Every interface takes the reason from here. It depends on the other lanes, so they are all read first. */
#ifndef TRILHA_OUTBOX_WAITS_H
#define TRILHA_OUTBOX_WAITS_H

#include "base/arena.h"
#include "outbox/outbox.h"
#include "store/operator.h"

enum { TRILHA_WAITS_HEADS_MAX = 10000 }; /* failed lanes with one code whose causes are read, unless a user asks */

/* The lanes of one tenant that share their facts. */
typedef struct trilha_wait {
  trilha_sql_waits_row facts;
  trilha_wait_reason reason;
} trilha_wait;

/* Zero-initialised it is empty. */
typedef struct trilha_waits {
  trilha_arena texts;
  trilha_buffer rows; /* of trilha_wait */
} trilha_waits;

/* With `tenant`, only that one's rows are complete, and the others just serve to find its reasons. `heads_max` is that
 * of trilha_outbox_blocked_filter. */
trilha_status trilha_waits_read(trilha_outbox *outbox, trilha_text tenant, int64_t heads_max, trilha_waits *waits,
                                trilha_error *error) TRILHA_MUST_USE;
void trilha_waits_done(trilha_waits *waits);

/* TRILHA_WAIT_NONE also for a lane that has changed since they were read. */
trilha_wait_reason trilha_waits_reason_of(const trilha_waits *waits, const trilha_outbox_lane *lane);

static inline bool trilha_wait_is_outage(trilha_wait_reason reason) {
  return reason == TRILHA_WAIT_OUTAGE || reason == TRILHA_WAIT_TENANT_OUTAGE;
}

#endif
