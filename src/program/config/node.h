/* config/node: the file as a tree, for sections that have no row in the settings' table.
 *
 * The tree is validated against docs/trilha.schema.json, has ${NAME} expanded, and has the schema's defaults filled in
 * below every object that the file contains. Nodes and texts live as long as the configuration. */
#ifndef TRILHA_CONFIG_NODE_H
#define TRILHA_CONFIG_NODE_H

#include "config/config.h"

typedef struct trilha_config_node trilha_config_node;
struct trilha_config_node {
  const char *name;                   /* NULL: an item of a list */
  const char *text;                   /* of a scalar; NULL: a list or an object */
  const trilha_config_node *children; /* items or members */
  size_t count;
  const char *const *words; /* of a list: its items' texts, ended by NULL; NULL: not a list */
  const char *opens;        /* the schema's "opens": "file", "secret" or "program"; NULL: names no file */
};

/* Adds an owner, who must call trilha_config_free() too. Thread-safe. */
trilha_config *trilha_config_retain(trilha_config *config);

/* The whole file; NULL: there is none. */
const trilha_config_node *trilha_config_root(const trilha_config *config);
/* The value of a top-level key; NULL: the file does not have it. */
const trilha_config_node *trilha_config_section(const trilha_config *config, const char *name);

/* These read a member of `object`, which may be NULL. A missing member gives NULL, 0, false or an empty list. */
const trilha_config_node *trilha_node_member(const trilha_config_node *object, const char *name);
const char *trilha_node_text(const trilha_config_node *object, const char *name);
int64_t trilha_node_number(const trilha_config_node *object, const char *name);
bool trilha_node_flag(const trilha_config_node *object, const char *name);
/* The list is ended by NULL. `ret_count` may be NULL. */
const char *const *trilha_node_words(const trilha_config_node *object, const char *name, size_t *ret_count);

#endif
