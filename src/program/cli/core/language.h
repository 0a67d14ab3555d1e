/* cli/language: headings, states and error texts in the reader's language, and those words as input.
 *
 * Tables are translated when they are printed. JSON output is never translated. */
#ifndef TRILHA_CLI_CORE_LANGUAGE_H
#define TRILHA_CLI_CORE_LANGUAGE_H

#include "cli/core/cli_internal.h"

/* A column's heading in capitals, or a field's name in lower case. An unknown name is added as it is. */
void trilha_cli_add_heading(const trilha_cli *cli, trilha_buffer *out, const char *name);
/* A state's value if that is in the reader's language, and otherwise its label. */
void trilha_cli_add_state(const trilha_cli *cli, trilha_buffer *out, trilha_text value);
/* The value of a column or field, translated if the name is that of a state or an error text. */
void trilha_cli_add_value(const trilha_cli *cli, trilha_buffer *out, const char *name, trilha_text value);
/* Prints one line, with the value at column `width`. Prints nothing for an absent value. */
void trilha_cli_put_field(trilha_cli *cli, const char *name, trilha_text value, size_t width);
/* The text of an error or diagnostic that has just occurred. Returns whether it was translated. */
bool trilha_cli_add_message(const trilha_cli *cli, trilha_buffer *out, const char *text);

/* Replaces each state among the options, in any spelling that Trilha shows, by its value. */
void trilha_cli_resolve_words(const trilha_cli *cli, trilha_cli_args *args);

#endif
