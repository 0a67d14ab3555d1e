/* redaction: judging the rules of a schema when it is registered, so that a mistake is told to the author and not paid
 * by the citizen. Only positions that 2020-12 calls subschemas are looked at: inside const, enum, default and examples
 * an x-redacao is data. */
#include <stdlib.h>

#include "base/error.h"
#include "base/table.h"
#include "redaction/redaction_internal.h"
#include "redaction/sealing.h"

enum { REF_HOPS_MAX = 16 }; /* local references followed to find the rule of a coordinate */

typedef enum holds { ONE, LIST, MAP } holds;

/* Keywords that hold subschemas. `dead`: an annotation below it never reaches an instance value (2020-12 core 7.7.1;
 * names are no values), so a rule there would be a promise that nobody keeps. */
static const struct keyword {
  const char *name;
  holds holds;
  bool dead;
} KEYWORDS[] = {
    {"properties", MAP, false},
    {"items", ONE, false},
    {"allOf", LIST, false},
    {"anyOf", LIST, false},
    {"oneOf", LIST, false},
    {"then", ONE, false},
    {"else", ONE, false},
    {"prefixItems", LIST, false},
    {"contains", ONE, false},
    {"additionalProperties", ONE, false},
    {"patternProperties", MAP, false},
    {"dependentSchemas", MAP, false},
    {"unevaluatedProperties", ONE, false},
    {"unevaluatedItems", ONE, false},
    {"$defs", MAP, false},
    {"definitions", MAP, false},
    {"dependencies", MAP, false},
    {"if", ONE, true},
    {"not", ONE, true},
    {"propertyNames", ONE, true},
    {"contentSchema", ONE, true},
};

typedef struct pending {
  const trilha_json_value *schema;
  const char *dead; /* the keyword that makes rules below pointless, or NULL */
  bool unchecked;   /* a place that release 0.1.0 did not check: a registered version may have anything there */
} pending;

typedef struct walk {
  const trilha_json_document *document;
  pending *stack; /* subschemas still to be looked at */
  size_t size, capacity;
  bool any_rule, needs_key, seals;
  bool is_new, unchecked; /* `unchecked` goes to the subschemas that are pushed */
  bool any_checked_rule;  /* without one, release 0.1.0 refused the schema */
  bool checks_everywhere; /* also in unchecked places */
} walk;

static trilha_status refuse(const walk *w, const trilha_json_value *at, const char *code, const char *why,
                            trilha_error *err) {
  TRILHA_BUFFER_SCOPED pointer = {0};
  trilha_json_pointer_to(w->document->values, at, &pointer);
  return trilha_error_set(err, TRILHA_INVALID, code, "schema at \"%s\": %s", pointer.data == NULL ? "" : pointer.data,
                          why);
}

static trilha_status push(walk *w, const trilha_json_value *schema, const char *dead, trilha_error *err) {
  if (schema->type != TRILHA_JSON_OBJECT) return TRILHA_OK; /* true and false carry no rules */
  if (w->size == w->capacity) {
    size_t capacity = w->capacity == 0 ? 64 : 2 * w->capacity;
    pending *stack = realloc(w->stack, capacity * sizeof *stack);
    if (stack == NULL) return trilha_error_no_memory(err);
    w->stack = stack;
    w->capacity = capacity;
  }
  w->stack[w->size++] = (pending){schema, dead, w->unchecked};
  return TRILHA_OK;
}

static const struct keyword *keyword_of(trilha_text name) {
  for (size_t i = 0; i < sizeof KEYWORDS / sizeof KEYWORDS[0]; i++)
    if (trilha_text_is(name, KEYWORDS[i].name)) return &KEYWORDS[i];
  return NULL;
}

static trilha_status push_below(walk *w, const struct keyword *keyword, const trilha_json_value *value,
                                const char *dead, trilha_error *err) {
  if (keyword->dead) dead = keyword->name;
  if (strcmp(keyword->name, "$defs") == 0 || strcmp(keyword->name, "definitions") == 0) dead = NULL;
  if (keyword->holds == ONE && value->type != TRILHA_JSON_ARRAY) return push(w, value, dead, err);
  bool map = keyword->holds == MAP;
  if (value->type != (map ? TRILHA_JSON_OBJECT : TRILHA_JSON_ARRAY)) return TRILHA_OK; /* the metaschema's business */
  const trilha_json_value *at = value + 1;
  for (uint32_t i = 0; i < value->size; i++, at = trilha_json_next(at)) {
    if (map) at++; /* the name */
    trilha_status status = push(w, at, dead, err);
    if (status != TRILHA_OK) return status;
  }
  return TRILHA_OK;
}

/* --- the place of a rule ---------------------------------------------------------------------------------- */

static bool names_container(const trilha_json_value *type) {
  return trilha_json_is(type, "object") || trilha_json_is(type, "array");
}

/* Whether the subschema says that it describes objects or arrays. One that says nothing is believed to describe leaves:
 * a container met there at run time is not kept either, its leaves have no rule. */
static bool describes_container(const trilha_json_value *schema) {
  static const char *const SIGNS[] = {"properties",    "items",        "prefixItems",       "additionalProperties",
                                      "required",      "contains",     "patternProperties", "unevaluatedProperties",
                                      "uniqueItems",   "maxItems",     "unevaluatedItems",  "minItems",
                                      "maxProperties", "minProperties"};
  const trilha_json_value *type = trilha_json_member(schema, "type");
  if (type != NULL && type->type == TRILHA_JSON_ARRAY) {
    const trilha_json_value *at = type + 1;
    for (uint32_t i = 0; i < type->size; i++, at = trilha_json_next(at))
      if (names_container(at)) return true;
    return false;
  }
  if (type != NULL) return names_container(type);
  for (size_t i = 0; i < sizeof SIGNS / sizeof SIGNS[0]; i++)
    if (trilha_json_member(schema, SIGNS[i]) != NULL) return true;
  return false;
}

static trilha_status check_rule(walk *w, const pending *at, const trilha_json_value *value, trilha_error *err) {
  uint8_t rule = trilha_rule_of(value);
  if (trilha_rule_subject(value).data != NULL) w->seals = w->needs_key = true;
  w->any_checked_rule = w->any_checked_rule || !at->unchecked;
  if (at->unchecked && !w->checks_everywhere) {
    w->any_rule = true;
    return TRILHA_OK;
  }
  if (rule == TRILHA_RULE_NONE)
    return refuse(w, value, "REDACTION_RULE_UNKNOWN",
                  "x-redacao must be \"manter\", \"hash\", \"remover\", {\"arredondar\": 0 to 15}, "
                  "{\"manter\": \"tudo\"} or {\"selar\": {\"titular\": \"/pointer\"}}, which may have "
                  "\"hash\": true or \"arredondar\" beside it; the pointer starts with a slash; selar also takes "
                  "\"categoria\" (a-z, 0-9, -_.) and \"forma\" (digitos, minusculas, alfanumerica)",
                  err);
  if (at->dead != NULL)
    return refuse(w, value, "REDACTION_RULE_PLACE",
                  "a rule under not, if, propertyNames or contentSchema never applies: move it to the field", err);
  w->any_rule = true;
  if (rule == TRILHA_RULE_HASH) w->needs_key = true;
  bool root = at->schema == w->document->values;
  if (rule == TRILHA_RULE_REMOVE || rule == TRILHA_RULE_WHOLE || rule == TRILHA_RULE_SEAL ||
      (root && rule == TRILHA_RULE_KEEP))
    return TRILHA_OK;
  if (root || describes_container(at->schema))
    return refuse(w, value, "REDACTION_RULE_PLACE",
                  "an object or array cannot be kept, hashed or rounded as a whole: give each leaf its rule, or keep "
                  "all of it with {\"manter\": \"tudo\"}",
                  err);
  return TRILHA_OK;
}

/* --- coordinates ------------------------------------------------------------------------------------------- */

/* The rule a property's subschema states itself or through references inside this document. */
static uint8_t rule_through_references(const walk *w, const trilha_json_value *schema) {
  for (int hop = 0; hop < REF_HOPS_MAX && schema != NULL && schema->type == TRILHA_JSON_OBJECT; hop++) {
    const trilha_json_value *value = trilha_json_member(schema, TRILHA_REDACTION_KEYWORD);
    if (value != NULL) return trilha_rule_of(value);
    trilha_text ref = trilha_json_member_string(schema, "$ref");
    if (ref.size < 2 || ref.data[0] != '#' || ref.data[1] != '/') return TRILHA_RULE_NONE;
    schema = trilha_json_pointer_find(w->document->values, (trilha_text){ref.data + 1, ref.size - 1});
  }
  return TRILHA_RULE_NONE;
}

static const trilha_json_value *partner_in(const trilha_json_value *properties, trilha_text name) {
  for (size_t n = 0;; n++) {
    trilha_text partner = trilha_coordinate_partner(name, n);
    if (partner.data == NULL) return NULL;
    const trilha_json_value *at = properties + 1;
    for (uint32_t i = 0; i < properties->size; i++, at = trilha_json_next(at + 1))
      if (trilha_coordinate_names_equal(trilha_json_text(at), partner)) return at + 1;
  }
}

static bool pair_allowed(uint8_t a, uint8_t b) {
  if (trilha_rule_rounds(a)) return a == b;
  bool a_goes = a == TRILHA_RULE_NONE || a == TRILHA_RULE_REMOVE || a == TRILHA_RULE_SEAL,
       b_goes = b == TRILHA_RULE_NONE || b == TRILHA_RULE_REMOVE || b == TRILHA_RULE_SEAL;
  return a_goes && b_goes;
}

static trilha_status check_coordinates(const walk *w, const trilha_json_value *properties, trilha_error *err) {
  if (properties->type != TRILHA_JSON_OBJECT) return TRILHA_OK;
  const trilha_json_value *at = properties + 1;
  for (uint32_t i = 0; i < properties->size; i++, at = trilha_json_next(at + 1)) {
    const trilha_json_value *partner = partner_in(properties, trilha_json_text(at));
    if (partner == NULL) continue;
    if (!pair_allowed(rule_through_references(w, at + 1), rule_through_references(w, partner)))
      return refuse(w, at + 1, "REDACTION_COORDINATES",
                    "latitude and longitude must be rounded to the same number of decimals, or both removed", err);
  }
  return TRILHA_OK;
}

/* --- the walk ----------------------------------------------------------------------------------------------- */

/* Lower-case letters only; a run of bytes outside ASCII becomes one '?' for each character. */
static size_t fold(trilha_text name, char *out, size_t room) {
  size_t size = 0;
  for (size_t i = 0; i < name.size && size < room; i++) {
    unsigned char c = (unsigned char)name.data[i];
    if (c >= 0xC0 && c != 0xCC && c != 0xE2) out[size++] = '?'; /* combining marks and dashes are left out */
    if ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') out[size++] = (char)(c | 0x20);
  }
  return size;
}

static bool resembles_rule(const trilha_json_value *value) {
  return value->type != TRILHA_JSON_STRING || trilha_json_is(value, "manter") || trilha_json_is(value, "hash") ||
         trilha_json_is(value, "remover") || trilha_json_is(value, "arredondar") || trilha_json_is(value, "selar");
}

/* Whether the name is the keyword, whatever its accents, case and punctuation. Within two edits there are real words,
 * such as x-relacao, so there the value must resemble a rule too. */
static bool resembles_keyword(trilha_text name, const trilha_json_value *value) {
  static const char keyword[] = "xredacao";
  char folded[16];
  size_t size = fold(name, folded, sizeof folded), row[sizeof keyword];
  if (size >= 7 && size <= 10 && (memcmp(folded, "xredact", 7) == 0 || memcmp(folded, "xredaca", 7) == 0)) return true;
  for (size_t k = 0; k < sizeof keyword; k++) row[k] = k;
  for (size_t i = 0; i < size; i++) {
    size_t diagonal = row[0]++;
    for (size_t k = 1; k < sizeof keyword; k++) {
      size_t best = diagonal + (folded[i] != keyword[k - 1] && folded[i] != '?');
      diagonal = row[k];
      if (row[k] + 1 < best) best = row[k] + 1;
      row[k] = row[k - 1] + 1 < best ? row[k - 1] + 1 : best;
    }
  }
  return row[sizeof keyword - 1] <= (resembles_rule(value) ? 2U : 0U);
}

/* Pushes the subschemas of draft-07 tuples and of OpenAPI components, and refuses a misspelt keyword. */
static trilha_status check_other_keyword(walk *w, const pending *at, const trilha_json_value *name, trilha_error *err) {
  const trilha_json_value *schemas = trilha_json_member(name + 1, "schemas");
  const trilha_json_value *items =
      trilha_json_is(name, "additionalItems") ? trilha_json_member(at->schema, "items") : NULL;
  w->unchecked = at->unchecked || items == NULL || items->type != TRILHA_JSON_ARRAY;
  if (trilha_json_is(name, "additionalItems")) return push(w, name + 1, at->dead, err);
  if (trilha_json_is(name, "components") && schemas != NULL)
    return push_below(w, keyword_of(TRILHA_TEXT("$defs")), schemas, NULL, err);
  if (!w->is_new || !resembles_keyword(trilha_json_text(name), name + 1)) return TRILHA_OK;
  if (trilha_json_member(at->schema, TRILHA_REDACTION_KEYWORD) != NULL) return TRILHA_OK;
  return refuse(w, name + 1, "REDACTION_KEYWORD_MISSPELT",
                "this keyword would be ignored; write \"x-redacao\", without accents", err);
}

static trilha_status check_subschema(walk *w, pending at, trilha_error *err) {
  const trilha_json_value *name = at.schema + 1;
  trilha_status status = TRILHA_OK;
  for (uint32_t i = 0; i < at.schema->size && status == TRILHA_OK; i++, name = trilha_json_next(name + 1)) {
    const trilha_json_value *value = name + 1;
    if (trilha_json_is(name, TRILHA_REDACTION_KEYWORD)) {
      status = check_rule(w, &at, value, err);
      continue;
    }
    const struct keyword *keyword = keyword_of(trilha_json_text(name));
    if (keyword == NULL) {
      status = check_other_keyword(w, &at, name, err);
      continue;
    }
    w->unchecked = at.unchecked;
    status = push_below(w, keyword, value, at.dead, err);
    if (status == TRILHA_OK && (w->checks_everywhere || !at.unchecked) && trilha_json_is(name, "properties"))
      status = check_coordinates(w, value, err);
  }
  return status;
}

static trilha_status check_options(const walk *w, trilha_error *err) {
  trilha_type_options options;
  /* Otherwise the keyword may be the author's own annotation, which gets a warning. */
  if (!w->seals && !trilha_type_options_named(w->document->values)) return TRILHA_OK;
  trilha_status status = trilha_type_options_read(w->document->values, &options, err);
  if (status != TRILHA_OK || options.salt_subject.data == NULL || w->seals) return status;
  return trilha_error_set(err, TRILHA_INVALID, "SCHEMA_OPTION_INVALID",
                          "schema at \"/x-trilha\": hash_por_titular needs at least one field with the rule selar");
}

/* Otherwise one person would be two subjects, and an erasure would reach only one. Two kinds may share a pointer,
 * because branches can describe different people. */
static trilha_status check_subjects_agree(const walk *w, trilha_error *err) {
  typedef struct seen {
    const struct seen *next;
    const trilha_json_value *rule;
  } seen;
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_table by_pointer = {0}; /* one rule of each kind */
  for (const trilha_json_value *b = NULL; (b = trilha_rule_next_seal(w->document->values, b)) != NULL;) {
    const trilha_subject_ref y = trilha_rule_subject_ref(b, NULL);
    void **slot = trilha_table_slot(&by_pointer, &arena, NULL, trilha_rule_subject(b));
    if (slot == NULL) return trilha_error_no_memory(err);
    const seen *a = *slot;
    for (; a != NULL; a = a->next) {
      const trilha_subject_ref x = trilha_rule_subject_ref(a->rule, NULL);
      const bool same_kind = trilha_text_compare(x.kind, y.kind) == 0;
      if (same_kind ? x.form != y.form : x.kind.size == 0 || y.kind.size == 0)
        return refuse(w, x.kind.size == 0 && x.form == TRILHA_FORM_EXACT ? a->rule : b, "REDACTION_SUBJECT_CONFLICT",
                      "another rule for this titular has a different categoria or forma: repeat both in each rule",
                      err);
      if (same_kind) break;
    }
    if (a != NULL) continue;
    seen *added = trilha_arena_alloc(&arena, sizeof *added);
    if (added == NULL) return trilha_error_no_memory(err);
    *added = (seen){*slot, b};
    *slot = added;
  }
  return TRILHA_OK;
}

static trilha_status check(walk *w, trilha_error *err) {
  trilha_status status = push(w, w->document->values, NULL, err);
  while (status == TRILHA_OK && w->size != 0) status = check_subschema(w, w->stack[--w->size], err);
  free(w->stack);
  if (status == TRILHA_OK && w->is_new) status = check_options(w, err);
  if (status == TRILHA_OK && w->is_new && w->seals) status = check_subjects_agree(w, err);
  if (status != TRILHA_OK) return status;
  if (!w->any_rule)
    return trilha_error_set(
        err, TRILHA_INVALID, "REDACTION_NO_RULES",
        "the schema has no x-redacao rule, so nothing of a payload would be stored; give its fields "
        "rules, or put \"x-redacao\": \"manter\" at its root to keep everything");
  return TRILHA_OK;
}

trilha_status trilha_redaction_check(const trilha_json_document *schema, bool *ret_needs_key, trilha_error *err) {
  walk w = {.document = schema};
  trilha_status status = check(&w, err);
  if (status == TRILHA_OK) *ret_needs_key = w.needs_key;
  return status;
}

trilha_status trilha_redaction_check_new(const trilha_json_document *schema, trilha_error *err) {
  walk w = {.document = schema, .is_new = true};
  trilha_status status = check(&w, err);
  if (status != TRILHA_OK || (w.any_checked_rule && !w.seals)) return status;
  w = (walk){.document = schema, .is_new = true, .checks_everywhere = true};
  return check(&w, err);
}
