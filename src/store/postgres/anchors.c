/* store/postgres/anchors: notices a log that went back, repositions cursors, and records what a holder works on. */
#include "delivery.h"

trilha_pg_step trilha_pg_mark_query(trilha_pg_parameters *p, const trilha_log_mark *mark) {
  static const trilha_lease none = {.colonia = {"", 0}, .grupo = {"", 0}};
  trilha_pg_add_i64(p, mark->sequence_number);
  trilha_pg_add_uuid(p, mark->event_id);
  trilha_pg_add_lease(p, mark->lease != NULL ? mark->lease : &none);
  return (trilha_pg_step){.sql = trilha_sql_postgres_log_has_mark, .parameters = p};
}

trilha_status trilha_pg_mark_answer(trilha_pg_store *s, const PGresult *has_mark, const PGresult *last,
                                    trilha_log_mark *mark, trilha_error *err) {
  if (!trilha_pg_get_bool(has_mark, 0, 0)) {
    trilha_pg_signals_rewind(s);
    return trilha_log_rewound(mark, err);
  }
  if (!trilha_pg_get_bool(has_mark, 0, 1)) return trilha_pg_lease_lost(err);
  if (PQntuples(last) > 0) {
    mark->sequence_number = trilha_pg_get_i64(last, 0, 0);
    trilha_pg_get_uuid(last, 0, 1, mark->event_id);
  }
  return TRILHA_OK;
}

trilha_status trilha_pg_log_verify(trilha_store *store, trilha_log_mark *mark, trilha_deadline deadline,
                                   trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  PGresult *results[2] = {NULL};
  trilha_pg_parameters_init(&p);
  const trilha_pg_step queries[] = {trilha_pg_mark_query(&p, mark), {.sql = trilha_sql_postgres_events_last}};
  trilha_status status = trilha_pg_read(trilha_pg_of(store), queries, 2, deadline, results, err);
  if (status == TRILHA_OK) status = trilha_pg_mark_answer(trilha_pg_of(store), results[0], results[1], mark, err);
  trilha_pg_clear(&results[0]);
  trilha_pg_clear(&results[1]);
  return status;
}

trilha_status trilha_pg_cursor_set(trilha_store *store, trilha_text colonia, const trilha_cursor *cursor,
                                   bool is_rewind, const trilha_audit_row *audit, trilha_deadline deadline,
                                   bool *ret_found, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, colonia);
  trilha_pg_add_text(&p, cursor->tipo);
  trilha_pg_add_i64(&p, cursor->last_sequence);
  trilha_pg_add_audit_row(&p, audit);
  const char *sql = is_rewind ? trilha_sql_postgres_cursor_rewind : trilha_sql_postgres_cursor_set;
  trilha_status status = trilha_pg_write_one(trilha_pg_of(store), sql, &p, deadline, &result, err);
  if (status == TRILHA_OK) *ret_found = trilha_pg_get_bool(result, 0, 0);
  return status;
}

trilha_status trilha_pg_lease_begin(trilha_store *store, const trilha_lease *lease, trilha_deadline deadline,
                                    trilha_lease_history *ret_history, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_lease(&p, lease);
  trilha_status status =
      trilha_pg_write_one(trilha_pg_of(store), trilha_sql_postgres_lease_begin, &p, deadline, &result, err);
  if (status != TRILHA_OK) return status;
  if (PQntuples(result) == 0) return trilha_pg_lease_lost(err);
  *ret_history = (trilha_lease_history){trilha_pg_get_i64(result, 0, 0), trilha_pg_get_i64(result, 0, 1),
                                        trilha_pg_get_i64(result, 0, 2)};
  return TRILHA_OK;
}

trilha_status trilha_pg_lease_record_attempt(trilha_store *store, const trilha_lease *lease, int64_t sequence_number,
                                             int64_t attempt, trilha_deadline deadline, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_lease(&p, lease);
  trilha_pg_add_i64(&p, sequence_number);
  trilha_pg_add_i64(&p, attempt);
  return trilha_pg_write_under_token(store, trilha_sql_postgres_lease_record_attempt, &p, deadline, err);
}
