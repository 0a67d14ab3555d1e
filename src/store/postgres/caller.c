/* store/postgres/caller: a query on a connection of the caller's, whatever encoding that speaks. */
#include <stdio.h>
#include <string.h>

#include "postgres_internal.h"

static PGresult *ask(PGconn *pg, const char *sql, const trilha_pg_parameters *p) {
  const char *values[TRILHA_PG_PARAMETERS_MAX];
  int formats[TRILHA_PG_PARAMETERS_MAX];
  for (int i = 0; i < p->count; i++) {
    values[i] = p->sizes[i] < 0 ? NULL : p->bytes.data + p->starts[i];
    formats[i] = 1;
  }
  return PQexecParams(pg, sql, p->count, p->types, values, p->sizes, formats, 1);
}

static PGresult *speak(PGconn *pg, const char *encoding) {
  return PQexecParams(pg, trilha_sql_postgres_transaction_encoding, 1, NULL, &encoding, NULL, NULL, 0);
}

static bool failed(const PGresult *result) {
  return PQresultStatus(result) != PGRES_TUPLES_OK;
}

/* The server converts binary texts too. A failure takes the setting back with the transaction or its savepoint. */
PGresult *trilha_pg_ask_caller(PGconn *pg, const char *sql, const trilha_pg_parameters *p) {
  const char *spoken = PQparameterStatus(pg, "client_encoding");
  if (spoken == NULL || strcmp(spoken, "UTF8") == 0) return ask(pg, sql, p);
  char before[64];
  snprintf(before, sizeof before, "%s", spoken);
  PGresult *setting = speak(pg, "UTF8");
  if (failed(setting)) return setting;
  PQclear(setting);
  PGresult *result = ask(pg, sql, p);
  if (failed(result)) return result;
  setting = speak(pg, before);
  bool restored = !failed(setting);
  PQclear(restored ? setting : result);
  return restored ? result : setting;
}
