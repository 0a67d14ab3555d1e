/* store/postgres/signals: wakes a store's waiting threads when the log grew or an outbox has work. A wake-up may be
 * lost, so whoever waits polls after the scan interval at the latest.
 *
 * Locks and ownership: see pool.h. All state here is under the pool's `members_lock`. */

#include <unistd.h>

#include "base/wait.h"
#include "pool.h"

void trilha_pg_signal_log(trilha_pg_pool *pool, int64_t sequence) {
  trilha_watcher_notify(&pool->watcher, NULL);
  for (trilha_pg_store *s = pool->members; s != NULL; s = s->next_member) {
    if (sequence <= s->signals.newest) continue;
    s->signals.newest = sequence;
    pthread_cond_broadcast(&s->signals.grown);
  }
}

/* A promoted standby may lack the newest events: their numbers would wake every waiter at once, again and again. */
void trilha_pg_signal_gap(trilha_pg_pool *pool, unsigned channels, bool server_changed) {
  if (channels & TRILHA_PG_LOG_CHANNEL) trilha_watcher_notify(&pool->watcher, NULL);
  for (trilha_pg_store *s = pool->members; s != NULL; s = s->next_member) {
    trilha_pg_signals *g = &s->signals;
    if (server_changed) g->newest = 0;
    if ((g->channel & channels) == TRILHA_PG_OUTBOX_CHANNEL) trilha_watcher_notify(&pool->watcher, s->schema);
    if ((g->channel & channels) != TRILHA_PG_LOG_CHANNEL) continue;
    g->pending = true;
    g->gaps++;
    pthread_cond_broadcast(&g->grown);
  }
}

/* --- the log ------------------------------------------------------------------------------------------------------ */

void trilha_pg_signals_stored(trilha_pg_store *s, int64_t sequence, int64_t stored_us) {
  trilha_pg_pool *pool = s->pool;
  pthread_mutex_lock(&pool->members_lock);
  trilha_pg_signal_log(pool, sequence);
  const bool first = pool->listener.to_send.sequence == 0 || !s->signals.announces;
  s->signals.announces = true;
  if (sequence > pool->listener.to_send.sequence)
    pool->listener.to_send = (trilha_pg_announcement){sequence, stored_us};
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

/* --- watches ------------------------------------------------------------------------------------------------------ */

/* Without the listener's thread the watch stays a timer. */
void trilha_pg_attach_watch(trilha_store *store, trilha_watch *watch) {
  trilha_pg_store *s = trilha_pg_of(store);
  const char *outbox = *s->schema == '\0' ? NULL : s->schema;
  if (s->pool->pid != getpid()) return;
  pthread_mutex_lock(&s->pool->members_lock);
  if (outbox != NULL) s->signals.channel = TRILHA_PG_OUTBOX_CHANNEL;
  if (watch->kind == TRILHA_QUESTION_EVENTS) s->signals.channel = TRILHA_PG_LOG_CHANNEL;
  trilha_pg_listener_wake(s->pool);
  if (s->pool->listener.runs) trilha_watcher_attach(&s->pool->watcher, watch, outbox);
  pthread_mutex_unlock(&s->pool->members_lock);
}
