/* doctor/outage: tells an outage from bugs among the failures behind an open circuit breaker.
 *
 * A breaker opens when nothing is accepted, which two bad messages in an idle application bring about too. So each
 * exception stays a cause of its own, unless it says that something cannot be reached, or many messages fail and all
 * with this one. */
#ifndef TRILHA_DOCTOR_OUTAGE_H
#define TRILHA_DOCTOR_OUTAGE_H

#include "trilha/outbox_browse.h"

/* The groups of trilha_outbox_blocked() by cause. Each has a `cause`. */
typedef struct trilha_blocked_groups {
  trilha_outbox_blocked_group *items;
  size_t count;
} trilha_blocked_groups;

/* Whether the group's lanes are retried after one exception of a handler. */
bool trilha_group_is_thrown(const trilha_outbox_blocked_group *group);
/* Whether a breaker holds its lanes. */
bool trilha_group_is_outage(const trilha_outbox_blocked_group *group);

/* Moves the lanes of the exceptions that belong to an outage into the destination's group BREAKER_OPEN, and leaves
 * their groups with no lanes. That group keeps a cause only if it has no other failure. Call it for each open breaker,
 * with `tenant` absent for a destination's. */
void trilha_outage_gather(trilha_blocked_groups groups, trilha_text destination, trilha_text tenant);

#endif
