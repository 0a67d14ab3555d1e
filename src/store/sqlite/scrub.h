/* store/sqlite/scrub: overwrites the unused bytes of a database file. Private header. */
#ifndef TRILHA_STORE_SQLITE_SCRUB_H
#define TRILHA_STORE_SQLITE_SCRUB_H

#include "store/sqlite/sqlite_internal.h"

/* Call both in a write transaction that has changed nothing. */

/* Copies the whole WAL into the file, unless a reader of an older snapshot outlasts the wait. */
trilha_status trilha_sqlite_copy_wal(const trilha_sqlite_store *s, int wait_ms, bool *ret_copied,
                                     trilha_error *err) TRILHA_MUST_USE;
/* Only after the WAL was copied in this transaction, which must then commit. It reads the whole file. */
trilha_status trilha_sqlite_scrub(trilha_sqlite_store *store, trilha_error *err) TRILHA_MUST_USE;

#endif
