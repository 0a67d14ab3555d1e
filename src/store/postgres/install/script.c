/* store/postgres/install/script: the migrations as text, each in a block that skips itself where it has been applied.
 */
#include "postgres_migrations.h"
#include "postgres_outbox_migrations.h"
#include "store/postgres/install/install.h"

/* Appends the statement `wrapper` with `body` inside, and empties `body`. */
static void wrap(trilha_buffer *out, const char *wrapper, const trilha_script_part *part, trilha_buffer *body) {
  const trilha_pg_marks marks = {
      .outbox = part->schema, .migration = part->migration, .body = trilha_buffer_text(body).data};
  if (body->failed != TRILHA_OK) out->failed = body->failed;
  trilha_pg_add_statement(out, wrapper, &marks);
  trilha_buffer_clear(body);
}

static void add_part(trilha_buffer *out, const trilha_script_part *part) {
  const trilha_pg_marks marks = {.outbox = part->schema, .migration = part->migration};
  TRILHA_BUFFER_SCOPED body;
  trilha_buffer_init(&body, 0);
  trilha_buffer_add_format(out, "-- migration %s\n", part->migration->name);
  wrap(out, trilha_sql_install_block_begin, part, &body);
  if (part->first) wrap(out, trilha_sql_install_prepare, part, &body);
  /* The first part locks for all, in case they share a transaction. Each also locks for itself, in case they do not. */
  trilha_pg_add_locks(&body, part->schema, part->migration, part->first);
  if (body.size > 0 || body.failed != TRILHA_OK) wrap(out, trilha_sql_install_lock_tables, part, &body);
  if (!part->adopted) {
    trilha_pg_add_migration(&body, part->schema, part->migration);
    if (part->own_file && !part->last && trilha_pg_creates_objects(part->schema, part->migration)) {
      trilha_pg_fill(&body, trilha_sql_install_close_new_objects, &marks);
      trilha_buffer_add_char(&body, ';');
    }
  }
  wrap(out, trilha_sql_install_block_migrate, part, &body);
  if (part->last) {
    trilha_pg_add_rights_step(&body, part->schema);
    wrap(out, trilha_sql_install_block_run, part, &body);
  }
  wrap(out, trilha_sql_install_block_end, part, &body);
}

trilha_script_source trilha_postgres_script_source(bool outbox) {
  return (trilha_script_source){
      .migrations = outbox ? trilha_sql_postgres_outbox_migrations : trilha_sql_postgres_migrations,
      .count =
          outbox ? (size_t)TRILHA_SQL_POSTGRES_OUTBOX_MIGRATION_COUNT : (size_t)TRILHA_SQL_POSTGRES_MIGRATION_COUNT,
      .begin = trilha_sql_postgres_transaction_begin_write,
      .commit = trilha_sql_postgres_transaction_commit,
      .add_part = add_part};
}
