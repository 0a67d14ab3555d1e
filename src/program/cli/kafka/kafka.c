/* cli/kafka/kafka: `trilha kafka topics|forward|lag`. */
#include "view/kafka.h"

#include "base/position_name.h"
#include "cli/core/record.h"
#include "cli/core/stop.h"
#include "cli/kafka/settings.h"
#include "cli/serve/serve_internal.h"
#include "cli/service/supervisor.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

typedef struct topics {
  trilha_cli_rows rows;
  bool any_missing;
} topics;

static trilha_status put_topic(void *user, const trilha_kafka_topic *topic) {
  topics *t = user;
  t->rows.count++;
  t->any_missing |= topic->partitions == 0;
  if (t->rows.cli->json) {
    TRILHA_CLI_PUT_RECORD(t->rows.cli, trilha_view_kafka_topic, topic);
    return TRILHA_OK;
  }
  const int64_t numbers[] = {topic->partitions, topic->replicas, topic->insync_replicas, topic->min_insync_replicas,
                             topic->max_message_bytes};
  trilha_cli_table_add(&t->rows.table, trilha_text_of(topic->name));
  for (size_t i = 0; i < COUNT(numbers); i++) trilha_cli_table_add_if(&t->rows.table, numbers[i] != 0, numbers[i]);
  return TRILHA_OK;
}

static int run_topics(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const headings[] = {"TOPIC", "PARTITIONS", "REPLICAS", "IN_SYNC", "MIN_IN_SYNC", "MAX_BYTES"};
  TRILHA_BUFFER_SCOPED settings = {0};
  trilha_error error = {0};
  topics t = {.any_missing = false};
  const int code = trilha_cli_kafka_settings(cli, true, &settings);
  if (code != TRILHA_EXIT_OK) return code;
  trilha_cli_rows_begin(&t.rows, cli, headings, COUNT(headings));
  for (size_t i = 1; i < COUNT(headings); i++) t.rows.table.right[i] = true;
  const trilha_status status =
      trilha_kafka_topics(trilha_buffer_text(&settings), trilha_cli_has(args, "create"), put_topic, &t, &error);
  trilha_cli_rows_end(&t.rows, status, (trilha_cli_words){"no topics", "nenhum tópico"});
  trilha_cli_flush(&cli->out);
  if (t.any_missing)
    trilha_cli_hint(cli, "topics without partitions do not exist; --create creates them",
                    "os tópicos sem partições não existem; --create os cria");
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

static int run_forward(trilha_cli *cli, const trilha_cli_args *args) {
  trilha_foreground foreground = {.once = trilha_cli_has(args, "once")};
  trilha_plan plan = {.cli = cli, .foreground = &foreground, .kind = &trilha_part_kind_kafka};
  trilha_error error = {0};
  trilha_cli_stop_hold();
  const int code = trilha_cli_open_with_kafka(cli, true, &foreground.log);
  if (code != TRILHA_EXIT_OK) return code;
  trilha_cli_come_to_rest();
  trilha_status status = trilha_plan_add(&plan, &(trilha_part_spec){.name = "forward"}, &error);
  if (status == TRILHA_OK) status = trilha_supervisor_run(&plan, &error);
  trilha_plan_done(&plan);
  trilha_close(foreground.log);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

static void put_partition(trilha_cli_rows *r, const trilha_consumer_state *state, const trilha_kafka_health *health) {
  const trilha_position_name name = trilha_position_name_of(state->tipo);
  r->count++;
  if (r->cli->json) {
    TRILHA_CLI_PUT_RECORD(r->cli, trilha_view_kafka_partition, state, health);
    return;
  }
  const int64_t numbers[] = {name.partition, state->last_sequence, state->lag_events, state->lag_seconds};
  trilha_cli_table_add(&r->table, trilha_text_of(state->colonia));
  trilha_cli_table_add(&r->table, trilha_text_of(state->grupo[0] == '\0' ? NULL : state->grupo));
  trilha_cli_table_add(&r->table, name.topic);
  for (size_t i = 0; i < COUNT(numbers); i++) trilha_cli_table_add_number(&r->table, numbers[i]);
  trilha_cli_table_add(&r->table, trilha_text_of(state->holder));
  trilha_cli_table_add(&r->table, trilha_text_of(state->state));
  trilha_cli_table_add_number(&r->table, health->lost_records);
  trilha_cli_table_add_number(&r->table, health->waiting_records);
}

static int run_lag(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const headings[] = {"COLONIA", "GRUPO",  "TOPIC", "PARTITION", "OFFSET", "LAG",
                                         "LAG_S",   "HOLDER", "STATE", "LOST",      "WAITING"};
  trilha *handle = NULL;
  trilha_consumer_states *states = NULL;
  trilha_error error = {0};
  const char *stale = NULL;
  trilha_cli_rows r;
  const int code = trilha_cli_open_with_kafka(cli, true, &handle);
  if (code != TRILHA_EXIT_OK) return code;
  trilha_cli_rows_begin(&r, cli, headings, COUNT(headings));
  r.table.right[3] = r.table.right[4] = r.table.right[5] = r.table.right[6] = true;
  r.table.right[9] = r.table.right[10] = true;
  const trilha_status status = trilha_kafka_partitions(handle, trilha_cli_text(args, "colony"), 0, &states, &error);
  for (size_t i = 0; status == TRILHA_OK && i < states->count; i++) {
    const trilha_kafka_health *health = states->items[i].kafka;
    put_partition(&r, &states->items[i], health);
    if (stale == NULL) stale = health->check_error;
  }
  if (stale != NULL)
    trilha_cli_say(cli, "showing the lag as it was last stored: %s", "mostrando o último atraso gravado: %s", stale);
  trilha_cli_rows_end(&r, status,
                      (trilha_cli_words){"no colony of this store reads from Kafka yet",
                                         "nenhuma colônia deste armazenamento lê do Kafka ainda"});
  trilha_consumer_states_free(states);
  trilha_close(handle);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

/* clang-format off */
#define COLONY {"colony", 0, TRILHA_CLI_TEXT, false, 0, "COLONY", {"only this colony", "só esta colônia"}}

static const trilha_cli_option topics_options[] = {
    CONFIG_OPTION,
    {"create", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"create those that do not exist", "criar os que não existem"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_kafka_topics =
  {.noun = "kafka",
   .name = "topics",
   .summary = {"show or create the configured Kafka topics", "mostrar ou criar os tópicos Kafka configurados"},
   .explains = {"Shows each topic of the section kafka as the cluster has it. With --create, a missing one gets its declared partitions (default 12) and replicas (default: up to 3), and room for the largest event. An existing topic is never changed.",
                "Mostra cada tópico da seção kafka como o cluster o tem. Com --create, um que falta recebe as partições (padrão 12) e réplicas (padrão: até 3) declaradas, e espaço para o maior evento. Um tópico existente nunca é alterado."},
   .manual = "The Kafka commands need the package librdkafka1.",
   .operands = "",
   .shared = TRILHA_CLI_JSON,
   .options = topics_options,
   .examples = {{"trilha kafka topics --create", {"before the first start", "antes da primeira execução"}}},
   .run = run_topics};

static const trilha_cli_option forward_options[] = {
    CONFIG_OPTION,
    {"once", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"exit at the end of the log", "terminar no fim do log"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_kafka_forward =
  {.noun = "kafka",
   .name = "forward",
   .summary = {"copy events from the log to Kafka", "copiar eventos do log para o Kafka"},
   .explains = {"Sends the events of kafka.forward.types to their topics, as the durable consumer kafka-forwarder. Its cursors move only past what the broker acknowledged. One process forwards at a time; others stand by. 'trilha serve' does the same.",
                "Envia os eventos de kafka.forward.types aos seus tópicos, como o consumidor durável kafka-forwarder. Os seus cursores só avançam sobre o que o broker confirmou. Só um processo encaminha por vez; os outros ficam de prontidão. 'trilha serve' faz o mesmo."},
   .manual = "It waits while the cluster is unreachable. A topic that fails, or refuses an event, holds only its own "
             "types. It exits when an event is refused and no other topic is left to forward.",
   .operands = "",
   .shared = TRILHA_CLI_STORE,
   .options = forward_options,
   .examples = {{"trilha kafka forward --once", {"everything up to now", "tudo até agora"}}},
   .run = run_forward};

static const trilha_cli_option lag_options[] = {CONFIG_OPTION, COLONY, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_kafka_lag =
  {.noun = "kafka",
   .name = "lag",
   .summary = {"show the lag of each consumed partition", "mostrar o atraso de cada partição consumida"},
   .explains = {"Asks the cluster where each partition ends, and lists how many records and seconds this store's colonies are behind, with the process that holds the partition.",
                "Pergunta ao cluster onde cada partição termina, e lista quantos registros e segundos as colônias deste armazenamento estão atrasadas, com o processo que detém a partição."},
   .manual = "It also shows the records that are lost or waiting. 'trilha consumers move' changes a position.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = lag_options,
   .examples = {{"trilha kafka lag --colony D-4", {"one colony's partitions", "as partições de uma colônia"}}},
   .run = run_lag};
/* clang-format on */
