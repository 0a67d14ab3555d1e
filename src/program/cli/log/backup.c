/* cli/log/backup: `trilha backup`: an online backup of an SQLite file. */
#include "trilha/backup.h"

#include "cli/core/cli_internal.h"
#include "cli/core/record.h"

#define SAY_BACKUP_DONE     "%s: %lld bytes, verified by %s", "%s: %lld bytes, verificado com %s"
#define SAY_BACKUP_LAST     ", events up to sequence number %lld", ", eventos até o número de sequência %lld"
#define SAY_BACKUP_COPYING  "MiB copied", "MiB copiados"
#define SAY_BACKUP_CHECKING "MiB copied, verifying", "MiB copiados, verificando"
#define SAY_BACKUP_NO_PIPE                                        \
  "a backup cannot go to standard output; name a file",           \
      "um backup não pode ir para a saída padrão; indique um " \
      "arquivo"

static bool show_progress(void *user, int64_t copied_bytes, int64_t total_bytes) {
  const trilha_cli_words copying = {SAY_BACKUP_COPYING}, checking = {SAY_BACKUP_CHECKING};
  trilha_cli_progress_show(user, copied_bytes >> 20, copied_bytes < total_bytes ? copying : checking);
  return !*trilha_cli_interrupted();
}

static void print_result(trilha_cli *cli, const char *destination, const trilha_backup_result *result) {
  if (!cli->json) {
    trilha_cli_tell(cli, SAY_BACKUP_DONE, destination, (long long)result->bytes, result->verified_by);
    if (result->last_sequence_number > 0)
      trilha_cli_tell(cli, SAY_BACKUP_LAST, (long long)result->last_sequence_number);
    trilha_cli_puts(&cli->out, "\n");
    return;
  }
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_json_put_string(&json, "destination", destination);
  trilha_json_put_number(&json, "bytes", result->bytes);
  trilha_json_put_string(&json, "verified_by", result->verified_by);
  trilha_json_put_optional(&json, "last_sequence_number", result->last_sequence_number, 0);
  trilha_cli_put_members(cli, &json);
}

static int run_backup(trilha_cli *cli, const trilha_cli_args *args) {
  const trilha_options shared = trilha_cli_options(cli);
  const trilha_backup_options options = {.store_url = shared.store_url,
                                         .destination = args->operands[0],
                                         .progress = show_progress,
                                         .user = cli,
                                         .diagnostics = &shared.diagnostics,
                                         .overwrite = trilha_cli_has(args, "overwrite")};
  trilha_backup_result result = {0};
  trilha_error error = {0};
  if (strcmp(options.destination, "-") == 0) return trilha_cli_usage(cli, SAY_BACKUP_NO_PIPE);
  trilha_cli_interrupt_install();
  trilha_cli_progress_begin(cli);
  trilha_status status = trilha_backup(&options, &result, &error);
  trilha_cli_progress_hide(cli);
  if (status != TRILHA_OK) return trilha_cli_fail(cli, &error);
  print_result(cli, options.destination, &result);
  return TRILHA_EXIT_OK;
}

/* clang-format off */
static const trilha_cli_option backup_options[] = {
    {"overwrite", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"replace DESTINATION if it exists, once the new copy is verified",
      "substituir DESTINATION se existir, depois de verificada a nova cópia"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_backup =
  {.name = "backup",
   .summary = {"copy an SQLite store while it is in use", "copiar um armazenamento SQLite em uso"},
   .explains = {"Copies one snapshot of the whole SQLite file (event log, outbox and the application's tables) while "
                "writers continue. The copy is verified and fsynced before it gets its name. For PostgreSQL use "
                "pg_basebackup.",
                "Copia um snapshot de todo o arquivo SQLite (log de eventos, outbox e tabelas da aplicação) "
                "enquanto as escritas continuam. A cópia é verificada e gravada em disco antes de receber "
                "seu nome. Para PostgreSQL use pg_basebackup."},
   .manual = "With --json it prints destination, bytes, verified_by and last_sequence_number.",
   .operands = "DESTINATION",
   .operand_kind = TRILHA_CLI_FILE,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = backup_options,
   .examples = {{"trilha backup monday.db", {"a copy of trilha.db", "uma cópia de trilha.db"}},
                {"trilha backup --store sqlite:shop.db --overwrite --json latest.db",
                 {"replace the previous backup, from a script", "substituir o backup anterior, em um script"}}},
   .run = run_backup};
/* clang-format on */
