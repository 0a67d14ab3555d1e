/* Expands subschemas into cases, and steps from a case to its members and items. */
#include "schema/analysis.h"

#include "json/number.h"

void trilha_analysis_done(trilha_analysis *a) {
  trilha_schema_scratch_free(a->scratch);
  trilha_arena_done(&a->arena);
}

void *trilha_analysis_alloc(trilha_analysis *a, size_t count, size_t size) {
  void *memory = trilha_arena_array(&a->arena, count, size);
  if (memory == NULL) a->no_memory = true;
  return memory;
}

const trilha_outline *trilha_analysis_outline(trilha_analysis *a, const trilha_json_value *node) {
  static const trilha_outline anything = {.id = SIZE_MAX, .types = TRILHA_TYPES_ANY};
  a->steps++;
  size_t id = trilha_outline_find(a->schema, node);
  if (id == SIZE_MAX) return &anything;
  if (a->outlines == NULL)
    a->outlines = trilha_analysis_alloc(a, trilha_outline_count(a->schema), sizeof(const trilha_outline *));
  if (a->outlines == NULL) return &anything;
  if (a->outlines[id] == NULL) {
    trilha_outline *outline = trilha_analysis_alloc(a, 1, sizeof *outline);
    if (outline == NULL) return &anything;
    trilha_outline_read(a->schema, id, outline);
    a->outlines[id] = outline;
  }
  return a->outlines[id];
}

void **trilha_analysis_slot(trilha_analysis *a, const void *owner, trilha_text key) {
  void **slot = trilha_table_slot(&a->table, &a->arena, owner, key);
  if (slot == NULL) a->no_memory = true;
  return slot;
}

bool trilha_analysis_first(trilha_analysis *a, const void *owner, trilha_text key) {
  void **slot = trilha_analysis_slot(a, owner, key);
  if (slot == NULL || *slot != NULL) return false;
  *slot = a;
  return true;
}

enum { INDEXED_FROM = 16 }; /* smaller objects and arrays are scanned */

static bool needs_index(trilha_analysis *a, const trilha_json_value *container) {
  const uintptr_t address = (uintptr_t)container;
  return trilha_analysis_first(a, &a->table, TRILHA_TABLE_KEY(address));
}

static void index_value(trilha_analysis *a, const trilha_json_value *container, trilha_text key,
                        const trilha_json_value *value) {
  void **slot = trilha_analysis_slot(a, container, key);
  if (slot != NULL) *slot = (void *)(uintptr_t)value;
}

const trilha_json_value *trilha_analysis_member(trilha_analysis *a, const trilha_json_value *object, trilha_text name) {
  if (object == NULL || object->size < INDEXED_FROM) return trilha_json_member_text(object, name);
  const trilha_json_value *unindexed = needs_index(a, object) ? object : NULL;
  TRILHA_EACH_KEY(key, unindexed) index_value(a, object, trilha_json_text(key), key + 1);
  return trilha_table_get(&a->table, object, name);
}

const trilha_json_value *trilha_analysis_item(trilha_analysis *a, const trilha_json_value *list, size_t index) {
  if (list == NULL || index >= list->size) return NULL;
  const trilha_json_value *item = list + 1;
  if (list->size < INDEXED_FROM) {
    while (index-- > 0) item = trilha_json_next(item);
    return item;
  }
  void **slot = trilha_analysis_slot(a, list, TRILHA_TEXT("items"));
  if (slot != NULL && *slot == NULL) {
    const trilha_json_value **items =
        (const trilha_json_value **)trilha_analysis_alloc(a, list->size, sizeof(trilha_json_value *));
    for (size_t i = 0; items != NULL && i < list->size; i++, item = trilha_json_next(item)) items[i] = item;
    *slot = (void *)items;
  }
  return slot == NULL || *slot == NULL ? NULL : ((const trilha_json_value **)*slot)[index];
}

bool trilha_analysis_has(trilha_analysis *a, const trilha_json_value *list, const trilha_json_value *value) {
  if (list != NULL && list->size >= INDEXED_FROM) {
    const trilha_json_value *unindexed = needs_index(a, list) ? list : NULL;
    TRILHA_EACH_ITEM(item, unindexed) {
      const uint64_t hash = trilha_json_hash(item);
      index_value(a, list, TRILHA_TABLE_KEY(hash), item);
    }
    const uint64_t hash = trilha_json_hash(value);
    const trilha_json_value *found = trilha_table_get(&a->table, list, TRILHA_TABLE_KEY(hash));
    if (found == NULL || trilha_json_equal(found, value)) return found != NULL;
  }
  TRILHA_EACH_ITEM(item, list) {
    if (trilha_json_equal(item, value)) return true;
  }
  return false;
}

bool trilha_keyword_asserts(schema_keyword keyword) {
  return keyword != KW_ANCHOR && keyword != KW_DEFINITIONS && keyword != KW_DEFS && keyword != KW_DYNAMIC_ANCHOR &&
         keyword != KW_ID && keyword != KW_SCHEMA && keyword != KW_TYPE;
}

const trilha_json_value *trilha_analysis_target(trilha_analysis *a, const trilha_json_value *node, bool annotated) {
  enum { HOPS_MAX = 32 }; /* references can form a cycle */
  for (int hop = 0; hop < HOPS_MAX; hop++) {
    const trilha_outline *o = trilha_analysis_outline(a, node);
    if (o->kw[KW_REF] == NULL || o->types != TRILHA_TYPES_ANY || (!annotated && o->kw[KW_ANNOTATION] != NULL)) break;
    for (schema_keyword keyword = KW_NONE + 1; keyword < KW_ANNOTATION; keyword++)
      if (o->kw[keyword] != NULL && keyword != KW_REF && trilha_keyword_asserts(keyword)) return node;
    node = o->kw[KW_REF];
  }
  return node;
}

trilha_seeds trilha_analysis_root(const trilha_analysis *a) {
  return (trilha_seeds){.count = 1, .listed = true, .items = {{.node = trilha_outline_root(a->schema)}}};
}

trilha_verdict trilha_analysis_validate(trilha_analysis *a, const trilha_seeds *seeds, trilha_text json) {
  a->steps += 1 + json.size / 16;
  trilha_json_document *document = NULL;
  trilha_json_limits limits = TRILHA_JSON_LIMITS;
  trilha_status status = a->scratch == NULL ? trilha_schema_scratch_new(&a->scratch, NULL) : TRILHA_OK;
  if (status == TRILHA_OK) status = trilha_json_parse(json, &limits, &document, NULL, NULL);
  if (status == TRILHA_NO_MEMORY) a->no_memory = true;
  trilha_verdict verdict = status == TRILHA_OK ? TRILHA_VERDICT_VALID : TRILHA_VERDICT_UNDECIDED;
  for (size_t i = 0; i < seeds->count && verdict == TRILHA_VERDICT_VALID; i++)
    verdict = trilha_outline_validate(a->schema, seeds->items[i].node, document, a->scratch);
  trilha_json_document_free(document);
  return verdict;
}

/* --- disjoint subschemas ---------------------------------------------------------------------------------------- */

static bool excludes(trilha_analysis *a, const trilha_outline *o, const trilha_json_value *value) {
  if (o->kw[KW_CONST] != NULL && !trilha_json_equal(o->kw[KW_CONST], value)) return true;
  return o->kw[KW_ENUM] != NULL && !trilha_analysis_has(a, o->kw[KW_ENUM], value);
}

static bool values_differ(trilha_analysis *a, const trilha_outline *x, const trilha_outline *y) {
  if (x->kw[KW_CONST] != NULL) return excludes(a, y, x->kw[KW_CONST]);
  TRILHA_EACH_ITEM(item, x->kw[KW_ENUM]) {
    if (!excludes(a, y, item)) return false;
  }
  return x->kw[KW_ENUM] != NULL;
}

static bool disjoint(trilha_analysis *a, const trilha_json_value *x_node, const trilha_json_value *y_node,
                     unsigned types, int depth);

/* Whether a member that `x` requires tells the two objects apart. */
static bool member_differs(trilha_analysis *a, const trilha_outline *x, const trilha_outline *y, int depth) {
  const trilha_json_value *others = y->kw[KW_PATTERN_PROPERTIES] == NULL ? y->kw[KW_ADDITIONAL_PROPERTIES] : NULL;
  TRILHA_EACH_ITEM(name, x->kw[KW_REQUIRED]) {
    const trilha_json_value *in_x = trilha_analysis_member(a, x->kw[KW_PROPERTIES], trilha_json_text(name));
    const trilha_json_value *in_y = trilha_analysis_member(a, y->kw[KW_PROPERTIES], trilha_json_text(name));
    if (disjoint(a, in_x, in_y == NULL ? others : in_y, TRILHA_TYPES_ANY, depth + 1)) return true;
  }
  return false;
}

static bool disjoint(trilha_analysis *a, const trilha_json_value *x_node, const trilha_json_value *y_node,
                     unsigned types, int depth) {
  enum { DEPTH = 5 }; /* enough for two references, a discriminator and its references */
  if (depth > DEPTH || trilha_analysis_exhausted(a)) return false;
  const trilha_outline *x = trilha_analysis_outline(a, x_node), *y = trilha_analysis_outline(a, y_node);
  types &= x->types & y->types;
  if (types == 0 || values_differ(a, x, y)) return true;
  if (x->kw[KW_REF] != NULL) return disjoint(a, x->kw[KW_REF], y_node, types, depth + 1);
  if (y->kw[KW_REF] != NULL) return disjoint(a, x_node, y->kw[KW_REF], types, depth + 1);
  return types == TRILHA_TYPES_OBJECT && (member_differs(a, x, y, depth) || member_differs(a, y, x, depth));
}

bool trilha_analysis_disjoint(trilha_analysis *a, const trilha_json_value *x, const trilha_json_value *y,
                              unsigned types) {
  return disjoint(a, x, y, types, 0);
}

/* --- expansion ---------------------------------------------------------------------------------------------------- */

typedef enum stage { STAGE_ENTER, STAGE_ANY_OF, STAGE_ONE_OF, STAGE_IF } stage;

typedef struct expansion {
  trilha_analysis *a;
  trilha_expansion how;
  trilha_part parts[TRILHA_ANALYSIS_PARTS_MAX];
  bool optional[TRILHA_ANALYSIS_PARTS_MAX];
  size_t count, cases;
  trilha_case **last;
  bool incomplete;
} expansion;

static void push(expansion *e, const trilha_json_value *node, int parent, bool optional) {
  if (node == NULL) return;
  const trilha_outline *outline = trilha_analysis_outline(e->a, node);
  if (outline->id == SIZE_MAX) return;
  for (int at = parent; at >= 0; at = e->parts[at].parent)
    if (e->parts[at].outline == outline) return; /* a cycle of references adds nothing */
  if (e->count == TRILHA_ANALYSIS_PARTS_MAX) {
    e->incomplete = true;
    return;
  }
  e->optional[e->count] = optional;
  e->parts[e->count++] = (trilha_part){outline, parent};
}

static void emit(expansion *e, unsigned types) {
  e->a->steps += e->count;
  trilha_case *c = ++e->cases > TRILHA_ANALYSIS_CASES_MAX
                       ? NULL
                       : trilha_analysis_alloc(e->a, 1, sizeof *c + e->count * sizeof(trilha_part));
  if (c == NULL) {
    e->incomplete = true;
    return;
  }
  c->analysis = e->a;
  c->types = types;
  c->count = e->count;
  memcpy(c->parts, e->parts, e->count * sizeof(trilha_part));
  *e->last = c;
  e->last = &c->next;
}

/* Whether a conditional subschema only narrows what is valid: it annotates nothing and lists no new name. */
static bool only_narrows(expansion *e, const trilha_json_value *node) {
  if (node == NULL) return true;
  for (const trilha_json_value *v = node; v < trilha_json_next(node); v++) {
    if (v->type != TRILHA_JSON_OBJECT) continue;
    const trilha_outline *o = trilha_analysis_outline(e->a, v);
    if (o->kw[KW_ANNOTATION] != NULL || o->kw[KW_REF] != NULL || o->kw[KW_DYNAMIC_REF] != NULL) return false;
    if (v != node && o->kw[KW_PROPERTIES] != NULL) return false;
    TRILHA_EACH_KEY(key, o->kw[KW_PROPERTIES]) {
      bool listed = false;
      for (size_t i = 0; i < e->count && !listed; i++)
        listed = !e->optional[i] &&
                 trilha_analysis_member(e->a, e->parts[i].outline->kw[KW_PROPERTIES], trilha_json_text(key)) != NULL;
      if (!listed) return false;
    }
  }
  return true;
}

static void expand(expansion *e, size_t at, stage step, unsigned types);

/* Continues with up to two more parts, then takes them back. */
static void expand_with(expansion *e, size_t at, stage step, unsigned types, const trilha_json_value *first,
                        const trilha_json_value *second) {
  size_t count = e->count;
  push(e, first, (int)at, false);
  push(e, second, (int)at, false);
  if (step == STAGE_IF)
    expand(e, at + 1, STAGE_ENTER, types);
  else
    expand(e, at, (stage)(step + 1), types);
  e->count = count;
}

static void push_dependents(expansion *e, size_t at, const trilha_json_value *map) {
  TRILHA_EACH_KEY(key, map) {
    if (key[1].type == TRILHA_JSON_OBJECT && !only_narrows(e, key + 1)) push(e, key + 1, (int)at, true);
  }
}

static void enter(expansion *e, size_t at, unsigned types) {
  const trilha_outline *o = e->parts[at].outline;
  bool optional = e->optional[at];
  size_t count = e->count;
  if (optional) {
    e->parts[at].outline = trilha_analysis_outline(e->a, NULL);
    expand(e, at + 1, STAGE_ENTER, types);
    e->parts[at].outline = o;
  }
  push(e, o->kw[KW_REF], (int)at, false);
  push(e, o->kw[KW_DYNAMIC_REF], (int)at, false);
  TRILHA_EACH_ITEM(item, o->kw[KW_ALL_OF]) {
    push(e, item, (int)at, false);
  }
  if (e->how == TRILHA_EXPAND_ANNOTATIONS) {
    push_dependents(e, at, o->kw[KW_DEPENDENT_SCHEMAS]);
    push_dependents(e, at, o->kw[KW_DEPENDENCIES]);
  }
  expand(e, at, STAGE_ANY_OF, types & o->types);
  e->count = count;
}

static void branch(expansion *e, size_t at, stage step, unsigned types, const trilha_json_value *list) {
  if (list == NULL) expand_with(e, at, step, types, NULL, NULL);
  const bool overlap = list != NULL && step == STAGE_ANY_OF && e->how == TRILHA_EXPAND_ANNOTATIONS &&
                       !trilha_analysis_exclusive(e->a, list, types);
  TRILHA_EACH_ITEM(item, list) {
    expand_with(e, at, step, types, item, NULL);
    if (!overlap) continue;
    for (const trilha_json_value *other = list + 1; other < item && !e->incomplete; other = trilha_json_next(other))
      if (!trilha_analysis_disjoint(e->a, other, item, types)) expand_with(e, at, step, types, other, item);
  }
}

static bool lists_as_required(trilha_analysis *a, const trilha_outline *o, const trilha_json_value *name) {
  return trilha_analysis_has(a, o->kw[KW_REQUIRED], name);
}

/* Whether two conditions want different values of a member that an object must have. */
static bool conditions_conflict(const expansion *e, const trilha_outline *x, const trilha_outline *y) {
  TRILHA_EACH_KEY(key, x->kw[KW_PROPERTIES]) {
    const trilha_json_value *other = trilha_analysis_member(e->a, y->kw[KW_PROPERTIES], trilha_json_text(key));
    if (other == NULL || !disjoint(e->a, key + 1, other, TRILHA_TYPES_ANY, 0)) continue;
    if (lists_as_required(e->a, x, key) || lists_as_required(e->a, y, key)) return true;
    for (size_t i = 0; i < e->count; i++)
      if (!e->optional[i] && lists_as_required(e->a, e->parts[i].outline, key)) return true;
  }
  return false;
}

/* The types for which a condition can hold beside those whose `then` is already a part. */
static unsigned types_under(const expansion *e, const trilha_json_value *condition, unsigned types) {
  for (size_t i = 0; i < e->count && (types & TRILHA_TYPES_OBJECT) != 0; i++) {
    if (e->parts[i].parent < 0 || e->optional[i]) continue;
    const trilha_json_value *const *kw = e->parts[e->parts[i].parent].outline->kw;
    if (e->parts[i].outline->node == kw[KW_THEN] && kw[KW_THEN] != NULL && kw[KW_REF] != kw[KW_THEN] &&
        kw[KW_DYNAMIC_REF] != kw[KW_THEN] &&
        conditions_conflict(e, trilha_analysis_outline(e->a, condition), trilha_analysis_outline(e->a, kw[KW_IF])))
      types &= ~(unsigned)TRILHA_TYPES_OBJECT;
  }
  return types;
}

static void expand(expansion *e, size_t at, stage step, unsigned types) {
  e->a->steps += step == STAGE_ENTER;
  if (trilha_analysis_exhausted(e->a)) e->incomplete = true;
  if (types == 0 || e->incomplete) return;
  if (at == e->count) {
    emit(e, types);
    return;
  }
  const trilha_json_value *const *kw = e->parts[at].outline->kw;
  if (step == STAGE_ENTER) {
    enter(e, at, types);
  } else if (step != STAGE_IF) {
    branch(e, at, step, types, kw[step == STAGE_ANY_OF ? KW_ANY_OF : KW_ONE_OF]);
  } else if (e->how == TRILHA_EXPAND_UNIONS || (only_narrows(e, kw[KW_THEN]) && only_narrows(e, kw[KW_ELSE]))) {
    expand(e, at + 1, STAGE_ENTER, types);
  } else {
    expand_with(e, at, step, types_under(e, kw[KW_IF], types), kw[KW_THEN], NULL);
    expand_with(e, at, step, types, kw[KW_ELSE], NULL);
  }
}

bool trilha_analysis_expand(trilha_analysis *a, const trilha_seeds *seeds, unsigned types, trilha_expansion how,
                            trilha_case **ret_cases) {
  expansion e = {.a = a, .how = how, .last = ret_cases, .incomplete = seeds->overflow};
  *ret_cases = NULL;
  for (size_t i = 0; i < seeds->count; i++)
    push(&e, seeds->items[i].node, -1, how == TRILHA_EXPAND_ANNOTATIONS && seeds->items[i].optional);
  expand(&e, 0, STAGE_ENTER, types);
  return !e.incomplete;
}

/* --- members and items ----------------------------------------------------------------------------------------------
 */

static void add_seed(trilha_seeds *seeds, const trilha_json_value *node, bool optional,
                     const trilha_json_value *patterns) {
  if (node == NULL) return;
  for (size_t i = 0; i < seeds->count; i++)
    if (seeds->items[i].node == node && seeds->items[i].optional == optional) return;
  if (seeds->count == TRILHA_ANALYSIS_SEEDS_MAX)
    seeds->overflow = true;
  else
    seeds->items[seeds->count++] = (trilha_seed){node, optional, patterns};
}

static bool is_within(const trilha_case *c, size_t part, size_t ancestor) {
  for (int at = (int)part; at >= 0; at = c->parts[at].parent)
    if ((size_t)at == ancestor) return true;
  return false;
}

/* Adds the unevaluatedProperties (`name`) or unevaluatedItems (`index`) of a part, unless the value is evaluated. */
static void add_unevaluated(const trilha_case *c, size_t part, schema_keyword keyword, trilha_text name, size_t index,
                            trilha_seeds *seeds) {
  if (c->parts[part].outline->kw[keyword] == NULL) return;
  bool members = keyword == KW_UNEVALUATED_PROPERTIES, optional = false;
  for (size_t i = part; i < c->count; i++) {
    if (!is_within(c, i, part)) continue;
    const trilha_json_value *const *kw = c->parts[i].outline->kw;
    if (kw[members ? KW_ADDITIONAL_PROPERTIES : KW_ITEMS] != NULL || (i != part && kw[keyword] != NULL)) return;
    if (members && name.data != NULL && trilha_analysis_member(c->analysis, kw[KW_PROPERTIES], name) != NULL) return;
    if (!members && kw[KW_PREFIX_ITEMS] != NULL && index < kw[KW_PREFIX_ITEMS]->size) return;
    optional = optional || kw[members ? KW_PATTERN_PROPERTIES : KW_CONTAINS] != NULL || kw[KW_ANY_OF] != NULL ||
               kw[KW_IF] != NULL || kw[KW_DEPENDENT_SCHEMAS] != NULL || kw[KW_DEPENDENCIES] != NULL;
  }
  add_seed(seeds, c->parts[part].outline->kw[keyword], optional, NULL);
}

void trilha_case_member(const trilha_case *c, trilha_text name, trilha_seeds *ret_seeds) {
  *ret_seeds = (trilha_seeds){0};
  for (size_t i = 0; i < c->count; i++) {
    const trilha_json_value *const *kw = c->parts[i].outline->kw, *patterns = kw[KW_PATTERN_PROPERTIES];
    const trilha_json_value *own =
        name.data == NULL ? NULL : trilha_analysis_member(c->analysis, kw[KW_PROPERTIES], name);
    ret_seeds->listed = ret_seeds->listed || own != NULL;
    add_seed(ret_seeds, own, false, NULL);
    TRILHA_EACH_KEY(key, patterns) {
      add_seed(ret_seeds, key + 1, true, patterns);
    }
    if (own == NULL) add_seed(ret_seeds, kw[KW_ADDITIONAL_PROPERTIES], patterns != NULL, patterns);
    add_unevaluated(c, i, KW_UNEVALUATED_PROPERTIES, name, 0, ret_seeds);
  }
}

void trilha_case_item(const trilha_case *c, size_t index, trilha_seeds *ret_seeds) {
  *ret_seeds = (trilha_seeds){.listed = true};
  for (size_t i = 0; i < c->count; i++) {
    const trilha_json_value *const *kw = c->parts[i].outline->kw;
    const trilha_json_value *own = trilha_analysis_item(c->analysis, kw[KW_PREFIX_ITEMS], index);
    add_seed(ret_seeds, own != NULL ? own : kw[KW_ITEMS], false, NULL);
    add_seed(ret_seeds, kw[KW_CONTAINS], true, NULL);
    add_unevaluated(c, i, KW_UNEVALUATED_ITEMS, (trilha_text){NULL, 0}, index, ret_seeds);
  }
}

size_t trilha_case_prefix(const trilha_case *c) {
  size_t length = 0;
  for (size_t i = 0; i < c->count; i++) {
    const trilha_json_value *prefix = c->parts[i].outline->kw[KW_PREFIX_ITEMS];
    if (prefix != NULL && prefix->size > length) length = prefix->size;
  }
  return length;
}

const trilha_json_value *trilha_case_keyword(const trilha_case *c, schema_keyword keyword) {
  for (size_t i = 0; i < c->count; i++)
    if (c->parts[i].outline->kw[keyword] != NULL) return c->parts[i].outline->kw[keyword];
  return NULL;
}

static size_t count_of(const trilha_json_value *value, size_t absent) {
  int64_t count = 0;
  if (value == NULL) return absent;
  return trilha_number_to_i64(trilha_json_text(value), &count) ? (size_t)count : SIZE_MAX;
}

size_t trilha_case_least(const trilha_case *c, schema_keyword keyword) {
  size_t least = 0;
  for (size_t i = 0; i < c->count; i++) {
    size_t count = count_of(c->parts[i].outline->kw[keyword], 0);
    if (count > least) least = count;
  }
  return least;
}

size_t trilha_case_most(const trilha_case *c, schema_keyword keyword) {
  size_t most = SIZE_MAX;
  for (size_t i = 0; i < c->count; i++) {
    const trilha_json_value *const *kw = c->parts[i].outline->kw;
    size_t count = count_of(kw[keyword], SIZE_MAX),
           prefix = kw[KW_PREFIX_ITEMS] == NULL ? 0 : kw[KW_PREFIX_ITEMS]->size;
    bool closed = keyword == KW_MAX_ITEMS && kw[KW_ITEMS] != NULL && kw[KW_ITEMS]->type == TRILHA_JSON_FALSE;
    if (closed && prefix < count) count = prefix;
    if (count < most) most = count;
  }
  return most;
}

bool trilha_case_requires(const trilha_case *c, trilha_text name) {
  const trilha_json_value value = {.type = TRILHA_JSON_STRING, .size = (uint32_t)name.size, .u.text = name.data};
  for (size_t i = 0; i < c->count; i++)
    if (trilha_analysis_has(c->analysis, c->parts[i].outline->kw[KW_REQUIRED], &value)) return true;
  return false;
}

bool trilha_case_lists(const trilha_case *c, trilha_text name) {
  for (size_t i = 0; i < c->count; i++)
    if (trilha_analysis_member(c->analysis, c->parts[i].outline->kw[KW_PROPERTIES], name) != NULL) return true;
  return false;
}
