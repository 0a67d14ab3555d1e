/* trilha/inspect.h: facts about a database and an outbox that `trilha doctor` judges. Nothing here changes data. */
#ifndef TRILHA_INSPECT_H
#define TRILHA_INSPECT_H

#include "trilha/outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Receives one fact; `detail` may be absent. Texts are borrowed. Anything but TRILHA_OK ends the list. */
typedef trilha_status (*trilha_fact_visit)(void *user, const char *name, int64_t value, trilha_text detail);

/** Validates a store's URL as opening it would, without connecting or touching a file. USAGE (STORE_URL_INVALID).
 * Thread-safe. */
TRILHA_API trilha_status trilha_inspect_url(const char *url, trilha_error *error) TRILHA_MUST_USE;

/** Connects to the database at `url` and visits its facts. Later versions may add names.
 *
 * SQLite: "file" (detail: its path). PostgreSQL: "address" (detail: HOST:PORT/DATABASE as connected),
 * "server_version" (as server_version_num), "fsync" and "full_page_writes" (1 or 0), "connections_free", "xid_age",
 * "transaction_seconds" (the oldest that the role may see; detail: its process id), "hidden_snapshot_age" (in
 * transactions, of the oldest that it may not see; the same detail), "prepared_seconds" (detail: its name as an SQL
 * literal) and "slot_bytes" (WAL kept for an inactive replication slot; detail: its name). The last four come only if
 * there is one. So do "standby" (the server is one), "standbys_connected" (it requires a synchronous standby) and, for
 * a URL with several hosts or addresses, "primaries" and "hosts_unreachable" (detail: which). "read_only" comes if new
 * sessions of a primary refuse writes (detail: the object of the ALTER that set it; absent if the client did).
 * "connections_of_server" is max_connections less the reserved ones (detail: the server's start time).
 * "connections_of_role" and "connections_of_database" (detail: the quoted name) come if that limit applies to the
 * login, and "transaction_pooler" behind one. "tls_unverified": the URL asks for TLS, but accepts any server. Errors
 * are those of trilha_outbox_open(). Thread-safe. */
TRILHA_API trilha_status trilha_inspect_database(const char *url, trilha_fact_visit visit, void *user,
                                                 trilha_error *error) TRILHA_MUST_USE;

/** Connects to the database at `url` and visits what Trilha's sessions wait for. SQLite has no such facts.
 *
 * Each value is a process id. In this order: "blocker" (it has held a lock that Trilha needs for some seconds; 0: a
 * prepared transaction; detail: the table, if known), "session" (the blocker, and each that is writing; detail: role,
 * application, state and the transaction's age, as far as the login may see them), "waiting" (Trilha's oldest
 * statement that waits; detail: its wait event) and "suspect" (the oldest transaction of another program that may have
 * locked due work; detail: the table). It reads the server's lock table, so call it only when something is stalled.
 * Thread-safe. */
TRILHA_API trilha_status trilha_inspect_waits(const char *url, trilha_fact_visit visit, void *user,
                                              trilha_error *error) TRILHA_MUST_USE;

/** Receives a destination, its stalled lanes, how long they have waited, and the PostgreSQL process that has locked
 * them, or 0. */
typedef trilha_status (*trilha_stall_visit)(void *user, trilha_text destination, int64_t lanes, int64_t seconds,
                                            int64_t locked_by);

/** Visits the destinations that have a live worker, and due lanes that have not moved for 15 s beyond its time limit.
 * Held lanes do not count. Not thread-safe on one handle. */
TRILHA_API trilha_status trilha_inspect_stalls(trilha_outbox *outbox, trilha_stall_visit visit, void *user,
                                               trilha_error *error) TRILHA_MUST_USE;

/** A message or an event whose process died, or lost its lease, before it had a result. Later versions may add members.
 */
typedef struct trilha_suspect {
  size_t size;
  trilha_text receiver; /* the destination or the colony */
  trilha_text id, type;
  int64_t crashes;     /* in a row; the latest may not be counted yet */
  bool dead;           /* a message that became a dead letter because of them */
  trilha_text next_at; /* of a waiting message's next try; otherwise absent */
  /* Only with a destination's first suspect, while crashes pause that destination. */
  trilha_text paused_until;
} trilha_suspect;
typedef trilha_status (*trilha_suspect_visit)(void *user, const trilha_suspect *suspect);

/** Visits up to ten suspects, those with the most crashes first: of `outbox`, or if it is NULL of the consumers of
 * `log`. Texts are borrowed. It reads every lane. Not thread-safe on one outbox handle. */
TRILHA_API trilha_status trilha_inspect_suspects(trilha *log, trilha_outbox *outbox, trilha_suspect_visit visit,
                                                 void *user, trilha_error *error) TRILHA_MUST_USE;

/** A worker in an application whose handlers for one destination do not end, or do not start. */
typedef struct trilha_hung_worker {
  size_t size; /**< set by the library */
  trilha_text worker, destination;
  bool blocked;           /**< its event loop or thread pool starts no handler, so it claims nothing */
  int64_t calls;          /**< that have passed their time limit, and still run */
  int64_t seconds;        /**< for which the oldest of them has run */
  trilha_text message_id; /**< of the oldest; absent if `calls` is 0 */
} trilha_hung_worker;
typedef trilha_status (*trilha_hung_worker_visit)(void *user, const trilha_hung_worker *hung);

/** Visits the workers that had hung calls or a blocked process at their last heartbeat. Texts are borrowed.
 * Not thread-safe on one handle. */
TRILHA_API trilha_status trilha_inspect_hung_workers(trilha_outbox *outbox, trilha_hung_worker_visit visit, void *user,
                                                     trilha_error *error) TRILHA_MUST_USE;

/** Tries the write of an instance's report and undoes it, to learn why instances do not report. Returns that write's
 * error, after five seconds at most. Needs the duty writer or operator. Thread-safe. */
TRILHA_API trilha_status trilha_inspect_writable(trilha *log, trilha_error *error) TRILHA_MUST_USE;

/** Counts the aggregates whose next sequence number is already taken by a stored message, as after restoring single
 * tables. It reads one index entry for each message. On PostgreSQL only the owner may call it (DENIED). Not
 * thread-safe on one handle. */
TRILHA_API trilha_status trilha_inspect_aggregates(trilha_outbox *outbox, int64_t *ret_behind,
                                                   trilha_error *error) TRILHA_MUST_USE;

/** The same for the aggregates of 300 messages, among them the newest, so its cost does not grow with the outbox. */
TRILHA_API trilha_status trilha_inspect_aggregates_sample(trilha_outbox *outbox, int64_t *ret_behind,
                                                          trilha_error *error) TRILHA_MUST_USE;

/** Receives a table's name without its schema, its estimated rows, and its bytes with indexes. -1: unknown. */
typedef trilha_status (*trilha_table_visit)(void *user, const char *table, int64_t rows, int64_t bytes);

/** Visits the tables that grow with use: those of `outbox`, or if it is NULL those of `log`. It reads the database's
 * statistics or the ends of an index, and counts nothing. Not thread-safe on one outbox handle. */
TRILHA_API trilha_status trilha_inspect_growth(trilha *log, trilha_outbox *outbox, trilha_table_visit visit, void *user,
                                               trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
