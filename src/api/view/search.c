/* view/search: JSON of payload searches. */
#include "view/search.h"

#include "view/log.h"

trilha_status trilha_view_search(trilha_buffer *out, trilha *handle, const trilha_search *search,
                                 trilha_search_result *result, trilha_error *error) {
  *result = (trilha_search_result){0};
  trilha_view_open_list(out);
  const trilha_status status = trilha_events_search(handle, search, trilha_view_event, out, result, error);
  trilha_json_close_array(out);
  trilha_view_next(out, result->next);
  trilha_view_search_index(out, result->index);
  trilha_json_put_bool(out, "hashed", result->hashed);
  trilha_json_put_bool(out, "timed_out", result->timed_out);
  trilha_json_put_string(out, "notice", result->timed_out ? error->text : NULL);
  trilha_json_close(out);
  return status;
}

void trilha_view_search_index(trilha_buffer *out, trilha_search_index index) {
  static const char *const names[] = {"unsupported", "missing", "unfinished", "ready"};
  trilha_json_put_string(out, "index", names[index]);
}

void trilha_view_search_index_step(trilha_buffer *out, const char *step, const char *table) {
  trilha_json_put_string(out, "step", step);
  trilha_json_put_string(out, "table", table);
}
