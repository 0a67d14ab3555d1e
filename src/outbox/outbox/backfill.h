/* outbox/backfill: decides which handlers start from the past. store/backfill.h describes the backfill itself. */
#ifndef TRILHA_OUTBOX_BACKFILL_H
#define TRILHA_OUTBOX_BACKFILL_H

#include "outbox/declare.h"

/* USAGE (BACKFILL_FROM_INVALID) unless `from` is "start" or an ISO-8601 time that is not in the future. */
trilha_status trilha_backfill_read_from(trilha_text from, int64_t *ret_us, trilha_error *err) TRILHA_MUST_USE;

/* Requests a backfill for each new handler that has `from`, and sets `past` in its placement. Call it before the routes
 * are added, so that no worker sends a newer message first. CONFLICT (BACKFILL_REFUSED) changes nothing. */
trilha_status trilha_backfill_declare(trilha_outbox *outbox, const trilha_declaration *declaration,
                                      trilha_placement *placements, trilha_error *err) TRILHA_MUST_USE;

#endif
