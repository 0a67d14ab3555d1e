/* store/postgres/outbox/breaker: reads and stores the circuit breakers of destinations and tenants. */
#include "base/assert.h"
#include "base/error.h"
#include "json/json.h"
#include "store/postgres/outbox/outbox.h"

int64_t trilha_pg_time_or_zero(const PGresult *r, int row, int column) {
  return PQgetisnull(r, row, column) ? 0 : trilha_pg_get_time(r, row, column);
}

trilha_status trilha_pg_outbox_breakers(trilha_outbox_store *store, trilha_stored_breaker_visit visit, void *user,
                                        trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_status status =
      trilha_pg_outbox_call(trilha_pg_outbox_of(store), trilha_sql_postgres_outbox_breakers, NULL, &r, err);
  for (int row = 0; status == TRILHA_OK && row < PQntuples(r); row++) {
    trilha_stored_breaker b = {.version = trilha_pg_get_i64(r, row, 1),
                               .failing_since_us = trilha_pg_time_or_zero(r, row, 2),
                               .failures = trilha_pg_get_i64(r, row, 3),
                               .lanes = trilha_pg_get_i64(r, row, 4),
                               .opened_us = trilha_pg_time_or_zero(r, row, 5),
                               .probes = trilha_pg_get_i64(r, row, 6),
                               .probe_us = trilha_pg_time_or_zero(r, row, 7),
                               .retry_us = trilha_pg_time_or_zero(r, row, 8),
                               .requested = trilha_pg_get_bool(r, row, 9),
                               .now_us = trilha_pg_get_time(r, row, 12)};
    trilha_stored_breaker_set_error(&b, trilha_pg_get_text(r, row, 10), trilha_pg_get_text(r, row, 11));
    status = visit(user, trilha_pg_get_text(r, row, 0), &b);
  }
  return status;
}

void trilha_pg_add_time_or_null(trilha_pg_parameters *p, int64_t us) {
  if (us == 0)
    trilha_pg_add_null(p, TRILHA_PG_TIMESTAMPTZ);
  else
    trilha_pg_add_time(p, us);
}

trilha_status trilha_pg_outbox_breakers_read(trilha_outbox_store *store, trilha_text destination,
                                             trilha_breaker_set *set, trilha_error *err) {
  enum { ITEM, VERSION, STATE, SINCE, FAILURES, LANES, OPENED, PROBES, PROBE, RETRY, THROTTLED, SLOW, NOW };
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, destination);
  trilha_pg_array_begin(&p, TRILHA_PG_TEXT, set->count - 1);
  for (size_t i = 1; i < set->count; i++) trilha_pg_element_text(&p, set->items[i].tenant_id);
  trilha_pg_array_end(&p);
  for (size_t i = 0; i < set->count; i++) set->items[i] = (trilha_breaker){.tenant_id = set->items[i].tenant_id};
  const trilha_status status =
      trilha_pg_outbox_call(trilha_pg_outbox_of(store), trilha_sql_postgres_outbox_breakers_read, &p, &r, err);
  for (int row = 0; status == TRILHA_OK && row < PQntuples(r); row++) {
    const size_t item = (size_t)trilha_pg_get_i64(r, row, ITEM);
    if (item >= set->count) continue;
    set->now_us = trilha_pg_get_time(r, row, NOW);
    set->items[item] = (trilha_breaker){.tenant_id = set->items[item].tenant_id,
                                        .version = trilha_pg_get_i64(r, row, VERSION),
                                        .state = trilha_breaker_state_of(trilha_pg_get_text(r, row, STATE)),
                                        .failing_since_us = trilha_pg_time_or_zero(r, row, SINCE),
                                        .failures = trilha_pg_get_i64(r, row, FAILURES),
                                        .lanes = trilha_pg_get_i64(r, row, LANES),
                                        .opened_us = trilha_pg_time_or_zero(r, row, OPENED),
                                        .probes = trilha_pg_get_i64(r, row, PROBES),
                                        .probe_us = trilha_pg_time_or_zero(r, row, PROBE),
                                        .retry_us = trilha_pg_time_or_zero(r, row, RETRY),
                                        .throttled_until_us = trilha_pg_time_or_zero(r, row, THROTTLED),
                                        .slow_until_us = trilha_pg_time_or_zero(r, row, SLOW)};
  }
  return status;
}

trilha_status trilha_pg_outbox_throttled_tenants(trilha_outbox_store *store, const trilha_claim *claim,
                                                 trilha_throttled_list *list, trilha_arena *arena, trilha_error *err) {
  enum { TENANT, VERSION, STATE, SINCE, SLOW, PROBE_DUE, SERVED, SKIPPED };
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, claim->destination);
  trilha_pg_add_i64(&p, claim->lanes);
  trilha_pg_add_bool(&p, list->with_slow);
  trilha_pg_add_time(&p, claim->started_us);
  trilha_pg_add_time_or_null(&p, claim->failed_before_us);
  for (int kind = 0; kind < TRILHA_THROTTLED_KINDS; kind++) trilha_pg_add_time_or_null(&p, list->from_us[kind]);
  const trilha_status status =
      trilha_pg_outbox_call(trilha_pg_outbox_of(store), trilha_sql_postgres_outbox_throttled_tenants, &p, &r, err);
  if (status != TRILHA_OK) return status;
  const int summary = PQntuples(r) - 1;
  TRILHA_ASSERT(summary >= 0 && summary <= TRILHA_THROTTLED_KINDS * claim->lanes);
  list->count = (size_t)summary;
  list->skipped = trilha_pg_get_i64(r, summary, SKIPPED);
  list->now_us = trilha_pg_get_time(r, summary, SERVED);
  for (int row = 0; row < summary; row++) {
    trilha_text name = trilha_pg_get_text(r, row, TENANT);
    name.data = trilha_arena_copy(arena, name);
    if (name.data == NULL) return trilha_error_no_memory(err);
    list->tenants[row] = (trilha_throttled_tenant){.tenant_id = name,
                                                   .version = trilha_pg_get_i64(r, row, VERSION),
                                                   .failing_since_us = trilha_pg_time_or_zero(r, row, SINCE),
                                                   .served_us = trilha_pg_get_time(r, row, SERVED),
                                                   .state = trilha_breaker_state_of(trilha_pg_get_text(r, row, STATE)),
                                                   .slow = trilha_pg_get_bool(r, row, SLOW),
                                                   .probe_due = trilha_pg_get_bool(r, row, PROBE_DUE)};
  }
  return status;
}

static void write_text(trilha_buffer *json, const char *name, trilha_text text) {
  if (text.data == NULL) return;
  trilha_buffer_add_format(json, ",\"%s\":", name);
  trilha_json_write_string(json, text);
}

static void write_time(trilha_buffer *json, const char *name, int64_t us) {
  char text[TRILHA_TIMESTAMP_SIZE];
  if (us == 0) return;
  trilha_timestamp_format(us, text);
  write_text(json, name, trilha_text_of(text));
}

void trilha_pg_write_breakers(trilha_buffer *json, const trilha_breaker_set *set) {
  trilha_buffer_add_char(json, '[');
  for (const trilha_breaker *b = set->items; b < set->items + set->count; b++) {
    if (!b->changed) continue;
    trilha_buffer_add_format(json, "%s{\"version\":%lld,\"failures\":%lld,\"lanes\":%lld,\"probes\":%lld,\"wake\":%d",
                             json->size > 1 ? "," : "", (long long)b->version, (long long)b->failures,
                             (long long)b->lanes, (long long)b->probes, b->wake);
    write_text(json, "tenant", b->tenant_id);
    write_text(json, "state", trilha_text_of(trilha_breaker_state_name(b->state)));
    write_text(json, "code", b->code);
    if (b == set->items) write_text(json, "cause", b->cause);
    write_time(json, "failing_since", b->failing_since_us);
    write_time(json, "opened_at", b->opened_us);
    write_time(json, "probe_at", b->probe_us);
    write_time(json, "retry_at", b->retry_us);
    write_time(json, "throttled_until", b->throttled_until_us);
    write_time(json, "slow_until", b->slow_until_us);
    write_time(json, "revive_since", b->revive_since_us);
    trilha_buffer_add_char(json, '}');
  }
  trilha_buffer_add_char(json, ']');
}

void trilha_pg_write_grants(trilha_buffer *json, const trilha_claim *claim) {
  trilha_buffer_add_char(json, '[');
  for (const trilha_throttled_tenant *t = claim->grants; t < claim->grants + claim->grant_count; t++) {
    trilha_buffer_add_format(json,
                             "%s{\"version\":%lld,\"lanes\":%lld,\"retries\":%lld,\"newest_first\":%d,\"probe\":%d",
                             t > claim->grants ? "," : "", (long long)t->version, (long long)t->lanes,
                             (long long)t->retries, t->newest_first, t->probe);
    write_text(json, "tenant", t->tenant_id);
    trilha_buffer_add_char(json, '}');
  }
  trilha_buffer_add_char(json, ']');
}
