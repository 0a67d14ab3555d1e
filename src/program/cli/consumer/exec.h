/* cli/exec: a handler that is another program. Room: cli. One thread. docs/event-log/consumers.md has the protocol. */
#ifndef TRILHA_CLI_CONSUMER_EXEC_H
#define TRILHA_CLI_CONSUMER_EXEC_H

#include <pthread.h>

#include "base/child.h"
#include "cli/core/cli_internal.h"
#include "config/declared.h"
#include "trilha/retry.h"

typedef struct trilha_cli_exec {
  trilha_cli *cli;
  char **argv; /* ended by NULL; the words are the command line's */
  const char *name;
  bool each;
  int64_t timeout_ms;
  trilha_cli_child child;
  bool had_sealed;             /* the long-lived child has got sealed values */
  bool broken;                 /* the command cannot be run at all: what comes next would fail in the same way */
  trilha_error error;          /* why */
  void (*give_up)(void *user); /* called when broken */
  void *give_up_user;
  pthread_mutex_t *printing; /* held to print through `cli`, if other threads share it */
} trilha_cli_exec;

/* Borrows the consumer's command and name. Call trilha_cli_exec_done() also after an error. */
trilha_status trilha_cli_exec_init(trilha_cli_exec *exec, trilha_cli *cli, const trilha_config_consumer *consumer,
                                   trilha_error *error) TRILHA_MUST_USE;
/* Starts the long-lived child, or looks whether the command can be found, before any event depends on it. */
int trilha_cli_exec_begin(trilha_cli_exec *exec);
/* IO (COMMAND_FAILED) unless the program exists, by its path or on PATH. */
trilha_status trilha_cli_exec_find(const char *program, trilha_error *error) TRILHA_MUST_USE;
/* A copy of a NULL-ended list that borrows its words; free it with free(). NULL: out of memory. */
char **trilha_cli_exec_argv(const char *const *words);
/* Lets the child end. */
void trilha_cli_exec_end(trilha_cli_exec *exec);
/* The same, and frees argv. */
void trilha_cli_exec_done(trilha_cli_exec *exec);

/* A trilha_handler; user is a trilha_cli_exec. */
trilha_status trilha_cli_exec_handle(void *user, const trilha_event *event, trilha_delivery *delivery);

#endif
