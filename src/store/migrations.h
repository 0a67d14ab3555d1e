/* store/migrations: compares the migrations that a database has with those of this release.
 *
 * A release that adds migrations ends each list with one named TIME_needs_MAJOR_MINOR_PATCH. That name records the
 * oldest release that may use the database, so a release accepts later migrations that only add. */
#ifndef TRILHA_STORE_MIGRATIONS_H
#define TRILHA_STORE_MIGRATIONS_H

#include "base/diagnostics.h"
#include "base/error.h"
#include "base/sql.h"
#include "base/text.h"
#include "store/outbox.h"

enum { TRILHA_MIGRATION_NAME_SIZE = 128 };

/* Set the first four members and zero the rest. */
typedef struct trilha_migrations {
  const trilha_sql_migration *known;
  int count;
  bool *applied; /* `count` flags, all false */
  bool outbox;   /* the migrations of an outbox, not of the log */
  bool has_rows;
  /* The last migration that this release does not know. If it is not empty, a later release has upgraded the database,
   * and this one must leave its schema and privileges alone. */
  char newer[TRILHA_MIGRATION_NAME_SIZE];
} trilha_migrations;

/* Adds one row of the database's table of migrations. Pass the rows in the order of their names. Returns CORRUPT
 * (MIGRATION_CHANGED) if the checksum is not this release's. */
trilha_status trilha_migrations_add(trilha_migrations *m, trilha_text name, trilha_text checksum,
                                    trilha_error *err) TRILHA_MUST_USE;
/* Call it after the last row. Returns UNSUPPORTED (STORE_NEWER or OUTBOX_NEWER) if the database needs a later release,
 * and CORRUPT (STORE_ALTERED) if there was no row: the table is created together with its first one. */
trilha_status trilha_migrations_check_release(const trilha_migrations *m, trilha_error *err) TRILHA_MUST_USE;
/* The same for whoever uses an outbox and does not install it; it reads once for each handle. An outbox that is missing
 * or outdated, or whose migrations the role may not read, passes: the next statement reports what is wrong. */
trilha_status trilha_migrations_check_outbox(trilha_outbox_store *store, trilha_error *err) TRILHA_MUST_USE;
/* Before relay or repair work. It also refuses an outbox that is missing, or outdated: UNSUPPORTED (OUTBOX_OUTDATED).
 * It reads at every call until it has passed, and never after. A role that may not read the migrations passes: it has
 * neither duty, and its next statement says so. */
trilha_status trilha_migrations_require_outbox(trilha_outbox_store *store, trilha_error *err) TRILHA_MUST_USE;
/* Sets UNSUPPORTED (OUTBOX_OUTDATED). */
trilha_status trilha_migrations_outdated(const trilha_outbox_store *store, trilha_error *err);
/* For an upgrade or its dry run that has found a change of database which nobody has answered. */
void trilha_migrations_warn_of_change(const trilha_diagnostics *sink);
/* The name of the first migration that the database lacks, or NULL. */
const char *trilha_migrations_first_pending(const trilha_migrations *m);

#endif
