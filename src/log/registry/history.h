/* registry/history: compares a version with the earlier ones of its major version. Private header. */
#ifndef TRILHA_REGISTRY_HISTORY_H
#define TRILHA_REGISTRY_HISTORY_H

#include "redaction/explain.h"
#include "registry/plan.h"

typedef struct trilha_loaded_version {
  trilha_arena arena;
  trilha_schema *schema;
  trilha_explanation explanation;
  trilha_type_options options;
} trilha_loaded_version;

/* Compiles and explains a schema. Call trilha_loaded_version_done() after a failure too. */
trilha_status trilha_loaded_version_init(trilha_registry_plan *plan, trilha_text schema, bool is_new,
                                         trilha_loaded_version *loaded, trilha_error *err) TRILHA_MUST_USE;
void trilha_loaded_version_done(trilha_loaded_version *loaded);

/* Appends the JSON members "comparisons" and "compatibility_required". `v` is one of the plan's versions, and `loaded`
 * its schema. Returns OK or NO_MEMORY.
 * Sets *ret_refusal if trilha_type_history_enforce() would fail. */
trilha_status trilha_type_history_write(trilha_registry_plan *plan, const trilha_type_version *v,
                                        const trilha_loaded_version *loaded, bool only_failures, trilha_buffer *out,
                                        trilha_error *ret_refusal, trilha_error *err) TRILHA_MUST_USE;
/* Returns INVALID, code EVENT_TYPE_INCOMPATIBLE, if the type requires compatibility and the new version lacks it. */
trilha_status trilha_type_history_enforce(trilha_registry_plan *plan, const trilha_type_version *v,
                                          trilha_error *err) TRILHA_MUST_USE;
/* Whether an earlier version of the same major version has a rule with this subject's pointer and kind. */
trilha_status trilha_type_history_has_subject(trilha_registry_plan *plan, const trilha_type_version *v,
                                              const trilha_explained_subject *subject, bool *ret_has,
                                              trilha_error *err) TRILHA_MUST_USE;
/* Frees the compiled schemas that the functions above keep in the plan. */
void trilha_type_history_unload(trilha_registry_plan *plan);

#endif
