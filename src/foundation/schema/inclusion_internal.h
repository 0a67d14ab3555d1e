/* schema/inclusion_internal: what the files of the inclusion check share. Private header. */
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

/* --- sameness.c --- */

/* Two schemas side by side. Results about pairs of subschemas are kept in the table of `newer`. */
typedef struct trilha_analyses {
  trilha_analysis older, newer;
} trilha_analyses;

typedef enum trilha_relation {
  TRILHA_SAME,    /* the same assertions */
  TRILHA_NARROWS, /* the same, except that open objects list more members: it accepts nothing new */
  TRILHA_EXTENDS  /* see trilha_schema_extends() */
} trilha_relation;

/* Compares the structure of two subschemas, through references. Each pair is examined once. */
bool trilha_related(trilha_analyses *both, const trilha_json_value *older, const trilha_json_value *newer,
                    trilha_relation relation);
/* Whether the values of one keyword have the same assertions. */
bool trilha_same_keyword(trilha_analyses *both, const trilha_outline *older, const trilha_outline *newer,
                         schema_keyword keyword);

/* --- union.c --- */

typedef struct trilha_case_list {
  const struct trilha_case_list *next;
  const trilha_case *item;
} trilha_case_list;

/* The cases of a value that admit one type. */
typedef struct trilha_union {
  size_t count;
  const trilha_case **cases;
  bool tagged;     /* constants distinguish the cases */
  trilha_text tag; /* the member that holds them; absent: the value itself */
  const trilha_case_list *untagged;
} trilha_union;

/* NULL when out of memory. */
const trilha_union *trilha_union_of(trilha_analysis *a, const trilha_case *cases, unsigned type);
/* Lists the cases that admit the tag of `other`, a case of another schema. Returns false if tags rule out no case. */
bool trilha_union_select(const trilha_union *u, const trilha_case *other, const trilha_case_list **ret_list);
/* Whether a tag shows that no object of `other`, a case of another schema, satisfies a subschema. */
bool trilha_tag_excludes(trilha_analysis *a, const trilha_json_value *node, const trilha_case *other);

/* --- inclusion_one_of.c --- */

/* Whether the older case lists members and leaves this name open, so that it is assumed not to be in use. */
bool trilha_case_leaves_unused(const trilha_case *older, trilha_text name);
bool trilha_seeds_say_nothing(const trilha_seeds *seeds);
/* Whether no value of `older` that has this type and satisfies `newer` also satisfies another branch of the oneOf in
 * `newer`'s part. `older` is one of `older_cases`. */
bool trilha_one_of_holds(trilha_analyses *both, const trilha_case *older_cases, const trilha_case *older,
                         const trilha_case *newer, size_t part, unsigned type);

#endif
