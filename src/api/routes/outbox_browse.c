/* routes/outbox_browse: what is stuck in a registered outbox and why. Never a payload. */
#include <stdio.h>

#include "base/error.h"
#include "routes/routes_internal.h"
#include "story/story.h"
#include "view/operator.h"
#include "view/outbox.h"

#define LIMIT_PARAMETER \
  { .name = "limite", .is_number = true, .least = 1 }

static trilha_buffer *begin_rows(trilha_call *call) {
  return trilha_view_open_list(&call->answer->body);
}

static trilha_status end_rows(trilha_call *call, trilha_status status) {
  trilha_view_close_list(&call->answer->body);
  return status;
}

static trilha_status end_page(trilha_call *call, trilha_status status, const char *next) {
  trilha_json_close_array(&call->answer->body);
  trilha_json_put_string(&call->answer->body, "proximo", next[0] == '\0' ? NULL : next);
  trilha_json_close(&call->answer->body);
  return status;
}

/* --- routes and destinations -------------------------------------------------------------------------------------- */

static trilha_status add_route(void *user, trilha_text type_pattern, trilha_text destination) {
  TRILHA_JSON_PUT_OBJECT(user, trilha_view_route, type_pattern, destination);
  return TRILHA_OK;
}

static trilha_status list_routes(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  return end_rows(call, trilha_outbox_routes(outbox, add_route, begin_rows(call), error));
}

void trilha_api_outbox_routes(trilha_call *call) {
  if (trilha_api_no_parameters(call) && trilha_api_all_tenants(call)) trilha_api_with_outbox(call, list_routes, NULL);
}

static trilha_status add_destination(void *user, const trilha_outbox_destination *destination) {
  TRILHA_JSON_PUT_OBJECT(user, trilha_view_destination, destination);
  return TRILHA_OK;
}

static trilha_status list_destinations(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  return end_rows(call, trilha_outbox_destinations(outbox, add_destination, begin_rows(call), error));
}

void trilha_api_outbox_destinations(trilha_call *call) {
  if (trilha_api_no_parameters(call) && trilha_api_all_tenants(call))
    trilha_api_with_outbox(call, list_destinations, NULL);
}

/* --- lanes -------------------------------------------------------------------------------------------------------- */

/* Runs `work` on the parameters, of which the first is the tenant. `action` is audited for a view of all tenants. */
static void for_tenant(trilha_call *call, trilha_parameter *p, size_t count, const char *action,
                       trilha_outbox_work work) {
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer_init(&memory, 0);
  if (trilha_api_parameters(call, p, count, &memory) && trilha_api_tenant(call, &p[0].text, action))
    trilha_api_with_outbox(call, work, p);
}

static trilha_status add_group(void *user, const trilha_outbox_blocked_group *group) {
  TRILHA_JSON_PUT_OBJECT(user, trilha_view_blocked_group, group);
  return TRILHA_OK;
}

static trilha_status list_blocked(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  const trilha_parameter *tenant = user, *by = tenant + 1;
  const trilha_status status = trilha_api_check_grouping(by->text, error);
  if (status != TRILHA_OK) return status;
  const trilha_outbox_blocked_filter filter = {.tenant_id = tenant->text, .by_cause = by->given};
  return end_rows(call, trilha_outbox_blocked(outbox, &filter, add_group, begin_rows(call), error));
}

/* The groups name no message, and like the breakers only paused or failing tenants. They are not audited. */
void trilha_api_outbox_blocked(trilha_call *call) {
  trilha_parameter p[] = {{.name = "tenant"}, {.name = "by"}};
  for_tenant(call, p, sizeof p / sizeof p[0], NULL, list_blocked);
}

static trilha_status add_lane(void *user, const trilha_outbox_lane *lane) {
  TRILHA_JSON_PUT_OBJECT(user, trilha_view_lane, lane);
  return TRILHA_OK;
}

static trilha_status show_lane(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  const trilha_parameter *p = user;
  if (p[0].text.data == NULL || !p[1].given || !p[2].given)
    return trilha_error_set(error, TRILHA_USAGE, "PARAMETER_INVALID",
                            "tenant, aggregate_type and aggregate_key are required");
  const trilha_outbox_lanes_filter filter = {
      .tenant_id = p[0].text, .aggregate_type = p[1].text, .aggregate_key = p[2].text, .with_wait_reasons = true};
  return end_page(call, trilha_outbox_lanes(outbox, &filter, add_lane, begin_rows(call), error), "");
}

void trilha_api_outbox_lane(trilha_call *call) {
  trilha_parameter p[] = {{.name = "tenant"}, {.name = "aggregate_type"}, {.name = "aggregate_key"}};
  for_tenant(call, p, sizeof p / sizeof p[0], NULL, show_lane);
}

typedef struct tenant_list {
  trilha_buffer *out;
  struct {
    char destination[64];
    int64_t quota;
  } quotas[TRILHA_OUTBOX_DESTINATIONS_MAX];
  size_t count;
} tenant_list;

static trilha_status keep_quota(void *user, const trilha_outbox_quota *quota) {
  tenant_list *list = user;
  if (quota->tenant_id.data != NULL || list->count == TRILHA_OUTBOX_DESTINATIONS_MAX) return TRILHA_OK;
  snprintf(list->quotas[list->count].destination, sizeof list->quotas[0].destination, "%.*s",
           (int)quota->destination.size, quota->destination.data);
  list->quotas[list->count++].quota = quota->quota;
  return TRILHA_OK;
}

static trilha_status add_tenant(void *user, const trilha_outbox_tenant *tenant) {
  const tenant_list *list = user;
  int64_t quota = -1;
  for (size_t i = 0; i < list->count; i++)
    if (trilha_text_is(tenant->destination, list->quotas[i].destination)) quota = list->quotas[i].quota;
  TRILHA_JSON_PUT_OBJECT(list->out, trilha_view_tenant, tenant, quota);
  return TRILHA_OK;
}

static trilha_status list_tenants(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  const trilha_parameter *p = user;
  tenant_list list = {.out = begin_rows(call)};
  trilha_status status = trilha_outbox_quotas(outbox, keep_quota, &list, error);
  if (status == TRILHA_OK) status = trilha_outbox_tenants(outbox, p[0].text, p[1].number, add_tenant, &list, error);
  return end_rows(call, status);
}

void trilha_api_outbox_tenants(trilha_call *call) {
  trilha_parameter p[] = {{.name = "tenant"}, LIMIT_PARAMETER};
  for_tenant(call, p, sizeof p / sizeof p[0], "trilha.outbox-lane.viewed", list_tenants);
}

/* --- messages ----------------------------------------------------------------------------------------------------- */

enum {
  TENANT,
  AGGREGATE_TYPE,
  AGGREGATE_KEY,
  MESSAGE_TYPE,
  CORRELATION,
  DESTINATION,
  ID_PREFIX,
  STATUS,
  FROM,
  TO,
  LIMIT,
  AFTER,
  COUNT
};

typedef struct message_list {
  trilha_buffer *out;
  trilha_buffer undelivered; /* their ids, as an open JSON array */
} message_list;

static trilha_status add_message(void *user, const trilha_outbox_message_summary *message) {
  message_list *list = user;
  TRILHA_JSON_PUT_OBJECT(list->out, trilha_view_message_summary, message);
  for (size_t i = 0; i < message->delivery_count; i++)
    if (!trilha_text_is(message->deliveries[i].status, "Dispatched"))
      trilha_json_put_item(&list->undelivered, message->message_id);
  return TRILHA_OK;
}

/* The list is still of use without the causes, which an outbox has only after its upgrade. */
static void add_causes(message_list *list, trilha_outbox *outbox) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_story_step *steps = NULL;
  trilha_json_close_array(&list->undelivered);
  const trilha_text ids = trilha_buffer_text(&list->undelivered);
  if (!trilha_text_is(ids, "[]") &&
      trilha_story_read_messages(outbox, ids, (trilha_text){0}, &arena, &steps, &(trilha_error){0}) == TRILHA_OK)
    trilha_story_view_causes(list->out, steps);
}

static trilha_status search_messages(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  const trilha_parameter *p = user;
  const trilha_outbox_messages_filter filter = {.tenant_id = p[TENANT].text,
                                                .aggregate_type = p[AGGREGATE_TYPE].text,
                                                .aggregate_key = p[AGGREGATE_KEY].text,
                                                .message_type = p[MESSAGE_TYPE].text,
                                                .correlation_id = p[CORRELATION].text,
                                                .destination = p[DESTINATION].text,
                                                .id_prefix = p[ID_PREFIX].text,
                                                .after = p[AFTER].text,
                                                .limit = p[LIMIT].number,
                                                .status = p[STATUS].text,
                                                .from = p[FROM].text,
                                                .to = p[TO].text};
  char next[TRILHA_OUTBOX_CURSOR_SIZE] = "";
  message_list list = {.out = begin_rows(call)};
  trilha_buffer_add_char(&list.undelivered, '[');
  const trilha_status status = trilha_outbox_messages(outbox, &filter, add_message, &list, next, error);
  trilha_json_close_array(list.out);
  trilha_json_open_array(list.out, "failures");
  if (status == TRILHA_OK) add_causes(&list, outbox);
  trilha_buffer_done(&list.undelivered);
  return end_page(call, status, next);
}

void trilha_api_outbox_messages(trilha_call *call) {
  trilha_parameter p[COUNT] = {[TENANT] = {.name = "tenant"},
                               [AGGREGATE_TYPE] = {.name = "aggregate_type"},
                               [AGGREGATE_KEY] = {.name = "aggregate_key"},
                               [MESSAGE_TYPE] = {.name = "message_type"},
                               [CORRELATION] = {.name = "correlation_id"},
                               [DESTINATION] = {.name = "destination"},
                               [ID_PREFIX] = {.name = "id_prefix"},
                               [STATUS] = {.name = "status"},
                               [FROM] = {.name = "from"},
                               [TO] = {.name = "to"},
                               [LIMIT] = LIMIT_PARAMETER,
                               [AFTER] = {.name = "apos"}};
  for_tenant(call, p, COUNT, "trilha.outbox-message.viewed", search_messages);
}

static trilha_status add_attempt(void *user, const trilha_outbox_attempt *attempt) {
  TRILHA_JSON_PUT_OBJECT(user, trilha_view_attempt, attempt);
  return TRILHA_OK;
}

static trilha_status list_attempts(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  trilha_status status = trilha_api_check_message(call, outbox, error);
  if (status != TRILHA_OK) return status;
  return end_rows(call, trilha_outbox_attempts(outbox, call->operands[1], add_attempt, begin_rows(call), error));
}

void trilha_api_outbox_attempts(trilha_call *call) {
  if (trilha_api_no_parameters(call)) trilha_api_with_outbox(call, list_attempts, NULL);
}

/* --- the trail ---------------------------------------------------------------------------------------------------- */

static trilha_status add_entry(void *user, const trilha_outbox_trail_entry *entry) {
  TRILHA_JSON_PUT_OBJECT(user, trilha_view_trail_entry, entry);
  return TRILHA_OK;
}

static trilha_status list_trail(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  const trilha_trail_filter *filter = user;
  char next[TRILHA_OUTBOX_CURSOR_SIZE] = "";
  trilha_status status = filter->message_id.data == NULL ? TRILHA_OK : trilha_api_check_message(call, outbox, error);
  if (status == TRILHA_OK)
    status = trilha_outbox_trail_search(outbox, filter, add_entry, begin_rows(call), next, error);
  return end_page(call, status, next);
}

/* A message's trail is short, and has no filters. */
static void answer_trail(trilha_call *call, trilha_text message_id) {
  trilha_parameter p[] = {LIMIT_PARAMETER,  {.name = "apos"}, {.name = "action"},
                          {.name = "user"}, {.name = "from"}, {.name = "to"}};
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer_init(&memory, 0);
  if (!trilha_api_parameters(call, p, message_id.data != NULL ? 2 : sizeof p / sizeof p[0], &memory)) return;
  trilha_trail_filter filter = {message_id, p[2].text, p[3].text, p[4].text, p[5].text, p[1].text, p[0].number};
  trilha_api_with_outbox(call, list_trail, &filter);
}

void trilha_api_outbox_operations(trilha_call *call) {
  if (trilha_api_all_tenants(call)) answer_trail(call, (trilha_text){0});
}

void trilha_api_outbox_message_operations(trilha_call *call) {
  answer_trail(call, call->operands[1]);
}
