/* store/postgres/kafka: positions, handled ids and set-aside records, through the schema's functions. */
#include "store/postgres/kafka.h"

#include "postgres_kafka_queries.h"
#include "store/postgres/delivery.h"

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

static void add_ids(trilha_pg_parameters *p, const unsigned char (*ids)[16], size_t count) {
  trilha_pg_array_begin(p, TRILHA_PG_UUID, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_uuid(p, ids[i]);
  trilha_pg_array_end(p);
}

static trilha_status seed(trilha_store *store, const trilha_kafka_partition *topic, const int64_t *offsets,
                          size_t count, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  begin_with_topic(&p, topic);
  trilha_pg_array_begin(&p, TRILHA_PG_INT8, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_i64(&p, offsets[i]);
  trilha_pg_array_end(&p);
  return write_one(store, trilha_sql_postgres_kafka_seed, &p, &r, err);
}

static trilha_status claim(trilha_store *store, const trilha_kafka_partition *partition, int64_t token,
                           trilha_text member, trilha_kafka_claimed *ret_claimed, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  begin_with_topic(&p, partition);
  trilha_pg_add_i64(&p, partition->number);
  trilha_pg_add_i64(&p, token);
  trilha_pg_add_text(&p, member);
  const trilha_status status = write_one(store, trilha_sql_postgres_kafka_claim, &p, &r, err);
  if (status != TRILHA_OK) return status;
  *ret_claimed = (trilha_kafka_claimed){.next_offset = trilha_pg_get_i64(r, 0, 0),
                                        .token = trilha_pg_get_i64(r, 0, 1),
                                        .unreleased = !PQgetisnull(r, 0, 2),
                                        .attempt = trilha_pg_get_i64(r, 0, 3),
                                        .in_kafka = trilha_pg_get_bool(r, 0, 4)};
  return TRILHA_OK;
}

static void begin_with_move(trilha_pg_parameters *p, const trilha_kafka_move *move, bool strict) {
  const int64_t numbers[] = {move->partition.number, move->token,     move->next_offset,
                             move->end_offset,       move->record_us, move->attempt};
  begin_with_topic(p, &move->partition);
  for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) trilha_pg_add_i64(p, numbers[i]);
  trilha_pg_add_bool(p, move->in_kafka);
  trilha_pg_add_bool(p, move->release);
  add_ids(p, move->handled, move->handled_count);
  trilha_pg_add_bool(p, strict);
}

static trilha_status advance(trilha_store *store, const trilha_kafka_move *move, int64_t *ret_next_offset,
                             trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  begin_with_move(&p, move, false);
  const trilha_status status = write_one(store, trilha_sql_postgres_kafka_advance, &p, &r, err);
  if (status != TRILHA_OK) return status;
  if (!trilha_pg_get_bool(r, 0, 0)) return trilha_pg_lease_lost(err);
  *ret_next_offset = trilha_pg_get_i64(r, 0, 1);
  return TRILHA_OK;
}

static trilha_status advance_in(trilha_store *store, void *connection, const trilha_kafka_move *move,
                                trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  begin_with_move(&p, move, true);
  return trilha_pg_take_part(connection, trilha_sql_postgres_kafka_advance, &p, err);
}

static trilha_status seen(trilha_store *store, trilha_text colonia, const unsigned char (*ids)[16], size_t count,
                          bool *ret_seen, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, colonia);
  add_ids(&p, ids, count);
  memset(ret_seen, 0, count * sizeof *ret_seen);
  const trilha_status status = read_one(store, trilha_sql_postgres_kafka_seen, &p, &r, err);
  for (int i = 0; status == TRILHA_OK && i < PQntuples(r); i++) ret_seen[trilha_pg_get_i64(r, i, 0) - 1] = true;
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

static trilha_status set_aside_list(trilha_store *store, trilha_text colonia, int64_t limit,
                                    trilha_kafka_set_aside_visit visit, void *user, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, colonia);
  trilha_pg_add_i64(&p, limit);
  trilha_status status = read_one(store, trilha_sql_postgres_kafka_set_aside_list, &p, &r, err);
  for (int i = 0; status == TRILHA_OK && i < PQntuples(r); i++) {
    char at[TRILHA_TIMESTAMP_SIZE];
    trilha_timestamp_format(trilha_pg_get_time(r, i, 6), at);
    const trilha_kafka_set_aside record = {.size = sizeof record,
                                           .colonia = trilha_pg_get_text(r, i, 0),
                                           .topic = trilha_pg_get_text(r, i, 1),
                                           .partition = trilha_pg_get_i64(r, i, 2),
                                           .offset = trilha_pg_get_i64(r, i, 3),
                                           .code = trilha_pg_get_text(r, i, 4),
                                           .reason = trilha_pg_get_text(r, i, 5),
                                           .at = trilha_text_of(at)};
    status = visit(user, &record);
  }
  return status;
}

static trilha_status note_end(trilha_store *store, trilha_text topic, int64_t partition, int64_t end_offset,
                              trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, topic);
  trilha_pg_add_i64(&p, partition);
  trilha_pg_add_i64(&p, end_offset);
  return write_one(store, trilha_sql_postgres_kafka_note_end, &p, &r, err);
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

static trilha_status positions(trilha_store *store, trilha_text colonia, trilha_kafka_position_visit visit, void *user,
                               trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, colonia);
  trilha_status status = read_one(store, trilha_sql_postgres_kafka_positions, &p, &r, err);
  for (int i = 0; status == TRILHA_OK && i < PQntuples(r); i++) {
    const trilha_kafka_position position = {
        .partition = {trilha_pg_get_text(r, i, 0), trilha_pg_get_text(r, i, 1), trilha_pg_get_text(r, i, 2),
                      trilha_pg_get_i64(r, i, 3)},
        .next_offset = trilha_pg_get_i64(r, i, 4),
        .end_offset = trilha_pg_get_i64(r, i, 5),
        .behind_since_us = PQgetisnull(r, i, 6) ? INT64_MIN : trilha_pg_get_time(r, i, 6),
        .updated_at_us = trilha_pg_get_time(r, i, 7),
        .holder = trilha_pg_get_text(r, i, 8),
        .running = {trilha_pg_get_i64(r, i, 9), trilha_pg_get_i64(r, i, 10)}};
    status = visit(user, &position, err);
  }
  return status;
}

const trilha_kafka_operations trilha_postgres_kafka = {seed,      claim,          advance,  advance_in, seen,
                                                       set_aside, set_aside_list, note_end, purge,      positions};
