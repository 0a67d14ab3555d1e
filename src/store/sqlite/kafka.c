/* store/sqlite/kafka: positions, handled ids and set-aside records. */
#include "store/sqlite/kafka.h"

#include "base/uuid.h"
#include "sqlite_kafka_queries.h"
#include "store/restore.h"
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
  if (sqlite3_bind_parameter_count(*ret) >= 3) trilha_sqlite_bind(*ret, 3, partition->topic);
  if (sqlite3_bind_parameter_count(*ret) >= 4) sqlite3_bind_int64(*ret, 4, partition->number);
  return TRILHA_OK;
}

static trilha_status lease_lost(trilha_error *err) {
  return trilha_error_set(
      err, TRILHA_CONFLICT, "LEASE_LOST",
      "another member took the partition over or handled the event, or the position was moved; roll back");
}

/* --- positions -------------------------------------------------------------------------------------------------- */

/* Binds the numbers from the parameter `first` on. */
static void bind_numbers(sqlite3_stmt *statement, int first, const int64_t *numbers, size_t count) {
  for (size_t i = 0; i < count; i++) sqlite3_bind_int64(statement, first + (int)i, numbers[i]);
}

static trilha_status execute_for(trilha_sqlite_connection *c, const char *sql, const trilha_kafka_partition *partition,
                                 trilha_text fifth, trilha_text sixth, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *statement = NULL;
  const trilha_status status = prepare_for(c, sql, partition, &statement, err);
  if (status != TRILHA_OK) return status;
  if (fifth.data != NULL) trilha_sqlite_bind(statement, 5, fifth);
  if (sixth.data != NULL) trilha_sqlite_bind(statement, 6, sixth);
  return trilha_sqlite_execute(c, statement, err);
}

/* 0 if there is no row. */
static trilha_status value_for(trilha_sqlite_connection *c, const char *sql, const trilha_kafka_partition *partition,
                               trilha_text type, int64_t *ret_value, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *find = NULL;
  bool any = false;
  trilha_status status = prepare_for(c, sql, partition, &find, err);
  if (status == TRILHA_OK && type.data != NULL) trilha_sqlite_bind(find, 5, type);
  if (status == TRILHA_OK) status = trilha_sqlite_value(c, find, ret_value, &any, err);
  if (!any) *ret_value = 0;
  return status;
}

static trilha_status put_type(trilha_sqlite_connection *c, const trilha_kafka_partition *partition, trilha_text type,
                              int64_t offset, bool active, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *put = NULL;
  const trilha_status status = prepare_for(c, trilha_sql_sqlite_kafka_put_type, partition, &put, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(put, 5, type);
  bind_numbers(put, 6, (const int64_t[]){offset, active}, 2);
  return trilha_sqlite_execute(c, put, err);
}

static trilha_status seed_type(trilha_sqlite_connection *c, const trilha_kafka_seeds *seeds, trilha_text type,
                               bool fresh, trilha_error *err) {
  trilha_kafka_partition partition = seeds->topic;
  const int64_t *offsets = fresh ? seeds->group_offsets : seeds->type_offsets;
  int64_t known = 0;
  trilha_status status = value_for(c, trilha_sql_sqlite_kafka_has_type, &partition, type, &known, err);
  for (; status == TRILHA_OK && known == 0 && (size_t)partition.number < seeds->partitions; partition.number++)
    status = put_type(c, &partition, type, offsets[partition.number], fresh, err);
  return status;
}

static trilha_status insert_seeds(trilha_sqlite_connection *c, const trilha_kafka_seeds *seeds, bool *ret_fresh,
                                  trilha_error *err) {
  enum { NOTHING, WITHOUT_TYPES };
  TRILHA_SQLITE_SCOPED *insert = NULL;
  const trilha_kafka_partition *topic = &seeds->topic;
  const trilha_text none = {0};
  int64_t has = 0;
  trilha_status status = value_for(c, trilha_sql_sqlite_kafka_seeded, topic, none, &has, err);
  *ret_fresh = has == NOTHING;
  if (status == TRILHA_OK) status = execute_for(c, trilha_sql_sqlite_kafka_seed_colony, topic, none, none, err);
  if (status == TRILHA_OK && *ret_fresh)
    status = execute_for(c, trilha_sql_sqlite_kafka_forget_types, topic, none, none, err);
  for (size_t i = 0; status == TRILHA_OK && has == WITHOUT_TYPES && i < seeds->types.count; i++)
    status = execute_for(c, trilha_sql_sqlite_kafka_seed_earlier_types, topic, seeds->group_mark, seeds->types.names[i],
                         err);
  if (status == TRILHA_OK) status = prepare_for(c, trilha_sql_sqlite_kafka_seed, topic, &insert, err);
  for (size_t i = 0; status == TRILHA_OK && i < seeds->partitions; i++) {
    bind_numbers(insert, 4,
                 (const int64_t[]){(int64_t)i, *ret_fresh ? seeds->group_offsets[i] : 0, trilha_clock_wall_us()}, 3);
    status = trilha_sqlite_execute(c, insert, err);
  }
  for (size_t i = 0; status == TRILHA_OK && i < seeds->types.count; i++)
    status = seed_type(c, seeds, seeds->types.names[i], *ret_fresh, err);
  return status;
}

static trilha_status seed(trilha_store *store, const trilha_kafka_seeds *seeds, bool *ret_fresh, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  const trilha_status status = begin_writing(store, &c, err);
  if (status != TRILHA_OK) return status;
  return trilha_sqlite_write_end(trilha_sqlite_of(store), insert_seeds(c, seeds, ret_fresh, err), err);
}

static trilha_status read_position(trilha_sqlite_connection *c, const trilha_kafka_partition *partition,
                                   trilha_kafka_state *ret_state, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *find = NULL;
  bool row = false;
  *ret_state =
      (trilha_kafka_state){.next_offset = -1, .moved_from = -1, .anchors = {.checked.offset = -1, .last.offset = -1}};
  trilha_status status = prepare_for(c, trilha_sql_sqlite_kafka_position, partition, &find, err);
  if (status == TRILHA_OK) status = trilha_sqlite_step(c, find, &row, err);
  if (status != TRILHA_OK || !row) return status;
  int64_t n[14];
  for (int i = 0; i < 14; i++) n[i] = sqlite3_column_int64(find, i);
  *ret_state = (trilha_kafka_state){.next_offset = n[0],
                                    .end_offset = n[1],
                                    .attempt = n[2],
                                    .token = n[3],
                                    .moved_from = n[4],
                                    .replay_until = n[5],
                                    .anchors = {{n[6], n[7]}, n[8], {n[9], n[10]}},
                                    .stop = (trilha_kafka_stop)n[11],
                                    .unreleased = n[12] != 0,
                                    .in_kafka = n[13] != 0};
  trilha_restore_copy_text(ret_state->cluster, sizeof ret_state->cluster, trilha_sqlite_borrow(find, 14));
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
                           trilha_text member, trilha_kafka_state *ret_state, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_writing(store, &c, err);
  if (status != TRILHA_OK) return status;
  status = read_position(c, partition, ret_state, err);
  if (status == TRILHA_OK) status = put_token(c, partition, token, member, err);
  return trilha_sqlite_write_end(trilha_sqlite_of(store), status, err);
}

static trilha_status type_offsets(trilha_store *store, const trilha_kafka_partition *partition,
                                  const trilha_kafka_types *types, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_reading(store, &c, err);
  if (status != TRILHA_OK) return status;
  for (size_t i = 0; status == TRILHA_OK && i < types->count; i++)
    status = value_for(c, trilha_sql_sqlite_kafka_type_offset, partition, types->names[i], &types->offsets[i], err);
  trilha_sqlite_read_end(trilha_sqlite_of(store), c);
  return status;
}

/* Binds ?1 to ?14 of the statements `start` and `advance`. */
static trilha_status prepare_move(trilha_sqlite_connection *c, const char *sql, const trilha_kafka_move *move,
                                  sqlite3_stmt **ret, trilha_error *err) {
  const trilha_kafka_anchors *a = &move->anchors;
  const int64_t numbers[] = {
      move->token,       move->next_offset, move->end_offset, move->attempt,  trilha_clock_wall_us(),
      a->checked.offset, a->checked.hash,   a->checked_end,   a->last.offset, a->last.hash};
  const trilha_status status = prepare_for(c, sql, &move->partition, ret, err);
  if (status != TRILHA_OK) return status;
  bind_numbers(*ret, 5, numbers, sizeof numbers / sizeof *numbers);
  return TRILHA_OK;
}

static trilha_status apply_start(trilha_sqlite_connection *c, const trilha_kafka_start_at *s, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *park = NULL;
  TRILHA_SQLITE_SCOPED *forget = NULL;
  TRILHA_SQLITE_SCOPED *update = NULL;
  int changes = 0;
  trilha_status status = prepare_for(c, trilha_sql_sqlite_kafka_park_types, &s->at->partition, &park, err);
  if (status == TRILHA_OK)
    status = prepare_for(c, trilha_sql_sqlite_kafka_forget_window, &s->at->partition, &forget, err);
  if (status == TRILHA_OK) status = prepare_move(c, trilha_sql_sqlite_kafka_start, s->at, &update, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(park, 5, s->reset);
  bind_numbers(forget, 5, (const int64_t[]){s->reset, s->replay_until}, 2);
  bind_numbers(update, 15, (const int64_t[]){s->replay_until, s->lost_records}, 2);
  trilha_sqlite_bind(update, 17, s->cluster);
  trilha_sqlite_bind(update, 18, s->problem);
  status = trilha_sqlite_execute(c, park, err);
  if (status == TRILHA_OK) status = trilha_sqlite_execute(c, forget, err);
  if (status == TRILHA_OK) status = trilha_sqlite_change(c, update, &changes, err);
  if (status == TRILHA_OK && changes == 0) return lease_lost(err);
  for (size_t i = 0; status == TRILHA_OK && i < s->types.count; i++)
    status = put_type(c, &s->at->partition, s->types.names[i], s->types.offsets[i], true, err);
  return status;
}

static trilha_status start(trilha_store *store, const trilha_kafka_start_at *at, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  const trilha_status status = begin_writing(store, &c, err);
  if (status != TRILHA_OK) return status;
  return trilha_sqlite_write_end(trilha_sqlite_of(store), apply_start(c, at, err), err);
}

/* A strict move must bring a later offset, or new ids. */
static trilha_status apply_move(trilha_sqlite_connection *c, const trilha_kafka_move *move, bool strict,
                                trilha_error *err) {
  TRILHA_SQLITE_SCOPED *update = NULL;
  TRILHA_SQLITE_SCOPED *insert = NULL;
  const trilha_kafka_ids *handled = &move->handled;
  const int64_t highest = strict ? move->next_offset - (handled->count == 0) : INT64_MAX;
  int changes = 0;
  trilha_status status = prepare_move(c, trilha_sql_sqlite_kafka_advance, move, &update, err);
  if (status != TRILHA_OK) return status;
  bind_numbers(update, 15,
               (const int64_t[]){move->record_us, move->in_kafka, move->release, move->from_offset, highest,
                                 (int64_t)handled->count},
               6);
  status = trilha_sqlite_change(c, update, &changes, err);
  if (status == TRILHA_OK && changes == 0) return lease_lost(err);
  if (status == TRILHA_OK && handled->count > 0)
    status = prepare_for(c, trilha_sql_sqlite_kafka_handled, &move->partition, &insert, err);
  for (size_t i = 0; status == TRILHA_OK && i < handled->count; i++) {
    sqlite3_bind_blob(insert, 5, handled->ids[i], sizeof handled->ids[i], SQLITE_STATIC);
    sqlite3_bind_int64(insert, 6, trilha_clock_wall_us());
    status = trilha_sqlite_change(c, insert, &changes, err);
    if (status == TRILHA_OK && strict && changes == 0) return lease_lost(err);
  }
  return status;
}

static trilha_status advance(trilha_store *store, const trilha_kafka_move *move, trilha_error *err) {
  trilha_sqlite_store *s = trilha_sqlite_of(store);
  trilha_sqlite_connection *c = NULL;
  const trilha_status status =
      move->unflushed ? trilha_sqlite_write_begin_unsynced(s, trilha_deadline_in_ms(s->lock_timeout_ms), &c, err)
                      : begin_writing(store, &c, err);
  return status == TRILHA_OK ? trilha_sqlite_write_end(s, apply_move(c, move, false, err), err) : status;
}

static trilha_status advance_in(trilha_store *store, void *connection, const trilha_kafka_move *move,
                                trilha_error *err) {
  trilha_sqlite_connection *part = NULL;
  trilha_status status = trilha_sqlite_part_begin(store, connection, &part, err);
  if (status == TRILHA_OK) status = apply_move(part, move, true, err);
  trilha_sqlite_part_end(part);
  return status;
}

/* Nothing is written before a refusal, so a handler that commits anyway does not finish the record. */
static trilha_status apply_finish(trilha_sqlite_connection *c, const trilha_kafka_finish *record, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *find = NULL;
  TRILHA_SQLITE_SCOPED *finish = NULL;
  TRILHA_SQLITE_SCOPED *insert = NULL;
  char id[TRILHA_UUID_TEXT_SIZE];
  bool handled = false;
  int changes = 0;
  trilha_status status = prepare_for(c, trilha_sql_sqlite_kafka_is_handled, &record->partition, &find, err);
  if (status == TRILHA_OK) status = prepare_for(c, trilha_sql_sqlite_kafka_finish, &record->partition, &finish, err);
  if (status == TRILHA_OK) status = prepare_for(c, trilha_sql_sqlite_kafka_handled, &record->partition, &insert, err);
  if (status != TRILHA_OK) return status;
  trilha_uuid_format(record->event_id, id);
  sqlite3_bind_blob(find, 5, record->event_id, 16, SQLITE_STATIC);
  bind_numbers(finish, 5, (const int64_t[]){record->token, record->offset, record->call}, 3);
  trilha_sqlite_bind(finish, 8, trilha_text_of(id));
  trilha_sqlite_bind(finish, 9, record->tipo);
  sqlite3_bind_blob(insert, 5, record->event_id, 16, SQLITE_STATIC);
  sqlite3_bind_int64(insert, 6, trilha_clock_wall_us());
  if (record->deduplicate) status = trilha_sqlite_step(c, find, &handled, err);
  if (status == TRILHA_OK && !handled) status = trilha_sqlite_change(c, finish, &changes, err);
  if (status == TRILHA_OK && changes == 0) return lease_lost(err);
  return status == TRILHA_OK && record->deduplicate ? trilha_sqlite_execute(c, insert, err) : status;
}

static trilha_status finish_in(trilha_store *store, void *connection, const trilha_kafka_finish *record,
                               trilha_error *err) {
  trilha_sqlite_connection *part = NULL;
  trilha_status status = trilha_sqlite_part_begin(store, connection, &part, err);
  if (status == TRILHA_OK) status = apply_finish(part, record, err);
  trilha_sqlite_part_end(part);
  return status;
}

static trilha_status fence(trilha_store *store, const trilha_kafka_partition *partition, int64_t token,
                           int64_t *ret_next_offset, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_kafka_state found;
  trilha_status status = begin_writing(store, &c, err);
  if (status != TRILHA_OK) return status;
  status = read_position(c, partition, &found, err);
  if (status == TRILHA_OK)
    status = found.token == token ? put_token(c, partition, 0, (trilha_text){0}, err) : lease_lost(err);
  *ret_next_offset = found.next_offset;
  return trilha_sqlite_write_end(trilha_sqlite_of(store), status, err);
}

static trilha_status visit_holds(trilha_sqlite_connection *c, const trilha_kafka_partition *partition,
                                 trilha_kafka_hold_visit visit, void *user, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *list = NULL;
  trilha_sqlite_moment now;
  bool row = false;
  trilha_status status = prepare_for(c, trilha_sql_sqlite_kafka_holds, partition, &list, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_moment_now(&now);
  trilha_sqlite_bind(list, 5, trilha_text_of(now.boot_id));
  sqlite3_bind_int64(list, 6, now.boot_us);
  while ((status = trilha_sqlite_step(c, list, &row, err)) == TRILHA_OK && row)
    visit(user, &(trilha_kafka_hold){.partition = {partition->colonia, partition->grupo, trilha_sqlite_borrow(list, 0),
                                                   sqlite3_column_int64(list, 1)},
                                     .next_offset = sqlite3_column_int64(list, 2),
                                     .token = sqlite3_column_int64(list, 3),
                                     .moved = sqlite3_column_int(list, 4) != 0,
                                     .busy_member = trilha_sqlite_borrow(list, 5)});
  return status;
}

static trilha_status holds(trilha_store *store, const trilha_kafka_partition *partition, trilha_kafka_hold_visit visit,
                           void *user, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_reading(store, &c, err);
  if (status != TRILHA_OK) return status;
  status = visit_holds(c, partition, visit, user, err);
  trilha_sqlite_read_end(trilha_sqlite_of(store), c);
  return status;
}

static trilha_status note_problem(trilha_store *store, const trilha_kafka_partition *group, trilha_text code,
                                  trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_writing(store, &c, err);
  if (status != TRILHA_OK) return status;
  status = execute_for(c, trilha_sql_sqlite_kafka_note_problem, group, code, (trilha_text){0}, err);
  return trilha_sqlite_write_end(trilha_sqlite_of(store), status, err);
}

/* --- handled ids and set-aside records -------------------------------------------------------------------------- */

static trilha_status look_up(trilha_sqlite_connection *c, const trilha_kafka_partition *group,
                             const trilha_kafka_ids *list, bool *ret_seen, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *find = NULL;
  char text[TRILHA_UUID_TEXT_SIZE], alias[TRILHA_UUID_TEXT_SIZE];
  trilha_status status = prepare_for(c, trilha_sql_sqlite_kafka_seen, group, &find, err);
  for (size_t i = 0; status == TRILHA_OK && i < list->count; i++) {
    int64_t found = 0;
    bool any = false;
    const trilha_kafka_copy_key *copy = list->copies == NULL ? NULL : &list->copies[i];
    trilha_uuid_format(copy == NULL ? list->ids[i] : copy->event_id, text);
    trilha_uuid_format(copy == NULL ? list->ids[i] : copy->alias, alias);
    sqlite3_bind_blob(find, 5, list->ids[i], sizeof list->ids[i], SQLITE_STATIC);
    trilha_sqlite_bind(find, 6, trilha_text_of(text));
    trilha_sqlite_bind(find, 7, trilha_text_of(alias));
    trilha_sqlite_bind(find, 8, copy == NULL ? (trilha_text){0} : copy->origem);
    status = trilha_sqlite_value(c, find, &found, &any, err);
    ret_seen[i] = found != 0;
  }
  return status;
}

static trilha_status seen(trilha_store *store, const trilha_kafka_partition *group, const trilha_kafka_ids *ids,
                          bool *ret_seen, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  trilha_status status = begin_reading(store, &c, err);
  if (status != TRILHA_OK) return status;
  status = look_up(c, group, ids, ret_seen, err);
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

const trilha_kafka_operations trilha_sqlite_kafka = {
    .seed = seed,
    .claim = claim,
    .type_offsets = type_offsets,
    .start = start,
    .advance = advance,
    .advance_in = advance_in,
    .finish_in = finish_in,
    .fence = fence,
    .holds = holds,
    .note_problem = note_problem,
    .seen = seen,
    .set_aside = set_aside,
    .purge = purge,
};
