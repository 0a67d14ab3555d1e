/* store/sqlite/outbox/gauges: reads the metrics and the quotas. */
#include "store/sqlite/outbox/outbox.h"

typedef struct gauge_listener {
  trilha_outbox_gauge_visit visit;
  void *user;
} gauge_listener;

static trilha_status tell_gauge(sqlite3_stmt *row, void *user) {
  const gauge_listener *l = user;
  const trilha_outbox_gauge gauge = {.name = trilha_sqlite_borrow(row, 0),
                                     .label = trilha_sqlite_borrow(row, 1),
                                     .value = sqlite3_column_int64(row, 2)};
  return l->visit(l->user, &gauge);
}

trilha_status trilha_sqlite_outbox_gauges(trilha_outbox_store *store, trilha_outbox_gauge_visit visit, void *user,
                                          trilha_error *err) {
  gauge_listener listener = {visit, user};
  int64_t now_us = trilha_clock_wall_us();
  trilha_sqlite_reading r = {.query = trilha_sql_sqlite_outbox_gauges,
                             .bind = trilha_sqlite_bind_now,
                             .values = &now_us,
                             .tell = tell_gauge,
                             .user = &listener};
  return trilha_sqlite_outbox_read(store, &r, err);
}

typedef struct quota_listener {
  trilha_outbox_quota_visit visit;
  void *user;
} quota_listener;

static trilha_status tell_quota(sqlite3_stmt *row, void *user) {
  const quota_listener *l = user;
  const trilha_outbox_quota quota = {.destination = trilha_sqlite_borrow(row, 0),
                                     .quota = sqlite3_column_int64(row, 1),
                                     .tenants = sqlite3_column_int64(row, 2),
                                     .tenant_id = trilha_sqlite_borrow(row, 3),
                                     .leases = sqlite3_column_int64(row, 4)};
  return l->visit(l->user, &quota);
}

trilha_status trilha_sqlite_outbox_quotas(trilha_outbox_store *store, trilha_outbox_quota_visit visit, void *user,
                                          trilha_error *err) {
  quota_listener listener = {visit, user};
  int64_t now_us = trilha_clock_wall_us();
  trilha_sqlite_reading r = {.query = trilha_sql_sqlite_outbox_quotas,
                             .bind = trilha_sqlite_bind_now,
                             .values = &now_us,
                             .tell = tell_quota,
                             .user = &listener};
  return trilha_sqlite_outbox_read(store, &r, err);
}
