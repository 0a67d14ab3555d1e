/* seal/ledger_rebuild: what the ledger and the key store can restore of each other. */
#include <stdio.h>

#include "seal/ledger.h"
#include "store/operator.h"

#define ERASED_PAGE "5000"

trilha_status trilha_ledger_audit(trilha_sealer *sealer, const char *action, trilha_text user, trilha_text reason,
                                  int64_t erasures, trilha_error *err) {
  char count[24];
  (void)snprintf(count, sizeof count, "%lld", (long long)erasures);
  const trilha_audit_pair pairs[] = {
      {"reason", reason}, {"ledger", trilha_text_of(trilha_ledger_name(sealer))}, {"erasures", trilha_text_of(count)}};
  const trilha_audit_entry entry = {.entity = TRILHA_TEXT("erasure-ledger"),
                                    .entity_id = TRILHA_TEXT("ledger"),
                                    .change_type = TRILHA_TEXT("Updated"),
                                    .action = trilha_text_of(action),
                                    .user = user,
                                    .pairs = pairs,
                                    .pair_count = sizeof pairs / sizeof pairs[0]};
  return trilha_sealer_audit(sealer, &entry, err);
}

/* --- the header -------------------------------------------------------------------------------------------- */

static trilha_status note_type(void *user, const trilha_type_row *row, trilha_error *err) {
  int64_t *earliest_us = user;
  if (*earliest_us == 0 || row->criado_em_us < *earliest_us) *earliest_us = row->criado_em_us;
  return TRILHA_OK;
}

trilha_status trilha_log_since(trilha_store *log, char out[TRILHA_TIMESTAMP_SIZE], trilha_error *err) {
  int64_t earliest_us = 0;
  const trilha_status status = log->op->types_list(log, (trilha_text){0}, trilha_deadline_in_ms(TRILHA_SEAL_STORE_MS),
                                                   note_type, &earliest_us, err);
  trilha_timestamp_format(earliest_us, out);
  return status;
}

static trilha_status add_header(trilha_sealer *sealer, const trilha_key_row *index, trilha_buffer *lines,
                                trilha_error *err) {
  char since[TRILHA_TIMESTAMP_SIZE];
  trilha_status status = trilha_log_since(sealer->parts.log, since, err);
  trilha_ledger_entry header = {.is_header = true,
                                .erased_ms = trilha_clock_wall_us() / 1000,
                                .kid = trilha_text_of(index->kid),
                                .wrapped = trilha_text_of(index->wrapped),
                                .log_since = trilha_text_of(since)};
  if (status == TRILHA_OK) status = trilha_sealer_copy_depth(sealer, &header.copy_depth, err);
  memcpy(header.key_store, trilha_key_name_format(&index->name).id, sizeof header.key_store);
  trilha_ledger_format(lines, &header);
  return status;
}

void trilha_ledger_log_not_created(trilha_sealer *sealer, const trilha_error *cause) {
  trilha_fields fields = {0};
  trilha_fields_error(&fields, cause);
  trilha_emit(&sealer->parts.store_options.diagnostics, TRILHA_INFO, "seal.ledger_not_created",
              "this process cannot create the erasure ledger; run `trilha subject ledger --rebuild` once", &fields);
}

void trilha_ledger_start(trilha_sealer *sealer, const trilha_key_row *index) {
  TRILHA_ERASURES_SCOPED ledger = {0};
  TRILHA_BUFFER_SCOPED line = {0};
  trilha_error error = {0};
  if (sealer->ledger == NULL) return;
  trilha_status status = trilha_erasures_open(&ledger, sealer, &error);
  const bool is_known = ledger.known_id[0] != '\0';
  if (status == TRILHA_OK && is_known) status = trilha_erasures_load(&ledger, (trilha_ledger_mark){0}, &error);
  if (status == TRILHA_OK && is_known) status = trilha_ledger_require_present(&ledger, &error);
  if (status == TRILHA_OK) status = add_header(sealer, index, &line, &error);
  if (status == TRILHA_OK) status = trilha_ledger_append(sealer, &line, &error);
  if (status != TRILHA_OK) trilha_ledger_log_not_created(sealer, &error);
}

void trilha_ledger_renew_header(trilha_sealer *sealer) {
  TRILHA_ERASURES_SCOPED ledger = {0};
  TRILHA_BUFFER_SCOPED line = {0};
  trilha_error error = {0};
  if (sealer->ledger == NULL) return;
  trilha_status status = trilha_erasures_open(&ledger, sealer, &error);
  if (status == TRILHA_OK) status = trilha_erasures_load(&ledger, (trilha_ledger_mark){0}, &error);
  if (status == TRILHA_OK && ledger.has_header && !ledger.header_is_current)
    status = add_header(sealer, &ledger.index, &line, &error);
  if (status == TRILHA_OK && trilha_ledger_append(sealer, &line, &error) == TRILHA_OK) return;
  trilha_fields fields = {0};
  trilha_fields_error(&fields, &error);
  trilha_emit(&sealer->parts.store_options.diagnostics, TRILHA_WARNING, "seal.ledger_not_rotated",
              "the erasure ledger still needs the old root key; run `trilha subject rotate` where it can be written",
              &fields);
}

static void copy_wrapped(const trilha_ledger_entry *header, trilha_key_row *row) {
  (void)snprintf(row->kid, sizeof row->kid, "%.*s", (int)header->kid.size, header->kid.data);
  (void)snprintf(row->wrapped, sizeof row->wrapped, "%.*s", (int)header->wrapped.size, header->wrapped.data);
}

typedef struct index_search {
  const trilha_keyring *keyring;
  trilha_subject_key *index;
} index_search;

/* A wrapped key is bound to its name, so the header of another key store does not unwrap. */
static trilha_status try_header(void *user, const trilha_ledger_entry *entry, trilha_error *err) {
  TRILHA_AEAD_SCOPED aead = {0};
  const index_search *s = user;
  trilha_key_row row = {.name = s->index->name};
  trilha_subject_key key;
  if (!entry->is_header || entry->kid.size == 0 || entry->wrapped.size == 0) return TRILHA_OK;
  copy_wrapped(entry, &row);
  const trilha_status status = trilha_key_unwrap(s->keyring, &aead, &row, &key, err);
  if (status == TRILHA_OK && key.state == TRILHA_KEY_LIVE) *s->index = key;
  explicit_bzero(&key, sizeof key);
  return status;
}

trilha_status trilha_ledger_find_index(trilha_sealer *sealer, trilha_subject_key *index, trilha_error *err) {
  index_search s = {sealer->parts.keyring, index};
  trilha_ledger_reading reading = {.visit = try_header, .user = &s};
  return sealer->ledger == NULL ? TRILHA_OK : trilha_ledger_read(sealer, &reading, err);
}

static trilha_status find_header(void *user, const trilha_ledger_entry *entry, trilha_error *err) {
  static const char nobody[] = "00000000000000000000000000000000";
  trilha_ledger_match *r = user;
  trilha_key_row row = {0};
  r->has_erasure |= !entry->is_header;
  r->has_header |= entry->is_header && trilha_text_is(entry->log_since, r->since);
  if (!trilha_key_name_parse(trilha_text_of(nobody), trilha_text_of(entry->key_store), &row.name)) return TRILHA_OK;
  if (!entry->is_header && trilha_key_name_equal(&row.name, &r->header.name)) r->erasing = r->header;
  if (!entry->is_header || !trilha_text_is(entry->log_since, r->since) || entry->kid.size == 0 ||
      entry->wrapped.size == 0)
    return TRILHA_OK;
  copy_wrapped(entry, &row);
  r->header = row;
  if (trilha_key_name_equal(&row.name, &r->erasing.name)) r->erasing = row;
  return TRILHA_OK;
}

trilha_status trilha_ledger_match_log(trilha_sealer *sealer, trilha_ledger_match *ret_match, trilha_error *err) {
  char never[TRILHA_TIMESTAMP_SIZE];
  trilha_ledger_reading reading = {.visit = find_header, .user = ret_match};
  *ret_match = (trilha_ledger_match){0};
  trilha_status status = trilha_log_since(sealer->parts.log, ret_match->since, err);
  if (status == TRILHA_OK) status = trilha_ledger_read(sealer, &reading, err);
  trilha_timestamp_format(0, never);
  ret_match->is_unidentified = strcmp(ret_match->since, never) == 0;
  return status;
}

trilha_status trilha_ledger_recover_index(trilha_sealer *sealer, bool restored, trilha_error *err) {
  TRILHA_BUFFER_SCOPED batch = {0}, rows = {0};
  TRILHA_AEAD_SCOPED aead = {0};
  trilha_ledger_match r;
  trilha_subject_key key = {0};
  trilha_store *store = NULL;
  trilha_status status = trilha_ledger_match_log(sealer, &r, err);
  const bool needed = r.erasing.wrapped[0] != '\0';
  if (!needed && restored) r.erasing = r.header;
  if (status != TRILHA_OK || r.erasing.wrapped[0] == '\0') return status;
  if (sealer->parts.keyring != NULL) status = trilha_key_unwrap(sealer->parts.keyring, &aead, &r.erasing, &key, err);
  const bool usable = key.state == TRILHA_KEY_LIVE;
  explicit_bzero(&key, sizeof key);
  if (status != TRILHA_OK || !(usable || needed)) return status;
  if (!usable)
    return trilha_error_set(err, TRILHA_CONFLICT, "ERASURE_LEDGER_FOREIGN",
                            "the backup is older than the first sealed event, so the ledger's erasures can be applied "
                            "only with a keyring that has the root key '%s': pass that keyring",
                            r.erasing.kid);
  const trilha_key_name_text name = trilha_key_name_format(&r.erasing.name);
  trilha_buffer_add_format(&batch, "[[\"%s\",\"%s\",\"%s\",\"%s\"]", name.subject, name.id, r.erasing.kid,
                           r.erasing.wrapped);
  status = trilha_sealer_key_store(sealer, &store, err);
  if (status == TRILHA_OK) status = trilha_key_batch_run(store, trilha_sql_keys_insert, &batch, &rows, err);
  return status == TRILHA_OK ? trilha_sealer_index_row(sealer, true, &r.header, err) : status;
}

/* Under a new key, those erasures would pass for another installation's. A lost root key must not stop publishing. */
trilha_status trilha_ledger_resume(trilha_sealer *sealer, trilha_error *err) {
  bool may_be_behind = false;
  trilha_error own = {0};
  if (sealer->ledger == NULL) return TRILHA_OK;
  trilha_status status = trilha_log_may_be_behind(sealer, &may_be_behind, &own);
  if (status == TRILHA_OK && may_be_behind) status = trilha_ledger_recover_index(sealer, false, &own);
  if (status == TRILHA_OK || status == TRILHA_DENIED || strcmp(own.code, "ERASURE_LEDGER_FOREIGN") == 0)
    return TRILHA_OK;
  return trilha_error_copy(err, &own);
}

/* --- erasures that only the key store has ------------------------------------------------------------------ */

/* A key's row has no tenant, but the subject's tombstone has. */
static trilha_status take_tenant(void *user, const trilha_event *event, trilha_error *err) {
  trilha_erasures *lacking = user;
  trilha_json_document *document = NULL;
  trilha_key_name name;
  size_t count = 0;
  if (event->tenant_id == NULL) return TRILHA_OK;
  const trilha_status status =
      trilha_json_parse((trilha_text){event->payload, event->payload_size}, NULL, &document, NULL, err);
  if (status != TRILHA_OK) return status;
  const bool named = trilha_key_name_parse(trilha_json_member_string(document->values, "titular_id"),
                                           TRILHA_TEXT("0000000000000000"), &name);
  trilha_json_document_free(document);
  const trilha_erasure_item *found =
      named ? trilha_items_of_subject(&lacking->items, sizeof *found, &name, &count) : NULL;
  if (found == NULL) return TRILHA_OK;
  const char *tenant = trilha_arena_copy(&lacking->arena, trilha_text_of(event->tenant_id));
  const size_t first = (size_t)(found - trilha_erasures_at(lacking, 0));
  for (size_t i = 0; i < count; i++) trilha_erasures_at(lacking, first + i)->entry.tenant_id = trilha_text_of(tenant);
  return tenant == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
}

/* A mention goes on the line of its erasure, if that is lacking too. The items are sorted before and after. */
static trilha_status add_lacking_mentions(const trilha_erasures *ledger, trilha_erasures *lacking, trilha_error *err) {
  TRILHA_BUFFER_SCOPED mentions = {0};
  trilha_status status = trilha_mentions_only_in_store(ledger, &mentions, err);
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_ITEM_COUNT(trilha_erased_mention, &mentions); i++) {
    const trilha_erased_mention *m = &TRILHA_ITEMS(const trilha_erased_mention, &mentions)[i];
    const trilha_erasure_item *found = trilha_erasures_find(lacking, &m->name);
    if (found != NULL && found->entry.erased_ms == m->erased_ms && found->entry.mention.size == 0) {
      trilha_erasures_at(lacking, (size_t)(found - trilha_erasures_at(lacking, 0)))->entry.mention = m->mention;
      continue;
    }
    status = trilha_erasures_add(lacking, &(trilha_ledger_entry){.name = m->name, .erased_ms = m->erased_ms}, err);
    if (status != TRILHA_OK) break;
    trilha_erasures_at(lacking, trilha_erasures_size(lacking) - 1)->entry.mention = m->mention;
    trilha_items_sort(&lacking->items, sizeof(trilha_erasure_item));
  }
  return status;
}

static trilha_status find_lacking(const trilha_erasures *ledger, trilha_erasures *lacking, trilha_error *err) {
  static const trilha_text tombstone = {TRILHA_TOMBSTONE_TYPE, sizeof TRILHA_TOMBSTONE_TYPE - 1};
  TRILHA_BUFFER_SCOPED rows = {0};
  trilha_key_name_text after = {0};
  trilha_status status = TRILHA_OK;
  do {
    const trilha_sql_keys_erased_params params = {.after_subject = trilha_text_of(after.subject),
                                                  .after_key = trilha_text_of(after.id),
                                                  .limit = TRILHA_TEXT(ERASED_PAGE)};
    const trilha_statement_call call = trilha_sql_keys_erased(&params, trilha_key_rows_add, &rows);
    trilha_buffer_clear(&rows);
    status = trilha_statement_run(ledger->keys, call, err);
    for (size_t i = 0; status == TRILHA_OK && i < TRILHA_ITEM_COUNT(trilha_key_row, &rows); i++) {
      const trilha_key_row *row = &TRILHA_ITEMS(const trilha_key_row, &rows)[i];
      const trilha_ledger_entry entry = {.name = row->name,
                                         .erased_ms = trilha_seal_time_ms(trilha_text_of(row->erased_at))};
      const trilha_erasure_item *known = trilha_erasures_find(ledger, &row->name);
      after = trilha_key_name_format(&row->name);
      if (known == NULL || known->entry.erased_ms < entry.erased_ms) status = trilha_erasures_add(lacking, &entry, err);
    }
  } while (status == TRILHA_OK && rows.size != 0);
  if (status == TRILHA_OK) status = add_lacking_mentions(ledger, lacking, err);
  if (status != TRILHA_OK || lacking->items.size == 0) return status;
  const trilha_stream_options tombstones = {.types = &tombstone, .type_count = 1};
  return trilha_eventlog_stream_sealed(ledger->sealer->parts.eventlog, &tombstones, take_tenant, lacking, NULL, NULL,
                                       err);
}

/* A ledger that is rebuilt from a database that went back in time looks complete, and is not. */
static trilha_status require_no_restore(trilha_sealer *sealer, trilha_error *err) {
  bool may_be_behind = false;
  const trilha_status status = trilha_log_may_be_behind(sealer, &may_be_behind, err);
  if (status != TRILHA_OK || !may_be_behind) return status;
  return trilha_error_set(err, TRILHA_USAGE, "ERASURE_LEDGER_MISSING",
                          "this database was restored or moved, and the erasure ledger %s is missing or incomplete. "
                          "Supply the right one or, if there is none, run `trilha subject ledger --rebuild`",
                          trilha_ledger_name(sealer));
}

/* The key store's first line shows who began the ledger. */
static trilha_status refuse_original(void *user, const trilha_ledger_entry *entry, trilha_error *err) {
  const trilha_erasures *ledger = user;
  if (strcmp(entry->key_store, ledger->store.id) != 0) return TRILHA_OK;
  if (entry->copy_depth != 0) return TRILHA_CANCELLED;
  return trilha_error_set(err, TRILHA_CONFLICT, "ERASURE_LEDGER_FOREIGN",
                          "this database is a detached copy, and the erasure ledger %s is that of its original: "
                          "set erasure_ledger (TRILHA_ERASURE_LEDGER) to a new file",
                          trilha_ledger_name(ledger->sealer));
}

/* The original would skip a copy's lines, but a copy that uses its ledger is misconfigured. */
static trilha_status require_own_ledger(trilha_erasures *ledger, trilha_error *err) {
  trilha_ledger_reading reading = {.visit = refuse_original, .user = ledger};
  const trilha_status status = ledger->copy_depth == 0 ? TRILHA_OK : trilha_ledger_read(ledger->sealer, &reading, err);
  return status == TRILHA_CANCELLED ? TRILHA_OK : status;
}

/* `ledger` was loaded from its beginning. Without a reason, nobody asked for the rebuild. */
static trilha_status rebuild(trilha_erasures *ledger, trilha_text user, trilha_text reason, int64_t *ret_count,
                             trilha_error *err) {
  trilha_sealer *sealer = ledger->sealer;
  TRILHA_ERASURES_SCOPED lacking = {.store = ledger->store, .copy_depth = ledger->copy_depth};
  TRILHA_BUFFER_SCOPED lines = {0};
  trilha_status status = find_lacking(ledger, &lacking, err);
  *ret_count = (int64_t)trilha_erasures_size(&lacking);
  const bool absent = strcmp(trilha_ledger_presence(ledger), "ok") != 0;
  if (status == TRILHA_OK && reason.data == NULL && (absent || *ret_count != 0))
    status = require_no_restore(sealer, err);
  if (status == TRILHA_OK && !ledger->header_is_current) status = add_header(sealer, &ledger->index, &lines, err);
  for (size_t i = 0; i < trilha_erasures_size(&lacking); i++)
    trilha_ledger_format(&lines, &trilha_erasures_at(&lacking, i)->entry);
  if (status == TRILHA_OK && (reason.data != NULL || *ret_count != 0))
    status = trilha_ledger_audit(sealer, "trilha.ledger.rebuilt", user, reason, *ret_count, err);
  if (status == TRILHA_OK) status = trilha_ledger_append(sealer, &lines, err);
  return status == TRILHA_OK ? trilha_ledger_identify(ledger, err) : status;
}

trilha_status trilha_ledger_adopt(trilha_sealer *sealer, trilha_text user, trilha_error *err) {
  TRILHA_ERASURES_SCOPED ledger = {0};
  int64_t count = 0;
  trilha_status status = trilha_erasures_open(&ledger, sealer, err);
  if (status == TRILHA_OK) status = require_own_ledger(&ledger, err);
  if (status == TRILHA_OK) status = trilha_erasures_load_tail(&ledger, err);
  const bool is_known = ledger.known_id[0] != '\0';
  if (status != TRILHA_OK || (ledger.reading.continued && (is_known || ledger.copy_depth != 0))) return status;
  if (ledger.reading.continued) status = trilha_erasures_load(&ledger, (trilha_ledger_mark){0}, err);
  if (status == TRILHA_OK && is_known) status = trilha_ledger_require_present(&ledger, err);
  return status == TRILHA_OK ? rebuild(&ledger, user, (trilha_text){0}, &count, err) : status;
}

trilha_status trilha_sealer_rebuild_ledger(trilha_sealer *sealer, trilha_text user, trilha_text reason,
                                           int64_t *ret_count, trilha_error *err) {
  TRILHA_ERASURES_SCOPED ledger = {0};
  *ret_count = 0;
  trilha_status status = trilha_ledger_need(sealer, err);
  if (status == TRILHA_OK) status = trilha_erasures_open(&ledger, sealer, err);
  if (status == TRILHA_OK) status = require_own_ledger(&ledger, err);
  if (status == TRILHA_OK) status = trilha_erasures_load(&ledger, (trilha_ledger_mark){0}, err);
  if (status != TRILHA_OK) return status;
  if (ledger.index.wrapped[0] != '\0') return rebuild(&ledger, user, reason, ret_count, err);
  status = trilha_ledger_audit(sealer, "trilha.ledger.rebuilt", user, reason, 0, err);
  return status == TRILHA_OK ? trilha_ledger_identify(&ledger, err) : status;
}
