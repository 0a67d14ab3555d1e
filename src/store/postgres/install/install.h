/* store/postgres/install: what migrating the log and an outbox share. Private header.
 *
 * Throughout, `outbox` is the checked name of an outbox's schema, and NULL stands for the log. */
#ifndef TRILHA_STORE_POSTGRES_INSTALL_INSTALL_H
#define TRILHA_STORE_POSTGRES_INSTALL_INSTALL_H

#include "postgres_install_queries.h"
#include "store/migrations.h"
#include "store/postgres/postgres_internal.h"
#include "store/postgres/setup.h"

/* --- template.c ------------------------------------------------------------------------------------------ */

/* The values of the marks in sql/postgres/install. */
typedef struct trilha_pg_marks {
  const char *outbox;
  const char *recorded;                  /* NULL: the query recorded_duties */
  const trilha_sql_migration *migration; /* when set, {{manifest}} holds only the objects that it creates */
  const char *body;                      /* inserted as it is */
} trilha_pg_marks;

void trilha_pg_fill(trilha_buffer *out, const char *sql, const trilha_pg_marks *marks);
bool trilha_pg_creates_objects(const char *outbox, const trilha_sql_migration *migration);
/* Appends the migration's text without the statements that the rights step replaces. */
void trilha_pg_add_migration(trilha_buffer *out, const char *outbox, const trilha_sql_migration *migration);
/* Appends the statements that follow all migrations. */
void trilha_pg_add_rights_step(trilha_buffer *out, const char *outbox);

/* Within the migrating transaction: take the migration lock, create the schema and its table of migrations where they
 * are missing, run one migration. */
trilha_status trilha_pg_install_lock(trilha_pg_connection *c, const char *outbox, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_pg_install_prepare(trilha_pg_connection *c, const char *outbox, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_pg_install_run(trilha_pg_connection *c, const char *outbox, const trilha_sql_migration *migration,
                                    trilha_error *err) TRILHA_MUST_USE;

/* Compares the rows (name, checksum) of a table of migrations with this release. */
trilha_status trilha_pg_install_compare(const PGresult *rows, trilha_migrations *m, trilha_error *err) TRILHA_MUST_USE;

/* --- rights.c -------------------------------------------------------------------------------------------- */

/* What one run found. Zero it, set the first two members, and end it with trilha_pg_rights_done(). */
typedef struct trilha_pg_rights {
  const char *outbox;
  bool dry_run;
  bool is_owner, migrating;
  PGresult *differences, *missing_roles, *assumed_duties, *shared_reach;
} trilha_pg_rights;

/* Compares the rights with the manifests, before any migration runs. `migrating`: some migration is pending. */
trilha_status trilha_pg_rights_compare(trilha_pg_rights *r, trilha_pg_connection *c, bool migrating,
                                       trilha_error *err) TRILHA_MUST_USE;
/* Runs the rights step, after the migrations. It changes nothing in a dry run or for a role that is not the owner. */
trilha_status trilha_pg_rights_repair(trilha_pg_rights *r, trilha_pg_connection *c, trilha_error *err) TRILHA_MUST_USE;
/* Emits the findings as diagnostics. Call it after the commit. */
void trilha_pg_rights_report(const trilha_pg_rights *r, const trilha_diagnostics *sink);
void trilha_pg_rights_done(trilha_pg_rights *r);

#endif
