/* archive/expired: finds events whose ids have expired, in their files. */
#include <stdlib.h>

#include "archive/expiry.h"
#include "json/json.h"

void trilha_archive_add_position(trilha_buffer *positions, trilha_text type, int64_t after) {
  trilha_buffer_add_char(positions, positions->size == 0 ? '{' : ',');
  trilha_json_write_string(positions, type);
  trilha_buffer_add_char(positions, ':');
  trilha_buffer_add_i64(positions, after);
}

static trilha_status close_json(trilha_buffer *json, char end, trilha_text *ret_text, trilha_error *err) {
  if (json == NULL) return TRILHA_OK;
  trilha_buffer_add_char(json, end);
  *ret_text = trilha_buffer_text(json);
  return trilha_buffer_check(json, err);
}

trilha_status trilha_archive_expired_files(trilha_archive_reader *r, trilha_archive_expired_query query,
                                           trilha_sql_archive_expired_files_visit visit, void *user) {
  trilha_sql_archive_expired_files_params params = {
      .first = query.first, .last = query.last, .limit = query.limit, .from_us = query.from_us, .to_us = query.to_us};
  const trilha_statement_call files = trilha_sql_archive_expired_files(&params, visit, user);
  trilha_status status = close_json(query.positions, '}', &params.positions, &r->error);
  if (status == TRILHA_OK) status = close_json(query.probes, ']', &params.probes, &r->error);
  return status == TRILHA_OK ? trilha_archive_sql(r->archive, files, r->deadline, &r->error) : status;
}

trilha_status trilha_archive_refresh(trilha_archive *a, trilha_deadline deadline, trilha_error *err) {
  trilha_archive_records none = {0};
  return trilha_archive_read_parts(a, INT64_MAX, 0, deadline, &none, err);
}

/* --- a walk over the row groups of the candidate files ------------------------------------------------------------ */

typedef struct walk {
  bool (*wants)(const struct walk *w, const trilha_parquet_group *g);
  bool (*take)(struct walk *w, const trilha_event_row *row); /* true: end with this row's group */
  trilha_archive_expired_query query;
  void *user;
} walk;

static trilha_status add_file(void *user, const trilha_sql_archive_expired_files_row *row, trilha_error *err) {
  const int64_t start = row->after >= row->first_sequence ? row->after + 1 : row->first_sequence;
  trilha_buffer_append(user, &start, sizeof start);
  return trilha_buffer_check(user, err);
}

static trilha_status walk_file(trilha_archive_reader *r, int64_t start, walk *w, bool *ret_ended) {
  trilha_status status = trilha_archive_seek_file(r, start);
  for (size_t n = 0; status == TRILHA_OK && n < r->footer->count && !*ret_ended; n++) {
    const trilha_parquet_group *g = &r->footer->groups[n];
    size_t at = 0;
    if (g->last_sequence < start || !w->wants(w, g)) continue;
    status = trilha_archive_seek(r, g->first_sequence, &at);
    for (size_t i = 0; status == TRILHA_OK && i < (size_t)g->rows; i++)
      *ret_ended |= w->take(w, &r->group->rows[at + i]);
  }
  return status;
}

static trilha_status walk_files(trilha_archive_reader *r, walk *w) {
  TRILHA_BUFFER_SCOPED starts = {0};
  bool ended = false;
  trilha_status status = trilha_archive_expired_files(r, w->query, add_file, &starts);
  const int64_t *start = (const void *)starts.data;
  for (size_t i = 0; status == TRILHA_OK && !ended && i < starts.size / sizeof *start; i++)
    status = walk_file(r, start[i], w, &ended);
  return status;
}

/* --- by type ------------------------------------------------------------------------------------------------------ */

typedef struct next {
  const trilha_cursor *cursors;
  size_t count;
  int64_t left;
  trilha_buffer *rows;
} next;

static bool may_have_type(const walk *w, const trilha_parquet_group *g) {
  const next *n = w->user;
  trilha_parquet_set undecided = 0;
  for (size_t i = 0; i < n->count; i++)
    if (n->cursors[i].last_sequence < g->last_sequence &&
        trilha_archive_search_may_match(&(trilha_archive_search){.filter.tipo = n->cursors[i].tipo}, g, &undecided))
      return true;
  return false;
}

static bool take_if_due(walk *w, const trilha_event_row *row) {
  next *n = w->user;
  for (size_t i = 0; i < n->count && n->left > 0; i++) {
    if (n->cursors[i].last_sequence >= row->sequence_number || !trilha_text_equal(n->cursors[i].tipo, row->tipo))
      continue;
    trilha_buffer_append(n->rows, row, sizeof *row);
    n->left--;
    return true;
  }
  return false;
}

/* The catalogue has the last event of each type in each file, so the first candidate has one. */
trilha_status trilha_archive_next_expired(trilha_archive_reader *r, const trilha_cursor *cursors, size_t count,
                                          int64_t limit, trilha_buffer *rows) {
  TRILHA_BUFFER_SCOPED positions = {0};
  next n = {cursors, count, limit, rows};
  walk w = {may_have_type, take_if_due, TRILHA_ARCHIVE_ANY_EXPIRED, &n};
  w.query.positions = &positions;
  w.query.limit = 1;
  w.query.first = INT64_MAX;
  for (size_t i = 0; i < count; i++) {
    if (cursors[i].last_sequence >= r->horizon) continue;
    trilha_archive_add_position(&positions, cursors[i].tipo, cursors[i].last_sequence);
    if (cursors[i].last_sequence < w.query.first) w.query.first = cursors[i].last_sequence;
  }
  const trilha_status status = w.query.first == INT64_MAX ? TRILHA_OK : walk_files(r, &w);
  return status == TRILHA_OK ? trilha_buffer_check(rows, &r->error) : status;
}

/* --- by id -------------------------------------------------------------------------------------------------------- */

typedef struct wanted_id {
  unsigned char id[16];
  int64_t sequence;
} wanted_id;

typedef struct wanted_ids {
  wanted_id *sorted;
  size_t count;
} wanted_ids;

static int compare_ids(const void *a, const void *b) {
  return memcmp(a, b, sizeof((wanted_id *)NULL)->id);
}

static bool may_have_times(const walk *w, const trilha_parquet_group *g) {
  return g->max_timestamp_us >= w->query.from_us && g->min_timestamp_us <= w->query.to_us;
}

/* Of equal ids it always finds the same element. */
static wanted_id *find_id(const wanted_ids *all, const unsigned char id[16]) {
  return bsearch(id, all->sorted, all->count, sizeof *all->sorted, compare_ids);
}

static bool take_id(walk *w, const trilha_event_row *row) {
  wanted_id *found = find_id(w->user, row->event_id);
  if (found != NULL) found->sequence = row->sequence_number;
  return false;
}

trilha_status trilha_archive_locate_expired(trilha_archive_reader *r, const trilha_event_row *rows, size_t count,
                                            bool same_time, int64_t *sequences) {
  TRILHA_BUFFER_SCOPED probes = {0};
  memset(sequences, 0, count * sizeof *sequences);
  if (r->horizon == 0 || count == 0) return TRILHA_OK;
  wanted_ids all = {calloc(count, sizeof *all.sorted), count};
  if (all.sorted == NULL) return trilha_error_no_memory(&r->error);
  walk w = {may_have_times, take_id, TRILHA_ARCHIVE_ANY_EXPIRED, &all};
  w.query.probes = &probes;
  if (same_time) w.query.from_us = w.query.to_us = rows->timestamp_us;
  for (size_t i = 0; i < count; i++) {
    memcpy(all.sorted[i].id, rows[i].event_id, sizeof rows[i].event_id);
    trilha_archive_add_probe(&probes, trilha_archive_id_hash(rows[i].event_id));
    if (rows[i].timestamp_us < w.query.from_us) w.query.from_us = rows[i].timestamp_us;
    if (rows[i].timestamp_us > w.query.to_us) w.query.to_us = rows[i].timestamp_us;
  }
  qsort(all.sorted, count, sizeof *all.sorted, compare_ids);
  const trilha_status status = walk_files(r, &w);
  for (size_t i = 0; i < count; i++) sequences[i] = find_id(&all, rows[i].event_id)->sequence;
  free(all.sorted);
  return status;
}

/* --- by aggregate sequence ---------------------------------------------------------------------------------------- */

typedef struct numbered {
  trilha_archive_search aggregate;
  int64_t aggregate_sequence;
  bool found;
} numbered;

static bool may_have_aggregate(const walk *w, const trilha_parquet_group *g) {
  trilha_parquet_set undecided = 0;
  return trilha_archive_search_may_match(&((const numbered *)w->user)->aggregate, g, &undecided);
}

static bool take_number(walk *w, const trilha_event_row *row) {
  numbered *n = w->user;
  n->found |= row->has_aggregate_sequence && row->aggregate_sequence == n->aggregate_sequence &&
              trilha_archive_search_matches(&n->aggregate, trilha_archive_search_columns(&n->aggregate), row);
  return n->found;
}

trilha_status trilha_archive_expired_has_number(trilha_archive_reader *r, const trilha_event_row *event,
                                                bool *ret_has) {
  TRILHA_BUFFER_SCOPED probes = {0};
  numbered n = {.aggregate = {.filter.origem = event->origem,
                              .tenant_id = event->tenant_id,
                              .aggregate_type = event->aggregate_type,
                              .aggregate_key = event->aggregate_key},
                .aggregate_sequence = event->aggregate_sequence};
  walk w = {may_have_aggregate, take_number, TRILHA_ARCHIVE_ANY_EXPIRED, &n};
  w.query.probes = &probes;
  trilha_archive_add_probe(&probes, trilha_archive_aggregate_hash(event));
  const trilha_status status = r->horizon == 0 ? TRILHA_OK : walk_files(r, &w);
  *ret_has = n.found;
  return status;
}
