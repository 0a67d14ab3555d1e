/* serve: the operators' side: the API, and the second listener with health and metrics (specification 000, section 5.4;
 * rulings R6, R7, R17, R26). Room: serve. Corridor.
 *
 * Nothing here publishes or makes a message: the routes read, one asks a colony to run its dead letters again, and
 * those of registered outboxes do what the command line does.
 */
#ifndef TRILHA_SERVE_SERVE_H
#define TRILHA_SERVE_SERVE_H

#include "config/config.h"
#include "trilha/trilha.h"

enum {
  TRILHA_SERVE_COLONIES_MAX = 1000,   /* colonies whose gauge goes on at 0 after their dead letters are gone */
  TRILHA_SERVE_OUTBOXES_IDLE_MAX = 4, /* open outboxes of one source that wait for a request */
  TRILHA_SERVE_PROBE_MS = 60000,      /* between two rows that ask whether a source's full disk is ours */
};

typedef struct trilha_serve trilha_serve;

/* What the service adds to the server's answers. Each may be NULL, and is called on any thread. */
typedef struct trilha_serve_extra {
  void (*write_metrics)(void *user, trilha_buffer *out);
  void (*write_status)(void *user, trilha_buffer *out);   /* members of /statusz, each after a comma */
  void (*write_instance)(void *user, trilha_buffer *out); /* its report, as doctor/instances.h reads it */
  const char *instance;                                   /* the name under which that is stored */
  void *user;
} trilha_serve_extra;

/* `trilha console`: only the API and the console, on 127.0.0.1. The configuration's listeners, keys, callbacks and
 * alerts are not used. */
typedef struct trilha_serve_local {
  const char *user;
  unsigned port; /* 0: any free one */
  bool read_only;
} trilha_serve_local;

typedef struct trilha_serve_options {
  trilha *handle;                  /* outlives the server; NULL: no event log, and so local or without_api */
  trilha_config *config;           /* retained */
  const trilha_serve_local *local; /* NULL: a service; otherwise it outlives the server */
  trilha_diagnostics diagnostics;
  bool without_api; /* only health, metrics and alerts; no keys are needed */
  trilha_serve_extra extra;
} trilha_serve_options;

/* Refuses the settings that trilha_serve_start() would refuse, without listening or connecting. */
trilha_status trilha_serve_validate(trilha_config *config, bool without_api, trilha_error *err) TRILHA_MUST_USE;
/* Listens on both addresses when it returns. INVALID: a setting cannot be used (ACCESS_KEYS_MISSING: there are no keys,
 * and the API is closed by default; NETWORK_INVALID; KEY_INVALID…); IO (LISTEN_FAILED). */
trilha_status trilha_serve_start(const trilha_serve_options *options, trilha_serve **ret_serve,
                                 trilha_error *err) TRILHA_MUST_USE;
/* Takes over allowlists, trusted proxies, keys, token rules, sources, callbacks and the certificate. What is wrong
 * changes nothing: all of it or none. Other settings need a restart. Writes an audit entry
 * (trilha.configuration.reloaded) before it takes effect. */
trilha_status trilha_serve_reload(trilha_serve *serve, trilha_config *config, trilha_text user,
                                  trilha_error *err) TRILHA_MUST_USE;
/* Repeats the health checks now, because a part or the configuration has changed. Thread-safe. */
void trilha_serve_check_again(trilha_serve *serve);
/* Of a local server: a code for one login, of TRILHA_CONSOLE_SECRET_SIZE bytes. False: no random bytes. */
bool trilha_serve_new_login_code(trilha_serve *serve, char *ret_code);
unsigned trilha_serve_api_port(const trilha_serve *serve);
unsigned trilha_serve_status_port(const trilha_serve *serve);
/* No new requests; those under way end. */
void trilha_serve_stop(trilha_serve *serve);

#endif
