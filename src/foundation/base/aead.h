/* base/aead: authenticated encryption with AES-256-GCM (OpenSSL). */
#ifndef TRILHA_BASE_AEAD_H
#define TRILHA_BASE_AEAD_H

#include "base/text.h"

enum { TRILHA_AEAD_KEY_SIZE = 32, TRILHA_AEAD_NONCE_SIZE = 12, TRILHA_AEAD_TAG_SIZE = 16 };

/* A cipher context that is reused between messages. Zero-initialise; one owner at a time. */
typedef struct trilha_aead {
  void *context;
} trilha_aead;
void trilha_aead_done(trilha_aead *aead);
#define TRILHA_AEAD_SCOPED __attribute__((cleanup(trilha_aead_done))) trilha_aead

typedef struct trilha_aead_message {
  const unsigned char *key, *nonce;
  trilha_text associated; /* authenticated, not encrypted */
  unsigned char *data;    /* encrypted or decrypted in place; the tag follows it */
  size_t size;            /* of the data, without the tag */
} trilha_aead_message;

/* Returns OK or NO_MEMORY. */
trilha_status trilha_aead_encrypt(trilha_aead *aead, const trilha_aead_message *message) TRILHA_MUST_USE;
/* Returns OK, NO_MEMORY, or CORRUPT when the message is not authentic; the data is then wiped. */
trilha_status trilha_aead_decrypt(trilha_aead *aead, const trilha_aead_message *message) TRILHA_MUST_USE;

#endif
