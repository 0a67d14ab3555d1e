/* cli/doctor/doctor: `trilha doctor`. */
#include "cli/core/record.h"
#include "cli/doctor/installation.h"
#include "cli/doctor/self_test.h"
#include "cli/serve/serve_internal.h"
#include "cli/service/check.h"
#include "cli/service/connections.h"
#include "os/shell.h"

typedef struct report {
  trilha_cli *cli;
  const trilha_doctor_options *options;
  size_t counts[TRILHA_FINDING_PROBLEM + 1];
  bool has_fix;
} report;

static void on_finding(void *user, const trilha_finding *finding) {
  report *r = user;
  r->counts[finding->level]++;
  r->has_fix |= finding->fix != NULL;
  if (r->cli->json)
    TRILHA_CLI_PUT_RECORD(r->cli, trilha_doctor_view_finding, finding,
                          (trilha_finding_style){.causes = TRILHA_CAUSES_ALL});
  else if (r->cli->verbose || strcmp(finding->text, "ok") != 0)
    trilha_cli_put_finding(r->cli, finding, true);
  trilha_cli_flush(&r->cli->out); /* the next check may wait for a database */
}

static void report_configuration(report *r, const char *check, const char *subject, const trilha_error *problem) {
  TRILHA_BUFFER_SCOPED text, fix;
  trilha_buffer_init(&text, 0);
  trilha_buffer_init(&fix, 0);
  if (problem == NULL) {
    on_finding(r, &(trilha_finding){TRILHA_FINDING_OK, check, "installation", "ok", NULL});
    return;
  }
  trilha_buffer_add_format(&text, "%s: %s (%s)", subject, problem->text, problem->code);
  trilha_buffer_add_string(&fix, TRILHA_OS_EDITOR);
  trilha_doctor_add_word(&fix, trilha_text_of(r->cli->config_path == NULL ? "trilha.yaml" : r->cli->config_path));
  on_finding(r, &(trilha_finding){TRILHA_FINDING_PROBLEM, check, "installation", trilha_buffer_text(&text).data,
                                  trilha_buffer_text(&fix).data});
}

static void on_file(void *user, const char *subject, const char *path, const trilha_error *problem) {
  if (problem != NULL) report_configuration(user, path == NULL ? "configuration" : "files", subject, problem);
}

static void put_summary(trilha_cli *cli, const size_t *counts) {
  bool shown = cli->verbose || counts[TRILHA_FINDING_PROBLEM] + counts[TRILHA_FINDING_WARNING] > 0;
  if (shown) trilha_cli_puts(&cli->out, "\n");
  trilha_cli_tell(cli, "problems: %zu, warnings: %zu, skipped: %zu, passed: %zu\n",
                  "problemas: %zu, avisos: %zu, omitidas: %zu, aprovadas: %zu\n", counts[TRILHA_FINDING_PROBLEM],
                  counts[TRILHA_FINDING_WARNING], counts[TRILHA_FINDING_SKIPPED], counts[TRILHA_FINDING_OK]);
}

static int exit_status(const report *r, const trilha_cli_args *args) {
  size_t failing =
      r->counts[TRILHA_FINDING_PROBLEM] + (trilha_cli_has(args, "strict") ? r->counts[TRILHA_FINDING_WARNING] : 0);
  return failing > 0 ? TRILHA_EXIT_FAILED : TRILHA_EXIT_OK;
}

static int run_self_test(trilha_cli *cli, const trilha_cli_args *args) {
  report r = {.cli = cli};
  trilha_cli_self_test(on_finding, &r);
  if (!cli->json) put_summary(cli, r.counts);
  return exit_status(&r, args);
}

static int run_doctor(trilha_cli *cli, const trilha_cli_args *args) {
  if (trilha_cli_has(args, "self-test")) return run_self_test(cli, args);
  trilha_cli_installation in;
  report r = {.cli = cli, .options = &in.options};
  bool json = cli->json;
  cli->json = false; /* errors of the file go to standard error; standard output has only findings */
  int status = trilha_cli_installation_init(cli, args, &in);
  cli->json = json;
  if (status == TRILHA_EXIT_REFUSED) {
    const trilha_error invalid = {.code = "CONFIG_INVALID", .text = "see the errors above; nothing else was checked"};
    report_configuration(&r, "configuration", cli->config_path == NULL ? "environment" : cli->config_path, &invalid);
  } else if (status == TRILHA_EXIT_OK) {
    bool files = trilha_check_files(in.config, on_file, &r) == 0;
    if (files) report_configuration(&r, "files", NULL, NULL);
    if (files && trilha_check_parts(cli, in.config, (trilha_diagnostics){0}, on_file, &r) == 0)
      report_configuration(&r, "configuration", NULL, NULL);
    trilha_connection_budget budget;
    trilha_count_connections(cli, in.config, &budget);
    in.options.declared.pools = budget.pools;
    in.options.declared.pool_count = budget.count;
    in.options.declared.serves = budget.serves;
    in.options.visit = on_finding;
    in.options.user = &r;
    trilha_doctor_run(&in.options);
  }
  trilha_cli_installation_done(&in);
  if (status != TRILHA_EXIT_OK && status != TRILHA_EXIT_REFUSED) return status;
  if (!cli->json) put_summary(cli, r.counts);
  if (r.has_fix) trilha_cli_hint_at_store_variable(cli, &in);
  trilha_cli_hint_at_checked_store(cli);
  return exit_status(&r, args);
}

/* clang-format off */
static const trilha_cli_option doctor_options[] = {
    CONFIG_OPTION,
    {"source", 0, TRILHA_CLI_TEXT, false, 0, "NAME", {"check only this outbox", "verificar só este outbox"}},
    {"strict", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"exit with status 1 on a warning too", "sair com código 1 também em caso de aviso"}},
    {"old-transaction", 0, TRILHA_CLI_NUMBER, false, 0, "SECONDS",
     {"report a transaction from this age on; default 300", "relatar transações a partir desta idade; padrão 300"}},
    {"self-test", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"check only this machine: try locks, wake-ups, killed writers and files in a temporary folder below the current one",
      "verificar só esta máquina: testar bloqueios, avisos entre processos, escritores mortos e arquivos em uma pasta temporária dentro da atual"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_doctor =
  {.name = "doctor",
   .summary = {"check the whole installation, and say how to fix it", "verificar toda a instalação e dizer como corrigi-la"},
   .explains = {"Checks the configuration and its files, connections, versions, migrations, rights, counters, cursors, "
                "restores, workers, lanes, old transactions, disk and keys. It changes nothing. Each finding comes with "
                "a command that fixes it. The exit status is 1 if there is a problem. --verbose also lists the checks "
                "that passed.",
                "Verifica a configuração e seus arquivos, conexões, versões, migrações, permissões, "
                "contadores, cursores, restaurações, workers, faixas, transações antigas, disco e chaves. "
                "Não altera nada. Cada achado vem com um comando que o corrige. O código de saída é 1 se "
                "houver um problema. --verbose lista também as verificações aprovadas."},
   .manual = "It checks the event log and every source of the configuration, or without sources the outboxes in the "
             "store. On PostgreSQL, rights and aggregate counters are checked only for the owner. With --json, each "
             "line has level, subject, check, text and fix.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON | TRILHA_CLI_WHOLE_CONFIG,
   .options = doctor_options,
   .examples = {{"trilha doctor", {"after an installation, an upgrade or a restore", "após instalar, atualizar ou restaurar"}},
                {"trilha doctor --json | jq -r 'select(.level == \"problem\") | .fix'", {"only the commands", "só os comandos"}}},
   .run = run_doctor};
/* clang-format on */
