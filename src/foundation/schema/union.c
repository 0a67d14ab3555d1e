/* Tagged unions: cases that constants distinguish, in the value itself or in one of its members. Constants are compared
 * by hash. Two that share a hash count as equal, which can only lose a proof. */
#include <stdlib.h>

#include "schema/inclusion_internal.h"

static const trilha_json_value *only_value(const trilha_case *c) {
  return trilha_case_keyword(c, KW_CONST);
}

/* Of `first` alone, or of the list that it begins. */
static trilha_constants constants_in(const trilha_case *first, bool whole_list) {
  const trilha_case *end = whole_list ? NULL : first->next;
  trilha_constants found = {0};
  size_t count = 0;
  for (const trilha_case *c = first; c != end; c = c->next) {
    const trilha_json_value *listed = trilha_case_keyword(c, KW_ENUM);
    if (only_value(c) == NULL && listed == NULL) return found;
    count += only_value(c) != NULL ? 1 : listed->size;
  }
  first->analysis->steps += count;
  if ((found.hashes = trilha_analysis_alloc(first->analysis, count, sizeof *found.hashes)) == NULL) return found;
  for (const trilha_case *c = first; c != end; c = c->next) {
    const trilha_json_value *listed = only_value(c) != NULL ? NULL : trilha_case_keyword(c, KW_ENUM);
    if (listed == NULL) found.hashes[found.count++] = trilha_json_hash(only_value(c));
    TRILHA_EACH_ITEM(item, listed) found.hashes[found.count++] = trilha_json_hash(item);
  }
  return found;
}

trilha_constants trilha_case_constants(const trilha_case *c, trilha_text tag) {
  if (tag.data == NULL) return constants_in(c, false);
  trilha_seeds seeds;
  trilha_case_member(c, tag, &seeds);
  size_t count = 0;
  for (size_t i = 0; i < seeds.count; i++)
    if (!seeds.items[i].optional) seeds.items[count++] = seeds.items[i];
  seeds.count = count;
  trilha_case *cases = NULL;
  const bool complete = trilha_analysis_expand(c->analysis, &seeds, TRILHA_TYPES_ANY, TRILHA_EXPAND_UNIONS, &cases);
  return complete && cases != NULL ? constants_in(cases, true) : (trilha_constants){0};
}

static int by_hash(const void *left, const void *right) {
  const uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
  return (a > b) - (a < b);
}

static bool distinguishes(const trilha_case *x, const trilha_case *y, trilha_text tag) {
  const trilha_constants left = trilha_case_constants(x, tag),
                         right = left.count == 0 ? left : trilha_case_constants(y, tag);
  if (right.count == 0) return false;
  qsort(right.hashes, right.count, sizeof *right.hashes, by_hash);
  for (size_t i = 0; i < left.count; i++)
    if (bsearch(&left.hashes[i], right.hashes, right.count, sizeof *right.hashes, by_hash) != NULL) return false;
  return true;
}

/* The first member that distinguishes two cases, preferring a required one; or absent. */
static trilha_text find_tag(const trilha_case *x, const trilha_case *y) {
  trilha_text optional = {NULL, 0};
  for (size_t i = 0; i < x->count; i++) {
    TRILHA_EACH_KEY(key, x->parts[i].outline->kw[KW_PROPERTIES]) {
      const trilha_text name = trilha_json_text(key);
      if (!trilha_case_lists(y, name) || !distinguishes(x, y, name)) continue;
      if (trilha_case_requires(x, name) || trilha_case_requires(y, name)) return name;
      if (optional.data == NULL) optional = name;
    }
  }
  return optional;
}

trilha_text trilha_cases_tag(const trilha_case *cases) {
  const trilha_case *first = NULL, *second = NULL, *last = NULL;
  for (const trilha_case *c = cases; c != NULL; c = c->next) {
    if ((c->types & TRILHA_TYPES_OBJECT) == 0) continue;
    if (first != NULL && second == NULL) second = c;
    if (first == NULL) first = c;
    last = c;
  }
  if (second == NULL) return (trilha_text){NULL, 0};
  const trilha_text tag = find_tag(first, last);
  return tag.data != NULL || second == last ? tag : find_tag(first, second);
}

static const trilha_case_list *prepend(trilha_analysis *a, const trilha_case *c, const trilha_case_list *next) {
  trilha_case_list *list = trilha_analysis_alloc(a, 1, sizeof *list);
  if (list != NULL) *list = (trilha_case_list){next, c};
  return list;
}

/* The list of each constant ends with the cases that have no tag. */
static void index_cases(trilha_analysis *a, trilha_union *u) {
  trilha_constants *all = trilha_analysis_alloc(a, u->count, sizeof *all);
  for (size_t i = u->count; all != NULL && i-- > 0;) {
    all[i] = trilha_case_constants(u->cases[i], u->tag);
    if (all[i].count == 0) u->untagged = prepend(a, u->cases[i], u->untagged);
  }
  for (size_t i = u->count; all != NULL && i-- > 0;) {
    for (size_t k = 0; k < all[i].count; k++) {
      void **slot = trilha_analysis_slot(a, u, TRILHA_TABLE_KEY(all[i].hashes[k]));
      if (slot != NULL) *slot = (void *)(uintptr_t)prepend(a, u->cases[i], *slot != NULL ? *slot : u->untagged);
    }
  }
}

const trilha_union *trilha_union_of(trilha_analysis *a, const trilha_case *cases, unsigned type) {
  size_t count = 0;
  for (const trilha_case *c = cases; c != NULL; c = c->next) count += (c->types & type) != 0;
  trilha_union *u = trilha_analysis_alloc(a, 1, sizeof *u);
  if (u == NULL) return NULL;
  if ((u->cases = (const trilha_case **)trilha_analysis_alloc(a, count, sizeof(trilha_case *))) == NULL) return NULL;
  for (const trilha_case *c = cases; c != NULL; c = c->next)
    if ((c->types & type) != 0) u->cases[u->count++] = c;
  if (count < 2) return u;
  if (type == TRILHA_TYPES_OBJECT) u->tag = trilha_cases_tag(cases);
  u->tagged = type != TRILHA_TYPES_OBJECT || u->tag.data != NULL;
  if (u->tagged) index_cases(a, u);
  return u;
}

bool trilha_union_select(const trilha_union *u, const trilha_case *other, const trilha_case_list **ret_list) {
  const trilha_constants wanted = u->tagged ? trilha_case_constants(other, u->tag) : (trilha_constants){0};
  if (wanted.count == 0) return false;
  const trilha_case_list *list = trilha_table_get(&u->cases[0]->analysis->table, u, TRILHA_TABLE_KEY(wanted.hashes[0]));
  *ret_list = list != NULL ? list : u->untagged;
  return list != NULL || wanted.count == 1;
}

bool trilha_tag_excludes(trilha_analysis *a, const trilha_json_value *node, const trilha_case *other) {
  const trilha_seeds seeds = {.count = 1, .items = {{.node = node}}};
  trilha_case *cases = NULL;
  if (!trilha_analysis_expand(a, &seeds, TRILHA_TYPES_OBJECT, TRILHA_EXPAND_UNIONS, &cases)) return false;
  for (const trilha_case *c = cases; c != NULL; c = c->next) {
    const trilha_text tag = find_tag(c, other);
    if (tag.data == NULL || (!trilha_case_requires(c, tag) && !trilha_case_requires(other, tag))) return false;
  }
  return true;
}

/* --- exclusive branches ------------------------------------------------------------------------------------------ */

/* The cases of each branch. */
typedef struct branches {
  trilha_analysis *a;
  size_t count;
  trilha_case **cases;
} branches;

static const trilha_case *first_of(const trilha_case *c, unsigned type) {
  while (c != NULL && (c->types & type) == 0) c = c->next;
  return c;
}

/* Records that `key` belongs to a branch. Returns false if another branch has it. */
static bool claim(const branches *b, const void *owner, trilha_text key, size_t branch) {
  void **slot = trilha_analysis_slot(b->a, owner, key);
  if (slot != NULL && *slot == NULL) *slot = b->cases[branch];
  return slot != NULL && *slot == b->cases[branch];
}

/* An object without the tag is one more value, which only one branch may admit. */
static bool tags_differ(const branches *b, unsigned type, trilha_text tag) {
  const void *owner = trilha_analysis_alloc(b->a, 1, 1);
  for (size_t i = 0; owner != NULL && i < b->count; i++) {
    for (const trilha_case *c = first_of(b->cases[i], type); c != NULL; c = first_of(c->next, type)) {
      const trilha_constants own = trilha_case_constants(c, tag);
      if (own.count == 0) return false;
      if (tag.data != NULL && !trilha_case_requires(c, tag) && !claim(b, owner, TRILHA_TEXT(""), i)) return false;
      for (size_t k = 0; k < own.count; k++)
        if (!claim(b, owner, TRILHA_TABLE_KEY(own.hashes[k]), i)) return false;
    }
  }
  return owner != NULL;
}

static bool exclusive_for(const branches *b, unsigned type) {
  const trilha_case *first = NULL, *last = NULL;
  for (size_t i = 0; i < b->count; i++) {
    const trilha_case *c = first_of(b->cases[i], type);
    if (c != NULL && first != NULL) last = c;
    if (first == NULL) first = c;
  }
  if (last == NULL) return true;
  return tags_differ(b, type, type == TRILHA_TYPES_OBJECT ? find_tag(first, last) : (trilha_text){NULL, 0});
}

static bool is_exclusive(trilha_analysis *a, const trilha_json_value *list, unsigned types) {
  branches b = {a, 0, (trilha_case **)trilha_analysis_alloc(a, list->size, sizeof(trilha_case *))};
  if (b.cases == NULL) return false;
  TRILHA_EACH_ITEM(item, list) {
    const trilha_seeds seeds = {.count = 1, .items = {{.node = item}}};
    if (!trilha_analysis_expand(a, &seeds, types, TRILHA_EXPAND_UNIONS, &b.cases[b.count++])) return false;
  }
  for (unsigned type = 1; type <= types; type <<= 1)
    if ((types & type) != 0 && !exclusive_for(&b, type)) return false;
  return true;
}

bool trilha_analysis_exclusive(trilha_analysis *a, const trilha_json_value *list, unsigned types) {
  void **slot = trilha_analysis_slot(a, list, TRILHA_TABLE_KEY(types));
  if (slot != NULL && *slot == NULL) *slot = is_exclusive(a, list, types) ? (void *)slot : a;
  return slot != NULL && *slot != a;
}
