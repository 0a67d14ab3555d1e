/* cli/doctor/self_checks: locks, killed writers, files and wake-ups, on an SQLite log in the current folder. */
#include "cli/doctor/self_checks.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/error.h"
#include "base/wait.h"
#include "os/os.h"
#include "redaction/redaction.h"
#include "trilha/backup.h"
#include "trilha/trilha.h"

enum { WRITERS = 3, EVENTS_EACH = 40, KILLS = 5, SHORT_MS = 50, WAIT_MS = 20000, PROMPT_MS = WAIT_MS / 2 };
/* The first character of a task. The number of events and the store's URL follow WRITE_TASK. */
enum { WRITE_TASK = 'w', RAISE_TASK = 'r' };

static bool require(bool holds, const char *otherwise, trilha_error *error) {
  if (!holds) trilha_error_set(error, TRILHA_IO, "SELF_TEST_FAILED", "%s", otherwise);
  return holds;
}

static bool called(bool worked, const char *what, trilha_error *error) {
  if (!worked) trilha_error_set_errno(error, TRILHA_IO, "SELF_TEST_FAILED", errno, "cannot %s", what);
  return worked;
}

/* --- writers --- */

static bool create_log(const char *url, trilha_error *error) {
  const trilha_type_version type = {.tipo = TRILHA_TEXT("self.tested"),
                                    .versao = TRILHA_TEXT("1.0.0"),
                                    .schema = TRILHA_TEXT("{\"type\":\"object\",\"x-redacao\":\"manter\"}")};
  trilha *log = NULL;
  const bool created = trilha_open(&(trilha_options){.store_url = url, .create = true}, &log, error) == TRILHA_OK &&
                       trilha_registry_apply(log, &type, 1, false, TRILHA_TEXT("doctor"), NULL, error) == TRILHA_OK;
  trilha_close(log);
  return created;
}

/* What a writer says after each publish. It is small enough for one atomic write to a pipe. */
typedef struct receipt {
  int64_t sequence; /* 0: it failed */
  char event_id[40], problem[200];
} receipt;

static void write_events(const char *url, int64_t count, int receipts) {
  const trilha_publication event = {
      .tipo = TRILHA_TEXT("self.tested"), .origem = TRILHA_TEXT("doctor"), .payload = TRILHA_TEXT("{}")};
  trilha_error error = {0};
  trilha *log = NULL;
  bool ok = trilha_open(&(trilha_options){.store_url = url, .lock_timeout_ms = WAIT_MS}, &log, &error) == TRILHA_OK;
  for (int64_t i = 0; i < count; i++) {
    trilha_publish_result result = {0};
    receipt said = {0};
    ok = ok && trilha_publish(log, &event, &result, &error) == TRILHA_OK;
    if (ok) {
      said.sequence = result.event->sequence_number;
      snprintf(said.event_id, sizeof said.event_id, "%s", result.event->event_id);
    } else {
      snprintf(said.problem, sizeof said.problem, "a writer failed: %.180s", error.text);
    }
    trilha_publish_result_done(&result);
    if (write(receipts, &said, sizeof said) != sizeof said || !ok) break;
  }
  trilha_close(log);
}

typedef struct trial {
  const char *url;
  receipt receipts[1024];
  size_t count;
} trial;

/* Runs writers until they end. With `kill_after`, one of them is killed after each so many receipts. */
static bool run_writers(trial *t, size_t writers, size_t events, size_t kill_after, trilha_error *error) {
  trilha_os_clone children[WRITERS];
  char task[PATH_MAX];
  int ends[2];
  snprintf(task, sizeof task, "%c%zu%s", WRITE_TASK, events, t->url);
  if (!called(trilha_os_pipe(ends), "create a pipe", error)) return false;
  for (size_t i = 0; i < writers; i++)
    if (!called(trilha_os_clone_start(&children[i], trilha_cli_check_task, task, ends[1], 0), "start a writer", error))
      return false;
  close(ends[1]);
  const size_t before = t->count;
  size_t killed = 0;
  for (receipt said; read(ends[0], &said, sizeof said) == sizeof said;) {
    if (!require(said.sequence != 0, said.problem, error)) return false;
    t->receipts[t->count++] = said;
    if (killed < writers && t->count - before == (killed + 1) * kill_after) trilha_os_clone_kill(&children[killed++]);
  }
  close(ends[0]);
  for (size_t i = 0; i < writers; i++) trilha_os_clone_wait(&children[i]);
  return require(t->count - before >= writers * (kill_after > 0 ? kill_after : events), "a writer ended early", error);
}

static bool log_has_every_receipt(const trial *t, trilha_error *error) {
  trilha *log = NULL;
  bool ok = trilha_open(&(trilha_options){.store_url = t->url}, &log, error) == TRILHA_OK;
  for (size_t i = 0; ok && i < t->count; i++) {
    trilha_event *event = NULL;
    const trilha_status status = trilha_event_get(log, trilha_text_of(t->receipts[i].event_id), &event, error);
    ok = (status == TRILHA_OK || status == TRILHA_NOT_FOUND) &&
         require(event != NULL && event->sequence_number == t->receipts[i].sequence,
                 "an acknowledged event is not in the log", error);
    trilha_event_free(event);
  }
  trilha_close(log);
  return ok;
}

static bool lock_byte(int fd) {
  struct flock range = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_len = 1};
  return fcntl(fd, F_OFD_SETLK, &range) == 0;
}

bool trilha_cli_check_locks(trilha_error *error) {
  trial t = {.url = "sqlite:locks.db"};
  int fds[3];
  for (size_t i = 0; i < 3; i++) fds[i] = open("lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  return called(fds[2] >= 0 && lock_byte(fds[0]), "lock a file", error) &&
         require(!lock_byte(fds[1]), "a lock was given twice", error) &&
         require(close(fds[2]) == 0 && !lock_byte(fds[1]), "closing another descriptor released a lock", error) &&
         require(close(fds[0]) == 0 && lock_byte(fds[1]), "closing its descriptor did not release a lock", error) &&
         create_log(t.url, error) && run_writers(&t, WRITERS, EVENTS_EACH, 0, error) &&
         log_has_every_receipt(&t, error);
}

bool trilha_cli_check_killed_writer(trilha_error *error) {
  trial t = {.url = "sqlite:killed.db"};
  bool ok = create_log(t.url, error);
  for (size_t i = 1; ok && i <= KILLS; i++) ok = run_writers(&t, 2, EVENTS_EACH * (size_t)2, i * i, error);
  return ok && run_writers(&t, 1, 1, 0, error) && log_has_every_receipt(&t, error);
}

/* --- files --- */

static bool keyring_is_replaced(trilha_error *error) {
  static const char path[] = "chaves do João";
  char content[512] = "";
  if (trilha_keyring_add(trilha_text_of(path), TRILHA_TEXT("first"), error) != TRILHA_OK ||
      trilha_keyring_add(trilha_text_of(path), TRILHA_TEXT("second"), error) != TRILHA_OK)
    return false;
  const int fd = open(path, O_RDONLY | O_CLOEXEC);
  return called(fd >= 0 && read(fd, content, sizeof content - 1) > 0, "read a keyring", error) &&
         require(strstr(content, "first:") == content && strstr(content, "\nsecond:") != NULL, "a keyring lost a key",
                 error) &&
         require(trilha_os_is_private(fd), "other users may read a new keyring: keep keys on another file system",
                 error);
}

/* The database's path is longer than the 260 characters that Windows takes in the ordinary form. */
bool trilha_cli_check_files(trilha_error *error) {
  enum { LONG_PATH = 270, LONG_NAME = 230 };
  char folder[PATH_MAX], url[PATH_MAX];
  if (!called(getcwd(folder, sizeof folder) != NULL, "find the current folder", error)) return false;
  const int missing = strlen(folder) < LONG_PATH ? LONG_PATH - (int)strlen(folder) : 0;
  snprintf(url, sizeof url, "sqlite:ação %0*d.db", missing < LONG_NAME ? missing : LONG_NAME, 0);
  trial t = {.url = url};
  const trilha_backup_options backup = {.store_url = url, .destination = "cópia.db"};
  return create_log(url, error) && run_writers(&t, 2, 2, 0, error) && log_has_every_receipt(&t, error) &&
         trilha_backup(&backup, &(trilha_backup_result){0}, error) == TRILHA_OK && keyring_is_replaced(error);
}

/* --- wake-ups --- */

/* NULL after a failure. */
static uint32_t *map_counter(trilha_error *error) {
  const int fd = open("counter", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (fd >= 0) errno = trilha_os_reserve(fd, sizeof(uint32_t));
  if (!called(fd >= 0 && errno == 0, "create a file", error)) return NULL;
  uint32_t *counter = mmap(NULL, sizeof *counter, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  return called(counter != MAP_FAILED, "map a file", error) ? counter : NULL;
}

void trilha_cli_check_task(const char *task, int out) {
  if (*task == WRITE_TASK) {
    char *url = NULL;
    const int64_t count = strtoll(task + 1, &url, 10);
    write_events(url, count, out);
  } else if (*task == RAISE_TASK) {
    uint32_t *counter = map_counter(NULL);
    trilha_clock_sleep_ms(SHORT_MS);
    if (counter != NULL) trilha_os_counter_raise(counter);
  }
}

static bool process_wakes_process(trilha_error *error) {
  const char task[] = {RAISE_TASK, '\0'};
  const uint32_t *counter = map_counter(error);
  trilha_os_clone child;
  if (counter == NULL ||
      !called(trilha_os_clone_start(&child, trilha_cli_check_task, task, STDOUT_FILENO, 0), "start a process", error))
    return false;
  const trilha_deadline prompt = trilha_deadline_in_ms(PROMPT_MS);
  while (__atomic_load_n(counter, __ATOMIC_SEQ_CST) == 0 && !trilha_deadline_passed(prompt))
    trilha_os_counter_wait(counter, 0, WAIT_MS);
  trilha_os_clone_wait(&child);
  return require(!trilha_deadline_passed(prompt), "a process was not woken by another", error);
}

static bool timed_wait_ends(trilha_error *error) {
  pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
  pthread_cond_t never;
  const trilha_deadline due = trilha_deadline_in_ms(SHORT_MS), prompt = trilha_deadline_in_ms(PROMPT_MS);
  if (!require(trilha_cond_init(&never) == 0, "cannot create a condition variable", error)) return false;
  pthread_mutex_lock(&mutex);
  while (trilha_cond_wait(&never, &mutex, due)) continue;
  pthread_mutex_unlock(&mutex);
  return require(trilha_deadline_passed(due) && !trilha_deadline_passed(prompt), "a timed wait missed its time", error);
}

typedef struct echo {
  trilha_os_semaphore asked;
  trilha_os_waker answered;
} echo;

static void *answer(void *user) {
  echo *e = user;
  trilha_os_semaphore_wait(&e->asked);
  trilha_os_wake(&e->answered);
  return NULL;
}

static bool is_readable(int fd, int ms) {
  return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, ms) == 1;
}

static bool thread_wakes_thread(trilha_error *error) {
  echo e = {.answered = trilha_os_waker_open()};
  pthread_t thread;
  trilha_os_semaphore_init(&e.asked);
  if (!require(e.answered.fd >= 0 && trilha_os_thread_start(&thread, answer, &e) == 0, "cannot start a thread", error))
    return false;
  const bool early = is_readable(e.answered.fd, SHORT_MS);
  trilha_os_semaphore_post(&e.asked);
  const bool woken = is_readable(e.answered.fd, PROMPT_MS);
  pthread_join(thread, NULL);
  return require(!early && woken, "a thread did not wait for another", error);
}

static bool signal_arrives(trilha_error *error) {
  trilha_os_signals signals;
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGUSR1);
  sigaddset(&set, SIGUSR2);
  pthread_sigmask(SIG_BLOCK, &set, NULL);
  if (!called(trilha_os_signals_open(&signals, &set), "wait for signals", error)) return false;
  kill(getpid(), SIGUSR1);
  const bool arrived = is_readable(signals.fd, PROMPT_MS) && trilha_os_signals_next(&signals) == SIGUSR1;
  trilha_os_signals_close(&signals);
  return require(arrived, "a signal did not arrive", error);
}

static void *abort_soon(void *socket) {
  trilha_clock_sleep_ms(SHORT_MS);
  trilha_os_socket_abort(*(const int *)socket);
  return NULL;
}

/* This is how a call to a PostgreSQL server that has fallen silent ends. */
static bool abort_ends_wait(trilha_error *error) {
  int ends[2];
  pthread_t thread;
  if (!called(trilha_os_socket_pair(ends), "connect two sockets", error)) return false;
  int copy = trilha_os_socket_duplicate(ends[0]);
  if (!called(copy >= 0, "duplicate a socket", error) ||
      !require(!is_readable(ends[0], SHORT_MS), "a silent connection was readable", error) ||
      !require(trilha_os_thread_start(&thread, abort_soon, &copy) == 0, "cannot start a thread", error))
    return false;
  const bool woken = is_readable(ends[0], PROMPT_MS);
  pthread_join(thread, NULL);
  return require(woken, "aborting a connection did not end the wait for it", error);
}

bool trilha_cli_check_wake_ups(trilha_error *error) {
  return process_wakes_process(error) && timed_wait_ends(error) && thread_wakes_thread(error) &&
         signal_arrives(error) && abort_ends_wait(error);
}
