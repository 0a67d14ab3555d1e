/* operations/dead_letters: retrying and dismissing the log's dead letters, by id or as a group. */
#include "base/clock.h"
#include "base/error.h"
#include "operations/operations_internal.h"
#include "view/operator.h"
#include "view/repair.h"

static trilha_text group_of(trilha_text error) {
  size_t at = 0;
  if (error.size == 0 || !trilha_utf8_valid(error.data, error.size)) return error;
  for (size_t i = 0; i < TRILHA_OPERATION_GROUP_CHARS && at < error.size; i++)
    trilha_utf8_next(error.data, error.size, &at);
  return (trilha_text){error.data, at};
}

/* 0 if it is absent. */
static trilha_status read_id(trilha_text text, int64_t *ret_id, trilha_error *error) {
  if ((trilha_operation_read_digits(text, ret_id) && *ret_id != 0) || text.data == NULL) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_INVALID, "ID_INVALID", "a dead letter's id is a number from 1");
}

/* --- retry -------------------------------------------------------------------------------------------------------- */

static trilha_status retry_page(trilha_operation_call *call, trilha_dead_letters_retry_options options,
                                trilha_dead_letters_retried *ret_retried, trilha_error *error) {
  return call->retry_dead_letters != NULL ? call->retry_dead_letters(call, options, ret_retried, error)
                                          : trilha_dead_letters_retry(call->log, &options, ret_retried, error);
}

/* Pages follow the consumer's speed, because one that it does not finish in time ends the run. */
static trilha_status retry_all_pages(trilha_operation_call *call, trilha_dead_letters_retry_options options,
                                     trilha_dead_letters_retried *sum, trilha_error *error) {
  enum { FIRST_PAGE_ROWS = 10, PAGE_ROWS_MAX = 2000, PAGE_MS = 4000 };
  trilha_dead_letters_retried page = {0};
  trilha_status status;
  options.limit = options.dry_run ? 0 : FIRST_PAGE_ROWS;
  do {
    const int64_t begun_ns = trilha_clock_monotonic_ns();
    status = retry_page(call, options, &page, error);
    const int64_t rows = 1 + options.limit * PAGE_MS / (1 + (trilha_clock_monotonic_ns() - begun_ns) / 1000000);
    if (!options.dry_run) options.limit = rows < PAGE_ROWS_MAX ? rows : PAGE_ROWS_MAX;
    sum->selected += page.selected;
    sum->succeeded += page.succeeded;
    sum->failed += page.failed;
    sum->reason = page.reason;
    sum->more = page.more;
    sum->last_id = options.after_id = page.last_id;
    if (call->on_progress != NULL) call->on_progress(call, sum->selected, false);
  } while (status == TRILHA_OK && page.more && (page.reason == NULL || strcmp(page.reason, "nothing pending") == 0));
  return status;
}

trilha_status trilha_operation_run_dead_letters(trilha_operation_call *call, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  trilha_dead_letters_retry_options options = {.colonia = in->colonia,
                                               .error = group_of(in->error),
                                               .cause = in->cause,
                                               .limit = in->limit,
                                               .user = in->user,
                                               .reason = in->reason,
                                               .dry_run = in->dry_run};
  trilha_dead_letters_retried retried = {0};
  trilha_status status = read_id(in->id, &options.id, error);
  if (status == TRILHA_OK) status = trilha_operation_read_after(in->after, &options.after_id, error);
  if (status == TRILHA_OK) status = (in->all ? retry_all_pages : retry_page)(call, options, &retried, error);
  trilha_view_retried(&call->members, &retried, in->dry_run);
  return status;
}

/* --- dismiss ------------------------------------------------------------------------------------------------------ */

/* Checks every id before it dismisses the first. */
static trilha_status dismiss_ids(trilha_operation_call *call, trilha_dismiss_options options,
                                 trilha_dismiss_counts *total, trilha_error *error) {
  trilha_status status = TRILHA_OK;
  for (int pass = 0; pass < (call->in.dry_run ? 1 : 2); pass++) {
    options.dry_run = pass == 0;
    for (size_t i = 0; status == TRILHA_OK && i < call->id_count; i++) {
      trilha_dismiss_counts counts = {0};
      status = read_id(trilha_text_of(call->ids[i]), &options.id, error);
      if (status == TRILHA_OK) status = trilha_dead_letters_dismiss(call->log, &options, &counts, error);
      if (options.dry_run != call->in.dry_run) continue;
      total->dismissed += counts.dismissed;
      if (counts.newest_id > total->newest_id) total->newest_id = counts.newest_id;
    }
  }
  return status;
}

/* Counts first, so that no batch takes a dead letter that came after the call began. */
static trilha_status dismiss_all(trilha_operation_call *call, trilha_dismiss_options options,
                                 trilha_dismiss_counts *total, trilha_error *error) {
  trilha_dismiss_options counting = options;
  counting.dry_run = true;
  trilha_status status = trilha_dead_letters_dismiss(call->log, &counting, total, error);
  if (status != TRILHA_OK || options.dry_run) return status;
  options.newest_id = total->newest_id;
  options.limit = TRILHA_DISMISS_BATCH;
  total->dismissed = 0;
  trilha_dismiss_counts batch = {0};
  do {
    status = trilha_dead_letters_dismiss(call->log, &options, &batch, error);
    total->dismissed += batch.dismissed;
    if (call->on_progress != NULL) call->on_progress(call, total->dismissed, false);
  } while (status == TRILHA_OK && batch.dismissed > 0 && batch.newest_id < options.newest_id);
  return status;
}

trilha_status trilha_operation_dismiss(trilha_operation_call *call, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  trilha_dismiss_options options = {.colonia = in->colonia,
                                    .error = group_of(in->error),
                                    .cause = in->cause,
                                    .limit = in->limit,
                                    .user = in->user,
                                    .reason = in->reason,
                                    .dry_run = in->dry_run};
  if (read_id(in->newest_id, &options.newest_id, NULL) != TRILHA_OK)
    return trilha_error_set(error, TRILHA_INVALID, "REQUEST_INVALID",
                            "newest_id must be a dead letter's id in a string");
  trilha_dismiss_counts counts = {0};
  trilha_status status = read_id(in->id, &options.id, error);
  if (status != TRILHA_OK) return status;
  if (call->id_count > 1 || in->all) {
    status = (in->all ? dismiss_all : dismiss_ids)(call, options, &counts, error);
    call->is_partial = status != TRILHA_OK && counts.dismissed > 0 && !in->dry_run;
  } else {
    status = trilha_dead_letters_dismiss(call->log, &options, &counts, error);
  }
  trilha_view_dismissed(&call->members, &counts, in->dry_run);
  return status;
}
