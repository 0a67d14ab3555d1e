/* base/semver: Semantic Versioning 2.0.0. */
#include "base/semver.h"

static bool digit(char c) {
  return c >= '0' && c <= '9';
}
static bool identifier_character(char c) {
  return digit(c) || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '-';
}

/* "0" or digits that do not begin with 0; moves *at past them. */
static bool numeric(trilha_text text, size_t *at) {
  size_t from = *at;
  while (*at < text.size && digit(text.data[*at])) ++*at;
  return *at > from && (text.data[from] != '0' || *at == from + 1);
}

/* Dot-separated identifiers up to `stop` or the end; only build metadata may have leading zeros. */
static bool identifiers(trilha_text text, size_t *at, char stop, bool leading_zeros) {
  for (;;) {
    size_t from = *at;
    bool digits = true;
    for (; *at < text.size && identifier_character(text.data[*at]); ++*at) digits = digits && digit(text.data[*at]);
    if (*at == from || (digits && !leading_zeros && text.data[from] == '0' && *at > from + 1)) return false;
    if (*at == text.size || text.data[*at] == stop) return true;
    if (text.data[(*at)++] != '.') return false;
  }
}

bool trilha_semver_is_valid(trilha_text text) {
  size_t at = 0;
  for (int part = 0; part < 3; part++) {
    if (part != 0 && (at == text.size || text.data[at++] != '.')) return false;
    if (!numeric(text, &at)) return false;
  }
  if (at < text.size && text.data[at] == '-') {
    at++;
    if (!identifiers(text, &at, '+', false)) return false;
  }
  if (at < text.size && text.data[at] == '+') {
    at++;
    if (!identifiers(text, &at, '\0', true)) return false;
  }
  return at == text.size;
}

static trilha_text take_until(trilha_text *text, char separator) {
  const char *at = trilha_text_find(*text, separator);
  trilha_text head = {text->data, at == NULL ? text->size : (size_t)(at - text->data)};
  *text = at == NULL ? (trilha_text){NULL, 0} : (trilha_text){at + 1, text->size - head.size - 1};
  return head;
}

static bool is_numeric(trilha_text text) {
  for (size_t i = 0; i < text.size; i++)
    if (text.data[i] < '0' || text.data[i] > '9') return false;
  return true;
}

static int compare_dotted(trilha_text a, trilha_text b) {
  while (a.size != 0 && b.size != 0) {
    trilha_text x = take_until(&a, '.'), y = take_until(&b, '.');
    if (is_numeric(x) != is_numeric(y)) return is_numeric(x) ? -1 : 1;
    if (is_numeric(x) && x.size != y.size) return x.size < y.size ? -1 : 1;
    if (!trilha_text_equal(x, y)) return trilha_text_compare(x, y);
  }
  return (a.size != 0) - (b.size != 0);
}

int trilha_semver_compare(trilha_text a, trilha_text b) {
  trilha_text x = take_until(&a, '+'), y = take_until(&b, '+');
  int order = compare_dotted(take_until(&x, '-'), take_until(&y, '-'));
  if (order == 0) order = x.size == 0 || y.size == 0 ? (x.size == 0) - (y.size == 0) : compare_dotted(x, y);
  return order;
}
