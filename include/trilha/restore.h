/* trilha/restore.h: resuming safely after a database went back in time (docs/operating/backup-and-restore.md).
 *
 * The event log and each outbox are restored separately: begin, reconcile with each destination, finish. Every step is
 * one transaction and is recorded with its user and reason. On PostgreSQL, steps need the owner of the log or outbox;
 * reading the state needs the operator duty. A trilha_restore is as thread-safe as the handle it was made from.
 */
#ifndef TRILHA_RESTORE_H
#define TRILHA_RESTORE_H

#include "trilha/outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

/** The largest next_sequence: 2^53 - 1, which a JSON number and a double still hold exactly. */
#define TRILHA_RESTORE_SEQUENCE_MAX INT64_C(9007199254740991)

/** The event log, or one outbox, as the subject of a restore. */
typedef struct trilha_restore trilha_restore;

/** Called for the log (is_log, schema NULL) and for each outbox (schema NULL: SQLite tables without a prefix). Anything
 * but TRILHA_OK ends the list and is returned. */
typedef trilha_status (*trilha_restore_part_visit)(void *user, bool is_log, const char *schema);
/** Lists what Trilha has installed in the database at `url`: a restore takes all of it back in time together. */
TRILHA_API trilha_status trilha_restore_parts(const char *url, trilha_restore_part_visit visit, void *user,
                                              trilha_error *error) TRILHA_MUST_USE;

/** Both borrow their first argument, which must outlive *ret_restore. Neither touches the database. */
TRILHA_API trilha_status trilha_restore_of_log(trilha *handle, trilha_restore **ret_restore,
                                               trilha_error *error) TRILHA_MUST_USE;
TRILHA_API trilha_status trilha_restore_of_outbox(trilha_outbox *outbox, trilha_restore **ret_restore,
                                                  trilha_error *error) TRILHA_MUST_USE;
TRILHA_API void trilha_restore_free(trilha_restore *restore); /**< NULL is allowed */

/** Times are RFC 3339; "" means none. */
typedef struct trilha_restore_state {
  size_t size;           /**< set to sizeof(trilha_restore_state) */
  bool in_progress;      /**< between begin and finish */
  bool identity_changed; /**< another server, timeline or database than recorded, or a file that trilha_backup() made.
                            The first write then raises the sequence numbers by itself. True until finish or acknowledge
                          */
  int64_t sequences_behind; /**< PostgreSQL sequences that are behind their tables */
  int64_t next_sequence;    /**< the lower bound for new sequence numbers after the last jump; 0: there was none */
  int64_t restored_grants;  /**< in progress: service grants from the backup that finish must confirm or revoke */
  int64_t highest_reported; /**< in progress: the highest aggregate sequence that a destination reported, or 0 */
  char started_at[32];      /**< in progress: when it began */
  char started_by[256];     /**< in progress: who began it */
  char newest_at[32]; /**< in progress or identity_changed: when the newest event or message from before the change was
                         stored */
  char recorded_identity[128]; /**< at installation, or at the last finish or acknowledge */
  char current_identity[128];
  int64_t erasures_applied; /**< erasures that the steps of this trilha_restore applied again */
} trilha_restore_state;
/** Reads the state; cheap enough to poll. NOT_FOUND (OUTBOX_NOT_INSTALLED): the outbox needs upgrading. */
TRILHA_API trilha_status trilha_restore_status(trilha_restore *restore, trilha_restore_state *ret_state,
                                               trilha_error *error) TRILHA_MUST_USE;

/** What becomes of the service grants that came back with the backup. */
typedef enum trilha_restore_grants {
  TRILHA_RESTORE_GRANTS_UNDECIDED = 0,
  TRILHA_RESTORE_GRANTS_CONFIRM = 1,
  TRILHA_RESTORE_GRANTS_REVOKE = 2
} trilha_restore_grants;

typedef struct trilha_restore_options {
  size_t size;              /**< set to sizeof(trilha_restore_options) */
  trilha_text user, reason; /**< required */
  /** New events, and the next message of every aggregate, are numbered from here on; numbers never go down. 0 at begin:
   * the database's time in microseconds since 1970, which is above every number that was given out. */
  int64_t next_sequence;
  trilha_restore_grants grants; /**< finish only */
  /** Not 0: go on although the erasure ledger is missing, foreign or incomplete. People who were erased after the
   * backup are then readable again. Audited. */
  int64_t accept_ledger_loss;
  /** Not 0: only report whether the step would be refused, and change nothing. A dry run of begin does not check the
   * ledger, because begin must hold delivery even without it. */
  int64_t dry_run;
} trilha_restore_options;

/** Begins a restore. Call it before the application, workers and consumers start on the restored database.
 *
 * It raises the sequence numbers, voids every lease, and holds dispatch, durable consumers and purging until
 * trilha_restore_finish(). Publishing and enqueuing are safe as soon as it returns. Calling it again raises the numbers
 * again and forgets what was reconciled. USAGE (REASON_MISSING, RESTORE_OPTIONS); CONFLICT (RESTORE_CLOCK):
 * next_sequence is 0, and this machine's clock or the database's is wrong.
 *
 * For a log it then applies the erasure ledger, and fails as trilha_erasures_reapply() does. The restore has begun in
 * that case, but the application must not start. */
TRILHA_API trilha_status trilha_restore_begin(trilha_restore *restore, const trilha_restore_options *options,
                                              trilha_error *error) TRILHA_MUST_USE;

/** Ends a restore: raises the sequence numbers above all that destinations reported, confirms or revokes the restored
 * grants, records the database's identity, and resumes dispatch, consumers and purging. Earlier messages whose numbers
 * a destination refuses, now or later, are sent to it under new ones.
 *
 * With a log and outboxes, first make a dry run on each. Then finish the log, call trilha_erasures_sweep(), and finish
 * the outboxes. Stop at the first failure, or an outbox may send the data of an erased person.
 *
 * CONFLICT: RESTORE_NOT_BEGUN; RESTORE_GRANTS_UNDECIDED when there are restored grants and options->grants is 0. */
TRILHA_API trilha_status trilha_restore_finish(trilha_restore *restore, const trilha_restore_options *options,
                                               trilha_error *error) TRILHA_MUST_USE;

/** Answers a change of identity that lost no data, such as a clean failover, pg_upgrade or a dump and reload. Records
 * the new identity and moves sequences that are behind their tables. Before the first write, it also keeps the numbers
 * from jumping. CONFLICT (RESTORE_IN_PROGRESS). */
TRILHA_API trilha_status trilha_restore_acknowledge(trilha_restore *restore, const trilha_restore_options *options,
                                                    trilha_error *error) TRILHA_MUST_USE;

/* --- reconciling an outbox; each of these is USAGE (RESTORE_OPTIONS) for the log ----------------------------- */

typedef struct trilha_restore_destination {
  size_t size; /**< set by the library */
  trilha_text name;
  int64_t unsettled;         /**< messages that it has not acknowledged, as far as the outbox knows */
  trilha_text reconciled_at; /**< in the restore in progress; absent: not yet */
  int64_t missing;           /**< as last reconciled; -1: unknown */
} trilha_restore_destination;
/** Texts live for the call only. Anything but TRILHA_OK ends the list and is returned. */
typedef trilha_status (*trilha_restore_destination_visit)(void *user, const trilha_restore_destination *destination);
/** Lists the destinations by name. It counts every unsettled message. */
TRILHA_API trilha_status trilha_restore_destinations(trilha_restore *restore, trilha_restore_destination_visit visit,
                                                     void *user, trilha_error *error) TRILHA_MUST_USE;

/** Asks a destination about one message, and records the answer with trilha_outbox_record(). It may use the outbox's
 * handle. Anything but TRILHA_OK ends the list and is returned. */
typedef trilha_status (*trilha_restore_ask)(void *user, trilha_text message_id, trilha_error *error);
/** Calls `ask` for every unsettled message of a destination, in order within each aggregate.
 *
 * CONFLICT (RESTORE_NOT_BEGUN); NOT_FOUND (DESTINATION_UNKNOWN). */
TRILHA_API trilha_status trilha_restore_unsettled(trilha_restore *restore, trilha_text destination,
                                                  trilha_restore_ask ask, void *user,
                                                  trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_restore_reconciliation {
  size_t size; /**< set to sizeof(trilha_restore_reconciliation) */
  trilha_text destination, user;
  int64_t unsettled;        /**< messages that the destination was asked about */
  int64_t missing;          /**< messages that it holds and the outbox no longer has; -1: it cannot tell */
  int64_t highest_sequence; /**< the highest aggregate sequence among those; 0: unknown */
} trilha_restore_reconciliation;
/** Records that a destination was reconciled. CONFLICT (RESTORE_NOT_BEGUN); NOT_FOUND (DESTINATION_UNKNOWN). */
TRILHA_API trilha_status trilha_restore_reconciled(trilha_restore *restore,
                                                   const trilha_restore_reconciliation *reconciliation,
                                                   trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
