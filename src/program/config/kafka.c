/* config/kafka: writes the section `kafka` as JSON. Scalars become strings, which the library accepts. */
#include "config/kafka.h"

#include <stdlib.h>

#include "config/node.h"
#include "json/json.h"

static void write_node(trilha_buffer *out, const trilha_config_node *node) {
  if (node->text != NULL) {
    trilha_json_write_string(out, trilha_text_of(node->text));
    return;
  }
  const bool is_list = node->words != NULL;
  trilha_buffer_add_char(out, is_list ? '[' : '{');
  for (size_t i = 0; i < node->count; i++) {
    if (i > 0) trilha_buffer_add_char(out, ',');
    if (!is_list) trilha_buffer_add_format(out, "\"%s\":", node->children[i].name);
    write_node(out, &node->children[i]);
  }
  trilha_buffer_add_char(out, is_list ? ']' : '}');
}

trilha_status trilha_config_kafka(const trilha_config *config, trilha_buffer *out, trilha_error *err) {
  const char *variable = getenv("TRILHA_KAFKA");
  const trilha_config_node *section = config == NULL ? NULL : trilha_config_section(config, "kafka");
  if (variable != NULL && variable[0] != '\0')
    trilha_buffer_add_string(out, variable);
  else if (section != NULL)
    write_node(out, section);
  return trilha_buffer_check(out, err);
}
