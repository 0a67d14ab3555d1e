/* operations/message: revealing, correcting and cancelling one message, and recording a receipt for it. */
#include "operations/operations_internal.h"
#include "view/delayed.h"
#include "view/operator.h"
#include "view/outbox.h"
#include "view/repair.h"

trilha_status trilha_operation_reveal(trilha_operation_call *call, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  char *payload = NULL;
  int64_t revision = 0;
  const trilha_status status = trilha_outbox_reveal(call->outbox, in->message_id, in->revision, in->user, in->reason,
                                                    &payload, &revision, error);
  trilha_json_put_number(&call->members, "revision", revision);
  trilha_json_put_string(&call->members, "payload", payload);
  trilha_free(payload);
  return status;
}

static trilha_status add_attempt(void *call, const trilha_outbox_attempt *attempt) {
  TRILHA_JSON_PUT_OBJECT(&((trilha_operation_call *)call)->members, trilha_view_attempt, attempt);
  return TRILHA_OK;
}

/* The answers wait in `rows` until the last attempt is written. */
static trilha_status add_answer(void *call, const trilha_outbox_answer *answer) {
  TRILHA_JSON_PUT_OBJECT(&((trilha_operation_call *)call)->rows, trilha_view_answer, answer);
  return TRILHA_OK;
}

trilha_status trilha_operation_reveal_errors(trilha_operation_call *call, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  trilha_json_open_array(&call->members, "attempts");
  const trilha_status status = trilha_outbox_reveal_attempts(call->outbox, in->message_id, in->user, in->reason,
                                                             add_attempt, add_answer, call, error);
  trilha_json_close_array(&call->members);
  trilha_json_open_array(&call->members, "answers");
  trilha_buffer_add_text(&call->members, trilha_buffer_text(&call->rows));
  trilha_json_close_array(&call->members);
  return status;
}

trilha_status trilha_operation_correct(trilha_operation_call *call, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  const trilha_outbox_correction correction = {.message_id = in->message_id,
                                               .payload = in->payload,
                                               .revision = in->revision,
                                               .user = in->user,
                                               .reason = in->reason,
                                               .dry_run = in->dry_run};
  trilha_outbox_corrected corrected = {0};
  const trilha_status status = trilha_outbox_correct(call->outbox, &correction, &corrected, error);
  if (status == TRILHA_OK) trilha_view_corrected(&call->members, &corrected, in->dry_run);
  trilha_outbox_corrected_done(&corrected);
  return status;
}

trilha_status trilha_operation_record(trilha_operation_call *call, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  const trilha_outbox_receipt receipt = {.message_id = in->message_id,
                                         .destination = in->destination,
                                         .fact = in->fact,
                                         .revision = in->revision,
                                         .operation_id = in->operation_id,
                                         .stated_at = in->stated_at,
                                         .source = trilha_text_of(in->callback ? "callback" : "operator"),
                                         .user = in->user,
                                         .note = in->note};
  bool is_new = false;
  const trilha_status status = trilha_outbox_record(call->outbox, &receipt, &is_new, error);
  trilha_json_put_bool(&call->members, "recorded", is_new);
  return status;
}

trilha_status trilha_operation_cancel(trilha_operation_call *call, trilha_error *error) {
  trilha_view_delayed_cancelled(&call->members, call->in.message_id);
  return trilha_outbox_delayed_cancel(call->outbox, call->in.message_id, call->in.user, call->in.reason, error);
}
