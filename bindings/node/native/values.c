/* Conversions between JavaScript values and C. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "addon.h"
#include "view/object.h"

/* Returns false for a value that is no string. Reserves for the worst case, which saves a pass over the string. */
static bool append_string(napi_env env, napi_value value, trilha_buffer *bytes, size_t *ret_size) {
  enum { UTF8_BYTES_PER_UNIT = 3 };
  size_t units = 0;
  if (napi_get_value_string_utf16(env, value, NULL, 0, &units) != napi_ok) return false;
  size_t room = units * UTF8_BYTES_PER_UNIT + 1;
  if (!trilha_buffer_reserve(bytes, room)) return false;
  if (napi_get_value_string_utf8(env, value, bytes->data + bytes->size, room, ret_size) != napi_ok) return false;
  bytes->size += *ret_size + 1;
  return true;
}

trilha_status node_copy_texts(napi_env env, const napi_value *values, size_t count, trilha_buffer *bytes,
                              trilha_text *ret_texts, trilha_error *error) {
  trilha_buffer_clear(bytes);
  for (size_t i = 0; i < count; i++) {
    size_t size = 0;
    ret_texts[i] = append_string(env, values[i], bytes, &size) ? (trilha_text){"", size} : (trilha_text){NULL, 0};
  }
  trilha_status status = trilha_buffer_check(bytes, error);
  /* The buffer has stopped moving. */
  for (size_t i = 0, at = 0; status == TRILHA_OK && i < count; i++) {
    if (ret_texts[i].data == NULL) continue;
    ret_texts[i].data = bytes->data + at;
    at += ret_texts[i].size + 1;
  }
  return status;
}

trilha_status node_arguments_init(node_arguments *arguments, napi_env env, napi_value array) {
  *arguments = (node_arguments){0};
  trilha_buffer_init(&arguments->bytes, 0);
  uint32_t count = 0;
  if (napi_get_array_length(env, array, &count) != napi_ok)
    return trilha_error_set(&arguments->error, TRILHA_USAGE, "ARGUMENT_INVALID", "the arguments must be an array");
  arguments->texts = calloc((size_t)count + 1, sizeof(trilha_text));
  napi_value *values = calloc((size_t)count + 1, sizeof(napi_value));
  trilha_status status = TRILHA_NO_MEMORY;
  if (arguments->texts == NULL || values == NULL) {
    trilha_error_no_memory(&arguments->error);
  } else {
    for (uint32_t i = 0; i < count; i++) napi_get_element(env, array, i, &values[i]);
    status = node_copy_texts(env, values, count, &arguments->bytes, arguments->texts, &arguments->error);
  }
  if (status == TRILHA_OK) arguments->count = count;
  free(values);
  return status;
}

void node_arguments_done(node_arguments *arguments) {
  if (arguments->bytes.data != NULL) explicit_bzero(arguments->bytes.data, arguments->bytes.size); /* keys, passwords */
  trilha_buffer_done(&arguments->bytes);
  free(arguments->texts);
}

trilha_text node_text(const node_arguments *arguments, const char *name) {
  for (size_t i = 0; i + 1 < arguments->count; i += 2)
    if (trilha_text_is(arguments->texts[i], name)) return arguments->texts[i + 1];
  return (trilha_text){NULL, 0};
}

const char *node_string(node_arguments *arguments, const char *name) {
  trilha_text text = node_text(arguments, name);
  if (trilha_text_find(text, '\0') != NULL)
    trilha_error_set(&arguments->error, TRILHA_USAGE, "ARGUMENT_INVALID", "%s must not contain U+0000", name);
  return text.data;
}

static int64_t integer_up_to(node_arguments *arguments, const char *name, int64_t max) {
  trilha_text text = node_text(arguments, name);
  if (text.data == NULL) return 0;
  errno = 0;
  long long number = strtoll(text.data, NULL, 10);
  if (text.size > 0 && strspn(text.data, "0123456789") == text.size && errno == 0 && number <= max) return number;
  trilha_error_set(&arguments->error, TRILHA_USAGE, "ARGUMENT_INVALID", "%s must be an integer from 0 to %lld", name,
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
  return trilha_text_is(node_text(arguments, name), "true");
}

trilha_text *node_list(node_arguments *arguments, const char *name, size_t *ret_count) {
  *ret_count = 0;
  trilha_text *list = calloc(arguments->count / 2 + 1, sizeof *list);
  if (list == NULL) trilha_error_no_memory(&arguments->error);
  for (size_t i = 0; list != NULL && i + 1 < arguments->count; i += 2)
    if (trilha_text_is(arguments->texts[i], name)) list[(*ret_count)++] = arguments->texts[i + 1];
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

void node_write_error(trilha_buffer *out, const trilha_error *error, const trilha_publish_result *result) {
  trilha_view_open(out);
  trilha_view_string(out, "code", error->code);
  trilha_view_string(out, "message", error->text);
  trilha_view_string(out, "kind", trilha_status_name(error->status));
  trilha_view_bool(out, "retriable", error->retriable);
  if (error->sqlstate[0] != '\0') trilha_view_string(out, "sqlstate", error->sqlstate);
  trilha_view_name(out, "payloadErrors");
  trilha_buffer_add_char(out, '[');
  for (size_t i = 0; result != NULL && i < result->payload_error_count; i++) {
    trilha_view_open(out);
    trilha_view_string(out, "instancePath", result->payload_errors[i].instance_pointer);
    trilha_view_string(out, "schemaPath", result->payload_errors[i].schema_pointer);
    trilha_view_string(out, "keyword", result->payload_errors[i].keyword);
    trilha_view_string(out, "message", result->payload_errors[i].text);
    trilha_view_close(out);
  }
  trilha_buffer_add_char(out, ']');
  trilha_view_close(out);
}

napi_value node_error_value(napi_env env, const trilha_error *error, const trilha_publish_result *result) {
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  node_write_error(&json, error, result);
  return node_text_value(env, json.failed == TRILHA_OK ? trilha_buffer_text(&json) : TRILHA_TEXT(NODE_NO_MEMORY_JSON));
}

void node_write_diagnostic(trilha_buffer *out, const trilha_diagnostic *diagnostic) {
  static const char *const levels[] = {"debug", "info", "warn", "error"};
  trilha_view_open(out);
  trilha_view_string(out, "level", levels[diagnostic->level]);
  trilha_view_string(out, "name", diagnostic->name);
  trilha_view_string(out, "message", diagnostic->message);
  trilha_view_name(out, "fields");
  trilha_view_open(out);
  for (size_t i = 0; i < diagnostic->field_count; i++)
    trilha_view_text(out, diagnostic->fields[i].name, diagnostic->fields[i].text);
  trilha_view_close(out);
  trilha_view_close(out);
}
