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

static trilha_status retry_page(trilha_operation_call *call, trilha_retry_run *run, trilha_error *error) {
  return call->retry_dead_letters != NULL ? call->retry_dead_letters(call, run, error)
                                          : trilha_dead_letters_run(call->log, run, error);
}

/* Waits for a page until it ends. Where nobody watches the progress, a whole wait without any ends it too. */
static trilha_status finish_page(trilha_operation_call *call, trilha_retry_run *page, int64_t earlier,
                                 trilha_error *error) {
  trilha_status status = retry_page(call, page, error);
  for (int64_t tried = 0; status == TRILHA_OK && page->request != 0; status = retry_page(call, page, error)) {
    if (call->on_progress == NULL && tried == page->retried.succeeded + page->retried.failed) break;
    tried = page->retried.succeeded + page->retried.failed;
    if (call->on_progress != NULL) call->on_progress(call, earlier + tried, false);
  }
  return status;
}

static bool lets_go_on(const char *reason) {
  return reason == NULL || strcmp(reason, "nothing pending") == 0 || strcmp(reason, "no handler for the type") == 0;
}

/* Pages follow the consumer's speed, so that an interrupted run leaves it little to finish. */
static trilha_status retry_all_pages(trilha_operation_call *call, trilha_retry_run *sum, trilha_error *error) {
  enum { FIRST_PAGE_ROWS = 10, PAGE_ROWS_MAX = 2000, PAGE_MS = 4000 };
  trilha_retry_run page = *sum;
  trilha_dead_letters_retry_options *options = &page.options;
  trilha_status status;
  options->limit = options->dry_run ? 0 : FIRST_PAGE_ROWS;
  do {
    const int64_t begun_ns = trilha_clock_monotonic_ns();
    page.retried = (trilha_dead_letters_retried){0};
    status = finish_page(call, &page, sum->retried.selected, error);
    const int64_t rows = 1 + options->limit * PAGE_MS / (1 + (trilha_clock_monotonic_ns() - begun_ns) / 1000000);
    if (!options->dry_run) options->limit = rows < PAGE_ROWS_MAX ? rows : PAGE_ROWS_MAX;
    sum->retried.selected += page.retried.selected;
    sum->retried.succeeded += page.retried.succeeded;
    sum->retried.failed += page.retried.failed;
    sum->retried.reason = page.retried.reason;
    sum->retried.more = page.retried.more;
    sum->retried.last_id = options->after_id = page.retried.last_id;
    sum->unhandled += page.unhandled;
    if (call->on_progress != NULL) call->on_progress(call, sum->retried.selected, false);
  } while (status == TRILHA_OK && page.retried.more && lets_go_on(page.retried.reason));
  if (lets_go_on(page.retried.reason) && sum->retried.succeeded + sum->retried.failed > 0) sum->retried.reason = NULL;
  return status;
}

trilha_status trilha_operation_run_dead_letters(trilha_operation_call *call, trilha_error *error) {
  const trilha_arguments *in = &call->in;
  trilha_retry_run run = {.options = {.colonia = in->colonia,
                                      .error = group_of(in->error),
                                      .cause = in->cause,
                                      .limit = in->limit,
                                      .user = in->user,
                                      .reason = in->reason,
                                      .dry_run = in->dry_run},
                          .status = in->status};
  if (read_id(in->request, &run.request, NULL) != TRILHA_OK || (run.request != 0 && (in->dry_run || in->all)))
    return trilha_error_set(error, TRILHA_INVALID, "REQUEST_INVALID",
                            "request must be that of an unfinished retry, and needs dry_run false");
  trilha_status status = read_id(in->id, &run.options.id, error);
  if (status == TRILHA_OK) status = trilha_operation_read_after(in->after, &run.options.after_id, error);
  if (status == TRILHA_OK) status = (in->all ? retry_all_pages : retry_page)(call, &run, error);
  trilha_view_retried(&call->members, &run.retried, in->dry_run);
  if (run.unhandled > 0) trilha_json_put_number(&call->members, "unhandled", run.unhandled);
  if (run.request != 0) trilha_json_put_sequence(&call->members, "request", run.request);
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
  trilha_status status = trilha_dead_letters_dismiss_in(call->log, &counting, call->in.status, total, error);
  if (status != TRILHA_OK || options.dry_run) return status;
  options.newest_id = total->newest_id;
  options.limit = TRILHA_DISMISS_BATCH;
  total->dismissed = 0;
  trilha_dismiss_counts batch = {0};
  do {
    status = trilha_dead_letters_dismiss_in(call->log, &options, call->in.status, &batch, error);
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
    status = trilha_dead_letters_dismiss_in(call->log, &options, in->status, &counts, error);
  }
  trilha_view_dismissed(&call->members, &counts, in->dry_run);
  return status;
}
