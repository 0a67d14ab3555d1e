/* store/sqlite/archive: what the archive needs of SQLite beside its statements. */
#include "store/sqlite/archive.h"

#include "store/sqlite/sqlite_internal.h"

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

const trilha_archive_operations trilha_sqlite_archive = {.remove_rows_beside_publishers = REMOVE_ROWS, .watch = watch};
