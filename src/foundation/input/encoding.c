/* input: byte order marks, UTF-16 and UTF-32. */
#include "base/error.h"
#include "input/input.h"

static trilha_status malformed(const trilha_input_decoder *d, trilha_error *err) {
  return trilha_error_set(
      err, TRILHA_INVALID, "FILE_ENCODING",
      "the text starts as UTF-%u, but is damaged or continues in another encoding; save it as UTF-8", d->unit_size * 8);
}

/* False for a lone surrogate or a value beyond Unicode. */
static bool put_unit(trilha_input_decoder *d, uint32_t unit, trilha_buffer *out) {
  bool high = unit >= 0xD800 && unit <= 0xDBFF, low = unit >= 0xDC00 && unit <= 0xDFFF;
  if (unit > 0x10FFFF || low != (d->high_surrogate != 0)) return false;
  if (high) {
    d->high_surrogate = unit;
    return true;
  }
  if (low) unit = 0x10000 + ((d->high_surrogate - 0xD800) << 10) + (unit - 0xDC00);
  d->high_surrogate = 0;
  char encoded[4];
  trilha_buffer_append(out, encoded, trilha_utf8_put(encoded, unit));
  return true;
}

static bool convert(trilha_input_decoder *d, const unsigned char *bytes, size_t size, trilha_buffer *out) {
  if (d->unit_size == 1) {
    if (size > 0) trilha_buffer_append(out, bytes, size);
    return true;
  }
  for (size_t i = 0; i < size; i++) {
    d->pending[d->pending_size++] = bytes[i];
    if (d->pending_size < d->unit_size) continue;
    uint32_t unit = 0;
    for (unsigned k = 0; k < d->unit_size; k++) unit = unit << 8 | d->pending[d->big_endian ? k : d->unit_size - 1 - k];
    d->pending_size = 0;
    if (!put_unit(d, unit, out)) return false;
  }
  return true;
}

/* In a signature, 'a' stands for any ASCII character but NUL. The first match wins. */
static const struct {
  const char *bytes;
  size_t size, mark_size;
  unsigned unit_size;
  bool big_endian;
} signatures[] = {
    {"\xFF\xFE\0\0", 4, 4, 4, false}, {"\0\0\xFE\xFF", 4, 4, 4, true}, {"a\0\0\0", 4, 0, 4, false},
    {"\0\0\0a", 4, 0, 4, true},       {"\xFF\xFE", 2, 2, 2, false},    {"\xFE\xFF", 2, 2, 2, true},
    {"a\0a\0", 4, 0, 2, false},       {"\0a\0a", 4, 0, 2, true},       {"\xEF\xBB\xBF", 3, 3, 1, false},
};

static bool matches(const char *signature, const unsigned char *bytes, size_t size) {
  for (size_t i = 0; i < size; i++) {
    bool ascii = bytes[i] > 0 && bytes[i] < 0x80;
    if (signature[i] == 'a' ? !ascii : bytes[i] != (unsigned char)signature[i]) return false;
  }
  return true;
}

/* Sets the encoding as soon as the pending bytes decide it, so that a short first line from a pipe is not held back.
 * Returns the size of the byte order mark. */
static size_t detect(trilha_input_decoder *d, bool ended) {
  for (size_t i = 0; i < sizeof signatures / sizeof signatures[0]; i++) {
    bool whole = d->pending_size >= signatures[i].size;
    if (!matches(signatures[i].bytes, d->pending, whole ? signatures[i].size : d->pending_size)) continue;
    if (!whole && ended) continue;
    if (!whole) return 0;
    d->unit_size = signatures[i].unit_size;
    d->big_endian = signatures[i].big_endian;
    return signatures[i].mark_size;
  }
  d->unit_size = 1;
  return 0;
}

trilha_status trilha_input_decoder_feed(trilha_input_decoder *decoder, trilha_text bytes, trilha_buffer *out,
                                        trilha_error *err) {
  const unsigned char *data = (const unsigned char *)(bytes.size == 0 ? "" : bytes.data);
  bool ended = bytes.size == 0;
  size_t at = 0;
  if (decoder->unit_size == 0) {
    while (at < bytes.size && decoder->pending_size < sizeof decoder->pending)
      decoder->pending[decoder->pending_size++] = data[at++];
    size_t mark = detect(decoder, ended), size = decoder->pending_size;
    if (decoder->unit_size == 0) return TRILHA_OK;
    unsigned char first[sizeof decoder->pending];
    memcpy(first, decoder->pending, sizeof first);
    decoder->pending_size = 0;
    if (!convert(decoder, first + mark, size - mark, out)) return malformed(decoder, err);
  }
  if (!convert(decoder, data + at, bytes.size - at, out)) return malformed(decoder, err);
  if (ended && (decoder->pending_size != 0 || decoder->high_surrogate != 0)) return malformed(decoder, err);
  return trilha_buffer_check(out, err);
}

trilha_status trilha_input_decode(trilha_buffer *text, const char *name, trilha_error *err) {
  if (text->size == 0) return TRILHA_OK;
  trilha_input_decoder decoder = {0};
  trilha_buffer decoded = {0};
  /* Two bytes of UTF-16 become at most three. With that much reserved, and the caller's spare capacity, the buffer
   * never moves. */
  trilha_status status =
      trilha_buffer_reserve(&decoded, text->capacity + text->size / 2) ? TRILHA_OK : trilha_error_no_memory(err);
  if (status == TRILHA_OK) status = trilha_input_decoder_feed(&decoder, trilha_buffer_text(text), &decoded, err);
  if (status == TRILHA_OK) status = trilha_input_decoder_feed(&decoder, TRILHA_TEXT(""), &decoded, err);
  trilha_buffer unused = decoded;
  if (status == TRILHA_OK) {
    decoded.data[decoded.size] = '\0';
    decoded.max = text->max;
    unused = *text;
    *text = decoded;
  } else if (status == TRILHA_INVALID) {
    trilha_error_while(err, "reading %s", name);
  }
  if (unused.data != NULL) explicit_bzero(unused.data, unused.size);
  trilha_buffer_done(&unused);
  return status;
}

void trilha_input_convert_cr_lines(trilha_buffer *text) {
  if (text->size == 0 || memchr(text->data, '\n', text->size) != NULL) return;
  for (size_t i = 0; i < text->size; i++)
    if (text->data[i] == '\r') text->data[i] = '\n';
}
