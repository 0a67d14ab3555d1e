/* Preloaded: while the file `hang` exists, flushing a file below a folder named `hung` does not return. */
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int flush(int fd) {
  char link[64], path[4096] = "";
  (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  if (readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/hung/") != NULL)
    while (access("hang", F_OK) == 0) sleep(1);
  return (int)syscall(SYS_fsync, fd);
}

__attribute__((visibility("default"))) int fsync(int fd) {
  return flush(fd);
}

__attribute__((visibility("default"))) int fdatasync(int fildes) {
  return flush(fildes);
}
