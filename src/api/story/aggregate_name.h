/* story/aggregate_name: reads an aggregate's name as findings and screens print it. Module header. */
#ifndef TRILHA_STORY_AGGREGATE_NAME_H
#define TRILHA_STORY_AGGREGATE_NAME_H

#include "base/text.h"

/* An absent type or tenant stands for any. */
typedef struct trilha_aggregate_name {
  trilha_text type, key, tenant;
} trilha_aggregate_name;

enum { TRILHA_AGGREGATE_NAME_FORMS = 3 };

/* A key may contain any character, so a text can be KEY, TYPE/KEY or TYPE/KEY (TENANT). Returns the count of its
 * readings, in that order. They borrow `text`. console/src/screens/find.js has the same rule, for the log. */
size_t trilha_aggregate_names_read(trilha_text text, trilha_aggregate_name ret_names[TRILHA_AGGREGATE_NAME_FORMS]);

#endif
