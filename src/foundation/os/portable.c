/* os/portable: waiting and threads, with what macOS and Windows have too. */
#include <errno.h>
#include <stdlib.h>

#include "os/os.h"

enum {
  NS_PER_S = 1000000000,
  NS_PER_MS = 1000000,
  FIRST_PAUSE_NS = 50000,
  LONGEST_PAUSE_NS = 5 * NS_PER_MS,
  STACK_BYTES = 8 << 20 /* macOS gives 512 KiB */
};

const bool trilha_os_has_epoll = false;

static int64_t now_ns(void) {
  struct timespec now = {0};
  clock_gettime(CLOCK_MONOTONIC, &now);
  return ((int64_t)now.tv_sec * NS_PER_S) + now.tv_nsec;
}

static struct timespec timespec_of(int64_t ns) {
  return (struct timespec){.tv_sec = (time_t)(ns / NS_PER_S), .tv_nsec = (long)(ns % NS_PER_S)};
}

/* Sleeps between two tries, longer each time. False once the time is up. */
static bool pause_until(int64_t until_ns, int64_t *pause_ns) {
  const int64_t left_ns = until_ns - now_ns();
  if (left_ns <= 0) return false;
  const struct timespec pause = timespec_of(left_ns < *pause_ns ? left_ns : *pause_ns);
  nanosleep(&pause, NULL);
  *pause_ns = *pause_ns < LONGEST_PAUSE_NS / 2 ? *pause_ns * 2 : LONGEST_PAUSE_NS;
  return true;
}

/* sem_init() exists on macOS, and always fails. */
void trilha_os_semaphore_init(trilha_os_semaphore *semaphore) {
  pthread_mutex_init(&semaphore->mutex, NULL);
  pthread_cond_init(&semaphore->posted, NULL);
  semaphore->count = 0;
}

void trilha_os_semaphore_post(trilha_os_semaphore *semaphore) {
  pthread_mutex_lock(&semaphore->mutex);
  semaphore->count++;
  pthread_cond_signal(&semaphore->posted);
  pthread_mutex_unlock(&semaphore->mutex);
}

void trilha_os_semaphore_wait(trilha_os_semaphore *semaphore) {
  pthread_mutex_lock(&semaphore->mutex);
  while (semaphore->count == 0) pthread_cond_wait(&semaphore->posted, &semaphore->mutex);
  semaphore->count--;
  pthread_mutex_unlock(&semaphore->mutex);
}

void trilha_os_semaphore_destroy(trilha_os_semaphore *semaphore) {
  pthread_cond_destroy(&semaphore->posted);
  pthread_mutex_destroy(&semaphore->mutex);
}

int trilha_os_cond_init(pthread_cond_t *cond) {
  return pthread_cond_init(cond, NULL);
}

int trilha_os_cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *mutex, int64_t until_ns) {
#ifdef __APPLE__
  const int64_t left_ns = until_ns - now_ns();
  const int64_t day_ns = INT64_C(86400) * NS_PER_S; /* a longer wait ends early, like a spurious wake-up */
  const struct timespec left = timespec_of(left_ns < 1 ? 1 : left_ns < day_ns ? left_ns : day_ns);
  const int failed = pthread_cond_timedwait_relative_np(cond, mutex, &left);
  return failed == ETIMEDOUT && now_ns() < until_ns ? 0 : failed;
#else
  const struct timespec until = timespec_of(until_ns);
  return pthread_cond_clockwait(cond, mutex, CLOCK_MONOTONIC, &until);
#endif
}

int trilha_os_lock_within(pthread_mutex_t *mutex, int seconds) {
  const int64_t until_ns = now_ns() + ((int64_t)seconds * NS_PER_S);
  for (int64_t pause_ns = FIRST_PAUSE_NS; pthread_mutex_trylock(mutex) != 0;)
    if (!pause_until(until_ns, &pause_ns)) return ETIMEDOUT;
  return 0;
}

void trilha_os_counter_wait(const uint32_t *counter, uint32_t seen, int64_t ms) {
  const int64_t until_ns = now_ns() + ((ms < INT32_MAX ? ms : INT32_MAX) * NS_PER_MS);
  int64_t pause_ns = FIRST_PAUSE_NS;
  while (__atomic_load_n(counter, __ATOMIC_SEQ_CST) == seen && pause_until(until_ns, &pause_ns)) continue;
}

void trilha_os_counter_raise(uint32_t *counter) {  // NOLINT(readability-non-const-parameter): the builtin writes
  __atomic_add_fetch(counter, 1, __ATOMIC_SEQ_CST);
}

struct trilha_os_poller {
  struct pollfd *fds;
  size_t count, capacity;
  size_t next; /* where the search for ready ones starts, so that each gets its turn */
};

trilha_os_poller *trilha_os_poller_new(void) {
  return calloc(1, sizeof(trilha_os_poller));
}

bool trilha_os_poller_set(trilha_os_poller *poller, int fd, int events) {
  size_t at = 0;
  while (at < poller->count && poller->fds[at].fd != fd) at++;
  if (events == 0) {
    if (at < poller->count) poller->fds[at] = poller->fds[--poller->count];
    return true;
  }
  if (at == poller->capacity) {
    struct pollfd *more = realloc(poller->fds, (at + TRILHA_OS_READY_BATCH) * sizeof *more);
    if (more == NULL) return false;
    poller->fds = more;
    poller->capacity = at + TRILHA_OS_READY_BATCH;
  }
  poller->fds[at] = (struct pollfd){.fd = fd, .events = (short)events};
  if (at == poller->count) poller->count++;
  return true;
}

int trilha_os_poller_wait(trilha_os_poller *poller, struct pollfd ready[TRILHA_OS_READY_BATCH], int ms) {
  if (poll(poller->fds, (nfds_t)poller->count, ms) < 0) return -1;
  int count = 0;
  for (size_t i = 0; i < poller->count && count < TRILHA_OS_READY_BATCH; i++) {
    const struct pollfd *one = &poller->fds[poller->next++ % poller->count];
    if (one->revents != 0) ready[count++] = *one;
  }
  return count;
}

void trilha_os_poller_free(trilha_os_poller *take_poller) {
  if (take_poller != NULL) free(take_poller->fds);
  free(take_poller);
}

int trilha_os_thread_start(pthread_t *ret_thread, void *(*run)(void *), void *user) {
  pthread_attr_t attributes;
  int failed = pthread_attr_init(&attributes);
  if (failed != 0) return failed;
  failed = pthread_attr_setstacksize(&attributes, STACK_BYTES);
  if (failed == 0) failed = pthread_create(ret_thread, &attributes, run, user);
  pthread_attr_destroy(&attributes);
  return failed;
}
