/* relay/prefetch: lanes that are claimed ahead for quick handlers, so that those work while the worker waits for the
 * database (docs/adr/0027-how-many-lanes.md).
 *
 * A window beyond TRILHA_RELAY_LANES_MAX gives no more calls at once. Its lanes queue here, ready to be sent, and the
 * thread that ends one call begins the next. If the queue stalls, the worker gives its lanes back without an attempt.
 *
 * The worker's lock guards round->prefetch. A queued lane counts among the round's `calls`. */
#include "relay/relay_internal.h"

enum { CALLS_AT_ONCE = TRILHA_RELAY_LANES_MAX / 2 }; /* one tenant's share, because all may be of one tenant */

/* Locked. When the queue's lanes are to be given back. */
static trilha_deadline expiry_of(const trilha_relay_prefetch *p) {
  if (p->queue.count == 0) return TRILHA_NO_DEADLINE;
  if (p->held || trilha_suspects_hold_others()) return trilha_deadline_in_ms(0);
  return (trilha_deadline){p->queue.head->begun_ns + TRILHA_RELAY_PREFETCH_MS * INT64_C(1000000)};
}

void trilha_relay_prefetch_begin(trilha_sending *lane) {
  trilha_relay_round *round = lane->round;
  trilha_relay_prefetch *p = &round->prefetch;
  const bool prefetching = lane->group->window > TRILHA_RELAY_LANES_MAX || round->window > TRILHA_RELAY_LANES_MAX;
  pthread_mutex_lock(&round->worker->lock);
  const bool queues =
      prefetching ? p->running >= CALLS_AT_ONCE || p->queue.count > 0 || p->held : p->running >= TRILHA_RELAY_LANES_MAX;
  if (queues) trilha_relay_put(&p->queue, lane);
  lane->running = !queues;
  p->running += !queues;
  pthread_mutex_unlock(&round->worker->lock);
  if (!queues) round->transport->begin(round->transport->user, &lane->envelope, lane);
}

trilha_sending *trilha_relay_prefetch_next(trilha_sending *ended, const trilha_send_result *result) {
  trilha_relay_prefetch *p = &ended->round->prefetch;
  if (!ended->running) return NULL;
  ended->running = false;
  p->running--;
  p->held |= result->held || result->retry_after_ms > 0 || ended->unreachable;
  if (p->queue.count == 0 || p->running >= CALLS_AT_ONCE) return NULL;
  if (trilha_deadline_passed(expiry_of(p)) || trilha_relay_stops(ended->round->worker->relay)) return NULL;
  trilha_sending *next = trilha_relay_take(&p->queue);
  next->begun_ns = trilha_clock_monotonic_ns();
  next->running = true;
  p->running++;
  return next;
}

void trilha_relay_prefetch_note_collected(trilha_relay_round *round) {
  if (round->prefetch.queue.count == 0) round->prefetch.held = false;
}

trilha_deadline trilha_relay_prefetch_expiry(const trilha_relay_round *round) {
  if (!round->in_process) return TRILHA_NO_DEADLINE;
  pthread_mutex_lock(&round->worker->lock);
  const trilha_deadline expiry = expiry_of(&round->prefetch);
  pthread_mutex_unlock(&round->worker->lock);
  return expiry;
}

trilha_relay_queue trilha_relay_prefetch_take_all(trilha_relay_round *round) {
  pthread_mutex_lock(&round->worker->lock);
  const trilha_relay_queue all = round->prefetch.queue;
  round->prefetch.queue = (trilha_relay_queue){0};
  pthread_mutex_unlock(&round->worker->lock);
  return all;
}
