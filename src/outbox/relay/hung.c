/* relay/hung: stores the calls that have passed their time limit in the worker's row. Their leases are renewed, so
 * other processes could not otherwise tell them from calls that have just begun. */
#include "json/json.h"
#include "relay/relay_internal.h"
#include "store/operator.h"

/* A JSON object by destination; nothing if no call hangs. */
static void write_hung_calls(const trilha_relay *relay, trilha_buffer *out) {
  for (size_t i = 0; i < relay->options.transport_count; i++) {
    const trilha_relay_overdue overdue = trilha_relay_overdue_of(&relay->transports[i]);
    if (overdue.calls == 0) continue;
    const int64_t seconds = (trilha_clock_monotonic_ns() - overdue.since_ns) / 1000000000;
    trilha_buffer_add_char(out, out->size == 0 ? '{' : ',');
    trilha_json_write_string(out, relay->transports[i].destination);
    trilha_buffer_add_format(out, ":{\"calls\":%lld,\"seconds\":%lld,\"message_id\":", (long long)overdue.calls,
                             (long long)seconds);
    trilha_json_write_string(out, trilha_text_of(overdue.message_id));
    trilha_buffer_add_char(out, '}');
  }
  if (out->size > 0) trilha_buffer_add_char(out, '}');
}

void trilha_relay_store_hung_calls(trilha_relay *relay, trilha_outbox_store *store) {
  TRILHA_BUFFER_SCOPED calls = {0};
  write_hung_calls(relay, &calls);
  const bool any = calls.size > 0;
  if (calls.failed != TRILHA_OK || (!any && !relay->has_stored_hung)) return;
  const trilha_sql_worker_set_hung_params params = {.worker = trilha_text_of(relay->owner),
                                                    .calls = any ? trilha_buffer_text(&calls) : (trilha_text){0}};
  /* After an error, the next heartbeat tries again. */
  const trilha_status status = trilha_statement_on_outbox(store, trilha_sql_worker_set_hung(&params), NULL);
  relay->has_stored_hung = any || status != TRILHA_OK;
}
