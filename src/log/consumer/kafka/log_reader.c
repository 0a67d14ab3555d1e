/* consumer/kafka/log_reader: the store works on the next page while the forwarder sends the current one. */
#include "consumer/kafka/log_reader.h"

#include "base/error.h"

enum { BACKLOG_ROWS = 100 }; /* after a shorter page, a thread would cost more than it saves */

void trilha_kafka_log_reader_init(trilha_kafka_log_reader *r, trilha_consumer *c) {
  memset(r, 0, sizeof *r);
  r->c = c;
  r->mark = c->mark;
  memcpy(r->after, c->positions, c->options.type_count * sizeof *r->after);
}

void trilha_kafka_log_reader_done(trilha_kafka_log_reader *r) {
  if (r->reading_ahead) pthread_join(r->thread, NULL);
  r->reading_ahead = false;
  r->c->mark = r->mark;
  trilha_arena_done(&r->pages[0].arena);
  trilha_arena_done(&r->pages[1].arena);
}

static trilha_kafka_log_page *spare_page(trilha_kafka_log_reader *r) {
  return &r->pages[1 - r->current];
}

/* CANCELLED ends the page before this row. */
static trilha_status keep_row(void *user, const trilha_due_row *due, trilha_error *err) {
  trilha_kafka_log_reader *r = user;
  trilha_kafka_log_page *page = spare_page(r);
  if (page->bytes > TRILHA_KAFKA_PAGE_BYTES) return TRILHA_CANCELLED;
  trilha_event_row *row = &page->rows[page->count];
  *row = *due->event;
  trilha_text *texts[] = {&row->tipo,        &row->versao_schema, &row->origem,         &row->payload,
                          &row->tenant_id,   &row->company_id,    &row->aggregate_type, &row->aggregate_key,
                          &row->traceparent, &row->tracestate,    &row->digest,         &row->sealed};
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
    if (texts[i]->data != NULL && (texts[i]->data = trilha_arena_copy(&page->arena, *texts[i])) == NULL)
      return trilha_error_no_memory(err);
  size_t type = 0;
  while (type + 1 < r->c->options.type_count && !trilha_text_equal(r->c->types[type], row->tipo)) type++;
  r->after[type].last_sequence = row->sequence_number;
  page->types[page->count++] = type;
  page->bytes += row->payload.size + row->sealed.size;
  return TRILHA_OK;
}

static void *fill_spare_page(void *user) {
  trilha_kafka_log_reader *r = user;
  const trilha_consumer *c = r->c;
  const size_t types = c->options.type_count;
  trilha_kafka_log_page *page = spare_page(r);
  trilha_cursor from[TRILHA_CONSUMER_TYPES_MAX];
  int64_t scanned_to[TRILHA_CONSUMER_TYPES_MAX] = {0};
  trilha_arena_reset(&page->arena);
  trilha_error_clear(&page->error);
  page->count = page->bytes = page->next = 0;
  memcpy(from, r->after, types * sizeof *from);
  const trilha_status status = c->store->delivery->events_due(
      c->store, c->options.colonia, from, types, &r->mark, TRILHA_KAFKA_PAGE_ROWS,
      trilha_deadline_or_stop(trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS), &c->stopping), keep_row, r, scanned_to,
      &page->error);
  if (status == TRILHA_CANCELLED) trilha_error_clear(&page->error);
  for (size_t i = 0; status == TRILHA_OK && page->count == 0 && i < types; i++)
    if (scanned_to[i] > r->after[i].last_sequence) r->after[i].last_sequence = scanned_to[i];
  return NULL;
}

trilha_status trilha_kafka_log_read(trilha_kafka_log_reader *r, trilha_kafka_log_page **ret_page, trilha_error *err) {
  trilha_kafka_log_page *page = *ret_page = &r->pages[r->current];
  if (page->next < page->count) return TRILHA_OK;
  page = spare_page(r);
  if (r->reading_ahead) pthread_join(r->thread, NULL);
  /* A page that was empty a moment ago does not show that the log has no more now. */
  if (!r->reading_ahead || (page->count == 0 && page->error.status == TRILHA_OK)) fill_spare_page(r);
  r->reading_ahead = false;
  if (page->error.status != TRILHA_OK) return trilha_error_copy(err, &page->error);
  r->current = 1 - r->current;
  *ret_page = page;
  for (size_t i = 0; page->count == 0 && i < r->c->options.type_count; i++)
    r->c->positions[i].last_sequence = r->after[i].last_sequence;
  if (page->count >= BACKLOG_ROWS) r->reading_ahead = pthread_create(&r->thread, NULL, fill_spare_page, r) == 0;
  return TRILHA_OK;
}
