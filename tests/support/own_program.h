/* tests/support/own_program: for tests whose roles are processes of their own. */
#ifndef TRILHA_TESTS_SUPPORT_OWN_PROGRAM_H
#define TRILHA_TESTS_SUPPORT_OWN_PROGRAM_H

#include <limits.h>
#include <unistd.h>

/* Where this program lies, to be started again. /proc/self/exe itself is the last resort: under valgrind that is
 * valgrind, who answers readlink() with the program. */
static inline char *trilha_own_program(void) {
  static char path[PATH_MAX];
  ssize_t size = readlink("/proc/self/exe", path, sizeof path - 1);
  path[size > 0 ? size : 0] = '\0';
  /* In a chroot, after a change of mount namespace, the link shows the path as it is outside. */
  static char link[] = "/proc/self/exe";
  return access(path, X_OK) == 0 ? path : link;
}

#endif
