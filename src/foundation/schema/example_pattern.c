/* A text for a regular expression: the first alternative, the first character of each class, the fewest repetitions.
 * Lookarounds and backreferences are ignored, so the caller validates the result. */
#include "schema/inclusion_internal.h"

enum { GROUP_NESTING = 32, ATOM_BYTES = 256 };

typedef struct reader {
  trilha_text pattern;
  size_t at, stretch;
  trilha_buffer *out;
} reader;

static char peek(const reader *r) {
  return (char)(r->at < r->pattern.size ? r->pattern.data[r->at] : 0);
}

static void skip_past(reader *r, char end) {
  while (r->at < r->pattern.size && r->pattern.data[r->at] != end) r->at += r->pattern.data[r->at] == '\\' ? 2 : 1;
  r->at++;
}

static void take_escape(reader *r) {
  static const char classes[] = "dDwWsSpP", members[] = "0aa- aa0";
  char c = peek(r);
  r->at++;
  const char *class = c == 0 ? NULL : strchr(classes, c);
  if ((c == 'p' || c == 'P') && peek(r) == '{') skip_past(r, '}');
  if (class != NULL)
    trilha_buffer_add_char(r->out, members[class - classes]);
  else if (c != 'b' && c != 'B' && c != 0)
    trilha_buffer_add_char(r->out, c);
}

static void take_character(reader *r) {
  char c = peek(r);
  r->at++;
  if (c == '\\') {
    take_escape(r);
    return;
  }
  trilha_buffer_add_char(r->out, c);
  for (; ((unsigned char)peek(r) & 0xC0) == 0x80; r->at++) trilha_buffer_add_char(r->out, peek(r));
}

static void cut(trilha_buffer *out, size_t size) {
  if (out->data == NULL) return;
  out->size = size;
  out->data[size] = '\0';
}

static size_t take_count(reader *r) {
  size_t count = 0;
  for (; peek(r) >= '0' && peek(r) <= '9'; r->at++)
    if (count < TRILHA_EXAMPLE_BYTES_MAX) count = count * 10 + (size_t)(peek(r) - '0');
  return count;
}

/* Applies the quantifier, if there is one, to the output from `start` on. */
static void repeat(reader *r, size_t start) {
  char c = peek(r), atom[ATOM_BYTES];
  if (c != '*' && c != '+' && c != '?' && c != '{') return;
  r->at++;
  size_t count = c == '+' ? 1 + r->stretch : c == '*' ? r->stretch : 0, size = r->out->size - start;
  if (c == '{') {
    count = take_count(r);
    if (peek(r) == ',') {
      r->at++;
      size_t most = take_count(r);
      count = most != 0 && count + r->stretch > most ? most : count + r->stretch;
    }
    skip_past(r, '}');
  }
  if (peek(r) == '?') r->at++;
  if (size == 0 || size > sizeof atom) return;
  memcpy(atom, r->out->data + start, size);
  cut(r->out, start);
  for (size_t i = 0; i < count && r->out->failed == TRILHA_OK; i++) trilha_buffer_append(r->out, atom, size);
}

static void take_alternatives(reader *r, int depth);

static void take_group(reader *r, int depth) {
  size_t start = r->out->size;
  bool lookaround = false;
  if (peek(r) == '?') {
    r->at++;
    bool behind = peek(r) == '<';
    r->at += behind;
    lookaround = peek(r) == '=' || peek(r) == '!';
    if (behind && !lookaround)
      skip_past(r, '>');
    else
      r->at++;
  }
  take_alternatives(r, depth + 1);
  r->at++;
  if (lookaround) cut(r->out, start);
}

static void take_alternatives(reader *r, int depth) {
  size_t first_end = SIZE_MAX;
  while (r->at < r->pattern.size && peek(r) != ')' && depth < GROUP_NESTING) {
    size_t start = r->out->size;
    char c = peek(r);
    if (c == 0 || strchr("|^$.([", c) == NULL)
      take_character(r);
    else
      r->at++;
    if (c == '|' && first_end == SIZE_MAX) first_end = start;
    if (c == '.' || (c == '[' && peek(r) == '^')) trilha_buffer_add_char(r->out, 'a');
    if (c == '[' && peek(r) != '^' && peek(r) != ']') take_character(r);
    if (c == '[') skip_past(r, ']');
    if (c == '(') take_group(r, depth);
    repeat(r, start);
  }
  if (first_end != SIZE_MAX) cut(r->out, first_end);
}

void trilha_example_of_pattern(trilha_buffer *out, trilha_text pattern, size_t stretch) {
  reader r = {pattern, 0, stretch, out};
  take_alternatives(&r, 0);
}
