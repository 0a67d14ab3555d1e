/* relay/window: how many lanes a worker has in flight for one destination. What is told stands. Of a relay that is told
 * nothing the number grows while a backlog lasts and its lanes are settled at once, since a claim and a settlement cost
 * nearly the same for one lane and for a hundred; a tenant's part grows with it. It is small again as soon as somebody
 * waits: a lane whose message was enqueued just now would wait for the whole of a large batch, and lanes that wait for
 * a slow destination would be any other worker's. */
#include "relay/relay_internal.h"

void trilha_relay_window_init(trilha_relay_round *round) {
  const trilha_relay *relay = round->worker->relay;
  round->window = relay->lanes_grow ? TRILHA_RELAY_LANES_FIRST : relay->options.lanes;
}

unsigned trilha_relay_quota(const trilha_relay_round *round) {
  const trilha_relay *relay = round->worker->relay;
  if (!relay->quota_grows || round->window < TRILHA_RELAY_LANES_FIRST) return relay->options.tenant_quota;
  return (unsigned)(round->window * TRILHA_RELAY_TENANT_LANES / TRILHA_RELAY_LANES_FIRST);
}

unsigned trilha_relay_quota_to_tell(trilha_relay *relay) {
  unsigned told = atomic_exchange(&relay->tenant_lanes, 0);
  return told > 0 ? told : relay->options.tenant_quota;
}

void trilha_relay_window_judge(trilha_relay_round *round, const trilha_relay_group *group) {
  if (!round->worker->relay->lanes_grow || group->window != round->window) return;
  const int64_t quick_ms = (int64_t)TRILHA_RELAY_QUICK_MS * (round->wide ? TRILHA_RELAY_WIDE_PATIENCE : 1);
  bool quick = trilha_clock_monotonic_ns() - group->begun_ns <= quick_ms * INT64_C(1000000);
  if (group->fresh) {
    round->window = TRILHA_RELAY_LANES_FIRST;
    round->small_until = trilha_deadline_in_ms(TRILHA_RELAY_FRESH_MS);
  } else if (!quick || group->bytes > TRILHA_RELAY_BATCH_BYTES_AIM) {
    round->window = round->window / 2 > TRILHA_RELAY_LANES_FIRST ? round->window / 2 : TRILHA_RELAY_LANES_FIRST;
  } else if (2 * group->count >= round->window && trilha_deadline_passed(round->small_until)) {
    size_t more = 2 * round->window; /* else there was no more to take: one tenant alone gives half */
    round->window = more < round->worker->relay->options.lanes ? more : round->worker->relay->options.lanes;
  }
}
