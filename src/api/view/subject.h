/* view/subject: the records of trilha/subject.h. Room: view. Each function adds members to an open object. */
#ifndef TRILHA_VIEW_SUBJECT_H
#define TRILHA_VIEW_SUBJECT_H

#include "trilha/subject.h"
#include "view/object.h"

void trilha_view_sealed_grant(trilha_buffer *out, const trilha_sealed_grant *grant);
void trilha_view_erasure(trilha_buffer *out, const trilha_erasure *erasure, bool dry_run);
/* `event_json` is the event as trilha_event_to_json() writes it. */
void trilha_view_erasures(trilha_buffer *out, const trilha_erasure *erasure, bool dry_run);
void trilha_view_subject_event(trilha_buffer *out, const trilha_subject_event *found, trilha_text event_json);
void trilha_view_subject_keys(trilha_buffer *out, const trilha_subject_keys_state *state);

#endif
