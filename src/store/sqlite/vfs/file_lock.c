/* store/sqlite/vfs: SQLite's five lock levels on the database file, with open file description locks. */
#include <errno.h>
#include <fcntl.h>

#include "store/sqlite/vfs/vfs.h"

int trilha_vfs_lock_range(int fd, short type, off_t start, off_t bytes) {
  struct flock range = {.l_type = type, .l_whence = SEEK_SET, .l_start = start, .l_len = bytes};
  if (fcntl(fd, F_OFD_SETLK, &range) == 0) return SQLITE_OK;
  return errno == EAGAIN || errno == EACCES || errno == EINTR || errno == ENOLCK ? SQLITE_BUSY : SQLITE_IOERR_LOCK;
}

int trilha_vfs_lock_of_others(int fd, off_t start, off_t bytes) {
  struct flock range = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = start, .l_len = bytes};
  return fcntl(fd, F_OFD_GETLK, &range) == 0 ? range.l_type : -1;
}

/* A new reader passes through the pending byte, which a writer that waits for EXCLUSIVE keeps locked. */
static int lock_shared(const trilha_vfs_database *d) {
  int rc = trilha_vfs_lock_range(d->lock_fd, F_RDLCK, TRILHA_VFS_PENDING_BYTE, 1);
  if (rc != SQLITE_OK) return rc;
  rc = trilha_vfs_lock_range(d->lock_fd, F_RDLCK, TRILHA_VFS_SHARED_FIRST, TRILHA_VFS_SHARED_BYTES);
  trilha_vfs_lock_range(d->lock_fd, F_UNLCK, TRILHA_VFS_PENDING_BYTE, 1);
  return rc;
}

/* In WAL mode this lock lets the last connection checkpoint and delete the WAL. */
static int lock_exclusive(trilha_vfs_database *d) {
  if (d->shm_attached && !trilha_vfs_may_checkpoint(d)) return SQLITE_BUSY;
  int rc = trilha_vfs_lock_range(d->lock_fd, F_WRLCK, TRILHA_VFS_PENDING_BYTE, 1);
  if (rc != SQLITE_OK) return rc;
  d->lock_level = SQLITE_LOCK_PENDING;
  return trilha_vfs_lock_range(d->lock_fd, F_WRLCK, TRILHA_VFS_SHARED_FIRST, TRILHA_VFS_SHARED_BYTES);
}

int trilha_vfs_lock(trilha_vfs_database *d, int level) {
  if (d->lock_level >= level) return SQLITE_OK;
  int rc;
  if (level == SQLITE_LOCK_SHARED)
    rc = lock_shared(d);
  else if (level == SQLITE_LOCK_RESERVED)
    rc = trilha_vfs_lock_range(d->lock_fd, F_WRLCK, TRILHA_VFS_RESERVED_BYTE, 1);
  else
    rc = lock_exclusive(d);
  if (rc == SQLITE_OK) d->lock_level = level;
  return rc;
}

int trilha_vfs_unlock(trilha_vfs_database *d, int level) {
  if (d->lock_level <= level) return SQLITE_OK;
  off_t released = TRILHA_VFS_LOCK_BYTES;
  if (level == SQLITE_LOCK_SHARED) {
    if (trilha_vfs_lock_range(d->lock_fd, F_RDLCK, TRILHA_VFS_SHARED_FIRST, TRILHA_VFS_SHARED_BYTES) != SQLITE_OK)
      return SQLITE_IOERR_RDLOCK;
    released -= TRILHA_VFS_SHARED_BYTES;
  }
  if (trilha_vfs_lock_range(d->lock_fd, F_UNLCK, TRILHA_VFS_PENDING_BYTE, released) != SQLITE_OK)
    return SQLITE_IOERR_UNLOCK;
  d->lock_level = level;
  return SQLITE_OK;
}

int trilha_vfs_check_reserved(const trilha_vfs_database *d, int *ret_reserved) {
  int type = trilha_vfs_lock_of_others(d->lock_fd, TRILHA_VFS_RESERVED_BYTE, 1);
  *ret_reserved = d->lock_level > SQLITE_LOCK_SHARED || type == F_WRLCK;
  return type < 0 ? SQLITE_IOERR_CHECKRESERVEDLOCK : SQLITE_OK;
}
