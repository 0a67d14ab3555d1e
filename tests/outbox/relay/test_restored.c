/* relay: what a restore needs of enqueue, claim, fetch and settle. Tables are set back with SQL under a live lease. */
#include "relay/destination.h"

#include "base/arena.h"
#include "outbox/outbox.h"
#include "trilha/restore.h"

static const trilha_text EVERYTHING = {"everything", 10};

typedef struct stale_worker {
  trilha_outbox *outbox;
  trilha_outbox_store *store;
  trilha_arena arena;
  trilha_lane_lease lease;
  trilha_outbox_row last;
  size_t fetched;
} stale_worker;

static void claim(stale_worker *w, const trilha_fixture *f) {
  const trilha_claim asked = {.destination = EVERYTHING,
                              .owner = TRILHA_TEXT("worker"),
                              .after = TRILHA_TEXT(""),
                              .lanes = 1,
                              .quota = 1,
                              .lease_ms = 3600000};
  size_t count = 0;
  trilha_text after;
  *w = (stale_worker){.outbox = trilha_producer_outbox(f)};
  w->store = w->outbox->store;
  CHECKED(w->store->op->claim(w->store, &asked, &w->arena, &w->lease, &count, &after, error));
  assert_int_equal(count, 1);
}

static trilha_status keep_row(void *user, const trilha_outbox_row *row, trilha_error *err) {
  stale_worker *w = user;
  (void)err;
  w->last = *row;
  w->fetched++;
  return TRILHA_OK;
}

static size_t fetch(stale_worker *w) {
  const trilha_fetch_limits limits = {.run = 16, .run_bytes = 1 << 20, .bytes = INT64_MAX};
  w->fetched = 0;
  CHECKED(w->store->op->fetch(w->store, EVERYTHING, &w->lease, 1, limits, &w->arena, keep_row, w, error));
  return w->fetched;
}

/* Confirms all that was fetched. */
static bool settle(stale_worker *w) {
  trilha_lane_outcome o = {.lease = &w->lease,
                           .next_sequence = w->last.aggregate_sequence + 1,
                           .kind = TRILHA_LANE_DRAINED,
                           .last = &w->last};
  CHECKED(w->store->op->settle(w->store, EVERYTHING, &o, 1, NULL, error));
  return o.settled;
}

static void end(stale_worker *w) {
  trilha_arena_done(&w->arena);
  trilha_outbox_close(w->outbox);
}

/* As a restore of the empty outbox: every counter starts again. */
static void restore_empty(const trilha_producer *p) {
  if (p->pg != NULL) {
    trilha_producer_run(p,
                        "TRUNCATE {p}outbox_lane, {p}outbox_message, {p}outbox_aggregate RESTART IDENTITY; "
                        "ALTER SEQUENCE {p}outbox_lease_token RESTART");
    return;
  }
  trilha_producer_run(p, "DELETE FROM {p}outbox_lane");
  trilha_producer_run(p, "DELETE FROM {p}outbox_message");
  trilha_producer_run(p, "DELETE FROM {p}outbox_aggregate");
  trilha_producer_run(p, "UPDATE {p}outbox_fencing SET token = 0");
}

static void a_lease_from_before_a_restore_fetches_renews_and_confirms_nothing(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  stale_worker stale, fresh;
  trilha_producer_say(&p, "acme", "1");
  claim(&stale, *state);
  assert_int_equal(fetch(&stale), 1);
  restore_empty(&p);
  trilha_producer_say(&p, "other", "9");
  claim(&fresh, *state);
  assert_int_equal(fresh.lease.aggregate_id, stale.lease.aggregate_id);
  assert_false(settle(&stale));
  assert_int_equal(fetch(&stale), 0);
  REFUSED(stale.store->op->renew(stale.store, EVERYTHING, &stale.lease, 1000, error), "LEASE_LOST");
  assert_int_equal(fetch(&fresh), 1);
  assert_true(settle(&fresh));
  end(&stale);
  end(&fresh);
  trilha_producer_close(&p);
}

/* The backup holds the lease, but not the second message that was sent under it. */
static void a_restored_lease_does_not_confirm_a_message_that_took_a_lost_ones_sequence(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  stale_worker w;
  trilha_producer_say(&p, "acme", "1");
  claim(&w, *state);
  trilha_producer_say(&p, "acme", "1");
  assert_int_equal(fetch(&w), 2);
  trilha_producer_run(&p, "DELETE FROM {p}outbox_message WHERE aggregate_sequence = 2");
  trilha_producer_run(&p, "UPDATE {p}outbox_aggregate SET last_sequence = 1");
  w.lease.server_us--; /* a restored PostgreSQL server has started again */
  trilha_producer_say(&p, "acme", "1");
  assert_false(settle(&w));
  assert_status(&p, "1", 2, "Pending");
  assert_int_equal(fetch(&w), 2); /* the lease itself stands */
  assert_true(settle(&w));
  end(&w);
  trilha_producer_close(&p);
}

static trilha_status keep_standing(void *user, const trilha_outbox_standing *s) {
  *(bool *)user = s->held == 1 && trilha_text_is(s->held_because, "DISPATCH_HELD");
  return TRILHA_OK;
}

static void nothing_is_claimed_while_dispatch_is_held(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_outbox *outbox = trilha_producer_outbox(*state);
  static destination d = DESTINATION;
  bool shown = false;
  trilha_producer_say(&p, "acme", "1");
  trilha_producer_run(&p, "UPDATE {p}outbox_state SET dispatch_held = true");
  assert_int_equal(drain(*state, &d, 1).sent, 0);
  CHECKED(trilha_outbox_status(outbox, keep_standing, &shown, error));
  assert_true(shown);
  trilha_producer_run(&p, "UPDATE {p}outbox_state SET dispatch_held = false");
  assert_int_equal(drain(*state, &d, 1).sent, 1);
  trilha_outbox_close(outbox);
  trilha_producer_close(&p);
}

static trilha_status keep_backlog(void *user, const trilha_outbox_gauge *g) {
  if (trilha_text_is(g->name, "backlog") && trilha_text_is(g->label, "everything")) *(int64_t *)user = g->value;
  return TRILHA_OK;
}

static void sequences_jump_to_the_minimum_and_previous_sequence_stays_true(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  trilha_outbox *outbox = trilha_producer_outbox(*state);
  static destination d = DESTINATION;
  char refusal[256];
  int64_t backlog = 0;
  trilha_producer_say(&p, "acme", "old");
  trilha_producer_run(&p, "UPDATE {p}outbox_state SET minimum_sequence = 1001");
  assert_false(trilha_producer_try(&p, "UPDATE {p}outbox_state SET minimum_sequence = 5", refusal, sizeof refusal));
  CHECKED(trilha_outbox_route_add(outbox, TRILHA_TEXT("nota.*"), TRILHA_TEXT("everything"), error));
  assert_int_equal(trilha_producer_say(&p, "acme", "old").aggregate_sequence, 1001);
  assert_int_equal(trilha_producer_say(&p, "acme", "old").aggregate_sequence, 1002);
  CHECKED(trilha_outbox_gauges(outbox, keep_backlog, &backlog, error));
  assert_int_equal(backlog, 3);
  assert_int_equal(drain(*state, &d, 1).sent, 3);
  assert_int_equal(trilha_producer_say(&p, "acme", "new").aggregate_sequence, 1001);
  assert_int_equal(drain(*state, &d, 1).sent, 1);
  const int64_t previous[] = {0, 1, 1001, 0};
  for (size_t i = 0; i < 4; i++) assert_int_equal(d.items[i].previous, previous[i]);
  trilha_outbox_close(outbox);
  trilha_producer_close(&p);
}

enum { AFTER_RESTORE = 1001 };

static void restore(const trilha_fixture *f) {
  const trilha_restore_options options = {
      .user = TRILHA_TEXT("ana"), .reason = TRILHA_TEXT("a disk"), .next_sequence = AFTER_RESTORE};
  trilha_outbox *outbox = trilha_producer_outbox(f);
  trilha_restore *steps = NULL;
  CHECKED(trilha_restore_of_outbox(outbox, &steps, error));
  CHECKED(trilha_restore_begin(steps, &options, error));
  CHECKED(trilha_restore_finish(steps, &options, error));
  trilha_restore_free(steps);
  trilha_outbox_close(outbox);
}

/* The destination has had other messages under the numbers from before the restore. */
static trilha_status refuse_old_numbers(void *user, const trilha_envelope *e, trilha_error *error) {
  if (e->aggregate_sequence >= AFTER_RESTORE) return receive(user, e, error);
  snprintf(error->code, sizeof error->code, "AGGREGATE_SEQUENCE_REUSED");
  return error->status = TRILHA_INVALID;
}

/* Runs of two: a renumbered predecessor is in the same run, or in an earlier one. */
static void a_message_names_its_renumbered_predecessor_by_the_number_that_was_sent(void **state) {
  trilha_producer p = trilha_producer_open(*state, true);
  static destination d = DESTINATION;
  const trilha_transport transport = {EVERYTHING, refuse_old_numbers, &d, .guarantee = TRILHA_GUARANTEE_DURABLE};
  trilha_relay_options options = fast(*state, &transport, 1);
  options.run = 2;
  trilha_producer_say(&p, "acme", "1");
  assert_int_equal(drain(*state, &d, 1).sent, 1);
  for (int i = 0; i < 3; i++) trilha_producer_say(&p, "acme", "1");
  restore(*state);
  assert_int_equal(drain_with(options, 2).sent, 3);
  trilha_producer_say(&p, "acme", "1");
  assert_int_equal(drain_with(options, 1).sent, 1);
  for (size_t i = 1; i < 5; i++) {
    assert_int_equal(d.items[i].sequence, AFTER_RESTORE + i - 1);
    assert_int_equal(d.items[i].previous, d.items[i - 1].sequence);
  }
  trilha_producer_close(&p);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_lease_from_before_a_restore_fetches_renews_and_confirms_nothing),
      TEST(a_restored_lease_does_not_confirm_a_message_that_took_a_lost_ones_sequence),
      TEST(nothing_is_claimed_while_dispatch_is_held),
      TEST(sequences_jump_to_the_minimum_and_previous_sequence_stays_true),
      TEST(a_message_names_its_renumbered_predecessor_by_the_number_that_was_sent),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
