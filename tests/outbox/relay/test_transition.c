/* relay: where and when a message runs while a deployment changes its handlers. */
#include "relay/builds.h"
#include "trilha/delayed.h"
#include "trilha/pause.h"
#include "trilha/resend.h"

/* The handler had the name a, where k1 still waits, and is now b. */
static build *rename_with_backlog(world *w, trilha_enqueued *ret_waiting) {
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  const trilha_enqueued waiting = enqueue(w, PLACED, "k");
  if (ret_waiting != NULL) *ret_waiting = waiting;
  end_build(w, old, NULL);
  return DECLARE(w, MOVED(PLACED, "b", "Billing", "a"));
}

/* --- in order ----------------------------------------------------------------------------------------------------- */

static void a_message_waits_for_its_predecessor_at_the_former_name_and_holds_up_nothing_else(void **state) {
  world *w = *state;
  const build *b = rename_with_backlog(w, NULL);
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "z");
  assert_string_equal(deliver(w, b, "b"), "b:z1 ");
  assert_int_equal(count(w, "outbox_lane WHERE error_text LIKE 'a handler has moved%'"), 1);
  assert_one_waits(w);
  assert_int_equal(count(w, "outbox_attempt") + count(w, "outbox_tenant_breaker"), 0);
  assert_string_equal(deliver(w, b, "ba"), "a:k1 b:k2 ");
  assert_int_equal(count(w, "outbox_lane"), 0);
}

static void a_dead_predecessor_holds_its_follower_until_its_retry_succeeds(void **state) {
  world *w = *state;
  trilha_enqueued dead;
  const build *b = rename_with_backlog(w, &dead);
  enqueue(w, PLACED, "k");
  w->refused = "a:k1";
  assert_string_equal(deliver(w, b, "ab"), "");
  assert_one_waits(w);
  w->refused = NULL;
  const trilha_outbox_operation retry = operation_on(&dead, "a");
  CHECKED(trilha_outbox_retry(w->outbox, &retry, NULL, error));
  assert_string_equal(deliver(w, b, "a"), "a:k1 ");
  assert_string_equal(deliver(w, b, "b"), "b:k2 ");
}

static void discarding_the_predecessor_ends_the_wait(void **state) {
  world *w = *state;
  trilha_enqueued dead;
  const build *b = rename_with_backlog(w, &dead);
  enqueue(w, PLACED, "k");
  add_route(w, "a");
  enqueue(w, PLACED, "k"); /* so the lane at a outlives the discard */
  w->refused = "a:k1";
  assert_string_equal(deliver(w, b, "ab"), "");
  assert_one_waits(w);
  const trilha_outbox_operation discard = operation_on(&dead, "a");
  CHECKED(trilha_outbox_discard(w->outbox, &discard, NULL, error));
  assert_string_equal(deliver(w, b, "b"), "b:k2 b:k3 ");
  assert_string_equal(deliver(w, b, "a"), "");
}

static void deliver_at_a(world *w) {
  (void)deliver(w, NULL, "a");
}

static void a_predecessor_that_ends_before_the_pause_is_stored_is_not_missed(void **state) {
  world *w = *state;
  const build *b = rename_with_backlog(w, NULL);
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "z");
  w->during_call = deliver_at_a;
  assert_string_equal(deliver(w, b, "b"), "a:k1 b:z1 b:k2 ");
}

static void a_destination_that_is_renamed_keeps_the_order_across_its_types(void **state) {
  world *w = *state;
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"), HANDLER(PAID, "a", "Billing"));
  enqueue(w, PLACED, "k");
  enqueue(w, PAID, "z");
  end_build(w, old, NULL);
  const build *b = DECLARE(w, MOVED(PLACED, "b", "Billing", "a"), MOVED(PAID, "b", "Billing", "a"),
                           HANDLER("order.shipped", "b", "Billing"));
  enqueue(w, PAID, "k");
  enqueue(w, "order.shipped", "z");
  assert_string_equal(deliver(w, b, "b"), "");
  assert_string_equal(deliver(w, b, "a"), "a:k1 a:z1 ");
  assert_int_equal(strlen(deliver(w, b, "b")), strlen("b:k2 b:z2 "));
}

static void a_type_that_is_added_with_a_rename_keeps_the_order_beside_the_old_build(void **state) {
  world *w = *state;
  (void)DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  const build *b = DECLARE(w, MOVED(PLACED, "b", "Billing", "a"), HANDLER(PAID, "b", "Billing"));
  enqueue(w, PLACED, "k");
  enqueue(w, PAID, "k");
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, b, "b"), "");
  assert_string_equal(deliver(w, b, "a"), "a:k1 ");
  assert_string_equal(deliver(w, b, "ab"), "b:k2 a:k3 ");
}

static void a_type_that_is_added_after_a_reverted_rename_keeps_the_order(void **state) {
  world *w = *state;
  end_build(w, DECLARE(w, HANDLER(PLACED, "a", "Billing")), NULL);
  end_build(w, DECLARE(w, MOVED(PLACED, "b", "Billing", "a")), NULL);
  const build *b = DECLARE(w, HANDLER(PLACED, "a", "Billing"), HANDLER(PAID, "a", "Billing"));
  enqueue(w, PLACED, "k");
  enqueue(w, PAID, "k");
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, b, "a"), "");
  assert_string_equal(deliver(w, b, "b"), "b:k1 ");
  assert_string_equal(deliver(w, b, "ba"), "a:k2 b:k3 ");
}

static void a_pattern_moves_with_all_of_its_types(void **state) {
  world *w = *state;
  build *old = DECLARE(w, HANDLER("order.*", "a", "Billing"));
  enqueue(w, PLACED, "k");
  end_build(w, old, NULL);
  const build *b = DECLARE(w, MOVED("order.*", "b", "Billing", "a"));
  enqueue(w, PAID, "k");
  assert_string_equal(deliver(w, b, "b"), "");
  assert_string_equal(deliver(w, b, "ab"), "a:k1 b:k2 ");
}

static void a_chain_of_moves_that_returns_to_its_start_keeps_the_order(void **state) {
  world *w = *state;
  build *second = rename_with_backlog(w, NULL);
  enqueue(w, PLACED, "k");
  end_build(w, second, NULL);
  build *third = DECLARE(w, MOVED(PLACED, "c", "Billing", "b"));
  enqueue(w, PLACED, "k");
  end_build(w, third, NULL);
  const build *last = DECLARE(w, MOVED(PLACED, "a", "Billing", "c"));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, last, "cb"), "");
  assert_string_equal(deliver(w, last, "a"), "a:k1 ");
  assert_string_equal(deliver(w, last, "acb"), "b:k2 c:k3 a:k4 ");
}

static void a_rolled_back_build_follows_the_move(void **state) {
  world *w = *state;
  end_build(w, rename_with_backlog(w, NULL), NULL);
  const build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "b"), "");
  assert_one_waits(w);
  assert_string_equal(deliver(w, old, "ba"), "a:k1 b:k2 ");
}

static void a_producer_that_still_sees_the_old_route_does_not_overtake(void **state) {
  world *w = *state;
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  trilha_producer late = trilha_producer_open(w->fixture, false);
  trilha_producer_run(&late, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM {p}outbox_route");
  end_build(w, old, NULL);
  const build *b = DECLARE(w, MOVED(PLACED, "b", "Billing", "a"));
  enqueue_in(&late, PLACED, "k");
  trilha_producer_run(&late, "COMMIT");
  trilha_producer_close(&late);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, b, "b"), "");
  assert_one_waits(w);
  assert_string_equal(deliver(w, b, "ba"), "a:k1 b:k2 ");
}

static void a_later_message_at_the_former_name_waits_too(void **state) {
  world *w = *state;
  const build *b = rename_with_backlog(w, NULL);
  enqueue(w, PLACED, "k");
  add_route(w, "a");
  remove_route(w, "b");
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, b, "a"), "a:k1 ");
  assert_int_equal(count(w, "outbox_lane WHERE error_code = 'HANDLER_MOVING'"), 1);
  const process p = start(w, b, "ab");
  WAIT_UNTIL(count(w, "outbox_lane") == 0);
  stop(p);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:k1 b:k2 a:k3 ");
}

static void a_delayed_message_runs_where_the_handler_is_when_it_falls_due(void **state) {
  world *w = *state;
  const bool pg = trilha_test_store_is_postgres();
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  trilha_message message = trilha_producer_message("acme", "k");
  const trilha_delay delay = {.delay_ms = 1};
  trilha_delayed delayed;
  message.message_type = TRILHA_TEXT(PLACED);
  trilha_producer_run(&w->producer, "BEGIN");
  CHECKED(pg ? trilha_outbox_enqueue_delayed_postgres(w->producer.pg, "billing", &message, &delay, &delayed, error)
             : trilha_outbox_enqueue_delayed_sqlite(w->producer.db, "billing", &message, &delay, &delayed, error));
  trilha_producer_run(&w->producer, "COMMIT");
  enqueue(w, PLACED, "k");
  end_build(w, old, NULL);
  const build *b = DECLARE(w, MOVED(PLACED, "b", "Billing", "a"));
  await_next_millisecond();
  assert_string_equal(deliver(w, b, "ba"), "a:k1 b:k2 ");
}

/* --- once --------------------------------------------------------------------------------------------------------- */

/* k1 and k2 go to both names, and run at a. k3 and k4 go to both, and run at b. */
static build *route_to_both_names(world *w) {
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  build *b = DECLARE(w, MOVED(PLACED, "b", "Billing", "a"));
  add_route(w, "b");
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "k");
  end_build(w, old, b);
  add_route(w, "a");
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "k");
  return b;
}

static void a_message_that_reaches_both_names_runs_at_one(void **state) {
  world *w = *state;
  const build *b = route_to_both_names(w);
  assert_string_equal(deliver(w, b, "b"), "");
  assert_one_waits(w);
  assert_string_equal(deliver(w, b, "ab"), "a:k1 a:k2 b:k3 b:k4 ");
  assert_int_equal(count(w, "outbox_lane"), 0);
}

/* An ordered receiver would wait for it. */
static void a_message_that_ran_at_the_other_name_is_nobodys_predecessor(void **state) {
  world *w = *state;
  w->notes_previous = true;
  const build *b = route_to_both_names(w);
  assert_string_equal(deliver(w, b, "a"), "a:k1<0 a:k2<1 ");
  assert_string_equal(deliver(w, b, "b"), "b:k3<0 b:k4<3 ");
  CHECKED(trilha_outbox_route_add(w->outbox, TRILHA_TEXT(PAID), TRILHA_TEXT("a"), error));
  enqueue(w, PAID, "k");
  assert_string_equal(deliver(w, NULL, "a"), "a:k5<2 ");
}

static void set_paused(const world *w, const char *name, bool paused) {
  bool changed = false;
  CHECKED(trilha_outbox_set_paused(w->outbox, trilha_text_of(name), paused, TRILHA_TEXT("ana"), TRILHA_TEXT("test"),
                                   &changed, error));
}

static void pause_tenant(const world *w, const char *tenant, const char *name) {
  bool changed = false;
  CHECKED(trilha_outbox_set_tenant_paused(w->outbox, trilha_text_of(tenant), trilha_text_of(name), true,
                                          TRILHA_TEXT("ana"), TRILHA_TEXT("test"), &changed, NULL, error));
}

static void a_lane_ends_whose_worker_died_after_its_messages_lost_the_destination(void **state) {
  world *w = *state;
  const build *b = route_to_both_names(w);
  trilha_producer_run(&w->producer,
                      "UPDATE {p}outbox_message SET destinations = destinations & ~(SELECT 1 << destination "
                      "FROM {p}outbox_destination WHERE name = 'b') WHERE aggregate_sequence <= 2");
  assert_string_equal(deliver(w, b, "a"), "a:k1 a:k2 ");
  assert_string_equal(deliver(w, b, "b"), "b:k3 b:k4 ");
  enqueue(w, PLACED, "k");
  trilha_producer_run(&w->producer,
                      "UPDATE {p}outbox_message SET destinations = destinations & ~(SELECT 1 << destination "
                      "FROM {p}outbox_destination WHERE name = 'a') WHERE aggregate_sequence = 5");
  assert_string_equal(deliver(w, b, "ab"), "b:k5 ");
  assert_int_equal(count(w, "outbox_lane"), 0);
}

static void a_pause_of_the_new_name_holds_the_messages_at_the_former_one(void **state) {
  world *w = *state;
  const build *b = rename_with_backlog(w, NULL);
  set_paused(w, "b", true);
  assert_string_equal(deliver(w, b, "ab"), "");
  assert_int_equal(count(w, "outbox_lane WHERE error_code = 'HANDLER_MOVING' AND attempts = 0"), 1);
  set_paused(w, "b", false);
  WAIT_UNTIL(strcmp(deliver(w, b, "ab"), "a:k1 ") == 0);
}

static void after_a_rollback_a_tenants_pause_of_the_name_in_the_code_holds_its_messages(void **state) {
  world *w = *state;
  end_build(w, DECLARE(w, HANDLER(PLACED, "a", "Billing")), NULL);
  end_build(w, DECLARE(w, MOVED(PLACED, "b", "Billing", "a")), NULL);
  const build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  pause_tenant(w, "other", "a");
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "ab"), "b:k1 ");
  pause_tenant(w, "acme", "a");
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "ab"), "");
  assert_one_waits(w);
}

/* Returns the refusal's text, or "". */
static const char *resend(const world *w, const char *name, trilha_error *error) {
  const trilha_outbox_resend_options options = {.destination = trilha_text_of(name),
                                                .since = TRILHA_TEXT("2020-01-01T00:00:00Z"),
                                                .user = TRILHA_TEXT("ana"),
                                                .reason = TRILHA_TEXT("test")};
  trilha_outbox_resend_counts counts;
  *error = (trilha_error){0};
  return trilha_outbox_resend(w->outbox, &options, &counts, error) == TRILHA_OK ? "" : error->text;
}

static void resend_both_names(const world *w) {
  trilha_error error;
  assert_non_null(strstr(resend(w, "a", &error), "pause both names"));
  assert_int_equal(count(w, "outbox_lane"), 0);
  set_paused(w, "a", true);
  set_paused(w, "b", true);
  assert_string_equal(resend(w, "b", &error), "");
  assert_string_equal(resend(w, "a", &error), "");
  set_paused(w, "a", false);
  set_paused(w, "b", false);
}

static void a_resend_to_a_paused_handler_leaves_out_nothing_that_went_to_its_former_name(void **state) {
  world *w = *state;
  const build *b = rename_with_backlog(w, NULL);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, b, "ab"), "a:k1 b:k2 ");
  set_paused(w, "a", true);
  set_paused(w, "b", true);
  trilha_error error;
  assert_non_null(strstr(resend(w, "b", &error), "First resend the same selection to 'a'"));
  assert_string_equal(resend(w, "a", &error), "");
  assert_string_equal(resend(w, "b", &error), "");
  assert_int_equal(count(w, "outbox_lane"), 2);
}

static void a_resend_after_a_move_back_keeps_the_order(void **state) {
  world *w = *state;
  build *second = rename_with_backlog(w, NULL);
  enqueue(w, PLACED, "k");
  end_build(w, second, NULL);
  const build *last = DECLARE(w, MOVED(PLACED, "a", "Billing", "b"));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, last, "ab"), "a:k1 b:k2 a:k3 ");
  resend_both_names(w);
  assert_string_equal(deliver(w, last, "ba"), "a:k1 b:k2 a:k3 ");
}

static void a_resend_after_a_rollback_leaves_out_nothing_that_went_to_the_newer_name(void **state) {
  world *w = *state;
  end_build(w, rename_with_backlog(w, NULL), NULL);
  const build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "ab"), "a:k1 b:k2 ");
  resend_both_names(w);
  assert_string_equal(deliver(w, old, "ba"), "a:k1 b:k2 ");
}

static void a_resend_to_either_of_two_swapped_names_is_refused_until_both_are_paused(void **state) {
  world *w = *state;
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"), HANDLER(PAID, "b", "Mail"));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "ab"), "a:k1 ");
  enqueue(w, PAID, "z");
  assert_string_equal(deliver(w, old, "ab"), "b:z1 ");
  end_build(w, old, NULL);
  DECLARE(w, MOVED(PLACED, "b", "Billing", "a"), MOVED(PAID, "a", "Mail", "b"));
  trilha_error error;
  assert_non_null(strstr(resend(w, "b", &error), "pause both names"));
  resend_both_names(w);
  assert_int_equal(count(w, "outbox_lane"), 2);
}

static void a_plain_relay_that_sends_batches_follows_the_move(void **state) {
  world *w = *state;
  route_to_both_names(w);
  w->batches = true;
  assert_string_equal(deliver(w, NULL, "b"), "");
  assert_string_equal(deliver(w, NULL, "ab"), "a:k1 a:k2 b:k3 b:k4 ");
  assert_int_equal(count(w, "outbox_lane"), 0);
}

static void a_host_can_ask_for_the_messages_whose_handlers_are_all_elsewhere(void **state) {
  world *w = *state;
  const build *b = route_to_both_names(w);
  w->delivers_elsewhere = true;
  assert_string_equal(deliver(w, b, "a"), "a:k1 a:k2 a:k3[a>b] a:k4[a>b] ");
  assert_string_equal(deliver(w, b, "b"), "b:k1[a>b] b:k2[a>b] b:k3 b:k4 ");
}

static void a_message_that_is_settled_without_a_call_does_not_close_a_breaker(void **state) {
  world *w = *state;
  const build *b = rename_with_backlog(w, NULL);
  w->refused = "a:k1";
  w->refusal = TRILHA_UNAVAILABLE;
  assert_string_equal(deliver(w, b, "a"), "");
  const char *failing = trilha_test_store_is_postgres() ? "outbox_breaker WHERE failing_since IS NOT NULL"
                                                        : "outbox_breaker WHERE failing_since_us IS NOT NULL";
  assert_int_equal(count(w, failing), 1);
  trilha_producer_run(&w->producer, "UPDATE {p}outbox_lane SET state = 'X'");
  add_route(w, "a");
  enqueue(w, PLACED, "z");
  assert_string_equal(deliver(w, b, "a"), "");
  assert_int_equal(count(w, "outbox_delivery"), 1);
  assert_int_equal(count(w, failing), 1);
}

static void a_handler_that_leaves_a_shared_destination_no_longer_holds_up_its_neighbour(void **state) {
  world *w = *state;
  add_route(w, "a");
  build *old = DECLARE(w, LISTENER("a", "Billing"), LISTENER("a", "Mail"));
  add_route(w, "b");
  const build *b = DECLARE(w, MOVED_LISTENER("b", "Billing", "a"), LISTENER("a", "Mail"));
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, b, "b"), "");
  assert_string_equal(deliver(w, old, "a"), "a:k1 ");
  end_build(w, old, b);
  enqueue(w, PLACED, "k");
  enqueue(w, PLACED, "k");
  w->refused = "b:k2";
  assert_string_equal(deliver(w, b, "ba"), "a:k2[a>b] a:k3[a>b] ");
}

static bool is_replaced(world *w, process p) {
  trilha_relay_wake(p.relay);
  return atomic_load(&w->replacements) > 0;
}

static void a_build_that_was_forgotten_does_not_repeat_a_handler_that_has_moved(void **state) {
  world *w = *state;
  add_route(w, "a");
  build *frozen = DECLARE(w, LISTENER("a", "Billing"), LISTENER("a", "Mail"));
  end_build(w, frozen, NULL);
  add_route(w, "b");
  const build *b = DECLARE(w, MOVED_LISTENER("b", "Billing", "a"), LISTENER("a", "Mail"));
  enqueue(w, PLACED, "k");
  const process stale = start(w, frozen, "a");
  WAIT_UNTIL(is_replaced(w, stale));
  stop(stale);
  assert_int_equal(atomic_load(&w->replacements), 1);
  assert_int_equal(count(w, "outbox_build"), 1);
  assert_int_equal(count(w, "outbox_lane WHERE state = 'R' AND attempts = 0 AND error_code IS NULL"), 2);
  assert_string_equal(deliver(w, b, "b"), "b:k1 ");
  const process p = start(w, b, "a");
  WAIT_UNTIL(count(w, "outbox_lane") == 0);
  stop(p);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "b:k1 a:k1[a>b] ");
}

static void a_message_that_is_read_while_its_step_begins_runs_once(void **state) {
  world *w = *state;
  add_route(w, "a");
  build *old = DECLARE(w, LISTENER("a", "Billing"), LISTENER("a", "Mail"));
  add_route(w, "b");
  const build *b = DECLARE(w, MOVED_LISTENER("b", "Billing", "a"), LISTENER("a", "Mail"));
  const process p = start(w, b, "a");
  WAIT_UNTIL(count(w, "outbox_worker") == 1);
  trilha_producer step = trilha_producer_open(w->fixture, false);
  char sql[256];
  (void)snprintf(sql, sizeof sql,
                 "BEGIN; UPDATE {p}outbox_build SET starts_until = NULL WHERE build = '%.64s'; "
                 "SELECT {p}outbox_follow_builds(false, true)",
                 old->id);
  trilha_producer_run(&step, sql);
  enqueue(w, PLACED, "k");
  WAIT_UNTIL(trilha_producer_count(&w->producer,
                                   "SELECT count(*) FROM pg_locks WHERE NOT granted AND "
                                   "relation = '{p}outbox_move'::regclass") > 0);
  trilha_producer_run(&step, "COMMIT");
  trilha_producer_close(&step);
  WAIT_UNTIL(count(w, "outbox_delivery") == 1);
  stop(p);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:k1[a>b] ");
  assert_string_equal(deliver(w, b, "b"), "b:k1 ");
}

static void a_lane_that_a_save_has_leased_waits_like_any_other(void **state) {
  world *w = *state;
  const build *b = rename_with_backlog(w, NULL);
  const process p = start(w, b, "b");
  static const char id[] = "0b767a61-82e6-4978-b826-563ee88b6727";
  char owner[64], sql[512], report[512];
  int64_t lease_ms = 0;
  trilha_producer_run(&w->producer, "BEGIN");
  WAIT_UNTIL((lease_ms = trilha_relay_reserve(p.relay, "b", id, owner, sizeof owner)) > 0);
  (void)snprintf(sql, sizeof sql,
                 "SELECT split_part({p}outbox_save('acme', 'nota', 'k', '%s', '1.0.0', '{}', 'faturamento', '%s', "
                 "'%s', NULL, NULL, NULL, NULL, '{b}', 1, '%s', %lld), chr(10), 2)",
                 PLACED, id, id, owner, (long long)lease_ms);
  trilha_producer_text(&w->producer, sql, report, sizeof report);
  assert_non_null(strstr(report, "\"is_plain\":false"));
  trilha_producer_run(&w->producer, "COMMIT");
  trilha_relay_end_reservation(p.relay, "b", id, TRILHA_RESERVATION_COMMITTED, report, NULL);
  WAIT_UNTIL(count(w, "outbox_lane WHERE error_code = 'HANDLER_MOVING'") == 1);
  stop(p);
  assert_int_equal(w->calls.size, 0);
}

/* --- whole -------------------------------------------------------------------------------------------------------- */

static void a_message_is_left_to_the_build_that_has_more_handlers_for_it(void **state) {
  world *w = *state;
  add_route(w, "a");
  const build *old = DECLARE(w, LISTENER("a", "Billing"), HANDLER(PAID, "a", "Billing"));
  build *b = DECLARE(w, LISTENER("a", "Billing"), LISTENER("a", "Mail"), HANDLER(PAID, "a", "Billing"));
  enqueue(w, PAID, "k");
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "a"), "a:k1 ");
  assert_int_equal(count(w, "outbox_lane WHERE error_code = 'NO_HANDLER' AND attempts = 0"), 1);
  assert_int_equal(count(w, "outbox_tenant_breaker"), 0);
  const process p = start(w, b, "a");
  WAIT_UNTIL(count(w, "outbox_lane") == 0);
  stop(p);
  assert_string_equal(trilha_buffer_text(&w->calls).data, "a:k1 a:k2 ");
  end_build(w, b, old);
  enqueue(w, PLACED, "k");
  assert_string_equal(deliver(w, old, "a"), "a:k3 ");
}

/* --- under traffic ------------------------------------------------------------------------------------------------ */

static void enqueue_round(const world *w) {
  for (int key = 0; key < KEYS; key++) enqueue(w, key % 3 == 0 ? PAID : PLACED, (char[]){(char)('m' + key), '\0'});
  for (int key = 0; key < KEYS; key++) enqueue(w, key % 2 == 0 ? PAID : PLACED, (char[]){(char)('m' + key), '\0'});
}

/* Each deployment first runs a replica that serves only the new name, so that messages wait there. */
static void renames_under_traffic_deliver_each_message_once_and_in_order(void **state) {
  world *w = *state;
  static const char *const names[] = {"a", "b", "c", "a"}, *const known[] = {"a", "ab", "abc", "abc"};
  int64_t rounds = 0, next[KEYS] = {0};
  build *old = DECLARE(w, HANDLER(PLACED, "a", "Billing"), HANDLER(PAID, "a", "Billing"));
  process running = start(w, old, "a");
  for (size_t i = 1; i < sizeof names / sizeof *names; i++, rounds += 4) {
    trilha_declared items[] = {HANDLER(PLACED, "", "Billing"), HANDLER(PAID, "", "Billing")};
    items[0].name = items[1].name = trilha_text_of(names[i]);
    items[0].formerly = items[1].formerly = trilha_text_of(names[i - 1]);
    build *b = declare(w, items, 2);
    const process first = start(w, b, names[i]);
    enqueue_round(w);
    stop(running);
    enqueue_round(w);
    end_build(w, old, b);
    add_route(w, names[i - 1]);
    enqueue_round(w);
    running = start(w, b, known[i]);
    enqueue_round(w);
    stop(first);
    old = b;
  }
  WAIT_UNTIL(count(w, "outbox_lane") == 0);
  stop(running);
  for (const char *call = trilha_buffer_text(&w->calls).data; *call != '\0'; call = strchr(call, ' ') + 1)
    assert_int_equal(strtoll(call + 3, NULL, 10), ++next[call[2] - 'm']);
  for (int key = 0; key < KEYS; key++) assert_int_equal(next[key], 2 * rounds);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_message_waits_for_its_predecessor_at_the_former_name_and_holds_up_nothing_else),
      TEST(a_dead_predecessor_holds_its_follower_until_its_retry_succeeds),
      TEST(discarding_the_predecessor_ends_the_wait),
      TEST(a_predecessor_that_ends_before_the_pause_is_stored_is_not_missed),
      TEST(a_destination_that_is_renamed_keeps_the_order_across_its_types),
      TEST(a_type_that_is_added_with_a_rename_keeps_the_order_beside_the_old_build),
      TEST(a_type_that_is_added_after_a_reverted_rename_keeps_the_order),
      TEST(a_pattern_moves_with_all_of_its_types),
      TEST(a_chain_of_moves_that_returns_to_its_start_keeps_the_order),
      TEST(a_rolled_back_build_follows_the_move),
      ON_POSTGRES(TEST(a_producer_that_still_sees_the_old_route_does_not_overtake)),
      TEST(a_later_message_at_the_former_name_waits_too),
      TEST(a_delayed_message_runs_where_the_handler_is_when_it_falls_due),
      TEST(a_message_that_reaches_both_names_runs_at_one),
      TEST(a_message_that_ran_at_the_other_name_is_nobodys_predecessor),
      TEST(a_lane_ends_whose_worker_died_after_its_messages_lost_the_destination),
      TEST(a_pause_of_the_new_name_holds_the_messages_at_the_former_one),
      TEST(after_a_rollback_a_tenants_pause_of_the_name_in_the_code_holds_its_messages),
      TEST(a_resend_to_a_paused_handler_leaves_out_nothing_that_went_to_its_former_name),
      TEST(a_resend_after_a_move_back_keeps_the_order),
      TEST(a_resend_after_a_rollback_leaves_out_nothing_that_went_to_the_newer_name),
      TEST(a_resend_to_either_of_two_swapped_names_is_refused_until_both_are_paused),
      TEST(a_plain_relay_that_sends_batches_follows_the_move),
      TEST(a_host_can_ask_for_the_messages_whose_handlers_are_all_elsewhere),
      TEST(a_message_that_is_settled_without_a_call_does_not_close_a_breaker),
      TEST(a_handler_that_leaves_a_shared_destination_no_longer_holds_up_its_neighbour),
      TEST(a_build_that_was_forgotten_does_not_repeat_a_handler_that_has_moved),
      ON_POSTGRES(TEST(a_message_that_is_read_while_its_step_begins_runs_once)),
      ON_POSTGRES(TEST(a_lane_that_a_save_has_leased_waits_like_any_other)),
      TEST(a_message_is_left_to_the_build_that_has_more_handlers_for_it),
      TEST(renames_under_traffic_deliver_each_message_once_and_in_order),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
