/* trilha/subject.h: sealed fields, the grants that open them, and the erasure of a data subject.
 *
 * The rule `selar` stores a field encrypted under a key of the person whom it is about. A colony with a grant for the
 * type receives it from durable consumers, retries of dead letters and trilha_replay_stream_as(). Erasure destroys the
 * key. Thread safety is as in trilha/trilha.h. Set the `size` of every struct to its sizeof. */
#ifndef TRILHA_SUBJECT_H
#define TRILHA_SUBJECT_H

#include "trilha/delivery.h"
#include "trilha/trilha.h"

#ifdef __cplusplus
extern "C" {
#endif

/** The type of the tombstone event that an erasure appends. Its payload is {"titular_id": ID, "apagado_ate": TIME}.
 * It covers the events of that subject (see trilha_subject_id()) whose criado_em is at most TIME. */
#define TRILHA_TOMBSTONE_TYPE "trilha.titular_apagado"
/** Added to the path of a keyring file, it gives the default path of the erasure ledger. */
#define TRILHA_LEDGER_SUFFIX ".erasures"
/** After this many milliseconds, no running process uses an erased key or a revoked grant for another event. */
#define TRILHA_ERASURE_BOUND_MS 1000
/** Bytes of a subject id: 32 hexadecimal digits and a terminator. */
#define TRILHA_SUBJECT_ID_SIZE 33
/** The mensagem_erro of a dead letter whose message and stack are sealed; see trilha_dead_letter_reveal(). */
#define TRILHA_ERROR_TEXT_SEALED \
  "the error text is sealed: run `trilha dlq show ID --reveal --reason TEXT` [ERROR_TEXT_SEALED]"
/** The mensagem_erro of a dead letter whose message and stack were removed or never stored. */
#define TRILHA_ERROR_TEXT_REMOVED \
  "the error text is not kept, because a key of the event is erased or unavailable [ERROR_TEXT_REMOVED]"

/* --- configuration --------------------------------------------------------------------------------------- */

typedef struct trilha_sealing_options {
  size_t size;
  /** URL of a separate database for the subject keys, initialised like a log. NULL: $TRILHA_KEY_DATABASE, or else the
   * log's own database. */
  const char *key_database;
  /** Path of the erasure ledger, or URL of a database that holds nothing else and was initialised like a log. NULL:
   * $TRILHA_ERASURE_LEDGER, or else PATH.erasures beside a keyring "file:PATH". */
  const char *erasure_ledger;
  /** Subject keys kept in memory, 120 bytes each. 0: 65,536. */
  size_t key_cache_max;
} trilha_sealing_options;

/** Sets where the subject keys and the ledger are. Call it directly after opening, before other threads use the handle.
 *
 * The key database is first contacted when a key is needed. Errors: USAGE (SEALING_IN_USE) after that. */
TRILHA_API trilha_status trilha_sealing_configure(trilha *handle, const trilha_sealing_options *options,
                                                  trilha_error *error) TRILHA_MUST_USE;

/* --- grants ---------------------------------------------------------------------------------------------- */

/** Texts are borrowed. */
typedef struct trilha_sealed_grant {
  size_t size;
  trilha_text colonia, tipo;
  trilha_text user;       /**< absent: the handle's */
  trilha_text reason;     /**< required */
  trilha_text granted_at; /**< only in a list */
} trilha_sealed_grant;

/** Lets a colony open the sealed fields of a type, in past and future events. Audited in the same transaction.
 *
 * Errors: INVALID (FIELD_LENGTH, REASON_MISSING), NOT_FOUND (EVENT_TYPE_NOT_FOUND). */
TRILHA_API trilha_status trilha_sealed_grant_add(trilha *handle, const trilha_sealed_grant *grant,
                                                 trilha_error *error) TRILHA_MUST_USE;
/** Takes a grant away. Audited in the same transaction. Errors: NOT_FOUND (SEALED_GRANT_MISSING). */
TRILHA_API trilha_status trilha_sealed_grant_revoke(trilha *handle, const trilha_sealed_grant *grant,
                                                    trilha_error *error) TRILHA_MUST_USE;
typedef trilha_status (*trilha_sealed_grant_visit)(void *user, const trilha_sealed_grant *grant);
/** Calls `visit` for each grant, by colony and type. It may call Trilha; any status but OK ends the list. */
TRILHA_API trilha_status trilha_sealed_grants_list(trilha *handle, trilha_sealed_grant_visit visit, void *user,
                                                   trilha_error *error) TRILHA_MUST_USE;

/* --- receiving ------------------------------------------------------------------------------------------- */

/** Keeps partial events away from this handle's durable handlers of a colony, for one type or (absent) for all.
 *
 * An event that cannot be delivered as `completo` becomes a dead letter without reaching the handler. Its text ends
 * with [SEALED_GRANT_MISSING], [SUBJECT_ERASED], [SEALED_EXPIRED] or [PAYLOAD_NOT_FULL]. This lasts until the handle
 * is closed. Errors: INVALID (FIELD_LENGTH). */
TRILHA_API trilha_status trilha_require_full_payload(trilha *handle, trilha_text colonia, trilha_text tipo,
                                                     trilha_error *error) TRILHA_MUST_USE;

/** Replays like trilha_replay_stream(), and opens the sealed fields for which the colony has a grant. Audited.
 *
 * An event that cannot be opened ends the replay before it, with CORRUPT (SUBJECT_KEY_MISSING, SEALED_INVALID). An
 * erased or expired value is no error. Also: DENIED (SEALED_GRANT_MISSING) when the colony has no grant at all. */
TRILHA_API trilha_status trilha_replay_stream_as(trilha *handle, trilha_text colonia,
                                                 const trilha_stream_options *options, trilha_event_handler handler,
                                                 void *user, int64_t *ret_cursor, trilha_error *error) TRILHA_MUST_USE;

/** Whether a durable consumer or a retry opened sealed values for this call of its own handler.
 *
 * Keep what such a handler reports about a failure out of logs, which an erasure cannot reach. */
TRILHA_API bool trilha_delivery_has_sealed_values(const trilha_delivery *delivery);

/** Returns one dead letter with its sealed message and stack opened. Needs the keyring. Audited.
 *
 * A text that is not sealed is returned as it is. Free the result with trilha_dead_letters_free(). Errors: INVALID
 * (REASON_MISSING), NOT_FOUND (DEAD_LETTER_NOT_FOUND, SUBJECT_ERASED, SEALED_EXPIRED). */
TRILHA_API trilha_status trilha_dead_letter_reveal(trilha *handle, int64_t id, trilha_text user, trilha_text reason,
                                                   trilha_dead_letters **ret_letters,
                                                   trilha_error *error) TRILHA_MUST_USE;

/* --- data subjects --------------------------------------------------------------------------------------- */

/** Writes the id by which tombstones and the audit trail name a subject. It survives erasure and key rotation.
 *
 * `subject` is the value at the rule's `titular`; `tenant_id` is that of the events, or absent. A projection stores the
 * id beside a person's rows, to find them when the tombstone comes. */
TRILHA_API trilha_status trilha_subject_id(trilha *handle, trilha_text tenant_id, trilha_text subject,
                                           char out[TRILHA_SUBJECT_ID_SIZE], trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_subject_request {
  size_t size;
  trilha_text subject, tenant_id; /**< as for trilha_subject_id() */
  trilha_text user;               /**< absent: the handle's */
  trilha_text reason;             /**< for the audit trail; required to erase and to export */
  bool dry_run;                   /**< erase: only look the subject up */
  bool with_values;               /**< report: open the subject's sealed values, which makes it an export */
  trilha_text kind;               /**< the `categoria` of the subject's rules; absent: rules without one */
  bool force; /**< erase: also a subject for whom nothing was sealed yet, so that waiting messages arrive erased */
  bool whole_tenant; /**< erase: every subject of `tenant_id` in this log, instead of `subject`; reads the whole log */
  const trilha_text *subjects; /**< erase: these, instead of `subject` */
  size_t subject_count;
} trilha_subject_request;

/** Works like trilha_subject_id(), for the request's subject, tenant_id and kind.
 *
 * Errors: NOT_FOUND (SUBJECT_KIND_UNKNOWN) when no registered rule has that kind. */
TRILHA_API trilha_status trilha_subject_id_of(trilha *handle, const trilha_subject_request *request,
                                              char out[TRILHA_SUBJECT_ID_SIZE], trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_erasure {
  size_t size;
  char subject_id[TRILHA_SUBJECT_ID_SIZE];
  bool already_erased; /**< nothing was left to do */
  int64_t subjects;    /**< subjects that the request covers; `subject_id` is empty for a list or a tenant */
  int64_t unknown;     /**< those of them for whom nothing was ever sealed */
} trilha_erasure;

/** Erases a subject: writes the ledger, destroys the key, waits TRILHA_ERASURE_BOUND_MS, and appends the tombstone.
 *
 * When it returns OK, no process opens a value whose publish had returned before this call. A concurrent publish is
 * either erased too or sealed under a new key; a later one gets a new key. After a failure or a crash, call it again.
 * A message that was enqueued before the call reaches the log erased. A list or a tenant takes one wait. Audited.
 * `ret_erasure` may be NULL. Errors: NOT_FOUND (SUBJECT_NOT_FOUND) when no subject is known, USAGE
 * (ERASURE_LEDGER_MISSING). */
TRILHA_API trilha_status trilha_subject_erase(trilha *handle, const trilha_subject_request *request,
                                              trilha_erasure *ret_erasure, trilha_error *error) TRILHA_MUST_USE;

/** Completes every erasure of the ledger that the databases lack, after a restore or a crash.
 *
 * Values that were published after an erasure under its restored key stay readable; only they need the keyring.
 * Audited. `ret_count` may be NULL. Errors, once something was sealed: USAGE (ERASURE_LEDGER_MISSING) when no ledger is
 * set or it does not exist; CONFLICT (ERASURE_LEDGER_FOREIGN, ERASURE_LEDGER_INCOMPLETE). */
TRILHA_API trilha_status trilha_erasures_reapply(trilha *handle, trilha_text user, int64_t *ret_count,
                                                 trilha_error *error) TRILHA_MUST_USE;

/** Creates the ledger if it is missing, and appends the erasures that only the key store has.
 *
 * After a restore this accepts the loss of the erasures that neither has. Audited. `ret_count`, which may be NULL, is
 * the number appended. Errors: INVALID (REASON_MISSING), USAGE (ERASURE_LEDGER_MISSING) when no ledger is set. */
TRILHA_API trilha_status trilha_erasure_ledger_rebuild(trilha *handle, trilha_text user, trilha_text reason,
                                                       int64_t *ret_count, trilha_error *error) TRILHA_MUST_USE;

/** One event that is about a subject. Everything is borrowed for the call. */
typedef struct trilha_subject_event {
  size_t size;
  const trilha_event *event;   /**< as the log keeps it; in an export, with this subject's sealed values put back */
  const char *state;           /**< of those values: "sealed", "expired", "erased", "unreadable"; or "tombstone" */
  const char *const *pointers; /**< where they are in the payload */
  size_t pointer_count;
} trilha_subject_event;
typedef trilha_status (*trilha_subject_event_visit)(void *user, const trilha_subject_event *event);

/** Calls `visit` for each event that has sealed values or salted hashes of the subject, and for its tombstones.
 *
 * Reads the whole log. Audited before the first call. Errors: NOT_FOUND (SUBJECT_NOT_FOUND). */
TRILHA_API trilha_status trilha_subject_report(trilha *handle, const trilha_subject_request *request,
                                               trilha_subject_event_visit visit, void *user,
                                               trilha_error *error) TRILHA_MUST_USE;

/* --- keys ------------------------------------------------------------------------------------------------ */

/** Called after each batch. Any status but OK stops the rotation and is returned. */
typedef trilha_status (*trilha_rotation_progress)(void *user, int64_t done, int64_t total);

/** Wraps every subject key with the keyring's newest root key, in short transactions, while others work.
 *
 * That key wraps nothing before this call. Give every process the new keyring first. Call it again to resume. Audited.
 * `progress` and `ret_count` may be NULL. Errors: NOT_FOUND (ROOT_KEY_MISSING) after all other keys were wrapped. */
TRILHA_API trilha_status trilha_subject_keys_rotate(trilha *handle, trilha_rotation_progress progress, void *user,
                                                    int64_t *ret_count, trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_rotation_options {
  size_t size;
  /** Also switches a key store of release 0.2.0 to the current formats, which that release cannot open. */
  bool upgrade;
  /** Replaces each key that the keyring cannot unwrap with a new one. What it sealed is lost for good. Stop all other
   * processes first. Implies `upgrade`. */
  bool abandon_lost;
  bool dry_run;                      /**< only count */
  trilha_text user;                  /**< absent: the handle's */
  trilha_text reason;                /**< required with abandon_lost */
  trilha_rotation_progress progress; /**< may be NULL */
  void *progress_user;
} trilha_rotation_options;

typedef struct trilha_rotation {
  size_t size;
  int64_t wrapped, abandoned; /**< keys; the key of subject ids counts too */
  bool ids_changed;           /**< the key of subject ids was abandoned, so every subject has a new id */
} trilha_rotation;

/** Works like trilha_subject_keys_rotate(), with options. `ret_rotation` may be NULL. */
TRILHA_API trilha_status trilha_subject_keys_rotate_with(trilha *handle, const trilha_rotation_options *options,
                                                         trilha_rotation *ret_rotation,
                                                         trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_subject_keys_state {
  size_t size;
  bool in_use;            /**< something was sealed with this key store */
  int64_t live, erased;   /**< subject keys */
  int64_t old_root;       /**< keys wrapped by an older root key of the keyring; the key of subject ids counts too */
  int64_t missing_root;   /**< keys wrapped by a root key that the keyring lacks; likewise */
  const char *ledger;     /**< its path or masked URL, borrowed from the handle; NULL: none is configured */
  int64_t ledger_entries; /**< fewer than `erased`: this is not the ledger of all erasures */
  int64_t ledger_pending; /**< entries that trilha_erasures_reapply() would complete */
  bool old_format;        /**< the key store writes the formats of release 0.2.0; see trilha_rotation_options */
  bool keys_logged;       /**< the key store's server may write wrapped keys to its log */
  /** "ok"; "incomplete": it lacks erasures; "foreign": it is another installation's; "missing": it does not exist;
   * "unreachable": nor does its folder. NULL: none is configured, or nothing was sealed. */
  const char *ledger_state;
  int64_t events_without_key; /**< events that were found with a lost subject key; there may be more */
  int64_t erased_keys_kept;   /**< restored keys that await trilha_erasures_reapply() in a log of this key store */
} trilha_subject_keys_state;

/** Reports the state of the keys and the ledger. Reads both whole. Errors: USAGE (KEY_DATABASE_MISMATCH). */
TRILHA_API trilha_status trilha_subject_keys_check(trilha *handle, trilha_subject_keys_state *ret_state,
                                                   trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
