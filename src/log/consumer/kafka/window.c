/* consumer/kafka/window: reads records into the schedule, and stores the positions behind the finished ones.
 *
 * If you change this: a position may pass only the finished jobs at the start of its partition's stream. A job that is
 * finished ahead of it is stored by its id, or else as an entry, so that a rebalance or a stop repeats nothing. */
#include "consumer/kafka/window.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/hash.h"

enum { READ_RECORDS = 256 }; /* at once, so that reading does not leave calls idle for long */
enum { YIELD_MS = 500 };

trilha_status trilha_kafka_window_open(trilha_kafka_feed *f, trilha_error *err) {
  trilha_consumer *c = f->consumer;
  if (c->concurrency.calls <= 1) return TRILHA_OK;
  trilha_kafka_window *w = f->window = calloc(1, sizeof *w);
  if (w == NULL) return trilha_error_no_memory(err);
  w->by_id = calloc(c->concurrency.window, sizeof(trilha_kafka_job *));
  w->taken = calloc(c->concurrency.calls, sizeof(trilha_job *));
  if (w->by_id == NULL || w->taken == NULL) return trilha_error_no_memory(err);
  const trilha_status status = trilha_schedule_init(&w->schedule, c->concurrency.window, err);
  return status == TRILHA_OK ? trilha_pool_new(c, &w->schedule, &trilha_kafka_job_operations, f, &w->pool, err)
                             : status;
}

void trilha_kafka_window_close(trilha_kafka_feed *f) {
  trilha_kafka_window *w = f->window;
  if (w == NULL) return;
  trilha_pool_free(w->pool);
  trilha_consumer_release(f->consumer);
  trilha_schedule_done(&w->schedule);
  free(w->by_id);
  free(w->taken);
  free(w);
  f->window = NULL;
}

bool trilha_kafka_window_is_empty(const trilha_kafka_feed *f) {
  return f->window == NULL || f->window->schedule.count == 0;
}

bool trilha_kafka_has_running_calls(const trilha_kafka_feed *f) {
  return f->window != NULL && trilha_pool_running(f->window->pool) > 0;
}

/* --- jobs by id ------------------------------------------------------------------------------------------------- */

static trilha_kafka_job **chain_of(const trilha_kafka_window *w, const unsigned char *identity) {
  return &w->by_id[trilha_hash_bytes(identity, 16, 0) % w->schedule.window];
}

bool trilha_kafka_window_has(const trilha_kafka_feed *f, const unsigned char identity[16]) {
  const trilha_kafka_job *job = f->window == NULL ? NULL : *chain_of(f->window, identity);
  while (job != NULL && !(job->has_id && memcmp(job->entry.identity, identity, 16) == 0)) job = job->next_with_hash;
  return job != NULL;
}

static void free_job(trilha_kafka_window *w, trilha_kafka_job *take_job) {
  trilha_kafka_job **link = chain_of(w, take_job->entry.identity);
  while (*link != NULL && *link != take_job) link = &(*link)->next_with_hash;
  if (*link != NULL) *link = take_job->next_with_hash;
  trilha_arena_done(&take_job->arena);
  free(take_job);
}

/* --- reading ---------------------------------------------------------------------------------------------------- */

static trilha_text text_of(const char *copy, trilha_text original) {
  return (trilha_text){copy, original.size};
}

/* The row, which a dead letter needs, shares its texts with the event. */
static trilha_status copy_event(trilha_kafka_job *job, const trilha_event_row *from, trilha_error *err) {
  const trilha_event *e = &job->event;
  const trilha_status status = trilha_event_from_row(&job->arena, from, TRILHA_PAYLOAD_REDIGIDO, &job->event, err);
  if (status != TRILHA_OK) return status;
  trilha_event_row *row = job->row = trilha_arena_alloc(&job->arena, sizeof *row);
  const char *sealed = from->sealed.data == NULL ? NULL : trilha_arena_copy(&job->arena, from->sealed);
  if (row == NULL || (sealed == NULL && from->sealed.data != NULL)) return trilha_error_no_memory(err);
  *row = *from;
  row->tipo = text_of(e->tipo, from->tipo);
  row->versao_schema = text_of(e->versao_schema, from->versao_schema);
  row->origem = text_of(e->origem, from->origem);
  row->payload = text_of(e->payload, from->payload);
  row->tenant_id = text_of(e->tenant_id, from->tenant_id);
  row->company_id = text_of(e->company_id, from->company_id);
  row->aggregate_type = text_of(e->aggregate_type, from->aggregate_type);
  row->aggregate_key = text_of(e->aggregate_key, from->aggregate_key);
  row->traceparent = text_of(e->traceparent, from->traceparent);
  row->tracestate = text_of(e->tracestate, from->tracestate);
  row->digest = (trilha_text){0};
  row->sealed = job->job.due.sealed = text_of(sealed, from->sealed);
  job->job.event = e;
  job->job.task.bytes = job->arena.held;
  return TRILHA_OK;
}

/* A holder without concurrency keeps the attempt of its first record in the position. */
static void take_over_attempts(trilha_kafka_job *job, const trilha_kafka_item *item) {
  trilha_kafka_assigned *a = job->from;
  const trilha_kafka_entry *stored = trilha_kafka_entry_of(a, item);
  job->entry = stored != NULL ? *stored : (trilha_kafka_entry){.offset = item->offset};
  memcpy(job->entry.identity, item->identity, sizeof item->identity);
  if (a->at.attempt != 0 && a->crashed_attempt > job->entry.attempt) job->entry.attempt = a->crashed_attempt;
  a->crashed_attempt = 0;
  job->job.attempt = job->entry.attempt == 0 ? 0 : job->entry.attempt + 1;
  job->job.alone = job->entry.attempt > 1;
}

/* By default, the record's key stands in for the aggregate of a foreign event that names none. */
static trilha_status ordering_key(trilha_consumer *c, const trilha_kafka_item *item, trilha_kafka_job *job,
                                  trilha_error *err) {
  const rd_kafka_message_t *record = item->message;
  if (c->concurrency.order != TRILHA_ORDER_AGGREGATE || !item->foreign || job->event.aggregate_key != NULL ||
      record->key_len == 0)
    return trilha_consumer_key(c, &job->event, &job->job.task.key, err);
  const uint64_t hash = trilha_hash_bytes(record->key, record->key_len, c->concurrency.seed);
  job->job.task.key = hash == 0 ? 1 : hash;
  return TRILHA_OK;
}

static trilha_status add_job(trilha_kafka_feed *f, trilha_kafka_assigned *a, const trilha_kafka_item *item,
                             trilha_error *err) {
  trilha_kafka_window *w = f->window;
  trilha_consumer *c = f->consumer;
  trilha_kafka_job *job = calloc(1, sizeof *job);
  if (job == NULL) return trilha_error_no_memory(err);
  trilha_status status = copy_event(job, &item->row, err);
  if (status == TRILHA_OK) status = ordering_key(c, item, job, err);
  if (status != TRILHA_OK) {
    free_job(w, job);
    return status;
  }
  job->from = a;
  job->tipo = c->types[trilha_consumer_type(c, job->event.tipo)];
  job->step = trilha_kafka_step_over(item);
  job->log_sequence = item->log_sequence;
  job->read_ns = trilha_clock_monotonic_ns();
  job->has_id = trilha_kafka_has_id(f, a, item);
  take_over_attempts(job, item);
  trilha_kafka_job **chain = chain_of(w, item->identity);
  job->next_with_hash = *chain;
  *chain = job;
  trilha_schedule_add(&w->schedule, &a->stream, &job->job.task, false);
  return TRILHA_OK;
}

/* A record that needs no call takes no slot of the window: it is passed together with the job before it. */
static void add_passed(trilha_kafka_assigned *a, const trilha_kafka_item *item) {
  const trilha_kafka_step step = trilha_kafka_step_over(item);
  trilha_kafka_job *last = (trilha_kafka_job *)a->stream.last;
  if (last == NULL) {
    trilha_kafka_apply_step(&a->at, step);
    if (a->at.attempt == 0) a->crashed_attempt = 0;
    return;
  }
  if (step.next_offset > last->step.next_offset) last->step.next_offset = step.next_offset;
  if (step.record_us != 0) last->step.record_us = step.record_us;
  if (step.record.offset > last->step.record.offset) last->step.record = step.record;
}

size_t trilha_kafka_window_wants(const trilha_kafka_feed *f) {
  trilha_schedule *s = &f->window->schedule;
  const size_t space = trilha_schedule_space(s);
  if (space >= READ_RECORDS) return READ_RECORDS;
  return trilha_schedule_peek(s) == NULL ? space : 0;
}

trilha_status trilha_kafka_window_add_run(trilha_kafka_feed *f, trilha_kafka_assigned *a, size_t *ret_added,
                                          trilha_error *err) {
  for (*ret_added = 0; *ret_added < f->run->count; ++*ret_added) {
    const trilha_kafka_item *item = &f->run->items[*ret_added];
    if (item->kind == TRILHA_KAFKA_EVENT && trilha_schedule_space(&f->window->schedule) == 0) break;
    trilha_status status = TRILHA_OK;
    if (item->kind == TRILHA_KAFKA_EVENT) status = add_job(f, a, item, err);
    if (item->kind == TRILHA_KAFKA_INVALID) status = trilha_kafka_set_item_aside(f, a, item, err);
    if (status != TRILHA_OK) return status;
    if (item->kind != TRILHA_KAFKA_EVENT) add_passed(a, item);
  }
  return TRILHA_OK;
}

/* --- storing ---------------------------------------------------------------------------------------------------- */

/* A failover may have lost a handler's commit after this member saw it. */
static trilha_status check_confirmed(const trilha_kafka_feed *f, const trilha_kafka_assigned *a,
                                     const trilha_kafka_job *passed, trilha_error *err) {
  TRILHA_BUFFER_SCOPED list = {0};
  int64_t confirmed = 0, found = 0;
  for (const trilha_kafka_job *job = passed; job != NULL; job = job->next_passed) {
    if (job->confirmed) trilha_kafka_entry_add(&list, &job->entry, job->tipo, false);
    confirmed += job->confirmed;
  }
  const trilha_status status =
      confirmed == 0 ? TRILHA_OK : trilha_kafka_entries_count_finished(f, a, &list, &found, err);
  if (status != TRILHA_OK || found == confirmed) return status;
  return trilha_error_set(err, TRILHA_CONFLICT, "LEASE_LOST",
                          "another member took a partition over, or the store has lost a handler's commit");
}

/* A stored id has no offset, but a move back must know how far its replay has to ignore the ids. So an entry without
 * an event marks the last record read, whenever a job is finished beyond the previous mark. */
static void mark_reach(trilha_kafka_assigned *a, bool ids_go_first, trilha_buffer *entries) {
  const trilha_kafka_job *last = NULL;
  for (const trilha_kafka_job *job = a->unstored_jobs; job != NULL; job = job->next_unstored) {
    const bool is_ahead = job->has_id && !job->confirmed && (ids_go_first || !job->passed);
    if (is_ahead && job->entry.offset >= (last == NULL ? a->marked_below : last->entry.offset)) last = job;
  }
  if (last == NULL) return;
  if (a->stream.last != NULL) last = (const trilha_kafka_job *)a->stream.last;
  trilha_kafka_entry_add(entries, &(trilha_kafka_entry){.offset = last->entry.offset}, last->tipo, false);
  a->marked_below = last->entry.offset + 1;
}

/* Leaves the last ids noted, for the move that follows. */
static trilha_status store_finished(trilha_kafka_feed *f, trilha_kafka_assigned *a, trilha_error *err) {
  TRILHA_BUFFER_SCOPED entries = {0};
  trilha_status status = TRILHA_OK;
  int64_t finished = 0;
  for (const trilha_kafka_job *job = a->unstored_jobs; job != NULL; job = job->next_unstored)
    if (!job->confirmed && !job->has_id && !job->passed)
      trilha_kafka_entry_add(&entries, &job->entry, job->tipo, false);
  mark_reach(a, f->window->unstored > TRILHA_KAFKA_RUN_RECORDS, &entries);
  if (entries.size > 0) status = trilha_kafka_entries_store(f, a, &entries, &finished, err);
  for (const trilha_kafka_job *job = a->unstored_jobs; job != NULL; job = job->next_unstored) {
    if (status == TRILHA_OK && f->id_count == TRILHA_KAFKA_RUN_RECORDS) status = trilha_kafka_store(f, a, err);
    if (status != TRILHA_OK) return status;
    f->settled_count++;
    if (job->confirmed || !job->has_id) continue;
    memcpy(f->ids[f->id_count], job->entry.identity, sizeof *f->ids);
    f->sequences[f->id_count++] = 0;
  }
  return status;
}

static trilha_status store_partition(trilha_kafka_feed *f, trilha_kafka_assigned *a, trilha_error *err) {
  trilha_kafka_window *w = f->window;
  trilha_kafka_job *passed = NULL, **end = &passed;
  while ((*end = (trilha_kafka_job *)trilha_schedule_pass(&w->schedule, &a->stream)) != NULL) {
    (*end)->passed = true;
    end = &(*end)->next_passed;
  }
  trilha_status status = check_confirmed(f, a, passed, err);
  if (status == TRILHA_OK) status = store_finished(f, a, err);
  a->unstored_jobs = NULL;
  for (trilha_kafka_job *next = NULL; passed != NULL; passed = next) {
    next = passed->next_passed;
    if (status == TRILHA_OK) trilha_kafka_apply_step(&a->at, passed->step);
    free_job(w, passed);
  }
  if (status == TRILHA_OK) status = trilha_kafka_store(f, a, err);
  a->has_gap = status != TRILHA_OK;
  return status;
}

static trilha_status store_all(trilha_kafka_feed *f, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < f->assigned_count; i++)
    if (f->assigned[i].unstored_jobs != NULL) status = store_partition(f, &f->assigned[i], err);
  f->window->unstored = 0;
  f->window->store_now = false;
  return status;
}

/* At most as many finished jobs as there are calls stay unstored, which bounds the suspects of a crash. */
static bool must_store(const trilha_kafka_feed *f) {
  trilha_kafka_window *w = f->window;
  if (w->unstored == 0) return false;
  if (w->store_now || w->unstored >= f->consumer->concurrency.calls || trilha_deadline_passed(w->store_by)) return true;
  return trilha_schedule_peek(&w->schedule) == NULL &&
         (trilha_pool_running(w->pool) == 0 || trilha_schedule_space(&w->schedule) == 0);
}

/* --- running ---------------------------------------------------------------------------------------------------- */

trilha_status trilha_kafka_window_settle(trilha_kafka_feed *f, int64_t wait_ms, trilha_error *err) {
  trilha_kafka_window *w = f->window;
  trilha_status status = trilha_pool_settle(w->pool, wait_ms, err);
  if (status == TRILHA_OK && must_store(f)) status = store_all(f, err);
  w->failed |= status != TRILHA_OK && status != TRILHA_CANCELLED;
  return status;
}

int64_t trilha_kafka_window_idle_ms(const trilha_kafka_feed *f, int64_t most_ms) {
  trilha_schedule *s = &f->window->schedule;
  return trilha_schedule_peek(s) != NULL ? 0 : trilha_schedule_wait_ms(s, most_ms);
}

/* Overlapping transactions of the handlers never leave a position's row unlocked, so when an operator's move waits for
 * one, the running calls get a moment to end. While a pending record is retried, operators see that retry. */
trilha_status trilha_kafka_window_report(trilha_kafka_feed *f, trilha_error *err) {
  trilha_kafka_window *w = f->window;
  if (w == NULL || f->pending.retrying || (w->reported_idle && w->schedule.count == 0)) return TRILHA_OK;
  const size_t calls = f->consumer->concurrency.calls;
  const size_t busy = trilha_pool_running(w->pool) + w->schedule.ready.count; /* the ready ones start next */
  trilha_window_report r = {.in_flight = busy < calls ? busy : calls,
                            .used = w->schedule.window - trilha_schedule_space(&w->schedule)};
  for (size_t i = 0; i < f->assigned_count; i++) {
    for (const trilha_task *task = f->assigned[i].stream.first; task != NULL; task = task->next) {
      const trilha_kafka_job *job = (const trilha_kafka_job *)task;
      if (task->state == TRILHA_TASK_FINISHED) continue;
      if (job->job.failures > 0 && (r.retried == NULL || task->number < r.retried->task.number)) r.retried = &job->job;
      if (r.oldest != NULL && r.oldest->task.number < task->number) continue;
      r.oldest = &job->job;
      r.oldest_read_ns = job->read_ns;
    }
  }
  w->reported_idle = w->schedule.count == 0;
  bool contended = false;
  const trilha_status status =
      trilha_consumer_report_window(f->consumer, &r, w->has_confirmed ? &contended : NULL, err);
  if (contended) w->yield_until = trilha_deadline_in_ms(YIELD_MS);
  return status;
}

void trilha_kafka_window_drain(trilha_kafka_feed *f) {
  trilha_kafka_window *w = f->window;
  trilha_error error = {0}; /* what is not stored comes again */
  if (w == NULL || w->pool == NULL) return;
  (void)!trilha_pool_drain(w->pool, w->failed, &error);
  /* Also after an error: a partition that is still ours keeps what it has finished. */
  for (size_t i = 0; i < f->assigned_count; i++) {
    trilha_kafka_assigned *a = &f->assigned[i];
    const bool store_answers = error.status != TRILHA_UNAVAILABLE && error.status != TRILHA_TIMEOUT;
    if (store_answers) trilha_error_clear(&error);
    if (store_answers && !a->has_gap && a->unstored_jobs != NULL) store_partition(f, a, &error);
    f->id_count = f->settled_count = 0;
    a->unstored_jobs = NULL;
    for (trilha_task *task = NULL; (task = trilha_schedule_drop(&w->schedule, &a->stream)) != NULL;)
      free_job(w, (trilha_kafka_job *)task);
  }
  TRILHA_ASSERT(w->schedule.count == 0); /* no job outlives the assignment of its partition */
  w->unstored = 0;
}
