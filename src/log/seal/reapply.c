/* seal/reapply: compares the ledger with the databases, and completes the erasures that a crash or a restore left
 * undone. */
#include <stdlib.h>

#include "seal/ledger.h"
#include "store/restore.h"

#define CHECKED_RESTORE "ledger_checked" /* in the log's state: when the restore began whose ledger was checked */

enum { RUNNING_MS = 30000 }; /* an erasure that is younger may still be running */

/* The list holds only pending erasures. */
static trilha_status complete(const trilha_erasures *list, trilha_text user, trilha_error *err) {
  trilha_status status = trilha_mentions_apply(list, err);
  if (status != TRILHA_OK || list->items.size == 0) return status;
  const trilha_subject_request request = {.user = user};
  status = trilha_erasures_audit(list, 0, &request, "Deleted", "trilha.erasure.reapplied", err);
  if (status == TRILHA_OK) status = trilha_erasures_destroy(list, 0, true, err);
  if (status == TRILHA_OK) trilha_erasures_wait();
  if (status == TRILHA_OK) status = trilha_erasures_reseal(list, err);
  return status == TRILHA_OK ? trilha_erasures_append_tombstones(list, err) : status;
}

/* While the key store lacked an erasure, a process without the ledger may have sealed an older message under another
 * key of the subject or of the tenant. That key goes into the ledger too. */
static trilha_status examine_with_other_keys(trilha_erasures *list, trilha_error *err) {
  TRILHA_BUFFER_SCOPED lines = {0};
  trilha_status status = trilha_erasures_examine(list, &lines, err);
  if (status == TRILHA_OK) status = trilha_erasures_tenant_keys(list, &lines, err);
  if (status != TRILHA_OK || (lines.size == 0 && lines.failed == TRILHA_OK)) return status;
  status = trilha_erasures_check_rights(list, err);
  if (status == TRILHA_OK) status = trilha_ledger_append(list->sealer, &lines, err);
  if (status == TRILHA_OK) status = trilha_erasures_load(list, list->reading.after, err);
  return status == TRILHA_OK ? trilha_erasures_examine(list, NULL, err) : status;
}

trilha_status trilha_erasures_catch_up(trilha_sealer *sealer, trilha_text user, trilha_error *err) {
  TRILHA_ERASURES_SCOPED list = {0};
  trilha_status status = trilha_erasures_open(&list, sealer, err);
  if (status == TRILHA_OK) status = trilha_erasures_load_tail(&list, err);
  if (status == TRILHA_OK) status = examine_with_other_keys(&list, err);
  if (status != TRILHA_OK) return status;
  trilha_erasures_keep_pending(&list);
  const size_t pending = trilha_erasures_size(&list);
  const int64_t running_since_ms = trilha_clock_wall_us() / 1000 - RUNNING_MS;
  for (size_t i = 0; i < pending; i++) {
    trilha_erasure_item *item = trilha_erasures_at(&list, i);
    if (item->entry.erased_ms > running_since_ms) *item = (trilha_erasure_item){0};
  }
  trilha_erasures_keep_pending(&list);
  status = complete(&list, user, err);
  return status == TRILHA_OK && trilha_erasures_size(&list) == pending ? trilha_erasures_mark_applied(&list, err)
                                                                       : status;
}

/* --- the ledger's state ------------------------------------------------------------------------------------ */

/* For a list that was loaded from the beginning. An empty file or table is not a ledger: an empty ledger has a header.
 */
static const char *presence(const trilha_erasures *list) {
  if (list->has_header || list->items.size != 0) return "ok";
  if (list->has_foreign) return "foreign";
  return list->reading.exists || trilha_ledger_folder_exists(list->sealer->ledger) ? "missing" : "unreachable";
}

/* A database from before its first erasure lacks all that the ledger has for it. Errors are ignored, because an
 * installation that has never erased need not have a readable ledger. */
static void count_without_index(trilha_erasures *list, trilha_subject_keys_state *state) {
  trilha_ledger_match match;
  if (trilha_ledger_match_log(list->sealer, &match, NULL) != TRILHA_OK || match.erasing.wrapped[0] == '\0') return;
  list->store = trilha_key_name_format(&match.erasing.name);
  if (trilha_erasures_load(list, (trilha_ledger_mark){0}, NULL) != TRILHA_OK) return;
  state->ledger_state = presence(list);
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
  state->ledger_state = presence(&list);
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

#define WAY_ON                                                                                                    \
  "Supply the right one. If it is lost, `trilha subject ledger --rebuild` writes the erasures that the database " \
  "knows, and gives up the later ones"

static trilha_status require_present(const trilha_erasures *list, trilha_error *err) {
  const char *found = presence(list), *name = trilha_ledger_name(list->sealer);
  if (strcmp(found, "ok") == 0) return TRILHA_OK;
  if (strcmp(found, "foreign") == 0)
    return trilha_error_set(err, TRILHA_CONFLICT, "ERASURE_LEDGER_FOREIGN",
                            "the erasure ledger %s belongs to another installation. " WAY_ON, name);
  return trilha_error_set(err, TRILHA_USAGE, "ERASURE_LEDGER_MISSING", "the erasure ledger %s is missing. " WAY_ON,
                          name);
}

static trilha_status count_erased(void *user, const trilha_sql_keys_count_row *row, trilha_error *err) {
  int64_t *erased = user;
  for (size_t i = 0; row->kid.data == NULL && i < row->count.size; i++)
    *erased = *erased * 10 + (row->count.data[i] - '0');
  return TRILHA_OK;
}

/* Once the ledger is applied, the key store has all its keys. More than those show that it is an old copy. */
static trilha_status require_complete(trilha_erasures *list, trilha_error *err) {
  TRILHA_BUFFER_SCOPED unlisted = {0};
  int64_t erased = 0;
  const trilha_statement_call call = trilha_sql_keys_count(count_erased, &erased);
  trilha_status status = trilha_statement_run(list->keys, call, err);
  if (status == TRILHA_OK) status = trilha_erasures_load(list, (trilha_ledger_mark){0}, err);
  if (status == TRILHA_OK) status = trilha_mentions_only_in_store(list, &unlisted, err);
  if (status != TRILHA_OK || (erased <= (int64_t)trilha_erasures_size(list) && unlisted.size == 0)) return status;
  return trilha_error_set(
      err, TRILHA_CONFLICT, "ERASURE_LEDGER_INCOMPLETE",
      "the erasure ledger %s lacks erasures that the database has, so it may lack later ones too. " WAY_ON,
      trilha_ledger_name(list->sealer));
}

/* --- applying all of it ------------------------------------------------------------------------------------ */

typedef enum occasion { OPERATOR_ASKS, RESTORE_BEGINS, PROCESS_FOLLOWS } occasion;

/* A backup from before the first erasure or sealed event cannot show that a ledger ever existed, yet its outboxes may
 * have the payloads of people who were erased later. An installation that has never erased looks the same. So this
 * refuses nothing, says nothing without a keyring, a ledger or a sealed type, and warns a relay only on evidence. */
static trilha_status warn_without_ledger(trilha_sealer *sealer, occasion when, trilha_error *err) {
  TRILHA_BUFFER_SCOPED kinds = {0}, message = {0};
  trilha_ledger_match match = {0};
  trilha_status status = trilha_sealer_kinds(sealer, &kinds, err);
  if (status == TRILHA_OK && sealer->ledger != NULL) status = trilha_ledger_match_log(sealer, &match, err);
  if (status != TRILHA_OK || match.header.wrapped[0] != '\0') return status;
  if (kinds.size == 0 && sealer->ledger == NULL && sealer->parts.keyring == NULL) return TRILHA_OK;
  const char *name = trilha_ledger_name(sealer);
  const bool may_be_own = match.has_erasure && match.is_unidentified;
  if (may_be_own)
    trilha_buffer_add_format(&message,
                             "the erasures in the ledger %s were not applied, because this database has no registered "
                             "type to identify it by. If they are its own, the data is back: erase those people again",
                             name);
  else
    trilha_buffer_add_format(
        &message,
        "no erasure ledger was found %s%s for this database. If nobody was erased after the "
        "backup, %s. Otherwise their data is back: supply the ledger, and run "
        "`trilha subject reapply` before the workers start",
        name == NULL ? "or configured" : "at ", name == NULL ? "" : name,
        kinds.size == 0 ? "that is fine" : "create it with `trilha subject ledger --rebuild --reason TEXT`");
  const bool warns = when != PROCESS_FOLLOWS || may_be_own;
  status = trilha_buffer_check(&message, err);
  if (status == TRILHA_OK)
    trilha_emit(&sealer->parts.store_options.diagnostics, warns ? TRILHA_WARNING : TRILHA_INFO, "seal.ledger_absent",
                message.data, &(trilha_fields){0});
  return status;
}

static trilha_status reapply(trilha_sealer *sealer, trilha_text user, occasion when, int64_t *ret_count,
                             trilha_error *err) {
  TRILHA_ERASURES_SCOPED list = {0};
  *ret_count = 0;
  trilha_status status = trilha_erasures_open(&list, sealer, err);
  if (status == TRILHA_OK && list.index.wrapped[0] == '\0' && sealer->ledger != NULL) {
    status = trilha_ledger_recover_index(sealer, when == RESTORE_BEGINS, err);
    if (status == TRILHA_OK) status = trilha_erasures_open(&list, sealer, err);
  }
  if (status != TRILHA_OK) return status;
  if (list.index.wrapped[0] == '\0') return warn_without_ledger(sealer, when, err);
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
  status = require_present(&list, err);
  if (status == TRILHA_OK && list.reading.cut)
    trilha_emit(&sealer->parts.store_options.diagnostics, TRILHA_WARNING, "seal.ledger_cut",
                "the erasure ledger ends in part of a line: if it is a copy, it is incomplete, so copy it again "
                "and run `trilha subject reapply`",
                &fields);
  if (status == TRILHA_OK) status = examine_with_other_keys(&list, err);
  if (status != TRILHA_OK) return status;
  trilha_erasures_keep_pending(&list);
  status = complete(&list, user, err);
  if (status == TRILHA_OK) *ret_count = (int64_t)trilha_erasures_size(&list);
  /* These commits also wait until a synchronous standby has what an earlier attempt did. */
  if (status == TRILHA_OK) status = trilha_erasures_mark_applied(&list, err);
  if (status == TRILHA_OK) status = trilha_lost_keys_locate(sealer, err);
  return status == TRILHA_OK ? require_complete(&list, err) : status;
}

trilha_status trilha_sealer_reapply(trilha_sealer *sealer, trilha_text user, bool for_relay, int64_t *ret_count,
                                    trilha_error *err) {
  trilha_ledger_check check;
  trilha_error found = {0};
  /* Outboxes wait for the ledger of a log that has sealed nothing too, so an operator must not be told of success. */
  if (!for_relay && trilha_sealer_check_ledger(sealer, &check, &found) != TRILHA_OK && trilha_ledger_is_lost(&found) &&
      !check.has_keys && !check.is_behind)
    return trilha_error_copy(err, &found);
  return reapply(sealer, user, for_relay ? PROCESS_FOLLOWS : OPERATOR_ASKS, ret_count, err);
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
static trilha_status check_without_index(trilha_sealer *sealer, trilha_ledger_check *check, trilha_error *err) {
  TRILHA_BUFFER_SCOPED kinds = {0};
  trilha_ledger_match match = {0};
  trilha_status status = trilha_sealer_kinds(sealer, &kinds, err);
  check->erases = kinds.size != 0;
  if (status == TRILHA_OK && sealer->ledger != NULL) status = trilha_ledger_match_log(sealer, &match, err);
  check->has_work = check->is_behind = match.erasing.wrapped[0] != '\0';
  const bool may_be_own = match.has_erasure && match.is_unidentified;
  check->erases |= check->is_behind || may_be_own;
  if (status != TRILHA_OK || !check->erases || match.header.wrapped[0] != '\0') return status;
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
  if (status == TRILHA_OK) status = require_present(list, err);
  if (status == TRILHA_OK) status = trilha_mentions_only_in_ledger(list, &mentions, err);
  if (status == TRILHA_OK) status = trilha_erasures_load_tail(list, err);
  if (status == TRILHA_OK) status = trilha_erasures_examine(list, NULL, err);
  if (status != TRILHA_OK) return status;
  trilha_erasures_keep_pending(list);
  check->is_behind = mentions.size != 0;
  check->has_work = check->is_behind || trilha_erasures_size(list) != 0;
  for (size_t i = 0; i < trilha_erasures_size(list); i++) check->is_behind |= trilha_erasures_at(list, i)->key_left;
  return check->is_behind ? TRILHA_OK : require_complete(list, err);
}

trilha_status trilha_sealer_check_ledger(trilha_sealer *sealer, trilha_ledger_check *ret_check, trilha_error *err) {
  TRILHA_ERASURES_SCOPED list = {0};
  *ret_check = (trilha_ledger_check){0};
  trilha_status status = trilha_erasures_open(&list, sealer, err);
  if (status == TRILHA_OK)
    status = list.index.wrapped[0] == '\0' ? check_without_index(sealer, ret_check, err)
                                           : check_with_index(&list, ret_check, err);
  if (status != TRILHA_OK || !ret_check->is_behind) return status;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "ERASURE_NOT_APPLIED",
                          "the database lacks an erasure that its ledger has: run `trilha subject reapply`");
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
  if (status == TRILHA_OK) status = require_present(&list, err);
  return status == TRILHA_OK ? require_complete(&list, err) : status;
}

trilha_status trilha_sealer_restore(trilha_sealer *sealer, const char *step, trilha_text user, trilha_text reason,
                                    bool accept_loss, int64_t *count, trilha_error *err) {
  const bool begins = strcmp(step, "started") == 0;
  trilha_error own = {0};
  int64_t applied = 0;
  bool checked = false;
  trilha_status status = reapply(sealer, user, begins ? RESTORE_BEGINS : OPERATOR_ASKS, &applied, &own);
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
