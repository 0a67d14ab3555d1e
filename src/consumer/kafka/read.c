/* consumer/kafka/read: turns the held records of one partition into event rows, and marks those that must not reach
 * the handler: other types, repeats and invalid records. */
#include "base/error.h"
#include "base/hash.h"
#include "bus/import.h"
#include "consumer/kafka/kafka_internal.h"
#include "transport/kafka/record.h"

/* 0 for anything but a positive number: another producer may use these attributes in its own way. */
static int64_t number_in(trilha_text text) {
  int64_t number = 0;
  for (size_t i = 0; i < text.size; i++) {
    if (text.size > 18 || text.data[i] < '0' || text.data[i] > '9') return 0;
    number = number * 10 + (text.data[i] - '0');
  }
  return number;
}

static bool is_wanted(const trilha_consumer *c, trilha_text type) {
  for (size_t i = 0; i < c->options.type_count; i++)
    if (trilha_text_equal(c->types[i], type)) return true;
  return false;
}

static bool is_printable(trilha_text text) {
  for (size_t i = 0; i < text.size; i++)
    if (text.data[i] < ' ' || text.data[i] > '~') return false;
  return true;
}

static trilha_status to_row(trilha_kafka_feed *f, const trilha_kafka_record *record, trilha_kafka_item *item,
                            trilha_error *err) {
  const trilha_text *field = record->fields;
  const bool redacted = trilha_text_is(field[TRILHA_CE_PAYLOAD_STATE], "redigido");
  const bool traced = trilha_trace_parse(field[TRILHA_CE_TRACEPARENT], NULL); /* W3C: ignore an invalid one */
  const trilha_publication publication = {
      .tipo = field[TRILHA_CE_TYPE],
      .origem = field[TRILHA_CE_SOURCE],
      .payload = record->payload,
      .event_id = field[TRILHA_CE_ID],
      .versao_schema = field[TRILHA_CE_VERSION],
      .timestamp = field[TRILHA_CE_TIME],
      .correlacao_id = field[TRILHA_CE_CORRELATION],
      .tenant_id = field[TRILHA_CE_TENANT],
      .company_id = field[TRILHA_CE_COMPANY],
      .aggregate_type = field[TRILHA_CE_AGGREGATE_TYPE],
      .aggregate_key = field[TRILHA_CE_SUBJECT],
      .aggregate_sequence = number_in(field[TRILHA_CE_SEQUENCE]),
      .causation_id = field[TRILHA_CE_CAUSATION],
      .traceparent = traced ? field[TRILHA_CE_TRACEPARENT] : (trilha_text){0},
      .tracestate = traced && field[TRILHA_CE_TRACESTATE].size > 0 ? field[TRILHA_CE_TRACESTATE] : (trilha_text){0}};
  if (!is_printable(field[TRILHA_CE_SEALED]))
    return trilha_error_set(err, TRILHA_INVALID, "KAFKA_RECORD_INVALID", "the trilha-sealed header is not ASCII text");
  trilha_event_row *row = &item->row;
  const trilha_status status = trilha_bus_import(f->c->bus, &publication, redacted, &f->arena, row, err);
  if (status != TRILHA_OK) return status;
  if (redacted) row->sealed = field[TRILHA_CE_SEALED];
  row->sequence_number = number_in(field[TRILHA_CE_LOG_SEQUENCE]);
  if (row->sequence_number == 0) row->sequence_number = item->offset + 1;
  if (field[TRILHA_CE_RECORDED].data == NULL || !trilha_timestamp_parse(field[TRILHA_CE_RECORDED], &row->criado_em_us))
    row->criado_em_us = trilha_timestamp_clamp(item->record_us / 10000 * 10000);
  return TRILHA_OK;
}

static bool is_before_start(const trilha_consumer *c, const trilha_kafka_record *record) {
  if (c->options.from != TRILHA_FROM_SEQUENCE) return false;
  const int64_t sequence = number_in(record->fields[TRILHA_CE_LOG_SEQUENCE]);
  return sequence != 0 && sequence < c->options.from_sequence;
}

/* `scratch` holds no error before and after. */
static trilha_status read_item(trilha_kafka_feed *f, const rd_kafka_message_t *message, trilha_kafka_item *item,
                               trilha_error *scratch, trilha_error *err) {
  const bool is_record = message->err == RD_KAFKA_RESP_ERR_NO_ERROR;
  const int64_t written_ms = is_record ? rd_kafka_message_timestamp(message, NULL) : 0;
  *item = (trilha_kafka_item){.offset = message->offset,
                              .next_offset = message->offset + is_record,
                              .record_us = written_ms > 0 && written_ms < INT64_C(1) << 47 ? written_ms * 1000 : 0};
  if (!is_record) return TRILHA_OK;
  trilha_kafka_record record;
  trilha_status status = trilha_kafka_read(message, &f->arena, &record, scratch);
  const trilha_text type = record.fields[TRILHA_CE_TYPE];
  if ((type.size == 0 || is_wanted(f->c, type)) && !is_before_start(f->c, &record)) {
    if (status == TRILHA_OK) status = to_row(f, &record, item, scratch);
    item->kind = status == TRILHA_OK ? TRILHA_KAFKA_EVENT : TRILHA_KAFKA_INVALID;
  }
  if (status == TRILHA_OK) return TRILHA_OK;
  if (status != TRILHA_INVALID && status != TRILHA_NOT_FOUND && status != TRILHA_LIMIT)
    return trilha_error_copy(err, scratch);
  item->code = trilha_arena_copy(&f->arena, trilha_text_of(scratch->code));
  item->reason = trilha_arena_copy(&f->arena, trilha_text_of(scratch->text));
  trilha_error_clear(scratch);
  return item->code != NULL && item->reason != NULL ? TRILHA_OK : trilha_error_no_memory(err);
}

static void drop_repeats_within_run(trilha_kafka_feed *f) {
  enum { SLOTS = 4096 };
  uint16_t slots[SLOTS] = {0}; /* an item's index plus 1 */
  for (size_t i = 0; i < f->item_count; i++) {
    const unsigned char *id = f->items[i].row.event_id;
    if (f->items[i].kind != TRILHA_KAFKA_EVENT) continue;
    size_t at = trilha_hash_bytes(id, 16, 0) % SLOTS;
    while (slots[at] != 0 && memcmp(f->items[slots[at] - 1].row.event_id, id, 16) != 0) at = (at + 1) % SLOTS;
    if (slots[at] != 0)
      f->items[i].kind = TRILHA_KAFKA_PASS;
    else
      slots[at] = (uint16_t)(i + 1);
  }
}

static trilha_status drop_repeats(trilha_kafka_feed *f, trilha_error *err) {
  bool seen[TRILHA_KAFKA_RUN_RECORDS];
  size_t count = 0;
  drop_repeats_within_run(f);
  for (size_t i = 0; i < f->item_count; i++)
    if (f->items[i].kind == TRILHA_KAFKA_EVENT) memcpy(f->ids[count++], f->items[i].row.event_id, 16);
  if (count == 0) return TRILHA_OK;
  const trilha_status status =
      f->op->seen(f->c->store, f->c->options.colonia, (const unsigned char(*)[16])f->ids, count, seen, err);
  for (size_t i = 0, k = 0; status == TRILHA_OK && k < count; i++)
    if (f->items[i].kind == TRILHA_KAFKA_EVENT && seen[k++]) f->items[i].kind = TRILHA_KAFKA_PASS;
  return status;
}

trilha_status trilha_kafka_read_run(trilha_kafka_feed *f, const trilha_kafka_assigned *a, trilha_error *err) {
  trilha_error scratch = {0};
  trilha_status status = TRILHA_OK;
  trilha_arena_reset(&f->arena);
  f->item_count = 0;
  for (size_t i = 0; status == TRILHA_OK && i < f->held_count && f->item_count < f->run_size; i++)
    if (f->held[i].from == a) status = read_item(f, f->held[i].message, &f->items[f->item_count++], &scratch, err);
  return status == TRILHA_OK && f->settings->deduplicate_s != 0 ? drop_repeats(f, err) : status;
}
