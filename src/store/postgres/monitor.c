/* store/postgres/monitor: a thread that notices when a store's server stops being its primary.
 *
 * A frozen server, or a proxy that forwards nothing, still acknowledges TCP keepalives, and a statement on it looks
 * like one that waits for a lock. The monitor tells them apart with a new connection to the same address. If that gets
 * no answer, it shuts the store's sockets down, which also ends a blocking libpq call inside a handler. It connects
 * only when an exchange stalls or the store is idle: a working store costs the server nothing.
 *
 * Locks and ownership: the first connection starts the thread, and trilha_pg_monitor_free() joins it. Connections are
 * borrowed. The thread reaches them only under `lock`, so their owners may remove them at any time. It shuts down a
 * duplicate of the socket, because libpq may have closed the original. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/periodic.h"
#include "os/os.h"
#include "postgres_internal.h"

enum {
  STALLED_TICKS = 2, /* an exchange this long gets its server probed */
  REPEAT_TICKS = 5,  /* between probes for one stalled exchange, and between searches for a primary */
  IDLE_TICKS = 10    /* between probes for a host list whose connections complete no exchange */
};

struct trilha_pg_monitor {
  trilha_pg_target *target;
  const char *store;
  const trilha_diagnostics *diagnostics;
  trilha_periodic task;

  pthread_mutex_t lock; /* guards what follows and the list's entries; never held across I/O that can block */
  trilha_pg_connection *first;
  trilha_pg_server primary; /* of the newest writable connection; started_us 0: none yet */
  int idle_ticks, fallback_ticks;
};

static bool same_endpoint(const trilha_pg_endpoint *a, const trilha_pg_endpoint *b) {
  return a->host == b->host && strcmp(a->address, b->address) == 0;
}

static bool in_exchange(unsigned exchanges) {
  return exchanges % 2 == 1;
}

/* --- acting on a finding ------------------------------------------------------------------------------------------ */

typedef enum finding {
  HEALTHY,
  DEMOTED, /* it answers, so only exchanges that hang are aborted */
  GONE     /* silent, or another server has its address */
} finding;

static void abort_connection(trilha_pg_connection *c) {
  atomic_store(&c->watch.retired, true);
  atomic_store(&c->watch.aborted, true);
  trilha_os_socket_abort(c->watch.socket);
}

static void retire_server(trilha_pg_monitor *m, const trilha_pg_server *server, finding found) {
  atomic_store(&m->target->trusted_start_us, 0);
  pthread_mutex_lock(&m->lock);
  for (trilha_pg_connection *c = m->first; c != NULL; c = c->watch.next) {
    if (c->server.started_us != server->started_us) continue;
    atomic_store(&c->watch.retired, true);
    if (found == GONE || c->watch.stalled_ticks >= STALLED_TICKS) abort_connection(c);
  }
  pthread_mutex_unlock(&m->lock);
}

/* A server that refuses the probe (too many connections, say) is alive. A pooler may keep the probe's query waiting for
 * a free session, so behind one only the handshake has to succeed. */
static finding probe(const trilha_pg_target *target, const trilha_pg_server *server) {
  trilha_pg_connection c = {0};
  int64_t ms = target->host_timeout_ms > 0 ? target->host_timeout_ms : TRILHA_PG_HOST_TIMEOUT_MS;
  trilha_deadline deadline = trilha_deadline_in_ms(ms);
  bool silent = false;
  finding found = HEALTHY;
  if (trilha_pg_handshake(target, &server->endpoint, "any", &c, deadline, &silent, NULL) != TRILHA_OK) {
    found = silent ? GONE : HEALTHY;
  } else if (trilha_pg_greet(&c, deadline, NULL) == TRILHA_OK && !server->read_only &&
             target->wanted == TRILHA_PG_WANTS_PRIMARY) {
    if (c.server.read_only) found = DEMOTED;
    if (c.server.started_us != server->started_us && !server->proxied) found = GONE;
  }
  trilha_pg_disconnect(&c);
  return found;
}

/* For connections that had to settle for a read-only server. */
static void look_for_primary(trilha_pg_monitor *m) {
  trilha_pg_connection found = {0};
  trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_PG_HOST_TIMEOUT_MS);
  if (trilha_pg_search(m->target, true, &found, deadline, NULL) != TRILHA_OK) return;
  trilha_pg_disconnect(&found);
  pthread_mutex_lock(&m->lock);
  for (trilha_pg_connection *c = m->first; c != NULL; c = c->watch.next)
    if (c->server.read_only) atomic_store(&c->watch.retired, true);
  pthread_mutex_unlock(&m->lock);
}

/* --- the thread --------------------------------------------------------------------------------------------------- */

typedef struct plan {
  bool probes, searches;
  trilha_pg_server server; /* to probe */
} plan;

/* Returns whether the connection has completed an exchange since the last tick. */
static bool sample(trilha_pg_watch *watch) {
  unsigned now = atomic_load(&watch->exchanges), steps = now - watch->seen;
  watch->stalled_ticks = steps == 0 && in_exchange(now) ? watch->stalled_ticks + 1 : 0;
  watch->seen = now;
  return steps > (in_exchange(now) ? 1U : 0U);
}

/* Called with the lock held. A pooler does not reliably pass on that its server turned read-only, so exchanges through
 * one do not postpone the idle probe. */
static plan make_plan(trilha_pg_monitor *m) {
  const trilha_pg_connection *suspect = NULL, *in_use = NULL;
  bool progress = false, on_fallback = false;
  for (trilha_pg_connection *c = m->first; c != NULL; c = c->watch.next) {
    if (sample(&c->watch) && !c->pooled) progress = true;
    if (c->watch.stalled_ticks % REPEAT_TICKS == STALLED_TICKS && c->server.endpoint.has_alternatives) suspect = c;
    if (atomic_load(&c->watch.retired)) continue;
    in_use = c;
    on_fallback = on_fallback || (c->server.read_only && m->target->wanted == TRILHA_PG_WANTS_PRIMARY);
  }
  m->idle_ticks = progress || in_use == NULL ? 0 : (m->idle_ticks + 1) % IDLE_TICKS;
  m->fallback_ticks = on_fallback ? (m->fallback_ticks + 1) % REPEAT_TICKS : 0;
  if (suspect == NULL && !progress && m->idle_ticks == 0 && m->target->host_count > 1) suspect = in_use;
  plan p = {.probes = suspect != NULL, .searches = on_fallback && m->fallback_ticks == 0};
  if (suspect != NULL) p.server = suspect->server;
  return p;
}

static trilha_interval tick(void *user) {
  trilha_pg_monitor *m = user;
  pthread_mutex_lock(&m->lock);
  plan p = make_plan(m);
  pthread_mutex_unlock(&m->lock);
  finding found = p.probes ? probe(m->target, &p.server) : HEALTHY;
  if (found != HEALTHY) retire_server(m, &p.server, found);
  if (p.searches) look_for_primary(m);
  return (trilha_interval){.ms = TRILHA_PG_MONITOR_TICK_MS};
}

/* --- what connections call ---------------------------------------------------------------------------------------- */

trilha_status trilha_pg_monitor_new(trilha_pg_target *target, const char *store, const trilha_diagnostics *diagnostics,
                                    trilha_error *err) {
  trilha_pg_monitor *m = calloc(1, sizeof *m);
  if (m == NULL) return trilha_error_no_memory(err);
  m->target = target;
  m->store = store;
  m->diagnostics = diagnostics;
  trilha_periodic_init(&m->task, tick, m);
  pthread_mutex_init(&m->lock, NULL);
  target->monitor = m;
  return TRILHA_OK;
}

void trilha_pg_monitor_free(trilha_pg_monitor *take_monitor) {
  trilha_pg_monitor *m = take_monitor;
  if (m == NULL) return;
  trilha_periodic_done(&m->task);
  pthread_mutex_destroy(&m->lock);
  free(m);
}

static void report_new_primary(const trilha_pg_monitor *m, const trilha_pg_host *host) {
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "store", m->store);
  trilha_fields_string(&fields, "host", *host->name != '\0' ? host->name : host->address);
  trilha_fields_string(&fields, "port", host->port);
  trilha_emit(m->diagnostics, TRILHA_WARNING, "postgres.primary_changed",
              "another server is the primary now; all connections move to it", &fields);
}

void trilha_pg_monitor_new_timeline(const trilha_pg_monitor *m, int64_t before, int64_t now) {
  if (m == NULL) return;
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "store", m->store);
  trilha_fields_i64(&fields, "previous_timeline", before);
  trilha_fields_i64(&fields, "timeline", now);
  trilha_emit(m->diagnostics, TRILHA_WARNING, "postgres.timeline_changed",
              "the database failed over or was restored, and its last commits may be lost: run `trilha doctor`",
              &fields);
}

/* Called with the lock held. Returns whether the primary has moved to another address; connections to the old one
 * are then closed, whatever they do. */
static bool note_primary(trilha_pg_monitor *m, const trilha_pg_server *server) {
  if (server->read_only || m->target->wanted != TRILHA_PG_WANTS_PRIMARY) return false;
  bool moved = m->primary.started_us != 0 && m->primary.started_us != server->started_us &&
               !same_endpoint(&m->primary.endpoint, &server->endpoint);
  const int64_t old_us = m->primary.started_us;
  m->primary = *server;
  for (trilha_pg_connection *c = m->first; moved && c != NULL; c = c->watch.next)
    if (c->server.started_us == old_us) abort_connection(c);
  return moved && server->endpoint.has_alternatives;
}

trilha_status trilha_pg_monitor_add(trilha_pg_monitor *m, trilha_pg_connection *c, trilha_error *err) {
  int socket = trilha_os_socket_duplicate(PQsocket(c->pg));
  if (socket < 0)
    return trilha_error_set_errno(err, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", errno,
                                  "no file descriptor is left: raise the limit on open files");
  pthread_mutex_lock(&m->lock);
  static const char failure[] = "the thread that watches for a failover cannot be started";
  trilha_error own = {0};
  bool moved = false;
  if (trilha_periodic_start(&m->task, TRILHA_PG_MONITOR_TICK_MS, failure, &own) == TRILHA_OK) {
    moved = note_primary(m, &c->server);
    c->watch.monitor = m;
    c->watch.socket = socket;
    c->watch.seen = atomic_load(&c->watch.exchanges);
    c->watch.stalled_ticks = 0;
    c->watch.next = m->first;
    m->first = c;
  }
  pthread_mutex_unlock(&m->lock);
  if (moved) report_new_primary(m, c->server.endpoint.host);
  if (own.status == TRILHA_OK) return TRILHA_OK;
  trilha_os_socket_close(socket);
  return trilha_error_set_errno(err, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", own.os_errno, "%s", failure);
}

void trilha_pg_monitor_remove(trilha_pg_connection *c) {
  trilha_pg_monitor *m = c->watch.monitor;
  if (m == NULL) return;
  pthread_mutex_lock(&m->lock);
  trilha_pg_connection **link = &m->first;
  while (*link != c) link = &(*link)->watch.next;
  *link = c->watch.next;
  pthread_mutex_unlock(&m->lock);
  trilha_os_socket_close(c->watch.socket);
  c->watch.monitor = NULL;
}

void trilha_pg_monitor_demoted(trilha_pg_connection *c) {
  atomic_store(&c->watch.retired, true);
  if (c->watch.monitor != NULL) retire_server(c->watch.monitor, &c->server, DEMOTED);
}
