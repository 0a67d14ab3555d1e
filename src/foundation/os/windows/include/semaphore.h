/* os/windows: only the type, because portable.c makes semaphores of condition variables. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_SEMAPHORE_H
#define TRILHA_OS_WINDOWS_INCLUDE_SEMAPHORE_H

typedef int sem_t;

#endif
