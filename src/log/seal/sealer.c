/* seal/sealer: a sealer's life and configuration, and which key store it uses.
 *
 * Locks and ownership: the threads of a handle share its sealer; seal_internal.h says what the mutex guards. The sealer
 * borrows the log. It opens a separate key or ledger database without the mutex, and closes it when it is freed. */
#include <stdio.h>
#include <stdlib.h>

#include "audit/audit.h"
#include "seal/seal_internal.h"
#include "store/operator.h"

/* In the log's state: the key database's detachments minus the log's, when the log first sealed. Absent: 0. */
#define COPIED_KEYS "key_store_detached"

void trilha_seal_scratch_done(trilha_seal_scratch *scratch) {
  trilha_aead_done(&scratch->aead);
  trilha_json_reader_free(scratch->reader);
  scratch->reader = NULL;
  trilha_buffer_done(&scratch->bytes);
  trilha_buffer_done(&scratch->associated);
  trilha_buffer_done(&scratch->values);
  trilha_buffer_done(&scratch->edits);
  trilha_buffer_done(&scratch->text);
}

/* A NULL or empty value leaves the setting as it is. */
static trilha_status set_text(char **setting, const char *value, const char *suffix, trilha_error *err) {
  TRILHA_BUFFER_SCOPED text = {0};
  if (value == NULL || value[0] == '\0') return TRILHA_OK;
  trilha_buffer_add_string(&text, value);
  trilha_buffer_add_string(&text, suffix);
  char *copy = text.failed == TRILHA_OK ? trilha_buffer_take(&text, NULL) : NULL;
  if (copy == NULL) return trilha_error_no_memory(err);
  free(*setting);
  *setting = copy;
  return TRILHA_OK;
}

trilha_status trilha_sealer_configure(trilha_sealer *sealer, const trilha_sealing_options *options, trilha_error *err) {
  if (atomic_load(&sealer->in_use))
    return trilha_error_set(err, TRILHA_USAGE, "SEALING_IN_USE",
                            "this handle has used its key store already: configure sealing directly after opening");
  if (options->key_cache_max != 0)
    sealer->cache.capacity =
        options->key_cache_max < TRILHA_KEY_CACHE_MAX ? options->key_cache_max : TRILHA_KEY_CACHE_MAX;
  trilha_status status = set_text(&sealer->key_database, options->key_database, "", err);
  return status == TRILHA_OK ? set_text(&sealer->ledger, options->erasure_ledger, "", err) : status;
}

static const char *variable(const trilha_sealer_parts *parts, const char *name) {
  const char *value = parts->lookup == NULL ? NULL : parts->lookup(parts->lookup_user, name);
  return value != NULL ? value : getenv(name);
}

trilha_status trilha_sealer_new(const trilha_sealer_parts *parts, trilha_sealer **ret_sealer, trilha_error *err) {
  static const char file[] = "file:";
  const trilha_sealing_options defaults = {.key_database = variable(parts, "TRILHA_KEY_DATABASE"),
                                           .erasure_ledger = variable(parts, "TRILHA_ERASURE_LEDGER"),
                                           .key_cache_max = TRILHA_KEY_CACHE_DEFAULT};
  trilha_sealer *sealer = calloc(1, sizeof *sealer);
  if (sealer == NULL) return trilha_error_no_memory(err);
  pthread_mutex_init(&sealer->mutex, NULL);
  sealer->parts = *parts;
  sealer->parts.keyring_source = NULL;
  sealer->parts.lookup = NULL;
  trilha_status status = TRILHA_OK;
  /* A server has clients on several machines, whose default files would each lack the others' erasures. */
  if (strcmp(parts->log->op->kind(parts->log), "sqlite") == 0 && parts->keyring_source != NULL &&
      strncmp(parts->keyring_source, file, strlen(file)) == 0)
    status = set_text(&sealer->ledger, parts->keyring_source + strlen(file), TRILHA_LEDGER_SUFFIX, err);
  if (status == TRILHA_OK) status = trilha_sealer_configure(sealer, &defaults, err);
  if (status == TRILHA_OK)
    *ret_sealer = sealer;
  else
    trilha_sealer_free(sealer);
  return status;
}

void trilha_sealer_free(trilha_sealer *sealer) {
  if (sealer == NULL) return;
  trilha_store *key_store = atomic_load(&sealer->key_store), *ledger_store = atomic_load(&sealer->ledger_store);
  if (ledger_store != NULL) ledger_store->op->close(ledger_store);
  if (key_store != NULL) key_store->op->close(key_store);
  trilha_key_cache_clear(&sealer->cache);
  trilha_hmac_key_free(sealer->index);
  trilha_buffer_done(&sealer->ledger_tail);
  trilha_buffer_done(&sealer->kinds);
  trilha_buffer_done(&sealer->grants);
  trilha_buffer_done(&sealer->requirements);
  pthread_mutex_destroy(&sealer->mutex);
  free(sealer->key_database);
  free(sealer->ledger);
  free(sealer);
}

trilha_status trilha_sealer_need_keyring(const trilha_sealer *sealer, trilha_error *err) {
  if (sealer != NULL && sealer->parts.keyring != NULL) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_INVALID, "REDACTION_KEY_MISSING",
                          "sealed fields need the root keys, and no keyring was given: open with a keyring");
}

trilha_status trilha_sealer_audit(trilha_sealer *sealer, const trilha_audit_entry *entry, trilha_error *err) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_store *log = sealer->parts.log;
  trilha_audit_row row;
  trilha_status status = trilha_audit_row_build(entry, &arena, &row, err);
  if (status != TRILHA_OK) return status;
  return log->op->audit_insert(log, &row, trilha_deadline_in_ms(TRILHA_SEAL_STORE_MS), err);
}

/* --- the key store ----------------------------------------------------------------------------------------- */

trilha_status trilha_sealer_open_store(trilha_sealer *sealer, const char *url, trilha_store *_Atomic *slot,
                                       trilha_store **ret_store, trilha_error *err) {
  *ret_store = atomic_load(slot);
  if (*ret_store != NULL) return TRILHA_OK;
  trilha_store *opened = NULL;
  trilha_store_options options = sealer->parts.store_options;
  options.url = trilha_text_of(url);
  const trilha_status status = sealer->parts.open_store(&options, &opened, err);
  if (status != TRILHA_OK) return status;
  if (atomic_compare_exchange_strong(slot, ret_store, opened))
    *ret_store = opened;
  else
    opened->op->close(opened); /* another thread was faster */
  return TRILHA_OK;
}

static trilha_status count_detachments(trilha_store *store, int64_t *ret_times, trilha_error *err) {
  int64_t times = 0;
  const trilha_statement_call call = trilha_sql_log_detached_into(&times);
  const trilha_status status = trilha_statement_on_log(store, call, err);
  *ret_times = times;
  return status;
}

trilha_status trilha_sealer_copy_depth(trilha_sealer *sealer, int64_t *ret_depth, trilha_error *err) {
  trilha_store *keys = NULL;
  const trilha_status status = trilha_sealer_key_store(sealer, &keys, err);
  return status == TRILHA_OK ? count_detachments(keys, ret_depth, err) : status;
}

/* Reads which key store the log uses; with an id, a log that has none gets that one. */
static trilha_status read_binding(trilha_store *log, const char *id, trilha_buffer *bound, trilha_error *err) {
  const trilha_sql_key_store_bind_params params = {.id = trilha_text_of(id)};
  trilha_buffer_clear(bound);
  return trilha_statement_run(
      log, id == NULL ? trilha_sql_key_store_bound_into(bound) : trilha_sql_key_store_bind_into(&params, bound), err);
}

typedef struct detachments {
  int64_t log, keys;
} detachments;

static trilha_status count_both(trilha_store *log, trilha_store *keys, detachments *ret_times, trilha_error *err) {
  const trilha_status status = count_detachments(log, &ret_times->log, err);
  return status == TRILHA_OK ? count_detachments(keys, &ret_times->keys, err) : status;
}

/* A log may be created beside a detached key database, as a new service in staging is. */
static trilha_status note_copied_keys(trilha_store *log, trilha_store *keys, trilha_error *err) {
  detachments times = {0};
  char lead[24];
  const trilha_status status = count_both(log, keys, &times, err);
  if (status != TRILHA_OK || times.keys <= times.log) return status;
  (void)snprintf(lead, sizeof lead, "%lld", (long long)(times.keys - times.log));
  const trilha_sql_state_add_params params = {.name = TRILHA_TEXT(COPIED_KEYS), .value = trilha_text_of(lead)};
  const trilha_statement_call call = trilha_sql_state_add(&params);
  return trilha_statement_run(log, call, err);
}

/* Each copy of the log needs a copy of the key database, so the two are detached equally often. A copy would otherwise
 * erase, rewrap and create keys in its original's key database. An original would write its new keys to the copy's, and
 * its erasures would leave the real keys. */
static trilha_status require_own_keys(trilha_store *log, trilha_store *keys, trilha_error *err) {
  TRILHA_BUFFER_SCOPED bound = {0}, lead = {0};
  const trilha_sql_state_get_params params = {.name = TRILHA_TEXT(COPIED_KEYS)};
  const trilha_statement_call call = trilha_sql_state_get_into(&params, &lead);
  detachments times = {0};
  trilha_status status = count_both(log, keys, &times, err);
  if (status != TRILHA_OK || times.log + times.keys == 0) return status;
  status = read_binding(log, NULL, &bound, err); /* first, because it is written last */
  if (status == TRILHA_OK) status = trilha_statement_run(log, call, err);
  if (status != TRILHA_OK) return status;
  const int64_t expected = times.log + (lead.size == 0 ? 0 : strtoll(lead.data, NULL, 10));
  if (times.log == 0 && bound.size != 0 && times.keys > expected)
    return trilha_error_set(err, TRILHA_USAGE, "KEY_DATABASE_MISMATCH",
                            "%s is a detached copy, and this log is not: set key_database (TRILHA_KEY_DATABASE) to the "
                            "original or, if this log is a copy too, run `trilha restore detach --store URL` on it",
                            keys->op->display_url(keys));
  if (times.keys >= expected) return TRILHA_OK;
  return trilha_error_set(
      err, TRILHA_USAGE, "KEY_DATABASE_MISMATCH",
      "this log is a copy, and %s may hold its original's keys: set key_database "
      "(TRILHA_KEY_DATABASE) to a copy of it, and run `trilha restore detach --store URL` on that copy. It "
      "was detached %lld times and needs %lld; --force detaches a copy again",
      keys->op->display_url(keys), (long long)times.keys, (long long)expected);
}

trilha_status trilha_sealer_key_store(trilha_sealer *sealer, trilha_store **ret_store, trilha_error *err) {
  atomic_store(&sealer->in_use, true);
  *ret_store = sealer->parts.log;
  if (sealer->key_database == NULL) return TRILHA_OK;
  trilha_status status = trilha_sealer_open_store(sealer, sealer->key_database, &sealer->key_store, ret_store, err);
  if (status != TRILHA_OK) trilha_error_while(err, "opening the key database");
  if (status != TRILHA_OK || atomic_load(&sealer->owns_keys)) return status;
  status = require_own_keys(sealer->parts.log, *ret_store, err);
  if (status == TRILHA_OK) atomic_store(&sealer->owns_keys, true);
  return status;
}

trilha_status trilha_sealer_index_row(trilha_sealer *sealer, bool create, trilha_key_row *ret_row, trilha_error *err) {
  static const trilha_key_name nobody = {0};
  TRILHA_BUFFER_SCOPED bound = {0}, rows = {0}, batch = {0};
  TRILHA_AEAD_SCOPED aead = {0};
  trilha_store *store = NULL;
  trilha_status status = trilha_sealer_key_store(sealer, &store, err);
  /* The binding is read first because it is written last. */
  if (status == TRILHA_OK) status = read_binding(sealer->parts.log, NULL, &bound, err);
  if (status == TRILHA_OK) status = trilha_key_rows_of(store, &nobody, &rows, err);
  create = create && bound.size == 0;
  if (status == TRILHA_OK && create && rows.size == 0) {
    status = trilha_ledger_resume(sealer, err);
    if (status == TRILHA_OK) status = trilha_key_rows_of(store, &nobody, &rows, err);
  }
  if (status == TRILHA_OK && create && rows.size == 0) {
    const trilha_keyring *keyring = sealer->parts.keyring;
    const trilha_wrapping wrapping = trilha_wrapping_of(keyring, trilha_keyring_newest_kid(keyring));
    status = trilha_key_batch_add_new(&batch, &wrapping, &aead, &nobody, err);
    if (status == TRILHA_OK) status = trilha_key_batch_run(store, trilha_sql_keys_insert, &batch, &rows, err);
    if (status == TRILHA_OK && rows.size != 0) trilha_ledger_start(sealer, TRILHA_ITEMS(trilha_key_row, &rows));
  }
  if (status != TRILHA_OK) return status;
  *ret_row = rows.size == 0 ? (trilha_key_row){0} : *TRILHA_ITEMS(trilha_key_row, &rows);
  const trilha_key_name_text name = trilha_key_name_format(&ret_row->name);
  if (create && store != sealer->parts.log) status = note_copied_keys(sealer->parts.log, store, err);
  if (status == TRILHA_OK && create) status = read_binding(sealer->parts.log, name.id, &bound, err);
  if (status != TRILHA_OK || bound.size == 0 || strcmp(bound.data, name.id) == 0) return status;
  return trilha_error_set(err, TRILHA_USAGE, "KEY_DATABASE_MISMATCH",
                          "the subject keys of this log are not in %s: set key_database (TRILHA_KEY_DATABASE) as "
                          "its other processes do, or restore it",
                          store->op->display_url(store));
}
