/* The public functions of trilha/registry.h. */
#include "base/error.h"
#include "lib/handle.h"
#include "registry/review.h"
#include "registry/typescript.h"
#include "store/operator.h"
#include "trilha/registry.h"

static trilha_status review(trilha *handle, const trilha_type_version *versions, size_t count, trilha_review_mode mode,
                            trilha_text sample, char **ret_json, trilha_error *error) {
  trilha_status status = handle == NULL ? TRILHA_OK : trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  if (ret_json == NULL || (versions == NULL && count != 0))
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "versions and ret_json must not be NULL");
  TRILHA_BUFFER_SCOPED json = {0};
  status =
      trilha_registry_review(handle == NULL ? NULL : handle->registry, versions, count, mode, sample, &json, error);
  if (status != TRILHA_OK) return status;
  return trilha_buffer_finish(&json, ret_json, NULL, error);
}

trilha_status trilha_registry_explain(trilha *handle, const trilha_type_version *versions, size_t count,
                                      trilha_text sample, char **ret_json, trilha_error *error) {
  return review(handle, versions, count, TRILHA_REVIEW_EXPLAIN, sample, ret_json, error);
}

trilha_status trilha_registry_check(trilha *handle, const trilha_type_version *versions, size_t count, bool only_new,
                                    char **ret_json, trilha_error *error) {
  return review(handle, versions, count, only_new ? TRILHA_REVIEW_CHECK_NEW : TRILHA_REVIEW_CHECK,
                (trilha_text){NULL, 0}, ret_json, error);
}

trilha_status trilha_registry_has_type(trilha *handle, trilha_text tipo, bool *ret_registered, trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  if (tipo.data == NULL || ret_registered == NULL)
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "tipo and ret_registered must not be NULL");
  int64_t found = 0;
  const trilha_sql_registry_has_type_params params = {.tipo = tipo};
  const trilha_statement_call call = trilha_sql_registry_has_type_into(&params, &found);
  if (trilha_utf8_valid(tipo.data, tipo.size) && trilha_text_find(tipo, '\0') == NULL)
    status = trilha_statement_run(handle->store, call, error);
  *ret_registered = found != 0;
  return status;
}

trilha_status trilha_registry_typescript(trilha *handle, const trilha_type_version *versions, size_t count,
                                         char **ret_text, trilha_error *error) {
  trilha_status status = handle == NULL ? TRILHA_OK : trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  if (ret_text == NULL || (versions == NULL && count != 0))
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "versions and ret_text must not be NULL");
  TRILHA_BUFFER_SCOPED text = {0};
  status = trilha_registry_write_typescript(handle == NULL ? NULL : handle->registry, versions, count, &text, error);
  if (status != TRILHA_OK) return status;
  return trilha_buffer_finish(&text, ret_text, NULL, error);
}
