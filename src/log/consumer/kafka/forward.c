/* consumer/kafka/forward: a durable consumer that copies the log to Kafka.
 *
 * Pages of the log are sent without waiting for each other. The cursors move past a page only when the broker has
 * acknowledged it and every page before it. After any failure the turn ends, and the next begins at the cursors. */
#include <stdlib.h>

#include "base/error.h"
#include "base/uuid.h"
#include "bus/import.h"
#include "consumer/kafka/kafka_internal.h"
#include "consumer/kafka/log_reader.h"
#include "transport/kafka/link.h"

enum { PAGE_ROWS = TRILHA_KAFKA_PAGE_ROWS, PAGES = 16, HEADERS_BYTES_MOST = 16384 };
enum { ACK_WAIT_MS = 5, STALL_MS = 30000, DRAIN_MS = 2000, STORE_EVERY_MS = 100, CHECK_EVERY_MS = 1000 };

typedef struct page page;
typedef struct ticket {
  trilha_kafka_ticket link; /* first */
  page *of;
} ticket;

struct page {
  ticket tickets[PAGE_ROWS];
  size_t rows, unacknowledged;
  int64_t last[TRILHA_CONSUMER_TYPES_MAX]; /* of each type; 0: the page has none */
  unsigned char last_id[16];
  bool alone; /* one record that the broker may refuse: nothing else is in flight, or a gap could open */
};

typedef struct trilha_kafka_forwarder {
  trilha_consumer *c;
  trilha_kafka_settings *settings;
  trilha_kafka_link link;
  trilha_kafka_log_reader reader;
  page pages[PAGES]; /* a ring */
  size_t oldest, open;
  bool must_drain; /* the next record must travel alone */
  trilha_error refusal;
  trilha_deadline stalled_at;
} forwarder;

static void on_report(void *user, trilha_kafka_ticket *sent, const trilha_error *error) {
  forwarder *w = user;
  if (error == NULL) ((ticket *)sent)->of->unacknowledged--;
  if (error != NULL && error->status == TRILHA_INVALID) trilha_error_copy(&w->refusal, error);
}

static trilha_text uuid_text(bool has, const unsigned char id[16], char out[TRILHA_UUID_TEXT_SIZE]) {
  if (!has) return (trilha_text){0};
  trilha_uuid_format(id, out);
  return (trilha_text){out, TRILHA_UUID_TEXT_SIZE - 1};
}

static trilha_status send_row(forwarder *w, const trilha_event_row *row, ticket *t, trilha_error *err) {
  char id[TRILHA_UUID_TEXT_SIZE], correlation[TRILHA_UUID_TEXT_SIZE], causation[TRILHA_UUID_TEXT_SIZE];
  char occurred[TRILHA_TIMESTAMP_SIZE], recorded[TRILHA_TIMESTAMP_SIZE];
  char sequence[TRILHA_KAFKA_DIGITS_SIZE], log_sequence[TRILHA_KAFKA_DIGITS_SIZE];
  trilha_timestamp_format(row->timestamp_us, occurred);
  trilha_timestamp_format(row->criado_em_us, recorded);
  trilha_kafka_record record = {
      .fields = {[TRILHA_CE_ID] = uuid_text(true, row->event_id, id),
                 [TRILHA_CE_SOURCE] = row->origem,
                 [TRILHA_CE_TYPE] = row->tipo,
                 [TRILHA_CE_TIME] = trilha_text_of(occurred),
                 [TRILHA_CE_VERSION] = row->versao_schema,
                 [TRILHA_CE_SUBJECT] = row->aggregate_key,
                 [TRILHA_CE_AGGREGATE_TYPE] = row->aggregate_type,
                 [TRILHA_CE_CORRELATION] = uuid_text(row->has_correlacao_id, row->correlacao_id, correlation),
                 [TRILHA_CE_CAUSATION] = uuid_text(row->has_causation_id, row->causation_id, causation),
                 [TRILHA_CE_TENANT] = row->tenant_id,
                 [TRILHA_CE_COMPANY] = row->company_id,
                 [TRILHA_CE_LOG_SEQUENCE] = trilha_kafka_digits(row->sequence_number, log_sequence),
                 [TRILHA_CE_RECORDED] = trilha_text_of(recorded),
                 [TRILHA_CE_PAYLOAD_STATE] = TRILHA_TEXT("redigido"),
                 [TRILHA_CE_TRACEPARENT] = row->traceparent,
                 [TRILHA_CE_TRACESTATE] = row->tracestate,
                 [TRILHA_CE_SEALED] = row->sealed},
      .payload = row->payload};
  if (row->has_aggregate_sequence)
    record.fields[TRILHA_CE_SEQUENCE] = trilha_kafka_digits(row->aggregate_sequence, sequence);
  return trilha_kafka_link_send(&w->link, &record, &t->link, err);
}

static page *page_at(forwarder *w, size_t index) {
  return &w->pages[(w->oldest + index) % PAGES];
}

/* CANCELLED ends the page before this row. An event that came from Kafka is not sent back. */
static trilha_status take_row(forwarder *w, const trilha_event_row *row, size_t type, trilha_error *err) {
  page *p = page_at(w, w->open);
  const bool large = row->payload.size + row->sealed.size + HEADERS_BYTES_MOST >= w->link.batch_bytes;
  w->must_drain = large && (w->open > 0 || p->rows > 0);
  if (w->must_drain || p->alone) return TRILHA_CANCELLED;
  if (!trilha_is_imported(row)) {
    p->tickets[p->rows].of = p;
    const trilha_status status = send_row(w, row, &p->tickets[p->rows], err);
    if (status != TRILHA_OK) return status;
    p->unacknowledged++;
  }
  p->last[type] = w->c->positions[type].last_sequence = row->sequence_number;
  memcpy(p->last_id, row->event_id, sizeof p->last_id);
  p->alone = large;
  p->rows++;
  return TRILHA_OK;
}

/* *ret_idle: the log has nothing more. */
static trilha_status send_page(forwarder *w, bool *ret_idle, trilha_error *err) {
  page *p = page_at(w, w->open);
  trilha_kafka_log_page *read = NULL;
  trilha_error own = {0};
  p->rows = p->unacknowledged = 0;
  p->alone = false;
  memset(p->last, 0, sizeof p->last);
  trilha_status status = trilha_kafka_log_read(&w->reader, &read, err);
  if (status != TRILHA_OK) return status;
  while (read->next < read->count &&
         (status = take_row(w, &read->rows[read->next], read->types[read->next], &own)) == TRILHA_OK)
    read->next++;
  if (w->open == 0) w->stalled_at = trilha_deadline_in_ms(STALL_MS);
  if (p->rows > 0) w->open++;
  *ret_idle = read->count == 0;
  const bool cut = status == TRILHA_CANCELLED || strcmp(own.code, "KAFKA_QUEUE_FULL") == 0;
  return status == TRILHA_OK || cut ? TRILHA_OK : trilha_error_copy(err, &own);
}

/* Notes the cursor moves of the acknowledged pages; trilha_consumer_store_moves() stores them. */
static void retire_pages(forwarder *w) {
  trilha_consumer *c = w->c;
  for (; w->open > 0 && page_at(w, 0)->unacknowledged == 0; w->oldest++, w->open--) {
    const page *p = page_at(w, 0);
    for (size_t i = 0; i < c->options.type_count; i++)
      if (p->last[i] != 0) c->moves[i] = (trilha_cursor){.tipo = c->types[i], .last_sequence = p->last[i]};
    memcpy(c->resolved[0], p->last_id, sizeof p->last_id);
    c->move_count = 1;
    w->stalled_at = trilha_deadline_in_ms(STALL_MS);
  }
}

/* Records linger only while there are more to send: waiting flushes them. */
static trilha_status collect_reports(forwarder *w, int wait_ms, trilha_error *err) {
  trilha_error failure = {0};
  if (wait_ms > 0) trilha_kafka_link_flush(&w->link, wait_ms);
  trilha_status status = trilha_kafka_link_poll(&w->link, 0, &failure);
  retire_pages(w);
  if (w->refusal.status != TRILHA_OK) return trilha_error_copy(err, &w->refusal);
  if (status != TRILHA_OK || w->open == 0 || !trilha_deadline_passed(w->stalled_at))
    return trilha_error_copy(err, &failure);
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "KAFKA_TIMEOUT",
                          "Kafka acknowledged nothing for %d s; the events will be sent again", STALL_MS / 1000);
}

static trilha_status wait_for_events(trilha_consumer *c, trilha_error *err) {
  int64_t lowest = INT64_MAX;
  for (size_t i = 0; i < c->options.type_count; i++)
    if (c->positions[i].last_sequence < lowest) lowest = c->positions[i].last_sequence;
  const trilha_status status =
      c->store->op->wait(c->store, lowest, trilha_deadline_in_ms(TRILHA_CONSUMER_WAIT_MS), err);
  return status == TRILHA_TIMEOUT ? TRILHA_OK : status;
}

static trilha_status copy_log(forwarder *w, trilha_error *err) {
  trilha_consumer *c = w->c;
  trilha_deadline store_at = trilha_deadline_in_ms(0), check_at = trilha_deadline_in_ms(CHECK_EVERY_MS);
  trilha_status status = TRILHA_OK;
  while (status == TRILHA_OK && !trilha_consumer_must_end(c)) {
    const size_t open = w->open;
    bool idle = false;
    if (open == 0 || (open < PAGES && !w->must_drain && !page_at(w, 0)->alone)) status = send_page(w, &idle, err);
    const bool sent = w->open > open, done = idle && open == 0;
    if (status == TRILHA_OK) status = collect_reports(w, sent || done ? 0 : ACK_WAIT_MS, err);
    if (status == TRILHA_OK && c->move_count > 0 && (trilha_deadline_passed(store_at) || (done && c->options.once))) {
      status = trilha_consumer_store_moves(c, err);
      store_at = trilha_deadline_in_ms(STORE_EVERY_MS);
    }
    if (status == TRILHA_OK && trilha_deadline_passed(check_at)) {
      status = trilha_consumer_check_cursors(c, err);
      if (status == TRILHA_OK) status = trilha_consumer_check_pause(c, err);
      check_at = trilha_deadline_in_ms(CHECK_EVERY_MS);
    }
    if (done && c->options.once) break;
    if (status == TRILHA_OK && done) status = wait_for_events(c, err);
  }
  return status;
}

trilha_status trilha_kafka_forward(trilha_consumer *c, trilha_error *err) {
  forwarder *w = c->forwarder;
  w->open = 0;
  w->must_drain = false;
  trilha_error_clear(&w->refusal);
  trilha_status status = trilha_consumer_read_positions(c, err);
  if (status == TRILHA_OK) status = trilha_consumer_begin_turn(c, err);
  if (status == TRILHA_OK) status = trilha_kafka_link_connect(&w->link, err);
  if (status != TRILHA_OK) return status;
  trilha_kafka_log_reader_init(&w->reader, c);
  status = copy_log(w, err);
  trilha_kafka_log_reader_done(&w->reader);
  for (const trilha_deadline end = trilha_deadline_in_ms(DRAIN_MS); w->open > 0 && !trilha_deadline_passed(end);)
    if (collect_reports(w, ACK_WAIT_MS, NULL) != TRILHA_OK) break;
  trilha_kafka_link_disconnect(&w->link);
  return status;
}

void trilha_kafka_forwarder_free(forwarder *take_forwarder) {
  if (take_forwarder == NULL) return;
  trilha_kafka_settings_free(take_forwarder->settings);
  free(take_forwarder);
}

/* A consumer must have one, but a forwarder has no dead letters and calls no handler. */
static trilha_status no_handler(void *user, const trilha_event *event, trilha_delivery *delivery) {
  return TRILHA_UNSUPPORTED;
}

static trilha_status create_consumer(const trilha_reprocessor *parts, forwarder *w, bool once, trilha_error *err) {
  const trilha_kafka_settings *s = w->settings;
  const trilha_consumer_options options = {.colonia = TRILHA_TEXT("kafka-forwarder"),
                                           .types = s->forward_types.items,
                                           .type_count = s->forward_types.count,
                                           .handler = no_handler,
                                           .batch_max = PAGE_ROWS,
                                           .from = s->forward_start.from,
                                           .from_sequence = s->forward_start.sequence,
                                           .once = once};
  if (options.type_count == 0)
    return trilha_error_set(err, TRILHA_USAGE, "KAFKA_NOT_CONFIGURED", "nothing to forward: set kafka.forward.types");
  w->link = (trilha_kafka_link){.client.settings = s, .gapless = true, .report = on_report, .user = w};
  for (size_t i = 0; i < options.type_count; i++)
    w->link.needed |= (uint64_t)1 << (unsigned)trilha_kafka_topic_of(s, options.types[i]) % TRILHA_KAFKA_TOPICS_MAX;
  const trilha_status status = trilha_rdkafka_load(err);
  if (status != TRILHA_OK) return status;
  return trilha_consumer_create(parts->bus, parts->store, parts->deadletter, parts->diagnostics, &options, &w->c, err);
}

trilha_status trilha_kafka_forwarder_create(const trilha_reprocessor *parts, trilha_text settings, bool once,
                                            trilha_consumer **ret_consumer, trilha_error *err) {
  forwarder *w = calloc(1, sizeof *w);
  if (w == NULL) return trilha_error_no_memory(err);
  trilha_status status = trilha_kafka_settings_parse(settings, &w->settings, err);
  if (status == TRILHA_OK) status = create_consumer(parts, w, once, err);
  if (status != TRILHA_OK) {
    trilha_kafka_forwarder_free(w);
    return status;
  }
  w->c->forwarder = w;
  *ret_consumer = w->c;
  return TRILHA_OK;
}
