/* os/windows: a process ends with a number, never with a signal. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_SYS_WAIT_H
#define TRILHA_OS_WINDOWS_INCLUDE_SYS_WAIT_H

#define WIFEXITED(status)   1
#define WIFSIGNALED(status) 0
#define WEXITSTATUS(status) (status)
#define WTERMSIG(status)    0

#endif
