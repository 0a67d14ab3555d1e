/* redaction/subjects: what the key store of data subjects needs from the keyring and the rules. Room: redaction. */
#ifndef TRILHA_REDACTION_SUBJECTS_H
#define TRILHA_REDACTION_SUBJECTS_H

#include "redaction/redaction.h"

/* The id of the root key that wraps new subject keys. */
trilha_text trilha_keyring_newest_kid(const trilha_keyring *keyring);
/* The 32-byte key-encryption key derived from a root key, borrowed from the keyring; NULL when it has no such key. */
const unsigned char *trilha_keyring_wrapping_key(const trilha_keyring *keyring, trilha_text kid);

/* Appends the one spelling of a subject, as for hashes: a string trimmed and in NFC, a number as canonical decimal. */
trilha_status trilha_subject_write(const trilha_json_value *subject, trilha_buffer *out,
                                   trilha_error *err) TRILHA_MUST_USE;

/* Whether some rule in the schema seals. */
bool trilha_redaction_seals(const trilha_json_value *schema);

#endif
