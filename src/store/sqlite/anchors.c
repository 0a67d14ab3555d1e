/* store/sqlite/anchors: notices a log that went back, repositions cursors, and records what a holder works on. */
#include "base/uuid.h"
#include "sqlite_colony.h"
#include "store/colony.h"
#include "store/sqlite/delivery.h"

/* --- the holder's writes ---------------------------------------------------------------------------------------- */

trilha_status trilha_sqlite_lease_continues(trilha_sqlite_connection *c, const trilha_lease *lease,
                                            int64_t sequence_number, const unsigned char event_id[16],
                                            trilha_error *err) {
  char id[TRILHA_UUID_TEXT_SIZE];
  sqlite3_stmt *s = NULL;
  int64_t continuous = 0;
  bool any = false;
  trilha_status status = trilha_sqlite_lease_check(c, lease, err);
  if (status == TRILHA_OK) status = trilha_sqlite_prepare(c, TRILHA_SQLITE_LEASE_IS_CONTINUOUS, &s, err);
  if (status != TRILHA_OK) return status;
  trilha_uuid_format(event_id, id);
  trilha_sqlite_bind(s, 1, lease->colonia);
  sqlite3_bind_int64(s, 2, lease->token);
  sqlite3_bind_int64(s, 3, lease->writes);
  sqlite3_bind_int64(s, 4, sequence_number);
  trilha_sqlite_bind(s, 5, trilha_text_of(id));
  status = trilha_sqlite_value(c, s, &continuous, &any, err);
  if (status != TRILHA_OK || continuous != 0) return status;
  return trilha_error_set(err, TRILHA_CONFLICT, "LEASE_LOST",
                          "the database lacks this event or an earlier write of this consumer; nothing was changed");
}

trilha_status trilha_sqlite_anchor_put(trilha_sqlite_connection *c, const trilha_lease *lease,
                                       const trilha_cursor *cursor, const char *now, trilha_error *err) {
  sqlite3_stmt *s = NULL;
  trilha_status status = trilha_sqlite_prepare(c, TRILHA_SQLITE_ANCHOR_PUT, &s, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(s, 1, lease->colonia);
  trilha_sqlite_bind(s, 2, cursor->tipo);
  sqlite3_bind_int64(s, 3, cursor->last_sequence);
  trilha_sqlite_bind(s, 4, trilha_text_of(now));
  sqlite3_bind_int64(s, 5, lease->token);
  sqlite3_bind_int64(s, 6, lease->writes + 1);
  return trilha_sqlite_execute(c, s, err);
}

trilha_status trilha_sqlite_anchor_count_failure(trilha_sqlite_connection *c, const trilha_lease *lease,
                                                 int64_t sequence_number, trilha_error *err) {
  sqlite3_stmt *s = NULL;
  trilha_status status = trilha_sqlite_prepare(c, TRILHA_SQLITE_ANCHOR_COUNT_FAILURE, &s, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(s, 1, lease->colonia);
  sqlite3_bind_int64(s, 2, lease->token);
  sqlite3_bind_int64(s, 3, lease->writes + 1);
  sqlite3_bind_int64(s, 4, sequence_number);
  return trilha_sqlite_execute(c, s, err);
}

/* --- checking cursors ------------------------------------------------------------------------------------------- */

trilha_status trilha_sqlite_cursors_check(trilha_sqlite_connection *c, trilha_text colonia, const char *schema,
                                          sqlite3_stmt **ret_statement, trilha_error *err) {
  sqlite3_stmt *exists = NULL;
  int64_t one = 0;
  bool has_table = false;
  trilha_status status =
      trilha_sqlite_prepare_colony(c, trilha_sql_sqlite_colony_offset_table_exists, schema, &exists, err);
  if (status == TRILHA_OK) status = trilha_sqlite_value(c, exists, &one, &has_table, err);
  sqlite3_finalize(exists);
  if (status != TRILHA_OK) return status;
  TRILHA_BUFFER_SCOPED sql;
  trilha_buffer_init(&sql, 0);
  trilha_buffer_add_format(
      &sql, "%s\n%s", has_table ? trilha_sql_sqlite_colony_offsets_present : trilha_sql_sqlite_colony_offsets_dropped,
      trilha_sql_sqlite_colony_offsets_check);
  status = trilha_buffer_check(&sql, err);
  if (status == TRILHA_OK) status = trilha_sqlite_prepare_colony(c, sql.data, schema, ret_statement, err);
  if (status == TRILHA_OK) trilha_sqlite_bind(*ret_statement, 1, colonia);
  return status;
}

static trilha_status fill_one(sqlite3_stmt *s, trilha_cursor *cursors, size_t count, trilha_error *err) {
  const bool fits = sqlite3_column_type(s, 3) == SQLITE_NULL;
  const char *tipo = (const char *)sqlite3_column_text(s, 0), *problem = (const char *)sqlite3_column_text(s, 3);
  if (tipo == NULL || (!fits && problem == NULL)) return trilha_error_no_memory(err);
  for (size_t i = 0; i < count; i++) {
    if (!trilha_text_is(cursors[i].tipo, tipo)) continue;
    cursors[i].last_sequence = sqlite3_column_int64(s, 1);
    cursors[i].problem = trilha_cursor_problem_of(trilha_text_of(problem));
    cursors[i].resume_after = sqlite3_column_int64(s, 4);
    cursors[i].present = cursors[i].problem != TRILHA_CURSOR_LOST;
  }
  return TRILHA_OK;
}

trilha_status trilha_sqlite_cursors_fill(trilha_sqlite_connection *c, trilha_text colonia, const char *schema,
                                         trilha_cursor *cursors, size_t count, trilha_error *err) {
  sqlite3_stmt *s = NULL;
  for (size_t i = 0; i < count; i++) cursors[i] = (trilha_cursor){.tipo = cursors[i].tipo};
  trilha_status status = trilha_sqlite_cursors_check(c, colonia, schema, &s, err);
  for (bool row = true; status == TRILHA_OK && row;) {
    status = trilha_sqlite_step(c, s, &row, err);
    if (status == TRILHA_OK && row) status = fill_one(s, cursors, count, err);
  }
  sqlite3_finalize(s);
  return status;
}

/* --- the log's end ---------------------------------------------------------------------------------------------- */

trilha_status trilha_sqlite_mark_verify(trilha_sqlite_connection *c, trilha_log_mark *mark, trilha_error *err) {
  char id[TRILHA_UUID_TEXT_SIZE];
  sqlite3_stmt *s = NULL;
  int64_t has_mark = 0;
  bool any = false;
  trilha_status status = trilha_sqlite_prepare(c, TRILHA_SQLITE_LOG_HAS_MARK, &s, err);
  if (status != TRILHA_OK) return status;
  trilha_uuid_format(mark->event_id, id);
  sqlite3_bind_int64(s, 1, mark->sequence_number);
  trilha_sqlite_bind(s, 2, trilha_text_of(id));
  status = trilha_sqlite_value(c, s, &has_mark, &any, err);
  if (status == TRILHA_OK && has_mark == 0) return trilha_log_rewound(mark, err);
  if (status == TRILHA_OK && mark->lease != NULL) status = trilha_sqlite_lease_check(c, mark->lease, err);
  if (status == TRILHA_OK) status = trilha_sqlite_prepare(c, TRILHA_SQLITE_EVENT_LAST, &s, err);
  if (status == TRILHA_OK) status = trilha_sqlite_step(c, s, &any, err);
  if (status != TRILHA_OK || !any) return status;
  const char *last_id = (const char *)sqlite3_column_text(s, 1);
  mark->sequence_number = sqlite3_column_int64(s, 0);
  if (last_id == NULL)
    status = trilha_error_no_memory(err);
  else if (!trilha_uuid_parse(trilha_text_of(last_id), mark->event_id))
    status = trilha_error_set(err, TRILHA_CORRUPT, "STORE_ROW_MALFORMED", "the newest event's id is not a UUID");
  sqlite3_reset(s);
  return status;
}

trilha_status trilha_sqlite_log_verify(trilha_store *store, trilha_log_mark *mark, trilha_deadline deadline,
                                       trilha_error *err) {
  trilha_sqlite_store *s = trilha_sqlite_of(store);
  trilha_sqlite_connection *c = NULL;
  trilha_status status = trilha_sqlite_read_begin(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_sqlite_mark_verify(c, mark, err);
  trilha_sqlite_read_end(s, c);
  return status;
}

/* --- repositioning ---------------------------------------------------------------------------------------------- */

static trilha_status void_token(trilha_sqlite_connection *c, trilha_text colonia, trilha_text tipo, trilha_error *err) {
  sqlite3_stmt *s = NULL;
  int64_t token = 0;
  trilha_status status = trilha_sqlite_fence(c, &token, err);
  if (status == TRILHA_OK) status = trilha_sqlite_prepare(c, TRILHA_SQLITE_LEASE_VOID, &s, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(s, 1, colonia);
  trilha_sqlite_bind(s, 2, tipo);
  sqlite3_bind_int64(s, 3, token);
  return trilha_sqlite_execute(c, s, err);
}

static trilha_status write_cursor(trilha_sqlite_connection *c, const char *schema, const trilha_cursor *cursor,
                                  const char *now, trilha_error *err) {
  sqlite3_stmt *table = NULL, *row = NULL;
  trilha_status status = trilha_sqlite_prepare_colony(c, trilha_sql_sqlite_colony_offset_table, schema, &table, err);
  if (status == TRILHA_OK) status = trilha_sqlite_execute(c, table, err);
  if (status == TRILHA_OK)
    status = trilha_sqlite_prepare_colony(c, trilha_sql_sqlite_colony_offset_set, schema, &row, err);
  if (status == TRILHA_OK) {
    trilha_sqlite_bind(row, 1, cursor->tipo);
    sqlite3_bind_int64(row, 2, cursor->last_sequence);
    trilha_sqlite_bind(row, 3, trilha_text_of(now));
    status = trilha_sqlite_execute(c, row, err);
  }
  sqlite3_finalize(table);
  sqlite3_finalize(row);
  return status;
}

/* Another colony may have the table that this name maps to. */
static trilha_status has_cursor(trilha_sqlite_connection *c, trilha_text colonia, const char *schema,
                                trilha_cursor *cursor, bool *ret_found, trilha_error *err) {
  sqlite3_stmt *s = NULL;
  int64_t ignored = 0;
  trilha_status status = trilha_sqlite_prepare(c, TRILHA_SQLITE_COLONY_SCHEMA_FIND, &s, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(s, 1, colonia);
  status = trilha_sqlite_value(c, s, &ignored, ret_found, err);
  if (status == TRILHA_OK && *ret_found) status = trilha_sqlite_cursors_fill(c, colonia, schema, cursor, 1, err);
  *ret_found = cursor->present || cursor->problem == TRILHA_CURSOR_LOST;
  return status;
}

trilha_status trilha_sqlite_forget_finished(trilha_sqlite_connection *c, trilha_text colonia, const char *schema,
                                            trilha_text tipo, trilha_error *err) {
  sqlite3_stmt *s = NULL;
  trilha_status status = trilha_sqlite_prepare_colony(c, trilha_sql_sqlite_colony_forget_progress, schema, &s, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(s, 1, colonia);
  trilha_sqlite_bind(s, 2, tipo);
  status = trilha_sqlite_execute(c, s, err);
  sqlite3_finalize(s);
  return status;
}

static trilha_status rewind_letters(trilha_sqlite_connection *c, trilha_text colonia, const char *schema,
                                    const trilha_cursor *cursor, trilha_error *err) {
  sqlite3_stmt *s = NULL;
  trilha_status status = trilha_sqlite_prepare_colony(c, trilha_sql_sqlite_colony_rewind_letters, schema, &s, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(s, 1, colonia);
  trilha_sqlite_bind(s, 2, cursor->tipo);
  sqlite3_bind_int64(s, 3, cursor->last_sequence);
  status = trilha_sqlite_execute(c, s, err);
  sqlite3_finalize(s);
  return status;
}

trilha_status trilha_sqlite_cursor_set(trilha_store *store, trilha_text colonia, const trilha_cursor *cursor,
                                       bool is_rewind, const trilha_audit_row *audit, trilha_deadline deadline,
                                       bool *ret_found, trilha_error *err) {
  trilha_sqlite_store *s = trilha_sqlite_of(store);
  trilha_sqlite_connection *c = NULL;
  char schema[TRILHA_COLONY_SCHEMA_SIZE];
  trilha_sqlite_moment m;
  const trilha_lease nobody = {.colonia = colonia};
  trilha_status status = trilha_colony_schema_name(colonia, schema, err);
  if (status == TRILHA_OK) status = trilha_sqlite_write_begin(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_moment_now(&m);
  trilha_cursor before = {.tipo = cursor->tipo};
  status = has_cursor(c, colonia, schema, &before, ret_found, err);
  if (status != TRILHA_OK || !*ret_found) return trilha_sqlite_write_end(s, status, err);
  const bool replays =
      is_rewind || (before.problem == TRILHA_CURSOR_FITS && cursor->last_sequence <= before.last_sequence);
  status = void_token(c, colonia, cursor->tipo, err);
  if (status == TRILHA_OK && replays) status = trilha_sqlite_forget_finished(c, colonia, schema, cursor->tipo, err);
  if (status == TRILHA_OK && is_rewind) status = rewind_letters(c, colonia, schema, cursor, err);
  if (status == TRILHA_OK) status = write_cursor(c, schema, cursor, m.now, err);
  if (status == TRILHA_OK) status = trilha_sqlite_anchor_put(c, &nobody, cursor, m.now, err);
  if (status == TRILHA_OK) status = trilha_sqlite_audit_write(c, audit, m.now, err);
  return trilha_sqlite_write_end(s, status, err);
}

/* --- what a holder works on ------------------------------------------------------------------------------------- */

/* ?1 colony, ?2 group, ?3 token. */
static trilha_status prepare_for(trilha_sqlite_connection *c, trilha_sqlite_query query, const trilha_lease *lease,
                                 sqlite3_stmt **ret_statement, trilha_error *err) {
  trilha_status status = trilha_sqlite_prepare(c, query, ret_statement, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(*ret_statement, 1, lease->colonia);
  trilha_sqlite_bind(*ret_statement, 2, lease->grupo);
  sqlite3_bind_int64(*ret_statement, 3, lease->token);
  return TRILHA_OK;
}

static trilha_status anchor_cursors(trilha_sqlite_connection *c, const trilha_lease *lease, trilha_error *err) {
  char schema[TRILHA_COLONY_SCHEMA_SIZE];
  sqlite3_stmt *s = NULL;
  trilha_status status = trilha_colony_schema_name(lease->colonia, schema, err);
  if (status == TRILHA_OK)
    status = trilha_sqlite_prepare_colony(c, trilha_sql_sqlite_colony_offsets_anchor, schema, &s, err);
  if (status == TRILHA_OK) {
    trilha_sqlite_bind(s, 1, lease->colonia);
    trilha_sqlite_bind(s, 2, lease->grupo);
    status = trilha_sqlite_execute(c, s, err);
  }
  sqlite3_finalize(s);
  return status;
}

trilha_status trilha_sqlite_lease_begin(trilha_store *store, const trilha_lease *lease, trilha_deadline deadline,
                                        trilha_lease_history *ret_history, trilha_error *err) {
  trilha_sqlite_store *s = trilha_sqlite_of(store);
  trilha_sqlite_connection *c = NULL;
  sqlite3_stmt *history = NULL, *begin = NULL;
  bool row = false;
  trilha_status status = trilha_sqlite_write_begin(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_sqlite_lease_check(c, lease, err);
  if (status == TRILHA_OK) status = prepare_for(c, TRILHA_SQLITE_LEASE_HISTORY, lease, &history, err);
  if (status == TRILHA_OK) status = trilha_sqlite_step(c, history, &row, err);
  if (status == TRILHA_OK) {
    *ret_history = (trilha_lease_history){sqlite3_column_int64(history, 0), sqlite3_column_int64(history, 1),
                                          sqlite3_column_int64(history, 2)};
    sqlite3_reset(history);
    status = prepare_for(c, TRILHA_SQLITE_LEASE_BEGIN, lease, &begin, err);
  }
  if (status == TRILHA_OK) status = trilha_sqlite_execute(c, begin, err);
  if (status == TRILHA_OK) status = anchor_cursors(c, lease, err);
  return trilha_sqlite_write_end(s, status, err);
}

trilha_status trilha_sqlite_lease_record_attempt(trilha_store *store, const trilha_lease *lease,
                                                 int64_t sequence_number, int64_t attempt, trilha_deadline deadline,
                                                 trilha_error *err) {
  trilha_sqlite_store *s = trilha_sqlite_of(store);
  trilha_sqlite_connection *c = NULL;
  sqlite3_stmt *update = NULL;
  trilha_status status = trilha_sqlite_write_begin(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_sqlite_lease_check(c, lease, err);
  if (status == TRILHA_OK) status = prepare_for(c, TRILHA_SQLITE_LEASE_RECORD_ATTEMPT, lease, &update, err);
  if (status == TRILHA_OK) {
    sqlite3_bind_int64(update, 4, sequence_number);
    sqlite3_bind_int64(update, 5, attempt);
    status = trilha_sqlite_execute(c, update, err);
  }
  return trilha_sqlite_write_end(s, status, err);
}
