/* cli/consumer/consume: `trilha consume`: a durable consumer whose handler is any program; `trilha consumers list`. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/error.h"
#include "cli/consumer/delivery_messages.h"
#include "cli/consumer/delivery_options.h"
#include "cli/consumer/entry.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/core/stop.h"
#include "cli/kafka/settings.h"
#include "cli/service/supervisor.h"
#include "config/declared.h"
#include "view/kafka.h"
#include "view/log.h"

/* --- running ---------------------------------------------------------------------------------------------------- */

/* Only on a terminal: a service passes --from at every start. */
static void hint_at_existing_cursor(trilha_cli *cli, trilha *handle, const trilha_config_consumer *consumer) {
  trilha_consumer_states *states = NULL;
  if ((!consumer->from_start && consumer->from_sequence == 0) || !isatty(STDERR_FILENO)) return;
  if (trilha_consumers_list(handle, trilha_text_of(consumer->colony), &states, NULL) != TRILHA_OK) return;
  bool exists = false;
  for (size_t i = 0; i < states->count; i++)
    for (size_t t = 0; t < consumer->type_count; t++)
      exists = exists || (states->items[i].last_sequence > 0 && strcmp(consumer->types[t], states->items[i].tipo) == 0);
  trilha_consumer_states_free(states);
  if (exists)
    trilha_cli_hint(cli, "--from places only a new cursor, and this colony has one; `trilha consumers move` moves it",
                    "--from só posiciona um cursor novo, e esta colônia já tem um; `trilha consumers move` o move");
}

static int consume(trilha_cli *cli, const trilha_cli_args *args, const trilha_cli_consumer_entry *entry) {
  trilha_foreground foreground = {
      .once = trilha_cli_has(args, "once"), .cli = cli, .cli_lock = PTHREAD_MUTEX_INITIALIZER};
  trilha_plan plan = {.cli = cli, .foreground = &foreground, .kind = &trilha_part_kind_consumer};
  trilha_error error = {0};
  const int code = trilha_cli_open_with_kafka(cli, false, &foreground.log);
  if (code != TRILHA_EXIT_OK) return code;
  if (trilha_cli_has(args, "from")) hint_at_existing_cursor(cli, foreground.log, &entry->consumer);
  trilha_status status = trilha_cli_consumer_entry_guard(entry, foreground.log, &error);
  if (status == TRILHA_OK) status = trilha_plan_add(&plan, &(trilha_part_spec){.item = &entry->consumer}, &error);
  if (status == TRILHA_OK) status = trilha_supervisor_run(&plan, &error);
  trilha_plan_done(&plan);
  trilha_close(foreground.log);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

static int trilha_cli_run_consume(trilha_cli *cli, const trilha_cli_args *args) {
  trilha_cli_consumer_entry entry;
  int status = trilha_cli_consumer_entry_init(&entry, cli, args);
  if (status == TRILHA_EXIT_OK && entry.consumer.type_count == 0)
    status = trilha_cli_usage(cli, SAY_OPTION_MISSING, "type");
  if (status == TRILHA_EXIT_OK && entry.consumer.command == NULL) status = trilha_cli_usage(cli, SAY_COMMAND_MISSING);
  trilha_cli_stop_hold();
  if (status == TRILHA_EXIT_OK) status = consume(cli, args, &entry);
  trilha_cli_consumer_entry_done(&entry);
  return status;
}

/* --- who consumes ------------------------------------------------------------------------------------------------- */

static trilha_cli_words state_words(const char *state) {
  static const struct {
    const char *state;
    trilha_cli_words words;
  } known[] = {{"live", {SAY_STATE_LIVE}},
               {"catching-up", {SAY_STATE_CATCHING_UP}},
               {"behind", {SAY_STATE_BEHIND}},
               {"stopped", {SAY_STATE_STOPPED}},
               {"held", {SAY_STATE_HELD}},
               {"retrying", {"retrying", "tentando de novo"}},
               {"standby", {"standby", "aguardando"}},
               {"pausing", {"pausing", "pausando"}},
               {"paused", {"paused", "pausado"}},
               {"records-lost", {"records-lost", "registros-perdidos"}},
               {"unread", {"unread", "nunca-lida"}},
               {"blocked", {"blocked", "bloqueado"}},
               {"unknown", {"unknown", "desconhecido"}},
               {"cursor-lost", {SAY_STATE_LOST}},
               {"cursor-ahead", {SAY_STATE_AHEAD}},
               {"cursor-diverged", {SAY_STATE_DIVERGED}},
               {"subscription", {SAY_STATE_SUBSCRIPTION}}};
  for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
    if (strcmp(known[i].state, state) == 0) return known[i].words;
  return (trilha_cli_words){state, state};
}

static void add_concurrency(trilha_cli_table *table, const trilha_consumer_state *state) {
  char calls[48];
  (void)snprintf(calls, sizeof calls, "%lld/%lld", (long long)state->in_flight, (long long)state->concurrency);
  trilha_cli_table_add(table, trilha_text_of(state->concurrency == 0 ? NULL : calls));
  trilha_cli_table_add_if(table, state->oldest_unfinished != 0, state->oldest_unfinished);
}

static void states_table(trilha_cli *cli, const trilha_consumer_states *states) {
  static const char *const headings[] = {"COLONIA", "GRUPO",  "TIPO",      "CURSOR",    "LAG",   "LAG_S",
                                         "STATE",   "HOLDER", "RUNNING_S", "IN_FLIGHT", "OLDEST"};
  const trilha_consumer_state *held = NULL;
  bool any_concurrent = false;
  for (size_t i = 0; i < states->count; i++) any_concurrent |= states->items[i].concurrency != 0;
  const size_t columns = sizeof headings / sizeof headings[0] - (any_concurrent ? 0 : 2);
  trilha_cli_table table;
  trilha_cli_table_init(&table, headings, columns);
  table.right[3] = table.right[4] = table.right[5] = table.right[8] = table.right[9] = table.right[10] = true;
  for (size_t i = 0; i < states->count; i++) {
    const trilha_consumer_state *state = &states->items[i];
    trilha_cli_table_add(&table, trilha_text_of(state->colonia));
    trilha_cli_table_add(
        &table, state->grupo[0] == '\0' || state->is_subscription ? (trilha_text){0} : trilha_text_of(state->grupo));
    trilha_cli_table_add(&table, trilha_text_of(state->tipo));
    trilha_cli_table_add_if(&table, !state->is_subscription, state->last_sequence);
    trilha_cli_table_add_if(&table, state->lag_events >= 0, state->lag_events);
    trilha_cli_table_add_if(&table, state->lag_seconds >= 0, state->lag_seconds);
    if (strcmp(state->state, "held") == 0) held = state;
    trilha_cli_table_add(&table, trilha_text_of(trilha_cli_choose(cli, state_words(state->state))));
    trilha_cli_table_add(&table, trilha_text_of(state->holder));
    trilha_cli_table_add_if(&table, state->running_sequence != 0, state->running_seconds);
    if (any_concurrent) add_concurrency(&table, state);
  }
  trilha_cli_table_print(cli, &table);
  trilha_cli_table_done(&table);
  trilha_cli_flush(&cli->out);
  if (held != NULL && held->holder != NULL) trilha_cli_hint(cli, SAY_CONSUMERS_HELD);
  if (held != NULL && held->holder == NULL) trilha_cli_hint(cli, SAY_CONSUMERS_IN_COPY);
  const char *hinted = "";
  for (size_t i = 0; i < states->count; i++) {
    const trilha_consumer_state *state = &states->items[i];
    if (!state->needs_repair || strcmp(hinted, state->colonia) == 0) continue;
    hinted = state->colonia;
    trilha_cli_hint(cli, SAY_CURSORS_NEED_REPAIR, hinted);
  }
}

static int trilha_cli_run_consumers_list(trilha_cli *cli, const trilha_cli_args *args) {
  trilha *handle = NULL;
  trilha_consumer_states *states = NULL;
  trilha_error error = {0};
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  if (trilha_consumers_list(handle, trilha_cli_text(args, "colony"), &states, &error) != TRILHA_OK) {
    status = trilha_cli_fail(cli, &error);
  } else if (cli->json) {
    for (size_t i = 0; i < states->count; i++) TRILHA_CLI_PUT_RECORD(cli, trilha_view_consumer_at, states, i);
  } else if (states->count == 0) {
    trilha_cli_tell(cli, SAY_NO_CONSUMERS);
    trilha_cli_puts(&cli->out, "\n");
  } else {
    states_table(cli, states);
  }
  trilha_consumer_states_free(states);
  trilha_close(handle);
  return status;
}

/* clang-format off */
static const trilha_cli_option consume_options[] = {
    {"colony",
     'c',
     TRILHA_CLI_TEXT,
     false,
     0,
     "COLONY",
     {"the consumer's name, such as billing; it owns the cursors (required)", "o nome do consumidor, como billing; os cursores pertencem a ele (obrigatório)"}},
    {"type",
     't',
     TRILHA_CLI_TEXT,
     true,
     0,
     "TYPE",
     {"a type to consume (required with a handler); may be repeated",
      "um tipo a consumir (obrigatório com um handler); pode ser repetida"}},
    {"group",
     'g',
     TRILHA_CLI_TEXT,
     false,
     0,
     "NAME",
     {"run these types as a separate group, with its own lease", "executar estes tipos como um grupo separado, com lease próprio"}},
    HANDLER_OPTIONS,
    REQUIRE_FULL_OPTION,
    {"from",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "SEQUENCE|start|end",
     {"where a type without a cursor begins; default end: new events only",
      "onde começa um tipo sem cursor; padrão end: só eventos novos"}},
    {"batch",
     0,
     TRILHA_CLI_NUMBER,
     false,
     1,
     "N",
     {"events for each cursor commit; default 1", "eventos por gravação do cursor; padrão 1"}},
    {"once",
     0,
     TRILHA_CLI_FLAG,
     false,
     0,
     NULL,
     {"exit at the end of the log", "sair ao chegar ao fim do log"}},
    {"lease",
     0,
     TRILHA_CLI_NUMBER,
     false,
     1,
     "SECONDS",
     {"lease duration: how soon a standby takes over after a crash; default 15",
      "duração do lease: em quanto tempo outro processo assume após uma queda; padrão 15"}},
    {"concurrency", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"run N copies of CMD, each with one event at a time; order then holds per key",
      "executar N cópias de CMD, cada uma com um evento por vez; a ordem passa a valer por chave"}},
    {"order-by", 0, TRILHA_CLI_TEXT, false, 0, "KEY",
     {"the key of --concurrency: aggregate (default), correlacao_id, tenant_id, none, or a JSON Pointer into the payload",
      "a chave de --concurrency: aggregate (padrão), correlacao_id, tenant_id, none ou um JSON Pointer no payload"}},
    {"window", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"how many events the other keys may get ahead of a slow one; default 10000",
      "quantos eventos as outras chaves podem avançar à frente de uma chave lenta; padrão 10000"}},
    {"retry-attempts", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"call CMD up to N times for an event before it becomes a dead letter; 10 span about two minutes",
      "chamar CMD até N vezes para um evento antes que ele vire dead letter; 10 cobrem cerca de dois minutos"}},
    {"retry-delay-ms", 0, TRILHA_CLI_NUMBER, false, 1, "MS",
     {"wait after the first failure, doubled after each further one; default 500",
      "espera após a primeira falha, dobrada a cada nova falha; padrão 500"}},
    {"retry-max-delay-ms", 0, TRILHA_CLI_NUMBER, false, 1, "MS",
     {"longest wait between two attempts; default 30000", "maior espera entre duas tentativas; padrão 30000"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_consume =
  {.name = "consume",
   .summary = {"handle events with a program, durably", "tratar eventos com um programa, de forma durável"},
   .explains = {"Runs a durable consumer. Each event of the given types goes to CMD in log order, with its payload redacted (`redigido`), and with its sealed fields if the colony has a grant (trilha subject grant). A success advances the cursor; a failure becomes a dead letter (trilha dlq).\n\nCMD is started once. It reads one JSON event from each line and answers 'ok SEQUENCE' or 'error SEQUENCE TEXT'. Any other answer, an exit, or silence for --timeout fails the event, and CMD is restarted for the next one. With --each, CMD is started for every event instead.\n\nWith --retry-attempts, a failed event is retried with backoff first, and later events wait. The answer 'reject SEQUENCE TEXT', or exit status 65 with --each, makes the dead letter at once.\n\nWith --concurrency, several copies of CMD work at once. Events with the same key keep their order, and a slow or retried event delays only its own key. The cursor passes only finished events, so a crash repeats at most the --window.\n\nOne process of a colony (or of its --group) consumes at a time; others stand by. SIGTERM and Ctrl-C finish the running event and exit with 0. After a crash, the event or batch in flight may come again.",
                "Executa um consumidor durável. Cada evento dos tipos indicados vai para CMD na ordem do "
                "log, com o payload sem dados pessoais (`redigido`) e, se a colônia tiver permissão (trilha "
                "subject grant), com os campos selados. Um sucesso avança o cursor; uma falha vira dead "
                "letter (trilha dlq).\n\nCMD é iniciado uma vez. Ele lê um evento JSON por linha e responde "
                "'ok SEQUENCIA' ou 'error SEQUENCIA TEXTO'. Se responder outra coisa, terminar ou ficar em "
                "silêncio por --timeout, o evento falha e CMD é reiniciado para o próximo. Com --each, CMD é "
                "iniciado a cada evento.\n\nCom --retry-attempts, um evento que falha é antes tentado de novo, com backoff, e os "
                "seguintes esperam. A resposta 'reject SEQUENCIA TEXTO', ou o código de saída 65 com --each, gera a "
                "dead letter de imediato.\n\nCom --concurrency, várias cópias de CMD trabalham ao mesmo tempo. Eventos com a mesma chave "
                "mantêm a ordem, e um evento lento ou em nova tentativa atrasa só a sua chave. O cursor só passa por eventos "
                "concluídos, então uma queda repete no máximo a --window.\n\nSó um processo da colônia (ou do seu --group) consome por vez; "
                "os outros ficam em espera. SIGTERM e Ctrl-C concluem o evento em curso e saem com 0. Após "
                "uma queda, o evento ou lote em curso pode vir de novo."},
   .manual = "SEQUENCE is the event's sequence_number. A program that buffers its output must flush every answer. A "
             "program that fails the protocol gets SIGTERM, and SIGKILL two seconds later. Its standard error is "
             "passed on, and the end of it is kept in the dead letter. With --each, its standard output is passed on "
             "too.\n"
             "Without --exec or --shell, the colony runs as trilha.yaml declares it, and flags override that. With one, it "
             "keeps the declared require_full, timeout, lease and retries.\n"
             "--type may be given 64 times. --from never moves a cursor that exists. An event that waits for a retry "
             "or fails while the consumer stops is left to the next process. A second signal ends the consumer at "
             "once. A crash of the database or a power loss can repeat the events of the last 100 ms.\n"
             "A process that stands by first creates its missing cursors, and then logs consumer.standing_by. A "
             "process that has lost its lease can no longer write. A colony that is listed in kafka.consume.colonies "
             "reads from a consumer group instead of the log; all its processes then work at once, in order per key.\n"
             "The exit status is 0 after a clean stop or --once, also if events failed, and 1 if the program cannot be "
             "run or the store refuses.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING,
   .options = consume_options,
   .examples = {{"trilha consume --colony D-4 --type demanda.recebida --exec python3 handler.py",
                 {"a long-lived program that answers each event",
                  "um programa de longa duração que responde a cada evento"}},
                {"trilha consume --colony D-4 --type demanda.recebida --each --timeout 5 --exec ./handle",
                 {"a process for each event", "um processo para cada evento"}},
                {"trilha consume --colony D-4 --type demanda.recebida --concurrency 8 --each --shell 'jq -c .payload >> out.jsonl'",
                 {"a shell command, eight at once", "um comando de shell, oito ao mesmo tempo"}},
                {"trilha consume --colony D-4 --type demanda.recebida --from start --once --exec ./handler",
                 {"process the whole log once, then exit", "processar o log inteiro uma vez e sair"}}},
   .run = trilha_cli_run_consume};

static const trilha_cli_option consumers_options[] = {
    {"colony", 'c', TRILHA_CLI_TEXT, false, 0, "COLONY", {"only this colony", "só esta colônia"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_consumers_list =
  {.noun = "consumers",
   .name = "list",
   .summary = {"list cursors with their lag and lease holder", "listar os cursores, com atraso e dono do lease"},
   .explains = {"Lists every cursor of every durable consumer: its position, its lag in events (counted up "
                "to 10,000) and in seconds, its state, the process that holds its lease, and how long its "
                "handler has been running. A subscription appears only while one of its handler calls is "
                "slow.",
                "Lista cada cursor de cada consumidor durável: a posição, o atraso em eventos (contados até "
                "10.000) e em segundos, o estado, o processo que detém o lease e há quanto tempo o handler "
                "está rodando. Uma assinatura só aparece enquanto uma chamada do seu handler demora."},
   .manual = "A cursor that a process holds is live (no lag), catching-up (some lag), behind (1,000 events or 60 "
             "seconds), retrying (its event failed and waits for the backoff) or pausing. One that no process holds is "
             "stopped or paused. During a restore it is held. A standby waits for the previous reader of its type.\n"
             "A cursor needs repair if it is cursor-lost (its row or table was deleted), cursor-ahead (beyond the end "
             "of the log) or cursor-diverged (the log went back and has grown past it). A Kafka partition can be "
             "records-lost (deleted before they were read), blocked (the position does not fit the topic or cluster), "
             "unread (added, with records and no position) or unknown (the brokers did not answer).\n"
             "With --json, each line has colonia, grupo, tipo, last_sequence, lag_events, lag_seconds, state, holder, "
             "updated_at, feed (log or kafka), and topic and partition, which are null for the log. "
             "Where they apply, it also has resume_after, running_sequence, running_seconds, "
             "retry_sequence, retry_failures, retry_seconds, retry_error, cause, error_class, error_location, paused_at, paused_by and pause_reason. The lags are null "
             "where they cannot be known.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = consumers_options,
   .examples = {{"trilha consumers list", {"all of them", "todos"}},
                {"trilha consumers list --json | jq 'select(.lag_events > 0)'",
                 {"those that lag", "os que estão atrasados"}}},
   .run = trilha_cli_run_consumers_list};
/* clang-format on */
