/* A delay and a counter in a shared file. The benchmark sets the delay and reads the counter while programs run. */
#ifndef TRILHA_BENCH_HOSTED_GAUGE_H
#define TRILHA_BENCH_HOSTED_GAUGE_H

#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

typedef struct gauge {
  _Atomic int64_t delay_us, count;
} gauge;

/* Ends the process if the file cannot be mapped. */
static inline gauge *gauge_map(const char *path) {
  const int fd = open(path, O_RDWR | O_CLOEXEC);
  void *mapped = fd < 0 ? MAP_FAILED : mmap(NULL, sizeof(gauge), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (mapped == MAP_FAILED) {
    perror(path);
    _exit(1);
  }
  close(fd);
  return mapped;
}

#endif
