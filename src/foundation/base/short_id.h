/* base/short_id: the short form of an id, and the abbreviations that stand for an id. */
#ifndef TRILHA_BASE_SHORT_ID_H
#define TRILHA_BASE_SHORT_ID_H

#include "base/uuid.h"

enum { TRILHA_ID_PART_DIGITS = 8, TRILHA_SHORT_ID_SIZE = 2 * TRILHA_ID_PART_DIGITS + 2, TRILHA_ID_PREFIX_MIN = 4 };

/* The first and the last eight digits of a UUID, as in 01a2b0fb-1bdad6a5. The first select an index range, and the last
 * are random. Any other text is returned as it is. */
trilha_text trilha_short_id(trilha_text id, char out[TRILHA_SHORT_ID_SIZE]);

/* The ids from `low` to `high` that end with `tail`. All are in lower case. */
typedef struct trilha_id_pattern {
  char low[TRILHA_UUID_TEXT_SIZE], high[TRILHA_UUID_TEXT_SIZE];
  char tail[TRILHA_ID_PART_DIGITS + 1]; /* empty: any */
} trilha_id_pattern;

/* The ids that begin with `prefix`, which may be empty or whole. False: no UUID begins like this. */
bool trilha_id_pattern_of_prefix(trilha_text prefix, trilha_id_pattern *ret_pattern);

/* Reads a short id, a prefix of at least TRILHA_ID_PREFIX_MIN characters, or the last eight digits, which may follow an
 * ellipsis. Returns the number of patterns: 0 for a whole id or any other text, and 2 for eight bare digits, which can
 * be either end of an id. */
size_t trilha_id_patterns(trilha_text text, trilha_id_pattern ret_patterns[2]);

/* Whether the text is a decimal number with leading zeros, which can also be read as part of an id. */
bool trilha_id_is_padded_number(trilha_text text);

#endif
