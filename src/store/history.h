/* store/history: what a restore, a failover or a copy means for an outbox's delivery. Module header.
 *
 * Two things wait. A database that went back in time may have lost erasures, so nothing is sent until somebody has
 * compared the outbox with the erasure ledger in the current epoch. And a copy does not send the messages that it
 * inherited. `trilha restore finish` or `acknowledge` ends both. */
#ifndef TRILHA_STORE_HISTORY_H
#define TRILHA_STORE_HISTORY_H

#include "store/outbox.h"

enum { TRILHA_EPOCH_SIZE = 192 };

typedef struct trilha_outbox_history {
  char epoch[TRILHA_EPOCH_SIZE]; /* changes with each failover, copy and `restore begin` */
  bool restoring;                /* between `restore begin` and `finish` */
  bool unchecked;                /* it may have gone back in time, and was not compared with the ledger since */
  bool has_messages;             /* only if `unchecked`; delivered ones count, because they can be sent again */
  bool erases;                   /* the installation has an erasure, or a type with a subject */
  bool has_log;                  /* its database has an event log */
  bool unrecorded_move;          /* this process should record its addresses, or an announced move */
  int64_t inherited_until_us;    /* in a copy, the messages written up to then are the original's; 0: it is no copy */
  int64_t server_us;             /* as in a lease */
  int64_t workers_without_ledger;
} trilha_outbox_history;

/* For `erases`, a log in the same database is asked too if the outbox is unchecked, or with `asks_log`. */
trilha_status trilha_outbox_history_read(trilha_outbox_store *store, bool asks_log, trilha_outbox_history *ret_history,
                                         trilha_error *err) TRILHA_MUST_USE;

/* Records the addresses by which a consumer, a relay or the archiver reaches the log, unless they make it a copy. */
trilha_status trilha_log_record_address(trilha_store *log, trilha_error *err) TRILHA_MUST_USE;
/* The same once *due has passed, for a process that may outlive a run of the server without an error. */
trilha_status trilha_log_keep_address(trilha_store *log, trilha_deadline *due, trilha_error *err) TRILHA_MUST_USE;

static inline bool trilha_history_awaits_ledger(const trilha_outbox_history *history) {
  return history->unchecked && history->has_messages && history->erases;
}

#endif
