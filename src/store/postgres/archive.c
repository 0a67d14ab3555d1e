/* store/postgres/archive: what the archive needs of PostgreSQL beside its statements. */
#include "store/postgres/archive.h"

#include "postgres_internal.h"

static void watch(trilha_store *store, trilha_archive_watch *watched) {
  trilha_pg_of(store)->archive_watch = watched;
}

const trilha_archive_operations trilha_postgres_archive = {.watch = watch};
