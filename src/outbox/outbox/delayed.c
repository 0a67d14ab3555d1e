/* outbox/delayed: the argument checks of delayed messages, and the operators' calls of trilha/delayed.h. */
#include "outbox/delayed.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/uuid.h"
#include "outbox/outbox.h"
#include "store/operator.h"

#define DELAY_MS_MAX (TRILHA_DELAY_DAYS_MAX * INT64_C(86400000))

enum { NAME_MAX_CHARACTERS = 255 };

/* --- arguments ---------------------------------------------------------------------------------------------------- */

static trilha_status refuse(trilha_error *err, const char *why) {
  return trilha_error_set(err, TRILHA_INVALID, "MESSAGE_REFUSED", "%s", why);
}

static bool is_name(trilha_text text) {
  return text.size > 0 && trilha_utf8_valid(text.data, text.size) &&
         trilha_utf8_length(text.data, text.size) <= NAME_MAX_CHARACTERS && trilha_text_find(text, '\0') == NULL;
}

trilha_status trilha_outbox_read_delay(const trilha_delay *delay, trilha_due *ret_due, trilha_error *err) {
  trilha_delay own = delay != NULL ? *delay : (trilha_delay){0};
  *ret_due = (trilha_due){.absolute = own.due_at.data != NULL, .delay_ms = own.delay_ms, .key = own.key};
  if (own.key.data != NULL && !is_name(own.key))
    return refuse(err, "the key must have 1 to 255 characters of UTF-8, or be absent");
  if (own.delay_ms < 0 || own.delay_ms > DELAY_MS_MAX) return refuse(err, "delay_ms must be from 0 to 100 years");
  if (!ret_due->absolute) return TRILHA_OK;
  if (own.delay_ms != 0) return refuse(err, "give either due_at or delay_ms");
  if (!trilha_timestamp_parse(own.due_at, &ret_due->at_us))
    return refuse(err, "due_at must be an ISO-8601 date and time with Z or an offset");
  ret_due->at_us = trilha_timestamp_clamp((ret_due->at_us + 999) / 1000 * 1000);
  return TRILHA_OK;
}

trilha_status trilha_outbox_check_delay_key(trilha_text tenant_id, trilha_text key, trilha_error *err) {
  return is_name(tenant_id) && is_name(key)
             ? TRILHA_OK
             : refuse(err, "tenant_id and the key must have 1 to 255 characters of UTF-8");
}

/* --- counting ----------------------------------------------------------------------------------------------------- */

static trilha_status keep_counts(void *user, const trilha_sql_delayed_count_row *row, trilha_error *err) {
  trilha_delayed_counts *counts = user;
  *counts = (trilha_delayed_counts){
      .waiting = row->waiting, .overdue = row->overdue, .id_taken = row->id_taken, .late_us = row->late_us};
  if (row->next_due_at.data != NULL)
    (void)snprintf(counts->next_due_at, sizeof counts->next_due_at, "%s", row->next_due_at.data);
  return TRILHA_OK;
}

trilha_status trilha_outbox_delayed_count(trilha_outbox *outbox, trilha_delayed_counts *ret_counts,
                                          trilha_error *error) {
  if (outbox == NULL || ret_counts == NULL) return trilha_outbox_missing(error, "the outbox and the output pointer");
  const trilha_sql_delayed_count_params params = {.overdue_ms = TRILHA_DELAYED_OVERDUE_MS};
  trilha_delayed_counts own = {0};
  const trilha_status status =
      trilha_statement_on_outbox(outbox->store, trilha_sql_delayed_count(&params, keep_counts, &own), error);
  if (status == TRILHA_OK) *ret_counts = own;
  return status;
}

trilha_status trilha_outbox_delayed_gauges(trilha_outbox *outbox, trilha_outbox_gauge_visit visit, void *user,
                                           trilha_error *err) {
  trilha_delayed_counts counts = {0};
  trilha_status status = trilha_outbox_delayed_count(outbox, &counts, err);
  if (status != TRILHA_OK) return status;
  const trilha_outbox_gauge gauges[] = {{.name = TRILHA_TEXT("delayed"), .value = counts.waiting},
                                        {.name = TRILHA_TEXT("delayed_overdue"), .value = counts.overdue},
                                        {.name = TRILHA_TEXT("delayed_late_us"), .value = counts.late_us}};
  for (size_t i = 0; status == TRILHA_OK && i < sizeof gauges / sizeof gauges[0]; i++) status = visit(user, &gauges[i]);
  return status;
}

/* --- listing ------------------------------------------------------------------------------------------------------ */

/* The position is that of the last row: whether its id is taken, its due time, the store's tie-breaker and its id. */
typedef struct listing {
  trilha_delayed_visit visit;
  void *user;
  int64_t rows, taken, due_us, tie;
  char id[TRILHA_UUID_TEXT_SIZE];
} listing;

static bool read_cursor(trilha_text cursor, listing *l) {
  int64_t *const numbers[] = {&l->taken, &l->due_us, &l->tie};
  unsigned char id[16];
  for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
    const char *end = trilha_text_find(cursor, '.');
    if (end == NULL) return false;
    const size_t size = (size_t)(end - cursor.data);
    if (size > 16 || !trilha_inbox_place_number((trilha_text){cursor.data, size}, numbers[i])) return false;
    cursor = (trilha_text){end + 1, cursor.size - size - 1};
  }
  if (l->taken > 1 || !trilha_uuid_parse(cursor, id)) return false;
  trilha_uuid_format(id, l->id);
  return true;
}

static trilha_status visit_row(void *user, const trilha_sql_delayed_list_row *row, trilha_error *err) {
  listing *l = user;
  const trilha_delayed_message message = {row->message_id,    row->tenant_id,    row->key,     row->aggregate_type,
                                          row->aggregate_key, row->message_type, row->version, row->correlation_id,
                                          row->due_at,        row->written_at,   row->overdue, l->taken != 0};
  l->rows++;
  l->due_us = row->cursor_us;
  l->tie = row->cursor_tie;
  (void)snprintf(l->id, sizeof l->id, "%s", row->message_id.data);
  return l->visit(l->user, &message);
}

static trilha_status list_from(trilha_outbox *outbox, const trilha_delayed_filter *f, trilha_text message, listing *l,
                               trilha_error *err) {
  char after[TRILHA_UUID_TEXT_SIZE]; /* the visitor changes l->id while the statement runs */
  memcpy(after, l->id, sizeof after);
  const trilha_sql_delayed_list_params params = {.taken = l->taken,
                                                 .after_due_us = l->due_us,
                                                 .after_tie = l->tie,
                                                 .after_id = trilha_text_of(after),
                                                 .limit = trilha_page_rows(f->limit) - l->rows,
                                                 .overdue_ms = TRILHA_DELAYED_OVERDUE_MS,
                                                 .overdue_only = f->overdue,
                                                 .tenant_id = f->tenant_id,
                                                 .key = f->key,
                                                 .message_type = f->message_type,
                                                 .aggregate_key = f->aggregate_key,
                                                 .message_id = message};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_delayed_list(&params, visit_row, l), err);
}

trilha_status trilha_outbox_delayed_list(trilha_outbox *outbox, const trilha_delayed_filter *filter,
                                         trilha_delayed_visit visit, void *user,
                                         char ret_next[TRILHA_DELAYED_CURSOR_SIZE], trilha_error *error) {
  if (outbox == NULL || visit == NULL || ret_next == NULL)
    return trilha_outbox_missing(error, "the outbox, the visitor and the cursor");
  listing l = {.visit = visit, .user = user, .taken = 1, .id = "00000000-0000-0000-0000-000000000000"};
  trilha_delayed_filter f = filter != NULL ? *filter : (trilha_delayed_filter){0};
  trilha_text message;
  char id[TRILHA_UUID_TEXT_SIZE];
  ret_next[0] = '\0';
  trilha_status status = trilha_uuid_filter(f.message_id, "message_id", id, &message, error);
  if (status == TRILHA_OK && f.after.size > 0 && !read_cursor(f.after, &l))
    status = trilha_error_set(error, TRILHA_INVALID, "PLACE_INVALID",
                              "invalid pagination cursor: pass the one that the previous page of this list returned");
  if (status == TRILHA_OK) status = list_from(outbox, &f, message, &l, error);
  if (status == TRILHA_OK && l.taken != 0 && l.rows < trilha_page_rows(f.limit)) {
    l.taken = l.due_us = l.tie = 0;
    status = list_from(outbox, &f, message, &l, error);
  }
  if (status == TRILHA_OK && l.rows == trilha_page_rows(f.limit))
    (void)snprintf(ret_next, TRILHA_DELAYED_CURSOR_SIZE, "%d.%lld.%lld.%s", l.taken != 0, (long long)l.due_us,
                   (long long)l.tie, l.id);
  return status;
}

/* --- one message -------------------------------------------------------------------------------------------------- */

trilha_status trilha_outbox_delayed_cancel(trilha_outbox *outbox, trilha_text message_id, trilha_text user,
                                           trilha_text reason, trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  unsigned char id[16];
  int64_t cancelled = 0;
  trilha_status status = trilha_outbox_check_repair(outbox, user, reason, error);
  if (status == TRILHA_OK) status = trilha_outbox_read_id(message_id, id, error);
  if (status != TRILHA_OK) return status;
  char text[TRILHA_UUID_TEXT_SIZE];
  trilha_uuid_format(id, text);
  const trilha_sql_delayed_cancel_params params = {.message_id = trilha_text_of(text), .user = user, .reason = reason};
  status = trilha_statement_on_outbox(outbox->store, trilha_sql_delayed_cancel_into(&params, &cancelled), error);
  if (status != TRILHA_OK || cancelled != 0) return status;
  return trilha_error_set(error, TRILHA_NOT_FOUND, "MESSAGE_NOT_FOUND",
                          "no delayed message with this id is waiting: it became due, or was cancelled or replaced. "
                          "`trilha outbox show` finds one that became due");
}

static trilha_status keep_payload(void *user, const trilha_sql_delayed_reveal_row *row, trilha_error *err) {
  char **payload = user;
  if (row->payload.data == NULL) return TRILHA_OK;
  *payload = strndup(row->payload.data, row->payload.size);
  return *payload == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
}

trilha_status trilha_outbox_reveal_delayed(trilha_outbox *outbox, const unsigned char id[16], trilha_text user,
                                           trilha_text reason, char **ret_payload, trilha_error *err) {
  char *payload = NULL;
  char text[TRILHA_UUID_TEXT_SIZE];
  trilha_uuid_format(id, text);
  const trilha_sql_delayed_reveal_params params = {.message_id = trilha_text_of(text), .user = user, .reason = reason};
  const trilha_status status =
      trilha_statement_on_outbox(outbox->store, trilha_sql_delayed_reveal(&params, keep_payload, &payload), err);
  if (status == TRILHA_OK)
    *ret_payload = payload;
  else
    free(payload);
  return status;
}

trilha_status trilha_outbox_delayed_advance(trilha_outbox *outbox, int64_t ms, trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  if (ms < 0 || ms > DELAY_MS_MAX) return refuse(error, "the time to advance must be from 0 to 100 years");
  const trilha_sql_delayed_advance_params params = {.ms = ms};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_delayed_advance(&params), error);
}
