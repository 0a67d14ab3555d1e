/* outbox/handler_lineage: tells apart the classes that share a name, because one of them can move or retire alone.
 *
 * A class's *lineage* is the first place under which the outbox has known it. A class that is renamed without naming
 * its former place begins another lineage. That changes nothing, unless the former one is moving or retiring. */
#include "base/error.h"
#include "outbox/declare_internal.h"

typedef struct tracing {
  const trilha_declared *items, *end;
  const trilha_handler_history *history;
  trilha_move *const *moves; /* of each item */
} tracing;

static bool are_neighbours(const trilha_declared *item, const trilha_declared *other) {
  return trilha_text_equal(other->type_pattern, item->type_pattern) && trilha_text_equal(other->name, item->name);
}

static int closeness(const trilha_known_handler *known, const trilha_declared *item, trilha_text place) {
  return 8 * trilha_text_equal(known->name, item->name) + 4 * trilha_text_equal(known->name, item->formerly) +
         2 * trilha_text_equal(known->place, place) + known->is_latest;
}

static const trilha_known_handler *stored(const tracing *t, const trilha_declared *item, trilha_text place) {
  const trilha_known_handler *found = NULL;
  for (const trilha_known_handler *k = t->history->known; place.size > 0 && k != NULL; k = k->next)
    if (trilha_text_equal(k->type_pattern, item->type_pattern) &&
        (trilha_text_equal(k->place, place) || trilha_text_equal(k->lineage, place)) &&
        (found == NULL || closeness(k, item, place) > closeness(found, item, place)))
      found = k;
  return found;
}

static bool is_taken(const tracing *t, const trilha_declared *item, trilha_text lineage) {
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (are_neighbours(item, other) && trilha_text_equal(other->lineage, lineage)) return true;
  return false;
}

static void recall(const tracing *t, trilha_declared *item, const trilha_known_handler *known) {
  if (item->lineage.size == 0 && known != NULL && !is_taken(t, item, known->lineage)) item->lineage = known->lineage;
}

/* A line may stay in the code, and a later class may take the name in it. */
static trilha_text former_place_of(const tracing *t, const trilha_declared *item) {
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (are_neighbours(item, other) && trilha_text_equal(other->place, item->former_place)) return (trilha_text){0};
  return item->former_place;
}

/* An outbox that is newer than a rename takes the former place, which a rollback will have. */
static trilha_status begin_lineage(const tracing *t, trilha_declared *item, trilha_error *err) {
  TRILHA_BUFFER_SCOPED lineage = {0};
  const trilha_text former = former_place_of(t, item);
  trilha_buffer_add_text(&lineage, former.size > 0 && stored(t, item, former) == NULL ? former : item->place);
  while (lineage.failed == TRILHA_OK &&
         (is_taken(t, item, trilha_buffer_text(&lineage)) || stored(t, item, trilha_buffer_text(&lineage)) != NULL))
    trilha_buffer_add_char(&lineage, '\'');
  const char *kept = trilha_arena_copy(t->history->arena, trilha_buffer_text(&lineage));
  if (kept == NULL || lineage.failed != TRILHA_OK) return trilha_error_no_memory(err);
  item->lineage = (trilha_text){kept, lineage.size};
  return TRILHA_OK;
}

trilha_status trilha_handler_lineages_find(trilha_declared *items, size_t count, const trilha_handler_history *history,
                                           trilha_error *err) {
  const tracing t = {items, items + count, history, NULL};
  trilha_status status = TRILHA_OK;
  for (trilha_declared *item = items; item < t.end; item++)
    item->lineage =
        trilha_declared_is_listener(item) || item->role == TRILHA_ROLE_OTHER ? (trilha_text){0} : item->place;
  for (trilha_declared *item = items; item < t.end; item++)
    recall(&t, item, stored(&t, item, former_place_of(&t, item)));
  /* If two classes of one lineage meet in a build, the one that ran last keeps it. */
  for (trilha_declared *item = items; item < t.end; item++) {
    const trilha_known_handler *own = stored(&t, item, item->place);
    if (own != NULL && own->is_latest) recall(&t, item, own);
  }
  for (trilha_declared *item = items; item < t.end; item++) recall(&t, item, stored(&t, item, item->place));
  for (trilha_declared *item = items; status == TRILHA_OK && item < t.end; item++)
    if (item->lineage.size == 0 && item->place.size > 0) status = begin_lineage(&t, item, err);
  return status;
}

/* --- classes that must be named ----------------------------------------------------------------------------------- */

bool trilha_lineage_is_declared(const trilha_declared *items, size_t count, const trilha_known_handler *known) {
  for (const trilha_declared *item = items; item < items + count; item++)
    if (trilha_text_equal(item->lineage, known->lineage) && trilha_text_equal(item->type_pattern, known->type_pattern))
      return true;
  return false;
}

/* Whether the outbox has never had the class at its name or its former one. A class that names itself is new. */
static bool is_unknown(const tracing *t, const trilha_declared *item) {
  if (!trilha_declared_is_listener(item) || t->moves[item - t->items] != NULL ||
      trilha_text_equal(item->former_place, item->place))
    return false;
  for (const trilha_known_handler *k = t->history->known; k != NULL; k = k->next)
    if (trilha_known_is_at(k, item) && trilha_text_equal(k->lineage, item->lineage)) return false;
  return true;
}

static bool has_class(const tracing *t, const trilha_move *move) {
  for (const trilha_declared *item = t->items; item < t->end; item++)
    if (t->moves[item - t->items] == move ||
        (trilha_text_equal(item->type_pattern, move->type_pattern) && trilha_move_has(move, item->lineage)))
      return true;
  return false;
}

/* A move whose class the build lacks, if messages at the item's names still depend on it, or the item would go on from
 * one of its steps. */
static const trilha_move *abandoned_move(const tracing *t, const trilha_declared *item) {
  for (const trilha_move *move = t->history->moves; move != NULL; move = move->next) {
    if (!trilha_text_equal(move->type_pattern, item->type_pattern) || has_class(t, move) ||
        (trilha_move_step_named(move, item->name) == NULL && trilha_move_step_named(move, item->formerly) == NULL))
      continue;
    for (const trilha_move_step *step = move->steps; step != NULL; step = step->next)
      if (step->has_work || !step->has_begun ||
          (trilha_text_equal(step->name, item->formerly) &&
           trilha_route_is_installed(t->history, item->type_pattern, step->name)))
        return move;
  }
  return NULL;
}

/* Whether it leaves a name from which another unknown class does not come along, so either may be the missing one. */
static bool parts_from_unknown(const tracing *t, const trilha_declared *item) {
  if (!trilha_route_gets_or_has_messages(t->history, item->type_pattern, item->formerly)) return false;
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (trilha_text_equal(other->type_pattern, item->type_pattern) && !trilha_text_equal(other->name, item->name) &&
        (trilha_text_equal(other->name, item->formerly) || trilha_text_equal(other->formerly, item->formerly)) &&
        is_unknown(t, other))
      return true;
  return false;
}

static trilha_status refuse_unnamed_class(const tracing *t, const trilha_declared *item, trilha_error *err) {
  const trilha_move *move = abandoned_move(t, item);
  if (move == NULL && !item->is_retiring && !parts_from_unknown(t, item)) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED missing = {0};
  for (const trilha_known_handler *k = t->history->known; k != NULL; k = k->next) {
    const bool has_moved =
        move != NULL && trilha_text_equal(k->type_pattern, move->type_pattern) && trilha_move_has(move, k->lineage);
    if ((has_moved || (trilha_known_is_at(k, item) && (k->is_latest || k->is_running))) &&
        !trilha_lineage_is_declared(t->items, (size_t)(t->end - t->items), k) && stored(t, item, k->lineage) == k)
      trilha_buffer_add_format(&missing, "%s\"%.*s\"", missing.size > 0 ? " or " : "", TRILHA_SHOWN(k->place));
  }
  if (missing.size == 0) return trilha_buffer_check(&missing, err);
  return trilha_error_set(err, TRILHA_CONFLICT, "HANDLER_AMBIGUOUS",
                          "%.*s is unknown at '%.*s', where a class that handles %.*s is moving, retiring or still has "
                          "messages. If you renamed it, write renamedFrom: %.*s. If it is a new class, write "
                          "renamedFrom: \"%.*s\"",
                          TRILHA_SHOWN(item->place), TRILHA_SHOWN(item->name), TRILHA_SHOWN(item->type_pattern),
                          TRILHA_SHOWN(trilha_buffer_text(&missing)), TRILHA_SHOWN(item->place));
}

trilha_status trilha_handler_lineages_check(const trilha_declaration *declaration,
                                            const trilha_handler_history *history, trilha_move *const *moves,
                                            trilha_error *err) {
  const tracing t = {declaration->items, declaration->items + declaration->count, history, moves};
  trilha_status status = TRILHA_OK;
  for (const trilha_declared *item = t.items; status == TRILHA_OK && item < t.end; item++)
    if (is_unknown(&t, item)) status = refuse_unnamed_class(&t, item, err);
  return status;
}
