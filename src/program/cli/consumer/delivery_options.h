/* cli/delivery_options: options that several subcommands of consume and dlq share. */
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
       {"like --exec, but a command line for /bin/sh", "como --exec, mas uma linha de comando para /bin/sh"}},                                    \
      {"each",                                                                                                        \
       'e',                                                                                                           \
       TRILHA_CLI_FLAG,                                                                                               \
       false,                                                                                                         \
       0,                                                                                                             \
       NULL,                                                                                                          \
       {"start a process for each event: it reads the event on standard input and succeeds with exit status 0",        \
        "iniciar um processo por evento: ele lê o evento na entrada padrão e indica sucesso com código de saída 0"}},                                                                                                     \
      {"timeout",                                                                                                     \
       0,                                                                                                             \
       TRILHA_CLI_NUMBER,                                                                                             \
       false,                                                                                                         \
       1,                                                                                                             \
       "SECONDS",                                                                                                     \
       {"timeout for one event; default 30", "tempo limite de um evento; padrão 30"}},                      \
  {                                                                                                                   \
    "name", 0, TRILHA_CLI_TEXT, false, 0, "NAME", {                                                                   \
      "the handler's name in a dead letter; default: the program's",                                                  \
          "nome do handler na DLQ; padrão: o do programa"                                                        \
    }                                                                                                                 \
  }
/* clang-format on */

#endif
