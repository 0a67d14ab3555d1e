/* relay/takeover: a hosted relay ends the leases of dead relays on its machine, and its own when its process exits
 * with a failure (docs/adr/0106). The first worker does all of it. */
#include "relay/relay_internal.h"
#include "store/operator.h"

static bool takes_over(const trilha_relay_worker *worker) {
  return worker->relay->hosted && worker == worker->relay->workers && trilha_relay_takes_more(worker->relay);
}

static trilha_status end_leases(const trilha_relay_worker *worker, const char *owner, int64_t *ret_lanes,
                                trilha_error *err) {
  const trilha_relay_options *o = &worker->relay->options;
  const trilha_sql_worker_died_params params = {.worker = trilha_text_of(owner),
                                                .backoff_ms = o->backoff_ms,
                                                .backoff_max_ms = o->backoff_max_ms,
                                                .crashes_max = o->attempts_max};
  return trilha_statement_on_outbox(worker->store, trilha_sql_worker_died_into(&params, ret_lanes), err);
}

/* The other suspects are due, and are logged when they are claimed. */
static trilha_status log_if_blamed(void *user, const trilha_sql_suspect_messages_row *row, trilha_error *err) {
  const trilha_relay *relay = user;
  if (row->crashes < TRILHA_CRASHES_BEFORE_BLAME || row->next_at.data == NULL) return TRILHA_OK;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "destination", row->receiver);
  trilha_fields_text(&fields, "message_id", row->id);
  trilha_fields_text(&fields, "type", row->type);
  trilha_fields_i64(&fields, "crashes", row->crashes);
  trilha_fields_text(&fields, "next_at", row->next_at);
  trilha_emit(&relay->options.outbox.diagnostics, TRILHA_ERROR, "relay.crashing",
              "the process keeps dying while it handles this message; fix the handler, or discard the message",
              &fields);
  return TRILHA_OK;
}

static trilha_status take_over(void *user, const char *dead_owner, trilha_error *err) {
  const trilha_relay_worker *worker = user;
  int64_t lanes = 0;
  const trilha_status status = end_leases(worker, dead_owner, &lanes, err);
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
  (void)!trilha_statement_on_outbox(store, trilha_sql_suspect_messages(log_if_blamed, relay), NULL);
  trilha_relay_ring(relay);
}

trilha_deadline trilha_relay_next_takeover(const trilha_relay_worker *worker) {
  return takes_over(worker) ? trilha_owner_file_next_poll(worker->relay->owner_file) : TRILHA_NO_DEADLINE;
}

void trilha_relay_end_takeover(trilha_relay *relay) {
  const bool crashed = atomic_load(&relay->crashed);
  int64_t lanes = 0;
  if (crashed && relay->workers->store != NULL) (void)!end_leases(relay->workers, relay->owner, &lanes, NULL);
  trilha_owner_file_free(relay->owner_file, crashed);
  relay->owner_file = NULL;
}

static trilha_status log_if_paused(void *user, const trilha_sql_suspect_messages_row *row, trilha_error *err) {
  const trilha_relay_round *round = user;
  if (row->paused_until.data == NULL || !trilha_text_equal(row->receiver, round->transport->destination))
    return TRILHA_OK;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "destination", row->receiver);
  trilha_fields_text(&fields, "type", row->type);
  trilha_fields_text(&fields, "next_at", row->paused_until);
  trilha_emit(&round->worker->relay->options.outbox.diagnostics, TRILHA_ERROR, "relay.crash_pause",
              "several messages crash the process, so their destination is paused; fix the handler, then wait or run "
              "`trilha outbox probe --destination NAME`",
              &fields);
  return TRILHA_OK;
}

/* An outage shuts the gate after every probe, which is too often to read all lanes. */
void trilha_relay_log_crash_pause(trilha_relay_round *round) {
  if (!takes_over(round->worker) || round->gate.outage_since_us != 0) return;
  (void)!trilha_statement_on_outbox(round->worker->store, trilha_sql_suspect_messages(log_if_paused, round), NULL);
}
