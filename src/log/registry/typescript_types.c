/* Turns one schema into TypeScript types.
 *
 * A value's type is the union of its cases (schema/analysis.h). Its stored type is made by the same walk beside the
 * value's field in the explanation of redaction; without a field the value is as it was published. What TypeScript
 * cannot say (bounds, patterns, conditions, `not`) is left out, so a type accepts more than its schema. The exception
 * is deliberate: an object with `properties` has no other members unless the schema describes some. */
#include "registry/typescript_internal.h"
#include "schema/analysis.h"

enum {
  SHORT_TEXT_MAX = 80,  /* a longer type gets a name before it is repeated */
  TUPLE_ITEMS_MAX = 16, /* a longer list of fixed length stays a list */
  REFERENCES_MAX = 32,  /* in a chain of plain references */
  INDEXED_FROM = 16     /* alternatives of a union */
};

typedef trilha_schema_field field;

typedef struct alternative {
  struct alternative *next;
  const char *text;
  struct alternative *last; /* in the first, as is `count` */
  size_t count;
} alternative;

/* No alternative: never. */
typedef struct type {
  alternative *first;
  bool droppable; /* redaction can leave the value out */
} type;

/* A value to describe. */
typedef struct subject {
  trilha_seeds seeds;
  unsigned types;
  const field *field;
} subject;

typedef struct entry {
  struct entry *next_named;
  subject subject;
  const char *name;
  trilha_text description;
  enum { WAITING, RUNNING, DONE } state;
  type result;
} entry;

typedef struct generator {
  trilha_ts_module *module;
  trilha_analysis analysis;
  const char *published, *stored; /* the names of the roots */
  const trilha_explanation *explanation;
  const trilha_json_value **labels; /* by value of the schema: the nearest key above it */
  entry *first_named, **last_named;
  int depth;
} generator;

static type type_of(generator *g, subject s);

/* --- unions ------------------------------------------------------------------------------------------------------ */

/* `text` must outlive the generator's arena, or be in it. */
static void add(generator *g, type *t, const char *text) {
  if (t->first != NULL && strcmp(t->first->text, "unknown") == 0) return;
  if (strcmp(text, "unknown") == 0) t->first = NULL;
  alternative *first = t->first;
  const bool indexed = first != NULL && first->count >= INDEXED_FROM;
  if (indexed && !trilha_analysis_first(&g->analysis, first, trilha_text_of(text))) return;
  for (const alternative *a = first; a != NULL && !indexed; a = a->next)
    if (strcmp(a->text, text) == 0) return;
  alternative *added = trilha_analysis_alloc(&g->analysis, 1, sizeof *added);
  if (added == NULL) return;
  added->text = text;
  if (first == NULL) t->first = first = added;
  if (first != added) first->last->next = added;
  first->last = added;
  if (++first->count != INDEXED_FROM) return;
  for (const alternative *a = first; a != NULL; a = a->next)
    (void)trilha_analysis_first(&g->analysis, first, trilha_text_of(a->text));
}

static const char *keep(generator *g, const trilha_buffer *text) {
  const char *copy = text->failed == TRILHA_OK ? trilha_arena_copy(&g->analysis.arena, trilha_buffer_text(text)) : NULL;
  g->analysis.no_memory |= copy == NULL;
  return copy == NULL ? "" : copy;
}

static void merge(generator *g, type *t, type other) {
  for (const alternative *a = other.first; a != NULL; a = a->next) add(g, t, a->text);
  t->droppable |= other.droppable;
}

static void write_type(trilha_buffer *out, type t, bool indented) {
  if (t.first == NULL) trilha_buffer_add_string(out, "never");
  for (const alternative *a = t.first; a != NULL; a = a->next) {
    if (a != t.first) trilha_buffer_add_string(out, " | ");
    (indented ? trilha_ts_add_indented : trilha_buffer_add_string)(out, a->text);
  }
}

static bool is_short(type t) {
  size_t size = 0;
  for (const alternative *a = t.first; a != NULL && size <= SHORT_TEXT_MAX; a = a->next) {
    const size_t length = strnlen(a->text, SHORT_TEXT_MAX + 1);
    size += memchr(a->text, '\n', length) != NULL ? SHORT_TEXT_MAX + 1 : length;
  }
  return size <= SHORT_TEXT_MAX;
}

static bool is_unknown(type t) {
  return t.first != NULL && strcmp(t.first->text, "unknown") == 0;
}

/* --- members and items ------------------------------------------------------------------------------------------- */

/* An optional seed need not apply, so it cannot narrow the type. */
static subject subject_of(const trilha_seeds *seeds, const field *f) {
  subject s = {.seeds.listed = seeds->listed, .seeds.overflow = seeds->overflow, .types = TRILHA_TYPES_ANY, .field = f};
  for (size_t i = 0; i < seeds->count; i++)
    if (!seeds->items[i].optional) s.seeds.items[s.seeds.count++].node = seeds->items[i].node;
  return s;
}

static type member_type(generator *g, const trilha_seeds *seeds, const field *parent, trilha_text name) {
  const field *f = parent == NULL ? NULL : trilha_field_member(g->explanation, parent, name);
  if (parent != NULL && f == NULL) return (type){.droppable = true};
  type t = type_of(g, subject_of(seeds, f));
  t.droppable |= parent != NULL && (!seeds->listed || t.first == NULL);
  return t;
}

/* The members that no `properties` lists: those of each pattern, and the remaining ones. */
static type other_members_type(generator *g, const trilha_case *c, const field *parent, bool *ret_described) {
  trilha_seeds seeds;
  trilha_case_member(c, (trilha_text){0}, &seeds);
  *ret_described = seeds.count > 0;
  type all = {0};
  bool any_optional = false;
  for (size_t i = 0; i < seeds.count; i++) {
    if (!seeds.items[i].optional) continue;
    trilha_seeds one = seeds;
    one.items[i].optional = false;
    merge(g, &all, member_type(g, &one, parent, (trilha_text){0}));
    any_optional = true;
  }
  return any_optional ? all : member_type(g, &seeds, parent, (trilha_text){0});
}

/* The item at `index` and, with `onward`, those after it. An item that redaction drops becomes null. */
static type item_type(generator *g, const trilha_case *c, const field *parent, size_t index, bool onward) {
  trilha_seeds seeds;
  trilha_case_item(c, index, &seeds);
  if (parent == NULL) return type_of(g, subject_of(&seeds, NULL));
  type t = {0};
  const field *own = trilha_field_item(g->explanation, parent, index);
  for (const field *f = own != NULL && own->index == index ? own : trilha_field_base(parent)->items; f != NULL;
       f = f->next) {
    if (f->index < index) continue;
    merge(g, &t, type_of(g, subject_of(&seeds, f)));
    if (!onward) break;
  }
  if (t.droppable) add(g, &t, "null");
  return t;
}

static void write_operand(trilha_buffer *out, type t, const char *suffix) {
  const bool is_union = t.first != NULL && t.first->next != NULL && *suffix != '\0';
  if (is_union) trilha_buffer_add_char(out, '(');
  write_type(out, t, false);
  trilha_buffer_add_format(out, "%s%s", is_union ? ")" : "", suffix);
}

static const char *array_text(generator *g, const trilha_case *c, const field *f) {
  const size_t least = trilha_case_least(c, KW_MIN_ITEMS), most = trilha_case_most(c, KW_MAX_ITEMS);
  const size_t prefix = least == most && most <= TUPLE_ITEMS_MAX ? most : trilha_case_prefix(c);
  const type rest = most > prefix ? item_type(g, c, f, prefix, true) : (type){0};
  TRILHA_BUFFER_SCOPED text = {0};
  if (prefix == 0) {
    write_operand(&text, rest, "[]");
    return keep(g, &text);
  }
  trilha_buffer_add_char(&text, '[');
  for (size_t i = 0; i < prefix && i < most; i++) {
    if (i > 0) trilha_buffer_add_string(&text, ", ");
    write_operand(&text, item_type(g, c, f, i, false), i < least ? "" : "?");
  }
  if (rest.first != NULL) {
    trilha_buffer_add_string(&text, ", ...");
    write_operand(&text, rest, "[]");
  }
  trilha_buffer_add_char(&text, ']');
  return keep(g, &text);
}

/* --- objects ----------------------------------------------------------------------------------------------------- */

typedef struct member {
  struct member *next;
  trilha_text name, description;
  type type;
  bool required, conditional;
} member;

typedef struct member_list {
  member *first, *last;
} member_list;

static trilha_text description_of(const trilha_seeds *seeds) {
  trilha_text text = {0};
  for (size_t i = 0; i < seeds->count && text.data == NULL; i++)
    text = trilha_json_member_string(seeds->items[i].node, "description");
  return text;
}

/* `conditional`: the case applies only under a condition, and another one may give the member another type. */
static void add_member(generator *g, member_list *members, const trilha_case *c, const field *f, trilha_text name,
                       bool conditional) {
  void **slot = trilha_analysis_slot(&g->analysis, members, name);
  member *m = slot == NULL ? NULL : *slot;
  if (slot == NULL || (m != NULL && !m->conditional)) return;
  if (m == NULL) {
    if ((m = trilha_analysis_alloc(&g->analysis, 1, sizeof *m)) == NULL) return;
    *(members->first == NULL ? &members->first : &members->last->next) = m;
    *slot = members->last = m;
  }
  trilha_seeds seeds;
  trilha_case_member(c, name, &seeds);
  m->name = name;
  m->description = description_of(&seeds);
  merge(g, &m->type, member_type(g, &seeds, f, name));
  m->required = !conditional && !m->type.droppable && trilha_case_requires(c, name);
  m->conditional = conditional;
}

static void add_listed_members(generator *g, member_list *members, const trilha_case *c, const field *f,
                               bool conditional) {
  for (size_t i = 0; i < c->count; i++) {
    TRILHA_EACH_KEY(key, c->parts[i].outline->kw[KW_PROPERTIES]) {
      add_member(g, members, c, f, trilha_json_text(key), conditional);
    }
  }
}

static void add_conditional_members(generator *g, member_list *members, const trilha_json_value *node, const field *f) {
  if (node == NULL || node->type != TRILHA_JSON_OBJECT) return;
  const trilha_seeds seeds = {.count = 1, .items = {{.node = node}}};
  trilha_case *cases = NULL;
  (void)trilha_analysis_expand(&g->analysis, &seeds, TRILHA_TYPES_OBJECT, TRILHA_EXPAND_ANNOTATIONS, &cases);
  for (const trilha_case *c = cases; c != NULL; c = c->next) add_listed_members(g, members, c, f, true);
}

/* *ret_listed: some `properties` of the case itself has a name. */
static member *members_of(generator *g, const trilha_case *c, const field *f, bool *ret_listed) {
  member_list *members = trilha_analysis_alloc(&g->analysis, 1, sizeof *members);
  *ret_listed = false;
  if (members == NULL) return NULL;
  add_listed_members(g, members, c, f, false);
  *ret_listed = members->first != NULL;
  for (size_t i = 0; i < c->count; i++) {
    const trilha_json_value *const *kw = c->parts[i].outline->kw;
    TRILHA_EACH_ITEM(name, kw[KW_REQUIRED]) add_member(g, members, c, f, trilha_json_text(name), false);
  }
  for (size_t i = 0; i < c->count; i++) {
    const trilha_json_value *const *kw = c->parts[i].outline->kw;
    add_conditional_members(g, members, kw[KW_THEN], f);
    add_conditional_members(g, members, kw[KW_ELSE], f);
    TRILHA_EACH_KEY(key, kw[KW_DEPENDENT_SCHEMAS]) add_conditional_members(g, members, key + 1, f);
    TRILHA_EACH_KEY(key, kw[KW_DEPENDENCIES]) add_conditional_members(g, members, key + 1, f);
  }
  return members->first;
}

static void write_member(generator *g, trilha_buffer *out, member *m) {
  if (!m->required && trilha_ts_is_inherited(m->name)) add(g, &m->type, "Function");
  if (!m->required) add(g, &m->type, "undefined"); /* for exactOptionalPropertyTypes; JSON leaves it out */
  trilha_ts_add_comment(out, "  ", m->description);
  trilha_buffer_add_string(out, "  ");
  trilha_ts_add_key(out, m->name);
  trilha_buffer_add_string(out, m->required ? ": " : "?: ");
  write_type(out, m->type, true);
  trilha_buffer_add_string(out, ";\n");
}

static const char *object_text(generator *g, const trilha_case *c, const field *f) {
  bool listed, described;
  member *members = members_of(g, c, f, &listed);
  type others = other_members_type(g, c, f, &described);
  if (listed && !described) others.first = NULL;
  TRILHA_BUFFER_SCOPED lines = {0}, text = {0};
  for (member *m = members; m != NULL; m = m->next) {
    if (m->type.first == NULL && m->type.droppable) continue;
    write_member(g, &lines, m);
    /* An index signature has to admit the listed members too. */
    if (others.first != NULL && is_short(m->type)) merge(g, &others, m->type);
    if (others.first != NULL && !is_short(m->type)) add(g, &others, "unknown");
  }
  g->analysis.no_memory |= lines.failed != TRILHA_OK;
  const bool one_line = lines.size == 0 && is_short(others);
  trilha_buffer_add_string(&text, one_line ? "{ " : "{\n");
  trilha_buffer_add_text(&text, trilha_buffer_text(&lines));
  if (others.first != NULL || lines.size == 0) {
    trilha_buffer_add_string(&text, one_line ? "[key: string]: " : "  [key: string]: ");
    write_type(&text, others, true);
    trilha_buffer_add_string(&text, one_line ? " " : ";\n");
  }
  trilha_buffer_add_char(&text, '}');
  return keep(g, &text);
}

/* --- one case ---------------------------------------------------------------------------------------------------- */

/* A subschema without `type` that describes members or items is taken to mean an object or an array. */
static unsigned meant_types(const trilha_case *c) {
  const bool object = trilha_case_keyword(c, KW_PROPERTIES) != NULL;
  const bool array = trilha_case_keyword(c, KW_ITEMS) != NULL || trilha_case_keyword(c, KW_PREFIX_ITEMS) != NULL;
  if (c->types != TRILHA_TYPES_ANY || (!object && !array)) return c->types;
  return (object ? TRILHA_TYPES_OBJECT : 0U) | (array ? TRILHA_TYPES_ARRAY : 0U);
}

static void add_literal(generator *g, type *t, const trilha_json_value *value, unsigned types) {
  if ((trilha_types_of(value) & types) == 0) return;
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_ts_add_literal(&text, value);
  add(g, t, keep(g, &text));
}

static void add_scalars(generator *g, type *t, unsigned types) {
  if (types & TRILHA_TYPES_STRING) add(g, t, "string");
  if (types & TRILHA_TYPES_NUMBER) add(g, t, "number");
  if (types & TRILHA_TYPES_BOOLEAN) add(g, t, "boolean");
  if (types & TRILHA_TYPES_NULL) add(g, t, "null");
}

static void add_containers(generator *g, type *t, const trilha_case *c, unsigned types, const field *f) {
  if (types & TRILHA_TYPES_OBJECT) add(g, t, object_text(g, c, f));
  if (types & TRILHA_TYPES_ARRAY) add(g, t, array_text(g, c, f));
}

/* The case's values of these types, as they are published. */
static void add_published(generator *g, type *t, const trilha_case *c, unsigned types) {
  const trilha_json_value *constant = trilha_case_keyword(c, KW_CONST), *choices = trilha_case_keyword(c, KW_ENUM);
  if (constant != NULL) {
    add_literal(g, t, constant, types);
  } else if (choices != NULL) {
    TRILHA_EACH_ITEM(choice, choices) add_literal(g, t, choice, types);
  } else if (types == TRILHA_TYPES_ANY) {
    add(g, t, "unknown");
  } else {
    add_containers(g, t, c, types, NULL);
    add_scalars(g, t, types);
  }
}

/* A field has the outcomes of all branches. That another branch does not list its name does not concern this one. */
static bool is_of_other_branch(const trilha_outcome *o, const subject *s) {
  if (!s->seeds.listed || strcmp(o->reason, "unlisted") != 0) return false;
  for (const field *f = s->field; f->parent != NULL; f = f->parent)
    if (f->name.data == NULL && !f->is_item) return false;
  return true;
}

static void add_stored(generator *g, type *t, const trilha_case *c, const subject *s) {
  const unsigned meant = meant_types(c);
  unsigned unchanged = 0, scalars = 0, containers = 0;
  for (const trilha_outcome *o = s->field->outcomes; o != NULL; o = o->next) {
    const unsigned types = o->types & meant;
    if (types == 0 || is_of_other_branch(o, s)) continue;
    /* A colony with a grant receives a sealed value opened. */
    if (o->subject.data != NULL || strcmp(o->stored, "kept") == 0) unchanged |= types;
    if (strcmp(o->stored, "hashed") == 0) scalars |= TRILHA_TYPES_STRING;
    if (strcmp(o->stored, "rounded") == 0) scalars |= types;
    if (strcmp(o->stored, "fields") == 0) containers |= types;
    if (strcmp(o->stored, "unknown") == 0) add(g, t, "unknown");
    t->droppable |= strcmp(o->stored, "dropped") == 0 || strcmp(o->stored, "unknown") == 0;
  }
  add_containers(g, t, c, containers, s->field);
  add_scalars(g, t, scalars);
  if (unchanged != 0) add_published(g, t, c, unchanged);
}

/* --- one value --------------------------------------------------------------------------------------------------- */

/* Whether `keyword` is all that shapes the subschema's values. */
static bool has_only(const trilha_outline *o, schema_keyword keyword) {
  static const schema_keyword shaping[] = {KW_REF,   KW_DYNAMIC_REF, KW_ALL_OF, KW_ANY_OF,  KW_ONE_OF,
                                           KW_CONST, KW_ENUM,        KW_IF,     KW_REQUIRED};
  static const schema_keyword inside[] = {KW_PROPERTIES,        KW_PATTERN_PROPERTIES, KW_ADDITIONAL_PROPERTIES,
                                          KW_DEPENDENT_SCHEMAS, KW_DEPENDENCIES,       KW_ITEMS,
                                          KW_PREFIX_ITEMS,      KW_UNEVALUATED_ITEMS,  KW_UNEVALUATED_PROPERTIES};
  for (size_t i = 0; i < sizeof shaping / sizeof shaping[0]; i++)
    if ((o->kw[shaping[i]] != NULL) != (shaping[i] == keyword)) return false;
  for (size_t i = 0; i < sizeof inside / sizeof inside[0]; i++)
    if (o->kw[inside[i]] != NULL) return false;
  return o->types == TRILHA_TYPES_ANY;
}

static const trilha_json_value *follow_references(generator *g, const trilha_json_value *node) {
  for (int i = 0; i < REFERENCES_MAX; i++) {
    const trilha_outline *o = trilha_analysis_outline(&g->analysis, node);
    if (!has_only(o, KW_REF)) break;
    node = o->kw[KW_REF];
  }
  return node;
}

/* The branches of a plain union, which keep their names. Not if one is a union itself: aliases could form a cycle. */
static const trilha_json_value *plain_branches(generator *g, const trilha_seeds *seeds) {
  if (seeds->count != 1) return NULL;
  const trilha_outline *o = trilha_analysis_outline(&g->analysis, seeds->items[0].node);
  const trilha_json_value *branches = has_only(o, KW_ANY_OF) ? o->kw[KW_ANY_OF] : NULL;
  if (has_only(o, KW_ONE_OF)) branches = o->kw[KW_ONE_OF];
  TRILHA_EACH_ITEM(branch, branches) {
    o = trilha_analysis_outline(&g->analysis, follow_references(g, branch));
    if (o->kw[KW_ANY_OF] != NULL || o->kw[KW_ONE_OF] != NULL || has_only(o, KW_REF)) return NULL;
  }
  return branches;
}

static void work_out(generator *g, entry *e) {
  const subject *s = &e->subject;
  const trilha_json_value *branches = plain_branches(g, &s->seeds);
  trilha_case *cases = NULL;
  e->state = RUNNING;
  if (++g->depth > TRILHA_ANALYSIS_DEPTH_MAX || trilha_analysis_exhausted(&g->analysis) ||
      (branches == NULL && !trilha_analysis_expand(&g->analysis, &s->seeds, s->types, TRILHA_EXPAND_UNIONS, &cases))) {
    add(g, &e->result, "unknown");
    e->result.droppable = s->field != NULL;
    branches = NULL;
    cases = NULL;
  }
  for (const trilha_case *c = cases; c != NULL; c = c->next) {
    if (trilha_outline_is_dynamic(g->analysis.schema) && trilha_case_keyword(c, KW_DYNAMIC_REF) != NULL)
      add(g, &e->result, "unknown"); /* its target depends on the way to it */
    else if (s->field == NULL)
      add_published(g, &e->result, c, meant_types(c));
    else
      add_stored(g, &e->result, c, s);
  }
  TRILHA_EACH_ITEM(branch, branches) {
    subject one = *s;
    one.seeds.items[0].node = branch;
    merge(g, &e->result, type_of(g, one));
  }
  g->depth--;
  e->state = DONE;
}

/* Whether two fields with the same children also have the same outcomes. */
static bool are_alike(const field *a, const field *b) {
  const trilha_outcome *x = a->outcomes, *y = b->outcomes;
  for (; x != NULL && y != NULL; x = x->next, y = y->next)
    if (x->types != y->types || strcmp(x->stored, y->stored) != 0 || strcmp(x->reason, y->reason) != 0 ||
        (x->subject.data == NULL) != (y->subject.data == NULL))
      return false;
  return x == y;
}

/* *ret_referred: the value is described by one reference. NULL when out of memory. */
static entry *find_entry(generator *g, subject s, bool *ret_referred) {
  const trilha_json_value *given = s.seeds.items[0].node;
  for (size_t i = 0; i < s.seeds.count; i++) {
    s.seeds.items[i].node = follow_references(g, s.seeds.items[i].node);
    s.types &= trilha_analysis_outline(&g->analysis, s.seeds.items[i].node)->types;
  }
  *ret_referred = s.seeds.count == 1 && s.seeds.items[0].node != given;
  if (g->explanation->shares && s.field != NULL && s.field->same_as != NULL && are_alike(s.field, s.field->same_as))
    s.field = s.field->same_as;
  uintptr_t key[2 + TRILHA_ANALYSIS_SEEDS_MAX] = {(uintptr_t)s.field,
                                                  s.types * 2 + (s.field != NULL && s.seeds.listed)};
  for (size_t i = 0; i < s.seeds.count; i++) key[2 + i] = (uintptr_t)s.seeds.items[i].node;
  void **slot =
      trilha_analysis_slot(&g->analysis, g, (trilha_text){(const char *)key, (2 + s.seeds.count) * sizeof *key});
  if (slot == NULL || *slot != NULL) return slot == NULL ? NULL : *slot;
  entry *e = trilha_analysis_alloc(&g->analysis, 1, sizeof *e);
  if (e != NULL) e->subject = s;
  *slot = e;
  return e;
}

static void declare_later(generator *g, entry *e, const char *name, trilha_text description) {
  e->name = name;
  e->description = description.size > 0 ? description : description_of(&e->subject.seeds);
  *g->last_named = e;
  g->last_named = &e->next_named;
}

static void find_labels(generator *g) {
  const trilha_json_value *root = trilha_outline_root(g->analysis.schema), *end = trilha_json_next(root);
  g->labels = (const trilha_json_value **)trilha_analysis_alloc(&g->analysis, (size_t)(end - root),
                                                                sizeof(trilha_json_value *));
  for (const trilha_json_value *at = root; g->labels != NULL && at < end; at++) {
    const trilha_json_value *object = at->type == TRILHA_JSON_OBJECT ? at : NULL,
                            *array = at->type == TRILHA_JSON_ARRAY ? at : NULL;
    TRILHA_EACH_KEY(key, object) g->labels[key + 1 - root] = key;
    TRILHA_EACH_ITEM(item, array) g->labels[item - root] = g->labels[at - root];
  }
}

/* The subschema's key in its document, such as the one in $defs; else its title. */
static trilha_text label_of(generator *g, const trilha_json_value *node) {
  const trilha_json_value *root = trilha_outline_root(g->analysis.schema);
  const bool inside = (uintptr_t)node > (uintptr_t)root && (uintptr_t)node < (uintptr_t)trilha_json_next(root);
  if (g->labels == NULL) find_labels(g);
  const trilha_json_value *key = inside && g->labels != NULL ? g->labels[node - root] : NULL;
  const trilha_text label = key != NULL ? trilha_json_text(key) : trilha_json_member_string(node, "title");
  return label.size > 0 ? label : TRILHA_TEXT("Part");
}

static void give_name(generator *g, entry *e) {
  TRILHA_BUFFER_SCOPED name = {0};
  trilha_buffer_add_format(&name, "%s_", e->subject.field == NULL ? g->published : g->stored);
  trilha_ts_add_words(&name, label_of(g, e->subject.seeds.items[0].node));
  declare_later(g, e, trilha_ts_claim_name(g->module, &name), (trilha_text){0});
}

/* A type behind a reference is worked out later, so that long chains of definitions do not nest. A stored type is
 * that of one field, unless the explanation shares definitions. */
static type type_of(generator *g, subject s) {
  bool referred;
  entry *e = find_entry(g, s, &referred);
  if (e == NULL) return (type){0};
  const bool repeated = e->state == RUNNING || (e->state == DONE && !is_short(e->result));
  if (e->name == NULL &&
      (repeated ||
       (referred && (s.field == NULL || (g->explanation->shares && trilha_field_base(s.field)->children != NULL)))))
    give_name(g, e);
  if (e->name == NULL && e->state == WAITING) work_out(g, e);
  if (e->name == NULL) return e->result;
  type named = {.droppable = e->result.droppable};
  for (const trilha_outcome *o = e->state == DONE || s.field == NULL ? NULL : s.field->outcomes; o != NULL; o = o->next)
    named.droppable |= strcmp(o->stored, "dropped") == 0 && !is_of_other_branch(o, &s);
  add(g, &named, e->name);
  return named;
}

void trilha_ts_declare(trilha_ts_module *module, const trilha_schema *schema, const trilha_explanation *explanation,
                       trilha_text description, const char *published, const char *stored) {
  generator g = {.module = module,
                 .analysis.schema = schema,
                 .explanation = explanation,
                 .published = published,
                 .stored = stored};
  g.last_named = &g.first_named;
  bool referred;
  subject root = {.seeds = trilha_analysis_root(&g.analysis), .types = TRILHA_TYPES_OBJECT};
  entry *e = find_entry(&g, root, &referred);
  if (e != NULL) declare_later(&g, e, published, description);
  root.field = explanation->root;
  e = find_entry(&g, root, &referred);
  if (e != NULL) declare_later(&g, e, stored, description);
  for (e = g.first_named; e != NULL; e = e->next_named) {
    if (e->state == WAITING) work_out(&g, e);
    /* A payload is always an object, also when redaction removes all of it. */
    const bool is_root = e->name == published || e->name == stored;
    if (is_root && is_unknown(e->result)) e->result.first->text = TRILHA_TS_ANY_OBJECT;
    if (is_root && e->result.droppable && e->result.first == NULL) add(&g, &e->result, TRILHA_TS_NO_MEMBERS);
    trilha_buffer_add_char(module->out, '\n');
    trilha_ts_add_comment(module->out, "", e->description);
    trilha_buffer_add_format(module->out, "export type %s = ", e->name);
    write_type(module->out, e->result, false);
    trilha_buffer_add_string(module->out, ";\n");
  }
  module->no_memory |= g.analysis.no_memory;
  trilha_analysis_done(&g.analysis);
}
