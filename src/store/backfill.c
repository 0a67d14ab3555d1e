/* store/backfill: paces the steps of a backfill, and reads its progress. */
#include "store/backfill.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/fault.h"
#include "base/text.h"
#include "store/operator.h"

enum {
  BATCH_MIN = 32,
  BATCH_MAX = 4096,
  STEP_MS = 40,       /* a batch grows or shrinks to take about this long, whatever the size of the payloads */
  BLOCKED_MS = 100,   /* the pause while a transaction is in its way */
  OTHERS_MS = 500,    /* the pause while another process does the steps */
  TAKEOVER_MS = 2000, /* without a step of that process */
};

static trilha_status keep_step(void *user, const trilha_sql_backfill_step_row *row, trilha_error *err) {
  trilha_backfill_step *step = user;
  (void)snprintf(step->destination, sizeof step->destination, "%.*s", (int)row->destination.size,
                 row->destination.data);
  step->advanced = row->advanced;
  step->began = row->began;
  step->ended = row->ended;
  step->is_others = row->is_others;
  return TRILHA_OK;
}

/* The pause is as long as the step, so that the locks are free half of the time. */
static void pace(trilha_backfill_step *step, int64_t took_ms) {
  step->pause_ms = step->is_others ? OTHERS_MS : step->advanced ? took_ms : BLOCKED_MS;
  if (took_ms < step->least_ms) step->least_ms = took_ms;
  if (!step->advanced) return;
  const int64_t work_ms = took_ms - step->least_ms;
  if (work_ms > STEP_MS && step->batch > BATCH_MIN) step->batch /= 2;
  if (work_ms < STEP_MS / 2 && step->batch < BATCH_MAX) step->batch *= 2;
}

trilha_status trilha_backfill_take_step(trilha_outbox_store *store, trilha_text worker, trilha_backfill_step *step,
                                        trilha_error *err) {
  const bool is_first = step->batch == 0;
  *step = (trilha_backfill_step){.batch = is_first ? BATCH_MIN : step->batch,
                                 .least_ms = is_first ? INT64_MAX : step->least_ms};
  const trilha_sql_backfill_step_params params = {.worker = worker, .limit = step->batch, .takeover_ms = TAKEOVER_MS};
  const int64_t begun_ns = trilha_clock_monotonic_ns();
  const trilha_status status =
      trilha_statement_on_outbox(store, trilha_sql_backfill_step(&params, keep_step, step), err);
  if (status != TRILHA_OK) return status;
  (void)TRILHA_FAULT("outbox.backfill.stepped");
  pace(step, (trilha_clock_monotonic_ns() - begun_ns) / 1000000);
  return TRILHA_OK;
}

typedef struct reader {
  trilha_text destination;
  trilha_outbox_backfill_visit visit;
  void *user;
} reader;

static trilha_status visit_row(void *user, const trilha_sql_backfills_row *row, trilha_error *err) {
  static const char *const names[] = {"unrouted", "requested", "waiting", "reading", "ended"};
  const reader *r = user;
  if (r->destination.data != NULL && !trilha_text_equal(r->destination, row->destination)) return TRILHA_OK;
  trilha_outbox_backfill backfill = {.destination = row->destination,
                                     .percent = row->percent,
                                     .found = row->added,
                                     .erased = row->erased,
                                     .overtaken = row->overtaken,
                                     .purged_before = row->purged_before,
                                     .requested_at = row->requested_at};
  for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
    if (trilha_text_is(row->state, names[i])) backfill.state = (trilha_backfill_state)i;
  return r->visit(r->user, &backfill);
}

trilha_status trilha_backfills_read(trilha_outbox_store *store, trilha_text destination,
                                    trilha_outbox_backfill_visit visit, void *user, trilha_error *err) {
  reader r = {destination, visit, user};
  return trilha_statement_on_outbox(store, trilha_sql_backfills(visit_row, &r), err);
}
