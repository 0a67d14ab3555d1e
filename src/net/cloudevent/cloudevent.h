/* cloudevent: the attributes of a CloudEvent 1.0.2, for webhooks, Kafka and the HTTP API. */
#ifndef TRILHA_CLOUDEVENT_CLOUDEVENT_H
#define TRILHA_CLOUDEVENT_CLOUDEVENT_H

#include "base/text.h"
#include "trilha/relay.h"

typedef enum trilha_cloudevent_field {
  TRILHA_CE_SPECVERSION,
  TRILHA_CE_ID,
  TRILHA_CE_SOURCE, /* the origin, not percent-encoded */
  TRILHA_CE_TYPE,
  TRILHA_CE_TIME,
  TRILHA_CE_VERSION, /* travels inside dataschema */
  TRILHA_CE_SUBJECT, /* the aggregate's key */
  TRILHA_CE_PARTITION_KEY,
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
  /* Only in the HTTP API, whose released `sequence` is the log's and whose payload state had another name. */
  TRILHA_CE_AGGREGATE_SEQUENCE,
  TRILHA_CE_PAYLOAD_ESTADO,
  TRILHA_CE_FIELDS
} trilha_cloudevent_field;

/* Begins the dataschema of every CloudEvent that Trilha writes. */
#define TRILHA_CE_SCHEMA_PREFIX "urn:trilha:"

/* Texts are borrowed, and absent where the event has none. */
typedef struct trilha_cloudevent {
  trilha_text fields[TRILHA_CE_FIELDS];
  trilha_text payload;
} trilha_cloudevent;

/* By field, as the Kafka binding spells them. */
const trilha_text *trilha_kafka_header_names(void);
/* The attribute's own name, as in the JSON format. */
const char *trilha_cloudevent_name(int field);

enum { TRILHA_DIGITS_SIZE = 24 };
/* Of a number that is not negative. The text is not terminated. */
trilha_text trilha_digits(int64_t number, char out[TRILHA_DIGITS_SIZE]);

trilha_cloudevent trilha_cloudevent_of_message(const trilha_envelope *e, char digits[3][TRILHA_DIGITS_SIZE]);
/* The value to write. It may be appended to `scratch`, and is then valid until that grows. Check `scratch` afterwards.
 */
trilha_text trilha_cloudevent_value(const trilha_cloudevent *event, int field, trilha_buffer *scratch);
/* Appends the event in the JSON format. */
void trilha_cloudevent_write_json(trilha_buffer *out, const trilha_cloudevent *event);

#endif
