/* store/sqlite: copying one snapshot of a live database into a verified file. */
#include "store/sqlite/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fault.h"
#include "base/hash.h"
#include "base/uuid.h"
#include "os/os.h"
#include "sqlite_queries.h"
#include "store/sqlite/restore.h"

enum {
  STEP_PAGES = 256,        /* copied between two progress calls */
  PROGRESS_STEPS = 100000, /* SQLite instructions of the verification between two progress calls */
  NAME_SIZE = TRILHA_SQLITE_PATH_MAX + 32,
};

typedef struct backup {
  const trilha_backup_options *options;
  trilha_backup_result *result;
  trilha_sqlite_store *source;
  char *destination;         /* absolute */
  char temporary[NAME_SIZE]; /* "" while no such file exists */
  int fd;                    /* of the temporary file */
} backup;

static trilha_status fail_write(const backup *b, int os_errno, trilha_error *err) {
  return trilha_error_set_errno(err, TRILHA_IO, "BACKUP_WRITE", os_errno, "cannot write the backup '%s'",
                                b->destination);
}

static trilha_status cancelled(trilha_error *err) {
  return trilha_error_set(err, TRILHA_CANCELLED, "CANCELLED", "the backup was cancelled; no file was written");
}

static bool report_progress(const backup *b, int64_t copied_bytes) {
  return b->options->progress == NULL || b->options->progress(b->options->user, copied_bytes, b->result->bytes);
}

/* --- the destination -------------------------------------------------------------------------------------- */

static trilha_status refuse_existing(const backup *b, trilha_error *err) {
  return trilha_error_set(err, TRILHA_CONFLICT, "BACKUP_EXISTS",
                          "'%s' exists; choose another name, or allow replacing it (--overwrite)", b->destination);
}

static trilha_status refuse_destination(const backup *b, const char *why, trilha_error *err) {
  return trilha_error_set(err, TRILHA_USAGE, "BACKUP_DESTINATION_INVALID", "'%s' %s; name a new file for the backup",
                          b->destination, why);
}

static bool is_part_of_source(const backup *b) {
  static const char *const suffixes[] = {"", "-wal", "-shm", "-journal", ".lock"};
  size_t length = strlen(b->source->path);
  if (strncmp(b->destination, b->source->path, length) != 0) return false;
  for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++)
    if (strcmp(b->destination + length, suffixes[i]) == 0) return true;
  return false;
}

/* SQLite would apply a journal that it finds beside the copy, and so corrupt it. */
static trilha_status check_no_journal(const backup *b, trilha_error *err) {
  static const char *const suffixes[] = {"-wal", "-journal"};
  for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++) {
    char name[NAME_SIZE];
    (void)snprintf(name, sizeof name, "%s%s", b->destination, suffixes[i]);
    if (access(name, F_OK) == 0)
      return trilha_error_set(err, TRILHA_CONFLICT, "BACKUP_DESTINATION_IN_USE",
                              "'%s' exists, so a database of that name is open or was not closed cleanly; choose "
                              "another name for the backup",
                              name);
  }
  return TRILHA_OK;
}

static trilha_status check_destination(const backup *b, trilha_error *err) {
  struct stat st;
  if (is_part_of_source(b)) return refuse_destination(b, "is one of the database's own files", err);
  if (stat(b->destination, &st) == 0) {
    if (!S_ISREG(st.st_mode))
      return refuse_destination(b, S_ISDIR(st.st_mode) ? "is a folder" : "is not a regular file", err);
    if (!b->options->overwrite) return refuse_existing(b, err);
  }
  return check_no_journal(b, err);
}

static trilha_status create_temporary(backup *b, trilha_error *err) {
  struct stat st;
  unsigned char random[4];
  char suffix[2 * sizeof random + 1], name[NAME_SIZE];
  if (stat(b->source->path, &st) != 0)
    return trilha_error_set_errno(err, TRILHA_NOT_FOUND, "STORE_CANNOT_OPEN", errno,
                                  "cannot back up '%s'; check the store's path", b->source->path);
  if (!trilha_random_bytes(random, sizeof random))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "RANDOM_UNAVAILABLE", "the system's random source failed");
  trilha_hex(random, sizeof random, suffix);
  (void)snprintf(name, sizeof name, "%s.partial-%s", b->destination, suffix);
  b->fd = open(name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, (st.st_mode & 0666) | 0600);
  if (b->fd < 0) return fail_write(b, errno, err);
  memcpy(b->temporary, name, sizeof name);
  return TRILHA_OK;
}

/* Fails with EEXIST if the destination has appeared meanwhile. link() is for file systems without RENAME_NOREPLACE, and
 * comes first because C libraries without renameat2() have it too. */
static int rename_without_replacing(const char *from, const char *to) {
  if (link(from, to) == 0) return unlink(from);
#ifdef RENAME_NOREPLACE
  if (errno != EEXIST) return renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE);
#elif defined(RENAME_EXCL)
  if (errno != EEXIST) return renamex_np(from, to, RENAME_EXCL);
#endif
  return -1;
}

static trilha_status publish_copy(backup *b, trilha_error *err) {
  if (trilha_os_sync(b->fd) != 0) return fail_write(b, errno, err);
  if (TRILHA_FAULT("sqlite.backup.before_rename")) return fail_write(b, EIO, err);
  trilha_status status = check_no_journal(b, err);
  if (status != TRILHA_OK) return status;
  int rc = b->options->overwrite ? rename(b->temporary, b->destination)
                                 : rename_without_replacing(b->temporary, b->destination);
  if (rc != 0) return errno == EEXIST ? refuse_existing(b, err) : fail_write(b, errno, err);
  b->temporary[0] = '\0';
  return trilha_sqlite_sync_folder(b->destination, err);
}

/* --- copying ---------------------------------------------------------------------------------------------- */

/* The caller closes copy->db, also after an error. */
static int open_copy(const backup *b, trilha_sqlite_connection *copy) {
  int rc = sqlite3_open_v2(b->temporary, &copy->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_EXRESCODE, NULL);
  if (rc == SQLITE_OK) rc = sqlite3_exec(copy->db, trilha_sql_sqlite_backup_exclusive, NULL, NULL, NULL);
  if (rc == SQLITE_OK) rc = sqlite3_exec(copy->db, trilha_sql_sqlite_backup_no_sync, NULL, NULL, NULL);
  return rc == SQLITE_OK ? sqlite3_exec(copy->db, trilha_sql_sqlite_backup_no_checks, NULL, NULL, NULL) : rc;
}

static trilha_status read_number(trilha_sqlite_connection *c, const char *query, int64_t *ret_number,
                                 trilha_error *err) {
  sqlite3_stmt *statement = NULL;
  bool any = false;
  int rc = sqlite3_prepare_v2(c->db, query, -1, &statement, NULL);
  if (rc != SQLITE_OK) return trilha_sqlite_fail(c, rc, err, "reading the database");
  trilha_status status = trilha_sqlite_value(c, statement, ret_number, &any, err);
  sqlite3_finalize(statement);
  return status;
}

static trilha_status copy_pages(backup *b, sqlite3 *source, int64_t page_bytes, trilha_error *err) {
  trilha_sqlite_connection copy = {0};
  bool proceed = true;
  int rc = open_copy(b, &copy);
  if (rc == SQLITE_OK) rc = sqlite3_exec(copy.db, trilha_sql_sqlite_backup_no_journal, NULL, NULL, NULL);
  sqlite3_backup *run = rc == SQLITE_OK ? sqlite3_backup_init(copy.db, "main", source, "main") : NULL;
  if (rc == SQLITE_OK && run == NULL) rc = sqlite3_extended_errcode(copy.db);
  while (rc == SQLITE_OK && proceed) {
    rc = sqlite3_backup_step(run, STEP_PAGES);
    b->result->bytes = sqlite3_backup_pagecount(run) * page_bytes;
    proceed = report_progress(b, b->result->bytes - sqlite3_backup_remaining(run) * page_bytes);
  }
  sqlite3_backup_finish(run);
  trilha_status status = !proceed            ? cancelled(err)
                         : rc == SQLITE_DONE ? TRILHA_OK
                                             : trilha_sqlite_fail(&copy, rc, err, "copying the database");
  sqlite3_close(copy.db);
  return status;
}

/* One read transaction spans all steps. Without it SQLite restarts the copy after each commit of another connection,
 * and never finishes under load. */
static trilha_status copy_snapshot(backup *b, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  int64_t logs = 0, page_bytes = 0;
  trilha_status status =
      trilha_sqlite_read_begin(b->source, trilha_deadline_in_ms(b->source->lock_timeout_ms), &c, err);
  if (status != TRILHA_OK) return status;
  b->result->last_sequence_number = -1;
  status = read_number(c, trilha_sql_sqlite_backup_snapshot, &logs, err);
  if (status == TRILHA_OK) status = read_number(c, trilha_sql_sqlite_backup_page_size, &page_bytes, err);
  if (status == TRILHA_OK && logs > 0)
    status = read_number(c, trilha_sql_sqlite_event_last_sequence, &b->result->last_sequence_number, err);
  if (status == TRILHA_OK) status = copy_pages(b, c->db, page_bytes, err);
  trilha_sqlite_read_end(b->source, c);
  return status;
}

static trilha_status mark_copy(const backup *b, int64_t at_us, trilha_error *err) {
  trilha_sqlite_connection copy = {0};
  int rc = open_copy(b, &copy);
  trilha_status status = rc == SQLITE_OK ? trilha_sqlite_mark_copy(&copy, at_us, err) : TRILHA_OK;
  /* Leaving WAL mode checkpoints the mark. It also lets the VFS tell that a WAL beside the copy is another file's. */
  if (rc == SQLITE_OK && status == TRILHA_OK)
    rc = sqlite3_exec(copy.db, trilha_sql_sqlite_backup_no_journal, NULL, NULL, NULL);
  if (rc != SQLITE_OK) status = trilha_sqlite_fail(&copy, rc, err, "marking the backup");
  sqlite3_close(copy.db);
  struct stat marked;
  if (fstat(b->fd, &marked) == 0) b->result->bytes = marked.st_size; /* the mark can add a page */
  return status;
}

/* --- verifying -------------------------------------------------------------------------------------------- */

static int interrupt_if_cancelled(void *user) {
  const backup *b = user;
  return !report_progress(b, b->result->bytes);
}

static int compare_bytes(void *user, int left_size, const void *left, int right_size, const void *right) {
  int order = memcmp(left, right, (size_t)(left_size < right_size ? left_size : right_size));
  return order != 0 ? order : left_size - right_size;
}

/* Lets quick_check open an index with an application's collation; that check does not depend on the order. */
static void substitute_collation(void *user, sqlite3 *db, int encoding, const char *name) {
  sqlite3_create_collation(db, name, encoding, NULL, compare_bytes);
}

static trilha_status verify_copy(backup *b, trilha_error *err) {
  trilha_sqlite_connection copy = {0};
  sqlite3_stmt *check = NULL;
  b->result->verified_by = "integrity_check";
  int rc = open_copy(b, &copy);
  if (rc == SQLITE_OK) rc = sqlite3_prepare_v2(copy.db, trilha_sql_sqlite_backup_integrity_check, -1, &check, NULL);
  if ((rc & 0xff) == SQLITE_ERROR) {
    b->result->verified_by = "quick_check";
    sqlite3_collation_needed(copy.db, NULL, substitute_collation);
    rc = sqlite3_prepare_v2(copy.db, trilha_sql_sqlite_backup_quick_check, -1, &check, NULL);
  }
  if (rc == SQLITE_OK) {
    sqlite3_progress_handler(copy.db, PROGRESS_STEPS, interrupt_if_cancelled, b);
    rc = sqlite3_step(check);
  }
  const char *finding = rc == SQLITE_ROW ? (const char *)sqlite3_column_text(check, 0) : sqlite3_errmsg(copy.db);
  trilha_status status = TRILHA_OK;
  if (rc == SQLITE_INTERRUPT)
    status = cancelled(err);
  else if (rc != SQLITE_ROW && (rc & 0xff) != SQLITE_CORRUPT)
    status = trilha_sqlite_fail(&copy, rc, err, "verifying the backup");
  else if (finding == NULL)
    status = trilha_error_no_memory(err);
  else if (strcmp(finding, "ok") != 0)
    status = trilha_error_set(err, TRILHA_CORRUPT, "BACKUP_CORRUPT",
                              "the copy failed SQLite's %s and was discarded; keep your older backups and run the same "
                              "check on the database: %s",
                              b->result->verified_by, finding);
  sqlite3_finalize(check);
  sqlite3_close(copy.db);
  return status;
}

trilha_status trilha_sqlite_backup(const trilha_backup_options *options, trilha_backup_result *ret_result,
                                   trilha_error *err) {
  if (options->destination == NULL || options->destination[0] == '\0')
    return trilha_error_set(err, TRILHA_USAGE, "BACKUP_DESTINATION_INVALID", "name the file to write the backup to");
  trilha_store_options source = {.url = trilha_text_of(options->store_url), .allow_unmigrated = true};
  if (options->diagnostics != NULL) source.diagnostics = *options->diagnostics;
  trilha_store *store = NULL;
  trilha_status status = trilha_sqlite_open(&source, &store, err);
  if (status != TRILHA_OK) return status;
  backup b = {.options = options, .result = ret_result, .source = trilha_sqlite_of(store), .fd = -1};
  status = trilha_sqlite_resolve(options->destination, &b.destination, err);
  if (status != TRILHA_OK) trilha_error_while(err, "checking the backup's destination");
  if (status == TRILHA_OK) status = check_destination(&b, err);
  if (status == TRILHA_OK) status = create_temporary(&b, err);
  const int64_t began_us = trilha_clock_wall_us();
  if (status == TRILHA_OK) status = copy_snapshot(&b, err);
  store->op->close(store);
  if (status == TRILHA_OK) status = verify_copy(&b, err);
  if (status == TRILHA_OK) status = mark_copy(&b, began_us, err);
  if (status == TRILHA_OK) status = publish_copy(&b, err);
  if (b.fd >= 0) close(b.fd);
  if (b.temporary[0] != '\0') unlink(b.temporary);
  free(b.destination);
  return status;
}
