/* base/exit: stops Trilha's threads when the process calls exit().
 *
 * That happens as late as possible, because the host's exit handlers may still need the threads, but before OpenSSL
 * frees state that they use (ADR 0042). It frees nothing, because the host's threads may still call Trilha.
 *
 * Threads that do not stop in time are abandoned, and the exit goes on. One that wakes later parks for good. */
#ifndef TRILHA_BASE_EXIT_H
#define TRILHA_BASE_EXIT_H

#include <pthread.h>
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

/* Starts a thread that an exit may abandon. Returns 0 or an errno value. */
int trilha_thread_start(pthread_t *ret_thread, void *(*run)(void *), void *user);
/* Whether the exit has abandoned threads. Then free nothing and join nothing. */
bool trilha_exit_gave_up(void);
/* Never returns on an abandoned thread. Call it before using a library that an exit handler may have finalised. */
void trilha_exit_park(void);
/* Whether this thread must abort its transfer. It cannot park inside libcurl, which asks only once a second. */
bool trilha_exit_aborts_transfer(void);

/* The loader may finalise another library, such as Kerberos, before Trilha. So the exit waits for the work between
 * these two calls before it runs any destructor function. False: it has passed that point; do not call the second. */
bool trilha_exit_hold_destructors(void);
void trilha_exit_release_destructors(void);

typedef struct trilha_exit_hook {
  struct trilha_exit_hook *next;
  void (*cancel)(void *user);  /* makes the entered work return; must not block; may be NULL */
  void (*stop)(void *user);    /* joins threads, once that work has left */
  void (*abandon)(void *user); /* releases a host that waits for abandoned threads; must not block; may be NULL */
  void *user;
} trilha_exit_hook;

/* Call these only after entering. Removing a hook that was not added is allowed. */
void trilha_exit_add(trilha_exit_hook *hook);
void trilha_exit_remove(const trilha_exit_hook *hook);

/* The same for a client that the other threads send through. It has only `stop`, which runs after theirs, or beside
 * them if they are slow. These need no entering, and removing waits for a `stop` that has begun. */
void trilha_exit_add_client(trilha_exit_hook *hook);
void trilha_exit_remove_client(const trilha_exit_hook *hook);

#endif
