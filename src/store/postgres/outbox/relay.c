/* store/postgres/outbox/relay: fetch, renew, settle. The rules are in sql/postgres/outbox. */
#include <stdlib.h>

#include "base/error.h"
#include "base/uuid.h"
#include "store/postgres/outbox/outbox.h"

static void read_id(const PGresult *r, int row, int column, char out[TRILHA_UUID_TEXT_SIZE]) {
  unsigned char id[16];
  out[0] = '\0';
  if (trilha_pg_get_uuid(r, row, column, id)) trilha_uuid_format(id, out);
}

enum {
  REVISION = 13,
  NUMBERING = 17,
  IN_TRANSITION,
  SENT_SEQUENCE,
  SENT_PREVIOUS,
  ID_REVISION
}; /* columns of fetch and fetch_in_full */

static bool needs_full_fetch(const PGresult *r) {
  for (int row = 0; row < PQntuples(r); row++)
    if (!PQgetisnull(r, row, REVISION)) return true;
  return PQntuples(r) > 0 && trilha_pg_get_i64(r, 0, NUMBERING) < 0;
}

static void read_row(const PGresult *r, int row, trilha_outbox_row *out) {
  *out = (trilha_outbox_row){.lane = (size_t)trilha_pg_get_i64(r, row, 0),
                             .aggregate_sequence = trilha_pg_get_i64(r, row, 1),
                             .previous_sequence = trilha_pg_get_i64(r, row, 2),
                             .company_id = trilha_pg_get_text(r, row, 4),
                             .message_type = trilha_pg_get_text(r, row, 5),
                             .version = trilha_pg_get_text(r, row, 6),
                             .origin = trilha_pg_get_text(r, row, 7),
                             .traceparent = trilha_pg_get_text(r, row, 10),
                             .occurred_at_us = trilha_pg_get_time(r, row, 11),
                             .payload = trilha_pg_get_text(r, row, 12),
                             .revision = PQgetisnull(r, row, REVISION) ? 1 : trilha_pg_get_i64(r, row, REVISION),
                             .guarded = trilha_pg_get_bool(r, row, 14),
                             .held_by = trilha_pg_get_text(r, row, 15)};
  out->created_at_us = PQgetisnull(r, row, 16) ? out->occurred_at_us : trilha_pg_get_time(r, row, 16);
  out->outbox_id = llabs(trilha_pg_get_i64(r, row, NUMBERING));
  out->in_transition = !PQgetisnull(r, row, IN_TRANSITION);
  if (PQnfields(r) > SENT_SEQUENCE) {
    out->sent_sequence = trilha_pg_get_i64(r, row, SENT_SEQUENCE);
    out->sent_previous = trilha_pg_get_i64(r, row, SENT_PREVIOUS);
    out->id_revision = trilha_pg_get_i64(r, row, ID_REVISION);
  }
  read_id(r, row, 3, out->message_id);
  read_id(r, row, 8, out->correlation_id);
  read_id(r, row, 9, out->causation_id);
}

static void leave_result(void *result) {
  PQclear(result);
}

/* Each lane's messages up to the first whose content is left out. Only a lane's first row says what was before it. */
static trilha_status visit_rows(const PGresult *r, trilha_outbox_row_visit visit, void *user, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  size_t lane = 0;
  int64_t sequence = 0, sent = 0;
  bool cut = false;
  for (int row = 0; status == TRILHA_OK && row < PQntuples(r); row++) {
    trilha_outbox_row message;
    read_row(r, row, &message);
    bool same = row > 0 && message.lane == lane;
    if (message.lane < lane || (same && message.aggregate_sequence <= sequence))
      return trilha_error_set(err, TRILHA_INTERNAL, "OUTBOX_ORDER",
                              "the outbox returned a lane's messages out of order");
    if (same) message.previous_sequence = sequence;
    if (same) message.sent_previous = sent;
    sent = message.sent_sequence;
    cut = (same && cut) || message.payload.data == NULL;
    lane = message.lane;
    sequence = message.aggregate_sequence;
    if (!cut) status = visit(user, &message, err);
  }
  return status;
}

/* The leases are those of one claim. */
static void add_identities(trilha_pg_parameters *p, const trilha_lane_lease *leases, size_t count) {
  for (int part = 0; part < 3; part++) {
    trilha_pg_array_begin(p, TRILHA_PG_TEXT, count);
    for (size_t i = 0; i < count; i++) {
      const trilha_text parts[] = {leases[i].tenant_id, leases[i].aggregate_type, leases[i].aggregate_key};
      trilha_pg_element_text(p, parts[part]);
    }
    trilha_pg_array_end(p);
  }
  trilha_pg_array_begin(p, TRILHA_PG_TIMESTAMPTZ, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_time(p, leases[i].until_us);
  trilha_pg_array_end(p);
  trilha_pg_add_time(p, count > 0 ? leases[0].server_us : 0);
}

trilha_status trilha_pg_outbox_fetch(trilha_outbox_store *store, trilha_text destination,
                                     const trilha_lane_lease *leases, size_t count, trilha_fetch_limits limits,
                                     trilha_arena *arena, trilha_outbox_row_visit visit, void *user,
                                     trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  PGresult *r = NULL;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, destination);
  trilha_pg_array_begin(&p, TRILHA_PG_INT8, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_i64(&p, leases[i].aggregate_id);
  trilha_pg_array_end(&p);
  trilha_pg_array_begin(&p, TRILHA_PG_INT8, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_i64(&p, leases[i].head_sequence);
  trilha_pg_array_end(&p);
  trilha_pg_add_i64(&p, limits.run);
  trilha_pg_add_i64(&p, limits.run_bytes);
  add_identities(&p, leases, count);
  trilha_pg_add_i64(&p, limits.bytes);
  trilha_status status =
      trilha_pg_outbox_call_often(trilha_pg_outbox_of(store), trilha_sql_postgres_outbox_fetch, &p, &r, err);
  if (status == TRILHA_OK && needs_full_fetch(r)) {
    trilha_pg_clear(&r);
    status =
        trilha_pg_outbox_call_often(trilha_pg_outbox_of(store), trilha_sql_postgres_outbox_fetch_in_full, &p, &r, err);
  }
  if (status != TRILHA_OK) return status;
  if (trilha_arena_take_in(arena, r, leave_result)) return visit_rows(r, visit, user, err);
  PQclear(r);
  return trilha_error_no_memory(err);
}

trilha_status trilha_pg_outbox_renew(trilha_outbox_store *store, trilha_text destination, trilha_lane_lease *lease,
                                     int64_t lease_ms, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, destination);
  trilha_pg_add_text(&p, lease->tenant_id);
  trilha_pg_add_time(&p, lease->until_us);
  trilha_pg_add_i64(&p, lease->aggregate_id);
  trilha_pg_add_i64(&p, lease->token);
  trilha_pg_add_i64(&p, lease_ms);
  trilha_status status =
      trilha_pg_outbox_call(trilha_pg_outbox_of(store), trilha_sql_postgres_outbox_renew, &p, &r, err);
  if (status != TRILHA_OK) return status;
  if (PQgetisnull(r, 0, 0)) return trilha_pg_lease_lost(err);
  lease->until_us = trilha_pg_get_time(r, 0, 0);
  lease->place = 0; /* it moved */
  return TRILHA_OK;
}

typedef int64_t (*number_of)(const trilha_lane_outcome *outcome);

static int64_t aggregate_of(const trilha_lane_outcome *o) {
  return o->lease->aggregate_id;
}
static int64_t token_of(const trilha_lane_outcome *o) {
  return o->lease->token;
}
static int64_t next_of(const trilha_lane_outcome *o) {
  return o->next_sequence;
}
static int64_t delay_of(const trilha_lane_outcome *o) {
  return o->delay_ms;
}

static void add_numbers(trilha_pg_parameters *p, const trilha_lane_outcome *outcomes, size_t count, number_of number) {
  trilha_pg_array_begin(p, TRILHA_PG_INT8, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_i64(p, number(&outcomes[i]));
  trilha_pg_array_end(p);
}

static void add_kinds(trilha_pg_parameters *p, const trilha_lane_outcome *outcomes, size_t count) {
  static const char *const names[] = {
      [TRILHA_LANE_RELEASED] = "released", [TRILHA_LANE_DRAINED] = "drained", [TRILHA_LANE_FAILED] = "failed",
      [TRILHA_LANE_SPARED] = "spared",     [TRILHA_LANE_DEAD] = "dead",       [TRILHA_LANE_HELD] = "held"};
  trilha_pg_array_begin(p, TRILHA_PG_TEXT, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_text(p, trilha_text_of(names[outcomes[i].kind]));
  trilha_pg_array_end(p);
}

/* The codes, then the texts. */
static void add_errors(trilha_pg_parameters *p, const trilha_lane_outcome *outcomes, size_t count) {
  for (int part = 0; part < 2; part++) {
    trilha_pg_array_begin(p, TRILHA_PG_TEXT, count);
    for (size_t i = 0; i < count; i++) {
      const trilha_text parts[] = {outcomes[i].code, outcomes[i].text};
      trilha_pg_element_text(p, trilha_outcome_has_cause(outcomes[i].kind) ? parts[part] : (trilha_text){0});
    }
    trilha_pg_array_end(p);
  }
}

static void add_causes(trilha_pg_parameters *p, const trilha_lane_outcome *outcomes, size_t count) {
  while (count > 0 && outcomes[count - 1].cause == NULL) count--;
  trilha_pg_array_begin(p, TRILHA_PG_TEXT, count * TRILHA_CAUSE_COLUMNS);
  for (size_t i = 0; i < count; i++)
    for (int column = 0; column < TRILHA_CAUSE_COLUMNS; column++)
      trilha_pg_element_text(p, trilha_cause_column(outcomes[i].cause, column));
  trilha_pg_array_end(p);
}

static void add_last_messages(trilha_pg_parameters *p, const trilha_lane_outcome *outcomes, size_t count) {
  int64_t server_us = count > 0 ? outcomes[0].lease->server_us : 0;
  trilha_pg_array_begin(p, TRILHA_PG_UUID, count);
  for (size_t i = 0; i < count; i++) {
    unsigned char id[16];
    if (outcomes[i].last != NULL && trilha_uuid_parse(trilha_text_of(outcomes[i].last->message_id), id))
      trilha_pg_element_uuid(p, id);
    else
      trilha_pg_element_null(p);
    if (outcomes[i].lease->server_us != server_us) server_us = 0; /* matches no server, so all are checked */
  }
  trilha_pg_array_end(p);
  trilha_pg_add_time(p, server_us);
}

static void add_needed_server(trilha_pg_parameters *p, const trilha_lane_outcome *outcomes, size_t count) {
  bool is_needed = false;
  int64_t server_us = 0;
  for (size_t i = 0; i < count; i++) {
    if (!outcomes[i].needs_same_server) continue;
    server_us = !is_needed || outcomes[i].lease->server_us == server_us ? outcomes[i].lease->server_us : 0;
    is_needed = true;
  }
  if (is_needed)
    trilha_pg_add_time(p, server_us); /* 0 matches none */
  else
    trilha_pg_add_null(p, TRILHA_PG_TIMESTAMPTZ);
}

static trilha_status call_with_breakers(trilha_pg_outbox *o, trilha_pg_parameters *p, trilha_breaker_set *set,
                                        PGresult **ret_result, trilha_error *err) {
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  trilha_pg_write_breakers(&json, set);
  trilha_status status = trilha_buffer_check(&json, err);
  if (status != TRILHA_OK) return status;
  trilha_pg_add_jsonb(p, trilha_buffer_text(&json));
  status = trilha_pg_outbox_call(o, trilha_sql_postgres_outbox_settle_with_breakers, p, ret_result, err);
  set->stored = status == TRILHA_OK && PQntuples(*ret_result) > 0;
  set->revived = set->stored ? trilha_pg_get_i64(*ret_result, 0, 1) : 0;
  return status;
}

trilha_status trilha_pg_outbox_settle(trilha_outbox_store *store, trilha_text destination,
                                      trilha_lane_outcome *outcomes, size_t count, trilha_breaker_set *set,
                                      trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, destination);
  trilha_pg_array_begin(&p, TRILHA_PG_TID, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_tid(&p, outcomes[i].lease->place);
  trilha_pg_array_end(&p);
  trilha_pg_array_begin(&p, TRILHA_PG_TEXT, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_text(&p, outcomes[i].lease->tenant_id);
  trilha_pg_array_end(&p);
  trilha_pg_array_begin(&p, TRILHA_PG_TIMESTAMPTZ, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_time(&p, outcomes[i].lease->until_us);
  trilha_pg_array_end(&p);
  add_numbers(&p, outcomes, count, aggregate_of);
  add_numbers(&p, outcomes, count, token_of);
  add_numbers(&p, outcomes, count, next_of);
  add_kinds(&p, outcomes, count);
  add_numbers(&p, outcomes, count, delay_of);
  add_errors(&p, outcomes, count);
  add_last_messages(&p, outcomes, count);
  add_causes(&p, outcomes, count);
  add_needed_server(&p, outcomes, count);
  trilha_pg_outbox *o = trilha_pg_outbox_of(store);
  const trilha_status status = set != NULL
                                   ? call_with_breakers(o, &p, set, &r, err)
                                   : trilha_pg_outbox_call_often(o, trilha_sql_postgres_outbox_settle, &p, &r, err);
  if (status != TRILHA_OK) return status;
  const bool is_other_server = set == NULL ? PQntuples(r) == 0 : set->stored && PQgetisnull(r, 0, 0);
  for (size_t i = 0; i < count; i++) {
    outcomes[i].met_other_server = is_other_server;
    outcomes[i].settled = !is_other_server && (int)i < PQntuples(r) && trilha_pg_get_bool(r, (int)i, 0);
    outcomes[i].parked = outcomes[i].settled && (size_t)PQntuples(r) > count;
  }
  return TRILHA_OK;
}
