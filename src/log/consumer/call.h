/* consumer/call: calls a handler and settles its result, for every feed. Private header. */
#ifndef TRILHA_CONSUMER_CALL_H
#define TRILHA_CONSUMER_CALL_H

#include "consumer/consumer.h"

struct trilha_call_state;

/* The handler, and memory for the opened events of one call. One owner. */
typedef struct trilha_caller {
  trilha_bus *bus;
  trilha_store *store;
  const trilha_consumer_options *options; /* without a handler: the colony's subscriptions in this process */
  trilha_current_call *current;           /* shows the running call; may be NULL */
  trilha_consumer *consumer;              /* NULL: there are no batches and no retries */
  struct trilha_retry *retry;             /* beside `consumer`: the retries of this caller's event */
  /* Calls the handler elsewhere and waits for it; NULL: it is called on this thread. */
  trilha_status (*run)(void *user, struct trilha_call_state *state, trilha_error *err);
  void *run_user;
  trilha_seal_scratch scratch;
  trilha_arena arena;
} trilha_caller;
void trilha_caller_done(trilha_caller *caller);

typedef struct trilha_due_event {
  bool closed;        /* its dead letter: resolved or given up */
  int64_t attempts;   /* failures recorded before */
  trilha_text sealed; /* its sealed values; may be absent */
} trilha_due_event;

typedef struct trilha_call {
  const struct trilha_feed_operations *op;
  void *feed;
  struct trilha_job *job;     /* of a concurrent call (pool.h); else NULL */
  const trilha_event *events; /* as stored */
  const trilha_due_event *due;
  size_t count;
  int64_t attempt; /* 0: one more than the most failures of any event */
  bool confirmed;  /* the handler settled the delivery in its own transaction, or took a receipt to do so */
} trilha_call;

/* What the log, the dead-letter queue and Kafka each supply. */
typedef struct trilha_feed_operations {
  /* Settles the call in the handler's open transaction; with a `receipt`, writes there how to do that. */
  trilha_status (*confirm)(const trilha_call *call, void *connection, trilha_buffer *receipt, trilha_error *err);
  /* Whether that transaction has committed. Does not wait for it. */
  trilha_status (*is_committed)(const trilha_call *call, bool *ret_committed, trilha_error *err);
  /* After a failure: waits for the handler's transaction to end. NULL if `fail` refuses a committed delivery. */
  trilha_status (*fence)(const trilha_call *call, bool *ret_committed, trilha_error *err);
  /* If call->confirmed, the success is stored already. */
  trilha_status (*succeed)(const trilha_call *call, trilha_error *err);
  /* Stores the dead letter of a call's only event. */
  trilha_status (*fail)(const trilha_call *call, trilha_failed_delivery failed, trilha_error *err);
  bool counts_attempt_first; /* so a handler that could not be called is a failure to settle, not an error */
  /* The call was cancelled, or its only event failed and stays due, to be retried. An attempt that was recorded
   * before the call must not count as a crash. NULL where the caller has no consumer. */
  trilha_status (*postpone)(const trilha_call *call, trilha_error *err);
} trilha_feed_operations;

/* Settles each event in order, by `succeed` or `fail`. An error or the consumer's end leaves the rest unsettled.
 * So does a retry: while trilha_consumer_is_retrying(), deliver nothing until trilha_consumer_retry_wait_ms() is 0, and
 * then begin again at the first unsettled event. That event is delivered alone, which lowers call->count. */
trilha_status trilha_call_deliver(trilha_caller *caller, trilha_call *call, trilha_error *err) TRILHA_MUST_USE;

/* The same in steps, for one event whose handler runs elsewhere. */
typedef struct trilha_call_state {
  const trilha_event *opened;
  trilha_attempt attempt;
  trilha_outcome outcome;
  trilha_buffer name; /* of a subscription that failed */
} trilha_call_state;
/* Then call the handler with state->attempt, unless state->outcome has a message already. */
trilha_status trilha_call_prepare(trilha_caller *caller, trilha_call *call, trilha_call_state *ret_state,
                                  trilha_error *err) TRILHA_MUST_USE;
/* It may be repeated after an error of `fence`. */
trilha_status trilha_call_settle(trilha_caller *caller, trilha_call *call, trilha_call_state *state,
                                 trilha_error *err) TRILHA_MUST_USE;
void trilha_call_state_done(trilha_call_state *state);

/* The failure of an event whose handler ended the process. */
trilha_failed_delivery trilha_call_crashed(const trilha_caller *caller, const trilha_event *event);

#endif
