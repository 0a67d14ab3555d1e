/* view/kafka: JSON members of a topic, a consumed partition and a set-aside record. */
#include "view/kafka.h"

#include <stdlib.h>

static void number_or_null(trilha_buffer *out, const char *name, int64_t number) {
  if (number == 0)
    trilha_view_string(out, name, NULL);
  else
    trilha_view_number(out, name, number);
}

void trilha_view_kafka_topic(trilha_buffer *out, const trilha_kafka_topic *topic) {
  trilha_view_string(out, "topic", topic->name);
  trilha_view_bool(out, "exists", topic->partitions > 0);
  trilha_view_number(out, "partitions", topic->partitions);
  number_or_null(out, "declared_partitions", topic->declared_partitions);
  trilha_view_number(out, "replicas", topic->replicas);
  trilha_view_number(out, "insync_replicas", topic->insync_replicas);
  number_or_null(out, "min_insync_replicas", topic->min_insync_replicas);
  number_or_null(out, "max_message_bytes", topic->max_message_bytes);
  trilha_view_bool(out, "compacted", topic->compacted);
}

void trilha_view_kafka_set_aside(trilha_buffer *out, const trilha_kafka_set_aside *record) {
  trilha_view_text(out, "colonia", record->colonia);
  trilha_view_text(out, "topic", record->topic);
  trilha_view_number(out, "partition", record->partition);
  trilha_view_sequence(out, "offset", record->offset);
  trilha_view_text(out, "code", record->code);
  trilha_view_text(out, "reason", record->reason);
  trilha_view_text(out, "at", record->at);
}

bool trilha_view_kafka_split(const trilha_consumer_state *state, trilha_text *ret_topic, int64_t *ret_partition) {
  static const char prefix[] = "kafka:";
  const char *slash = state->tipo == NULL ? NULL : strrchr(state->tipo, '/');
  if (slash == NULL || strncmp(state->tipo, prefix, sizeof prefix - 1) != 0) return false;
  const char *topic = state->tipo + sizeof prefix - 1;
  *ret_topic = (trilha_text){topic, (size_t)(slash - topic)};
  *ret_partition = strtoll(slash + 1, NULL, 10);
  return true;
}

void trilha_view_kafka_partition(trilha_buffer *out, const trilha_consumer_state *state) {
  trilha_text topic = {0};
  int64_t partition = 0;
  trilha_view_kafka_split(state, &topic, &partition);
  trilha_view_string(out, "colonia", state->colonia);
  trilha_view_string(out, "grupo", state->grupo);
  trilha_view_text(out, "topic", topic);
  trilha_view_number(out, "partition", partition);
  trilha_view_sequence(out, "offset", state->last_sequence);
  trilha_view_number(out, "lag_records", state->lag_events);
  trilha_view_number(out, "lag_seconds", state->lag_seconds);
  trilha_view_string(out, "state", state->state);
  trilha_view_string(out, "holder", state->holder);
}
