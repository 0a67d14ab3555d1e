/* lib/sqlite_safety: what an application needs to protect its own SQLite connections. */
#include "store/sqlite/safety.h"
#include "trilha/sqlite.h"

const char *trilha_sqlite_vfs(void) {
  return trilha_sqlite_register_vfs();
}

const char *trilha_sqlite_version_with_wal_reset_bug(void) {
  return trilha_sqlite_unfixed_version();
}
