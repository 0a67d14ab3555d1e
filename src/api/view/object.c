/* view/object: see object.h. */
#include "view/object.h"

trilha_buffer *trilha_view_open_list(trilha_buffer *out) {
  trilha_json_open(out);
  trilha_json_open_array(out, "linhas");
  return out;
}

void trilha_view_close_list(trilha_buffer *out) {
  trilha_buffer_add_string(out, "]}");
}

void trilha_view_next(trilha_buffer *out, int64_t next) {
  if (next == 0)
    trilha_json_put_string(out, "proximo", NULL);
  else
    trilha_json_put_sequence(out, "proximo", next);
}
