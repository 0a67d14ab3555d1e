/* relay/crashes: counts crashes, and logs the rests and pauses that they cause (docs/adr/0106).
 *
 * A crash is noticed when a lease expires, or when its owner is proved dead (takeover.c). Both end in one statement,
 * so the consequences are the same. */
#include "base/error.h"
#include "relay/relay_internal.h"
#include "store/operator.h"

/* The leases may be of any destination, so the outbox's backoff applies, and a message rests up to the highest limit.
 */
trilha_status trilha_relay_end_leases_of(const trilha_relay_worker *worker, const char *dead_owner, int64_t *ret_lanes,
                                         trilha_error *err) {
  const trilha_relay_options *o = &worker->relay->options;
  const trilha_sql_count_crashes_params params = {.dead_worker = trilha_text_of(dead_owner),
                                                  .backoff_ms = o->backoff_ms,
                                                  .backoff_max_ms = o->backoff_max_ms,
                                                  .crashes_max = trilha_relay_longest_of(worker->relay).crashes_max};
  return trilha_statement_on_outbox(worker->store, trilha_sql_count_crashes_into(&params, ret_lanes), err);
}

void trilha_relay_note_crashes(trilha_relay_round *round) {
  if (round->worker->is_starting) trilha_suspects_note_crash();
  trilha_relay_look_for_suspect(round);
}

trilha_status trilha_relay_end_expired_leases(trilha_relay_round *round, trilha_error *err) {
  const trilha_relay_rules *rules = round->rules;
  const trilha_sql_count_crashes_params params = {.destination = round->transport->destination,
                                                  .backoff_ms = rules->policy.backoff_ms,
                                                  .backoff_max_ms = rules->policy.backoff_max_ms,
                                                  .crashes_max = rules->crashes_max};
  int64_t lanes = 0;
  round->gate.any_expired = false;
  const trilha_status status =
      trilha_statement_on_outbox(round->worker->store, trilha_sql_count_crashes_into(&params, &lanes), err);
  if (status != TRILHA_OK) return status;
  if (lanes > 0) trilha_relay_log_resting(round->worker);
  if (lanes > 0) trilha_relay_note_crashes(round);
  trilha_relay_rescan(round);
  trilha_claim_schedule_wake_throttled(&round->schedule, trilha_clock_monotonic_ns());
  return TRILHA_OK;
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
  TRILHA_BUFFER_SCOPED line = {0};
  trilha_buffer_add_format(&line,
                           "the process keeps dying while it handles this message, so the message waits; fix the "
                           "handler and run `trilha retry %.*s`, or discard the message",
                           (int)row->id.size, row->id.data);
  trilha_emit(&relay->options.outbox.diagnostics, TRILHA_ERROR, "relay.crashing", trilha_buffer_text(&line).data,
              &fields);
  return TRILHA_OK;
}

void trilha_relay_log_resting(const trilha_relay_worker *worker) {
  (void)!trilha_statement_on_outbox(worker->store, trilha_sql_suspect_messages(log_if_blamed, worker->relay), NULL);
}

static trilha_status log_if_paused(void *user, const trilha_sql_suspect_messages_row *row, trilha_error *err) {
  const trilha_relay_round *round = user;
  if (row->paused_until.data == NULL || !trilha_text_equal(row->receiver, round->transport->destination))
    return TRILHA_OK;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "destination", row->receiver);
  trilha_fields_text(&fields, "type", row->type);
  trilha_fields_text(&fields, "next_at", row->paused_until);
  TRILHA_BUFFER_SCOPED line = {0};
  trilha_buffer_add_format(&line,
                           "several messages crash the process, so their destination is paused; fix the handler, then "
                           "wait or run `trilha outbox probe --destination %.*s`",
                           (int)row->receiver.size, row->receiver.data);
  trilha_emit(&round->worker->relay->options.outbox.diagnostics, TRILHA_ERROR, "relay.crash_pause",
              trilha_buffer_text(&line).data, &fields);
  return TRILHA_OK;
}

/* An outage shuts the gate after every probe, which is too often to read all lanes. */
void trilha_relay_log_crash_pause(trilha_relay_round *round) {
  if (round->worker != round->worker->relay->workers || round->gate.outage_since_us != 0) return;
  (void)!trilha_statement_on_outbox(round->worker->store, trilha_sql_suspect_messages(log_if_paused, round), NULL);
}
