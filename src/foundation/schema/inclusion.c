/* The inclusion check. Both schemas are walked together, value by value. "Compatible" is proved keyword by keyword.
 * Where the proof fails, example documents are tried on the validator: one that only the older schema accepts makes the
 * change breaking, and without one it is undecided, unless the difference is certain. */
#include "schema/inclusion.h"

#include "base/error.h"
#include "json/number.h"
#include "schema/inclusion_internal.h"

/* One value on the way from the root. */
typedef struct place {
  const struct place *parent;
  const trilha_case *container; /* the parent's case in the older schema */
  trilha_text name;             /* of the member; absent for an item */
  size_t index;
  bool any; /* it stands for every further item, or every unlisted name */
  int depth;
  trilha_seeds older, newer;
} place;

typedef struct comparison {
  trilha_analysis older, newer;
  trilha_arena *arena;
  trilha_inclusion *result;
  int quiet;     /* above 0: only the proof matters */
  int uncertain; /* above 0: a union or condition on the way may make up for a difference */
} comparison;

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
  if (trilha_analysis_validate(&c->older, &at->older, json) != TRILHA_VERDICT_VALID) return false;
  if (trilha_analysis_validate(&c->newer, &at->newer, json) != TRILHA_VERDICT_INVALID) {
    w->refuted = true;
    return false;
  }
  w->local = true;
  if (at->parent == NULL) {
    w->document = trilha_arena_copy(c->arena, json);
    if (w->document == NULL) c->older.no_memory = true;
    return true;
  }
  const trilha_example_wish wish = {.name = at->name, .value = json, .index = at->index};
  wrapping step = {w, at->parent};
  unsigned type = at->name.data == NULL ? TRILHA_TYPES_ARRAY : TRILHA_TYPES_OBJECT;
  return trilha_example_search(&c->older, at->container, type, &wish, try_candidate, &step);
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
  if (found.pointer == NULL) c->older.no_memory = true;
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
  if (c->quiet > 0) return;
  witness w = {.c = c, .at = m->at};
  wrapping step = {&w, m->at};
  wish.near = m->newer;
  (void)trilha_example_search(&c->older, m->older, m->type, &wish, try_candidate, &step);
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
    {TRILHA_TYPES_ANY, {KW_ONE_OF}},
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

/* A oneOf whose branches exclude each other is an anyOf, which the expansion has dealt with. */
static bool is_exclusive(const match *m, const trilha_json_value *branches) {
  TRILHA_EACH_ITEM(item, branches) {
    for (const trilha_json_value *other = branches + 1; other < item; other = trilha_json_next(other))
      if (!trilha_analysis_disjoint(&m->c->newer, other, item, m->type)) return false;
  }
  return true;
}

static void compare_opaque(match *m, const trilha_outline *newer, const struct opaque *group) {
  schema_keyword keyword = group->keywords[0];
  const trilha_json_value *value = newer->kw[keyword];
  if (value == NULL || (group->types & m->type) == 0) return;
  if (keyword == KW_UNIQUE_ITEMS && value->type == TRILHA_JSON_FALSE) return;
  if (keyword == KW_ONE_OF && is_exclusive(m, value)) return;
  for (size_t i = 0; i < m->older->count; i++) {
    bool same = true;
    for (size_t k = 0; k < 3 && same; k++)
      same = trilha_same_keyword(&m->c->older, m->older->parts[i].outline, &m->c->newer, newer, group->keywords[k]);
    if (same) return;
  }
  keyword_differs(m, keyword, 0);
  if (m->type == TRILHA_TYPES_ARRAY) keyword_differs(m, keyword, 2);
  if (m->type != TRILHA_TYPES_OBJECT) return;
  for (size_t size = 1; size <= 4; size++) keyword_differs(m, keyword, size);
  keyword_differs(m, keyword, SIZE_MAX);
}

/* --- members and items -------------------------------------------------------------------------------------------- */

static bool compare_place(comparison *c, const place *at);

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

static bool says_nothing(const trilha_seeds *seeds) {
  for (size_t i = 0; i < seeds->count; i++) {
    const trilha_json_value *node = seeds->items[i].node;
    if (node->type == TRILHA_JSON_FALSE || (node->type == TRILHA_JSON_OBJECT && node->size != 0)) return false;
  }
  return true;
}

static void compare_member(match *m, trilha_text name) {
  if (!m->proved && m->c->quiet > 0) return;
  place child = {.name = name.data == NULL ? TRILHA_TEXT("unlisted") : name, .any = name.data == NULL};
  trilha_case_member(m->older, name, &child.older);
  trilha_case_member(m->newer, name, &child.newer);
  bool unused = child.newer.listed && !child.older.listed && says_nothing(&child.older) &&
                trilha_case_keyword(m->older, KW_PROPERTIES) != NULL && !trilha_case_requires(m->older, name);
  if (!unused) compare_child(m, &child);
}

static void compare_object(match *m) {
  compare_counts(m, KW_MIN_PROPERTIES, KW_MAX_PROPERTIES);
  for (size_t i = 0; i < m->newer->count; i++) {
    const trilha_outline *newer = m->newer->parts[i].outline;
    TRILHA_EACH_ITEM(name, newer->kw[KW_REQUIRED]) {
      if (!trilha_case_requires(m->older, trilha_json_text(name)))
        differs(m, "required", trilha_json_text(name), (trilha_example_wish){0}, true);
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
  for (size_t i = 0; i <= prefix && i < most && (m->proved || m->c->quiet == 0); i++) {
    place child = {.index = i, .any = i == prefix};
    trilha_case_item(m->older, i, &child.older);
    trilha_case_item(m->newer, i, &child.newer);
    compare_child(m, &child);
  }
}

static bool compare_cases(match m) {
  m.proved = true;
  for (size_t i = 0; i < m.newer->count; i++) {
    const trilha_outline *newer = m.newer->parts[i].outline;
    for (size_t k = 0; k < sizeof OPAQUE / sizeof OPAQUE[0]; k++) compare_opaque(&m, newer, &OPAQUE[k]);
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
  return trilha_analysis_validate(&m->c->older, &m->at->older, json) != TRILHA_VERDICT_INVALID &&
         trilha_analysis_validate(&m->c->newer, &m->at->newer, json) != TRILHA_VERDICT_VALID;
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

static bool compare_type(match m, const trilha_case *newer_cases) {
  const trilha_text none = {NULL, 0};
  const trilha_example_wish smallest = {0};
  size_t candidates = 0;
  for (const trilha_case *newer = newer_cases; newer != NULL; newer = newer->next) {
    if ((newer->types & m.type) == 0) continue;
    candidates++;
    m.newer = newer;
  }
  const char *keyword = newer_cases == NULL ? "false" : candidates == 0 ? "type" : "enum";
  if (has_few_values(&m)) {
    if (!trilha_example_search(&m.c->older, m.older, m.type, &smallest, is_not_included, &m)) return true;
    differs(&m, keyword, none, smallest, false);
    return false;
  }
  if (candidates == 0) differs(&m, keyword, none, smallest, true);
  if (candidates <= 1) return candidates == 1 && compare_cases(m);
  bool proved = false;
  m.c->quiet++;
  for (m.newer = newer_cases; m.newer != NULL && !proved; m.newer = m.newer->next)
    proved = (m.newer->types & m.type) != 0 && compare_cases(m);
  m.c->quiet--;
  if (proved || m.c->quiet > 0) return proved;
  m.c->uncertain++;
  size_t before = m.c->result->result == TRILHA_BREAKING ? m.c->result->count : 0;
  differs(&m, "anyOf", none, smallest, false);
  for (m.newer = newer_cases; m.newer != NULL; m.newer = m.newer->next) {
    if (m.c->result->result == TRILHA_BREAKING && m.c->result->count > before) break;
    if ((m.newer->types & m.type) != 0) (void)compare_cases(m);
  }
  m.c->uncertain--;
  return false;
}

static bool same_seeds(const trilha_seeds *x, const trilha_seeds *y) {
  for (size_t i = 0; x->count == y->count && i < x->count; i++)
    if (x->items[i].node != y->items[i].node) return false;
  return x->count == y->count;
}

/* True when nothing changed here, or when the same comparison is under way further up in a recursive schema. */
static bool is_settled(comparison *c, const place *at) {
  if (at->newer.overflow) return false;
  for (const place *outer = at->parent; outer != NULL; outer = outer->parent)
    if (outer->parent != NULL && same_seeds(&outer->older, &at->older) && same_seeds(&outer->newer, &at->newer))
      return true;
  for (size_t k = 0; k < at->newer.count; k++) {
    bool same = false;
    for (size_t i = 0; i < at->older.count && !same; i++)
      same = trilha_same_schema(&c->older, at->older.items[i].node, &c->newer, at->newer.items[k].node);
    if (!same) return false;
  }
  return true;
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

static bool compare_place(comparison *c, const place *at) {
  if (says_nothing(&at->newer) || is_settled(c, at)) return true;
  trilha_case *older = NULL, *newer = NULL;
  unsigned types = at->parent == NULL ? TRILHA_TYPES_OBJECT : TRILHA_TYPES_ANY;
  if (at->depth >= TRILHA_ANALYSIS_DEPTH_MAX / 2 ||
      !trilha_analysis_expand(&c->older, &at->older, types, TRILHA_EXPAND_UNIONS, &older) ||
      !trilha_analysis_expand(&c->newer, &at->newer, types, TRILHA_EXPAND_UNIONS, &newer))
    return give_up(c, at, "");
  bool proved = true;
  for (; older != NULL; older = older->next) {
    bool conditional = is_conditional(older);
    c->uncertain += conditional;
    for (unsigned type = 1; type < TRILHA_TYPES_ANY && (proved || c->quiet == 0); type <<= 1)
      if ((older->types & type) != 0 && !compare_type((match){c, at, older, NULL, type, true}, newer)) proved = false;
    c->uncertain -= conditional;
  }
  return proved;
}

trilha_status trilha_schema_includes(const trilha_schema *newer, const trilha_schema *older, trilha_arena *arena,
                                     trilha_inclusion *ret_inclusion, trilha_error *err) {
  *ret_inclusion = (trilha_inclusion){.result = TRILHA_COMPATIBLE};
  comparison c = {.older = {.schema = older}, .newer = {.schema = newer}, .arena = arena, .result = ret_inclusion};
  const place root = {.older = trilha_analysis_root(&c.older), .newer = trilha_analysis_root(&c.newer)};
  if (trilha_outline_is_dynamic(older) || trilha_outline_is_dynamic(newer)) {
    c.uncertain++;
    (void)give_up(&c, &root, "$dynamicRef");
  }
  (void)compare_place(&c, &root);
  if (trilha_analysis_exhausted(&c.older) || trilha_analysis_exhausted(&c.newer)) (void)give_up(&c, &root, "");
  bool no_memory = c.older.no_memory || c.newer.no_memory;
  trilha_analysis_done(&c.older);
  trilha_analysis_done(&c.newer);
  return no_memory ? trilha_error_no_memory(err) : TRILHA_OK;
}
