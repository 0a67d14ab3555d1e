/* store/sqlite/vfs: the SQLite VFS of Trilha's connections. Private header.
 *
 * Reads, writes and fsyncs go to the process's default VFS. This layer replaces its locking: the same bytes are locked,
 * but with open file description (OFD) locks. Those belong to one connection, survive any close() elsewhere in the
 * process, and conflict with the POSIX locks of every other SQLite connection, in this process too.
 * See docs/adr/0034-own-sqlite-locks.md. */
#ifndef TRILHA_STORE_SQLITE_VFS_VFS_H
#define TRILHA_STORE_SQLITE_VFS_VFS_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/types.h>

/* The result of a first read, a write or a commit when the database, its -wal or its -shm file is no longer the one at
 * its path. */
#define TRILHA_SQLITE_FILES_REPLACED SQLITE_IOERR_VNODE
/* The results of a first read, which borrow codes that SQLite's own VFSs do not return. The WAL beside the database is
 * another file's; or the database is open with another WAL index, as under another name. */
#define TRILHA_SQLITE_FOREIGN_WAL SQLITE_IOERR_DIR_CLOSE
#define TRILHA_SQLITE_SECOND_NAME SQLITE_IOERR_CONVPATH

/* The byte of the database's header that has its journal mode, and its values. */
enum { TRILHA_SQLITE_VERSION_OFFSET = 19, TRILHA_SQLITE_ROLLBACK_VERSION = 1, TRILHA_SQLITE_WAL_VERSION = 2 };

/* Lock bytes of the database file, fixed by SQLite's file format. */
enum {
  TRILHA_VFS_PENDING_BYTE = 0x40000000,
  TRILHA_VFS_RESERVED_BYTE = TRILHA_VFS_PENDING_BYTE + 1,
  TRILHA_VFS_SHARED_FIRST = TRILHA_VFS_PENDING_BYTE + 2,
  TRILHA_VFS_SHARED_BYTES = 510,
  TRILHA_VFS_LOCK_BYTES = 512,
};

/* Lock bytes of the -shm file. Every user of the index holds a shared lock on the last one. */
enum { TRILHA_VFS_FIRST_SLOT_BYTE = 120, TRILHA_VFS_ATTACHED_BYTE = TRILHA_VFS_FIRST_SLOT_BYTE + SQLITE_SHM_NLOCK };

typedef struct trilha_vfs_identity {
  dev_t device;
  ino_t inode;
} trilha_vfs_identity;

static inline trilha_vfs_identity trilha_vfs_identity_of(const struct stat *st) {
  return (trilha_vfs_identity){st->st_dev, st->st_ino};
}

static inline bool trilha_vfs_is(trilha_vfs_identity identity, const struct stat *st) {
  return identity.device == st->st_dev && identity.inode == st->st_ino;
}

typedef struct trilha_vfs_mapping {
  char *address;
  size_t bytes;
} trilha_vfs_mapping;

/* One connection's open database file. It may outlive the connection: see descriptors.c. */
typedef struct trilha_vfs_database {
  struct trilha_vfs_database *next; /* `next` and `in_use` are guarded by the list's mutex */
  bool in_use;
  bool inherited; /* from the parent process: its descriptors are closed, and every lock fails */
  bool is_mixed;  /* replaced while it was opened: the descriptors may be of two files, and only wait to be closed */

  sqlite3_vfs *inner_vfs;
  sqlite3_file *inner; /* does the I/O; never locked */
  const char *path;    /* from sqlite3_create_filename() */
  char *wal_path, *shm_path;
  int open_flags, granted_flags;
  trilha_vfs_identity identity;
  int lock_fd;
  int lock_level;

  sqlite3_file *wal; /* NULL while the connection has no WAL open */
  trilha_vfs_identity wal_identity;
  bool wal_header_checked;

  int shm_fd; /* -1: not open */
  trilha_vfs_identity shm_identity;
  bool shm_read_only;
  bool shm_attached; /* holds the shared lock that keeps others from truncating the file */
  trilha_vfs_mapping *regions;
  int region_count;
  unsigned exclusive_slots;    /* bit n: WAL lock n is held exclusively */
  bool excludes_checkpoints;   /* while this connection resets the WAL */
  uint64_t salt_at_checkpoint; /* of the WAL when this connection took the checkpoint lock */
} trilha_vfs_database;

/* Functions that return an int return an SQLite result code. */

/* descriptors.c */
int trilha_vfs_database_open(sqlite3_vfs *inner_vfs, const char *path, int flags, trilha_vfs_database **ret_database);
void trilha_vfs_database_close(trilha_vfs_database *take_database);
/* The mappings change under the list's mutex, so that a fork() sees them whole. False: out of memory. */
bool trilha_vfs_add_region(trilha_vfs_database *d, trilha_vfs_mapping mapping);
void trilha_vfs_drop_regions(trilha_vfs_database *d);

/* file_lock.c: `type` is F_RDLCK, F_WRLCK or F_UNLCK. Never waits: SQLITE_BUSY on a conflict. */
int trilha_vfs_lock_range(int fd, short type, off_t start, off_t bytes);
/* The type of a lock that someone else holds in the range, F_UNLCK for none, or -1. */
int trilha_vfs_lock_of_others(int fd, off_t start, off_t bytes);
int trilha_vfs_lock(trilha_vfs_database *d, int level);
int trilha_vfs_unlock(trilha_vfs_database *d, int level);
int trilha_vfs_check_reserved(const trilha_vfs_database *d, int *ret_reserved);

/* admission.c */
/* The header's journal mode as it is in the file now: 0 in an empty file, and -1 if it cannot be read. */
int trilha_vfs_format_version(const trilha_vfs_database *d);
/* Takes the shared lock, unless the WAL at this name is not the database's. May wait for two seconds. */
int trilha_vfs_admit(trilha_vfs_database *d);
/* Shows other connections of this VFS which -shm file this one uses, and fails if they use another. */
int trilha_vfs_claim_index(const trilha_vfs_database *d);
void trilha_vfs_release_index(const trilha_vfs_database *d);

/* wal_index.c: the -shm file, as sqlite3_io_methods specifies it. */
int trilha_vfs_shm_map(trilha_vfs_database *d, int region, int region_bytes, bool extend, void volatile **ret_address);
int trilha_vfs_shm_lock(trilha_vfs_database *d, int slot, int count, int flags);
void trilha_vfs_shm_unmap(trilha_vfs_database *d, bool remove);
/* As trilha_vfs_lock_of_others(), for the lock that every user of the file holds. Creates no file. */
int trilha_vfs_shm_lock_of_others(trilha_vfs_database *d);

/* wal_guard.c */
/* The salt in the WAL index, which changes whenever the WAL is reset; 0 while the index is not mapped. */
uint64_t trilha_vfs_wal_salt(const trilha_vfs_database *d);
/* Holding the write lock: whether the next open of the database would find a frame written now. */
bool trilha_vfs_may_write(trilha_vfs_database *d);
/* If false, the names of its journal, WAL and index may lead to another database's files. */
bool trilha_vfs_is_in_place(const trilha_vfs_database *d);
/* After a commit: whether the database, the WAL and its index are still at their paths. */
bool trilha_vfs_commit_is_reachable(const trilha_vfs_database *d);
/* After a failed sync of the WAL: writes its committed frames again, so that the next sync covers them. */
void trilha_vfs_rewrite_wal(const trilha_vfs_database *d);
/* Whether this connection's WAL is still the database's only history, so that copying it in is safe. */
bool trilha_vfs_may_checkpoint(const trilha_vfs_database *d);
/* If another database has taken this one's place, renames this connection's WAL and removes its index. */
void trilha_vfs_set_wal_aside(const trilha_vfs_database *d);

#endif
