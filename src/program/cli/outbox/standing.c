/* cli/outbox/standing: `trilha outbox status`. */
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/delayed.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "cli/restore/notice.h"
#include "view/limits.h"
#include "view/outbox.h"
#include "view/quota_holders.h"

/* Below the rows, for people: with --json each row says it. */
static void tell_quotas(trilha_cli *cli, const trilha_quota_holders *all) {
  for (size_t i = 0; i < all->count; i++) {
    const trilha_outbox_quota *q = &all->all[i];
    trilha_cli_hint(cli, SAY_AT_QUOTA, (int)q->tenant_id.size, q->tenant_id.data, (int)q->destination.size,
                    q->destination.data, (long long)q->leases, (long long)q->quota);
  }
}

static trilha_status tell_limits(void *user, const trilha_destination_limits *row) {
  trilha_cli *cli = user;
  TRILHA_BUFFER_SCOPED line = {0};
  trilha_view_limits_line(&line, row, cli->portuguese);
  trilha_cli_hint(cli, "%s", "%s", trilha_buffer_text(&line).data);
  return line.failed;
}

typedef struct standing_rows {
  trilha_cli_rows rows;
  trilha_quota_holders quotas;
} standing_rows;

static trilha_status put_standing(void *user, const trilha_outbox_standing *s) {
  standing_rows *all = user;
  trilha_cli_rows *r = &all->rows;
  const int64_t numbers[] = {s->ready, s->waiting, s->held, s->leased, s->dead};
  r->count++;
  if (!r->cli->json) {
    trilha_cli_table_add(&r->table, s->destination);
    for (size_t i = 0; i < 5; i++) trilha_cli_table_add_number(&r->table, numbers[i]);
    trilha_cli_table_add(&r->table, s->head_at);
    trilha_cli_table_add(&r->table, s->held_because);
    return TRILHA_OK;
  }
  TRILHA_CLI_PUT_RECORD(r->cli, trilha_view_standing, s, &all->quotas);
  return TRILHA_OK;
}

static trilha_status standing(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                              trilha_error *error) {
  static const char *const headings[] = {"DESTINATION", "PENDING", "RETRYING", "HELD",
                                         "SENDING",     "DEAD",    "OLDEST",   "HELD_BECAUSE"};
  standing_rows all = {0};
  trilha_cli_rows_begin(&all.rows, cli, headings, sizeof headings / sizeof headings[0]);
  for (size_t i = 1; i <= 5; i++) all.rows.table.right[i] = true;
  trilha_status status = trilha_quota_holders_read(outbox, &all.quotas, error);
  if (status == TRILHA_OK) status = trilha_outbox_status(outbox, put_standing, &all, error);
  trilha_cli_rows_end(&all.rows, status, (trilha_cli_words){SAY_NO_DESTINATIONS});
  if (status == TRILHA_OK && !cli->json) {
    tell_quotas(cli, &all.quotas);
    (void)!trilha_inspect_limits(outbox, tell_limits, cli, NULL);
    trilha_cli_hint_backfills(cli, outbox);
    trilha_cli_hint_delayed(cli, outbox);
    trilha_cli_hint_refusals(cli, outbox);
    trilha_cli_hint_losses(cli, outbox);
    trilha_cli_hint_restore(cli, outbox);
    trilha_cli_hint_receiver(cli, NULL, outbox);
  }
  trilha_quota_holders_done(&all.quotas);
  return status;
}

typedef struct tenant_rows {
  trilha_cli_rows rows;
  int64_t rest; /* tenants that are not told */
} tenant_rows;

static trilha_status put_tenant(void *user, const trilha_outbox_gauge *gauge) {
  tenant_rows *all = user;
  trilha_cli_rows *r = &all->rows;
  if (trilha_text_is(gauge->name, "tenants_rest")) all->rest = gauge->value;
  if (!trilha_text_is(gauge->name, "tenant")) return TRILHA_OK;
  r->count++;
  if (!r->cli->json) {
    trilha_cli_table_add(&r->table, gauge->label);
    trilha_cli_table_add_number(&r->table, gauge->value);
    return TRILHA_OK;
  }
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_json_put_text(&json, "tenant_id", gauge->label);
  trilha_json_put_number(&json, "lanes", gauge->value);
  trilha_cli_put_members(r->cli, &json);
  return TRILHA_OK;
}

/* The largest first, as many as the gauges report. */
static trilha_status tenants(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  static const char *const headings[] = {"TENANT", "LANES"};
  tenant_rows all = {.rest = 0};
  trilha_cli_rows_begin(&all.rows, cli, headings, sizeof headings / sizeof headings[0]);
  all.rows.table.right[1] = true;
  trilha_status status = trilha_outbox_gauges(outbox, put_tenant, &all, error);
  trilha_cli_rows_end(&all.rows, status, (trilha_cli_words){SAY_NO_LANES});
  if (status == TRILHA_OK && !cli->json && all.rest > 0) trilha_cli_hint(cli, SAY_TENANTS_REST, (long long)all.rest);
  return status;
}

static int trilha_cli_run_outbox_status(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_with_outbox(cli, args, trilha_cli_has(args, "tenants") ? tenants : standing);
}

/* clang-format off */
static const trilha_cli_option outbox_status_options[] = {
    SCHEMA, {"tenants", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"count lanes by tenant instead, for the 100 largest", "contar as faixas por tenant, para os 100 maiores"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_status =
  {.noun = "outbox",
   .name = "status",
   .summary = {"count each destination's lanes by state", "contar as faixas de cada destino por estado"},
   .explains = {"Counts each destination's lanes that are pending, retrying, held, sending and dead, and shows the age of the oldest head. A lane is the queue of one aggregate's messages for one destination. Tenants that are at their quota are named.",
                "Conta as faixas de cada destino que estão pendentes, à espera de nova tentativa, retidas, em "
                "envio e bloqueadas por dead letter, e mostra a idade da mensagem mais antiga no início de "
                "uma faixa. Uma faixa (lane) é a fila das mensagens de um agregado para um destino. Indica "
                "também os tenants que atingiram a cota."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = outbox_status_options,
   .examples = {{"trilha outbox status --schema billing",
                 {"which destination is behind?", "qual destino está atrasado?"}}},
   .run = trilha_cli_run_outbox_status};
/* clang-format on */
