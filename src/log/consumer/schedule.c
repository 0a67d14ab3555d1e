/* consumer/schedule: the tasks of each key form a chain, and only a chain's first unfinished task is in a heap. */
#include "consumer/schedule.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"

/* --- a heap with the lowest rank first -------------------------------------------------------------------------- */

static void put(const trilha_task_heap *heap, size_t at, trilha_task *task) {
  heap->tasks[at] = task;
  task->heap_index = at;
}

/* Moves the free position `at` up or down until the task fits there. */
static void sift(const trilha_task_heap *heap, size_t at, trilha_task *task) {
  for (; at > 0 && heap->tasks[(at - 1) / 2]->rank > task->rank; at = (at - 1) / 2)
    put(heap, at, heap->tasks[(at - 1) / 2]);
  for (size_t child; (child = 2 * at + 1) < heap->count; at = child) {
    if (child + 1 < heap->count && heap->tasks[child + 1]->rank < heap->tasks[child]->rank) child++;
    if (heap->tasks[child]->rank >= task->rank) break;
    put(heap, at, heap->tasks[child]);
  }
  put(heap, at, task);
}

static void push(trilha_task_heap *heap, trilha_task *task, int64_t rank) {
  task->rank = rank;
  sift(heap, heap->count++, task);
}

static void extract(trilha_task_heap *heap, const trilha_task *task) {
  TRILHA_ASSERT(task->heap_index < heap->count && heap->tasks[task->heap_index] == task);
  trilha_task *last = heap->tasks[--heap->count];
  if (last != task) sift(heap, task->heap_index, last);
}

/* --- the schedule ----------------------------------------------------------------------------------------------- */

trilha_status trilha_schedule_init(trilha_schedule *s, size_t window, trilha_error *err) {
  *s = (trilha_schedule){.window = window, .buckets = calloc(3 * window, sizeof(trilha_task *))};
  if (s->buckets == NULL) return trilha_error_no_memory(err);
  s->ready.tasks = s->buckets + window;
  s->delayed.tasks = s->buckets + 2 * window;
  return TRILHA_OK;
}

void trilha_schedule_done(trilha_schedule *s) {
  free(s->buckets);
  *s = (trilha_schedule){0};
}

size_t trilha_schedule_space(const trilha_schedule *s) {
  return s->bytes >= TRILHA_WINDOW_BYTES_MAX ? 0 : s->window - s->count;
}

static trilha_task **last_of_key(const trilha_schedule *s, uint64_t key) {
  trilha_task **at = &s->buckets[key % s->window];
  while (*at != NULL && (*at)->key != key) at = &(*at)->next_in_bucket;
  return at;
}

static void make_ready(trilha_schedule *s, trilha_task *task) {
  TRILHA_ASSERT(task->state == TRILHA_TASK_BLOCKED || task->state == TRILHA_TASK_DELAYED);
  TRILHA_ASSERT(s->ready.count + s->delayed.count < s->unfinished);
  task->state = TRILHA_TASK_READY;
  push(&s->ready, task, task->number);
}

static bool is_first_unfinished(const trilha_task *task) {
  return task->previous_of_key == NULL || task->previous_of_key->state == TRILHA_TASK_FINISHED;
}

void trilha_schedule_add(trilha_schedule *s, trilha_stream *stream, trilha_task *task, bool finished) {
  TRILHA_ASSERT(s->count < s->window); /* the heaps have no more space */
  *task = (trilha_task){.key = finished ? 0 : task->key,
                        .bytes = task->bytes,
                        .state = finished ? TRILHA_TASK_FINISHED : TRILHA_TASK_BLOCKED,
                        .number = s->added++};
  *(stream->last == NULL ? &stream->first : &stream->last->next) = task;
  stream->last = task;
  s->count++;
  if (finished) return;
  s->unfinished++;
  s->bytes += task->bytes;
  if (task->key != 0) {
    trilha_task **last = last_of_key(s, task->key);
    task->previous_of_key = *last;
    if (*last != NULL) {
      (*last)->next_of_key = task;
      task->next_in_bucket = (*last)->next_in_bucket;
    }
    *last = task;
  }
  if (is_first_unfinished(task)) make_ready(s, task);
}

trilha_task *trilha_schedule_peek(trilha_schedule *s) {
  while (s->delayed.count > 0 && trilha_schedule_wait_ms(s, 1) == 0) {
    trilha_task *due = s->delayed.tasks[0];
    extract(&s->delayed, due);
    make_ready(s, due);
  }
  return s->ready.count == 0 ? NULL : s->ready.tasks[0];
}

void trilha_schedule_take(trilha_schedule *s, trilha_task *task) {
  TRILHA_ASSERT(task->state == TRILHA_TASK_READY);
  TRILHA_ASSERT(is_first_unfinished(task)); /* order per key */
  extract(&s->ready, task);
  task->state = TRILHA_TASK_TAKEN;
}

void trilha_schedule_finish(trilha_schedule *s, trilha_task *task) {
  TRILHA_ASSERT(task->state == TRILHA_TASK_TAKEN);
  TRILHA_ASSERT(s->unfinished > 0 && s->bytes >= task->bytes);
  task->state = TRILHA_TASK_FINISHED;
  s->unfinished--;
  s->bytes -= task->bytes;
  if (task->next_of_key != NULL) make_ready(s, task->next_of_key);
}

void trilha_schedule_delay(trilha_schedule *s, trilha_task *task, trilha_deadline at) {
  TRILHA_ASSERT(task->state == TRILHA_TASK_TAKEN);
  task->state = TRILHA_TASK_DELAYED;
  push(&s->delayed, task, at.monotonic_ns);
}

int64_t trilha_schedule_wait_ms(const trilha_schedule *s, int64_t most_ms) {
  if (s->delayed.count == 0) return most_ms;
  return trilha_deadline_left_ms((trilha_deadline){.monotonic_ns = s->delayed.tasks[0]->rank}, most_ms);
}

static void leave_chain(trilha_schedule *s, const trilha_task *task) {
  trilha_task *previous = task->previous_of_key, *next = task->next_of_key;
  if (previous != NULL) previous->next_of_key = next;
  if (next != NULL) {
    next->previous_of_key = previous;
    if (next->state == TRILHA_TASK_BLOCKED && is_first_unfinished(next)) make_ready(s, next);
    return;
  }
  if (previous != NULL) previous->next_in_bucket = task->next_in_bucket;
  *last_of_key(s, task->key) = previous != NULL ? previous : task->next_in_bucket;
}

trilha_task *trilha_schedule_drop(trilha_schedule *s, trilha_stream *stream) {
  trilha_task *task = stream->first;
  if (task == NULL) return NULL;
  stream->first = task->next;
  if (stream->first == NULL) stream->last = NULL;
  s->count--;
  if (task->state == TRILHA_TASK_READY) extract(&s->ready, task);
  if (task->state == TRILHA_TASK_DELAYED) extract(&s->delayed, task);
  if (task->state != TRILHA_TASK_FINISHED) {
    s->unfinished--;
    s->bytes -= task->bytes;
  }
  if (task->key != 0) leave_chain(s, task);
  TRILHA_ASSERT(s->unfinished <= s->count && (s->unfinished > 0 || s->bytes == 0));
  return task;
}

trilha_task *trilha_schedule_pass(trilha_schedule *s, trilha_stream *stream) {
  return stream->first != NULL && stream->first->state == TRILHA_TASK_FINISHED ? trilha_schedule_drop(s, stream) : NULL;
}
