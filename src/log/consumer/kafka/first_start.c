/* consumer/kafka/first_start: keeps a new type's start in the store until the brokers have turned it into offsets. */
#include "consumer/kafka/handover.h"
#include "json/json.h"

enum {
  RECENT_MS = 10000,                          /* a limit of size is taken to keep a record at least this long */
  DEFAULT_RETENTION_MS = 7 * 24 * 3600 * 1000 /* Kafka's, for a login that may not read the topic's own */
};

/* Only the first session counts. After it, whatever the store lacks was lost, and begins at the oldest record. */
int64_t trilha_kafka_own_start(const trilha_kafka_feed *f) {
  return f->consumer->options.from == TRILHA_FROM_NOW && !f->consumer->has_begun ? f->created_ms : 0;
}

trilha_status trilha_kafka_note_start(const trilha_kafka_feed *f, uint64_t types, int64_t since_ms, trilha_error *err) {
  const trilha_consumer *c = f->consumer;
  TRILHA_BUFFER_SCOPED names = {0};
  trilha_buffer_add_char(&names, '[');
  for (size_t i = 0; i < c->options.type_count; i++) {
    if (!trilha_has_bit(types, i)) continue;
    if (names.size > 1) trilha_buffer_add_char(&names, ',');
    trilha_json_write_string(&names, c->types[i]);
  }
  trilha_buffer_add_char(&names, ']');
  const trilha_sql_kafka_note_first_start_params params = {.colonia = c->options.colonia,
                                                           .subscriptions = trilha_kafka_feeds_subscriptions(c),
                                                           .types = trilha_buffer_text(&names),
                                                           .since_ms = since_ms};
  const trilha_status status = trilha_buffer_check(&names, err);
  return status == TRILHA_OK ? trilha_statement_on_log(c->store, trilha_sql_kafka_note_first_start(&params), err)
                             : status;
}

typedef struct starts {
  const trilha_consumer *consumer;
  int64_t *since_ms;
} starts;

static trilha_status take_start(void *user, const trilha_sql_kafka_first_starts_row *row, trilha_error *err) {
  const starts *s = user;
  const uint64_t type = trilha_kafka_type_bit(s->consumer, row->tipo);
  if (type != 0) s->since_ms[__builtin_ctzll(type)] = row->since_ms;
  return TRILHA_OK;
}

trilha_status trilha_kafka_read_starts(const trilha_kafka_feed *f, int64_t otherwise_ms,
                                       int64_t ret_ms[TRILHA_CONSUMER_TYPES_MAX], trilha_error *err) {
  const trilha_consumer *c = f->consumer;
  const trilha_sql_kafka_first_starts_params params = {.colonia = c->options.colonia,
                                                       .subscriptions = trilha_kafka_feeds_subscriptions(c)};
  starts found = {c, ret_ms};
  for (size_t i = 0; i < TRILHA_CONSUMER_TYPES_MAX; i++) ret_ms[i] = otherwise_ms;
  if (c->options.from != TRILHA_FROM_NOW) return TRILHA_OK; /* no stored start is earlier than its own */
  return trilha_statement_on_log(c->store, trilha_sql_kafka_first_starts(&params, take_start, &found), err);
}

int64_t trilha_kafka_checked_start(const trilha_kafka_topic *topic, int64_t since_ms, int64_t offset, int64_t first) {
  const int64_t age_ms = trilha_clock_wall_us() / 1000 - since_ms;
  const int64_t retention_ms = topic->retention_ms != 0 ? topic->retention_ms : DEFAULT_RETENTION_MS;
  const bool may_have_expired =
      (retention_ms > 0 && age_ms > retention_ms) || (topic->retention_bytes > 0 && age_ms > RECENT_MS);
  return may_have_expired && offset == first ? 0 : offset;
}

trilha_status trilha_kafka_place_types(trilha_kafka_feed *f, const trilha_kafka_assigned *a, int64_t first,
                                       const trilha_kafka_types *types, trilha_error *err) {
  int64_t starts_ms[TRILHA_CONSUMER_TYPES_MAX];
  trilha_status status = trilha_kafka_read_starts(f, 0, starts_ms, err);
  for (size_t i = 0; status == TRILHA_OK && i < types->count; i++) {
    int64_t *offset = &types->offsets[i];
    if (*offset != TRILHA_KAFKA_UNPLACED) continue;
    const int64_t since_ms = starts_ms[trilha_consumer_type(f->consumer, types->names[i].data)];
    *offset = first;
    if (since_ms == 0) continue;
    status = trilha_kafka_probe_offset(f, &a->at.partition, since_ms, TRILHA_KAFKA_REQUEST_MS, offset, err);
    if (*offset < 0 || *offset > a->at.end_offset) *offset = a->at.end_offset;
    const bool continues_in_kafka = a->stored_next < 0 && a->committed >= 0; /* as a new group does when it is seeded */
    if (continues_in_kafka && a->committed < *offset) *offset = a->committed;
    if (!continues_in_kafka) *offset = trilha_kafka_checked_start(&f->described[a->topic], since_ms, *offset, first);
  }
  return status;
}
