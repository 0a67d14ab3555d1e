/* lib/restore: the calls of trilha/restore.h that look inside a handle. */
#include "base/copy_question.h"
#include "base/error.h"
#include "lib/handle.h"
#include "lifecycle/lifecycle.h"
#include "outbox/outbox.h"

static trilha_status apply_erasures(void *user, const trilha_restore_step *step, int64_t *count, trilha_error *err) {
  const trilha *handle = user;
  if (step->dry_run) {
    const bool needs_ledger = strcmp(step->action, "started") != 0 && !step->accept_ledger_loss;
    return needs_ledger ? trilha_sealer_check_finish(handle->sealer, err) : TRILHA_OK;
  }
  return trilha_sealer_restore(handle->sealer, step->action, step->user, step->reason, step->accept_ledger_loss, count,
                               err);
}

trilha_status trilha_restore_of_log(trilha *handle, trilha_restore **ret_restore, trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  return trilha_restore_new((trilha_restore_target){.log = handle->store},
                            (trilha_restore_erasures){apply_erasures, handle}, ret_restore, error);
}

trilha_status trilha_restore_of_outbox(trilha_outbox *outbox, trilha_restore **ret_restore, trilha_error *error) {
  if (outbox == NULL) return trilha_outbox_missing(error, "the outbox");
  return trilha_restore_new((trilha_restore_target){.outbox = outbox->store}, (trilha_restore_erasures){0}, ret_restore,
                            error);
}

trilha_status trilha_restore_parts(const char *url, trilha_restore_part_visit visit, void *user, trilha_error *error) {
  if (url == NULL || visit == NULL) return trilha_outbox_missing(error, "url and visit");
  trilha_outbox *database = NULL;
  trilha_status status = trilha_handle_open_database(url, 0, &database, error);
  if (status == TRILHA_OK) status = database->store->op->restore->parts(database->store, visit, user, error);
  trilha_outbox_close(database);
  return status;
}

typedef struct copy_search {
  const char *url;
  bool found;
} copy_search;

/* An outbox that cannot be read is left to the erasure, which reports it. */
static trilha_status note_copied_outbox(void *user, bool is_log, const char *schema) {
  copy_search *search = user;
  trilha_outbox *outbox = NULL;
  trilha_restore_state state = {0};
  if (is_log || search->found) return TRILHA_OK;
  trilha_status status =
      trilha_outbox_open(&(trilha_outbox_options){.url = search->url, .schema = schema}, &outbox, NULL);
  if (status == TRILHA_OK)
    status = outbox->store->op->restore->state((trilha_restore_target){.outbox = outbox->store}, &state, NULL);
  trilha_outbox_close(outbox);
  search->found = state.is_copy;
  return status == TRILHA_NO_MEMORY ? status : TRILHA_OK;
}

/* A log that only records erasures may have no events and no addresses, so its outboxes are asked too. */
trilha_status trilha_handle_refuse_copy(trilha *handle, trilha_error *err) {
  trilha_restore_state state = {0};
  trilha_status status = handle->store->op->restore->state((trilha_restore_target){.log = handle->store}, &state, err);
  copy_search search = {handle->store_url, state.is_copy};
  if (status == TRILHA_OK) status = trilha_restore_parts(search.url, note_copied_outbox, &search, err);
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  if (status != TRILHA_OK || !search.found) return status;
  return trilha_error_set(err, TRILHA_CONFLICT, "COPY_HELD", "nothing was changed: " TRILHA_COPY_MUST_NOT_ERASE);
}
