/* store/watcher: decides which questions are asked when, and which watches fire. States and locks: see watcher.h. */
#include "store/watcher.h"

#include <unistd.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/wait.h"

#define NS_PER_MS INT64_C(1000000)

enum {
  RECHECK_INTERVALS = 15,
  SLOW_REST_FACTOR = 200, /* a slow question is not asked for this multiple of its duration */
  GROWTH_SHARE = 4,       /* each pause is longer by this part */
  JITTER_STEPS = 32,
  SHARED_POLL_MS = 100 /* how long a notified question about delayed messages waits for another's poll */
};

static int64_t now_of(const trilha_watch *w) {
  return w->watcher == NULL ? trilha_clock_monotonic_ns() : w->watcher->clock_ns();
}

/* --- the lock is held --------------------------------------------------------------------------------------------- */

static bool is_armed(const trilha_watch *w) {
  return atomic_load(&w->state) == TRILHA_WATCH_ARMED;
}

static void fire(trilha_watch *w) {
  TRILHA_ASSERT(is_armed(w));
  atomic_store(&w->state, TRILHA_WATCH_FIRED);
  pthread_cond_signal(&w->fired);
  if (w->wake != NULL) w->wake(w->user);
}

static int64_t next_multiple(int64_t now_ns, int64_t ms) {
  return (now_ns / (ms * NS_PER_MS) + 1) * ms * NS_PER_MS;
}

/* At its full interval a watch is due at multiples of it, so that idle watches share their polls. */
static void schedule(trilha_watch *w, int64_t now_ns, int64_t pause_ms) {
  const int64_t ms = pause_ms < 1 ? 1 : pause_ms;
  w->pause_ms = pause_ms;
  w->ask_ns = pause_ms == w->interval_ms ? next_multiple(now_ns, ms) : now_ns + ms * NS_PER_MS;
}

static void poll_by(trilha_watcher *watcher, int64_t ns) {
  if (ns >= watcher->planned_ns) return;
  watcher->planned_ns = ns;
  watcher->wake(watcher->user);
}

static bool can_ask(const trilha_watch *w, int64_t now_ns) {
  return w->watcher->can_ask && now_ns >= w->unasked_until_ns;
}

/* Few notifications are about a delayed message, so that question only joins the next poll. */
static bool is_urgent(const trilha_watch *w) {
  return w->notified && w->kind != TRILHA_QUESTION_DELAYED;
}

/* Asking for a single watch would cost as much as its owner's read. */
static void pass_on_notifications(trilha_watcher *watcher, int64_t now_ns) {
  trilha_watch *last = NULL;
  size_t count = 0;
  for (trilha_watch *w = watcher->first; w != NULL; w = w->next) {
    if (!w->notified || !is_armed(w)) continue;
    if (!can_ask(w, now_ns)) {
      fire(w);
    } else if (is_urgent(w)) {
      last = w;
      count++;
    } else {
      const int64_t shared_ns = next_multiple(now_ns, SHARED_POLL_MS);
      if (shared_ns < w->ask_ns) w->ask_ns = shared_ns;
      poll_by(watcher, w->ask_ns);
    }
  }
  if (count == 1) fire(last);
  if (count > 1) poll_by(watcher, now_ns);
}

/* --- owners ------------------------------------------------------------------------------------------------------- */

void trilha_watch_disarm(trilha_watch *w) {
  if (w->watcher != NULL) pthread_mutex_lock(&w->watcher->lock);
  atomic_store(&w->state, TRILHA_WATCH_IDLE);
  w->notified = false;
  if (w->watcher != NULL) pthread_mutex_unlock(&w->watcher->lock);
}

void trilha_watch_arm(trilha_watch *w, int64_t number, int64_t first_ms) {
  trilha_watcher *watcher = w->watcher;
  const int64_t now_ns = now_of(w), recheck_ms = RECHECK_INTERVALS * w->interval_ms;
  if (watcher == NULL) {
    atomic_store(&w->state, TRILHA_WATCH_ARMED);
    w->recheck_ns = now_ns + first_ms * NS_PER_MS;
    return;
  }
  w->recheck_ns = now_ns + (recheck_ms > TRILHA_WATCH_RECHECK_MS ? recheck_ms : TRILHA_WATCH_RECHECK_MS) * NS_PER_MS;
  pthread_mutex_lock(&watcher->lock);
  atomic_store(&w->state, TRILHA_WATCH_ARMED);
  w->recheck_ns += (int64_t)(watcher->armings % JITTER_STEPS) * TRILHA_WATCH_JITTER_MS * NS_PER_MS / JITTER_STEPS;
  w->arming = ++watcher->armings;
  w->number = number;
  schedule(w, now_ns, first_ms);
  if (w->notified) pass_on_notifications(watcher, now_ns);
  if (is_armed(w)) poll_by(watcher, w->ask_ns);
  pthread_mutex_unlock(&watcher->lock);
}

void trilha_watch_skip_question(trilha_watch *w, int64_t until_ns) {
  if (w->watcher == NULL) return;
  pthread_mutex_lock(&w->watcher->lock);
  if (until_ns > w->unasked_until_ns) w->unasked_until_ns = until_ns;
  pthread_mutex_unlock(&w->watcher->lock);
}

bool trilha_watch_is_due(const trilha_watch *w) {
  return !is_armed(w) || now_of(w) >= w->recheck_ns;
}

trilha_deadline trilha_watch_recheck(const trilha_watch *w) {
  return (trilha_deadline){.monotonic_ns = w->recheck_ns};
}

bool trilha_watch_wait(trilha_watch *w, int64_t ms) {
  const trilha_deadline until = trilha_deadline_earlier(trilha_deadline_in_ms(ms), trilha_watch_recheck(w));
  if (w->watcher != NULL) {
    pthread_mutex_lock(&w->watcher->lock);
    while (is_armed(w) && trilha_cond_wait(&w->fired, &w->watcher->lock, until)) continue;
    pthread_mutex_unlock(&w->watcher->lock);
  } else if (is_armed(w)) {
    trilha_clock_sleep_ms(trilha_deadline_left_ms(until, ms));
  }
  return trilha_watch_is_due(w);
}

bool trilha_watch_notify(const trilha_watch *w) {
  if (w->watcher != NULL) trilha_watcher_notify(w->watcher, w->outbox);
  return w->watcher != NULL;
}

/* The child of a fork() leaves its parent's watcher alone, whose lock may be held. */
void trilha_watch_end(trilha_watch *w) {
  trilha_watcher *watcher = w->watcher;
  if (watcher == NULL || watcher->pid != getpid()) return;
  pthread_mutex_lock(&watcher->lock);
  trilha_watch **link = &watcher->first;
  while (*link != w) link = &(*link)->next;
  *link = w->next;
  if (watcher->first == NULL) watcher->wake(watcher->user); /* the adapter may give up its connection */
  pthread_mutex_unlock(&watcher->lock);
  pthread_cond_destroy(&w->fired);
  w->watcher = NULL;
}

/* --- adapters ----------------------------------------------------------------------------------------------------- */

void trilha_watcher_init(trilha_watcher *watcher, void (*wake)(void *user), void *user) {
  *watcher = (trilha_watcher){
      .wake = wake, .user = user, .clock_ns = trilha_clock_monotonic_ns, .planned_ns = INT64_MAX, .pid = getpid()};
  pthread_mutex_init(&watcher->lock, NULL);
}

void trilha_watcher_done(trilha_watcher *watcher) {
  pthread_mutex_destroy(&watcher->lock);
}

void trilha_watcher_attach(trilha_watcher *watcher, trilha_watch *w, const char *outbox) {
  TRILHA_ASSERT(w->watcher == NULL && !is_armed(w));
  w->watcher = watcher;
  w->outbox = outbox;
  trilha_cond_init(&w->fired);
  pthread_mutex_lock(&watcher->lock);
  trilha_watch **link = &watcher->first;
  while (*link != NULL && !trilha_is_same_outbox((*link)->outbox, outbox)) link = &(*link)->next;
  w->next = *link;
  *link = w;
  pthread_mutex_unlock(&watcher->lock);
}

bool trilha_watcher_has_watches(trilha_watcher *watcher) {
  pthread_mutex_lock(&watcher->lock);
  const bool any = watcher->first != NULL;
  pthread_mutex_unlock(&watcher->lock);
  return any;
}

void trilha_watcher_notify(trilha_watcher *watcher, const char *outbox) {
  pthread_mutex_lock(&watcher->lock);
  for (trilha_watch *w = watcher->first; w != NULL; w = w->next)
    w->notified |= outbox == NULL ? w->kind == TRILHA_QUESTION_EVENTS : trilha_is_same_outbox(w->outbox, outbox);
  if (watcher->first != NULL) pass_on_notifications(watcher, watcher->clock_ns());
  pthread_mutex_unlock(&watcher->lock);
}

/* --- one poll; the lock is held except while the adapter asks ----------------------------------------------------- */

typedef struct batch {
  trilha_arena arena;
  trilha_question *questions;
  size_t count;
} batch;

static size_t questions_of(const trilha_watch *w) {
  return w->name_count == 0 ? 1 : w->name_count;
}

static bool is_to_ask(const trilha_watch *w, int64_t now_ns) {
  return is_armed(w) && (w->notified || now_ns >= w->ask_ns);
}

static bool copy(batch *b, trilha_text text, trilha_text *ret_copy) {
  *ret_copy = (trilha_text){text.data == NULL ? NULL : trilha_arena_copy(&b->arena, text), text.size};
  return text.data == NULL || ret_copy->data != NULL;
}

/* Returns false without memory. */
static bool add_questions(batch *b, const trilha_watch *w) {
  trilha_question q = {.kind = w->kind, .number = w->number, .arming = w->arming};
  trilha_text outbox;
  if (b->questions == NULL || !copy(b, trilha_text_of(w->outbox), &outbox) || !copy(b, w->group, &q.group))
    return false;
  q.outbox = outbox.data;
  for (size_t i = 0; i < questions_of(w); i++) {
    if (w->name_count > 0 && !copy(b, w->names[i], &q.name)) return false;
    b->questions[b->count++] = q;
  }
  return true;
}

static void collect(trilha_watcher *watcher, batch *b) {
  const int64_t now_ns = watcher->clock_ns();
  size_t most = 0;
  bool any_due = false;
  for (const trilha_watch *w = watcher->first; w != NULL; w = w->next) {
    if (!is_to_ask(w, now_ns)) continue;
    most += questions_of(w);
    any_due |= is_urgent(w) || now_ns >= w->ask_ns;
  }
  if (!any_due) return;
  b->questions = trilha_arena_array(&b->arena, most, sizeof *b->questions);
  for (trilha_watch *w = watcher->first; w != NULL; w = w->next) {
    if (!is_to_ask(w, now_ns)) continue;
    const int64_t longer_ms = w->pause_ms + w->pause_ms / GROWTH_SHARE + 1;
    w->notified = false;
    schedule(w, now_ns, longer_ms < w->interval_ms ? longer_ms : w->interval_ms);
    if (!can_ask(w, now_ns) || !add_questions(b, w)) fire(w);
  }
}

/* One slow question, such as a scan over many dead index entries, would delay the wake-ups of all other watches. */
static void apply_answers(trilha_watch *w, const batch *b, bool answered, int64_t now_ns) {
  bool asked = false, yes = !answered;
  int64_t spent_us = 0;
  for (const trilha_question *q = b->questions; q < b->questions + b->count; q++) {
    if (q->arming != w->arming) continue;
    asked = true;
    yes |= q->yes;
    if (q->spent_us > spent_us) spent_us = q->spent_us;
  }
  if (!asked) return;
  const int64_t twice_us = spent_us < w->spent_us ? spent_us : w->spent_us;
  if (answered) w->spent_us = spent_us;
  if (twice_us > TRILHA_WATCH_SLOW_US) w->unasked_until_ns = now_ns + twice_us * SLOW_REST_FACTOR * 1000;
  if (!answered) w->unasked_until_ns = now_ns + TRILHA_WATCH_FAILED_MS * NS_PER_MS;
  if (yes && is_armed(w)) fire(w);
}

trilha_deadline trilha_watcher_poll(trilha_watcher *watcher, trilha_watcher_ask ask, void *user) {
  batch b = {0};
  pthread_mutex_lock(&watcher->lock);
  watcher->can_ask = ask != NULL;
  watcher->planned_ns = 0;
  collect(watcher, &b);
  pthread_mutex_unlock(&watcher->lock);
  const bool answered = b.count > 0 && ask != NULL && ask(user, b.questions, b.count);
  pthread_mutex_lock(&watcher->lock);
  const int64_t now_ns = watcher->clock_ns();
  int64_t next_ns = INT64_MAX;
  for (trilha_watch *w = watcher->first; w != NULL; w = w->next) {
    if (b.count > 0) apply_answers(w, &b, answered, now_ns);
    const int64_t ask_ns = is_urgent(w) ? now_ns : w->ask_ns;
    if (is_armed(w) && ask_ns < next_ns) next_ns = ask_ns;
  }
  watcher->planned_ns = next_ns;
  pthread_mutex_unlock(&watcher->lock);
  trilha_arena_done(&b.arena);
  return (trilha_deadline){.monotonic_ns = next_ns};
}
