/* lib/search: the calls of trilha/search.h. */
#include "search/search.h"

#include "base/error.h"
#include "lib/handle.h"
#include "store/postgres/payloads.h"
#include "store/sqlite/payloads.h"

static const trilha_search_operations *database_of(const trilha *handle) {
  const bool is_sqlite = strcmp(handle->store->op->kind(handle->store), "sqlite") == 0;
  return is_sqlite ? &trilha_sqlite_search : &trilha_postgres_search;
}

trilha_status trilha_events_search(trilha *handle, const trilha_search *search, trilha_event_handler visit, void *user,
                                   trilha_search_result *ret_result, trilha_error *error) {
  trilha_search own = search != NULL ? *search : (trilha_search){0};
  trilha_search_result result = {0};
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  if (visit == NULL || ret_result == NULL)
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "visit and ret_result must not be NULL");
  *ret_result = result;
  if (own.user.data == NULL) own.user = trilha_text_of(handle->user);
  const trilha_searcher searcher = {handle->store, database_of(handle), handle->registry, handle->keyring};
  status = trilha_search_run(&searcher, &own, visit, user, &result, error);
  if (status != TRILHA_OK && !result.timed_out) return status;
  *ret_result = result;
  return status;
}

trilha_status trilha_log_index(trilha *handle, const trilha_search_index_job *job, trilha_search_index *ret_index,
                               trilha_error *error) {
  trilha_search_index_job own = job != NULL ? *job : (trilha_search_index_job){0};
  trilha_status status = trilha_handle_check(handle, error);
  if (status == TRILHA_OK && !own.dry_run) status = database_of(handle)->index(handle->store, &own, error);
  if (status != TRILHA_OK || ret_index == NULL) return status;
  trilha_scan no_rows = {.deadline = trilha_deadline_in_ms(TRILHA_STATEMENT_MS)};
  return database_of(handle)->narrow(handle->store, &no_rows, ret_index, error);
}
