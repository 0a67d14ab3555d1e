/* cli/outbox_options: options that several subcommands of outbox and worker share. Room: cli. */
#ifndef TRILHA_CLI_OUTBOX_OUTBOX_OPTIONS_H
#define TRILHA_CLI_OUTBOX_OUTBOX_OPTIONS_H

#include "cli/core/cli_internal.h"

/* clang-format off */
#define SCHEMA_ALONE                                                                                               \
  {"schema", 'S', TRILHA_CLI_TEXT, false, 0, "NAME",                                                               \
   {"the producer's schema; on SQLite a prefix of its tables, and may be left out",                                \
    "o schema do produtor; no SQLite um prefixo das suas tabelas, e pode ser omitido"}}
#define SOURCE                                                                                                     \
  {"source", 0, TRILHA_CLI_TEXT, false, 0, "NAME",                                                                 \
   {"a source from the configuration, instead of --store and --schema",                                            \
    "uma fonte da configuração, em vez de --store e --schema"}}
#define SCHEMA SCHEMA_ALONE, SOURCE
#define SOURCES                                                                                                    \
  {"source", 0, TRILHA_CLI_TEXT, true, 0, "NAME",                                                                  \
   {"a source from the configuration, instead of --store and --schema; may be repeated",      \
    "um outbox que a configuração registra, com seus prazos, em vez de --store e --schema; repetível"}},           \
  {"all-sources", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"every outbox that the configuration registers", "todo outbox que a configuração registra"}}, \
  {"config", 'c', TRILHA_CLI_FILE, false, 0, "FILE",                                                               \
   {"the configuration; default: trilha.yaml, if it is there", "a configuração; padrão: trilha.yaml, se existir"}}
#define DESTINATION(en, pt) {"destination", 'd', TRILHA_CLI_TEXT, false, 0, "NAME", {en, pt}}
#define REASON {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT", {"the reason, for the audit trail (required)", "por quê, para a trilha (obrigatória)"}}
#define SELECTION                                                                                                  \
  {"code", 0, TRILHA_CLI_TEXT, false, 0, "CODE", {"all that are dead with this error code", "todas as mortas com este código de erro"}}, \
  {"before", 0, TRILHA_CLI_TEXT, false, 0, "TIME",                                                                 \
   {"all that died before this ISO-8601 time", "todas as que morreram antes deste momento ISO-8601"}},             \
  {"yes", 0, TRILHA_CLI_FLAG, false, 0, NULL,                                                                      \
   {"with --code or --before: apply the change; without it, only list the messages", "com uma seleção: fazê-lo; senão apenas se mostra"}}
#define REVISION(en, pt) {"revision", 0, TRILHA_CLI_NUMBER, false, 1, "N", {en, pt}}
#define STATED                                                                                                     \
  {"at", 0, TRILHA_CLI_TEXT, false, 0, "TIME", {"since when, ISO-8601; default now", "desde quando, ISO-8601; padrão agora"}}, \
  {"operation", 0, TRILHA_CLI_TEXT, false, 0, "ID",                                                                \
   {"the destination's id for its own operation", "o nome que o próprio destino dá ao que fez"}},                  \
  REVISION("of which revision; default the one it got", "de qual revisão; padrão a que recebeu"),                  \
  {"note", 0, TRILHA_CLI_TEXT, false, 0, "TEXT", {"a free-text note; do not include payload data", "mais sobre isso; nada do payload"}}
#define STEP_TIMEOUT {"step-timeout", 0, TRILHA_CLI_NUMBER, false, 1, "SECONDS", \
     {"timeout of each step, such as reading the whole backlog; default 30", "para cada passo, como ler o acúmulo uma vez; padrão 30"}}
#define PURGE_WINDOWS                                                                                              \
  {"messages", 0, TRILHA_CLI_TEXT, false, 0, "AGE",                                                                \
   {"delete messages settled longer ago than this, such as 30d, 12h, 90m or 45s", "mensagens concluídas há mais tempo, como 30d, 12h, 90m ou 45s"}}, \
  {"inbox", 0, TRILHA_CLI_TEXT, false, 0, "AGE",                                                                   \
   {"delete inbox rows older than this", "linhas do inbox aceitas há mais tempo"}},                  \
  {"retry", 0, TRILHA_CLI_TEXT, false, 0, "AGE",                                                                   \
   {"how long after its first send a message may be sent again, an operator's retry included (required with --inbox)", \
    "até quando, após o primeiro envio, uma mensagem pode ser reenviada, também por um operador (obrigatória com --inbox)"}}, \
  {"restore", 0, TRILHA_CLI_TEXT, false, 0, "AGE",                                                                 \
   {"age of the oldest backup that may be restored (required)", "quão antigo pode ser um backup restaurado (obrigatória)"}},  \
  {"batch", 0, TRILHA_CLI_NUMBER, false, 1, "N",                                                                   \
   {"rows of one transaction; default 1000, at most 10000", "linhas de uma transação; padrão 1000, no máximo 10000"}}
/* clang-format on */

#endif
