/* store/watcher: one poll for all consumers and destinations that a process has in one database.
 *
 * A consumer or destination that finds no work arms a *watch*: a question such as "is there an event of these types
 * after this number?". The watcher asks the armed questions together, at their intervals and after a notification, and
 * fires the watches whose answer is yes. Their owners then read for themselves, so a wrong answer costs only time.
 *
 *   state   meaning                   next
 *   idle    its owner is working      the owner arms it
 *   armed   its owner waits           the watcher fires it, or the owner disarms it
 *   fired   its owner should read     the owner disarms it, and then reads
 *
 * A question that cannot be asked, or that keeps being slow, counts as answered yes. An owner also reads at long
 * intervals without being woken.
 *
 * Locks and ownership. A watch belongs to one thread at a time. The watcher has no thread: its adapter calls
 * trilha_watcher_poll(). `lock` guards the list and the watches' private members. It is not held while the database is
 * asked, and the questions are copies, so a watch may end at any time. Callbacks run under `lock` and must not block.
 */
#ifndef TRILHA_STORE_WATCHER_H
#define TRILHA_STORE_WATCHER_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>

#include "base/clock.h"
#include "base/text.h"

enum {
  TRILHA_WATCH_RECHECK_MS = 15000, /* the shortest interval of an owner's reads without a wake-up */
  TRILHA_WATCH_JITTER_MS = 3200,   /* the most that is added to it, so that owners do not queue for connections */
  TRILHA_WATCH_SLOW_US = 2000,     /* a question that takes longer twice in a row is slow */
  TRILHA_WATCH_FAILED_MS = 1000    /* after a failed poll, its questions are not asked for so long */
};

typedef enum trilha_question_kind {
  TRILHA_QUESTION_EVENTS,  /* Has the type `name` an event after `number`, or does the log end before that? */
  TRILHA_QUESTION_REQUEST, /* Does a reprocess request wait for the colony `name`, its `group` and the token `number`?
                            */
  TRILHA_QUESTION_PAUSE,   /* Is the colony `name` paused? */
  TRILHA_QUESTION_RETRIES, /* Is any dead letter being retried? */
  TRILHA_QUESTION_LANES,   /* Has the destination `name` a due lane? */
  TRILHA_QUESTION_DELAYED  /* Does a delayed message fall due within `number` microseconds? */
} trilha_question_kind;

typedef struct trilha_question {
  const char *outbox; /* the adapter's name for it; NULL: the log */
  trilha_text name, group;
  int64_t number;
  int64_t spent_us; /* out */
  uint64_t arming;  /* of its watch */
  trilha_question_kind kind;
  bool yes; /* out */
} trilha_question;

typedef enum trilha_watch_state { TRILHA_WATCH_IDLE, TRILHA_WATCH_ARMED, TRILHA_WATCH_FIRED } trilha_watch_state;
typedef struct trilha_watcher trilha_watcher;

/* The owner sets the first members, and passes the watch to its store's `watch` operation. A watch that no store has
 * attached is a timer: it is due when its question would have been asked. */
typedef struct trilha_watch {
  const trilha_text *names; /* borrowed; one question for each. None: one question without a name */
  size_t name_count;
  trilha_text group;        /* borrowed */
  int64_t interval_ms;      /* the longest between two questions */
  void (*wake)(void *user); /* may be NULL */
  void *user;
  trilha_question_kind kind;

  /* Private. */
  _Atomic trilha_watch_state state;
  trilha_watcher *watcher;
  struct trilha_watch *next;
  const char *outbox;
  pthread_cond_t fired;
  uint64_t arming; /* unique in its watcher, so that a late answer fires no later question */
  int64_t number, pause_ms, spent_us;
  int64_t ask_ns, recheck_ns, unasked_until_ns;
  bool notified; /* since its owner's read or its last question began */
} trilha_watch;

/* --- for a watch's owner ------------------------------------------------------------------------------------------ */

/* Call it before each read, so that a notification during the read is not lost. */
void trilha_watch_disarm(trilha_watch *watch);
/* Call it after a read that found nothing. The question is first asked within `first_ms`, and then less and less often,
 * down to once in interval_ms. */
void trilha_watch_arm(trilha_watch *watch, int64_t number, int64_t first_ms);
/* Until then the question is not asked, and counts as answered yes. For one that costs more than its owner's read. */
void trilha_watch_skip_question(trilha_watch *watch, int64_t until_ns);
/* Whether the owner should read now. */
bool trilha_watch_is_due(const trilha_watch *watch);
static inline bool trilha_watch_has_fired(const trilha_watch *watch) {
  return atomic_load(&watch->state) == TRILHA_WATCH_FIRED;
}
/* When an armed watch is due although it has not fired. */
trilha_deadline trilha_watch_recheck(const trilha_watch *watch);
/* Waits until the watch is due, but at most `ms`. Returns whether it is. */
bool trilha_watch_wait(trilha_watch *watch, int64_t ms);
/* Notifies the watches of the same log or outbox. Returns false if this one is not attached. */
bool trilha_watch_notify(const trilha_watch *watch);
/* Call it before the store closes. Afterwards `wake` is not called. */
void trilha_watch_end(trilha_watch *watch);

/* --- for an adapter ----------------------------------------------------------------------------------------------- */

struct trilha_watcher {
  pthread_mutex_t lock;
  trilha_watch *first;
  void (*wake)(void *user); /* makes the adapter call trilha_watcher_poll() soon */
  void *user;
  int64_t (*clock_ns)(void);
  int64_t planned_ns; /* by then the adapter polls without being woken */
  uint64_t armings;
  pid_t pid;
  bool can_ask;
};

/* Answers all questions, or returns false. Those of one log or outbox are adjacent. */
typedef bool (*trilha_watcher_ask)(void *user, trilha_question *questions, size_t count);

void trilha_watcher_init(trilha_watcher *watcher, void (*wake)(void *user), void *user);
void trilha_watcher_done(trilha_watcher *watcher);
/* `outbox` is borrowed; NULL: the log. */
void trilha_watcher_attach(trilha_watcher *watcher, trilha_watch *watch, const char *outbox);
bool trilha_watcher_has_watches(trilha_watcher *watcher);
/* That outbox, or with NULL the log, may have news. */
void trilha_watcher_notify(trilha_watcher *watcher, const char *outbox);
/* Asks the questions that are due, and returns when to call it again. `ask` is NULL while the adapter has no
 * connection. One thread at a time. */
trilha_deadline trilha_watcher_poll(trilha_watcher *watcher, trilha_watcher_ask ask, void *user);

static inline bool trilha_is_same_outbox(const char *a, const char *b) {
  return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

#endif
