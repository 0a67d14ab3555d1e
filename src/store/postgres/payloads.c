/* store/postgres/payloads: runs the steps of a payload search. */
#include "store/postgres/payloads.h"

#include "postgres_internal.h"
#include "postgres_search_queries.h"

static trilha_pg_step step_of(const char *sql, const trilha_pg_parameters *parameters) {
  return (trilha_pg_step){.sql = sql, .parameters = parameters, .plan_anew = true, .once = true};
}

static void add_range(trilha_pg_parameters *p, const trilha_scan *scan) {
  trilha_pg_parameters_init(p);
  trilha_pg_add_i64(p, scan->filter.sequence_inicio);
  trilha_pg_add_i64(p, scan->filter.sequence_fim);
}

static trilha_status narrow(trilha_store *store, trilha_scan *scan, trilha_search_index *ret_index, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  add_range(&p, scan);
  const trilha_pg_step step = step_of(trilha_sql_postgres_search_range, &p);
  trilha_status status = trilha_pg_read(trilha_pg_of(store), &step, 1, scan->deadline, &r, err);
  if (status != TRILHA_OK) return status;
  scan->filter.sequence_fim = trilha_pg_get_i64(r, 0, 0);
  scan->filter.sequence_inicio = PQgetisnull(r, 0, 1) ? 1 : trilha_pg_get_i64(r, 0, 1);
  *ret_index = (trilha_search_index)trilha_pg_get_i64(r, 0, 2);
  return TRILHA_OK;
}

static void add_time(trilha_pg_parameters *p, bool given, int64_t us) {
  if (given)
    trilha_pg_add_time(p, us);
  else
    trilha_pg_add_null(p, TRILHA_PG_TIMESTAMPTZ);
}

static void add_scan(trilha_pg_parameters *p, const trilha_scan *scan) {
  const trilha_event_filter *f = &scan->filter;
  add_range(p, scan);
  trilha_pg_add_text(p, f->tipo);
  trilha_pg_add_text(p, f->origem);
  if (f->has_correlacao_id)
    trilha_pg_add_uuid(p, f->correlacao_id);
  else
    trilha_pg_add_null(p, TRILHA_PG_UUID);
  trilha_pg_add_text(p, scan->tenant_id);
  trilha_pg_add_text(p, scan->aggregate_type);
  trilha_pg_add_text(p, scan->aggregate_key);
  add_time(p, f->has_timestamp_inicio, f->timestamp_inicio_us);
  add_time(p, f->has_timestamp_fim, f->timestamp_fim_us);
  trilha_pg_add_i64(p, (int64_t)(scan->limit - scan->count));
  trilha_pg_add_bool(p, scan->descends);
  trilha_pg_add_text(p, scan->predicate);
}

static trilha_status scan_rows(trilha_store *store, trilha_scan *scan, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  add_scan(&p, scan);
  const trilha_pg_step steps[] = {
      step_of(trilha_sql_postgres_search_bitmap_scans, NULL),
      step_of(scan->by_index ? trilha_sql_postgres_search_by_index : trilha_sql_postgres_search_in_order, &p)};
  PGresult *results[2] = {NULL};
  const size_t first = scan->by_index ? 0 : 1;
  trilha_status status =
      trilha_pg_read(trilha_pg_of(store), steps + first, 2 - first, scan->deadline, results + first, err);
  for (int row = 0; status == TRILHA_OK && row < PQntuples(results[1]); row++) {
    trilha_event_key *key = &scan->keys[scan->count++];
    key->sequence_number = trilha_pg_get_i64(results[1], row, 0);
    trilha_pg_get_uuid(results[1], row, 1, key->event_id);
  }
  for (size_t i = 0; i < 2; i++) trilha_pg_clear(&results[i]);
  return status;
}

static trilha_status audit_within_limit(trilha_store *store, const trilha_audit_row *row, int64_t limit,
                                        bool *ret_written, trilha_error *err) {
  enum { LOCK = 3, INSERT, COMMIT, STEPS };
  trilha_pg_store *s = trilha_pg_of(store);
  const trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_STATEMENT_MS);
  trilha_pg_connection *c = NULL;
  trilha_status status = trilha_pg_take_writer(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  TRILHA_PG_PARAMETERS_SCOPED p;
  const trilha_text texts[] = {row->entity, row->entity_id, row->change_type, row->action, row->user, row->metadata};
  trilha_pg_parameters_init(&p);
  for (size_t i = 0; i < 6; i++) trilha_pg_add_text(&p, texts[i]);
  trilha_pg_add_i64(&p, limit);
  trilha_pg_write_transaction w;
  trilha_pg_step steps[STEPS] = {[LOCK] = step_of(trilha_sql_postgres_search_audit_lock, NULL),
                                 [INSERT] = step_of(trilha_sql_postgres_search_audit_within_limit, &p),
                                 [COMMIT] = {.sql = trilha_sql_postgres_transaction_commit}};
  PGresult *results[STEPS] = {NULL};
  trilha_pg_reach reach;
  trilha_pg_begin_writing(s, deadline, &w, steps);
  status = trilha_pg_run(c, steps, STEPS, deadline, results, &reach, err);
  trilha_pg_give_back(s, c);
  trilha_pg_write_transaction_done(&w);
  *ret_written = status == TRILHA_OK && PQntuples(results[INSERT]) == 1;
  for (size_t i = 0; i < STEPS; i++) trilha_pg_clear(&results[i]);
  return status;
}

const trilha_search_operations trilha_postgres_search = {
    .narrow = narrow, .scan = scan_rows, .audit_within_limit = audit_within_limit, .index = trilha_pg_payload_index};
