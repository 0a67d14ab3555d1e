/* relay/failed_heads: an application that starts may bring the fix for its failed messages, so its relay ends their
 * backoff once. A configured backoff is a promise about the pace of attempts, and stays. So does any backoff for a
 * single run, which a scheduler repeats. */
#include "relay/relay_internal.h"
#include "store/operator.h"

void trilha_relay_wake_failed_heads(trilha_relay_worker *worker) {
  trilha_relay *relay = worker->relay;
  if (worker != relay->workers || relay->has_woken_failed) return;
  relay->has_woken_failed = true;
  if (!relay->hosted || relay->options.once) return;
  for (size_t i = 0; i < relay->options.transport_count; i++) {
    if (relay->rules[i].keeps_backoff) continue;
    const trilha_sql_wake_failed_heads_params params = {.destination = relay->transports[i].destination,
                                                        .lanes = TRILHA_BUDGET_BURST_MAX};
    /* After an error, the heads keep their backoff. */
    if (trilha_statement_on_outbox(worker->store, trilha_sql_wake_failed_heads(&params), NULL) != TRILHA_OK) return;
  }
}
