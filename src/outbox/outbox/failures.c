/* outbox/failures: reveals a message's error texts and answers, and finds out what a discard needs. */
#include <stdio.h>

#include "base/cause.h"
#include "base/error.h"
#include "base/uuid.h"
#include "outbox/outbox.h"
#include "store/operator.h"
#include "trilha/repair.h"

#define HIDDEN "the error text is hidden"

/* The stored notice is HIDDEN and a code. In a lane or breaker that failed before 0.8.0, a command follows instead. */
trilha_text trilha_outbox_advise_on_hidden(trilha_text stored, char out[TRILHA_OUTBOX_NOTICE_SIZE]) {
  const size_t status_max = strlen("ended by signal 255; "); /* a program's exit status may precede the notice */
  const char *notice = stored.size == 0 ? NULL : memmem(stored.data, stored.size, HIDDEN, strlen(HIDDEN));
  if (notice == NULL || (size_t)(notice - stored.data) > status_max) return stored;
  snprintf(out, TRILHA_OUTBOX_NOTICE_SIZE, "%.*s" HIDDEN ": run `trilha outbox show ID --errors --reason TEXT`",
           (int)(notice - stored.data), stored.data);
  return trilha_text_of(out);
}

typedef struct revealer {
  trilha_outbox_attempt_visit visit_attempt;
  trilha_outbox_answer_visit visit_answer;
  void *user;
  bool found;
} revealer;

static trilha_status visit_revealed(void *user, const trilha_sql_attempts_reveal_row *row, trilha_error *err) {
  revealer *r = user;
  r->found = true;
  if (row->destination.data == NULL) return TRILHA_OK;
  if (row->has_attempt) {
    const trilha_cause cause = TRILHA_CAUSE_OF_ROW(row);
    const trilha_outbox_attempt attempt = {.destination = row->destination,
                                           .attempt = row->attempt,
                                           .at = row->at,
                                           .worker = row->worker,
                                           .error_code = row->error_code,
                                           .error_text = row->content,
                                           .cause = cause.id.data == NULL ? NULL : &cause};
    return r->visit_attempt(r->user, &attempt);
  }
  const trilha_outbox_answer answer = {.destination = row->destination,
                                       .at = row->at,
                                       .error_code = row->error_code,
                                       .status = row->status,
                                       .duration_ms = !row->has_duration_ms ? -1 : row->duration_ms,
                                       .body = row->content};
  return r->visit_answer(r->user, &answer);
}

static trilha_status normalise_id(trilha_text given, char id[TRILHA_UUID_TEXT_SIZE], trilha_error *error) {
  unsigned char bytes[16];
  trilha_status status = trilha_outbox_read_id(given, bytes, error);
  if (status == TRILHA_OK) trilha_uuid_format(bytes, id);
  return status;
}

trilha_status trilha_outbox_reveal_attempts(trilha_outbox *outbox, trilha_text message_id, trilha_text user_name,
                                            trilha_text reason, trilha_outbox_attempt_visit visit_attempt,
                                            trilha_outbox_answer_visit visit_answer, void *user, trilha_error *error) {
  if (outbox == NULL || visit_attempt == NULL || visit_answer == NULL)
    return trilha_outbox_missing(error, "the outbox and the visitors");
  char id[TRILHA_UUID_TEXT_SIZE];
  trilha_status status = trilha_outbox_check_who(user_name, reason, error);
  if (status == TRILHA_OK) status = normalise_id(message_id, id, error);
  if (status != TRILHA_OK) return status;
  revealer r = {visit_attempt, visit_answer, user, false};
  const trilha_sql_attempts_reveal_params params = {
      .message_id = trilha_text_of(id), .user = user_name, .reason = reason};
  const trilha_statement_call call = trilha_sql_attempts_reveal(&params, visit_revealed, &r);
  status = trilha_statement_on_outbox(outbox->store, call, error);
  if (status != TRILHA_OK || r.found) return status;
  return trilha_error_set(error, TRILHA_NOT_FOUND, "MESSAGE_NOT_FOUND", "this outbox has no message with this id");
}

typedef struct unreconciled {
  int64_t unknown, refused;
} unreconciled;

static trilha_status keep_counts(void *user, const trilha_sql_unreconciled_row *row, trilha_error *err) {
  *(unreconciled *)user = (unreconciled){row->unknown, row->refused};
  return TRILHA_OK;
}

static trilha_status count_heads(trilha_outbox *outbox, trilha_text destination, const trilha_text *message_ids,
                                 size_t count, unreconciled *ret_counts, trilha_error *error) {
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  trilha_buffer_add_char(&json, '[');
  trilha_status status = trilha_outbox_check_destination(destination, error);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    char id[TRILHA_UUID_TEXT_SIZE] = "";
    status = normalise_id(message_ids[i], id, error);
    trilha_buffer_add_format(&json, "%s\"%s\"", i == 0 ? "" : ",", id);
  }
  trilha_buffer_add_char(&json, ']');
  if (status == TRILHA_OK) status = trilha_buffer_check(&json, error);
  if (status != TRILHA_OK || count == 0) return status;
  const trilha_sql_unreconciled_params params = {.destination = destination, .message_ids = trilha_buffer_text(&json)};
  const trilha_statement_call call = trilha_sql_unreconciled(&params, keep_counts, ret_counts);
  return trilha_statement_on_outbox(outbox->store, call, error);
}

trilha_status trilha_outbox_count_unreconciled(trilha_outbox *outbox, trilha_text destination,
                                               const trilha_text *message_ids, size_t count, int64_t *ret_count,
                                               trilha_error *error) {
  if (outbox == NULL || ret_count == NULL || (message_ids == NULL && count > 0))
    return trilha_outbox_missing(error, "the outbox, the ids and ret_count");
  unreconciled counts = {0};
  trilha_status status = count_heads(outbox, destination, message_ids, count, &counts, error);
  if (status == TRILHA_OK) *ret_count = counts.unknown;
  return status;
}

typedef struct answered_visitor {
  trilha_outbox_answered_visit visit;
  void *user;
} answered_visitor;

static trilha_status visit_answered(void *user, const trilha_sql_last_answered_row *row, trilha_error *err) {
  const answered_visitor *v = user;
  return v->visit(v->user, row->destination, row->message_id);
}

trilha_status trilha_outbox_last_answered(trilha_outbox *outbox, trilha_outbox_answered_visit visit, void *user,
                                          trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  answered_visitor visitor = {visit, user};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_last_answered(visit_answered, &visitor), error);
}

trilha_status trilha_outbox_was_refused(trilha_outbox *outbox, trilha_text destination, trilha_text message_id,
                                        bool *ret_refused, trilha_error *error) {
  unreconciled counts = {0};
  trilha_status status = count_heads(outbox, destination, &message_id, 1, &counts, error);
  *ret_refused = counts.refused > 0;
  return status;
}
