/* cli/self_checks: what `trilha doctor --self-test` tries. */
#ifndef TRILHA_CLI_DOCTOR_SELF_CHECKS_H
#define TRILHA_CLI_DOCTOR_SELF_CHECKS_H

#include "trilha/error.h"

/* Each needs a process of its own, in a folder for its files. It releases nothing, and may hang if the machine is at
 * fault: the caller ends that process's group. False: `error` says what went wrong. */
bool trilha_cli_check_locks(trilha_error *error);
bool trilha_cli_check_wake_ups(trilha_error *error);
bool trilha_cli_check_killed_writer(trilha_error *error);
bool trilha_cli_check_files(trilha_error *error);
/* What a process that a check has started runs. */
void trilha_cli_check_task(const char *task, int out);

#endif
