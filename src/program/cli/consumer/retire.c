/* cli/consumer/retire: `trilha consumers retire`. */
#include "cli/outbox/operation.h"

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

static void print_counts(trilha_cli_operation *o) {
  trilha_cli *cli = o->cli;
  const long long cursors = trilha_cli_result(o, "cursors"), dead_letters = trilha_cli_result(o, "dead_letters");
  trilha_cli_put_safe(&cli->out, o->call.in.colonia);
  if (o->call.in.dry_run)
    trilha_cli_tell(cli, SAY_WOULD, cursors);
  else
    trilha_cli_tell(cli, SAY_RETIRED, cursors);
  trilha_cli_tell(cli, SAY_WAITING, trilha_cli_result(o, "waiting"));
  trilha_cli_tell(cli, SAY_LETTERS, dead_letters);
  trilha_cli_tell(cli, SAY_ARCHIVE);
  trilha_cli_tell(cli, SAY_RESTART);
  if (trilha_cli_result(o, "paused")) trilha_cli_tell(cli, SAY_PAUSED);
  trilha_cli_flush(&cli->out); /* before the hint */
  if (o->call.in.dry_run && !cli->dry_run && cursors + dead_letters > 0) trilha_cli_hint(cli, SAY_CONFIRM);
}

static int run(trilha_cli *cli, const trilha_cli_args *args) {
  if (args->operand_count > 0 && trilha_cli_has(args, "colony")) return trilha_cli_usage(cli, SAY_TWICE);
  return trilha_cli_operate(&(trilha_cli_operation){cli, print_counts, .operand = "colonia"}, args, "retireConsumer");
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
