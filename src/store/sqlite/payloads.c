/* store/sqlite/payloads: runs the steps of a payload search. */
#include "store/sqlite/payloads.h"

#include "base/uuid.h"
#include "sqlite_search_queries.h"
#include "store/sqlite/delivery.h"
#include "store/sqlite/outbox/outbox.h"

typedef struct reading {
  trilha_sqlite_store *store;
  trilha_sqlite_connection *c;
  sqlite3_stmt *statement;
} reading;

static trilha_status prepare(trilha_sqlite_connection *c, const char *sql, sqlite3_stmt **ret_statement,
                             trilha_error *err) {
  const int rc = sqlite3_prepare_v2(c->db, sql, -1, ret_statement, NULL);
  return rc == SQLITE_OK ? TRILHA_OK : trilha_sqlite_fail(c, rc, err, "preparing a statement");
}

/* Call end() whatever it returns. */
static trilha_status begin(reading *r, const char *sql, const trilha_scan *scan, trilha_error *err) {
  trilha_status status = trilha_sqlite_read_begin(r->store, scan->deadline, &r->c, err);
  if (status == TRILHA_OK) status = prepare(r->c, sql, &r->statement, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(r->statement, 1, scan->filter.sequence_inicio);
  sqlite3_bind_int64(r->statement, 2, scan->filter.sequence_fim);
  return TRILHA_OK;
}

static void end(reading *r) {
  sqlite3_finalize(r->statement);
  if (r->c != NULL) trilha_sqlite_read_end(r->store, r->c);
}

static trilha_status narrow(trilha_store *store, trilha_scan *scan, trilha_search_index *ret_index, trilha_error *err) {
  reading r = {.store = trilha_sqlite_of(store)};
  bool row = false;
  trilha_status status = begin(&r, trilha_sql_sqlite_search_range, scan, err);
  if (status == TRILHA_OK) status = trilha_sqlite_step(r.c, r.statement, &row, err);
  if (status == TRILHA_OK) {
    scan->filter.sequence_inicio = sqlite3_column_int64(r.statement, 0);
    scan->filter.sequence_fim = sqlite3_column_int64(r.statement, 1);
    *ret_index = TRILHA_SEARCH_INDEX_UNSUPPORTED;
  }
  end(&r);
  return status;
}

static trilha_status test_row(sqlite3_stmt *row, trilha_scan *scan, trilha_error *err) {
  const trilha_text id = trilha_sqlite_borrow(row, 1), payload = trilha_sqlite_borrow(row, 2);
  if (id.data == NULL || payload.data == NULL) return trilha_error_no_memory(err);
  bool matches = false;
  const trilha_status status = scan->matches(scan->user, payload, &matches, err);
  if (status != TRILHA_OK || !matches) return status;
  trilha_event_key *key = &scan->keys[scan->count++];
  key->sequence_number = sqlite3_column_int64(row, 0);
  if (trilha_uuid_parse(id, key->event_id)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CORRUPT, "STORE_ROW_MALFORMED", "an event's id is no UUID");
}

static trilha_status scan_rows(trilha_store *store, trilha_scan *scan, trilha_error *err) {
  const trilha_event_filter *f = &scan->filter;
  char id[TRILHA_UUID_TEXT_SIZE], from[TRILHA_SQLITE_TIMESTAMP_SIZE], to[TRILHA_SQLITE_TIMESTAMP_SIZE];
  trilha_uuid_format(f->correlacao_id, id);
  trilha_sqlite_timestamp(f->timestamp_inicio_us, from);
  trilha_sqlite_timestamp(f->timestamp_fim_us, to);
  const trilha_text texts[] = {f->tipo,
                               f->origem,
                               trilha_text_of(f->has_correlacao_id ? id : NULL),
                               scan->tenant_id,
                               scan->aggregate_type,
                               scan->aggregate_key,
                               trilha_text_of(f->has_timestamp_inicio ? from : NULL),
                               trilha_text_of(f->has_timestamp_fim ? to : NULL)};
  reading r = {.store = trilha_sqlite_of(store)};
  trilha_status status =
      begin(&r, scan->descends ? trilha_sql_sqlite_search_descending : trilha_sql_sqlite_search_ascending, scan, err);
  for (size_t i = 0; status == TRILHA_OK && i < sizeof texts / sizeof *texts; i++)
    trilha_sqlite_bind(r.statement, 3 + (int)i, texts[i]);
  for (bool row = true; status == TRILHA_OK && row && scan->count < scan->limit;) {
    status = trilha_sqlite_step(r.c, r.statement, &row, err);
    if (status == TRILHA_OK && row) status = test_row(r.statement, scan, err);
  }
  end(&r);
  return status;
}

static trilha_status audit_within_limit(trilha_store *store, const trilha_audit_row *row, int64_t limit,
                                        bool *ret_written, trilha_error *err) {
  trilha_sqlite_store *s = trilha_sqlite_of(store);
  trilha_sqlite_connection *c = NULL;
  sqlite3_stmt *statement = NULL;
  trilha_status status = trilha_sqlite_write_begin(s, trilha_deadline_in_ms(TRILHA_STATEMENT_MS), &c, err);
  if (status != TRILHA_OK) return status;
  status = prepare(c, trilha_sql_sqlite_search_audit_within_limit, &statement, err);
  if (status == TRILHA_OK) {
    const trilha_text texts[] = {row->entity, row->entity_id, row->change_type, row->action, row->user, row->metadata};
    for (int i = 0; i < 6; i++) trilha_sqlite_bind(statement, i + 1, texts[i]);
    sqlite3_bind_int64(statement, 7, limit);
    status = trilha_sqlite_execute(c, statement, err);
  }
  *ret_written = status == TRILHA_OK && sqlite3_changes(c->db) == 1;
  sqlite3_finalize(statement);
  return trilha_sqlite_write_end(s, status, err);
}

static trilha_status refuse_index(trilha_store *store, const trilha_search_index_job *job, trilha_error *err) {
  (void)store;
  (void)job;
  return trilha_error_set(
      err, TRILHA_UNSUPPORTED, "SEARCH_INDEX_UNSUPPORTED",
      "only a PostgreSQL log has a payload index; a search on SQLite reads the events in its range");
}

const trilha_search_operations trilha_sqlite_search = {
    .narrow = narrow, .scan = scan_rows, .audit_within_limit = audit_within_limit, .index = refuse_index};
