/* person/attribute: decides whose data the payload of an outbox message is. */
#include "person/person_internal.h"
#include "redaction/subjects.h"

static void free_document(void *document) {
  trilha_json_document_free(document);
}

trilha_status trilha_person_parse(trilha_arena *arena, trilha_text text, const trilha_json_value **ret_root,
                                  trilha_error *err) {
  trilha_json_document *document = NULL;
  const trilha_status status = trilha_json_parse(text, &TRILHA_JSON_LIMITS, &document, NULL, NULL);
  if (status != TRILHA_OK) return status == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : TRILHA_OK;
  if (!trilha_arena_take_in(arena, document, free_document)) {
    trilha_json_document_free(document);
    return trilha_error_no_memory(err);
  }
  *ret_root = document->values;
  return TRILHA_OK;
}

static trilha_status add_rules(void *user, const trilha_type_row *row, trilha_error *err) {
  trilha_person *p = user;
  trilha_person_rules r = {{trilha_arena_copy(&p->arena, row->tipo), row->tipo.size}, NULL};
  if (r.tipo.data == NULL) return trilha_error_no_memory(err);
  if (row->schema.data == NULL) return TRILHA_OK;
  const trilha_status status = trilha_person_parse(&p->arena, row->schema, &r.schema, err);
  if (status != TRILHA_OK || r.schema == NULL || !trilha_redaction_has_subjects(r.schema)) return status;
  trilha_buffer_append(&p->rules, &r, sizeof r);
  return trilha_buffer_check(&p->rules, err);
}

trilha_status trilha_person_load_rules(trilha_person *p, trilha_error *err) {
  trilha_store *log = p->parts->log;
  return log->op->types_list(log, (trilha_text){0}, trilha_deadline_in_ms(TRILHA_STATEMENT_MS), add_rules, p, err);
}

trilha_status trilha_person_attribute(const trilha_person *p, const trilha_enqueued_content *content,
                                      trilha_attribution *a, trilha_error *err) {
  const trilha_person_rules *all = TRILHA_PERSON_ITEMS(const trilha_person_rules, &p->rules);
  const size_t count = TRILHA_PERSON_COUNT(trilha_person_rules, &p->rules);
  const trilha_publication *publication = &content->publication;
  trilha_bus *bus = p->parts->bus;
  trilha_error own = {0};
  size_t i = 0;
  trilha_status status = trilha_bus_erased_subjects(bus, content, &a->subjects, err);
  while (i < count && !trilha_text_equal(all[i].tipo, publication->tipo)) i++;
  if (status != TRILHA_OK || a->subjects.size != 0 || i == count) return status;
  status = trilha_bus_payload_subjects(bus, content, &a->subjects, &own);
  if (status != TRILHA_OK && status != TRILHA_INVALID && status != TRILHA_LIMIT) return trilha_error_copy(err, &own);
  if (status == TRILHA_OK) return TRILHA_OK;
  /* The payload does not fit its version, or that is not registered. The type's rules still say where subjects are. */
  a->refused = true;
  for (status = TRILHA_OK; status == TRILHA_OK && i < count; i++)
    if (trilha_text_equal(all[i].tipo, publication->tipo))
      status = trilha_sealer_named_subjects(trilha_bus_sealer(bus), publication->tenant_id, all[i].schema,
                                            content->root, &a->subjects, err);
  return status;
}
