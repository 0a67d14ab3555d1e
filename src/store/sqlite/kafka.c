/* store/sqlite/kafka: positions, handled ids and set-aside records. */
#include "store/sqlite/kafka.h"

#include "base/uuid.h"
#include "sqlite_kafka_queries.h"
#include "store/sqlite/delivery.h"
#include "store/sqlite/outbox/outbox.h"

static trilha_status begin_writing(trilha_store *store, trilha_sqlite_connection **ret, trilha_error *err) {
  trilha_sqlite_store *s = trilha_sqlite_of(store);
  return trilha_sqlite_write_begin(s, trilha_deadline_in_ms(s->lock_timeout_ms), ret, err);
}

static trilha_status begin_reading(trilha_store *store, trilha_sqlite_connection **ret, trilha_error *err) {
  trilha_sqlite_store *s = trilha_sqlite_of(store);
  return trilha_sqlite_read_begin(s, trilha_deadline_in_ms(s->lock_timeout_ms), ret, err);
}

static trilha_status prepare(trilha_sqlite_connection *c, const char *sql, sqlite3_stmt **ret, trilha_error *err) {
  const int rc = sqlite3_prepare_v2(c->db, sql, -1, ret, NULL);
  return rc == SQLITE_OK ? TRILHA_OK : trilha_sqlite_fail(c, rc, err, "preparing a statement");
}

static trilha_status prepare_for(trilha_sqlite_connection *c, const char *sql, const trilha_kafka_partition *partition,
                                 sqlite3_stmt **ret, trilha_error *err) {
  const trilha_status status = prepare(c, sql, ret, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(*ret, 1, partition->colonia);
  trilha_sqlite_bind(*ret, 2, partition->grupo);
  trilha_sqlite_bind(*ret, 3, partition->topic);
  if (sqlite3_bind_parameter_count(*ret) >= 4) sqlite3_bind_int64(*ret, 4, partition->number);
  return TRILHA_OK;
}

static trilha_status lease_lost(trilha_error *err) {
  return trilha_error_set(err, TRILHA_CONFLICT, "LEASE_LOST",
                          "another member took the partition over or handled the event; roll back");
}

/* --- positions -------------------------------------------------------------------------------------------------- */

static trilha_status insert_seeds(trilha_sqlite_connection *c, const trilha_kafka_partition *topic,
                                  const int64_t *offsets, size_t count, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *find = NULL;
  TRILHA_SQLITE_SCOPED *insert = NULL;
  int64_t one = 0;
  bool any = false;
  trilha_status status = prepare_for(c, trilha_sql_sqlite_kafka_seeded, topic, &find, err);
  if (status == TRILHA_OK) status = trilha_sqlite_value(c, find, &one, &any, err);
  if (status == TRILHA_OK) status = prepare_for(c, trilha_sql_sqlite_kafka_seed, topic, &insert, err);
  for (size_t i = 0; status == TRILHA_OK && !any && i < count; i++) {
    sqlite3_bind_int64(insert, 4, (int64_t)i);
    sqlite3_bind_int64(insert, 5, offsets[i]);
    sqlite3_bind_int64(insert, 6, trilha_clock_wall_us());
    status = trilha_sqlite_execute(c, insert, err);
  }
  return status;
}

static trilha_status seed(trilha_store *store, const trilha_kafka_partition *topic, const int64_t *offsets,
                          size_t count, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  const trilha_status status = begin_writing(store, &c, err);
  if (status != TRILHA_OK) return status;
  return trilha_sqlite_write_end(trilha_sqlite_of(store), insert_seeds(c, topic, offsets, count, err), err);
}

static trilha_status read_position(trilha_sqlite_connection *c, const trilha_kafka_partition *partition,
                                   trilha_kafka_claimed *ret_found, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *find = NULL;
  bool row = false;
  *ret_found = (trilha_kafka_claimed){.next_offset = -1};
  trilha_status status = prepare_for(c, trilha_sql_sqlite_kafka_position, partition, &find, err);
  if (status == TRILHA_OK) status = trilha_sqlite_step(c, find, &row, err);
  if (status != TRILHA_OK || !row) return status;
  *ret_found = (trilha_kafka_claimed){.next_offset = sqlite3_column_int64(find, 0),
                                      .token = sqlite3_column_int64(find, 1),
                                      .unreleased = sqlite3_column_int(find, 2) != 0,
                                      .attempt = sqlite3_column_int64(find, 3),
                                      .in_kafka = sqlite3_column_int(find, 4) != 0};
  return TRILHA_OK;
}

static trilha_status put_token(trilha_sqlite_connection *c, const trilha_kafka_partition *partition, int64_t token,
                               trilha_text member, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *put = NULL;
  const trilha_status status = prepare_for(c, trilha_sql_sqlite_kafka_claim, partition, &put, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(put, 5, token);
  trilha_sqlite_bind(put, 6, member);
  sqlite3_bind_int64(put, 7, trilha_clock_wall_us());
  return trilha_sqlite_execute(c, put, err);
}

static trilha_status claim(trilha_store *store, const trilha_kafka_partition *partition, int64_t token,
                           trilha_text member, trilha_kafka_claimed *ret_claimed, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_writing(store, &c, err);
  if (status != TRILHA_OK) return status;
  status = read_position(c, partition, ret_claimed, err);
  if (status == TRILHA_OK) status = put_token(c, partition, token, member, err);
  return trilha_sqlite_write_end(trilha_sqlite_of(store), status, err);
}

static trilha_status apply_move(trilha_sqlite_connection *c, const trilha_kafka_move *move, bool strict,
                                trilha_error *err) {
  TRILHA_SQLITE_SCOPED *update = NULL;
  TRILHA_SQLITE_SCOPED *insert = NULL;
  const int64_t now_us = trilha_clock_wall_us();
  const int64_t numbers[] = {move->token,   move->next_offset, move->end_offset, move->record_us,
                             move->attempt, move->in_kafka,    move->release,    now_us};
  int changes = 0;
  trilha_status status = prepare_for(c, trilha_sql_sqlite_kafka_advance, &move->partition, &update, err);
  if (status != TRILHA_OK) return status;
  for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) sqlite3_bind_int64(update, 5 + (int)i, numbers[i]);
  status = trilha_sqlite_change(c, update, &changes, err);
  if (status == TRILHA_OK && changes == 0) return lease_lost(err);
  if (status == TRILHA_OK && move->handled_count > 0)
    status = prepare(c, trilha_sql_sqlite_kafka_handled, &insert, err);
  for (size_t i = 0; status == TRILHA_OK && i < move->handled_count; i++) {
    sqlite3_bind_blob(insert, 1, move->handled[i], sizeof move->handled[i], SQLITE_STATIC);
    trilha_sqlite_bind(insert, 2, move->partition.colonia);
    sqlite3_bind_int64(insert, 3, now_us);
    status = trilha_sqlite_change(c, insert, &changes, err);
    if (status == TRILHA_OK && strict && changes == 0) return lease_lost(err);
  }
  return status;
}

static trilha_status advance(trilha_store *store, const trilha_kafka_move *move, int64_t *ret_next_offset,
                             trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_kafka_claimed found = {.next_offset = move->next_offset, .token = move->token};
  trilha_status status = begin_writing(store, &c, err);
  if (status != TRILHA_OK) return status;
  status = move->next_offset < 0 ? read_position(c, &move->partition, &found, err) : apply_move(c, move, false, err);
  if (status == TRILHA_OK && found.token != move->token) status = lease_lost(err);
  if (status == TRILHA_OK && move->next_offset < 0) status = put_token(c, &move->partition, 0, (trilha_text){0}, err);
  status = trilha_sqlite_write_end(trilha_sqlite_of(store), status, err);
  if (status == TRILHA_OK) *ret_next_offset = found.next_offset;
  return status;
}

static trilha_status advance_in(trilha_store *store, void *connection, const trilha_kafka_move *move,
                                trilha_error *err) {
  trilha_sqlite_connection *part = NULL;
  trilha_status status = trilha_sqlite_part_begin(store, connection, &part, err);
  if (status == TRILHA_OK) status = apply_move(part, move, true, err);
  trilha_sqlite_part_end(part);
  return status;
}

static trilha_status raise_end(trilha_sqlite_connection *c, trilha_text topic, int64_t partition, int64_t end_offset,
                               trilha_error *err) {
  TRILHA_SQLITE_SCOPED *update = NULL;
  const trilha_status status = prepare(c, trilha_sql_sqlite_kafka_note_end, &update, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(update, 1, topic);
  sqlite3_bind_int64(update, 2, partition);
  sqlite3_bind_int64(update, 3, end_offset);
  sqlite3_bind_int64(update, 4, trilha_clock_wall_us());
  return trilha_sqlite_execute(c, update, err);
}

static trilha_status note_end(trilha_store *store, trilha_text topic, int64_t partition, int64_t end_offset,
                              trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  const trilha_status status = begin_writing(store, &c, err);
  if (status != TRILHA_OK) return status;
  return trilha_sqlite_write_end(trilha_sqlite_of(store), raise_end(c, topic, partition, end_offset, err), err);
}

static trilha_status visit_positions(trilha_sqlite_connection *c, trilha_text colonia,
                                     trilha_kafka_position_visit visit, void *user, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *list = NULL;
  trilha_sqlite_moment now;
  bool row = false;
  trilha_status status = prepare(c, trilha_sql_sqlite_kafka_positions, &list, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_moment_now(&now);
  trilha_sqlite_bind(list, 1, colonia);
  trilha_sqlite_bind(list, 2, trilha_text_of(now.boot_id));
  sqlite3_bind_int64(list, 3, now.boot_us);
  while (status == TRILHA_OK && (status = trilha_sqlite_step(c, list, &row, err)) == TRILHA_OK && row) {
    const trilha_kafka_position position = {
        .partition = {trilha_sqlite_borrow(list, 0), trilha_sqlite_borrow(list, 1), trilha_sqlite_borrow(list, 2),
                      sqlite3_column_int64(list, 3)},
        .next_offset = sqlite3_column_int64(list, 4),
        .end_offset = sqlite3_column_int64(list, 5),
        .behind_since_us = sqlite3_column_type(list, 6) == SQLITE_NULL ? INT64_MIN : sqlite3_column_int64(list, 6),
        .updated_at_us = trilha_timestamp_clamp(sqlite3_column_int64(list, 7)),
        .holder = trilha_sqlite_borrow(list, 8),
        .running = {sqlite3_column_int64(list, 9), sqlite3_column_int64(list, 10)}};
    status = visit(user, &position, err);
  }
  return status;
}

static trilha_status positions(trilha_store *store, trilha_text colonia, trilha_kafka_position_visit visit, void *user,
                               trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_reading(store, &c, err);
  if (status != TRILHA_OK) return status;
  status = visit_positions(c, colonia, visit, user, err);
  trilha_sqlite_read_end(trilha_sqlite_of(store), c);
  return status;
}

/* --- handled ids and set-aside records -------------------------------------------------------------------------- */

static trilha_status look_up(trilha_sqlite_connection *c, trilha_text colonia, const unsigned char (*ids)[16],
                             size_t count, bool *ret_seen, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *find = NULL;
  char text[TRILHA_UUID_TEXT_SIZE];
  trilha_status status = prepare(c, trilha_sql_sqlite_kafka_seen, &find, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    int64_t found = 0;
    bool any = false;
    trilha_uuid_format(ids[i], text);
    sqlite3_bind_blob(find, 1, ids[i], sizeof ids[i], SQLITE_STATIC);
    trilha_sqlite_bind(find, 2, colonia);
    trilha_sqlite_bind(find, 3, trilha_text_of(text));
    status = trilha_sqlite_value(c, find, &found, &any, err);
    ret_seen[i] = found != 0;
  }
  return status;
}

static trilha_status seen(trilha_store *store, trilha_text colonia, const unsigned char (*ids)[16], size_t count,
                          bool *ret_seen, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_reading(store, &c, err);
  if (status != TRILHA_OK) return status;
  status = look_up(c, colonia, ids, count, ret_seen, err);
  trilha_sqlite_read_end(trilha_sqlite_of(store), c);
  return status;
}

static trilha_status insert_set_aside(trilha_sqlite_connection *c, const trilha_kafka_set_aside *record,
                                      trilha_error *err) {
  TRILHA_SQLITE_SCOPED *insert = NULL;
  const trilha_status status = prepare(c, trilha_sql_sqlite_kafka_set_aside, &insert, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(insert, 1, record->colonia);
  trilha_sqlite_bind(insert, 2, record->topic);
  sqlite3_bind_int64(insert, 3, record->partition);
  sqlite3_bind_int64(insert, 4, record->offset);
  trilha_sqlite_bind(insert, 5, record->code);
  trilha_sqlite_bind(insert, 6, record->reason);
  sqlite3_bind_int64(insert, 7, trilha_clock_wall_us());
  return trilha_sqlite_execute(c, insert, err);
}

static trilha_status set_aside(trilha_store *store, const trilha_kafka_set_aside *record, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  const trilha_status status = begin_writing(store, &c, err);
  if (status != TRILHA_OK) return status;
  return trilha_sqlite_write_end(trilha_sqlite_of(store), insert_set_aside(c, record, err), err);
}

static trilha_status visit_set_aside(trilha_sqlite_connection *c, trilha_text colonia, int64_t limit,
                                     trilha_kafka_set_aside_visit visit, void *user, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *list = NULL;
  bool row = false;
  trilha_status status = prepare(c, trilha_sql_sqlite_kafka_set_aside_list, &list, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(list, 1, colonia);
  sqlite3_bind_int64(list, 2, limit);
  while (status == TRILHA_OK && (status = trilha_sqlite_step(c, list, &row, err)) == TRILHA_OK && row) {
    char at[TRILHA_TIMESTAMP_SIZE];
    const trilha_kafka_set_aside record = {.size = sizeof record,
                                           .colonia = trilha_sqlite_borrow(list, 0),
                                           .topic = trilha_sqlite_borrow(list, 1),
                                           .partition = sqlite3_column_int64(list, 2),
                                           .offset = sqlite3_column_int64(list, 3),
                                           .code = trilha_sqlite_borrow(list, 4),
                                           .reason = trilha_sqlite_borrow(list, 5),
                                           .at = trilha_sqlite_time_text(list, 6, at)};
    status = visit(user, &record);
  }
  return status;
}

static trilha_status set_aside_list(trilha_store *store, trilha_text colonia, int64_t limit,
                                    trilha_kafka_set_aside_visit visit, void *user, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_reading(store, &c, err);
  if (status != TRILHA_OK) return status;
  status = visit_set_aside(c, colonia, limit, visit, user, err);
  trilha_sqlite_read_end(trilha_sqlite_of(store), c);
  return status;
}

static trilha_status delete_older(trilha_sqlite_connection *c, const char *sql, trilha_text colonia, int64_t age_s,
                                  int64_t limit, int64_t *deleted, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *statement = NULL;
  int changes = 0;
  trilha_status status = prepare(c, sql, &statement, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(statement, 1, trilha_clock_wall_us() - age_s * 1000000);
  sqlite3_bind_int64(statement, 2, limit);
  if (colonia.data != NULL) trilha_sqlite_bind(statement, 3, colonia);
  status = trilha_sqlite_change(c, statement, &changes, err);
  *deleted += changes;
  return status;
}

static trilha_status purge(trilha_store *store, trilha_text colonia, int64_t inbox_s, int64_t set_aside_s,
                           int64_t limit, int64_t *ret_deleted, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_writing(store, &c, err);
  if (status != TRILHA_OK) return status;
  *ret_deleted = 0;
  status = delete_older(c, trilha_sql_sqlite_kafka_purge_inbox, colonia, inbox_s, limit, ret_deleted, err);
  if (status == TRILHA_OK)
    status = delete_older(c, trilha_sql_sqlite_kafka_purge_set_aside, (trilha_text){0}, set_aside_s, limit, ret_deleted,
                          err);
  return trilha_sqlite_write_end(trilha_sqlite_of(store), status, err);
}

const trilha_kafka_operations trilha_sqlite_kafka = {seed,      claim,          advance,  advance_in, seen,
                                                     set_aside, set_aside_list, note_end, purge,      positions};
