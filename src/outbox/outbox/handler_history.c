/* outbox/handler_history: reads the routes, handlers and moves that an outbox has had. */
#include "base/error.h"
#include "outbox/declare_internal.h"
#include "store/operator.h"

/* A transaction that began before a move can still commit a message for the former destination. */
enum { MOVE_SETTLES_MS = 3600000 };

static trilha_status add_step(trilha_handler_history *h, const trilha_sql_declarations_row *row, trilha_error *err) {
  trilha_move *move = h->moves;
  if (move == NULL || !trilha_text_equal(move->type_pattern, row->type_pattern) ||
      !trilha_text_equal(move->id, row->move)) {
    if ((move = trilha_arena_alloc(h->arena, sizeof *move)) == NULL) return trilha_error_no_memory(err);
    *move = (trilha_move){h->moves, row->type_pattern, row->move, NULL};
    h->moves = move;
  }
  trilha_move_step **end = &move->steps;
  while (*end != NULL) end = &(*end)->next;
  if ((*end = trilha_arena_alloc(h->arena, sizeof **end)) == NULL) return trilha_error_no_memory(err);
  **end =
      (trilha_move_step){NULL, row->step, row->name, row->place, row->is_active, row->is_shared, row->has_work, false};
  h->begun_steps += row->is_active && row->step > 0;
  return TRILHA_OK;
}

static trilha_status add_row(void *user, const trilha_sql_declarations_row *borrowed, trilha_error *err) {
  trilha_handler_history *h = user;
  trilha_sql_declarations_row row = *borrowed;
  if (!trilha_sql_declarations_keep(&row, h->arena)) return trilha_error_no_memory(err);
  if (trilha_text_is(row.kind, "step")) return add_step(h, &row, err);
  if (trilha_text_is(row.kind, "schedule")) {
    trilha_stored_schedule *schedule = trilha_arena_alloc(h->arena, sizeof *schedule);
    if (schedule == NULL) return trilha_error_no_memory(err);
    *schedule = (trilha_stored_schedule){h->schedules, row.name, row.type_pattern, row.place, row.is_active};
    h->schedules = schedule;
    return TRILHA_OK;
  }
  if (trilha_text_is(row.kind, "known")) {
    trilha_known_handler *known = trilha_arena_alloc(h->arena, sizeof *known);
    if (known == NULL) return trilha_error_no_memory(err);
    *known = (trilha_known_handler){.next = h->known,
                                    .type_pattern = row.type_pattern,
                                    .name = row.name,
                                    .place = row.place,
                                    .lineage = row.lineage,
                                    .inbox = row.inbox,
                                    .is_latest = row.is_active,
                                    .is_retired = row.is_shared,
                                    .is_running = row.has_work};
    h->known = known;
    return TRILHA_OK;
  }
  trilha_past_route *route = trilha_arena_alloc(h->arena, sizeof *route);
  if (route == NULL) return trilha_error_no_memory(err);
  *route = (trilha_past_route){h->routes,
                               row.type_pattern,
                               row.name,
                               row.is_active,
                               row.has_work,
                               row.is_shared,
                               trilha_text_is(row.kind, "leaving")};
  h->routes = route;
  return TRILHA_OK;
}

trilha_status trilha_handler_history_read(trilha_outbox *outbox, trilha_arena *arena, trilha_handler_history *ret,
                                          trilha_error *err) {
  const trilha_sql_declarations_params params = {.settled_ms = MOVE_SETTLES_MS};
  *ret = (trilha_handler_history){.arena = arena};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_declarations(&params, add_row, ret), err);
}

const trilha_past_route *trilha_past_route_of(const trilha_handler_history *history, trilha_text type_pattern,
                                              trilha_text name) {
  const trilha_past_route *r = history->routes;
  while (r != NULL && !(trilha_text_equal(r->name, name) && trilha_text_equal(r->type_pattern, type_pattern)))
    r = r->next;
  return r;
}

bool trilha_route_is_installed(const trilha_handler_history *history, trilha_text type_pattern, trilha_text name) {
  const trilha_past_route *route = trilha_past_route_of(history, type_pattern, name);
  return route != NULL && route->is_installed;
}

bool trilha_route_gets_or_has_messages(const trilha_handler_history *history, trilha_text type_pattern,
                                       trilha_text name) {
  const trilha_past_route *route = trilha_past_route_of(history, type_pattern, name);
  return route != NULL && (route->is_installed || route->has_lanes);
}

bool trilha_known_is_at(const trilha_known_handler *known, const trilha_declared *item) {
  return trilha_text_equal(known->type_pattern, item->type_pattern) &&
         (trilha_text_equal(known->name, item->name) || trilha_text_equal(known->name, item->formerly));
}

bool trilha_lines_have(trilha_text lines, trilha_text line) {
  for (const char *end; line.size > 0 && lines.size > 0 && (end = trilha_text_find(lines, '\n')) != NULL;) {
    const size_t size = (size_t)(end - lines.data);
    if (trilha_text_equal((trilha_text){lines.data, size}, line)) return true;
    lines = (trilha_text){end + 1, lines.size - size - 1};
  }
  return false;
}

bool trilha_move_has(const trilha_move *move, trilha_text lineage) {
  for (const trilha_move_step *step = move->steps; step != NULL; step = step->next)
    if (trilha_lines_have(step->places, lineage)) return true;
  return false;
}

bool trilha_pattern_covers(trilha_text outer, trilha_text inner) {
  if (outer.data[outer.size - 1] != '*') return trilha_text_equal(outer, inner);
  return inner.size >= outer.size - 1 && memcmp(outer.data, inner.data, outer.size - 1) == 0;
}

trilha_move_step *trilha_move_current(const trilha_move *move) {
  trilha_move_step *current = move->steps;
  for (trilha_move_step *step = move->steps; step != NULL; step = step->next)
    if (step->has_begun) current = step;
  return current;
}

trilha_move_step *trilha_move_step_named(const trilha_move *move, trilha_text name) {
  trilha_move_step *last = NULL;
  for (trilha_move_step *step = move->steps; step != NULL; step = step->next)
    if (trilha_text_equal(step->name, name)) last = step;
  return last;
}
