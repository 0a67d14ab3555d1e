/* redaction/subjects: wrapping keys, and finding the rule that seals. */
#include "redaction/subjects.h"

#include "redaction/redaction_internal.h"

trilha_text trilha_keyring_newest_kid(const trilha_keyring *keyring) {
  return trilha_key_kid(trilha_keyring_newest(keyring));
}

const unsigned char *trilha_keyring_wrapping_key(const trilha_keyring *keyring, trilha_text kid) {
  const trilha_key *key = keyring == NULL ? NULL : trilha_keyring_find(keyring, kid);
  return key == NULL ? NULL : key->wrapping;
}

bool trilha_redaction_seals(const trilha_json_value *schema) {
  for (const trilha_json_value *at = schema, *end = trilha_json_next(schema); at < end; at++) {
    const trilha_json_value *rule = trilha_json_member(at, TRILHA_REDACTION_KEYWORD);
    if (rule != NULL && trilha_rule_subject(rule).data != NULL) return true;
  }
  return false;
}
