/* view/outbox: JSON members of the records of an outbox and its inbox; never a payload.
 *
 * Each function adds members to an open object (view/object.h). The CLI and the HTTP API both show them. */
#ifndef TRILHA_VIEW_OUTBOX_H
#define TRILHA_VIEW_OUTBOX_H

#include "trilha/inspect.h"
#include "trilha/outbox.h"
#include "view/object.h"
#include "view/quota_holders.h"

/* `holders` may cover all destinations; only those of this one are shown. */
void trilha_view_standing(trilha_buffer *out, const trilha_outbox_standing *standing,
                          const trilha_quota_holders *holders);
void trilha_view_lane(trilha_buffer *out, const trilha_outbox_lane *lane);
/* The part of an entry that is the same for every destination. */
void trilha_view_message(trilha_buffer *out, const trilha_outbox_entry *entry);
/* The part of an entry that belongs to one destination. */
void trilha_view_delivery(trilha_buffer *out, const trilha_outbox_entry *entry);
void trilha_view_revision(trilha_buffer *out, const trilha_outbox_revision *revision);
void trilha_view_receipt(trilha_buffer *out, const trilha_outbox_receipt *receipt);
void trilha_view_worker(trilha_buffer *out, const trilha_outbox_worker *worker);
void trilha_view_declared_handler(trilha_buffer *out, const trilha_declared_handler *handler);
/* The result of a bulk retry or discard. `count` repeats `done`. */
void trilha_view_tally(trilha_buffer *out, const trilha_outbox_tally *tally, bool dry_run);
void trilha_view_corrected(trilha_buffer *out, const trilha_outbox_corrected *corrected, bool dry_run);
void trilha_view_inbox_entry(trilha_buffer *out, const trilha_inbox_entry *entry);
void trilha_view_inbox_conflict(trilha_buffer *out, const trilha_inbox_conflict *conflict);

#endif
