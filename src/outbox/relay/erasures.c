/* relay/erasures: a failover or a restore can bring back erased payloads, so a worker applies the erasure ledger first.
 *
 * A pooler can hide a failover, but each lease names the server that granted it. So the database's identity is read at
 * the start, and with the first lease after an error or from another server. A leased message cannot be erased, so the
 * worker gives its lanes back before it applies the ledger. */
#include <stdio.h>

#include "base/error.h"
#include "relay/relay_internal.h"
#include "store/restore.h"

void trilha_relay_set_ledger(trilha_relay *relay, const trilha_relay_ledger *ledger, trilha_relay_eraser apply) {
  relay->ledger = *ledger;
  relay->apply_ledger = apply;
}

static trilha_status read_state(const trilha_relay_worker *w, trilha_restore_state *state, trilha_error *err) {
  return w->store->op->restore->state((trilha_restore_target){.outbox = w->store}, state, err);
}

bool trilha_relay_trusts_lease(trilha_relay_worker *worker, const trilha_lane_lease *lease) {
  trilha_relay_erasures *e = &worker->erasures;
  if (worker->relay->apply_ledger == NULL || (e->knows_server && e->server_us == lease->server_us)) return !e->due;
  trilha_restore_state state = {0};
  e->due |= read_state(worker, &state, NULL) != TRILHA_OK || trilha_restore_is_unattended(&state, e->identity);
  e->knows_server = true;
  e->server_us = lease->server_us;
  return !e->due;
}

trilha_status trilha_relay_apply_erasures(trilha_relay_worker *worker, trilha_error *err) {
  const trilha_relay *relay = worker->relay;
  trilha_relay_erasures *e = &worker->erasures;
  trilha_restore_state state = {0};
  trilha_error own = {0};
  trilha_status status = read_state(worker, &state, &own);
  /* The claim reports a missing right, and names the worker's duty. */
  if (status != TRILHA_OK && status != TRILHA_DENIED) return trilha_error_copy(err, &own);
  if (status == TRILHA_OK && trilha_restore_is_unattended(&state, e->identity)) {
    status = relay->apply_ledger(&relay->ledger, &relay->options.outbox, err);
    if (status != TRILHA_OK) return status;
    (void)snprintf(e->identity, sizeof e->identity, "%s", state.current_identity);
  }
  e->due = false;
  return TRILHA_OK;
}
