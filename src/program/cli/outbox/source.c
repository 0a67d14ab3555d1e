/* cli/outbox/source: `trilha source list|check`: the outboxes that the configuration registers, and whether each is as
 * it must be. */
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/sources.h"
#include "cli/serve/serve_internal.h"
#include "sources/source_check.h"
#include "sources/source_view.h"

/* Each source that the command line means. */
typedef void (*of_source)(void *user, const trilha_config_source *source);

static int for_sources(trilha_cli *cli, const trilha_cli_args *args, of_source each, void *user) {
  trilha_config *config = NULL;
  size_t count = 0;
  int status = trilha_cli_load_config(cli, args, &config);
  if (status != TRILHA_EXIT_OK) return status;
  const trilha_config_source *all = trilha_config_outboxes(config, &count);
  const char *name = args->operand_count > 0 ? args->operands[0] : NULL;
  const trilha_config_source *one = name == NULL ? NULL : trilha_config_outbox(config, trilha_text_of(name));
  if (name != NULL && one == NULL) status = trilha_cli_source_unknown(cli, name);
  for (size_t i = 0; status == TRILHA_EXIT_OK && i < count; i++)
    if (one == NULL || one == &all[i]) each(user, &all[i]);
  trilha_config_free(config);
  return status;
}

/* --- list -------------------------------------------------------------------------------------------------------- */

static void put_destinations(trilha_buffer *out, const trilha_config_source *s) {
  for (size_t i = 0; i < s->destination_count; i++) {
    if (i > 0) trilha_buffer_add_string(out, ", ");
    trilha_buffer_add_text(out, s->destinations[i]);
  }
}

static void put_source(void *user, const trilha_config_source *s) {
  trilha_cli_rows *r = user;
  TRILHA_BUFFER_SCOPED store, destinations;
  trilha_buffer_init(&store, 0);
  trilha_buffer_init(&destinations, 0);
  trilha_config_source_show(s, &store);
  put_destinations(&destinations, s);
  r->count++;
  if (r->cli->json) {
    TRILHA_CLI_PUT_RECORD(r->cli, trilha_view_source, s, trilha_buffer_text(&destinations));
    return;
  }
  trilha_cli_table_add(&r->table, s->name);
  trilha_cli_table_add(&r->table, trilha_buffer_text(&store));
  trilha_cli_table_add(&r->table, s->schema);
  trilha_cli_table_add(&r->table, s->destination_count == 0 ? (trilha_text){0} : trilha_buffer_text(&destinations));
  trilha_cli_table_add_number(&r->table, s->timeout_ms);
  trilha_cli_table_add_number(&r->table, s->lease_ms);
  if (s->counts_attempts)
    trilha_cli_table_add_number(&r->table, s->attempts);
  else
    trilha_cli_table_add(&r->table, TRILHA_TEXT("24h")); /* the time ends a message */
}

static int trilha_cli_run_source_list(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const headings[] = {"SOURCE",     "STORE",    "SCHEMA",  "DESTINATIONS",
                                         "TIMEOUT_MS", "LEASE_MS", "ATTEMPTS"};
  trilha_cli_rows r;
  trilha_cli_rows_begin(&r, cli, headings, sizeof headings / sizeof headings[0]);
  r.table.right[4] = r.table.right[5] = r.table.right[6] = true;
  int status = for_sources(cli, args, put_source, &r);
  trilha_cli_rows_end(&r, status == TRILHA_EXIT_OK ? TRILHA_OK : TRILHA_INVALID, (trilha_cli_words){SAY_NO_SOURCES});
  return status;
}

/* --- check ------------------------------------------------------------------------------------------------------- */

typedef struct checking {
  trilha_cli_rows rows;
  const trilha_config_source *source;
  bool all_fine;
} checking;

static void tell(void *user, const char *check, trilha_text text) {
  checking *c = user;
  trilha_cli *cli = c->rows.cli;
  bool fine = text.size == 0;
  c->rows.count++;
  if (!fine) c->all_fine = false;
  if (!cli->json) {
    trilha_cli_table_add(&c->rows.table, c->source->name);
    trilha_cli_table_add(&c->rows.table, trilha_text_of(check));
    trilha_cli_table_add(&c->rows.table, fine ? TRILHA_TEXT("ok") : TRILHA_TEXT("wrong"));
    trilha_cli_table_add(&c->rows.table, fine ? (trilha_text){0} : text);
    return;
  }
  TRILHA_CLI_PUT_RECORD(cli, trilha_view_finding, c->source->name, check, text);
}

static void check_source(void *user, const trilha_config_source *source) {
  checking *c = user;
  c->source = source;
  trilha_source_check_run(&(trilha_source_check){.source = source, .tell = tell, .user = c, .may_name_places = true});
}

static int trilha_cli_run_source_check(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const headings[] = {"SOURCE", "CHECK", "STATUS", "WHAT_TO_DO"};
  checking c = {.all_fine = true};
  trilha_cli_rows_begin(&c.rows, cli, headings, sizeof headings / sizeof headings[0]);
  c.rows.table.firm[3] = true;
  int status = for_sources(cli, args, check_source, &c);
  trilha_cli_rows_end(&c.rows, status == TRILHA_EXIT_OK ? TRILHA_OK : TRILHA_INVALID,
                      (trilha_cli_words){SAY_NO_SOURCES});
  return status != TRILHA_EXIT_OK || c.all_fine ? status : TRILHA_EXIT_FAILED;
}

/* clang-format off */
static const trilha_cli_option serve_options[] = {
    CONFIG_OPTION,
    {"dev",
     0,
     TRILHA_CLI_FLAG,
     false,
     0,
     NULL,
     {"for development: lists the error codes and their HTTP statuses at the start",
      "para desenvolver: lista no início os códigos de erro e seus status HTTP"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_source_list =
  {.noun = "source",
   .name = "list",
   .summary = {"list the outboxes that the configuration registers", "listar os outboxes que a configuração registra"},
   .explains = {"Lists the entries of 'sources' in the configuration, with their timeouts. Passwords are not shown.",
                "Lista as entradas de 'sources' na configuração com seus prazos. Senhas não são mostradas."},
   .operands = "[SOURCE]",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_max = 1,
   .shared = TRILHA_CLI_JSON,
   .options = serve_options,
   .examples = {{"trilha source list --config /etc/trilha/trilha.yaml", {"what is registered", "o que está registrado"}}},
   .run = trilha_cli_run_source_list};

const trilha_cli_verb trilha_cli_verb_source_check =
  {.noun = "source",
   .name = "check",
   .summary = {"check the registered outboxes", "verificar os outboxes registrados"},
   .explains = {"Checks each entry of 'sources', or one: its timeouts and retention periods, the connection, the outbox's version, this role's duties, stray table privileges, and each destination's route. Each finding says how to fix it. The exit status is 1 if something is wrong.",
                "Verifica cada entrada de 'sources', ou uma delas: tempos limite e prazos de retenção, a "
                "conexão, a versão do outbox, as funções deste papel, privilégios indevidos nas tabelas e a "
                "rota de cada destino. Cada achado diz como corrigi-lo. O código de saída é 1 se algo "
                "estiver errado."},
   .operands = "[SOURCE]",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_max = 1,
   .shared = TRILHA_CLI_JSON,
   .options = serve_options,
   .examples = {{"trilha source check billing --config /etc/trilha/trilha.yaml", {"before workers start", "antes de os workers começarem"}}},
   .run = trilha_cli_run_source_check};
/* clang-format on */
