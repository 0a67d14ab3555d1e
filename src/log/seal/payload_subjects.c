/* seal/payload_subjects: lists the subjects of an envelope, and those that a payload names. */
#include "seal/find.h"
#include "seal/seal_internal.h"

trilha_status trilha_payload_subjects_add(trilha_buffer *subjects, const trilha_key_name *name, trilha_text pointers,
                                          bool erased, trilha_arena *arena, trilha_error *err) {
  trilha_payload_subject subject = {.erased = erased};
  memcpy(subject.id, name->subject, sizeof subject.id);
  if (pointers.size != 0) subject.pointers = (trilha_text){trilha_arena_copy(arena, pointers), pointers.size};
  if (pointers.size != 0 && subject.pointers.data == NULL) return trilha_error_no_memory(err);
  trilha_buffer_append(subjects, &subject, sizeof subject);
  return trilha_buffer_check(subjects, err);
}

trilha_status trilha_sealed_subjects(trilha_sealer *sealer, trilha_text sealed, trilha_event *event,
                                     trilha_arena *arena, trilha_buffer *subjects, trilha_error *err) {
  TRILHA_SEAL_SCRATCH_SCOPED scratch = {0};
  trilha_envelope_cursor cursor;
  trilha_status status = trilha_sealed_read_begin(&scratch, sealed, &cursor, err);
  while (status == TRILHA_OK && cursor.done < cursor.count) {
    trilha_section section;
    trilha_section_state state = TRILHA_SECTION_OPEN;
    status = trilha_sealed_read(&cursor, &section, err);
    if (status == TRILHA_OK && event != NULL)
      status = trilha_section_open(sealer, &cursor, event, &section, &state, err);
    if (status == TRILHA_OK)
      status = trilha_payload_subjects_add(subjects, &section.key, section.pointers, state == TRILHA_SECTION_ERASED,
                                           arena, err);
  }
  if (status != TRILHA_OK || event == NULL || scratch.values.size == 0) return status;
  status = trilha_sealed_merge(&scratch, (trilha_text){event->payload, event->payload_size}, err);
  if (status != TRILHA_OK) return status;
  event->payload = trilha_arena_copy(arena, trilha_buffer_text(&scratch.text));
  event->payload_size = scratch.text.size;
  return event->payload == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
}

typedef struct naming {
  trilha_sealer *sealer;
  trilha_text tenant_id;
  trilha_buffer *subjects;
} naming;

static trilha_status add_named(void *user, const trilha_subject_ref *subject, trilha_error *err) {
  TRILHA_BUFFER_SCOPED spelled = {0};
  const naming *n = user;
  trilha_key_name name;
  trilha_status status = trilha_subject_spell(n->tenant_id, subject, &spelled, NULL);
  if (status != TRILHA_OK) return status == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : TRILHA_OK;
  status = trilha_keys_subject(n->sealer, trilha_buffer_text(&spelled), false, &name, err);
  return status == TRILHA_OK ? trilha_payload_subjects_add(n->subjects, &name, (trilha_text){0}, false, NULL, err)
                             : status;
}

trilha_status trilha_sealer_named_subjects(trilha_sealer *sealer, trilha_text tenant_id,
                                           const trilha_json_value *schema, const trilha_json_value *payload,
                                           trilha_buffer *subjects, trilha_error *err) {
  naming n = {sealer, tenant_id, subjects};
  return trilha_redaction_named_subjects(schema, payload, add_named, &n, err);
}
