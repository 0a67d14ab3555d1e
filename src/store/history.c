/* store/history: see history.h. */
#include "store/history.h"

#include "store/operator.h"
#include "store/restore.h"

enum { RECENT_VERSIONS = 200 }; /* keeps a health check cheap; a decision about delivery reads all types */

typedef struct reading {
  trilha_outbox_history *history;
  bool has_log;
} reading;

static trilha_status keep(void *user, const trilha_sql_history_row *row, trilha_error *err) {
  reading *r = user;
  *r->history = (trilha_outbox_history){.restoring = row->restoring,
                                        .unchecked = row->unchecked,
                                        .has_messages = row->has_messages,
                                        .erases = row->erases,
                                        .unrecorded_move = row->unrecorded_move,
                                        .inherited_until_us = row->inherited_until_us,
                                        .server_us = row->server_us,
                                        .workers_without_ledger = row->workers_without_ledger};
  trilha_restore_copy_text(r->history->epoch, sizeof r->history->epoch, row->epoch);
  r->has_log = row->has_log;
  return TRILHA_OK;
}

trilha_status trilha_outbox_history_read(trilha_outbox_store *store, bool asks_log, trilha_outbox_history *ret_history,
                                         trilha_error *err) {
  reading r = {.history = ret_history};
  *ret_history = (trilha_outbox_history){0};
  const trilha_status status = trilha_statement_on_outbox(store, trilha_sql_history(keep, &r), err);
  if (status != TRILHA_OK || ret_history->erases || !r.has_log || !(asks_log || ret_history->unchecked)) return status;
  const trilha_sql_history_log_erases_params types = {.versions = ret_history->unchecked ? INT64_MAX : RECENT_VERSIONS};
  return trilha_statement_on_outbox(store, trilha_sql_history_log_erases_into(&types, &ret_history->erases), err);
}
