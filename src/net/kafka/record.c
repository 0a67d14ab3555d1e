/* kafka/record: writes the key and headers of a record. */
#include "kafka/record.h"

enum { HEADER_FRAME_BYTES = 10 }; /* two varints */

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

rd_kafka_headers_t *trilha_kafka_write_headers(const trilha_kafka_record *record, trilha_buffer *scratch,
                                               size_t *ret_size) {
  rd_kafka_headers_t *headers = rd_kafka_headers_new(TRILHA_CE_FIELDS);
  const trilha_text *names = trilha_kafka_header_names();
  *ret_size = 0;
  for (int i = 0; i < TRILHA_CE_FIELDS; i++) {
    const trilha_text value = trilha_cloudevent_value(record, i, scratch);
    if (value.data == NULL) continue;
    rd_kafka_header_add(headers, names[i].data, (ssize_t)names[i].size, value.data, (ssize_t)value.size);
    *ret_size += names[i].size + value.size + HEADER_FRAME_BYTES;
  }
  return headers;
}
