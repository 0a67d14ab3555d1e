/* seal/prefetch: loads the keys of a whole page of a replay into the cache with one query. */
#include "seal/seal_internal.h"

enum { PREFETCH_KEYS_MAX = 2000 }; /* further keys of a page are fetched one by one */

/* A malformed envelope is left for its own event to report. */
static void add_names(trilha_seal_scratch *scratch, trilha_text sealed, trilha_buffer *names) {
  trilha_envelope_cursor cursor;
  trilha_section section;
  if (sealed.data == NULL || trilha_sealed_read_begin(scratch, sealed, &cursor, NULL) != TRILHA_OK) return;
  while (cursor.done < cursor.count && trilha_sealed_read(&cursor, &section, NULL) == TRILHA_OK)
    trilha_buffer_append(names, &section.key, sizeof section.key);
}

trilha_status trilha_keys_prefetch(trilha_sealer *sealer, trilha_sealed_page *page, trilha_error *err) {
  TRILHA_SEAL_SCRATCH_SCOPED scratch = {0};
  TRILHA_BUFFER_SCOPED names = {0};
  page->marked = true;
  for (size_t i = page->index; i < page->count && TRILHA_ITEM_COUNT(trilha_key_name, &names) < PREFETCH_KEYS_MAX; i++)
    add_names(&scratch, trilha_sealed_page_at(page, i), &names);
  if (names.failed != TRILHA_OK || names.size == 0) return trilha_buffer_check(&names, err);
  return trilha_keys_load(sealer, &scratch.aead, TRILHA_ITEMS(trilha_key_name, &names),
                          TRILHA_ITEM_COUNT(trilha_key_name, &names), err);
}
