/* store/sqlite/archive: what the archive needs of SQLite beside its statements. */
#include "store/sqlite/archive.h"

#include <fcntl.h>

#include "sqlite_archive_queries.h"
#include "store/sqlite/sqlite_internal.h"
#include "store/sqlite/statements.h"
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

trilha_status trilha_sqlite_record_clearance(trilha_sqlite_connection *c, trilha_error *err) {
  return trilha_sqlite_run_script(c, trilha_sql_sqlite_archive_record_clearance, NULL, &(trilha_statement_call){0},
                                  err);
}

static trilha_status note_row(void *user, const trilha_cell *columns, trilha_error *err) {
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
  const trilha_statement_call clearance = {.visit = note_row, .user = &cleared};
  trilha_status status = trilha_sqlite_write_begin(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_sqlite_run_script(c, trilha_sql_sqlite_archive_clearance, NULL, &clearance, err);
  if (status == TRILHA_OK && !cleared) status = require_only_ours(c, err);
  if (status == TRILHA_OK && !cleared) status = trilha_sqlite_record_clearance(c, err);
  if (status == TRILHA_OK && !cleared) return trilha_sqlite_write_commit(s, err);
  trilha_sqlite_write_abort(s);
  return status;
}

const trilha_archive_operations trilha_sqlite_archive = {
    .remove_rows_beside_publishers = REMOVE_ROWS, .watch = watch, .exclude_older = exclude_older};
