/* base/suspects: see suspects.h. Its lock is held only within this file, and no other is taken under it. */
#include "base/suspects.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>

#include "base/clock.h"

enum {
  IDLE_MS = 250,       /* without other work, after which a suspect need not wait for any */
  GATHER_MS = 250,     /* for the suspects of relays that have not begun to start */
  GATHER_MS_MAX = 2000 /* for those of relays that are starting */
};

static struct {
  pthread_mutex_t lock; /* guards all but the counts */
  pthread_once_t fork_handlers_once;
  atomic_long entered, starting;
  atomic_bool closed; /* draining or alone */
  trilha_suspect_ticket *queue, *alone;
  int64_t closed_ns, alone_until_ns, open_until_ns;
  int64_t busy_ns; /* when other work was last seen, or held */
  bool has_gathered;
} process = {.lock = PTHREAD_MUTEX_INITIALIZER, .fork_handlers_once = PTHREAD_ONCE_INIT};

static int64_t ns_of(int64_t ms) {
  return ms * 1000000;
}

/* --- the lock ----------------------------------------------------------------------------------------------------- */

static void take_lock(void) {
  pthread_mutex_lock(&process.lock);
}

static void unlock(void) {
  pthread_mutex_unlock(&process.lock);
}

static void forget_in_child(void) {
  process.entered = process.starting = 0;
  process.closed = false;
  process.queue = process.alone = NULL;
  unlock();
}

static void install_fork_handlers(void) {
  pthread_atfork(take_lock, unlock, forget_in_child);
}

static void prepare_for_fork(void) {
  pthread_once(&process.fork_handlers_once, install_fork_handlers);
}

/* Returns the time. */
static int64_t lock(void) {
  prepare_for_fork();
  take_lock();
  return trilha_clock_monotonic_ns();
}

/* --- transitions, all under the lock ------------------------------------------------------------------------------ */

static bool precedes(trilha_suspect_rank a, trilha_suspect_rank b) {
  return a.crashes != b.crashes ? a.crashes < b.crashes : a.due_us <= b.due_us;
}

static const trilha_suspect_ticket *first_in_queue(void) {
  const trilha_suspect_ticket *first = NULL;
  for (const trilha_suspect_ticket *t = process.queue; t != NULL; t = t->next) {
    if (t->rank.yields && !t->has_yielded) continue;
    if (first == NULL || precedes(t->rank, first->rank)) first = t;
  }
  return first;
}

/* The link that leads to the ticket, or the queue's end. */
static trilha_suspect_ticket **link_to(const trilha_suspect_ticket *ticket) {
  trilha_suspect_ticket **link = &process.queue;
  while (*link != NULL && *link != ticket) link = &(*link)->next;
  return link;
}

static void dequeue(const trilha_suspect_ticket *ticket) {
  trilha_suspect_ticket **link = link_to(ticket);
  if (*link != NULL) *link = (*link)->next;
}

static void close_process(int64_t now_ns) {
  process.closed_ns = now_ns;
  process.closed = true;
}

static void open_process(int64_t now_ns) {
  const int64_t held_ns = now_ns - process.closed_ns, most_ns = ns_of(TRILHA_SUSPECT_TURN_MS);
  process.open_until_ns = now_ns + (held_ns < most_ns ? held_ns : most_ns);
  process.busy_ns = now_ns;
  dequeue(process.alone); /* a call that hangs must not keep the other suspects waiting */
  process.alone = NULL;
  process.closed = false;
}

static bool is_gathering(int64_t now_ns) {
  process.has_gathered |= now_ns - process.closed_ns >= ns_of(process.starting > 0 ? GATHER_MS_MAX : GATHER_MS);
  return !process.has_gathered;
}

/* It also opens when the first ticket's owner has stopped asking, as one does that waits for its database. */
static void open_if_due(int64_t now_ns) {
  enum { LATE_MS = 500 };
  if (!process.closed || is_gathering(now_ns)) return;
  const trilha_suspect_ticket *first = first_in_queue();
  if (process.alone != NULL ? now_ns >= process.alone_until_ns
                            : first == NULL || now_ns - process.closed_ns >= ns_of(first->rank.patience_ms + LATE_MS))
    open_process(now_ns);
}

/* --- other work --------------------------------------------------------------------------------------------------- */

bool trilha_suspects_hold_others(void) {
  if (!process.closed) return false;
  open_if_due(lock());
  const bool closed = process.closed;
  unlock();
  return closed;
}

/* This counts and then reads `closed`, and a suspect sets `closed` and then reads the count. So one sees the other. */
bool trilha_suspects_enter(void) {
  if (trilha_suspects_hold_others()) return false;
  trilha_suspects_enter_anyway();
  if (!process.closed) return true;
  trilha_suspects_leave();
  return false;
}

void trilha_suspects_enter_anyway(void) {
  prepare_for_fork();
  process.entered++;
}

void trilha_suspects_leave(void) {
  process.entered--;
}

/* --- starts ------------------------------------------------------------------------------------------------------- */

void trilha_suspects_begin_start(void) {
  prepare_for_fork();
  process.starting++;
}

void trilha_suspects_end_start(void) {
  process.starting--;
}

void trilha_suspects_note_crash(void) {
  const int64_t now_ns = lock();
  if (!process.has_gathered && !process.closed) close_process(now_ns);
  unlock();
}

/* --- suspects ----------------------------------------------------------------------------------------------------- */

static trilha_suspect_answer answer(trilha_suspect_ticket *ticket, int64_t now_ns) {
  if (process.closed || process.entered > 0) process.busy_ns = now_ns;
  const int64_t waited_ns = now_ns - ticket->asked_ns, patience_ns = ns_of(ticket->rank.patience_ms);
  const bool idle = waited_ns >= ns_of(IDLE_MS) && now_ns - process.busy_ns >= ns_of(IDLE_MS);
  if (ticket->rank.yields && !process.closed) ticket->has_yielded |= idle || waited_ns >= ns_of(TRILHA_SUSPECT_TURN_MS);
  if (ticket->rank.yields && !ticket->has_yielded) return TRILHA_SUSPECT_YIELDS;
  if (process.alone != NULL || first_in_queue() != ticket) return TRILHA_SUSPECT_WAITS;
  if (!process.closed && now_ns < process.open_until_ns && !idle) return TRILHA_SUSPECT_WAITS;
  if (!process.closed) close_process(now_ns);
  const bool accompanied = process.entered > 0;
  if (is_gathering(now_ns) || (accompanied && now_ns - process.closed_ns < patience_ns)) return TRILHA_SUSPECT_WAITS;
  process.entered++;
  process.alone = ticket;
  process.alone_until_ns = now_ns + patience_ns;
  return accompanied ? TRILHA_SUSPECT_ACCOMPANIED : TRILHA_SUSPECT_ALONE;
}

trilha_suspect_answer trilha_suspects_ask(trilha_suspect_ticket *ticket, trilha_suspect_rank rank) {
  const int64_t now_ns = lock();
  trilha_suspect_ticket **link = link_to(ticket);
  if (*link == NULL) {
    *ticket = (trilha_suspect_ticket){.asked_ns = now_ns};
    *link = ticket;
  }
  ticket->rank = rank;
  open_if_due(now_ns);
  const trilha_suspect_answer result = answer(ticket, now_ns);
  unlock();
  return result;
}

void trilha_suspects_end_turn(trilha_suspect_ticket *ticket) {
  const int64_t now_ns = lock();
  if (process.alone == ticket) {
    process.alone = NULL;
    if (now_ns - process.closed_ns >= ns_of(TRILHA_SUSPECT_TURN_MS)) open_process(now_ns);
  }
  unlock();
}

/* Only its owner writes `asked_ns`. */
void trilha_suspects_withdraw(trilha_suspect_ticket *ticket) {
  if (ticket->asked_ns == 0) return;
  const int64_t now_ns = lock();
  dequeue(ticket);
  if (process.alone == ticket) open_process(now_ns);
  *ticket = (trilha_suspect_ticket){0};
  open_if_due(now_ns);
  unlock();
}
