/* archive/scan: a step never crosses the boundary, and starts again if the boundary moved meanwhile. */
#include "archive/scan.h"

#include "archive/archive_internal.h"

static trilha_status test_row(void *user, const trilha_event_row *row, trilha_error *err) {
  trilha_scan *scan = user;
  bool matches = false;
  const trilha_status status = scan->matches(scan->user, row->payload, &matches, err);
  if (status != TRILHA_OK || !matches) return status;
  trilha_event_key *key = &scan->keys[scan->count++];
  key->sequence_number = row->sequence_number;
  memcpy(key->event_id, row->event_id, sizeof key->event_id);
  return scan->count == scan->limit ? TRILHA_CANCELLED : TRILHA_OK;
}

static trilha_status scan_files(trilha_archive_reader *r, trilha_scan *scan, trilha_deadline until) {
  trilha_archive_search search = {.filter = scan->filter,
                                  .tenant_id = scan->tenant_id,
                                  .aggregate_type = scan->aggregate_type,
                                  .aggregate_key = scan->aggregate_key,
                                  .descends = scan->descends};
  const trilha_status status =
      trilha_archive_find(r, &search, scan->filter.sequence_fim - scan->filter.sequence_inicio + 1, until);
  scan->filter = search.filter;
  return scan->count == scan->limit ? TRILHA_OK : status;
}

/* Returns whether the shortened range is in the archive. */
static bool shorten(trilha_scan *scan, int64_t boundary, int64_t window) {
  int64_t *first = &scan->filter.sequence_inicio, *last = &scan->filter.sequence_fim;
  if (*first <= boundary && boundary < *last) {
    if (scan->descends)
      *first = boundary + 1;
    else
      *last = boundary;
  }
  const bool archived = *last <= boundary;
  if (archived) scan->by_index = false;
  if (archived || scan->by_index || *last - *first < window) return archived;
  if (scan->descends)
    *first = *last - window + 1;
  else
    *last = *first + window - 1;
  return archived;
}

trilha_status trilha_archive_scan(trilha_store *store, const trilha_search_operations *database, trilha_scan *scan,
                                  int64_t window, trilha_deadline until, trilha_error *err) {
  const trilha_scan asked = *scan;
  trilha_archive_reader r = {
      .archive = trilha_archive_of(store), .deadline = scan->deadline, .visit = test_row, .user = scan};
  trilha_status status = TRILHA_OK;
  do {
    *scan = asked;
    scan->deadline = r.deadline;
    trilha_archive_reader_begin(&r);
    status = shorten(scan, r.boundary, window) ? scan_files(&r, scan, until) : database->scan(store, scan, &r.error);
  } while (trilha_archive_reader_must_repeat(&r, status, err));
  return status;
}
