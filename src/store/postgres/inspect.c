/* store/postgres/inspect: runs the queries of queries/inspect.sql. */
#include "store/inspect.h"

#include "base/error.h"
#include "postgres_inspect_queries.h"
#include "store/postgres/outbox/outbox.h"
#include "store/postgres/url.h"

static trilha_status visit_rows(const PGresult *r, trilha_fact_visit visit, void *user) {
  trilha_status status = TRILHA_OK;
  for (int i = 0; status == TRILHA_OK && i < PQntuples(r); i++)
    status = visit(user, trilha_pg_get_text(r, i, 0).data, trilha_pg_get_i64(r, i, 1), trilha_pg_get_text(r, i, 2));
  return status;
}

typedef struct survey {
  PGresult *database, *slots; /* `slots` stays NULL where the server refuses that query */
  trilha_buffer address;
  bool pooled;
} survey;

static trilha_status ask(trilha_pg_store *s, trilha_pg_connection *c, const char *query, PGresult **ret_result,
                         trilha_error *err) {
  const trilha_pg_step step = {.sql = query, .once = true};
  return trilha_pg_write_on(s, c, &step, 1, 0, trilha_deadline_in_ms(s->lock_timeout_ms), ret_result, err);
}

/* The address is as the client names it: the server knows neither its host name nor the port in front of a proxy. */
static trilha_status take_survey(trilha_pg_store *s, survey *v, trilha_error *err) {
  trilha_pg_connection *c = NULL;
  trilha_error refusal = {0};
  trilha_status status = trilha_pg_take(s, TRILHA_PG_INSPECT, trilha_deadline_in_ms(s->lock_timeout_ms), &c, err);
  if (status != TRILHA_OK) return status;
  trilha_buffer_add_format(&v->address, "%s:%s/%s", PQhost(c->pg), *PQport(c->pg) == '\0' ? "5432" : PQport(c->pg),
                           PQdb(c->pg));
  v->pooled = c->pooled;
  status = ask(s, c, trilha_sql_postgres_inspect_database, &v->database, err);
  if (status == TRILHA_OK && ask(s, c, trilha_sql_postgres_inspect_slots, &v->slots, &refusal) != TRILHA_OK &&
      !trilha_pg_is_refusal(&refusal))
    status = trilha_error_copy(err, &refusal);
  trilha_pg_disconnect(c); /* or each inspection would leave one more open */
  trilha_pg_give_back(s, c);
  return status == TRILHA_OK ? trilha_buffer_check(&v->address, err) : status;
}

/* The string asks for TLS, and does not say whom to trust. */
static bool encrypts_without_verifying(const trilha_pg_target *target) {
  PQconninfoOption *options = trilha_pg_effective_options(target->conninfo);
  if (options == NULL) return false;
  const bool unverified = trilha_text_is(trilha_text_of(trilha_pg_conninfo_value(options, "sslmode")), "require") &&
                          !trilha_pg_has_root_file(trilha_pg_conninfo_value(options, "sslrootcert"));
  PQconninfoFree(options);
  return unverified;
}

static trilha_status visit_database(trilha_pg_store *s, trilha_fact_visit visit, void *user, trilha_error *err) {
  survey v = {0};
  trilha_status status = take_survey(s, &v, err);
  if (status == TRILHA_OK) status = visit_rows(v.database, visit, user);
  if (status == TRILHA_OK && v.slots != NULL) status = visit_rows(v.slots, visit, user);
  if (status == TRILHA_OK && v.pooled) status = visit(user, "transaction_pooler", 1, (trilha_text){0});
  if (status == TRILHA_OK && encrypts_without_verifying(s->target))
    status = visit(user, "tls_unverified", 1, (trilha_text){0});
  if (status == TRILHA_OK) status = visit(user, "address", 0, trilha_buffer_text(&v.address));
  trilha_pg_clear(&v.database);
  trilha_pg_clear(&v.slots);
  trilha_buffer_done(&v.address);
  return status == TRILHA_OK ? trilha_pg_inspect_hosts(s->target, visit, user, err) : status;
}

/* On the connection for inspections, because the others may all be waiting. */
static trilha_status visit_waits(trilha_pg_store *s, trilha_fact_visit visit, void *user, trilha_error *err) {
  trilha_pg_connection *c = NULL;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_status status = trilha_pg_take(s, TRILHA_PG_INSPECT, trilha_deadline_in_ms(s->lock_timeout_ms), &c, err);
  if (status != TRILHA_OK) return status;
  status = ask(s, c, trilha_sql_postgres_inspect_waits, &r, err);
  trilha_pg_disconnect(c);
  trilha_pg_give_back(s, c);
  return status == TRILHA_OK ? visit_rows(r, visit, user) : status;
}

trilha_status trilha_postgres_inspect(trilha_outbox_store *store, trilha_inspection what, trilha_fact_visit visit,
                                      void *user, trilha_error *err) {
  trilha_pg_outbox *o = trilha_pg_outbox_of(store);
  if (what == TRILHA_INSPECT_DATABASE) return visit_database(o->s, visit, user, err);
  if (what == TRILHA_INSPECT_WAITS) return visit_waits(o->s, visit, user, err);
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  const char *sql = what == TRILHA_INSPECT_AGGREGATES ? trilha_sql_postgres_inspect_aggregates
                                                      : trilha_sql_postgres_inspect_aggregates_sample;
  const trilha_status status = trilha_pg_outbox_call(o, sql, NULL, &r, err);
  return status == TRILHA_OK ? visit_rows(r, visit, user) : status;
}

trilha_status trilha_postgres_check_url(trilha_text url, trilha_error *err) {
  trilha_pg_store *unconnected = NULL;
  const trilha_status status = trilha_pg_open_bare(&(trilha_store_options){.url = url}, &unconnected, err);
  trilha_pg_close(unconnected);
  return status;
}
