/* Structural equality of subschemas of two schemas. Annotations, member order and the names of references do not count.
 */
#include "schema/inclusion_internal.h"

enum { NESTING = 200 }; /* subschemas followed inside each other; deeper ones count as different */

typedef struct pair {
  const struct pair *outer;
  const trilha_json_value *x, *y;
  int depth;
} pair;

static bool same(trilha_analysis *a, trilha_analysis *b, const trilha_json_value *x, const trilha_json_value *y,
                 const pair *outer);

static bool same_list(trilha_analysis *a, trilha_analysis *b, const trilha_json_value *x, const trilha_json_value *y,
                      const pair *outer) {
  const trilha_json_value *other = y + 1;
  TRILHA_EACH_ITEM(item, x) {
    if (!same(a, b, item, other, outer)) return false;
    other = trilha_json_next(other);
  }
  return true;
}

static bool same_map(trilha_analysis *a, trilha_analysis *b, const trilha_json_value *x, const trilha_json_value *y,
                     const pair *outer) {
  TRILHA_EACH_KEY(key, x) {
    const trilha_json_value *other = trilha_json_member_text(y, trilha_json_text(key));
    if (other == NULL) return false;
    bool names = other->type == TRILHA_JSON_ARRAY || key[1].type == TRILHA_JSON_ARRAY;
    if (names ? !trilha_json_equal(key + 1, other) : !same(a, b, key + 1, other, outer)) return false;
  }
  return true;
}

static bool same_value(trilha_analysis *a, trilha_analysis *b, const trilha_json_value *x, const trilha_json_value *y,
                       schema_keyword keyword, const pair *outer) {
  if (x == NULL || y == NULL) return x == y;
  schema_shape shape = trilha_schema_keyword_shape(keyword);
  if (shape == SHAPE_SCHEMA || keyword == KW_REF || keyword == KW_DYNAMIC_REF) return same(a, b, x, y, outer);
  if (shape == SHAPE_NONE) return trilha_json_equal(x, y);
  if (x->size != y->size) return false;
  return shape == SHAPE_LIST ? same_list(a, b, x, y, outer) : same_map(a, b, x, y, outer);
}

static bool asserts(schema_keyword keyword) {
  return keyword != KW_ANCHOR && keyword != KW_DEFINITIONS && keyword != KW_DEFS && keyword != KW_DYNAMIC_ANCHOR &&
         keyword != KW_ID && keyword != KW_SCHEMA && keyword != KW_TYPE; /* types are compared as sets */
}

static bool same(trilha_analysis *a, trilha_analysis *b, const trilha_json_value *x, const trilha_json_value *y,
                 const pair *outer) {
  for (const pair *p = outer; p != NULL; p = p->outer)
    if (p->x == x && p->y == y) return true; /* a recursive schema: any difference shows elsewhere */
  const pair here = {outer, x, y, outer == NULL ? 0 : outer->depth + 1};
  const trilha_outline *left = trilha_analysis_outline(a, x), *right = trilha_analysis_outline(b, y);
  if (here.depth > NESTING || trilha_analysis_exhausted(a) || left->types != right->types) return false;
  for (schema_keyword keyword = KW_NONE + 1; keyword < KW_ANNOTATION; keyword++)
    if (asserts(keyword) && !same_value(a, b, left->kw[keyword], right->kw[keyword], keyword, &here)) return false;
  return true;
}

bool trilha_same_schema(trilha_analysis *a, const trilha_json_value *x, trilha_analysis *b,
                        const trilha_json_value *y) {
  return same(a, b, x, y, NULL);
}

bool trilha_same_keyword(trilha_analysis *a, const trilha_outline *x, trilha_analysis *b, const trilha_outline *y,
                         schema_keyword keyword) {
  return same_value(a, b, x->kw[keyword], y->kw[keyword], keyword, NULL);
}
