/* store/sqlite/scrub: overwrites the unused bytes of a database file. Private header. */
#ifndef TRILHA_STORE_SQLITE_SCRUB_H
#define TRILHA_STORE_SQLITE_SCRUB_H

#include "store/sqlite/sqlite_internal.h"

/* Call it in a write transaction that has changed nothing, and commit that. It reads the whole file. *ret_done is false
 * if a reader of an older snapshot prevents it. */
trilha_status trilha_sqlite_scrub(trilha_sqlite_store *store, bool *ret_done, trilha_error *err) TRILHA_MUST_USE;

#endif
