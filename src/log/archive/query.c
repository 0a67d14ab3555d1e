/* archive/query: a filtered page and its total, across archive and database.
 *
 * A query reads no more than it needs to skip, count or deliver. In order of cost, it asks the catalogue's summary of a
 * file; the database, which keeps the type and correlation of archived events, or their counts and fingerprints once
 * the ids have expired; the file's footer; the columns that have
 * a condition; and last a whole row group. */
#include <stdlib.h>

#include "archive/expiry.h"
#include "base/uuid.h"

typedef struct query {
  trilha_archive_reader *reader;
  const trilha_archive_search *search;
  int64_t first, last; /* the filter's range within the archive */
  int64_t skip, left;  /* matches still to skip, and to deliver */
  int64_t total;
  bool counts;
  trilha_deadline until, gives_up; /* the first ends the query with what it has, the second with an error */
  int64_t paused_at;               /* the last sequence number covered before `until`; 0: it has not paused */
} query;

static bool is_done(const query *q) {
  return (q->left <= 0 && !q->counts) || q->paused_at != 0;
}

#define SEQUENCE TRILHA_PARQUET_BIT(TRILHA_PARQUET_SEQUENCE)
#define KEYS     (TRILHA_PARQUET_BIT(TRILHA_PARQUET_TYPE) | TRILHA_PARQUET_BIT(TRILHA_PARQUET_CORRELATION))

static bool is_in_database(trilha_parquet_set columns) {
  return (columns & KEYS) != 0 && (columns & ~(KEYS | SEQUENCE)) == 0;
}

static void pass(query *q, int64_t matches) {
  q->total += matches;
  q->skip -= matches < q->skip ? matches : q->skip;
}

/* --- by type or correlation --------------------------------------------------------------------------------------- */

typedef struct page {
  int64_t first, last, limit, offset;
} page;

static trilha_sql_archive_count_of_type_params params_of(const query *q, page wanted, char id[TRILHA_UUID_TEXT_SIZE]) {
  trilha_uuid_format(q->search->filter.correlacao_id, id);
  return (trilha_sql_archive_count_of_type_params){.tipo = q->search->filter.tipo,
                                                   .correlacao_id = trilha_text_of(id),
                                                   .first = wanted.first,
                                                   .last = wanted.last,
                                                   .limit = wanted.limit,
                                                   .offset = wanted.offset,
                                                   .direction = q->search->descends ? -1 : 1};
}

static trilha_status ask(const query *q, trilha_statement_call call) {
  return trilha_archive_sql(q->reader->archive, call, q->reader->deadline, &q->reader->error);
}

static trilha_status add_number(void *user, const trilha_sql_archive_oldest_of_type_row *row, trilha_error *err) {
  trilha_buffer_append(user, &row->sequence_number, sizeof row->sequence_number);
  return trilha_buffer_check(user, err);
}

static trilha_status list_keys(const query *q, page wanted, trilha_buffer *numbers) {
  char id[TRILHA_UUID_TEXT_SIZE];
  const trilha_sql_archive_count_of_type_params params = params_of(q, wanted, id);
  if (q->search->filter.has_correlacao_id)
    return ask(q, trilha_sql_archive_page_of_correlation(&params, add_number, numbers));
  return ask(q, q->search->descends ? trilha_sql_archive_newest_of_type(&params, add_number, numbers)
                                    : trilha_sql_archive_oldest_of_type(&params, add_number, numbers));
}

static trilha_status count_keys(const query *q, int64_t first, int64_t last, int64_t *ret_count) {
  char id[TRILHA_UUID_TEXT_SIZE];
  const trilha_sql_archive_count_of_type_params params =
      params_of(q, (page){first > q->first ? first : q->first, last < q->last ? last : q->last, 0, 0}, id);
  return ask(q, q->search->filter.has_correlacao_id ? trilha_sql_archive_count_of_correlation_into(&params, ret_count)
                                                    : trilha_sql_archive_count_of_type_into(&params, ret_count));
}

static trilha_status look_up(query *q) {
  TRILHA_BUFFER_SCOPED numbers = {0};
  int64_t matches = 0;
  const page wanted = {q->first, q->last, q->left, q->skip};
  trilha_status status = q->left > 0 ? list_keys(q, wanted, &numbers) : TRILHA_OK;
  if (numbers.size > 0) q->skip = 0;
  if (status == TRILHA_OK && (q->counts || q->skip > 0)) status = count_keys(q, q->first, q->last, &matches);
  pass(q, matches);
  for (size_t at = 0; status == TRILHA_OK && at < numbers.size; at += sizeof(int64_t), q->left--) {
    int64_t sequence = 0;
    memcpy(&sequence, numbers.data + at, sizeof sequence);
    status = trilha_archive_deliver_one(q->reader, sequence);
  }
  return status;
}

/* --- by statistics and rows --------------------------------------------------------------------------------------- */

/* What is known of a file or a row group. */
typedef struct range {
  int64_t first, last;
  trilha_parquet_set undecided; /* the columns whose condition only some rows may meet */
  int64_t matches;              /* -1: unknown */
} range;

static range assess(const query *q, const trilha_parquet_group *g) {
  range r = {.first = g->first_sequence, .last = g->last_sequence};
  if (!trilha_archive_search_may_match(q->search, g, &r.undecided)) return r;
  r.matches = r.undecided == 0 ? g->rows : -1;
  if (r.undecided == TRILHA_PARQUET_BIT(TRILHA_PARQUET_ORIGIN))
    r.matches = trilha_parquet_summary_count(g->summary, q->search->filter.origem);
  return r;
}

static trilha_status count_in_database(const query *q, range *r) {
  int64_t count = 0;
  if (r->matches >= 0 || (r->undecided & KEYS) == 0 || r->first <= q->reader->horizon) return TRILHA_OK;
  const trilha_status status = count_keys(q, r->first, r->last, &count);
  if (count == 0 || is_in_database(r->undecided)) r->matches = count;
  return status;
}

/* Not when the whole row group will almost surely be needed: the page wants rows, and the summary has vouched for the
 * one condition that is left. */
static trilha_status count_in_columns(const query *q, const trilha_parquet_group *g, range *r) {
  const trilha_parquet_set left = r->undecided & ~SEQUENCE;
  const bool likely = (left & (left - 1)) == 0 && (left & ~TRILHA_PARQUET_SUMMARISED) == 0;
  if (r->matches >= 0 || g->format == 1 || (likely && q->left > 0 && q->skip == 0)) return TRILHA_OK;
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_event_row *rows = NULL;
  const trilha_status status = trilha_archive_read_columns(q->reader, g, r->undecided, &arena, &rows);
  r->matches = 0;
  for (int64_t i = 0; status == TRILHA_OK && i < g->rows; i++)
    r->matches += trilha_archive_search_matches(q->search, r->undecided, &rows[i]);
  return status;
}

/* Counts a range whose matches are all outside the page. */
static bool passes_over(query *q, const range *r) {
  if (r->matches < 0 || (q->left > 0 && q->skip < r->matches)) return false;
  pass(q, r->matches);
  return true;
}

static size_t nth(const query *q, size_t n, size_t count) {
  return q->search->descends ? count - 1 - n : n;
}

static trilha_status scan_group(query *q, const trilha_parquet_group *g) {
  trilha_archive_reader *r = q->reader;
  size_t start = 0;
  range known = assess(q, g);
  trilha_status status = count_in_database(q, &known);
  if (status == TRILHA_OK) status = count_in_columns(q, g, &known);
  if (status != TRILHA_OK || passes_over(q, &known)) return status;
  status = trilha_archive_seek(r, g->first_sequence, &start);
  for (size_t n = 0; status == TRILHA_OK && n < (size_t)g->rows && !is_done(q); n++) {
    const trilha_event_row *row = &r->group->rows[start + nth(q, n, (size_t)g->rows)];
    if (!trilha_archive_search_matches(q->search, known.undecided, row)) continue;
    if (q->skip == 0 && q->left > 0) {
      status = trilha_archive_reader_deliver(r, row, &r->error);
      q->left--;
    }
    pass(q, 1);
  }
  return status;
}

/* After each row group, so that every call makes progress. */
static trilha_status check_time(query *q, const trilha_parquet_group *g) {
  const int64_t reached = q->search->descends ? g->first_sequence : g->last_sequence;
  if (reached >= q->first && reached <= q->last && trilha_deadline_passed(q->until)) q->paused_at = reached;
  if (!trilha_deadline_passed(q->gives_up)) return TRILHA_OK;
  return trilha_error_set(&q->reader->error, TRILHA_TIMEOUT, "ARCHIVE_TIMEOUT",
                          "the query has read the archive for an hour; narrow it by time, type or sequence number");
}

static trilha_status scan_file(query *q, range file) {
  const int64_t total_before = q->total;
  trilha_status status = count_in_database(q, &file);
  if (status != TRILHA_OK || passes_over(q, &file)) return status;
  status = trilha_archive_seek_file(q->reader, file.first);
  const trilha_archive_block *footer = q->reader->footer;
  for (size_t n = 0; status == TRILHA_OK && n < footer->count && !is_done(q); n++) {
    const trilha_parquet_group *g = &footer->groups[nth(q, n, footer->count)];
    status = scan_group(q, g);
    if (status == TRILHA_OK) status = check_time(q, g);
    if (q->left > 0 || file.matches < 0) continue;
    q->total = total_before + file.matches; /* the page is full, and the rest of the file need not be counted */
    break;
  }
  return status;
}

typedef struct candidates {
  const query *query;
  bool counts_types; /* the rows are those of expired_files */
  trilha_buffer ranges;
} candidates;

static trilha_status add_candidate(void *user, const trilha_sql_archive_expired_files_row *row, trilha_error *err) {
  candidates *files = user;
  const trilha_parquet_group file = {
      .first_sequence = row->first_sequence,
      .last_sequence = row->last_sequence,
      .rows = row->rows,
      .min_timestamp_us = row->min_timestamp_us,
      .max_timestamp_us = row->max_timestamp_us,
      .summary = trilha_parquet_summary_checked(row->summary, row->first_sequence, row->last_sequence)};
  range known = assess(files->query, &file);
  if (files->counts_types && known.matches < 0 && known.undecided == TRILHA_PARQUET_BIT(TRILHA_PARQUET_TYPE))
    known.matches = row->matches;
  if (known.matches != 0) trilha_buffer_append(&files->ranges, &known, sizeof known);
  return trilha_buffer_check(&files->ranges, err);
}

static trilha_status add_summary(void *user, const trilha_sql_archive_summaries_row *row, trilha_error *err) {
  const trilha_sql_archive_expired_files_row file = {.first_sequence = row->first_sequence,
                                                     .last_sequence = row->last_sequence,
                                                     .rows = row->events,
                                                     .min_timestamp_us = row->min_timestamp_us,
                                                     .max_timestamp_us = row->max_timestamp_us,
                                                     .summary = row->summary};
  return add_candidate(user, &file, err);
}

static trilha_status list_expired(const query *q, candidates *files) {
  TRILHA_BUFFER_SCOPED positions = {0}, probes = {0};
  const trilha_event_filter *f = &q->search->filter;
  trilha_archive_expired_query wanted = TRILHA_ARCHIVE_ANY_EXPIRED;
  wanted.first = q->first;
  wanted.last = q->last;
  if (f->tipo.data != NULL) trilha_archive_add_position(wanted.positions = &positions, f->tipo, 0);
  if (f->has_correlacao_id) trilha_archive_add_probe(wanted.probes = &probes, trilha_archive_id_hash(f->correlacao_id));
  files->counts_types = true;
  return trilha_archive_expired_files(q->reader, wanted, add_candidate, files);
}

/* The range is on one side of the horizon. */
static trilha_status query_range(query *q, int64_t first, int64_t last) {
  trilha_archive_reader *r = q->reader;
  q->first = first;
  q->last = last;
  if (first > last || is_done(q)) return TRILHA_OK;
  const bool expired = last <= r->horizon, may_pause = q->until.monotonic_ns != TRILHA_NO_DEADLINE.monotonic_ns;
  if (is_in_database(trilha_archive_search_columns(q->search)) && !may_pause && !expired) return look_up(q);
  candidates files = {.query = q};
  const trilha_sql_archive_summaries_params params = {.first = first, .last = last};
  const trilha_statement_call summaries = trilha_sql_archive_summaries(&params, add_summary, &files);
  trilha_status status =
      expired ? list_expired(q, &files) : trilha_archive_sql(r->archive, summaries, r->deadline, &r->error);
  const range *ranges = (const void *)files.ranges.data;
  const size_t count = files.ranges.size / sizeof *ranges;
  for (size_t n = 0; status == TRILHA_OK && n < count && !is_done(q); n++)
    status = scan_file(q, ranges[nth(q, n, count)]);
  trilha_buffer_done(&files.ranges);
  return status;
}

static trilha_status query_archive(query *q) {
  const int64_t first = q->first, last = q->last, horizon = q->reader->horizon;
  const int64_t sides[2][2] = {{first, last < horizon ? last : horizon}, {first > horizon ? first : horizon + 1, last}};
  if (first > last || is_done(q)) return TRILHA_OK;
  trilha_status status = trilha_archive_admit(q->reader);
  for (size_t n = 0; status == TRILHA_OK && n < 2; n++)
    status = query_range(q, sides[nth(q, n, 2)][0], sides[nth(q, n, 2)][1]);
  q->first = first;
  q->last = last;
  return status;
}

static query query_of(trilha_archive_reader *r, const trilha_archive_search *search, int64_t limit) {
  const trilha_event_filter *f = &search->filter;
  return (query){.reader = r,
                 .search = search,
                 .first = f->has_sequence_inicio && f->sequence_inicio > 1 ? f->sequence_inicio : 1,
                 .last = f->has_sequence_fim && f->sequence_fim < r->boundary ? f->sequence_fim : r->boundary,
                 .left = limit,
                 .until = TRILHA_NO_DEADLINE,
                 .gives_up = trilha_deadline_in_ms(TRILHA_ARCHIVE_TRANSFER_MS)};
}

trilha_status trilha_archive_find(trilha_archive_reader *r, trilha_archive_search *search, int64_t limit,
                                  trilha_deadline until) {
  query q = query_of(r, search, limit);
  q.until = until;
  if (until.monotonic_ns != TRILHA_NO_DEADLINE.monotonic_ns) q.gives_up = TRILHA_NO_DEADLINE;
  const trilha_status status = query_archive(&q);
  if (q.paused_at != 0)
    *(search->descends ? &search->filter.sequence_inicio : &search->filter.sequence_fim) = q.paused_at;
  return status;
}

/* --- the archive, then the database ------------------------------------------------------------------------------- */

static trilha_status query_both(trilha_archive_reader *r, const trilha_event_filter *f, int64_t limit, int64_t offset,
                                int64_t *ret_total) {
  const trilha_archive_search search = {.filter = *f};
  query q = query_of(r, &search, limit);
  q.skip = offset;
  q.counts = ret_total != NULL;
  trilha_status status = query_archive(&q);
  if (status != TRILHA_OK || (limit > 0 && is_done(&q))) return status;
  trilha_event_filter later = *f;
  if (q.first <= r->boundary) {
    later.has_sequence_inicio = true;
    later.sequence_inicio = r->boundary + 1;
  }
  status = r->archive->database->events_query(r->archive->store, &later, q.left, q.skip, r->deadline,
                                              trilha_archive_reader_deliver, r, ret_total, &r->error);
  if (status == TRILHA_OK && ret_total != NULL) *ret_total += q.total;
  return status;
}

/* The rest of a page that a moving boundary interrupted. */
static trilha_status resume(trilha_archive_reader *r, const trilha_event_filter *f, int64_t limit, int64_t *ret_total) {
  trilha_event_filter rest = *f;
  rest.has_sequence_inicio = true;
  rest.sequence_inicio = r->last_delivered + 1;
  trilha_status status = query_both(r, &rest, limit - r->delivered, 0, NULL);
  return status == TRILHA_OK && ret_total != NULL ? query_both(r, f, 0, 0, ret_total) : status;
}

trilha_status trilha_archive_events_query(trilha_store *store, const trilha_event_filter *filter, int64_t limit,
                                          int64_t offset, trilha_deadline deadline, trilha_event_visit visit,
                                          void *user, int64_t *ret_total, trilha_error *err) {
  trilha_archive_reader r = {.archive = trilha_archive_of(store), .deadline = deadline, .visit = visit, .user = user};
  trilha_status status = TRILHA_OK;
  do {
    trilha_archive_reader_begin(&r);
    status = r.delivered == 0 ? query_both(&r, filter, limit, offset, ret_total) : resume(&r, filter, limit, ret_total);
  } while (trilha_archive_reader_must_repeat(&r, status, err));
  return status;
}
