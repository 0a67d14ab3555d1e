/* outbox/browse: the public API of trilha/outbox_browse.h. */
#include "trilha/browse.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/moment.h"
#include "base/uuid.h"
#include "outbox/outbox.h"
#include "store/operator.h"
#include "trilha/outbox_browse.h"
#include "trilha/private/operations.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static trilha_status message_value(trilha_text message_id, char room[TRILHA_UUID_TEXT_SIZE], trilha_text *ret_id,
                                   trilha_error *err) {
  unsigned char id[16];
  trilha_status status = trilha_outbox_read_id(message_id, id, err);
  if (status != TRILHA_OK) return status;
  trilha_uuid_format(id, room);
  *ret_id = trilha_text_of(room);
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

static trilha_status visit_attempt(void *user, const trilha_sql_attempts_row *row, trilha_error *err) {
  attempt_visitor *v = user;
  char text[TRILHA_OUTBOX_NOTICE_SIZE];
  const trilha_cause cause = TRILHA_CAUSE_OF_ROW(row);
  const trilha_outbox_attempt attempt = {.destination = row->destination,
                                         .attempt = row->attempt,
                                         .at = row->at,
                                         .worker = row->worker,
                                         .error_code = row->error_code,
                                         .error_text = trilha_outbox_advise_on_hidden(row->error_text, text),
                                         .cause = cause.id.data == NULL ? NULL : &cause};
  v->found = true;
  return !row->has_attempt ? TRILHA_OK : v->visit(v->user, &attempt);
}

trilha_status trilha_outbox_attempts(trilha_outbox *outbox, trilha_text message_id, trilha_outbox_attempt_visit visit,
                                     void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  char id[TRILHA_UUID_TEXT_SIZE];
  trilha_sql_attempts_params params = {0};
  attempt_visitor visitor = {visit, user, false};
  trilha_status status = message_value(message_id, id, &params.message_id, error);
  if (status == TRILHA_OK)
    status = trilha_statement_on_outbox(outbox->store, trilha_sql_attempts(&params, visit_attempt, &visitor), error);
  if (status != TRILHA_OK || visitor.found) return status;
  return trilha_error_set(error, TRILHA_NOT_FOUND, "MESSAGE_NOT_FOUND", "this outbox has no message with this id");
}

/* --- tenants and aggregates ------------------------------------------------------------------------------------------
 */

typedef struct tenant_visitor {
  trilha_outbox_tenant_visit visit;
  void *user;
} tenant_visitor;

static trilha_status visit_tenant(void *user, const trilha_sql_tenants_row *row, trilha_error *err) {
  const tenant_visitor *v = user;
  const trilha_outbox_tenant tenant = {row->tenant_id, row->destination, row->lanes,   row->dead,
                                       row->leased,    row->backlog,     row->failing, row->paused};
  return v->visit(v->user, &tenant);
}

trilha_status trilha_outbox_tenants(trilha_outbox *outbox, trilha_text tenant_id, int64_t limit,
                                    trilha_outbox_tenant_visit visit, void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  const trilha_sql_tenants_params params = {.tenant_id = tenant_id, .limit = trilha_page_rows(limit)};
  tenant_visitor visitor = {visit, user};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_tenants(&params, visit_tenant, &visitor), error);
}

typedef struct state_visitor {
  trilha_outbox_tenant_state_visit visit;
  void *user;
} state_visitor;

static trilha_status visit_state(void *user, const trilha_sql_tenant_states_row *row, trilha_error *err) {
  const state_visitor *v = user;
  char text[TRILHA_OUTBOX_NOTICE_SIZE];
  const trilha_outbox_tenant_state state = {.tenant_id = row->tenant_id,
                                            .destination = row->destination,
                                            .breaker = row->breaker,
                                            .lanes = row->lanes,
                                            .failures = row->failures,
                                            .failing_since = row->failing_since,
                                            .probe_at = row->probe_at,
                                            .retry_at = row->retry_at,
                                            .error_code = row->error_code,
                                            .error_text = trilha_outbox_advise_on_hidden(row->error_text, text),
                                            .message_type = row->message_type,
                                            .paused_at = row->paused_at,
                                            .paused_by = row->paused_by,
                                            .pause_reason = row->pause_reason};
  return v->visit(v->user, &state);
}

trilha_status trilha_outbox_tenant_states(trilha_outbox *outbox, trilha_text tenant_id, int64_t limit,
                                          trilha_outbox_tenant_state_visit visit, void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  const trilha_sql_tenant_states_params params = {.tenant_id = tenant_id, .limit = trilha_page_rows(limit)};
  state_visitor visitor = {visit, user};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_tenant_states(&params, visit_state, &visitor), error);
}

trilha_status trilha_outbox_find_aggregate(trilha_outbox *outbox, trilha_text tenant, trilha_text type, trilha_text key,
                                           int64_t *ret_id, trilha_error *error) {
  const trilha_sql_aggregate_id_params params = {.tenant_id = tenant, .aggregate_type = type, .aggregate_key = key};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_aggregate_id_into(&params, ret_id), error);
}

typedef struct aggregate_visitor {
  trilha_outbox_aggregate_visit visit;
  void *user;
} aggregate_visitor;

static trilha_status visit_aggregate(void *user, const trilha_sql_aggregates_of_key_row *row, trilha_error *err) {
  const aggregate_visitor *v = user;
  const trilha_outbox_aggregate aggregate = {row->tenant_id, row->aggregate_type, row->aggregate_key,
                                             row->last_sequence};
  return v->visit(v->user, &aggregate);
}

trilha_status trilha_outbox_aggregates(trilha_outbox *outbox, trilha_text tenant_id, trilha_text aggregate_key,
                                       int64_t limit, trilha_outbox_aggregate_visit visit, void *user,
                                       trilha_error *error) {
  if (outbox == NULL || visit == NULL || aggregate_key.data == NULL)
    return trilha_outbox_missing(error, "the outbox, the aggregate key and the visitor");
  const trilha_sql_aggregates_of_key_params params = {
      .aggregate_key = aggregate_key, .tenant_id = tenant_id, .limit = trilha_page_rows(limit)};
  aggregate_visitor visitor = {visit, user};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_aggregates_of_key(&params, visit_aggregate, &visitor),
                                    error);
}

/* --- messages ----------------------------------------------------------------------------------------------------- */

typedef trilha_sql_messages_of_aggregate_params message_query;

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

static trilha_status visit_message(void *user, const trilha_sql_messages_of_aggregate_row *row, trilha_error *err) {
  message_page *page = user;
  if (trilha_text_is(row->message_id, page->next)) return TRILHA_OK; /* the boundary belongs to the next page */
  if (page->rows++ == page->limit) {
    if (page->of_aggregate)
      snprintf(page->next, sizeof page->next, "%lld", (long long)page->last_sequence);
    else
      snprintf(page->next, sizeof page->next, "%s", row->message_id.data);
    return TRILHA_OK;
  }
  trilha_outbox_message_status deliveries[TRILHA_OUTBOX_DESTINATIONS_MAX];
  const size_t count = split_deliveries(row->deliveries, deliveries);
  const trilha_outbox_message_summary message = {
      row->message_id,   row->tenant_id,      row->aggregate_type, row->aggregate_key, row->aggregate_sequence,
      row->message_type, row->correlation_id, row->created_at,     deliveries,         count};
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

static trilha_status keep_boundary(void *user, const trilha_sql_messages_boundary_row *row, trilha_error *err) {
  message_page *page = user;
  if (row->message_id.data != NULL) snprintf(page->next, sizeof page->next, "%s", row->message_id.data);
  return TRILHA_OK;
}

typedef struct id_list {
  trilha_buffer *json;
  int64_t count;
} id_list;

static trilha_status add_id(void *user, const trilha_sql_messages_in_state_row *row, trilha_error *err) {
  id_list *list = user;
  trilha_buffer_add_format(list->json, "%s\"%s\"", list->count++ == 0 ? "" : ",", row->message_id.data);
  return TRILHA_OK;
}

/* Messages that are not delivered are usually few among many, and the lanes lead to them. Sets query->ids to text in
 * `json`, unless they are so many that a scan finds them as well. */
static trilha_status list_candidates(trilha_outbox *outbox, message_query *query, trilha_buffer *json,
                                     trilha_error *err) {
  if (query->status.data == NULL || trilha_text_is(query->status, "Dispatched")) return TRILHA_OK;
  const trilha_sql_messages_in_state_params wanted = {.status = query->status, .limit = TRILHA_OUTBOX_SCAN_MAX};
  id_list list = {json, 0};
  trilha_buffer_add_char(json, '[');
  trilha_status status =
      trilha_statement_on_outbox(outbox->store, trilha_sql_messages_in_state(&wanted, add_id, &list), err);
  trilha_buffer_add_char(json, ']');
  if (status == TRILHA_OK) status = trilha_buffer_check(json, err);
  if (status == TRILHA_OK && list.count < TRILHA_OUTBOX_SCAN_MAX) query->ids = trilha_buffer_text(json);
  return status;
}

/* Scans one window of the ids from `highest` down to `lowest`, within those of the page. */
static trilha_status scan_window(trilha_outbox *outbox, const char *lowest, const char *highest, message_query *query,
                                 message_page *page, trilha_error *err) {
  char boundary[TRILHA_OUTBOX_CURSOR_SIZE];
  query->lowest = trilha_text_of(strcmp(lowest, page->lowest) > 0 ? lowest : page->lowest);
  query->highest = trilha_text_of(strcmp(highest, page->highest) < 0 ? highest : page->highest);
  query->limit = page->limit + 1 - page->rows;
  if (query->ids.data != NULL)
    return trilha_statement_on_outbox(outbox->store, trilha_sql_messages_listed(query, visit_message, page), err);
  const trilha_text filters[] = {query->tenant_id,    query->aggregate_type, query->aggregate_key,
                                 query->message_type, query->correlation_id, query->destination,
                                 query->status};
  bool filtered = query->has_from_us || query->has_to_us;
  for (size_t i = 0; i < COUNT(filters); i++) filtered |= filters[i].data != NULL;
  const trilha_sql_messages_boundary_params range = {
      .lowest = query->lowest, .highest = query->highest, .offset = TRILHA_OUTBOX_SCAN_MAX};
  trilha_status status = filtered ? trilha_statement_on_outbox(
                                        outbox->store, trilha_sql_messages_boundary(&range, keep_boundary, page), err)
                                  : TRILHA_OK;
  if (status != TRILHA_OK) return status;
  memcpy(boundary, page->next, sizeof boundary);
  if (boundary[0] != '\0') query->lowest = trilha_text_of(boundary);
  return trilha_statement_on_outbox(outbox->store, trilha_sql_messages_by_id(query, visit_message, page), err);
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
                                  message_query *query, message_page *page, trilha_error *err) {
  char from[TRILHA_UUID_TEXT_SIZE], below[TRILHA_UUID_TEXT_SIZE], above[TRILHA_UUID_TEXT_SIZE];
  const trilha_text after = filter->after;
  TRILHA_BUFFER_SCOPED ids = {0};
  if (after.data != NULL && (after.size != sizeof from - 1 || !complete_id(after, page->highest, from)))
    return bad_cursor(err);
  trilha_status status = list_candidates(outbox, query, &ids, err);
  if (status != TRILHA_OK) return status;
  const char *start = after.data != NULL ? from : page->highest;
  if (!split_at_end(filter->to, below, above)) return scan_window(outbox, page->lowest, start, query, page, err);
  if (after.data != NULL && strcmp(from, below) > 0) return scan_window(outbox, above, from, query, page, err);
  status = scan_window(outbox, page->lowest, after.data != NULL ? from : below, query, page, err);
  if (status != TRILHA_OK || page->next[0] != '\0') return status;
  return scan_window(outbox, above, page->highest, query, page, err);
}

static trilha_status search_aggregate(trilha_outbox *outbox, const trilha_outbox_messages_filter *filter,
                                      message_query *query, message_page *page, trilha_error *err) {
  const trilha_text after = filter->after;
  if (after.data != NULL && !trilha_inbox_place_number(after, &query->after_sequence)) return bad_cursor(err);
  trilha_status status = trilha_outbox_find_aggregate(outbox, query->tenant_id, query->aggregate_type,
                                                      query->aggregate_key, &query->aggregate_id, err);
  if (status != TRILHA_OK) return status;
  return trilha_statement_on_outbox(outbox->store, trilha_sql_messages_of_aggregate(query, visit_message, page), err);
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
  trilha_outbox_messages_filter f = filter != NULL ? *filter : (trilha_outbox_messages_filter){0};
  trilha_status status = TRILHA_OK;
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
  message_query query = {.lowest = trilha_text_of(page.lowest),
                         .highest = trilha_text_of(page.highest),
                         .limit = page.limit + 1,
                         .tenant_id = f.tenant_id,
                         .aggregate_type = f.aggregate_type,
                         .aggregate_key = f.aggregate_key,
                         .message_type = f.message_type,
                         .destination = f.destination,
                         .status = f.status,
                         .has_from_us = f.from.data != NULL,
                         .has_to_us = f.to.data != NULL};
  status = trilha_uuid_filter(f.correlation_id, "correlation_id", correlation, &query.correlation_id, error);
  if (status == TRILHA_OK) status = check_status(f.status, error);
  if (status == TRILHA_OK) status = trilha_moment_bound(f.from, true, 1, &query.from_us, error);
  if (status == TRILHA_OK) status = trilha_moment_bound(f.to, false, 1, &query.to_us, error);
  if (status == TRILHA_OK)
    status = (page.of_aggregate ? search_aggregate : search_by_id)(outbox, &f, &query, &page, error);
  if (status == TRILHA_OK) memcpy(ret_next, page.next, sizeof page.next);
  return status;
}

/* --- the trail ---------------------------------------------------------------------------------------------------- */

/* The trail is two tables, and its cursor holds an id of each: "OPERATION-UPKEEP". */
typedef struct trail_page {
  trilha_outbox_trail_visit visit;
  void *user;
  const trilha_trail_filter *filter;
  int64_t from_us, to_us, rows, limit, unread, below[2]; /* unread: rows of the statement that may still be examined */
  bool more, ended;                                      /* ended: at an entry before from_us */
} trail_page;

static trilha_status visit_entry(void *user, const trilha_sql_trail_row *row, trilha_error *err) {
  trail_page *page = user;
  const trilha_trail_filter *f = page->filter;
  int64_t at_us = 0;
  (void)trilha_timestamp_parse(row->at, &at_us);
  page->ended |= at_us < page->from_us;
  if (page->more || page->ended) return TRILHA_OK;
  const bool wanted = at_us <= page->to_us && (f->action.data == NULL || trilha_text_equal(f->action, row->action)) &&
                      (f->user.data == NULL || trilha_text_equal(f->user, row->user));
  page->more = page->unread-- == 0 || (wanted && page->rows++ == page->limit);
  if (page->more) return TRILHA_OK;
  page->below[row->is_maintenance] = row->id;
  if (!wanted) return TRILHA_OK;
  const trilha_outbox_trail_entry entry = {.at = row->at,
                                           .action = row->action,
                                           .user = row->user,
                                           .reason = row->reason,
                                           .message_id = row->message_id,
                                           .destination = row->destination,
                                           .reconciliation = row->reconciliation,
                                           .subject = row->subject,
                                           .rows = !row->has_rows ? -1 : row->rows};
  return page->visit(page->user, &entry);
}

static bool read_trail_cursor(trilha_text text, int64_t below[2]) {
  const char *dash = trilha_text_find(text, '-');
  if (dash == NULL) return false;
  const size_t size = (size_t)(dash - text.data);
  return trilha_inbox_place_number((trilha_text){text.data, size}, &below[0]) &&
         trilha_inbox_place_number((trilha_text){dash + 1, text.size - size - 1}, &below[1]);
}

trilha_status trilha_outbox_trail_search(trilha_outbox *outbox, const trilha_trail_filter *filter,
                                         trilha_outbox_trail_visit visit, void *user,
                                         char ret_next[TRILHA_OUTBOX_CURSOR_SIZE], trilha_error *error) {
  static const int64_t above_all = INT64_C(999999999999999999); /* the most digits that a cursor takes */
  if (outbox == NULL || visit == NULL || ret_next == NULL)
    return trilha_outbox_missing(error, "the outbox, the visitor and ret_next");
  const trilha_trail_filter *f = filter;
  const bool scans = f->action.data != NULL || f->user.data != NULL || f->to.data != NULL;
  trail_page page = {
      visit, user, f, INT64_MIN, INT64_MAX, .limit = trilha_page_rows(f->limit), .below = {above_all, above_all}};
  page.unread = scans ? TRILHA_OUTBOX_SCAN_MAX : page.limit;
  if (f->after.data != NULL && !read_trail_cursor(f->after, page.below)) return bad_cursor(error);
  char id[TRILHA_UUID_TEXT_SIZE];
  const bool of_message = f->message_id.data != NULL;
  trilha_sql_trail_params params = {
      .below_operation = page.below[0], .below_maintenance = page.below[1], .limit = page.unread + 1};
  trilha_status status = of_message ? message_value(f->message_id, id, &params.message_id, error) : TRILHA_OK;
  if (status == TRILHA_OK && f->from.data != NULL) status = trilha_moment_bound(f->from, true, 1, &page.from_us, error);
  if (status == TRILHA_OK && f->to.data != NULL) status = trilha_moment_bound(f->to, false, 1, &page.to_us, error);
  if (status == TRILHA_OK)
    status = trilha_statement_on_outbox(outbox->store,
                                        of_message ? trilha_sql_trail_of_message(&params, visit_entry, &page)
                                                   : trilha_sql_trail(&params, visit_entry, &page),
                                        error);
  if (status != TRILHA_OK) return status;
  ret_next[0] = '\0';
  if (page.more)
    snprintf(ret_next, TRILHA_OUTBOX_CURSOR_SIZE, "%lld-%lld", (long long)page.below[0], (long long)page.below[1]);
  return TRILHA_OK;
}

trilha_status trilha_outbox_trail(trilha_outbox *outbox, trilha_text message_id, trilha_text after, int64_t limit,
                                  trilha_outbox_trail_visit visit, void *user, char ret_next[TRILHA_OUTBOX_CURSOR_SIZE],
                                  trilha_error *error) {
  const trilha_trail_filter filter = {.message_id = message_id, .after = after, .limit = limit};
  return trilha_outbox_trail_search(outbox, &filter, visit, user, ret_next, error);
}
