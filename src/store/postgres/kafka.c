/* store/postgres/kafka: positions, handled ids and set-aside records, through the schema's functions. */
#include "store/postgres/kafka.h"

#include "base/assert.h"
#include "base/uuid.h"
#include "postgres_kafka_queries.h"
#include "store/postgres/delivery.h"
#include "store/restore.h"

static trilha_deadline soon(trilha_store *store) {
  return trilha_deadline_in_ms(trilha_pg_of(store)->lock_timeout_ms);
}

static trilha_status write_one(trilha_store *store, const char *sql, const trilha_pg_parameters *p,
                               PGresult **ret_result, trilha_error *err) {
  const trilha_pg_step step = {.sql = sql, .parameters = p, .once = true};
  return trilha_pg_write_step(trilha_pg_of(store), &step, soon(store), ret_result, err);
}

/* One statement outside a transaction, on a read connection. */
static trilha_status read_one(trilha_store *store, const char *sql, const trilha_pg_parameters *p,
                              PGresult **ret_result, trilha_error *err) {
  const trilha_pg_step step = {.sql = sql, .parameters = p, .once = true};
  const trilha_deadline deadline = soon(store);
  trilha_pg_connection *c = NULL;
  trilha_pg_reach reach;
  trilha_status status = trilha_pg_take_reader(trilha_pg_of(store), deadline, &c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_pg_run(c, &step, 1, deadline, ret_result, &reach, err);
  trilha_pg_give_back(trilha_pg_of(store), c);
  return status;
}

static void begin_with_topic(trilha_pg_parameters *p, const trilha_kafka_partition *partition) {
  trilha_pg_parameters_init(p);
  trilha_pg_add_text(p, partition->colonia);
  trilha_pg_add_text(p, partition->grupo);
  trilha_pg_add_text(p, partition->topic);
}

static void begin_with_partition(trilha_pg_parameters *p, const trilha_kafka_partition *partition) {
  begin_with_topic(p, partition);
  trilha_pg_add_i64(p, partition->number);
}

static void add_numbers(trilha_pg_parameters *p, const int64_t *numbers, size_t count) {
  trilha_pg_array_begin(p, TRILHA_PG_INT8, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_i64(p, numbers[i]);
  trilha_pg_array_end(p);
}

static void add_ids(trilha_pg_parameters *p, const trilha_kafka_ids *list) {
  trilha_pg_array_begin(p, TRILHA_PG_UUID, list->count);
  for (size_t i = 0; i < list->count; i++) trilha_pg_element_uuid(p, list->ids[i]);
  trilha_pg_array_end(p);
  add_numbers(p, list->sequences, list->count);
}

static void add_copy_keys(trilha_pg_parameters *p, const trilha_kafka_copy_key *keys, size_t count) {
  trilha_pg_array_begin(p, TRILHA_PG_UUID, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_uuid(p, keys[i].event_id);
  trilha_pg_array_end(p);
  trilha_pg_array_begin(p, TRILHA_PG_UUID, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_uuid(p, keys[i].alias);
  trilha_pg_array_end(p);
  trilha_pg_array_begin(p, TRILHA_PG_TEXT, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_text(p, keys[i].origem);
  trilha_pg_array_end(p);
}

static void add_type_names(trilha_pg_parameters *p, const trilha_kafka_types *types) {
  trilha_pg_array_begin(p, TRILHA_PG_TEXT, types->count);
  for (size_t i = 0; i < types->count; i++) trilha_pg_element_text(p, types->names[i]);
  trilha_pg_array_end(p);
}

static void add_anchors(trilha_pg_parameters *p, const trilha_kafka_anchors *a) {
  const int64_t numbers[] = {a->checked.offset, a->checked.hash, a->checked_end, a->last.offset, a->last.hash};
  add_numbers(p, numbers, sizeof numbers / sizeof *numbers);
}

static trilha_status seed(trilha_store *store, const trilha_kafka_seeds *seeds, bool *ret_fresh, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  begin_with_topic(&p, &seeds->topic);
  trilha_pg_add_text(&p, seeds->group_mark);
  add_type_names(&p, &seeds->types);
  add_numbers(&p, seeds->group_offsets, seeds->partitions);
  add_numbers(&p, seeds->type_offsets, seeds->partitions);
  const trilha_status status = write_one(store, trilha_sql_postgres_kafka_seed, &p, &r, err);
  if (status == TRILHA_OK) *ret_fresh = trilha_pg_get_bool(r, 0, 0);
  return status;
}

static trilha_status claim(trilha_store *store, const trilha_kafka_partition *partition, int64_t token,
                           trilha_text member, trilha_kafka_state *ret_state, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  begin_with_partition(&p, partition);
  trilha_pg_add_i64(&p, token);
  trilha_pg_add_text(&p, member);
  const trilha_status status = write_one(store, trilha_sql_postgres_kafka_claim, &p, &r, err);
  if (status != TRILHA_OK) return status;
  int64_t n[12];
  for (int i = 0; i < 12; i++) n[i] = trilha_pg_get_i64(r, 0, i);
  *ret_state = (trilha_kafka_state){.next_offset = n[0],
                                    .end_offset = n[1],
                                    .attempt = n[2],
                                    .token = n[3],
                                    .moved_from = n[4],
                                    .replay_until = n[5],
                                    .anchors = {{n[6], n[7]}, n[8], {n[9], n[10]}},
                                    .stop = (trilha_kafka_stop)n[11],
                                    .unreleased = trilha_pg_get_bool(r, 0, 12),
                                    .in_kafka = trilha_pg_get_bool(r, 0, 13)};
  trilha_restore_copy_text(ret_state->cluster, sizeof ret_state->cluster, trilha_pg_get_text(r, 0, 14));
  return TRILHA_OK;
}

static trilha_status type_offsets(trilha_store *store, const trilha_kafka_partition *partition,
                                  const trilha_kafka_types *types, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  begin_with_partition(&p, partition);
  add_type_names(&p, types);
  const trilha_status status = read_one(store, trilha_sql_postgres_kafka_type_offsets, &p, &r, err);
  for (int i = 0; status == TRILHA_OK && i < PQntuples(r); i++) types->offsets[i] = trilha_pg_get_i64(r, i, 0);
  return status;
}

static trilha_status write_fenced(trilha_store *store, const char *sql, const trilha_pg_parameters *p,
                                  trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  const trilha_status status = write_one(store, sql, p, &r, err);
  const bool refused = status == TRILHA_OK && (PQntuples(r) == 0 || !trilha_pg_get_bool(r, 0, 0));
  return refused ? trilha_pg_lease_lost(err) : status;
}

static trilha_status start(trilha_store *store, const trilha_kafka_start_at *s, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  const int64_t numbers[] = {s->at->token, s->at->next_offset, s->at->end_offset, s->at->attempt,
                             s->reset,     s->replay_until,    s->lost_records};
  begin_with_partition(&p, &s->at->partition);
  for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) trilha_pg_add_i64(&p, numbers[i]);
  add_anchors(&p, &s->at->anchors);
  trilha_pg_add_text(&p, s->cluster);
  trilha_pg_add_text(&p, s->problem);
  add_type_names(&p, &s->types);
  add_numbers(&p, s->types.offsets, s->types.count);
  return write_fenced(store, trilha_sql_postgres_kafka_start, &p, err);
}

static void begin_with_move(trilha_pg_parameters *p, const trilha_kafka_move *move) {
  const int64_t numbers[] = {move->token,      move->from_offset, move->next_offset,
                             move->end_offset, move->record_us,   move->attempt};
  begin_with_partition(p, &move->partition);
  for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) trilha_pg_add_i64(p, numbers[i]);
  trilha_pg_add_bool(p, move->in_kafka);
  trilha_pg_add_bool(p, move->release);
  add_anchors(p, &move->anchors);
  add_ids(p, &move->handled);
}

static trilha_status advance(trilha_store *store, const trilha_kafka_move *move, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  begin_with_move(&p, move);
  trilha_pg_add_bool(&p, move->same_server);
  const char *sql = move->unflushed ? trilha_sql_postgres_kafka_advance_unflushed : trilha_sql_postgres_kafka_advance;
  return write_fenced(store, sql, &p, err);
}

static trilha_status advance_in(trilha_store *store, void *connection, const trilha_kafka_move *move,
                                trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  begin_with_move(&p, move);
  return trilha_pg_take_part(connection, trilha_sql_postgres_kafka_advance_in, &p, err);
}

static trilha_status finish_in(trilha_store *store, void *connection, const trilha_kafka_finish *record,
                               trilha_error *err) {
  char id[TRILHA_UUID_TEXT_SIZE];
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_uuid_format(record->event_id, id);
  begin_with_partition(&p, &record->partition);
  trilha_pg_add_i64(&p, record->token);
  trilha_pg_add_i64(&p, record->offset);
  trilha_pg_add_text(&p, trilha_text_of(id));
  trilha_pg_add_text(&p, record->tipo);
  trilha_pg_add_i64(&p, record->call);
  trilha_pg_add_bool(&p, record->deduplicate);
  return trilha_pg_take_part(connection, trilha_sql_postgres_kafka_finish_in, &p, err);
}

static trilha_status fence(trilha_store *store, const trilha_kafka_partition *partition, int64_t token,
                           int64_t *ret_next_offset, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  begin_with_partition(&p, partition);
  trilha_pg_add_i64(&p, token);
  const trilha_status status = write_one(store, trilha_sql_postgres_kafka_fence, &p, &r, err);
  if (status != TRILHA_OK) return status;
  if (PQgetisnull(r, 0, 0)) return trilha_pg_lease_lost(err);
  *ret_next_offset = trilha_pg_get_i64(r, 0, 0);
  return TRILHA_OK;
}

static trilha_status holds(trilha_store *store, const trilha_kafka_partition *partition, trilha_kafka_hold_visit visit,
                           void *user, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  begin_with_partition(&p, partition);
  const trilha_status status = read_one(store, trilha_sql_postgres_kafka_holds, &p, &r, err);
  for (int i = 0; status == TRILHA_OK && i < PQntuples(r); i++)
    visit(user, &(trilha_kafka_hold){.partition = {partition->colonia, partition->grupo, trilha_pg_get_text(r, i, 0),
                                                   trilha_pg_get_i64(r, i, 1)},
                                     .next_offset = trilha_pg_get_i64(r, i, 2),
                                     .token = trilha_pg_get_i64(r, i, 3),
                                     .moved = trilha_pg_get_bool(r, i, 4),
                                     .busy_member = trilha_pg_get_text(r, i, 5)});
  return status;
}

static void begin_with_group(trilha_pg_parameters *p, const trilha_kafka_partition *group) {
  trilha_pg_parameters_init(p);
  trilha_pg_add_text(p, group->colonia);
  trilha_pg_add_text(p, group->grupo);
}

static trilha_status note_problem(trilha_store *store, const trilha_kafka_partition *group, trilha_text code,
                                  trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  begin_with_group(&p, group);
  trilha_pg_add_text(&p, code);
  return write_one(store, trilha_sql_postgres_kafka_note_problem, &p, &r, err);
}

enum { ID_SLOTS = 8191, ID_BYTES = 16 };

/* The slot that has the id's index plus 1, or else the free one for it. */
static size_t slot_of(const uint16_t slots[ID_SLOTS], const trilha_kafka_ids *ids, const unsigned char *id) {
  uint64_t halves[2];
  memcpy(halves, id, ID_BYTES);
  size_t at = (halves[0] ^ halves[1]) % ID_SLOTS;
  while (slots[at] != 0 && memcmp(ids->ids[slots[at] - 1], id, ID_BYTES) != 0) at = (at + 1) % ID_SLOTS;
  return at;
}

static void mark_seen(const PGresult *r, const trilha_kafka_ids *ids, bool *ret_seen) {
  uint16_t slots[ID_SLOTS] = {0};
  TRILHA_ASSERT(ids->count < ID_SLOTS / 2);
  for (size_t i = 0; i < ids->count; i++) slots[slot_of(slots, ids, ids->ids[i])] = (uint16_t)(i + 1);
  for (int row = 0; row < PQntuples(r); row++) {
    size_t count = 0;
    const unsigned char *block = trilha_pg_get_array(r, row, 1, &count);
    if (!PQgetisnull(r, row, 0)) ret_seen[trilha_pg_get_i64(r, row, 0) - 1] = true;
    for (size_t i = 0; i < count; i++) {
      const uint16_t found = slots[slot_of(slots, ids, block + i * (4 + ID_BYTES) + 4)];
      if (found != 0) ret_seen[found - 1] = true;
    }
  }
}

static trilha_status seen(trilha_store *store, const trilha_kafka_partition *group, const trilha_kafka_ids *ids,
                          bool *ret_seen, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  begin_with_group(&p, group);
  add_ids(&p, ids);
  add_copy_keys(&p, ids->copies, ids->copies == NULL ? 0 : ids->count);
  memset(ret_seen, 0, ids->count * sizeof *ret_seen);
  const trilha_status status = read_one(store, trilha_sql_postgres_kafka_seen, &p, &r, err);
  if (status == TRILHA_OK && PQntuples(r) > 0) mark_seen(r, ids, ret_seen);
  return status;
}

static trilha_status set_aside(trilha_store *store, const trilha_kafka_set_aside *record, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, record->colonia);
  trilha_pg_add_text(&p, record->topic);
  trilha_pg_add_i64(&p, record->partition);
  trilha_pg_add_i64(&p, record->offset);
  trilha_pg_add_text(&p, record->code);
  trilha_pg_add_text(&p, record->reason);
  return write_one(store, trilha_sql_postgres_kafka_set_aside, &p, &r, err);
}

static trilha_status purge(trilha_store *store, trilha_text colonia, int64_t inbox_s, int64_t set_aside_s,
                           int64_t limit, int64_t *ret_deleted, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, colonia);
  trilha_pg_add_i64(&p, inbox_s);
  trilha_pg_add_i64(&p, set_aside_s);
  trilha_pg_add_i64(&p, limit);
  const trilha_status status = write_one(store, trilha_sql_postgres_kafka_purge, &p, &r, err);
  if (status == TRILHA_OK) *ret_deleted = trilha_pg_get_i64(r, 0, 0);
  return status;
}

const trilha_kafka_operations trilha_postgres_kafka = {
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
