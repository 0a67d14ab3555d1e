/* relay/restart: a hosted relay restarts a worker that failed, waits for missing routes, and keeps both for health. */
#include <poll.h>

#include "base/error.h"
#include "relay/relay_internal.h"
#include "relay/sending.h"

enum {
  FIRST_PAUSE_MS = 50, /* an application often migrates right after it starts */
  RESTART_PAUSE_MS_MAX = 10000,
  ROUTE_PAUSE_MS_MAX = 2000,
  WOKEN_DIVISOR = 10 /* a wake-up only shortens a pause, or a busy producer would cause a failure with each commit */
};

void trilha_relay_host(trilha_relay *relay, bool restarts) {
  relay->hosted = true;
  trilha_relay_window_allow(relay, TRILHA_RELAY_HANDLER_LANES);
  relay->restarts = restarts;
}

static int64_t next_pause_ms(int64_t last_ms, int64_t max_ms) {
  if (last_ms == 0) return FIRST_PAUSE_MS;
  return 2 * last_ms < max_ms ? 2 * last_ms : max_ms;
}

/* --- health ------------------------------------------------------------------------------------------------------- */

void trilha_relay_worker_failed(trilha_relay_worker *worker, const trilha_error *why, bool transient) {
  pthread_mutex_lock(&worker->relay->lock);
  memcpy(worker->failure, why->code, sizeof worker->failure);
  worker->failure_is_transient = transient;
  pthread_mutex_unlock(&worker->relay->lock);
}

void trilha_relay_worker_passed(trilha_relay_worker *worker) {
  if (worker->failure[0] == '\0' || !trilha_relay_takes_more(worker->relay)) return;
  pthread_mutex_lock(&worker->relay->lock);
  worker->failure[0] = '\0';
  pthread_mutex_unlock(&worker->relay->lock);
  if (worker->relay->hosted) trilha_relay_register_again(worker->relay);
  if (worker->restarts.tries != 0)
    trilha_emit(&worker->relay->options.outbox.diagnostics, TRILHA_INFO, "relay.recovered", "the relay works again",
                NULL);
  worker->restarts.tries = 0;
}

trilha_relay_health trilha_relay_health_of(trilha_relay *relay) {
  trilha_relay_health health = {0};
  pthread_mutex_lock(&relay->lock);
  for (unsigned i = 0; i < relay->worker_count && health.code[0] == '\0'; i++) {
    memcpy(health.code, relay->workers[i].failure, sizeof health.code);
    health.transient = relay->workers[i].failure_is_transient;
  }
  pthread_mutex_unlock(&relay->lock);
  if (health.code[0] == '\0' && trilha_relay_is_overdue_for_replacement(relay))
    health = (trilha_relay_health){.code = "DECLARATION_STALE"};
  for (size_t i = 0; i < relay->options.transport_count; i++) health.unrouted[i] = atomic_load(&relay->unrouted[i]);
  return health;
}

/* --- restarts ----------------------------------------------------------------------------------------------------- */

static void log_failure(trilha_relay_worker *w, const trilha_error *why) {
  if (!trilha_relay_outage_is_told(&w->restarts, why->code)) return;
  trilha_fields fields = {0};
  trilha_fields_error(&fields, why);
  trilha_fields_i64(&fields, "restart_in_ms", w->restart_pause_ms);
  trilha_emit(&w->relay->options.outbox.diagnostics, TRILHA_ERROR, "relay.failed",
              "the relay failed and will be restarted; messages wait in the outbox", &fields);
}

static void forget_store(trilha_relay_worker *w) {
  if (w->store != NULL) w->store->op->close(w->store);
  w->store = NULL;
  w->has_started = false;
  w->outage = (trilha_relay_outage){0};
  w->promotion = (trilha_relay_promotion){0};
}

static void await_restart(trilha_relay_worker *w) {
  const trilha_deadline when_woken = trilha_deadline_in_ms(w->restart_pause_ms / WOKEN_DIVISOR);
  trilha_deadline until = trilha_deadline_in_ms(w->restart_pause_ms);
  while (trilha_relay_takes_more(w->relay) && !trilha_deadline_passed(until)) {
    struct pollfd fd = {.fd = w->waker.fd, .events = POLLIN};
    if (poll(&fd, 1, (int)trilha_deadline_left_ms(until, RESTART_PAUSE_MS_MAX)) > 0) trilha_os_waker_clear(&w->waker);
    if (atomic_exchange(&w->rung, false)) until = when_woken;
  }
}

trilha_status trilha_relay_supervise(trilha_relay_worker *worker, trilha_error *err) {
  if (!worker->relay->restarts) return trilha_relay_worker_work(worker, err);
  while (trilha_relay_takes_more(worker->relay)) {
    const trilha_deadline stable = trilha_deadline_in_ms(RESTART_PAUSE_MS_MAX);
    trilha_error why = {0};
    if (trilha_relay_worker_work(worker, &why) == TRILHA_OK || !trilha_relay_takes_more(worker->relay)) break;
    const bool is_new = trilha_deadline_passed(stable) || strcmp(why.code, worker->restarts.code) != 0;
    worker->restart_pause_ms = next_pause_ms(is_new ? 0 : worker->restart_pause_ms, RESTART_PAUSE_MS_MAX);
    forget_store(worker);
    log_failure(worker, &why);
    await_restart(worker);
  }
  return TRILHA_OK;
}

/* --- routes ------------------------------------------------------------------------------------------------------- */

/* A build's next destination may not exist before an operator adds its route, and the former one must go on. */
bool trilha_relay_awaits_route(const trilha_relay *relay, const trilha_error *why) {
  return (relay->hosted || relay->build_id[0] != '\0') && strcmp(why->code, "DESTINATION_UNKNOWN") == 0;
}

static atomic_bool *unrouted_of(const trilha_relay_round *round) {
  return &round->worker->relay->unrouted[round - round->worker->rounds];
}

void trilha_relay_route_missing(trilha_relay_round *round) {
  round->route_pause_ms = next_pause_ms(round->route_pause_ms, ROUTE_PAUSE_MS_MAX);
  trilha_claim_schedule_note_blocked(&round->schedule, trilha_deadline_in_ms(round->route_pause_ms).monotonic_ns);
  round->gate = (trilha_claim_gate){0};
  if (atomic_exchange(unrouted_of(round), true)) return;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "destination", round->transport->destination);
  trilha_fields_string(&fields, "code", "DESTINATION_UNKNOWN");
  trilha_emit(&round->worker->relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.route_missing",
              "a destination has a handler but no route: check its spelling, or add a route", &fields);
}

void trilha_relay_route_found(trilha_relay_round *round) {
  round->route_pause_ms = 0;
  if (atomic_exchange(unrouted_of(round), false)) trilha_relay_register_again(round->worker->relay);
}

void trilha_relay_check_routes_soon(trilha_relay_worker *worker) {
  for (size_t i = 0; i < worker->relay->options.transport_count; i++) {
    trilha_relay_round *round = &worker->rounds[i];
    if (round->route_pause_ms == 0) continue;
    trilha_claim_schedule_wake_usual(&round->schedule,
                                     trilha_deadline_in_ms(round->route_pause_ms / WOKEN_DIVISOR).monotonic_ns);
  }
}

trilha_status trilha_relay_require_routes(const trilha_relay *relay, trilha_error *err) {
  for (size_t i = 0; i < relay->options.transport_count; i++)
    if (atomic_load(&relay->unrouted[i]))
      return trilha_error_set(err, TRILHA_NOT_FOUND, "DESTINATION_UNKNOWN",
                              "this outbox has no destination '%s': add a route to it first",
                              relay->transports[i].destination.data);
  return TRILHA_OK;
}
