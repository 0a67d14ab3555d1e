/* Preloaded into a scratch PostgreSQL: a WAL flush takes the time in the gauge $HOME/flushes, and nothing is synced. */
#include <limits.h>
#include <time.h>

#include "gauge.h"

static gauge *flushes;

__attribute__((constructor)) static void map_flushes(void) {
  char path[PATH_MAX];
  const char *home = getenv("HOME");
  snprintf(path, sizeof path, "%s/flushes", home == NULL ? "." : home);
  flushes = gauge_map(path);
}

__attribute__((visibility("default"))) int fsync(int fd) {
  (void)fd;
  return 0;
}

__attribute__((visibility("default"))) int fdatasync(int fildes) {
  const int64_t us = flushes->delay_us;
  struct timespec left = {.tv_sec = us / 1000000, .tv_nsec = us % 1000000 * 1000};
  (void)fildes;
  flushes->count++;
  while (us > 0 && nanosleep(&left, &left) != 0) {
  }
  return 0;
}
