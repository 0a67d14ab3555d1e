/* cli/outbox/worker_list: who delivers an outbox, and asking one of them to drain. */
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/operation.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "trilha/relay.h"
#include "view/outbox.h"

static trilha_status put_worker(void *user, const trilha_outbox_worker *w) {
  trilha_cli_rows *r = user;
  r->count++;
  if (r->cli->json) {
    TRILHA_CLI_PUT_RECORD(r->cli, trilha_view_worker, w);
    return TRILHA_OK;
  }
  trilha_cli_table_add(&r->table, w->worker);
  trilha_cli_table_add(&r->table, w->status);
  trilha_cli_table_add(&r->table, w->destinations);
  trilha_cli_table_add_number(&r->table, w->leases);
  trilha_cli_table_add(&r->table, w->started_at);
  trilha_cli_table_add(&r->table, w->seen_at);
  trilha_cli_table_add(&r->table, w->drain_user);
  trilha_cli_table_add(&r->table, w->drain_reason);
  return TRILHA_OK;
}

static trilha_status list(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  static const char *const headings[] = {"WORKER",  "STATUS", "DESTINATIONS", "LEASES",
                                         "STARTED", "SEEN",   "DRAINED_BY",   "REASON"};
  trilha_cli_rows r;
  trilha_cli_rows_begin(&r, cli, headings, sizeof headings / sizeof headings[0]);
  r.table.firm[0] = r.table.right[3] = r.table.spare[6] = r.table.spare[7] = true;
  trilha_status status = trilha_outbox_workers(outbox, put_worker, &r, error);
  trilha_cli_rows_end(&r, status, (trilha_cli_words){SAY_NO_WORKERS});
  return status;
}

static trilha_status put_handler(void *user, const trilha_declared_handler *h) {
  trilha_cli_rows *r = user;
  r->count++;
  if (r->cli->json) {
    TRILHA_CLI_PUT_RECORD(r->cli, trilha_view_declared_handler, h);
    return TRILHA_OK;
  }
  trilha_cli_table_add(&r->table, h->name);
  trilha_cli_table_add(&r->table, h->type_pattern);
  trilha_cli_table_add(&r->table, h->is_retired ? TRILHA_TEXT("(retired)") : h->destination);
  trilha_cli_table_add(&r->table, h->place);
  trilha_cli_table_add(&r->table, h->workers);
  return TRILHA_OK;
}

static trilha_status list_handlers(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                                   trilha_error *error) {
  static const char *const headings[] = {"HANDLER", "TYPE", "DESTINATION", "PLACE", "WORKERS"};
  trilha_cli_rows r;
  trilha_cli_rows_begin(&r, cli, headings, sizeof headings / sizeof headings[0]);
  r.table.firm[0] = r.table.firm[1] = true;
  const trilha_status status = trilha_inspect_declared_handlers(outbox, put_handler, &r, error);
  trilha_cli_rows_end(&r, status, (trilha_cli_words){SAY_NO_DECLARED_HANDLERS});
  return status;
}

static int trilha_cli_run_worker_list(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_with_outbox(cli, args, trilha_cli_has(args, "handlers") ? list_handlers : list);
}

static void print_drain(trilha_cli_operation *o) {
  trilha_cli_tell(o->cli, SAY_DRAIN_ASKED, o->call.in.worker.data, TRILHA_RELAY_BEAT_MS / 1000);
  trilha_cli_puts(&o->cli->out, "\n");
}

static int trilha_cli_run_worker_drain(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_operate(&(trilha_cli_operation){cli, print_drain, .operand = "worker"}, args, "drainWorker");
}

/* clang-format off */
static const trilha_cli_option worker_list_options[] = {
    SCHEMA,
    {"handlers", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"list each handler, and the running workers that declare it", "listar cada handler e os workers em execução que o declaram"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_worker_list =
  {.noun = "worker",
   .name = "list",
   .summary = {"list an outbox's workers", "listar os workers de um outbox"},
   .explains = {"Lists the outbox's workers with their start time, last heartbeat, destinations and leases. A worker sends a heartbeat every 5 seconds. A silent one has died or lost the database, and its leases expire by themselves.",
                "Lista os workers do outbox com horário de início, último heartbeat, destinos e leases. Um "
                "worker envia um heartbeat a cada 5 segundos. Um worker silencioso morreu ou perdeu o acesso "
                "ao banco, e seus leases expiram sozinhos."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = worker_list_options,
   .examples = {{"trilha worker list --schema billing", {"since when, and with how many leases", "desde quando, e com quantos leases"}}},
   .run = trilha_cli_run_worker_list};

static const trilha_cli_option worker_drain_options[] = {SCHEMA, REASON, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_worker_drain =
  {.noun = "worker",
   .name = "drain",
   .summary = {"ask a worker to finish its lanes and exit", "pedir a um worker que conclua suas faixas e saia"},
   .explains = {"Asks a worker on any machine to claim no more lanes, finish its current ones and exit. It notices within 5 seconds. It works again after its application restarts, or after `trilha serve --reload`. User and reason are audited.",
                "Pede a um worker, em qualquer máquina, que não pegue mais faixas, conclua as atuais e saia. "
                "Ele recebe o pedido em até 5 segundos. Volta a trabalhar quando sua aplicação reinicia, ou após `trilha serve --reload`. Usuário e motivo são auditados."},
   .operands = "WORKER",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = worker_drain_options,
   .examples = {{"trilha worker drain app1:4711:0badcafe --schema billing --reason 'new release'",
                 {"before shutting its machine down", "antes de desligar a máquina"}}},
   .run = trilha_cli_run_worker_drain};
/* clang-format on */
