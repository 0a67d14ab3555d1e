/* routes: the audit trail. */
#include "routes/routes_internal.h"
#include "trilha/audit.h"
#include "view/log.h"

static void answer_records(trilha_call *call, const trilha_audit_records *records) {
  trilha_buffer *out = trilha_view_open_list(&call->answer->body);
  for (size_t i = 0; i < records->count; i++) TRILHA_JSON_PUT_OBJECT(out, trilha_view_audit_record, &records->items[i]);
  trilha_json_close_array(out);
  trilha_view_next(out, records->next_after);
  trilha_json_close(out);
  trilha_answer_json(call);
}

void trilha_api_audit(trilha_call *call) {
  enum { ACTION, ENTITY, ENTITY_ID, FROM, TO, LIMITE, APOS, COUNT };
  trilha_parameter p[COUNT] = {
      [ACTION] = {.name = "action"},
      [ENTITY] = {.name = "entity"},
      [ENTITY_ID] = {.name = "entity_id"},
      [FROM] = {.name = "from"},
      [TO] = {.name = "to"},
      [LIMITE] = {.name = "limite", .is_number = true, .least = 1},
      [APOS] = {.name = "apos", .is_number = true},
  };
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer_init(&memory, 0);
  if (!trilha_api_parameters(call, p, COUNT, &memory)) return;
  trilha_audit_filter filter = {.action = p[ACTION].text,
                                .entity = p[ENTITY].text,
                                .entity_id = p[ENTITY_ID].text,
                                .from = p[FROM].text,
                                .to = p[TO].text,
                                .after_id = p[APOS].number,
                                .limite = p[LIMITE].number};
  trilha_audit_records *records = NULL;
  trilha_error error = {0};
  if (trilha_audit_list(call->log, &filter, &records, &error) != TRILHA_OK) {
    trilha_answer_error(call, &error);
    return;
  }
  answer_records(call, records);
  trilha_audit_records_free(records);
}
