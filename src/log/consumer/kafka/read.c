/* consumer/kafka/read: turns the held records of one partition into event rows, and marks those that must not reach
 * the handler: other types, repeats and invalid records. Threads and ownership: see kafka_internal.h. */
#include <stdlib.h>

#include "base/error.h"
#include "base/exit.h"
#include "bus/import.h"
#include "consumer/kafka/kafka_internal.h"
#include "consumer/kafka/mapping.h"

/* A run that is read ahead rests on the registry and the handled ids of that moment, so it is kept only briefly. */
enum { AHEAD_LEAST = 100, AHEAD_KEPT_MS = 500 };

static bool is_printable(trilha_text text) {
  for (size_t i = 0; i < text.size; i++)
    if (text.data[i] < ' ' || text.data[i] > '~') return false;
  return true;
}

static trilha_status to_row(const trilha_kafka_feed *f, trilha_arena *arena, const trilha_kafka_cloudevent *event,
                            trilha_kafka_item *item, trilha_error *err) {
  const trilha_text *field = event->record.fields;
  const bool redacted = trilha_text_is(field[TRILHA_CE_PAYLOAD_STATE], "redigido");
  trilha_publication publication;
  trilha_status status = trilha_kafka_map(event, item->record_us, arena, &publication, item->identity, err);
  if (status != TRILHA_OK) return status;
  if (redacted && !is_printable(field[TRILHA_CE_SEALED]))
    return trilha_error_set(err, TRILHA_INVALID, "KAFKA_RECORD_INVALID", "the trilha-sealed header is not ASCII text");
  trilha_event_row *row = &item->row;
  int64_t recorded_us = 0; /* decides whether an erasure covers the record */
  if (field[TRILHA_CE_RECORDED].data == NULL || !trilha_timestamp_parse(field[TRILHA_CE_RECORDED], &recorded_us))
    recorded_us = trilha_timestamp_clamp(item->record_us);
  status = trilha_bus_import(f->consumer->bus, &publication, redacted, recorded_us, arena, row, err);
  if (status != TRILHA_OK) return status;
  item->foreign = event->foreign;
  if (redacted) row->sealed = field[TRILHA_CE_SEALED];
  row->sequence_number = trilha_kafka_number(field[TRILHA_CE_LOG_SEQUENCE]);
  if (redacted && !event->foreign) item->log_sequence = row->sequence_number;
  if (row->sequence_number == 0) row->sequence_number = item->offset + 1;
  row->criado_em_us = recorded_us / 10000 * 10000;
  return TRILHA_OK;
}

static bool is_before_start(const trilha_consumer *c, const trilha_kafka_record *record) {
  if (c->options.from != TRILHA_FROM_SEQUENCE) return false;
  const int64_t sequence = trilha_kafka_number(record->fields[TRILHA_CE_LOG_SEQUENCE]);
  return sequence != 0 && sequence < c->options.from_sequence;
}

int64_t trilha_kafka_written_us(const rd_kafka_message_t *message) {
  const int64_t ms = rd_kafka_message_timestamp(message, NULL);
  return ms > 0 && ms < INT64_C(1) << 47 ? ms * 1000 : 0;
}

trilha_status trilha_kafka_read_item(const trilha_kafka_feed *f, trilha_kafka_held *held, bool again,
                                     trilha_kafka_run *run, trilha_error *scratch, trilha_error *err) {
  const rd_kafka_message_t *message = held->message;
  trilha_kafka_item *item = &run->items[run->count++];
  const bool is_record = message->err == RD_KAFKA_RESP_ERR_NO_ERROR;
  *item = (trilha_kafka_item){.offset = message->offset,
                              .next_offset = message->offset + is_record,
                              .record_us = is_record ? trilha_kafka_written_us(message) : 0,
                              .again = again};
  if (!is_record) return TRILHA_OK;
  if (held->headers == NULL) held->headers = trilha_kafka_detach_headers(held->message);
  if (held->headers == NULL) return trilha_error_no_memory(err);
  item->message = message;
  item->headers = held->headers;
  trilha_kafka_cloudevent event;
  const trilha_text value = {message->payload, message->len};
  trilha_status status = trilha_kafka_read(value, held->headers->fields, &run->arena, &event, scratch);
  const trilha_text type = event.record.fields[TRILHA_CE_TYPE];
  if ((type.size == 0 || trilha_kafka_is_due(f, run->from, type, again ? INT64_MAX : item->offset)) &&
      !is_before_start(f->consumer, &event.record)) {
    if (status == TRILHA_OK) status = to_row(f, &run->arena, &event, item, scratch);
    item->kind = status == TRILHA_OK ? TRILHA_KAFKA_EVENT : TRILHA_KAFKA_INVALID;
  }
  if (status == TRILHA_OK) return TRILHA_OK;
  if (status != TRILHA_INVALID && status != TRILHA_NOT_FOUND && status != TRILHA_LIMIT)
    return trilha_error_copy(err, scratch);
  item->code = trilha_arena_copy(&run->arena, trilha_text_of(scratch->code));
  item->reason = trilha_arena_copy(&run->arena, trilha_text_of(scratch->text));
  trilha_error_clear(scratch);
  return item->code != NULL && item->reason != NULL ? TRILHA_OK : trilha_error_no_memory(err);
}

/* Reads as if the records of `before`, if there is one, were no longer held. */
static trilha_status fill(trilha_kafka_feed *f, trilha_kafka_run *run, size_t most, const trilha_kafka_run *before,
                          trilha_error *err) {
  trilha_error scratch = {0};
  trilha_status status = TRILHA_OK;
  size_t skipped = 0;
  trilha_arena_reset(&run->arena);
  run->from = NULL;
  run->count = 0;
  for (size_t i = 0; status == TRILHA_OK && i < f->held_count && run->count < most; i++) {
    trilha_kafka_held *held = &f->held[i];
    if (before != NULL && held->from == before->from && skipped++ < before->count) continue;
    if (run->from == NULL) run->from = held->from;
    if (held->from == run->from) status = trilha_kafka_read_item(f, held, false, run, &scratch, err);
  }
  return status == TRILHA_OK ? trilha_kafka_drop_repeats(f, run, before, err) : status;
}

trilha_status trilha_kafka_read_run(trilha_kafka_feed *f, trilha_error *err) {
  trilha_kafka_run *ahead = f->ahead;
  const bool ready = ahead->count > 0 && !trilha_deadline_passed(f->ahead_expires);
  if (ready) {
    f->ahead = f->run;
    f->run = ahead;
  }
  f->ahead->count = 0;
  trilha_arena_reset(&f->arena);
  const size_t most = f->window != NULL ? trilha_kafka_window_wants(f) : f->run_size;
  const trilha_status status = ready ? TRILHA_OK : fill(f, f->run, most, NULL, err);
  return status == TRILHA_OK ? trilha_kafka_hold_back(f, f->run, err) : status;
}

/* After an error the run is read again in its turn, which reports the error if it lasts. */
static void *fill_ahead(void *user) {
  trilha_kafka_feed *f = user;
  trilha_error error = {0};
  if (fill(f, f->ahead, TRILHA_KAFKA_RUN_RECORDS, f->run, &error) != TRILHA_OK) f->ahead->count = 0;
  return NULL;
}

void trilha_kafka_read_ahead_begin(trilha_kafka_feed *f) {
  if (f->window != NULL || f->run_size < TRILHA_KAFKA_RUN_RECORDS || f->held_count < f->run->count + AHEAD_LEAST)
    return;
  f->ahead_expires = trilha_deadline_in_ms(AHEAD_KEPT_MS);
  f->reading_ahead = trilha_thread_start(&f->reader, fill_ahead, f) == 0;
}

void trilha_kafka_read_ahead_end(trilha_kafka_feed *f, size_t passed) {
  if (f->reading_ahead) pthread_join(f->reader, NULL);
  f->reading_ahead = false;
  if (passed < f->run->count) f->ahead->count = 0;
}

void trilha_kafka_held_done(trilha_kafka_held *held) {
  rd_kafka_message_destroy(held->message);
  free(held->headers);
}
