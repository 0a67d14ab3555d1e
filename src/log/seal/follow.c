/* seal/follow: how a relay or a consumer keeps the database in step with the erasure ledger, without an operator. */
#include <stdio.h>
#include <stdlib.h>

#include "base/store_url.h"
#include "seal/ledger.h"
#include "store/restore.h"

/* The failovers and restores of the log and of a separate key database that no process has followed yet. Each database
 * records those that were, in its state, so a change that stays unanswered is no reason to apply the ledger later. */
typedef struct changes {
  struct {
    trilha_store *store;
    char name[sizeof "followed " + sizeof(trilha_restore_state){0}.current_identity];
  } items[2];
  size_t count;
  bool restoring;
} changes;

static trilha_status note_change(trilha_store *store, changes *found, trilha_error *err) {
  TRILHA_BUFFER_SCOPED followed = {0};
  trilha_restore_state state = {0};
  trilha_status status = store->op->restore->state((trilha_restore_target){.log = store}, &state, err);
  found->restoring |= state.in_progress;
  if (status != TRILHA_OK || state.in_progress || !trilha_restore_has_new_identity(&state)) return status;
  char *name = found->items[found->count].name;
  (void)snprintf(name, sizeof found->items->name, "followed %s", state.current_identity);
  const trilha_sql_state_get_params params = {.name = trilha_text_of(name)};
  status = trilha_statement_run(store, trilha_sql_state_get_into(&params, &followed), err);
  if (followed.size == 0) found->items[found->count++].store = store;
  return status;
}

/* A key database that cannot be read is left to the check of the ledger. */
static trilha_status find_changes(trilha_sealer *sealer, changes *found, trilha_error *err) {
  trilha_store *keys = NULL;
  const trilha_status status = note_change(sealer->parts.log, found, err);
  if (sealer->key_database != NULL && trilha_sealer_key_store(sealer, &keys, NULL) == TRILHA_OK)
    (void)!note_change(keys, found, NULL);
  return status;
}

/* A process that cannot record this leaves the change to the next one. */
static void record_followed(const changes *found) {
  for (size_t i = 0; i < found->count; i++) {
    const trilha_sql_state_add_params params = {.name = trilha_text_of(found->items[i].name),
                                                .value = TRILHA_TEXT("yes")};
    (void)!trilha_statement_run(found->items[i].store, trilha_sql_state_add(&params), NULL);
  }
}

static trilha_status follow(trilha_sealer *sealer, trilha_text user, const changes *noticed, int64_t *ret_count,
                            trilha_ledger_check *ret_check, trilha_error *err) {
  trilha_error found = {0}, failure = {0};
  *ret_count = 0;
  trilha_status status = trilha_sealer_check_ledger(sealer, ret_check, &found);
  const bool applies = sealer->ledger != NULL && (noticed->count != 0 ? ret_check->has_work || status == TRILHA_OK
                                                                      : ret_check->is_detached && ret_check->has_work);
  if (!applies && status == TRILHA_OK && ret_check->has_work) (void)!trilha_erasures_catch_up(sealer, user, NULL);
  /* A login that may not erase goes on if no erased value is back. */
  if (applies && trilha_sealer_reapply(sealer, user, ret_count, &failure) != TRILHA_OK && status != TRILHA_OK)
    return trilha_error_copy(err, &failure);
  status = applies && status != TRILHA_OK ? trilha_sealer_check_ledger(sealer, ret_check, err)
                                          : trilha_error_copy(err, &found);
  if (status == TRILHA_OK && (sealer->ledger != NULL || !ret_check->erases)) record_followed(noticed);
  return status;
}

trilha_status trilha_sealer_follow_ledger(trilha_sealer *sealer, trilha_text user, int64_t *ret_count,
                                          trilha_ledger_check *ret_check, trilha_error *err) {
  changes noticed = {0};
  const trilha_status status = find_changes(sealer, &noticed, err);
  return status == TRILHA_OK ? follow(sealer, user, &noticed, ret_count, ret_check, err) : status;
}

trilha_status trilha_ledger_refuse_unexplained(trilha_sealer *sealer, trilha_error *err) {
  changes noticed = {0};
  trilha_ledger_check check = {0};
  const trilha_status status = find_changes(sealer, &noticed, err);
  if (status != TRILHA_OK || noticed.count != 0) return status;
  (void)!trilha_sealer_check_ledger(sealer, &check, &(trilha_error){0});
  return check.is_behind && !check.is_detached ? trilha_ledger_refuse_unapplied(err) : TRILHA_OK;
}

void trilha_ledger_log_applied(const trilha_diagnostics *sink, int64_t count) {
  trilha_fields fields = {0};
  if (count == 0) return;
  trilha_fields_i64(&fields, "erasures", count);
  trilha_emit(sink, TRILHA_WARNING, "seal.ledger_applied", "the database had lost erasures, which were applied again",
              &fields);
}

/* --- consumers --------------------------------------------------------------------------------------------- */

static trilha_status stop_at_colony(void *colony, const trilha_sealed_grant *grant) {
  return trilha_text_equal(grant->colonia, *(const trilha_text *)colony) ? TRILHA_CANCELLED : TRILHA_OK;
}

/* Grants that cannot be read count too. */
static bool may_open(trilha_sealer *sealer, trilha_text colony) {
  return sealer->parts.keyring != NULL &&
         trilha_sealer_grants(sealer, stop_at_colony, &colony, &(trilha_error){0}) != TRILHA_OK;
}

trilha_status trilha_sealer_follow_database(trilha_sealer *sealer, trilha_text colony, trilha_error *err) {
  if (sealer == NULL || (sealer->ledger == NULL && sealer->parts.keyring == NULL)) return TRILHA_OK;
  changes noticed = {0};
  trilha_ledger_check check = {0};
  trilha_error cause = {0};
  int64_t count = 0;
  trilha_status status = find_changes(sealer, &noticed, &cause);
  if (status == TRILHA_UNAVAILABLE || status == TRILHA_TIMEOUT) return trilha_error_copy(err, &cause);
  if (status != TRILHA_OK) return TRILHA_OK;
  if (!atomic_load(&sealer->has_started)) status = trilha_sealer_start(sealer, err);
  if (status == TRILHA_OK) atomic_store(&sealer->has_started, true);
  if (status != TRILHA_OK || noticed.restoring) return status;
  const bool changed = noticed.count != 0, starts = !atomic_load(&sealer->has_followed);
  /* A copied file keeps its identity, so only the ledger can show that it lacks an erasure. */
  if (!changed && !(starts && trilha_ledger_may_have_erasures(sealer->ledger) && may_open(sealer, colony)))
    return TRILHA_OK;
  status = follow(sealer, colony, &noticed, &count, &check, &cause);
  trilha_ledger_log_applied(&sealer->parts.store_options.diagnostics, count);
  if (status == TRILHA_OK) {
    atomic_store(&sealer->has_followed, true);
    return TRILHA_OK;
  }
  const bool has_nothing_sealed = trilha_ledger_is_lost(&cause) && !check.has_keys;
  if (!(changed || check.is_behind) || has_nothing_sealed || !may_open(sealer, colony)) return TRILHA_OK;
  if (!changed) return trilha_error_copy(err, &cause);
  return trilha_error_set(
      err, TRILHA_UNAVAILABLE, "ERASURE_NOT_APPLIED",
      "this consumer opens sealed fields, and the database may have lost an erasure: run `trilha "
      "restore acknowledge` with the keyring and the ledger. It could not apply the ledger itself: %s",
      cause.text);
}

/* --- the ledger without its log ---------------------------------------------------------------------------- */

typedef struct listing {
  trilha_buffer *json;
  size_t entries, erasures;
} listing;

static void add_erasure(listing *l, const trilha_ledger_entry *entry, bool of_mention) {
  char id[TRILHA_SUBJECT_ID_SIZE], digest[TRILHA_SUBJECT_ID_SIZE] = "";
  trilha_hex(entry->name.subject, sizeof entry->name.subject, id);
  if (of_mention) trilha_hex(entry->mention.digest, sizeof entry->mention.digest, digest);
  trilha_buffer_add_format(l->json, "%s[\"%s%s\",%lld,", l->erasures++ == 0 ? "" : ",", id, digest,
                           (long long)entry->erased_ms * 1000);
  trilha_json_write_string(l->json, trilha_text_of(entry->key_store));
  trilha_buffer_add_char(l->json, ']');
}

static trilha_status list_entry(void *user, const trilha_ledger_entry *entry, trilha_error *err) {
  listing *l = user;
  l->entries++;
  if (!entry->is_header) add_erasure(l, entry, false);
  if (!entry->is_header && entry->mention.size != 0) add_erasure(l, entry, true);
  return TRILHA_OK;
}

bool trilha_ledger_list_erasures(const char *ledger, trilha_buffer *json) {
  listing l = {.json = json};
  trilha_ledger_reading reading = {.visit = list_entry, .user = &l, .of_original = true};
  if (ledger == NULL || trilha_store_url_kind(trilha_text_of(ledger)) != TRILHA_STORE_KIND_UNKNOWN) return false;
  trilha_sealer without_log = {.ledger = strdup(ledger)};
  trilha_buffer_add_char(json, '[');
  const bool is_read = without_log.ledger != NULL && trilha_ledger_read(&without_log, &reading, NULL) == TRILHA_OK;
  trilha_buffer_add_char(json, ']');
  free(without_log.ledger);
  return is_read && !reading.cut && l.entries != 0 && json->failed == TRILHA_OK;
}
