/* cli/spellings: what an id may have been before a spreadsheet or a data frame wrote it. */
#ifndef TRILHA_CLI_SUBJECT_SPELLINGS_H
#define TRILHA_CLI_SUBJECT_SPELLINGS_H

#include "base/text.h"

/* The text is never empty, and is valid during the call. */
typedef void (*trilha_cli_spelling_visit)(void *user, trilha_text spelling);

/* Visits each column of a row, and each number without decimals, without punctuation and with leading zeros. */
void trilha_cli_spell_originals(const char *row, trilha_cli_spelling_visit visit, void *user);

#endif
