/* view/log: JSON members of the records of the event log and its consumers.
 *
 * Each function adds members to an open object (view/object.h). The CLI and the HTTP API both show them. */
#ifndef TRILHA_VIEW_LOG_H
#define TRILHA_VIEW_LOG_H

#include "trilha/audit.h"
#include "trilha/delivery.h"
#include "trilha/trilha.h"
#include "view/object.h"

/* Writes a whole event, as a value or an array item, to the trilha_buffer `out`. It has the form of a visitor, and a
 * failure also fails the buffer. */
trilha_status trilha_view_event(void *out, const trilha_event *event, trilha_error *error);
/* Closes the list of a page's events. A page by offset has a total; a keyset page has a cursor, and counts nothing. */
void trilha_view_close_page(trilha_buffer *out, const trilha_events_page *page, bool keyset);
void trilha_view_type(trilha_buffer *out, const trilha_registered_type *type);
void trilha_view_consumer(trilha_buffer *out, const trilha_consumer_state *state);
void trilha_view_dead_letter(trilha_buffer *out, const trilha_dead_letter *dead_letter);
void trilha_view_dead_letter_stats(trilha_buffer *out, const trilha_dead_letter_statistics *stats);
/* `falhas` and `motivo` repeat `failed` and `reason`; `motivo` is left out where `reason` is null. */
void trilha_view_reprocessed(trilha_buffer *out, const trilha_reprocessed *result);
void trilha_view_audit_record(trilha_buffer *out, const trilha_audit_record *record);
/* The reason for a mapping is no part of this record: the HTTP API must not show it. */
void trilha_view_error_code(trilha_buffer *out, const char *code, unsigned status, const char *rule);

#endif
