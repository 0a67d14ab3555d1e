/* consumer/kafka/forward: a durable consumer that copies the log to Kafka.
 *
 * Pages of the log are sent without waiting for each other. A type's cursor moves past an event only when the broker
 * has acknowledged it and every earlier event of its topic. A topic that fails is held at that event while the others
 * go on. A pass over the log begins at the cursors, and the next pass tries the held topics again.
 *
 * The first event of each topic in a pass travels alone. It is the one that failed before, so a topic that keeps
 * failing does not get the later events of its other partitions again and again. */
#include <stdlib.h>

#include "base/error.h"
#include "base/idle.h"
#include "base/uuid.h"
#include "bus/import.h"
#include "consumer/kafka/forward_holds.h"
#include "consumer/kafka/kafka_internal.h"
#include "consumer/kafka/log_reader.h"
#include "consumer/kafka/operate.h"
#include "kafka/link.h"

enum { PAGES = 4, BATCH_MAX = 1000, ACK_WAIT_MS = 5, DRAIN_MS = 2000, STORE_EVERY_MS = 100, CHECK_EVERY_MS = 1000 };
enum { RETRY_FIRST_MS = 1000, RETRY_MOST_MS = 30000 };

typedef enum row_state { ROW_OPEN, ROW_ACCEPTED, ROW_FAILED } row_state;

typedef struct ticket {
  trilha_kafka_link_run run; /* first */
  const trilha_kafka_log_row *row;
  row_state state;
} ticket;

typedef struct page {
  size_t taken, retired; /* of its rows */
  trilha_kafka_log_page read;
  ticket tickets[TRILHA_KAFKA_PAGE_ROWS];
} page;

typedef struct topic {
  bool begun;        /* an event was sent in this pass */
  bool blocked;      /* its cursors have reached an event that failed */
  int64_t failed_at; /* the sequence number of the first event that failed in this pass; 0: none */
} topic;

typedef struct trilha_kafka_forwarder {
  trilha_consumer *consumer;
  trilha_kafka_settings *settings;
  trilha_kafka_link link;
  trilha_kafka_log_reader reader;
  topic topics[TRILHA_KAFKA_TOPICS_MAX], *topic_of[TRILHA_CONSUMER_TYPES_MAX];
  bool held[TRILHA_CONSUMER_TYPES_MAX]; /* of each type: its topic has failed */
  size_t held_count;
  trilha_kafka_holds holds; /* a topic's stays through the next pass, until that finds it gone */
  trilha_deadline retry_at; /* of the held topics */
  int64_t retry_ms;
  const ticket *alone; /* nothing is sent before its report */
  size_t oldest, open;
  page pages[PAGES]; /* a ring */
} forwarder;

/* --- sending ---------------------------------------------------------------------------------------------------- */

static trilha_text uuid_text(bool has, const unsigned char id[16], char out[TRILHA_UUID_TEXT_SIZE]) {
  if (!has) return (trilha_text){0};
  trilha_uuid_format(id, out);
  return (trilha_text){out, TRILHA_UUID_TEXT_SIZE - 1};
}

static void describe(const trilha_kafka_link_run *run, size_t index, trilha_kafka_texts *texts,
                     trilha_kafka_record *ret_record) {
  const trilha_event_row *row = &((const ticket *)run)->row->event;
  trilha_timestamp_format(row->timestamp_us, texts->times[0]);
  trilha_timestamp_format(row->criado_em_us, texts->times[1]);
  *ret_record = (trilha_kafka_record){
      .fields = {[TRILHA_CE_ID] = uuid_text(true, row->event_id, texts->ids[0]),
                 [TRILHA_CE_SOURCE] = row->origem,
                 [TRILHA_CE_TYPE] = row->tipo,
                 [TRILHA_CE_TIME] = trilha_text_of(texts->times[0]),
                 [TRILHA_CE_VERSION] = row->versao_schema,
                 [TRILHA_CE_SUBJECT] = row->aggregate_key,
                 [TRILHA_CE_AGGREGATE_TYPE] = row->aggregate_type,
                 [TRILHA_CE_CORRELATION] = uuid_text(row->has_correlacao_id, row->correlacao_id, texts->ids[1]),
                 [TRILHA_CE_CAUSATION] = uuid_text(row->has_causation_id, row->causation_id, texts->ids[2]),
                 [TRILHA_CE_TENANT] = row->tenant_id,
                 [TRILHA_CE_COMPANY] = row->company_id,
                 [TRILHA_CE_LOG_SEQUENCE] = trilha_digits(row->sequence_number, texts->digits[0]),
                 [TRILHA_CE_RECORDED] = trilha_text_of(texts->times[1]),
                 [TRILHA_CE_PAYLOAD_STATE] = TRILHA_TEXT("redigido"),
                 [TRILHA_CE_TRACEPARENT] = row->traceparent,
                 [TRILHA_CE_TRACESTATE] = row->tracestate,
                 [TRILHA_CE_SEALED] = row->sealed},
      .payload = row->payload};
  if (row->has_aggregate_sequence)
    ret_record->fields[TRILHA_CE_SEQUENCE] = trilha_digits(row->aggregate_sequence, texts->digits[1]);
}

static void hold_topic(forwarder *w, const trilha_kafka_log_row *row, const trilha_error *why) {
  topic *t = w->topic_of[row->type];
  if (t->failed_at != 0 && t->failed_at < row->event.sequence_number) return;
  t->failed_at = row->event.sequence_number;
  trilha_error error = *why;
  trilha_error_while(&error, "forwarding event %lld", (long long)t->failed_at);
  trilha_kafka_holds_set(&w->holds, (size_t)(t - w->topics), t->failed_at, &error);
  if (why->status == TRILHA_INVALID) /* the link logs the other faults */
    trilha_kafka_link_hold(&w->link, (size_t)(t - w->topics), &error);
  if (w->held_count == 0) w->retry_at = trilha_deadline_in_ms(w->retry_ms);
  for (size_t i = 0; i < w->consumer->options.type_count; i++) {
    w->held_count += w->topic_of[i] == t && !w->held[i];
    w->held[i] |= w->topic_of[i] == t;
  }
}

/* Unless it has failed in this pass. */
static void release_topic(forwarder *w, const topic *t) {
  trilha_kafka_holds_clear(&w->holds, TRILHA_KAFKA_HOLD_OF_CLUSTER);
  if (t->failed_at != 0) return;
  trilha_kafka_holds_clear(&w->holds, (size_t)(t - w->topics));
  trilha_kafka_link_release(&w->link, (size_t)(t - w->topics));
}

static void on_report(void *user, trilha_kafka_link_run *run, const trilha_kafka_failure *failure) {
  forwarder *w = user;
  ticket *sent = (ticket *)run;
  sent->state = failure == NULL ? ROW_ACCEPTED : ROW_FAILED;
  if (w->alone == sent && failure == NULL) release_topic(w, w->topic_of[sent->row->type]);
  if (w->alone == sent) w->alone = NULL;
  if (failure != NULL && failure->scope != TRILHA_KAFKA_OF_LINK) hold_topic(w, sent->row, &failure->error);
}

static page *page_at(forwarder *w, size_t index) {
  return &w->pages[(w->oldest + index) % PAGES];
}

/* An event that came from Kafka is not sent back. */
static void take_rows(forwarder *w, page *p) {
  for (; p->taken < p->read.count && w->alone == NULL; p->taken++) {
    const trilha_kafka_log_row *row = &p->read.rows[p->taken];
    ticket *t = &p->tickets[p->taken];
    *t = (ticket){.run = {.count = 1}, .row = row};
    if (w->held[row->type] || trilha_is_imported(&row->event)) {
      t->state = w->held[row->type] ? ROW_FAILED : ROW_ACCEPTED;
      continue;
    }
    if (!w->topic_of[row->type]->begun) w->alone = t;
    w->topic_of[row->type]->begun = true;
    trilha_kafka_link_add(&w->link, &t->run);
  }
}

/* Gives the link the rest of the newest page, or another page. *ret_idle: the log has nothing more. */
static trilha_status feed(forwarder *w, bool *ret_busy, bool *ret_idle, trilha_error *err) {
  page *p = w->open > 0 ? page_at(w, w->open - 1) : NULL;
  if (w->alone != NULL) return TRILHA_OK;
  if (p == NULL || p->taken == p->read.count) {
    /* While pages are open, one stays free for reading ahead. */
    if (w->open >= PAGES - 1) return TRILHA_OK;
    p = page_at(w, w->open);
    const trilha_status status =
        trilha_kafka_log_read(&w->reader, w->held, &p->read, &page_at(w, w->open + 1)->read, err);
    if (status != TRILHA_OK) return status;
    *ret_idle = p->read.count == 0;
    if (*ret_idle) return TRILHA_OK;
    p->taken = p->retired = 0;
    w->open++;
  }
  take_rows(w, p);
  *ret_busy = true;
  return TRILHA_OK;
}

/* --- the cursors ------------------------------------------------------------------------------------------------ */

/* Notes the cursor moves of the answered events; trilha_consumer_store_moves() stores them. */
static void retire_rows(forwarder *w) {
  trilha_consumer *c = w->consumer;
  for (; w->open > 0; w->oldest++, w->open--) {
    page *p = page_at(w, 0);
    for (; p->retired < p->taken && p->tickets[p->retired].state != ROW_OPEN; p->retired++) {
      const trilha_kafka_log_row *row = &p->read.rows[p->retired];
      topic *t = w->topic_of[row->type];
      t->blocked |= p->tickets[p->retired].state == ROW_FAILED;
      if (t->blocked) continue;
      c->moves[row->type] = (trilha_cursor){.tipo = c->types[row->type], .last_sequence = row->event.sequence_number};
      memcpy(c->resolved[0], row->event.event_id, sizeof row->event.event_id);
      c->move_count = 1;
    }
    if (p->retired < p->read.count) return;
  }
}

static trilha_status exchange(forwarder *w, int wait_ms, trilha_error *err) {
  const trilha_status status = trilha_kafka_link_poll(&w->link, w->link.ready != NULL ? 0 : wait_ms, err);
  if (status == TRILHA_OK) trilha_kafka_link_send(&w->link);
  retire_rows(w);
  return status;
}

/* --- a pass ----------------------------------------------------------------------------------------------------- */

static void expect_events(const forwarder *w) {
  trilha_consumer *c = w->consumer;
  int64_t lowest = INT64_MAX;
  for (size_t i = 0; i < c->options.type_count; i++)
    if (!w->held[i] && c->positions[i].last_sequence < lowest) lowest = c->positions[i].last_sequence;
  trilha_consumer_expect_events(c, lowest);
}

static bool all_are_held(const forwarder *w) {
  return w->held_count == w->consumer->options.type_count;
}

static bool must_retry(const forwarder *w) {
  return w->held_count > 0 && !w->consumer->options.once && trilha_deadline_passed(w->retry_at);
}

static trilha_status copy_log(forwarder *w, trilha_error *err) {
  trilha_consumer *c = w->consumer;
  trilha_deadline store_at = trilha_deadline_in_ms(0), check_at = trilha_deadline_in_ms(CHECK_EVERY_MS);
  trilha_status status = TRILHA_OK;
  while (status == TRILHA_OK && !trilha_consumer_must_end(c)) {
    const bool ending = all_are_held(w) || must_retry(w), was_empty = w->link.runs == 0;
    const bool reads = !ending && trilha_consumer_await_events(c);
    bool busy = false, idle = !ending && !reads;
    if (reads) status = feed(w, &busy, &idle, err);
    const bool done = was_empty && (idle || ending);
    if (status == TRILHA_OK) status = exchange(w, busy || done ? 0 : ACK_WAIT_MS, err);
    for (size_t i = 0; done && idle && i < w->settings->topic_count; i++) release_topic(w, &w->topics[i]);
    const bool last = done && (ending || c->options.once);
    if (status == TRILHA_OK && c->move_count > 0 && (trilha_deadline_passed(store_at) || last)) {
      status = trilha_consumer_store_moves(c, err);
      store_at = trilha_deadline_in_ms(STORE_EVERY_MS);
    }
    if (status == TRILHA_OK && trilha_deadline_passed(check_at)) {
      trilha_kafka_holds_store(&w->holds, w->settings, c->store);
      status = trilha_consumer_check_cursors(c, err);
      check_at = trilha_deadline_in_ms(trilha_idle_poll_ms(CHECK_EVERY_MS));
    }
    if (status == TRILHA_OK) status = trilha_consumer_notice_pause(c, err);
    if (last) break;
    if (status == TRILHA_OK && done && reads) expect_events(w);
  }
  return status;
}

static trilha_status run_pass(forwarder *w, trilha_error *err) {
  w->open = w->held_count = 0;
  w->alone = NULL;
  memset(w->held, 0, sizeof w->held);
  memset(w->topics, 0, sizeof w->topics);
  trilha_watch_disarm(&w->consumer->chores.events); /* a pass may begin at earlier positions */
  trilha_kafka_log_reader_init(&w->reader, w->consumer);
  const trilha_status status = copy_log(w, err);
  trilha_kafka_log_reader_done(&w->reader);
  if (status == TRILHA_OK) trilha_kafka_holds_store(&w->holds, w->settings, w->consumer->store);
  w->retry_ms = w->held_count == 0 ? RETRY_FIRST_MS : w->retry_ms + w->retry_ms / 4;
  if (w->retry_ms > RETRY_MOST_MS) w->retry_ms = RETRY_MOST_MS;
  return status;
}

/* A refusal comes first, because it ends the run, whereas the consumer tries again after any other error. */
static trilha_status reason_of_hold(const forwarder *w, trilha_error *err) {
  const trilha_error *found = NULL;
  for (size_t i = 0; i < w->settings->topic_count; i++) {
    const trilha_error *why = &w->holds.items[i].error;
    if (w->topics[i].failed_at != 0 && (found == NULL || why->status == TRILHA_INVALID)) found = why;
  }
  return found == NULL ? TRILHA_OK : trilha_error_copy(err, found);
}

/* Returns when all topics are held, at the end with `once`, or when the turn must end. */
static trilha_status run_passes(forwarder *w, trilha_error *err) {
  trilha_consumer *c = w->consumer;
  trilha_status status = trilha_kafka_link_connect(&w->link, err);
  if (status == TRILHA_OK) trilha_kafka_note_compacted(c->store, w->link.client.settings, &w->link.compacted);
  w->retry_ms = RETRY_FIRST_MS;
  while (status == TRILHA_OK) {
    status = run_pass(w, err);
    if (status != TRILHA_OK || trilha_consumer_must_end(c) || all_are_held(w) || c->options.once) break;
    status = trilha_consumer_read_positions(c, err);
  }
  for (const trilha_deadline end = trilha_deadline_in_ms(DRAIN_MS); w->link.runs > 0 && !trilha_deadline_passed(end);)
    if (exchange(w, ACK_WAIT_MS, NULL) != TRILHA_OK) break;
  trilha_kafka_link_disconnect(&w->link, &(trilha_error){0});
  return status;
}

trilha_status trilha_kafka_forward(trilha_consumer *c, trilha_error *err) {
  forwarder *w = c->forwarder;
  trilha_error own = {0};
  trilha_status status = trilha_consumer_read_positions(c, err);
  if (status == TRILHA_OK) status = trilha_consumer_begin_turn(c, err);
  if (status != TRILHA_OK) return status;
  if (run_passes(w, &own) == TRILHA_OK) return trilha_consumer_must_end(c) ? TRILHA_OK : reason_of_hold(w, err);
  if (strncmp(own.code, "KAFKA_", strlen("KAFKA_")) == 0) {
    trilha_kafka_holds_set(&w->holds, TRILHA_KAFKA_HOLD_OF_CLUSTER, 0, &own);
    trilha_kafka_holds_store(&w->holds, w->settings, c->store);
  }
  return trilha_error_copy(err, &own);
}

void trilha_kafka_forwarder_free(forwarder *take_forwarder) {
  if (take_forwarder == NULL) return;
  for (size_t i = 0; i < PAGES; i++) trilha_arena_done(&take_forwarder->pages[i].read.arena);
  trilha_kafka_link_done(&take_forwarder->link);
  trilha_kafka_settings_free(take_forwarder->settings);
  free(take_forwarder);
}

/* A consumer must have one, but a forwarder has no dead letters and calls no handler. */
static trilha_status no_handler(void *user, const trilha_event *event, trilha_delivery *delivery) {
  return TRILHA_UNSUPPORTED;
}

/* The settings guarantee that each forwarded type has a topic. */
static unsigned topic_index(const trilha_kafka_settings *s, trilha_text type) {
  return (unsigned)trilha_kafka_topic_of(s, type) % TRILHA_KAFKA_TOPICS_MAX;
}

static trilha_status create_consumer(const trilha_reprocessor *parts, forwarder *w, bool once, trilha_error *err) {
  const trilha_kafka_settings *s = w->settings;
  const trilha_consumer_options options = {.colonia = TRILHA_TEXT("kafka-forwarder"),
                                           .types = s->forward_types.items,
                                           .type_count = s->forward_types.count,
                                           .handler = no_handler,
                                           .batch_max = BATCH_MAX,
                                           .from = s->forward_start.from,
                                           .from_sequence = s->forward_start.sequence,
                                           .once = once};
  if (options.type_count == 0)
    return trilha_error_set(err, TRILHA_USAGE, "KAFKA_NOT_CONFIGURED", "nothing to forward: set kafka.forward.types");
  w->link =
      (trilha_kafka_link){.client.settings = s, .gapless = true, .describe = describe, .report = on_report, .user = w};
  for (size_t i = 0; i < options.type_count; i++) w->link.needed |= (uint64_t)1 << topic_index(s, options.types[i]);
  const trilha_status status = trilha_rdkafka_load(err);
  if (status != TRILHA_OK) return status;
  return trilha_consumer_create(parts->bus, parts->store, parts->deadletter, parts->diagnostics, &options, &w->consumer,
                                err);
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
  for (size_t i = 0; i < w->consumer->options.type_count; i++)
    w->topic_of[i] = &w->topics[topic_index(w->settings, w->consumer->types[i])];
  w->link.diagnostics = w->link.client.diagnostics = &w->consumer->diagnostics;
  w->consumer->forwarder = w;
  *ret_consumer = w->consumer;
  return TRILHA_OK;
}
