/* store/operator: the statements that differ only in their SQL, so that one function of each adapter runs them all.
 *
 * Each has a section of the same name in sql/STORE/queries/, with the same parameters and columns on both stores.
 * This file lists those of the operators; store/archive.h and store/subjects.h list the others. */
#ifndef TRILHA_STORE_OPERATOR_H
#define TRILHA_STORE_OPERATOR_H

#include "store/archive.h"
#include "store/outbox.h"
#include "store/subjects.h"

/* A statement's access is false (it reads), true (it writes), or one of these, which all write. */
enum {
  TRILHA_WRITES_UNSYNCED = 2, /* may be lost, as a whole, in a power failure */
  TRILHA_ALTERS,              /* changes the schema */
  TRILHA_WRITES_KEYS,         /* its parameters must not reach the server's log */
  TRILHA_ERASES               /* what it removes must not stay in a journal */
};

/* X(name, access, columns). Columns: n number, t text, u UUID, w time.
 *
 * A `top` statement takes an id and returns the largest one below it. A `page` statement takes a lower bound
 * (exclusive), an upper bound (inclusive), a limit and its filters, and returns rows by id descending, the id first.
 * `audit` stands for entity, entity id, change type, action, user and metadata. */
/* clang-format off */
#define TRILHA_STATEMENTS(X) \
  /* On the log. Filters of events: type, origin, correlation, tenant, aggregate type, aggregate key, from, to. */ \
  X(events_top, false, "n") \
  X(events_page, false, "nu") \
  X(events_page_of_type, false, "nu") \
  X(events_page_of_correlation, false, "nu") \
  X(events_count, false, "n") /* bounds, limit, type */ \
  X(event_ids, false, "tt") /* lowest id, highest id, tail or NULL, limit: the id, and NULL */ \
  X(correlation_ids, false, "tt") \
  X(dead_letter_ids, false, "tt") /* the same of its event, colony or NULL, or this dead letter: the id and the colony */ \
  X(forward_holds, false, "tnttw") \
  X(forward_holds_store, true, "") /* all holds of the Kafka forwarder as JSON */ \
  X(audit_top, false, "n") \
  X(audit_page, false, "nttttttw") /* action, entity, entity id, user, changes only, from, to */ \
  X(letters_top, false, "n") \
  X(letters_page, false, "nnutttttnwtww") /* colony, error, status, correlation */ \
  X(letters_page_of_correlation, false, "nnutttttnwtww") \
  X(letter_groups, false, "ttnnwwn") /* colony, limit */ \
  X(letters_to_retry, false, "n") /* colony, error, limit */ \
  X(letters_request, true, "nn") /* colony, ids as JSON, audit: the request, and whether a process listens */ \
  X(letters_requested, false, "n") /* colony, group, token: ids; a NULL stands for all */ \
  X(consumer_pauses, false, "twtt") /* colony or NULL */ \
  X(consumer_set_paused, true, "n") /* colony, paused, reason, audit: changed; NULL or no row: unknown colony */ \
  X(lease_set_retry, true, "n") /* colony, group, token, type, sequence, failures, ms since the first */ \
  X(lease_retries, false, "ttttnnn") /* colony or NULL */ \
  X(login_store, true, "") /* id, value or NULL to remove it, seconds to keep it */ \
  X(login_load, false, "t") /* id */ \
  /* Concurrent consumers, in queries/window.sql. `lease` stands for colony, group and token; a stale one gives no number. */ \
  X(window_left, false, "n") /* colony, group: whether an earlier holder left something */ \
  X(window_begin, true, "tnnn") /* lease, cursors as JSON, window */ \
  X(window_store, true, "n") /* lease, writes, and as JSON: cursors, rows, events that must be finished */ \
  X(window_finished, false, "n") /* colony, events as JSON: the finished ones */ \
  X(window_fence, true, "n") /* lease, type, sequence, event id, fences */ \
  X(window_report, TRILHA_WRITES_UNSYNCED, "n") /* lease, concurrency, window, in flight, used, oldest, its age in ms, check for waiters */ \
  X(window_states, false, "tttnnnnnnn") /* colony or NULL */ \
  /* Instances of the service, on the log, in queries/instances.sql. */ \
  X(instances, false, "twnt") /* name, last report, ms since then, report */ \
  X(instance_report, TRILHA_WRITES_UNSYNCED, "t") /* instance, report or NULL: its requests */ \
  X(instance_request, true, "n") /* instance, request, ms until silent, audit: whether it runs */ \
  /* On an outbox. */ \
  X(attempts, false, "tnwttt") /* message: one row of NULLs if it has none */ \
  X(destinations, false, "twtt") \
  X(destination_set_paused, true, "n") /* destination, paused, user, reason: changed; no row: unknown destination */ \
  X(destination_probe, true, "n") /* destination, user, reason: it was failing; no row: unknown destination */ \
  X(blocked, false, "tttnwtnttww") /* tenant, limit */ \
  X(tenants, false, "ttnnnnnn") /* tenant, limit */ \
  X(tenant_states, false, "tttnnwwwtttwtt") /* tenant, limit */ \
  X(tenant_set_paused, true, "nn") /* tenant, destination or NULL, paused, user, reason: changed, known; no row: unknown destination */ \
  X(outages, false, "ttww") /* destination, its only failing tenant, and its tenants' probe and retry times */ \
  X(needed_release, false, "t") /* the last migration that names one */ \
  X(aggregate_id, false, "n") /* tenant, type, key */ \
  X(message_ids, false, "tt") /* as event_ids, tenants as JSON or NULL */ \
  X(message_correlation_ids, false, "tt") \
  X(inbox_ids, false, "tt") \
  X(messages_boundary, false, "u") /* lowest id, highest id, offset */ \
  X(aggregates_of_key, false, "tttn") /* key, tenant, limit */ \
  X(messages_in_state, false, "u") /* status, limit: ids of at least the messages that have it, unless it is Dispatched */ \
  /* lowest id, highest id, limit, tenant, type, key, message type, correlation, destination, status, from, to (numbers) */ \
  X(messages_by_id, false, "utttntuwt") \
  X(messages_listed, false, "utttntuwt") /* the same, ids as JSON */ \
  X(messages_of_aggregate, false, "utttntuwt") /* the same, NULL, aggregate id, sequence after which */ \
  X(trail, false, "nnwtttutttn") /* below this operation, below this upkeep row, limit, NULL */ \
  X(trail_of_message, false, "nnwtttutttn") /* the same with a message */ \
  /* Resends, in queries/resend.sql. Each starts with the destination; times are numbers. */ \
  X(resend_range, false, "nn") /* after this aggregate, limit, lost only, message: (low, high]; no row: unknown destination */ \
  X(resend_plan, false, "nnnnnnnn") /* low, high, tenant, since, lost only, message */ \
  X(resend_risks, false, "nn") /* lanes as JSON, time: messages from before it, messages erased since their delivery */ \
  X(resend, true, "nn") /* lanes as JSON, user, reason, now: aggregate and new head of each lane that it handled */ \
  X(delivered_page, false, "nnnutttn") /* since, after this aggregate, run and sequence, high, limit */ \
  X(purged_page, false, "nnnutttn") /* since, low, high */ \
  X(lost_set, true, "") /* answers as JSON, user */ \
  X(losses, false, "tnn") /* no parameters */ \
  X(inbox_position, false, "n") /* tenant, consumer, aggregate type, key */ \
  X(inbox_history, false, "wnww") /* no parameters */ \
  X(log_history, false, "wnww") /* on the log */ \
  /* Repairs, in queries/repair.sql. The first five run on the log. `chosen` is a JSON array of [group, type]. */ \
  X(letters_dismiss, true, "n") /* colony, ids as JSON, reason, audit: how many */ \
  X(letter_dismissals, false, "nwtt") /* ids as JSON */ \
  X(retirements, false, "ttt") /* colony or NULL */ \
  X(consumers_retire, true, "n") /* colony, chosen, audit: how many were not retired before; -1: one is running */ \
  X(letters_of_retired, false, "n") /* colony, chosen, whether that is the whole colony */ \
  X(letters_purgeable, false, "n") /* on the log; age in ms: how many */ \
  X(letters_purge, true, "n") /* on the log; age in ms, limit, user: how many */ \
  X(answers_store, true, "") /* destination, answers as JSON */ \
  X(attempts_reveal, true, "tnwtttnn") /* message, user, reason: a row of NULLs if it exists, attempts, answers */ \
  X(last_answered, false, "tt") /* no parameters */ \
  X(unreconciled, false, "nn") /* destination, message ids as JSON */ \
  /* Kafka consumers, on the log, in queries/kafka_operator.sql. `partition` stands for colony, group, topic and number. */ \
  X(kafka_partitions, false, "tttnnnnntnntnnnnnnttnnntnnn") /* colony or NULL, survey as JSON or NULL */ \
  X(kafka_note_survey, true, "") /* survey as JSON */ \
  X(kafka_move, true, "n") /* partition, offset, end, audit: the previous offset */ \
  X(kafka_note_pending, true, "") /* partition, records as JSON */ \
  X(kafka_lose_pending, true, "") /* partition */ \
  X(kafka_forget, true, "") /* partition, audit */ \
  X(kafka_note_failure, true, "") /* colony, group, event id or NULL, step */ \
  X(kafka_may_reprocess, false, "n") /* colony, group, event id */ \
  X(kafka_pending_keys, false, "nn") /* partition, keys as JSON: each one's lowest offset; NULLs: the partition has any */ \
  X(kafka_pending_due, false, "tnnnn") /* colony, group, member, types as JSON, limit */ \
  X(kafka_window_read, false, "nunnn") /* partition: offset, event id, finished, failed calls, attempt */ \
  X(kafka_window_finished, false, "n") /* partition, token, entries as JSON: how many are finished */ \
  X(kafka_window_store, true, "n") /* the same; -1: a row is locked; NULL or no row: another token has the position */ \
  X(kafka_window_remove, true, "") /* partition, token, types as JSON, below this offset */ \
  X(kafka_set_aside_list, false, "ttnnttwn") /* colony, code, topic, number, offset, with waiting ones, limit */ \
  X(kafka_settle_set_aside, true, "nn") /* colony, code, topic, number, offset, discard, audit */ \
  X(kafka_note_topics, true, "") /* topics as JSON */ \
  X(kafka_topics, false, "tnn") /* topic, compacted, age in seconds */ \
  /* In queries/kafka_handover.sql. */ \
  X(kafka_note_sources, true, "") /* colony */ \
  X(kafka_type_offsets, false, "tttnnnnnnnnnnn") /* colony */ \
  X(kafka_carry, true, "") /* colony, group, topic, offsets as JSON */ \
  X(kafka_park, true, "") /* colony, group, type, retire */ \
  X(kafka_take_over, true, "") /* colony, previous group, type, group */ \
  X(kafka_predecessors, false, "tt") /* colony, group, age in seconds: group, type */ \
  X(kafka_feed_begin, true, "") /* colony, type, log sequence, deduplicate_s, complete */ \
  X(kafka_feed_end, true, "") /* colony, type */ \
  X(kafka_feeds, false, "tnnnn") /* colony */ \
  X(kafka_passed_on_log, false, "n") /* colony, events as JSON: the items that the colony has handled */ \
  /* A person's data, in queries/person.sql. The first five run on the log or the key store. */ \
  X(person_facts, false, "nnn") /* whether it has tenants, set-aside records, whether an outbox relayed to it */ \
  X(person_letters, false, "tutttt") /* JSON array of [event id] */ \
  X(person_erasures, false, "tt") /* after this subject, limit: subject and time of its last erasure */ \
  X(person_clear_letters, false, "nn") /* after this id, limit: id and sequence of those with a text that is not sealed */ \
  X(person_remove_texts, TRILHA_ERASES, "") /* JSON array of event ids, the new text */ \
  X(person_begin, true, "n") /* search id, subject, user, reason: whether it has messages; below 0: it has this search */ \
  X(person_page, false, "nnutttttnntt") /* search id, tenant, after this aggregate and sequence, limit */ \
  X(person_message, false, "ttt") /* search id, message: kind, destination, status or text */ \
  X(person_erase, true, "t") /* message, revision, payload, diff, user, reason, now */ \
  X(person_inbox, true, "utt") /* search id, tenant, JSON array of [id, digest, erase]: message, consumer, result */ \
  X(person_pending, false, "n") /* JSON array of [subject, time] */ \
  X(person_applied, true, "") /* the same */ \
  /* The registry, in queries/registry_applied.sql. */ \
  X(registry_has_type, false, "n") /* tipo: 1, or no row */ \
  X(registry_applied, false, "n") /* digest: nonzero if it is recorded */ \
  X(registry_note_applied, true, "") /* digest, revision, characters to keep */ \
  /* Delayed messages, in queries/delayed.sql. */ \
  X(delayed_next, false, "n") /* microseconds until one is due; NULL: none can be promoted */ \
  X(delayed_promote, true, "n") /* limit: how many it handled */ \
  X(delayed_count, false, "nnnwn") /* overdue after these ms: waiting, overdue, with a taken id, first due time, its lateness */ \
  X(delayed_list, false, "uttttttuwwnnn") /* position (4), limit, overdue after, only those, tenant, key, type, aggregate key, id */ \
  X(delayed_cancel, true, "n") /* message, user, reason: it was waiting */ \
  X(delayed_reveal, true, "t") /* the same: its payload */ \
  X(delayed_advance, true, "") /* ms */ \
  X(person_delayed_page, false, "nnutttttnntt") /* search id, tenant, after this message, limit: as person_page */ \
  X(person_delayed_erase, true, "t") /* as person_erase, with the time of writing in place of the diff */ \
  /* Purges, in queries/purge.sql. */ \
  X(purge_claim, true, "n") /* interval in ms, settings: whether the caller is to purge */ \
  X(purge_is_due, false, "n") /* age in ms, also aggregates */ \
  X(purge_date_marks, true, "n") /* limit: whether there may be more */ \
  /* Batches. Age in ms, cursor (2), limit, user, reason, the messages' age in ms, now: rows, oldest, newest, cursor (2), ended. */ \
  X(purge_messages, true, "nnnnnn") \
  X(plan_messages, false, "nnnnnn") \
  X(purge_receipts, true, "nnnnnn") \
  X(plan_receipts, false, "nnnnnn") \
  X(purge_aggregates, true, "nnnnnn") \
  X(plan_aggregates, false, "nnnnnn") \
  X(purge_inbox_marks, true, "nnnnnn") \
  X(plan_inbox_marks, false, "nnnnnn") \
  /* Progress, in queries/progress.sql. All but the last run on the log. */ \
  X(lease_set_limit, true, "n") /* colony, group, token, ms */ \
  X(lease_limits, false, "ttn") /* colony or NULL: colony, holder, ms */ \
  X(try_report, true, "n") \
  X(stalls, false, "tnnn") /* destination, lanes, seconds, the process that has locked them */ \
  /* Tables that grow, in queries/growth.sql: name, estimated rows, bytes; -1: unknown. */ \
  X(log_growth, false, "tnn") \
  X(outbox_growth, false, "tnn") \
  /* Copies of a database, in queries/copy.sql. */ \
  X(log_activity, false, "n") \
  X(log_written, false, "n") \
  X(log_detach, true, "nnn") /* dry run, user, reason, the log's end */ \
  X(log_detached, false, "n") \
  X(log_inherited, false, "n") \
  X(outbox_activity, false, "n") \
  X(outbox_written, false, "n") \
  X(outbox_detach, true, "nn") /* dry run, user, reason */
/* clang-format on */

#define TRILHA_STATEMENT_NUMBER(name, writes, columns) TRILHA_STATEMENT_##name,
#define TRILHA_ARCHIVE_STATEMENT_NUMBER(name, access)  TRILHA_STATEMENT_archive_##name,
#define TRILHA_SUBJECT_STATEMENT_NUMBER(name, access)  TRILHA_STATEMENT_##name,
/* clang-format off */
typedef enum trilha_statement {
  TRILHA_STATEMENTS(TRILHA_STATEMENT_NUMBER)
  TRILHA_ARCHIVE_STATEMENTS(TRILHA_ARCHIVE_STATEMENT_NUMBER)
  TRILHA_POSTGRES_ARCHIVE_STATEMENTS(TRILHA_ARCHIVE_STATEMENT_NUMBER)
  TRILHA_SUBJECT_STATEMENTS(TRILHA_SUBJECT_STATEMENT_NUMBER)
  TRILHA_STATEMENT_COUNT
} trilha_statement;
/* clang-format on */

enum { TRILHA_STATEMENT_COLUMNS = 32, TRILHA_STATEMENT_MS = 30000 };

typedef enum trilha_value_kind { TRILHA_VALUE_TEXT, TRILHA_VALUE_NUMBER, TRILHA_VALUE_TIME } trilha_value_kind;
/* A parameter. An absent text is NULL of any type. A time is in microseconds, a multiple of 1/100 s. */
typedef struct trilha_value {
  trilha_value_kind kind;
  trilha_text text;
  int64_t number;
} trilha_value;

static inline trilha_value trilha_value_text(trilha_text text) {
  return (trilha_value){.kind = TRILHA_VALUE_TEXT, .text = text};
}
static inline trilha_value trilha_value_number(int64_t number) {
  return (trilha_value){.kind = TRILHA_VALUE_NUMBER, .number = number};
}

/* An array of parameters that lives to the end of the block. */
#define TRILHA_VALUES(...) ((const trilha_value[]){__VA_ARGS__})

/* One column of a row, valid during the visit. UUIDs and times come as text. Every text is terminated. A statement
 * that declares no columns gives texts and numbers as the database types them. */
typedef struct trilha_cell {
  bool is_null;
  int64_t number;
  trilha_text text;
  char room[40];
} trilha_cell;
typedef trilha_status (*trilha_cells_visit)(void *user, const trilha_cell *row, trilha_error *err);

typedef struct trilha_statement_call {
  trilha_statement statement;
  const trilha_value *values;
  size_t value_count;
  /* May be NULL, and must not use the store. Of a statement that writes, it may run before a commit that then fails. */
  trilha_cells_visit visit;
  void *user;
  const trilha_audit_row *audit;   /* of a statement on the log that writes: stored in its transaction; may be NULL */
  const trilha_deadline *deadline; /* NULL: the statement's default */
} trilha_statement_call;

typedef struct trilha_event_key {
  int64_t sequence_number;
  unsigned char event_id[16];
} trilha_event_key;

typedef struct trilha_operator_operations {
  /* Each call is one transaction. */
  trilha_status (*on_log)(trilha_store *store, const trilha_statement_call *call, trilha_error *err);
  trilha_status (*on_outbox)(trilha_outbox_store *store, const trilha_statement_call *call, trilha_error *err);
  /* Visits these events in the order given. */
  trilha_status (*events)(trilha_store *store, const trilha_event_key *keys, size_t count, trilha_event_visit visit,
                          void *user, trilha_error *err);
  trilha_status (*empty_wal)(trilha_store *log, trilha_outbox_store *outbox, trilha_error *err); /* may be NULL */
} trilha_operator_operations;

/* On SQLite, checkpoints and truncates the WAL of a log or an outbox, so that no older version of a page stays
 * in either file. UNAVAILABLE (STORE_BUSY) while another connection's transaction prevents it. */
static inline trilha_status trilha_empty_log_wal(trilha_store *log, trilha_error *err) {
  const trilha_operator_operations *op = log->op->statements;
  return op->empty_wal == NULL ? TRILHA_OK : op->empty_wal(log, NULL, err);
}
static inline trilha_status trilha_empty_outbox_wal(trilha_outbox_store *outbox, trilha_error *err) {
  const trilha_operator_operations *op = outbox->op->statements;
  return op->empty_wal == NULL ? TRILHA_OK : op->empty_wal(NULL, outbox, err);
}

static inline trilha_status trilha_statement_run(trilha_store *store, const trilha_statement_call *call,
                                                 trilha_error *err) {
  return store->op->statements->on_log(store, call, err);
}
/* For texts that a user gave. Both first check that every text is UTF-8 without U+0000: USAGE (FILTER_INVALID). */
trilha_status trilha_statement_on_log(trilha_store *store, const trilha_statement_call *call,
                                      trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_statement_on_outbox(trilha_outbox_store *store, const trilha_statement_call *call,
                                         trilha_error *err) TRILHA_MUST_USE;

/* A visitor that copies the row's first number into the int64_t at `user`, unless it is NULL. */
trilha_status trilha_cells_first_number(void *user, const trilha_cell *row, trilha_error *err);
/* Writes the six parameters of an audit row. */
void trilha_values_of_audit(const trilha_audit_row *audit, trilha_value out[6]);
/* Rewrites a UUID in lower case; an absent text stays absent. USAGE (FILTER_INVALID). */
trilha_status trilha_value_uuid(trilha_text text, const char *name, char room[37], trilha_value *ret_value,
                                trilha_error *err) TRILHA_MUST_USE;
/* The rows of a page: 100 for 0, and at most TRILHA_BROWSE_ROWS_MAX. */
int64_t trilha_page_rows(int64_t asked);

#endif
