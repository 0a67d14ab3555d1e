/* search: scans the log in steps until the page is full, the range ends or the time is up.
 *
 * A step reads a window of sequence numbers, which grows while steps are quick. So no snapshot or connection is held
 * for long, and a search that runs out of time knows where to continue. With the index, one small window still comes
 * first: it fills the page for a common value, whose every match the index would fetch and sort. */
#include "archive/scan.h"
#include "base/moment.h"
#include "base/uuid.h"
#include "eventlog/eventlog.h"
#include "search/search_internal.h"
#include "trilha/browse.h"

enum { WINDOW_PER_ROW = 8, WINDOW_GROWTH = 4, WINDOW_MAX = 1 << 18, QUICK_STEP_MS = 100, TIMEOUT_MS_MAX = 86400000 };

/* Leaves out `sequence` and all that come before it in the scan's direction. */
static void skip_through(trilha_scan *scan, int64_t sequence) {
  trilha_event_filter *f = &scan->filter;
  if (scan->descends && sequence <= f->sequence_fim) f->sequence_fim = sequence - 1;
  if (scan->descends || sequence < f->sequence_inicio) return;
  if (sequence == INT64_MAX)
    f->sequence_fim = 0;
  else
    f->sequence_inicio = sequence + 1;
}

static trilha_status read_filters(const trilha_search *s, trilha_scan *scan, trilha_error *err) {
  const trilha_text texts[] = {s->tipo, s->origem, s->tenant_id, s->aggregate_type, s->aggregate_key, s->reason};
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
    if (!trilha_search_text_valid(texts[i]))
      return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "every text must be UTF-8 without U+0000");
  if (s->from_sequence < 0 || s->to_sequence < 0 || s->after < 0 || s->limit < 0 || s->timeout_ms < 0)
    return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "sequence numbers and limits must not be negative");
  *scan = (trilha_scan){.filter = {.tipo = s->tipo,
                                   .origem = s->origem,
                                   .has_correlacao_id = s->correlacao_id.data != NULL,
                                   .has_timestamp_inicio = s->from.data != NULL,
                                   .has_timestamp_fim = s->to.data != NULL,
                                   .has_sequence_inicio = true,
                                   .has_sequence_fim = true,
                                   .sequence_inicio = s->from_sequence == 0 ? 1 : s->from_sequence,
                                   .sequence_fim = s->to_sequence == 0 ? INT64_MAX : s->to_sequence},
                        .tenant_id = s->tenant_id,
                        .aggregate_type = s->aggregate_type,
                        .aggregate_key = s->aggregate_key,
                        .descends = s->newest_first,
                        .limit = (size_t)trilha_page_rows(s->limit) + 1}; /* the last one shows that there are more */
  trilha_event_filter *f = &scan->filter;
  if (s->after != 0) skip_through(scan, s->after);
  if (f->has_correlacao_id && !trilha_uuid_parse(s->correlacao_id, f->correlacao_id))
    return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "correlacao_id must be a UUID");
  const trilha_status status =
      trilha_moment_bound(s->from, true, TRILHA_LOG_TIME_STEP_US, &f->timestamp_inicio_us, err);
  return status == TRILHA_OK ? trilha_moment_bound(s->to, false, TRILHA_LOG_TIME_STEP_US, &f->timestamp_fim_us, err)
                             : status;
}

static bool has_range(const trilha_scan *scan) {
  return scan->filter.sequence_inicio <= scan->filter.sequence_fim;
}

/* Narrowing ends the range at an event that exists, so a later publish cannot fall into a window already scanned. It
 * also skips the gaps that partitions and restores leave. */
static trilha_status find_keys(const trilha_searcher *s, trilha_scan *scan, int64_t timeout_ms,
                               trilha_search_result *result, trilha_error *err) {
  const trilha_deadline time_limit = trilha_deadline_in_ms(timeout_ms);
  int64_t window = (int64_t)scan->limit * WINDOW_PER_ROW;
  scan->deadline = trilha_deadline_in_ms(timeout_ms + TRILHA_STATEMENT_MS);
  for (;;) {
    trilha_status status = s->database->narrow(s->store, scan, &result->index, err);
    if (status != TRILHA_OK || !has_range(scan)) return status;
    const trilha_deadline quick = trilha_deadline_in_ms(QUICK_STEP_MS);
    trilha_scan step = *scan;
    status = trilha_archive_scan(s->store, s->database, &step, window, time_limit, err);
    scan->count = step.count;
    if (status != TRILHA_OK || scan->count == scan->limit) return status;
    result->next = scan->descends ? step.filter.sequence_inicio : step.filter.sequence_fim;
    skip_through(scan, result->next);
    if (!has_range(scan)) return TRILHA_OK;
    result->timed_out = trilha_deadline_passed(time_limit);
    if (result->timed_out) return TRILHA_OK;
    const trilha_conditions *conditions = scan->user;
    scan->by_index = result->index == TRILHA_SEARCH_INDEX_READY && conditions->count > 0;
    if (!trilha_deadline_passed(quick) && window * WINDOW_GROWTH <= WINDOW_MAX) window *= WINDOW_GROWTH;
  }
}

static trilha_status report_timeout(const trilha_search_result *result, trilha_error *err) {
  static const char *const causes[] = {
      [TRILHA_SEARCH_INDEX_UNSUPPORTED] = "SQLite has no payload index",
      [TRILHA_SEARCH_INDEX_MISSING] = "The log has no payload index: `trilha log index` adds it",
      [TRILHA_SEARCH_INDEX_UNFINISHED] = "The payload index is unfinished: `trilha log index` completes it",
      [TRILHA_SEARCH_INDEX_READY] = "The payload index does not cover archived events"};
  return trilha_error_set(err, TRILHA_TIMEOUT, "SEARCH_TIMEOUT",
                          "the search reached its time limit at sequence %lld; continue from there, or narrow it by "
                          "time or sequence number. %s",
                          (long long)result->next, causes[result->index]);
}

typedef struct visitor {
  trilha_event_handler visit;
  void *user;
} visitor;

static trilha_status visit_row(void *user, const trilha_event_row *row, trilha_error *err) {
  const visitor *v = user;
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_event event;
  const trilha_status status = trilha_event_from_row(&arena, row, TRILHA_PAYLOAD_REDIGIDO, &event, err);
  return status == TRILHA_OK ? v->visit(v->user, &event, err) : status;
}

static trilha_status visit_page(const trilha_searcher *s, trilha_scan *scan, int64_t timeout_ms, visitor *v,
                                trilha_search_result *result, trilha_error *err) {
  if (timeout_ms == 0) timeout_ms = TRILHA_SEARCH_TIMEOUT_MS;
  trilha_status status = find_keys(s, scan, timeout_ms < TIMEOUT_MS_MAX ? timeout_ms : TIMEOUT_MS_MAX, result, err);
  const bool full = scan->count == scan->limit;
  const size_t count = full ? scan->count - 1 : scan->count;
  if (!result->timed_out) result->next = full ? scan->keys[count - 1].sequence_number : 0;
  if (status == TRILHA_OK && count > 0)
    status = s->store->op->statements->events(s->store, scan->keys, count, visit_row, v, err);
  if (status != TRILHA_OK) result->timed_out = false;
  return result->timed_out ? report_timeout(result, err) : status;
}

trilha_status trilha_search_run(const trilha_searcher *searcher, const trilha_search *search,
                                trilha_event_handler visit, void *user, trilha_search_result *result,
                                trilha_error *err) {
  TRILHA_BUFFER_SCOPED predicate = {0};
  trilha_event_key keys[TRILHA_BROWSE_ROWS_MAX + 1];
  trilha_conditions conditions = {0};
  trilha_scan scan = {0};
  visitor v = {visit, user};
  trilha_status status = read_filters(search, &scan, err);
  const bool whole_tenant = search->where == NULL && search->where_count == 0 && search->tenant_id.data != NULL;
  if (status == TRILHA_OK && !whole_tenant)
    status = trilha_conditions_parse(&conditions, search->where, search->where_count, err);
  if (status == TRILHA_OK) status = trilha_conditions_resolve(&conditions, searcher, search, &result->hashed, err);
  if (status == TRILHA_OK) {
    trilha_conditions_write_predicate(&conditions, &predicate);
    status = trilha_buffer_check(&predicate, err);
  }
  scan.predicate = trilha_buffer_text(&predicate);
  scan.matches = trilha_conditions_match;
  scan.user = &conditions;
  scan.keys = keys;
  if (status == TRILHA_OK) status = visit_page(searcher, &scan, search->timeout_ms, &v, result, err);
  trilha_conditions_done(&conditions);
  return status;
}
