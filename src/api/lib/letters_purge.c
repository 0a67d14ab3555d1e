/* lib/letters_purge: deleting resolved dead letters (trilha/repair.h). */
#include "base/error.h"
#include "lib/handle.h"
#include "store/operator.h"
#include "trilha/repair.h"

enum { BATCH_ROWS = 500, AGE_MS_MIN = 1000 };
#define AGE_MS_MAX (INT64_C(36500) * 86400000)

trilha_status trilha_dead_letters_purge(trilha *handle, const trilha_dead_letter_purge_options *options,
                                        int64_t *ret_count, trilha_error *error) {
  trilha_dead_letter_purge_options o = options != NULL ? *options : (trilha_dead_letter_purge_options){0};
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  if (ret_count == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "ret_count must be given");
  *ret_count = 0;
  if (o.resolved_ms < AGE_MS_MIN || o.resolved_ms > AGE_MS_MAX)
    return trilha_error_set(error, TRILHA_USAGE, "WINDOW_INVALID",
                            "resolved dead letters must be kept for between one second and 36500 days");
  const trilha_sql_letters_purge_params params = {
      .age_ms = o.resolved_ms,
      .limit = BATCH_ROWS,
      .user = trilha_text_of(handle->user == NULL ? "unknown" : handle->user)};
  int64_t count = 0;
  const trilha_statement_call call =
      o.dry_run ? trilha_sql_letters_purgeable_into(&params, &count) : trilha_sql_letters_purge_into(&params, &count);
  do {
    status = trilha_statement_on_log(handle->store, call, error);
    if (status == TRILHA_OK) *ret_count += count;
  } while (status == TRILHA_OK && !o.dry_run && count == BATCH_ROWS &&
           (o.should_stop == NULL || !o.should_stop(o.user)));
  return status;
}
