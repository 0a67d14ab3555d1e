/* registry/collisions: warns where the rules of types may mix up data subjects. Private header. */
#ifndef TRILHA_REGISTRY_COLLISIONS_H
#define TRILHA_REGISTRY_COLLISIONS_H

#include "redaction/explain.h"
#include "registry/plan.h"

/* Adds the warnings subject_kind and subject_form to the explanation of `v`, which is one of the plan's versions.
 * Without `with_others`, only those that need no other version. */
trilha_status trilha_registry_warn_of_collisions(trilha_registry_plan *plan, const trilha_type_version *v,
                                                 bool with_others, trilha_explanation *explanation,
                                                 trilha_error *err) TRILHA_MUST_USE;

#endif
