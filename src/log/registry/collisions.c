/* registry/collisions: subjects without a kind share one set of ids in a tenant, so customer 17 and employee 17 are one
 * person. Rules of one kind with different forms make two subjects of one person. */
#include "registry/collisions.h"

#include "base/error.h"
#include "redaction/subjects.h"

typedef struct trilha_census_entry {
  struct trilha_census_entry *next;
  trilha_text tipo; /* absent: several types have this entry */
  trilha_text field, kind;
  trilha_subject_form form;
} entry;

typedef struct counting {
  trilha_subject_census *census;
  trilha_arena *arena;
  trilha_text tipo;
} counting;

static trilha_text last_token(trilha_text pointer) {
  const char *slash = memrchr(pointer.data, '/', pointer.size);
  return slash == NULL ? pointer : (trilha_text){slash, pointer.size - (size_t)(slash - pointer.data)};
}

static trilha_status count_rule(void *user, trilha_text pointer, const trilha_subject_ref *ref, trilha_error *err) {
  const counting *c = user;
  const trilha_text field = last_token(pointer), kind = ref->kind.data == NULL ? TRILHA_TEXT("") : ref->kind;
  for (entry *e = c->census->entries; e != NULL; e = e->next) {
    if (!trilha_text_equal(e->field, field) || !trilha_text_equal(e->kind, kind) || e->form != ref->form) continue;
    if (!trilha_text_equal(e->tipo, c->tipo)) e->tipo = (trilha_text){0};
    return TRILHA_OK;
  }
  entry *added = trilha_arena_alloc(c->arena, sizeof *added);
  if (added == NULL) return trilha_error_no_memory(err);
  *added = (entry){.next = c->census->entries,
                   .tipo = c->tipo,
                   .field = {trilha_arena_copy(c->arena, field), field.size},
                   .kind = {trilha_arena_copy(c->arena, kind), kind.size},
                   .form = ref->form};
  if (added->field.data == NULL || added->kind.data == NULL) return trilha_error_no_memory(err);
  c->census->entries = added;
  return TRILHA_OK;
}

static trilha_status take_census(trilha_registry_plan *plan, trilha_subject_census *census, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < plan->stored_count + plan->count; i++) {
    const trilha_type_row *row = i < plan->stored_count ? &plan->stored[i] : NULL;
    const trilha_type_version *given = row == NULL ? &plan->versions[i - plan->stored_count] : NULL;
    counting c = {census, plan->arena, row != NULL ? row->tipo : given->tipo};
    status = trilha_subject_rules_each(row != NULL ? row->schema : given->schema, count_rule, &c, err);
  }
  census->taken = true;
  return status;
}

/* NULL: nothing to warn of. */
static const char *reason_for(const trilha_explained_subject *s, trilha_text tipo, const entry *others) {
  const bool may_collide = s->ref.kind.size == 0 && !s->uuid;
  if (may_collide && s->numeric) return "subject_kind";
  for (const entry *e = others; e != NULL; e = e->next) {
    if (trilha_text_equal(e->tipo, tipo) || trilha_text_compare(e->kind, s->ref.kind) != 0) continue;
    const bool same_field = trilha_text_equal(e->field, last_token(s->pointer));
    if (may_collide && !same_field) return "subject_kind";
    if (e->form != s->ref.form && (same_field || s->ref.kind.size != 0)) return "subject_form";
  }
  return NULL;
}

trilha_status trilha_registry_warn_of_collisions(trilha_registry_plan *plan, trilha_subject_census *census,
                                                 trilha_text tipo, trilha_explanation *explanation, trilha_error *err) {
  trilha_warning **last = &explanation->warnings;
  const bool counts = census != NULL && !census->taken && explanation->subjects != NULL;
  const trilha_status status = counts ? take_census(plan, census, err) : TRILHA_OK;
  while (*last != NULL) last = &(*last)->next;
  for (const trilha_explained_subject *s = explanation->subjects; status == TRILHA_OK && s != NULL; s = s->next) {
    const char *reason = reason_for(s, tipo, census == NULL ? NULL : census->entries);
    if (reason == NULL) continue;
    if ((*last = trilha_arena_alloc(plan->arena, sizeof **last)) == NULL) return trilha_error_no_memory(err);
    **last = (trilha_warning){NULL, reason, s->pointer.data};
    last = &(*last)->next;
  }
  return status;
}
