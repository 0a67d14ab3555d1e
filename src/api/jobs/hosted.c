/* jobs/hosted: see hosted.h. */
#include "jobs/hosted.h"

#include <stdlib.h>

#include "base/wait.h"
#include "relay/relay.h"
#include "view/purge.h"

enum { PURGE_PAUSE_MS = 250, PURGE_PAUSE_MS_MAX = 60000, FIELDS_MAX = 32 };

static void emit_with_schema(void *user, const trilha_diagnostic *diagnostic) {
  const trilha_hosted *h = user;
  const trilha_diagnostics sink = trilha_async_diagnostics(h->job.caller.async);
  trilha_field fields[FIELDS_MAX];
  trilha_diagnostic named = *diagnostic;
  if (h->outbox.schema != NULL && named.field_count < FIELDS_MAX) {
    for (size_t i = 0; i < named.field_count; i++) fields[i] = named.fields[i];
    fields[named.field_count++] = (trilha_field){.name = "schema", .text = trilha_text_of(h->outbox.schema)};
    named.fields = fields;
  }
  if (sink.emit != NULL) sink.emit(sink.user, &named);
}

trilha_diagnostics trilha_hosted_diagnostics(trilha_hosted *hosted) {
  return (trilha_diagnostics){emit_with_schema, hosted};
}

/* --- the purge ---------------------------------------------------------------------------------------------------- */

static bool goes_on(void *user, const trilha_purged *so_far) {
  trilha_hosted *h = user;
  pthread_mutex_lock(&h->mutex);
  const bool stopping = h->stopping;
  pthread_mutex_unlock(&h->mutex);
  return !stopping && !atomic_load(&h->purger.stopping);
}

/* The outbox lets one process purge in each interval. */
static trilha_status purge(trilha_hosted *h, trilha_error *err) {
  trilha_outbox_options where = h->outbox;
  trilha_purged result = {0};
  trilha_outbox *outbox = NULL;
  trilha_fields fields = {0};
  where.url = h->purge_url;
  trilha_status status = trilha_outbox_open(&where, &outbox, err);
  if (status == TRILHA_OK) status = trilha_outbox_purge(outbox, &h->retention, goes_on, h, &result, err);
  trilha_outbox_close(outbox);
  if (trilha_view_purged_fields(&fields, &result))
    trilha_emit(&where.diagnostics, TRILHA_INFO, "relay.purged", "a scheduled purge deleted rows", &fields);
  return status;
}

static trilha_interval purge_on_schedule(void *user) {
  trilha_hosted *h = user;
  trilha_error why = {0};
  const bool failed = purge(h, &why) != TRILHA_OK;
  pthread_mutex_lock(&h->mutex);
  const bool is_news = strcmp(h->purge_code, why.code) != 0;
  memcpy(h->purge_code, why.code, sizeof h->purge_code);
  pthread_mutex_unlock(&h->mutex);
  if (!failed) return (trilha_interval){.ms = h->retention.interval_ms};
  trilha_fields fields = {0};
  trilha_fields_error(&fields, &why);
  if (is_news)
    trilha_emit(&h->outbox.diagnostics, TRILHA_WARNING, "relay.purge_failed",
                "a scheduled purge failed and will be tried again", &fields);
  h->purge_pause_ms = is_news ? PURGE_PAUSE_MS : 2 * h->purge_pause_ms;
  if (h->purge_pause_ms > PURGE_PAUSE_MS_MAX) h->purge_pause_ms = PURGE_PAUSE_MS_MAX;
  return (trilha_interval){.ms = h->purge_pause_ms};
}

/* --- life --------------------------------------------------------------------------------------------------------- */

trilha_hosted *trilha_hosted_new(trilha_async *async) {
  trilha_hosted *h = calloc(1, sizeof *h);
  if (h == NULL) return NULL;
  h->job = (trilha_job){.caller.async = async, .handle = trilha_async_handle(async)};
  pthread_mutex_init(&h->mutex, NULL);
  trilha_cond_init(&h->stopped);
  trilha_periodic_init(&h->purger, purge_on_schedule, h);
  return h;
}

static trilha_status deliver(trilha_hosted *h, trilha_error *err) {
  if (h->relay != NULL) return trilha_relay_work(h->relay, err);
  pthread_mutex_lock(&h->mutex);
  while (!h->stopping && !h->once) pthread_cond_wait(&h->stopped, &h->mutex);
  pthread_mutex_unlock(&h->mutex);
  return TRILHA_OK;
}

static trilha_status run(void *subject, trilha_error *err) {
  trilha_hosted *h = subject;
  trilha_status status = TRILHA_OK;
  if (h->purges && !h->once) status = trilha_periodic_start(&h->purger, 0, "the purge cannot be scheduled", err);
  if (status == TRILHA_OK) status = deliver(h, err);
  if (status == TRILHA_OK && h->purges && h->once && goes_on(h, NULL)) status = purge(h, err);
  (void)trilha_periodic_stop(&h->purger);
  return status;
}

static void stop(void *subject) {
  trilha_hosted *h = subject;
  pthread_mutex_lock(&h->mutex);
  h->stopping = true;
  pthread_cond_signal(&h->stopped);
  pthread_mutex_unlock(&h->mutex);
  trilha_relay_stop(h->relay);
}

static void destroy(void *subject) {
  trilha_hosted *h = subject;
  trilha_relay_free(h->relay);
  for (size_t i = 0; i < TRILHA_OUTBOX_DESTINATIONS_MAX; i++) trilha_webhook_free(h->webhooks[i]);
  trilha_periodic_done(&h->purger);
  pthread_cond_destroy(&h->stopped);
  pthread_mutex_destroy(&h->mutex);
  trilha_buffer_done(&h->erasures.ledger);
  trilha_job_arguments_done(&h->job);
  free(h);
}

const trilha_async_work trilha_hosted_work = {run, stop, destroy};

/* --- from other threads ------------------------------------------------------------------------------------------- */

static void wake(void *wanted_id, int64_t id, void *subject) {
  if (id == *(const int64_t *)wanted_id) trilha_relay_wake(((trilha_hosted *)subject)->relay);
}

void trilha_async_wake_relay(trilha_async *async, int64_t id) {
  trilha_async_visit(async, &trilha_hosted_work, wake, &id);
}

typedef struct reserving {
  int64_t id, lease_ms;
  const char *destination, *message_id, *report, *message;
  char *owner;
  size_t owner_size;
  trilha_reservation_state next;
} reserving;

static void reserve(void *user, int64_t id, void *subject) {
  reserving *r = user;
  const trilha_hosted *h = subject;
  if (id == r->id) r->lease_ms = trilha_relay_reserve(h->relay, r->destination, r->message_id, r->owner, r->owner_size);
}

int64_t trilha_async_reserve_lane(trilha_async *async, int64_t id, const char *destination, const char *message_id,
                                  char *ret_owner, size_t owner_size) {
  if (ret_owner == NULL || owner_size == 0) return 0;
  ret_owner[0] = '\0';
  reserving r = {
      .id = id, .destination = destination, .message_id = message_id, .owner = ret_owner, .owner_size = owner_size};
  trilha_async_visit(async, &trilha_hosted_work, reserve, &r);
  return r.lease_ms;
}

static void end_reservation(void *user, int64_t id, void *subject) {
  const reserving *r = user;
  const trilha_hosted *h = subject;
  if (id == r->id)
    trilha_relay_end_reservation(h->relay, r->destination, r->message_id, r->next, r->report, r->message);
}

void trilha_async_end_reservation(trilha_async *async, int64_t id, const char *destination, const char *message_id,
                                  const char *report, const char *message, bool may_be_leased, bool committed) {
  reserving r = {.id = id,
                 .destination = destination,
                 .message_id = message_id,
                 .report = report,
                 .message = message,
                 .next = TRILHA_RESERVATION_FREE};
  if (may_be_leased) r.next = committed ? TRILHA_RESERVATION_COMMITTED : TRILHA_RESERVATION_UNCERTAIN;
  trilha_async_visit(async, &trilha_hosted_work, end_reservation, &r);
}

typedef struct checking {
  const trilha_doctor_options *options;
  const trilha_doctor_outbox *where;
  bool purges;
} checking;

static void check(void *user, int64_t id, void *subject) {
  checking *c = user;
  trilha_hosted *h = subject;
  if (strcmp(h->outbox.url, c->where->url) != 0 ||
      !trilha_text_equal(trilha_text_of(h->outbox.schema), trilha_text_of(c->where->schema)))
    return;
  const trilha_relay_health health = h->relay == NULL ? (trilha_relay_health){0} : trilha_relay_health_of(h->relay);
  trilha_doctor_application state = {.relay_code = trilha_text_of(health.code), .transient = health.transient};
  for (size_t i = 0; i < h->transport_count; i++)
    if (health.unrouted[i]) state.unrouted[state.unrouted_count++] = h->transports[i].destination;
  c->purges |= h->purges;
  pthread_mutex_lock(&h->mutex);
  state.purge_code = trilha_text_of(h->purge_code);
  trilha_doctor_run_application(c->options, c->where, &state);
  pthread_mutex_unlock(&h->mutex);
}

bool trilha_hosted_check(trilha_async *async, const trilha_doctor_options *options, const trilha_doctor_outbox *where) {
  checking c = {options, where, false};
  trilha_async_visit(async, &trilha_hosted_work, check, &c);
  return c.purges;
}
