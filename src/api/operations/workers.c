/* operations/workers: asking an outbox's workers to probe or to drain, and changing what they may send. */
#include "operations/operations_internal.h"
#include "view/breaker.h"

trilha_status trilha_operation_probe(trilha_operation_call *call, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  bool asked = false;
  const trilha_status status = trilha_outbox_probe(call->outbox, in->destination, in->user, in->reason, &asked, error);
  trilha_view_probe(&call->members, in->destination, asked);
  return status;
}

trilha_status trilha_operation_drain(trilha_operation_call *call, trilha_error *error) {
  trilha_json_put_text(&call->members, "worker", call->in.worker);
  trilha_json_put_string(&call->members, "done", "asked to drain");
  return trilha_outbox_worker_drain(call->outbox, call->in.worker, call->in.user, call->in.reason, error);
}

static trilha_status set_granted(trilha_operation_call *call, bool granted, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  const trilha_service_grant grant = {.credential = in->credential,
                                      .destination = in->destination,
                                      .tenant_id = in->tenant,
                                      .company_id = in->company,
                                      .operation = in->operation};
  bool changed = false;
  const trilha_status status = (granted ? trilha_outbox_service_grant : trilha_outbox_service_revoke)(
      call->outbox, &grant, in->user, in->reason, &changed, error);
  trilha_json_put_bool(&call->members, "changed", changed);
  return status;
}

trilha_status trilha_operation_grant(trilha_operation_call *call, trilha_error *error) {
  return set_granted(call, true, error);
}

trilha_status trilha_operation_revoke(trilha_operation_call *call, trilha_error *error) {
  return set_granted(call, false, error);
}
