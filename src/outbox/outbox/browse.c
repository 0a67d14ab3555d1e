/* outbox/browse: the public API of trilha/outbox_browse.h. */
#include "trilha/browse.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/moment.h"
#include "base/sized.h"
#include "base/uuid.h"
#include "outbox/outbox.h"
#include "store/operator.h"
#include "trilha/outbox_browse.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static trilha_status run(trilha_outbox *outbox, trilha_statement statement, const trilha_value *values, size_t count,
                         trilha_cells_visit visit, void *user, trilha_error *err) {
  const trilha_statement_call call = {statement, values, count, visit, user};
  return trilha_statement_on_outbox(outbox->store, &call, err);
}

static trilha_status message_value(trilha_text message_id, char room[TRILHA_UUID_TEXT_SIZE], trilha_value *ret_value,
                                   trilha_error *err) {
  unsigned char id[16];
  trilha_status status = trilha_outbox_read_id(message_id, id, err);
  if (status != TRILHA_OK) return status;
  trilha_uuid_format(id, room);
  *ret_value = trilha_value_text(trilha_text_of(room));
  return TRILHA_OK;
}

static trilha_status bad_cursor(trilha_error *err) {
  return trilha_error_set(err, TRILHA_INVALID, "PLACE_INVALID",
                          "invalid pagination cursor: pass the one that the previous page of this list returned");
}

/* --- attempts ----------------------------------------------------------------------------------------------------- */

typedef struct attempt_visitor {
  trilha_outbox_attempt_visit visit;
  void *user;
  bool found;
} attempt_visitor;

static trilha_status visit_attempt(void *user, const trilha_cell *row, trilha_error *err) {
  attempt_visitor *v = user;
  const trilha_outbox_attempt attempt = {sizeof attempt, row[0].text, row[1].number, row[2].text,
                                         row[3].text,    row[4].text, row[5].text};
  v->found = true;
  return row[1].is_null ? TRILHA_OK : v->visit(v->user, &attempt);
}

trilha_status trilha_outbox_attempts(trilha_outbox *outbox, trilha_text message_id, trilha_outbox_attempt_visit visit,
                                     void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  char id[TRILHA_UUID_TEXT_SIZE];
  trilha_value value;
  attempt_visitor visitor = {visit, user, false};
  trilha_status status = message_value(message_id, id, &value, error);
  if (status == TRILHA_OK) status = run(outbox, TRILHA_STATEMENT_attempts, &value, 1, visit_attempt, &visitor, error);
  if (status != TRILHA_OK || visitor.found) return status;
  return trilha_error_set(error, TRILHA_NOT_FOUND, "MESSAGE_NOT_FOUND", "this outbox has no message with this id");
}

/* --- lanes -------------------------------------------------------------------------------------------------------- */

typedef struct group_visitor {
  trilha_outbox_blocked_visit visit;
  void *user;
} group_visitor;

static trilha_status visit_group(void *user, const trilha_cell *row, trilha_error *err) {
  const group_visitor *v = user;
  const trilha_outbox_blocked_group group = {sizeof group,  row[0].text, row[1].text, row[2].text,
                                             row[3].number, row[4].text, row[5].text, row[6].number,
                                             row[7].text,   row[8].text, row[9].text, row[10].text};
  return v->visit(v->user, &group);
}

trilha_status trilha_outbox_blocked(trilha_outbox *outbox, trilha_text tenant_id, trilha_outbox_blocked_visit visit,
                                    void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  const trilha_value values[] = {trilha_value_text(tenant_id), trilha_value_number(TRILHA_BROWSE_ROWS_MAX)};
  group_visitor visitor = {visit, user};
  return run(outbox, TRILHA_STATEMENT_blocked, values, COUNT(values), visit_group, &visitor, error);
}

typedef struct tenant_visitor {
  trilha_outbox_tenant_visit visit;
  void *user;
} tenant_visitor;

static trilha_status visit_tenant(void *user, const trilha_cell *row, trilha_error *err) {
  const tenant_visitor *v = user;
  const trilha_outbox_tenant tenant = {sizeof tenant, row[0].text,   row[1].text,   row[2].number,     row[3].number,
                                       row[4].number, row[5].number, row[6].number, row[7].number != 0};
  return v->visit(v->user, &tenant);
}

trilha_status trilha_outbox_tenants(trilha_outbox *outbox, trilha_text tenant_id, int64_t limit,
                                    trilha_outbox_tenant_visit visit, void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  const trilha_value values[] = {trilha_value_text(tenant_id), trilha_value_number(trilha_page_rows(limit))};
  tenant_visitor visitor = {visit, user};
  return run(outbox, TRILHA_STATEMENT_tenants, values, COUNT(values), visit_tenant, &visitor, error);
}

typedef struct state_visitor {
  trilha_outbox_tenant_state_visit visit;
  void *user;
} state_visitor;

static trilha_status visit_state(void *user, const trilha_cell *row, trilha_error *err) {
  const state_visitor *v = user;
  const trilha_outbox_tenant_state state = {sizeof state,  row[0].text,  row[1].text,  row[2].text,  row[3].number,
                                            row[4].number, row[5].text,  row[6].text,  row[7].text,  row[8].text,
                                            row[9].text,   row[10].text, row[11].text, row[12].text, row[13].text};
  return v->visit(v->user, &state);
}

trilha_status trilha_outbox_tenant_states(trilha_outbox *outbox, trilha_text tenant_id, int64_t limit,
                                          trilha_outbox_tenant_state_visit visit, void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  const trilha_value values[] = {trilha_value_text(tenant_id), trilha_value_number(trilha_page_rows(limit))};
  state_visitor visitor = {visit, user};
  return run(outbox, TRILHA_STATEMENT_tenant_states, values, COUNT(values), visit_state, &visitor, error);
}

/* *ret_id stays as it is if there is no such aggregate. */
static trilha_status find_aggregate(trilha_outbox *outbox, trilha_text tenant, trilha_text type, trilha_text key,
                                    int64_t *ret_id, trilha_error *err) {
  const trilha_value values[] = {trilha_value_text(tenant), trilha_value_text(type), trilha_value_text(key)};
  return run(outbox, TRILHA_STATEMENT_aggregate_id, values, COUNT(values), trilha_cells_first_number, ret_id, err);
}

typedef struct aggregate_visitor {
  trilha_outbox_aggregate_visit visit;
  void *user;
} aggregate_visitor;

static trilha_status visit_aggregate(void *user, const trilha_cell *row, trilha_error *err) {
  const aggregate_visitor *v = user;
  const trilha_outbox_aggregate aggregate = {sizeof aggregate, row[0].text, row[1].text, row[2].text, row[3].number};
  return v->visit(v->user, &aggregate);
}

trilha_status trilha_outbox_aggregates(trilha_outbox *outbox, trilha_text tenant_id, trilha_text aggregate_key,
                                       int64_t limit, trilha_outbox_aggregate_visit visit, void *user,
                                       trilha_error *error) {
  if (outbox == NULL || visit == NULL || aggregate_key.data == NULL)
    return trilha_outbox_missing(error, "the outbox, the aggregate key and the visitor");
  const trilha_value values[] = {trilha_value_text(aggregate_key), trilha_value_text(tenant_id),
                                 trilha_value_number(trilha_page_rows(limit))};
  aggregate_visitor visitor = {visit, user};
  return run(outbox, TRILHA_STATEMENT_aggregates_of_key, values, COUNT(values), visit_aggregate, &visitor, error);
}

enum { PLACES = 64 }; /* a lane's place is its aggregate's id times this, plus its destination's number */

typedef struct lane_visitor {
  trilha_outbox_lane_visit visit;
  void *user;
  int64_t aggregate_id;
} lane_visitor;

static trilha_status visit_own_lane(void *user, const trilha_outbox_lane *lane) {
  const lane_visitor *v = user;
  return lane->place / PLACES == v->aggregate_id ? v->visit(v->user, lane) : TRILHA_OK;
}

trilha_status trilha_outbox_lanes_of(trilha_outbox *outbox, trilha_text tenant_id, trilha_text aggregate_type,
                                     trilha_text aggregate_key, trilha_outbox_lane_visit visit, void *user,
                                     trilha_error *error) {
  if (outbox == NULL || visit == NULL || tenant_id.data == NULL || aggregate_type.data == NULL ||
      aggregate_key.data == NULL)
    return trilha_outbox_missing(error, "the outbox, tenant, aggregate type, aggregate key and visitor");
  lane_visitor visitor = {visit, user, 0};
  trilha_status status = find_aggregate(outbox, tenant_id, aggregate_type, aggregate_key, &visitor.aggregate_id, error);
  if (status != TRILHA_OK || visitor.aggregate_id == 0) return status;
  const trilha_outbox_lanes_filter filter = {.tenant_id = tenant_id,
                                             .limit = TRILHA_OUTBOX_DESTINATIONS_MAX,
                                             .by_place = true,
                                             .after_place = visitor.aggregate_id * PLACES - 1};
  return trilha_outbox_lanes(outbox, &filter, visit_own_lane, &visitor, error);
}

/* --- messages ----------------------------------------------------------------------------------------------------- */

enum {
  LOWEST,
  HIGHEST,
  LIMIT,
  TENANT,
  TYPE,
  KEY,
  MESSAGE_TYPE,
  CORRELATION,
  DESTINATION,
  STATUS,
  FROM,
  TO,
  IDS,
  AGGREGATE,
  AFTER,
  VALUES
};

/* A cursor by id is the first id that was not visited; a cursor of an aggregate is the last sequence that was. */
typedef struct message_page {
  trilha_outbox_summary_visit visit;
  void *user;
  int64_t rows, limit, last_sequence;
  bool of_aggregate;
  char lowest[TRILHA_UUID_TEXT_SIZE], highest[TRILHA_UUID_TEXT_SIZE];
  char next[TRILHA_OUTBOX_CURSOR_SIZE];
} message_page;

/* Splits "DESTINATION STATUS,DESTINATION STATUS". */
static size_t split_deliveries(trilha_text text, trilha_outbox_message_status out[TRILHA_OUTBOX_DESTINATIONS_MAX]) {
  size_t count = 0;
  for (const char *at = text.data; text.size > 0 && *at != '\0' && count < TRILHA_OUTBOX_DESTINATIONS_MAX; count++) {
    out[count].destination = (trilha_text){at, strcspn(at, " ")};
    at += out[count].destination.size;
    at += *at == ' ';
    out[count].status = (trilha_text){at, strcspn(at, ",")};
    at += out[count].status.size;
    at += *at == ',';
  }
  return count;
}

static trilha_status visit_message(void *user, const trilha_cell *row, trilha_error *err) {
  message_page *page = user;
  if (trilha_text_is(row[0].text, page->next)) return TRILHA_OK; /* the boundary belongs to the next page */
  if (page->rows++ == page->limit) {
    if (page->of_aggregate)
      snprintf(page->next, sizeof page->next, "%lld", (long long)page->last_sequence);
    else
      snprintf(page->next, sizeof page->next, "%s", row[0].text.data);
    return TRILHA_OK;
  }
  trilha_outbox_message_status deliveries[TRILHA_OUTBOX_DESTINATIONS_MAX];
  const size_t count = split_deliveries(row[8].text, deliveries);
  const trilha_outbox_message_summary message = {sizeof message, row[0].text,   row[1].text, row[2].text,
                                                 row[3].text,    row[4].number, row[5].text, row[6].text,
                                                 row[7].text,    deliveries,    count};
  page->last_sequence = message.aggregate_sequence;
  return page->visit(page->user, &message);
}

/* Completes the start of an id with the digits of `filler`. */
static bool complete_id(trilha_text prefix, const char *filler, char out[TRILHA_UUID_TEXT_SIZE]) {
  unsigned char id[16];
  if (prefix.size >= TRILHA_UUID_TEXT_SIZE) return false;
  memcpy(out, filler, TRILHA_UUID_TEXT_SIZE);
  if (prefix.size > 0) memcpy(out, prefix.data, prefix.size);
  if (!trilha_uuid_parse((trilha_text){out, TRILHA_UUID_TEXT_SIZE - 1}, id)) return false;
  trilha_uuid_format(id, out);
  return true;
}

static trilha_status keep_boundary(void *user, const trilha_cell *row, trilha_error *err) {
  message_page *page = user;
  if (!row[0].is_null) snprintf(page->next, sizeof page->next, "%s", row[0].text.data);
  return TRILHA_OK;
}

typedef struct id_list {
  trilha_buffer *json;
  int64_t count;
} id_list;

static trilha_status add_id(void *user, const trilha_cell *row, trilha_error *err) {
  id_list *list = user;
  trilha_buffer_add_format(list->json, "%s\"%s\"", list->count++ == 0 ? "" : ",", row[0].text.data);
  return TRILHA_OK;
}

/* Messages that are not delivered are usually few among many, and the lanes lead to them. Sets values[IDS] to text in
 * `json`, unless they are so many that a scan finds them as well. */
static trilha_status list_candidates(trilha_outbox *outbox, trilha_value values[VALUES], trilha_buffer *json,
                                     trilha_error *err) {
  if (values[STATUS].text.data == NULL || trilha_text_is(values[STATUS].text, "Dispatched")) return TRILHA_OK;
  const trilha_value wanted[] = {values[STATUS], trilha_value_number(TRILHA_OUTBOX_SCAN_MAX)};
  id_list list = {json, 0};
  trilha_buffer_add_char(json, '[');
  trilha_status status = run(outbox, TRILHA_STATEMENT_messages_in_state, wanted, COUNT(wanted), add_id, &list, err);
  trilha_buffer_add_char(json, ']');
  if (status == TRILHA_OK) status = trilha_buffer_check(json, err);
  if (status == TRILHA_OK && list.count < TRILHA_OUTBOX_SCAN_MAX) values[IDS].text = trilha_buffer_text(json);
  return status;
}

/* Scans one window of the ids from `highest` down to `lowest`, within those of the page. */
static trilha_status scan_window(trilha_outbox *outbox, const char *lowest, const char *highest,
                                 trilha_value values[VALUES], message_page *page, trilha_error *err) {
  char boundary[TRILHA_OUTBOX_CURSOR_SIZE];
  values[LOWEST].text = trilha_text_of(strcmp(lowest, page->lowest) > 0 ? lowest : page->lowest);
  values[HIGHEST].text = trilha_text_of(strcmp(highest, page->highest) < 0 ? highest : page->highest);
  values[LIMIT].number = page->limit + 1 - page->rows;
  if (values[IDS].text.data != NULL)
    return run(outbox, TRILHA_STATEMENT_messages_listed, values, AGGREGATE, visit_message, page, err);
  bool filtered = false;
  for (size_t i = TENANT; i <= TO; i++)
    filtered = filtered || values[i].text.data != NULL || values[i].kind == TRILHA_VALUE_NUMBER;
  const trilha_value range[] = {values[LOWEST], values[HIGHEST], trilha_value_number(TRILHA_OUTBOX_SCAN_MAX)};
  trilha_status status =
      filtered ? run(outbox, TRILHA_STATEMENT_messages_boundary, range, COUNT(range), keep_boundary, page, err)
               : TRILHA_OK;
  if (status != TRILHA_OK) return status;
  memcpy(boundary, page->next, sizeof boundary);
  if (boundary[0] != '\0') values[LOWEST].text = trilha_text_of(boundary);
  return run(outbox, TRILHA_STATEMENT_messages_by_id, values, IDS, visit_message, page, err);
}

/* Generated ids begin with their time in milliseconds. A search that ends at a fixed time therefore starts at the ids
 * of that time, and comes to those above last: a producer may have chosen them. False: start at the top. */
static bool split_at_end(trilha_text to, char below[TRILHA_UUID_TEXT_SIZE], char above[TRILHA_UUID_TEXT_SIZE]) {
  enum { SLACK_MS = 1000, LOW_BITS = 16, LOW_MASK = 0xffff };
  int64_t us = 0;
  if (to.data == NULL || !trilha_moment_parse(to, 0, &us) || us <= 0) return false; /* also: relative to now */
  const uint64_t ms = (uint64_t)us / 1000 + SLACK_MS;
  snprintf(below, TRILHA_UUID_TEXT_SIZE, "%08x-%04x-ffff-ffff-ffffffffffff", (uint32_t)(ms >> LOW_BITS),
           (unsigned)(ms & LOW_MASK));
  snprintf(above, TRILHA_UUID_TEXT_SIZE, "%08x-%04x-0000-0000-000000000000", (uint32_t)((ms + 1) >> LOW_BITS),
           (unsigned)((ms + 1) & LOW_MASK));
  return true;
}

static trilha_status search_by_id(trilha_outbox *outbox, const trilha_outbox_messages_filter *filter,
                                  trilha_value values[VALUES], message_page *page, trilha_error *err) {
  char from[TRILHA_UUID_TEXT_SIZE], below[TRILHA_UUID_TEXT_SIZE], above[TRILHA_UUID_TEXT_SIZE];
  const trilha_text after = filter->after;
  TRILHA_BUFFER_SCOPED ids = {0};
  if (after.data != NULL && (after.size != sizeof from - 1 || !complete_id(after, page->highest, from)))
    return bad_cursor(err);
  trilha_status status = list_candidates(outbox, values, &ids, err);
  if (status != TRILHA_OK) return status;
  const char *start = after.data != NULL ? from : page->highest;
  if (!split_at_end(filter->to, below, above)) return scan_window(outbox, page->lowest, start, values, page, err);
  if (after.data != NULL && strcmp(from, below) > 0) return scan_window(outbox, above, from, values, page, err);
  status = scan_window(outbox, page->lowest, after.data != NULL ? from : below, values, page, err);
  if (status != TRILHA_OK || page->next[0] != '\0') return status;
  return scan_window(outbox, above, page->highest, values, page, err);
}

static trilha_status search_aggregate(trilha_outbox *outbox, const trilha_outbox_messages_filter *filter,
                                      trilha_value values[VALUES], message_page *page, trilha_error *err) {
  const trilha_text after = filter->after;
  values[AGGREGATE] = values[AFTER] = trilha_value_number(0);
  if (after.data != NULL && !trilha_inbox_place_number(after, &values[AFTER].number)) return bad_cursor(err);
  trilha_status status =
      find_aggregate(outbox, values[TENANT].text, values[TYPE].text, values[KEY].text, &values[AGGREGATE].number, err);
  if (status != TRILHA_OK) return status;
  return run(outbox, TRILHA_STATEMENT_messages_of_aggregate, values, VALUES, visit_message, page, err);
}

static trilha_status time_value(trilha_text text, bool is_start, trilha_value *ret_value, trilha_error *err) {
  if (text.data != NULL) *ret_value = trilha_value_number(0);
  return trilha_moment_bound(text, is_start, 1, &ret_value->number, err);
}

static trilha_status check_status(trilha_text status, trilha_error *err) {
  static const char *const names[] = {"Pending", "Dispatching", "Failed", "DeadLettered", "Dispatched", "Discarded"};
  for (size_t i = 0; i < COUNT(names); i++)
    if (status.data == NULL || trilha_text_is(status, names[i])) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID",
                          "status must be Pending, Dispatching, Failed, DeadLettered, Dispatched or Discarded");
}

trilha_status trilha_outbox_messages(trilha_outbox *outbox, const trilha_outbox_messages_filter *filter,
                                     trilha_outbox_summary_visit visit, void *user,
                                     char ret_next[TRILHA_OUTBOX_CURSOR_SIZE], trilha_error *error) {
  if (outbox == NULL || visit == NULL || ret_next == NULL)
    return trilha_outbox_missing(error, "the outbox, the visitor and ret_next");
  trilha_outbox_messages_filter f;
  trilha_status status = trilha_sized_read(&f, sizeof f, filter, "trilha_outbox_messages_filter", error);
  if (status != TRILHA_OK) return status;
  message_page page = {
      .visit = visit,
      .user = user,
      .limit = trilha_page_rows(f.limit),
      .of_aggregate = f.tenant_id.data != NULL && f.aggregate_type.data != NULL && f.aggregate_key.data != NULL};
  if (!complete_id(f.id_prefix, "00000000-0000-0000-0000-000000000000", page.lowest) ||
      !complete_id(f.id_prefix, "ffffffff-ffff-ffff-ffff-ffffffffffff", page.highest))
    return trilha_error_set(error, TRILHA_USAGE, "FILTER_INVALID",
                            "id_prefix must be the start of a UUID, with its hyphens");
  char correlation[TRILHA_UUID_TEXT_SIZE];
  trilha_value values[VALUES] = {[LOWEST] = trilha_value_text(trilha_text_of(page.lowest)),
                                 [HIGHEST] = trilha_value_text(trilha_text_of(page.highest)),
                                 [LIMIT] = trilha_value_number(page.limit + 1),
                                 [TENANT] = trilha_value_text(f.tenant_id),
                                 [TYPE] = trilha_value_text(f.aggregate_type),
                                 [KEY] = trilha_value_text(f.aggregate_key),
                                 [MESSAGE_TYPE] = trilha_value_text(f.message_type),
                                 [DESTINATION] = trilha_value_text(f.destination),
                                 [STATUS] = trilha_value_text(f.status)};
  status = trilha_value_uuid(f.correlation_id, "correlation_id", correlation, &values[CORRELATION], error);
  if (status == TRILHA_OK) status = check_status(f.status, error);
  if (status == TRILHA_OK) status = time_value(f.from, true, &values[FROM], error);
  if (status == TRILHA_OK) status = time_value(f.to, false, &values[TO], error);
  if (status == TRILHA_OK)
    status = (page.of_aggregate ? search_aggregate : search_by_id)(outbox, &f, values, &page, error);
  if (status == TRILHA_OK) memcpy(ret_next, page.next, sizeof page.next);
  return status;
}

/* --- the trail ---------------------------------------------------------------------------------------------------- */

/* The trail is two tables, and its cursor holds an id of each: "OPERATION-UPKEEP". */
typedef struct trail_page {
  trilha_outbox_trail_visit visit;
  void *user;
  int64_t rows, limit, below[2];
} trail_page;

static trilha_status visit_entry(void *user, const trilha_cell *row, trilha_error *err) {
  trail_page *page = user;
  if (page->rows++ == page->limit) return TRILHA_OK;
  page->below[row[0].number != 0] = row[1].number;
  const trilha_outbox_trail_entry entry = {.size = sizeof entry,
                                           .at = row[2].text,
                                           .action = row[3].text,
                                           .user = row[4].text,
                                           .reason = row[5].text,
                                           .message_id = row[6].text,
                                           .destination = row[7].text,
                                           .reconciliation = row[8].text,
                                           .subject = row[9].text,
                                           .rows = row[10].is_null ? -1 : row[10].number};
  return page->visit(page->user, &entry);
}

static bool read_trail_cursor(trilha_text text, int64_t below[2]) {
  const char *dash = trilha_text_find(text, '-');
  if (dash == NULL) return false;
  const size_t size = (size_t)(dash - text.data);
  return trilha_inbox_place_number((trilha_text){text.data, size}, &below[0]) &&
         trilha_inbox_place_number((trilha_text){dash + 1, text.size - size - 1}, &below[1]);
}

trilha_status trilha_outbox_trail(trilha_outbox *outbox, trilha_text message_id, trilha_text after, int64_t limit,
                                  trilha_outbox_trail_visit visit, void *user, char ret_next[TRILHA_OUTBOX_CURSOR_SIZE],
                                  trilha_error *error) {
  static const int64_t above_all = INT64_C(999999999999999999); /* the most digits that a cursor takes */
  if (outbox == NULL || visit == NULL || ret_next == NULL)
    return trilha_outbox_missing(error, "the outbox, the visitor and ret_next");
  trail_page page = {visit, user, 0, trilha_page_rows(limit), {above_all, above_all}};
  if (after.data != NULL && !read_trail_cursor(after, page.below)) return bad_cursor(error);
  char id[TRILHA_UUID_TEXT_SIZE];
  const bool of_message = message_id.data != NULL;
  trilha_value values[] = {trilha_value_number(page.below[0]), trilha_value_number(page.below[1]),
                           trilha_value_number(page.limit + 1), trilha_value_text(message_id)};
  trilha_status status = of_message ? message_value(message_id, id, &values[3], error) : TRILHA_OK;
  if (status == TRILHA_OK)
    status = run(outbox, of_message ? TRILHA_STATEMENT_trail_of_message : TRILHA_STATEMENT_trail, values, COUNT(values),
                 visit_entry, &page, error);
  if (status != TRILHA_OK) return status;
  ret_next[0] = '\0';
  if (page.rows > page.limit)
    snprintf(ret_next, TRILHA_OUTBOX_CURSOR_SIZE, "%lld-%lld", (long long)page.below[0], (long long)page.below[1]);
  return TRILHA_OK;
}
