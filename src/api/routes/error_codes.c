/* routes: which status a code of an answer has, and by which rule: what `trilha errors list` prints, without the
 * reasons, which are for those who read the code. */
#include "routes/routes_internal.h"
#include "view/log.h"

enum { OTHERWISE = 400 };

void trilha_api_error_codes(trilha_call *call) {
  trilha_buffer *out = &call->answer->body;
  const trilha_error_mapping *mapping = NULL;
  const char *suffix = NULL;
  unsigned status = 0;
  if (!trilha_api_no_parameters(call)) return;
  trilha_view_open_list(out);
  for (size_t i = 0; (mapping = trilha_error_map_at(call->errors, i)) != NULL; i++)
    TRILHA_JSON_PUT_OBJECT(out, trilha_view_error_code, mapping->code, mapping->status, "exact");
  for (size_t i = 0; (suffix = trilha_error_suffix_at(i, &status)) != NULL; i++)
    TRILHA_JSON_PUT_OBJECT(out, trilha_view_error_code, suffix, status, "suffix");
  TRILHA_JSON_PUT_OBJECT(out, trilha_view_error_code, "*", OTHERWISE, "otherwise");
  trilha_view_close_list(out);
  trilha_answer_json(call);
}
