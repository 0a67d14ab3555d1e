/* archive/filter: a query's conditions, applied to archived rows as the stores apply them in SQL, and to statistics. */
#include <stddef.h>

#include "archive/archive_internal.h"

_Static_assert(sizeof(void *) != 8 || sizeof(trilha_event_filter) == 96,
               "a new member of trilha_event_filter must be handled in this file");

static const struct {
  size_t column, wanted_at;
} texts[] = {{TRILHA_PARQUET_TYPE, offsetof(trilha_archive_search, filter.tipo)},
             {TRILHA_PARQUET_ORIGIN, offsetof(trilha_archive_search, filter.origem)},
             {TRILHA_PARQUET_TENANT, offsetof(trilha_archive_search, tenant_id)},
             {TRILHA_PARQUET_AGGREGATE_TYPE, offsetof(trilha_archive_search, aggregate_type)},
             {TRILHA_PARQUET_AGGREGATE_KEY, offsetof(trilha_archive_search, aggregate_key)}};
enum { TEXTS = sizeof texts / sizeof *texts };

static trilha_text wanted_text(const trilha_archive_search *s, size_t i) {
  trilha_text wanted;
  memcpy(&wanted, (const char *)s + texts[i].wanted_at, sizeof wanted);
  return wanted;
}

static bool has(trilha_parquet_set columns, size_t column) {
  return (columns & TRILHA_PARQUET_BIT(column)) != 0;
}

typedef struct interval {
  int64_t from, to;
} interval;

static interval times_of(const trilha_event_filter *f) {
  return (interval){f->has_timestamp_inicio ? f->timestamp_inicio_us : INT64_MIN,
                    f->has_timestamp_fim ? f->timestamp_fim_us : INT64_MAX};
}

static interval numbers_of(const trilha_event_filter *f) {
  return (interval){f->has_sequence_inicio ? f->sequence_inicio : INT64_MIN,
                    f->has_sequence_fim ? f->sequence_fim : INT64_MAX};
}

static bool within(interval wanted, int64_t value) {
  return wanted.from <= value && value <= wanted.to;
}

trilha_parquet_set trilha_archive_search_columns(const trilha_archive_search *s) {
  const trilha_event_filter *f = &s->filter;
  trilha_parquet_set columns = 0;
  if (f->has_sequence_inicio || f->has_sequence_fim) columns |= TRILHA_PARQUET_BIT(TRILHA_PARQUET_SEQUENCE);
  if (f->has_timestamp_inicio || f->has_timestamp_fim) columns |= TRILHA_PARQUET_BIT(TRILHA_PARQUET_TIME);
  if (f->has_correlacao_id) columns |= TRILHA_PARQUET_BIT(TRILHA_PARQUET_CORRELATION);
  for (size_t i = 0; i < TEXTS; i++)
    if (wanted_text(s, i).data != NULL) columns |= TRILHA_PARQUET_BIT(texts[i].column);
  return columns;
}

bool trilha_archive_search_matches(const trilha_archive_search *s, trilha_parquet_set columns,
                                   const trilha_event_row *row) {
  const trilha_event_filter *f = &s->filter;
  for (size_t i = 0; i < TEXTS; i++) {
    if (!has(columns, texts[i].column)) continue;
    const trilha_text value = trilha_parquet_value(&trilha_parquet_columns[texts[i].column], row);
    if (value.data == NULL || !trilha_text_equal(wanted_text(s, i), value)) return false;
  }
  return (!has(columns, TRILHA_PARQUET_SEQUENCE) || within(numbers_of(f), row->sequence_number)) &&
         (!has(columns, TRILHA_PARQUET_TIME) || within(times_of(f), row->timestamp_us)) &&
         (!has(columns, TRILHA_PARQUET_CORRELATION) ||
          (row->has_correlacao_id && memcmp(f->correlacao_id, row->correlacao_id, 16) == 0));
}

/* --- by statistics ------------------------------------------------------------------------------------------------ */

typedef enum share { NO_ROW, UNKNOWN, EVERY_ROW } share;

static share share_within(interval wanted, int64_t min, int64_t max) {
  if (wanted.from > wanted.to || max < wanted.from || min > wanted.to) return NO_ROW;
  return wanted.from <= min && max <= wanted.to ? EVERY_ROW : UNKNOWN;
}

static share share_of_times(interval wanted, const trilha_parquet_group *g) {
  const share by_bounds = share_within(wanted, g->min_timestamp_us, g->max_timestamp_us);
  const bool between = by_bounds == UNKNOWN && wanted.from > g->min_timestamp_us && wanted.to < g->max_timestamp_us;
  return between && trilha_parquet_summary_lacks_times(g->summary, wanted.from, wanted.to) ? NO_ROW : by_bounds;
}

static share share_of_text(trilha_text wanted, size_t column, const trilha_parquet_group *g) {
  const trilha_parquet_chunk *c = &g->chunks[column];
  if (c->nulls == g->rows || trilha_parquet_summary_lacks(g->summary, column, wanted)) return NO_ROW;
  const int64_t counted = column == TRILHA_PARQUET_ORIGIN ? trilha_parquet_summary_count(g->summary, wanted) : -1;
  if (counted >= 0) return counted == 0 ? NO_ROW : counted == g->rows ? EVERY_ROW : UNKNOWN;
  if (c->min.data == NULL || c->max.data == NULL) return UNKNOWN;
  if (trilha_text_compare(wanted, c->min) < 0 || trilha_text_compare(wanted, c->max) > 0) return NO_ROW;
  return c->nulls == 0 && trilha_text_equal(c->min, c->max) ? EVERY_ROW : UNKNOWN;
}

static bool note(share rows, size_t column, trilha_parquet_set *undecided) {
  if (rows == EVERY_ROW) *undecided &= ~TRILHA_PARQUET_BIT(column);
  return rows != NO_ROW;
}

bool trilha_archive_search_may_match(const trilha_archive_search *s, const trilha_parquet_group *g,
                                     trilha_parquet_set *ret_undecided) {
  *ret_undecided = trilha_archive_search_columns(s);
  bool may = note(share_within(numbers_of(&s->filter), g->first_sequence, g->last_sequence), TRILHA_PARQUET_SEQUENCE,
                  ret_undecided) &&
             note(share_of_times(times_of(&s->filter), g), TRILHA_PARQUET_TIME, ret_undecided);
  for (size_t i = 0; may && i < TEXTS; i++)
    if (has(*ret_undecided, texts[i].column))
      may = note(share_of_text(wanted_text(s, i), texts[i].column, g), texts[i].column, ret_undecided);
  return may;
}
