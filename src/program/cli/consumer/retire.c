/* cli/consumer/retire: `trilha consumers retire`. */
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "view/repair.h"

/* clang-format off */
#define SAY_WOULD   ": cursors and partitions that would be retired: %lld\n", ": cursores e partições que seriam aposentados: %lld\n"
#define SAY_RETIRED ": cursors and partitions retired: %lld\n", ": cursores e partições aposentados: %lld\n"
#define SAY_WAITING "  waiting events, which are kept and no longer reported: %lld\n", "  eventos à espera, que são mantidos e deixam de ser informados: %lld\n"
#define SAY_LETTERS "  dead letters, which are dismissed: %lld\n", "  dead letters, que são dispensadas: %lld\n"
#define SAY_ARCHIVE "  the archive is not affected: no consumer holds it back\n", "  o arquivamento não muda: nenhum consumidor o retém\n"
#define SAY_RESTART "  if it starts again, it continues where it stopped; its dead letters stay dismissed\n", \
                    "  se for iniciado de novo, continua de onde parou; suas dead letters seguem dispensadas\n"
#define SAY_PAUSED  "  the colony stays paused\n", "  a colônia continua pausada\n"
#define SAY_CONFIRM "nothing was changed; add --reason and --yes to retire it", "nada mudou; acrescente --reason e --yes para aposentá-lo"
#define SAY_TWICE   "name the colony once, with --colony or as the operand", "indique a colônia uma vez, com --colony ou como operando"
/* clang-format on */

static void print_counts(trilha_cli *cli, const trilha_retire_options *o, const trilha_retire_counts *counts) {
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_retired, o, counts);
    return;
  }
  trilha_cli_put_safe(&cli->out, o->colonia);
  if (o->dry_run)
    trilha_cli_tell(cli, SAY_WOULD, (long long)counts->cursors);
  else
    trilha_cli_tell(cli, SAY_RETIRED, (long long)counts->cursors);
  trilha_cli_tell(cli, SAY_WAITING, (long long)counts->waiting);
  trilha_cli_tell(cli, SAY_LETTERS, (long long)counts->dead_letters);
  trilha_cli_tell(cli, SAY_ARCHIVE);
  trilha_cli_tell(cli, SAY_RESTART);
  if (counts->paused) trilha_cli_tell(cli, SAY_PAUSED);
  trilha_cli_flush(&cli->out); /* before the hint */
  if (o->dry_run && !cli->dry_run && counts->cursors + counts->dead_letters > 0) trilha_cli_hint(cli, SAY_CONFIRM);
}

static int run(trilha_cli *cli, const trilha_cli_args *args) {
  const trilha_retire_options options = {
      .colonia = args->operand_count > 0 ? trilha_text_of(args->operands[0]) : trilha_cli_text(args, "colony"),
      .grupo = trilha_cli_text(args, "group"),
      .tipo = trilha_cli_text(args, "type"),
      .reason = trilha_cli_text(args, "reason"),
      .dry_run = cli->dry_run || !trilha_cli_has(args, "yes")};
  if (args->operand_count > 0 && trilha_cli_has(args, "colony")) return trilha_cli_usage(cli, SAY_TWICE);
  if (options.colonia.size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "colony");
  if (!options.dry_run && options.reason.size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  trilha *handle = NULL;
  trilha_error error = {0};
  trilha_retire_counts counts = {0};
  int exit_status = trilha_cli_open(cli, &handle);
  if (exit_status != TRILHA_EXIT_OK) return exit_status;
  trilha_status status = trilha_consumer_retire(handle, &options, &counts, &error);
  trilha_close(handle);
  if (status != TRILHA_OK) return trilha_cli_fail(cli, &error);
  print_counts(cli, &options, &counts);
  return TRILHA_EXIT_OK;
}

/* clang-format off */
static const trilha_cli_option options[] = {
    {"colony", 'c', TRILHA_CLI_TEXT, false, 0, "COLONY", {"the colony, unless it is the operand", "a colônia, se não for o operando"}},
    {"type", 't', TRILHA_CLI_TEXT, false, 0, "TYPE", {"only this type, or kafka:TOPIC", "só este tipo, ou kafka:TÓPICO"}},
    {"group", 0, TRILHA_CLI_TEXT, false, 0, "GROUP", {"only this group of the colony", "só este grupo da colônia"}},
    {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT",
     {"the reason, for the audit trail (required with --yes)", "o motivo, para a trilha de auditoria (obrigatório com --yes)"}},
    {"yes", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"retire it; without it, only count", "aposentá-lo; sem esta opção, só contar"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_consumers_retire =
  {.noun = "consumers",
   .name = "retire",
   .summary = {"stop reporting a consumer that was removed", "deixar de informar um consumidor que foi removido"},
   .explains = {"Removes a stopped consumer of the log or of Kafka from lists, checks and metrics, and dismisses its dead letters. Its position is kept: "
                "if it starts again, it continues where it stopped. A running consumer is refused. Without --yes it only counts. It is audited.",
                "Retira das listas, verificações e métricas um consumidor parado do log ou do Kafka, e dispensa suas dead letters. A posição é mantida: "
                "se ele for iniciado de novo, continua de onde parou. Um consumidor em execução é recusado. Sem --yes, só conta. É auditado."},
   .operands = "[COLONY]",
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = options,
   .examples = {{"trilha consumers retire --colony mailer", {"count what it leaves behind", "contar o que ele deixa para trás"}},
                {"trilha consumers retire --colony mailer --reason 'replaced by notifier' --yes", {"retire it", "aposentá-lo"}}},
   .run = run};
/* clang-format on */
