/* base/periodic: see periodic.h. */
#include "base/periodic.h"

#include <unistd.h>

#include "base/exit.h"
#include "base/wait.h"

static bool wait_for_next_run(trilha_periodic *task) {
  const trilha_deadline due = trilha_deadline_in_ms(task->next.ms), early = trilha_deadline_in_ms(task->next.woken_ms);
  pthread_mutex_lock(&task->mutex);
  while (!atomic_load(&task->stopping) && !task->urgent && !trilha_deadline_passed(task->woken ? early : due))
    trilha_cond_wait(&task->changed, &task->mutex, task->woken ? early : due);
  task->woken = task->urgent = false;
  pthread_mutex_unlock(&task->mutex);
  return !atomic_load(&task->stopping);
}

static void *repeat(void *user) {
  trilha_periodic *task = user;
  while (!task->next.never && wait_for_next_run(task)) {
    task->next = (trilha_interval){.ms = TRILHA_EXIT_WAIT_MS};
    if (!trilha_exit_enter()) continue; /* ending the thread would run OpenSSL's destructors */
    task->next = task->run(task->user);
    trilha_exit_leave();
  }
  return NULL;
}

void trilha_periodic_init(trilha_periodic *task, trilha_interval (*run)(void *user), void *user) {
  *task = (trilha_periodic){.run = run, .user = user};
  pthread_mutex_init(&task->mutex, NULL);
  trilha_cond_init(&task->changed);
}

trilha_status trilha_periodic_start(trilha_periodic *task, int64_t delay_ms, const char *failure, trilha_error *err) {
  if (task->running_in != 0) return TRILHA_OK;
  atomic_store(&task->stopping, false);
  task->next = (trilha_interval){.ms = delay_ms, .woken_ms = delay_ms};
  const int failed = trilha_thread_start(&task->thread, repeat, task);
  if (failed != 0) return trilha_error_set_errno(err, TRILHA_IO, "THREAD_FAILED", failed, "%s", failure);
  task->running_in = getpid();
  return TRILHA_OK;
}

void trilha_periodic_wake(trilha_periodic *task, bool urgent) {
  pthread_mutex_lock(&task->mutex);
  task->woken = true;
  task->urgent |= urgent;
  pthread_cond_signal(&task->changed);
  pthread_mutex_unlock(&task->mutex);
}

bool trilha_periodic_stop(trilha_periodic *task) {
  if (task->running_in != getpid()) return false;
  atomic_store(&task->stopping, true);
  trilha_periodic_wake(task, false);
  pthread_join(task->thread, NULL);
  task->running_in = 0;
  return true;
}

void trilha_periodic_done(trilha_periodic *task) {
  trilha_periodic_stop(task);
  if (task->running_in != 0) return; /* after fork() the condition has a waiter that never leaves */
  pthread_cond_destroy(&task->changed);
  pthread_mutex_destroy(&task->mutex);
}
