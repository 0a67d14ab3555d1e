/* store/sqlite/outbox/routes: adds and removes routes through the views that applications use. */
#include "store/sqlite/outbox/outbox.h"

typedef struct route_change {
  const char *query;
  trilha_text pattern, destination;
  bool changed;
} route_change;

static trilha_status call_view(trilha_sqlite_connection *c, const char *prefix, route_change *change,
                               trilha_error *err) {
  TRILHA_SQLITE_SCOPED *call = NULL;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, change->query, &call, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(call, 1, change->pattern);
  trilha_sqlite_bind(call, 2, change->destination);
  const int before = sqlite3_total_changes(c->db); /* sqlite3_changes() does not count a trigger's rows */
  status = trilha_sqlite_outbox_run_enqueue(c, call, NULL, err);
  change->changed = sqlite3_total_changes(c->db) != before;
  return status;
}

static trilha_status change_route(trilha_outbox_store *store, route_change *change, trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  trilha_sqlite_connection *c = NULL;
  trilha_status status = trilha_sqlite_outbox_begin(o, &c, err);
  if (status != TRILHA_OK) return status;
  return trilha_sqlite_outbox_end(o, call_view(c, o->prefix, change, err), err);
}

trilha_status trilha_sqlite_outbox_route_add(trilha_outbox_store *store, trilha_text pattern, trilha_text destination,
                                             trilha_error *err) {
  route_change change = {.query = trilha_sql_sqlite_outbox_route_add, .pattern = pattern, .destination = destination};
  return change_route(store, &change, err);
}

trilha_status trilha_sqlite_outbox_route_remove(trilha_outbox_store *store, trilha_text pattern,
                                                trilha_text destination, trilha_error *err) {
  route_change change = {
      .query = trilha_sql_sqlite_outbox_route_remove, .pattern = pattern, .destination = destination};
  const trilha_status status = change_route(store, &change, err);
  if (status != TRILHA_OK || change.changed) return status;
  return trilha_error_set(err, TRILHA_NOT_FOUND, "ROUTE_NOT_FOUND",
                          "there is no such route; `trilha outbox routes` lists them");
}
