/* routes/log_act: retrying chosen dead letters, pausing consumers and moving cursors. The library writes each audit row
 * in the transaction of its change. */
#include "base/error.h"
#include "base/position_name.h"
#include "routes/routes_internal.h"
#include "view/kafka.h"
#include "view/operator.h"

enum { COLONY_CHARS = 100, TYPE_CHARS = 300, POSITION_CHARS = 40, GROUP_ERROR_CHARS = 200 };

void trilha_api_act_on_log(trilha_call *call, trilha_member *members, size_t count, trilha_log_work work) {
  trilha_json_document *document = NULL;
  trilha_error error = {0};
  if (trilha_api_no_parameters(call) && trilha_api_body(call, members, count, &document)) {
    if (work(call, members, &error) == TRILHA_OK) {
      trilha_answer_json(call);
    } else {
      trilha_api_write_failed(call, TRILHA_API_LOG, &error);
    }
  }
  trilha_json_document_free(document);
}

static trilha_text subject_of(const trilha_call *call) {
  return trilha_text_of(call->caller.identity.subject);
}

bool trilha_api_is_dry_run(const trilha_member *dry_run) {
  return !dry_run->given || dry_run->truth;
}

/* --- dead letters ------------------------------------------------------------------------------------------------- */

static trilha_status retry(trilha_call *call, trilha_dead_letters_retry_options options, trilha_error *error) {
  trilha_dead_letters_retried retried = {0};
  options.user = subject_of(call);
  const trilha_status status = call->host->retry_dead_letters(call, options, &retried, error);
  if (status == TRILHA_OK) TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_view_retried, &retried, options.dry_run);
  return status;
}

enum { RETRY_COLONY, RETRY_ERROR, RETRY_CAUSE, RETRY_AFTER, RETRY_LIMIT, RETRY_REASON, RETRY_DRY_RUN, RETRY_MEMBERS };

static trilha_status retry_many(trilha_call *call, const trilha_member *m, trilha_error *error) {
  int64_t after = 0;
  const trilha_status status = trilha_operation_read_after(m[RETRY_AFTER].text, &after, error);
  if (status != TRILHA_OK) return status;
  return retry(call,
               (trilha_dead_letters_retry_options){.colonia = m[RETRY_COLONY].text,
                                                   .error = m[RETRY_ERROR].text,
                                                   .cause = m[RETRY_CAUSE].text,
                                                   .after_id = after,
                                                   .limit = m[RETRY_LIMIT].number,
                                                   .reason = m[RETRY_REASON].text,
                                                   .dry_run = trilha_api_is_dry_run(&m[RETRY_DRY_RUN])},
               error);
}

void trilha_api_letters_retry(trilha_call *call) {
  trilha_member m[RETRY_MEMBERS] = {[RETRY_COLONY] = {.name = "colonia", .needed = true, .chars_max = COLONY_CHARS},
                                    [RETRY_ERROR] = {.name = "error", .chars_max = GROUP_ERROR_CHARS},
                                    [RETRY_CAUSE] = {.name = "cause"},
                                    [RETRY_AFTER] = {.name = "after"},
                                    [RETRY_LIMIT] = {.name = "limit", .kind = TRILHA_MEMBER_NUMBER},
                                    [RETRY_REASON] = {.name = "reason", .needed = true},
                                    [RETRY_DRY_RUN] = {.name = "dry_run", .kind = TRILHA_MEMBER_BOOLEAN}};
  trilha_api_act_on_log(call, m, RETRY_MEMBERS, retry_many);
}

static trilha_status retry_one(trilha_call *call, const trilha_member *reason, trilha_error *error) {
  int64_t id = 0;
  if (!trilha_operation_read_digits(call->operands[0], &id) || id == 0)
    return trilha_error_set(error, TRILHA_INVALID, "ID_INVALID", "a dead letter's id is a number from 1");
  return retry(call, (trilha_dead_letters_retry_options){.id = id, .reason = reason->text}, error);
}

void trilha_api_letter_retry(trilha_call *call) {
  trilha_member reason = {.name = "reason", .needed = true};
  trilha_api_act_on_log(call, &reason, 1, retry_one);
}

/* --- consumers ---------------------------------------------------------------------------------------------------- */

static trilha_status set_paused(trilha_call *call, bool paused, trilha_text reason, trilha_error *error) {
  bool changed = false;
  trilha_status status =
      trilha_consumer_set_paused(call->log, call->operands[0], paused, subject_of(call), reason, &changed, error);
  if (status == TRILHA_OK)
    TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_view_pause_change, call->operands[0], paused, changed);
  return status;
}

static trilha_status pause_colony(trilha_call *call, const trilha_member *reason, trilha_error *error) {
  return set_paused(call, true, reason->text, error);
}

static trilha_status resume_colony(trilha_call *call, const trilha_member *reason, trilha_error *error) {
  return set_paused(call, false, reason->text, error);
}

void trilha_api_consumer_pause(trilha_call *call) {
  trilha_member reason = {.name = "reason", .needed = true};
  trilha_api_act_on_log(call, &reason, 1, pause_colony);
}

void trilha_api_consumer_resume(trilha_call *call) {
  trilha_member reason = {.name = "reason", .needed = true};
  trilha_api_act_on_log(call, &reason, 1, resume_colony);
}

enum { MOVE_TYPE, MOVE_AFTER, MOVE_REASON, MOVE_DRY_RUN, MOVE_GROUP, MOVE_MEMBERS };

static trilha_status read_position(trilha *handle, trilha_text text, int64_t *ret_after, trilha_error *error) {
  if (trilha_text_is(text, "end")) return trilha_last_sequence(handle, ret_after, error);
  if (trilha_text_is(text, "start") || trilha_operation_read_digits(text, ret_after)) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_INVALID, "REQUEST_INVALID",
                          "after must be a sequence in a string, start or end");
}

typedef struct partition_move {
  trilha_call *call;
  bool dry_run;
} partition_move;

static trilha_status answer_moved(void *user, const trilha_kafka_moved *moved) {
  const partition_move *m = user;
  TRILHA_JSON_PUT_OBJECT(&m->call->answer->body, trilha_view_kafka_moved, m->call->operands[0], moved, m->dry_run);
  return TRILHA_OK;
}

static trilha_status move_partition(trilha_call *call, const trilha_member *m, trilha_error *error) {
  partition_move move = {call, trilha_api_is_dry_run(&m[MOVE_DRY_RUN])};
  const trilha_kafka_move_options options = {.colonia = call->operands[0],
                                             .grupo = m[MOVE_GROUP].text,
                                             .tipo = m[MOVE_TYPE].text,
                                             .to = m[MOVE_AFTER].text,
                                             .user = subject_of(call),
                                             .reason = m[MOVE_REASON].text,
                                             .dry_run = move.dry_run};
  if (trilha_position_name_parse(options.tipo).partition == TRILHA_ALL_PARTITIONS)
    return trilha_error_set(error, TRILHA_INVALID, "REQUEST_INVALID",
                            "tipo must name one partition: kafka:TOPIC/PARTITION");
  return trilha_kafka_move_position(call->log, &options, answer_moved, &move, error);
}

static trilha_status move_cursor(trilha_call *call, const trilha_member *m, trilha_error *error) {
  trilha *handle = call->log;
  const trilha_text colony = call->operands[0], type = m[MOVE_TYPE].text;
  const bool dry_run = trilha_api_is_dry_run(&m[MOVE_DRY_RUN]);
  trilha_cursor_preview preview = {0};
  if (trilha_position_name_parse(type).feed == TRILHA_FEED_KAFKA &&
      trilha_consumer_preview_cursor(handle, colony, type, 0, &preview, NULL) == TRILHA_NOT_FOUND)
    return move_partition(call, m, error);
  int64_t after = 0;
  trilha_status status = read_position(handle, m[MOVE_AFTER].text, &after, error);
  if (status == TRILHA_OK) status = trilha_consumer_preview_cursor(handle, colony, type, after, &preview, error);
  if (status == TRILHA_OK && !dry_run)
    status = trilha_consumer_set_cursor(handle, colony, type, after, subject_of(call), m[MOVE_REASON].text, error);
  if (status == TRILHA_OK)
    TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_view_cursor_move, colony, type, after, &preview, dry_run);
  return status;
}

void trilha_api_consumer_cursor(trilha_call *call) {
  trilha_member m[MOVE_MEMBERS] = {[MOVE_TYPE] = {.name = "tipo", .needed = true, .chars_max = TYPE_CHARS},
                                   [MOVE_AFTER] = {.name = "after", .needed = true, .chars_max = POSITION_CHARS},
                                   [MOVE_GROUP] = {.name = "grupo", .chars_max = COLONY_CHARS},
                                   [MOVE_REASON] = {.name = "reason", .needed = true},
                                   [MOVE_DRY_RUN] = {.name = "dry_run", .kind = TRILHA_MEMBER_BOOLEAN}};
  trilha_api_act_on_log(call, m, MOVE_MEMBERS, move_cursor);
}
