/* os/system_linux: what Linux tells about itself and its file systems. */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "os/os.h"

const clockid_t trilha_os_boot_clock = CLOCK_BOOTTIME;

static ssize_t read_start(const char *path, char *out, size_t size) {
  const int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return -1;
  const ssize_t got = read(fd, out, size);
  close(fd);
  return got;
}

void trilha_os_boot_id(char out[37]) {
  out[read_start("/proc/sys/kernel/random/boot_id", out, 36) == 36 ? 36 : 0] = '\0';
}

bool trilha_os_random(void *out, size_t size) {
  for (size_t done = 0; done < size;) {
    const ssize_t got = getrandom((char *)out + done, size - done, 0);
    if (got <= 0 && !(got < 0 && errno == EINTR)) return false;
    if (got > 0) done += (size_t)got;
  }
  return true;
}

void trilha_os_program_path(char *out, size_t size) {
  const ssize_t got = readlink("/proc/self/exe", out, size - 1);
  out[got < 0 ? 0 : got] = '\0';
}

/* The usual soft limit of 1,024 is too low for forty SQLite sources. The hard limit can be a billion, which would stall
 * a child program that closes every possible descriptor. */
void trilha_os_raise_file_limit(void) {
  enum { OPEN_FILES = 65536 };
  struct rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= OPEN_FILES) return;
  limit.rlim_cur = limit.rlim_max < OPEN_FILES ? limit.rlim_max : OPEN_FILES;
  setrlimit(RLIMIT_NOFILE, &limit);
}

int trilha_os_sync(int fd) {
  return fsync(fd);
}

void trilha_os_drop_cache(int fd) {
  posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
}

trilha_os_volume trilha_os_volume_of(const char *path) {
  static const uint32_t network[] = {0x6969 /* NFS */,      0x517B /* SMB */,      0xFF534D42 /* CIFS */,
                                     0xFE534D42 /* SMB2 */, 0x00C36400 /* Ceph */, 0x5346414F /* AFS */};
  struct statfs volume;
  if (statfs(path, &volume) != 0) return TRILHA_OS_ORDINARY;
  const uint32_t type = (uint32_t)volume.f_type;
  for (size_t i = 0; i < sizeof network / sizeof network[0]; i++)
    if (type == network[i]) return TRILHA_OS_NETWORK;
  if (type == OVERLAYFS_SUPER_MAGIC) return TRILHA_OS_CONTAINER;
  return type == TMPFS_MAGIC ? TRILHA_OS_MEMORY : TRILHA_OS_ORDINARY;
}

bool trilha_os_each_mount(trilha_os_mounts table, void (*visit)(const char *folder, void *user), void *user) {
  char line[4096];
  struct mntent entry;
  FILE *file = setmntent(table == TRILHA_OS_FSTAB ? "/etc/fstab" : "/proc/self/mounts", "re");
  if (file == NULL) return false;
  while (getmntent_r(file, &entry, line, sizeof line) != NULL) visit(entry.mnt_dir, user);
  endmntent(file);
  return true;
}
