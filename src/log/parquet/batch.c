/* parquet/batch: collects the rows that a replay reads in one request, and finds the events of rare types among them.
 *
 * Each such event gets a row group of its own, so that a reader of its type fetches nothing else. Pages would not do:
 * they cost a request for each column. Every row group adds about 2 KiB to the footer, hence the small limit. */
#include <stdlib.h>

#include "parquet/parquet_internal.h"

enum { RARE_EVENTS_MAX = 4, ROWS_PER_RARE_EVENT = 256 };

bool trilha_parquet_batch_add(trilha_parquet_batch *b, const trilha_event_row *row) {
  trilha_event_row copy = *row;
  for (size_t i = 0; i < TRILHA_PARQUET_COLUMNS; i++)
    b->bytes += trilha_parquet_value(&trilha_parquet_columns[i], row).size;
  if (!trilha_parquet_row_keep(&copy, &b->texts)) return false;
  trilha_buffer_append(&b->rows, &copy, sizeof copy);
  b->count++;
  return b->rows.failed == TRILHA_OK;
}

typedef struct entry {
  trilha_text type;
  size_t row;
} entry;

static int by_type(const void *a, const void *b) {
  return trilha_text_compare(((const entry *)a)->type, ((const entry *)b)->type);
}

/* The rarest types come first. A type is marked with all its events or not at all. */
bool trilha_parquet_batch_mark_rare(const trilha_parquet_batch *b, bool *rare) {
  const trilha_event_row *rows = (const void *)b->rows.data;
  size_t left = b->count / ROWS_PER_RARE_EVENT < RARE_EVENTS_MAX ? b->count / ROWS_PER_RARE_EVENT : RARE_EVENTS_MAX;
  if (left == 0) return true;
  entry *sorted = calloc(b->count, sizeof *sorted);
  if (sorted == NULL) return false;
  for (size_t i = 0; i < b->count; i++) sorted[i] = (entry){rows[i].tipo, i};
  qsort(sorted, b->count, sizeof *sorted, by_type);
  for (size_t events = 1; events <= left; events++) {
    for (size_t at = 0, end = 0; at < b->count && events <= left; at = end) {
      while (end < b->count && by_type(&sorted[at], &sorted[end]) == 0) end++;
      if (end - at != events) continue;
      for (size_t i = at; i < end; i++) rare[sorted[i].row] = true;
      left -= events;
    }
  }
  free(sorted);
  return true;
}

void trilha_parquet_batch_clear(trilha_parquet_batch *b) {
  trilha_arena_reset(&b->texts);
  trilha_buffer_clear(&b->rows);
  b->count = b->bytes = 0;
}
