/* input/id_list: see id_list.h. */
#include "input/id_list.h"

#include <string.h>

#include "base/error.h"

#define BYTE_ORDER_MARK "\xEF\xBB\xBF"
#define NO_BREAK_SPACE  "\xC2\xA0"

static bool take(trilha_text *text, const char *start) {
  const size_t size = strlen(start);
  if (text->size < size || memcmp(text->data, start, size) != 0) return false;
  *text = (trilha_text){text->data + size, text->size - size};
  return true;
}

static bool take_last(trilha_text *text, const char *end) {
  const size_t size = strlen(end);
  if (text->size < size || memcmp(text->data + text->size - size, end, size) != 0) return false;
  text->size -= size;
  return true;
}

static char take_byte(trilha_text *text) {
  text->size--;
  return *text->data++;
}

static trilha_text trim(trilha_text text) {
  while (take(&text, " ") || take(&text, "\t") || take(&text, NO_BREAK_SPACE)) continue;
  while (take_last(&text, " ") || take_last(&text, "\t") || take_last(&text, NO_BREAK_SPACE)) continue;
  return text;
}

static bool at_cell_end(trilha_text rest, const char *separators) {
  return rest.size == 0 || (rest.data[0] != '\0' && strchr(separators, rest.data[0]) != NULL);
}

/* False unless quotes enclose the whole cell. Exports write ="012" to keep a spreadsheet from dropping the zero. */
static bool take_quoted(trilha_text *row, const char *separators, trilha_buffer *cell) {
  trilha_text rest = *row;
  if (!take(&rest, "\"") && !take(&rest, "=\"")) return false;
  while (rest.size != 0) {
    const char c = take_byte(&rest);
    if (c != '"' || take(&rest, "\"")) {
      trilha_buffer_add_char(cell, c);
      continue;
    }
    if (!at_cell_end(rest, separators)) break;
    *row = rest;
    return true;
  }
  return false;
}

static trilha_text take_cell(trilha_text *row, const char *separators, trilha_buffer *cell) {
  *row = trim(*row);
  trilha_buffer_clear(cell);
  if (!take_quoted(row, separators, cell)) {
    trilha_buffer_clear(cell);
    while (!at_cell_end(*row, separators)) trilha_buffer_add_char(cell, take_byte(row));
  }
  if (row->size != 0) take_byte(row);
  const trilha_text text = trim(trilha_buffer_text(cell));
  if (text.size != 0) cell->data[(size_t)(text.data - cell->data) + text.size] = '\0';
  return text;
}

/* A byte order mark also ends a row: two files were joined there, and the first may lack its last line break. */
static trilha_text take_row(trilha_text *text, size_t *line) {
  trilha_text row = {text->data, 0};
  for (; text->size != 0 && !take(text, BYTE_ORDER_MARK); take_byte(text), row.size++) {
    if (!take(text, "\r\n") && !take(text, "\n") && !take(text, "\r")) continue;
    ++*line;
    break;
  }
  return trim(row);
}

trilha_status trilha_id_list_read(trilha_text text, const char *separators, trilha_id_row_visit visit, void *user,
                                  trilha_error *err) {
  trilha_buffer cells[TRILHA_ID_ROW_CELLS + 1] = {0}; /* the last is for those that are only counted */
  trilha_status status = TRILHA_OK;
  for (size_t line = 1; status == TRILHA_OK && text.size != 0;) {
    trilha_id_row row = {.line = line};
    trilha_text rest = row.text = take_row(&text, &line);
    if (rest.size <= strlen("sep=;") && take(&rest, "sep=")) continue;
    while (status == TRILHA_OK && rest.size != 0) {
      const size_t slot = row.count < TRILHA_ID_ROW_CELLS ? row.count : TRILHA_ID_ROW_CELLS;
      const trilha_text cell = take_cell(&rest, separators, &cells[slot]);
      status = trilha_buffer_check(&cells[slot], err);
      if (cell.size != 0 && row.count++ < TRILHA_ID_ROW_CELLS) row.cells[slot] = cell;
    }
    if (status == TRILHA_OK && row.count != 0) status = visit(user, &row, err);
  }
  for (size_t i = 0; i <= TRILHA_ID_ROW_CELLS; i++) trilha_buffer_done(&cells[i]);
  return status;
}
