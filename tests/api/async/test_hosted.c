/* tests/api/async/hosted: a relay of trilha_async_start_relay(): its restarts, late calls and missing handlers. */
#include <libpq-fe.h>
#include <stdio.h>
#include <unistd.h>

#include "async/application.h"
#include "relay/relay_internal.h"

#define SHORT_LEASE ",'timeoutMs':100,'leaseMs':5200"

static void wrong_options_are_refused_by_name(void **state) {
  application *a = *state;
  static const char *const wrong[][2] = {{",'lanes':4", "'lanes'"},
                                         {",'maxLanes':257", "maxLanes"},
                                         {",'timeoutMs':-1", "timeoutMs"},
                                         {",'leaseMs':1000", "lease"},
                                         {",'restart':1", "restart"},
                                         {",'guarantee':'some'", "guarantee"},
                                         {",'destinations':[]", "destinations"},
                                         {",'busDestination':'bus'", "busDestination"},
                                         {",'maxInFlight':[['crm',1]]", "'crm'"},
                                         {",'maxInFlight':[['erp','x']]", "maxInFlight"},
                                         {",'workers':{}", "workers"},
                                         {",'webhooks':{}", "array of objects"},
                                         {",'webhooks':[{},1]", "array of objects"},
                                         {",'webhooks':[{'uri':'x'}]", "'webhooks.uri'"},
                                         {",'webhooks':[{'destination':'a','url':'x'}]", "secrets"},
                                         {",'webhooks':[{}]", "destination"},
                                         {",'retention':30", "retention"},
                                         {",'retention':{}", "retention"},
                                         {",'retention':{'days':1}", "'retention.days'"},
                                         {",'retention.inboxMs':1", "'retention.inboxMs'"},
                                         {",'retention':{'messagesMs':1}", "restore window"},
                                         {",'retention':{'messagesMs':0,'restoreMs':0,'url':'x'}", "retention.url"}};
  for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
    trilha_error refusal = {0};
    assert_int_equal(app_try_start(a, 1, wrong[i][0], NULL, &refusal), TRILHA_USAGE);
    if (strstr(refusal.text, wrong[i][1]) == NULL) assert_string_equal(refusal.text, wrong[i][1]);
  }
  REFUSED(trilha_async_start_relay(a->l->async, NULL, 1, NULL, error), "ARGUMENT_INVALID");
  REFUSED(trilha_async_start_relay(a->l->async, "{\"url\":\"x\"}", 1, NULL, error), "STORE_URL_INVALID");
  trilha_async_shutdown(a->l->async, 0);
  REFUSED(app_try_start(a, 1, "", NULL, error), "ASYNC_CLOSED");
}

/* --- restarts --- */

static void a_relay_that_starts_before_the_migration_waits_for_it(void **state) {
  application *a = *state;
  const int64_t id = app_start(a, 1, ",'workers':2");
  app_await_log(a, "relay.failed", "OUTBOX_NOT_INSTALLED");
  app_expect(a, "checkHealth", "", "'kind':'relay_failing','code':'OUTBOX_NOT_INSTALLED'");
  app_install(a, "erp");
  app_deliver(a, "1");
  app_await_log(a, "relay.recovered", "'schema':'billing'");
  WAIT_UNTIL(app_health_has(a, "'findings':[]"));
  CHECKED(trilha_async_stop(a->l->async, id, error));
  assert_null(loop_next(a->l, TRILHA_ASYNC_ENDED)->error);
  trilha_async_wake_relay(a->l->async, id);
}

static void a_failing_relay_stops_cleanly_and_one_without_restarts_reports_its_end(void **state) {
  application *a = *state;
  const int64_t id = app_start(a, 1, "");
  app_await_log(a, "relay.failed", "OUTBOX_NOT_INSTALLED");
  CHECKED(trilha_async_stop(a->l->async, id, error));
  assert_null(loop_next(a->l, TRILHA_ASYNC_ENDED)->error);
  app_start(a, 2, ",'restart':false");
  assert_string_equal(loop_next(a->l, TRILHA_ASYNC_ENDED)->error->code, "OUTBOX_NOT_INSTALLED");
}

static void a_destination_without_a_route_holds_up_no_other(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_start(a, 1, ",'destinations':['crm','erp']");
  app_await_log(a, "relay.route_missing", "'destination':'crm'");
  app_deliver(a, "1");
  app_expect(a, "checkHealth", "", "crm has a handler but no route");
  app_install(a, "crm");
  app_enqueue(a, "1");
  for (int i = 0; i < 2; i++) loop_ack(a->l, loop_next(a->l, TRILHA_ASYNC_DELIVERY));
  WAIT_UNTIL(app_health_has(a, "'findings':[]"));
  WAIT_UNTIL(app_count(a, "SELECT count(DISTINCT destination) FROM {p}outbox_handler") == 2);
}

static void a_single_run_delivers_what_it_can_and_then_names_a_missing_route(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_enqueue(a, "1");
  app_start(a, 1, ",'destinations':['crm','erp'],'once':true");
  loop_ack(a->l, loop_next(a->l, TRILHA_ASYNC_DELIVERY));
  assert_non_null(strstr(loop_next(a->l, TRILHA_ASYNC_ENDED)->error->text, "'crm'"));
}

static void delete_file(const application *a, const char *suffix) {
  char path[1024];
  (void)snprintf(path, sizeof path, "%s%s", a->url + strlen("sqlite:"), suffix);
  (void)unlink(path);
}

static void recreate_database(const application *a) {
  if (!a->l->f->is_postgres) {
    delete_file(a, "");
    delete_file(a, "-wal");
    delete_file(a, "-shm");
    return;
  }
  char name[64], sql[2][128];
  trilha_producer p = trilha_producer_open(a->l->f, false);
  trilha_producer_text(&p, "SELECT current_database()", name, sizeof name);
  trilha_producer_close(&p);
  (void)snprintf(sql[0], sizeof sql[0], "DROP DATABASE %s WITH (FORCE)", name);
  (void)snprintf(sql[1], sizeof sql[1], "CREATE DATABASE %s", name);
  p.pg = PQconnectdbParams((const char *[]){"dbname", "dbname", NULL}, (const char *[]){a->url, "postgres", NULL}, 1);
  for (int i = 0; i < 2; i++) trilha_producer_run(&p, sql[i]);
  trilha_producer_close(&p);
}

static void a_database_that_is_created_again_is_opened_again(void **state) {
  application *a = *state;
  app_start(a, 1, "");
  for (int i = 0; i < 3; i++) {
    recreate_database(a);
    app_install(a, "erp");
    assert_int_equal(app_deliver(a, "1").aggregate_sequence, 1);
    WAIT_UNTIL(app_health_has(a, "'findings':[]"));
  }
  assert_int_equal(loop_unseen(a->l, TRILHA_ASYNC_ENDED), 0);
}

static void a_missing_file_is_waited_for_and_not_created(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_start(a, 1, "");
  app_deliver(a, "1");
  delete_file(a, "");
  app_await_log(a, "relay.failed", "STORE_FILE_MISSING");
  app_expect(a, "checkHealth", "", "'kind':'relay_failing','code':'STORE_FILE_MISSING'");
  app_install(a, "erp");
  assert_int_equal(app_deliver(a, "1").aggregate_sequence, 1);
}

static void a_refused_login_and_a_revoked_privilege_are_outlived(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_use_login(a, "relay");
  app_use_login(a, "reader");
  app_sql(a, "ALTER ROLE %s NOLOGIN", a->role);
  app_start(a, 1, "");
  WAIT_UNTIL(app_health_has(a, "relay_waiting"));
  app_sql(a, "ALTER ROLE %s LOGIN", a->role);
  app_deliver(a, "1");
  app_sql(a, "REVOKE USAGE ON SCHEMA billing FROM %s", a->role);
  app_enqueue(a, "2");
  WAIT_UNTIL(app_health_has(a, "'kind':'relay_failing','code':'STORE_DENIED'") ||
             loop_unseen(a->l, TRILHA_ASYNC_DELIVERY) > 0);
  assert_int_equal(loop_unseen(a->l, TRILHA_ASYNC_DELIVERY), 0);
  app_await_log(a, "relay.failed", "STORE_DENIED");
  app_sql(a, "GRANT USAGE ON SCHEMA billing TO %s", a->role);
  loop_ack(a->l, loop_next(a->l, TRILHA_ASYNC_DELIVERY));
  WAIT_UNTIL(app_health_has(a, "'findings':[]"));
  assert_int_equal(loop_unseen(a->l, TRILHA_ASYNC_ENDED), 0);
}

/* The lease is longer than the test's patience. */
static void calls_that_end_in_an_outage_come_again_at_its_end_and_use_no_attempt(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_use_login(a, "relay");
  app_use_login(a, "reader");
  app_enqueue(a, "1");
  app_enqueue(a, "2");
  app_start(a, 1, ",'leaseMs':600000,'initialBackoffMs':1");
  const trilha_async_item *succeeds = loop_next(a->l, TRILHA_ASYNC_DELIVERY);
  const trilha_async_item *fails = loop_next(a->l, TRILHA_ASYNC_DELIVERY);
  app_sql(a, "ALTER ROLE %s NOLOGIN", a->role);
  app_sql(a, "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = '%s'", a->role);
  loop_ack(a->l, succeeds);
  app_fail(a, fails, (trilha_async_failure){0});
  for (int i = 0; i < 3; i++) app_await_log(a, "relay.store_away", "STORE_");
  app_sql(a, "ALTER ROLE %s LOGIN", a->role);
  for (int i = 0; i < 2; i++) {
    const trilha_async_item *again = loop_next(a->l, TRILHA_ASYNC_DELIVERY);
    assert_int_equal(again->envelope->attempt, 1);
    loop_ack(a->l, again);
  }
  app_await_idle(a);
}

/* --- late calls --- */

static const trilha_async_item *begin_next(const application *a, int timeout_ms) {
  const trilha_async_item *d = loop_next(a->l, TRILHA_ASYNC_DELIVERY);
  CHECKED(trilha_async_begin(a->l->async, d->delivery, timeout_ms, NULL, error));
  return d;
}

/* The limit is longer than the lease, which the second relay would take if it ran out. */
static void a_late_call_keeps_its_lease_and_its_success_counts(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_enqueue(a, "1");
  app_enqueue(a, "1");
  app_start(a, 1, SHORT_LEASE);
  app_start(a, 2, SHORT_LEASE);
  const trilha_async_item *first = begin_next(a, 7000);
  assert_int_equal(loop_next(a->l, TRILHA_ASYNC_OVERDUE)->delivery, first->delivery);
  assert_int_equal(loop_unseen(a->l, TRILHA_ASYNC_DELIVERY), 0);
  loop_ack(a->l, first);
  const trilha_async_item *second = begin_next(a, 0);
  assert_int_equal(second->envelope->aggregate_sequence, 2);
  loop_ack(a->l, second);
  app_await_idle(a);
  assert_int_equal(loop_unseen(a->l, TRILHA_ASYNC_DELIVERY), 0);
  assert_int_equal(loop_unseen(a->l, TRILHA_ASYNC_ABANDONED), 0);
}

static void a_call_that_hangs_is_abandoned_at_five_times_its_limit(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_enqueue(a, "1");
  app_start(a, 1, ",'timeoutMs':200,'maxAttempts':1");
  const trilha_async_item *d = loop_next(a->l, TRILHA_ASYNC_DELIVERY);
  const trilha_deadline earliest = trilha_deadline_in_ms(1000);
  CHECKED(trilha_async_begin(a->l->async, d->delivery, -1, NULL, error));
  assert_string_equal(loop_next(a->l, TRILHA_ASYNC_ABANDONED)->error->code, "HANDLER_TIMED_OUT");
  assert_true(trilha_deadline_passed(earliest));
  REFUSED(trilha_async_ack(a->l->async, d->delivery, NULL, error), "DELIVERY_NOT_FOUND");
  WAIT_UNTIL(app_health_has(a, "'kind':'lanes_dead','code':'HANDLER_TIMED_OUT'"));
}

static void a_delivery_that_never_begins_is_withdrawn_without_an_attempt(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_enqueue(a, "1");
  app_start(a, 1, SHORT_LEASE ",'maxAttempts':1");
  loop_next(a->l, TRILHA_ASYNC_DELIVERY);
  assert_string_equal(loop_next(a->l, TRILHA_ASYNC_ABANDONED)->error->code, "ASYNC_CLOSED");
  assert_int_equal(loop_next(a->l, TRILHA_ASYNC_DELIVERY)->attempt, 1);
  assert_int_equal(loop_unseen(a->l, TRILHA_ASYNC_OVERDUE), 0);
}

/* --- missing handlers --- */

static const trilha_async_failure NO_HANDLER = {.outcome = TRILHA_ASYNC_NO_HANDLER};

static void a_message_without_a_handler_goes_to_the_process_that_has_one(void **state) {
  application *a = *state;
  enum { MESSAGES = 20 };
  int refused = 0;
  app_install(a, "erp");
  for (int i = 0; i < MESSAGES; i++) app_enqueue(a, (char[]){(char)('a' + i), '\0'});
  app_start(a, 1, ",'maxAttempts':1");
  for (int handled = 0; handled < MESSAGES;) {
    const trilha_async_item *d = loop_next(a->l, TRILHA_ASYNC_DELIVERY);
    assert_int_equal(d->attempt, 1);
    if (refused == 0) app_start(a, 2, ",'maxAttempts':1");
    if (d->token == 1)
      app_fail(a, d, NO_HANDLER);
    else
      loop_ack(a->l, d);
    ++*(d->token == 1 ? &refused : &handled);
  }
  assert_in_range(refused, 1, 2 * MESSAGES);
  app_await_idle(a);
}

static void a_message_that_nobody_handles_comes_ever_more_rarely_and_is_named(void **state) {
  application *a = *state;
  app_install(a, "erp");
  const trilha_deadline earliest = trilha_deadline_in_ms(4400);
  app_enqueue(a, "1");
  app_start(a, 1, ",'maxAttempts':1,'initialBackoffMs':1,'maxBackoffMs':1");
  for (int i = 0; i < 4; i++) app_fail(a, loop_next(a->l, TRILHA_ASYNC_DELIVERY), NO_HANDLER);
  assert_true(trilha_deadline_passed(earliest));
  WAIT_UNTIL(app_health_has(a, "no handler takes `nota.emitida` at erp"));
  app_enqueue(a, "2");
  assert_string_equal(loop_next(a->l, TRILHA_ASYNC_DELIVERY)->envelope->aggregate_key.data, "2");
  assert_int_equal(app_count(a, "SELECT count(*) FROM {p}outbox_delivery"), 0);
}

static void a_long_pause_is_followed_by_an_offer_to_other_processes(void **state) {
  application *a = *state;
  app_install(a, "erp");
  app_enqueue(a, "1");
  app_start(a, 1, "");
  app_fail(a, loop_next(a->l, TRILHA_ASYNC_DELIVERY), NO_HANDLER);
  for (int64_t tries = 0, previous_ns = 0, pause_ns = 0; pause_ns >= previous_ns / 2; tries++) {
    assert_true(tries < 8);
    const int64_t refused_ns = trilha_clock_monotonic_ns();
    app_fail(a, loop_next(a->l, TRILHA_ASYNC_DELIVERY), NO_HANDLER);
    previous_ns = pause_ns;
    pause_ns = trilha_clock_monotonic_ns() - refused_ns;
  }
}

static void a_refused_handler_gets_its_message_once_and_the_next_build_gets_it_at_its_start(void **state) {
  application *a = *state;
  enum { MESSAGES = 8 };
  const trilha_async_failure refusal = {.outcome = TRILHA_ASYNC_LEVEL_REQUIRED, .message = TRILHA_TEXT("it locks")};
  app_install(a, "erp");
  for (int i = 0; i < MESSAGES; i++) app_enqueue(a, (char[]){(char)('a' + i), '\0'});
  const int64_t old = app_start(a, 1, ",'maxAttempts':1");
  for (int i = 0; i < MESSAGES; i++) app_fail(a, loop_next(a->l, TRILHA_ASYNC_DELIVERY), refusal);
  WAIT_UNTIL(app_count(a, "SELECT count(DISTINCT aggregate_id) FROM {p}outbox_attempt WHERE attempt = 2") == MESSAGES);
  assert_int_equal(loop_unseen(a->l, TRILHA_ASYNC_DELIVERY), 0);
  assert_int_equal(app_count(a,
                             "SELECT count(*) FROM {p}outbox_attempt WHERE error_code <> 'ISOLATION_LEVEL_REQUIRED' "
                             "OR error_text <> 'it locks'"),
                   0);
  WAIT_UNTIL(app_health_has(a, "'kind':'handler_refused'"));
  assert_false(app_result_has(a, "breaker"));
  app_enqueue(a, "other");
  const trilha_async_item *other = loop_next(a->l, TRILHA_ASYNC_DELIVERY);
  assert_string_equal(other->envelope->aggregate_key.data, "other");
  loop_ack(a->l, other);
  CHECKED(trilha_async_stop(a->l->async, old, error));
  assert_null(loop_next(a->l, TRILHA_ASYNC_ENDED)->error);
  app_sql(a, a->l->f->is_postgres ? "UPDATE {p}outbox_lane SET due_at = due_at + interval '1 day' WHERE spared"
                                  : "UPDATE {p}outbox_lane SET due_us = due_us + 86400000000 WHERE spared");
  app_start(a, 2, "");
  for (int i = 0; i < MESSAGES; i++) {
    const trilha_async_item *d = loop_next(a->l, TRILHA_ASYNC_DELIVERY);
    assert_int_equal(d->attempt, 1);
    loop_ack(a->l, d);
  }
  app_await_idle(a);
}

/* A deployment on a virtual clock, which counts the message's age. */
typedef struct deployment {
  int64_t aggregate_id;
  int old_workers;     /* they lack the handler, and claim in turn */
  int64_t first_ms;    /* their first claim */
  int64_t held_ms;     /* from a claim to its refusal */
  int64_t deployed_ms; /* from then on, a worker has the handler */
} deployment;

/* Returns when the new worker gets the message. It loses every race: the lane must stay due for 300 ms. */
static int64_t handover_ms(deployment d, int *ret_tries) {
  int64_t yields_until_ms[64] = {0}, due_ms = d.first_ms, failed_ms = 0;
  for (int tries = 0; due_ms < d.deployed_ms + 100000; tries++) {
    int64_t *yield_ms = &yields_until_ms[tries % d.old_workers];
    const int64_t claimed_ms = (due_ms > *yield_ms ? due_ms : *yield_ms) + 10;
    const int64_t noticed_ms = (due_ms > d.deployed_ms ? due_ms : d.deployed_ms) + 300;
    if (noticed_ms < claimed_ms) return noticed_ms;
    const int64_t gap_ms = tries == 0 ? 0 : claimed_ms - failed_ms;
    failed_ms = claimed_ms + d.held_ms;
    due_ms = failed_ms + trilha_relay_unhandled_pause_ms(d.aggregate_id, claimed_ms, gap_ms, d.held_ms);
    *yield_ms = failed_ms + 1000;
    *ret_tries += claimed_ms < d.deployed_ms;
  }
  return INT64_MAX;
}

static void a_process_that_loses_every_race_gets_the_message_at_the_next_offer(void **state) {
  (void)state;
  static const deployment cases[] = {{.old_workers = 1},
                                     {.old_workers = 3},
                                     {.old_workers = 1, .held_ms = 2000},
                                     {.old_workers = 2, .first_ms = 86400123}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    for (int64_t late_ms = 0; late_ms < 200000; late_ms += 137) {
      deployment d = cases[i];
      d.aggregate_id = late_ms;
      d.deployed_ms = d.first_ms + late_ms;
      assert_in_range(handover_ms(d, &(int){0}) - d.deployed_ms, 0, 31000);
    }
  }
}

static void an_offer_ends_however_many_workers_lack_the_handler(void **state) {
  (void)state;
  enum { OFFERS = 17 }; /* in 400 s */
  for (int workers = 1; workers <= 64; workers++) {
    int tries = 0;
    handover_ms((deployment){.old_workers = workers, .deployed_ms = 400000}, &tries);
    assert_in_range(tries, 2 * OFFERS, (workers == 1 ? 2 : 6) * OFFERS);
  }
}

static void the_offers_of_a_backlog_are_spread_over_the_whole_pause(void **state) {
  (void)state;
  int in_second[31] = {0};
  for (int64_t aggregate_id = 1; aggregate_id <= 300; aggregate_id++)
    in_second[trilha_relay_unhandled_pause_ms(aggregate_id, 100000, 1000, 0) / 1000]++;
  for (int second = 1; second < 29; second++) assert_in_range(in_second[second], 7, 13);
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      APP_TEST(wrong_options_are_refused_by_name),
      APP_TEST(a_relay_that_starts_before_the_migration_waits_for_it),
      APP_TEST(a_failing_relay_stops_cleanly_and_one_without_restarts_reports_its_end),
      APP_TEST(a_destination_without_a_route_holds_up_no_other),
      APP_TEST(a_single_run_delivers_what_it_can_and_then_names_a_missing_route),
      APP_TEST(a_database_that_is_created_again_is_opened_again),
      ON_SQLITE(APP_TEST(a_missing_file_is_waited_for_and_not_created)),
      ON_POSTGRES(APP_TEST(a_refused_login_and_a_revoked_privilege_are_outlived)),
      ON_POSTGRES(APP_TEST(calls_that_end_in_an_outage_come_again_at_its_end_and_use_no_attempt)),
      APP_TEST(a_late_call_keeps_its_lease_and_its_success_counts),
      APP_TEST(a_call_that_hangs_is_abandoned_at_five_times_its_limit),
      APP_TEST(a_delivery_that_never_begins_is_withdrawn_without_an_attempt),
      APP_TEST(a_message_without_a_handler_goes_to_the_process_that_has_one),
      APP_TEST(a_message_that_nobody_handles_comes_ever_more_rarely_and_is_named),
      APP_TEST(a_long_pause_is_followed_by_an_offer_to_other_processes),
      APP_TEST(a_refused_handler_gets_its_message_once_and_the_next_build_gets_it_at_its_start),
      cmocka_unit_test(a_process_that_loses_every_race_gets_the_message_at_the_next_offer),
      cmocka_unit_test(an_offer_ends_however_many_workers_lack_the_handler),
      cmocka_unit_test(the_offers_of_a_backlog_are_spread_over_the_whole_pause),
  };
  return cmocka_run_group_tests_name("async-hosted", tests, NULL, NULL);
}
