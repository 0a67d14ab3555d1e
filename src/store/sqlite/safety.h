/* store/sqlite: Trilha's VFS and the state of the SQLite library. Module header, for src/api/lib.
 */
#ifndef TRILHA_STORE_SQLITE_SAFETY_H
#define TRILHA_STORE_SQLITE_SAFETY_H

/* Registers the VFS on first use and returns its name. Thread-safe. */
const char *trilha_sqlite_register_vfs(void);
/* The loaded SQLite's version if it lacks the fix of the WAL-reset bug, else NULL. */
const char *trilha_sqlite_unfixed_version(void);

#endif
