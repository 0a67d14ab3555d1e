/* redaction: a keyring that the caller holds in memory. */
#include <stdlib.h>

#include "base/error.h"
#include "redaction/keyring_text.h"
#include "redaction/redaction_internal.h"

trilha_status trilha_keyring_from_text(trilha_text keys, trilha_keyring **ret_keyring, trilha_error *err) {
  trilha_keyring *keyring = calloc(1, sizeof *keyring);
  if (keyring == NULL) return trilha_error_no_memory(err);
  const trilha_status status = trilha_keyring_parse(keys, false, keyring, err);
  if (status == TRILHA_OK)
    *ret_keyring = keyring;
  else
    trilha_keyring_free(keyring);
  return status;
}
