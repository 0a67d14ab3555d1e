/* cli/spellings: what an id may have been before a spreadsheet or a data frame wrote it. */
#ifndef TRILHA_CLI_SUBJECT_SPELLINGS_H
#define TRILHA_CLI_SUBJECT_SPELLINGS_H

#include "base/text.h"

/* The text is never empty, and is valid during the call. */
typedef void (*trilha_cli_spelling_visit)(void *user, trilha_text spelling);

/* Like 1.7E+11, 1,23457E+10 or 1e+05. The id's last digits are usually lost. `text` must be terminated. */
bool trilha_cli_is_scientific(const char *text);
/* Like -17 or 17.5. Three digits after a point are a group of thousands. */
bool trilha_cli_is_negative_or_fraction(const char *text);

/* Visits a number's digits without its punctuation. */
void trilha_cli_spell_digits(trilha_text text, trilha_cli_spelling_visit visit, void *user);
/* Visits each column of a row, and each number without decimals, without punctuation and with leading zeros. */
void trilha_cli_spell_originals(const char *row, trilha_cli_spelling_visit visit, void *user);

#endif
