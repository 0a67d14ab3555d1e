/* store/postgres/target: the servers that a connection string names, and which of them a connection is on. Private
 * header. */
#ifndef TRILHA_STORE_POSTGRES_TARGET_H
#define TRILHA_STORE_POSTGRES_TARGET_H

#include <stdatomic.h>

#include "base/clock.h"
#include "base/diagnostics.h"
#include "base/hash.h"
#include "base/text.h"
#include "late_pq.h"
#include "trilha/inspect.h"

enum {
  TRILHA_PG_ADDRESSES_MAX = 16,     /* tried of one host name */
  TRILHA_PG_ADDRESS_SIZE = 64,      /* a numeric address as text, with an IPv6 zone */
  TRILHA_PG_HOST_TIMEOUT_MS = 4000, /* to connect to one of several addresses, unless connect_timeout is set */
  TRILHA_PG_MONITOR_TICK_MS = 1000
};

typedef struct trilha_pg_connection trilha_pg_connection;
typedef struct trilha_pg_monitor trilha_pg_monitor;

/* One entry of the host list. `name` or `address` may be "". */
typedef struct trilha_pg_host {
  const char *name, *address, *port;
} trilha_pg_host;

/* One address to connect to. */
typedef struct trilha_pg_endpoint {
  const trilha_pg_host *host;           /* NULL: libpq chooses */
  char address[TRILHA_PG_ADDRESS_SIZE]; /* "": a Unix socket, or libpq resolves the name */
  bool has_alternatives;                /* another host or address may lead to another server */
} trilha_pg_endpoint;

typedef enum trilha_pg_wanted {
  TRILHA_PG_WANTS_PRIMARY,       /* target_session_attrs is not set, read-write or primary */
  TRILHA_PG_WANTS_STANDBY_FIRST, /* prefer-standby */
  TRILHA_PG_WANTS_AS_GIVEN       /* any, read-only or standby: libpq checks it */
} trilha_pg_wanted;

/* What the connections of one pool share. Only the atomic members change once a connection exists. */
typedef struct trilha_pg_target {
  char *conninfo;             /* in libpq's keyword/value syntax */
  char *password;             /* of the string, the environment or a service file; NULL: none */
  int64_t connect_timeout_ms; /* for all hosts together */
  int64_t host_timeout_ms;    /* the string's connect_timeout; 0: not set */
  trilha_pg_host *hosts;
  size_t host_count; /* 0: libpq chooses */
  char *host_texts;  /* what `hosts` points into */
  char *addresses;   /* a JSON array, by which the database tells its own processes from a copy's */
  trilha_pg_wanted wanted;
  unsigned char digest[TRILHA_SHA256_SIZE]; /* of the effective options, except the password */
  unsigned char login[TRILHA_SHA256_SIZE];  /* of the user, hosts, ports and database */
  bool declared_pooled;                     /* pgbouncer=true */
  bool detects_session_pooling;             /* otherwise every pooler is treated as one in transaction mode */
  trilha_pg_monitor *monitor;               /* NULL: connections are not monitored */

  atomic_size_t preferred_host;        /* the last one that was accepted is tried first */
  _Atomic uint64_t preferred_address;  /* the same among a name's addresses, as a hash */
  _Atomic uint64_t newest_timeline;    /* a hash of the system identifier, then the timeline; 32 bits each */
  _Atomic int64_t trusted_start_us;    /* of the server that has that timeline; 0: it has been away since */
  atomic_bool seen_primary;            /* from then on a host list accepts no read-only server */
  atomic_bool seen_transaction_pooler; /* no need to test for session mode again */
} trilha_pg_target;

/* What a connection learned about its server when it connected. */
typedef struct trilha_pg_server {
  trilha_pg_endpoint endpoint;
  int64_t started_us; /* identifies the server: one address may lead to another after a failover */
  int64_t backend_pid;
  int64_t system_id, timeline; /* 0: a standby, or the server refuses to say */
  bool proxied;                /* a pooler answered the handshake */
  bool read_only;              /* a standby, or default_transaction_read_only */
  bool in_recovery;            /* a standby */
  bool follows_read_only;      /* writes do not override default_transaction_read_only: it may mark a demoted primary */
} trilha_pg_server;

/* A connection's entry in the monitor's list. */
typedef struct trilha_pg_watch {
  trilha_pg_monitor *monitor; /* NULL: not in a list */
  trilha_pg_connection *next;
  int socket;            /* a duplicate: libpq may close its own descriptor at any time */
  atomic_uint exchanges; /* raised before and after each exchange, so odd during one */
  atomic_bool retired;   /* reconnect before the next use */
  atomic_bool aborted;   /* the monitor shut the socket down */
  unsigned seen;         /* the monitor's: `exchanges` at its last tick */
  int stalled_ticks;     /* the monitor's */
} trilha_pg_watch;

/* --- target.c ----------------------------------------------------------------------------------------------------- */

/* Fills a zeroed target from a string in libpq's syntax, its service file and the PG* variables. Call
 * trilha_pg_target_done() after a failure too. */
trilha_status trilha_pg_target_init(trilha_pg_target *target, const char *conninfo, int64_t connect_timeout_ms,
                                    trilha_error *err) TRILHA_MUST_USE;
void trilha_pg_target_done(trilha_pg_target *target);
/* A connection object that has opened no socket; the caller's to PQfinish. NULL: out of memory. */
PGconn *trilha_pg_unconnected(const char *conninfo);
/* The options with the service file and the environment applied; NULL without memory. Free with PQconninfoFree(). */
PQconninfoOption *trilha_pg_effective_options(const char *conninfo);
/* Overwrites and frees. NULL is allowed. */
void trilha_pg_free_secret(char *take_secret);

/* --- passwords.c -------------------------------------------------------------------------------------------------- */

/* The password that was set or provided for the target's login; NULL: the target's own applies. It may run the
 * application's provider. Free it with trilha_pg_free_secret(). `refused` is NULL, or the password that the server
 * has just refused, which is empty for the target's own. */
trilha_status trilha_pg_current_password(const trilha_pg_target *target, const char *refused, char **ret_password,
                                         trilha_error *err) TRILHA_MUST_USE;
bool trilha_pg_password_is_replaced(const trilha_pg_target *target);
/* Remembers the password of a successful login, which may be NULL, for trilha_password_try(). */
void trilha_pg_password_accepted(const trilha_pg_target *target, const char *password);

/* --- search.c ----------------------------------------------------------------------------------------------------- */

/* Connects `c` to the first suitable server, with a deadline for each address. With `primary_only` a read-only server
 * is never accepted. */
trilha_status trilha_pg_search(trilha_pg_target *target, bool primary_only, trilha_pg_connection *c,
                               trilha_deadline deadline, trilha_error *err) TRILHA_MUST_USE;

/* The addresses of a host; returns how many, 0 if its name is unknown. */
size_t trilha_pg_resolve(trilha_pg_target *target, const trilha_pg_host *host,
                         trilha_pg_endpoint out[TRILHA_PG_ADDRESSES_MAX]);

/* --- hosts.c ------------------------------------------------------------------------------------------------------ */

/* Connects once, only to learn what the server is. False: it did not answer. */
bool trilha_pg_ask_server(const trilha_pg_target *target, const trilha_pg_endpoint *endpoint, trilha_deadline deadline,
                          trilha_pg_server *ret_server);
/* Where the target has several hosts or addresses, connects to each and visits the facts about them. */
trilha_status trilha_pg_inspect_hosts(trilha_pg_target *target, trilha_fact_visit visit, void *user,
                                      trilha_error *err) TRILHA_MUST_USE;

/* --- connection.c: the steps of connecting; after a failure the caller disconnects -------------------------------- */

/* `attributes` replaces target_session_attrs unless NULL. *ret_silent: the address accepted no TCP connection, or did
 * not answer in time. */
trilha_status trilha_pg_handshake(const trilha_pg_target *target, const trilha_pg_endpoint *endpoint,
                                  const char *attributes, trilha_pg_connection *c, trilha_deadline deadline,
                                  bool *ret_silent, trilha_error *err) TRILHA_MUST_USE;
/* Fills c->server. UNSUPPORTED: the server's version or encoding. */
trilha_status trilha_pg_greet(trilha_pg_connection *c, trilha_deadline deadline, trilha_error *err) TRILHA_MUST_USE;

/* --- timeline.c --------------------------------------------------------------------------------------------------- */

/* Fills system_id and timeline of c->server, after the greeting. */
trilha_status trilha_pg_read_timeline(trilha_pg_connection *c, trilha_deadline deadline,
                                      trilha_error *err) TRILHA_MUST_USE;
/* Records the server's timeline. If the server was away meanwhile, asks the list's other hosts for theirs first.
 * UNAVAILABLE: the cluster has a newer one. */
trilha_status trilha_pg_follow_timeline(trilha_pg_target *target, const trilha_pg_server *server,
                                        trilha_deadline deadline, trilha_error *err) TRILHA_MUST_USE;

/* --- pooler.c ----------------------------------------------------------------------------------------------------- */

/* Whether the pooler in front of `c` provably keeps one server session for it. `c` may be disconnected afterwards. */
bool trilha_pg_keeps_session(trilha_pg_target *target, trilha_pg_connection *c, trilha_deadline deadline);

/* --- monitor.c ---------------------------------------------------------------------------------------------------- */

/* Sets target->monitor. Its thread starts with the first connection that is added. `store` and `diagnostics` must
 * outlive it. */
trilha_status trilha_pg_monitor_new(trilha_pg_target *target, const char *store, const trilha_diagnostics *diagnostics,
                                    trilha_error *err) TRILHA_MUST_USE;
/* Call it after all connections are closed. NULL is allowed. */
void trilha_pg_monitor_free(trilha_pg_monitor *take_monitor);
trilha_status trilha_pg_monitor_add(trilha_pg_monitor *monitor, trilha_pg_connection *c,
                                    trilha_error *err) TRILHA_MUST_USE;
void trilha_pg_monitor_remove(trilha_pg_connection *c);
/* Logs that the cluster has moved to a newer timeline. NULL is allowed. */
void trilha_pg_monitor_new_timeline(const trilha_pg_monitor *monitor, int64_t before, int64_t now);
/* The server of `c` turned read-only: every connection to it reconnects before its next use. */
void trilha_pg_monitor_demoted(trilha_pg_connection *c);

#endif
