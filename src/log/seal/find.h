/* seal/find: which stored data is about which data subject. Module header. */
#ifndef TRILHA_SEAL_FIND_H
#define TRILHA_SEAL_FIND_H

#include "seal/seal.h"

/* The refusal of an erased event. A trigger resolves the dead letters that have it, so change the migrations with it.
 */
#define TRILHA_ERASED_REFUSAL "the handler requires the full payload, and a data subject of this event was erased"

enum { TRILHA_SUBJECT_ID_BYTES = 16 };

typedef struct trilha_target {
  unsigned char id[TRILHA_SUBJECT_ID_BYTES];
  int64_t covers_us; /* its erasure covers messages enqueued up to then; 0: it was never erased */
} trilha_target;

/* The subjects that a search is for. Zero-initialise. */
typedef struct trilha_targets {
  trilha_buffer items;                     /* trilha_target, sorted by id */
  trilha_buffer mentions;                  /* empty until trilha_targets_load_mentions() */
  char subject_id[TRILHA_SUBJECT_ID_SIZE]; /* of a request; else empty */
  bool has_keys;                           /* the key store knows one of them */
} trilha_targets;

void trilha_targets_done(trilha_targets *targets);

/* Sets the ids of a request's subject. Without `create`: NOT_FOUND (SUBJECT_NOT_FOUND) when nothing was ever sealed. */
trilha_status trilha_targets_of(trilha_sealer *sealer, const trilha_subject_request *request, bool create,
                                trilha_targets *targets, trilha_error *err) TRILHA_MUST_USE;
/* Appends each other kind under which the request's value has a live key, and U+0000. No kind is an empty text. */
trilha_status trilha_subject_other_kinds(trilha_sealer *sealer, const trilha_subject_request *request,
                                         trilha_buffer *out, trilha_error *err) TRILHA_MUST_USE;
/* Runs the first or, with `elsewhere`, the second half of trilha_subjects_match(). */
trilha_status trilha_sealer_match(trilha_sealer *sealer, const trilha_subject_request *request, bool elsewhere,
                                  trilha_subject_match_visit visit, void *user, trilha_error *err) TRILHA_MUST_USE;
/* Cleans the files of the log and of the key store, as clean_files of store/operator.h does. */
trilha_status trilha_sealer_clean_files(trilha_sealer *sealer, bool scrub, trilha_error *err) TRILHA_MUST_USE;
/* Sets every erased subject. Needs no keyring. */
trilha_status trilha_targets_erased(trilha_sealer *sealer, trilha_targets *targets, trilha_error *err) TRILHA_MUST_USE;
const trilha_target *trilha_targets_find(const trilha_targets *targets, const unsigned char *id);
/* Sets *ret_us to what the erasure of a whole tenant covers, if that is among the targets; else to 0. */
trilha_status trilha_targets_tenant(trilha_sealer *sealer, const trilha_targets *targets, trilha_text tenant_id,
                                    int64_t *ret_us, trilha_error *err) TRILHA_MUST_USE;
bool trilha_subject_id_parse(trilha_text text, unsigned char *ret_id);
/* Writes the audit row of a report or an export. */
trilha_status trilha_targets_audit(trilha_sealer *sealer, const trilha_subject_request *request,
                                   const trilha_targets *targets, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_subject_not_found(const trilha_subject_request *request, trilha_error *err);

/* Loads the targets' erasures that also cover the messages which only mention them. Needs no keyring. */
trilha_status trilha_targets_load_mentions(trilha_sealer *sealer, trilha_targets *targets,
                                           trilha_error *err) TRILHA_MUST_USE;
size_t trilha_targets_mention_count(const trilha_targets *targets);

typedef struct trilha_mention_target {
  trilha_target subject;                         /* `covers_us` is that of this erasure */
  unsigned char digest[TRILHA_SUBJECT_ID_BYTES]; /* keyed hash of the value */
  size_t value_size;
} trilha_mention_target;
trilha_mention_target trilha_targets_mention_at(const trilha_targets *targets, size_t index);
/* Whether a subject's mentions are erased in a message of that time. */
bool trilha_targets_erase_mentions_of(const trilha_targets *targets, const unsigned char *id, int64_t enqueued_us);

/* A search of one message for values whose mentions are erased. */
typedef struct trilha_mention_search {
  const trilha_targets *targets;
  trilha_text tenant_id;
  int64_t enqueued_us;
  bool found;                                /* out */
  unsigned char id[TRILHA_SUBJECT_ID_BYTES]; /* out: of the subject */
} trilha_mention_search;
/* Compares a word or else a whole text of the message, ignoring case. Needs the keyring only for one of a value's size.
 */
trilha_status trilha_mention_search_try(trilha_sealer *sealer, trilha_mention_search *search, trilha_text text,
                                        bool as_word, trilha_error *err) TRILHA_MUST_USE;
/* Whether two words of one size differ only in case, as their hashes would show. */
bool trilha_mention_words_equal(trilha_text a, trilha_text b);

/* One event that is about a subject. Everything is borrowed for the call. */
typedef struct trilha_subject_event {
  const trilha_event *event;   /* as the log keeps it; in an export, with this subject's sealed values put back */
  const char *state;           /* of those values: "sealed", "expired", "erased", "unreadable"; or "tombstone" */
  const char *const *pointers; /* where they are in the payload */
  size_t pointer_count;
} trilha_subject_event;

typedef struct trilha_event_search {
  const trilha_targets *targets;
  bool with_values;
  /* `shared`: the event also has values of another subject. */
  trilha_status (*visit)(void *user, const trilha_subject_event *found, bool shared, trilha_error *err);
  void *user;
  bool saw_tenant; /* out: some event of the log has a tenant */
} trilha_event_search;

/* Reads the whole log, and visits the targets' events and the tombstones of a request's subject. */
trilha_status trilha_sealer_search(trilha_sealer *sealer, trilha_event_search *search,
                                   trilha_error *err) TRILHA_MUST_USE;

/* One subject of a payload. Lists of these are buffers. */
typedef struct trilha_payload_subject {
  unsigned char id[TRILHA_SUBJECT_ID_BYTES];
  trilha_text pointers; /* U+0000 ends each */
  bool erased;
} trilha_payload_subject;

/* Appends the subjects of a sealing, also of a dry run. Creates no key. The pointers are copied into `arena`. */
trilha_status trilha_sealing_subjects(const trilha_sealing *sealing, trilha_arena *arena, trilha_buffer *subjects,
                                      trilha_error *err) TRILHA_MUST_USE;
/* Appends the subjects of an envelope. With `event`, it also sets `erased`, and puts the values that can still be
 * opened back into the event's payload, which is then in `arena`. It asks for no grant. */
trilha_status trilha_sealed_subjects(trilha_sealer *sealer, trilha_text sealed, trilha_event *event,
                                     trilha_arena *arena, trilha_buffer *subjects, trilha_error *err) TRILHA_MUST_USE;
/* Appends the subjects at the pointers of a schema's rules, without their values' pointers. The payload need not be
 * valid. */
trilha_status trilha_sealer_named_subjects(trilha_sealer *sealer, trilha_text tenant_id,
                                           const trilha_json_value *schema, const trilha_json_value *payload,
                                           trilha_buffer *subjects, trilha_error *err) TRILHA_MUST_USE;

/* Replaces the error texts that dead letters keep in the clear about events of erased subjects. Needs no keyring. */
trilha_status trilha_sealer_remove_clear_texts(trilha_sealer *sealer, trilha_error *err) TRILHA_MUST_USE;

#endif
