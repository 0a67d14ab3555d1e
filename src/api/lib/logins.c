/* lib/logins: the public entries of trilha/logins.h. */
#include "trilha/logins.h"

#include <stdlib.h>

#include "base/error.h"
#include "lib/handle.h"
#include "store/operator.h"

enum { LIFETIME_S_MAX = 366 * 86400 };

static trilha_status keep_value(void *user, const trilha_sql_login_load_row *row, trilha_error *err) {
  char **value = user;
  free(*value);
  *value = strdup(row->value.data);
  return *value == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
}

trilha_status trilha_login_store(trilha *handle, trilha_text id, trilha_text value, int64_t lifetime_s,
                                 trilha_error *error) {
  const trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  if (id.size == 0 || lifetime_s < 0 || lifetime_s > LIFETIME_S_MAX)
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING",
                            "a login needs an id, and a lifetime of at most a year");
  const trilha_sql_login_store_params params = {.id = id, .value = value, .lifetime_s = lifetime_s};
  const trilha_statement_call call = trilha_sql_login_store(&params);
  return trilha_statement_on_log(handle->store, call, error);
}

trilha_status trilha_login_load(trilha *handle, trilha_text id, char **ret_value, trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  if (ret_value == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "ret_value is NULL");
  char *found = NULL;
  const trilha_sql_login_load_params params = {.id = id};
  const trilha_statement_call call = trilha_sql_login_load(&params, keep_value, &found);
  status = trilha_statement_on_log(handle->store, call, error);
  if (status == TRILHA_OK)
    *ret_value = found;
  else
    free(found);
  return status;
}
