/* cli/advice: makes the commands that the program prints reach the installation that this run was given. */
#ifndef TRILHA_CLI_CORE_ADVICE_H
#define TRILHA_CLI_CORE_ADVICE_H

#include "cli/core/cli_internal.h"

/* How the user starts the program. The launchers of the npm and .NET packages set TRILHA_COMMAND. */
const char *trilha_cli_program(void);
/* Without a configuration file, whoever starts the program from a package has that kind of application. */
trilha_advice_host trilha_cli_host(const trilha_cli *cli);
/* Sets cli->advice, which borrows from `args`. Call it before any thread starts. */
void trilha_cli_locate_advice(trilha_cli *cli, const trilha_cli_args *args);
/* Adds the message that the command names. Call it once abbreviated ids are resolved. */
void trilha_cli_advise_on_operand(trilha_cli *cli, const trilha_cli_args *args);
/* Appends a message's stored error, with the id in the command that reveals it. A table completes the rest. */
void trilha_cli_add_error_of(trilha_buffer *out, trilha_text message_id, trilha_text error);
/* The size of the first word. A command in backticks is one word, because a line break would keep it from running. */
size_t trilha_cli_word_size(const char *text);

#endif
