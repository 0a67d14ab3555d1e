/* store/sqlite/outbox/install: a producer's outbox and inbox, migrated in one transaction. */
#include "sqlite_outbox_migrations.h"
#include "sqlite_queries.h"
#include "store/sqlite/outbox/outbox.h"
#include "store/sqlite/restore.h"
#include "store/sqlite/setup.h"

enum { MIGRATIONS = TRILHA_SQL_SQLITE_OUTBOX_MIGRATION_COUNT };

/* *ret_any: there is a book. It also warns before an upgrade. */
static trilha_status read_book(trilha_sqlite_connection *c, trilha_sqlite_outbox *o, bool present[MIGRATIONS],
                               bool *ret_any, trilha_error *err) {
  const char *prefix = o->prefix;
  TRILHA_SQLITE_SCOPED *has = NULL, *list = NULL;
  int64_t count = 0;
  bool row = false;
  trilha_status status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_has_book, &has, err);
  if (status == TRILHA_OK) status = trilha_sqlite_value(c, has, &count, &row, err);
  *ret_any = count > 0;
  if (status != TRILHA_OK || count == 0) return status;
  status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_migrations_list, &list, err);
  trilha_migrations found = {trilha_sql_sqlite_outbox_migrations, MIGRATIONS, present, .outbox = true};
  if (status == TRILHA_OK) status = trilha_sqlite_compare_migrations(c, list, &found, err);
  if (status == TRILHA_OK && trilha_migrations_first_pending(&found) != NULL)
    trilha_sqlite_warn_of_change(c, (trilha_restore_target){.outbox = &o->port});
  return status;
}

static trilha_status run_script(trilha_sqlite_connection *c, const char *prefix, const char *sql, trilha_error *err) {
  TRILHA_BUFFER_SCOPED text;
  trilha_buffer_init(&text, 0);
  trilha_outbox_sql(&text, sql, prefix);
  trilha_status status = trilha_buffer_check(&text, err);
  if (status != TRILHA_OK) return status;
  int rc = sqlite3_exec(c->db, text.data, NULL, NULL, NULL);
  return rc == SQLITE_OK ? TRILHA_OK : trilha_sqlite_fail(c, rc, err, "migrating the outbox");
}

static trilha_status apply(trilha_sqlite_connection *c, const char *prefix, int i, trilha_error *err) {
  const trilha_sql_migration *migration = &trilha_sql_sqlite_outbox_migrations[i];
  TRILHA_SQLITE_SCOPED *record = NULL;
  trilha_status status = run_script(c, prefix, migration->sql, err);
  if (status == TRILHA_OK)
    status = trilha_sqlite_outbox_prepare(c, prefix, trilha_sql_sqlite_outbox_record, &record, err);
  if (status == TRILHA_OK) {
    trilha_sqlite_bind(record, 1, trilha_text_of(migration->name));
    trilha_sqlite_bind(record, 2, trilha_text_of(migration->sha256));
    sqlite3_bind_int64(record, 3, trilha_clock_wall_us());
    status = trilha_sqlite_outbox_run(c, record, NULL, err);
  }
  if (status != TRILHA_OK) trilha_error_while(err, "applying outbox migration %s", migration->name);
  return status;
}

static trilha_status install_in(trilha_sqlite_connection *c, trilha_sqlite_outbox *o, bool present[MIGRATIONS],
                                trilha_error *err) {
  const char *prefix = o->prefix;
  bool any = false;
  trilha_status status = read_book(c, o, present, &any, err);
  if (status == TRILHA_OK && !any) status = run_script(c, prefix, trilha_sql_sqlite_outbox_book, err);
  for (int i = 0; i < MIGRATIONS && status == TRILHA_OK; i++)
    if (!present[i]) status = apply(c, prefix, i, err);
  return status;
}

static trilha_status look(trilha_sqlite_outbox *o, bool present[MIGRATIONS], trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  bool any = false;
  if (!trilha_sqlite_file_exists(o->s)) return TRILHA_OK;
  trilha_status status = trilha_sqlite_read_begin(o->s, trilha_deadline_in_ms(o->s->lock_timeout_ms), &c, err);
  if (status != TRILHA_OK) return status;
  status = read_book(c, o, present, &any, err);
  trilha_sqlite_read_end(o->s, c);
  return status;
}

trilha_status trilha_sqlite_outbox_install(trilha_outbox_store *store, bool dry_run, trilha_migration_report report,
                                           void *user, trilha_error *err) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  trilha_sqlite_connection *c = NULL;
  bool present[MIGRATIONS] = {false};
  trilha_status status = TRILHA_OK;
  if (dry_run) {
    status = look(o, present, err);
  } else {
    status = trilha_sqlite_create_file(o->s, err);
    if (status == TRILHA_OK) status = trilha_sqlite_outbox_begin(o, &c, err);
    if (status == TRILHA_OK) status = trilha_sqlite_outbox_end(o, install_in(c, o, present, err), err);
  }
  for (int i = 0; status == TRILHA_OK && report != NULL && i < MIGRATIONS; i++)
    report(user, trilha_sql_sqlite_outbox_migrations[i].name, present[i] ? "present" : dry_run ? "pending" : "applied");
  return status;
}

/* --- printing ---------------------------------------------------------------------------------------------------- */

static void print(trilha_buffer *out, const char *sql, const char *prefix) {
  trilha_outbox_sql(out, sql, prefix);
  trilha_buffer_add_string(out, ";\n\n");
}

static void add_part(trilha_buffer *out, const trilha_script_part *part) {
  char prefix[TRILHA_OUTBOX_PREFIX_SIZE];
  trilha_sqlite_outbox_prefix(part->schema, prefix);
  if (part->first) print(out, trilha_sql_sqlite_outbox_book, prefix);
  trilha_buffer_add_format(out, "-- migration %s\n\n", part->migration->name);
  trilha_outbox_sql(out, part->migration->sql, prefix);
  trilha_buffer_add_char(out, '\n');
  trilha_outbox_sql_record(out, trilha_sql_sqlite_outbox_record_printed, part->migration, prefix);
}

trilha_script_source trilha_sqlite_outbox_script_source(void) {
  return (trilha_script_source){.migrations = trilha_sql_sqlite_outbox_migrations,
                                .count = MIGRATIONS,
                                .begin = trilha_sql_sqlite_begin_write,
                                .commit = trilha_sql_sqlite_commit,
                                .add_part = add_part};
}
