/* transport/kafka/record: an event as a Kafka record, in the CloudEvents Kafka binding. Room: transport/kafka. */
#ifndef TRILHA_TRANSPORT_KAFKA_RECORD_H
#define TRILHA_TRANSPORT_KAFKA_RECORD_H

#include "base/arena.h"
#include "transport/kafka/late_rdkafka.h"

/* Each is one header; record.c has their names. */
typedef enum trilha_kafka_field {
  TRILHA_CE_SPECVERSION,
  TRILHA_CE_ID,
  TRILHA_CE_SOURCE, /* the origin, not percent-encoded */
  TRILHA_CE_TYPE,
  TRILHA_CE_TIME,
  TRILHA_CE_VERSION, /* travels inside dataschema */
  TRILHA_CE_SUBJECT, /* the aggregate's key */
  TRILHA_CE_AGGREGATE_TYPE,
  TRILHA_CE_SEQUENCE, /* within the aggregate */
  TRILHA_CE_PREVIOUS_SEQUENCE,
  TRILHA_CE_REVISION,
  TRILHA_CE_CORRELATION,
  TRILHA_CE_CAUSATION,
  TRILHA_CE_TENANT,
  TRILHA_CE_COMPANY,
  TRILHA_CE_LOG_SEQUENCE, /* the publisher's sequence_number */
  TRILHA_CE_RECORDED,     /* its criado_em; of a message, when it was enqueued */
  TRILHA_CE_PAYLOAD_STATE,
  TRILHA_CE_TRACEPARENT,
  TRILHA_CE_TRACESTATE,
  TRILHA_CE_SEALED,
  TRILHA_CE_CONTENT_TYPE,
  TRILHA_CE_FIELDS
} trilha_kafka_field;

/* By field. */
const trilha_text *trilha_kafka_header_names(void);
/* Begins the dataschema of every record that Trilha writes. */
#define TRILHA_KAFKA_SCHEMA_PREFIX "urn:trilha:"

/* Texts are borrowed, and absent where the event has none. */
typedef struct trilha_kafka_record {
  trilha_text fields[TRILHA_CE_FIELDS];
  trilha_text payload;
} trilha_kafka_record;

enum { TRILHA_KAFKA_DIGITS_SIZE = 24 };
trilha_text trilha_kafka_digits(int64_t number, char out[TRILHA_KAFKA_DIGITS_SIZE]);

/* Appends the record's key: TENANT/AGGREGATE_TYPE/AGGREGATE_KEY, else the correlation id, else the event id. */
void trilha_kafka_write_key(trilha_buffer *out, const trilha_kafka_record *record);
/* Binary mode. *ret_size is at least the headers' size on the wire. Check `scratch` afterwards. */
rd_kafka_headers_t *trilha_kafka_write_headers(const trilha_kafka_record *record, trilha_buffer *scratch,
                                               size_t *ret_size);

#endif
