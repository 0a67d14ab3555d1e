/* cli/doctor/status_kafka: the section of `trilha status` on the partitions that colonies consume. */
#include <stdlib.h>

#include "cli/doctor/status.h"
#include "view/kafka.h"

static int worst_first(const void *left, const void *right) {
  const trilha_consumer_state *a = left, *b = right;
  if (a->lag_events != b->lag_events) return a->lag_events > b->lag_events ? -1 : 1;
  const int colonies = strcmp(a->colonia, b->colonia);
  return colonies != 0 ? colonies : strcmp(a->tipo, b->tipo);
}

static void show(const trilha_cli_overview *o, const trilha_consumer_state *partitions, size_t count) {
  static const char *const headings[] = {"COLONY", "TOPIC", "STATE", "PARTITION", "LAG", "OLDEST"};
  if (o->json != NULL) {
    trilha_view_name(o->json, "kafka_partitions");
    trilha_buffer_add_char(o->json, '[');
    for (size_t i = 0; i < count; i++) TRILHA_VIEW_OBJECT(o->json, trilha_view_kafka_partition, &partitions[i]);
    trilha_buffer_add_char(o->json, ']');
    return;
  }
  trilha_cli_table table;
  trilha_cli_overview_table(&table, headings, sizeof headings / sizeof headings[0], 3);
  for (const trilha_consumer_state *p = partitions; p < partitions + count && p < partitions + TRILHA_STATUS_ROWS_MAX;
       p++) {
    trilha_text topic = {0};
    int64_t number = 0;
    trilha_view_kafka_split(p, &topic, &number);
    trilha_cli_table_add(&table, trilha_text_of(p->colonia));
    trilha_cli_table_add(&table, topic);
    trilha_cli_table_add(&table, trilha_text_of(p->state));
    trilha_cli_table_add_number(&table, number);
    trilha_cli_table_add_number(&table, p->lag_events);
    trilha_cli_overview_age(&table, p->lag_events > 0 ? p->lag_seconds : -1);
  }
  trilha_cli_overview_print(o->cli, &table, count);
}

void trilha_cli_overview_kafka(const trilha_cli_overview *o) {
  trilha_consumer_states *states = NULL;
  if (o->log == NULL || trilha_consumers_list(o->log, (trilha_text){0}, &states, NULL) != TRILHA_OK) return;
  trilha_consumer_state *partitions = calloc(states->count + 1, sizeof *partitions);
  size_t count = 0;
  for (size_t i = 0; partitions != NULL && i < states->count; i++) {
    trilha_text topic;
    int64_t number = 0;
    if (trilha_view_kafka_split(&states->items[i], &topic, &number)) partitions[count++] = states->items[i];
  }
  if (count > 0) {
    qsort(partitions, count, sizeof *partitions, worst_first);
    show(o, partitions, count);
  }
  free(partitions);
  trilha_consumer_states_free(states);
}
