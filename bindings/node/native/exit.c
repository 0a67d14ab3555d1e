/* process.exit() skips Node's cleanup hooks and runs the C library's exit handlers, one of which frees OpenSSL's state.
 * A thread of an open bus that is then inside OpenSSL crashes the process. Exit handlers run newest first, so the one
 * here stops those threads before OpenSSL's runs. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "addon.h"

/* How long an exit waits for threads that are blocked on the store. */
enum { EXIT_WAIT_S = 2 };

/* An exit handler cannot be removed, so this outlives its session. */
struct node_exit_hook {
  node_session *_Atomic session;
};

static void *stop_threads(void *session) {
  node_session_stop_threads(session);
  return NULL;
}

static void stop_before_exit(int status, void *data) {
  node_exit_hook *hook = data;
  node_session *session = hook->session;
  if (session == NULL) {
    free(hook);
    return;
  }
  struct timespec deadline;
  pthread_t stopper;
  if (timespec_get(&deadline, TIME_UTC) != 0 && pthread_create(&stopper, NULL, stop_threads, session) == 0) {
    deadline.tv_sec += EXIT_WAIT_S;
    if (pthread_timedjoin_np(stopper, NULL, &deadline) == 0) return;
  }
  (void)fflush(NULL);
  _exit(status); /* the remaining exit handlers are not safe while those threads run */
}

node_exit_hook *node_exit_hook_add(node_session *session) {
  node_exit_hook *hook = calloc(1, sizeof *hook);
  if (hook == NULL) return NULL;
  hook->session = session;
  if (on_exit(stop_before_exit, hook) == 0) return hook;
  free(hook);
  return NULL;
}

void node_exit_hook_cancel(node_exit_hook *hook) {
  if (hook != NULL) hook->session = NULL;
}
