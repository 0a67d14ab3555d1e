/* seal/ledger: the erasure ledger, and lists of erasures that are being applied. Private header.
 *
 * The ledger is a list of JSON lines that only grows, in a file or in a database of its own. It lives outside the log's
 * database, so a restore cannot take an erasure back. It names subjects only by their keyed hash.
 *
 * Every line that is no erasure is a header, because earlier releases take any other kind of line for damage. */
#ifndef TRILHA_SEAL_LEDGER_H
#define TRILHA_SEAL_LEDGER_H

#include "seal/find.h"
#include "seal/seal_internal.h"

enum { TRILHA_ERASURE_BATCH = 500 }; /* erasures of one statement */
enum { TRILHA_NO_KEY_BYTE = 0xFF };  /* fills the id of a key that never existed */

/* A subject's value, by which an erasure finds the messages that only mention it. */
typedef struct trilha_mention {
  unsigned char digest[TRILHA_SUBJECT_ID_BYTES]; /* a keyed hash */
  int64_t size;                                  /* of the value; 0: the erasure leaves such messages */
} trilha_mention;

/* An erasure of the messages that mention a subject. */
typedef struct trilha_erased_mention {
  trilha_mention mention;
  trilha_key_name name;
  int64_t erased_ms;
} trilha_erased_mention;

enum { TRILHA_LEDGER_ID_SIZE = 17 }; /* 16 hexadecimal digits and a terminator */

/* An erasure, or a header. A header has the ledger's id, or the key that a key store writes before its first erasure,
 * or rejects the erasure with its `name` and `erased_ms`. Texts may be absent. */
typedef struct trilha_ledger_entry {
  trilha_key_name name;
  char key_store[17]; /* the id of the key store */
  int64_t erased_ms;  /* by the clock of the log's database */
  trilha_text tenant_id;
  trilha_mention mention;
  bool is_header, rejects;
  char ledger_id[TRILHA_LEDGER_ID_SIZE];
  /* Of a header: the wrapped key of subject ids, which a backup from before the first sealed event lacks, and when the
   * log's first type was registered, which identifies that backup. */
  trilha_text kid, wrapped, log_since;
  int64_t copy_depth; /* how often the key store that wrote it had been detached */
} trilha_ledger_entry;

/* The entry is borrowed for the call. */
typedef trilha_status (*trilha_ledger_visit)(void *user, const trilha_ledger_entry *entry, trilha_error *err);

typedef struct trilha_ledger_reading {
  trilha_ledger_mark after; /* if this ledger lacks that line, it is read from its beginning */
  trilha_ledger_visit visit;
  void *user;
  bool of_original;        /* the key store is not asked whether it is a detached copy */
  bool exists, continued;  /* out: there is a file or a database; it has the line `after` */
  trilha_ledger_mark last; /* out */
  bool cut;                /* out: it ends in part of a line, which was skipped */
  bool skipped_copy;       /* out: it has lines of a detached copy */
} trilha_ledger_reading;

/* --- ledger.c ---------------------------------------------------------------------------------------------- */

trilha_status trilha_ledger_need(const trilha_sealer *sealer, trilha_error *err) TRILHA_MUST_USE;
/* The path, or the URL without its secrets. */
const char *trilha_ledger_name(trilha_sealer *sealer);
/* Skips rejected erasures and their rejections. It also skips the lines of key stores that were detached more often
 * than this one: a copy has the keys of its original, and must not erase them there. */
trilha_status trilha_ledger_read(trilha_sealer *sealer, trilha_ledger_reading *reading,
                                 trilha_error *err) TRILHA_MUST_USE;
void trilha_ledger_format(trilha_buffer *lines, const trilha_ledger_entry *entry);
/* The lines are durable when this returns OK. Creates a missing file. */
trilha_status trilha_ledger_append(trilha_sealer *sealer, const trilha_buffer *lines,
                                   trilha_error *err) TRILHA_MUST_USE;
/* A mark as the state of a key store or a log holds it. What is not one gives the beginning. */
trilha_ledger_mark trilha_ledger_mark_parse(trilha_text text);
trilha_status trilha_ledger_mark_get(trilha_store *store, const char *name, trilha_ledger_mark *ret_mark,
                                     trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_ledger_mark_put(trilha_store *store, const char *name, trilha_ledger_mark mark,
                                     trilha_error *err) TRILHA_MUST_USE;
static inline bool trilha_ledger_mark_equal(trilha_ledger_mark a, trilha_ledger_mark b) {
  return a.position == b.position && a.digest == b.digest;
}
/* Returns OK, INVALID or NO_MEMORY. The entry's texts live in the reader. */
trilha_status trilha_ledger_parse(trilha_json_reader *reader, trilha_text line,
                                  trilha_ledger_entry *ret_entry) TRILHA_MUST_USE;

/* --- ledger_file.c ----------------------------------------------------------------------------------------- */

/* `whole`: the line has its line feed, which the text lacks. */
typedef trilha_status (*trilha_ledger_line_visit)(void *user, int64_t position, trilha_text line, bool whole,
                                                  trilha_error *err);
trilha_status trilha_ledger_file_read(const char *path, int64_t offset, trilha_ledger_line_visit visit, void *user,
                                      bool *ret_exists, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_ledger_file_append(const char *path, trilha_text lines, trilha_error *err) TRILHA_MUST_USE;
bool trilha_ledger_folder_exists(const char *path);

/* --- erasures.c: the steps of applying a list of erasures, each in batches ----------------------------------- */

typedef struct trilha_erasure_item {
  trilha_ledger_entry entry;
  bool key_left, key_kept, tombstone_missing; /* key_kept: among the resealed values */
} trilha_erasure_item;

/* Zero-initialise, and open. */
typedef struct trilha_erasures {
  trilha_sealer *sealer;
  trilha_store *keys;
  trilha_key_row index;
  trilha_key_name_text store;
  int64_t copy_depth;
  char known_id[TRILHA_LEDGER_ID_SIZE]; /* of the log's ledger; "": it has none yet, or is a detached copy */
  trilha_arena arena;
  trilha_buffer items;
  /* What loading found. */
  trilha_ledger_reading reading;
  trilha_buffer mentions; /* trilha_erased_mention, in the order of the ledger */
  bool has_header, has_foreign, has_known_id;
  char first_id[TRILHA_LEDGER_ID_SIZE];
  bool header_is_current; /* the last one has `index` as it is wrapped now */
} trilha_erasures;

void trilha_erasures_done(trilha_erasures *list);
#define TRILHA_ERASURES_SCOPED __attribute__((cleanup(trilha_erasures_done))) trilha_erasures
static inline trilha_erasure_item *trilha_erasures_at(const trilha_erasures *list, size_t index) {
  return &TRILHA_ITEMS(trilha_erasure_item, &list->items)[index];
}
static inline size_t trilha_erasures_size(const trilha_erasures *list) {
  return TRILHA_ITEM_COUNT(trilha_erasure_item, &list->items);
}

/* list->index.wrapped is empty when nothing was ever sealed. */
trilha_status trilha_erasures_open(trilha_erasures *list, trilha_sealer *sealer, trilha_error *err) TRILHA_MUST_USE;
/* The item does not get the entry's mention. */
trilha_status trilha_erasures_add(trilha_erasures *list, const trilha_ledger_entry *entry,
                                  trilha_error *err) TRILHA_MUST_USE;
/* Replaces the items with this key store's entries after a mark: sorted, and for each key only the latest. */
trilha_status trilha_erasures_load(trilha_erasures *list, trilha_ledger_mark after, trilha_error *err) TRILHA_MUST_USE;
/* The same after the line up to which both the key store and the log have applied the ledger. */
trilha_status trilha_erasures_load_tail(trilha_erasures *list, trilha_error *err) TRILHA_MUST_USE;
/* Records that everything that was loaded is applied. */
trilha_status trilha_erasures_mark_applied(const trilha_erasures *list, trilha_error *err) TRILHA_MUST_USE;
/* The item of a key in a loaded list, or NULL. */
const trilha_erasure_item *trilha_erasures_find(const trilha_erasures *list, const trilha_key_name *name);
/* Whether a subject's rows show an erasure. */
bool trilha_erasure_is_applied(const trilha_key_row *rows, size_t count, const trilha_key_name *name,
                               int64_t erased_ms);
/* Sets the items' flags. `other_keys`, which may be NULL, gets a ledger line for each live key that no item names and
 * whose subject has an erasure that the key store lacks. */
trilha_status trilha_erasures_examine(trilha_erasures *list, trilha_buffer *other_keys,
                                      trilha_error *err) TRILHA_MUST_USE;
/* Removes the items that have nothing left to do. */
void trilha_erasures_keep_pending(trilha_erasures *list);
/* These work on the items from `first` on. `keep`: the keys stay among the resealed values. */
trilha_status trilha_erasures_destroy(const trilha_erasures *list, size_t first, bool keep,
                                      trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_erasures_audit(const trilha_erasures *list, size_t first, const trilha_subject_request *request,
                                    const char *change_type, const char *action, trilha_error *err) TRILHA_MUST_USE;
/* Returns when no process uses a key that was destroyed before the call. */
void trilha_erasures_wait(void);
trilha_status trilha_erasures_append_tombstones(const trilha_erasures *list, trilha_error *err) TRILHA_MUST_USE;
/* A ledger entry cannot be taken back, so a role that could not finish an erasure is refused before it writes one. */
trilha_status trilha_erasures_check_rights(const trilha_erasures *list, trilha_error *err) TRILHA_MUST_USE;

/* --- mentions.c: lists are buffers of trilha_erased_mention --------------------------------------------------- */

trilha_status trilha_mention_of(trilha_sealer *sealer, trilha_text tenant_id, trilha_text value, bool as_word,
                                trilha_mention *ret_mention, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_mention_store(trilha_store *keys, const trilha_erased_mention *erased,
                                   trilha_error *err) TRILHA_MUST_USE;
/* Append those that only the loaded lines, or only the key store, have. */
trilha_status trilha_mentions_only_in_ledger(const trilha_erasures *list, trilha_buffer *out,
                                             trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_mentions_only_in_store(const trilha_erasures *list, trilha_buffer *out,
                                            trilha_error *err) TRILHA_MUST_USE;
/* Stores those that only the loaded lines have. */
trilha_status trilha_mentions_apply(const trilha_erasures *list, trilha_error *err) TRILHA_MUST_USE;

/* --- the other files --------------------------------------------------------------------------------------- */

/* ledger_identity.c. For a list that was loaded from the beginning: "ok", "foreign", "missing" or "unreachable". */
const char *trilha_ledger_presence(const trilha_erasures *list);
/* Likewise. USAGE (ERASURE_LEDGER_MISSING) or CONFLICT (ERASURE_LEDGER_FOREIGN) unless it is "ok". */
trilha_status trilha_ledger_require_present(const trilha_erasures *list, trilha_error *err) TRILHA_MUST_USE;
/* Loads the whole ledger. Once it is applied, the key store has all its keys, so more than those show that it is an old
 * copy: CONFLICT (ERASURE_LEDGER_INCOMPLETE). */
trilha_status trilha_ledger_require_complete(trilha_erasures *list, trilha_error *err) TRILHA_MUST_USE;
/* Sets list->known_id. */
trilha_status trilha_ledger_read_known_id(trilha_erasures *list, trilha_error *err) TRILHA_MUST_USE;
/* Makes this the log's ledger: writes the known id to it, or else gives the log the ledger's id or a new one. It
 * creates a missing ledger. A detached copy stores no id. The list was loaded from the beginning. */
trilha_status trilha_ledger_identify(trilha_erasures *list, trilha_error *err) TRILHA_MUST_USE;
/* Whether the log is in a restore, or has a change that nobody has answered. */
trilha_status trilha_log_may_be_behind(trilha_sealer *sealer, bool *ret_may, trilha_error *err) TRILHA_MUST_USE;
/* follow.c. UNAVAILABLE (ERASURE_NOT_APPLIED) if the log lacks an erasure, and no new failover or restore explains it.
 */
trilha_status trilha_ledger_refuse_unexplained(trilha_sealer *sealer, trilha_error *err) TRILHA_MUST_USE;
/* reapply.c. Completes the erasures whose keys are destroyed, except those that may still be running. */
trilha_status trilha_erasures_catch_up(trilha_sealer *sealer, trilha_text user, trilha_error *err) TRILHA_MUST_USE;
/* reseal.c. Copies the values from after the list's erasures out of the kept keys, which it then destroys. */
trilha_status trilha_erasures_reseal(const trilha_erasures *list, trilha_error *err) TRILHA_MUST_USE;
/* Visits the events that were stored after that time. */
trilha_status trilha_events_since(trilha_sealer *sealer, int64_t since_ms, trilha_event_handler handler, void *user,
                                  trilha_sealed_page *page, trilha_error *err) TRILHA_MUST_USE;
/* A publisher without the ledger cannot notice a restored key. In a separate key database it registers its log, so that
 * such a key is kept until this log's values are copied too. */
trilha_status trilha_reseal_register(trilha_sealer *sealer, trilha_error *err) TRILHA_MUST_USE;
/* tenant_keys.c. Adds a ledger line for each key that no item of an examined list names, and that seals a message from
 * before the erasure of its tenant. */
trilha_status trilha_erasures_tenant_keys(const trilha_erasures *list, trilha_buffer *lines,
                                          trilha_error *err) TRILHA_MUST_USE;
/* lost_keys.c. If a separate key database was restored or moved, records where the log's first lost key is. */
trilha_status trilha_lost_keys_locate(trilha_sealer *sealer, trilha_error *err) TRILHA_MUST_USE;
/* ledger_rebuild.c. Before an erasure: refuses another ledger than the log's, and completes one that the databases have
 * not applied before. */
trilha_status trilha_ledger_adopt(trilha_sealer *sealer, trilha_text user, trilha_error *err) TRILHA_MUST_USE;
/* When the log's first type was registered. It identifies the log and all its backups. */
trilha_status trilha_log_since(trilha_store *log, char out[TRILHA_TIMESTAMP_SIZE], trilha_error *err) TRILHA_MUST_USE;
/* What the ledger has for a log whose key store has no key of subject ids, as in a backup from before the first one. */
typedef struct trilha_ledger_match {
  char since[TRILHA_TIMESTAMP_SIZE];
  trilha_key_row header, erasing; /* the latest header of this log; and the latest that has an erasure */
  bool has_header;                /* of this log, with or without a key */
  bool has_erasure;               /* of any log */
  bool is_unidentified;           /* the log has no type, so a header from after its first one does not match */
} trilha_ledger_match;
trilha_status trilha_ledger_match_log(trilha_sealer *sealer, trilha_ledger_match *ret_match,
                                      trilha_error *err) TRILHA_MUST_USE;
/* Gives a key store that has no key of subject ids the one in the ledger's header for this log, if it has erasures. A
 * `restored` one gets it in any case, because events that the archive gives back name their subjects by it. */
trilha_status trilha_ledger_recover_index(trilha_sealer *sealer, bool restored, trilha_error *err) TRILHA_MUST_USE;
/* After a rotation: appends a header with the key of subject ids as it is now. A missing ledger stays missing. */
void trilha_ledger_renew_header(trilha_sealer *sealer);
/* Makes `index`, which could not be unwrapped, live if the keyring can unwrap its copy in a header. */
trilha_status trilha_ledger_find_index(trilha_sealer *sealer, trilha_subject_key *index,
                                       trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_ledger_audit(trilha_sealer *sealer, const char *action, trilha_text user, trilha_text reason,
                                  int64_t erasures, trilha_error *err) TRILHA_MUST_USE;

#endif
