/* Structural relations between subschemas of two schemas. Member order and the names of references do not count.
 *
 * A pair is related unless a pair that it reaches differs in its own keywords. So a search visits each pair once, and
 * passes a difference back to the pairs that lead to it. Cycles and long chains of references need no recursion. */
#include "base/error.h"
#include "json/number.h"
#include "schema/inclusion.h"
#include "schema/inclusion_internal.h"

typedef struct pair {
  struct pair *next; /* in the queue of pairs to examine, then in that of differences to pass back */
  struct referrer *referrers;
  const trilha_outline *x, *y;
  trilha_relation relation;
  bool differs;
} pair;

typedef struct referrer {
  struct referrer *next;
  pair *from;
} referrer;

typedef struct search {
  trilha_analyses *both;
  pair *waiting, *current;
} search;

/* Makes the current pair depend on another. Returns false if that one is known to differ. */
static bool depend(search *s, const trilha_json_value *x, const trilha_json_value *y, trilha_relation relation) {
  trilha_analysis *a = &s->both->newer;
  const trilha_outline *left = trilha_analysis_outline(&s->both->older, x), *right = trilha_analysis_outline(a, y);
  const uintptr_t key[] = {(uintptr_t)left, (uintptr_t)right, relation};
  void **slot = trilha_analysis_exhausted(a) ? NULL : trilha_analysis_slot(a, s->both, TRILHA_TABLE_KEY(key));
  pair *p = slot == NULL ? NULL : *slot;
  if (p != NULL && p->differs) return false;
  if (slot != NULL && p == NULL && (p = trilha_analysis_alloc(a, 1, sizeof *p)) != NULL) {
    *p = (pair){.next = s->waiting, .x = left, .y = right, .relation = relation};
    *slot = s->waiting = p;
  }
  referrer *r = p == NULL ? NULL : trilha_analysis_alloc(a, 1, sizeof *r);
  if (r == NULL) return false;
  *r = (referrer){p->referrers, s->current};
  p->referrers = r;
  return true;
}

/* Whether `y` has every item of `x`, in order, with the same text. */
static bool is_subsequence(const trilha_json_value *x, const trilha_json_value *y) {
  const trilha_json_value *item = x + 1;
  TRILHA_EACH_ITEM(other, y) {
    if (item < trilha_json_next(x) && trilha_json_equal(item, other)) item = trilha_json_next(item);
  }
  return item == trilha_json_next(x);
}

static bool relate_lists(search *s, const trilha_json_value *x, const trilha_json_value *y, trilha_relation relation) {
  const bool inserted = x->size != y->size && is_subsequence(x, y);
  const trilha_json_value *other = y + 1;
  TRILHA_EACH_ITEM(item, x) {
    while (inserted && !trilha_json_equal(item, other)) other = trilha_json_next(other);
    if (!depend(s, item, other, relation)) return false;
    other = trilha_json_next(other);
  }
  return true;
}

static bool relate_maps(search *s, const trilha_json_value *x, const trilha_json_value *y, trilha_relation relation) {
  TRILHA_EACH_KEY(key, x) {
    const trilha_json_value *other = trilha_analysis_member(&s->both->newer, y, trilha_json_text(key));
    if (other == NULL) return false;
    bool names = other->type == TRILHA_JSON_ARRAY || key[1].type == TRILHA_JSON_ARRAY;
    if (names ? !trilha_json_equal(key + 1, other) : !depend(s, key + 1, other, relation)) return false;
  }
  return true;
}

static bool widens(search *s, const trilha_json_value *x, const trilha_json_value *y, schema_keyword keyword) {
  if (keyword == KW_ENUM) {
    TRILHA_EACH_ITEM(item, x) {
      if (!trilha_analysis_has(&s->both->newer, y, item)) return false;
    }
    return true;
  }
  const bool upper = keyword == KW_MAXIMUM || keyword == KW_MAX_LENGTH || keyword == KW_MAX_ITEMS;
  const bool lower = keyword == KW_MINIMUM || keyword == KW_MIN_LENGTH || keyword == KW_MIN_ITEMS;
  return (upper || lower) && (trilha_number_compare(trilha_json_text(x), trilha_json_text(y)) < 0) == upper;
}

static bool is_absent_or(const trilha_json_value *node, bool allow_false) {
  return node == NULL || node->type == TRILHA_JSON_TRUE || (node->type == TRILHA_JSON_OBJECT && node->size == 0) ||
         (allow_false && node->type == TRILHA_JSON_FALSE);
}

/* Whether the newer value of a keyword may have more members or items. */
static bool may_grow(const pair *p, schema_keyword keyword, trilha_relation relation) {
  if (relation == TRILHA_SAME) return false;
  if (keyword == KW_ANY_OF || keyword == KW_ONE_OF) return relation == TRILHA_EXTENDS;
  return keyword == KW_PROPERTIES && p->x->kw[KW_PATTERN_PROPERTIES] == NULL &&
         is_absent_or(p->x->kw[KW_ADDITIONAL_PROPERTIES], relation == TRILHA_EXTENDS) &&
         is_absent_or(p->x->kw[KW_UNEVALUATED_PROPERTIES], true);
}

/* Under these keywords a narrower subschema can make the whole wider. */
static trilha_relation relation_under(const pair *p, schema_keyword keyword) {
  const bool inverts = keyword == KW_NOT || keyword == KW_IF || keyword == KW_ONE_OF || keyword == KW_CONTAINS ||
                       p->x->kw[KW_UNEVALUATED_PROPERTIES] != NULL || p->x->kw[KW_UNEVALUATED_ITEMS] != NULL;
  return p->relation == TRILHA_NARROWS && inverts ? TRILHA_SAME : p->relation;
}

static bool relate_keyword(search *s, schema_keyword keyword) {
  const pair *p = s->current;
  const trilha_json_value *x = p->x->kw[keyword], *y = p->y->kw[keyword];
  if (x == NULL || y == NULL) return x == y;
  const trilha_relation relation = relation_under(p, keyword);
  const schema_shape shape = keyword == KW_ANNOTATION ? SHAPE_NONE : trilha_schema_keyword_shape(keyword);
  if (shape == SHAPE_SCHEMA || keyword == KW_REF || keyword == KW_DYNAMIC_REF) return depend(s, x, y, relation);
  if (shape == SHAPE_NONE) return trilha_json_equal(x, y) || (relation == TRILHA_EXTENDS && widens(s, x, y, keyword));
  if (x->size > y->size || (x->size < y->size && !may_grow(p, keyword, relation))) return false;
  return shape == SHAPE_LIST ? relate_lists(s, x, y, relation) : relate_maps(s, x, y, relation);
}

static bool examine(search *s) {
  const pair *p = s->current;
  if (p->x->types != p->y->types) return false;
  for (schema_keyword keyword = KW_NONE + 1; keyword < KW_ANNOTATION; keyword++)
    if ((p->x->kw[keyword] != NULL || p->y->kw[keyword] != NULL) && trilha_keyword_asserts(keyword) &&
        !relate_keyword(s, keyword))
      return false;
  return p->relation != TRILHA_EXTENDS || relate_keyword(s, KW_ANNOTATION);
}

/* Every pair that depends on another has left the queue, so its `next` is free. */
static void pass_back(pair *different) {
  different->differs = true;
  different->next = NULL;
  for (pair *p = different; p != NULL; p = p->next) {
    for (const referrer *r = p->referrers; r != NULL; r = r->next) {
      if (r->from->differs) continue;
      r->from->differs = true;
      r->from->next = p->next;
      p->next = r->from;
    }
  }
}

/* `query` stands for the caller. */
static bool finish(search *s, const pair *query, bool holds) {
  while (s->waiting != NULL) {
    s->current = s->waiting;
    s->waiting = s->current->next;
    if (!examine(s)) pass_back(s->current);
  }
  return holds && !query->differs;
}

bool trilha_related(trilha_analyses *both, const trilha_json_value *older, const trilha_json_value *newer,
                    trilha_relation relation) {
  pair *query = trilha_analysis_alloc(&both->newer, 1, sizeof *query);
  search s = {.both = both, .current = query};
  return query != NULL && finish(&s, query, depend(&s, older, newer, relation));
}

bool trilha_same_keyword(trilha_analyses *both, const trilha_outline *older, const trilha_outline *newer,
                         schema_keyword keyword) {
  if (older->kw[keyword] == NULL || newer->kw[keyword] == NULL) return older->kw[keyword] == newer->kw[keyword];
  pair *query = trilha_analysis_alloc(&both->newer, 1, sizeof *query);
  if (query == NULL) return false;
  *query = (pair){.x = older, .y = newer, .relation = TRILHA_SAME};
  search s = {.both = both, .current = query};
  return finish(&s, query, relate_keyword(&s, keyword));
}

trilha_status trilha_schema_extends(const trilha_schema *newer, const trilha_schema *older, bool *ret_extends,
                                    trilha_error *err) {
  trilha_analyses both = {.older.schema = older, .newer.schema = newer};
  *ret_extends = trilha_related(&both, trilha_outline_root(older), trilha_outline_root(newer), TRILHA_EXTENDS);
  const bool no_memory = both.older.no_memory || both.newer.no_memory;
  trilha_analysis_done(&both.older);
  trilha_analysis_done(&both.newer);
  return no_memory ? trilha_error_no_memory(err) : TRILHA_OK;
}
