/* store/postgres/signals: wakes a store's waiting threads when the log grew or an outbox has work. A wake-up may be
 * lost, so whoever waits polls after the scan interval at the latest.
 *
 * Locks and ownership: see pool.h. All state here is under the pool's `members_lock`. */

#include "base/wait.h"
#include "os/os.h"
#include "pool.h"

static void mark_outbox(trilha_pg_signals *g) {
  if (!g->pending) trilha_os_wake(&g->waker);
  g->pending = true;
}

void trilha_pg_signal_log(trilha_pg_pool *pool, int64_t sequence) {
  for (trilha_pg_store *s = pool->members; s != NULL; s = s->next_member) {
    if (sequence <= s->signals.newest) continue;
    s->signals.newest = sequence;
    pthread_cond_broadcast(&s->signals.grown);
  }
}

void trilha_pg_signal_outbox(trilha_pg_pool *pool, const char *schema) {
  for (trilha_pg_store *s = pool->members; s != NULL; s = s->next_member)
    if (s->signals.channel == TRILHA_PG_OUTBOX_CHANNEL && trilha_text_is(trilha_text_of(schema), s->schema))
      mark_outbox(&s->signals);
}

/* A promoted standby may lack the newest events: their numbers would wake every waiter at once, again and again. */
void trilha_pg_signal_gap(trilha_pg_pool *pool, unsigned channels, bool server_changed) {
  for (trilha_pg_store *s = pool->members; s != NULL; s = s->next_member) {
    trilha_pg_signals *g = &s->signals;
    if (server_changed) g->newest = 0;
    if ((g->channel & channels) == TRILHA_PG_OUTBOX_CHANNEL) mark_outbox(g);
    if ((g->channel & channels) != TRILHA_PG_LOG_CHANNEL) continue;
    g->pending = true;
    g->gaps++;
    pthread_cond_broadcast(&g->grown);
  }
}

/* --- the log ------------------------------------------------------------------------------------------------------ */

void trilha_pg_signals_stored(trilha_pg_store *s, int64_t sequence) {
  if (sequence <= 0) return;
  trilha_pg_pool *pool = s->pool;
  pthread_mutex_lock(&pool->members_lock);
  trilha_pg_signal_log(pool, sequence);
  const bool first = pool->listener.to_send == 0 || !s->signals.announces;
  s->signals.announces = true;
  if (sequence > pool->listener.to_send) pool->listener.to_send = sequence;
  if (first) trilha_pg_listener_wake(pool);
  pthread_mutex_unlock(&pool->members_lock);
}

void trilha_pg_signals_rewind(trilha_pg_store *s) {
  pthread_mutex_lock(&s->pool->members_lock);
  s->signals.newest = 0;
  pthread_mutex_unlock(&s->pool->members_lock);
}

/* If the listener is on the channel already, it may have dropped a notification that came before this store wanted
 * any. Otherwise it reports a gap when it begins to listen. */
static bool subscribe(trilha_pg_store *s, unsigned channel) {
  s->signals.channel = channel;
  trilha_pg_listener_wake(s->pool);
  return (s->pool->listener.channels & channel) != 0;
}

trilha_status trilha_pg_wait(trilha_store *store, int64_t after, trilha_deadline deadline, trilha_error *err) {
  (void)err;
  trilha_pg_store *s = trilha_pg_of(store);
  trilha_pg_signals *g = &s->signals;
  const trilha_deadline scan = trilha_deadline_in_ms(s->scan_interval_ms);
  const bool whole = deadline.monotonic_ns <= scan.monotonic_ns; /* then the end of the wait is the caller's */
  pthread_mutex_lock(&s->pool->members_lock);
  if (g->channel == 0) g->pending = subscribe(s, TRILHA_PG_LOG_CHANNEL);
  const uint64_t gaps = g->gaps;
  while (g->newest <= after && g->gaps == gaps && !g->pending &&
         trilha_cond_wait(&g->grown, &s->pool->members_lock, whole ? deadline : scan))
    continue;
  const bool woken = g->newest > after || g->gaps != gaps || g->pending;
  g->pending = false;
  pthread_mutex_unlock(&s->pool->members_lock);
  return woken || !whole ? TRILHA_OK : TRILHA_TIMEOUT;
}

/* --- an outbox ---------------------------------------------------------------------------------------------------- */

int trilha_pg_signals_descriptor(trilha_pg_store *s) {
  trilha_pg_signals *g = &s->signals;
  if (atomic_load(&s->behind_pooler)) return -1;
  pthread_mutex_lock(&s->pool->members_lock);
  if (g->waker.fd < 0) {
    g->waker = trilha_os_waker_open(); /* without it the scan interval holds */
    if (g->waker.fd >= 0 && subscribe(s, TRILHA_PG_OUTBOX_CHANNEL)) mark_outbox(g);
  }
  const int fd = g->waker.fd;
  pthread_mutex_unlock(&s->pool->members_lock);
  return fd;
}

bool trilha_pg_signals_take(trilha_pg_store *s) {
  pthread_mutex_lock(&s->pool->members_lock);
  const bool pending = s->signals.pending;
  if (pending) trilha_os_waker_clear(&s->signals.waker);
  s->signals.pending = false;
  pthread_mutex_unlock(&s->pool->members_lock);
  return pending;
}
