/* store/backfill: the steps in which a new destination gets the stored messages of its types.
 *
 * From the request until the end, no worker may lease the destination's lanes. So every older message is in its lane
 * before a newer one is sent. While the backfill runs, no message is purged.
 *
 *   requested  It begins once its routes exist.
 *   waiting    Only on PostgreSQL: transactions that were open at the beginning may still enqueue by earlier routes.
 *   reading    Each step reads a batch of messages in the order of their key. It sets the destination's bit in those of
 *              its types, and creates their lane or moves its head back. The cursor is in the same transaction.
 *   ended      The lanes are released. The record stays, so that it never repeats.
 *
 * Any process may do the steps. While one does, the others leave them to it, so that producers get their turns. */
#ifndef TRILHA_STORE_BACKFILL_H
#define TRILHA_STORE_BACKFILL_H

#include "store/outbox.h"
#include "trilha/backfill.h"

typedef struct trilha_backfill_step {
  char destination[64]; /* empty: no backfill is running */
  bool advanced, began, ended;
  bool is_others;   /* another process is doing the steps */
  int64_t pause_ms; /* before the next step */
  int64_t batch;    /* messages of the next step; 0 at first */
  int64_t least_ms; /* of its steps: the round trip and the commit, which no smaller batch shortens */
} trilha_backfill_step;

/* Does one step of the oldest running backfill. Pass the previous step again. */
trilha_status trilha_backfill_take_step(trilha_outbox_store *store, trilha_text worker, trilha_backfill_step *step,
                                        trilha_error *err) TRILHA_MUST_USE;

/* Visits a destination's backfill, or with an absent name all of them. */
trilha_status trilha_backfills_read(trilha_outbox_store *store, trilha_text destination,
                                    trilha_outbox_backfill_visit visit, void *user, trilha_error *err) TRILHA_MUST_USE;

#endif
