/* cli/search: `trilha events list --where`. */
#ifndef TRILHA_CLI_LOG_SEARCH_H
#define TRILHA_CLI_LOG_SEARCH_H

#include "cli/core/cli_internal.h"

/* clang-format off */
#define TRILHA_CLI_SEARCH_OPTIONS \
  {"where", 'w', TRILHA_CLI_TEXT, true, 0, "FIELD=VALUE", \
   {"only payloads with this value; a.b is a nested field; for a hashed field give the clear value", \
    "só payloads com este valor; a.b é um campo aninhado; para um campo com hash informe o valor em claro"}}, \
  {"where-file", 0, TRILHA_CLI_FILE, false, 0, "FILE", \
   {"conditions, one a line ('-': standard input); keeps values out of the shell's history", \
    "condições, uma por linha ('-': entrada padrão); mantém os valores fora do histórico do shell"}}, \
  {"tenant", 0, TRILHA_CLI_TEXT, false, 0, "TENANT", {"with --where: only this tenant", "com --where: só este tenant"}}, \
  {"after", 0, TRILHA_CLI_NUMBER, false, 1, "N", \
   {"with --where: continue after this sequence number", "com --where: continuar depois deste número de sequência"}}, \
  {"timeout", 0, TRILHA_CLI_NUMBER, false, 1, "SECONDS", \
   {"with --where: the time limit; default 10", "com --where: o limite de tempo; padrão 10"}}, \
  {"reason", 0, TRILHA_CLI_TEXT, false, 0, "TEXT", \
   {"with --where on a hashed field: why, for the audit trail", "com --where em um campo com hash: o motivo, para a auditoria"}}
/* clang-format on */

/* Whether one of the options above was given. */
bool trilha_cli_is_search(const trilha_cli_args *args);
/* `keyring` may be NULL. Returns the exit status. */
int trilha_cli_search(trilha_cli *cli, const trilha_cli_args *args, const char *keyring);

#endif
