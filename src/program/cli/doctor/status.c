/* cli/doctor/status: `trilha status`: its sections, its tables' form and its closing findings. */
#include "cli/doctor/status.h"

#include <stdio.h>

#include "cli/core/absent.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/serve/serve_internal.h"

enum { SCREEN_COLUMNS = 100, FINDINGS_SHOWN = 3, MINUTE_S = 60, HOUR_S = 3600, DAY_S = 86400, AGE_SIZE = 24 };

void trilha_cli_overview_table(trilha_cli_table *table, const char *const *headings, size_t columns,
                               size_t text_columns) {
  trilha_cli_table_init(table, headings, columns);
  for (size_t i = 0; i < columns; i++) table->right[i] = table->firm[i] = i >= text_columns;
}

void trilha_cli_overview_age(trilha_cli_table *table, int64_t seconds) {
  static const struct {
    int64_t seconds;
    char unit;
  } units[] = {{DAY_S, 'd'}, {HOUR_S, 'h'}, {MINUTE_S, 'm'}, {1, 's'}};
  char age[AGE_SIZE];
  size_t i = 0;
  while (units[i].seconds > 1 && seconds < 2 * units[i].seconds) i++;
  snprintf(age, sizeof age, "%lld%c", (long long)(seconds / units[i].seconds), units[i].unit);
  trilha_cli_table_add(table, trilha_text_of(seconds < 0 ? NULL : age));
}

void trilha_cli_overview_print(trilha_cli *cli, trilha_cli_table *table, size_t rows) {
  bool terminal = cli->out.terminal;
  cli->out.terminal = true; /* a table is cut to the width only on a terminal */
  if (rows > 0) {
    trilha_cli_puts(&cli->out, "\n");
    trilha_cli_table_print(cli, table);
  }
  cli->out.terminal = terminal;
  if (rows > TRILHA_STATUS_ROWS_MAX)
    trilha_cli_tell(cli, "and %zu more\n", "e mais %zu\n", rows - TRILHA_STATUS_ROWS_MAX);
  trilha_cli_table_done(table);
}

enum { OF_PROBLEM, OF_UNKNOWN, OF_WORK, OF_SETUP, RANKS };

/* A warning with a kind is about a consumer, a destination or the service, and comes before the server's settings. */
static int rank_of(const trilha_finding *finding) {
  if (finding->level == TRILHA_FINDING_PROBLEM) return OF_PROBLEM;
  return finding->about.is_unknown ? OF_UNKNOWN : finding->about.kind != NULL ? OF_WORK : OF_SETUP;
}

/* A failed message and a missing outbox come with their commands. Other fixes are left to `trilha doctor`. */
static void put_finding(const trilha_cli_overview *o, trilha_finding finding) {
  const bool of_message = finding.about.message_id.data != NULL;
  TRILHA_BUFFER_SCOPED error = {0};
  if (of_message && o->reveal_reason.data != NULL) trilha_cli_overview_reveal(o, &finding.about, &error);
  if (error.size > 0) finding.about.cause = trilha_buffer_text(&error);
  trilha_cli_put_finding(o->cli, &finding, of_message || trilha_finding_is(&finding, "not_installed"));
}

/* An unused database passes every check, and is probably not the one that the reader means. */
static void put_all_clear(const trilha_cli_overview *o) {
  if (!*o->is_used)
    trilha_cli_tell(o->cli, "Nothing to check: this database has no events, and no outbox with a route.\n",
                    "Nada a verificar: este banco não tem eventos nem outbox com rota.\n");
  else if (trilha_cli_uses_default_store(o->cli))
    trilha_cli_tell(o->cli, "Nothing is stuck in trilha.db.\n", "Nada está travado em trilha.db.\n");
  else
    trilha_cli_tell(o->cli, "Nothing is stuck.\n", "Nada está travado.\n");
}

static void put_findings(const trilha_cli_overview *o, const trilha_picture *picture) {
  trilha_cli *cli = o->cli;
  const trilha_tally *t = &picture->tally;
  const trilha_finding *finding;
  /* Each has its own limit: while the application is stopped for a fix, every destination has a finding too. */
  size_t messages_shown = 0, others_shown = 0;
  for (int rank = 0; rank < RANKS; rank++)
    for (size_t i = 0; (finding = trilha_picture_at(picture, i)) != NULL; i++) {
      size_t *shown = finding->about.message_id.data != NULL ? &messages_shown : &others_shown;
      if (rank_of(finding) != rank || *shown == FINDINGS_SHOWN) continue;
      put_finding(o, *finding);
      (*shown)++;
    }
  if (t->problems == 0 && t->unknown > 0)
    trilha_cli_tell(cli, "Cannot tell whether anything is stuck; checks that could not run: %lld.\n",
                    "Não é possível saber se há algo travado; verificações que não puderam ser feitas: %lld.\n",
                    (long long)t->unknown);
  if (t->problems + t->warnings > 0)
    trilha_cli_tell(cli, "problems: %lld, warnings: %lld. `trilha doctor` says how to fix them.\n",
                    "problemas: %lld, avisos: %lld. `trilha doctor` diz como corrigi-los.\n", (long long)t->problems,
                    (long long)t->warnings);
  else if (t->unknown == 0)
    put_all_clear(o);
}

static void overview_findings(const trilha_cli_overview *o) {
  trilha_picture picture = {0};
  trilha_doctor_options options = *o->options;
  options.quick = true;
  options.visit = trilha_picture_add;
  options.user = &picture;
  trilha_doctor_run(&options);
  if (o->json != NULL) {
    trilha_picture_view(o->json, &picture, (trilha_finding_style){.causes = TRILHA_CAUSES_ALL});
  } else {
    trilha_cli_puts(&o->cli->out, "\n");
    put_findings(o, &picture);
  }
  if (trilha_picture_at(&picture, 0) != NULL) trilha_cli_hint_at_store_variable(o->cli, o->installation);
  trilha_picture_done(&picture);
}

static void (*const sections[])(const trilha_cli_overview *overview) = {
    trilha_cli_overview_log,       trilha_cli_overview_kafka, trilha_cli_overview_outboxes,
    trilha_cli_overview_instances, overview_findings,
};

static int run_status(trilha_cli *cli, const trilha_cli_args *args) {
  const bool reveals = trilha_cli_has(args, "errors");
  bool is_used = false;
  if (reveals && cli->json) return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "errors", "json");
  trilha_cli_installation in;
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  int status = trilha_cli_installation_init(cli, args, &in);
  trilha_cli_overview overview = {
      .cli = cli, .options = &in.options, .installation = &in, .json = cli->json ? &json : NULL, .is_used = &is_used};
  if (reveals)
    overview.reveal_reason =
        trilha_cli_has(args, "reason") ? trilha_cli_text(args, "reason") : TRILHA_TEXT("status --errors");
  trilha_error error = {0};
  if (!cli->out.terminal || cli->width > SCREEN_COLUMNS) cli->width = SCREEN_COLUMNS;
  if (status == TRILHA_EXIT_OK) {
    const trilha_options log = {.store_url = in.options.store_url, .lock_timeout_ms = TRILHA_DOCTOR_LOCK_TIMEOUT_MS};
    if (trilha_doctor_expects_log(&in.options) && trilha_open(&log, &overview.log, &error) != TRILHA_OK)
      status = TRILHA_EXIT_UNAVAILABLE;
    trilha_cli_overview_ask_brokers(&overview);
    trilha_json_open(&json);
    for (size_t i = 0; i < sizeof sections / sizeof sections[0]; i++) sections[i](&overview);
    trilha_json_close(&json);
    if (cli->json) trilha_cli_put_record(cli, &json);
    trilha_cli_hint_at_checked_store(cli);
  }
  trilha_consumer_states_free(overview.partitions);
  trilha_close(overview.log);
  trilha_cli_installation_done(&in);
  return status;
}

/* clang-format off */
static const trilha_cli_option status_options[] = {
    CONFIG_OPTION,
    {"source", 0, TRILHA_CLI_TEXT, false, 0, "NAME", {"show only this outbox", "mostrar só este outbox"}},
    {"errors", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"show the errors of failed messages, which can quote a payload; audited", "mostrar os erros das mensagens que falharam, que podem citar um payload; auditado"}},
    {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT", {"with --errors: the reason, for the audit trail", "com --errors: o motivo, para a trilha de auditoria"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_status =
  {.name = "status",
   .summary = {"the whole installation on one screen", "toda a instalação em uma tela"},
   .explains = {"Shows the end of the log, each colony's lag and dead letters, each destination's backlog and lanes, "
                "and what is stuck. BACKLOG counts messages, and the last five columns count lanes. The worst rows "
                "come first; --json has all of them. The exit status is 4 if the log cannot be opened, and otherwise "
                "0: use 'trilha doctor' in scripts.",
                "Mostra o fim do log, o atraso e as dead letters de cada colônia, o backlog e as faixas de "
                "cada destino, e o que está travado. A_ENTREGAR conta mensagens, e as cinco últimas colunas "
                "contam faixas. As piores linhas vêm primeiro; --json traz todas. O código de saída é 4 se o "
                "log não puder ser aberto, e 0 nos demais casos: use 'trilha doctor' em scripts."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_WHOLE_CONFIG,
   .options = status_options,
   .examples = {{"trilha status", {"is anything stuck?", "há algo travado?"}},
                {"trilha status --errors", {"why does a message fail?", "por que uma mensagem falha?"}}},
   .run = run_status};
/* clang-format on */
