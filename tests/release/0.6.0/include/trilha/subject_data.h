/* trilha/subject_data.h: report, export and erase everything that Trilha holds about a person.
 *
 * trilha/subject.h covers the events. These calls also cover dead letters, and the messages, error texts and inbox rows
 * of outboxes. They are thread-safe, and read the whole log and every outbox. */
#ifndef TRILHA_SUBJECT_DATA_H
#define TRILHA_SUBJECT_DATA_H

#include "trilha/relay.h"
#include "trilha/subject.h"

#ifdef __cplusplus
extern "C" {
#endif

/** The member that marks the payload of an outbox message from which a person's data was erased. */
#define TRILHA_ERASED_MEMBER "trilha_apagado"

/** An outbox and its inbox. `url` and `schema` are as in trilha_outbox_options. */
typedef struct trilha_subject_source {
  const char *name, *url, *schema;
} trilha_subject_source;

/** One thing that is held about a person, or a count of such things. Everything is borrowed for the call. */
typedef struct trilha_subject_record {
  size_t size;
  /** "event", "dead_letter", "message", "revision", "attempt", "receipt", "inbox" or "copy"; or, for something that was
   * not searched, "log", "outbox", "set_aside", "tenants" or "categoria". "tenant": the subject has a live key
   * in the tenant `source`, or without a tenant. "file": SQLite's files still hold erased text. After an "outbox",
   * "tenant" or "file" record the request is not complete, even if the call returns OK. */
  const char *kind;
  /** "readable", "sealed", "expired", "erased", "unreadable" or "tombstone"; "mentioned": a payload has the subject's
   * value, but no rule says whose data it is; "not_covered": outside this request; "unreached": it failed. */
  const char *state;
  const char *source;    /**< the name of the outbox, tenant or categoria, or NULL */
  const char *id;        /**< of the message or dead letter, or the event's sequence number; or NULL */
  const char *tipo;      /**< may be NULL */
  const char *timestamp; /**< may be NULL */
  const char *fields;    /**< the pointers of the person's values, separated by spaces; or NULL */
  const char *detail;    /**< an event's readable payload, or a short description; or NULL */
  const char *code;      /**< of the error, if it is "unreached"; else NULL */
  int64_t count;         /**< of an erasure's records: how many there are of this kind; else 1 */
  trilha_text json;      /**< the whole record as an object; absent for a dead letter, which is in its event's */
} trilha_subject_record;
/** Any status but OK ends the call and is returned. */
typedef trilha_status (*trilha_subject_record_visit)(void *user, const trilha_subject_record *record);

typedef struct trilha_subject_scope {
  size_t size;
  /** Outboxes in other databases, or that need another role. Those in the log's database are found without this. */
  const trilha_subject_source *sources;
  size_t source_count;
  bool erase_mentions;               /**< also remove the whole payload of each message that is "mentioned" */
  trilha_subject_record_visit visit; /**< may be NULL */
  void *user;
  /** An outbox that is not in `sources`, and that denies this role or is not upgraded, is "not_covered" instead of
   * "unreached", so the call succeeds. */
  bool skip_inaccessible;
} trilha_subject_scope;

/** Calls `visit` for each record about the subject. With request->with_values it is an export. Audited.
 *
 * An export holds no sealed value of another subject. On PostgreSQL each outbox needs the duty operator. Errors:
 * NOT_FOUND (SUBJECT_NOT_FOUND); UNAVAILABLE (SUBJECT_INCOMPLETE) after all other records, if one was "unreached". */
TRILHA_API trilha_status trilha_subject_search(trilha *handle, const trilha_subject_request *request,
                                               const trilha_subject_scope *scope, trilha_error *error) TRILHA_MUST_USE;

/** Calls trilha_subject_erase(), and then erases the subject's outbox payloads, error texts and inbox results.
 *
 * A message keeps its position in its lanes, and gets a new revision: the payload as the log delivers it after the
 * erasure. `visit` gets counts by kind, state, source and type. With request->dry_run they show what would be erased.
 * Errors: as trilha_subject_erase(); UNAVAILABLE (SUBJECT_INCOMPLETE) with `ret_erasure` filled in, if the key is
 * destroyed but something was "unreached". Call it again then. */
TRILHA_API trilha_status trilha_subject_erase_all(trilha *handle, const trilha_subject_request *request,
                                                  const trilha_subject_scope *scope, trilha_erasure *ret_erasure,
                                                  trilha_error *error) TRILHA_MUST_USE;

/** Applies the recorded erasures to outboxes that lack some: after a restore, or after trilha_subject_erase().
 *
 * It also removes the error texts that dead letters keep in the clear about erased subjects. Sets *ret_pending, which
 * may be NULL, to the number that they lacked. A dry run only counts, needs no keyring, and gives `visit` an "outbox"
 * record in the state "readable" for each outbox that lacks some. Errors: UNAVAILABLE (SUBJECT_INCOMPLETE). */
TRILHA_API trilha_status trilha_erasures_sweep(trilha *handle, const trilha_subject_scope *scope, bool dry_run,
                                               int64_t *ret_pending, trilha_error *error) TRILHA_MUST_USE;

/** Works like trilha_erasures_sweep(), and also reports the outboxes that the scope lacks.
 *
 * Call it after erasing a list or a tenant. `visit` gets a "not_covered" record of the kind "outbox" for each origin
 * whose erased events came from an outbox that was not searched. It reads the log if an outbox has delivered to it. */
TRILHA_API trilha_status trilha_erasures_sweep_all(trilha *handle, const trilha_subject_scope *scope,
                                                   int64_t *ret_pending, trilha_error *error) TRILHA_MUST_USE;

/** The event log whose erasure ledger a relay applies. Set `log` or `open`. */
typedef struct trilha_relay_ledger {
  size_t size; /**< set to sizeof(trilha_relay_ledger) */
  trilha *log; /**< with the keyring; it must stay open while the relay runs */
  /** Without `log`: opens it when it is needed, on any of the relay's threads. The relay closes what it finds in
   * *ret_log, also after an error. */
  trilha_status (*open)(void *user, trilha **ret_log, trilha_error *error);
  void *user;
  /** With `open`: the ledger's path or database URL, which must stay valid while the relay runs. NULL: there is none,
   * so delivery does not wait for a log that cannot be opened. */
  const char *erasure_ledger;
} trilha_relay_ledger;

/** Makes a relay apply the erasure ledger before it sends from a database that has failed over or was restored.
 *
 * Call it before trilha_relay_run(). A relay that sends with trilha_send_to_bus(), or that is hosted beside a log, uses
 * that log by itself. Delivery waits only for a transient obstacle, such as an unreachable log, and only if the ledger
 * is a database or a file with an erasure. After any other failure the relay logs seal.ledger_not_applied and
 * delivers. Errors: USAGE (ARGUMENT_MISSING). */
TRILHA_API trilha_status trilha_relay_use_ledger(trilha_relay *relay, const trilha_relay_ledger *ledger,
                                                 trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
