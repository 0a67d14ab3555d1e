/* relay/unhandled: a message whose type has no handler in this process, as during a rolling deployment.
 *
 * The worker offers it to the others: its lane is soon due again, but for a second this worker claims no lane that
 * failed within the last second. A process that has the handler therefore gets it first. If none does, the lane pauses
 * until the next offer. Offers begin at fixed ages of the message, so all workers agree on them without a counter. */
#include "relay/relay_internal.h"
#include "relay/sending.h"

enum {
  OFFER_PAUSE_MS = 50,
  YIELD_MS = 1000,
  SECOND_OFFER_MS = TRILHA_RELAY_DEFER_MS_MAX / 8, /* the earliest; the latest is twice that */
  SPREAD_MS = SECOND_OFFER_MS * 618 / 1000         /* the golden ratio spreads consecutive ids evenly */
};

void trilha_sending_set_unhandled(trilha_sending *sending) {
  trilha_sending_defer(sending, 0);
  sending->unhandled = true;
}

/* The message's age at its first offer after `age_ms`. The ages double until they are 30 s apart. They differ between
 * aggregates, because a busy process can take only a few of the messages that are offered at the same time. */
static int64_t next_offer_ms(int64_t aggregate_id, int64_t age_ms) {
  int64_t offer_ms =
      SECOND_OFFER_MS + (int64_t)((uint64_t)aggregate_id % SECOND_OFFER_MS) * SPREAD_MS % SECOND_OFFER_MS;
  while (offer_ms <= age_ms && offer_ms < TRILHA_RELAY_DEFER_MS_MAX) offer_ms *= 2;
  if (offer_ms > age_ms) return offer_ms;
  return age_ms + TRILHA_RELAY_DEFER_MS_MAX - (age_ms - offer_ms) % TRILHA_RELAY_DEFER_MS_MAX;
}

int64_t trilha_relay_unhandled_pause_ms(int64_t aggregate_id, int64_t age_ms, int64_t gap_ms, int64_t held_ms) {
  /* While workers pass the message on, the pause grows. So an offer ends however many lack the handler. */
  if (gap_ms < YIELD_MS / 2) return OFFER_PAUSE_MS + (gap_ms > 0 ? gap_ms + gap_ms / 2 : 0);
  /* An offer that began in the second before the claim is this worker's to make. */
  const int64_t pause_ms = next_offer_ms(aggregate_id, age_ms - YIELD_MS) - age_ms - held_ms;
  if (pause_ms < OFFER_PAUSE_MS) return OFFER_PAUSE_MS;
  return pause_ms < TRILHA_RELAY_DEFER_MS_MAX ? pause_ms : TRILHA_RELAY_DEFER_MS_MAX;
}

void trilha_relay_defer_unhandled(trilha_sending *lane) {
  trilha_relay_round *round = lane->round;
  const trilha_lane_lease *lease = lane->lease;
  round->unhandled_ns = trilha_clock_monotonic_ns();
  round->unhandled_us = lease->until_us - (lane->lease_end.monotonic_ns - round->unhandled_ns) / 1000;
  const bool again = lane->at == 0 && lease->failed_us != 0 && trilha_text_equal(lease->error_code, lane->outcome.code);
  const int64_t held_ms = (round->unhandled_ns - lane->group->begun_ns) / 1000000;
  const int64_t claimed_us = round->unhandled_us - held_ms * 1000;
  const int64_t age_ms = (claimed_us - lane->messages[lane->at].created_at_us) / 1000;
  const int64_t gap_ms = again ? (claimed_us - lease->failed_us) / 1000 : 0;
  lane->outcome.delay_ms = trilha_relay_unhandled_pause_ms(lease->aggregate_id, age_ms, gap_ms, held_ms);
}

int64_t trilha_relay_failed_before_us(const trilha_relay_round *round) {
  const int64_t of_single_run_us = atomic_load(&round->worker->relay->first_lease_us);
  if (of_single_run_us != 0 || round->unhandled_ns == 0) return of_single_run_us;
  const int64_t left_us = YIELD_MS * INT64_C(1000) - (trilha_clock_monotonic_ns() - round->unhandled_ns) / 1000;
  return left_us > 0 ? round->unhandled_us - left_us : 0;
}
