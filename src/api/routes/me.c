/* routes/me: who the caller is, and what this host offers. */
#include "routes/routes_internal.h"

static void write_caller(trilha_buffer *out, const trilha_call *call) {
  const trilha_token_identity *identity = &call->caller.identity;
  trilha_json_put_string(out, "subject", identity->subject);
  trilha_json_put_string(out, "role", identity->read_only ? "viewer" : "operator");
  trilha_json_put_bool(out, "all_tenants", identity->all_tenants);
  trilha_json_open_array(out, "tenants");
  const char *tenant = identity->tenants;
  for (size_t i = 0; !identity->all_tenants && i < identity->tenant_count; i++, tenant += strlen(tenant) + 1)
    trilha_json_put_item(out, trilha_text_of(tenant));
  trilha_json_close_array(out);
  trilha_json_put_bool(out, "lists_sources", identity->lists_sources);
  trilha_json_open_array(out, "sources");
  trilha_api_source source;
  for (size_t i = 0; call->host->source_at(call, i, &source); i++) trilha_json_put_item(out, source.name);
  trilha_json_close_array(out);
  trilha_json_open_array(out, "capabilities");
  if (call->log != NULL) trilha_json_put_item(out, TRILHA_TEXT("log"));
  if (call->host->is_service) trilha_json_put_item(out, TRILHA_TEXT("service"));
  trilha_json_close_array(out);
  trilha_json_put_string(out, "version", trilha_version());
}

void trilha_api_me(trilha_call *call) {
  if (!trilha_api_no_parameters(call)) return;
  TRILHA_JSON_PUT_OBJECT(&call->answer->body, write_caller, call);
  trilha_answer_json(call);
}
