/* base/cause: see cause.h. Stored ids are compared with new ones, so their calculation must never change. */
#include "base/cause.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/hash.h"

enum { ID_BYTES = 6, ID_DIGITS = 2 * ID_BYTES };

typedef struct owned_cause {
  trilha_cause cause;
  char id[ID_DIGITS + 1];
  char texts[2 * (TRILHA_CAUSE_TEXT_MAX + 1)];
} owned_cause;

/* Neither database stores U+0000 or invalid UTF-8, and a refused text would fail the whole settlement. */
static trilha_text copy_printable(char *out, trilha_text text) {
  if (text.size == 0) return (trilha_text){0};
  if (text.size > TRILHA_CAUSE_TEXT_MAX) text.size = trilha_utf8_boundary(text.data, TRILHA_CAUSE_TEXT_MAX);
  const bool is_utf8 = trilha_utf8_valid(text.data, text.size);
  for (size_t i = 0; i < text.size; i++) {
    const unsigned char byte = (unsigned char)text.data[i];
    out[i] = (char)(byte < ' ' || byte == 0x7f || (byte > 0x7f && !is_utf8) ? '?' : byte);
  }
  return (trilha_text){out, text.size};
}

trilha_cause *trilha_cause_new(trilha_text error_class, trilha_text location) {
  owned_cause *own = error_class.size == 0 ? NULL : calloc(1, sizeof *own);
  if (own == NULL) return NULL;
  error_class = copy_printable(own->texts, error_class);
  location = copy_printable(own->texts + error_class.size + 1, location);
  unsigned char digest[TRILHA_SHA256_SIZE];
  trilha_sha256((trilha_text){own->texts, error_class.size + 1 + location.size}, digest);
  trilha_hex(digest, ID_BYTES, own->id);
  own->cause = (trilha_cause){{own->id, ID_DIGITS}, error_class, location};
  return &own->cause;
}

trilha_cause *trilha_cause_copy(const trilha_cause *cause) {
  return cause == NULL ? NULL : trilha_cause_new(cause->error_class, cause->location);
}

trilha_text trilha_cause_column(const trilha_cause *cause, int column) {
  if (cause == NULL) return (trilha_text){0};
  const trilha_text columns[TRILHA_CAUSE_COLUMNS] = {cause->id, cause->error_class, cause->location};
  return columns[column];
}

trilha_status trilha_cause_check_id(trilha_text id, trilha_error *err) {
  if (id.data == NULL || trilha_text_is(id, TRILHA_CAUSE_NONE)) return TRILHA_OK;
  bool is_id = id.size == ID_DIGITS;
  for (size_t i = 0; is_id && i < id.size; i++)
    is_id = id.data[i] != '\0' && strchr("0123456789abcdef", id.data[i]) != NULL;
  if (is_id) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID",
                          "cause must be the 12 hexadecimal digits that the list of causes shows, or none");
}

void trilha_cause_describe(trilha_buffer *out, const trilha_cause *cause) {
  if (cause == NULL || cause->error_class.size == 0) return;
  trilha_buffer_add_text(out, cause->error_class);
  if (cause->location.size == 0) return;
  trilha_buffer_add_string(out, " in ");
  trilha_buffer_add_text(out, cause->location);
}
