/* outbox/resend: sends delivered messages again by moving the heads of their lanes back. */
#include "trilha/resend.h"

#include <stdlib.h>

#include "base/error.h"
#include "base/fault.h"
#include "base/uuid.h"
#include "outbox/former_names.h"
#include "outbox/resend.h"
#include "trilha/purge.h"

/* --- ranges --------------------------------------------------------------------------------------------------- */

static trilha_status keep_range(void *user, const trilha_sql_resend_range_row *row, trilha_error *err) {
  trilha_aggregate_range *range = user;
  range->low = row->low;
  range->high = row->high;
  range->ended = !row->has_high;
  return TRILHA_OK;
}

trilha_status trilha_aggregate_range_next(trilha_outbox *outbox, trilha_aggregate_range *range, trilha_error *err) {
  const trilha_sql_resend_range_params params = {.destination = range->destination,
                                                 .after_aggregate = range->high,
                                                 .limit = range->message_id.data != NULL ? 1 : TRILHA_RESEND_AGGREGATES,
                                                 .lost_only = range->lost,
                                                 .message_id = range->message_id};
  range->low = -1;
  trilha_status status =
      trilha_statement_on_outbox(outbox->store, trilha_sql_resend_range(&params, keep_range, range), err);
  if (status != TRILHA_OK || range->low >= 0) return status;
  return trilha_error_set(err, TRILHA_NOT_FOUND, "DESTINATION_UNKNOWN",
                          "this outbox has no such destination; `trilha outbox routes` lists them");
}

trilha_status trilha_former_range_next(trilha_outbox *outbox, trilha_aggregate_range *range, trilha_error *err) {
  trilha_error own = {0};
  if (trilha_aggregate_range_next(outbox, range, &own) == TRILHA_OK) return TRILHA_OK;
  range->ended = true;
  return strcmp(own.code, "DESTINATION_UNKNOWN") == 0 ? TRILHA_OK : trilha_error_copy(err, &own);
}

trilha_status trilha_resend_read_since(trilha_text since, int64_t *ret_us, trilha_error *err) {
  if (!trilha_timestamp_parse(since, ret_us))
    return trilha_error_set(err, TRILHA_USAGE, "RESEND_OPTIONS", "since must be an ISO-8601 time with Z or an offset");
  if (*ret_us < 0) *ret_us = 0;
  return TRILHA_OK;
}

static trilha_status keep_window(void *user, const trilha_sql_retry_window_row *row, trilha_error *err) {
  *(trilha_sql_retry_window_row *)user = *row;
  return TRILHA_OK;
}

trilha_status trilha_resend_old_before(trilha_outbox *outbox, int64_t retry_ms, int64_t *ret_us, trilha_error *err) {
  trilha_sql_retry_window_row stored = {0};
  const trilha_status status =
      trilha_statement_on_outbox(outbox->store, trilha_sql_retry_window(keep_window, &stored), err);
  if (retry_ms <= 0) retry_ms = stored.has_retry_ms ? stored.retry_ms : TRILHA_RETRY_WINDOW_DEFAULT_MS;
  if (stored.has_retry_ms && stored.retry_ms < retry_ms) retry_ms = stored.retry_ms;
  const int64_t now_us = trilha_clock_wall_us();
  *ret_us = retry_ms > now_us / 1000 ? 0 : now_us - retry_ms * 1000;
  if (*ret_us < stored.forgotten_us) *ret_us = stored.forgotten_us;
  return status;
}

trilha_status trilha_resend_refuse_old(int64_t count, trilha_error *err) {
  return trilha_error_set(
      err, TRILHA_CONFLICT, "MESSAGE_TOO_OLD",
      "messages older than the retry window: %lld. The receiver may have forgotten their ids and would then repeat "
      "their "
      "effects, so nothing was changed. Check the receiver, then add --allow-old (allow_old in the API)",
      (long long)count);
}

/* --- one range ------------------------------------------------------------------------------------------------ */

typedef struct planned_lane {
  int64_t aggregate_id, first; /* first 0: only purged messages are selected */
  int64_t selected, messages, corrected;
  bool dead, leased, purged;
  bool handled;
  int64_t head; /* where it was moved to; 0: nowhere */
} planned_lane;

typedef struct resend {
  trilha_outbox *outbox;
  trilha_outbox_resend_options options;
  trilha_outbox_resend_counts counts;
  trilha_aggregate_range range;
  int64_t since_us, now_us, old_before_us;
  int64_t last_checked; /* the aggregate at which the check of ages was stopped; 0: it was not */
  planned_lane lanes[TRILHA_RESEND_AGGREGATES];
  size_t count;
} resend;

static trilha_status keep_lane(void *user, const trilha_sql_resend_plan_row *row, trilha_error *err) {
  resend *r = user;
  /* An aggregate that was committed after the range was read can overfill it. The next range starts after the last. */
  if (r->count == TRILHA_RESEND_AGGREGATES)
    r->range.high = r->lanes[r->count - 1].aggregate_id;
  else
    r->lanes[r->count++] = (planned_lane){.aggregate_id = row->aggregate_id,
                                          .first = row->first_sequence,
                                          .selected = row->selected,
                                          .messages = row->messages,
                                          .corrected = row->corrected,
                                          .dead = row->dead > 0,
                                          .leased = row->leased > 0,
                                          .purged = row->purged > 0};
  return TRILHA_OK;
}

static trilha_status plan(resend *r, trilha_error *err) {
  const trilha_sql_resend_plan_params params = {.destination = r->range.destination,
                                                .low = r->range.low,
                                                .high = r->range.high,
                                                .tenant_id = r->options.tenant_id,
                                                .since_us = r->since_us,
                                                .lost_only = r->range.lost,
                                                .message_id = r->range.message_id};
  r->count = 0;
  return trilha_statement_on_outbox(r->outbox->store, trilha_sql_resend_plan(&params, keep_lane, r), err);
}

static bool abandons(const resend *r, const planned_lane *lane) {
  return lane->purged && r->options.abandon_purged;
}

static trilha_status keep_head(void *user, const trilha_sql_resend_row *row, trilha_error *err) {
  resend *r = user;
  for (size_t i = 0; i < r->count; i++) {
    if (r->lanes[i].aggregate_id != row->aggregate_id) continue;
    r->lanes[i].handled = true;
    r->lanes[i].head = row->head;
  }
  return TRILHA_OK;
}

static void write_lanes(const resend *r, trilha_buffer *json) {
  if (r->count == 0) trilha_buffer_add_char(json, '[');
  for (size_t i = 0; i < r->count; i++) {
    const planned_lane *lane = &r->lanes[i];
    trilha_buffer_add_format(json, "%c[%lld,%lld,%d]", i == 0 ? '[' : ',', (long long)lane->aggregate_id,
                             (long long)(lane->first > 0 ? lane->first : INT64_MAX), abandons(r, lane));
  }
  trilha_buffer_add_char(json, ']');
}

static trilha_status add_risks(void *user, const trilha_sql_resend_risks_row *row, trilha_error *err) {
  trilha_outbox_resend_counts *counts = user;
  counts->old += row->too_old;
  counts->erased += row->erased;
  return TRILHA_OK;
}

static trilha_status count_risks(resend *r, trilha_error *err) {
  TRILHA_BUFFER_SCOPED json = {0};
  write_lanes(r, &json);
  const trilha_sql_resend_risks_params params = {
      .destination = r->range.destination, .lanes = trilha_buffer_text(&json), .old_before_us = r->old_before_us};
  const trilha_status status = trilha_buffer_check(&json, err);
  if (status != TRILHA_OK) return status;
  return trilha_statement_on_outbox(r->outbox->store, trilha_sql_resend_risks(&params, add_risks, &r->counts), err);
}

/* One transaction. It handles the first lane, and the others unless a producer holds their aggregates. */
static trilha_status move_heads(resend *r, trilha_error *err) {
  TRILHA_BUFFER_SCOPED json = {0};
  write_lanes(r, &json);
  const int64_t now_us = trilha_clock_wall_us();
  r->now_us = now_us > r->now_us ? now_us : r->now_us + 1; /* identifies the transaction's audit rows */
  const trilha_sql_resend_params params = {.destination = r->range.destination,
                                           .lanes = trilha_buffer_text(&json),
                                           .user = r->options.user,
                                           .reason = r->options.reason,
                                           .now_us = r->now_us};
  trilha_status status = trilha_buffer_check(&json, err);
  if (status == TRILHA_OK && TRILHA_FAULT("outbox.resend.planned"))
    status = trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point outbox.resend.planned");
  if (status == TRILHA_OK)
    status = trilha_statement_on_outbox(r->outbox->store, trilha_sql_resend(&params, keep_head, r), err);
  r->lanes[0].handled = true; /* also if its aggregate is gone */
  return status;
}

/* Adds the handled lanes to the counts, and removes them from the plan. */
static void count_handled(resend *r) {
  size_t kept = 0;
  for (size_t i = 0; i < r->count; i++) {
    const planned_lane lane = r->lanes[i];
    if (!lane.handled) {
      r->lanes[kept++] = lane;
      continue;
    }
    r->counts.purged += lane.purged || lane.head != lane.first; /* a purge may have come after the plan */
    if (lane.head > 0 || abandons(r, &lane)) {
      r->counts.dead += lane.dead;
      r->counts.leased += lane.leased;
    }
    if (lane.head == 0) continue;
    r->counts.lanes++;
    r->counts.selected += lane.selected;
    r->counts.messages += lane.messages;
    r->counts.corrected += lane.corrected;
  }
  r->count = kept;
}

static trilha_status resend_range(resend *r, trilha_error *err) {
  trilha_status status = plan(r, err);
  if (status == TRILHA_OK && r->count != 0) status = count_risks(r, err);
  for (size_t i = 0; i < r->count; i++) {
    planned_lane *lane = &r->lanes[i];
    lane->handled = r->options.dry_run || (lane->first == 0 && !abandons(r, lane));
    lane->head = lane->first;
  }
  while (status == TRILHA_OK) {
    count_handled(r);
    if (r->count == 0) break;
    status = move_heads(r, err);
  }
  return status;
}

/* --- former names --------------------------------------------------------------------------------------------- */

/* What a former name has delivered since its own resend began is not left out, so the refusal's advice ends it. */
static trilha_status find_left_out(const resend *r, const trilha_former_name *former, int64_t *ret_found,
                                   trilha_error *err) {
  trilha_sql_resend_former_params params = {.former = former->name,
                                            .tenant_id = r->options.tenant_id,
                                            .since_us = r->since_us,
                                            .until_us = r->options.lost || former->has_later ? 0 : former->resent_us,
                                            .lost_only = r->options.lost,
                                            .abandons = r->options.abandon_purged,
                                            .type_pattern = former->type_pattern,
                                            .move = former->move};
  trilha_aggregate_range range = {.destination = former->name, .lost = r->options.lost};
  trilha_status status = TRILHA_OK;
  *ret_found = 0;
  while (status == TRILHA_OK && *ret_found == 0) {
    status = trilha_former_range_next(r->outbox, &range, err);
    if (status != TRILHA_OK || range.ended) break;
    params.low = range.low;
    params.high = range.high;
    status = trilha_statement_on_outbox(r->outbox->store, trilha_sql_resend_former_into(&params, ret_found), err);
  }
  return status;
}

static trilha_status check_former_name(const resend *r, const trilha_former_name *former, trilha_error *err) {
  const int size = (int)former->name.size;
  int64_t found = 0;
  const trilha_status status = former->may_follow ? TRILHA_OK : find_left_out(r, former, &found, err);
  if (status != TRILHA_OK) return status;
  if (found != 0 && former->has_later)
    return trilha_error_set(err, TRILHA_CONFLICT, "RESEND_FORMER_NAME",
                            "some of these messages went to '%.*s', another name of this destination's handler, so "
                            "nothing was changed. To keep their order, pause both names, resend the same selection to "
                            "'%.*s' and then to this one, and resume them",
                            size, former->name.data, size, former->name.data);
  if (found != 0)
    return trilha_error_set(err, TRILHA_CONFLICT, "RESEND_FORMER_NAME",
                            "some of these messages went to this destination's former name '%.*s', so nothing was "
                            "changed. First resend the same selection to '%.*s', and then repeat this resend within an "
                            "hour",
                            size, former->name.data, size, former->name.data);
  if (!former->has_work || !former->is_forgotten) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CONFLICT, "RESEND_FORMER_NAME",
                          "earlier messages wait at this destination's former name '%.*s', which its workers no longer "
                          "serve, so nothing was changed. Restart the workers, and then repeat this resend",
                          size, former->name.data);
}

static trilha_status check_former_names(const resend *r, trilha_error *err) {
  if (r->range.message_id.data != NULL || r->options.after != 0) return TRILHA_OK;
  trilha_arena arena = {0};
  trilha_former_name *names = NULL;
  trilha_status status = trilha_former_names_read(r->outbox, r->range.destination, &arena, &names, err);
  for (const trilha_former_name *f = names; status == TRILHA_OK && f != NULL; f = f->next)
    status = check_former_name(r, f, err);
  trilha_arena_done(&arena);
  return status;
}

/* --- the call ------------------------------------------------------------------------------------------------- */

typedef struct search {
  const trilha_outbox_resend_options *options;
  char status[16]; /* "": not found */
} search;

static trilha_status keep_status(void *user, const trilha_outbox_entry *entry) {
  search *s = user;
  if (trilha_text_equal(entry->destination, s->options->destination) && entry->status.size < sizeof s->status &&
      (s->options->tenant_id.data == NULL || trilha_text_equal(entry->tenant_id, s->options->tenant_id)))
    memcpy(s->status, entry->status.data, entry->status.size);
  return TRILHA_OK;
}

/* Another tenant's message gets the answer of one that does not exist. */
static trilha_status explain_message(const resend *r, trilha_error *err) {
  search s = {.options = &r->options};
  trilha_error own = {0};
  trilha_status status = trilha_outbox_message(r->outbox, r->range.message_id, keep_status, &s, &own);
  if (status != TRILHA_OK && strcmp(own.code, "MESSAGE_NOT_FOUND") != 0) return trilha_error_copy(err, &own);
  if (s.status[0] == '\0')
    return trilha_error_set(err, TRILHA_NOT_FOUND, "MESSAGE_NOT_FOUND",
                            "this outbox has no message with this id for this destination; it may have been purged");
  return trilha_error_set(err, TRILHA_CONFLICT, "MESSAGE_NOT_DELIVERED",
                          "the message is %s, and only a delivered one can be sent again: %s", s.status,
                          strcmp(s.status, "Discarded") == 0 ? "enqueue a new one"
                          : strcmp(s.status, "DeadLettered") == 0
                              ? "use `trilha retry ID --destination NAME --reason TEXT`"
                              : "a worker will send it");
}

static trilha_status read_options(resend *r, const trilha_outbox_resend_options *given, char id[TRILHA_UUID_TEXT_SIZE],
                                  trilha_error *err) {
  const trilha_outbox_resend_options *o = &r->options;
  unsigned char bytes[16];
  r->options = given != NULL ? *given : (trilha_outbox_resend_options){0};
  trilha_status status = trilha_outbox_check_destination(o->destination, err);
  if (status == TRILHA_OK && !o->dry_run) status = trilha_outbox_check_repair(r->outbox, o->user, o->reason, err);
  if (status != TRILHA_OK) return status;
  if ((o->message_id.data != NULL) == (o->since.data != NULL || o->lost))
    return trilha_error_set(err, TRILHA_USAGE, "RESEND_OPTIONS",
                            "select either one message, or the lost messages or those since a time");
  r->range = (trilha_aggregate_range){.destination = o->destination, .lost = o->lost, .high = o->after};
  if (o->since.data != NULL) return trilha_resend_read_since(o->since, &r->since_us, err);
  if (o->lost) return TRILHA_OK;
  status = trilha_outbox_read_id(o->message_id, bytes, err);
  if (status != TRILHA_OK) return status;
  trilha_uuid_format(bytes, id);
  r->range.message_id = trilha_text_of(id);
  return TRILHA_OK;
}

/* Otherwise an open breaker would keep the repaired lanes waiting for its next probe. */
static trilha_status probe(resend *r, trilha_error *err) {
  const trilha_sql_destination_probe_params params = {
      .destination = r->range.destination, .user = r->options.user, .reason = r->options.reason};
  int64_t was_failing = 0;
  return trilha_statement_on_outbox(r->outbox->store, trilha_sql_destination_probe_into(&params, &was_failing), err);
}

static trilha_status keep_incomplete(void *user, const trilha_sql_inbox_history_row *row, trilha_error *err) {
  resend *r = user;
  int64_t purged_us = 0;
  r->counts.incomplete = row->aggregates_purged_before.data != NULL &&
                         trilha_timestamp_parse(row->aggregates_purged_before, &purged_us) && r->since_us < purged_us;
  return TRILHA_OK;
}

/* A purge keeps the aggregates of lost messages, so only a selection by time can reach deleted ones. */
static trilha_status check_complete(resend *r, trilha_error *err) {
  const trilha_statement_call call = trilha_sql_inbox_history(keep_incomplete, r);
  if (r->options.since.data == NULL || r->options.lost) return TRILHA_OK;
  return trilha_statement_on_outbox(r->outbox->store, call, err);
}

static bool should_stop(const resend *r, int64_t messages, bool checking) {
  return r->options.should_stop != NULL && r->options.should_stop(r->options.context, messages, checking);
}

/* Reads every range before the first one is changed. */
static trilha_status check_age(resend *r, trilha_error *err) {
  if (r->options.dry_run || r->options.allow_old) return TRILHA_OK;
  const trilha_aggregate_range start = r->range;
  int64_t messages = 0;
  trilha_status status = trilha_aggregate_range_next(r->outbox, &r->range, err);
  while (status == TRILHA_OK && !r->range.ended) {
    status = plan(r, err);
    if (status == TRILHA_OK && r->count != 0) status = count_risks(r, err);
    for (size_t i = 0; i < r->count; i++) messages += r->lanes[i].messages;
    if (should_stop(r, messages, true)) {
      r->last_checked = r->range.high;
      break;
    }
    if (status == TRILHA_OK) status = trilha_aggregate_range_next(r->outbox, &r->range, err);
  }
  r->range = start;
  r->count = 0;
  r->counts.erased = 0;
  return status == TRILHA_OK && r->counts.old != 0 ? trilha_resend_refuse_old(r->counts.old, err) : status;
}

static trilha_status run(resend *r, trilha_error *err) {
  trilha_status status = trilha_aggregate_range_next(r->outbox, &r->range, err);
  while (status == TRILHA_OK && !r->range.ended && r->counts.next == 0) {
    if (r->last_checked != 0 && r->range.high > r->last_checked) r->range.high = r->last_checked;
    status = resend_range(r, err);
    const int64_t reached = r->range.high;
    if (status == TRILHA_OK) status = trilha_aggregate_range_next(r->outbox, &r->range, err);
    if (status == TRILHA_OK && !r->range.ended &&
        (reached == r->last_checked || should_stop(r, r->counts.messages, false)))
      r->counts.next = reached;
  }
  if (status == TRILHA_OK) status = check_complete(r, err);
  if (status != TRILHA_OK) return status;
  if (r->range.message_id.data != NULL && r->counts.lanes == 0) return explain_message(r, err);
  const bool changed = r->counts.lanes > 0 || (r->options.abandon_purged && r->counts.purged > 0);
  if (r->options.dry_run) return TRILHA_OK;
  /* Moving no head waits for a synchronous standby, which may lack what an earlier call did. */
  return changed ? probe(r, err) : move_heads(r, err);
}

trilha_status trilha_outbox_resend(trilha_outbox *outbox, const trilha_outbox_resend_options *options,
                                   trilha_outbox_resend_counts *ret_counts, trilha_error *error) {
  if (outbox == NULL || options == NULL || ret_counts == NULL)
    return trilha_outbox_missing(error, "the outbox, the options and ret_counts");
  char id[TRILHA_UUID_TEXT_SIZE];
  resend *r = calloc(1, sizeof *r);
  if (r == NULL) return trilha_error_no_memory(error);
  r->outbox = outbox;
  *ret_counts = r->counts;
  trilha_status status = read_options(r, options, id, error);
  if (status == TRILHA_OK) {
    status = check_former_names(r, error);
    if (status == TRILHA_OK) status = trilha_resend_old_before(outbox, options->retry_ms, &r->old_before_us, error);
    if (status == TRILHA_OK) status = check_age(r, error);
    if (status == TRILHA_OK) status = run(r, error);
    *ret_counts = r->counts;
  }
  free(r);
  return status;
}
