/* seal/failure: seals the error texts of an event under all its subjects' keys, so that erasing any of them removes the
 * texts. Stored dead letters depend on the format: add a version, never edit.
 *
 * The text is "e1." and base64url of: expiry in Unix seconds (8), key count (2), key names (24 each), nonce (12),
 * ciphertext, tag (16). The plaintext is the message, U+0000, the stack and padding of zeros. The associated data is
 * the event's id and everything before the nonce. */
#ifndef __APPLE__
#include <endian.h>
#endif
#include <stdio.h>

#include "base/uuid.h"
#include "seal/seal_internal.h"

#define PREFIX "e1."

enum {
  PREFIX_SIZE = sizeof PREFIX - 1,
  HEAD = 8 + 2,
  HANDLER_S_MAX = 86400, /* the longest that a handler is assumed to hold opened values */
  OVERHEAD = TRILHA_AEAD_NONCE_SIZE + TRILHA_AEAD_TAG_SIZE,
};

typedef struct sealed_text {
  trilha_seal_scratch scratch;
  trilha_buffer bytes; /* the header, and then the rest */
  size_t count;
  int64_t expires_at_s;
  bool replaced; /* one of the keys took over from a lost one */
} sealed_text;

static void sealed_text_done(sealed_text *t) {
  trilha_seal_scratch_done(&t->scratch);
  if (t->bytes.data != NULL) explicit_bzero(t->bytes.data, t->bytes.size);
  trilha_buffer_done(&t->bytes);
}
#define SEALED_TEXT_SCOPED __attribute__((cleanup(sealed_text_done))) sealed_text

static size_t header_size(const sealed_text *t) {
  return HEAD + t->count * sizeof(trilha_key_name);
}

static bool has_expired(const sealed_text *t) {
  return t->expires_at_s != 0 && trilha_clock_wall_us() / 1000000 >= t->expires_at_s;
}

static trilha_status combine_keys(trilha_sealer *sealer, sealed_text *t, unsigned char secret[TRILHA_SHA256_SIZE],
                                  trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < t->count; i++) {
    trilha_subject_key key = {0};
    memcpy(&key.name, t->bytes.data + HEAD + i * sizeof key.name, sizeof key.name);
    status = trilha_keys_get(sealer, &t->scratch.aead, NULL, &key, err);
    if (status == TRILHA_OK && key.state == TRILHA_KEY_LIVE && !key.unapplied)
      trilha_key_derive(&key, TRILHA_USE_ERROR_TEXT, i == 0 ? NULL : secret, secret);
    else if (status == TRILHA_OK && key.state != TRILHA_KEY_MISSING && key.state < TRILHA_KEY_NO_ROOT)
      status = trilha_error_set(err, TRILHA_NOT_FOUND, "SUBJECT_ERASED",
                                "a data subject of this event was erased, and the error text with it");
    else if (status == TRILHA_OK)
      status = trilha_key_refuse(&key, err);
    t->replaced |= key.format == TRILHA_KEY_REPLACED;
    explicit_bzero(&key, sizeof key);
  }
  return status;
}

static trilha_status transform(trilha_sealer *sealer, sealed_text *t, trilha_text event_id, bool encrypt,
                               trilha_error *err) {
  unsigned char secret[TRILHA_SHA256_SIZE], id[16] = {0};
  unsigned char *nonce = (unsigned char *)t->bytes.data + header_size(t);
  trilha_buffer *associated = &t->scratch.associated;
  (void)trilha_uuid_parse(event_id, id);
  trilha_buffer_append(associated, id, sizeof id);
  trilha_buffer_append(associated, t->bytes.data, header_size(t));
  trilha_status status = trilha_buffer_check(associated, err);
  if (status == TRILHA_OK) status = combine_keys(sealer, t, secret, err);
  if (status == TRILHA_OK) {
    const trilha_aead_message message = {.key = secret,
                                         .nonce = nonce,
                                         .associated = trilha_buffer_text(associated),
                                         .data = nonce + TRILHA_AEAD_NONCE_SIZE,
                                         .size = t->bytes.size - header_size(t) - OVERHEAD};
    status =
        encrypt ? trilha_aead_encrypt(&t->scratch.aead, &message) : trilha_aead_decrypt(&t->scratch.aead, &message);
    if (status == TRILHA_CORRUPT && t->replaced)
      status = trilha_error_set(err, TRILHA_NOT_FOUND, "SUBJECT_KEY_ABANDONED",
                                "a key of this event was lost with its keyring, and the error text with it");
    else if (status != TRILHA_OK)
      status = status == TRILHA_CORRUPT ? trilha_sealed_invalid(err) : trilha_error_no_memory(err);
  }
  explicit_bzero(secret, sizeof secret);
  return status;
}

/* --- sealing ----------------------------------------------------------------------------------------------- */

static trilha_status collect_keys(void *user, const trilha_event_row *row, trilha_error *err) {
  sealed_text *t = user;
  trilha_envelope_cursor cursor;
  trilha_section section;
  if (row->sealed.data == NULL) return TRILHA_OK;
  trilha_status status = trilha_sealed_read_begin(&t->scratch, row->sealed, &cursor, err);
  trilha_buffer_clear(&t->bytes);
  trilha_buffer_append(&t->bytes, (const char[HEAD]){0}, HEAD);
  for (t->count = 0; status == TRILHA_OK && cursor.done < cursor.count; t->count++) {
    status = trilha_sealed_read(&cursor, &section, err);
    trilha_buffer_append(&t->bytes, &section.key, sizeof section.key);
    t->expires_at_s = section.expires_at_s; /* the same in each section */
  }
  return status == TRILHA_OK ? trilha_buffer_check(&t->bytes, err) : status;
}

bool trilha_failure_may_be_sealed(trilha_sealer *sealer, trilha_text event_id) {
  SEALED_TEXT_SCOPED t = {0};
  trilha_store *log = sealer->parts.log;
  unsigned char id[16];
  if (!trilha_uuid_parse(event_id, id)) return false;
  const trilha_status status =
      log->op->event_by_id(log, id, trilha_deadline_in_ms(TRILHA_SEAL_STORE_MS), collect_keys, &t, &(trilha_error){0});
  return status == TRILHA_OK ? t.count > 0 : status != TRILHA_NOT_FOUND;
}

static trilha_status add_body(sealed_text *t, trilha_text message, trilha_text stack, trilha_error *err) {
  const uint64_t expiry = htobe64((uint64_t)t->expires_at_s);
  const uint16_t count = htobe16((uint16_t)t->count);
  size_t size = TRILHA_SEALED_PAD_CONTAINER;
  while (size < message.size + stack.size + 2) size *= 2;
  if (!trilha_buffer_reserve(&t->bytes, size + OVERHEAD)) return trilha_buffer_check(&t->bytes, err);
  char *nonce = t->bytes.data + t->bytes.size, *data = nonce + TRILHA_AEAD_NONCE_SIZE;
  memcpy(t->bytes.data, &expiry, sizeof expiry);
  memcpy(t->bytes.data + sizeof expiry, &count, sizeof count);
  memset(data, 0, size);
  if (message.size != 0) memcpy(data, message.data, message.size);
  if (stack.size != 0) memcpy(data + message.size + 1, stack.data, stack.size);
  t->bytes.size += size + OVERHEAD;
  return trilha_seal_random(nonce, TRILHA_AEAD_NONCE_SIZE, err);
}

trilha_status trilha_failure_seal(trilha_sealer *sealer, trilha_text event_id, trilha_text message, trilha_text stack,
                                  trilha_buffer *out, trilha_error *err) {
  SEALED_TEXT_SCOPED t = {0};
  trilha_store *log = sealer->parts.log;
  unsigned char id[16];
  if (sealer->parts.keyring == NULL || !trilha_uuid_parse(event_id, id)) return TRILHA_OK;
  trilha_status status =
      log->op->event_by_id(log, id, trilha_deadline_in_ms(TRILHA_SEAL_STORE_MS), collect_keys, &t, err);
  if (status != TRILHA_OK || t.count == 0) return status == TRILHA_NOT_FOUND ? TRILHA_OK : status;
  /* A text from after the expiry holds no sealed value, unless the handler was still running then. */
  if (t.expires_at_s != 0 && trilha_clock_wall_us() / 1000000 - t.expires_at_s > HANDLER_S_MAX) t.expires_at_s = 0;
  status = add_body(&t, message, stack, err);
  if (status == TRILHA_OK) status = transform(sealer, &t, event_id, true, err);
  if (status != TRILHA_OK) return status;
  trilha_buffer_add_string(out, PREFIX);
  if (!trilha_buffer_reserve(out, t.bytes.size * 4 / 3 + 3)) return trilha_buffer_check(out, err);
  out->size += trilha_base64url((const unsigned char *)t.bytes.data, t.bytes.size, out->data + out->size);
  return TRILHA_OK;
}

/* --- opening ----------------------------------------------------------------------------------------------- */

static trilha_status decode(trilha_text stored, sealed_text *t, trilha_error *err) {
  uint64_t expiry = 0;
  uint16_t count = 0;
  if (stored.size < PREFIX_SIZE || memcmp(stored.data, PREFIX, PREFIX_SIZE) != 0) return trilha_sealed_invalid(err);
  if (!trilha_buffer_reserve(&t->bytes, stored.size)) return trilha_buffer_check(&t->bytes, err);
  if (!trilha_seal_decode((const unsigned char *)stored.data + PREFIX_SIZE, stored.size - PREFIX_SIZE,
                          (unsigned char *)t->bytes.data, &t->bytes.size) ||
      t->bytes.size < HEAD)
    return trilha_sealed_invalid(err);
  memcpy(&expiry, t->bytes.data, sizeof expiry);
  memcpy(&count, t->bytes.data + sizeof expiry, sizeof count);
  t->expires_at_s = (int64_t)be64toh(expiry);
  t->count = be16toh(count);
  return t->count == 0 || t->bytes.size < header_size(t) + OVERHEAD + 2 ? trilha_sealed_invalid(err) : TRILHA_OK;
}

trilha_status trilha_failure_open(trilha_sealer *sealer, trilha_text event_id, trilha_text stored,
                                  trilha_buffer *message, trilha_buffer *stack, trilha_error *err) {
  SEALED_TEXT_SCOPED t = {0};
  trilha_status status = decode(stored, &t, err);
  if (status == TRILHA_OK) status = transform(sealer, &t, event_id, false, err);
  if (status != TRILHA_OK) return status;
  if (has_expired(&t))
    return trilha_error_set(err, TRILHA_NOT_FOUND, "SEALED_EXPIRED",
                            "the sealed values of this event have expired, and the error text with them");
  const size_t size = t.bytes.size - header_size(&t) - OVERHEAD;
  const char *data = t.bytes.data + header_size(&t) + TRILHA_AEAD_NONCE_SIZE;
  const size_t message_size = strnlen(data, size - 1);
  trilha_buffer_append(message, data, message_size);
  trilha_buffer_append(stack, data + message_size + 1, strnlen(data + message_size + 1, size - message_size - 1));
  return trilha_buffer_check(message->failed != TRILHA_OK ? message : stack, err);
}

trilha_status trilha_failure_audit(trilha_sealer *sealer, int64_t id, trilha_text user, trilha_text reason,
                                   trilha_error *err) {
  char number[24];
  (void)snprintf(number, sizeof number, "%lld", (long long)id);
  const trilha_audit_pair pair = {"reason", reason};
  const trilha_audit_entry entry = {.entity = TRILHA_TEXT("DeadLetter"),
                                    .entity_id = trilha_text_of(number),
                                    .change_type = TRILHA_TEXT("Accessed"),
                                    .action = TRILHA_TEXT("trilha.dead-letter.revealed"),
                                    .user = user,
                                    .pairs = &pair,
                                    .pair_count = 1};
  return trilha_sealer_audit(sealer, &entry, err);
}
