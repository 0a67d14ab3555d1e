/* store/postgres/outbox/claim: calls outbox_claim, outbox_claim_granted or outbox_claim_suspect, and decodes their
 * rows. */
#include "base/assert.h"
#include "base/error.h"
#include "store/postgres/outbox/outbox.h"

static trilha_status copy(trilha_arena *arena, trilha_text from, trilha_text *ret_text, trilha_error *err) {
  char *data = trilha_arena_copy(arena, from);
  if (data == NULL) return trilha_error_no_memory(err);
  *ret_text = (trilha_text){data, from.size};
  return TRILHA_OK;
}

/* The result's columns: those that rows share, then those of a lease, of a tenant and of the summary. */
enum { KIND, TENANT_ID };
enum {
  AGGREGATE_ID = TENANT_ID + 1,
  AGGREGATE_TYPE,
  AGGREGATE_KEY,
  HEAD_SEQUENCE,
  ATTEMPTS,
  LEASE_TOKEN,
  LEASE_UNTIL,
  PLACE,
  FAILED_AT,
  FAILING_SINCE,
  EXPIRED_LEASES,
  ERROR_CODE,
  HAS_BREAKER
};
enum { DUE_FROM = HAS_BREAKER + 1, LEASED_FROM, TAKEN, MORE_DUE };
enum { NEXT_AFTER = MORE_DUE + 1, GATE, DESTINATION_FAILING, OUTAGE_SINCE, ANY_THROTTLED, SERVER_STARTED_AT };

static bool column_is(const PGresult *r, int row, int column, const char *value) {
  return trilha_text_is(trilha_pg_get_text(r, row, column), value);
}

static trilha_status read_lease(const PGresult *r, int row, trilha_arena *arena, trilha_lane_lease *out,
                                trilha_error *err) {
  *out = (trilha_lane_lease){.aggregate_id = trilha_pg_get_i64(r, row, AGGREGATE_ID),
                             .head_sequence = trilha_pg_get_i64(r, row, HEAD_SEQUENCE),
                             .attempts = trilha_pg_get_i64(r, row, ATTEMPTS),
                             .token = trilha_pg_get_i64(r, row, LEASE_TOKEN),
                             .until_us = trilha_pg_get_time(r, row, LEASE_UNTIL),
                             .place = trilha_pg_get_tid(r, row, PLACE),
                             .failed_us = trilha_pg_time_or_zero(r, row, FAILED_AT),
                             .has_breaker = trilha_pg_get_bool(r, row, HAS_BREAKER)};
  if (out->attempts > 0) {
    out->failing_since_us = trilha_pg_time_or_zero(r, row, FAILING_SINCE);
    out->expired_leases = PQgetisnull(r, row, EXPIRED_LEASES) ? 0 : trilha_pg_get_i64(r, row, EXPIRED_LEASES);
  }
  trilha_status status = copy(arena, trilha_pg_get_text(r, row, TENANT_ID), &out->tenant_id, err);
  if (status == TRILHA_OK) status = copy(arena, trilha_pg_get_text(r, row, AGGREGATE_TYPE), &out->aggregate_type, err);
  if (status == TRILHA_OK) status = copy(arena, trilha_pg_get_text(r, row, AGGREGATE_KEY), &out->aggregate_key, err);
  if (status == TRILHA_OK && out->failed_us != 0)
    status = copy(arena, trilha_pg_get_text(r, row, ERROR_CODE), &out->error_code, err);
  return status;
}

static void add_floor(trilha_pg_parameters *p, int64_t since_us) {
  if (since_us == INT64_MIN)
    trilha_pg_element_null(p);
  else
    trilha_pg_element_time(p, since_us);
}

static void add_known(trilha_pg_parameters *p, const trilha_claim *claim) {
  trilha_pg_array_begin(p, TRILHA_PG_TEXT, claim->known_count);
  for (size_t i = 0; i < claim->known_count; i++) trilha_pg_element_text(p, claim->known[i].tenant_id);
  trilha_pg_array_end(p);
  trilha_pg_array_begin(p, TRILHA_PG_TIMESTAMPTZ, claim->known_count);
  for (size_t i = 0; i < claim->known_count; i++) add_floor(p, claim->known[i].since_us);
  trilha_pg_array_end(p);
  trilha_pg_array_begin(p, TRILHA_PG_TIMESTAMPTZ, claim->known_count);
  for (size_t i = 0; i < claim->known_count; i++) add_floor(p, claim->known[i].leased_since_us);
  trilha_pg_array_end(p);
}

static int64_t read_floor(const PGresult *r, int row, int column) {
  return PQgetisnull(r, row, column) ? INT64_MIN : trilha_pg_get_time(r, row, column);
}

static void report_tenant(const trilha_claim *claim, const PGresult *r, int row) {
  const trilha_tenant_look look = {.floor = {.tenant_id = trilha_pg_get_text(r, row, TENANT_ID),
                                             .since_us = read_floor(r, row, DUE_FROM),
                                             .leased_since_us = read_floor(r, row, LEASED_FROM)},
                                   .taken = trilha_pg_get_i64(r, row, TAKEN),
                                   .more = trilha_pg_get_bool(r, row, MORE_DUE)};
  if (claim->looked != NULL) claim->looked(claim->user, &look);
}

static trilha_claim_gate read_gate(const PGresult *r, int row) {
  return (trilha_claim_gate){.shut = column_is(r, row, GATE, "shut"),
                             .probe = column_is(r, row, GATE, "probe"),
                             .failing = trilha_pg_get_bool(r, row, DESTINATION_FAILING),
                             .any_throttled = trilha_pg_get_bool(r, row, ANY_THROTTLED),
                             .any_expired = row > 0 && column_is(r, row - 1, KIND, "expired"),
                             .outage_since_us = trilha_pg_time_or_zero(r, row, OUTAGE_SINCE),
                             .server_us = trilha_pg_time_or_zero(r, row, SERVER_STARTED_AT)};
}

static void add_limit(trilha_pg_parameters *p, int64_t limit) {
  if (limit == 0)
    trilha_pg_add_null(p, TRILHA_PG_INT8);
  else
    trilha_pg_add_i64(p, limit);
}

static void add_limits(trilha_pg_parameters *p, const trilha_claim *claim) {
  if (claim->limits.json.data == NULL)
    trilha_pg_add_null(p, TRILHA_PG_JSONB);
  else
    trilha_pg_add_jsonb(p, claim->limits.json);
}

static void add_round(trilha_pg_parameters *p, const trilha_claim *claim) {
  trilha_pg_add_text(p, claim->after);
  trilha_pg_add_i64(p, claim->lanes);
  add_known(p, claim);
  add_limit(p, claim->share);
  trilha_pg_array_begin(p, TRILHA_PG_TEXT, claim->share_count);
  for (size_t i = 0; i < claim->share_count; i++) trilha_pg_element_text(p, claim->shares[i].tenant_id);
  trilha_pg_array_end(p);
  trilha_pg_array_begin(p, TRILHA_PG_INT8, claim->share_count);
  for (size_t i = 0; i < claim->share_count; i++) trilha_pg_element_i64(p, claim->shares[i].lanes);
  trilha_pg_array_end(p);
  trilha_pg_add_bool(p, claim->known_only);
}

static trilha_status call_claim(trilha_pg_outbox *o, const trilha_claim *claim, PGresult **ret_result,
                                trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, claim->destination);
  trilha_pg_add_text(&p, claim->owner);
  add_limit(&p, claim->quota);
  trilha_pg_add_i64(&p, claim->lease_ms);
  trilha_pg_add_time_or_null(&p, claim->failed_before_us);
  trilha_pg_add_time(&p, claim->started_us);
  add_limit(&p, claim->max_in_flight);
  if (claim->suspect != 0) {
    trilha_pg_add_i64(&p, claim->suspect);
    add_limits(&p, claim);
    return trilha_pg_outbox_call(o, trilha_sql_postgres_outbox_claim_suspect, &p, ret_result, err);
  }
  if (claim->grant_count == 0) {
    add_round(&p, claim);
    add_limits(&p, claim);
    return trilha_pg_outbox_call_often(o, trilha_sql_postgres_outbox_claim, &p, ret_result, err);
  }
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  trilha_pg_write_grants(&json, claim);
  const trilha_status status = trilha_buffer_check(&json, err);
  if (status != TRILHA_OK) return status;
  trilha_pg_add_jsonb(&p, trilha_buffer_text(&json));
  trilha_pg_add_i64(&p, claim->probe_ms);
  add_limits(&p, claim);
  return trilha_pg_outbox_call(o, trilha_sql_postgres_outbox_claim_throttled, &p, ret_result, err);
}

trilha_status trilha_pg_outbox_claim(trilha_outbox_store *store, const trilha_claim *claim, trilha_arena *arena,
                                     trilha_lane_lease *leases, size_t *ret_count, trilha_text *ret_after,
                                     trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_status status = call_claim(trilha_pg_outbox_of(store), claim, &r, err);
  if (status != TRILHA_OK) return status;
  const int summary = PQntuples(r) - 1;
  TRILHA_ASSERT(summary >= 0 && column_is(r, summary, KIND, "summary"));
  const int64_t server_us = trilha_pg_time_or_zero(r, summary, SERVER_STARTED_AT);
  trilha_claim_gate gate = read_gate(r, summary);
  int64_t count = 0, taken = 0;
  for (int row = 0; row < summary; row++) {
    if (column_is(r, row, KIND, "lease")) {
      TRILHA_ASSERT(count < claim->lanes);
      status = read_lease(r, row, arena, &leases[count], err);
      if (status != TRILHA_OK) return status;
      leases[count++].server_us = server_us;
    } else if (column_is(r, row, KIND, "skipped")) {
      gate.skipped = trilha_pg_get_i64(r, row, TAKEN);
    } else if (column_is(r, row, KIND, "tenant")) {
      taken += trilha_pg_get_i64(r, row, TAKEN);
      report_tenant(claim, r, row);
    } else if (column_is(r, row, KIND, "suspect")) {
      gate.any_suspect = true;
    }
  }
  TRILHA_ASSERT(claim->grant_count > 0 || count <= taken);
  status = copy(arena, trilha_pg_get_text(r, summary, NEXT_AFTER), ret_after, err);
  if (claim->ret_gate != NULL) *claim->ret_gate = gate;
  if (status == TRILHA_OK) *ret_count = (size_t)count;
  return status;
}
