/* store/sqlite/archive: the archive's port on SQLite. Module header. */
#ifndef TRILHA_STORE_SQLITE_ARCHIVE_H
#define TRILHA_STORE_SQLITE_ARCHIVE_H

#include "store/archive.h"

extern const trilha_archive_operations trilha_sqlite_archive;

#endif
