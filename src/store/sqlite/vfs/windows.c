/* store/sqlite/vfs: replaces this folder on Windows. A lock belongs to its handle there, and an open database cannot be
 * removed, so SQLite's own VFS lacks only paths of more than 260 characters. */
#include <sqlite3.h>

#include "os/os.h"
#include "store/sqlite/safety.h"

static const char vfs_name[] = "trilha";

static struct {
  pthread_once_t once;
  sqlite3_vfs vfs;
} registration = {.once = PTHREAD_ONCE_INIT};

static int full_path(sqlite3_vfs *vfs, const char *path, int size, char *out) {
  return trilha_os_native_path(path, out, (size_t)size) ? SQLITE_OK : SQLITE_CANTOPEN_FULLPATH;
}

/* It becomes the default, for a backup's copy: nobody but Trilha uses the SQLite in its library. */
static void register_vfs(void) {
  const sqlite3_vfs *system = sqlite3_vfs_find("win32");
  if (system == NULL) return;
  registration.vfs = *system;
  registration.vfs.zName = vfs_name;
  registration.vfs.xFullPathname = full_path;
  sqlite3_vfs_register(&registration.vfs, 1);
}

const char *trilha_sqlite_register_vfs(void) {
  if (sqlite3_initialize() == SQLITE_OK) pthread_once(&registration.once, register_vfs);
  return vfs_name;
}
