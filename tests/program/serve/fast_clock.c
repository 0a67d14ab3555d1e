/* Preloaded: the monotonic clock runs SPEED times as fast, so that a test need not wait for a long limit. */
#include <pthread.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { SPEED = 5, NS_PER_S = 1000000000 };

static struct timespec scaled(struct timespec t, int64_t times, int64_t by) {
  const int64_t ns = ((int64_t)t.tv_sec * NS_PER_S + t.tv_nsec) * times / by;
  return (struct timespec){.tv_sec = ns / NS_PER_S, .tv_nsec = ns % NS_PER_S};
}

__attribute__((visibility("default"))) int clock_gettime(clockid_t clock_id, struct timespec *tp) {
  const int failed = (int)syscall(SYS_clock_gettime, clock_id, tp);
  if (failed == 0 && clock_id == CLOCK_MONOTONIC) *tp = scaled(*tp, SPEED, 1);
  return failed;
}

/* All of the program's condition variables use the monotonic clock. */
__attribute__((visibility("default"))) int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                                                                  const struct timespec *abstime) {
  const struct timespec real = scaled(*abstime, 1, SPEED);
  return pthread_cond_clockwait(cond, mutex, CLOCK_MONOTONIC, &real);
}
