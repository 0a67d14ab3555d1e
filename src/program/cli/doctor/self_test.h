/* cli/self_test: `trilha doctor --self-test`. */
#ifndef TRILHA_CLI_DOCTOR_SELF_TEST_H
#define TRILHA_CLI_DOCTOR_SELF_TEST_H

#include "doctor/doctor.h"

/* Tries this machine in a temporary folder, and reports one finding for each check. It forks, so the process must have
 * no other thread and no open store. */
void trilha_cli_self_test(void (*visit)(void *user, const trilha_finding *finding), void *user);

#endif
