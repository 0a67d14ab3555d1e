/* routes: what operators do to messages of registered outboxes. Nothing here makes a message: a retry keeps it, a
 * correction keeps its identity and its place, a discard gives it up, a receipt tells of it. The library writes who and
 * why in the transaction of the effect. */
#include "routes/routes_internal.h"
#include "view/outbox.h"

enum { PAYLOAD_CHARS_MOST = 1048576, NAME_CHARS_MOST = 255, TIME_CHARS_MOST = 64 };

static trilha_text subject_of(const trilha_call *call) {
  return trilha_text_of(call->caller.identity.subject);
}

/* Reads the body and does it with the outbox of the path. */
static void act(trilha_call *call, trilha_member *members, size_t count, trilha_outbox_work work) {
  trilha_json_document *document = NULL;
  if (!trilha_api_no_parameters(call)) return;
  if (trilha_api_body(call, members, count, &document)) trilha_api_with_outbox(call, work, members);
  trilha_json_document_free(document);
}

/* --- content ----------------------------------------------------------------------------------------------------- */

enum { REVEAL_REASON, REVEAL_REVISION, REVEAL_COUNT };

static trilha_status reveal(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  const trilha_member *m = user;
  char *payload = NULL;
  int64_t revision = 0;
  trilha_status status = trilha_api_check_message(call, outbox, error);
  if (status == TRILHA_OK)
    status = trilha_outbox_reveal(outbox, call->operands[1], m[REVEAL_REVISION].number, subject_of(call),
                                  m[REVEAL_REASON].text, &payload, &revision, error);
  if (status != TRILHA_OK) return status;
  trilha_json_open(&call->answer->body);
  trilha_json_put_number(&call->answer->body, "revision", revision);
  trilha_json_put_string(&call->answer->body, "payload", payload);
  trilha_buffer_add_char(&call->answer->body, '}');
  trilha_free(payload);
  return TRILHA_OK;
}

void trilha_api_outbox_reveal(trilha_call *call) {
  trilha_member m[REVEAL_COUNT] = {
      [REVEAL_REASON] = {.name = "reason", .needed = true},
      [REVEAL_REVISION] = {.name = "revision", .kind = TRILHA_MEMBER_NUMBER},
  };
  act(call, m, REVEAL_COUNT, reveal);
}

enum { CORRECT_PAYLOAD, CORRECT_REASON, CORRECT_REVISION, CORRECT_DRY_RUN, CORRECT_COUNT };

static trilha_status correct(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  const trilha_member *m = user;
  const trilha_outbox_correction correction = {.message_id = call->operands[1],
                                               .payload = m[CORRECT_PAYLOAD].text,
                                               .revision = m[CORRECT_REVISION].number,
                                               .user = subject_of(call),
                                               .reason = m[CORRECT_REASON].text,
                                               .dry_run = m[CORRECT_DRY_RUN].truth};
  trilha_outbox_corrected corrected = {0};
  trilha_status status = trilha_api_check_message(call, outbox, error);
  if (status == TRILHA_OK) status = trilha_outbox_correct(outbox, &correction, &corrected, error);
  if (status != TRILHA_OK) return status;
  TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_view_corrected, &corrected, correction.dry_run);
  trilha_outbox_corrected_done(&corrected);
  return TRILHA_OK;
}

void trilha_api_outbox_correct(trilha_call *call) {
  trilha_member m[CORRECT_COUNT] = {
      [CORRECT_PAYLOAD] = {.name = "payload", .needed = true, .chars_max = PAYLOAD_CHARS_MOST},
      [CORRECT_REASON] = {.name = "reason", .needed = true},
      [CORRECT_REVISION] = {.name = "revision", .kind = TRILHA_MEMBER_NUMBER},
      [CORRECT_DRY_RUN] = {.name = "dry_run", .kind = TRILHA_MEMBER_BOOLEAN},
  };
  act(call, m, CORRECT_COUNT, correct);
}

/* --- what a destination says ------------------------------------------------------------------------------------- */

enum { SAY_DESTINATION, SAY_FACT, SAY_REVISION, SAY_OPERATION, SAY_AT, SAY_NOTE, SAY_COUNT };

static trilha_status record(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  const trilha_member *m = user;
  bool is_new = false;
  const trilha_outbox_receipt receipt = {.message_id = call->operands[1],
                                         .destination = m[SAY_DESTINATION].text,
                                         .fact = m[SAY_FACT].text,
                                         .revision = m[SAY_REVISION].number,
                                         .operation_id = m[SAY_OPERATION].text,
                                         .stated_at = m[SAY_AT].text,
                                         .source = TRILHA_TEXT("operator"),
                                         .user = subject_of(call),
                                         .note = m[SAY_NOTE].text};
  trilha_status status = trilha_api_check_message(call, outbox, error);
  if (status == TRILHA_OK) status = trilha_outbox_record(outbox, &receipt, &is_new, error);
  if (status == TRILHA_OK) TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_json_put_bool, "recorded", is_new);
  return status;
}

void trilha_api_outbox_record(trilha_call *call) {
  trilha_member m[SAY_COUNT] = {
      [SAY_DESTINATION] = {.name = "destination", .needed = true, .chars_max = NAME_CHARS_MOST},
      [SAY_FACT] = {.name = "fact", .needed = true, .chars_max = NAME_CHARS_MOST},
      [SAY_REVISION] = {.name = "revision", .kind = TRILHA_MEMBER_NUMBER},
      [SAY_OPERATION] = {.name = "operation_id", .chars_max = NAME_CHARS_MOST},
      [SAY_AT] = {.name = "stated_at", .chars_max = TIME_CHARS_MOST},
      [SAY_NOTE] = {.name = "note"},
  };
  act(call, m, SAY_COUNT, record);
}

/* --- workers ----------------------------------------------------------------------------------------------------- */

static trilha_status drain(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  const trilha_member *reason = user;
  trilha_status status = trilha_outbox_worker_drain(outbox, call->operands[1], subject_of(call), reason->text, error);
  if (status != TRILHA_OK) return status;
  trilha_buffer_add_char(&call->answer->body, '{');
  trilha_json_put_text(&call->answer->body, "worker", call->operands[1]);
  trilha_json_put_string(&call->answer->body, "done", "asked to drain");
  trilha_buffer_add_char(&call->answer->body, '}');
  return TRILHA_OK;
}

void trilha_api_outbox_drain(trilha_call *call) {
  trilha_member reason = {.name = "reason", .needed = true};
  if (trilha_api_all_tenants(call)) act(call, &reason, 1, drain);
}
