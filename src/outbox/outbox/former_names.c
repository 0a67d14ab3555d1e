/* outbox/former_names: reads a destination's former names from the stored moves. */
#include "outbox/former_names.h"

#include "base/error.h"
#include "outbox/declare_internal.h"
#include "store/operator.h"

/* A step that is only proposed counts too, unless it leads back. */
static bool ends_at(const trilha_move *move, trilha_text name) {
  for (const trilha_move_step *step = move->steps; step != NULL; step = step->next)
    if (step->has_begun && trilha_text_equal(step->name, name))
      return trilha_text_equal(trilha_move_current(move)->name, name);
  return trilha_move_step_named(move, name) != NULL;
}

static bool has_moved(const trilha_handler_history *history, trilha_text from, trilha_text to) {
  for (const trilha_move *move = history->moves; move != NULL; move = move->next)
    if (ends_at(move, to) && trilha_move_step_named(move, from) != NULL) return true;
  return false;
}

/* A debt's own destination is a step too, but it never had a route. */
static bool is_former(const trilha_handler_history *history, const trilha_move *move, const trilha_move_step *step) {
  for (const trilha_move_step *earlier = move->steps; earlier != step; earlier = earlier->next)
    if (earlier->has_begun && trilha_text_equal(earlier->name, step->name)) return false;
  return step->has_begun && trilha_past_route_of(history, move->type_pattern, step->name) != NULL;
}

static bool comes_after(const trilha_move *move, trilha_text name, trilha_text other) {
  bool has_passed = false;
  for (const trilha_move_step *step = move->steps; step != NULL; step = step->next) {
    if (step->has_begun && has_passed && trilha_text_equal(step->name, name)) return true;
    has_passed |= step->has_begun && trilha_text_equal(step->name, other);
  }
  return false;
}

static trilha_status keep_state(void *user, const trilha_sql_resend_former_state_row *row, trilha_error *err) {
  *(trilha_sql_resend_former_state_row *)user = *row;
  return TRILHA_OK;
}

static trilha_status read_state(trilha_outbox *outbox, const trilha_move *move, trilha_text name, trilha_text other,
                                trilha_sql_resend_former_state_row *ret_state, trilha_error *err) {
  const trilha_sql_resend_former_state_params params = {name, other, move->type_pattern, move->id};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_resend_former_state(&params, keep_state, ret_state), err);
}

static trilha_status add_names(trilha_outbox *outbox, const trilha_handler_history *history, const trilha_move *move,
                               trilha_text destination, trilha_former_name ***end, trilha_error *err) {
  for (const trilha_move_step *step = move->steps; step != NULL; step = step->next) {
    if (trilha_text_equal(step->name, destination) || !is_former(history, move, step)) continue;
    trilha_sql_resend_former_state_row state = {0}, reverse = {0};
    trilha_status status = read_state(outbox, move, destination, step->name, &state, err);
    if (status == TRILHA_OK && state.are_paused)
      status = read_state(outbox, move, step->name, destination, &reverse, err);
    if (status != TRILHA_OK) return status;
    if (!ends_at(move, destination) && !state.is_declared) continue;
    trilha_former_name *name = trilha_arena_alloc(history->arena, sizeof *name);
    if (name == NULL) return trilha_error_no_memory(err);
    const bool has_later = comes_after(move, step->name, destination) || has_moved(history, destination, step->name);
    *name = (trilha_former_name){.name = step->name,
                                 .type_pattern = move->type_pattern,
                                 .move = move->id,
                                 .has_work = step->has_work,
                                 .has_later = has_later,
                                 .is_forgotten = state.is_forgotten,
                                 .may_follow = state.are_paused && (has_later || reverse.is_declared),
                                 .resent_us = state.resent_us};
    **end = name;
    *end = &name->next;
  }
  return TRILHA_OK;
}

trilha_status trilha_former_names_read(trilha_outbox *outbox, trilha_text destination, trilha_arena *arena,
                                       trilha_former_name **ret_names, trilha_error *err) {
  trilha_handler_history history;
  trilha_former_name **end = ret_names;
  *end = NULL;
  trilha_status status = trilha_handler_history_read(outbox, arena, &history, err);
  for (const trilha_move *move = history.moves; status == TRILHA_OK && move != NULL; move = move->next)
    if (trilha_move_step_named(move, destination) != NULL)
      status = add_names(outbox, &history, move, destination, &end, err);
  return status;
}

bool trilha_former_names_take(const trilha_former_name *names, trilha_text name, trilha_text message_type) {
  for (const trilha_former_name *f = names; f != NULL; f = f->next)
    if (trilha_text_equal(f->name, name) && trilha_pattern_covers(f->type_pattern, message_type)) return true;
  return false;
}
