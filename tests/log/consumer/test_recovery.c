/* consumer: a database that goes back under a running holder, handlers that kill their process, and atomic handlers
 * under REPEATABLE READ. */
#include "support/expect.h"

#include <fcntl.h>
#include <libpq-fe.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/text.h"
#include "conformance/publishing.h"
#include "support/cases.h"
#include "support/own_program.h"
#include "trilha/delivery.h"

extern char **environ;

enum { POISON = 3, ATTEMPTS = 4 };
static const trilha_text type_a[] = {{"teste.a", 7}};

static trilha_fixture *begin(void **state, int events) {
  trilha_fixture *f = *state;
  trilha_fixture_register(f->handle, "teste.a", "1.0.0", trilha_test_schema);
  for (int i = 1; i <= events; i++) publish_number(f->handle, "teste.a", i);
  return f;
}

static void drain(trilha *handle, trilha_consumer_options options) {
  trilha_consumer *consumer = NULL;
  options.colonia = TRILHA_TEXT("D-4");
  options.types = type_a;
  options.type_count = 1;
  options.from = TRILHA_FROM_START;
  options.once = true;
  CHECKED(trilha_consumer_new(handle, &options, &consumer, error));
  CHECKED(trilha_consumer_run(consumer, error));
  trilha_consumer_free(consumer);
}

static int64_t ask(const trilha_fixture *f, const char *postgres, const char *sqlite) {
  return trilha_fixture_count(f, f->is_postgres ? postgres : sqlite);
}

/* --- restores --------------------------------------------------------------------------------------------------- */

/* Saves or restores what a consumer writes. The lease and the log stay, as when both are in the backup. */
static void copy_tables(const trilha_fixture *f, bool restore) {
  static const char *const tables[][2] = {
      {"core", "cursor_anchor"}, {"core", "dead_letter_queue"}, {"d4", "consumer_offset"}};
  for (size_t i = 0; i < 3; i++) {
    char name[64], sql[200];
    (void)snprintf(name, sizeof name, "%s%c%s", tables[i][0], f->is_postgres ? '.' : '_', tables[i][1]);
    if (restore)
      (void)snprintf(sql, sizeof sql, "DELETE FROM %s; INSERT INTO %s SELECT * FROM saved%zu", name, name, i);
    else
      (void)snprintf(sql, sizeof sql, "CREATE TABLE saved%zu AS SELECT * FROM %s", i, name);
    trilha_fixture_change(f, sql, sql);
  }
}

typedef struct history {
  trilha_fixture *f;
  unsigned failing; /* a bit for each sequence number */
  char seen[16];
  size_t count;
} history;

static trilha_status restore_at_the_third(void *user, const trilha_event *event, trilha_delivery *delivery) {
  history *h = user;
  assert_in_range(h->count, 0, sizeof h->seen - 2);
  h->seen[h->count++] = (char)('0' + event->sequence_number);
  if (h->count == 2 || h->count == 3) copy_tables(h->f, h->count == 3);
  return (h->failing >> event->sequence_number & 1) != 0 ? trilha_delivery_fail(delivery, "no") : TRILHA_OK;
}

static void expect_event_2_again(void **state, unsigned failing, size_t letters) {
  history h = {.f = begin(state, 4), .failing = failing};
  drain(h.f->handle, (trilha_consumer_options){.handler = restore_at_the_third, .user = &h});
  assert_string_equal(h.seen, "123234");
  assert_int_equal(count_letters_with(h.f->handle, "pendente"), letters);
  assert_int_equal(cursor_of(h.f, "teste.a"), 4);
}

static void a_lease_that_is_in_the_backup_cannot_pass_a_success_that_the_restore_undid(void **state) {
  expect_event_2_again(state, 0, 0);
}

static void a_lease_that_is_in_the_backup_cannot_pass_a_dead_letter_that_the_restore_undid(void **state) {
  expect_event_2_again(state, 1U << 2 | 1U << 3, 2);
}

static trilha_status fail_always(void *user, const trilha_event *event, trilha_delivery *delivery) {
  (void)user, (void)event;
  return trilha_delivery_fail(delivery, "no");
}

static trilha_status note_retry_token(void *user, const trilha_event *event, trilha_delivery *delivery) {
  history *h = user;
  h->count = (size_t)ask(h->f, "SELECT token FROM core.dead_letter_lease", "SELECT token FROM core_dead_letter_lease");
  return fail_always(NULL, event, delivery);
}

static void a_restored_counter_gives_out_no_token_again(void **state) {
  history h = {.f = begin(state, 1)};
  int64_t leases[2], retries[2];
  for (int i = 0; i < 2; i++) {
    trilha_reprocessed done;
    trilha_fixture_change(h.f, "DELETE FROM core.consumer_lease; ALTER SEQUENCE core.fencing_token RESTART",
                          "DELETE FROM core_consumer_lease; UPDATE core_fencing SET token = 0");
    drain(h.f->handle, (trilha_consumer_options){.handler = fail_always});
    leases[i] = ask(h.f, "SELECT token FROM core.consumer_lease", "SELECT token FROM core_consumer_lease");
    CHECKED(trilha_reprocess_with(h.f->handle, TRILHA_TEXT("D-4"), NULL, 0, TRILHA_TEXT("h"), note_retry_token, &h,
                                  &done, error));
    retries[i] = (int64_t)h.count;
  }
  assert_int_not_equal(leases[0], leases[1]);
  assert_int_not_equal(retries[0], retries[1]);
}

/* --- handlers that kill their process --------------------------------------------------------------------------- */

/* Prints the attempt of each call that has the poisonous event. */
static trilha_status die_in_batch(void *user, const trilha_event *events, size_t count, trilha_delivery *delivery) {
  (void)user;
  for (size_t i = 0; i < count; i++) {
    if (events[i].sequence_number != POISON) continue;
    (void)dprintf(STDOUT_FILENO, "%lld", (long long)trilha_delivery_attempt(delivery));
    (void)raise(SIGKILL);
  }
  return TRILHA_OK;
}

static trilha_status die(void *user, const trilha_event *event, trilha_delivery *delivery) {
  if (event->sequence_number == 2 && user != NULL) return trilha_delivery_fail(delivery, "an ordinary failure");
  return die_in_batch(NULL, event, 1, delivery);
}

static int play(const char *role, const char *url) {
  trilha *handle = NULL;
  trilha_reprocessed done;
  const trilha_options options = {.store_url = url, .dead_letter_attempts_max = ATTEMPTS};
  CHECKED(trilha_open(&options, &handle, error));
  if (strcmp(role, "single") == 0) drain(handle, (trilha_consumer_options){.handler = die, .user = handle});
  if (strcmp(role, "batch") == 0) drain(handle, (trilha_consumer_options){.batch_handler = die_in_batch});
  if (strcmp(role, "retry") == 0)
    CHECKED(trilha_reprocess_with(handle, TRILHA_TEXT("D-4"), NULL, 0, TRILHA_TEXT("h"), die, NULL, &done, error));
  trilha_close(handle);
  return 0;
}

/* Restarts the role as a supervisor would, until it exits. */
static void supervise(const trilha_fixture *f, const char *role, const char *expected_attempts) {
  int ends[2], status = -1;
  char attempts[32] = "";
  posix_spawn_file_actions_t actions;
  assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  char *argv[] = {trilha_own_program(), strdup(role), strdup(f->url), NULL};
  for (int starts = 0; starts < 2 * ATTEMPTS && status != 0; starts++) {
    pid_t pid = 0;
    assert_int_equal(posix_spawn(&pid, argv[0], &actions, NULL, argv, environ), 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    trilha_fixture_change(
        f, "UPDATE core.consumer_lease SET expires_at = now(); UPDATE core.dead_letter_lease SET expires_at = now()",
        "UPDATE core_consumer_lease SET boot_us = 0; UPDATE core_dead_letter_lease SET boot_us = 0");
  }
  posix_spawn_file_actions_destroy(&actions);
  free(argv[1]);
  free(argv[2]);
  close(ends[1]);
  assert_true(read(ends[0], attempts, sizeof attempts - 1) >= 0);
  close(ends[0]);
  assert_string_equal(attempts, expected_attempts);
  assert_int_equal(status, 0);
  assert_int_equal(
      ask(f, "SELECT tentativas FROM core.dead_letter_queue WHERE sequence_number = 3 AND status = 'failed_permanent'",
          "SELECT tentativas FROM core_dead_letter_queue WHERE sequence_number = 3 AND status = 'failed_permanent'"),
      ATTEMPTS);
}

static void an_event_that_kills_its_consumer_ends_as_a_dead_letter_after_its_attempts(void **state) {
  trilha_fixture *f = begin(state, 6);
  supervise(f, "single", "1234");
  assert_int_equal(cursor_of(f, "teste.a"), 6);
  assert_int_equal(
      ask(f, "SELECT suspect_sequence FROM core.consumer_lease", "SELECT suspect_sequence FROM core_consumer_lease"),
      POISON); /* no attempt was recorded for the healthy events after it */
}

static void only_the_event_that_kills_a_batch_handler_becomes_a_dead_letter(void **state) {
  trilha_fixture *f = begin(state, 6);
  supervise(f, "batch", "1234");
  assert_int_equal(count_letters_with(f->handle, NULL), 1);
  assert_int_equal(cursor_of(f, "teste.a"), 6);
}

static trilha_status fail_the_poison(void *user, const trilha_event *event, trilha_delivery *delivery) {
  assert_int_equal(trilha_delivery_attempt(delivery), 1);
  return event->sequence_number == POISON ? fail_always(user, event, delivery) : TRILHA_OK;
}

static void a_dead_letter_that_kills_each_retry_is_given_up(void **state) {
  trilha_fixture *f = begin(state, 4);
  drain(f->handle, (trilha_consumer_options){.handler = fail_the_poison});
  supervise(f, "retry", "234");
}

static void no_attempt_is_recorded_in_advance_after_a_clean_stop(void **state) {
  trilha_fixture *f = begin(state, 0);
  for (int i = 0; i < 2; i++) {
    publish_number(f->handle, "teste.a", i);
    drain(f->handle, (trilha_consumer_options){.handler = fail_the_poison});
  }
  assert_int_equal(ask(f, "SELECT count(suspect_sequence) FROM core.consumer_lease",
                       "SELECT count(suspect_sequence) FROM core_consumer_lease"),
                   0);
}

/* --- REPEATABLE READ -------------------------------------------------------------------------------------------- */

typedef struct connections {
  PGconn *own, *other;
} connections;

static void run_sql(PGconn *connection, const char *sql) {
  PGresult *result = PQexec(connection, sql);
  ExecStatusType status = PQresultStatus(result);
  PQclear(result);
  if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK) fail_msg("%s: %s", sql, PQerrorMessage(connection));
}

/* Every transaction sees its leases renewed after its snapshot, and again while it is about to commit. */
static trilha_status commit_across_renewals(void *user, const trilha_event *event, trilha_delivery *delivery) {
  static const char renew[] =
      "SELECT core.lease_renew(colonia, grupo, token, 15000, 0, 0) FROM core.consumer_lease;"
      "SELECT core.dead_letter_extend(dead_letter_id, token, 30000) FROM core.dead_letter_lease";
  const connections *c = user;
  run_sql(c->own, event->sequence_number % 2 == 0 ? "BEGIN ISOLATION LEVEL REPEATABLE READ"
                                                  : "BEGIN ISOLATION LEVEL SERIALIZABLE");
  run_sql(c->own, "INSERT INTO effects VALUES (1)");
  run_sql(c->other, renew);
  CHECKED(trilha_delivery_advance_in(delivery, c->own, error));
  run_sql(c->other, renew);
  run_sql(c->own, "COMMIT");
  return TRILHA_OK;
}

static void lease_renewal_aborts_no_transaction_of_an_atomic_handler(void **state) {
  trilha_fixture *f = begin(state, 60);
  connections c = {PQconnectdb(f->url), PQconnectdb(f->url)};
  trilha_reprocessed done;
  run_sql(c.other, "CREATE TABLE effects (n int); SET lock_timeout = '30s'");
  drain(f->handle,
        (trilha_consumer_options){.handler = commit_across_renewals, .user = &c, .guarantee = TRILHA_GUARANTEE_ATOMIC});
  assert_int_equal(trilha_fixture_count(f, "SELECT count(*) FROM effects"), 60);
  assert_int_equal(count_letters_with(f->handle, NULL), 0);

  for (int i = 0; i < 2; i++) publish_number(f->handle, "teste.a", i);
  drain(f->handle, (trilha_consumer_options){.handler = fail_always});
  CHECKED(trilha_reprocess_with(f->handle, TRILHA_TEXT("D-4"), NULL, 0, TRILHA_TEXT("h"), commit_across_renewals, &c,
                                &done, error));
  assert_int_equal(done.reprocessados, 2);
  assert_int_equal(trilha_fixture_count(f, "SELECT count(*) FROM core.dead_letter_lease"), 0);
  PQfinish(c.own);
  PQfinish(c.other);
}

#define ON_A_FRESH_STORE(test) cmocka_unit_test_setup_teardown(test, trilha_fixture_setup, trilha_fixture_teardown)

int main(int argc, char **argv) {
  if (argc == 3) return play(argv[1], argv[2]);
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      ON_A_FRESH_STORE(a_lease_that_is_in_the_backup_cannot_pass_a_success_that_the_restore_undid),
      ON_A_FRESH_STORE(a_lease_that_is_in_the_backup_cannot_pass_a_dead_letter_that_the_restore_undid),
      ON_A_FRESH_STORE(a_restored_counter_gives_out_no_token_again),
      ON_A_FRESH_STORE(an_event_that_kills_its_consumer_ends_as_a_dead_letter_after_its_attempts),
      ON_A_FRESH_STORE(only_the_event_that_kills_a_batch_handler_becomes_a_dead_letter),
      ON_A_FRESH_STORE(a_dead_letter_that_kills_each_retry_is_given_up),
      ON_A_FRESH_STORE(no_attempt_is_recorded_in_advance_after_a_clean_stop),
      ON_POSTGRES(ON_A_FRESH_STORE(lease_renewal_aborts_no_transaction_of_an_atomic_handler)),
  };
  return cmocka_run_group_tests_name("consumer-recovery", tests, NULL, NULL);
}
