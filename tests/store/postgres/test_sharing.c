/* store/postgres: the stores of one process share a pool and a listener, and every promise survives that. */
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "postgres_fixture.h"
#include "store/delivery.h"
#include "store/postgres/pool.h"
#include "support/wake_ups.h"

enum { LONG_MS = 600000, LONGER_MS = 700000, CROWD = 20, TWO_CROWDS = 40, POOL = TRILHA_PG_POOL_SIZE };

#define SESSIONS \
  "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'shared'"

static trilha_deadline patiently(void) {
  return trilha_deadline_in_ms(FIXTURE_PATIENCE_MS);
}

/* Its pool is not the fixture's. */
typedef struct address {
  char text[2 * FIXTURE_URL_SIZE];
} address;

static address named(const char *url, const char *name) {
  address a;
  snprintf(a.text, sizeof a.text, "%s%capplication_name=%s", url, strchr(url, '?') == NULL ? '?' : '&', name);
  return a;
}

/* Only a notification ends its waits. */
static trilha_store *open_log_with(const char *url, trilha_store_options options) {
  const address a = named(url, "shared");
  options.url = trilha_text_of(a.text);
  options.scan_interval_ms = LONG_MS;
  trilha_store *store = NULL;
  trilha_error err = {0};
  if (trilha_postgres_open(&options, &store, &err) != TRILHA_OK) fail_msg("%s", err.text);
  return store;
}

static trilha_store *open_log(const char *url) {
  return open_log_with(url, (trilha_store_options){.lock_timeout_ms = LONG_MS});
}

static trilha_outbox_store *open_outbox(const char *url, const char *schema) {
  const address a = named(url, "shared");
  const trilha_store_options options = {.url = trilha_text_of(a.text), .lock_timeout_ms = LONG_MS};
  trilha_outbox_store *outbox = NULL;
  assert_int_equal(trilha_postgres_outbox_open(&options, schema, &outbox, NULL), TRILHA_OK);
  return outbox;
}

static trilha_outbox_store *install_outbox(const char *url, const char *schema) {
  trilha_outbox_store *outbox = open_outbox(url, schema);
  assert_int_equal(outbox->op->install(outbox, false, NULL, NULL, NULL), TRILHA_OK);
  assert_int_equal(outbox->op->route_add(outbox, TRILHA_TEXT("*"), TRILHA_TEXT("erp"), NULL), TRILHA_OK);
  return outbox;
}

/* The number of lanes, or -1. */
static int claim(trilha_outbox_store *outbox) {
  const trilha_claim what = {.destination = TRILHA_TEXT("erp"),
                             .owner = TRILHA_TEXT("o"),
                             .after = TRILHA_TEXT(""),
                             .lanes = 1,
                             .quota = 1,
                             .lease_ms = LONG_MS};
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_lane_lease lease;
  trilha_text after;
  size_t count = 0;
  return outbox->op->claim(outbox, &what, &arena, &lease, &count, &after, NULL) == TRILHA_OK ? (int)count : -1;
}

static trilha_status read_end(trilha_store *store) {
  int64_t last = 0;
  unsigned char id[16];
  bool any = false;
  return store->op->last_event(store, patiently(), &last, id, &any, NULL);
}

static trilha_pg_connection *take(trilha_store *store, trilha_pg_use use) {
  trilha_pg_connection *c = NULL;
  assert_int_equal(trilha_pg_take(trilha_pg_of(store), use, patiently(), &c, NULL), TRILHA_OK);
  return c;
}

static int64_t ask(trilha_store *store, const char *query) {
  trilha_pg_connection *c = take(store, TRILHA_PG_READ);
  const int64_t number = fixture_number(c->pg, query);
  trilha_pg_give_back(trilha_pg_of(store), c);
  return number;
}

static int64_t backend_of(trilha_store *store) {
  return ask(store, "SELECT pg_backend_pid()");
}

/* A login that may do everything, except exceed its connection limit. */
static void make_role(const fixture *f, int limit, char url[FIXTURE_URL_SIZE]) {
  fixture_run(f->sql,
              "CREATE ROLE r_%s LOGIN PASSWORD 'pw' CONNECTION LIMIT %d IN ROLE pg_read_all_data, pg_write_all_data; "
              "SELECT core.trilha_grant('r_%s', 'writer')",
              f->database, limit, f->database);
  snprintf(url, FIXTURE_URL_SIZE, "postgresql://r_%s:pw@127.0.0.1:%d/%s", f->database, fixture_port(f->url),
           f->database);
}

static void drop_role(const fixture *f) {
  fixture_run(f->sql, "DROP OWNED BY r_%s; DROP ROLE r_%s", f->database, f->database);
}

/* --- crowds ------------------------------------------------------------------------------------------------------- */

typedef struct part {
  pthread_t thread;
  trilha_store *log;           /* it appends and reads, */
  trilha_outbox_store *outbox; /* or claims */
  unsigned first_event, rounds, failures;
  bool only_reads;
} part;

static void *work(void *user) {
  part *p = user;
  for (unsigned i = 0; i < p->rounds; i++) {
    const trilha_event_row row = fixture_row(p->first_event + i, "a.b");
    trilha_append_result result;
    TRILHA_ARENA_SCOPED arena = {0};
    int64_t revision = 0;
    if (p->log != NULL && !p->only_reads)
      p->failures += p->log->op->append(p->log, &row, 1, trilha_deadline_in_ms(LONG_MS), &arena, &result, &revision,
                                        NULL) != TRILHA_OK;
    p->failures += p->log != NULL ? read_end(p->log) != TRILHA_OK : claim(p->outbox) < 0;
  }
  return NULL;
}

static void start(part *parts, size_t count, unsigned rounds) {
  for (size_t i = 0; i < count; i++) {
    parts[i].first_event = (unsigned)(i + 1) * 1000;
    parts[i].rounds = rounds;
    assert_int_equal(pthread_create(&parts[i].thread, NULL, work, &parts[i]), 0);
  }
}

static unsigned join(part *parts, size_t count) {
  unsigned failures = 0;
  for (size_t i = 0; i < count; i++) {
    pthread_join(parts[i].thread, NULL);
    failures += parts[i].failures;
  }
  return failures;
}

static void close_parts(part *parts, size_t count) {
  for (size_t i = 0; i < count; i++) {
    if (parts[i].log != NULL) parts[i].log->op->close(parts[i].log);
    if (parts[i].outbox != NULL) parts[i].outbox->op->close(parts[i].outbox);
  }
}

static void a_hundred_stores_work_on_eleven_connections_and_the_last_closes_them(void **state) {
  enum { LOGS = 40, ALL = 100, ROUNDS = 5 };
  fixture *f = *state;
  part parts[ALL] = {0};
  parts[LOGS].outbox = install_outbox(f->url, "billing");
  for (size_t i = 0; i < LOGS; i++) parts[i].log = open_log(f->url);
  for (size_t i = LOGS + 1; i < ALL; i++) parts[i].outbox = open_outbox(f->url, "billing");
  start(parts, ALL, ROUNDS);
  assert_int_equal(join(parts, ALL), 0);
  assert_int_equal(fixture_number(f->sql, "SELECT count(*) FROM core.event_log"), LOGS * ROUNDS);
  fixture_await(f->sql, "SELECT ((" SESSIONS ") <= 11)::int", 1);
  close_parts(parts, ALL - 1);
  fixture_await(f->sql, "SELECT ((" SESSIONS ") <= 1)::int", 1);
  assert_int_equal(claim(parts[ALL - 1].outbox), 0);
  close_parts(parts + ALL - 1, 1);
  fixture_await(f->sql, SESSIONS, 0);
}

static void open_outboxes(const fixture *f, trilha_pg_store **stores, size_t count) {
  const address a = named(f->url, "shared");
  for (size_t i = 0; i < count; i++) {
    const char schema[] = {(char)('a' + i), '\0'};
    const trilha_store_options options = {.url = trilha_text_of(a.text)};
    assert_int_equal(trilha_pg_open_for_outbox(&options, schema, &stores[i], NULL), TRILHA_OK);
  }
}

typedef struct caller {
  pthread_t thread;
  trilha_pg_store *store;
  const atomic_bool *ends;
} caller;

/* Each use is short, so only the sum of the waits can make the pool grow. */
static void *use_until_the_end(void *user) {
  const caller *me = user;
  do {
    trilha_pg_connection *c = NULL;
    if (trilha_pg_take_writer(me->store, TRILHA_NO_DEADLINE, &c, NULL) != TRILHA_OK) return user;
    trilha_clock_sleep_ms(2);
    trilha_pg_give_back(me->store, c);
  } while (!atomic_load(me->ends));
  return NULL;
}

static void start_callers(caller *callers, trilha_pg_store **stores, size_t count, const atomic_bool *ends) {
  for (size_t i = 0; i < count; i++) {
    callers[i] = (caller){.store = stores[i], .ends = ends};
    assert_int_equal(pthread_create(&callers[i].thread, NULL, use_until_the_end, &callers[i]), 0);
  }
}

static void join_callers(caller *callers, size_t count) {
  for (size_t i = 0; i < count; i++) {
    void *failed = NULL;
    pthread_join(callers[i].thread, &failed);
    assert_null(failed);
  }
}

#define SESSION_IDS \
  "SELECT sum(pid) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'shared'"

/* A review is the moment at which the pool closes connections. */
static void await_review(trilha_pg_pool *pool) {
  const int64_t due_ns = trilha_pg_pool_shrink(pool).monotonic_ns;
  while (trilha_pg_pool_shrink(pool).monotonic_ns == due_ns) trilha_clock_sleep_ms(20);
}

/* Steady work would get the fourth connection after 200 ms. A busy machine can only lengthen the wait. */
static void after_an_outage_the_pool_grows_as_slowly_as_at_a_start(void **state) {
  enum { BASE = 3, STEADY_USES = 40 };
  fixture *f = *state;
  trilha_pg_store *stores[BASE + 1];
  trilha_pg_connection *held[BASE + 1];
  open_outboxes(f, stores, BASE + 1);
  for (int i = 0; i < STEADY_USES; i++) trilha_pg_give_back(stores[BASE], take(&stores[BASE]->port, TRILHA_PG_WRITE));
  assert_int_equal(fixture_number(f->sql,
                                  "SELECT count(pg_terminate_backend(pid, 60000)) FROM pg_stat_activity WHERE "
                                  "datname = current_database() AND application_name = 'shared'"),
                   1);
  for (int i = 0; i < BASE; i++) {
    held[i] = take(&stores[i]->port, TRILHA_PG_WRITE);
    ((trilha_pg_slot *)(void *)held[i])->slow_at = TRILHA_NO_DEADLINE; /* as if many short statements took turns */
  }
  const trilha_deadline earliest = trilha_deadline_in_ms(2000);
  assert_int_equal(trilha_pg_take_writer(stores[BASE], TRILHA_NO_DEADLINE, &held[BASE], NULL), TRILHA_OK);
  assert_true(trilha_deadline_passed(earliest));
  for (int i = 0; i <= BASE; i++) trilha_pg_give_back(stores[i], held[i]);
  for (int i = 0; i <= BASE; i++) trilha_pg_close(stores[i]);
}

static void the_pool_grows_for_steady_work_keeps_its_connections_meanwhile_and_shrinks_by_itself(void **state) {
  enum { BASE = 3, BUSY = 6 };
  fixture *f = *state;
  trilha_pg_store *stores[BUSY];
  caller callers[BUSY];
  atomic_bool ends = false;
  open_outboxes(f, stores, BUSY);
  start_callers(callers, stores, BUSY, &ends);
  fixture_await(f->sql, SESSIONS, BUSY);
  const int64_t ids = fixture_number(f->sql, SESSION_IDS);
  await_review(stores[0]->pool);
  assert_int_equal(fixture_number(f->sql, SESSION_IDS), ids);
  atomic_store(&ends, true);
  join_callers(callers, BUSY);
  fixture_await(f->sql, SESSIONS, BASE);
  for (int i = 0; i < BUSY; i++) trilha_pg_close(stores[i]);
}

static void a_full_server_makes_callers_wait_for_the_connections_that_there_are(void **state) {
  fixture *f = *state;
  char url[FIXTURE_URL_SIZE];
  part parts[CROWD] = {0};
  make_role(f, 2, url);
  for (size_t i = 0; i < CROWD; i++) parts[i].log = open_log(url);
  start(parts, CROWD, 3);
  assert_int_equal(join(parts, CROWD), 0);
  close_parts(parts, CROWD);
  drop_role(f);
}

/* The other host refuses the connection, as a standby that is down or the IPv6 address of localhost does. */
static void a_full_server_is_recognised_among_several_hosts(void **state) {
  fixture *f = *state;
  char url[FIXTURE_URL_SIZE];
  part parts[CROWD] = {0};
  make_role(f, 2, url);
  snprintf(url, sizeof url, "postgresql://r_%s:pw@127.0.0.1:%d,%%2Fnonexistent:1/%s", f->database, fixture_port(f->url),
           f->database);
  for (size_t i = 0; i < CROWD; i++) parts[i].log = open_log(url);
  trilha_pg_connection *held = take(parts[0].log, TRILHA_PG_READ), *second = take(parts[1].log, TRILHA_PG_READ), *c;
  trilha_error err = {0};
  assert_int_not_equal(trilha_pg_take(trilha_pg_of(parts[2].log), TRILHA_PG_INSPECT, patiently(), &c, &err), TRILHA_OK);
  assert_string_equal(err.code, "STORE_CONNECTIONS");
  trilha_pg_give_back(trilha_pg_of(parts[0].log), held);
  trilha_pg_give_back(trilha_pg_of(parts[1].log), second);
  start(parts, CROWD, 3);
  assert_int_equal(join(parts, CROWD), 0);
  close_parts(parts, CROWD);
  drop_role(f);
}

/* An inspection reports the old password, because the next reconnection will fail. */
static void the_open_connections_serve_everybody_after_the_password_has_changed(void **state) {
  fixture *f = *state;
  char url[FIXTURE_URL_SIZE];
  make_role(f, -1, url);
  trilha_store *log = open_log(url);
  const trilha_event_row row = fixture_row(1, "a.b");
  trilha_append_result result;
  trilha_pg_connection *c = NULL;
  fixture_run(f->sql, "ALTER ROLE r_%s PASSWORD 'new'", f->database);
  assert_int_equal(fixture_append(log, &row, 1, LONGER_MS, &result, NULL), TRILHA_OK);
  assert_int_equal(read_end(log), TRILHA_OK);
  assert_int_equal(trilha_pg_take(trilha_pg_of(log), TRILHA_PG_INSPECT, patiently(), &c, NULL), TRILHA_UNAVAILABLE);
  fixture_terminate_others(f);
  fixture_await(f->sql, SESSIONS, 0);
  assert_int_equal(read_end(log), TRILHA_UNAVAILABLE);
  log->op->close(log);
  drop_role(f);
}

/* --- blocked statements ------------------------------------------------------------------------------------------- */

static void await_blocked(const fixture *f, int count) {
  char query[256];
  snprintf(query, sizeof query, "SELECT ((" SESSIONS " AND wait_event_type = 'Lock') >= %d)::int", count);
  fixture_await(f->sql, query, 1);
}

static void acquire_lease(trilha_store *log, trilha_lease *lease) {
  char holder[128];
  const trilha_text type = TRILHA_TEXT("a.b");
  *lease = (trilha_lease){.colonia = TRILHA_TEXT("c"), .grupo = TRILHA_TEXT(""), .holder = TRILHA_TEXT("h")};
  assert_int_equal(log->delivery->lease_acquire(log, lease, &type, 1, LONG_MS, holder, patiently(), NULL), TRILHA_OK);
}

static void renew(trilha_store *log, const trilha_lease *lease) {
  assert_int_equal(log->delivery->lease_renew(log, lease, LONG_MS, (trilha_running){0}, patiently(), NULL), TRILHA_OK);
}

/* The lease is that of a store whose own append is blocked. */
static void blocked_appends_and_reads_starve_no_renewal_and_no_outbox(void **state) {
  fixture *f = *state;
  part parts[TWO_CROWDS] = {0};
  trilha_lease lease;
  trilha_outbox_store *outbox = install_outbox(f->url, "billing");
  for (size_t i = 0; i < TWO_CROWDS; i++) parts[i] = (part){.log = open_log(f->url), .only_reads = i >= CROWD};
  acquire_lease(parts[0].log, &lease);
  PGconn *locker = fixture_session(f->url);
  fixture_run(locker, "BEGIN; LOCK TABLE core.event_log_turn");
  start(parts, CROWD, 1);
  await_blocked(f, 5);
  assert_int_equal(read_end(parts[CROWD].log), TRILHA_OK);
  fixture_run(locker, "LOCK TABLE core.event_log");
  start(parts + CROWD, CROWD, 1);
  await_blocked(f, 7);
  renew(parts[0].log, &lease);
  assert_int_equal(claim(outbox), 0);
  PQfinish(locker);
  assert_int_equal(join(parts, TWO_CROWDS), 0);
  close_parts(parts, TWO_CROWDS);
  outbox->op->close(outbox);
}

static void a_locked_outbox_starves_neither_another_nor_the_log(void **state) {
  fixture *f = *state;
  part parts[CROWD] = {{.outbox = install_outbox(f->url, "billing")}};
  trilha_outbox_store *other = install_outbox(f->url, "stock");
  trilha_store *log = open_log(f->url);
  for (size_t i = 1; i < CROWD; i++) parts[i].outbox = open_outbox(f->url, "billing");
  PGconn *locker = fixture_session(f->url);
  fixture_run(locker, "BEGIN; LOCK TABLE billing.outbox_destination");
  start(parts, CROWD, 1);
  await_blocked(f, 5);
  assert_int_equal(claim(other), 0);
  assert_int_equal(fixture_append_one(log, 1), 1);
  PQfinish(locker);
  assert_int_equal(join(parts, CROWD), 0);
  close_parts(parts, CROWD);
  other->op->close(other);
  log->op->close(log);
}

typedef struct member {
  pthread_t thread;
  trilha_store *log;
  trilha_lease lease;
  trilha_cursor cursor;
  char name[16];
  trilha_status status;
} member;

static void *advance(void *user) {
  member *m = user;
  const trilha_event_row event = fixture_row(1, "a.b");
  m->cursor.last_sequence = 1;
  m->status =
      m->log->delivery->cursors_advance(m->log, &m->lease, &m->cursor, 1, &event.event_id, 1, patiently(), NULL);
  return NULL;
}

static void a_locked_colony_with_many_groups_starves_no_other_colony(void **state) {
  fixture *f = *state;
  member members[POOL] = {0};
  for (int i = 0; i < POOL; i++) {
    member *m = &members[i];
    char holder[128];
    snprintf(m->name, sizeof m->name, "g%d", i);
    m->log = open_log(f->url);
    if (i == 0) assert_int_equal(fixture_append_one(m->log, 1), 1);
    m->cursor.tipo = trilha_text_of(m->name);
    m->lease = (trilha_lease){
        .colonia = trilha_text_of(i == 0 ? "free" : "locked"), .grupo = m->cursor.tipo, .holder = TRILHA_TEXT("h")};
    const trilha_delivery_operations *op = m->log->delivery;
    assert_int_equal(op->cursors_prepare(m->log, m->lease.colonia, patiently(), NULL), TRILHA_OK);
    assert_int_equal(op->lease_acquire(m->log, &m->lease, &m->cursor.tipo, 1, LONG_MS, holder, patiently(), NULL),
                     TRILHA_OK);
    assert_int_equal(op->cursors_seed(m->log, &m->lease, &m->cursor, 1, NULL, patiently(), NULL), TRILHA_OK);
  }
  PGconn *locker = fixture_session(f->url);
  fixture_run(locker, "BEGIN; LOCK TABLE locked.consumer_offset IN EXCLUSIVE MODE");
  for (int i = 1; i < POOL; i++) assert_int_equal(pthread_create(&members[i].thread, NULL, advance, &members[i]), 0);
  await_blocked(f, 2);
  for (int round = 0; round < CROWD; round++) {
    advance(&members[0]);
    assert_int_equal(members[0].status, TRILHA_OK);
  }
  assert_int_equal(fixture_number(f->sql, SESSIONS " AND wait_event_type = 'Lock'"), 2);
  PQfinish(locker);
  for (int i = 0; i < POOL; i++) {
    if (i > 0) pthread_join(members[i].thread, NULL);
    assert_int_equal(members[i].status, TRILHA_OK);
    members[i].log->op->close(members[i].log);
  }
}

/* As when a synchronous standby is away, and the writes of many outboxes hang. */
static void a_renewal_and_a_read_find_a_connection_whatever_writers_hold(void **state) {
  fixture *f = *state;
  trilha_store *log = open_log(f->url);
  trilha_pg_store *stores[POOL];
  trilha_pg_connection *held[POOL], *c = NULL;
  trilha_error err = {0};
  trilha_lease lease;
  acquire_lease(log, &lease);
  open_outboxes(f, stores, POOL);
  for (int i = 0; i < POOL - 2; i++) held[i] = take(&stores[i]->port, TRILHA_PG_WRITE);
  assert_int_equal(trilha_pg_take_writer(stores[POOL - 1], trilha_deadline_in_ms(1), &c, &err), TRILHA_TIMEOUT);
  assert_string_equal(err.code, "STORE_BUSY");
  c = take(log, TRILHA_PG_READ);
  renew(log, &lease);
  trilha_pg_give_back(trilha_pg_of(log), c);
  c = take(log, TRILHA_PG_RENEW);
  assert_int_equal(read_end(log), TRILHA_OK);
  trilha_pg_give_back(trilha_pg_of(log), c);
  for (int i = 0; i < POOL; i++) {
    if (i < POOL - 2) trilha_pg_give_back(stores[i], held[i]);
    trilha_pg_close(stores[i]);
  }
  log->op->close(log);
}

static void the_slow_reads_of_one_store_leave_connections_for_the_others(void **state) {
  enum { READERS = 4 };
  fixture *f = *state;
  trilha_store *slow = open_log(f->url), *other = open_log(f->url);
  trilha_pg_connection *held[READERS], *c = NULL;
  for (int i = 0; i < READERS; i++) held[i] = take(slow, TRILHA_PG_READ);
  assert_int_equal(trilha_pg_take_reader(trilha_pg_of(slow), trilha_deadline_in_ms(1), &c, NULL), TRILHA_TIMEOUT);
  assert_int_equal(read_end(other), TRILHA_OK);
  assert_int_equal(fixture_append_one(other, 1), 1);
  for (int i = 0; i < READERS; i++) trilha_pg_give_back(trilha_pg_of(slow), held[i]);
  slow->op->close(slow);
  other->op->close(other);
}

/* --- session state ------------------------------------------------------------------------------------------------ */

#define SETTINGS \
  "SELECT hashtext(string_agg(name || '=' || setting, ',' ORDER BY name)) FROM pg_settings WHERE name !~ '^plpgsql'"

/* The role's connection limit leaves all stores one session. */
static void no_setting_lock_or_transaction_reaches_the_next_store(void **state) {
  fixture *f = *state;
  char url[FIXTURE_URL_SIZE];
  trilha_outbox_store *installed = install_outbox(f->url, "billing");
  installed->op->close(installed);
  make_role(f, 1, url);
  fixture_run(
      f->sql,
      "GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA billing TO r_%s; ALTER ROLE r_%s SET statement_timeout = '77s'; "
      "ALTER ROLE r_%s SET synchronous_commit = off",
      f->database, f->database, f->database);
  trilha_store *reader = open_log(url), *writer = open_log(url);
  trilha_outbox_store *outbox = open_outbox(url, "billing");
  const int64_t backend = backend_of(reader), settings = ask(reader, SETTINGS);
  const trilha_event_row row = fixture_row(1, "a.b");
  trilha_append_result result;
  assert_int_equal(fixture_append(writer, &row, 1, LONGER_MS, &result, NULL), TRILHA_OK);
  trilha_pg_connection *c = take(writer, TRILHA_PG_WRITE);
  assert_int_not_equal(fixture_number(c->pg, SETTINGS), settings);
  trilha_pg_give_back(trilha_pg_of(writer), c);
  assert_int_equal(ask(reader, SETTINGS), settings);
  assert_int_equal(claim(outbox), 0);
  assert_int_equal(ask(reader, SETTINGS), settings);
  assert_int_equal(backend_of(reader), backend);
  fixture_run(f->sql, "ALTER ROLE r_%s CONNECTION LIMIT -1", f->database);
  c = take(writer, TRILHA_PG_WRITE);
  fixture_run(c->pg, "BEGIN; SELECT pg_advisory_xact_lock(7)");
  trilha_pg_give_back(trilha_pg_of(writer), c);
  assert_int_equal(ask(reader, "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()"),
                   0);
  fixture_run(f->sql, "SELECT pg_advisory_xact_lock(7)");
  reader->op->close(reader);
  writer->op->close(writer);
  outbox->op->close(outbox);
  drop_role(f);
}

static void each_outbox_runs_its_own_prepared_statements_on_a_shared_session(void **state) {
  fixture *f = *state;
  trilha_outbox_store *billing = install_outbox(f->url, "billing"), *stock = install_outbox(f->url, "stock");
  fixture_run(f->sql, "SELECT stock.outbox_enqueue('t', 'a', 'k', 'x.y', '1.0.0', '{}', 'o', gen_random_uuid())");
  assert_int_equal(claim(billing), 0);
  for (int i = 0; i < TRILHA_PG_VARIANTS_MAX; i++) { /* the schemas after these are not prepared for */
    char schema[16];
    snprintf(schema, sizeof schema, "s%d", i);
    trilha_outbox_store *unused = open_outbox(f->url, schema);
    unused->op->close(unused);
  }
  trilha_outbox_store *absent = open_outbox(f->url, "absent");
  assert_int_equal(claim(absent), -1);
  assert_int_equal(claim(stock), 1);
  fixture_await(f->sql, SESSIONS, 1);
  billing->op->close(billing);
  stock->op->close(stock);
  absent->op->close(absent);
}

static void a_poll_that_recurs_is_prepared_and_still_answers_for_each_outbox(void **state) {
  fixture *f = *state;
  trilha_outbox_store *billing = install_outbox(f->url, "billing"), *stock = install_outbox(f->url, "stock");
  trilha_pg_connection *c = take(f->store, TRILHA_PG_READ);
  trilha_pg_polls polls = {0};
  trilha_question questions[] = {{.outbox = "billing", .name = TRILHA_TEXT("erp"), .kind = TRILHA_QUESTION_LANES},
                                 {.outbox = "stock", .name = TRILHA_TEXT("erp"), .kind = TRILHA_QUESTION_LANES}};
  for (size_t i = 0; i < TWO_CROWDS; i++) {
    assert_int_equal(trilha_pg_ask_questions(c, &polls, questions, 1 + i % 2, NULL), TRILHA_OK);
    assert_false(questions[0].yes || questions[1].yes);
  }
  assert_int_equal(fixture_number(c->pg, "SELECT count(*) FROM pg_prepared_statements WHERE name ~ 'watcher'"), 1);
  fixture_run(f->sql, "SELECT stock.outbox_enqueue('t', 'a', 'k', 'x.y', '1.0.0', '{}', 'o', gen_random_uuid())");
  assert_int_equal(trilha_pg_ask_questions(c, &polls, questions, 2, NULL), TRILHA_OK);
  assert_true(!questions[0].yes && questions[1].yes);
  trilha_pg_polls_done(&polls);
  trilha_pg_give_back(trilha_pg_of(f->store), c);
  billing->op->close(billing);
  stock->op->close(stock);
}

static void assert_apart(trilha_store *take_store, int64_t backend) {
  assert_int_not_equal(backend_of(take_store), backend);
  take_store->op->close(take_store);
}

static void another_url_role_environment_or_durability_never_shares(void **state) {
  fixture *f = *state;
  char url[FIXTURE_URL_SIZE];
  make_role(f, -1, url);
  trilha_store *first = open_log(f->url), *same = open_log(f->url);
  const int64_t backend = backend_of(first);
  assert_int_equal(backend_of(same), backend);
  assert_int_not_equal(backend_of(f->store), backend);
  assert_apart(open_log(url), backend);
  assert_apart(open_log_with(f->url, (trilha_store_options){.unsafe_no_fsync = true}), backend);
  setenv("PGOPTIONS", "-c app.tenant=acme", 1);
  trilha_store *tenant = open_log(f->url);
  unsetenv("PGOPTIONS");
  assert_apart(tenant, backend);
  first->op->close(first);
  same->op->close(same);
  drop_role(f);
}

/* --- wake-ups ----------------------------------------------------------------------------------------------------- */

#define MARKS                                                                                                         \
  "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock' AND database = (SELECT oid FROM " \
  "pg_database WHERE datname = current_database())"

static void await_wake_up(wake_ups *outbox) {
  assert_true(wake_ups_next(outbox, FIXTURE_PATIENCE_MS));
}

static void await_log(trilha_store *log, int64_t after) {
  assert_int_equal(log->op->wait(log, after, patiently(), NULL), TRILHA_OK);
}

/* A store is woken once when it begins to listen and after each reconnection, for what it may have missed. */
static void no_wake_up_is_lost_when_stores_come_and_go_or_the_listener_reconnects(void **state) {
  fixture *f = *state;
  wake_ups *billing = wake_ups_of(open_outbox(f->url, "billing"));
  await_wake_up(billing);
  wake_ups *stock = wake_ups_of(open_outbox(f->url, "stock"));
  fixture_run(f->sql, "NOTIFY trilha_outbox, 'billing'");
  await_wake_up(billing);
  assert_false(wake_ups_next(stock, 0));
  wake_ups_close(billing);
  trilha_store *first = open_log(f->url), *second = open_log(f->url);
  await_log(first, 0);
  await_log(second, 0);
  assert_int_equal(fixture_number(f->sql, MARKS), 1);
  first->op->close(first);
  fixture_append_one(f->store, 1);
  await_log(second, 0);
  fixture_terminate_others(f);
  await_wake_up(stock);
  await_log(second, 1); /* nobody was waiting when the listener came back */
  fixture_append_one(f->store, 2);
  await_log(second, 1);
  second->op->close(second);
  fixture_await(f->sql, MARKS, 0);
  await_wake_up(stock);
  fixture_run(f->sql, "NOTIFY trilha_outbox, 'stock'");
  await_wake_up(stock);
  wake_ups_close(stock);
}

/* After an outage the listener may be the first to reconnect. */
static void the_listener_gives_up_the_only_connection_that_the_server_allows(void **state) {
  fixture *f = *state;
  char url[FIXTURE_URL_SIZE];
  trilha_outbox_store *outbox = install_outbox(f->url, "billing");
  outbox->op->close(outbox);
  make_role(f, 1, url);
  fixture_run(f->sql, "GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA billing TO r_%s", f->database);
  outbox = open_outbox(url, "billing");
  wake_ups *heard = wake_ups_of(outbox);
  await_wake_up(heard);
  const trilha_deadline deadline = patiently();
  while (claim(outbox) < 0 && !trilha_deadline_passed(deadline)) trilha_clock_sleep_ms(10);
  fixture_run(f->sql, "ALTER ROLE r_%s CONNECTION LIMIT -1", f->database);
  assert_false(trilha_deadline_passed(deadline));
  await_wake_up(heard);
  wake_ups_close(heard);
  drop_role(f);
}

/* --- another server, another process ------------------------------------------------------------------------------ */

static void a_loss_is_found_on_a_connection_that_another_store_opened(void **state) {
  fixture *f = *state;
  trilha_store *publisher = open_log(f->url), *other = open_log(f->url);
  fixture_append_one(publisher, 1);
  fixture_append_one(publisher, 2);
  fixture_run(f->sql,
              "BEGIN; ALTER TABLE core.event_log DISABLE TRIGGER ALL; DELETE FROM core.event_log WHERE sequence_number "
              "= 2; COMMIT");
  fixture_terminate_others(f);
  const int64_t backend = backend_of(other);
  assert_int_equal(backend_of(publisher), backend);
  assert_int_equal(trilha_store_lost_events(publisher).last, 2);
  assert_int_equal(trilha_store_lost_events(other).last, 0);
  publisher->op->close(publisher);
  other->op->close(other);
}

static void a_child_of_fork_opens_its_own_connections_and_leaves_its_parents_alone(void **state) {
  fixture *f = *state;
  const address a = named(f->url, "shared");
  trilha_store *parent = open_log(f->url);
  const int64_t backend = backend_of(parent);
  const pid_t child = fork();
  if (child == 0) {
    trilha_store *own = NULL;
    if (trilha_postgres_open(&(trilha_store_options){.url = trilha_text_of(a.text)}, &own, NULL) != TRILHA_OK) _exit(1);
    const bool apart = trilha_pg_of(own)->pool != trilha_pg_of(parent)->pool;
    parent->op->close(parent);
    own->op->close(own);
    _exit(apart ? 0 : 2);
  }
  int status = -1;
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_int_equal(status, 0);
  assert_int_equal(backend_of(parent), backend);
  parent->op->close(parent);
}

int main(void) {
#define ON_MIGRATED(test) cmocka_unit_test_setup_teardown(test, fixture_migrated, fixture_teardown)
  const struct CMUnitTest tests[] = {
      ON_MIGRATED(a_hundred_stores_work_on_eleven_connections_and_the_last_closes_them),
      ON_MIGRATED(after_an_outage_the_pool_grows_as_slowly_as_at_a_start),
      ON_MIGRATED(the_pool_grows_for_steady_work_keeps_its_connections_meanwhile_and_shrinks_by_itself),
      ON_MIGRATED(a_full_server_makes_callers_wait_for_the_connections_that_there_are),
      ON_MIGRATED(a_full_server_is_recognised_among_several_hosts),
      ON_MIGRATED(the_open_connections_serve_everybody_after_the_password_has_changed),
      ON_MIGRATED(blocked_appends_and_reads_starve_no_renewal_and_no_outbox),
      ON_MIGRATED(a_locked_outbox_starves_neither_another_nor_the_log),
      ON_MIGRATED(a_locked_colony_with_many_groups_starves_no_other_colony),
      ON_MIGRATED(a_renewal_and_a_read_find_a_connection_whatever_writers_hold),
      ON_MIGRATED(the_slow_reads_of_one_store_leave_connections_for_the_others),
      ON_MIGRATED(no_setting_lock_or_transaction_reaches_the_next_store),
      ON_MIGRATED(each_outbox_runs_its_own_prepared_statements_on_a_shared_session),
      ON_MIGRATED(a_poll_that_recurs_is_prepared_and_still_answers_for_each_outbox),
      ON_MIGRATED(another_url_role_environment_or_durability_never_shares),
      ON_MIGRATED(no_wake_up_is_lost_when_stores_come_and_go_or_the_listener_reconnects),
      ON_MIGRATED(the_listener_gives_up_the_only_connection_that_the_server_allows),
      ON_MIGRATED(a_loss_is_found_on_a_connection_that_another_store_opened),
      ON_MIGRATED(a_child_of_fork_opens_its_own_connections_and_leaves_its_parents_alone),
  };
  if (fixture_skips()) return 0;
  return fixture_end(cmocka_run_group_tests_name("store/postgres sharing", tests, NULL, NULL));
}
