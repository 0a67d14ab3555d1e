/* store/postgres/restore: the port of restores (store/restore.h). Private header. */
#ifndef TRILHA_STORE_POSTGRES_RESTORE_H
#define TRILHA_STORE_POSTGRES_RESTORE_H

#include "store/restore.h"

extern const trilha_restore_operations trilha_postgres_restore;

#endif
