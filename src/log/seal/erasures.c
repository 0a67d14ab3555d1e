/* seal/erasures: the steps of applying a list of erasures. Each may be repeated.
 *
 * The ledger entry is the commit point. The later steps follow from it: destroy the key, wait until no cache holds it,
 * audit, append the tombstone. The tombstone comes last, so a colony that has cleared its projection never opens
 * another event under the erased key. */
#include <stdio.h>
#include <stdlib.h>

#include "audit/audit.h"
#include "base/assert.h"
#include "base/uuid.h"
#include "seal/ledger.h"

#define KEYS_MARK "ledger_keys" /* in the key store; the statement keys_state reads it too */
#define LOG_MARK  "ledger_tombstones"

enum { CENTISECOND_MS = 10 }; /* the precision of an event's criado_em */

void trilha_erasures_done(trilha_erasures *list) {
  trilha_arena_done(&list->arena);
  trilha_buffer_done(&list->items);
  trilha_buffer_done(&list->mentions);
}

trilha_status trilha_erasures_open(trilha_erasures *list, trilha_sealer *sealer, trilha_error *err) {
  list->sealer = sealer;
  trilha_status status = trilha_sealer_index_row(sealer, false, &list->index, err);
  list->store = trilha_key_name_format(&list->index.name);
  if (status == TRILHA_OK) status = trilha_sealer_copy_depth(sealer, &list->copy_depth, err);
  if (status == TRILHA_OK) status = trilha_ledger_read_known_id(list, err);
  return status == TRILHA_OK ? trilha_sealer_key_store(sealer, &list->keys, err) : status;
}

static size_t batch_end(const trilha_erasures *list, size_t first) {
  const size_t size = trilha_erasures_size(list);
  return size - first < TRILHA_ERASURE_BATCH ? size : first + TRILHA_ERASURE_BATCH;
}

/* Finishes a JSON array, and runs the call with it in its parameter *json. Does nothing for an empty buffer. */
static trilha_status run_batch(trilha_store *store, trilha_statement_call call, trilha_buffer *array, trilha_text *json,
                               trilha_error *err) {
  if (array->size == 0) return trilha_buffer_check(array, err);
  trilha_buffer_add_char(array, ']');
  *json = trilha_buffer_text(array);
  const trilha_status status = trilha_buffer_check(array, err);
  return status == TRILHA_OK ? trilha_statement_run(store, call, err) : status;
}

static char separator(const trilha_buffer *array) {
  return array->size == 0 ? '[' : ',';
}

/* --- loading ----------------------------------------------------------------------------------------------- */

trilha_status trilha_erasures_add(trilha_erasures *list, const trilha_ledger_entry *entry, trilha_error *err) {
  trilha_erasure_item item = {
      .entry = {.name = entry->name, .erased_ms = entry->erased_ms, .tenant_id = entry->tenant_id}};
  memcpy(item.entry.key_store, list->store.id, sizeof item.entry.key_store);
  item.entry.copy_depth = list->copy_depth;
  if (entry->tenant_id.data != NULL &&
      (item.entry.tenant_id.data = trilha_arena_copy(&list->arena, entry->tenant_id)) == NULL)
    return trilha_error_no_memory(err);
  trilha_buffer_append(&list->items, &item, sizeof item);
  return trilha_buffer_check(&list->items, err);
}

static trilha_status take_entry(void *user, const trilha_ledger_entry *entry, trilha_error *err) {
  trilha_erasures *list = user;
  if (entry->ledger_id[0] != '\0') { /* merged ledgers have several */
    if (list->first_id[0] == '\0') memcpy(list->first_id, entry->ledger_id, sizeof list->first_id);
    list->has_known_id |= strcmp(entry->ledger_id, list->known_id) == 0;
    return TRILHA_OK;
  }
  const bool own = strcmp(entry->key_store, list->store.id) == 0; /* installations may share a ledger */
  list->has_foreign |= !own;
  list->has_header |= own && entry->is_header;
  if (own && entry->is_header) list->header_is_current = trilha_text_is(entry->wrapped, list->index.wrapped);
  if (!own || entry->is_header) return TRILHA_OK;
  const trilha_erased_mention erased = {entry->mention, entry->name, entry->erased_ms};
  if (entry->mention.size != 0) trilha_buffer_append(&list->mentions, &erased, sizeof erased);
  const trilha_status status = trilha_buffer_check(&list->mentions, err);
  return status == TRILHA_OK ? trilha_erasures_add(list, entry, err) : status;
}

trilha_status trilha_erasures_load(trilha_erasures *list, trilha_ledger_mark after, trilha_error *err) {
  size_t kept = 0;
  trilha_buffer_clear(&list->items);
  trilha_buffer_clear(&list->mentions);
  list->reading = (trilha_ledger_reading){.after = after, .visit = take_entry, .user = list};
  const trilha_status status = trilha_ledger_read(list->sealer, &list->reading, err);
  trilha_items_sort(&list->items, sizeof(trilha_erasure_item));
  for (size_t i = 0; i < trilha_erasures_size(list); i++) {
    const trilha_erasure_item *item = trilha_erasures_at(list, i);
    trilha_ledger_entry *last = kept == 0 ? NULL : &trilha_erasures_at(list, kept - 1)->entry;
    if (last == NULL || !trilha_key_name_equal(&last->name, &item->entry.name)) {
      *trilha_erasures_at(list, kept++) = *item;
      continue;
    }
    if (item->entry.erased_ms > last->erased_ms) last->erased_ms = item->entry.erased_ms;
    if (last->tenant_id.data == NULL) last->tenant_id = item->entry.tenant_id;
  }
  list->items.size = kept * sizeof(trilha_erasure_item);
  return status;
}

trilha_status trilha_erasures_load_tail(trilha_erasures *list, trilha_error *err) {
  trilha_ledger_mark keys = {0}, log = {0};
  trilha_status status = trilha_ledger_mark_get(list->keys, KEYS_MARK, &keys, err);
  if (status == TRILHA_OK) status = trilha_ledger_mark_get(list->sealer->parts.log, LOG_MARK, &log, err);
  if (status != TRILHA_OK) return status;
  const trilha_ledger_mark earlier = keys.digest == 0 || keys.position < log.position ? keys : log;
  if (!trilha_ledger_mark_equal(keys, log) && earlier.digest != 0) { /* the two may be of different ledgers */
    status = trilha_erasures_load(list, trilha_ledger_mark_equal(earlier, keys) ? log : keys, err);
    if (status != TRILHA_OK || !list->reading.continued) return status;
  }
  return trilha_erasures_load(list, earlier, err);
}

trilha_status trilha_erasures_mark_applied(const trilha_erasures *list, trilha_error *err) {
  const trilha_status status = trilha_ledger_mark_put(list->keys, KEYS_MARK, list->reading.last, err);
  return status == TRILHA_OK ? trilha_ledger_mark_put(list->sealer->parts.log, LOG_MARK, list->reading.last, err)
                             : status;
}

const trilha_erasure_item *trilha_erasures_find(const trilha_erasures *list, const trilha_key_name *name) {
  if (list->items.size == 0) return NULL;
  return bsearch(name, list->items.data, trilha_erasures_size(list), sizeof(trilha_erasure_item),
                 trilha_key_name_compare);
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

bool trilha_erasure_is_applied(const trilha_key_row *rows, size_t count, const trilha_key_name *name,
                               int64_t erased_ms) {
  for (size_t i = 0; i < count; i++)
    if (trilha_key_name_equal(&rows[i].name, name))
      return trilha_seal_time_ms(trilha_text_of(rows[i].erased_at)) >= erased_ms;
  return false;
}

/* The label of a row is an item's index. */
static trilha_erasure_item *labelled(const trilha_erasures *list, trilha_text label) {
  size_t index = 0;
  for (size_t i = 0; i < label.size; i++) index = index * 10 + (size_t)(label.data[i] - '0');
  TRILHA_ASSERT(index < trilha_erasures_size(list));
  return trilha_erasures_at(list, index);
}

static trilha_status note_tombstone(void *user, const trilha_sql_tombstones_present_row *row, trilha_error *err) {
  labelled(user, row->label)->tombstone_missing = false;
  return TRILHA_OK;
}

static trilha_status note_kept_key(void *user, const trilha_sql_resealed_keys_row *row, trilha_error *err) {
  labelled(user, row->label)->key_kept = true;
  return TRILHA_OK;
}

static void examine_key(const trilha_erasures *list, trilha_erasure_item *item, const trilha_buffer *all_rows,
                        trilha_buffer *other_keys) {
  size_t count = 0;
  const trilha_key_row *rows = trilha_items_of_subject(all_rows, sizeof *rows, &item->entry.name, &count);
  item->key_left = !trilha_erasure_is_applied(rows, count, &item->entry.name, item->entry.erased_ms);
  for (size_t i = 0; item->key_left && other_keys != NULL && i < count; i++) {
    if (rows[i].erased_at[0] != '\0' || trilha_erasures_find(list, &rows[i].name) != NULL) continue;
    trilha_ledger_entry other = item->entry;
    other.name = rows[i].name;
    trilha_ledger_format(other_keys, &other);
  }
}

static trilha_status examine_batch(trilha_erasures *list, size_t first, trilha_buffer *other_keys, trilha_error *err) {
  TRILHA_BUFFER_SCOPED names = {0}, rows = {0}, ids = {0}, keys = {0};
  const size_t end = batch_end(list, first);
  for (size_t i = first; i < end; i++) {
    trilha_erasure_item *item = trilha_erasures_at(list, i);
    const trilha_key_name_text name = trilha_key_name_format(&item->entry.name);
    unsigned char id[16];
    char id_text[TRILHA_UUID_TEXT_SIZE];
    tombstone_id(&item->entry.name, id);
    trilha_uuid_format(id, id_text);
    item->tombstone_missing = true;
    trilha_buffer_append(&names, &item->entry.name, sizeof item->entry.name);
    trilha_buffer_add_format(&ids, "%c[\"%zu\",\"%s\"]", separator(&ids), i, id_text);
    trilha_buffer_add_format(&keys, "%c[\"%zu\",\"%s\",\"%s\"]", separator(&keys), i, name.subject, name.id);
  }
  trilha_items_sort(&names, sizeof(trilha_key_name));
  trilha_sql_tombstones_present_params of_log = {0};
  trilha_sql_resealed_keys_params of_keys = {0};
  const trilha_statement_call tombstones = trilha_sql_tombstones_present(&of_log, note_tombstone, list);
  const trilha_statement_call kept = trilha_sql_resealed_keys(&of_keys, note_kept_key, list);
  trilha_status status = trilha_buffer_check(&names, err);
  if (status == TRILHA_OK)
    status = trilha_key_rows_of_all(list->keys, TRILHA_ITEMS(trilha_key_name, &names), end - first, &rows, err);
  if (status == TRILHA_OK) status = run_batch(list->sealer->parts.log, tombstones, &ids, &of_log.events, err);
  if (status == TRILHA_OK) status = run_batch(list->keys, kept, &keys, &of_keys.keys, err);
  for (size_t i = first; status == TRILHA_OK && i < end; i++)
    examine_key(list, trilha_erasures_at(list, i), &rows, other_keys);
  return status;
}

trilha_status trilha_erasures_examine(trilha_erasures *list, trilha_buffer *other_keys, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t first = 0; status == TRILHA_OK && first < trilha_erasures_size(list); first += TRILHA_ERASURE_BATCH)
    status = examine_batch(list, first, other_keys, err);
  return status;
}

void trilha_erasures_keep_pending(trilha_erasures *list) {
  size_t kept = 0;
  for (size_t i = 0; i < trilha_erasures_size(list); i++) {
    const trilha_erasure_item item = *trilha_erasures_at(list, i);
    if (item.key_left || item.key_kept || item.tombstone_missing) *trilha_erasures_at(list, kept++) = item;
  }
  list->items.size = kept * sizeof(trilha_erasure_item);
}

/* --- doing it ---------------------------------------------------------------------------------------------- */

trilha_status trilha_erasures_check_rights(const trilha_erasures *list, trilha_error *err) {
  TRILHA_BUFFER_SCOPED appendable = {0};
  const trilha_status status =
      trilha_statement_run(list->sealer->parts.log, trilha_sql_log_appendable_into(&appendable), err);
  if (status != TRILHA_OK) return status;
  if (appendable.size == 0)
    return trilha_error_set(err, TRILHA_DENIED, "STORE_DENIED", "this role may not append events");
  const trilha_sql_keys_rewrap_params params = {.batch = TRILHA_TEXT("[]")};
  const trilha_statement_call nothing = trilha_sql_keys_rewrap(&params);
  return trilha_statement_run(list->keys, nothing, err);
}

trilha_status trilha_erasures_destroy(const trilha_erasures *list, size_t first, bool keep, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (; status == TRILHA_OK && first < trilha_erasures_size(list); first += TRILHA_ERASURE_BATCH) {
    TRILHA_BUFFER_SCOPED array = {0};
    unsigned char random[16] = {0};
    char epoch[2 * sizeof random + 1], erased_at[TRILHA_TIMESTAMP_SIZE];
    for (size_t i = first; i < batch_end(list, first); i++) {
      const trilha_erasure_item *item = trilha_erasures_at(list, i);
      const trilha_key_name_text name = trilha_key_name_format(&item->entry.name);
      trilha_timestamp_format(item->entry.erased_ms * 1000, erased_at);
      if (item->key_left)
        trilha_buffer_add_format(&array, "%c[\"%s\",\"%s\",\"%s\"]", separator(&array), name.subject, name.id,
                                 erased_at);
    }
    status = trilha_seal_random(random, sizeof random, err);
    trilha_hex(random, sizeof random, epoch);
    trilha_sql_keys_erase_params params = {.epoch = trilha_text_of(epoch),
                                           .keep = trilha_text_of(keep ? "keep" : NULL)};
    const trilha_statement_call call = trilha_sql_keys_erase(&params);
    if (status == TRILHA_OK) status = run_batch(list->keys, call, &array, &params.keys, err);
  }
  return status;
}

void trilha_erasures_wait(void) {
  trilha_clock_sleep_ms(TRILHA_ERASURE_BOUND_MS + CENTISECOND_MS);
}

trilha_status trilha_erasures_audit(const trilha_erasures *list, size_t first, const trilha_subject_request *request,
                                    const char *change_type, const char *action, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (; status == TRILHA_OK && first < trilha_erasures_size(list); first += TRILHA_ERASURE_BATCH) {
    TRILHA_ARENA_SCOPED arena = {0};
    TRILHA_BUFFER_SCOPED array = {0};
    trilha_audit_row row = {0};
    for (size_t i = first; status == TRILHA_OK && i < batch_end(list, first); i++) {
      const trilha_ledger_entry *erasure = &trilha_erasures_at(list, i)->entry;
      const trilha_key_name_text name = trilha_key_name_format(&erasure->name);
      const trilha_audit_pair pairs[] = {{"reason", request->reason}, {"tenant_id", erasure->tenant_id}};
      const trilha_audit_entry entry = {.entity = TRILHA_TEXT("subject"),
                                        .entity_id = trilha_text_of(name.subject),
                                        .change_type = trilha_text_of(change_type),
                                        .action = trilha_text_of(action),
                                        .user = request->user,
                                        .pairs = pairs,
                                        .pair_count = sizeof pairs / sizeof pairs[0]};
      status = trilha_audit_row_build(&entry, &arena, &row, err);
      if (status != TRILHA_OK) break;
      trilha_buffer_add_format(&array, "%c[\"%s\",", separator(&array), name.subject);
      trilha_json_write_string(&array, row.metadata);
      trilha_buffer_add_char(&array, ']');
    }
    trilha_sql_erasures_audit_params params = {.change_type = row.change_type, .action = row.action, .user = row.user};
    const trilha_statement_call call = trilha_sql_erasures_audit(&params);
    if (status == TRILHA_OK) status = run_batch(list->sealer->parts.log, call, &array, &params.subjects, err);
  }
  return status;
}

/* Running processes may use the key for TRILHA_ERASURE_BOUND_MS longer, so the tombstone covers that time too. */
static trilha_status add_tombstone(const trilha_ledger_entry *entry, trilha_text sealed, trilha_arena *arena,
                                   trilha_buffer *rows, trilha_error *err) {
  char payload[128], until[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format((entry->erased_ms + TRILHA_ERASURE_BOUND_MS) / CENTISECOND_MS * CENTISECOND_MS * 1000, until);
  (void)snprintf(payload, sizeof payload, "{\"titular_id\":\"%s\",\"apagado_ate\":\"%s\"}",
                 trilha_key_name_format(&entry->name).subject, until);
  trilha_event_row row = {.tipo = TRILHA_TEXT(TRILHA_TOMBSTONE_TYPE),
                          .versao_schema = TRILHA_TEXT("1.0.0"),
                          .origem = TRILHA_TEXT("trilha"),
                          .has_correlacao_id = true,
                          .payload = trilha_text_of(trilha_arena_copy(arena, trilha_text_of(payload))),
                          .tenant_id = entry->tenant_id,
                          .sealed = sealed};
  if (row.payload.data == NULL) return trilha_error_no_memory(err);
  tombstone_id(&entry->name, row.event_id);
  memcpy(row.correlacao_id, row.event_id, sizeof row.event_id);
  (void)trilha_timestamp_round_centis(entry->erased_ms * 1000, &row.timestamp_us);
  trilha_buffer_append(rows, &row, sizeof row);
  return trilha_buffer_check(rows, err);
}

trilha_status trilha_erasures_append_tombstones(const trilha_erasures *list, trilha_error *err) {
  trilha_store *log = list->sealer->parts.log;
  trilha_status status = TRILHA_OK;
  for (size_t first = 0; status == TRILHA_OK && first < trilha_erasures_size(list); first += TRILHA_ERASURE_BATCH) {
    TRILHA_SEAL_SCRATCH_SCOPED scratch = {0};
    TRILHA_ARENA_SCOPED arena = {0};
    TRILHA_BUFFER_SCOPED rows = {0};
    trilha_text sealed = {0};
    int64_t revision = 0;
    /* An envelope without sections marks the payload as complete, for handlers that require that. */
    const trilha_envelope_cursor cursor = trilha_sealed_write_begin(&scratch, true, 0);
    status = trilha_sealed_write_end(&cursor, &arena, &sealed, err);
    for (size_t i = first; status == TRILHA_OK && i < batch_end(list, first); i++)
      if (trilha_erasures_at(list, i)->tombstone_missing)
        status = add_tombstone(&trilha_erasures_at(list, i)->entry, sealed, &arena, &rows, err);
    const size_t count = TRILHA_ITEM_COUNT(trilha_event_row, &rows);
    if (status != TRILHA_OK || count == 0) continue;
    trilha_append_result *results = trilha_arena_array(&arena, count, sizeof *results);
    if (results == NULL) return trilha_error_no_memory(err);
    status = log->op->append(log, TRILHA_ITEMS(trilha_event_row, &rows), count,
                             trilha_deadline_in_ms(TRILHA_SEAL_STORE_MS), &arena, results, &revision, err);
  }
  return status;
}
