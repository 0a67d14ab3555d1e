/* store/postgres/restore: reads the restore state and applies steps, through the schema's functions. */
#include "store/postgres/restore.h"

#include "base/uuid.h"
#include "postgres_restore_queries.h"
#include "store/operator.h"
#include "store/postgres/outbox/outbox.h"

static trilha_status call(trilha_outbox_store *outbox, const char *query, const trilha_pg_parameters *p,
                          PGresult **ret_result, trilha_error *err) {
  return trilha_pg_outbox_call(trilha_pg_outbox_of(outbox), query, p, ret_result, err);
}

/* On a read connection, where it waits behind no append. */
static trilha_status run_on_log(trilha_store *log, const trilha_pg_step *steps, size_t count, PGresult **ret_results,
                                trilha_error *err) {
  trilha_pg_store *s = trilha_pg_of(log);
  trilha_deadline deadline = trilha_deadline_in_ms(s->lock_timeout_ms);
  trilha_pg_connection *c = NULL;
  trilha_pg_reach reach;
  trilha_status status = trilha_pg_take_reader(s, deadline, &c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_pg_run(c, steps, count, deadline, ret_results, &reach, err);
  trilha_pg_give_back(s, c);
  return status;
}

static trilha_text get_time(const PGresult *r, int row, int column, char out[TRILHA_TIMESTAMP_SIZE]) {
  if (PQgetisnull(r, row, column)) return (trilha_text){0};
  trilha_timestamp_format(trilha_pg_get_time(r, row, column), out);
  return trilha_text_of(out);
}

static trilha_status parts(trilha_outbox_store *any_schema, trilha_restore_part_visit visit, void *user,
                           trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_status status = call(any_schema, trilha_sql_postgres_restore_parts, NULL, &r, err);
  for (int i = 0; status == TRILHA_OK && i < PQntuples(r); i++) {
    char schema[64];
    bool is_log = trilha_pg_get_bool(r, i, 0);
    trilha_restore_copy_text(schema, sizeof schema, trilha_pg_get_text(r, i, 1));
    status = visit(user, is_log, is_log ? NULL : schema);
  }
  return status;
}

static trilha_status state(trilha_restore_target target, trilha_restore_state *s, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p,
                     target.outbox != NULL ? trilha_outbox_addresses(target.outbox) : trilha_log_addresses(target.log));
  const trilha_pg_step step = {.sql = trilha_sql_postgres_restore_log_state, .parameters = &p, .once = true};
  trilha_status status = target.log != NULL
                             ? run_on_log(target.log, &step, 1, &r, err)
                             : call(target.outbox, trilha_sql_postgres_restore_outbox_state, &p, &r, err);
  if (status != TRILHA_OK) return status;
  s->in_progress = get_time(r, 0, 0, s->started_at).data != NULL;
  trilha_restore_copy_text(s->started_by, sizeof s->started_by, trilha_pg_get_text(r, 0, 1));
  get_time(r, 0, 2, s->newest_at);
  trilha_restore_copy_text(s->recorded_identity, sizeof s->recorded_identity, trilha_pg_get_text(r, 0, 3));
  trilha_restore_copy_text(s->current_identity, sizeof s->current_identity, trilha_pg_get_text(r, 0, 4));
  s->next_sequence = trilha_pg_get_i64(r, 0, 5);
  s->sequences_behind = trilha_pg_get_i64(r, 0, 6);
  s->restored_grants = trilha_pg_get_i64(r, 0, 7);
  s->highest_reported = trilha_pg_get_i64(r, 0, 8);
  s->is_copy = !s->in_progress && trilha_pg_get_bool(r, 0, 9);
  return TRILHA_OK;
}

static trilha_status read_clock(trilha_restore_target target, int64_t *ret_now_us, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  const trilha_pg_step step = {.sql = trilha_sql_postgres_restore_clock, .once = true};
  trilha_status status =
      target.log != NULL ? run_on_log(target.log, &step, 1, &r, err) : call(target.outbox, step.sql, NULL, &r, err);
  if (status == TRILHA_OK) *ret_now_us = trilha_pg_get_time(r, 0, 0);
  return status;
}

/* A negative count is unknown. */
static void add_count(trilha_pg_parameters *p, int64_t count) {
  if (count < 0)
    trilha_pg_add_null(p, TRILHA_PG_INT8);
  else
    trilha_pg_add_i64(p, count);
}

static trilha_status check_rights(trilha_restore_target target, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  if (target.log == NULL) return call(target.outbox, trilha_sql_postgres_restore_outbox_rights, NULL, &r, err);
  trilha_pg_store *s = trilha_pg_of(target.log);
  const trilha_pg_step query = {.sql = trilha_sql_postgres_restore_log_rights, .once = true};
  return trilha_pg_write_step(s, &query, trilha_deadline_in_ms(s->lock_timeout_ms), &r, err);
}

static trilha_status apply(trilha_restore_target target, const trilha_restore_step *step, trilha_error *err) {
  static const trilha_restore_reconciliation none = {.unsettled = -1, .missing = -1, .highest_sequence = -1};
  const trilha_restore_reconciliation *found = step->reconciliation == NULL ? &none : step->reconciliation;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, trilha_text_of(step->action));
  trilha_pg_add_text(&p, step->user);
  trilha_pg_add_text(&p, step->reason);
  add_count(&p, step->by_distance ? -1 : step->next_sequence);
  trilha_pg_add_text(&p,
                     target.outbox != NULL ? trilha_outbox_addresses(target.outbox) : trilha_log_addresses(target.log));
  if (target.log != NULL) {
    trilha_pg_store *s = trilha_pg_of(target.log);
    const trilha_pg_step query = {.sql = trilha_sql_postgres_restore_log_apply, .parameters = &p, .once = true};
    return trilha_pg_write_step(s, &query, trilha_deadline_in_ms(s->lock_timeout_ms), &r, err);
  }
  trilha_pg_add_text(&p, step->grants);
  trilha_pg_add_text(&p, found->destination);
  add_count(&p, found->unsettled);
  add_count(&p, found->missing);
  add_count(&p, found->highest_sequence);
  return call(target.outbox, trilha_sql_postgres_restore_outbox_apply, &p, &r, err);
}

static trilha_status get_jump(trilha_restore_target target, trilha_restore_jump *jump, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  const trilha_pg_step step = {.sql = trilha_sql_postgres_restore_log_jump, .once = true};
  trilha_status status = target.log != NULL
                             ? run_on_log(target.log, &step, 1, &r, err)
                             : call(target.outbox, trilha_sql_postgres_restore_outbox_jump, NULL, &r, err);
  if (status != TRILHA_OK) return status;
  jump->distance = trilha_pg_get_i64(r, 0, 0);
  get_time(r, 0, 1, jump->announced_until);
  return TRILHA_OK;
}

static trilha_status set_jump(trilha_restore_target target, const trilha_jump_change *change, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  add_count(&p, change->distance);
  add_count(&p, change->announce_ms);
  trilha_pg_add_text(&p, change->user);
  trilha_pg_add_text(&p, change->reason);
  if (target.log == NULL) return call(target.outbox, trilha_sql_postgres_restore_outbox_set_jump, &p, &r, err);
  trilha_pg_store *s = trilha_pg_of(target.log);
  const trilha_pg_step query = {.sql = trilha_sql_postgres_restore_log_set_jump, .parameters = &p, .once = true};
  return trilha_pg_write_step(s, &query, trilha_deadline_in_ms(s->lock_timeout_ms), &r, err);
}

static trilha_status destinations(trilha_outbox_store *outbox, trilha_restore_destination_visit visit, void *user,
                                  trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_status status = call(outbox, trilha_sql_postgres_restore_destinations, NULL, &r, err);
  for (int i = 0; status == TRILHA_OK && i < PQntuples(r); i++) {
    char at[TRILHA_TIMESTAMP_SIZE];
    const trilha_restore_destination row = {.name = trilha_pg_get_text(r, i, 0),
                                            .unsettled = trilha_pg_get_i64(r, i, 1),
                                            .reconciled_at = get_time(r, i, 2, at),
                                            .missing = PQgetisnull(r, i, 3) ? -1 : trilha_pg_get_i64(r, i, 3)};
    status = visit(user, &row);
  }
  return status;
}

static trilha_status unsettled(trilha_outbox_store *outbox, trilha_text destination, trilha_unsettled_message after,
                               trilha_unsettled_message *page, size_t room, size_t *ret_count, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, destination);
  trilha_pg_add_i64(&p, after.aggregate_id);
  trilha_pg_add_i64(&p, after.aggregate_sequence);
  trilha_pg_add_i64(&p, (int64_t)room);
  trilha_status status = call(outbox, trilha_sql_postgres_restore_unsettled, &p, &r, err);
  if (status != TRILHA_OK) return status;
  for (int i = 0; i < PQntuples(r); i++) {
    unsigned char id[16] = {0};
    page[i].aggregate_id = trilha_pg_get_i64(r, i, 0);
    page[i].aggregate_sequence = trilha_pg_get_i64(r, i, 1);
    trilha_pg_get_uuid(r, i, 2, id);
    trilha_uuid_format(id, page[i].message_id);
  }
  *ret_count = (size_t)PQntuples(r);
  return TRILHA_OK;
}

/* The transaction is explicit because the login's default may be read-only, or a stricter isolation level. */
static trilha_status write_on_log(trilha_store *log, trilha_pg_step step, PGresult **ret_result, trilha_error *err) {
  const trilha_pg_step steps[] = {
      {.sql = trilha_sql_postgres_transaction_begin_write}, step, {.sql = trilha_sql_postgres_transaction_commit}};
  PGresult *results[3] = {NULL};
  trilha_status status = run_on_log(log, steps, 3, results, err);
  trilha_pg_clear(&results[0]);
  trilha_pg_clear(&results[2]);
  *ret_result = results[1];
  return status;
}

/* The events as six arrays. */
static void add_aggregates(trilha_pg_parameters *p, const trilha_event_row *events, size_t count) {
#define ADD_ARRAY(type, add_element, member)                           \
  trilha_pg_array_begin(p, type, count);                               \
  for (size_t i = 0; i < count; i++) add_element(p, events[i].member); \
  trilha_pg_array_end(p)
  ADD_ARRAY(TRILHA_PG_UUID, trilha_pg_element_uuid, event_id);
  ADD_ARRAY(TRILHA_PG_TEXT, trilha_pg_element_text, origem);
  ADD_ARRAY(TRILHA_PG_TEXT, trilha_pg_element_text, tenant_id);
  ADD_ARRAY(TRILHA_PG_TEXT, trilha_pg_element_text, aggregate_type);
  ADD_ARRAY(TRILHA_PG_TEXT, trilha_pg_element_text, aggregate_key);
  ADD_ARRAY(TRILHA_PG_INT8, trilha_pg_element_i64, aggregate_sequence);
#undef ADD_ARRAY
}

static trilha_status aggregate_sequence_taken(trilha_store *log, const trilha_event_row *events, size_t count,
                                              bool *ret_taken, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  const int64_t outbox_id = events->outbox_id;
  trilha_pg_parameters_init(&p);
  add_aggregates(&p, events, count);
  if (outbox_id != 0) trilha_pg_add_i64(&p, outbox_id);
  const trilha_pg_step step = {
      .sql = outbox_id != 0 ? trilha_sql_postgres_outbox_sequence_reused : trilha_sql_postgres_aggregate_sequence_taken,
      .parameters = &p};
  trilha_status status = outbox_id != 0 ? write_on_log(log, step, &r, err) : run_on_log(log, &step, 1, &r, err);
  for (int row = 0; status == TRILHA_OK && row < PQntuples(r); row++) {
    const size_t index = (size_t)trilha_pg_get_i64(r, row, 0) - 1;
    if (index < count) ret_taken[index] = trilha_pg_get_bool(r, row, 1);
  }
  return status;
}

const trilha_restore_operations trilha_postgres_restore = {.parts = parts,
                                                           .state = state,
                                                           .clock = read_clock,
                                                           .check_rights = check_rights,
                                                           .apply = apply,
                                                           .destinations = destinations,
                                                           .unsettled = unsettled,
                                                           .get_jump = get_jump,
                                                           .set_jump = set_jump,
                                                           .aggregate_sequence_taken = aggregate_sequence_taken};
