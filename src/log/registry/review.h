/* registry/review: explains versions and compares them with earlier ones. */
#ifndef TRILHA_REGISTRY_REVIEW_H
#define TRILHA_REGISTRY_REVIEW_H

#include "registry/registry.h"

typedef enum trilha_review_mode {
  TRILHA_REVIEW_EXPLAIN,
  TRILHA_REVIEW_CHECK,
  TRILHA_REVIEW_CHECK_NEW
} trilha_review_mode;

/* Appends the result of the public function that `mode` names. `registry` may be NULL. */
trilha_status trilha_registry_review(trilha_registry *registry, const trilha_type_version *versions, size_t count,
                                     trilha_review_mode mode, trilha_text sample, trilha_buffer *out,
                                     trilha_error *err) TRILHA_MUST_USE;

#endif
