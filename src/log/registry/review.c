/* Explains type versions, and compares them with the earlier ones of their major version. */
#include "registry/review.h"

#include "base/error.h"
#include "registry/applied.h"
#include "registry/collisions.h"
#include "registry/hazards.h"
#include "registry/history.h"

static void add_member(trilha_buffer *out, const char *prefix, trilha_text text) {
  trilha_buffer_add_string(out, prefix);
  trilha_json_write_string(out, trilha_utf8_valid(text.data, text.size) && text.data != NULL ? text : TRILHA_TEXT(""));
}

static void add_refusal(const trilha_explanation *explanation, const trilha_error *incompatible, trilha_buffer *out) {
  trilha_error refusal = {0};
  if (trilha_registry_refuse_hazards(explanation, &refusal) == TRILHA_NO_MEMORY) out->failed = TRILHA_NO_MEMORY;
  if (refusal.status == TRILHA_OK) refusal = *incompatible;
  if (refusal.status == TRILHA_INVALID) add_member(out, ",\"refusal\":", trilha_text_of(refusal.text));
}

static trilha_status review_one(trilha_registry_plan *plan, const trilha_type_version *v, trilha_review_mode mode,
                                trilha_text sample, trilha_buffer *out, trilha_error *err) {
  const trilha_type_row *stored = trilha_registry_plan_find(plan, v->tipo, v->versao)->stored;
  const bool compare = mode != TRILHA_REVIEW_EXPLAIN;
  trilha_text text = v->schema.data == NULL && stored != NULL ? stored->schema : v->schema;
  trilha_status status = trilha_registry_check_tipo(v->tipo, err);
  if (status == TRILHA_OK) status = trilha_registry_check_versao(v->versao, err);
  if (status != TRILHA_OK) return status;
  if (text.data == NULL)
    return trilha_error_set(err, TRILHA_NOT_FOUND,
                            stored == NULL ? "EVENT_TYPE_NOT_FOUND" : "EVENT_TYPE_WITHOUT_SCHEMA",
                            "this version has no schema, given or registered");
  trilha_loaded_version r;
  status = trilha_loaded_version_init(plan, text, stored == NULL, &r, err);
  if (status == TRILHA_OK) status = trilha_registry_warn_of_collisions(plan, v, compare, &r.explanation, err);
  trilha_buffer_add_format(out, ",\"registered\":%s,", stored == NULL ? "false" : "true");
  if (status == TRILHA_OK && compare) {
    trilha_explanation_write_warnings(out, &r.explanation);
    trilha_error incompatible = {0};
    status = trilha_type_history_write(plan, v, &r, mode == TRILHA_REVIEW_CHECK_NEW, out, &incompatible, err);
    if (stored == NULL && plan->has_store) add_refusal(&r.explanation, &incompatible, out);
  } else if (status == TRILHA_OK) {
    trilha_explanation_write(out, &r.explanation);
    if (sample.data != NULL) trilha_buffer_add_string(out, ",\"sample\":");
    if (sample.data != NULL) status = trilha_explain_sample(r.schema, v->tipo, sample, out, err);
  }
  trilha_loaded_version_done(&r);
  return status;
}

static trilha_status review_all(trilha_registry_plan *plan, trilha_review_mode mode, trilha_text sample,
                                trilha_buffer *out, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0, written = 0; i < plan->count && status == TRILHA_OK; i++) {
    const trilha_type_version *v = &plan->versions[i];
    if (mode == TRILHA_REVIEW_CHECK_NEW && trilha_registry_plan_find(plan, v->tipo, v->versao)->stored != NULL)
      continue;
    add_member(out, written++ == 0 ? "{\"tipo\":" : ",{\"tipo\":", v->tipo);
    add_member(out, ",\"versao\":", v->versao);
    size_t size = out->size;
    trilha_error failure = {0};
    trilha_status outcome = review_one(plan, v, mode, sample, out, &failure);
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
  return status;
}

trilha_status trilha_registry_review(trilha_registry *registry, const trilha_type_version *versions, size_t count,
                                     trilha_review_mode mode, trilha_text sample, trilha_buffer *out,
                                     trilha_error *err) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_registry_plan plan = {.arena = &arena, .versions = versions, .count = count};
  trilha_store *store = registry == NULL ? NULL : registry->store;
  const trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_REGISTRY_STORE_WAIT_MS);
  trilha_applied applied = {0};
  trilha_status status = TRILHA_OK;
  if (mode == TRILHA_REVIEW_CHECK_NEW && store != NULL && count != 0)
    status = trilha_applied_read(store, versions, count, deadline, &applied, err);
  if (status == TRILHA_OK && !applied.unchanged)
    status = trilha_registry_plan_read(&plan, store, (trilha_text){NULL, 0}, deadline, err);
  trilha_buffer_add_char(out, '[');
  if (status == TRILHA_OK && !applied.unchanged) status = review_all(&plan, mode, sample, out, err);
  trilha_type_history_unload(&plan);
  trilha_buffer_add_char(out, ']');
  return status == TRILHA_OK ? trilha_buffer_check(out, err) : status;
}
