/* store/postgres/membership: finds the pool that a store shares, and frees it with its last member.
 *
 * Locks and ownership: see pool.h. The list of pools belongs to the process, because the server limits connections
 * whichever handle holds them. Its lock is held with another only for exit(). A child of fork() starts with an empty
 * list, and never touches an inherited pool: the sockets are its parent's. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/exit.h"
#include "os/os.h"
#include "pool.h"

static void stop_at_exit(void *unused) {
  trilha_postgres_stop_listeners();
}

static struct {
  pthread_mutex_t lock;
  pthread_once_t fork_handlers_once;
  trilha_pg_pool *first;
  trilha_exit_hook exit_hook; /* added while there are pools, so that it covers every kind of handle */
} pools = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_ONCE_INIT, NULL, {.stop = stop_at_exit}};

static void lock_list(void) {
  pthread_mutex_lock(&pools.lock);
}

static void unlock_list(void) {
  pthread_mutex_unlock(&pools.lock);
}

static void forget_in_child(void) {
  pools.first = NULL;
  unlock_list();
}

static void install_fork_handlers(void) {
  pthread_atfork(lock_list, unlock_list, forget_in_child);
}

/* --- one pool ----------------------------------------------------------------------------------------------------- */

static bool is_first_with_its_sink(const trilha_pg_pool *pool, const trilha_pg_store *s) {
  const trilha_pg_store *first = pool->members;
  while (first->diagnostics.emit != s->diagnostics.emit || first->diagnostics.user != s->diagnostics.user)
    first = first->next_member;
  return first == s;
}

static void emit_to_members(void *user, const trilha_diagnostic *diagnostic) {
  trilha_pg_pool *pool = user;
  pthread_mutex_lock(&pool->members_lock);
  for (const trilha_pg_store *s = pool->members; s != NULL; s = s->next_member)
    if (s->diagnostics.emit != NULL && is_first_with_its_sink(pool, s))
      s->diagnostics.emit(s->diagnostics.user, diagnostic);
  pthread_mutex_unlock(&pool->members_lock);
}

static void free_pool(trilha_pg_pool *take_pool) {
  trilha_pg_pool *pool = take_pool;
  for (size_t i = 0; i < TRILHA_PG_POOL_SIZE; i++) trilha_pg_disconnect(&pool->slots[i].connection);
  trilha_pg_target_done(&pool->target);
  trilha_os_waker_close(&pool->listener.waker);
  trilha_watcher_done(&pool->watcher);
  pthread_mutex_destroy(&pool->lock);
  pthread_mutex_destroy(&pool->members_lock);
  free(pool->display_url);
  free(pool);
}

static trilha_status set_target(trilha_pg_pool *pool, const trilha_store_options *options, trilha_error *err) {
  enum { CONNECT_MS = 10000 };
  trilha_pg_target *target = &pool->target;
  TRILHA_BUFFER_SCOPED conninfo = {0};
  const int64_t connect_ms = options->connect_timeout_ms > 0 ? options->connect_timeout_ms : CONNECT_MS;
  trilha_status status = trilha_pg_url_translate(options->url, &conninfo, &target->declared_pooled, err);
  const char *text = trilha_buffer_text(&conninfo).data;
  if (status == TRILHA_OK) status = trilha_pg_target_init(target, text, connect_ms, err);
  if (status == TRILHA_OK) status = trilha_pg_url_display(text, &pool->display_url, err);
  if (conninfo.data != NULL) explicit_bzero(conninfo.data, conninfo.size);
  if (status != TRILHA_OK) return status;
  int64_t all_hosts_ms = target->host_timeout_ms * (int64_t)(target->host_count == 0 ? 1 : target->host_count);
  if (options->connect_timeout_ms <= 0 && all_hosts_ms > target->connect_timeout_ms)
    target->connect_timeout_ms = all_hosts_ms;
  return trilha_pg_monitor_new(target, pool->display_url, &pool->diagnostics, err);
}

static void wake_listener(void *pool) {
  trilha_pg_listener_recheck(pool);
}

static trilha_status new_pool(const trilha_store_options *options, bool shared, trilha_pg_pool **ret_pool,
                              trilha_error *err) {
  trilha_pg_pool *pool = calloc(1, sizeof *pool);
  if (pool == NULL) return trilha_error_no_memory(err);
  pthread_mutex_init(&pool->lock, NULL);
  pthread_mutex_init(&pool->members_lock, NULL);
  pool->diagnostics = (trilha_diagnostics){emit_to_members, pool};
  trilha_watcher_init(&pool->watcher, wake_listener, pool);
  pool->pid = getpid();
  pool->durable = !options->unsafe_no_fsync;
  pool->references = 1;
  pool->target.detects_session_pooling = shared;
  pool->listener.waker = shared ? trilha_os_waker_open() : TRILHA_OS_NO_WAKER;
  const trilha_status status =
      shared && pool->listener.waker.fd < 0
          ? trilha_error_set_errno(err, TRILHA_IO, "SYSTEM", errno, "cannot create a wake-up descriptor")
          : set_target(pool, options, err);
  if (status == TRILHA_OK)
    *ret_pool = pool;
  else
    free_pool(pool);
  return status;
}

/* --- joining and leaving ------------------------------------------------------------------------------------------ */

/* The unsafe mode turns synchronous_commit off for whole sessions, so it shares none with the safe mode. */
static bool are_interchangeable(const trilha_pg_pool *a, const trilha_pg_pool *b, bool any_password) {
  if (!any_password && !trilha_text_equal(trilha_text_of(a->target.password), trilha_text_of(b->target.password)))
    return false;
  return memcmp(a->target.digest, b->target.digest, sizeof a->target.digest) == 0 && a->durable == b->durable &&
         a->target.declared_pooled == b->target.declared_pooled &&
         a->target.connect_timeout_ms == b->target.connect_timeout_ms;
}

static trilha_pg_pool *find_or_add(trilha_pg_pool *take_fresh) {
  const bool any_password = trilha_pg_password_is_replaced(&take_fresh->target);
  pthread_once(&pools.fork_handlers_once, install_fork_handlers);
  const bool before_exit = trilha_exit_enter_call();
  lock_list();
  if (before_exit && pools.first == NULL) trilha_exit_add(&pools.exit_hook);
  trilha_pg_pool **link = &pools.first;
  while (*link != NULL && !are_interchangeable(*link, take_fresh, any_password)) link = &(*link)->next;
  if (*link == NULL)
    *link = take_fresh;
  else
    (*link)->references++;
  trilha_pg_pool *pool = *link;
  unlock_list();
  if (before_exit) trilha_exit_leave_call();
  if (pool != take_fresh) free_pool(take_fresh);
  return pool;
}

/* Returns whether it was the last. */
static bool drop_reference(trilha_pg_pool *pool) {
  const bool before_exit = trilha_exit_enter();
  lock_list();
  const bool is_last = --pool->references == 0;
  trilha_pg_pool **link = &pools.first;
  while (*link != NULL && *link != pool) link = &(*link)->next;
  if (is_last && *link != NULL) *link = pool->next;
  if (before_exit && pools.first == NULL) trilha_exit_remove(&pools.exit_hook);
  unlock_list();
  if (before_exit) trilha_exit_leave();
  return is_last;
}

/* Sessions keep their prepared statements, so a schema keeps its number. */
static unsigned variant_of(trilha_pg_pool *pool, const char *schema) {
  unsigned i = 0;
  if (*schema == '\0') return 0;
  while (i < TRILHA_PG_VARIANTS_MAX && *pool->schemas[i] != '\0' && strcmp(pool->schemas[i], schema) != 0) i++;
  if (i < TRILHA_PG_VARIANTS_MAX) snprintf(pool->schemas[i], sizeof pool->schemas[i], "%s", schema);
  return i;
}

trilha_status trilha_pg_pool_join(trilha_pg_store *s, const trilha_store_options *options, bool shared,
                                  trilha_error *err) {
  trilha_pg_pool *pool = NULL;
  const trilha_status status = new_pool(options, shared, &pool, err);
  if (pool == NULL) return status;
  if (shared) pool = find_or_add(pool);
  s->pool = pool;
  s->target = &pool->target;
  s->display_url = pool->display_url;
  trilha_pg_pool_add_demand(s);
  pthread_mutex_lock(&pool->members_lock);
  s->variant = variant_of(pool, s->schema);
  s->next_member = pool->members;
  pool->members = s;
  pthread_mutex_unlock(&pool->members_lock);
  return TRILHA_OK;
}

void trilha_pg_pool_leave(trilha_pg_store *s) {
  trilha_pg_pool *pool = s->pool;
  pthread_mutex_lock(&pool->members_lock);
  trilha_pg_store **link = &pool->members;
  while (*link != s) link = &(*link)->next_member;
  *link = s->next_member;
  const bool has_others = pool->members != NULL;
  if (pool->listener.runs && (s->signals.channel != 0 || s->signals.announces)) trilha_pg_listener_wake(pool);
  pthread_mutex_unlock(&pool->members_lock);
  if (has_others && s->signals.announces) trilha_pg_listener_flush(s);
  trilha_pg_pool_remove_demand(s);
  if (!drop_reference(pool)) return;
  trilha_pg_listener_stop(pool);
  trilha_pg_listener_flush(s);
  free_pool(pool);
}

void trilha_postgres_stop_listeners(void) {
  pthread_mutex_lock(&pools.lock);
  for (trilha_pg_pool *pool = pools.first; pool != NULL; pool = pool->next) trilha_pg_listener_stop(pool);
  pthread_mutex_unlock(&pools.lock);
}
