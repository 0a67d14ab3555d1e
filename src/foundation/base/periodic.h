/* base/periodic: calls a function repeatedly on a thread of its own.
 *
 * Locks and ownership: one thread at a time starts or stops a task; any thread may wake it. The mutex guards only the
 * wait between two runs, so callers may hold their own locks while they wake it. */
#ifndef TRILHA_BASE_PERIODIC_H
#define TRILHA_BASE_PERIODIC_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>

#include "base/error.h"

/* The time from the end of one run to the next: `ms`, or `woken_ms` after a wake-up. */
typedef struct trilha_interval {
  int64_t ms, woken_ms;
  bool never; /* there is no next run */
} trilha_interval;

typedef struct trilha_periodic {
  atomic_bool stopping; /* for a long run to return early; the other members are private */
  trilha_interval (*run)(void *user);
  void *user;
  trilha_interval next;
  pthread_t thread;
  pid_t running_in; /* the process that has the thread; 0: none */
  pthread_mutex_t mutex;
  pthread_cond_t changed;
  bool woken, urgent;
} trilha_periodic;

void trilha_periodic_init(trilha_periodic *task, trilha_interval (*run)(void *user), void *user);
/* Starts the task, unless it is started. Errors: IO (THREAD_FAILED), whose message begins with `failure`. */
trilha_status trilha_periodic_start(trilha_periodic *task, int64_t delay_ms, const char *failure, trilha_error *err);
/* Brings the next run forward, also while one is under way. An urgent wake-up does not wait for `woken_ms`. */
void trilha_periodic_wake(trilha_periodic *task, bool urgent);
/* Waits for a run under way. Returns whether this process had started the task, which may then be started again. */
bool trilha_periodic_stop(trilha_periodic *task);
/* Stops the task and releases it. In the child of a fork() it leaves the parent's task alone. */
void trilha_periodic_done(trilha_periodic *task);

#endif
