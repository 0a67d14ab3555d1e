/* store/postgres/outbox/install: a producer's outbox and inbox, migrated in one transaction in the producer's schema.
 */
#include "store/postgres/install/install.h"
#include "base/error.h"
#include "postgres_outbox_migrations.h"
#include "store/postgres/outbox/outbox.h"

enum { MIGRATIONS = TRILHA_SQL_POSTGRES_OUTBOX_MIGRATION_COUNT };

typedef struct outbox_installation {
  trilha_pg_outbox *o;
  trilha_pg_connection *c;
  bool dry_run, newer, present[MIGRATIONS];
  trilha_pg_rights rights;
} outbox_installation;

static trilha_status ask(outbox_installation *m, const char *query, const trilha_pg_parameters *p,
                         PGresult **ret_result, trilha_error *err) {
  TRILHA_BUFFER_SCOPED sql;
  trilha_buffer_init(&sql, 0);
  trilha_outbox_sql(&sql, query, m->o->prefix);
  trilha_status status = trilha_buffer_check(&sql, err);
  if (status != TRILHA_OK) return status;
  const trilha_pg_step step = {.sql = sql.data, .parameters = p, .once = true};
  trilha_pg_reach reach;
  return trilha_pg_run(m->c, &step, 1, TRILHA_NO_DEADLINE, ret_result, &reach, err);
}

static trilha_status tell(outbox_installation *m, const char *query, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  return ask(m, query, NULL, &result, err);
}

static trilha_status is_there(outbox_installation *m, const char *query, bool *ret_there, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, trilha_text_of(m->o->schema));
  trilha_status status = ask(m, query, &p, &result, err);
  if (status == TRILHA_OK) *ret_there = trilha_pg_get_bool(result, 0, 0);
  return status;
}

static trilha_status read_book(outbox_installation *m, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *book = NULL;
  trilha_migrations found = {trilha_sql_postgres_outbox_migrations, MIGRATIONS, m->present, .outbox = true};
  trilha_status status = ask(m, trilha_sql_postgres_outbox_migrations_list, NULL, &book, err);
  if (status == TRILHA_OK) status = trilha_pg_install_compare(book, &found, err);
  m->newer = found.newer[0] != '\0';
  return status;
}

static trilha_status apply(outbox_installation *m, int i, trilha_error *err) {
  const trilha_sql_migration *migration = &trilha_sql_postgres_outbox_migrations[i];
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, trilha_text_of(migration->name));
  trilha_pg_add_text(&p, trilha_text_of(migration->sha256));
  trilha_status status = trilha_pg_install_run(m->c, m->o->schema, migration, err);
  if (status == TRILHA_OK) status = ask(m, trilha_sql_postgres_outbox_record, &p, &result, err);
  if (status != TRILHA_OK) trilha_error_while(err, "applying outbox migration %s", migration->name);
  return status;
}

static trilha_status begin(outbox_installation *m, trilha_error *err) {
  trilha_status status = tell(m, trilha_sql_postgres_transaction_begin_write, err);
  if (status == TRILHA_OK) status = tell(m, trilha_sql_postgres_migration_search_path, err);
  return status == TRILHA_OK ? trilha_pg_install_lock(m->c, m->o->schema, err) : status;
}

static trilha_status install_in(outbox_installation *m, trilha_error *err) {
  bool has_book = false, migrating = false;
  trilha_status status = begin(m, err);
  if (status == TRILHA_OK) status = is_there(m, trilha_sql_postgres_outbox_has_book, &has_book, err);
  if (status == TRILHA_OK && has_book) status = read_book(m, err);
  if (status != TRILHA_OK || m->newer) return status;
  for (int i = 0; i < MIGRATIONS; i++) migrating = migrating || !m->present[i];
  status = trilha_pg_rights_compare(&m->rights, m->c, migrating, err);
  if (status != TRILHA_OK || m->dry_run) return status;
  status = trilha_pg_install_prepare(m->c, m->o->schema, err);
  for (int i = 0; i < MIGRATIONS && status == TRILHA_OK; i++)
    if (!m->present[i]) status = apply(m, i, err);
  if (status == TRILHA_OK) status = trilha_pg_rights_repair(&m->rights, m->c, err);
  return status == TRILHA_OK ? trilha_pg_commit_migration(m->o->s, m->c, false, err) : status;
}

trilha_status trilha_pg_outbox_install(trilha_outbox_store *store, bool dry_run, trilha_migration_report report,
                                       void *user, trilha_error *err) {
  outbox_installation m = {.o = trilha_pg_outbox_of(store), .dry_run = dry_run};
  m.rights = (trilha_pg_rights){.outbox = m.o->schema, .dry_run = dry_run};
  trilha_status status = trilha_pg_take(m.o->s, TRILHA_PG_MIGRATE, TRILHA_NO_DEADLINE, &m.c, err);
  if (status != TRILHA_OK) return status;
  status = install_in(&m, err);
  trilha_pg_disconnect(m.c); /* rolls back what is open */
  /* The statements that other sessions prepared may not fit an upgraded outbox. */
  if (status == TRILHA_OK && !dry_run && m.present[0] && !m.present[MIGRATIONS - 1]) trilha_pg_renew_sessions(m.o->s);
  trilha_pg_give_back(m.o->s, m.c);
  if (status == TRILHA_OK && !m.newer) trilha_pg_rights_report(&m.rights, &m.o->s->diagnostics);
  trilha_pg_rights_done(&m.rights);
  for (int i = 0; status == TRILHA_OK && report != NULL && i < MIGRATIONS; i++)
    report(user, trilha_sql_postgres_outbox_migrations[i].name,
           m.present[i] ? "present"
           : dry_run    ? "pending"
                        : "applied");
  return status;
}
