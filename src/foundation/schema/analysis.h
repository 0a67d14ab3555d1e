/* schema/analysis: which subschemas can apply together to one value.
 *
 * A value is reached by its seeds: the subschemas that its parent applies to it. Expanding the seeds follows references
 * and allOf and picks a branch of each union, which gives the cases: sets of subschemas that all hold at once. Every
 * valid value satisfies some case; a case may have no valid value. One owner for each analysis. */
#ifndef TRILHA_SCHEMA_ANALYSIS_H
#define TRILHA_SCHEMA_ANALYSIS_H

#include "base/table.h"
#include "schema/outline.h"

enum {
  TRILHA_ANALYSIS_SEEDS_MAX = 32,     /* subschemas that a parent applies to one value */
  TRILHA_ANALYSIS_PARTS_MAX = 128,    /* subschemas of one case */
  TRILHA_ANALYSIS_CASES_MAX = 4096,   /* cases of one value */
  TRILHA_ANALYSIS_DEPTH_MAX = 48,     /* nested values */
  TRILHA_ANALYSIS_STEPS_MAX = 2000000 /* subschemas looked at in one analysis */
};

/* Loop over the items of an array, or the keys of an object (a member's value is key + 1). NULL is empty. */
#define TRILHA_EACH_ITEM(item, list)                                         \
  for (const trilha_json_value *(item) = (list) == NULL ? NULL : (list) + 1; \
       (item) != NULL && (item) < trilha_json_next(list); (item) = trilha_json_next(item))
#define TRILHA_EACH_KEY(key, map)                                         \
  for (const trilha_json_value *(key) = (map) == NULL ? NULL : (map) + 1; \
       (key) != NULL && (key) < trilha_json_next(map); (key) = trilha_json_next((key) + 1))

/* Initialise it with the schema alone. */
typedef struct trilha_analysis {
  const trilha_schema *schema;
  trilha_arena arena; /* holds every result */
  const trilha_outline **outlines;
  trilha_table table; /* indexes and remembered results */
  trilha_schema_scratch *scratch;
  uint64_t steps;
  bool no_memory; /* results are incomplete */
} trilha_analysis;

void trilha_analysis_done(trilha_analysis *a);
/* Cleared memory from the arena; NULL sets no_memory. */
void *trilha_analysis_alloc(trilha_analysis *a, size_t count, size_t size);
/* Never NULL: a subschema without keywords gets an outline with id SIZE_MAX that allows everything. */
const trilha_outline *trilha_analysis_outline(trilha_analysis *a, const trilha_json_value *node);
/* trilha_table_slot() on the analysis's table; NULL sets no_memory. */
void **trilha_analysis_slot(trilha_analysis *a, const void *owner, trilha_text key);
/* Returns true the first time that it is called with an owner and key; false also when out of memory. */
bool trilha_analysis_first(trilha_analysis *a, const void *owner, trilha_text key);
/* As trilha_json_member_text(), in constant time. */
const trilha_json_value *trilha_analysis_member(trilha_analysis *a, const trilha_json_value *object, trilha_text name);
/* The item of an array, which may be NULL, at an index; or NULL. Constant time. */
const trilha_json_value *trilha_analysis_item(trilha_analysis *a, const trilha_json_value *list, size_t index);
/* Whether an array, which may be NULL, has an equal item. Constant time. */
bool trilha_analysis_has(trilha_analysis *a, const trilha_json_value *list, const trilha_json_value *value);
/* Follows references that assert nothing beside their target. One with an annotation is followed only if `annotated`.
 */
const trilha_json_value *trilha_analysis_target(trilha_analysis *a, const trilha_json_value *node, bool annotated);
/* False for keywords that only name or hold subschemas, and for `type`, which trilha_outline.types covers. */
bool trilha_keyword_asserts(schema_keyword keyword);
static inline bool trilha_analysis_exhausted(const trilha_analysis *a) {
  return a->no_memory || a->steps > TRILHA_ANALYSIS_STEPS_MAX;
}

typedef struct trilha_seed {
  const trilha_json_value *node;
  bool optional;                     /* whether it applies depends on a pattern, on contains or on a branch */
  const trilha_json_value *patterns; /* the patternProperties that decides it, or NULL */
} trilha_seed;

typedef struct trilha_seeds {
  size_t count;
  bool listed;   /* every name on this step is under some `properties` */
  bool overflow; /* there were more than fit */
  trilha_seed items[TRILHA_ANALYSIS_SEEDS_MAX];
} trilha_seeds;

typedef struct trilha_part {
  const trilha_outline *outline;
  int parent; /* index of the part that applies it; -1 for a seed */
} trilha_part;

typedef struct trilha_case {
  struct trilha_case *next;
  trilha_analysis *analysis;
  unsigned types;
  size_t count;
  trilha_part parts[];
} trilha_case;

typedef enum trilha_expansion {
  TRILHA_EXPAND_UNIONS,     /* branch on anyOf and oneOf only */
  TRILHA_EXPAND_ANNOTATIONS /* also on conditions and optional seeds, and on two branches of an anyOf at once */
} trilha_expansion;

trilha_seeds trilha_analysis_root(const trilha_analysis *a);
/* Returns false when a limit was reached; *ret_cases is then incomplete. */
bool trilha_analysis_expand(trilha_analysis *a, const trilha_seeds *seeds, unsigned types, trilha_expansion how,
                            trilha_case **ret_cases);
/* The seeds of an object's member; an absent name stands for any name that no part lists. */
void trilha_case_member(const trilha_case *c, trilha_text name, trilha_seeds *ret_seeds);
void trilha_case_item(const trilha_case *c, size_t index, trilha_seeds *ret_seeds);
/* The length of the longest prefixItems. */
size_t trilha_case_prefix(const trilha_case *c);
/* The keyword's value in the first part that has it, or NULL. */
const trilha_json_value *trilha_case_keyword(const trilha_case *c, schema_keyword keyword);
/* The largest minimum or smallest maximum of a count such as minItems; SIZE_MAX for no maximum. */
size_t trilha_case_least(const trilha_case *c, schema_keyword keyword);
size_t trilha_case_most(const trilha_case *c, schema_keyword keyword);
bool trilha_case_requires(const trilha_case *c, trilha_text name);
bool trilha_case_lists(const trilha_case *c, trilha_text name);

/* The hashes of all values that a case admits for its tag, and perhaps of others. None: they are not limited. */
typedef struct trilha_constants {
  size_t count;
  uint64_t *hashes;
} trilha_constants;

/* The member whose constants distinguish the objects of a list of cases; or absent. */
trilha_text trilha_cases_tag(const trilha_case *cases);
/* An absent tag stands for the value itself. */
trilha_constants trilha_case_constants(const trilha_case *c, trilha_text tag);

/* Whether it is certain that no value of these types satisfies both subschemas. */
bool trilha_analysis_disjoint(trilha_analysis *a, const trilha_json_value *x, const trilha_json_value *y,
                              unsigned types);
/* Whether it is certain that no value of these types satisfies two of the branches, based on types, constants and a
 * tag member. Linear in the branches, and remembered. */
bool trilha_analysis_exclusive(trilha_analysis *a, const trilha_json_value *list, unsigned types);
/* Validates a JSON text against every seed. */
trilha_verdict trilha_analysis_validate(trilha_analysis *a, const trilha_seeds *seeds, trilha_text json);

#endif
