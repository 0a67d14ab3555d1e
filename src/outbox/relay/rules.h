/* relay/rules: what holds at one destination. limits.c derives it, and it is constant while the relay runs. */
#ifndef TRILHA_RELAY_RULES_H
#define TRILHA_RELAY_RULES_H

#include "policy/policy.h"
#include "store/outbox.h"
#include "trilha/limits.h"

typedef struct trilha_relay_rules {
  int64_t timeout_ms, lease_ms; /* the longest limit of its handlers, and a lease that covers it */
  trilha_policy policy;
  int64_t crashes_max;
  bool keeps_backoff;    /* its retries are configured */
  int64_t max_in_flight; /* of all workers; 0: no limit */
  size_t first_of_name;  /* the first transport with which it shares its limits, or itself */
  trilha_limits own;     /* what its handlers have set */
  trilha_buffer json;    /* of `own`; empty if they set nothing */
  trilha_claim_limits claim;
} trilha_relay_rules;

#endif
