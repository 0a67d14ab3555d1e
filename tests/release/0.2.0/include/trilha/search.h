/* trilha/search.h: finding events by the values in their payloads. Thread safety as in trilha/trilha.h.
 *
 * A condition is FIELD=VALUE. FIELD is member names joined by dots, as in `cliente.cidade`; a backslash escapes `.`,
 * `=` and itself. Where a field or one of its parents is an array, any item may match. VALUE matches the equal string,
 * and also the number, boolean or null that it spells: `42` matches "42", 42 and 42.0. A VALUE in double quotes is a
 * JSON string, and matches only strings.
 *
 * If a registered type hashes the field, VALUE is the clear value, and Trilha searches for its tokens under every key
 * of the keyring. Each such call writes an audit row. No error, diagnostic or audit row contains a VALUE.
 */
#ifndef TRILHA_SEARCH_H
#define TRILHA_SEARCH_H

#include "trilha/trilha.h"

#ifdef __cplusplus
extern "C" {
#endif

enum {
  TRILHA_SEARCH_CONDITIONS_MAX = 16,
  TRILHA_SEARCH_CONDITION_BYTES_MAX = 16384,
  TRILHA_SEARCH_TIMEOUT_MS = 10000,    /**< the default time limit */
  TRILHA_SEARCH_HASHED_PER_MINUTE = 30 /**< calls with hashed fields by one user, over all processes */
};

/** All conditions and filters must hold. An absent text and a 0 match everything. */
typedef struct trilha_search {
  size_t size;              /**< sizeof this struct */
  const trilha_text *where; /**< at least one condition */
  size_t where_count;
  trilha_text tipo, origem, correlacao_id, tenant_id, aggregate_type, aggregate_key;
  trilha_text from, to; /**< of `timestamp`, inclusive: a time, a date, or a duration before now such as "1h" */
  int64_t from_sequence, to_sequence; /**< inclusive */
  int64_t after;                      /**< `next` of the previous page */
  int64_t limit;                      /**< 0: 100; at most 500 */
  int64_t timeout_ms;                 /**< 0: TRILHA_SEARCH_TIMEOUT_MS */
  bool newest_first;
  bool allow_hashed;   /**< set it only for a user who may link clear values to tokens */
  const char *keyring; /**< as in trilha_options; read only for a hashed field, and only if the handle has none */
  trilha_text user;    /**< for the audit row and the rate limit; absent: the handle's */
  trilha_text reason, address; /**< optional, for the audit row */
} trilha_search;

typedef enum trilha_search_index {
  TRILHA_SEARCH_INDEX_UNSUPPORTED = 0, /**< SQLite has none */
  TRILHA_SEARCH_INDEX_MISSING = 1,
  TRILHA_SEARCH_INDEX_UNFINISHED = 2, /**< it is being built, or its build was interrupted */
  TRILHA_SEARCH_INDEX_READY = 3
} trilha_search_index;

typedef struct trilha_search_result {
  size_t size;  /**< sizeof this struct, set by the caller */
  int64_t next; /**< pass it as `after` to continue; 0: there are no more matches */
  trilha_search_index index;
  bool hashed;    /**< a field was searched by its tokens */
  bool timed_out; /**< the call returns SEARCH_TIMEOUT */
} trilha_search_result;

/** Visits one page of matching events in the order of the log, archived ones included.
 *
 * The visitor borrows its event and must not call Trilha. At the time limit the call visits the matches found so far,
 * fills *ret_result so that the search can continue, and returns TIMEOUT (SEARCH_TIMEOUT). The limit is checked between
 * the steps of a scan, so every call makes progress.
 *
 * Other errors: USAGE (FILTER_INVALID, SEARCH_FIELD_NOT_STORED, SEARCH_FIELD_SALTED), UNAVAILABLE; for a hashed field
 * DENIED (SEARCH_FORBIDDEN; STORE_DENIED without the operator duty), UNSUPPORTED (SEARCH_KEYRING_MISSING) and LIMIT
 * (SEARCH_RATE_LIMITED). */
TRILHA_API trilha_status trilha_events_search(trilha *handle, const trilha_search *search, trilha_event_handler visit,
                                              void *user, trilha_search_result *ret_result,
                                              trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_search_index_job {
  size_t size;  /**< sizeof this struct */
  bool drop;    /**< removes the index instead */
  bool dry_run; /**< only reads the state */
  /** Called before each step; may be NULL. `step` is build, discard (an unfinished index), prepare, attach, drop or
   * wait (for a lock, or for another build). A status other than TRILHA_OK ends the call and is returned. */
  trilha_status (*visit)(void *user, const char *step, const char *table);
  void *user;
} trilha_search_index_job;

/** Builds the GIN index of a PostgreSQL log while publishers keep running, and returns when it is ready.
 *
 * It needs the log's owner and a direct connection. Call it again after any interruption. *ret_index may be NULL.
 * Errors: UNSUPPORTED (SEARCH_INDEX_UNSUPPORTED), TIMEOUT (SEARCH_INDEX_BUSY), DENIED, UNAVAILABLE. */
TRILHA_API trilha_status trilha_log_index(trilha *handle, const trilha_search_index_job *job,
                                          trilha_search_index *ret_index, trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
