/* seal: sealed fields, subject keys, grants and erasure. Module header.
 *
 * A trilha_sealer is thread-safe. It does no I/O until an event has sealed fields. */
#ifndef TRILHA_SEAL_SEAL_H
#define TRILHA_SEAL_SEAL_H

#include "base/aead.h"
#include "eventlog/eventlog.h"
#include "redaction/sealing.h"
#include "trilha/subject.h"

enum { TRILHA_SEALED_SUBJECTS_MAX = 1000 }; /* data subjects of one event */

typedef struct trilha_sealer trilha_sealer;

/* Everything is borrowed for the sealer's life, except `keyring_source` and `lookup`, which only its creation uses. */
typedef struct trilha_sealer_parts {
  trilha_store *log;
  trilha_eventlog *eventlog;
  const trilha_keyring *keyring; /* may be NULL */
  const char *keyring_source;    /* may be NULL */
  trilha_variable_lookup lookup; /* is asked before getenv(); may be NULL */
  void *lookup_user;
  /* Opens a separate key database with these options and its own URL. */
  trilha_status (*open_store)(const trilha_store_options *options, trilha_store **ret_store, trilha_error *err);
  trilha_store_options store_options;
} trilha_sealer_parts;

trilha_status trilha_sealer_new(const trilha_sealer_parts *parts, trilha_sealer **ret_sealer,
                                trilha_error *err) TRILHA_MUST_USE;
void trilha_sealer_free(trilha_sealer *take_sealer);
trilha_status trilha_sealer_configure(trilha_sealer *sealer, const trilha_sealing_options *options,
                                      trilha_error *err) TRILHA_MUST_USE;

/* Memory that one thread reuses between events. Zero-initialise. */
typedef struct trilha_seal_scratch {
  trilha_aead aead;
  trilha_json_reader *reader;
  trilha_buffer bytes, associated, values, edits, text;
} trilha_seal_scratch;
void trilha_seal_scratch_done(trilha_seal_scratch *scratch);
#define TRILHA_SEAL_SCRATCH_SCOPED __attribute__((cleanup(trilha_seal_scratch_done))) trilha_seal_scratch

/* --- sealing: collect during redaction, fetch the keys of a whole batch, then finish each event ------------ */

typedef struct trilha_sealing trilha_sealing;

typedef struct trilha_sealing_setup {
  trilha_sealer *sealer;
  trilha_seal_scratch *scratch;
  trilha_arena *arena; /* holds the sealing and its result */
  trilha_text tenant_id;
  int64_t ttl_s;       /* 0: the values never expire */
  int64_t enqueued_us; /* when an outbox or a broker took the values; 0: they are new */
  bool dry_run;        /* touches no key store; the sealing cannot be finished */
} trilha_sealing_setup;

trilha_status trilha_sealing_new(const trilha_sealing_setup *setup, trilha_sealing **ret_sealing,
                                 trilha_error *err) TRILHA_MUST_USE;
/* The two callbacks of a trilha_redaction_request. */
trilha_status trilha_sealing_add(trilha_sealing *sealing, const trilha_sealed_value *value,
                                 trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealing_salt(trilha_sealing *sealing, const trilha_subject_ref *subject,
                                  unsigned char ret_salt[TRILHA_SUBJECT_SALT_SIZE], trilha_error *err) TRILHA_MUST_USE;
/* Adds a sealing to the list at *batch, which starts as NULL. */
void trilha_sealing_join(trilha_sealing **batch, trilha_sealing *sealing);
/* Fetches the keys of the list, and creates the missing ones in one durable transaction. A problem with one subject's
 * key is left for trilha_sealing_finish() to report. */
trilha_status trilha_sealing_fetch_keys(trilha_sealing *batch, trilha_error *err) TRILHA_MUST_USE;
/* Sets row->sealed and blinds row->digest. `lossless`: the payload and the sealed values are all that was published. */
trilha_status trilha_sealing_finish(trilha_sealing *sealing, bool lossless, trilha_event_row *row,
                                    trilha_error *err) TRILHA_MUST_USE;
/* Whether the values of a subject were enqueued before its erasure, so that nobody may see the full payload. */
bool trilha_sealing_erased(const trilha_sealing *sealing);
/* Makes a content digest depend on the subjects' keys, so that after an erasure it cannot confirm a guessed value. */
trilha_status trilha_sealing_blind(const trilha_sealing *sealing, trilha_text *digest,
                                   trilha_error *err) TRILHA_MUST_USE;
/* Whether a stored event has one of these subjects under another key, so that the digests cannot be compared. */
bool trilha_sealing_key_changed(const trilha_sealing *sealing, trilha_text stored_sealed);

/* --- opening ---------------------------------------------------------------------------------------------- */

/* Whether trilha_sealer_require_full() was ever called. If not, an event without sealed values needs no opening. */
bool trilha_sealer_has_requirements(const trilha_sealer *sealer);
trilha_status trilha_sealer_require_full(trilha_sealer *sealer, trilha_text colonia, trilha_text tipo,
                                         trilha_error *err) TRILHA_MUST_USE;

typedef struct trilha_opening {
  trilha_text colonia;
  trilha_text sealed; /* the row's; may be absent */
  trilha_seal_scratch *scratch;
  trilha_arena *arena;  /* for the opened payload; NULL: it lives in the scratch until its next use */
  trilha_error refusal; /* out: when its status is not OK, the event must not reach a handler */
} trilha_opening;

/* Turns a stored event into what the colony may see: sets its payload and payload_estado.
 *
 * A fault of this one event is a refusal, and leaves the event as stored. An error status means that the process can
 * open nothing now: the key store is unreachable, or the keyring or the key database is the wrong one. */
trilha_status trilha_sealer_open(trilha_sealer *sealer, trilha_opening *opening, trilha_event *event,
                                 trilha_error *err) TRILHA_MUST_USE;

/* --- error texts ------------------------------------------------------------------------------------------ */

/* Appends a failure's texts, sealed under the keys of a stored event. Appends nothing when the event has no sealed
 * values or the process has no keyring. NOT_FOUND (SUBJECT_ERASED) when one of the keys is erased. */
trilha_status trilha_failure_seal(trilha_sealer *sealer, trilha_text event_id, trilha_text message, trilha_text stack,
                                  trilha_buffer *out, trilha_error *err) TRILHA_MUST_USE;
/* Whether a stored event has sealed values, or cannot be read. It needs no keyring. */
bool trilha_failure_may_be_sealed(trilha_sealer *sealer, trilha_text event_id);
/* Appends the two texts. NOT_FOUND (SUBJECT_ERASED, SEALED_EXPIRED, SUBJECT_KEY_ABANDONED) when they are gone. */
trilha_status trilha_failure_open(trilha_sealer *sealer, trilha_text event_id, trilha_text stored,
                                  trilha_buffer *message, trilha_buffer *stack, trilha_error *err) TRILHA_MUST_USE;
/* Records that a user is about to see the texts of a dead letter. */
trilha_status trilha_failure_audit(trilha_sealer *sealer, int64_t id, trilha_text user, trilha_text reason,
                                   trilha_error *err) TRILHA_MUST_USE;

/* --- as the public functions of trilha/subject.h; `user` members are never absent -------------------------- */

trilha_status trilha_sealer_grant(trilha_sealer *sealer, const trilha_sealed_grant *grant, bool revoke,
                                  trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealer_grants(trilha_sealer *sealer, trilha_sealed_grant_visit visit, void *user,
                                   trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealer_replay(trilha_sealer *sealer, trilha_text colonia, trilha_text audit_user,
                                   const trilha_stream_options *options, trilha_event_handler handler, void *user,
                                   int64_t *ret_cursor, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealer_subject_id(trilha_sealer *sealer, const trilha_subject_request *request,
                                       char out[TRILHA_SUBJECT_ID_SIZE], trilha_error *err) TRILHA_MUST_USE;
/* `with_mentions`: records that the outbox messages which mention the single subject are erased too. */
trilha_status trilha_sealer_erase(trilha_sealer *sealer, const trilha_subject_request *request, bool with_mentions,
                                  trilha_erasure *ret_erasure, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealer_reapply(trilha_sealer *sealer, trilha_text user, int64_t *ret_count,
                                    trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealer_reject(trilha_sealer *sealer, trilha_text user, trilha_text reason, int64_t *ret_count,
                                   trilha_error *err) TRILHA_MUST_USE;
/* The ledger's path or database URL; NULL: none is configured. */
const char *trilha_sealer_ledger(const trilha_sealer *sealer);
/* Whether it has the keyring and no ledger, on a store that has no default one. */
bool trilha_sealer_lacks_ledger(const trilha_sealer *sealer);
/* If the log has a type with a subject, or subject keys: refuses a process that lacks a ledger (USAGE,
 * ERASURE_LEDGER_MISSING), or has another than the log's (CONFLICT, ERASURE_LEDGER_FOREIGN). A log without a ledger
 * gets this one. A ledger or a database that is unreachable passes. */
trilha_status trilha_sealer_start(trilha_sealer *sealer, trilha_error *err) TRILHA_MUST_USE;
/* The same before a type with a subject is registered. If that will be the first one, call the next function after it.
 */
trilha_status trilha_sealer_expect_subjects(trilha_sealer *sealer, bool *ret_first, trilha_error *err) TRILHA_MUST_USE;
void trilha_sealer_create_ledger(trilha_sealer *sealer);
/* Whether that is a readable file with an erasure, or a database, which is not opened. */
bool trilha_ledger_may_have_erasures(const char *ledger);
/* Appends a ledger file's erasures as a JSON array of [id, time in microseconds, key store], with the ids that an
 * outbox records. False: the file is missing, unreadable or no ledger, or the ledger is a database. */
bool trilha_ledger_list_erasures(const char *ledger, trilha_buffer *json);

typedef struct trilha_ledger_check {
  bool erases;      /* the log has a type with a subject, or subject keys */
  bool has_keys;    /* something was sealed or erased */
  bool has_work;    /* applying the ledger would change something */
  bool is_behind;   /* the database lacks an erasure of the ledger */
  bool is_detached; /* it is a copy, which loses nothing by applying its original's erasures */
} trilha_ledger_check;
/* OK if the log has every erasure of its ledger, or never erases. UNAVAILABLE (ERASURE_NOT_APPLIED), an error of
 * trilha_ledger_is_lost(), or the store's. It changes nothing, and needs no keyring. */
trilha_status trilha_sealer_check_ledger(trilha_sealer *sealer, trilha_ledger_check *ret_check,
                                         trilha_error *err) TRILHA_MUST_USE;
/* The same, after applying the ledger if the log or the key store has a failover or restore that no process has
 * followed yet, or is a detached copy. At any other time the missing erasures may be a copy's, so it destroys nothing.
 */
trilha_status trilha_sealer_follow_ledger(trilha_sealer *sealer, trilha_text user, int64_t *ret_count,
                                          trilha_ledger_check *ret_check, trilha_error *err) TRILHA_MUST_USE;
/* Whether the error says that the ledger is missing, foreign or incomplete. */
bool trilha_ledger_is_lost(const trilha_error *error);
/* Before a consumer reads: follows the ledger after such a change, and at the first call for a colony that opens sealed
 * values. UNAVAILABLE (ERASURE_NOT_APPLIED) if the colony could otherwise open erased values, or an error of
 * trilha_sealer_start(). Thread-safe. */
trilha_status trilha_sealer_follow_database(trilha_sealer *sealer, trilha_text colony,
                                            trilha_error *err) TRILHA_MUST_USE;
/* Logs that the ledger was applied without an operator. */
void trilha_ledger_log_applied(const trilha_diagnostics *sink, int64_t count);
/* INVALID (SUBJECT_AMBIGUOUS) if an id of the request looks like a number that a spreadsheet changed, and names a
 * subject only because its form drops punctuation. A forced request passes, and so does a spelling that was published.
 */
trilha_status trilha_sealer_refuse_damaged(trilha_sealer *sealer, const trilha_subject_request *request,
                                           trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealer_rebuild_ledger(trilha_sealer *sealer, trilha_text user, trilha_text reason,
                                           int64_t *ret_count, trilha_error *err) TRILHA_MUST_USE;
/* The ledger's part in a step of a restore; adds to *count. The step is "started", "finished" or "acknowledged". */
trilha_status trilha_sealer_restore(trilha_sealer *sealer, const char *step, trilha_text user, trilha_text reason,
                                    bool accept_loss, int64_t *count, trilha_error *err) TRILHA_MUST_USE;
/* Fails if a restore cannot be finished or acknowledged for lack of its ledger. Changes nothing. */
trilha_status trilha_sealer_check_finish(trilha_sealer *sealer, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealer_rotate(trilha_sealer *sealer, const trilha_rotation_options *options,
                                   trilha_rotation *ret_rotation, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealer_check(trilha_sealer *sealer, trilha_subject_keys_state *ret_state,
                                  trilha_error *err) TRILHA_MUST_USE;

#endif
