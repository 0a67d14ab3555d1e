/* registry/applied: the store remembers the sets of versions that it holds unchanged, so that a process that applies
 * its types at every start reads one row. Any change of a version clears that record. Private header. */
#ifndef TRILHA_REGISTRY_APPLIED_H
#define TRILHA_REGISTRY_APPLIED_H

#include "registry/registry.h"

enum {
  TRILHA_APPLIED_SETS_MAX = 40,   /* sets that are remembered; the row stays small enough to be stored inline */
  TRILHA_APPLIED_DIGEST_SIZE = 33 /* 128 bits in hexadecimal, and a separator */
};

typedef struct trilha_applied {
  bool unchanged; /* applying these versions would change nothing */
  char digest[TRILHA_APPLIED_DIGEST_SIZE];
} trilha_applied;

trilha_status trilha_applied_read(trilha_store *store, const trilha_type_version *versions, size_t count,
                                  trilha_deadline deadline, trilha_applied *ret_applied,
                                  trilha_error *err) TRILHA_MUST_USE;
/* Call it after the versions were applied. It records nothing if the registry no longer has the revision that this
 * left. Failures are ignored, as for a read-only role: the next call then compares all
 * rows. */
void trilha_applied_record(trilha_store *store, const trilha_applied *applied, int64_t revision);

#endif
