/* os/portable_descriptors: descriptors, signals and child processes, with what macOS has too.
 *
 * A descriptor gets close-on-exec in a second call here, so `making` keeps trilha_os_spawn() from running between the
 * two. No other lock is taken under it. */
#include <errno.h>
#include <fcntl.h>
#include <sys/select.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/os.h"

static pthread_mutex_t making = PTHREAD_MUTEX_INITIALIZER;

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

/* poll() on macOS never reports the end of a named pipe. */
int trilha_os_wait_readable(int fd, int ms) {
  if (fd < 0 || fd >= FD_SETSIZE) return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, ms);
  struct timeval most = {.tv_sec = ms / 1000, .tv_usec = (suseconds_t)(ms % 1000) * 1000};
  fd_set wanted;
  FD_ZERO(&wanted);
  FD_SET(fd, &wanted);
  return select(fd + 1, &wanted, NULL, NULL, &most);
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
