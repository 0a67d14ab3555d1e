/* Monthly partitions of a PostgreSQL log. The calls are thread-safe. */
#ifndef TRILHA_PARTITION_H
#define TRILHA_PARTITION_H

#include "trilha/trilha.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef enum trilha_log_layout {
  TRILHA_LOG_PLAIN,      /**< one table; always so on SQLite */
  TRILHA_LOG_CONVERTING, /**< trilha_log_partition() has begun and not finished */
  TRILHA_LOG_PARTITIONED
} trilha_log_layout;

/** The members after `layout` are zero unless the log is partitioned. */
typedef struct trilha_partition_state {
  size_t size; /**< sizeof this struct; set it before the call */
  trilha_log_layout layout;
  bool overdue;       /**< a month began over a day ago without its partition, or the spare partition is in use */
  char month[8];      /**< of the open partition, as YYYY-MM */
  int64_t partitions; /**< the spare included */
  int64_t room;       /**< events that can still be published without maintenance */
} trilha_partition_state;

/** A finished step. Valid during the visit. */
typedef struct trilha_partition_step {
  size_t size;
  /** Conversion: obstacle, prepared, tracking, copied, linked, link_checked, bounded, bound_checked, swapped.
   * Maintenance: created, opened, adapted, closing, closed, dropped. Both: waiting (for a lock). */
  const char *name;
  trilha_text subject;       /**< the partition's table, or the obstacle and its fix; may be absent */
  int64_t copied, estimated; /**< of the step `copied`: ids so far, and about how many there are (0: unknown) */
} trilha_partition_step;

typedef struct trilha_partition_job {
  size_t size;     /**< sizeof this struct */
  bool dry_run;    /**< conversion: only look for obstacles */
  int64_t batch;   /**< conversion: ids copied in one transaction; 0: 10,000 */
  int64_t wait_ms; /**< how long one step may keep trying to get its locks; 0: 60,000 */
  /** Called after each step; any result but TRILHA_OK ends the call. May be NULL. */
  trilha_status (*visit)(void *user, const trilha_partition_step *step);
  void *user;
} trilha_partition_job;

/** Returns whether the log is partitioned, and whether its maintenance keeps up. */
TRILHA_API trilha_status trilha_log_get_partition_state(trilha *handle, trilha_partition_state *ret_state,
                                                        trilha_error *error) TRILHA_MUST_USE;

/** Converts the log to monthly partitions while it is in use, or continues an interrupted conversion.
 *
 * It needs the log's owner, and cannot be undone. Afterwards sequence numbers jump at each month's start, and
 * PostgreSQL refuses `ON CONFLICT (event_id)` on the log. It ends with trilha_log_maintain().
 *
 * Returns CONFLICT (PARTITION_OBSTACLE) after visiting each obstacle, TIMEOUT (PARTITION_BUSY) when a step did not get
 * its locks, and UNSUPPORTED on SQLite. */
TRILHA_API trilha_status trilha_log_partition(trilha *handle, const trilha_partition_job *job,
                                              trilha_error *error) TRILHA_MUST_USE;

/** Opens this month's partition, creates the next, records the times of closed ones and drops archived ones.
 *
 * Call it at least once an hour. It needs the writer or operator duty, and does nothing on a log without partitions.
 * Several processes may call it at once. Returns TIMEOUT (PARTITION_BUSY) when a step did not get its locks. */
TRILHA_API trilha_status trilha_log_maintain(trilha *handle, const trilha_partition_job *job,
                                             trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
