/* tests/support/sqlite_template: see sqlite_template.h. */
#include "support/sqlite_template.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include <sqlite3.h>

#include "trilha/outbox.h"
#include "trilha/trilha.h"

enum { URL_SIZE = 512, PATIENCE_MS = 60000 };

static struct {
  char *bytes;
  struct stat file;
} log_template;

static char outbox_script[1 << 18]; /* not on the heap, whose blocks some tests count */

static void migrate(const char *path) {
  char url[URL_SIZE];
  trilha_error err = {0};
  (void)snprintf(url, sizeof url, "sqlite:%s", path);
  if (trilha_migrate(&(trilha_options){.store_url = url}, false, NULL, NULL, &err) != TRILHA_OK)
    fail_msg("migrate: %s: %s", err.code, err.text);
}

static sqlite3 *open_file(const char *path) {
  sqlite3 *db = NULL;
  assert_int_equal(sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL), SQLITE_OK);
  sqlite3_busy_timeout(db, PATIENCE_MS);
  return db;
}

static void run(sqlite3 *db, const char *sql, int (*visit)(void *, int, char **, char **), void *user) {
  if (sqlite3_exec(db, sql, visit, user, NULL) != SQLITE_OK) fail_msg("template: %s", sqlite3_errmsg(db));
}

static void remember_log(const char *path) {
  sqlite3 *db = open_file(path);
  run(db, "PRAGMA wal_checkpoint(TRUNCATE)", NULL, NULL);
  sqlite3_close(db);
  const int fd = open(path, O_RDONLY | O_CLOEXEC);
  assert_int_equal(fstat(fd, &log_template.file), 0);
  log_template.bytes = malloc((size_t)log_template.file.st_size);
  assert_non_null(log_template.bytes);
  assert_int_equal(read(fd, log_template.bytes, (size_t)log_template.file.st_size), log_template.file.st_size);
  close(fd);
}

void trilha_template_create_log(const char *path) {
  if (log_template.bytes == NULL) {
    migrate(path);
    remember_log(path);
    return;
  }
  const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, log_template.file.st_mode & ALLPERMS);
  assert_int_equal(write(fd, log_template.bytes, (size_t)log_template.file.st_size), log_template.file.st_size);
  close(fd);
}

void trilha_template_migrate_outbox(const char *url) {
  trilha_outbox *outbox = NULL;
  trilha_error err = {0};
  if (trilha_outbox_open(&(trilha_outbox_options){.url = url, .schema = "billing"}, &outbox, &err) != TRILHA_OK ||
      trilha_outbox_install(outbox, false, NULL, NULL, &err) != TRILHA_OK)
    fail_msg("install: %s: %s", err.code, err.text);
  trilha_outbox_close(outbox);
}

static void install(const char *path) {
  char url[URL_SIZE];
  (void)snprintf(url, sizeof url, "sqlite:%s", path);
  trilha_template_migrate_outbox(url);
}

static int add_statement(void *script, int count, char **values, char **names) {
  sqlite3_str_appendf(script, "%s;\n", values[0]);
  return 0;
}

#define OF_OUTBOX "FROM sqlite_master m WHERE m.tbl_name GLOB 'billing_*' AND m.sql IS NOT NULL"

/* Rows come before triggers, and triggers keep their order, which decides the order in which they fire. */
static void remember_outbox(sqlite3 *db) {
  sqlite3_str *script = sqlite3_str_new(NULL), *row_queries = sqlite3_str_new(NULL);
  run(db, "SELECT m.sql " OF_OUTBOX " AND m.type = 'table' ORDER BY m.rowid", add_statement, script);
  run(db,
      "SELECT printf('SELECT ''INSERT INTO %s VALUES ('' || %s || '')'' FROM %s', m.name, "
      "(SELECT group_concat('quote(\"' || c.name || '\")', ' || '','' || ') FROM pragma_table_info(m.name) c), "
      "m.name) " OF_OUTBOX " AND m.type = 'table'",
      add_statement, row_queries);
  run(db, sqlite3_str_value(row_queries), add_statement, script);
  sqlite3_str_appendall(script, "UPDATE billing_outbox_state SET outbox_id = (random() & 0x0fffffffffffffff) + 1;");
  run(db, "SELECT m.sql " OF_OUTBOX " AND m.type <> 'table' ORDER BY m.rowid", add_statement, script);
  assert_in_range(snprintf(outbox_script, sizeof outbox_script, "%s", sqlite3_str_value(script)), 1,
                  sizeof outbox_script - 1);
  sqlite3_free(sqlite3_str_finish(script));
  sqlite3_free(sqlite3_str_finish(row_queries));
}

static int note_row(void *found, int count, char **values, char **names) {
  *(bool *)found = true;
  return 0;
}

void trilha_template_install_outbox(const char *path) {
  if (access(path, F_OK) != 0) {
    install(path);
    return;
  }
  bool is_there = false;
  sqlite3 *db = open_file(path);
  run(db, "SELECT 1 " OF_OUTBOX " LIMIT 1", note_row, &is_there);
  if (is_there || outbox_script[0] == '\0') {
    install(path);
    if (!is_there) remember_outbox(db);
  } else {
    run(db, "BEGIN IMMEDIATE", NULL, NULL);
    run(db, outbox_script, NULL, NULL);
    run(db, "COMMIT", NULL, NULL);
  }
  sqlite3_close(db);
}
