/* redaction/damaged_id: see damaged_id.h. */
#include "redaction/damaged_id.h"

#include <string.h>

#define DIGITS "0123456789"

enum { NUMBER_SIZE = 64 };

bool trilha_id_is_scientific(const char *text) {
  if (strspn(text, DIGITS) != 1) return false;
  const bool has_point = text[1] == '.' || text[1] == ',';
  const char *rest = has_point ? text + 2 + strspn(text + 2, DIGITS) : text + 1;
  if ((rest[0] != 'e' && rest[0] != 'E') || (!has_point && rest[1] != '+')) return false;
  rest += rest[1] == '+' ? 2 : 1;
  return *rest != '\0' && rest[strspn(rest, DIGITS)] == '\0';
}

static bool is_negative_or_fraction(const char *text) {
  const char mark = strchr(text, ',') != NULL ? ',' : '.'; /* with a decimal comma, points group the thousands */
  const char *point = strrchr(text, mark);
  const bool negative = *text == '-';
  if (text[negative + strspn(text + negative, DIGITS ".,")] != '\0') return false;
  return negative || (point != NULL && point == strchr(text, mark) && (strlen(point) == 2 || strlen(point) == 3));
}

static trilha_text trimmed(trilha_text text) {
  while (text.size > 0 && (unsigned char)text.data[0] <= ' ') text = (trilha_text){text.data + 1, text.size - 1};
  while (text.size > 0 && (unsigned char)text.data[text.size - 1] <= ' ') text.size--;
  return text;
}

bool trilha_id_looks_damaged(trilha_text id) {
  char text[NUMBER_SIZE] = {0};
  id = trimmed(id);
  if (id.size == 0 || id.size >= sizeof text) return false;
  memcpy(text, id.data, id.size);
  return trilha_id_is_scientific(text) || is_negative_or_fraction(text);
}

bool trilha_id_is_spelled_in(trilha_text id, trilha_text json) {
  const bool is_integer = id.data[0] == '-' && trilha_text_find(id, '.') == NULL;
  for (size_t at = 1; at + id.size < json.size; at++) {
    const char before = json.data[at - 1], after = json.data[at + id.size];
    const bool is_value = (before == '"' && after == '"') ||
                          (is_integer && strchr(":,[ \t\n", before) != NULL && strchr(",]} \t\r\n", after) != NULL);
    if (is_value && memcmp(json.data + at, id.data, id.size) == 0) return true;
  }
  return false;
}
