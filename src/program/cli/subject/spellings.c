/* cli/subject/spellings: see spellings.h. */
#include "cli/subject/spellings.h"

#include <string.h>

#define DIGITS "0123456789"

enum { NUMBER_MAX = 32, PADDED_MAX = 15 /* a spreadsheet keeps no more digits */ };

static void spell_number(trilha_text text, trilha_cli_spelling_visit visit, void *user) {
  char padded[PADDED_MAX + NUMBER_MAX], *digits = padded + PADDED_MAX;
  size_t count = 0;
  if (text.size > NUMBER_MAX) return;
  memset(padded, '0', sizeof padded);
  for (size_t i = 0; i < text.size; i++) {
    if (strchr(DIGITS ".,-/", text.data[i]) == NULL) return;
    if (strchr(DIGITS, text.data[i]) != NULL) digits[count++] = text.data[i];
  }
  for (size_t zeros = 0; count != 0 && (zeros == 0 || count + zeros <= PADDED_MAX); zeros++)
    visit(user, (trilha_text){digits - zeros, count + zeros});
}

static void spell_cell(trilha_text cell, trilha_cli_spelling_visit visit, void *user) {
  size_t end = cell.size;
  if (cell.size == 0) return;
  visit(user, cell);
  spell_number(cell, visit, user);
  while (end > 1 && cell.data[end - 1] == '0') end--;
  if (cell.data[end - 1] == '.' || cell.data[end - 1] == ',')
    spell_number((trilha_text){cell.data, end - 1}, visit, user);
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
