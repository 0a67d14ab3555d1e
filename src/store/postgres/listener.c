/* store/postgres/listener: the thread and the connection on which a pool receives and sends notifications, and
 * asks its watcher's questions. The thread also shrinks the pool.
 *
 * It sends NOTIFY for the log after the commit, so that publishing never waits for it (NOTIFY takes a cluster-wide lock
 * at commit), and many commits share one. None is sent while nobody listens: listeners hold a mark (an advisory lock)
 * that is checked first, and ten times a second while it is missing.
 *
 * Locks and ownership: see pool.h. The connection and `session` belong to the thread. It touches members only under
 * `members_lock`, so they may leave at any time. The last member to leave joins it. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/exit.h"
#include "os/os.h"
#include "pool.h"

typedef struct session {
  trilha_pg_pool *pool;
  trilha_pg_connection connection;
  unsigned channels;          /* that this connection has asked for */
  int64_t server_started_us;  /* of the server that it was last connected to */
  int64_t pause_ms;           /* before the next attempt to connect */
  trilha_deadline unfollowed; /* until then nobody listens, as far as we know: nothing is announced */
  unsigned failed_polls;      /* in a row */
  trilha_pg_polls polls;
} session;

typedef struct orders {
  unsigned channels;
  trilha_pg_announcement to_send;
  int64_t scan_ms;
  bool later; /* something is to be announced, once it is time to check again whether anybody listens */
  bool announces, watches, stopping;
} orders;

static void report(const session *g, const trilha_error *loss) {
  trilha_fields fields = {.count = 0};
  trilha_fields_string(&fields, "store", g->pool->display_url);
  if (loss == NULL) {
    trilha_emit(&g->pool->diagnostics, TRILHA_INFO, "postgres.listener_restored",
                "notifications from other processes work again", &fields);
    return;
  }
  trilha_fields_error(&fields, loss);
  trilha_emit(&g->pool->diagnostics, TRILHA_WARNING, "postgres.listener_lost",
              "notifications from other processes are unavailable; falling back to polling", &fields);
}

/* --- listening ---------------------------------------------------------------------------------------------------- */

static void read_notifications(session *g) {
  for (PGnotify *note = PQnotifies(g->connection.pg); note != NULL; note = PQnotifies(g->connection.pg)) {
    pthread_mutex_lock(&g->pool->members_lock);
    if (strcmp(note->relname, "trilha_outbox") == 0)
      trilha_watcher_notify(&g->pool->watcher, note->extra);
    else if (note->be_pid != g->connection.server.backend_pid) /* its own was signaled with the append */
      trilha_pg_signal_log(g->pool, strtoll(note->extra, NULL, 10));
    pthread_mutex_unlock(&g->pool->members_lock);
    PQfreemem(note);
  }
}

/* *ret_answer is the first column of the first row, or false. */
static trilha_status ask(session *g, const trilha_pg_step *step, bool *ret_answer, trilha_error *err) {
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  trilha_pg_reach reach;
  const trilha_deadline deadline = trilha_deadline_in_ms(g->pool->target.connect_timeout_ms);
  const trilha_status status = trilha_pg_run(&g->connection, step, 1, deadline, &result, &reach, err);
  *ret_answer = status == TRILHA_OK && PQntuples(result) > 0 && trilha_pg_get_bool(result, 0, 0);
  return status;
}

/* A publisher that checks the mark holds it for a moment, so there are several tries. Somebody who keeps it for ever
 * makes publishers send notifications, which is all that is wanted. */
static trilha_status listen_to_log(session *g, trilha_error *err) {
  const trilha_pg_step mark = {.sql = trilha_sql_postgres_listen_mark, .once = true};
  const trilha_pg_step listen = {.sql = trilha_sql_postgres_listen, .once = true};
  trilha_status status = TRILHA_OK;
  bool marked = false;
  for (int i = 0; status == TRILHA_OK && i < TRILHA_PG_MARK_TRIES && !marked; i++) status = ask(g, &mark, &marked, err);
  return status == TRILHA_OK ? ask(g, &listen, &marked, err) : status;
}

/* A server that refuses it is not asked again on this connection: the scan interval holds. */
static trilha_status listen_to_outboxes(session *g, trilha_error *err) {
  const trilha_pg_step listen = {.sql = trilha_sql_postgres_outbox_listen, .once = true};
  trilha_error cause = {0};
  bool unused;
  return ask(g, &listen, &unused, &cause) == TRILHA_OK || g->connection.pg != NULL ? TRILHA_OK
                                                                                   : trilha_error_copy(err, &cause);
}

/* What was announced before a channel is added reached nobody here. */
static void set_channels(session *g, unsigned channels) {
  pthread_mutex_lock(&g->pool->members_lock);
  trilha_pg_signal_gap(g->pool, channels & ~g->channels, false);
  g->channels = g->pool->listener.channels = channels;
  pthread_mutex_unlock(&g->pool->members_lock);
}

static void note_new_connection(session *g) {
  if (g->channels != 0) report(g, NULL); /* the server hung up and accepted a new connection at once */
  set_channels(g, 0);
  const int64_t started_us = g->connection.server.started_us;
  pthread_mutex_lock(&g->pool->members_lock);
  if (g->server_started_us != 0 && g->server_started_us != started_us)
    trilha_pg_signal_gap(g->pool, TRILHA_PG_LOG_CHANNEL, true);
  pthread_mutex_unlock(&g->pool->members_lock);
  g->server_started_us = started_us;
}

/* Connects, and listens where that is wanted and possible. */
static trilha_status attend(session *g, unsigned wanted, trilha_error *err) {
  const uint64_t before = g->connection.generation;
  const trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_PG_SIGNALS_CONNECT_MS);
  trilha_status status = trilha_pg_connect(&g->pool->target, &g->connection, deadline, err);
  if (status == TRILHA_OK && before != g->connection.generation) note_new_connection(g);
  const unsigned missing = wanted & ~g->channels;
  if (status != TRILHA_OK || missing == 0 || g->connection.pooled) return status;
  if (missing & TRILHA_PG_LOG_CHANNEL) status = listen_to_log(g, err);
  if (status == TRILHA_OK && (missing & TRILHA_PG_OUTBOX_CHANNEL)) status = listen_to_outboxes(g, err);
  if (status == TRILHA_OK) set_channels(g, g->channels | missing);
  return status;
}

static void hang_up(session *g) {
  trilha_pg_disconnect(&g->connection);
  set_channels(g, 0);
}

/* --- announcing --------------------------------------------------------------------------------------------------- */

/* A sequence stays in `to_send` until it is sent, so that neither a lost connection nor a closing store drops it.
 * Returns whether a larger one has come meanwhile, for which nobody woke the thread. */
static bool note_sent(trilha_pg_pool *pool, int64_t sequence) {
  pthread_mutex_lock(&pool->members_lock);
  const bool has_more = pool->listener.to_send.sequence > sequence;
  if (!has_more) pool->listener.to_send.sequence = 0;
  pthread_mutex_unlock(&pool->members_lock);
  return has_more;
}

/* In the unsafe mode, an acknowledged event need not be on disk. */
static void add_announcement(trilha_pg_parameters *p, const trilha_pg_pool *pool, trilha_pg_announcement event) {
  trilha_pg_parameters_init(p);
  trilha_pg_add_i64(p, event.sequence);
  if (pool->durable)
    trilha_pg_add_time(p, event.stored_us);
  else
    trilha_pg_add_null(p, TRILHA_PG_TIMESTAMPTZ);
}

static trilha_status announce(session *g, trilha_pg_announcement event, trilha_error *err) {
  TRILHA_PG_PARAMETERS_SCOPED p;
  add_announcement(&p, g->pool, event);
  const trilha_pg_step step = {.sql = trilha_sql_postgres_notify, .parameters = &p};
  bool followed = false;
  const trilha_status status = ask(g, &step, &followed, err);
  if (status == TRILHA_OK && !followed) g->unfollowed = trilha_deadline_in_ms(TRILHA_PG_UNFOLLOWED_MS);
  return status;
}

/* Other processes should not wait a scan interval for a short-lived publisher's event. */
void trilha_pg_listener_flush(trilha_pg_store *s) {
  pthread_mutex_lock(&s->pool->members_lock);
  const trilha_pg_announcement event = s->pool->listener.to_send;
  pthread_mutex_unlock(&s->pool->members_lock);
  trilha_pg_connection *c = event.sequence == 0 ? NULL : trilha_pg_take_idle(s);
  if (c == NULL) return;
  TRILHA_PG_PARAMETERS_SCOPED p;
  add_announcement(&p, s->pool, event);
  const trilha_pg_step step = {.sql = trilha_sql_postgres_notify, .parameters = &p, .once = true};
  TRILHA_PG_RESULT_SCOPED *result = NULL;
  trilha_pg_reach reach;
  const trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_PG_NOTIFY_CLOSE_MS);
  const bool sent = trilha_pg_run(c, &step, 1, deadline, &result, &reach, NULL) == TRILHA_OK;
  trilha_pg_give_back(s, c);
  if (sent) (void)note_sent(s->pool, event.sequence);
}

/* --- the watcher's polls ------------------------------------------------------------------------------------------ */

/* A migration's locks fail a poll or two, which is not worth a warning. */
static bool ask_questions(void *user, trilha_question *questions, size_t count) {
  enum { FAILURES_TO_LOG = 20 };
  session *g = user;
  trilha_error error = {0};
  const bool answered = trilha_pg_ask_questions(&g->connection, &g->polls, questions, count, &error) == TRILHA_OK;
  g->failed_polls = answered ? 0 : g->failed_polls + 1;
  if (g->failed_polls != FAILURES_TO_LOG) return answered;
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "store", g->pool->display_url);
  trilha_fields_error(&fields, &error);
  trilha_emit(&g->pool->diagnostics, TRILHA_WARNING, "postgres.watcher_failing",
              "the process's shared poll keeps failing, so each consumer and destination polls by itself", &fields);
  return false;
}

static trilha_deadline poll_watcher(session *g) {
  return trilha_watcher_poll(&g->pool->watcher, g->connection.pg != NULL ? ask_questions : NULL, g);
}

/* --- the thread --------------------------------------------------------------------------------------------------- */

static orders read_orders(session *g) {
  trilha_pg_listener *listener = &g->pool->listener;
  const bool is_due = trilha_deadline_passed(g->unfollowed);
  pthread_mutex_lock(&g->pool->members_lock);
  orders o = {.scan_ms = INT32_MAX,
              .later = !is_due && listener->to_send.sequence > 0,
              .announces = listener->to_send.sequence > 0 && g->pool->members != NULL,
              .watches = trilha_watcher_has_watches(&g->pool->watcher),
              .stopping = listener->stopping};
  for (const trilha_pg_store *s = g->pool->members; s != NULL; s = s->next_member) {
    o.channels |= s->signals.channel;
    o.announces = o.announces || s->signals.announces;
    if (s->scan_interval_ms < o.scan_ms) o.scan_ms = s->scan_interval_ms;
  }
  if (is_due) o.to_send = listener->to_send;
  pthread_mutex_unlock(&g->pool->members_lock);
  return o;
}

/* Polls the watcher, and sleeps until its next poll at the latest. */
static void sleep_until_needed(session *g, trilha_deadline until) {
  const bool was_connected = g->connection.pg != NULL;
  until = trilha_deadline_earlier(until, trilha_pg_pool_shrink(g->pool));
  until = trilha_deadline_earlier(until, poll_watcher(g));
  if (was_connected && g->connection.pg == NULL) return;
  if (was_connected) read_notifications(g); /* those that came with the answers */
  struct pollfd fds[2] = {{.fd = g->pool->listener.waker.fd, .events = POLLIN}, {.fd = -1, .events = POLLIN}};
  if (g->connection.pg != NULL) fds[1].fd = PQsocket(g->connection.pg);
  const bool may_be_retired = g->connection.watch.monitor != NULL;
  const int ms = (int)trilha_deadline_left_ms(until, may_be_retired ? TRILHA_PG_MONITOR_TICK_MS : INT32_MAX);
  if (poll(fds, 2, ms) > 0 && fds[0].revents != 0) trilha_os_waker_clear(&g->pool->listener.waker);
}

/* Call it while disconnected. Wake-ups do not shorten it: a stream of them would hammer a server that is down. */
static void pause_for(session *g, int64_t ms) {
  const trilha_deadline until = trilha_deadline_in_ms(ms);
  while (!read_orders(g).stopping && !trilha_deadline_passed(until)) sleep_until_needed(g, until);
}

static void serve(session *g, const orders *o) {
  trilha_error error = {0};
  if (g->connection.pg == NULL) (void)poll_watcher(g); /* notifications must not wait for the connection */
  trilha_status status = attend(g, o->channels, &error);
  if (status == TRILHA_OK && g->pause_ms != 0) report(g, NULL);
  if (status == TRILHA_OK) g->pause_ms = 0;
  if (status == TRILHA_OK && o->to_send.sequence > 0) status = announce(g, o->to_send, &error);
  if (status == TRILHA_OK) {
    read_notifications(g);
    const bool has_more = o->to_send.sequence > 0 && note_sent(g->pool, o->to_send.sequence);
    sleep_until_needed(g, has_more ? trilha_deadline_in_ms(0) : o->later ? g->unfollowed : TRILHA_NO_DEADLINE);
    return;
  }
  if (g->pause_ms == 0) report(g, &error);
  hang_up(g);
  const int64_t doubled = g->pause_ms == 0 ? TRILHA_PG_RECONNECT_MS_MIN : 2 * g->pause_ms;
  g->pause_ms = doubled < o->scan_ms ? doubled : o->scan_ms;
  pause_for(g, g->pause_ms);
}

static void *run(void *user) {
  session g = {.pool = user};
  /* A process that publishes one event and ends needs no second connection: trilha_pg_listener_flush() does it. */
  if (read_orders(&g).channels == 0) pause_for(&g, TRILHA_PG_SIGNALS_DELAY_MS);
  for (orders o = read_orders(&g); !o.stopping; o = read_orders(&g)) {
    const bool is_needed = (o.channels != 0 || o.announces || o.watches) && !atomic_load(&g.pool->starved);
    /* The mark would make every publisher send notifications that nobody waits for. */
    if (!is_needed || (g.channels & ~o.channels & TRILHA_PG_LOG_CHANNEL) != 0) hang_up(&g);
    if (is_needed)
      serve(&g, &o);
    else
      sleep_until_needed(&g, TRILHA_NO_DEADLINE);
  }
  trilha_pg_disconnect(&g.connection);
  trilha_pg_polls_done(&g.polls);
  return NULL;
}

/* Without the thread the scan interval holds. */
void trilha_pg_listener_wake(trilha_pg_pool *pool) {
  trilha_pg_listener *listener = &pool->listener;
  if (listener->runs)
    trilha_os_wake(&listener->waker);
  else
    listener->runs = trilha_thread_start(&listener->thread, run, pool) == 0;
}

void trilha_pg_listener_recheck(trilha_pg_pool *pool) {
  if (pool->listener.waker.fd >= 0) trilha_os_wake(&pool->listener.waker);
}

void trilha_pg_listener_stop(trilha_pg_pool *pool) {
  trilha_pg_listener *listener = &pool->listener;
  pthread_mutex_lock(&pool->members_lock);
  listener->stopping = true;
  const bool runs = listener->runs;
  pthread_mutex_unlock(&pool->members_lock);
  if (!runs) return;
  trilha_os_wake(&listener->waker);
  pthread_join(listener->thread, NULL);
  pthread_mutex_lock(&pool->members_lock);
  listener->runs = false;
  pthread_mutex_unlock(&pool->members_lock);
}
