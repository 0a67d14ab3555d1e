/* kafka/cloudevent: reads a record as a CloudEvent. No error quotes the record. */
#ifndef TRILHA_KAFKA_CLOUDEVENT_H
#define TRILHA_KAFKA_CLOUDEVENT_H

#include "kafka/record.h"

/* The known headers of a message, in one block that free() releases. */
typedef struct trilha_kafka_headers {
  trilha_text fields[TRILHA_CE_FIELDS];
  char bytes[];
} trilha_kafka_headers;

/* Call it once for a message; NULL: no memory. librdkafka allocates each header by itself, which is cheap only if they
 * are freed before the next message's are read. */
trilha_kafka_headers *trilha_kafka_detach_headers(rd_kafka_message_t *message);

typedef struct trilha_kafka_cloudevent {
  trilha_kafka_record record; /* attributes as they were written; `payload` is the data, and absent without any */
  bool foreign;               /* Trilha did not write it */
  bool is_json;               /* the data is JSON, whatever its content type */
} trilha_kafka_cloudevent;

/* Reads binary or structured mode; texts live in the value, the headers or the arena. INVALID (KAFKA_RECORD_INVALID):
 * it is not a CloudEvent. The type is set even then, if the record has one. */
trilha_status trilha_kafka_read(trilha_text value, const trilha_text headers[TRILHA_CE_FIELDS], trilha_arena *arena,
                                trilha_kafka_cloudevent *event, trilha_error *err) TRILHA_MUST_USE;

/* 0 for anything but a positive number: another producer may use an attribute's name in its own way. */
int64_t trilha_kafka_number(trilha_text attribute);

#endif
