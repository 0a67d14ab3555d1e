/* store/sqlite: no acknowledged event is lost to dropped locks, removed files or SQLite's WAL-reset race. */
#include "sqlite_fixture.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "store/sqlite/safety.h"
#include "store/sqlite/sqlite_internal.h"
#include "support/sanitized.h"

static const char COUNT[] = "SELECT count(*) FROM core_event_log";

static const char *path_with(const fixture *f, const char *suffix) {
  static char path[128];
  snprintf(path, sizeof path, "%s%s", f->path, suffix);
  return path;
}

static void open_and_close(const fixture *f, const char *suffix) {
  int fd = open(path_with(f, suffix), O_RDONLY);
  assert_true(fd >= 0);
  close(fd);
}

static void close_store(fixture *f) {
  f->store->op->close(f->store);
  f->store = NULL;
}

static void run(sqlite3 *db, const char *sql) {
  if (sqlite3_exec(db, sql, NULL, NULL, NULL) != SQLITE_OK) fail_msg("%s: %s", sql, sqlite3_errmsg(db));
}

/* An application's connection. It has read once, so it holds its locks. */
static sqlite3 *connect_application(const fixture *f, const char *vfs) {
  sqlite3 *db = NULL;
  assert_int_equal(sqlite3_open_v2(f->path, &db, SQLITE_OPEN_READWRITE, vfs), SQLITE_OK);
  run(db, "CREATE TABLE IF NOT EXISTS app (b); SELECT * FROM app");
  return db;
}

static void expect_replaced(trilha_store *store, uint64_t number) {
  trilha_error err = {0};
  assert_int_equal(fixture_try_append(store, number, 1, "a", TRILHA_NO_DEADLINE, &err), TRILHA_UNAVAILABLE);
  assert_string_equal(err.code, "STORE_REPLACED");
}

/* --- another process: this program again, since a forked child would inherit SQLite's record of its locks ----------
 */

enum { VISITOR_BUSY = 200, VISITOR_FAILED = 201 };

static int keep_number(void *user, int columns, char **values, char **names) {
  *(int *)user = (int)strtol(values[0], NULL, 10);
  return 0;
}

static int be_visitor(const char *path, const char *sql) {
  sqlite3 *db = NULL;
  int number = 0, rc = sqlite3_open(path, &db);
  if (rc == SQLITE_OK) rc = sqlite3_exec(db, sql, keep_number, &number, NULL);
  sqlite3_close(db);
  return rc == SQLITE_OK ? number : rc == SQLITE_BUSY ? VISITOR_BUSY : VISITOR_FAILED;
}

/* Returns the statement's small number, or a VISITOR_ constant. */
static int visit(const fixture *f, const char *sql) {
  char program[512] = "", path[sizeof f->path], statement[128];
  assert_true(readlink("/proc/self/exe", program, sizeof program - 1) > 0);
  snprintf(path, sizeof path, "%s", f->path);
  snprintf(statement, sizeof statement, "%s", sql);
  char *const arguments[] = {program, path, statement, NULL};
  pid_t child = 0;
  int status = 0;
  assert_int_equal(posix_spawn(&child, program, NULL, NULL, arguments, environ), 0);
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_true(WIFEXITED(status));
  return WEXITSTATUS(status);
}

/* --- lost locks -------------------------------------------------------------------------------------------- */

static void closing_the_database_file_elsewhere_in_the_process_loses_no_event(void **state) {
  fixture *f = *state;
  fixture_append(f->store, 1, 10, "a");
  open_and_close(f, "");
  open_and_close(f, "-shm");
  assert_int_equal(visit(f, COUNT), 10);
  fixture_append(f->store, 11, 10, "a");
  assert_int_equal(visit(f, COUNT), 20);
}

static void closing_the_shm_file_during_a_transaction_admits_no_second_writer(void **state) {
  fixture *f = *state;
  trilha_sqlite_connection *c = NULL;
  assert_int_equal(trilha_sqlite_write_begin(trilha_sqlite_of(f->store), TRILHA_NO_DEADLINE, &c, NULL), TRILHA_OK);
  open_and_close(f, "-shm");
  int second = visit(f, "BEGIN IMMEDIATE");
  trilha_sqlite_write_abort(trilha_sqlite_of(f->store));
  assert_int_equal(second, VISITOR_BUSY);
}

#if !SANITIZED /* a sanitizer's runtime cannot be loaded twice */
typedef struct second_copy {
  int (*open)(const char *, sqlite3 **);
  int (*exec)(sqlite3 *, const char *, void *, void *, char **);
  int (*close)(sqlite3 *);
} second_copy;

static second_copy load_second_copy(void) {
  void *library = dlmopen(LM_ID_NEWLM, "libsqlite3.so.0", RTLD_NOW | RTLD_LOCAL);
  assert_non_null(library);
  second_copy copy;
  *(void **)&copy.open = dlsym(library, "sqlite3_open");
  *(void **)&copy.exec = dlsym(library, "sqlite3_exec");
  *(void **)&copy.close = dlsym(library, "sqlite3_close");
  assert_true(copy.open != NULL && copy.open != sqlite3_open);
  return copy;
}

static void a_second_copy_of_sqlite_in_the_process_and_trilha_respect_each_others_locks(void **state) {
  fixture *f = *state;
  second_copy copy = load_second_copy();
  sqlite3 *db = NULL;
  fixture_append(f->store, 1, 10, "a");
  assert_int_equal(copy.open(f->path, &db), SQLITE_OK);
  assert_int_equal(copy.exec(db, "CREATE TABLE app (b); BEGIN IMMEDIATE", NULL, NULL, NULL), SQLITE_OK);
  assert_int_equal(fixture_try_append(f->store, 11, 1, "a", trilha_deadline_in_ms(20), NULL), TRILHA_TIMEOUT);
  copy.close(db);
  fixture_append(f->store, 11, 10, "a");
  assert_int_equal(visit(f, COUNT), 20);

  assert_int_equal(copy.open(f->path, &db), SQLITE_OK);
  assert_int_equal(copy.exec(db, "INSERT INTO app VALUES (1)", NULL, NULL, NULL), SQLITE_OK);
  close_store(f);
  assert_int_equal(visit(f, COUNT), 20);
  assert_int_equal(copy.exec(db, "INSERT INTO app VALUES (2)", NULL, NULL, NULL), SQLITE_OK);
  assert_int_equal(visit(f, "SELECT count(*) FROM app"), 2);
  copy.close(db);
}
#endif

static int count_descriptors(void) {
  int count = 0;
  for (int fd = 0; fd < 256; fd++) count += fcntl(fd, F_GETFD) >= 0;
  return count;
}

static void closing_a_store_keeps_the_applications_locks_and_leaks_no_descriptor(void **state) {
  fixture *f = *state;
  close_store(f);
  int at_rest = count_descriptors(), after_first = 0;
  sqlite3 *db = connect_application(f, NULL);
  run(db, "BEGIN IMMEDIATE");
  for (int i = 0; i < 5; i++) {
    f->store = fixture_open(f);
    close_store(f);
    if (i == 0) after_first = count_descriptors();
  }
  assert_int_equal(count_descriptors(), after_first);
  assert_int_equal(visit(f, "BEGIN IMMEDIATE"), VISITOR_BUSY);
  sqlite3_close(db);
  f->store = fixture_open(f);
  close_store(f);
  assert_int_equal(count_descriptors(), at_rest);
}

static void a_store_opened_in_a_forked_child_has_locks_of_its_own(void **state) {
  fixture *f = *state;
  fixture_append(f->store, 1, 1, "a");
  pid_t child = fork();
  if (child == 0) {
    trilha_store *store = fixture_open(f);
    fixture_append(store, 2, 1, "a");
    raise(SIGSTOP);
    _exit(fixture_try_append(store, 3, 1, "a", TRILHA_NO_DEADLINE, NULL) != TRILHA_OK);
  }
  assert_int_equal(waitpid(child, NULL, WUNTRACED), child);
  close_store(f);
  kill(child, SIGCONT);
  fixture_join(child);
  assert_int_equal(visit(f, COUNT), 3);
}

static void a_forked_child_does_not_keep_the_write_lock_of_a_parent_that_died(void **state) {
  fixture *f = *state;
  int ready[2] = {-1, -1}, done[2] = {-1, -1};
  char byte = 0;
  assert_true(pipe2(ready, O_CLOEXEC) == 0 && pipe2(done, O_CLOEXEC) == 0);
  pid_t parent = fork();
  if (parent == 0) {
    run(connect_application(f, trilha_sqlite_register_vfs()), "BEGIN IMMEDIATE");
    close(done[1]);
    if (fork() == 0) _exit(write(ready[1], "", 1) != 1 || read(done[0], &byte, 1) != 0);
    _exit(0);
  }
  fixture_join(parent);
  assert_int_equal(read(ready[0], &byte, 1), 1);
  int next_writer = visit(f, "BEGIN IMMEDIATE");
  for (int i = 0; i < 2; i++) close(ready[i]), close(done[i]);
  assert_int_equal(next_writer, 0);
}

/* --- removed files ----------------------------------------------------------------------------------------- */

static void a_removed_wal_refuses_appends_and_its_events_are_saved(void **state) {
  fixture *f = *state;
  fixture_append(f->store, 1, 10, "a");
  assert_int_equal(unlink(path_with(f, "-wal")), 0);
  expect_replaced(f->store, 11);
  assert_int_equal(visit(f, COUNT), 10);
  trilha_store *later = fixture_open(f); /* it finds a new, empty WAL beside the old index */
  expect_replaced(later, 11);
  later->op->close(later);
  close_store(f);
  f->store = fixture_open(f);
  fixture_append(f->store, 11, 1, "a");
  assert_int_equal(visit(f, COUNT), 11);
}

static void a_replaced_shm_file_refuses_appends_and_keeps_what_others_wrote(void **state) {
  fixture *f = *state;
  fixture_append(f->store, 1, 10, "a");
  assert_int_equal(unlink(path_with(f, "-shm")), 0);
  assert_int_equal(visit(f, "CREATE TABLE app AS SELECT 7 AS b"), 0);
  expect_replaced(f->store, 11);
  close_store(f);
  assert_int_equal(visit(f, COUNT), 10);
  assert_int_equal(visit(f, "SELECT b FROM app"), 7);
}

static void a_file_removed_during_a_transaction_gives_no_acknowledgement(void **state) {
  fixture *f = *state;
  const char *const suffixes[] = {"-wal", "-shm", ""};
  for (size_t i = 0; i < 3; i++) {
    trilha_sqlite_store *s = trilha_sqlite_of(f->store);
    trilha_sqlite_connection *c = NULL;
    assert_int_equal(trilha_sqlite_write_begin(s, TRILHA_NO_DEADLINE, &c, NULL), TRILHA_OK);
    run(c->db, "DROP TABLE IF EXISTS app; CREATE TABLE app (b)");
    assert_int_equal(unlink(path_with(f, suffixes[i])), 0);
    assert_int_equal(trilha_sqlite_write_commit(s, NULL), TRILHA_OUTCOME_UNKNOWN);
    close_store(f);
    if (i < 2) f->store = fixture_open(f);
  }
}

/* --- the application's own connection ---------------------------------------------------------------------- */

static void install_outbox(const fixture *f) {
  const trilha_store_options options = {.url = trilha_text_of(f->url)};
  trilha_outbox_store *outbox = NULL;
  assert_int_equal(trilha_sqlite_outbox_open(&options, NULL, &outbox, NULL), TRILHA_OK);
  assert_int_equal(outbox->op->install(outbox, false, NULL, NULL, NULL), TRILHA_OK);
  outbox->op->close(outbox);
}

static void a_plain_connection_whose_wal_was_deleted_is_refused_by_enqueue_and_unit_of_work(void **state) {
  fixture *f = *state;
  install_outbox(f);
  close_store(f);
  sqlite3 *db = connect_application(f, NULL);
  trilha_unit_store *unit = NULL;
  assert_int_equal(trilha_sqlite_unit_open(db, &unit, NULL), TRILHA_OK);
  open_and_close(f, "");
  assert_int_equal(visit(f, COUNT), 0); /* it believes that it is the last connection, and deletes the WAL */
  assert_int_equal(unit->op->begin(unit, NULL), TRILHA_OK);
  trilha_error err = {0};
  trilha_enqueued enqueued;
  assert_int_equal(trilha_sqlite_enqueue(db, NULL, &(trilha_message){0}, &enqueued, &err), TRILHA_UNAVAILABLE);
  assert_string_equal(err.code, "STORE_REPLACED");
  trilha_unit_of_work_outcome outcome;
  bool resolved = false;
  assert_int_equal(unit->op->commit(unit, &outcome, &resolved, NULL), TRILHA_OUTCOME_UNKNOWN);
  unit->op->close(unit);
  sqlite3_close(db);
}

static void an_application_that_uses_the_vfs_keeps_its_locks(void **state) {
  fixture *f = *state;
  close_store(f);
  sqlite3 *db = connect_application(f, trilha_sqlite_register_vfs());
  open_and_close(f, "");
  assert_int_equal(visit(f, COUNT), 0);
  run(db, "INSERT INTO app VALUES (1)");
  assert_int_equal(visit(f, "SELECT count(*) FROM app"), 1);
  run(db, "PRAGMA journal_mode = DELETE; BEGIN IMMEDIATE; INSERT INTO app VALUES (2)");
  assert_int_equal(visit(f, "SELECT count(*) FROM app"), 1);
  assert_int_equal(visit(f, "BEGIN IMMEDIATE"), VISITOR_BUSY);
  run(db, "COMMIT");
  assert_int_equal(visit(f, "INSERT INTO app VALUES (3); SELECT count(*) FROM app"), 3);
  sqlite3_close(db);
}

/* --- the WAL-reset race ------------------------------------------------------------------------------------ */

/* A checkpoint that found a changed index header calls xUnfetch before it copies anything: the race's window. */
static struct {
  const sqlite3_io_methods *methods;
  fixture *f;
  sqlite3 *writer; /* NULL: the store writes */
  int commits;
} race;

static void commit_one(void) {
  char sql[64];
  snprintf(sql, sizeof sql, "CREATE TABLE t%d AS SELECT 1 AS b", ++race.commits);
  if (race.writer != NULL)
    run(race.writer, sql);
  else
    fixture_append(race.f->store, (uint64_t)race.commits, 1, "a");
}

static int commit_in_the_window(sqlite3_file *file, sqlite3_int64 offset, void *address) {
  file->pMethods = race.methods;
  commit_one();
  return SQLITE_OK;
}

/* Returns how many of five acknowledged commits are missing after every connection was closed. */
static int run_race(fixture *f, sqlite3 *take_checkpointer, sqlite3 *take_writer) {
  sqlite3 *other = connect_application(f, NULL);
  sqlite3_file *file = NULL;
  race.f = f;
  race.writer = take_writer;
  race.commits = 0;
  run(take_checkpointer, "PRAGMA mmap_size = 1000000; SELECT * FROM app");
  run(other, "INSERT INTO app VALUES (zeroblob(1000000)); PRAGMA wal_checkpoint");
  sqlite3_close(other);
  sqlite3_file_control(take_checkpointer, "main", SQLITE_FCNTL_FILE_POINTER, &file);
  race.methods = file->pMethods;
  sqlite3_io_methods hooked = *race.methods;
  hooked.xUnfetch = commit_in_the_window;
  file->pMethods = &hooked;
  sqlite3_wal_checkpoint_v2(take_checkpointer, "main", SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
  assert_int_equal(race.commits, 1);
  while (race.commits < 5) commit_one();
  sqlite3_close(take_checkpointer);
  sqlite3_close(take_writer);
  close_store(f);
  return 5 - visit(f, take_writer == NULL ? COUNT : "SELECT count(*) FROM sqlite_master WHERE name GLOB 't[1-5]'");
}

static void the_wal_reset_race_loses_nothing_between_two_connections_of_trilha(void **state) {
  assert_int_equal(run_race(*state, connect_application(*state, trilha_sqlite_register_vfs()), NULL), 0);
}

static void the_wal_reset_race_loses_nothing_when_the_application_checkpoints(void **state) {
  assert_int_equal(run_race(*state, connect_application(*state, NULL), NULL), 0);
}

static void the_wal_reset_race_loses_nothing_when_the_application_writes(void **state) {
  sqlite3 *checkpointer = connect_application(*state, trilha_sqlite_register_vfs());
  assert_int_equal(run_race(*state, checkpointer, connect_application(*state, NULL)), 0);
}

/* A distribution may have patched an old version, so only the absence of the warning is a promise. */
static void control_two_plain_connections_lose_commits_only_where_trilha_warns(void **state) {
  sqlite3 *checkpointer = connect_application(*state, NULL);
  int lost = run_race(*state, checkpointer, connect_application(*state, NULL));
  printf("# SQLite %s, two plain connections: %s\n", sqlite3_libversion(), lost == 0 ? "nothing lost" : "commits lost");
  assert_true(lost == 0 || trilha_sqlite_unfixed_version() != NULL);
}

/* --- the library's version --------------------------------------------------------------------------------- */

static int pretended_version; /* 0: the real one */

int sqlite3_libversion_number(void) {
  int (*real)(void) = NULL;
  *(void **)&real = dlsym(RTLD_NEXT, "sqlite3_libversion_number");
  return pretended_version != 0 ? pretended_version : real();
}

static void an_old_library_is_refused_and_fixed_versions_are_recognised(void **state) {
  const fixture *f = *state;
  static const int fixed[] = {3044006, 3050007, 3051003, 3053000}, unfixed[] = {3044005, 3045000, 3050006, 3051002};
  for (size_t i = 0; i < 4; i++) {
    pretended_version = fixed[i];
    assert_null(trilha_sqlite_unfixed_version());
    pretended_version = unfixed[i];
    assert_non_null(trilha_sqlite_unfixed_version());
  }
  trilha_store *store = NULL;
  trilha_error err = {0};
  pretended_version = 3036000;
  trilha_status status = fixture_try_open(f->url, true, &store, &err);
  pretended_version = 0;
  assert_int_equal(status, TRILHA_UNSUPPORTED);
  assert_non_null(strstr(err.text, "3.37.0"));
}

int main(int argc, char **argv) {
  if (argc == 3) return be_visitor(argv[1], argv[2]);
  const struct CMUnitTest tests[] = {
    MIGRATED(closing_the_database_file_elsewhere_in_the_process_loses_no_event),
    MIGRATED(closing_the_shm_file_during_a_transaction_admits_no_second_writer),
#if !SANITIZED
    MIGRATED(a_second_copy_of_sqlite_in_the_process_and_trilha_respect_each_others_locks),
#endif
    MIGRATED(closing_a_store_keeps_the_applications_locks_and_leaks_no_descriptor),
    MIGRATED(a_store_opened_in_a_forked_child_has_locks_of_its_own),
    MIGRATED(a_forked_child_does_not_keep_the_write_lock_of_a_parent_that_died),
    MIGRATED(a_removed_wal_refuses_appends_and_its_events_are_saved),
    MIGRATED(a_replaced_shm_file_refuses_appends_and_keeps_what_others_wrote),
    MIGRATED(a_file_removed_during_a_transaction_gives_no_acknowledgement),
    MIGRATED(a_plain_connection_whose_wal_was_deleted_is_refused_by_enqueue_and_unit_of_work),
    MIGRATED(an_application_that_uses_the_vfs_keeps_its_locks),
    MIGRATED(the_wal_reset_race_loses_nothing_between_two_connections_of_trilha),
    MIGRATED(the_wal_reset_race_loses_nothing_when_the_application_checkpoints),
    MIGRATED(the_wal_reset_race_loses_nothing_when_the_application_writes),
    MIGRATED(control_two_plain_connections_lose_commits_only_where_trilha_warns),
    EMPTY(an_old_library_is_refused_and_fixed_versions_are_recognised),
  };
  return cmocka_run_group_tests_name("sqlite loses nothing", tests, NULL, NULL);
}
