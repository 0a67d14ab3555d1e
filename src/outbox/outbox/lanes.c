/* outbox/lanes: lists the lanes that have work. */
#include "base/clock.h"
#include "base/error.h"
#include "base/moment.h"
#include "outbox/waits.h"

enum { LANES_DEFAULT = 100 };
enum { PLACES = 64 }; /* a lane's place is its aggregate's id times this, plus its destination's number */

typedef enum wanted_hold { ANY_HOLD, ONLY_HELD, NOT_HELD } wanted_hold;

/* The filters that the query lacks are applied to its rows. */
typedef struct lane_page {
  trilha_outbox_lane_visit visit;
  void *user;
  const trilha_outbox_lanes_filter *filter;
  trilha_waits waits;
  wanted_hold hold;
  int64_t created_before_us; /* of the head; 0: any */
  int64_t aggregate_id;      /* 0: any */
  int64_t left;              /* lanes that may still be visited */
  int64_t rows, place;       /* of the last query: how many it returned, and the last one's place */
} lane_page;

/* Whether an exception counts as an outage depends on how many lanes have it, which a bulk action changes. */
static bool has_reason(const trilha_outbox_lane *lane, const trilha_outbox_lanes_filter *f) {
  const bool of_exception = f->cause.data != NULL && lane->cause != NULL;
  const trilha_wait_reason own = lane->wait_reason, wanted = f->wait_reason;
  return own == wanted || (of_exception && (own == TRILHA_WAIT_FAILING || trilha_wait_is_outage(own)) &&
                           (wanted == TRILHA_WAIT_FAILING || trilha_wait_is_outage(wanted)));
}

static bool is_wanted(const lane_page *page, const trilha_outbox_lane *lane) {
  const trilha_outbox_lanes_filter *f = page->filter;
  int64_t created_us = 0;
  if (page->hold == (lane->held.data == NULL ? ONLY_HELD : NOT_HELD)) return false;
  if (f->message_type.data != NULL && !trilha_text_equal(f->message_type, lane->message_type)) return false;
  if (f->wait_reason != TRILHA_WAIT_NONE && !has_reason(lane, f)) return false;
  return page->created_before_us == 0 ||
         (trilha_timestamp_parse(lane->head_at, &created_us) && created_us < page->created_before_us);
}

static trilha_status visit_lane(void *user, const trilha_sql_lanes_row *row, trilha_error *err) {
  lane_page *page = user;
  page->rows++;
  page->place = row->place;
  if (page->aggregate_id != 0 && row->place / PLACES != page->aggregate_id) page->left = 0;
  if (page->left == 0) return TRILHA_OK;
  char text[TRILHA_OUTBOX_NOTICE_SIZE];
  const trilha_cause cause = TRILHA_CAUSE_OF_ROW(row);
  trilha_outbox_lane lane = {.destination = row->destination,
                             .tenant_id = row->tenant_id,
                             .aggregate_type = row->aggregate_type,
                             .aggregate_key = row->aggregate_key,
                             .status = row->status,
                             .head_sequence = row->head_sequence,
                             .message_id = row->message_id,
                             .message_type = row->message_type,
                             .attempts = row->attempts,
                             .due_at = row->due_at,
                             .owner = row->owner,
                             .error_code = row->error_code,
                             .error_text = trilha_outbox_advise_on_hidden(row->error_text, text),
                             .behind = row->behind,
                             .head_at = row->head_at,
                             .failed_at = row->failed_at,
                             .place = row->place,
                             .held = row->held,
                             .cause = cause.id.data == NULL ? NULL : &cause};
  lane.wait_reason = trilha_waits_reason_of(&page->waits, &lane);
  if (!is_wanted(page, &lane)) return TRILHA_OK;
  page->left--;
  return page->visit(page->user, &lane);
}

static trilha_status check_status(trilha_text status, trilha_error *error) {
  static const char *const names[] = {"Pending", "Dispatching", "Failed", "DeadLettered",
                                      "ready",   "waiting",     "held",   TRILHA_LANES_RETRIABLE};
  if (status.data == NULL) return TRILHA_OK;
  for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
    if (trilha_text_is(status, names[i])) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_USAGE, "STATUS_UNKNOWN",
                          "status must be Pending, Dispatching, Failed, DeadLettered, ready, waiting or held");
}

static trilha_status check_filter(const trilha_outbox_lanes_filter *filter, int64_t *ret_before_us,
                                  trilha_error *error) {
  trilha_status status = check_status(filter->status, error);
  if (status == TRILHA_OK) status = trilha_cause_check_id(filter->cause, error);
  if (status != TRILHA_OK) return status;
  if ((filter->aggregate_type.data != NULL || filter->aggregate_key.data != NULL) &&
      (filter->tenant_id.data == NULL || filter->aggregate_type.data == NULL || filter->aggregate_key.data == NULL))
    return trilha_error_set(error, TRILHA_USAGE, "FILTER_INVALID",
                            "to select an aggregate, set tenant_id, aggregate_type and aggregate_key");
  const trilha_text before = filter->failed_before;
  if (before.data == NULL || trilha_moment_parse(before, trilha_clock_wall_us(), ret_before_us)) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_INVALID, "TIMESTAMP_INVALID", "before must be %s",
                          trilha_moment_expected(before));
}

/* For a filter that is applied to the rows. */
static void read_all(trilha_sql_lanes_params *query) {
  query->has_after_place = true;
  query->limit = TRILHA_OUTBOX_LANES_MAX;
}

/* A head that is not dead keeps failing, so the time of its last failure would not tell it from a newer one. */
static void select_by_reason(trilha_sql_lanes_params *query, lane_page *page) {
  const trilha_wait_reason reason = page->filter->wait_reason;
  if (reason == TRILHA_WAIT_NONE) return;
  read_all(query);
  if (reason == TRILHA_WAIT_DEAD || !query->has_before_us) return;
  page->created_before_us = query->before_us;
  query->has_before_us = false;
}

/* Selects the lanes that trilha_outbox_status() counts as ready, waiting or held, if the query asks for those. */
static void select_by_hold(trilha_sql_lanes_params *query, lane_page *page) {
  const bool held = trilha_text_is(query->status, "held"), ready = trilha_text_is(query->status, "ready");
  if (!held && !ready && !trilha_text_is(query->status, "waiting")) return;
  page->hold = held ? ONLY_HELD : NOT_HELD;
  query->status = trilha_text_of(held ? NULL : ready ? "Pending" : "Failed");
  read_all(query);
}

/* An aggregate's lanes have adjacent places. */
static void select_aggregate(trilha_sql_lanes_params *query, const lane_page *page) {
  const int64_t before_first = page->aggregate_id * PLACES - 1;
  if (query->after_place < before_first) query->after_place = before_first;
  query->has_after_place = true;
  query->limit = PLACES;
}

trilha_status trilha_outbox_lanes(trilha_outbox *outbox, const trilha_outbox_lanes_filter *filter,
                                  trilha_outbox_lane_visit visit, void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  const trilha_outbox_lanes_filter f = filter != NULL ? *filter : (trilha_outbox_lanes_filter){0};
  lane_page page = {.visit = visit, .user = user, .filter = &f, .left = f.limit > 0 ? f.limit : LANES_DEFAULT};
  if (page.left > TRILHA_OUTBOX_LANES_MAX) page.left = TRILHA_OUTBOX_LANES_MAX;
  trilha_sql_lanes_params query = {.tenant_id = f.tenant_id,
                                   .destination = f.destination,
                                   .status = f.status,
                                   .limit = page.left,
                                   .cause = f.cause,
                                   .error_code = f.error_code,
                                   .has_before_us = f.failed_before.data != NULL,
                                   .after_place = f.by_place ? f.after_place : 0,
                                   .has_after_place = f.by_place};
  trilha_status status = check_filter(&f, &query.before_us, error);
  if (status != TRILHA_OK) return status;
  select_by_hold(&query, &page);
  select_by_reason(&query, &page);
  if (f.message_type.data != NULL) read_all(&query);
  if (f.aggregate_key.data != NULL) {
    status =
        trilha_outbox_find_aggregate(outbox, f.tenant_id, f.aggregate_type, f.aggregate_key, &page.aggregate_id, error);
    if (status != TRILHA_OK || page.aggregate_id == 0) return status;
    select_aggregate(&query, &page);
  }
  if (f.with_wait_reasons || f.wait_reason != TRILHA_WAIT_NONE)
    status = trilha_waits_read(outbox, f.tenant_id, TRILHA_WAITS_HEADS_MAX, &page.waits, error);
  for (bool is_full = true; status == TRILHA_OK && page.left > 0 && is_full; is_full = page.rows == query.limit) {
    page.rows = 0;
    status = trilha_statement_on_outbox(outbox->store, trilha_sql_lanes(&query, visit_lane, &page), error);
    query.after_place = page.place;
  }
  trilha_waits_done(&page.waits);
  return status;
}
