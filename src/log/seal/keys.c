/* seal/keys: fetches and creates subject keys, through the cache.
 *
 * A cached key is used only while the last check of the key store and the ledger began less than TRILHA_SEAL_REFRESH_MS
 * ago. A check that finds an erasure or a restore clears the cache. TRILHA_ERASURE_BOUND_MS rests on both.
 *
 * Only the ledger's tail is read: the key store records up to where it has applied the ledger, and a restore takes that
 * mark back with it. */
#include <stdlib.h>

#include "base/fault.h"
#include "seal/ledger.h"

/* --- checking for erasures --------------------------------------------------------------------------------- */

typedef struct tail_entry {
  trilha_key_name name;
  int64_t erased_ms;
} tail_entry;

typedef struct check {
  int64_t began_ns;
  trilha_key_row witness;
  bool witness_lost;
  char epoch[33];
  trilha_ledger_mark applied, from, to; /* by the key store; and of the tail */
  bool tail_read;
  trilha_buffer tail;
} check;

static trilha_status keep_state(void *user, const trilha_sql_keys_state_row *row, trilha_error *err) {
  check *c = user;
  if (row->epoch.size != 0 && row->epoch.size < sizeof c->epoch) memcpy(c->epoch, row->epoch.data, row->epoch.size);
  c->witness_lost = c->witness.created_at[0] != '\0' && row->key_id.data == NULL;
  c->applied = trilha_ledger_mark_parse(row->ledger_keys);
  return TRILHA_OK;
}

static trilha_status keep_entry(void *user, const trilha_ledger_entry *entry, trilha_error *err) {
  const tail_entry kept = {entry->name, entry->erased_ms};
  if (!entry->is_header) trilha_buffer_append(user, &kept, sizeof kept);
  return trilha_buffer_check(user, err);
}

static trilha_status check_ledger(trilha_sealer *sealer, check *c, trilha_error *err) {
  trilha_ledger_reading reading = {.after = c->to, .visit = keep_entry, .user = &c->tail};
  trilha_status status = TRILHA_OK;
  if (trilha_ledger_mark_equal(c->applied, c->from)) {
    status = trilha_ledger_read(sealer, &reading, err);
    if (status != TRILHA_OK || !reading.exists || trilha_ledger_mark_equal(reading.last, c->to)) return status;
  }
  if (!reading.exists || !trilha_ledger_mark_equal(c->to, c->applied)) {
    trilha_buffer_clear(&c->tail);
    reading.after = c->applied;
    status = trilha_ledger_read(sealer, &reading, err);
  }
  trilha_items_sort(&c->tail, sizeof(tail_entry));
  c->to = reading.last;
  c->tail_read = true;
  return status;
}

static trilha_status run_check(trilha_sealer *sealer, check *c, trilha_error *err) {
  const trilha_key_name_text name = trilha_key_name_format(&c->witness.name);
  const trilha_sql_keys_state_params params = {.subject_id = trilha_text_of(name.subject),
                                               .key_id = trilha_text_of(name.id)};
  const trilha_statement_call call = trilha_sql_keys_state(&params, keep_state, c);
  trilha_store *store = NULL;
  trilha_status status = trilha_sealer_key_store(sealer, &store, err);
  if (status == TRILHA_OK) status = trilha_statement_run(store, call, err);
  return status == TRILHA_OK && sealer->ledger != NULL ? check_ledger(sealer, c, err) : status;
}

/* With the mutex. */
static void apply_check(trilha_sealer *sealer, check *c) {
  if (c->began_ns <= sealer->keys_checked_ns) return; /* a later check finished first */
  sealer->keys_checked_ns = c->began_ns;
  if (!c->witness_lost && !c->tail_read && strcmp(c->epoch, sealer->epoch) == 0) return;
  trilha_key_cache_clear(&sealer->cache);
  sealer->generation++;
  memcpy(sealer->epoch, c->epoch, sizeof c->epoch);
  atomic_store(&sealer->registered, false);
  if (c->witness_lost) {
    sealer->witness = (trilha_key_row){0};
    trilha_hmac_key_free(sealer->index);
    sealer->index = NULL;
  }
  if (!c->tail_read) return;
  const trilha_buffer replaced = sealer->ledger_tail;
  sealer->ledger_tail = c->tail;
  c->tail = replaced;
  sealer->ledger_from = c->applied;
  sealer->ledger_to = c->to;
}

/* Takes the mutex at a moment when the cache may be used. On failure the mutex is not held. */
static trilha_status lock_fresh(trilha_sealer *sealer, trilha_error *err) {
  const int64_t now_ns = trilha_clock_monotonic_ns();
  pthread_mutex_lock(&sealer->mutex);
  while (sealer->keys_checked_ns == 0 ||
         now_ns - sealer->keys_checked_ns >= TRILHA_SEAL_REFRESH_MS * INT64_C(1000000)) {
    check c = {.began_ns = now_ns, .witness = sealer->witness, .from = sealer->ledger_from, .to = sealer->ledger_to};
    pthread_mutex_unlock(&sealer->mutex);
    trilha_status status = run_check(sealer, &c, err);
    if (status == TRILHA_OK) {
      pthread_mutex_lock(&sealer->mutex);
      apply_check(sealer, &c);
    }
    trilha_buffer_done(&c.tail);
    if (status != TRILHA_OK) return status;
  }
  return TRILHA_OK;
}

/* With the mutex. */
static void note_witness(trilha_sealer *sealer, const trilha_key_row *row) {
  if (strcmp(row->created_at, sealer->witness.created_at) >= 0) sealer->witness = *row;
}

static void note_erasure(trilha_subject_key *key, const trilha_key_name *erased, int64_t erased_ms) {
  if (erased_ms <= key->erased_ms) return;
  key->erased_ms = erased_ms;
  memcpy(key->erased_id, erased->id, sizeof key->erased_id);
}

/* With the mutex. Adds the subject's erasures, from its rows and from the ledger. */
static void note_erasures(const trilha_sealer *sealer, const trilha_key_row *rows, size_t count,
                          trilha_subject_key *key) {
  size_t entries = 0;
  const tail_entry *entry = trilha_items_of_subject(&sealer->ledger_tail, sizeof *entry, &key->name, &entries);
  for (size_t i = 0; i < count; i++)
    note_erasure(key, &rows[i].name, trilha_seal_time_ms(trilha_text_of(rows[i].erased_at)));
  for (size_t i = 0; i < entries; i++) {
    key->unapplied |= !trilha_erasure_is_applied(rows, count, &entry[i].name, entry[i].erased_ms);
    note_erasure(key, &entry[i].name, entry[i].erased_ms);
  }
}

/* Fills in `key` from sorted rows that were read during `generation`, and caches it. If no row matches, the key is
 * missing, and has only the subject's erasures. */
static trilha_status admit(trilha_sealer *sealer, trilha_aead *aead, const trilha_buffer *rows, trilha_key_match match,
                           uint64_t generation, trilha_subject_key *key, trilha_error *err) {
  size_t count = 0;
  const trilha_key_row *own = trilha_items_of_subject(rows, sizeof *own, &key->name, &count), *row = NULL;
  for (size_t i = 0; i < count; i++)
    if (match == TRILHA_MATCH_NAME ? trilha_key_name_equal(&own[i].name, &key->name) : own[i].erased_at[0] == '\0')
      row = &own[i];
  *key = (trilha_subject_key){.name = key->name};
  const trilha_status status = row == NULL ? TRILHA_OK : trilha_key_unwrap(sealer->parts.keyring, aead, row, key, err);
  if (status != TRILHA_OK) return status;
  if (row == NULL && match == TRILHA_MATCH_SUBJECT) key->state = TRILHA_KEY_ERASED; /* no key has the id 0 */
  pthread_mutex_lock(&sealer->mutex);
  note_erasures(sealer, own, count, key);
  if (generation == sealer->generation && (key->state == TRILHA_KEY_LIVE || key->state == TRILHA_KEY_ERASED)) {
    trilha_key_cache_put(&sealer->cache, key);
    if (row != NULL) note_witness(sealer, row);
  }
  pthread_mutex_unlock(&sealer->mutex);
  return TRILHA_OK;
}

/* Reads the rows of sorted names from the key store. */
static trilha_status read_rows(trilha_sealer *sealer, const trilha_key_name *names, size_t count, trilha_buffer *rows,
                               trilha_error *err) {
  trilha_store *store = NULL;
  const trilha_status status = trilha_sealer_key_store(sealer, &store, err);
  return status == TRILHA_OK ? trilha_key_rows_of_all(store, names, count, rows, err) : status;
}

/* --- subject ids ------------------------------------------------------------------------------------------- */

/* Leaves sealer->index NULL when nothing was ever sealed and `create` is false. */
static trilha_status load_index(trilha_sealer *sealer, bool create, trilha_error *err) {
  TRILHA_AEAD_SCOPED aead = {0};
  trilha_key_row row;
  trilha_subject_key key;
  trilha_status status = trilha_sealer_need_keyring(sealer, err);
  if (status == TRILHA_OK) status = trilha_sealer_start(sealer, err);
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

trilha_status trilha_keys_tenant(trilha_sealer *sealer, trilha_text tenant_id, bool create,
                                 trilha_key_name *ret_subject, trilha_error *err) {
  TRILHA_BUFFER_SCOPED blank = {0};
  trilha_buffer_add_text(&blank, tenant_id);
  trilha_buffer_add_char(&blank, '\0');
  const trilha_status status = trilha_buffer_check(&blank, err);
  return status == TRILHA_OK ? trilha_keys_subject(sealer, trilha_buffer_text(&blank), create, ret_subject, err)
                             : status;
}

/* --- a key to open with ------------------------------------------------------------------------------------ */

trilha_status trilha_keys_load(trilha_sealer *sealer, trilha_aead *aead, trilha_key_name *names, size_t count,
                               trilha_error *err) {
  TRILHA_BUFFER_SCOPED rows = {0};
  trilha_subject_key key;
  size_t wanted = 0;
  qsort(names, count, sizeof *names, trilha_key_name_compare);
  trilha_status status = lock_fresh(sealer, err);
  if (status != TRILHA_OK) return status;
  const uint64_t generation = sealer->generation;
  for (size_t i = 0; i < count; i++) {
    key.name = names[i];
    if ((wanted == 0 || !trilha_key_name_equal(&names[wanted - 1], &names[i])) &&
        !trilha_key_cache_get(&sealer->cache, &key, TRILHA_MATCH_NAME))
      names[wanted++] = names[i];
  }
  pthread_mutex_unlock(&sealer->mutex);
  status = read_rows(sealer, names, wanted, &rows, err);
  for (size_t i = 0; status == TRILHA_OK && i < wanted; i++) {
    key.name = names[i];
    status = admit(sealer, aead, &rows, TRILHA_MATCH_NAME, generation, &key, err);
  }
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
    const bool cached = trilha_key_cache_get(&sealer->cache, key, TRILHA_MATCH_NAME);
    pthread_mutex_unlock(&sealer->mutex);
    if (cached) return TRILHA_OK;
    if (page == NULL || page->marked) break;
    status = trilha_keys_prefetch(sealer, page, err);
    if (status != TRILHA_OK) return status;
  }
  TRILHA_BUFFER_SCOPED rows = {0};
  status = read_rows(sealer, &key->name, 1, &rows, err);
  return status == TRILHA_OK ? admit(sealer, aead, &rows, TRILHA_MATCH_NAME, generation, key, err) : status;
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
  if (status == TRILHA_OK) status = trilha_key_batch_run(store, trilha_sql_keys_insert, &batch, &rows, err);
  if (status == TRILHA_OK && TRILHA_FAULT("seal.key.after_store"))
    status = trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
  trilha_items_sort(&rows, sizeof(trilha_key_row));
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    if (i != 0 && compare_subjects(&keys[i - 1]->name, &keys[i]->name) == 0)
      *keys[i] = *keys[i - 1];
    else
      status = admit(sealer, aead, &rows, TRILHA_MATCH_LIVE, generation, keys[i], err);
  return status;
}

/* Moves the keys that are still wanted to the front, and returns their number. */
static size_t still_wanted(trilha_subject_key **keys, size_t count, const trilha_key_cache *cache) {
  size_t wanted = 0;
  for (size_t i = 0; i < count; i++) {
    trilha_subject_key *key = keys[i];
    if (key->state != TRILHA_KEY_MISSING) continue;
    if (cache != NULL && trilha_key_cache_get(cache, key, TRILHA_MATCH_LIVE)) continue;
    keys[i] = keys[wanted];
    keys[wanted++] = key;
  }
  return wanted;
}

trilha_status trilha_keys_ensure(trilha_sealer *sealer, trilha_aead *aead, trilha_subject_key **keys, size_t count,
                                 trilha_error *err) {
  enum { TRIES = 3 }; /* an erasure can commit between the insert of a key and its read */
  if (count != 0 && !atomic_load(&sealer->registered)) {
    const trilha_status status = trilha_reseal_register(sealer, err);
    if (status != TRILHA_OK) return status;
    atomic_store(&sealer->registered, true);
  }
  for (int tries = 0; count != 0 && tries < TRIES; tries++) {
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

/* --- values from before an erasure ------------------------------------------------------------------------- */

trilha_status trilha_key_shred_if_covered(trilha_subject_key *key, int64_t enqueued_us, trilha_error *err) {
  if (enqueued_us == 0 || key->erased_ms == 0 || key->state == TRILHA_KEY_SHREDDED ||
      enqueued_us / 1000 > key->erased_ms + TRILHA_ERASURE_SKEW_MS)
    return TRILHA_OK;
  if (key->unapplied) return trilha_ledger_refuse_unapplied(err);
  memcpy(key->name.id, key->erased_id, sizeof key->name.id);
  key->state = TRILHA_KEY_SHREDDED;
  const trilha_status status = trilha_seal_random(key->secret, sizeof key->secret, err);
  trilha_key_derive(key, TRILHA_USE_ENVELOPE, NULL, key->cipher);
  return status;
}

/* Fills in the erasures of a subject and of its tenant. If either is not cached, both are read. */
static trilha_status read_erasures(trilha_sealer *sealer, trilha_aead *aead, trilha_subject_key both[2],
                                   trilha_error *err) {
  TRILHA_BUFFER_SCOPED rows = {0};
  const int first = compare_subjects(&both[0].name, &both[1].name) > 0;
  const trilha_key_name names[2] = {both[first].name, both[!first].name};
  trilha_status status = lock_fresh(sealer, err);
  if (status != TRILHA_OK) return status;
  const uint64_t generation = sealer->generation;
  const bool cached = trilha_key_cache_get(&sealer->cache, &both[0], TRILHA_MATCH_SUBJECT) &&
                      trilha_key_cache_get(&sealer->cache, &both[1], TRILHA_MATCH_SUBJECT);
  pthread_mutex_unlock(&sealer->mutex);
  if (cached) return TRILHA_OK;
  status = read_rows(sealer, names, 2, &rows, err);
  for (size_t i = 0; status == TRILHA_OK && i < 2; i++) {
    memset(both[i].name.id, 0, sizeof both[i].name.id);
    status = admit(sealer, aead, &rows, TRILHA_MATCH_SUBJECT, generation, &both[i], err);
  }
  return status;
}

trilha_status trilha_keys_check_enqueued(trilha_sealer *sealer, trilha_aead *aead, trilha_text tenant_id,
                                         int64_t enqueued_us, trilha_subject_key *key, trilha_error *err) {
  trilha_subject_key both[2] = {{.name = key->name}};
  trilha_status status = trilha_keys_tenant(sealer, tenant_id, true, &both[1].name, err);
  if (status == TRILHA_OK) status = read_erasures(sealer, aead, both, err);
  for (size_t i = 0; status == TRILHA_OK && i < 2 && key->state != TRILHA_KEY_SHREDDED; i++) {
    status = trilha_key_shred_if_covered(&both[i], enqueued_us, err);
    if (status == TRILHA_OK && both[i].state == TRILHA_KEY_SHREDDED) *key = both[i];
  }
  explicit_bzero(both, sizeof both);
  return status;
}
