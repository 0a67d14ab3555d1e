/* base/short_id: see short_id.h. */
#include "base/short_id.h"

#include <ctype.h>
#include <stdio.h>

enum { WHOLE = TRILHA_UUID_TEXT_SIZE - 1, PART = TRILHA_ID_PART_DIGITS };

trilha_text trilha_short_id(trilha_text id, char out[TRILHA_SHORT_ID_SIZE]) {
  unsigned char bytes[16];
  if (!trilha_uuid_parse(id, bytes)) return id;
  snprintf(out, TRILHA_SHORT_ID_SIZE, "%.8s-%.8s", id.data, id.data + WHOLE - PART);
  return trilha_text_of(out);
}

static bool complete(trilha_text prefix, const char *filler, char out[TRILHA_UUID_TEXT_SIZE]) {
  unsigned char bytes[16];
  if (prefix.size > WHOLE) return false;
  memcpy(out, filler, TRILHA_UUID_TEXT_SIZE);
  if (prefix.size > 0) memcpy(out, prefix.data, prefix.size);
  if (!trilha_uuid_parse((trilha_text){out, WHOLE}, bytes)) return false;
  trilha_uuid_format(bytes, out);
  return true;
}

bool trilha_id_pattern_of_prefix(trilha_text prefix, trilha_id_pattern *ret_pattern) {
  ret_pattern->tail[0] = '\0';
  return complete(prefix, "00000000-0000-0000-0000-000000000000", ret_pattern->low) &&
         complete(prefix, "ffffffff-ffff-ffff-ffff-ffffffffffff", ret_pattern->high);
}

static bool remove_suffix(trilha_text *text, const char *suffix) {
  const size_t size = strlen(suffix);
  if (text->size < size || memcmp(text->data + text->size - size, suffix, size) != 0) return false;
  text->size -= size;
  return true;
}

static bool remove_ellipsis(trilha_text *text) {
  return remove_suffix(text, "…") || remove_suffix(text, "...") || remove_suffix(text, "..");
}

/* A text that ends with an id's last eight digits. */
static bool read_with_tail(trilha_text text, trilha_id_pattern *ret_pattern) {
  if (text.size < PART) return false;
  trilha_text head = {text.data, text.size - PART};
  if (head.size == PART + 1 && head.data[PART] == '-')
    head.size = PART;
  else if (head.size > 0 && !remove_ellipsis(&head))
    return false;
  if (head.size > WHOLE - PART || !trilha_id_pattern_of_prefix(head, ret_pattern)) return false;
  for (size_t i = 0; i < PART; i++) {
    const unsigned char digit = (unsigned char)text.data[text.size - PART + i];
    if (!isxdigit(digit)) return false;
    ret_pattern->tail[i] = (char)tolower(digit);
  }
  ret_pattern->tail[PART] = '\0';
  return true;
}

size_t trilha_id_patterns(trilha_text text, trilha_id_pattern ret_patterns[2]) {
  size_t count = 0;
  trilha_text prefix = text;
  remove_ellipsis(&prefix); /* of a cell that was cut to fit a terminal */
  if (prefix.size >= TRILHA_ID_PREFIX_MIN && prefix.size < WHOLE && trilha_id_pattern_of_prefix(prefix, ret_patterns))
    count++;
  return read_with_tail(text, &ret_patterns[count]) ? count + 1 : count;
}

bool trilha_id_is_padded_number(trilha_text text) {
  for (size_t i = 0; i < text.size; i++)
    if (text.data[i] < '0' || text.data[i] > '9') return false;
  return text.size > 1 && text.data[0] == '0';
}
