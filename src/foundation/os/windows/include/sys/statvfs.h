/* os/windows: the free space of a volume. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_SYS_STATVFS_H
#define TRILHA_OS_WINDOWS_INCLUDE_SYS_STATVFS_H

#define statvfs trilha_windows_statvfs

struct statvfs {
  uint64_t f_bavail, f_frsize, f_blocks;
};

int statvfs(const char *path, struct statvfs *out);

#endif
