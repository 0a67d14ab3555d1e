/* outbox/handler_moves: tells which declared handlers have moved or are moving, and refuses an unnamed rename.
 *
 * A handler belongs to a stored move if its name is one of the move's steps. That is how a rolled-back build finds it.
 * Lineages (handler_lineage.c) only decide between the classes that share a name, and reveal an unnamed move. */
#include "base/assert.h"
#include "base/error.h"
#include "outbox/declare_internal.h"

typedef struct matching {
  const trilha_declaration *declaration;
  const trilha_declared *items, *end;
  trilha_handler_history *history;
  trilha_move **moves; /* of each item */
  trilha_error *err;
} matching;

static bool handles_at(const trilha_declared *item, trilha_text type_pattern, trilha_text name) {
  return trilha_role_handles(item->role) && trilha_text_equal(item->name, name) &&
         trilha_text_equal(item->type_pattern, type_pattern);
}

static size_t count_declared(const matching *m, trilha_text type_pattern, trilha_text name) {
  size_t count = 0;
  for (const trilha_declared *item = m->items; item < m->end; item++) count += handles_at(item, type_pattern, name);
  return count;
}

static bool known_at(const trilha_known_handler *known, trilha_text type_pattern, trilha_text name) {
  return trilha_text_equal(known->name, name) && trilha_text_equal(known->type_pattern, type_pattern);
}

static size_t count_known(const matching *m, trilha_text type_pattern, trilha_text name) {
  size_t count = 0;
  for (const trilha_known_handler *k = m->history->known; k != NULL; k = k->next)
    count += k->is_latest && known_at(k, type_pattern, name);
  return count;
}

static const trilha_known_handler *known_as(const matching *m, const trilha_declared *item, trilha_text name) {
  const trilha_known_handler *found = NULL;
  for (const trilha_known_handler *k = m->history->known; k != NULL; k = k->next)
    if (known_at(k, item->type_pattern, name) && trilha_text_equal(k->lineage, item->lineage) &&
        (found == NULL || k->is_latest))
      found = k;
  return found;
}

static bool was_declared(const matching *m, const trilha_declared *item, trilha_text name) {
  return known_as(m, item, name) != NULL;
}

/* Whether each handler of the item's type has its own destination, and so its own inbox rows. */
static bool is_alone(const trilha_declared *item) {
  return item->role != TRILHA_ROLE_LISTENER;
}

static trilha_text label(const trilha_declared *item) {
  return item->place.size > 0 ? item->place : TRILHA_TEXT("a handler");
}

/* --- places ------------------------------------------------------------------------------------------------------- */

static trilha_status add_place(const matching *m, trilha_move_step *step, trilha_text place) {
  if (place.size == 0 || trilha_lines_have(step->places, place)) return TRILHA_OK;
  const size_t size = step->places.size + place.size + 1;
  char *places = trilha_arena_alloc(m->history->arena, size);
  if (places == NULL) return trilha_error_no_memory(m->err);
  memcpy(places, step->places.data, step->places.size);
  memcpy(places + step->places.size, place.data, place.size);
  places[size - 1] = '\n';
  step->places = (trilha_text){places, size};
  return TRILHA_OK;
}

/* --- stored moves ------------------------------------------------------------------------------------------------- */

/* Whether the item, under `name`, is the handler of the move. A class at the move's current name comes before one at a
 * former name, which is then a new handler. */
static bool fits(const matching *m, const trilha_move *move, const trilha_declared *item, trilha_text name) {
  const trilha_move_step *step = trilha_move_step_named(move, name);
  if (step == NULL || !trilha_text_equal(move->type_pattern, item->type_pattern)) return false;
  if (trilha_move_has(move, item->lineage)) return true;
  const trilha_text current = trilha_move_current(move)->name;
  if (!is_alone(item) && !trilha_text_equal(name, current) && !trilha_text_equal(item->name, current) &&
      count_declared(m, item->type_pattern, current) > 0)
    return false;
  for (const trilha_declared *other = m->items; other < m->end; other++)
    if (trilha_role_handles(other->role) && trilha_text_equal(other->type_pattern, item->type_pattern) &&
        trilha_move_step_named(move, other->name) != NULL && trilha_move_has(move, other->lineage) &&
        (!is_alone(item) || trilha_text_equal(other->name, name)))
      return false;
  return !step->is_shared;
}

/* Prefers a move that has the item's place. */
static trilha_move *stored_move(const matching *m, const trilha_declared *item, trilha_text name) {
  trilha_move *found = NULL;
  for (trilha_move *move = m->history->moves; move != NULL; move = move->next)
    if (fits(m, move, item, name) && (found == NULL || trilha_move_has(move, item->lineage))) found = move;
  return found;
}

/* A build that has the move's first name knows nothing of the move until a step has begun, and holds that step back. */
static trilha_move *move_by_name(const matching *m, const trilha_declared *item) {
  trilha_move *move = stored_move(m, item, item->name);
  return move != NULL && trilha_move_current(move) == trilha_move_step_named(move, item->name) &&
                 trilha_move_current(move)->number == 0
             ? NULL
             : move;
}

/* --- former names ------------------------------------------------------------------------------------------------- */

/* The name under which the item's place last got its type; absent if there is none. Of several, one that is gone. */
static trilha_text predecessor(const matching *m, const trilha_declared *item) {
  if (item->place.size == 0 || was_declared(m, item, item->name)) return (trilha_text){0};
  for (const trilha_move *move = m->history->moves; move != NULL; move = move->next) {
    const trilha_text name = trilha_move_current(move)->name;
    if (trilha_text_equal(move->type_pattern, item->type_pattern) && trilha_move_has(move, item->lineage) &&
        !trilha_text_equal(name, item->name) && trilha_route_gets_or_has_messages(m->history, item->type_pattern, name))
      return name;
  }
  trilha_text found = {0};
  for (const trilha_known_handler *k = m->history->known; k != NULL; k = k->next)
    if (k->is_latest && trilha_text_equal(k->lineage, item->lineage) &&
        trilha_text_equal(k->type_pattern, item->type_pattern) &&
        trilha_route_gets_or_has_messages(m->history, k->type_pattern, k->name) &&
        (found.size == 0 || count_declared(m, k->type_pattern, k->name) == 0))
      found = k->name;
  return found;
}

/* Release 0.7.0 stored no places, so the only new handler of a type succeeds the one that it ran and that retires. */
static bool succeeds_unknown(const matching *m, const trilha_declared *item, const trilha_declared *retired) {
  if (item->role != TRILHA_ROLE_HANDLER || item->place.size == 0) return false;
  for (const trilha_declared *other = m->items; other < m->end; other++)
    if (other != item && other != retired && trilha_text_equal(other->type_pattern, item->type_pattern) &&
        (other->role == TRILHA_ROLE_RETIRED) == trilha_route_is_installed(m->history, other->type_pattern, other->name))
      return false;
  return item->from.data == NULL && count_known(m, retired->type_pattern, retired->name) == 0;
}

/* Retiring a name while its place gets a new one is a move too, unless the routes have been swapped already. */
static trilha_text retired_predecessor(const matching *m, const trilha_declared *item) {
  if (item->role == TRILHA_ROLE_RETIRED || was_declared(m, item, item->name)) return (trilha_text){0};
  const trilha_text before = predecessor(m, item);
  for (const trilha_declared *other = m->items; other < m->end; other++) {
    if (other->role != TRILHA_ROLE_RETIRED || !trilha_text_equal(other->type_pattern, item->type_pattern)) continue;
    const trilha_move *move = m->moves[other - m->items];
    const trilha_text at = move != NULL ? trilha_move_current(move)->name : other->name;
    const bool has_place_of = item->place.size > 0 && trilha_text_equal(other->lineage, item->lineage);
    if ((has_place_of || trilha_text_equal(at, before) || succeeds_unknown(m, item, other)) &&
        trilha_route_is_installed(m->history, item->type_pattern, at) &&
        !trilha_route_is_installed(m->history, item->type_pattern, item->name))
      return other->name;
  }
  return (trilha_text){0};
}

/* An outbox that is newer than a rename knows the former name only from its line. A rollback then moves the handler. */
static trilha_text rolled_back_from(const matching *m, const trilha_declared *item) {
  const trilha_text type = item->type_pattern;
  const trilha_past_route *route = trilha_past_route_of(m->history, type, item->name);
  /* A listener that release 0.7.0 has moved is known at both of its destinations. */
  const bool has_arrived = !is_alone(item) && route != NULL && route->was_served;
  if (has_arrived || count_known(m, type, item->name) > 0) return (trilha_text){0};
  for (const trilha_known_handler *line = m->history->known; line != NULL; line = line->next) {
    if (!known_at(line, type, item->name) || !(is_alone(item) || trilha_text_equal(line->lineage, item->lineage)))
      continue;
    for (const trilha_known_handler *k = m->history->known; k != NULL; k = k->next)
      if (k->is_latest && trilha_text_equal(k->lineage, line->lineage) && trilha_text_equal(k->type_pattern, type) &&
          trilha_route_gets_or_has_messages(m->history, type, k->name) && count_declared(m, type, k->name) == 0)
        return k->name;
  }
  return (trilha_text){0};
}

/* One line renames a destination for all the types that come along. */
static trilha_text former_name(const matching *m, const trilha_declared *item) {
  if (item->formerly.size > 0) return item->formerly;
  if (m->moves[item - m->items] != NULL) return (trilha_text){0};
  for (const trilha_declared *other = m->items; other < m->end; other++) {
    if (other->formerly.size == 0 || !trilha_text_equal(other->name, item->name)) continue;
    const bool left = count_declared(m, item->type_pattern, other->formerly) == 0 &&
                      trilha_route_is_installed(m->history, item->type_pattern, other->formerly) &&
                      count_known(m, item->type_pattern, item->name) == 0;
    if (left || trilha_text_equal(predecessor(m, item), other->formerly)) return other->formerly;
  }
  const trilha_text retired = retired_predecessor(m, item);
  return retired.size > 0 ? retired : rolled_back_from(m, item);
}

/* --- new moves ---------------------------------------------------------------------------------------------------- */

static trilha_status add_step(const matching *m, trilha_move *move, trilha_text name) {
  const trilha_move_step *current = trilha_move_current(move);
  if (current != NULL && trilha_text_equal(current->name, name)) return TRILHA_OK;
  const int64_t number = current == NULL ? 0 : current->number + 1;
  /* If the routes are swapped already, nothing is left to wait for. */
  const bool has_begun = current == NULL || (trilha_route_is_installed(m->history, move->type_pattern, name) &&
                                             !trilha_route_is_installed(m->history, move->type_pattern, current->name));
  trilha_move_step **end = &move->steps;
  for (; *end != NULL; end = &(*end)->next)
    if ((*end)->number == number && trilha_text_equal((*end)->name, name)) return TRILHA_OK;
  if ((*end = trilha_arena_alloc(m->history->arena, sizeof **end)) == NULL) return trilha_error_no_memory(m->err);
  **end = (trilha_move_step){.number = number,
                             .name = name,
                             .places = TRILHA_TEXT(""),
                             .has_begun = has_begun,
                             .is_shared = number == 0 && count_known(m, move->type_pattern, name) > 1,
                             .has_work = true,
                             .is_new = true};
  return TRILHA_OK;
}

/* A replica that starts beside an older build makes that build's classes no longer the latest. */
static bool is_recent(const trilha_known_handler *known, const trilha_declared *item) {
  return known->is_latest || (known->is_running && trilha_declared_is_listener(item));
}

/* If the handler's class was renamed too, older builds have it at a place that this build lacks. */
static trilha_status add_former_places(const matching *m, trilha_move *move, const trilha_declared *item) {
  TRILHA_ASSERT(move->steps != NULL);
  const trilha_known_handler *own = known_as(m, item, move->steps->name);
  trilha_status status = TRILHA_OK;
  if (own != NULL && (is_recent(own, item) || !trilha_declared_is_listener(item))) return TRILHA_OK;
  for (const trilha_known_handler *k = m->history->known; status == TRILHA_OK && k != NULL; k = k->next)
    if (is_recent(k, item) && known_at(k, move->type_pattern, move->steps->name) &&
        !trilha_lineage_is_declared(m->items, m->declaration->count, k))
      status = add_place(m, move->steps, k->lineage);
  return status;
}

static bool id_is_taken(const matching *m, trilha_text type_pattern, trilha_text id) {
  for (const trilha_move *move = m->history->moves; move != NULL; move = move->next)
    if (trilha_text_equal(move->type_pattern, type_pattern) && trilha_text_equal(move->id, id)) return true;
  return false;
}

/* Replicas that start together give a move the same id. */
static trilha_status begin_move(const matching *m, const trilha_declared *item, trilha_text former) {
  TRILHA_BUFFER_SCOPED id = {0};
  trilha_buffer_add_format(&id, "%.*s>%.*s", TRILHA_SHOWN(former), TRILHA_SHOWN(item->name));
  while (id.failed == TRILHA_OK && id_is_taken(m, item->type_pattern, trilha_buffer_text(&id)))
    trilha_buffer_add_char(&id, '+');
  trilha_move *move = trilha_arena_alloc(m->history->arena, sizeof *move);
  const char *kept = trilha_arena_copy(m->history->arena, trilha_buffer_text(&id));
  if (move == NULL || kept == NULL || id.failed != TRILHA_OK) return trilha_error_no_memory(m->err);
  *move = (trilha_move){m->history->moves, item->type_pattern, trilha_text_of(kept), NULL};
  trilha_status status = add_step(m, move, former);
  if (status == TRILHA_OK) status = add_former_places(m, move, item);
  if (status == TRILHA_OK) status = add_step(m, move, item->name);
  if (status == TRILHA_OK) m->moves[item - m->items] = m->history->moves = move;
  return status;
}

static bool overlap(trilha_text pattern, trilha_text other) {
  return trilha_pattern_covers(pattern, other) || trilha_pattern_covers(other, pattern);
}

/* A move keeps its type pattern. With two patterns, their common types would reach both names. */
static trilha_status refuse_other_pattern(const matching *m, const trilha_declared *item, trilha_text former) {
  for (const trilha_past_route *r = m->history->routes; item->role != TRILHA_ROLE_OTHER && r != NULL; r = r->next)
    if (r->is_installed && trilha_text_equal(r->name, former) && overlap(r->type_pattern, item->type_pattern))
      return trilha_error_set(m->err, TRILHA_CONFLICT, "HANDLER_RENAMED",
                              "'%.*s' has the type %.*s, and its former name '%.*s' has %.*s. Give both the same type "
                              "in one deployment, and change the name in another",
                              TRILHA_SHOWN(item->name), TRILHA_SHOWN(item->type_pattern), TRILHA_SHOWN(former),
                              TRILHA_SHOWN(r->type_pattern));
  return TRILHA_OK;
}

/* A renamed module keeps its line, which says nothing about a class that came after its handlers had all moved. */
static bool is_later_than_its_line(const matching *m, const trilha_declared *item, trilha_text former) {
  if (was_declared(m, item, former) || trilha_route_gets_or_has_messages(m->history, item->type_pattern, former))
    return false;
  for (const trilha_move *move = m->history->moves; move != NULL; move = move->next)
    if (trilha_text_equal(move->type_pattern, item->type_pattern) && trilha_move_step_named(move, former) != NULL &&
        trilha_text_equal(trilha_move_current(move)->name, item->name) && !trilha_move_current(move)->is_new)
      return true;
  return false;
}

static trilha_status follow_former_name(const matching *m, const trilha_declared *item, trilha_text former) {
  trilha_move *move = m->moves[item - m->items];
  const trilha_text type = item->type_pattern;
  if (move == NULL && (move = stored_move(m, item, former)) != NULL && !is_alone(item) &&
      !trilha_move_has(move, item->lineage))
    move = NULL; /* another handler has left that destination */
  const trilha_known_handler *known = known_as(m, item, item->name);
  const bool runs_beside = item->role == TRILHA_ROLE_HANDLER && known != NULL && known->is_latest &&
                           !known->is_retired && trilha_route_is_installed(m->history, type, item->name) &&
                           trilha_route_is_installed(m->history, type, former) &&
                           (move == NULL || trilha_move_step_named(move, item->name) == NULL);
  if (!runs_beside && move != NULL && trilha_move_step_named(move, former) != NULL) {
    const trilha_move_step *own = trilha_move_step_named(move, item->name), *from = move->steps;
    while (!trilha_text_equal(from->name, former)) from = from->next;
    m->moves[item - m->items] = move;
    return own != NULL && own->number > from->number ? TRILHA_OK : add_step(m, move, item->name);
  }
  if (trilha_past_route_of(m->history, type, former) == NULL) return refuse_other_pattern(m, item, former);
  const bool ran_here = is_alone(item) ? count_known(m, type, item->name) > 0 : known != NULL && known->is_latest;
  if (move == NULL && !ran_here)
    return is_later_than_its_line(m, item, former) ? TRILHA_OK : begin_move(m, item, former);
  if (item->role != TRILHA_ROLE_HANDLER || !trilha_route_is_installed(m->history, type, former)) return TRILHA_OK;
  return trilha_error_set(m->err, TRILHA_CONFLICT, "HANDLER_NAME_TAKEN",
                          "'%.*s' already gets %.*s beside '%.*s', so it cannot be that handler's new name. Choose an "
                          "unused name, or retire '%.*s'. If both names are one handler, let it skip at '%.*s' the "
                          "messages that it has already got, or they run twice",
                          TRILHA_SHOWN(item->name), TRILHA_SHOWN(type), TRILHA_SHOWN(former), TRILHA_SHOWN(former),
                          TRILHA_SHOWN(former));
}

/* --- refusals ----------------------------------------------------------------------------------------------------- */

/* Whether a move of this build accounts for the handler of the item's type that `former` had at that place. */
static bool has_moved_from(const matching *m, const trilha_declared *item, trilha_text former, trilha_text place) {
  for (size_t i = 0; i < m->declaration->count; i++) {
    const trilha_move *move = m->moves[i];
    if (move != NULL && trilha_text_equal(move->type_pattern, item->type_pattern) &&
        trilha_move_step_named(move, former) != NULL && (is_alone(item) || trilha_move_has(move, place)))
      return true;
  }
  return false;
}

/* Whether the item only reads another application's outbox, which knows none of its destination's handlers yet. */
static bool is_unknown_reader(const matching *m, const trilha_declared *item) {
  for (const trilha_declared *other = m->items; other < m->end; other++)
    if (other->role == TRILHA_ROLE_ROUTE) return false;
  const trilha_known_handler *k = m->history->known;
  while (k != NULL && !trilha_text_equal(k->name, item->name)) k = k->next;
  return k == NULL;
}

/* Whether the name has been getting the type, under release 0.7.0 or in another application with such a place. */
static bool is_established(const matching *m, const trilha_declared *item) {
  const trilha_past_route *route = trilha_past_route_of(m->history, item->type_pattern, item->name);
  return route != NULL && route->is_installed && route->was_served && (is_alone(item) || is_unknown_reader(m, item));
}

/* The item's place may have got its types under a name that the build lacks, by a wider or narrower pattern. */
static trilha_status refuse_unnamed_pattern(const matching *m, const trilha_declared *item) {
  if (item->place.size == 0 || was_declared(m, item, item->name)) return TRILHA_OK;
  for (const trilha_known_handler *k = m->history->known; k != NULL; k = k->next) {
    bool has_left = k->is_latest && trilha_text_equal(k->lineage, item->lineage) &&
                    overlap(k->type_pattern, item->type_pattern) &&
                    trilha_route_is_installed(m->history, k->type_pattern, k->name);
    for (const trilha_declared *other = m->items; has_left && other < m->end; other++)
      has_left = !trilha_role_handles(other->role) || !trilha_text_equal(other->name, k->name) ||
                 !overlap(other->type_pattern, item->type_pattern);
    if (has_left) return refuse_other_pattern(m, item, k->name);
  }
  return TRILHA_OK;
}

static trilha_status refuse_without_line(const matching *m, const trilha_declared *item, trilha_text place,
                                         trilha_text former, const char *other_way) {
  const char *line = m->declaration->former_line != NULL ? m->declaration->former_line : "formerly: {}";
  const char *gap = strstr(line, "{}");
  return trilha_error_set(m->err, TRILHA_CONFLICT, "HANDLER_RENAMED",
                          "%.*s got %.*s as '%.*s', and is now '%.*s'. It would miss the waiting messages, or get new "
                          "ones twice. If you renamed it, give its former name: %.*s%.*s%s. %s",
                          TRILHA_SHOWN(place), TRILHA_SHOWN(item->type_pattern), TRILHA_SHOWN(former),
                          TRILHA_SHOWN(item->name), (int)(gap != NULL ? (size_t)(gap - line) : strlen(line)), line,
                          TRILHA_SHOWN(former), gap != NULL ? gap + 2 : "", other_way);
}

/* The first sign of a move without its line: the item's class had another name, which has now lost a class. */
static trilha_status refuse_unnamed_rename(const matching *m, const trilha_declared *item) {
  const trilha_text type = item->type_pattern, former = predecessor(m, item);
  if (former.size == 0) return item->role == TRILHA_ROLE_HANDLER ? refuse_unnamed_pattern(m, item) : TRILHA_OK;
  if (has_moved_from(m, item, former, item->lineage)) return TRILHA_OK;
  size_t expected = 0;
  for (const trilha_known_handler *k = m->history->known; k != NULL; k = k->next)
    expected += k->is_latest && known_at(k, type, former) && !has_moved_from(m, item, former, k->lineage);
  for (const trilha_declared *other = m->items; other < m->end; other++)
    if (handles_at(other, type, former) &&
        (count_declared(m, type, former) >= expected ||
         (is_alone(item) ? other->role == TRILHA_ROLE_OTHER : trilha_text_equal(other->place, item->place))))
      return TRILHA_OK;
  return refuse_without_line(m, item, item->place, former,
                             "If that was another application's handler, give this one's class another name");
}

static bool has_moved_on(const matching *m, const trilha_known_handler *known) {
  for (const trilha_move *move = m->history->moves; move != NULL; move = move->next) {
    const trilha_move_step *step = trilha_move_step_named(move, known->name);
    if (step != NULL && step->next != NULL && trilha_text_equal(move->type_pattern, known->type_pattern) &&
        (!step->is_shared || trilha_move_has(move, known->lineage)))
      return true;
  }
  return false;
}

/* A handler's place is Class.method. */
static bool has_class_of(const trilha_declared *item, const trilha_known_handler *known) {
  const char *dot = item->role == TRILHA_ROLE_HANDLER ? trilha_text_find(item->place, '.') : NULL;
  const size_t size = dot != NULL ? (size_t)(dot - item->place.data) + 1 : 0;
  return size > 0 && known->place.size >= size && memcmp(known->place.data, item->place.data, size) == 0;
}

/* The second sign: a name gains a handler of the type, and the build lacks one that neither moves nor retires. That
 * one's route is leaving, or it was a method of the same class. */
static trilha_status refuse_swapped_route(const matching *m, const trilha_declared *item) {
  const trilha_known_handler *lost = NULL;
  if (item->place.size == 0 || was_declared(m, item, item->name) ||
      count_declared(m, item->type_pattern, item->name) <= count_known(m, item->type_pattern, item->name))
    return TRILHA_OK;
  for (const trilha_known_handler *k = m->history->known; k != NULL; k = k->next) {
    if (!k->is_latest || k->is_retired || !trilha_text_equal(k->type_pattern, item->type_pattern)) continue;
    const trilha_past_route *route = trilha_past_route_of(m->history, k->type_pattern, k->name);
    if (route != NULL && (route->is_leaving || (route->is_installed && has_class_of(item, k))) &&
        count_declared(m, k->type_pattern, k->name) == 0 && !has_moved_on(m, k))
      lost = k;
  }
  if (lost == NULL) return TRILHA_OK;
  return refuse_without_line(
      m, item, lost->place, lost->name,
      trilha_past_route_of(m->history, lost->type_pattern, lost->name)->is_leaving
          ? "If this is a new handler, keep the old one as retired, or discard its messages once its last replica has "
            "ended"
          : "If this is a new handler, keep the old one as retired, or put the new one in a class with another name");
}

/* Two handlers would share inbox rows, and each would skip what the other has done. */
static trilha_status refuse_taken_name(const matching *m, const trilha_declared *item) {
  const trilha_move *move = m->moves[item - m->items];
  for (const trilha_declared *other = m->items; is_alone(item) && other < m->end; other++) {
    if ((other->role != TRILHA_ROLE_HANDLER && other->role != TRILHA_ROLE_OTHER) ||
        !trilha_text_equal(other->type_pattern, item->type_pattern) || trilha_text_equal(other->name, item->name))
      continue;
    const trilha_move_step *own = move != NULL ? trilha_move_step_named(move, item->name) : NULL;
    const trilha_move_step *taken = move != NULL ? trilha_move_step_named(move, other->name) : NULL;
    if (trilha_text_equal(other->name, item->formerly) || (taken != NULL && own != NULL && taken->number < own->number))
      return trilha_error_set(m->err, TRILHA_CONFLICT, "HANDLER_NAME_TAKEN",
                              "%.*s cannot get %.*s as '%.*s', which is a former name of '%.*s': give it another name",
                              TRILHA_SHOWN(label(other)), TRILHA_SHOWN(item->type_pattern), TRILHA_SHOWN(other->name),
                              TRILHA_SHOWN(item->name));
    if (own != NULL && taken != NULL && item->role == TRILHA_ROLE_HANDLER && m->moves[other - m->items] == move &&
        taken->number == own->number)
      return trilha_error_set(m->err, TRILHA_CONFLICT, "HANDLER_NAME_TAKEN",
                              "'%.*s' and '%.*s' both succeed the same handler of %.*s, and only one can: remove the "
                              "former name from the other, which is a new handler",
                              TRILHA_SHOWN(item->name), TRILHA_SHOWN(other->name), TRILHA_SHOWN(item->type_pattern));
  }
  return TRILHA_OK;
}

/* --- all items ---------------------------------------------------------------------------------------------------- */

/* Notes on the move what lets other builds recognise its handler. */
static trilha_status describe(const matching *m, const trilha_declared *item, trilha_move *move) {
  for (trilha_move_step *step = move->steps; step != NULL; step = step->next)
    for (const trilha_declared *other = m->items; other < m->end; other++) {
      if (!handles_at(other, move->type_pattern, step->name)) continue;
      trilha_move **others = &m->moves[other - m->items];
      if (other->role == TRILHA_ROLE_RETIRED && *others == NULL && is_alone(item)) *others = move;
      step->is_shared |= *others != move;
    }
  return add_place(m, trilha_move_step_named(move, item->name), item->lineage);
}

trilha_status trilha_handler_moves_find(const trilha_declaration *declaration, trilha_handler_history *history,
                                        trilha_move **ret_moves, trilha_error *err) {
  const matching m = {declaration, declaration->items, declaration->items + declaration->count,
                      history,     ret_moves,          err};
  const size_t count = declaration->count;
  for (size_t i = 0; i < count; i++)
    ret_moves[i] = trilha_role_handles(m.items[i].role) ? move_by_name(&m, &m.items[i]) : NULL;
  trilha_status status = trilha_handler_lineages_check(declaration, history, ret_moves, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    const trilha_text former = trilha_role_handles(m.items[i].role) ? former_name(&m, &m.items[i]) : (trilha_text){0};
    if (former.size > 0) status = follow_former_name(&m, &m.items[i], former);
  }
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    if (!trilha_role_is_run(m.items[i].role)) continue;
    status = refuse_taken_name(&m, &m.items[i]);
    if (ret_moves[i] != NULL || m.items[i].role == TRILHA_ROLE_RETIRED || is_established(&m, &m.items[i])) continue;
    if (status == TRILHA_OK) status = refuse_unnamed_rename(&m, &m.items[i]);
    if (status == TRILHA_OK) status = refuse_swapped_route(&m, &m.items[i]);
  }
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    if (ret_moves[i] != NULL) status = describe(&m, &m.items[i], ret_moves[i]);
  return status;
}
