/* consumer/kafka/forward_queues: sends each topic's events, and moves its cursors. See forward_queues.h. */
#include "consumer/kafka/forward_queues.h"

#include <stdlib.h>

#include "base/error.h"
#include "bus/import.h"

enum { QUEUE_PAGES = 3, RETRY_FIRST_MS = 1000, RETRY_MOST_MS = 30000 };

typedef enum ticket_state { TICKET_OPEN, TICKET_ACCEPTED, TICKET_FAILED } ticket_state;

typedef struct trilha_kafka_ticket {
  trilha_kafka_link_run run; /* first */
  const trilha_kafka_log_row *row;
  struct trilha_kafka_page *page;
  struct trilha_kafka_ticket *next;
  ticket_state state;
} ticket;

typedef struct trilha_kafka_page {
  struct trilha_kafka_page *next_spare;
  size_t queued; /* of its tickets */
  trilha_kafka_log_page read;
  ticket tickets[TRILHA_KAFKA_PAGE_ROWS];
} page;

/* --- reading ---------------------------------------------------------------------------------------------------- */

/* NULL: no memory. */
static page *take_page(trilha_kafka_forwarder *w) {
  page *p = w->spare_pages;
  if (p == NULL) return calloc(1, sizeof *p);
  w->spare_pages = p->next_spare;
  return p;
}

static void keep_page(trilha_kafka_forwarder *w, page *p) {
  p->next_spare = w->spare_pages;
  w->spare_pages = p;
}

bool trilha_kafka_queue_takes_events(const trilha_kafka_queue *q) {
  return q->state != TRILHA_KAFKA_QUEUE_HELD && q->pages < QUEUE_PAGES;
}

static void push(trilha_kafka_queue *q, ticket *t) {
  q->pages += q->tail == NULL || q->tail->page != t->page;
  *(q->tail == NULL ? &q->head : &q->tail->next) = t;
  q->tail = t;
  if (q->unsent == NULL) q->unsent = t;
}

static void pop(trilha_kafka_forwarder *w, trilha_kafka_queue *q) {
  const ticket *t = q->head;
  q->head = t->next;
  if (q->head == NULL) q->tail = NULL;
  q->pages -= q->head == NULL || q->head->page != t->page;
  if (--t->page->queued > 0) return;
  keep_page(w, t->page);
  w->open_pages--;
}

trilha_status trilha_kafka_queues_fill(trilha_kafka_forwarder *w, trilha_error *err) {
  bool skipped[TRILHA_CONSUMER_TYPES_MAX];
  for (size_t i = 0; i < w->consumer->options.type_count; i++)
    skipped[i] = !trilha_kafka_queue_takes_events(w->queue_of[i]);
  page *p = w->next_page != NULL ? w->next_page : take_page(w);
  if (p == NULL) return trilha_error_no_memory(err);
  w->next_page = take_page(w);
  const trilha_status status =
      trilha_kafka_log_read(&w->reader, skipped, &p->read, w->next_page == NULL ? NULL : &w->next_page->read, err);
  p->queued = status == TRILHA_OK ? p->read.count : 0;
  w->caught_up = status == TRILHA_OK && p->queued == 0;
  for (size_t i = 0; i < p->queued; i++) {
    p->tickets[i] = (ticket){.run.count = 1, .row = &p->read.rows[i], .page = p};
    push(w->queue_of[p->read.rows[i].type], &p->tickets[i]);
  }
  if (p->queued > 0)
    w->open_pages++;
  else
    keep_page(w, p);
  return status;
}

void trilha_kafka_queue_retry(trilha_kafka_forwarder *w, trilha_kafka_queue *q) {
  *q = (trilha_kafka_queue){.retry_ms = q->retry_ms};
  w->caught_up = false;
  for (size_t i = 0; i < w->consumer->options.type_count; i++)
    if (w->queue_of[i] == q) trilha_kafka_log_rewind(&w->reader, i);
}

void trilha_kafka_queues_done(trilha_kafka_forwarder *w) {
  for (size_t i = 0; i < w->settings->topic_count; i++) {
    while (w->queues[i].head != NULL) pop(w, &w->queues[i]);
    w->queues[i] = (trilha_kafka_queue){0};
  }
  if (w->next_page != NULL) keep_page(w, w->next_page);
  w->next_page = NULL;
  w->caught_up = false;
  while (w->spare_pages != NULL) {
    page *p = take_page(w);
    trilha_arena_done(&p->read.arena);
    free(p);
  }
}

/* --- sending ---------------------------------------------------------------------------------------------------- */

static trilha_text uuid_text(bool has, const unsigned char id[16], char out[TRILHA_UUID_TEXT_SIZE]) {
  if (!has) return (trilha_text){0};
  trilha_uuid_format(id, out);
  return (trilha_text){out, TRILHA_UUID_TEXT_SIZE - 1};
}

void trilha_kafka_describe_ticket(const trilha_kafka_link_run *run, size_t index, trilha_kafka_texts *texts,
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

static void hold(trilha_kafka_forwarder *w, trilha_kafka_queue *q, int64_t sequence_number, const trilha_error *why) {
  if (q->state != TRILHA_KAFKA_QUEUE_HELD) {
    q->state = TRILHA_KAFKA_QUEUE_HELD;
    q->retry_ms = q->retry_ms == 0 ? RETRY_FIRST_MS : q->retry_ms + q->retry_ms / 4;
    if (q->retry_ms > RETRY_MOST_MS) q->retry_ms = RETRY_MOST_MS;
    q->retry_at = trilha_deadline_in_ms(q->retry_ms);
  } else if (q->failed_at < sequence_number) {
    return;
  }
  q->failed_at = sequence_number;
  trilha_error error = *why;
  trilha_error_while(&error, "forwarding event %lld", (long long)sequence_number);
  trilha_kafka_holds_set(&w->holds, (size_t)(q - w->queues), sequence_number, &error);
  if (why->status == TRILHA_INVALID) /* the link logs the other faults */
    trilha_kafka_link_hold(&w->link, (size_t)(q - w->queues), &error);
}

static void end_hold(trilha_kafka_forwarder *w, trilha_kafka_queue *q) {
  q->retry_ms = 0;
  trilha_kafka_holds_clear(&w->holds, TRILHA_KAFKA_HOLD_OF_CLUSTER);
  trilha_kafka_holds_clear(&w->holds, (size_t)(q - w->queues));
  trilha_kafka_link_release(&w->link, (size_t)(q - w->queues));
}

void trilha_kafka_report_ticket(void *user, trilha_kafka_link_run *run, const trilha_kafka_failure *failure) {
  trilha_kafka_forwarder *w = user;
  ticket *sent = (ticket *)run;
  trilha_kafka_queue *q = w->queue_of[sent->row->type];
  sent->state = failure == NULL ? TICKET_ACCEPTED : TICKET_FAILED;
  if (failure != NULL && failure->scope != TRILHA_KAFKA_OF_LINK)
    hold(w, q, sent->row->event.sequence_number, &failure->error);
  if (failure != NULL || q->state != TRILHA_KAFKA_QUEUE_PROBING) return;
  q->state = TRILHA_KAFKA_QUEUE_FLOWING;
  end_hold(w, q);
}

static void send_queued(trilha_kafka_forwarder *w, trilha_kafka_queue *q) {
  for (; q->unsent != NULL && q->state != TRILHA_KAFKA_QUEUE_PROBING; q->unsent = q->unsent->next) {
    if (q->state == TRILHA_KAFKA_QUEUE_HELD) {
      q->unsent->state = TICKET_FAILED;
    } else if (trilha_is_imported(&q->unsent->row->event)) { /* an event that came from Kafka is not sent back */
      q->unsent->state = TICKET_ACCEPTED;
    } else {
      if (q->state == TRILHA_KAFKA_QUEUE_NEW) q->state = TRILHA_KAFKA_QUEUE_PROBING;
      trilha_kafka_link_add(&w->link, &q->unsent->run);
    }
  }
}

/* The store checks the id of the highest move, and the queues do not move in the order of the log. */
static void note_move(trilha_kafka_forwarder *w, const trilha_kafka_log_row *row) {
  trilha_consumer *c = w->consumer;
  c->moves[row->type] = (trilha_cursor){.tipo = c->types[row->type], .last_sequence = row->event.sequence_number};
  if (c->move_count > 0 && row->event.sequence_number < w->highest_move) return;
  w->highest_move = row->event.sequence_number;
  memcpy(c->resolved[0], row->event.event_id, sizeof row->event.event_id);
  c->move_count = 1;
}

static void pass_answered(trilha_kafka_forwarder *w, trilha_kafka_queue *q) {
  for (; q->head != NULL && q->head->state != TICKET_OPEN; pop(w, q)) {
    q->blocked |= q->head->state == TICKET_FAILED;
    if (!q->blocked) note_move(w, q->head->row);
  }
}

void trilha_kafka_queues_advance(trilha_kafka_forwarder *w) {
  for (size_t i = 0; i < w->settings->topic_count; i++) {
    trilha_kafka_queue *q = &w->queues[i];
    if ((w->link.needed >> i & 1) == 0) continue;
    const bool was_left_out = !trilha_kafka_queue_takes_events(q);
    send_queued(w, q);
    pass_answered(w, q);
    if (was_left_out && trilha_kafka_queue_takes_events(q)) w->caught_up = false;
    /* It has nothing to send, as when an operator has given up the event that failed. */
    if (w->caught_up && q->state == TRILHA_KAFKA_QUEUE_NEW && q->head == NULL) end_hold(w, q);
  }
}
