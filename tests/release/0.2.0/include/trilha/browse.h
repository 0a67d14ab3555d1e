/* trilha/browse.h: searching the event log, its dead letters and its audit trail, newest first.
 *
 * A search scans at most TRILHA_BROWSE_SCAN_MAX rows, however long the log is, so a page can be short or empty although
 * more matches exist. Pass *ret_next as `before` to continue, until it is 0. Filters combine with AND, and an absent
 * text matches everything. A visitor borrows its record for the call and must not call Trilha; a status other than
 * TRILHA_OK ends the search and is returned. Errors: USAGE (FILTER_INVALID), UNAVAILABLE. Thread safety as in
 * trilha/trilha.h.
 */
#ifndef TRILHA_BROWSE_H
#define TRILHA_BROWSE_H

#include "trilha/delivery.h"

#ifdef __cplusplus
extern "C" {
#endif

enum {
  TRILHA_BROWSE_ROWS_MAX = 500,    /**< rows of one page; a limit of 0 means 100 */
  TRILHA_BROWSE_SCAN_MAX = 50000,  /**< rows that one search scans */
  TRILHA_RETRY_LETTERS_MAX = 10000 /**< dead letters of one trilha_dead_letters_retry() */
};

typedef struct trilha_events_browse_filter {
  size_t size; /**< sizeof this struct */
  trilha_text tipo, origem, correlacao_id, tenant_id, aggregate_type, aggregate_key;
  trilha_text from, to; /**< of `timestamp`, inclusive: a time, a date, or a duration before now such as "1h" */
  int64_t since;        /**< only larger sequences */
  int64_t before;       /**< only smaller sequences; 0: from the end of the log */
  int64_t limit;
} trilha_events_browse_filter;
/** Visits matching events, newest first. Archived events are not searched.
 *
 * *ret_newest (may be NULL) is the largest sequence below `before`, matching or not: pass it as `since` to poll for new
 * events. */
TRILHA_API trilha_status trilha_events_browse(trilha *handle, const trilha_events_browse_filter *filter,
                                              trilha_event_handler visit, void *user, int64_t *ret_next,
                                              int64_t *ret_newest, trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_audit_browse_filter {
  size_t size; /**< sizeof this struct */
  trilha_text action, entity, entity_id, user;
  trilha_text from, to; /**< as in trilha_events_browse_filter */
  int64_t before, limit;
  bool changes_only; /**< leaves out rows whose change type is Accessed */
} trilha_audit_browse_filter;
typedef trilha_status (*trilha_audit_record_visit)(void *user, const trilha_audit_record *record);
/** Visits matching rows of the audit trail, newest first. */
TRILHA_API trilha_status trilha_audit_browse(trilha *handle, const trilha_audit_browse_filter *filter,
                                             trilha_audit_record_visit visit, void *user, int64_t *ret_next,
                                             trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_dead_letters_browse_filter {
  size_t size; /**< sizeof this struct */
  trilha_text colonia, correlacao_id;
  trilha_text error;  /**< of a group */
  trilha_text status; /**< a dead letter's status, or "unresolved" for all but "resolved" */
  int64_t before, limit;
} trilha_dead_letters_browse_filter;
typedef trilha_status (*trilha_dead_letter_record_visit)(void *user, const trilha_dead_letter *letter);
/** Visits matching dead letters, newest first. */
TRILHA_API trilha_status trilha_dead_letters_browse(trilha *handle, const trilha_dead_letters_browse_filter *filter,
                                                    trilha_dead_letter_record_visit visit, void *user,
                                                    int64_t *ret_next, trilha_error *error) TRILHA_MUST_USE;

/** The unresolved dead letters of one colony that have the same error. */
typedef struct trilha_dead_letter_group {
  size_t size; /**< set by the library */
  trilha_text colonia;
  trilha_text error; /**< the first 200 characters of mensagem_erro */
  int64_t count, failed_permanent;
  trilha_text first_at, last_at; /**< the first failure and the last attempt */
  int64_t newest_id;
} trilha_dead_letter_group;
typedef trilha_status (*trilha_dead_letter_group_visit)(void *user, const trilha_dead_letter_group *group);
/** Visits the TRILHA_BROWSE_ROWS_MAX largest groups of a colony (absent: of all). Reads every unresolved dead letter.
 */
TRILHA_API trilha_status trilha_dead_letter_groups(trilha *handle, trilha_text colonia,
                                                   trilha_dead_letter_group_visit visit, void *user,
                                                   trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_dead_letters_retry_options {
  size_t size;         /**< sizeof this struct */
  int64_t id;          /**< one dead letter; 0: those of `colonia` */
  trilha_text colonia; /**< required without an id */
  trilha_text error;   /**< only this group of the colony; absent: all */
  trilha_text user;    /**< absent: the handle's */
  trilha_text reason;  /**< required unless dry_run */
  unsigned wait_ms;    /**< for the colony's processes; 0: 30,000 */
  bool dry_run;        /**< only counts */
} trilha_dead_letters_retry_options;
typedef struct trilha_dead_letters_retried {
  size_t size;      /**< sizeof this struct, set by the caller */
  int64_t selected; /**< the oldest that are pendente or failed_permanent, at most TRILHA_RETRY_LETTERS_MAX */
  int64_t succeeded, failed;
  const char *reason; /**< as trilha_reprocessed.reason */
  bool more;          /**< the selection has more than `selected` */
} trilha_dead_letters_retried;
/** Asks the colony's running processes to retry one dead letter, a group or all, and waits for the result.
 *
 * Those in failed_permanent become pendente, in the transaction that stores the request and its audit row. A process of
 * version 0.1.0 retries all pending dead letters of its colony instead. Errors: USAGE (REASON_MISSING), NOT_FOUND
 * (DEAD_LETTER_NOT_FOUND). */
TRILHA_API trilha_status trilha_dead_letters_retry(trilha *handle, const trilha_dead_letters_retry_options *options,
                                                   trilha_dead_letters_retried *ret_retried,
                                                   trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
