/* store/sqlite: whether the files under an application's own connection are still the ones at their paths. */
#include <string.h>
#include <sys/stat.h>

#include "store/sqlite/sqlite_internal.h"

/* SQLite has no call that returns a file's descriptor. Its unix VFS has begun every file with these members since
 * 3.7; `vfs` is compared before `fd` is trusted. */
typedef struct unix_file_head {
  const sqlite3_io_methods *methods;
  const sqlite3_vfs *vfs;
  const void *inode;
  int fd;
} unix_file_head;

static bool journal_is_unlinked(sqlite3 *db, const sqlite3_vfs *vfs) {
  sqlite3_file *journal = NULL;
  unix_file_head head;
  struct stat st;
  sqlite3_file_control(db, "main", SQLITE_FCNTL_JOURNAL_POINTER, (void *)&journal);
  if (journal == NULL || journal->pMethods == NULL) return false;
  memcpy(&head, journal, sizeof head);
  return head.vfs == vfs && fstat(head.fd, &st) == 0 && st.st_nlink == 0;
}

/* Trilha's VFS makes these checks itself, and the files of other VFSs are unknown. */
trilha_status trilha_sqlite_check_caller_files(sqlite3 *db, trilha_error *err) {
  const char *path = sqlite3_db_filename(db, "main");
  sqlite3_vfs *vfs = NULL;
  int moved = 0;
  if (path == NULL || path[0] == '\0') return TRILHA_OK;
  sqlite3_file_control(db, "main", SQLITE_FCNTL_VFS_POINTER, (void *)&vfs);
  if (vfs == NULL || strcmp(vfs->zName, "unix") != 0) return TRILHA_OK;
  sqlite3_file_control(db, "main", SQLITE_FCNTL_HAS_MOVED, &moved);
  if (!moved && !journal_is_unlinked(db, vfs)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_REPLACED",
                          "the database '%s' or its -wal file was removed or replaced while this connection had it "
                          "open, so its commits would be lost. Reopen it, with the VFS of trilha_sqlite_vfs() if "
                          "anything else in this process opens that file",
                          path);
}
