/* relay: lanes that a producer leases in its own transaction. PostgreSQL only. */
#include <libpq-fe.h>

#include "json/json.h"
#include "relay/handlers.h"
#include "relay/sending.h"

#define FIRST "everything"

typedef struct save {
  trilha_message given;
  trilha_enqueued message;
  char owner[64];
  int64_t lease_ms;
  char report[512], second_report[512]; /* "" without a lease */
  bool keeps_message;                   /* the relay gets no copy of it */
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

/* Leaves its transaction open, with a reservation for a message that is still to be saved. */
static save begin_with(const handlers *h, const trilha_message *message) {
  save s = {.given = *message};
  trilha_producer_text(&h->producer, "SELECT {p}outbox_message_id()", s.message.message_id,
                       sizeof s.message.message_id);
  run(h, "BEGIN");
  WAIT_UNTIL(reserves(h, &s, FIRST));
  return s;
}

static save begin(const handlers *h, const char *key) {
  const trilha_message message = trilha_producer_message("acme", key);
  return begin_with(h, &message);
}

/* Saves the message, and asks for a lease at each destination. Returns whether the first has one. */
static bool leases_at(const handlers *h, save *s, const char *destinations) {
  const trilha_message *m = &s->given;
  char lease_ms[24];
  (void)snprintf(lease_ms, sizeof lease_ms, "%lld", (long long)s->lease_ms);
  const char *const values[] = {m->tenant_id.data,
                                m->aggregate_type.data,
                                m->aggregate_key.data,
                                m->message_type.data,
                                m->version.data,
                                m->payload.data,
                                m->origin.data,
                                m->correlation_id.data,
                                s->message.message_id,
                                m->company_id.data,
                                m->causation_id.data,
                                m->traceparent.data,
                                destinations,
                                s->owner,
                                lease_ms};
  PGresult *r = PQexecParams(
      h->producer.pg,
      "SELECT billing.outbox_save($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, NULL, $13, 3, $14, $15)",
      sizeof values / sizeof *values, NULL, values, NULL, NULL, 0);
  if (PQresultStatus(r) != PGRES_TUPLES_OK) fail_msg("%s", PQresultErrorMessage(r));
  char *const reports[] = {s->report, s->second_report};
  const char *line = PQgetvalue(r, 0, 0);
  for (int i = 0; i < 2 && (line = strchr(line, '\n')) != NULL; i++) {
    line++;
    (void)snprintf(reports[i], sizeof s->report, "%.*s", *line == '{' ? (int)strcspn(line, "\n") : 0, line);
  }
  PQclear(r);
  return s->report[0] != '\0';
}

static bool leases(const handlers *h, save *s) {
  return leases_at(h, s, "{" FIRST "}");
}

static void end_reservation(const handlers *h, const save *s, const char *to, trilha_reservation_state state,
                            const char *report) {
  const trilha_message *m = &s->given;
  const struct {
    const char *name;
    trilha_text text;
  } members[] = {{"tenant_id", m->tenant_id},
                 {"aggregate_type", m->aggregate_type},
                 {"aggregate_key", m->aggregate_key},
                 {"message_type", m->message_type},
                 {"version", m->version},
                 {"payload", m->payload},
                 {"origin", m->origin},
                 {"correlation_id", m->correlation_id},
                 {"message_id", trilha_text_of(s->message.message_id)},
                 {"company_id", m->company_id},
                 {"causation_id", m->causation_id},
                 {"traceparent", m->traceparent}};
  TRILHA_BUFFER_SCOPED json = {0};
  for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
    if (members[i].text.data == NULL) continue;
    trilha_buffer_add_format(&json, "%c\"%s\":", i == 0 ? '{' : ',', members[i].name);
    trilha_json_write_string(&json, members[i].text);
  }
  trilha_buffer_add_char(&json, '}');
  trilha_relay_end_reservation(h->relay, to, s->message.message_id, state, report,
                               s->keeps_message ? NULL : trilha_buffer_text(&json).data);
}

static save commit_leased(const handlers *h, const char *key) {
  save s = begin(h, key);
  assert_true(leases(h, &s));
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
  end_reservation(h, s, FIRST, state, s->report);
}

/* As after a slow commit: the relay asks the database. */
static void hand_over(const handlers *h, const save *s, trilha_reservation_state state) {
  hand_over_with(h, s, state, trilha_deadline_in_ms(0));
}

static void hand_over_at_once(const handlers *h, const save *s, trilha_reservation_state state) {
  hand_over_with(h, s, state, TRILHA_NO_DEADLINE);
}

static void commit_refused(const handlers *h, save *s) {
  const bool leased = leases(h, s);
  run(h, "COMMIT");
  hand_over(h, s, TRILHA_RESERVATION_FREE);
  assert_false(leased);
}

static void expect_call(handlers *h, const save *s, int64_t attempt) {
  const trilha_envelope *e = handlers_next(h);
  assert_true(trilha_text_is(e->message_id, s->message.message_id));
  assert_int_equal(e->attempt, attempt);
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
  run(*state, "DROP FUNCTION {p}outbox_lease_report");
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
                               e->causation_id, e->traceparent, e->payload};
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
  run(h, "SET TimeZone = 'America/Sao_Paulo'; SET DateStyle = 'German'");
  for (int way = 0; way < 3; way++) {
    save s = begin_with(h, &m);
    if (way == 0) s.owner[0] = '\0';
    assert_int_equal(leases(h, &s), way > 0);
    run(h, "COMMIT");
    if (way == 0) hand_over(h, &s, TRILHA_RESERVATION_FREE);
    if (way == 1) hand_over(h, &s, TRILHA_RESERVATION_COMMITTED);
    if (way == 2) hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
    describe(handlers_next(h), way == 0 ? claimed : reported, sizeof claimed);
    if (way > 0) assert_string_equal(reported, claimed);
    (void)snprintf(sql, sizeof sql, "SELECT {p}outbox_to_us(created_at) FROM {p}outbox_message WHERE message_id = '%s'",
                   s.message.message_id);
    assert_int_equal(handlers_next(h)->enqueued_at_us, trilha_producer_count(&h->producer, sql));
    assert_int_equal(h->calls[h->ended]->messages->occurred_at_us, handlers_next(h)->enqueued_at_us);
    expect_delivery(h, &s);
  }
  assert_int_equal(h->claimed_lanes, 1);
}

static void without_a_copy_the_relay_reads_the_number_under_which_the_predecessor_was_sent(void **state) {
  handlers *h = started(state);
  save s = {.message = trilha_producer_say(&h->producer, "acme", "1")};
  expect_delivery(h, &s);
  run(h,
      "INSERT INTO {p}outbox_renumbered SELECT aggregate_id, 0, 1, 70, 1, 1 FROM {p}outbox_aggregate; "
      "UPDATE {p}outbox_aggregate SET last_sequence = 70");
  s = commit_leased(h, "1");
  s.keeps_message = true;
  hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
  assert_int_equal(handlers_next(h)->aggregate_sequence, 71);
  assert_int_equal(handlers_next(h)->previous_sequence, 70);
  assert_int_equal(h->calls[h->ended]->messages->outbox_id,
                   trilha_producer_count(&h->producer, "SELECT outbox_id FROM {p}outbox_state"));
  expect_delivery(h, &s);
}

static void a_large_payload_needs_no_read_either(void **state) {
  static char payload[(1 << 20) + 1];
  run(*state, "DROP FUNCTION {p}outbox_lease_report");
  handlers *h = started(state);
  trilha_message m = trilha_producer_message("acme", "1");
  memset(payload, '\n', sizeof payload - 1);
  payload[0] = '{';
  payload[1] = '}';
  m.payload = trilha_text_of(payload);
  save s = begin_with(h, &m);
  assert_true(leases(h, &s));
  run(h, "COMMIT");
  hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
  assert_true(trilha_text_equal(handlers_next(h)->payload, m.payload));
  expect_delivery(h, &s);
  assert_int_equal(h->claimed_lanes, 0);
}

static void a_report_that_is_damaged_is_read_again(void **state) {
  handlers *h = started(state);
  save s = commit_leased(h, "1");
  s.report[strlen(s.report) - 1] = '\0';
  hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
  expect_delivery(h, &s);
  assert_int_equal(h->claimed_lanes, 0);
}

/* As from a former primary that still takes writes. */
static void a_lease_on_another_server_sends_nothing(void **state) {
  handlers *h = started(state);
  save s = begin(h, "1");
  assert_true(leases(h, &s));
  run(h, "ROLLBACK");
  strstr(s.report, "\"server\":")[strlen("\"server\":")] = '9';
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
    end_reservation(h, &s, FIRST, TRILHA_RESERVATION_COMMITTED, s.report);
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
  assert_false(leases_at(h, &s, "{" FIRST ",second}"));
  assert_string_not_equal(s.second_report, "");
  run(h, "COMMIT");
  end_reservation(h, &s, FIRST, TRILHA_RESERVATION_FREE, NULL);
  end_reservation(h, &s, "second", TRILHA_RESERVATION_COMMITTED, s.second_report);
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

static void nor_is_one_that_is_saved_during_an_import(void **state) {
  handlers *h = started(state);
  run(h,
      "SELECT {p}outbox_path_hold('nota.emitida', 'legacy', 'ana', 'test'); "
      "UPDATE {p}outbox_path SET importing = true");
  save s = begin(h, "1");
  commit_refused(h, &s);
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
  run(h, /* takes the locks of any save */
      "SET LOCAL statement_timeout = '30s'; SELECT {p}outbox_save('acme', 'nota', '2', 'nota.emitida', '1.0.0', '{}', "
      "'faturamento', gen_random_uuid(), gen_random_uuid(), NULL, NULL, NULL, NULL, '{" FIRST
      "}', NULL, NULL, NULL); SAVEPOINT tried");
  for (;;) {
    (void)snprintf(
        sql, sizeof sql,
        "SELECT coalesce(min(tablename), '') FROM pg_tables WHERE schemaname = 'billing' AND tablename > '%s'", table);
    trilha_producer_text(&migration, sql, table, sizeof table);
    if (table[0] == '\0') break;
    (void)snprintf(sql, sizeof sql, "BEGIN; LOCK TABLE {p}%s NOWAIT", table);
    if (trilha_producer_try(&migration, sql, refusal, sizeof refusal)) refused += !leases(h, &s);
    trilha_producer_run(&migration, "ROLLBACK");
    run(h, "ROLLBACK TO tried");
  }
  trilha_producer_close(&migration);
  run(h, "ROLLBACK");
  hand_over(h, &s, TRILHA_RESERVATION_FREE);
  assert_true(refused > 0);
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
    assert_true(leases(h, &s));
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

static void offers_nothing_with(void **state, trilha_limits limits) {
  const trilha_limited_handler handler = {TRILHA_TEXT("everything"), .limits = limits};
  ((handlers *)*state)->limits = (trilha_relay_limits){.handlers = &handler, .count = 1};
  handlers *h = started(state);
  for (int i = 0; i < 3; i++) {
    save s = {.message = trilha_producer_say(&h->producer, "acme", "1")};
    assert_false(reserves(h, &s, FIRST));
    expect_delivery(h, &s);
  }
}

static void a_name_with_a_rate_limit_offers_nothing(void **state) {
  offers_nothing_with(state, (trilha_limits){.rate = 100, .period_ms = 1000});
}

static void a_name_with_a_concurrency_offers_nothing(void **state) {
  offers_nothing_with(state, (trilha_limits){.concurrency = 8});
}

static void a_shutdown_waits_for_the_commit_and_gives_its_lane_back(void **state) {
  handlers *h = started(state);
  save s = begin(h, "1");
  assert_true(leases(h, &s));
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
  run(*state, "DROP FUNCTION {p}outbox_lease_report");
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

/* --- a handler that settles its own lane ------------------------------------------------------------------------- */

static save deliver_saved(handlers *h, const char *key) {
  const save s = commit_leased(h, key);
  hand_over_at_once(h, &s, TRILHA_RESERVATION_COMMITTED);
  (void)handlers_next(h);
  return s;
}

/* As the last statement of the oldest open call. */
static bool settles(const handlers *h) {
  char sql[256];
  (void)snprintf(sql, sizeof sql, "SELECT {p}outbox_settle_saved('%s')::int",
                 trilha_sending_saved_lease(h->calls[h->ended]).data);
  return trilha_producer_count(&h->producer, sql) == 1;
}

static void end_settled(handlers *h, trilha_status status) {
  const int64_t sent = h->relay->sent;
  trilha_sending_set_settled(h->calls[h->ended], true);
  handlers_end(h, status);
  WAIT_UNTIL(h->relay->sent > sent);
}

static int64_t deliveries(const handlers *h) {
  return trilha_producer_count(&h->producer, "SELECT count(*) FROM {p}outbox_delivered");
}

static void a_lane_that_its_handler_has_settled_needs_no_statement_of_the_relay(void **state) {
  handlers *h = started(state);
  for (int saves = 1; saves <= 4 * TRILHA_RELAY_RESERVATIONS; saves++) {
    if (saves == TRILHA_RELAY_RESERVATIONS) run(h, "UPDATE {p}outbox_state SET lane_keys = true");
    (void)deliver_saved(h, "1");
    assert_true(settles(h));
    assert_false(settles(h));
    end_settled(h, saves % 2 == 0 ? TRILHA_OK : TRILHA_IO);
    assert_int_equal(handlers_lanes(h, "true"), 0);
    assert_int_equal(deliveries(h), saves);
  }
  assert_int_equal(h->claimed_lanes + h->settlements + h->relay->leases_lost + h->relay->failed, 0);
  const save claimed = {.message = trilha_producer_say(&h->producer, "acme", "1")};
  (void)handlers_next(h);
  assert_null(trilha_sending_saved_lease(h->calls[h->ended]).data);
  expect_delivery(h, &claimed);
}

static void a_settlement_rolls_back_with_its_handler(void **state) {
  handlers *h = started(state);
  const save s = deliver_saved(h, "1");
  run(h, "BEGIN");
  assert_true(settles(h));
  run(h, "ROLLBACK");
  assert_int_equal(deliveries(h), 0);
  expect_delivery(h, &s);
  assert_int_equal(h->relay->leases_lost, 0);
}

static void a_handler_leaves_a_lane_with_more_messages_to_the_relay(void **state) {
  handlers *h = started(state);
  const save first = deliver_saved(h, "1"), second = {.message = trilha_producer_say(&h->producer, "acme", "1")};
  assert_false(settles(h));
  expect_call(h, &first, 1);
  expect_delivery(h, &second);
}

static void a_handler_waits_for_no_producer_and_no_operator(void **state) {
  static const char *const holders[] = {"BEGIN; SELECT FROM {p}outbox_aggregate FOR UPDATE",
                                        "BEGIN; SELECT FROM {p}outbox_lane FOR SHARE"};
  handlers *h = started(state);
  run(h, "SET statement_timeout = '30s'");
  for (int i = 0; i < 2; i++) {
    const save s = deliver_saved(h, "1");
    trilha_producer other = trilha_producer_open(h->fixture, false);
    trilha_producer_run(&other, holders[i]);
    assert_false(settles(h));
    trilha_producer_close(&other);
    expect_delivery(h, &s);
  }
}

static void a_handler_with_a_snapshot_or_a_changed_lease_settles_nothing(void **state) {
  static const char *const changes[] = {"BEGIN ISOLATION LEVEL REPEATABLE READ",
                                        "BEGIN; UPDATE {p}outbox_lane SET lease_token = lease_token + 1",
                                        "BEGIN; UPDATE {p}outbox_lane SET due_at = due_at + interval '1 s'"};
  handlers *h = started(state);
  (void)deliver_saved(h, "1");
  for (int i = 0; i < 3; i++) {
    run(h, changes[i]);
    assert_false(settles(h));
    run(h, "ROLLBACK");
  }
  assert_true(settles(h));
  end_settled(h, TRILHA_OK);
  assert_int_equal(deliveries(h), 1);
}

/* --- claims around a lone lane ----------------------------------------------------------------------------------- */

/* The worker takes a reserved lane in a later turn than all that it was woken for before. */
static void a_lone_lane_takes_one_claim_and_a_parked_one_causes_none(void **state) {
  handlers *h = *state;
  h->options.scan_ms = 3600000;
  handlers_start(h);
  const save first = deliver_saved(h, "first");
  expect_delivery(h, &first);
  h->claims = 0;
  const save claimed = {.message = trilha_producer_say(&h->producer, "acme", "claimed")};
  trilha_relay_ring(h->relay);
  expect_delivery(h, &claimed);
  const save last = deliver_saved(h, "last");
  assert_int_equal(h->claims, 1);

  const save successor = {.message = trilha_producer_say(&h->producer, "acme", "last")};
  expect_call(h, &last, 1);
  expect_delivery(h, &successor); /* without a wake-up, and before any poll */
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      HANDLERS_TEST(from_the_commit_to_the_handler_the_relay_neither_reads_nor_writes),
      HANDLERS_TEST(a_lone_lane_takes_one_claim_and_a_parked_one_causes_none),
      HANDLERS_TEST(a_report_gives_the_envelope_that_a_claim_gives),
      HANDLERS_TEST(without_a_copy_the_relay_reads_the_number_under_which_the_predecessor_was_sent),
      HANDLERS_TEST(a_large_payload_needs_no_read_either),
      HANDLERS_TEST(a_report_that_is_damaged_is_read_again),
      HANDLERS_TEST(a_lease_on_another_server_sends_nothing),
      HANDLERS_TEST(a_busy_lane_is_not_leased_again_and_keeps_its_order),
      HANDLERS_TEST(no_lane_is_leased_during_a_pause_that_the_relay_has_not_noticed),
      HANDLERS_TEST(after_a_pause_during_a_slow_commit_only_a_claim_delivers),
      HANDLERS_TEST(each_destination_has_its_own_lease_and_pause),
      HANDLERS_TEST(a_type_that_another_dispatcher_holds_is_not_sent),
      HANDLERS_TEST(nor_is_one_that_is_saved_during_an_import),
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
      HANDLERS_TEST(a_name_with_a_rate_limit_offers_nothing),
      HANDLERS_TEST(a_name_with_a_concurrency_offers_nothing),
      HANDLERS_TEST(a_shutdown_waits_for_the_commit_and_gives_its_lane_back),
      HANDLERS_TEST(a_slow_worker_that_stops_leaves_no_lease_behind),
      HANDLERS_TEST(a_save_that_was_slow_before_the_shutdown_is_not_left_behind),
      HANDLERS_TEST(a_relay_that_cannot_read_a_lease_warns_and_leaves_no_more_behind),
      HANDLERS_TEST(a_save_that_outlasts_the_shutdown_leases_nothing),
      HANDLERS_TEST(a_lease_that_nobody_takes_up_expires_like_any_other),
      HANDLERS_TEST(a_lease_that_expired_before_its_hand_over_is_not_used),
      HANDLERS_TEST(a_lane_that_its_handler_has_settled_needs_no_statement_of_the_relay),
      HANDLERS_TEST(a_settlement_rolls_back_with_its_handler),
      HANDLERS_TEST(a_handler_leaves_a_lane_with_more_messages_to_the_relay),
      HANDLERS_TEST(a_handler_waits_for_no_producer_and_no_operator),
      HANDLERS_TEST(a_handler_with_a_snapshot_or_a_changed_lease_settles_nothing),
  };
  return cmocka_run_group_tests_name("relay reservations", tests, NULL, NULL);
}
