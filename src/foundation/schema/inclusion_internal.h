/* schema/inclusion_internal: example values and structural equality, for the inclusion check. Room: schema, inside. */
#ifndef TRILHA_SCHEMA_INCLUSION_INTERNAL_H
#define TRILHA_SCHEMA_INCLUSION_INTERNAL_H

#include "schema/analysis.h"

enum { TRILHA_EXAMPLE_BYTES_MAX = 65536 };

/* What an example should look like. Zero asks for the smallest one. */
typedef struct trilha_example_wish {
  const trilha_case *near; /* scalars: also try values around this case's bounds */
  trilha_text name, value; /* objects: this member has this JSON value; arrays: the item at `index` has it */
  size_t index;
  size_t size;  /* at least so many items or members, where the schema has them */
  bool repeats; /* arrays: items are equal */
} trilha_example_wish;

/* Returns true to accept the candidate, a JSON text, and end the search. */
typedef bool (*trilha_example_test)(void *user, trilha_text json);

/* Offers candidates of one type for a case until `test` accepts one. A candidate need not be valid. */
bool trilha_example_search(trilha_analysis *a, const trilha_case *c, unsigned type, const trilha_example_wish *wish,
                           trilha_example_test test, void *user);
/* Appends a text that probably matches the regular expression; unbounded repetitions run `stretch` extra times. */
void trilha_example_of_pattern(trilha_buffer *out, trilha_text pattern, size_t stretch);

/* Whether two subschemas, or the values of one keyword in them, have the same assertions, through references. */
bool trilha_same_schema(trilha_analysis *a, const trilha_json_value *x, trilha_analysis *b, const trilha_json_value *y);
bool trilha_same_keyword(trilha_analysis *a, const trilha_outline *x, trilha_analysis *b, const trilha_outline *y,
                         schema_keyword keyword);

#endif
