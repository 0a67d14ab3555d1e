/* consumer/window: the records that a concurrent member has read and its positions have not passed. Private
 * header of window.c, jobs.c and member.c. */
#ifndef TRILHA_CONSUMER_KAFKA_WINDOW_H
#define TRILHA_CONSUMER_KAFKA_WINDOW_H

#include "consumer/kafka/kafka_internal.h"

typedef struct trilha_kafka_job {
  trilha_job job; /* first */
  trilha_kafka_assigned *from;
  trilha_kafka_entry entry;
  trilha_text tipo;
  trilha_kafka_step step; /* over this record, and over the later ones up to the next job */
  int64_t log_sequence, read_ns;
  bool has_id;    /* as trilha_kafka_has_id() */
  bool confirmed; /* its handler's transaction has stored it as finished */
  bool passed;
  struct trilha_kafka_job *next_with_hash, *next_unstored, *next_passed;

  /* These are freed when it is finished. */
  trilha_arena arena;
  trilha_event event;
  trilha_event_row *row;
} trilha_kafka_job;

typedef struct trilha_kafka_window {
  trilha_schedule schedule;
  trilha_pool *pool;
  trilha_kafka_job **by_id; /* one chain for each slot of the schedule's window */
  trilha_job **taken;       /* one for each call */
  size_t unstored;          /* finished jobs, in all partitions */
  trilha_deadline store_by;
  trilha_deadline yield_until; /* no call starts before it, unless none runs */
  bool store_now;              /* before another call starts */
  bool reported_idle, has_confirmed;
  bool failed; /* the store has failed, so nothing more is written */

  trilha_job reprocessed; /* the dead letter that runs beside the jobs */
  trilha_error failure;   /* of the jobs, during that call */
} trilha_kafka_window;

/* jobs.c. The feed of these operations is the trilha_kafka_feed. */
extern const trilha_feed_operations trilha_kafka_job_operations;

#endif
