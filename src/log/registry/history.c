/* Compatibility is not transitive: a field can be removed and return with another type. It is transitive along a chain:
 * consecutive versions of which each only adds to the one before (trilha_schema_extends) and passes against it. So a
 * version is compared once for all earlier members of its chain, and one by one with the versions before the chain. */
#include "registry/history.h"

#include <stdlib.h>

#include "base/error.h"
#include "base/semver.h"
#include "schema/inclusion.h"
#include "schema/outline.h"

enum {
  LOADED_BYTES_MAX = 4 << 20, /* of schema text whose compiled form is kept for further comparisons */
  LOADED_OVERHEAD = 1024      /* added to each text, for what even the smallest schema takes */
};

typedef struct trilha_version_review {
  trilha_known_version *known;
  struct trilha_version_review *previous; /* in the order of versions; NULL for the first of a major version */
  size_t rank, major_rank;                /* its index in that order, and that of the first of its major version */
  size_t earlier_end;                     /* the earlier versions are the others from major_rank up to this index */
  bool may_require;                       /* of this version and the earlier ones */
  bool linked;                            /* chain_rank and chain_requires are known */
  size_t chain_rank;                      /* of the first version of its chain */
  bool chain_requires;                    /* a version of the chain, up to this one, requires compatibility */
  trilha_loaded_version *loaded;
  bool usable; /* `loaded` compiled */
} review;

/* --- the order of versions ---------------------------------------------------------------------------------------- */

static trilha_text major_of(trilha_text versao) {
  const char *dot = trilha_text_find(versao, '.');
  return (trilha_text){versao.data, dot == NULL ? versao.size : (size_t)(dot - versao.data)};
}

static int by_precedence(const void *left, const void *right) {
  const trilha_text a = ((const review *)left)->known->versao, b = ((const review *)right)->known->versao;
  const int order = trilha_semver_compare(a, b);
  return order != 0 ? order : trilha_text_compare(a, b);
}

static bool mentions(trilha_text schema, const char *word) {
  return schema.data != NULL && memmem(schema.data, schema.size, word, strlen(word)) != NULL;
}

static bool may_require(trilha_text schema) {
  return mentions(schema, "exigir") || mentions(schema, "\\u00");
}

/* Versions that differ only in build metadata count as earlier than each other. */
static void rank_versions(review *all, size_t count) {
  for (size_t i = 0; i < count; i++) {
    review *r = &all[i];
    r->known->review = r;
    r->rank = r->major_rank = i;
    r->may_require = may_require(r->known->schema);
    if (i == 0 || !trilha_text_equal(major_of(r[-1].known->versao), major_of(r->known->versao))) continue;
    r->major_rank = r[-1].major_rank;
    r->previous = r[-1].known->schema.data != NULL ? r - 1 : r[-1].previous;
    r->may_require |= r[-1].may_require;
  }
  for (size_t i = count; i-- > 0;) {
    const bool tied = i + 1 < count && trilha_semver_compare(all[i].known->versao, all[i + 1].known->versao) == 0;
    all[i].earlier_end = tied ? all[i + 1].earlier_end : i + 1;
    if (tied) all[i].may_require = all[i + 1].may_require;
  }
}

/* NULL when out of memory. */
static review *review_of(trilha_registry_plan *plan, const trilha_type_version *v) {
  const trilha_known_version *known = trilha_registry_plan_find(plan, v->tipo, v->versao);
  if (known->review != NULL) return known->review;
  review *all = trilha_arena_array(plan->arena, known->type->count, sizeof *all);
  if (all == NULL) return NULL;
  size_t count = 0;
  for (trilha_known_version *k = known->type->first; k != NULL; k = k->next) all[count++].known = k;
  qsort(all, count, sizeof *all, by_precedence);
  rank_versions(all, count);
  return known->review;
}

/* --- compiled versions ------------------------------------------------------------------------------------------- */

trilha_status trilha_loaded_version_init(trilha_registry_plan *plan, trilha_text schema, bool is_new,
                                         trilha_loaded_version *loaded, trilha_error *err) {
  *loaded = (trilha_loaded_version){0};
  trilha_status status = trilha_registry_plan_compile(plan, schema, is_new, &loaded->schema, err);
  if (status != TRILHA_OK) return status;
  (void)trilha_type_options_read(trilha_outline_root(loaded->schema), &loaded->options, NULL);
  return trilha_explain(loaded->schema, &loaded->arena, &loaded->explanation, err);
}

void trilha_loaded_version_done(trilha_loaded_version *loaded) {
  trilha_schema_free(loaded->schema);
  trilha_arena_done(&loaded->arena);
}

static void unload(review *r) {
  if (r == NULL || r->loaded == NULL) return;
  trilha_loaded_version_done(r->loaded);
  free(r->loaded);
  r->loaded = NULL;
  r->known->type->loaded_bytes -= r->known->schema.size + LOADED_OVERHEAD;
}

void trilha_type_history_unload(trilha_registry_plan *plan) {
  if (plan->loaded == NULL) return;
  for (const trilha_known_version *k = plan->loaded->first; k != NULL; k = k->next) unload(k->review);
  plan->loaded = NULL;
}

/* Returns OK also for a schema that does not compile. */
static trilha_status load(trilha_registry_plan *plan, review *r, trilha_error *err) {
  if (r->loaded != NULL) return TRILHA_OK;
  if (plan->loaded != r->known->type) trilha_type_history_unload(plan);
  plan->loaded = r->known->type;
  if ((r->loaded = malloc(sizeof *r->loaded)) == NULL) return trilha_error_no_memory(err);
  r->known->type->loaded_bytes += r->known->schema.size + LOADED_OVERHEAD;
  trilha_error failure = {0};
  const trilha_status status = trilha_loaded_version_init(plan, r->known->schema, false, r->loaded, &failure);
  r->usable = status == TRILHA_OK;
  return status == TRILHA_NO_MEMORY ? trilha_error_copy(err, &failure) : TRILHA_OK;
}

static void release(review *r) {
  if (r->known->type->loaded_bytes > LOADED_BYTES_MAX) unload(r);
}

trilha_status trilha_type_history_has_subject(trilha_registry_plan *plan, const trilha_type_version *v,
                                              const trilha_explained_subject *subject, bool *ret_has,
                                              trilha_error *err) {
  const review *own = review_of(plan, v);
  if (own == NULL) return trilha_error_no_memory(err);
  *ret_has = false;
  for (review *r = own->previous; r != NULL && !*ret_has; r = r->previous) {
    const trilha_status status = load(plan, r, err);
    if (status != TRILHA_OK) return status;
    for (const trilha_explained_subject *s = r->usable ? r->loaded->explanation.subjects : NULL; s != NULL; s = s->next)
      *ret_has |=
          trilha_text_equal(s->pointer, subject->pointer) && trilha_text_compare(s->ref.kind, subject->ref.kind) == 0;
    release(r);
  }
  return TRILHA_OK;
}

/* --- two versions ------------------------------------------------------------------------------------------------ */

typedef struct comparison {
  bool passes;
  bool refuses; /* if the type requires compatibility */
  bool weakens; /* the erasure or expiry of a stored version */
} comparison;

static void begin_comparison(trilha_buffer *out, trilha_text versao, trilha_compatibility result) {
  static const char *const results[] = {"compatible", "undecided", "breaking"};
  if (out->size != 0 && out->data[out->size - 1] != '[') trilha_buffer_add_char(out, ',');
  trilha_buffer_add_string(out, "{\"versao\":");
  trilha_json_write_string(
      out, versao.data != NULL && trilha_utf8_valid(versao.data, versao.size) ? versao : TRILHA_TEXT(""));
  trilha_buffer_add_format(out, ",\"result\":\"%s\",\"differences\":[", results[result]);
}

static void write_without_findings(trilha_buffer *out, trilha_text versao, trilha_compatibility result) {
  begin_comparison(out, versao, result);
  trilha_buffer_add_string(out, "],\"readable\":[],\"erasure\":[]}");
}

/* `older` is loaded. */
static trilha_status compare(const review *older, const trilha_loaded_version *newer, trilha_buffer *out,
                             comparison *ret_result, trilha_error *err) {
  *ret_result = (comparison){.refuses = true};
  if (!older->usable) {
    write_without_findings(out, older->known->versao, TRILHA_COMPATIBILITY_UNDECIDED);
    return trilha_buffer_check(out, err);
  }
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_inclusion inclusion;
  const trilha_status status = trilha_schema_includes(newer->schema, older->loaded->schema, &arena, &inclusion, err);
  if (status != TRILHA_OK) return status;
  begin_comparison(out, older->known->versao, inclusion.result);
  for (size_t i = 0; i < inclusion.count; i++) {
    const trilha_difference *d = &inclusion.differences[i];
    trilha_buffer_add_string(out, i == 0 ? "{\"pointer\":" : ",{\"pointer\":");
    trilha_json_write_string(out, trilha_text_of(d->pointer));
    trilha_buffer_add_format(out, ",\"keyword\":\"%s\",\"example\":%s}", d->keyword,
                             d->example == NULL ? "null" : d->example);
  }
  trilha_buffer_add_string(out, "],\"readable\":");
  const size_t exposed = trilha_explanation_write_exposed(out, &older->loaded->explanation, &newer->explanation);
  trilha_buffer_add_string(out, ",\"erasure\":");
  bool renames_subject = false;
  const size_t unerased =
      trilha_explanation_write_unerased(out, &older->loaded->explanation, &newer->explanation, &renames_subject);
  trilha_buffer_add_char(out, '}');
  const bool fails = inclusion.result != TRILHA_COMPATIBLE || exposed != 0;
  /* An application that registers its whole history in a new database changes nothing about stored events. */
  const bool weakens = unerased != 0 && older->known->stored != NULL;
  *ret_result = (comparison){
      .passes = !fails && unerased == 0, .refuses = fails || (weakens && renames_subject), .weakens = weakens};
  return trilha_buffer_check(out, err);
}

/* --- chains ------------------------------------------------------------------------------------------------------ */

/* Whether `newer` continues the chain that ends with `older`. */
static trilha_status continues(trilha_registry_plan *plan, review *older, const trilha_loaded_version *newer,
                               bool *ret_continues, trilha_error *err) {
  TRILHA_BUFFER_SCOPED unused = {0};
  comparison result = {0};
  bool extends = false;
  trilha_status status = load(plan, older, err);
  if (status == TRILHA_OK && older->usable)
    status = trilha_schema_extends(newer->schema, older->loaded->schema, &extends, err);
  if (status == TRILHA_OK && extends) status = compare(older, newer, &unused, &result, err);
  *ret_continues = result.passes;
  return status;
}

/* Finds the chain of `last`, and of the versions before it that have none yet. */
static trilha_status link_chain(trilha_registry_plan *plan, review *last, trilha_error *err) {
  review *first = last;
  while (!first->linked && first->previous != NULL) first = first->previous;
  for (review *r = first; r <= last; r++) {
    if (r->linked || r->known->schema.data == NULL) continue;
    bool continued = false;
    trilha_status status = load(plan, r, err);
    if (status == TRILHA_OK && r->usable && r->previous != NULL)
      status = continues(plan, r->previous, r->loaded, &continued, err);
    if (status != TRILHA_OK) return status;
    r->linked = true;
    r->chain_rank = continued ? r->previous->chain_rank : r->rank;
    r->chain_requires = r->loaded->options.require_compatible || (continued && r->previous->chain_requires);
    if (r->previous != NULL) release(r->previous);
  }
  return TRILHA_OK;
}

typedef struct outcome {
  bool required;       /* this version or an earlier one asks for compatibility */
  trilha_text against; /* the first version that it is not compatible with, or absent */
} outcome;

/* A new version's erasure and expiry must match only this one, since the stored ones may have weakened each other. */
static const review *last_stored_before(const review *v) {
  const review *r = v->previous;
  while (r != NULL && r->known->stored == NULL) r = r->previous;
  return r;
}

/* Appends the comparisons, in the order of registration. `loaded` need not be the stored schema of `v`. */
static trilha_status compare_all(trilha_registry_plan *plan, review *v, const trilha_loaded_version *loaded,
                                 bool only_failures, trilha_buffer *out, outcome *ret_outcome, trilha_error *err) {
  bool continued = false;
  trilha_status status = v->previous == NULL ? TRILHA_OK : continues(plan, v->previous, loaded, &continued, err);
  if (status == TRILHA_OK && continued) status = link_chain(plan, v->previous, err);
  const size_t chain_rank = continued ? v->previous->chain_rank : v->rank;
  *ret_outcome =
      (outcome){.required = loaded->options.require_compatible || (continued && v->previous->chain_requires)};
  if (only_failures && chain_rank == v->major_rank && v->earlier_end == v->rank + 1) return status;
  const review *last_stored = last_stored_before(v);
  for (const trilha_known_version *k = v->known->type->first; k != NULL && status == TRILHA_OK; k = k->next) {
    review *older = k->review;
    if (older == v || k->schema.data == NULL || older->rank < v->major_rank || older->rank >= v->earlier_end) continue;
    if (older->rank >= chain_rank && older->rank < v->rank) {
      if (!only_failures) write_without_findings(out, k->versao, TRILHA_COMPATIBLE);
      continue;
    }
    const size_t size = out->size;
    comparison result = {0};
    if ((status = load(plan, older, err)) != TRILHA_OK) break;
    status = compare(older, loaded, out, &result, err);
    if (only_failures && result.passes) out->size = size;
    ret_outcome->required |= older->loaded->options.require_compatible;
    const bool refuses = result.refuses || (result.weakens && older == last_stored);
    if (refuses && ret_outcome->against.data == NULL) ret_outcome->against = k->versao;
    release(older);
  }
  return status;
}

static trilha_status refuse_if_required(const outcome *found, trilha_error *err) {
  if (!found->required || found->against.data == NULL) return TRILHA_OK;
  return trilha_error_set(
      err, TRILHA_INVALID, "EVENT_TYPE_INCOMPATIBLE",
      "the type requires compatibility, and against %.*s this version is breaking, undecided, makes a "
      "field readable or weakens its erasure or expiry; see `trilha registry check`, or register a new major version",
      (int)found->against.size, found->against.data);
}

trilha_status trilha_type_history_write(trilha_registry_plan *plan, const trilha_type_version *v,
                                        const trilha_loaded_version *loaded, bool only_failures, trilha_buffer *out,
                                        trilha_error *ret_refusal, trilha_error *err) {
  review *r = review_of(plan, v);
  if (r == NULL) return trilha_error_no_memory(err);
  outcome found = {0};
  trilha_buffer_add_string(out, ",\"comparisons\":[");
  const trilha_status status = compare_all(plan, r, loaded, only_failures, out, &found, err);
  trilha_buffer_add_format(out, "],\"compatibility_required\":%s", found.required ? "true" : "false");
  (void)!refuse_if_required(&found, ret_refusal);
  return status;
}

trilha_status trilha_type_history_enforce(trilha_registry_plan *plan, const trilha_type_version *v, trilha_error *err) {
  review *r = review_of(plan, v);
  if (r == NULL) return trilha_error_no_memory(err);
  if (!r->may_require) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED unused = {0};
  outcome found = {0};
  trilha_status status = load(plan, r, err);
  if (status == TRILHA_OK && !r->usable) return trilha_error_no_memory(err); /* the caller has just compiled it */
  if (status == TRILHA_OK) status = compare_all(plan, r, r->loaded, true, &unused, &found, err);
  release(r);
  return status == TRILHA_OK ? refuse_if_required(&found, err) : status;
}
