/* relay/presence: the relay's row among the workers of its outbox. Any of its threads says, when it is time, that the
 * relay is there, and hears whether an operator asks it to drain. What goes wrong here never stops a delivery. */
#include "base/error.h"
#include "json/json.h"
#include "relay/relay_internal.h"
#include "store/guarantee.h"
#include "store/operator.h"

enum { BEATS_MISSED_MAX = 3 }; /* then, and when a send's time-out is over too, the relay counts as silent */

static trilha_text owner_of(const trilha_relay *relay) {
  return trilha_text_of(relay->owner);
}

static void tell_failure(trilha_relay *relay, const trilha_error *why) {
  trilha_fields fields = {0};
  atomic_store(&relay->unheard, true);
  /* A handler on SQLite holds the write lock for longer than a heartbeat waits. That matters only if it goes on. */
  if (strcmp(why->code, "STORE_BUSY") == 0 && atomic_fetch_add(&relay->busy_beats, 1) + 1 < BEATS_MISSED_MAX) return;
  if (atomic_exchange(&relay->beat_logged, true)) return; /* once, until a heartbeat succeeds */
  trilha_fields_error(&fields, why);
  trilha_emit(&relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.unregistered",
              "the worker cannot write its heartbeat: it keeps delivering, but operators cannot list or drain it",
              &fields);
}

static void begin_drain(trilha_relay *relay) {
  if (atomic_exchange(&relay->draining, true)) return;
  trilha_emit(&relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.drain",
              "an operator asked this worker to drain: it finishes its claimed lanes and exits", NULL);
  trilha_relay_ring(relay);
}

/* What was counted since the outbox was told. */
static trilha_relay_counts untold(const trilha_relay *relay) {
  trilha_relay_counts now;
  trilha_relay_count(relay, &now);
  return (trilha_relay_counts){.sent = now.sent - relay->told.sent,
                               .failed = now.failed - relay->told.failed,
                               .dead = now.dead - relay->told.dead,
                               .leases_lost = now.leases_lost - relay->told.leases_lost};
}

static void now_told(trilha_relay *relay, const trilha_relay_counts *since) {
  relay->told.sent += since->sent;
  relay->told.failed += since->failed;
  relay->told.dead += since->dead;
  relay->told.leases_lost += since->leases_lost;
}

/* Each transport's limits and guarantee, and whether the relay has its erasure ledger, once for each relay. */
static void declare(trilha_relay *relay, trilha_outbox_store *store) {
  if (atomic_exchange(&relay->declared, true)) return;
  if (!trilha_relay_store_limits(relay, store)) atomic_store(&relay->declared, false);
  const trilha_sql_history_worker_ledger_params ledger = {.worker = owner_of(relay),
                                                          .has_ledger = !atomic_load(&relay->misses_ledger)};
  if (relay->names_ledger &&
      trilha_statement_on_outbox(store, trilha_sql_history_worker_ledger(&ledger), &(trilha_error){0}) != TRILHA_OK)
    atomic_store(&relay->declared, false);
  for (size_t i = 0; i < relay->options.transport_count; i++) {
    const trilha_transport *t = &relay->transports[i];
    const trilha_handler_declaration said = {
        .destination = t->destination,
        .guarantee = trilha_text_of(trilha_guarantee_name(t->guarantee)),
        .because = t->because == NULL ? (trilha_text){0} : trilha_text_of(t->because),
        .worker = owner_of(relay)};
    trilha_error why = {0};
    if (store->op->handler_declare(store, &said, &why) != TRILHA_OK && strcmp(why.code, "DESTINATION_UNKNOWN") != 0)
      atomic_store(&relay->declared, false); /* again with the next beat */
  }
}

static const char *hold_of(const trilha_transport *transport) {
  int64_t again_ms = 0;
  if (transport->holding != NULL) return transport->holding(transport->user);
  bool held = transport->capacity != NULL && transport->capacity(transport->user, &again_ms) == 0;
  return held ? "DESTINATION_HELD" : NULL;
}

/* A JSON object: each destination, and why its lanes are left alone; "": they are not. */
static void write_holds(trilha_relay *relay, trilha_buffer *out) {
  const trilha_relay_health health = trilha_relay_health_of(relay);
  const bool holds_all =
      strcmp(health.code, "ERASURE_NOT_APPLIED") == 0 || strcmp(health.code, "DECLARATION_STALE") == 0;
  trilha_buffer_add_char(out, '{');
  for (size_t i = 0; i < relay->options.transport_count; i++) {
    const char *hold = holds_all ? health.code : hold_of(&relay->transports[i]);
    if (i > 0) trilha_buffer_add_char(out, ',');
    trilha_json_write_string(out, relay->transports[i].destination);
    trilha_buffer_add_char(out, ':');
    trilha_json_write_string(out, trilha_text_of(hold == NULL ? "" : hold));
  }
  trilha_buffer_add_char(out, '}');
}

static void beat(trilha_relay_worker *worker) {
  trilha_relay *relay = worker->relay;
  trilha_outbox_store *store = worker->store;
  TRILHA_BUFFER_SCOPED holds;
  trilha_buffer_init(&holds, 0);
  write_holds(relay, &holds);
  if (holds.failed != TRILHA_OK) return; /* no memory: another beat will tell */
  const trilha_worker_beat said = {
      .holds = trilha_buffer_text(&holds),
      .worker = owner_of(relay),
      .destinations = trilha_text_of(relay->destinations),
      .threads = relay->options.workers,
      .tenant_quota = trilha_relay_quota_to_tell(relay),
      .quota_per_thread = relay->quota_grows,
      .expected_ms = INT64_C(1) * BEATS_MISSED_MAX * TRILHA_RELAY_BEAT_MS + trilha_relay_longest_of(relay).timeout_ms,
      .since = untold(relay),
      .build = trilha_text_of(relay->build_id),
      .steady = trilha_relay_beats_steadily(relay)};
  trilha_error why = {0};
  trilha_beat_answer answer = {0};
  if (store->op->worker_beat(store, &said, &answer, &why) != TRILHA_OK) {
    tell_failure(relay, &why);
    return;
  }
  now_told(relay, &said.since);
  atomic_store(&relay->unheard, false);
  atomic_store(&relay->beat_logged, false);
  atomic_store(&relay->busy_beats, 0);
  worker->erasures.due |= answer.server_us != worker->erasures.server_us; /* an idle relay gets no lease */
  declare(relay, store);
  trilha_relay_store_hung_calls(relay, store);
  trilha_relay_follow_builds(relay, store, answer.builds, said.steady);
  if (answer.has_backfill) trilha_relay_backfill_is_due(relay);
  if (answer.drain) begin_drain(relay);
}

/* Relays that started together drift apart, so that their heartbeats do not queue for connections. */
static int64_t after_interval(int64_t now_ns) {
  enum { JITTER_MS = 499 };
  return now_ns + (TRILHA_RELAY_BEAT_MS - now_ns / 1000 % JITTER_MS) * INT64_C(1000000);
}

void trilha_relay_beat(trilha_relay_worker *worker) {
  trilha_relay *relay = worker->relay;
  int64_t due = atomic_load(&relay->beat_ns), now = trilha_clock_monotonic_ns();
  if (now < due) return;
  /* Whoever moves the time does it, unless one that began long ago still waits for its database. */
  if (!atomic_compare_exchange_strong(&relay->beat_ns, &due, after_interval(now)) ||
      atomic_exchange(&relay->telling, true))
    return;
  beat(worker);
  atomic_store(&relay->telling, false);
}

trilha_deadline trilha_relay_next_beat(const trilha_relay *relay) {
  return (trilha_deadline){atomic_load(&relay->beat_ns)};
}

void trilha_relay_register_again(trilha_relay *relay) {
  atomic_store(&relay->declared, false);
  atomic_store(&relay->beat_ns, trilha_clock_monotonic_ns());
}

void trilha_relay_leave(trilha_relay *relay) {
  trilha_error why = {0};
  for (unsigned i = 0; i < relay->worker_count; i++) {
    trilha_outbox_store *store = relay->workers[i].store;
    if (store == NULL || atomic_load(&store->version) == TRILHA_OUTBOX_OUTDATED) continue;
    const trilha_worker_beat said = {.worker = owner_of(relay), .since = untold(relay)};
    if (store->op->worker_end(store, &said, &why) != TRILHA_OK) tell_failure(relay, &why);
    return;
  }
}
