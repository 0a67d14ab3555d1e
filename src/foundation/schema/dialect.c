/* Dialects. Draft-07 and the older spellings of TypeBox and OpenAPI 3.0 are read as the 2020-12 keywords that have the
 * same meaning, so that one compiler serves all of them. */
#include "schema/keywords.h"

unsigned trilha_schema_dialect_find(trilha_text uri) {
  if (trilha_text_is(uri, "https://json-schema.org/draft/2020-12/schema") ||
      trilha_text_is(uri, "https://spec.openapis.org/oas/3.1/dialect/base"))
    return VOCABULARY_ALL;
  if (trilha_text_is(uri, "http://json-schema.org/draft-07/schema") ||
      trilha_text_is(uri, "https://json-schema.org/draft-07/schema"))
    return VOCABULARY_ALL | DIALECT_DRAFT7;
  return 0;
}

static bool is_of_type(const trilha_json_value *value, trilha_json_type type) {
  return value != NULL && value->type == type;
}

static bool is_boolean(const trilha_json_value *value) {
  return value->type == TRILHA_JSON_TRUE || value->type == TRILHA_JSON_FALSE;
}

static bool has_tuple(const trilha_json_value *node) {
  return is_of_type(trilha_json_member(node, "items"), TRILHA_JSON_ARRAY);
}

static bool is_newer_than_draft7(schema_keyword keyword) {
  return keyword == KW_ANCHOR || keyword == KW_DYNAMIC_ANCHOR || keyword == KW_DYNAMIC_REF ||
         keyword == KW_DEPENDENT_REQUIRED || keyword == KW_DEPENDENT_SCHEMAS || keyword == KW_MIN_CONTAINS ||
         keyword == KW_MAX_CONTAINS || keyword == KW_PREFIX_ITEMS || keyword == KW_UNEVALUATED_ITEMS ||
         keyword == KW_UNEVALUATED_PROPERTIES;
}

/* In OpenAPI 3.0, exclusiveMinimum and exclusiveMaximum are flags on minimum and maximum. */
static schema_keyword openapi_bound(const trilha_json_value *node, const trilha_json_value *key,
                                    schema_keyword keyword) {
  if ((keyword == KW_EXCLUSIVE_MINIMUM || keyword == KW_EXCLUSIVE_MAXIMUM) && is_boolean(key + 1)) return KW_NONE;
  if (keyword == KW_MINIMUM && is_of_type(trilha_json_member(node, "exclusiveMinimum"), TRILHA_JSON_TRUE))
    return KW_EXCLUSIVE_MINIMUM;
  if (keyword == KW_MAXIMUM && is_of_type(trilha_json_member(node, "exclusiveMaximum"), TRILHA_JSON_TRUE))
    return KW_EXCLUSIVE_MAXIMUM;
  return keyword;
}

schema_keyword trilha_schema_keyword_at(const trilha_json_value *node, const trilha_json_value *key, unsigned dialect) {
  schema_keyword keyword = trilha_schema_keyword_find(trilha_json_text(key));
  if ((dialect & (DIALECT_DRAFT7 | DIALECT_UNNAMED)) == 0) return keyword;
  if (keyword == KW_NONE && !trilha_json_is(key, "additionalItems")) return KW_NONE;
  if ((dialect & DIALECT_DRAFT7) != 0) {
    if (is_newer_than_draft7(keyword)) return KW_NONE;
    if (keyword != KW_REF && trilha_json_member(node, "$ref") != NULL) return KW_NONE;
  }
  if (keyword == KW_NONE) return has_tuple(node) ? KW_ITEMS : KW_NONE;
  if (keyword == KW_ITEMS && key[1].type == TRILHA_JSON_ARRAY) return KW_PREFIX_ITEMS;
  return (dialect & DIALECT_UNNAMED) != 0 ? openapi_bound(node, key, keyword) : keyword;
}

bool trilha_schema_is_nullable(const trilha_json_value *node, unsigned dialect) {
  return (dialect & DIALECT_UNNAMED) != 0 && is_of_type(trilha_json_member(node, "nullable"), TRILHA_JSON_TRUE);
}

static void rename_key(trilha_json_value *key, trilha_text name) {
  key->u.text = name.data;
  key->size = (uint32_t)name.size;
}

/* Objects that are data are respelled too: the metaschema does not look at their names. */
void trilha_schema_respell(trilha_json_value *values, size_t count) {
  for (trilha_json_value *node = values; node < values + count; node++) {
    if (node->type != TRILHA_JSON_OBJECT) continue;
    bool tuple = has_tuple(node) && trilha_json_member(node, "prefixItems") == NULL;
    bool minimum = trilha_json_member(node, "minimum") != NULL, maximum = trilha_json_member(node, "maximum") != NULL;
    trilha_json_value *key = node + 1;
    for (uint32_t i = 0; i < node->size; i++, key += trilha_json_next(key + 1) - key) {
      if (tuple && trilha_json_is(key, "items"))
        rename_key(key, TRILHA_TEXT("prefixItems"));
      else if (tuple && trilha_json_is(key, "additionalItems"))
        rename_key(key, TRILHA_TEXT("items"));
      else if (minimum && is_boolean(key + 1) && trilha_json_is(key, "exclusiveMinimum"))
        rename_key(key, TRILHA_TEXT("x-exclusiveMinimum"));
      else if (maximum && is_boolean(key + 1) && trilha_json_is(key, "exclusiveMaximum"))
        rename_key(key, TRILHA_TEXT("x-exclusiveMaximum"));
    }
  }
}
