/* consumer/kafka/log_reader: the store works on the next page while the forwarder sends the current one.
 *
 * While most events of the log are forwarded, it reads all of them by a range scan, as a replay does. Otherwise, and at
 * the end of the log, it asks for its types. Threads and ownership: see log_reader.h. */
#include "consumer/kafka/log_reader.h"

#include "base/error.h"
#include "base/exit.h"
#include "store/operator.h"

enum { BACKLOG_ROWS = 100 }; /* after a shorter page, a thread would cost more than it saves */
enum { READ_ROWS = 1000 };

void trilha_kafka_log_reader_init(trilha_kafka_log_reader *r, trilha_consumer *c) {
  *r = (trilha_kafka_log_reader){.consumer = c, .mark = c->mark, .horizon = -1};
  memcpy(r->after, c->positions, c->options.type_count * sizeof *r->after);
}

static void await_thread(trilha_kafka_log_reader *r) {
  if (r->reading_ahead) pthread_join(r->thread, NULL);
  r->reading_ahead = false;
}

void trilha_kafka_log_reader_done(trilha_kafka_log_reader *r) {
  await_thread(r);
  r->consumer->mark = r->mark;
}

/* CANCELLED ends the page before this row. */
static trilha_status keep_row(void *user, const trilha_event_row *event, trilha_error *err) {
  trilha_kafka_log_reader *r = user;
  trilha_kafka_log_page *page = r->page;
  const size_t types = r->consumer->options.type_count;
  if (page->bytes > TRILHA_KAFKA_PAGE_BYTES || event->sequence_number > r->read_most) return TRILHA_CANCELLED;
  r->read_to = event->sequence_number;
  size_t type = 0;
  while (type < types && !trilha_text_equal(r->consumer->types[type], event->tipo)) type++;
  if (type == types || r->skipped[type] || event->sequence_number <= r->after[type].last_sequence) return TRILHA_OK;
  trilha_event_row *row = &page->rows[page->count].event;
  *row = *event;
  trilha_text *texts[] = {&row->tipo,        &row->versao_schema, &row->origem,         &row->payload,
                          &row->tenant_id,   &row->company_id,    &row->aggregate_type, &row->aggregate_key,
                          &row->traceparent, &row->tracestate,    &row->digest,         &row->sealed};
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
    if (texts[i]->data != NULL && (texts[i]->data = trilha_arena_copy(&page->arena, *texts[i])) == NULL)
      return trilha_error_no_memory(err);
  page->rows[page->count++].type = type;
  page->bytes += row->payload.size + row->sealed.size;
  return TRILHA_OK;
}

static trilha_status keep_due_row(void *user, const trilha_due_row *due, trilha_error *err) {
  return keep_row(user, due->event, err);
}

/* Reads only up to the mark, and verifies it afterwards: a log that went back meanwhile ends the turn. */
static trilha_status scan_range(trilha_kafka_log_reader *r, int64_t after, trilha_deadline deadline) {
  trilha_store *store = r->consumer->store;
  int64_t unused = 0;
  r->read_most = r->mark.sequence_number;
  const trilha_status status =
      store->op->events_after(store, after, NULL, 0, READ_ROWS, deadline, keep_row, r, &unused, &r->error);
  if (status != TRILHA_OK && status != TRILHA_CANCELLED) return status;
  trilha_error_clear(&r->error);
  return store->delivery->log_verify(store, &r->mark, deadline, &r->error);
}

/* Without a colony, the store looks for no dead letters. */
static trilha_status read_types(trilha_kafka_log_reader *r, const trilha_cursor *from, size_t count,
                                trilha_deadline deadline) {
  trilha_store *store = r->consumer->store;
  int64_t scanned_to[TRILHA_CONSUMER_TYPES_MAX] = {0};
  const size_t before = r->page->count;
  r->read_most = INT64_MAX;
  const trilha_status status = store->delivery->events_due(store, (trilha_text){0}, from, count, &r->mark, READ_ROWS,
                                                           deadline, keep_due_row, r, scanned_to, &r->error);
  if (status == TRILHA_CANCELLED) trilha_error_clear(&r->error);
  if (status != TRILHA_OK || r->page->count > before) return status;
  r->read_to = INT64_MAX;
  for (size_t i = 0; i < count; i++)
    if (scanned_to[i] < r->read_to) r->read_to = scanned_to[i];
  return TRILHA_OK;
}

static trilha_status keep_horizon(void *user, const trilha_sql_archive_totals_row *row, trilha_error *err) {
  *(int64_t *)user = row->horizon;
  return TRILHA_OK;
}

/* A cursor moves only to an event whose key the database has, and only a read by type puts back an expired one. Asking
 * once is enough, because the keys that a cursor has yet to pass are not deleted. */
static bool has_keys_after(trilha_kafka_log_reader *r, int64_t after) {
  const trilha_statement_call totals = trilha_sql_archive_totals(keep_horizon, &r->horizon);
  trilha_error ignored = {0}; /* the read by type reports a store that fails */
  if (r->horizon < 0 && trilha_statement_on_log(r->consumer->store, totals, &ignored) != TRILHA_OK) return false;
  return after >= r->horizon;
}

/* Adds up to READ_ROWS to the page. Returns whether more may be read at once. */
static bool read_more(trilha_kafka_log_reader *r) {
  const trilha_consumer *c = r->consumer;
  const trilha_deadline deadline =
      trilha_deadline_or_stop(trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS), &c->stopping);
  trilha_cursor from[TRILHA_CONSUMER_TYPES_MAX];
  size_t count = 0;
  int64_t lowest = INT64_MAX;
  for (size_t i = 0; i < c->options.type_count; i++) {
    if (r->skipped[i]) continue;
    from[count++] = r->after[i];
    if (r->after[i].last_sequence < lowest) lowest = r->after[i].last_sequence;
  }
  if (count == 0) return false;
  const size_t before = r->page->count;
  const bool scans = r->dense && r->mark.sequence_number - lowest >= BACKLOG_ROWS && has_keys_after(r, lowest);
  r->read_to = lowest;
  const trilha_status status = scans ? scan_range(r, lowest, deadline) : read_types(r, from, count, deadline);
  /* Rows come in the order of the log, so no type has another up to the last one. */
  for (size_t i = 0; i < c->options.type_count; i++)
    if (!r->skipped[i] && r->after[i].last_sequence < r->read_to) r->after[i].last_sequence = r->read_to;
  const int64_t added = (int64_t)(r->page->count - before);
  r->dense = added > 0 && 2 * added >= r->read_to - lowest;
  return status == TRILHA_OK && (added >= BACKLOG_ROWS || (scans && r->page->count == 0));
}

static void *fill_page(void *user) {
  trilha_kafka_log_reader *r = user;
  trilha_kafka_log_page *page = r->page;
  trilha_arena_reset(&page->arena);
  trilha_error_clear(&r->error);
  page->count = page->bytes = 0;
  while (read_more(r) && page->count + READ_ROWS <= TRILHA_KAFKA_PAGE_ROWS &&
         page->bytes < TRILHA_KAFKA_PAGE_BYTES * 3 / 4)
    continue;
  return NULL;
}

trilha_status trilha_kafka_log_read(trilha_kafka_log_reader *r, const bool *skipped, trilha_kafka_log_page *page,
                                    trilha_kafka_log_page *next, trilha_error *err) {
  const size_t types = r->consumer->options.type_count;
  await_thread(r);
  memcpy(r->skipped, skipped, types * sizeof *skipped);
  r->page = page;
  /* A page that was empty a moment ago does not show that the log has no more now. */
  if (!r->has_next_page || (page->count == 0 && r->error.status == TRILHA_OK)) fill_page(r);
  r->has_next_page = false;
  if (r->error.status != TRILHA_OK) return trilha_error_copy(err, &r->error);
  for (size_t i = 0; page->count == 0 && i < types; i++)
    r->consumer->positions[i].last_sequence = r->after[i].last_sequence;
  if (next == NULL || (page->count < BACKLOG_ROWS && page->bytes < TRILHA_KAFKA_PAGE_BYTES / 2)) return TRILHA_OK;
  r->page = next;
  r->has_next_page = r->reading_ahead = trilha_thread_start(&r->thread, fill_page, r) == 0;
  return TRILHA_OK;
}

/* Its rows leave a page that was read ahead, or they would overtake the earlier ones. */
void trilha_kafka_log_rewind(trilha_kafka_log_reader *r, size_t type) {
  await_thread(r);
  r->after[type] = r->consumer->positions[type];
  r->dense = false;
  if (!r->has_next_page) return;
  size_t kept = 0;
  for (size_t i = 0; i < r->page->count; i++)
    if (r->page->rows[i].type != type) r->page->rows[kept++] = r->page->rows[i];
  r->page->count = kept;
}
