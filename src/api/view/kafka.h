/* view/kafka: JSON members of Kafka's records. Room: view. */
#ifndef TRILHA_VIEW_KAFKA_H
#define TRILHA_VIEW_KAFKA_H

#include "trilha/kafka.h"
#include "view/object.h"

void trilha_view_kafka_topic(trilha_buffer *out, const trilha_kafka_topic *topic);
void trilha_view_kafka_set_aside(trilha_buffer *out, const trilha_kafka_set_aside *record);

/* Splits a consumer's type "kafka:TOPIC/PARTITION". False: the state is a cursor of the log. */
bool trilha_view_kafka_split(const trilha_consumer_state *state, trilha_text *ret_topic, int64_t *ret_partition);
/* For a state that splits. */
void trilha_view_kafka_partition(trilha_buffer *out, const trilha_consumer_state *state);

#endif
