/* base/aead: AES-256-GCM through OpenSSL's EVP interface. */
#include "base/aead.h"
#include "base/exit.h"

#include <limits.h>
#include <openssl/evp.h>

void trilha_aead_done(trilha_aead *aead) {
  trilha_exit_park();
  EVP_CIPHER_CTX_free(aead->context); /* wipes the key schedule */
  aead->context = NULL;
}

/* Naming the cipher costs a provider lookup, so that is done once for a context. */
static bool process(trilha_aead *aead, const trilha_aead_message *m, int encrypt) {
  trilha_exit_park();
  const EVP_CIPHER *cipher = NULL;
  int written = 0;
  if (m->size > INT_MAX || m->associated.size > INT_MAX) return false;
  if (aead->context == NULL) {
    aead->context = EVP_CIPHER_CTX_new();
    cipher = EVP_aes_256_gcm();
  }
  EVP_CIPHER_CTX *context = aead->context;
  const unsigned char *associated = (const unsigned char *)m->associated.data;
  if (context != NULL && EVP_CipherInit_ex(context, cipher, NULL, m->key, m->nonce, encrypt) == 1 &&
      EVP_CipherUpdate(context, NULL, &written, associated, (int)m->associated.size) == 1 &&
      EVP_CipherUpdate(context, m->data, &written, m->data, (int)m->size) == 1)
    return true;
  trilha_aead_done(aead);
  return false;
}

trilha_status trilha_aead_encrypt(trilha_aead *aead, const trilha_aead_message *m) {
  int written = 0;
  bool ok = process(aead, m, 1) && EVP_CipherFinal_ex(aead->context, m->data + m->size, &written) == 1 &&
            EVP_CIPHER_CTX_ctrl(aead->context, EVP_CTRL_GCM_GET_TAG, TRILHA_AEAD_TAG_SIZE, m->data + m->size) == 1;
  return ok ? TRILHA_OK : TRILHA_NO_MEMORY;
}

trilha_status trilha_aead_decrypt(trilha_aead *aead, const trilha_aead_message *m) {
  int written = 0;
  trilha_status status = TRILHA_NO_MEMORY;
  if (process(aead, m, 0) &&
      EVP_CIPHER_CTX_ctrl(aead->context, EVP_CTRL_GCM_SET_TAG, TRILHA_AEAD_TAG_SIZE, m->data + m->size) == 1)
    status = EVP_CipherFinal_ex(aead->context, m->data + m->size, &written) == 1 ? TRILHA_OK : TRILHA_CORRUPT;
  if (status != TRILHA_OK) explicit_bzero(m->data, m->size);
  return status;
}
