/* store/sqlite/outbox/routes: adds and removes routes through the views that applications use. */
#include <string.h>

#include "sqlite_outbox_migrations.h"
#include "store/sqlite/outbox/outbox.h"

typedef struct route_change {
  const char *query;
  trilha_text pattern, destination;
  bool changed;
} route_change;

static trilha_status has_view(trilha_sqlite_connection *c, const char *prefix, trilha_text name, bool *ret_found,
                              trilha_error *err) {
  TRILHA_SQLITE_SCOPED *find = NULL;
  const trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_has_view, &find, err);
  if (status != TRILHA_OK) return status;
  trilha_sqlite_bind(find, 1, name);
  return trilha_sqlite_step(c, find, ret_found, err);
}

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

static const char *views_sql(void) {
  const trilha_sql_migration *migration = trilha_sql_sqlite_outbox_migrations;
  while (strcmp(migration->name, "20270101010000_outbox_route_views") != 0) migration++;
  return migration->sql;
}

/* Routes can be changed before an outbox is upgraded. The views then exist only within this transaction. */
static trilha_status call_before_upgrade(trilha_sqlite_connection *c, const char *prefix, route_change *change,
                                         trilha_error *err) {
  bool reuses_slots = false;
  trilha_status status = has_view(c, prefix, TRILHA_TEXT("outbox_destination_unused"), &reuses_slots, err);
  if (status == TRILHA_OK && !reuses_slots)
    status = trilha_sqlite_outbox_run_script(c, prefix, trilha_sql_sqlite_outbox_none_unused_create, err);
  if (status == TRILHA_OK) status = trilha_sqlite_outbox_run_script(c, prefix, views_sql(), err);
  if (status == TRILHA_OK) status = call_view(c, prefix, change, err);
  if (status == TRILHA_OK)
    status = trilha_sqlite_outbox_run_script(c, prefix, trilha_sql_sqlite_outbox_route_views_drop, err);
  if (status == TRILHA_OK && !reuses_slots)
    status = trilha_sqlite_outbox_run_script(c, prefix, trilha_sql_sqlite_outbox_none_unused_drop, err);
  return status;
}

static trilha_status change_route(trilha_outbox_store *store, route_change *change, trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  trilha_sqlite_connection *c = NULL;
  bool upgraded = false;
  trilha_status status = trilha_sqlite_outbox_begin(o, &c, err);
  if (status != TRILHA_OK) return status;
  status = has_view(c, o->prefix, TRILHA_TEXT("outbox_route_add"), &upgraded, err);
  if (status == TRILHA_OK)
    status = upgraded ? call_view(c, o->prefix, change, err) : call_before_upgrade(c, o->prefix, change, err);
  return trilha_sqlite_outbox_end(o, status, err);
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
