/* cli/outbox_options: options that several subcommands of outbox and worker share. */
#ifndef TRILHA_CLI_OUTBOX_OUTBOX_OPTIONS_H
#define TRILHA_CLI_OUTBOX_OUTBOX_OPTIONS_H

#include "cli/core/cli_internal.h"

/* clang-format off */
#define SCHEMA_ALONE                                                                                               \
  {"schema", 'S', TRILHA_CLI_TEXT, false, 0, "NAME",                                                               \
   {"the producer's schema; on SQLite, an optional table prefix",                                \
    "o schema do produtor; no SQLite, um prefixo opcional das tabelas"}}
#define SOURCE                                                                                                     \
  {"source", 0, TRILHA_CLI_TEXT, false, 0, "NAME",                                                                 \
   {"a source from the configuration, instead of --store and --schema",                                            \
    "uma fonte da configuração, em vez de --store e --schema"}}
#define SCHEMA SCHEMA_ALONE, SOURCE
#define SOURCES                                                                                                    \
  {"source", 0, TRILHA_CLI_TEXT, true, 0, "NAME",                                                                  \
   {"a source from the configuration, instead of --store and --schema; may be repeated",      \
    "uma fonte da configuração, em vez de --store e --schema; pode ser repetida"}},           \
  {"all-sources", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"every outbox that the configuration registers", "todo outbox que a configuração registra"}}, \
  {"config", 'c', TRILHA_CLI_FILE, false, 0, "FILE",                                                               \
   {"the configuration file; default: trilha.yaml, if it exists", "a configuração; padrão: trilha.yaml, se existir"}}
#define DESTINATION(en, pt) {"destination", 'd', TRILHA_CLI_TEXT, false, 0, "NAME", {en, pt}}
#define ALLOW_OLD {"allow-old", 0, TRILHA_CLI_FLAG, false, 0, NULL, \
    {"also messages older than the outbox's retry window (default 30 days), whose effects the receiver may repeat", \
     "também mensagens mais antigas que a janela de repetição do outbox (padrão 30 dias), cujos efeitos o destino pode repetir"}}
#define REASON {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT", {"the reason, for the audit trail (required)", "o motivo, para a trilha de auditoria (obrigatório)"}}
#define WHOLE_GROUP                                                                                                \
  {"cause", 0, TRILHA_CLI_TEXT, false, 0, "ID",                                                                    \
   {"all dead letters of this cause, as --by-cause lists it; implies --all", "todas as dead letters desta causa, como --by-cause a lista; implica --all"}}, \
  {"all", 0, TRILHA_CLI_FLAG, false, 0, NULL,                                                                      \
   {"go on until the whole selection is done, and show the progress", "continuar até o fim da seleção, e mostrar o progresso"}}
#define WAIT_REASON(en, pt) {"wait-reason", 0, TRILHA_CLI_TEXT, false, 0, "NAME", {en, pt}}
#define SELECTION                                                                                                  \
  WHOLE_GROUP,                                                                                                     \
  {"code", 0, TRILHA_CLI_TEXT, false, 0, "CODE", {"all dead letters with this error code", "todas as dead letters com este código de erro"}}, \
  {"before", 0, TRILHA_CLI_TEXT, false, 0, "TIME",                                                                 \
   {"all dead letters from before this ISO-8601 time", "todas as dead letters anteriores a este horário ISO-8601"}},             \
  {"yes", 0, TRILHA_CLI_FLAG, false, 0, NULL,                                                                      \
   {"with --cause, --code or --before: apply the change; without it, only list the messages", "com --cause, --code ou --before: aplicar a mudança; sem esta opção, só listar as mensagens"}}
#define REVISION(en, pt) {"revision", 0, TRILHA_CLI_NUMBER, false, 1, "N", {en, pt}}
#define STATED                                                                                                     \
  {"at", 0, TRILHA_CLI_TEXT, false, 0, "TIME", {"when it happened, ISO-8601; default now", "quando aconteceu, ISO-8601; padrão agora"}}, \
  {"operation", 0, TRILHA_CLI_TEXT, false, 0, "ID",                                                                \
   {"the destination's id for its own operation", "o id da operação no próprio destino"}},                  \
  REVISION("the revision; default: the one that was sent", "a revisão; padrão: a que foi enviada"),                  \
  {"note", 0, TRILHA_CLI_TEXT, false, 0, "TEXT", {"a free-text note; do not include payload data", "uma observação em texto livre; não inclua dados do payload"}}
#define STEP_TIMEOUT {"step-timeout", 0, TRILHA_CLI_NUMBER, false, 1, "SECONDS", \
     {"timeout of each step, such as reading the whole backlog; default 30", "tempo limite de cada passo, como ler o backlog inteiro; padrão 30"}}
#define PURGE_WINDOWS                                                                                              \
  {"messages", 0, TRILHA_CLI_TEXT, false, 0, "AGE",                                                                \
   {"delete messages settled longer ago than this, such as 30d, 12h, 90m or 45s", "remover mensagens concluídas há mais tempo que isto, como 30d, 12h, 90m ou 45s"}}, \
  {"inbox", 0, TRILHA_CLI_TEXT, false, 0, "AGE",                                                                   \
   {"delete inbox rows older than this", "remover linhas do inbox mais antigas que isto"}},                  \
  {"receipts", 0, TRILHA_CLI_TEXT, false, 0, "AGE",                                                                \
   {"delete receipts of purged messages that are older than this", "remover recibos de mensagens removidas mais antigos que isto"}}, \
  {"aggregates", 0, TRILHA_CLI_TEXT, false, 0, "AGE",                                                              \
   {"delete aggregates idle for this long; new ones then start above sequence 1", "remover agregados inativos há este tempo; os novos passam a começar acima da sequência 1"}}, \
  {"inbox-marks", 0, TRILHA_CLI_TEXT, false, 0, "AGE",                                                             \
   {"make an ordered inbox forget aggregates idle for this long; their producers must purge them sooner", \
    "fazer um inbox ordenado esquecer agregados inativos há este tempo; seus produtores devem removê-los antes"}}, \
  {"retry", 0, TRILHA_CLI_TEXT, false, 0, "AGE",                                                                   \
   {"how long after its first send a message may be sent again, an operator's retry included (required with --inbox)", \
    "até quando, após o primeiro envio, uma mensagem pode ser reenviada, também por um operador (obrigatória com --inbox)"}}, \
  {"restore", 0, TRILHA_CLI_TEXT, false, 0, "AGE",                                                                 \
   {"age of the oldest backup that may be restored (required)", "idade do backup mais antigo que pode ser restaurado (obrigatório)"}},  \
  {"batch", 0, TRILHA_CLI_NUMBER, false, 1, "N",                                                                   \
   {"rows per transaction; default 1000, at most 10000", "linhas por transação; padrão 1000, no máximo 10000"}}
/* clang-format on */

#endif
