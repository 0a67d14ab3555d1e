/* trilha/wait.h: why a lane of an outbox waits. */
#ifndef TRILHA_WAIT_H
#define TRILHA_WAIT_H

#include "trilha/error.h"

#ifdef __cplusplus
extern "C" {
#endif

/** A lane's reason is the first of these that applies. Ending it lets the lane go on, or reveals the next one.
 *
 * A dead letter has only COPY, NO_HANDLER or DEAD, because neither a resumption nor a new worker would move it. */
typedef enum trilha_wait_reason {
  TRILHA_WAIT_NONE, /**< it is being sent, or takes its turn */
  TRILHA_WAIT_COPY,
  TRILHA_WAIT_DESTINATION_PAUSED,
  TRILHA_WAIT_TENANT_PAUSED,
  TRILHA_WAIT_NO_WORKER,
  TRILHA_WAIT_HELD,       /**< by a restore, a backfill or another condition that its code names */
  TRILHA_WAIT_NO_HANDLER, /**< for its type, or the destination has neither a route nor a worker */
  TRILHA_WAIT_DEAD,
  TRILHA_WAIT_HANDLER_REFUSED, /**< its handler must name an isolation level */
  TRILHA_WAIT_HANDLER_MOVING,
  TRILHA_WAIT_OUTAGE,
  TRILHA_WAIT_TENANT_OUTAGE,
  TRILHA_WAIT_TOPIC_FAILING,
  TRILHA_WAIT_FAILING,
  TRILHA_WAIT_CRASHED,
  TRILHA_WAIT_RATE_LIMIT
} trilha_wait_reason;

/** Returns the reason's name, such as "no_handler", which is also the kind of its finding. NULL for TRILHA_WAIT_NONE,
 * and for a number behind the last reason. Thread-safe. */
TRILHA_API const char *trilha_wait_reason_name(trilha_wait_reason reason);

#ifdef __cplusplus
}
#endif
#endif
