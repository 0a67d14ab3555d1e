/* policy/batching: when a worker postpones its settlements and claims, so that each carries many lanes.
 *
 * Handlers finish one by one. While a long queue waits for them, replacing each finished lane at once would cost the
 * database three statements for a few lanes, and start no handler sooner (docs/adr/0027).
 *
 * It does no I/O and reads no clock. Times are monotonic. One thread owns it. */
#ifndef TRILHA_POLICY_BATCHING_H
#define TRILHA_POLICY_BATCHING_H

#include "policy/schedule.h"

enum { TRILHA_BATCHING_MS = 100 }; /* after a settlement, the longest that anything is postponed */

/* Starts zeroed. The members are private. */
typedef struct trilha_batching {
  int64_t until_ns;
  bool has_claimed; /* since the last settlement */
  bool has_several_tenants;
  char first_tenant[TRILHA_CLAIM_SCHEDULE_TENANT_SIZE];
} trilha_batching;

/* The lanes of one tenant. */
typedef struct trilha_handler_queue {
  size_t share;      /* the most that it may have under lease */
  size_t unfinished; /* given to the handlers */
  size_t queued;     /* of those, the ones whose handlers have not started */
  bool is_urgent;    /* a finished lane has failed, has more messages or is another tenant's; or no lane is free */
} trilha_handler_queue;

typedef enum trilha_postponed {
  TRILHA_POSTPONE_NOTHING,
  TRILHA_POSTPONE_SETTLEMENT,
  TRILHA_POSTPONE_BOTH /* the claim too */
} trilha_postponed;

trilha_postponed trilha_batching_decide(const trilha_batching *batching, trilha_handler_queue queue, int64_t now_ns);
void trilha_batching_note_settlement(trilha_batching *batching, int64_t now_ns);
void trilha_batching_note_claim(trilha_batching *batching);
/* Call it for each leased lane. */
void trilha_batching_note_tenant(trilha_batching *batching, trilha_text tenant);

#endif
