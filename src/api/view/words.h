/* view/words: states and error texts in the reader's language, and the values that their labels stand for.
 *
 * The tables are the console's: STATES in console/src/core/words.js, and console/src/core/texts.js. */
#ifndef TRILHA_VIEW_WORDS_H
#define TRILHA_VIEW_WORDS_H

#include "base/text.h"

/* Ignores letter case, accents, blanks, hyphens, underscores and a plural's s. */
bool trilha_words_equal(trilha_text typed, const char *word);

typedef enum trilha_word_kind {
  TRILHA_WORD_MESSAGE_STATE,
  TRILHA_WORD_DEAD_LETTER_STATE,
  TRILHA_WORD_FACT
} trilha_word_kind;

/* The value of this kind that `typed` stands for, as a terminated constant. It accepts the value, its label in either
 * language, and any other state with the same label. An unknown word is returned as it is. */
trilha_text trilha_word_value(trilha_word_kind kind, trilha_text typed);
/* A state's label, or NULL. */
const char *trilha_word_label(trilha_text value, bool portuguese);

/* If `text` fits the template `from`, appends `to` with the parts that each % of `from` stood for. */
bool trilha_words_rewrite(trilha_buffer *out, trilha_text text, const char *from, const char *to);
/* Appends an error text in this language, or unchanged if Trilha did not write it or has no translation. The text may
 * follow error codes, as in "CODE: text". Returns whether it was translated. */
bool trilha_words_translate(trilha_buffer *out, trilha_text text, bool portuguese);

#endif
