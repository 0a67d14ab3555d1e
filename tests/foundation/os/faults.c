/* os: a faulty system for LD_PRELOAD. OS_FAULT names what is wrong with it. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool has_fault(const char *name) {
  const char *fault = getenv("OS_FAULT");
  return fault != NULL && strcmp(fault, name) == 0;
}

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the names are glibc's
__attribute__((visibility("default"))) int fcntl64(int fd, int command, ...) {
  va_list arguments;
  va_start(arguments, command);
  void *argument = va_arg(arguments, void *);
  va_end(arguments);
  if (command == F_OFD_SETLK && has_fault("locks do nothing")) return 0;
  if (command == F_OFD_SETLK && has_fault("locks crash")) (void)raise(SIGKILL);
  if (command == F_OFD_SETLK && has_fault("locks interrupt") && kill(getppid(), SIGINT) == 0) pause();
  if (command == F_OFD_SETLK && has_fault("no locks")) {
    errno = ENOLCK;
    return -1;
  }
  int (*real)(int, int, ...) = NULL;
  void *address = dlsym(RTLD_NEXT, "fcntl64");
  memcpy(&real, &address, sizeof real);
  return real(fd, command, argument);
}
