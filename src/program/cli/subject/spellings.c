/* cli/subject/spellings: see spellings.h. */
#include "cli/subject/spellings.h"

#include <string.h>

#define DIGITS "0123456789"

enum { NUMBER_MAX = 32, PADDED_MAX = 15 /* a spreadsheet keeps no more digits */ };

bool trilha_cli_is_scientific(const char *text) {
  if (strspn(text, DIGITS) != 1) return false;
  const bool has_point = text[1] == '.' || text[1] == ',';
  const char *rest = has_point ? text + 2 + strspn(text + 2, DIGITS) : text + 1;
  if ((rest[0] != 'e' && rest[0] != 'E') || (!has_point && rest[1] != '+')) return false;
  rest += rest[1] == '+' ? 2 : 1;
  return *rest != '\0' && rest[strspn(rest, DIGITS)] == '\0';
}

bool trilha_cli_is_negative_or_fraction(const char *text) {
  const char *point = strrchr(text, '.');
  const bool negative = *text == '-';
  if (text[negative + strspn(text + negative, DIGITS ".")] != '\0') return false;
  return negative || (point != NULL && point == strchr(text, '.') && (strlen(point) == 2 || strlen(point) == 3));
}

static void spell_number(trilha_text text, size_t padded_max, trilha_cli_spelling_visit visit, void *user) {
  char padded[PADDED_MAX + NUMBER_MAX], *digits = padded + PADDED_MAX;
  size_t count = 0;
  if (text.size > NUMBER_MAX) return;
  memset(padded, '0', sizeof padded);
  for (size_t i = 0; i < text.size; i++) {
    if (strchr(DIGITS ".,-/", text.data[i]) == NULL) return;
    if (strchr(DIGITS, text.data[i]) != NULL) digits[count++] = text.data[i];
  }
  for (size_t zeros = 0; count != 0 && (zeros == 0 || count + zeros <= padded_max); zeros++)
    visit(user, (trilha_text){digits - zeros, count + zeros});
}

void trilha_cli_spell_digits(trilha_text text, trilha_cli_spelling_visit visit, void *user) {
  spell_number(text, 0, visit, user);
}

static void spell_cell(trilha_text cell, trilha_cli_spelling_visit visit, void *user) {
  size_t end = cell.size;
  if (cell.size == 0) return;
  visit(user, cell);
  spell_number(cell, PADDED_MAX, visit, user);
  while (end > 1 && cell.data[end - 1] == '0') end--;
  if (cell.data[end - 1] == '.' || cell.data[end - 1] == ',')
    spell_number((trilha_text){cell.data, end - 1}, PADDED_MAX, visit, user);
}

void trilha_cli_spell_originals(const char *row, trilha_cli_spelling_visit visit, void *user) {
  static const char separators[] = ",;\t \"'";
  if (strpbrk(row, separators) != NULL) spell_cell(trilha_text_of(row), visit, user);
  while (*row != '\0') {
    const size_t size = strcspn(row, separators);
    spell_cell((trilha_text){row, size}, visit, user);
    row += size + strspn(row + size, separators);
  }
}
