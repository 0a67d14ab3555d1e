/* store/postgres/inspect: runs the queries of queries/inspect.sql. */
#include "store/inspect.h"

#include "base/error.h"
#include "postgres_inspect_queries.h"
#include "store/postgres/outbox/outbox.h"

static trilha_status visit_facts(trilha_pg_outbox *o, const char *query, bool optional, trilha_fact_visit visit,
                                 void *user, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_error error = {0};
  trilha_status status = trilha_pg_outbox_call(o, query, NULL, &r, &error);
  if (status != TRILHA_OK) {
    bool refused = trilha_pg_is_refusal(&error) || status == TRILHA_NOT_FOUND; /* as which an absent function comes */
    return optional && refused ? TRILHA_OK : trilha_error_copy(err, &error);
  }
  for (int i = 0; status == TRILHA_OK && i < PQntuples(r); i++)
    status = visit(user, trilha_pg_get_text(r, i, 0).data, trilha_pg_get_i64(r, i, 1), trilha_pg_get_text(r, i, 2));
  return status;
}

/* As the client names it: the server knows neither its host name nor the port in front of a proxy. */
static trilha_status visit_address(trilha_pg_outbox *o, trilha_fact_visit visit, void *user, trilha_error *err) {
  trilha_pg_connection *c = NULL;
  trilha_status status = trilha_pg_take_writer(o->s, trilha_deadline_in_ms(o->timeout_ms), &c, err);
  if (status != TRILHA_OK) return status;
  TRILHA_BUFFER_SCOPED address;
  trilha_buffer_init(&address, 0);
  trilha_buffer_add_format(&address, "%s:%s/%s", PQhost(c->pg), *PQport(c->pg) == '\0' ? "5432" : PQport(c->pg),
                           PQdb(c->pg));
  const bool pooled = c->pooled;
  trilha_pg_give_back(o->s, c);
  status = trilha_buffer_check(&address, err);
  if (status == TRILHA_OK && pooled) status = visit(user, "transaction_pooler", 1, (trilha_text){0});
  return status == TRILHA_OK ? visit(user, "address", 0, trilha_buffer_text(&address)) : status;
}

trilha_status trilha_postgres_inspect(trilha_outbox_store *store, trilha_inspection what, trilha_fact_visit visit,
                                      void *user, trilha_error *err) {
  trilha_pg_outbox *o = trilha_pg_outbox_of(store);
  if (what == TRILHA_INSPECT_AGGREGATES)
    return visit_facts(o, trilha_sql_postgres_inspect_aggregates, false, visit, user, err);
  trilha_status status = visit_facts(o, trilha_sql_postgres_inspect_database, false, visit, user, err);
  if (status == TRILHA_OK) status = visit_facts(o, trilha_sql_postgres_inspect_slots, true, visit, user, err);
  if (status == TRILHA_OK) status = visit_address(o, visit, user, err);
  return status == TRILHA_OK ? trilha_pg_inspect_hosts(o->s->target, visit, user, err) : status;
}

trilha_status trilha_postgres_check_url(trilha_text url, trilha_error *err) {
  trilha_pg_store *unconnected = NULL;
  const trilha_status status = trilha_pg_open_bare(&(trilha_store_options){.url = url}, &unconnected, err);
  trilha_pg_close(unconnected);
  return status;
}
