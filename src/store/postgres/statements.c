/* store/postgres/statements: runs the operators' statements. */
#include "store/postgres/statements.h"

#include "base/uuid.h"
#include "postgres_operator_queries.h"
#include "store/postgres/outbox/outbox.h"

typedef struct query {
  const char *sql, *columns;
  bool writes;
} query;

#define QUERY(name, writes, columns) {trilha_sql_postgres_operator_##name, columns, writes},
static const query QUERIES[] = {TRILHA_STATEMENTS(QUERY)};

/* The first value of a detach says that it is a dry run, which must not wait for a synchronous standby. */
static bool writes(const trilha_statement_call *call) {
  if (call->statement == TRILHA_STATEMENT_log_detach || call->statement == TRILHA_STATEMENT_outbox_detach)
    return call->values[0].number == 0;
  return QUERIES[call->statement].writes;
}

static void add_values(trilha_pg_parameters *p, const trilha_statement_call *call) {
  trilha_pg_parameters_init(p);
  for (size_t i = 0; i < call->value_count; i++) {
    const trilha_value *value = &call->values[i];
    if (value->kind == TRILHA_VALUE_NUMBER)
      trilha_pg_add_i64(p, value->number);
    else if (value->kind == TRILHA_VALUE_TIME)
      trilha_pg_add_time(p, value->number);
    else
      trilha_pg_add_text(p, value->text);
  }
}

static void read_cell(const PGresult *r, int row, int column, char kind, trilha_cell *cell) {
  unsigned char id[16] = {0};
  *cell = (trilha_cell){.is_null = PQgetisnull(r, row, column) != 0};
  if (cell->is_null) return;
  if (kind == 'n') cell->number = trilha_pg_get_i64(r, row, column);
  if (kind == 't') cell->text = trilha_pg_get_text(r, row, column);
  if (kind == 'w') trilha_timestamp_format(trilha_pg_get_time(r, row, column), cell->room);
  if (kind == 'u' && trilha_pg_get_uuid(r, row, column, id)) trilha_uuid_format(id, cell->room);
  if (kind == 'w' || kind == 'u') cell->text = trilha_text_of(cell->room);
}

static trilha_status visit_rows(const PGresult *r, const trilha_statement_call *call, trilha_error *err) {
  const char *columns = QUERIES[call->statement].columns;
  trilha_status status = TRILHA_OK;
  for (int row = 0; status == TRILHA_OK && row < PQntuples(r); row++) {
    trilha_cell cells[TRILHA_STATEMENT_COLUMNS];
    for (int i = 0; columns[i] != '\0'; i++) read_cell(r, row, i, columns[i], &cells[i]);
    status = call->visit(call->user, cells, err);
  }
  return status;
}

/* With stale statistics the planner may prefer sorting all events of a type to reading one page of its index. */
static trilha_status read_unsorted(trilha_store *store, const trilha_pg_step *step, trilha_deadline deadline,
                                   PGresult **ret_result, trilha_error *err) {
  const trilha_pg_step steps[] = {{.sql = trilha_sql_postgres_transaction_no_sorts}, *step};
  PGresult *results[2] = {NULL};
  trilha_status status = trilha_pg_read(trilha_pg_of(store), steps, 2, deadline, results, err);
  trilha_pg_clear(&results[0]);
  *ret_result = results[1];
  return status;
}

static trilha_status on_log(trilha_store *store, const trilha_statement_call *call, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  add_values(&p, call);
  const query *q = &QUERIES[call->statement];
  const trilha_pg_step step = {.sql = q->sql, .parameters = &p, .plan_anew = true, .once = true};
  const trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_STATEMENT_MS);
  trilha_status status;
  if (writes(call))
    status = trilha_pg_write_step(trilha_pg_of(store), &step, deadline, &r, err);
  else if (call->statement == TRILHA_STATEMENT_events_page_of_type)
    status = read_unsorted(store, &step, deadline, &r, err);
  else
    status = trilha_pg_read(trilha_pg_of(store), &step, 1, deadline, &r, err);
  return status == TRILHA_OK ? visit_rows(r, call, err) : status;
}

static trilha_status on_outbox(trilha_outbox_store *store, const trilha_statement_call *call, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  add_values(&p, call);
  const query *q = &QUERIES[call->statement];
  TRILHA_BUFFER_SCOPED sql;
  trilha_buffer_init(&sql, 0);
  if (!writes(call)) trilha_buffer_add_string(&sql, TRILHA_PG_ACKNOWLEDGES_NOTHING);
  trilha_buffer_add_string(&sql, q->sql);
  trilha_status status = trilha_buffer_check(&sql, err);
  if (status == TRILHA_OK) status = trilha_pg_outbox_call(trilha_pg_outbox_of(store), sql.data, &p, &r, err);
  return status == TRILHA_OK ? visit_rows(r, call, err) : status;
}

static trilha_status events(trilha_store *store, const trilha_event_key *keys, size_t count, trilha_event_visit visit,
                            void *user, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_pg_parameters_init(&p);
  trilha_pg_array_begin(&p, TRILHA_PG_UUID, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_uuid(&p, keys[i].event_id);
  trilha_pg_array_end(&p);
  const trilha_pg_step step = {.sql = trilha_sql_postgres_events_by_ids, .parameters = &p};
  trilha_status status =
      trilha_pg_read(trilha_pg_of(store), &step, 1, trilha_deadline_in_ms(TRILHA_STATEMENT_MS), &r, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    int at = 0; /* the rows come in no order */
    while (at < PQntuples(r) && trilha_pg_get_i64(r, at, 0) != keys[i].sequence_number) at++;
    if (at == PQntuples(r)) continue;
    trilha_event_row row;
    trilha_pg_get_event(r, at, &row);
    status = visit(user, &row, err);
  }
  return status;
}

const trilha_operator_operations trilha_postgres_statements = {
    .on_log = on_log, .on_outbox = on_outbox, .events = events};
