/* base/exit: see exit.h.
 *
 * Locks and ownership: each list's lock guards its hooks, which their owners keep alive. The exit handler does its
 * work on new threads and waits for no lock, so that it can time out. A child of fork() begins without hooks. */
#include "base/exit.h"

#include <dlfcn.h>
#include <errno.h>
#include <openssl/crypto.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "os/os.h"

#define PRIORITY 200 /* before the constructors and after the destructors of a program that links Trilha statically */

enum { HURRY_MS = 800 }; /* then clients stop and transfers abort, which takes them up to a second */

typedef enum exit_phase { RUNNING, STOPPING, HURRYING, STOPPED, GAVE_UP } exit_phase;

typedef struct hook_list {
  pthread_mutex_t lock;
  trilha_exit_hook *first;
  _Atomic bool stopped;
} hook_list;

static struct {
  hook_list handles, clients;
  pthread_once_t init_once, destructors_once;
  pthread_key_t own_thread; /* set on the threads of trilha_thread_start() */
  _Atomic bool has_key, destructors_due;
  _Atomic exit_phase phase;
  _Atomic unsigned busy, destructor_holds;
  _Atomic unsigned users; /* hooks, and calls of the host that are under way */
} process = {.handles.lock = PTHREAD_MUTEX_INITIALIZER,
             .clients.lock = PTHREAD_MUTEX_INITIALIZER,
             .init_once = PTHREAD_ONCE_INIT,
             .destructors_once = PTHREAD_ONCE_INIT};

static void *stop_handles(void *unused) {
  hook_list *list = &process.handles;
  pthread_mutex_lock(&list->lock);
  for (const trilha_exit_hook *hook = list->first; hook != NULL; hook = hook->next)
    if (hook->cancel != NULL) hook->cancel(hook->user);
  pthread_mutex_unlock(&list->lock);
  while (process.busy > 0) trilha_clock_sleep_ms(1);
  /* Nobody can enter, so the list no longer changes. */
  for (const trilha_exit_hook *hook = list->first; hook != NULL; hook = hook->next) hook->stop(hook->user);
  list->stopped = true;
  return NULL;
}

static void *stop_clients(void *unused) {
  hook_list *list = &process.clients;
  while (!process.handles.stopped && process.phase == STOPPING) trilha_clock_sleep_ms(1);
  pthread_mutex_lock(&list->lock);
  for (const trilha_exit_hook *hook = list->first; hook != NULL; hook = hook->next) hook->stop(hook->user);
  pthread_mutex_unlock(&list->lock);
  list->stopped = true;
  return NULL;
}

/* False: threads still run. */
static bool stop_in_time(void) {
  const trilha_deadline hurry = trilha_deadline_in_ms(HURRY_MS), end = trilha_deadline_in_ms(TRILHA_EXIT_WAIT_MS);
  pthread_t handles, clients;
  sigset_t all, before;
  sigfillset(&all); /* a hook's write to a closed pipe must not end the host */
  pthread_sigmask(SIG_BLOCK, &all, &before);
  const bool started =
      trilha_thread_start(&handles, stop_handles, NULL) == 0 && trilha_thread_start(&clients, stop_clients, NULL) == 0;
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  if (!started) return false;
  while (!(process.handles.stopped && process.clients.stopped) && !trilha_deadline_passed(end)) {
    if (trilha_deadline_passed(hurry)) process.phase = HURRYING;
    trilha_clock_sleep_ms(1);
  }
  const bool clients_ended = process.clients.stopped && pthread_join(clients, NULL) == 0;
  return process.handles.stopped && pthread_join(handles, NULL) == 0 && clients_ended;
}

static void give_up(void) {
  process.phase = GAVE_UP;
  if (pthread_mutex_trylock(&process.handles.lock) != 0) return;
  for (const trilha_exit_hook *hook = process.handles.first; hook != NULL; hook = hook->next)
    if (hook->abandon != NULL) hook->abandon(hook->user);
  pthread_mutex_unlock(&process.handles.lock);
}

/* Does nothing after OPENSSL_cleanup(), because stopping makes the threads use OpenSSL. */
static __attribute__((destructor(PRIORITY))) void stop_last(void) {
  if (!trilha_os_has.threads_at_exit) { /* the system has killed them, with their locks held */
    if (process.phase == RUNNING) give_up();
    return;
  }
  if (process.phase != RUNNING || OPENSSL_init_crypto(0, NULL) != 1) return;
  process.phase = STOPPING;
  if (process.has_key) (void)pthread_setspecific(process.own_thread, NULL); /* a handler may have called exit() */
  if (process.users == 0 || stop_in_time())
    process.phase = STOPPED;
  else
    give_up();
}

/* A plug-in that contains Trilha stays loaded, or its dlclose() would run the handler. */
static void install_exit_handler(void) {
#ifdef __GLIBC__
  Dl_info own = {0};
  if (dladdr(&process, &own) != 0 && dlopen(own.dli_fname, RTLD_LAZY | RTLD_NOLOAD) == NULL) (void)dlerror();
#endif
  (void)atexit(stop_last);
}

static __attribute__((constructor(PRIORITY))) void prepare_for_exit(void) {
  /* With NULLs this changes nothing. It fails once OpenSSL has allocated memory. */
  const bool host_used_openssl = CRYPTO_set_mem_functions(NULL, NULL, NULL) == 0;
  (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
  if (host_used_openssl) install_exit_handler();
}

static void reset_list(hook_list *list) {
  pthread_mutex_init(&list->lock, NULL);
  list->first = NULL;
  list->stopped = false;
}

static void reset_in_child(void) {
  reset_list(&process.handles);
  reset_list(&process.clients);
  process.phase = RUNNING;
  process.busy = process.users = process.destructor_holds = 0;
}

static void init_process(void) {
  process.has_key = pthread_key_create(&process.own_thread, NULL) == 0;
  pthread_atfork(NULL, NULL, reset_in_child);
}

/* Either the exit sees the count, or this thread sees the phase. */
bool trilha_exit_enter(void) {
  pthread_once(&process.init_once, init_process);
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
  trilha_exit_park();
  OPENSSL_thread_stop(); /* the exit does not join this thread, whose destructors could run during OpenSSL's handler */
  trilha_exit_leave();
  process.users--;
}

void trilha_exit_await(void) {
  while (process.phase == STOPPING || process.phase == HURRYING) trilha_clock_sleep_ms(1);
}

/* --- abandoned threads --- */

typedef struct thread_body {
  void *(*run)(void *);
  void *user;
} thread_body;

static void *run_own_thread(void *take_body) {
  const thread_body body = *(thread_body *)take_body;
  free(take_body);
  if (process.has_key) (void)pthread_setspecific(process.own_thread, &process);
  void *result = body.run(body.user);
  trilha_exit_park(); /* ending the thread would run OpenSSL's destructors */
  return result;
}

int trilha_thread_start(pthread_t *ret_thread, void *(*run)(void *), void *user) {
  pthread_once(&process.init_once, init_process);
  if (trilha_exit_gave_up()) return ECANCELED;
  thread_body *body = malloc(sizeof *body);
  if (body == NULL) return ENOMEM;
  *body = (thread_body){run, user};
  const int failed = trilha_os_thread_start(ret_thread, run_own_thread, body);
  if (failed != 0) free(body);
  return failed;
}

static bool is_own_thread(void) {
  return process.has_key && pthread_getspecific(process.own_thread) != NULL;
}

bool trilha_exit_gave_up(void) {
  return process.phase == GAVE_UP;
}

void trilha_exit_park(void) {
  while (trilha_exit_gave_up() && is_own_thread()) pause();
}

bool trilha_exit_aborts_transfer(void) {
  trilha_exit_park();
  return process.phase == HURRYING && is_own_thread();
}

/* --- the destructors of other libraries --- */

static void await_destructor_holds(void) {
  const trilha_deadline end = trilha_deadline_in_ms(HURRY_MS);
  process.destructors_due = true;
  while (process.destructor_holds > 0 && !trilha_deadline_passed(end)) trilha_clock_sleep_ms(1);
}

/* Not in the constructor: a handler that a library registers before main() runs among the destructors. */
static void install_destructor_wait(void) {
  pthread_once(&process.init_once, init_process);
  if (trilha_os_has.threads_at_exit) (void)atexit(await_destructor_holds);
}

bool trilha_exit_hold_destructors(void) {
  pthread_once(&process.destructors_once, install_destructor_wait);
  process.destructor_holds++;
  if (!process.destructors_due) return true;
  process.destructor_holds--;
  return false;
}

void trilha_exit_release_destructors(void) {
  process.destructor_holds--;
}

/* --- hooks --- */

static void add_hook(hook_list *list, trilha_exit_hook *hook) {
  pthread_mutex_lock(&list->lock);
  hook->next = list->first;
  list->first = hook;
  process.users++;
  pthread_mutex_unlock(&list->lock);
}

static void remove_hook(hook_list *list, const trilha_exit_hook *hook) {
  pthread_mutex_lock(&list->lock);
  trilha_exit_hook **link = &list->first;
  while (*link != NULL && *link != hook) link = &(*link)->next;
  if (*link != NULL) {
    *link = hook->next;
    process.users--;
  }
  pthread_mutex_unlock(&list->lock);
}

void trilha_exit_add(trilha_exit_hook *hook) {
  add_hook(&process.handles, hook);
}

void trilha_exit_remove(const trilha_exit_hook *hook) {
  remove_hook(&process.handles, hook);
}

void trilha_exit_add_client(trilha_exit_hook *hook) {
  add_hook(&process.clients, hook);
}

void trilha_exit_remove_client(const trilha_exit_hook *hook) {
  remove_hook(&process.clients, hook);
}
