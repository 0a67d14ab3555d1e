/* relay: a handler's own retries, time limit, concurrency and rate. Periods last an hour, and pass by ageing rows. */
#include "base/error.h"
#include "relay/handlers.h"
#include "relay/sending.h"
#include "trilha/purge.h"

enum { HOUR_MS = 3600000 };

#define HANDLER(handler_name, ...)                                             \
  {                                                                            \
    .name = {handler_name, sizeof handler_name - 1}, .limits = { __VA_ARGS__ } \
  }
#define LIMITS_OF(array) ((trilha_relay_limits){.handlers = (array), .count = sizeof(array) / sizeof(array)[0]})

static const trilha_text FORMER[] = {{"everything", sizeof "everything" - 1}};

static trilha_status make(const handlers *h, destination *to, trilha_relay_limits limits, trilha_relay **ret,
                          trilha_error *err) {
  const trilha_transport transports[] = {
      {TRILHA_TEXT("second"), receive, to, .at_once = 1, .guarantee = TRILHA_GUARANTEE_DURABLE},
      {TRILHA_TEXT("everything"), receive, to, .at_once = 1, .guarantee = TRILHA_GUARANTEE_DURABLE}};
  const trilha_relay_options options = {
      .outbox = trilha_producer_options(h->fixture), .transports = transports, .transport_count = 2, .once = true};
  assert_int_equal(trilha_relay_new(&options, ret, NULL), TRILHA_OK);
  return trilha_relay_set_limits(*ret, &limits, err);
}

/* A new process, which sends all that it may and ends. */
static int64_t run_once(const handlers *h, destination *to, trilha_relay_limits limits) {
  trilha_relay *relay = NULL;
  trilha_relay_counts counts = {0};
  CHECKED(make(h, to, limits, &relay, error));
  CHECKED(trilha_relay_run(relay, error));
  trilha_relay_counted(relay, &counts);
  trilha_relay_free(relay);
  return counts.sent;
}

static destination received = DESTINATION;

/* The type "other" goes to `second`, and "nota.emitida" to `everything`. */
static int setup(void **state) {
  const int failed = handlers_setup(state);
  const handlers *h = *state;
  trilha_outbox *outbox = trilha_producer_outbox(h->fixture);
  CHECKED(trilha_outbox_route_add(outbox, TRILHA_TEXT("nota.emitida"), TRILHA_TEXT("everything"), error));
  CHECKED(trilha_outbox_route_add(outbox, TRILHA_TEXT("other"), TRILHA_TEXT("second"), error));
  CHECKED(trilha_outbox_route_remove(outbox, TRILHA_TEXT("*"), TRILHA_TEXT("everything"), error));
  trilha_outbox_close(outbox);
  received.count = 0;
  received.fail_key = NULL;
  return failed;
}

/* Each in a lane of its own. */
static void enqueue(const handlers *h, const char *type, const char *tenant, int count) {
  trilha_producer_run(&h->producer, "BEGIN");
  for (int i = 0; i < count; i++) {
    char key[32];
    trilha_enqueued enqueued;
    (void)snprintf(key, sizeof key, "%s %d", type, i);
    trilha_message message = trilha_producer_message(tenant, key);
    message.message_type = trilha_text_of(type);
    CHECKED(trilha_producer_enqueue(&h->producer, &message, &enqueued, error));
  }
  trilha_producer_run(&h->producer, "COMMIT");
}

static void age(const handlers *h, const char *table, const char *column, int minutes) {
  char sql[256];
  (void)snprintf(sql, sizeof sql,
                 h->producer.pg != NULL ? "UPDATE {p}%s SET %s%s = %s%s - %d * interval '1 min'"
                                        : "UPDATE {p}%s SET %s%s = %s%s - %d * 60000000",
                 table, column,
                 h->producer.pg == NULL                 ? "_us"
                 : strcmp(column, "failing_since") == 0 ? ""
                                                        : "_at",
                 column,
                 h->producer.pg == NULL                 ? "_us"
                 : strcmp(column, "failing_since") == 0 ? ""
                                                        : "_at",
                 minutes);
  trilha_producer_run(&h->producer, sql);
}

/* In one statement, because the slots' keys must stay apart. */
static void pass_minutes(const handlers *h, int minutes) {
  char sql[256];
  (void)snprintf(sql, sizeof sql,
                 h->producer.pg != NULL ? "UPDATE {p}outbox_rate SET claimed_at = claimed_at - %d * interval '1 min', "
                                          "expires_at = expires_at - %d * interval '60000001 us'"
                                        : "UPDATE {p}outbox_rate SET claimed_us = claimed_us - %d * 60000000, "
                                          "expires_us = expires_us - %d * 60000001",
                 minutes, minutes);
  trilha_producer_run(&h->producer, sql);
}

static size_t received_of(const char *tenant) {
  size_t count = 0;
  for (size_t i = 0; i < received.count; i++) count += strcmp(received.items[i].tenant, tenant) == 0;
  return count;
}

/* Ends the calls as they come, until there have been so many. */
static void accept_calls(handlers *h, int total, size_t *of_acme) {
  while (h->ended < total) {
    *of_acme += trilha_text_is(handlers_next(h)->tenant_id, "acme");
    handlers_end(h, TRILHA_OK);
  }
}

/* --- rate --------------------------------------------------------------------------------------------------------- */

static void a_rate_holds_in_every_span_of_its_period_and_waiting_costs_nothing(void **state) {
  const handlers *h = *state;
  const trilha_limited_handler email[] = {HANDLER("everything", .rate = 5, .period_ms = HOUR_MS)};
  enqueue(h, "nota.emitida", "acme", 2);
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 2);
  pass_minutes(h, 40);
  enqueue(h, "nota.emitida", "acme", 20);
  enqueue(h, "other", "acme", 30);
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 3 + 30);
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 0);
  pass_minutes(h, 21);
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 2);
  pass_minutes(h, 41);
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 3);
  assert_int_equal(handlers_lanes(h, "state = 'R' AND attempts = 0 AND error_code IS NULL"), 12);
  assert_int_equal(handlers_lanes(h, "true"), 12);
  assert_int_equal(trilha_producer_count(&h->producer, "SELECT count(*) FROM {p}outbox_tenant_breaker"), 0);
  pass_minutes(h, 200);
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 5);
  assert_int_equal(trilha_producer_count(&h->producer, "SELECT sum(messages) FROM {p}outbox_rate"), 5);
}

static void a_rate_counts_the_messages_of_one_lane_and_keeps_their_order(void **state) {
  const handlers *h = *state;
  const trilha_limited_handler email[] = {HANDLER("everything", .rate = 3, .period_ms = HOUR_MS)};
  for (int i = 0; i < 6; i++) trilha_producer_say(&h->producer, "acme", "one");
  for (int period = 0; period < 2; period++, pass_minutes(h, 61))
    assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 3);
  for (size_t i = 0; i < 6; i++) assert_int_equal(received.items[i].sequence, i + 1);
  assert_int_equal(handlers_lanes(h, "true"), 0);
}

static void relays_that_claim_at_once_share_one_rate(void **state) {
  enum { RELAYS = 3 };
  const handlers *h = *state;
  const trilha_limited_handler email[] = {HANDLER("everything", .rate = 40, .period_ms = HOUR_MS)};
  trilha_relay *relays[RELAYS];
  pthread_t threads[RELAYS];
  enqueue(h, "nota.emitida", "acme", 50);
  enqueue(h, "nota.emitida", "beta", 50);
  for (int i = 0; i < RELAYS; i++) CHECKED(make(h, &received, LIMITS_OF(email), &relays[i], error));
  for (int i = 0; i < RELAYS; i++) assert_int_equal(pthread_create(&threads[i], NULL, run_relay, relays[i]), 0);
  for (int i = 0; i < RELAYS; i++) pthread_join(threads[i], NULL);
  for (int i = 0; i < RELAYS; i++) trilha_relay_free(relays[i]);
  assert_int_equal(received.count, 40);
}

static void each_tenant_can_have_a_rate_of_its_own(void **state) {
  const handlers *h = *state;
  const trilha_limited_handler email[] = {HANDLER("everything", .rate = 3, .period_ms = HOUR_MS, .per_tenant = true)};
  enqueue(h, "nota.emitida", "acme", 10);
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 3);
  enqueue(h, "nota.emitida", "beta", 10);
  enqueue(h, "nota.emitida", "gama", 1);
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 4);
  pass_minutes(h, 61);
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 6);
  assert_true(received_of("acme") == 6 && received_of("beta") == 6);
}

static void tenants_share_a_rate_evenly(void **state) {
  handlers *h = *state;
  const trilha_limited_handler email[] = {HANDLER("everything", .rate = 4, .period_ms = HOUR_MS)};
  size_t of_acme = 0;
  enqueue(h, "nota.emitida", "acme", 30);
  enqueue(h, "nota.emitida", "beta", 30);
  enqueue(h, "nota.emitida", "gama", 30);
  h->limits = LIMITS_OF(email);
  handlers_start(h);
  for (int period = 1; period <= 3; period++) {
    if (period > 1) pass_minutes(h, 61);
    accept_calls(h, 4 * period, &of_acme);
  }
  assert_int_equal(of_acme, 4);
}

static void each_build_obeys_its_own_rate(void **state) {
  const handlers *h = *state;
  const trilha_limited_handler slow[] = {HANDLER("everything", .rate = 2, .period_ms = HOUR_MS)};
  const trilha_limited_handler quick[] = {HANDLER("everything", .rate = 5, .period_ms = HOUR_MS / 6)};
  enqueue(h, "nota.emitida", "acme", 20);
  assert_int_equal(run_once(h, &received, LIMITS_OF(slow)), 2);
  pass_minutes(h, 11);
  assert_int_equal(run_once(h, &received, LIMITS_OF(slow)), 0);
  assert_int_equal(run_once(h, &received, LIMITS_OF(quick)), 5);
  assert_int_equal(run_once(h, &received, (trilha_relay_limits){0}), 13);
  assert_int_equal(trilha_producer_count(&h->producer, "SELECT sum(messages) FROM {p}outbox_rate"), 7);
}

static void suspects_and_throttled_tenants_count_towards_the_rate(void **state) {
  const handlers *h = *state;
  const trilha_limited_handler email[] = {HANDLER("everything", .rate = 6, .period_ms = HOUR_MS)};
  enqueue(h, "nota.emitida", "acme", 1);
  trilha_producer_run(&h->producer, "UPDATE {p}outbox_lane SET attempts = 2, expired_leases = 2");
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 1);
  enqueue(h, "nota.emitida", "beta", 10);
  trilha_producer_run(
      &h->producer,
      h->producer.pg != NULL
          ? "INSERT INTO {p}outbox_tenant_breaker (destination, tenant_id, changed_at, state, failures, lanes, "
            "throttled_until, served_at) VALUES (0, 'beta', now(), 'passing', 0, 0, now() + interval '1 day', now())"
          : "INSERT INTO {p}outbox_tenant_breaker (destination, tenant_id, changed_us, state, failures, lanes, "
            "throttled_until_us, served_us) VALUES (0, 'beta', 1, 'passing', 0, 0, 9000000000000000, 1)");
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 3); /* half of the rate */
  enqueue(h, "nota.emitida", "gama", 10);
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 2);
}

static void a_suspect_gets_the_room_of_a_small_rate_before_a_backlog(void **state) {
  const handlers *h = *state;
  const trilha_limited_handler email[] = {HANDLER("everything", .rate = 1, .period_ms = HOUR_MS)};
  trilha_producer_say(&h->producer, "acme", "crashes");
  trilha_producer_run(&h->producer, "UPDATE {p}outbox_lane SET attempts = 2, expired_leases = 2");
  age(h, "outbox_lane", "due", 1);
  enqueue(h, "nota.emitida", "acme", 5);
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 1);
  assert_int_equal(handlers_lanes(h, "attempts = 2"), 0);
}

static void a_suspect_that_waits_for_its_tenants_rate_holds_up_no_other_suspect(void **state) {
  const handlers *h = *state;
  const trilha_limited_handler email[] = {HANDLER("everything", .rate = 1, .period_ms = HOUR_MS, .per_tenant = true)};
  enqueue(h, "nota.emitida", "beta", 2);
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 1);
  age(h, "outbox_lane", "due", 1);
  enqueue(h, "nota.emitida", "acme", 1);
  trilha_producer_run(&h->producer, "UPDATE {p}outbox_lane SET attempts = 2, expired_leases = 2");
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 1);
  assert_true(received_of("acme") == 1 && received_of("beta") == 1);
}

static void a_call_that_is_refused_for_its_isolation_level_counts(void **state) {
  handlers *h = *state;
  const trilha_limited_handler email[] = {HANDLER("everything", .rate = 1, .period_ms = HOUR_MS)};
  enqueue(h, "nota.emitida", "acme", 2);
  h->limits = LIMITS_OF(email);
  handlers_start(h);
  (void)handlers_next(h);
  trilha_sending_set_refused(h->calls[0]);
  handlers_end(h, TRILHA_IO);
  WAIT_UNTIL(h->settled_lanes == 1);
  handlers_stop(h);
  assert_int_equal(h->begun, 1);
  assert_int_equal(run_once(h, &received, LIMITS_OF(email)), 0);
}

static void a_message_without_a_handler_uses_up_no_rate(void **state) {
  handlers *h = *state;
  const trilha_limited_handler email[] = {HANDLER("everything", .rate = 1, .period_ms = HOUR_MS)};
  trilha_producer_say(&h->producer, "acme", "unhandled");
  h->limits = LIMITS_OF(email);
  handlers_start(h);
  (void)handlers_next(h);
  trilha_sending_set_unhandled(h->calls[0]);
  handlers_end(h, TRILHA_IO);
  WAIT_UNTIL(h->begun == 2); /* its next offer */
  handlers_end(h, TRILHA_OK);
  WAIT_UNTIL(handlers_lanes(h, "true") == 0);
  assert_int_equal(trilha_producer_count(&h->producer, "SELECT sum(messages) FROM {p}outbox_rate"), 1);
}

static void a_rate_hands_out_no_more_while_its_messages_wait_for_a_handler(void **state) {
  handlers *h = *state;
  const trilha_limited_handler email[] = {HANDLER("everything", .rate = 1, .period_ms = HOUR_MS)};
  enqueue(h, "nota.emitida", "acme", 3);
  h->limits = LIMITS_OF(email);
  handlers_start(h);
  WAIT_UNTIL(h->begun == 1);
  pass_minutes(h, 61);
  enqueue(h, "other", "acme", 1);
  const int looks = h->looks;
  WAIT_UNTIL(h->begun >= 2 && h->looks > looks + 30);
  assert_int_equal(h->begun, 2);
  trilha_sending_set_queued(h->calls[0], false);
  WAIT_UNTIL(h->begun == 3);
}

/* An idle tenant's full look is due soon, and no claim without room takes it. */
static void a_worker_that_waits_for_a_rate_pauses_between_its_claims(void **state) {
  enum { LOOKS = 60 };
  handlers *h = *state;
  const trilha_limited_handler email[] = {HANDLER("everything", .rate = 8, .period_ms = HOUR_MS)};
  size_t of_acme = 0;
  enqueue(h, "nota.emitida", "idle", 1);
  enqueue(h, "nota.emitida", "acme", 50);
  h->limits = LIMITS_OF(email);
  handlers_start(h);
  accept_calls(h, 8, &of_acme);
  WAIT_UNTIL(handlers_lanes(h, "true") == 43);
  trilha_clock_sleep_ms(200); /* longer than a full look may wait */
  const int looks = h->looks;
  const trilha_deadline soonest = trilha_deadline_in_ms(INT64_C(3) * LOOKS);
  WAIT_UNTIL(h->looks > looks + LOOKS);
  assert_true(trilha_deadline_passed(soonest));
}

static trilha_status keep_limits(void *user, const trilha_destination_limits *row) {
  assert_true(trilha_text_is(row->destination, "everything"));
  *(trilha_destination_limits *)user = *row;
  return TRILHA_OK;
}

static trilha_destination_limits shown(trilha_outbox *outbox) {
  trilha_destination_limits row = {0};
  CHECKED(trilha_inspect_limits(outbox, keep_limits, &row, error));
  return row;
}

static void operators_see_the_limits_and_the_wait_and_a_reset_ends_it(void **state) {
  handlers *h = *state;
  const trilha_limited_handler email[] = {
      HANDLER("everything", .rate = 2, .period_ms = HOUR_MS, .concurrency = 7, .attempts_max = 3),
      HANDLER("second", 0)};
  trilha_outbox *outbox = trilha_producer_outbox(h->fixture);
  size_t of_acme = 0;
  enqueue(h, "nota.emitida", "acme", 2);
  h->limits = LIMITS_OF(email);
  handlers_start(h);
  accept_calls(h, 2, &of_acme);
  WAIT_UNTIL(handlers_lanes(h, "true") == 0);
  const trilha_destination_limits row = shown(outbox);
  assert_true(row.limits.rate == 2 && row.limits.period_ms == HOUR_MS && row.limits.concurrency == 7);
  assert_true(row.limits.attempts_max == 3 && row.limits.timeout_ms == 0 && !row.is_waiting);
  enqueue(h, "nota.emitida", "acme", 1);
  assert_true(shown(outbox).is_waiting);
  handlers_stop(h);
  CHECKED(trilha_outbox_reset(outbox, TRILHA_TEXT("delete all messages"), error));
  assert_int_equal(trilha_producer_count(&h->producer, "SELECT count(*) FROM {p}outbox_rate"), 0);
  trilha_outbox_close(outbox);
}

/* --- concurrency -------------------------------------------------------------------------------------------------- */

static void a_concurrency_counts_other_relays_and_a_killed_one_until_its_leases_end(void **state) {
  handlers *h = *state;
  const trilha_limited_handler report[] = {HANDLER("everything", .concurrency = 2)};
  enqueue(h, "nota.emitida", "acme", 6);
  h->limits = LIMITS_OF(report);
  handlers_start(h);
  WAIT_UNTIL(h->begun == 2);
  enqueue(h, "other", "acme", 1);
  WAIT_UNTIL(h->begun == 3);
  assert_int_equal(run_once(h, &received, LIMITS_OF(report)), 0);
  handlers_stop(h);
  assert_int_equal(h->begun, 3);
  trilha_producer_run(&h->producer,
                      "UPDATE {p}outbox_lane SET state = 'L', lease_owner = 'killed', lease_token = 1 "
                      "WHERE aggregate_id IN (SELECT aggregate_id FROM {p}outbox_lane LIMIT 2)");
  age(h, "outbox_lane", "due", -10);
  trilha_producer_say(&h->producer, "beta", "due");
  assert_int_equal(run_once(h, &received, LIMITS_OF(report)), 0);
  age(h, "outbox_lane", "due", 11);
  assert_int_equal(run_once(h, &received, LIMITS_OF(report)), 5);
}

static void tenants_take_turns_at_a_serial_name(void **state) {
  handlers *h = *state;
  const trilha_limited_handler report[] = {HANDLER("everything", .concurrency = 1)};
  size_t of_acme = 0;
  enqueue(h, "nota.emitida", "acme", 20);
  enqueue(h, "nota.emitida", "beta", 20);
  h->limits = LIMITS_OF(report);
  handlers_start(h);
  accept_calls(h, 10, &of_acme);
  assert_int_equal(of_acme, 5);
}

/* --- a rename ----------------------------------------------------------------------------------------------------- */

static void a_renamed_handler_has_one_rate_at_both_destinations_which_take_turns(void **state) {
  const handlers *h = *state;
  const trilha_limited_handler before[] = {HANDLER("everything", .rate = 6, .period_ms = HOUR_MS)};
  const trilha_limited_handler after[] = {
      {TRILHA_TEXT("second"), .runs_at = FORMER, .runs_at_count = 1, .limits = before->limits}};
  enqueue(h, "nota.emitida", "acme", 2);
  assert_int_equal(run_once(h, &received, LIMITS_OF(before)), 2);
  enqueue(h, "nota.emitida", "acme", 10);
  enqueue(h, "other", "beta", 10);
  assert_int_equal(run_once(h, &received, LIMITS_OF(after)), 4);
  assert_in_range(received_of("beta"), 1, 3);
}

static void a_renamed_serial_handler_stays_serial(void **state) {
  handlers *h = *state;
  const trilha_limited_handler before[] = {HANDLER("everything", .concurrency = 1)};
  const trilha_limited_handler after[] = {
      {TRILHA_TEXT("second"), .runs_at = FORMER, .runs_at_count = 1, .limits = before->limits}};
  enqueue(h, "nota.emitida", "acme", 2);
  h->limits = LIMITS_OF(after);
  handlers_start(h);
  (void)handlers_next(h);
  enqueue(h, "other", "beta", 2);
  assert_int_equal(run_once(h, &received, LIMITS_OF(after)), 0);
  handlers_stop(h);
  assert_int_equal(h->begun, 1);
  assert_int_equal(run_once(h, &received, LIMITS_OF(after)), 3);
}

static void a_name_that_stays_is_not_limited_by_a_handler_that_leaves_it(void **state) {
  const handlers *h = *state;
  const trilha_limited_handler split[] = {
      {TRILHA_TEXT("second"), .runs_at = FORMER, .runs_at_count = 1, .limits = {.rate = 1, .period_ms = HOUR_MS}},
      HANDLER("everything", 0)};
  enqueue(h, "nota.emitida", "acme", 10);
  enqueue(h, "other", "beta", 10);
  assert_int_equal(run_once(h, &received, LIMITS_OF(split)), 11);
}

static void a_name_that_is_split_takes_the_limits_of_neither_part(void **state) {
  const handlers *h = *state;
  const trilha_limited_handler split[] = {
      {TRILHA_TEXT("second"), .runs_at = FORMER, .runs_at_count = 1, .limits = {.rate = 1, .period_ms = HOUR_MS}},
      {TRILHA_TEXT("third"), .runs_at = FORMER, .runs_at_count = 1}};
  enqueue(h, "nota.emitida", "acme", 10);
  enqueue(h, "other", "beta", 10);
  assert_int_equal(run_once(h, &received, LIMITS_OF(split)), 11);
}

/* --- time limits and retries -------------------------------------------------------------------------------------- */

static void a_lease_follows_the_longest_time_limit_of_its_own_name(void **state) {
  handlers *h = *state;
  const trilha_limited_handler all[] = {HANDLER("everything", .timeout_ms = 600000),
                                        HANDLER("everything", .timeout_ms = 2000), HANDLER("second", 0)};
  h->options.margin_ms = h->options.lease_ms = 0;
  h->limits = LIMITS_OF(all);
  enqueue(h, "nota.emitida", "acme", 1);
  enqueue(h, "other", "acme", 1);
  handlers_start(h);
  WAIT_UNTIL(h->begun == 2);
  for (int i = 0; i < 2; i++) {
    const trilha_sending *lane = h->calls[i];
    const bool is_slow = trilha_text_is(lane->envelope.destination, "everything");
    const int64_t left_s = (lane->lease->until_us - trilha_clock_wall_us()) / 1000000;
    assert_int_equal(lane->envelope.timeout_ms, is_slow ? 600000 : 10000);
    assert_true(is_slow ? left_s > 560 && left_s <= 620 : left_s <= 30);
  }
}

static void fail_once_more(const handlers *h, trilha_relay_limits limits, int minutes_later) {
  received.fail_key = "shared";
  received.fail_times = 1000;
  received.fail_with = TRILHA_IO;
  age(h, "outbox_lane", "failing_since", minutes_later);
  trilha_producer_run(&h->producer, h->producer.pg != NULL
                                        ? "UPDATE {p}outbox_lane SET due_at = now() WHERE state = 'R'"
                                        : "UPDATE {p}outbox_lane SET due_us = 1 WHERE state = 'R'");
  assert_int_equal(run_once(h, &received, limits), 0);
}

static void each_name_has_its_own_attempts_or_time(void **state) {
  const handlers *h = *state;
  const trilha_limited_handler all[] = {
      HANDLER("everything", .attempts_max = 2, .backoff_ms = HOUR_MS, .backoff_max_ms = HOUR_MS),
      HANDLER("second", .retry_ms = HOUR_MS, .backoff_ms = HOUR_MS, .backoff_max_ms = HOUR_MS)};
  trilha_outbox *outbox = trilha_producer_outbox(h->fixture);
  CHECKED(trilha_outbox_route_add(outbox, TRILHA_TEXT("nota.emitida"), TRILHA_TEXT("second"), error));
  trilha_outbox_close(outbox);
  trilha_producer_say(&h->producer, "acme", "shared");
  fail_once_more(h, LIMITS_OF(all), 0);
  assert_int_equal(handlers_lanes(h, "state = 'R' AND attempts = 1"), 2);
  fail_once_more(h, LIMITS_OF(all), 30);
  assert_int_equal(handlers_lanes(h, "state = 'X' AND destination = 0"), 1);
  fail_once_more(h, LIMITS_OF(all), 20);
  assert_int_equal(handlers_lanes(h, "state = 'R' AND attempts = 3"), 1);
  fail_once_more(h, LIMITS_OF(all), 11);
  assert_int_equal(handlers_lanes(h, "state = 'X'"), 2);
}

static void expect_refusal(const handlers *h, trilha_relay_limits limits, const char *words) {
  trilha_relay *relay = NULL;
  trilha_error error = {0};
  assert_int_equal(make(h, &received, limits, &relay, &error), TRILHA_USAGE);
  trilha_relay_free(relay);
  if (strstr(error.text, words) == NULL || strstr(error.text, "handler 'second'") == NULL) fail_msg("%s", error.text);
}

static void invalid_and_conflicting_values_name_the_handler(void **state) {
  static const struct {
    trilha_limits first, second;
    const char *words;
  } cases[] = {{{.concurrency = -1}, {0}, "(Mail.send) has an invalid concurrency"},
               {{.rate = 10}, {0}, "incomplete rate limit"},
               {{.concurrency = 1}, {.concurrency = 2}, "(Mail.resend) differ in their concurrency"},
               {{.rate = 1, .period_ms = 1}, {.rate = 1, .period_ms = 1, .per_tenant = true}, "rate limit's scope"},
               {{.retry_ms = 1000}, {.attempts_max = 2}, "keep one"},
               {{.backoff_max_ms = 10}, {0}, "below its initial backoff"},
               {{0}, {.timeout_ms = 600000}, "(Mail.resend) plus the margin"},
               {{.retry_ms = 48 * INT64_C(3600000)}, {0}, "inbox retention"},
               {{.attempts_max = 1000}, {0}, "inbox retention"}};
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
    const trilha_limited_handler both[] = {
        {TRILHA_TEXT("second"), TRILHA_TEXT("Mail.send"), .limits = cases[i].first},
        {TRILHA_TEXT("second"), TRILHA_TEXT("Mail.resend"), .limits = cases[i].second}};
    expect_refusal(*state, (trilha_relay_limits){both, 2, true, 36 * INT64_C(3600000), 0}, cases[i].words);
  }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, handlers_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_rate_holds_in_every_span_of_its_period_and_waiting_costs_nothing),
      TEST(a_rate_counts_the_messages_of_one_lane_and_keeps_their_order),
      TEST(relays_that_claim_at_once_share_one_rate),
      TEST(each_tenant_can_have_a_rate_of_its_own),
      TEST(tenants_share_a_rate_evenly),
      TEST(each_build_obeys_its_own_rate),
      TEST(suspects_and_throttled_tenants_count_towards_the_rate),
      TEST(a_suspect_gets_the_room_of_a_small_rate_before_a_backlog),
      TEST(a_suspect_that_waits_for_its_tenants_rate_holds_up_no_other_suspect),
      TEST(a_call_that_is_refused_for_its_isolation_level_counts),
      TEST(a_message_without_a_handler_uses_up_no_rate),
      TEST(a_rate_hands_out_no_more_while_its_messages_wait_for_a_handler),
      TEST(a_worker_that_waits_for_a_rate_pauses_between_its_claims),
      TEST(operators_see_the_limits_and_the_wait_and_a_reset_ends_it),
      TEST(a_concurrency_counts_other_relays_and_a_killed_one_until_its_leases_end),
      TEST(tenants_take_turns_at_a_serial_name),
      TEST(a_renamed_handler_has_one_rate_at_both_destinations_which_take_turns),
      TEST(a_renamed_serial_handler_stays_serial),
      TEST(a_name_that_stays_is_not_limited_by_a_handler_that_leaves_it),
      TEST(a_name_that_is_split_takes_the_limits_of_neither_part),
      TEST(a_lease_follows_the_longest_time_limit_of_its_own_name),
      TEST(each_name_has_its_own_attempts_or_time),
      TEST(invalid_and_conflicting_values_name_the_handler),
  };
  return cmocka_run_group_tests_name("a handler's limits", tests, NULL, NULL);
}
