/* registry/review: explains versions and compares them with earlier ones. Room: registry. */
#ifndef TRILHA_REGISTRY_REVIEW_H
#define TRILHA_REGISTRY_REVIEW_H

#include "registry/registry.h"

/* Appends the result of trilha_registry_check() if `compare` is set, else of trilha_registry_explain(). `registry` may
 * be NULL. */
trilha_status trilha_registry_review(trilha_registry *registry, const trilha_type_version *versions, size_t count,
                                     bool compare, trilha_text sample, trilha_buffer *out,
                                     trilha_error *err) TRILHA_MUST_USE;

#endif
