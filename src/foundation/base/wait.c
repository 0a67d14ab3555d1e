/* base/wait: waiting for a condition variable until a deadline. */
#include "base/wait.h"

enum { NS_PER_S = 1000000000 };

int trilha_cond_init(pthread_cond_t *cond) {
  pthread_condattr_t attributes;
  int failed = pthread_condattr_init(&attributes);
  if (failed != 0) return failed;
  failed = pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
  if (failed == 0) failed = pthread_cond_init(cond, &attributes);
  pthread_condattr_destroy(&attributes);
  return failed;
}

bool trilha_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, trilha_deadline deadline) {
  if (deadline.monotonic_ns == TRILHA_NO_DEADLINE.monotonic_ns) return pthread_cond_wait(cond, mutex) == 0;
  const struct timespec until = {.tv_sec = (time_t)(deadline.monotonic_ns / NS_PER_S),
                                 .tv_nsec = (long)(deadline.monotonic_ns % NS_PER_S)};
  return pthread_cond_timedwait(cond, mutex, &until) == 0;
}
