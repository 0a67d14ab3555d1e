/* store/sqlite/archive: runs the scripts of queries/archive.sql. */
#include "store/sqlite/archive.h"

#include <fcntl.h>

#include "base/assert.h"
#include "sqlite_archive_queries.h"
#include "store/sqlite/sqlite_internal.h"
#include "store/sqlite/vfs/vfs.h"

enum { REMOVE_ROWS = 8 }; /* they hold the write lock about as long as a publish does */

static void watch(trilha_store *store, trilha_archive_watch *watched) {
  trilha_sqlite_of(store)->archive_watch = watched;
}

trilha_status trilha_sqlite_observe_archive(trilha_sqlite_store *s, trilha_sqlite_connection *c, trilha_error *err) {
  sqlite3_stmt *statement = NULL;
  int64_t boundary = 0;
  bool any = false;
  trilha_status status = trilha_sqlite_prepare(c, TRILHA_SQLITE_ARCHIVE_BOUNDARY, &statement, err);
  if (status == TRILHA_OK) status = trilha_sqlite_value(c, statement, &boundary, &any, err);
  if (status == TRILHA_OK) trilha_archive_observe(s->archive_watch, boundary);
  return status;
}

static trilha_status visit_row(sqlite3_stmt *s, const trilha_archive_statement *statement, trilha_error *err) {
  trilha_archive_value columns[TRILHA_ARCHIVE_COLUMNS_MAX] = {0};
  TRILHA_ASSERT(sqlite3_column_count(s) <= TRILHA_ARCHIVE_COLUMNS_MAX);
  for (int i = 0; i < sqlite3_column_count(s); i++) {
    if (sqlite3_column_type(s, i) != SQLITE_TEXT) {
      columns[i].number = sqlite3_column_int64(s, i);
      continue;
    }
    columns[i].text.data = (const char *)sqlite3_column_text(s, i);
    columns[i].text.size = (size_t)sqlite3_column_bytes(s, i);
    if (columns[i].text.data == NULL) return trilha_error_no_memory(err);
  }
  return statement->visit(statement->user, columns, err);
}

static trilha_status run_one(trilha_sqlite_connection *c, sqlite3_stmt *s, const trilha_archive_statement *statement,
                             trilha_error *err) {
  for (int i = 0; i < sqlite3_bind_parameter_count(s) && (size_t)i < statement->parameter_count; i++) {
    if (statement->parameters[i].is_text)
      trilha_sqlite_bind(s, i + 1, statement->parameters[i].text);
    else
      sqlite3_bind_int64(s, i + 1, statement->parameters[i].number);
  }
  trilha_status status = TRILHA_OK;
  for (bool row = true; status == TRILHA_OK && row;) {
    status = trilha_sqlite_step(c, s, &row, err);
    if (status == TRILHA_OK && row && statement->visit != NULL) status = visit_row(s, statement, err);
  }
  return status;
}

static trilha_status run_script(trilha_sqlite_connection *c, const trilha_archive_statement *statement,
                                trilha_error *err) {
  const char *sql = trilha_archive_statement_text(trilha_sql_sqlite_archive_queries,
                                                  TRILHA_SQL_SQLITE_ARCHIVE_QUERY_COUNT, statement->name);
  TRILHA_ASSERT(sql != NULL);
  trilha_status status = TRILHA_OK;
  while (status == TRILHA_OK && *sql != '\0') {
    sqlite3_stmt *s = NULL;
    int rc = sqlite3_prepare_v2(c->db, sql, -1, &s, &sql);
    if (rc != SQLITE_OK) return trilha_sqlite_fail(c, rc, err, "preparing a statement");
    if (s != NULL) status = run_one(c, s, statement, err);
    sqlite3_finalize(s);
  }
  return status;
}

static trilha_status run(trilha_store *store, const trilha_archive_statement *statement, trilha_deadline deadline,
                         trilha_error *err) {
  trilha_sqlite_store *s = trilha_sqlite_of(store);
  trilha_sqlite_connection *c = NULL;
  const bool reads = statement->access == TRILHA_ARCHIVE_READ, alters = statement->access == TRILHA_ARCHIVE_ALTER;
  trilha_status status = reads ? trilha_sqlite_read_begin(s, deadline, &c, err)
                         : statement->access == TRILHA_ARCHIVE_WRITE_UNSYNCED
                             ? trilha_sqlite_write_begin_unsynced(s, deadline, &c, err)
                             : trilha_sqlite_write_begin(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  /* Defensive mode forbids writing the schema table, which is SQLite's documented way to remove a constraint. */
  if (alters) sqlite3_db_config(c->db, SQLITE_DBCONFIG_DEFENSIVE, 0, NULL);
  status = run_script(c, statement, err);
  if (alters) sqlite3_db_config(c->db, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
  if (reads)
    trilha_sqlite_read_end(s, c);
  else if (status == TRILHA_OK)
    status = trilha_sqlite_write_commit(s, err);
  else
    trilha_sqlite_write_abort(s);
  return status;
}

trilha_status trilha_sqlite_record_clearance(trilha_sqlite_connection *c, trilha_error *err) {
  return run_script(c, &(trilha_archive_statement){.name = "record_clearance"}, err);
}

static trilha_status note_row(void *user, const trilha_archive_value *columns, trilha_error *err) {
  (void)columns;
  (void)err;
  *(bool *)user = true;
  return TRILHA_OK;
}

/* A connection in WAL mode holds its shared lock until it closes. That of release 0.1.0 looks like any application's.
 */
static trilha_status require_only_ours(trilha_sqlite_connection *c, trilha_error *err) {
  int type = -1;
  const int rc = sqlite3_file_control(c->db, "main", TRILHA_VFS_FCNTL_FOREIGN_LOCK, &type);
  if (rc == SQLITE_OK && type == F_UNLCK) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CONFLICT, "ARCHIVE_OLDER_PROGRAM",
                          "the database is open in a program that may be Trilha 0.1.0, which would skip archived "
                          "events; stop all programs but this version of trilha, run `trilha init` once, and start "
                          "them again");
}

static trilha_status exclude_older(trilha_store *store, trilha_deadline deadline, trilha_error *err) {
  trilha_sqlite_store *s = trilha_sqlite_of(store);
  trilha_sqlite_connection *c = NULL;
  bool cleared = false;
  const trilha_archive_statement clearance = {"clearance", .visit = note_row, .user = &cleared};
  trilha_status status = trilha_sqlite_write_begin(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  status = run_script(c, &clearance, err);
  if (status == TRILHA_OK && !cleared) status = require_only_ours(c, err);
  if (status == TRILHA_OK && !cleared) status = trilha_sqlite_record_clearance(c, err);
  if (status == TRILHA_OK && !cleared) return trilha_sqlite_write_commit(s, err);
  trilha_sqlite_write_abort(s);
  return status;
}

const trilha_archive_operations trilha_sqlite_archive = {
    .remove_rows_beside_publishers = REMOVE_ROWS, .watch = watch, .run = run, .exclude_older = exclude_older};
