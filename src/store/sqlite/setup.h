/* store/sqlite/setup: migration scripts. Module header (for src/api/lib only). */
#ifndef TRILHA_STORE_SQLITE_SETUP_H
#define TRILHA_STORE_SQLITE_SETUP_H

#include "store/script.h"

trilha_script_source trilha_sqlite_script_source(void);
trilha_script_source trilha_sqlite_outbox_script_source(void);

#endif
