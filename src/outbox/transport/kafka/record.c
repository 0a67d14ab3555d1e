/* transport/kafka/record: writes the key and headers of a record. */
#include "transport/kafka/record.h"

#define NAME(literal) \
  { (literal), sizeof(literal) - 1 }
static const trilha_text names[TRILHA_CE_FIELDS] = {[TRILHA_CE_SPECVERSION] = NAME("ce_specversion"),
                                                    [TRILHA_CE_ID] = NAME("ce_id"),
                                                    [TRILHA_CE_SOURCE] = NAME("ce_source"),
                                                    [TRILHA_CE_TYPE] = NAME("ce_type"),
                                                    [TRILHA_CE_TIME] = NAME("ce_time"),
                                                    [TRILHA_CE_VERSION] = NAME("ce_dataschema"),
                                                    [TRILHA_CE_SUBJECT] = NAME("ce_subject"),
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
                                                    [TRILHA_CE_CONTENT_TYPE] = NAME("content-type")};
enum { HEADER_FRAME_BYTES = 10 }; /* two varints */

const trilha_text *trilha_kafka_header_names(void) {
  return names;
}

trilha_text trilha_kafka_digits(int64_t number, char out[TRILHA_KAFKA_DIGITS_SIZE]) {
  char *const end = out + TRILHA_KAFKA_DIGITS_SIZE, *at = end;
  for (uint64_t rest = (uint64_t)number; at == end || rest != 0; rest /= 10) *--at = (char)('0' + rest % 10);
  return (trilha_text){at, (size_t)(end - at)};
}

void trilha_kafka_write_key(trilha_buffer *out, const trilha_kafka_record *record) {
  const trilha_text *f = record->fields;
  if (f[TRILHA_CE_SUBJECT].data == NULL) {
    trilha_buffer_add_text(out, f[f[TRILHA_CE_CORRELATION].data != NULL ? TRILHA_CE_CORRELATION : TRILHA_CE_ID]);
    return;
  }
  trilha_buffer_add_percent_encoded(out, f[TRILHA_CE_TENANT], "");
  trilha_buffer_add_char(out, '/');
  trilha_buffer_add_percent_encoded(out, f[TRILHA_CE_AGGREGATE_TYPE], "");
  trilha_buffer_add_char(out, '/');
  trilha_buffer_add_percent_encoded(out, f[TRILHA_CE_SUBJECT], "");
}

static trilha_text header_value(const trilha_kafka_record *record, int field, trilha_buffer *scratch) {
  if (field == TRILHA_CE_SPECVERSION) return TRILHA_TEXT("1.0");
  if (field == TRILHA_CE_CONTENT_TYPE) return TRILHA_TEXT("application/json");
  if (field != TRILHA_CE_SOURCE && field != TRILHA_CE_VERSION) return record->fields[field];
  const size_t start = scratch->size;
  if (field == TRILHA_CE_VERSION) {
    trilha_buffer_add_string(scratch, TRILHA_KAFKA_SCHEMA_PREFIX);
    trilha_buffer_add_percent_encoded(scratch, record->fields[TRILHA_CE_TYPE], "");
    trilha_buffer_add_char(scratch, ':');
  }
  trilha_buffer_add_percent_encoded(scratch, record->fields[field], "");
  return (trilha_text){trilha_buffer_text(scratch).data + start, scratch->size - start};
}

rd_kafka_headers_t *trilha_kafka_write_headers(const trilha_kafka_record *record, trilha_buffer *scratch,
                                               size_t *ret_size) {
  rd_kafka_headers_t *headers = rd_kafka_headers_new(TRILHA_CE_FIELDS);
  *ret_size = 0;
  for (int i = 0; i < TRILHA_CE_FIELDS; i++) {
    const trilha_text value = header_value(record, i, scratch);
    if (value.data == NULL) continue;
    rd_kafka_header_add(headers, names[i].data, (ssize_t)names[i].size, value.data, (ssize_t)value.size);
    *ret_size += names[i].size + value.size + HEADER_FRAME_BYTES;
  }
  return headers;
}
