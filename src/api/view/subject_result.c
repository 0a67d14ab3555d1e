/* view/subject_result: a report, an export or an erasure as one JSON object. */
#include "view/subject.h"

typedef struct collection {
  trilha_buffer records;
  bool hides_causes;
} collection;

static trilha_status add_record(void *user, const trilha_subject_record *record) {
  collection *c = user;
  trilha_buffer *out = &c->records;
  if (c->hides_causes && record->code != NULL) {
    trilha_json_open(out);
    trilha_json_put_string(out, "state", record->state);
    if (record->id != NULL) trilha_json_put_string(out, "message_id", record->id);
    trilha_json_put_string(out, "code", record->code);
    trilha_json_put_string(out, "kind", record->kind);
    if (record->source != NULL) trilha_json_put_string(out, "source", record->source);
    trilha_json_close(out);
  } else if (record->json.data != NULL) {
    if (out->size > 1) trilha_buffer_add_char(out, ',');
    trilha_buffer_add_text(out, record->json);
  }
  return out->failed;
}

trilha_status trilha_view_subject_result(trilha_buffer *out, const trilha_view_subject_call *call,
                                         trilha_error *error) {
  collection c = {.hides_causes = call->hides_causes};
  trilha_erasure erasure = {0};
  trilha_subject_scope scope = call->scope;
  scope.visit = add_record;
  scope.user = &c;
  trilha_buffer_add_char(&c.records, '[');
  trilha_status status = call->erases ? trilha_subject_erase_all(call->handle, &call->request, &scope, &erasure, error)
                                      : trilha_subject_search(call->handle, &call->request, &scope, error);
  trilha_buffer_add_char(&c.records, ']');
  if (c.records.failed != TRILHA_OK) {
    status = trilha_buffer_check(&c.records, error);
  } else if (status == TRILHA_OK || strcmp(error->code, "SUBJECT_INCOMPLETE") == 0) {
    trilha_json_open(out);
    if (call->erases) trilha_view_erasure(out, &erasure, call->request.dry_run);
    trilha_json_put_bool(out, "complete", status == TRILHA_OK && !call->lacks_outbox);
    trilha_json_put_raw(out, "records", trilha_buffer_text(&c.records));
    trilha_json_close(out);
  }
  trilha_buffer_done(&c.records);
  return status == TRILHA_OK ? trilha_buffer_check(out, error) : status;
}
