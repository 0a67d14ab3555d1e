/* routes: the route that shows a registered outbox's circuit breakers. */
#include "routes/routes_internal.h"
#include "trilha/browse.h"
#include "trilha/repair.h"
#include "view/breaker.h"

static trilha_status add_breaker(void *user, const trilha_outbox_breaker *breaker) {
  trilha_buffer *out = user;
  TRILHA_JSON_PUT_OBJECT(out, trilha_view_breaker, breaker);
  return TRILHA_OK;
}

static trilha_status add_tenant(void *user, const trilha_outbox_tenant_state *state) {
  TRILHA_JSON_PUT_OBJECT(user, trilha_view_tenant_state, state);
  return TRILHA_OK;
}

static void answered_members(trilha_buffer *out, trilha_text destination, trilha_text message_id) {
  trilha_json_put_text(out, "destination", destination);
  trilha_json_put_text(out, "message_id", message_id);
}

static trilha_status add_answered(void *user, trilha_text destination, trilha_text message_id) {
  TRILHA_JSON_PUT_OBJECT(user, answered_members, destination, message_id);
  return TRILHA_OK;
}

static trilha_status list_breakers(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  (void)user;
  trilha_view_open_list(&call->answer->body);
  trilha_status status = trilha_outbox_breakers(outbox, add_breaker, &call->answer->body, error);
  trilha_json_close_array(&call->answer->body);
  trilha_json_open_array(&call->answer->body, "tenants");
  if (status == TRILHA_OK)
    status = trilha_outbox_tenant_states(outbox, (trilha_text){0}, TRILHA_BROWSE_ROWS_MAX, add_tenant,
                                         &call->answer->body, error);
  trilha_json_close_array(&call->answer->body);
  trilha_json_open_array(&call->answer->body, "last_answered");
  if (status == TRILHA_OK) status = trilha_outbox_last_answered(outbox, add_answered, &call->answer->body, error);
  trilha_view_close_list(&call->answer->body);
  return status;
}

void trilha_api_outbox_breakers(trilha_call *call) {
  if (trilha_api_no_parameters(call) && trilha_api_all_tenants(call)) trilha_api_with_outbox(call, list_breakers, NULL);
}
