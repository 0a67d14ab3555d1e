/* outbox/handler_lineage: identifies the listeners that share a destination, whatever their classes are called.
 *
 * A listener's *lineage* is its first place in the code. A build's new places succeed the places that it lacks, by the
 * first rule that applies: the listener names its former place; only the namespace differs; or as many have come as
 * have gone, and they keep their order. The order is a guess, so it only pairs listeners that get the same messages at
 * the same destinations. Otherwise the declaration is refused. A rollback has no new place. */
#include "base/error.h"
#include "outbox/declare_internal.h"

typedef struct tracing {
  trilha_declared *items, *end;
  const trilha_handler_history *history;
} tracing;

#define SHOWN(text) (int)(text).size, (text).data

static bool has_type(const trilha_known_handler *known, const trilha_declared *item) {
  return trilha_text_equal(known->type_pattern, item->type_pattern);
}

static bool are_neighbours(const trilha_declared *item, const trilha_declared *other) {
  return trilha_text_equal(other->type_pattern, item->type_pattern) && trilha_text_equal(other->name, item->name);
}

static bool is_listener(const trilha_declared *item) {
  return item->role == TRILHA_ROLE_LISTENER || (item->role == TRILHA_ROLE_RETIRED && item->inbox.size > 0);
}

static bool is_new(const trilha_declared *item) {
  return item->lineage.size == 0 && item->place.size > 0 && is_listener(item);
}

/* --- stored places ------------------------------------------------------------------------------------------------ */

static int closeness(const trilha_known_handler *known, const trilha_declared *item) {
  return 4 * trilha_text_equal(known->name, item->name) + 2 * trilha_text_equal(known->name, item->formerly) +
         trilha_text_equal(known->place, item->place);
}

static const trilha_known_handler *stored(const tracing *t, const trilha_declared *item, trilha_text place) {
  const trilha_known_handler *found = NULL;
  for (const trilha_known_handler *k = t->history->known; place.size > 0 && k != NULL; k = k->next)
    if (has_type(k, item) && (trilha_text_equal(k->place, place) || trilha_text_equal(k->lineage, place)) &&
        (found == NULL || closeness(k, item) > closeness(found, item)))
      found = k;
  return found;
}

static bool is_taken(const tracing *t, const trilha_declared *item, trilha_text lineage) {
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (are_neighbours(item, other) && trilha_text_equal(other->lineage, lineage)) return true;
  return false;
}

/* If two places of one lineage meet in a build, the latest keeps it. */
static void recall(const tracing *t, trilha_declared *item, trilha_text place, bool only_latest) {
  const trilha_known_handler *known = item->lineage.size == 0 ? stored(t, item, place) : NULL;
  if (known != NULL && (known->is_latest || !only_latest) && !is_taken(t, item, known->lineage))
    item->lineage = known->lineage;
}

/* --- renamed classes ---------------------------------------------------------------------------------------------- */

/* The handlers that a new class may succeed, in the order in which they are tried. */
typedef enum standing { RUNNING, OWED, ENDED, STANDING_COUNT } standing;

static bool is_owed(const tracing *t, const trilha_known_handler *known) {
  for (const trilha_debt *debt = t->history->debts; debt != NULL; debt = debt->next)
    if (trilha_text_equal(debt->type_pattern, known->type_pattern) && trilha_text_equal(debt->lineage, known->lineage))
      return true;
  return false;
}

/* Whether the build lacks this handler of the item's destination. Only one of a lineage's rows counts: the latest, and
 * at the item's own name if there is any. */
static bool is_gone(const tracing *t, const trilha_declared *item, const trilha_known_handler *known, standing of) {
  const bool is_here = trilha_text_equal(known->name, item->name);
  if (!has_type(known, item) || !(is_here || trilha_text_equal(known->name, item->formerly))) return false;
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (has_type(known, other) && trilha_text_equal(other->lineage, known->lineage)) return false;
  bool is_running = false, is_retired = false, is_earlier = true;
  for (const trilha_known_handler *k = t->history->known; k != NULL; k = k->next) {
    if (!has_type(k, item) || !trilha_text_equal(k->lineage, known->lineage)) continue;
    if (!is_here && trilha_text_equal(k->name, item->name)) return false;
    if (!trilha_text_equal(k->name, known->name)) continue;
    is_earlier &= k != known;
    if (k->is_latest != known->is_latest ? k->is_latest : is_earlier) return false;
    is_running |= k->is_running;
    is_retired |= k->is_retired;
  }
  return of == RUNNING ? is_running : !is_retired && (of == ENDED || is_owed(t, known));
}

static trilha_text without_namespace(trilha_text place) {
  size_t start = 0;
  for (size_t i = 0; i < place.size && place.data[i] != '`'; i++)
    if (place.data[i] == '.') start = i + 1;
  const char *generic = trilha_text_find(place, '`');
  return (trilha_text){place.data + start, (generic != NULL ? (size_t)(generic - place.data) : place.size) - start};
}

typedef struct rivalry {
  const trilha_known_handler *first; /* of those that are gone, in their build's order */
  size_t gone, come;
  bool differ; /* it matters which succeeds which */
} rivalry;

/* The steps of its move, if a message can still depend on them. A debt is a step too. */
static const trilha_move_step *unfinished_steps(const tracing *t, const trilha_known_handler *known) {
  for (const trilha_move *move = t->history->moves; move != NULL; move = move->next) {
    if (!trilha_text_equal(move->type_pattern, known->type_pattern) || !trilha_move_has(move, known->lineage)) continue;
    for (const trilha_move_step *step = move->steps; step != NULL; step = step->next)
      if (step->has_work) return move->steps;
  }
  return NULL;
}

static bool run_alike(const tracing *t, const trilha_known_handler *known, const trilha_known_handler *other) {
  const trilha_move_step *step = unfinished_steps(t, known), *others = unfinished_steps(t, other);
  for (; step != NULL && others != NULL && trilha_text_equal(step->name, others->name); step = step->next)
    others = others->next;
  return step == NULL && others == NULL && trilha_text_equal(known->name, other->name);
}

static bool may_succeed_the_same(const tracing *t, const trilha_declared *item, const trilha_declared *other,
                                 standing of) {
  for (const trilha_known_handler *k = t->history->known; is_new(other) && k != NULL; k = k->next)
    if (is_gone(t, item, k, of) && is_gone(t, other, k, of)) return true;
  return false;
}

static bool competes(const trilha_declared *item, trilha_text place, bool by_class) {
  return !by_class || trilha_text_equal(without_namespace(place), without_namespace(item->place));
}

static rivalry find_rivals(const tracing *t, const trilha_declared *item, standing of, bool by_class) {
  rivalry r = {0};
  for (const trilha_known_handler *k = t->history->known; k != NULL; k = k->next) {
    if (!is_gone(t, item, k, of) || !competes(item, k->place, by_class)) continue;
    r.gone++;
    r.differ |= r.first != NULL && !run_alike(t, k, r.first);
    if (r.first == NULL || k->ordinal <= r.first->ordinal) r.first = k;
  }
  for (const trilha_declared *other = t->items; other < t->end; other++) {
    if (!may_succeed_the_same(t, item, other, of) || !competes(item, other->place, by_class)) continue;
    r.come++;
    r.differ |= !are_neighbours(item, other) || !trilha_text_equal(item->formerly, other->formerly);
  }
  return r;
}

static trilha_status refuse_ambiguous(const tracing *t, const trilha_declared *item, standing of, trilha_error *err) {
  TRILHA_BUFFER_SCOPED gone = {0}, come = {0};
  for (const trilha_known_handler *k = t->history->known; k != NULL; k = k->next)
    if (is_gone(t, item, k, of))
      trilha_buffer_add_format(&gone, "%s\"%.*s\"", gone.size > 0 ? " or " : "", SHOWN(k->place));
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (may_succeed_the_same(t, item, other, of))
      trilha_buffer_add_format(&come, "%s%.*s", come.size > 0 ? ", " : "", SHOWN(other->place));
  return trilha_error_set(err, TRILHA_CONFLICT, "HANDLER_AMBIGUOUS",
                          "the handlers of %.*s at '%.*s' have lost and gained classes, and it is unclear which were "
                          "renamed. Keep a removed one with retired: true, and give a renamed one its former class: "
                          "renamedFrom: %.*s. The new classes are %.*s",
                          SHOWN(item->type_pattern), SHOWN(item->name), SHOWN(trilha_buffer_text(&gone)),
                          SHOWN(trilha_buffer_text(&come)));
}

static trilha_status succeed(const tracing *t, standing of, bool by_class, trilha_error *err) {
  for (trilha_declared *item = t->items; item < t->end; item++) {
    const rivalry r = is_new(item) ? find_rivals(t, item, of, by_class) : (rivalry){0};
    if (r.first == NULL) continue;
    if (r.gone == r.come && !r.differ)
      item->lineage = r.first->lineage;
    else if (!by_class && of != ENDED)
      return refuse_ambiguous(t, item, of, err);
  }
  return TRILHA_OK;
}

/* An outbox that is newer than a rename takes the former place, which a rollback will have. */
static trilha_status begin_lineage(const tracing *t, trilha_declared *item, trilha_error *err) {
  TRILHA_BUFFER_SCOPED lineage = {0};
  const bool is_renamed = item->former_place.size > 0 && stored(t, item, item->former_place) == NULL;
  trilha_buffer_add_text(&lineage, is_renamed ? item->former_place : item->place);
  while (lineage.failed == TRILHA_OK &&
         (is_taken(t, item, trilha_buffer_text(&lineage)) || stored(t, item, trilha_buffer_text(&lineage)) != NULL))
    trilha_buffer_add_char(&lineage, '\'');
  const char *kept = trilha_arena_copy(t->history->arena, trilha_buffer_text(&lineage));
  if (kept == NULL || lineage.failed != TRILHA_OK) return trilha_error_no_memory(err);
  item->lineage = (trilha_text){kept, lineage.size};
  return TRILHA_OK;
}

/* A rollback could not tell the former class from the new one with its name. */
static trilha_status refuse_reused_place(const tracing *t, const trilha_declared *item, trilha_error *err) {
  if (item->former_place.size == 0 || stored(t, item, item->place) != NULL) return TRILHA_OK;
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (other != item && are_neighbours(item, other) && trilha_text_equal(other->place, item->former_place) &&
        stored(t, item, other->place) != NULL)
      return trilha_error_set(err, TRILHA_CONFLICT, "HANDLER_NAME_TAKEN",
                              "%.*s is the former class of %.*s, so a new handler of %.*s needs another class name",
                              SHOWN(other->place), SHOWN(item->place), SHOWN(item->type_pattern));
  return TRILHA_OK;
}

/* --- inboxes ------------------------------------------------------------------------------------------------------ */

/* Another inbox knows nothing of what the destination has committed. A rollback returns to a stored one. */
static trilha_status refuse_other_inbox(const tracing *t, const trilha_declared *item, trilha_text name,
                                        trilha_error *err) {
  const trilha_known_handler *other = NULL;
  for (const trilha_known_handler *k = t->history->known; item->inbox.size > 0 && k != NULL; k = k->next) {
    if (!trilha_text_equal(k->name, name) || k->inbox.size == 0) continue;
    if (trilha_text_equal(k->inbox, item->inbox)) return TRILHA_OK;
    if (k->is_running) other = k;
  }
  if (other == NULL) return TRILHA_OK;
  return trilha_error_set(
      err, TRILHA_CONFLICT, "HANDLER_INBOX_CHANGED",
      "'%.*s' has its inbox in the module '%.*s', and is now in '%.*s', so messages could run twice. "
      "If you renamed the module, call RenamedFrom(\"%.*s\"). Otherwise keep %.*s in its module "
      "with retired: true, and add a new class at a new destination",
      SHOWN(name), SHOWN(other->inbox), SHOWN(item->inbox), SHOWN(other->inbox), SHOWN(other->place));
}

static bool is_arriving(const tracing *t, const trilha_declared *item) {
  for (const trilha_known_handler *k = t->history->known; k != NULL; k = k->next)
    if (has_type(k, item) && trilha_text_equal(k->name, item->name) && trilha_text_equal(k->place, item->place))
      return false;
  return item->formerly.size > 0;
}

trilha_status trilha_handler_lineages_find(trilha_declared *items, size_t count, const trilha_handler_history *history,
                                           trilha_error *err) {
  const tracing t = {items, items + count, history};
  trilha_status status = TRILHA_OK;
  for (trilha_declared *item = items; item < t.end; item++) {
    item->lineage = is_listener(item) || item->role == TRILHA_ROLE_OTHER ? (trilha_text){0} : item->place;
    if (status == TRILHA_OK) status = refuse_reused_place(&t, item, err);
    if (status == TRILHA_OK) status = refuse_other_inbox(&t, item, item->name, err);
    if (status == TRILHA_OK && is_arriving(&t, item)) status = refuse_other_inbox(&t, item, item->formerly, err);
  }
  for (trilha_declared *item = items; item < t.end; item++) recall(&t, item, item->place, true);
  for (trilha_declared *item = items; item < t.end; item++) recall(&t, item, item->place, false);
  for (trilha_declared *item = items; item < t.end; item++) recall(&t, item, item->former_place, false);
  for (standing of = RUNNING; status == TRILHA_OK && of < STANDING_COUNT; of++) {
    status = succeed(&t, of, true, err);
    if (status == TRILHA_OK) status = succeed(&t, of, false, err);
  }
  for (trilha_declared *item = items; status == TRILHA_OK && item < t.end; item++) {
    if (is_new(item)) status = begin_lineage(&t, item, err);
    if (item->lineage.size == 0) item->lineage = item->place;
  }
  return status;
}
