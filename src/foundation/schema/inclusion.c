/* The inclusion check. Both schemas are walked together, value by value. "Compatible" is proved keyword by keyword.
 * Where the proof fails, example documents are tried on the validator: one that only the older schema accepts makes the
 * change breaking, and without one it is undecided, unless the difference is certain.
 *
 * The unit of the proof is a goal: the older and the newer subschemas of one value. Each goal is assumed to hold until
 * its evaluation fails, which puts the goals that relied on it back in the queue. So shared and recursive definitions
 * are compared once, without recursion. Findings are then collected from the failed goals, by the shortest path. */
#include "schema/inclusion.h"

#include "base/error.h"
#include "json/number.h"
#include "schema/inclusion_internal.h"

typedef struct goal {
  struct goal *next; /* in the queue */
  struct dependent *dependents;
  trilha_case *older, *newer;
  const trilha_union *unions[7]; /* of `newer`, by type */
  bool incomplete, failed, queued;
  bool reported[2]; /* by whether it was reached on a certain path */
  size_t older_count, newer_count;
  const trilha_json_value *nodes[]; /* the seeds */
} goal;

typedef struct dependent {
  struct dependent *next;
  goal *goal;
} dependent;

/* One value on the way from the root. */
typedef struct place {
  const struct place *parent;
  const trilha_case *container; /* the parent's case in the older schema */
  trilha_text name;             /* of the member; absent for an item */
  size_t index;
  bool any; /* it stands for every further item, or every unlisted name */
  int depth;
  trilha_seeds older, newer;
  goal *goal;
  struct place *next; /* in the queue of places to report on */
  int uncertain;
} place;

typedef struct comparison {
  trilha_analyses both;
  trilha_arena *arena;
  trilha_inclusion *result;
  goal *first_goal, *last_goal;
  goal *evaluating; /* NULL while findings are collected */
  place *last_place;
  int quiet;     /* above 0: only the proof matters */
  int uncertain; /* above 0: a union or condition on the way may make up for a difference */
} comparison;

static bool is_exhausted(const comparison *c) {
  return trilha_analysis_exhausted(&c->both.older) || trilha_analysis_exhausted(&c->both.newer);
}

static bool is_full(const comparison *c) {
  return c->result->result == TRILHA_BREAKING && c->result->count == TRILHA_INCLUSION_FINDINGS_MAX;
}

/* --- findings ----------------------------------------------------------------------------------------------------- */

typedef struct witness {
  comparison *c;
  const place *at;
  char *document;
  bool refuted; /* a document was valid under both schemas */
  bool local;   /* a value told the two subschemas apart */
} witness;

static bool tells_apart(witness *w, const place *at, trilha_text json);

typedef struct wrapping {
  witness *w;
  const place *at;
} wrapping;

static bool try_candidate(void *user, trilha_text json) {
  const wrapping *step = user;
  return tells_apart(step->w, step->at, json);
}

/* Tests a value, then the containers built around it, up to the whole document. */
static bool tells_apart(witness *w, const place *at, trilha_text json) {
  comparison *c = w->c;
  if (trilha_analysis_validate(&c->both.older, &at->older, json) != TRILHA_VERDICT_VALID) return false;
  if (trilha_analysis_validate(&c->both.newer, &at->newer, json) != TRILHA_VERDICT_INVALID) {
    w->refuted = true;
    return false;
  }
  w->local = true;
  if (at->depth > TRILHA_ANALYSIS_DEPTH_MAX) return false;
  if (at->parent == NULL) {
    w->document = trilha_arena_copy(c->arena, json);
    if (w->document == NULL) c->both.older.no_memory = true;
    return true;
  }
  const trilha_example_wish wish = {.name = at->name, .value = json, .index = at->index};
  wrapping step = {w, at->parent};
  unsigned type = at->name.data == NULL ? TRILHA_TYPES_ARRAY : TRILHA_TYPES_OBJECT;
  return trilha_example_search(&c->both.older, at->container, type, &wish, try_candidate, &step);
}

static void add_pointer(trilha_buffer *out, const place *at) {
  if (at->parent == NULL) return;
  add_pointer(out, at->parent);
  trilha_buffer_add_char(out, '/');
  if (at->any)
    trilha_buffer_add_char(out, '*');
  else if (at->name.data == NULL)
    trilha_buffer_add_u64(out, at->index);
  else
    trilha_json_pointer_add(out, at->name);
}

/* Keeps one finding for each pointer and keyword. The first breaking one replaces all that are undecided. */
static void record(comparison *c, const place *at, trilha_text member, trilha_difference found) {
  trilha_inclusion *result = c->result;
  if (c->quiet > 0 || (!found.breaking && result->result == TRILHA_BREAKING)) return;
  if (found.breaking && result->result != TRILHA_BREAKING) result->count = 0;
  result->result = found.breaking ? TRILHA_BREAKING : TRILHA_COMPATIBILITY_UNDECIDED;
  TRILHA_BUFFER_SCOPED pointer = {0};
  add_pointer(&pointer, at);
  if (member.data != NULL) trilha_buffer_add_char(&pointer, '/');
  if (member.data != NULL) trilha_json_pointer_add(&pointer, member);
  found.pointer = pointer.failed == TRILHA_OK ? trilha_arena_copy(c->arena, trilha_buffer_text(&pointer)) : NULL;
  if (found.pointer == NULL) c->both.older.no_memory = true;
  if (found.pointer == NULL || result->count == TRILHA_INCLUSION_FINDINGS_MAX) return;
  for (size_t i = 0; i < result->count; i++) {
    const trilha_difference *known = &result->differences[i];
    if (strcmp(known->pointer, found.pointer) == 0 && strcmp(known->keyword, found.keyword) == 0) return;
  }
  result->differences[result->count++] = found;
}

/* The values of one type that an older case allows, held against one newer case. */
typedef struct match {
  comparison *c;
  const place *at;
  const trilha_case *older, *newer;
  unsigned type;
  bool proved;
} match;

/* Reports that the proof failed at a keyword. `certain`: it is breaking even if no valid example can be built. */
static void differs(match *m, const char *keyword, trilha_text member, trilha_example_wish wish, bool certain) {
  comparison *c = m->c;
  m->proved = false;
  if (c->quiet > 0 || is_full(c)) return;
  witness w = {.c = c, .at = m->at};
  wrapping step = {&w, m->at};
  wish.near = m->newer;
  (void)trilha_example_search(&c->both.older, m->older, m->type, &wish, try_candidate, &step);
  bool breaking = w.document != NULL || (c->uncertain == 0 && (w.local || (certain && !w.refuted)));
  record(c, m->at, member, (trilha_difference){.keyword = keyword, .example = w.document, .breaking = breaking});
}

static void keyword_differs(match *m, schema_keyword keyword, size_t size) {
  trilha_example_wish wish = {.size = size, .repeats = keyword == KW_UNIQUE_ITEMS};
  differs(m, trilha_schema_keyword_name(keyword), (trilha_text){NULL, 0}, wish, false);
}

/* --- assertions --------------------------------------------------------------------------------------------------- */

static void compare_counts(match *m, schema_keyword minimum, schema_keyword maximum) {
  size_t most = trilha_case_most(m->newer, maximum);
  if (trilha_case_least(m->older, minimum) < trilha_case_least(m->newer, minimum)) keyword_differs(m, minimum, 0);
  if (trilha_case_most(m->older, maximum) > most) keyword_differs(m, maximum, most + 1);
}

/* Whether an older bound implies a newer one. `sign` is 1 for lower bounds and -1 for upper ones. */
static bool bound_implies(const match *m, const trilha_json_value *older, bool older_exclusive,
                          const trilha_json_value *newer, bool newer_exclusive, int sign) {
  if (older == NULL) return false;
  int64_t x = 0, y = 0;
  if (m->type == TRILHA_TYPES_INTEGER && older_exclusive && !newer_exclusive &&
      trilha_number_to_i64(trilha_json_text(older), &x) && trilha_number_to_i64(trilha_json_text(newer), &y) &&
      x > INT64_MIN && x < INT64_MAX && x + sign == y)
    return true;
  int order = trilha_number_compare(trilha_json_text(older), trilha_json_text(newer));
  return order == 0 ? older_exclusive || !newer_exclusive : (order > 0) == (sign > 0);
}

static void compare_bound(match *m, const trilha_outline *newer, schema_keyword keyword) {
  if (newer->kw[keyword] == NULL) return;
  bool lower = keyword == KW_MINIMUM || keyword == KW_EXCLUSIVE_MINIMUM;
  bool exclusive = keyword == KW_EXCLUSIVE_MINIMUM || keyword == KW_EXCLUSIVE_MAXIMUM;
  for (size_t i = 0; i < m->older->count; i++) {
    const trilha_json_value *const *kw = m->older->parts[i].outline->kw;
    int sign = lower ? 1 : -1;
    if (bound_implies(m, kw[lower ? KW_MINIMUM : KW_MAXIMUM], false, newer->kw[keyword], exclusive, sign) ||
        bound_implies(m, kw[lower ? KW_EXCLUSIVE_MINIMUM : KW_EXCLUSIVE_MAXIMUM], true, newer->kw[keyword], exclusive,
                      sign))
      return;
  }
  keyword_differs(m, keyword, 0);
}

static void compare_multiple(match *m, const trilha_json_value *divisor) {
  enum { DIGIT_STEPS = 100000 };
  if (divisor == NULL) return;
  if (m->type == TRILHA_TYPES_INTEGER &&
      trilha_number_is_multiple(TRILHA_TEXT("1"), trilha_json_text(divisor), DIGIT_STEPS) == 1)
    return;
  for (size_t i = 0; i < m->older->count; i++) {
    const trilha_json_value *own = m->older->parts[i].outline->kw[KW_MULTIPLE_OF];
    if (own != NULL && trilha_number_is_multiple(trilha_json_text(own), trilha_json_text(divisor), DIGIT_STEPS) == 1)
      return;
  }
  keyword_differs(m, KW_MULTIPLE_OF, 0);
}

/* Keywords that are only proved by the older schema having the same, together with their companions. */
static const struct opaque {
  unsigned types;
  schema_keyword keywords[3];
} OPAQUE[] = {
    {TRILHA_TYPES_ANY, {KW_CONST}},
    {TRILHA_TYPES_ANY, {KW_ENUM}},
    {TRILHA_TYPES_ANY, {KW_NOT}},
    {TRILHA_TYPES_ANY, {KW_IF, KW_THEN, KW_ELSE}},
    {TRILHA_TYPES_STRING, {KW_PATTERN}},
    {TRILHA_TYPES_STRING, {KW_FORMAT}},
    {TRILHA_TYPES_ARRAY, {KW_UNIQUE_ITEMS}},
    {TRILHA_TYPES_ARRAY, {KW_CONTAINS, KW_MIN_CONTAINS, KW_MAX_CONTAINS}},
    {TRILHA_TYPES_OBJECT, {KW_PROPERTY_NAMES}},
    {TRILHA_TYPES_OBJECT, {KW_DEPENDENT_REQUIRED}},
    {TRILHA_TYPES_OBJECT, {KW_DEPENDENT_SCHEMAS}},
    {TRILHA_TYPES_OBJECT, {KW_DEPENDENCIES}},
};

/* Tries examples of several sizes. */
static void opaque_differs(match *m, schema_keyword keyword) {
  keyword_differs(m, keyword, 0);
  if (m->type == TRILHA_TYPES_ARRAY) keyword_differs(m, keyword, 2);
  if (m->type != TRILHA_TYPES_OBJECT) return;
  for (size_t size = 1; size <= 4; size++) keyword_differs(m, keyword, size);
  keyword_differs(m, keyword, SIZE_MAX);
}

static bool compare_place(comparison *c, const place *at);

/* Whether the older values that satisfy `older_then` also satisfy `newer_then`. */
static bool consequence_holds(const match *m, const trilha_json_value *older_then,
                              const trilha_json_value *newer_then) {
  place same_value = {.parent = m->at, .older = m->at->older, .newer = {.count = 1, .items = {{.node = newer_then}}}};
  if (older_then == NULL || newer_then == NULL || same_value.older.count == TRILHA_ANALYSIS_SEEDS_MAX)
    return newer_then == NULL;
  same_value.older.items[same_value.older.count++] = (trilha_seed){.node = older_then};
  m->c->quiet++;
  const bool holds = compare_place(m->c, &same_value);
  m->c->quiet--;
  return holds;
}

/* A tagged union written as conditions: one for a new tag never applies to older values, and one that is kept may
 * have a compatible `then`. */
static bool condition_holds(const match *m, const trilha_outline *newer) {
  if (m->type != TRILHA_TYPES_OBJECT || newer->kw[KW_ELSE] != NULL) return false;
  if (trilha_tag_excludes(&m->c->both.newer, newer->kw[KW_IF], m->older)) return true;
  for (size_t i = 0; i < m->older->count; i++) {
    const trilha_outline *older = m->older->parts[i].outline;
    if (trilha_same_keyword(&m->c->both, older, newer, KW_IF) &&
        consequence_holds(m, older->kw[KW_THEN], newer->kw[KW_THEN]))
      return true;
  }
  return false;
}

static void compare_opaque(match *m, const trilha_outline *newer, const struct opaque *group) {
  schema_keyword keyword = group->keywords[0];
  const trilha_json_value *value = newer->kw[keyword];
  if (value == NULL || (group->types & m->type) == 0) return;
  if (keyword == KW_UNIQUE_ITEMS && value->type == TRILHA_JSON_FALSE) return;
  for (size_t i = 0; i < m->older->count; i++) {
    bool same = true;
    for (size_t k = 0; k < 3 && same; k++)
      same = trilha_same_keyword(&m->c->both, m->older->parts[i].outline, newer, group->keywords[k]);
    if (same) return;
  }
  if (keyword != KW_IF || !condition_holds(m, newer)) opaque_differs(m, keyword);
}

/* --- members and items -------------------------------------------------------------------------------------------- */

static bool is_decided(const match *m) {
  return !m->proved && m->c->quiet > 0;
}

/* The pattern that a seed stands under; absent for additionalProperties. */
static trilha_text pattern_of(const trilha_seed *seed) {
  bool inside = seed->node > seed->patterns && seed->node < trilha_json_next(seed->patterns);
  return inside ? trilha_json_text(seed->node - 1) : (trilha_text){NULL, 0};
}

/* Whether two seeds apply to the same names. */
static bool same_names(const trilha_seed *x, const trilha_seed *y) {
  if (x->patterns == NULL || y->patterns == NULL) return false;
  trilha_text left = pattern_of(x), right = pattern_of(y);
  if (left.data != NULL || right.data != NULL)
    return left.data != NULL && right.data != NULL && trilha_text_equal(left, right);
  TRILHA_EACH_KEY(key, x->patterns) {
    if (trilha_json_member_text(y->patterns, trilha_json_text(key)) == NULL) return false;
  }
  return true;
}

/* For the proof an optional seed counts in the newer schema and not in the older one. One that both have under the same
 * pattern is compared by itself. */
static void compare_child(match *m, place *child) {
  child->parent = m->at;
  child->container = m->older;
  child->depth = m->at->depth + 1;
  const trilha_seeds older = child->older, newer = child->newer;
  bool optional = false;
  child->older.count = child->newer.count = 0;
  for (size_t i = 0; i < older.count; i++) {
    optional = optional || older.items[i].optional;
    if (!older.items[i].optional) child->older.items[child->older.count++] = older.items[i];
  }
  for (size_t k = 0; k < newer.count; k++) {
    const trilha_seed *seed = &newer.items[k];
    bool settled = seed->optional && child->name.data == NULL && trilha_json_is(seed->node - 1, "contains");
    for (size_t i = 0; i < older.count && !settled; i++) {
      if (!same_names(&older.items[i], seed)) continue;
      place alone = *child;
      alone.older = alone.newer = (trilha_seeds){.count = 1};
      alone.older.items[0] = older.items[i];
      alone.newer.items[0] = *seed;
      m->c->uncertain++;
      if (!compare_place(m->c, &alone)) m->proved = false;
      m->c->uncertain--;
      settled = true;
    }
    optional = optional || seed->optional;
    if (!settled) child->newer.items[child->newer.count++] = *seed;
  }
  m->c->uncertain += optional;
  if (!compare_place(m->c, child)) m->proved = false;
  m->c->uncertain -= optional;
}

static void compare_conditional_member(match *m, const trilha_case *older, const place *member, int depth);

static void compare_listing(match *m, const trilha_json_value *node, const place *member, int depth) {
  if (node == NULL || node->type != TRILHA_JSON_OBJECT) return;
  const trilha_seeds seeds = {.count = 1, .items = {{.node = node}}};
  trilha_case *cases = NULL;
  if (!trilha_analysis_expand(&m->c->both.older, &seeds, TRILHA_TYPES_OBJECT, TRILHA_EXPAND_UNIONS, &cases))
    m->proved = false;
  for (const trilha_case *c = cases; c != NULL; c = c->next) {
    place child = *member;
    trilha_case_member(c, member->name, &child.older);
    if (child.older.listed) compare_child(m, &child);
    compare_conditional_member(m, c, member, depth + 1);
  }
}

/* A name that the older schema lists only under a condition was in use, with the values that it allows there. */
static void compare_conditional_member(match *m, const trilha_case *older, const place *member, int depth) {
  enum { CONDITIONS_DEPTH_MAX = 64 }; /* an `else` can hold the next condition, or refer back to its own */
  if (depth == CONDITIONS_DEPTH_MAX) m->proved = false;
  for (size_t i = 0; i < older->count && depth < CONDITIONS_DEPTH_MAX; i++) {
    const trilha_json_value *const *kw = older->parts[i].outline->kw;
    compare_listing(m, kw[KW_THEN], member, depth);
    compare_listing(m, kw[KW_ELSE], member, depth);
    TRILHA_EACH_KEY(key, kw[KW_DEPENDENT_SCHEMAS]) compare_listing(m, key + 1, member, depth);
    TRILHA_EACH_KEY(key, kw[KW_DEPENDENCIES]) compare_listing(m, key + 1, member, depth);
  }
}

static void compare_member(match *m, trilha_text name) {
  m->c->both.older.steps++;
  if (is_decided(m)) return;
  place child = {.name = name.data == NULL ? TRILHA_TEXT("unlisted") : name, .any = name.data == NULL};
  trilha_case_member(m->older, name, &child.older);
  trilha_case_member(m->newer, name, &child.newer);
  if (child.older.listed || !child.newer.listed || !trilha_case_leaves_unused(m->older, name))
    compare_child(m, &child);
  else
    compare_conditional_member(m, m->older, &child, 0);
}

static void compare_object(match *m) {
  compare_counts(m, KW_MIN_PROPERTIES, KW_MAX_PROPERTIES);
  for (size_t i = 0; i < m->newer->count; i++) {
    const trilha_outline *newer = m->newer->parts[i].outline;
    TRILHA_EACH_ITEM(name, newer->kw[KW_REQUIRED]) {
      if (!trilha_case_requires(m->older, trilha_json_text(name)))
        differs(m, "required", trilha_json_text(name), (trilha_example_wish){0}, true);
      if (is_decided(m)) return;
    }
    TRILHA_EACH_KEY(key, newer->kw[KW_PROPERTIES]) {
      if (!trilha_case_lists(m->older, trilha_json_text(key))) compare_member(m, trilha_json_text(key));
    }
  }
  for (size_t i = 0; i < m->older->count; i++) {
    TRILHA_EACH_KEY(key, m->older->parts[i].outline->kw[KW_PROPERTIES]) {
      compare_member(m, trilha_json_text(key));
    }
  }
  compare_member(m, (trilha_text){NULL, 0});
}

static void compare_array(match *m) {
  compare_counts(m, KW_MIN_ITEMS, KW_MAX_ITEMS);
  size_t prefix = trilha_case_prefix(m->older), most = trilha_case_most(m->older, KW_MAX_ITEMS);
  if (trilha_case_prefix(m->newer) > prefix) prefix = trilha_case_prefix(m->newer);
  for (size_t i = 0; i <= prefix && i < most && !is_decided(m); i++) {
    place child = {.index = i, .any = i == prefix};
    trilha_case_item(m->older, i, &child.older);
    trilha_case_item(m->newer, i, &child.newer);
    compare_child(m, &child);
  }
}

static bool compare_cases(match m) {
  m.proved = true;
  m.c->both.older.steps++;
  for (size_t i = 0; i < m.newer->count; i++) {
    const trilha_outline *newer = m.newer->parts[i].outline;
    for (size_t k = 0; k < sizeof OPAQUE / sizeof OPAQUE[0]; k++) compare_opaque(&m, newer, &OPAQUE[k]);
    if (newer->kw[KW_ONE_OF] != NULL &&
        !trilha_one_of_holds(&m.c->both, m.at->goal->older, m.older, m.newer, i, m.type))
      opaque_differs(&m, KW_ONE_OF);
    if ((m.type & TRILHA_TYPES_NUMBER) == 0) continue;
    compare_bound(&m, newer, KW_MINIMUM);
    compare_bound(&m, newer, KW_EXCLUSIVE_MINIMUM);
    compare_bound(&m, newer, KW_MAXIMUM);
    compare_bound(&m, newer, KW_EXCLUSIVE_MAXIMUM);
    compare_multiple(&m, newer->kw[KW_MULTIPLE_OF]);
  }
  if (m.type == TRILHA_TYPES_STRING) compare_counts(&m, KW_MIN_LENGTH, KW_MAX_LENGTH);
  if (m.type == TRILHA_TYPES_ARRAY) compare_array(&m);
  if (m.type == TRILHA_TYPES_OBJECT) compare_object(&m);
  return m.proved;
}

/* --- one value ---------------------------------------------------------------------------------------------------- */

static bool is_not_included(void *user, trilha_text json) {
  const match *m = user;
  return trilha_analysis_validate(&m->c->both.older, &m->at->older, json) != TRILHA_VERDICT_INVALID &&
         trilha_analysis_validate(&m->c->both.newer, &m->at->newer, json) != TRILHA_VERDICT_VALID;
}

static bool has_few_values(const match *m) {
  const trilha_json_value *values = trilha_case_keyword(m->older, KW_CONST);
  if (values == NULL) values = trilha_case_keyword(m->older, KW_ENUM);
  if (values == NULL) return m->type == TRILHA_TYPES_NULL || m->type == TRILHA_TYPES_BOOLEAN;
  size_t bytes = 0; /* of the longest spelling: a value that is too long for an example would go untested */
  for (const trilha_json_value *v = values; v < trilha_json_next(values); v++) {
    bytes = values->type == TRILHA_JSON_ARRAY && m->type < TRILHA_TYPES_ARRAY ? 0 : bytes;
    bytes += 6 * (size_t)v->size + 6;
    if (bytes > TRILHA_EXAMPLE_BYTES_MAX) return false;
  }
  return true;
}

enum { EXAMPLE_BRANCHES_MAX = 16 };

/* The newer cases that an older case may fit. */
typedef struct candidates {
  const trilha_union *all;
  bool selected; /* by their tag: only those of `list` */
  const trilha_case_list *list;
  size_t *start; /* in `all`: branches usually keep their order, so the search resumes after the last fit */
} candidates;

/* Returns whether one candidate includes the older case. */
static bool compare_candidates(match m, const candidates *among) {
  for (const trilha_case_list *l = among->list; among->selected && l != NULL; l = l->next) {
    m.newer = l->item;
    if (compare_cases(m)) return true;
  }
  for (size_t n = 0; !among->selected && n < among->all->count && !is_exhausted(m.c); n++) {
    const size_t i = (*among->start + n) % among->all->count;
    m.newer = among->all->cases[i];
    if (!compare_cases(m)) continue;
    *among->start = i + 1;
    return true;
  }
  return false;
}

static bool fits_one(match m, const candidates *among) {
  m.c->quiet++;
  const bool proved = compare_candidates(m, among);
  m.c->quiet--;
  return proved;
}

static bool compare_type(match m, const trilha_union *newer, size_t *start) {
  const trilha_text none = {NULL, 0};
  const trilha_example_wish smallest = {0};
  candidates among = {.all = newer, .start = start};
  among.selected = trilha_union_select(newer, m.older, &among.list);
  m.newer = newer->count == 0 ? NULL : newer->cases[newer->count - 1];
  const char *keyword = m.at->goal->newer == NULL ? "false" : newer->count == 0 ? "type" : "enum";
  if (has_few_values(&m)) {
    if (among.selected && m.type < TRILHA_TYPES_ARRAY && fits_one(m, &among)) return true;
    if (!trilha_example_search(&m.c->both.older, m.older, m.type, &smallest, is_not_included, &m))
      return !is_exhausted(m.c);
    differs(&m, keyword, none, smallest, false);
    return false;
  }
  if (newer->count == 0) differs(&m, keyword, none, smallest, true);
  if (newer->count <= 1) return newer->count == 1 && compare_cases(m);
  const bool proved = fits_one(m, &among);
  if (proved || m.c->quiet > 0) return proved;
  m.c->uncertain++;
  const size_t before = m.c->result->result == TRILHA_BREAKING ? m.c->result->count : 0;
  const bool one = among.selected && among.list != newer->untagged && among.list->next == NULL;
  if (!one) differs(&m, "anyOf", none, smallest, false);
  /* Where the tag is gone, the other branches of a small union may still yield an example. */
  among.selected = among.selected && (among.list != newer->untagged || newer->count > EXAMPLE_BRANCHES_MAX);
  if (m.c->result->result != TRILHA_BREAKING || m.c->result->count == before) (void)compare_candidates(m, &among);
  m.c->uncertain--;
  return false;
}

static bool is_conditional(const trilha_case *c) {
  static const schema_keyword keywords[] = {KW_NOT,
                                            KW_IF,
                                            KW_ONE_OF,
                                            KW_DEPENDENT_SCHEMAS,
                                            KW_DEPENDENCIES,
                                            KW_DEPENDENT_REQUIRED,
                                            KW_PROPERTY_NAMES,
                                            KW_CONTAINS,
                                            KW_MIN_PROPERTIES,
                                            KW_MAX_PROPERTIES};
  for (size_t i = 0; i < sizeof keywords / sizeof keywords[0]; i++)
    if (trilha_case_keyword(c, keywords[i]) != NULL) return true;
  return false;
}

static bool give_up(comparison *c, const place *at, const char *keyword) {
  record(c, at, (trilha_text){NULL, 0}, (trilha_difference){.keyword = keyword});
  return false;
}

/* Compares the cases of `at->goal`. */
static bool compare_goal(comparison *c, const place *at) {
  goal *g = at->goal;
  if (g->incomplete || is_exhausted(c)) return give_up(c, at, "");
  bool proved = true;
  size_t starts[sizeof g->unions / sizeof g->unions[0]] = {0};
  for (const trilha_case *older = g->older; older != NULL && (proved || (c->quiet == 0 && !is_full(c)));
       older = older->next) {
    bool conditional = is_conditional(older);
    c->uncertain += conditional;
    for (unsigned i = 0, type = 1; type < TRILHA_TYPES_ANY && (proved || c->quiet == 0); i++, type <<= 1) {
      if ((older->types & type) == 0) continue;
      if (g->unions[i] == NULL) g->unions[i] = trilha_union_of(&c->both.newer, g->newer, type);
      if (g->unions[i] == NULL || !compare_type((match){c, at, older, NULL, type, true}, g->unions[i], &starts[i]))
        proved = false;
    }
    c->uncertain -= conditional;
  }
  return proved;
}

/* --- goals -------------------------------------------------------------------------------------------------------- */

static void enqueue(comparison *c, goal *g) {
  if (g->queued || g->failed) return;
  g->queued = true;
  g->next = NULL;
  *(c->first_goal == NULL ? &c->first_goal : &c->last_goal->next) = g;
  c->last_goal = g;
}

static goal *new_goal(comparison *c, const place *at) {
  goal *g = trilha_analysis_alloc(&c->both.newer, 1,
                                  sizeof *g + (at->older.count + at->newer.count) * sizeof(trilha_json_value *));
  if (g == NULL) return NULL;
  for (; g->older_count < at->older.count; g->older_count++)
    g->nodes[g->older_count] = at->older.items[g->older_count].node;
  for (; g->newer_count < at->newer.count; g->newer_count++)
    g->nodes[g->older_count + g->newer_count] = at->newer.items[g->newer_count].node;
  const unsigned types = at->parent == NULL ? TRILHA_TYPES_OBJECT : TRILHA_TYPES_ANY;
  g->incomplete = !trilha_analysis_expand(&c->both.older, &at->older, types, TRILHA_EXPAND_UNIONS, &g->older) ||
                  !trilha_analysis_expand(&c->both.newer, &at->newer, types, TRILHA_EXPAND_UNIONS, &g->newer);
  enqueue(c, g);
  return g;
}

/* All references to one pair of definitions have one goal. NULL when out of memory. */
static goal *find_goal(comparison *c, const place *at) {
  uintptr_t key[2 + 2 * TRILHA_ANALYSIS_SEEDS_MAX] = {
      at->older.count, (at->parent == NULL) * 4U + at->older.overflow * 2U + at->newer.overflow};
  size_t size = 2;
  for (size_t i = 0; i < at->older.count; i++)
    key[size++] = (uintptr_t)trilha_analysis_target(&c->both.older, at->older.items[i].node, true);
  for (size_t i = 0; i < at->newer.count; i++)
    key[size++] = (uintptr_t)trilha_analysis_target(&c->both.newer, at->newer.items[i].node, true);
  void **slot = trilha_analysis_slot(&c->both.newer, &c->result, (trilha_text){(const char *)key, size * sizeof *key});
  if (slot != NULL && *slot == NULL) *slot = new_goal(c, at);
  return slot == NULL ? NULL : *slot;
}

static void evaluate(comparison *c, goal *g) {
  place at = {.goal = g, .older.count = g->older_count, .newer.count = g->newer_count};
  for (size_t i = 0; i < g->older_count; i++) at.older.items[i].node = g->nodes[i];
  for (size_t i = 0; i < g->newer_count; i++) at.newer.items[i].node = g->nodes[g->older_count + i];
  c->evaluating = g;
  g->failed = !compare_goal(c, &at);
  c->evaluating = NULL;
  for (const dependent *d = g->dependents; d != NULL && g->failed; d = d->next) enqueue(c, d->goal);
}

/* When the queue is empty, every goal that has not failed holds. */
static void solve(comparison *c) {
  c->quiet++;
  while (c->first_goal != NULL) {
    goal *g = c->first_goal;
    c->first_goal = g->next;
    g->queued = false;
    if (!g->failed) evaluate(c, g);
  }
  c->quiet--;
}

static bool is_unchanged(comparison *c, const place *at) {
  for (size_t k = 0; k < at->newer.count; k++) {
    bool same = false;
    for (size_t i = 0; i < at->older.count && !same; i++)
      same = trilha_related(&c->both, at->older.items[i].node, at->newer.items[k].node, TRILHA_SAME);
    if (!same) return false;
  }
  return !at->newer.overflow;
}

static void report_later(comparison *c, const place *at, goal *g) {
  if (g->reported[true] || g->reported[c->uncertain == 0]) return;
  g->reported[c->uncertain == 0] = true;
  place *copy = trilha_analysis_alloc(&c->both.newer, 1, sizeof *copy);
  if (copy == NULL) return;
  *copy = *at;
  copy->goal = g;
  copy->uncertain = c->uncertain;
  c->last_place->next = copy;
  c->last_place = copy;
}

/* During an evaluation it returns true for a goal that has not failed yet. */
static bool compare_place(comparison *c, const place *at) {
  if (trilha_seeds_say_nothing(&at->newer) || is_unchanged(c, at)) return true;
  goal *g = is_exhausted(c) ? NULL : find_goal(c, at);
  if (g == NULL) return false;
  if (c->evaluating == NULL) {
    solve(c);
    if (g->failed && c->quiet == 0) report_later(c, at, g);
  } else if (!g->failed && (g->dependents == NULL || g->dependents->goal != c->evaluating)) {
    dependent *d = trilha_analysis_alloc(&c->both.newer, 1, sizeof *d);
    if (d == NULL) return false;
    *d = (dependent){g->dependents, c->evaluating};
    g->dependents = d;
  }
  return !g->failed;
}

trilha_status trilha_schema_includes(const trilha_schema *newer, const trilha_schema *older, trilha_arena *arena,
                                     trilha_inclusion *ret_inclusion, trilha_error *err) {
  *ret_inclusion = (trilha_inclusion){.result = TRILHA_COMPATIBLE};
  comparison c = {.both = {.older.schema = older, .newer.schema = newer}, .arena = arena, .result = ret_inclusion};
  place root = {.older = trilha_analysis_root(&c.both.older), .newer = trilha_analysis_root(&c.both.newer)};
  c.last_place = &root;
  if (trilha_outline_is_dynamic(older) || trilha_outline_is_dynamic(newer)) {
    c.uncertain++;
    (void)give_up(&c, &root, "$dynamicRef");
  }
  const bool proved = compare_place(&c, &root);
  for (const place *at = root.next; at != NULL && at->depth <= TRILHA_JSON_DEPTH_MAX && !is_full(&c); at = at->next) {
    c.uncertain = at->uncertain;
    (void)compare_goal(&c, at);
  }
  if (is_exhausted(&c) || (!proved && ret_inclusion->result == TRILHA_COMPATIBLE)) (void)give_up(&c, &root, "");
  bool no_memory = c.both.older.no_memory || c.both.newer.no_memory;
  trilha_analysis_done(&c.both.older);
  trilha_analysis_done(&c.both.newer);
  return no_memory ? trilha_error_no_memory(err) : TRILHA_OK;
}
