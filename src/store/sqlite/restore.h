/* store/sqlite/restore: the port of restores (store/restore.h). Private header. */
#ifndef TRILHA_STORE_SQLITE_RESTORE_H
#define TRILHA_STORE_SQLITE_RESTORE_H

#include "store/restore.h"
#include "store/sqlite/sqlite_internal.h"

extern const trilha_restore_operations trilha_sqlite_restore;

/* Records how far the event's outbox has got with its aggregate, in the transaction that appends the event. */
trilha_status trilha_sqlite_store_progress(trilha_sqlite_connection *c, const trilha_event_row *event,
                                           trilha_error *err) TRILHA_MUST_USE;
/* Before an upgrade: warns if the file is a backup that nobody has answered for. It reads nothing from release 0.1.0.
 */
void trilha_sqlite_warn_of_change(trilha_sqlite_connection *c, trilha_restore_target target);
/* Marks the log and every outbox of a backup, so that the file is recognised when it is used as a store. */
trilha_status trilha_sqlite_mark_copy(trilha_sqlite_connection *copy, int64_t at_us, trilha_error *err) TRILHA_MUST_USE;

#endif
