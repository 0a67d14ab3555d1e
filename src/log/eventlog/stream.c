/* eventlog/stream: replay without a ceiling, in constant memory, optionally following the log.
 *
 * A page is read whole into an arena before its first event is handed out, so that no snapshot of the store waits
 * for the handler (field report B21) and the handler may use the store itself. The page shrinks when events are
 * large: memory is bounded by TRILHA_STREAM_PAGE_BYTES_MAX plus one event. Behind a full page, a store with a server
 * is read ahead, which holds two of its answers more.
 */
#include <stdlib.h>

#include "base/error.h"
#include "eventlog/eventlog_internal.h"
#include "eventlog/outage.h"
#include "eventlog/read_ahead.h"
#include "eventlog/sealed_stream.h"
#include "store/delivery.h"

enum { STREAM_PAGE_ROWS = 500, AHEAD_PAGE_ROWS = 1000, STREAM_WAIT_MS = 250, STREAM_PAGE_MS = 1000 };

typedef struct page {
  trilha_arena arena;
  trilha_event *events;
  size_t count, bytes;
  bool full;                   /* stopped early, with at least one event */
  trilha_deadline ends;        /* from its first event on: a slow archive must not hold back what was read */
  trilha_text *sealed;         /* of each event; NULL: not wanted */
  trilha_sealed_page *exposed; /* the caller's; NULL with `sealed` */
} page;

/* Tells the store to stop: the page has enough. Never leaves this file. */
#define PAGE_FULL TRILHA_CANCELLED

static trilha_status take(void *user, const trilha_event_row *row, trilha_error *err) {
  page *p = user;
  if (p->count == 0) p->ends = trilha_deadline_in_ms(STREAM_PAGE_MS);
  if (p->count > 0 &&
      (p->bytes + row->payload.size > TRILHA_STREAM_PAGE_BYTES_MAX || trilha_deadline_passed(p->ends))) {
    p->full = true;
    return PAGE_FULL;
  }
  trilha_status status = trilha_event_from_row(&p->arena, row, TRILHA_PAYLOAD_REDIGIDO, &p->events[p->count], err);
  p->bytes += row->payload.size;
  if (p->sealed != NULL) {
    p->sealed[p->count] = row->sealed;
    p->bytes += row->sealed.size;
    if (row->sealed.data != NULL && (p->sealed[p->count].data = trilha_arena_copy(&p->arena, row->sealed)) == NULL)
      status = trilha_error_no_memory(err);
  }
  if (status == TRILHA_OK) p->count++;
  return status;
}

static trilha_status read_page(trilha_eventlog *log, const trilha_stream_options *options, int64_t cursor, page *p,
                               int64_t *ret_scanned_to, trilha_error *err) {
  trilha_arena_reset(&p->arena);
  p->count = 0;
  p->bytes = 0;
  p->full = false;
  trilha_status status = log->store->op->events_after(
      log->store, cursor, options->types, options->type_count, STREAM_PAGE_ROWS,
      trilha_deadline_or_stop(trilha_deadline_in_ms(TRILHA_READ_TIMEOUT_MS), options->stop), take, p, ret_scanned_to,
      err);
  /* The events before a file that cannot be read are delivered; the next page meets that file again. */
  if (status != TRILHA_OK && p->count > 0 && strncmp(err->code, "ARCHIVE_", strlen("ARCHIVE_")) == 0) p->full = true;
  if (p->full) {
    *ret_scanned_to = p->events[p->count - 1].sequence_number;
    trilha_error_clear(err);
    return TRILHA_OK;
  }
  if (status == TRILHA_OK && p->count == STREAM_PAGE_ROWS) *ret_scanned_to = p->events[p->count - 1].sequence_number;
  return status;
}

/* Another thread may set it at this very moment; an atomic type in the public header would not be C99. */
static bool asked_to_stop(const trilha_stream_options *options) {
  return options->stop != NULL && __atomic_load_n(options->stop, __ATOMIC_RELAXED);
}

static bool ends_before(const trilha_stream_options *options, int64_t sequence) {
  return asked_to_stop(options) || (options->until != 0 && sequence > options->until);
}

trilha_text trilha_sealed_page_at(const trilha_sealed_page *exposed, size_t index) {
  trilha_event_row row;
  if (exposed->all != NULL) return exposed->all[index];
  exposed->store->op->answer_row(exposed->answer, index, &row);
  return row.sealed;
}

static void expose(const page *p, size_t index, trilha_text sealed) {
  p->exposed->index = index;
  p->exposed->current = sealed;
}

/* Hands out a page; the cursor follows event by event. */
static trilha_status deliver(const page *p, const trilha_stream_options *options, trilha_event_handler handler,
                             void *user, int64_t *cursor, trilha_error *err) {
  if (p->sealed != NULL) *p->exposed = (trilha_sealed_page){.count = p->count, .all = p->sealed};
  for (size_t i = 0; i < p->count && !ends_before(options, p->events[i].sequence_number); i++) {
    if (p->sealed != NULL) expose(p, i, p->sealed[i]);
    trilha_status status = handler(user, &p->events[i], err);
    if (status != TRILHA_OK) return status;
    *cursor = p->events[i].sequence_number;
  }
  return TRILHA_OK;
}

/* As deliver(), each event in the same memory. */
static trilha_status deliver_answer(const trilha_read_ahead *ahead, const trilha_event_answer *answer,
                                    trilha_event_handler handler, void *user, page *p, int64_t *cursor,
                                    trilha_error *err) {
  trilha_status status = TRILHA_OK;
  if (p->sealed != NULL)
    *p->exposed = (trilha_sealed_page){.count = answer->count, .store = ahead->store, .answer = answer};
  for (size_t i = 0; status == TRILHA_OK && i < answer->count; i++) {
    trilha_event_row row;
    trilha_event event;
    ahead->store->op->answer_row(answer, i, &row);
    if (ends_before(ahead->options, row.sequence_number)) break;
    if (p->sealed != NULL) expose(p, i, row.sealed);
    trilha_arena_reset(&p->arena);
    status = trilha_event_from_row(&p->arena, &row, TRILHA_PAYLOAD_REDIGIDO, &event, err);
    if (status == TRILHA_OK) status = handler(user, &event, err);
    if (status == TRILHA_OK) *cursor = row.sequence_number;
  }
  return status;
}

/* Moves the cursor over as much as is read ahead, which may be nothing. */
static trilha_status catch_up(trilha_eventlog *log, const trilha_stream_options *options, trilha_event_handler handler,
                              void *user, page *p, int64_t *cursor, trilha_error *err) {
  trilha_read_ahead ahead;
  trilha_status status = TRILHA_OK;
  if (asked_to_stop(options) || *cursor == options->until ||
      !trilha_read_ahead_begin(&ahead, log->store, options, *cursor, AHEAD_PAGE_ROWS))
    return TRILHA_OK;
  for (const trilha_event_answer *answer; (answer = trilha_read_ahead_peek(&ahead)) != NULL;
       trilha_read_ahead_release(&ahead)) {
    status = deliver_answer(&ahead, answer, handler, user, p, cursor, err);
    if (*cursor != answer->last_sequence) break;
  }
  trilha_read_ahead_end(&ahead);
  return status;
}

static trilha_status wait_for_more(trilha_eventlog *log, const trilha_stream_options *options, int64_t cursor,
                                   trilha_error *err) {
  int64_t wait_ms = options->wait_ms == 0 ? STREAM_WAIT_MS : options->wait_ms;
  trilha_status status = log->store->op->wait(log->store, cursor, trilha_deadline_in_ms(wait_ms), err);
  return status == TRILHA_TIMEOUT ? TRILHA_OK : status;
}

/* A follower would wait in silence for the log to reach its cursor, and skip whatever comes until then. Called after a
 * page is read and before it is delivered. */
static trilha_status check_log(trilha_eventlog *log, trilha_log_mark *mark, int64_t cursor, trilha_error *err) {
  trilha_status status =
      log->store->delivery->log_verify(log->store, mark, trilha_deadline_in_ms(TRILHA_READ_TIMEOUT_MS), err);
  if (status != TRILHA_OK || cursor <= mark->sequence_number) return status;
  return trilha_error_set(err, TRILHA_CORRUPT, "CURSOR_AHEAD",
                          "the log ends at event %lld, before the position to follow from: was it restored?",
                          (long long)mark->sequence_number);
}

static trilha_status stream(trilha_eventlog *log, const trilha_stream_options *options, trilha_event_handler handler,
                            void *user, page *p, int64_t *cursor, trilha_error *err) {
  trilha_log_mark mark = {0};
  bool in_outage = false;
  while (!asked_to_stop(options)) {
    if (options->until != 0 && *cursor >= options->until) return TRILHA_OK;
    int64_t scanned_to = *cursor;
    trilha_status status = read_page(log, options, *cursor, p, &scanned_to, err);
    if (status == TRILHA_UNAVAILABLE && asked_to_stop(options)) break;
    if (status == TRILHA_OK && options->follow) status = check_log(log, &mark, *cursor, err);
    if (trilha_eventlog_waits_out(log, options, status, &in_outage, err)) continue;
    if (status == TRILHA_OK) status = deliver(p, options, handler, user, cursor, err);
    if (status != TRILHA_OK) return status;
    bool whole = p->count == 0 || *cursor == p->events[p->count - 1].sequence_number;
    if (!whole) return TRILHA_OK; /* stopped, or past `until`, inside the page */
    if (scanned_to > *cursor) *cursor = scanned_to;
    bool more = p->full || p->count == STREAM_PAGE_ROWS;
    if (!more && !options->follow) return TRILHA_OK;
    status = more ? catch_up(log, options, handler, user, p, cursor, err) : wait_for_more(log, options, *cursor, err);
    if (status != TRILHA_OK) return status;
  }
  return TRILHA_OK;
}

trilha_status trilha_eventlog_stream(trilha_eventlog *log, const trilha_stream_options *options,
                                     trilha_event_handler handler, void *user, int64_t *ret_cursor, trilha_error *err) {
  return trilha_eventlog_stream_sealed(log, options, handler, user, NULL, ret_cursor, err);
}

trilha_status trilha_eventlog_stream_sealed(trilha_eventlog *log, const trilha_stream_options *options,
                                            trilha_event_handler handler, void *user, trilha_sealed_page *exposed,
                                            int64_t *ret_cursor, trilha_error *err) {
  int64_t cursor = options->after;
  if (ret_cursor != NULL) *ret_cursor = cursor;
  trilha_status status = trilha_replay_check(cursor, options->types, options->type_count, err);
  if (status != TRILHA_OK) return status;
  trilha_text sealed[STREAM_PAGE_ROWS];
  page p = {.sealed = exposed == NULL ? NULL : sealed, .exposed = exposed};
  p.events = calloc(STREAM_PAGE_ROWS, sizeof *p.events);
  if (p.events == NULL) return trilha_error_no_memory(err);
  trilha_error own = {0}; /* a page cut by its size clears the error: never the caller's earlier one */
  status = stream(log, options, handler, user, &p, &cursor, &own);
  if (status != TRILHA_OK) {
    trilha_error_while(&own, "streaming after sequence %lld", (long long)cursor);
    trilha_error_copy(err, &own);
  }
  trilha_arena_done(&p.arena);
  free(p.events);
  if (ret_cursor != NULL) *ret_cursor = cursor;
  return status;
}
