/* archive/browse: the operators' newest-first search (store/operator.h), across archive and database. */
#include <stdlib.h>

#include "archive/archive_internal.h"
#include "base/uuid.h"

typedef struct keys {
  trilha_event_key *items;
  int64_t count;
} keys;

static trilha_status keep_key(void *user, const trilha_sql_events_page_row *row, trilha_error *err) {
  keys *found = user;
  trilha_event_key *key = &found->items[found->count++];
  key->sequence_number = row->sequence_number;
  if (trilha_uuid_parse(row->event_id, key->event_id)) return TRILHA_OK;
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

static trilha_archive_search search_of(const trilha_sql_events_page_params *v) {
  trilha_archive_search search = {.filter = {.tipo = v->tipo,
                                             .origem = v->origem,
                                             .has_timestamp_inicio = v->has_from_us,
                                             .has_timestamp_fim = v->has_to_us,
                                             .timestamp_inicio_us = v->from_us,
                                             .timestamp_fim_us = v->to_us,
                                             .has_sequence_inicio = true,
                                             .has_sequence_fim = true,
                                             .sequence_inicio = v->after + 1,
                                             .sequence_fim = v->until},
                                  .tenant_id = v->tenant_id,
                                  .aggregate_type = v->aggregate_type,
                                  .aggregate_key = v->aggregate_key,
                                  .descends = true};
  search.filter.has_correlacao_id =
      v->correlacao_id.data != NULL && trilha_uuid_parse(v->correlacao_id, search.filter.correlacao_id);
  return search;
}

static trilha_status find_keys(trilha_archive_reader *r, const trilha_statement_call *call, keys *found) {
  const trilha_sql_events_page_params *wanted = call->params;
  trilha_sql_events_page_params later = *wanted;
  const bool crosses = later.after < r->boundary;
  if (crosses) later.after = r->boundary;
  trilha_statement_call in_database = trilha_sql_events_page(&later, keep_key, found);
  in_database.statement = call->statement; /* all three have the same parameters and row */
  found->count = 0;
  trilha_status status = r->archive->database->statements->on_log(r->archive->store, &in_database, &r->error);
  if (status != TRILHA_OK || !crosses) return status;
  trilha_archive_search search = search_of(wanted);
  return trilha_archive_find(r, &search, later.limit - found->count, TRILHA_NO_DEADLINE);
}

static trilha_status page(trilha_store *store, const trilha_statement_call *call, trilha_error *err) {
  const trilha_sql_events_page_params *wanted = call->params;
  keys found = {calloc((size_t)wanted->limit + 1, sizeof *found.items), 0};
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
    char id[TRILHA_UUID_TEXT_SIZE];
    trilha_uuid_format(found.items[i].event_id, id);
    const trilha_sql_events_page_row row = {.sequence_number = found.items[i].sequence_number,
                                            .event_id = trilha_text_of(id)};
    status = trilha_statement_visit(call, &row, err);
  }
  free(found.items);
  return status;
}

/* The statement events_count. The database counts from the horizon on.
 */
static trilha_status count_of_type(trilha_store *store, const trilha_statement_call *call, trilha_error *err) {
  trilha_archive *a = trilha_archive_of(store);
  trilha_archive_reader r = {.archive = a};
  trilha_sql_events_count_params later = {0};
  int64_t expired = 0, kept = 0;
  const trilha_statement_call in_database = trilha_sql_events_count_into(&later, &kept);
  trilha_status status = TRILHA_OK;
  do {
    trilha_archive_reader_begin(&r);
    later = *(const trilha_sql_events_count_params *)call->params;
    const trilha_event_filter filter = {.tipo = later.tipo,
                                        .has_sequence_inicio = true,
                                        .has_sequence_fim = true,
                                        .sequence_inicio = later.after + 1,
                                        .sequence_fim = later.until < r.horizon ? later.until : r.horizon};
    expired = 0;
    status = TRILHA_OK;
    if (later.after < r.horizon) {
      status = trilha_archive_events_query(store, &filter, 0, 0, trilha_archive_soon(), NULL, NULL, &expired, &r.error);
      later.after = r.horizon;
    }
    if (status == TRILHA_OK) status = a->database->statements->on_log(store, &in_database, &r.error);
  } while (trilha_archive_reader_must_repeat(&r, status, err));
  const trilha_sql_events_count_row total = {.count = expired + kept < later.limit ? expired + kept : later.limit};
  return status == TRILHA_OK ? trilha_statement_visit(call, &total, err) : status;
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
