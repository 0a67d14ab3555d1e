/* trilha/setup.h: duties of database roles, and the migrations as SQL for other migration tools. */
#ifndef TRILHA_SETUP_H
#define TRILHA_SETUP_H

#include <stdbool.h>
#include <stddef.h>

#include "trilha/diagnostics.h"
#include "trilha/error.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct trilha_duty_options {
  size_t size;           /* sizeof(trilha_duty_options) */
  const char *store_url; /* "postgresql://…", as the owner of the log or the outbox */
  const char *schema;    /* of an outbox; NULL: the event log */
  const char *role;      /* exactly as pg_roles has it, without quotes */
  /* Of the log: "writer", "operator" or "reader". Of an outbox: "producer", "relay", "consumer", "operator" or
   * "reader". trilha_revoke() also takes "extra", which removes only the role's hand-made grants. */
  const char *duty;
  const trilha_diagnostics *diagnostics; /* optional; receives rights.incomplete */
} trilha_duty_options;

/** Gives a role the privileges of one duty, in this database only. Needs no CREATEROLE.
 *
 * The duty is recorded, so upgrades extend it to new objects and repairs restore it. Repeating the call changes
 * nothing.
 *
 * Errors: USAGE (DUTY_UNKNOWN), NOT_FOUND (ROLE_UNKNOWN, STORE_NOT_INITIALIZED, OUTBOX_NOT_INSTALLED), DENIED (the
 * caller is not the owner), UNSUPPORTED (STORE_OUTDATED; GRANT_UNSUPPORTED: SQLite has no roles). Thread-safe. */
TRILHA_API trilha_status trilha_grant(const trilha_duty_options *options, trilha_error *error) TRILHA_MUST_USE;

/** Takes one duty from a role, or all of them when `duty` is NULL.
 *
 * On Trilha's objects the role keeps exactly the privileges of its remaining duties. Memberships in other roles are not
 * changed. Revoking a duty that the role does not hold succeeds. Errors are those of trilha_grant(). Thread-safe. */
TRILHA_API trilha_status trilha_revoke(const trilha_duty_options *options, trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_script_options {
  size_t size;           /* sizeof(trilha_script_options) */
  const char *store_url; /* NULL: "sqlite:trilha.db". Without pending_only, "postgresql:" or "sqlite:" is enough */
  const char *schema;    /* of the outbox; required on PostgreSQL */
  /* Optional. Returning true leaves the migration out, for example because its file exists. */
  bool (*skip)(void *user, const char *migration);
  void *user;
  bool outbox;         /* the migrations of an outbox instead of the event log's */
  bool pending_only;   /* connect, and leave out the migrations that the database has */
  bool no_transaction; /* trilha_migration_script() writes no BEGIN and COMMIT */
} trilha_script_options;

/** Returns the selected migrations as one script, which is empty when none is selected. Free it with trilha_free().
 *
 * The script leaves no session state behind. Errors: USAGE (STORE_URL_INVALID, SCHEMA_MISSING, SCHEMA_INVALID_NAME),
 * and with pending_only those of a dry run of trilha_migrate() or trilha_outbox_install(). Thread-safe. */
TRILHA_API trilha_status trilha_migration_script(const trilha_script_options *options, char **ret_sql,
                                                 trilha_error *error) TRILHA_MUST_USE;

/** Receives one migration. Both texts are borrowed. Any status but TRILHA_OK ends the walk; set `error` with it. */
typedef trilha_status (*trilha_migration_file_visit)(void *user, const char *migration, const char *sql,
                                                     trilha_error *error);

/** Calls `visit` with the SQL of each selected migration, in order, and with options->user.
 *
 * No text contains transaction control, and a tool may commit after each. Run all of them: on PostgreSQL the last one
 * also sets the rights. Errors are those of trilha_migration_script() and the visitor's. Thread-safe. */
TRILHA_API trilha_status trilha_migration_files(const trilha_script_options *options, trilha_migration_file_visit visit,
                                                trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
