/* cli/scripts: the options by which `init` and `outbox install` export their migrations. */
#ifndef TRILHA_CLI_LOG_SCRIPTS_H
#define TRILHA_CLI_LOG_SCRIPTS_H

#include "cli/core/cli_internal.h"

/* clang-format off */
#define TRILHA_CLI_SCRIPT_OPTIONS \
    {"no-transaction", 0, TRILHA_CLI_FLAG, false, 0, NULL, \
     {"with --print-sql: no BEGIN and COMMIT, for a migration tool's own transaction", \
      "com --print-sql: sem BEGIN e COMMIT, para a transação de uma ferramenta de migração"}}, \
    {"write-sql", 0, TRILHA_CLI_FOLDER, false, 0, "FOLDER", \
     {"write one file per migration into a migration tool's folder, except those it already has", \
      "escrever um arquivo por migração na pasta de uma ferramenta de migração, exceto os que ela já tem"}}, \
    {"file-name", 0, TRILHA_CLI_TEXT, false, 0, "PATTERN", \
     {"with --write-sql: how files are named; default: {version}_{name}.sql", \
      "com --write-sql: o nome dos arquivos; padrão: {version}_{name}.sql"}}, \
    {"pending", 0, TRILHA_CLI_FLAG, false, 0, NULL, \
     {"with --print-sql or --write-sql: only the migrations that the store lacks", \
      "com --print-sql ou --write-sql: só as migrações que faltam ao armazenamento"}}
#define TRILHA_CLI_MIGRATION_WAIT \
    {"wait", 0, TRILHA_CLI_NUMBER, false, 1, "SECONDS", \
     {"how long to wait for sessions in the way; default 600, on SQLite 30", \
      "quanto tempo esperar por sessões no caminho; padrão 600, no SQLite 30"}}, \
    {"max-pause", 0, TRILHA_CLI_NUMBER, false, 1, "MS", \
     {"PostgreSQL: how long the application may wait while an upgrade gets its locks; default 3000", \
      "PostgreSQL: quanto a aplicação pode esperar enquanto uma atualização obtém seus bloqueios; padrão 3000"}}
/* clang-format on */

/* Passes --max-pause to the library, which reads TRILHA_MAX_PAUSE_MS. Call it before any thread starts. */
void trilha_cli_apply_max_pause(const trilha_cli_args *args);
/* The value of --wait as a lock_timeout_ms. */
unsigned trilha_cli_migration_wait_ms(const trilha_cli_args *args);

/* Whether one of TRILHA_CLI_SCRIPT_OPTIONS was given. */
bool trilha_cli_wants_scripts(const trilha_cli_args *args);
/* Prints or writes the migrations of the log or of the outbox in --schema. Returns the exit status. */
int trilha_cli_run_scripts(trilha_cli *cli, const trilha_cli_args *args, bool outbox);
/* Creates a new file, and the folders on the way. A file that could not be written whole is removed. */
trilha_status trilha_cli_create_file(char *path, const char *text, trilha_error *error);

#endif
