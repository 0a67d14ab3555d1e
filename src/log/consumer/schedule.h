/* consumer/schedule: which events may be handled now, so that order holds per key. Private header.
 *
 * It knows no feed, thread or store. One owner. The caller allocates the tasks and keeps them until it removes them. */
#ifndef TRILHA_CONSUMER_SCHEDULE_H
#define TRILHA_CONSUMER_SCHEDULE_H

#include "base/clock.h"
#include "trilha/error.h"

#define TRILHA_WINDOW_BYTES_MAX ((size_t)64 << 20) /* of the unfinished tasks, one task more */

typedef enum trilha_task_state {
  TRILHA_TASK_BLOCKED, /* an earlier task of its key is not finished */
  TRILHA_TASK_READY,
  TRILHA_TASK_TAKEN,
  TRILHA_TASK_DELAYED,
  TRILHA_TASK_FINISHED
} trilha_task_state;

/* The caller sets `key` and `bytes`, and only reads the rest. */
typedef struct trilha_task {
  uint64_t key; /* 0: it waits for no other task */
  size_t bytes;
  trilha_task_state state;
  struct trilha_task *next; /* in its stream */
  struct trilha_task *previous_of_key, *next_of_key, *next_in_bucket;
  int64_t number, rank; /* in the order of adding; in its heap */
  size_t heap_index;
} trilha_task;

/* The tasks that share one position: a consumer of the log has one stream, and Kafka has one for each partition. */
typedef struct trilha_stream {
  trilha_task *first, *last;
} trilha_stream;

typedef struct trilha_task_heap {
  trilha_task **tasks;
  size_t count;
} trilha_task_heap;

typedef struct trilha_schedule {
  size_t window, count, unfinished, bytes;
  int64_t added;
  trilha_task_heap ready, delayed;
  trilha_task **buckets; /* the last task of each key; `window` of them */
} trilha_schedule;

/* `window` bounds the tasks of all streams, finished ones included. */
trilha_status trilha_schedule_init(trilha_schedule *s, size_t window, trilha_error *err) TRILHA_MUST_USE;
void trilha_schedule_done(trilha_schedule *s);

/* How many tasks may be added. 0 also while the unfinished ones have TRILHA_WINDOW_BYTES_MAX. */
size_t trilha_schedule_space(const trilha_schedule *s);
/* A task that is added as finished only keeps its position in the stream. */
void trilha_schedule_add(trilha_schedule *s, trilha_stream *stream, trilha_task *task, bool finished);

/* The oldest task that may run now, or NULL. */
trilha_task *trilha_schedule_peek(trilha_schedule *s);
/* Takes the task that the last peek returned. Then finish it or delay it. */
void trilha_schedule_take(trilha_schedule *s, trilha_task *task);
/* Lets the next task of its key run. */
void trilha_schedule_finish(trilha_schedule *s, trilha_task *task);
/* The task keeps its key, and may run again from `at`. */
void trilha_schedule_delay(trilha_schedule *s, trilha_task *task, trilha_deadline at);
/* The time until the next delay ends, up to most_ms. */
int64_t trilha_schedule_wait_ms(const trilha_schedule *s, int64_t most_ms);

/* Removes the stream's first task if it is finished: the position may pass it. Else NULL. */
trilha_task *trilha_schedule_pass(trilha_schedule *s, trilha_stream *stream);
/* Removes the stream's first task in any state, to give the stream up. No call of it may be running. NULL: empty. */
trilha_task *trilha_schedule_drop(trilha_schedule *s, trilha_stream *stream);

#endif
