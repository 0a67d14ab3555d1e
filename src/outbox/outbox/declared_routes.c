/* outbox/declared_routes: compares the installed routes with those of a declaration. */
#include "base/error.h"
#include "json/object.h"
#include "outbox/declare_internal.h"
#include "store/operator.h"

typedef struct comparison {
  const trilha_declaration *declaration;
  const trilha_handler_history *history;
  trilha_declared_result *result;
} comparison;

static const trilha_move *move_of(const comparison *c, size_t index) {
  const trilha_text id = c->result->placements[index].move;
  const trilha_move *move = id.data != NULL ? c->history->moves : NULL;
  while (move != NULL && !(trilha_text_equal(move->id, id) &&
                           trilha_text_equal(move->type_pattern, c->declaration->items[index].type_pattern)))
    move = move->next;
  return move;
}

/* The destination that needs the item's route; absent if it wants none. */
static trilha_text wanted_at(const comparison *c, size_t index) {
  const trilha_declared *item = &c->declaration->items[index];
  const trilha_move *move = move_of(c, index);
  if (item->role != TRILHA_ROLE_HANDLER && item->role != TRILHA_ROLE_ROUTE) return (trilha_text){0};
  if (move == NULL) return item->name;
  const trilha_move_step *own = trilha_move_step_named(move, item->name);
  const trilha_text current = trilha_move_current(move)->name;
  /* The next step waits for its route, unless this build may add that. */
  const bool awaits_route = own != NULL && !own->has_begun &&
                            (c->declaration->routes != TRILHA_ROUTES_CHANGE ||
                             !trilha_route_is_installed(c->history, item->type_pattern, current));
  return awaits_route ? item->name : current;
}

/* A wider pattern will do, unless the build may add its own. */
static bool reaches(const comparison *c, trilha_route_name wanted) {
  const bool exact = c->declaration->routes == TRILHA_ROUTES_CHANGE;
  for (const trilha_past_route *r = c->history->routes; r != NULL; r = r->next)
    if (r->is_installed && trilha_text_equal(r->name, wanted.destination) &&
        (exact ? trilha_text_equal : trilha_pattern_covers)(r->type_pattern, wanted.type_pattern))
      return true;
  for (size_t i = 0; i < c->result->missing_count; i++)
    if (trilha_text_equal(c->result->missing[i].destination, wanted.destination) &&
        trilha_text_equal(c->result->missing[i].type_pattern, wanted.type_pattern))
      return true;
  return false;
}

static bool is_surplus(const comparison *c, const trilha_past_route *route) {
  bool asked = false;
  for (size_t i = 0; i < c->declaration->count; i++) {
    const trilha_declared *item = &c->declaration->items[i];
    const bool has_name = trilha_text_equal(item->name, route->name);
    if (item->role == TRILHA_ROLE_OWNER) asked |= has_name || trilha_text_equal(item->formerly, route->name);
    if (item->role == TRILHA_ROLE_OWNER || !trilha_text_equal(item->type_pattern, route->type_pattern)) continue;
    const trilha_move *move = move_of(c, i);
    const bool is_current = move != NULL && trilha_text_equal(trilha_move_current(move)->name, route->name);
    if (trilha_text_equal(wanted_at(c, i), route->name) || (is_current && item->role == TRILHA_ROLE_HANDLER))
      return false;
    if (item->role == TRILHA_ROLE_RETIRED || item->role == TRILHA_ROLE_HANDLER)
      asked |= has_name || (move != NULL && trilha_move_step_named(move, route->name) != NULL);
  }
  return asked;
}

/* With the place of a handler that gets its messages there, so that the outbox notices if that handler is renamed. */
static void route_members(trilha_buffer *out, const comparison *c, const trilha_route_name *route) {
  trilha_text place = {0};
  for (size_t i = 0; i < c->declaration->count; i++) {
    const trilha_declared *item = &c->declaration->items[i];
    if (item->role == TRILHA_ROLE_HANDLER && item->place.size > 0 && move_of(c, i) == NULL &&
        trilha_text_equal(item->name, route->destination) && trilha_text_equal(item->type_pattern, route->type_pattern))
      place = item->place;
  }
  trilha_json_put_text(out, "type", route->type_pattern);
  trilha_json_put_text(out, "name", route->destination);
  trilha_json_put_text(out, "place", place);
}

/* A process that only enqueues has stored no build, so this adds its routes. For others it shows why they could not. */
static trilha_status add_missing(trilha_outbox *outbox, const comparison *c, trilha_error *err) {
  const trilha_route_name *first = c->result->missing;
  TRILHA_BUFFER_SCOPED routes = {0};
  trilha_buffer_add_char(&routes, '[');
  for (size_t i = 0; i < c->result->missing_count; i++) TRILHA_JSON_PUT_OBJECT(&routes, route_members, c, first + i);
  trilha_buffer_add_char(&routes, ']');
  if (routes.failed != TRILHA_OK) return trilha_error_no_memory(err);
  const trilha_sql_routes_add_params params = {.routes = trilha_buffer_text(&routes)};
  trilha_error own = {0};
  if (trilha_statement_on_outbox(outbox->store, trilha_sql_routes_add(&params), &own) == TRILHA_OK) {
    c->result->missing_count = 0;
    return TRILHA_OK;
  }
  trilha_error_while(&own, "adding a route; the outbox's owner can run `trilha outbox route '%.*s' %.*s`",
                     TRILHA_SHOWN(first->type_pattern), TRILHA_SHOWN(first->destination));
  return trilha_error_copy(err, &own);
}

trilha_status trilha_declared_routes_check(trilha_outbox *outbox, const trilha_declaration *declaration,
                                           const trilha_handler_history *history, trilha_declared_result *result,
                                           trilha_error *err) {
  const comparison c = {declaration, history, result};
  size_t route_count = 0;
  for (const trilha_past_route *r = history->routes; r != NULL; r = r->next) route_count++;
  result->missing = trilha_arena_array(history->arena, declaration->count, sizeof *result->missing);
  result->surplus = trilha_arena_array(history->arena, route_count, sizeof *result->surplus);
  if (result->missing == NULL || result->surplus == NULL) return trilha_error_no_memory(err);
  for (size_t i = 0; i < declaration->count; i++) {
    const trilha_route_name wanted = {declaration->items[i].type_pattern, wanted_at(&c, i)};
    if (wanted.destination.size > 0 && !reaches(&c, wanted)) result->missing[result->missing_count++] = wanted;
  }
  for (const trilha_past_route *r = history->routes; r != NULL; r = r->next)
    if (declaration->routes == TRILHA_ROUTES_KEEP && r->is_installed && is_surplus(&c, r))
      result->surplus[result->surplus_count++] = (trilha_route_name){r->type_pattern, r->name};
  const bool adds = declaration->routes == TRILHA_ROUTES_CHANGE && !declaration->dry_run;
  return adds && result->missing_count > 0 ? add_missing(outbox, &c, err) : TRILHA_OK;
}
