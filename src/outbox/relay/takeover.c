/* relay/takeover: a hosted relay ends the leases of dead relays on its machine, and its own when its process exits
 * with a failure (docs/adr/0106). The first worker does all of it. */
#include "relay/relay_internal.h"
#include "store/operator.h"

static bool takes_over(const trilha_relay_worker *worker) {
  return worker->relay->hosted && worker == worker->relay->workers && trilha_relay_takes_more(worker->relay);
}

static trilha_status take_over(void *user, const char *dead_owner, trilha_error *err) {
  const trilha_relay_worker *worker = user;
  int64_t lanes = 0;
  const trilha_status status = trilha_relay_end_leases_of(worker, dead_owner, &lanes, err);
  if (status != TRILHA_OK) return status;
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "worker", dead_owner);
  trilha_fields_i64(&fields, "lanes", lanes);
  trilha_emit(&worker->relay->options.outbox.diagnostics, lanes > 0 ? TRILHA_WARNING : TRILHA_INFO, "relay.took_over",
              "a process on this machine ended without a shutdown; its leases were ended", &fields);
  return TRILHA_OK;
}

void trilha_relay_take_over(trilha_relay_worker *worker) {
  trilha_relay *relay = worker->relay;
  trilha_outbox_store *store = worker->store;
  if (!takes_over(worker)) return;
  if (relay->owner_file == NULL)
    relay->owner_file =
        trilha_owner_file_new(store->op->statements->address(NULL, store), relay->schema == NULL ? "" : relay->schema,
                              relay->owner, &relay->options.outbox.diagnostics);
  if (!trilha_owner_file_poll(relay->owner_file, take_over, worker)) return;
  trilha_relay_log_resting(worker);
  for (size_t i = 0; i < relay->options.transport_count; i++) trilha_relay_note_crashes(&worker->rounds[i]);
  trilha_relay_ring(relay);
}

trilha_deadline trilha_relay_next_takeover(const trilha_relay_worker *worker) {
  return takes_over(worker) ? trilha_owner_file_next_poll(worker->relay->owner_file) : TRILHA_NO_DEADLINE;
}

void trilha_relay_end_takeover(trilha_relay *relay) {
  const bool crashed = atomic_load(&relay->crashed);
  int64_t lanes = 0;
  if (crashed && relay->workers->store != NULL)
    (void)!trilha_relay_end_leases_of(relay->workers, relay->owner, &lanes, NULL);
  trilha_owner_file_free(relay->owner_file, crashed);
  relay->owner_file = NULL;
}
