/* jobs/consumer: the jobs on durable consumers. */
#include "jobs/jobs_internal.h"
#include "trilha/kafka.h"
#include "view/kafka.h"

static trilha_status list_consumers(trilha_job *job, trilha_error *error) {
  trilha_consumer_states *states = NULL;
  trilha_status status = trilha_consumers_list(job->handle, trilha_job_text(job, "colonia"), &states, error);
  if (status != TRILHA_OK) return status;
  trilha_buffer_add_char(&job->out, '[');
  for (size_t i = 0; i < states->count; i++) TRILHA_JSON_PUT_OBJECT(&job->out, trilha_view_consumer_at, states, i);
  trilha_buffer_add_char(&job->out, ']');
  trilha_consumer_states_free(states);
  return TRILHA_OK;
}

/* --- started and caught up --- */

enum { DUE_PAGE = 20 };

typedef struct consumer {
  trilha *handle;
  trilha_text colonia, grupo;
  const trilha_text *types;
  size_t type_count;
  bool from_kafka;
  trilha_consumer_states *rows; /* of its whole colony */
} consumer;

static trilha_status read_consumer(trilha_job *job, bool with_lag, consumer *c, trilha_error *error) {
  *c = (consumer){
      .handle = job->handle, .colonia = trilha_job_text(job, "colonia"), .grupo = trilha_job_text(job, "grupo")};
  if (c->grupo.data == NULL) c->grupo = TRILHA_TEXT("");
  c->types = trilha_job_list(job, "tipos", &c->type_count);
  if (c->colonia.size == 0 || c->type_count == 0)
    trilha_error_set(&job->invalid, TRILHA_USAGE, "ARGUMENT_INVALID", "colonia and tipos are required");
  trilha_status status = trilha_error_copy(error, &job->invalid);
  if (status != TRILHA_OK) return status;
  c->from_kafka = trilha_kafka_feeds(c->handle, c->colonia, c->types[0]);
  if (c->from_kafka && with_lag) status = trilha_kafka_refresh_lag(c->handle, error);
  return status == TRILHA_OK ? trilha_consumers_list(c->handle, c->colonia, &c->rows, error) : status;
}

static bool is_subscription(const trilha_consumer_state *row) {
  return strcmp(row->state, "subscription") == 0;
}

static bool is_held_or_paused(const trilha_consumer_state *row) {
  return row->holder != NULL || strcmp(row->state, "paused") == 0;
}

static bool is_own_partition(const consumer *c, const trilha_consumer_state *row) {
  return row->kafka != NULL && trilha_text_is(c->grupo, row->grupo);
}

static const trilha_consumer_state *cursor_of(const consumer *c, trilha_text tipo) {
  for (size_t i = 0; i < c->rows->count; i++)
    if (!is_subscription(&c->rows->items[i]) && trilha_text_is(tipo, c->rows->items[i].tipo)) return &c->rows->items[i];
  return NULL;
}

static bool has_cursors(const consumer *c) {
  for (size_t i = 0; i < c->type_count; i++)
    if (cursor_of(c, c->types[i]) == NULL) return false;
  return true;
}

/* Standing by while the colony runs elsewhere counts: a rolling deploy stops the old release only after the new one is
 * ready. */
static bool group_has_started(const consumer *c) {
  bool has_positions = false, colony_runs = false;
  for (size_t i = 0; i < c->rows->count; i++) {
    const trilha_consumer_state *row = &c->rows->items[i];
    has_positions |= is_own_partition(c, row);
    colony_runs |= !is_subscription(row) && is_held_or_paused(row);
  }
  return has_positions && colony_runs;
}

static trilha_status consumer_started(trilha_job *job, trilha_error *error) {
  consumer c;
  const trilha_status status = read_consumer(job, false, &c, error);
  if (status != TRILHA_OK) return status;
  const bool started = c.from_kafka ? group_has_started(&c) : has_cursors(&c);
  trilha_buffer_add_string(&job->out, started ? "true" : "false");
  trilha_consumer_states_free(c.rows);
  return TRILHA_OK;
}

static bool group_has_caught_up(const consumer *c) {
  bool runs = false;
  for (size_t i = 0; i < c->rows->count; i++) {
    const trilha_consumer_state *row = &c->rows->items[i];
    if (!is_own_partition(c, row)) continue;
    if (row->holder != NULL && row->lag_events != 0) return false;
    runs |= is_held_or_paused(row);
  }
  return runs;
}

/* An event after the cursor is due unless it has a dead letter that will not be repeated. */
static trilha_status is_due(const consumer *c, const trilha_event *event, bool repeats_pending, bool *ret_due,
                            trilha_error *error) {
  const trilha_dead_letters_filter filter = {.colonia = c->colonia, .event_id = trilha_text_of(event->event_id)};
  trilha_dead_letters *letters = NULL;
  const trilha_status status = trilha_dead_letters_query(c->handle, &filter, &letters, error);
  if (status != TRILHA_OK) return status;
  *ret_due = true;
  for (size_t i = 0; i < letters->count; i++)
    *ret_due &= repeats_pending && strcmp(letters->items[i].status, "pendente") == 0;
  trilha_dead_letters_free(letters);
  return TRILHA_OK;
}

/* Looks at one page of events. */
static trilha_status page_has_due_event(const consumer *c, const trilha_events_filter *filter, bool repeats_pending,
                                        int64_t *ret_total, bool *ret_due, trilha_error *error) {
  trilha_events_page *page = NULL;
  trilha_status status = trilha_events_query(c->handle, filter, &page, error);
  if (status != TRILHA_OK) return status;
  *ret_total = page->total;
  for (size_t i = 0; status == TRILHA_OK && !*ret_due && i < page->count; i++)
    status = is_due(c, &page->linhas[i], repeats_pending, ret_due, error);
  trilha_events_page_free(page);
  return status;
}

/* A cursor stays behind an event that failed, so its lag does not tell. After the first event, the pages are read from
 * the end, where a consumer that still works through a run of failures has its due events. */
static trilha_status has_due_event(const consumer *c, const trilha_consumer_state *cursor, bool *ret_due,
                                   trilha_error *error) {
  const bool repeats_pending = !is_held_or_paused(cursor); /* the next holder of the lease does */
  trilha_events_filter filter = {
      .tipo = trilha_text_of(cursor->tipo), .sequence_inicio = cursor->last_sequence + 1, .limite = 1};
  int64_t total = 0;
  *ret_due = false;
  trilha_status status = page_has_due_event(c, &filter, repeats_pending, &total, ret_due, error);
  filter.limite = DUE_PAGE;
  for (int64_t end = total; status == TRILHA_OK && !*ret_due && end > 1; end -= DUE_PAGE) {
    filter.deslocamento = end > DUE_PAGE ? end - DUE_PAGE : 1;
    status = page_has_due_event(c, &filter, repeats_pending, &total, ret_due, error);
  }
  return status;
}

static trilha_status consumer_caught_up(trilha_job *job, trilha_error *error) {
  consumer c;
  trilha_async_counts counts = {0};
  trilha_status status = read_consumer(job, true, &c, error);
  if (status != TRILHA_OK) return status;
  status = trilha_async_count(job->caller.async, &counts, error);
  bool behind = c.from_kafka ? !group_has_caught_up(&c) : !has_cursors(&c) || counts.resuming > 0;
  for (size_t i = 0; status == TRILHA_OK && !c.from_kafka && !behind && i < c.type_count; i++)
    status = has_due_event(&c, cursor_of(&c, c.types[i]), &behind, error);
  trilha_buffer_add_string(&job->out, behind ? "false" : "true");
  trilha_consumer_states_free(c.rows);
  return status;
}

const trilha_job_kind trilha_consumer_jobs[] = {
    {"listConsumers", list_consumers, .arguments = "colonia"},
    {"consumerStarted", consumer_started, .arguments = "colonia grupo tipos concurrency"},
    {"consumerCaughtUp", consumer_caught_up, .arguments = "colonia grupo tipos concurrency"},
    {0},
};
