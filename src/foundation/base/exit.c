/* base/exit: see exit.h.
 *
 * Locks and ownership: the lock guards the hooks, which their owners keep alive. The exit handler does its
 * work on a new thread and takes no lock, so that its wait can time out. A child of fork() begins without hooks. */
#include "base/exit.h"

#include <dlfcn.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "os/os.h"

#define PRIORITY 200 /* before the constructors and after the destructors of a program that links Trilha statically */

typedef enum exit_phase { RUNNING, STOPPING, STOPPED } exit_phase;

static struct {
  pthread_mutex_t lock;
  pthread_once_t fork_once;
  _Atomic exit_phase phase;
  _Atomic unsigned busy;
  trilha_exit_hook *hooks;
  _Atomic unsigned users; /* hooks, and calls of the host that are under way */
} process = {.lock = PTHREAD_MUTEX_INITIALIZER, .fork_once = PTHREAD_ONCE_INIT};

static void *stop_threads(void *unused) {
  pthread_mutex_lock(&process.lock);
  for (const trilha_exit_hook *hook = process.hooks; hook != NULL; hook = hook->next)
    if (hook->cancel != NULL) hook->cancel(hook->user);
  pthread_mutex_unlock(&process.lock);
  while (process.busy > 0) trilha_clock_sleep_ms(1);
  /* Nobody can enter, so the list no longer changes. */
  for (const trilha_exit_hook *hook = process.hooks; hook != NULL; hook = hook->next) hook->stop(hook->user);
  process.phase = STOPPED;
  return NULL;
}

/* False: threads still run. */
static bool stop_in_time(void) {
  const trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_EXIT_WAIT_MS);
  pthread_t stopper;
  process.phase = STOPPING;
  bool stopped = process.users == 0;
  if (!stopped && trilha_os_thread_start(&stopper, stop_threads, NULL) == 0) {
    while (process.phase != STOPPED && !trilha_deadline_passed(deadline)) trilha_clock_sleep_ms(1);
    stopped = process.phase == STOPPED && pthread_join(stopper, NULL) == 0;
  }
  process.phase = STOPPED;
  return stopped;
}

/* Does nothing after OPENSSL_cleanup(), because stopping makes the threads use OpenSSL. */
static __attribute__((destructor(PRIORITY))) void stop_last(void) {
  if (process.phase == RUNNING && OPENSSL_init_crypto(0, NULL) == 1) (void)stop_in_time();
}

#ifdef __GLIBC__
static void stop_before_cleanup(int status, void *unused) {
  if (process.phase != RUNNING || stop_in_time()) return;
  (void)fflush(NULL);
  _exit(status); /* the remaining exit handlers are not safe while those threads run */
}

/* dlclose() does not remove an on_exit() handler, so a plug-in that contains Trilha must stay loaded. */
static void install_exit_handler(void) {
  Dl_info own = {0};
  if (dladdr(&process, &own) != 0 && dlopen(own.dli_fname, RTLD_LAZY | RTLD_NOLOAD) == NULL) (void)dlerror();
  (void)on_exit(stop_before_cleanup, NULL);
}
#else
/* musl and macOS do not pass the exit status to a handler, so the remaining ones cannot be skipped. A blocked thread
 * that wakes during them can still crash the exiting process. */
static void install_exit_handler(void) {
  (void)atexit(stop_last);
}
#endif

static __attribute__((constructor(PRIORITY))) void prepare_for_exit(void) {
  /* With NULLs this changes nothing. It fails once OpenSSL has allocated memory. */
  const bool host_used_openssl = CRYPTO_set_mem_functions(NULL, NULL, NULL) == 0;
  (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
  if (host_used_openssl) install_exit_handler();
}

static void reset_in_child(void) {
  pthread_mutex_init(&process.lock, NULL);
  process.phase = RUNNING;
  process.busy = process.users = 0;
  process.hooks = NULL;
}

static void install_fork_handler(void) {
  pthread_atfork(NULL, NULL, reset_in_child);
}

/* Either the exit sees the count, or this thread sees the phase. */
bool trilha_exit_enter(void) {
  pthread_once(&process.fork_once, install_fork_handler);
  if (process.phase != RUNNING) return false;
  process.busy++;
  if (process.phase == RUNNING) return true;
  process.busy--;
  return false;
}

void trilha_exit_leave(void) {
  process.busy--;
}

bool trilha_exit_enter_call(void) {
  process.users++;
  if (trilha_exit_enter()) return true;
  process.users--;
  return false;
}

void trilha_exit_leave_call(void) {
  OPENSSL_thread_stop(); /* the exit does not join this thread, whose destructors could run during OpenSSL's handler */
  trilha_exit_leave();
  process.users--;
}

void trilha_exit_await(void) {
  while (process.phase == STOPPING) trilha_clock_sleep_ms(1);
}

void trilha_exit_add(trilha_exit_hook *hook) {
  pthread_mutex_lock(&process.lock);
  hook->next = process.hooks;
  process.hooks = hook;
  process.users++;
  pthread_mutex_unlock(&process.lock);
}

void trilha_exit_remove(const trilha_exit_hook *hook) {
  pthread_mutex_lock(&process.lock);
  trilha_exit_hook **link = &process.hooks;
  while (*link != NULL && *link != hook) link = &(*link)->next;
  if (*link != NULL) {
    *link = hook->next;
    process.users--;
  }
  pthread_mutex_unlock(&process.lock);
}
