/* The table of a compiled schema's subschemas, and read access to it. */
#include "schema/outline.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "schema/compile.h"

static const trilha_json_value *target_of(schema_compiler *c, const schema_builder *b, schema_keyword keyword) {
  return b->kw[keyword] == NULL ? NULL : trilha_schema_resolve_reference(c, b->kw[keyword], b->resource).value;
}

void trilha_schema_outline_add(schema_compiler *c, const schema_builder *b, const schema_block *block) {
  schema_outline outline = {.node = b->value,
                            .target = target_of(c, b, KW_REF),
                            .dynamic_target = target_of(c, b, KW_DYNAMIC_REF),
                            .annotation = b->kw[KW_ANNOTATION],
                            .block = b->variant == 0 ? block : NULL,
                            .dialect = c->resources[b->resource].vocabularies};
  if (SCHEMA_GROW(c, c->outlines, c->outline_count, c->outline_capacity)) c->outlines[c->outline_count++] = outline;
}

static int by_node(const void *left, const void *right) {
  uintptr_t a = (uintptr_t)((const schema_outline *)left)->node, b = (uintptr_t)((const schema_outline *)right)->node;
  return (a > b) - (a < b);
}

/* A subschema may have been compiled in several variants; it gets one row. */
void trilha_schema_outline_finish(schema_compiler *c) {
  schema_outline *rows = c->outline_count == 0 ? NULL : trilha_schema_alloc(c, c->outline_count, sizeof *rows);
  if (rows == NULL) return;
  qsort(c->outlines, c->outline_count, sizeof *rows, by_node);
  size_t count = 0;
  for (size_t i = 0; i < c->outline_count; i++) {
    if (count == 0 || rows[count - 1].node != c->outlines[i].node)
      rows[count++] = c->outlines[i];
    else if (c->outlines[i].block != NULL)
      rows[count - 1] = c->outlines[i];
  }
  c->schema->outlines = rows;
  c->schema->outline_count = count;
  c->schema->cache = trilha_schema_alloc(c, 1, sizeof *c->schema->cache);
  if (c->schema->cache != NULL) atomic_init(c->schema->cache, NULL);
}

trilha_schema_cache *trilha_schema_cache_take(const trilha_schema *schema) {
  return schema->cache == NULL ? NULL : atomic_exchange(schema->cache, NULL);
}

void trilha_schema_cache_put(const trilha_schema *schema, trilha_schema_cache *take_cache) {
  trilha_schema_cache *old = schema->cache == NULL ? take_cache : atomic_exchange(schema->cache, take_cache);
  if (old != NULL) old->release(old);
}

const trilha_json_value *trilha_outline_root(const trilha_schema *schema) {
  return schema->root;
}

size_t trilha_outline_count(const trilha_schema *schema) {
  return schema->outline_count;
}

bool trilha_outline_is_dynamic(const trilha_schema *schema) {
  return schema->plain.dynamic;
}

bool trilha_outline_nullable_branches(const trilha_schema *schema) {
  return schema->standard_plain.root != NULL;
}

size_t trilha_outline_find(const trilha_schema *schema, const trilha_json_value *node) {
  if (schema->outline_count == 0) return SIZE_MAX;
  const schema_outline key = {.node = node};
  const schema_outline *row = bsearch(&key, schema->outlines, schema->outline_count, sizeof key, by_node);
  return row == NULL ? SIZE_MAX : (size_t)(row - schema->outlines);
}

unsigned trilha_types_of(const trilha_json_value *value) {
  static const unsigned types[] = {TRILHA_TYPES_NULL,     TRILHA_TYPES_BOOLEAN, TRILHA_TYPES_BOOLEAN,
                                   TRILHA_TYPES_FRACTION, TRILHA_TYPES_STRING,  TRILHA_TYPES_ARRAY,
                                   TRILHA_TYPES_OBJECT};
  if (value->type == TRILHA_JSON_NUMBER && trilha_number_is_integer(trilha_json_text(value)))
    return TRILHA_TYPES_INTEGER;
  return types[value->type];
}

static unsigned types_named(const trilha_json_value *name) {
  static const struct {
    const char *name;
    unsigned types;
  } names[] = {{"null", TRILHA_TYPES_NULL},     {"boolean", TRILHA_TYPES_BOOLEAN}, {"integer", TRILHA_TYPES_INTEGER},
               {"number", TRILHA_TYPES_NUMBER}, {"string", TRILHA_TYPES_STRING},   {"array", TRILHA_TYPES_ARRAY},
               {"object", TRILHA_TYPES_OBJECT}};
  for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
    if (trilha_json_is(name, names[i].name)) return names[i].types;
  return 0;
}

static unsigned types_in(const trilha_json_value *list, unsigned (*types_of)(const trilha_json_value *)) {
  if (list->type != TRILHA_JSON_ARRAY) return types_of(list);
  unsigned types = 0;
  const trilha_json_value *item = list + 1;
  for (uint32_t i = 0; i < list->size; i++, item = trilha_json_next(item)) types |= types_of(item);
  return types;
}

void trilha_outline_read(const trilha_schema *schema, size_t id, trilha_outline *ret_outline) {
  const schema_outline *row = &schema->outlines[id];
  const trilha_json_value *node = row->node, **kw = ret_outline->kw;
  *ret_outline = (trilha_outline){.node = node, .id = id};
  if (node->type != TRILHA_JSON_OBJECT) return; /* false */
  bool every_vocabulary = (row->dialect & VOCABULARY_ALL) == VOCABULARY_ALL;
  const trilha_json_value *key = node + 1;
  for (uint32_t i = 0; i < node->size; i++, key = trilha_json_next(key + 1)) {
    schema_keyword keyword = trilha_schema_keyword_at(node, key, row->dialect);
    if (every_vocabulary || (trilha_schema_keyword_vocabulary(keyword) & row->dialect) != 0) kw[keyword] = key + 1;
  }
  kw[KW_NONE] = NULL;
  kw[KW_REF] = row->target;
  kw[KW_DYNAMIC_REF] = row->dynamic_target;
  kw[KW_ANNOTATION] = row->annotation;
  if (kw[KW_IF] == NULL) kw[KW_THEN] = kw[KW_ELSE] = NULL;
  unsigned types = kw[KW_TYPE] == NULL ? TRILHA_TYPES_ANY : types_in(kw[KW_TYPE], types_named);
  if (trilha_schema_is_nullable(node, row->dialect)) types |= TRILHA_TYPES_NULL;
  if (kw[KW_CONST] != NULL) types &= trilha_types_of(kw[KW_CONST]);
  if (kw[KW_ENUM] != NULL) types &= types_in(kw[KW_ENUM], trilha_types_of);
  ret_outline->types = types;
}

trilha_verdict trilha_outline_validate(const trilha_schema *schema, const trilha_json_value *node,
                                       const trilha_json_document *document, trilha_schema_scratch *scratch) {
  if (node == schema->root) return trilha_schema_validate(schema, document, NULL, scratch);
  size_t id = trilha_outline_find(schema, node);
  if (id == SIZE_MAX) return TRILHA_VERDICT_VALID;
  const schema_block *block = schema->outlines[id].block;
  return block == NULL ? TRILHA_VERDICT_UNDECIDED : trilha_schema_run_block(schema, block, document, scratch);
}
