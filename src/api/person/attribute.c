/* person/attribute: decides whose data the payload of an outbox message is. */
#include <strings.h>

#include "person/person_internal.h"
#include "redaction/subjects.h"

/* A registered version that names subjects. */
typedef struct rules {
  trilha_text tipo;
  const trilha_json_value *schema;
} rules;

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
  rules r = {{trilha_arena_copy(&p->arena, row->tipo), row->tipo.size}, NULL};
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
  const rules *all = TRILHA_PERSON_ITEMS(const rules, &p->rules);
  const size_t count = TRILHA_PERSON_COUNT(rules, &p->rules);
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

static bool names_an_id(const trilha_json_value *key) {
  return key->type == TRILHA_JSON_STRING && key->size >= 2 && strncasecmp(key->u.text + key->size - 2, "id", 2) == 0;
}

/* Any amount may equal a numeric subject, so a number counts only under a name that ends in "id". */
static bool may_name_a_subject(const trilha_json_value *value) {
  return value->type == TRILHA_JSON_STRING || (value->type == TRILHA_JSON_NUMBER && names_an_id(value - 1));
}

bool trilha_person_is_mentioned(const trilha_person *p, const trilha_json_value *root) {
  const trilha_text subject = p->request->subject;
  for (const trilha_json_value *at = root + 1, *end = trilha_json_next(root); at < end; at++)
    if (may_name_a_subject(at) && at->size == subject.size && strncasecmp(at->u.text, subject.data, subject.size) == 0)
      return true;
  return false;
}

/* In a payload that does not parse, any part may be the value. Those of one size are adjacent in the list. */
static trilha_status search_bytes(trilha_sealer *sealer, trilha_text payload, trilha_mention_search *search,
                                  trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0, size = 0; i < trilha_targets_mention_count(search->targets); i++) {
    if (trilha_targets_mention_at(search->targets, i).value_size == size) continue;
    size = trilha_targets_mention_at(search->targets, i).value_size;
    for (size_t at = 0; status == TRILHA_OK && !search->found && at + size <= payload.size; at++)
      status = trilha_mention_search_try(sealer, search, (trilha_text){payload.data + at, size}, err);
  }
  return status;
}

trilha_status trilha_person_find_erased_mention(const trilha_person *p, const trilha_enqueued_content *content,
                                                trilha_text aggregate_key, trilha_mention_search *search,
                                                trilha_error *err) {
  trilha_sealer *sealer = trilha_bus_sealer(p->parts->bus);
  const trilha_json_value *root = content->root;
  if (trilha_targets_mention_count(search->targets) == 0) return TRILHA_OK;
  trilha_status status = trilha_mention_search_try(sealer, search, aggregate_key, err);
  if (root == NULL)
    return status == TRILHA_OK ? search_bytes(sealer, content->publication.payload, search, err) : status;
  for (const trilha_json_value *at = root + 1; status == TRILHA_OK && at < trilha_json_next(root); at++)
    if (may_name_a_subject(at))
      status = trilha_mention_search_try(sealer, search, (trilha_text){at->u.text, at->size}, err);
  return status;
}
