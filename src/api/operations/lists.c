/* operations/lists: an inbox's rows and conflicts, and an outbox's service grants. */
#include "operations/operations_internal.h"
#include "view/outbox.h"

typedef struct page {
  trilha_operation_call *call;
  int64_t left;       /* rows until it is full */
  trilha_buffer next; /* a page that was full has a next one, which may be empty */
} page;

static trilha_status count_row(page *p, trilha_text place) {
  if (--p->left == 0) trilha_buffer_add_text(&p->next, place);
  return p->next.failed;
}

static trilha_status add_accepted(void *user, const trilha_inbox_entry *entry) {
  TRILHA_OPERATION_PUT_ROW(((page *)user)->call, trilha_view_inbox_entry, entry);
  return count_row(user, entry->place);
}

static trilha_status add_conflict(void *user, const trilha_inbox_conflict *conflict) {
  TRILHA_OPERATION_PUT_ROW(((page *)user)->call, trilha_view_inbox_conflict, conflict);
  return count_row(user, conflict->place);
}

static trilha_status list_inbox(trilha_operation_call *call, bool conflicts, trilha_error *error) {
  const trilha_inbox_filter filter = {.tenant_id = call->in.tenant,
                                      .consumer = call->in.consumer,
                                      .message_id = call->in.message_id,
                                      .after = call->in.place,
                                      .limit = trilha_operation_limit(call, TRILHA_INBOX_ROWS_MAX)};
  page p = {call, filter.limit};
  const trilha_status status = conflicts ? trilha_inbox_conflicts(call->outbox, &filter, add_conflict, &p, error)
                                         : trilha_inbox_list(call->outbox, &filter, add_accepted, &p, error);
  trilha_json_put_string(&call->members, "proximo", p.next.data);
  trilha_buffer_done(&p.next);
  return status;
}

trilha_status trilha_operation_inbox(trilha_operation_call *call, trilha_error *error) {
  return list_inbox(call, false, error);
}

trilha_status trilha_operation_conflicts(trilha_operation_call *call, trilha_error *error) {
  return list_inbox(call, true, error);
}

static void grant_members(trilha_buffer *out, const trilha_service_standing *standing) {
  trilha_json_put_text(out, "credential", standing->grant.credential);
  trilha_json_put_text(out, "destination", standing->grant.destination);
  trilha_json_put_text(out, "tenant_id", standing->grant.tenant_id);
  trilha_json_put_text(out, "company_id", standing->grant.company_id);
  trilha_json_put_text(out, "operation", standing->grant.operation);
  trilha_json_put_string(out, "status", standing->granted ? "granted" : "revoked");
  trilha_json_put_text(out, "at", standing->at);
  trilha_json_put_text(out, "user", standing->user);
  trilha_json_put_text(out, "reason", standing->reason);
}

static trilha_status add_grant(void *call, const trilha_service_standing *standing) {
  TRILHA_OPERATION_PUT_ROW((trilha_operation_call *)call, grant_members, standing);
  return TRILHA_OK;
}

trilha_status trilha_operation_grants(trilha_operation_call *call, trilha_error *error) {
  return trilha_outbox_service_grants(call->outbox, add_grant, call, error);
}
