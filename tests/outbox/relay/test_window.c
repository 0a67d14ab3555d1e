/* relay: how many lanes a worker takes that is told no number, and what a settlement finds where rows have moved. */
#include "relay/destination.h"
#include "relay/relay_internal.h"

/* --- the rule, without a store ----------------------------------------------------------------------------------- */

typedef struct paced {
  trilha_relay relay;
  trilha_relay_worker worker;
  trilha_relay_round round;
  trilha_relay_rules rules;
} paced;

static void begin(paced *p, unsigned lanes, unsigned quota) {
  *p = (paced){.relay = {.options = {.lanes = lanes > 0 ? lanes : TRILHA_RELAY_LANES_MAX,
                                     .tenant_quota = quota > 0 ? quota : TRILHA_RELAY_TENANT_LANES},
                         .lanes_grow = lanes == 0,
                         .quota_grows = quota == 0}};
  p->worker.relay = &p->relay;
  p->round.worker = &p->worker;
  p->round.rules = &p->rules;
  trilha_relay_window_init(&p->round);
}

enum { OLD_MS = 60000 };

static trilha_relay_group claim(paced *p, trilha_relay_group group, int64_t took_ms) {
  group.begun_ns = trilha_clock_monotonic_ns() - took_ms * 1000000;
  trilha_relay_window_note_claim(&p->round, &group);
  p->round.open += group.count;
  return group;
}

static size_t finish(paced *p, trilha_relay_group group, int64_t took_ms) {
  for (size_t i = 0; i < group.count; i++) trilha_relay_window_note_close(&p->round, &group);
  p->round.open -= group.count;
  group.begun_ns = trilha_clock_monotonic_ns() - took_ms * 1000000;
  trilha_relay_window_judge(&p->round, &group);
  return p->round.window;
}

/* A claim of `lanes` of a backlog that took so long until the last was settled. */
static size_t settle(paced *p, size_t lanes, int64_t took_ms, bool fresh, size_t bytes) {
  const trilha_relay_group group = {.count = lanes, .oldest_ms = OLD_MS, .fresh = fresh, .bytes = bytes};
  return finish(p, claim(p, group, 0), took_ms);
}

static trilha_relay_group claim_fresh(paced *p, size_t lanes) {
  return claim(p, (trilha_relay_group){.count = lanes, .fresh = true}, 0);
}

static void it_grows_while_a_backlog_is_settled_at_once(void **state) {
  (void)state;
  paced p;
  begin(&p, 0, 0);
  assert_int_equal(p.round.window, TRILHA_RELAY_LANES_FIRST);
  assert_int_equal(trilha_relay_quota(&p.round), TRILHA_RELAY_TENANT_LANES);
  assert_int_equal(settle(&p, 16, 0, false, 1000), 32);
  assert_int_equal(settle(&p, 16, 0, false, 1000), 64); /* one tenant gives half */
  assert_int_equal(trilha_relay_quota(&p.round), 32);
  assert_int_equal(settle(&p, 20, 0, false, 1000), 64); /* no more is due */
  assert_int_equal(settle(&p, 64, 0, false, 1000), 128);
  assert_int_equal(settle(&p, 128, 0, false, 1000), 256);
  assert_int_equal(settle(&p, 256, 0, false, 1000), TRILHA_RELAY_LANES_MAX);
}

static size_t settle_ten(paced *p, int64_t claim_ms, int64_t took_ms) {
  for (int i = 0; i < 10; i++)
    finish(p, claim(p, (trilha_relay_group){.count = p->round.window / 2, .oldest_ms = OLD_MS}, claim_ms), took_ms);
  return p->round.window;
}

static void only_handlers_as_quick_as_the_database_get_more_than_256_lanes(void **state) {
  paced p;
  begin(&p, 0, 0);
  trilha_relay_host(&p.relay, false);
  assert_int_equal(settle_ten(&p, 40, 80), 256);
  p.round.in_process = true;
  assert_int_equal(settle_ten(&p, 40, 280), 256);
  assert_int_equal(settle_ten(&p, 40, 80), 2048);
  assert_int_equal(trilha_relay_quota(&p.round), 1024);
  assert_int_equal(settle_ten(&p, 40, 400), 256);
}

static void nothing_is_prefetched_with_configured_attempts_or_quota_a_slow_call_or_large_messages(void **state) {
  trilha_relay_group old = {.begun_ns = trilha_clock_monotonic_ns() - OLD_MS * INT64_C(1000000)};
  trilha_sending slow = {.group = &old};
  for (int cause = 0; cause < 4; cause++) {
    paced p;
    begin(&p, 0, cause == 0 ? 1000 : 0);
    p.relay.policy.attempts_max = p.rules.policy.attempts_max = cause == 1;
    p.round.calls = cause == 2 ? &slow : NULL;
    p.round.in_process = true;
    trilha_relay_host(&p.relay, false);
    assert_int_equal(settle_ten(&p, 40, 80), cause == 3 ? 2048 : 256);
    claim(&p, (trilha_relay_group){.count = 100, .bytes = 100 << 20}, 40);
    assert_int_equal(p.round.window, 256);
  }
}

static void it_is_halved_when_lanes_wait_or_weigh_too_much(void **state) {
  (void)state;
  paced p;
  begin(&p, 0, 0);
  while (settle(&p, p.round.window, 0, false, 1000) < TRILHA_RELAY_LANES_MAX) {
  }
  assert_int_equal(settle(&p, 256, 1000, false, 1000), 128);
  assert_int_equal(settle(&p, 128, 0, false, TRILHA_RELAY_BATCH_BYTES_AIM + 1), 64);
  for (int i = 0; i < 5; i++) settle(&p, p.round.window, 1000, false, 1000);
  assert_int_equal(p.round.window, TRILHA_RELAY_LANES_FIRST);
}

static void it_is_small_at_once_when_a_message_is_new(void **state) {
  (void)state;
  paced p;
  begin(&p, 0, 0);
  while (settle(&p, p.round.window, 0, false, 1000) < TRILHA_RELAY_LANES_MAX) {
  }
  assert_int_equal(settle(&p, 256, 0, true, 1000), TRILHA_RELAY_LANES_FIRST);
  assert_int_equal(settle(&p, 16, 0, false, 1000), TRILHA_RELAY_LANES_FIRST); /* and stays it for a while */
}

static void a_fresh_burst_of_one_tenant_takes_few_claims(void **state) {
  (void)state;
  paced p;
  begin(&p, 0, 0);
  int claims = 0;
  for (size_t sent = 0; sent < 1000; claims++) {
    const size_t share = trilha_relay_quota(&p.round);
    finish(&p, claim_fresh(&p, share), 10);
    sent += share;
  }
  assert_int_equal(claims, 11);
  for (int i = 0; i < 4; i++) finish(&p, claim_fresh(&p, 1), 10); /* the burst is over */
  assert_int_equal(p.round.window, TRILHA_RELAY_LANES_FIRST);
}

static void a_fresh_message_between_two_claims_of_a_backlog_makes_it_small(void **state) {
  (void)state;
  paced p;
  begin(&p, 0, 0);
  while (settle(&p, p.round.window, 0, false, 1000) < TRILHA_RELAY_LANES_MAX) {
  }
  assert_int_equal(finish(&p, claim_fresh(&p, 1), 0), TRILHA_RELAY_LANES_FIRST);
}

static void finished_lanes_of_other_claims_make_it_grow_and_hanging_ones_do_not(void **state) {
  (void)state;
  paced p;
  begin(&p, 0, 0);
  claim_fresh(&p, 8);
  const trilha_relay_group first = claim_fresh(&p, 4), second = claim_fresh(&p, 4);
  assert_int_equal(finish(&p, first, 0), 16);
  assert_int_equal(finish(&p, second, 0), 32);
}

static void a_tenant_that_hangs_with_a_large_share_leaves_half_of_a_small_window(void **state) {
  (void)state;
  paced p;
  begin(&p, 0, 0);
  while (settle(&p, p.round.window, 0, false, 1000) < TRILHA_RELAY_LANES_MAX) {
  }
  const trilha_relay_group hanging = claim(&p, (trilha_relay_group){.count = 128}, 0);
  assert_int_equal(trilha_relay_window_room(&p.round), 128);
  assert_int_equal(settle(&p, 1, 0, true, 1000), 16);
  assert_int_equal(trilha_relay_window_room(&p.round), 8);
  claim_fresh(&p, 8);
  assert_int_equal(trilha_relay_window_room(&p.round), 0);
  finish(&p, hanging, OLD_MS);
  assert_int_equal(trilha_relay_window_room(&p.round), 8);
}

static void it_grows_with_a_distant_database_but_not_after_one_slow_claim(void **state) {
  (void)state;
  paced p;
  begin(&p, 0, 0);
  const trilha_relay_group full = {.count = 16};
  assert_int_equal(finish(&p, claim(&p, full, 100), 200), 16);
  assert_int_equal(finish(&p, claim(&p, full, 100), 200), 32);
  assert_int_equal(finish(&p, claim(&p, full, 0), 400), 16);
  assert_int_equal(finish(&p, claim(&p, full, 300), 400), 16);
}

static void it_stays_when_twice_the_lanes_take_twice_as_long(void **state) {
  (void)state;
  paced p;
  begin(&p, 0, 0);
  assert_int_equal(settle(&p, 16, 55, false, 1000), 32);
  assert_int_equal(settle(&p, 32, 110, false, 1000), 32);
  assert_int_equal(settle(&p, 32, 220, false, 1000), 16);
}

static void what_is_told_stands(void **state) {
  (void)state;
  paced p;
  begin(&p, 100, 0);
  assert_int_equal(settle(&p, 100, 0, false, 1000), 100);
  assert_int_equal(settle(&p, 100, 5000, true, 1000), 100);
  assert_int_equal(trilha_relay_quota(&p.round), 50); /* half of the lanes */
  begin(&p, 0, 3);
  assert_int_equal(settle(&p, 16, 0, false, 1000), 32);
  assert_int_equal(trilha_relay_quota(&p.round), 3);
}

/* --- with a store ------------------------------------------------------------------------------------------------ */

enum { TENANTS = 4, LANES = 300, QUICK = 200 };

/* On the relay's thread, with the test's own connection. */
typedef struct pace {
  const trilha_producer *p;
  int64_t count, most, last; /* lanes under lease: the most while it was quick, and at the end */
} pace;

static void take_at_pace(void *user, const trilha_envelope *e, trilha_sending *sending) {
  pace *s = user;
  s->last = trilha_producer_count(s->p, "SELECT count(*) FROM {p}outbox_lane WHERE state = 'L'");
  assert_int_equal(e->attempt, 1);
  if (s->count < QUICK && s->last > s->most) s->most = s->last;
  if (s->count++ >= QUICK) trilha_clock_sleep_ms(TRILHA_RELAY_QUICK_MS / 10); /* sixteen of them are slow */
  trilha_sending_done(sending, &(trilha_send_result){0});
}

static void a_backlog_whose_destination_becomes_slow_comes_once_and_loses_no_lease(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  pace s = {.p = &p};
  char tenant[16], key[16];
  for (int i = 0; i < LANES; i++) {
    snprintf(tenant, sizeof tenant, "t%d", i % TENANTS);
    snprintf(key, sizeof key, "%d", i);
    trilha_producer_say(&p, tenant, key);
  }
  trilha_clock_sleep_ms(TRILHA_RELAY_FRESH_MS + 100);
  const trilha_transport transport = {.destination = TRILHA_TEXT("everything"),
                                      .user = &s,
                                      .begin = take_at_pace,
                                      .guarantee = TRILHA_GUARANTEE_DURABLE};
  trilha_relay_counts counts = drain_with(fast(*state, &transport, 1), 1);
  assert_int_equal(counts.sent, LANES);
  assert_int_equal(counts.leases_lost, 0);
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}outbox_lane"), 0);
  print_message("# %lld lanes under lease at most, %lld at the end\n", (long long)s.most, (long long)s.last);
  assert_in_range(s.most, 1, TRILHA_RELAY_LANES_MAX);
  trilha_producer_close(&p);
}

/* Between a claim and its settlement every row of the lanes moves. */
static void move_rows(void *user, const trilha_envelope *e, trilha_sending *sending) {
  const trilha_producer *p = user;
  if (e->aggregate_sequence == 1 && p->pg != NULL) trilha_producer_run(p, "VACUUM FULL {p}outbox_lane");
  trilha_sending_done(sending, &(trilha_send_result){0});
}

static void a_lane_whose_row_moved_is_settled_all_the_same(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_producer_say(&p, "acme", "gone"); /* a dead version before the others */
  trilha_producer_run(&p, "DELETE FROM {p}outbox_lane");
  for (int i = 0; i < 6; i++) trilha_producer_say(&p, "acme", i % 2 == 0 ? "a" : "b");
  const trilha_transport transport = {
      .destination = TRILHA_TEXT("everything"), .user = &p, .begin = move_rows, .guarantee = TRILHA_GUARANTEE_DURABLE};
  trilha_relay_counts counts = drain_with(fast(*state, &transport, 1), 1);
  assert_int_equal(counts.sent, 6);
  assert_int_equal(counts.leases_lost, 0);
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}outbox_lane"), 0);
  trilha_producer_close(&p);
}

/* Whoever sets a head back by hand has it sent again; that it was delivered before is in the table already. */
static void a_head_that_was_set_back_is_delivered_again_and_settled(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  static destination d = DESTINATION;
  d = (destination)DESTINATION;
  trilha_producer_say(&p, "acme", "a");
  trilha_producer_say(&p, "acme", "a");
  assert_int_equal(drain(*state, &d, 1).sent, 2);
  trilha_producer_say(&p, "acme", "a");
  trilha_producer_say(&p, "acme", "b");
  trilha_producer_run(&p, "UPDATE {p}outbox_lane SET head_sequence = 1");
  trilha_relay_counts counts = drain(*state, &d, 1);
  assert_int_equal(counts.sent, 4);
  assert_int_equal(counts.leases_lost, 0);
  assert_int_equal(times_seen(&d, "a", 1), 2);
  assert_int_equal(times_seen(&d, "a", 3), 1);
  assert_int_equal(trilha_producer_count(&p, "SELECT count(*) FROM {p}outbox_lane"), 0);
  trilha_producer_close(&p);
}

/* Contents of 400 kB: three are more than a run may have, and the run ends before the third. */
static void large_messages_end_a_run_and_leave_no_gap(void **state) {
  enum { LARGE = 400000, MESSAGES = 8 };
  trilha_producer p = trilha_producer_open(*state, true);
  static destination d = DESTINATION;
  static char payload[LARGE + 1];
  d = (destination)DESTINATION;
  memset(payload, 'x', LARGE);
  memcpy(payload, "{\"a\":\"", 6);
  memcpy(payload + LARGE - 2, "\"}", 2);
  for (int i = 0; i < MESSAGES; i++) {
    trilha_error err = {0};
    trilha_enqueued said;
    trilha_message message = trilha_producer_message("acme", "a");
    if (i != 4) message.payload = trilha_text_of(payload); /* a small one behind large ones */
    trilha_producer_run(&p, "BEGIN");
    assert_int_equal(trilha_producer_enqueue(&p, &message, &said, &err), TRILHA_OK);
    trilha_producer_run(&p, "COMMIT");
  }
  int64_t sent = 0;
  for (int i = 0; i < 100 && sent < MESSAGES; i++) sent += drain(*state, &d, 1).sent;
  assert_int_equal(sent, MESSAGES);
  for (int i = 0; i < MESSAGES; i++) {
    assert_int_equal(d.items[i].sequence, i + 1);
    assert_int_equal(d.items[i].previous, i);
  }
  trilha_producer_close(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(it_grows_while_a_backlog_is_settled_at_once),
      cmocka_unit_test(only_handlers_as_quick_as_the_database_get_more_than_256_lanes),
      cmocka_unit_test(nothing_is_prefetched_with_configured_attempts_or_quota_a_slow_call_or_large_messages),
      cmocka_unit_test(it_is_halved_when_lanes_wait_or_weigh_too_much),
      cmocka_unit_test(it_is_small_at_once_when_a_message_is_new),
      cmocka_unit_test(a_fresh_burst_of_one_tenant_takes_few_claims),
      cmocka_unit_test(a_fresh_message_between_two_claims_of_a_backlog_makes_it_small),
      cmocka_unit_test(finished_lanes_of_other_claims_make_it_grow_and_hanging_ones_do_not),
      cmocka_unit_test(a_tenant_that_hangs_with_a_large_share_leaves_half_of_a_small_window),
      cmocka_unit_test(it_grows_with_a_distant_database_but_not_after_one_slow_claim),
      cmocka_unit_test(it_stays_when_twice_the_lanes_take_twice_as_long),
      cmocka_unit_test(what_is_told_stands),
      TEST(a_backlog_whose_destination_becomes_slow_comes_once_and_loses_no_lease),
      TEST(a_lane_whose_row_moved_is_settled_all_the_same),
      TEST(a_head_that_was_set_back_is_delivered_again_and_settled),
      TEST(large_messages_end_a_run_and_leave_no_gap),
  };
  return cmocka_run_group_tests_name("relay window", tests, NULL, NULL);
}
