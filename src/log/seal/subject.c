/* seal/subject: reports the events that are about data subjects. */
#include "seal/find.h"
#include "seal/seal_internal.h"

trilha_status trilha_subject_not_found(const trilha_subject_request *request, trilha_error *err) {
  return trilha_error_set(err, TRILHA_NOT_FOUND, "SUBJECT_NOT_FOUND",
                          "nothing was sealed for this subject %s: spell it as in the payloads, and give the tenant of "
                          "its events and the kind (categoria) of its rules",
                          request->tenant_id.data == NULL ? "without a tenant" : "in this tenant");
}

/* --- the report -------------------------------------------------------------------------------------------- */

typedef struct report {
  trilha_sealer *sealer;
  trilha_event_search *search;
  trilha_sealed_page page;
  trilha_seal_scratch scratch;
  trilha_buffer pointers;
} report;

/* Opens only this subject's section, so that an export holds nobody else's sealed values. */
static trilha_status report_section(report *r, const trilha_envelope_cursor *cursor, const trilha_event *stored,
                                    const trilha_section *section, trilha_error *err) {
  static const char *const names[] = {[TRILHA_SECTION_OPEN] = "sealed",
                                      [TRILHA_SECTION_EXPIRED] = "expired",
                                      [TRILHA_SECTION_ERASED] = "erased",
                                      [TRILHA_SECTION_LOST] = "unreadable"};
  trilha_event event = *stored;
  trilha_section_state state = TRILHA_SECTION_OPEN;
  trilha_error own = {0};
  trilha_buffer_clear(&r->scratch.values);
  trilha_status status = trilha_section_open(r->sealer, cursor, stored, section, &state, &own);
  if (status == TRILHA_OK && r->search->with_values && r->scratch.values.size != 0) {
    status = trilha_sealed_merge(&r->scratch, (trilha_text){stored->payload, stored->payload_size}, &own);
    if (status == TRILHA_OK) {
      event.payload = r->scratch.text.data;
      event.payload_size = r->scratch.text.size;
      if (cursor->lossless && cursor->count == 1) event.payload_estado = TRILHA_PAYLOAD_COMPLETO;
    }
  }
  if (status != TRILHA_OK && !trilha_is_event_fault(&own)) return trilha_error_copy(err, &own);
  if (status == TRILHA_OK && state == TRILHA_SECTION_ERASED) event.payload_estado = TRILHA_PAYLOAD_APAGADO;
  trilha_buffer_clear(&r->pointers);
  for (size_t at = 0; at < section->pointers.size;) {
    const char *pointer = section->pointers.data + at;
    trilha_buffer_append(&r->pointers, (const void *)&pointer, sizeof pointer);
    at += strlen(pointer) + 1;
  }
  if (r->pointers.failed != TRILHA_OK) return trilha_buffer_check(&r->pointers, err);
  const trilha_subject_event found = {.event = &event,
                                      .state = status == TRILHA_OK ? names[state] : "unreadable",
                                      .pointers = (const char *const *)(void *)r->pointers.data,
                                      .pointer_count = r->pointers.size / sizeof(const char *)};
  return r->search->visit(r->search->user, &found, cursor->count > 1, err);
}

static bool is_tombstone_of(const trilha_targets *targets, const trilha_event *event) {
  if (targets->subject_id[0] == '\0' || strcmp(event->tipo, TRILHA_TOMBSTONE_TYPE) != 0) return false;
  for (size_t i = 0; i < TRILHA_ITEM_COUNT(trilha_target, &targets->items); i++) {
    char id[TRILHA_SUBJECT_ID_SIZE];
    trilha_hex(TRILHA_ITEMS(const trilha_target, &targets->items)[i].id, TRILHA_SUBJECT_ID_BYTES, id);
    if (strstr(event->payload, id) != NULL) return true;
  }
  return false;
}

static trilha_status report_event(void *user, const trilha_event *event, trilha_error *err) {
  report *r = user;
  trilha_event_search *search = r->search;
  trilha_envelope_cursor cursor;
  trilha_section section;
  search->saw_tenant |= event->tenant_id != NULL;
  if (r->page.current.data == NULL) return TRILHA_OK;
  if (is_tombstone_of(search->targets, event)) {
    const trilha_subject_event found = {.event = event, .state = "tombstone"};
    return search->visit(search->user, &found, false, err);
  }
  trilha_status status = trilha_sealed_read_begin(&r->scratch, r->page.current, &cursor, NULL);
  while (status == TRILHA_OK && cursor.done < cursor.count) {
    status = trilha_sealed_read(&cursor, &section, NULL);
    if (status != TRILHA_OK || trilha_targets_find(search->targets, section.key.subject) == NULL) continue;
    status = report_section(r, &cursor, event, &section, err);
    if (status != TRILHA_OK) return status;
  }
  /* A malformed envelope names no subject, and must not block everybody's report. */
  return status == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : TRILHA_OK;
}

trilha_status trilha_sealer_search(trilha_sealer *sealer, trilha_event_search *search, trilha_error *err) {
  const trilha_stream_options everything = {0};
  report r = {.sealer = sealer, .search = search};
  const trilha_status status =
      trilha_eventlog_stream_sealed(sealer->parts.eventlog, &everything, report_event, &r, &r.page, NULL, err);
  trilha_seal_scratch_done(&r.scratch);
  trilha_buffer_done(&r.pointers);
  return status;
}

trilha_status trilha_targets_audit(trilha_sealer *sealer, const trilha_subject_request *request,
                                   const trilha_targets *targets, trilha_error *err) {
  const trilha_audit_pair pairs[] = {{"reason", request->reason}, {"tenant_id", request->tenant_id}};
  const trilha_audit_entry entry = {
      .entity = TRILHA_TEXT("subject"),
      .entity_id = trilha_text_of(targets->subject_id),
      .change_type = TRILHA_TEXT("Accessed"),
      .action = trilha_text_of(request->with_values ? "trilha.subject.exported" : "trilha.subject.reported"),
      .user = request->user,
      .pairs = pairs,
      .pair_count = sizeof pairs / sizeof pairs[0]};
  return trilha_sealer_audit(sealer, &entry, err);
}
