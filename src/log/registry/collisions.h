/* registry/collisions: warns where the rules of types may mix up data subjects. Private header. */
#ifndef TRILHA_REGISTRY_COLLISIONS_H
#define TRILHA_REGISTRY_COLLISIONS_H

#include "redaction/explain.h"
#include "registry/plan.h"

/* The subjects that the stored and given versions of a plan name. Zero-initialise; it lives in the plan's arena. */
typedef struct trilha_subject_census {
  struct trilha_census_entry *entries;
  bool taken;
} trilha_subject_census;

/* Adds the warnings subject_kind and subject_form to the explanation of a version of `tipo`. Without a census, only
 * those that need no other type. */
trilha_status trilha_registry_warn_of_collisions(trilha_registry_plan *plan, trilha_subject_census *census,
                                                 trilha_text tipo, trilha_explanation *explanation,
                                                 trilha_error *err) TRILHA_MUST_USE;

#endif
