/* serve/source_routes: the routes that list and check the configured sources. */
#include "serve/serve_internal.h"
#include "sources/source_view.h"

void trilha_api_outbox_sources(trilha_call *call) {
  if (!trilha_api_no_parameters(call) || !trilha_api_lists_sources(call)) return;
  const trilha_config_source *source;
  trilha_buffer *out = trilha_view_open_list(&call->answer->body);
  for (size_t i = 0; (source = trilha_sources_at(trilha_serve_of(call)->sources, i)) != NULL; i++)
    TRILHA_JSON_PUT_OBJECT(out, trilha_view_source, source, (trilha_text){0});
  trilha_view_close_list(out);
  trilha_answer_json(call);
}

static void add_finding(void *user, const char *check, trilha_text text) {
  trilha_call *call = user;
  TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_view_finding, call->operands[0], check, text);
}

void trilha_api_outbox_check(trilha_call *call) {
  if (!trilha_api_no_parameters(call) || !trilha_api_all_tenants(call)) return;
  trilha_error error = {0};
  trilha_buffer *out = trilha_view_open_list(&call->answer->body);
  trilha_status status =
      trilha_sources_check(trilha_serve_of(call)->sources, call->operands[0], add_finding, call, &error);
  trilha_view_close_list(out);
  trilha_answer_result(call, status, &error);
}
