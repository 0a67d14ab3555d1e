/* registry/plan: what an application of versions would do. Room: registry. Inside. */
#ifndef TRILHA_REGISTRY_PLAN_H
#define TRILHA_REGISTRY_PLAN_H

#include "audit/audit.h"
#include "base/table.h"
#include "registry/registry_internal.h"

/* A version that is stored, given, or both. */
typedef struct trilha_known_version {
  struct trilha_known_version *next; /* of its type: the stored ones, then the given ones */
  struct trilha_type_history *type;
  trilha_text versao, schema; /* the stored schema, if the version is stored */
  const trilha_type_row *stored;
  const trilha_type_version *given; /* the first mention in the call, or NULL */
  struct trilha_version_review *review;
} trilha_known_version;

typedef struct trilha_type_history {
  trilha_known_version *first, *last;
  size_t count;
  size_t loaded_bytes; /* of the schemas whose compiled form is kept */
} trilha_type_history;

/* Everything lives in `arena` except the documents of the candidates. */
typedef struct trilha_registry_plan {
  trilha_arena *arena;
  const trilha_type_version *versions;
  size_t count;
  trilha_registry_result *results; /* count, one for each version */
  int64_t revision;                /* of the registry when it was read; after a write, the new one */
  trilha_type_row *stored;         /* what the store holds, all of it or one type */
  size_t stored_count, stored_capacity;
  trilha_type_row *writes; /* at most count */
  size_t write_count;
  trilha_audit_row *audits; /* at most 2 * count */
  size_t audit_count;
  trilha_text user;
  trilha_registry *reviewer;          /* if set, any finding of its review refuses the plan */
  trilha_table index;                 /* trilha_type_history by tipo, and trilha_known_version by history and versao */
  struct trilha_type_history *loaded; /* the one type whose compiled versions are kept */
  struct trilha_census_entry *census; /* the subjects that the stored and given versions name */
  bool has_census;
  bool has_store; /* without one, a version that is not among `stored` may still be registered */
} trilha_registry_plan;

/* Reads the store's rows of one type, or of all when `tipo` is absent, and indexes them with the given versions.
 * Without a store there are no rows. */
trilha_status trilha_registry_plan_read(trilha_registry_plan *plan, trilha_store *store, trilha_text tipo,
                                        trilha_deadline deadline, trilha_error *err) TRILHA_MUST_USE;
/* NULL when the version is neither stored nor given. */
trilha_known_version *trilha_registry_plan_find(const trilha_registry_plan *plan, trilha_text tipo, trilha_text versao);

/* Compiles a schema whose references reach the stored and the given versions. Free *ret_schema after a failure too. */
trilha_status trilha_registry_plan_compile(trilha_registry_plan *plan, trilha_text text, bool is_new,
                                           trilha_schema **ret_schema, trilha_error *err) TRILHA_MUST_USE;

/* Judges every version and fills results, writes and audits. OK also when some were refused (their results say so);
 * else a failure of ours. */
trilha_status trilha_registry_plan_make(trilha_registry_plan *plan, trilha_error *err) TRILHA_MUST_USE;

/* Adds the write and the audit row of one change of status; action: "trilha.event-type.deprecated" and so on. */
trilha_status trilha_registry_plan_write(trilha_registry_plan *plan, const trilha_type_row *row, const char *action,
                                         trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_registry_plan_audit(trilha_registry_plan *plan, const trilha_type_row *row, const char *action,
                                         trilha_error *err) TRILHA_MUST_USE;

#endif
