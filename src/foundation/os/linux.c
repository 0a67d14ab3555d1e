/* os/linux: waiting and descriptors, with eventfd, epoll, futexes and signalfd. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/futex.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "os/os.h"

enum { NS_PER_S = 1000000000, NS_PER_MS = 1000000 };

const bool trilha_os_has_epoll = true;

trilha_os_waker trilha_os_waker_open(void) {
  const int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  return (trilha_os_waker){fd, fd};
}

void trilha_os_wake(const trilha_os_waker *waker) {
  (void)eventfd_write(waker->write_fd, 1); /* fails only when the counter is full, and so readable */
}

void trilha_os_waker_clear(const trilha_os_waker *waker) {
  eventfd_t count = 0;
  (void)eventfd_read(waker->fd, &count);
}

void trilha_os_waker_close(trilha_os_waker *waker) {
  if (waker->fd >= 0) close(waker->fd);
  *waker = TRILHA_OS_NO_WAKER;
}

void trilha_os_semaphore_init(trilha_os_semaphore *semaphore) {
  sem_init(&semaphore->native, 0, 0);
}

void trilha_os_semaphore_post(trilha_os_semaphore *semaphore) {
  sem_post(&semaphore->native);
}

void trilha_os_semaphore_wait(trilha_os_semaphore *semaphore) {
  while (sem_wait(&semaphore->native) != 0) continue; /* a signal handler ran */
}

void trilha_os_semaphore_destroy(trilha_os_semaphore *semaphore) {
  sem_destroy(&semaphore->native);
}

int trilha_os_cond_init(pthread_cond_t *cond) {
  pthread_condattr_t attributes;
  int failed = pthread_condattr_init(&attributes);
  if (failed != 0) return failed;
  failed = pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
  if (failed == 0) failed = pthread_cond_init(cond, &attributes);
  pthread_condattr_destroy(&attributes);
  return failed;
}

int trilha_os_cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *mutex, int64_t until_ns) {
  const struct timespec until = {.tv_sec = (time_t)(until_ns / NS_PER_S), .tv_nsec = (long)(until_ns % NS_PER_S)};
  return pthread_cond_timedwait(cond, mutex, &until);
}

int trilha_os_lock_within(pthread_mutex_t *mutex, int seconds) {
  struct timespec until = {0};
  clock_gettime(CLOCK_REALTIME, &until);
  until.tv_sec += seconds;
  return pthread_mutex_timedlock(mutex, &until);
}

void trilha_os_counter_wait(const uint32_t *counter, uint32_t seen, int64_t ms) {
  const struct timespec most = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000 * NS_PER_MS)};
  syscall(SYS_futex, counter, FUTEX_WAIT, seen, &most, NULL, 0);
}

void trilha_os_counter_raise(uint32_t *counter) {
  __atomic_add_fetch(counter, 1, __ATOMIC_SEQ_CST);
  syscall(SYS_futex, counter, FUTEX_WAKE, INT_MAX, NULL, NULL, 0);
}

int trilha_os_wait_readable(int fd, int ms) {
  return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, ms);
}

/* epoll's events have the values of poll()'s. */
struct trilha_os_poller {
  int fd;
};

trilha_os_poller *trilha_os_poller_new(void) {
  trilha_os_poller *poller = malloc(sizeof *poller);
  if (poller == NULL) return NULL;
  poller->fd = epoll_create1(EPOLL_CLOEXEC);
  if (poller->fd >= 0) return poller;
  free(poller);
  return NULL;
}

bool trilha_os_poller_set(trilha_os_poller *poller, int fd, int events) {
  struct epoll_event wanted = {.events = (uint32_t)events, .data.fd = fd};
  if (events == 0) return epoll_ctl(poller->fd, EPOLL_CTL_DEL, fd, NULL) == 0 || errno == ENOENT || errno == EBADF;
  return epoll_ctl(poller->fd, EPOLL_CTL_ADD, fd, &wanted) == 0 ||
         (errno == EEXIST && epoll_ctl(poller->fd, EPOLL_CTL_MOD, fd, &wanted) == 0);
}

int trilha_os_poller_wait(trilha_os_poller *poller, struct pollfd ready[TRILHA_OS_READY_BATCH], int ms) {
  struct epoll_event events[TRILHA_OS_READY_BATCH];
  const int count = epoll_wait(poller->fd, events, TRILHA_OS_READY_BATCH, ms);
  for (int i = 0; i < count; i++)
    ready[i] = (struct pollfd){.fd = events[i].data.fd, .revents = (short)events[i].events};
  return count;
}

void trilha_os_poller_free(trilha_os_poller *take_poller) {
  if (take_poller != NULL) close(take_poller->fd);
  free(take_poller);
}

bool trilha_os_signals_open(trilha_os_signals *signals, const sigset_t *set) {
  signals->fd = signalfd(-1, set, SFD_CLOEXEC);
  return signals->fd >= 0;
}

int trilha_os_signals_next(trilha_os_signals *signals) {
  struct signalfd_siginfo info;
  return read(signals->fd, &info, sizeof info) == sizeof info ? (int)info.ssi_signo : 0;
}

void trilha_os_signals_close(trilha_os_signals *signals) {
  if (signals->fd >= 0) close(signals->fd);
  signals->fd = -1;
}

bool trilha_os_pipe(int ends[2]) {
  return pipe2(ends, O_CLOEXEC) == 0;
}

int trilha_os_socket(int family, int type, int protocol) {
  return socket(family, type | SOCK_CLOEXEC, protocol);
}

int trilha_os_accept(int listener, struct sockaddr *address, socklen_t *size) {
  return accept4(listener, address, size, SOCK_CLOEXEC | SOCK_NONBLOCK);
}

int trilha_os_reserve(int fd, off_t size) {
  const int failed = posix_fallocate(fd, 0, size);
  if (failed != EOPNOTSUPP && failed != EINVAL) return failed;
  return ftruncate(fd, size) == 0 ? 0 : errno;
}

int trilha_os_thread_start(pthread_t *ret_thread, void *(*run)(void *), void *user) {
#ifdef __GLIBC__
  return pthread_create(ret_thread, NULL, run, user);
#else
  enum { STACK_BYTES = 8 << 20 }; /* musl gives 128 KiB, unless the host program asks for more */
  pthread_attr_t attributes;
  int failed = pthread_attr_init(&attributes);
  if (failed != 0) return failed;
  failed = pthread_attr_setstacksize(&attributes, STACK_BYTES);
  if (failed == 0) failed = pthread_create(ret_thread, &attributes, run, user);
  pthread_attr_destroy(&attributes);
  return failed;
#endif
}

int trilha_os_spawn(pid_t *ret_pid, char *const *argv, const posix_spawn_file_actions_t *actions,
                    const posix_spawnattr_t *attributes, char *const *environment) {
  return posix_spawnp(ret_pid, argv[0], actions, attributes, argv, environment != NULL ? environment : environ);
}

int trilha_os_child_fd(pid_t child) {
  return (int)syscall(SYS_pidfd_open, child, 0);
}

bool trilha_os_wipe_on_fork(void *pages, size_t size) {
  return madvise(pages, size, MADV_WIPEONFORK) == 0;
}
