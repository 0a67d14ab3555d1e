/* base/exit: stops Trilha's threads when the process calls exit().
 *
 * That happens as late as possible, because the host's exit handlers may still need the threads, but before OpenSSL
 * frees state that they use (ADR 0094). It frees nothing, because the host's threads may still call Trilha. */
#ifndef TRILHA_BASE_EXIT_H
#define TRILHA_BASE_EXIT_H

#include <stdbool.h>

enum { TRILHA_EXIT_WAIT_MS = 2000 }; /* docs/reference/limits.md */

/* An exit waits for the work between these two calls. False: the process is exiting, so do not begin it. */
bool trilha_exit_enter(void);
void trilha_exit_leave(void);
/* The same for a call on a thread of the host. */
bool trilha_exit_enter_call(void);
void trilha_exit_leave_call(void);
/* After a refused entry: waits until the exit has stopped the threads, or has given up. */
void trilha_exit_await(void);

typedef struct trilha_exit_hook {
  struct trilha_exit_hook *next;
  void (*cancel)(void *user); /* makes the entered work return; must not block; may be NULL */
  void (*stop)(void *user);   /* joins threads, once that work has left */
  void *user;
} trilha_exit_hook;

/* Call these only after entering. Removing a hook that was not added is allowed. */
void trilha_exit_add(trilha_exit_hook *hook);
void trilha_exit_remove(const trilha_exit_hook *hook);

#endif
