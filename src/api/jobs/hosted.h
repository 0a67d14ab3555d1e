/* jobs/hosted: a relay in the application's process, with its scheduled purge.
 *
 * relay.c fills it in, and then only `stopping` and `purge_code` change, under `mutex`. That mutex is taken under the
 * async handle's, so never emit a diagnostic while holding it. */
#ifndef TRILHA_JOBS_HOSTED_H
#define TRILHA_JOBS_HOSTED_H

#include "base/periodic.h"
#include "doctor/doctor.h"
#include "jobs/jobs_internal.h"
#include "trilha/webhook.h"

/* How a relay whose handle has no log opens one, to apply the erasure ledger. Each text may be absent. */
typedef struct trilha_hosted_erasures {
  const char *keyring;
  trilha_text keys;    /* a keyring's content, in place of `keyring` */
  const char *log_url; /* used if the outbox's database has no log */
  const char *named_ledger;
  trilha_buffer ledger; /* that path or URL, or else the default of a log in SQLite */
} trilha_hosted_erasures;

typedef struct trilha_hosted {
  trilha_job job; /* owns the texts of the options */
  trilha_outbox_options outbox;
  trilha_transport transports[TRILHA_OUTBOX_DESTINATIONS_MAX];
  trilha_webhook *webhooks[TRILHA_OUTBOX_DESTINATIONS_MAX]; /* by transport; NULL for another kind */
  size_t transport_count;
  trilha_relay *relay; /* NULL: it only purges */
  uint64_t token;
  bool once, purges;
  const char *purge_url;
  trilha_purge_options retention;
  trilha_hosted_erasures erasures;

  trilha_periodic purger;
  int64_t purge_pause_ms; /* the purger's own: after its last failure */
  pthread_mutex_t mutex;
  pthread_cond_t stopped;
  bool stopping;
  char purge_code[TRILHA_ERROR_CODE_MAX]; /* of the last purge; "": it succeeded */
} trilha_hosted;

/* NULL when out of memory. Free it with trilha_hosted_work.destroy. */
trilha_hosted *trilha_hosted_new(trilha_async *async);
extern const trilha_async_work trilha_hosted_work;
/* A sink that adds the field "schema", since one handle can serve several outboxes. */
trilha_diagnostics trilha_hosted_diagnostics(trilha_hosted *hosted);
/* Reports what is wrong with the handle's relays of this outbox. Returns whether one of them purges. `options->visit`
 * is called as by trilha_async_visit(). */
bool trilha_hosted_check(trilha_async *async, const trilha_doctor_options *options, const trilha_doctor_outbox *where);

#define TRILHA_HOSTED_WEBHOOKS                                                                              \
  "webhooks webhooks.destination webhooks.url webhooks.secrets webhooks.structured webhooks.allowNetworks " \
  "webhooks.authorization webhooks.headers webhooks.caFile webhooks.proxy webhooks.idPerRevision "
/* Makes `item` the transport at `index`. */
trilha_status trilha_hosted_add_webhook(trilha_hosted *hosted, trilha_job *item, size_t index,
                                        trilha_error *err) TRILHA_MUST_USE;

#define TRILHA_HOSTED_ERASURES "erasures erasures.keyring erasures.keys erasures.ledger erasures.logUrl "
/* Gives `hosted->relay` the ledger of the handle's log, or else that of the option `erasures`. */
trilha_status trilha_hosted_read_ledger(trilha_hosted *hosted, trilha_relay_ledger *ret_ledger,
                                        trilha_error *err) TRILHA_MUST_USE;

#endif
