/* cli/delivery_options: options that several subcommands of consume and dlq share. Room: cli. */
#ifndef TRILHA_CLI_CONSUMER_DELIVERY_OPTIONS_H
#define TRILHA_CLI_CONSUMER_DELIVERY_OPTIONS_H

#include "cli/core/cli_internal.h"

/* clang-format off */
#define REQUIRE_FULL_OPTION \
  {"require-full", 0, TRILHA_CLI_FLAG, false, 0, NULL, \
   {"an event whose payload is not `completo` fails without reaching CMD", "um evento cujo payload não é `completo` falha sem chegar a CMD"}}
#define HANDLER_OPTIONS                                                                                               \
  {"exec",                                                                                                            \
   'x',                                                                                                               \
   TRILHA_CLI_COMMAND,                                                                                                \
   false,                                                                                                             \
   0,                                                                                                                 \
   "CMD ARG…",                                                                                                        \
   {"the program that handles the events, with its arguments: everything up to the end or to --",                     \
    "o programa que trata os eventos, com seus argumentos: tudo até o fim ou até --"}},                               \
      {"shell",                                                                                                       \
       0,                                                                                                             \
       TRILHA_CLI_TEXT,                                                                                               \
       false,                                                                                                         \
       0,                                                                                                             \
       "LINE",                                                                                                        \
       {"the same as a line for /bin/sh", "o mesmo como uma linha para /bin/sh"}},                                    \
      {"each",                                                                                                        \
       'e',                                                                                                           \
       TRILHA_CLI_FLAG,                                                                                               \
       false,                                                                                                         \
       0,                                                                                                             \
       NULL,                                                                                                          \
       {"a process for each event: event on standard input, exit status decides, standard error is the error",        \
        "um processo para cada evento: evento na entrada padrão, o código de saída decide, a saída de erro é o " \
        "erro"}},                                                                                                     \
      {"timeout",                                                                                                     \
       0,                                                                                                             \
       TRILHA_CLI_NUMBER,                                                                                             \
       false,                                                                                                         \
       1,                                                                                                             \
       "SECONDS",                                                                                                     \
       {"how long one event may take; default 30", "quanto um evento pode demorar; padrão 30"}},                      \
  {                                                                                                                   \
    "name", 0, TRILHA_CLI_TEXT, false, 0, "NAME", {                                                                   \
      "the handler's name in a dead letter; default: the program's",                                                  \
          "nome do manipulador na DLQ; padrão: o do programa"                                                        \
    }                                                                                                                 \
  }
/* clang-format on */

#endif
