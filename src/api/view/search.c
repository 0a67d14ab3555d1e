/* view/search: JSON of payload searches. */
#include "view/search.h"

static trilha_status add_event(void *user, const trilha_event *event, trilha_error *error) {
  trilha_buffer *out = user;
  char *json = NULL;
  size_t size = 0;
  const trilha_status status = trilha_event_to_json(event, &json, &size, error);
  if (status != TRILHA_OK) return status;
  if (out->size > 0 && out->data[out->size - 1] != '[') trilha_buffer_add_char(out, ',');
  trilha_buffer_append(out, json, size);
  trilha_free(json);
  return TRILHA_OK;
}

trilha_status trilha_view_search(trilha_buffer *out, trilha *handle, const trilha_search *search,
                                 trilha_search_result *result, trilha_error *error) {
  *result = (trilha_search_result){.size = sizeof *result};
  trilha_view_open(out);
  trilha_view_name(out, "linhas");
  trilha_buffer_add_char(out, '[');
  const trilha_status status = trilha_events_search(handle, search, add_event, out, result, error);
  trilha_buffer_add_char(out, ']');
  if (result->next == 0)
    trilha_view_string(out, "proximo", NULL);
  else
    trilha_view_sequence(out, "proximo", result->next);
  trilha_view_search_index(out, result->index);
  trilha_view_bool(out, "hashed", result->hashed);
  trilha_view_bool(out, "timed_out", result->timed_out);
  trilha_view_string(out, "notice", result->timed_out ? error->text : NULL);
  trilha_view_close(out);
  return status;
}

void trilha_view_search_index(trilha_buffer *out, trilha_search_index index) {
  static const char *const names[] = {"unsupported", "missing", "unfinished", "ready"};
  trilha_view_string(out, "index", names[index]);
}

void trilha_view_search_index_step(trilha_buffer *out, const char *step, const char *table) {
  trilha_view_string(out, "step", step);
  trilha_view_string(out, "table", table);
}
