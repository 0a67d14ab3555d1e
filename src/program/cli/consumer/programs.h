/* cli/programs: the copies of a handler program, one for each concurrent call. Private header. */
#ifndef TRILHA_CLI_CONSUMER_PROGRAMS_H
#define TRILHA_CLI_CONSUMER_PROGRAMS_H

#include "cli/consumer/exec.h"

typedef struct trilha_cli_programs {
  trilha_cli_exec *all; /* they borrow the model's command */
  size_t *idle;         /* indexes of `all` */
  size_t count, idle_count;
  pthread_mutex_t mutex; /* guards `idle`, and the printing of warnings */
  pthread_cond_t returned;
} trilha_cli_programs;

/* Call trilha_cli_programs_done() also after an error. IO (COMMAND_FAILED): the limit of open files is too low. */
trilha_status trilha_cli_programs_init(trilha_cli_programs *programs, const trilha_cli_exec *model, size_t count,
                                       trilha_error *error) TRILHA_MUST_USE;
/* Starts the long-lived programs, so that one that cannot start fails no event. */
trilha_status trilha_cli_programs_start(trilha_cli_programs *programs, trilha_error *error) TRILHA_MUST_USE;
/* A thread-safe trilha_handler; user is a trilha_cli_programs. */
trilha_status trilha_cli_programs_handle(void *user, const trilha_event *event, trilha_delivery *delivery);
/* After the run: returns the error of a program that could not be started again. */
trilha_status trilha_cli_programs_check(const trilha_cli_programs *programs, trilha_error *error) TRILHA_MUST_USE;
/* Lets the programs end. A zeroed struct is allowed. */
void trilha_cli_programs_done(trilha_cli_programs *programs);

#endif
