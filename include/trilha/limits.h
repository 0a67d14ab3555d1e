/* trilha/limits.h: the retries, time limit, concurrency and rate that a handler has of its own. */
#ifndef TRILHA_LIMITS_H
#define TRILHA_LIMITS_H

#include "trilha/outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Zero keeps the outbox's setting. */
typedef struct trilha_limits {
  int64_t timeout_ms;                 /**< of one call */
  int64_t attempts_max, retry_ms;     /**< how often a message is tried, or for how long */
  int64_t backoff_ms, backoff_max_ms; /**< the longest first pause, and the longest of all */
  int64_t concurrency;                /**< most leases at once, counting all workers */
  int64_t rate, period_ms;            /**< most messages that are claimed in any such period, counting all workers */
  bool per_tenant;                    /**< each tenant has that rate */
} trilha_limits;

typedef struct trilha_destination_limits {
  trilha_text destination;
  trilha_text workers;  /**< that have these values, separated by ", " */
  trilha_limits limits; /**< timeout_ms is the longest of its handlers */
  bool is_waiting;      /**< a message is due, and waits for the rate limit */
} trilha_destination_limits;
typedef trilha_status (*trilha_destination_limits_visit)(void *user, const trilha_destination_limits *limits);

/** Visits the limits of the workers that have a recent heartbeat, by destination. A destination has a row for each set
 * of values, and none if its handlers set nothing. Texts are borrowed. Not thread-safe on one handle. */
TRILHA_API trilha_status trilha_inspect_limits(trilha_outbox *outbox, trilha_destination_limits_visit visit, void *user,
                                               trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
