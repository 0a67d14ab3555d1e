/* Strings, comments, literals and identifiers of TypeScript. A schema's text never becomes code. */
#include "registry/typescript_internal.h"
#include "schema/analysis.h"

/* Controls, line separators and the marks that reorder text on screen. */
static bool is_invisible(uint32_t c) {
  return c < 0x20 || (c >= 0x7f && c <= 0x9f) || (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
}

static bool is_letter(uint32_t c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= 0xc0 && c <= 0x17f && c != 0xd7 && c != 0xf7);
}

static bool is_digit(uint32_t c) {
  return c >= '0' && c <= '9';
}

static void add_code_point(trilha_buffer *out, uint32_t c) {
  char bytes[4];
  trilha_buffer_append(out, bytes, trilha_utf8_put(bytes, c));
}

void trilha_ts_add_string(trilha_buffer *out, trilha_text text) {
  trilha_buffer_add_char(out, '\'');
  for (size_t at = 0; at < text.size;) {
    const uint32_t c = trilha_utf8_next(text.data, text.size, &at);
    if (c == '\'' || c == '\\') trilha_buffer_add_char(out, '\\');
    if (is_invisible(c))
      trilha_buffer_add_format(out, "\\u%04x", (unsigned)c);
    else
      add_code_point(out, c);
  }
  trilha_buffer_add_char(out, '\'');
}

void trilha_ts_add_key(trilha_buffer *out, trilha_text name) {
  bool plain = name.size > 0 && !is_digit((unsigned char)name.data[0]);
  for (size_t at = 0; plain && at < name.size;) {
    const uint32_t c = trilha_utf8_next(name.data, name.size, &at);
    plain = is_letter(c) || is_digit(c) || c == '_' || c == '$';
  }
  if (plain)
    trilha_buffer_add_text(out, name);
  else
    trilha_ts_add_string(out, name);
}

bool trilha_ts_is_inherited(trilha_text name) {
  static const char *const names[] = {"constructor",    "hasOwnProperty", "isPrototypeOf", "propertyIsEnumerable",
                                      "toLocaleString", "toString",       "valueOf"};
  for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
    if (trilha_text_is(name, names[i])) return true;
  return false;
}

void trilha_ts_add_literal(trilha_buffer *out, const trilha_json_value *value) {
  if (value->type == TRILHA_JSON_STRING) {
    trilha_ts_add_string(out, trilha_json_text(value));
  } else if (value->type == TRILHA_JSON_ARRAY) {
    trilha_buffer_add_char(out, '[');
    TRILHA_EACH_ITEM(item, value) {
      if (item != value + 1) trilha_buffer_add_string(out, ", ");
      trilha_ts_add_literal(out, item);
    }
    trilha_buffer_add_char(out, ']');
  } else if (value->type == TRILHA_JSON_OBJECT) {
    TRILHA_EACH_KEY(key, value) {
      trilha_buffer_add_string(out, key == value + 1 ? "{ " : "; ");
      trilha_ts_add_key(out, trilha_json_text(key));
      trilha_buffer_add_string(out, ": ");
      trilha_ts_add_literal(out, key + 1);
    }
    trilha_buffer_add_string(out, value->size == 0 ? TRILHA_TS_NO_MEMBERS : " }");
  } else {
    trilha_json_write(out, value);
  }
}

/* A backslash keeps the text from ending the comment, and from starting a tag or a compiler directive. */
void trilha_ts_add_comment(trilha_buffer *out, const char *indent, trilha_text text) {
  while (text.size > 0 && (unsigned char)text.data[text.size - 1] <= ' ') text.size--;
  if (text.size == 0 || !trilha_utf8_valid(text.data, text.size)) return;
  const bool has_lines = trilha_text_find(text, '\n') != NULL;
  trilha_buffer_add_format(out, "%s/**", indent);
  if (has_lines) trilha_buffer_add_format(out, "\n%s *", indent);
  uint32_t previous = '\n';
  for (size_t at = 0; at < text.size;) {
    const uint32_t c = trilha_utf8_next(text.data, text.size, &at);
    if (c != '\n' && previous == '\n') trilha_buffer_add_char(out, ' ');
    if ((c == '/' && previous == '*') || (c == '@' && !is_letter(previous) && !is_digit(previous)))
      trilha_buffer_add_char(out, '\\');
    if (c == '\n')
      trilha_buffer_add_format(out, "\n%s *", indent);
    else
      add_code_point(out, is_invisible(c) ? ' ' : c);
    previous = c;
  }
  if (has_lines) trilha_buffer_add_format(out, "\n%s", indent);
  trilha_buffer_add_string(out, " */\n");
}

void trilha_ts_add_indented(trilha_buffer *out, const char *text) {
  for (; *text != '\0'; text++) {
    trilha_buffer_add_char(out, *text);
    if (*text == '\n') trilha_buffer_add_string(out, "  ");
  }
}

void trilha_ts_add_words(trilha_buffer *out, trilha_text text) {
  bool begins_word = true;
  for (size_t at = 0; at < text.size;) {
    const uint32_t c = trilha_utf8_next(text.data, text.size, &at);
    if (is_digit(c) && out->size == 0) trilha_buffer_add_char(out, '_');
    if (is_letter(c) || is_digit(c)) add_code_point(out, begins_word && c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);
    begins_word = !is_letter(c) && !is_digit(c);
  }
}

const char *trilha_ts_claim_name(trilha_ts_module *module, const trilha_buffer *wanted) {
  const trilha_text text = trilha_buffer_text(wanted);
  module->no_memory |= wanted->failed != TRILHA_OK;
  if (module->no_memory) return "";
  size_t *claims = trilha_table_get(&module->names, NULL, text);
  if (claims != NULL) {
    TRILHA_BUFFER_SCOPED numbered = {0};
    trilha_buffer_add_format(&numbered, "%.*s_%zu", (int)text.size, text.data, ++*claims);
    return trilha_ts_claim_name(module, &numbered);
  }
  void **slot = trilha_table_slot(&module->names, &module->arena, NULL, text);
  claims = trilha_arena_alloc(&module->arena, sizeof *claims);
  const char *copy = trilha_arena_copy(&module->arena, text);
  module->no_memory = slot == NULL || claims == NULL || copy == NULL;
  if (module->no_memory) return "";
  *claims = 1;
  *slot = claims;
  return copy;
}
