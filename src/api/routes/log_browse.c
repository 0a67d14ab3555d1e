/* routes/log_browse: searches of the event log, its dead letters, handlers and audit trail. */
#include "base/error.h"
#include "routes/routes_internal.h"
#include "view/cause.h"
#include "view/log.h"
#include "view/operator.h"
#include "view/repair.h"

#define NUMBER(word, from) \
  { .name = (word), .is_number = true, .least = (from) }

/* Reads the parameters into `memory` and opens the list. NULL: a 400 was answered. */
static trilha_buffer *begin(trilha_call *call, trilha_parameter *parameters, size_t count, trilha_buffer *memory) {
  trilha_buffer_init(memory, 0);
  if (!trilha_api_parameters(call, parameters, count, memory)) return NULL;
  return trilha_view_open_list(&call->answer->body);
}

static void end_rows(trilha_buffer *out, int64_t next) {
  trilha_json_close_array(out);
  trilha_view_next(out, next);
}

static void answer(trilha_call *call, trilha_status status, const trilha_error *error) {
  trilha_json_close(&call->answer->body);
  trilha_answer_result(call, status, error);
}

void trilha_api_events_search(trilha_call *call) {
  enum { TYPE, ORIGIN, CORRELATION, TENANT, AGGREGATE_TYPE, AGGREGATE_KEY, START, END, SINCE, LIMIT, AFTER, COUNT };
  trilha_parameter p[COUNT] = {[TYPE] = {.name = "tipo"},
                               [ORIGIN] = {.name = "origem"},
                               [CORRELATION] = {.name = "correlacao_id"},
                               [TENANT] = {.name = "tenant"},
                               [AGGREGATE_TYPE] = {.name = "aggregate_type"},
                               [AGGREGATE_KEY] = {.name = "aggregate_key"},
                               [START] = {.name = "timestamp_inicio"},
                               [END] = {.name = "timestamp_fim"},
                               [SINCE] = NUMBER("since", 0),
                               [LIMIT] = NUMBER("limite", 1),
                               [AFTER] = NUMBER("apos", 1)};
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer *out = begin(call, p, COUNT, &memory);
  if (out == NULL) return;
  const trilha_events_browse_filter filter = {.tipo = p[TYPE].text,
                                              .origem = p[ORIGIN].text,
                                              .correlacao_id = p[CORRELATION].text,
                                              .tenant_id = p[TENANT].text,
                                              .aggregate_type = p[AGGREGATE_TYPE].text,
                                              .aggregate_key = p[AGGREGATE_KEY].text,
                                              .from = p[START].text,
                                              .to = p[END].text,
                                              .since = p[SINCE].number,
                                              .before = p[AFTER].number,
                                              .limit = p[LIMIT].number};
  trilha_error error = {0};
  int64_t next = 0, newest = 0;
  trilha_status status = trilha_events_browse(call->log, &filter, trilha_view_event, out, &next, &newest, &error);
  end_rows(out, next);
  trilha_json_put_sequence(out, "last_sequence", newest);
  answer(call, status, &error);
}

static trilha_status add_audit_record(void *user, const trilha_audit_record *record) {
  TRILHA_JSON_PUT_OBJECT(user, trilha_view_audit_record, record);
  return TRILHA_OK;
}

void trilha_api_audit_search(trilha_call *call) {
  enum { ACTION, ENTITY, ENTITY_ID, USER, CHANGES_ONLY, START, END, LIMIT, AFTER, COUNT };
  trilha_parameter p[COUNT] = {[ACTION] = {.name = "action"},
                               [ENTITY] = {.name = "entity"},
                               [ENTITY_ID] = {.name = "entity_id"},
                               [USER] = {.name = "user"},
                               [CHANGES_ONLY] = {.name = "changes_only"},
                               [START] = {.name = "from"},
                               [END] = {.name = "to"},
                               [LIMIT] = NUMBER("limite", 1),
                               [AFTER] = NUMBER("apos", 1)};
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer *out = begin(call, p, COUNT, &memory);
  if (out == NULL) return;
  const trilha_audit_browse_filter filter = {.action = p[ACTION].text,
                                             .entity = p[ENTITY].text,
                                             .entity_id = p[ENTITY_ID].text,
                                             .user = p[USER].text,
                                             .from = p[START].text,
                                             .to = p[END].text,
                                             .before = p[AFTER].number,
                                             .limit = p[LIMIT].number,
                                             .changes_only = trilha_text_is(p[CHANGES_ONLY].text, "true")};
  if (p[CHANGES_ONLY].given && !filter.changes_only && !trilha_text_is(p[CHANGES_ONLY].text, "false")) {
    trilha_answer_problem(call->answer, 400, "PARAMETER_INVALID", "changes_only must be true or false");
    return;
  }
  trilha_error error = {0};
  int64_t next = 0;
  trilha_status status = trilha_audit_browse(call->log, &filter, add_audit_record, out, &next, &error);
  end_rows(out, next);
  answer(call, status, &error);
}

static trilha_status add_action(void *out, trilha_text action) {
  TRILHA_JSON_PUT_OBJECT(out, trilha_json_put_text, "action", action);
  return TRILHA_OK;
}

void trilha_api_audit_actions(trilha_call *call) {
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer *out = begin(call, NULL, 0, &memory);
  if (out == NULL) return;
  trilha_error error = {0};
  const trilha_status status = trilha_audit_actions(call->log, add_action, out, &error);
  trilha_json_close_array(out);
  answer(call, status, &error);
}

typedef struct dead_letter_page {
  trilha_buffer *out;
  int64_t ids[TRILHA_BROWSE_ROWS_MAX];
  size_t count;
} dead_letter_page;

static trilha_status add_dead_letter(void *user, const trilha_dead_letter *dead_letter) {
  dead_letter_page *page = user;
  TRILHA_JSON_PUT_OBJECT(page->out, trilha_view_dead_letter, dead_letter);
  if (page->count < TRILHA_BROWSE_ROWS_MAX) page->ids[page->count++] = dead_letter->id;
  return TRILHA_OK;
}

static trilha_status add_dismissal(void *user, const trilha_dismissal *dismissal) {
  TRILHA_JSON_PUT_OBJECT(user, trilha_view_dismissal, dismissal);
  return TRILHA_OK;
}

static trilha_status add_cause(void *out, int64_t id, const trilha_cause *cause) {
  trilha_json_open(out);
  trilha_json_put_sequence(out, "id", id);
  trilha_view_cause(out, cause);
  trilha_json_close(out);
  return TRILHA_OK;
}

void trilha_api_letters_search(trilha_call *call) {
  enum { COLONY, ERROR_TEXT, CAUSE, STATUS, CORRELATION, LIMIT, AFTER, COUNT };
  trilha_parameter p[COUNT] = {
      [COLONY] = {.name = "colonia"}, [ERROR_TEXT] = {.name = "error"},          [CAUSE] = {.name = "cause"},
      [STATUS] = {.name = "status"},  [CORRELATION] = {.name = "correlacao_id"}, [LIMIT] = NUMBER("limite", 1),
      [AFTER] = NUMBER("apos", 1)};
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer *out = begin(call, p, COUNT, &memory);
  if (out == NULL) return;
  const trilha_dead_letters_browse_filter filter = {.colonia = p[COLONY].text,
                                                    .correlacao_id = p[CORRELATION].text,
                                                    .error = p[ERROR_TEXT].text,
                                                    .cause = p[CAUSE].text,
                                                    .status = p[STATUS].text,
                                                    .before = p[AFTER].number,
                                                    .limit = p[LIMIT].number};
  trilha_error error = {0};
  int64_t next = 0;
  dead_letter_page page = {.out = out};
  trilha_status status = trilha_dead_letters_browse(call->log, &filter, add_dead_letter, &page, &next, &error);
  end_rows(out, next);
  trilha_json_open_array(out, "dismissals");
  if (status == TRILHA_OK)
    status = trilha_dead_letter_dismissals(call->log, page.ids, page.count, add_dismissal, out, &error);
  trilha_json_close_array(out);
  trilha_json_open_array(out, "causes");
  if (status == TRILHA_OK) status = trilha_dead_letter_causes(call->log, page.ids, page.count, add_cause, out, &error);
  trilha_json_close_array(out);
  answer(call, status, &error);
}

static trilha_status add_group(void *user, const trilha_dead_letter_group *group) {
  TRILHA_JSON_PUT_OBJECT(user, trilha_view_dead_letter_group, group);
  return TRILHA_OK;
}

trilha_status trilha_api_check_grouping(trilha_text by, trilha_error *error) {
  if (by.data == NULL || trilha_text_is(by, "cause")) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_USAGE, "PARAMETER_INVALID", "by must be cause, or be left out");
}

void trilha_api_letter_groups(trilha_call *call) {
  enum { COLONY, BY, ERROR_TEXT, STATUS, COUNT };
  trilha_parameter p[COUNT] = {[COLONY] = {.name = "colonia"},
                               [BY] = {.name = "by"},
                               [ERROR_TEXT] = {.name = "error"},
                               [STATUS] = {.name = "status"}};
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer *out = begin(call, p, COUNT, &memory);
  if (out == NULL) return;
  trilha_error error = {0};
  trilha_status status = trilha_api_check_grouping(p[BY].text, &error);
  const trilha_dead_letter_groups_filter filter = {.colonia = p[COLONY].text, .by_cause = p[BY].given};
  if (status == TRILHA_OK)
    status =
        trilha_dead_letter_groups_of(call->log, &filter, p[ERROR_TEXT].text, p[STATUS].text, add_group, out, &error);
  trilha_json_close_array(out);
  answer(call, status, &error);
}

typedef struct handler_list {
  trilha_buffer *out;
  trilha_text tipo; /* absent: any */
} handler_list;

static trilha_status add_handler(void *user, const trilha_handler_guarantee *handler) {
  const handler_list *list = user;
  if (list->tipo.data == NULL || trilha_text_equal(list->tipo, handler->tipo))
    TRILHA_JSON_PUT_OBJECT(list->out, trilha_view_handler, handler);
  return TRILHA_OK;
}

void trilha_api_handlers(trilha_call *call) {
  trilha_parameter type = {.name = "tipo"};
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer *out = begin(call, &type, 1, &memory);
  if (out == NULL) return;
  handler_list list = {out, type.text};
  trilha_error error = {0};
  trilha_status status = trilha_handlers_list(call->log, add_handler, &list, &error);
  trilha_json_close_array(out);
  answer(call, status, &error);
}
