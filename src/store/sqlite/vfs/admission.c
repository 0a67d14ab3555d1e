/* store/sqlite/vfs: admits a connection only to the WAL that belongs to its database.
 *
 * SQLite finds the WAL and its index by the database's name, and checks neither. So it applies the WAL of a replaced
 * file to the new one, and gives each name of one file a WAL of its own. */
#include <fcntl.h>
#include <unistd.h>

#include "base/clock.h"
#include "os/os.h"
#include "store/sqlite/vfs/vfs.h"

enum {
  SECOND_NAME_WAIT_MS = 2000, /* for a connection that is opening or closing, and so locks only the database */
  PAUSE_MS_MAX = 8,
  /* Bytes of the database that SQLite never locks. Each stands for one -shm file. */
  FIRST_NAME_BYTE = TRILHA_VFS_PENDING_BYTE + TRILHA_VFS_LOCK_BYTES,
  NAME_BITS = 29,
  NAME_BYTES = 1 << NAME_BITS,
};

static bool is_lock(int type) {
  return type == F_RDLCK || type == F_WRLCK;
}

int trilha_vfs_format_version(const trilha_vfs_database *d) {
  unsigned char version = 0;
  return pread(d->lock_fd, &version, 1, TRILHA_SQLITE_VERSION_OFFSET) < 0 ? -1 : version;
}

/* --- the first lock ---------------------------------------------------------------------------------------- */

/* SQLite marks a file as a WAL database before it creates the WAL, and removes the WAL before it clears the mark. */
static bool has_foreign_wal(trilha_vfs_database *d) {
  struct stat st;
  return (stat(d->wal_path, &st) == 0 && st.st_size > 0) || is_lock(trilha_vfs_shm_lock_of_others(d));
}

/* The database has neither a hard link nor a mount of its own, and was used under this name. */
static bool has_only_this_name(const trilha_vfs_database *d) {
  struct stat database, shm;
  return fstat(d->lock_fd, &database) == 0 && database.st_nlink == 1 && stat(d->shm_path, &shm) == 0 &&
         shm.st_dev == database.st_dev;
}

/* A connection to a WAL database keeps one lock on the database and one on its -shm file. Only a reader that may not
 * write an unused -shm file leaves that unlocked. */
static bool is_used_without_this_index(trilha_vfs_database *d) {
  return is_lock(trilha_vfs_lock_of_others(d->lock_fd, TRILHA_VFS_SHARED_FIRST, TRILHA_VFS_SHARED_BYTES)) &&
         trilha_vfs_shm_lock_of_others(d) == F_UNLCK && !has_only_this_name(d);
}

static int check_files(trilha_vfs_database *d) {
  const int version = trilha_vfs_format_version(d);
  int rc = SQLITE_OK;
  if (version == TRILHA_SQLITE_ROLLBACK_VERSION && has_foreign_wal(d)) rc = TRILHA_SQLITE_FOREIGN_WAL;
  if (version == TRILHA_SQLITE_WAL_VERSION && is_used_without_this_index(d)) rc = TRILHA_SQLITE_SECOND_NAME;
  return rc == SQLITE_OK || trilha_vfs_is_in_place(d) ? rc : TRILHA_SQLITE_FILES_REPLACED;
}

/* It pauses without a lock, and for a random time, so that two connections that open together do not wait for each
 * other. */
int trilha_vfs_admit(trilha_vfs_database *d) {
  for (int waited_ms = 0;;) {
    unsigned char random = 0;
    int rc = trilha_vfs_lock(d, SQLITE_LOCK_SHARED);
    if (rc != SQLITE_OK || (rc = check_files(d)) == SQLITE_OK) return rc;
    trilha_vfs_unlock(d, SQLITE_LOCK_NONE);
    if (rc != TRILHA_SQLITE_SECOND_NAME || waited_ms >= SECOND_NAME_WAIT_MS) return rc;
    sqlite3_randomness(sizeof random, &random);
    waited_ms += sqlite3_sleep(1 + random % PAUSE_MS_MAX);
  }
}

/* --- the index that a connection uses ---------------------------------------------------------------------- */

/* The index is shared memory, so on a network file system each host has its own. Elsewhere the boot id is left out,
 * because some containers invent one. */
static off_t name_byte(const trilha_vfs_database *d) {
  const uint64_t golden = UINT64_C(0x9e3779b97f4a7c15);
  uint64_t hash = ((uint64_t)d->shm_identity.device * golden + (uint64_t)d->shm_identity.inode) * golden;
  char boot_id[37] = "";
  if (trilha_os_volume_of(d->path) == TRILHA_OS_NETWORK) trilha_clock_boot_id(boot_id);
  for (const char *c = boot_id; *c != '\0'; c++) hash = (hash + (unsigned char)*c) * golden;
  return FIRST_NAME_BYTE + (off_t)(hash >> (64 - NAME_BITS));
}

static bool is_taken(const trilha_vfs_database *d, off_t from, off_t to) {
  return from < to && is_lock(trilha_vfs_lock_of_others(d->lock_fd, from, to - from));
}

/* The first lock's check passes once any program uses this name's index, such as the application beside Trilha in a
 * second container. */
int trilha_vfs_claim_index(const trilha_vfs_database *d) {
  const off_t own = name_byte(d);
  const int rc = trilha_vfs_lock_range(d->lock_fd, F_RDLCK, own, 1);
  if (rc != SQLITE_OK) return rc;
  if (!is_taken(d, FIRST_NAME_BYTE, own) && !is_taken(d, own + 1, (off_t)FIRST_NAME_BYTE + NAME_BYTES))
    return SQLITE_OK;
  trilha_vfs_release_index(d);
  return TRILHA_SQLITE_SECOND_NAME;
}

void trilha_vfs_release_index(const trilha_vfs_database *d) {
  trilha_vfs_lock_range(d->lock_fd, F_UNLCK, FIRST_NAME_BYTE, NAME_BYTES);
}
