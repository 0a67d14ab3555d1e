/* redaction/position: whether the schema stores anything at a place of the payload, in any of its branches. It decides
 * whether a null or an emptied container stays. Private header. */
#ifndef TRILHA_REDACTION_POSITION_H
#define TRILHA_REDACTION_POSITION_H

#include "schema/analysis.h"

/* NULL is a place that no subschema lists. */
typedef struct trilha_position trilha_position;

/* Initialise it with analysis.schema alone; free it with trilha_analysis_done(). Positions are made on demand. */
typedef struct trilha_positions {
  trilha_schema_cache cache;
  trilha_analysis analysis;
  trilha_position *root;
  struct trilha_position_note *notes; /* by subschema */
  const trilha_outline **queue;
  size_t queued, made;
  uint32_t round;
} trilha_positions;

/* The positions that earlier payloads of this schema needed, or new ones. NULL: out of memory. Thread-safe. */
trilha_positions *trilha_positions_borrow(const trilha_schema *schema);
void trilha_positions_return(trilha_positions *take_positions);

trilha_position *trilha_position_root(trilha_positions *p);
/* The member of that name or, for an absent name, the item at `index`. */
trilha_position *trilha_position_step(trilha_positions *p, trilha_position *from, trilha_text name, size_t index);
/* Whether a rule other than "remover" stands inside the value or, with `itself`, on it. */
bool trilha_position_stores(trilha_positions *p, trilha_position *at, bool itself);
/* Equal for positions whose members and items have the same subschemas. */
uint64_t trilha_position_signature(const trilha_position *at);
/* A rule "selar" that stands alone on the value in some branch, or NULL. *ret_container: some branch describes an
 * object or array. */
const trilha_json_value *trilha_position_seal(trilha_position *at, bool *ret_container);
/* The types that the subschemas of a value name. *ret_uuid: one has the format uuid. */
unsigned trilha_position_types(const trilha_position *at, bool *ret_uuid);

#endif
