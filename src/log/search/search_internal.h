/* search: what its files share. Private. */
#ifndef TRILHA_SEARCH_SEARCH_INTERNAL_H
#define TRILHA_SEARCH_SEARCH_INTERNAL_H

#include "base/error.h"
#include "search/search.h"

enum {
  TRILHA_SEARCH_NAMES_MAX = 16,   /* of one field */
  TRILHA_SEARCH_TOKENS_MAX = 1024 /* of one condition: hashing types times keys */
};

typedef struct trilha_search_value {
  struct trilha_search_value *next;
  trilha_json_value leaf; /* a number is canonical */
} trilha_search_value;

/* Holds when the field has one of the values. */
typedef struct trilha_condition {
  trilha_text field; /* as it was written */
  trilha_text names[TRILHA_SEARCH_NAMES_MAX];
  size_t name_count;
  trilha_search_value *values; /* at least one */
} trilha_condition;

typedef struct trilha_conditions {
  trilha_arena arena;
  trilha_json_reader *reader;
  trilha_condition items[TRILHA_SEARCH_CONDITIONS_MAX];
  size_t count;
} trilha_conditions;

/* --- conditions.c --- */

/* `all` starts as zeros, and needs trilha_conditions_done() whatever this returns. */
trilha_status trilha_conditions_parse(trilha_conditions *all, const trilha_text *texts, size_t count,
                                      trilha_error *err) TRILHA_MUST_USE;
void trilha_conditions_done(trilha_conditions *all);
/* Copies the value to the front of a list. */
trilha_status trilha_search_value_add(trilha_arena *arena, trilha_search_value **list, trilha_json_type type,
                                      trilha_text text, trilha_error *err) TRILHA_MUST_USE;
bool trilha_search_text_valid(trilha_text text);

/* --- match.c: the two forms of the conditions in a trilha_scan --- */

void trilha_conditions_write_predicate(const trilha_conditions *all, trilha_buffer *out);
trilha_status trilha_conditions_match(void *conditions, trilha_text payload, bool *ret_matches, trilha_error *err);

/* --- hashed.c --- */

/* Gives each hashed field its tokens for values, and writes the audit row if there is such a field. */
trilha_status trilha_conditions_resolve(trilha_conditions *all, const trilha_searcher *searcher,
                                        const trilha_search *search, bool *ret_hashed,
                                        trilha_error *err) TRILHA_MUST_USE;

#endif
