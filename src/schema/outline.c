/* Read access to the subschemas of a compiled schema. */
#include "schema/outline.h"

#include "schema/program.h"

const trilha_json_value *trilha_outline_root(const trilha_schema *schema) {
  return schema->root;
}
