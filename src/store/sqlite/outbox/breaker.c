/* store/sqlite/outbox/breaker: reads and stores the circuit breakers of destinations. */
#include "store/sqlite/outbox/outbox.h"

typedef struct breaker_listener {
  trilha_stored_breaker_visit visit;
  void *user;
} breaker_listener;

static int64_t time_at(sqlite3_stmt *row, int column) {
  return trilha_timestamp_clamp(sqlite3_column_int64(row, column));
}

static trilha_status visit_row(sqlite3_stmt *row, void *user) {
  const breaker_listener *l = user;
  trilha_stored_breaker b = {.version = sqlite3_column_int64(row, 1),
                             .failing_since_us = time_at(row, 2),
                             .failures = sqlite3_column_int64(row, 3),
                             .lanes = sqlite3_column_int64(row, 4),
                             .opened_us = time_at(row, 5),
                             .probes = sqlite3_column_int64(row, 6),
                             .probe_us = time_at(row, 7),
                             .retry_us = time_at(row, 8),
                             .requested = sqlite3_column_int64(row, 9) != 0,
                             .now_us = trilha_clock_wall_us()};
  trilha_stored_breaker_set_error(&b, trilha_sqlite_borrow(row, 10), trilha_sqlite_borrow(row, 11));
  return l->visit(l->user, trilha_sqlite_borrow(row, 0), &b);
}

trilha_status trilha_sqlite_outbox_breakers(trilha_outbox_store *store, trilha_stored_breaker_visit visit, void *user,
                                            trilha_error *err) {
  breaker_listener listener = {visit, user};
  trilha_sqlite_reading r = {.query = trilha_sql_sqlite_outbox_breakers, .tell = visit_row, .user = &listener};
  return trilha_sqlite_outbox_read(store, &r, err);
}

/* Runs a statement whose parameters are the destination and the time. */
static trilha_status run_for(trilha_sqlite_connection *c, const char *prefix, const char *query, int64_t destination,
                             trilha_error *err) {
  TRILHA_SQLITE_SCOPED *s = NULL;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, query, &s, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(s, 1, destination);
  sqlite3_bind_int64(s, 2, trilha_clock_wall_us());
  return trilha_sqlite_outbox_run(c, s, NULL, err);
}

static trilha_status revive(trilha_sqlite_connection *c, const char *prefix, int64_t destination,
                            trilha_breaker_change *change, trilha_error *err) {
  TRILHA_SQLITE_SCOPED *s = NULL;
  int changes = 0;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_breaker_revive, &s, err);
  if (status != TRILHA_OK) return status;
  sqlite3_bind_int64(s, 1, destination);
  sqlite3_bind_int64(s, 2, trilha_clock_wall_us());
  trilha_sqlite_bind(s, 3, trilha_text_of(change->state.code));
  sqlite3_bind_int64(s, 4, change->revive_since_us);
  status = trilha_sqlite_outbox_run(c, s, &changes, err);
  change->revived = changes;
  return status;
}

static trilha_status store_in(trilha_sqlite_connection *c, const char *prefix, int64_t destination,
                              trilha_breaker_change *change, trilha_error *err) {
  const trilha_stored_breaker *b = &change->state;
  const int64_t numbers[] = {destination,  b->version, b->failing_since_us, b->failures, b->lanes,
                             b->opened_us, b->probes,  b->probe_us,         b->retry_us, b->requested};
  const int count = (int)(sizeof numbers / sizeof numbers[0]);
  TRILHA_SQLITE_SCOPED *s = NULL;
  int changes = 0;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_breaker_store, &s, err);
  if (status != TRILHA_OK) return status;
  for (int i = 0; i < count; i++) sqlite3_bind_int64(s, i + 1, numbers[i]);
  trilha_sqlite_bind(s, count + 1, trilha_text_of(b->code));
  trilha_sqlite_bind(s, count + 2, trilha_text_of(b->text));
  status = trilha_sqlite_outbox_run(c, s, &changes, err);
  change->stored = status == TRILHA_OK && changes == 1;
  if (change->stored && change->revive_since_us != 0) status = revive(c, prefix, destination, change, err);
  if (status == TRILHA_OK && change->stored && change->wake != TRILHA_WAKE_NONE)
    status = run_for(
        c, prefix,
        change->wake == TRILHA_WAKE_ONE ? trilha_sql_sqlite_outbox_lane_wake : trilha_sql_sqlite_outbox_lanes_wake,
        destination, err);
  return status;
}

trilha_status trilha_sqlite_outbox_breaker_store(trilha_outbox_store *store, trilha_text destination,
                                                 trilha_breaker_change *change, trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  trilha_sqlite_connection *c = NULL;
  int64_t number = 0;
  trilha_status status = trilha_sqlite_outbox_begin(o, &c, err);
  if (status != TRILHA_OK) return status;
  status = trilha_sqlite_outbox_destination(c, o->prefix, destination, &number, err);
  if (status == TRILHA_OK) status = store_in(c, o->prefix, number, change, err);
  return trilha_sqlite_outbox_end(o, status, err);
}
