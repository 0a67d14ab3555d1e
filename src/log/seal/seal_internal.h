/* seal: what its files share. Private header. */
#ifndef TRILHA_SEAL_INTERNAL_H
#define TRILHA_SEAL_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/error.h"
#include "base/hash.h"
#include "eventlog/sealed_stream.h"
#include "redaction/subjects.h"
#include "seal/seal.h"
#include "store/operator.h"
#include "trilha/audit.h"

enum {
  TRILHA_SEAL_REFRESH_MS = TRILHA_ERASURE_BOUND_MS / 2, /* age at which cached keys and grants are checked again */
  TRILHA_KEY_CACHE_DEFAULT = 65536,
  TRILHA_KEY_CACHE_MAX = 1 << 26,
  TRILHA_SEAL_STORE_MS = 30000,
  /* An erasure also covers messages that were enqueued this long after its time. It has not returned by then, and the
   * outbox's clock may be this far from the log's in either direction. */
  TRILHA_ERASURE_SKEW_MS = TRILHA_ERASURE_BOUND_MS / 2,
};

/* --- keys ------------------------------------------------------------------------------------------------- */

typedef struct trilha_key_name {
  unsigned char subject[16], id[8];
} trilha_key_name;

/* A name in hexadecimal, as the key store and the ledger spell it. */
typedef struct trilha_key_name_text {
  char subject[TRILHA_SUBJECT_ID_SIZE], id[17];
} trilha_key_name_text;

typedef enum trilha_key_state {
  TRILHA_KEY_MISSING = 0, /* not fetched yet, or the key store has no such row */
  TRILHA_KEY_LIVE,
  TRILHA_KEY_ERASED,
  TRILHA_KEY_SHREDDED, /* for values that an erasure covers already: an erased key's name, and a secret that nobody
                          keeps */
  TRILHA_KEY_NO_ROOT,  /* the keyring lacks the root key that wraps it */
  TRILHA_KEY_DAMAGED,  /* it does not unwrap */
} trilha_key_state;

/* How a key is wrapped. */
typedef enum trilha_key_format {
  TRILHA_KEY_FORMAT_1 = 0, /* no mark; only read */
  TRILHA_KEY_FORMAT_2,     /* "w2." */
  TRILHA_KEY_REPLACED,     /* "r2."; format 2, and it took over the name of a key that was lost */
} trilha_key_format;

typedef struct trilha_subject_key {
  trilha_key_name name;
  trilha_key_state state;
  bool unapplied; /* the key store lacks an erasure of the subject, so events and messages from before it wait */
  unsigned char secret[TRILHA_AEAD_KEY_SIZE]; /* of a live key */
  unsigned char cipher[TRILHA_AEAD_KEY_SIZE]; /* derived from it for envelopes of version 2 */
  trilha_key_format format;
  /* The subject's latest erasure in the key store or the ledger: the id of its key, and its time; 0: there is none. */
  unsigned char erased_id[8];
  int64_t erased_ms;
} trilha_subject_key;

/* The root key and the format for the keys that are written. */
typedef struct trilha_wrapping {
  char kid[17];
  const unsigned char *root; /* borrowed from the keyring */
  trilha_key_format format;
} trilha_wrapping;

typedef struct trilha_key_row {
  trilha_key_name name;
  char kid[17], wrapped[84]; /* both empty once it is erased */
  char created_at[TRILHA_TIMESTAMP_SIZE], erased_at[TRILHA_TIMESTAMP_SIZE];
} trilha_key_row;

static inline bool trilha_key_name_equal(const trilha_key_name *a, const trilha_key_name *b) {
  return memcmp(a, b, sizeof *a) == 0;
}

/* A buffer that holds an array of structs. */
#define TRILHA_ITEMS(type, buffer)      ((type *)(void *)(buffer)->data)
#define TRILHA_ITEM_COUNT(type, buffer) ((buffer)->size / sizeof(type))

/* key_store.c: rows of the key store, and wrapping. */
trilha_key_name_text trilha_key_name_format(const trilha_key_name *name);
bool trilha_key_name_parse(trilha_text subject, trilha_text id, trilha_key_name *ret_name);
/* A visitor that appends a trilha_key_row to the buffer `user`. */
trilha_status trilha_key_rows_add(void *user, const trilha_sql_keys_of_subject_row *columns, trilha_error *err);
trilha_status trilha_key_rows_of(trilha_store *store, const trilha_key_name *subject, trilha_buffer *rows,
                                 trilha_error *err) TRILHA_MUST_USE;
/* The rows of several subjects, ordered by name. `subjects` must be sorted. */
trilha_status trilha_key_rows_of_all(trilha_store *store, const trilha_key_name *subjects, size_t count,
                                     trilha_buffer *rows, trilha_error *err) TRILHA_MUST_USE;
/* For qsort() on anything that begins with a name. */
int trilha_key_name_compare(const void *a, const void *b);
/* In a sorted buffer of such items: the first of a subject, and in *ret_count how many it has. */
const void *trilha_items_of_subject(const trilha_buffer *items, size_t item_size, const trilha_key_name *subject,
                                    size_t *ret_count);
void trilha_items_sort(trilha_buffer *items, size_t item_size);
/* Milliseconds since 1970; 0 for what is not a timestamp. */
int64_t trilha_seal_time_ms(trilha_text timestamp);
const trilha_key_row *trilha_key_rows_find(const trilha_buffer *rows, const trilha_key_name *name);
/* Wraps a key and adds it to an unfinished JSON array, which starts as an empty buffer. */
trilha_status trilha_key_batch_add(trilha_buffer *batch, const trilha_wrapping *wrapping, trilha_aead *aead,
                                   const trilha_subject_key *key, trilha_error *err) TRILHA_MUST_USE;
/* The same for a new random key of a subject. */
trilha_status trilha_key_batch_add_new(trilha_buffer *batch, const trilha_wrapping *wrapping, trilha_aead *aead,
                                       const trilha_key_name *subject, trilha_error *err) TRILHA_MUST_USE;
typedef trilha_statement_call (*trilha_key_batch_call)(const trilha_sql_keys_of_subjects_params *params,
                                                       trilha_sql_keys_of_subject_visit visit, void *user);
/* Finishes the array, runs keys_of_subjects or keys_insert on it, and replaces the content of `rows`. */
trilha_status trilha_key_batch_run(trilha_store *store, trilha_key_batch_call call_of, trilha_buffer *batch,
                                   trilha_buffer *rows, trilha_error *err) TRILHA_MUST_USE;

/* wrapping.c. Fails only without memory; ret_key->state has the result. */
trilha_status trilha_key_unwrap(const trilha_keyring *keyring, trilha_aead *aead, const trilha_key_row *row,
                                trilha_subject_key *ret_key, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_key_wrap(const trilha_wrapping *wrapping, trilha_aead *aead, const trilha_subject_key *key,
                              trilha_key_row *ret_row, trilha_error *err) TRILHA_MUST_USE;
trilha_wrapping trilha_wrapping_of(const trilha_keyring *keyring, trilha_text kid);
/* For a new subject key: that of the key of subject ids, at most TRILHA_SEAL_REFRESH_MS old. */
trilha_status trilha_sealer_wrapping(trilha_sealer *sealer, trilha_wrapping *ret_wrapping,
                                     trilha_error *err) TRILHA_MUST_USE;

/* The uses of a subject's key. Stored data depends on the values. */
typedef enum trilha_key_use {
  TRILHA_USE_DIGEST = 'd',
  TRILHA_USE_ENVELOPE = 'e',
  TRILHA_USE_SALT = 's',
  TRILHA_USE_ERROR_TEXT = 't',
  TRILHA_USE_RESEALED = 'r',
} trilha_key_use;
/* Derives the secret of one use. `input` has TRILHA_SHA256_SIZE bytes, or is NULL; it may be `out`. */
void trilha_key_derive(const trilha_subject_key *key, trilha_key_use use, const unsigned char *input,
                       unsigned char out[TRILHA_SHA256_SIZE]);
/* The error for a key that is neither live nor erased. */
trilha_status trilha_key_refuse(const trilha_subject_key *key, trilha_error *err);
trilha_status trilha_seal_random(void *out, size_t size, trilha_error *err) TRILHA_MUST_USE;

/* key_cache.c: a bounded number of live and erased keys. Zero-initialise and set `capacity`; not thread-safe. */
typedef struct trilha_key_cache {
  trilha_subject_key *slots; /* allocated with the first key, and doubled up to the capacity */
  size_t capacity, sets;
  unsigned next_victim;
} trilha_key_cache;
typedef enum trilha_key_match { TRILHA_MATCH_NAME, TRILHA_MATCH_LIVE, TRILHA_MATCH_SUBJECT } trilha_key_match;
/* Fills in the key of that name, the live key of its subject, or any key of its subject. */
bool trilha_key_cache_get(const trilha_key_cache *cache, trilha_subject_key *key, trilha_key_match match);
/* May evict another key. Does nothing without memory. */
void trilha_key_cache_put(trilha_key_cache *cache, const trilha_subject_key *key);
/* Wipes and frees the keys; the cache stays usable. */
void trilha_key_cache_clear(trilha_key_cache *cache);

/* A line of the ledger, which a later read can continue after. All zeros: the beginning. */
typedef struct trilha_ledger_mark {
  int64_t position; /* its offset in a file, or its number in a database */
  uint64_t digest;  /* of its text, which shows that the ledger is the same one */
} trilha_ledger_mark;

/* --- the sealer -------------------------------------------------------------------------------------------- */

struct trilha_sealer {
  trilha_sealer_parts parts;
  char *key_database, *ledger; /* NULL: none; unchanged once `in_use` is set */
  atomic_bool in_use, has_requirements, ledger_is_separate;
  atomic_bool has_started, has_followed; /* a consumer has passed trilha_sealer_start(); and has compared the ledger */
  atomic_bool registered;                /* trilha_reseal_register() has run since the key store last changed */
  atomic_bool owns_keys;                 /* the key database is not the original's, nor a copy's */
  trilha_store *_Atomic key_store;       /* of a separate key database, once it is open */
  trilha_store *_Atomic ledger_store;    /* of a ledger in a database, likewise */

  pthread_mutex_t mutex; /* guards the rest; never held across I/O */
  trilha_key_cache cache;
  uint64_t generation;     /* raised when the cache is cleared: a key that was read before may not enter it */
  int64_t keys_checked_ns; /* when the last successful check of the key store began; 0: never */
  char epoch[33];
  trilha_key_row witness; /* the youngest key seen: if it disappears, the key store went back in time */
  trilha_hmac_key *index; /* computes subject ids; NULL: not loaded */
  trilha_ledger_mark ledger_from, ledger_to; /* the key store has applied the ledger up to the first */
  trilha_buffer ledger_tail; /* the erasures between the two, sorted; the item's type is private to keys.c */

  trilha_wrapping wrapping;
  int64_t wrapping_checked_ns;
  trilha_buffer kinds; /* trilha_subject_kind of the registry at kinds_revision */
  int64_t kinds_revision, kinds_checked_ns;

  int64_t grants_checked_ns;
  trilha_buffer grants, requirements; /* colonia, U+0000, tipo, U+0000 for each */
};

/* sealer.c */
/* Opens the database at `url` once, and keeps it in *slot. */
trilha_status trilha_sealer_open_store(trilha_sealer *sealer, const char *url, trilha_store *_Atomic *slot,
                                       trilha_store **ret_store, trilha_error *err) TRILHA_MUST_USE;
/* How often the key store was detached: 0 in an original, 2 in a copy of a copy. */
trilha_status trilha_sealer_copy_depth(trilha_sealer *sealer, int64_t *ret_depth, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealer_key_store(trilha_sealer *sealer, trilha_store **ret_store,
                                      trilha_error *err) TRILHA_MUST_USE;
/* Reads the row of the key that computes subject ids, whose id also identifies the key store. With `create` it is made
 * if nothing was ever sealed; otherwise its `wrapped` is empty then. USAGE (KEY_DATABASE_MISMATCH). */
trilha_status trilha_sealer_index_row(trilha_sealer *sealer, bool create, trilha_key_row *ret_row,
                                      trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealer_need_keyring(const trilha_sealer *sealer, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealer_audit(trilha_sealer *sealer, const trilha_audit_entry *entry,
                                  trilha_error *err) TRILHA_MUST_USE;

/* keys.c. `spelled` is from trilha_subject_spell(). Without `create`: NOT_FOUND when nothing was ever sealed. */
trilha_status trilha_keys_subject(trilha_sealer *sealer, trilha_text spelled, bool create, trilha_key_name *ret_subject,
                                  trilha_error *err) TRILHA_MUST_USE;
/* Caches those of the named keys that are live, with one query. Reorders the array. */
trilha_status trilha_keys_load(trilha_sealer *sealer, trilha_aead *aead, trilha_key_name *names, size_t count,
                               trilha_error *err) TRILHA_MUST_USE;
/* prefetch.c: the same for the rest of a page, which it marks. */
trilha_status trilha_keys_prefetch(trilha_sealer *sealer, trilha_sealed_page *page, trilha_error *err) TRILHA_MUST_USE;
/* Fetches the key that key->name names. The first cache miss in a page, which may be NULL, prefetches the page. */
trilha_status trilha_keys_get(trilha_sealer *sealer, trilha_aead *aead, trilha_sealed_page *page,
                              trilha_subject_key *key, trilha_error *err) TRILHA_MUST_USE;
/* Fetches or creates the live key of each one's subject. Reorders the array. */
trilha_status trilha_keys_ensure(trilha_sealer *sealer, trilha_aead *aead, trilha_subject_key **keys, size_t count,
                                 trilha_error *err) TRILHA_MUST_USE;

/* For values that were enqueued at `enqueued_us`: if an erasure of the key's subject or of its whole tenant covers
 * them, makes the key TRILHA_KEY_SHREDDED. Creates no key. */
trilha_status trilha_keys_check_enqueued(trilha_sealer *sealer, trilha_aead *aead, trilha_text tenant_id,
                                         int64_t enqueued_us, trilha_subject_key *key,
                                         trilha_error *err) TRILHA_MUST_USE;
/* The same for a key that was fetched, by what was known then. */
trilha_status trilha_key_shred_if_covered(trilha_subject_key *key, int64_t enqueued_us,
                                          trilha_error *err) TRILHA_MUST_USE;
/* The subject under which the erasure of a whole tenant is recorded. No payload can name it. */
trilha_status trilha_keys_tenant(trilha_sealer *sealer, trilha_text tenant_id, bool create,
                                 trilha_key_name *ret_subject, trilha_error *err) TRILHA_MUST_USE;

/* --- naming.c: from a subject's value to its ids ------------------------------------------------------------ */

/* Replaces the content of `out` with tenant, U+0000 and the canonical value; with a kind, U+0000 and the kind follow.
 */
trilha_status trilha_subject_spell(trilha_text tenant_id, const trilha_subject_ref *subject, trilha_buffer *out,
                                   trilha_error *err) TRILHA_MUST_USE;
/* The same without the canonical form, as release 0.2.0 spelt every subject. */
trilha_status trilha_subject_spell_as_given(trilha_text tenant_id, const trilha_subject_ref *subject,
                                            trilha_buffer *out, trilha_error *err) TRILHA_MUST_USE;

/* INVALID (SUBJECT_AMBIGUOUS) if one of these forms would turn a request's value into another person's id. */
trilha_status trilha_subject_check_spelling(trilha_text subject, unsigned forms, trilha_error *err) TRILHA_MUST_USE;
bool trilha_forms_drop_punctuation(unsigned forms);
/* matching.c */
trilha_subject_state trilha_key_row_state(const trilha_key_row *row);

enum { TRILHA_SUBJECT_NAMES_MAX = TRILHA_FORMS + 2 };

/* The ids that one person's data may be stored under. The first is the one that a publish uses. */
typedef struct trilha_subject_names {
  trilha_key_name names[TRILHA_SUBJECT_NAMES_MAX];
  size_t count, in_use; /* in all; and the first so many, which a registered rule gives */
} trilha_subject_names;

/* Without `create`: NOT_FOUND when nothing was ever sealed. */
trilha_status trilha_subject_names_of(trilha_sealer *sealer, const trilha_subject_request *request, bool create,
                                      trilha_subject_names *ret_names, trilha_error *err) TRILHA_MUST_USE;
/* The same with the forms of the request's kind, which trilha_subject_kinds_forms() gives. */
trilha_status trilha_subject_names_in(trilha_sealer *sealer, const trilha_subject_request *request, unsigned forms,
                                      bool create, trilha_subject_names *ret_names, trilha_error *err) TRILHA_MUST_USE;
bool trilha_subject_names_have(const trilha_subject_names *names, const trilha_key_name *subject);
/* Replaces the content of `rows` with the key rows of all the names. */
trilha_status trilha_subject_names_rows(trilha_sealer *sealer, const trilha_subject_names *names, trilha_buffer *rows,
                                        trilha_error *err) TRILHA_MUST_USE;
/* Replaces the content of `kinds` with the trilha_subject_kind items of the registered rules. */
trilha_status trilha_sealer_kinds(trilha_sealer *sealer, trilha_buffer *kinds, trilha_error *err) TRILHA_MUST_USE;

/* reapply.c. UNAVAILABLE (ERASURE_NOT_APPLIED). */
trilha_status trilha_ledger_refuse_unapplied(trilha_error *err);
/* reapply.c: fills in the members about the ledger. */
trilha_status trilha_erasures_count(trilha_sealer *sealer, trilha_subject_keys_state *state,
                                    trilha_error *err) TRILHA_MUST_USE;
/* ledger_rebuild.c: writes the header of a new key store. A process that cannot write the ledger goes on without. */
void trilha_ledger_start(trilha_sealer *sealer, const trilha_key_row *index);
void trilha_ledger_log_not_created(trilha_sealer *sealer, const trilha_error *cause);
/* ledger_rebuild.c. Before that key is made: a restored database takes the one under which the ledger has erasures. */
trilha_status trilha_ledger_resume(trilha_sealer *sealer, trilha_error *err) TRILHA_MUST_USE;
/* lost_keys.c. Counts events whose key the key store lacks, without reading the whole log. */
trilha_status trilha_lost_keys_count(trilha_sealer *sealer, int64_t *ret_events, trilha_error *err) TRILHA_MUST_USE;

/* payload_subjects.c. Appends a trilha_payload_subject, with its pointers copied into `arena`. */
trilha_status trilha_payload_subjects_add(trilha_buffer *subjects, const trilha_key_name *name, trilha_text pointers,
                                          bool erased, trilha_arena *arena, trilha_error *err) TRILHA_MUST_USE;

/* grants.c. An absent type asks for any grant of the colony. */
trilha_status trilha_grants_allow(trilha_sealer *sealer, trilha_text colonia, trilha_text tipo, bool *ret_allowed,
                                  trilha_error *err) TRILHA_MUST_USE;
bool trilha_sealer_requires_full(trilha_sealer *sealer, trilha_text colonia, trilha_text tipo);

/* --- envelope.c: the format of the column `sealed` ---------------------------------------------------------- */

enum { TRILHA_SEALED_EMPTY_SIZE = 7 }; /* characters of an envelope without sections */

enum {
  TRILHA_SEALED_PAD = 64,            /* all values of fewer bytes of JSON take the same size */
  TRILHA_SEALED_PAD_CONTAINER = 512, /* the same for a small object or array */
  TRILHA_SEALED_PAD_MAX = 16384,     /* of padding for one value or section, before its size is rounded up */
};

/* The values of one subject. In `pointers` and in the plaintext, U+0000 ends each pointer and each JSON value. */
typedef struct trilha_section {
  trilha_key_name key;
  int64_t expires_at_s; /* 0: never */
  trilha_text pointers;
  trilha_text header;  /* when read: the bytes before the ciphertext */
  unsigned char *data; /* the plaintext to write, or the ciphertext that was read */
  size_t size;
  size_t padding; /* zeros to write after the plaintext */
} trilha_section;

/* The event that an envelope belongs to. */
typedef struct trilha_binding {
  trilha_text event_id, tipo, tenant_id;
} trilha_binding;

typedef struct trilha_envelope_cursor {
  trilha_seal_scratch *scratch; /* its `bytes` hold the envelope */
  bool lossless;
  bool derived;               /* version 2 */
  size_t count, done, offset; /* sections in all, and so far */
  int64_t enqueued_ms;        /* when read: the time of the enqueue; 0: the envelope has none */
} trilha_envelope_cursor;

/* Rounds a size up to a multiple of TRILHA_SEALED_PAD; a large one by at most an eighth. */
size_t trilha_sealed_padded(size_t size);
trilha_envelope_cursor trilha_sealed_write_begin(trilha_seal_scratch *scratch, bool lossless, size_t count);
/* Before the first section. Version 1 cannot hold the time. */
void trilha_sealed_write_enqueued(const trilha_envelope_cursor *cursor, int64_t enqueued_us);
trilha_status trilha_sealed_write(trilha_envelope_cursor *cursor, const trilha_binding *binding,
                                  const trilha_section *section, const trilha_subject_key *key,
                                  trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealed_write_end(const trilha_envelope_cursor *cursor, trilha_arena *arena,
                                      trilha_text *ret_sealed, trilha_error *err) TRILHA_MUST_USE;
/* These three return CORRUPT (SEALED_INVALID) for what is malformed or not authentic. */
trilha_status trilha_sealed_read_begin(trilha_seal_scratch *scratch, trilha_text sealed,
                                       trilha_envelope_cursor *ret_cursor, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_sealed_read(trilha_envelope_cursor *cursor, trilha_section *ret_section,
                                 trilha_error *err) TRILHA_MUST_USE;
/* Decrypts the section that was read last, in place. */
trilha_status trilha_sealed_decrypt(const trilha_envelope_cursor *cursor, const trilha_binding *binding,
                                    const trilha_section *section, const trilha_subject_key *key,
                                    trilha_error *err) TRILHA_MUST_USE;
/* Decodes base64url without padding. */
bool trilha_seal_decode(const unsigned char *in, size_t size, unsigned char *out, size_t *ret_size);
trilha_status trilha_sealed_invalid(trilha_error *err);

/* --- merge.c and open.c ------------------------------------------------------------------------------------ */

typedef struct trilha_opened_value {
  trilha_text pointer, json;
} trilha_opened_value;

/* Writes the payload with the trilha_opened_value items of scratch->values put back, into scratch->text. */
trilha_status trilha_sealed_merge(trilha_seal_scratch *scratch, trilha_text payload, trilha_error *err) TRILHA_MUST_USE;

typedef enum trilha_section_state {
  TRILHA_SECTION_OPEN,
  TRILHA_SECTION_EXPIRED,
  TRILHA_SECTION_ERASED,
  TRILHA_SECTION_LOST, /* its key was abandoned */
} trilha_section_state;

/* Opens the section that was read last and adds its values to scratch->values. */
trilha_status trilha_section_open(trilha_sealer *sealer, const trilha_envelope_cursor *cursor,
                                  const trilha_event *event, const trilha_section *section,
                                  trilha_section_state *ret_state, trilha_error *err) TRILHA_MUST_USE;
/* reseal.c. Whether an event's values reached Trilha after an erasure at that time. */
bool trilha_event_is_after(const trilha_event *event, const trilha_envelope_cursor *cursor, int64_t erased_ms);
/* Decrypts, in place, a section from after the erasure of its key. *state stays as it is when no copy of it is kept. */
trilha_status trilha_resealed_open(trilha_sealer *sealer, const trilha_envelope_cursor *cursor,
                                   const trilha_event *event, const trilha_section *section,
                                   trilha_section_state *state, trilha_error *err) TRILHA_MUST_USE;
/* Whether an error of opening concerns one event, and not the process. */
bool trilha_is_event_fault(const trilha_error *error);

#endif
