/* seal/clear_texts: removes the error texts that dead letters keep in the clear about events of erased subjects.
 *
 * Release 0.2.0 wrote such texts. They are found from the dead letters, so the work does not depend on the log's size,
 * and it needs no keyring. */
#include "seal/find.h"
#include "seal/seal_internal.h"
#include "store/operator.h"

enum { LETTERS_PAGE = 500 };

typedef struct check {
  trilha_store *keys;
  trilha_sealed_page page;
  trilha_seal_scratch scratch;
  trilha_buffer rows, erased; /* the latter is an unfinished JSON array of event ids */
} check;

static trilha_status check_event(void *user, const trilha_event *event, trilha_error *err) {
  check *c = user;
  trilha_envelope_cursor cursor;
  trilha_section section;
  if (c->page.current.data == NULL) return TRILHA_OK;
  trilha_status status = trilha_sealed_read_begin(&c->scratch, c->page.current, &cursor, NULL);
  while (status == TRILHA_OK && cursor.done < cursor.count) {
    if ((status = trilha_sealed_read(&cursor, &section, NULL)) != TRILHA_OK) break;
    if ((status = trilha_key_rows_of(c->keys, &section.key, &c->rows, err)) != TRILHA_OK) return status;
    const trilha_key_row *row = trilha_key_rows_find(&c->rows, &section.key);
    bool erased = false; /* a key whose row is lost counts as erased once its subject is */
    for (size_t i = 0; i < TRILHA_ITEM_COUNT(trilha_key_row, &c->rows); i++) {
      const trilha_key_row *other = &TRILHA_ITEMS(const trilha_key_row, &c->rows)[i];
      erased |= (row == NULL || other == row) && other->erased_at[0] != '\0';
    }
    if (!erased) continue;
    trilha_buffer_add_format(&c->erased, "%c\"%s\"", c->erased.size == 0 ? '[' : ',', event->event_id);
    return trilha_buffer_check(&c->erased, err);
  }
  return status == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : TRILHA_OK;
}

static trilha_status add_numbers(void *user, const trilha_sql_person_clear_letters_row *row, trilha_error *err) {
  const int64_t numbers[] = {row->id, row->sequence_number};
  trilha_buffer_append(user, numbers, sizeof numbers);
  return trilha_buffer_check(user, err);
}

/* Moves *after, a dead letter's id, on by one page; it stays when there is none. */
static trilha_status remove_page(trilha_sealer *sealer, check *c, int64_t *after, trilha_error *err) {
  TRILHA_BUFFER_SCOPED numbers = {0};
  const trilha_sql_person_clear_letters_params page = {.after_id = *after, .limit = LETTERS_PAGE};
  const trilha_statement_call list = trilha_sql_person_clear_letters(&page, add_numbers, &numbers);
  trilha_status status = trilha_statement_on_log(sealer->parts.log, list, err);
  trilha_buffer_clear(&c->erased);
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_ITEM_COUNT(int64_t, &numbers); i += 2) {
    const int64_t *dead_letter = &TRILHA_ITEMS(const int64_t, &numbers)[i];
    const trilha_stream_options one = {.after = dead_letter[1] - 1, .until = dead_letter[1]};
    *after = dead_letter[0];
    status = trilha_eventlog_stream_sealed(sealer->parts.eventlog, &one, check_event, c, &c->page, NULL, err);
  }
  if (status != TRILHA_OK || c->erased.size == 0) return status;
  trilha_buffer_add_char(&c->erased, ']');
  const trilha_sql_person_remove_texts_params params = {.event_ids = trilha_buffer_text(&c->erased),
                                                        .replacement = TRILHA_TEXT(TRILHA_ERROR_TEXT_REMOVED)};
  const trilha_statement_call removal = trilha_sql_person_remove_texts(&params);
  status = trilha_buffer_check(&c->erased, err);
  return status == TRILHA_OK ? trilha_statement_on_log(sealer->parts.log, removal, err) : status;
}

trilha_status trilha_sealer_remove_clear_texts(trilha_sealer *sealer, trilha_error *err) {
  check c = {0};
  trilha_status status = trilha_sealer_key_store(sealer, &c.keys, err);
  for (int64_t after = 0, before = -1; status == TRILHA_OK && after != before;) {
    before = after;
    status = remove_page(sealer, &c, &after, err);
  }
  trilha_seal_scratch_done(&c.scratch);
  trilha_buffer_done(&c.rows);
  trilha_buffer_done(&c.erased);
  if (status != TRILHA_OK) trilha_error_while(err, "removing the error texts of erased subjects' dead letters");
  return status;
}

trilha_status trilha_sealer_clean_files(trilha_sealer *sealer, bool scrub, trilha_error *err) {
  trilha_store *log = sealer->parts.log, *keys = NULL;
  trilha_status status = trilha_sealer_key_store(sealer, &keys, err);
  if (status == TRILHA_OK && keys != log) status = trilha_clean_log_files(keys, scrub, err);
  return status == TRILHA_OK ? trilha_clean_log_files(log, scrub, err) : status;
}
