/* store/sqlite/vfs: the VFS and its file methods: I/O goes to the default VFS, locks to this folder's own code. */
#include "store/sqlite/vfs/vfs.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>

#include "store/sqlite/safety.h"

typedef struct file {
  sqlite3_file base; /* first */
  sqlite3_file *inner;
  trilha_vfs_database *database; /* set for a database file */
  trilha_vfs_database *wal_of;   /* set for a WAL */
} file;

/* SQLite keeps its VFS list for the whole process, and links this struct into it. */
static struct {
  pthread_once_t once;
  sqlite3_vfs vfs;
} registration = {PTHREAD_ONCE_INIT, {0}};

static const char vfs_name[] = "trilha";

static file *file_of(sqlite3_file *f) {
  return (file *)(void *)f;
}

static sqlite3_file *inner_of(sqlite3_file *f) {
  return file_of(f)->inner;
}

static sqlite3_vfs *inner_vfs(void) {
  sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
  return strcmp(vfs->zName, vfs_name) == 0 ? sqlite3_vfs_find("unix") : vfs;
}

/* --- methods that pass through ---------------------------------------------------------------------------- */

static int read_file(sqlite3_file *f, void *data, int bytes, sqlite3_int64 offset) {
  return inner_of(f)->pMethods->xRead(inner_of(f), data, bytes, offset);
}

static int write_file(sqlite3_file *f, const void *data, int bytes, sqlite3_int64 offset) {
  return inner_of(f)->pMethods->xWrite(inner_of(f), data, bytes, offset);
}

static int truncate_file(sqlite3_file *f, sqlite3_int64 bytes) {
  return inner_of(f)->pMethods->xTruncate(inner_of(f), bytes);
}

static int sync_file(sqlite3_file *f, int flags) {
  const int rc = inner_of(f)->pMethods->xSync(inner_of(f), flags);
  if (rc == SQLITE_OK || file_of(f)->wal_of == NULL) return rc;
  const int cause = errno; /* SQLite reports it */
  trilha_vfs_rewrite_wal(file_of(f)->wal_of);
  errno = cause;
  return rc;
}

static int file_size(sqlite3_file *f, sqlite3_int64 *ret_bytes) {
  return inner_of(f)->pMethods->xFileSize(inner_of(f), ret_bytes);
}

static int sector_size(sqlite3_file *f) {
  return inner_of(f)->pMethods->xSectorSize(inner_of(f));
}

static int device_characteristics(sqlite3_file *f) {
  return inner_of(f)->pMethods->xDeviceCharacteristics(inner_of(f));
}

static int fetch(sqlite3_file *f, sqlite3_int64 offset, int bytes, void **ret_address) {
  *ret_address = NULL;
  if (inner_of(f)->pMethods->iVersion < 3) return SQLITE_OK;
  return inner_of(f)->pMethods->xFetch(inner_of(f), offset, bytes, ret_address);
}

static int unfetch(sqlite3_file *f, sqlite3_int64 offset, void *address) {
  if (inner_of(f)->pMethods->iVersion < 3) return SQLITE_OK;
  return inner_of(f)->pMethods->xUnfetch(inner_of(f), offset, address);
}

static int delete_path(sqlite3_vfs *vfs, const char *path, int sync_folder) {
  sqlite3_vfs *inner = inner_vfs();
  return inner->xDelete(inner, path, sync_folder);
}

static int access_path(sqlite3_vfs *vfs, const char *path, int flags, int *ret_allowed) {
  sqlite3_vfs *inner = inner_vfs();
  return inner->xAccess(inner, path, flags, ret_allowed);
}

static int full_path(sqlite3_vfs *vfs, const char *path, int size, char *out) {
  sqlite3_vfs *inner = inner_vfs();
  return inner->xFullPathname(inner, path, size, out);
}

/* --- locks: only database files have any ------------------------------------------------------------------- */

/* After its shared lock, SQLite deletes the journal and the WAL of an empty database without opening them. */
static bool is_empty_and_replaced(const trilha_vfs_database *d) {
  struct stat st;
  return fstat(d->lock_fd, &st) == 0 && st.st_size == 0 && !trilha_vfs_is_in_place(d);
}

static int lock(sqlite3_file *f, int level) {
  trilha_vfs_database *d = file_of(f)->database;
  if (d == NULL) return SQLITE_OK;
  if (level == SQLITE_LOCK_SHARED && is_empty_and_replaced(d)) return TRILHA_SQLITE_FILES_REPLACED;
  return d->lock_level == SQLITE_LOCK_NONE && level == SQLITE_LOCK_SHARED ? trilha_vfs_admit(d)
                                                                          : trilha_vfs_lock(d, level);
}

static int unlock(sqlite3_file *f, int level) {
  return file_of(f)->database == NULL ? SQLITE_OK : trilha_vfs_unlock(file_of(f)->database, level);
}

static int check_reserved(sqlite3_file *f, int *ret_reserved) {
  *ret_reserved = 0;
  return file_of(f)->database == NULL ? SQLITE_OK : trilha_vfs_check_reserved(file_of(f)->database, ret_reserved);
}

static int shm_map(sqlite3_file *f, int region, int bytes, int extend, void volatile **ret_address) {
  return trilha_vfs_shm_map(file_of(f)->database, region, bytes, extend != 0, ret_address);
}

static int shm_lock(sqlite3_file *f, int slot, int count, int flags) {
  return trilha_vfs_shm_lock(file_of(f)->database, slot, count, flags);
}

static void shm_barrier(sqlite3_file *f) {
  __sync_synchronize();
}

static int shm_unmap(sqlite3_file *f, int remove) {
  if (remove == 0) trilha_vfs_set_wal_aside(file_of(f)->database);
  trilha_vfs_shm_unmap(file_of(f)->database, remove != 0);
  return SQLITE_OK;
}

/* COMMIT_PHASETWO comes after the commit's fsync, and its result becomes the result of COMMIT. */
static int control(sqlite3_file *f, int operation, void *argument) {
  const trilha_vfs_database *d = file_of(f)->database;
  if (d != NULL && operation == SQLITE_FCNTL_COMMIT_PHASETWO && !trilha_vfs_commit_is_reachable(d))
    return TRILHA_SQLITE_FILES_REPLACED;
  /* The last connection asks this after its checkpoint. On 0, it deletes the WAL and the index by their names. */
  if (d != NULL && operation == SQLITE_FCNTL_PERSIST_WAL && *(int *)argument < 0 && !trilha_vfs_is_in_place(d)) {
    *(int *)argument = 1;
    return SQLITE_OK;
  }
  return inner_of(f)->pMethods->xFileControl(inner_of(f), operation, argument);
}

/* --- opening and closing ----------------------------------------------------------------------------------- */

static int close_file(sqlite3_file *base) {
  file *f = file_of(base);
  if (f->database != NULL) {
    trilha_vfs_database_close(f->database);
    return SQLITE_OK;
  }
  if (f->wal_of != NULL) f->wal_of->wal = NULL;
  int rc = f->inner->pMethods == NULL ? SQLITE_OK : f->inner->pMethods->xClose(f->inner);
  sqlite3_free(f->inner);
  return rc;
}

/* Version 1 has no shared memory, which keeps SQLite from using a WAL for temporary files. */
#define METHODS_OF_VERSION_1                                                                                      \
  .xClose = close_file, .xRead = read_file, .xWrite = write_file, .xTruncate = truncate_file, .xSync = sync_file, \
  .xFileSize = file_size, .xLock = lock, .xUnlock = unlock, .xCheckReservedLock = check_reserved,                 \
  .xFileControl = control, .xSectorSize = sector_size, .xDeviceCharacteristics = device_characteristics

static const sqlite3_io_methods other_methods = {.iVersion = 1, METHODS_OF_VERSION_1};
static const sqlite3_io_methods database_methods = {.iVersion = 3,
                                                    METHODS_OF_VERSION_1,
                                                    .xShmMap = shm_map,
                                                    .xShmLock = shm_lock,
                                                    .xShmBarrier = shm_barrier,
                                                    .xShmUnmap = shm_unmap,
                                                    .xFetch = fetch,
                                                    .xUnfetch = unfetch};

/* The database of a journal or WAL. NULL for other files, and if another VFS is stacked on this one. */
static trilha_vfs_database *owner_of(const char *path, int flags) {
  if (path == NULL || (flags & (SQLITE_OPEN_MAIN_JOURNAL | SQLITE_OPEN_WAL)) == 0) return NULL;
  sqlite3_file *owner = sqlite3_database_file_object(path);
  return owner->pMethods->xClose == close_file ? file_of(owner)->database : NULL;
}

/* The connection holds a shared lock on the database, so no SQLite removes the WAL between the open and the stat. */
static int track_wal(file *wal, const char *path, trilha_vfs_database *owner) {
  struct stat st;
  if (stat(path, &st) != 0) return SQLITE_CANTOPEN;
  wal->wal_of = owner;
  wal->wal_of->wal = wal->inner;
  wal->wal_of->wal_identity = trilha_vfs_identity_of(&st);
  wal->wal_of->wal_header_checked = false;
  return SQLITE_OK;
}

static int open_file(sqlite3_vfs *vfs, const char *path, sqlite3_file *base, int flags, int *ret_flags) {
  sqlite3_vfs *inner = inner_vfs();
  file *f = file_of(base);
  *f = (file){0};
  if ((flags & SQLITE_OPEN_MAIN_DB) != 0 && path != NULL) {
    int rc = trilha_vfs_database_open(inner, path, flags, &f->database);
    if (rc != SQLITE_OK) return rc;
    if (ret_flags != NULL) *ret_flags = f->database->granted_flags;
    f->inner = f->database->inner;
    base->pMethods = &database_methods;
    return SQLITE_OK;
  }
  f->inner = sqlite3_malloc(inner->szOsFile);
  if (f->inner == NULL) return SQLITE_NOMEM;
  memset(f->inner, 0, (size_t)inner->szOsFile);
  int rc = inner->xOpen(inner, path, f->inner, flags, ret_flags);
  trilha_vfs_database *owner = owner_of(path, flags);
  if (rc == SQLITE_OK && owner != NULL && (flags & SQLITE_OPEN_WAL) != 0) rc = track_wal(f, path, owner);
  if (owner != NULL && !trilha_vfs_is_in_place(owner)) rc = TRILHA_SQLITE_FILES_REPLACED;
  if (rc == SQLITE_OK)
    base->pMethods = &other_methods;
  else
    close_file(base);
  return rc;
}

/* Clock, randomness and sleep are those of the unix VFS, which use no state of the struct. */
static void register_vfs(void) {
  const sqlite3_vfs *system = sqlite3_vfs_find("unix");
  if (system == NULL) return;
  registration.vfs = *system;
  registration.vfs.zName = vfs_name;
  registration.vfs.szOsFile = sizeof(file);
  registration.vfs.xOpen = open_file;
  registration.vfs.xDelete = delete_path;
  registration.vfs.xAccess = access_path;
  registration.vfs.xFullPathname = full_path;
  sqlite3_vfs_register(&registration.vfs, 0);
}

/* The name is returned also after a failure: opening with it then fails, whereas NULL would select the default VFS. */
const char *trilha_sqlite_register_vfs(void) {
  if (sqlite3_initialize() == SQLITE_OK) pthread_once(&registration.once, register_vfs);
  return vfs_name;
}
