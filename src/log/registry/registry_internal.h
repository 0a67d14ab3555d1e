/* registry/registry_internal: entries, their cache and the plan of an application. Room: registry. Inside.
 *
 * Locks: registry->lock guards the cache and the refresh state, for moments only. program->lock is held
 * while one schema compiles, which includes reading the versions that it refers to. The registry's lock may be taken
 * inside it, never the other way round.
 */
#ifndef TRILHA_REGISTRY_INTERNAL_H
#define TRILHA_REGISTRY_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "registry/registry.h"

enum {
  TRILHA_REGISTRY_REFRESH_MS = 1000,     /* when the caller gives 0 */
  TRILHA_REGISTRY_VERSIONS_MAX = 100000, /* of the whole registry: a change of it reads them all */
  TRILHA_REGISTRY_REFERENCES_MAX = 64,   /* documents that one schema may reach through $ref */
  TRILHA_REGISTRY_TIPO_MAX = 255,        /* characters (ruling R2) */
  TRILHA_REGISTRY_VERSAO_MAX = 20,       /* characters (ruling R2) */
  TRILHA_REGISTRY_DESCRICAO_MAX = 4000,  /* characters */
  TRILHA_REGISTRY_SKEW_MS_MAX = 5000,    /* an enqueue so long after a deprecation counts as before it (ADR 0029) */
  TRILHA_REGISTRY_STORE_WAIT_MS = 30000, /* deadline of one look at the store where the caller gives none */
  TRILHA_REGISTRY_APPLY_ATTEMPTS = 200   /* each but the first follows a change that another process made */
};

/* A $ref to another registered version: "urn:trilha:<tipo>:<versao>" (the form of dataschema in docs). */
#define TRILHA_REGISTRY_URN "urn:trilha:"

/* The schema of one version and, once somebody needed it, what it compiled to. Entries with the same text share it,
 * unless it refers to other versions: after a restore, those may be registered again with other rules. */
typedef struct trilha_registry_program {
  atomic_uint refs;
  pthread_mutex_t lock; /* held while compiling */
  atomic_bool refers;   /* set before the first other version is read */
  atomic_bool ready;    /* the fields below are final */
  trilha_schema *schema;
  bool needs_key;
  trilha_error failure; /* why there is no schema */
  size_t text_size;
  char text[];
} trilha_registry_program;

/* One version in the cache, also held by those who acquired it. */
typedef struct trilha_registry_entry {
  trilha_registry_type type; /* first: release() gets its address */
  atomic_uint refs;
  uint64_t generation;              /* of the registry before the row was read */
  atomic_bool ready;                /* type.schema and type.needs_key are set */
  trilha_registry_program *program; /* NULL: a version without schema */
  char names[];                     /* tipo, versao */
} trilha_registry_entry;

/* The versions that this process has used. */
typedef struct trilha_registry_cache {
  size_t count, capacity;
  trilha_registry_entry **entries; /* by tipo, then versao */
} trilha_registry_cache;

struct trilha_registry {
  trilha_store *store;
  trilha_diagnostics diagnostics;
  int64_t refresh_ns;

  pthread_mutex_t lock;
  pthread_cond_t refreshed;
  trilha_registry_cache cache;
  int64_t revision;
  uint64_t generation;              /* counts the revisions seen, which a restore can lower; 0: none yet */
  int64_t checked_ns;               /* when the last good look at the store began */
  int64_t noted_revision;           /* seen by an append and not yet looked for; 0: none */
  bool expired;                     /* this process changed the registry */
  bool refreshing, reading;         /* a thread is reading the revision, or a version */
  uint64_t looks_begun, looks_done; /* looks_done: the number of the last good one */
};

/* --- entries ----------------------------------------------------------------------------------------------- */

trilha_registry_entry *trilha_registry_entry_ref(trilha_registry_entry *entry);
void trilha_registry_entry_unref(trilha_registry_entry *entry);
void trilha_registry_cache_done(trilha_registry_cache *cache);
/* Borrowed; NULL when there is none. */
trilha_registry_entry *trilha_registry_cache_find(const trilha_registry_cache *cache, trilha_text tipo,
                                                  trilha_text versao);
/* Adds or replaces the entry of a version. An unchanged schema without references is not compiled again. Returns the
 * entry, borrowed, or NULL when out of memory. */
trilha_registry_entry *trilha_registry_cache_put(trilha_registry_cache *cache, const trilha_type_row *row,
                                                 uint64_t generation);
/* A reference to a version's entry, from the cache or the store; NULL if it is not registered. Takes registry->lock. */
trilha_status trilha_registry_entry_get(trilha_registry *registry, trilha_text tipo, trilha_text versao,
                                        trilha_deadline deadline, trilha_registry_entry **ret_entry,
                                        trilha_error *err) TRILHA_MUST_USE;

/* --- compiling --------------------------------------------------------------------------------------------- */

/* Gives the text of another version, or an absent text. The text lives until the compilation ends. */
typedef trilha_text (*trilha_registry_lookup)(void *user, trilha_text tipo, trilha_text versao);

/* Compiles as publishers use it (formats asserted, x-redacao collected), metaschema and rules checked. */
trilha_status trilha_registry_compile(const trilha_json_document *document, trilha_registry_lookup lookup, void *user,
                                      trilha_schema **ret_schema, bool *ret_needs_key,
                                      trilha_error *err) TRILHA_MUST_USE;
/* Reads a schema's text within its limits, with what no store could keep refused. The caller's. */
trilha_status trilha_registry_parse(trilha_text text, trilha_json_document **ret_document,
                                    trilha_error *err) TRILHA_MUST_USE;
/* Makes entry->type.schema ready; waits while another thread compiles the same one. */
trilha_status trilha_registry_entry_compile(trilha_registry *registry, trilha_registry_entry *entry,
                                            trilha_deadline deadline, trilha_error *err) TRILHA_MUST_USE;

/* --- names and differences ---------------------------------------------------------------------------------- */

trilha_status trilha_registry_check_tipo(trilha_text tipo, trilha_error *err) TRILHA_MUST_USE;
/* Semantic Versioning 2.0.0, at most 20 characters. */
trilha_status trilha_registry_check_versao(trilha_text versao, trilha_error *err) TRILHA_MUST_USE;
/* Appends where two unequal documents differ, the first few places of them, as "at \"/pointer\": changed|added|removed,
 * at …". Values are not shown. */
void trilha_registry_difference(const trilha_json_document *published, const trilha_json_document *given,
                                trilha_buffer *out);

/* The next acquire looks at the store. */
void trilha_registry_expire(trilha_registry *registry);

#endif
