/* store/postgres/install/warnings: what an operator must know before an upgrade. */
#include <string.h>

#include "base/diagnostics.h"
#include "postgres_restore_queries.h"
#include "store/postgres/install/install.h"

/* The time in the name of the migration that starts the automatic jump, in the log's list and in an outbox's. */
static const char jump_migration[] = "20261227020000_";

/* Whether the pending migrations start the automatic jump of sequence numbers. */
static bool starts_jumping(const trilha_migrations *found) {
  for (int i = 0; i < found->count; i++)
    if (strncmp(found->known[i].name, jump_migration, strlen(jump_migration)) == 0)
      return found->applied[0] && !found->applied[i];
  return false;
}

/* False also if the identity cannot be read: release 0.1.0 recorded none. */
static bool has_moved(trilha_pg_upgrade *u, const trilha_pg_marks *marks) {
  TRILHA_PG_RESULT_SCOPED *moved = NULL;
  const char *query =
      u->outbox == NULL ? trilha_sql_postgres_restore_log_moved : trilha_sql_postgres_restore_outbox_moved;
  return trilha_pg_install_query(u->c, query, marks, NULL, &moved, &(trilha_error){0}) == TRILHA_OK &&
         PQntuples(moved) > 0;
}

void trilha_pg_warn_before_upgrade(trilha_pg_upgrade *u) {
  if (starts_jumping(&u->found))
    trilha_emit(
        &u->s->diagnostics, TRILHA_WARNING, "migration.numbers_jump",
        "after this upgrade, every failover or switchover makes sequence numbers jump beyond 32 bits. If you store "
        "them in an integer column, widen it, or limit the jump with `trilha restore jump` after the upgrade",
        NULL);
  if (has_moved(u, &(trilha_pg_marks){.outbox = u->outbox})) trilha_migrations_warn_of_change(&u->s->diagnostics);
}
