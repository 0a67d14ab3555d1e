/* cloudevent: the names and values of a CloudEvent's attributes, and its JSON format. */
#include "cloudevent/cloudevent.h"

#include "json/json.h"

#define NAME(literal) \
  { (literal), sizeof(literal) - 1 }
static const trilha_text names[TRILHA_CE_FIELDS] = {[TRILHA_CE_SPECVERSION] = NAME("ce_specversion"),
                                                    [TRILHA_CE_ID] = NAME("ce_id"),
                                                    [TRILHA_CE_SOURCE] = NAME("ce_source"),
                                                    [TRILHA_CE_TYPE] = NAME("ce_type"),
                                                    [TRILHA_CE_TIME] = NAME("ce_time"),
                                                    [TRILHA_CE_VERSION] = NAME("ce_dataschema"),
                                                    [TRILHA_CE_SUBJECT] = NAME("ce_subject"),
                                                    [TRILHA_CE_PARTITION_KEY] = NAME("ce_partitionkey"),
                                                    [TRILHA_CE_AGGREGATE_TYPE] = NAME("ce_aggregatetype"),
                                                    [TRILHA_CE_SEQUENCE] = NAME("ce_sequence"),
                                                    [TRILHA_CE_PREVIOUS_SEQUENCE] = NAME("ce_previoussequence"),
                                                    [TRILHA_CE_REVISION] = NAME("ce_revision"),
                                                    [TRILHA_CE_CORRELATION] = NAME("ce_correlationid"),
                                                    [TRILHA_CE_CAUSATION] = NAME("ce_causationid"),
                                                    [TRILHA_CE_TENANT] = NAME("ce_tenantid"),
                                                    [TRILHA_CE_COMPANY] = NAME("ce_companyid"),
                                                    [TRILHA_CE_LOG_SEQUENCE] = NAME("ce_logsequence"),
                                                    [TRILHA_CE_RECORDED] = NAME("ce_recordedtime"),
                                                    [TRILHA_CE_PAYLOAD_STATE] = NAME("ce_payloadstate"),
                                                    [TRILHA_CE_TRACEPARENT] = NAME("traceparent"),
                                                    [TRILHA_CE_TRACESTATE] = NAME("tracestate"),
                                                    [TRILHA_CE_SEALED] = NAME("trilha-sealed"),
                                                    [TRILHA_CE_CONTENT_TYPE] = NAME("content-type"),
                                                    [TRILHA_CE_AGGREGATE_SEQUENCE] = NAME("ce_aggregatesequence"),
                                                    [TRILHA_CE_PAYLOAD_ESTADO] = NAME("ce_payloadestado")};

const trilha_text *trilha_kafka_header_names(void) {
  return names;
}

trilha_text trilha_digits(int64_t number, char out[TRILHA_DIGITS_SIZE]) {
  char *const end = out + TRILHA_DIGITS_SIZE, *at = end;
  for (uint64_t rest = (uint64_t)number; at == end || rest != 0; rest /= 10) *--at = (char)('0' + rest % 10);
  return (trilha_text){at, (size_t)(end - at)};
}

const char *trilha_cloudevent_name(int field) {
  if (field == TRILHA_CE_CONTENT_TYPE) return "datacontenttype";
  return names[field].data + (strncmp(names[field].data, "ce_", 3) == 0 ? 3 : 0);
}

trilha_cloudevent trilha_cloudevent_of_message(const trilha_envelope *e, char digits[3][TRILHA_DIGITS_SIZE]) {
  return (trilha_cloudevent){.fields = {[TRILHA_CE_ID] = e->message_id,
                                        [TRILHA_CE_SOURCE] = e->origin,
                                        [TRILHA_CE_TYPE] = e->message_type,
                                        [TRILHA_CE_TIME] = e->occurred_at,
                                        [TRILHA_CE_VERSION] = e->version,
                                        [TRILHA_CE_SUBJECT] = e->aggregate_key,
                                        [TRILHA_CE_AGGREGATE_TYPE] = e->aggregate_type,
                                        [TRILHA_CE_SEQUENCE] = trilha_digits(e->aggregate_sequence, digits[0]),
                                        [TRILHA_CE_PREVIOUS_SEQUENCE] = trilha_digits(e->previous_sequence, digits[1]),
                                        [TRILHA_CE_REVISION] = trilha_digits(e->revision, digits[2]),
                                        [TRILHA_CE_CORRELATION] = e->correlation_id,
                                        [TRILHA_CE_CAUSATION] = e->causation_id,
                                        [TRILHA_CE_TENANT] = e->tenant_id,
                                        [TRILHA_CE_COMPANY] = e->company_id,
                                        [TRILHA_CE_TRACEPARENT] = e->traceparent},
                             .payload = e->payload};
}

trilha_text trilha_cloudevent_value(const trilha_cloudevent *event, int field, trilha_buffer *scratch) {
  if (field == TRILHA_CE_SPECVERSION) return TRILHA_TEXT("1.0");
  if (field == TRILHA_CE_CONTENT_TYPE) return TRILHA_TEXT("application/json");
  if (field != TRILHA_CE_SOURCE && field != TRILHA_CE_VERSION) return event->fields[field];
  const size_t start = scratch->size;
  if (field == TRILHA_CE_VERSION) {
    trilha_buffer_add_string(scratch, TRILHA_CE_SCHEMA_PREFIX);
    trilha_buffer_add_percent_encoded(scratch, event->fields[TRILHA_CE_TYPE], "");
    trilha_buffer_add_char(scratch, ':');
  }
  trilha_buffer_add_percent_encoded(scratch, event->fields[field], "");
  return (trilha_text){trilha_buffer_text(scratch).data + start, scratch->size - start};
}

void trilha_cloudevent_write_json(trilha_buffer *out, const trilha_cloudevent *event) {
  for (int i = 0; i < TRILHA_CE_FIELDS; i++) {
    const bool is_made =
        i == TRILHA_CE_SPECVERSION || i == TRILHA_CE_SOURCE || i == TRILHA_CE_VERSION || i == TRILHA_CE_CONTENT_TYPE;
    if (!is_made && event->fields[i].data == NULL) continue;
    trilha_buffer_add_format(out, "%c\"%s\":", i == 0 ? '{' : ',', trilha_cloudevent_name(i));
    if (i == TRILHA_CE_SOURCE || i == TRILHA_CE_VERSION) { /* percent-encoded, so that JSON has nothing to escape */
      trilha_buffer_add_char(out, '"');
      (void)trilha_cloudevent_value(event, i, out);
      trilha_buffer_add_char(out, '"');
    } else {
      trilha_json_write_string(out, trilha_cloudevent_value(event, i, NULL));
    }
  }
  trilha_buffer_add_string(out, ",\"data\":");
  trilha_buffer_add_text(out, event->payload);
  trilha_buffer_add_char(out, '}');
}
