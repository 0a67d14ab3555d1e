/* json/object: the JSON object writer. */
#include "json/object.h"

#include "json/json.h"

enum { UTF8_BYTES_MOST = 4 };

static void separate(trilha_buffer *out) {
  if (out->size == 0) return;
  char last = out->data[out->size - 1];
  if (last != '{' && last != '[' && last != ':') trilha_buffer_add_char(out, ',');
}

void trilha_json_open(trilha_buffer *out) {
  separate(out);
  trilha_buffer_add_char(out, '{');
}

void trilha_json_close(trilha_buffer *out) {
  trilha_buffer_add_char(out, '}');
}

void trilha_json_put_name(trilha_buffer *out, const char *name) {
  separate(out);
  trilha_buffer_add_char(out, '"');
  trilha_buffer_add_string(out, name);
  trilha_buffer_add_string(out, "\":");
}

void trilha_json_open_array(trilha_buffer *out, const char *name) {
  trilha_json_put_name(out, name);
  trilha_buffer_add_char(out, '[');
}

void trilha_json_close_array(trilha_buffer *out) {
  trilha_buffer_add_char(out, ']');
}

/* Returns the size of the UTF-8 character at `at`, or 0 if there is none. */
static size_t character_size(trilha_text text, size_t at) {
  for (size_t size = 1; size <= UTF8_BYTES_MOST && at + size <= text.size; size++)
    if (trilha_utf8_valid(text.data + at, size)) return size;
  return 0;
}

static void write_invalid_utf8(trilha_buffer *out, trilha_text text) {
  TRILHA_BUFFER_SCOPED valid;
  trilha_buffer_init(&valid, 0);
  for (size_t at = 0; at < text.size;) {
    size_t size = character_size(text, at);
    if (size == 0) {
      trilha_buffer_add_format(&valid, "\\x%02X", (unsigned)(unsigned char)text.data[at++]);
    } else {
      trilha_buffer_append(&valid, text.data + at, size);
      at += size;
    }
  }
  trilha_json_write_string(out, trilha_buffer_text(&valid));
  if (out->failed == TRILHA_OK) out->failed = valid.failed;
}

void trilha_json_put_item(trilha_buffer *out, trilha_text text) {
  separate(out);
  if (text.data == NULL)
    trilha_buffer_add_string(out, "null");
  else if (trilha_utf8_valid(text.data, text.size))
    trilha_json_write_string(out, text);
  else
    write_invalid_utf8(out, text);
}

void trilha_json_put_text(trilha_buffer *out, const char *name, trilha_text text) {
  trilha_json_put_name(out, name);
  trilha_json_put_item(out, text);
}

void trilha_json_put_string(trilha_buffer *out, const char *name, const char *string) {
  trilha_json_put_text(out, name, trilha_text_of(string));
}

void trilha_json_put_bool(trilha_buffer *out, const char *name, bool value) {
  trilha_json_put_name(out, name);
  trilha_buffer_add_string(out, value ? "true" : "false");
}

void trilha_json_put_number(trilha_buffer *out, const char *name, int64_t number) {
  trilha_json_put_name(out, name);
  trilha_buffer_add_i64(out, number);
}

void trilha_json_put_optional(trilha_buffer *out, const char *name, int64_t number, int64_t least) {
  if (number < least)
    trilha_json_put_string(out, name, NULL);
  else
    trilha_json_put_number(out, name, number);
}

void trilha_json_put_sequence(trilha_buffer *out, const char *name, int64_t number) {
  trilha_json_put_name(out, name);
  trilha_buffer_add_format(out, "\"%lld\"", (long long)number);
}

void trilha_json_put_raw(trilha_buffer *out, const char *name, trilha_text json) {
  trilha_json_put_name(out, name);
  trilha_json_put_raw_item(out, json);
}

void trilha_json_put_raw_item(trilha_buffer *out, trilha_text json) {
  separate(out);
  trilha_buffer_add_text(out, json.data == NULL ? TRILHA_TEXT("null") : json);
}
