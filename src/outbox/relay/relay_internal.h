/* relay: the inside. Room: relay. */
#ifndef TRILHA_RELAY_RELAY_INTERNAL_H
#define TRILHA_RELAY_RELAY_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/clock.h"
#include "base/diagnostics.h"
#include "base/owner_file.h"
#include "base/suspects.h"
#include "base/table.h"
#include "os/os.h"
#include "policy/batching.h"
#include "policy/policy.h"
#include "policy/schedule.h"
#include "relay/relay.h"
#include "relay/rules.h"
#include "store/backfill.h"
#include "store/history.h"
#include "store/watcher.h"

enum {
  TRILHA_RELAY_SETTLE_AFTER_MS = 10,  /* a lane that is done waits at most this long for others to be settled with it */
  TRILHA_RELAY_SETTLE_TRIES_MAX = 5,  /* then its lease runs out, and its messages are sent again */
  TRILHA_RELAY_STORE_PAUSE_MS = 1000, /* after an error of the database that may pass */
  TRILHA_RELAY_OUTAGE_TOLD_EVERY = 64, /* of those pauses, once it has lasted so many */
  TRILHA_RELAY_AT_ONCE = 8,            /* sends of a transport that does not say how many it bears */
  TRILHA_RELAY_FLOOR_LOOKS_MAX = 16, /* every so many looks at a tenant that gives its share begin at its first lane */
  TRILHA_RELAY_POLL_MS = 100,        /* between two questions about an idle destination, unless scan_ms is set */
  TRILHA_RELAY_LANES_FIRST = 16, /* in flight, of a relay that is told no number: it takes more while a backlog lasts */
  TRILHA_RELAY_TENANT_LANES = 8, /* of those, of one tenant */
  TRILHA_RELAY_QUICK_MS = 100,   /* lanes that were all settled by then were not too many */
  TRILHA_RELAY_QUICK_CLAIMS = 8, /* or within this multiple of the fastest claim */
  TRILHA_RELAY_OVERSIZED = 8,    /* a window shrinks if it exceeds this multiple of what live traffic uses */
  TRILHA_RELAY_BATCH_BYTES_AIM = 4 << 20, /* of payload; more lanes would be too much to hold */
  TRILHA_RELAY_BYTES_MAX = 32 << 20,      /* of payload, for all relays of a process: memory.c */
  TRILHA_RELAY_BATCHED_LANES = 512,       /* in flight for send_heads, of a relay that is told no number */
  TRILHA_RELAY_BATCH_FIRST = 16,          /* messages of a call of send_batch, until its pace is known */
  TRILHA_RELAY_BATCH_TIME_SHARE = 4,      /* and then as many as take this part of the time-out */
  TRILHA_RELAY_FRESH_MS = 1000, /* a message that waited for less is not of a backlog: somebody may look at the clock */
  TRILHA_RELAY_WIDE_CAPACITY = 4096,  /* a transport with this much room is a broker: it gains from large batches */
  TRILHA_RELAY_WIDE_PATIENCE = 10,    /* so during a backlog it gets this multiple of SETTLE_AFTER_MS and QUICK_MS */
  TRILHA_RELAY_CLAIM_MESSAGES = 4096, /* the runs of a claim grow to so many in all, if sendings are extended */
  TRILHA_RELAY_RUN_MS = 1000,         /* a lane that was claimed this long ago is given back after its current send */
  TRILHA_RELAY_PREFETCH_MS = 500,     /* the longest that a prefetched lane waits for a handler */
  TRILHA_RELAY_DEFER_MS_MAX = 30000,  /* between two tries of a deferred lane */
  TRILHA_RELAY_REFUSALS_MAX = 100000, /* remembered messages; from then on, their types stand for them */
  TRILHA_RELAY_SUSPECT_RUNS = 256,    /* that a round remembers */
  TRILHA_RELAY_RESERVATIONS = 8,      /* of all destinations together */
  TRILHA_RELAY_REPORT_MS = 100,       /* the longest that a save's report is trusted, since it misses a later pause */
  TRILHA_RELAY_ERROR_TEXT_BYTES_MAX = 1000
};

typedef struct trilha_relay_worker trilha_relay_worker;
typedef struct trilha_relay_round trilha_relay_round;
typedef struct trilha_relay_group trilha_relay_group;
typedef struct trilha_relay_batch trilha_relay_batch;
typedef struct trilha_relay_answer trilha_relay_answer;

/* lane.c has the transitions. */
typedef enum trilha_lane_state {
  TRILHA_LANE_CLAIMED,  /* in no queue yet */
  TRILHA_LANE_WAITING,  /* in the round's `waiting`, with a message to send */
  TRILHA_LANE_SENDING,  /* in the round's `calls`: prefetched, with the transport, or in the worker's `arrived` */
  TRILHA_LANE_BATCHED,  /* in the batch of a lane that is being sent */
  TRILHA_LANE_RETURNED, /* the worker is deciding on its result */
  TRILHA_LANE_FINISHED, /* in the round's `finished`, with an outcome to settle */
  TRILHA_LANE_CLOSED    /* settled, or left to its lease */
} trilha_lane_state;

/* transition.c has the rules. */
typedef enum trilha_relay_action {
  TRILHA_ACTION_SEND,
  TRILHA_ACTION_SKIP, /* its handlers get it at other destinations */
  TRILHA_ACTION_WAIT, /* for an earlier message at another destination */
  TRILHA_ACTION_OFFER /* to the processes of another build */
} trilha_relay_action;

typedef struct trilha_relay_placement { /* of a message whose destination is in transition */
  trilha_relay_action action;
  trilha_text elsewhere; /* as the statement `transition` reports these */
  bool is_awaited, is_vacated;
} trilha_relay_placement;

/* A lane under our lease. */
struct trilha_sending {
  trilha_lane_state state;
  trilha_sending *next;                              /* in the queue it is in */
  trilha_sending *older_in_flight, **link_in_flight; /* while it is being sent: in_flight.c */
  trilha_sending *older_call, **link_call;           /* in the round's `calls`, until it has arrived */
  trilha_relay_round *round;
  trilha_relay_group *group;
  trilha_lane_lease *lease;
  trilha_deadline lease_end;   /* on our own clock, from before it was asked for: never later than the database's */
  int64_t claimed_us;          /* by the database's clock */
  trilha_outbox_row *messages; /* the run */
  char *texts;                 /* of the messages, owned; NULL: they are in the group */
  trilha_text saved_lease;     /* for outbox_settle_saved, in the group; absent: no save has taken this lease */
  trilha_relay_placement *placements; /* of each message; NULL: the destination is not in transition */
  size_t skipped;                     /* of the messages before `at`, those that were not sent */
  size_t count, at;                   /* of messages; the one that is next or under way */
  size_t together;                    /* of messages from `at` on, those that go in a batch or in one sending */
  size_t accepted;                    /* of those, before the one that failed */
  bool deferred;                      /* the failure is that of a part of the destination */
  int64_t lasted_ms;                  /* and has lasted so long */
  bool alone;                         /* it was in a batch that failed: the rest of the run goes one by one */
  trilha_relay_batch *batch;          /* that it stands for while it is being sent, and owns; NULL: only for itself */
  trilha_envelope envelope;
  char occurred_at[TRILHA_TIMESTAMP_SIZE];
  char credential[TRILHA_OUTBOX_CREDENTIAL_SIZE]; /* that was checked for the next message; "": none was asked for */
  trilha_status granted; /* what the outbox says of the next message, where it asks for a grant */
  trilha_send_result result;
  trilha_cause *cause;         /* owned; NULL: unknown */
  trilha_relay_answer *answer; /* a copy of the result's answer; NULL: none */
  trilha_lane_outcome outcome; /* what is to be settled; its texts are the result's */
  trilha_ticket ticket;
  int64_t outage_since_us;       /* the outage during which it was claimed; 0: none */
  int64_t begun_ns, accepted_ns; /* when its last send began, and its last accepted one */
  trilha_result_kind failure;    /* of its last send; TRILHA_RESULT_ACCEPTED: none has failed */
  trilha_hold hold;              /* that the failure asks for */
  bool slow;                     /* the failure took long */
  bool probe;                    /* claimed as the one lane that a held breaker lets through */
  bool isolated;                 /* claimed in its turn as a suspect */
  bool running;                  /* counted in its round's `prefetch` */
  bool crashed;                  /* its call was running when the process began to exit with a failure */
  bool has_source;               /* its call got one: source.c */
  bool is_void;                  /* an inbox has refused that source */
  bool lease_lost;               /* a renewal during its call was refused */
  bool unreachable, holds_only_tenant, unhandled; /* as the transport reported: sending.h */
  bool of_handler, settled_by_handler;            /* likewise */
  bool may_be_settled, refused;                   /* likewise */
  atomic_bool queued;                             /* likewise */
  int64_t overdue_since_ns; /* the start of a call that has passed its limit; 0: it has not. In in_flight.c's lock */
};

/* source.c. Decides whether the call that is about to begin gets a source. */
void trilha_relay_note_source(trilha_sending *lane);
bool trilha_relay_source_was_refused(const trilha_sending *lane);
/* Call it when the finished lanes were settled on the server that granted their leases. */
void trilha_relay_learn_from_refusals(trilha_relay_round *round);

/* Stores the answers of the finished lanes, before they are settled. A failure is logged and stops nothing. */
void trilha_relay_store_answers(trilha_relay_round *round);
/* Frees the answer and the cause of a lane's last failure. */
void trilha_relay_drop_answer(trilha_sending *lane);
void trilha_relay_keep_answer(trilha_sending *sending, const trilha_send_answer *given);

typedef struct trilha_relay_queue { /* first in, first out; lanes are borrowed */
  trilha_sending *head, *tail;
  size_t count;
} trilha_relay_queue;
void trilha_relay_put(trilha_relay_queue *queue, trilha_sending *lane);
trilha_sending *trilha_relay_take(trilha_relay_queue *queue); /* NULL: empty */
/* Asserts that the transition is allowed. */
void trilha_relay_set_state(trilha_sending *lane, trilha_lane_state state);
/* Puts it into its round's `waiting`. */
void trilha_relay_await_turn(trilha_sending *lane);

typedef struct trilha_relay_suspect_run { /* messages that may have been sent under a lease that expired */
  int64_t aggregate_id, last_sequence;
} trilha_relay_suspect_run;

typedef struct trilha_relay_isolation { /* isolation.c */
  trilha_deadline look_by;              /* for the next suspect; zero at the start */
  int64_t aggregate_id;                 /* of that suspect; 0: there is none */
  trilha_suspect_rank rank;
  trilha_suspect_ticket ticket;
  bool holds_round;     /* other destinations go first, and this one claims nothing */
  bool is_first_turn;   /* a crash beside other calls is not to count against it */
  bool has_had_turn;    /* since it last had no suspect */
  trilha_sending *lane; /* while it has the process to itself */
  trilha_deadline alone_until;
  trilha_buffer unhandled; /* of int64_t: the aggregates of the suspects for which this process had no handler */
} trilha_relay_isolation;

typedef struct trilha_relay_prefetch { /* prefetch.c */
  trilha_relay_queue queue;
  size_t running; /* calls of handlers */
  bool held;      /* one of them has asked for a pause */
} trilha_relay_prefetch;

/* One call of send_batch or send_heads. Its first lane goes to the transport and arrives; the others stay here. */
struct trilha_relay_batch {
  trilha_relay_queue others;
  int64_t begun_ns;
  size_t count;
  char (*occurred_at)[TRILHA_TIMESTAMP_SIZE]; /* of each envelope, behind them in the same block */
  bool *accepted;                             /* of each envelope, in that block too; only send_heads sets it */
  trilha_envelope envelopes[];
};

/* What one claim gave, freed when the last of its lanes is closed. */
struct trilha_relay_group {
  trilha_arena arena;
  trilha_arena fetched; /* the messages' texts, unless the lanes own them */
  trilha_lane_lease *leases;
  trilha_sending *lanes;
  size_t count, open, room;
  size_t run;         /* the most messages that were read of one lane */
  size_t window;      /* the round's, when it was claimed */
  int64_t begun_ns;   /* when it was claimed */
  bool fresh;         /* a head was enqueued just now */
  bool overtakes;     /* and that head is much younger than others */
  bool in_transition; /* its destination was, when the messages were read */
  bool is_cut;        /* the fetch reached its limit of bytes */
  bool is_spare;      /* its bytes are beyond the round's limit */
  size_t bytes;       /* of payload */
  int64_t claim_ns;   /* how long its claim and the read of its messages took */

  int64_t youngest_ms, oldest_ms; /* the ages of its youngest fresh head, and of its oldest head that is no retry */
  uint64_t closed_before;         /* the round's `closed`, when it was claimed */
  int64_t inherited_until_us;     /* in a copy, its messages from up to then are not sent; 0: none */
};

/* Threads for a transport that sends one at a call. */
typedef struct trilha_relay_senders {
  pthread_mutex_t lock; /* guards what follows; never held across a send */
  pthread_cond_t some;
  trilha_relay_queue jobs;
  pthread_t threads[TRILHA_TRANSPORT_AT_ONCE_MAX];
  unsigned started, idle;
  bool ending;
} trilha_relay_senders;
void trilha_relay_senders_init(trilha_relay_senders *senders);
/* Waits for the sends under way. */
void trilha_relay_senders_done(trilha_relay_senders *senders);
/* False: no thread could be had, and none is there. */
bool trilha_relay_senders_give(trilha_relay_senders *senders, trilha_sending *lane, unsigned threads_max);

/* From where on a tenant is looked at. */
typedef struct trilha_relay_floor {
  trilha_tenant_floor at; /* the name is this object's own */
  bool from_first;        /* in the claim under way */
  bool quiet;             /* the last look took whatever it could see */
  unsigned looks;         /* behind the floor, since the last one from the first lane */
  trilha_deadline full_by;
  int64_t gave_ns; /* when it last gave a lane */
} trilha_relay_floor;

/* Of the tenants that gave lanes lately; of one round, and so of one thread. See floors.c. */
typedef struct trilha_relay_floors {
  trilha_relay_floor *all; /* sorted by name */
  size_t count, room;
  trilha_tenant_floor *given; /* of the claim under way; names are borrowed from `all` */
  size_t given_max;
  bool floored;    /* of those, one at least is not looked at from its first lane */
  bool crowded;    /* the claim under way is */
  bool all_first;  /* the next claim looks at each from its first lane */
  int64_t scan_ms; /* the longest between two looks from the first lane, while nothing more is due */
  int64_t begun_ns;
} trilha_relay_floors;
/* False: no memory. `lanes`: most of one claim. */
bool trilha_relay_floors_init(trilha_relay_floors *floors, size_t lanes, int64_t scan_ms) TRILHA_MUST_USE;
void trilha_relay_floors_done(trilha_relay_floors *floors);
/* Fills in what the claim is to be given, and hears what it finds. Borrowed until the claim is over. */
void trilha_relay_floors_give(trilha_relay_floors *floors, trilha_claim *claim);
/* Between two claims, for a tenant that they would only pass by. */
void trilha_relay_floors_forget(trilha_relay_floors *floors, trilha_text tenant);
/* When the next look from a first lane is due of a tenant in which nothing was. */
trilha_deadline trilha_relay_floors_next(const trilha_relay_floors *floors);

/* One destination's part of one worker: everything here is the worker thread's, but `senders` and `prefetch`. */
struct trilha_relay_round {
  trilha_relay_worker *worker;
  const trilha_transport *transport;
  const trilha_relay_rules *rules;
  trilha_claim_schedule schedule;
  trilha_batching batching;
  trilha_postponed postponed; /* in its last turn */
  trilha_relay_queue waiting, finished;
  size_t open, sending;          /* lanes under lease; calls of the transport under way */
  size_t window;                 /* most lanes under lease at once, now: window.c */
  size_t batch_size;             /* most messages of a batch, now: batch.c */
  trilha_deadline small_until;   /* it does not grow before */
  uint64_t claims, closed;       /* claims that gave lanes, and closed lanes, since the start */
  size_t load;                   /* the open lanes, each weighted by the window of its claim */
  int64_t bytes, spare_bytes;    /* of payload in the open lanes, and in those of spare groups: memory.c */
  int64_t lane_bytes;            /* in an average lane of the last group */
  int64_t fastest_claim_ns;      /* with the read of its messages */
  int64_t oldest_ms;             /* of the last group */
  trilha_relay_group *cached;    /* whose memory the next claim takes, or NULL */
  trilha_lane_outcome *outcomes; /* room for as many as may be open, as the next two */
  trilha_service_grant *asked;
  trilha_service_answer *answers;
  trilha_relay_floors floors;
  trilha_deadline settle_by, renew_by;
  trilha_sending *calls; /* the lanes that the transport has */
  trilha_deadline renew_calls_by;
  int64_t route_pause_ms; /* between two claims while the destination has no route; 0: it has one */
  int64_t unhandled_ns,
      unhandled_us; /* when a message last had no handler, by our clock and the database's; 0: never */
  trilha_watch watch;
  trilha_claim_gate gate;             /* as last known; while it is shut, only a probe is sent */
  bool wide;                          /* the transport last reported at least TRILHA_RELAY_WIDE_CAPACITY */
  bool in_process;                    /* the transport is a hosted relay's handlers */
  bool has_unread_lease;              /* a save's lease could not be read, so saves get no more */
  bool extends;                       /* the transport takes several messages of a lane in one sending */
  trilha_relay_send_heads send_heads; /* may be NULL */
  trilha_budget budget;
  trilha_tenant_share *shares; /* of the claim under way */
  int64_t inbox_elsewhere_us;  /* a server that the inbox is known not to be on: source.c */
  int64_t breakers_changed_ns; /* when it last stored a breaker */
  int64_t served_ns;           /* when a claim last gave lanes */
  int64_t settled_ms;          /* when it last settled lanes */
  struct trilha_relay_log_limit {
    trilha_deadline until;
    int lines;
  } tenant_log, destination_log; /* of breakers that open or close */
  struct trilha_relay_log_limit suspect_log;
  trilha_relay_isolation isolation;
  bool yields; /* its last turn made no claim, because a suspect has the process or waits for it */
  trilha_relay_suspect_run suspect_runs[TRILHA_RELAY_SUSPECT_RUNS]; /* by aggregate */
  trilha_relay_senders senders;
  trilha_relay_prefetch prefetch;
};

typedef struct trilha_relay_outage { /* of the database */
  int64_t tries;                     /* that failed in a row with this code; 0: it answers */
  char code[sizeof((trilha_error){0}).code];
  bool with_lanes;           /* the last failure was to read or settle lanes: a claim that passes does not end it */
  trilha_deadline lanes_due; /* by then a claim finds those lanes again, unless others took them */
} trilha_relay_outage;

typedef struct trilha_relay_promotion { /* of delayed messages */
  trilha_deadline by;                   /* the next poll */
  trilha_watch watch;
  bool more;    /* the last one promoted some, so more may be due */
  bool failing; /* which was logged */
} trilha_relay_promotion;

typedef struct trilha_relay_backfilling {
  trilha_backfill_step step; /* the last one */
  trilha_deadline by;        /* the next one */
  trilha_deadline patience;  /* of a relay that is to end */
  bool failing;              /* which was logged */
} trilha_relay_backfilling;

typedef struct trilha_relay_erasures { /* erasures.c */
  bool due;                            /* the worker claims nothing until it has read the database's history again */
  bool knows_server;                   /* it has done so since `server_us` started, and since its last error */
  bool compared;                       /* it has compared the ledger with the outbox on that server */
  bool in_copy;                        /* the database had inherited messages at that time */
  int64_t server_us;
  char epoch[TRILHA_EPOCH_SIZE]; /* in which it last compared the ledger */
  bool awaits_lanes;             /* it is `due` to apply the ledger, which must wait until the worker has no lane */
} trilha_relay_erasures;

struct trilha_relay_worker {
  trilha_relay_erasures erasures;
  trilha_relay *relay;
  trilha_outbox_store *store;
  trilha_relay_outage outage;
  trilha_relay_promotion promotion;
  trilha_relay_backfilling backfill;
  bool claim_failed;                   /* and ended this turn: settlements may still pass */
  bool is_starting;                    /* between trilha_suspects_begin_start() and its end */
  bool has_started;                    /* trilha_relay_start_worker() has passed */
  char failure[TRILHA_ERROR_CODE_MAX]; /* that it has not recovered from; it writes this under the relay's lock */
  bool failure_is_transient;           /* likewise */
  trilha_relay_outage restarts;        /* since it last recovered */
  int64_t restart_pause_ms;            /* before the last restart; 0: it has settled lanes since */
  int64_t started_us;                  /* of the first worker, by the database's clock: it probes at once */
  trilha_relay_round *rounds;
  pthread_t thread;
  trilha_os_waker waker; /* something arrived, or somebody rang */
  atomic_bool rung;
  pthread_mutex_t lock; /* guards arrived, and each round's prefetch */
  trilha_relay_queue arrived;
};

typedef struct trilha_relay_reservation { /* reservations.c */
  trilha_reservation_state state;
  size_t transport;
  unsigned char message_id[16];
  int64_t begun_ns;              /* before its lease began */
  trilha_deadline awaited_until; /* by a relay that is ending; zero before that */
  char *report, *message;        /* as the producer passed them on; owned, and only in the state committed */
  trilha_deadline report_trusted_until;
} trilha_relay_reservation;

/* See refused.c. The values are error texts, and the owners are transports. */
typedef struct trilha_relay_refusals {
  trilha_arena arena;
  trilha_table messages, types;
  atomic_bool any;
} trilha_relay_refusals;

struct trilha_relay {
  trilha_relay_options options; /* with defaults filled in; url and schema are this object's own */
  trilha_policy policy;         /* of the destinations that have none of their own */
  trilha_relay_rules rules[TRILHA_OUTBOX_DESTINATIONS_MAX];
  int64_t poll_ms; /* the interval of its destinations' watches */
  trilha_relay_send_heads send_heads[TRILHA_OUTBOX_DESTINATIONS_MAX];
  trilha_relay_opener open;
  trilha_transport *transports;
  char *url, *schema, *credential;
  char owner[64];     /* host:pid:random, for operators */
  char *destinations; /* their names, for operators */

  pthread_mutex_t lock; /* guards the next five members; never held across I/O */
  trilha_relay_worker *workers;
  unsigned worker_count;
  trilha_error first_error;
  trilha_relay_refusals refusals;
  trilha_relay_reservation reservations[TRILHA_RELAY_RESERVATIONS];
  atomic_int ended_reservations;                     /* those that wait for the worker */
  atomic_int offers[TRILHA_OUTBOX_DESTINATIONS_MAX]; /* the most reservations of each transport, now */

  trilha_relay_ledger ledger;
  trilha_relay_eraser apply_ledger; /* NULL: it cannot look for one */
  bool names_ledger;                /* the ledger has a location, or needs one */
  atomic_bool misses_ledger;        /* and is not there */
  atomic_bool has_compared;         /* from then on, a wrong ledger no longer ends the relay */
  atomic_bool copy_told;            /* that it holds inherited messages, once */

  bool delivers_elsewhere;                              /* trilha_relay_deliver_elsewhere() */
  bool hosted, restarts;                                /* trilha_relay_host() */
  atomic_bool unrouted[TRILHA_OUTBOX_DESTINATIONS_MAX]; /* of each transport */

  trilha_owner_file *owner_file; /* the first worker's; may be NULL */
  atomic_bool crashed;           /* a lane was left leased because of trilha_sending_set_crashed() */

  bool lanes_grow, quota_grows, run_grows; /* nobody said how many */
  _Atomic unsigned tenant_lanes;           /* the smallest quota of a claim since the last beat; 0: there was none */

  _Atomic int64_t first_lease_us; /* of a run that is `once`, by the database's clock; else, and until then, 0 */

  atomic_bool stopping;
  atomic_bool draining;    /* takes no more, finishes what it holds, and ends */
  atomic_bool path_told;   /* that another path has a type, once */
  atomic_bool unheard;     /* its last heartbeat failed */
  atomic_bool beat_logged; /* and a warning has said so */
  atomic_int busy_beats;   /* in a row, that found the database locked */
  _Atomic int64_t beat_ns; /* when it is to be said again, by the monotonic clock */
  _Atomic int64_t sent, failed, dead, leases_lost;
  trilha_relay_counts
      told; /* of those, what the outbox knows; of the thread that tells, and `telling` says that one does */
  atomic_bool telling;
  bool has_stored_hung;     /* its row names hung calls; guarded like `told` */
  bool has_woken_failed;    /* failed_heads.c; of the first worker */
  atomic_bool declared;     /* what its transports guarantee is stored */
  atomic_bool has_backfill; /* backfill.c */

  char build_id[65];                   /* empty if it declares no handlers */
  char first_epoch[TRILHA_EPOCH_SIZE]; /* of the database; under `lock` */
  _Atomic int64_t stale_since_ns;      /* by the monotonic clock; 0 while its declaration holds */
  trilha_relay_replacer replacer;
  trilha_deadline replaceable_from;
  atomic_bool awaits_replacement;
  int64_t last_beat_ms, steady_since_ms; /* by the monotonic clock; guarded like `told` */
  bool builds_failing;                   /* likewise */
};

static inline bool trilha_relay_stops(const trilha_relay *relay) {
  return atomic_load(&relay->stopping);
}

/* Whether it is not ending. */
static inline bool trilha_relay_takes_more(const trilha_relay *relay) {
  return !trilha_relay_stops(relay) && !atomic_load(&relay->draining);
}

static inline bool trilha_relay_is_stale(const trilha_relay *relay) {
  return atomic_load(&relay->stale_since_ns) != 0;
}

static inline bool trilha_relay_may_claim(const trilha_relay_worker *worker) {
  return trilha_relay_takes_more(worker->relay) && !trilha_relay_is_stale(worker->relay) && !worker->erasures.due;
}

/* The most open lanes of a round. A reserved lane that finds the window full is open until it is given back. */
static inline size_t trilha_relay_open_max(const trilha_relay *relay) {
  return (size_t)relay->options.lanes + TRILHA_RELAY_RESERVATIONS;
}

/* Whether a limit that counts all workers applies to its claims. */
static inline bool trilha_relay_is_limited(const trilha_relay_round *round) {
  return round->rules->max_in_flight != 0 || round->rules->claim.has_rate;
}

/* limits.c */
void trilha_relay_inherit_rules(trilha_relay *relay);
typedef struct trilha_relay_longest {
  int64_t timeout_ms, lease_ms, crashes_max;
} trilha_relay_longest;
trilha_relay_longest trilha_relay_longest_of(const trilha_relay *relay);
/* For operators. It writes nothing if no handler has settings. False: it failed. */
bool trilha_relay_store_limits(const trilha_relay *relay, trilha_outbox_store *store);
/* How many more lanes may wait for a free handler. They could start at once, so a shared rate allows one period's. */
size_t trilha_relay_queue_room(const trilha_relay_round *round);
/* Call it for a settled lane. If no handler got its message, the lease no longer counts towards the rate. */
void trilha_relay_refund_rate(const trilha_sending *lane);
/* Lowers the tenants' shares of a usual claim. */
void trilha_relay_divide_rate(const trilha_relay_round *round, trilha_claim *claim);
/* The tenant after which the next usual claim begins, given the store's. */
trilha_text trilha_relay_next_tenant_after(const trilha_relay_round *round, const trilha_relay_group *group,
                                           trilha_text after);
/* Whether `round` is about to claim, and `other` shares its limit and has waited longer for it. */
bool trilha_relay_goes_first(const trilha_relay_round *other, const trilha_relay_round *round);

/* live_builds.c */
/* Call it before each heartbeat. Whether this relay has reached the database for long enough to call others silent. */
bool trilha_relay_beats_steadily(trilha_relay *relay);
void trilha_relay_follow_builds(trilha_relay *relay, trilha_outbox_store *store, trilha_builds_work work, bool steady);
/* Call it with each reading of the database's history. */
void trilha_relay_note_epoch(trilha_relay *relay, const char epoch[TRILHA_EPOCH_SIZE]);
/* For a stale relay. Only one call reaches its host. */
void trilha_relay_ask_for_replacement(trilha_relay *relay);
bool trilha_relay_is_overdue_for_replacement(const trilha_relay *relay);

/* reservations.c */
void trilha_relay_update_offer(const trilha_relay_round *round); /* at the end of each turn */
void trilha_relay_withdraw_offers(const trilha_relay_worker *worker);
/* Takes the lanes of the reservations that have ended. */
trilha_status trilha_relay_adopt(trilha_relay_round *round, trilha_error *err) TRILHA_MUST_USE;
/* A worker that is ending waits until then for its producers, whose lanes would otherwise stay leased.
 * The first call begins that wait. */
trilha_deadline trilha_relay_reservations_end(const trilha_relay_worker *worker);

/* erasures.c */
/* Whether what the group has read may be sent. If not, the worker's `erasures` are due. Marks what a copy inherited. */
bool trilha_relay_trusts_group(trilha_relay_worker *worker, trilha_relay_group *group);
static inline bool trilha_relay_is_inherited(const trilha_sending *lane, size_t at) {
  return lane->group->inherited_until_us != 0 && lane->messages[at].created_at_us <= lane->group->inherited_until_us;
}
/* When they are due. A move is recorded at once; the ledger is compared only once the worker has no lanes. */
trilha_status trilha_relay_apply_erasures(trilha_relay_worker *worker, bool has_lanes,
                                          trilha_error *err) TRILHA_MUST_USE;

/* presence.c */
/* Says in the outbox that the relay is there, when it is time; by then the worker's store is open. */
void trilha_relay_beat(trilha_relay_worker *worker);
trilha_deadline trilha_relay_next_beat(const trilha_relay *relay);
/* Writes the heartbeat and the guarantees again soon, because the outbox or one of its destinations is new. */
void trilha_relay_register_again(trilha_relay *relay);
/* It has come to its end. After its threads. */
void trilha_relay_leave(trilha_relay *relay);

/* backfill.c */
void trilha_relay_backfill_is_due(trilha_relay *relay);
bool trilha_relay_is_backfilling(const trilha_relay_worker *worker);
/* Does a step if one is due. Only a relay that is to end gets an error. */
trilha_status trilha_relay_backfill(trilha_relay_worker *worker, trilha_error *err) TRILHA_MUST_USE;
trilha_deadline trilha_relay_next_backfill(const trilha_relay_worker *worker);

/* promote.c */
/* Promotes a batch of due messages, if it is time. Only an unreachable database fails it, unless the relay is `once`.
 */
trilha_status trilha_relay_promote(trilha_relay_worker *worker, trilha_error *err) TRILHA_MUST_USE;
trilha_deadline trilha_relay_next_promotion(const trilha_relay_worker *worker);
/* After a wake-up: a producer may have enqueued a message with a short delay. */
void trilha_relay_promote_soon(trilha_relay_worker *worker);

/* restart.c */
/* Keeps the error for trilha_relay_health_of(), until the worker completes a turn. */
void trilha_relay_worker_failed(trilha_relay_worker *worker, const trilha_error *why, bool transient);
void trilha_relay_worker_passed(trilha_relay_worker *worker);
/* Runs trilha_relay_worker_work(), again after each error if the relay restarts. */
trilha_status trilha_relay_supervise(trilha_relay_worker *worker, trilha_error *err) TRILHA_MUST_USE;
/* Whether this error is a missing route that the relay waits for. */
bool trilha_relay_awaits_route(const trilha_relay *relay, const trilha_error *why);
void trilha_relay_route_missing(trilha_relay_round *round);
void trilha_relay_route_found(trilha_relay_round *round);
/* After a wake-up. */
void trilha_relay_check_routes_soon(trilha_relay_worker *worker);
/* NOT_FOUND (DESTINATION_UNKNOWN) if a destination has no route. */
trilha_status trilha_relay_require_routes(const trilha_relay *relay, trilha_error *err) TRILHA_MUST_USE;

/* unhandled.c */
/* Sets the pause of a deferred lane whose message has no handler in this process. */
void trilha_relay_defer_unhandled(trilha_sending *lane);
/* The pause for a message that was claimed `held_ms` ago, at the age `age_ms` and `gap_ms` after its previous try.
 * The gap of the first try is 0. */
int64_t trilha_relay_unhandled_pause_ms(int64_t aggregate_id, int64_t age_ms, int64_t gap_ms, int64_t held_ms);
/* The round's trilha_claim.failed_before_us. */
int64_t trilha_relay_failed_before_us(const trilha_relay_round *round);

/* refused.c */
void trilha_relay_remember_refusal(const trilha_sending *lane);
/* The error text with which the lane's next message was refused, which lives as long as the relay; or NULL. */
const char *trilha_relay_refusal_of(const trilha_sending *lane);

/* transition.c */
/* Call it once the group's messages are read. */
trilha_status trilha_relay_place(trilha_relay_round *round, trilha_relay_group *group,
                                 trilha_error *err) TRILHA_MUST_USE;
static inline trilha_relay_action trilha_relay_action_of(const trilha_sending *lane, size_t at) {
  return lane->placements != NULL ? lane->placements[at].action : TRILHA_ACTION_SEND;
}
/* Of a lane whose next message waits. */
int64_t trilha_relay_moving_pause_ms(const trilha_sending *lane);
/* Call it when the finished lanes are settled, and not yet closed. */
void trilha_relay_wake_followers(trilha_relay_round *round);

/* window.c */
void trilha_relay_window_init(trilha_relay_round *round);
/* Before the relay runs: lets windows grow to that many lanes, unless a limit is configured. */
void trilha_relay_window_allow(trilha_relay *relay, unsigned lanes);
/* Call it once the group's messages are read. */
void trilha_relay_window_note_claim(trilha_relay_round *round, trilha_relay_group *group);
/* Call it for each of the group's lanes. */
void trilha_relay_window_note_close(trilha_relay_round *round, const trilha_relay_group *group);
/* The lanes that may be claimed now. */
size_t trilha_relay_window_room(const trilha_relay_round *round);
int trilha_relay_share_room(const trilha_relay_round *round); /* all lanes may be of one tenant; it can be negative */
/* Whether claims have caught up, and so many more lanes fit without a limit. No lane then waits for another's end. */
bool trilha_relay_is_idle(const trilha_relay_round *round, int lanes);
/* Most lanes of one tenant in flight at the round's destination, now. The default counts this worker's lanes, and a
 * configured quota those of all workers. */
unsigned trilha_relay_quota(const trilha_relay_round *round);
/* The quota that operators are told: the smallest since they were told the last time. */
unsigned trilha_relay_quota_to_tell(trilha_relay *relay);
/* The last lane of a claim was settled or let go. */
void trilha_relay_window_judge(trilha_relay_round *round, const trilha_relay_group *group);

/* memory.c */
/* The lanes whose messages would fit now, if they are as large as the last ones. */
size_t trilha_relay_memory_room(const trilha_relay_round *round);
/* Adds the limits that keep slow tenants from taking all of the round's bytes. */
void trilha_relay_memory_divide(const trilha_relay_round *round, trilha_lanes *lanes);
/* Returns the limit of a fetch, which other rounds cannot take until it is unreserved. */
int64_t trilha_relay_memory_reserve(const trilha_relay_round *round, trilha_relay_group *group);
void trilha_relay_memory_unreserve(int64_t bytes);
/* Call it once the group's lanes have their messages and tickets, and release each when it is closed. */
void trilha_relay_memory_hold(trilha_relay_round *round, trilha_relay_group *group);
void trilha_relay_memory_release(trilha_sending *lane);

/* claim.c. Makes the claims that the schedule asks for in one turn, and puts their lanes into `waiting`. */
trilha_status trilha_relay_claim(trilha_relay_round *round, trilha_error *err) TRILHA_MUST_USE;
void trilha_relay_claim_soon(trilha_relay_round *round);
/* Lanes that claims have passed by can be claimed now, and may lie before the low-water marks. */
void trilha_relay_rescan(trilha_relay_round *round);
/* The round's lanes, of which only those are free that the transport has room for. */
trilha_lanes trilha_relay_lanes(trilha_relay_round *round);
/* What every claim of the round asks for. */
trilha_claim trilha_relay_claim_of(trilha_relay_round *round, int64_t lanes);
/* Runs a claim, reads its messages and puts its lanes into `waiting`. */
trilha_status trilha_relay_lease(trilha_relay_round *round, const trilha_claim *claim, size_t *ret_count,
                                 trilha_error *err) TRILHA_MUST_USE;
/* The same for the lane that a reservation has leased, if any. Unless it `sends`, the lane is given back. */
trilha_status trilha_relay_take_saved_lane(trilha_relay_round *round, const trilha_relay_reservation *reservation,
                                           bool sends, trilha_error *err) TRILHA_MUST_USE;
void trilha_relay_close_lane(trilha_sending *lane);
void trilha_relay_free_cached_group(trilha_relay_round *round);

/* postpone.c */
bool trilha_relay_may_postpone(const trilha_relay_round *round);
trilha_postponed trilha_relay_postponed(const trilha_relay_round *round);

/* suspects.c. Each takes a lane that was just claimed. */
void trilha_relay_shorten_suspect_run(trilha_sending *lane);
/* True: its outcome is a dead letter. */
bool trilha_relay_fail_if_exhausted(trilha_sending *lane);
void trilha_relay_log_if_suspect(const trilha_sending *lane);

/* isolation.c */
/* Finds the round's next suspect, asks for its turn and claims it. Call it for all rounds before any of them claims. */
trilha_status trilha_relay_isolate(trilha_relay_round *round, trilha_error *err) TRILHA_MUST_USE;
trilha_deadline trilha_relay_next_isolation(const trilha_relay_round *round);
/* A lane with two or more crashes may be due. */
void trilha_relay_look_for_suspect(trilha_relay_round *round);
/* Call it when an isolated lane is closed. */
void trilha_relay_end_isolation(const trilha_sending *lane);
/* The round stops asking for a turn. One that it has already goes on. */
void trilha_relay_withdraw_suspect(trilha_relay_round *round);

/* takeover.c */
/* When it is time. The worker's store must be open. A failure is logged and stops nothing. */
void trilha_relay_take_over(trilha_relay_worker *worker);
trilha_deadline trilha_relay_next_takeover(const trilha_relay_worker *worker);
/* After the workers' threads, before their stores are closed. */
void trilha_relay_end_takeover(trilha_relay *relay);

/* crashes.c */
trilha_status trilha_relay_end_leases_of(const trilha_relay_worker *worker, const char *dead_owner, int64_t *ret_lanes,
                                         trilha_error *err) TRILHA_MUST_USE;
/* Call it after a claim that has met an expired lease. The next claim is then due at once. */
trilha_status trilha_relay_end_expired_leases(trilha_relay_round *round, trilha_error *err) TRILHA_MUST_USE;
/* Call it after crashes were counted at the round's destination. */
void trilha_relay_note_crashes(trilha_relay_round *round);
void trilha_relay_log_resting(const trilha_relay_worker *worker);
/* Call it when the gate has just shut. It logs only if crashes are the reason. */
void trilha_relay_log_crash_pause(trilha_relay_round *round);

/* watches.c */
/* Call it once the worker's store is open. */
void trilha_relay_watches_begin(trilha_relay_worker *worker);
void trilha_relay_watches_end(trilha_relay_worker *worker);
/* Schedules the work of the watches that have fired. */
void trilha_relay_watches_collect(trilha_relay_worker *worker);

/* throttled.c. The schedule's throttled claim, and its claim of idle lanes. */
trilha_status trilha_relay_claim_throttled(trilha_relay_round *round, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_relay_claim_idle(trilha_relay_round *round, trilha_error *err) TRILHA_MUST_USE;

/* failed_heads.c. Call it before each round of claims. */
void trilha_relay_wake_failed_heads(trilha_relay_worker *worker);

/* hung.c. Call it after a heartbeat. */
void trilha_relay_store_hung_calls(trilha_relay *relay, trilha_outbox_store *store);

/* failure.c */
bool trilha_relay_is_transient(trilha_status status);
/* Classifies the failed send whose result the lane holds. */
void trilha_relay_note_failure(trilha_sending *lane, trilha_status status);
trilha_lane_use trilha_relay_use_of(const trilha_sending *lane);

/* outage.c */
/* Settles round->outcomes, which are those of the finished lanes, after the policy has decided on their failures. */
trilha_status trilha_relay_store_outcomes(trilha_relay_round *round, trilha_error *err) TRILHA_MUST_USE;
/* Before a worker's first write. Checks the outbox's migrations, and reads its clock and open breakers. Returns
 * UNSUPPORTED (OUTBOX_OUTDATED) until the outbox is upgraded. */
trilha_status trilha_relay_start_worker(trilha_relay_worker *worker, trilha_error *err) TRILHA_MUST_USE;

/* grant.c. Whether the next messages of the first `lanes` that wait may be sent now, as far as the outbox asks for
 * grants: into lane->granted. Anything else than OK is that message's failure, and stands in the lane's result. */
void trilha_relay_ask_for_grants(trilha_relay_round *round, size_t lanes);

/* batch.c */
/* Whether the lane's message `at` may be sent together with its next one. */
bool trilha_relay_may_follow(const trilha_sending *lane, size_t at);
bool trilha_relay_batches(const trilha_relay_round *round);
/* Whether a breaker, a throttle, a suspect or a full transport keeps the lane from sending now. */
bool trilha_relay_is_held(const trilha_sending *lane);
/* Brings the lanes that may share a call with the first that waits right behind it. Returns how many lanes that makes.
 */
size_t trilha_relay_gather(trilha_relay_round *round);
/* Of `first`, which may be sent now, and those of the next `others` that wait which may too: first->batch. There is
 * none of one message, or without memory. */
void trilha_relay_make_batch(trilha_sending *first, size_t others);
void trilha_relay_batch_arrived(trilha_sending *first, trilha_status status);

/* in_flight.c */
void trilha_relay_add_in_flight(trilha_sending *lane);
void trilha_relay_remove_in_flight(trilha_sending *lane);
/* The payload bytes that the relays of this process hold or have reserved. */
int64_t trilha_relay_bytes_in_flight(void);
void trilha_relay_add_bytes_in_flight(int64_t bytes);
typedef struct trilha_relay_overdue {
  int64_t calls;
  int64_t since_ns;                                           /* the start of the oldest */
  char message_id[sizeof((trilha_outbox_row){0}).message_id]; /* of the oldest */
} trilha_relay_overdue;
/* The transport's calls that have passed their time limit, in all of the relay's workers. */
trilha_relay_overdue trilha_relay_overdue_of(const trilha_transport *transport);

/* prefetch.c */
/* Calls the transport's begin, or queues the lane until another call ends. */
void trilha_relay_prefetch_begin(trilha_sending *lane);
/* Under the worker's lock, on any thread. Returns the lane that the caller must begin after unlocking, or NULL. */
trilha_sending *trilha_relay_prefetch_next(trilha_sending *ended, const trilha_send_result *result);
/* Under the worker's lock. It has every result so far, and applies their pauses itself to the lanes that follow. */
void trilha_relay_prefetch_note_collected(trilha_relay_round *round);
/* When the worker must give the queued lanes back. */
trilha_deadline trilha_relay_prefetch_expiry(const trilha_relay_round *round);
trilha_relay_queue trilha_relay_prefetch_take_all(trilha_relay_round *round);

/* send.c */
/* Of the lane's message `at`; borrows the lane's texts and `occurred_at`, which it writes. */
trilha_envelope trilha_relay_envelope(const trilha_sending *lane, size_t at, char occurred_at[TRILHA_TIMESTAMP_SIZE]);
bool trilha_relay_is_malformed(const trilha_sending *lane, size_t at);
/* The destination has the lane's next `count` messages. */
void trilha_relay_accepted(trilha_sending *lane, size_t count);
/* Begins as many sends as may be begun. */
void trilha_relay_dispatch(trilha_relay_round *round);
/* What came of one send: on to the lane's next message, or to be settled. */
void trilha_relay_arrived(trilha_sending *lane);
/* Leases of lanes that wait for their turn. */
void trilha_relay_renew_waiting(trilha_relay_round *round);
/* In a hosted relay, the leases of lanes that the transport has. */
void trilha_relay_renew_calls(trilha_relay_round *round);
trilha_deadline trilha_relay_next_renewal(const trilha_relay_round *round);
/* Every waiting or prefetched lane back, untouched. */
void trilha_relay_give_back(trilha_relay_round *round);
/* The transport's send, on this thread, and what it gave into the lane's result. */
void trilha_relay_send_now(trilha_sending *lane);

/* settle.c */
/* A lane whose outcome is known waits to be settled with others that end soon. */
void trilha_relay_finish(trilha_sending *lane);
/* A finished lane is given back as it was claimed. */
void trilha_relay_drop_results(trilha_sending *lane);
void trilha_relay_fail(trilha_sending *lane, trilha_status status, int64_t failures);
/* Turns the lane's failure into one that uses no attempt. */
void trilha_relay_defer(trilha_sending *lane);
/* The pause that the destination asked for with the lane's result, within its limit. */
int64_t trilha_relay_asked_pause_ms(const trilha_sending *lane);
void trilha_relay_count_lost(trilha_relay_round *round, const trilha_sending *lane);
trilha_status trilha_relay_settle(trilha_relay_round *round, trilha_error *err) TRILHA_MUST_USE;

/* work.c. A worker's loop, until it is stopped, `once`, or an error that does not pass by itself. */
trilha_status trilha_relay_worker_work(trilha_relay_worker *worker, trilha_error *err) TRILHA_MUST_USE;
void trilha_relay_wake_worker(trilha_relay_worker *worker);
/* Counts a try that failed. The first, second, fourth … with one code are told. */
bool trilha_relay_outage_is_told(trilha_relay_outage *outage, const char *code);
/* Ends an outage, if there was one and it is not `with_lanes`. */
void trilha_relay_store_answered(trilha_relay_worker *worker);

#endif
