/* store/postgres: making, greeting and dropping one connection. */
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/exit.h"
#include "postgres_internal.h"

static const int64_t poll_ms_max = 3600000; /* without a deadline: looks at the clock once an hour */

bool trilha_pg_wait_socket(const PGconn *pg, bool or_writable, trilha_deadline deadline) {
  struct pollfd fd = {.fd = PQsocket(pg), .events = or_writable ? POLLIN | POLLOUT : POLLIN};
  for (;;) {
    int ready = poll(&fd, 1, (int)trilha_deadline_left_ms(deadline, poll_ms_max));
    if (ready > 0 || (ready < 0 && errno != EINTR)) return true; /* libpq tells what is wrong with the socket */
    if (ready == 0 && trilha_deadline_passed(deadline)) return false;
  }
}

void trilha_pg_disconnect(trilha_pg_connection *c) {
  trilha_pg_monitor_remove(c);
  atomic_store(&c->watch.retired, false);
  atomic_store(&c->watch.aborted, false);
  if (c->pg != NULL) PQfinish(c->pg);
  c->pg = NULL;
  c->pooled = c->hung_up = c->settled = c->without_positions = false;
  c->late_flush = TRILHA_PG_LATE_FLUSH_UNTESTED;
  c->profile = 0;
  memset(c->prepared, 0, sizeof c->prepared);
}

/* A library does not print. What an idle connection is told last, before the server hangs up, comes as a notice too. */
static void hear_notice(void *user, const PGresult *result) {
  trilha_pg_connection *c = user;
  const char *severity = PQresultErrorField(result, PG_DIAG_SEVERITY_NONLOCALIZED);
  if (severity != NULL && (strcmp(severity, "FATAL") == 0 || strcmp(severity, "PANIC") == 0)) c->hung_up = true;
  if (trilha_pg_is_cancelled_wait(result)) c->wait_cancelled = true;
}

static atomic_bool used_kerberos; /* a connection of this process was encrypted with it */

/* By default libpq asks Kerberos for a ticket, which aborts the process once the loader has finalised that library. */
static const char *gss_mode_during_exit(const trilha_pg_target *target) {
  PQconninfoOption *options = trilha_pg_effective_options(target->conninfo);
  const char *mode = options == NULL ? NULL : trilha_pg_conninfo_value(options, "gssencmode");
  const bool is_unused = mode != NULL && strcmp(mode, "prefer") == 0 && !atomic_load(&used_kerberos);
  PQconninfoFree(options);
  return is_unused ? "disable" : "";
}

static PGconn *start(const trilha_pg_target *target, const trilha_pg_endpoint *endpoint, const char *attributes,
                     const char *password, const char *gss_mode, trilha_pg_connection *c) {
  static const trilha_pg_host as_given = {"", "", ""}; /* libpq ignores empty values */
  const trilha_pg_host *host = endpoint->host == NULL ? &as_given : endpoint->host;
  const char *address = *endpoint->address != '\0' ? endpoint->address : host->address;
  /* What stands before dbname the URL may override, what stands after it not. The keepalives find a dead server. */
  const char *const names[] = {"fallback_application_name",
                               "keepalives_idle",
                               "keepalives_interval",
                               "keepalives_count",
                               "tcp_user_timeout",
                               "dbname",
                               "client_encoding",
                               "host",
                               "hostaddr",
                               "port",
                               "target_session_attrs",
                               "password",
                               "gssencmode",
                               NULL};
  const char *const values[] = {"trilha",   "10",    "5",        "3",        "25000",  target->conninfo, "UTF8",
                                host->name, address, host->port, attributes, password, gss_mode,         NULL};
  PGconn *pg = PQconnectStartParams(names, values, 1);
  if (pg != NULL) PQsetNoticeReceiver(pg, hear_notice, c);
  return pg;
}

/* libpq gives no SQLSTATE for a refused connection, so a full server is known by the English texts of PostgreSQL and
 * PgBouncer. In another language it stays STORE_UNAVAILABLE, with the server's text. */
static const char *code_of_refusal(const PGconn *pg) {
  static const char *const full[] = {"too many clients already", "too many connections for",
                                     "remaining connection slots are reserved", "no more connections allowed"};
  for (size_t i = 0; i < sizeof full / sizeof full[0]; i++)
    if (strstr(PQerrorMessage(pg), full[i]) != NULL) return "STORE_CONNECTIONS";
  return "STORE_UNAVAILABLE";
}

static trilha_status await_login(trilha_pg_connection *c, const char *password, trilha_deadline deadline,
                                 bool *ret_silent, trilha_error *err) {
  PGconn *pg = c->pg;
  *ret_silent = false;
  if (pg == NULL) return trilha_error_no_memory(err);
  PostgresPollingStatusType want = PQstatus(pg) == CONNECTION_BAD ? PGRES_POLLING_FAILED : PGRES_POLLING_WRITING;
  while (want != PGRES_POLLING_OK) {
    if (want == PGRES_POLLING_FAILED) {
      c->login_refused |= strstr(PQerrorMessage(pg), "authentication failed") != NULL;
      return trilha_pg_lost(pg, password, TRILHA_UNAVAILABLE, code_of_refusal(pg), err);
    }
    struct pollfd fd = {.fd = PQsocket(pg), .events = want == PGRES_POLLING_READING ? POLLIN : POLLOUT};
    int ready = poll(&fd, 1, (int)trilha_deadline_left_ms(deadline, poll_ms_max));
    if (ready == 0 && trilha_deadline_passed(deadline)) {
      *ret_silent = true;
      return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", "connecting to PostgreSQL at %s timed out",
                              PQhost(pg) == NULL ? "?" : PQhost(pg));
    }
    if (ready <= 0) continue;
    bool awaits_tcp = PQstatus(pg) == CONNECTION_STARTED;
    want = PQconnectPoll(pg);
    *ret_silent = awaits_tcp && want == PGRES_POLLING_FAILED;
  }
  return PQsetnonblocking(pg, 1) == 0 ? TRILHA_OK : trilha_error_no_memory(err);
}

/* The server's text is no guide: it is translated, and each cloud has its own for an expired token. */
static bool may_have_refused_password(const PGconn *pg) {
  return pg != NULL && PQstatus(pg) == CONNECTION_BAD && PQconnectionUsedPassword(pg) &&
         strcmp(code_of_refusal(pg), "STORE_CONNECTIONS") != 0;
}

trilha_status trilha_pg_handshake(const trilha_pg_target *target, const trilha_pg_endpoint *endpoint,
                                  const char *attributes, trilha_pg_connection *c, trilha_deadline deadline,
                                  bool *ret_silent, trilha_error *err) {
  char *password = NULL, *newer = NULL;
  trilha_error cause = {0};
  c->server = (trilha_pg_server){.endpoint = *endpoint};
  *ret_silent = false;
  trilha_status status = trilha_pg_current_password(target, NULL, &password, err);
  if (status != TRILHA_OK) return status;
  const bool before_exit = trilha_exit_hold_destructors();
  const char *gss_mode = before_exit ? "" : gss_mode_during_exit(target);
  c->pg = start(target, endpoint, attributes, password, gss_mode, c);
  status = await_login(c, password == NULL ? target->password : password, deadline, ret_silent, &cause);
  if (status == TRILHA_OK) trilha_pg_password_accepted(target, password == NULL ? target->password : password);
  if (may_have_refused_password(c->pg) &&
      trilha_pg_current_password(target, password == NULL ? "" : password, &newer, NULL) == TRILHA_OK &&
      newer != NULL && (password == NULL || strcmp(newer, password) != 0)) {
    PQfinish(c->pg);
    c->pg = start(target, endpoint, attributes, newer, gss_mode, c);
    status = await_login(c, newer, deadline, ret_silent, err);
    if (status == TRILHA_OK) trilha_pg_password_accepted(target, newer);
  } else if (status != TRILHA_OK) {
    status = trilha_error_copy(err, &cause);
  }
  if (status == TRILHA_OK && PQgssEncInUse(c->pg)) atomic_store(&used_kerberos, true);
  if (before_exit) trilha_exit_release_destructors();
  trilha_pg_free_secret(password);
  trilha_pg_free_secret(newer);
  return status;
}

trilha_status trilha_pg_greet(trilha_pg_connection *c, trilha_deadline deadline, trilha_error *err) {
  trilha_pg_reach reach;
  TRILHA_PG_RESULT_SCOPED *greeting = NULL;
  const trilha_pg_step ask = {.sql = trilha_sql_postgres_session_greeting, .once = true};
  trilha_status status = trilha_pg_run(c, &ask, 1, deadline, &greeting, &reach, err);
  if (status != TRILHA_OK) return status;
  c->server.backend_pid = trilha_pg_get_i64(greeting, 0, 0);
  c->server.proxied = c->server.backend_pid != PQbackendPID(c->pg);
  c->server.read_only = trilha_pg_get_bool(greeting, 0, 3);
  c->server.started_us = trilha_pg_get_time(greeting, 0, 4);
  c->server.in_recovery = trilha_pg_get_bool(greeting, 0, 5);
  if (!trilha_text_is(trilha_pg_get_text(greeting, 0, 1), "UTF8"))
    return trilha_error_set(err, TRILHA_UNSUPPORTED, "STORE_ENCODING", "the database's encoding must be UTF8");
  if (trilha_pg_get_i64(greeting, 0, 2) < TRILHA_PG_VERSION_MIN)
    return trilha_error_set(err, TRILHA_UNSUPPORTED, "STORE_VERSION", "PostgreSQL 15 or later is required");
  return TRILHA_OK;
}

static trilha_status set_up_session(trilha_pg_target *target, trilha_pg_connection *c, trilha_deadline deadline,
                                    trilha_error *err) {
  bool pooled = target->declared_pooled || (c->server.proxied && !trilha_pg_keeps_session(target, c, deadline));
  if (c->pg == NULL)
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", "the connection to the pooler was lost");
  c->pooled = pooled;
  if (pooled) return TRILHA_OK;
  trilha_pg_reach reach;
  TRILHA_PG_RESULT_SCOPED *settings = NULL;
  const trilha_pg_step set = {.sql = trilha_sql_postgres_session_settings, .once = true};
  return trilha_pg_run(c, &set, 1, deadline, &settings, &reach, err);
}

/* With a single address there is nowhere to move to, except when a name that led to a primary now leads to a standby:
 * its DNS record may be about to change. */
static bool needs_monitor(trilha_pg_target *target, const trilha_pg_connection *c) {
  if (target->monitor == NULL) return false;
  return c->server.endpoint.has_alternatives ||
         (c->server.read_only && target->wanted == TRILHA_PG_WANTS_PRIMARY && atomic_load(&target->seen_primary));
}

/* The server reports a change of these settings with its next answer, so checking them costs no round trip. A session
 * survives its standby's promotion; the next one reads the new timeline and looks for lost events. */
static bool still_suitable(trilha_pg_connection *c) {
  if (c->server.in_recovery && !c->server.proxied) {
    const char *standby = PQparameterStatus(c->pg, "in_hot_standby");
    if (standby != NULL && strcmp(standby, "off") == 0) return false;
  }
  if (c->server.follows_read_only && !c->server.read_only && !c->pooled) {
    const char *read_only = PQparameterStatus(c->pg, "default_transaction_read_only");
    if (read_only != NULL && strcmp(read_only, "on") == 0) trilha_pg_monitor_demoted(c);
  }
  return !atomic_load(&c->watch.retired);
}

/* False: the server hung up while the connection lay idle. An answer nobody asked for (a notice, a changed setting) is
 * fine. */
static bool still_there(const trilha_pg_connection *c) {
  struct pollfd fd = {.fd = PQsocket(c->pg), .events = POLLIN};
  if (PQstatus(c->pg) != CONNECTION_OK || PQtransactionStatus(c->pg) != PQTRANS_IDLE) return false;
  while (poll(&fd, 1, 0) > 0) {
    if (PQconsumeInput(c->pg) != 1 || PQisBusy(c->pg))
      return false; /* PQisBusy reads what came, and calls hear_notice */
    if (c->hung_up || PQstatus(c->pg) != CONNECTION_OK) return false;
  }
  return true;
}

trilha_status trilha_pg_connect(trilha_pg_target *target, trilha_pg_connection *c, trilha_deadline deadline,
                                trilha_error *err) {
  if (c->pg != NULL && still_there(c) && still_suitable(c)) return TRILHA_OK;
  trilha_pg_disconnect(c);
  deadline = trilha_deadline_earlier(deadline, trilha_deadline_in_ms(target->connect_timeout_ms));
  c->generation++;
  c->login_refused = false;
  trilha_status status = trilha_pg_search(target, false, c, deadline, err);
  if (status == TRILHA_OK) status = set_up_session(target, c, deadline, err);
  if (status == TRILHA_OK && needs_monitor(target, c)) status = trilha_pg_monitor_add(target->monitor, c, err);
  if (status == TRILHA_OK) return TRILHA_OK;
  trilha_error_while(err, "connecting to the store");
  trilha_pg_disconnect(c);
  return status;
}
