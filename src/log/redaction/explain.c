/* Works out the outcomes of each field. It applies the decisions of redact.c to the cases of a schema in place of a
 * payload: change both together. A property test holds them against each other.
 *
 * A definition is explained at each of its uses while that stays small. Otherwise a second pass explains it once, at
 * its shortest path, and its other uses refer to that field. */
#include "redaction/explain.h"

#include <stdlib.h>

#include "base/error.h"
#include "redaction/branches.h"
#include "redaction/position.h"
#include "redaction/redaction_internal.h"
#include "redaction/subjects.h"

/* One case of a container, with what its members inherit. */
typedef struct scope {
  struct scope *next;
  const trilha_case *parts;
  unsigned types;
  bool keeps, unlisted;
  bool incidental; /* the schema allows this container without describing it */
  trilha_text subject;
  const trilha_json_value *seal;
  size_t order;
  struct scope *next_alike; /* it treats the names that it does not list in the same way */
  const void *lists;        /* the latest member that it was found to list */
  const trilha_origin *origin;
} scope;

typedef struct scope_list {
  struct scope_list *next;
  scope *item;
} scope_list;

/* A name that some scope of a container lists. */
typedef struct listed_name {
  struct listed_name *next;
  trilha_text name;
  scope_list *scopes;
} listed_name;

typedef struct explainer {
  trilha_positions positions;
  trilha_analysis *a;
  trilha_arena *arena;
  trilha_warning **last_warning;
  bool *seen; /* by subschema: it applies to some field */
  trilha_explanation *result;
  trilha_explained_subject **last_subject;
  const trilha_origin *origin; /* of the case that is being explained */
  size_t fields;
  bool gave_up;
  bool in_undeclared;                     /* for the warnings that are added now */
  bool outgrown;                          /* the first pass was abandoned */
  int repeat_depth;                       /* of the innermost field that repeats a definition; 0: none */
  struct visit *first_visit, *last_visit; /* the root and, in the second pass, every field by its depth */
} explainer;

/* The field that is being explained. */
typedef struct visit {
  explainer *e;
  trilha_schema_field *field;
  trilha_position *position;
  scope *scopes;
  int depth;
  trilha_schema_field **last_child;
  struct visit *next;
} visit;

static void *keep(explainer *e, size_t size) {
  void *memory = trilha_arena_zalloc(e->arena, size);
  if (memory == NULL) e->a->no_memory = true;
  return memory;
}

static const char *keep_text(explainer *e, const trilha_buffer *text) {
  const char *copy = text->failed == TRILHA_OK ? trilha_arena_copy(e->arena, trilha_buffer_text(text)) : NULL;
  if (copy == NULL) e->a->no_memory = true;
  return copy == NULL ? "" : copy;
}

static void warn(explainer *e, const char *reason, const char *pointer) {
  trilha_warning *warning = keep(e, sizeof *warning);
  if (warning == NULL) return;
  *warning = (trilha_warning){NULL, reason, pointer, e->in_undeclared};
  *e->last_warning = warning;
  e->last_warning = &warning->next;
}

static void warn_at(explainer *e, const char *reason, const trilha_json_value *value) {
  const trilha_json_value *root = trilha_outline_root(e->a->schema);
  if (value < root || value >= trilha_json_next(root)) return; /* in another registered version */
  TRILHA_BUFFER_SCOPED pointer = {0};
  trilha_buffer_add_char(&pointer, '#');
  trilha_json_pointer_to(root, value, &pointer);
  warn(e, reason, keep_text(e, &pointer));
}

static bool same_kind(const trilha_json_value *a, const trilha_json_value *b) {
  return trilha_text_compare(trilha_rule_subject_ref(a, NULL).kind, trilha_rule_subject_ref(b, NULL).kind) == 0;
}

static void add_outcome(explainer *e, trilha_schema_field *field, trilha_outcome outcome) {
  if (outcome.types == 0) return;
  trilha_outcome **at = &field->outcomes;
  while (*at != NULL && (strcmp((*at)->stored, outcome.stored) != 0 || strcmp((*at)->reason, outcome.reason) != 0 ||
                         (*at)->places != outcome.places || trilha_text_compare((*at)->subject, outcome.subject) != 0 ||
                         !same_kind((*at)->seal, outcome.seal)))
    at = &(*at)->next;
  if (outcome.warns && (*at == NULL || !(*at)->warns)) warn(e, outcome.reason, field->pointer);
  if (*at != NULL) {
    (*at)->types |= outcome.types;
    (*at)->warns = (*at)->warns || outcome.warns;
  } else if ((*at = keep(e, sizeof outcome)) != NULL) {
    **at = outcome;
  }
  trilha_outcome_add_origin(e->a, e->arena, e->result, *at, *at == NULL ? NULL : e->origin);
}

/* --- one case ------------------------------------------------------------------------------------------------------
 */

typedef struct ruling {
  uint8_t own, rule;   /* as written, and in effect */
  const char *removal; /* why `rule` is REMOVE */
  trilha_text subject;
  const trilha_json_value *seal;
  bool unlisted, ruled_here;
} ruling;

static ruling rule_case(const visit *v, const trilha_case *c, const scope *outer, bool listed) {
  ruling r = {
      .removal = "remover", .subject = outer->subject, .seal = outer->seal, .unlisted = outer->unlisted || !listed};
  trilha_text subject = {NULL, 0};
  const trilha_json_value *seal = NULL;
  bool keeps = outer->keeps;
  for (size_t i = 0; i < c->count; i++) {
    const trilha_outline *o = c->parts[i].outline;
    if (o->id != SIZE_MAX) v->e->seen[o->id] = true;
    if (o->kw[KW_ANNOTATION] == NULL) continue;
    uint8_t rule = trilha_rule_of(o->kw[KW_ANNOTATION]);
    if (rule == TRILHA_RULE_NONE) rule = TRILHA_RULE_REMOVE;
    r.ruled_here = true;
    if (v->field->parent == NULL && (rule == TRILHA_RULE_KEEP || rule == TRILHA_RULE_WHOLE)) {
      keeps = true;
      continue;
    }
    trilha_text named = trilha_rule_subject(o->kw[KW_ANNOTATION]);
    uint8_t merged = r.own == TRILHA_RULE_NONE || trilha_text_compare(named, subject) == 0
                         ? trilha_rule_merge(r.own, rule)
                         : TRILHA_RULE_REMOVE;
    if (merged == TRILHA_RULE_REMOVE && r.own != TRILHA_RULE_NONE && r.own != rule) r.removal = "conflict";
    if (merged == TRILHA_RULE_REMOVE && rule != TRILHA_RULE_REMOVE) r.removal = "conflict";
    r.own = merged;
    subject = named;
    seal = named.data == NULL ? NULL : o->kw[KW_ANNOTATION];
  }
  r.rule = r.unlisted ? TRILHA_RULE_REMOVE : r.own;
  if (r.unlisted && r.own != TRILHA_RULE_REMOVE) r.removal = "unlisted";
  if (keeps && (r.own == TRILHA_RULE_NONE || r.own == TRILHA_RULE_KEEP || r.own == TRILHA_RULE_WHOLE))
    r.rule = TRILHA_RULE_WHOLE;
  if (r.subject.data != NULL || r.rule == TRILHA_RULE_REMOVE) return r;
  r.subject = subject;
  r.seal = seal;
  return r;
}

static void drop(const visit *v, const ruling *r, unsigned types, const char *reason, bool warns) {
  bool sealed = r->subject.data != NULL, unruled = r->own == TRILHA_RULE_NONE || r->rule == TRILHA_RULE_SEAL;
  add_outcome(v->e, v->field,
              (trilha_outcome){NULL, "dropped", sealed && unruled ? "sealed" : reason, types, 0, r->subject,
                               warns && !(sealed && unruled), r->seal});
}

static void store(const visit *v, const ruling *r, unsigned types, const char *stored, const char *reason) {
  int places = strcmp(stored, "rounded") == 0 ? r->rule - TRILHA_RULE_ROUND : 0;
  add_outcome(v->e, v->field, (trilha_outcome){NULL, stored, reason, types, places, r->subject, false, r->seal});
}

static void explain_scalars(const visit *v, const ruling *r, unsigned types, bool meant) {
  if (types == 0) return;
  if (meant) v->field->rules |= UINT32_C(1) << r->own;
  if (r->rule == TRILHA_RULE_NONE || r->rule == TRILHA_RULE_SEAL) {
    drop(v, r, types, "no_rule", meant);
  } else if (trilha_rule_rounds(r->rule)) {
    store(v, r, types & ~(unsigned)TRILHA_TYPES_BOOLEAN, "rounded", "rule");
    drop(v, r, types & ~(unsigned)TRILHA_TYPES_NUMBER, "not_decimal", types == TRILHA_TYPES_BOOLEAN);
  } else {
    store(v, r, types, r->rule == TRILHA_RULE_HASH ? "hashed" : "kept",
          r->own == TRILHA_RULE_NONE ? "inherited" : "rule");
  }
}

/* The container types whose members or items some part describes. */
static unsigned described(const trilha_case *c) {
  static const schema_keyword keywords[] = {
      KW_PROPERTIES,   KW_PATTERN_PROPERTIES, KW_ADDITIONAL_PROPERTIES, KW_UNEVALUATED_PROPERTIES, KW_ITEMS,
      KW_PREFIX_ITEMS, KW_CONTAINS,           KW_UNEVALUATED_ITEMS};
  unsigned types = 0;
  for (size_t i = 0; i < sizeof keywords / sizeof keywords[0]; i++)
    if (trilha_case_keyword(c, keywords[i]) != NULL) types |= i < 4 ? TRILHA_TYPES_OBJECT : TRILHA_TYPES_ARRAY;
  return types & c->types;
}

static void explain_containers(visit *v, const ruling *r, const trilha_case *c, unsigned meant) {
  unsigned types = c->types & TRILHA_TYPES_CONTAINER, open = described(c);
  bool keeps = r->rule == TRILHA_RULE_WHOLE,
       misplaced = r->rule != TRILHA_RULE_NONE && r->rule != TRILHA_RULE_SEAL && !keeps;
  bool stays = v->field->parent == NULL || trilha_position_stores(&v->e->positions, v->position, false);
  if (keeps) store(v, r, types & ~open, "kept", r->ruled_here ? "rule" : "inherited");
  if (keeps || stays) store(v, r, open, "fields", keeps ? "whole" : "structure");
  if (!keeps && !stays) drop(v, r, open, "nothing_stored", false);
  v->e->in_undeclared = c->types == TRILHA_TYPES_ANY && open == 0;
  if (misplaced) drop(v, r, types & (stays ? ~open : types), "leaf_rule", (types & meant) != 0);
  v->e->in_undeclared = false;
  if (!keeps && !misplaced) drop(v, r, types & ~open, "no_rule", (types & ~open & meant) != 0);
  scope *inner = open == 0 ? NULL : trilha_analysis_alloc(v->e->a, 1, sizeof *inner);
  if (inner == NULL) return;
  *inner = (scope){v->scopes,  c,       open, keeps, r->unlisted, misplaced && !stays,
                   r->subject, r->seal, 0,    NULL,  NULL,        v->e->origin};
  v->scopes = inner;
}

/* A null that could be sealed stays when the payload names no subject. */
static void explain_null(const visit *v, const ruling *r, const scope *outer, unsigned null) {
  bool container = false;
  const trilha_json_value *seal = trilha_position_seal(v->position, &container);
  ruling sealed = *r;
  if (r->rule == TRILHA_RULE_NONE && outer->subject.data == NULL && seal != NULL) {
    sealed.subject = trilha_rule_subject(seal);
    sealed.seal = seal;
  }
  if (r->rule == TRILHA_RULE_SEAL || sealed.subject.data != r->subject.data) drop(v, &sealed, null, "sealed", false);
  if (r->rule != TRILHA_RULE_NONE || trilha_position_stores(&v->e->positions, v->position, true))
    add_outcome(v->e, v->field, (trilha_outcome){NULL, "kept", "null", null, 0, outer->subject, false, outer->seal});
  else
    drop(v, r, null, "no_rule", false);
}

/* `declared`: the schema describes the value, and does not just tolerate it. */
static void explain_case(visit *v, const trilha_case *c, const scope *outer, bool listed, bool declared) {
  ruling r = rule_case(v, c, outer, listed);
  if (r.rule == TRILHA_RULE_REMOVE) {
    bool surprising = strcmp(r.removal, "remover") != 0 && (r.ruled_here || (declared && c->count != 0));
    if (declared) v->field->rules |= UINT32_C(1) << TRILHA_RULE_REMOVE;
    drop(v, &r, c->types, r.removal, surprising);
    return;
  }
  unsigned meant = !declared && !r.ruled_here                          ? 0
                   : c->types == TRILHA_TYPES_ANY && described(c) != 0 ? described(c)
                                                                       : c->types;
  explain_null(v, &r, outer, c->types & TRILHA_TYPES_NULL);
  explain_scalars(v, &r, c->types & TRILHA_TYPES_SCALAR, (meant & TRILHA_TYPES_SCALAR) != 0);
  explain_containers(v, &r, c, meant);
}

/* --- the tree of fields --------------------------------------------------------------------------------------------
 */

/* What else can differ between two uses of a definition. */
static uint64_t details_of(const scope *s) {
  const trilha_subject_ref ref = trilha_rule_subject_ref(s->seal, NULL);
  const uint64_t details[] = {s->incidental, ref.form, trilha_case_most(s->parts, KW_MAX_ITEMS)};
  return trilha_hash_bytes(details, sizeof details,
                           trilha_hash_bytes(ref.kind.size ? ref.kind.data : "", ref.kind.size, 0));
}

static uint64_t signature_of(const visit *v) {
  const bool shares = v->e->result->shares;
  uint64_t sum = shares ? trilha_position_signature(v->position) : 0;
  for (const scope *s = v->scopes; s != NULL; s = s->next) {
    uint64_t own = s->types * 4U + s->keeps * 2U + s->unlisted +
                   trilha_hash_bytes(s->subject.size ? s->subject.data : "", s->subject.size, 0);
    for (size_t i = 0; i < s->parts->count; i++) {
      const trilha_json_value *const *kw = s->parts->parts[i].outline->kw;
      const void *inside[] = {kw[KW_PROPERTIES],
                              kw[KW_PATTERN_PROPERTIES],
                              kw[KW_ADDITIONAL_PROPERTIES],
                              kw[KW_UNEVALUATED_PROPERTIES],
                              kw[KW_ITEMS],
                              kw[KW_PREFIX_ITEMS],
                              kw[KW_CONTAINS],
                              kw[KW_UNEVALUATED_ITEMS]},
                 *nothing[8] = {0};
      if (memcmp(inside, nothing, sizeof inside) != 0) own += trilha_hash_bytes(inside, sizeof inside, 0);
    }
    if (shares) own = trilha_hash_bytes(&own, sizeof own, details_of(s));
    if (v->scopes->next == NULL || trilha_analysis_first(v->e->a, &v->field->signature, TRILHA_TABLE_KEY(own)))
      sum += trilha_hash_bytes(&own, sizeof own, 0);
  }
  return sum;
}

static void give_up(const visit *v) {
  v->e->gave_up = true;
  add_outcome(v->e, v->field,
              (trilha_outcome){NULL, "unknown", "too_complex", TRILHA_TYPES_ANY, 0, {NULL, 0}, true, NULL});
}

enum { KEY_WORDS = 3 + 2 * TRILHA_ANALYSIS_SEEDS_MAX };

/* A key that is equal for scopes and seeds that give a field the same outcomes. */
static trilha_text key_of(explainer *e, const scope *s, const trilha_seeds *seeds, uintptr_t words[KEY_WORDS]) {
  size_t size = 0;
  words[size++] =
      (uintptr_t)(s->keeps | s->unlisted << 1 | s->incidental << 2 | seeds->listed << 3 | seeds->overflow << 4);
  words[size++] = (uintptr_t)s->subject.data;
  words[size++] = (uintptr_t)s->seal;
  for (size_t i = 0; i < seeds->count; i++) {
    const trilha_json_value *node = trilha_analysis_target(e->a, seeds->items[i].node, false);
    words[size++] = node->type == TRILHA_JSON_FALSE ? 0 : (uintptr_t)trilha_analysis_outline(e->a, node);
    words[size++] = seeds->items[i].optional;
  }
  return (trilha_text){(const char *)words, size * sizeof *words};
}

/* Remembered, because a definition can have many uses. */
static trilha_text tag_of(explainer *e, const trilha_seeds *seeds, const trilha_case *cases) {
  if (cases == NULL || cases->next == NULL) return (trilha_text){NULL, 0};
  uintptr_t words[KEY_WORDS];
  void **slot = trilha_analysis_slot(e->a, (const void *)&e->origin, key_of(e, &(scope){0}, seeds, words));
  trilha_text *tag = slot == NULL ? NULL : *slot;
  if (slot != NULL && tag == NULL && (tag = trilha_analysis_alloc(e->a, 1, sizeof *tag)) != NULL) {
    *tag = trilha_cases_tag(cases);
    *slot = tag;
  }
  return tag == NULL ? (trilha_text){NULL, 0} : *tag;
}

static void explain_seeds(visit *v, const trilha_seeds *seeds, const scope *outer, const trilha_origin *origin,
                          unsigned types) {
  trilha_case *cases = NULL;
  if (!trilha_analysis_expand(v->e->a, seeds, types, TRILHA_EXPAND_ANNOTATIONS, &cases)) give_up(v);
  const trilha_schema_field *field = v->field;
  bool other_name = field->parent != NULL && !field->is_item && field->name.data == NULL;
  bool declared = !outer->incidental && (other_name || field->is_item ? seeds->count != 0 : seeds->listed);
  const trilha_text tag = tag_of(v->e, seeds, cases);
  for (const trilha_case *c = cases; c != NULL; c = c->next) {
    v->e->origin = trilha_origin_of_case(c, v->e->arena, origin, tag, v->depth);
    explain_case(v, c, outer, seeds->listed, declared);
  }
  v->e->origin = NULL;
}

static void explain_in_scope(visit *v, const scope *s, size_t index, bool alone) {
  const bool is_item = v->field->is_item;
  if ((s->types & (is_item ? TRILHA_TYPES_ARRAY : TRILHA_TYPES_OBJECT)) == 0) return;
  if (is_item && index >= trilha_case_most(s->parts, KW_MAX_ITEMS)) return;
  trilha_seeds seeds;
  uintptr_t words[KEY_WORDS];
  if (is_item)
    trilha_case_item(s->parts, index, &seeds);
  else
    trilha_case_member(s->parts, v->field->name, &seeds);
  if (alone) {
    explain_seeds(v, &seeds, s, s->origin, TRILHA_TYPES_ANY);
    return;
  }
  void **origin = trilha_analysis_slot(v->e->a, v, key_of(v->e, s, &seeds, words));
  const bool is_first = origin != NULL && *origin == NULL;
  if (is_first) *origin = trilha_origin_new(v->e->a, v->e->arena);
  if (origin == NULL || *origin == NULL) return;
  trilha_origin_add_parent(v->e->a, v->e->arena, *origin, s->origin);
  if (is_first) explain_seeds(v, &seeds, s, *origin, TRILHA_TYPES_ANY);
}

static void explain_children(visit *v);

static void adopt(visit *parent, visit *v) {
  explainer *e = v->e;
  trilha_schema_field *field = v->field;
  *parent->last_child = field;
  parent->last_child = &field->next;
  if (field->is_item && parent->field->items == NULL) parent->field->items = field;
  if (!field->is_item && field->name.data == NULL) parent->field->unlisted = field;
  if (field->is_item || field->name.data != NULL) {
    trilha_table *index = &e->result->index;
    void **slot = field->is_item ? trilha_table_slot(index, e->arena, (const void *)&parent->field->items,
                                                     TRILHA_TABLE_KEY(field->index))
                                 : trilha_table_slot(index, e->arena, parent->field, field->name);
    if (slot != NULL) *slot = field;
    e->a->no_memory |= slot == NULL;
  }
  if (!e->result->shares) {
    explain_children(v);
    return;
  }
  e->last_visit->next = v;
  e->last_visit = v;
}

static void explain_child(visit *parent, trilha_schema_field step, size_t index, scope *const *scopes, size_t count) {
  explainer *e = parent->e;
  const bool full = e->fields >= TRILHA_EXPLAIN_FIELDS_MAX || trilha_analysis_exhausted(e->a);
  if (full || e->fields > 2 * trilha_outline_count(e->a->schema) + TRILHA_EXPLAIN_REPEATS_MAX)
    e->outgrown = !e->result->shares;
  if (full) give_up(parent);
  if (full || e->outgrown) return;
  visit *v = trilha_analysis_alloc(e->a, 1, sizeof *v);
  if (v == NULL) return;
  *v = (visit){.e = e, .field = keep(e, sizeof step), .depth = parent->depth + 1};
  if (v->field == NULL) return;
  if (step.is_item || step.name.data != NULL)
    v->position = trilha_position_step(&e->positions, parent->position, step.name, index);
  TRILHA_BUFFER_SCOPED pointer = {0};
  trilha_buffer_add_string(&pointer, parent->field->pointer);
  trilha_buffer_add_string(&pointer, step.name.data == NULL && step.index == SIZE_MAX ? "/*" : "/");
  if (step.name.data != NULL) trilha_json_pointer_add(&pointer, step.name);
  if (step.index != SIZE_MAX) trilha_buffer_add_u64(&pointer, step.index);
  step.parent = parent->field;
  step.pointer = keep_text(e, &pointer);
  *v->field = step;
  for (size_t i = 0; i < count; i++) explain_in_scope(v, scopes[i], index, count == 1);
  if (v->field->outcomes == NULL) return; /* no valid payload has it */
  e->fields++;
  adopt(parent, v);
}

static scope_list *prepend(explainer *e, scope *s, scope_list *next) {
  scope_list *list = trilha_analysis_alloc(e->a, 1, sizeof *list);
  if (list != NULL) *list = (scope_list){next, s};
  return list;
}

/* The names that the scopes list, in order. */
static listed_name *members_of(visit *v) {
  listed_name *first = NULL, **last = &first;
  for (scope *s = v->scopes; s != NULL; s = s->next) {
    for (size_t i = 0; i < s->parts->count; i++) {
      TRILHA_EACH_KEY(key, s->parts->parts[i].outline->kw[KW_PROPERTIES]) {
        void **slot = trilha_analysis_slot(v->e->a, v->field, trilha_json_text(key));
        v->e->a->steps++;
        if (slot != NULL && *slot == NULL && (*last = trilha_analysis_alloc(v->e->a, 1, sizeof **last)) != NULL) {
          *slot = *last;
          (*last)->name = trilha_json_text(key);
          last = &(*last)->next;
        }
        listed_name *m = slot == NULL ? NULL : *slot;
        if (m == NULL) return first;
        if (m->scopes == NULL || m->scopes->item != s) m->scopes = prepend(v->e, s, m->scopes);
      }
    }
    if (trilha_analysis_exhausted(v->e->a)) break;
  }
  return first;
}

/* Groups the scopes by what they do with a name that they do not list. Returns the first scope of each group. */
static scope_list *group_scopes(visit *v) {
  scope_list *groups = NULL;
  for (scope *s = v->scopes; s != NULL; s = s->next) {
    if ((s->types & TRILHA_TYPES_OBJECT) == 0) continue;
    trilha_seeds seeds;
    uintptr_t words[KEY_WORDS];
    trilha_case_member(s->parts, (trilha_text){NULL, 0}, &seeds);
    void **last = trilha_analysis_slot(v->e->a, &v->scopes, key_of(v->e, s, &seeds, words));
    if (last == NULL) break;
    if (*last == NULL) groups = prepend(v->e, s, groups);
    if (*last != NULL) ((scope *)*last)->next_alike = s;
    *last = s;
  }
  return groups;
}

static int by_order(const void *left, const void *right) {
  const size_t a = (*(scope *const *)left)->order, b = (*(scope *const *)right)->order;
  return (a > b) - (a < b);
}

/* A member is explained in the scopes that list it, and in one other of each group. `chosen` can hold all scopes. */
static void explain_members(visit *v, scope **chosen) {
  const scope_list *groups = group_scopes(v);
  for (const listed_name *m = members_of(v); m != NULL; m = m->next) {
    size_t count = 0;
    for (const scope_list *l = m->scopes; l != NULL; l = l->next) {
      l->item->lists = m;
      chosen[count++] = l->item;
    }
    for (const scope_list *group = groups; group != NULL; group = group->next) {
      scope *s = group->item;
      while (s != NULL && s->lists == m) s = s->next_alike;
      if (s != NULL) chosen[count++] = s;
    }
    qsort((void *)chosen, count, sizeof(scope *), by_order);
    explain_child(v, (trilha_schema_field){.name = m->name, .index = SIZE_MAX}, 0, chosen, count);
    if (v->e->outgrown || trilha_analysis_exhausted(v->e->a)) break;
  }
}

static bool are_partners(const trilha_schema_field *a, const trilha_schema_field *b) {
  for (size_t n = 0; trilha_coordinate_partner(a->name, n).data != NULL; n++)
    if (trilha_coordinate_names_equal(trilha_coordinate_partner(a->name, n), b->name)) return true;
  return false;
}

/* A coordinate is dropped beside a partner that is not rounded alike, unless neither has a rule. */
static void explain_coordinate(explainer *e, trilha_schema_field *field) {
  bool stored = false, any_name = field->name.data == NULL;
  if (field->is_item || (!any_name && trilha_coordinate_partner(field->name, 0).data == NULL)) return;
  for (const trilha_outcome *o = field->outcomes; o != NULL; o = o->next)
    stored = stored || ((o->types & TRILHA_TYPES_SCALAR) != 0 && strcmp(o->stored, "dropped") != 0);
  for (const trilha_schema_field *other = field->parent->children; stored && other != NULL; other = other->next) {
    bool listed = !any_name && are_partners(field, other), other_any = other->name.data == NULL && !other->is_item;
    if (!listed && !other_any && !(any_name && trilha_coordinate_partner(other->name, 0).data != NULL)) continue;
    uint32_t rules = field->rules | other->rules;
    bool alike = listed && (rules & (rules - 1)) == 0 && rules >= UINT32_C(1) << TRILHA_RULE_ROUND;
    if (rules <= 1 || alike) continue;
    bool warns = listed && (field->rules != other->rules || (rules & ((UINT32_C(1) << TRILHA_RULE_ROUND) - 1)) != 0);
    add_outcome(e, field,
                (trilha_outcome){NULL, "dropped", "coordinate", TRILHA_TYPES_SCALAR, 0, {NULL, 0}, warns, NULL});
  }
}

/* A field that one branch protects is stored readable in another, which inherits "manter". */
static void check_inherited(explainer *e, const trilha_schema_field *field) {
  const uint32_t harmless = 1U << TRILHA_RULE_NONE | 1U << TRILHA_RULE_KEEP | 1U << TRILHA_RULE_WHOLE;
  const unsigned container = field->is_item ? TRILHA_TYPES_ARRAY : TRILHA_TYPES_OBJECT;
  bool inherits = false;
  if ((field->rules & ~harmless) == 0) return;
  for (const trilha_outcome *o = field->outcomes; o != NULL; o = o->next)
    inherits |= strcmp(o->reason, "inherited") == 0;
  /* A branch that describes no member gives the field no outcome, and keeps it with its container. */
  for (const trilha_outcome *o = field->parent->outcomes; o != NULL; o = o->next)
    inherits |= strcmp(o->stored, "kept") == 0 && (o->types & container) != 0;
  if (inherits) warn(e, "partly_readable", field->pointer);
}

/* Sets `same_as` if another field has the children. Returns whether the field repeats a definition in full. */
static bool find_same(visit *v) {
  explainer *e = v->e;
  trilha_schema_field *field = v->field;
  field->signature = signature_of(v);
  void **first = trilha_analysis_slot(e->a, e, TRILHA_TABLE_KEY(field->signature));
  if (first == NULL) return false;
  const bool repeats = *first != NULL;
  if (!repeats) *first = field;
  if (repeats && e->result->shares) field->same_as = *first;
  if (!repeats || e->result->shares) return false;
  int depth = v->depth - 1;
  for (const trilha_schema_field *outer = field->parent; outer != NULL; outer = outer->parent, depth--) {
    if (outer->signature != field->signature) continue;
    field->same_as = outer;
    /* Definitions that refer to each other would be repeated on every path between them. */
    if (depth < e->repeat_depth) e->outgrown = true;
  }
  return field->same_as == NULL;
}

static void explain_children(visit *v) {
  explainer *e = v->e;
  if (v->scopes == NULL) return;
  const bool repeats = find_same(v);
  if (v->field->same_as != NULL) return;
  if (v->depth >= (e->result->shares ? TRILHA_EXPLAIN_DEPTH_MAX : TRILHA_ANALYSIS_DEPTH_MAX)) {
    e->outgrown = !e->result->shares;
    give_up(v);
    return;
  }
  size_t prefix = 0, count = 0;
  for (scope *s = v->scopes; s != NULL; s = s->next) {
    s->order = count++;
    if (trilha_case_prefix(s->parts) > prefix) prefix = trilha_case_prefix(s->parts);
  }
  scope **scopes = (scope **)trilha_analysis_alloc(e->a, count, sizeof(scope *));
  if (scopes == NULL) return;
  const int repeat_depth = e->repeat_depth;
  if (repeats) e->repeat_depth = v->depth;
  v->last_child = &v->field->children;
  explain_members(v, scopes);
  for (scope *s = v->scopes; s != NULL; s = s->next) scopes[s->order] = s;
  explain_child(v, (trilha_schema_field){.index = SIZE_MAX}, 0, scopes, count);
  for (size_t i = 0; i <= prefix; i++)
    explain_child(v, (trilha_schema_field){.is_item = true, .index = i < prefix ? i : SIZE_MAX}, i, scopes, count);
  e->repeat_depth = repeat_depth;
  for (trilha_schema_field *child = v->field->children; child != NULL; child = child->next) {
    explain_coordinate(e, child);
    check_inherited(e, child);
  }
}

/* --- the schema's text ---------------------------------------------------------------------------------------------
 */

static trilha_position *field_at(explainer *e, trilha_text pointer) {
  trilha_position *at = e->first_visit->position;
  for (size_t i = 1; at != NULL && i <= pointer.size; i++) {
    char *name = trilha_analysis_alloc(e->a, pointer.size, 1);
    size_t size = 0, index = 0;
    for (; name != NULL && i < pointer.size && pointer.data[i] != '/'; i++, size++) {
      name[size] = pointer.data[i];
      if (name[size] == '~') name[size] = pointer.data[++i] == '0' ? '~' : '/';
      index = name[size] >= '0' && name[size] <= '9' ? index * 10 + (size_t)(name[size] - '0') : SIZE_MAX;
    }
    trilha_position *member = trilha_position_step(&e->positions, at, (trilha_text){name, size}, 0);
    at = member != NULL ? member : trilha_position_step(&e->positions, at, (trilha_text){NULL, 0}, index);
  }
  return at;
}

static void add_subject(explainer *e, trilha_explanation *explanation, const trilha_json_value *rule) {
  const trilha_text pointer = trilha_rule_subject(rule);
  trilha_explained_subject found = {.ref = trilha_rule_subject_ref(rule, NULL)}, *last = NULL;
  void **first = trilha_table_slot(&explanation->index, e->arena, NULL, pointer);
  for (trilha_explained_subject *s = first == NULL ? NULL : *first; s != NULL; last = s, s = s->same_pointer)
    if (trilha_text_compare(s->ref.kind, found.ref.kind) == 0) return;
  found.numeric = (trilha_position_types(field_at(e, pointer), &found.uuid) & TRILHA_TYPES_INTEGER) != 0;
  found.pointer = (trilha_text){trilha_arena_copy(e->arena, pointer), pointer.size};
  trilha_explained_subject *added = first == NULL || found.pointer.data == NULL ? NULL : keep(e, sizeof found);
  e->a->no_memory |= added == NULL;
  if (added == NULL) return;
  *added = found;
  *e->last_subject = added;
  e->last_subject = &added->next;
  if (last == NULL) *first = added;
  if (last != NULL) last->same_pointer = added;
}

/* The recursion is as deep as that which made the fields. */
static void add_subjects(explainer *e, trilha_explanation *explanation, const trilha_schema_field *field) {
  for (const trilha_outcome *o = field->outcomes; o != NULL; o = o->next)
    if (o->seal != NULL) add_subject(e, explanation, o->seal);
  for (const trilha_schema_field *child = field->children; child != NULL; child = child->next)
    add_subjects(e, explanation, child);
}

/* Warns of rules that no field reaches, of subjects that are no field, and of a nullable without effect. */
static void check_text(explainer *e, const trilha_schema_field *root_field) {
  const trilha_json_value *root = trilha_outline_root(e->a->schema), *end = trilha_json_next(root);
  bool library = root_field->children == NULL; /* only definitions, for other versions to refer to */
  for (const trilha_json_value *node = root; node < end; node++) {
    if (node->type != TRILHA_JSON_OBJECT && node->type != TRILHA_JSON_ARRAY) continue;
    const trilha_outline *o = trilha_analysis_outline(e->a, node);
    const trilha_json_value *key = node == root || o->id != SIZE_MAX ? NULL : node - 1;
    if (trilha_json_is(key, "const") || trilha_json_is(key, "enum") || trilha_json_is(key, "default") ||
        trilha_json_is(key, "examples") || trilha_json_is(key, "example")) {
      node = trilha_json_next(node) - 1;
      continue;
    }
    const trilha_json_value *rule = trilha_json_member(node, TRILHA_REDACTION_KEYWORD);
    const trilha_json_value *nullable = trilha_json_member(node, "nullable");
    if (nullable != NULL && nullable->type == TRILHA_JSON_TRUE && o->id != SIZE_MAX &&
        ((o->types & TRILHA_TYPES_NULL) == 0 || o->kw[KW_REF] != NULL || o->kw[KW_ALL_OF] != NULL ||
         o->kw[KW_ANY_OF] != NULL || o->kw[KW_ONE_OF] != NULL))
      warn_at(e, "nullable", nullable);
    if (rule != NULL && o->id != SIZE_MAX && trilha_rule_of(rule) == TRILHA_RULE_NONE) warn_at(e, "malformed", rule);
    if (rule == NULL || trilha_rule_of(rule) == TRILHA_RULE_NONE || trilha_rule_of(rule) == TRILHA_RULE_REMOVE)
      continue;
    if (!library && !e->gave_up && (o->id == SIZE_MAX || !e->seen[o->id])) warn_at(e, "unreachable", rule);
    trilha_text subject = trilha_rule_subject(rule);
    if (!library && subject.data != NULL && field_at(e, subject) == NULL) warn_at(e, "no_subject", rule);
  }
  trilha_type_options options;
  if (trilha_type_options_read(root, &options, NULL) != TRILHA_OK)
    warn_at(e, "malformed", trilha_json_member(root, TRILHA_TYPE_OPTIONS_KEYWORD));
  const trilha_json_value *salted = trilha_json_member(trilha_json_member(root, "x-trilha"), "hash_por_titular");
  if (trilha_rule_is_pointer(salted) && field_at(e, trilha_json_text(salted)) == NULL) warn_at(e, "no_subject", salted);
}

static void explain_root(explainer *e, visit *v) {
  const trilha_schema *schema = e->a->schema;
  trilha_explanation *result = e->result;
  *v->field = (trilha_schema_field){.pointer = "", .index = SIZE_MAX};
  result->root = v->field;
  const trilha_seeds seeds = trilha_analysis_root(e->a);
  const scope outside = {0};
  explain_seeds(v, &seeds, &outside, NULL, TRILHA_TYPES_OBJECT);
  for (visit *next = v; next != NULL; next = next->next) explain_children(next);
  if (e->outgrown) return;
  if (trilha_outline_is_dynamic(schema)) give_up(v);
  check_text(e, v->field);
  add_subjects(e, result, v->field);
  (void)trilha_type_options_read(trilha_outline_root(schema), &result->options, NULL);
  if (!trilha_redaction_seals(trilha_outline_root(schema))) result->options.salt_subject = (trilha_text){0};
}

static trilha_status explain(const trilha_schema *schema, trilha_arena *arena, trilha_explanation *result,
                             bool *ret_outgrown, trilha_error *err) {
  explainer e = {.positions = {.analysis = {.schema = schema}},
                 .arena = arena,
                 .result = result,
                 .last_warning = &result->warnings,
                 .last_subject = &result->subjects};
  e.a = &e.positions.analysis;
  e.seen = trilha_analysis_alloc(e.a, trilha_outline_count(schema), sizeof *e.seen);
  visit v = {.e = &e, .field = keep(&e, sizeof(trilha_schema_field)), .position = trilha_position_root(&e.positions)};
  e.first_visit = e.last_visit = &v;
  if (e.seen != NULL && v.field != NULL) explain_root(&e, &v);
  *ret_outgrown = e.outgrown;
  bool no_memory = e.a->no_memory;
  trilha_analysis_done(e.a);
  return no_memory ? trilha_error_no_memory(err) : TRILHA_OK;
}

trilha_status trilha_explain(const trilha_schema *schema, trilha_arena *arena, trilha_explanation *ret_explanation,
                             trilha_error *err) {
  bool outgrown = false;
  *ret_explanation = (trilha_explanation){0};
  const trilha_status status = explain(schema, arena, ret_explanation, &outgrown, err);
  if (status != TRILHA_OK || !outgrown) return status;
  *ret_explanation = (trilha_explanation){.shares = true};
  return explain(schema, arena, ret_explanation, &outgrown, err);
}
