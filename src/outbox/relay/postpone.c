/* relay/postpone: describes the handlers' queue to policy/batching. */
#include "relay/relay_internal.h"

/* A window that grows makes its batches large by itself, and would take a postponement for slowness. */
bool trilha_relay_may_postpone(const trilha_relay_round *round) {
  return round->in_process && !round->worker->relay->lanes_grow;
}

trilha_postponed trilha_relay_postponed(const trilha_relay_round *round) {
  if (!trilha_relay_may_postpone(round) || round->calls == NULL) return TRILHA_POSTPONE_NOTHING;
  const trilha_account *tenant = (round->finished.count > 0 ? round->finished.head : round->calls)->ticket.account;
  trilha_handler_queue queue = {.share = trilha_relay_quota(round),
                                .is_urgent = trilha_relay_window_room(round) == 0 || trilha_relay_is_limited(round) ||
                                             round->gate.failing || round->gate.any_throttled ||
                                             !trilha_relay_takes_more(round->worker->relay)};
  for (const trilha_sending *lane = round->finished.head; lane != NULL; lane = lane->next)
    queue.is_urgent |= lane->outcome.kind != TRILHA_LANE_DRAINED || lane->ticket.account != tenant;
  for (const trilha_sending *lane = round->calls; lane != NULL; lane = lane->older_call) {
    if (lane->ticket.account != tenant) continue;
    queue.unfinished++;
    queue.queued += atomic_load(&lane->queued);
  }
  return trilha_batching_decide(&round->batching, queue, trilha_clock_monotonic_ns());
}
