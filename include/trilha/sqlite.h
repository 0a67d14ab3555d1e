/* trilha/sqlite.h: outbox and inbox inside the caller's own transaction on an sqlite3 handle.
 *
 * The handle is the caller's, of the SQLite library this program is linked to (a handle of another copy, as a
 * language's own build brings one, must use the SQL form: USAGE, HANDLE_FOREIGN), with an open transaction (USAGE,
 * NO_TRANSACTION otherwise: an enqueue without the fact it belongs to is a mistake). Nothing here begins, commits or
 * rolls back; an error undoes its own statement only, unless SQLite itself rolls back (an interrupt, a full disk, no
 * memory). schema is the prefix given at install, or NULL. Thread safety is the handle's: one thread at a time.
 *
 * Before SQLite 3.42 an enqueue needs trusted_schema on, as it is by default. In a UTF-16 database the limits in bytes
 * count those of UTF-16.
 *
 * A few statements stay compiled on the handle, without values or locks. sqlite3_close() finalizes them, and the caller
 * may, too; this library must be loaded until then.
 *
 * The enqueue from any language: INSERT INTO outbox_enqueue (…) VALUES (…).
 */
#ifndef TRILHA_SQLITE_H
#define TRILHA_SQLITE_H

#include "trilha/outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

struct sqlite3; /* of the same SQLite library */

/** Returns the name of the SQLite VFS that Trilha's own connections use, and registers it on first use.
 *
 * Pass it as the last argument of sqlite3_open_v2() to give your connection the same protection: its locks survive a
 * close() of the file elsewhere in the process, it is safe from SQLite's WAL-reset bug, and a write or COMMIT fails
 * with SQLITE_IOERR_VNODE once the database or its WAL was removed or replaced. It does its I/O through the default
 * VFS, so do not build a default VFS on top of it. The string is static. Thread-safe. */
TRILHA_API const char *trilha_sqlite_vfs(void);

/** Returns the version of the loaded SQLite if that version has the WAL-reset bug, and NULL if it has the fix.
 *
 * The bug can lose commits when two connections that do not use trilha_sqlite_vfs() write and checkpoint at once. Only
 * the version number is examined, so a distribution's own patch is not seen. The string is static. Thread-safe. */
TRILHA_API const char *trilha_sqlite_version_with_wal_reset_bug(void);

/** Enqueues into the outbox. INVALID (MESSAGE_REFUSED), NOT_FOUND (NO_ROUTE, OUTBOX_NOT_INSTALLED), CONFLICT
 * (MESSAGE_ID_TAKEN), TIMEOUT (STORE_BUSY: another writer), UNAVAILABLE (STORE_REPLACED: the database or its WAL was
 * removed). */
TRILHA_API trilha_status trilha_outbox_enqueue_sqlite(struct sqlite3 *connection, const char *schema,
                                                      const trilha_message *message, trilha_enqueued *ret_enqueued,
                                                      trilha_error *error) TRILHA_MUST_USE;
/** Asks the inbox, in the transaction of the effect. */
TRILHA_API trilha_status trilha_inbox_accept_sqlite(struct sqlite3 *connection, const char *schema,
                                                    const trilha_inbox_message *message,
                                                    trilha_inbox_answer *ret_answer,
                                                    trilha_error *error) TRILHA_MUST_USE;
/** Keeps what the effect gave. NOT_FOUND (NOT_ACCEPTED): the message was not accepted, or keeps a result already, which
 * repeats were told. */
TRILHA_API trilha_status trilha_inbox_finish_sqlite(struct sqlite3 *connection, const char *schema,
                                                    const trilha_inbox_message *message, trilha_text result,
                                                    trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
