/* Explanations as JSON: the fields, the warnings, a sample payload, and what a newer version exposes. */
#include <stdlib.h>

#include "base/error.h"
#include "redaction/branches.h"
#include "redaction/explain.h"
#include "redaction/redaction_internal.h"
#include "redaction/subjects.h"
#include "schema/outline.h"

static void separate(trilha_buffer *out) {
  if (out->size != 0 && out->data[out->size - 1] != '[') trilha_buffer_add_char(out, ',');
}

static void begin_record(trilha_buffer *out, const char *pointer) {
  separate(out);
  trilha_buffer_add_string(out, "{\"pointer\":");
  trilha_json_write_string(out, trilha_text_of(pointer));
}

static bool is_hashed(const trilha_outcome *o) {
  return strcmp(o->stored, "hashed") == 0;
}

/* The subject whose erasure removes a sealed value or unlinks a hash; without one, the pointer is absent. */
static trilha_explained_subject owner_of(const trilha_explanation *e, const trilha_outcome *o) {
  const trilha_text pointer = o->seal != NULL ? o->subject : is_hashed(o) ? e->options.salt_subject : (trilha_text){0};
  const trilha_text kind = trilha_rule_subject_ref(o->seal, NULL).kind;
  const trilha_explained_subject *s = pointer.data == NULL ? NULL : trilha_table_get(&e->index, NULL, pointer);
  for (; s != NULL; s = s->same_pointer)
    if (o->seal == NULL || trilha_text_compare(kind, s->ref.kind) == 0) return *s;
  return (trilha_explained_subject){.pointer = pointer};
}

static void write_text(trilha_buffer *out, const char *name, trilha_text text) {
  if (text.data == NULL) return;
  trilha_buffer_add_format(out, ",\"%s\":", name);
  trilha_json_write_string(out, text);
}

static void write_protection(trilha_buffer *out, const trilha_explanation *e, const trilha_outcome *o) {
  const trilha_subject_ref owner = owner_of(e, o).ref;
  write_text(out, "sealed_for", o->subject);
  if (is_hashed(o) && e->options.salt_subject.data != NULL)
    write_text(out, "salted_for", o->seal != NULL ? o->subject : e->options.salt_subject);
  write_text(out, "subject_kind", owner.kind);
  write_text(out, "subject_form", trilha_text_of(trilha_subject_form_name(owner.form)));
  if (o->seal != NULL && e->options.sealed_ttl_s != 0)
    trilha_buffer_add_format(out, ",\"expires_after_s\":%lld", (long long)e->options.sealed_ttl_s);
}

static void write_outcome(trilha_buffer *out, const trilha_explanation *e, const trilha_outcome *o) {
  static const char *const names[] = {"null", "boolean", "integer", "number", "string", "array", "object"};
  separate(out);
  trilha_buffer_add_format(out, "{\"stored\":\"%s\",\"reason\":\"%s\",\"types\":[", o->stored, o->reason);
  unsigned types = (o->types & TRILHA_TYPES_FRACTION) != 0 ? o->types & ~(unsigned)TRILHA_TYPES_INTEGER : o->types;
  for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
    if ((types >> i & 1) == 0) continue;
    separate(out);
    trilha_json_write_string(out, trilha_text_of(names[i]));
  }
  trilha_buffer_add_char(out, ']');
  if (strcmp(o->stored, "rounded") == 0) trilha_buffer_add_format(out, ",\"places\":%d", o->places);
  write_protection(out, e, o);
  trilha_buffer_add_char(out, '}');
}

static void write_field(trilha_buffer *out, const trilha_explanation *e, const trilha_schema_field *field) {
  begin_record(out, field->pointer);
  const char *kind = field->parent == NULL ? "payload"
                     : field->is_item      ? "item"
                     : field->name.data    ? "member"
                                           : "unlisted";
  trilha_buffer_add_format(out, ",\"kind\":\"%s\",\"outcomes\":[", kind);
  for (const trilha_outcome *o = field->outcomes; o != NULL; o = o->next) write_outcome(out, e, o);
  trilha_buffer_add_char(out, ']');
  if (field->same_as != NULL) trilha_buffer_add_string(out, ",\"same_as\":");
  if (field->same_as != NULL) trilha_json_write_string(out, trilha_text_of(field->same_as->pointer));
  trilha_buffer_add_char(out, '}');
  for (const trilha_schema_field *child = field->children; child != NULL; child = child->next)
    write_field(out, e, child);
}

void trilha_explanation_write_warnings(trilha_buffer *out, const trilha_explanation *explanation) {
  trilha_buffer_add_string(out, "\"warnings\":[");
  for (const trilha_warning *w = explanation->warnings; w != NULL; w = w->next) {
    begin_record(out, w->pointer);
    trilha_buffer_add_format(out, ",\"reason\":\"%s\"}", w->reason);
  }
  trilha_buffer_add_char(out, ']');
}

void trilha_explanation_write(trilha_buffer *out, const trilha_explanation *explanation) {
  trilha_buffer_add_string(out, "\"fields\":[");
  write_field(out, explanation, explanation->root);
  trilha_buffer_add_string(out, "],");
  trilha_explanation_write_warnings(out, explanation);
}

/* --- exposure ------------------------------------------------------------------------------------------------------
 */

enum { LEVEL_HASHED = 1, LEVEL_ROUNDED = 2, LEVEL_KEPT = 100 }; /* rounded: plus its places */

/* One version's view of a place. Below its last field, only what that field says of containers holds. */
typedef struct side {
  const trilha_schema_field *field;
  bool below;
  uint64_t hidden; /* the outcomes that belong to other branches or types */
} side;

/* One place of a payload in both versions. */
typedef struct path {
  const struct path *parent;
  const trilha_schema_field *step; /* of either version; its name or index leads here */
  side older, newer;
  int depth;
  const struct path *removes; /* this or the nearest outer one where the older version removed a whole branch */
  struct path *next;
} path;

/* The least and the most revealing outcome; NULL when the version says nothing of the place. */
typedef struct range {
  const trilha_outcome *least, *most;
} range;

static int level_of(const trilha_outcome *o) {
  if (strcmp(o->stored, "rounded") == 0) return LEVEL_ROUNDED + o->places;
  return strcmp(o->stored, "kept") == 0 ? LEVEL_KEPT : strcmp(o->stored, "hashed") == 0 ? LEVEL_HASHED : 0;
}

static range range_of(side s) {
  range r = {NULL, NULL};
  uint64_t bit = 1;
  for (const trilha_outcome *o = s.field->outcomes; o != NULL; o = o->next, bit = trilha_outcome_next_bit(bit)) {
    if ((s.hidden & bit) != 0) continue;
    bool tolerated = strcmp(o->reason, "unlisted") == 0 && !o->warns;
    if ((o->types & (s.below ? TRILHA_TYPES_CONTAINER : TRILHA_TYPES_ANY & ~TRILHA_TYPES_NULL)) == 0 || tolerated ||
        strcmp(o->stored, "fields") == 0 || strcmp(o->reason, "coordinate") == 0 ||
        strcmp(o->reason, "not_decimal") == 0 || strcmp(o->reason, "nothing_stored") == 0)
      continue;
    if (r.least == NULL || level_of(o) < level_of(r.least)) r.least = o;
    if (r.most == NULL || level_of(o) > level_of(r.most)) r.most = o;
  }
  return r;
}

static const trilha_schema_field *children_of(side s) {
  return s.below ? NULL : trilha_field_base(s.field)->children;
}

/* The side's field for a step of either version. *ret_exact: it is not just covered by a "*". */
static side step_to(const trilha_explanation *e, side s, const trilha_schema_field *step, bool *ret_exact) {
  const trilha_schema_field *f = s.below         ? NULL
                                 : step->is_item ? trilha_field_item(e, s.field, step->index)
                                                 : trilha_field_member(e, s.field, step->name);
  *ret_exact = f != NULL && f->index == step->index && (f->name.data == NULL) == (step->name.data == NULL);
  return f == NULL ? (side){s.field, true, 0} : (side){f, false, 0};
}

/* Two versions, and what to write about one field of both. `write` returns the number of records. */
typedef struct comparison {
  trilha_buffer *out;
  const trilha_explanation *older, *newer;
  size_t (*write)(const struct comparison *c, const path *at);
  /* Whether the field can have a finding in one branch although it has none as a whole. */
  bool (*is_mixed)(const struct comparison *c, const path *at);
  bool *renames_subject; /* for write_unerased() */
  trilha_arena arena;
  trilha_table removed; /* by path and label: the branches that the older version removed there */
  trilha_table entered; /* the pairs of containers whose children are compared */
  path *last;
  size_t count;
} comparison;

static void add_path(trilha_buffer *out, const path *at) {
  if (at->parent == NULL) return;
  add_path(out, at->parent);
  trilha_buffer_add_string(out, strrchr(at->step->pointer, '/'));
}

static void begin_finding(const comparison *c, const path *at) {
  TRILHA_BUFFER_SCOPED pointer = {0};
  add_path(&pointer, at);
  if (pointer.failed != TRILHA_OK) c->out->failed = pointer.failed;
  begin_record(c->out, pointer.size == 0 || pointer.failed != TRILHA_OK ? "" : pointer.data);
}

/* Equal for sides whose children have the same outcomes, including those that have no field of their own. */
static uintptr_t identity_of(side s) {
  for (const trilha_outcome *o = s.field->outcomes; o != NULL; o = o->next) {
    const bool by_field = strcmp(o->stored, "fields") == 0 || strcmp(o->reason, "nothing_stored") == 0;
    if (s.below || (!by_field && (o->types & TRILHA_TYPES_CONTAINER) != 0)) return (uintptr_t)s.field + s.below;
  }
  return (uintptr_t)trilha_field_base(s.field) + 2;
}

static size_t write_exposed(const comparison *c, const path *at);

/* The outcomes of a field that apply to some of these types and, unless it is NULL, have this reason. */
static uint64_t outcomes_with(const trilha_schema_field *field, unsigned types, const char *reason) {
  uint64_t found = 0, bit = 1;
  for (const trilha_outcome *o = field->outcomes; o != NULL; o = o->next, bit = trilha_outcome_next_bit(bit))
    if ((o->types & types) != 0 && (reason == NULL || strcmp(o->reason, reason) == 0)) found |= bit;
  return found;
}

/* Compares some of the outcomes, together and then type by type, up to the first finding. */
static size_t write_outcomes(const comparison *c, path at, uint64_t older, uint64_t newer) {
  at.older.hidden = ~older;
  at.newer.hidden = ~newer;
  size_t count = c->write(c, &at);
  for (unsigned type = 1; count == 0 && type < TRILHA_TYPES_ANY && !at.older.below && !at.newer.below; type <<= 1) {
    at.older.hidden = ~(older & outcomes_with(at.older.field, type, NULL));
    at.newer.hidden = ~(newer & outcomes_with(at.newer.field, type, NULL));
    count = c->write(c, &at);
  }
  return count;
}

static size_t write_by_route(const comparison *c, const path *at, const trilha_branches *older_branches,
                             const trilha_branches *newer_branches) {
  trilha_branches older = {0}, newer = {0};
  size_t count = 0;
  if (!trilha_branches_read_routes(&older, c->older, at->older.field, older_branches) ||
      !trilha_branches_read_routes(&newer, c->newer, at->newer.field, newer_branches))
    c->out->failed = TRILHA_NO_MEMORY;
  for (const trilha_branch *b = older.first; b != NULL && newer.first != NULL && count == 0; b = b->next)
    count = write_outcomes(c, *at, b->outcomes, trilha_branches_outcomes(&newer, b->label));
  trilha_arena_done(&older.arena);
  trilha_arena_done(&newer.arena);
  return count;
}

static size_t write_by_branch(const comparison *c, const path *at) {
  trilha_branches older = {0}, newer = {0};
  if (!trilha_branches_read(&older, c->older, at->older.field) ||
      !trilha_branches_read(&newer, c->newer, at->newer.field))
    c->out->failed = TRILHA_NO_MEMORY;
  /* Of the branches that do not list a name, only some are known to lead to it. */
  const uint64_t inherited = outcomes_with(at->newer.field, TRILHA_TYPES_ANY, "inherited");
  size_t count = older.first == NULL || newer.first == NULL ? write_outcomes(c, *at, UINT64_MAX, UINT64_MAX) : 0;
  for (const trilha_branch *b = older.first; b != NULL && newer.first != NULL && count == 0; b = b->next) {
    const uint64_t outcomes = trilha_branches_outcomes(&newer, b->label);
    count = write_outcomes(c, *at, b->outcomes, outcomes != 0 ? outcomes : inherited);
  }
  if (count == 0) count = write_by_route(c, at, &older, &newer);
  trilha_arena_done(&older.arena);
  trilha_arena_done(&newer.arena);
  return count;
}

/* The members of a removed branch are no fields of the older version, so they would pass for new ones. */
static void note_removed_branches(comparison *c, path *at) {
  const uint64_t removed = at->older.below ? 0 : outcomes_with(at->older.field, TRILHA_TYPES_CONTAINER, "remover");
  trilha_branches older = {0};
  if (removed != 0 && !trilha_branches_read(&older, c->older, at->older.field)) c->out->failed = TRILHA_NO_MEMORY;
  for (const trilha_branch *b = older.first; b != NULL; b = b->next) {
    if ((b->outcomes & ~removed) != 0) continue;
    void **slot = trilha_table_slot(&c->removed, &c->arena, at, TRILHA_TABLE_KEY(b->label));
    if (slot != NULL) *slot = at;
    if (slot == NULL) c->out->failed = TRILHA_NO_MEMORY;
    at->removes = at;
  }
  trilha_arena_done(&older.arena);
}

static size_t write_in_removed_branches(const comparison *c, path at) {
  trilha_branches newer = {0};
  size_t count = 0;
  if (!trilha_branches_read(&newer, c->newer, at.newer.field)) c->out->failed = TRILHA_NO_MEMORY;
  for (const path *outer = at.removes; outer != NULL; outer = outer->parent == NULL ? NULL : outer->parent->removes) {
    at.older = (side){outer->older.field, true, ~outcomes_with(outer->older.field, TRILHA_TYPES_CONTAINER, "remover")};
    for (const trilha_branch *b = newer.first; b != NULL && count == 0; b = b->next) {
      at.newer.hidden = ~b->outcomes;
      if (trilha_table_get(&c->removed, outer, TRILHA_TABLE_KEY(b->label)) != NULL) count = write_exposed(c, &at);
    }
  }
  trilha_arena_done(&newer.arena);
  return count;
}

/* Compares one place, and queues its children unless another path has led to the same pair. */
static void compare_place(comparison *c, path at) {
  if (at.older.below && at.newer.below) return;
  size_t count = c->write(c, &at);
  if (count == 0 && c->is_mixed(c, &at)) count = write_by_branch(c, &at);
  if (count == 0 && at.removes != NULL) count = write_in_removed_branches(c, at);
  c->count += count;
  if ((children_of(at.older) == NULL && children_of(at.newer) == NULL) || at.depth >= TRILHA_JSON_DEPTH_MAX) return;
  const uintptr_t key[] = {identity_of(at.older), identity_of(at.newer)};
  void **slot = trilha_table_slot(&c->entered, &c->arena, NULL, TRILHA_TABLE_KEY(key));
  if (slot != NULL && *slot != NULL) return;
  path *queued = slot == NULL ? NULL : trilha_arena_alloc(&c->arena, sizeof *queued);
  if (queued == NULL) {
    c->out->failed = TRILHA_NO_MEMORY;
    return;
  }
  *queued = at;
  *slot = c->last->next = queued;
  c->last = queued;
  if (c->write == write_exposed) note_removed_branches(c, queued);
}

static void compare_children(comparison *c, const path *at) {
  bool exact = false;
  for (const trilha_schema_field *f = children_of(at->newer); f != NULL; f = f->next)
    compare_place(
        c, (path){at, f, step_to(c->older, at->older, f, &exact), {f, false, 0}, at->depth + 1, at->removes, NULL});
  for (const trilha_schema_field *f = children_of(at->older); f != NULL; f = f->next) {
    const side is = step_to(c->newer, at->newer, f, &exact);
    if (!exact) compare_place(c, (path){at, f, {f, false, 0}, is, at->depth + 1, at->removes, NULL});
  }
}

static size_t write_comparison(comparison c) {
  enum { PAIRS_MAX = 10 * TRILHA_EXPLAIN_FIELDS_MAX }; /* recursions of different lengths multiply */
  path start = {0};
  c.last = &start;
  trilha_buffer_add_char(c.out, '[');
  compare_place(&c, (path){.older.field = c.older->root, .newer.field = c.newer->root});
  const path *at = start.next;
  for (; at != NULL && c.entered.count <= PAIRS_MAX; at = at->next) compare_children(&c, at);
  if (at != NULL && c.write == write_exposed) {
    begin_finding(&c, at);
    trilha_buffer_add_string(c.out, ",\"before\":\"unknown\",\"after\":\"unknown\"}");
    c.count++;
  }
  trilha_buffer_add_char(c.out, ']');
  trilha_arena_done(&c.arena);
  return c.count;
}

static size_t write_exposed(const comparison *c, const path *at) {
  const side older = at->older, newer = at->newer;
  range before = range_of(older), after = range_of(newer);
  if (before.least == NULL || after.most == NULL || level_of(after.most) < LEVEL_ROUNDED ||
      (level_of(after.most) <= level_of(before.most) && level_of(after.least) <= level_of(before.least)))
    return 0;
  begin_finding(c, at);
  trilha_buffer_add_format(c->out, ",\"before\":\"%s\",\"after\":\"%s\"}",
                           before.least->subject.data != NULL ? "sealed" : before.least->stored, after.most->stored);
  return 1;
}

static bool has_several_levels(const comparison *c, const path *at) {
  const range before = range_of(at->older), after = range_of(at->newer);
  return before.least != NULL && after.most != NULL && level_of(after.most) >= LEVEL_ROUNDED &&
         level_of(after.most) > level_of(before.least);
}

size_t trilha_explanation_write_exposed(trilha_buffer *out, const trilha_explanation *older,
                                        const trilha_explanation *newer) {
  return write_comparison(
      (comparison){.out = out, .older = older, .newer = newer, .write = write_exposed, .is_mixed = has_several_levels});
}

/* --- the reach of an erasure ---------------------------------------------------------------------------------------
 */

enum { OTHER_SUBJECT = 1, OTHER_KIND = 2, OTHER_FORM = 4, UNSALTED = 8, KEPT_LONGER = 16 };

static bool is_protected(const trilha_explanation *e, side s, const trilha_outcome *o) {
  return (o->types & (s.below ? TRILHA_TYPES_CONTAINER : TRILHA_TYPES_ANY & ~TRILHA_TYPES_NULL)) != 0 &&
         owner_of(e, o).pointer.data != NULL;
}

static bool is_unsalted(const trilha_explanation *e, const trilha_outcome *o) {
  return is_hashed(o) && e->options.salt_subject.data == NULL;
}

/* A hash never expires. */
static int64_t lifetime_s(const trilha_explanation *e, const trilha_outcome *o, bool sealed_copy) {
  const bool expires = e->options.sealed_ttl_s != 0 && (sealed_copy || !is_hashed(o));
  return expires ? e->options.sealed_ttl_s : INT64_MAX;
}

static unsigned changes_between(const comparison *c, const trilha_outcome *was, const trilha_outcome *is) {
  const trilha_explained_subject before = owner_of(c->older, was), after = owner_of(c->newer, is);
  unsigned changes = is_unsalted(c->newer, is) && !is_unsalted(c->older, was) ? UNSALTED : 0;
  if (after.pointer.data == NULL) return changes;
  if (!trilha_text_equal(before.pointer, after.pointer)) changes |= OTHER_SUBJECT;
  if (trilha_text_compare(before.ref.kind, after.ref.kind) != 0) changes |= OTHER_KIND;
  if (before.ref.form != TRILHA_FORM_EXACT && before.ref.form != after.ref.form) changes |= OTHER_FORM;
  if (lifetime_s(c->newer, is, false) > lifetime_s(c->older, was, false) ||
      (was->seal != NULL && is->seal != NULL && lifetime_s(c->newer, is, true) > lifetime_s(c->older, was, true)))
    changes |= KEPT_LONGER;
  return changes;
}

/* Where branches give a field several outcomes, a new one passes if any old one is no better. */
static size_t write_unerased(const comparison *c, const path *at) {
  const side older = at->older, newer = at->newer;
  static const char *const names[] = {"subject", "kind", "form", "unsalted", "expiry"};
  unsigned changes = 0;
  size_t count = 0;
  uint64_t is_bit = 1;
  for (const trilha_outcome *is = newer.field->outcomes; is != NULL;
       is = is->next, is_bit = trilha_outcome_next_bit(is_bit)) {
    unsigned first = 0;
    bool passes = false;
    uint64_t bit = 1;
    if ((newer.hidden & is_bit) != 0 || (!is_protected(c->newer, newer, is) && (newer.below || !is_hashed(is))))
      continue;
    for (const trilha_outcome *was = older.field->outcomes; was != NULL;
         was = was->next, bit = trilha_outcome_next_bit(bit)) {
      if ((older.hidden & bit) != 0 || !is_protected(c->older, older, was)) continue;
      const unsigned found = changes_between(c, was, is);
      passes |= found == 0;
      if (first == 0) first = found;
    }
    if (!passes) changes |= first;
  }
  *c->renames_subject |= (changes & (OTHER_KIND | OTHER_FORM)) != 0;
  for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
    if ((changes >> i & 1) == 0) continue;
    begin_finding(c, at);
    trilha_buffer_add_format(c->out, ",\"change\":\"%s\"}", names[i]);
    count++;
  }
  return count;
}

static bool has_several_protections(const comparison *c, const path *at) {
  const trilha_outcome *first = NULL;
  for (const trilha_outcome *o = at->older.field->outcomes; o != NULL; o = o->next) {
    if (!is_protected(c->older, at->older, o)) continue;
    if (first == NULL) first = o;
    if (o->seal != first->seal || is_hashed(o) != is_hashed(first)) return true;
  }
  return false;
}

size_t trilha_explanation_write_unerased(trilha_buffer *out, const trilha_explanation *older,
                                         const trilha_explanation *newer, bool *renames_subject) {
  return write_comparison((comparison){.out = out,
                                       .older = older,
                                       .newer = newer,
                                       .write = write_unerased,
                                       .is_mixed = has_several_protections,
                                       .renames_subject = renames_subject});
}

/* --- a sample ------------------------------------------------------------------------------------------------------
 */

static trilha_status note_sealed(void *user, const trilha_sealed_value *sealed, trilha_error *err) {
  separate(user);
  trilha_json_write_string(user, sealed->pointer);
  return trilha_buffer_check(user, err);
}

static trilha_status example_salt(void *user, const trilha_subject_ref *subject,
                                  unsigned char ret_salt[TRILHA_SUBJECT_SALT_SIZE], trilha_error *err) {
  trilha_sha256(trilha_json_text(subject->value), ret_salt);
  return TRILHA_OK;
}

static trilha_status redact_sample(trilha_redaction_request *request, trilha_buffer *out, trilha_error *err) {
  trilha_violations violations = {0};
  trilha_status status =
      trilha_schema_report(request->schema, request->document, NULL, true, request->scratch, &violations, err);
  if (status != TRILHA_OK) return status;
  if (violations.count != 0) {
    const trilha_violation *first = &violations.items[0];
    return trilha_error_set(err, TRILHA_INVALID, "SCHEMA_MISMATCH", "the sample is not valid at \"%.*s\": %.*s",
                            (int)first->instance_pointer.size, first->instance_pointer.data, (int)first->text.size,
                            first->text.data);
  }
  TRILHA_BUFFER_SCOPED sealed = {0};
  trilha_buffer_add_char(&sealed, '[');
  request->user = &sealed;
  trilha_buffer_add_string(out, "{\"before\":");
  trilha_json_write(out, request->document->values);
  trilha_buffer_add_string(out, ",\"after\":");
  status = trilha_redact_request(request, out, NULL, err);
  request->user = NULL;
  trilha_buffer_add_format(out, ",\"sealed\":%s]}", trilha_buffer_text(&sealed).data);
  return status == TRILHA_OK ? trilha_buffer_check(&sealed, err) : status;
}

trilha_status trilha_explain_sample(const trilha_schema *schema, trilha_text tipo, trilha_text payload,
                                    trilha_buffer *out, trilha_error *err) {
  trilha_type_options options;
  (void)trilha_type_options_read(trilha_outline_root(schema), &options, NULL);
  trilha_keyring *keyring = calloc(1, sizeof *keyring);
  if (keyring == NULL) return trilha_error_no_memory(err);
  trilha_redaction_request request = {.schema = schema,
                                      .tipo = tipo,
                                      .keyring = keyring,
                                      .salt_subject = options.salt_subject,
                                      .seal = note_sealed,
                                      .salt = example_salt};
  trilha_json_document *document = NULL;
  trilha_json_limits limits = TRILHA_JSON_LIMITS;
  trilha_status status =
      trilha_keyring_parse(TRILHA_TEXT("example:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"), false, keyring, err);
  if (status == TRILHA_OK) status = trilha_json_parse(payload, &limits, &document, NULL, err);
  if (status == TRILHA_OK) status = trilha_json_check_storable(document, payload, NULL, err);
  if (status != TRILHA_OK) trilha_error_while(err, "reading the sample");
  if (status == TRILHA_OK && document->values->type != TRILHA_JSON_OBJECT)
    status =
        trilha_error_set(err, TRILHA_INVALID, "PAYLOAD_NOT_OBJECT", "the sample must be one payload: a JSON object");
  if (status == TRILHA_OK) status = trilha_schema_scratch_new(&request.scratch, err);
  request.document = document;
  if (status == TRILHA_OK) status = redact_sample(&request, out, err);
  trilha_schema_scratch_free(request.scratch);
  trilha_json_document_free(document);
  trilha_keyring_free(keyring);
  return status;
}
