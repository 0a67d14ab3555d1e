/* store/migrations: compares the migrations that a database has with those of this release. */
#include "store/migrations.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/operator.h"
#include "trilha/version.h"

enum { VERSION_PARTS = 3 };

trilha_status trilha_migrations_add(trilha_migrations *m, trilha_text name, trilha_text checksum, trilha_error *err) {
  m->has_rows = true;
  for (int i = 0; i < m->count; i++) {
    if (!trilha_text_is(name, m->known[i].name)) continue;
    if (!trilha_text_is(checksum, m->known[i].sha256))
      return trilha_error_set(err, TRILHA_CORRUPT, "MIGRATION_CHANGED",
                              "%smigration %s was applied with different SQL than this version of Trilha has: use the "
                              "release that migrated the database",
                              m->outbox ? "outbox " : "", m->known[i].name);
    m->applied[i] = true;
    return TRILHA_OK;
  }
  if (name.size == 0) name = TRILHA_TEXT("?");
  snprintf(m->newer, sizeof m->newer, "%.*s", (int)name.size, name.data);
  return TRILHA_OK;
}

static bool parse_version(const char *text, char separator, unsigned long version[VERSION_PARTS]) {
  for (int i = 0; i < VERSION_PARTS; i++) {
    char *end = NULL;
    if (*text < '0' || *text > '9') return false;
    version[i] = strtoul(text, &end, 10);
    if (*end != (i + 1 < VERSION_PARTS ? separator : '\0')) return false;
    text = end + 1;
  }
  return true;
}

static bool is_later_than_this_release(const unsigned long version[VERSION_PARTS]) {
  unsigned long own[VERSION_PARTS];
  if (!parse_version(TRILHA_VERSION, '.', own)) return true;
  for (int i = 0; i < VERSION_PARTS; i++)
    if (version[i] != own[i]) return version[i] > own[i];
  return false;
}

/* outbox_require_rows raises the same for an enqueue on PostgreSQL. */
static trilha_status refuse_without_rows(bool outbox, trilha_error *err) {
  return trilha_error_set(err, TRILHA_CORRUPT, "STORE_ALTERED",
                          "the %s has its tables but not the rows that its installation wrote, as in a schema-only "
                          "copy: copy the data too, or leave Trilha's objects out of the copy and run `trilha %s`",
                          outbox ? "outbox" : "log", outbox ? "outbox install" : "init");
}

trilha_status trilha_migrations_check_release(const trilha_migrations *m, trilha_error *err) {
  static const char mark[] = "_needs_";
  if (!m->has_rows) return refuse_without_rows(m->outbox, err);
  if (m->newer[0] == '\0') return TRILHA_OK;
  const char *code = m->outbox ? "OUTBOX_NEWER" : "STORE_NEWER", *what = m->outbox ? "outbox" : "log";
  const char *found = strstr(m->newer, mark);
  unsigned long needed[VERSION_PARTS];
  /* Without the mark, a migration tool is in the middle of an upgrade, and nothing says yet who may use the result. */
  if (found == NULL || !parse_version(found + strlen(mark), '_', needed) || trilha_migrations_first_pending(m) != NULL)
    return trilha_error_set(err, TRILHA_UNSUPPORTED, code,
                            "the %s has migration %s, which this version of Trilha does not know: use a newer one",
                            what, m->newer);
  if (!is_later_than_this_release(needed)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNSUPPORTED, code,
                          "the %s was upgraded and needs Trilha %lu.%lu.%lu or later; this is " TRILHA_VERSION, what,
                          needed[0], needed[1], needed[2]);
}

static trilha_status keep_mark(void *user, const trilha_sql_needed_release_row *row, trilha_error *err) {
  trilha_migrations *m = user;
  m->has_rows = true;
  snprintf(m->newer, sizeof m->newer, "%.*s", (int)row->migration.size, row->migration.data);
  return TRILHA_OK;
}

/* A mark is the last migration of its release, so the newest one says which releases may use the outbox. */
static trilha_status read_version(trilha_outbox_store *store, trilha_error *err) {
  trilha_migrations m = {.outbox = true};
  const trilha_statement_call call = trilha_sql_needed_release(keep_mark, &m);
  atomic_store(&store->version, TRILHA_OUTBOX_UNKNOWN); /* on PostgreSQL the statement would otherwise check again */
  trilha_status status = store->op->statements->on_outbox(store, &call, err);
  if (status == TRILHA_OK) status = trilha_migrations_check_release(&m, err);
  if (status == TRILHA_DENIED && strcmp(err->sqlstate, "42501") == 0) {
    atomic_store(&store->version, TRILHA_OUTBOX_USABLE);
    return TRILHA_OK;
  }
  if (status == TRILHA_OK)
    atomic_store(&store->version,
                 strcmp(m.newer, store->last_migration) < 0 ? TRILHA_OUTBOX_OUTDATED : TRILHA_OUTBOX_USABLE);
  else if (status != TRILHA_NOT_FOUND)
    atomic_store(&store->version, TRILHA_OUTBOX_UNREAD);
  return status;
}

trilha_status trilha_migrations_check_outbox(trilha_outbox_store *store, trilha_error *err) {
  if (atomic_load(&store->version) != TRILHA_OUTBOX_UNREAD) return TRILHA_OK;
  trilha_error own = {0};
  const trilha_status status = read_version(store, &own);
  if (status == TRILHA_OK || status == TRILHA_NOT_FOUND || status == TRILHA_DENIED) return TRILHA_OK;
  return trilha_error_copy(err, &own);
}

trilha_status trilha_migrations_require_outbox(trilha_outbox_store *store, trilha_error *err) {
  if (atomic_load(&store->version) == TRILHA_OUTBOX_USABLE) return TRILHA_OK;
  trilha_error own = {0};
  if (read_version(store, &own) != TRILHA_OK) return trilha_error_copy(err, &own);
  return atomic_load(&store->version) == TRILHA_OUTBOX_USABLE ? TRILHA_OK : trilha_migrations_outdated(store, err);
}

trilha_status trilha_migrations_outdated(const trilha_outbox_store *store, trilha_error *err) {
  return trilha_error_set(err, TRILHA_UNSUPPORTED, "OUTBOX_OUTDATED",
                          "the outbox lacks migrations of Trilha " TRILHA_VERSION ": run `trilha outbox install%s%s`",
                          store->schema == NULL ? "" : " --schema ", store->schema == NULL ? "" : store->schema);
}

void trilha_migrations_warn_of_change(const trilha_diagnostics *sink) {
  trilha_emit(sink, TRILHA_WARNING, "migration.database_changed",
              "this database was restored, copied or failed over, and nobody has answered that. Until then the new "
              "release may hold messages, and sequence numbers may jump. Run `trilha restore status` and follow its "
              "advice before you deploy",
              NULL);
}

const char *trilha_migrations_first_pending(const trilha_migrations *m) {
  for (int i = 0; i < m->count; i++)
    if (!m->applied[i]) return m->known[i].name;
  return NULL;
}
