/* store/sqlite/archive: what the archive needs of SQLite beside its statements. */
#include "store/sqlite/archive.h"

#include <fcntl.h>

#include "sqlite_archive_queries.h"
#include "store/sqlite/sqlite_internal.h"
#include "store/sqlite/vfs/vfs.h"

enum { REMOVE_ROWS = 8 }; /* they hold the write lock about as long as a publish does */

static void watch(trilha_store *store, trilha_archive_watch *watched) {
  trilha_sqlite_of(store)->archive_watch = watched;
}

trilha_status trilha_sqlite_observe_archive(trilha_sqlite_store *s, trilha_sqlite_connection *c, trilha_error *err) {
  sqlite3_stmt *statement = NULL;
  bool any = false;
  trilha_status status = trilha_sqlite_prepare(c, TRILHA_SQLITE_ARCHIVE_BOUNDARY, &statement, err);
  if (status == TRILHA_OK) status = trilha_sqlite_step(c, statement, &any, err);
  if (status == TRILHA_OK)
    trilha_archive_observe(s->archive_watch, any ? sqlite3_column_int64(statement, 0) : 0,
                           any ? sqlite3_column_int64(statement, 1) : 0);
  sqlite3_reset(statement);
  return status;
}

static int note_row(void *found, int count, char **values, char **names) {
  if (found != NULL) *(bool *)found = true;
  return 0;
}

/* Sets *found, which may be NULL, if the script returns a row. */
static trilha_status run_script(trilha_sqlite_connection *c, const char *sql, bool *found, trilha_error *err) {
  const int rc = sqlite3_exec(c->db, sql, note_row, found, NULL);
  return rc == SQLITE_OK ? TRILHA_OK : trilha_sqlite_fail(c, rc, err, "excluding older readers");
}

trilha_status trilha_sqlite_record_clearance(trilha_sqlite_connection *c, trilha_error *err) {
  const trilha_status status = run_script(c, trilha_sql_sqlite_archive_record_clearance, NULL, err);
  return status == TRILHA_OK ? run_script(c, trilha_sql_sqlite_archive_record_expiry_clearance, NULL, err) : status;
}

/* A release that must not have the database open. A connection in WAL mode holds its shared lock until it closes. */
typedef struct older {
  int lock_byte; /* which its shared lock covers, like any application's, and ours does not */
  const char *cleared, *clear;
  const char *release, *skipped;
} older;

static trilha_status require_only_ours(trilha_sqlite_connection *c, const older *o, trilha_error *err) {
  int lock = o->lock_byte;
  const int rc = sqlite3_file_control(c->db, "main", TRILHA_VFS_FCNTL_FOREIGN_LOCK, &lock);
  if (rc == SQLITE_OK && lock == F_UNLCK) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CONFLICT, "ARCHIVE_OLDER_PROGRAM",
                          "the database is open in a program that may be Trilha %s, which would skip %s; stop all "
                          "programs but this version of trilha, run `trilha init` once, and start them again",
                          o->release, o->skipped);
}

static trilha_status exclude(trilha_store *store, const older *o, trilha_deadline deadline, trilha_error *err) {
  trilha_sqlite_store *s = trilha_sqlite_of(store);
  trilha_sqlite_connection *c = NULL;
  bool cleared = false;
  trilha_status status = trilha_sqlite_write_begin(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  status = run_script(c, o->cleared, &cleared, err);
  if (status == TRILHA_OK && !cleared) status = require_only_ours(c, o, err);
  if (status == TRILHA_OK && !cleared) status = run_script(c, o->clear, &cleared, err);
  if (status == TRILHA_OK && !cleared) return trilha_sqlite_write_commit(s, err);
  trilha_sqlite_write_abort(s);
  return status;
}

static trilha_status exclude_older(trilha_store *store, trilha_deadline deadline, trilha_error *err) {
  const older first = {TRILHA_VFS_FOREIGN_BYTE, trilha_sql_sqlite_archive_clearance,
                       trilha_sql_sqlite_archive_record_clearance, "0.1.0", "archived events"};
  return exclude(store, &first, deadline, err);
}

static trilha_status exclude_key_readers(trilha_store *store, trilha_deadline deadline, trilha_error *err) {
  const older second = {TRILHA_VFS_OLDER_BYTE, trilha_sql_sqlite_archive_expiry_clearance,
                        trilha_sql_sqlite_archive_record_expiry_clearance, "0.2.0", "events whose ids have expired"};
  return exclude(store, &second, deadline, err);
}

const trilha_archive_operations trilha_sqlite_archive = {.remove_rows_beside_publishers = REMOVE_ROWS,
                                                         .watch = watch,
                                                         .exclude_older = exclude_older,
                                                         .exclude_key_readers = exclude_key_readers};
