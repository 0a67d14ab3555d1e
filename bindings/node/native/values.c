/* Conversions between JavaScript values and C. */
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "addon.h"

trilha_status node_fail(trilha_error *error, trilha_status status, const char *code, const char *format, ...) {
  if (error->status != TRILHA_OK) return status;
  va_list values;
  va_start(values, format);
  error->status = status;
  (void)snprintf(error->code, sizeof error->code, "%s", code);
  (void)vsnprintf(error->text, sizeof error->text, format, values);
  va_end(values);
  return status;
}

trilha_status node_no_memory(trilha_error *error) {
  return node_fail(error, TRILHA_NO_MEMORY, "NO_MEMORY", "out of memory");
}

bool node_text_is(trilha_text text, const char *string) {
  return text.data != NULL && text.size == strlen(string) && memcmp(text.data, string, text.size) == 0;
}

void node_bytes_done(node_bytes *bytes) {
  if (bytes->data != NULL) explicit_bzero(bytes->data, bytes->size); /* keys, passwords */
  free(bytes->data);
  *bytes = (node_bytes){0};
}

/* Reserves for the worst case, which saves a pass over each string. */
trilha_status node_copy_texts(napi_env env, const napi_value *values, size_t count, node_bytes *bytes,
                              trilha_text *ret_texts, trilha_error *error) {
  enum { UTF8_BYTES_PER_UNIT = 3 };
  size_t needed = 1;
  for (size_t i = 0, units; i < count; i++) {
    const bool is_string = napi_get_value_string_utf16(env, values[i], NULL, 0, &units) == napi_ok;
    ret_texts[i] = is_string ? (trilha_text){"", units * UTF8_BYTES_PER_UNIT + 1} : (trilha_text){NULL, 0};
    needed += ret_texts[i].size;
  }
  if (needed > bytes->capacity) {
    node_bytes_done(bytes);
    bytes->data = malloc(needed);
    if (bytes->data == NULL) return node_no_memory(error);
    bytes->capacity = needed;
  }
  bytes->size = 0;
  for (size_t i = 0, size; i < count; i++) {
    char *at = bytes->data + bytes->size;
    if (ret_texts[i].data == NULL) continue;
    if (napi_get_value_string_utf8(env, values[i], at, ret_texts[i].size, &size) != napi_ok)
      return node_no_memory(error);
    ret_texts[i] = (trilha_text){at, size};
    bytes->size += size + 1;
  }
  return TRILHA_OK;
}

trilha_status node_arguments_init(node_arguments *arguments, napi_env env, napi_value array) {
  *arguments = (node_arguments){0};
  uint32_t count = 0;
  if (napi_get_array_length(env, array, &count) != napi_ok)
    return node_fail(&arguments->error, TRILHA_USAGE, "ARGUMENT_INVALID", "the arguments must be an array");
  arguments->texts = calloc((size_t)count + 1, sizeof(trilha_text));
  napi_value *values = calloc((size_t)count + 1, sizeof(napi_value));
  trilha_status status = TRILHA_NO_MEMORY;
  if (arguments->texts == NULL || values == NULL) {
    node_no_memory(&arguments->error);
  } else {
    for (uint32_t i = 0; i < count; i++) napi_get_element(env, array, i, &values[i]);
    status = node_copy_texts(env, values, count, &arguments->bytes, arguments->texts, &arguments->error);
  }
  if (status == TRILHA_OK) arguments->count = count;
  free(values);
  return status;
}

void node_arguments_done(node_arguments *arguments) {
  node_bytes_done(&arguments->bytes);
  free(arguments->texts);
}

trilha_status node_check(const node_arguments *arguments, trilha_error *error) {
  if (arguments->error.status != TRILHA_OK) *error = arguments->error;
  return arguments->error.status;
}

trilha_text node_text(const node_arguments *arguments, const char *name) {
  for (size_t i = 0; i + 1 < arguments->count; i += 2)
    if (node_text_is(arguments->texts[i], name)) return arguments->texts[i + 1];
  return (trilha_text){NULL, 0};
}

const char *node_string(node_arguments *arguments, const char *name) {
  trilha_text text = node_text(arguments, name);
  if (text.data != NULL && strlen(text.data) != text.size)
    node_fail(&arguments->error, TRILHA_USAGE, "ARGUMENT_INVALID", "%s must not contain U+0000", name);
  return text.data;
}

static int64_t integer_up_to(node_arguments *arguments, const char *name, int64_t max) {
  trilha_text text = node_text(arguments, name);
  if (text.data == NULL) return 0;
  errno = 0;
  long long number = strtoll(text.data, NULL, 10);
  if (text.size > 0 && strspn(text.data, "0123456789") == text.size && errno == 0 && number <= max) return number;
  node_fail(&arguments->error, TRILHA_USAGE, "ARGUMENT_INVALID", "%s must be an integer from 0 to %lld", name,
            (long long)max);
  return 0;
}

int64_t node_integer(node_arguments *arguments, const char *name) {
  return integer_up_to(arguments, name, INT64_MAX);
}

unsigned node_unsigned(node_arguments *arguments, const char *name) {
  return (unsigned)integer_up_to(arguments, name, INT_MAX);
}

bool node_flag(const node_arguments *arguments, const char *name) {
  return node_text_is(node_text(arguments, name), "true");
}

trilha_text *node_list(node_arguments *arguments, const char *name, size_t *ret_count) {
  *ret_count = 0;
  trilha_text *list = calloc(arguments->count / 2 + 1, sizeof *list);
  if (list == NULL) node_no_memory(&arguments->error);
  for (size_t i = 0; list != NULL && i + 1 < arguments->count; i += 2)
    if (node_text_is(arguments->texts[i], name)) list[(*ret_count)++] = arguments->texts[i + 1];
  return list;
}

uint64_t node_id(napi_env env, napi_value value) {
  int64_t number = 0;
  return napi_get_value_int64(env, value, &number) == napi_ok ? (uint64_t)number : 0;
}

napi_value node_number_value(napi_env env, double number) {
  napi_value value = NULL;
  napi_create_double(env, number, &value);
  return value;
}

napi_value node_text_value(napi_env env, trilha_text text) {
  napi_value value = NULL;
  if (text.data == NULL || napi_create_string_utf8(env, text.data, text.size, &value) != napi_ok)
    napi_get_undefined(env, &value);
  return value;
}

napi_value node_error_value(napi_env env, const trilha_error *error, const trilha_publish_result *result) {
  char *json = trilha_error_to_json(error, result);
  napi_value value = node_text_value(env, trilha_text_of(json == NULL ? NODE_NO_MEMORY_JSON : json));
  trilha_free(json);
  return value;
}
