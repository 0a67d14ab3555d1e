/* outbox/purge: checks retention periods, and deletes what is older in batches. */
#include "trilha/purge.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "outbox/outbox.h"
#include "store/operator.h"

enum { PURGE_BATCH_DEFAULT = 1000, SETTINGS_SIZE = 128, CLAIM_RENEW = 0, CLAIM_RELEASE = -1 };
static const int64_t PURGE_MS_MAX = INT64_C(36500) * 86400000; /* a century */

/* --- checks ------------------------------------------------------------------------------------------------------ */

static trilha_status refuse_range(trilha_error *error, const char *what, int64_t value, int64_t least, int64_t most) {
  return trilha_error_set(error, TRILHA_USAGE, "PURGE_OPTIONS", "%s must be from %lld to %lld, not %lld", what,
                          (long long)least, (long long)most, (long long)value);
}

static trilha_status check_ranges(const trilha_purge_options *o, trilha_error *error) {
  const struct {
    const char *name;
    int64_t value, least;
  } times[] = {{"messages_ms", o->messages_ms, -1},
               {"inbox_ms", o->inbox_ms, -1},
               {"retry_ms", o->retry_ms, 0},
               {"restore_ms", o->restore_ms, 0}};
  for (size_t i = 0; i < sizeof times / sizeof times[0]; i++)
    if (times[i].value < times[i].least || times[i].value > PURGE_MS_MAX)
      return refuse_range(error, times[i].name, times[i].value, times[i].least, PURGE_MS_MAX);
  if (o->batch < 0 || o->batch > TRILHA_PURGE_BATCH_MAX)
    return refuse_range(error, "batch", o->batch, 0, TRILHA_PURGE_BATCH_MAX);
  if (o->messages_ms < 0 && o->inbox_ms < 0)
    return trilha_error_set(error, TRILHA_USAGE, "PURGE_OPTIONS",
                            "give a retention period for messages, for inbox rows, or for both");
  return TRILHA_OK;
}

/* Whatever may still come again, by a repeat, by an operator or out of a backup, must still be known; and what a
 * restored consumer lost must still be there to be sent. */
static trilha_status check_windows(const trilha_purge_options *o, trilha_error *error) {
  int64_t needed = o->retry_ms + o->restore_ms;
  if (o->inbox_ms >= 0 && o->inbox_ms < needed)
    return trilha_error_set(
        error, TRILHA_USAGE, "WINDOW_INVALID",
        "the inbox retention (%lld ms) must be at least the retry window (%lld ms) plus the restore "
        "window (%lld ms), that is %lld ms; otherwise a late duplicate would pass as new",
        (long long)o->inbox_ms, (long long)o->retry_ms, (long long)o->restore_ms, (long long)needed);
  if (o->messages_ms >= 0 && o->messages_ms < o->restore_ms)
    return trilha_error_set(
        error, TRILHA_USAGE, "WINDOW_INVALID",
        "the retention of settled messages (%lld ms) must be at least the restore window (%lld ms): "
        "a restored consumer may need them again",
        (long long)o->messages_ms, (long long)o->restore_ms);
  return TRILHA_OK;
}

/* An optional period applies to what the purge of `base` leaves behind. */
static trilha_status check_period(const char *what, int64_t ms, const char *base, int64_t base_ms,
                                  trilha_error *error) {
  if (ms < 0 || ms > PURGE_MS_MAX) return refuse_range(error, what, ms, 0, PURGE_MS_MAX);
  if (ms == 0) return TRILHA_OK;
  if (base_ms < 0)
    return trilha_error_set(error, TRILHA_USAGE, "PURGE_OPTIONS",
                            "%s go only after their %s: give a retention period for those too", what, base);
  if (ms >= base_ms) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_USAGE, "WINDOW_INVALID",
                          "the retention of %s (%lld ms) must be at least that of their %s (%lld ms)", what,
                          (long long)ms, base, (long long)base_ms);
}

trilha_status trilha_purge_check(const trilha_purge_options *options, trilha_error *error) {
  if (options == NULL) return trilha_outbox_missing(error, "the retention periods");
  trilha_status status = check_ranges(options, error);
  if (status == TRILHA_OK) status = check_windows(options, error);
  if (status == TRILHA_OK)
    status = check_period("receipts", options->receipts_ms, "messages", options->messages_ms, error);
  if (status == TRILHA_OK)
    status = check_period("aggregates", options->aggregates_ms, "messages", options->messages_ms, error);
  if (status == TRILHA_OK)
    status = check_period("inbox marks", options->inbox_marks_ms, "inbox rows", options->inbox_ms, error);
  if (status != TRILHA_OK) return status;
  if (options->interval_ms < 0 || options->interval_ms > PURGE_MS_MAX)
    return refuse_range(error, "interval_ms", options->interval_ms, 0, PURGE_MS_MAX);
  const int64_t needed = options->aggregates_ms + options->retry_ms + options->restore_ms;
  if (options->inbox_marks_ms == 0 || options->inbox_marks_ms >= needed) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_USAGE, "WINDOW_INVALID",
                          "the retention of inbox marks (%lld ms) must be at least that of aggregates plus the retry "
                          "and restore windows, that is %lld ms; otherwise the inbox would hold the next message of "
                          "an aggregate that it has forgotten and its producer has not",
                          (long long)options->inbox_marks_ms, (long long)needed);
}

/* --- batches ----------------------------------------------------------------------------------------------------- */

typedef struct purge {
  trilha_outbox *outbox;
  const trilha_purge_options *retention;
  trilha_purge_progress progress;
  void *user;
  trilha_purged done;
  bool stopped; /* by progress */
} purge;

typedef struct stage {
  trilha_purge_batch batch;
  int64_t cursor[2];
  int64_t started_us, oldest_us, newest_us;
  trilha_purge_part *part;
} stage;

static int64_t batch_rows(const purge *p) {
  return p->retention->batch == 0 ? PURGE_BATCH_DEFAULT : p->retention->batch;
}

static trilha_status ask(const purge *p, trilha_statement_call call, trilha_error *error) {
  return trilha_statement_on_outbox(p->outbox->store, call, error);
}

static bool is_scheduled(const purge *p) {
  return p->retention->interval_ms > 0 && !p->retention->dry_run;
}

/* The claim names the periods, so that a change of them takes effect at once. */
static trilha_status claim(const purge *p, int64_t interval_ms, bool *ret_claimed, trilha_error *error) {
  const trilha_purge_options *r = p->retention;
  char settings[SETTINGS_SIZE];
  snprintf(settings, sizeof settings, "%lld %lld %lld %lld %lld %lld", (long long)r->messages_ms,
           (long long)r->inbox_ms, (long long)r->receipts_ms, (long long)r->aggregates_ms, (long long)r->inbox_marks_ms,
           (long long)r->retry_ms);
  const trilha_sql_purge_claim_params params = {.interval_ms = interval_ms, .settings = trilha_text_of(settings)};
  *ret_claimed = false;
  return ask(p, trilha_sql_purge_claim_into(&params, ret_claimed), error);
}

trilha_status trilha_purge_scheduled(trilha_outbox *outbox, int64_t within_ms, trilha_purge_options *ret_options,
                                     trilha_error *error) {
  trilha_purge_options *r = ret_options;
  if (outbox == NULL || r == NULL) return trilha_outbox_missing(error, "the outbox and the result");
  if (within_ms <= 0 || within_ms > PURGE_MS_MAX) return refuse_range(error, "within_ms", within_ms, 1, PURGE_MS_MAX);
  TRILHA_BUFFER_SCOPED settings = {0};
  const trilha_sql_purge_periods_params params = {.within_ms = within_ms};
  const trilha_status status =
      trilha_statement_on_outbox(outbox->store, trilha_sql_purge_periods_into(&params, &settings), error);
  if (status != TRILHA_OK) return status;
  *r = (trilha_purge_options){.messages_ms = -1, .inbox_ms = -1};
  /* In the order in which claim() writes them. */
  int64_t *const periods[] = {&r->messages_ms, &r->inbox_ms, &r->receipts_ms, &r->aggregates_ms, &r->inbox_marks_ms};
  char *at = settings.data;
  for (size_t i = 0; settings.size > 0 && i < sizeof periods / sizeof periods[0]; i++)
    *periods[i] = strtoll(at, &at, 10);
  return trilha_buffer_check(&settings, error);
}

static stage stage_of(const purge *p, int64_t older_ms, trilha_purge_part *part) {
  const trilha_purge_options *o = p->retention;
  return (stage){.batch = {.older_ms = older_ms,
                           .rows_max = batch_rows(p),
                           .dry_run = o->dry_run,
                           .user = o->user,
                           .reason = o->reason},
                 .started_us = trilha_clock_wall_us(),
                 .part = part};
}

/* Counts a committed batch, and keeps other processes away while there is work. */
static trilha_status finish_batch(purge *p, stage *s, trilha_error *error) {
  const trilha_purge_batch *batch = &s->batch;
  bool renewed = false;
  if (batch->purged > 0) {
    if (s->part->rows == 0 || batch->oldest_us < s->oldest_us) s->oldest_us = batch->oldest_us;
    if (s->part->rows == 0 || batch->newest_us > s->newest_us) s->newest_us = batch->newest_us;
    s->part->rows += batch->purged;
    trilha_timestamp_format(s->oldest_us, s->part->oldest);
    trilha_timestamp_format(s->newest_us, s->part->newest);
  }
  p->stopped = p->progress != NULL && !p->progress(p->user, &p->done);
  return is_scheduled(p) && !batch->ended ? claim(p, CLAIM_RENEW, &renewed, error) : TRILHA_OK;
}

static trilha_status read_batch(void *user, const trilha_sql_purge_messages_row *row, trilha_error *err) {
  stage *s = user;
  s->batch.purged = row->purged;
  s->batch.oldest_us = row->oldest_us;
  s->batch.newest_us = row->newest_us;
  s->cursor[0] = row->next_major;
  s->cursor[1] = row->next_minor;
  s->batch.ended = row->ended;
  return TRILHA_OK;
}

typedef trilha_statement_call (*batch_call)(const trilha_sql_purge_messages_params *params,
                                            trilha_sql_purge_messages_visit visit, void *user);

static trilha_status run_stage(purge *p, batch_call run, batch_call plan, stage s, trilha_error *error) {
  const trilha_purge_options *o = p->retention;
  trilha_status status = TRILHA_OK;
  while (status == TRILHA_OK && !s.batch.ended && !p->stopped) {
    const trilha_sql_purge_messages_params params = {.age_ms = s.batch.older_ms,
                                                     .after_major = s.cursor[0],
                                                     .after_minor = s.cursor[1],
                                                     .limit = s.batch.rows_max,
                                                     .user = o->user,
                                                     .reason = o->reason,
                                                     .messages_ms = o->messages_ms,
                                                     .now_us = s.started_us};
    const trilha_statement_call call = (o->dry_run ? plan : run)(&params, read_batch, &s);
    status = trilha_statement_on_outbox(p->outbox->store, call, error);
    if (status == TRILHA_OK) status = finish_batch(p, &s, error);
  }
  return status;
}

/* A plan reads whole tables, so it first asks whether anything is old enough. */
static trilha_status has_work(const purge *p, int64_t older_ms, bool aggregates, bool *ret_has, trilha_error *error) {
  *ret_has = true;
  if (!p->retention->dry_run) return TRILHA_OK;
  const trilha_sql_purge_is_due_params params = {.age_ms = older_ms, .with_aggregates = aggregates};
  *ret_has = false;
  return ask(p, trilha_sql_purge_is_due_into(&params, ret_has), error);
}

static trilha_status purge_messages(purge *p, trilha_error *error) {
  const int64_t ms = p->retention->messages_ms;
  bool due = false;
  trilha_status status = ms < 0 ? TRILHA_OK : has_work(p, ms, false, &due, error);
  if (status != TRILHA_OK || !due) return status;
  return run_stage(p, trilha_sql_purge_messages, trilha_sql_plan_messages, stage_of(p, ms, &p->done.messages), error);
}

static trilha_status purge_receipts(purge *p, trilha_error *error) {
  if (p->retention->receipts_ms == 0) return TRILHA_OK;
  return run_stage(p, trilha_sql_purge_receipts, trilha_sql_plan_receipts,
                   stage_of(p, p->retention->receipts_ms, &p->done.receipts), error);
}

static trilha_status purge_aggregates(purge *p, trilha_error *error) {
  const int64_t ms = p->retention->aggregates_ms;
  bool due = false, undated = !p->retention->dry_run;
  trilha_status status = ms == 0 ? TRILHA_OK : has_work(p, ms, true, &due, error);
  while (status == TRILHA_OK && due && undated && !p->stopped) {
    const trilha_sql_purge_date_marks_params params = {.limit = batch_rows(p)};
    undated = false;
    status = ask(p, trilha_sql_purge_date_marks_into(&params, &undated), error);
    if (status == TRILHA_OK && undated) status = finish_batch(p, &(stage){0}, error);
  }
  if (status != TRILHA_OK || !due) return status;
  return run_stage(p, trilha_sql_purge_aggregates, trilha_sql_plan_aggregates, stage_of(p, ms, &p->done.aggregates),
                   error);
}

static trilha_status purge_inbox(purge *p, trilha_error *error) {
  stage s = stage_of(p, p->retention->inbox_ms, &p->done.inbox);
  trilha_status status = TRILHA_OK;
  while (status == TRILHA_OK && s.batch.older_ms >= 0 && !s.batch.ended && !p->stopped) {
    status = p->outbox->store->op->purge_inbox(p->outbox->store, &s.batch, error);
    if (status == TRILHA_OK) status = finish_batch(p, &s, error);
  }
  return status;
}

static trilha_status purge_inbox_marks(purge *p, trilha_error *error) {
  if (p->retention->inbox_marks_ms == 0) return TRILHA_OK;
  return run_stage(p, trilha_sql_purge_inbox_marks, trilha_sql_plan_inbox_marks,
                   stage_of(p, p->retention->inbox_marks_ms, &p->done.inbox_marks), error);
}

static trilha_status store_retry_window(purge *p, trilha_error *error) {
  const trilha_purge_options *o = p->retention;
  if (o->dry_run || (o->retry_ms == 0 && o->inbox_ms < 0)) return TRILHA_OK;
  return ask(p, trilha_sql_retry_window_store(&(trilha_sql_retry_window_store_params){.retry_ms = o->retry_ms}), error);
}

/* In this order: each stage deletes what an earlier one left behind. A purge that fails keeps the old window, and its
 * audit rows then say what the inbox has forgotten. */
static trilha_status run_stages(purge *p, trilha_error *error) {
  trilha_status (*const stages[])(purge *, trilha_error *) = {purge_messages, purge_receipts,    purge_aggregates,
                                                              purge_inbox,    purge_inbox_marks, store_retry_window};
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && !p->stopped && i < sizeof stages / sizeof stages[0]; i++)
    status = stages[i](p, error);
  return status;
}

static trilha_status run_scheduled(purge *p, trilha_error *error) {
  const int64_t interval_ms = p->retention->interval_ms;
  bool claimed = false;
  /* A tenth less, since the caller's timer and the database's clock differ. */
  trilha_status status = claim(p, interval_ms - interval_ms / 10, &claimed, error);
  if (status != TRILHA_OK) return status;
  p->done.skipped = !claimed;
  if (!claimed) return TRILHA_OK;
  status = run_stages(p, error);
  if (status == TRILHA_OK && !p->stopped) return TRILHA_OK;
  trilha_error ignored = {0}; /* a claim that stays expires by itself */
  const trilha_status released = claim(p, CLAIM_RELEASE, &claimed, status == TRILHA_OK ? error : &ignored);
  return status == TRILHA_OK ? released : status;
}

trilha_status trilha_outbox_purge(trilha_outbox *outbox, const trilha_purge_options *options,
                                  trilha_purge_progress progress, void *user, trilha_purged *ret_purged,
                                  trilha_error *error) {
  if (outbox == NULL || ret_purged == NULL) return trilha_outbox_missing(error, "the outbox and the result");
  purge p = {outbox, options, progress, user};
  trilha_status status = trilha_purge_check(options, error);
  if (status == TRILHA_OK && !options->dry_run)
    status = trilha_outbox_check_repair(outbox, options->user, options->reason, error);
  if (status == TRILHA_OK) status = is_scheduled(&p) ? run_scheduled(&p, error) : run_stages(&p, error);
  *ret_purged = p.done;
  return status;
}

trilha_status trilha_outbox_reset(trilha_outbox *outbox, trilha_text confirmation, trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  const trilha_sql_outbox_reset_params params = {.confirmation = confirmation};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_outbox_reset(&params), error);
}
