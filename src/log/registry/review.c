/* Explains type versions, and compares them with the earlier ones of their major version. */
#include "registry/review.h"

#include "base/error.h"
#include "redaction/explain.h"
#include "registry/collisions.h"
#include "schema/inclusion.h"
#include "schema/outline.h"

/* --- the order of versions (Semantic Versioning, 11) -------------------------------------------------------------- */

static trilha_text take_until(trilha_text *text, char separator) {
  const char *at = trilha_text_find(*text, separator);
  trilha_text head = {text->data, at == NULL ? text->size : (size_t)(at - text->data)};
  *text = at == NULL ? (trilha_text){NULL, 0} : (trilha_text){at + 1, text->size - head.size - 1};
  return head;
}

static bool is_numeric(trilha_text text) {
  for (size_t i = 0; i < text.size; i++)
    if (text.data[i] < '0' || text.data[i] > '9') return false;
  return true;
}

static int compare_dotted(trilha_text a, trilha_text b) {
  while (a.size != 0 && b.size != 0) {
    trilha_text x = take_until(&a, '.'), y = take_until(&b, '.');
    if (is_numeric(x) != is_numeric(y)) return is_numeric(x) ? -1 : 1;
    if (is_numeric(x) && x.size != y.size) return x.size < y.size ? -1 : 1;
    if (!trilha_text_equal(x, y)) return trilha_text_compare(x, y);
  }
  return (a.size != 0) - (b.size != 0);
}

/* Versions that differ only in build metadata count as earlier than each other. */
static bool is_earlier_in_major(trilha_text a, trilha_text b) {
  trilha_text x = a, y = b;
  if (trilha_text_equal(a, b) || !trilha_text_equal(take_until(&x, '.'), take_until(&y, '.'))) return false;
  x = take_until(&a, '+');
  y = take_until(&b, '+');
  int order = compare_dotted(take_until(&x, '-'), take_until(&y, '-'));
  if (order == 0) order = x.size == 0 || y.size == 0 ? (x.size == 0) - (y.size == 0) : compare_dotted(x, y);
  return order <= 0;
}

/* --- one version ----------------------------------------------------------------------------------------------------
 */

typedef struct reviewed {
  trilha_arena arena;
  trilha_schema *schema;
  trilha_explanation explanation;
  trilha_type_options options;
} reviewed;

static void reviewed_done(reviewed *r) {
  trilha_schema_free(r->schema);
  trilha_arena_done(&r->arena);
}

static trilha_status load(trilha_registry_plan *plan, trilha_text text, bool is_new, reviewed *r, trilha_error *err) {
  trilha_status status = trilha_registry_plan_compile(plan, text, is_new, &r->schema, err);
  if (status != TRILHA_OK) return status;
  (void)trilha_type_options_read(trilha_outline_root(r->schema), &r->options, NULL);
  return trilha_explain(r->schema, &r->arena, &r->explanation, err);
}

static void add_member(trilha_buffer *out, const char *prefix, trilha_text text) {
  trilha_buffer_add_string(out, prefix);
  trilha_json_write_string(out, trilha_utf8_valid(text.data, text.size) && text.data != NULL ? text : TRILHA_TEXT(""));
}

typedef struct history {
  trilha_buffer *out;
  size_t compared;
  bool required;       /* this version or an earlier one asks for compatibility */
  trilha_text against; /* the first version that it is not compatible with, or absent */
} history;

static trilha_status compare_with(trilha_registry_plan *plan, const reviewed *newer, trilha_text versao,
                                  trilha_text schema, bool stored, history *h, trilha_error *err) {
  static const char *const results[] = {"compatible", "undecided", "breaking"};
  reviewed older = {0};
  trilha_inclusion inclusion = {.result = TRILHA_COMPATIBILITY_UNDECIDED};
  trilha_error failure = {0};
  trilha_status status = load(plan, schema, false, &older, &failure);
  if (status == TRILHA_OK)
    status = trilha_schema_includes(newer->schema, older.schema, &older.arena, &inclusion, &failure);
  if (h->compared++ != 0) trilha_buffer_add_char(h->out, ',');
  add_member(h->out, "{\"versao\":", versao);
  trilha_buffer_add_format(h->out, ",\"result\":\"%s\",\"differences\":[", results[inclusion.result]);
  for (size_t i = 0; i < inclusion.count; i++) {
    const trilha_difference *d = &inclusion.differences[i];
    add_member(h->out, i == 0 ? "{\"pointer\":" : ",{\"pointer\":", trilha_text_of(d->pointer));
    trilha_buffer_add_format(h->out, ",\"keyword\":\"%s\",\"example\":%s}", d->keyword,
                             d->example == NULL ? "null" : d->example);
  }
  trilha_buffer_add_string(h->out, status == TRILHA_OK ? "],\"readable\":" : "],\"readable\":[]");
  size_t exposed =
      status == TRILHA_OK ? trilha_explanation_write_exposed(h->out, &older.explanation, &newer->explanation) : 0;
  trilha_buffer_add_string(h->out, status == TRILHA_OK ? ",\"erasure\":" : ",\"erasure\":[]");
  const size_t unerased =
      status == TRILHA_OK ? trilha_explanation_write_unerased(h->out, &older.explanation, &newer->explanation) : 0;
  /* An application that registers its whole history in a new database changes nothing about stored events. */
  if (stored) exposed += unerased;
  trilha_buffer_add_char(h->out, '}');
  h->required = h->required || older.options.require_compatible;
  if (h->against.data == NULL && (exposed != 0 || inclusion.result != TRILHA_COMPATIBLE)) h->against = versao;
  reviewed_done(&older);
  return status == TRILHA_NO_MEMORY ? trilha_error_copy(err, &failure) : TRILHA_OK;
}

/* The i-th of the stored and then the given versions, if it has a schema and is earlier than `v`. */
static bool earlier(const trilha_registry_plan *plan, size_t i, const trilha_type_version *v,
                    trilha_type_version *ret) {
  bool stored = i < plan->stored_count;
  *ret = !stored
             ? plan->versions[i - plan->stored_count]
             : (trilha_type_version){
                   .tipo = plan->stored[i].tipo, .versao = plan->stored[i].versao, .schema = plan->stored[i].schema};
  return ret->schema.data != NULL && trilha_text_equal(ret->tipo, v->tipo) &&
         is_earlier_in_major(ret->versao, v->versao) &&
         (stored || trilha_registry_plan_find(plan, ret->tipo, ret->versao) == NULL);
}

static trilha_status compare_all(trilha_registry_plan *plan, const trilha_type_version *v, const reviewed *newer,
                                 history *h, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  trilha_type_version older;
  h->required = newer->options.require_compatible;
  trilha_buffer_add_string(h->out, ",\"comparisons\":[");
  for (size_t i = 0; i < plan->stored_count + plan->count && status == TRILHA_OK; i++)
    if (earlier(plan, i, v, &older))
      status = compare_with(plan, newer, older.versao, older.schema, i < plan->stored_count, h, err);
  trilha_buffer_add_format(h->out, "],\"compatibility_required\":%s", h->required ? "true" : "false");
  return status;
}

static bool may_require(trilha_text schema) {
  return memmem(schema.data, schema.size, "exigir", strlen("exigir")) != NULL ||
         memmem(schema.data, schema.size, "\\u00", strlen("\\u00")) != NULL;
}

trilha_status trilha_registry_plan_enforce(trilha_registry_plan *plan, const trilha_type_version *v,
                                           trilha_error *err) {
  bool asked = may_require(v->schema);
  trilha_type_version older;
  for (size_t i = 0; i < plan->stored_count + plan->count && !asked; i++)
    asked = earlier(plan, i, v, &older) && may_require(older.schema);
  if (!asked) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED unused = {0};
  history h = {.out = &unused};
  reviewed newer = {0};
  trilha_status status = load(plan, v->schema, false, &newer, err);
  if (status == TRILHA_OK) status = compare_all(plan, v, &newer, &h, err);
  reviewed_done(&newer);
  if (status != TRILHA_OK || !h.required || h.against.data == NULL) return status;
  return trilha_error_set(
      err, TRILHA_INVALID, "EVENT_TYPE_INCOMPATIBLE",
      "the type requires compatibility, and against %.*s this version is breaking, undecided, makes a "
      "field readable or weakens its erasure or expiry; see `trilha registry check`, or register a new major version",
      (int)h.against.size, h.against.data);
}

/* A later version of a major must keep its subjects, so it is not asked to give them a kind. */
static bool is_first_in_major(const trilha_registry_plan *plan, const trilha_type_version *v) {
  trilha_type_version older;
  for (size_t i = 0; i < plan->stored_count + plan->count; i++)
    if (earlier(plan, i, v, &older) && memmem(older.schema.data, older.schema.size, "selar", strlen("selar")) != NULL)
      return false;
  return true;
}

static trilha_status review_one(trilha_registry_plan *plan, trilha_subject_census *census, size_t n, bool compare,
                                trilha_text sample, trilha_buffer *out, trilha_error *err) {
  const trilha_type_version *v = &plan->versions[n];
  bool in_place = n < plan->stored_count && trilha_text_equal(plan->stored[n].tipo, v->tipo) &&
                  trilha_text_equal(plan->stored[n].versao, v->versao); /* a listing that is passed back */
  const trilha_type_row *stored = in_place ? &plan->stored[n] : trilha_registry_plan_find(plan, v->tipo, v->versao);
  trilha_text text = v->schema.data == NULL && stored != NULL ? stored->schema : v->schema;
  trilha_status status = trilha_registry_check_tipo(v->tipo, err);
  if (status == TRILHA_OK) status = trilha_registry_check_versao(v->versao, err);
  if (status != TRILHA_OK) return status;
  if (text.data == NULL)
    return trilha_error_set(err, TRILHA_NOT_FOUND,
                            stored == NULL ? "EVENT_TYPE_NOT_FOUND" : "EVENT_TYPE_WITHOUT_SCHEMA",
                            "this version has no schema, given or registered");
  reviewed r = {0};
  history h = {.out = out};
  status = load(plan, text, stored == NULL, &r, err);
  if (status == TRILHA_OK && r.explanation.subjects != NULL && (!compare || is_first_in_major(plan, v)))
    status = trilha_registry_warn_of_collisions(plan, compare ? census : NULL, v->tipo, &r.explanation, err);
  trilha_buffer_add_format(out, ",\"registered\":%s,", stored == NULL ? "false" : "true");
  if (status == TRILHA_OK && compare) {
    trilha_explanation_write_warnings(out, &r.explanation);
    status = compare_all(plan, v, &r, &h, err);
  } else if (status == TRILHA_OK) {
    trilha_explanation_write(out, &r.explanation);
    if (sample.data != NULL) trilha_buffer_add_string(out, ",\"sample\":");
    if (sample.data != NULL) status = trilha_explain_sample(r.schema, v->tipo, sample, out, err);
  }
  reviewed_done(&r);
  return status;
}

trilha_status trilha_registry_review(trilha_registry *registry, const trilha_type_version *versions, size_t count,
                                     bool compare, trilha_text sample, trilha_buffer *out, trilha_error *err) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_registry_plan plan = {.arena = &arena, .versions = versions, .count = count};
  trilha_status status = registry == NULL
                             ? TRILHA_OK
                             : trilha_registry_plan_read(&plan, registry->store, (trilha_text){NULL, 0},
                                                         trilha_deadline_in_ms(TRILHA_REGISTRY_STORE_WAIT_MS), err);
  trilha_subject_census census = {0};
  trilha_buffer_add_char(out, '[');
  for (size_t i = 0; i < count && status == TRILHA_OK; i++) {
    add_member(out, i == 0 ? "{\"tipo\":" : ",{\"tipo\":", versions[i].tipo);
    add_member(out, ",\"versao\":", versions[i].versao);
    size_t size = out->size;
    trilha_error failure = {0};
    trilha_status outcome = review_one(&plan, &census, i, compare, sample, out, &failure);
    if (outcome == TRILHA_NO_MEMORY) return trilha_error_copy(err, &failure);
    if (outcome != TRILHA_OK) {
      out->size = size;
      add_member(out, ",\"error\":{\"code\":", trilha_text_of(failure.code));
      add_member(out, ",\"text\":", trilha_text_of(failure.text));
      trilha_buffer_add_char(out, '}');
    }
    trilha_buffer_add_char(out, '}');
    status = trilha_buffer_check(out, err);
  }
  trilha_buffer_add_char(out, ']');
  return status == TRILHA_OK ? trilha_buffer_check(out, err) : status;
}
