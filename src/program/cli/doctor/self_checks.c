/* cli/doctor/self_checks: locks, wake-ups and a killed writer, on an SQLite log in the current folder. */
#include "cli/doctor/self_checks.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/error.h"
#include "base/wait.h"
#include "os/os.h"
#include "trilha/trilha.h"

enum { WRITERS = 3, EVENTS_EACH = 40, KILLS = 5, SHORT_MS = 50, WAIT_MS = 20000, PROMPT_MS = WAIT_MS / 2 };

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

static _Noreturn void write_events(const char *url, int64_t count, int receipts) {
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
  _exit(0);
}

typedef struct trial {
  const char *url;
  receipt receipts[1024];
  size_t count;
} trial;

/* Runs writers until they end. With `kill_after`, the one writer is killed after so many receipts. */
static bool run_writers(trial *t, int writers, int64_t events, size_t kill_after, trilha_error *error) {
  int ends[2];
  pid_t child = 0;
  if (!called(trilha_os_pipe(ends), "create a pipe", error)) return false;
  for (int i = 0; i < writers; i++) {
    child = fork();
    if (child == 0) write_events(t->url, events, ends[1]);
    if (!called(child > 0, "start a writer", error)) return false;
  }
  close(ends[1]);
  const size_t before = t->count;
  for (receipt said; read(ends[0], &said, sizeof said) == sizeof said;) {
    if (!require(said.sequence != 0, said.problem, error)) return false;
    t->receipts[t->count++] = said;
    if (t->count - before == kill_after) kill(child, SIGKILL);
  }
  close(ends[0]);
  while (wait(NULL) > 0) continue;
  return require(t->count - before >= (kill_after > 0 ? kill_after : (size_t)(writers * events)),
                 "a writer ended early", error);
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
  for (size_t i = 1; ok && i <= KILLS; i++) ok = run_writers(&t, 1, EVENTS_EACH * INT64_C(4), i, error);
  return ok && run_writers(&t, 1, 1, 0, error) && log_has_every_receipt(&t, error);
}

/* --- wake-ups --- */

static bool process_wakes_process(trilha_error *error) {
  const int fd = open("counter", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (fd >= 0) errno = trilha_os_reserve(fd, sizeof(uint32_t));
  if (!called(fd >= 0 && errno == 0, "create a file", error)) return false;
  uint32_t *counter = mmap(NULL, sizeof *counter, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (!called(counter != MAP_FAILED, "map a file", error)) return false;
  const pid_t child = fork();
  if (child == 0) {
    trilha_clock_sleep_ms(SHORT_MS);
    trilha_os_counter_raise(counter);
    _exit(0);
  }
  const trilha_deadline prompt = trilha_deadline_in_ms(PROMPT_MS);
  while (child > 0 && __atomic_load_n(counter, __ATOMIC_SEQ_CST) == 0 && !trilha_deadline_passed(prompt))
    trilha_os_counter_wait(counter, 0, WAIT_MS);
  return called(child > 0, "start a process", error) &&
         require(!trilha_deadline_passed(prompt), "a process was not woken by another", error);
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

bool trilha_cli_check_wake_ups(trilha_error *error) {
  return process_wakes_process(error) && timed_wait_ends(error) && thread_wakes_thread(error) && signal_arrives(error);
}
