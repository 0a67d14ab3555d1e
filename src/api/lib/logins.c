/* lib/logins: the public entries of trilha/logins.h. */
#include "trilha/logins.h"

#include <stdlib.h>

#include "base/error.h"
#include "lib/handle.h"
#include "store/operator.h"

enum { LIFETIME_S_MAX = 366 * 86400 };

static trilha_status ignore_row(void *user, const trilha_cell *row, trilha_error *err) {
  return TRILHA_OK;
}

static trilha_status keep_value(void *user, const trilha_cell *row, trilha_error *err) {
  char **value = user;
  free(*value);
  *value = strdup(row[0].text.data);
  return *value == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
}

trilha_status trilha_login_store(trilha *handle, trilha_text id, trilha_text value, int64_t lifetime_s,
                                 trilha_error *error) {
  const trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  if (id.size == 0 || lifetime_s < 0 || lifetime_s > LIFETIME_S_MAX)
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING",
                            "a login needs an id, and a lifetime of at most a year");
  const trilha_value values[] = {trilha_value_text(id), trilha_value_text(value), trilha_value_number(lifetime_s)};
  const trilha_statement_call call = {TRILHA_STATEMENT_login_store, values, 3, ignore_row, NULL};
  return trilha_statement_on_log(handle->store, &call, error);
}

trilha_status trilha_login_load(trilha *handle, trilha_text id, char **ret_value, trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  if (ret_value == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "ret_value is NULL");
  char *found = NULL;
  const trilha_value value = trilha_value_text(id);
  const trilha_statement_call call = {TRILHA_STATEMENT_login_load, &value, 1, keep_value, &found};
  status = trilha_statement_on_log(handle->store, &call, error);
  if (status == TRILHA_OK)
    *ret_value = found;
  else
    free(found);
  return status;
}
