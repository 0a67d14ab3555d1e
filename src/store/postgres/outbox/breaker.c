/* store/postgres/outbox/breaker: reads and stores the circuit breakers of destinations. */
#include "store/postgres/outbox/outbox.h"

static int64_t time_or_zero(const PGresult *r, int row, int column) {
  return PQgetisnull(r, row, column) ? 0 : trilha_pg_get_time(r, row, column);
}

trilha_status trilha_pg_outbox_breakers(trilha_outbox_store *store, trilha_stored_breaker_visit visit, void *user,
                                        trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_status status =
      trilha_pg_outbox_call(trilha_pg_outbox_of(store), trilha_sql_postgres_outbox_breakers, NULL, &r, err);
  for (int row = 0; status == TRILHA_OK && row < PQntuples(r); row++) {
    trilha_stored_breaker b = {.version = trilha_pg_get_i64(r, row, 1),
                               .failing_since_us = time_or_zero(r, row, 2),
                               .failures = trilha_pg_get_i64(r, row, 3),
                               .lanes = trilha_pg_get_i64(r, row, 4),
                               .opened_us = time_or_zero(r, row, 5),
                               .probes = trilha_pg_get_i64(r, row, 6),
                               .probe_us = time_or_zero(r, row, 7),
                               .retry_us = time_or_zero(r, row, 8),
                               .requested = trilha_pg_get_bool(r, row, 9),
                               .now_us = trilha_pg_get_time(r, row, 12)};
    trilha_stored_breaker_set_error(&b, trilha_pg_get_text(r, row, 10), trilha_pg_get_text(r, row, 11));
    status = visit(user, trilha_pg_get_text(r, row, 0), &b);
  }
  return status;
}

static void add_time_or_null(trilha_pg_parameters *p, int64_t us) {
  if (us == 0)
    trilha_pg_add_null(p, TRILHA_PG_TIMESTAMPTZ);
  else
    trilha_pg_add_time(p, us);
}

trilha_status trilha_pg_outbox_breaker_store(trilha_outbox_store *store, trilha_text destination,
                                             trilha_breaker_change *change, trilha_error *err) {
  const trilha_stored_breaker *b = &change->state;
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, destination);
  trilha_pg_add_i64(&p, b->version);
  add_time_or_null(&p, b->failing_since_us);
  trilha_pg_add_i64(&p, b->failures);
  trilha_pg_add_i64(&p, b->lanes);
  add_time_or_null(&p, b->opened_us);
  trilha_pg_add_i64(&p, b->probes);
  add_time_or_null(&p, b->probe_us);
  add_time_or_null(&p, b->retry_us);
  trilha_pg_add_bool(&p, b->requested);
  trilha_pg_add_text(&p, trilha_text_of(b->code));
  trilha_pg_add_text(&p, trilha_text_of(b->text));
  add_time_or_null(&p, change->revive_since_us);
  if (change->wake == TRILHA_WAKE_ONE)
    trilha_pg_add_null(&p, TRILHA_PG_BOOL);
  else
    trilha_pg_add_bool(&p, change->wake == TRILHA_WAKE_ALL);
  trilha_status status =
      trilha_pg_outbox_call(trilha_pg_outbox_of(store), trilha_sql_postgres_outbox_breaker_store, &p, &r, err);
  change->stored = status == TRILHA_OK && !PQgetisnull(r, 0, 0);
  change->revived = change->stored ? trilha_pg_get_i64(r, 0, 0) : 0;
  return status;
}
