/* cli/outbox/pause: `trilha outbox pause` and `trilha outbox resume`. */
#include "cli/outbox/operation.h"
#include "cli/outbox/outbox_options.h"

/* clang-format off */
#define SAY_PAUSED ": paused; workers finish the lanes that they have claimed\n", ": pausado; os workers terminam as faixas que já pegaram\n"
#define SAY_RESUMED ": resumed\n", ": retomado\n"
#define SAY_ALREADY_PAUSED ": already paused\n", ": já estava pausado\n"
#define SAY_NOT_PAUSED ": was not paused\n", ": não estava pausado\n"
#define SAY_UNKNOWN_TENANT "warning: this outbox has no message of that tenant; check the spelling", "aviso: este outbox não tem mensagens desse tenant; confira a grafia"
/* clang-format on */

static void warn(trilha_cli_operation *o) {
  if (o->call.in.tenant.data != NULL && !trilha_cli_result(o, "known") &&
      (trilha_cli_result(o, "paused") || !trilha_cli_result(o, "changed")))
    trilha_cli_say(o->cli, SAY_UNKNOWN_TENANT);
}

static void print(trilha_cli_operation *o) {
  const trilha_cli_words texts[2][2] = {{{SAY_NOT_PAUSED}, {SAY_RESUMED}}, {{SAY_ALREADY_PAUSED}, {SAY_PAUSED}}};
  const trilha_cli_words text = texts[trilha_cli_result(o, "paused")][trilha_cli_result(o, "changed")];
  trilha_cli_put_safe(&o->cli->out, trilha_json_member_string(o->result, "name"));
  trilha_cli_puts(&o->cli->out, trilha_cli_choose(o->cli, text));
}

static int run(trilha_cli *cli, const trilha_cli_args *args) {
  const char *name = strcmp(cli->verb->name, "pause") == 0 ? "pauseDelivery" : "resumeDelivery";
  return trilha_cli_operate(&(trilha_cli_operation){cli, print, .warn = warn}, args, name);
}

/* clang-format off */
static const trilha_cli_option options[] = {
    SCHEMA, DESTINATION("the destination; with --tenant the default is all of them", "o destino; com --tenant o padrão é todos"),
    {"tenant", 0, TRILHA_CLI_TEXT, false, 0, "ID", {"only this tenant's messages", "só as mensagens deste tenant"}}, REASON, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_pause =
  {.noun = "outbox",
   .name = "pause",
   .summary = {"stop sending to a destination, or for a tenant", "parar de enviar a um destino, ou para um tenant"},
   .explains = {"Workers finish the lanes that they have claimed, and claim no more for this destination or tenant. Producers keep enqueueing, and no attempt is "
                "used. The pause lasts through restarts until `trilha outbox resume`, and is audited.",
                "Os workers terminam as faixas que já pegaram e não pegam outras deste destino ou tenant. Os produtores continuam enfileirando, e nenhuma "
                "tentativa é gasta. A pausa sobrevive a reinícios até `trilha outbox resume`, e é auditada."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = options,
   .examples = {{"trilha outbox pause --schema billing --destination erp --reason 'ERP upgrade'", {"before maintenance", "antes de uma manutenção"}},
                {"trilha outbox pause --schema billing --tenant acme --reason 'account moves'", {"one tenant, at every destination", "um tenant, em todos os destinos"}}},
   .run = run};

const trilha_cli_verb trilha_cli_verb_outbox_resume =
  {.noun = "outbox",
   .name = "resume",
   .summary = {"resume a paused destination or tenant", "retomar um destino ou tenant pausado"},
   .explains = {"Running workers continue with the waiting lanes, in order. A tenant's pause ends only with --tenant. It is audited.",
                "Os workers em execução continuam com as faixas à espera, em ordem. A pausa de um tenant só termina com --tenant. É auditado."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = options,
   .examples = {{"trilha outbox resume --schema billing --destination erp --reason 'upgrade done'", {"after maintenance", "depois da manutenção"}}},
   .run = run};
/* clang-format on */
