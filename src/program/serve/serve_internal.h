/* serve inside: the gate, the routes, the sample of the store, the counters. Room: serve. */
#ifndef TRILHA_SERVE_SERVE_INTERNAL_H
#define TRILHA_SERVE_SERVE_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "access/access.h"
#include "access/token.h"
#include "base/clock.h"
#include "base/periodic.h"
#include "base/uuid.h"
#include "console/console.h"
#include "http/http.h"
#include "json/json.h"
#include "routes/routes.h"
#include "serve/archive.h"
#include "serve/history.h"
#include "serve/jwks.h"
#include "serve/monitor.h"
#include "serve/restore.h"
#include "serve/serve.h"
#include "sources/source_check.h"
#include "trilha/delivery.h"
#include "trilha/errors.h"
#include "trilha/outbox.h"
#include "view/object.h"
#include "view/prometheus.h"

/* --- who may in (gate.c) ------------------------------------------------------------------------------------- */

typedef struct trilha_callbacks trilha_callbacks; /* callback.c */

/* What a reload replaces; immutable. */
typedef struct trilha_gate_rules {
  trilha_networks *allow, *trusted, *status_allow;
  trilha_keys *keys;
  trilha_callbacks *callbacks;
  trilha_token_rules token; /* its texts are below */
  char *issuer, *audience, *role_claim, *role, *sources_role, *viewer_role, *tenant_claim;
  trilha_console *console; /* NULL: none is configured */
  trilha_config *config;   /* retained */
} trilha_gate_rules;

typedef struct trilha_gate {
  pthread_rwlock_t lock; /* rules */
  trilha_gate_rules *rules;
  trilha_rate *requests, *reprocesses;
  trilha_jwks *jwks; /* NULL: no URL */
} trilha_gate;

trilha_status trilha_gate_rules_new(const trilha_config *config, trilha_gate_rules **ret_rules,
                                    trilha_error *err) TRILHA_MUST_USE;
void trilha_gate_rules_free(trilha_gate_rules *rules);
/* The path without the prefix of console.url. */
trilha_text trilha_gate_path(trilha_gate *gate, trilha_text path);
/* Logs what is risky or unusable in the token settings. Call it on the thread that reloads. */
void trilha_gate_report(const trilha_gate *gate, const trilha_diagnostics *diagnostics);

/* Why a request was turned away; the client learns only the status. */
typedef enum trilha_refusal {
  TRILHA_REFUSAL_NONE = 0,
  TRILHA_REFUSAL_ADDRESS = 1,
  TRILHA_REFUSAL_RATE = 2,
  TRILHA_REFUSAL_TOKEN = 3,
  TRILHA_REFUSAL_ROLE = 4,
  TRILHA_REFUSAL_SIGNATURE = 5, /* of a callback */
  TRILHA_REFUSAL_ORIGIN = 6,    /* a console session's cookie, from another site or for another host */
  TRILHA_REFUSAL_SESSION = 7,   /* a console session that cannot be verified now */
  TRILHA_REFUSAL_COUNT
} trilha_refusal;

/* In this order: address, rate, token, role. */
trilha_refusal trilha_gate_check(trilha_gate *gate, const trilha_http_request *request, trilha_caller *ret_caller);
/* Answers a request for one of the console's own paths, unless it is refused. False: the path is the API's. */
bool trilha_gate_console(trilha_gate *gate, const trilha_http_request *request, trilha_http_answer *answer,
                         trilha_caller *ret_caller, trilha_refusal *ret_refusal);
/* Whose request it is, behind trusted proxies. The caller holds the lock, for reading at least. */
bool trilha_gate_client(const trilha_gate *gate, const trilha_http_request *request, trilha_address *ret_client);
/* Whether the peer may read /metrics and /statusz. */
bool trilha_gate_check_status(trilha_gate *gate, const trilha_http_request *request);

/* --- the certificate of the API's listener (certificate.c) ----------------------------------------------------- */

typedef struct trilha_certificate_files {
  trilha_buffer chain, key;
  trilha_http_certificate pair; /* into the two above; NULLs when none is configured */
} trilha_certificate_files;
/* INVALID (CERTIFICATE_INCOMPLETE, CERTIFICATE_INVALID), DENIED (KEY_FILE_OPEN_TO_OTHERS), IO (KEY_FILE). Afterwards,
 * also on failure, trilha_certificate_done(), which wipes the key. */
trilha_status trilha_certificate_read(const trilha_config *config, trilha_certificate_files *files,
                                      trilha_error *err) TRILHA_MUST_USE;
void trilha_certificate_done(trilha_certificate_files *files);

/* --- what the store looks like (sample.c) ---------------------------------------------------------------------- */

typedef struct trilha_sample_colony {
  char *name;
  int64_t pending;
} trilha_sample_colony;

typedef struct trilha_sample {
  pthread_mutex_t mutex; /* what follows */
  bool up;               /* the last look at the store succeeded */
  int64_t looked_ns;     /* when it was, by the monotonic clock; 0: never yet */
  trilha_error error;    /* why not */
  /* Why the audit trail could not be written last; empty: it could. Nothing privileged is done meanwhile. */
  char trail_code[TRILHA_ERROR_CODE_MAX];
  int64_t probe_ns; /* from when on the trail may be probed again */
  int64_t last_sequence, pending_total;
  int64_t history_sequence; /* last_sequence at the previous point of the history */
  trilha_restore_state restore;
  trilha_serve_storage log;       /* zero: not read yet */
  trilha_deadline log_due;        /* only the sampling thread uses it */
  trilha_sample_colony *colonies; /* every one that was ever seen: 0 once drained */
  size_t colony_count;
  trilha_consumer_states *consumers; /* NULL: none */
  trilha_history history;
  trilha_periodic task;
  trilha *handle;
} trilha_sample;

trilha_status trilha_sample_start(trilha_sample *sample, trilha *handle, trilha_error *err) TRILHA_MUST_USE;
void trilha_sample_stop(trilha_sample *sample);
/* Whether the store answered lately, and whether the trail can be written, too. The caller holds the mutex. */
bool trilha_sample_is_up(const trilha_sample *sample);
bool trilha_sample_is_ready(const trilha_sample *sample);
/* What an action with a row in the trail ended with: when the disk took no more, the server is not ready until a row
 * was written again, which every look at the store tries. */
void trilha_sample_heard(trilha_sample *sample, const trilha_error *error);
/* The same of an action on an outbox, whose disk may be another: a row in the server's own trail finds that out. */
void trilha_sample_heard_of_source(trilha_sample *sample, const trilha_error *error);

/* --- registered outboxes (outboxes.c) ------------------------------------------------------------------------------
 */

typedef struct trilha_outboxes trilha_outboxes;
trilha_status trilha_outboxes_start(const trilha_config *config, trilha_monitor *monitor,
                                    trilha_outboxes **ret_outboxes, trilha_error *err) TRILHA_MUST_USE;
/* Watches the configuration's sources from now on, if they differ. */
trilha_status trilha_outboxes_replace(trilha_outboxes *outboxes, const trilha_config *config,
                                      trilha_error *err) TRILHA_MUST_USE;
void trilha_outboxes_stop(trilha_outboxes *outboxes);
/* All of them together, as they were last looked at. */
typedef struct trilha_outboxes_standing {
  bool known;          /* each has answered lately; else the counts are those of the ones that did */
  int64_t at_quota;    /* tenants that hold all they may have of a destination while more of theirs is due */
  int64_t head_age_us; /* the largest */
  bool restoring;      /* one is between restore begin and finish */
  bool outdated;       /* one lacks migrations of this release */
  bool any_reachable;
} trilha_outboxes_standing;
/* Any thread; NULL: none is registered. */
trilha_outboxes_standing trilha_outboxes_stand(trilha_outboxes *outboxes);
/* Adds the findings about one source, or with an absent name about all. */
void trilha_outboxes_picture(trilha_outboxes *outboxes, trilha_text name, trilha_picture *picture);
/* Makes the next round of checks start now. */
void trilha_outboxes_wake(trilha_outboxes *outboxes);
/* Whether a round that began at or after this monotonic time has finished. */
bool trilha_outboxes_checked_since(trilha_outboxes *outboxes, int64_t since_ns);
/* Adds the members "up", "error" and "destinations" of one source. */
void trilha_outboxes_write_destinations(trilha_outboxes *outboxes, trilha_text name, trilha_buffer *out);
void trilha_outboxes_write_metrics(trilha_outboxes *outboxes, trilha_buffer *out);
/* Writes an object with the source's newest samples. False: no source has this name. */
bool trilha_outboxes_write_history(trilha_outboxes *outboxes, trilha_text name, size_t points, trilha_buffer *out);
/* The member "outboxes" of /statusz, with a comma before it. */
void trilha_outboxes_write_status(trilha_outboxes *outboxes, trilha_buffer *out);

/* --- alerts (alert.c) --------------------------------------------------------------------------------------------- */

typedef struct trilha_alerts trilha_alerts;
/* *ret_alerts stays NULL when no command is configured. The monitor, the outboxes and the sink outlive it. */
trilha_status trilha_alerts_start(trilha_monitor *monitor, trilha_outboxes *outboxes, const trilha_config *config,
                                  const trilha_diagnostics *diagnostics, trilha_alerts **ret_alerts,
                                  trilha_error *err) TRILHA_MUST_USE;
/* Ends the command under way. */
void trilha_alerts_stop(trilha_alerts *alerts);

/* --- the same outboxes for the routes (sources.c) -------------------------------------------------------------------
 */

/* Registered sources with open outboxes that wait for the next request. Any thread. */
typedef struct trilha_sources trilha_sources;
trilha_status trilha_sources_new(const trilha_config *config, unsigned workers, trilha_sources **ret_sources,
                                 trilha_error *err) TRILHA_MUST_USE;
/* Returns the one to use from now on, which owns the other: requests under way may still use `take_old`. */
trilha_sources *trilha_sources_succeed(trilha_sources *take_old, trilha_sources *take_new);
void trilha_sources_free(trilha_sources *sources);
/* In the order of the configuration; NULL behind the last. */
const trilha_config_source *trilha_sources_at(const trilha_sources *sources, size_t i);
/* An open outbox for one request, given back with trilha_sources_give(). NOT_FOUND (SOURCE_NOT_FOUND), UNAVAILABLE
 * (OUTBOX_BUSY: other requests wait for outboxes already, and what is left of the workers is for everybody else). */
trilha_status trilha_sources_take(trilha_sources *sources, trilha_text name, trilha_outbox **ret_outbox,
                                  trilha_error *err) TRILHA_MUST_USE;
void trilha_sources_give(trilha_sources *sources, trilha_text name, trilha_outbox *take_outbox);
/* Checks one, and names no place. SOURCE_NOT_FOUND and OUTBOX_BUSY as above; all else is a finding. */
trilha_status trilha_sources_check(trilha_sources *sources, trilha_text name, trilha_source_finding tell, void *user,
                                   trilha_error *err) TRILHA_MUST_USE;

/* --- counters (metrics.c) ---------------------------------------------------------------------------------------- */

const char *trilha_route_name(trilha_route route);

enum { TRILHA_SERVE_STATUSES = 16, TRILHA_SERVE_BUCKETS = 10 };
typedef struct trilha_counters {
  atomic_uint_fast64_t answers[TRILHA_ROUTE_COUNT][TRILHA_SERVE_STATUSES];
  atomic_uint_fast64_t buckets[TRILHA_ROUTE_COUNT][TRILHA_SERVE_BUCKETS + 1]; /* not cumulative; the last: above all */
  atomic_uint_fast64_t sum_us[TRILHA_ROUTE_COUNT];
  atomic_uint_fast64_t refusals[TRILHA_REFUSAL_COUNT];
} trilha_counters;
void trilha_count_answer(trilha_counters *counters, trilha_route route, unsigned status, int64_t took_us);
/* Answers so far whose status was at least this one. */
int64_t trilha_count_from(trilha_counters *counters, unsigned status);

struct trilha_serve {
  trilha *handle;
  trilha_diagnostics diagnostics;
  trilha_gate gate;
  trilha_sample sample;
  trilha_monitor *monitor;
  trilha_alerts *alerts;
  trilha_outboxes *outboxes;
  _Atomic(trilha_sources *) sources; /* a reload may replace it: read it once for a request */
  trilha_serve_extra extra;
  bool without_api; /* `api` is then NULL */
  trilha_counters counters;
  trilha_error_map *errors; /* codes to statuses */
  trilha_http_server *api, *status;
  int64_t started_us, stop_ms, alert_at;
  unsigned reprocess_wait_ms, reprocess_most, readers_most;
  const trilha_serve_local *local; /* NULL: a service */
  atomic_uint findings_running, readers, subject_requests;
  _Atomic int64_t no_tenant_logged_ns; /* 0: never */
  atomic_uint reprocesses;             /* running now */
};

void trilha_metrics_write(trilha_serve *serve, trilha_buffer *out);
void trilha_statusz_write(trilha_serve *serve, trilha_buffer *out);
/* The handler of the second listener (status.c). */
void trilha_serve_status_handle(void *serve, const trilha_http_request *request, trilha_http_answer *answer);

/* --- the API (api.c, host.c) ---------------------------------------------------------------------------------------
 */

/* A call's host_state. */
typedef struct trilha_serve_request {
  trilha_serve *serve;
  trilha_sources *sources; /* as they were when the request began */
} trilha_serve_request;
extern const trilha_api_host trilha_serve_host;
trilha_serve *trilha_serve_of(const trilha_call *call);

/* --- callbacks of destinations (callback.c) -------------------------------------------------------------------------
 */

/* Reads the secrets. DENIED (KEY_FILE_OPEN_TO_OTHERS), IO (KEY_FILE), USAGE (WEBHOOK_SECRET), INVALID
 * (NETWORK_INVALID). */
trilha_status trilha_callbacks_new(const trilha_config *config, trilha_callbacks **ret_callbacks,
                                   trilha_error *err) TRILHA_MUST_USE;
void trilha_callbacks_free(trilha_callbacks *callbacks);
/* False: there is no callback at that path for that client, and the request is anybody's. True: *ret_refusal says
 * whether it is let in; then the call has operands, in `memory`, and who it is. */
bool trilha_callback_check(trilha_call *call, trilha_buffer *memory, trilha_refusal *ret_refusal);
void trilha_api_outbox_callback(trilha_call *call);

void trilha_serve_api_handle(void *serve, const trilha_http_request *request, trilha_http_answer *answer);

/* The routes that only the service has. */
void trilha_api_reprocess(trilha_call *call);
void trilha_api_gauges(trilha_call *call);
void trilha_api_overview(trilha_call *call);
void trilha_api_instance_start(trilha_call *call);
void trilha_api_instance_reload(trilha_call *call);
void trilha_api_subject_report(trilha_call *call);
void trilha_api_subject_export(trilha_call *call);
void trilha_api_subject_erase(trilha_call *call);
void trilha_api_findings(trilha_call *call);
void trilha_api_outbox_sources(trilha_call *call);
void trilha_api_outbox_check(trilha_call *call);
void trilha_api_outbox_gauges(trilha_call *call);

/* logins.c */
trilha_console_logins trilha_serve_logins(trilha_serve *serve);

#endif
