/* store/sqlite/subjects: runs the statements of queries/subjects.sql. */
#include "store/sqlite/subjects.h"

#include "sqlite_subjects_queries.h"
#include "store/sqlite/outbox/outbox.h"

enum { STATEMENTS_MAX = 4 };

static const char *const statements[TRILHA_SUBJECT_QUERIES][STATEMENTS_MAX] = {
    [TRILHA_KEYS_OF_SUBJECT] = {trilha_sql_sqlite_subjects_keys_of_subject},
    [TRILHA_KEYS_OF_SUBJECTS] = {trilha_sql_sqlite_subjects_keys_of_subjects},
    [TRILHA_KEYS_STATE] = {trilha_sql_sqlite_subjects_keys_state},
    [TRILHA_KEYS_STALE] = {trilha_sql_sqlite_subjects_keys_stale},
    [TRILHA_KEYS_COUNT] = {trilha_sql_sqlite_subjects_keys_count},
    [TRILHA_KEY_STORE_BOUND] = {trilha_sql_sqlite_subjects_key_store_bound},
    [TRILHA_GRANTS_LIST] = {trilha_sql_sqlite_subjects_grants_list},
    [TRILHA_LOG_APPENDABLE] = {trilha_sql_sqlite_subjects_log_appendable},
    [TRILHA_KEYS_BEGIN_CURRENT] = {trilha_sql_sqlite_subjects_keys_begin_current},
    [TRILHA_KEYS_LOGGED] = {trilha_sql_sqlite_subjects_keys_logged},
    [TRILHA_KEYS_EXPIRE_CACHES] = {trilha_sql_sqlite_subjects_keys_expire_caches},
    [TRILHA_KEYS_ENSURE] = {trilha_sql_sqlite_subjects_keys_insert, trilha_sql_sqlite_subjects_keys_of_subjects},
    [TRILHA_KEYS_REWRAP] = {trilha_sql_sqlite_subjects_keys_rewrap},
    [TRILHA_KEYS_ERASE] = {trilha_sql_sqlite_subjects_resealed_drop, trilha_sql_sqlite_subjects_resealed_keys_keep,
                           trilha_sql_sqlite_subjects_keys_erase, trilha_sql_sqlite_subjects_epoch_set},
    [TRILHA_KEYS_ERASED] = {trilha_sql_sqlite_subjects_keys_erased},
    [TRILHA_STATE_GET] = {trilha_sql_sqlite_subjects_state_get},
    [TRILHA_STATE_PUT] = {trilha_sql_sqlite_subjects_state_put},
    [TRILHA_ERASURE_CLOCK] = {trilha_sql_sqlite_subjects_erasure_clock},
    [TRILHA_ERASURES_AUDIT] = {trilha_sql_sqlite_subjects_erasures_audit},
    [TRILHA_TOMBSTONES_PRESENT] = {trilha_sql_sqlite_subjects_tombstones_present},
    [TRILHA_LOG_SEQUENCE_AT] = {trilha_sql_sqlite_subjects_log_sequence_at},
    [TRILHA_LOG_NEWEST_SEALED] = {trilha_sql_sqlite_subjects_log_newest_sealed},
    [TRILHA_LEDGER_LINES] = {trilha_sql_sqlite_subjects_ledger_lines},
    [TRILHA_LEDGER_APPEND] = {trilha_sql_sqlite_subjects_ledger_append},
    [TRILHA_RESEALED_GET] = {trilha_sql_sqlite_subjects_resealed_get},
    [TRILHA_RESEALED_KEYS] = {trilha_sql_sqlite_subjects_resealed_keys},
    [TRILHA_RESEALED_PUT] = {trilha_sql_sqlite_subjects_resealed_put},
    [TRILHA_RESEALED_KEYS_DROP] = {trilha_sql_sqlite_subjects_resealed_log_done,
                                   trilha_sql_sqlite_subjects_resealed_keys_drop},
    [TRILHA_RESEALED_KEYS_COUNT] = {trilha_sql_sqlite_subjects_resealed_keys_count},
    [TRILHA_STATE_ADD] = {trilha_sql_sqlite_subjects_state_add},
    [TRILHA_KEY_STORE_BIND] = {trilha_sql_sqlite_subjects_key_store_bind, trilha_sql_sqlite_subjects_key_store_bound},
    [TRILHA_GRANT_PUT] = {trilha_sql_sqlite_subjects_grant_put},
    [TRILHA_GRANT_DELETE] = {trilha_sql_sqlite_subjects_grant_delete},
};

static trilha_status run_statement(trilha_sqlite_connection *c, const char *sql, const trilha_subject_call *call,
                                   trilha_error *err) {
  TRILHA_SQLITE_SCOPED *statement = NULL;
  bool row = false;
  trilha_status status = trilha_sqlite_outbox_kept(c, "", sql, &statement, err);
  if (status != TRILHA_OK) return status;
  for (int i = 0; i < sqlite3_bind_parameter_count(statement); i++)
    trilha_sqlite_bind(statement, i + 1, call->parameters[i]);
  while ((status = trilha_sqlite_step(c, statement, &row, err)) == TRILHA_OK && row) {
    trilha_text columns[TRILHA_SUBJECT_TEXTS_MAX] = {0};
    for (int i = 0; i < sqlite3_column_count(statement) && i < TRILHA_SUBJECT_TEXTS_MAX; i++) {
      const bool is_null = sqlite3_column_type(statement, i) == SQLITE_NULL;
      columns[i] = trilha_sqlite_borrow(statement, i);
      if (!is_null && columns[i].data == NULL) return trilha_error_no_memory(err); /* NULL would mean "erased" */
    }
    if (call->visit != NULL && (status = call->visit(call->user, columns, err)) != TRILHA_OK) break;
  }
  return status;
}

static trilha_status run_statements(trilha_sqlite_connection *c, const trilha_subject_call *call, trilha_error *err) {
  const char *const *sql = statements[call->query];
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < STATEMENTS_MAX && sql[i] != NULL; i++)
    status = run_statement(c, sql[i], call, err);
  return status;
}

static trilha_status write_call(trilha_sqlite_connection *c, const trilha_subject_call *call, trilha_error *err) {
  char now[TRILHA_SQLITE_TIMESTAMP_SIZE];
  /* Pages that a key leaves, by a split or an update, must not keep a copy of it. */
  int rc = sqlite3_exec(c->db, trilha_sql_sqlite_subjects_secure_delete, NULL, NULL, NULL);
  if (rc != SQLITE_OK) return trilha_sqlite_fail(c, rc, err, "turning on secure_delete");
  trilha_status status = run_statements(c, call, err);
  if (status != TRILHA_OK || call->audit == NULL) return status;
  trilha_sqlite_timestamp(trilha_sqlite_now_us(), now);
  return trilha_sqlite_audit_write(c, call->audit, now, err);
}

trilha_status trilha_sqlite_subjects(trilha_store *store, const trilha_subject_call *call, trilha_error *err) {
  trilha_sqlite_store *s = trilha_sqlite_of(store);
  const trilha_deadline deadline = trilha_deadline_in_ms(s->lock_timeout_ms);
  const bool writes = trilha_subject_query_writes(call->query);
  trilha_sqlite_connection *c = NULL;
  trilha_status status =
      writes ? trilha_sqlite_write_begin(s, deadline, &c, err) : trilha_sqlite_read_begin(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  if (!writes) {
    status = run_statements(c, call, err);
    trilha_sqlite_read_end(s, c);
    return status;
  }
  status = write_call(c, call, err);
  s->empty_wal = status == TRILHA_OK && (call->query == TRILHA_KEYS_ERASE || call->query == TRILHA_RESEALED_KEYS_DROP);
  if (status == TRILHA_OK) return trilha_sqlite_write_commit(s, err);
  trilha_sqlite_write_abort(s);
  return status;
}
