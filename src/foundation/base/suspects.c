/* base/suspects: see suspects.h. It takes no lock, so fork() cannot leave one held. */
#include "base/suspects.h"

#include <stdatomic.h>

#include "base/clock.h"

static const int64_t WEIGHTS[] = {[TRILHA_SUSPECTED] = 1, [TRILHA_ISOLATED] = INT64_C(1) << 32};

static struct {
  _Atomic int64_t running;    /* the sum of their weights */
  _Atomic int64_t overdue_ns; /* from then on, they are taken to hang */
} process;

trilha_suspicion trilha_suspicion_after(int64_t crashes) {
  if (crashes <= 0) return TRILHA_UNSUSPECTED;
  return crashes < TRILHA_CRASHES_BEFORE_ISOLATION ? TRILHA_SUSPECTED : TRILHA_ISOLATED;
}

bool trilha_suspect_admit(trilha_suspicion suspicion) {
  if (suspicion == TRILHA_UNSUSPECTED) return true;
  int64_t running = process.running;
  do {
    const bool fits = suspicion == TRILHA_ISOLATED ? running == 0 : running < WEIGHTS[TRILHA_ISOLATED];
    if (!fits && trilha_clock_monotonic_ns() < process.overdue_ns) return false;
    process.overdue_ns = trilha_deadline_in_ms(TRILHA_SUSPECT_WAIT_MS_MAX).monotonic_ns;
  } while (!atomic_compare_exchange_strong(&process.running, &running, running + WEIGHTS[suspicion]));
  return true;
}

void trilha_suspect_release(trilha_suspicion suspicion) {
  if (suspicion != TRILHA_UNSUSPECTED) process.running -= WEIGHTS[suspicion];
}
