/* input: the check for UTF-8, and its byte order mark. */
#include "base/error.h"
#include "input/input.h"

#define BYTE_ORDER_MARK "\xEF\xBB\xBF"

/* A zero byte is refused too: no text file has one, and it is all that tells UTF-16 without a mark from UTF-8. Adds the
 * line feeds before the fault, or all of them, to `*lines`. */
static trilha_status check(trilha_text text, uint64_t *lines, trilha_error *err) {
  while (text.size > 0) {
    const char *end = trilha_text_find(text, '\n');
    const trilha_text line = {text.data, end == NULL ? text.size : (size_t)(end + 1 - text.data)};
    if (!trilha_utf8_valid(line.data, line.size) || trilha_text_find(line, '\0') != NULL)
      return trilha_error_set(err, TRILHA_INVALID, "FILE_ENCODING",
                              "line %llu is not UTF-8 text; save the file as UTF-8", (unsigned long long)*lines + 1);
    *lines += end != NULL;
    text = (trilha_text){text.data + line.size, text.size - line.size};
  }
  return TRILHA_OK;
}

static void shorten(trilha_buffer *text, size_t size) {
  if (size < text->size) explicit_bzero(text->data + size, text->size - size);
  text->size = size;
}

static void remove_mark(trilha_buffer *text, size_t at) {
  const size_t mark = sizeof BYTE_ORDER_MARK - 1;
  if (text->size - at < mark || memcmp(text->data + at, BYTE_ORDER_MARK, mark) != 0) return;
  memmove(text->data + at, text->data + at + mark, text->size - at - mark);
  shorten(text, text->size - mark);
}

/* How many bytes at the end begin a character that the next read must complete. */
static size_t incomplete_size(const char *data, size_t size) {
  for (size_t back = 1; back <= 3 && back <= size; back++) {
    const unsigned char byte = (unsigned char)data[size - back];
    if ((byte & 0xC0) != 0x80) return byte >= (back == 1 ? 0xC0 : back == 2 ? 0xE0 : 0xF0) ? back : 0;
  }
  return 0;
}

trilha_status trilha_input_decoder_feed(trilha_input_decoder *decoder, trilha_text bytes, trilha_buffer *out,
                                        trilha_error *err) {
  const size_t from = out->size;
  trilha_buffer_append(out, decoder->pending, decoder->pending_size);
  trilha_buffer_add_text(out, bytes);
  trilha_status status = trilha_buffer_check(out, err);
  if (status != TRILHA_OK || out->size == from) return status;
  decoder->pending_size = bytes.size == 0 ? 0 : incomplete_size(out->data + from, out->size - from);
  memcpy(decoder->pending, out->data + out->size - decoder->pending_size, decoder->pending_size);
  shorten(out, out->size - decoder->pending_size);
  if (!decoder->started && out->size > from) {
    decoder->started = true;
    remove_mark(out, from);
  }
  status = check((trilha_text){out->data + from, out->size - from}, &decoder->lines, err);
  if (status != TRILHA_OK) shorten(out, from);
  return status;
}

trilha_status trilha_input_decode(trilha_buffer *text, const char *name, trilha_error *err) {
  if (text->size == 0) return TRILHA_OK;
  uint64_t lines = 0;
  text->data[text->size] = '\0';
  remove_mark(text, 0);
  const trilha_status status = check(trilha_buffer_text(text), &lines, err);
  if (status != TRILHA_OK) trilha_error_while(err, "reading %s", name);
  return status;
}

void trilha_input_convert_cr_lines(trilha_buffer *text) {
  if (text->size == 0 || memchr(text->data, '\n', text->size) != NULL) return;
  for (size_t i = 0; i < text->size; i++)
    if (text->data[i] == '\r') text->data[i] = '\n';
}
