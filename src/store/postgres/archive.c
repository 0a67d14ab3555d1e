/* store/postgres/archive: runs the statements of queries/archive.sql. */
#include "store/postgres/archive.h"

#include "base/assert.h"
#include "delivery.h"
#include "postgres_archive_queries.h"
#include "postgres_internal.h"

static void watch(trilha_store *store, trilha_archive_watch *watched) {
  trilha_pg_of(store)->archive_watch = watched;
}

static trilha_status visit_rows(const PGresult *result, const trilha_archive_statement *statement, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  TRILHA_ASSERT(PQnfields(result) <= TRILHA_ARCHIVE_COLUMNS_MAX);
  for (int row = 0; status == TRILHA_OK && row < PQntuples(result); row++) {
    trilha_archive_value columns[TRILHA_ARCHIVE_COLUMNS_MAX] = {0};
    for (int i = 0; i < PQnfields(result); i++)
      columns[i] = (trilha_archive_value){.number = trilha_pg_get_i64(result, row, i),
                                          .text = trilha_pg_get_text(result, row, i)};
    status = statement->visit(statement->user, columns, err);
  }
  return status;
}

static trilha_status run(trilha_store *store, const trilha_archive_statement *statement, trilha_deadline deadline,
                         trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  for (size_t i = 0; i < statement->parameter_count; i++) {
    if (statement->parameters[i].is_text)
      trilha_pg_add_text(&p, statement->parameters[i].text);
    else
      trilha_pg_add_i64(&p, statement->parameters[i].number);
  }
  const char *sql = trilha_archive_statement_text(trilha_sql_postgres_archive_queries,
                                                  TRILHA_SQL_POSTGRES_ARCHIVE_QUERY_COUNT, statement->name);
  TRILHA_ASSERT(sql != NULL);
  const trilha_pg_step step = {.sql = sql, .parameters = &p, .once = true, .plan_anew = true};
  trilha_status status = statement->access == TRILHA_ARCHIVE_READ
                             ? trilha_pg_read(trilha_pg_of(store), &step, 1, deadline, &result, err)
                             : trilha_pg_write_step(trilha_pg_of(store), &step, deadline, &result, err);
  return status == TRILHA_OK && statement->visit != NULL ? visit_rows(result, statement, err) : status;
}

static trilha_status exclude_older(trilha_store *store, trilha_deadline deadline, trilha_error *err) {
  return run(store, &(trilha_archive_statement){"exclude_older", .access = TRILHA_ARCHIVE_ALTER}, deadline, err);
}

const trilha_archive_operations trilha_postgres_archive = {.watch = watch, .run = run, .exclude_older = exclude_older};
