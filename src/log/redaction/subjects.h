/* redaction/subjects: what the key store of data subjects needs from the keyring and the rules. */
#ifndef TRILHA_REDACTION_SUBJECTS_H
#define TRILHA_REDACTION_SUBJECTS_H

#include "redaction/sealing.h"

enum { TRILHA_SUBJECT_KIND_MAX = 40 }; /* characters */

/* The id of the root key that a rotation wraps the subject keys with. */
trilha_text trilha_keyring_newest_kid(const trilha_keyring *keyring);
/* The 32-byte key-encryption key derived from a root key, borrowed from the keyring; NULL when it has no such key. */
const unsigned char *trilha_keyring_wrapping_key(const trilha_keyring *keyring, trilha_text kid);

/* Appends a subject before its form applies, as for hashes: a string trimmed and in NFC, a number as canonical decimal.
 */
trilha_status trilha_subject_write(const trilha_json_value *subject, trilha_buffer *out,
                                   trilha_error *err) TRILHA_MUST_USE;

/* Brings what trilha_subject_write() appended at `from` into the subject's form, and a UUID into lower case. INVALID
 * (REDACTION_SUBJECT_FORM) when the value does not fit the form. */
trilha_status trilha_subject_canonicalize(const trilha_subject_ref *subject, trilha_buffer *out, size_t from,
                                          trilha_error *err) TRILHA_MUST_USE;
bool trilha_subject_kind_valid(trilha_text kind);
/* As a rule spells it; NULL for TRILHA_FORM_EXACT. */
const char *trilha_subject_form_name(trilha_subject_form form);

/* One kind of subject, and the forms that its rules declare. */
typedef struct trilha_subject_kind {
  char name[TRILHA_SUBJECT_KIND_MAX + 1]; /* empty: rules without a kind */
  unsigned forms;                         /* a bit for each trilha_subject_form */
} trilha_subject_kind;
/* The pointer and the ref are borrowed for the call. */
typedef trilha_status (*trilha_subject_rule_visit)(void *user, trilha_text pointer, const trilha_subject_ref *ref,
                                                   trilha_error *err);
/* Calls `visit` for each rule "selar" in a schema's text. A text that is no JSON has none. */
trilha_status trilha_subject_rules_each(trilha_text schema, trilha_subject_rule_visit visit, void *user,
                                        trilha_error *err) TRILHA_MUST_USE;
/* Merges the rules of a schema's text into an array of trilha_subject_kind. Returns OK or NO_MEMORY. */
trilha_status trilha_subject_kinds_add(trilha_buffer *kinds, trilha_text schema, trilha_error *err) TRILHA_MUST_USE;
/* The forms of a kind; 0 when no rule has that kind. */
unsigned trilha_subject_kinds_forms(const trilha_buffer *kinds, trilha_text kind);

/* Whether some rule in the schema seals. */
bool trilha_redaction_seals(const trilha_json_value *schema);
/* Whether it seals, or salts hashes by subject. */
bool trilha_redaction_has_subjects(const trilha_json_value *schema);
typedef trilha_status (*trilha_subject_visit)(void *user, const trilha_subject_ref *subject, trilha_error *err);
/* Visits what a payload has at the subject pointers of a schema, whether or not it is valid. May repeat a subject. */
trilha_status trilha_redaction_named_subjects(const trilha_json_value *schema, const trilha_json_value *payload,
                                              trilha_subject_visit visit, void *user,
                                              trilha_error *err) TRILHA_MUST_USE;

#endif
