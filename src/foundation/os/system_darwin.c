/* os/system_darwin: what macOS tells about itself and its file systems. No test can run this file, so it stays small.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <mach-o/dyld.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/sysctl.h>
#include <unistd.h>

#include "os/os.h"

const clockid_t trilha_os_boot_clock = CLOCK_MONOTONIC_RAW;

void trilha_os_boot_id(char out[37]) {
  size_t size = 37;
  const bool known = sysctlbyname("kern.bootsessionuuid", out, &size, NULL, 0) == 0 && size >= 36;
  out[known ? 36 : 0] = '\0';
}

bool trilha_os_random(void *out, size_t size) {
  arc4random_buf(out, size);
  return true;
}

void trilha_os_program_path(char *out, size_t size) {
  char started[PATH_MAX], real[PATH_MAX];
  uint32_t room = sizeof started;
  const bool known = _NSGetExecutablePath(started, &room) == 0 && realpath(started, real) != NULL;
  snprintf(out, size, "%s", known ? real : "");
}

void trilha_os_leave_process_one(void) {}

/* The default is 256. */
void trilha_os_raise_file_limit(void) {
  struct rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= FD_SETSIZE) return;
  limit.rlim_cur = limit.rlim_max < FD_SETSIZE ? limit.rlim_max : FD_SETSIZE;
  setrlimit(RLIMIT_NOFILE, &limit);
}

/* fsync() alone leaves the data in the drive's cache. It is all that some file systems have, such as SMB. */
int trilha_os_sync(int fd) {
  if (fcntl(fd, F_FULLFSYNC) != -1) return 0;
  return errno == ENOTSUP || errno == EOPNOTSUPP || errno == EINVAL || errno == ENOTTY ? fsync(fd) : -1;
}

void trilha_os_drop_cache(int fd) {}

trilha_os_volume trilha_os_volume_of(const char *path) {
  struct statfs volume;
  if (statfs(path, &volume) != 0) return TRILHA_OS_ORDINARY;
  if ((volume.f_flags & MNT_LOCAL) == 0) return TRILHA_OS_NETWORK;
  return strcmp(volume.f_fstypename, "tmpfs") == 0 ? TRILHA_OS_MEMORY : TRILHA_OS_ORDINARY;
}

/* A Mac mounts volumes without /etc/fstab. */
bool trilha_os_each_mount(trilha_os_mounts table, void (*visit)(const char *folder, void *user), void *user) {
  struct statfs *volumes = NULL;
  const int count = table == TRILHA_OS_MOUNTED ? getmntinfo_r_np(&volumes, MNT_NOWAIT) : 0;
  for (int i = 0; i < count; i++) visit(volumes[i].f_mntonname, user);
  free(volumes);
  return count > 0;
}
