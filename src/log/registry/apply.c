/* registry: registering, deprecating and listing versions. All or none: one transaction writes rows, revision and audit
 * trail. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "registry/applied.h"
#include "registry/plan.h"
#include "registry/review.h"

/* The revision follows the clock, in Unix milliseconds. A counter would repeat after a restore or a failover, and
 * running processes would go on with the rules of a version that was lost and registered again. */
static trilha_status write_plan(trilha_registry *registry, trilha_registry_plan *plan, trilha_deadline deadline,
                                trilha_error *err) {
  trilha_store *store = registry->store;
  if (plan->write_count == 0) return trilha_store_confirm(store, deadline, err);
  const int64_t read = plan->revision, now_ms = trilha_clock_wall_us() / 1000;
  plan->revision = now_ms > read ? now_ms : read + 1;
  trilha_status status = store->op->types_apply(store, read, plan->revision, plan->writes, plan->write_count,
                                                plan->audits, plan->audit_count, deadline, err);
  /* After a failure too: an unknown outcome may have changed it. */
  trilha_registry_expire(registry);
  return status;
}

static trilha_status make_room(trilha_registry_plan *plan, size_t writes, trilha_error *err) {
  plan->writes = trilha_arena_array(plan->arena, writes, sizeof *plan->writes);
  plan->audits = trilha_arena_array(plan->arena, writes, sizeof *plan->audits);
  return plan->writes == NULL || plan->audits == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
}

/* Fills the plan's writes from the rows that it has read. */
typedef trilha_status (*planner)(trilha_registry_plan *plan, const void *user, trilha_error *err);

typedef struct change {
  trilha_text tipo; /* of the rows that it depends on; absent: all */
  planner make;
  const void *user;
  bool dry_run;
} change;

/* Reads, plans and writes. *ret_raced: somebody changed the registry after the read, so nothing was written. */
static trilha_status attempt(trilha_registry *registry, trilha_registry_plan *plan, const change *c, bool *ret_raced,
                             trilha_error *err) {
  trilha_store *store = registry->store;
  const trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_REGISTRY_STORE_WAIT_MS);
  trilha_status status = store->op->registry_revision(store, deadline, &plan->revision, err);
  if (status == TRILHA_OK) status = trilha_registry_plan_read(plan, store, c->tipo, deadline, err);
  if (status == TRILHA_OK) status = c->make(plan, c->user, err);
  if (status != TRILHA_OK || c->dry_run) return status;
  status = write_plan(registry, plan, deadline, err);
  *ret_raced = status == TRILHA_CONFLICT;
  return status;
}

/* Two versions that each pass against the stored ones may not pass against each other, and a write of a row would undo
 * a change of its status or description. So a plan is only written to the registry that it was made for. */
static trilha_status make_change(trilha_registry *registry, trilha_registry_plan *plan, const change *c,
                                 trilha_error *err) {
  for (int n = 1;; n++) {
    TRILHA_ARENA_SCOPED arena = {0};
    trilha_registry_plan fresh = *plan;
    bool raced = false;
    trilha_error failure = {0};
    fresh.arena = &arena;
    const trilha_status status = attempt(registry, &fresh, c, &raced, &failure);
    if (status == TRILHA_OK) {
      plan->revision = fresh.revision;
      return status;
    }
    if (!raced || n == TRILHA_REGISTRY_APPLY_ATTEMPTS) return trilha_error_copy(err, &failure);
  }
}

/* --- registering ------------------------------------------------------------------------------------------- */

static bool has_items(const trilha_json_value *version, const char *name) {
  const trilha_json_value *list = trilha_json_member(version, name);
  return list != NULL && list->size > 0;
}

/* The review reads the registry after the plan's revision, so the write fails if it saw anything else. */
static trilha_status refuse_findings(const trilha_registry_plan *plan, trilha_error *err) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_json_document *review = NULL;
  trilha_status status = trilha_registry_review(plan->reviewer, plan->versions, plan->count, TRILHA_REVIEW_CHECK_NEW,
                                                (trilha_text){0}, &json, err);
  if (status == TRILHA_OK)
    status = trilha_json_parse(trilha_buffer_text(&json), &TRILHA_JSON_LIMITS, &review, NULL, err);
  if (status != TRILHA_OK) return status;
  const trilha_json_value *end = trilha_json_next(review->values);
  for (const trilha_json_value *v = review->values + 1; status == TRILHA_OK && v < end; v = trilha_json_next(v)) {
    if (!has_items(v, "warnings") && !has_items(v, "comparisons")) continue;
    const trilha_text tipo = trilha_json_text(trilha_json_member(v, "tipo"));
    status = trilha_error_set(
        err, TRILHA_INVALID, "EVENT_TYPE_INCOMPATIBLE",
        "a new version of %.*s has warnings against what is registered now; see `trilha registry check --strict`",
        (int)tipo.size, tipo.data);
  }
  trilha_json_document_free(review);
  return status;
}

static trilha_status plan_versions(trilha_registry_plan *plan, const void *user, trilha_error *err) {
  trilha_status status = make_room(plan, plan->count, err);
  if (status == TRILHA_OK) status = trilha_registry_plan_make(plan, err);
  for (size_t i = 0; status == TRILHA_OK && i < plan->count; i++)
    if (plan->results[i].change == TRILHA_REGISTRY_REFUSED) return trilha_error_copy(err, &plan->results[i].error);
  return status == TRILHA_OK && plan->reviewer != NULL ? refuse_findings(plan, err) : status;
}

static trilha_status apply_unless_applied(trilha_registry *registry, trilha_registry_plan *plan, bool dry_run,
                                          trilha_error *err) {
  const trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_REGISTRY_STORE_WAIT_MS);
  trilha_applied applied;
  trilha_status status = trilha_applied_read(registry->store, plan->versions, plan->count, deadline, &applied, err);
  if (status != TRILHA_OK) return status;
  if (applied.unchanged) {
    for (size_t i = 0; i < plan->count; i++) plan->results[i].change = TRILHA_REGISTRY_UNCHANGED;
    return dry_run ? TRILHA_OK : trilha_store_confirm(registry->store, deadline, err);
  }
  status = make_change(registry, plan, &(change){.make = plan_versions, .dry_run = dry_run}, err);
  if (status == TRILHA_OK && !dry_run) trilha_applied_record(registry->store, &applied, plan->revision);
  return status;
}

/* On a failure that is nobody's fault among the versions, every result says that it was not registered. */
static void fail_all(trilha_registry_result *results, size_t count, const trilha_error *failure) {
  for (size_t i = 0; i < count; i++) {
    if (results[i].change == TRILHA_REGISTRY_REFUSED && results[i].error.status != TRILHA_OK) return;
  }
  for (size_t i = 0; i < count; i++)
    results[i] = (trilha_registry_result){.change = TRILHA_REGISTRY_REFUSED, .error = *failure};
}

static trilha_status apply(trilha_registry *registry, trilha_registry_plan plan, bool dry_run,
                           trilha_registry_result *ret_results, trilha_error *err) {
  const size_t count = plan.count;
  if (count == 0) return TRILHA_OK;
  trilha_error failure = {0};
  /* Results are large: a caller that wants none still needs them while we judge. */
  trilha_registry_result *own = ret_results == NULL ? calloc(count, sizeof *own) : NULL;
  plan.results = ret_results == NULL ? own : ret_results;
  if (plan.results == NULL) return trilha_error_no_memory(err);
  memset(plan.results, 0, count * sizeof *plan.results);
  const trilha_status status = apply_unless_applied(registry, &plan, dry_run, &failure);
  if (status != TRILHA_OK) fail_all(plan.results, count, &failure);
  free(own);
  return trilha_error_copy(err, &failure);
}

trilha_status trilha_registry_apply_versions(trilha_registry *registry, const trilha_type_version *versions,
                                             size_t count, bool dry_run, trilha_text user,
                                             trilha_registry_result *ret_results, trilha_error *err) {
  const trilha_registry_plan plan = {.versions = versions, .count = count, .user = user};
  return apply(registry, plan, dry_run, ret_results, err);
}

trilha_status trilha_registry_apply_versions_strict(trilha_registry *registry, const trilha_type_version *versions,
                                                    size_t count, bool dry_run, trilha_text user,
                                                    trilha_registry_result *ret_results, trilha_error *err) {
  const trilha_registry_plan plan = {.versions = versions, .count = count, .user = user, .reviewer = registry};
  return apply(registry, plan, dry_run, ret_results, err);
}

/* --- deprecating --------------------------------------------------------------------------------------------- */

static trilha_status plan_deprecation(trilha_registry_plan *plan, const void *user, trilha_error *err) {
  const trilha_text versao = *(const trilha_text *)user;
  trilha_status status = make_room(plan, plan->stored_count + 1, err);
  if (status != TRILHA_OK) return status;
  bool any = false;
  for (size_t i = 0; i < plan->stored_count; i++) {
    trilha_type_row row = plan->stored[i];
    if (versao.data != NULL && !trilha_text_equal(row.versao, versao)) continue;
    any = true;
    if (trilha_text_is(row.status, "deprecated")) continue;
    row.status = TRILHA_TEXT("deprecated");
    status = trilha_registry_plan_write(plan, &row, "trilha.event-type.deprecated", err);
    if (status != TRILHA_OK) return status;
  }
  if (any) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_NOT_FOUND, "EVENT_TYPE_NOT_FOUND", "this type or version is not registered");
}

trilha_status trilha_registry_deprecate_versions(trilha_registry *registry, trilha_text tipo, trilha_text versao,
                                                 bool dry_run, trilha_text user, trilha_error *err) {
  trilha_status status = trilha_registry_check_tipo(tipo, err);
  if (status == TRILHA_OK && versao.data != NULL) status = trilha_registry_check_versao(versao, err);
  if (status != TRILHA_OK) return status;
  trilha_registry_plan plan = {.user = user};
  return make_change(registry, &plan, &(change){tipo, plan_deprecation, &versao, dry_run}, err);
}

/* --- listing --------------------------------------------------------------------------------------------------- */

/* What trilha_registered_types.memory points to. */
typedef struct listing {
  trilha_arena arena;
  trilha_registered_types types;
} listing;

static const char *terminated(trilha_text text) {
  return text.data;
} /* the plan's copies are terminated */

static trilha_status fill(listing *l, const trilha_registry_plan *plan, trilha_error *err) {
  trilha_registered_type *items = trilha_arena_array(&l->arena, plan->stored_count, sizeof *items);
  if (items == NULL) return trilha_error_no_memory(err);
  for (size_t i = 0; i < plan->stored_count; i++) {
    const trilha_type_row *row = &plan->stored[i];
    char *when = trilha_arena_alloc(&l->arena, TRILHA_TIMESTAMP_SIZE);
    if (when == NULL) return trilha_error_no_memory(err);
    trilha_timestamp_format(row->criado_em_us, when);
    items[i] = (trilha_registered_type){terminated(row->tipo),   terminated(row->versao), terminated(row->descricao),
                                        terminated(row->status), terminated(row->schema), when};
  }
  l->types = (trilha_registered_types){.items = items, .count = plan->stored_count, .memory = l};
  return TRILHA_OK;
}

trilha_status trilha_registry_list_types(trilha_registry *registry, trilha_text tipo,
                                         trilha_registered_types **ret_types, trilha_error *err) {
  listing *l = calloc(1, sizeof *l);
  if (l == NULL) return trilha_error_no_memory(err);
  trilha_registry_plan plan = {.arena = &l->arena};
  trilha_status status = trilha_registry_plan_read(&plan, registry->store, tipo,
                                                   trilha_deadline_in_ms(TRILHA_REGISTRY_STORE_WAIT_MS), err);
  if (status == TRILHA_OK) status = fill(l, &plan, err);
  if (status == TRILHA_OK) {
    *ret_types = &l->types;
    return TRILHA_OK;
  }
  trilha_arena_done(&l->arena);
  free(l);
  return status;
}

void trilha_registered_types_free(trilha_registered_types *types) {
  if (types == NULL) return;
  listing *l = types->memory;
  trilha_arena_done(&l->arena);
  free(l);
}
