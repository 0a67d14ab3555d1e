/* cli/groups: the commands by task, for the overview and the manual. */
#ifndef TRILHA_CLI_CORE_GROUPS_H
#define TRILHA_CLI_CORE_GROUPS_H

#include "cli/core/cli_internal.h"

enum { TRILHA_CLI_GROUP_WORDS = 8, TRILHA_CLI_TITLE_SIZE = 64 };

typedef struct trilha_cli_group {
  trilha_cli_words name;
  const char *words[TRILHA_CLI_GROUP_WORDS + 1]; /* first words of commands, ended by NULL */
} trilha_cli_group;

/* Every command's first word is in exactly one group. Ended by a NULL name. */
extern const trilha_cli_group trilha_cli_groups[];
/* The daily commands, ended by NULL. */
extern const trilha_cli_verb *const trilha_cli_daily[];

/* The manual page's one line for a first word that has several commands. */
const char *trilha_cli_noun_summary(const char *noun);
const char *trilha_cli_first_word(const trilha_cli_verb *verb);
/* Writes the command's one or two words, and returns `out`. */
const char *trilha_cli_title(const trilha_cli_verb *verb, char out[TRILHA_CLI_TITLE_SIZE]);

#endif
