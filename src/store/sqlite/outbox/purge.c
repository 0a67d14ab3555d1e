/* store/sqlite/outbox/purge: purges messages and the inbox, a batch in each transaction. */
#include <stdio.h>
#include <stdlib.h>

#include "base/uuid.h"
#include "store/sqlite/outbox/outbox.h"

/* --- purging messages -------------------------------------------------------------------------------------------- */

typedef struct purge_row {
  int64_t aggregate_id, sequence, created_us;
  char id[TRILHA_UUID_TEXT_SIZE];
  bool goes;
} purge_row;

typedef struct purge_page {
  purge_row *rows;
  int64_t count, room;
  const trilha_purge_batch *batch;
  int64_t older_us;
} purge_page;

static void bind_page(sqlite3_stmt *statement, const void *values) {
  const purge_page *page = values;
  sqlite3_bind_int64(statement, 1, page->batch->aggregate_id);
  sqlite3_bind_int64(statement, 2, page->batch->sequence);
  sqlite3_bind_int64(statement, 3, page->batch->rows_max);
  sqlite3_bind_int64(statement, 4, page->older_us);
}

static void keep_row(purge_page *page, sqlite3_stmt *row) {
  purge_row *kept = &page->rows[page->count++];
  trilha_text id = trilha_sqlite_borrow(row, 3);
  *kept = (purge_row){.aggregate_id = sqlite3_column_int64(row, 0),
                      .sequence = sqlite3_column_int64(row, 1),
                      .created_us = sqlite3_column_int64(row, 2),
                      .goes = sqlite3_column_int64(row, 4) != 0};
  size_t size = id.size < sizeof kept->id ? id.size : sizeof kept->id - 1;
  if (size > 0) memcpy(kept->id, id.data, size);
}

/* In a transaction of the caller's: what is read is what is purged. */
static trilha_status read_page(trilha_sqlite_connection *c, const char *prefix, purge_page *page, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *read = NULL;
  bool row = false;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_purge_page, &read, err);
  if (status != TRILHA_OK) return status;
  bind_page(read, page);
  status = trilha_sqlite_step(c, read, &row, err);
  while (status == TRILHA_OK && row && page->count < page->room) {
    keep_row(page, read);
    status = trilha_sqlite_step(c, read, &row, err);
  }
  return status;
}

typedef struct purge_statements {
  sqlite3_stmt *mark, *content, *message, *runs;
} purge_statements;

static trilha_status run_again(trilha_sqlite_connection *c, sqlite3_stmt *statement, trilha_error *err) {
  trilha_status status = trilha_sqlite_execute(c, statement, err);
  sqlite3_reset(statement);
  return status;
}

static trilha_status purge_one(trilha_sqlite_connection *c, const purge_statements *s, const purge_row *row,
                               trilha_error *err) {
  sqlite3_stmt *const by_place[] = {s->mark, s->message, s->runs};
  for (size_t i = 0; i < sizeof by_place / sizeof by_place[0]; i++) {
    sqlite3_bind_int64(by_place[i], 1, row->aggregate_id);
    sqlite3_bind_int64(by_place[i], 2, row->sequence);
  }
  trilha_sqlite_bind(s->content, 1, trilha_text_of(row->id));
  trilha_status status = run_again(c, s->mark, err); /* it reads the message that goes */
  if (status == TRILHA_OK) status = run_again(c, s->content, err);
  if (status == TRILHA_OK) status = run_again(c, s->message, err);
  return status == TRILHA_OK ? run_again(c, s->runs, err) : status;
}

static trilha_status purge_rows(trilha_sqlite_connection *c, const char *prefix, const purge_page *page,
                                trilha_error *err) {
  TRILHA_SQLITE_SCOPED *mark = NULL, *content = NULL, *message = NULL, *runs = NULL;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_purge_mark, &mark, err);
  if (status == TRILHA_OK)
    status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_purge_content, &content, err);
  if (status == TRILHA_OK)
    status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_purge_message, &message, err);
  if (status == TRILHA_OK)
    status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_purge_runs, &runs, err);
  const purge_statements s = {mark, content, message, runs};
  for (int64_t i = 0; status == TRILHA_OK && i < page->count; i++)
    if (page->rows[i].goes) status = purge_one(c, &s, &page->rows[i], err);
  return status;
}

/* Of an aggregate that keeps a message the rest is passed over. */
static void tell_page(const purge_page *page, trilha_purge_batch *batch) {
  batch->ended = page->count < batch->rows_max;
  if (page->count == 0) return;
  const purge_row *last = &page->rows[page->count - 1];
  batch->aggregate_id = last->aggregate_id;
  batch->sequence = last->goes ? last->sequence : INT64_MAX;
  for (int64_t i = 0; i < page->count; i++) {
    const purge_row *row = &page->rows[i];
    if (!row->goes) continue;
    if (batch->purged == 0 || row->created_us < batch->oldest_us) batch->oldest_us = row->created_us;
    if (batch->purged == 0 || row->created_us > batch->newest_us) batch->newest_us = row->created_us;
    batch->purged++;
  }
}

static trilha_status purge_in(trilha_sqlite_connection *c, const char *prefix, purge_page *page,
                              trilha_purge_batch *batch, trilha_error *err) {
  trilha_status status = read_page(c, prefix, page, err);
  if (status != TRILHA_OK) return status;
  trilha_purge_batch told = *batch;
  tell_page(page, &told);
  if (!batch->dry_run && told.purged > 0) {
    const trilha_sqlite_upkeep u = {.action = "trilha.outbox-message.purged",
                                    .subject = "outbox_message",
                                    .now_us = trilha_clock_wall_us(),
                                    .aged = true,
                                    .older_us = page->older_us,
                                    .rows = told.purged,
                                    .user = batch->user,
                                    .reason = batch->reason};
    status = purge_rows(c, prefix, page, err);
    if (status == TRILHA_OK) status = trilha_sqlite_outbox_note_upkeep(c, prefix, &u, err);
  }
  if (status == TRILHA_OK) *batch = told;
  return status;
}

trilha_status trilha_sqlite_outbox_purge_messages(trilha_outbox_store *store, trilha_purge_batch *batch,
                                                  trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  trilha_sqlite_connection *c = NULL;
  batch->purged = 0;
  purge_page page = {.rows = calloc((size_t)batch->rows_max, sizeof *page.rows),
                     .room = batch->rows_max,
                     .batch = batch,
                     .older_us = trilha_clock_wall_us() - batch->older_ms * 1000};
  if (page.rows == NULL) return trilha_error_no_memory(err);
  trilha_status status = TRILHA_OK;
  if (batch->dry_run) {
    status = trilha_sqlite_read_begin(o->s, trilha_deadline_in_ms(o->s->lock_timeout_ms), &c, err);
    if (status == TRILHA_OK) status = purge_in(c, o->prefix, &page, batch, err);
    if (c != NULL) trilha_sqlite_read_end(o->s, c);
  } else {
    status = trilha_sqlite_outbox_begin(o, &c, err);
    if (status == TRILHA_OK) status = trilha_sqlite_outbox_end(o, purge_in(c, o->prefix, &page, batch, err), err);
  }
  free(page.rows);
  return status;
}

/* --- purging the inbox ------------------------------------------------------------------------------------------- */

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
