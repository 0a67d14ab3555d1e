/* store/postgres/install/template: the SQL that installs the log or an outbox, for running and for printing. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "postgres_locks.h"
#include "postgres_rights.h"
#include "store/postgres/install/install.h"
#include "store/postgres/outbox/outbox.h"

enum { TO_THE_END = 1 << 20, SCRIPT_WAIT_MS = 600000 };

#define CATCH_ABSENT_TOO                                                                                       \
  "    EXCEPTION WHEN insufficient_privilege OR feature_not_supported OR object_not_in_prerequisite_state OR " \
  "undefined_function THEN\n"

/* Lines of released migrations that are never run. Most create the schema and roles, grant to roles that may not exist,
 * or revoke by pattern and so reach the application's objects; the rights step does their job. Two would stop the
 * installation on a server that lacks a control function. The files cannot change, because databases hold their
 * checksums, so the line numbers are stable. */
static const struct {
  const char *migration;
  int first, last;
  const char *instead; /* NULL: nothing */
} omitted[] = {
    {"20260808112047_init_core", 2, 2},
    {"20261130010400_roles", 1, TO_THE_END},
    {"20261130020000_delivery", 402, TO_THE_END},
    {"20261130026000_operator_role", 1, TO_THE_END},
    {"20261130027000_handler_guarantees", 40, TO_THE_END},
    {"20261130030200_outbox_grants", 29, TO_THE_END},
    {"20261130030210_outbox_quotas", 84, 107},
    {"20261225030100_restore", 24, 24, CATCH_ABSENT_TOO},
    {"20261225030100_outbox_restore", 32, 32, CATCH_ABSENT_TOO},
    {"20261225030050_outbox_sequence_guards", 46, 45, "    {{aggregate_ids_check}};\n"}, /* only inserts */
    {"20261225030050_outbox_sequence_guards", 74, 74, "{{aggregate_ids_constraint}};\n"},
    {"20261227232100_outbox_retention", 3, 10}, /* indexes.c replaces an invalid index without blocking */
};

static const char *line_start(const char *text, int number) {
  for (int line = 1; line < number && *text != '\0'; text++) line += *text == '\n';
  return text;
}

static void add_for_schema(trilha_buffer *out, const char *outbox, const char *sql) {
  char prefix[TRILHA_OUTBOX_PREFIX_SIZE];
  trilha_pg_outbox_prefix(outbox == NULL ? "core" : outbox, prefix);
  trilha_outbox_sql(out, sql, prefix);
}

const trilha_sql_index *trilha_pg_indexes_of(const char *outbox) {
  return outbox == NULL ? trilha_sql_core_indexes : trilha_sql_outbox_indexes;
}

void trilha_pg_add_locks(trilha_buffer *rows, const char *outbox, const trilha_sql_migration *migration,
                         bool and_later) {
  const trilha_sql_lock *lock = outbox == NULL ? trilha_sql_core_locks : trilha_sql_outbox_locks;
  for (; lock->migration != NULL; lock++) {
    const int order = strcmp(lock->migration, migration->name);
    if (order == 0 || (order > 0 && and_later))
      trilha_buffer_add_format(rows, "%s    %s", rows->size > 0 ? ",\n" : "", lock->row);
  }
}

static void add_kept_lines(trilha_buffer *kept, const char *outbox, const trilha_sql_migration *migration) {
  const char *rest = migration->sql;
  for (size_t i = 0; i < sizeof omitted / sizeof omitted[0]; i++) {
    if (strcmp(omitted[i].migration, migration->name) != 0) continue;
    trilha_buffer_append(kept, rest, (size_t)(line_start(migration->sql, omitted[i].first) - rest));
    if (omitted[i].instead != NULL) trilha_pg_fill(kept, omitted[i].instead, &(trilha_pg_marks){.outbox = outbox});
    rest = line_start(migration->sql, omitted[i].last + 1);
  }
  trilha_buffer_add_string(kept, rest);
}

void trilha_pg_add_migration(trilha_buffer *out, const char *outbox, const trilha_sql_migration *migration) {
  TRILHA_BUFFER_SCOPED kept = {0};
  TRILHA_BUFFER_SCOPED sql = {0};
  add_kept_lines(&kept, outbox, migration);
  if (kept.failed != TRILHA_OK) {
    out->failed = kept.failed;
    return;
  }
  const char *rest = trilha_buffer_text(&kept).data;
  for (const trilha_sql_index *index = trilha_pg_indexes_of(outbox); index->migration != NULL; index++) {
    if (strcmp(index->migration, migration->name) != 0) continue;
    const char *statement = strstr(rest, index->statement);
    TRILHA_ASSERT(statement != NULL);
    trilha_buffer_append(&sql, rest, (size_t)(statement - rest));
    trilha_pg_add_statement(&sql, trilha_sql_install_index_if_small,
                            &(trilha_pg_marks){.outbox = outbox, .index = index});
    rest = statement + strlen(index->statement);
  }
  trilha_buffer_add_string(&sql, rest);
  if (sql.failed != TRILHA_OK) out->failed = sql.failed;
  add_for_schema(out, outbox, trilha_buffer_text(&sql).data);
}

static const trilha_sql_right *rights_of(const char *outbox) {
  return outbox == NULL ? trilha_sql_core_rights : trilha_sql_outbox_rights;
}

bool trilha_pg_creates_objects(const char *outbox, const trilha_sql_migration *migration) {
  for (const trilha_sql_right *right = rights_of(outbox); right->row != NULL; right++)
    if (strcmp(right->migration, migration->name) == 0) return true;
  return false;
}

static void add_manifest(trilha_buffer *out, const trilha_pg_marks *marks) {
  const char *separator = "    ";
  for (const trilha_sql_right *right = rights_of(marks->outbox); right->row != NULL; right++) {
    if (marks->migration == NULL ? right->is_dropped : strcmp(right->migration, marks->migration->name) != 0) continue;
    trilha_buffer_add_string(out, separator);
    add_for_schema(out, marks->outbox, right->row);
    separator = ",\n    ";
  }
}

int64_t trilha_pg_max_pause_ms(void) {
  const char *text = getenv("TRILHA_MAX_PAUSE_MS");
  if (text == NULL || *text == '\0') return 0;
  char *rest = NULL;
  const long long ms = strtoll(text, &rest, 10);
  return rest[strspn(rest, " \t\r\n")] != '\0' || ms < 1 || ms > SCRIPT_WAIT_MS ? -1 : ms;
}

/* The marks that stand for a plain text. NULL for the others. */
static const char *text_of(trilha_text mark, const trilha_pg_marks *marks) {
  const struct {
    const char *mark, *log, *outbox;
  } texts[] = {
      {"schema", "core", marks->outbox},
      {"n", "trilha_", "outbox_"},
      {"lock", "7526741208934106113", "7526741208934106114"}, /* arbitrary; every version must use the same keys */
      {"is_log", "true", "false"},
      {"duties", "'writer', 'operator', 'reader'", "'producer', 'relay', 'consumer', 'operator', 'reader'"},
  };
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
    if (trilha_text_is(mark, texts[i].mark)) return marks->outbox == NULL ? texts[i].log : texts[i].outbox;
  if (trilha_text_is(mark, "body")) return marks->body;
  if (marks->migration != NULL && trilha_text_is(mark, "name")) return marks->migration->name;
  if (marks->migration != NULL && trilha_text_is(mark, "checksum")) return marks->migration->sha256;
  if (marks->index != NULL && trilha_text_is(mark, "index")) return marks->index->name;
  if (marks->index != NULL && trilha_text_is(mark, "table")) return marks->index->table;
  if (trilha_text_is(mark, "caller_retries")) return marks->round_ms > 0 ? "true" : "false";
  if (trilha_text_is(mark, "max_pause") && trilha_pg_max_pause_ms() == 0) return "NULL";
  return NULL;
}

/* The marks that stand for SQL with marks of its own. Any query of sql/postgres/install can be included by its name. */
static const char *fragment_of(trilha_text mark, const trilha_pg_marks *marks) {
  if (trilha_text_is(mark, "recorded"))
    return marks->recorded == NULL ? trilha_sql_install_recorded_duties : marks->recorded;
  if (marks->index != NULL && trilha_text_is(mark, "definition")) return marks->index->definition;
  int i = 0;
  while (i < TRILHA_SQL_INSTALL_QUERY_COUNT && !trilha_text_is(mark, trilha_sql_install_queries[i].name)) i++;
  TRILHA_ASSERT(i < TRILHA_SQL_INSTALL_QUERY_COUNT);
  return trilha_sql_install_queries[i].sql;
}

void trilha_pg_fill(trilha_buffer *out, const char *sql, const trilha_pg_marks *marks) {
  for (const char *open; (open = strstr(sql, "{{")) != NULL;) {
    const trilha_text mark = {open + 2, strcspn(open + 2, "}")};
    const char *text = text_of(mark, marks);
    trilha_buffer_append(out, sql, (size_t)(open - sql));
    sql = mark.data + mark.size + 2;
    if (text != NULL) {
      trilha_buffer_add_string(out, text);
    } else if (trilha_text_is(mark, "p")) {
      add_for_schema(out, marks->outbox, "{{p}}");
    } else if (trilha_text_is(mark, "wait")) {
      trilha_buffer_add_format(out, "%lld", (long long)(marks->round_ms > 0 ? marks->round_ms : SCRIPT_WAIT_MS));
    } else if (trilha_text_is(mark, "max_pause")) {
      trilha_buffer_add_format(out, "%lld", (long long)trilha_pg_max_pause_ms());
    } else if (trilha_text_is(mark, "manifest")) {
      add_manifest(out, marks);
    } else {
      trilha_pg_fill(out, fragment_of(mark, marks), marks);
    }
  }
  trilha_buffer_add_string(out, sql);
}

void trilha_pg_add_rights_step(trilha_buffer *out, const char *outbox) {
  trilha_pg_fill(out, trilha_sql_install_repair, &(trilha_pg_marks){.outbox = outbox});
  trilha_buffer_add_char(out, ';');
}

void trilha_pg_add_statement(trilha_buffer *out, const char *sql, const trilha_pg_marks *marks) {
  trilha_pg_fill(out, sql, marks);
  trilha_buffer_add_string(out, ";\n");
}

trilha_status trilha_pg_install_script(trilha_pg_connection *c, const char *text, const trilha_pg_marks *marks,
                                       trilha_error *err) {
  TRILHA_BUFFER_SCOPED sql;
  trilha_buffer_init(&sql, 0);
  trilha_pg_fill(&sql, text, marks);
  trilha_status status = trilha_buffer_check(&sql, err);
  return status == TRILHA_OK ? trilha_pg_script(c, sql.data, err) : status;
}

trilha_status trilha_pg_install_query(trilha_pg_connection *c, const char *text, const trilha_pg_marks *marks,
                                      const trilha_pg_parameters *p, PGresult **ret_result, trilha_error *err) {
  TRILHA_BUFFER_SCOPED sql;
  trilha_buffer_init(&sql, 0);
  trilha_pg_fill(&sql, text, marks);
  trilha_status status = trilha_buffer_check(&sql, err);
  if (status != TRILHA_OK) return status;
  const trilha_pg_step step = {.sql = sql.data, .parameters = p, .once = true};
  trilha_pg_reach reach;
  return trilha_pg_run(c, &step, 1, TRILHA_NO_DEADLINE, ret_result, &reach, err);
}

trilha_status trilha_pg_install_compare(const PGresult *rows, trilha_migrations *m, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (int row = 0; status == TRILHA_OK && row < PQntuples(rows); row++)
    status = trilha_migrations_add(m, trilha_pg_get_text(rows, row, 0), trilha_pg_get_text(rows, row, 1), err);
  return status == TRILHA_OK ? trilha_migrations_check_release(m, err) : status;
}
