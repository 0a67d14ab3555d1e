/* seal/envelope: the format of the column `sealed`. Stored events depend on it: add a version, never edit.
 *
 * The text is "s1." or "s2.", and base64url of the bytes below. Numbers are big-endian.
 *
 *   envelope: flags (1; bit 0: lossless; bit 1, from version 2: timed), section count (2), if timed when the message
 *             was enqueued, in Unix milliseconds (8), sections
 *   section:  subject id (16), key id (8), expiry in Unix seconds (8), size of the pointers (4), size of the
 *             ciphertext (4), pointers, nonce (12), ciphertext, tag (16)
 *
 * A section is one AES-256-GCM message. Its associated data is the event's id, type and tenant, the envelope's first
 * three bytes, the section's index, that time if any, and the section up to its nonce. Zeros may follow its last value
 * as padding.
 *
 * Version 1, which is only read, encrypts with the subject's key itself. Version 2 uses the key derived for this use.
 */
#include "seal/seal_internal.h"

enum {
  PREFIX_SIZE = 3,
  LOSSLESS = 1,
  TIMED = 2,
  TIME_SIZE = 8,
  ENVELOPE_HEAD = 3,
  EXPIRY_AT = sizeof(trilha_key_name),
  POINTERS_SIZE_AT = EXPIRY_AT + 8,
  DATA_SIZE_AT = POINTERS_SIZE_AT + 4,
  SECTION_HEAD = DATA_SIZE_AT + 4,
  OVERHEAD = TRILHA_AEAD_NONCE_SIZE + TRILHA_AEAD_TAG_SIZE,
};

trilha_status trilha_sealed_invalid(trilha_error *err) {
  return trilha_error_set(err, TRILHA_CORRUPT, "SEALED_INVALID",
                          "the sealed values were altered, or belong to another event or field");
}

static void put_number(unsigned char *out, uint64_t number, size_t size) {
  for (size_t i = 0; i < size; i++) out[i] = (unsigned char)(number >> (8 * (size - 1 - i)));
}

static uint64_t get_number(const unsigned char *at, size_t size) {
  uint64_t number = 0;
  for (size_t i = 0; i < size; i++) number = number << 8 | at[i];
  return number;
}

/* Encrypts or decrypts the cursor's current section, which lies in the scratch. */
static trilha_status transform(const trilha_envelope_cursor *cursor, const trilha_binding *binding,
                               const trilha_section *section, const trilha_subject_key *key, bool encrypt,
                               trilha_error *err) {
  trilha_seal_scratch *scratch = cursor->scratch;
  trilha_buffer *associated = &scratch->associated;
  unsigned char position[ENVELOPE_HEAD + 2];
  const trilha_text parts[] = {binding->event_id, binding->tipo, binding->tenant_id};
  trilha_buffer_clear(associated);
  for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
    trilha_buffer_add_text(associated, parts[i]);
    trilha_buffer_add_char(associated, '\0');
  }
  memcpy(position, scratch->bytes.data, ENVELOPE_HEAD);
  put_number(position + ENVELOPE_HEAD, cursor->done, 2);
  trilha_buffer_append(associated, position, sizeof position);
  if ((position[0] & TIMED) != 0) trilha_buffer_append(associated, scratch->bytes.data + ENVELOPE_HEAD, TIME_SIZE);
  trilha_buffer_add_text(associated, section->header);
  if (associated->failed != TRILHA_OK) return trilha_buffer_check(associated, err);
  const trilha_aead_message message = {.key = cursor->derived ? key->cipher : key->secret,
                                       .nonce = section->data - TRILHA_AEAD_NONCE_SIZE,
                                       .associated = trilha_buffer_text(associated),
                                       .data = section->data,
                                       .size = section->size};
  trilha_status status =
      encrypt ? trilha_aead_encrypt(&scratch->aead, &message) : trilha_aead_decrypt(&scratch->aead, &message);
  if (status == TRILHA_OK) return status;
  return status == TRILHA_CORRUPT ? trilha_sealed_invalid(err) : trilha_error_no_memory(err);
}

/* --- writing ----------------------------------------------------------------------------------------------- */

size_t trilha_sealed_padded(size_t size) {
  size_t step = TRILHA_SEALED_PAD;
  while (step * 16 < size) step *= 2;
  return (size + step - 1) / step * step;
}

trilha_envelope_cursor trilha_sealed_write_begin(trilha_seal_scratch *scratch, bool lossless, size_t count) {
  unsigned char head[ENVELOPE_HEAD] = {lossless ? LOSSLESS : 0};
  put_number(head + 1, count, 2);
  trilha_buffer_clear(&scratch->bytes);
  trilha_buffer_append(&scratch->bytes, head, sizeof head);
  return (trilha_envelope_cursor){.scratch = scratch, .derived = true, .lossless = lossless, .count = count};
}

void trilha_sealed_write_enqueued(const trilha_envelope_cursor *cursor, int64_t enqueued_us) {
  trilha_buffer *bytes = &cursor->scratch->bytes;
  unsigned char time[TIME_SIZE];
  if (enqueued_us < 1000 || bytes->failed != TRILHA_OK) return;
  bytes->data[0] |= TIMED;
  put_number(time, (uint64_t)(enqueued_us / 1000), sizeof time);
  trilha_buffer_append(bytes, time, sizeof time);
}

trilha_status trilha_sealed_write(trilha_envelope_cursor *cursor, const trilha_binding *binding,
                                  const trilha_section *section, const trilha_subject_key *key, trilha_error *err) {
  trilha_buffer *bytes = &cursor->scratch->bytes;
  const size_t header_size = SECTION_HEAD + section->pointers.size, data_size = section->size + section->padding;
  const size_t size = header_size + data_size + OVERHEAD;
  if (bytes->failed != TRILHA_OK || !trilha_buffer_reserve(bytes, size)) return trilha_buffer_check(bytes, err);
  unsigned char *at = (unsigned char *)bytes->data + bytes->size;
  const trilha_section placed = {
      .header = {(const char *)at, header_size}, .data = at + header_size + TRILHA_AEAD_NONCE_SIZE, .size = data_size};
  memcpy(at, &section->key, sizeof section->key);
  put_number(at + EXPIRY_AT, (uint64_t)section->expires_at_s, 8);
  put_number(at + POINTERS_SIZE_AT, section->pointers.size, 4);
  put_number(at + DATA_SIZE_AT, data_size, 4);
  if (section->size != 0) {
    memcpy(at + SECTION_HEAD, section->pointers.data, section->pointers.size);
    memcpy(placed.data, section->data, section->size);
  }
  memset(placed.data + section->size, 0, section->padding);
  bytes->size += size;
  cursor->done++;
  trilha_status status = trilha_seal_random(at + header_size, TRILHA_AEAD_NONCE_SIZE, err);
  return status == TRILHA_OK ? transform(cursor, binding, &placed, key, true, err) : status;
}

trilha_status trilha_sealed_write_end(const trilha_envelope_cursor *cursor, trilha_arena *arena,
                                      trilha_text *ret_sealed, trilha_error *err) {
  const trilha_buffer *bytes = &cursor->scratch->bytes;
  if (bytes->failed != TRILHA_OK) return trilha_buffer_check(bytes, err);
  char *text = trilha_arena_alloc(arena, PREFIX_SIZE + (bytes->size * 4 + 2) / 3 + 1);
  if (text == NULL) return trilha_error_no_memory(err);
  memcpy(text, "s2.", PREFIX_SIZE + 1);
  const size_t size = trilha_base64url((const unsigned char *)bytes->data, bytes->size, text + PREFIX_SIZE);
  *ret_sealed = (trilha_text){text, PREFIX_SIZE + size};
  return TRILHA_OK;
}

/* --- reading ----------------------------------------------------------------------------------------------- */

/* trilha_base64_decode() branches on each character, which on ciphertext costs more than the decryption. */
bool trilha_seal_decode(const unsigned char *in, size_t size, unsigned char *out, size_t *ret_size) {
  /* For '-' to 'z': the digit's value plus one, or 0. */
  static const unsigned char values[256] = {
      ['-'] = 63, 0,  0,  53, 54, 55, 56, 57, 58, 59, 60, 61, 62, 0,  0,  0,  0,  0,  0,  0,  1,  2,  3,  4,  5,  6,
      7,          8,  9,  10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 0,  0,  0,  0,  64, 0,
      27,         28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 52};
  const size_t whole = size / 4 * 4;
  size_t tail = 0;
  unsigned seen = 0;
  for (size_t i = 0; i < whole; i += 4, out += 3) {
    const unsigned a = values[in[i]] - 1U, b = values[in[i + 1]] - 1U;
    const unsigned c = values[in[i + 2]] - 1U, d = values[in[i + 3]] - 1U;
    seen |= a | b | c | d;
    out[0] = (unsigned char)(a << 2 | b >> 4);
    out[1] = (unsigned char)(b << 4 | c >> 2);
    out[2] = (unsigned char)(c << 6 | d);
  }
  if (seen > 63 || !trilha_base64_decode((trilha_text){(const char *)in + whole, size - whole}, out, &tail))
    return false;
  *ret_size = whole / 4 * 3 + tail;
  return true;
}

trilha_status trilha_sealed_read_begin(trilha_seal_scratch *scratch, trilha_text sealed,
                                       trilha_envelope_cursor *ret_cursor, trilha_error *err) {
  trilha_buffer *bytes = &scratch->bytes;
  *ret_cursor = (trilha_envelope_cursor){.scratch = scratch, .offset = ENVELOPE_HEAD};
  if (sealed.size < PREFIX_SIZE) return trilha_sealed_invalid(err);
  ret_cursor->derived = memcmp(sealed.data, "s2.", PREFIX_SIZE) == 0;
  if (!ret_cursor->derived && memcmp(sealed.data, "s1.", PREFIX_SIZE) != 0) return trilha_sealed_invalid(err);
  trilha_buffer_clear(bytes);
  if (!trilha_buffer_reserve(bytes, sealed.size)) return trilha_buffer_check(bytes, err);
  unsigned char *at = (unsigned char *)bytes->data;
  if (!trilha_seal_decode((const unsigned char *)sealed.data + PREFIX_SIZE, sealed.size - PREFIX_SIZE, at,
                          &bytes->size) ||
      bytes->size < ENVELOPE_HEAD || at[0] > (ret_cursor->derived ? LOSSLESS | TIMED : LOSSLESS))
    return trilha_sealed_invalid(err);
  if ((at[0] & TIMED) != 0) {
    ret_cursor->offset += TIME_SIZE;
    if (bytes->size < ret_cursor->offset) return trilha_sealed_invalid(err);
    ret_cursor->enqueued_ms = (int64_t)get_number(at + ENVELOPE_HEAD, TIME_SIZE);
  }
  ret_cursor->lossless = (at[0] & LOSSLESS) != 0;
  ret_cursor->count = (size_t)get_number(at + 1, 2);
  return ret_cursor->count == 0 && bytes->size != ENVELOPE_HEAD ? trilha_sealed_invalid(err) : TRILHA_OK;
}

trilha_status trilha_sealed_read(trilha_envelope_cursor *cursor, trilha_section *ret_section, trilha_error *err) {
  const trilha_buffer *bytes = &cursor->scratch->bytes;
  unsigned char *at = (unsigned char *)bytes->data + cursor->offset;
  const size_t left = bytes->size - cursor->offset;
  *ret_section = (trilha_section){0};
  if (left < SECTION_HEAD) return trilha_sealed_invalid(err);
  const uint64_t pointers = get_number(at + POINTERS_SIZE_AT, 4), data = get_number(at + DATA_SIZE_AT, 4);
  const uint64_t size = SECTION_HEAD + pointers + data + OVERHEAD;
  const bool last = ++cursor->done == cursor->count;
  if (size > left || (last && size != left) || (pointers != 0 && at[SECTION_HEAD + pointers - 1] != '\0'))
    return trilha_sealed_invalid(err);
  *ret_section = (trilha_section){.expires_at_s = (int64_t)get_number(at + EXPIRY_AT, 8),
                                  .pointers = {(const char *)at + SECTION_HEAD, (size_t)pointers},
                                  .header = {(const char *)at, SECTION_HEAD + (size_t)pointers},
                                  .data = at + SECTION_HEAD + pointers + TRILHA_AEAD_NONCE_SIZE,
                                  .size = (size_t)data};
  memcpy(&ret_section->key, at, sizeof ret_section->key);
  cursor->offset += (size_t)size;
  return TRILHA_OK;
}

trilha_status trilha_sealed_decrypt(const trilha_envelope_cursor *cursor, const trilha_binding *binding,
                                    const trilha_section *section, const trilha_subject_key *key, trilha_error *err) {
  return transform(cursor, binding, section, key, false, err);
}
