/* relay: a new destination gets the stored messages of its types, once and before any newer one. */
#include <libpq-fe.h>
#include <stdatomic.h>

#include "outbox/declare.h"
#include "outbox/outbox.h"
#include "relay/destination.h"
#include "store/backfill.h"
#include "support/cases.h"
#include "trilha/pause.h"
#include "trilha/purge.h"

#define ITEM(type, name_, place_, ...) \
  { .type_pattern = TRILHA_TEXT(type), .name = TRILHA_TEXT(name_), .place = TRILHA_TEXT(place_), __VA_ARGS__ }
#define FROM_START .from = TRILHA_TEXT("start")
#define ITEMS(...) \
  .items = (trilha_declared[]){__VA_ARGS__}, .count = sizeof((trilha_declared[]){__VA_ARGS__}) / sizeof(trilha_declared)
#define BUILD(...) (&(trilha_declaration){ITEMS(__VA_ARGS__), .former_line = "formerly: '{}'"})
#define SEARCH     ITEM("paid", "search", "Search.on", FROM_START)

typedef struct world {
  const trilha_fixture *f;
  trilha_producer p;
  trilha_outbox *outbox;
  trilha_arena arena;
} world;

static world begin(void **state) {
  return (world){.f = *state, .p = trilha_producer_open(*state, true), .outbox = trilha_producer_outbox(*state)};
}

static void end(world *w) {
  trilha_arena_done(&w->arena);
  trilha_outbox_close(w->outbox);
  trilha_producer_close(&w->p);
}

static void begin_transaction(const trilha_producer *p) {
  trilha_producer_run(p, p->pg != NULL ? "BEGIN" : "BEGIN IMMEDIATE");
}

static void enqueue_in(const trilha_producer *p, const char *key, const char *type) {
  trilha_message m = trilha_producer_message("acme", key);
  trilha_enqueued enqueued;
  m.message_type = trilha_text_of(type);
  CHECKED(trilha_producer_enqueue(p, &m, &enqueued, error));
}

static void enqueue(const trilha_producer *p, const char *key, const char *type, int times) {
  begin_transaction(p);
  for (int i = 0; i < times; i++) enqueue_in(p, key, type);
  trilha_producer_run(p, "COMMIT");
}

static trilha_past declare(world *w, const trilha_declaration *declaration) {
  trilha_declared_result result;
  CHECKED(trilha_outbox_declare(w->outbox, declaration, &w->arena, &result, error));
  return result.placements[0].past;
}

static void assert_refused(world *w, const trilha_declaration *declaration, const char *code) {
  static const char rows[] =
      "SELECT (SELECT count(*) FROM {p}outbox_backfill_type) + "
      "(SELECT count(*) FROM {p}outbox_route) + (SELECT count(*) FROM {p}outbox_declared)";
  const int64_t before = trilha_producer_count(&w->p, rows);
  trilha_declared_result result;
  trilha_error err = {0};
  assert_int_not_equal(trilha_outbox_declare(w->outbox, declaration, &w->arena, &result, &err), TRILHA_OK);
  assert_string_equal(err.code, code);
  assert_int_equal(trilha_producer_count(&w->p, rows), before);
}

static void route(world *w, const char *pattern, const char *name) {
  CHECKED(trilha_outbox_route_add(w->outbox, trilha_text_of(pattern), trilha_text_of(name), error));
}

static void route_from(world *w, const char *pattern, const char *from) {
  bool is_new = false;
  CHECKED(trilha_outbox_route_add_from(w->outbox, trilha_text_of(pattern), TRILHA_TEXT("search"), trilha_text_of(from),
                                       &is_new, error));
  assert_true(is_new);
}

/* Runs a relay until nothing is due. `expected` has key:sequence/previous for each message, by key. */
static void assert_sends(const world *w, const char *name, const char *expected) {
  destination *d = calloc(1, sizeof *d);
  char sent[512] = "";
  assert_non_null(d);
  pthread_mutex_init(&d->lock, NULL);
  const trilha_transport transport = {trilha_text_of(name), receive, d, .guarantee = TRILHA_GUARANTEE_DURABLE};
  drain_with(fast(w->f, &transport, 1), 1);
  for (int key = 'a'; key <= 'z'; key++)
    for (const seen *s = d->items; s < d->items + d->count; s++)
      if (s->key[0] == key)
        (void)snprintf(sent + strlen(sent), 24, "%c:%d/%d ", key, (int)s->sequence, (int)s->previous);
  free(d);
  assert_string_equal(sent, expected);
}

static trilha_status keep(void *user, const trilha_outbox_backfill *backfill) {
  *(trilha_outbox_backfill *)user = *backfill;
  return TRILHA_OK;
}

/* Of its texts only the size is valid. */
static trilha_outbox_backfill progress(const world *w) {
  trilha_outbox_backfill backfill = {0};
  CHECKED(trilha_outbox_backfills(w->outbox, keep, &backfill, error));
  return backfill;
}

/* One step of the smallest batch. */
static trilha_backfill_step step(const world *w, const char *worker) {
  trilha_backfill_step s = {0};
  CHECKED(trilha_backfill_take_step(w->outbox->store, trilha_text_of(worker), &s, error));
  return s;
}

static void step_until(const world *w, trilha_backfill_state state) {
  const trilha_deadline deadline = trilha_deadline_in_ms(PATIENCE_MS);
  while (progress(w).state != state) {
    assert_false(trilha_deadline_passed(deadline));
    if (!step(w, "test").advanced) trilha_clock_sleep_ms(5);
  }
}

static int64_t claimable(const world *w) {
  return trilha_producer_count(
      &w->p, w->p.pg != NULL ? "SELECT count(*) FROM {p}outbox_breaker JOIN {p}outbox_destination "
                               "USING (destination) WHERE name = 'search' AND NOT dispatch_held"
                             : "SELECT count(*) FROM {p}outbox_hold WHERE name = 'search' AND dispatch IS NULL");
}

static int64_t purge(const world *w) {
  const trilha_purge_options options = {.inbox_ms = -1, .user = TRILHA_TEXT("ana"), .reason = TRILHA_TEXT("old")};
  trilha_purged purged;
  trilha_clock_sleep_ms(5); /* SQLite's triggers round times to milliseconds */
  CHECKED(trilha_outbox_purge(w->outbox, &options, NULL, NULL, &purged, error));
  return purged.messages.rows;
}

static void a_new_handler_gets_the_stored_messages_of_its_types_first_and_no_other_runs_again(void **state) {
  world w = begin(state);
  enqueue(&w.p, "a", "paid", 2);
  enqueue(&w.p, "a", "other", 1);
  enqueue(&w.p, "b", "paid", 1);
  enqueue(&w.p, "c", "other", 1);
  assert_sends(&w, "everything", "a:1/0 a:2/1 a:3/2 b:1/0 c:1/0 ");
  assert_int_equal(declare(&w, BUILD(SEARCH)), TRILHA_PAST_STARTED);
  enqueue(&w.p, "a", "paid", 1);
  enqueue(&w.p, "d", "paid", 1);
  assert_sends(&w, "search", "a:1/0 a:2/1 a:4/2 b:1/0 d:1/0 ");
  assert_sends(&w, "everything", "a:4/3 d:1/0 ");
  const trilha_outbox_backfill result = progress(&w);
  assert_int_equal(result.state, TRILHA_BACKFILL_ENDED);
  assert_int_equal(result.found, 3);
  assert_int_equal(result.erased + result.overtaken + (int64_t)result.purged_before.size, 0);
  enqueue(&w.p, "b", "paid", 1);
  assert_sends(&w, "search", "b:2/1 ");
  end(&w);
}

static void a_route_that_came_before_the_handler_changes_nothing(void **state) {
  world w = begin(state);
  enqueue(&w.p, "a", "paid", 1);
  route(&w, "paid", "search");
  enqueue(&w.p, "a", "paid", 1);
  enqueue(&w.p, "b", "paid", 1);
  const trilha_declaration listener = {
      ITEMS(ITEM("paid", "search", "Search.on", FROM_START, .role = TRILHA_ROLE_LISTENER)),
      .routes = TRILHA_ROUTES_RESTORE};
  assert_int_equal(declare(&w, &listener), TRILHA_PAST_STARTED);
  assert_sends(&w, "search", "a:1/0 a:2/1 b:1/0 ");
  end(&w);
}

static void a_route_that_comes_after_the_handler_finds_its_lanes_held(void **state) {
  world w = begin(state);
  enqueue(&w.p, "a", "paid", 1);
  assert_int_equal(declare(&w, &(trilha_declaration){ITEMS(SEARCH), .routes = TRILHA_ROUTES_KEEP}),
                   TRILHA_PAST_STARTED);
  assert_string_equal(step(&w, "test").destination, "");
  assert_int_equal(progress(&w).state, TRILHA_BACKFILL_UNROUTED);
  route(&w, "paid", "search");
  enqueue(&w.p, "a", "paid", 1);
  assert_int_equal(claimable(&w), 0);
  assert_sends(&w, "search", "a:1/0 a:2/1 ");
  end(&w);
}

/* A host declares a destination's handlers to each outbox that it reads, whichever of them has their types. */
static void a_type_of_another_outbox_does_not_hold_the_destination(void **state) {
  world w = begin(state);
  route(&w, "paid", "everything");
  route(&w, "note.*", "everything");
  trilha_producer_run(&w.p, "DELETE FROM {p}outbox_route WHERE type_pattern = '*'");
  trilha_producer_run(&w.p, "DELETE FROM {p}outbox_route_history WHERE type_pattern = '*'");
  enqueue(&w.p, "a", "note.new", 1);
  enqueue(&w.p, "a", "paid", 1);
  const trilha_declaration two_outboxes = {ITEMS(SEARCH, ITEM("note.new", "search", "Search.note", FROM_START),
                                                 ITEM("shipped", "search", "Search.ship", FROM_START)),
                                           .routes = TRILHA_ROUTES_RESTORE};
  route(&w, "paid", "search");
  assert_int_equal(declare(&w, &two_outboxes), TRILHA_PAST_STARTED);
  assert_int_equal(progress(&w).state, TRILHA_BACKFILL_UNROUTED);
  route(&w, "note.new", "search");
  assert_sends(&w, "search", "a:1/0 a:2/1 ");
  assert_int_equal(declare(&w, &two_outboxes), TRILHA_PAST_NONE);
  end(&w);
}

static void a_request_without_a_route_or_a_live_build_is_forgotten(void **state) {
  world w = begin(state);
  route(&w, "other", "search");
  declare(&w, &(trilha_declaration){ITEMS(SEARCH), .routes = TRILHA_ROUTES_KEEP});
  trilha_producer_run(&w.p, w.p.pg != NULL ? "UPDATE {p}outbox_backfill SET requested_at = '2020-01-01'"
                                           : "UPDATE {p}outbox_backfill SET requested_us = 0");
  step(&w, "test");
  assert_int_equal(claimable(&w), 0);
  trilha_producer_run(&w.p, "DELETE FROM {p}outbox_declared");
  enqueue(&w.p, "a", "other", 1);
  assert_sends(&w, "search", "a:1/0 ");
  assert_int_equal(trilha_producer_count(&w.p, "SELECT count(*) FROM {p}outbox_backfill_type"), 0);
  end(&w);
}

static void a_time_selects_by_enqueue_and_a_second_pattern_joins_before_the_first_delivery(void **state) {
  world w = begin(state);
  char since[TRILHA_TIMESTAMP_SIZE];
  enqueue(&w.p, "a", "note", 1);
  enqueue(&w.p, "a", "paid.card", 1);
  trilha_clock_sleep_ms(5);
  trilha_timestamp_format(trilha_clock_wall_us(), since);
  trilha_clock_sleep_ms(5);
  enqueue(&w.p, "a", "paid.cash", 1);
  route_from(&w, "paid.*", since);
  step_until(&w, TRILHA_BACKFILL_ENDED);
  route_from(&w, "note", "start");
  assert_sends(&w, "search", "a:1/0 a:3/1 ");
  assert_int_equal(progress(&w).found, 2);
  end(&w);
}

static void it_never_repeats_after_a_return_or_a_rename(void **state) {
  world w = begin(state);
  enqueue(&w.p, "a", "paid", 1);
  declare(&w, BUILD(SEARCH));
  assert_sends(&w, "search", "a:1/0 ");
  CHECKED(trilha_outbox_route_remove(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("search"), error));
  assert_int_equal(declare(&w, BUILD(SEARCH)), TRILHA_PAST_NONE);
  trilha_producer_run(&w.p, "DELETE FROM {p}outbox_build; DELETE FROM {p}outbox_declared");
  assert_int_equal(
      declare(&w, BUILD(ITEM("paid", "index", "Search.on", FROM_START, .formerly = TRILHA_TEXT("search")))),
      TRILHA_PAST_NONE);
  assert_int_equal(declare(&w, BUILD(ITEM("paid", "index", "Search.on", FROM_START))), TRILHA_PAST_NONE);
  assert_sends(&w, "index", "");
  assert_sends(&w, "search", "");
  end(&w);
}

static void a_rename_waits_for_the_backfill_of_the_former_name(void **state) {
  static const char begun[] = "SELECT count(*) FROM {p}outbox_route_named WHERE destination_name = 'index'";
  const trilha_declaration *renamed = BUILD(ITEM("paid", "index", "Search.on", .formerly = TRILHA_TEXT("search")));
  world w = begin(state);
  enqueue(&w.p, "a", "paid", 1);
  declare(&w, BUILD(SEARCH));
  trilha_producer_run(&w.p, "DELETE FROM {p}outbox_build; DELETE FROM {p}outbox_declared");
  declare(&w, renamed);
  assert_int_equal(trilha_producer_count(&w.p, begun), 0);
  step_until(&w, TRILHA_BACKFILL_ENDED);
  declare(&w, renamed);
  assert_int_equal(trilha_producer_count(&w.p, begun), 1);
  end(&w);
}

static void a_handler_that_has_been_getting_messages_ignores_it(void **state) {
  world w = begin(state);
  trilha_error err = {0};
  bool is_new = false;
  enqueue(&w.p, "a", "paid", 1);
  route(&w, "paid", "search");
  enqueue(&w.p, "a", "paid", 1);
  assert_sends(&w, "search", "a:2/0 ");
  assert_int_equal(trilha_outbox_route_add_from(w.outbox, TRILHA_TEXT("paid"), TRILHA_TEXT("search"),
                                                TRILHA_TEXT("start"), &is_new, &err),
                   TRILHA_CONFLICT);
  assert_string_equal(err.code, "BACKFILL_REFUSED");
  assert_int_equal(declare(&w, BUILD(SEARCH)), TRILHA_PAST_IGNORED);
  assert_int_equal(declare(&w, BUILD(SEARCH)), TRILHA_PAST_NONE);
  enqueue(&w.p, "a", "paid", 1);
  assert_sends(&w, "search", "a:3/2 ");
  end(&w);
}

static void a_shared_destination_or_a_bad_time_is_refused_before_any_change(void **state) {
  world w = begin(state);
  assert_refused(&w, BUILD(SEARCH, ITEM("paid", "search", "Mail.on", .formerly = {0})), "BACKFILL_REFUSED");
  assert_refused(&w, BUILD(ITEM("paid", "search", "Search.on", .from = TRILHA_TEXT("2027-01-01T00:00:00"))),
                 "BACKFILL_FROM_INVALID");
  assert_refused(&w, BUILD(ITEM("paid", "search", "Search.on", .from = TRILHA_TEXT("2999-01-01T00:00:00Z"))),
                 "BACKFILL_FROM_INVALID");
  route(&w, "other", "search");
  enqueue(&w.p, "a", "other", 1);
  assert_sends(&w, "search", "a:1/0 ");
  assert_refused(&w, BUILD(ITEM("note", "notes", "Notes.on", FROM_START), SEARCH), "BACKFILL_REFUSED");
  end(&w);
}

static void erased_messages_are_left_out_and_a_purge_waits(void **state) {
  world w = begin(state);
  enqueue(&w.p, "a", "paid", 1);
  assert_sends(&w, "everything", "a:1/0 ");
  assert_int_equal(purge(&w), 1);
  enqueue(&w.p, "a", "paid", 3);
  assert_sends(&w, "everything", "a:2/1 a:3/2 a:4/3 ");
  trilha_producer_run(&w.p,
                      "UPDATE {p}outbox_message SET payload = '{\"trilha_apagado\":{}}' WHERE aggregate_sequence = 3");
  route_from(&w, "paid", "start");
  assert_int_equal(purge(&w), 0);
  step_until(&w, TRILHA_BACKFILL_ENDED);
  assert_int_equal(purge(&w), 0);
  assert_sends(&w, "search", "a:2/0 a:4/2 ");
  const trilha_outbox_backfill result = progress(&w);
  assert_int_equal(result.erased, 1);
  assert_int_not_equal(result.purged_before.size, 0);
  assert_int_equal(purge(&w), 3);
  end(&w);
}

/* As when a claim had passed the hold just before the request. */
static void an_aggregate_whose_newer_message_was_tried_gets_no_older_one(void **state) {
  world w = begin(state);
  enqueue(&w.p, "a", "paid", 2);
  enqueue(&w.p, "b", "paid", 1);
  route_from(&w, "paid", "start");
  enqueue(&w.p, "a", "paid", 1);
  trilha_producer_run(&w.p, "UPDATE {p}outbox_lane SET attempts = 1 WHERE head_sequence = 3");
  assert_sends(&w, "search", "a:3/0 b:1/0 ");
  assert_int_equal(progress(&w).overtaken, 2);
  end(&w);
}

static void a_message_that_was_discarded_for_the_destination_stays_so(void **state) {
  world w = begin(state);
  char id[40];
  trilha_outbox_tally tally;
  enqueue(&w.p, "a", "paid", 1);
  route(&w, "paid", "search");
  enqueue(&w.p, "a", "paid", 2);
  trilha_producer_text(&w.p, "SELECT message_id FROM {p}outbox_message WHERE aggregate_sequence = 2", id, sizeof id);
  const trilha_outbox_operation discard = {.message_id = trilha_text_of(id),
                                           .destination = TRILHA_TEXT("search"),
                                           .user = TRILHA_TEXT("ana"),
                                           .reason = TRILHA_TEXT("test"),
                                           .reconciliation = TRILHA_TEXT("never sent")};
  CHECKED(trilha_outbox_discard(w.outbox, &discard, &tally, error));
  route_from(&w, "paid", "start");
  assert_sends(&w, "search", "a:1/0 a:3/1 ");
  end(&w);
}

static void set_paused(const world *w, bool paused) {
  bool changed = false;
  CHECKED(trilha_outbox_set_paused(w->outbox, TRILHA_TEXT("search"), paused, TRILHA_TEXT("ana"), TRILHA_TEXT("test"),
                                   &changed, error));
}

static void a_resume_does_not_end_the_hold_and_the_end_keeps_a_pause(void **state) {
  world w = begin(state);
  enqueue(&w.p, "a", "paid", 1);
  route_from(&w, "paid", "start");
  set_paused(&w, true);
  set_paused(&w, false);
  assert_int_equal(claimable(&w), 0);
  set_paused(&w, true);
  step_until(&w, TRILHA_BACKFILL_ENDED);
  assert_sends(&w, "search", "");
  set_paused(&w, false);
  assert_sends(&w, "search", "a:1/0 ");
  end(&w);
}

static void outside_a_backfill_a_message_gains_no_destination(void **state) {
  world w = begin(state);
  char why[256];
  enqueue(&w.p, "a", "paid", 1);
  route_from(&w, "other", "start");
  step_until(&w, TRILHA_BACKFILL_ENDED);
  assert_false(trilha_producer_try(&w.p, "UPDATE {p}outbox_message SET destinations = 3", why, sizeof why));
  end(&w);
}

static void transactions_that_knew_the_earlier_routes_are_waited_for(void **state) {
  world w = begin(state);
  trilha_producer snapshot = trilha_producer_open(*state, false), open = trilha_producer_open(*state, false);
  trilha_producer_run(&snapshot, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1");
  begin_transaction(&open);
  enqueue_in(&open, "a", "paid");
  route_from(&w, "paid", "start");
  step_until(&w, TRILHA_BACKFILL_WAITING);
  assert_false(step(&w, "test").advanced);
  enqueue_in(&snapshot, "b", "paid");
  trilha_producer_run(&open, "COMMIT");
  assert_false(step(&w, "test").advanced);
  trilha_producer_run(&snapshot, "COMMIT");
  step_until(&w, TRILHA_BACKFILL_READING);
  begin_transaction(&open); /* a producer that holds an aggregate stops the batch before it */
  enqueue_in(&open, "b", "paid");
  assert_true(step(&w, "test").advanced);
  assert_false(step(&w, "test").advanced);
  trilha_producer_run(&open, "COMMIT");
  step_until(&w, TRILHA_BACKFILL_ENDED);
  assert_sends(&w, "search", "a:1/0 b:1/0 b:2/1 ");
  trilha_producer_close(&open);
  trilha_producer_close(&snapshot);
  end(&w);
}

static void a_session_lock_does_not_stand_for_a_transaction(void **state) {
  world w = begin(state);
  trilha_producer leader = trilha_producer_open(*state, false);
  trilha_producer_run(&leader, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_advisory_lock(1)");
  trilha_producer_run(&w.p, "BEGIN; SELECT FROM pg_stat_activity"); /* which then stays as it is */
  trilha_producer_run(&leader, "COMMIT");
  assert_int_equal(trilha_producer_count(&w.p, "SELECT cardinality({p}outbox_backfill_await(NULL))"), 0);
  trilha_producer_run(&w.p, "COMMIT");
  trilha_producer_close(&leader);
  end(&w);
}

typedef struct plans {
  int of_the_trigger, parallel;
} plans;

static void count_plans(void *user, const char *notice) {
  plans *found = user;
  found->of_the_trigger += strstr(notice, "OLD.destinations") != NULL;
  found->parallel += strstr(notice, "Gather") != NULL;
}

static void a_step_starts_no_parallel_workers(void **state) {
  world w = begin(state);
  plans found = {0};
  enqueue(&w.p, "a", "paid", 3);
  route_from(&w, "paid", "start");
  step_until(&w, TRILHA_BACKFILL_READING);
  PQsetNoticeProcessor(w.p.pg, count_plans, &found);
  trilha_producer_run(&w.p,
                      "LOAD 'auto_explain'; SET auto_explain.log_min_duration = 0; "
                      "SET auto_explain.log_nested_statements = on; SET auto_explain.log_level = notice; "
                      "SET client_min_messages = notice; SELECT FROM {p}outbox_backfill_step('test', 10, 0); "
                      "RESET auto_explain.log_min_duration");
  assert_int_equal(found.of_the_trigger, 3);
  assert_int_equal(found.parallel, 0);
  end(&w);
}

static void a_producer_ignores_it_and_the_duty_relay_is_enough_and_adds_no_route(void **state) {
  world w = begin(state), limited = w;
  trilha_fixture login = *w.f;
  char role[64], sql[192];
  trilha_error err = {0};
  bool is_new = false;
  enqueue(&w.p, "a", "paid", 1);
  route(&w, "paid", "search");
  trilha_producer_text(&w.p, "SELECT 'backfill_' || left(current_database(), 50)", role, sizeof role);
  (void)snprintf(sql, sizeof sql, "CREATE ROLE %s LOGIN PASSWORD 'pw'", role);
  trilha_producer_run(&w.p, sql);
  CHECKED(trilha_producer_grant(w.f, role, "producer", error));
  const char *rest = strstr(w.f->url, "://") + 3, *at = strchr(rest, '@');
  (void)snprintf(login.url, sizeof login.url, "postgresql://%s:pw@%s", role, at == NULL ? rest : at + 1);
  limited.f = &login;
  limited.outbox = trilha_producer_outbox(&login);
  assert_int_equal(declare(&limited, &(trilha_declaration){ITEMS(SEARCH), .only_enqueues = true}), TRILHA_PAST_NONE);
  (void)snprintf(sql, sizeof sql, "DROP OWNED BY %s", role);
  trilha_producer_run(&w.p, sql);
  CHECKED(trilha_producer_grant(w.f, role, "relay", error));
  assert_int_equal(trilha_outbox_route_add_from(limited.outbox, TRILHA_TEXT("*"), TRILHA_TEXT("search"),
                                                TRILHA_TEXT("start"), &is_new, &err),
                   TRILHA_DENIED);
  assert_int_equal(declare(&limited, &(trilha_declaration){ITEMS(SEARCH), .routes = TRILHA_ROUTES_RESTORE}),
                   TRILHA_PAST_STARTED);
  assert_sends(&limited, "search", "a:1/0 ");
  trilha_arena_done(&limited.arena);
  trilha_outbox_close(limited.outbox);
  (void)snprintf(sql, sizeof sql, "DROP OWNED BY %s; DROP ROLE %s", role, role);
  trilha_producer_run(&w.p, sql);
  end(&w);
}

enum { AGGREGATES = 40, STORED = 25, LIVE = 5 };

typedef struct receiver {
  pthread_mutex_t lock;
  int64_t last[AGGREGATES];
  atomic_int total, out_of_order, began, ended;
} receiver;

static trilha_status check_order(void *user, const trilha_envelope *e, trilha_error *err) {
  receiver *r = user;
  const int key = (e->aggregate_key.data[0] - '0') * 10 + e->aggregate_key.data[1] - '0';
  pthread_mutex_lock(&r->lock);
  r->out_of_order += e->previous_sequence != r->last[key] || e->aggregate_sequence != r->last[key] + 1;
  r->last[key] = e->aggregate_sequence;
  pthread_mutex_unlock(&r->lock);
  r->total++;
  return TRILHA_OK;
}

static void count_logs(void *user, const trilha_diagnostic *diagnostic) {
  receiver *r = user;
  r->began += strcmp(diagnostic->name, "relay.backfill_began") == 0;
  r->ended += strcmp(diagnostic->name, "relay.backfill_ended") == 0;
}

static void enqueue_everywhere(const world *w, int times) {
  for (int i = 0; i < AGGREGATES; i++)
    enqueue(&w->p, (char[]){(char)('0' + i / 10), (char)('0' + i % 10), 0}, "paid", times);
}

static void run_two_relays(const world *w, receiver *r) {
  const trilha_transport transport = {TRILHA_TEXT("search"), check_order, r, .guarantee = TRILHA_GUARANTEE_DURABLE};
  trilha_relay_options options = fast(w->f, &transport, 1);
  trilha_relay *relays[2];
  pthread_t threads[2];
  options.once = false;
  options.outbox.diagnostics = (trilha_diagnostics){count_logs, r};
  for (size_t i = 0; i < 2; i++) {
    CHECKED(trilha_relay_new(&options, &relays[i], error));
    assert_int_equal(pthread_create(&threads[i], NULL, run_relay, relays[i]), 0);
  }
  for (int i = 0; i < LIVE; i++) enqueue_everywhere(w, 1);
  const trilha_deadline deadline = trilha_deadline_in_ms(PATIENCE_MS);
  while (r->total < AGGREGATES * (STORED + LIVE) && !trilha_deadline_passed(deadline)) trilha_clock_sleep_ms(5);
  for (size_t i = 0; i < 2; i++) {
    trilha_relay_stop(relays[i]);
    pthread_join(threads[i], NULL);
    trilha_relay_free(relays[i]);
  }
  assert_int_equal(r->total, AGGREGATES * (STORED + LIVE));
  assert_int_equal(r->out_of_order, 0);
  assert_int_equal(progress(w).found, AGGREGATES * STORED);
}

static void two_relays_do_it_once_under_traffic_and_log_both_ends(void **state) {
  world w = begin(state);
  receiver r = {.lock = PTHREAD_MUTEX_INITIALIZER};
  enqueue_everywhere(&w, STORED);
  declare(&w, BUILD(SEARCH));
  run_two_relays(&w, &r);
  assert_int_equal(r.began, 1);
  assert_int_equal(r.ended, 1);
  end(&w);
}

static void relays_send_nothing_until_they_have_taken_over_from_a_process_that_died(void **state) {
  world w = begin(state);
  receiver r = {.lock = PTHREAD_MUTEX_INITIALIZER};
  enqueue_everywhere(&w, STORED);
  route_from(&w, "paid", "start");
  step_until(&w, TRILHA_BACKFILL_READING);
  assert_true(step(&w, "test").advanced);
  assert_in_range(progress(&w).found, STORED + 1, 2 * STORED - 1); /* within an aggregate */
  run_two_relays(&w, &r);
  end(&w);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_new_handler_gets_the_stored_messages_of_its_types_first_and_no_other_runs_again),
      TEST(a_route_that_came_before_the_handler_changes_nothing),
      TEST(a_route_that_comes_after_the_handler_finds_its_lanes_held),
      TEST(a_type_of_another_outbox_does_not_hold_the_destination),
      TEST(a_request_without_a_route_or_a_live_build_is_forgotten),
      TEST(a_time_selects_by_enqueue_and_a_second_pattern_joins_before_the_first_delivery),
      TEST(it_never_repeats_after_a_return_or_a_rename),
      TEST(a_rename_waits_for_the_backfill_of_the_former_name),
      TEST(a_handler_that_has_been_getting_messages_ignores_it),
      TEST(a_shared_destination_or_a_bad_time_is_refused_before_any_change),
      TEST(erased_messages_are_left_out_and_a_purge_waits),
      TEST(an_aggregate_whose_newer_message_was_tried_gets_no_older_one),
      TEST(a_message_that_was_discarded_for_the_destination_stays_so),
      TEST(a_resume_does_not_end_the_hold_and_the_end_keeps_a_pause),
      TEST(outside_a_backfill_a_message_gains_no_destination),
      ON_POSTGRES(TEST(transactions_that_knew_the_earlier_routes_are_waited_for)),
      ON_POSTGRES(TEST(a_session_lock_does_not_stand_for_a_transaction)),
      ON_POSTGRES(TEST(a_step_starts_no_parallel_workers)),
      ON_POSTGRES(TEST(a_producer_ignores_it_and_the_duty_relay_is_enough_and_adds_no_route)),
      TEST(two_relays_do_it_once_under_traffic_and_log_both_ends),
      TEST(relays_send_nothing_until_they_have_taken_over_from_a_process_that_died),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
