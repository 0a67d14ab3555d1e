/* store/sqlite/vfs: replaces this folder on Windows. A lock belongs to its handle there, and an open database cannot be
 * removed, so SQLite's own VFS lacks only paths of more than 260 characters, and the check for another file's WAL. */
#include <sqlite3.h>

#include "os/os.h"
#include "store/sqlite/safety.h"
#include "store/sqlite/vfs/vfs.h"

static const char vfs_name[] = "trilha";

static struct {
  pthread_once_t once;
  sqlite3_vfs vfs;
} registration = {.once = PTHREAD_ONCE_INIT};

static int full_path(sqlite3_vfs *vfs, const char *path, int size, char *out) {
  return trilha_os_native_path(path, out, (size_t)size) ? SQLITE_OK : SQLITE_CANTOPEN_FULLPATH;
}

/* Only a WAL database has a WAL of its own; see admission.c. An empty WAL does not count as existing. The header is
 * read last, because another connection may be switching to WAL mode. */
static int open_file(sqlite3_vfs *vfs, const char *path, sqlite3_file *file, int flags, int *ret_flags) {
  unsigned char version = 0;
  int has_wal = 0;
  const int rc = sqlite3_vfs_find("win32")->xOpen(vfs, path, file, flags, ret_flags);
  if (rc != SQLITE_OK || path == NULL || (flags & SQLITE_OPEN_MAIN_DB) == 0) return rc;
  vfs->xAccess(vfs, sqlite3_filename_wal(path), SQLITE_ACCESS_EXISTS, &has_wal);
  if (has_wal) file->pMethods->xRead(file, &version, 1, TRILHA_SQLITE_VERSION_OFFSET);
  if (version != TRILHA_SQLITE_ROLLBACK_VERSION) return SQLITE_OK;
  file->pMethods->xClose(file);
  file->pMethods = NULL;
  return TRILHA_SQLITE_FOREIGN_WAL;
}

/* It becomes the default, for a backup's copy: nobody but Trilha uses the SQLite in its library. */
static void register_vfs(void) {
  const sqlite3_vfs *system = sqlite3_vfs_find("win32");
  if (system == NULL) return;
  registration.vfs = *system;
  registration.vfs.zName = vfs_name;
  registration.vfs.xOpen = open_file;
  registration.vfs.xFullPathname = full_path;
  sqlite3_vfs_register(&registration.vfs, 1);
}

const char *trilha_sqlite_register_vfs(void) {
  if (sqlite3_initialize() == SQLITE_OK) pthread_once(&registration.once, register_vfs);
  return vfs_name;
}
