/* os/windows: yielding the processor. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_SCHED_H
#define TRILHA_OS_WINDOWS_INCLUDE_SCHED_H

#define sched_yield trilha_windows_sched_yield
int sched_yield(void);

#endif
