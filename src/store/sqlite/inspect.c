/* store/sqlite/inspect: runs the queries of queries/inspect.sql. */
#include "store/inspect.h"

#include "sqlite_inspect_queries.h"
#include "store/sqlite/outbox/outbox.h"

typedef struct listener {
  trilha_fact_visit visit;
  void *user;
} listener;

static trilha_status visit_row(sqlite3_stmt *row, void *user) {
  const listener *l = user;
  return l->visit(l->user, trilha_sqlite_borrow(row, 0).data, sqlite3_column_int64(row, 1),
                  trilha_sqlite_borrow(row, 2));
}

trilha_status trilha_sqlite_inspect(trilha_outbox_store *store, trilha_inspection what, trilha_fact_visit visit,
                                    void *user, trilha_error *err) {
  if (what == TRILHA_INSPECT_WAITS) return TRILHA_OK;
  listener l = {visit, user};
  trilha_sqlite_reading reading = {.tell = visit_row, .user = &l};
  reading.query = what == TRILHA_INSPECT_DATABASE     ? trilha_sql_sqlite_inspect_database
                  : what == TRILHA_INSPECT_AGGREGATES ? trilha_sql_sqlite_inspect_aggregates
                                                      : trilha_sql_sqlite_inspect_aggregates_sample;
  return trilha_sqlite_outbox_read(store, &reading, err);
}
