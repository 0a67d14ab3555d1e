/* seal/erase: erases a data subject, and completes the erasures that a crash or a restore left undone.
 *
 * The ledger entry is the commit point. The later steps follow from it and may be repeated: destroy the key, wait until
 * no cache holds it, audit, append the tombstone. The tombstone comes last, so a colony that has cleared its projection
 * never opens another event under the erased key. */
#include <stdio.h>
#include <stdlib.h>

#include "base/fault.h"
#include "seal/seal_internal.h"

typedef struct erasure {
  trilha_ledger_entry entry;
  bool key_left, tombstone_missing;
} erasure;

/* The ledger's entries for one key store, or for one subject of it. */
typedef struct worklist {
  trilha_sealer *sealer;
  trilha_store *keys;
  trilha_key_name_text store;
  const trilha_key_name *subject; /* NULL: all */
  trilha_arena arena;
  trilha_buffer erasures;
  size_t pending;
} worklist;

static void worklist_done(worklist *w) {
  trilha_arena_done(&w->arena);
  trilha_buffer_done(&w->erasures);
}
#define WORKLIST_SCOPED __attribute__((cleanup(worklist_done))) worklist

static trilha_status fault(trilha_error *err) {
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
}

static trilha_status need_ledger(const trilha_sealer *sealer, trilha_error *err) {
  if (sealer->ledger != NULL) return TRILHA_OK;
  return trilha_error_set(
      err, TRILHA_USAGE, "ERASURE_LEDGER_MISSING",
      "no erasure ledger is configured, so a restore would undo erasures: set "
      "erasure_ledger (TRILHA_ERASURE_LEDGER) to its file, or give the keyring file that it lies beside");
}

/* --- what is left to do ------------------------------------------------------------------------------------ */

/* A version 8 UUID made from the key's name, so that an erasure has one tombstone however often it is applied. */
static void tombstone_id(const trilha_key_name *name, unsigned char out[16]) {
  unsigned char hash[TRILHA_SHA256_SIZE];
  trilha_sha256((trilha_text){(const char *)name, sizeof *name}, hash);
  memcpy(out, hash, 16);
  out[6] = (unsigned char)((out[6] & 0x0F) | 0x80);
  out[8] = (unsigned char)((out[8] & 0x3F) | 0x80);
}

static trilha_status add_entry(void *user, const trilha_ledger_entry *entry, trilha_error *err) {
  worklist *w = user;
  erasure e = {.entry = *entry};
  if (strcmp(entry->key_store, w->store.id) != 0) return TRILHA_OK; /* another installation shares the file */
  if (w->subject != NULL && memcmp(entry->name.subject, w->subject->subject, sizeof w->subject->subject) != 0)
    return TRILHA_OK;
  if (entry->tenant_id.data != NULL &&
      (e.entry.tenant_id.data = trilha_arena_copy(&w->arena, entry->tenant_id)) == NULL)
    return trilha_error_no_memory(err);
  trilha_buffer_append(&w->erasures, &e, sizeof e);
  return trilha_buffer_check(&w->erasures, err);
}

static trilha_status load(worklist *w, const trilha_key_row *index, trilha_error *err) {
  w->store = trilha_key_name_format(&index->name);
  trilha_status status = trilha_sealer_key_store(w->sealer, &w->keys, err);
  return status == TRILHA_OK ? trilha_ledger_read(w->sealer->ledger, add_entry, w, err) : status;
}

static trilha_status find_pending(worklist *w, trilha_error *err) {
  TRILHA_BUFFER_SCOPED rows = {0};
  trilha_store *log = w->sealer->parts.log;
  for (size_t i = 0; i < TRILHA_ITEM_COUNT(erasure, &w->erasures); i++) {
    erasure *e = &TRILHA_ITEMS(erasure, &w->erasures)[i];
    unsigned char id[16];
    tombstone_id(&e->entry.name, id);
    trilha_status status = trilha_key_rows_of(w->keys, &e->entry.name, &rows, err);
    if (status != TRILHA_OK) return status;
    status = log->op->event_by_id(log, id, trilha_deadline_in_ms(TRILHA_SEAL_STORE_MS), NULL, NULL, err);
    if (status != TRILHA_OK && status != TRILHA_NOT_FOUND) return status;
    const trilha_key_row *row = trilha_key_rows_find(&rows, &e->entry.name);
    e->key_left = row == NULL || row->erased_at[0] == '\0';
    e->tombstone_missing = status == TRILHA_NOT_FOUND;
    w->pending += e->key_left || e->tombstone_missing;
  }
  return TRILHA_OK;
}

/* --- doing it ---------------------------------------------------------------------------------------------- */

static trilha_status destroy_key(trilha_store *keys, const trilha_ledger_entry *entry, trilha_error *err) {
  const trilha_key_name_text name = trilha_key_name_format(&entry->name);
  unsigned char random[16];
  char epoch[2 * sizeof random + 1];
  trilha_status status = trilha_seal_random(random, sizeof random, err);
  if (status != TRILHA_OK) return status;
  trilha_hex(random, sizeof random, epoch);
  const trilha_subject_call call = {.query = TRILHA_KEY_ERASE,
                                    .parameters = {trilha_text_of(name.subject), trilha_text_of(name.id),
                                                   trilha_text_of(entry->erased_at), trilha_text_of(epoch)},
                                    .parameter_count = 4};
  return keys->op->subjects(keys, &call, err);
}

static trilha_status append_tombstone(trilha_store *log, const trilha_ledger_entry *entry, trilha_error *err) {
  TRILHA_SEAL_SCRATCH_SCOPED scratch = {0};
  TRILHA_ARENA_SCOPED arena = {0};
  char payload[64];
  int64_t erased_at_us = 0, revision = 0;
  trilha_append_result result;
  (void)snprintf(payload, sizeof payload, "{\"titular_id\":\"%s\"}", trilha_key_name_format(&entry->name).subject);
  trilha_event_row row = {.tipo = TRILHA_TEXT(TRILHA_TOMBSTONE_TYPE),
                          .versao_schema = TRILHA_TEXT("1.0.0"),
                          .origem = TRILHA_TEXT("trilha"),
                          .has_correlacao_id = true,
                          .payload = trilha_text_of(payload),
                          .tenant_id = entry->tenant_id};
  tombstone_id(&entry->name, row.event_id);
  memcpy(row.correlacao_id, row.event_id, sizeof row.event_id);
  if (trilha_timestamp_parse(trilha_text_of(entry->erased_at), &erased_at_us))
    (void)trilha_timestamp_round_centis(erased_at_us, &row.timestamp_us);
  /* An envelope without sections marks the payload as complete, for handlers that require that. */
  const trilha_envelope_cursor cursor = trilha_sealed_write_begin(&scratch, true, 0);
  trilha_status status = trilha_sealed_write_end(&cursor, &arena, &row.sealed, err);
  if (status != TRILHA_OK) return status;
  return log->op->append(log, &row, 1, trilha_deadline_in_ms(TRILHA_SEAL_STORE_MS), &arena, &result, &revision, err);
}

/* An earlier attempt may have done everything, but only on the primary. */
static trilha_status confirm(const worklist *w, trilha_error *err) {
  trilha_store *log = w->sealer->parts.log;
  const trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_SEAL_STORE_MS);
  trilha_status status = w->keys == log ? TRILHA_OK : trilha_store_confirm(w->keys, deadline, err);
  return status == TRILHA_OK ? trilha_store_confirm(log, deadline, err) : status;
}

static trilha_status complete(worklist *w, trilha_subject_request request, const char *action, trilha_error *err) {
  const erasure *all = TRILHA_ITEMS(const erasure, &w->erasures);
  const size_t count = TRILHA_ITEM_COUNT(erasure, &w->erasures);
  trilha_status status = find_pending(w, err);
  if (status != TRILHA_OK) return status;
  if (w->pending == 0) return confirm(w, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    if (all[i].key_left) status = destroy_key(w->keys, &all[i].entry, err);
  if (status == TRILHA_OK && TRILHA_FAULT("seal.erase.after_key")) status = fault(err);
  if (status == TRILHA_OK) trilha_clock_sleep_ms(TRILHA_ERASURE_BOUND_MS);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    if (!all[i].key_left && !all[i].tombstone_missing) continue;
    request.tenant_id = all[i].entry.tenant_id;
    status = trilha_subject_audit(w->sealer, &request, &all[i].entry.name, "Deleted", action, err);
    if (status == TRILHA_OK && TRILHA_FAULT("seal.erase.before_tombstone")) status = fault(err);
    if (status == TRILHA_OK && all[i].tombstone_missing)
      status = append_tombstone(w->sealer->parts.log, &all[i].entry, err);
  }
  return status;
}

static trilha_status note_row(void *user, const trilha_text *columns, trilha_error *err) {
  (void)columns, (void)err;
  *(bool *)user = true;
  return TRILHA_OK;
}

/* A ledger entry cannot be taken back, so a role that could not finish the erasure is refused before it writes one. */
static trilha_status check_rights(trilha_store *log, trilha_store *keys, trilha_error *err) {
  bool appendable = false;
  const trilha_subject_call probe = {.query = TRILHA_LOG_APPENDABLE, .visit = note_row, .user = &appendable};
  const trilha_status status = log->op->subjects(log, &probe, err);
  if (status != TRILHA_OK) return status;
  if (!appendable) return trilha_error_set(err, TRILHA_DENIED, "STORE_DENIED", "this role may not append events");
  const trilha_subject_call nothing = {
      .query = TRILHA_KEYS_REWRAP, .parameters = {TRILHA_TEXT("[]")}, .parameter_count = 1};
  return keys->op->subjects(keys, &nothing, err);
}

/* Writes the subject's keys into the ledger. One that another host erased, with another ledger, is added too. */
static trilha_status record(worklist *w, const trilha_subject_request *request, const trilha_buffer *rows,
                            trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_ITEM_COUNT(trilha_key_row, rows); i++) {
    const trilha_key_row *row = &TRILHA_ITEMS(const trilha_key_row, rows)[i];
    trilha_ledger_entry entry = {.name = row->name, .tenant_id = request->tenant_id};
    bool known = false;
    for (size_t k = 0; k < TRILHA_ITEM_COUNT(erasure, &w->erasures); k++)
      known = known || trilha_key_name_equal(&TRILHA_ITEMS(erasure, &w->erasures)[k].entry.name, &row->name);
    if (known) continue;
    memcpy(entry.key_store, w->store.id, sizeof entry.key_store);
    memcpy(entry.erased_at, row->erased_at, sizeof entry.erased_at);
    if (entry.erased_at[0] == '\0') trilha_timestamp_format(trilha_clock_wall_us() / 1000 * 1000, entry.erased_at);
    status = trilha_subject_audit(w->sealer, request, &row->name, "Created", "trilha.erasure.requested", err);
    if (status == TRILHA_OK && TRILHA_FAULT("seal.erase.before_ledger")) status = fault(err);
    if (status == TRILHA_OK) status = trilha_ledger_append(w->sealer->ledger, &entry, err);
    if (status == TRILHA_OK && TRILHA_FAULT("seal.erase.after_ledger")) status = fault(err);
    if (status == TRILHA_OK) status = add_entry(w, &entry, err);
  }
  return status;
}

trilha_status trilha_sealer_erase(trilha_sealer *sealer, const trilha_subject_request *request,
                                  trilha_erasure *ret_erasure, trilha_error *err) {
  TRILHA_BUFFER_SCOPED rows = {0};
  trilha_key_name subject;
  trilha_key_row index;
  WORKLIST_SCOPED w = {.sealer = sealer, .subject = &subject};
  trilha_status status = trilha_subject_find(sealer, request, &subject, &rows, err);
  if (status == TRILHA_OK) status = need_ledger(sealer, err);
  if (status == TRILHA_OK) status = trilha_sealer_index_row(sealer, false, &index, err);
  if (status == TRILHA_OK) status = load(&w, &index, err);
  if (status != TRILHA_OK) return status;
  trilha_hex(subject.subject, sizeof subject.subject, ret_erasure->subject_id);
  if (request->dry_run) {
    status = find_pending(&w, err);
    for (size_t i = 0; i < TRILHA_ITEM_COUNT(trilha_key_row, &rows); i++)
      w.pending += TRILHA_ITEMS(trilha_key_row, &rows)[i].erased_at[0] == '\0';
  } else {
    status = check_rights(sealer->parts.log, w.keys, err);
    if (status == TRILHA_OK) status = record(&w, request, &rows, err);
    if (status == TRILHA_OK) status = complete(&w, *request, "trilha.subject.erased", err);
  }
  if (status == TRILHA_DENIED) trilha_error_while(err, "erasing, which needs the duties operator and writer");
  ret_erasure->already_erased = w.pending == 0;
  return status;
}

trilha_status trilha_sealer_reapply(trilha_sealer *sealer, trilha_text user, int64_t *ret_count, trilha_error *err) {
  WORKLIST_SCOPED w = {.sealer = sealer};
  trilha_key_row index;
  *ret_count = 0;
  trilha_status status = trilha_sealer_index_row(sealer, false, &index, err);
  if (status != TRILHA_OK || index.wrapped[0] == '\0') return status;
  status = need_ledger(sealer, err);
  if (status == TRILHA_OK) status = load(&w, &index, err);
  if (status == TRILHA_OK)
    status = complete(&w, (trilha_subject_request){.user = user}, "trilha.erasure.reapplied", err);
  if (status == TRILHA_OK) *ret_count = (int64_t)w.pending;
  return status;
}

trilha_status trilha_erasures_count(trilha_sealer *sealer, const trilha_key_row *index,
                                    trilha_subject_keys_state *state, trilha_error *err) {
  WORKLIST_SCOPED w = {.sealer = sealer};
  trilha_status status = load(&w, index, err);
  if (status == TRILHA_OK) status = find_pending(&w, err);
  state->ledger_entries = (int64_t)TRILHA_ITEM_COUNT(erasure, &w.erasures);
  state->ledger_pending = (int64_t)w.pending;
  return status;
}
