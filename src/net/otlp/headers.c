/* otlp/headers: lists of headers and of resource attributes, numbers, and the collector's answer. */
#include <locale.h>
#include <stdlib.h>

#include "base/error.h"
#include "json/json.h"
#include "otlp/otlp_internal.h"

/* --- headers: W3C Baggage's form, "name=value,name=value" ---------------------------------------------------- */

static trilha_status bad(trilha_error *err) { /* the text may hold a secret: none of it is repeated */
  return trilha_error_set(err, TRILHA_USAGE, "OTLP_HEADERS",
                          "headers must be name=value,name=value with percent-encoded values, at most %d of them",
                          TRILHA_OTLP_HEADERS_MAX);
}

static trilha_text trimmed(trilha_text text) {
  while (text.size > 0 && text.data[0] == ' ') text.data++, text.size--;
  while (text.size > 0 && text.data[text.size - 1] == ' ') text.size--;
  return text;
}

static bool is_token(trilha_text name) { /* RFC 9110, section 5.6.2 */
  static const char others[] = "!#$%&'*+-.^_`|~";
  for (size_t i = 0; i < name.size; i++) {
    char c = name.data[i];
    bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    if (!letter && (c == '\0' || strchr(others, c) == NULL)) return false;
  }
  return name.size > 0;
}

static int hex(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

/* False: a broken escape, a control character, or with `ascii` a byte that a header cannot hold. */
static bool add_decoded(trilha_buffer *line, trilha_text value, bool ascii) {
  for (size_t i = 0; i < value.size; i++) {
    int c = (unsigned char)value.data[i];
    if (c == '%') {
      int high = value.size - i > 2 ? hex(value.data[i + 1]) : -1, low = high < 0 ? -1 : hex(value.data[i + 2]);
      if (low < 0) return false;
      c = high << 4 | low;
      i += 2;
    }
    if (c < ' ' || (ascii && c > '~')) return false;
    trilha_buffer_add_char(line, (char)c);
  }
  return true;
}

static trilha_status read_one(trilha_text pair, char **ret_line, trilha_error *err) {
  const char *equals = trilha_text_find(pair, '=');
  if (equals == NULL) return bad(err);
  trilha_text name = trimmed((trilha_text){pair.data, (size_t)(equals - pair.data)});
  trilha_text value = trimmed((trilha_text){equals + 1, pair.size - (size_t)(equals + 1 - pair.data)});
  TRILHA_BUFFER_SCOPED line;
  trilha_buffer_init(&line, 0);
  trilha_buffer_add_text(&line, name);
  trilha_buffer_add_string(&line, ": ");
  if (!is_token(name) || value.size == 0 || !add_decoded(&line, value, true)) return bad(err);
  return trilha_buffer_finish(&line, ret_line, NULL, err);
}

static trilha_text next_pair(trilha_text *left) {
  const char *comma = trilha_text_find(*left, ',');
  trilha_text pair = {left->data, comma == NULL ? left->size : (size_t)(comma - left->data)};
  left->data += pair.size + (comma != NULL);
  left->size -= pair.size + (comma != NULL);
  return trimmed(pair);
}

trilha_status trilha_otlp_read_headers(const char *text, char *lines[TRILHA_OTLP_HEADERS_MAX], size_t *ret_count,
                                       trilha_error *err) {
  *ret_count = 0;
  trilha_text left = trilha_text_of(text);
  while (left.size > 0) {
    trilha_text pair = next_pair(&left);
    if (pair.size == 0) continue;
    if (*ret_count == TRILHA_OTLP_HEADERS_MAX) return bad(err);
    trilha_status status = read_one(pair, &lines[*ret_count], err);
    if (status != TRILHA_OK) return status;
    ++*ret_count;
  }
  return TRILHA_OK;
}

/* --- resource attributes: the same form ------------------------------------------------------------------------- */

/* Appends each key and value to `decoded`, terminated; `starts` gets the offset of each key. */
static bool decode_pairs(trilha_text left, trilha_buffer *decoded, size_t *starts, size_t *count) {
  while (left.size > 0) {
    trilha_text pair = next_pair(&left);
    if (pair.size == 0) continue;
    const char *equals = trilha_text_find(pair, '=');
    if (equals == NULL || equals == pair.data || *count == TRILHA_OTLP_ATTRIBUTES_MAX) return false;
    size_t key_size = (size_t)(equals - pair.data);
    starts[(*count)++] = decoded->size;
    if (!add_decoded(decoded, trimmed((trilha_text){pair.data, key_size}), false)) return false;
    trilha_buffer_add_char(decoded, '\0');
    if (!add_decoded(decoded, trimmed((trilha_text){equals + 1, pair.size - key_size - 1}), false)) return false;
    trilha_buffer_add_char(decoded, '\0');
  }
  return trilha_utf8_valid(trilha_buffer_text(decoded).data, decoded->size);
}

trilha_status trilha_otlp_read_attributes(const char *text, trilha_otlp_resource *resource) {
  static const char reserved[] = "telemetry.sdk.";
  size_t starts[TRILHA_OTLP_ATTRIBUTES_MAX], count = 0;
  TRILHA_BUFFER_SCOPED decoded, json;
  trilha_buffer_init(&decoded, 0);
  trilha_buffer_init(&json, 0);
  bool valid = decode_pairs(trilha_text_of(text), &decoded, starts, &count);
  if (decoded.failed != TRILHA_OK) return TRILHA_NO_MEMORY;
  if (!valid) return TRILHA_INVALID;
  const char *all = trilha_buffer_text(&decoded).data;
  for (size_t i = 0; i < count; i++) {
    const char *key = all + starts[i], *value = key + strlen(key) + 1;
    bool skipped = strncmp(key, reserved, sizeof reserved - 1) == 0;
    for (size_t later = i + 1; later < count; later++) skipped = skipped || strcmp(key, all + starts[later]) == 0;
    if (skipped) continue;
    if (strcmp(key, "service.name") == 0) {
      resource->service_name = strdup(value);
      if (resource->service_name == NULL) return TRILHA_NO_MEMORY;
      continue;
    }
    if (strcmp(key, "service.instance.id") == 0) resource->instance_id[0] = '\0';
    trilha_buffer_add_string(&json, ",{\"key\":");
    trilha_json_write_string(&json, trilha_text_of(key));
    trilha_buffer_add_string(&json, ",\"value\":{\"stringValue\":");
    trilha_json_write_string(&json, trilha_text_of(value));
    trilha_buffer_add_string(&json, "}}");
  }
  resource->attributes = json.failed == TRILHA_OK ? trilha_buffer_take(&json, NULL) : NULL;
  return resource->attributes == NULL ? TRILHA_NO_MEMORY : TRILHA_OK;
}

bool trilha_otlp_read_decimal(trilha_text text, double *ret_value) {
  char digits[64], *end = NULL;
  if (text.size == 0 || text.size >= sizeof digits || strchr(".0123456789", text.data[0]) == NULL) return false;
  memcpy(digits, text.data, text.size);
  digits[text.size] = '\0';
  locale_t plain = newlocale(LC_ALL_MASK, "C", (locale_t)0);
  if (plain == (locale_t)0) return false;
  *ret_value = strtod_l(digits, &end, plain);
  freelocale(plain);
  return *end == '\0';
}

/* --- the answer -------------------------------------------------------------------------------------------------- */

int64_t trilha_otlp_rejected(trilha_text answer) {
  trilha_json_limits limits = {TRILHA_OTLP_ANSWER_BYTES_MAX, 16, 32};
  trilha_json_document *document = NULL;
  int64_t rejected = 0;
  if (trilha_json_parse(answer, &limits, &document, NULL, NULL) != TRILHA_OK) return 0;
  const trilha_json_value *partial = trilha_json_member(document->values, "partialSuccess");
  const trilha_json_value *count = trilha_json_member(partial, "rejectedSpans");
  if (count != NULL && (count->type == TRILHA_JSON_STRING || count->type == TRILHA_JSON_NUMBER))
    for (size_t i = 0; i < count->size && i < 9; i++) {
      char c = count->u.text[i];
      rejected = c >= '0' && c <= '9' && rejected >= 0 ? rejected * 10 + (c - '0') : -1;
    }
  trilha_json_document_free(document);
  return rejected > 0 ? rejected : 0;
}
