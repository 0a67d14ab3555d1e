/* registry/hazards: refuses a new version whose rules would lose or expose data. Private header. */
#ifndef TRILHA_REGISTRY_HAZARDS_H
#define TRILHA_REGISTRY_HAZARDS_H

#include "redaction/explain.h"

/* Returns INVALID, code EVENT_TYPE_UNSAFE, for those warnings of the explanation that stand for a loss or a leak. */
trilha_status trilha_registry_refuse_hazards(const trilha_explanation *explanation, trilha_error *err) TRILHA_MUST_USE;

#endif
