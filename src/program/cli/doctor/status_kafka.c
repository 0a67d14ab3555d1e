/* cli/doctor/status_kafka: the section of `trilha status` on the partitions that colonies consume. */
#include <stdlib.h>

#include "base/position_name.h"
#include "cli/doctor/status.h"
#include "view/kafka.h"

typedef struct partition {
  const trilha_consumer_state *state;
  const trilha_kafka_health *health;
} partition;

static int worst_first(const void *left, const void *right) {
  const partition *a = left, *b = right;
  if ((a->health->problem == NULL) != (b->health->problem == NULL)) return a->health->problem != NULL ? -1 : 1;
  if (a->state->lag_events != b->state->lag_events) return a->state->lag_events > b->state->lag_events ? -1 : 1;
  return a->state < b->state ? -1 : 1;
}

static void show(const trilha_cli_overview *o, const partition *partitions, size_t count) {
  static const char *const headings[] = {"COLONY", "TOPIC", "STATE", "PARTITION", "LAG", "OLDEST", "LOST", "WAITING"};
  if (o->json != NULL) {
    trilha_json_open_array(o->json, "kafka_partitions");
    for (size_t i = 0; i < count; i++)
      TRILHA_JSON_PUT_OBJECT(o->json, trilha_view_kafka_partition, partitions[i].state, partitions[i].health);
    trilha_json_close_array(o->json);
    return;
  }
  trilha_cli_table table;
  trilha_cli_overview_table(&table, headings, sizeof headings / sizeof headings[0], 3);
  for (size_t i = 0; i < count && i < TRILHA_STATUS_ROWS_MAX; i++) {
    const trilha_consumer_state *p = partitions[i].state;
    const trilha_position_name name = trilha_position_name_of(p->tipo);
    trilha_cli_table_add(&table, trilha_text_of(p->colonia));
    trilha_cli_table_add(&table, name.topic);
    trilha_cli_table_add(&table, trilha_text_of(p->state));
    trilha_cli_table_add_number(&table, name.partition);
    trilha_cli_table_add_number(&table, p->lag_events);
    trilha_cli_overview_age(&table, p->lag_events > 0 ? p->lag_seconds : -1);
    trilha_cli_table_add_number(&table, partitions[i].health->lost_records);
    trilha_cli_table_add_number(&table, partitions[i].health->waiting_records);
  }
  trilha_cli_overview_print(o->cli, &table, count);
}

void trilha_cli_overview_ask_brokers(trilha_cli_overview *o) {
  if (o->log == NULL) return;
  const char *settings = o->options->declared.kafka;
  if (settings != NULL) (void)!trilha_set_kafka(o->log, trilha_text_of(settings), NULL); /* faulty ones are a finding */
  if (trilha_kafka_partitions(o->log, (trilha_text){0}, 0, &o->partitions, NULL) != TRILHA_OK) o->partitions = NULL;
}

void trilha_cli_overview_kafka(const trilha_cli_overview *o) {
  const trilha_consumer_states *states = o->partitions;
  if (states == NULL) return;
  partition *partitions = states->count == 0 ? NULL : calloc(states->count, sizeof *partitions);
  if (partitions != NULL) {
    for (size_t i = 0; i < states->count; i++) partitions[i] = (partition){&states->items[i], states->items[i].kafka};
    qsort(partitions, states->count, sizeof *partitions, worst_first);
    show(o, partitions, states->count);
  }
  free(partitions);
}
