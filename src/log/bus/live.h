/* bus/live: mailboxes, tickets and running deliveries. Room: bus, inside. */
#ifndef TRILHA_BUS_LIVE_H
#define TRILHA_BUS_LIVE_H

#include <stdatomic.h>

#include "bus/bus_internal.h"
#include "bus/deliver.h"

struct trilha_live_entry;                           /* an event in a mailbox */
typedef struct trilha_timed_call trilha_timed_call; /* timeout.h */

/* One publish under way on one thread: how many of its deliveries are still open. On that thread's stack. */
typedef struct trilha_ticket {
  size_t open; /* guarded by the live mutex */
  bool used;   /* something was put for it; set before its append returns, and never taken back */
  /* What a turn was taken for as it was committed, and that turn; NULL: none was. */
  struct trilha_live_entry *taken;
  struct trilha_delivery *turn;
} trilha_ticket;

/* A colony's turn, or a delivery outside one, known by its thread, so that a publish made inside a handler is seen to
 * be nested. The context of every handler that is called in it, one after the other. */
struct trilha_delivery {
  struct trilha_delivery *next, *previous; /* in live->running */
  trilha_bus *bus;
  pthread_t thread;
  const trilha_attempt *attempt;
  trilha_outcome *outcome;
  trilha_text colonia;         /* terminated */
  trilha_ticket *ticket;       /* of the publish whose thread this is; NULL outside live delivery */
  unsigned depth;              /* 0 for an event that no handler caused */
  int64_t last_id;             /* of a turn: later subscriptions did not exist when the event was published */
  _Atomic int64_t calling;     /* the subscription whose handler runs or is about to; 0: none */
  trilha_meter *meter;         /* the colony's; NULL: the telemetry's own */
  int64_t now_ns;              /* when the last call ended, if nothing came after it; 0: look at the clock */
  trilha_timed_call *timed;    /* what owns this context of a handler with a time limit; NULL: it has none */
  int64_t sequence_number;     /* of a turn's event; 0 outside a turn */
  int64_t sampled_ns;          /* when trilha_bus_sample_running() first saw it; 0: not yet */
  const trilha_origin *origin; /* of a single event; NULL: not read yet */
  trilha_span span;            /* event.process */
  const trilha_trace *trace;   /* of the span, or of an event that is not sampled: publishes inside belong to it */
  trilha_trace first;          /* room for that of a batch */
  char traceparent[TRILHA_TRACEPARENT_SIZE]; /* of the span; "" when it is not recorded */
};

/* What a publish on this thread belongs to. */
typedef struct trilha_nesting {
  bool nested;
  trilha_ticket *ticket; /* NULL: nested outside live delivery (a durable consumer's handler): it drains for itself */
  unsigned depth;
  bool traced; /* what is published here belongs to `trace` */
  trilha_trace trace;
  trilha_timed_call *timed; /* entered, so that `ticket` stays valid: leave it afterwards. NULL: none */
} trilha_nesting;

trilha_status trilha_live_new(trilha_bus *bus, trilha_live **ret_live, trilha_error *err);
void trilha_live_free(trilha_live *live);

/* Whether the calling thread runs a handler of this bus. */
trilha_nesting trilha_live_nesting(trilha_live *live);

/* An event for handlers, as its publish has it already. */
typedef struct trilha_live_event {
  const trilha_event *event; /* full payload; NULL: there was no memory for it */
  int64_t sequence_number;
  trilha_text stored_payload;
  size_t references; /* of a copy, which goes with the last one; a publish's own has none */
  bool ready;        /* `event` is final: until then only its publish's own thread may take it */
  const trilha_origin *origin;
} trilha_live_event;

/* The commit hook: puts an entry for each stored item and each colony that listens. item->owner is the
 * trilha_live_owner. */
typedef struct trilha_live_owner {
  trilha_ticket *ticket;
  const trilha_publication *publication; /* the full payload */
  /* Not NULL: the publish outlives the deliveries of this event. When its own thread commits, it lends them the event
   * and this room for a turn; otherwise they get a copy. */
  struct trilha_delivery *room;
  pthread_t thread; /* of the publish, where there is room */
  unsigned depth;
  bool erased;            /* the message is older than the erasure of its subject: deliver the stored payload */
  bool exposed;           /* `lent` waits in a mailbox that other threads may empty */
  trilha_live_event lent; /* until it is committed only its `origin` */
} trilha_live_owner;
static inline void trilha_live_owner_init(trilha_live_owner *owner, trilha_ticket *ticket, unsigned depth,
                                          const trilha_publication *publication, const trilha_origin *origin,
                                          struct trilha_delivery *room) {
  owner->ticket = ticket;
  owner->publication = publication;
  owner->room = room;
  owner->thread = pthread_self();
  owner->depth = depth;
  owner->erased = owner->exposed = false;
  owner->lent.event = NULL;
  owner->lent.stored_payload = (trilha_text){0};
  owner->lent.references = 0;
  owner->lent.ready = false;
  owner->lent.origin = origin;
}
void trilha_live_committed(void *user, trilha_append_item *const *items, size_t count);
/* After the append of a stored item: its event, NULL when there was no memory for it. Borrowed until the ticket is
 * drained. */
void trilha_live_ready(trilha_live *live, trilha_live_owner *owner, const trilha_event *event);
/* Delivers until everything of this ticket is delivered. */
void trilha_live_drain(trilha_live *live, trilha_ticket *ticket);

/* Field by field: the compiler clears a structure of this size with an instruction that takes as long as a handler. */
static inline void trilha_outcome_init(trilha_outcome *outcome) {
  trilha_buffer *const buffers[] = {&outcome->message, &outcome->stack};
  outcome->own_text = outcome->success = outcome->timed_out = outcome->cancelled = outcome->permanent = false;
  outcome->cause = NULL;
  for (size_t i = 0; i < 2; i++) {
    buffers[i]->data = NULL;
    buffers[i]->size = buffers[i]->capacity = buffers[i]->max = 0;
    buffers[i]->failed = TRILHA_OK;
  }
}

/* Makes `delivery` ready for calls; what else it needs is its maker's to set. */
static inline void trilha_delivery_begin(struct trilha_delivery *delivery, trilha_bus *bus, trilha_text colonia) {
  delivery->bus = bus;
  delivery->colonia = colonia;
  delivery->ticket = NULL;
  delivery->depth = 0;
  atomic_store_explicit(&delivery->calling, 0, memory_order_relaxed);
  delivery->meter = NULL;
  delivery->now_ns = 0;
  delivery->timed = NULL;
  delivery->sequence_number = delivery->sampled_ns = 0;
  delivery->origin = NULL;
  delivery->span.recorded = false;
  delivery->trace = NULL;
  delivery->traceparent[0] = '\0';
}
/* The context of its event: one that is not sampled is handed on as it is. */
static inline void trilha_delivery_from(struct trilha_delivery *delivery, const trilha_origin *origin) {
  delivery->origin = origin;
  delivery->trace = origin->known && !origin->trace.sampled ? &origin->trace : NULL;
}
/* trilha_protected_call() of delivery->attempt, in a context that publishes can find: of a turn or after
 * trilha_delivery_enter(). delivery->outcome is empty before. */
void trilha_call_in_context(struct trilha_delivery *delivery);
void trilha_delivery_enter(trilha_live *live, struct trilha_delivery *delivery);
void trilha_delivery_leave(trilha_live *live, struct trilha_delivery *delivery);

#endif
