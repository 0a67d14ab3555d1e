/* relay: lanes that a producer leases in its own transaction. PostgreSQL only. */
#include "relay/handlers.h"

#define FIRST "everything"

typedef struct save {
  trilha_enqueued message;
  char owner[64];
  int64_t lease_ms;
  char report[2048]; /* "" without a lease */
} save;

static void run(const handlers *h, const char *sql) {
  trilha_producer_run(&h->producer, sql);
}

static void run_elsewhere(const handlers *h, const char *sql) {
  trilha_producer other = trilha_producer_open(h->fixture, false);
  trilha_producer_run(&other, sql);
  trilha_producer_close(&other);
}

static bool reserves(const handlers *h, save *s, const char *to) {
  s->lease_ms = trilha_relay_reserve(h->relay, to, s->message.message_id, s->owner, sizeof s->owner);
  return s->lease_ms > 0;
}

/* Leaves its transaction open, with a message and a reservation. */
static save begin_with(const handlers *h, const trilha_message *message) {
  save s = {0};
  run(h, "BEGIN");
  assert_int_equal(trilha_producer_enqueue(&h->producer, message, &s.message, NULL), TRILHA_OK);
  WAIT_UNTIL(reserves(h, &s, FIRST));
  return s;
}

static save begin(const handlers *h, const char *key) {
  const trilha_message message = trilha_producer_message("acme", key);
  return begin_with(h, &message);
}

static bool leases(const handlers *h, save *s, const char *to) {
  char sql[256];
  (void)snprintf(sql, sizeof sql, "SELECT coalesce({p}outbox_try_lease('%s', '%s', '%s', %lld), '')", to,
                 s->message.message_id, s->owner, (long long)s->lease_ms);
  trilha_producer_text(&h->producer, sql, s->report, sizeof s->report);
  return s->report[0] != '\0';
}

static save commit_leased(const handlers *h, const char *key) {
  save s = begin(h, key);
  assert_true(leases(h, &s, FIRST));
  run(h, "COMMIT");
  return s;
}

static void hand_over_with(const handlers *h, const save *s, trilha_reservation_state state, trilha_deadline trust) {
  if (h->relay == NULL) return;
  pthread_mutex_lock(&h->relay->lock);
  for (int i = 0; i < TRILHA_RELAY_RESERVATIONS; i++)
    if (h->relay->reservations[i].state == TRILHA_RESERVATION_PENDING)
      h->relay->reservations[i].report_trusted_until = trust;
  pthread_mutex_unlock(&h->relay->lock);
  trilha_relay_end_reservation(h->relay, FIRST, s->message.message_id, state, s->report);
}

/* As after a slow commit: the relay asks the database. */
static void hand_over(const handlers *h, const save *s, trilha_reservation_state state) {
  hand_over_with(h, s, state, trilha_deadline_in_ms(0));
}

static void hand_over_at_once(const handlers *h, const save *s, trilha_reservation_state state) {
  hand_over_with(h, s, state, TRILHA_NO_DEADLINE);
}

static void commit_refused(const handlers *h, save *s) {
  const bool leased = leases(h, s, FIRST);
  run(h, "COMMIT");
  hand_over(h, s, TRILHA_RESERVATION_FREE);
  assert_false(leased);
}

static void expect_call(handlers *h, const save *s, int64_t attempt) {
  const trilha_envelope *e = handlers_next(h);
  assert_true(trilha_text_is(e->message_id, s->message.message_id));
  assert_int_equal(e->attempt, attempt);
  assert_int_equal(e->previous_sequence, e->aggregate_sequence - 1);
  handlers_end(h, TRILHA_OK);
}

static void expect_delivery(handlers *h, const save *s) {
  expect_call(h, s, 1);
  WAIT_UNTIL(handlers_lanes(h, "true") == 0);
}

static handlers *started(void **state) {
  handlers_start(*state);
  return *state;
}

static void from_the_commit_to_the_handler_the_relay_neither_reads_nor_writes(void **state) {
  static const char *const writer = "SELECT xmin::text::bigint FROM {p}outbox_lane WHERE xmax = 0";
  run(*state, "DROP FUNCTION {p}outbox_saved_lease");
  handlers *h = started(state);
  for (int saves = 1; saves <= 3; saves++) {
    const save s = commit_leased(h, "1");
    const int64_t producer = trilha_producer_count(&h->producer, writer);
    hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
    assert_int_equal(handlers_next(h)->aggregate_sequence, saves);
    assert_int_equal(trilha_producer_count(&h->producer, writer), producer);
    assert_int_equal(h->claimed_lanes, 0);
    expect_delivery(h, &s);
  }
}

static void describe(const trilha_envelope *e, char *out, size_t size) {
  const trilha_text texts[] = {e->tenant_id,    e->company_id,  e->aggregate_type, e->aggregate_key,
                               e->message_type, e->version,     e->origin,         e->correlation_id,
                               e->causation_id, e->traceparent, e->occurred_at,    e->payload};
  size_t used = (size_t)snprintf(out, size, "%lld", (long long)e->revision);
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
    used += (size_t)snprintf(out + used, size - used, "|%.*s", (int)texts[i].size, texts[i].data ? texts[i].data : "");
}

static void a_report_gives_the_envelope_that_a_claim_gives(void **state) {
  handlers *h = started(state);
  char claimed[1024], reported[1024], sql[256];
  trilha_message m = trilha_producer_message("a\"ção\\", "1\n'🙂");
  m.payload = TRILHA_TEXT(" {\"a\" :\t1.50, \"b\": \"\\u00e7\\\\ \\\" ç\\u0000\"}\r\n");
  m.company_id = TRILHA_TEXT("filial");
  m.causation_id = TRILHA_TEXT("0b767a61-82e6-4978-b826-563ee88b6727");
  m.traceparent = TRILHA_TEXT("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01");
  m.occurred_at = TRILHA_TEXT("9998-12-30T23:59:59.999999Z");
  run(h, "SET TimeZone = 'America/Sao_Paulo'; SET DateStyle = 'German'");
  for (int way = 0; way < 3; way++) {
    save s = begin_with(h, &m);
    if (way > 0) assert_true(leases(h, &s, FIRST));
    run(h, "COMMIT");
    if (way == 0) hand_over(h, &s, TRILHA_RESERVATION_FREE);
    if (way == 1) hand_over(h, &s, TRILHA_RESERVATION_COMMITTED);
    if (way == 2) hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
    describe(handlers_next(h), way == 0 ? claimed : reported, sizeof claimed);
    if (way > 0) assert_string_equal(reported, claimed);
    (void)snprintf(sql, sizeof sql, "SELECT {p}outbox_to_us(created_at) FROM {p}outbox_message WHERE message_id = '%s'",
                   s.message.message_id);
    assert_int_equal(handlers_next(h)->enqueued_at_us, trilha_producer_count(&h->producer, sql));
    expect_delivery(h, &s);
  }
  assert_int_equal(h->claimed_lanes, 1);
}

static void a_report_names_the_number_under_which_its_predecessor_was_sent(void **state) {
  handlers *h = started(state);
  save s = {.message = trilha_producer_say(&h->producer, "acme", "1")};
  expect_delivery(h, &s);
  run(h,
      "INSERT INTO {p}outbox_renumbered SELECT aggregate_id, 0, 1, 70, 1, 1 FROM {p}outbox_aggregate; "
      "UPDATE {p}outbox_aggregate SET last_sequence = 70");
  s = commit_leased(h, "1");
  hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
  assert_int_equal(handlers_next(h)->aggregate_sequence, 71);
  assert_int_equal(h->calls[h->ended]->messages->outbox_id,
                   trilha_producer_count(&h->producer, "SELECT outbox_id FROM {p}outbox_state"));
  expect_delivery(h, &s);
}

static void the_relay_reads_a_large_payload_itself(void **state) {
  static char payload[1 << 20];
  handlers *h = started(state);
  trilha_message m = trilha_producer_message("acme", "1");
  memset(payload, '\n', sizeof payload);
  payload[0] = '{';
  payload[1] = '}';
  m.payload = (trilha_text){payload, sizeof payload};
  save s = begin_with(h, &m);
  assert_true(leases(h, &s, FIRST));
  assert_non_null(strstr(s.report, "\"payload\" : null"));
  run(h, "COMMIT");
  hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
  assert_true(trilha_text_equal(handlers_next(h)->payload, m.payload));
  expect_delivery(h, &s);
  assert_int_equal(h->claimed_lanes, 0);
}

/* LATIN1 lacks the first key, and its bytes for the second are the UTF-8 of another text. */
static void a_client_encoding_neither_fails_the_save_nor_changes_its_message(void **state) {
  static const char *const keys[] = {"🙂", "Ã§"};
  handlers *h = started(state);
  run(h, "SET client_encoding = 'LATIN1'");
  for (int i = 0; i < 2; i++) {
    const save s = commit_leased(h, keys[i]);
    hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
    assert_true(trilha_text_is(handlers_next(h)->aggregate_key, keys[i]));
    expect_delivery(h, &s);
  }
  assert_int_equal(h->claimed_lanes, 0);
}

static void a_report_that_is_damaged_or_of_another_message_is_read_again(void **state) {
  handlers *h = started(state);
  save before = {.report = "{\"payload\":"};
  for (int i = 0; i < 2; i++) {
    const save s = commit_leased(h, "1");
    save wrong = s;
    memcpy(wrong.report, before.report, sizeof wrong.report);
    hand_over_at_once(h, &wrong, TRILHA_RESERVATION_COMMITTED);
    expect_delivery(h, &s);
    before = s;
  }
  assert_int_equal(h->claimed_lanes, 0);
}

/* As from a former primary that still takes writes. */
static void a_lease_on_another_server_sends_nothing(void **state) {
  handlers *h = started(state);
  save s = begin(h, "1");
  assert_true(leases(h, &s, FIRST));
  run(h, "ROLLBACK");
  strstr(s.report, "\"server\" : ")[strlen("\"server\" : ")] = '9';
  hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
  WAIT_UNTIL(h->relay->ended_reservations == 0);
  s = commit_leased(h, "2");
  hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
  expect_delivery(h, &s);
}

static void a_busy_lane_is_not_leased_again_and_keeps_its_order(void **state) {
  handlers *h = started(state);
  save first = commit_leased(h, "1"), second = begin(h, "1");
  commit_refused(h, &second);
  hand_over(h, &first, TRILHA_RESERVATION_COMMITTED);
  expect_call(h, &first, 1);
  expect_delivery(h, &second);
}

#define IN_A_DAY "now() + interval '1 day'"
/* How each begins and ends. */
static const char *const PAUSES[][2] = {
    {"SELECT {p}outbox_set_paused('everything', true, 'ana', 'test')",
     "SELECT {p}outbox_set_paused('everything', false, 'ana', 'test')"},
    {"SELECT {p}outbox_set_tenant_paused('acme', NULL, true, 'ana', 'test')",
     "SELECT {p}outbox_set_tenant_paused('acme', NULL, false, 'ana', 'test')"},
    {"UPDATE {p}outbox_state SET dispatch_held = true", "UPDATE {p}outbox_state SET dispatch_held = false"},
    {"UPDATE {p}outbox_breaker SET crash_pause_until = " IN_A_DAY,
     "UPDATE {p}outbox_breaker SET crash_pause_until = NULL"},
    {"UPDATE {p}outbox_breaker SET failing_since = now(), opened_at = now(), probe_at = " IN_A_DAY,
     "UPDATE {p}outbox_breaker SET failing_since = NULL, opened_at = NULL, probe_at = NULL"},
    {"INSERT INTO {p}outbox_tenant_breaker (destination, tenant_id, changed_at, state, failing_since, failures, lanes, "
     "probe_at, retry_at, throttled_until) "
     "VALUES (0, 'acme', now(), 'held', now(), 9, 9, " IN_A_DAY ", " IN_A_DAY ", " IN_A_DAY ")",
     "DELETE FROM {p}outbox_tenant_breaker"}};
enum { PAUSE_KINDS = sizeof PAUSES / sizeof PAUSES[0] };

static void no_lane_is_leased_during_a_pause_that_the_relay_has_not_noticed(void **state) {
  handlers *h = started(state);
  for (int i = 0; i < PAUSE_KINDS; i++) {
    save s = begin(h, "1");
    run_elsewhere(h, PAUSES[i][0]);
    commit_refused(h, &s);
    run(h, PAUSES[i][1]);
    expect_delivery(h, &s);
  }
}

static void after_a_pause_during_a_slow_commit_only_a_claim_delivers(void **state) {
  handlers *h = started(state);
  for (int i = 0; i < PAUSE_KINDS; i++) {
    const save s = commit_leased(h, "1");
    run(h, PAUSES[i][0]);
    trilha_clock_sleep_ms(TRILHA_RELAY_REPORT_MS);
    trilha_relay_end_reservation(h->relay, FIRST, s.message.message_id, TRILHA_RESERVATION_COMMITTED, s.report);
    WAIT_UNTIL(h->relay->ended_reservations == 0);
    run(h, PAUSES[i][1]);
    expect_delivery(h, &s);
    assert_true(h->claimed_lanes > i);
  }
}

static void each_destination_has_its_own_lease_and_pause(void **state) {
  run(*state, "SELECT {p}outbox_route_add('*', 'second')");
  handlers *h = started(state);
  save s = begin(h, "1");
  WAIT_UNTIL(reserves(h, &s, "second"));
  run_elsewhere(h, PAUSES[0][0]);
  save second = s;
  assert_true(leases(h, &second, "second"));
  commit_refused(h, &s);
  trilha_relay_end_reservation(h->relay, "second", s.message.message_id, TRILHA_RESERVATION_COMMITTED, second.report);
  assert_true(trilha_text_is(handlers_next(h)->destination, "second"));
  expect_call(h, &s, 1);
  run(h, PAUSES[0][1]);
  expect_delivery(h, &s);
  assert_int_equal(h->claimed_lanes, 1);
}

static void a_type_that_another_dispatcher_holds_is_not_sent(void **state) {
  handlers *h = started(state);
  const save s = commit_leased(h, "1");
  run(h, "SELECT {p}outbox_path_hold('nota.emitida', 'legacy', 'ana', 'test')");
  hand_over(h, &s, TRILHA_RESERVATION_COMMITTED);
  WAIT_UNTIL(handlers_lanes(h, "error_code = 'PATH_HELD'") == 1);
  assert_int_equal(h->begun, 0);
}

static void nor_is_one_that_was_held_between_the_enqueue_and_the_lease(void **state) {
  handlers *h = started(state);
  save s = begin(h, "1");
  run_elsewhere(h, "SELECT {p}outbox_path_hold('nota.emitida', 'legacy', 'ana', 'test')");
  assert_true(leases(h, &s, FIRST));
  run(h, "COMMIT");
  hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
  WAIT_UNTIL(handlers_lanes(h, "error_code = 'PATH_HELD'") == 1);
  assert_int_equal(h->begun, 0);
}

static void a_service_without_a_grant_gets_nothing(void **state) {
  handlers *h = started(state);
  run(h,
      "SELECT {p}outbox_service_set(true, current_user, 'everything', 'other', NULL, 'nota.emitida', 'ana', 'test')");
  const save s = commit_leased(h, "1");
  hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
  WAIT_UNTIL(handlers_lanes(h, "error_code = 'SERVICE_FORBIDDEN'") == 1);
  assert_int_equal(h->begun, 0);
}

static void a_snapshot_or_a_commit_without_a_flush_leases_nothing(void **state) {
  static const char *const settings[] = {"SET synchronous_commit = off",
                                         "RESET ALL; SET default_transaction_isolation = 'repeatable read'"};
  handlers *h = started(state);
  for (int i = 0; i < 2; i++) {
    run(h, settings[i]);
    save s = begin(h, "1");
    commit_refused(h, &s);
    expect_delivery(h, &s);
  }
}

static void a_locked_table_neither_delays_nor_fails_the_save(void **state) {
  handlers *h = started(state);
  trilha_producer migration = trilha_producer_open(h->fixture, false);
  save s = begin(h, "1");
  trilha_producer_run(&migration, "BEGIN; LOCK TABLE {p}outbox_tenant_pause");
  commit_refused(h, &s);
  trilha_producer_close(&migration);
  expect_delivery(h, &s);
}

static void the_lease_waits_for_none_of_the_tables(void **state) {
  handlers *h = started(state);
  trilha_producer migration = trilha_producer_open(h->fixture, false);
  save s = begin(h, "1");
  char table[64] = "", sql[256], refusal[256];
  int refused = 0;
  run(h, "SET LOCAL statement_timeout = '30s'; SAVEPOINT tried");
  for (;;) {
    (void)snprintf(
        sql, sizeof sql,
        "SELECT coalesce(min(tablename), '') FROM pg_tables WHERE schemaname = 'billing' AND tablename > '%s'", table);
    trilha_producer_text(&migration, sql, table, sizeof table);
    if (table[0] == '\0') break;
    (void)snprintf(sql, sizeof sql, "BEGIN; LOCK TABLE {p}%s NOWAIT", table);
    if (trilha_producer_try(&migration, sql, refusal, sizeof refusal)) refused += !leases(h, &s, FIRST);
    trilha_producer_run(&migration, "ROLLBACK");
    run(h, "ROLLBACK TO tried");
  }
  trilha_producer_close(&migration);
  run(h, "COMMIT");
  hand_over(h, &s, TRILHA_RESERVATION_FREE);
  assert_true(refused > 0);
  expect_delivery(h, &s);
}

static void a_relay_that_does_not_read_this_database_gets_no_lease(void **state) {
  handlers *h = started(state);
  save s = begin(h, "1");
  (void)snprintf(s.owner, sizeof s.owner, "elsewhere:1:0");
  commit_refused(h, &s);
  expect_delivery(h, &s);
}

static void a_rollback_sends_nothing_and_gives_its_room_back(void **state) {
  handlers *h = started(state);
  for (int i = 0; i < 2 * TRILHA_RELAY_RESERVATIONS; i++) {
    save s = begin(h, "1");
    assert_true(leases(h, &s, FIRST));
    run(h, "ROLLBACK");
    if (i % 2 == 0) hand_over_at_once(h, &s, TRILHA_RESERVATION_UNCERTAIN);
    if (i % 2 == 1) hand_over(h, &s, TRILHA_RESERVATION_COMMITTED);
  }
  WAIT_UNTIL(h->relay->ended_reservations == 0);
  handlers_stop(h);
  assert_int_equal(h->begun, 0);
}

static void an_unconfirmed_commit_is_delivered_by_a_claim_and_uses_no_attempt(void **state) {
  handlers *h = started(state);
  const save s = commit_leased(h, "1");
  hand_over_at_once(h, &s, TRILHA_RESERVATION_UNCERTAIN);
  expect_delivery(h, &s);
  assert_int_equal(h->claimed_lanes, 1);
}

static void a_reservation_outlasts_an_outage(void **state) {
  handlers *h = started(state);
  const save s = commit_leased(h, "1");
  h->failing_reads = 1;
  hand_over(h, &s, TRILHA_RESERVATION_COMMITTED);
  expect_delivery(h, &s);
  assert_int_equal(h->saved_reads, 2);
}

static void a_repeated_message_id_leaves_the_running_call_its_lease(void **state) {
  handlers *h = started(state);
  save s = commit_leased(h, "1");
  assert_false(reserves(h, &s, FIRST));
  hand_over(h, &s, TRILHA_RESERVATION_COMMITTED);
  WAIT_UNTIL(reserves(h, &s, FIRST));
  hand_over(h, &s, TRILHA_RESERVATION_UNCERTAIN);
  WAIT_UNTIL(h->relay->ended_reservations == 0);
  expect_delivery(h, &s);
  assert_int_equal(h->settled_lanes, 1);
}

static void a_reservation_keeps_no_room_from_a_claim_and_adds_no_call_beyond_the_limit(void **state) {
  ((handlers *)*state)->options.lanes = 1;
  handlers *h = started(state);
  const save s = commit_leased(h, "1");
  save claimed = {.message = trilha_producer_say(&h->producer, "other", "1")};
  (void)handlers_next(h);
  hand_over(h, &s, TRILHA_RESERVATION_COMMITTED);
  WAIT_UNTIL(handlers_lanes(h, "state = 'R'") == 1);
  assert_int_equal(h->begun, 1);
  assert_false(reserves(h, &claimed, FIRST));
  expect_call(h, &claimed, 1);
  expect_delivery(h, &s);
}

static void a_relay_with_a_quota_offers_nothing(void **state) {
  ((handlers *)*state)->options.tenant_quota = 4;
  handlers *h = started(state);
  for (int i = 0; i < 3; i++) {
    save s = {.message = trilha_producer_say(&h->producer, "acme", "1")};
    assert_false(reserves(h, &s, FIRST));
    expect_delivery(h, &s);
  }
}

static void a_shutdown_waits_for_the_commit_and_gives_its_lane_back(void **state) {
  handlers *h = started(state);
  save s = begin(h, "1");
  assert_true(leases(h, &s, FIRST));
  trilha_relay_stop(h->relay);
  run(h, "COMMIT");
  hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
  handlers_stop(h);
  assert_int_equal(h->begun, 0);
  assert_int_equal(handlers_lanes(h, "state = 'R' AND attempts = 0"), 1);
}

/* Stalls the worker for longer than a shutdown waits. */
static void stall(handlers *h) {
  h->stalls = true;
  WAIT_UNTIL(h->has_stalled);
  trilha_clock_sleep_ms(h->options.margin_ms);
}

static void a_slow_worker_that_stops_leaves_no_lease_behind(void **state) {
  ((handlers *)*state)->options.margin_ms = 100;
  handlers *h = started(state);
  const save s = commit_leased(h, "1");
  stall(h);
  hand_over(h, &s, TRILHA_RESERVATION_COMMITTED);
  stall(h);
  handlers_stop(h);
  assert_int_equal(handlers_lanes(h, "state = 'R' AND attempts = 0"), 1);
}

static void a_save_that_was_slow_before_the_shutdown_is_not_left_behind(void **state) {
  ((handlers *)*state)->options.margin_ms = 100;
  handlers *h = started(state);
  (void)commit_leased(h, "1");
  stall(h);
  const int64_t stopped_ns = trilha_clock_monotonic_ns();
  trilha_relay_stop(h->relay);
  assert_true(trilha_relay_reservations_end(h->relay->workers).monotonic_ns > stopped_ns);
}

static void note_unread_lease(void *count, const trilha_diagnostic *diagnostic) {
  *(atomic_int *)count += strcmp(diagnostic->name, "relay.lease_unread") == 0;
}

static void a_relay_that_cannot_read_a_lease_warns_and_leaves_no_more_behind(void **state) {
  static atomic_int warnings;
  ((handlers *)*state)->options.outbox.diagnostics = (trilha_diagnostics){note_unread_lease, &warnings};
  run(*state, "DROP FUNCTION {p}outbox_saved_lease");
  handlers *h = started(state);
  const save unread = commit_leased(h, "1");
  hand_over(h, &unread, TRILHA_RESERVATION_COMMITTED);
  WAIT_UNTIL(h->relay->ended_reservations == 0);
  assert_int_equal(warnings, 1);
  for (int i = 0; i < 3; i++) {
    save s = {.message = trilha_producer_say(&h->producer, "acme", "2")};
    expect_call(h, &s, 1);
    WAIT_UNTIL(handlers_lanes(h, "true") == 1);
    assert_false(reserves(h, &s, FIRST));
  }
}

static void a_save_that_outlasts_the_shutdown_leases_nothing(void **state) {
  ((handlers *)*state)->options.margin_ms = 100;
  handlers *h = started(state);
  save s = begin(h, "1");
  handlers_stop(h);
  commit_refused(h, &s);
}

/* As after a kill. */
static void a_lease_that_nobody_takes_up_expires_like_any_other(void **state) {
  static const char *const end_expired = "SELECT {p}outbox_end_expired_leases('everything', 1000, 300000, 10)";
  static const char *const claim =
      "SELECT count(*) FROM {p}outbox_claim(0::smallint, 'other', NULL, 0, NULL, now(), NULL, '', 16, NULL, NULL, "
      "NULL, "
      "8, NULL, NULL) WHERE kind = 'lease' AND attempts = 1";
  ((handlers *)*state)->options.margin_ms = 100;
  handlers *h = started(state);
  (void)commit_leased(h, "1");
  handlers_stop(h);
  assert_int_equal(trilha_producer_count(&h->producer, end_expired), 0);
  assert_int_equal(trilha_producer_count(&h->producer, claim), 0);
  assert_int_equal(handlers_lanes(h, "lease_owner <> 'other'"), 1);
  run(h, "UPDATE {p}outbox_lane SET due_at = now()");
  assert_int_equal(trilha_producer_count(&h->producer, end_expired), 1);
  assert_int_equal(trilha_producer_count(&h->producer, claim), 1);
}

static void a_lease_that_expired_before_its_hand_over_is_not_used(void **state) {
  handlers *h = started(state);
  const save s = commit_leased(h, "1");
  run(h, "UPDATE {p}outbox_lane SET due_at = now()");
  (void)handlers_next(h);
  hand_over(h, &s, TRILHA_RESERVATION_COMMITTED);
  WAIT_UNTIL(h->relay->ended_reservations == 0);
  expect_call(h, &s, 2);
  handlers_stop(h);
  assert_int_equal(h->settled_lanes, 1);
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      HANDLERS_TEST(from_the_commit_to_the_handler_the_relay_neither_reads_nor_writes),
      HANDLERS_TEST(a_report_gives_the_envelope_that_a_claim_gives),
      HANDLERS_TEST(a_report_names_the_number_under_which_its_predecessor_was_sent),
      HANDLERS_TEST(the_relay_reads_a_large_payload_itself),
      HANDLERS_TEST(a_client_encoding_neither_fails_the_save_nor_changes_its_message),
      HANDLERS_TEST(a_report_that_is_damaged_or_of_another_message_is_read_again),
      HANDLERS_TEST(a_lease_on_another_server_sends_nothing),
      HANDLERS_TEST(a_busy_lane_is_not_leased_again_and_keeps_its_order),
      HANDLERS_TEST(no_lane_is_leased_during_a_pause_that_the_relay_has_not_noticed),
      HANDLERS_TEST(after_a_pause_during_a_slow_commit_only_a_claim_delivers),
      HANDLERS_TEST(each_destination_has_its_own_lease_and_pause),
      HANDLERS_TEST(a_type_that_another_dispatcher_holds_is_not_sent),
      HANDLERS_TEST(nor_is_one_that_was_held_between_the_enqueue_and_the_lease),
      HANDLERS_TEST(a_service_without_a_grant_gets_nothing),
      HANDLERS_TEST(a_snapshot_or_a_commit_without_a_flush_leases_nothing),
      HANDLERS_TEST(a_locked_table_neither_delays_nor_fails_the_save),
      HANDLERS_TEST(the_lease_waits_for_none_of_the_tables),
      HANDLERS_TEST(a_relay_that_does_not_read_this_database_gets_no_lease),
      HANDLERS_TEST(a_rollback_sends_nothing_and_gives_its_room_back),
      HANDLERS_TEST(an_unconfirmed_commit_is_delivered_by_a_claim_and_uses_no_attempt),
      HANDLERS_TEST(a_reservation_outlasts_an_outage),
      HANDLERS_TEST(a_repeated_message_id_leaves_the_running_call_its_lease),
      HANDLERS_TEST(a_reservation_keeps_no_room_from_a_claim_and_adds_no_call_beyond_the_limit),
      HANDLERS_TEST(a_relay_with_a_quota_offers_nothing),
      HANDLERS_TEST(a_shutdown_waits_for_the_commit_and_gives_its_lane_back),
      HANDLERS_TEST(a_slow_worker_that_stops_leaves_no_lease_behind),
      HANDLERS_TEST(a_save_that_was_slow_before_the_shutdown_is_not_left_behind),
      HANDLERS_TEST(a_relay_that_cannot_read_a_lease_warns_and_leaves_no_more_behind),
      HANDLERS_TEST(a_save_that_outlasts_the_shutdown_leases_nothing),
      HANDLERS_TEST(a_lease_that_nobody_takes_up_expires_like_any_other),
      HANDLERS_TEST(a_lease_that_expired_before_its_hand_over_is_not_used),
  };
  return cmocka_run_group_tests_name("relay reservations", tests, NULL, NULL);
}
