/* store/sqlite/statements: runs the statements of store/operator.h. */
#include "store/sqlite/statements.h"

#include <stdlib.h>

#include "sqlite_archive_queries.h"
#include "sqlite_operator_queries.h"
#include "sqlite_subjects_queries.h"
#include "store/fields.h"
#include "store/migrations.h"
#include "store/sqlite/delivery.h"
#include "store/sqlite/outbox/outbox.h"
#include "store/sqlite/scrub.h"

typedef struct script {
  const char *sql;
  bool of_subjects; /* it is one statement, or several in STEPS, and each is prepared once */
} script;

#define OPERATOR(name) [TRILHA_STATEMENT_##name] = {trilha_sql_sqlite_operator_##name, false},
#define ARCHIVE(name)  [TRILHA_STATEMENT_##name] = {trilha_sql_sqlite_##name, false},
#define SUBJECTS(name) [TRILHA_STATEMENT_##name] = {trilha_sql_sqlite_subjects_##name, true},
static const script SCRIPTS[TRILHA_STATEMENT_COUNT] = {TRILHA_SQLITE_STATEMENTS(OPERATOR, ARCHIVE, SUBJECTS)};

static trilha_statement_access access_of(const trilha_statement_call *call) {
  return trilha_statement_layout_of(call->statement)->access;
}

enum { STEPS_MAX = 4 };
static const char *const STEPS[TRILHA_STATEMENT_COUNT][STEPS_MAX] = {
    [TRILHA_STATEMENT_keys_insert] = {trilha_sql_sqlite_subjects_keys_insert,
                                      trilha_sql_sqlite_subjects_keys_of_subjects},
    [TRILHA_STATEMENT_keys_erase] = {trilha_sql_sqlite_subjects_resealed_drop,
                                     trilha_sql_sqlite_subjects_resealed_keys_keep,
                                     trilha_sql_sqlite_subjects_keys_erase, trilha_sql_sqlite_subjects_epoch_set},
    [TRILHA_STATEMENT_key_store_bind] = {trilha_sql_sqlite_subjects_key_store_bind,
                                         trilha_sql_sqlite_subjects_key_store_bound},
    [TRILHA_STATEMENT_resealed_keys_drop] = {trilha_sql_sqlite_subjects_resealed_log_done,
                                             trilha_sql_sqlite_subjects_resealed_keys_drop},
};

enum { NOW_US = 20, BOOT_ID = 21, BOOT_US = 22 };

static void bind_values(sqlite3_stmt *s, const trilha_statement_call *call,
                        char times[NOW_US][TRILHA_SQLITE_TIMESTAMP_SIZE]) {
  for (int i = 0; i < trilha_statement_layout_of(call->statement)->params.count && i < sqlite3_bind_parameter_count(s);
       i++) {
    const trilha_value value = trilha_statement_param(call, i);
    if (value.type == TRILHA_SQL_TIME) trilha_sqlite_timestamp(value.number, times[i]);
    if (trilha_sql_is_number(value.type))
      sqlite3_bind_int64(s, i + 1, value.number);
    else
      trilha_sqlite_bind(s, i + 1, value.type == TRILHA_SQL_TIME ? trilha_text_of(times[i]) : value.text);
  }
}

/* The log stores times as text, and an outbox as microseconds. */
static trilha_status read_cell(sqlite3_stmt *s, int column, trilha_sql_type kind, trilha_cell *cell,
                               trilha_error *err) {
  const int type = sqlite3_column_type(s, column);
  *cell = (trilha_cell){.is_null = type == SQLITE_NULL};
  if (cell->is_null) return TRILHA_OK;
  if (trilha_sql_is_number(kind) || type == SQLITE_INTEGER || type == SQLITE_FLOAT)
    cell->number = sqlite3_column_int64(s, column);
  if (!trilha_sql_is_number(kind) && (kind != TRILHA_SQL_TIME || type != SQLITE_INTEGER)) {
    cell->text = trilha_sqlite_borrow(s, column);
    if (cell->text.data == NULL) return trilha_error_no_memory(err);
  }
  if (kind != TRILHA_SQL_TIME) return TRILHA_OK;
  trilha_status status =
      type == SQLITE_INTEGER ? TRILHA_OK : trilha_sqlite_timestamp_read(cell->text, &cell->number, err);
  trilha_timestamp_format(trilha_timestamp_clamp(cell->number), cell->formatted);
  cell->text = trilha_text_of(cell->formatted);
  return status;
}

static trilha_status run_prepared(trilha_sqlite_connection *c, sqlite3_stmt *s, const trilha_statement_call *call,
                                  int64_t now_us, trilha_error *err) {
  char times[NOW_US][TRILHA_SQLITE_TIMESTAMP_SIZE];
  trilha_sqlite_moment moment;
  bind_values(s, call, times);
  if (sqlite3_bind_parameter_count(s) >= NOW_US) sqlite3_bind_int64(s, NOW_US, now_us);
  if (sqlite3_bind_parameter_count(s) >= BOOT_US) {
    trilha_sqlite_moment_now(&moment);
    trilha_sqlite_bind(s, BOOT_ID, trilha_text_of(moment.boot_id));
    sqlite3_bind_int64(s, BOOT_US, moment.boot_us);
  }
  const trilha_statement_layout *layout = trilha_statement_layout_of(call->statement);
  bool row = false;
  trilha_status status = trilha_sqlite_step(c, s, &row, err);
  while (status == TRILHA_OK && row) {
    trilha_cell cells[TRILHA_STATEMENT_FIELDS];
    for (int i = 0; status == TRILHA_OK && i < layout->row.count; i++)
      status = read_cell(s, i, layout->row.fields[i].type, &cells[i], err);
    if (status == TRILHA_OK) status = trilha_statement_visit_cells(call, cells, err);
    if (status == TRILHA_OK) status = trilha_sqlite_step(c, s, &row, err);
  }
  return status;
}

static trilha_status run_script(trilha_sqlite_connection *c, const char *sql, const trilha_statement_call *call,
                                trilha_error *err) {
  const int64_t now_us = trilha_clock_wall_us(); /* the same for all of its statements */
  trilha_status status = TRILHA_OK;
  while (status == TRILHA_OK && *sql != '\0') {
    sqlite3_stmt *s = NULL;
    const int rc = sqlite3_prepare_v2(c->db, sql, -1, &s, &sql);
    if (rc != SQLITE_OK) return trilha_sqlite_fail(c, rc, err, "preparing a statement");
    if (s != NULL) status = run_prepared(c, s, call, now_us, err);
    sqlite3_finalize(s);
  }
  return status;
}

static trilha_status run_kept(trilha_sqlite_connection *c, const char *sql, const trilha_statement_call *call,
                              trilha_error *err) {
  TRILHA_SQLITE_SCOPED *s = NULL;
  const trilha_status status = trilha_sqlite_outbox_kept(c, "", sql, &s, err);
  return status == TRILHA_OK ? run_prepared(c, s, call, trilha_clock_wall_us(), err) : status;
}

static trilha_status run_on_subjects(trilha_sqlite_connection *c, const trilha_statement_call *call,
                                     trilha_error *err) {
  const script *q = &SCRIPTS[call->statement];
  const char *const one[STEPS_MAX] = {q->sql};
  const char *const *steps = STEPS[call->statement][0] != NULL ? STEPS[call->statement] : one;
  /* Pages that a key leaves, by a split or an update, must not keep a copy of it. */
  const int rc = access_of(call) == TRILHA_READS
                     ? SQLITE_OK
                     : sqlite3_exec(c->db, trilha_sql_sqlite_subjects_secure_delete, NULL, NULL, NULL);
  trilha_status status = rc == SQLITE_OK ? TRILHA_OK : trilha_sqlite_fail(c, rc, err, "turning on secure_delete");
  for (size_t i = 0; status == TRILHA_OK && i < STEPS_MAX && steps[i] != NULL; i++)
    status = run_kept(c, steps[i], call, err);
  return status;
}

/* A trigger of an outbox may refuse a write with a code of its own. */
static trilha_status run_explained(trilha_sqlite_connection *c, const char *sql, const trilha_statement_call *call,
                                   trilha_error *err) {
  trilha_error own = {0};
  const bool is_frequent =
      call->statement == TRILHA_STATEMENT_delayed_next || call->statement == TRILHA_STATEMENT_transition;
  const trilha_status status = is_frequent ? run_kept(c, sql, call, &own) : run_script(c, sql, call, &own);
  return status == TRILHA_OK || own.status == TRILHA_OK ? status : trilha_sqlite_outbox_explain(c, &own, err);
}

static trilha_status run(trilha_sqlite_store *s, const char *sql, const trilha_statement_call *call,
                         trilha_error *err) {
  const script *q = &SCRIPTS[call->statement];
  const trilha_deadline deadline =
      call->deadline != NULL
          ? *call->deadline
          : trilha_deadline_in_ms(s->of_outbox || q->of_subjects ? s->lock_timeout_ms : TRILHA_STATEMENT_MS);
  trilha_sqlite_connection *c = NULL;
  trilha_status status = access_of(call) == TRILHA_READS ? trilha_sqlite_read_begin(s, deadline, &c, err)
                         : access_of(call) == TRILHA_WRITES_UNSYNCED
                             ? trilha_sqlite_write_begin_unsynced(s, deadline, &c, err)
                             : trilha_sqlite_write_begin(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  /* Defensive mode forbids writing the schema table, which is SQLite's documented way to remove a constraint. */
  if (access_of(call) == TRILHA_ALTERS) sqlite3_db_config(c->db, SQLITE_DBCONFIG_DEFENSIVE, 0, NULL);
  status = q->of_subjects ? run_on_subjects(c, call, err) : run_explained(c, sql, call, err);
  if (access_of(call) == TRILHA_ALTERS) sqlite3_db_config(c->db, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
  if (access_of(call) == TRILHA_READS) {
    trilha_sqlite_read_end(s, c);
    return status;
  }
  if (status == TRILHA_OK && call->audit != NULL) {
    char now[TRILHA_SQLITE_TIMESTAMP_SIZE];
    trilha_sqlite_timestamp(trilha_sqlite_now_us(), now);
    status = trilha_sqlite_audit_write(c, call->audit, now, err);
  }
  if (access_of(call) == TRILHA_ERASES) s->empty_wal = status == TRILHA_OK;
  return trilha_sqlite_write_end(s, status, err);
}

static trilha_status on_log(trilha_store *store, const trilha_statement_call *call, trilha_error *err) {
  if (SCRIPTS[call->statement].sql == NULL) return TRILHA_OK; /* it exists only on PostgreSQL */
  return run(trilha_sqlite_of(store), SCRIPTS[call->statement].sql, call, err);
}

static trilha_status on_outbox(trilha_outbox_store *store, const trilha_statement_call *call, trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  TRILHA_BUFFER_SCOPED sql;
  trilha_buffer_init(&sql, 0);
  trilha_outbox_sql(&sql, SCRIPTS[call->statement].sql, o->prefix);
  trilha_status status = trilha_buffer_check(&sql, err);
  if (status == TRILHA_OK) status = run(o->s, sql.data, call, err);
  if (status != TRILHA_CORRUPT || err == NULL || strcmp(err->code, "STORE_SCHEMA_DIFFERS") != 0 ||
      atomic_load(&store->version) != TRILHA_OUTBOX_OUTDATED)
    return status;
  trilha_error_clear(err); /* nobody altered the tables: a later migration adds the column */
  return trilha_migrations_outdated(store, err);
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

/* One step of cleaning: the scrub, or else the truncation of the WAL. Writers wait with it, so that the readers of
 * older snapshots run out. */
static trilha_status try_to_clean(trilha_sqlite_store *s, bool scrub, int wait_ms, bool *ret_done, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  bool copied = false;
  trilha_status status = trilha_sqlite_write_begin(s, trilha_deadline_in_ms(s->lock_timeout_ms), &c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_sqlite_copy_wal(s, wait_ms, &copied, err);
  if (status == TRILHA_OK && copied && scrub) {
    status = trilha_sqlite_scrub(s, err);
    *ret_done = true;
  } else if (status == TRILHA_OK && copied) {
    s->empty_wal = true;
    s->empty_wal_wait_ms = wait_ms;
    s->ret_wal_emptied = ret_done;
  }
  return trilha_sqlite_write_end(s, status, err);
}

/* An erasure's wait doubles with each try, and stays well below the five seconds after which most drivers give up. The
 * pause outlasts a sleep of SQLite's busy handler, so waiting writers get their turn. */
static trilha_status clean_files(trilha_store *log, trilha_outbox_store *outbox, bool scrub, trilha_error *err) {
  enum { TRIES = 8, WAIT_MS_MAX = 1600, PAUSE_MS = 150 };
  trilha_sqlite_store *s = log != NULL ? trilha_sqlite_of(log) : trilha_sqlite_outbox_of(outbox)->s;
  bool scrubbed = !scrub, emptied = false;
  for (int i = 0, wait_ms = TRILHA_SQLITE_RESTART_WAIT_MS; i < TRIES; i++) {
    trilha_status status = scrubbed ? TRILHA_OK : try_to_clean(s, true, wait_ms, &scrubbed, err);
    if (status == TRILHA_OK && scrubbed) status = try_to_clean(s, false, wait_ms, &emptied, err);
    if (status != TRILHA_OK || emptied) return status;
    trilha_clock_sleep_ms(PAUSE_MS);
    if (scrub && wait_ms < WAIT_MS_MAX) wait_ms *= 2;
  }
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_BUSY",
                          "another connection keeps a transaction open; end it, and run `trilha subject reapply`");
}

static trilha_database_address address(trilha_store *log, trilha_outbox_store *outbox) {
  const trilha_sqlite_store *s = log != NULL ? trilha_sqlite_of(log) : trilha_sqlite_outbox_of(outbox)->s;
  return (trilha_database_address){.name = trilha_text_of(s->path), .is_file = true};
}

const trilha_operator_operations trilha_sqlite_statements = {.on_log = on_log,
                                                             .on_outbox = on_outbox,
                                                             .events = events,
                                                             .clean_files = clean_files,
                                                             .address = address,
                                                             .switch_outbox = trilha_sqlite_outbox_switch};
