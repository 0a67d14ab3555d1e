/* base/wait: waiting for a condition variable until a deadline. */
#include "base/wait.h"

#include "os/os.h"

int trilha_cond_init(pthread_cond_t *cond) {
  return trilha_os_cond_init(cond);
}

bool trilha_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, trilha_deadline deadline) {
  if (deadline.monotonic_ns == TRILHA_NO_DEADLINE.monotonic_ns) return pthread_cond_wait(cond, mutex) == 0;
  return trilha_os_cond_wait_until(cond, mutex, deadline.monotonic_ns) == 0;
}
