/* doctor/failed_heads: an example for each finding about failing or dead lanes, with the number of its failed calls.
 *
 * A lane's own count leaves out the failures during an outage, so the number comes from the message's history. */
#ifndef TRILHA_DOCTOR_FAILED_HEADS_H
#define TRILHA_DOCTOR_FAILED_HEADS_H

#include "base/arena.h"
#include "doctor/check.h"

enum { TRILHA_FAILED_HEADS_KEPT = 10 };

typedef struct trilha_failed_head {
  trilha_text destination, tenant, code, message_id;
  int64_t failures;
} trilha_failed_head;

typedef struct trilha_failed_heads {
  trilha_arena *arena; /* borrowed; holds the texts */
  trilha_failed_head items[TRILHA_FAILED_HEADS_KEPT];
  size_t count;
} trilha_failed_heads;

/* Call it before the visits that report, which cannot ask the database. After an error there are fewer examples. */
void trilha_failed_heads_read(trilha_failed_heads *heads, trilha_outbox *outbox, const char *lane_status,
                              trilha_arena *arena);
/* Adds an example that matches d->about to the next finding, if there is one. */
void trilha_failed_heads_cite(const trilha_failed_heads *heads, trilha_doctor *d);

#endif
