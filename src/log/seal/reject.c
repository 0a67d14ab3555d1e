/* seal/reject: records in the ledger that erasures were made in a copy, so that no process or restore applies them. */
#include "seal/ledger.h"
#include "store/restore.h"

static void add_rejection(const trilha_key_name *name, int64_t erased_ms, trilha_buffer *lines) {
  trilha_ledger_entry header = {
      .is_header = true, .rejects = true, .key_store = "none", .name = *name, .erased_ms = erased_ms};
  trilha_ledger_format(lines, &header);
}

/* Loading keeps only the latest erasure of each key, so this leaves earlier ones for the next call. */
static trilha_status list_pending(trilha_erasures *list, trilha_buffer *lines, int64_t *count, trilha_error *err) {
  TRILHA_BUFFER_SCOPED mentions = {0};
  trilha_status status = trilha_erasures_load(list, (trilha_ledger_mark){0}, err);
  if (status == TRILHA_OK) status = trilha_ledger_require_present(list, err);
  if (status == TRILHA_OK) status = trilha_erasures_examine(list, NULL, err);
  for (size_t i = 0; status == TRILHA_OK && i < trilha_erasures_size(list); i++) {
    const trilha_erasure_item *item = trilha_erasures_at(list, i);
    if (!item->key_left) continue;
    add_rejection(&item->entry.name, item->entry.erased_ms, lines);
    ++*count;
  }
  if (status == TRILHA_OK && *count == 0) status = trilha_mentions_only_in_ledger(list, &mentions, err);
  for (size_t i = 0; i < TRILHA_ITEM_COUNT(trilha_erased_mention, &mentions); i++, ++*count) {
    const trilha_erased_mention *erased = &TRILHA_ITEMS(const trilha_erased_mention, &mentions)[i];
    add_rejection(&erased->name, erased->erased_ms, lines);
  }
  return status;
}

/* A log that has sealed nothing lacks every erasure that a copy made under a key store of its own. */
static trilha_status choose_key_store(trilha_erasures *list, bool *ret_any, trilha_error *err) {
  trilha_ledger_match match;
  *ret_any = list->index.wrapped[0] != '\0';
  if (*ret_any) return TRILHA_OK;
  const trilha_status status = trilha_ledger_match_log(list->sealer, &match, err);
  list->store = trilha_key_name_format(&match.erasing.name);
  *ret_any = match.erasing.wrapped[0] != '\0';
  return status;
}

/* A detached copy or a backup lacks its original's later erasures, which are real. */
static trilha_status require_original(const trilha_erasures *list, trilha_error *err) {
  trilha_store *log = list->sealer->parts.log;
  trilha_restore_state state = {0};
  const trilha_status status = log->op->restore->state((trilha_restore_target){.log = log}, &state, err);
  if (status != TRILHA_OK || !(state.in_progress || list->copy_depth != 0)) return status;
  return trilha_error_set(
      err, TRILHA_CONFLICT, "COPY_HELD",
      "this database is a detached copy or is being restored, so the erasures that it lacks may be real: "
      "apply them with `trilha subject reapply`. Only the original can reject erasures");
}

trilha_status trilha_sealer_reject(trilha_sealer *sealer, trilha_text user, trilha_text reason, int64_t *ret_count,
                                   trilha_error *err) {
  TRILHA_ERASURES_SCOPED list = {0};
  *ret_count = 0;
  trilha_status status = trilha_ledger_need(sealer, err);
  if (status == TRILHA_OK) status = trilha_erasures_open(&list, sealer, err);
  if (status == TRILHA_OK) status = require_original(&list, err);
  if (status == TRILHA_OK) status = trilha_erasures_check_rights(&list, err);
  for (int64_t count = 1; status == TRILHA_OK && count != 0;) {
    TRILHA_BUFFER_SCOPED lines = {0};
    bool any = false;
    count = 0;
    status = choose_key_store(&list, &any, err);
    if (status == TRILHA_OK && any) status = list_pending(&list, &lines, &count, err);
    if (status == TRILHA_OK && count != 0)
      status = trilha_ledger_audit(sealer, "trilha.ledger.rejected", user, reason, count, err);
    if (status == TRILHA_OK) status = trilha_ledger_append(sealer, &lines, err);
    if (status == TRILHA_OK) *ret_count += count;
  }
  /* The marks move past the rejected lines, which the previous release would otherwise apply at its start. */
  return status == TRILHA_OK && *ret_count != 0 ? trilha_erasures_catch_up(sealer, user, err) : status;
}
