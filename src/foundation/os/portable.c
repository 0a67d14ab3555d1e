/* os/portable: waiting and descriptors, with what macOS has too.
 *
 * A descriptor gets close-on-exec in a second call here, so `making` keeps trilha_os_spawn() from running between the
 * two. No other lock is taken under it. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/select.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/os.h"

enum {
  NS_PER_S = 1000000000,
  NS_PER_MS = 1000000,
  FIRST_PAUSE_NS = 50000,
  LONGEST_PAUSE_NS = 5 * NS_PER_MS,
  STACK_BYTES = 8 << 20 /* macOS gives 512 KiB */
};

static pthread_mutex_t making = PTHREAD_MUTEX_INITIALIZER;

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

trilha_os_waker trilha_os_waker_open(void) {
  int ends[2];
  if (!trilha_os_pipe(ends)) return TRILHA_OS_NO_WAKER;
  for (int i = 0; i < 2; i++) fcntl(ends[i], F_SETFL, O_NONBLOCK);
  return (trilha_os_waker){ends[0], ends[1]};
}

void trilha_os_wake(const trilha_os_waker *waker) {
  (void)!write(waker->write_fd, "", 1); /* fails only when the pipe is full, and so readable */
}

void trilha_os_waker_clear(const trilha_os_waker *waker) {
  char wakes[256];
  while (read(waker->fd, wakes, sizeof wakes) == sizeof wakes) continue;
}

void trilha_os_waker_close(trilha_os_waker *waker) {
  if (waker->fd < 0) return;
  close(waker->write_fd);
  close(waker->fd);
  *waker = TRILHA_OS_NO_WAKER;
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

/* poll() on macOS never reports the end of a named pipe. */
int trilha_os_wait_readable(int fd, int ms) {
  if (fd < 0 || fd >= FD_SETSIZE) return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, ms);
  struct timeval most = {.tv_sec = ms / 1000, .tv_usec = (suseconds_t)(ms % 1000) * 1000};
  fd_set wanted;
  FD_ZERO(&wanted);
  FD_SET(fd, &wanted);
  return select(fd + 1, &wanted, NULL, NULL, &most);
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

static void *forward_signals(void *user) {
  trilha_os_signals *signals = user;
  for (;;) {
    int number = 0;
    const bool received = sigwait(&signals->set, &number) == 0 && number != 0;
    if (signals->closing) return NULL;
    if (received) (void)!write(signals->write_fd, &number, sizeof number);
  }
}

static void do_nothing(int number) {}

/* On macOS a signal needs a handler even though it is blocked. Otherwise an ignored one is dropped, and one that comes
 * just after another has ended sigwait() kills the process. */
bool trilha_os_signals_open(trilha_os_signals *signals, const sigset_t *set) {
  int ends[2];
  signals->fd = -1;
  if (!trilha_os_pipe(ends)) return false;
  for (int number = 1; number < NSIG; number++)
    if (sigismember(set, number) == 1) sigaction(number, &(struct sigaction){.sa_handler = do_nothing}, NULL);
  fcntl(ends[1], F_SETFL, O_NONBLOCK);
  signals->write_fd = ends[1];
  signals->set = *set;
  signals->closing = false;
  const int failed = trilha_os_thread_start(&signals->thread, forward_signals, signals);
  if (failed == 0) signals->fd = ends[0];
  for (int i = 0; failed != 0 && i < 2; i++) close(ends[i]);
  errno = failed;
  return failed == 0;
}

int trilha_os_signals_next(trilha_os_signals *signals) {
  int number = 0;
  return read(signals->fd, &number, sizeof number) == sizeof number ? number : 0;
}

void trilha_os_signals_close(trilha_os_signals *signals) {
  if (signals->fd < 0) return;
  signals->closing = true;
  int number = 1;
  while (sigismember(&signals->set, number) == 0) number++;
  pthread_kill(signals->thread, number);
  pthread_join(signals->thread, NULL);
  close(signals->write_fd);
  close(signals->fd);
  signals->fd = -1;
}

/* Under `making`, which it releases. */
static int made(int fd) {
  if (fd >= 0) fcntl(fd, F_SETFD, FD_CLOEXEC);
  const int cause = errno;
  pthread_mutex_unlock(&making);
  errno = cause;
  return fd;
}

bool trilha_os_pipe(int ends[2]) {
  pthread_mutex_lock(&making);
  const bool ok = pipe(ends) == 0;
  if (ok) fcntl(ends[1], F_SETFD, FD_CLOEXEC);
  return made(ok ? ends[0] : -1) >= 0;
}

int trilha_os_socket(int family, int type, int protocol) {
  pthread_mutex_lock(&making);
  return made(socket(family, type, protocol));
}

int trilha_os_accept(int listener, struct sockaddr *address, socklen_t *size) {
  pthread_mutex_lock(&making);
  const int fd = made(accept(listener, address, size));
  if (fd >= 0) fcntl(fd, F_SETFL, O_NONBLOCK);
  return fd;
}

/* Writing zeros would reserve the space, but could overwrite what another process has just stored. */
int trilha_os_reserve(int fd, off_t size) {
  struct stat about;
  return fstat(fd, &about) == 0 && (about.st_size >= size || ftruncate(fd, size) == 0) ? 0 : errno;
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

int trilha_os_spawn(pid_t *ret_pid, char *const *argv, const posix_spawn_file_actions_t *actions,
                    const posix_spawnattr_t *attributes, char *const *environment) {
  pthread_mutex_lock(&making);
  const int failed =
      posix_spawnp(ret_pid, argv[0], actions, attributes, argv, environment != NULL ? environment : environ);
  pthread_mutex_unlock(&making);
  return failed;
}

int trilha_os_child_fd(pid_t child) {
  return -1;
}

bool trilha_os_wipe_on_fork(void *pages, size_t size) {
  return false;
}
