/* store/sqlite: online backup. Module header, for src/api/lib only. */
#ifndef TRILHA_STORE_SQLITE_BACKUP_H
#define TRILHA_STORE_SQLITE_BACKUP_H

#include "trilha/backup.h"

/* trilha_backup() with full-size structs and a store_url that is set. */
trilha_status trilha_sqlite_backup(const trilha_backup_options *options, trilha_backup_result *ret_result,
                                   trilha_error *err) TRILHA_MUST_USE;

#endif
