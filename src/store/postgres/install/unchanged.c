/* store/postgres/install/unchanged: finds out, without the migration lock, that an upgrade would change nothing.
 *
 * Applications install at every start, and almost always find everything in place. This check leaves whatever else it
 * meets to the upgrade, errors included. */
#include <string.h>

#include "base/error.h"
#include "postgres_locks.h"
#include "store/postgres/install/install.h"

/* A table that is locked for longer probably belongs to a running upgrade. */
enum { LOCK_MS = 100 };

/* Opens the transaction, and reads the query state. */
static bool begin(const trilha_pg_upgrade *u, PGresult **ret_state) {
  enum { STATE = 3, STEPS };
  TRILHA_BUFFER_SCOPED state = {0};
  TRILHA_PG_PARAMETERS_SCOPED settings;
  trilha_pg_parameters_init(&settings);
  trilha_pg_add_i64(&settings, 0);
  trilha_pg_add_i64(&settings, LOCK_MS);
  trilha_pg_add_text(&settings, trilha_text_of("auto"));
  trilha_pg_fill(&state, trilha_sql_install_state, &(trilha_pg_marks){.outbox = u->outbox});
  const trilha_pg_step steps[STEPS] = {
      {.sql = trilha_sql_postgres_transaction_begin_write, .once = true},
      {.sql = trilha_sql_postgres_transaction_settings, .parameters = &settings, .once = true},
      {.sql = trilha_sql_postgres_transaction_free_plans, .once = true},
      {.sql = state.data, .once = true}};
  PGresult *results[STEPS];
  trilha_pg_reach reach;
  if (state.failed != TRILHA_OK ||
      trilha_pg_run(u->c, steps, STEPS, TRILHA_NO_DEADLINE, results, &reach, NULL) != TRILHA_OK)
    return false;
  for (int i = 0; i < STATE; i++) trilha_pg_clear(&results[i]);
  *ret_state = results[STATE];
  return true;
}

/* The queries that only the owner may run come last. */
enum { MIGRATIONS, LACKS_INDEX, LACKS_RIGHTS_STEP, MISSING_ROLES, DIFFERENCES, QUERIES };

static bool read_schema(const trilha_pg_upgrade *u, size_t count, PGresult **ret_results) {
  const char *const texts[QUERIES] = {trilha_sql_install_applied_migrations, trilha_sql_install_lacks_index,
                                      trilha_sql_install_lacks_rights_step, trilha_sql_install_missing_roles,
                                      trilha_sql_install_differences};
  TRILHA_BUFFER_SCOPED indexes = {0};
  TRILHA_BUFFER_SCOPED rights_step = {0};
  TRILHA_PG_PARAMETERS_SCOPED no_role;
  TRILHA_PG_PARAMETERS_SCOPED script;
  trilha_pg_parameters_init(&no_role);
  trilha_pg_parameters_init(&script);
  for (const trilha_sql_index *index = trilha_pg_indexes_of(u->outbox); index->migration != NULL; index++)
    trilha_buffer_add_format(&indexes, "%s('%s', '%s')", indexes.size == 0 ? "" : ", ", index->name, index->table);
  trilha_pg_add_rights_step(&rights_step, u->outbox);
  trilha_pg_add_text(&script, trilha_buffer_text(&rights_step));
  trilha_pg_add_null(&no_role, TRILHA_PG_TEXT);
  bool ok = indexes.failed == TRILHA_OK && rights_step.failed == TRILHA_OK;
  trilha_buffer sql[QUERIES] = {0};
  trilha_pg_step steps[QUERIES];
  for (size_t i = 0; ok && i < count; i++) {
    trilha_pg_fill(&sql[i], texts[i], &(trilha_pg_marks){.outbox = u->outbox, .body = indexes.data});
    ok = sql[i].failed == TRILHA_OK;
    const trilha_pg_parameters *p = i == DIFFERENCES ? &no_role : i == LACKS_RIGHTS_STEP ? &script : NULL;
    steps[i] = (trilha_pg_step){.sql = sql[i].data, .parameters = p, .once = true};
  }
  trilha_pg_reach reach;
  ok = ok && trilha_pg_run(u->c, steps, count, TRILHA_NO_DEADLINE, ret_results, &reach, NULL) == TRILHA_OK;
  for (size_t i = 0; i < count; i++) trilha_buffer_done(&sql[i]);
  return ok;
}

static bool has_everything(trilha_pg_upgrade *u, trilha_pg_rights *rights) {
  PGresult *results[QUERIES] = {NULL};
  trilha_error ignored = {0};
  bool has = read_schema(u, rights->is_owner ? QUERIES : LACKS_RIGHTS_STEP, results) &&
             trilha_pg_install_compare(results[MIGRATIONS], &u->found, &ignored) == TRILHA_OK &&
             trilha_migrations_first_pending(&u->found) == NULL && !trilha_pg_get_bool(results[LACKS_INDEX], 0, 0);
  rights->missing_roles = results[MISSING_ROLES];
  rights->differences = results[DIFFERENCES];
  if (has && rights->is_owner)
    has = !trilha_pg_get_bool(results[LACKS_RIGHTS_STEP], 0, 0) && !trilha_pg_rights_need_repair(rights);
  for (size_t i = 0; i < MISSING_ROLES; i++) trilha_pg_clear(&results[i]);
  return has && (u->verify == NULL || u->verify(u, &ignored) == TRILHA_OK) &&
         trilha_pg_rights_survey(rights, u->c, &ignored) == TRILHA_OK;
}

bool trilha_pg_is_unchanged(trilha_pg_upgrade *u, trilha_pg_rights *rights) {
  TRILHA_PG_RESULT_SCOPED *state = NULL;
  if (begin(u, &state) && trilha_pg_rights_read_state(rights, state) && has_everything(u, rights) &&
      *u->found.newer == '\0')
    return true;
  trilha_pg_rights_done(rights);
  memset(u->found.applied, 0, (size_t)u->found.count * sizeof *u->found.applied);
  u->found = (trilha_migrations){u->found.known, u->found.count, u->found.applied, .outbox = u->found.outbox};
  if (u->c->pg != NULL && PQtransactionStatus(u->c->pg) != PQTRANS_IDLE &&
      trilha_pg_script(u->c, trilha_sql_postgres_transaction_rollback, NULL) != TRILHA_OK)
    trilha_pg_disconnect(u->c);
  return false;
}
