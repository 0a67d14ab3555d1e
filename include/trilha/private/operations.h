/* trilha/private/operations.h: what the routes, commands and jobs need beyond trilha/browse.h and trilha/repair.h.
 *
 * This header is not installed, and the shared library does not export its functions. */
#ifndef TRILHA_PRIVATE_OPERATIONS_H
#define TRILHA_PRIVATE_OPERATIONS_H

#include "trilha/browse.h"
#include "trilha/delayed.h"
#include "trilha/outbox_browse.h"
#include "trilha/repair.h"

/* A retry of dead letters, which can take longer than one wait. */
typedef struct trilha_retry_run {
  trilha_dead_letters_retry_options options;
  trilha_text status; /* only those that are "pendente" or "failed_permanent"; absent: both */
  trilha_dead_letters_retried retried;
  int64_t unhandled; /* of the selected ones, those left alone because no running process handles their type */
  int64_t request;   /* set while the colony still works on the selected ones; otherwise 0 */
} trilha_retry_run;
/* As trilha_dead_letters_retry(). With run->request it starts nothing: it waits for that retry again, and updates the
 * counts. */
trilha_status trilha_dead_letters_run(trilha *handle, trilha_retry_run *run, trilha_error *error) TRILHA_MUST_USE;

/* As trilha_dead_letters_dismiss(), and `state` is the status of a trilha_retry_run. */
trilha_status trilha_dead_letters_dismiss_in(trilha *handle, const trilha_dismiss_options *options, trilha_text state,
                                             trilha_dismiss_counts *ret_counts, trilha_error *error) TRILHA_MUST_USE;

/* As trilha_dead_letter_groups(), of the dead letters that `error_text` and `status` select. Each may be absent. */
trilha_status trilha_dead_letter_groups_of(trilha *handle, const trilha_dead_letter_groups_filter *filter,
                                           trilha_text error_text, trilha_text status,
                                           trilha_dead_letter_group_visit visit, void *user,
                                           trilha_error *error) TRILHA_MUST_USE;

/* As trilha_outbox_schedules(), without failing, succeeded_at and stuck_message_id, whose cost grows with a backlog. */
trilha_status trilha_outbox_schedule_times(trilha_outbox *outbox, trilha_outbox_schedule_visit visit, void *user,
                                           trilha_error *error) TRILHA_MUST_USE;

/* An absent text matches everything. The times are inclusive. */
typedef struct trilha_trail_filter {
  trilha_text message_id, action, user, from, to, after;
  int64_t limit;
} trilha_trail_filter;
/* As trilha_outbox_trail(). A call reads at most TRILHA_OUTBOX_SCAN_MAX entries, so a page can be short or empty while
 * `ret_next` is set. */
trilha_status trilha_outbox_trail_search(trilha_outbox *outbox, const trilha_trail_filter *filter,
                                         trilha_outbox_trail_visit visit, void *user,
                                         char ret_next[TRILHA_OUTBOX_CURSOR_SIZE], trilha_error *error) TRILHA_MUST_USE;

#endif
