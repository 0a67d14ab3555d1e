/* store/postgres/subjects: runs the statements of queries/subjects.sql. */
#include "store/postgres/subjects.h"

#include "postgres_internal.h"

enum { BEGIN_STEPS = 3 };

/* The rows are those of the last statement. */
static const char *const statements[TRILHA_SUBJECT_QUERIES][2] = {
    [TRILHA_KEYS_OF_SUBJECT] = {trilha_sql_postgres_keys_of_subject},
    [TRILHA_KEYS_OF_SUBJECTS] = {trilha_sql_postgres_keys_of_subjects},
    [TRILHA_KEYS_STATE] = {trilha_sql_postgres_keys_state},
    [TRILHA_KEYS_STALE] = {trilha_sql_postgres_keys_stale},
    [TRILHA_KEYS_COUNT] = {trilha_sql_postgres_keys_count},
    [TRILHA_KEY_STORE_BOUND] = {trilha_sql_postgres_key_store_bound},
    [TRILHA_GRANTS_LIST] = {trilha_sql_postgres_sealed_grants_list},
    [TRILHA_LOG_APPENDABLE] = {trilha_sql_postgres_log_appendable},
    [TRILHA_KEYS_BEGIN_CURRENT] = {trilha_sql_postgres_keys_begin_current},
    [TRILHA_KEYS_LOGGED] = {trilha_sql_postgres_keys_logged},
    [TRILHA_KEYS_EXPIRE_CACHES] = {trilha_sql_postgres_keys_expire_caches},
    [TRILHA_KEYS_ENSURE] = {trilha_sql_postgres_keys_insert, trilha_sql_postgres_keys_of_subjects},
    [TRILHA_KEYS_REWRAP] = {trilha_sql_postgres_keys_rewrap},
    [TRILHA_KEYS_ERASE] = {trilha_sql_postgres_keys_erase},
    [TRILHA_KEYS_ERASED] = {trilha_sql_postgres_keys_erased},
    [TRILHA_STATE_GET] = {trilha_sql_postgres_key_state_get},
    [TRILHA_STATE_PUT] = {trilha_sql_postgres_key_state_put},
    [TRILHA_ERASURE_CLOCK] = {trilha_sql_postgres_erasure_clock},
    [TRILHA_ERASURES_AUDIT] = {trilha_sql_postgres_erasures_audit},
    [TRILHA_TOMBSTONES_PRESENT] = {trilha_sql_postgres_tombstones_present},
    [TRILHA_LOG_SEQUENCE_AT] = {trilha_sql_postgres_log_sequence_at},
    [TRILHA_LOG_NEWEST_SEALED] = {trilha_sql_postgres_log_newest_sealed},
    [TRILHA_LEDGER_LINES] = {trilha_sql_postgres_ledger_lines},
    [TRILHA_LEDGER_APPEND] = {trilha_sql_postgres_ledger_lock, trilha_sql_postgres_ledger_append},
    [TRILHA_RESEALED_GET] = {trilha_sql_postgres_resealed_get},
    [TRILHA_RESEALED_KEYS] = {trilha_sql_postgres_resealed_keys},
    [TRILHA_RESEALED_PUT] = {trilha_sql_postgres_resealed_put},
    [TRILHA_RESEALED_KEYS_DROP] = {trilha_sql_postgres_resealed_log_done, trilha_sql_postgres_resealed_keys_drop},
    [TRILHA_RESEALED_KEYS_COUNT] = {trilha_sql_postgres_resealed_keys_count},
    [TRILHA_STATE_ADD] = {trilha_sql_postgres_key_state_add},
    [TRILHA_KEY_STORE_BIND] = {trilha_sql_postgres_key_store_bind, trilha_sql_postgres_key_store_bound},
    [TRILHA_GRANT_PUT] = {trilha_sql_postgres_sealed_grant_put},
    [TRILHA_GRANT_DELETE] = {trilha_sql_postgres_sealed_grant_delete},
};

static void add_audit(trilha_pg_parameters *p, const trilha_audit_row *row) {
  const trilha_text texts[] = {row->entity, row->entity_id, row->change_type, row->action, row->user};
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
    trilha_pg_array_begin(p, TRILHA_PG_TEXT, 1);
    trilha_pg_element_text(p, texts[i]);
    trilha_pg_array_end(p);
  }
  trilha_pg_array_begin(p, TRILHA_PG_JSONB, 1);
  trilha_pg_element_jsonb(p, row->metadata);
  trilha_pg_array_end(p);
}

static trilha_status visit_rows(const trilha_subject_call *call, const PGresult *result, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (int row = 0; status == TRILHA_OK && call->visit != NULL && row < PQntuples(result); row++) {
    trilha_text columns[TRILHA_SUBJECT_TEXTS_MAX] = {0};
    for (int i = 0; i < PQnfields(result) && i < TRILHA_SUBJECT_TEXTS_MAX; i++)
      columns[i] = trilha_pg_get_text(result, row, i);
    status = call->visit(call->user, columns, err);
  }
  return status;
}

static trilha_status run(trilha_pg_store *s, const trilha_subject_call *call, const trilha_pg_step *steps, size_t count,
                         size_t with_rows, trilha_deadline deadline, trilha_error *err) {
  const bool writes = trilha_subject_query_writes(call->query);
  PGresult *results[TRILHA_PG_STEPS_MAX] = {NULL};
  trilha_pg_connection *c = NULL;
  trilha_pg_reach reach = TRILHA_PG_NOT_SENT;
  trilha_status status =
      writes ? trilha_pg_take_writer(s, deadline, &c, err) : trilha_pg_take_reader(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  status = writes ? trilha_pg_commit(c, steps, count, s->durable, deadline, results, err)
                  : trilha_pg_run(c, steps, count, deadline, results, &reach, err);
  trilha_pg_give_back(s, c);
  if (status == TRILHA_OK) status = visit_rows(call, results[with_rows], err);
  for (size_t i = 0; i < count; i++) trilha_pg_clear(&results[i]);
  return status;
}

/* A statement takes all of its call's parameters, or none. */
static trilha_pg_step step_of(const char *sql, trilha_pg_parameters *p) {
  return (trilha_pg_step){.sql = sql, .parameters = strstr(sql, "$1") == NULL ? NULL : p};
}

trilha_status trilha_postgres_subjects(trilha_store *store, const trilha_subject_call *call, trilha_error *err) {
  trilha_pg_store *s = trilha_pg_of(store);
  const trilha_deadline deadline = trilha_deadline_in_ms(s->lock_timeout_ms);
  const char *const *sql = statements[call->query];
  TRILHA_PG_PARAMETERS_SCOPED p, audit;
  trilha_pg_parameters_init(&p);
  trilha_pg_parameters_init(&audit);
  for (size_t i = 0; i < call->parameter_count; i++) trilha_pg_add_text(&p, call->parameters[i]);
  const trilha_pg_step first = step_of(sql[0], &p);
  if (!trilha_subject_query_writes(call->query)) return run(s, call, &first, 1, 0, deadline, err);

  __attribute__((cleanup(trilha_pg_write_transaction_done))) trilha_pg_write_transaction w;
  trilha_pg_step steps[TRILHA_PG_STEPS_MAX];
  size_t count = BEGIN_STEPS;
  trilha_pg_begin_writing(s, deadline, &w, steps);
  if (call->query == TRILHA_KEYS_ENSURE || call->query == TRILHA_KEYS_REWRAP)
    steps[count++] = (trilha_pg_step){.sql = trilha_sql_postgres_keys_hide_parameters};
  steps[count++] = first;
  if (sql[1] != NULL) steps[count++] = step_of(sql[1], &p);
  const size_t with_rows = count - 1;
  if (call->audit != NULL) {
    add_audit(&audit, call->audit);
    steps[count++] = (trilha_pg_step){.sql = trilha_sql_postgres_audit_insert, .parameters = &audit};
  }
  steps[count++] = (trilha_pg_step){.sql = trilha_sql_postgres_transaction_commit};
  return run(s, call, steps, count, with_rows, deadline, err);
}
