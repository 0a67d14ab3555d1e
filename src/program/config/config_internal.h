/* config inside: the settings' table and the values of a configuration. Room: config. */
#ifndef TRILHA_CONFIG_CONFIG_INTERNAL_H
#define TRILHA_CONFIG_CONFIG_INTERNAL_H

#include "base/arena.h"
#include "config/config.h"
#include "config/declared.h"
#include "json/json.h"
#include "yaml/yaml.h"

typedef struct trilha_setting_row {
  const char *name;     /* path in the file, dots between */
  const char *variable; /* of the environment */
  const char *shared;   /* a variable that other programs listen to as well; the one above wins; NULL: none */
} trilha_setting_row;

extern const trilha_setting_row trilha_settings[TRILHA_SETTING_COUNT];

/* One value. A list has items; everything else is its JSON scalar's text. */
typedef struct trilha_config_value {
  trilha_setting_origin origin;
  bool is_list;
  trilha_text text;
  trilha_text *items;
  size_t count;
} trilha_config_value;

struct trilha_config {
  trilha_arena arena;
  _Atomic size_t more_owners;
  trilha_config_value values[TRILHA_SETTING_COUNT];
  trilha_config_source *sources;
  size_t source_count;
  trilha_config *sources_owner; /* see trilha_config_adopt_sources() */
  const trilha_config_node *root;
  trilha_config_destination *destinations;
  size_t destination_count;
  trilha_config_consumer *consumers;
  size_t consumer_count;
};

/* node.c. Copies a valid document into config->root. */
trilha_status trilha_config_take_tree(trilha_config *config, const trilha_json_value *schema,
                                      const trilha_json_value *document, trilha_error *err) TRILHA_MUST_USE;
/* declared.c. Reads destinations and consumers from config->root, after the sources. */
trilha_status trilha_config_take_declared(trilha_config *config, trilha_error *err) TRILHA_MUST_USE;

/* sources.c. From a valid document's `sources` (NULL: none), with the schema's defaults. INVALID (SOURCE_TWICE). */
trilha_status trilha_config_take_sources(trilha_config *config, const trilha_json_value *schema,
                                         const trilha_json_value *sources, trilha_error *err) TRILHA_MUST_USE;
/* Whether the top-level section of this name is read. */
bool trilha_config_uses(const trilha_config_sources *sources, trilha_text section);
/* Whether a flag or an environment variable gives the setting. */
bool trilha_config_is_overridden(const trilha_config_sources *sources, trilha_setting setting);
/* Writes the text of a variable or flag as a JSON value of the schema's `type`. */
void trilha_config_write_value(trilha_buffer *out, const char *text, trilha_text type);

typedef struct trilha_config_expansion {
  const trilha_config_sources *sources;
  const trilha_json_value *schema;
  const trilha_json_document *document; /* the file */
  const trilha_yaml_map *map;
  trilha_buffer *out; /* receives the expanded file as JSON */
  trilha_yaml_map *out_map;
  trilha_config_report report; /* called for each variable that cannot be expanded */
  void *user;
} trilha_config_expansion;
/* variables.c. Expands ${NAME} in values and drops unused sections. INVALID: problems were reported. */
trilha_status trilha_config_expand(const trilha_config_expansion *job, trilha_error *err) TRILHA_MUST_USE;

/* The subschema of a setting in the schema's document; never NULL for a setting of the table (a test looks). */
const trilha_json_value *trilha_setting_schema(const trilha_json_document *schema, trilha_setting setting);
/* The value at a setting's place below `root`, or NULL. */
const trilha_json_value *trilha_setting_find(const trilha_json_value *root, trilha_setting setting);

#endif
