/* eventlog/read_ahead: the next page of a replay, asked for by a thread while the caller hands out the one before
 * (docs/adr/0030-a-replay-reads-ahead.md). Room: eventlog, inside. */
#ifndef TRILHA_EVENTLOG_READ_AHEAD_H
#define TRILHA_EVENTLOG_READ_AHEAD_H

#include <pthread.h>

#include "eventlog/eventlog_internal.h"

enum { TRILHA_READ_AHEAD_PAGES_MAX = 2 }; /* in memory: the caller's and the next */

typedef struct trilha_read_ahead {
  trilha_store *store;
  const trilha_stream_options *options;
  int64_t after, page_rows;
  pthread_t thread;

  pthread_mutex_t lock; /* guards what follows; never held across I/O */
  pthread_cond_t changed;
  trilha_event_answer pages[TRILHA_READ_AHEAD_PAGES_MAX]; /* a ring */
  size_t read, released;                                  /* pages so far */
  bool ended;                                             /* no more are asked for */
} trilha_read_ahead;

/* False, and nothing is to be ended: the store has no use for it, or the system gives no thread. */
bool trilha_read_ahead_begin(trilha_read_ahead *ahead, trilha_store *store, const trilha_stream_options *options,
                             int64_t after, int64_t page_rows) TRILHA_MUST_USE;
/* Waits for the next page, which is borrowed until it is released. NULL: the log's end or `until` was reached, or a
 * read failed; the caller's own next read finds out which. */
const trilha_event_answer *trilha_read_ahead_peek(trilha_read_ahead *ahead);
void trilha_read_ahead_release(trilha_read_ahead *ahead);
/* Waits for a read that is under way, and frees what was not released. */
void trilha_read_ahead_end(trilha_read_ahead *ahead);

#endif
