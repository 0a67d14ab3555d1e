/* sources/source_view: JSON members of registered sources and their checks. */
#include "sources/source_view.h"

static void destinations(trilha_buffer *out, const char *name, const trilha_config_source *source) {
  trilha_json_open_array(out, name);
  for (size_t i = 0; i < source->destination_count; i++) trilha_json_put_item(out, source->destinations[i]);
  trilha_json_close_array(out);
}

void trilha_view_source(trilha_buffer *out, const trilha_config_source *source, trilha_text joined_destinations) {
  TRILHA_BUFFER_SCOPED store;
  trilha_buffer_init(&store, 0);
  trilha_config_source_show(source, &store);
  if (out->failed == TRILHA_OK) out->failed = store.failed;
  trilha_json_put_text(out, "source", source->name);
  trilha_json_put_text(out, "store", trilha_buffer_text(&store));
  trilha_json_put_text(out, "schema", source->schema);
  if (joined_destinations.data == NULL)
    destinations(out, "destinations", source);
  else
    trilha_json_put_text(out, "destinations", joined_destinations);
  destinations(out, "destination_names", source);
  const char *name = NULL;
  int64_t number = 0;
  for (size_t i = 0; (name = trilha_config_source_number(source, i, &number)) != NULL; i++)
    trilha_json_put_number(out, name, number);
  trilha_json_put_string(out, "retry_limit", source->counts_attempts ? "attempts" : "time");
}

void trilha_view_finding(trilha_buffer *out, trilha_text source, const char *check, trilha_text problem) {
  trilha_json_put_text(out, "source", source);
  trilha_json_put_string(out, "check", check);
  trilha_json_put_bool(out, "ok", problem.size == 0);
  trilha_json_put_text(out, "text", problem.size == 0 ? (trilha_text){0} : problem);
}
