/* consumer/window: follows the log with several events in flight, in order per key.
 *
 * A consumer without concurrency comes here too, with one call at a time, while events remain that an earlier holder
 * finished out of order or died on.
 *
 * After a crash, any event of the dead holder's window may be the cause. These run concurrently again, but each call is
 * recorded first. An event that is running at a second crash runs alone from then on, so only the guilty one can use up
 * its attempts.
 *
 * Locks and ownership: everything but the pager belongs to the consumer's thread. Only confirm() runs on the handler's
 * thread, and it reads only its entry's `finish` and `lease`. */
#include "consumer/window.h"

#include <stdlib.h>

#include "base/error.h"
#include "bus/deferred.h"
#include "consumer/pager.h"

enum { REPORT_MS = 1000, YIELD_MS = 500 };

typedef struct turn {
  trilha_window w; /* first */
  trilha_pager pager;
  size_t next_recorded;
  trilha_suspects suspects;
  int64_t suspects_end;     /* the log's end when the turn began */
  bool caught_up;           /* the last page was empty */
  int64_t scanned_to;       /* by that page */
  bool left_over_end;       /* without concurrency: everything that needs the window has been read */
  bool must_record;         /* a checkpoint must come before the next call */
  trilha_entry reprocessed; /* stands for a dead letter's call in the pool */
  trilha_error failure;     /* of a step during that call */
  bool has_confirmed, reported_idle;
  trilha_deadline checkpoint_at, report_at, yield_until;
} turn;

static trilha_deadline soon(void) {
  return trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS);
}

/* --- the log as a feed ------------------------------------------------------------------------------------------ */

static trilha_entry *entry_of(const trilha_call *call) {
  return trilha_entry_of(&call->job->task);
}

static trilha_status confirm(const trilha_call *call, void *connection, trilha_buffer *receipt, trilha_error *err) {
  trilha_store *store = ((const turn *)call->feed)->w.consumer->store;
  trilha_entry *e = entry_of(call);
  atomic_store(&e->confirms, true);
  if (receipt == NULL) return store->delivery->event_finish_in(store, connection, &e->lease, &e->finish, err);
  trilha_receipt_add_finish(receipt, &e->lease, &e->finish);
  return TRILHA_OK;
}

static trilha_status is_committed(const trilha_call *call, bool *ret_committed, trilha_error *err) {
  turn *t = call->feed;
  const trilha_status status = entry_of(call)->committed ? TRILHA_OK : trilha_progress_read_commits(&t->w, err);
  *ret_committed = entry_of(call)->committed;
  t->has_confirmed = true;
  return status;
}

static trilha_status fence(const trilha_call *call, bool *ret_committed, trilha_error *err) {
  if (!call->confirmed) return TRILHA_OK;
  const trilha_status status = trilha_progress_fence(call->feed, entry_of(call), err);
  *ret_committed = status == TRILHA_OK && entry_of(call)->committed;
  return status;
}

static void report_soon(turn *t) {
  t->report_at = trilha_deadline_earlier(t->report_at, trilha_deadline_in_ms(TRILHA_CHECKPOINT_MS));
}

static void free_event(trilha_entry *e) {
  e->job.event = NULL;
  free(e->memory);
  e->memory = NULL;
}

static void finish(turn *t, trilha_entry *e, bool succeeded) {
  t->must_record |= e->crashes > 0;
  if (e->job.failures > 0) report_soon(t);
  e->succeeded = succeeded;
  e->recorded_crashes = 0;
  free_event(e);
  trilha_schedule_finish(&t->w.schedule, &e->job.task);
  trilha_progress_note(&t->w, e);
}

/* A dead letter is resolved at once, because it could be reprocessed before the cursor comes. */
static trilha_status succeed(const trilha_call *call, trilha_error *err) {
  turn *t = call->feed;
  const trilha_consumer *c = t->w.consumer;
  trilha_entry *e = entry_of(call);
  trilha_status status = TRILHA_OK;
  bool resolved = false;
  if (call->due->attempts > 0 && !call->confirmed)
    status =
        c->store->delivery->dead_letter_resolve(c->store, e->finish.event_id, c->lease.colonia, soon(), &resolved, err);
  if (call->due->attempts > 0) trilha_deadletter_say_gauge(c->deadletter);
  if (status == TRILHA_OK) finish(t, e, true);
  return status;
}

static trilha_status fail(const trilha_call *call, trilha_failed_delivery failed, trilha_error *err) {
  turn *t = call->feed;
  const trilha_status status = trilha_consumer_record_failure(t->w.consumer, failed, err);
  if (status == TRILHA_OK) finish(t, entry_of(call), false);
  return status;
}

/* Its call ended, or never began, without a crash. */
static void withdraw_attempt(turn *t, trilha_entry *e) {
  if (e->recorded_crashes <= e->crashes) return;
  e->recorded_crashes = e->crashes;
  t->must_record = true;
  trilha_progress_note(&t->w, e);
}

static trilha_status postpone(const trilha_call *call, trilha_error *err) {
  withdraw_attempt(call->feed, entry_of(call));
  report_soon(call->feed);
  return TRILHA_OK;
}

static const trilha_feed_operations window_feed = {confirm, is_committed, fence, succeed, fail, false, postpone};

/* --- reading ---------------------------------------------------------------------------------------------------- */

static trilha_recorded recorded_of(turn *t, int64_t sequence_number) {
  const trilha_progress *p = &t->w.progress;
  trilha_recorded found = {0};
  for (; t->next_recorded < p->recorded_count && p->recorded[t->next_recorded].sequence_number <= sequence_number;
       t->next_recorded++)
    if (p->recorded[t->next_recorded].sequence_number == sequence_number) found = p->recorded[t->next_recorded];
  return found;
}

/* An event with a dead letter may have left the dead holder's window, so it does not count against its size. */
static int64_t crashes_of(turn *t, const trilha_entry *e, int64_t recorded) {
  const int64_t sequence_number = e->finish.sequence_number, attempts = e->job.due.attempts;
  const bool suspect = t->suspects.unnamed > 0 && sequence_number <= t->suspects_end;
  if (suspect && attempts == 0) t->suspects.unnamed--;
  if (sequence_number == t->suspects.sequence_number && t->suspects.attempt - attempts > recorded)
    return t->suspects.attempt - attempts;
  return recorded == 0 ? suspect : recorded;
}

static bool needs_window(const turn *t, int64_t sequence_number) {
  const trilha_progress *p = &t->w.progress;
  return t->w.consumer->concurrency.calls > 1 || t->next_recorded < p->recorded_count ||
         (t->suspects.unnamed > 0 && sequence_number <= t->suspects_end);
}

/* After an error the entry is still the caller's. */
static trilha_status admit(turn *t, trilha_entry *e, trilha_error *err) {
  trilha_consumer *c = t->w.consumer;
  const int64_t sequence_number = e->finish.sequence_number, attempts = e->job.due.attempts;
  const trilha_recorded recorded = recorded_of(t, sequence_number);
  const int64_t crashes = crashes_of(t, e, recorded.crashes);
  e->succeeded = e->committed = recorded.finished;
  /* A cursor would have passed a dead letter that has a later success. */
  const bool skipped = recorded.finished || (e->job.due.closed && !c->everything[e->type]) ||
                       (attempts > 0 && sequence_number < t->w.progress.last_finished[e->type]);
  const trilha_status status = skipped ? TRILHA_OK : trilha_consumer_key(c, e->job.event, &e->job.task.key, err);
  if (status != TRILHA_OK) return status;
  if (skipped) free_event(e);
  e->read_ns = trilha_clock_monotonic_ns();
  e->crashes = skipped ? 0 : crashes;
  e->job.attempt = e->crashes == 0 ? 0 : attempts + e->crashes + 1;
  e->job.alone = e->crashes >= TRILHA_CRASHES_BEFORE_ISOLATION;
  trilha_schedule_add(&t->w.schedule, &t->w.stream, &e->job.task, skipped);
  if (skipped) trilha_progress_note(&t->w, e);
  c->positions[e->type].last_sequence = sequence_number;
  return TRILHA_OK;
}

/* The events that do not fit are read again later. */
static trilha_status admit_page(turn *t, const trilha_page *page, trilha_error *err) {
  trilha_consumer *c = t->w.consumer;
  trilha_status status = trilha_error_copy(err, &page->error);
  size_t next = 0;
  while (status == TRILHA_OK && next < page->count && trilha_schedule_space(&t->w.schedule) > 0) {
    t->left_over_end = !needs_window(t, page->entries[next]->finish.sequence_number);
    if (t->left_over_end) break;
    status = admit(t, page->entries[next], err);
    next += status == TRILHA_OK;
  }
  while (next < page->count) trilha_entry_free(page->entries[next++]);
  t->caught_up = status == TRILHA_OK && page->count == 0;
  if (!t->caught_up) return status;
  t->left_over_end = c->concurrency.calls == 1;
  t->scanned_to = trilha_consumer_note_scanned(c, page->scanned_to);
  return TRILHA_OK;
}

/* The next page is read while up to a page of events can still start. If it may not fit, most of it would have to be
 * read again, so then it is read only when the calls need it. */
static void ask_for_page(turn *t) {
  const trilha_consumer *c = t->w.consumer;
  const trilha_schedule *s = &t->w.schedule;
  if (t->left_over_end || (t->caught_up && c->options.once) || !trilha_pager_is_idle(&t->pager)) return;
  const size_t ahead =
      s->bytes + TRILHA_CONSUMER_PAGE_BYTES_MAX <= TRILHA_WINDOW_BYTES_MAX ? TRILHA_CONSUMER_PAGE_ROWS : 0;
  if (s->ready.count < c->concurrency.calls + ahead && trilha_schedule_space(s) > 0)
    trilha_pager_ask(&t->pager, trilha_schedule_space(s), t->caught_up ? t->scanned_to : -1);
}

/* --- starting calls --------------------------------------------------------------------------------------------- */

static trilha_status note_open(void *is_open, const trilha_dead_letter_row *row, trilha_error *err) {
  *(bool *)is_open = trilha_text_is(row->status, "pendente");
  return TRILHA_OK;
}

/* Finishes an entry whose dead letter was settled since the page was read, or whose crashes used up its attempts. */
static trilha_status finish_without_call(turn *t, trilha_entry *e, trilha_error *err) {
  trilha_consumer *c = t->w.consumer;
  trilha_status status = TRILHA_OK;
  bool is_open = true;
  if (e->job.due.attempts > 0 && !e->job.due.closed) {
    trilha_dead_letter_filter filter = {.colonia = c->options.colonia, .has_event_id = true};
    memcpy(filter.event_id, e->finish.event_id, sizeof filter.event_id);
    status = c->store->delivery->dead_letters_list(c->store, &filter, 0, 1, soon(), note_open, &is_open, err);
  }
  const bool guilty = is_open && e->crashes > TRILHA_CRASHES_BEFORE_ISOLATION &&
                      e->job.attempt > trilha_deadletter_max_attempts(c->deadletter, c->options.max_attempts);
  for (int64_t i = 0; guilty && i < e->crashes && status == TRILHA_OK; i++)
    status = trilha_consumer_record_failure(c, trilha_call_crashed(&c->caller, e->job.event), err);
  if (status == TRILHA_OK && (guilty || !is_open)) finish(t, e, false);
  return status;
}

static trilha_status checkpoint(turn *t, bool always, trilha_error *err) {
  const trilha_status status = trilha_progress_checkpoint(&t->w, always, err);
  t->must_record = false;
  t->checkpoint_at = trilha_deadline_in_ms(TRILHA_CHECKPOINT_MS);
  return status;
}

/* If a failover lost the commit of the key's previous event, this one must not commit either. */
static trilha_status start(turn *t, trilha_entry *e, trilha_error *err) {
  trilha_task *previous = e->job.task.previous_of_key;
  e->lease = t->w.consumer->lease;
  e->finish.after = (trilha_cursor){.tipo = e->finish.tipo};
  if (previous != NULL && trilha_entry_of(previous)->committed)
    e->finish.after = (trilha_cursor){.tipo = trilha_entry_of(previous)->finish.tipo,
                                      .last_sequence = trilha_entry_of(previous)->finish.sequence_number};
  atomic_store(&e->confirms, false);
  return trilha_pool_start(t->w.pool, &e->job, err);
}

static trilha_status release_ended_calls(turn *t, trilha_error *err) {
  if (!t->w.consumer->has_entered || trilha_pool_running(t->w.pool) > 0) return TRILHA_OK;
  const trilha_status status = t->must_record ? checkpoint(t, false, err) : TRILHA_OK;
  trilha_consumer_release(t->w.consumer);
  return status;
}

static trilha_status start_calls(turn *t, trilha_error *err) {
  trilha_entry *taken[TRILHA_CONCURRENCY_MAX];
  size_t count = 0;
  if (trilha_pool_running(t->w.pool) > 0 && (!trilha_deadline_passed(t->yield_until) || trilha_suspects_hold_others()))
    return TRILHA_OK;
  t->yield_until = (trilha_deadline){0};
  trilha_status status = release_ended_calls(t, err);
  for (trilha_job *job; status == TRILHA_OK && (job = trilha_pool_take(t->w.pool, count)) != NULL;) {
    trilha_entry *e = trilha_entry_of(&job->task);
    status = finish_without_call(t, e, err);
    if (job->task.state == TRILHA_TASK_FINISHED) continue;
    taken[count++] = e;
    if (!trilha_consumer_admit(t->w.consumer, job->event, e->crashes)) break;
    if (e->crashes == 0) continue;
    e->recorded_crashes = e->crashes + 1;
    t->must_record = true;
    trilha_progress_note(&t->w, e);
  }
  if (status == TRILHA_OK && t->must_record) status = checkpoint(t, false, err);
  for (size_t i = 0; i < count && status == TRILHA_OK && !trilha_consumer_must_end(t->w.consumer); i++)
    status = start(t, taken[i], err);
  return status;
}

/* --- the loop --------------------------------------------------------------------------------------------------- */

/* Overlapping transactions of the handlers never leave the lease's row unlocked. So when someone waits for that row,
 * to move a cursor or to restore, the running calls get a moment to end. */
static trilha_status report(turn *t, bool is_last, trilha_error *err) {
  const trilha_schedule *s = &t->w.schedule;
  trilha_window_report r = {.in_flight = trilha_pool_running(t->w.pool),
                            .used = s->bytes >= TRILHA_WINDOW_BYTES_MAX ? s->window : s->count - t->w.progress.passable,
                            .is_last = is_last};
  for (trilha_task *task = t->w.stream.first; task != NULL && r.retried == NULL; task = task->next) {
    const trilha_entry *e = trilha_entry_of(task);
    if (task->state == TRILHA_TASK_FINISHED) continue;
    if (e->job.failures > 0) r.retried = &e->job;
    if (r.oldest != NULL) continue;
    r.oldest = &e->job;
    r.oldest_read_ns = e->read_ns;
  }
  bool contended = false;
  const bool unchanged = t->reported_idle && r.oldest == NULL && !is_last;
  const trilha_status status =
      unchanged ? TRILHA_OK
                : trilha_consumer_report_window(t->w.consumer, &r, t->has_confirmed ? &contended : NULL, err);
  if (contended) t->yield_until = trilha_deadline_in_ms(YIELD_MS);
  t->reported_idle = r.oldest == NULL;
  t->report_at = trilha_deadline_in_ms(REPORT_MS);
  return status;
}

/* Calls start first, so that the handlers work while this thread waits for the store. */
static trilha_status step(turn *t, int64_t wait_ms, trilha_error *err) {
  trilha_window *w = &t->w;
  trilha_status status = start_calls(t, err);
  const bool frees_space = w->progress.passable * 4 >= w->schedule.window;
  if (status == TRILHA_OK && trilha_progress_is_stale(w) && (frees_space || trilha_deadline_passed(t->checkpoint_at)))
    status = checkpoint(t, false, err);
  const trilha_page *page = status == TRILHA_OK ? trilha_pager_take(&t->pager) : NULL;
  if (page != NULL) {
    status = admit_page(t, page, err);
    wait_ms = 0;
  }
  if (status == TRILHA_OK) ask_for_page(t);
  if (status == TRILHA_OK && trilha_deadline_passed(t->report_at)) status = report(t, false, err);
  if (status != TRILHA_OK) return status;
  if (trilha_progress_is_stale(w)) wait_ms = trilha_deadline_left_ms(t->checkpoint_at, wait_ms);
  return trilha_pool_settle(w->pool, trilha_deadline_left_ms(t->report_at, wait_ms), err);
}

/* A reprocessed event needs its key and one of the calls, like any other. The other keys go on meanwhile. */
static trilha_status before_reprocess(void *user, const trilha_event *event, trilha_error *err) {
  turn *t = user;
  uint64_t *key = &t->reprocessed.job.task.key;
  if (t->failure.status != TRILHA_OK) return trilha_error_copy(err, &t->failure);
  trilha_status status = trilha_consumer_key(t->w.consumer, event, key, err);
  while (status == TRILHA_OK && !trilha_consumer_must_end(t->w.consumer) &&
         (!trilha_pool_has_space_for(t->w.pool, *key) || trilha_consumer_holds_up_suspect(t->w.consumer)))
    status = step(t, TRILHA_CONSUMER_WAIT_MS, err);
  return status;
}

/* An error of the other calls is not this one's, so it is kept until the dead letter is settled. */
static trilha_status run_reprocessed(void *user, trilha_call_state *state, trilha_error *err) {
  turn *t = user;
  const trilha_status status = trilha_pool_start_guest(t->w.pool, &t->reprocessed.job, state, err);
  while (status == TRILHA_OK && t->reprocessed.job.task.state != TRILHA_TASK_FINISHED) {
    if (t->failure.status != TRILHA_OK || trilha_consumer_must_end(t->w.consumer))
      (void)!trilha_pool_settle(t->w.pool, TRILHA_CONSUMER_WAIT_MS, &t->failure);
    else
      (void)!step(t, TRILHA_CONSUMER_WAIT_MS, &t->failure);
  }
  return status;
}

static bool is_over(const turn *t) {
  const trilha_consumer *c = t->w.consumer;
  if (trilha_consumer_must_end(c)) return true;
  return t->w.schedule.unfinished == 0 && (t->left_over_end || (t->caught_up && c->options.once));
}

/* Whatever ended the turn, the running calls are waited for and what is finished is kept. */
static trilha_status end_turn(turn *t, trilha_status status, trilha_error *err) {
  const trilha_consumer *c = t->w.consumer;
  trilha_error later = {0};
  trilha_status own = trilha_pool_drain(t->w.pool, status != TRILHA_OK && status != TRILHA_CANCELLED, &later);
  if (status == TRILHA_OK && own != TRILHA_OK) status = trilha_error_copy(err, &later);
  if (atomic_load(&c->lost) || status == TRILHA_CONFLICT) return status;
  for (trilha_task *task = t->w.stream.first; task != NULL && !atomic_load(&c->crashed); task = task->next)
    withdraw_attempt(t, trilha_entry_of(task));
  trilha_error_clear(&later);
  own = TRILHA_OK;
  while (own == TRILHA_OK && trilha_progress_is_stale(&t->w)) own = checkpoint(t, false, &later);
  if (status != TRILHA_OK) return status;
  if (own != TRILHA_OK) return trilha_error_copy(err, &later);
  return c->concurrency.calls == 1 && !trilha_consumer_must_end(c) ? report(t, true, err) : TRILHA_OK;
}

static trilha_status follow(turn *t, trilha_error *err) {
  trilha_consumer *c = t->w.consumer;
  trilha_status status = trilha_pager_start(&t->pager, c, t->w.pool, err);
  if (status != TRILHA_OK) return status;
  t->report_at = trilha_deadline_in_ms(TRILHA_CHECKPOINT_MS);
  c->before_reprocess = before_reprocess;
  c->run_reprocessed = run_reprocessed;
  c->before_reprocess_user = t;
  /* Without it, the next holder could not tell which cursors the first rows belong to. */
  status = trilha_progress_checkpoint(&t->w, true, err);
  while (status == TRILHA_OK && !is_over(t)) {
    if (t->caught_up && t->w.schedule.unfinished == 0) atomic_store(&c->resumed, true);
    status = trilha_consumer_do_chores(c, err);
    if (status == TRILHA_OK) status = trilha_error_copy(err, &t->failure);
    if (status == TRILHA_OK && !is_over(t)) status = step(t, TRILHA_CONSUMER_WAIT_MS, err);
  }
  c->before_reprocess = NULL;
  c->run_reprocessed = NULL;
  status = end_turn(t, status, err);
  trilha_pager_stop(&t->pager);
  return status;
}

trilha_status trilha_consumer_follow_window(trilha_consumer *c, trilha_error *err) {
  turn t = {.w = {.consumer = c}, .suspects_end = c->mark.sequence_number};
  const trilha_progress *p = &t.w.progress;
  trilha_status status = trilha_progress_load(&t.w, err);
  if (status == TRILHA_OK) status = trilha_consumer_begin_turn(c, err);
  const bool window_crashed = c->suspects.unnamed > 0 && p->crashed_window > 0;
  if (status == TRILHA_OK && (c->concurrency.calls > 1 || p->recorded_count > 0 || window_crashed)) {
    t.suspects = c->suspects;
    if (window_crashed) t.suspects.unnamed = p->crashed_window;
    c->suspects = (trilha_suspects){0};
    status = trilha_schedule_init(&t.w.schedule, c->concurrency.window, err);
    if (status == TRILHA_OK) status = trilha_pool_new(c, &t.w.schedule, &window_feed, &t, &t.w.pool, err);
    if (status == TRILHA_OK) status = follow(&t, err);
  }
  trilha_consumer_release(c);
  trilha_pool_free(t.w.pool);
  for (trilha_task *task; (task = trilha_schedule_drop(&t.w.schedule, &t.w.stream)) != NULL;)
    trilha_entry_free(trilha_entry_of(task));
  trilha_schedule_done(&t.w.schedule);
  free(p->recorded);
  return status;
}
