/* redaction/branches: which branches of unions and conditions lead to an outcome. A comparison of two versions needs
 * them, because a field that one branch protects can be readable in another. Private header. */
#ifndef TRILHA_REDACTION_BRANCHES_H
#define TRILHA_REDACTION_BRANCHES_H

#include "redaction/explain.h"
#include "schema/analysis.h"

/* A step on the ways from the payload to a value. A label identifies a branch by its tag's value or its condition, so
 * it is the same in another version. NULL: no step has a label. */
typedef struct trilha_origin trilha_origin;

/* Each of these allocates in `arena`, and sets a->no_memory when that fails. */

/* A step without labels, which several ways can lead to. */
trilha_origin *trilha_origin_new(trilha_analysis *a, trilha_arena *arena);
void trilha_origin_add_parent(trilha_analysis *a, trilha_arena *arena, trilha_origin *origin,
                              const trilha_origin *parent);
/* The origin of one case of a value at `depth`. `tag` is from trilha_cases_tag(). */
const trilha_origin *trilha_origin_of_case(const trilha_case *c, trilha_arena *arena, const trilha_origin *parent,
                                           trilha_text tag, int depth);
void trilha_outcome_add_origin(trilha_analysis *a, trilha_arena *arena, trilha_explanation *explanation,
                               const trilha_outcome *outcome, const trilha_origin *origin);

/* A set of one field's outcomes has a bit for each. Beyond 64 they share bits. */
static inline uint64_t trilha_outcome_next_bit(uint64_t bit) {
  return bit << 1 | bit >> 63;
}

typedef struct trilha_branch {
  struct trilha_branch *next;
  uint64_t label, outcomes;
} trilha_branch;

/* Zero-initialise it, and free its arena. */
typedef struct trilha_branches {
  trilha_arena arena;
  trilha_table index;
  trilha_branch *first;
} trilha_branches;

/* Lists the branches that lead to a field, with its outcomes in each. Returns false when out of memory. */
bool trilha_branches_read(trilha_branches *branches, const trilha_explanation *explanation,
                          const trilha_schema_field *field);
/* The same for routes, which choose a branch in each of the nested unions. Shared definitions multiply routes, so none
 * is listed if they far outnumber the field's `branches`. */
bool trilha_branches_read_routes(trilha_branches *routes, const trilha_explanation *explanation,
                                 const trilha_schema_field *field, const trilha_branches *branches);
/* The outcomes in one branch; 0 if it does not lead to the field. */
uint64_t trilha_branches_outcomes(const trilha_branches *branches, uint64_t label);

#endif
