/* store/sqlite/vfs: the WAL index (the -shm file): its mapping and its locks, in SQLite's documented layout. */
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "store/sqlite/vfs/vfs.h"

enum {
  WRITE_SLOT = 0,
  CHECKPOINT_SLOT = 1,
  BACKFILL_SLOT = 3, /* read lock 0: a checkpoint holds it exclusively while it copies pages */
  RESET_SLOT = 4,    /* read locks 1 to 4: taken exclusively and together only to reset the WAL */
  RESET_SLOTS = 4,
  BLOCK_BYTES = 4096,
};

/* --- the file --------------------------------------------------------------------------------------------- */

static void close_file(trilha_vfs_database *d) {
  int fd = d->shm_fd;
  d->shm_fd = -1;
  d->shm_read_only = false;
  if (fd >= 0) close(fd);
}

/* A new file gets the database's mode and owner, so that whoever may use the database may use it. */
static int open_file(trilha_vfs_database *d, bool create) {
  struct stat database, st;
  if (d->shm_fd >= 0 && stat(d->shm_path, &st) == 0 && trilha_vfs_is(d->shm_identity, &st)) return SQLITE_OK;
  close_file(d);
  if (fstat(d->lock_fd, &database) != 0) return SQLITE_IOERR_FSTAT;
  mode_t mode = database.st_mode & 0777;
  d->shm_fd = open(d->shm_path, O_RDWR | (create ? O_CREAT : 0) | O_NOFOLLOW | O_CLOEXEC, mode);
  if (d->shm_fd < 0 && (errno == EACCES || errno == EPERM || errno == EROFS)) {
    d->shm_fd = open(d->shm_path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    d->shm_read_only = d->shm_fd >= 0;
  }
  if (d->shm_fd < 0) return SQLITE_CANTOPEN;
  if (fstat(d->shm_fd, &st) != 0) return SQLITE_IOERR_FSTAT;
  d->shm_identity = trilha_vfs_identity_of(&st);
  if (st.st_size == 0 && (st.st_mode & 0777) != mode) (void)!fchmod(d->shm_fd, mode);
  if (geteuid() == 0) (void)!fchown(d->shm_fd, database.st_uid, database.st_gid);
  return SQLITE_OK;
}

/* The descriptor stays open, since closing it would drop the application's locks. */
int trilha_vfs_shm_lock_of_others(trilha_vfs_database *d) {
  if (access(d->shm_path, F_OK) != 0) return errno == ENOENT ? F_UNLCK : -1;
  return open_file(d, false) == SQLITE_OK ? trilha_vfs_lock_of_others(d->shm_fd, TRILHA_VFS_ATTACHED_BYTE, 1) : -1;
}

/* The first user empties the file, since what a crash left in it cannot be trusted; SQLite then rebuilds the index. */
static int attach(trilha_vfs_database *d) {
  int rc = open_file(d, true);
  if (rc != SQLITE_OK) return rc;
  if (!trilha_vfs_is_in_place(d)) return TRILHA_SQLITE_FILES_REPLACED;
  int others = trilha_vfs_lock_of_others(d->shm_fd, TRILHA_VFS_ATTACHED_BYTE, 1);
  if (others < 0) return SQLITE_IOERR_LOCK;
  if (others == F_WRLCK) return SQLITE_BUSY;
  if (others == F_UNLCK) {
    if (d->shm_read_only) return SQLITE_READONLY_CANTINIT;
    rc = trilha_vfs_lock_range(d->shm_fd, F_WRLCK, TRILHA_VFS_ATTACHED_BYTE, 1);
    if (rc == SQLITE_OK && ftruncate(d->shm_fd, 0) != 0) rc = SQLITE_IOERR_SHMOPEN;
  }
  if (rc == SQLITE_OK) rc = trilha_vfs_lock_range(d->shm_fd, F_RDLCK, TRILHA_VFS_ATTACHED_BYTE, 1);
  if (rc == SQLITE_OK) rc = trilha_vfs_claim_index(d);
  d->shm_attached = rc == SQLITE_OK;
  if (!d->shm_attached) trilha_vfs_lock_range(d->shm_fd, F_UNLCK, TRILHA_VFS_ATTACHED_BYTE, 1);
  return rc;
}

/* Every block is allocated now, because a full disk under a mapping would raise SIGBUS. */
static int grow_file(const trilha_vfs_database *d, off_t from, off_t to) {
  for (off_t end = from - from % BLOCK_BYTES + BLOCK_BYTES; end <= to; end += BLOCK_BYTES)
    if (pwrite(d->shm_fd, "", 1, end - 1) != 1) return SQLITE_IOERR_SHMSIZE;
  return SQLITE_OK;
}

/* A mapping starts at a page boundary, and a page may be larger than a region. */
static int map_next_region(trilha_vfs_database *d, int region_bytes) {
  off_t offset = (off_t)d->region_count * region_bytes, lead = offset % sysconf(_SC_PAGESIZE);
  size_t bytes = (size_t)(lead + region_bytes);
  void *address =
      mmap(NULL, bytes, PROT_READ | (d->shm_read_only ? 0 : PROT_WRITE), MAP_SHARED, d->shm_fd, offset - lead);
  if (address == MAP_FAILED) return SQLITE_IOERR_SHMMAP;
  if (trilha_vfs_add_region(d, (trilha_vfs_mapping){address, bytes})) return SQLITE_OK;
  munmap(address, bytes);
  return SQLITE_IOERR_NOMEM;
}

static int map_through(trilha_vfs_database *d, int region, int region_bytes, bool extend) {
  struct stat st;
  off_t needed = ((off_t)region + 1) * region_bytes;
  if (fstat(d->shm_fd, &st) != 0) return SQLITE_IOERR_SHMSIZE;
  if (st.st_size < needed && !extend) return SQLITE_OK;
  int rc = grow_file(d, st.st_size, needed);
  while (rc == SQLITE_OK && d->region_count <= region) rc = map_next_region(d, region_bytes);
  return rc;
}

int trilha_vfs_shm_map(trilha_vfs_database *d, int region, int region_bytes, bool extend, void volatile **ret_address) {
  int rc = d->shm_attached ? SQLITE_OK : attach(d);
  if (rc == SQLITE_OK && region >= d->region_count) rc = map_through(d, region, region_bytes, extend);
  *ret_address = NULL;
  if (region < d->region_count) *ret_address = d->regions[region].address + d->regions[region].bytes - region_bytes;
  return rc == SQLITE_OK && d->shm_read_only ? SQLITE_READONLY : rc;
}

/* SQLite asks for removal only under the database's exclusive lock, when nobody else has locks to lose. */
void trilha_vfs_shm_unmap(trilha_vfs_database *d, bool remove) {
  trilha_vfs_drop_regions(d);
  if (d->shm_attached) trilha_vfs_release_index(d);
  d->shm_attached = d->excludes_checkpoints = false;
  d->exclusive_slots = 0;
  if (d->shm_fd < 0) return;
  if (remove) unlink(d->shm_path);
  trilha_vfs_lock_range(d->shm_fd, F_UNLCK, TRILHA_VFS_FIRST_SLOT_BYTE, SQLITE_SHM_NLOCK + 1);
  if (remove) close_file(d);
}

/* --- locks ------------------------------------------------------------------------------------------------ */

static int lock_slots(const trilha_vfs_database *d, short type, int slot, int count) {
  return trilha_vfs_lock_range(d->shm_fd, type, TRILHA_VFS_FIRST_SLOT_BYTE + slot, count);
}

static bool holds(const trilha_vfs_database *d, int slot) {
  return (d->exclusive_slots >> slot & 1U) != 0;
}

static unsigned mask_of(int slot, int count) {
  return ((1U << count) - 1U) << slot;
}

static int unlock(trilha_vfs_database *d, int slot, int count) {
  d->exclusive_slots &= ~mask_of(slot, count);
  int rc = lock_slots(d, F_UNLCK, slot, count);
  if (d->excludes_checkpoints && slot == RESET_SLOT) {
    d->excludes_checkpoints = false;
    lock_slots(d, F_UNLCK, CHECKPOINT_SLOT, 1);
  }
  return rc;
}

/* SQLite's WAL-reset bug: a checkpoint reads the index header, another connection resets the WAL, and the checkpoint
 * then marks frames of the new WAL as copied. Both roles are closed here, so one Trilha connection in the race is
 * enough. SQLite takes SQLITE_BUSY as "not now" in both: the writer appends, and the checkpoint copies nothing.
 *   - As the writer: never reset the WAL while a checkpoint runs.
 *   - As the checkpointer: copy nothing if the WAL was reset since the checkpoint began. */
static int check_exclusive(trilha_vfs_database *d, int slot, int count) {
  if (slot == RESET_SLOT && count == RESET_SLOTS && !holds(d, CHECKPOINT_SLOT)) {
    d->excludes_checkpoints = lock_slots(d, F_RDLCK, CHECKPOINT_SLOT, 1) == SQLITE_OK;
    return d->excludes_checkpoints ? SQLITE_OK : SQLITE_BUSY;
  }
  if (count != 1) return SQLITE_OK;
  if (slot == CHECKPOINT_SLOT) d->salt_at_checkpoint = trilha_vfs_wal_salt(d);
  if (slot == BACKFILL_SLOT && holds(d, CHECKPOINT_SLOT)) {
    bool reset = !holds(d, WRITE_SLOT) && d->salt_at_checkpoint != trilha_vfs_wal_salt(d);
    return reset || !trilha_vfs_may_checkpoint(d) ? SQLITE_BUSY : SQLITE_OK;
  }
  return slot != WRITE_SLOT || trilha_vfs_may_write(d) ? SQLITE_OK : TRILHA_SQLITE_FILES_REPLACED;
}

int trilha_vfs_shm_lock(trilha_vfs_database *d, int slot, int count, int flags) {
  if (d->shm_fd < 0) return SQLITE_IOERR_SHMLOCK;
  if ((flags & SQLITE_SHM_UNLOCK) != 0) return unlock(d, slot, count);
  if ((flags & SQLITE_SHM_SHARED) != 0) return lock_slots(d, F_RDLCK, slot, count);
  int rc = d->shm_read_only ? SQLITE_BUSY : lock_slots(d, F_WRLCK, slot, count);
  if (rc != SQLITE_OK) return rc;
  d->exclusive_slots |= mask_of(slot, count);
  rc = check_exclusive(d, slot, count);
  if (rc != SQLITE_OK) unlock(d, slot, count);
  return rc;
}
