/* archive/browse: the operators' newest-first search (store/operator.h), across archive and database. */
#include <stdlib.h>

#include "archive/archive_internal.h"
#include "base/assert.h"
#include "base/uuid.h"

/* The parameters of the three page statements. A new one must be applied to archived rows too. */
enum { LOWER, UPPER, LIMIT, TYPE, ORIGIN, CORRELATION, TENANT, AGGREGATE_TYPE, AGGREGATE_KEY, START, END, VALUES };

typedef struct keys {
  trilha_event_key *items;
  int64_t count;
} keys;

static trilha_status keep_cells(void *user, const trilha_cell *row, trilha_error *err) {
  keys *found = user;
  trilha_event_key *key = &found->items[found->count++];
  key->sequence_number = row[0].number;
  if (trilha_uuid_parse(row[1].text, key->event_id)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CORRUPT, "STORE_ROW_MALFORMED", "an event's id is no UUID");
}

static trilha_status keep_row(void *user, const trilha_event_row *row, trilha_error *err) {
  keys *found = user;
  (void)err;
  trilha_event_key *key = &found->items[found->count++];
  key->sequence_number = row->sequence_number;
  memcpy(key->event_id, row->event_id, sizeof key->event_id);
  return TRILHA_OK;
}

static trilha_archive_search search_of(const trilha_value *v) {
  trilha_archive_search search = {.filter = {.tipo = v[TYPE].text,
                                             .origem = v[ORIGIN].text,
                                             .has_timestamp_inicio = v[START].kind == TRILHA_VALUE_TIME,
                                             .has_timestamp_fim = v[END].kind == TRILHA_VALUE_TIME,
                                             .timestamp_inicio_us = v[START].number,
                                             .timestamp_fim_us = v[END].number,
                                             .has_sequence_inicio = true,
                                             .has_sequence_fim = true,
                                             .sequence_inicio = v[LOWER].number + 1,
                                             .sequence_fim = v[UPPER].number},
                                  .tenant_id = v[TENANT].text,
                                  .aggregate_type = v[AGGREGATE_TYPE].text,
                                  .aggregate_key = v[AGGREGATE_KEY].text,
                                  .descends = true};
  search.filter.has_correlacao_id =
      v[CORRELATION].text.data != NULL && trilha_uuid_parse(v[CORRELATION].text, search.filter.correlacao_id);
  return search;
}

static trilha_status find_keys(trilha_archive_reader *r, const trilha_statement_call *call, keys *found) {
  trilha_value later[VALUES];
  memcpy(later, call->values, sizeof later);
  const bool crosses = later[LOWER].number < r->boundary;
  if (crosses) later[LOWER].number = r->boundary;
  const trilha_statement_call in_database = {call->statement, later, VALUES, keep_cells, found};
  found->count = 0;
  trilha_status status = r->archive->database->statements->on_log(r->archive->store, &in_database, &r->error);
  if (status != TRILHA_OK || !crosses) return status;
  trilha_archive_search search = search_of(call->values);
  return trilha_archive_find(r, &search, later[LIMIT].number - found->count, TRILHA_NO_DEADLINE);
}

static trilha_status page(trilha_store *store, const trilha_statement_call *call, trilha_error *err) {
  TRILHA_ASSERT(call->value_count == VALUES);
  keys found = {calloc((size_t)call->values[LIMIT].number + 1, sizeof *found.items), 0};
  if (found.items == NULL) return trilha_error_no_memory(err);
  trilha_archive_reader r = {.archive = trilha_archive_of(store),
                             .deadline = trilha_deadline_in_ms(TRILHA_STATEMENT_MS),
                             .visit = keep_row,
                             .user = &found};
  trilha_status status = TRILHA_OK;
  do {
    trilha_archive_reader_begin(&r);
    status = find_keys(&r, call, &found);
  } while (trilha_archive_reader_must_repeat(&r, status, err));
  for (int64_t i = 0; status == TRILHA_OK && i < found.count; i++) {
    trilha_cell row[2] = {{.number = found.items[i].sequence_number}};
    trilha_uuid_format(found.items[i].event_id, row[1].room);
    row[1].text = trilha_text_of(row[1].room);
    status = call->visit(call->user, row, err);
  }
  free(found.items);
  return status;
}

/* The statement events_count, whose parameters are the first four of a page's. The database counts from the horizon on.
 */
static trilha_status count_of_type(trilha_store *store, const trilha_statement_call *call, trilha_error *err) {
  trilha_archive *a = trilha_archive_of(store);
  trilha_archive_reader r = {.archive = a};
  trilha_value later[TYPE + 1];
  int64_t expired = 0, kept = 0;
  const trilha_statement_call in_database = {call->statement, later, TYPE + 1, trilha_cells_first_number, &kept};
  trilha_status status = TRILHA_OK;
  do {
    trilha_archive_reader_begin(&r);
    memcpy(later, call->values, sizeof later);
    const trilha_event_filter filter = {
        .tipo = later[TYPE].text,
        .has_sequence_inicio = true,
        .has_sequence_fim = true,
        .sequence_inicio = later[LOWER].number + 1,
        .sequence_fim = later[UPPER].number < r.horizon ? later[UPPER].number : r.horizon};
    expired = 0;
    status = TRILHA_OK;
    if (later[LOWER].number < r.horizon) {
      status = trilha_archive_events_query(store, &filter, 0, 0, trilha_archive_soon(), NULL, NULL, &expired, &r.error);
      later[LOWER].number = r.horizon;
    }
    if (status == TRILHA_OK) status = a->database->statements->on_log(store, &in_database, &r.error);
  } while (trilha_archive_reader_must_repeat(&r, status, err));
  const trilha_cell total = {.number = expired + kept < later[LIMIT].number ? expired + kept : later[LIMIT].number};
  return status == TRILHA_OK ? call->visit(call->user, &total, err) : status;
}

trilha_status trilha_archive_on_log(trilha_store *store, const trilha_statement_call *call, trilha_error *err) {
  if (call->statement == TRILHA_STATEMENT_events_count) return count_of_type(store, call, err);
  const bool reads_events = call->statement == TRILHA_STATEMENT_events_page ||
                            call->statement == TRILHA_STATEMENT_events_page_of_type ||
                            call->statement == TRILHA_STATEMENT_events_page_of_correlation;
  return reads_events ? page(store, call, err)
                      : trilha_archive_of(store)->database->statements->on_log(store, call, err);
}

trilha_status trilha_archive_events_by_keys(trilha_store *store, const trilha_event_key *wanted, size_t count,
                                            trilha_event_visit visit, void *user, trilha_error *err) {
  trilha_archive_reader r = {.archive = trilha_archive_of(store),
                             .deadline = trilha_deadline_in_ms(TRILHA_STATEMENT_MS),
                             .visit = visit,
                             .user = user};
  trilha_status status = TRILHA_OK;
  do {
    trilha_archive_reader_begin(&r);
    status = TRILHA_OK;
    for (size_t at = (size_t)r.delivered, end = at; status == TRILHA_OK && at < count; at = end) {
      while (end < count && wanted[end].sequence_number > r.boundary) end++;
      if (end > at)
        status = r.archive->database->statements->events(store, wanted + at, end - at, trilha_archive_reader_deliver,
                                                         &r, &r.error);
      else
        status = trilha_archive_deliver_one(&r, wanted[end++].sequence_number);
    }
  } while (trilha_archive_reader_must_repeat(&r, status, err));
  return status;
}
