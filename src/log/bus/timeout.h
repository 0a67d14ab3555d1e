/* bus/timeout: calls of handlers under a time limit. Private header. */
#ifndef TRILHA_BUS_TIMEOUT_H
#define TRILHA_BUS_TIMEOUT_H

#include "bus/live.h"

/* Calls the handler of delivery->attempt on this thread. */
static inline trilha_status trilha_call_handler(struct trilha_delivery *delivery) {
  const trilha_attempt *attempt = delivery->attempt;
  if (attempt->handler != NULL) return attempt->handler(attempt->user, attempt->event, delivery);
  return attempt->batch_handler(attempt->user, attempt->event, attempt->count == 0 ? 1 : attempt->count, delivery);
}

/* The same under the colony's time limit, if it has one. */
trilha_status trilha_call_within_limit(struct trilha_delivery *delivery);

/* A timed handler may use the bus, its turn's ticket and its consumer only between these two, because the delivering
 * thread moves on at the limit. It waits for `leave` first. `enter` fails with HANDLER_TIMED_OUT once the limit has
 * passed. The pair may nest. */
trilha_status trilha_timed_call_enter(trilha_timed_call *call, trilha_error *err) TRILHA_MUST_USE;
void trilha_timed_call_leave(trilha_timed_call *call);

/* trilha_delivery_advance_in() of a timed handler. */
trilha_status trilha_timed_call_advance(trilha_timed_call *call, void *connection, trilha_error *err);

void trilha_limits_free(trilha_bus *bus);

#endif
