/* registry/collisions: subjects without a kind share one set of ids in a tenant, so customer 17 and employee 17 are one
 * person. Rules of one kind with different forms make two subjects of one person.
 *
 * Only the names of its fields say who a subject without a kind is. */
#include "registry/collisions.h"

#include "base/error.h"
#include "redaction/subjects.h"
#include "registry/history.h"

typedef struct trilha_census_entry {
  struct trilha_census_entry *next;
  trilha_text tipo; /* absent: several types have this entry */
  trilha_text role, kind;
  trilha_subject_form form;
  bool is_registered;
} entry;

typedef struct counting {
  trilha_registry_plan *plan;
  trilha_text tipo;
  bool is_registered;
} counting;

/* Returns the size of the name's letters and digits in lower case, without a final "s" and "id". */
static size_t fold_name(trilha_text name, char *out) {
  size_t size = 0;
  for (size_t i = 0; i < name.size; i++) {
    const char c = name.data[i];
    if (c != '_' && c != '-' && c != '*') out[size++] = (char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
  }
  if (size > 1 && out[size - 1] == 's') size--;
  return size >= 2 && memcmp(out + size - 2, "id", 2) == 0 ? size - 2 : size;
}

/* "customer" for /customer, /customerId and /customer/id. For /id it is the type's name up to its last dot. Absent when
 * out of memory. */
static trilha_text role_of(trilha_arena *arena, trilha_text tipo, trilha_text pointer) {
  char *role = trilha_arena_alloc(arena, pointer.size + tipo.size + 1);
  size_t size = 0;
  if (role == NULL) return (trilha_text){0};
  for (const char *slash; size == 0 && (slash = memrchr(pointer.data, '/', pointer.size)) != NULL;) {
    const size_t at = (size_t)(slash - pointer.data);
    size = fold_name((trilha_text){slash + 1, pointer.size - at - 1}, role);
    pointer.size = at;
  }
  const char *dot = memrchr(tipo.data, '.', tipo.size);
  if (size == 0) size = fold_name((trilha_text){tipo.data, dot == NULL ? tipo.size : (size_t)(dot - tipo.data)}, role);
  return (trilha_text){role, size};
}

static trilha_status count_rule(void *user, trilha_text pointer, const trilha_subject_ref *ref, trilha_error *err) {
  const counting *c = user;
  trilha_arena *arena = c->plan->arena;
  const trilha_text role = role_of(arena, c->tipo, pointer),
                    kind = ref->kind.data == NULL ? TRILHA_TEXT("") : ref->kind;
  if (role.data == NULL) return trilha_error_no_memory(err);
  for (entry *e = c->plan->census; e != NULL; e = e->next) {
    if (!trilha_text_equal(e->role, role) || !trilha_text_equal(e->kind, kind) || e->form != ref->form) continue;
    if (!trilha_text_equal(e->tipo, c->tipo)) e->tipo = (trilha_text){0};
    return TRILHA_OK;
  }
  entry *added = trilha_arena_alloc(arena, sizeof *added);
  if (added == NULL) return trilha_error_no_memory(err);
  *added = (entry){.next = c->plan->census,
                   .tipo = c->tipo,
                   .role = role,
                   .kind = {trilha_arena_copy(arena, kind), kind.size},
                   .form = ref->form,
                   .is_registered = c->is_registered};
  if (added->kind.data == NULL) return trilha_error_no_memory(err);
  c->plan->census = added;
  return TRILHA_OK;
}

static trilha_status take_census(trilha_registry_plan *plan, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < plan->stored_count + plan->count; i++) {
    const trilha_type_row *row = i < plan->stored_count ? &plan->stored[i] : NULL;
    const trilha_type_version *given = row == NULL ? &plan->versions[i - plan->stored_count] : NULL;
    counting c = {plan, row != NULL ? row->tipo : given->tipo, row != NULL};
    status = trilha_subject_rules_each(row != NULL ? row->schema : given->schema, count_rule, &c, err);
  }
  plan->has_census = true;
  return status;
}

static bool may_collide(const trilha_explained_subject *s) {
  return s->ref.kind.size == 0 && !s->uuid;
}

/* A version's subjects, and where their roles are allocated. */
typedef struct version {
  trilha_arena *arena;
  trilha_text tipo;
  const trilha_explained_subject *subjects;
} version;

static bool has_role(const version *v, trilha_text role) {
  for (const trilha_explained_subject *s = v->subjects; s != NULL; s = s->next)
    if (s->ref.kind.size == 0 && trilha_text_equal(role_of(v->arena, v->tipo, s->pointer), role)) return true;
  return false;
}

/* NULL: nothing to warn of. Roles that the version has too are left to collides_in_version(). */
static const char *reason_among_types(const version *v, const trilha_explained_subject *s, trilha_text role,
                                      const entry *others) {
  const char *reason = NULL;
  for (const entry *e = others; e != NULL; e = e->next) {
    if (trilha_text_equal(e->tipo, v->tipo) || trilha_text_compare(e->kind, s->ref.kind) != 0) continue;
    const bool same_role = trilha_text_equal(e->role, role);
    if (may_collide(s) && !same_role && !has_role(v, e->role)) return "subject_kind";
    if (e->form != s->ref.form && (same_role || s->ref.kind.size != 0)) reason = "subject_form";
  }
  return reason;
}

/* Giving a kind to people whom another registered type knows without one would make two subjects of each. */
static bool is_known_role(const version *v, trilha_text role, const entry *others) {
  for (const entry *e = others; e != NULL; e = e->next)
    if (e->is_registered && e->kind.size == 0 && trilha_text_equal(e->role, role) &&
        !trilha_text_equal(e->tipo, v->tipo))
      return true;
  return false;
}

static bool is_in_list(const trilha_explained_subject *s) {
  return trilha_text_find(s->pointer, '*') != NULL;
}

/* A list's name says what its people do, as in /recipients, and is no sign of another kind. */
static bool collides_in_version(const version *v, const trilha_explained_subject *s, trilha_text role) {
  if (!may_collide(s) || is_in_list(s)) return false;
  for (const trilha_explained_subject *other = v->subjects; other != NULL; other = other->next)
    if (other != s && may_collide(other) && !is_in_list(other) &&
        !trilha_text_equal(role_of(v->arena, v->tipo, other->pointer), role))
      return true;
  return false;
}

trilha_status trilha_registry_warn_of_collisions(trilha_registry_plan *plan, const trilha_type_version *v,
                                                 bool with_others, trilha_explanation *explanation, trilha_error *err) {
  const version own = {plan->arena, v->tipo, explanation->subjects};
  trilha_warning **last = &explanation->warnings;
  const bool counts = with_others && !plan->has_census && explanation->subjects != NULL;
  trilha_status status = counts ? take_census(plan, err) : TRILHA_OK;
  while (*last != NULL) last = &(*last)->next;
  for (const trilha_explained_subject *s = explanation->subjects; status == TRILHA_OK && s != NULL; s = s->next) {
    const trilha_text role = role_of(plan->arena, v->tipo, s->pointer);
    bool inherited = false;
    if (role.data == NULL) return trilha_error_no_memory(err);
    const entry *others = with_others ? plan->census : NULL;
    const char *reason =
        (may_collide(s) && s->numeric && !is_known_role(&own, role, others)) || collides_in_version(&own, s, role)
            ? "subject_kind"
            : reason_among_types(&own, s, role, others);
    /* A later version of a major must keep its subjects, so it is not asked to give them a kind. */
    if (reason != NULL && with_others) status = trilha_type_history_has_subject(plan, v, s, &inherited, err);
    if (reason == NULL || inherited) continue;
    if ((*last = trilha_arena_alloc(plan->arena, sizeof **last)) == NULL) return trilha_error_no_memory(err);
    **last = (trilha_warning){NULL, reason, s->pointer.data, false};
    last = &(*last)->next;
  }
  return status;
}
