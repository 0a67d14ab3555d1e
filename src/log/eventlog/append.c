/* eventlog/append: group commit.
 *
 * Callers queue their rows. One of them leads: it takes what waits, commits it as one transaction, tells each waiting
 * caller its rows' fate and hands leadership to the first caller still waiting. So under load a commit carries
 * everybody who came during the previous one, and a lone caller pays for nobody. If you change this: the leader must
 * never hold the mutex across the store, and leadership must always be handed on or given up, whatever the store
 * answered.
 */
#include <stdlib.h>
#include <time.h>

#include "base/error.h"
#include "base/wait.h"
#include "eventlog/eventlog_internal.h"
#include "os/os.h"

enum {
  GATHER_PART = 4,         /* of the last commit's time */
  GATHER_NS_MAX = 1000000, /* 1 ms */
  GATHER_CALLERS_MAX = 32  /* so many share a commit well enough; meanwhile the others get their next events ready */
};

static size_t request_bytes(const trilha_append_item *items, size_t count) {
  size_t bytes = 0;
  for (size_t i = 0; i < count; i++) bytes += items[i].row.payload.size + items[i].row.sealed.size + 256;
  return bytes;
}

/* --- one batch ------------------------------------------------------------------------------------- */

typedef struct batch {
  trilha_append_item **items;
  size_t count;
  trilha_event_row *rows;
  trilha_append_result *results;
  trilha_arena arena;
  int64_t registry_revision;
} batch;

static trilha_status copy_text(trilha_arena *arena, trilha_text *text) {
  if (text->data == NULL) return TRILHA_OK;
  char *copy = trilha_arena_copy(arena, *text);
  if (copy == NULL) return TRILHA_NO_MEMORY;
  text->data = copy;
  return TRILHA_OK;
}

/* A duplicate's stored row, its texts moved from the batch's arena to the waiting caller's. */
static trilha_status copy_row(trilha_arena *arena, trilha_event_row *row) {
  trilha_text *texts[] = {&row->tipo,        &row->versao_schema, &row->origem,         &row->payload,
                          &row->tenant_id,   &row->company_id,    &row->aggregate_type, &row->aggregate_key,
                          &row->traceparent, &row->tracestate,    &row->digest,         &row->sealed};
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
    if (copy_text(arena, texts[i]) != TRILHA_OK) return TRILHA_NO_MEMORY;
  return TRILHA_OK;
}

static void settle(trilha_append_item *item, const trilha_append_result *result) {
  item->status = TRILHA_OK;
  item->stored = result->stored;
  if (result->stored) {
    item->got = item->row;
    item->got.sequence_number = result->row.sequence_number;
    item->got.timestamp_us = result->row.timestamp_us;
    item->got.criado_em_us = result->row.criado_em_us;
    return;
  }
  item->got = result->row;
  if (copy_row(item->arena, &item->got) != TRILHA_OK) item->status = trilha_error_no_memory(&item->error);
}

static void fail(batch *b, size_t from, size_t count, trilha_status status, const trilha_error *error) {
  for (size_t i = from; i < from + count; i++) {
    b->items[i]->status = status;
    trilha_error_copy(&b->items[i]->error, error);
  }
}

/* Whether a refusal may be one row's own fault, so that the others deserve another try without it. */
static bool is_of_one_row(trilha_status status) {
  return status == TRILHA_INVALID || status == TRILHA_LIMIT;
}

/* Commits items [from, from + count); a refusal is narrowed down by halves until the culprit stands alone. The
 * recursion is as deep as log2(TRILHA_EVENTLOG_BATCH_MAX). */
static void commit(trilha_eventlog *log, batch *b, size_t from, size_t count) {
  trilha_error error = {0};
  trilha_deadline deadline = trilha_deadline_in_ms(log->lock_timeout_ms);
  trilha_status status = log->store->op->append(log->store, b->rows + from, count, deadline, &b->arena,
                                                b->results + from, &b->registry_revision, &error);
  if (status == TRILHA_OK) {
    for (size_t i = from; i < from + count; i++) settle(b->items[i], &b->results[i]);
    return;
  }
  if (count > 1 && is_of_one_row(status)) {
    commit(log, b, from, count / 2);
    commit(log, b, from + count / 2, count - count / 2);
    return;
  }
  fail(b, from, count, status, &error);
}

/* `items` is reused: what was not stored is squeezed out. */
static void say_committed(trilha_eventlog *log, batch *b, size_t count) {
  size_t stored = 0;
  for (size_t i = 0; i < count; i++)
    if (b->items[i]->status == TRILHA_OK && b->items[i]->stored) b->items[stored++] = b->items[i];
  if (stored != 0) log->committed(log->committed_user, b->items, stored);
}

static void run_batch(trilha_eventlog *log, trilha_append_request *requests, size_t count) {
  batch b = {.count = count, .registry_revision = -1};
  trilha_arena_init(&b.arena, 0);
  b.items = trilha_arena_array(&b.arena, count, sizeof(trilha_append_item *));
  b.rows = trilha_arena_array(&b.arena, count, sizeof *b.rows);
  b.results = trilha_arena_array(&b.arena, count, sizeof *b.results);
  bool memory = b.items != NULL && b.rows != NULL && b.results != NULL;
  size_t n = 0;
  for (trilha_append_request *r = requests; r != NULL; r = r->next)
    for (size_t i = 0; i < r->count; i++) {
      if (!memory) {
        r->items[i].status = trilha_error_no_memory(&r->items[i].error);
        continue;
      }
      b.items[n] = &r->items[i];
      b.rows[n++] = r->items[i].row;
    }
  if (memory) commit(log, &b, 0, n);
  if (memory && log->committed != NULL) say_committed(log, &b, n);
  trilha_arena_done(&b.arena);
  if (b.registry_revision > log->registry_revision) log->registry_revision = b.registry_revision;
}

/* --- the queue ------------------------------------------------------------------------------------- */

/* Takes whole requests from the front while they fit one batch; always at least one. Mutex held. */
static trilha_append_request *take_batch(trilha_eventlog *log, size_t *ret_count) {
  trilha_append_request *taken = log->first, *last = NULL;
  size_t count = 0, bytes = 0;
  for (trilha_append_request *r = log->first; r != NULL; r = r->next) {
    if (last != NULL && (count + r->count > log->batch_max || bytes + r->bytes > TRILHA_EVENTLOG_BATCH_BYTES_MAX))
      break;
    count += r->count;
    bytes += r->bytes;
    last = r;
  }
  log->first = last->next;
  if (log->first == NULL) log->last = NULL;
  last->next = NULL;
  log->last_callers = 0;
  for (trilha_append_request *r = taken; r != NULL; r = r->next) log->last_callers++;
  log->queued -= log->last_callers;
  *ret_count = count;
  return taken;
}

/* Those who shared the last commit were answered a moment ago, and are likely to come back together. Who leads now
 * waits for as many of them as there were, for a small part of what that commit took: the first one back would
 * otherwise commit alone and the rest in the batch after it. A lone caller, or one that finds a queue, waits for
 * nobody. Mutex held. */
static void gather(trilha_eventlog *log) {
  size_t wanted = log->last_callers < GATHER_CALLERS_MAX ? log->last_callers : GATHER_CALLERS_MAX;
  if (log->queued >= wanted) return;
  int64_t patience_ns = log->last_commit_ns / GATHER_PART;
  if (patience_ns > GATHER_NS_MAX) patience_ns = GATHER_NS_MAX;
  int64_t until_ns = trilha_clock_monotonic_ns() + patience_ns;
  log->gathering = wanted;
  while (log->queued < wanted && trilha_cond_wait(&log->gathered, &log->mutex, (trilha_deadline){until_ns})) continue;
  log->gathering = 0;
}

/* The next leader is woken first and its batch is on its way to the store while the callers of this one are told. None
 * of them needs the mutex to learn its fate: they would all queue for it at once. */
static void hand_on(trilha_append_request *next_leader, trilha_append_request *taken,
                    const trilha_append_request *leader) {
  if (next_leader != NULL) trilha_os_semaphore_post(&next_leader->wake);
  for (trilha_append_request *r = taken, *next; r != NULL; r = next) {
    next = r->next; /* r is its caller's stack: not ours any more once it is woken */
    if (r != leader) trilha_os_semaphore_post(&r->wake);
  }
}

/* Leads one batch, in which the leader's own request is the first. */
static void lead(trilha_eventlog *log, const trilha_append_request *leader) {
  size_t count;
  pthread_mutex_lock(&log->mutex);
  gather(log);
  trilha_append_request *taken = take_batch(log, &count);
  pthread_mutex_unlock(&log->mutex);
  int64_t begin_ns = trilha_clock_monotonic_ns();
  run_batch(log, taken, count);
  int64_t commit_ns = trilha_clock_monotonic_ns() - begin_ns;
  pthread_mutex_lock(&log->mutex);
  log->last_commit_ns = commit_ns;
  trilha_append_request *next_leader = log->first;
  if (next_leader != NULL)
    next_leader->lead = true;
  else
    log->led = false;
  pthread_mutex_unlock(&log->mutex);
  hand_on(next_leader, taken, leader);
}

static void append_request(trilha_eventlog *log, trilha_append_item *items, size_t count) {
  trilha_append_request request = {.items = items, .count = count, .bytes = request_bytes(items, count)};
  trilha_os_semaphore_init(&request.wake);
  pthread_mutex_lock(&log->mutex);
  if (log->last != NULL)
    log->last->next = &request;
  else
    log->first = &request;
  log->last = &request;
  log->queued++;
  if (log->gathering != 0 && log->queued >= log->gathering) pthread_cond_signal(&log->gathered);
  if (!log->led) {
    log->led = true;
    request.lead = true;
  }
  const bool leads = request.lead;
  pthread_mutex_unlock(&log->mutex);
  /* Woken once: to lead, or because its fate is known. A leader is bounded by the store's deadline, so each waiter is
   * too. */
  if (!leads) trilha_os_semaphore_wait(&request.wake);
  if (request.lead) lead(log, &request);
  trilha_os_semaphore_destroy(&request.wake);
}

int64_t trilha_eventlog_append(trilha_eventlog *log, trilha_append_item *items, size_t count) {
  for (size_t at = 0; at < count;) {
    size_t n = 0, bytes = 0;
    while (at + n < count && n < log->batch_max) {
      size_t more = request_bytes(items + at + n, 1);
      if (n != 0 && bytes + more > TRILHA_EVENTLOG_BATCH_BYTES_MAX) break;
      bytes += more;
      n++;
    }
    append_request(log, items + at, n);
    at += n;
  }
  return log->registry_revision;
}

/* --- life ------------------------------------------------------------------------------------------ */

trilha_status trilha_eventlog_new(trilha_store *store, unsigned batch_max, int64_t lock_timeout_ms,
                                  const trilha_diagnostics *diagnostics, trilha_eventlog **ret_log, trilha_error *err) {
  trilha_eventlog *log = calloc(1, sizeof *log);
  if (log == NULL) return trilha_error_no_memory(err);
  log->store = store;
  log->batch_max = batch_max == 0 || batch_max > TRILHA_EVENTLOG_BATCH_MAX ? TRILHA_EVENTLOG_BATCH_MAX : batch_max;
  log->lock_timeout_ms = lock_timeout_ms;
  log->diagnostics = *diagnostics;
  log->registry_revision = -1;
  pthread_mutex_init(&log->mutex, NULL);
  trilha_cond_init(&log->gathered);
  *ret_log = log;
  return TRILHA_OK;
}

void trilha_eventlog_on_commit(trilha_eventlog *log, trilha_eventlog_committed committed, void *user) {
  log->committed = committed;
  log->committed_user = user;
}

void trilha_eventlog_free(trilha_eventlog *log) {
  if (log == NULL) return;
  pthread_cond_destroy(&log->gathered);
  pthread_mutex_destroy(&log->mutex);
  free(log);
}
