/* seal/wrapping: wraps subject keys with root keys, derives the key of each use, and chooses how new keys are wrapped.
 *
 * A wrapped key is its format's mark, and base64url of nonce, ciphertext and tag. Its name and the mark are the
 * associated data, so it cannot be moved to another row or format. Stored keys depend on this: add a format, never
 * edit.
 *
 * New keys are wrapped by the same root key as the key of subject ids, which every process that seals or opens can
 * unwrap. Only a rotation changes that root key, so a process with a newer keyring writes nothing that the others
 * cannot read. */
#include <stdio.h>

#include "seal/seal_internal.h"

enum { WRAPPED_SIZE = TRILHA_AEAD_NONCE_SIZE + TRILHA_AEAD_KEY_SIZE + TRILHA_AEAD_TAG_SIZE, MARK_SIZE = 3 };

static const char MARKS[][MARK_SIZE + 1] = {
    [TRILHA_KEY_FORMAT_1] = "", [TRILHA_KEY_FORMAT_2] = "w2.", [TRILHA_KEY_REPLACED] = "r2."};

/* Every input has a fixed size and the output is used whole, so a plain hash is a PRF here. */
void trilha_key_derive(const trilha_subject_key *key, trilha_key_use use, const unsigned char *input,
                       unsigned char out[TRILHA_SHA256_SIZE]) {
  unsigned char message[1 + TRILHA_AEAD_KEY_SIZE + TRILHA_SHA256_SIZE] = {(unsigned char)use};
  memcpy(message + 1, key->secret, TRILHA_AEAD_KEY_SIZE);
  if (input != NULL) memcpy(message + 1 + TRILHA_AEAD_KEY_SIZE, input, TRILHA_SHA256_SIZE);
  trilha_sha256((trilha_text){(const char *)message, sizeof message}, out);
  explicit_bzero(message, sizeof message);
}

/* --- one key ----------------------------------------------------------------------------------------------- */

typedef struct wrapped_key {
  unsigned char bytes[WRAPPED_SIZE + 4]; /* decoding a longer text must fit too */
  char associated[sizeof(trilha_key_name) + MARK_SIZE];
} wrapped_key;

static trilha_aead_message message_of(wrapped_key *w, const unsigned char *root, const trilha_key_name *name,
                                      trilha_key_format format) {
  memcpy(w->associated, name, sizeof *name);
  memcpy(w->associated + sizeof *name, MARKS[format], MARK_SIZE);
  return (trilha_aead_message){.key = root,
                               .nonce = w->bytes,
                               .associated = {w->associated, sizeof *name + strlen(MARKS[format])},
                               .data = w->bytes + TRILHA_AEAD_NONCE_SIZE,
                               .size = TRILHA_AEAD_KEY_SIZE};
}

static trilha_key_format format_of(const trilha_key_row *row) {
  if (strncmp(row->wrapped, MARKS[TRILHA_KEY_FORMAT_2], MARK_SIZE) == 0) return TRILHA_KEY_FORMAT_2;
  return strncmp(row->wrapped, MARKS[TRILHA_KEY_REPLACED], MARK_SIZE) == 0 ? TRILHA_KEY_REPLACED : TRILHA_KEY_FORMAT_1;
}

trilha_status trilha_key_wrap(const trilha_wrapping *wrapping, trilha_aead *aead, const trilha_subject_key *key,
                              trilha_key_row *ret_row, trilha_error *err) {
  wrapped_key w;
  const trilha_aead_message message = message_of(&w, wrapping->root, &key->name, wrapping->format);
  const trilha_status status = trilha_seal_random(w.bytes, TRILHA_AEAD_NONCE_SIZE, err);
  if (status != TRILHA_OK) return status;
  memcpy(message.data, key->secret, sizeof key->secret);
  if (trilha_aead_encrypt(aead, &message) != TRILHA_OK) {
    explicit_bzero(&w, sizeof w);
    return trilha_error_no_memory(err);
  }
  *ret_row = (trilha_key_row){.name = key->name};
  memcpy(ret_row->kid, wrapping->kid, sizeof ret_row->kid);
  memcpy(ret_row->wrapped, MARKS[wrapping->format], MARK_SIZE);
  trilha_base64url(w.bytes, WRAPPED_SIZE, ret_row->wrapped + strlen(MARKS[wrapping->format]));
  return TRILHA_OK;
}

trilha_status trilha_key_unwrap(const trilha_keyring *keyring, trilha_aead *aead, const trilha_key_row *row,
                                trilha_subject_key *ret_key, trilha_error *err) {
  wrapped_key w;
  size_t size = 0;
  *ret_key = (trilha_subject_key){.name = row->name, .state = TRILHA_KEY_ERASED, .format = format_of(row)};
  if (row->erased_at[0] != '\0') return TRILHA_OK;
  const unsigned char *root = trilha_keyring_wrapping_key(keyring, trilha_text_of(row->kid));
  const char *encoded = row->wrapped + strlen(MARKS[ret_key->format]);
  ret_key->state = root == NULL ? TRILHA_KEY_NO_ROOT : TRILHA_KEY_DAMAGED;
  if (root == NULL || !trilha_seal_decode((const unsigned char *)encoded, strlen(encoded), w.bytes, &size) ||
      size != WRAPPED_SIZE)
    return TRILHA_OK;
  const trilha_aead_message message = message_of(&w, root, &row->name, ret_key->format);
  const trilha_status status = trilha_aead_decrypt(aead, &message);
  if (status != TRILHA_OK) return status == TRILHA_CORRUPT ? TRILHA_OK : trilha_error_no_memory(err);
  memcpy(ret_key->secret, message.data, sizeof ret_key->secret);
  explicit_bzero(&w, sizeof w);
  trilha_key_derive(ret_key, TRILHA_USE_ENVELOPE, NULL, ret_key->cipher);
  ret_key->state = TRILHA_KEY_LIVE;
  return TRILHA_OK;
}

/* --- which root key ---------------------------------------------------------------------------------------- */

trilha_wrapping trilha_wrapping_of(const trilha_keyring *keyring, trilha_text kid) {
  trilha_wrapping wrapping = {.root = trilha_keyring_wrapping_key(keyring, kid), .format = TRILHA_KEY_FORMAT_2};
  (void)snprintf(wrapping.kid, sizeof wrapping.kid, "%.*s", (int)kid.size, kid.data);
  return wrapping;
}

static trilha_status read_wrapping(trilha_sealer *sealer, trilha_wrapping *ret_wrapping, trilha_error *err) {
  static const trilha_key_name nobody = {0};
  TRILHA_AEAD_SCOPED aead = {0};
  TRILHA_BUFFER_SCOPED rows = {0};
  trilha_subject_key index = {0};
  trilha_store *store = NULL;
  trilha_status status = trilha_sealer_key_store(sealer, &store, err);
  if (status == TRILHA_OK) status = trilha_key_rows_of(store, &nobody, &rows, err);
  const trilha_key_row *row = TRILHA_ITEMS(const trilha_key_row, &rows);
  if (status == TRILHA_OK && rows.size != 0) status = trilha_key_unwrap(sealer->parts.keyring, &aead, row, &index, err);
  explicit_bzero(index.secret, sizeof index.secret);
  explicit_bzero(index.cipher, sizeof index.cipher);
  if (status != TRILHA_OK) return status;
  if (rows.size == 0)
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE",
                            "the key store was replaced while this process used it: try again");
  if (index.state != TRILHA_KEY_LIVE) return trilha_key_refuse(&(trilha_subject_key){.state = TRILHA_KEY_NO_ROOT}, err);
  *ret_wrapping = trilha_wrapping_of(sealer->parts.keyring, trilha_text_of(row->kid));
  return TRILHA_OK;
}

trilha_status trilha_sealer_wrapping(trilha_sealer *sealer, trilha_wrapping *ret_wrapping, trilha_error *err) {
  const int64_t now_ns = trilha_clock_monotonic_ns();
  pthread_mutex_lock(&sealer->mutex);
  const int64_t checked_ns = sealer->wrapping_checked_ns;
  *ret_wrapping = sealer->wrapping;
  pthread_mutex_unlock(&sealer->mutex);
  if (checked_ns != 0 && now_ns - checked_ns < TRILHA_SEAL_REFRESH_MS * INT64_C(1000000)) return TRILHA_OK;
  const trilha_status status = read_wrapping(sealer, ret_wrapping, err);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&sealer->mutex);
  sealer->wrapping = *ret_wrapping;
  sealer->wrapping_checked_ns = now_ns;
  pthread_mutex_unlock(&sealer->mutex);
  return TRILHA_OK;
}
