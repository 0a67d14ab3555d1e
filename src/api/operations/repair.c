/* operations/repair: retrying, discarding and resending an outbox's messages. */
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/moment.h"
#include "operations/operations_internal.h"
#include "view/cause.h"
#include "view/outbox.h"
#include "view/repair.h"
#include "view/resend.h"

enum { RESEND_PAGE_MESSAGES = 20000, RESEND_PAGE_MS = 3000 };

typedef struct repair {
  trilha_operation_call *call;
  trilha_outbox_operation operation;
  bool discards;
  int64_t unreconciled;
  trilha_view_heads heads; /* of one page */
  /* Of the dry run of one message: */
  char status[24];
  bool would;
  int64_t place, rows; /* of the last page of lanes */
} repair;

static trilha_status act(repair *r, trilha_outbox_tally *ret_tally, trilha_error *error) {
  return (r->discards ? trilha_outbox_discard : trilha_outbox_retry)(r->call->outbox, &r->operation, ret_tally, error);
}

static trilha_status count_unreconciled(repair *r, const trilha_text *ids, size_t count, trilha_error *error) {
  int64_t more = 0;
  if (!r->discards || !r->operation.dry_run) return TRILHA_OK;
  const trilha_status status =
      trilha_outbox_count_unreconciled(r->call->outbox, r->operation.destination, ids, count, &more, error);
  r->unreconciled += more;
  return status;
}

/* --- one message -------------------------------------------------------------------------------------------------- */

static trilha_status find_status(void *user, const trilha_outbox_entry *e) {
  repair *r = user;
  if (trilha_text_equal(e->destination, r->operation.destination))
    snprintf(r->status, sizeof r->status, "%.*s", (int)e->status.size, e->status.data);
  return TRILHA_OK;
}

/* A message that waits can be discarded if it is the head of its lane, and retried if it has also failed. */
static trilha_status find_head(void *user, const trilha_outbox_lane *lane) {
  repair *r = user;
  const trilha_text id = r->operation.message_id;
  r->place = lane->place;
  r->rows++;
  const bool has_failed =
      (lane->failed_at.data != NULL || lane->attempts > 0) && lane->due_at.data != NULL && lane->owner.data == NULL;
  if (lane->message_id.size == id.size && strncasecmp(lane->message_id.data, id.data, id.size) == 0)
    r->would = !trilha_text_is(lane->status, "Dispatching") && (has_failed || r->discards);
  return TRILHA_OK;
}

static trilha_status preview_one(repair *r, bool is_old, trilha_error *error) {
  const trilha_outbox_operation *o = &r->operation;
  trilha_outbox_lanes_filter page = {.destination = o->destination, .limit = TRILHA_OUTBOX_LANES_MAX, .by_place = true};
  trilha_status status = trilha_outbox_message(r->call->outbox, o->message_id, find_status, r, error);
  r->would = strcmp(r->status, "DeadLettered") == 0 && (!is_old || o->allow_old);
  for (bool seeks = strcmp(r->status, "Pending") == 0 || strcmp(r->status, "Failed") == 0; seeks && status == TRILHA_OK;
       seeks = !r->would && r->rows == page.limit) {
    page.after_place = r->place;
    r->rows = 0;
    status = trilha_outbox_lanes(r->call->outbox, &page, find_head, r, error);
  }
  trilha_json_put_string(&r->call->members, "status", r->status[0] == '\0' ? NULL : r->status);
  trilha_json_put_bool(&r->call->members, "would", r->would);
  return status == TRILHA_OK && r->would ? count_unreconciled(r, &o->message_id, 1, error) : status;
}

static trilha_status repair_one(repair *r, trilha_outbox_tally *tally, trilha_error *error) {
  trilha_buffer *out = &r->call->members;
  trilha_status status = act(r, tally, error);
  trilha_json_put_text(out, "message_id", r->operation.message_id);
  trilha_json_put_text(out, "destination", r->operation.destination);
  if (!r->operation.dry_run) trilha_json_put_string(out, "done", r->discards ? "discarded" : "retried");
  if (status == TRILHA_OK && r->operation.dry_run) status = preview_one(r, tally->old > 0, error);
  trilha_json_put_bool(out, "dry_run", r->operation.dry_run);
  return status;
}

/* --- a selection -------------------------------------------------------------------------------------------------- */

static trilha_status add_selected(void *user, const trilha_outbox_lane *lane) {
  repair *r = user;
  trilha_view_heads_add(&r->heads, lane);
  TRILHA_OPERATION_PUT_ROW(r->call, trilha_view_lane_with_cause, lane);
  return TRILHA_OK;
}

static void add_tally(trilha_outbox_tally *sum, const trilha_outbox_tally *page) {
  sum->selected += page->selected;
  sum->done += page->done;
  sum->passed += page->passed;
  sum->failed += page->failed;
  sum->untried += page->untried;
  sum->old += page->old;
  memcpy(sum->first_failed, page->first_failed, sizeof sum->first_failed); /* a failure ends the run */
}

static trilha_status repair_many(repair *r, trilha_outbox_tally *tally, trilha_error *error) {
  trilha_operation_call *call = r->call;
  const trilha_arguments *in = &call->in;
  trilha_outbox_lanes_filter selection;
  r->operation.selection = &selection;
  trilha_status status = trilha_operation_read_filter(in, &selection, error);
  for (bool goes_on = true; goes_on && status == TRILHA_OK; goes_on = in->all && selection.after_place != 0) {
    trilha_outbox_tally page;
    r->heads.count = 0;
    status = act(r, &page, error);
    add_tally(tally, &page);
    selection.after_place = page.next_place;
    if (status == TRILHA_OK) status = count_unreconciled(r, r->heads.ids, r->heads.count, error);
    if (in->all && call->on_progress != NULL) call->on_progress(call, tally->done, false);
  }
  r->operation.selection = NULL;
  call->is_partial = status != TRILHA_OK && tally->selected > 0 && !in->dry_run;
  trilha_view_tally(&call->members, tally, in->dry_run);
  if (status == TRILHA_OK && selection.after_place != 0)
    trilha_json_put_sequence(&call->members, "next", selection.after_place);
  return status;
}

static trilha_status retry_or_discard(trilha_operation_call *call, bool discards, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  repair *r = calloc(1, sizeof *r);
  if (r == NULL) return trilha_error_no_memory(error);
  r->call = call;
  r->discards = discards;
  r->operation = (trilha_outbox_operation){.message_id = in->message_id,
                                           .destination = in->destination,
                                           .user = in->user,
                                           .reason = in->reason,
                                           .reconciliation = in->reconciliation,
                                           .override_reconciliation = in->override,
                                           .retry_ms = in->retry_ms,
                                           .allow_old = in->allow_old,
                                           .dry_run = in->dry_run,
                                           .visit = add_selected,
                                           .context = r};
  trilha_outbox_tally tally = {0};
  const trilha_status status = (in->message_id.data != NULL ? repair_one : repair_many)(r, &tally, error);
  if (status == TRILHA_OK && tally.old != 0) trilha_json_put_number(&call->members, "old", tally.old);
  if (discards && in->dry_run) trilha_json_put_number(&call->members, "unreconciled", r->unreconciled);
  free(r);
  return status;
}

trilha_status trilha_operation_retry(trilha_operation_call *call, trilha_error *error) {
  return retry_or_discard(call, false, error);
}

trilha_status trilha_operation_discard(trilha_operation_call *call, trilha_error *error) {
  return retry_or_discard(call, true, error);
}

/* --- resend ------------------------------------------------------------------------------------------------------- */

typedef struct resend_page {
  trilha_operation_call *call;
  trilha_deadline ends;
} resend_page;

/* Only a call with a cursor is done in pages. */
static bool is_page_full(void *context, int64_t messages, bool checking) {
  resend_page *page = context;
  if (page->call->on_progress != NULL) page->call->on_progress(page->call, messages, checking);
  const bool is_full = messages >= RESEND_PAGE_MESSAGES || trilha_deadline_passed(page->ends);
  if (is_full && checking) page->ends = trilha_deadline_in_ms(RESEND_PAGE_MS);
  return is_full && page->call->in.after.data != NULL;
}

trilha_status trilha_operation_resend(trilha_operation_call *call, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  char since[TRILHA_TIMESTAMP_SIZE];
  int64_t since_us = 0;
  if (in->since.data != NULL && !trilha_moment_parse(in->since, trilha_clock_wall_us(), &since_us))
    return trilha_error_set(error, TRILHA_USAGE, "RESEND_OPTIONS", "since must be %s",
                            trilha_moment_expected(in->since));
  trilha_timestamp_format(since_us < 0 ? 0 : since_us, since);
  resend_page page = {call, trilha_deadline_in_ms(RESEND_PAGE_MS)};
  trilha_outbox_resend_options options = {.destination = in->destination,
                                          .message_id = in->message_id,
                                          .since = trilha_text_of(in->since.data != NULL ? since : NULL),
                                          .lost = in->lost,
                                          .tenant_id = in->tenant,
                                          .abandon_purged = in->abandon_purged,
                                          .retry_ms = in->retry_ms,
                                          .allow_old = in->allow_old,
                                          .dry_run = in->dry_run,
                                          .user = in->user,
                                          .reason = in->reason,
                                          .should_stop = is_page_full,
                                          .context = &page};
  trilha_outbox_resend_counts counts = {0};
  trilha_status status = trilha_operation_read_after(in->after, &options.after, error);
  if (status == TRILHA_OK) status = trilha_outbox_resend(call->outbox, &options, &counts, error);
  call->is_partial = status != TRILHA_OK && counts.lanes > 0 && !in->dry_run;
  trilha_view_resend(&call->members, &options, &counts);
  return status;
}
