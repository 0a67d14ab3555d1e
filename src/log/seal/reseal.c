/* seal/reseal: keeps readable the values that were published after an erasure, under a key that a restore brought back.
 *
 * Events cannot be rewritten. So before that key is destroyed again, each such section is copied into the key store,
 * encrypted under the subject's next key. The copy is "r1." and base64url of nonce, ciphertext and tag; its associated
 * data is the section's key name and the event's id. */
#include <stdio.h>
#include <stdlib.h>

#include "base/fault.h"
#include "base/uuid.h"
#include "seal/ledger.h"

#define PREFIX "r1."
enum { PREFIX_SIZE = sizeof PREFIX - 1, OVERHEAD = TRILHA_AEAD_NONCE_SIZE + TRILHA_AEAD_TAG_SIZE };
enum { LOG_NAME_SIZE = TRILHA_TIMESTAMP_SIZE + 4 };

/* An envelope of version 1 does not have the time of the enqueue. The default id of a message holds that time; with
 * another id, only the producer's occurred_at is left. */
bool trilha_event_is_after(const trilha_event *event, const trilha_envelope_cursor *cursor, int64_t erased_ms) {
  unsigned char id[16];
  if (trilha_seal_time_ms(trilha_text_of(event->criado_em)) <= erased_ms + TRILHA_ERASURE_BOUND_MS) return false;
  if (cursor->enqueued_ms != 0) return cursor->enqueued_ms > erased_ms + TRILHA_ERASURE_SKEW_MS;
  if (cursor->derived || event->aggregate_sequence == 0) return true;
  int64_t enqueued_ms = trilha_seal_time_ms(trilha_text_of(event->timestamp));
  if (trilha_uuid_parse(trilha_text_of(event->event_id), id) && id[6] >> 4 == 7) {
    enqueued_ms = 0;
    for (size_t i = 0; i < 6; i++) enqueued_ms = enqueued_ms << 8 | id[i];
  }
  return enqueued_ms > erased_ms + TRILHA_ERASURE_SKEW_MS;
}

/* Encrypts or decrypts `bytes`, which hold nonce, data and tag. Returns OK, CORRUPT or NO_MEMORY. */
static trilha_status transform(trilha_aead *aead, const trilha_subject_key *next, const trilha_event *event,
                               const trilha_section *section, trilha_buffer *bytes, bool encrypt) {
  unsigned char secret[TRILHA_SHA256_SIZE];
  char associated[sizeof section->key + TRILHA_UUID_TEXT_SIZE] = {0};
  trilha_key_derive(next, TRILHA_USE_RESEALED, NULL, secret);
  memcpy(associated, &section->key, sizeof section->key);
  (void)snprintf(associated + sizeof section->key, TRILHA_UUID_TEXT_SIZE, "%s", event->event_id);
  unsigned char *at = (unsigned char *)bytes->data;
  const trilha_aead_message message = {
      secret, at, {associated, sizeof associated}, at + TRILHA_AEAD_NONCE_SIZE, bytes->size - OVERHEAD};
  const trilha_status status = encrypt ? trilha_aead_encrypt(aead, &message) : trilha_aead_decrypt(aead, &message);
  explicit_bzero(secret, sizeof secret);
  return status;
}

/* --- opening ----------------------------------------------------------------------------------------------- */

typedef struct found {
  bool any, is_key;
  char under_key[17];
  trilha_buffer ciphertext;
} found;

static void found_done(found *f) {
  trilha_buffer_done(&f->ciphertext);
}
#define FOUND_SCOPED __attribute__((cleanup(found_done))) found

static trilha_status keep_found(void *user, const trilha_sql_resealed_get_row *row, trilha_error *err) {
  found *f = user;
  f->any = true;
  f->is_key = row->event_id.size == 0;
  (void)snprintf(f->under_key, sizeof f->under_key, "%.*s", (int)row->under_key.size, row->under_key.data);
  trilha_buffer_add_text(&f->ciphertext, row->ciphertext);
  return trilha_buffer_check(&f->ciphertext, err);
}

static trilha_status find(trilha_sealer *sealer, const trilha_event *event, const trilha_section *section, found *f,
                          trilha_error *err) {
  const trilha_key_name_text name = trilha_key_name_format(&section->key);
  const trilha_sql_resealed_get_params params = {.subject_id = trilha_text_of(name.subject),
                                                 .key_id = trilha_text_of(name.id),
                                                 .event_id = trilha_text_of(event->event_id)};
  const trilha_statement_call call = trilha_sql_resealed_get(&params, keep_found, f);
  trilha_store *store = NULL;
  const trilha_status status = trilha_sealer_key_store(sealer, &store, err);
  return status == TRILHA_OK ? trilha_statement_run(store, call, err) : status;
}

/* A section that does not decrypt was sealed after the erasure was known, under a secret that nobody kept. */
static trilha_status open_with_kept_key(trilha_sealer *sealer, const trilha_envelope_cursor *cursor,
                                        const trilha_event *event, const trilha_section *section, const found *f,
                                        bool *ret_opened, trilha_error *err) {
  const trilha_binding binding = {trilha_text_of(event->event_id), trilha_text_of(event->tipo),
                                  trilha_text_of(event->tenant_id)};
  trilha_key_row row = {.name = section->key};
  trilha_subject_key key;
  memcpy(row.kid, f->under_key, sizeof row.kid);
  (void)snprintf(row.wrapped, sizeof row.wrapped, "%.*s", (int)f->ciphertext.size, f->ciphertext.data);
  trilha_status status = trilha_key_unwrap(sealer->parts.keyring, &cursor->scratch->aead, &row, &key, err);
  if (status != TRILHA_OK) return status;
  if (key.state != TRILHA_KEY_LIVE) return trilha_key_refuse(&key, err);
  status = trilha_sealed_decrypt(cursor, &binding, section, &key, NULL);
  explicit_bzero(&key, sizeof key);
  *ret_opened = status == TRILHA_OK;
  return status == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : TRILHA_OK;
}

static trilha_status open_copy(trilha_sealer *sealer, trilha_aead *aead, const trilha_event *event,
                               const trilha_section *section, const found *f, trilha_section_state *state,
                               trilha_error *err) {
  TRILHA_BUFFER_SCOPED bytes = {0};
  trilha_subject_key next = {0};
  const trilha_text text = trilha_buffer_text(&f->ciphertext);
  if (!trilha_buffer_reserve(&bytes, text.size)) return trilha_buffer_check(&bytes, err);
  if (!trilha_key_name_parse(trilha_text_of(trilha_key_name_format(&section->key).subject),
                             trilha_text_of(f->under_key), &next.name) ||
      text.size < PREFIX_SIZE || memcmp(text.data, PREFIX, PREFIX_SIZE) != 0 ||
      !trilha_seal_decode((const unsigned char *)text.data + PREFIX_SIZE, text.size - PREFIX_SIZE,
                          (unsigned char *)bytes.data, &bytes.size) ||
      bytes.size != section->size + OVERHEAD)
    return trilha_sealed_invalid(err);
  trilha_status status = trilha_keys_get(sealer, aead, NULL, &next, err);
  if (status != TRILHA_OK || next.state == TRILHA_KEY_ERASED) return status;
  if (next.state != TRILHA_KEY_LIVE) return trilha_key_refuse(&next, err);
  status = transform(aead, &next, event, section, &bytes, false);
  const bool abandoned = status == TRILHA_CORRUPT && next.format == TRILHA_KEY_REPLACED;
  explicit_bzero(&next, sizeof next);
  if (abandoned) {
    *state = TRILHA_SECTION_LOST;
    return TRILHA_OK;
  }
  if (status != TRILHA_OK) return status == TRILHA_CORRUPT ? trilha_sealed_invalid(err) : trilha_error_no_memory(err);
  memcpy(section->data, bytes.data + TRILHA_AEAD_NONCE_SIZE, section->size);
  *state = TRILHA_SECTION_OPEN;
  return TRILHA_OK;
}

trilha_status trilha_resealed_open(trilha_sealer *sealer, const trilha_envelope_cursor *cursor,
                                   const trilha_event *event, const trilha_section *section,
                                   trilha_section_state *state, trilha_error *err) {
  FOUND_SCOPED f = {0};
  bool opened = false;
  trilha_status status = find(sealer, event, section, &f, err);
  if (status != TRILHA_OK || !f.any) return status;
  if (!f.is_key) return open_copy(sealer, &cursor->scratch->aead, event, section, &f, state, err);
  status = open_with_kept_key(sealer, cursor, event, section, &f, &opened, err);
  if (opened) *state = TRILHA_SECTION_OPEN;
  return status;
}

/* --- copying ----------------------------------------------------------------------------------------------- */

typedef struct resealing {
  const trilha_erasures *list;
  trilha_sealed_page page;
  trilha_seal_scratch scratch;
} resealing;

/* The section holds its plaintext. */
static trilha_status store_copy(resealing *r, const trilha_event *event, const trilha_section *section,
                                trilha_error *err) {
  TRILHA_BUFFER_SCOPED bytes = {0}, text = {0};
  trilha_subject_key next = {.name = section->key}, *wanted = &next;
  const size_t size = section->size + OVERHEAD;
  if (!trilha_buffer_reserve(&bytes, size) || !trilha_buffer_reserve(&text, PREFIX_SIZE + size * 4 / 3 + 2))
    return trilha_error_no_memory(err);
  bytes.size = size;
  memcpy(bytes.data + TRILHA_AEAD_NONCE_SIZE, section->data, section->size);
  trilha_status status = trilha_keys_ensure(r->list->sealer, &r->scratch.aead, &wanted, 1, err);
  if (status == TRILHA_OK && next.state != TRILHA_KEY_LIVE) status = trilha_key_refuse(&next, err);
  if (status == TRILHA_OK) status = trilha_seal_random(bytes.data, TRILHA_AEAD_NONCE_SIZE, err);
  if (status == TRILHA_OK && transform(&r->scratch.aead, &next, event, section, &bytes, true) != TRILHA_OK)
    status = trilha_error_no_memory(err);
  const trilha_key_name_text name = trilha_key_name_format(&section->key), under = trilha_key_name_format(&next.name);
  explicit_bzero(&next, sizeof next);
  if (status != TRILHA_OK) return status;
  memcpy(text.data, PREFIX, PREFIX_SIZE);
  text.size = PREFIX_SIZE + trilha_base64url((const unsigned char *)bytes.data, size, text.data + PREFIX_SIZE);
  const trilha_sql_resealed_put_params params = {.subject_id = trilha_text_of(name.subject),
                                                 .key_id = trilha_text_of(name.id),
                                                 .event_id = trilha_text_of(event->event_id),
                                                 .under_key = trilha_text_of(under.id),
                                                 .ciphertext = trilha_buffer_text(&text)};
  const trilha_statement_call call = trilha_sql_resealed_put(&params);
  return trilha_statement_run(r->list->keys, call, err);
}

static trilha_status reseal_section(resealing *r, const trilha_envelope_cursor *cursor, const trilha_event *event,
                                    const trilha_section *section, trilha_error *err) {
  trilha_sealer *sealer = r->list->sealer;
  const trilha_erasure_item *item = trilha_erasures_find(r->list, &section->key);
  if (item == NULL || !trilha_event_is_after(event, cursor, item->entry.erased_ms)) return TRILHA_OK;
  FOUND_SCOPED f = {0};
  trilha_subject_key erased = {.name = section->key};
  bool opened = false;
  trilha_status status = find(sealer, event, section, &f, err);
  if (status != TRILHA_OK || !f.is_key) return status;
  status = trilha_keys_get(sealer, &r->scratch.aead, NULL, &erased, err);
  if (status != TRILHA_OK) trilha_error_while(err, "keeping events readable that were published after an erasure");
  if (status != TRILHA_OK || !trilha_event_is_after(event, cursor, erased.erased_ms)) return status;
  status = open_with_kept_key(sealer, cursor, event, section, &f, &opened, err);
  return status == TRILHA_OK && opened ? store_copy(r, event, section, err) : status;
}

static trilha_status reseal_event(void *user, const trilha_event *event, trilha_error *err) {
  resealing *r = user;
  trilha_envelope_cursor cursor;
  trilha_section section;
  if (r->page.current.data == NULL) return TRILHA_OK;
  trilha_status read = trilha_sealed_read_begin(&r->scratch, r->page.current, &cursor, NULL), status = TRILHA_OK;
  while (status == TRILHA_OK && read == TRILHA_OK && cursor.done < cursor.count)
    if ((read = trilha_sealed_read(&cursor, &section, NULL)) == TRILHA_OK)
      status = reseal_section(r, &cursor, event, &section, err);
  return read == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : status;
}

trilha_status trilha_events_since(trilha_sealer *sealer, int64_t since_ms, trilha_event_handler handler, void *user,
                                  trilha_sealed_page *page, trilha_error *err) {
  TRILHA_BUFFER_SCOPED sequence = {0};
  char since[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(since_ms * 1000, since);
  const trilha_sql_log_sequence_at_params params = {.time = trilha_text_of(since)};
  const trilha_statement_call call = trilha_sql_log_sequence_at_into(&params, &sequence);
  const trilha_status status = trilha_statement_run(sealer->parts.log, call, err);
  if (status != TRILHA_OK) return status;
  const trilha_stream_options options = {.after = sequence.size == 0 ? 0 : strtoll(sequence.data, NULL, 10)};
  return trilha_eventlog_stream_sealed(sealer->parts.eventlog, &options, handler, user, page, NULL, err);
}

static trilha_status reseal_since(const trilha_erasures *list, int64_t since_ms, trilha_error *err) {
  resealing r = {.list = list};
  const trilha_status status = trilha_events_since(list->sealer, since_ms, reseal_event, &r, &r.page, err);
  trilha_seal_scratch_done(&r.scratch);
  return status;
}

static trilha_status name_log(trilha_store *log, char out[LOG_NAME_SIZE], trilha_error *err) {
  char since[TRILHA_TIMESTAMP_SIZE];
  const trilha_status status = trilha_log_since(log, since, err);
  (void)snprintf(out, LOG_NAME_SIZE, "log %s", since);
  return status;
}

trilha_status trilha_reseal_register(trilha_sealer *sealer, trilha_error *err) {
  TRILHA_BUFFER_SCOPED entry = {0};
  char log[LOG_NAME_SIZE];
  trilha_store *store = NULL;
  pthread_mutex_lock(&sealer->mutex);
  const bool reads_ledger = sealer->ledger_to.digest != 0;
  pthread_mutex_unlock(&sealer->mutex);
  if (sealer->key_database == NULL || reads_ledger) return TRILHA_OK;
  trilha_status status = name_log(sealer->parts.log, log, err);
  const trilha_sql_state_get_params get_params = {.name = trilha_text_of(log)};
  const trilha_statement_call get = trilha_sql_state_get_into(&get_params, &entry);
  const trilha_sql_state_add_params add_params = {.name = trilha_text_of(log),
                                                  .value = TRILHA_TEXT("publishes without the ledger")};
  const trilha_statement_call add = trilha_sql_state_add(&add_params);
  if (status == TRILHA_OK) status = trilha_sealer_key_store(sealer, &store, err);
  if (status == TRILHA_OK) status = trilha_statement_run(store, get, err);
  return status == TRILHA_OK && entry.size == 0 ? trilha_statement_run(store, add, err) : status;
}

trilha_status trilha_erasures_reseal(const trilha_erasures *list, trilha_error *err) {
  TRILHA_BUFFER_SCOPED keys = {0};
  char log[LOG_NAME_SIZE] = "";
  int64_t since_ms = INT64_MAX;
  for (size_t i = 0; i < trilha_erasures_size(list); i++) {
    const trilha_erasure_item *item = trilha_erasures_at(list, i);
    const trilha_key_name_text name = trilha_key_name_format(&item->entry.name);
    if (!item->key_left && !item->key_kept) continue;
    if (item->entry.erased_ms < since_ms) since_ms = item->entry.erased_ms;
    trilha_buffer_add_format(&keys, "%c[\"%s\",\"%s\"]", keys.size == 0 ? '[' : ',', name.subject, name.id);
  }
  if (since_ms == INT64_MAX) return TRILHA_OK;
  if (TRILHA_FAULT("seal.reapply.before_reseal"))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
  trilha_buffer_add_char(&keys, ']');
  trilha_status status = trilha_buffer_check(&keys, err);
  if (status == TRILHA_OK) status = reseal_since(list, since_ms, err);
  if (status == TRILHA_OK) status = name_log(list->sealer->parts.log, log, err);
  const trilha_sql_resealed_keys_drop_params params = {.keys = trilha_buffer_text(&keys), .log = trilha_text_of(log)};
  const trilha_statement_call drop = trilha_sql_resealed_keys_drop(&params);
  return status == TRILHA_OK ? trilha_statement_run(list->keys, drop, err) : status;
}
