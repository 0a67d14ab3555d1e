/* store/sqlite/outbox/upkeep: the caller's duties, and the audit row of an action on the whole outbox. */
#include "store/sqlite/outbox/outbox.h"

/* --- what the caller may ----------------------------------------------------------------------------------------- */

static trilha_status tell_nothing(sqlite3_stmt *row, void *user) {
  return TRILHA_OK;
}

trilha_status trilha_sqlite_outbox_duties(trilha_outbox_store *store, trilha_outbox_duties *ret_duties,
                                          trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  trilha_sqlite_reading r = {.query = trilha_sql_sqlite_outbox_routes, .tell = tell_nothing};
  trilha_sqlite_connection *c = NULL;
  trilha_error own = {0};
  trilha_status status = trilha_sqlite_outbox_read(store, &r, err);
  if (status != TRILHA_OK) return status;
  status = trilha_sqlite_outbox_begin(o, &c, &own); /* whether the file can be written */
  if (status == TRILHA_OK) trilha_sqlite_write_abort(o->s);
  bool may = status == TRILHA_OK || own.status == TRILHA_TIMEOUT;
  *ret_duties = (trilha_outbox_duties){.enqueues = may, .relays = may, .consumes = may, .operates = may};
  return TRILHA_OK;
}

/* --- what was done to the outbox as a whole ---------------------------------------------------------------------- */

trilha_status trilha_sqlite_outbox_note_upkeep(trilha_sqlite_connection *c, const char *prefix,
                                               const trilha_sqlite_upkeep *u, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *insert = NULL;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_upkeep, &insert, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(insert, 1, u->now_us);
  trilha_sqlite_bind(insert, 2, trilha_text_of(u->action));
  trilha_sqlite_bind(insert, 3, trilha_text_of(u->subject));
  if (u->aged) sqlite3_bind_int64(insert, 4, u->older_us);
  if (u->rows >= 0) sqlite3_bind_int64(insert, 5, u->rows);
  trilha_sqlite_bind(insert, 6, u->user);
  trilha_sqlite_bind(insert, 7, u->reason);
  return trilha_sqlite_outbox_run_enqueue(c, insert, NULL, err);
}
