/* routes/outbox_delayed: listing the delayed messages of a registered outbox. Never a payload. */
#include "base/error.h"
#include "routes/routes_internal.h"
#include "view/delayed.h"

enum { TENANT, KEY, MESSAGE_TYPE, AGGREGATE_KEY, MESSAGE_ID, OVERDUE, LIMIT, AFTER, COUNT };

static trilha_status add_message(void *user, const trilha_delayed_message *message) {
  TRILHA_JSON_PUT_OBJECT(user, trilha_view_delayed, message);
  return TRILHA_OK;
}

static trilha_status add_schedule(void *user, const trilha_outbox_schedule *schedule) {
  TRILHA_JSON_PUT_OBJECT(user, trilha_view_schedule, schedule);
  return TRILHA_OK;
}

/* The counts and schedules are of the whole outbox, so a request for one tenant gets none. */
static trilha_status add_totals(trilha_buffer *out, trilha_outbox *outbox, trilha_text tenant, trilha_error *error) {
  trilha_delayed_counts counts = {0};
  if (tenant.data != NULL) return TRILHA_OK;
  trilha_status status = trilha_outbox_delayed_count(outbox, &counts, error);
  trilha_json_put_name(out, "counts");
  TRILHA_JSON_PUT_OBJECT(out, trilha_view_delayed_counts, &counts);
  trilha_json_open_array(out, "schedules");
  if (status == TRILHA_OK) status = trilha_outbox_schedules(outbox, add_schedule, out, error);
  trilha_json_close_array(out);
  return status;
}

static trilha_status list(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  const trilha_parameter *p = user;
  const trilha_delayed_filter filter = {.tenant_id = p[TENANT].text,
                                        .key = p[KEY].text,
                                        .message_type = p[MESSAGE_TYPE].text,
                                        .aggregate_key = p[AGGREGATE_KEY].text,
                                        .message_id = p[MESSAGE_ID].text,
                                        .overdue = trilha_text_is(p[OVERDUE].text, "true"),
                                        .after = p[AFTER].text,
                                        .limit = p[LIMIT].number};
  if (p[OVERDUE].given && !filter.overdue && !trilha_text_is(p[OVERDUE].text, "false"))
    return trilha_error_set(error, TRILHA_USAGE, "PARAMETER_INVALID", "overdue must be true or false");
  trilha_buffer *out = &call->answer->body;
  char next[TRILHA_DELAYED_CURSOR_SIZE] = "";
  trilha_view_open_list(out);
  trilha_status status = trilha_outbox_delayed_list(outbox, &filter, add_message, out, next, error);
  trilha_json_close_array(out);
  trilha_json_put_string(out, "proximo", next[0] == '\0' ? NULL : next);
  if (status == TRILHA_OK) status = add_totals(out, outbox, filter.tenant_id, error);
  trilha_json_close(out);
  return status;
}

void trilha_api_outbox_delayed(trilha_call *call) {
  trilha_parameter p[COUNT] = {[TENANT] = {.name = "tenant"},
                               [KEY] = {.name = "key"},
                               [MESSAGE_TYPE] = {.name = "message_type"},
                               [AGGREGATE_KEY] = {.name = "aggregate_key"},
                               [MESSAGE_ID] = {.name = "message_id"},
                               [OVERDUE] = {.name = "overdue"},
                               [LIMIT] = {.name = "limite", .is_number = true, .least = 1},
                               [AFTER] = {.name = "apos"}};
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer_init(&memory, 0);
  if (trilha_api_parameters(call, p, COUNT, &memory) &&
      trilha_api_tenant(call, &p[TENANT].text, "trilha.outbox-message.viewed"))
    trilha_api_with_outbox(call, list, p);
}
