/* seal/rotate: counts the subject keys by root key, and wraps them again with the newest one. A row records its root
 * key, so a rotation needs no state of its own to resume. */
#include <stdio.h>

#include "base/fault.h"
#include "seal/ledger.h"

#define ROTATE_BATCH "500" /* keys of one transaction */

typedef struct census {
  const trilha_keyring *keyring;
  trilha_subject_keys_state *state;
  const char *wrong_kid; /* the keyring has another key under this name; or NULL */
} census;

static void count_by_root(const census *c, trilha_text kid, int64_t count) {
  if (!trilha_keyring_has(c->keyring, kid) || (c->wrong_kid != NULL && trilha_text_is(kid, c->wrong_kid)))
    c->state->missing_root += count;
  else if (!trilha_text_equal(kid, trilha_keyring_newest_kid(c->keyring)))
    c->state->old_root += count;
}

static trilha_status count_row(void *user, const trilha_sql_keys_count_row *row, trilha_error *err) {
  const census *c = user;
  int64_t count = 0;
  for (size_t i = 0; i < row->count.size; i++) count = count * 10 + (row->count.data[i] - '0');
  *(row->kid.data == NULL ? &c->state->erased : &c->state->live) += count;
  if (row->kid.data != NULL) count_by_root(c, row->kid, count);
  return TRILHA_OK;
}

static trilha_status note_logged(void *user, const trilha_sql_keys_logged_row *row, trilha_error *err) {
  ((trilha_subject_keys_state *)user)->keys_logged = true;
  return TRILHA_OK;
}

/* A keyring that was made again after a loss, or that is another installation's, may have the right name. */
static trilha_status try_root(census *c, const trilha_key_row *index, trilha_error *err) {
  TRILHA_AEAD_SCOPED aead = {0};
  trilha_subject_key key;
  const trilha_status status = trilha_key_unwrap(c->keyring, &aead, index, &key, err);
  if (key.state == TRILHA_KEY_DAMAGED) c->wrong_kid = index->kid;
  explicit_bzero(&key, sizeof key);
  return status;
}

static trilha_status count_keys(trilha_sealer *sealer, trilha_key_row *ret_index, trilha_subject_keys_state *state,
                                trilha_error *err) {
  census c = {.keyring = sealer->parts.keyring, .state = state};
  const trilha_statement_call call = trilha_sql_keys_count(count_row, &c);
  const trilha_statement_call logged = trilha_sql_keys_logged(note_logged, state);
  trilha_store *store = NULL;
  trilha_status status = trilha_sealer_index_row(sealer, false, ret_index, err);
  if (status != TRILHA_OK || ret_index->wrapped[0] == '\0') return status;
  state->in_use = true;
  status = try_root(&c, ret_index, err);
  count_by_root(&c, trilha_text_of(ret_index->kid), 1);
  if (status == TRILHA_OK) status = trilha_sealer_key_store(sealer, &store, err);
  if (status == TRILHA_OK) status = trilha_statement_run(store, logged, err);
  return status == TRILHA_OK ? trilha_statement_run(store, call, err) : status;
}

trilha_status trilha_sealer_check(trilha_sealer *sealer, trilha_subject_keys_state *ret_state, trilha_error *err) {
  trilha_key_row index;
  trilha_status status = count_keys(sealer, &index, ret_state, err);
  if (status == TRILHA_OK) status = trilha_lost_keys_count(sealer, &ret_state->events_without_key, err);
  return status == TRILHA_OK && sealer->ledger != NULL ? trilha_erasures_count(sealer, ret_state, err) : status;
}

/* --- rotation ---------------------------------------------------------------------------------------------- */

typedef struct rotation {
  trilha_sealer *sealer;
  const trilha_rotation_options *options;
  trilha_rotation *result;
  trilha_store *store;
  trilha_wrapping wrapping;
  int64_t total;
  trilha_aead aead;
  trilha_subject_key stuck; /* one that could not be unwrapped, if its state is set */
} rotation;

/* An abandoned key keeps its name and gets a new secret, so that its subject can be sealed for and erased again. */
static trilha_status rotate_row(rotation *r, const trilha_key_row *row, trilha_buffer *batch, trilha_rotation *counts,
                                trilha_error *err) {
  static const trilha_key_name nobody = {0};
  trilha_subject_key key;
  trilha_wrapping wrapping = r->wrapping;
  trilha_status status = trilha_key_unwrap(r->sealer->parts.keyring, &r->aead, row, &key, err);
  const bool is_index = memcmp(row->name.subject, nobody.subject, sizeof nobody.subject) == 0;
  const bool lost = key.state != TRILHA_KEY_LIVE;
  if (status == TRILHA_OK && lost && is_index && r->options->abandon_lost)
    status = trilha_ledger_find_index(r->sealer, &key, err);
  if (status != TRILHA_OK) return status;
  if (key.format == TRILHA_KEY_REPLACED) wrapping.format = key.format;
  if (key.state == TRILHA_KEY_LIVE) {
    const bool stale = lost || strcmp(row->kid, wrapping.kid) != 0;
    if (stale) status = trilha_key_batch_add(batch, &wrapping, &r->aead, &key, err);
    counts->wrapped += stale;
  } else if (r->options->abandon_lost) {
    wrapping.format = TRILHA_KEY_REPLACED;
    status = trilha_seal_random(key.secret, sizeof key.secret, err);
    if (status == TRILHA_OK) status = trilha_key_batch_add(batch, &wrapping, &r->aead, &key, err);
    counts->abandoned++;
    counts->ids_changed |= is_index;
  } else {
    r->stuck = key;
  }
  explicit_bzero(&key, sizeof key);
  return status;
}

/* One transaction. */
static trilha_status rotate_rows(rotation *r, const trilha_key_row *rows, size_t count, trilha_error *err) {
  TRILHA_BUFFER_SCOPED batch = {0};
  trilha_rotation counts = *r->result;
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) status = rotate_row(r, &rows[i], &batch, &counts, err);
  if (status != TRILHA_OK || batch.size == 0) return status;
  if (TRILHA_FAULT("seal.rotate.before_store"))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
  trilha_buffer_add_char(&batch, ']');
  const trilha_sql_keys_rewrap_params params = {.batch = trilha_buffer_text(&batch)};
  status = trilha_buffer_check(&batch, err);
  if (status == TRILHA_OK && !r->options->dry_run)
    status = trilha_statement_run(r->store, trilha_sql_keys_rewrap(&params), err);
  if (status == TRILHA_OK) *r->result = counts;
  return status;
}

static trilha_status rotate_subjects(rotation *r, trilha_error *err) {
  TRILHA_BUFFER_SCOPED rows = {0};
  trilha_key_name_text after = trilha_key_name_format(&(trilha_key_name){0});
  for (;;) {
    const trilha_sql_keys_stale_params params = {.kid = trilha_text_of(r->options->abandon_lost ? "" : r->wrapping.kid),
                                                 .after_subject = trilha_text_of(after.subject),
                                                 .limit = TRILHA_TEXT(ROTATE_BATCH)};
    const trilha_statement_call stale = trilha_sql_keys_stale(&params, trilha_key_rows_add, &rows);
    trilha_buffer_clear(&rows);
    trilha_status status = trilha_statement_run(r->store, stale, err);
    const size_t count = TRILHA_ITEM_COUNT(trilha_key_row, &rows);
    if (status != TRILHA_OK || count == 0) return status;
    after = trilha_key_name_format(&TRILHA_ITEMS(const trilha_key_row, &rows)[count - 1].name);
    status = rotate_rows(r, TRILHA_ITEMS(const trilha_key_row, &rows), count, err);
    const int64_t done = r->result->wrapped + r->result->abandoned;
    if (status == TRILHA_OK && r->options->progress != NULL)
      status = r->options->progress(r->options->progress_user, done, done > r->total ? done : r->total);
    if (status != TRILHA_OK) return status;
  }
}

static trilha_status audit_rotation(const rotation *r, trilha_error *err) {
  char keys[24];
  (void)snprintf(keys, sizeof keys, "%lld", (long long)r->total);
  const trilha_audit_pair pairs[] = {
      {"keys", trilha_text_of(keys)},
      {"reason", r->options->reason},
  };
  const trilha_audit_entry entry = {
      .entity = TRILHA_TEXT("root-key"),
      .entity_id = trilha_text_of(r->wrapping.kid),
      .change_type = TRILHA_TEXT("Updated"),
      .action = trilha_text_of(r->options->abandon_lost ? "trilha.keys.abandoned" : "trilha.rotation.started"),
      .user = r->options->user,
      .pairs = pairs,
      .pair_count = sizeof pairs / sizeof pairs[0]};
  return trilha_sealer_audit(r->sealer, &entry, err);
}

/* Makes running processes read their keys again, with the new secret. */
static trilha_status expire_caches(const rotation *r, trilha_error *err) {
  unsigned char random[16];
  char epoch[2 * sizeof random + 1];
  const trilha_status status = trilha_seal_random(random, sizeof random, err);
  if (status != TRILHA_OK) return status;
  trilha_hex(random, sizeof random, epoch);
  const trilha_sql_keys_expire_caches_params params = {.epoch = trilha_text_of(epoch)};
  const trilha_statement_call call = trilha_sql_keys_expire_caches(&params);
  return trilha_statement_run(r->store, call, err);
}

/* The key of subject ids comes first, because new keys are wrapped like it. Running processes follow within the bound,
 * so the scan that begins after it misses no key. */
static trilha_status rotate(rotation *r, const trilha_key_row *index, trilha_error *err) {
  const bool writes = !r->options->dry_run;
  trilha_status status = rotate_rows(r, index, 1, err);
  if (status == TRILHA_OK && r->stuck.state != TRILHA_KEY_MISSING)
    return trilha_key_refuse(&(trilha_subject_key){.state = TRILHA_KEY_NO_ROOT}, err);
  if (status == TRILHA_OK && writes) trilha_clock_sleep_ms(TRILHA_ERASURE_BOUND_MS);
  if (status == TRILHA_OK) status = rotate_subjects(r, err);
  if (status == TRILHA_OK && writes && r->options->abandon_lost) status = expire_caches(r, err);
  return status == TRILHA_OK && r->stuck.state != TRILHA_KEY_MISSING ? trilha_key_refuse(&r->stuck, err) : status;
}

/* The old root key is deleted after this answer, so a standby must have what this call or an earlier one did. */
static trilha_status finish(const rotation *r, trilha_error *err) {
  const trilha_status status = trilha_store_confirm(r->store, TRILHA_NO_DEADLINE, err);
  if (status == TRILHA_OK && !r->options->dry_run) trilha_ledger_renew_header(r->sealer);
  return status;
}

trilha_status trilha_sealer_rotate(trilha_sealer *sealer, const trilha_rotation_options *options,
                                   trilha_rotation *ret_rotation, trilha_error *err) {
  const trilha_keyring *keyring = sealer->parts.keyring;
  trilha_subject_keys_state state = {0};
  trilha_key_row index;
  rotation r = {.sealer = sealer, .options = options, .result = ret_rotation};
  trilha_status status = trilha_sealer_need_keyring(sealer, err);
  if (status == TRILHA_OK) status = count_keys(sealer, &index, &state, err);
  if (status == TRILHA_OK) status = trilha_sealer_key_store(sealer, &r.store, err);
  if (status != TRILHA_OK) return status;
  if (!state.in_use || (!options->abandon_lost && state.old_root + state.missing_root == 0)) return finish(&r, err);
  r.wrapping = trilha_wrapping_of(keyring, trilha_keyring_newest_kid(keyring));
  r.total = options->abandon_lost ? state.live + 1 : state.old_root;
  if (r.total != 0 && !options->dry_run) status = audit_rotation(&r, err);
  if (status == TRILHA_OK) status = rotate(&r, &index, err);
  trilha_aead_done(&r.aead);
  return status == TRILHA_OK ? finish(&r, err) : status;
}
