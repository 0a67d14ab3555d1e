/* cli/consumer/dismiss: `trilha dlq dismiss`. */
#include "cli/consumer/delivery_messages.h"
#include "cli/outbox/operation.h"

/* clang-format off */
#define SAY_SELECT    "give either dead letter ids, or --colony with an optional --cause or --error", "indique ids de dead letters, ou --colony com um --cause ou --error opcional"
#define SAY_WOULD     "dead letters that would be dismissed: %lld\n", "dead letters que seriam dispensadas: %lld\n"
#define SAY_DISMISSED "dead letters dismissed: %lld\n", "dead letters dispensadas: %lld\n"
#define SAY_CONFIRM   "nothing was changed; add --reason and --yes to dismiss them", "nada mudou; acrescente --reason e --yes para dispensá-las"
#define SAY_NO_GROUP  "--error takes the whole error text, or its first 200 characters; `trilha dlq list --json` shows it", \
                      "--error recebe o texto inteiro do erro, ou seus primeiros 200 caracteres; `trilha dlq list --json` o mostra"
/* clang-format on */

static void print_counts(trilha_cli_operation *o) {
  const long long dismissed = trilha_cli_result(o, "dismissed");
  if (o->call.in.dry_run)
    trilha_cli_tell(o->cli, SAY_WOULD, dismissed);
  else
    trilha_cli_tell(o->cli, SAY_DISMISSED, dismissed);
  trilha_cli_flush(&o->cli->out); /* before the hints */
  if (dismissed == 0 && o->call.in.error.data != NULL) trilha_cli_hint(o->cli, SAY_NO_GROUP);
  if (dismissed > 0 && o->call.in.dry_run && !o->cli->dry_run) trilha_cli_hint(o->cli, SAY_CONFIRM);
}

static int run(trilha_cli *cli, const trilha_cli_args *args) {
  const bool by_id = args->operand_count > 0;
  if (by_id == (trilha_cli_text(args, "colony").size > 0) ||
      (by_id && (trilha_cli_has(args, "error") || trilha_cli_has(args, "cause") || trilha_cli_has(args, "status"))))
    return trilha_cli_usage(cli, SAY_SELECT);
  for (size_t i = 0; i < args->operand_count; i++) {
    int64_t id = 0;
    if (!trilha_cli_whole_number(args->operands[i], &id) || id < 1)
      return trilha_cli_usage(cli, SAY_ID_INVALID, args->operands[i]);
  }
  trilha_cli_operation o = {cli, print_counts, .operand = "id",
                            .call = {.in.all = !by_id, .ids = args->operands, .id_count = args->operand_count}};
  return trilha_cli_operate(&o, args, by_id ? "dismissDeadLetter" : "dismissDeadLetters");
}

/* clang-format off */
static const trilha_cli_option options[] = {
    {"colony", 'c', TRILHA_CLI_TEXT, false, 0, "COLONY", {"all open dead letters of this colony", "todas as dead letters abertas desta colônia"}},
    {"cause", 0, TRILHA_CLI_TEXT, false, 0, "ID", {"with --colony: only those of this cause, as `trilha dlq list --by-cause` lists it", "com --colony: só as desta causa, como `trilha dlq list --by-cause` a lista"}},
    {"error", 0, TRILHA_CLI_TEXT, false, 0, "TEXT", {"with --colony: only those with this error text", "com --colony: só as que têm este texto de erro"}},
    {"status", 0, TRILHA_CLI_TEXT, false, 0, "STATUS", {"with --colony: only those that are pending, or failed_permanent", "com --colony: só as pendentes, ou as com falha-definitiva"}},
    {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT", {"the reason, for the audit trail (required to dismiss)", "o motivo, para a trilha de auditoria (obrigatório para dispensar)"}},
    {"yes", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"with --colony: dismiss them; without it, only count", "com --colony: dispensá-las; sem esta opção, só contar"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_dlq_dismiss =
  {.noun = "dlq",
   .name = "dismiss",
   .summary = {"close dead letters without handling them", "fechar dead letters sem tratá-las"},
   .explains = {"Closes dead letters that no handler will ever take. Their events stay in the log, and `trilha retry ID` runs one again. "
                "Those that are being retried right now are left alone. It is audited.",
                "Fecha dead letters que nenhum handler vai aceitar. Seus eventos ficam no log, e `trilha retry ID` executa uma de novo. "
                "As que estão sendo reprocessadas agora não mudam. É auditado."},
   .operands = "[ID...]",
   .operands_max = 1000,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = options,
   .examples = {{"trilha dlq dismiss 17 --reason 'a test order'", {"dismiss one", "dispensar uma"}},
                {"trilha dlq dismiss --colony D-4 --error 'unknown currency'", {"count a group", "contar um grupo"}}},
   .run = run};
/* clang-format on */
