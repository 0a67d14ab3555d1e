/* consumer: the inside of the room. Room: consumer, inside. */
#ifndef TRILHA_CONSUMER_INTERNAL_H
#define TRILHA_CONSUMER_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>

#include "base/owner_file.h"
#include "base/periodic.h"
#include "base/suspects.h"
#include "base/uuid.h"
#include "consumer/call.h"
#include "store/watcher.h"

enum { TRILHA_CONSUMER_STORE_MS = 30000, TRILHA_CONSUMER_PAGE_ROWS = 500, TRILHA_CONSUMER_WAIT_MS = 250 };
enum { TRILHA_CURSOR_FLUSH_MS = 100 };  /* after a flushed cursor move, the next ones skip the flush for so long */
enum { TRILHA_LONG_RUNNING_MS = 1000 }; /* from which a running handler is shown to operators */
#define TRILHA_NO_HEARTBEAT "the lease's heartbeat thread could not be started"

/* The events that may have ended the previous holder's process (crash.c). */
typedef struct trilha_suspects {
  size_t unnamed;          /* so many of the next events without a dead letter */
  int64_t sequence_number; /* and the event of its last recorded attempt; 0: none */
  int64_t attempt;         /* that attempt; 0 once it is counted */
} trilha_suspects;

/* The event that is being retried in place (retry.c). */
typedef struct trilha_retry {
  trilha_retry_policy policy;
  _Atomic int64_t failures; /* 0: there is no such event */
  char event_id[TRILHA_UUID_TEXT_SIZE];
  int64_t since_ns;   /* its first failure */
  trilha_deadline at; /* its next attempt */
} trilha_retry;

typedef enum trilha_order {
  TRILHA_ORDER_AGGREGATE,
  TRILHA_ORDER_CORRELATION,
  TRILHA_ORDER_TENANT,
  TRILHA_ORDER_NONE,
  TRILHA_ORDER_PAYLOAD
} trilha_order;

/* The options of concurrency.c, with their defaults. */
typedef struct trilha_concurrency {
  size_t calls, window;
  trilha_order order;
  trilha_text pointer; /* of TRILHA_ORDER_PAYLOAD */
  uint64_t seed;       /* of the keys' hashes */
  bool warned;         /* of a payload without the key */
} trilha_concurrency;

/* The watches of one turn. `events` belongs to the thread that reads the pages. */
typedef struct trilha_chores {
  trilha_watch events, requests, pause, retries;
  trilha_deadline cursors_at; /* their next check */
  trilha_deadline address_at; /* for trilha_log_keep_address() */
} trilha_chores;

/* One owner: the thread in trilha_consumer_run(). `stopping` and `lost` are set by others. */
struct trilha_consumer {
  trilha_bus *bus;
  trilha_store *store;
  trilha_deadletter *deadletter;
  trilha_diagnostics diagnostics;
  trilha_arena arena; /* texts of the options */
  trilha_consumer_options options;
  trilha_text *types;
  char holder[96];
  pid_t created_by;
  struct trilha_kafka_feed *feed;           /* NULL: it reads the log */
  struct trilha_kafka_forwarder *forwarder; /* NULL: events go to the handler */

  trilha_owner_file *owner_file; /* may be NULL */

  _Atomic bool stopping;
  _Atomic bool crashed;              /* trilha_consumer_note_crash() */
  _Atomic bool resumed;              /* it has reached the end of the log in this turn, or waits for a turn */
  _Atomic bool lost;                 /* the lease is somebody else's */
  _Atomic bool paused;               /* an operator paused the colony: the turn ends, and what succeeded is stored */
  bool (*stalled_until)(void *user); /* not NULL: its handlers cannot start, so the turn ends */
  trilha_lease lease;
  trilha_chores chores;
  trilha_current_call current;
  bool has_begun;        /* its cursors have existed at some time since it was made */
  int64_t working_token; /* of its last turn */
  trilha_suspects suspects;
  bool has_entered;             /* in base/suspects, for its running calls */
  trilha_suspect_ticket ticket; /* of an isolated event */
  trilha_retry retry;           /* with concurrency: a copy of the oldest retry, for operators */
  int64_t limit_token;          /* of the lease that has the time limit; the heartbeat's own */
  unsigned limit_ms;            /* as recorded on that lease */
  unsigned own_limit_ms;        /* that the handler enforces itself */
  trilha_concurrency concurrency;
  const trilha_deferred_handler *deferred; /* NULL: concurrent calls run on threads */
  /* Set while calls run concurrently. Returns when a dead letter's event may be run, or the consumer must end. */
  trilha_status (*before_reprocess)(void *user, const trilha_event *event, trilha_error *err);
  /* With the same `user`: runs that event beside the other calls. NULL: it runs on the consumer's thread. */
  trilha_status (*run_reprocessed)(void *user, trilha_call_state *state, trilha_error *err);
  void *before_reprocess_user;
  trilha_caller caller;
  trilha_log_mark mark; /* the log's end at the last read */

  trilha_cursor *positions;      /* per type: up to where the log has been looked at in this run */
  bool *everything;              /* per type: seeded by --from in this run, so closed dead letters do not count */
  uint64_t seeded_early;         /* one bit per type: seeded without the lease, since the last turn */
  trilha_cursor *moves;          /* successes whose cursor move is not stored yet; tipo absent: none */
  size_t move_count;             /* events in them */
  unsigned char (*resolved)[16]; /* their ids: dead letters to resolve */
  bool closes_letters;           /* among the successes is one that had failed before: the gauge changes */
  trilha_deadline flush_at;      /* the first move from then on is flushed */
  trilha_cursor_hint *hints;     /* per type */
  size_t stepped_type;           /* of the last move for one event */
  bool gave_receipt;             /* a handler can move the cursor by itself, until this consumer's next write */
};

/* host:pid:random: one a consumer, so that two of one process are two holders. */
void trilha_consumer_name_holder(char *out, size_t size);

/* The index of a type among the consumer's. */
size_t trilha_consumer_type(const trilha_consumer *c, const char *tipo);

/* deliver.c: the events first to first + count are handed to the handler in their order, dead letters stored, cursors
 * moved (or noted for a later move) and positions after them. Another status than OK: the turn as holder is over. */
trilha_status trilha_consumer_deliver(trilha_consumer *c, const trilha_event *events, const trilha_due_event *due,
                                      size_t count, trilha_error *err);
/* Stores the cursor moves that are noted. */
trilha_status trilha_consumer_store_moves(trilha_consumer *c, trilha_error *err);
bool trilha_consumer_must_end(const trilha_consumer *c);

trilha_status trilha_consumer_record_failure(trilha_consumer *c, trilha_failed_delivery failed, trilha_error *err);

/* cursors.c: begins a turn at the stored cursors, seeding those of new types. Both return CORRUPT (CURSOR_LOST,
 * CURSOR_AHEAD, CURSOR_DIVERGED) when the consumer must stop. */
trilha_status trilha_consumer_read_positions(trilha_consumer *c, trilha_error *err);
trilha_status trilha_consumer_check_cursors(trilha_consumer *c, trilha_error *err);

/* inherited.c: whether the database is a copy that nobody has answered, and c->positions are before an event of its
 * original. For a member of a Kafka group, only the first. */
trilha_status trilha_consumer_has_inherited(const trilha_consumer *c, bool *ret_has, trilha_error *err);
/* Logs that error once, and returns when it has ended or the consumer is asked to stop. Call it without a lease. */
trilha_status trilha_consumer_wait_while_inherited(trilha_consumer *c, const trilha_error *why, trilha_error *err);

/* crash.c: records that this holder delivers now, and learns whether the previous one died. */
trilha_status trilha_consumer_begin_turn(trilha_consumer *c, trilha_error *err);
/* Stores the attempts that earlier holders died in, if their event is in this page and needs a dead letter.
 * *ret_recorded: read it again. */
trilha_status trilha_consumer_record_crashes(trilha_consumer *c, const trilha_event *events,
                                             const trilha_due_event *due, size_t count, bool *ret_recorded,
                                             trilha_error *err);
/* Whether the event must be delivered alone, after trilha_consumer_record_attempt(). */
bool trilha_consumer_suspects(const trilha_consumer *c, const trilha_event *event);
trilha_status trilha_consumer_record_attempt(trilha_consumer *c, const trilha_event *event, const trilha_due_event *due,
                                             int64_t *ret_attempt, trilha_error *err);
/* That attempt failed without a crash and will be repeated: a process that dies meanwhile did not die of the event. */
trilha_status trilha_consumer_withdraw_attempt(trilha_consumer *c, const trilha_event *event, int64_t attempt,
                                               trilha_error *err);

/* The number of crashes that makes an event a dead letter. */
int64_t trilha_consumer_crashes_max(const trilha_consumer *c);
/* How often the process may have died in the call of this suspect. */
int64_t trilha_consumer_crashes_of(const trilha_consumer *c, const trilha_event *event, const trilha_due_event *due);
/* Waits until the process's suspects let the event run: alone, if it has crashed twice. Call it before the attempt is
 * recorded, and not beside running calls while trilha_suspects_hold_others(). False: the consumer must end. */
bool trilha_consumer_admit(trilha_consumer *c, const trilha_event *event, int64_t crashes);
/* Whether its admitted calls must end and be released before it begins another. */
bool trilha_consumer_holds_up_suspect(const trilha_consumer *c);
/* Call it when no admitted call is running, and the results of suspects are stored. */
void trilha_consumer_release(trilha_consumer *c);

/* takeover.c. Call these at the start and the end of a run. */
void trilha_consumer_begin_takeover(trilha_consumer *c);
void trilha_consumer_end_takeover(trilha_consumer *c);
/* When it is time. True: it found a dead holder. */
bool trilha_consumer_take_over(trilha_consumer *c);
/* Waits up to `ms` for that, or for `stopping`. */
void trilha_consumer_await_takeover(trilha_consumer *c, int64_t ms);
/* In place of a release, which would tell the next holder that no call was running. */
void trilha_consumer_end_crashed_lease(trilha_consumer *c);

/* retry.c: counts a failed call of one event. True: the event stays due; false: it becomes a dead letter. */
bool trilha_consumer_schedule_retry(trilha_consumer *c, trilha_retry *retry, const trilha_attempt *failed,
                                    const trilha_failed_delivery *why, bool permanent);
/* Shows operators one of the retries of concurrent calls. */
void trilha_consumer_show_retry(trilha_consumer *c, const trilha_event *event, int64_t failures, int64_t since_ns);
/* How long the feed must still wait before it delivers again, up to most_ms. */
int64_t trilha_consumer_retry_wait_ms(const trilha_consumer *c, int64_t most_ms);
/* The event was settled, or is no longer this consumer's next one. */
void trilha_consumer_end_retry(trilha_consumer *c);

/* window.c: begins the turn. With concurrency it also does the whole turn. Without, it returns when nothing is left of
 * an earlier holder's window. */
trilha_status trilha_consumer_follow_window(trilha_consumer *c, trilha_error *err);

/* chores.c. Call these at the start and the end of a turn. */
void trilha_consumer_begin_chores(trilha_consumer *c);
void trilha_consumer_end_chores(trilha_consumer *c);
/* Each reaches the database only when its watch is due. The last includes the others, for a consumer of the log. */
trilha_status trilha_consumer_notice_pause(trilha_consumer *c, trilha_error *err);
trilha_status trilha_consumer_notice_requests(trilha_consumer *c, trilha_error *err);
trilha_status trilha_consumer_do_chores(trilha_consumer *c, trilha_error *err);
/* Call it after an empty page. */
void trilha_consumer_expect_events(trilha_consumer *c, int64_t after);
/* Call it before each page. After an empty one it waits a moment, and returns false if there is still no news. */
bool trilha_consumer_await_events(trilha_consumer *c);

/* run.c */
/* After an empty page: moves the positions to where the store looked, and returns the lowest. */
int64_t trilha_consumer_note_scanned(trilha_consumer *c, const int64_t *scanned_to);
/* CONFLICT (LEASE_LOST). */
trilha_status trilha_consumer_lease_lost(trilha_error *err);
/* Runs the dead letters again if an operator has asked for that. */
trilha_status trilha_consumer_serve_requests(trilha_consumer *c, bool *ret_served, trilha_error *err);
/* The handler call under way, if it has lasted long enough to be shown. Any thread. */
trilha_running trilha_consumer_running(const trilha_consumer *c);
/* limit.c. Call it after each renewal: it writes once for each lease. */
void trilha_consumer_publish_limit(trilha_consumer *c);
/* Call it before the lease of a turn without an error is released. A failure only makes the health checks stricter. */
void trilha_consumer_publish_end(trilha_consumer *c);
trilha_status trilha_consumer_check_pause(trilha_consumer *c, trilha_error *err);
trilha_status trilha_consumer_wait_while_paused(trilha_consumer *c, trilha_error *err);

/* Waits up to ms for `stopping`; true when it is set. */
bool trilha_consumer_pause(trilha_consumer *c, int64_t ms);

#endif
