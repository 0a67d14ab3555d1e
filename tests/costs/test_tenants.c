/* costs: what tenants that cannot be served cost a worker, with 200 of them and with 2,000. The relay's schedule runs
 * on a virtual clock, against the real store. Counted are PostgreSQL's buffers, and the steps of SQLite's virtual
 * machine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include <dlfcn.h>
#include <sqlite3.h>
#include <stdatomic.h>

#include "costs/backlog.h"
#include "outbox/outbox.h"
#include "outbox/producer.h"
#include "policy/schedule.h"
#include "support/expect.h"

enum { FEW = 200, MANY = 10 * FEW, POLL_MS = 100, RUN_MS = 15000, LANES = 16, LISTED = 32, SQL_SIZE = 1024 };
static const int64_t NS_PER_MS = 1000000;

/* --- counting ----------------------------------------------------------------------------------------------------- */

static _Atomic int64_t steps;

__attribute__((visibility("default"))) int sqlite3_step(sqlite3_stmt *statement) {
  int (*real)(sqlite3_stmt *) = NULL;
  memcpy(&real, &(void *){dlsym(RTLD_NEXT, "sqlite3_step")}, sizeof real);
  const int rc = real(statement);
  steps += sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 1);
  return rc;
}

/* A session reports its counts when it ends. */
static int64_t spent(const trilha_producer *p) {
  if (p->pg == NULL) return steps;
  trilha_producer_run(p,
                      "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity "
                      "WHERE datname = current_database() AND pid <> pg_backend_pid()");
  trilha_producer_run(p, "SELECT pg_stat_force_next_flush()");
  return trilha_producer_count(p,
                               "SELECT sum(heap_blks_hit + heap_blks_read + coalesce(idx_blks_hit + idx_blks_read, 0)) "
                               "FROM pg_statio_user_tables WHERE schemaname = 'billing'");
}

/* --- a worker ----------------------------------------------------------------------------------------------------- */

typedef struct worker {
  trilha_outbox_store *store;
  trilha_claim_schedule schedule;
  bool any_throttled;
  int64_t now_ns, leases;
} worker;

static trilha_claim claim_of(const worker *w, int64_t lanes) {
  return (trilha_claim){.destination = TRILHA_TEXT("everything"),
                        .owner = TRILHA_TEXT("worker"),
                        .after = trilha_text_of(w->schedule.after),
                        .lanes = lanes,
                        .lease_ms = 3600000};
}

static void claim_usual(worker *w) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_lane_lease leases[LANES];
  trilha_claim_gate gate;
  trilha_usual_result result = {0};
  size_t count = 0;
  const bool known_only = trilha_claim_schedule_begin_usual(&w->schedule, w->now_ns);
  trilha_claim claim = claim_of(w, LANES);
  claim.known_only = known_only;
  claim.ret_gate = &gate;
  CHECKED(w->store->op->claim(w->store, &claim, &arena, leases, &count, &result.after, error));
  result.lanes = (int64_t)count;
  result.skipped = gate.skipped;
  (void)trilha_claim_schedule_note_usual(&w->schedule, &result, w->now_ns);
  w->any_throttled = gate.any_throttled;
  w->leases += result.lanes;
}

static void list_throttled(worker *w) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_throttled_tenant tenants[TRILHA_THROTTLED_KINDS * LISTED];
  trilha_throttled_list list = {.with_slow = true, .tenants = tenants};
  const trilha_claim claim = claim_of(w, LISTED);
  trilha_claim_schedule_begin_list(&w->schedule, &list, w->now_ns);
  CHECKED(w->store->op->throttled_tenants(w->store, &claim, &list, &arena, error));
  trilha_claim_schedule_note_list(&w->schedule, &list, w->now_ns);
  trilha_claim_schedule_note_throttled(&w->schedule, false, false, w->now_ns);
}

/* Returns the lanes that its usual claims took. */
static int64_t work(const trilha_fixture *f) {
  trilha_outbox *outbox = trilha_producer_outbox(f);
  worker w = {.store = outbox->store, .now_ns = RUN_MS * NS_PER_MS};
  trilha_claim_schedule_init(&w.schedule, (trilha_claim_schedule_options){.poll_ms = POLL_MS, .scan_ms = 1000}, 0);
  while (w.now_ns < NS_PER_MS * 2 * RUN_MS) {
    trilha_turn_step step = TRILHA_TURN_BEGUN;
    const trilha_claim_schedule_view view = {.has_room = true, .any_throttled = w.any_throttled};
    const trilha_claim_kind kind = trilha_claim_schedule_next(&w.schedule, &step, view, w.now_ns);
    if (kind == TRILHA_CLAIM_USUAL) claim_usual(&w);
    if (kind == TRILHA_CLAIM_THROTTLED) list_throttled(&w);
    if (kind == TRILHA_CLAIM_NONE) w.now_ns = trilha_claim_schedule_due_ns(&w.schedule, w.any_throttled);
  }
  trilha_outbox_close(outbox);
  return w.leases;
}

/* --- the cases ---------------------------------------------------------------------------------------------------- */

/* The statements that keep every tenant with a lane from being served. */
typedef struct cause {
  const char *postgres[2], *sqlite[2]; /* the second may be NULL */
} cause;

#define BREAKERS(columns, values)                                                                  \
  "INSERT INTO {p}outbox_tenant_breaker (destination, tenant_id, failures, lanes, state, " columns \
  ") SELECT "                                                                                      \
  "DISTINCT destination, tenant_id, 5, 5, " values " FROM {p}outbox_lane"
#define PG_BREAKERS(state, retry)                              \
  BREAKERS("changed_at, served_at, throttled_until, retry_at", \
           state ", now(), now() - interval '1 min', now() + interval '1 day', " retry)
#define SQLITE_BREAKERS(state, retry) \
  BREAKERS("changed_us, served_us, throttled_until_us, retry_us", state ", 1, 1, 253402214400000000, " retry)

static void add_tenants(const trilha_producer *p, int count) {
  static const char values[] =
      "'tenant-' || i, 'order', 'k', 'order.placed', '1.0.0', '{}', 'shop', "
      "'a8767a61-82e6-4978-b826-563ee88b6727'";
  char sql[SQL_SIZE];
  if (p->pg != NULL)
    snprintf(sql, sizeof sql, "SELECT count({p}outbox_enqueue(%s)) FROM generate_series(1, %d) i", values, count);
  else
    snprintf(sql, sizeof sql,
             "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) INSERT INTO "
             "{p}outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, "
             "correlation_id) SELECT %s FROM n",
             count, values);
  trilha_producer_run(p, sql);
}

/* The lanes of a few tenants fit one page of the index, which would halve the cost of each probe. */
static void deepen_index(const trilha_producer *p) {
  trilha_producer_run(
      p,
      "INSERT INTO {p}outbox_lane (aggregate_id, destination, tenant_id, aggregate_type, aggregate_key, "
      "head_sequence, due_at) SELECT -n, 2, 'other', 'order', n, 1, now() FROM generate_series(1, 2000) n");
  trilha_producer_run(p, "VACUUM {p}outbox_lane");
}

/* Three healthy tenants are before, among and behind the others, and each must be found. */
static int64_t cost_with(int tenants, cause why) {
  static const char *const healthy[] = {"a", "tenant-255x", "z"};
  void *fixture = NULL;
  assert_int_equal(trilha_fixture_setup(&fixture), 0);
  trilha_producer p = trilha_producer_open(fixture, true);
  if (p.pg != NULL) assert_true(trilha_backlog_keep_still(p.pg, "billing"));
  add_tenants(&p, tenants);
  const char *const *statements = p.pg != NULL ? why.postgres : why.sqlite;
  for (size_t i = 0; i < 2 && statements[i] != NULL; i++) trilha_producer_run(&p, statements[i]);
  if (p.pg != NULL) deepen_index(&p);
  for (size_t i = 0; i < 3; i++) trilha_producer_say(&p, healthy[i], "k");
  const int64_t before = spent(&p);
  assert_int_equal(work(fixture), 3);
  const int64_t cost = spent(&p) - before;
  trilha_producer_close(&p);
  assert_int_equal(trilha_fixture_teardown(&fixture), 0);
  return cost;
}

static void expect_flat(cause why) {
  const int64_t few = cost_with(FEW, why), many = cost_with(MANY, why);
  print_message("# %lld with %d tenants, %lld with %d\n", (long long)few, FEW, (long long)many, MANY);
  assert_in_range(2 * many, 1, 3 * few);
}

static void failing_tenants_cost_the_same_however_many_they_are(void **state) {
  expect_flat((cause){{PG_BREAKERS("'open'", "NULL::timestamptz")}, {SQLITE_BREAKERS("'open'", "NULL")}});
}

static void so_do_tenants_that_were_asked_to_wait(void **state) {
  expect_flat(
      (cause){{PG_BREAKERS("'held'", "now() + interval '1 hour'")}, {SQLITE_BREAKERS("'held'", "253402214400000000")}});
}

static void so_do_throttled_tenants_without_messages(void **state) {
  static const char empty[] = "DELETE FROM {p}outbox_lane";
  expect_flat(
      (cause){{PG_BREAKERS("'passing'", "NULL::timestamptz"), empty}, {SQLITE_BREAKERS("'passing'", "NULL"), empty}});
}

#define PG_PAUSE                                                                    \
  "INSERT INTO {p}outbox_tenant_pause (destination, tenant_id, user_name, reason) " \
  "SELECT destination, tenant_id, 'ana', 'unpaid' FROM {p}outbox_lane"
#define SQLITE_PAUSE                                                                           \
  "INSERT INTO {p}outbox_tenant_pause (destination, tenant_id, paused_us, user_name, reason) " \
  "SELECT destination, tenant_id, 1, 'ana', 'unpaid' FROM {p}outbox_lane"

static void so_do_paused_tenants(void **state) {
  expect_flat((cause){{PG_PAUSE}, {SQLITE_PAUSE}});
}

/* SQLite walks only while some lane is due, so one tenant is paused instead. */
static void so_do_tenants_whose_lanes_are_held_or_in_backoff(void **state) {
  static const char pause_one[] = SQLITE_PAUSE " WHERE tenant_id = 'tenant-1'";
  expect_flat(
      (cause){{"UPDATE {p}outbox_lane SET due_at = '9999-12-31 00:00:00+00'"},
              {pause_one, "UPDATE {p}outbox_lane SET due_us = 253402214400000000 WHERE tenant_id <> 'tenant-1'"}});
}

static void so_do_the_tenants_of_another_relays_destination(void **state) {
  static const char move[] = "UPDATE {p}outbox_lane SET destination = 1";
  expect_flat((cause){{move}, {move}});
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(failing_tenants_cost_the_same_however_many_they_are),
      cmocka_unit_test(so_do_tenants_that_were_asked_to_wait),
      cmocka_unit_test(so_do_throttled_tenants_without_messages),
      cmocka_unit_test(so_do_paused_tenants),
      cmocka_unit_test(so_do_tenants_whose_lanes_are_held_or_in_backoff),
      cmocka_unit_test(so_do_the_tenants_of_another_relays_destination),
  };
  if (trilha_fixture_skips()) return 0;
  return cmocka_run_group_tests_name("costs of tenants", tests, NULL, NULL);
}
