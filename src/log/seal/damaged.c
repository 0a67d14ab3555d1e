/* seal/damaged: keeps a request for 17.5 from reaching person 175. */
#include "redaction/damaged_id.h"
#include "seal/find.h"
#include "seal/seal_internal.h"

typedef struct spelling {
  trilha_text id;
  bool published;
} spelling;

static trilha_status find_spelling(void *user, const trilha_subject_event *found, bool shared, trilha_error *err) {
  spelling *s = user;
  s->published |= trilha_id_is_spelled_in(s->id, (trilha_text){found->event->payload, found->event->payload_size});
  return s->published ? TRILHA_CANCELLED : TRILHA_OK;
}

static trilha_status note_sealed(void *is_sealed, const trilha_subject_match *match) {
  *(bool *)is_sealed = match->state == TRILHA_SUBJECT_SEALED;
  return TRILHA_OK;
}

/* A key does not keep its subject's spelling, so this reads the log up to the first event that has it. */
static trilha_status check_one(trilha_sealer *sealer, const trilha_subject_request *request, trilha_error *err) {
  TRILHA_BUFFER_SCOPED kinds = {0};
  bool is_sealed = false;
  if (!trilha_id_looks_damaged(request->subject)) return TRILHA_OK;
  trilha_status status = trilha_sealer_kinds(sealer, &kinds, err);
  if (status == TRILHA_OK && trilha_forms_drop_punctuation(trilha_subject_kinds_forms(&kinds, request->kind)))
    status = trilha_sealer_match(sealer, request, false, note_sealed, &is_sealed, err);
  if (status != TRILHA_OK || !is_sealed) return status;
  trilha_targets targets = {0};
  spelling s = {.id = request->subject};
  trilha_event_search search = {.targets = &targets, .with_values = true, .visit = find_spelling, .user = &s};
  trilha_error own = {0};
  status = trilha_targets_of(sealer, request, false, &targets, &own);
  if (status == TRILHA_OK) status = trilha_sealer_search(sealer, &search, &own);
  trilha_buffer_done(&targets.items);
  if (s.published) return TRILHA_OK;
  if (status != TRILHA_OK) return trilha_error_copy(err, &own);
  return trilha_error_set(err, TRILHA_INVALID, "SUBJECT_AMBIGUOUS",
                          "the id looks damaged: no event spells it so, and its form drops punctuation, which reads "
                          "17.5 as 175. If it is the right "
                          "person, give only the id's digits, or erase with --force");
}

trilha_status trilha_sealer_refuse_damaged(trilha_sealer *sealer, const trilha_subject_request *request,
                                           trilha_error *err) {
  if (request->force) return TRILHA_OK;
  if (request->subject_count == 0) return check_one(sealer, request, err);
  trilha_subject_request one = *request;
  trilha_status status = TRILHA_OK;
  one.subject_count = 0;
  for (size_t i = 0; status == TRILHA_OK && i < request->subject_count; i++) {
    one.subject = request->subjects[i];
    status = check_one(sealer, &one, err);
    if (status != TRILHA_OK) trilha_error_while(err, "checking subject %zu of the list", i + 1);
  }
  return status;
}
