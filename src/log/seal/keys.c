/* seal/keys: fetches and creates subject keys, through the cache.
 *
 * A cached key is used only while the last check of the key store and the ledger began less than TRILHA_SEAL_REFRESH_MS
 * ago. A check that finds an erasure or a restore clears the cache. TRILHA_ERASURE_BOUND_MS rests on both. */
#include <stdlib.h>

#include "base/fault.h"
#include "seal/seal_internal.h"

/* An erasure writes the ledger just before the key store; a publish that comes between waits for it. */
enum { ENSURE_TRIES = 100, ENSURE_PAUSE_MS = 20 };

static int compare_names(const void *a, const void *b) {
  return memcmp(a, b, sizeof(trilha_key_name));
}

/* --- checking for erasures --------------------------------------------------------------------------------- */

typedef struct check {
  int64_t began_ns;
  trilha_key_row witness;
  bool witness_lost;
  char epoch[33];
  uint64_t ledger_version;
  bool ledger_read;
  trilha_buffer erased;
} check;

static trilha_status keep_state(void *user, const trilha_text *columns, trilha_error *err) {
  check *c = user;
  if (columns[0].size != 0 && columns[0].size < sizeof c->epoch) memcpy(c->epoch, columns[0].data, columns[0].size);
  c->witness_lost = c->witness.created_at[0] != '\0' && columns[1].data == NULL;
  return TRILHA_OK;
}

static trilha_status keep_name(void *user, const trilha_ledger_entry *entry, trilha_error *err) {
  trilha_buffer_append(user, &entry->name, sizeof entry->name);
  return trilha_buffer_check(user, err);
}

static trilha_status check_ledger(const char *path, check *c, trilha_error *err) {
  const uint64_t known = c->ledger_version;
  trilha_status status = trilha_ledger_version(path, &c->ledger_version, err);
  if (status != TRILHA_OK || c->ledger_version == known) return status;
  c->ledger_read = true;
  status = trilha_ledger_read(path, keep_name, &c->erased, err);
  if (status == TRILHA_OK && c->erased.size != 0)
    qsort(c->erased.data, TRILHA_ITEM_COUNT(trilha_key_name, &c->erased), sizeof(trilha_key_name), compare_names);
  return status;
}

static trilha_status run_check(trilha_sealer *sealer, check *c, trilha_error *err) {
  const trilha_key_name_text name = trilha_key_name_format(&c->witness.name);
  const trilha_subject_call call = {.query = TRILHA_KEYS_STATE,
                                    .parameters = {trilha_text_of(name.subject), trilha_text_of(name.id)},
                                    .parameter_count = 2,
                                    .visit = keep_state,
                                    .user = c};
  trilha_store *store = NULL;
  trilha_status status = trilha_sealer_key_store(sealer, &store, err);
  if (status == TRILHA_OK) status = store->op->subjects(store, &call, err);
  return status == TRILHA_OK && sealer->ledger != NULL ? check_ledger(sealer->ledger, c, err) : status;
}

/* With the mutex. */
static void apply_check(trilha_sealer *sealer, check *c) {
  if (c->began_ns <= sealer->keys_checked_ns) return; /* a later check finished first */
  if (c->ledger_version != sealer->ledger_version && !c->ledger_read) return;
  sealer->keys_checked_ns = c->began_ns;
  if (!c->witness_lost && c->ledger_version == sealer->ledger_version && strcmp(c->epoch, sealer->epoch) == 0) return;
  trilha_key_cache_clear(&sealer->cache);
  sealer->generation++;
  memcpy(sealer->epoch, c->epoch, sizeof c->epoch);
  if (c->witness_lost) {
    sealer->witness = (trilha_key_row){0};
    trilha_hmac_key_free(sealer->index);
    sealer->index = NULL;
  }
  if (!c->ledger_read) return;
  const trilha_buffer replaced = sealer->erased;
  sealer->erased = c->erased;
  c->erased = replaced;
  sealer->ledger_version = c->ledger_version;
}

/* Takes the mutex at a moment when the cache may be used. On failure the mutex is not held. */
static trilha_status lock_fresh(trilha_sealer *sealer, trilha_error *err) {
  const int64_t now_ns = trilha_clock_monotonic_ns();
  pthread_mutex_lock(&sealer->mutex);
  while (sealer->keys_checked_ns == 0 ||
         now_ns - sealer->keys_checked_ns >= TRILHA_SEAL_REFRESH_MS * INT64_C(1000000)) {
    check c = {.began_ns = now_ns, .witness = sealer->witness, .ledger_version = sealer->ledger_version};
    pthread_mutex_unlock(&sealer->mutex);
    trilha_status status = run_check(sealer, &c, err);
    if (status == TRILHA_OK) {
      pthread_mutex_lock(&sealer->mutex);
      apply_check(sealer, &c);
    }
    trilha_buffer_done(&c.erased);
    if (status != TRILHA_OK) return status;
  }
  return TRILHA_OK;
}

/* With the mutex. */
static void note_witness(trilha_sealer *sealer, const trilha_key_row *row) {
  if (strcmp(row->created_at, sealer->witness.created_at) >= 0) sealer->witness = *row;
}

/* Unwraps a row that was read during `generation`, lets the ledger overrule it, and caches the result. */
static trilha_status admit(trilha_sealer *sealer, trilha_aead *aead, const trilha_key_row *row, uint64_t generation,
                           trilha_subject_key *ret_key, trilha_error *err) {
  trilha_status status = trilha_key_unwrap(sealer->parts.keyring, aead, row, ret_key, err);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&sealer->mutex);
  const size_t erased = TRILHA_ITEM_COUNT(trilha_key_name, &sealer->erased);
  if (ret_key->state != TRILHA_KEY_ERASED && erased != 0 &&
      bsearch(&row->name, sealer->erased.data, erased, sizeof row->name, compare_names) != NULL)
    *ret_key = (trilha_subject_key){.name = row->name, .state = TRILHA_KEY_IN_LEDGER};
  if (generation == sealer->generation && ret_key->state < TRILHA_KEY_NO_ROOT) {
    trilha_key_cache_put(&sealer->cache, ret_key);
    note_witness(sealer, row);
  }
  pthread_mutex_unlock(&sealer->mutex);
  return TRILHA_OK;
}

/* --- subject ids ------------------------------------------------------------------------------------------- */

/* Leaves sealer->index NULL when nothing was ever sealed and `create` is false. */
static trilha_status load_index(trilha_sealer *sealer, bool create, trilha_error *err) {
  TRILHA_AEAD_SCOPED aead = {0};
  trilha_key_row row;
  trilha_subject_key key;
  trilha_status status = trilha_sealer_need_keyring(sealer, err);
  if (status == TRILHA_OK) status = trilha_sealer_index_row(sealer, create, &row, err);
  if (status != TRILHA_OK || row.wrapped[0] == '\0') return status;
  status = trilha_key_unwrap(sealer->parts.keyring, &aead, &row, &key, err);
  if (status != TRILHA_OK) return status;
  if (key.state != TRILHA_KEY_LIVE)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "ROOT_KEY_MISSING",
                            "the subject keys are wrapped by the root key '%s', and this keyring has %s of that name: "
                            "restart with the keyring that the other processes use; if it is lost, run `trilha subject "
                            "rotate --abandon-lost`",
                            row.kid, key.state == TRILHA_KEY_NO_ROOT ? "no key" : "a different key");
  trilha_hmac_key *index = trilha_hmac_key_new((trilha_text){(const char *)key.secret, sizeof key.secret});
  explicit_bzero(&key, sizeof key);
  if (index == NULL) return trilha_error_no_memory(err);
  pthread_mutex_lock(&sealer->mutex);
  trilha_hmac_key_free(sealer->index);
  sealer->index = index;
  note_witness(sealer, &row);
  pthread_mutex_unlock(&sealer->mutex);
  return TRILHA_OK;
}

/* As lock_fresh(), once the keyring and the key store are known to be the right ones. */
static trilha_status lock_with_index(trilha_sealer *sealer, bool create, trilha_error *err) {
  trilha_status status = trilha_sealer_need_keyring(sealer, err);
  if (status == TRILHA_OK) status = lock_fresh(sealer, err);
  if (status != TRILHA_OK || sealer->index != NULL) return status;
  pthread_mutex_unlock(&sealer->mutex);
  status = load_index(sealer, create, err);
  return status == TRILHA_OK ? lock_fresh(sealer, err) : status;
}

trilha_status trilha_keys_subject(trilha_sealer *sealer, trilha_text spelled, bool create, trilha_key_name *ret_subject,
                                  trilha_error *err) {
  unsigned char mac[TRILHA_SHA256_SIZE];
  trilha_status status = lock_with_index(sealer, create, err);
  if (status != TRILHA_OK) return status;
  const bool indexed = sealer->index != NULL, hashed = indexed && trilha_hmac_key_sign(sealer->index, spelled, mac);
  pthread_mutex_unlock(&sealer->mutex);
  if (!indexed)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "SUBJECT_NOT_FOUND", "the key store holds no subject at all");
  if (!hashed) return trilha_error_no_memory(err);
  *ret_subject = (trilha_key_name){0};
  memcpy(ret_subject->subject, mac, sizeof ret_subject->subject);
  return TRILHA_OK;
}

/* --- a key to open with ------------------------------------------------------------------------------------ */

trilha_status trilha_keys_load(trilha_sealer *sealer, trilha_aead *aead, trilha_key_name *names, size_t count,
                               trilha_error *err) {
  TRILHA_BUFFER_SCOPED batch = {0}, rows = {0};
  trilha_subject_key key;
  trilha_store *store = NULL;
  qsort(names, count, sizeof *names, compare_names);
  trilha_status status = lock_fresh(sealer, err);
  if (status != TRILHA_OK) return status;
  const uint64_t generation = sealer->generation;
  for (size_t i = 0; i < count; i++) {
    key.name = names[i];
    if ((i != 0 && trilha_key_name_equal(&names[i - 1], &names[i])) ||
        trilha_key_cache_get(&sealer->cache, &key, false))
      continue;
    trilha_buffer_add_format(&batch, "%c[\"%s\"]", batch.size == 0 ? '[' : ',',
                             trilha_key_name_format(&names[i]).subject);
  }
  pthread_mutex_unlock(&sealer->mutex);
  status = trilha_sealer_key_store(sealer, &store, err);
  if (status == TRILHA_OK && (batch.size != 0 || batch.failed != TRILHA_OK))
    status = trilha_key_batch_run(store, TRILHA_KEYS_LIVE, &batch, &rows, err);
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_ITEM_COUNT(trilha_key_row, &rows); i++)
    status = admit(sealer, aead, &TRILHA_ITEMS(const trilha_key_row, &rows)[i], generation, &key, err);
  explicit_bzero(&key, sizeof key);
  return status;
}

trilha_status trilha_keys_get(trilha_sealer *sealer, trilha_aead *aead, trilha_sealed_page *page,
                              trilha_subject_key *key, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  uint64_t generation = 0;
  for (;;) {
    status = lock_with_index(sealer, false, err);
    if (status != TRILHA_OK) return status;
    generation = sealer->generation;
    const bool cached = trilha_key_cache_get(&sealer->cache, key, false);
    pthread_mutex_unlock(&sealer->mutex);
    if (cached) return TRILHA_OK;
    if (page == NULL || page->marked) break;
    status = trilha_keys_prefetch(sealer, page, err);
    if (status != TRILHA_OK) return status;
  }
  TRILHA_BUFFER_SCOPED rows = {0};
  trilha_store *store = NULL;
  status = trilha_sealer_key_store(sealer, &store, err);
  if (status == TRILHA_OK) status = trilha_key_rows_of(store, &key->name, &rows, err);
  if (status != TRILHA_OK) return status;
  const trilha_key_row *row = trilha_key_rows_find(&rows, &key->name);
  key->state = TRILHA_KEY_MISSING;
  return row == NULL ? TRILHA_OK : admit(sealer, aead, row, generation, key, err);
}

/* --- keys to seal with ------------------------------------------------------------------------------------- */

static int compare_subjects(const trilha_key_name *a, const trilha_key_name *b) {
  return memcmp(a->subject, b->subject, sizeof a->subject);
}

static int compare_wanted(const void *a, const void *b) {
  return compare_subjects(&(*(trilha_subject_key *const *)a)->name, &(*(trilha_subject_key *const *)b)->name);
}

/* Offers a new key for each subject; the store keeps it only if the subject has none. */
static trilha_status fetch_or_create(trilha_sealer *sealer, trilha_aead *aead, trilha_subject_key **keys, size_t count,
                                     uint64_t generation, trilha_error *err) {
  TRILHA_BUFFER_SCOPED batch = {0}, rows = {0};
  trilha_store *store = NULL;
  trilha_wrapping wrapping;
  trilha_status status = trilha_sealer_key_store(sealer, &store, err);
  if (status == TRILHA_OK) status = trilha_sealer_wrapping(sealer, &wrapping, err);
  qsort((void *)keys, count, sizeof(void *), compare_wanted);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    if (i == 0 || compare_subjects(&keys[i - 1]->name, &keys[i]->name) != 0)
      status = trilha_key_batch_add_new(&batch, &wrapping, aead, &keys[i]->name, err);
  if (status == TRILHA_OK && TRILHA_FAULT("seal.key.before_store"))
    status = trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
  if (status == TRILHA_OK) status = trilha_key_batch_run(store, TRILHA_KEYS_ENSURE, &batch, &rows, err);
  if (status == TRILHA_OK && TRILHA_FAULT("seal.key.after_store"))
    status = trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
  if (status != TRILHA_OK || rows.size == 0) return status;
  const size_t found = TRILHA_ITEM_COUNT(trilha_key_row, &rows);
  const trilha_key_row *row = TRILHA_ITEMS(const trilha_key_row, &rows);
  qsort(rows.data, found, sizeof *row, compare_names); /* a row begins with its name */
  for (size_t i = 0, at = 0; status == TRILHA_OK && i < count && at < found; i++) {
    while (at < found && compare_subjects(&row[at].name, &keys[i]->name) < 0) at++;
    if (at == found || compare_subjects(&row[at].name, &keys[i]->name) != 0) continue;
    if (i != 0 && compare_subjects(&keys[i - 1]->name, &keys[i]->name) == 0)
      *keys[i] = *keys[i - 1];
    else
      status = admit(sealer, aead, &row[at], generation, keys[i], err);
  }
  return status;
}

/* Moves the keys that are still wanted to the front, and returns their number. */
static size_t still_wanted(trilha_subject_key **keys, size_t count, const trilha_key_cache *cache) {
  size_t wanted = 0;
  for (size_t i = 0; i < count; i++) {
    trilha_subject_key *key = keys[i];
    if (key->state != TRILHA_KEY_MISSING && key->state != TRILHA_KEY_IN_LEDGER) continue;
    if (cache != NULL && trilha_key_cache_get(cache, key, true)) continue;
    keys[i] = keys[wanted];
    keys[wanted++] = key;
  }
  return wanted;
}

trilha_status trilha_keys_ensure(trilha_sealer *sealer, trilha_aead *aead, trilha_subject_key **keys, size_t count,
                                 trilha_error *err) {
  for (int tries = 0; count != 0 && tries < ENSURE_TRIES; tries++) {
    if (tries != 0) trilha_clock_sleep_ms(ENSURE_PAUSE_MS);
    trilha_status status = lock_fresh(sealer, err);
    if (status != TRILHA_OK) return status;
    const uint64_t generation = sealer->generation;
    count = still_wanted(keys, count, &sealer->cache);
    pthread_mutex_unlock(&sealer->mutex);
    if (count != 0) status = fetch_or_create(sealer, aead, keys, count, generation, err);
    if (status != TRILHA_OK) return status;
    count = still_wanted(keys, count, NULL);
  }
  return TRILHA_OK;
}
