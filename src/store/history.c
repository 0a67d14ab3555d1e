/* store/history: see history.h. */
#include "store/history.h"

#include "store/operator.h"
#include "store/restore.h"

enum { RECENT_VERSIONS = 200 }; /* keeps a health check cheap; a decision about delivery reads all types */

enum { ADDRESS_EVERY_MS = 60000 };

static trilha_status keep(void *user, const trilha_sql_history_row *row, trilha_error *err) {
  trilha_outbox_history *history = user;
  *history = (trilha_outbox_history){.restoring = row->restoring,
                                     .unchecked = row->unchecked,
                                     .has_messages = row->has_messages,
                                     .erases = row->erases,
                                     .has_log = row->has_log,
                                     .unrecorded_move = row->unrecorded_move,
                                     .inherited_until_us = row->inherited_until_us,
                                     .server_us = row->server_us,
                                     .workers_without_ledger = row->workers_without_ledger};
  trilha_restore_copy_text(history->epoch, sizeof history->epoch, row->epoch);
  return TRILHA_OK;
}

trilha_status trilha_outbox_history_read(trilha_outbox_store *store, bool asks_log, trilha_outbox_history *ret_history,
                                         trilha_error *err) {
  const trilha_sql_history_params params = {.addresses = trilha_outbox_addresses(store)};
  *ret_history = (trilha_outbox_history){0};
  const trilha_status status = trilha_statement_on_outbox(store, trilha_sql_history(&params, keep, ret_history), err);
  if (status != TRILHA_OK || ret_history->erases || !ret_history->has_log || !(asks_log || ret_history->unchecked))
    return status;
  const trilha_sql_history_log_erases_params types = {.versions = ret_history->unchecked ? INT64_MAX : RECENT_VERSIONS};
  return trilha_statement_on_outbox(store, trilha_sql_history_log_erases_into(&types, &ret_history->erases), err);
}

trilha_status trilha_log_record_address(trilha_store *log, trilha_error *err) {
  const trilha_sql_history_log_address_unrecorded_params params = {.addresses = trilha_log_addresses(log)};
  bool unrecorded = false;
  const trilha_status status =
      trilha_statement_on_log(log, trilha_sql_history_log_address_unrecorded_into(&params, &unrecorded), err);
  if (status != TRILHA_OK || !unrecorded) return status;
  return trilha_statement_on_log(log, trilha_sql_history_log_address_record(&params), err);
}

trilha_status trilha_log_keep_address(trilha_store *log, trilha_deadline *due, trilha_error *err) {
  if (!trilha_deadline_passed(*due)) return TRILHA_OK;
  const trilha_status status = trilha_log_record_address(log, err);
  if (status == TRILHA_OK) *due = trilha_deadline_in_ms(ADDRESS_EVERY_MS);
  return status;
}
