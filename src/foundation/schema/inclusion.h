/* schema/inclusion: whether a newer schema accepts every object that an older one accepts.
 *
 * One assumption makes the answer useful: where the older schema lists an object's members and leaves other names open,
 * a name that only the newer schema lists was not in use. Adding an optional member is therefore compatible. */
#ifndef TRILHA_SCHEMA_INCLUSION_H
#define TRILHA_SCHEMA_INCLUSION_H

#include "base/arena.h"
#include "schema/schema.h"

enum { TRILHA_INCLUSION_FINDINGS_MAX = 20 };

typedef enum trilha_compatibility {
  TRILHA_COMPATIBLE,
  TRILHA_COMPATIBILITY_UNDECIDED,
  TRILHA_BREAKING
} trilha_compatibility;

typedef struct trilha_difference {
  const char *pointer; /* of the value, with "*" for any item or unlisted name */
  const char *keyword; /* of the newer schema, such as "required"; "false" when the value is not allowed at all, and ""
                          when a limit of the analysis was reached */
  const char *example; /* a document that the validator accepts under the older schema only; or NULL */
  bool breaking;       /* otherwise undecided */
} trilha_difference;

typedef struct trilha_inclusion {
  trilha_compatibility result;
  size_t count;
  trilha_difference differences[TRILHA_INCLUSION_FINDINGS_MAX];
} trilha_inclusion;

/* Texts of the result are put in `arena`. Returns OK or NO_MEMORY. */
trilha_status trilha_schema_includes(const trilha_schema *newer, const trilha_schema *older, trilha_arena *arena,
                                     trilha_inclusion *ret_inclusion, trilha_error *err) TRILHA_MUST_USE;

/* Whether `newer` is `older` with additions only: members, branches, values of an enum, or wider bounds. This does not
 * make it compatible. Returns OK or NO_MEMORY. */
trilha_status trilha_schema_extends(const trilha_schema *newer, const trilha_schema *older, bool *ret_extends,
                                    trilha_error *err) TRILHA_MUST_USE;

#endif
