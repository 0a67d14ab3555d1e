/* store/sqlite/outbox/purge: purges the inbox, a batch in each transaction. */
#include "store/sqlite/outbox/outbox.h"

/* How many are due, and between which times. limit 0: all. */
static trilha_status count_old(trilha_sqlite_connection *c, const char *prefix, int64_t older_us, int64_t limit,
                               trilha_purge_batch *batch, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *count = NULL;
  bool row = false;
  const char *query = limit == 0 ? trilha_sql_sqlite_outbox_inbox_old : trilha_sql_sqlite_outbox_inbox_old_batch;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, query, &count, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(count, 1, older_us);
  if (limit > 0) sqlite3_bind_int64(count, 2, limit);
  status = trilha_sqlite_step(c, count, &row, err);
  if (status != TRILHA_OK || !row) return status;
  batch->purged = sqlite3_column_int64(count, 0);
  batch->oldest_us = sqlite3_column_int64(count, 1);
  batch->newest_us = sqlite3_column_int64(count, 2);
  return TRILHA_OK;
}

static trilha_status delete_old(trilha_sqlite_connection *c, const char *prefix, const char *query, int64_t older_us,
                                int64_t limit, int *ret_changes, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *gone = NULL;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, query, &gone, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(gone, 1, older_us);
  sqlite3_bind_int64(gone, 2, limit);
  return trilha_sqlite_outbox_run(c, gone, ret_changes, err);
}

static trilha_status purge_inbox_in(trilha_sqlite_connection *c, const char *prefix, int64_t older_us,
                                    trilha_purge_batch *batch, trilha_error *err) {
  int rows = 0, repeats = 0;
  int64_t most = batch->rows_max;
  trilha_status status = count_old(c, prefix, older_us, most, batch, err);
  if (status == TRILHA_OK)
    status = delete_old(c, prefix, trilha_sql_sqlite_outbox_purge_inbox, older_us, most, &rows, err);
  if (status == TRILHA_OK)
    status = delete_old(c, prefix, trilha_sql_sqlite_outbox_purge_repeats, older_us, most, &repeats, err);
  batch->ended = rows < most && repeats < most;
  if (status != TRILHA_OK || rows == 0) return status;
  const trilha_sqlite_upkeep u = {.action = "trilha.inbox-message.purged",
                                  .subject = "inbox_message",
                                  .now_us = trilha_clock_wall_us(),
                                  .aged = true,
                                  .older_us = older_us,
                                  .rows = rows,
                                  .user = batch->user,
                                  .reason = batch->reason};
  return trilha_sqlite_outbox_note_upkeep(c, prefix, &u, err);
}

static trilha_status foretell_inbox(trilha_sqlite_outbox *o, int64_t older_us, trilha_purge_batch *batch,
                                    trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_status status = trilha_sqlite_read_begin(o->s, trilha_deadline_in_ms(o->s->lock_timeout_ms), &c, err);
  if (status != TRILHA_OK) return status;
  status = count_old(c, o->prefix, older_us, 0, batch, err);
  trilha_sqlite_read_end(o->s, c);
  batch->ended = true;
  return status;
}

trilha_status trilha_sqlite_outbox_purge_inbox(trilha_outbox_store *store, trilha_purge_batch *batch,
                                               trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  trilha_sqlite_connection *c = NULL;
  int64_t older_us = trilha_clock_wall_us() - batch->older_ms * 1000;
  batch->purged = 0;
  if (batch->dry_run) return foretell_inbox(o, older_us, batch, err);
  trilha_status status = trilha_sqlite_outbox_begin(o, &c, err);
  if (status != TRILHA_OK) return status;
  return trilha_sqlite_outbox_end(o, purge_inbox_in(c, o->prefix, older_us, batch, err), err);
}
