/* process.exit() skips Node's cleanup hooks and runs the C library's exit handlers, one of which frees OpenSSL's state.
 * A thread of an open bus that is then inside OpenSSL crashes the process. Exit handlers run newest first, so the one
 * here stops those threads before OpenSSL's runs.
 *
 * Locks and ownership: the handler stops them from a new thread, so that its wait can time out. The two threads share
 * the hook, whose members are atomic. The hook borrows its session. The handler frees only a cancelled hook. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "addon.h"
#include "base/clock.h"
#include "os/os.h"

/* How long an exit waits for threads that are blocked on the store. */
enum { EXIT_WAIT_MS = 2000 };

/* An exit handler cannot be removed, so this outlives its session. */
struct node_exit_hook {
  node_session *_Atomic session;
  _Atomic bool stopped;
};

static void *stop_threads(void *user) {
  node_exit_hook *hook = user;
  node_session *session = hook->session;
  if (session != NULL) node_session_stop_threads(session);
  hook->stopped = true;
  return NULL;
}

/* False: the threads still run. */
static bool stop_in_time(node_exit_hook *hook) {
  if (hook->session == NULL) {
    free(hook);
    return true;
  }
  pthread_t stopper;
  if (trilha_os_thread_start(&stopper, stop_threads, hook) != 0) return false;
  const trilha_deadline deadline = trilha_deadline_in_ms(EXIT_WAIT_MS);
  while (!hook->stopped && !trilha_deadline_passed(deadline)) trilha_clock_sleep_ms(1);
  return hook->stopped && pthread_join(stopper, NULL) == 0;
}

#ifdef __GLIBC__
static void stop_before_exit(int status, void *hook) {
  if (stop_in_time(hook)) return;
  (void)fflush(NULL);
  _exit(status); /* the remaining exit handlers are not safe while those threads run */
}

static int register_hook(node_exit_hook *hook) {
  return on_exit(stop_before_exit, hook);
}
#else
/* musl and macOS do not pass the exit status to a handler, so the remaining ones cannot be skipped. A blocked thread
 * that wakes during them can still crash the exiting process. */
int __cxa_atexit(void (*handler)(void *), void *argument, void *module);

static void stop_before_exit(void *hook) {
  (void)stop_in_time(hook);
}

static int register_hook(node_exit_hook *hook) {
  return __cxa_atexit(stop_before_exit, hook, NULL);
}
#endif

node_exit_hook *node_exit_hook_add(node_session *session) {
  node_exit_hook *hook = calloc(1, sizeof *hook);
  if (hook == NULL) return NULL;
  hook->session = session;
  if (register_hook(hook) == 0) return hook;
  free(hook);
  return NULL;
}

void node_exit_hook_cancel(node_exit_hook *hook) {
  if (hook != NULL) hook->session = NULL;
}
