/* seal/follow: how a relay or a consumer keeps the database in step with the erasure ledger, without an operator. */
#include "base/store_url.h"
#include "seal/ledger.h"
#include "store/restore.h"

trilha_status trilha_sealer_follow_ledger(trilha_sealer *sealer, trilha_text user, bool changed, int64_t *ret_count,
                                          trilha_ledger_check *ret_check, trilha_error *err) {
  trilha_error found = {0}, failure = {0};
  *ret_count = 0;
  const trilha_status status = trilha_sealer_check_ledger(sealer, ret_check, &found);
  if (sealer->ledger == NULL || !(ret_check->has_work || (changed && status == TRILHA_OK)))
    return trilha_error_copy(err, &found);
  /* A login that may not erase goes on if no erased value is back. */
  if (trilha_sealer_reapply(sealer, user, true, ret_count, &failure) != TRILHA_OK)
    return status == TRILHA_OK ? TRILHA_OK : trilha_error_copy(err, &failure);
  return status == TRILHA_OK ? TRILHA_OK : trilha_sealer_check_ledger(sealer, ret_check, err);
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
  trilha_store *log = sealer->parts.log;
  trilha_restore_state state = {0};
  trilha_ledger_check check = {0};
  trilha_error cause = {0};
  int64_t count = 0;
  trilha_status status = log->op->restore->state((trilha_restore_target){.log = log}, &state, &cause);
  if (status == TRILHA_UNAVAILABLE || status == TRILHA_TIMEOUT) return trilha_error_copy(err, &cause);
  if (status != TRILHA_OK || state.in_progress) return TRILHA_OK;
  pthread_mutex_lock(&sealer->mutex);
  const bool changed = trilha_restore_is_unattended(&state, sealer->followed_identity);
  const bool starts = !sealer->has_followed;
  pthread_mutex_unlock(&sealer->mutex);
  /* A copied file keeps its identity, so only the ledger can show that it lacks an erasure. */
  if (!changed && !(starts && trilha_ledger_may_have_erasures(sealer->ledger) && may_open(sealer, colony)))
    return TRILHA_OK;
  status = trilha_sealer_follow_ledger(sealer, colony, changed, &count, &check, &cause);
  trilha_ledger_log_applied(&sealer->parts.store_options.diagnostics, count);
  if (status == TRILHA_OK) {
    pthread_mutex_lock(&sealer->mutex);
    sealer->has_followed = true;
    memcpy(sealer->followed_identity, state.current_identity, sizeof sealer->followed_identity);
    pthread_mutex_unlock(&sealer->mutex);
    return TRILHA_OK;
  }
  const bool has_nothing_sealed = trilha_ledger_is_lost(&cause) && !check.has_keys;
  if (!(changed || check.is_behind) || has_nothing_sealed || !may_open(sealer, colony)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "ERASURE_NOT_APPLIED",
                          "this consumer opens sealed fields, and the database may have lost an erasure: run %s with "
                          "the keyring and the ledger. It could not apply the ledger itself: %s",
                          changed ? "`trilha restore acknowledge`" : "`trilha subject reapply`", cause.text);
}

/* --- the ledger without its log ---------------------------------------------------------------------------- */

typedef struct listing {
  trilha_json_reader *reader;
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

/* The lines of a detached copy are not production's. */
static trilha_status list_line(void *user, int64_t position, trilha_text line, bool whole, trilha_error *err) {
  listing *l = user;
  trilha_ledger_entry entry;
  if (line.size == 0) return TRILHA_OK;
  const trilha_status status = trilha_ledger_parse(l->reader, line, &entry);
  if (status != TRILHA_OK || entry.copy_depth != 0) return status;
  l->entries++;
  if (!entry.is_header) add_erasure(l, &entry, false);
  if (!entry.is_header && entry.mention.size != 0) add_erasure(l, &entry, true);
  return TRILHA_OK;
}

bool trilha_ledger_list_erasures(const char *ledger, trilha_buffer *json) {
  listing l = {.json = json};
  bool exists = false;
  if (ledger == NULL || trilha_store_url_kind(trilha_text_of(ledger)) != TRILHA_STORE_KIND_UNKNOWN) return false;
  if (trilha_json_reader_new(&l.reader, NULL) != TRILHA_OK) return false;
  trilha_buffer_add_char(json, '[');
  const trilha_status status = trilha_ledger_file_read(ledger, 0, list_line, &l, &exists, NULL);
  trilha_buffer_add_char(json, ']');
  trilha_json_reader_free(l.reader);
  return status == TRILHA_OK && l.entries != 0 && json->failed == TRILHA_OK;
}

trilha_status trilha_sealer_start_ledger(trilha_sealer *sealer, trilha_error *err) {
  trilha_ledger_check check;
  trilha_error found = {0};
  trilha_key_row index;
  if (sealer->ledger == NULL || sealer->parts.keyring == NULL) return TRILHA_OK;
  const bool is_missing =
      trilha_sealer_check_ledger(sealer, &check, &found) != TRILHA_OK && trilha_ledger_is_lost(&found);
  return is_missing && !check.has_keys ? trilha_sealer_index_row(sealer, true, &index, err) : TRILHA_OK;
}
