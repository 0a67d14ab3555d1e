/* schema/outline: read access to the subschemas of a compiled schema, for analyses that have no instance. Values live
 * as long as the schema. Thread-safe. */
#ifndef TRILHA_SCHEMA_OUTLINE_H
#define TRILHA_SCHEMA_OUTLINE_H

#include "schema/schema.h"

const trilha_json_value *trilha_outline_root(const trilha_schema *schema);

#endif
