/* cli/outbox/resend: `trilha outbox resend`. */
#include "cli/outbox/operation.h"
#include "cli/outbox/outbox_options.h"

/* clang-format off */
#define SAY_SELECT    "give either a message id, or --lost or --since", "indique um id de mensagem, ou --lost ou --since"
#define SAY_WOULD     "messages that would be sent again: %lld (lanes: %lld)\n", "mensagens que seriam reenviadas: %lld (faixas: %lld)\n"
#define SAY_WILL      "messages that will be sent again: %lld (lanes: %lld)\n", "mensagens que serão reenviadas: %lld (faixas: %lld)\n"
#define SAY_FOLLOWING "  not selected, but after a selected message in their lane: %lld\n", "  não selecionadas, mas após uma selecionada em sua faixa: %lld\n"
#define SAY_CORRECTED "  corrected since their delivery; an inbox that has the earlier content answers conflict: %lld\n", \
                      "  corrigidas após a entrega; um inbox com o conteúdo anterior responde conflict: %lld\n"
#define SAY_ERASED    "  erased since their delivery; a conflict counts as delivered: %lld\n", "  apagadas após a entrega; um conflito conta como entrega: %lld\n"
#define SAY_OLD       "  older than the retry window, so the receiver may repeat their effects; they need --allow-old: %lld\n", \
                      "  mais antigas que a janela de repetição, e o destino pode repetir seus efeitos; exigem --allow-old: %lld\n"
#define SAY_DEAD      "  lanes whose dead letter is tried again: %lld\n", "  faixas cuja dead letter é tentada de novo: %lld\n"
#define SAY_LEASED    "  lanes that start when a worker's lease has run out: %lld\n", "  faixas que começam quando o lease de um worker vencer: %lld\n"
#define SAY_PURGED    "  aggregates whose purged messages cannot be sent: %lld; an ordered inbox waits for them until --abandon-purged\n", \
                      "  agregados cujas mensagens removidas não podem ser enviadas: %lld; um inbox ordenado as espera até --abandon-purged\n"
#define SAY_ABANDONED "  aggregates whose purged messages are abandoned: %lld\n", "  agregados cujas mensagens removidas são abandonadas: %lld\n"
#define SAY_INCOMPLETE "  --since reaches back to aggregates that a purge has deleted; their messages can be neither sent nor counted\n", \
                      "  --since alcança agregados que uma limpeza removeu; suas mensagens não podem ser enviadas nem contadas\n"
#define SAY_INBOX     "  the messages keep their ids: an inbox handles those that it lacks, and answers the others as duplicates\n" \
                      "  a receiver without an inbox, or whose inbox has purged these ids, may repeat their effects\n", \
                      "  as mensagens mantêm seus ids: um inbox trata as que lhe faltam e responde às outras como duplicatas\n" \
                      "  um destino sem inbox, ou cujo inbox já removeu esses ids, pode repetir seus efeitos\n"
#define SAY_CONFIRM   "nothing was changed; add --reason and --yes to do it", "nada mudou; acrescente --reason e --yes para executar"
#define SAY_NONE_LOST "no message is known to be lost; `trilha restore reconcile` finds them", "nenhuma mensagem consta como perdida; `trilha restore reconcile` as encontra"
/* clang-format on */

static void print(trilha_cli_operation *o) {
  trilha_cli *cli = o->cli;
  const trilha_arguments *in = &o->call.in;
  const long long messages = trilha_cli_result(o, "messages"), lanes = trilha_cli_result(o, "lanes"),
                  following = messages - trilha_cli_result(o, "selected"), erased = trilha_cli_result(o, "erased"),
                  corrected = trilha_cli_result(o, "corrected") - erased, purged = trilha_cli_result(o, "purged"),
                  old = trilha_cli_result(o, "old"), dead = trilha_cli_result(o, "dead"),
                  leased = trilha_cli_result(o, "leased");
  if (in->dry_run)
    trilha_cli_tell(cli, SAY_WOULD, messages, lanes);
  else
    trilha_cli_tell(cli, SAY_WILL, messages, lanes);
  if (following > 0) trilha_cli_tell(cli, SAY_FOLLOWING, following);
  if (corrected > 0) trilha_cli_tell(cli, SAY_CORRECTED, corrected);
  if (erased > 0) trilha_cli_tell(cli, SAY_ERASED, erased);
  if (old > 0 && in->dry_run) trilha_cli_tell(cli, SAY_OLD, old);
  if (dead > 0) trilha_cli_tell(cli, SAY_DEAD, dead);
  if (leased > 0) trilha_cli_tell(cli, SAY_LEASED, leased);
  if (purged > 0 && in->abandon_purged) trilha_cli_tell(cli, SAY_ABANDONED, purged);
  if (purged > 0 && !in->abandon_purged) trilha_cli_tell(cli, SAY_PURGED, purged);
  if (trilha_cli_result(o, "incomplete")) trilha_cli_tell(cli, SAY_INCOMPLETE);
  if (in->dry_run && messages > 0) trilha_cli_tell(cli, SAY_INBOX);
  trilha_cli_flush(&cli->out); /* before the hints */
  if (lanes + purged == 0 && in->lost) trilha_cli_hint(cli, SAY_NONE_LOST);
  if (lanes + purged > 0 && in->dry_run) trilha_cli_hint(cli, SAY_CONFIRM);
}

static int run(trilha_cli *cli, const trilha_cli_args *args) {
  if ((args->operand_count > 0) == (trilha_cli_has(args, "lost") || trilha_cli_has(args, "since")))
    return trilha_cli_usage(cli, SAY_SELECT);
  return trilha_cli_operate(&(trilha_cli_operation){cli, print}, args, "resendMessages");
}

/* clang-format off */
static const trilha_cli_option options[] = {
    SCHEMA,
    DESTINATION("the destination (required)", "o destino (obrigatório)"),
    {"lost", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"the messages that 'trilha restore reconcile' listed as Lost", "as mensagens que 'trilha restore reconcile' listou como Lost"}},
    {"since", 0, TRILHA_CLI_TEXT, false, 0, "TIME", {"the messages that were delivered from this time on", "as mensagens entregues a partir deste horário"}},
    {"tenant", 0, TRILHA_CLI_TEXT, false, 0, "ID", {"only this tenant's messages", "só as mensagens deste tenant"}},
    {"abandon-purged", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"give up selected messages that were purged, so that an ordered inbox accepts those after them",
      "desistir das mensagens selecionadas já removidas, para que um inbox ordenado aceite as seguintes"}},
    ALLOW_OLD,
    {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT",
     {"the reason, for the audit trail (required with --yes)", "o motivo, para a trilha de auditoria (obrigatório com --yes)"}},
    {"yes", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"send them again; without it, only count", "reenviá-las; sem esta opção, só contar"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_resend =
  {.noun = "outbox",
   .name = "resend",
   .summary = {"send delivered messages again", "reenviar mensagens já entregues"},
   .explains = {"Moves each lane back to its first selected message. Workers then send that message and the later ones of its aggregate, in order and under "
                "their ids, so an inbox drops those that it still has. Discarded messages are not sent. Without --yes it only counts. It is audited.",
                "Volta cada faixa à sua primeira mensagem selecionada. Os workers então enviam essa mensagem e as seguintes do agregado, em ordem e com "
                "seus ids, e um inbox ignora as que ainda tem. Mensagens descartadas não são enviadas. Sem --yes, só conta. É auditado."},
   .operands = "[MESSAGE_ID]",
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = options,
   .examples = {{"trilha outbox resend --schema billing --destination erp --since 2h", {"count what was delivered in two hours", "contar o que foi entregue em duas horas"}},
                {"trilha outbox resend --schema billing --destination erp --lost --reason 'ERP restored' --yes", {"after reconciling", "depois de conciliar"}}},
   .run = run};
/* clang-format on */
