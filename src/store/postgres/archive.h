/* store/postgres/archive: the archive's port on PostgreSQL. Module header. */
#ifndef TRILHA_STORE_POSTGRES_ARCHIVE_H
#define TRILHA_STORE_POSTGRES_ARCHIVE_H

#include "store/archive.h"

extern const trilha_archive_operations trilha_postgres_archive;

#endif
