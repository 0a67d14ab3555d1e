/* relay/unhandled: a message whose type has no handler in this process, as during a rolling deployment.
 *
 * Its lane is soon due again, but for a second this worker claims no lane that failed within the last second. A process
 * that has the handler therefore gets it first. The pause follows from the lane's last failure, so it grows in the
 * same way however many processes try, and needs no counter. */
#include "relay/relay_internal.h"
#include "relay/sending.h"

enum { FIRST_PAUSE_MS = 50, YIELD_MS = 1000 };

void trilha_sending_set_unhandled(trilha_sending *sending) {
  trilha_sending_defer(sending, 0);
  sending->unhandled = true;
}

int64_t trilha_relay_unhandled_pause_ms(int64_t gap_ms) {
  const int64_t pause_ms = FIRST_PAUSE_MS + (gap_ms > 0 ? gap_ms + gap_ms / 2 : 0);
  return pause_ms < TRILHA_RELAY_DEFER_MS_MAX ? pause_ms : TRILHA_RELAY_DEFER_MS_MAX;
}

void trilha_relay_defer_unhandled(trilha_sending *lane) {
  trilha_relay_round *round = lane->round;
  const trilha_lane_lease *lease = lane->lease;
  round->unhandled_ns = trilha_clock_monotonic_ns();
  round->unhandled_us = lease->until_us - (lane->lease_end.monotonic_ns - round->unhandled_ns) / 1000;
  const bool again = lane->at == 0 && lease->failed_us != 0 && trilha_text_equal(lease->error_code, lane->outcome.code);
  lane->outcome.delay_ms = trilha_relay_unhandled_pause_ms(again ? (round->unhandled_us - lease->failed_us) / 1000 : 0);
}

int64_t trilha_relay_failed_before_us(const trilha_relay_round *round) {
  const int64_t of_single_run_us = atomic_load(&round->worker->relay->first_lease_us);
  if (of_single_run_us != 0 || round->unhandled_ns == 0) return of_single_run_us;
  const int64_t left_us = YIELD_MS * INT64_C(1000) - (trilha_clock_monotonic_ns() - round->unhandled_ns) / 1000;
  return left_us > 0 ? round->unhandled_us - left_us : 0;
}
