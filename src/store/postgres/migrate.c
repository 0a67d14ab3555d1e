/* store/postgres: migrations. All of them run in one transaction under one lock: a store is migrated or as it was. */
#include "base/error.h"
#include "postgres_internal.h"
#include "postgres_migrations.h"
#include "store/migrations.h"
#include "store/postgres/install/install.h"

enum { MIGRATIONS = TRILHA_SQL_POSTGRES_MIGRATION_COUNT };

typedef struct schema_state {
  bool has_schema, has_book, has_log, may_use;
} schema_state;

static void fill_state(const PGresult *result, schema_state *out) {
  out->has_schema = trilha_pg_get_bool(result, 0, 0);
  out->has_book = trilha_pg_get_bool(result, 0, 1);
  out->has_log = trilha_pg_get_bool(result, 0, 2);
  out->may_use = trilha_pg_get_bool(result, 0, 3);
}

static trilha_migrations migrations_of_log(bool applied[MIGRATIONS]) {
  return (trilha_migrations){.known = trilha_sql_postgres_migrations, .count = MIGRATIONS, .applied = applied};
}

static trilha_status refuse_alterations(const PGresult *alterations, trilha_error *err) {
  if (PQntuples(alterations) == 0) return TRILHA_OK;
  trilha_text first = trilha_pg_get_text(alterations, 0, 0);
  return trilha_error_set(err, TRILHA_CORRUPT, "STORE_ALTERED", "the store's schema was altered: %.*s", (int)first.size,
                          first.data);
}

/* --- start-up ---------------------------------------------------------------------------------------------------- */

static trilha_status look_at_state(trilha_pg_store *s, trilha_deadline deadline, schema_state *state,
                                   trilha_error *err) {
  const trilha_pg_step query = {.sql = trilha_sql_postgres_migration_state, .once = true};
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  trilha_status status = trilha_pg_read(s, &query, 1, deadline, &result, err);
  if (status == TRILHA_OK) fill_state(result, state);
  return status;
}

static trilha_status refuse_uninitialized(const schema_state *state, trilha_error *err) {
  if (state->has_log)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "STORE_NOT_INITIALIZED",
                            "core.event_log was made by another tool: run `trilha init` to compare and adopt it");
  return trilha_error_set(err, TRILHA_NOT_FOUND, "STORE_NOT_INITIALIZED",
                          "there is no Trilha schema for the event log in this database: run `trilha init`; in .NET, "
                          "add .WithAudit() to AddTrilha and then a new migration");
}

trilha_status trilha_pg_check_schema(trilha_pg_store *s, bool allow_unmigrated, trilha_deadline deadline,
                                     trilha_error *err) {
  schema_state state = {0};
  trilha_status status = look_at_state(s, deadline, &state, err);
  if (status != TRILHA_OK) return status;
  if (!state.may_use)
    return trilha_error_set(
        err, TRILHA_DENIED, "STORE_DENIED",
        "this role may not use the schema core: have the owner run `trilha grant ROLE --duty DUTY`");
  if (!state.has_book) return allow_unmigrated ? TRILHA_OK : refuse_uninitialized(&state, err);
  const trilha_pg_step queries[] = {{.sql = trilha_sql_postgres_migration_list, .once = true},
                                    {.sql = trilha_sql_postgres_store_alterations, .once = true}};
  PGresult *results[2];
  status = trilha_pg_read(s, queries, 2, deadline, results, err);
  if (status != TRILHA_OK) return status;
  bool applied[MIGRATIONS] = {false};
  trilha_migrations found = migrations_of_log(applied);
  status = trilha_pg_install_compare(results[0], &found, err);
  const char *pending = trilha_migrations_first_pending(&found);
  if (status == TRILHA_OK && pending != NULL && !allow_unmigrated)
    status = trilha_error_set(err, TRILHA_UNSUPPORTED, "STORE_OUTDATED",
                              "the store lacks migration %s: run `trilha init` to upgrade it", pending);
  if (status == TRILHA_OK && pending == NULL) status = refuse_alterations(results[1], err);
  trilha_pg_clear(&results[0]);
  trilha_pg_clear(&results[1]);
  return status;
}

/* --- migrating -----------------------------------------------------------------------------------------------------
 */

static trilha_status ask(trilha_pg_upgrade *m, const char *sql, const trilha_pg_parameters *p, PGresult **ret_result,
                         trilha_error *err) {
  const trilha_pg_step step = {.sql = sql, .parameters = p, .once = true};
  trilha_pg_reach reach;
  return trilha_pg_run(m->c, &step, 1, TRILHA_NO_DEADLINE, ret_result, &reach, err);
}

static void add_difference(trilha_buffer *b, const PGresult *differences, int row) {
  trilha_text object = trilha_pg_get_text(differences, row, 0);
  trilha_text wanted = trilha_pg_get_text(differences, row, 1), actual = trilha_pg_get_text(differences, row, 2);
  trilha_buffer_add_string(b, row == 0 ? "" : "; ");
  trilha_buffer_add_text(b, object);
  if (actual.data == NULL) {
    trilha_buffer_add_string(b, " is missing");
  } else if (wanted.data == NULL) {
    trilha_buffer_add_string(b, " should not be there");
  } else {
    trilha_buffer_add_string(b, " must be \"");
    trilha_buffer_add_text(b, wanted);
    trilha_buffer_add_string(b, "\", is \"");
    trilha_buffer_add_text(b, actual);
    trilha_buffer_add_string(b, "\"");
  }
}

static trilha_status refuse_differences(const PGresult *differences, trilha_error *err) {
  enum { SHOWN_MAX = 8 };
  int count = PQntuples(differences);
  if (count == 0) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED b;
  trilha_buffer_init(&b, 0);
  for (int row = 0; row < count && row < SHOWN_MAX; row++) add_difference(&b, differences, row);
  if (count > SHOWN_MAX) trilha_buffer_add_format(&b, "; and %d more", count - SHOWN_MAX);
  return trilha_error_set(err, TRILHA_CONFLICT, "STORE_SCHEMA_DIFFERS",
                          "the schema core was created by another tool and differs from what Trilha needs: %s",
                          trilha_buffer_text(&b).data);
}

/* Tables that another tool made from the same specification are taken over, once they prove equal (ruling R13). */
static trilha_status adopt(trilha_pg_upgrade *m, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *second = NULL;
  trilha_status status = ask(m, trilha_sql_postgres_adoption_has_second, NULL, &second, err);
  if (status != TRILHA_OK) return status;
  bool has_second = trilha_pg_get_bool(second, 0, 0);
  TRILHA_PG_PARAMETERS_SCOPED p;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_bool(&p, has_second);
  TRILHA_PG_RESULT_SCOPED *differences = NULL;
  status = ask(m, trilha_sql_postgres_adoption_differences, &p, &differences, err);
  if (status == TRILHA_OK) status = refuse_differences(differences, err);
  if (status != TRILHA_OK) return status;
  m->adopted = has_second ? 2 : 1;
  return TRILHA_OK;
}

static trilha_status inspect(trilha_pg_upgrade *m, trilha_error *err) {
  schema_state state = {0};
  TRILHA_PG_RESULT_SCOPED *found = NULL;
  trilha_status status = ask(m, trilha_sql_postgres_migration_state, NULL, &found, err);
  if (status != TRILHA_OK) return status;
  fill_state(found, &state);
  if (!state.has_book) return state.has_log ? adopt(m, err) : TRILHA_OK;
  TRILHA_PG_RESULT_SCOPED *book = NULL;
  status = ask(m, trilha_sql_postgres_migration_list, NULL, &book, err);
  if (status != TRILHA_OK) return status;
  return trilha_pg_install_compare(book, &m->found, err);
}

static trilha_status verify(trilha_pg_upgrade *m, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *alterations = NULL;
  trilha_status status = ask(m, trilha_sql_postgres_store_alterations, NULL, &alterations, err);
  return status == TRILHA_OK ? refuse_alterations(alterations, err) : status;
}

trilha_status trilha_pg_migrate(trilha_store *store, bool dry_run,
                                void (*report)(void *user, const char *name, const char *what), void *user,
                                trilha_error *err) {
  bool applied[MIGRATIONS] = {false};
  trilha_pg_upgrade m = {.s = trilha_pg_of(store),
                         .dry_run = dry_run,
                         .found = migrations_of_log(applied),
                         .inspect = inspect,
                         .verify = verify};
  return trilha_pg_upgrade_run(&m, report, user, err);
}
