/* A value that fits one branch of the newer oneOf must fit no other branch, here called a rival.
 *
 * Branches with required tags exclude each other. Where they do not, as with Pydantic's tags that have a default, a
 * rival is ruled out if it accepts no more than a rival in the older schema did, or if it requires an unused name. */
#include "schema/inclusion_internal.h"

bool trilha_seeds_say_nothing(const trilha_seeds *seeds) {
  for (size_t i = 0; i < seeds->count; i++) {
    const trilha_json_value *node = seeds->items[i].node;
    if (node->type == TRILHA_JSON_FALSE || (node->type == TRILHA_JSON_OBJECT && node->size != 0)) return false;
  }
  return !seeds->overflow;
}

bool trilha_case_leaves_unused(const trilha_case *older, trilha_text name) {
  trilha_seeds seeds;
  trilha_case_member(older, name, &seeds);
  return !seeds.listed && trilha_seeds_say_nothing(&seeds) && trilha_case_keyword(older, KW_PROPERTIES) != NULL &&
         !trilha_case_requires(older, name);
}

typedef struct rival {
  struct rival *next;
  const trilha_json_value *node;
  bool extends; /* it extends a branch of the older oneOf */
} rival;

/* The branches of an older and a newer oneOf, matched in order. With it as the owner, the table maps each older branch
 * to the newer one that narrows it, or to the older list. */
typedef struct alignment {
  rival *changed; /* the newer branches that narrow none */
} alignment;

static void set_partner(trilha_analysis *a, const alignment *aligned, const trilha_json_value *branch,
                        const trilha_json_value *partner) {
  const uintptr_t key = (uintptr_t)branch;
  void **slot = trilha_analysis_slot(a, aligned, TRILHA_TABLE_KEY(key));
  if (slot != NULL) *slot = (void *)(uintptr_t)partner;
}

/* `older` may be NULL. Returns NULL when out of memory. */
static const alignment *align(trilha_analyses *both, const trilha_json_value *older, const trilha_json_value *newer) {
  trilha_analysis *a = &both->newer;
  const uintptr_t key[] = {(uintptr_t)older, (uintptr_t)newer};
  void **slot = trilha_analysis_slot(a, both, TRILHA_TABLE_KEY(key));
  if (slot == NULL || *slot != NULL) return slot == NULL ? NULL : *slot;
  alignment *aligned = trilha_analysis_alloc(a, 1, sizeof *aligned);
  if (aligned == NULL) return NULL;
  TRILHA_EACH_ITEM(branch, older) set_partner(a, aligned, branch, older);
  const trilha_json_value *next = older == NULL ? NULL : older + 1;
  TRILHA_EACH_ITEM(branch, newer) {
    const bool remains = next != NULL && next < trilha_json_next(older);
    const bool narrows = remains && trilha_related(both, next, branch, TRILHA_NARROWS);
    const bool extends = remains && !narrows && trilha_related(both, next, branch, TRILHA_EXTENDS);
    if (narrows) set_partner(a, aligned, next, branch);
    if (narrows || extends || (remains && older->size == newer->size)) next = trilha_json_next(next);
    rival *r = narrows ? NULL : trilha_analysis_alloc(a, 1, sizeof *r);
    if (r == NULL) continue;
    *r = (rival){aligned->changed, branch, extends};
    aligned->changed = r;
  }
  *slot = aligned;
  return aligned;
}

/* The subschema that a case took from the oneOf in one of its parts; NULL for a branch without keywords. */
static const trilha_json_value *branch_taken(const trilha_case *c, size_t part) {
  const trilha_json_value *list = c->parts[part].outline->kw[KW_ONE_OF];
  for (size_t i = c->count; i-- > part;) {
    const uintptr_t node = (uintptr_t)c->parts[i].outline->node;
    if (c->parts[i].parent == (int)part && node > (uintptr_t)list && node < (uintptr_t)trilha_json_next(list))
      return c->parts[i].outline->node;
  }
  return NULL;
}

typedef struct question {
  trilha_analyses *both;
  const trilha_case *older_cases, *older;
  const trilha_json_value *list, *own; /* the newer oneOf, and the branch that the value fits */
  unsigned type;
} question;

static bool any_case_lists(const trilha_case *cases, trilha_text name) {
  void **slot = trilha_analysis_slot(cases->analysis, cases, name);
  if (slot == NULL) return true;
  for (const trilha_case *c = cases; c != NULL && *slot == NULL; c = c->next)
    if (trilha_case_lists(c, name)) *slot = (void *)slot;
  if (*slot == NULL) *slot = cases->analysis;
  return *slot != cases->analysis;
}

/* For a new branch the name must be new to the whole union. */
static bool requires_unused(const question *q, const trilha_case *c, bool extends) {
  for (size_t i = 0; i < c->count; i++) {
    TRILHA_EACH_ITEM(item, c->parts[i].outline->kw[KW_REQUIRED]) {
      const trilha_text name = trilha_json_text(item);
      c->analysis->steps++;
      if (trilha_case_lists(c, name) && trilha_case_leaves_unused(q->older, name) &&
          (extends || !any_case_lists(q->older_cases, name)))
        return true;
    }
  }
  return false;
}

static bool rules_out(const question *q, const trilha_json_value *node, bool extends) {
  trilha_analysis *a = &q->both->newer;
  if (node == q->own || trilha_analysis_disjoint(a, q->own, node, q->type)) return true;
  const trilha_seeds seeds = {.count = 1, .items = {{.node = node}}};
  trilha_case *cases = NULL;
  if (!trilha_analysis_expand(a, &seeds, q->type, TRILHA_EXPAND_UNIONS, &cases)) return false;
  for (const trilha_case *c = cases; c != NULL; c = c->next)
    if (q->type != TRILHA_TYPES_OBJECT || !requires_unused(q, c, extends)) return false;
  return true;
}

/* `older_list` is an older oneOf in which the value took the branch `taken`; or both are NULL. */
static bool rules_out_all(const question *q, const trilha_json_value *older_list, const trilha_json_value *taken) {
  const alignment *aligned = align(q->both, older_list, q->list);
  if (aligned == NULL) return false;
  const uintptr_t key = (uintptr_t)taken;
  const trilha_json_value *partner = trilha_table_get(&q->both->newer.table, aligned, TRILHA_TABLE_KEY(key));
  if (partner != older_list && (partner == NULL || !rules_out(q, partner, false))) return false;
  for (const rival *r = aligned->changed; r != NULL; r = r->next)
    if (!rules_out(q, r->node, r->extends)) return false;
  return true;
}

bool trilha_one_of_holds(trilha_analyses *both, const trilha_case *older_cases, const trilha_case *older,
                         const trilha_case *newer, size_t part, unsigned type) {
  const trilha_outline *outline = newer->parts[part].outline;
  const question q = {both, older_cases, older, outline->kw[KW_ONE_OF], branch_taken(newer, part), type};
  if (trilha_analysis_exclusive(&both->newer, q.list, type)) return true;
  /* The validator then reads the schemas in two ways, and a rival may fail in only one. */
  const bool ambiguous =
      trilha_outline_nullable_branches(both->older.schema) || trilha_outline_nullable_branches(both->newer.schema);
  for (size_t i = 0; i < older->count; i++) {
    const trilha_outline *before = older->parts[i].outline;
    if (before->kw[KW_ONE_OF] == NULL) continue;
    const trilha_json_value *taken = ambiguous ? NULL : branch_taken(older, i);
    if (taken != NULL && q.own != NULL && rules_out_all(&q, before->kw[KW_ONE_OF], taken)) return true;
    if (trilha_same_keyword(both, before, outline, KW_ONE_OF)) return true;
  }
  return q.own != NULL && rules_out_all(&q, NULL, NULL);
}
