/* kafka/record: an event as a Kafka record, in the CloudEvents Kafka binding. */
#ifndef TRILHA_KAFKA_RECORD_H
#define TRILHA_KAFKA_RECORD_H

#include "base/arena.h"
#include "cloudevent/cloudevent.h"
#include "kafka/late_rdkafka.h"

typedef trilha_cloudevent trilha_kafka_record;

/* Appends the record's key: TENANT/AGGREGATE_TYPE/AGGREGATE_KEY, else the correlation id, else the event id. */
void trilha_kafka_write_key(trilha_buffer *out, const trilha_kafka_record *record);
/* Binary mode. *ret_size is at least the headers' size on the wire. Check `scratch` afterwards. */
rd_kafka_headers_t *trilha_kafka_write_headers(const trilha_kafka_record *record, trilha_buffer *scratch,
                                               size_t *ret_size);

#endif
