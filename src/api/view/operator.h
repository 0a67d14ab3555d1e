/* view/operator: JSON members of the records of trilha/browse.h, trilha/outbox_browse.h and trilha/pause.h.
 *
 * Each function adds members to an open object (view/object.h). */
#ifndef TRILHA_VIEW_OPERATOR_H
#define TRILHA_VIEW_OPERATOR_H

#include "trilha/browse.h"
#include "trilha/outbox_browse.h"
#include "trilha/pause.h"
#include "view/object.h"

void trilha_view_dead_letter_group(trilha_buffer *out, const trilha_dead_letter_group *group);
void trilha_view_retried(trilha_buffer *out, const trilha_dead_letters_retried *retried, bool dry_run);
void trilha_view_handler(trilha_buffer *out, const trilha_handler_guarantee *handler);
void trilha_view_pause_change(trilha_buffer *out, trilha_text name, bool paused, bool changed);
void trilha_view_cursor_move(trilha_buffer *out, trilha_text colonia, trilha_text tipo, int64_t after,
                             const trilha_cursor_preview *preview, bool dry_run);
void trilha_view_route(trilha_buffer *out, trilha_text type_pattern, trilha_text destination);
void trilha_view_destination(trilha_buffer *out, const trilha_outbox_destination *destination);
void trilha_view_attempt(trilha_buffer *out, const trilha_outbox_attempt *attempt);
void trilha_view_blocked_group(trilha_buffer *out, const trilha_outbox_blocked_group *group);
/* A negative quota is unknown. */
void trilha_view_tenant(trilha_buffer *out, const trilha_outbox_tenant *tenant, int64_t quota);
void trilha_view_message_summary(trilha_buffer *out, const trilha_outbox_message_summary *message);
void trilha_view_trail_entry(trilha_buffer *out, const trilha_outbox_trail_entry *entry);

#endif
