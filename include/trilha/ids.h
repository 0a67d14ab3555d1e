/* trilha/ids.h: finds the id that a short id or a prefix stands for. */
#ifndef TRILHA_IDS_H
#define TRILHA_IDS_H

#include "trilha/outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Receives a lower-case UUID that lives for the call. Anything but TRILHA_OK ends the list and is returned. */
typedef trilha_status (*trilha_id_visit)(void *user, trilha_text id);

/** Visits at most `limit` event ids that begin with `prefix`, in descending order.
 *
 * The prefix is the start of a UUID's text, in either letter case. It reads one index range. Returns USAGE
 * (FILTER_INVALID) for any other text. Thread-safe. */
TRILHA_API trilha_status trilha_event_ids(trilha *handle, trilha_text prefix, size_t limit, trilha_id_visit visit,
                                          void *user, trilha_error *error) TRILHA_MUST_USE;
/** Visits distinct correlation ids as trilha_event_ids() visits event ids. */
TRILHA_API trilha_status trilha_correlation_ids(trilha *handle, trilha_text prefix, size_t limit, trilha_id_visit visit,
                                                void *user, trilha_error *error) TRILHA_MUST_USE;
/** Visits message ids as trilha_event_ids() visits event ids. Needs the duty operator. Not thread-safe on one outbox.
 */
TRILHA_API trilha_status trilha_outbox_message_ids(trilha_outbox *outbox, trilha_text prefix, size_t limit,
                                                   trilha_id_visit visit, void *user,
                                                   trilha_error *error) TRILHA_MUST_USE;

/** What an id names. */
typedef enum trilha_id_kind {
  TRILHA_ID_EVENT,               /**< an event of the log, also an archived one */
  TRILHA_ID_CORRELATION,         /**< a correlation of the log */
  TRILHA_ID_DEAD_LETTER,         /**< a dead letter of the log, by its number or its event's id; found as its number */
  TRILHA_ID_MESSAGE,             /**< a message of an outbox */
  TRILHA_ID_MESSAGE_CORRELATION, /**< a correlation of an outbox; reads all its messages */
  TRILHA_ID_INBOX_MESSAGE        /**< a message that an inbox accepted; reads the whole inbox */
} trilha_id_kind;

/** What trilha_id_resolve() searches for, and where. */
typedef struct trilha_id_query {
  size_t size; /**< sizeof(trilha_id_query) */
  trilha_id_kind kind;
  trilha_text text;           /**< as the user typed it */
  trilha *log;                /**< required for the kinds of the log */
  trilha_outbox *outbox;      /**< required for the other kinds; needs the duty operator or reader */
  const trilha_text *tenants; /**< in an outbox, only these `tenant_count` tenants' rows count; NULL: all do */
  size_t tenant_count;
  trilha_text colonia; /**< only this colony's dead letters count; absent: all do */
} trilha_id_query;

enum {
  TRILHA_ID_SIZE = 37, /**< bytes of a whole id, terminator included */
  TRILHA_ID_MATCHES_MAX = 6
};

/** The result of trilha_id_resolve(). */
typedef struct trilha_id_matches {
  trilha_text id; /**< the id to use; it points into `ids` or into the query's text */
  size_t count;   /**< ids found; TRILHA_ID_MATCHES_MAX means at least that many */
  char ids[TRILHA_ID_MATCHES_MAX][TRILHA_ID_SIZE];
} trilha_id_matches;

/** Finds the one id that an abbreviation stands for.
 *
 * An abbreviation is a short id (the first and last eight digits, as in 01a2b0fb-1bdad6a5), a prefix of at least four
 * characters, or the last eight digits. The first two read one index range, and the last reads the whole index. Letter
 * case and surrounding blanks do not matter. Any other text, such as a whole id or a dead letter's number, is returned
 * trimmed and unchecked, without a query.
 *
 * Returns CONFLICT (ID_AMBIGUOUS) if several ids match; the error's text and `ret_matches` list them. Returns NOT_FOUND
 * if none does; `ret_matches->id` is then a well-formed id that matches no row, for use in a filter. Thread-safe on the
 * log, and not on one outbox. */
TRILHA_API trilha_status trilha_id_resolve(const trilha_id_query *query, trilha_id_matches *ret_matches,
                                           trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
