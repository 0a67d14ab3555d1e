/* seal/sealing: collects an event's sealed values by subject, and encrypts them once the keys are durable. */
#include <stdlib.h>

#include "base/uuid.h"
#include "seal/seal_internal.h"

typedef struct group {
  struct group *next;
  trilha_text spelled; /* of its subject */
  trilha_subject_key key;
  trilha_buffer pointers, values;
} group;

struct trilha_sealing {
  trilha_sealing_setup setup;
  trilha_sealing *next; /* in a batch */
  group *groups;
  size_t count;
};

static void release(void *guest) {
  const trilha_sealing *sealing = guest;
  for (group *g = sealing->groups; g != NULL; g = g->next) {
    trilha_buffer_done(&g->pointers);
    trilha_buffer_done(&g->values);
    explicit_bzero(&g->key, sizeof g->key);
  }
}

trilha_status trilha_sealing_new(const trilha_sealing_setup *setup, trilha_sealing **ret_sealing, trilha_error *err) {
  trilha_status status = trilha_sealer_need_keyring(setup->sealer, err);
  if (status != TRILHA_OK) return status;
  trilha_sealing *sealing = trilha_arena_zalloc(setup->arena, sizeof *sealing);
  if (sealing == NULL || !trilha_arena_take_in(setup->arena, sealing, release)) return trilha_error_no_memory(err);
  sealing->setup = *setup;
  *ret_sealing = sealing;
  return TRILHA_OK;
}

/* Returns NULL after setting `err`, which must not be NULL. */
static group *group_of(trilha_sealing *sealing, const trilha_json_value *subject, trilha_error *err) {
  const trilha_sealing_setup *setup = &sealing->setup;
  if (trilha_subject_spell(setup->tenant_id, subject, &setup->scratch->text, err) != TRILHA_OK) return NULL;
  const trilha_text spelled = trilha_buffer_text(&setup->scratch->text);
  for (group *g = sealing->groups; g != NULL; g = g->next)
    if (trilha_text_equal(g->spelled, spelled)) return g;
  if (spelled.size == setup->tenant_id.size + 1) {
    trilha_error_set(err, TRILHA_INVALID, "REDACTION_SUBJECT_MISSING", "the data subject of a sealed field is blank");
    return NULL;
  }
  if (sealing->count == TRILHA_SEALED_SUBJECTS_MAX) {
    trilha_error_set(err, TRILHA_INVALID, "SEALED_SUBJECTS_TOO_MANY",
                     "the payload has sealed fields of more than %d data subjects: split it into several events",
                     TRILHA_SEALED_SUBJECTS_MAX);
    return NULL;
  }
  group *g = trilha_arena_zalloc(setup->arena, sizeof *g);
  char *copy = trilha_arena_copy(setup->arena, spelled);
  if (g == NULL || copy == NULL) {
    trilha_error_no_memory(err);
    return NULL;
  }
  if (!setup->dry_run && trilha_keys_subject(setup->sealer, spelled, true, &g->key.name, err) != TRILHA_OK) return NULL;
  g->spelled = (trilha_text){copy, spelled.size};
  g->next = sealing->groups;
  sealing->groups = g;
  sealing->count++;
  return g;
}

/* Whatever became of a key, the event was not stored. */
static trilha_status nothing_stored(trilha_status status, trilha_error *err) {
  if (status != TRILHA_OUTCOME_UNKNOWN) return status;
  trilha_error_clear(err);
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE",
                          "the key store did not confirm a subject key, so the event was not stored");
}

static trilha_status group_failed(const trilha_error *cause, trilha_error *err) {
  return nothing_stored(trilha_error_copy(err, cause), err);
}

trilha_status trilha_sealing_add(trilha_sealing *sealing, const trilha_sealed_value *value, trilha_error *err) {
  trilha_error own = {0};
  group *g = group_of(sealing, value->subject, &own);
  if (g == NULL) return group_failed(&own, err);
  trilha_buffer_add_text(&g->pointers, value->pointer);
  trilha_buffer_add_char(&g->pointers, '\0');
  trilha_json_write(&g->values, value->value);
  trilha_buffer_add_char(&g->values, '\0');
  return trilha_buffer_check(g->pointers.failed != TRILHA_OK ? &g->pointers : &g->values, err);
}

/* A secret for one purpose. Every input has a fixed size and the output is used whole, so a plain hash is a PRF here.
 */
static void derive(char purpose, const unsigned char *secret, const unsigned char *input,
                   unsigned char out[TRILHA_SHA256_SIZE]) {
  unsigned char message[1 + TRILHA_AEAD_KEY_SIZE + TRILHA_SHA256_SIZE] = {(unsigned char)purpose};
  memcpy(message + 1, secret, TRILHA_AEAD_KEY_SIZE);
  if (input != NULL) memcpy(message + 1 + TRILHA_AEAD_KEY_SIZE, input, TRILHA_SHA256_SIZE);
  trilha_sha256((trilha_text){(const char *)message, sizeof message}, out);
  explicit_bzero(message, sizeof message);
}

trilha_status trilha_sealing_salt(trilha_sealing *sealing, const trilha_json_value *subject,
                                  unsigned char ret_salt[TRILHA_SUBJECT_SALT_SIZE], trilha_error *err) {
  const trilha_sealing_setup *setup = &sealing->setup;
  trilha_error own = {0};
  group *g = group_of(sealing, subject, &own);
  if (g == NULL) return group_failed(&own, err);
  trilha_subject_key *key = &g->key;
  if (!setup->dry_run && key->state != TRILHA_KEY_LIVE) {
    trilha_status status = trilha_keys_ensure(setup->sealer, &setup->scratch->aead, &key, 1, err);
    if (status != TRILHA_OK) return nothing_stored(status, err);
    if (key->state != TRILHA_KEY_LIVE) return trilha_key_refuse(key, err);
  }
  derive('s', key->secret, NULL, ret_salt);
  return TRILHA_OK;
}

/* --- keys -------------------------------------------------------------------------------------------------- */

void trilha_sealing_join(trilha_sealing **batch, trilha_sealing *sealing) {
  sealing->next = *batch;
  *batch = sealing;
}

trilha_status trilha_sealing_fetch_keys(trilha_sealing *batch, trilha_error *err) {
  trilha_seal_scratch *scratch = batch->setup.scratch;
  trilha_buffer *keys = &scratch->values;
  trilha_buffer_clear(keys);
  for (const trilha_sealing *sealing = batch; sealing != NULL; sealing = sealing->next)
    for (group *g = sealing->groups; g != NULL; g = g->next) {
      trilha_subject_key *key = &g->key;
      trilha_buffer_append(keys, (const void *)&key, sizeof(void *));
    }
  if (keys->failed != TRILHA_OK) return trilha_buffer_check(keys, err);
  return nothing_stored(trilha_keys_ensure(batch->setup.sealer, &scratch->aead,
                                           (trilha_subject_key **)(void *)keys->data, keys->size / sizeof(void *), err),
                        err);
}

/* --- finishing --------------------------------------------------------------------------------------------- */

trilha_status trilha_sealing_blind(const trilha_sealing *sealing, trilha_text *digest, trilha_error *err) {
  unsigned char mac[TRILHA_SHA256_SIZE], mixed[TRILHA_SHA256_SIZE] = {0}, share[TRILHA_SHA256_SIZE];
  const char *colon = trilha_text_find(*digest, ':');
  if (colon == NULL || sealing->count == 0) return TRILHA_OK;
  trilha_sha256(*digest, mac);
  /* XOR, because the order of the subjects follows the payload's spelling, which is no content. */
  for (const group *g = sealing->groups; g != NULL; g = g->next) {
    derive('d', g->key.secret, mac, share);
    for (size_t i = 0; i < sizeof mixed; i++) mixed[i] ^= share[i];
  }
  const size_t kid_size = (size_t)(colon - digest->data) + 1;
  char *text = trilha_arena_alloc(sealing->setup.arena, kid_size + 2 * sizeof mixed);
  if (text == NULL) return trilha_error_no_memory(err);
  memcpy(text, digest->data, kid_size);
  *digest = (trilha_text){text, kid_size + trilha_base64url(mixed, sizeof mixed, text + kid_size)};
  return TRILHA_OK;
}

trilha_status trilha_sealing_finish(trilha_sealing *sealing, bool lossless, trilha_event_row *row, trilha_error *err) {
  const trilha_sealing_setup *setup = &sealing->setup;
  char event_id[TRILHA_UUID_TEXT_SIZE];
  trilha_uuid_format(row->event_id, event_id);
  const trilha_binding binding = {trilha_text_of(event_id), row->tipo, row->tenant_id};
  const int64_t expires_at_s = setup->ttl_s == 0 ? 0 : trilha_clock_wall_us() / 1000000 + 1 + setup->ttl_s;
  trilha_envelope_cursor cursor = trilha_sealed_write_begin(setup->scratch, lossless, sealing->count);
  trilha_status status = TRILHA_OK;
  for (const group *g = sealing->groups; status == TRILHA_OK && g != NULL; g = g->next) {
    const trilha_section section = {.key = g->key.name,
                                    .expires_at_s = expires_at_s,
                                    .pointers = trilha_buffer_text(&g->pointers),
                                    .data = (unsigned char *)g->values.data,
                                    .size = g->values.size};
    status = g->key.state == TRILHA_KEY_LIVE ? trilha_sealed_write(&cursor, &binding, &section, g->key.secret, err)
                                             : trilha_key_refuse(&g->key, err);
  }
  if (status == TRILHA_OK) status = trilha_sealed_write_end(&cursor, setup->arena, &row->sealed, err);
  return status == TRILHA_OK ? trilha_sealing_blind(sealing, &row->digest, err) : status;
}

bool trilha_sealing_key_changed(const trilha_sealing *sealing, trilha_text stored_sealed) {
  trilha_envelope_cursor cursor;
  trilha_section section;
  if (stored_sealed.data == NULL) return false;
  if (trilha_sealed_read_begin(sealing->setup.scratch, stored_sealed, &cursor, NULL) != TRILHA_OK) return true;
  while (cursor.done < cursor.count) {
    if (trilha_sealed_read(&cursor, &section, NULL) != TRILHA_OK) return true;
    for (const group *g = sealing->groups; g != NULL; g = g->next)
      if (memcmp(g->key.name.subject, section.key.subject, sizeof section.key.subject) == 0 &&
          !trilha_key_name_equal(&g->key.name, &section.key))
        return true;
  }
  return false;
}
