/* consumer/kafka/from_log: a member continues where its colony stopped on the log of the same store. */
#include "base/error.h"
#include "consumer/kafka/handover.h"
#include "json/json.h"

trilha_status trilha_kafka_read_cursors(trilha_kafka_feed *f, trilha_error *err) {
  const trilha_consumer *c = f->consumer;
  const trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS);
  trilha_cursor *cursors = f->log.cursors;
  trilha_log_mark end = {0};
  if (trilha_kafka_feeds_subscriptions(c)) return TRILHA_OK;
  for (size_t i = 0; i < c->options.type_count; i++) cursors[i] = (trilha_cursor){.tipo = c->types[i]};
  trilha_status status =
      c->store->delivery->cursors_read(c->store, c->options.colonia, cursors, c->options.type_count, deadline, err);
  if (status == TRILHA_OK) status = c->store->delivery->log_verify(c->store, &end, deadline, err);
  f->log.end = end.sequence_number;
  f->log.types = 0;
  for (size_t i = 0; status == TRILHA_OK && i < c->options.type_count; i++) {
    if (cursors[i].present) f->log.types |= (uint64_t)1 << i;
    if (cursors[i].problem != TRILHA_CURSOR_FITS) cursors[i].last_sequence = cursors[i].resume_after;
  }
  return status;
}

trilha_status trilha_kafka_begin_feed(const trilha_kafka_feed *f, uint64_t types, uint64_t earlier, trilha_error *err) {
  const trilha_consumer *c = f->consumer;
  int64_t start = c->options.from == TRILHA_FROM_NOW ? f->log.end : 0;
  if (c->options.from == TRILHA_FROM_SEQUENCE)
    start = c->options.from_sequence <= f->log.end ? c->options.from_sequence - 1 : f->log.end;
  if (trilha_kafka_feeds_subscriptions(c)) return TRILHA_OK;
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < c->options.type_count; i++) {
    const bool begins = !trilha_has_bit(earlier, i);
    const trilha_sql_kafka_feed_begin_params params = {.colonia = c->options.colonia,
                                                       .tipo = c->types[i],
                                                       .log_sequence = begins ? start : 0,
                                                       .deduplicate_s = f->settings->deduplicate_s,
                                                       .complete = begins};
    const trilha_statement_call call = trilha_sql_kafka_feed_begin(&params);
    if (trilha_has_bit(types, i)) status = trilha_statement_on_log(c->store, call, err);
  }
  return status;
}

static trilha_status pass_item(void *user, const trilha_sql_kafka_passed_on_log_row *row, trilha_error *err) {
  trilha_kafka_run *run = user;
  run->items[row->item].kind = TRILHA_KAFKA_PASS;
  return TRILHA_OK;
}

/* Events are compared by id, because other logs may feed the topic with the same sequence numbers. */
trilha_status trilha_kafka_drop_passed_on_log(const trilha_kafka_feed *f, trilha_kafka_run *run, trilha_error *err) {
  TRILHA_BUFFER_SCOPED list = {0};
  for (size_t i = 0; f->log.types != 0 && i < run->count; i++) {
    const trilha_kafka_item *item = &run->items[i];
    if (item->kind != TRILHA_KAFKA_EVENT || item->foreign || item->log_sequence > f->log.end ||
        item->offset < run->from->replay_until)
      continue;
    const uint64_t type = trilha_kafka_type_bit(f->consumer, item->row.tipo) & f->log.types;
    if (type == 0) continue;
    char id[TRILHA_UUID_TEXT_SIZE], recorded[TRILHA_TIMESTAMP_SIZE];
    trilha_uuid_format(item->identity, id);
    trilha_timestamp_format(item->row.criado_em_us, recorded);
    trilha_buffer_add_format(
        &list, "%c{\"item\":%zu,\"id\":\"%s\",\"passed\":%lld,\"log_sequence\":%lld,\"recorded\":\"%s\",\"tipo\":",
        list.size == 0 ? '[' : ',', i, id, (long long)f->log.cursors[__builtin_ctzll(type)].last_sequence,
        (long long)item->log_sequence, recorded);
    trilha_json_write_string(&list, item->row.tipo);
    trilha_buffer_add_string(&list, ",\"origem\":");
    trilha_json_write_string(&list, item->row.origem);
    trilha_buffer_add_char(&list, '}');
  }
  if (list.size > 0) trilha_buffer_add_char(&list, ']');
  const trilha_sql_kafka_passed_on_log_params params = {.colonia = f->consumer->options.colonia,
                                                        .events = trilha_buffer_text(&list)};
  const trilha_statement_call call = trilha_sql_kafka_passed_on_log(&params, pass_item, run);
  const trilha_status status = trilha_buffer_check(&list, err);
  return status == TRILHA_OK && list.size > 0 ? trilha_statement_on_log(f->consumer->store, call, err) : status;
}
