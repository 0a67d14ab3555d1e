/* os: a faulty system for LD_PRELOAD. OS_FAULT names what is wrong with it. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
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

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the names are glibc's
__attribute__((visibility("default"))) int statfs64(const char *path, struct statfs64 *ret_volume) {
  enum { NFS = 0x6969 };
  int (*real)(const char *, struct statfs64 *) = NULL;
  void *address = dlsym(RTLD_NEXT, "statfs64");
  memcpy(&real, &address, sizeof real);
  const int rc = real(path, ret_volume);
  if (rc == 0 && has_fault("network volume")) ret_volume->f_type = NFS;
  return rc;
}

/* OS_BOOT_ID names a file with another host's boot id. */
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the names are glibc's
__attribute__((visibility("default"))) int open64(const char *path, int flags, ...) {
  va_list arguments;
  va_start(arguments, flags);
  const mode_t mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(arguments, mode_t) : 0;
  va_end(arguments);
  const char *boot_id = getenv("OS_BOOT_ID");
  const bool is_replaced = boot_id != NULL && strcmp(path, "/proc/sys/kernel/random/boot_id") == 0;
  return openat(AT_FDCWD, is_replaced ? boot_id : path, flags, mode);
}
