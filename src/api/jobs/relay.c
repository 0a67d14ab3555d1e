/* jobs/relay: reads and validates the options of trilha_async_start_relay(). */
#include "relay/relay.h"

#include <stdlib.h>

#include "base/store_url.h"
#include "jobs/hosted.h"
#include "relay/limits.h"
#include "store/guarantee.h"

enum { TIMEOUT_MS = 30000, LEASE_BEYOND_TIMEOUT_MS = 20000, PURGE_INTERVAL_MS = 3600000 };

#define ARGUMENTS                                                                                            \
  TRILHA_JOB_OUTBOX                                                                                          \
  "credential destinations busDestination guarantee because workers maxLanes maxLanesPerTenant maxInFlight " \
  "messagesPerLease timeoutMs leaseMs initialBackoffMs maxBackoffMs maxAttempts pollIntervalMs once "        \
  "restart build deliversElsewhere " TRILHA_JOB_RETENTION                                                    \
  "retention.intervalMs retention.url retention.user " TRILHA_HOSTED_WEBHOOKS TRILHA_HOSTED_ERASURES         \
  "limits limits.name limits.place limits.runsAt limits.timeoutMs limits.maxAttempts limits.retryForMs "     \
  "limits.initialBackoffMs limits.maxBackoffMs limits.concurrency limits.rateLimit limits.rateLimit.max "    \
  "limits.rateLimit.periodMs limits.rateLimit.perTenant"

static const trilha_job_kind OPTIONS = {"a relay", .arguments = ARGUMENTS};

/* No restart can repair these, so they are refused at once. */
static trilha_status check_location(const char *name, const char *url, const char *schema, trilha_error *err) {
  const trilha_store_kind kind = trilha_store_url_kind(trilha_text_of(url));
  if (kind == TRILHA_STORE_KIND_UNKNOWN) return trilha_store_url_refuse(trilha_text_of(url), name, err);
  if (schema != NULL) return trilha_outbox_schema_check(schema, err);
  if (kind == TRILHA_STORE_KIND_SQLITE) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_USAGE, "SCHEMA_MISSING",
                          "on PostgreSQL the outbox's schema is required: give the producer's schema");
}

static trilha_guarantee read_guarantee(trilha_job *job) {
  static const trilha_guarantee all[] = {TRILHA_GUARANTEE_DURABLE, TRILHA_GUARANTEE_ATOMIC,
                                         TRILHA_GUARANTEE_BEST_EFFORT};
  const trilha_text name = trilha_job_text(job, "guarantee");
  for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
    if (name.data == NULL || trilha_text_is(name, trilha_guarantee_name(all[i]))) return all[i];
  trilha_error_set(&job->invalid, TRILHA_USAGE, "GUARANTEE_INVALID",
                   "guarantee must be 'atomic', 'durable' or 'best effort'");
  return TRILHA_GUARANTEE_DURABLE;
}

static unsigned read_count(trilha_job *job, const char *name, unsigned max) {
  const unsigned count = trilha_job_unsigned(job, name);
  if (count > max)
    trilha_error_set(&job->invalid, TRILHA_USAGE, "RELAY_OPTIONS", "%s must be from 1 to %u, not %u", name, max, count);
  return count;
}

static trilha_relay_options read_options(trilha_job *job) {
  trilha_relay_options o = {.outbox = trilha_job_outbox_options(job),
                            .workers = read_count(job, "workers", TRILHA_RELAY_WORKERS_MAX),
                            .lanes = read_count(job, "maxLanes", TRILHA_RELAY_LANES_MAX),
                            .run = read_count(job, "messagesPerLease", TRILHA_RELAY_RUN_MAX),
                            .tenant_quota = trilha_job_unsigned(job, "maxLanesPerTenant"),
                            .timeout_ms = trilha_job_unsigned(job, "timeoutMs"),
                            .lease_ms = trilha_job_unsigned(job, "leaseMs"),
                            .backoff_ms = trilha_job_unsigned(job, "initialBackoffMs"),
                            .backoff_max_ms = trilha_job_unsigned(job, "maxBackoffMs"),
                            .attempts_max = trilha_job_unsigned(job, "maxAttempts"),
                            .scan_ms = trilha_job_unsigned(job, "pollIntervalMs"),
                            .once = trilha_job_flag(job, "once"),
                            .credential = trilha_job_string(job, "credential")};
  if (o.timeout_ms == 0) o.timeout_ms = TIMEOUT_MS;
  if (o.lease_ms == 0) o.lease_ms = o.timeout_ms + LEASE_BEYOND_TIMEOUT_MS;
  return o;
}

static void read_retention(trilha_hosted *h) {
  const char *url = trilha_job_string(&h->job, "retention.url");
  const trilha_text user = trilha_job_text(&h->job, "retention.user");
  h->purges = trilha_job_retention(&h->job, &h->retention);
  h->purge_url = url != NULL ? url : h->outbox.url;
  h->retention.user = user.size > 0 ? user : TRILHA_TEXT("application");
  h->retention.reason = TRILHA_TEXT("scheduled purge");
  if (h->retention.interval_ms == 0) h->retention.interval_ms = PURGE_INTERVAL_MS;
}

static trilha_status make_transports(trilha_hosted *h, unsigned lease_ms, trilha_error *err) {
  trilha_job *job = &h->job;
  size_t count, webhook_count;
  trilha_job *webhooks = trilha_job_items(job, "webhooks", &webhook_count);
  const trilha_text *names = trilha_job_list(job, "destinations", &count),
                    to_bus = trilha_job_text(job, "busDestination");
  const trilha_transport common = {.guarantee = read_guarantee(job), .because = trilha_job_string(job, "because")};
  h->transport_count = count + webhook_count + (to_bus.data != NULL);
  if (h->transport_count > TRILHA_OUTBOX_DESTINATIONS_MAX)
    return trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_INVALID", "a relay has at most %d destinations",
                            TRILHA_OUTBOX_DESTINATIONS_MAX);
  if (h->transport_count == 0 && !h->purges)
    return trilha_error_set(err, TRILHA_USAGE, "RELAY_OPTIONS",
                            "a relay needs destinations with handlers, webhooks, busDestination or retention");
  if (to_bus.data != NULL && job->handle == NULL)
    return trilha_error_set(err, TRILHA_USAGE, "LOG_NOT_OPEN",
                            "busDestination needs the event log: open Trilha with the log");
  trilha_status status = trilha_error_copy(err, &job->invalid);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    h->transports[i] = common;
    h->transports[i].destination = names[i];
    status = trilha_async_hosted_transport(job->caller.async, h->token, lease_ms, h->once, &h->transports[i], err);
  }
  for (size_t i = 0; status == TRILHA_OK && i < webhook_count; i++)
    status = trilha_hosted_add_webhook(h, &webhooks[i], count + i, err);
  if (to_bus.data != NULL)
    h->transports[count + webhook_count] =
        (trilha_transport){to_bus, trilha_send_to_bus, job->handle, .guarantee = TRILHA_GUARANTEE_DURABLE};
  return status;
}

static size_t place_of(const trilha_transport *transports, size_t count, trilha_text destination) {
  size_t at = 0;
  while (at < count && !trilha_text_equal(transports[at].destination, destination)) at++;
  return at;
}

static trilha_status limit_in_flight(trilha_job *job, trilha_transport *transports, size_t transport_count,
                                     trilha_error *err) {
  size_t count;
  const trilha_text *pairs = trilha_job_tuples(job, "maxInFlight", 2, &count);
  for (size_t i = 0; i + 1 < count; i += 2) {
    const unsigned lanes = trilha_job_unsigned_item(job, "maxInFlight", pairs[i + 1]);
    const size_t at = place_of(transports, transport_count, pairs[i]);
    if (at == transport_count)
      return trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_INVALID",
                              "maxInFlight names '%s', which is not among the destinations", pairs[i].data);
    transports[at].max_in_flight = lanes;
  }
  return trilha_error_copy(err, &job->invalid);
}

/* -1 for what is given and is no positive integer, so that the refusal names the handler. */
static int64_t read_limit(const trilha_job *item, const char *name) {
  enum { DIGITS_MAX = 18 };
  const trilha_text text = trilha_job_text(item, name);
  if (text.data == NULL) return 0;
  const bool is_number = text.size <= DIGITS_MAX && strspn(text.data, "0123456789") == text.size;
  const int64_t number = is_number ? strtoll(text.data, NULL, 10) : 0;
  return number > 0 ? number : -1;
}

static trilha_limited_handler read_handler(trilha_job *item) {
  trilha_limited_handler h = {.name = trilha_job_required(item, "limits.name"),
                              .place = trilha_job_text(item, "limits.place"),
                              .limits = {.timeout_ms = read_limit(item, "limits.timeoutMs"),
                                         .attempts_max = read_limit(item, "limits.maxAttempts"),
                                         .retry_ms = read_limit(item, "limits.retryForMs"),
                                         .backoff_ms = read_limit(item, "limits.initialBackoffMs"),
                                         .backoff_max_ms = read_limit(item, "limits.maxBackoffMs"),
                                         .concurrency = read_limit(item, "limits.concurrency"),
                                         .rate = read_limit(item, "limits.rateLimit.max"),
                                         .period_ms = read_limit(item, "limits.rateLimit.periodMs"),
                                         .per_tenant = trilha_job_flag(item, "limits.rateLimit.perTenant")}};
  const bool has_rate = trilha_job_is_object(item, "limits.rateLimit") || read_limit(item, "limits.rateLimit") != 0;
  if (has_rate && h.limits.rate == 0) h.limits.rate = -1;
  h.runs_at = trilha_job_list(item, "limits.runsAt", &h.runs_at_count);
  return h;
}

static trilha_status read_limits(trilha_job *job, trilha_relay_limits *all, trilha_error *err) {
  trilha_purge_options retention = {0};
  const bool purges = trilha_job_retention(job, &retention);
  *all = (trilha_relay_limits){.keeps_lease = trilha_job_unsigned(job, "leaseMs") != 0,
                               .inbox_retention_ms = purges ? retention.inbox_ms : 0,
                               .restore_window_ms = retention.restore_ms};
  trilha_job *items = trilha_job_items(job, "limits", &all->count);
  trilha_limited_handler *handlers = trilha_arena_array(&job->arena, all->count + 1, sizeof *handlers);
  if (handlers == NULL) return trilha_error_no_memory(err);
  all->handlers = handlers;
  for (size_t i = 0; i < all->count; i++) {
    handlers[i] = read_handler(&items[i]);
    if (items[i].invalid.status != TRILHA_OK) return trilha_error_copy(err, &items[i].invalid);
  }
  return TRILHA_OK;
}

static trilha_status set_limits(trilha_hosted *h, trilha_error *err) {
  trilha_relay_limits all;
  const trilha_status status = read_limits(&h->job, &all, err);
  return status == TRILHA_OK ? trilha_relay_set_limits(h->relay, &all, err) : status;
}

/* Lets a host refuse its start before its declaration changes any route. */
static trilha_status check_limits(trilha_job *job, trilha_error *error) {
  trilha_relay_options options = read_options(job);
  trilha_relay_limits all;
  trilha_status status = read_limits(job, &all, error);
  if (status != TRILHA_OK) return status;
  trilha_transport *transports = trilha_arena_array(&job->arena, all.count + 1, sizeof *transports);
  if (transports == NULL) return trilha_error_no_memory(error);
  size_t count = 0;
  for (size_t i = 0; i <= all.count; i++) {
    const trilha_text name = i < all.count ? all.handlers[i].name : trilha_job_text(job, "busDestination");
    if (name.data != NULL && place_of(transports, count, name) == count)
      transports[count++] = trilha_relay_unused_transport(name, 0);
  }
  options.transports = transports;
  options.transport_count = count;
  status = limit_in_flight(job, transports, count, error);
  return status == TRILHA_OK && count > 0 ? trilha_relay_check_limits(&options, &all, error) : status;
}

const trilha_job_kind trilha_relay_jobs[] = {
    {"checkLimits", check_limits, .arguments = ARGUMENTS, .without_log = true},
    {0},
};

static bool post_stale(void *hosted) {
  const trilha_hosted *h = hosted;
  return trilha_async_post_stale(h->job.caller.async, h->token);
}

static trilha_status configure(trilha_hosted *h, trilha_error *err) {
  trilha_job *job = &h->job;
  trilha_relay_options options = read_options(job);
  const bool restarts =
      (trilha_job_text(job, "restart").data == NULL || trilha_job_flag(job, "restart")) && !options.once;
  options.outbox.diagnostics = trilha_hosted_diagnostics(h);
  h->outbox = options.outbox;
  h->once = options.once;
  read_retention(h);
  trilha_status status = trilha_error_copy(err, &job->invalid);
  if (status == TRILHA_OK && (restarts || h->purges))
    status = check_location("url", h->outbox.url, h->outbox.schema, err);
  if (status == TRILHA_OK && h->purges) status = check_location("retention.url", h->purge_url, h->outbox.schema, err);
  if (status == TRILHA_OK) status = make_transports(h, options.lease_ms, err);
  if (status == TRILHA_OK) status = limit_in_flight(job, h->transports, h->transport_count, err);
  if (status == TRILHA_OK && h->transport_count > 0) status = trilha_hosted_read_ledger(h, &options.ledger, err);
  options.transports = h->transports;
  options.transport_count = h->transport_count;
  if (status == TRILHA_OK && h->transport_count > 0) status = trilha_relay_new(&options, &h->relay, err);
  if (h->relay != NULL) status = set_limits(h, err);
  if (status != TRILHA_OK) return status;
  if (h->relay != NULL) trilha_relay_host(h->relay, restarts);
  if (h->relay != NULL && trilha_job_flag(job, "deliversElsewhere")) trilha_relay_deliver_elsewhere(h->relay);
  const trilha_text build = trilha_job_text(job, "build");
  if (h->relay != NULL && build.data != NULL)
    status = trilha_relay_set_build(h->relay, build, (trilha_relay_replacer){post_stale, h}, err);
  return status;
}

trilha_status trilha_jobs_start_relay(trilha_async *async, const char *options, uint64_t token, int64_t *ret_id,
                                      trilha_error *error) {
  trilha_status status = trilha_async_check_process(async, error);
  if (status != TRILHA_OK) return status;
  trilha_hosted *hosted = trilha_hosted_new(async);
  if (hosted == NULL) return trilha_error_no_memory(error);
  hosted->token = token;
  status = trilha_job_arguments_read(&hosted->job, &OPTIONS, options, error);
  if (status == TRILHA_OK) status = configure(hosted, error);
  if (status == TRILHA_OK) return trilha_async_run(async, &trilha_hosted_work, hosted, token, ret_id, error);
  trilha_hosted_work.destroy(hosted);
  return status;
}
