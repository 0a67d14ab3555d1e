/* view/words_internal: the tables that tools/embed-words generates. Each ends with a row that begins with NULL. */
#ifndef TRILHA_VIEW_WORDS_INTERNAL_H
#define TRILHA_VIEW_WORDS_INTERNAL_H

#include <stddef.h>

extern const char *const trilha_words_states[][3];   /* value, English label, Portuguese label */
extern const char *const trilha_words_contract[][2]; /* Portuguese template, English template */
extern const char *const trilha_words_texts[][2];    /* English template, Portuguese template */

#endif
