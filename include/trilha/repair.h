/* trilha/repair.h: dismissing dead letters, retiring consumers, and reading why a destination did not accept a message
 * (docs/operating/repairs.md).
 *
 * Every change is audited in its own transaction. On PostgreSQL the calls need the operator duty.
 */
#ifndef TRILHA_REPAIR_H
#define TRILHA_REPAIR_H

#include "trilha/delivery.h"
#include "trilha/outbox_browse.h"
#include "trilha/transport.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Limits (docs/reference/limits.md). */
enum {
  TRILHA_DISMISS_BATCH = 20000,  /**< dead letters in one transaction, which has one audit row */
  TRILHA_ANSWER_BYTES_MAX = 1024 /**< of a failed answer's body that are kept */
};

typedef struct trilha_dismiss_options {
  size_t size;         /**< set to sizeof(trilha_dismiss_options) */
  int64_t id;          /**< one dead letter; 0: those of `colonia` */
  trilha_text colonia; /**< required without an id */
  trilha_text error;   /**< only this group (trilha_dead_letter_group.error); absent: all of the colony */
  int64_t newest_id;   /**< none that is newer than this one, as a dry run returned it; 0: no limit */
  trilha_text user;    /**< absent: the handle's */
  trilha_text reason;  /**< required unless dry_run */
  bool dry_run;        /**< only count */
} trilha_dismiss_options;

typedef struct trilha_dismiss_counts {
  size_t size;       /**< set to sizeof(trilha_dismiss_counts) */
  int64_t dismissed; /**< in a dry run: would be */
  int64_t newest_id; /**< of the selected ones; 0: there is none */
} trilha_dismiss_counts;

/** Closes dead letters without running their handlers. Those that are being retried right now are left alone.
 *
 * Their status becomes "resolved"; trilha_dead_letter_dismissals() distinguishes them from those that succeeded, and
 * trilha_dead_letter_retry() reopens one. After a failure *ret_counts has what was done. Errors: USAGE
 * (REASON_MISSING), NOT_FOUND (DEAD_LETTER_NOT_FOUND), CONFLICT (DEAD_LETTER_STATE: the one with `id` is resolved or
 * being retried). Thread-safe. */
TRILHA_API trilha_status trilha_dead_letters_dismiss(trilha *handle, const trilha_dismiss_options *options,
                                                     trilha_dismiss_counts *ret_counts,
                                                     trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_dead_letter_purge_options {
  size_t size;                     /**< set to sizeof(trilha_dead_letter_purge_options) */
  int64_t resolved_ms;             /**< how long a resolved or dismissed dead letter is kept; at least a second */
  bool dry_run;                    /**< only count */
  bool (*should_stop)(void *user); /**< asked between transactions; true ends the call with TRILHA_OK. May be NULL. */
  void *user;
} trilha_dead_letter_purge_options;

/** Deletes old resolved and dismissed dead letters, and finished reprocessing requests of the same age.
 *
 * One that its colony's cursor has not passed stays, because it keeps the event from being delivered again. Several
 * processes may run it at once. After a failure *ret_count has what was done. Errors: USAGE (WINDOW_INVALID).
 * Thread-safe. */
TRILHA_API trilha_status trilha_dead_letters_purge(trilha *handle, const trilha_dead_letter_purge_options *options,
                                                   int64_t *ret_count, trilha_error *error) TRILHA_MUST_USE;

/** Texts are terminated, and live for the call only. */
typedef struct trilha_dismissal {
  size_t size; /**< set by the library */
  int64_t id;  /**< of the dead letter */
  trilha_text at, user, reason;
} trilha_dismissal;
typedef trilha_status (*trilha_dismissal_visit)(void *user, const trilha_dismissal *dismissal);
/** Visits those of these dead letters that are dismissed, by id. The reader duty is enough. Thread-safe. */
TRILHA_API trilha_status trilha_dead_letter_dismissals(trilha *handle, const int64_t *ids, size_t count,
                                                       trilha_dismissal_visit visit, void *user,
                                                       trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_retire_options {
  size_t size;         /**< set to sizeof(trilha_retire_options) */
  trilha_text colonia; /**< required */
  trilha_text grupo;   /**< only this group; absent: all */
  trilha_text tipo;    /**< only this type, or kafka:TOPIC with all its partitions; absent: all */
  trilha_text user;    /**< absent: the handle's */
  trilha_text reason;  /**< required unless dry_run */
  bool dry_run;        /**< only count */
} trilha_retire_options;

typedef struct trilha_retire_counts {
  size_t size;          /**< set to sizeof(trilha_retire_counts) */
  int64_t cursors;      /**< cursors and Kafka partitions that were not retired before */
  int64_t waiting;      /**< their undelivered events and records, counted as trilha_consumer_state.lag_events */
  int64_t dead_letters; /**< dismissed with the same reason */
  bool paused;          /**< the colony is paused, and stays so */
} trilha_retire_counts;

/** Retires stopped consumers of the log or of Kafka, and dismisses their open dead letters.
 *
 * trilha_consumers_list() then lists them only when asked for their colony, as "retired". Their cursors and positions
 * are kept: a consumer that starts again is no longer retired, and continues where it stopped. The dead letters are
 * dismissed in later transactions; repeating the call completes that. Errors, also of a dry run: USAGE
 * (REASON_MISSING), NOT_FOUND (CURSOR_NOT_FOUND), CONFLICT (CONSUMER_RUNNING). Thread-safe. */
TRILHA_API trilha_status trilha_consumer_retire(trilha *handle, const trilha_retire_options *options,
                                                trilha_retire_counts *ret_counts, trilha_error *error) TRILHA_MUST_USE;

/** Keeps a receiver's answer with the failure that trilha_sending_done() reports next. For transports with `begin`.
 *
 * `status` is that of HTTP, or 0. The first TRILHA_ANSWER_BYTES_MAX bytes of `body` are copied. Without memory the
 * answer is dropped. Call it from any thread, before trilha_sending_done(). */
TRILHA_API void trilha_sending_set_answer(trilha_sending *sending, int64_t status, int64_t duration_ms,
                                          trilha_text body);

/** A destination's last failed answer to a message. Texts are terminated, and live for the call only. */
typedef struct trilha_outbox_answer {
  size_t size; /**< set by the library */
  trilha_text destination, at, error_code;
  int64_t status;      /**< of HTTP; 0: none came */
  int64_t duration_ms; /**< of the request; -1: the transport kept no answer */
  trilha_text body;    /**< its start, with '?' for each byte that is not UTF-8; without a duration, the error text */
} trilha_outbox_answer;
typedef trilha_status (*trilha_outbox_answer_visit)(void *user, const trilha_outbox_answer *answer);

/** Visits a message's failed attempts with their whole error texts, oldest first, and then its answers.
 *
 * Both can quote the payload, so this is audited like trilha_outbox_reveal(). Use what was visited only after
 * TRILHA_OK. Errors: USAGE (REASON_MISSING), NOT_FOUND (MESSAGE_NOT_FOUND). Not thread-safe on one handle. */
TRILHA_API trilha_status trilha_outbox_reveal_attempts(trilha_outbox *outbox, trilha_text message_id,
                                                       trilha_text user_name, trilha_text reason,
                                                       trilha_outbox_attempt_visit visit_attempt,
                                                       trilha_outbox_answer_visit visit_answer, void *user,
                                                       trilha_error *error) TRILHA_MUST_USE;

typedef trilha_status (*trilha_outbox_answered_visit)(void *user, trilha_text destination, trilha_text message_id);

/** Visits, for each open circuit breaker, the message that has the last answer with the breaker's error code.
 *
 * Most held lanes were never sent, so this is the message to reveal. Not thread-safe on one handle. */
TRILHA_API trilha_status trilha_outbox_last_answered(trilha_outbox *outbox, trilha_outbox_answered_visit visit,
                                                     void *user, trilha_error *error) TRILHA_MUST_USE;

/** Counts those of these lane heads that trilha_outbox_discard() would refuse without a reconciliation or an override,
 * because the destination may have them. Errors: INVALID (MESSAGE_ID_INVALID). Not thread-safe on one handle. */
TRILHA_API trilha_status trilha_outbox_count_unreconciled(trilha_outbox *outbox, trilha_text destination,
                                                          const trilha_text *message_ids, size_t count,
                                                          int64_t *ret_count, trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
