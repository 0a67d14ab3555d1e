/* seal/open: decides what a colony receives of a stored event, and replays the log for a colony. */
#include <stdlib.h>

#include "seal/find.h"
#include "seal/ledger.h"

bool trilha_is_event_fault(const trilha_error *error) {
  return strcmp(error->code, "SEALED_INVALID") == 0 || strcmp(error->code, "SUBJECT_KEY_MISSING") == 0 ||
         strcmp(error->code, "SUBJECT_KEY_DAMAGED") == 0;
}

static trilha_status add_values(trilha_buffer *values, const trilha_section *section, trilha_error *err) {
  trilha_text json = {(const char *)section->data, section->size};
  for (size_t at = 0; at < section->pointers.size;) {
    const char *end = trilha_text_find(json, '\0');
    if (end == NULL) return trilha_sealed_invalid(err);
    const trilha_opened_value value = {trilha_text_of(section->pointers.data + at),
                                       {json.data, (size_t)(end - json.data)}};
    trilha_buffer_append(values, &value, sizeof value);
    at += value.pointer.size + 1;
    json = (trilha_text){end + 1, json.size - value.json.size - 1};
  }
  return trilha_buffer_check(values, err);
}

/* Decrypts a section in place. Leaves *state as it is if an erasure covers the section. */
static trilha_status decrypt(trilha_sealer *sealer, const trilha_envelope_cursor *cursor, const trilha_event *event,
                             const trilha_section *section, const trilha_subject_key *key, trilha_section_state *state,
                             trilha_error *err) {
  const trilha_binding binding = {trilha_text_of(event->event_id), trilha_text_of(event->tipo),
                                  trilha_text_of(event->tenant_id)};
  const bool gone = key->state == TRILHA_KEY_ERASED || key->state == TRILHA_KEY_MISSING;
  if (key->erased_ms != 0 && (gone || key->unapplied) && !trilha_event_is_after(event, cursor, key->erased_ms))
    return TRILHA_OK;
  if (key->state == TRILHA_KEY_ERASED) return trilha_resealed_open(sealer, cursor, event, section, state, err);
  /* A message from before an erasure carries the name of that erasure's key, even while the key store lacks it. */
  const bool may_be_shredded = key->erased_ms != 0 && memcmp(key->name.id, key->erased_id, sizeof key->erased_id) == 0;
  if (key->state != TRILHA_KEY_LIVE) return may_be_shredded ? TRILHA_OK : trilha_key_refuse(key, err);
  const trilha_status status = trilha_sealed_decrypt(cursor, &binding, section, key, NULL);
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  if (status != TRILHA_OK && may_be_shredded) return TRILHA_OK;
  if (status != TRILHA_OK && key->format != TRILHA_KEY_REPLACED) return trilha_sealed_invalid(err);
  *state = status == TRILHA_OK ? TRILHA_SECTION_OPEN : TRILHA_SECTION_LOST;
  return TRILHA_OK;
}

/* An erasure writes the ledger first, so a new entry is usually applied in a moment. */
static bool is_being_erased(const trilha_subject_key *key) {
  enum { APPLIED_WITHIN_MS = 5000 };
  return key->unapplied && key->state == TRILHA_KEY_LIVE &&
         llabs(trilha_clock_wall_us() / 1000 - key->erased_ms) < APPLIED_WITHIN_MS;
}

/* An erasure that only the ledger has may be a copy's. A search shows its values as erased, but a handler would act on
 * that, so it `waits`. */
static trilha_status open_section(trilha_sealer *sealer, const trilha_envelope_cursor *cursor,
                                  const trilha_event *event, const trilha_section *section, trilha_sealed_page *page,
                                  bool waits, trilha_section_state *ret_state, trilha_error *err) {
  trilha_subject_key key = {.name = section->key};
  *ret_state = TRILHA_SECTION_ERASED;
  trilha_status status = trilha_keys_get(sealer, &cursor->scratch->aead, page, &key, err);
  while (status == TRILHA_OK && waits && is_being_erased(&key)) {
    trilha_clock_sleep_ms(TRILHA_SEAL_REFRESH_MS);
    status = trilha_keys_get(sealer, &cursor->scratch->aead, page, &key, err);
  }
  /* Decrypted first, so that an altered expiry is refused and not believed. */
  if (status == TRILHA_OK) status = decrypt(sealer, cursor, event, section, &key, ret_state, err);
  if (status == TRILHA_OK && waits && key.unapplied && key.state == TRILHA_KEY_LIVE &&
      *ret_state == TRILHA_SECTION_ERASED)
    status = trilha_ledger_refuse_unapplied(err);
  explicit_bzero(&key, sizeof key);
  if (status != TRILHA_OK || *ret_state != TRILHA_SECTION_OPEN) return status;
  const bool expired = section->expires_at_s != 0 && trilha_clock_wall_us() / 1000000 >= section->expires_at_s;
  *ret_state = expired ? TRILHA_SECTION_EXPIRED : TRILHA_SECTION_OPEN;
  return expired ? TRILHA_OK : add_values(&cursor->scratch->values, section, err);
}

trilha_status trilha_section_open(trilha_sealer *sealer, const trilha_envelope_cursor *cursor,
                                  const trilha_event *event, const trilha_section *section,
                                  trilha_section_state *ret_state, trilha_error *err) {
  return open_section(sealer, cursor, event, section, NULL, false, ret_state, err);
}

/* Why a payload is not the full one. */
typedef enum shortfall { NONE, NOT_SEALED, NO_GRANT, EXPIRED, LOST, ERASED } shortfall;

static trilha_status refuse_partial(shortfall why, trilha_error *err) {
  if (why == NO_GRANT)
    return trilha_error_set(err, TRILHA_DENIED, "SEALED_GRANT_MISSING",
                            "the handler requires the full payload, and its colony has no grant for this type: run "
                            "`trilha subject grant`");
  if (why == ERASED) return trilha_error_set(err, TRILHA_NOT_FOUND, "SUBJECT_ERASED", TRILHA_ERASED_REFUSAL);
  if (why == LOST)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "SUBJECT_KEY_ABANDONED",
                            "the handler requires the full payload, and a key of this event was lost with its keyring");
  if (why == EXPIRED)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "SEALED_EXPIRED",
                            "the handler requires the full payload, and the sealed values have expired");
  return trilha_error_set(err, TRILHA_NOT_FOUND, "PAYLOAD_NOT_FULL",
                          "the handler requires the full payload, and the type's rules do not store it: seal every "
                          "field that is not kept");
}

static trilha_status put_back(const trilha_opening *o, trilha_event *event, trilha_error *err) {
  trilha_seal_scratch *scratch = o->scratch;
  trilha_status status = trilha_sealed_merge(scratch, (trilha_text){event->payload, event->payload_size}, err);
  if (status != TRILHA_OK) return status;
  event->payload =
      o->arena == NULL ? scratch->text.data : trilha_arena_copy(o->arena, trilha_buffer_text(&scratch->text));
  event->payload_size = scratch->text.size;
  return event->payload == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
}

static trilha_status open_event(trilha_sealer *sealer, const trilha_opening *o, trilha_sealed_page *page,
                                trilha_event *event, shortfall *ret_why, trilha_error *err) {
  trilha_envelope_cursor cursor;
  bool allowed = false;
  *ret_why = NOT_SEALED;
  if (o->sealed.data == NULL) return TRILHA_OK;
  trilha_status status = trilha_grants_allow(sealer, o->colonia, trilha_text_of(event->tipo), &allowed, err);
  if (status != TRILHA_OK) return status;
  /* Without a grant the values are not looked at; only the envelope without sections is this short. */
  if (!allowed && o->sealed.size > TRILHA_SEALED_EMPTY_SIZE) {
    *ret_why = NO_GRANT;
    return TRILHA_OK;
  }
  status = trilha_sealed_read_begin(o->scratch, o->sealed, &cursor, err);
  if (cursor.lossless) *ret_why = NONE;
  trilha_buffer_clear(&o->scratch->values);
  while (status == TRILHA_OK && cursor.done < cursor.count) {
    trilha_section section;
    trilha_section_state state = TRILHA_SECTION_OPEN;
    status = trilha_sealed_read(&cursor, &section, err);
    if (status == TRILHA_OK) status = open_section(sealer, &cursor, event, &section, page, true, &state, err);
    if (state == TRILHA_SECTION_ERASED) *ret_why = ERASED;
    if (state == TRILHA_SECTION_EXPIRED && *ret_why != ERASED) *ret_why = EXPIRED;
    if (state == TRILHA_SECTION_LOST && *ret_why != ERASED) *ret_why = LOST;
  }
  if (*ret_why == NONE) event->payload_estado = TRILHA_PAYLOAD_COMPLETO;
  if (*ret_why == ERASED) event->payload_estado = TRILHA_PAYLOAD_APAGADO;
  return status == TRILHA_OK && o->scratch->values.size != 0 ? put_back(o, event, err) : status;
}

trilha_status trilha_sealer_open(trilha_sealer *sealer, trilha_opening *o, trilha_event *event, trilha_error *err) {
  trilha_event opened = *event;
  shortfall why = NONE;
  if (o->refusal.status != TRILHA_OK) trilha_error_clear(&o->refusal);
  if (open_event(sealer, o, NULL, &opened, &why, &o->refusal) != TRILHA_OK)
    return trilha_is_event_fault(&o->refusal) ? TRILHA_OK : trilha_error_copy(err, &o->refusal);
  if (why != NONE && trilha_sealer_requires_full(sealer, o->colonia, trilha_text_of(event->tipo))) {
    refuse_partial(why, &o->refusal);
    return TRILHA_OK;
  }
  *event = opened;
  return TRILHA_OK;
}

/* --- replay ------------------------------------------------------------------------------------------------ */

typedef struct replay {
  trilha_sealer *sealer;
  trilha_opening opening;
  trilha_sealed_page page;
  trilha_event_handler handler;
  void *user;
} replay;

/* A requirement of the full payload is about dead letters, and a replay makes none, so it does not apply here. */
static trilha_status replay_event(void *user, const trilha_event *event, trilha_error *err) {
  replay *r = user;
  trilha_event opened = *event;
  shortfall why = NONE;
  r->opening.sealed = r->page.current;
  trilha_status status = open_event(r->sealer, &r->opening, &r->page, &opened, &why, err);
  if (status != TRILHA_OK) {
    trilha_error_while(err, "opening event %lld", (long long)event->sequence_number);
    return status;
  }
  return r->handler(r->user, &opened, err);
}

/* Opening follows the ledger, so only a process without it could show an erased value that has come back. */
static trilha_status require_ledger_after_change(trilha_sealer *sealer, trilha_error *err) {
  bool may_be_behind = false;
  trilha_error cause = {0};
  trilha_status status = trilha_log_may_be_behind(sealer, &may_be_behind, &cause);
  if (status == TRILHA_OK && may_be_behind) status = trilha_sealer_check_finish(sealer, &cause);
  if (status == TRILHA_UNAVAILABLE || status == TRILHA_TIMEOUT) return trilha_error_copy(err, &cause);
  if (!trilha_ledger_is_lost(&cause)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "ERASURE_NOT_APPLIED",
                          "the database has changed and may have lost an erasure, so opening sealed fields needs the "
                          "ledger until the restore is finished or acknowledged: %s",
                          cause.text);
}

trilha_status trilha_sealer_replay(trilha_sealer *sealer, trilha_text colonia, trilha_text audit_user,
                                   const trilha_stream_options *options, trilha_event_handler handler, void *user,
                                   int64_t *ret_cursor, trilha_error *err) {
  TRILHA_SEAL_SCRATCH_SCOPED scratch = {0};
  replay r = {.sealer = sealer, .opening = {.colonia = colonia, .scratch = &scratch}, .handler = handler, .user = user};
  const trilha_audit_entry entry = {.entity = TRILHA_TEXT("colony"),
                                    .entity_id = colonia,
                                    .change_type = TRILHA_TEXT("Accessed"),
                                    .action = TRILHA_TEXT("trilha.sealed.replayed"),
                                    .user = audit_user};
  bool allowed = false;
  if (ret_cursor != NULL) *ret_cursor = options->after;
  trilha_status status = trilha_grants_allow(sealer, colonia, (trilha_text){0}, &allowed, err);
  if (status == TRILHA_OK && !allowed)
    status = trilha_error_set(err, TRILHA_DENIED, "SEALED_GRANT_MISSING",
                              "colony %.*s has no grant to open sealed fields: run `trilha subject grant`",
                              (int)colonia.size, colonia.data);
  if (status == TRILHA_OK) status = trilha_sealer_need_keyring(sealer, err);
  if (status == TRILHA_OK) status = require_ledger_after_change(sealer, err);
  if (status == TRILHA_OK) status = trilha_sealer_audit(sealer, &entry, err);
  if (status != TRILHA_OK) return status;
  return trilha_eventlog_stream_sealed(sealer->parts.eventlog, options, replay_event, &r, &r.page, ret_cursor, err);
}
