/* trilha/purge.h: a purge that also deletes receipts, idle aggregates and the marks of an ordered inbox
 * (docs/operating/outbox.md). */
#ifndef TRILHA_PURGE_H
#define TRILHA_PURGE_H

#include "trilha/outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Retention periods in milliseconds. Of those declared here, 0 keeps for ever. */
typedef struct trilha_retention {
  size_t size;                /**< set to sizeof(trilha_retention) */
  trilha_purge_options purge; /**< messages and inbox rows, the batch, the user and the reason */
  int64_t receipts_ms;        /**< receipts of purged messages; at least purge.messages_ms */
  /** Aggregates whose last message was settled longer ago; at least purge.messages_ms. Afterwards a new or returning
   * aggregate starts above every deleted sequence, with previous_sequence 0. */
  int64_t aggregates_ms;
  /** The last sequence of aggregates of which an ordered inbox accepted nothing for this long. At least purge.inbox_ms,
   * and at least every producer's aggregates_ms plus the retry and restore windows: the inbox holds a message whose
   * previous one it has forgotten. */
  int64_t inbox_marks_ms;
  /** For a schedule that several processes run: do nothing if one of them purged with the same periods within this
   * time. 0: always purge. */
  int64_t interval_ms;
} trilha_retention;

typedef struct trilha_retention_result {
  size_t size; /**< set to sizeof(trilha_retention_result) */
  trilha_purged purged;
  trilha_purge_part receipts, aggregates, inbox_marks;
  bool skipped; /**< because of interval_ms */
} trilha_retention_result;

/** Called after each batch. Returning false ends the purge, which is no error. */
typedef bool (*trilha_retention_progress)(void *user, const trilha_retention_result *so_far);

/** Validates the periods without an outbox. USAGE (PURGE_OPTIONS, WINDOW_INVALID). Thread-safe. */
TRILHA_API trilha_status trilha_retention_check(const trilha_retention *retention, trilha_error *error) TRILHA_MUST_USE;

/** Deletes what is older than the periods, in short audited transactions, as trilha_outbox_purge() does.
 *
 * progress may be NULL. ret_result is also written on failure. On PostgreSQL it needs the operator duty. Not
 * thread-safe on one handle. */
TRILHA_API trilha_status trilha_retention_apply(trilha_outbox *outbox, const trilha_retention *retention,
                                                trilha_retention_progress progress, void *user,
                                                trilha_retention_result *ret_result,
                                                trilha_error *error) TRILHA_MUST_USE;

/** Empties the outbox and its inbox between an application's tests; confirmation must be "delete all messages".
 *
 * It also ends pauses and closes circuit breakers. Routes, grants and the audit trail stay, and aggregate sequences go
 * on above the deleted ones. Relays may keep running: a delivery in flight loses its lease.
 *
 * USAGE (RESET_NOT_CONFIRMED), CONFLICT (RESTORE_IN_PROGRESS). On PostgreSQL it needs the outbox's owner. Not
 * thread-safe on one handle. */
TRILHA_API trilha_status trilha_outbox_reset(trilha_outbox *outbox, trilha_text confirmation,
                                             trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
