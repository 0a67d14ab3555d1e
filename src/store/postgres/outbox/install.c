/* store/postgres/outbox/install: a producer's outbox and inbox, migrated in one transaction in the producer's schema.
 */
#include "store/postgres/install/install.h"
#include "postgres_outbox_migrations.h"
#include "store/postgres/outbox/outbox.h"

enum { MIGRATIONS = TRILHA_SQL_POSTGRES_OUTBOX_MIGRATION_COUNT };

static trilha_status inspect(trilha_pg_upgrade *u, trilha_error *err) {
  const trilha_pg_marks marks = {.outbox = u->outbox};
  TRILHA_PG_RESULT_SCOPED *installed = NULL;
  TRILHA_PG_RESULT_SCOPED *rows = NULL;
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, trilha_text_of(u->outbox));
  trilha_status status =
      trilha_pg_install_query(u->c, trilha_sql_postgres_outbox_has_book, &marks, &p, &installed, err);
  if (status != TRILHA_OK || !trilha_pg_get_bool(installed, 0, 0)) return status;
  status = trilha_pg_install_query(u->c, trilha_sql_postgres_outbox_migrations_list, &marks, NULL, &rows, err);
  return status == TRILHA_OK ? trilha_pg_install_compare(rows, &u->found, err) : status;
}

trilha_status trilha_pg_outbox_install(trilha_outbox_store *store, bool dry_run, trilha_migration_report report,
                                       void *user, trilha_error *err) {
  const trilha_pg_outbox *o = trilha_pg_outbox_of(store);
  bool applied[MIGRATIONS] = {false};
  trilha_pg_upgrade u = {.s = o->s,
                         .outbox = o->schema,
                         .dry_run = dry_run,
                         .found = {trilha_sql_postgres_outbox_migrations, MIGRATIONS, applied, .outbox = true},
                         .inspect = inspect};
  trilha_error cause = {0};
  const trilha_status status = trilha_pg_upgrade_run(&u, report, user, &cause);
  if (status == TRILHA_OK) return status;
  /* The first migration begins with this sequence, which outlives the tables. */
  if (strcmp(cause.sqlstate, "42P07") != 0 || strstr(cause.text, "outbox_lease_token") == NULL)
    return trilha_error_copy(err, &cause);
  return trilha_error_set(
      err, TRILHA_CORRUPT, "STORE_ALTERED",
      "the outbox's tables were dropped from the schema %s, as TypeORM's synchronize(true) does: restore a backup, or "
      "drop that schema with all its objects and install again. Keep your own tables in another schema",
      o->schema);
}
