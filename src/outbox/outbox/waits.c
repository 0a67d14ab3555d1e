/* outbox/waits: see waits.h. */
#include "outbox/waits.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "store/history.h"

enum { MANY_LANES = 5 };

typedef trilha_sql_waits_row facts;

/* Adjacent rows. */
typedef struct run {
  trilha_wait *first, *end;
} run;

const char *trilha_wait_reason_name(trilha_wait_reason reason) {
  static const char *const names[] = {[TRILHA_WAIT_COPY] = "copy_held",
                                      [TRILHA_WAIT_DESTINATION_PAUSED] = "destination_paused",
                                      [TRILHA_WAIT_TENANT_PAUSED] = "tenant_paused",
                                      [TRILHA_WAIT_NO_WORKER] = "no_worker",
                                      [TRILHA_WAIT_HELD] = "lanes_held",
                                      [TRILHA_WAIT_NO_HANDLER] = "no_handler",
                                      [TRILHA_WAIT_DEAD] = "lanes_dead",
                                      [TRILHA_WAIT_HANDLER_REFUSED] = "handler_refused",
                                      [TRILHA_WAIT_HANDLER_MOVING] = "handler_moving",
                                      [TRILHA_WAIT_OUTAGE] = "breaker_open",
                                      [TRILHA_WAIT_TENANT_OUTAGE] = "tenant_failing",
                                      [TRILHA_WAIT_TOPIC_FAILING] = "topic_failing",
                                      [TRILHA_WAIT_FAILING] = "lanes_failing",
                                      [TRILHA_WAIT_CRASHED] = "handler_crashed",
                                      [TRILHA_WAIT_RATE_LIMIT] = "rate_limited"};
  return (size_t)reason < sizeof names / sizeof names[0] ? names[reason] : NULL;
}

static run all_of(const trilha_waits *waits) {
  trilha_wait *first = (void *)waits->rows.data;
  return (run){first, first == NULL ? NULL : first + waits->rows.size / sizeof *first};
}

static bool mentions_any(trilha_text text, const char *const *words) {
  for (; text.size > 0 && *words != NULL; words++)
    if (memmem(text.data, text.size, *words, strlen(*words)) != NULL) return true;
  return false;
}

static bool is_behind_breaker(const facts *f) {
  return trilha_text_is(f->held, "BREAKER_OPEN") || trilha_text_is(f->held, "ENDPOINT_GONE");
}

static trilha_wait_reason outage_of(const facts *f) {
  if (!f->is_down) return TRILHA_WAIT_TENANT_OUTAGE;
  return trilha_text_is(f->held, "ENDPOINT_GONE") ? TRILHA_WAIT_HELD : TRILHA_WAIT_OUTAGE;
}

/* --- what a lane's own facts decide ------------------------------------------------------------------------------- */

/* A copy sends nothing that it inherited, so a lane that failed or became due later is its own. */
static bool is_inherited(const facts *f, const trilha_outbox_history *history) {
  int64_t since_us = 0;
  if (history->inherited_until_us == 0 || history->restoring) return false;
  return !trilha_timestamp_parse(f->since, &since_us) || since_us <= history->inherited_until_us;
}

static trilha_wait_reason reason_of_head(const facts *f) {
  static const char *const of_kafka[] = {"KAFKA_", NULL};
  const bool has_failed = trilha_text_is(f->state, "failed");
  if (trilha_text_is(f->error_code, "NO_HANDLER")) return TRILHA_WAIT_NO_HANDLER;
  if (trilha_text_is(f->error_code, "ISOLATION_LEVEL_REQUIRED")) return TRILHA_WAIT_HANDLER_REFUSED;
  if (trilha_text_is(f->error_code, "HANDLER_MOVING")) return TRILHA_WAIT_HANDLER_MOVING;
  if (is_behind_breaker(f) && f->only_probes) return outage_of(f);
  if (has_failed && f->error_class.data == NULL && (is_behind_breaker(f) || f->is_down)) return outage_of(f);
  if (has_failed) return mentions_any(f->error_code, of_kafka) ? TRILHA_WAIT_TOPIC_FAILING : TRILHA_WAIT_FAILING;
  return trilha_text_is(f->state, "crashed") ? TRILHA_WAIT_CRASHED : TRILHA_WAIT_NONE;
}

static trilha_wait_reason first_reason(const facts *f, const trilha_outbox_history *history) {
  if (trilha_text_is(f->held, "COPY_HELD") || is_inherited(f, history)) return TRILHA_WAIT_COPY;
  if (trilha_text_is(f->held, "DESTINATION_PAUSED")) return TRILHA_WAIT_DESTINATION_PAUSED;
  if (trilha_text_is(f->held, "TENANT_PAUSED")) return TRILHA_WAIT_TENANT_PAUSED;
  /* A new worker would send none of these. */
  if (trilha_text_is(f->held, "DISPATCH_HELD") || trilha_text_is(f->held, "PATH_HELD")) return TRILHA_WAIT_HELD;
  if (trilha_text_is(f->held, "ROUTE_REMOVED")) return TRILHA_WAIT_NO_HANDLER;
  if (trilha_text_is(f->state, "dead")) return TRILHA_WAIT_DEAD;
  if (!f->has_worker) return TRILHA_WAIT_NO_WORKER;
  return f->held.size > 0 && !is_behind_breaker(f) ? TRILHA_WAIT_HELD : reason_of_head(f);
}

/* --- what depends on other lanes ---------------------------------------------------------------------------------- */

/* The bindings add a system error's code or a SQLSTATE to the class. */
static bool says_unreachable(const facts *f) {
  static const char *const codes[] = {"DESTINATION_DOWN", "HANDLER_TIMED_OUT", "STORE_UNAVAILABLE", "STORE_TIMEOUT",
                                      NULL};
  static const char *const classes[] = {" ECONN",       " ETIMEDOUT",           " ENOTFOUND",
                                        " EAI_AGAIN",   " EHOSTUNREACH",        " ENETUNREACH",
                                        " UND_ERR_",    "TimeoutError",         "SocketException",
                                        "(socket ",     "HttpRequestException", "TimeoutException",
                                        "(SQLSTATE 08", "(SQLSTATE 57P",        NULL};
  return mentions_any(f->error_code, codes) || mentions_any(f->error_class, classes);
}

static int by_destination(const void *a, const void *b) {
  return trilha_text_compare(((const facts *)a)->destination, ((const facts *)b)->destination);
}

static int by_tenant(const void *a, const void *b) {
  return trilha_text_compare(((const facts *)a)->tenant_id, ((const facts *)b)->tenant_id);
}

static int by_cause(const void *a, const void *b) {
  const facts *x = a, *y = b;
  const int order = trilha_text_compare(x->error_code, y->error_code);
  return order != 0 ? order : trilha_text_compare(x->cause, y->cause);
}

/* Sorts the rows, and calls `visit` for each run of equal ones. */
static void each_run(run rows, int (*compare)(const void *, const void *), void (*visit)(run one, int64_t failed),
                     int64_t failed) {
  qsort(rows.first, (size_t)(rows.end - rows.first), sizeof *rows.first, compare);
  for (run one = {rows.first, rows.first}; one.first < rows.end; one.first = one.end) {
    while (one.end < rows.end && compare(one.first, one.end) == 0) one.end++;
    visit(one, failed);
  }
}

/* A breaker opens when nothing is accepted, which two bad messages in an idle application bring about too. So an
 * exception is an outage only if it says that something cannot be reached, or if it has hit many lanes and is the
 * destination's only failure. `failed` counts the destination's failed lanes. */
static void find_outage(run cause, int64_t failed) {
  const facts *some = NULL;
  int64_t lanes = 0;
  for (const trilha_wait *w = cause.first; w < cause.end; w++) {
    if (w->reason != TRILHA_WAIT_FAILING) continue;
    if (some == NULL) some = &w->facts;
    if (!some->is_down && (!is_behind_breaker(&w->facts) || by_tenant(some, &w->facts) != 0)) return;
    lanes += w->facts.lanes;
  }
  if (some == NULL || !(says_unreachable(some) || (lanes >= MANY_LANES && lanes == failed))) return;
  for (trilha_wait *w = cause.first; w < cause.end; w++)
    if (w->reason == TRILHA_WAIT_FAILING) w->reason = outage_of(&w->facts);
}

/* The untried lanes behind a breaker share its outage, unless other failures explain why it is open. */
static void spread_outage(run rows, int64_t failed) {
  bool has_outage = false, has_failure = false;
  for (const trilha_wait *w = rows.first; w < rows.end; w++) {
    has_outage |= trilha_wait_is_outage(w->reason) || trilha_text_is(w->facts.held, "ENDPOINT_GONE");
    has_failure |= trilha_text_is(w->facts.state, "failed");
  }
  has_outage |= !has_failure;
  for (trilha_wait *w = rows.first; has_outage && w < rows.end; w++)
    if (w->reason == TRILHA_WAIT_NONE && is_behind_breaker(&w->facts)) w->reason = outage_of(&w->facts);
}

static void find_outages(run destination, int64_t failed) {
  for (const trilha_wait *w = destination.first; w < destination.end; w++)
    if (trilha_text_is(w->facts.state, "failed") && w->reason >= TRILHA_WAIT_OUTAGE) failed += w->facts.lanes;
  each_run(destination, by_cause, find_outage, failed);
  if (destination.first->facts.is_down) spread_outage(destination, failed);
  each_run(destination, by_tenant, spread_outage, failed);
}

static trilha_status note_rate(void *user, const trilha_sql_destination_limits_row *row, trilha_error *err) {
  const run all = all_of(user);
  for (trilha_wait *w = all.first; row->is_waiting && w < all.end; w++)
    if (w->reason == TRILHA_WAIT_NONE && trilha_text_equal(w->facts.destination, row->destination))
      w->reason = TRILHA_WAIT_RATE_LIMIT;
  return TRILHA_OK;
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

static trilha_status keep_row(void *user, const facts *row, trilha_error *err) {
  trilha_waits *waits = user;
  trilha_wait wait = {.facts = *row};
  if (!trilha_sql_waits_keep(&wait.facts, &waits->texts)) return trilha_error_no_memory(err);
  trilha_buffer_append(&waits->rows, &wait, sizeof wait);
  return trilha_buffer_check(&waits->rows, err);
}

trilha_status trilha_waits_read(trilha_outbox *outbox, trilha_text tenant, int64_t heads_max, trilha_waits *waits,
                                trilha_error *error) {
  const trilha_sql_waits_params params = {.tenant_id = tenant, .heads_max = heads_max, .has_heads_max = heads_max > 0};
  trilha_outbox_history history;
  trilha_status status = trilha_statement_on_outbox(outbox->store, trilha_sql_waits(&params, keep_row, waits), error);
  if (status != TRILHA_OK || waits->rows.size == 0) return status;
  status = trilha_outbox_history_read(outbox->store, false, &history, error);
  if (status != TRILHA_OK) return status;
  const run all = all_of(waits);
  bool some_take_turns = false;
  for (trilha_wait *w = all.first; w < all.end; w++) {
    w->reason = first_reason(&w->facts, &history);
    some_take_turns |= w->reason == TRILHA_WAIT_NONE;
  }
  each_run(all, by_destination, find_outages, 0);
  if (!some_take_turns) return TRILHA_OK;
  return trilha_statement_on_outbox(outbox->store, trilha_sql_destination_limits(note_rate, waits), error);
}

void trilha_waits_done(trilha_waits *waits) {
  trilha_arena_done(&waits->texts);
  trilha_buffer_done(&waits->rows);
  *waits = (trilha_waits){0};
}

static bool has_lane(const facts *f, const trilha_outbox_lane *lane) {
  const trilha_cause cause = lane->cause != NULL ? *lane->cause : (trilha_cause){0};
  const char *state = trilha_text_is(lane->status, "DeadLettered")          ? "dead"
                      : lane->failed_at.data != NULL                        ? "failed"
                      : lane->attempts > 0 && lane->error_code.data == NULL ? "crashed"
                                                                            : "untried";
  return trilha_text_is(f->state, state) && trilha_text_equal(f->error_code, lane->error_code) &&
         (f->cause.data == NULL || (trilha_text_equal(f->error_class, cause.error_class) &&
                                    trilha_text_equal(f->error_location, cause.location)));
}

static int by_destination_and_tenant(const void *a, const void *b) {
  const int order = by_destination(a, b);
  return order != 0 ? order : by_tenant(a, b);
}

/* find_outages() has left the rows in that order. */
static const trilha_wait *find(run all, const trilha_outbox_lane *lane, trilha_text tenant) {
  const facts key = {.destination = lane->destination, .tenant_id = tenant};
  const trilha_wait *w = bsearch(&key, all.first, (size_t)(all.end - all.first), sizeof *w, by_destination_and_tenant);
  while (w != NULL && w > all.first && by_destination_and_tenant(w - 1, &key) == 0) w--;
  for (; w != NULL && w < all.end && by_destination_and_tenant(w, &key) == 0; w++)
    if (has_lane(&w->facts, lane)) return w;
  return NULL;
}

trilha_wait_reason trilha_waits_reason_of(const trilha_waits *waits, const trilha_outbox_lane *lane) {
  if (waits->rows.size == 0) return TRILHA_WAIT_NONE;
  const trilha_wait *w = find(all_of(waits), lane, lane->tenant_id);
  if (w == NULL) w = find(all_of(waits), lane, (trilha_text){0});
  const bool is_sent = trilha_text_is(lane->status, "Dispatching");
  return w == NULL || (w->reason == TRILHA_WAIT_RATE_LIMIT && is_sent) ? TRILHA_WAIT_NONE : w->reason;
}
