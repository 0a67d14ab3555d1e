/* consumer/rewind: what an operator's move of a cursor skips and repeats.
 *
 * A consumer skips the events whose dead letter is closed. A rewind lifts that skip for all events after the new
 * position, so that a rebuilt projection lacks none. A failure leaves the cursor before its event, so such events can
 * lie beyond the cursor, and a move that does not go back can still be a rewind. */
#include "consumer/operate.h"
#include "store/operator.h"

static trilha_status count_events(trilha_store *store, const trilha_consumer_state *cursor, int64_t after,
                                  int64_t until, int64_t limit, int64_t *ret_count, trilha_error *err) {
  const trilha_sql_events_count_params params = {
      .after = after, .until = until, .limit = limit, .tipo = trilha_text_of(cursor->tipo)};
  *ret_count = 0;
  return after >= until ? TRILHA_OK
                        : trilha_statement_on_log(store, trilha_sql_events_count_into(&params, ret_count), err);
}

trilha_status trilha_move_is_rewind(trilha_store *store, const trilha_consumer_state *cursor, int64_t after,
                                    bool *ret_is_rewind, trilha_error *err) {
  int64_t skipped = 0;
  const trilha_status status = count_events(store, cursor, cursor->resume_after, after, 1, &skipped, err);
  *ret_is_rewind = cursor->needs_repair ? after < cursor->resume_after : skipped == 0;
  return status;
}

static trilha_status add_repeats(void *user, const trilha_sql_move_repeats_row *row, trilha_error *err) {
  trilha_cursor_preview *preview = user;
  if (preview->dismissed_count == 0) preview->repeated += row->beyond_cursor;
  preview->dismissed = row->dismissed;
  if (row->has_dismissed_id) preview->dismissed_ids[preview->dismissed_count++] = row->dismissed_id;
  return TRILHA_OK;
}

trilha_status trilha_move_preview(trilha_store *store, const trilha_consumer_state *cursor, int64_t after,
                                  trilha_cursor_preview *ret_preview, trilha_error *err) {
  const int64_t at = cursor->resume_after;
  trilha_cursor_preview preview = {.previous_sequence = cursor->last_sequence};
  trilha_sql_move_repeats_params params = {.colonia = trilha_text_of(cursor->colonia),
                                           .tipo = trilha_text_of(cursor->tipo),
                                           .after = after,
                                           .cursor = at,
                                           .limit = TRILHA_CURSOR_DISMISSED_MAX};
  trilha_status status = trilha_move_is_rewind(store, cursor, after, &params.is_rewind, err);
  if (status == TRILHA_OK)
    status = count_events(store, cursor, at, after, TRILHA_CURSOR_COUNT_MAX, &preview.skipped, err);
  if (status == TRILHA_OK)
    status = count_events(store, cursor, after, at, TRILHA_CURSOR_COUNT_MAX, &preview.repeated, err);
  if (status == TRILHA_OK)
    status = trilha_statement_on_log(store, trilha_sql_move_repeats(&params, add_repeats, &preview), err);
  if (preview.repeated > TRILHA_CURSOR_COUNT_MAX) preview.repeated = TRILHA_CURSOR_COUNT_MAX;
  if (status == TRILHA_OK) *ret_preview = preview;
  return status;
}
