/* store/sqlite/handle: what holds for any handle, ours or a caller's: it is of this SQLite, and it keeps the statements
 * that run for each message (docs/adr/0032-statements-stay-with-the-handle.md). */
#include <string.h>

#include "store/sqlite/outbox/outbox.h"
#include "store/sqlite/safety.h"

static bool begins_with_vfs_of_ours(sqlite3 *db) {
  const sqlite3_vfs *first;
  memcpy(&first, db, sizeof first); /* the copy keeps the compiler from asking what a sqlite3 is */
  for (const sqlite3_vfs *vfs = sqlite3_vfs_find(NULL); vfs != NULL; vfs = vfs->pNext)
    if (vfs == first) return true;
  return false;
}

/* A handle of another copy of SQLite must not be given to a single function of this one: it has other locks and maybe
 * another shape. Every SQLite 3 keeps the file layer that a handle uses in its first word, and each copy has a list of
 * its own. Whether that still holds is found out with a handle that is ours for sure; where it does not, nothing is
 * refused. */
static bool is_foreign(sqlite3 *db) {
  sqlite3 *sure = NULL;
  if (begins_with_vfs_of_ours(db)) return false;
  bool can_tell = sqlite3_open_v2(":memory:", &sure, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, NULL) == SQLITE_OK &&
                  begins_with_vfs_of_ours(sure);
  sqlite3_close(sure);
  return can_tell;
}

trilha_status trilha_sqlite_check_version(trilha_error *err) {
  enum { OLDEST_SUPPORTED = 3037000 }; /* as in meson.build */
  if (sqlite3_libversion_number() >= OLDEST_SUPPORTED) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNSUPPORTED, "STORE_SQLITE_BUILD",
                          "Trilha needs SQLite 3.37.0 or newer, but this process loaded %s; upgrade libsqlite3",
                          sqlite3_libversion());
}

/* Fixed in 3.51.3, and in the maintenance releases 3.50.7 and 3.44.6. */
const char *trilha_sqlite_unfixed_version(void) {
  int version = sqlite3_libversion_number();
  bool fixed =
      version >= 3051003 || (version >= 3050007 && version < 3051000) || (version >= 3044006 && version < 3045000);
  return fixed ? NULL : sqlite3_libversion();
}

trilha_status trilha_sqlite_check_handle(sqlite3 *db, trilha_error *err) {
  if (!is_foreign(db)) return trilha_sqlite_check_version(err);
  return trilha_error_set(err, TRILHA_USAGE, "HANDLE_FOREIGN",
                          "the connection belongs to another copy of SQLite than the one Trilha is linked to, such as "
                          "a language's bundled one: use the SQL API on it instead");
}

/* --- the keeper: a virtual table, since sqlite3_close() disconnects those before it looks for statements -----------
 */

static const char KEPT_MARK[] = "/* kept by trilha */ ";

typedef struct keeper {
  sqlite3_vtab table; /* first */
  sqlite3 *db;
} keeper;

bool trilha_sqlite_is_kept(sqlite3_stmt *statement) {
  const char *sql = sqlite3_sql(statement);
  return sql != NULL && strncmp(sql, KEPT_MARK, sizeof KEPT_MARK - 1) == 0;
}

static int connect_keeper(sqlite3 *db, void *user, int count, const char *const *words, sqlite3_vtab **ret_table,
                          char **ret_error) {
  int rc = sqlite3_declare_vtab(db, trilha_sql_sqlite_outbox_keeper_shape);
  if (rc != SQLITE_OK) return rc;
  keeper *k = sqlite3_malloc(sizeof *k);
  if (k == NULL) return SQLITE_NOMEM;
  *k = (keeper){.db = db};
  *ret_table = &k->table;
  return SQLITE_OK;
}

/* One at a time from the beginning: a statement may take those of a virtual table with it. */
static int disconnect_keeper(sqlite3_vtab *table) {
  sqlite3 *db = ((keeper *)(void *)table)->db;
  for (sqlite3_stmt *at = sqlite3_next_stmt(db, NULL); at != NULL; at = sqlite3_next_stmt(db, at)) {
    if (!trilha_sqlite_is_kept(at) || sqlite3_stmt_busy(at)) continue;
    sqlite3_finalize(at);
    at = NULL;
  }
  sqlite3_free(table);
  return SQLITE_OK;
}

static int plan_anyhow(sqlite3_vtab *table, sqlite3_index_info *plan) {
  return SQLITE_OK;
}

static int refuse_reading(sqlite3_vtab *table, sqlite3_vtab_cursor **ret_cursor) {
  return SQLITE_PERM;
}

static bool compiles(sqlite3 *db, const char *sql) {
  TRILHA_SQLITE_SCOPED *statement = NULL;
  return sqlite3_prepare_v2(db, sql, -1, &statement, NULL) == SQLITE_OK;
}

/* False: the caller's authorizer forbids it, or memory does. A module is never replaced, which would abort the caller's
 * statements that are under way. */
static bool engage_keeper(sqlite3 *db) {
  static const sqlite3_module module = {
      .xConnect = connect_keeper, .xDisconnect = disconnect_keeper, .xBestIndex = plan_anyhow, .xOpen = refuse_reading};
  if (compiles(db, trilha_sql_sqlite_outbox_keeper_connect)) return true;
  return strstr(sqlite3_errmsg(db), "no such table") != NULL &&
         sqlite3_create_module(db, "trilha_statements", &module, NULL) == SQLITE_OK &&
         compiles(db, trilha_sql_sqlite_outbox_keeper_connect);
}

/* --- kept statements ---------------------------------------------------------------------------------------------- */

/* By its text in the handle's own list: no pointer of ours dangles when a caller finalizes all that it finds there. */
static sqlite3_stmt *find_kept(sqlite3 *db, const char *sql) {
  sqlite3_mutex_enter(sqlite3_db_mutex(db));
  compiles(db, ""); /* a keeper whose module was dropped leaves at the next compilation: now, not under a statement */
  sqlite3_stmt *at = sqlite3_next_stmt(db, NULL);
  while (at != NULL && (sqlite3_sql(at) == NULL || strcmp(sqlite3_sql(at), sql) != 0 || sqlite3_stmt_busy(at)))
    at = sqlite3_next_stmt(db, at);
  sqlite3_mutex_leave(sqlite3_db_mutex(db));
  return at;
}

trilha_status trilha_sqlite_outbox_kept(trilha_sqlite_connection *c, const char *prefix, const char *query,
                                        sqlite3_stmt **ret_statement, trilha_error *err) {
  TRILHA_BUFFER_SCOPED sql;
  trilha_buffer_init(&sql, 0);
  trilha_buffer_add_string(&sql, KEPT_MARK);
  trilha_outbox_sql(&sql, query, prefix);
  trilha_status status = trilha_buffer_check(&sql, err);
  if (status != TRILHA_OK) return status;
  *ret_statement = find_kept(c->db, sql.data);
  if (*ret_statement != NULL) return TRILHA_OK;
  return trilha_sqlite_outbox_prepare(c, prefix, engage_keeper(c->db) ? sql.data : query, ret_statement, err);
}

/* SQLITE_ERROR: it no longer compiles; the next one that is made tells why. */
void trilha_sqlite_release(sqlite3_stmt **statement) {
  if (*statement != NULL && trilha_sqlite_is_kept(*statement) && sqlite3_reset(*statement) != SQLITE_ERROR)
    sqlite3_clear_bindings(*statement);
  else
    sqlite3_finalize(*statement);
}
