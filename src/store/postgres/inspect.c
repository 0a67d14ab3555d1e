/* store/postgres/inspect: runs the queries of queries/inspect.sql. */
#include "store/inspect.h"

#include "postgres_inspect_queries.h"
#include "store/postgres/outbox/outbox.h"

trilha_status trilha_postgres_inspect(trilha_outbox_store *store, trilha_inspection what, trilha_fact_visit visit,
                                      void *user, trilha_error *err) {
  const char *query =
      what == TRILHA_INSPECT_DATABASE ? trilha_sql_postgres_inspect_database : trilha_sql_postgres_inspect_aggregates;
  TRILHA_PG_RESULT_SCOPED *r = NULL;
  trilha_status status = trilha_pg_outbox_call(trilha_pg_outbox_of(store), query, NULL, &r, err);
  for (int i = 0; status == TRILHA_OK && i < PQntuples(r); i++)
    status = visit(user, trilha_pg_get_text(r, i, 0).data, trilha_pg_get_i64(r, i, 1), trilha_pg_get_text(r, i, 2));
  return status;
}
