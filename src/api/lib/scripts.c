/* lib/scripts: a selection of migrations as SQL for other migration tools. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "lib/handle.h"
#include "store/postgres/postgres.h"
#include "store/postgres/setup.h"
#include "store/sqlite/setup.h"
#include "trilha/outbox.h"
#include "trilha/setup.h"

typedef struct selection {
  trilha_script_options options;
  trilha_script_source source;
  trilha_script_part *parts; /* in order; one whose migration is NULL is left out */
  size_t count;
} selection;

static void note_state(void *user, const char *name, const char *what) {
  selection *s = user;
  for (size_t i = 0; i < s->source.count; i++) {
    if (strcmp(s->source.migrations[i].name, name) != 0) continue;
    if (strcmp(what, "present") == 0) s->parts[i].migration = NULL;
    s->parts[i].adopted = strcmp(what, "adopted") == 0;
  }
}

static trilha_status read_database(selection *s, trilha_error *err) {
  if (!s->options.outbox)
    return trilha_migrate(&(trilha_options){.store_url = s->options.store_url}, true, note_state, s, err);
  const trilha_outbox_options options = {.url = s->options.store_url, .schema = s->options.schema};
  trilha_outbox *outbox = NULL;
  trilha_status status = trilha_outbox_open(&options, &outbox, err);
  if (status == TRILHA_OK) status = trilha_outbox_install(outbox, true, note_state, s, err);
  trilha_outbox_close(outbox);
  return status;
}

static trilha_status find_source(selection *s, trilha_error *err) {
  trilha_script_options *o = &s->options;
  if (o->store_url == NULL) o->store_url = "sqlite:trilha.db";
  if (!o->outbox) o->schema = NULL;
  const trilha_adapter *adapter = trilha_adapter_find(trilha_text_of(o->store_url));
  if (adapter == NULL) /* the text is not repeated: it may hold a password */
    return trilha_error_set(err, TRILHA_USAGE, "STORE_URL_INVALID",
                            "the store must be given as sqlite:PATH or postgresql://USER@HOST:PORT/DATABASE");
  bool postgres = adapter->open == trilha_postgres_open;
  if (postgres && o->outbox && o->schema == NULL)
    return trilha_error_set(err, TRILHA_USAGE, "SCHEMA_MISSING",
                            "on PostgreSQL the outbox's schema is required: give the producer's schema");
  s->source = postgres    ? trilha_postgres_script_source(o->outbox)
              : o->outbox ? trilha_sqlite_outbox_script_source()
                          : trilha_sqlite_script_source();
  return o->schema == NULL ? TRILHA_OK : trilha_outbox_schema_check(o->schema, err);
}

/* Leaves s->count parts in s->parts, which the caller frees whatever the status. */
static trilha_status select_parts(const trilha_script_options *given, selection *s, trilha_error *err) {
  s->options = given != NULL ? *given : (trilha_script_options){0};
  trilha_status status = find_source(s, err);
  if (status != TRILHA_OK) return status;
  TRILHA_ASSERT(s->source.count > 0);
  s->parts = calloc(s->source.count, sizeof *s->parts);
  if (s->parts == NULL) return trilha_error_no_memory(err);
  for (size_t i = 0; i < s->source.count; i++)
    s->parts[i] = (trilha_script_part){.schema = s->options.schema, .migration = &s->source.migrations[i]};
  if (s->options.pending_only) status = read_database(s, err);
  for (size_t i = 0; status == TRILHA_OK && i < s->source.count; i++) {
    const trilha_sql_migration *migration = s->parts[i].migration;
    if (migration != NULL && (s->options.skip == NULL || !s->options.skip(s->options.user, migration->name)))
      s->parts[s->count++] = s->parts[i];
  }
  if (s->count > 0) s->parts[0].first = s->parts[s->count - 1].last = true;
  return status;
}

trilha_status trilha_migration_script(const trilha_script_options *options, char **ret_sql, trilha_error *error) {
  if (ret_sql == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "ret_sql must not be NULL");
  selection s = {0};
  TRILHA_BUFFER_SCOPED sql;
  trilha_buffer_init(&sql, 0);
  trilha_status status = select_parts(options, &s, error);
  bool transaction = s.count > 0 && !s.options.no_transaction;
  if (s.count > 0 && s.options.set_wal && s.source.set_wal != NULL)
    trilha_buffer_add_format(&sql, "%s;\n\n", s.source.set_wal);
  if (transaction) trilha_buffer_add_format(&sql, "%s;\n\n", s.source.begin);
  for (size_t i = 0; i < s.count; i++) {
    s.source.add_part(&sql, &s.parts[i]);
    trilha_buffer_add_char(&sql, '\n');
  }
  if (transaction) trilha_buffer_add_format(&sql, "%s;\n", s.source.commit);
  free(s.parts);
  if (status != TRILHA_OK) return status;
  return trilha_buffer_finish(&sql, ret_sql, NULL, error);
}

trilha_status trilha_migration_files(const trilha_script_options *options, trilha_migration_file_visit visit,
                                     trilha_error *error) {
  if (visit == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "visit must not be NULL");
  selection s = {0};
  TRILHA_BUFFER_SCOPED sql;
  trilha_buffer_init(&sql, 0);
  trilha_status status = select_parts(options, &s, error);
  for (size_t i = 0; status == TRILHA_OK && i < s.count; i++) {
    trilha_buffer_clear(&sql);
    s.parts[i].own_file = true;
    s.source.add_part(&sql, &s.parts[i]);
    status = trilha_buffer_check(&sql, error);
    if (status == TRILHA_OK) status = visit(s.options.user, s.parts[i].migration->name, sql.data, error);
  }
  free(s.parts);
  return status;
}
