/* seal/lost_keys: finds events whose subject key the key store lacks, as after the restore of a key database alone.
 *
 * Reading the whole log would take too long for a routine check. So it reads the newest events. */
#include <stdlib.h>

#include "seal/ledger.h"

#define NEWEST_EVENTS "10000"

typedef struct use {
  trilha_key_name name;
  int64_t sequence_number, stored_ms;
} use;

typedef struct search {
  trilha_store *keys;
  trilha_sealed_page page;
  trilha_seal_scratch scratch;
  trilha_buffer uses;
  int64_t events, last_sequence;
} search;

/* An erasure of the subject makes the loss of an older key irrelevant. */
static bool is_lost(const trilha_buffer *all_rows, const use *u) {
  size_t count = 0;
  const trilha_key_row *rows = trilha_items_of_subject(all_rows, sizeof *rows, &u->name, &count);
  for (size_t i = 0; i < count; i++)
    if (trilha_key_name_equal(&rows[i].name, &u->name) ||
        trilha_seal_time_ms(trilha_text_of(rows[i].erased_at)) + TRILHA_ERASURE_BOUND_MS >= u->stored_ms)
      return false;
  return true;
}

static trilha_status check_uses(search *s, trilha_error *err) {
  TRILHA_BUFFER_SCOPED names = {0}, rows = {0};
  const use *uses = TRILHA_ITEMS(const use, &s->uses);
  const size_t count = TRILHA_ITEM_COUNT(use, &s->uses);
  for (size_t i = 0; i < count; i++) trilha_buffer_append(&names, &uses[i].name, sizeof uses[i].name);
  trilha_items_sort(&names, sizeof(trilha_key_name));
  trilha_status status = trilha_buffer_check(s->uses.failed != TRILHA_OK ? &s->uses : &names, err);
  if (status == TRILHA_OK)
    status = trilha_key_rows_of_all(s->keys, TRILHA_ITEMS(trilha_key_name, &names), count, &rows, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    if (uses[i].sequence_number == s->last_sequence || !is_lost(&rows, &uses[i])) continue;
    s->last_sequence = uses[i].sequence_number;
    s->events++;
  }
  trilha_buffer_clear(&s->uses);
  return status;
}

static trilha_status note_uses(void *user, const trilha_event *event, trilha_error *err) {
  enum { USES_A_QUERY = 5000 };
  search *s = user;
  trilha_envelope_cursor cursor;
  trilha_section section;
  if (s->page.current.data == NULL) return TRILHA_OK;
  trilha_status status = trilha_sealed_read_begin(&s->scratch, s->page.current, &cursor, NULL);
  while (status == TRILHA_OK && cursor.done < cursor.count &&
         (status = trilha_sealed_read(&cursor, &section, NULL)) == TRILHA_OK) {
    const use u = {section.key, event->sequence_number, trilha_seal_time_ms(trilha_text_of(event->criado_em))};
    trilha_buffer_append(&s->uses, &u, sizeof u);
  }
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  return TRILHA_ITEM_COUNT(use, &s->uses) < USES_A_QUERY ? TRILHA_OK : check_uses(s, err);
}

trilha_status trilha_lost_keys_count(trilha_sealer *sealer, int64_t *ret_events, trilha_error *err) {
  TRILHA_BUFFER_SCOPED first = {0};
  search s = {0};
  const trilha_subject_call call = {
      .query = TRILHA_LOG_NEWEST_SEALED, .parameters = {TRILHA_TEXT(NEWEST_EVENTS)}, .parameter_count = 1};
  trilha_status status = trilha_sealer_key_store(sealer, &s.keys, err);
  if (status == TRILHA_OK) status = trilha_seal_query_text(sealer->parts.log, call, &first, err);
  if (status != TRILHA_OK || first.size == 0) return status;
  const trilha_stream_options options = {.after = strtoll(first.data, NULL, 10) - 1};
  status = trilha_eventlog_stream_sealed(sealer->parts.eventlog, &options, note_uses, &s, &s.page, NULL, err);
  if (status == TRILHA_OK) status = check_uses(&s, err);
  trilha_seal_scratch_done(&s.scratch);
  trilha_buffer_done(&s.uses);
  *ret_events = s.events;
  return status;
}
