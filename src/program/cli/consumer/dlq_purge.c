/* cli/consumer/dlq_purge: `trilha dlq purge`. */
#include "base/moment.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "view/repair.h"

/* clang-format off */
#define SAY_AGE     "--resolved must be a duration such as 90d or 12h", "--resolved deve ser uma duração, como 90d ou 12h"
#define SAY_WOULD   "resolved dead letters to delete: %lld\n", "dead letters resolvidas a apagar: %lld\n"
#define SAY_PURGED  "resolved dead letters deleted: %lld\n", "dead letters resolvidas apagadas: %lld\n"
#define SAY_CONFIRM "nothing was changed; add --yes to delete them", "nada mudou; acrescente --yes para apagá-las"
/* clang-format on */

static bool interrupted(void *user) {
  return *trilha_cli_interrupted();
}

static void print_count(trilha_cli *cli, int64_t count, bool dry_run) {
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_letters_purged, count, dry_run);
    return;
  }
  if (dry_run)
    trilha_cli_tell(cli, SAY_WOULD, (long long)count);
  else
    trilha_cli_tell(cli, SAY_PURGED, (long long)count);
  trilha_cli_flush(&cli->out); /* before the hint */
  if (count > 0 && dry_run && !cli->dry_run) trilha_cli_hint(cli, SAY_CONFIRM);
}

static int run(trilha_cli *cli, const trilha_cli_args *args) {
  trilha_dead_letter_purge_options options = {.dry_run = cli->dry_run || !trilha_cli_has(args, "yes"),
                                              .should_stop = interrupted};
  trilha *handle = NULL;
  trilha_error error = {0};
  int64_t count = 0;
  if (!trilha_cli_has(args, "resolved")) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "resolved");
  if (!trilha_duration_parse(trilha_cli_text(args, "resolved"), &options.resolved_ms))
    return trilha_cli_usage(cli, SAY_AGE);
  const int exit_status = trilha_cli_open(cli, &handle);
  if (exit_status != TRILHA_EXIT_OK) return exit_status;
  trilha_cli_interrupt_install();
  const trilha_status status = trilha_dead_letters_purge(handle, &options, &count, &error);
  trilha_close(handle);
  if (status == TRILHA_OK || count > 0) print_count(cli, count, options.dry_run);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

/* clang-format off */
static const trilha_cli_option options[] = {
    {"resolved", 0, TRILHA_CLI_TEXT, false, 0, "AGE", {"those resolved or dismissed longer ago than this, such as 90d (required)", "as resolvidas ou dispensadas há mais que isto, como 90d (obrigatório)"}},
    {"yes", 'y', TRILHA_CLI_FLAG, false, 0, NULL, {"delete them; without it, only count", "apagá-las; sem esta opção, só contar"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_dlq_purge =
  {.noun = "dlq",
   .name = "purge",
   .summary = {"delete old resolved dead letters", "apagar dead letters resolvidas antigas"},
   .explains = {"Deletes resolved and dismissed dead letters; their events stay in the log. One that its colony's cursor has not passed is kept. "
                "It is audited. With dead_letters.resolved_days, 'trilha serve' does this every hour.",
                "Apaga dead letters resolvidas e dispensadas; seus eventos ficam no log. Uma que o cursor de sua colônia ainda não passou é mantida. "
                "É auditado. Com dead_letters.resolved_days, 'trilha serve' faz isto a cada hora."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = options,
   .examples = {{"trilha dlq purge --resolved 90d", {"count them", "contá-las"}}},
   .run = run};
/* clang-format on */
