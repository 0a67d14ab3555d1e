/* consumer: cursor moves are committed after each event, and flushed only now and then. */
#include "support/expect.h"

#include <stdatomic.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/clock.h"
#include "conformance/publishing.h"
#include "support/cases.h"
#include "trilha/delivery.h"

enum { EVENTS = 100, OTHER_SYNCS = 30 };
static const trilha_text type_a[] = {{"teste.a", 7}};
static atomic_int syncs;

/* These replace the C library's functions for SQLite too. */
TRILHA_API int fsync(int fd) {
  syncs++;
  return (int)syscall(SYS_fsync, fd);
}
TRILHA_API int fdatasync(int fildes) {
  return fsync(fildes);
}

static trilha *open_with_events(trilha_fixture *f, int count) {
  const trilha_options options = {.store_url = f->url, .keyring = f->keyring};
  trilha *handle = NULL;
  trilha_fixture_register(f->handle, "teste.a", "1.0.0", trilha_test_schema);
  trilha_fixture_register(f->handle, "teste.b", "1.0.0", trilha_test_schema);
  for (int n = 1; n <= count; n++) publish_number(f->handle, "teste.a", n);
  CHECKED(trilha_open(&options, &handle, error));
  return handle;
}

static void drain(trilha *take_handle, trilha_handler handler, void *user) {
  const trilha_consumer_options options = {.colonia = TRILHA_TEXT("D-4"),
                                           .types = type_a,
                                           .type_count = 1,
                                           .handler = handler,
                                           .user = user,
                                           .from = TRILHA_FROM_START,
                                           .once = true};
  trilha_consumer *consumer = NULL;
  CHECKED(trilha_consumer_new(take_handle, &options, &consumer, error));
  CHECKED(trilha_consumer_run(consumer, error));
  trilha_consumer_free(consumer);
  trilha_close(take_handle);
}

static trilha_status expect_previous_committed(void *user, const trilha_event *event, trilha_delivery *delivery) {
  assert_int_equal(cursor_of(user, "teste.a"), event->sequence_number - 1);
  return TRILHA_OK;
}

static void each_move_is_committed_before_the_next_event_and_few_are_synced(void **state) {
  trilha *handle = open_with_events(*state, EVENTS);
  const int64_t began_ns = trilha_clock_monotonic_ns();
  syncs = 0;
  drain(handle, expect_previous_committed, *state);
  assert_in_range(syncs, 0, OTHER_SYNCS + (trilha_clock_monotonic_ns() - began_ns) / 50000000);
  assert_int_equal(cursor_of(*state, "teste.a"), EVENTS);
}

static trilha_status expect_synced_publish(void *user, const trilha_event *event, trilha_delivery *delivery) {
  const int before = syncs;
  publish_number(user, "teste.b", 0);
  assert_true(syncs > before);
  return TRILHA_OK;
}

static void a_publish_after_an_unsynced_move_is_synced(void **state) {
  trilha *handle = open_with_events(*state, 5);
  drain(handle, expect_synced_publish, handle);
}

/* 0: refused. 1: moved, with an asynchronous commit. */
static int64_t step(const trilha_fixture *f, int token_offset, int writes, int sequence, int event) {
  char sql[512];
  (void)snprintf(
      sql, sizeof sql,
      "SELECT CASE WHEN NOT moved THEN 0 WHEN current_setting('synchronous_commit') = 'off' THEN 1 ELSE 2 END "
      "FROM core.cursor_step_at('D-4', '', (SELECT token FROM core.consumer_lease) + %d, %d, 'teste.a', %d, "
      "(SELECT event_id FROM {log} WHERE sequence_number = %d), NULL, NULL, NULL, 60000)",
      token_offset, writes, sequence, event);
  return trilha_fixture_count(f, sql);
}

static void an_unflushed_move_is_fenced_like_any_other(void **state) {
  trilha_fixture *f = *state;
  drain(open_with_events(f, 1), expect_previous_committed, f);
  publish_number(f->handle, "teste.a", 2);
  publish_number(f->handle, "teste.a", 3);
  assert_int_equal(step(f, -1, 1, 2, 2), 0); /* an older token */
  assert_int_equal(step(f, 0, 2, 3, 3), 0);  /* a crash lost the move before it */
  assert_int_equal(step(f, 0, 1, 2, 3), 0);  /* the log has another event there */
  assert_int_equal(cursor_of(f, "teste.a"), 1);
  assert_int_equal(step(f, 0, 1, 2, 2), 1);
  trilha_fixture_change(f, "UPDATE core.consumer_lease SET token = token + 1", NULL);
  assert_int_equal(step(f, -1, 2, 3, 3), 0); /* the lease was taken over */
  assert_int_equal(cursor_of(f, "teste.a"), 2);
}

/* As step(), with the current ctids of the anchor of `previous` and of the rows of `own`, which may be another type. */
static int64_t step_at(const trilha_fixture *f, int token_offset, int writes, int sequence, int event, char previous,
                       char own) {
  char sql[1024];
  (void)snprintf(
      sql, sizeof sql,
      "SELECT moved::int FROM core.cursor_step_at('D-4', '', (SELECT token FROM core.consumer_lease) + %d, %d, "
      "'teste.a', %d, (SELECT event_id FROM {log} WHERE sequence_number = %d), "
      "(SELECT ctid FROM core.cursor_anchor WHERE tipo = 'teste.%c'), "
      "(SELECT ctid FROM core.cursor_anchor WHERE tipo = 'teste.%c'), "
      "(SELECT ctid FROM d4.consumer_offset WHERE tipo_evento = 'teste.%c'), 60000)",
      token_offset, writes, sequence, event, previous, own, own);
  return trilha_fixture_count(f, sql);
}

static trilha_status succeed(void *user, const trilha_event *event, trilha_delivery *delivery) {
  return TRILHA_OK;
}

static void drain_both_types(const trilha_fixture *f, int pairs) {
  static const trilha_text types[] = {{"teste.a", 7}, {"teste.b", 7}};
  const trilha_consumer_options options = {.colonia = TRILHA_TEXT("D-4"),
                                           .types = types,
                                           .type_count = 2,
                                           .handler = succeed,
                                           .from = TRILHA_FROM_START,
                                           .once = true};
  trilha_consumer *consumer = NULL;
  trilha *handle = trilha_fixture_open(f, f->keyring);
  for (int n = 0; n < 2 * pairs; n++) publish_number(handle, types[n % 2].data, n);
  CHECKED(trilha_consumer_new(handle, &options, &consumer, error));
  CHECKED(trilha_consumer_run(consumer, error));
  trilha_consumer_free(consumer);
  trilha_close(handle);
}

static void a_move_by_row_address_is_fenced_and_survives_a_wrong_address(void **state) {
  trilha_fixture *f = *state;
  trilha_close(open_with_events(f, 0));
  drain_both_types(f, 1);
  publish_number(f->handle, "teste.a", 3);
  publish_number(f->handle, "teste.a", 4);
  assert_int_equal(step_at(f, -1, 2, 3, 3, 'b', 'a'), 0); /* an older token */
  assert_int_equal(step_at(f, 0, 3, 4, 4, 'b', 'a'), 0);  /* a crash lost the move before it */
  assert_int_equal(step_at(f, 0, 2, 3, 4, 'b', 'a'), 0);  /* the log has another event there */
  assert_int_equal(cursor_of(f, "teste.a"), 1);
  assert_int_equal(step_at(f, 0, 2, 3, 3, 'b', 'b'), 1);
  assert_true(cursor_of(f, "teste.a") == 3 && cursor_of(f, "teste.b") == 2);
  trilha_fixture_change(f, "UPDATE core.consumer_lease SET token = token + 1", NULL);
  assert_int_equal(step_at(f, -1, 3, 4, 4, 'a', 'a'), 0); /* the lease was taken over */
  assert_int_equal(cursor_of(f, "teste.a"), 3);
}

static void a_move_uses_no_operator_of_the_colonys_schema(void **state) {
  trilha_fixture *f = *state;
  trilha_close(open_with_events(f, 0));
  drain_both_types(f, 1);
  publish_number(f->handle, "teste.a", 3);
  trilha_fixture_change(
      f,
      "CREATE FUNCTION d4.trap(varchar, text) RETURNS text LANGUAGE plpgsql AS 'BEGIN RAISE SQLSTATE ''22000''; END'",
      NULL);
  trilha_fixture_change(f, "CREATE OPERATOR d4.|| (LEFTARG = varchar, RIGHTARG = text, FUNCTION = d4.trap)", NULL);
  assert_int_equal(step_at(f, 0, 2, 3, 3, 'b', 'a'), 1);
  assert_int_equal(cursor_of(f, "teste.a"), 3);
}

static int64_t of_cursor_tables(const trilha_fixture *f, const char *counter) {
  char sql[256];
  (void)snprintf(sql, sizeof sql,
                 "SELECT sum(%s)::int8 FROM pg_stat_all_tables WHERE relname IN ('cursor_anchor', 'consumer_offset')",
                 counter);
  return trilha_fixture_count(f, sql);
}

/* Under an old snapshot, each lookup by key visits all versions of its row. */
static void moves_do_not_look_their_rows_up_by_key(void **state) {
  trilha_close(open_with_events(*state, 0));
  drain_both_types(*state, EVENTS);
  for (const trilha_deadline end = trilha_deadline_in_ms(60000);
       of_cursor_tables(*state, "n_tup_upd") < INT64_C(4) * EVENTS; trilha_clock_sleep_ms(20))
    assert_false(trilha_deadline_passed(end));
  assert_in_range(of_cursor_tables(*state, "idx_scan + seq_scan"), 0, EVENTS);
}

#define ON_A_FRESH_STORE(test) cmocka_unit_test_setup_teardown(test, trilha_fixture_setup, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      ON_A_FRESH_STORE(each_move_is_committed_before_the_next_event_and_few_are_synced),
      ON_SQLITE(ON_A_FRESH_STORE(a_publish_after_an_unsynced_move_is_synced)),
      ON_POSTGRES(ON_A_FRESH_STORE(an_unflushed_move_is_fenced_like_any_other)),
      ON_POSTGRES(ON_A_FRESH_STORE(a_move_by_row_address_is_fenced_and_survives_a_wrong_address)),
      ON_POSTGRES(ON_A_FRESH_STORE(a_move_uses_no_operator_of_the_colonys_schema)),
      ON_POSTGRES(ON_A_FRESH_STORE(moves_do_not_look_their_rows_up_by_key)),
  };
  return cmocka_run_group_tests_name("consumer-flush", tests, NULL, NULL);
}
