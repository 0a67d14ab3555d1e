/* The options of a type version: the keyword x-trilha at the root of its schema. */
#include "base/error.h"
#include "redaction/redaction_internal.h"
#include "redaction/sealing.h"

enum { DURATION_DIGITS_MAX = 6 }; /* keeps any duration far below overflow, also in microseconds */

/* "90d" in seconds; 0 when the value is no duration. */
static int64_t seconds_of(const trilha_json_value *value) {
  if (value->type != TRILHA_JSON_STRING || value->size < 2 || value->size > DURATION_DIGITS_MAX + 1) return 0;
  int64_t count = 0;
  for (uint32_t i = 0; i + 1 < value->size; i++) {
    if (value->u.text[i] < '0' || value->u.text[i] > '9') return 0;
    count = count * 10 + (value->u.text[i] - '0');
  }
  switch (value->u.text[value->size - 1]) {
    case 's':
      return count;
    case 'm':
      return count * 60;
    case 'h':
      return count * 3600;
    case 'd':
      return count * 86400;
    default:
      return 0;
  }
}

/* Returns what is wrong with the option, or NULL. */
static const char *read_option(const trilha_json_value *name, trilha_type_options *options) {
  const trilha_json_value *value = name + 1;
  if (trilha_json_is(name, "validade_selados")) {
    options->sealed_ttl_s = seconds_of(value);
    return options->sealed_ttl_s > 0 ? NULL : "validade_selados is a duration such as \"90d\" (s, m, h or d)";
  }
  if (trilha_json_is(name, "hash_por_titular")) {
    if (!trilha_rule_is_pointer(value)) return "hash_por_titular is a JSON Pointer such as \"/cidadao_id\"";
    options->salt_subject = trilha_json_text(value);
    return NULL;
  }
  if (trilha_json_is(name, "compatibilidade")) {
    options->require_compatible = trilha_json_is(value, "exigir");
    if (options->require_compatible || trilha_json_is(value, "avisar")) return NULL;
    return "compatibilidade is \"avisar\" (warn) or \"exigir\" (refuse)";
  }
  return "the options are validade_selados, hash_por_titular and compatibilidade";
}

bool trilha_type_options_named(const trilha_json_value *root) {
  const trilha_json_value *options = trilha_json_member(root, TRILHA_TYPE_OPTIONS_KEYWORD);
  return trilha_json_member(options, "validade_selados") != NULL ||
         trilha_json_member(options, "hash_por_titular") != NULL ||
         trilha_json_member(options, "compatibilidade") != NULL;
}

trilha_status trilha_type_options_read(const trilha_json_value *root, trilha_type_options *ret_options,
                                       trilha_error *err) {
  *ret_options = (trilha_type_options){0};
  const trilha_json_value *options = trilha_json_member(root, TRILHA_TYPE_OPTIONS_KEYWORD);
  if (options == NULL) return TRILHA_OK;
  const char *problem = options->type == TRILHA_JSON_OBJECT ? NULL : "must be an object of options";
  uint32_t count = problem == NULL ? options->size : 0;
  const trilha_json_value *name = options + 1;
  for (uint32_t i = 0; i < count; i++, name = trilha_json_next(name + 1)) {
    const char *found = read_option(name, ret_options);
    if (problem == NULL) problem = found;
  }
  if (problem == NULL) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_INVALID, "SCHEMA_OPTION_INVALID", "schema at \"/x-trilha\": %s", problem);
}
