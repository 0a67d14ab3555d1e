/* schema/outline: the subschemas of a compiled schema, for analyses that have no instance. Values live as long as the
 * schema. Thread-safe. */
#ifndef TRILHA_SCHEMA_OUTLINE_H
#define TRILHA_SCHEMA_OUTLINE_H

#include "schema/keywords.h"
#include "schema/schema.h"

/* Sets of JSON values by type. */
enum {
  TRILHA_TYPES_NULL = 1,
  TRILHA_TYPES_BOOLEAN = 2,
  TRILHA_TYPES_INTEGER = 4,
  TRILHA_TYPES_FRACTION = 8,
  TRILHA_TYPES_STRING = 16,
  TRILHA_TYPES_ARRAY = 32,
  TRILHA_TYPES_OBJECT = 64,
  TRILHA_TYPES_NUMBER = TRILHA_TYPES_INTEGER | TRILHA_TYPES_FRACTION,
  TRILHA_TYPES_SCALAR = TRILHA_TYPES_BOOLEAN | TRILHA_TYPES_NUMBER | TRILHA_TYPES_STRING, /* null is apart */
  TRILHA_TYPES_CONTAINER = TRILHA_TYPES_ARRAY | TRILHA_TYPES_OBJECT,
  TRILHA_TYPES_ANY = 127
};
unsigned trilha_types_of(const trilha_json_value *value);

/* One subschema, in the keywords of 2020-12 whatever its dialect. */
typedef struct trilha_outline {
  const trilha_json_value *node;
  size_t id;                             /* below trilha_outline_count() */
  const trilha_json_value *kw[KW_COUNT]; /* KW_REF and KW_DYNAMIC_REF hold the reference's static target */
  unsigned types;                        /* allowed by type, nullable, const and enum */
} trilha_outline;

const trilha_json_value *trilha_outline_root(const trilha_schema *schema);
size_t trilha_outline_count(const trilha_schema *schema);
/* Returns the id of a subschema, or SIZE_MAX for `true`, `{}` and subschemas that the root never reaches. */
size_t trilha_outline_find(const trilha_schema *schema, const trilha_json_value *node);
void trilha_outline_read(const trilha_schema *schema, size_t id, trilha_outline *ret_outline);
/* Whether the target of some $dynamicRef depends on the way to it. */
bool trilha_outline_is_dynamic(const trilha_schema *schema);
/* Whether `nullable` can change the branch that a value takes. */
bool trilha_outline_nullable_branches(const trilha_schema *schema);
/* Validates a document against the root, or against the subschema of a member or item. */
trilha_verdict trilha_outline_validate(const trilha_schema *schema, const trilha_json_value *node,
                                       const trilha_json_document *document, trilha_schema_scratch *scratch);

/* The first member of analysis results that a schema keeps between uses. It keeps one, which one thread has at a time.
 */
typedef struct trilha_schema_cache {
  void (*release)(struct trilha_schema_cache *cache);
} trilha_schema_cache;
/* NULL if there is none, or another thread has it. Never blocks. */
trilha_schema_cache *trilha_schema_cache_take(const trilha_schema *schema);
/* Releases the one that it replaces. */
void trilha_schema_cache_put(const trilha_schema *schema, trilha_schema_cache *take_cache);

#endif
