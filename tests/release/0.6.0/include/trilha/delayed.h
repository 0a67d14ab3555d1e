/* trilha/delayed.h: outbox messages that are sent later.
 *
 * A delayed message is written in the producer's transaction and waits outside its aggregate's order, so it blocks
 * nothing. When it is due by the database's clock, a worker promotes it: it gets the aggregate's next sequence and is
 * then a message like any other. Until then it can be cancelled or replaced.
 *
 * The calls that take a connection follow the rules of trilha/postgres.h and trilha/sqlite.h. They also work on the
 * connection of a unit of work. The calls that take an outbox are not thread-safe on one handle.
 */
#ifndef TRILHA_DELAYED_H
#define TRILHA_DELAYED_H

#include "trilha/outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

struct pg_conn; /* PGconn of libpq */
struct sqlite3;

enum {
  TRILHA_DELAY_DAYS_MAX = 36525,     /**< the longest delay: 100 years */
  TRILHA_DELAYED_OVERDUE_MS = 60000, /**< a message that is due for longer and not promoted is overdue */
  TRILHA_DELAYED_CURSOR_SIZE = 96    /**< bytes of a pagination cursor with its terminator */
};

/** When a message is due. Give due_at or delay_ms; with neither it is due at once. */
typedef struct trilha_delay {
  size_t size;        /**< sizeof this struct */
  trilha_text due_at; /**< ISO-8601 with Z or an offset, from 1970 on; rounded up to a millisecond */
  int64_t delay_ms;   /**< from this call, by the database's clock */
  trilha_text key;    /**< optional, 1 to 255 characters. A tenant has at most one waiting message with each key */
} trilha_delay;

/** What a delayed enqueue did. It holds once the caller's transaction commits. */
typedef struct trilha_delayed {
  size_t size; /**< sizeof this struct, set by the caller */
  char message_id[37];
  char due_at[32]; /**< RFC 3339 in UTC */
  bool replaced;   /**< a message with the same key was still waiting, and will never be sent */
} trilha_delayed;

/** Enqueues a message that is not sent before it is due, and replaces the tenant's waiting message with the same key.
 *
 * The message is validated now, and its type needs a route now. The default of its occurred_at is the due time.
 * Errors: those of trilha_outbox_enqueue_postgres(). */
TRILHA_API trilha_status trilha_outbox_enqueue_delayed_postgres(struct pg_conn *connection, const char *schema,
                                                                const trilha_message *message,
                                                                const trilha_delay *delay, trilha_delayed *ret_delayed,
                                                                trilha_error *error) TRILHA_MUST_USE;
/** The same on SQLite. Errors: those of trilha_outbox_enqueue_sqlite(). */
TRILHA_API trilha_status trilha_outbox_enqueue_delayed_sqlite(struct sqlite3 *connection, const char *schema,
                                                              const trilha_message *message, const trilha_delay *delay,
                                                              trilha_delayed *ret_delayed,
                                                              trilha_error *error) TRILHA_MUST_USE;

/** Cancels the tenant's waiting message with this key.
 *
 * *ret_cancelled true: it will never be sent, if the transaction commits. False: none was waiting, because it was
 * promoted, cancelled before or never enqueued. Errors: INVALID (MESSAGE_REFUSED), NOT_FOUND (OUTBOX_NOT_INSTALLED). */
TRILHA_API trilha_status trilha_outbox_cancel_delayed_postgres(struct pg_conn *connection, const char *schema,
                                                               trilha_text tenant_id, trilha_text key,
                                                               bool *ret_cancelled,
                                                               trilha_error *error) TRILHA_MUST_USE;
/** The same on SQLite. */
TRILHA_API trilha_status trilha_outbox_cancel_delayed_sqlite(struct sqlite3 *connection, const char *schema,
                                                             trilha_text tenant_id, trilha_text key,
                                                             bool *ret_cancelled, trilha_error *error) TRILHA_MUST_USE;

/** What a cancellation found. */
typedef enum trilha_cancel_outcome {
  TRILHA_CANCEL_NOT_WAITING = 0, /**< no tenant has a waiting message with this key */
  TRILHA_CANCEL_CANCELLED = 1,
  TRILHA_CANCEL_OTHER_TENANT = 2 /**< only another tenant has one, which keeps waiting */
} trilha_cancel_outcome;

/** Cancels as trilha_outbox_cancel_delayed_postgres() does, and says why nothing was cancelled.
 *
 * A miss takes time in proportion to the tenants that have keys. Errors are the same. */
TRILHA_API trilha_status trilha_outbox_cancel_delayed_outcome_postgres(struct pg_conn *connection, const char *schema,
                                                                       trilha_text tenant_id, trilha_text key,
                                                                       trilha_cancel_outcome *ret_outcome,
                                                                       trilha_error *error) TRILHA_MUST_USE;
/** The same on SQLite. */
TRILHA_API trilha_status trilha_outbox_cancel_delayed_outcome_sqlite(struct sqlite3 *connection, const char *schema,
                                                                     trilha_text tenant_id, trilha_text key,
                                                                     trilha_cancel_outcome *ret_outcome,
                                                                     trilha_error *error) TRILHA_MUST_USE;

/* --- for operators --------------------------------------------------------------------------------------- */

typedef struct trilha_delayed_counts {
  size_t size;          /**< sizeof this struct, set by the caller */
  int64_t waiting;      /**< on PostgreSQL an estimate above 100,000 */
  int64_t overdue;      /**< counted up to 100,000; includes id_taken */
  int64_t id_taken;     /**< never promoted, because a concurrent transaction gave their id to another message */
  char next_due_at[32]; /**< the earliest due time; "": none */
  int64_t late_us;      /**< for how long that message has been due; 0: it is not */
} trilha_delayed_counts;
/** Counts the delayed messages that wait. */
TRILHA_API trilha_status trilha_outbox_delayed_count(trilha_outbox *outbox, trilha_delayed_counts *ret_counts,
                                                     trilha_error *error) TRILHA_MUST_USE;

/** An absent text matches everything. */
typedef struct trilha_delayed_filter {
  size_t size; /**< sizeof this struct */
  trilha_text tenant_id, key, message_type, aggregate_key, message_id;
  bool overdue;      /**< only overdue messages */
  trilha_text after; /**< `ret_next` of the previous page */
  int64_t limit;     /**< 0: 100; at most TRILHA_BROWSE_ROWS_MAX */
} trilha_delayed_filter;
/** A waiting message, without its payload; trilha_outbox_reveal() gives that. Times are RFC 3339. */
typedef struct trilha_delayed_message {
  size_t size; /**< set by the library */
  trilha_text message_id, tenant_id, key, aggregate_type, aggregate_key, message_type, version, correlation_id;
  trilha_text due_at, written_at;
  bool overdue, id_taken;
} trilha_delayed_message;
typedef trilha_status (*trilha_delayed_visit)(void *user, const trilha_delayed_message *message);
/** Visits waiting messages: those with a taken id, then the others by due time. `ret_next` is "" after the last page.
 *
 * The visitor borrows its record and must not call Trilha. Errors: USAGE (FILTER_INVALID), INVALID (PLACE_INVALID). */
TRILHA_API trilha_status trilha_outbox_delayed_list(trilha_outbox *outbox, const trilha_delayed_filter *filter,
                                                    trilha_delayed_visit visit, void *user,
                                                    char ret_next[TRILHA_DELAYED_CURSOR_SIZE],
                                                    trilha_error *error) TRILHA_MUST_USE;

/** Cancels a waiting message, and records user and reason in the audit trail.
 *
 * NOT_FOUND (MESSAGE_NOT_FOUND): no delayed message with this id waits. */
TRILHA_API trilha_status trilha_outbox_delayed_cancel(trilha_outbox *outbox, trilha_text message_id, trilha_text user,
                                                      trilha_text reason, trilha_error *error) TRILHA_MUST_USE;

/** For an application's tests: makes every waiting message due `ms` earlier. On PostgreSQL only the owner may call it.
 */
TRILHA_API trilha_status trilha_outbox_delayed_advance(trilha_outbox *outbox, int64_t ms,
                                                       trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
