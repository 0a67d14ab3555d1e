/* cli/outbox/breaker: `trilha outbox breakers` and `trilha outbox probe`. */
#include "view/breaker.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/operation.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "trilha/browse.h"
#include "trilha/repair.h"

#define SAY_PROBE_ASKED "the workers of %s will probe it now", "os workers de %s vão sondá-lo agora"
#define SAY_PROBE_NEEDLESS                                                       \
  "nothing to probe: no send to %s has failed since it last accepted a message", \
      "nada a sondar: nenhum envio para %s falhou desde a última mensagem aceita"

#define SAY_REFUSING                                                                                                 \
  "%.*s answers %d, so it is running and this may not clear by itself: check its log, the URL, the credentials and " \
  "`trilha inbox conflicts --store URL` there. If this database was restored, see `trilha restore begin --help`",    \
      "%.*s responde %d, logo está no ar e isso pode não se resolver sozinho: confira o log dele, a URL, as "      \
      "credenciais e "                                                                                               \
      "`trilha inbox conflicts --store URL` lá. Se este banco foi restaurado, veja `trilha restore begin --help`"

#define SAY_ANSWER                                                                    \
  "to read the last error of %.*s: `trilha outbox show %.*s --errors --reason TEXT`", \
      "para ler o último erro de %.*s: `trilha outbox show %.*s --errors --reason TEXTO`"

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

/* In JSON each destination's record lists its tenants, so those are read first. */
typedef struct breaker_rows {
  trilha_cli_rows rows;
  trilha_buffer tenants; /* the destination and the JSON of each, both terminated */
} breaker_rows;

static trilha_status keep_tenant(void *user, const trilha_outbox_tenant_state *t) {
  trilha_buffer *kept = user;
  TRILHA_BUFFER_SCOPED json = {0};
  TRILHA_JSON_PUT_OBJECT(&json, trilha_view_tenant_state, t);
  trilha_buffer_add_format(kept, "%.*s%c%s%c", (int)t->destination.size, t->destination.data, '\0',
                           trilha_buffer_text(&json).data, '\0');
  return json.failed != TRILHA_OK ? json.failed : kept->failed;
}

static void view_with_tenants(trilha_buffer *out, const trilha_outbox_breaker *b, const trilha_buffer *tenants) {
  trilha_view_breaker(out, b);
  trilha_json_open_array(out, "tenants");
  for (size_t at = 0; at < tenants->size;) {
    const char *destination = tenants->data + at, *json = destination + strlen(destination) + 1;
    if (trilha_text_is(b->destination, destination)) trilha_json_put_raw_item(out, trilha_text_of(json));
    at += strlen(destination) + strlen(json) + 2;
  }
  trilha_json_close_array(out);
}

static trilha_status put_tenant(void *user, const trilha_outbox_tenant_state *t) {
  trilha_cli_rows *r = user;
  const bool paused = t->paused_at.data != NULL;
  r->count++;
  trilha_cli_table_add(&r->table, t->destination);
  trilha_cli_table_add(&r->table, t->tenant_id);
  trilha_cli_table_add(&r->table, paused ? TRILHA_TEXT("paused") : t->breaker);
  trilha_cli_table_add_number(&r->table, t->failures);
  trilha_cli_table_add(&r->table, paused ? t->paused_at : t->failing_since);
  trilha_cli_table_add(&r->table, paused ? (trilha_text){0} : t->probe_at);
  trilha_cli_table_add(&r->table, t->error_code);
  trilha_cli_table_add(&r->table, t->error_text);
  return TRILHA_OK;
}

static trilha_status list_tenants(trilha_cli *cli, trilha_outbox *outbox, trilha_error *error) {
  static const char *const headings[] = {"DESTINATION", "TENANT",     "STATE", "FAILURES",
                                         "SINCE",       "NEXT_PROBE", "CODE",  "ERROR"};
  trilha_cli_rows r;
  trilha_cli_puts(&cli->out, "\n");
  trilha_cli_rows_begin(&r, cli, headings, sizeof headings / sizeof headings[0]);
  r.table.right[3] = true;
  const trilha_status status =
      trilha_outbox_tenant_states(outbox, (trilha_text){0}, TRILHA_BROWSE_ROWS_MAX, put_tenant, &r, error);
  trilha_cli_rows_end(&r, status, (trilha_cli_words){"no tenant is failing", "nenhum tenant está falhando"});
  return status;
}

static trilha_status put_breaker(void *user, const trilha_outbox_breaker *b) {
  breaker_rows *all = user;
  trilha_cli_rows *r = &all->rows;
  r->count++;
  if (r->cli->json) {
    TRILHA_CLI_PUT_RECORD(r->cli, view_with_tenants, b, &all->tenants);
    return TRILHA_OK;
  }
  trilha_cli_table_add(&r->table, b->destination);
  trilha_cli_table_add(&r->table,
                       trilha_text_of(!b->open ? "closed"
                                      : b->only_tenant.data == NULL
                                          ? "open"
                                          : trilha_cli_choose(r->cli, (trilha_cli_words){"one tenant", "um tenant"})));
  trilha_cli_table_add_number(&r->table, b->failures);
  trilha_cli_table_add(&r->table, b->failing_since);
  trilha_cli_table_add(&r->table, b->probe_at);
  trilha_cli_table_add(&r->table, b->error_code);
  trilha_cli_table_add(&r->table, b->error_text);
  return TRILHA_OK;
}

static trilha_status list(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  static const char *const headings[] = {"DESTINATION", "STATE", "FAILURES", "SINCE", "NEXT_PROBE", "CODE", "ERROR"};
  breaker_rows all = {0};
  trilha_cli_rows_begin(&all.rows, cli, headings, sizeof headings / sizeof headings[0]);
  all.rows.table.right[2] = true;
  trilha_status status =
      trilha_outbox_tenant_states(outbox, (trilha_text){0}, TRILHA_BROWSE_ROWS_MAX, keep_tenant, &all.tenants, error);
  if (status == TRILHA_OK) status = trilha_outbox_breakers(outbox, put_breaker, &all, error);
  trilha_cli_rows_end(&all.rows, status, (trilha_cli_words){SAY_NO_DESTINATIONS});
  if (status == TRILHA_OK && !cli->json && all.tenants.size > 0) status = list_tenants(cli, outbox, error);
  trilha_buffer_done(&all.tenants);
  if (status == TRILHA_OK && !cli->json) trilha_cli_hint_refusals(cli, outbox);
  return status;
}

static int run_breakers(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_with_outbox(cli, args, list);
}

static void print_probe(trilha_cli_operation *o) {
  if (trilha_cli_result(o, "asked"))
    trilha_cli_tell(o->cli, SAY_PROBE_ASKED, o->call.in.destination.data);
  else
    trilha_cli_tell(o->cli, SAY_PROBE_NEEDLESS, o->call.in.destination.data);
  trilha_cli_puts(&o->cli->out, "\n");
}

static int run_probe(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_operate(&(trilha_cli_operation){cli, print_probe}, args, "probeDestination");
}

/* clang-format off */
static const trilha_cli_option breakers_options[] = {SCHEMA, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_breakers =
  {.noun = "outbox",
   .name = "breakers",
   .summary = {"show the failing destinations and tenants", "mostrar os destinos e tenants que estão falhando"},
   .explains = {"Shows each destination's circuit breaker, and then up to 1000 failing or paused tenants: since when they fail, why, and when the next "
                "probe is due. While a breaker is open, failures use no attempts. The first accepted message closes it.",
                "Mostra o circuit breaker de cada destino, e depois até 1000 tenants com falhas ou pausados: desde quando falham, por quê, e quando "
                "será a próxima sondagem. Com o circuit breaker aberto, as falhas não gastam tentativas. A primeira mensagem aceita o fecha."},
   .manual = "A breaker opens after five failures in a row. A tenant is held, and only probed, after Retry-After.",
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
                "the message, its breaker closes and its lanes drain. It also ends the backoff of every failed message.",
                "Pede aos workers em execução que enviem agora uma mensagem ao destino, mesmo antes do prazo "
                "que ele deu em Retry-After. Se ele a aceitar, o circuit breaker fecha e as faixas escoam. Também encerra o backoff de toda mensagem que falhou."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = probe_options,
   .examples = {{"trilha outbox probe --schema billing --destination erp", {"after repairing it", "depois de repará-lo"}}},
   .run = run_probe};
/* clang-format on */
