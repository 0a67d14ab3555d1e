/* view/words: see words.h. localText() in console/src/core/texts.js applies the same rules. */
#include "view/words.h"

#include <ctype.h>

#include "view/words_internal.h"

enum { WORD_SIZE = 64, PARTS_MAX = 6 };

/* False: too long to be a word. */
static bool fold(trilha_text text, char out[WORD_SIZE]) {
  static const char latin[] = "aaaaaaaceeeeiiiidnooooo*ouuuuyps"; /* U+00C0 to U+00DF, and U+00E0 to U+00FF */
  size_t size = 0;
  for (size_t at = 0; at < text.size;) {
    const uint32_t point = trilha_utf8_next(text.data, text.size, &at);
    if (point == ' ' || point == '-' || point == '_' || (point >= 0x300 && point < 0x370)) continue;
    if (size + 1 == WORD_SIZE) return false;
    if (point > 0 && point < 0x80)
      out[size++] = (char)tolower((int)point);
    else if (point >= 0xC0 && point <= 0xFF)
      out[size++] = latin[point % 32];
    else
      return false;
  }
  out[size > 0 && out[size - 1] == 's' ? size - 1 : size] = '\0';
  return true;
}

bool trilha_words_equal(trilha_text typed, const char *word) {
  char a[WORD_SIZE], b[WORD_SIZE];
  return fold(typed, a) && fold(trilha_text_of(word), b) && strcmp(a, b) == 0;
}

const char *trilha_word_label(trilha_text value, bool portuguese) {
  for (size_t i = 0; trilha_words_states[i][0] != NULL; i++)
    if (trilha_text_is(value, trilha_words_states[i][0])) return trilha_words_states[i][portuguese ? 2 : 1];
  return NULL;
}

static bool is_spelling_of(trilha_text typed, const char *value) {
  const char *label = trilha_word_label(trilha_text_of(value), false);
  for (size_t i = 0; label != NULL && trilha_words_states[i][0] != NULL; i++) {
    const char *const *state = trilha_words_states[i];
    for (size_t column = 0; column < 3 && strcmp(state[1], label) == 0; column++)
      if (trilha_words_equal(typed, state[column])) return true;
  }
  return false;
}

trilha_text trilha_word_value(trilha_word_kind kind, trilha_text typed) {
  static const char *const kinds[][10] = {
      [TRILHA_WORD_MESSAGE_STATE] = {"Pending", "Dispatching", "Failed", "DeadLettered", "Dispatched", "Discarded",
                                     "held", "ready", "waiting"},
      [TRILHA_WORD_DEAD_LETTER_STATE] = {"pendente", "retrying", "resolved", "failed_permanent", "dismissed",
                                         "unresolved"},
      [TRILHA_WORD_FACT] = {"Received", "Applied", "Refused", "Unknown", "Conflict"}};
  for (const char *const *value = kinds[kind]; *value != NULL; value++)
    if (trilha_words_equal(typed, *value)) return trilha_text_of(*value);
  for (const char *const *value = kinds[kind]; *value != NULL; value++)
    if (is_spelling_of(typed, *value)) return trilha_text_of(*value);
  return typed;
}

/* Each % takes the shortest part after which the template goes on; the last one takes the rest. */
static bool split(trilha_text text, const char *template, trilha_text parts[PARTS_MAX]) {
  size_t size = strcspn(template, "%");
  if (text.size < size || memcmp(text.data, template, size) != 0) return false;
  const char *at = text.data + size, *end = text.data + text.size;
  for (size_t count = 0; template[size] == '%' && count < PARTS_MAX; count++) {
    template += size + 1;
    size = strcspn(template, "%");
    if ((size_t)(end - at) < size) return false;
    const char *next = template[size] == '\0' ? end - size : memmem(at, (size_t)(end - at), template, size);
    if (next == NULL || memcmp(next, template, size) != 0) return false;
    parts[count] = (trilha_text){at, (size_t)(next - at)};
    at = next + size;
  }
  return at == end;
}

bool trilha_words_rewrite(trilha_buffer *out, trilha_text text, const char *from, const char *to) {
  trilha_text parts[PARTS_MAX] = {0};
  if (text.data == NULL || !split(text, from, parts)) return false;
  for (size_t count = 0;; count++) {
    const size_t size = strcspn(to, "%");
    trilha_buffer_append(out, to, size);
    if (to[size] == '\0' || count == PARTS_MAX) return true;
    trilha_buffer_add_text(out, parts[count]);
    to += size + 1;
  }
}

/* Bytes of a start like "CODE: " or "CODE; CODE: ". */
static size_t codes_size(trilha_text text) {
  for (size_t i = 0; i + 1 < text.size; i++) {
    if (text.data[i] == ':' && text.data[i + 1] == ' ') return i + 2;
    if (!isupper((unsigned char)text.data[i]) && strchr("0123456789_; ", text.data[i]) == NULL) break;
  }
  return 0;
}

static bool rewrite_by_table(trilha_buffer *out, trilha_text text, bool portuguese) {
  const char *const(*table)[2] = portuguese ? trilha_words_texts : trilha_words_contract;
  for (size_t i = 0; table[i][0] != NULL; i++)
    if (trilha_words_rewrite(out, text, table[i][0], table[i][1])) return true;
  return false;
}

bool trilha_words_translate(trilha_buffer *out, trilha_text text, bool portuguese) {
  if (text.size == 0) return false;
  const size_t codes = codes_size(text);
  const trilha_text rest = {text.data + codes, text.size - codes};
  trilha_buffer_append(out, text.data, codes);
  if (rewrite_by_table(out, rest, portuguese)) return true;
  trilha_buffer_add_text(out, rest);
  return false;
}
