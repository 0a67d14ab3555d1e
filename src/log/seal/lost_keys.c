/* seal/lost_keys: finds events whose subject key the key store lacks, as after the restore of a key database alone.
 *
 * Reading the whole log would take too long for a routine check. So that reads the newest events, and those from the
 * first loss on, which is located once after a restore. */
#include <stdio.h>
#include <stdlib.h>

#include "seal/ledger.h"
#include "store/restore.h"

#define FIRST_LOSS "first_lost_key" /* in the log's state: a sequence number */

enum { EVENTS_A_RANGE = 10000 };

typedef struct use {
  trilha_key_name name;
  int64_t sequence_number, stored_ms;
} use;

typedef struct search {
  trilha_store *keys;
  trilha_sealed_page page;
  trilha_seal_scratch scratch;
  trilha_buffer uses;
  int64_t events, first_sequence, last_sequence; /* with a lost key */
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
    if (s->events++ == 0) s->first_sequence = s->last_sequence;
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

static trilha_status search_range(trilha_sealer *sealer, int64_t first, int64_t until, search *s, trilha_error *err) {
  const trilha_stream_options options = {.after = first - 1, .until = until};
  trilha_status status = trilha_sealer_key_store(sealer, &s->keys, err);
  if (status == TRILHA_OK)
    status = trilha_eventlog_stream_sealed(sealer->parts.eventlog, &options, note_uses, s, &s->page, NULL, err);
  if (status == TRILHA_OK) status = check_uses(s, err);
  trilha_seal_scratch_done(&s->scratch);
  trilha_buffer_done(&s->uses);
  return status;
}

/* 0 without a row. */
static int64_t number_of(const trilha_buffer *text) {
  return text->size == 0 ? 0 : strtoll(text->data, NULL, 10);
}

static trilha_status first_loss(trilha_store *log, int64_t *ret_sequence, trilha_error *err) {
  TRILHA_BUFFER_SCOPED text = {0};
  const trilha_sql_state_get_params params = {.name = TRILHA_TEXT(FIRST_LOSS)};
  const trilha_status status = trilha_statement_run(log, trilha_sql_state_get_into(&params, &text), err);
  *ret_sequence = number_of(&text);
  return status;
}

/* The first sealed event among so many newest ones that are not archived. */
static trilha_status first_sealed(trilha_store *log, int64_t events, int64_t *ret_sequence, trilha_error *err) {
  char count[24];
  (void)snprintf(count, sizeof count, "%lld", (long long)events);
  TRILHA_BUFFER_SCOPED text = {0};
  const trilha_sql_log_newest_sealed_params params = {.events = trilha_text_of(count)};
  const trilha_status status = trilha_statement_run(log, trilha_sql_log_newest_sealed_into(&params, &text), err);
  *ret_sequence = number_of(&text);
  return status;
}

trilha_status trilha_lost_keys_count(trilha_sealer *sealer, int64_t *ret_events, trilha_error *err) {
  search earlier = {0}, newest = {0};
  int64_t recent = 0, loss = 0;
  trilha_status status = first_sealed(sealer->parts.log, EVENTS_A_RANGE, &recent, err);
  if (status == TRILHA_OK) status = first_loss(sealer->parts.log, &loss, err);
  const int64_t until = recent != 0 && recent < loss + EVENTS_A_RANGE ? recent : loss + EVENTS_A_RANGE;
  if (status == TRILHA_OK && loss != 0 && loss < until) status = search_range(sealer, loss, until - 1, &earlier, err);
  if (status == TRILHA_OK && recent != 0) status = search_range(sealer, recent, 0, &newest, err);
  *ret_events = earlier.events + newest.events;
  return status;
}

trilha_status trilha_lost_keys_locate(trilha_sealer *sealer, trilha_error *err) {
  trilha_store *log = sealer->parts.log, *keys = NULL;
  trilha_restore_state state = {0};
  search all = {0};
  int64_t first = 0;
  char loss[24];
  if (sealer->key_database == NULL) return TRILHA_OK;
  trilha_status status = trilha_sealer_key_store(sealer, &keys, err);
  if (status == TRILHA_OK) status = keys->op->restore->state((trilha_restore_target){.log = keys}, &state, err);
  if (status != TRILHA_OK || !trilha_restore_is_open(&state)) return status;
  status = first_sealed(log, INT64_MAX, &first, err);
  if (status == TRILHA_OK && first != 0) status = search_range(sealer, first, 0, &all, err);
  (void)snprintf(loss, sizeof loss, "%lld", (long long)all.first_sequence);
  const trilha_sql_state_put_params params = {.name = TRILHA_TEXT(FIRST_LOSS), .value = trilha_text_of(loss)};
  const trilha_statement_call call = trilha_sql_state_put(&params);
  return status == TRILHA_OK ? trilha_statement_run(log, call, err) : status;
}
