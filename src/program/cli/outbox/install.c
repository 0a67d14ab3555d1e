/* cli/outbox/install: `trilha outbox install` and `grant`. */
#include <string.h>

#include "base/store_url.h"
#include "cli/core/messages.h"
#include "cli/core/sqlite_warning.h"
#include "cli/log/scripts.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "trilha/setup.h"

static void on_migration(void *user, const char *name, const char *what) {
  trilha_cli_migrations *report = user;
  trilha_cli *cli = report->cli;
  /* Somebody who upgrades and forgets --store would otherwise take a second, empty outbox for the old one. */
  if (!cli->json && cli->store_url == NULL && strcmp(name, "20261130030000_outbox") == 0 &&
      strcmp(what, "applied") == 0)
    trilha_cli_tell(cli, "a new outbox in trilha.db; to upgrade one in another database, pass --store\n",
                    "um outbox novo em trilha.db; para atualizar um de outro banco, use --store\n");
  trilha_cli_report_migration(report, name, what);
}

static int install(trilha_cli *cli, const trilha_cli_args *args) {
  trilha_outbox_options options = trilha_cli_outbox_options(cli, args);
  options.lock_timeout_ms = trilha_cli_migration_wait_ms(args);
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  trilha_cli_migrations report = {.cli = cli};
  if (options.schema == NULL) trilha_cli_hint_at_outboxes(cli, args);
  trilha_status status = trilha_outbox_open(&options, &outbox, &error);
  if (status == TRILHA_OK) status = trilha_outbox_install(outbox, cli->dry_run, on_migration, &report, &error);
  trilha_cli_print_migration_counts(&report);
  if (status == TRILHA_OK) trilha_cli_warn_of_sqlite_bug(cli);
  trilha_outbox_close(outbox);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

static int print_sql(trilha_cli *cli, const trilha_cli_args *args) {
  char *sql = NULL;
  trilha_error error = {0};
  bool postgres =
      cli->store_url != NULL && (strncmp(cli->store_url, "postgres", 8) == 0 ||
                                 trilha_store_url_kind(trilha_text_of(cli->store_url)) == TRILHA_STORE_KIND_POSTGRES);
  const trilha_script_options options = {
      .store_url = postgres ? "postgresql:" : "sqlite:", .schema = trilha_cli_value(args, "schema"), .outbox = true};
  if (trilha_migration_script(&options, &sql, &error) != TRILHA_OK) return trilha_cli_fail(cli, &error);
  trilha_cli_puts(&cli->out, sql);
  trilha_free(sql);
  return TRILHA_EXIT_OK;
}

static int trilha_cli_run_outbox_install(trilha_cli *cli, const trilha_cli_args *args) {
  trilha_cli_apply_max_pause(args);
  if (trilha_cli_wants_scripts(args)) return trilha_cli_run_scripts(cli, args, true);
  return trilha_cli_has(args, "print-sql") ? print_sql(cli, args) : install(cli, args);
}

static trilha_status grant(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  const char *role = args->operands[0], *duty = trilha_cli_value(args, "duty");
  const trilha_outbox_options place = trilha_cli_outbox_options(cli, args);
  /* Only an SQLite outbox can lack a schema. It needs a name here, so that it is refused as an outbox and not as a log.
   */
  const trilha_duty_options change = {place.url, place.schema != NULL ? place.schema : "main", role, duty,
                                      &place.diagnostics};
  const trilha_status status = trilha_grant(&change, error);
  if (status != TRILHA_OK) return status;
  trilha_cli_tell(cli, SAY_OUTBOX_GRANTED, role, duty);
  trilha_cli_puts(&cli->out, "\n");
  return TRILHA_OK;
}

static int trilha_cli_run_outbox_grant(trilha_cli *cli, const trilha_cli_args *args) {
  if (!trilha_cli_has(args, "duty")) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "duty");
  return trilha_cli_with_outbox(cli, args, grant);
}

/* clang-format off */
static const trilha_cli_option outbox_install_options[] = {
    SCHEMA,
    {"print-sql", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"print the SQL instead, for the producer's own migrations", "mostrar o SQL em vez disso, para as migrações do próprio produtor"}},
    TRILHA_CLI_SCRIPT_OPTIONS,
    TRILHA_CLI_MIGRATION_WAIT,
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_install =
  {.noun = "outbox",
   .name = "install",
   .summary = {"create or upgrade a producer's outbox and inbox", "criar ou atualizar outbox e inbox de um produtor"},
   .explains = {"Creates the tables, and on PostgreSQL the functions, in the producer's own schema, in one "
                "transaction. It is safe to run again. --store names the producer's database, which needs no "
                "event log.",
                "Cria as tabelas, e no PostgreSQL as funções, no schema do próprio produtor, em uma "
                "transação. Pode ser repetido com segurança. --store indica o banco do produtor, que não "
                "precisa ter um log de eventos."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = outbox_install_options,
   .examples = {{"trilha outbox install --store postgresql://billing@localhost/app --schema billing",
                 {"in the schema billing", "no schema billing"}},
                {"trilha outbox install --store postgresql: --schema billing --print-sql > outbox.sql",
                 {"for billing's own migrations", "para as migrações do próprio billing"}}},
   .run = trilha_cli_run_outbox_install};

static const trilha_cli_option outbox_grant_options[] = {
    SCHEMA,
    {"duty", 0, TRILHA_CLI_TEXT, false, 0, "DUTY",
     {"producer, relay, consumer, operator or reader (required)",
      "producer, relay, consumer, operator ou reader (obrigatório)"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_grant =
  {.noun = "outbox",
   .name = "grant",
   .summary = {"grant a database role a duty in the outbox", "conceder a um papel do banco uma função no outbox"},
   .explains = {"PostgreSQL: grants ROLE the privileges of one duty. A producer enqueues. A relay delivers, and cannot enqueue. A consumer accepts messages into the inbox. An operator inspects, retries and discards. A reader only inspects. No duty gives direct access to a table with data.",
                "PostgreSQL: concede a ROLE os privilégios de uma função. Um producer enfileira. Um relay "
                "entrega e não pode enfileirar. Um consumer aceita mensagens no inbox. Um operator "
                "inspeciona, repete e descarta. Um reader só inspeciona. Nenhuma função dá acesso direto a uma tabela com dados."},
   .operands = "ROLE",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = outbox_grant_options,
   .examples = {{"trilha outbox grant billing_app --store postgresql://owner@localhost/app --schema billing --duty producer",
                 {"let the application enqueue", "permitir que a aplicação enfileire"}}},
   .run = trilha_cli_run_outbox_grant};
/* clang-format on */
