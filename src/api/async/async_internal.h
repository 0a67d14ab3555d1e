/* async: the state that this module's files share. Private header.
 *
 * One mutex guards all of it. The diagnostics sink takes that mutex, so never emit a diagnostic while holding it.
 * Functions marked "Locked" are called with the mutex held. */
#ifndef TRILHA_ASYNC_ASYNC_INTERNAL_H
#define TRILHA_ASYNC_ASYNC_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "async/async.h"
#include "base/assert.h"
#include "base/error.h"
#include "bus/deferred.h"
#include "bus/retry.h"
#include "os/os.h"

enum {
  TRILHA_ASYNC_WRITERS = 2, /* one prepares a batch while the other commits */
  TRILHA_ASYNC_BUCKETS = 4096,
  TRILHA_ASYNC_LATE_IDS = 1024 /* timed-out deliveries that are remembered, to refuse their publishes */
};

/* An item and how to free it. `release` never touches the trilha_async, which may be gone. */
typedef struct trilha_async_node {
  trilha_async_item item; /* first */
  struct trilha_async_node *next;
  void (*release)(struct trilha_async_node *take_node);
  void *owner;             /* the publish or delivery that contains this node */
  uint64_t publish_number; /* from 1, in call order: of a completion, and of the deliveries of its event; else 0 */
} trilha_async_node;

/* What is delivered, shared by the deliveries of one event. Immutable once it is shared. */
typedef struct trilha_async_content {
  atomic_size_t references;
  trilha_arena arena;
  trilha_event *events;
  size_t count, bytes;
  trilha_text stored_payload; /* absent: the event's own payload is the stored one */
  trilha_envelope *envelope;
  const char *source; /* of the envelope; may be NULL */
  unsigned depth;
} trilha_async_content;

typedef enum trilha_async_ending {
  TRILHA_ASYNC_OPEN,
  TRILHA_ASYNC_SUCCEEDED,
  TRILHA_ASYNC_FAILED,
  TRILHA_ASYNC_TIMED_OUT,
  TRILHA_ASYNC_CANCELLED
} trilha_async_ending;

typedef struct trilha_async_delivery trilha_async_delivery;

/* On the stack of a thread that waits for a delivery to end. */
typedef struct trilha_async_waiter {
  trilha_os_semaphore ended;
  trilha_delivery *context; /* of a consumer's call; NULL for a redelivery */
  unsigned users;           /* threads that are using `context` */
  int socket;               /* a duplicate of that of the handler's transaction; -1: none */
} trilha_async_waiter;

typedef struct trilha_async_subscription {
  struct trilha_async_subscription *next;
  int64_t id;
  uint64_t token;
  trilha_retry_policy policy;
  trilha_text tipo, handler_nome;
  char texts[];
} trilha_async_subscription;

/* One for each colony that ever subscribed. Its deliveries end strictly in order. */
typedef struct trilha_async_queue {
  struct trilha_async_queue *next;
  uint64_t number;
  trilha_async_subscription *subscriptions;
  trilha_async_delivery *first, *last;
  trilha_async_delivery *failed;   /* the last failure so far among the handlers of the first event; a reference */
  trilha_async_delivery *barrier;  /* is posted and may be retried, so nothing behind it is posted */
  trilha_async_delivery *withheld; /* the first delivery that is not posted yet */
  bool paused;                     /* the caller has not yet learned that the previous delivery was abandoned */
  trilha_text colonia;
  char name[];
} trilha_async_queue;

struct trilha_async_delivery {
  trilha_async_node node, notice, warning; /* DELIVERY, ABANDONED and OVERDUE */
  atomic_size_t references;                /* one until it is finished, one for each posted node */
  /* Ends what the delivery is for. Called once, without the mutex. */
  void (*finish)(trilha_async *async, trilha_async_delivery *delivery);
  trilha_async_content *content;
  trilha_async_delivery *next;                              /* in its queue, then in a list of ended ones */
  trilha_async_delivery *next_in_bucket, *next_dead_letter; /* by id; in the recorder's list */
  trilha_async_delivery *next_head, *previous_head;
  trilha_async_queue *queue; /* NULL: it runs on its own */
  trilha_async_waiter *waiter;
  trilha_sending *sending;
  bool taken, last_of_event;
  unsigned timeout_ms, default_timeout_ms; /* of this call; of its colony or relay */
  int64_t started_ns, took_ns;             /* started_ns 0: not running yet */
  int64_t take_by_ns;                      /* of a consumer's: it is withdrawn unless taken by then; 0: no limit */
  unsigned lease_ms;                       /* of a consumer's */
  int64_t begin_by_ns; /* of a hosted relay's: it is withdrawn unless it has begun by then; 0: no limit */
  int64_t offered_ns;  /* of a delivery that is withdrawn from a blocked caller; 0: any other */
  bool may_run_late, overdue;

  /* Retries of a subscription. */
  trilha_retry_policy policy;
  int64_t subscription;
  int64_t failures, first_failed_ns; /* of the earlier attempts */
  int64_t retry_at_ns;               /* it is not posted before; 0: it does not wait */
  int64_t retry_delay_ms;            /* it failed, and another attempt follows after this wait; 0: none does */

  trilha_async_ending ending;
  trilha_buffer message, stack;
  trilha_cause *cause; /* owned; NULL: unknown */
  bool permanent;
  trilha_async_outcome outcome;
  int64_t retry_after_ms;
  char code[TRILHA_ERROR_CODE_MAX];
  trilha_async_delivery *failed; /* of the last delivery of an event: the queue's `failed` */

  trilha_span span;
  char traceparent[TRILHA_TRACEPARENT_SIZE];
  trilha_text colonia, handler_nome;
  char texts[];
};

/* A consumer or a relay on its own thread. */
typedef struct trilha_async_task {
  trilha_async_node node; /* ENDED; first */
  struct trilha_async_task *next;
  trilha_async *async;
  int64_t id;
  void *subject;
  trilha_consumer *consumer; /* the subject, if it is a consumer with handlers */
  unsigned lease_ms;         /* of that consumer */
  uint64_t stalled_at_take;  /* `takes` when its handler last could not start */
  trilha_status (*run)(void *subject, trilha_error *err);
  void (*stop)(void *subject);    /* must not block */
  void (*destroy)(void *subject); /* may be NULL */
  pthread_t thread;
  bool stopping, ended;
  trilha_error error;
} trilha_async_task;

typedef struct trilha_async_publish_queue {
  struct trilha_async_request *first, *last;
  uint64_t accepted;   /* so far */
  size_t queued;       /* in that list */
  size_t uncompleted;  /* queued or in a writer's batch */
  size_t count, bytes; /* until their completion is taken */
  bool preparing, committing;
  pthread_t committer;
  const struct trilha_async_request *unannounced; /* the rest of the batch that is being committed */
  size_t expected;                                /* how many the next commit waits for */
  int64_t gather_until_ns;                        /* and until when */
  size_t wake_at;                                 /* the preparer sleeps until so many are queued; 0: it is awake */
  pthread_cond_t arrived, vacant;                 /* for the preparer; for the other writer */
  struct trilha_async_writer {
    trilha_async *async;
    trilha_publish_batch *batch;
    const struct trilha_async_request *staged; /* the first request of its batch, until that completes */
    pthread_t thread;
    bool running;
  } writers[TRILHA_ASYNC_WRITERS];
} trilha_async_publish_queue;

/* See blocked.c. */
typedef struct trilha_async_ping {
  trilha_async_node node; /* the caller never sees it */
  int64_t posted_ns;      /* 0: it is not among the items */
  unsigned withdrawals;   /* since a delivery last began promptly */
  bool logged;
} trilha_async_ping;

struct trilha_async {
  trilha_async_options options;
  trilha_diagnostics sink;
  trilha *handle; /* NULL: there is no event log, and so no parts, service, recorder or writers */
  trilha_reprocessor parts;
  trilha_service *service;
  trilha_exit_hook exit_hook;
  pid_t opened_by;
  const bool *unforked; /* a page that fork() clears in the child, which saves a system call; NULL: there is none */
  pthread_mutex_t mutex;

  /* Items. */
  trilha_os_waker waker;
  bool signalled;
  trilha_async_node *first, *last;
  size_t items, diagnostics;
  uint64_t takes;         /* calls of trilha_async_take() so far */
  int64_t caller_seen_ns; /* when it last took items or began a delivery */
  trilha_async_ping ping;
  int64_t diagnostics_dropped, refused;

  trilha_async_publish_queue publishes;

  /* Deliveries. */
  uint64_t last_delivery;
  trilha_async_delivery *buckets[TRILHA_ASYNC_BUCKETS]; /* the open ones */
  trilha_async_delivery *heads;                         /* the open ones that wait for no other */
  size_t deliveries, delivery_bytes;                    /* until they are finished */
  size_t backlog, backlog_bytes;                        /* of those, the subscriptions' */
  pthread_cond_t room; /* the backlog is below its bounds, or a context is free again */
  uint64_t late_ids[TRILHA_ASYNC_LATE_IDS];
  bool late_acked[TRILHA_ASYNC_LATE_IDS];
  int64_t timed_out, late_results;

  int64_t last_id; /* of subscriptions and tasks */
  trilha_async_queue *queues;
  trilha_async_task *tasks;
  struct trilha_async_destination *destinations;

  /* The supervisor enforces deadlines; the recorder writes the subscriptions' dead letters. */
  pthread_t supervisor, recorder;
  bool has_supervisor, has_recorder;
  pthread_cond_t supervise, record;
  int64_t supervisor_wakes_ns;
  trilha_async_delivery *first_dead_letter, *last_dead_letter;

  bool retries_ended;
  atomic_bool crashing;            /* trilha_async_note_crash(); read without the mutex */
  bool closing, cancelled, closed; /* shutdown has begun; its deadline has passed; all work is over */
  int64_t deadline_ns;
  trilha_async_node *closed_node; /* NULL once it is posted */
};

/* --- async.c --- */

/* USAGE unless `async` belongs to this process and the arguments are there. */
static inline trilha_status trilha_async_check(const trilha_async *async, bool arguments, const char *what,
                                               trilha_error *err) {
  if (async == NULL || !arguments) {
    trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_MISSING", "%s must not be NULL", async == NULL ? "async" : what);
    return TRILHA_USAGE;
  }
  if (async->unforked != NULL ? *async->unforked : async->opened_by == getpid()) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_USAGE, "HANDLE_FORKED",
                          "this handle was opened before fork(); open a new one in the child process");
}

/* The same for a call that needs the event log. */
static inline trilha_status trilha_async_check_log(const trilha_async *async, bool arguments, const char *what,
                                                   trilha_error *err) {
  const trilha_status status = trilha_async_check(async, arguments, what, err);
  return status == TRILHA_OK && async->handle == NULL ? trilha_async_refuse_without_log(err) : status;
}

/* Whether a delivery that has ended was running when its process crashed. */
bool trilha_async_crashed_in(const trilha_async *async, const trilha_async_delivery *delivery);
trilha_status trilha_async_refuse_closed(trilha_error *err);
/* Starts a thread with all signals blocked, so that the application's threads receive them. */
trilha_status trilha_async_spawn(pthread_t *ret_thread, void *(*run)(void *), void *user, trilha_error *err);
/* Locked. INT64_MAX: no deadline. */
void trilha_async_wait_until(trilha_async *async, pthread_cond_t *condition, int64_t monotonic_ns);
/* Copies a text to *at with a terminator, and moves *at past it. An absent text stays absent. */
trilha_text trilha_async_pack(char **at, trilha_text text);

/* --- items.c: locked, except the sink --- */

void trilha_async_post(trilha_async *async, trilha_async_node *take_node);
/* `at` is the link to a waiting item. */
void trilha_async_post_before(trilha_async *async, trilha_async_node **at, trilha_async_node *take_node);
/* Makes the descriptor readable if items wait. Call it after posting. */
void trilha_async_wake(trilha_async *async);
/* The same, and releases the mutex first, so that the woken thread does not block on it. For the hot paths. */
void trilha_async_unlock_and_wake(trilha_async *async);
void trilha_async_emit(void *async, const trilha_diagnostic *diagnostic);

/* --- publish.c --- */

void *trilha_async_write(void *writer);
/* Locked. */
void trilha_async_publish_taken(trilha_async *async, const trilha_async_node *node);
void trilha_async_cancel_publishes(trilha_async *async);
/* The future completion of the publish that stored this row, or NULL. Ask for rows in sequence order. */
const trilha_async_node *trilha_async_publish_of(trilha_async *async, const trilha_event_row *row);

/* --- deliveries.c --- */

/* Each returns NULL when out of memory. The content has one reference. */
trilha_async_content *trilha_async_content_new(void);
trilha_async_content *trilha_async_content_copy(const trilha_event *events, size_t count);
void trilha_async_content_release(trilha_async_content *take_content);
trilha_async_delivery *trilha_async_delivery_new(trilha_async_content *content, trilha_text colonia,
                                                 trilha_text handler_nome, uint64_t token, int64_t attempt);
void trilha_async_delivery_release(trilha_async_delivery *take_delivery);

/* Deliveries that have ended, in order, for trilha_async_finish(). */
typedef struct trilha_async_ended {
  trilha_async_delivery *first, *last;
} trilha_async_ended;

/* Locked. */
void trilha_async_offer(trilha_async *async, trilha_async_delivery *take_delivery);
/* Opens a delivery right behind `head` in its queue, without posting it. */
void trilha_async_open_after(trilha_async *async, trilha_async_delivery *head, trilha_async_delivery *take_delivery);
/* Makes the supervisor wake by this time. */
void trilha_async_supervise_at(trilha_async *async, int64_t monotonic_ns);
/* False: the delivery ended before it was taken, and the caller must not see it. */
bool trilha_async_delivery_taken(trilha_async *async, const trilha_async_node *node);
/* Does nothing if the caller starts the clocks, with trilha_async_begin(). */
void trilha_async_start_clock(trilha_async *async, trilha_async_delivery *delivery);
/* An open delivery that was taken, or NULL. */
trilha_async_delivery *trilha_async_find(trilha_async *async, uint64_t id);
void trilha_async_abandon(trilha_async *async, trilha_async_delivery *head, trilha_async_ending why,
                          trilha_async_ended *ended);
void trilha_async_set_overdue(trilha_async *async, trilha_async_delivery *delivery);
bool trilha_async_is_late(const trilha_async *async, uint64_t id);
/* Whether the subscriptions' backlog has reached `times` its bounds. */
bool trilha_async_backlog_full(const trilha_async *async, size_t times);
/* Takes a finished delivery out of the counts and drops its reference. */
void trilha_async_retire(trilha_async *async, trilha_async_delivery *take_delivery);
/* Waits until the delivery has ended. The caller then retires it. */
void trilha_async_await(trilha_async *async, trilha_async_delivery *delivery, trilha_delivery *context,
                        int *ret_socket);

/* Not locked. */
void trilha_async_finish(trilha_async *async, trilha_async_ended *ended);
void trilha_async_wake_waiter(trilha_async *async, trilha_async_delivery *delivery);
trilha_status trilha_async_no_delivery(trilha_error *err);

/* --- blocked.c: locked --- */

/* For a relay's delivery that was just offered, and for one that has ended. */
void trilha_async_watch_start(trilha_async *async, trilha_async_delivery *delivery);
void trilha_async_note_start(trilha_async *async, const trilha_async_delivery *delivery);
/* For how long the caller has been blocked; 0: it is not. */
int64_t trilha_async_blocked_ms(const trilha_async *async);
/* Withdraws what a blocked caller has not begun. Returns when to call it again; INT64_MAX: nothing waits. */
int64_t trilha_async_check_caller(trilha_async *async, int64_t now_ns, trilha_async_ended *ended);

/* --- subscribe.c --- */

extern const trilha_deferred_subscribers trilha_async_subscribers;
/* Locked. */
trilha_status trilha_async_admit(trilha_async *async, trilha_text tipo, bool nested, trilha_error *err) TRILHA_MUST_USE;
bool trilha_async_unsubscribe(trilha_async *async, int64_t id);
void trilha_async_queues_free(trilha_async *async);
/* Makes a new delivery one of this queue's, and begins its span. */
void trilha_async_subscribed(trilha_async *async, trilha_async_queue *queue, trilha_async_delivery *delivery);

/* --- record.c --- */

void *trilha_async_record(void *async);
/* Not locked. */
trilha_failed_delivery trilha_async_failure_of(const trilha_async_delivery *failed);
void trilha_async_report_dropped(const trilha_async *async, size_t count, int64_t first_sequence);

/* --- retry.c: locked --- */

/* Posts the queue's deliveries up to the first that may be retried or must wait. */
void trilha_async_post_withheld(trilha_async *async, trilha_async_queue *queue);
/* For the head of a queue that has just failed. True: another attempt is queued behind it. */
bool trilha_async_schedule_retry(trilha_async *async, trilha_async_delivery *failed);
/* Returns when the next one is due; INT64_MAX: none waits. */
int64_t trilha_async_post_due_retries(trilha_async *async, int64_t now_ns);
void trilha_async_end_retries_of(trilha_async *async, const trilha_async_queue *queue, int64_t subscription);
size_t trilha_async_count_retrying(const trilha_async *async);

/* --- consume.c: the handlers of an asynchronous consumer; `task` is its trilha_async_task --- */

trilha_status trilha_async_handle_one(void *task, const trilha_event *event, trilha_delivery *context);
trilha_status trilha_async_handle_batch(void *task, const trilha_event *events, size_t count, trilha_delivery *context);

/* --- tasks.c --- */

/* NULL when out of memory. */
trilha_async_task *trilha_async_task_new(trilha_async *async, uint64_t token);
/* Consumes the task and, by `destroy`, its subject, also on failure. */
trilha_status trilha_async_task_start(trilha_async_task *take_task, int64_t *ret_id, trilha_error *err) TRILHA_MUST_USE;
/* Locked. */
void trilha_async_task_stop(trilha_async_task *task);
/* Locked; releases the mutex meanwhile. Joins one task that has ended and posts its item. False: there is none. */
bool trilha_async_reap(trilha_async *async);

/* --- transport.c, supervise.c --- */

void trilha_async_destinations_free(trilha_async *async);
void *trilha_async_supervise(void *async);
/* Locked. Call it when work has ended, which may complete a shutdown. */
static inline void trilha_async_progress(trilha_async *async) {
  if (async->closing) pthread_cond_signal(&async->supervise);
}

#endif
