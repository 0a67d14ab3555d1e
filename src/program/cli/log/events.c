/* cli/log/events: `trilha events list|show|trace`. */
#include "cli/core/cli_internal.h"
#include "cli/core/messages.h"
#include "cli/core/newest.h"
#include "cli/log/search.h"
#include "cli/log/type_filter.h"

static trilha_events_filter filter_of(const trilha_cli_args *args) {
  return (trilha_events_filter){
      .tipo = trilha_cli_text(args, "type"),
      .origem = trilha_cli_text(args, "origin"),
      .correlacao_id = trilha_cli_text(args, "correlation-id"),
      .timestamp_inicio = trilha_cli_text(args, "from"),
      .timestamp_fim = trilha_cli_text(args, "to"),
      .sequence_inicio = trilha_cli_number(args, "from-sequence", 0),
      .sequence_fim = trilha_cli_number(args, "to-sequence", 0),
      .limite = trilha_cli_number(args, "limit", 0),
      .deslocamento = trilha_cli_number(args, "offset", 0),
  };
}

static int trilha_cli_run_events_list(trilha_cli *cli, const trilha_cli_args *args) {
  trilha *handle = NULL;
  trilha_events_page *page = NULL;
  trilha_error error = {0};
  trilha_events_filter filter = filter_of(args);
  const char *keyring = cli->keyring;
  cli->keyring = NULL; /* only a search of a hashed field reads it */
  if (trilha_cli_is_search(args)) return trilha_cli_search(cli, args, keyring);
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  trilha_status listed = trilha_cli_has(args, "newest-first") ? trilha_cli_newest_events(handle, filter, &page, &error)
                                                              : trilha_events_query(handle, &filter, &page, &error);
  if (listed == TRILHA_OK) {
    trilha_cli_show_page(cli, page);
    if (page->total == 0) trilha_cli_warn_of_unknown_types(cli, handle, args);
    trilha_events_page_free(page);
  } else {
    status = trilha_cli_fail(cli, &error);
  }
  trilha_close(handle);
  return status;
}

static int trilha_cli_run_events_show(trilha_cli *cli, const trilha_cli_args *args) {
  trilha *handle = NULL;
  trilha_event *event = NULL;
  trilha_error error = {0};
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  if (trilha_event_get(handle, trilha_text_of(args->operands[0]), &event, &error) != TRILHA_OK) {
    status = trilha_cli_fail(cli, &error);
  } else if (cli->json) {
    status = trilha_cli_put_event_json(cli, event);
    trilha_cli_puts(&cli->out, "\n");
  } else {
    trilha_cli_show_event(cli, event);
  }
  trilha_event_free(event);
  trilha_close(handle);
  return status;
}

static int trilha_cli_run_events_trace(trilha_cli *cli, const trilha_cli_args *args) {
  trilha *handle = NULL;
  trilha_events_page *page = NULL;
  trilha_error error = {0};
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  if (trilha_events_trace(handle, trilha_text_of(args->operands[0]), &page, &error) == TRILHA_OK) {
    trilha_cli_show_page(cli, page);
    trilha_events_page_free(page);
  } else {
    status = trilha_cli_fail(cli, &error);
  }
  trilha_close(handle);
  return status;
}

/* clang-format off */
static const trilha_cli_option list_options[] = {
    {"type", 't', TRILHA_CLI_TEXT, false, 0, "TYPE", {"only this type", "só este tipo"}},
    {"origin", 'o', TRILHA_CLI_TEXT, false, 0, "ORIGIN", {"only from this colony", "só desta colônia"}},
    {"correlation-id", 0, TRILHA_CLI_TEXT, false, 0, "UUID", {"only of this correlation", "só desta correlação"}},
    {"from",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "TIME",
     {"happened at or after: a date (midnight UTC), a time with Z or offset, or a duration ago such as 1h",
      "aconteceu em ou depois de: data (meia-noite UTC), hora com Z ou deslocamento, ou duração atrás, como 1h"}},
    {"to", 0, TRILHA_CLI_TEXT, false, 0, "TIME", {"happened at or before", "aconteceu em ou antes de"}},
    {"from-sequence",
     0,
     TRILHA_CLI_NUMBER,
     false,
     1,
     "N",
     {"from this sequence number on", "a partir deste número de sequência"}},
    {"to-sequence",
     0,
     TRILHA_CLI_NUMBER,
     false,
     1,
     "N",
     {"up to this sequence number", "até este número de sequência"}},
    NEWEST_FIRST,
    {"limit",
     'l',
     TRILHA_CLI_NUMBER,
     false,
     1,
     "N",
     {"maximum number of rows; default 100, at most 500", "máximo de linhas; padrão 100, no máximo 500"}},
    {"offset", 0, TRILHA_CLI_NUMBER, false, 0, "N", {"rows to skip", "linhas a pular"}},
    TRILHA_CLI_SEARCH_OPTIONS,
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_events_list =
  {.noun = "events",
   .name = "list",
   .summary = {"search the log", "pesquisar o log"},
   .explains = {"Lists events by sequence number. Filters combine with AND; both ends of a range belong to it. With "
                "--json: one object {linhas, total, limite, deslocamento}; with --where it has linhas and proximo, the value for --after, and no total.",
                "Lista eventos pelo número de sequência. Os filtros se combinam com E; as duas pontas de um "
                "intervalo fazem parte dele. Com --json: um objeto {linhas, total, limite, deslocamento}; com --where ele tem linhas e proximo, o valor para --after, e nenhum total."},
   .manual = "--where may be repeated, and does not go with --offset. In an array any item may match. 42 matches the "
             "number and the string; in double quotes it matches only the string. A search of a hashed field needs the "
             "keyring, and is audited and rate-limited. At the time limit the command prints the matches so far and "
             "exits with 4. 'trilha log index' makes searches fast on PostgreSQL. With --json, a search also prints "
             "index, hashed, timed_out and notice.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON,
   .options = list_options,
   .examples = {{"trilha events list --type demanda.recebida --limit 10",
                 {"the first ten of a type", "os dez primeiros de um tipo"}},
                {"trilha events list --from 2026-06-15T00:00:00-03:00 --to 2026-06-15T23:59:59-03:00",
                 {"one day", "um dia"}},
                {"trilha events list --where demanda_id=42 --where endereco.cidade=Recife",
                 {"by values in the payload", "por valores do payload"}},
                {"trilha events list --json | jq -r '.linhas[].event_id'", {"for a program", "para um programa"}}},
   .run = trilha_cli_run_events_list};

const trilha_cli_verb trilha_cli_verb_events_show =
  {.noun = "events",
   .name = "show",
   .summary = {"show one event", "um evento, por inteiro"},
   .explains = {"Shows the event with this id as it is stored: the payload is what redaction left of it.",
                "Mostra o evento com este id como está gravado: o payload é o que a redação deixou dele."},
   .operands = "EVENT_ID",
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .examples = {{"trilha events show a1b2c3d4-e5f6-7890-abcd-ef1234567890", {"by its id", "pelo id"}}},
   .run = trilha_cli_run_events_show};

const trilha_cli_verb trilha_cli_verb_events_trace =
  {.noun = "events",
   .name = "trace",
   .summary = {"all events of one correlation", "todos os eventos de uma correlação"},
   .explains = {"Shows the events that carry this correlation id, by sequence number, at most 500.",
                "Mostra os eventos com este id de correlação, pelo número de sequência, no máximo 500."},
   .operands = "CORRELATION_ID",
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .examples = {{"trilha events trace a1b2c3d4-e5f6-7890-abcd-ef1234567890",
                 {"follow one request through the system", "o que foi feito de uma demanda"}}},
   .run = trilha_cli_run_events_trace};
/* clang-format on */
