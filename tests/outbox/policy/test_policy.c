/* policy: the promises of src/outbox/policy/README.md, with default settings, on a virtual clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "world.h"

enum { SEEDS = 56 };

#define AT_MOST(value, limit, number)                                                                        \
  do {                                                                                                       \
    const long long found = (value), allowed = (limit);                                                      \
    if (found > allowed) fail_msg("case %d: %s is %lld, above %lld", (int)(number), #value, found, allowed); \
  } while (0)

/* Ten tenants write a message every three seconds each. */
static world *busy_world(int seed) {
  world *w = world_new((uint64_t)seed, 10, 1 + seed % WORKERS_MOST, seed / WORKERS_MOST % 2 == 0 ? 20 : 400);
  for (int t = 0; t < w->tenant_count; t++) w->tenants[t].every = 3 * SECOND;
  world_run(w, 10 * SECOND);
  return w;
}

static void break_all(world *w, answer fault, int percent) {
  for (int t = 0; t < w->tenant_count; t++) world_break(w, t, fault, percent);
}

static void expect_all_delivered(world *w, int64_t within, int number) {
  break_all(w, OK, 0);
  for (int t = 0; t < w->tenant_count; t++) w->tenants[t].every = 0;
  world_run(w, within);
  AT_MOST(w->dead, 0, number);
  AT_MOST((int64_t)w->count - w->delivered, 0, number);
}

static void failing_tenants_delay_no_other(void **state) {
  for (int seed = 0; seed < 3 * SEEDS; seed++) {
    world *w = busy_world(seed);
    const int failing = (int[]){1, 3, 9}[seed % 3], first = world_draw(w, 10);
    const bool alike = world_draw(w, 2) == 0;
    bool hangs = false;
    answer fault = OK;
    for (int i = 0; i < failing; i++) {
      if (i == 0 || !alike) fault = (answer)(ERROR_500 + world_draw(w, HANGS));
      world_break(w, (first + i) % 10, fault, fault == REFUSED_400 || world_draw(w, 3) > 0 ? 100 : 30);
      world_enqueue(w, (first + i) % 10, (int[]){0, 200, 2000}[world_draw(w, 3)], OK);
      hangs |= fault == HANGS;
    }
    const int64_t began = w->now;
    world_run(w, 3 * MINUTE);
    for (int i = failing; i < 10; i++) {
      AT_MOST(world_longest_wait(w, (first + i) % 10, 0), w->latency + 2 * SECOND + (hangs ? TIMEOUT_MS : 0), seed);
      AT_MOST(world_longest_wait(w, (first + i) % 10, began + MINUTE), w->latency + 2 * SECOND, seed);
    }
    for (int t = 0; t < 10; t++) AT_MOST(w->tenants[t].early_requests, 0, seed);
    expect_all_delivered(w, 20 * MINUTE, seed);
    world_free(w);
  }
}

static world *good_behind_500(int seed, answer fault) {
  world *w = world_new((uint64_t)seed, 1, 1 + seed % WORKERS_MOST, seed / WORKERS_MOST % 2 == 0 ? 20 : 400);
  world_enqueue(w, 0, 500, fault);
  world_enqueue(w, 0, world_draw(w, 300), OK);
  w->tenants[0].every = 100 + world_draw(w, 5000);
  world_run(w, 3 * MINUTE);
  w->tenants[0].every = 0;
  world_run(w, 3 * SECOND);
  return w;
}

static void five_hundred_failures_delay_the_good_messages_behind_them_by_two_seconds_at_most(void **state) {
  for (int seed = 0; seed < SEEDS; seed++) {
    world *w = good_behind_500(seed, (answer[]){ERROR_500, BUSY_503, REFUSED_400}[seed % 3]);
    world *healthy = good_behind_500(seed, OK);
    for (size_t id = 500; id < w->count; id++) {
      assert_true(w->messages[id].ended != 0 && !w->messages[id].dead);
      AT_MOST(w->messages[id].ended - healthy->messages[id].ended, 2 * SECOND, seed);
    }
    world_free(healthy);
    world_free(w);
  }
}

static void new_messages_pass_a_large_or_hanging_backlog(void **state) {
  for (int seed = 0; seed < 32; seed++) {
    const bool hangs = seed >= 16;
    world *w = world_new((uint64_t)seed, 1, 1 + seed % WORKERS_MOST, seed / WORKERS_MOST % 2 == 0 ? 20 : 400);
    world_enqueue(w, 0, hangs ? 500 : 100000, hangs ? HANGS : BUSY_503);
    w->tenants[0].every = seed / 8 % 2 == 0 ? 300 : 10 * SECOND;
    world_run(w, 10 * MINUTE);
    const int64_t burst = 600 * (w->latency + 5) / (WINDOW / 2);
    AT_MOST(world_longest_wait(w, 0, 0), hangs ? INT64_C(2) * TIMEOUT_MS : burst + burst / 2, seed);
    AT_MOST(world_longest_wait(w, 0, 2 * MINUTE), hangs ? INT64_C(2) * TIMEOUT_MS : 2 * SECOND, seed);
    world_free(w);
  }
}

static void expect_to_resume(world *w, int failing, int number) {
  const int64_t back = w->now;
  break_all(w, OK, 0);
  for (int t = 0; t < w->tenant_count; t++) w->tenants[t].every = 0;
  for (int t = 0; t < failing; t++) {
    const int64_t from = w->tenants[t].asked_until > back ? w->tenants[t].asked_until : back;
    world_run(w, from + 10 * SECOND + 2 * (w->latency + 5) - w->now);
    AT_MOST(back - w->tenants[t].last_delivery, 0, number);
  }
}

static void an_outage_of_ten_minutes_kills_nothing_and_ends_promptly(void **state) {
  for (int seed = 0; seed < SEEDS; seed++) {
    world *w = busy_world(seed);
    const answer fault = (answer)(ERROR_500 + seed % PORT_CLOSED);
    const int failing = fault == PORT_CLOSED || world_draw(w, 2) == 0 ? 10 : 1;
    for (int t = 0; t < failing; t++) world_break(w, t, fault, 100);
    world_run(w, 10 * MINUTE + world_draw(w, 30000));
    expect_to_resume(w, failing, seed);
    expect_all_delivered(w, 5 * SECOND + (int64_t)w->count * w->latency / (WINDOW / 2), seed);
    world_free(w);
  }
}

static void an_outage_of_three_days_kills_nothing_even_if_the_receiver_returns_unsteady(void **state) {
  for (answer fault = ERROR_500; fault <= PORT_CLOSED; fault++) {
    world *w = world_new(fault, 3, 1, 20);
    break_all(w, fault, 100);
    if (fault != PORT_CLOSED) world_break(w, 2, OK, 0);
    world_enqueue(w, 0, fault == REFUSED_400 ? 5 : 1, OK);
    world_enqueue(w, 1, 50, OK);
    w->tenants[1].every = w->tenants[2].every = HOUR;
    world_run(w, 3 * DAY);
    world_break(w, 0, OK, 0);
    world_break(w, 1, BUSY_503, 50);
    world_break(w, 2, OK, 0);
    world_run(w, 10 * SECOND + 2 * w->latency + (fault == LIMITED_429 ? RETRY_AFTER_MS : 0));
    assert_int_not_equal(w->tenants[0].last_delivery, 0);
    world_run(w, HOUR);
    expect_all_delivered(w, SECOND, (int)fault);
    world_free(w);
  }
}

static void a_receiver_that_fails_everything_gets_a_burst_and_then_under_twenty_requests_a_second(void **state) {
  for (int number = 0; number < 4; number++) {
    const int tenants = number % 2 == 0 ? 1 : 10000, workers = number < 2 ? 1 : WORKERS_MOST;
    world *w = world_new(1, tenants, workers, 5);
    break_all(w, BUSY_503, 100);
    for (int t = 0; t < tenants; t++) world_enqueue(w, t, 1000000 / tenants, OK);
    world_run(w, 20 * SECOND);
    AT_MOST(w->requests, (int64_t)workers * (TRILHA_BUDGET_BURST_MAX + tenants + 20 * 20), number);
    for (int second = 0; second < 90; second++) {
      const int64_t before = w->requests;
      world_run(w, SECOND);
      assert_in_range(w->requests - before, 1, 20 * workers);
    }
    break_all(w, OK, 0);
    world_run(w, 3 * SECOND);
    assert_true(w->delivered > 1000);
    world_free(w);
  }
}

static void an_unsteady_receiver_kills_no_good_message(void **state) {
  for (int seed = 0; seed < SEEDS; seed++) {
    world *w = busy_world(seed);
    world_enqueue(w, 0, 1000, OK);
    for (int phase = 0; phase < 20; phase++) {
      const answer fault = (answer)(ERROR_500 + world_draw(w, PORT_CLOSED));
      break_all(w, fault == REFUSED_400 ? OK : fault, (int[]){0, 50, 100}[world_draw(w, 3)]);
      world_run(w, 100 + world_draw(w, 20000));
    }
    expect_all_delivered(w, 8 * MINUTE, seed);
    world_free(w);
  }
}

static void a_wrong_secret_kills_nothing_although_each_tenant_has_one_message(void **state) {
  world *w = world_new(1, 50, 2, 20);
  break_all(w, REFUSED_400, 100);
  for (int t = 0; t < w->tenant_count; t++) {
    world_enqueue(w, t, 1, OK);
    world_run(w, 10 * SECOND);
  }
  expect_all_delivered(w, 10 * SECOND, 0);
  world_free(w);
}

/* One request overtakes a few others, still meets the right secret, and takes longer than the refusals. */
static void a_wrong_secret_that_begins_among_concurrent_requests_kills_nothing(void **state) {
  for (int seed = 0; seed < SEEDS; seed++) {
    world *w = world_new((uint64_t)seed, seed % 7 < 4 ? 1 : 10, 1 + seed % WORKERS_MOST, 20);
    const int overtaken = 1 + seed % 3;
    for (int sent = 0; sent <= overtaken; sent++) {
      break_all(w, REFUSED_400, sent < overtaken ? 100 : 0);
      w->latency = sent < overtaken ? 20 : 200;
      world_enqueue(w, 0, 1, OK);
      world_wake(w, &w->workers[0]);
      world_run(w, 1);
    }
    w->latency = 20;
    break_all(w, REFUSED_400, 100);
    for (int t = 0; t < w->tenant_count; t++) world_enqueue(w, t, 300, OK);
    world_run(w, 2 * MINUTE);
    expect_all_delivered(w, MINUTE, seed);
    world_free(w);
  }
}

static void rare_errors_of_a_slow_receiver_cost_little_throughput(void **state) {
  world *w = world_new(1, 10, 1, 1500);
  for (int t = 0; t < w->tenant_count; t++) world_enqueue(w, t, 2000, OK);
  world_run(w, 10 * MINUTE);
  const int64_t healthy = w->delivered;
  break_all(w, ERROR_500, 10);
  world_run(w, 10 * MINUTE);
  assert_in_range((w->delivered - healthy) * 100 / healthy, 85, 95);
  world_free(w);
}

/* Three tenants use 65 % of the lanes, and one request in 200 fails. The last cases mix all kinds of fault. */
static void rare_faults_under_steady_high_load_delay_only_the_failed_messages(void **state) {
  for (int seed = 0; seed < 8 * (PORT_CLOSED + 1); seed++) {
    const int kind = ERROR_500 + seed / 8;
    world *w = world_new((uint64_t)seed, 3, 1 + seed % WORKERS_MOST, 800);
    w->one_in = 200;
    w->retry_after = SECOND;
    for (int t = 0; t < 3; t++) w->tenants[t].every = 230 / w->worker_count;
    for (int second = 0; second < 600; second++) {
      break_all(w, (answer)(kind <= PORT_CLOSED ? kind : ERROR_500 + world_draw(w, PORT_CLOSED)), 0);
      world_run(w, SECOND);
    }
    int64_t failed = 0, longest = 0;
    for (const message *m = w->messages; m < w->messages + w->count; m++) {
      const int64_t waited = (m->ended == 0 ? w->now : m->ended) - m->enqueued;
      failed += m->failed_us != 0;
      if (m->failed_us == 0 && m->last == OK && waited > longest) longest = waited;
      AT_MOST(m->dead, m->last == REFUSED_400, seed);
    }
    assert_true(failed > 10);
    const bool asked_to_wait = kind == LIMITED_429 || kind > PORT_CLOSED;
    AT_MOST(longest, w->latency + (asked_to_wait ? 4 * SECOND : SECOND), seed);
    world_free(w);
  }
}

static void a_message_that_fails_while_others_pass_dies_after_a_day(void **state) {
  for (int number = 0; number < 6; number++) {
    world *w = world_new(1, 1, 1, 20);
    world_enqueue(w, 0, 1, (answer[]){ERROR_500, BUSY_503, HANGS}[number % 3]);
    w->tenants[0].every = number < 3 ? 5 * SECOND : HOUR;
    world_run(w, DAY + HOUR + 10 * MINUTE);
    assert_true(w->dead == 1 && w->messages[0].dead && w->messages[0].ended >= DAY);
    AT_MOST(world_longest_wait(w, 0, 0), 2 * SECOND, number);
    world_free(w);
  }
}

static void configured_attempts_end_a_bad_message_but_none_in_an_outage(void **state) {
  for (int seed = 0; seed < SEEDS; seed++) {
    world *w = busy_world(seed);
    w->policy.attempts_max = 1 + seed % 10;
    for (int t = 0; t < (seed % 7 < 3 ? 1 : 10); t++)
      world_break(w, t, (answer[]){ERROR_500, BUSY_503, HANGS}[seed % 3], 100);
    world_run(w, 10 * MINUTE);
    expect_all_delivered(w, 5 * MINUTE, seed);
    const size_t bad = w->count;
    world_enqueue(w, 0, 1, ERROR_500);
    w->tenants[0].every = SECOND;
    world_run(w, 10 * MINUTE);
    assert_true(w->messages[bad].dead);
    assert_int_equal(w->messages[bad].attempts, w->policy.attempts_max);
    world_free(w);
  }
}

static void an_expired_credential_kills_nothing_however_few_the_attempts_and_messages(void **state) {
  for (int seed = 0; seed < SEEDS; seed++) {
    world *w = busy_world(seed);
    w->policy.attempts_max = 1 + seed % 5;
    w->tenants[0].every = 0;
    world_run(w, SECOND);
    world_break(w, 0, DENIED_401, 100);
    world_enqueue(w, 0, 1 + seed % 3, OK);
    world_run(w, 10 * MINUTE);
    expect_all_delivered(w, 10 * SECOND, seed);
    world_enqueue(w, 0, 1, DENIED_401); /* only this message is denied */
    w->tenants[0].every = SECOND;
    const int64_t began = w->now;
    world_run(w, MINUTE);
    assert_int_equal(w->dead, 1);
    AT_MOST(world_longest_wait(w, 0, began), w->latency + SECOND, seed);
    world_free(w);
  }
}

static int64_t delivered_in_a_minute(int workers) {
  world *w = world_new(1, 1, workers, 400);
  world_enqueue(w, 0, 10000, OK);
  world_run(w, MINUTE);
  const int64_t delivered = w->delivered;
  world_free(w);
  return delivered;
}

static void four_workers_deliver_four_times_as_much_of_one_tenant(void **state) {
  assert_in_range(delivered_in_a_minute(4) * 10 / delivered_in_a_minute(1), 39, 40);
}

/* Tenants 0 to 2 are down, 3 flaps, 4 has bad messages and 5 has one that hangs. */
static void all_troubles_at_once_stay_with_their_tenants(void **state) {
  for (int seed = 0; seed < SEEDS; seed++) {
    world *w = busy_world(seed);
    for (int t = 0; t < 3; t++) {
      world_break(w, t, t == 0 ? HANGS : (answer)(ERROR_500 + world_draw(w, REFUSED_400)), 100);
      world_enqueue(w, t, 2000, OK);
    }
    world_enqueue(w, 4, 500, ERROR_500);
    world_enqueue(w, 5, 1, HANGS);
    for (int phase = 0; phase < 20; phase++) {
      world_break(w, 3, BUSY_503, 50 * world_draw(w, 3));
      world_run(w, 20 * SECOND);
    }
    for (int t = 4; t < 10; t++)
      AT_MOST(world_longest_wait(w, t, t == 4 ? 4 * MINUTE : MINUTE), w->latency + 2 * SECOND, seed);
    expect_to_resume(w, 3, seed);
    world_run(w, 15 * MINUTE);
    AT_MOST(w->dead, 0, seed);
    AT_MOST((int64_t)w->count - w->delivered, 501, seed);
    world_free(w);
  }
}

static void a_handler_that_throws_for_one_message_is_called_by_its_backoff_and_every_call_counts(void **state) {
  for (int seed = 0; seed < 16; seed++) {
    world *w = world_new((uint64_t)seed, 2, 1 + seed % WORKERS_MOST, 20);
    w->has_handlers = true;
    w->tenants[1].every = seed < 8 ? 0 : MINUTE;
    world_enqueue(w, 0, 1, ERROR_500);
    world_run(w, 10 * MINUTE);
    assert_in_range(w->tenants[0].requests, 10, 18);
    assert_int_equal(w->messages[0].attempts, w->tenants[0].requests);
    assert_int_equal(w->tenants[0].breaker.state, TRILHA_BREAKER_FAILING);
    assert_false(trilha_breaker_is_outage(w->destination.state));
    if (seed == 0) { /* it dies only once another message has passed */
      world_run(w, 2 * DAY);
      assert_int_equal(w->dead, 0);
      world_enqueue(w, 0, 1, OK);
      world_run(w, 6 * MINUTE);
      assert_true(w->messages[0].dead);
    }
    world_free(w);
  }
}

static void a_handler_that_throws_for_every_message_has_an_outage(void **state) {
  for (int seed = 0; seed < 8; seed++) {
    world *w = busy_world(seed);
    w->has_handlers = true;
    break_all(w, ERROR_500, 100);
    world_run(w, 10 * MINUTE);
    expect_to_resume(w, 10, seed);
    expect_all_delivered(w, 5 * MINUTE, seed);
    world_free(w);
  }
}

/* Twenty messages a second use 63 % of the lanes. Returns how long after the fault the last late message arrived. */
static int64_t recovery_ms(int seed, int tenants, answer fault, int64_t fault_ms) {
  world *w = world_new((uint64_t)seed, tenants, 1, 500);
  for (int t = 0; t < tenants; t++) w->tenants[t].every = INT64_C(50) * tenants;
  world_run(w, 10 * SECOND);
  break_all(w, fault, 100);
  world_run(w, fault_ms);
  break_all(w, OK, 0);
  const int64_t back = w->now;
  world_run(w, 2 * MINUTE);
  expect_all_delivered(w, MINUTE, seed);
  int64_t last = back;
  for (const message *m = w->messages; m < w->messages + w->count; m++)
    if (m->ended - m->enqueued > 3500 && m->ended > last) last = m->ended;
  world_free(w);
  return last - back;
}

static void busy_tenants_catch_up_soon_after_a_brief_outage(void **state) {
  for (int seed = 0; seed < 12; seed++) {
    const int tenants = (int[]){2, 10, 40}[seed % 3];
    AT_MOST(recovery_ms(seed, tenants, BUSY_503, 2 * SECOND), 7 * SECOND, seed);
    AT_MOST(recovery_ms(seed, tenants, PORT_CLOSED, 2 * SECOND), 7 * SECOND, seed);
    AT_MOST(recovery_ms(seed, tenants, HANGS, 2 * SECOND), 45 * SECOND, seed); /* a timeout's backlog */
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(failing_tenants_delay_no_other),
      cmocka_unit_test(five_hundred_failures_delay_the_good_messages_behind_them_by_two_seconds_at_most),
      cmocka_unit_test(new_messages_pass_a_large_or_hanging_backlog),
      cmocka_unit_test(an_outage_of_ten_minutes_kills_nothing_and_ends_promptly),
      cmocka_unit_test(an_outage_of_three_days_kills_nothing_even_if_the_receiver_returns_unsteady),
      cmocka_unit_test(a_receiver_that_fails_everything_gets_a_burst_and_then_under_twenty_requests_a_second),
      cmocka_unit_test(an_unsteady_receiver_kills_no_good_message),
      cmocka_unit_test(a_wrong_secret_kills_nothing_although_each_tenant_has_one_message),
      cmocka_unit_test(a_wrong_secret_that_begins_among_concurrent_requests_kills_nothing),
      cmocka_unit_test(rare_errors_of_a_slow_receiver_cost_little_throughput),
      cmocka_unit_test(rare_faults_under_steady_high_load_delay_only_the_failed_messages),
      cmocka_unit_test(a_message_that_fails_while_others_pass_dies_after_a_day),
      cmocka_unit_test(configured_attempts_end_a_bad_message_but_none_in_an_outage),
      cmocka_unit_test(an_expired_credential_kills_nothing_however_few_the_attempts_and_messages),
      cmocka_unit_test(four_workers_deliver_four_times_as_much_of_one_tenant),
      cmocka_unit_test(all_troubles_at_once_stay_with_their_tenants),
      cmocka_unit_test(a_handler_that_throws_for_one_message_is_called_by_its_backoff_and_every_call_counts),
      cmocka_unit_test(a_handler_that_throws_for_every_message_has_an_outage),
      cmocka_unit_test(busy_tenants_catch_up_soon_after_a_brief_outage),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
