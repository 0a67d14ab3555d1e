/* cli/consumer/pause: `trilha consumers pause`, `resume` and `move`. */
#include "trilha/pause.h"
#include "base/position_name.h"
#include "cli/consumer/delivery_messages.h"
#include "cli/core/messages.h"
#include "cli/kafka/settings.h"
#include "cli/outbox/operation.h"

/* clang-format off */
#define SAY_PAUSED ": paused; a running consumer stops after its current event\n", ": pausada; um consumidor em execução para após o evento atual\n"
#define SAY_RESUMED ": resumed\n", ": retomada\n"
#define SAY_ALREADY_PAUSED ": already paused\n", ": já estava pausada\n"
#define SAY_NOT_PAUSED ": was not paused\n", ": não estava pausada\n"
#define SAY_RETIRED "retired cursors: %lld. Each that a process still declares starts again, and gets the events since it stopped\n", \
                    "cursores aposentados: %lld. Cada um que um processo ainda declare volta a executar, e recebe os eventos desde que parou\n"
#define SAY_MOVE_COUNTS "; events skipped: %lld, delivered again: %lld\n", "; eventos pulados: %lld, entregues de novo: %lld\n"
/* clang-format on */

static void print_pause(trilha_cli_operation *o) {
  const trilha_cli_words texts[2][2] = {{{SAY_NOT_PAUSED}, {SAY_RESUMED}}, {{SAY_ALREADY_PAUSED}, {SAY_PAUSED}}};
  const trilha_cli_words text = texts[trilha_cli_result(o, "paused")][trilha_cli_result(o, "changed")];
  trilha_cli_put_safe(&o->cli->out, o->call.in.colonia);
  trilha_cli_puts(&o->cli->out, trilha_cli_choose(o->cli, text));
  if (trilha_cli_result(o, "retired") > 0) trilha_cli_tell(o->cli, SAY_RETIRED, trilha_cli_result(o, "retired"));
}

static int run_pause(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_operate(&(trilha_cli_operation){cli, print_pause}, args, "pauseConsumer");
}

static int run_resume(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_operate(&(trilha_cli_operation){cli, print_pause}, args, "resumeConsumer");
}

static void print_move(trilha_cli_operation *o) {
  trilha_cli *cli = o->cli;
  const long long from = trilha_cli_result(o, "previous_sequence"), to = trilha_cli_result(o, "last_sequence");
  trilha_cli_put_safe(&cli->out, o->call.in.tipo);
  if (cli->dry_run)
    trilha_cli_tell(cli, SAY_CURSOR_WOULD_MOVE, from, to);
  else
    trilha_cli_tell(cli, SAY_CURSOR_MOVED, from, to);
  trilha_cli_tell(cli, SAY_MOVE_COUNTS, trilha_cli_result(o, "skipped"), trilha_cli_result(o, "repeated"));
  const trilha_json_value *ids = trilha_json_member(o->result, "dismissed_ids");
  if (ids == NULL) return;
  trilha_cli_tell(cli, "These include events that an operator dismissed: %lld (dead letter",
                  "Entre eles há eventos que um operador dispensou: %lld (dead letter",
                  trilha_cli_result(o, "dismissed"));
  for (size_t i = 1; i <= ids->size; i++)
    trilha_cli_putf(&cli->out, "%s %.*s", i == 1 ? "" : ",", (int)ids[i].size, ids[i].u.text);
  trilha_cli_puts(&cli->out, trilha_cli_result(o, "dismissed") > ids->size ? ", ...)\n" : ")\n");
}

/* An event type may begin with "kafka:" too. Its cursor is meant, unless a group is given. Returns an exit status. */
static int names_partitions(trilha_cli *cli, const trilha_cli_args *args, bool *ret_in_kafka) {
  const trilha_text colony = trilha_cli_text(args, "colony"), type = trilha_cli_text(args, "type");
  *ret_in_kafka = trilha_position_name_parse(type).feed == TRILHA_FEED_KAFKA;
  if (!*ret_in_kafka || trilha_cli_has(args, "group")) return TRILHA_EXIT_OK;
  trilha *handle = NULL;
  trilha_cursor_preview preview = {0};
  const int exit_status = trilha_cli_open(cli, &handle);
  if (exit_status != TRILHA_EXIT_OK) return exit_status;
  *ret_in_kafka = trilha_consumer_preview_cursor(handle, colony, type, 0, &preview, NULL) != TRILHA_OK;
  trilha_close(handle);
  return TRILHA_EXIT_OK;
}

static int run_move(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const required[] = {"colony", "type", "after", "reason"};
  for (size_t i = 0; i < sizeof required / sizeof required[0] - cli->dry_run; i++)
    if (trilha_cli_text(args, required[i]).size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, required[i]);
  bool in_kafka = false;
  int exit_status = names_partitions(cli, args, &in_kafka);
  if (exit_status != TRILHA_EXIT_OK) return exit_status;
  if (in_kafka) return trilha_cli_move_partitions(cli, args);
  if (trilha_cli_has(args, "group"))
    return trilha_cli_usage(cli, "--group applies only to a type of the form kafka:TOPIC/PARTITION",
                            "--group vale só para um tipo da forma kafka:TÓPICO/PARTIÇÃO");
  const char *position = trilha_cli_value(args, "after");
  int64_t after = 0;
  if (strcmp(position, "end") != 0 && strcmp(position, "start") != 0 &&
      (!trilha_cli_whole_number(position, &after) || after < 0))
    return trilha_cli_usage(cli, SAY_AFTER_INVALID, position);
  return trilha_cli_operate(&(trilha_cli_operation){cli, print_move}, args, "setCursor");
}

/* clang-format off */
#define COLONY_AND_REASON \
    {"colony", 'c', TRILHA_CLI_TEXT, false, 0, "COLONY", {"the colony (required)", "a colônia (obrigatório)"}}, \
    {"reason", 0, TRILHA_CLI_TEXT, false, 0, "TEXT", {"the reason, for the audit trail (required)", "o motivo, para a trilha de auditoria (obrigatório)"}}

static const trilha_cli_option pause_options[] = {COLONY_AND_REASON, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_consumers_pause =
  {.noun = "consumers",
   .name = "pause",
   .summary = {"pause a colony's durable consumers", "pausar os consumidores duráveis de uma colônia"},
   .explains = {"Each running consumer of the colony finishes its current event, stores its cursor and waits. The pause lasts through restarts "
                "until `trilha consumers resume`, and is audited.",
                "Cada consumidor em execução da colônia termina o evento atual, grava o cursor e espera. A pausa sobrevive a reinícios até "
                "`trilha consumers resume`, e é auditada."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = pause_options,
   .examples = {{"trilha consumers pause --colony D-4 --reason 'database maintenance'", {"before maintenance", "antes de uma manutenção"}}},
   .run = run_pause};

const trilha_cli_verb trilha_cli_verb_consumers_resume =
  {.noun = "consumers",
   .name = "resume",
   .summary = {"resume a colony's paused consumers", "retomar os consumidores pausados de uma colônia"},
   .explains = {"The colony's running consumers continue from their cursors within seconds. It is audited.",
                "Os consumidores em execução da colônia continuam dos seus cursores em segundos. É auditado."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = pause_options,
   .examples = {{"trilha consumers resume --colony D-4 --reason 'maintenance is over'", {"after maintenance", "depois da manutenção"}}},
   .run = run_resume};

static const trilha_cli_option move_options[] = {
    COLONY_AND_REASON,
    {"type", 't', TRILHA_CLI_TEXT, false, 0, "TYPE", {"the type whose cursor to move, or kafka:TOPIC[/PARTITION] (required)", "o tipo cujo cursor mover, ou kafka:TÓPICO[/PARTIÇÃO] (obrigatório)"}},
    {"group", 0, TRILHA_CLI_TEXT, false, 0, "GROUP", {"in Kafka, the colony's group, if it has several", "no Kafka, o grupo da colônia, se ela tiver vários"}},
    {"after", 'a', TRILHA_CLI_TEXT, false, 0, "SEQUENCE|start|end", {"resume after this event; in Kafka, at this offset or time, current to go on after a stop, or forget to remove the position (required)", "retomar após este evento; no Kafka, neste offset ou instante, current para continuar após uma parada, ou forget para remover a posição (obrigatório)"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_consumers_move =
  {.noun = "consumers",
   .name = "move",
   .summary = {"move a cursor back or forward", "mover um cursor para trás ou para a frente"},
   .explains = {"Moves one cursor, and shows how many events that skips or delivers again, counted up to 100,000. A running consumer continues from "
                "the new position. It is audited.",
                "Move um cursor e mostra quantos eventos isso pula ou entrega de novo, contados até 100.000. Um consumidor em execução continua da "
                "nova posição. É auditado."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = move_options,
   .examples = {{"trilha consumers move --colony D-4 --type demanda.recebida --after end --dry-run", {"count what would be skipped", "contar o que seria pulado"}},
                {"trilha consumers move --colony D-4 --type kafka:demandas --after 2h --reason replay", {"read the last two hours again", "ler as duas últimas horas de novo"}}},
   .run = run_move};
/* clang-format on */
