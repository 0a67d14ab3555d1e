/* json: the reader at every border of its words, against a plain reader that looks at one byte at a time. */
#include <sys/mman.h>
#include <unistd.h>

#include "json_test.h"

/* --- the plain reader --------------------------------------------------------------------------------------- */

enum { SIZE_MAX_HERE = 256, TRACE_MAX = 4 * SIZE_MAX_HERE };

/* What a text says, value by value, in a notation of its own. */
typedef struct trace {
  char bytes[TRACE_MAX];
  size_t size;
} trace;

typedef struct plain {
  const char *text;
  size_t size, at;
  const char *code; /* of the fault at `at`, or NULL */
  trace *says;
} plain;

static void say(trace *t, char what) {
  assert_true(t->size < TRACE_MAX);
  t->bytes[t->size++] = what;
}

static void say_text(trace *t, char what, const char *text, size_t size) {
  say(t, what);
  say(t, (char)size);
  assert_true(t->size + size < TRACE_MAX);
  if (size != 0) memcpy(t->bytes + t->size, text, size);
  t->size += size;
}

static int peek(const plain *r, size_t ahead) {
  return r->at + ahead < r->size ? (unsigned char)r->text[r->at + ahead] : -1;
}

static bool fault(plain *r, const char *code) {
  r->code = code;
  return false;
}

static void spaces(plain *r) {
  while (peek(r, 0) == ' ' || peek(r, 0) == '\n' || peek(r, 0) == '\t' || peek(r, 0) == '\r') r->at++;
}

static int32_t four_digits(const plain *r, size_t ahead) {
  char digits[5] = {0};
  for (size_t i = 0; i < 4; i++) {
    int c = peek(r, ahead + i);
    if (c <= 0 || strchr("0123456789abcdefABCDEF", c) == NULL) return -1;
    digits[i] = (char)c;
  }
  return (int32_t)strtol(digits, NULL, 16);
}

static bool plain_escape(plain *r, char *to, size_t *size) {
  static const char names[] = "\"\\/bfnrt", bytes[] = "\"\\/\b\f\n\r\t";
  int c = peek(r, 1);
  const char *simple = c > 0 ? strchr(names, c) : NULL;
  if (simple != NULL) {
    to[(*size)++] = bytes[simple - names];
    r->at += 2;
    return true;
  }
  int32_t unit = c == 'u' ? four_digits(r, 2) : -1, low;
  if (unit < 0) return fault(r, "JSON_SYNTAX");
  uint32_t point = (uint32_t)unit;
  if (point >= 0xD800 && point < 0xE000) {
    low = peek(r, 6) == '\\' && peek(r, 7) == 'u' ? four_digits(r, 8) : -1;
    if (point >= 0xDC00 || low < 0xDC00 || low > 0xDFFF) return fault(r, "JSON_SURROGATE");
    point = 0x10000 + (point - 0xD800) * 0x400 + ((uint32_t)low - 0xDC00);
    r->at += 6;
  }
  r->at += 6;
  *size += trilha_utf8_put(to + *size, point);
  return true;
}

static bool plain_string(plain *r) {
  char text[SIZE_MAX_HERE];
  size_t size = 0;
  if (peek(r, 0) != '"') return fault(r, "JSON_SYNTAX");
  r->at++;
  for (int c; (c = peek(r, 0)) != '"';) {
    if (c < ' ') return fault(r, "JSON_SYNTAX");
    if (c != '\\') {
      text[size++] = (char)c;
      r->at++;
    } else if (!plain_escape(r, text, &size)) {
      return false;
    }
  }
  r->at++;
  bool ascii = true;
  for (size_t i = 0; i < size; i++) ascii = ascii && (unsigned char)text[i] < 0x80;
  say_text(r->says, ascii ? 'a' : 's', text, size);
  return true;
}

static bool digits(plain *r) {
  if (peek(r, 0) < '0' || peek(r, 0) > '9') return fault(r, "JSON_SYNTAX");
  while (peek(r, 0) >= '0' && peek(r, 0) <= '9') r->at++;
  return true;
}

static bool plain_number(plain *r) {
  size_t start = r->at;
  if (peek(r, 0) == '-') r->at++;
  if (peek(r, 0) == '0')
    r->at++;
  else if (!digits(r))
    return false;
  if (peek(r, 0) == '.') {
    r->at++;
    if (!digits(r)) return false;
  }
  if (peek(r, 0) == 'e' || peek(r, 0) == 'E') {
    r->at++;
    if (peek(r, 0) == '+' || peek(r, 0) == '-') r->at++;
    if (!digits(r)) return false;
  }
  say_text(r->says, 'n', r->text + start, r->at - start);
  return true;
}

static bool plain_scalar(plain *r) {
  static const char *const words[] = {"null", "false", "true"};
  int c = peek(r, 0);
  if (c == '"') return plain_string(r);
  if (c == '-' || (c >= '0' && c <= '9')) return plain_number(r);
  for (int i = 0; i < 3; i++) {
    size_t size = strlen(words[i]);
    if (r->size - r->at < size || memcmp(r->text + r->at, words[i], size) != 0) continue;
    r->at += size;
    say(r->says, (char)('0' + i));
    return true;
  }
  return fault(r, "JSON_SYNTAX");
}

/* Not deeper than the texts of this file. */
static bool plain_value(plain *r) { /* NOLINT(misc-no-recursion) */
  int c = peek(r, 0), end = c == '[' ? ']' : '}';
  if (c != '[' && c != '{') return plain_scalar(r);
  say(r->says, (char)c);
  r->at++;
  spaces(r);
  for (bool first = true; !first || peek(r, 0) != end; first = false) {
    if (c == '{') {
      if (!plain_string(r)) return false;
      spaces(r);
      if (peek(r, 0) != ':') return fault(r, "JSON_SYNTAX");
      r->at++;
      spaces(r);
    }
    if (!plain_value(r)) return false;
    spaces(r);
    if (peek(r, 0) == end) break;
    if (peek(r, 0) != ',') return fault(r, "JSON_SYNTAX");
    r->at++;
    spaces(r);
  }
  r->at++;
  say(r->says, (char)end);
  return true;
}

/* Reads it all; the earlier of two faults counts, and what is not UTF-8 before what is no JSON at the same place. */
static plain read_plainly(const char *text, size_t size, trace *says) {
  plain r = {.text = text, .size = size, .says = says};
  says->size = 0;
  spaces(&r);
  if (plain_value(&r)) {
    spaces(&r);
    if (r.at != size) fault(&r, "JSON_SYNTAX");
  }
  size_t bad = trilha_json_utf8_fault(text, size);
  if (bad < size && (r.code == NULL || bad <= r.at)) {
    r.at = bad;
    r.code = "JSON_UTF8";
  }
  return r;
}

/* --- the reader --------------------------------------------------------------------------------------------- */

/* A page between two that nobody may touch, a reader, and a key table with names of every size. */
typedef struct desk {
  char *page;
  size_t page_size;
  trilha_json_reader *reader;
  trilha_json_keys *keys;
  size_t texts, accepted;
} desk;

enum { NAMES = 131 };

static void desk_open(desk *d) {
  static char as[NAMES];
  *d = (desk){.page_size = (size_t)sysconf(_SC_PAGESIZE)};
  char *pages = mmap(NULL, 3 * d->page_size, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  assert_true(pages != MAP_FAILED);
  d->page = pages + d->page_size;
  assert_int_equal(mprotect(d->page, d->page_size, PROT_READ | PROT_WRITE), 0);
  assert_int_equal(trilha_json_reader_new(&d->reader, NULL), TRILHA_OK);
  trilha_text names[NAMES];
  memset(as, 'a', sizeof as);
  for (size_t i = 0; i < NAMES; i++) names[i] = (trilha_text){as, i};
  assert_int_equal(trilha_json_keys_new(names, NAMES, &d->keys, NULL), TRILHA_OK);
}

static void desk_close(desk *d) {
  print_message("# %zu texts, %zu of them JSON\n", d->texts, d->accepted);
  assert_true(d->accepted > 1000 && d->texts - d->accepted > 1000);
  trilha_json_reader_free(d->reader);
  trilha_json_keys_free(d->keys);
  assert_int_equal(munmap(d->page - d->page_size, 3 * d->page_size), 0);
}

/* What the value says; returns the one after it. */
static const trilha_json_value *say_value(const desk *d, const trilha_json_value *v,
                                          trace *says) { /* NOLINT(misc-no-recursion) */
  static const char words[] = {'0', '1', '2'};
  if (v->type == TRILHA_JSON_STRING)
    say_text(says, (v->flags & TRILHA_JSON_ASCII) != 0 ? 'a' : 's', v->u.text, v->size);
  else if (v->type == TRILHA_JSON_NUMBER)
    say_text(says, 'n', v->u.text, v->size);
  else if (v->type < TRILHA_JSON_NUMBER)
    say(says, words[v->type]);
  if (v->type < TRILHA_JSON_ARRAY) return v + 1;
  bool object = v->type == TRILHA_JSON_OBJECT;
  say(says, object ? '{' : '[');
  const trilha_json_value *at = v + 1;
  for (uint32_t i = 0; i < v->size; i++) {
    if (object) {
      assert_int_equal(at->key, trilha_json_keys_find(d->keys, at->u.text, at->size));
      at = say_value(d, at, says);
    }
    at = say_value(d, at, says);
  }
  assert_ptr_equal(at, trilha_json_next(v));
  say(says, object ? '}' : ']');
  return at;
}

/* The reader reads the text, which lies at either end of the page, as the plain reader does. */
static void all_agree(desk *d, const char *text, size_t size) {
  static trace wanted, said;
  assert_true(size < SIZE_MAX_HERE);
  char *place = d->page + (d->texts % 4 == 3 ? 0 : d->page_size - size);
  if (size != 0) memcpy(place, text, size);
  plain r = read_plainly(place, size, &wanted);
  d->texts++;
  d->accepted += r.code == NULL;
  const trilha_json_document *document = NULL;
  trilha_json_fault f = {0};
  trilha_status status = trilha_json_read(d->reader, (trilha_text){place, size}, NULL, d->keys, &document, &f, NULL);
  bool same = status == (r.code == NULL ? TRILHA_OK : TRILHA_INVALID);
  if (same && r.code != NULL) same = strcmp(f.code, r.code) == 0 && f.offset == r.at;
  if (same && r.code == NULL) {
    said.size = 0;
    assert_ptr_equal(say_value(d, document->values, &said), document->values + document->count);
    same = said.size == wanted.size && memcmp(said.bytes, wanted.bytes, said.size) == 0;
  }
  if (!same)
    fail_msg("%s at %zu, not %s at %zu: %.*s", f.code, f.offset, r.code == NULL ? "JSON" : r.code, r.at, (int)size,
             text);
}

/* --- texts -------------------------------------------------------------------------------------------------- */

#define PIECE(text) \
  { text, sizeof(text) - 1 }

/* Whatever ends, interrupts or spoils a string, at every place of strings of every size up to four blocks. */
static void strings_end_where_they_end(void **state) {
  (void)state;
  static const trilha_text pieces[] = {PIECE(""),
                                       PIECE("\\\""),
                                       PIECE("\\\\"),
                                       PIECE("\\n"),
                                       PIECE("\\"),
                                       PIECE("\\x"),
                                       PIECE("\\u00e7"),
                                       PIECE("\\u0000"),
                                       PIECE("\\u12"),
                                       PIECE("\\ud83d"),
                                       PIECE("\\ud83d\\ude00"),
                                       PIECE("\""),
                                       PIECE("\",\""),
                                       PIECE("\":\""),
                                       PIECE("\0"),
                                       PIECE("\x1F"),
                                       PIECE(" "),
                                       PIECE("\x7F"),
                                       PIECE("\xC3\xA7"),
                                       PIECE("\xE2\x82\xAC"),
                                       PIECE("\xF0\x9F\x98\x80"),
                                       PIECE("\xC3"),
                                       PIECE("\xE2\x82"),
                                       PIECE("\xF0\x9F\x98"),
                                       PIECE("\x80"),
                                       PIECE("\xED\xA0\x80"),
                                       PIECE("\xFF")};
  static const trilha_text around[][2] = {{PIECE("\""), PIECE("\"")},
                                          {PIECE("\""), PIECE("")},
                                          {PIECE("{\""), PIECE("\":0}")},
                                          {PIECE("[\"\xC3\xA7\",\""), PIECE("\",\"\"]")}};
  desk d;
  desk_open(&d);
  char text[SIZE_MAX_HERE];
  for (size_t k = 0; k < sizeof around / sizeof around[0]; k++) {
    const trilha_text *before = &around[k][0], *after = &around[k][1];
    for (size_t p = 0; p < sizeof pieces / sizeof pieces[0]; p++) {
      for (size_t length = 0; length < NAMES; length++) {
        for (size_t at = 0; at <= length; at++) {
          memset(text, 'a', sizeof text);
          memcpy(text, before->data, before->size);
          memcpy(text + before->size + at, pieces[p].data, pieces[p].size);
          size_t size = before->size + length + pieces[p].size;
          memcpy(text + size, after->data, after->size);
          all_agree(&d, text, size + after->size);
        }
      }
    }
  }
  desk_close(&d);
}

/* Every text of up to five of these bytes, behind so many spaces that it lies across a block's end, or alone. */
static void short_texts_are_read_alike_everywhere(void **state) {
  (void)state;
  static const char bytes[] = "\"\\[]{}:,1 n\xC3";
  static const size_t places[] = {0, 13, 29, 30, 61};
  enum { COUNT = sizeof bytes - 1, LENGTH = 5 };
  desk d;
  desk_open(&d);
  char text[SIZE_MAX_HERE];
  memset(text, ' ', sizeof text);
  size_t all = 1;
  for (size_t length = 0; length <= LENGTH; length++, all *= COUNT) {
    for (size_t n = 0; n < all; n++) {
      size_t place = places[n % (sizeof places / sizeof places[0])], rest = n;
      for (size_t i = 0; i < length; i++, rest /= COUNT) text[place + i] = bytes[rest % COUNT];
      all_agree(&d, text, place + length);
      memset(text + place, ' ', length);
    }
  }
  desk_close(&d);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(strings_end_where_they_end),
      cmocka_unit_test(short_texts_are_read_alike_everywhere),
  };
  return cmocka_run_group_tests_name("json borders", tests, NULL, NULL);
}
