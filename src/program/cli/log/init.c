/* cli/log/init: `trilha init`: the store's schema, created or upgraded. */
#include "base/store_url.h"
#include "cli/core/cli_internal.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/core/sqlite_warning.h"
#include "cli/log/scripts.h"
#include "cli/log/starter.h"
#include "trilha/setup.h"

static const struct {
  const char *what;
  trilha_cli_words words, counted;
} outcomes[TRILHA_CLI_MIGRATION_OUTCOMES] = {
    {"present", {SAY_MIGRATION_PRESENT}, {"migrations already there", "migrações já presentes"}},
    {"adopted", {SAY_MIGRATION_ADOPTED}, {"migrations compared and adopted", "migrações comparadas e adotadas"}},
    {"applied", {SAY_MIGRATION_APPLIED}, {"migrations applied", "migrações aplicadas"}},
    {"pending", {SAY_MIGRATION_PENDING}, {"migrations that would be applied", "migrações que seriam aplicadas"}}};

void trilha_cli_report_migration(void *user, const char *name, const char *what) {
  trilha_cli_migrations *report = user;
  trilha_cli *cli = report->cli;
  size_t i = 0;
  while (i < TRILHA_CLI_MIGRATION_OUTCOMES && strcmp(outcomes[i].what, what) != 0) i++;
  const bool known = i < TRILHA_CLI_MIGRATION_OUTCOMES;
  if (cli->json) {
    TRILHA_BUFFER_SCOPED json = {0};
    trilha_json_put_string(&json, "migration", name);
    trilha_json_put_string(&json, "what", what);
    trilha_cli_put_members(cli, &json);
  } else if (known && cli->out.terminal && !cli->verbose) {
    report->counts[i]++;
  } else {
    trilha_cli_putf(&cli->out, "%s: %s\n", name, known ? trilha_cli_choose(cli, outcomes[i].words) : what);
  }
}

void trilha_cli_print_migration_counts(const trilha_cli_migrations *report) {
  for (size_t i = 0; i < TRILHA_CLI_MIGRATION_OUTCOMES; i++) {
    if (report->counts[i] == 0) continue;
    trilha_cli_putf(&report->cli->out, "%s: %d\n", trilha_cli_choose(report->cli, outcomes[i].counted),
                    report->counts[i]);
  }
}

static bool is_postgres(const char *url) {
  return url != NULL && trilha_store_url_kind(trilha_text_of(url)) == TRILHA_STORE_KIND_POSTGRES;
}

static int print_sql(trilha_cli *cli) {
  char *sql = NULL;
  trilha_error error = {0};
  const trilha_script_options options = {.store_url = is_postgres(cli->store_url) ? "postgresql:" : "sqlite:",
                                         .set_wal = true};
  if (trilha_migration_script(&options, &sql, &error) != TRILHA_OK) return trilha_cli_fail(cli, &error);
  trilha_cli_puts(&cli->out, sql);
  trilha_free(sql);
  return TRILHA_EXIT_OK;
}

static int trilha_cli_run_init(trilha_cli *cli, const trilha_cli_args *args) {
  trilha_options options = trilha_cli_options(cli);
  trilha_error error = {0};
  if (trilha_cli_has(args, "nestjs") || trilha_cli_has(args, "nestjs-outbox"))
    return trilha_cli_write_starter(cli, args);
  trilha_cli_apply_max_pause(args);
  if (trilha_cli_wants_scripts(args)) return trilha_cli_run_scripts(cli, args, false);
  if (trilha_cli_has(args, "print-sql")) return print_sql(cli);
  options.lock_timeout_ms = trilha_cli_migration_wait_ms(args);
  trilha_cli_migrations report = {.cli = cli};
  const trilha_status status = trilha_migrate(&options, cli->dry_run, trilha_cli_report_migration, &report, &error);
  trilha_cli_print_migration_counts(&report);
  if (status != TRILHA_OK) return trilha_cli_fail(cli, &error);
  trilha_cli_warn_of_sqlite_bug(cli);
  return trilha_cli_has(args, "dev") && !cli->dry_run ? trilha_cli_fill_for_development(cli) : TRILHA_EXIT_OK;
}

/* clang-format off */
static const trilha_cli_option init_options[] = {
    {"print-sql",
     0,
     TRILHA_CLI_FLAG,
     false,
     0,
     NULL,
     {"print the SQL of all migrations instead of running them",
      "mostrar o SQL de todas as migrações em vez de executá-las"}},
    TRILHA_CLI_SCRIPT_OPTIONS,
    TRILHA_CLI_MIGRATION_WAIT,
    {"dev",
     0,
     TRILHA_CLI_FLAG,
     false,
     0,
     NULL,
     {"also create a key, the demanda.* types and three sample events, for development",
      "criar também uma chave, os tipos demanda.* e três eventos de exemplo, para desenvolvimento"}},
    {"nestjs-outbox", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"instead write a module with a message and its handlers into a NestJS application",
      "em vez disso, escrever um módulo com uma mensagem e seus handlers em uma aplicação NestJS"}},
    {"nestjs", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"instead write a keyring, a first type and a module into a NestJS application",
      "em vez disso, escrever um chaveiro, um primeiro tipo e um módulo em uma aplicação NestJS"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_init =
  {.name = "init",
   .summary = {"create or upgrade the store", "criar ou atualizar o armazenamento"},
   .explains = {"Creates Trilha's tables, or upgrades them to this version: each migration runs once, under "
                "a lock. On PostgreSQL it also repairs the privileges on Trilha's objects. It is safe to run "
                "again.",
                "Cria as tabelas da Trilha, ou as atualiza para esta versão: cada migração roda uma vez, sob "
                "um lock. No PostgreSQL também repara os privilégios sobre os objetos da Trilha. Pode ser "
                "repetido com segurança."},
   .manual = "Each migration is reported as applied, already there, or compared and adopted, which means that another "
             "tool made the same tables. A terminal gets only the counts, unless you pass --verbose. "
             "With --json, each line has migration and what: applied, present, adopted or "
             "pending. A store that a newer Trilha made is refused.\n"
             "On PostgreSQL, each run by the owner compares the privileges with the duties that 'trilha grant' "
             "recorded, and reports its repairs on standard error; --verbose shows each statement. The script of "
             "--print-sql skips the migrations that a database already has. The files of --write-sql have no "
             "transaction control, and are numbered after those in the folder.\n"
             "--dev writes the keyring trilha.keyring unless one is given. Running it again changes nothing.\n"
             "--nestjs-outbox and --nestjs overwrite no file, and leave the store to the application's first start.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = init_options,
   .examples = {{"trilha init",
                 {"a new SQLite file trilha.db in this folder", "um novo arquivo SQLite trilha.db nesta pasta"}},
                {"trilha init --store postgresql://app@localhost/app",
                 {"tables, roles and grants in a PostgreSQL database",
                  "tabelas, papéis e permissões em um banco PostgreSQL"}},
                {"trilha init --store postgresql: --print-sql > trilha.sql",
                 {"the SQL, for those who review it before it runs", "o SQL, para quem o revisa antes de rodar"}},
                {"trilha init --store postgresql: --write-sql migrations",
                 {"one file per migration, for your migration tool",
                  "um arquivo por migração, para a sua ferramenta de migração"}}},
   .run = trilha_cli_run_init};
/* clang-format on */
