/* consumer/progress: what the store knows about the events of a window.
 *
 * A cursor passes only the finished prefix. An event that is finished beyond it has a row in consumer_progress, written
 * by its handler's transaction or by a checkpoint, and no later holder delivers it again. A checkpoint is two
 * transactions: the rows first, then the cursors. A row is deleted only after its cursor has passed it. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "consumer/window.h"
#include "json/json.h"
#include "store/operator.h"

/* --- parameters: JSON arrays of arrays that begin with a type and a sequence number ------------------------------ */

static void open_item(trilha_buffer *list, trilha_text tipo, int64_t sequence_number) {
  trilha_buffer_add_string(list, list->size == 0 ? "[[" : "],[");
  trilha_json_write_string(list, tipo);
  trilha_buffer_add_format(list, ",%lld", (long long)sequence_number);
}

static trilha_status close_list(trilha_buffer *list, trilha_text *ret_text, trilha_error *err) {
  trilha_buffer_add_string(list, list->size == 0 ? "[]" : "]]");
  *ret_text = trilha_buffer_text(list);
  return trilha_buffer_check(list, err);
}

static trilha_status list_cursors(const trilha_window *w, trilha_buffer *list, trilha_text *ret_text,
                                  trilha_error *err) {
  const trilha_consumer *c = w->consumer;
  for (size_t i = 0; i < c->options.type_count; i++) open_item(list, c->types[i], w->progress.cursors[i]);
  return close_list(list, ret_text, err);
}

enum { NO_ROW = -1 };

/* *answer stays NO_ROW if the statement refuses the lease's token. */
static trilha_status run(const trilha_window *w, trilha_statement_call call, const int64_t *answer, trilha_error *err) {
  const trilha_status status = trilha_statement_on_log(w->consumer->store, call, err);
  return status == TRILHA_OK && *answer == NO_ROW ? trilha_consumer_lease_lost(err) : status;
}

/* --- what earlier holders left ---------------------------------------------------------------------------------- */

typedef struct loading {
  trilha_window *window;
  int64_t crashed_window;
} loading;

/* The row without a type has the previous holder's window. */
static trilha_status take_recorded(void *user, const trilha_sql_window_begin_row *row, trilha_error *err) {
  loading *l = user;
  trilha_progress *p = &l->window->progress;
  if (row->tipo.data == NULL) {
    l->crashed_window = row->sequence_number;
    return TRILHA_OK;
  }
  if (p->recorded_count == p->recorded_capacity) {
    const size_t capacity = 2 * p->recorded_capacity + 64;
    trilha_recorded *recorded = realloc(p->recorded, capacity * sizeof *recorded);
    if (recorded == NULL) return trilha_error_no_memory(err);
    p->recorded = recorded;
    p->recorded_capacity = capacity;
  }
  p->newest_row = row->sequence_number;
  p->recorded[p->recorded_count++] = (trilha_recorded){p->newest_row, row->crashes, row->finished};
  if (row->finished) p->last_finished[trilha_consumer_type(l->window->consumer, row->tipo.data)] = p->newest_row;
  return TRILHA_OK;
}

trilha_status trilha_progress_load(trilha_window *w, trilha_error *err) {
  const trilha_consumer *c = w->consumer;
  TRILHA_BUFFER_SCOPED cursors = {0};
  const trilha_sql_window_left_params group = {.colonia = c->lease.colonia, .grupo = c->lease.grupo};
  int64_t needed = c->concurrency.calls > 1;
  const trilha_statement_call left = trilha_sql_window_left_into(&group, &needed);
  trilha_status status = needed != 0 ? TRILHA_OK : trilha_statement_on_log(c->store, left, err);
  if (status != TRILHA_OK || needed == 0) return status;
  for (size_t i = 0; i < c->options.type_count; i++) w->progress.cursors[i] = c->positions[i].last_sequence;
  loading l = {w, NO_ROW};
  trilha_sql_window_begin_params params = {.lease = c->lease,
                                           .window = c->concurrency.calls > 1 ? (int64_t)c->concurrency.window : 0};
  const trilha_statement_call call = trilha_sql_window_begin(&params, take_recorded, &l);
  status = list_cursors(w, &cursors, &params.cursors, err);
  if (status == TRILHA_OK) status = run(w, call, &l.crashed_window, err);
  if (status == TRILHA_OK) w->progress.crashed_window = (size_t)l.crashed_window;
  return status;
}

/* --- checkpoints ------------------------------------------------------------------------------------------------ */

void trilha_progress_note(trilha_window *w, trilha_entry *entry) {
  trilha_progress *p = &w->progress;
  if (!entry->changed) {
    entry->changed = true;
    entry->next_changed = p->changed;
    p->changed = entry;
  }
  trilha_task *task = p->last_passable == NULL ? w->stream.first : p->last_passable->job.task.next;
  for (; task != NULL && task->state == TRILHA_TASK_FINISHED; task = task->next) {
    p->last_passable = trilha_entry_of(task);
    p->last_passable->passable = true;
    p->passable++;
  }
}

static bool needs_cleanup(const trilha_progress *p) {
  return p->passed > p->cleaned && p->newest_row > p->cleaned;
}

bool trilha_progress_is_stale(const trilha_window *w) {
  return w->progress.changed != NULL || w->progress.passable > 0 || needs_cleanup(&w->progress);
}

static void list_changes(trilha_progress *p, trilha_buffer *rows, trilha_buffer *committed) {
  for (const trilha_entry *e = p->changed; e != NULL; e = e->next_changed) {
    const bool needs_row = e->crashes > 0 || (e->succeeded && !e->passable);
    if (!e->committed && !needs_row) continue;
    if (e->finish.sequence_number > p->newest_row) p->newest_row = e->finish.sequence_number;
    open_item(e->committed ? committed : rows, e->finish.tipo, e->finish.sequence_number);
    if (e->committed) continue;
    char id[TRILHA_UUID_TEXT_SIZE];
    trilha_uuid_format(e->finish.event_id, id);
    trilha_buffer_add_format(rows, ",\"%s\",%d,%lld", id, e->succeeded, (long long)e->recorded_crashes);
  }
}

/* A failover may have lost a handler's commit, so the store checks those before a cursor passes them. */
static trilha_status store_rows(trilha_window *w, bool always, trilha_error *err) {
  trilha_progress *p = &w->progress;
  TRILHA_BUFFER_SCOPED cursors = {0};
  TRILHA_BUFFER_SCOPED rows = {0};
  TRILHA_BUFFER_SCOPED committed = {0};
  trilha_sql_window_store_params params = {.lease = w->consumer->lease, .writes = w->consumer->lease.writes};
  int64_t stored = NO_ROW;
  const trilha_statement_call call = trilha_sql_window_store_into(&params, &stored);
  list_changes(p, &rows, &committed);
  const bool needed = always || rows.size != 0 || committed.size != 0 || needs_cleanup(p);
  trilha_status status = close_list(&rows, &params.rows, err);
  if (status == TRILHA_OK) status = close_list(&committed, &params.committed, err);
  if (status == TRILHA_OK && needed) status = list_cursors(w, &cursors, &params.cursors, err);
  if (status == TRILHA_OK && needed) status = run(w, call, &stored, err);
  if (status != TRILHA_OK) return status;
  w->consumer->lease.writes += needed;
  if (needed) p->cleaned = p->passed;
  for (; p->changed != NULL; p->changed = p->changed->next_changed) p->changed->changed = false;
  return TRILHA_OK;
}

/* As for a consumer without concurrency, a cursor is at its type's last success. */
static trilha_status move_cursors(trilha_window *w, unsigned char (*ids)[16], trilha_error *err) {
  trilha_consumer *c = w->consumer;
  trilha_progress *p = &w->progress;
  trilha_cursor moves[TRILHA_CONSUMER_TYPES_MAX];
  int64_t cursors[TRILHA_CONSUMER_TYPES_MAX], passed = 0;
  size_t id_count = 0, move_count = 0;
  memcpy(cursors, p->cursors, sizeof cursors);
  for (trilha_task *task = w->stream.first; task != NULL && trilha_entry_of(task)->passable; task = task->next) {
    const trilha_entry *e = trilha_entry_of(task);
    TRILHA_ASSERT(task->state == TRILHA_TASK_FINISHED); /* a cursor passes only the finished prefix */
    TRILHA_ASSERT(id_count < p->passable);
    if (!e->succeeded) continue;
    passed = cursors[e->type] = e->finish.sequence_number;
    memcpy(ids[id_count++], e->finish.event_id, sizeof *ids);
  }
  for (size_t i = 0; i < c->options.type_count; i++)
    if (cursors[i] != p->cursors[i])
      moves[move_count++] = (trilha_cursor){.tipo = c->types[i], .last_sequence = cursors[i]};
  if (move_count == 0) return TRILHA_OK;
  const trilha_status status =
      c->store->delivery->cursors_advance(c->store, &c->lease, moves, move_count, (const unsigned char(*)[16])ids,
                                          id_count, trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS), err);
  if (status != TRILHA_OK) return status;
  c->lease.writes++;
  p->passed = passed;
  memcpy(p->cursors, cursors, sizeof cursors);
  return TRILHA_OK;
}

trilha_status trilha_progress_checkpoint(trilha_window *w, bool always, trilha_error *err) {
  trilha_progress *p = &w->progress;
  trilha_status status = store_rows(w, always, err);
  if (status != TRILHA_OK || p->passable == 0) return status;
  TRILHA_ASSERT(p->changed == NULL); /* that list must not keep the entries that are freed here */
  TRILHA_ASSERT(p->passable <= w->schedule.count - w->schedule.unfinished);
  unsigned char(*ids)[16] = malloc(p->passable * sizeof *ids);
  status = ids == NULL ? trilha_error_no_memory(err) : move_cursors(w, ids, err);
  free(ids);
  if (status != TRILHA_OK) return status;
  for (; p->passable > 0; p->passable--) free(trilha_schedule_pass(&w->schedule, &w->stream));
  p->last_passable = NULL;
  return TRILHA_OK;
}

/* --- the handlers' transactions --------------------------------------------------------------------------------- */

static trilha_entry *running_entry(const trilha_window *w, size_t index) {
  return trilha_entry_of(&trilha_pool_job_at(w->pool, index)->task);
}

static trilha_status take_commit(void *user, const trilha_sql_window_finished_row *row, trilha_error *err) {
  const trilha_window *w = user;
  for (size_t i = 0; i < trilha_pool_running(w->pool); i++)
    if (running_entry(w, i)->finish.sequence_number == row->sequence_number) running_entry(w, i)->committed = true;
  return TRILHA_OK;
}

trilha_status trilha_progress_read_commits(trilha_window *w, trilha_error *err) {
  TRILHA_BUFFER_SCOPED events = {0};
  trilha_sql_window_finished_params params = {.colonia = w->consumer->lease.colonia};
  const trilha_statement_call call = trilha_sql_window_finished(&params, take_commit, w);
  for (size_t i = 0; i < trilha_pool_running(w->pool); i++) {
    const trilha_entry *e = running_entry(w, i);
    if (!e->committed && atomic_load(&e->confirms)) open_item(&events, e->finish.tipo, e->finish.sequence_number);
  }
  const trilha_status status = close_list(&events, &params.events, err);
  return status == TRILHA_OK ? trilha_statement_on_log(w->consumer->store, call, err) : status;
}

trilha_status trilha_progress_fence(trilha_window *w, trilha_entry *entry, trilha_error *err) {
  enum { FINISHED = 1, OPEN = 2 };
  char id[TRILHA_UUID_TEXT_SIZE];
  trilha_uuid_format(entry->finish.event_id, id);
  const trilha_sql_window_fence_params params = {.lease = w->consumer->lease,
                                                 .tipo = entry->finish.tipo,
                                                 .sequence_number = entry->finish.sequence_number,
                                                 .event_id = trilha_text_of(id),
                                                 .fences = entry->finish.fences + 1};
  int64_t answer = NO_ROW;
  const trilha_statement_call call = trilha_sql_window_fence_into(&params, &answer);
  const trilha_status status = run(w, call, &answer, err);
  if (status != TRILHA_OK) return status;
  if (answer == OPEN) {
    trilha_error_set(err, TRILHA_TIMEOUT, "TRANSACTION_OPEN", "the transaction that confirms event %lld is still open",
                     (long long)entry->finish.sequence_number);
    if (err != NULL) err->retriable = true;
    return TRILHA_TIMEOUT;
  }
  entry->finish.fences++;
  entry->committed = answer == FINISHED;
  return TRILHA_OK;
}
