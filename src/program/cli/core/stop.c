/* cli/core/stop: the thread that reads the signals of a consumer or a worker. */
#include "cli/core/stop.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>

#include "base/error.h"
#include "os/os.h"

static void stop_signals(sigset_t *set) {
  sigemptyset(set);
  sigaddset(set, SIGINT);
  sigaddset(set, SIGTERM);
}

void trilha_cli_stop_hold(void) {
  sigset_t set;
  stop_signals(&set);
  pthread_sigmask(SIG_BLOCK, &set, NULL);
}

/* As if nobody had held the signal. */
static void die_of(int number) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, number);
  signal(number, SIG_DFL);
  pthread_sigmask(SIG_UNBLOCK, &set, NULL);
  (void)raise(number);
}

static void *watch(void *user) {
  trilha_cli_stop *stop = user;
  bool asked = false;
  for (;;) {
    struct pollfd fds[] = {{.fd = stop->signals.fd, .events = POLLIN}, {.fd = stop->waker.fd, .events = POLLIN}};
    if (poll(fds, 2, -1) < 0 && errno != EINTR) return NULL;
    if (fds[1].revents != 0) return NULL;
    const int number = fds[0].revents == 0 ? 0 : trilha_os_signals_next(&stop->signals);
    if (number == 0) continue;
    if (asked) die_of(number);
    asked = true;
    stop->end(stop->user);
  }
}

trilha_status trilha_cli_stop_watch(trilha_cli_stop *stop, trilha_cli_stop_end end, void *user, trilha_error *error) {
  sigset_t set;
  stop_signals(&set);
  *stop = (trilha_cli_stop){.waker = trilha_os_waker_open(), .end = end, .user = user};
  int failed = !trilha_os_signals_open(&stop->signals, &set) || stop->waker.fd < 0
                   ? errno
                   : trilha_os_thread_start(&stop->thread, watch, stop);
  stop->running = failed == 0;
  if (failed == 0) return TRILHA_OK;
  return trilha_error_set_errno(error, TRILHA_IO, "THREAD_FAILED", failed, "cannot install the signal handlers");
}

void trilha_cli_stop_done(trilha_cli_stop *stop) {
  if (stop->running) {
    trilha_os_wake(&stop->waker);
    pthread_join(stop->thread, NULL);
  }
  trilha_os_signals_close(&stop->signals);
  trilha_os_waker_close(&stop->waker);
}
