/* cli/outbox/breaker: `trilha outbox breakers` and `trilha outbox probe`. */
#include "view/breaker.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "trilha/repair.h"

#define SAY_PROBE_ASKED "the workers of %s will probe it now", "os workers de %s vão sondá-lo agora"
#define SAY_PROBE_NEEDLESS                                                       \
  "nothing to probe: no send to %s has failed since it last accepted a message", \
      "nada a sondar: nenhum envio para %s falhou desde a última mensagem aceita"

#define SAY_REFUSING                                                                                                 \
  "%.*s answers %d, so it is running and this may not clear by itself: check its log, the URL, the credentials and " \
  "`trilha inbox conflicts` there. If this database was restored, see `trilha restore begin --help`",                \
      "%.*s responde %d, logo está no ar e isso pode não se resolver sozinho: confira o log dele, a URL, as "      \
      "credenciais e "                                                                                               \
      "`trilha inbox conflicts` lá. Se este banco foi restaurado, veja `trilha restore begin --help`"

#define SAY_ANSWER                                                                      \
  "to read the last answer of %.*s: `trilha outbox show %.*s --answers --reason TEXT`", \
      "para ler a última resposta de %.*s: `trilha outbox show %.*s --answers --reason TEXTO`"

/* The 4xx status of a webhook's last failure, or 0. Only the text has it: one code covers 409 and 500. */
static int client_error_of(const trilha_outbox_breaker *b) {
  static const char prefix[] = "the receiver answered 4";
  const size_t at = sizeof prefix - 1;
  const trilha_text text = b->error_text;
  if (text.size < at + 2 || memcmp(text.data, prefix, at) != 0) return 0;
  return 400 + (text.data[at] - '0') * 10 + (text.data[at + 1] - '0');
}

static trilha_status hint_refusal(void *user, const trilha_outbox_breaker *b) {
  int status = b->open ? client_error_of(b) : 0;
  bool transient = status == 408 || status == 429;
  if (status != 0 && !transient)
    trilha_cli_hint(user, SAY_REFUSING, (int)b->destination.size, b->destination.data, status);
  return TRILHA_OK;
}

static trilha_status hint_answer(void *user, trilha_text destination, trilha_text message_id) {
  trilha_cli_hint(user, SAY_ANSWER, (int)destination.size, destination.data, (int)message_id.size, message_id.data);
  return TRILHA_OK;
}

void trilha_cli_hint_refusals(trilha_cli *cli, trilha_outbox *outbox) {
  trilha_error ignored = {0};
  (void)!trilha_outbox_breakers(outbox, hint_refusal, cli, &ignored);
  (void)!trilha_outbox_last_answered(outbox, hint_answer, cli, &ignored);
}

static trilha_status put_breaker(void *user, const trilha_outbox_breaker *b) {
  trilha_cli_rows *r = user;
  r->count++;
  if (r->cli->json) {
    TRILHA_CLI_PUT_RECORD(r->cli, trilha_view_breaker, b);
    return TRILHA_OK;
  }
  trilha_cli_table_add(&r->table, b->destination);
  trilha_cli_table_add(&r->table, trilha_text_of(b->open ? "open" : "closed"));
  trilha_cli_table_add_number(&r->table, b->failures);
  trilha_cli_table_add(&r->table, b->failing_since);
  trilha_cli_table_add(&r->table, b->probe_at);
  trilha_cli_table_add(&r->table, b->error_code);
  trilha_cli_table_add(&r->table, b->error_text);
  return TRILHA_OK;
}

static trilha_status list(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  static const char *const headings[] = {"DESTINATION", "STATE", "FAILURES", "SINCE", "NEXT_PROBE", "CODE", "ERROR"};
  trilha_cli_rows r;
  trilha_cli_rows_begin(&r, cli, headings, sizeof headings / sizeof headings[0]);
  r.table.right[2] = true;
  trilha_status status = trilha_outbox_breakers(outbox, put_breaker, &r, error);
  trilha_cli_rows_end(&r, status, (trilha_cli_words){SAY_NO_DESTINATIONS});
  if (status == TRILHA_OK && !cli->json) trilha_cli_hint_refusals(cli, outbox);
  return status;
}

static int run_breakers(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_with_outbox(cli, args, list);
}

static trilha_status probe(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  trilha_text destination = trilha_cli_text(args, "destination");
  bool asked = false;
  char name[256];
  trilha_status status = trilha_outbox_probe_as(outbox, destination, trilha_cli_user(name, sizeof name),
                                                trilha_cli_text(args, "reason"), &asked, error);
  if (status != TRILHA_OK) return status;
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_probe, destination, asked);
    return TRILHA_OK;
  }
  if (asked)
    trilha_cli_tell(cli, SAY_PROBE_ASKED, destination.data);
  else
    trilha_cli_tell(cli, SAY_PROBE_NEEDLESS, destination.data);
  trilha_cli_puts(&cli->out, "\n");
  return TRILHA_OK;
}

static int run_probe(trilha_cli *cli, const trilha_cli_args *args) {
  if (trilha_cli_text(args, "destination").size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "destination");
  return trilha_cli_with_outbox(cli, args, probe);
}

/* clang-format off */
static const trilha_cli_option breakers_options[] = {SCHEMA, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_breakers =
  {.noun = "outbox",
   .name = "breakers",
   .summary = {"show each destination's circuit breaker", "mostrar o circuit breaker de cada destino"},
   .explains = {"Shows which destinations are failing, since when and why, and when the next probe is due. While a breaker is open, the destination's "
                "lanes are held and the outage uses no attempts. The first probe that succeeds closes it. Refusals hold only "
                "the refused lanes.",
                "Mostra quais destinos estão falhando, desde quando e por quê, e quando será a próxima "
                "sondagem. Com o circuit breaker aberto, as faixas do destino ficam retidas e a queda não "
                "gasta tentativas. A primeira sondagem bem-sucedida o fecha. Recusas retêm só as faixas recusadas."},
   .manual = "A breaker opens when the destination is down, rejects five lanes in a row or sends Retry-After.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = breakers_options,
   .examples = {{"trilha outbox breakers --schema billing", {"which destination is down, and why", "qual destino caiu, e por quê"}}},
   .run = run_breakers};

static const trilha_cli_option probe_options[] = {
    SCHEMA, DESTINATION("the destination to probe (required)", "o destino a sondar (obrigatório)"),
    {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT", {"the reason, for the audit trail", "o motivo, para a auditoria"}}, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_probe =
  {.noun = "outbox",
   .name = "probe",
   .summary = {"try a failing destination again now", "tentar agora um destino que está falhando"},
   .explains = {"Asks the running workers to send one message to the destination now, even before a time that it named with Retry-After. If it accepts "
                "the message, its breaker closes and its lanes drain.",
                "Pede aos workers em execução que enviem agora uma mensagem ao destino, mesmo antes do prazo "
                "que ele deu em Retry-After. Se ele a aceitar, o circuit breaker fecha e as faixas escoam."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = probe_options,
   .examples = {{"trilha outbox probe --schema billing --destination erp", {"after repairing it", "depois de repará-lo"}}},
   .run = run_probe};
/* clang-format on */
