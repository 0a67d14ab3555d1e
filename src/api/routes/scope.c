/* routes: whose messages a caller may see (ruling R36). A token may be for some tenants; then nothing of another one's
 * is shown or changed, and a message of another one's is as if it were not there. Looking at all of them at once is
 * audited. */
#include "base/error.h"
#include "routes/routes_internal.h"
#include "trilha/audit.h"
#include "trilha/delayed.h"

static bool forbid(trilha_call *call) {
  trilha_answer_problem(call->answer, 403, NULL, NULL);
  return false;
}

bool trilha_api_all_tenants(trilha_call *call) {
  return call->caller.identity.all_tenants || forbid(call);
}

bool trilha_api_lists_sources(trilha_call *call) {
  return call->caller.identity.lists_sources || forbid(call);
}

trilha_status trilha_api_write_view(trilha *log, const trilha_caller *caller, trilha_text source, const char *action,
                                    trilha_error *error) {
  char address[TRILHA_ADDRESS_SIZE];
  trilha_address_format(&caller->client, address);
  const trilha_audit_pair pairs[] = {{"address", trilha_text_of(address)}, {"tenants", TRILHA_TEXT("all")}};
  const trilha_audit_entry entry = {.entity = TRILHA_TEXT("outbox"),
                                    .entity_id = source,
                                    .change_type = TRILHA_TEXT("Accessed"),
                                    .action = trilha_text_of(action),
                                    .user = trilha_text_of(caller->identity.subject),
                                    .pairs = pairs,
                                    .pair_count = sizeof pairs / sizeof pairs[0]};
  return trilha_audit_write(log, &entry, error);
}

/* Before anything is shown: what cannot be written down is not seen. */
bool trilha_api_audit_view(trilha_call *call, trilha_text source, const char *action) {
  trilha_error error = {0};
  if (trilha_api_source_named(call, source).name.data == NULL) return true; /* 404 comes of it */
  if (call->log == NULL) {
    call->host->log_view(call, source, action);
    return true;
  }
  if (trilha_api_write_view(call->log, &call->caller, source, action, &error) == TRILHA_OK) return true;
  trilha_api_write_failed(call, TRILHA_API_LOG, &error);
  return false;
}

bool trilha_api_tenant(trilha_call *call, trilha_text *tenant, const char *action) {
  const trilha_token_identity *identity = &call->caller.identity;
  if (tenant->data != NULL) return trilha_identity_sees(identity, *tenant) || forbid(call);
  if (identity->all_tenants) return action == NULL || trilha_api_audit_view(call, call->operands[0], action);
  if (identity->tenant_count == 0) return forbid(call);
  if (identity->tenant_count > 1) {
    trilha_answer_problem(call->answer, 400, "TENANT_MISSING", "the token is for several tenants: name one of them");
    return false;
  }
  *tenant = trilha_text_of(identity->tenants);
  return true;
}

typedef struct sought {
  const trilha_token_identity *identity;
  bool seen;
  bool hidden; /* a delayed message of another tenant has the id */
} sought;

static trilha_status note_tenant(void *user, const trilha_outbox_entry *entry) {
  sought *s = user;
  s->seen = trilha_identity_sees(s->identity, entry->tenant_id);
  return TRILHA_OK;
}

static trilha_status note_delayed_tenant(void *user, const trilha_delayed_message *message) {
  sought *s = user;
  s->seen = trilha_identity_sees(s->identity, message->tenant_id);
  s->hidden = !s->seen;
  return TRILHA_OK;
}

trilha_status trilha_api_check_message(trilha_call *call, trilha_outbox *outbox, trilha_error *error) {
  sought s = {.identity = &call->caller.identity};
  if (s.identity->all_tenants) return TRILHA_OK;
  /* The delayed ones first, because a message moves from there to the others. After a race both may have the id. */
  const trilha_delayed_filter delayed = {.message_id = call->operands[1]};
  char next[TRILHA_DELAYED_CURSOR_SIZE];
  trilha_error own = {0};
  trilha_status status = trilha_outbox_delayed_list(outbox, &delayed, note_delayed_tenant, &s, next, &own);
  if (status != TRILHA_OK && status != TRILHA_USAGE && status != TRILHA_NOT_FOUND)
    return trilha_error_copy(error, &own);
  own = (trilha_error){0};
  status = trilha_outbox_message(outbox, call->operands[1], note_tenant, &s, &own);
  if (s.seen && !s.hidden && (status == TRILHA_OK || status == TRILHA_NOT_FOUND)) return TRILHA_OK;
  if (status != TRILHA_OK) return trilha_error_copy(error, &own);
  return trilha_error_set(error, TRILHA_NOT_FOUND, "MESSAGE_NOT_FOUND", "this outbox has no message with this id");
}
