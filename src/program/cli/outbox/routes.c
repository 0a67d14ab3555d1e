/* cli/outbox/routes: `trilha outbox route` and `routes`. */
#include <string.h>

#include "cli/core/messages.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"

typedef struct removed_route {
  trilha_cli *cli;
  const char *destination;
} removed_route;

static trilha_status warn_of_lanes(void *user, const trilha_outbox_standing *s) {
  const removed_route *route = user;
  int64_t lanes = s->ready + s->waiting + s->held + s->leased + s->dead;
  if (lanes > 0 && trilha_text_is(s->destination, route->destination))
    trilha_cli_say(route->cli, SAY_ROUTE_LEAVES_LANES, (long long)lanes, route->destination);
  return TRILHA_OK;
}

static trilha_status route(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  const char *pattern = args->operands[0], *destination = args->operands[1];
  bool remove = trilha_cli_has(args, "remove");
  trilha_status status =
      remove ? trilha_outbox_route_remove(outbox, trilha_text_of(pattern), trilha_text_of(destination), error)
             : trilha_outbox_route_add(outbox, trilha_text_of(pattern), trilha_text_of(destination), error);
  if (status != TRILHA_OK) return status;
  if (remove)
    trilha_cli_tell(cli, SAY_ROUTE_REMOVED, pattern, destination);
  else
    trilha_cli_tell(cli, SAY_ROUTE_ADDED, pattern, destination);
  trilha_cli_puts(&cli->out, "\n");
  removed_route removed = {cli, destination};
  const bool counts_lanes = remove && trilha_outbox_check_schema(outbox, NULL) == TRILHA_OK;
  return counts_lanes ? trilha_outbox_status(outbox, warn_of_lanes, &removed, error) : TRILHA_OK;
}

static int trilha_cli_run_outbox_route(trilha_cli *cli, const trilha_cli_args *args) {
  if (!trilha_cli_has(args, "from")) return trilha_cli_with_outbox(cli, args, route);
  if (trilha_cli_has(args, "remove"))
    return trilha_cli_usage(cli, "give either --from or --remove", "informe --from ou --remove, não ambos");
  return trilha_cli_with_outbox(cli, args, trilha_cli_route_from);
}

static trilha_status put_route(void *user, trilha_text pattern, trilha_text destination) {
  static const char *const members[] = {"type_pattern", "destination"};
  const trilha_text texts[] = {pattern, destination};
  trilha_cli_rows_put(user, members, texts, 2);
  return TRILHA_OK;
}

static trilha_status routes(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  static const char *const headings[] = {"TYPE", "DESTINATION"};
  trilha_cli_rows r;
  trilha_cli_rows_begin(&r, cli, headings, 2);
  trilha_status status = trilha_outbox_routes(outbox, put_route, &r, error);
  trilha_cli_rows_end(&r, status, (trilha_cli_words){SAY_NO_ROUTES});
  return status;
}

static int trilha_cli_run_outbox_routes(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_with_outbox(cli, args, routes);
}

/* clang-format off */
static const trilha_cli_option outbox_route_options[] = {
    SCHEMA, {"remove", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"remove the route", "remover a rota"}},
    {"from", 0, TRILHA_CLI_TEXT, false, 0, "start|TIME",
     {"also give a new destination the stored messages: all, or those enqueued from this time on",
      "dar também a um destino novo as mensagens armazenadas: todas, ou as enfileiradas a partir deste horário"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_route =
  {.noun = "outbox",
   .name = "route",
   .summary = {"route message types to a destination", "rotear tipos de mensagem para um destino"},
   .explains = {"PATTERN is a type, a prefix followed by *, or *. Enqueueing a type without a route fails. Messages that are already in the outbox keep their destinations, unless --from adds one to which nothing was sent yet. It gets each aggregate's messages in order, and no other destination gets them again.",
                "PATTERN é um tipo, um prefixo seguido de *, ou *. Enfileirar um tipo sem rota falha. As "
                "mensagens que já estão no outbox mantêm seus destinos, salvo se --from acrescentar um ao qual "
                "nada foi enviado ainda. Ele recebe em ordem as mensagens de cada agregado, e nenhum outro destino as "
                "recebe de novo."},
   .manual = "With --from the command waits until the stored messages are queued. If it is interrupted, any running "
             "worker does the rest. Until then nothing is sent to the destination, and no message is purged.",
   .operands = "PATTERN DESTINATION",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 2,
   .operands_max = 2,
   .shared = TRILHA_CLI_STORE,
   .options = outbox_route_options,
   .examples = {{"trilha outbox route 'invoice.*' erp --schema billing",
                 {"all types of invoices to erp", "todos os tipos de faturas para erp"}},
                {"trilha outbox route 'invoice.*' search --from start --schema billing",
                 {"a new destination, which also gets the stored invoices", "um destino novo, que recebe também as faturas armazenadas"}}},
   .run = trilha_cli_run_outbox_route};

static const trilha_cli_option outbox_schema_options[] = {SCHEMA, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_routes =
  {.noun = "outbox",
   .name = "routes",
   .summary = {"list the routes", "listar as rotas"},
   .explains = {"Lists which types go to which destination.", "Lista quais tipos vão para qual destino."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = outbox_schema_options,
   .examples = {{"trilha outbox routes --schema billing",
                 {"where does each type go?", "para onde vai cada tipo?"}}},
   .run = trilha_cli_run_outbox_routes};
/* clang-format on */
