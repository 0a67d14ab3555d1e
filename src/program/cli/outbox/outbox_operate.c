/* cli/outbox/outbox_operate: retry, discard and correct, and what destinations say. */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/uuid.h"
#include "cli/core/language.h"
#include "cli/core/messages.h"
#include "cli/outbox/discard_type.h"
#include "cli/outbox/operation.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "cli/outbox/waits.h"

enum { PAYLOAD_BYTES_MAX = 1048576, ASK_SECONDS_MAX = 3600 };

static int check_needed(trilha_cli *cli, const trilha_cli_args *args, const char *const *names, size_t count) {
  for (size_t i = 0; i < count; i++)
    if (trilha_cli_text(args, names[i]).size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, names[i]);
  return TRILHA_EXIT_OK;
}

/* --- retry and discard ------------------------------------------------------------------------------------------- */

/* A retry sends nothing while an earlier reason holds the destination's lanes. */
static trilha_status note_hold(void *user, const trilha_outbox_blocked_group *group) {
  trilha_cli_operation *o = user;
  if (group->wait_reason < TRILHA_WAIT_DEAD && trilha_text_equal(group->destination, o->call.in.destination) &&
      !trilha_text_is(group->code, "NO_HANDLER") && group->wait_reason != TRILHA_WAIT_TENANT_PAUSED)
    trilha_cli_waits_note(o->context, group->wait_reason, group->code);
  return TRILHA_OK;
}

static void warn_after_retry(trilha_cli_operation *o) {
  trilha_cli_waits waits = {0};
  o->context = &waits;
  if (!o->cli->json && !o->call.in.dry_run &&
      trilha_outbox_blocked(o->call.outbox, &(trilha_outbox_blocked_filter){.heads_max = 1}, note_hold, o, NULL) ==
          TRILHA_OK)
    trilha_cli_waits_hint(o->cli, o->call.outbox, waits);
  o->context = NULL;
  if (trilha_cli_result(o, "old") > 0 && !o->call.in.allow_old)
    trilha_cli_say(
        o->cli,
        "messages older than the retry window: %lld. They stay dead without --allow-old, because the receiver may "
        "repeat their effects",
        "mensagens mais antigas que a janela de repetição: %lld. Continuam mortas sem --allow-old, pois o destino pode "
        "repetir seus efeitos",
        trilha_cli_result(o, "old"));
}

static void print_unreconciled(trilha_cli_operation *o) {
  if (trilha_cli_result(o, "unreconciled") > 0 && o->call.in.reconciliation.size == 0 && !o->call.in.override)
    trilha_cli_tell(o->cli,
                    "The destination may already have %lld of these: ask it, and add --reconciliation with its answer, "
                    "or add --override.\n",
                    "O destino pode já ter %lld destas: consulte-o e acrescente --reconciliation com a resposta, ou "
                    "acrescente --override.\n",
                    trilha_cli_result(o, "unreconciled"));
}

static void print_one(trilha_cli_operation *o) {
  const char *id = o->call.in.message_id.data, *destination = o->call.in.destination.data;
  const trilha_text status = trilha_json_member_string(o->result, "status");
  TRILHA_BUFFER_SCOPED state = {0};
  if (status.data != NULL) trilha_cli_add_state(o->cli, &state, status);
  if (trilha_json_is(trilha_json_member(o->result, "done"), "discarded"))
    trilha_cli_tell(o->cli, SAY_LANE_DISCARDED, id, destination);
  else if (!o->call.in.dry_run)
    trilha_cli_tell(o->cli, SAY_LANE_RETRIED, id, destination);
  else if (trilha_cli_result(o, "would"))
    trilha_cli_tell(o->cli, SAY_LANE_WOULD, id, destination, trilha_buffer_text(&state).data);
  else if (trilha_cli_result(o, "old") > 0)
    return; /* the warning says so */
  else if (status.data == NULL)
    trilha_cli_tell(o->cli, SAY_NOT_FOR_DESTINATION, id, destination);
  else
    trilha_cli_tell(o->cli, SAY_LANE_WOULD_NOT, id, destination, trilha_buffer_text(&state).data);
  trilha_cli_puts(&o->cli->out, "\n");
  print_unreconciled(o);
}

static void print_selected(trilha_cli_operation *o, const void *record) {
  const trilha_outbox_lane *lane = record;
  if (o->call.in.all) return; /* a whole group is too long to list */
  trilha_cli_put_safe(&o->cli->out, lane->message_id);
  trilha_cli_puts(&o->cli->out, " ");
  trilha_cli_put_safe(&o->cli->out, lane->error_code);
  trilha_cli_puts(&o->cli->out, "\n");
}

static void print_tally(trilha_cli_operation *o) {
  trilha_cli *cli = o->cli;
  if (o->call.in.dry_run)
    trilha_cli_tell(cli, SAY_LANES_WOULD, trilha_cli_result(o, "done"));
  else
    trilha_cli_tell(cli, SAY_LANES_CHANGED, trilha_cli_result(o, "done"));
  if (trilha_cli_result(o, "passed") > 0) trilha_cli_tell(cli, SAY_LANES_PASSED, trilha_cli_result(o, "passed"));
  if (trilha_cli_result(o, "failed") > 0) {
    const trilha_text first = trilha_json_member_string(o->result, "first_failed");
    char id[TRILHA_UUID_TEXT_SIZE];
    snprintf(id, sizeof id, "%.*s", (int)first.size, first.data);
    trilha_cli_tell(cli, SAY_LANES_FAILED, trilha_cli_result(o, "failed"), id, trilha_cli_result(o, "untried"));
  }
  trilha_cli_puts(&cli->out, "\n");
  print_unreconciled(o);
  trilha_cli_flush(&cli->out);
  if (!o->call.in.all && !o->call.is_partial &&
      trilha_cli_result(o, "selected") + trilha_cli_result(o, "old") >= TRILHA_OUTBOX_LANES_MAX)
    trilha_cli_hint(cli, "there may be more; add --all to take them all",
                    "pode haver mais; acrescente --all para incluir todas");
}

int trilha_cli_retry_messages(trilha_cli *cli, const trilha_cli_args *args, const char *schema, const char *destination,
                              const char *id) {
  trilha_cli_args options = *args;
  options.operand_count = 0; /* the operand may be a short id */
  trilha_cli_operation o = {cli,
                            id == NULL ? print_tally : print_one,
                            print_selected,
                            warn_after_retry,
                            .schema = schema,
                            .call.in = {.message_id = trilha_text_of(id),
                                        .destination = trilha_text_of(destination),
                                        .reason = TRILHA_TEXT("backoff ended"), /* a count stores none */
                                        .before = trilha_text_of(id == NULL ? "9999-01-01T00:00:00Z" : NULL),
                                        .all = trilha_cli_has(args, "cause")}};
  return trilha_cli_operate(&o, &options, id == NULL ? "retryMessages" : "retryDeadMessage");
}

static int discard_heads(trilha_cli *cli, const trilha_cli_args *args) {
  const bool is_group = trilha_cli_has(args, "cause") || trilha_cli_has(args, "wait-reason");
  const bool selects = is_group || trilha_cli_has(args, "code") || trilha_cli_has(args, "before");
  if ((args->operand_count > 0) == selects || (!selects && trilha_cli_has(args, "tenant")))
    return trilha_cli_usage(
        cli, "name one message, or select some by --cause, --code, --before or --wait-reason",
        "indique uma mensagem, ou selecione algumas com --cause, --code, --before ou --wait-reason");
  trilha_cli_operation o = {cli, selects ? print_tally : print_one, print_selected, .call.in.all = is_group};
  return trilha_cli_operate(&o, args, selects ? "discardMessages" : "discardMessage");
}

static trilha_status discard_type(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                                  trilha_error *error) {
  char user[256];
  const trilha_outbox_operation operation = {.destination = trilha_cli_text(args, "destination"),
                                             .user = trilha_cli_user(user, sizeof user),
                                             .reason = trilha_cli_text(args, "reason"),
                                             .reconciliation = trilha_cli_text(args, "reconciliation"),
                                             .override_reconciliation = trilha_cli_has(args, "override"),
                                             .dry_run = cli->dry_run};
  return trilha_cli_discard_type(cli, args, outbox, &operation, error);
}

static int trilha_cli_run_outbox_discard(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const needed[] = {"all-of-type", "reason"};
  if (!trilha_cli_has(args, "all-of-type") && !trilha_cli_has(args, "type-version")) return discard_heads(cli, args);
  const int status = check_needed(cli, args, needed, 2);
  if (status != TRILHA_EXIT_OK) return status;
  if (args->operand_count > 0 || trilha_cli_has(args, "cause") || trilha_cli_has(args, "code") ||
      trilha_cli_has(args, "before") || trilha_cli_has(args, "tenant") || trilha_cli_has(args, "wait-reason"))
    return trilha_cli_usage(
        cli, "--all-of-type takes no message id, --tenant, --cause, --code, --before or --wait-reason",
        "--all-of-type não aceita id de mensagem, --tenant, --cause, --code, --before nem --wait-reason");
  return trilha_cli_with_outbox(cli, args, discard_type);
}

/* --- correct ----------------------------------------------------------------------------------------------------- */

static trilha_text without_last_line_feed(trilha_text text) {
  if (text.size == 0 || text.data[text.size - 1] != '\n') return text;
  text.size -= text.size > 1 && text.data[text.size - 2] == '\r' ? 2 : 1;
  return text;
}

static void print_corrected(trilha_cli_operation *o) {
  trilha_cli *cli = o->cli;
  const trilha_text accepted = trilha_json_member_string(o->result, "accepted");
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_json_write(&text, trilha_json_member(o->result, "diff"));
  trilha_cli_put_safe(&cli->out, trilha_buffer_text(&text));
  trilha_cli_puts(&cli->out, "\n");
  if (cli->dry_run)
    trilha_cli_tell(cli, SAY_CORRECTED_WOULD, o->call.in.message_id.data, trilha_cli_result(o, "revision"));
  else
    trilha_cli_tell(cli, SAY_CORRECTED, o->call.in.message_id.data, trilha_cli_result(o, "revision"));
  trilha_cli_puts(&cli->out, "\n");
  if (accepted.data == NULL) return;
  trilha_buffer_clear(&text);
  trilha_buffer_add_text(&text, accepted);
  trilha_cli_tell(cli, SAY_CORRECTED_LATE, trilha_buffer_text(&text).data);
  trilha_cli_puts(&cli->out, "\n");
}

static int trilha_cli_run_outbox_correct(trilha_cli *cli, const trilha_cli_args *args) {
  if (trilha_cli_text(args, "reason").size == 0) /* before it waits for standard input */
    return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  TRILHA_BUFFER_SCOPED file;
  trilha_error error = {0};
  if (trilha_cli_read_file(args->operands[1], PAYLOAD_BYTES_MAX + 1, &file, &error) != TRILHA_OK)
    return trilha_cli_fail(cli, &error);
  trilha_cli_operation o = {cli, print_corrected, .call.in.payload = without_last_line_feed(trilha_buffer_text(&file))};
  if (o.call.in.payload.size > 0) return trilha_cli_operate(&o, args, "correctMessage");
  (void)trilha_error_set(&error, TRILHA_INVALID, "MESSAGE_REFUSED",
                         "the file is empty; it must hold the whole new payload");
  return trilha_cli_fail(cli, &error);
}

/* --- what destinations say --------------------------------------------------------------------------------------- */

static void print_recorded(trilha_cli_operation *o) {
  const trilha_arguments *in = &o->call.in;
  if (trilha_cli_result(o, "recorded"))
    trilha_cli_tell(o->cli, SAY_RECORDED, in->message_id.data, in->fact.data, in->destination.data);
  else
    trilha_cli_tell(o->cli, SAY_RECORDED_BEFORE, in->message_id.data, in->fact.data, in->destination.data);
  trilha_cli_puts(&o->cli->out, "\n");
}

static int check_asking(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const stated[] = {"at", "operation", "revision", "note"};
  bool selects = trilha_cli_has(args, "code") || trilha_cli_has(args, "before");
  for (size_t i = 0; i < sizeof stated / sizeof stated[0]; i++)
    if (trilha_cli_has(args, stated[i])) return trilha_cli_usage(cli, SAY_EXEC_STATES, stated[i]);
  if (trilha_cli_number(args, "timeout", 1) > ASK_SECONDS_MAX)
    return trilha_cli_usage(cli, SAY_NUMBER_TOO_LARGE, "timeout", ASK_SECONDS_MAX);
  return (args->operand_count > 0) == selects ? trilha_cli_usage(cli, SAY_ONE_OR_MANY) : TRILHA_EXIT_OK;
}

static int trilha_cli_run_outbox_reconcile(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const needed[] = {"destination"};
  const bool asks = trilha_cli_has(args, "exec");
  if (asks == trilha_cli_has(args, "says")) return trilha_cli_usage(cli, SAY_SAYS_OR_EXEC);
  if (!asks && args->operand_count == 0) return trilha_cli_usage(cli, SAY_ONE_OR_MANY);
  if (!asks) return trilha_cli_operate(&(trilha_cli_operation){cli, print_recorded}, args, "recordReceipt");
  int status = check_needed(cli, args, needed, 1);
  if (status == TRILHA_EXIT_OK) status = check_asking(cli, args);
  return status == TRILHA_EXIT_OK ? trilha_cli_with_outbox(cli, args, trilha_cli_outbox_ask) : status;
}

static int trilha_cli_run_outbox_applied(trilha_cli *cli, const trilha_cli_args *args) {
  const trilha_text fact = trilha_text_of(trilha_cli_has(args, "received") ? "Received" : "Applied");
  return trilha_cli_operate(&(trilha_cli_operation){cli, print_recorded, .call.in.fact = fact}, args, "recordReceipt");
}

/* clang-format off */
static const trilha_cli_option outbox_discard_options[] = {
    SCHEMA, DESTINATION("for which destination (required, except with --all-of-type)", "para qual destino (obrigatório, exceto com --all-of-type)"), REASON,
    {"all-of-type", 0, TRILHA_CLI_TEXT, false, 0, "TYPE",
     {"all waiting and delayed messages of this type, as when it has no handler any more; needs --yes", "todas as mensagens deste tipo em espera ou adiadas, como quando ele não tem mais handler; exige --yes"}},
    {"type-version", 0, TRILHA_CLI_TEXT, false, 0, "VERSION", {"with --all-of-type: only this version", "com --all-of-type: só esta versão"}},
    {"reconciliation", 0, TRILHA_CLI_TEXT, false, 0, "TEXT",
     {"what the destination knows of the message; default: a receipt recorded since the failure", "o que o destino sabe da mensagem; padrão: um recibo registrado após a falha"}},
    {"override", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"discard it without checking what the destination has", "descartar sem conferir o que o destino tem"}},
    SELECTION,
    WAIT_REASON("the heads that wait for this reason, dead or not, as `outbox lanes --by-cause` lists it; needs --yes", "as primeiras mensagens que esperam por este motivo, mortas ou não, como `outbox lanes --by-cause` o lista; exige --yes"),
    {"tenant", 't', TRILHA_CLI_TEXT, false, 0, "TENANT", {"of a selection, only this tenant's", "de uma seleção, só as deste tenant"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_discard =
  {.noun = "outbox",
   .name = "discard",
   .summary = {"discard the message at the head of a lane", "descartar a primeira mensagem de uma faixa"},
   .explains = {"Discards a lane's dead or waiting head for one destination, so that the messages behind it are delivered. First check what the destination knows of the message, and record that.",
                "Descarta, para um destino, a primeira mensagem de uma faixa (dead letter ou em espera), "
                "para que as seguintes sejam entregues. Antes, confira o que o destino sabe da mensagem e "
                "registre isso."},
   .manual = "If the message may have been sent, a discard needs a receipt from after the failure, --reconciliation or "
             "--override. --code and --before select up to 1,000 dead heads, or with --all every one. With --wait-reason they select heads "
             "that are not dead too, such as those of a cause that is still retried. --all-of-type discards a type's messages as they reach the heads "
             "of their lanes, and ends when none has come for five seconds. It needs a reconciliation only for a message whose "
             "last attempt failed in a handler or lost its worker. It cancels the delayed ones too, unless another destination gets them. "
             "It reaches all tenants. Without --yes it counts them, once for each destination, the waiting ones among 10,000 of each.",
   .operands = "[MESSAGE-ID]",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 0,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = outbox_discard_options,
   .examples = {{"trilha outbox discard 01a2b0fb-1bdad6a5 --schema billing --destination erp --reason duplicate --reconciliation 'the ERP has it as invoice 77'",
                 {"after checking the destination", "depois de conferir o destino"}},
                {"trilha outbox discard --schema billing --destination erp --all-of-type invoice.reminder --reason 'no longer sent'",
                 {"count what --yes would discard", "contar o que --yes descartaria"}}},
   .run = trilha_cli_run_outbox_discard};

static const trilha_cli_option outbox_correct_options[] = {
    SCHEMA, REASON, REVISION("the revision that you are correcting; refused if it is no longer the latest", "a revisão que você está corrigindo; é recusado se ela já não for a última"),
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_correct =
  {.noun = "outbox",
   .name = "correct",
   .summary = {"replace a message's payload, keeping its id and position", "trocar o payload de uma mensagem, mantendo id e posição"},
   .explains = {"Stores the JSON object in FILE (- is standard input) as the message's next revision, which is then sent. Earlier revisions are kept, with user, reason and changed locations. Refused while a worker is sending the message. Reading the old payload is audited, also with --dry-run.",
                "Grava o objeto JSON de FILE (- é a entrada padrão) como a próxima revisão da mensagem, que "
                "então é enviada. As revisões anteriores ficam guardadas, com usuário, motivo e campos "
                "alterados. É recusado enquanto um worker envia a mensagem. A leitura do payload antigo é "
                "auditada, mesmo com --dry-run."},
   .manual = "It is also refused if no destination is waiting for the message. Destinations that accepted an earlier "
             "revision get a conflict recorded.",
   .operands = "MESSAGE-ID FILE",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 2,
   .operands_max = 2,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_DRY_RUN | TRILHA_CLI_JSON,
   .options = outbox_correct_options,
   .examples = {{"trilha outbox correct 01a2b0fb-1bdad6a5 payload.json --schema billing --reason 'wrong currency'",
                 {"send the edited payload instead", "enviar o payload editado no lugar"}}},
   .run = trilha_cli_run_outbox_correct};

static const trilha_cli_option outbox_reconcile_options[] = {
    SCHEMA, DESTINATION("which destination was asked (required)", "qual destino foi consultado (obrigatório)"),
    {"says", 0, TRILHA_CLI_TEXT, false, 0, "FACT",
     {"Received, Applied, Refused, Unknown or Conflict", "Received, Applied, Refused, Unknown ou Conflict"}},
    {"exec", 'x', TRILHA_CLI_COMMAND, false, 0, "CMD ARG…",
     {"or ask a program, which reads the message's ids as a JSON line and prints the answer as JSON; takes all arguments up to the end or to --",
      "ou consultar um programa, que lê os ids da mensagem numa linha JSON e responde em JSON; "
      "recebe todos os argumentos até o fim ou até --"}},
    {"timeout", 0, TRILHA_CLI_NUMBER, false, 1, "SECONDS",
     {"with --exec: timeout of one answer; default 10, at most 3600", "com --exec: tempo limite de uma resposta; padrão 10, no máximo 3600"}},
    {"code", 0, TRILHA_CLI_TEXT, false, 0, "CODE",
     {"with --exec: all dead letters with this error code", "com --exec: todas as dead letters com este código de erro"}},
    {"before", 0, TRILHA_CLI_TEXT, false, 0, "TIME",
     {"with --exec: all dead letters from before this ISO-8601 time", "com --exec: todas as dead letters anteriores a este horário ISO-8601"}},
    STATED, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_reconcile =
  {.noun = "outbox",
   .name = "reconcile",
   .summary = {"record what a destination says about a message", "registrar o que um destino diz sobre uma mensagem"},
   .explains = {"Records a receipt: Received, Applied, Refused, Unknown (the destination does not have the message) or Conflict (it has different content under this id). A discard needs a receipt from after the failure. With --exec, a program is asked about one message, or about all dead ones that --code and --before select.",
                "Registra um recibo: Received, Applied, Refused, Unknown (o destino não tem a mensagem) ou "
                "Conflict (tem outro conteúdo com este id). Um descarte exige um recibo posterior à falha. "
                "Com --exec, um programa é consultado sobre uma mensagem, ou sobre todas as dead letters que "
                "--code e --before selecionam."},
   .manual = "The program of --exec reads one JSON line with the message's ids and digest, and prints {\"says\": "
             "\"Applied\", \"at\": TIME, \"operation\": ID, \"note\": TEXT}. It must exit with 0 within --timeout and print at "
             "most 64 KiB. Otherwise nothing is recorded, and the exit status is 1.",
   .operands = "[MESSAGE-ID]",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 0,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .examples = {{"trilha outbox reconcile --destination erp --schema billing --code HTTP_422 --exec ./ask-erp",
                 {"whatever it refused", "tudo o que ele recusou"}}},
   .options = outbox_reconcile_options,
   .run = trilha_cli_run_outbox_reconcile};

static const trilha_cli_option outbox_applied_options[] = {
    SCHEMA, DESTINATION("by which destination (required)", "por qual destino (obrigatório)"),
    {"received", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"record only that it was received", "registrar apenas que foi recebida"}},
    STATED, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_applied =
  {.noun = "outbox",
   .name = "applied",
   .summary = {"record that a destination has applied a message", "registrar que um destino aplicou uma mensagem"},
   .explains = {"A successful send only shows that the destination accepted the bytes. This records that it has applied the message or, with --received, received it. Each is recorded once for a revision.",
                "Um envio bem-sucedido só mostra que o destino aceitou os bytes. Este comando registra que "
                "ele aplicou a mensagem ou, com --received, que a recebeu. Cada fato é registrado uma vez "
                "por revisão."},
   .operands = "MESSAGE-ID",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = outbox_applied_options,
   .examples = {{"trilha outbox applied 01a2b0fb-1bdad6a5 --schema billing --destination erp --operation 4711",
                 {"the ERP booked it as operation 4711", "o ERP a lançou como operação 4711"}}},
   .run = trilha_cli_run_outbox_applied};
/* clang-format on */
