/* view/kafka: JSON members of a topic, a consumed partition and a set-aside record. */
#include "view/kafka.h"

#include "base/position_name.h"
#include "view/log.h"
#include "view/operator.h"

void trilha_view_kafka_topic(trilha_buffer *out, const trilha_kafka_topic *topic) {
  trilha_json_put_string(out, "topic", topic->name);
  trilha_json_put_bool(out, "exists", topic->partitions > 0);
  trilha_json_put_number(out, "partitions", topic->partitions);
  trilha_json_put_optional(out, "declared_partitions", topic->declared_partitions, 1);
  trilha_json_put_number(out, "replicas", topic->replicas);
  trilha_json_put_number(out, "insync_replicas", topic->insync_replicas);
  trilha_json_put_optional(out, "min_insync_replicas", topic->min_insync_replicas, 1);
  trilha_json_put_optional(out, "max_message_bytes", topic->max_message_bytes, 1);
  trilha_json_put_bool(out, "compacted", topic->compacted);
}

void trilha_view_kafka_set_aside(trilha_buffer *out, const trilha_kafka_set_aside *record) {
  trilha_json_put_text(out, "colonia", record->colonia);
  trilha_json_put_text(out, "topic", record->topic);
  trilha_json_put_number(out, "partition", record->partition);
  trilha_json_put_sequence(out, "offset", record->offset);
  trilha_json_put_text(out, "code", record->code);
  trilha_json_put_text(out, "reason", record->reason);
  trilha_json_put_text(out, "at", record->at);
  trilha_json_put_bool(out, "gone", record->gone);
}

void trilha_view_kafka_settled(trilha_buffer *out, bool retry, int64_t records, int64_t gone) {
  trilha_json_put_number(out, retry ? "requested" : "discarded", records);
  if (retry) trilha_json_put_number(out, "gone", gone);
}

void trilha_view_kafka_moved(trilha_buffer *out, trilha_text colonia, const trilha_kafka_moved *moved, bool dry_run) {
  const trilha_cursor_preview preview = {
      .previous_sequence = moved->previous_offset, .skipped = moved->skipped, .repeated = moved->repeated};
  char tipo[TRILHA_POSITION_NAME_SIZE];
  trilha_position_name_format(moved->topic, moved->partition, tipo);
  trilha_view_cursor_move(out, colonia, trilha_text_of(tipo), moved->offset, &preview, dry_run);
  trilha_json_put_string(out, "grupo", moved->grupo);
}

static void view_health(trilha_buffer *out, const trilha_kafka_health *health) {
  trilha_json_put_string(out, "problem", health->problem);
  trilha_json_put_number(out, "lost_records", health->lost_records);
  trilha_json_put_number(out, "expiring_records", health->expiring_records);
  trilha_json_put_number(out, "waiting_records", health->waiting_records);
  trilha_json_put_string(out, "waiting_for", health->waiting_for);
  trilha_json_put_optional(out, "checked_seconds", health->checked_seconds, 0);
  trilha_json_put_string(out, "check_code", health->check_code);
}

void trilha_view_consumer_at(trilha_buffer *out, const trilha_consumer_states *states, size_t index) {
  const trilha_kafka_health *health = states->items[index].kafka;
  trilha_view_consumer(out, &states->items[index]);
  if (health != NULL) view_health(out, health);
}

void trilha_view_kafka_partition(trilha_buffer *out, const trilha_consumer_state *state,
                                 const trilha_kafka_health *health) {
  const trilha_position_name name = trilha_position_name_of(state->tipo);
  trilha_json_put_string(out, "colonia", state->colonia);
  trilha_json_put_string(out, "grupo", state->grupo);
  trilha_json_put_text(out, "topic", name.topic);
  trilha_json_put_number(out, "partition", name.partition);
  trilha_json_put_sequence(out, "offset", state->last_sequence);
  trilha_json_put_number(out, "lag_records", state->lag_events);
  trilha_json_put_number(out, "lag_seconds", state->lag_seconds);
  trilha_json_put_string(out, "state", state->state);
  trilha_json_put_string(out, "holder", state->holder);
  view_health(out, health);
}
