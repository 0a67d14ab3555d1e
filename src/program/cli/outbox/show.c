/* cli/outbox/show: `trilha outbox show`. */
#include <stdio.h>

#include "cli/core/language.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/attempts.h"
#include "cli/outbox/delayed.h"
#include "cli/outbox/operation.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "cli/outbox/story.h"
#include "view/outbox.h"

typedef struct shown {
  trilha_cli *cli;
  bool any;
} shown;

static void put_field(trilha_cli *cli, const char *name, trilha_text value) {
  trilha_cli_put_field(cli, name, value, 20);
}

static void put_number_field(trilha_cli *cli, const char *name, int64_t number) {
  char text[24];
  snprintf(text, sizeof text, "%lld", (long long)number);
  put_field(cli, name, trilha_text_of(text));
}

typedef struct named_text {
  const char *name;
  trilha_text value;
} named_text;

static void entry_members(trilha_buffer *out, const trilha_outbox_entry *e) {
  trilha_view_message(out, e);
  trilha_view_delivery(out, e);
}

static trilha_status put_entry(void *user, const trilha_outbox_entry *e) {
  shown *s = user;
  trilha_cli *cli = s->cli;
  const named_text message[] = {{"tenant_id", e->tenant_id},
                                {"company_id", e->company_id},
                                {"aggregate_type", e->aggregate_type},
                                {"aggregate_key", e->aggregate_key},
                                {"message_type", e->message_type},
                                {"version", e->version},
                                {"origin", e->origin},
                                {"correlation_id", e->correlation_id},
                                {"causation_id", e->causation_id},
                                {"traceparent", e->traceparent},
                                {"occurred_at", e->occurred_at},
                                {"created_at", e->created_at},
                                {"payload_sha256", e->payload_sha256}};
  const named_text delivery[] = {{"destination", e->destination},
                                 {"status", e->status},
                                 {"held", e->held},
                                 {"next_attempt_at", e->next_attempt_at},
                                 {"lease_until", e->lease_until},
                                 {"dispatched_at", e->dispatched_at},
                                 {"received_at", e->received_at},
                                 {"applied_at", e->applied_at},
                                 {"said", e->said},
                                 {"said_at", e->said_at}};
  enum { MESSAGE = sizeof message / sizeof message[0], DELIVERY = sizeof delivery / sizeof delivery[0] };
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, entry_members, e);
    return TRILHA_OK;
  }
  for (size_t i = 0; !s->any && i < MESSAGE; i++) put_field(cli, message[i].name, message[i].value);
  if (!s->any) put_number_field(cli, "aggregate_sequence", e->aggregate_sequence);
  if (!s->any) put_number_field(cli, "payload_bytes", e->payload_bytes);
  if (!s->any) put_number_field(cli, "revision", e->revision);
  s->any = true;
  trilha_cli_puts(&cli->out, "\n");
  for (size_t i = 0; i < DELIVERY; i++) put_field(cli, delivery[i].name, delivery[i].value);
  if (e->dispatched_revision > 0) put_number_field(cli, "dispatched_revision", e->dispatched_revision);
  put_number_field(cli, "attempts", e->attempts);
  return TRILHA_OK;
}

static trilha_status put_revision(void *user, const trilha_outbox_revision *r) {
  trilha_cli *cli = user;
  const named_text texts[] = {{"at", r->at},
                              {"user", r->user},
                              {"reason", r->reason},
                              {"payload_sha256", r->payload_sha256},
                              {"accepted", r->accepted},
                              {"diff", r->diff}};
  if (!cli->json) {
    trilha_cli_puts(&cli->out, "\n");
    put_number_field(cli, "revision", r->revision);
    put_number_field(cli, "payload_bytes", r->payload_bytes);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) put_field(cli, texts[i].name, texts[i].value);
    return TRILHA_OK;
  }
  TRILHA_CLI_PUT_RECORD(cli, trilha_view_revision, r);
  return TRILHA_OK;
}

static trilha_status put_receipt(void *user, const trilha_outbox_receipt *r) {
  trilha_cli *cli = user;
  const named_text texts[] = {{"destination", r->destination},
                              {"fact", r->fact},
                              {"operation_id", r->operation_id},
                              {"stated_at", r->stated_at},
                              {"recorded_at", r->recorded_at},
                              {"source", r->source},
                              {"user", r->user},
                              {"note", r->note}};
  enum { TEXTS = sizeof texts / sizeof texts[0] };
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_receipt, r);
    return TRILHA_OK;
  }
  trilha_cli_puts(&cli->out, "\n");
  for (size_t i = 0; i < TEXTS; i++) put_field(cli, texts[i].name, texts[i].value);
  put_number_field(cli, "revision", r->revision);
  return TRILHA_OK;
}

static void print_payload(trilha_cli_operation *o) {
  const trilha_text payload = trilha_json_member_string(o->result, "payload");
  /* Off a terminal byte for byte, so that it can be corrected. */
  (o->cli->out.terminal ? trilha_cli_put_safe : trilha_cli_put)(&o->cli->out, payload);
  trilha_cli_puts(&o->cli->out, "\n");
}

static trilha_status show(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  const trilha_text id = trilha_text_of(args->operands[0]);
  shown s = {.cli = cli};
  if (trilha_cli_has(args, "revisions")) return trilha_outbox_revisions(outbox, id, put_revision, cli, error);
  if (trilha_cli_has(args, "receipts")) return trilha_outbox_receipts(outbox, id, put_receipt, cli, error);
  if (trilha_cli_has(args, "attempts")) return trilha_cli_put_attempts(cli, outbox, id, false, error);
  if (trilha_cli_show_delayed(cli, outbox, id)) return TRILHA_OK;
  trilha_status status = trilha_outbox_message(outbox, id, put_entry, &s, error);
  return status != TRILHA_OK || cli->json ? status : trilha_cli_put_attempts(cli, outbox, id, true, error);
}

static int trilha_cli_run_outbox_show(trilha_cli *cli, const trilha_cli_args *args) {
  const int code = trilha_cli_check_story_options(cli, args);
  if (code != TRILHA_EXIT_OK) return code;
  if (trilha_cli_has(args, "story")) return trilha_cli_run_story(cli, args);
  if (trilha_cli_has(args, "errors")) return trilha_cli_reveal_attempts(cli, args);
  if (trilha_cli_has(args, "reveal"))
    return trilha_cli_operate(&(trilha_cli_operation){cli, print_payload, .prints_json = true}, args, "revealMessage");
  return trilha_cli_with_outbox(cli, args, show);
}

/* clang-format off */
static const trilha_cli_option outbox_show_options[] = {
    SCHEMA,
    {"story", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"show its chain of messages and events in all outboxes and the log; the operand may also be an aggregate (KEY or TYPE/KEY), a delayed message's key or a correlation id",
      "mostrar sua cadeia de mensagens e eventos em todos os outboxes e no log; o operando também pode ser um agregado (CHAVE ou TIPO/CHAVE), a chave de uma mensagem adiada ou um id de correlação"}},
    {"tenant", 0, TRILHA_CLI_TEXT, false, 0, "TENANT", {"with --story: the aggregate's tenant", "com --story: o tenant do agregado"}},
    {"aggregate-type", 0, TRILHA_CLI_TEXT, false, 0, "TYPE", {"with --story: the aggregate's type", "com --story: o tipo do agregado"}},
    {"scan", 0, TRILHA_CLI_NUMBER, false, 1, "N", {"with --story: how many messages to scan; default 1000000", "com --story: quantas mensagens percorrer; padrão 1000000"}},
    {"attempts", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"list only its failed attempts", "listar só as tentativas que falharam"}},
    {"revisions", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"list its revisions, with user, reason and changed locations", "listar as revisões, com usuário, motivo e campos alterados"}},
    {"receipts", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"list its receipts from destinations", "listar os recibos dos destinos"}},
    {"reveal", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"print its payload; needs --reason, and is audited", "mostrar o payload; exige --reason e é auditado"}},
    {"errors", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"print its error texts and the receivers' answers; needs --reason, and is audited",
      "mostrar os textos de erro e as respostas dos destinos; exige --reason e é auditado"}},
    REVISION("which revision to reveal; default the last", "qual revisão revelar; padrão a última"),
    {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT", {"with --reveal or --errors: the reason, for the audit trail", "com --reveal ou --errors: o motivo, para a trilha de auditoria"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_show =
  {.noun = "outbox",
   .name = "show",
   .summary = {"show a message and its status for each destination", "mostrar uma mensagem e seu estado em cada destino"},
   .explains = {"Shows a message, its status for each destination and its failed attempts. Of the payload, only the size and SHA-256 are shown.",
                "Mostra uma mensagem, seu estado em cada destino e as tentativas que falharam. Do payload, "
                "mostra só o tamanho e o SHA-256."},
   .operands = "MESSAGE-ID",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = outbox_show_options,
   .examples = {{"trilha outbox show 01a2b0fb-1bdad6a5 --schema billing",
                 {"by the short id that outbox lanes shows", "pelo id curto que outbox lanes mostra"}},
                {"trilha outbox show 4711 --story", {"find where order 4711 is stuck", "descobrir onde o pedido 4711 travou"}},
                {"trilha outbox show 01a2b0fb-1bdad6a5 --schema billing --reveal --reason 'ticket 88' > payload.json",
                 {"save the payload, to correct it", "salvar o payload, para corrigi-lo"}},
                {"trilha outbox show 01a2b0fb-1bdad6a5 --schema billing --errors --reason 'ticket 88'",
                 {"read why the receiver refused it", "ler por que o destino a recusou"}}},
   .run = trilha_cli_run_outbox_show};
/* clang-format on */
