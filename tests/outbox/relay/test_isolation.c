/* relay: on PostgreSQL, workers and operators abort no transaction of a producer, and a long transaction costs linear
 * time. Each test takes the producer's snapshot, lets the other side commit, and then enqueues. */
#include "relay/destination.h"

static void enqueue(const trilha_producer *p, const char *key) {
  const trilha_message message = trilha_producer_message("acme", key);
  trilha_enqueued said;
  CHECKED(trilha_producer_enqueue(p, &message, &said, error));
}

static void begin_with_snapshot(const trilha_producer *p, const char *level) {
  char sql[128];
  snprintf(sql, sizeof sql, "BEGIN ISOLATION LEVEL %s; SELECT count(*) FROM effect", level);
  trilha_producer_run(p, sql);
}

static int64_t lanes(const trilha_producer *p) {
  return trilha_producer_count(p, "SELECT count(*) FROM {p}outbox_lane");
}

static void enqueue_beside_a_worker(void **state, const char *level) {
  enum { MESSAGES = 6 };
  trilha_producer p = trilha_producer_open(*state, true);
  static destination d = DESTINATION;
  d.count = 0;
  for (int i = 0; i < MESSAGES; i++) {
    begin_with_snapshot(&p, level);
    if (i % 3 != 2) drain(*state, &d, 1); /* else the lane is still there */
    enqueue(&p, "1");
    trilha_producer_run(&p, "COMMIT");
    assert_int_equal(lanes(&p), 1);
  }
  drain(*state, &d, 1);
  assert_int_equal(d.count, MESSAGES);
  for (size_t i = 0; i < d.count; i++) assert_int_equal(d.items[i].sequence, i + 1);
  assert_int_equal(lanes(&p) + trilha_producer_count(&p, "SELECT count(*) FROM {p}outbox_lane_key"), 0);
  trilha_producer_close(&p);
}

static void a_worker_aborts_no_repeatable_read_transaction(void **state) {
  enqueue_beside_a_worker(state, "REPEATABLE READ");
}

static void a_worker_aborts_no_serializable_transaction(void **state) {
  enqueue_beside_a_worker(state, "SERIALIZABLE");
}

static void producers_may_mix_isolation_levels(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  static destination d = DESTINATION;
  trilha_producer_say(&p, "acme", "1");
  begin_with_snapshot(&p, "REPEATABLE READ");
  enqueue(&p, "1"); /* finds a lane that has no key yet */
  trilha_producer_run(&p, "COMMIT");
  assert_int_equal(drain(*state, &d, 1).sent, 2);
  trilha_producer_say(&p, "acme", "2");
  begin_with_snapshot(&p, "REPEATABLE READ");
  assert_int_equal(drain(*state, &d, 1).sent, 1);
  enqueue(&p, "2");
  trilha_producer_run(&p, "COMMIT");
  trilha_producer_say(&p, "acme", "1");
  assert_int_equal(drain(*state, &d, 1).sent, 2);
  trilha_producer_close(&p);
}

static void a_correction_a_discard_and_a_purge_abort_no_transaction(void **state) {
  trilha_producer p = trilha_producer_open(*state, true), admin = trilha_producer_open(*state, false);
  static destination d = DESTINATION;
  begin_with_snapshot(&p, "REPEATABLE READ");
  enqueue(&p, "1");
  trilha_producer_run(&p, "COMMIT");
  begin_with_snapshot(&p, "REPEATABLE READ");
  trilha_producer_run(&admin,
                      "SELECT {p}outbox_correct(message_id, 1, '{}', '[]', 'ana', 'wrong') FROM {p}outbox_message");
  trilha_producer_run(&admin,
                      "SELECT {p}outbox_operate(message_id, 'everything', true, 'ana', 'cancelled', NULL, true, NULL) "
                      "FROM {p}outbox_message");
  assert_int_equal(
      trilha_producer_count(&admin, "SELECT purged FROM {p}outbox_purge_messages(0, 0, 0, 10, false, 'ana', 'old')"),
      1);
  enqueue(&p, "1");
  trilha_producer_run(&p, "COMMIT");
  assert_int_equal(drain(*state, &d, 1).sent, 1);
  assert_int_equal(d.items[0].sequence, 2);
  trilha_producer_close(&admin);
  trilha_producer_close(&p);
}

static void enqueue_many(const trilha_producer *p, const char *type, int count) {
  char sql[512];
  snprintf(sql, sizeof sql,
           "SELECT count({p}outbox_enqueue('acme', 'nota', '1', '%s', '1.0.0', '{}', 'test', gen_random_uuid())) "
           "FROM generate_series(1, %d)",
           type, count);
  trilha_producer_run(p, sql);
}

/* Every update of the counter leaves a row version that each later enqueue of the transaction must pass. */
static void a_long_transaction_updates_the_counter_a_bounded_number_of_times(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_producer_run(&p, "SELECT {p}outbox_route_add('late', 'second')");
  trilha_producer_run(&p, "BEGIN");
  enqueue_many(&p, "early", 20);
  trilha_producer_run(&p, "SAVEPOINT s");
  enqueue_many(&p, "early", 100);
  trilha_producer_run(&p, "ROLLBACK TO s");
  enqueue_many(&p, "early", 480);
  enqueue_many(&p, "late", 2);
  assert_in_range(trilha_producer_count(&p, "SELECT pg_stat_get_xact_tuples_updated('{p}outbox_aggregate'::regclass)"),
                  1, 64);
  trilha_producer_run(&p, "SET CONSTRAINTS ALL IMMEDIATE");
  enqueue_many(&p, "early", 98);
  trilha_producer_run(&p, "SET CONSTRAINTS ALL DEFERRED");
  enqueue_many(&p, "early", 100);
  trilha_producer_run(&p, "COMMIT");
  assert_int_equal(trilha_producer_say(&p, "acme", "1").aggregate_sequence, 701);
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}outbox_message"), 701);
  assert_int_equal(trilha_producer_count(&p, "SELECT sum(head_sequence) FROM {p}outbox_lane"), 1 + 501);
  trilha_producer_close(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_worker_aborts_no_repeatable_read_transaction),
      TEST(a_worker_aborts_no_serializable_transaction),
      TEST(producers_may_mix_isolation_levels),
      TEST(a_correction_a_discard_and_a_purge_abort_no_transaction),
      TEST(a_long_transaction_updates_the_counter_a_bounded_number_of_times),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
