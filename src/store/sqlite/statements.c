/* store/sqlite/statements: runs the operators' statements. */
#include "store/sqlite/statements.h"

#include <stdlib.h>

#include "sqlite_operator_queries.h"
#include "store/sqlite/delivery.h"
#include "store/sqlite/outbox/outbox.h"

typedef struct script {
  const char *sql, *columns;
  bool writes;
} script;

#define SCRIPT(name, writes, columns) {trilha_sql_sqlite_operator_##name, columns, writes},
static const script SCRIPTS[] = {TRILHA_STATEMENTS(SCRIPT)};

enum { NOW_US = 20, BOOT_ID = 21, BOOT_US = 22 };

static void bind_values(sqlite3_stmt *s, const trilha_statement_call *call,
                        char times[NOW_US][TRILHA_SQLITE_TIMESTAMP_SIZE]) {
  for (size_t i = 0; i < call->value_count && (int)i < sqlite3_bind_parameter_count(s); i++) {
    const trilha_value *value = &call->values[i];
    if (value->kind == TRILHA_VALUE_TIME) trilha_sqlite_timestamp(value->number, times[i]);
    if (value->kind == TRILHA_VALUE_NUMBER)
      sqlite3_bind_int64(s, (int)i + 1, value->number);
    else
      trilha_sqlite_bind(s, (int)i + 1, value->kind == TRILHA_VALUE_TIME ? trilha_text_of(times[i]) : value->text);
  }
}

/* The log stores times as text, and an outbox as microseconds. */
static trilha_status read_cell(sqlite3_stmt *s, int column, char kind, trilha_cell *cell, trilha_error *err) {
  const int type = sqlite3_column_type(s, column);
  *cell = (trilha_cell){.is_null = type == SQLITE_NULL};
  if (cell->is_null) return TRILHA_OK;
  if (kind == 'n' || (kind == 'w' && type == SQLITE_INTEGER)) {
    cell->number = sqlite3_column_int64(s, column);
  } else {
    cell->text = trilha_sqlite_borrow(s, column);
    if (cell->text.data == NULL) return trilha_error_no_memory(err);
  }
  if (kind != 'w') return TRILHA_OK;
  trilha_status status =
      type == SQLITE_INTEGER ? TRILHA_OK : trilha_sqlite_timestamp_read(cell->text, &cell->number, err);
  trilha_timestamp_format(trilha_timestamp_clamp(cell->number), cell->room);
  cell->text = trilha_text_of(cell->room);
  return status;
}

static trilha_status visit_rows(trilha_sqlite_connection *c, sqlite3_stmt *s, const trilha_statement_call *call,
                                trilha_error *err) {
  const char *columns = SCRIPTS[call->statement].columns;
  bool row = false;
  trilha_status status = trilha_sqlite_step(c, s, &row, err);
  while (status == TRILHA_OK && row) {
    trilha_cell cells[TRILHA_STATEMENT_COLUMNS];
    for (int i = 0; status == TRILHA_OK && columns[i] != '\0'; i++)
      status = read_cell(s, i, columns[i], &cells[i], err);
    if (status == TRILHA_OK) status = call->visit(call->user, cells, err);
    if (status == TRILHA_OK) status = trilha_sqlite_step(c, s, &row, err);
  }
  return status;
}

/* Runs the first statement of *sql and moves *sql past it. */
static trilha_status run_next(trilha_sqlite_connection *c, const char **sql, const trilha_statement_call *call,
                              trilha_error *err) {
  sqlite3_stmt *s = NULL;
  char times[NOW_US][TRILHA_SQLITE_TIMESTAMP_SIZE];
  trilha_sqlite_moment moment;
  int rc = sqlite3_prepare_v2(c->db, *sql, -1, &s, sql);
  if (rc != SQLITE_OK) return trilha_sqlite_fail(c, rc, err, "preparing a statement");
  bind_values(s, call, times);
  if (sqlite3_bind_parameter_count(s) >= NOW_US) sqlite3_bind_int64(s, NOW_US, trilha_clock_wall_us());
  if (sqlite3_bind_parameter_count(s) >= BOOT_US) {
    trilha_sqlite_moment_now(&moment);
    trilha_sqlite_bind(s, BOOT_ID, trilha_text_of(moment.boot_id));
    sqlite3_bind_int64(s, BOOT_US, moment.boot_us);
  }
  trilha_status status = visit_rows(c, s, call, err);
  sqlite3_finalize(s);
  return status;
}

static trilha_status run(trilha_sqlite_store *s, const char *sql, const trilha_statement_call *call,
                         trilha_error *err) {
  const bool writes = SCRIPTS[call->statement].writes;
  const trilha_deadline deadline = trilha_deadline_in_ms(s->of_outbox ? s->lock_timeout_ms : TRILHA_STATEMENT_MS);
  trilha_sqlite_connection *c = NULL;
  trilha_status status =
      writes ? trilha_sqlite_write_begin(s, deadline, &c, err) : trilha_sqlite_read_begin(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  while (status == TRILHA_OK && *sql != '\0') status = run_next(c, &sql, call, err);
  if (writes) return trilha_sqlite_write_end(s, status, err);
  trilha_sqlite_read_end(s, c);
  return status;
}

static trilha_status on_log(trilha_store *store, const trilha_statement_call *call, trilha_error *err) {
  return run(trilha_sqlite_of(store), SCRIPTS[call->statement].sql, call, err);
}

static trilha_status on_outbox(trilha_outbox_store *store, const trilha_statement_call *call, trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  TRILHA_BUFFER_SCOPED sql;
  trilha_buffer_init(&sql, 0);
  trilha_outbox_sql(&sql, SCRIPTS[call->statement].sql, o->prefix);
  trilha_status status = trilha_buffer_check(&sql, err);
  return status == TRILHA_OK ? run(o->s, sql.data, call, err) : status;
}

static trilha_status events(trilha_store *store, const trilha_event_key *keys, size_t count, trilha_event_visit visit,
                            void *user, trilha_error *err) {
  int64_t *sequences = calloc(count, sizeof *sequences);
  if (sequences == NULL) return trilha_error_no_memory(err);
  for (size_t i = 0; i < count; i++) sequences[i] = keys[i].sequence_number;
  trilha_status status = trilha_sqlite_deliver(trilha_sqlite_of(store), sequences, count,
                                               trilha_deadline_in_ms(TRILHA_STATEMENT_MS), visit, user, err);
  free(sequences);
  return status;
}

const trilha_operator_operations trilha_sqlite_statements = {
    .on_log = on_log, .on_outbox = on_outbox, .events = events};
