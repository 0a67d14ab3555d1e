/* store/postgres/pool: decides which caller gets which connection, and when.
 *
 * Locks and ownership: see pool.h. A waiter lives on its thread's stack and is in the queue only while that thread is
 * inside acquire(). Whoever frees a slot assigns it, so no newcomer overtakes the queue. A thread holds at most one
 * connection, for one short transaction in which no application code runs, so waiting for one cannot deadlock.
 *
 * A blocked statement keeps its connection, and one cause usually blocks all callers with the same use of the same
 * schema. Such a group therefore gets another connection only while more are free than it already holds. All colonies'
 * cursors are one group, so a colony has a limit within it.
 *
 * The pool's size follows its work. It opens three connections on demand, not counting those that a slow statement
 * holds. It opens a further one when callers keep waiting (growth.h), and closes it when it is hardly used. */
#include "pool.h"

#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/wait.h"

enum {
  SCHEMA_MAX = 7,     /* connections for the log or for one outbox, renewals aside */
  COLONY_MAX = 2,     /* for the cursors of one colony, however many groups it has */
  RENEWALS_MAX = 2,   /* of one store */
  MIGRATIONS_MAX = 2, /* of all schemas together: they wait for each other's locks */
  SLOW_MS = 250,      /* a use or a wait this long is no longer ordinary */
  FULL_MS = 5000,     /* before a server that refused a connection is asked for one more */
  RECHECK_MS = 50     /* between a waiter's checks, because admission also depends on the time */
};

enum {
  USE_MS_MIN = 10,  /* what a use, or a change of a session's settings, counts for at least */
  REVIEW_MS = 6000, /* longer than the heartbeat interval */
  KEEP_MS = 60      /* of use between two reviews keep a further connection open */
};

#define NS_PER_MS INT64_C(1000000)

/* Holds a slot while its connection is being closed. */
static const trilha_pg_store closer;

typedef struct trilha_pg_waiter {
  struct trilha_pg_waiter *next;
  const trilha_pg_store *store;
  trilha_pg_use use;
  uint64_t colony;
  trilha_deadline slow_at;
  trilha_deadline urgent_at; /* half of its time is over, so it gets a new connection whatever the pressure */
  bool lacks_connection;     /* it waits only because the pool has not grown */
  pthread_cond_t decided;
  trilha_pg_slot *slot; /* assigned */
  trilha_status status; /* not OK: the server is unreachable, as `err` reports */
  trilha_error *err;
} waiter;

/* --- admission; the lock is held ---------------------------------------------------------------------------------- */

static bool reads(trilha_pg_use use) {
  return use == TRILHA_PG_READ || use == TRILHA_PG_READ_MORE;
}

static bool is_writer(trilha_pg_use use) {
  return !reads(use) && use != TRILHA_PG_RENEW;
}

/* A store has one writer, because the log commits in groups. Its further readers are a group of their own, so that one
 * store's slow searches leave connections for the other stores' reads. */
static bool store_may_take(const trilha_pg_pool *pool, const trilha_pg_store *s, trilha_pg_use *use) {
  unsigned held = 0;
  for (const trilha_pg_slot *slot = pool->slots; slot < pool->slots + TRILHA_PG_POOL_SIZE; slot++) {
    if (slot->holder != s || reads(slot->use) != reads(*use) || is_writer(slot->use) != is_writer(*use)) continue;
    held++;
    if (slot->use == TRILHA_PG_READ) *use = TRILHA_PG_READ_MORE;
  }
  return held < (reads(*use) ? s->reader_count : is_writer(*use) ? 1 : RENEWALS_MAX);
}

/* A renewal and a read each find one connection that the other uses cannot take. A caller that has waited long does
 * not count other groups' recent uses, or a steady stream of those would keep it out for ever. */
static bool group_may_take(const trilha_pg_pool *pool, const waiter *w, trilha_pg_use use, int64_t now_ns) {
  unsigned group = 0, others = 0, in_schema = 0, in_colony = 0, not_renewing = 0, not_reading = 0, writers = 0;
  for (const trilha_pg_slot *slot = pool->slots; slot < pool->slots + TRILHA_PG_POOL_SIZE; slot++) {
    if (slot->holder == NULL) continue;
    const bool same_schema = strcmp(slot->holder->schema, w->store->schema) == 0;
    if (slot->use == use && (same_schema || use == TRILHA_PG_MIGRATE))
      group++;
    else if (now_ns < w->slow_at.monotonic_ns || now_ns >= slot->slow_at.monotonic_ns)
      others++;
    in_schema += same_schema && slot->use != TRILHA_PG_RENEW;
    in_colony += w->colony != 0 && slot->colony == w->colony;
    not_renewing += slot->use != TRILHA_PG_RENEW;
    not_reading += !reads(slot->use);
    writers += is_writer(slot->use);
  }
  const unsigned limit = use == TRILHA_PG_RENEW ? TRILHA_PG_POOL_SIZE : TRILHA_PG_POOL_SIZE - 1;
  if (use != TRILHA_PG_RENEW && (not_renewing >= limit || in_schema >= SCHEMA_MAX || in_colony >= COLONY_MAX))
    return false;
  if (!reads(use) && not_reading >= TRILHA_PG_POOL_SIZE - 1) return false;
  if (is_writer(use) && writers >= TRILHA_PG_POOL_SIZE - 2) return false;
  if (use == TRILHA_PG_MIGRATE && group >= MIGRATIONS_MAX) return false;
  return group == 0 || others + 2 * group < limit;
}

/* The session settings that a use can work with, besides the defaults (0). */
static int64_t profile_for(const trilha_pg_store *s, trilha_pg_use use) {
  return reads(use) || use == TRILHA_PG_MIGRATE || use == TRILHA_PG_INSPECT ? 0 : s->profile;
}

static unsigned count_open(const trilha_pg_pool *pool) {
  unsigned count = 0;
  for (size_t i = 0; i < TRILHA_PG_POOL_SIZE; i++) count += pool->slots[i].connected || pool->slots[i].holder != NULL;
  return count;
}

/* After an outage all stores start again together, on sessions that have no plans yet. */
static bool is_starting(const trilha_pg_store *s) {
  return s->uses <= TRILHA_PG_FIRST_USES || s->starts != s->pool->starts;
}

/* Call it before the queue changes. */
static void update_pressure(trilha_pg_pool *pool, int64_t now_ns) {
  trilha_pg_waiting waiting = TRILHA_PG_NOBODY_WAITS;
  for (const waiter *w = pool->queue; w != NULL && waiting != TRILHA_PG_STEADY_WORK_WAITS; w = w->next)
    if (w->lacks_connection) waiting = is_starting(w->store) ? TRILHA_PG_FIRST_USES_WAIT : TRILHA_PG_STEADY_WORK_WAITS;
  trilha_pg_growth_update(&pool->growth, waiting, now_ns);
}

static unsigned count_serving(const trilha_pg_pool *pool, int64_t now_ns) {
  unsigned serving = 0;
  for (const trilha_pg_slot *slot = pool->slots; slot < pool->slots + TRILHA_PG_POOL_SIZE; slot++)
    serving += slot->holder == NULL ? slot->connected : now_ns < slot->slow_at.monotonic_ns;
  return serving;
}

/* Prefers a session with the right settings, then one with the defaults, then a new one, which saves the round trips
 * of changing settings back and forth. */
static trilha_pg_slot *choose_slot(trilha_pg_pool *pool, waiter *w, int64_t profile, int64_t now_ns) {
  trilha_pg_slot *plain = NULL, *closed = NULL, *other = NULL;
  for (trilha_pg_slot *slot = pool->slots; slot < pool->slots + TRILHA_PG_POOL_SIZE; slot++) {
    if (slot->holder != NULL) continue;
    if (slot->connected && slot->profile == profile) return slot;
    trilha_pg_slot **kind = !slot->connected ? &closed : slot->profile == 0 ? &plain : &other;
    if (*kind == NULL) *kind = slot;
  }
  if (plain != NULL) return plain;
  const unsigned open = count_open(pool);
  if (open > 0 && now_ns < pool->full_until.monotonic_ns) return other;
  if (closed == NULL || (other != NULL && open >= pool->demand)) return other;
  if (trilha_pg_growth_decide(&pool->growth, count_serving(pool, now_ns), now_ns >= w->urgent_at.monotonic_ns))
    return closed;
  if (other != NULL && !is_starting(w->store)) trilha_pg_growth_add_delay(&pool->growth, USE_MS_MIN * NS_PER_MS);
  w->lacks_connection = other == NULL;
  return other;
}

static trilha_pg_slot *closed_slot(trilha_pg_pool *pool) {
  for (trilha_pg_slot *slot = pool->slots; slot < pool->slots + TRILHA_PG_POOL_SIZE; slot++)
    if (slot->holder == NULL && !slot->connected) return slot;
  return NULL;
}

static bool admit(trilha_pg_pool *pool, waiter *w, int64_t now_ns) {
  trilha_pg_use use = w->use;
  w->lacks_connection = false;
  if (!store_may_take(pool, w->store, &use) || !group_may_take(pool, w, use, now_ns)) return false;
  if (use == TRILHA_PG_INSPECT) w->slot = closed_slot(pool);
  if (w->slot == NULL) w->slot = choose_slot(pool, w, profile_for(w->store, use), now_ns);
  if (w->slot == NULL) return false;
  w->slot->holder = w->store;
  w->slot->use = use;
  w->slot->colony = w->colony;
  w->slot->taken_ns = now_ns;
  w->slot->slow_at.monotonic_ns = now_ns + SLOW_MS * NS_PER_MS;
  return true;
}

/* Renewals first, and then the others, each in the order of arrival. */
static void dispatch(trilha_pg_pool *pool) {
  if (pool->queue == NULL) return;
  const int64_t now_ns = trilha_clock_monotonic_ns();
  update_pressure(pool, now_ns);
  for (int pass = 0; pass < 2; pass++)
    for (waiter **link = &pool->queue; *link != NULL;) {
      waiter *w = *link;
      if ((w->use == TRILHA_PG_RENEW) != (pass == 0) || !admit(pool, w, now_ns)) {
        link = &w->next;
        continue;
      }
      *link = w->next;
      pthread_cond_signal(&w->decided);
    }
}

static waiter **link_to(trilha_pg_pool *pool, const waiter *w) {
  waiter **link = &pool->queue;
  while (*link != w) link = &(*link)->next;
  return link;
}

static void wait_in_queue(trilha_pg_pool *pool, waiter *w, trilha_deadline deadline) {
  trilha_cond_init(&w->decided);
  *link_to(pool, NULL) = w;
  while (w->slot == NULL && w->status == TRILHA_OK && !trilha_deadline_passed(deadline)) {
    const bool was_urgent = trilha_deadline_passed(w->urgent_at);
    const trilha_deadline until =
        trilha_deadline_earlier(was_urgent ? deadline : w->urgent_at, trilha_deadline_in_ms(RECHECK_MS));
    if (trilha_cond_wait(&w->decided, &pool->lock, until)) continue;
    if (w == pool->queue || (w->lacks_connection && trilha_deadline_passed(w->urgent_at))) dispatch(pool);
  }
  if (w->slot == NULL && w->status == TRILHA_OK) *link_to(pool, w) = w->next;
  pthread_cond_destroy(&w->decided);
}

static void release(trilha_pg_slot *slot) {
  slot->holder = NULL;
  slot->colony = 0;
  slot->connected = slot->connection.pg != NULL;
  slot->profile = slot->connection.profile;
  if (!slot->connected) slot->used_ns = 0;
}

/* --- taking ------------------------------------------------------------------------------------------------------- */

/* The listener's thread closes the further connections, so that they also end when no call follows. */
static void wake_listener(trilha_pg_pool *pool) {
  pthread_mutex_lock(&pool->members_lock);
  if (pool->listener.waker.fd >= 0 && !pool->listener.stopping) trilha_pg_listener_wake(pool);
  pthread_mutex_unlock(&pool->members_lock);
}

/* Everybody in the queue has been refused since the last change, so a newcomer that is admitted overtakes nobody. */
static trilha_pg_slot *acquire(trilha_pg_store *s, trilha_pg_use use, uint64_t colony, trilha_deadline deadline,
                               bool *ret_outdated, trilha_error *err) {
  trilha_pg_pool *pool = s->pool;
  pthread_mutex_lock(&pool->lock);
  const int64_t now_ns = trilha_clock_monotonic_ns();
  waiter w = {.store = s,
              .use = use,
              .colony = colony,
              .slow_at = {now_ns + SLOW_MS * NS_PER_MS},
              .urgent_at = {now_ns / 2 + deadline.monotonic_ns / 2},
              .err = err};
  s->uses = s->starts == pool->starts ? s->uses + 1 : 1;
  s->starts = pool->starts;
  update_pressure(pool, now_ns);
  if (!admit(pool, &w, now_ns)) wait_in_queue(pool, &w, deadline);
  if (w.slot != NULL) {
    *ret_outdated = w.slot->epoch != pool->epoch;
    w.slot->epoch = pool->epoch;
  }
  const bool grows = w.slot != NULL && !w.slot->connected && count_open(pool) > TRILHA_PG_BASE_SIZE;
  if (grows && use != TRILHA_PG_INSPECT) pool->review_at = trilha_deadline_in_ms(REVIEW_MS);
  pthread_mutex_unlock(&pool->lock);
  if (grows) wake_listener(pool);
  if (w.slot == NULL && w.status == TRILHA_OK)
    trilha_error_set(err, TRILHA_TIMEOUT, "STORE_BUSY",
                     "timed out waiting for a free connection in the pool: look for blocked statements in "
                     "pg_stat_activity");
  return w.slot;
}

static bool any_connected(const trilha_pg_pool *pool) {
  for (size_t i = 0; i < TRILHA_PG_POOL_SIZE; i++)
    if (pool->slots[i].connected) return true;
  return false;
}

static void set_starved(trilha_pg_pool *pool, bool starved) {
  if (atomic_exchange(&pool->starved, starved) != starved) trilha_pg_listener_recheck(pool);
}

/* Frees a slot that could not connect. Returns true if the server is only full or the password has changed, and the
 * caller can wait for one of the pool's other connections. If the server is unreachable the whole queue fails, instead
 * of each caller in turn waiting for the same timeout. */
static bool release_unconnected(trilha_pg_pool *pool, trilha_pg_slot *slot, const trilha_error *cause,
                                trilha_deadline deadline) {
  const bool full = strcmp(cause->code, "STORE_CONNECTIONS") == 0;
  const bool refused = full || slot->connection.login_refused;
  pthread_mutex_lock(&pool->lock);
  release(slot);
  const bool waits = refused && count_open(pool) > 0 && slot->use != TRILHA_PG_INSPECT;
  if (refused) pool->full_until = trilha_deadline_in_ms(FULL_MS);
  if (full && count_open(pool) == 0) set_starved(pool, true);
  if (!full && !waits && cause->status == TRILHA_UNAVAILABLE && !any_connected(pool) &&
      !trilha_deadline_passed(deadline))
    for (; pool->queue != NULL; pool->queue = pool->queue->next) {
      pool->queue->status = trilha_error_copy(pool->queue->err, cause);
      pthread_cond_signal(&pool->queue->decided);
    }
  dispatch(pool);
  pthread_mutex_unlock(&pool->lock);
  return waits;
}

static trilha_status run_once(trilha_pg_connection *c, const char *sql, trilha_deadline deadline, trilha_error *err) {
  trilha_pg_reach reach;
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  const trilha_pg_step step = {.sql = sql, .once = true};
  return trilha_pg_run(c, &step, 1, deadline, &result, &reach, err);
}

static trilha_status connect_slot(trilha_pg_pool *pool, trilha_pg_slot *slot, trilha_deadline deadline,
                                  trilha_error *err) {
  trilha_pg_connection *c = &slot->connection;
  const uint64_t before = c->generation;
  trilha_status status = trilha_pg_connect(&pool->target, c, deadline, err);
  if (status != TRILHA_OK || c->generation == before) return status;
  if (!c->pooled) status = run_once(c, trilha_sql_postgres_session_search_path, deadline, err);
  if (status != TRILHA_OK) trilha_pg_disconnect(c);
  pthread_mutex_lock(&pool->lock);
  if (status == TRILHA_OK && slot->use != TRILHA_PG_INSPECT && (slot->connected || !any_connected(pool))) {
    pool->starts++;
    pool->growth.pressure_ns = 0;
  }
  slot->connected = status == TRILHA_OK;
  if (slot->connected) set_starved(pool, false);
  pthread_mutex_unlock(&pool->lock);
  return status;
}

/* Another store may have opened the connection, so each store checks for itself which server it leads to. */
static trilha_status prepare_for(trilha_pg_store *s, trilha_pg_slot *slot, trilha_deadline deadline,
                                 trilha_error *err) {
  trilha_pg_connection *c = &slot->connection;
  trilha_status status = TRILHA_OK;
  if (c->profile != 0 && c->profile != profile_for(s, slot->use)) {
    status = run_once(c, trilha_sql_postgres_session_reset, deadline, err);
    c->profile = 0;
    c->settled = false;
  }
  uint64_t *known = &s->generations[slot - s->pool->slots];
  const bool is_new = *known != c->generation;
  if (is_new) trilha_pg_forget_durable(s);
  if (status == TRILHA_OK && (is_new || reads(slot->use))) /* an append checks afterwards */
    status = trilha_pg_check_losses(s, c, is_new, deadline, err);
  if (status == TRILHA_OK) *known = c->generation;
  return status;
}

trilha_status trilha_pg_take_for(trilha_pg_store *s, trilha_pg_use use, uint64_t colony, trilha_deadline deadline,
                                 trilha_pg_connection **ret_connection, trilha_error *err) {
  trilha_pg_slot *slot = NULL;
  for (;;) {
    trilha_error cause = {0};
    bool outdated = false;
    slot = acquire(s, use, colony, deadline, &outdated, &cause);
    if (slot == NULL) return trilha_error_copy(err, &cause);
    if (outdated || use == TRILHA_PG_INSPECT) trilha_pg_disconnect(&slot->connection);
    if (connect_slot(s->pool, slot, deadline, &cause) == TRILHA_OK) break;
    if (!release_unconnected(s->pool, slot, &cause, deadline)) return trilha_error_copy(err, &cause);
  }
  const trilha_status status = prepare_for(s, slot, deadline, err);
  if (status == TRILHA_OK) {
    *ret_connection = &slot->connection;
    return TRILHA_OK;
  }
  trilha_pg_disconnect(&slot->connection); /* or it would be taken for one that is ready */
  trilha_pg_give_back(s, &slot->connection);
  return status;
}

trilha_pg_connection *trilha_pg_take_idle(trilha_pg_store *s) {
  trilha_pg_connection *c = NULL;
  pthread_mutex_lock(&s->pool->lock);
  for (trilha_pg_slot *slot = s->pool->slots; c == NULL && slot < s->pool->slots + TRILHA_PG_POOL_SIZE; slot++) {
    if (slot->holder != NULL || !slot->connected) continue;
    slot->holder = s;
    slot->use = TRILHA_PG_WRITE;
    slot->taken_ns = trilha_clock_monotonic_ns();
    c = &slot->connection;
  }
  pthread_mutex_unlock(&s->pool->lock);
  return c;
}

void trilha_pg_give_back(trilha_pg_store *s, trilha_pg_connection *c) {
  if (c->pg != NULL && PQtransactionStatus(c->pg) != PQTRANS_IDLE) trilha_pg_disconnect(c); /* releases its locks */
  trilha_pg_slot *slot = (trilha_pg_slot *)(void *)c;
  pthread_mutex_lock(&s->pool->lock);
  const int64_t held_ns = trilha_clock_monotonic_ns() - slot->taken_ns;
  slot->used_ns += held_ns > USE_MS_MIN * NS_PER_MS ? held_ns : USE_MS_MIN * NS_PER_MS;
  release(slot);
  dispatch(s->pool);
  pthread_mutex_unlock(&s->pool->lock);
}

void trilha_pg_renew_sessions(trilha_pg_store *s) {
  pthread_mutex_lock(&s->pool->lock);
  s->pool->epoch++;
  pthread_mutex_unlock(&s->pool->lock);
}

/* --- the pool's size ---------------------------------------------------------------------------------------------- */

/* Releases the lock meanwhile. */
static void close_idle(trilha_pg_pool *pool, trilha_pg_slot *slot) {
  slot->holder = &closer;
  slot->use = TRILHA_PG_WRITE;
  pthread_mutex_unlock(&pool->lock);
  trilha_pg_disconnect(&slot->connection);
  pthread_mutex_lock(&pool->lock);
  release(slot);
  dispatch(pool);
}

/* The least used connection that the pool can spare, or NULL. */
static trilha_pg_slot *find_spare(trilha_pg_pool *pool) {
  trilha_pg_slot *least = NULL;
  unsigned connected = 0;
  for (trilha_pg_slot *slot = pool->slots; slot < pool->slots + TRILHA_PG_POOL_SIZE; slot++) {
    connected += slot->connected && (slot->holder == NULL || slot->use != TRILHA_PG_INSPECT);
    if (slot->holder == NULL && slot->connected && (least == NULL || slot->used_ns <= least->used_ns)) least = slot;
  }
  return connected > TRILHA_PG_BASE_SIZE && least != NULL && least->used_ns < KEEP_MS * NS_PER_MS ? least : NULL;
}

trilha_deadline trilha_pg_pool_shrink(trilha_pg_pool *pool) {
  pthread_mutex_lock(&pool->lock);
  if (trilha_deadline_passed(pool->review_at)) {
    pool->review_at = trilha_deadline_in_ms(REVIEW_MS);
    for (trilha_pg_slot *slot; (slot = find_spare(pool)) != NULL;) close_idle(pool, slot);
    for (size_t i = 0; i < TRILHA_PG_POOL_SIZE; i++) pool->slots[i].used_ns = 0;
  }
  const trilha_deadline next = count_open(pool) > TRILHA_PG_BASE_SIZE ? pool->review_at : TRILHA_NO_DEADLINE;
  pthread_mutex_unlock(&pool->lock);
  return next;
}

/* An outbox has one owner, and so one call at a time. */
static unsigned demand_of(const trilha_pg_store *s) {
  return *s->schema != '\0' ? 1 : 1 + s->reader_count + RENEWALS_MAX;
}

void trilha_pg_pool_add_demand(const trilha_pg_store *s) {
  pthread_mutex_lock(&s->pool->lock);
  s->pool->demand += demand_of(s);
  pthread_mutex_unlock(&s->pool->lock);
}

void trilha_pg_pool_remove_demand(const trilha_pg_store *s) {
  trilha_pg_pool *pool = s->pool;
  pthread_mutex_lock(&pool->lock);
  pool->demand -= demand_of(s);
  for (trilha_pg_slot *slot = pool->slots + TRILHA_PG_POOL_SIZE; slot-- > pool->slots;) {
    TRILHA_ASSERT(slot->holder != s);
    if (pool->demand == 0) break; /* the last member sends its notification, and then closes them */
    if (slot->holder == NULL && slot->connected && count_open(pool) > pool->demand) close_idle(pool, slot);
  }
  pthread_mutex_unlock(&pool->lock);
}
