/* view/kafka: JSON members of Kafka's records. */
#ifndef TRILHA_VIEW_KAFKA_H
#define TRILHA_VIEW_KAFKA_H

#include "trilha/kafka.h"
#include "view/object.h"

void trilha_view_kafka_topic(trilha_buffer *out, const trilha_kafka_topic *topic);
void trilha_view_kafka_set_aside(trilha_buffer *out, const trilha_kafka_set_aside *record);
void trilha_view_kafka_settled(trilha_buffer *out, bool retry, int64_t records, int64_t gone);
void trilha_view_kafka_moved(trilha_buffer *out, trilha_text colonia, const trilha_kafka_moved *moved, bool dry_run);
/* An item of a list of consumers: a cursor, or a partition with its health. */
void trilha_view_consumer_at(trilha_buffer *out, const trilha_consumer_states *states, size_t index);

void trilha_view_kafka_partition(trilha_buffer *out, const trilha_consumer_state *state,
                                 const trilha_kafka_health *health);

#endif
