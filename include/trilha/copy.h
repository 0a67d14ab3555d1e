/* trilha/copy.h: making a copy of a database send nothing that it inherited (docs/operating/copies.md).
 *
 * These calls destroy undelivered work and do not check that the database is a copy; `trilha restore detach` does. On
 * PostgreSQL they need the owner of the log or outbox. They are as thread-safe as their handle.
 */
#ifndef TRILHA_COPY_H
#define TRILHA_COPY_H

#include "trilha/outbox.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Exactly one of `log` and `outbox` is set. */
typedef struct trilha_copy_options {
  size_t size; /**< set to sizeof(trilha_copy_options) */
  trilha *log;
  trilha_outbox *outbox;
  bool dry_run;             /**< only count */
  trilha_text user, reason; /**< required unless dry_run */
} trilha_copy_options;

typedef struct trilha_copy_counts {
  size_t size;            /**< set to sizeof(trilha_copy_counts) */
  int64_t messages;       /**< outbox: deleted */
  int64_t unsettled;      /**< outbox: deliveries of those messages that were still due */
  int64_t cursors;        /**< log: moved to the end of the log */
  int64_t dead_letters;   /**< log: closed */
  int64_t requests;       /**< log: requests to reprocess, withdrawn */
  int64_t kafka_colonies; /**< log: colonies that are fed from Kafka, paused and without positions */
  bool written;           /**< it was written to since its identity changed, as production is after a failover */
} trilha_copy_counts;

/** Removes what the log or an outbox would deliver, and audits that. No new cursor starts before the present end of
 * the log. After a failure it can be repeated. USAGE (REASON_MISSING, ARGUMENT_MISSING). */
TRILHA_API trilha_status trilha_copy_detach(const trilha_copy_options *options, trilha_copy_counts *ret_counts,
                                            trilha_error *error) TRILHA_MUST_USE;

/** Reads when the last lease of a consumer, or heartbeat of a worker, runs out, on a clock of the store's; 0: all have.
 * The number rises while such a process runs. In a fresh copy it stays the same until it falls to 0. */
TRILHA_API trilha_status trilha_copy_activity(const trilha_copy_options *options, int64_t *ret_mark,
                                              trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
