/* input: NDJSON, pretty-printed objects and arrays as one sequence of records. */
#include "input/records.h"

#include "base/error.h"

#define BYTE_ORDER_MARK "\xEF\xBB\xBF"

void trilha_records_init(trilha_records *records, size_t record_max, bool only_objects) {
  *records = (trilha_records){.record_max = record_max, .only_objects = only_objects, .scan_line = 1};
}

void trilha_records_done(trilha_records *records) {
  trilha_buffer_done(&records->text);
}

/* Puts a line feed between two values that only a carriage return separates. Elsewhere a carriage return is white
 * space; but no JSON text has an opening bracket straight after a closing one. Examines the text after `from`. */
static trilha_status split_at_carriage_returns(trilha_records *r, size_t from, trilha_error *err) {
  trilha_buffer *text = &r->text;
  for (size_t i = from; i < text->size; i++) {
    char c = text->data[i];
    if (c == '\r') r->after_cr = r->after_close;
    if (c == '\r' || c == ' ' || c == '\t') continue;
    if (r->after_cr && (c == '{' || c == '[')) {
      if (i == from) { /* the carriage return may have been consumed already */
        trilha_buffer_add_char(text, '\n');
        trilha_status status = trilha_buffer_check(text, err);
        if (status != TRILHA_OK) return status;
        memmove(text->data + i + 1, text->data + i, text->size - i - 1);
        i++;
      }
      text->data[i - 1] = '\n';
    }
    r->after_close = c == '}' || c == ']';
    r->after_cr = false;
  }
  return TRILHA_OK;
}

trilha_status trilha_records_feed(trilha_records *records, trilha_text bytes, trilha_error *err) {
  trilha_buffer *text = &records->text;
  if (records->start > 0) {
    text->size -= records->start;
    memmove(text->data, text->data + records->start, text->size);
    records->scanned -= records->start;
    records->start = 0;
  }
  size_t old_size = text->size;
  trilha_status status = trilha_input_decoder_feed(&records->decoder, bytes, text, err);
  if (status == TRILHA_OK) status = split_at_carriage_returns(records, old_size, err);
  records->ended = status == TRILHA_OK && bytes.size == 0;
  return status;
}

static bool is_blank(char c) {
  return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static trilha_text without_trailing_blanks(trilha_text text) {
  while (text.size > 0 && is_blank(text.data[text.size - 1])) text.size--;
  return text;
}

static trilha_text without_leading_blanks(trilha_text text) {
  while (text.size > 0 && is_blank(text.data[0])) text = (trilha_text){text.data + 1, text.size - 1};
  return text;
}

/* A line feed ends a string, so that one missing quote spoils one record only. */
static void advance(trilha_records_nesting *n, char c) {
  if (n->in_string) {
    n->in_string = c != '\n' && (n->escaped || c != '"');
    n->escaped = n->in_string && !n->escaped && c == '\\';
  } else if (c == '"') {
    n->in_string = true;
  } else if (c == '{' || c == '[') {
    n->depth++;
    n->objects = n->objects << 1 | (c == '{');
  } else if ((c == '}' || c == ']') && n->depth > 0) {
    n->depth--;
    n->objects >>= 1;
  }
  if (!is_blank(c)) n->previous = c;
  n->at_line_start = c == '\n';
}

/* --- the layout -------------------------------------------------------------------------------------------------- */

/* When in doubt it is NDJSON, in which a malformed first line costs no other line. */
static trilha_records_layout layout_of(trilha_text first_line) {
  trilha_text line = without_trailing_blanks(without_leading_blanks(first_line));
  if (line.size == 0) return TRILHA_RECORDS_UNKNOWN;
  char first = line.data[0], last = line.data[line.size - 1];
  if (first == '[' && line.size == 1) return TRILHA_RECORDS_ARRAY;
  if (last != '{' && last != ',') return TRILHA_RECORDS_LINES;
  if (first == '[') {
    trilha_text items = without_leading_blanks((trilha_text){line.data + 1, line.size - 1});
    return items.data[0] == '{' ? TRILHA_RECORDS_ARRAY : TRILHA_RECORDS_LINES;
  }
  trilha_records_nesting nesting = {0};
  for (size_t i = 0; i < line.size; i++) advance(&nesting, line.data[i]);
  bool continues = first == '{' && !nesting.in_string && (nesting.objects & 1) != 0;
  return continues ? TRILHA_RECORDS_OBJECTS : TRILHA_RECORDS_LINES;
}

/* Moves `scanned` to the next line feed, or to the end of the text when there is none. */
static bool scan_to_line_end(trilha_records *r) {
  const char *end = trilha_text_find((trilha_text){r->text.data + r->scanned, r->text.size - r->scanned}, '\n');
  r->scanned = end == NULL ? r->text.size : (size_t)(end - r->text.data);
  return end != NULL;
}

/* Leaves the layout unknown when more bytes are needed. */
static void choose_layout(trilha_records *r) {
  while (r->start < r->text.size && is_blank(r->text.data[r->start])) r->scan_line += r->text.data[r->start++] == '\n';
  if (r->scanned < r->start) r->scanned = r->start;
  if (r->start == r->text.size) return;
  /* An array of objects is recognised before its line ends, because that line may be the whole file. After a stray "[{"
   * the lines of NDJSON are its items, which need no commas. */
  const trilha_text inside =
      without_leading_blanks((trilha_text){r->text.data + r->start + 1, r->text.size - r->start - 1});
  if (r->only_objects && r->text.data[r->start] == '[' && inside.size > 0 &&
      (inside.data[0] == '{' || inside.data[0] == ']')) {
    r->layout = TRILHA_RECORDS_ARRAY;
  } else {
    bool whole = scan_to_line_end(r) || r->ended;
    if (r->scanned - r->start > r->record_max)
      r->layout = TRILHA_RECORDS_LINES;
    else if (whole)
      r->layout = layout_of((trilha_text){r->text.data + r->start, r->scanned - r->start});
  }
  if (r->layout == TRILHA_RECORDS_ARRAY) {
    r->start++;
    r->array_line = r->scan_line;
    r->array_has_commas = false;
  }
  if (r->layout == TRILHA_RECORDS_ARRAY || r->layout == TRILHA_RECORDS_OBJECTS) r->scanned = r->start;
}

/* --- finding a record's end: each scan returns true with `scanned` behind a complete record --------------------- */

static bool scan_line(trilha_records *r) {
  if (r->start == r->text.size && !r->in_record) return false;
  r->in_record = true;
  r->line = r->scan_line;
  if (!scan_to_line_end(r)) return false;
  r->scanned++;
  r->scan_line++;
  return true;
}

/* Skips white space and commas. Returns false at the end of the text or of the array. */
static bool begin_value(trilha_records *r) {
  for (; r->scanned < r->text.size; r->scanned++) {
    char c = r->text.data[r->scanned];
    r->scan_line += c == '\n';
    r->array_has_commas |= c == ',' && r->scan_line > r->array_line;
    if (is_blank(c) || c == ',') continue;
    if (c == ']' && r->layout == TRILHA_RECORDS_ARRAY) {
      r->layout = TRILHA_RECORDS_UNKNOWN;
      r->scanned++;
    } else {
      r->in_record = true;
      r->line = r->scan_line;
      r->nesting = (trilha_records_nesting){0};
      r->inner.state = TRILHA_INNER_NONE;
    }
    break;
  }
  r->start = r->scanned;
  return r->in_record;
}

/* Whether `c` cannot belong to the current record. A brace in the first column, where JSON allows none, begins the
 * next record after one that was not closed. */
static bool ends_before(const trilha_records *r, char c) {
  const trilha_records_nesting *n = &r->nesting;
  if (n->in_string || n->previous == '\0') return false;
  if (n->depth == 0) return c == '\n' || c == '{' || (r->layout == TRILHA_RECORDS_ARRAY && (c == ',' || c == ']'));
  if (c != '{' || !n->at_line_start) return false;
  return (n->objects & 1) != 0 ? n->previous != ':' : n->previous != '[' && n->previous != ',';
}

/* Follows the inner line up to `c`, and returns whether it has turned out to be a record of its own: in JSON, only a
 * comma or a closing bracket can follow a nested object. */
static bool inner_line_is_record(trilha_records *r, char c) {
  const trilha_records_nesting *n = &r->nesting;
  trilha_records_inner_line *inner = &r->inner;
  if (r->skipping) return false;         /* the line's text is gone */
  if (r->array_has_commas) return false; /* this is no NDJSON, and a part of a record must not pass for a whole one */
  switch (inner->state) {
    case TRILHA_INNER_NONE:
      if (c == '{' && n->at_line_start)
        *inner = (trilha_records_inner_line){TRILHA_INNER_SCANNING, r->scanned - r->start, n->depth, r->scan_line};
      return false;
    case TRILHA_INNER_SCANNING:
      r->array_has_commas = c == ',' && !n->in_string && n->depth == inner->depth;
      if (c == '\n')
        inner->state = n->depth == inner->depth && n->previous == '}' ? TRILHA_INNER_WHOLE_OBJECT : TRILHA_INNER_NONE;
      return false;
    case TRILHA_INNER_WHOLE_OBJECT:
      if (c == ',' || c == ']' || c == '}') inner->state = TRILHA_INNER_NONE;
      return inner->state != TRILHA_INNER_NONE && !is_blank(c);
  }
  return false;
}

static bool end_before_inner_line(trilha_records *r) {
  r->scanned = r->start + r->inner.offset;
  r->scan_line = r->inner.line;
  return true;
}

static bool scan_value(trilha_records *r) {
  if (!r->in_record && !begin_value(r)) return false;
  while (r->scanned < r->text.size) {
    char c = r->text.data[r->scanned];
    if (inner_line_is_record(r, c)) return end_before_inner_line(r);
    if (ends_before(r, c)) return true;
    bool nested = r->nesting.depth > 0;
    advance(&r->nesting, c);
    r->scanned++;
    r->scan_line += c == '\n';
    if (nested && r->nesting.depth == 0) return true;
  }
  /* The stream's end counts as a line's end, and then as something that cannot follow. */
  if (r->ended && (inner_line_is_record(r, '\n') || inner_line_is_record(r, '\0'))) return end_before_inner_line(r);
  return false;
}

/* Files that were concatenated keep their byte order marks at the start of a line. */
static trilha_text current_record(const trilha_records *r) {
  trilha_text text = {r->text.data + r->start, r->scanned - r->start};
  size_t mark = sizeof BYTE_ORDER_MARK - 1;
  if (text.size > 0 && text.data[text.size - 1] == '\n') text.size--;
  if (text.size >= mark && memcmp(text.data, BYTE_ORDER_MARK, mark) == 0)
    text = (trilha_text){text.data + mark, text.size - mark};
  return text;
}

static trilha_status finish(trilha_records *r, trilha_error *err) {
  if (!r->ended || r->layout != TRILHA_RECORDS_ARRAY) return TRILHA_OK;
  r->layout = TRILHA_RECORDS_UNKNOWN;
  if (!r->array_has_commas) {
    r->line = r->array_line;
    return trilha_error_set(err, TRILHA_INVALID, "JSON_SYNTAX",
                            "the array that begins on this line has no closing bracket; the bracket is a stray one, or "
                            "the file may be cut short");
  }
  r->line = r->scan_line;
  return trilha_error_set(err, TRILHA_INVALID, "JSON_SYNTAX",
                          "the array has no closing bracket; the file may be cut short");
}

trilha_status trilha_records_next(trilha_records *records, trilha_text *ret_record, trilha_error *err) {
  trilha_records *r = records;
  *ret_record = (trilha_text){NULL, 0};
  while (r->text.data != NULL) {
    if (r->layout == TRILHA_RECORDS_UNKNOWN) choose_layout(r);
    if (r->layout == TRILHA_RECORDS_UNKNOWN) break;
    bool complete = r->layout == TRILHA_RECORDS_LINES ? scan_line(r) : scan_value(r);
    if (r->layout == TRILHA_RECORDS_UNKNOWN) continue; /* an array has ended */
    if (!r->in_record) return finish(r, err);
    complete = complete || r->ended;
    trilha_text record = current_record(r);
    bool reported = r->skipping, too_long = reported || record.size > r->record_max;
    if (complete || too_long) r->start = r->scanned;
    r->in_record = !complete;
    r->skipping = too_long && !complete;
    if (too_long && !reported) {
      return trilha_error_set(err, TRILHA_LIMIT, "LINE_TOO_LONG", "the %s is longer than %zu bytes and was skipped",
                              r->layout == TRILHA_RECORDS_LINES ? "line" : "value", r->record_max);
    }
    if (!complete) break;
    if (too_long || without_trailing_blanks(record).size == 0) continue;
    *ret_record = record;
    break;
  }
  return TRILHA_OK;
}

bool trilha_records_are_several(trilha_text text) {
  trilha_records records;
  trilha_text record = {NULL, 0};
  size_t objects = 0;
  trilha_records_init(&records, text.size, true);
  bool fed = trilha_records_feed(&records, text, NULL) == TRILHA_OK &&
             trilha_records_feed(&records, TRILHA_TEXT(""), NULL) == TRILHA_OK;
  while (fed && objects < 2 && trilha_records_next(&records, &record, NULL) == TRILHA_OK && record.data != NULL &&
         record.data[0] == '{')
    objects++;
  trilha_records_done(&records);
  return objects == 2;
}
