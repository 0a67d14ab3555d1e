/* view/subject: the records of trilha/subject.h. Each function adds members to an open object. */
#ifndef TRILHA_VIEW_SUBJECT_H
#define TRILHA_VIEW_SUBJECT_H

#include "trilha/subject_data.h"
#include "view/object.h"

void trilha_view_sealed_grant(trilha_buffer *out, const trilha_sealed_grant *grant);
void trilha_view_erasure(trilha_buffer *out, const trilha_erasure *erasure, bool dry_run);
void trilha_view_erasures(trilha_buffer *out, const trilha_erasure *erasure, bool dry_run);
void trilha_view_subject_keys(trilha_buffer *out, const trilha_subject_keys_state *state);

typedef struct trilha_view_subject_call {
  trilha *handle;
  trilha_subject_request request;
  trilha_subject_scope scope; /* its visitor is not used */
  bool erases;
  bool hides_causes; /* an unreached record gets its code without its text, which may name hosts and paths */
  bool lacks_outbox; /* the scope leaves one out, so the result is not complete */
} trilha_view_subject_call;
/* Runs the search or erasure, and writes one whole object: after OK, and also after SUBJECT_INCOMPLETE. `error` must
 * not be NULL. */
trilha_status trilha_view_subject_result(trilha_buffer *out, const trilha_view_subject_call *call,
                                         trilha_error *error) TRILHA_MUST_USE;

#endif
