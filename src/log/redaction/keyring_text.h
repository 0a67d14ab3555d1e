/* redaction/keyring_text: a keyring that the caller holds in memory. Module header. */
#ifndef TRILHA_REDACTION_KEYRING_TEXT_H
#define TRILHA_REDACTION_KEYRING_TEXT_H

#include "redaction/redaction.h"

/* As trilha_keyring_load(), given the content of a keyring file. */
trilha_status trilha_keyring_from_text(trilha_text keys, trilha_keyring **ret_keyring,
                                       trilha_error *err) TRILHA_MUST_USE;

#endif
