/* seal/tenant_keys: finds the keys that the lost erasure of a whole tenant would have prevented.
 *
 * The ledger names only the subjects that the log knew. While the key store lacks the tenant's erasure, a relay without
 * the ledger creates keys for the waiting messages of the others. */
#include "seal/ledger.h"

typedef struct search {
  const trilha_erasures *list;
  trilha_buffer tenants; /* ledger entries */
  trilha_buffer *lines;
  trilha_sealed_page page;
  trilha_seal_scratch scratch;
} search;

/* Without the keyring, the erasure of a subject who never had a key cannot be distinguished from a tenant's. */
static trilha_status add_if_tenant(search *s, const trilha_erasure_item *item, trilha_error *err) {
  const trilha_ledger_entry *entry = &item->entry;
  trilha_sealer *sealer = s->list->sealer;
  trilha_key_name tenant = entry->name;
  if (!item->key_left || entry->tenant_id.data == NULL || entry->name.id[0] != TRILHA_NO_KEY_BYTE) return TRILHA_OK;
  const trilha_status status =
      sealer->parts.keyring == NULL ? TRILHA_OK : trilha_keys_tenant(sealer, entry->tenant_id, false, &tenant, err);
  memset(tenant.id, TRILHA_NO_KEY_BYTE, sizeof tenant.id);
  if (status != TRILHA_OK || !trilha_key_name_equal(&tenant, &entry->name)) return status;
  trilha_buffer_append(&s->tenants, entry, sizeof *entry);
  return trilha_buffer_check(&s->tenants, err);
}

/* A malformed envelope names no key. */
static trilha_status add_keys_of(search *s, const trilha_event *event, trilha_ledger_entry entry, trilha_error *err) {
  trilha_envelope_cursor cursor;
  trilha_section section;
  const trilha_status read = trilha_sealed_read_begin(&s->scratch, s->page.current, &cursor, NULL);
  if (read == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  if (read != TRILHA_OK || trilha_event_is_after(event, &cursor, entry.erased_ms)) return TRILHA_OK;
  while (cursor.done < cursor.count && trilha_sealed_read(&cursor, &section, NULL) == TRILHA_OK) {
    if (trilha_erasures_find(s->list, &section.key) != NULL) continue;
    const trilha_status status = trilha_sealer_need_keyring(s->list->sealer, err);
    if (status != TRILHA_OK) return status;
    entry.name = section.key;
    trilha_ledger_format(s->lines, &entry);
  }
  return trilha_buffer_check(s->lines, err);
}

static trilha_status visit_event(void *user, const trilha_event *event, trilha_error *err) {
  search *s = user;
  const trilha_ledger_entry *tenants = TRILHA_ITEMS(const trilha_ledger_entry, &s->tenants);
  trilha_status status = TRILHA_OK;
  if (s->page.current.data == NULL || event->tenant_id == NULL) return TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_ITEM_COUNT(trilha_ledger_entry, &s->tenants); i++)
    if (trilha_text_is(tenants[i].tenant_id, event->tenant_id)) status = add_keys_of(s, event, tenants[i], err);
  return status;
}

trilha_status trilha_erasures_tenant_keys(const trilha_erasures *list, trilha_buffer *lines, trilha_error *err) {
  search s = {.list = list, .lines = lines};
  trilha_status status = TRILHA_OK;
  int64_t since_ms = INT64_MAX;
  for (size_t i = 0; status == TRILHA_OK && i < trilha_erasures_size(list); i++)
    status = add_if_tenant(&s, trilha_erasures_at(list, i), err);
  for (size_t i = 0; i < TRILHA_ITEM_COUNT(trilha_ledger_entry, &s.tenants); i++) {
    const int64_t erased_ms = TRILHA_ITEMS(const trilha_ledger_entry, &s.tenants)[i].erased_ms;
    if (erased_ms < since_ms) since_ms = erased_ms;
  }
  if (status == TRILHA_OK && since_ms != INT64_MAX)
    status = trilha_events_since(list->sealer, since_ms, visit_event, &s, &s.page, err);
  trilha_seal_scratch_done(&s.scratch);
  trilha_buffer_done(&s.tenants);
  return status;
}
