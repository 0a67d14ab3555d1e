/* lib/restore: the calls of trilha/restore.h that look inside a handle. */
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
