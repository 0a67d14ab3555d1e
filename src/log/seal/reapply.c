/* seal/reapply: compares the ledger with the databases, and completes the erasures that a crash or a restore left
 * undone. */
#include <stdlib.h>

#include "base/copy_question.h"
#include "seal/ledger.h"
#include "store/restore.h"

#define CHECKED_RESTORE "ledger_checked" /* in the log's state: when the restore began whose ledger was checked */

enum { RUNNING_MS = 30000 }; /* an erasure that is younger may still be running */

/* The list holds only pending erasures. */
static trilha_status complete(const trilha_erasures *list, trilha_text user, trilha_error *err) {
  if (list->items.size == 0) return TRILHA_OK;
  const trilha_subject_request request = {.user = user};
  trilha_status status = trilha_erasures_audit(list, 0, &request, "Deleted", "trilha.erasure.reapplied", err);
  if (status == TRILHA_OK) status = trilha_erasures_destroy(list, 0, true, err);
  if (status == TRILHA_OK) trilha_erasures_wait();
  if (status == TRILHA_OK) status = trilha_erasures_reseal(list, err);
  return status == TRILHA_OK ? trilha_erasures_append_tombstones(list, err) : status;
}

/* While the key store lacked an erasure, a process without the ledger may have sealed an older message under another
 * key of the subject or of the tenant. That key goes into the ledger too, but a copy must first be answered. */
static trilha_status examine_with_other_keys(trilha_erasures *list, bool is_answered, trilha_error *err) {
  trilha_store *log = list->sealer->parts.log;
  trilha_restore_state state = {0};
  TRILHA_BUFFER_SCOPED lines = {0};
  trilha_status status = trilha_erasures_examine(list, &lines, err);
  if (status == TRILHA_OK) status = trilha_erasures_tenant_keys(list, &lines, err);
  if (status != TRILHA_OK || (lines.size == 0 && lines.failed == TRILHA_OK)) return status;
  if (!is_answered) status = log->op->restore->state((trilha_restore_target){.log = log}, &state, err);
  if (state.is_copy) return trilha_error_set(err, TRILHA_CONFLICT, "COPY_HELD", TRILHA_COPY_MUST_NOT_ERASE);
  if (status == TRILHA_OK) status = trilha_erasures_check_rights(list, err);
  if (status == TRILHA_OK) status = trilha_ledger_append(list->sealer, &lines, err);
  if (status == TRILHA_OK) status = trilha_erasures_load(list, list->reading.after, err);
  return status == TRILHA_OK ? trilha_erasures_examine(list, NULL, err) : status;
}

trilha_status trilha_erasures_catch_up(trilha_sealer *sealer, trilha_text user, trilha_error *err) {
  TRILHA_ERASURES_SCOPED list = {0};
  trilha_status status = trilha_erasures_open(&list, sealer, err);
  if (status != TRILHA_OK || list.index.wrapped[0] == '\0') return status;
  status = trilha_erasures_load_tail(&list, err);
  if (status == TRILHA_OK) status = trilha_erasures_examine(&list, NULL, err);
  if (status != TRILHA_OK) return status;
  trilha_erasures_keep_pending(&list);
  const size_t pending = trilha_erasures_size(&list);
  const int64_t running_since_ms = trilha_clock_wall_us() / 1000 - RUNNING_MS;
  for (size_t i = 0; i < pending; i++) {
    trilha_erasure_item *item = trilha_erasures_at(&list, i);
    if (item->key_left || item->entry.erased_ms > running_since_ms) *item = (trilha_erasure_item){0};
  }
  trilha_erasures_keep_pending(&list);
  status = complete(&list, user, err);
  return status == TRILHA_OK && trilha_erasures_size(&list) == pending ? trilha_erasures_mark_applied(&list, err)
                                                                       : status;
}

/* --- the ledger's state ------------------------------------------------------------------------------------ */

/* A database from before its first erasure lacks all that the ledger has for it. Errors are ignored, because an
 * installation that has never erased need not have a readable ledger. */
static void count_without_index(trilha_erasures *list, trilha_subject_keys_state *state) {
  trilha_ledger_match match;
  if (trilha_ledger_match_log(list->sealer, &match, NULL) != TRILHA_OK) return;
  if (match.erasing.wrapped[0] == '\0' && list->known_id[0] == '\0') return;
  list->store = trilha_key_name_format(&match.erasing.name);
  if (trilha_erasures_load(list, (trilha_ledger_mark){0}, NULL) != TRILHA_OK) return;
  state->ledger_state = trilha_ledger_presence(list);
  state->ledger_entries = state->ledger_pending = (int64_t)trilha_erasures_size(list);
}

trilha_status trilha_erasures_count(trilha_sealer *sealer, trilha_subject_keys_state *state, trilha_error *err) {
  TRILHA_ERASURES_SCOPED list = {0};
  TRILHA_BUFFER_SCOPED kept = {0}, unlisted = {0}, unapplied = {0};
  trilha_status status = trilha_erasures_open(&list, sealer, err);
  if (status == TRILHA_OK && state->in_use) status = trilha_erasures_load(&list, (trilha_ledger_mark){0}, err);
  if (status == TRILHA_OK && !state->in_use) count_without_index(&list, state);
  state->ledger = trilha_ledger_name(sealer);
  if (status != TRILHA_OK || !state->in_use) return status;
  state->ledger_state = trilha_ledger_presence(&list);
  state->ledger_entries = (int64_t)trilha_erasures_size(&list);
  if (strcmp(state->ledger_state, "ok") != 0) return TRILHA_OK;
  status = trilha_mentions_only_in_store(&list, &unlisted, err);
  if (state->ledger_entries < state->erased || unlisted.size != 0) state->ledger_state = "incomplete";
  /* Not only the tail: a release before 0.7.0 marks a line as applied without its mention. */
  if (status == TRILHA_OK) status = trilha_mentions_only_in_ledger(&list, &unapplied, err);
  if (status == TRILHA_OK) status = trilha_erasures_load_tail(&list, err);
  if (status == TRILHA_OK) status = trilha_erasures_examine(&list, NULL, err);
  trilha_erasures_keep_pending(&list);
  state->ledger_pending = (int64_t)trilha_erasures_size(&list);
  for (size_t i = 0; i < TRILHA_ITEM_COUNT(trilha_erased_mention, &unapplied); i++)
    state->ledger_pending +=
        trilha_erasures_find(&list, &TRILHA_ITEMS(const trilha_erased_mention, &unapplied)[i].name) == NULL;
  if (status == TRILHA_OK) status = trilha_statement_run(list.keys, trilha_sql_resealed_keys_count_into(&kept), err);
  if (kept.size != 0) state->erased_keys_kept = strtoll(kept.data, NULL, 10);
  return status;
}

/* --- applying all of it ------------------------------------------------------------------------------------ */

/* `step` is that of a restore, or NULL. */
static trilha_status reapply(trilha_sealer *sealer, trilha_text user, const char *step, int64_t *ret_count,
                             trilha_error *err) {
  TRILHA_ERASURES_SCOPED list = {0};
  *ret_count = 0;
  trilha_status status = trilha_erasures_open(&list, sealer, err);
  if (status == TRILHA_OK && list.index.wrapped[0] == '\0' && sealer->ledger != NULL) {
    status = trilha_ledger_recover_index(sealer, step != NULL && strcmp(step, "started") == 0, err);
    if (status == TRILHA_OK) status = trilha_erasures_open(&list, sealer, err);
  }
  if (status != TRILHA_OK || list.index.wrapped[0] == '\0') return status;
  status = trilha_ledger_need(sealer, err);
  if (status == TRILHA_OK) status = trilha_erasures_load(&list, (trilha_ledger_mark){0}, err);
  if (status != TRILHA_OK) return status;
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "ledger", trilha_ledger_name(sealer));
  if (list.reading.skipped_copy)
    trilha_emit(&sealer->parts.store_options.diagnostics, TRILHA_WARNING, "seal.ledger_of_copy",
                "the erasure ledger has lines that a detached copy wrote, which are skipped: if that copy served as "
                "production, erase those people again",
                &fields);
  status = trilha_ledger_require_present(&list, err);
  if (status == TRILHA_OK && list.reading.cut)
    trilha_emit(&sealer->parts.store_options.diagnostics, TRILHA_WARNING, "seal.ledger_cut",
                "the erasure ledger ends in part of a line: if it is a copy, it is incomplete, so copy it again "
                "and run `trilha subject reapply`",
                &fields);
  if (status == TRILHA_OK) status = examine_with_other_keys(&list, step != NULL, err);
  if (status != TRILHA_OK) return status;
  trilha_erasures_keep_pending(&list);
  status = trilha_mentions_apply(&list, err);
  if (status == TRILHA_OK) status = complete(&list, user, err);
  if (status == TRILHA_OK) *ret_count = (int64_t)trilha_erasures_size(&list);
  /* These commits also wait until a synchronous standby has what an earlier attempt did. Without a mark, the next
   * erasure adds the key store's header. */
  if (status == TRILHA_OK && (list.has_header || *ret_count != 0)) status = trilha_erasures_mark_applied(&list, err);
  if (status == TRILHA_OK) status = trilha_lost_keys_locate(sealer, err);
  return status == TRILHA_OK ? trilha_ledger_require_complete(&list, err) : status;
}

trilha_status trilha_sealer_reapply(trilha_sealer *sealer, trilha_text user, int64_t *ret_count, trilha_error *err) {
  trilha_ledger_check check;
  trilha_error found = {0};
  /* Outboxes wait for the ledger of a log that has sealed nothing too, so an operator must not be told of success. */
  if (trilha_sealer_check_ledger(sealer, &check, &found) != TRILHA_OK && trilha_ledger_is_lost(&found) &&
      !check.has_keys && !check.is_behind)
    return trilha_error_copy(err, &found);
  return reapply(sealer, user, NULL, ret_count, err);
}

const char *trilha_sealer_ledger(const trilha_sealer *sealer) {
  return sealer->ledger;
}

bool trilha_ledger_is_lost(const trilha_error *error) {
  return strcmp(error->code, "ERASURE_LEDGER_MISSING") == 0 || strcmp(error->code, "ERASURE_LEDGER_FOREIGN") == 0 ||
         strcmp(error->code, "ERASURE_LEDGER_INCOMPLETE") == 0;
}

/* --- comparing --------------------------------------------------------------------------------------------- */

/* A database from before its first sealed value cannot show that the ledger ever existed. Its outboxes may still have
 * the payloads of people who were erased later, so a type with a subject is reason enough to ask for it. */
static trilha_status check_without_index(trilha_erasures *list, trilha_ledger_check *check, trilha_error *err) {
  trilha_sealer *sealer = list->sealer;
  TRILHA_BUFFER_SCOPED kinds = {0};
  trilha_ledger_match match = {0};
  trilha_status status = trilha_sealer_kinds(sealer, &kinds, err);
  check->erases = kinds.size != 0;
  if (status == TRILHA_OK && sealer->ledger != NULL) status = trilha_ledger_match_log(sealer, &match, err);
  check->has_work = check->is_behind = match.erasing.wrapped[0] != '\0';
  const bool may_be_own = match.has_erasure && match.is_unidentified;
  check->erases |= check->is_behind || may_be_own;
  if (status != TRILHA_OK || !check->erases) return status;
  if (list->known_id[0] != '\0' && sealer->ledger != NULL) {
    status = trilha_erasures_load(list, (trilha_ledger_mark){0}, err);
    if (status == TRILHA_OK) status = trilha_ledger_require_present(list, err);
    if (status != TRILHA_OK) check->has_work = check->is_behind = false;
    return status;
  }
  if (match.has_header) return TRILHA_OK;
  if (may_be_own)
    return trilha_error_set(err, TRILHA_CONFLICT, "ERASURE_LEDGER_FOREIGN",
                            "this database has no registered type by which the ledger %s could identify it. If its "
                            "erasures are this database's, erase those people again",
                            trilha_ledger_name(sealer));
  status = trilha_ledger_need(sealer, err);
  if (status != TRILHA_OK) return status;
  return trilha_error_set(err, TRILHA_USAGE, "ERASURE_LEDGER_MISSING",
                          "the erasure ledger %s is missing. Supply it or, if nobody was ever erased, create it with "
                          "`trilha subject ledger --rebuild --reason TEXT`",
                          trilha_ledger_name(sealer));
}

static trilha_status check_with_index(trilha_erasures *list, trilha_ledger_check *check, trilha_error *err) {
  TRILHA_BUFFER_SCOPED mentions = {0};
  check->erases = check->has_keys = true;
  trilha_status status = trilha_ledger_need(list->sealer, err);
  if (status == TRILHA_OK) status = trilha_erasures_load(list, (trilha_ledger_mark){0}, err);
  if (status == TRILHA_OK) status = trilha_ledger_require_present(list, err);
  if (status == TRILHA_OK) status = trilha_mentions_only_in_ledger(list, &mentions, err);
  if (status == TRILHA_OK) status = trilha_erasures_load_tail(list, err);
  if (status == TRILHA_OK) status = trilha_erasures_examine(list, NULL, err);
  if (status != TRILHA_OK) return status;
  trilha_erasures_keep_pending(list);
  check->is_behind = mentions.size != 0;
  check->has_work = check->is_behind || trilha_erasures_size(list) != 0;
  for (size_t i = 0; i < trilha_erasures_size(list); i++) check->is_behind |= trilha_erasures_at(list, i)->key_left;
  return check->is_behind ? TRILHA_OK : trilha_ledger_require_complete(list, err);
}

trilha_status trilha_sealer_check_ledger(trilha_sealer *sealer, trilha_ledger_check *ret_check, trilha_error *err) {
  TRILHA_ERASURES_SCOPED list = {0};
  *ret_check = (trilha_ledger_check){0};
  trilha_status status = trilha_erasures_open(&list, sealer, err);
  ret_check->is_detached = list.copy_depth != 0;
  if (status == TRILHA_OK)
    status = list.index.wrapped[0] == '\0' ? check_without_index(&list, ret_check, err)
                                           : check_with_index(&list, ret_check, err);
  return status == TRILHA_OK && ret_check->is_behind ? trilha_ledger_refuse_unapplied(err) : status;
}

trilha_status trilha_ledger_refuse_unapplied(trilha_error *err) {
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "ERASURE_NOT_APPLIED",
                          "the ledger has erasures that this database lacks. " TRILHA_LEDGER_QUESTION);
}

/* --- the steps of a restore -------------------------------------------------------------------------------- */

/* Records that the restore in progress has passed the check of the ledger or, without `put`, reads whether it has. */
static trilha_status checked_restore(trilha_store *log, bool put, bool *ret_checked, trilha_error *err) {
  TRILHA_BUFFER_SCOPED recorded = {0};
  trilha_restore_state state = {0};
  trilha_status status = log->op->restore->state((trilha_restore_target){.log = log}, &state, err);
  const trilha_sql_state_get_params wanted = {.name = TRILHA_TEXT(CHECKED_RESTORE)};
  const trilha_sql_state_put_params checked = {.name = wanted.name, .value = trilha_text_of(state.started_at)};
  const trilha_statement_call call =
      put ? trilha_sql_state_put(&checked) : trilha_sql_state_get_into(&wanted, &recorded);
  if (status == TRILHA_OK) status = trilha_statement_run(log, call, err);
  *ret_checked = state.in_progress && recorded.size != 0 && strcmp(recorded.data, state.started_at) == 0;
  return status;
}

trilha_status trilha_sealer_check_finish(trilha_sealer *sealer, trilha_error *err) {
  TRILHA_ERASURES_SCOPED list = {0};
  bool checked = false;
  trilha_status status = trilha_erasures_open(&list, sealer, err);
  if (status != TRILHA_OK || list.index.wrapped[0] == '\0') return status;
  status = checked_restore(sealer->parts.log, false, &checked, err);
  if (status != TRILHA_OK || checked) return status;
  status = trilha_ledger_need(sealer, err);
  if (status == TRILHA_OK) status = trilha_erasures_load(&list, (trilha_ledger_mark){0}, err);
  if (status == TRILHA_OK) status = trilha_ledger_require_present(&list, err);
  return status == TRILHA_OK ? trilha_ledger_require_complete(&list, err) : status;
}

trilha_status trilha_sealer_restore(trilha_sealer *sealer, const char *step, trilha_text user, trilha_text reason,
                                    bool accept_loss, int64_t *count, trilha_error *err) {
  const bool begins = strcmp(step, "started") == 0;
  trilha_error own = {0};
  int64_t applied = 0;
  bool checked = false;
  /* An acknowledgement says that nothing was lost, so it is no consent to an erasure that waits for an answer. */
  trilha_status status = strcmp(step, "acknowledged") == 0 ? trilha_ledger_refuse_unexplained(sealer, &own) : TRILHA_OK;
  if (status == TRILHA_OK) status = reapply(sealer, user, step, &applied, &own);
  *count += applied;
  if (status != TRILHA_OK && !trilha_ledger_is_lost(&own)) return trilha_error_copy(err, &own);
  if (status != TRILHA_OK && accept_loss) {
    status = trilha_ledger_audit(sealer, "trilha.ledger.loss-accepted", user, reason, 0, err);
    /* The loss is accepted even where no ledger can be written; the check of the keys goes on reporting that. */
    if (status == TRILHA_OK) (void)!trilha_sealer_rebuild_ledger(sealer, user, reason, &applied, NULL);
  } else if (status != TRILHA_OK) {
    status = begins ? TRILHA_OK : checked_restore(sealer->parts.log, false, &checked, err);
    return status != TRILHA_OK || checked ? status : trilha_error_copy(err, &own);
  }
  return status == TRILHA_OK && begins ? checked_restore(sealer->parts.log, true, &checked, err) : status;
}
