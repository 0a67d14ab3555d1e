/* store/sqlite/restore: the port of restores (store/restore.h). Room: store/sqlite, private header. */
#ifndef TRILHA_STORE_SQLITE_RESTORE_H
#define TRILHA_STORE_SQLITE_RESTORE_H

#include "store/restore.h"

extern const trilha_restore_operations trilha_sqlite_restore;

#endif
