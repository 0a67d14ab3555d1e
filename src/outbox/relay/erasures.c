/* relay/erasures: what a worker does about a failover, a restore or a copy before it sends (store/history.h).
 *
 * A pooler can hide a failover, but each lease names the server that granted it. So the database's history is read at
 * the start, with the first lease after an error, and when a lease or a heartbeat comes from another server. In a copy
 * it is read with every claim, after the messages, since an operator may end the hold at any time. A leased message
 * cannot be erased, so the worker gives its lanes back before it applies the ledger. */
#include "base/error.h"
#include "relay/relay_internal.h"
#include "store/operator.h"

void trilha_relay_set_ledger(trilha_relay *relay, const trilha_relay_ledger *ledger, bool is_named,
                             trilha_relay_eraser apply) {
  relay->ledger = *ledger;
  relay->names_ledger = is_named;
  relay->apply_ledger = apply;
}

static trilha_status read_history(trilha_relay_worker *w, trilha_outbox_history *history, trilha_error *err) {
  trilha_relay_erasures *e = &w->erasures;
  const trilha_status status = trilha_outbox_history_read(w->store, false, history, err);
  if (status != TRILHA_OK) return status;
  /* A disk snapshot keeps the identity, so only the ledger can show that the server started from one. */
  e->compared &= e->server_us == history->server_us;
  e->server_us = history->server_us;
  e->knows_server = true;
  trilha_relay_note_epoch(w->relay, history->epoch);
  e->in_copy = history->inherited_until_us != 0;
  return TRILHA_OK;
}

/* During a restore nothing is sent, and `restore finish` needs the ledger. */
static bool must_compare(const trilha_relay_worker *w, const trilha_outbox_history *history) {
  if (history->restoring) return false;
  if (trilha_history_awaits_ledger(history)) return true;
  if (history->unchecked && w->relay->apply_ledger != NULL && strcmp(history->epoch, w->erasures.epoch) != 0)
    return true;
  return w->relay->names_ledger && !w->erasures.compared;
}

bool trilha_relay_trusts_group(trilha_relay_worker *worker, trilha_relay_group *group) {
  trilha_relay_erasures *e = &worker->erasures;
  if (e->knows_server && e->server_us == group->leases->server_us && !e->in_copy)
    return !e->due && !trilha_relay_is_stale(worker->relay);
  trilha_outbox_history history;
  e->due |=
      read_history(worker, &history, NULL) != TRILHA_OK || history.unrecorded_move || must_compare(worker, &history);
  group->inherited_until_us = history.inherited_until_us;
  return !e->due && !trilha_relay_is_stale(worker->relay);
}

static trilha_status compare(trilha_relay_worker *worker, const trilha_outbox_history *history, trilha_error *err) {
  trilha_relay *relay = worker->relay;
  bool has_ledger = true;
  if (relay->apply_ledger == NULL)
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "ERASURE_NOT_APPLIED",
                            "the database has changed and may have lost an erasure, and this relay has no erasure "
                            "ledger: run `trilha subject reapply` with the keyring and the ledger");
  const trilha_status status =
      relay->apply_ledger(&relay->ledger, &relay->options.outbox, !atomic_load(&relay->has_compared), &has_ledger, err);
  if (atomic_exchange(&relay->misses_ledger, !has_ledger) == has_ledger) trilha_relay_register_again(relay);
  if (status != TRILHA_OK) return status;
  atomic_store(&relay->has_compared, true);
  worker->erasures.compared = true;
  memcpy(worker->erasures.epoch, history->epoch, sizeof history->epoch);
  return TRILHA_OK;
}

/* An empty outbox got no payload back, so its later messages need not wait either. */
static trilha_status note_empty(trilha_relay_worker *worker, trilha_outbox_history *history, trilha_error *err) {
  const trilha_sql_history_ledger_checked_params params = {.epoch = trilha_text_of(history->epoch)};
  history->unchecked = false;
  return trilha_statement_on_outbox(worker->store, trilha_sql_history_ledger_checked(&params), err);
}

trilha_status trilha_relay_apply_erasures(trilha_relay_worker *worker, bool has_lanes, trilha_error *err) {
  trilha_outbox_history history;
  trilha_status status = read_history(worker, &history, err);
  const trilha_sql_history_record_move_params move = {.addresses = trilha_outbox_addresses(worker->store)};
  if (status == TRILHA_OK && history.unrecorded_move)
    status = trilha_statement_on_outbox(worker->store, trilha_sql_history_record_move(&move), err);
  if (status == TRILHA_OK && history.unchecked && !history.has_messages) status = note_empty(worker, &history, err);
  const bool compares = status == TRILHA_OK && must_compare(worker, &history);
  worker->erasures.awaits_lanes = compares && has_lanes;
  if (compares && !has_lanes) status = compare(worker, &history, err);
  if (status == TRILHA_OK) worker->erasures.due = worker->erasures.awaits_lanes;
  return status;
}
