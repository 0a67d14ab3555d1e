/* store/postgres/statements: runs the statements of store/operator.h. */
#include "store/postgres/statements.h"

#include "base/uuid.h"
#include "postgres_archive_queries.h"
#include "postgres_operator_queries.h"
#include "store/fields.h"
#include "store/postgres/outbox/outbox.h"

typedef struct query {
  const char *sql;
  bool of_subjects; /* it is prepared once, and may run on a key store, which has no log to keep in step with */
} query;

#define OPERATOR(name) [TRILHA_STATEMENT_##name] = {trilha_sql_postgres_operator_##name, false},
#define ARCHIVE(name)  [TRILHA_STATEMENT_##name] = {trilha_sql_postgres_##name, false},
#define SUBJECTS(name) [TRILHA_STATEMENT_##name] = {trilha_sql_postgres_##name, true},
static const query QUERIES[TRILHA_STATEMENT_COUNT] = {TRILHA_POSTGRES_STATEMENTS(OPERATOR, ARCHIVE, SUBJECTS)};

static trilha_statement_access access_of(const trilha_statement_call *call) {
  return trilha_statement_layout_of(call->statement)->access;
}

/* Writes of two steps. The rows are those of the second. */
static const char *const PAIRS[TRILHA_STATEMENT_COUNT][2] = {
    [TRILHA_STATEMENT_keys_insert] = {trilha_sql_postgres_keys_insert, trilha_sql_postgres_keys_of_subjects},
    [TRILHA_STATEMENT_key_store_bind] = {trilha_sql_postgres_key_store_bind, trilha_sql_postgres_key_store_bound},
    [TRILHA_STATEMENT_ledger_append] = {trilha_sql_postgres_ledger_lock, trilha_sql_postgres_ledger_append},
    [TRILHA_STATEMENT_resealed_keys_drop] = {trilha_sql_postgres_resealed_log_done,
                                             trilha_sql_postgres_resealed_keys_drop},
};

/* The dry run of a detach must not wait for a synchronous standby. */
static bool writes(const trilha_statement_call *call) {
  if (call->statement == TRILHA_STATEMENT_log_detach)
    return !((const trilha_sql_log_detach_params *)call->params)->dry_run;
  if (call->statement == TRILHA_STATEMENT_outbox_detach)
    return !((const trilha_sql_outbox_detach_params *)call->params)->dry_run;
  return access_of(call) != TRILHA_READS;
}

static void add_values(trilha_pg_parameters *p, const trilha_statement_call *call) {
  trilha_pg_parameters_init(p);
  for (int i = 0; i < trilha_statement_layout_of(call->statement)->params.count; i++) {
    const trilha_value value = trilha_statement_param(call, i);
    if (trilha_sql_is_number(value.type))
      trilha_pg_add_i64(p, value.number);
    else if (value.type == TRILHA_SQL_TIME)
      trilha_pg_add_time(p, value.number);
    else
      trilha_pg_add_text(p, value.text);
  }
}

static void read_cell(const PGresult *r, int row, int column, trilha_sql_type kind, trilha_cell *cell) {
  unsigned char id[16] = {0};
  *cell = (trilha_cell){.is_null = PQgetisnull(r, row, column) != 0};
  if (cell->is_null) return;
  if (trilha_sql_is_number(kind)) cell->number = trilha_pg_get_i64(r, row, column);
  if (kind == TRILHA_SQL_TEXT) cell->text = trilha_pg_get_text(r, row, column);
  if (kind == TRILHA_SQL_TIME) trilha_timestamp_format(trilha_pg_get_time(r, row, column), cell->formatted);
  if (kind == TRILHA_SQL_UUID && trilha_pg_get_uuid(r, row, column, id)) trilha_uuid_format(id, cell->formatted);
  if (kind == TRILHA_SQL_TIME || kind == TRILHA_SQL_UUID) cell->text = trilha_text_of(cell->formatted);
}

static trilha_status visit_rows(const PGresult *r, const trilha_statement_call *call, trilha_error *err) {
  const trilha_statement_layout *layout = trilha_statement_layout_of(call->statement);
  trilha_status status = TRILHA_OK;
  for (int row = 0; status == TRILHA_OK && trilha_statement_wants_rows(call) && row < PQntuples(r); row++) {
    trilha_cell cells[TRILHA_STATEMENT_FIELDS];
    for (int i = 0; i < layout->row.count; i++) read_cell(r, row, i, layout->row.fields[i].type, &cells[i]);
    status = trilha_statement_visit_cells(call, cells, err);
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

static trilha_status read_directly(trilha_pg_store *s, const trilha_pg_step *step, trilha_deadline deadline,
                                   PGresult **ret_result, trilha_error *err) {
  trilha_pg_connection *c = NULL;
  trilha_pg_reach reach = TRILHA_PG_NOT_SENT;
  trilha_status status = trilha_pg_take_reader(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_pg_run(c, step, 1, deadline, ret_result, &reach, err);
  trilha_pg_give_back(s, c);
  return status;
}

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

/* A step of the subjects' statements takes all of its call's parameters, or none. */
static trilha_pg_step step_of(const query *q, const char *sql, const trilha_pg_parameters *p) {
  if (q->of_subjects) return (trilha_pg_step){.sql = sql, .parameters = strstr(sql, "$1") == NULL ? NULL : p};
  return (trilha_pg_step){.sql = sql, .parameters = p, .plan_anew = true, .once = true};
}

static trilha_status write_call(trilha_pg_store *s, const trilha_statement_call *call, const trilha_pg_parameters *p,
                                trilha_deadline deadline, PGresult **ret_result, trilha_error *err) {
  const query *q = &QUERIES[call->statement];
  const char *const *pair = PAIRS[call->statement];
  TRILHA_PG_PARAMETERS_SCOPED audit;
  trilha_pg_step steps[TRILHA_PG_STEPS_MAX];
  size_t count = 0;
  trilha_pg_parameters_init(&audit);
  if (access_of(call) == TRILHA_WRITES_KEYS)
    steps[count++] = (trilha_pg_step){.sql = trilha_sql_postgres_keys_hide_parameters};
  if (pair[0] != NULL) steps[count++] = step_of(q, pair[0], p);
  steps[count++] = step_of(q, pair[0] != NULL ? pair[1] : q->sql, p);
  /* A heartbeat writes this, also while the store's writer is blocked. */
  steps[0].renews = call->statement == TRILHA_STATEMENT_lease_set_limit;
  const size_t with_rows = count - 1;
  if (call->audit != NULL) {
    add_audit(&audit, call->audit);
    steps[count++] = (trilha_pg_step){.sql = trilha_sql_postgres_audit_insert, .parameters = &audit};
  }
  return trilha_pg_write_steps(s, steps, count, with_rows, deadline, ret_result, err);
}

static trilha_status on_log(trilha_store *store, const trilha_statement_call *call, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_pg_store *s = trilha_pg_of(store);
  add_values(&p, call);
  const query *q = &QUERIES[call->statement];
  trilha_pg_step step = step_of(q, q->sql, &p);
  /* Each page from the archive asks this, and planning it takes longer than reading the page. */
  if (call->statement == TRILHA_STATEMENT_archive_readable) step.plan_anew = step.once = false;
  const trilha_deadline deadline =
      call->deadline != NULL ? *call->deadline
                             : trilha_deadline_in_ms(q->of_subjects ? s->lock_timeout_ms : TRILHA_STATEMENT_MS);
  trilha_status status;
  if (writes(call))
    status = write_call(s, call, &p, deadline, &r, err);
  else if (q->of_subjects)
    status = read_directly(s, &step, deadline, &r, err);
  else if (call->statement == TRILHA_STATEMENT_events_page_of_type)
    status = read_unsorted(store, &step, deadline, &r, err);
  else
    status = trilha_pg_read(s, &step, 1, deadline, &r, err);
  return status == TRILHA_OK ? visit_rows(r, call, err) : status;
}

static trilha_status on_outbox(trilha_outbox_store *store, const trilha_statement_call *call, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  add_values(&p, call);
  const query *q = &QUERIES[call->statement];
  TRILHA_BUFFER_SCOPED sql;
  trilha_buffer_init(&sql, 0);
  if (!writes(call)) trilha_buffer_add_string(&sql, TRILHA_PG_ONLY_READS);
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

static trilha_database_address address(trilha_store *log, trilha_outbox_store *outbox) {
  const trilha_pg_store *s = log != NULL ? trilha_pg_of(log) : trilha_pg_outbox_of(outbox)->s;
  return (trilha_database_address){.name = {(const char *)s->target->login, sizeof s->target->login}};
}

static const char *addresses(trilha_store *log, trilha_outbox_store *outbox) {
  return (log != NULL ? trilha_pg_of(log) : trilha_pg_outbox_of(outbox)->s)->target->addresses;
}

const trilha_operator_operations trilha_postgres_statements = {
    .on_log = on_log, .on_outbox = on_outbox, .events = events, .address = address, .addresses = addresses};
