/* seal/sealing: collects an event's sealed values by subject, and encrypts them once the keys are durable. */
#include <stdlib.h>

#include "base/uuid.h"
#include "seal/find.h"
#include "seal/seal_internal.h"

typedef struct group {
  struct group *next;
  trilha_text spelled;  /* of its subject */
  trilha_text as_given; /* if that differs */
  trilha_subject_key key;
  trilha_buffer pointers, values;
  size_t padding;
} group;

struct trilha_sealing {
  trilha_sealing_setup setup;
  trilha_sealing *next; /* in a batch */
  group *groups;
  trilha_subject_ref last_subject; /* most values have the subject of the previous one */
  group *last_group;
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

/* Release 0.2.0 stored an event with an upper-case UUID under another id, and its publisher may repeat that event. */
static bool keep_as_given(const trilha_sealing_setup *setup, const trilha_subject_ref *subject, group *g,
                          trilha_error *err) {
  trilha_buffer *text = &setup->scratch->text;
  if (g->spelled.size != setup->tenant_id.size + TRILHA_UUID_TEXT_SIZE) return true;
  if (trilha_subject_spell_as_given(setup->tenant_id, subject, text, err) != TRILHA_OK) return false;
  if (trilha_text_equal(trilha_buffer_text(text), g->spelled)) return true;
  g->as_given = (trilha_text){trilha_arena_copy(setup->arena, trilha_buffer_text(text)), text->size};
  if (g->as_given.data == NULL) trilha_error_no_memory(err);
  return g->as_given.data != NULL;
}

/* Returns NULL after setting `err`, which must not be NULL. */
static group *find_or_add_group(trilha_sealing *sealing, const trilha_subject_ref *subject, trilha_error *err) {
  const trilha_sealing_setup *setup = &sealing->setup;
  if (trilha_subject_spell(setup->tenant_id, subject, &setup->scratch->text, err) != TRILHA_OK) return NULL;
  const trilha_text spelled = trilha_buffer_text(&setup->scratch->text);
  for (group *g = sealing->groups; g != NULL; g = g->next)
    if (trilha_text_equal(g->spelled, spelled)) return g;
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
  if (!setup->dry_run && setup->enqueued_us != 0 &&
      trilha_keys_check_enqueued(setup->sealer, &setup->scratch->aead, setup->tenant_id, setup->enqueued_us, &g->key,
                                 err) != TRILHA_OK)
    return NULL;
  g->spelled = (trilha_text){copy, spelled.size};
  if (!keep_as_given(setup, subject, g, err)) return NULL;
  g->next = sealing->groups;
  sealing->groups = g;
  sealing->count++;
  return g;
}

static group *group_of(trilha_sealing *sealing, const trilha_subject_ref *subject, trilha_error *err) {
  const trilha_subject_ref *last = &sealing->last_subject;
  if (sealing->last_group == NULL || last->value != subject->value || last->form != subject->form ||
      trilha_text_compare(last->kind, subject->kind) != 0)
    sealing->last_group = find_or_add_group(sealing, subject, err);
  sealing->last_subject = *subject;
  return sealing->last_group;
}

/* Whatever became of a key, the event was not stored. */
static trilha_status nothing_stored(trilha_status status, trilha_error *err) {
  if (status != TRILHA_OUTCOME_UNKNOWN) return status;
  trilha_error_clear(err);
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE",
                          "the key store did not confirm a subject key, so the event was not stored");
}

/* Whether values can be sealed under a key that was fetched. It may show an erasure that began meanwhile.
 *
 * A key that an erasure awaits is safe to use, because applying the erasure reseals the newer values of this log. In a
 * separate key database another service may apply it first, and would not find them. */
static trilha_status check_key(const trilha_sealing_setup *setup, trilha_subject_key *key, trilha_error *err) {
  const trilha_status status = trilha_key_shred_if_covered(key, setup->enqueued_us, err);
  if (status != TRILHA_OK || key->state == TRILHA_KEY_SHREDDED) return status;
  const bool at_risk = key->unapplied && setup->sealer->key_database != NULL &&
                       trilha_clock_wall_us() / 1000 > key->erased_ms + TRILHA_ERASURE_BOUND_MS;
  return key->state == TRILHA_KEY_LIVE && !at_risk ? TRILHA_OK : trilha_key_refuse(key, err);
}

static trilha_status group_failed(const trilha_error *cause, trilha_error *err) {
  return nothing_stored(trilha_error_copy(err, cause), err);
}

/* The bytes that make a value of `size` bytes, with its terminator, as long as others like it. Each leaf is padded on
 * its own, so that no total crosses a step because of one short value. */
static size_t padding_of(const trilha_sealed_value *value, size_t size, trilha_buffer *scratch) {
  if (!value->container) return trilha_sealed_padded(size) - size;
  size_t padding = 0;
  for (const trilha_json_value *at = value->value, *end = trilha_json_next(at); at < end; at++) {
    if (at->type < TRILHA_JSON_ARRAY || padding > TRILHA_SEALED_PAD_MAX) continue;
    const trilha_json_value *item = at + 1;
    for (uint32_t i = 0; i < at->size; i++, item = trilha_json_next(item)) {
      if (at->type == TRILHA_JSON_OBJECT) item++;
      if (item->type >= TRILHA_JSON_ARRAY) continue;
      trilha_buffer_clear(scratch);
      trilha_json_write(scratch, item);
      padding += trilha_sealed_padded(scratch->size + 1) - scratch->size - 1;
    }
  }
  return padding + (TRILHA_SEALED_PAD_CONTAINER - (size + padding) % TRILHA_SEALED_PAD_CONTAINER);
}

trilha_status trilha_sealing_add(trilha_sealing *sealing, const trilha_sealed_value *value, trilha_error *err) {
  trilha_error own = {0};
  group *g = group_of(sealing, &value->subject, &own);
  if (g == NULL) return group_failed(&own, err);
  const size_t from = g->values.size;
  trilha_buffer *scratch = &sealing->setup.scratch->text;
  trilha_buffer_add_text(&g->pointers, value->pointer);
  trilha_buffer_add_char(&g->pointers, '\0');
  trilha_json_write(&g->values, value->value);
  trilha_buffer_add_char(&g->values, '\0');
  g->padding += padding_of(value, g->values.size - from, scratch);
  if (scratch->failed != TRILHA_OK) return trilha_buffer_check(scratch, err);
  return trilha_buffer_check(g->pointers.failed != TRILHA_OK ? &g->pointers : &g->values, err);
}

trilha_status trilha_sealing_salt(trilha_sealing *sealing, const trilha_subject_ref *subject,
                                  unsigned char ret_salt[TRILHA_SUBJECT_SALT_SIZE], trilha_error *err) {
  const trilha_sealing_setup *setup = &sealing->setup;
  trilha_error own = {0};
  group *g = group_of(sealing, subject, &own);
  if (g == NULL) return group_failed(&own, err);
  trilha_subject_key *key = &g->key;
  if (!setup->dry_run && key->state != TRILHA_KEY_LIVE && key->state != TRILHA_KEY_SHREDDED) {
    trilha_status status = trilha_keys_ensure(setup->sealer, &setup->scratch->aead, &key, 1, err);
    if (status != TRILHA_OK) return nothing_stored(status, err);
    status = check_key(setup, key, err);
    if (status != TRILHA_OK) return status;
  }
  trilha_key_derive(key, TRILHA_USE_SALT, NULL, ret_salt);
  return TRILHA_OK;
}

trilha_status trilha_sealing_subjects(const trilha_sealing *sealing, trilha_arena *arena, trilha_buffer *subjects,
                                      trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (const group *g = sealing->groups; status == TRILHA_OK && g != NULL; g = g->next) {
    trilha_key_name name;
    status = trilha_keys_subject(sealing->setup.sealer, g->spelled, false, &name, err);
    if (status == TRILHA_OK)
      status = trilha_payload_subjects_add(subjects, &name, trilha_buffer_text(&g->pointers), false, arena, err);
  }
  return status;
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
    trilha_key_derive(&g->key, TRILHA_USE_DIGEST, mac, share);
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
  for (group *g = sealing->groups; status == TRILHA_OK && g != NULL; g = g->next)
    status = check_key(setup, &g->key, err);
  trilha_sealed_write_enqueued(&cursor, setup->enqueued_us);
  for (const group *g = sealing->groups; status == TRILHA_OK && g != NULL; g = g->next) {
    const size_t size = g->values.size;
    const trilha_section section = {.key = g->key.name,
                                    .expires_at_s = expires_at_s,
                                    .pointers = trilha_buffer_text(&g->pointers),
                                    .data = (unsigned char *)g->values.data,
                                    .size = size,
                                    .padding = g->padding <= TRILHA_SEALED_PAD_MAX
                                                   ? g->padding
                                                   : trilha_sealed_padded(size + TRILHA_SEALED_PAD_MAX) - size};
    status = trilha_sealed_write(&cursor, &binding, &section, &g->key, err);
  }
  if (status == TRILHA_OK) status = trilha_sealed_write_end(&cursor, setup->arena, &row->sealed, err);
  return status == TRILHA_OK ? trilha_sealing_blind(sealing, &row->digest, err) : status;
}

bool trilha_sealing_erased(const trilha_sealing *sealing) {
  for (const group *g = sealing->groups; g != NULL; g = g->next)
    if (g->key.state == TRILHA_KEY_SHREDDED) return true;
  return false;
}

static bool has_other_key(const trilha_sealing *sealing, const group *g, const trilha_key_name *stored) {
  trilha_key_name earlier;
  if (memcmp(g->key.name.subject, stored->subject, sizeof stored->subject) == 0)
    return !trilha_key_name_equal(&g->key.name, stored) || g->key.format == TRILHA_KEY_REPLACED;
  return g->as_given.data != NULL &&
         (trilha_keys_subject(sealing->setup.sealer, g->as_given, false, &earlier, NULL) != TRILHA_OK ||
          memcmp(earlier.subject, stored->subject, sizeof stored->subject) == 0);
}

bool trilha_sealing_key_changed(const trilha_sealing *sealing, trilha_text stored_sealed) {
  trilha_envelope_cursor cursor;
  trilha_section section;
  if (trilha_sealing_erased(sealing)) return true;
  if (stored_sealed.data == NULL) return false;
  if (trilha_sealed_read_begin(sealing->setup.scratch, stored_sealed, &cursor, NULL) != TRILHA_OK) return true;
  while (cursor.done < cursor.count) {
    if (trilha_sealed_read(&cursor, &section, NULL) != TRILHA_OK) return true;
    for (const group *g = sealing->groups; g != NULL; g = g->next)
      if (has_other_key(sealing, g, &section.key)) return true;
  }
  return false;
}
