/* store/postgres/archive: what the archive needs of PostgreSQL beside its statements. */
#include "store/postgres/archive.h"

#include "postgres_internal.h"
#include "store/postgres/statements.h"

static void watch(trilha_store *store, trilha_archive_watch *watched) {
  trilha_pg_of(store)->archive_watch = watched;
}

static trilha_status exclude_older(trilha_store *store, trilha_deadline deadline, trilha_error *err) {
  trilha_statement_call call = trilha_sql_archive_exclude_older();
  call.deadline = &deadline;
  return trilha_postgres_statements.on_log(store, &call, err);
}

static trilha_status exclude_key_readers(trilha_store *store, trilha_deadline deadline, trilha_error *err) {
  trilha_statement_call call = trilha_sql_archive_exclude_key_readers();
  call.deadline = &deadline;
  return trilha_postgres_statements.on_log(store, &call, err);
}

const trilha_archive_operations trilha_postgres_archive = {
    .watch = watch, .exclude_older = exclude_older, .exclude_key_readers = exclude_key_readers};
