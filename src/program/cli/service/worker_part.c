/* cli/service/worker_part: the relay from one source to one destination. */
#include <stdatomic.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/diagnostics.h"
#include "base/error.h"
#include "cli/core/sealing.h"
#include "cli/outbox/destination.h"
#include "cli/restore/notice.h"
#include "cli/service/handlers.h"
#include "cli/service/plan.h"
#include "cli/service/transport.h"
#include "relay/limits.h"
#include "relay/relay.h"
#include "sources/source_check.h"
#include "trilha/breaker.h"
#include "trilha/subject_data.h"

enum { DECLARE_PAUSE_MS = 1000, STOP_POLL_MS = 50 };

typedef struct worker {
  const trilha_transport_kind *kind;
  void *transport_state;
  trilha_transport transport;
  _Atomic(trilha_relay *) relay; /* NULL until the transport is connected */
  trilha_buffer ledger;          /* its path or URL */
  trilha_handlers_relay serves;
  trilha_arena arena; /* of `serves` */
} worker;

/* Types can move between the destinations of one receiver, and both workers then declare them. */
static const trilha_config_node *related_to(const trilha_config *config, const trilha_config_destination *own,
                                            const trilha_config_source *source) {
  size_t count = 0;
  const trilha_config_destination *all = trilha_config_destinations(config, &count);
  for (const trilha_config_destination *d = all; own->type_count > 0 && d < all + count; d++)
    if (d != own && trilha_handlers_has_routes(d, source) && trilha_config_same_receiver(d, own))
      return trilha_config_section(config, "destinations");
  return NULL;
}

static trilha_status plan_workers(trilha_plan *plan, const trilha_config *config, trilha_error *error) {
  size_t source_count = 0, count = 0;
  const trilha_config_source *sources = trilha_config_outboxes(config, &source_count);
  const trilha_config_destination *all = trilha_config_destinations(config, &count);
  trilha_status status = TRILHA_OK;
  for (size_t s = 0; s < source_count; s++)
    for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
      const trilha_part_spec spec = {.name = sources[s].name.data,
                                     .detail = all[i].name,
                                     .settings = all[i].node,
                                     .related = related_to(config, &all[i], &sources[s]),
                                     .source = &sources[s],
                                     .item = &all[i]};
      if (trilha_config_destination_serves(&all[i], &sources[s])) status = trilha_plan_add(plan, &spec, error);
    }
  return status;
}

/* The outbox of `worker run --store` has no name. */
static trilha_status in_source(const trilha_part *part, const char *doing, trilha_status status, trilha_error *error) {
  const char *name = part->spec.source->name.data;
  if (status != TRILHA_OK && part->foreground != NULL && name != NULL)
    trilha_error_while(error, "%s the source %s", doing, name);
  return status;
}

/* The destinations after the limit would fail for ever. */
static trilha_status check_count(const trilha_part *part, trilha_error *error) {
  size_t count = 0, served = 0;
  const trilha_config_destination *all = trilha_config_destinations(part->config, &count), *own = part->spec.item;
  for (const trilha_config_destination *d = all; d <= own; d++)
    served += trilha_config_destination_serves(d, part->spec.source);
  if (served <= TRILHA_OUTBOX_DESTINATIONS_MAX) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID",
                          "an outbox has at most %d destinations: remove one, or limit it to other `sources`",
                          TRILHA_OUTBOX_DESTINATIONS_MAX);
}

/* Without a relay, it only checks them. */
static trilha_status set_limits(const trilha_part *part, trilha_relay *relay, const trilha_relay_options *options,
                                const trilha_text *names, trilha_error *error) {
  const trilha_config_destination *d = part->spec.item;
  const trilha_limited_handler handler = {
      .name = trilha_text_of(d->name),
      .runs_at = names,
      .runs_at_count = options->transport_count,
      .limits = {d->timeout_ms, d->max_attempts, d->retry_for_ms, d->initial_backoff_ms, d->max_backoff_ms,
                 d->concurrency, trilha_node_number(d->rate_limit, "max"),
                 trilha_node_number(d->rate_limit, "period_ms"), trilha_node_flag(d->rate_limit, "per_tenant")}};
  const trilha_relay_limits limits = {&handler, 1, .inbox_retention_ms = options->inbox_retention_ms,
                                      .restore_window_ms = options->restore_window_ms};
  return relay != NULL ? trilha_relay_set_limits(relay, &limits, error)
                       : trilha_relay_check_limits(options, &limits, error);
}

/* So that a mistake stops the start or the reload, and not only this worker. */
static trilha_status check_limits(const trilha_part *part, trilha_error *error) {
  const trilha_config_destination *d = part->spec.item;
  const trilha_transport transport = trilha_relay_unused_transport(trilha_text_of(d->name), (unsigned)d->max_in_flight);
  trilha_relay_options options = {.transports = &transport, .transport_count = 1};
  trilha_source_relay(part->spec.source, &options);
  return set_limits(part, NULL, &options, &transport.destination, error);
}

static trilha_status open_worker(trilha_part *part, trilha_error *error) {
  const trilha_config_destination *destination = part->spec.item;
  worker *w = part->state = calloc(1, sizeof *w);
  if (w == NULL) return trilha_error_no_memory(error);
  trilha_status status = check_limits(part, error);
  if (status == TRILHA_OK) status = trilha_source_check_retention(part->spec.source, error);
  if (status != TRILHA_OK) return in_source(part, "reading", status, error);
  if (part->foreground == NULL) status = check_count(part, error);
  if (status != TRILHA_OK) return status;
  w->transport.destination = trilha_text_of(destination->name);
  w->kind = trilha_transport_kind_find(destination->transport->name);
  if (w->kind == NULL)
    return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID", "this build has no transport %s",
                            destination->transport->name);
  return w->kind->open(part, destination->transport, &w->transport, &w->transport_state, error);
}

static bool declares(const trilha_part *part) {
  return part->foreground == NULL && trilha_handlers_has_routes(part->spec.item, part->spec.source);
}

static bool has_setup(const trilha_part *part) {
  return trilha_plan_selects(part->config, &trilha_part_kind_setup, part->spec.name, NULL);
}

static trilha_status declare(const trilha_part *part, trilha_arena *arena, trilha_handlers_relay *ret_serves,
                             trilha_error *error) {
  const trilha_outbox_options where = trilha_part_outbox(part);
  trilha_outbox *outbox = NULL;
  trilha_status status = trilha_outbox_open(&where, &outbox, error);
  /* Only at the start: later the file may have changed for the other destinations. */
  if (status == TRILHA_OK && !has_setup(part) && !atomic_load(&part->is_ready)) {
    trilha_error own = {0};
    if (trilha_handlers_add_routes(part, outbox, &own) != TRILHA_OK && trilha_handlers_is_refusal(&own))
      status = trilha_error_copy(error, &own);
  }
  if (status == TRILHA_OK) status = trilha_handlers_declare(part, outbox, part->spec.item, arena, ret_serves, error);
  trilha_outbox_close(outbox);
  return status;
}

static trilha_status announce_worker(trilha_part *part, bool dry_run, trilha_error *error) {
  if (!declares(part) || (dry_run && has_setup(part))) return TRILHA_OK;
  if (dry_run) return trilha_part_kind_setup.announce(part, true, error);
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_handlers_relay unused;
  return declare(part, &arena, &unused, error);
}

static void log_wait(const trilha_part *part, const trilha_error *why, bool is_outdated) {
  trilha_fields fields = {0};
  trilha_fields_error(&fields, why);
  if (is_outdated)
    trilha_emit(&part->diagnostics, TRILHA_ERROR, "relay.outbox_outdated",
                "the outbox needs an upgrade; the relay sends nothing, and starts by itself afterwards", &fields);
  else
    trilha_emit(&part->diagnostics, TRILHA_WARNING, "relay.store_away",
                "the outbox's database is unavailable; the relay keeps retrying", &fields);
}

/* It waits for the database and its migration as a relay does, so that delivery resumes as soon. */
static trilha_status await_declaration(trilha_part *part, trilha_error *error) {
  worker *w = part->state;
  for (uint64_t tries = 1; !trilha_part_stopping(part); tries++) {
    trilha_error own = {0};
    trilha_arena_reset(&w->arena);
    const trilha_status status = declare(part, &w->arena, &w->serves, &own);
    if (!trilha_handlers_is_refusal(&own)) atomic_store(&part->is_ready, true);
    if (status == TRILHA_OK) break;
    const bool is_outdated = strcmp(own.code, "OUTBOX_OUTDATED") == 0;
    if (!is_outdated && status != TRILHA_UNAVAILABLE && status != TRILHA_TIMEOUT && status != TRILHA_OUTCOME_UNKNOWN)
      return trilha_error_copy(error, &own);
    if ((tries & (tries - 1)) == 0) log_wait(part, &own, is_outdated);
    const trilha_deadline until = trilha_deadline_in_ms(DECLARE_PAUSE_MS);
    while (!trilha_part_stopping(part) && !trilha_deadline_passed(until)) trilha_clock_sleep_ms(STOP_POLL_MS);
  }
  return TRILHA_OK;
}

/* A subcommand may be started before the first route is added. */
static trilha_status check_and_connect(trilha_part *part, const trilha_outbox_options *outbox, trilha_error *error) {
  worker *w = part->state;
  const bool checks = declares(part) ? w->serves.lacks_routes && w->serves.count == 1 : part->foreground == NULL;
  const trilha_status status =
      checks ? trilha_cli_check_destination(outbox, w->transport.destination, error) : TRILHA_OK;
  if (status != TRILHA_OK || w->kind->connect == NULL) return status;
  return w->kind->connect(part, &w->transport, &w->transport_state, error);
}

static trilha_status note_breaker(void *user, const trilha_outbox_breaker *breaker) {
  const trilha_part *part = user;
  const trilha_config_destination *destination = part->spec.item;
  if (breaker->open && trilha_text_is(breaker->destination, destination->name))
    part->foreground->held_by_breaker = true;
  return TRILHA_OK;
}

static void report(trilha_part *part, trilha_relay *relay, const trilha_outbox_options *where) {
  trilha_foreground *foreground = part->foreground;
  trilha_outbox *outbox = NULL;
  trilha_relay_counts counts = {0};
  trilha_relay_counted(relay, &counts);
  foreground->sent += counts.sent;
  foreground->failed += counts.failed;
  foreground->dead += counts.dead;
  const bool all_sent = counts.sent > 0 && counts.failed + counts.dead == 0; /* saves a connection */
  if (foreground->once && !all_sent && trilha_outbox_open(where, &outbox, NULL) == TRILHA_OK)
    (void)!trilha_outbox_breakers(outbox, note_breaker, part, NULL);
  trilha_outbox_close(outbox);
}

static trilha_status open_for_ledger(void *part, trilha **ret_log, trilha_error *error) {
  return trilha_part_open_own_log(part, ret_log, error);
}

/* The log is opened only when it is needed, so delivery does not depend on it. Without a ledger, it can still show
 * after a failover that the installation erases. */
static trilha_status find_ledger(trilha_part *part, trilha_relay_ledger *ret_ledger, trilha_error *error) {
  worker *w = part->state;
  const trilha_config *service = part->foreground == NULL ? part->config : NULL;
  const char *keyring = service == NULL ? part->cli->keyring : trilha_config_text(service, TRILHA_SETTING_KEYRING).data;
  trilha_cli_find_ledger(part->cli, service, keyring, &w->ledger);
  const trilha_status status = trilha_buffer_check(&w->ledger, error);
  if (status != TRILHA_OK) return status;
  const bool has_neither = w->ledger.size == 0 && keyring == NULL;
  *ret_ledger = (trilha_relay_ledger){.log = has_neither ? NULL : part->log,
                                      .open = open_for_ledger,
                                      .user = part,
                                      .erasure_ledger = has_neither ? NULL : trilha_buffer_text(&w->ledger).data};
  return TRILHA_OK;
}

static void stop_worker(trilha_part *part) {
  worker *w = part->state;
  trilha_relay_stop(atomic_load(&w->relay));
}

/* As at a reload, the announcement keeps the routes between the two relays. The next run reports any error. */
static bool replace_relay(void *user) {
  trilha_part *part = user;
  (void)!announce_worker(part, false, &(trilha_error){0});
  atomic_store(&part->runs_again, true);
  stop_worker(part);
  return true;
}

static trilha_status run_worker(trilha_part *part, trilha_error *error) {
  const trilha_config_destination *destination = part->spec.item;
  trilha_foreground *foreground = part->foreground;
  worker *w = part->state;
  w->serves = (trilha_handlers_relay){.names = {w->transport.destination}, .count = 1};
  trilha_status status = declares(part) ? await_declaration(part, error) : TRILHA_OK;
  if (status != TRILHA_OK || trilha_part_stopping(part)) return status;
  atomic_store(&part->is_ready, true);
  trilha_transport transports[TRILHA_OUTBOX_DESTINATIONS_MAX];
  trilha_relay *relay = NULL;
  trilha_relay_options options = {.outbox = trilha_part_outbox(part),
                                  .transports = transports,
                                  .transport_count = w->serves.count,
                                  .once = foreground != NULL && foreground->once,
                                  .credential = destination->credential,
                                  .fall_back_to_login = destination->inherits_credential};
  trilha_source_relay(part->spec.source, &options);
  status = check_and_connect(part, &options.outbox, error);
  w->transport.max_in_flight = (unsigned)destination->max_in_flight;
  for (size_t i = 0; i < w->serves.count; i++) {
    transports[i] = w->transport;
    transports[i].destination = w->serves.names[i];
  }
  if (status == TRILHA_OK) status = find_ledger(part, &options.ledger, error);
  if (status == TRILHA_OK) status = trilha_relay_new(&options, &relay, error);
  if (status != TRILHA_OK) return in_source(part, "creating the relay of", status, error);
  atomic_store(&w->relay, relay);
  status = set_limits(part, relay, &options, w->serves.names, error);
  if (status == TRILHA_OK && w->serves.build.size > 0)
    status = trilha_relay_set_build(relay, w->serves.build, (trilha_relay_replacer){replace_relay, part}, error);
  if (status != TRILHA_OK) return status;
  if (trilha_part_stopping(part)) return TRILHA_OK; /* stop_worker() may have found no relay */
  const bool in_restore = trilha_cli_log_restore(&options.outbox, part->spec.source->name.data);
  if (foreground != NULL && in_restore) foreground->held_by_restore = true;
  status = trilha_relay_run(relay, error);
  if (foreground != NULL && status == TRILHA_OK) report(part, relay, &options.outbox);
  return in_source(part, "delivering", status, error);
}

static void close_worker(trilha_part *part) {
  worker *w = part->state;
  trilha_relay_free(atomic_load(&w->relay));
  if (w->transport_state != NULL) w->kind->close(w->transport_state);
  trilha_buffer_done(&w->ledger);
  trilha_arena_done(&w->arena);
  free(w);
}

const trilha_part_kind trilha_part_kind_worker = {.name = "worker",
                                                  .plan = plan_workers,
                                                  .open = open_worker,
                                                  .run = run_worker,
                                                  .stop = stop_worker,
                                                  .close = close_worker,
                                                  .announce = announce_worker};
