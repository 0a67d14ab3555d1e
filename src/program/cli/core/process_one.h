/* cli/process_one: the duties of process 1 in a container that has no init. Room: cli. */
#ifndef TRILHA_CLI_CORE_PROCESS_ONE_H
#define TRILHA_CLI_CORE_PROCESS_ONE_H

/* In process 1, forks and returns only in the child. The parent forwards signals, reaps orphans, and exits with the
 * child's status (128 + N after signal N). Does nothing in any other process. Call it before the first thread starts.
 */
void trilha_cli_leave_process_one(void);

#endif
