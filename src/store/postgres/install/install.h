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
  const struct trilha_sql_index *index;
  int64_t round_ms; /* lock_tables gives up by then, so that the caller can release the migration lock; 0: a script */
} trilha_pg_marks;

/* TRILHA_MAX_PAUSE_MS: how long an upgrade may make the application wait. 0: not set. -1: invalid, which lock_tables
 * reports. */
int64_t trilha_pg_max_pause_ms(void);

void trilha_pg_fill(trilha_buffer *out, const char *sql, const trilha_pg_marks *marks);
/* The same, with a semicolon. */
void trilha_pg_add_statement(trilha_buffer *out, const char *sql, const trilha_pg_marks *marks);
/* Extends a VALUES list by the tables that a migration locks or reads. */
void trilha_pg_add_locks(trilha_buffer *rows, const char *outbox, const trilha_sql_migration *migration,
                         bool and_later);
const struct trilha_sql_index *trilha_pg_indexes_of(const char *outbox);
bool trilha_pg_creates_objects(const char *outbox, const trilha_sql_migration *migration);
/* Appends the migration's text without the statements that the rights step replaces. It indexes only small tables. */
void trilha_pg_add_migration(trilha_buffer *out, const char *outbox, const trilha_sql_migration *migration);
/* Appends the statements that follow all migrations. */
void trilha_pg_add_rights_step(trilha_buffer *out, const char *outbox);

/* Fill in the marks, and run several statements or one query. */
trilha_status trilha_pg_install_script(trilha_pg_connection *c, const char *text, const trilha_pg_marks *marks,
                                       trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_pg_install_query(trilha_pg_connection *c, const char *text, const trilha_pg_marks *marks,
                                      const trilha_pg_parameters *p, PGresult **ret_result,
                                      trilha_error *err) TRILHA_MUST_USE;

/* Compares the rows (name, checksum) of a table of migrations with this release. */
trilha_status trilha_pg_install_compare(const PGresult *rows, trilha_migrations *m, trilha_error *err) TRILHA_MUST_USE;

/* --- rights.c -------------------------------------------------------------------------------------------- */

/* What one run found. Zero it, set the first two members, and end it with trilha_pg_rights_done(). */
typedef struct trilha_pg_rights {
  const char *outbox;
  bool dry_run;
  bool is_owner, migrating;
  PGresult *differences, *missing_roles, *assumed_duties, *shared_reach, *row_security_gaps;
} trilha_pg_rights;

/* Compares the rights with the manifests, before any migration runs. `migrating`: some migration is pending. */
trilha_status trilha_pg_rights_compare(trilha_pg_rights *r, trilha_pg_connection *c, bool migrating,
                                       trilha_error *err) TRILHA_MUST_USE;
/* Runs the rights step, after the migrations. It changes nothing in a dry run or for a role that is not the owner. */
trilha_status trilha_pg_rights_repair(trilha_pg_rights *r, trilha_pg_connection *c, trilha_error *err) TRILHA_MUST_USE;
/* Takes in the result of the query state. Returns whether the schema has the tables of a current installation. */
bool trilha_pg_rights_read_state(trilha_pg_rights *r, const PGresult *state);
/* Whether the rights step would grant, revoke or forget anything. Call it after the owner's comparison. */
bool trilha_pg_rights_need_repair(const trilha_pg_rights *r);
/* Finds what is only reported. trilha_pg_rights_repair() includes it. */
trilha_status trilha_pg_rights_survey(trilha_pg_rights *r, trilha_pg_connection *c, trilha_error *err) TRILHA_MUST_USE;
/* Emits the findings as diagnostics. Call it after the commit. */
void trilha_pg_rights_report(const trilha_pg_rights *r, const trilha_diagnostics *sink);
void trilha_pg_rights_done(trilha_pg_rights *r);

/* --- upgrade.c, unchanged.c, indexes.c ------------------------------------------------------------------- */

/* One run of `trilha init` or `trilha outbox install`. Set the members down to `verify`, and zero the rest. */
typedef struct trilha_pg_upgrade {
  trilha_pg_store *s;
  const char *outbox;
  bool dry_run;
  trilha_migrations found;
  /* Fills in `found` and `adopted`. It runs in every attempt, under the migration lock. */
  trilha_status (*inspect)(struct trilha_pg_upgrade *u, trilha_error *err);
  /* Optional. Checks the migrated schema before the commit. */
  trilha_status (*verify)(struct trilha_pg_upgrade *u, trilha_error *err);
  int adopted; /* how many of the first migrations another tool has applied; they are only recorded */
  trilha_pg_connection *c;
  trilha_deadline deadline, next_report;
  bool prepared;       /* the work that precedes the transaction was done */
  char lock_hint[256]; /* what lock_tables advised when it gave up */
} trilha_pg_upgrade;

/* Returns TIMEOUT (STORE_BUSY) if other sessions were in the way for s->migration_wait_ms. */
trilha_status trilha_pg_upgrade_run(trilha_pg_upgrade *u, trilha_migration_report report, void *user,
                                    trilha_error *err) TRILHA_MUST_USE;
/* True: `found` and `rights` are filled in, and the caller ends the open transaction. False: both are empty again, and
 * the connection is idle or closed. */
bool trilha_pg_is_unchanged(trilha_pg_upgrade *u, trilha_pg_rights *rights);
/* Call it for an existing log or outbox, and outside a transaction, because one of its queries may fail. */
void trilha_pg_warn_before_upgrade(trilha_pg_upgrade *u);
/* Emits migration.waiting, unless it did so recently. */
void trilha_pg_upgrade_report_wait(trilha_pg_upgrade *u, const char *obstacle);
/* An outbox of 0.1.0 needs one unique index before its migrations. Build it outside any transaction. */
bool trilha_pg_needs_early_index(const trilha_pg_upgrade *u);
trilha_status trilha_pg_build_early_index(trilha_pg_upgrade *u, trilha_error *err) TRILHA_MUST_USE;
/* Builds missing and invalid indexes, outside any transaction. A dry run only reports them. */
trilha_status trilha_pg_finish_indexes(trilha_pg_upgrade *u, trilha_error *err) TRILHA_MUST_USE;

#endif
