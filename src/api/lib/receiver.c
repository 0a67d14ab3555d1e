/* lib/receiver: what a log or an inbox knows of its own past, for the producers that compare with it. */
#include <stdio.h>

#include "lib/handle.h"
#include "outbox/outbox.h"
#include "store/operator.h"
#include "trilha/resend.h"
#include "trilha/restore.h"

static trilha_status keep_history(void *user, const trilha_sql_inbox_history_row *row, trilha_error *err) {
  trilha_receiver_history *h = user;
  if (row->went_back_at.data != NULL)
    (void)snprintf(h->went_back_at, sizeof h->went_back_at, "%s", row->went_back_at.data);
  h->receives = row->receives;
  if (row->purged_before.data != NULL)
    (void)snprintf(h->purged_before, sizeof h->purged_before, "%s", row->purged_before.data);
  if (row->aggregates_purged_before.data != NULL)
    (void)snprintf(h->aggregates_purged_before, sizeof h->aggregates_purged_before, "%s",
                   row->aggregates_purged_before.data);
  return TRILHA_OK;
}

static trilha_status read_state(trilha *log, trilha_outbox *inbox, trilha_restore_state *state, trilha_error *err) {
  trilha_restore *restore = NULL;
  trilha_status status =
      log != NULL ? trilha_restore_of_log(log, &restore, err) : trilha_restore_of_outbox(inbox, &restore, err);
  if (status == TRILHA_OK) status = trilha_restore_status(restore, state, err);
  trilha_restore_free(restore);
  return status;
}

trilha_status trilha_receiver_history_read(trilha *log, trilha_outbox *inbox, trilha_receiver_history *ret_history,
                                           trilha_error *error) {
  if ((log == NULL) == (inbox == NULL) || ret_history == NULL)
    return trilha_outbox_missing(error, "ret_history, and exactly one of log and inbox,");
  trilha_restore_state state = {0};
  trilha_receiver_history h = {0};
  const trilha_statement_call call =
      log != NULL ? trilha_sql_log_history(keep_history, &h) : trilha_sql_inbox_history(keep_history, &h);
  trilha_status status = read_state(log, inbox, &state, error);
  if (status == TRILHA_OK)
    status = log != NULL ? trilha_statement_on_log(log->store, call, error)
                         : trilha_statement_on_outbox(inbox->store, call, error);
  if (status != TRILHA_OK) return status;
  h.unanswered = state.in_progress || state.identity_changed;
  int64_t answered_us = 0, open_us = 0; /* open_us stays 0 if it had written nothing that tells the time */
  if (!trilha_timestamp_parse(trilha_text_of(state.newest_at), &open_us)) open_us = 0;
  if (h.unanswered && (!trilha_timestamp_parse(trilha_text_of(h.went_back_at), &answered_us) || open_us < answered_us))
    trilha_timestamp_format(open_us, h.went_back_at);
  *ret_history = h;
  return TRILHA_OK;
}
