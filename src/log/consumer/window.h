/* consumer/window: the events of the log that a concurrent consumer has read and its cursors have not passed. Private
 * header of window.c, pager.c and progress.c. */
#ifndef TRILHA_CONSUMER_WINDOW_H
#define TRILHA_CONSUMER_WINDOW_H

#include "consumer/consumer_internal.h"
#include "consumer/pool.h"

enum { TRILHA_CHECKPOINT_MS = 200 };

/* One event of the window. */
typedef struct trilha_entry {
  trilha_job job;       /* first */
  trilha_event *memory; /* job.event and its texts; freed when the event is finished */
  trilha_finish finish; /* names the event; fixed while its call runs */
  trilha_lease lease;   /* as it was when the call began */
  size_t type;
  int64_t read_ns;
  int64_t crashes;          /* processes that may have died while it was running */
  int64_t recorded_crashes; /* one more while a call runs whose crash would count */
  _Atomic bool confirms;    /* its running handler has used advance_in or a receipt */
  bool committed;           /* the handler's own transaction has recorded it as finished */
  bool succeeded;           /* false also for a dead letter and an event that was skipped */
  bool passable;            /* it and all before it are finished */
  bool changed;             /* it is on the list for the next checkpoint */
  struct trilha_entry *next_changed;
} trilha_entry;

/* What earlier holders recorded about an event beyond the cursor. */
typedef struct trilha_recorded {
  int64_t sequence_number, crashes;
  bool finished;
} trilha_recorded;

typedef struct trilha_progress {
  trilha_recorded *recorded; /* by sequence */
  size_t recorded_count, recorded_capacity;
  int64_t last_finished[TRILHA_CONSUMER_TYPES_MAX]; /* among them, per type */
  size_t crashed_window;                            /* of the previous holder, if it did not release the lease */

  int64_t cursors[TRILHA_CONSUMER_TYPES_MAX]; /* as stored */
  trilha_entry *changed;
  trilha_entry *last_passable;
  size_t passable;
  int64_t newest_row, passed, cleaned; /* sequences: with a row; the cursors' newest; that at the last cleanup */
} trilha_progress;

typedef struct trilha_window {
  trilha_consumer *consumer;
  trilha_schedule schedule;
  trilha_stream stream;
  trilha_pool *pool;
  trilha_progress progress;
} trilha_window;

static inline trilha_entry *trilha_entry_of(trilha_task *task) {
  return (trilha_entry *)(void *)task;
}

/* progress.c. Each returns CONFLICT (LEASE_LOST) when the turn is over. */

/* Reads what earlier holders recorded. Call it after the positions are read and before the turn begins. */
trilha_status trilha_progress_load(trilha_window *w, trilha_error *err);
/* The entry is finished, or its recorded_crashes has changed. */
void trilha_progress_note(trilha_window *w, trilha_entry *entry);
bool trilha_progress_is_stale(const trilha_window *w);
/* Stores the progress, moves the cursors over the finished prefix and frees its entries. `always`: also when nothing
 * has changed. */
trilha_status trilha_progress_checkpoint(trilha_window *w, bool always, trilha_error *err);
/* Sets `committed` of each running entry whose handler's transaction has committed. */
trilha_status trilha_progress_read_commits(trilha_window *w, trilha_error *err);
/* Voids the entry's calls so far, and sets `committed`. TIMEOUT (TRANSACTION_OPEN): ask again later. */
trilha_status trilha_progress_fence(trilha_window *w, trilha_entry *entry, trilha_error *err);

#endif
