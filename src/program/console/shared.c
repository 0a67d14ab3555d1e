/* console/shared: the proof of a login in the store, where other instances and later processes find it.
 *
 * The row's id and the key that encrypts its value are derived from the session's cookie, so the store alone reveals
 * neither a cookie nor a token. Each key encrypts one value, which makes a constant nonce safe. */
#include "base/aead.h"
#include "base/diagnostics.h"
#include "base/error.h"
#include "console/console_internal.h"

static const unsigned char NONCE[TRILHA_AEAD_NONCE_SIZE];

typedef struct derived {
  char id[TRILHA_CONSOLE_SECRET_SIZE];
  unsigned char key[TRILHA_AEAD_KEY_SIZE];
} derived;

static bool derive(trilha_text cookie, derived *d) {
  unsigned char mac[TRILHA_SHA256_SIZE];
  if (!trilha_hmac_sha256(cookie, TRILHA_TEXT("id"), mac)) return false;
  trilha_base64url(mac, sizeof mac, d->id);
  return trilha_hmac_sha256(cookie, TRILHA_TEXT("key"), d->key);
}

static bool encrypt_proof(const derived *d, trilha_text proof, trilha_buffer *value) {
  TRILHA_AEAD_SCOPED aead = {0};
  TRILHA_BUFFER_SCOPED bytes = {0};
  const size_t size = proof.size + TRILHA_AEAD_TAG_SIZE;
  if (!trilha_buffer_reserve(&bytes, size) || !trilha_buffer_reserve(value, 2 * size)) return false;
  memcpy(bytes.data, proof.data, proof.size);
  const trilha_aead_message message = {d->key, NONCE, trilha_text_of(d->id), (unsigned char *)bytes.data, proof.size};
  if (trilha_aead_encrypt(&aead, &message) != TRILHA_OK) return false;
  value->size = trilha_base64url(message.data, size, value->data);
  return true;
}

bool trilha_console_proof_store(const trilha_console *console, trilha_text cookie, trilha_text proof) {
  if (console->logins.store == NULL) return false;
  derived d;
  trilha_error error = {0};
  TRILHA_BUFFER_SCOPED value = {0};
  const bool removes = proof.data == NULL;
  if (!derive(cookie, &d) || (!removes && !encrypt_proof(&d, proof, &value)))
    trilha_error_no_memory(&error);
  else if (console->logins.store(console->logins.user, trilha_text_of(d.id),
                                 removes ? proof : trilha_buffer_text(&value), console->session_s, &error) == TRILHA_OK)
    return true;
  trilha_fields fields = {0};
  trilha_fields_error(&fields, &error);
  trilha_emit(console->diagnostics, TRILHA_WARNING, "console.login_not_shared",
              removes ? "a logout could not be stored, so other instances still accept a copy of its cookie"
                      : "a login could not be stored, so it holds only on this instance and until a restart",
              &fields);
  return false;
}

trilha_status trilha_console_proof_load(const trilha_console *console, trilha_text cookie, trilha_buffer *proof) {
  derived d;
  trilha_error error = {0};
  TRILHA_AEAD_SCOPED aead = {0};
  TRILHA_BUFFER_SCOPED value = {0};
  size_t size = 0;
  if (console->logins.load == NULL) return TRILHA_UNSUPPORTED;
  if (!derive(cookie, &d)) return TRILHA_NO_MEMORY;
  trilha_status status = console->logins.load(console->logins.user, trilha_text_of(d.id), &value, &error);
  if (status != TRILHA_OK) return status;
  if (!trilha_buffer_reserve(proof, value.size + 1)) return TRILHA_NO_MEMORY;
  unsigned char *bytes = (unsigned char *)proof->data;
  if (!trilha_base64_decode(trilha_buffer_text(&value), bytes, &size) || size <= TRILHA_AEAD_TAG_SIZE) return TRILHA_OK;
  const trilha_aead_message message = {d.key, NONCE, trilha_text_of(d.id), bytes, size - TRILHA_AEAD_TAG_SIZE};
  status = trilha_aead_decrypt(&aead, &message);
  if (status == TRILHA_OK) proof->size = message.size;
  proof->data[proof->size] = '\0';
  return status == TRILHA_NO_MEMORY ? status : TRILHA_OK;
}
