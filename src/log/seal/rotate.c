/* seal/rotate: counts the subject keys by root key, and wraps them again with the newest one. A row records its root
 * key, so a rotation needs no state of its own to resume. */
#include <stdio.h>

#include "base/fault.h"
#include "seal/seal_internal.h"

#define ROTATE_BATCH "500" /* keys of one transaction */

typedef struct census {
  const trilha_keyring *keyring;
  trilha_subject_keys_state *state;
} census;

static void count_by_root(const census *c, trilha_text kid, int64_t count) {
  if (!trilha_keyring_has(c->keyring, kid))
    c->state->missing_root += count;
  else if (!trilha_text_equal(kid, trilha_keyring_newest_kid(c->keyring)))
    c->state->old_root += count;
}

static trilha_status count_row(void *user, const trilha_text *columns, trilha_error *err) {
  const census *c = user;
  int64_t count = 0;
  for (size_t i = 0; i < columns[1].size; i++) count = count * 10 + (columns[1].data[i] - '0');
  *(columns[0].data == NULL ? &c->state->erased : &c->state->live) += count;
  if (columns[0].data != NULL) count_by_root(c, columns[0], count);
  return TRILHA_OK;
}

static trilha_status count_keys(trilha_sealer *sealer, trilha_key_row *ret_index, trilha_subject_keys_state *state,
                                trilha_error *err) {
  census c = {sealer->parts.keyring, state};
  const trilha_subject_call call = {.query = TRILHA_KEYS_COUNT, .visit = count_row, .user = &c};
  trilha_store *store = NULL;
  trilha_status status = trilha_sealer_index_row(sealer, false, ret_index, err);
  if (status != TRILHA_OK || ret_index->wrapped[0] == '\0') return status;
  state->in_use = true;
  count_by_root(&c, trilha_text_of(ret_index->kid), 1);
  status = trilha_sealer_key_store(sealer, &store, err);
  return status == TRILHA_OK ? store->op->subjects(store, &call, err) : status;
}

trilha_status trilha_sealer_check(trilha_sealer *sealer, trilha_subject_keys_state *ret_state, trilha_error *err) {
  trilha_key_row index;
  ret_state->ledger = sealer->ledger;
  trilha_status status = count_keys(sealer, &index, ret_state, err);
  if (status != TRILHA_OK || !ret_state->in_use || sealer->ledger == NULL) return status;
  return trilha_erasures_count(sealer, &index, ret_state, err);
}

/* --- rotation ---------------------------------------------------------------------------------------------- */

typedef struct rotation {
  const trilha_keyring *keyring;
  trilha_store *store;
  trilha_aead aead;
  trilha_key_name_text after; /* the last subject that was looked at; empty at first */
  bool finished;
  int64_t done;
  trilha_subject_key stuck; /* one that could not be unwrapped, if its state is set */
} rotation;

static trilha_status rotate_batch(rotation *r, trilha_error *err) {
  TRILHA_BUFFER_SCOPED rows = {0}, batch = {0};
  const trilha_subject_call stale = {.query = TRILHA_KEYS_STALE,
                                     .parameters = {trilha_keyring_newest_kid(r->keyring),
                                                    trilha_text_of(r->after.subject), TRILHA_TEXT(ROTATE_BATCH)},
                                     .parameter_count = 3};
  int64_t wrapped = 0;
  trilha_status status = trilha_key_rows_query(r->store, stale, &rows, err);
  r->finished = rows.size == 0;
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_ITEM_COUNT(trilha_key_row, &rows); i++) {
    trilha_subject_key key;
    status = trilha_key_unwrap(r->keyring, &r->aead, &TRILHA_ITEMS(const trilha_key_row, &rows)[i], &key, err);
    r->after = trilha_key_name_format(&key.name);
    if (status == TRILHA_OK && key.state == TRILHA_KEY_LIVE) {
      status = trilha_key_batch_add(&batch, r->keyring, &r->aead, &key, err);
      wrapped++;
    } else {
      r->stuck = key;
    }
    explicit_bzero(&key, sizeof key);
  }
  if (status != TRILHA_OK || wrapped == 0) return status;
  if (TRILHA_FAULT("seal.rotate.before_store"))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
  status = trilha_key_batch_run(r->store, TRILHA_KEYS_REWRAP, &batch, &rows, err);
  if (status == TRILHA_OK) r->done += wrapped;
  return status;
}

static trilha_status audit_rotation(trilha_sealer *sealer, trilha_text user, int64_t total, trilha_error *err) {
  char keys[24];
  (void)snprintf(keys, sizeof keys, "%lld", (long long)total);
  const trilha_audit_pair pair = {"keys", trilha_text_of(keys)};
  const trilha_audit_entry entry = {.entity = TRILHA_TEXT("root-key"),
                                    .entity_id = trilha_keyring_newest_kid(sealer->parts.keyring),
                                    .change_type = TRILHA_TEXT("Updated"),
                                    .action = TRILHA_TEXT("trilha.rotation.started"),
                                    .user = user,
                                    .pairs = &pair,
                                    .pair_count = 1};
  return trilha_sealer_audit(sealer, &entry, err);
}

trilha_status trilha_sealer_rotate(trilha_sealer *sealer, trilha_text audit_user, trilha_rotation_progress progress,
                                   void *user, int64_t *ret_count, trilha_error *err) {
  trilha_subject_keys_state state = {0};
  trilha_key_row index;
  rotation r = {.keyring = sealer->parts.keyring};
  *ret_count = 0;
  trilha_status status = trilha_sealer_need_keyring(sealer, err);
  if (status == TRILHA_OK) status = count_keys(sealer, &index, &state, err);
  if (status == TRILHA_OK) status = trilha_sealer_key_store(sealer, &r.store, err);
  if (status != TRILHA_OK) return status;
  /* The old root key is deleted after this answer, so a standby must have what an earlier call did. */
  if (state.old_root + state.missing_root == 0) return trilha_store_confirm(r.store, TRILHA_NO_DEADLINE, err);
  if (state.old_root != 0) status = audit_rotation(sealer, audit_user, state.old_root, err);
  while (status == TRILHA_OK && !r.finished) {
    status = rotate_batch(&r, err);
    if (status == TRILHA_OK && !r.finished && progress != NULL)
      status = progress(user, r.done, r.done > state.old_root ? r.done : state.old_root);
  }
  trilha_aead_done(&r.aead);
  *ret_count = r.done;
  return status == TRILHA_OK && r.stuck.state != TRILHA_KEY_MISSING ? trilha_key_refuse(&r.stuck, err) : status;
}
