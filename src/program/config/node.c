/* config/node: copies the validated file into a tree with the schema's defaults. */
#include "config/node.h"

#include <stdlib.h>

#include "base/error.h"
#include "config/config_internal.h"

typedef struct builder {
  trilha_arena *arena;
  trilha_error *err;
} builder;

static trilha_status copy_text(builder *b, trilha_text text, const char **ret_copy) {
  if (text.data == NULL) return TRILHA_OK;
  if (trilha_text_find(text, '\0') != NULL)
    return trilha_error_set(b->err, TRILHA_INVALID, "CONFIG_INVALID", "a value contains the character U+0000");
  *ret_copy = trilha_arena_copy(b->arena, text);
  return *ret_copy == NULL ? trilha_error_no_memory(b->err) : TRILHA_OK;
}

static trilha_status build(builder *b, const trilha_json_value *value, const trilha_json_value *rules,
                           trilha_config_node *node);

static trilha_status build_list(builder *b, const trilha_json_value *list, const trilha_json_value *rules,
                                trilha_config_node *node) {
  trilha_config_node *items = trilha_arena_array(b->arena, list->size + 1, sizeof *items);
  const char **words = trilha_arena_array(b->arena, list->size + 1, sizeof *words);
  if (items == NULL || words == NULL) return trilha_error_no_memory(b->err);
  trilha_status status = TRILHA_OK;
  const trilha_json_value *item = list + 1;
  for (size_t i = 0; status == TRILHA_OK && i < list->size; i++, item = trilha_json_next(item)) {
    status = build(b, item, trilha_json_member(rules, "items"), &items[i]);
    words[i] = items[i].text;
  }
  node->children = items;
  node->words = words;
  node->count = list->size;
  return status;
}

static trilha_status add_member(builder *b, const trilha_json_value *key, const trilha_json_value *value,
                                const trilha_json_value *rules, trilha_config_node *member) {
  trilha_status status = copy_text(b, trilha_json_text(key), &member->name);
  if (status != TRILHA_OK) return status;
  /* JSON Schema also accepts 1e3 and 1.0 as integers. */
  if (trilha_json_is(trilha_json_member(rules, "type"), "integer") && (value->flags & TRILHA_JSON_SMALL) == 0)
    return trilha_error_set(b->err, TRILHA_INVALID, "CONFIG_INVALID",
                            "%s must be a whole number written with digits only", member->name);
  return build(b, value, rules, member);
}

/* Known members come in the schema's order, so that reordering the file's keys changes nothing. */
static trilha_status build_object(builder *b, const trilha_json_value *object, const trilha_json_value *rules,
                                  trilha_config_node *node) {
  const trilha_json_value *properties = trilha_json_member(rules, "properties");
  size_t known = properties == NULL ? 0 : properties->size;
  trilha_config_node *members = trilha_arena_array(b->arena, known + object->size + 1, sizeof *members);
  if (members == NULL) return trilha_error_no_memory(b->err);
  node->children = members;
  trilha_status status = TRILHA_OK;
  const trilha_json_value *key = properties == NULL ? NULL : properties + 1;
  for (size_t i = 0; status == TRILHA_OK && i < known; i++, key = trilha_json_next(key + 1)) {
    const trilha_json_value *value = trilha_json_member_text(object, trilha_json_text(key));
    if (value == NULL) value = trilha_json_member(key + 1, "default");
    if (value != NULL) status = add_member(b, key, value, key + 1, &members[node->count++]);
  }
  key = object + 1;
  for (size_t i = 0; status == TRILHA_OK && i < object->size; i++, key = trilha_json_next(key + 1))
    if (trilha_json_member_text(properties, trilha_json_text(key)) == NULL)
      status = add_member(b, key, key + 1, trilha_json_member(rules, "additionalProperties"), &members[node->count++]);
  return status;
}

static trilha_status build(builder *b, const trilha_json_value *value, const trilha_json_value *rules,
                           trilha_config_node *node) {
  trilha_status status = copy_text(b, trilha_json_member_string(rules, "opens"), &node->opens);
  if (status != TRILHA_OK) return status;
  switch (value->type) {
    case TRILHA_JSON_OBJECT:
      return build_object(b, value, rules, node);
    case TRILHA_JSON_ARRAY:
      return build_list(b, value, rules, node);
    case TRILHA_JSON_STRING:
    case TRILHA_JSON_NUMBER:
      return copy_text(b, trilha_json_text(value), &node->text);
    default:
      node->text = value->type == TRILHA_JSON_TRUE ? "true" : value->type == TRILHA_JSON_FALSE ? "false" : "";
      return TRILHA_OK;
  }
}

trilha_status trilha_config_take_tree(trilha_config *config, const trilha_json_value *schema,
                                      const trilha_json_value *document, trilha_error *err) {
  trilha_config_node *root = trilha_arena_zalloc(&config->arena, sizeof *root);
  if (root == NULL) return trilha_error_no_memory(err);
  config->root = root;
  return build(&(builder){&config->arena, err}, document, schema, root);
}

const trilha_config_node *trilha_config_root(const trilha_config *config) {
  return config->root;
}

const trilha_config_node *trilha_config_section(const trilha_config *config, const char *name) {
  return trilha_node_member(config->root, name);
}

const trilha_config_node *trilha_node_member(const trilha_config_node *object, const char *name) {
  for (size_t i = 0; object != NULL && i < object->count; i++)
    if (object->children[i].name != NULL && strcmp(object->children[i].name, name) == 0) return &object->children[i];
  return NULL;
}

const char *trilha_node_text(const trilha_config_node *object, const char *name) {
  const trilha_config_node *member = trilha_node_member(object, name);
  return member == NULL ? NULL : member->text;
}

int64_t trilha_node_number(const trilha_config_node *object, const char *name) {
  const char *text = trilha_node_text(object, name);
  return text == NULL ? 0 : strtoll(text, NULL, 10);
}

bool trilha_node_flag(const trilha_config_node *object, const char *name) {
  const char *text = trilha_node_text(object, name);
  return text != NULL && strcmp(text, "true") == 0;
}

const char *const *trilha_node_words(const trilha_config_node *object, const char *name, size_t *ret_count) {
  static const char *const none[] = {NULL};
  const trilha_config_node *list = trilha_node_member(object, name);
  bool is_list = list != NULL && list->words != NULL;
  if (ret_count != NULL) *ret_count = is_list ? list->count : 0;
  return is_list ? list->words : none;
}
