/* outbox/handler_lineage: identifies the listeners that share a destination, whatever their classes are called.
 *
 * A listener's *lineage* is its first place in the code, and the outbox stores every place that a build has had or
 * named. So a rollback has no new place. A new place succeeds one that the build lacks if the listener names it, or if
 * the two are the only pair: first among the places that end alike, as after a change of namespace, and then among all.
 * If a new and a missing place are left over, the declaration is refused.
 *
 * A stored place that has ended is its handler's return in a build that has run here (handler_digests.c). In a new
 * build it may be a renamed class with a reused name, so there it needs a line if another place is missing. */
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

static bool is_new(const trilha_declared *item) {
  return item->lineage.size == 0 && item->place.size > 0 && trilha_declared_is_listener(item);
}

/* --- stored places ------------------------------------------------------------------------------------------------ */

static int closeness(const trilha_known_handler *known, const trilha_declared *item, trilha_text place) {
  return 8 * trilha_text_equal(known->name, item->name) + 4 * trilha_text_equal(known->name, item->formerly) +
         2 * trilha_text_equal(known->place, place) + known->is_newest;
}

static const trilha_known_handler *stored(const tracing *t, const trilha_declared *item, trilha_text place) {
  const trilha_known_handler *found = NULL;
  for (const trilha_known_handler *k = t->history->known; place.size > 0 && k != NULL; k = k->next)
    if (has_type(k, item) && (trilha_text_equal(k->place, place) || trilha_text_equal(k->lineage, place)) &&
        (found == NULL || closeness(k, item, place) > closeness(found, item, place)))
      found = k;
  return found;
}

static bool is_taken(const tracing *t, const trilha_declared *item, trilha_text lineage) {
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (are_neighbours(item, other) && trilha_text_equal(other->lineage, lineage)) return true;
  return false;
}

static bool is_at(const trilha_known_handler *known, const trilha_declared *item) {
  return trilha_text_equal(known->name, item->name) || trilha_text_equal(known->name, item->formerly);
}

static bool is_owed(const tracing *t, trilha_text type_pattern, trilha_text lineage) {
  for (const trilha_debt *debt = t->history->debts; debt != NULL; debt = debt->next)
    if (trilha_text_equal(debt->type_pattern, type_pattern) && trilha_text_equal(debt->lineage, lineage)) return true;
  return false;
}

/* Whether the place has returned beside the class that replaced it, and so has begun a second lineage. */
static bool has_split_off(const trilha_known_handler *known) {
  return known->lineage.size > known->place.size && known->lineage.data[known->place.size] == '\'' &&
         memcmp(known->lineage.data, known->place.data, known->place.size) == 0;
}

/* A build that has run here keeps its lineages. */
static void recall_past(const tracing *t, trilha_declared *item) {
  const trilha_known_handler *own = item->past_lineage.size > 0 ? stored(t, item, item->place) : NULL;
  if (own == NULL) return;
  const trilha_text lineage = has_split_off(own) ? own->lineage : item->past_lineage;
  if (!is_taken(t, item, lineage)) item->lineage = lineage;
}

/* If two places of one lineage meet in a build, the first in this order keeps it. */
typedef enum recency { NEWEST, LATEST, ANY } recency;

static void recall(const tracing *t, trilha_declared *item, trilha_text place, recency least) {
  const trilha_known_handler *known = item->lineage.size == 0 ? stored(t, item, place) : NULL;
  if (known == NULL || is_taken(t, item, known->lineage)) return;
  if ((known->is_newest ? NEWEST : known->is_latest ? LATEST : ANY) <= least) item->lineage = known->lineage;
}

/* --- renamed classes ---------------------------------------------------------------------------------------------- */

/* Longer namespaces are compared by this many of their last parts. */
enum { NAME_PARTS_MAX = 8 };

static bool is_retired(const trilha_declared *item) {
  return item->is_retiring || item->role == TRILHA_ROLE_RETIRED;
}

/* A class may handle a type at several destinations, and be renamed at all of them at once. */
static bool is_same_class(const trilha_declared *item, const trilha_declared *other) {
  return trilha_text_equal(item->place, other->place);
}

static bool is_recent(const trilha_known_handler *known) {
  return known->is_latest || known->is_newest;
}

static bool has_run_at(const tracing *t, const trilha_declared *item, trilha_text lineage) {
  for (const trilha_known_handler *k = t->history->known; k != NULL; k = k->next)
    if (has_type(k, item) && is_at(k, item) && is_recent(k) && trilha_text_equal(k->lineage, lineage)) return true;
  return false;
}

/* Whether the item may be that lineage's handler at a second destination, and so does not stand for the known one. */
static bool runs_apart(const tracing *t, const trilha_declared *item, const trilha_known_handler *known) {
  if (is_at(known, item) || !is_recent(known)) return false;
  for (const trilha_move *move = t->history->moves; move != NULL; move = move->next)
    if (trilha_text_equal(move->type_pattern, known->type_pattern) && trilha_move_has(move, known->lineage) &&
        trilha_move_step_named(move, known->name) != NULL && trilha_move_step_named(move, item->name) != NULL)
      return false;
  return item->role == TRILHA_ROLE_OTHER || has_run_at(t, item, known->lineage);
}

/* Whether one of the build's handlers is the known one. */
static bool is_present(const tracing *t, const trilha_declared *item, const trilha_known_handler *known) {
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (has_type(known, other) && trilha_text_equal(other->lineage, known->lineage) &&
        (are_neighbours(item, other) || !(is_same_class(item, other) || runs_apart(t, other, known))))
      return true;
  return false;
}

/* Whether it has moved on, perhaps to a process that has not declared it yet, and the item is not where it went. */
static bool has_left(const tracing *t, const trilha_declared *item, const trilha_known_handler *known) {
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (has_type(known, other) && trilha_text_equal(other->lineage, known->lineage) && !is_same_class(item, other) &&
        !has_run_at(t, other, known->lineage))
      return true;
  for (const trilha_move *move = t->history->moves; !known->is_latest && move != NULL; move = move->next) {
    const trilha_text current = trilha_move_current(move)->name;
    if (trilha_text_equal(move->type_pattern, known->type_pattern) && trilha_move_has(move, known->lineage) &&
        !trilha_text_equal(current, known->name) && !trilha_text_equal(current, item->name))
      return true;
  }
  return false;
}

/* What a known handler is to a new class. */
typedef enum standing {
  UNRELATED, /* it is in the build or at another destination, or no message depends on it any more */
  ABSENT,    /* it is owed messages or has moved on, so only a line makes the class its successor */
  REPLACED   /* it was there until this build, or until the newest one was rolled back */
} standing;

/* Only one of a lineage's rows counts: the latest, and at the item's own name if there is any. */
static standing standing_of(const tracing *t, const trilha_declared *item, const trilha_known_handler *known) {
  const bool is_here = trilha_text_equal(known->name, item->name);
  if (!has_type(known, item) || !is_at(known, item) || is_present(t, item, known)) return UNRELATED;
  bool is_running = false, is_newest = false, has_retired = false, is_earlier = true;
  for (const trilha_known_handler *k = t->history->known; k != NULL; k = k->next) {
    if (!has_type(k, item) || !trilha_text_equal(k->lineage, known->lineage)) continue;
    if (!is_here && trilha_text_equal(k->name, item->name)) return UNRELATED;
    if (!trilha_text_equal(k->name, known->name)) continue;
    is_earlier &= k != known;
    if (k->is_latest != known->is_latest ? k->is_latest : is_earlier) return UNRELATED;
    is_running |= k->is_running || (k->is_newest && !k->is_retired);
    is_newest |= k->is_newest;
    has_retired |= k->is_retired;
  }
  const bool has_debt = is_owed(t, known->type_pattern, known->lineage);
  if (is_running) return has_debt || has_left(t, item, known) ? ABSENT : REPLACED;
  if (has_retired && !is_retired(item)) return UNRELATED;
  if (has_retired && (known->is_latest || is_newest)) return REPLACED;
  return has_debt ? ABSENT : UNRELATED;
}

/* How much of two places must be equal: the last parts of the class's dotted name, and perhaps of its type arguments.
 */
typedef struct likeness {
  int parts;
  bool has_arguments;
} likeness;

/* Takes the next name of a place such as Shop.Copy`2[Shop.Paid,Shop.Orders], and returns its last parts. */
static trilha_text take_last_parts(trilha_text *rest, int parts) {
  const char *name = rest->data;
  size_t end = 0;
  while (end < rest->size && name[end] != '[' && name[end] != ',') end++;
  *rest = end < rest->size ? (trilha_text){name + end + 1, rest->size - end - 1} : TRILHA_TEXT("");
  size_t start = end;
  for (; parts > 0 && start > 0; start--)
    if (name[start - 1] == '.' && --parts == 0) break;
  return (trilha_text){name + start, end - start};
}

static bool end_alike(trilha_text place, trilha_text other, likeness like) {
  do {
    if (!trilha_text_equal(take_last_parts(&place, like.parts), take_last_parts(&other, like.parts))) return false;
  } while (like.has_arguments && place.size + other.size > 0);
  return true;
}

static bool may_succeed(const tracing *t, const trilha_declared *item, const trilha_known_handler *known,
                        likeness like) {
  return is_new(item) && standing_of(t, item, known) == REPLACED && end_alike(item->place, known->place, like);
}

static void succeed_if_only_pair(const tracing *t, trilha_declared *item, likeness like) {
  const trilha_known_handler *found = NULL;
  for (const trilha_known_handler *k = t->history->known; k != NULL; k = k->next) {
    if (!may_succeed(t, item, k, like)) continue;
    if (found != NULL) return;
    found = k;
  }
  if (found == NULL) return;
  for (const trilha_declared *other = t->items; other < t->end; other++)
    for (const trilha_known_handler *k = t->history->known; !is_same_class(item, other) && k != NULL; k = k->next)
      if (has_type(k, item) && trilha_text_equal(k->lineage, found->lineage) && may_succeed(t, other, k, like)) return;
  item->lineage = found->lineage;
}

static bool may_succeed_the_same(const tracing *t, const trilha_declared *item, const trilha_declared *other) {
  for (const trilha_known_handler *k = t->history->known; is_new(other) && k != NULL; k = k->next)
    if (standing_of(t, item, k) != UNRELATED && standing_of(t, other, k) != UNRELATED) return true;
  return false;
}

static trilha_status refuse_ambiguous(const tracing *t, const trilha_declared *item, trilha_error *err) {
  if (!may_succeed_the_same(t, item, item)) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED gone = {0}, come = {0};
  for (const trilha_known_handler *k = t->history->known; k != NULL; k = k->next)
    if (standing_of(t, item, k) != UNRELATED)
      trilha_buffer_add_format(&gone, "%s\"%.*s\"", gone.size > 0 ? " or " : "", SHOWN(k->place));
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (may_succeed_the_same(t, item, other))
      trilha_buffer_add_format(&come, "%s%.*s", come.size > 0 ? ", " : "", SHOWN(other->place));
  return trilha_error_set(err, TRILHA_CONFLICT, "HANDLER_AMBIGUOUS",
                          "the handlers of %.*s at '%.*s' have lost and gained classes, and it is unclear which were "
                          "renamed. Keep a removed one with retired: true, and give a renamed one its former class: "
                          "renamedFrom: %.*s. The new classes are %.*s. A new handler can also take a destination of "
                          "its own. If this build is older than the outbox, you can instead deploy the newer one with "
                          "this build's class in renamedFrom first",
                          SHOWN(item->type_pattern), SHOWN(item->name), SHOWN(trilha_buffer_text(&gone)),
                          SHOWN(trilha_buffer_text(&come)));
}

/* --- reused names ------------------------------------------------------------------------------------------------- */

/* In a new build, the stored handler with the item's place, unless the newest build had it in the same way. */
static const trilha_known_handler *namesake_of(const tracing *t, const trilha_declared *item) {
  const trilha_known_handler *own = item->past_lineage.size == 0 ? stored(t, item, item->place) : NULL;
  return own != NULL && is_at(own, item) && own->is_newest && (!own->is_retired || is_retired(item)) ? NULL : own;
}

/* Whether the line names a class of the newest build. A place with another lineage may be younger than the line. */
static bool has_fresh_line(const tracing *t, const trilha_declared *item) {
  const trilha_known_handler *former = stored(t, item, item->former_place);
  return former != NULL && is_at(former, item) && former->is_newest &&
         trilha_text_equal(former->lineage, former->place);
}

static void recall_line_before_namesake(const tracing *t, trilha_declared *item) {
  if (item->former_place.size == 0 || (namesake_of(t, item) == NULL && !has_fresh_line(t, item))) return;
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (are_neighbours(item, other) && trilha_text_equal(other->place, item->former_place)) return;
  recall(t, item, item->former_place, ANY);
}

static bool has_new_neighbour(const tracing *t, const trilha_declared *item) {
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (are_neighbours(item, other) && is_new(other)) return true;
  return false;
}

/* A running handler's former class reverts its rename, unless a new class may be that handler instead.
 * A handler that is owed messages is expected back, whichever others are absent. */
static trilha_status refuse_unclear_return(const tracing *t, const trilha_declared *item, trilha_error *err) {
  const trilha_known_handler *own = trilha_declared_is_listener(item) ? namesake_of(t, item) : NULL;
  if (own == NULL || !trilha_text_equal(own->lineage, item->lineage) || stored(t, item, item->former_place) != NULL)
    return TRILHA_OK;
  if (own->is_running && is_at(own, item) && !has_new_neighbour(t, item)) return TRILHA_OK;
  const bool is_expected = is_owed(t, item->type_pattern, item->lineage);
  TRILHA_BUFFER_SCOPED gone = {0};
  for (const trilha_known_handler *k = t->history->known; k != NULL; k = k->next) {
    const standing found = standing_of(t, item, k);
    if (found == REPLACED || (found == ABSENT && !is_expected))
      trilha_buffer_add_format(&gone, "%s\"%.*s\"", gone.size > 0 ? " or " : "", SHOWN(k->place));
  }
  if (gone.size == 0) return trilha_buffer_check(&gone, err);
  return trilha_error_set(err, TRILHA_CONFLICT, "HANDLER_AMBIGUOUS",
                          "the handlers of %.*s at '%.*s' have lost a class and gained %.*s, a name that this outbox "
                          "already knows. If you renamed the lost class, write renamedFrom: %.*s. If this is the "
                          "handler that had the name before, write renamedFrom: \"%.*s\". To roll back without a "
                          "line, deploy the binaries that ran here",
                          SHOWN(item->type_pattern), SHOWN(item->name), SHOWN(item->place),
                          SHOWN(trilha_buffer_text(&gone)), SHOWN(item->place));
}

/* A class that was replaced at one of its two destinations shares its lineage with the replacement. */
static trilha_status refuse_meeting(const tracing *t, const trilha_declared *item, trilha_error *err) {
  const trilha_known_handler *own = item->past_lineage.size == 0 ? stored(t, item, item->place) : NULL;
  if (own == NULL || !trilha_declared_is_listener(item) || !trilha_text_equal(own->name, item->formerly))
    return TRILHA_OK;
  for (const trilha_declared *other = t->items; other < t->end; other++) {
    const trilha_known_handler *its = stored(t, other, other->place);
    if (its != NULL && are_neighbours(item, other) && trilha_text_equal(its->lineage, own->lineage) &&
        runs_apart(t, other, own))
      return trilha_error_set(err, TRILHA_CONFLICT, "HANDLER_NAME_TAKEN",
                              "%.*s and %.*s were once the same class, so they cannot both handle %.*s at '%.*s': "
                              "move %.*s to another destination",
                              SHOWN(item->place), SHOWN(other->place), SHOWN(item->type_pattern), SHOWN(item->name),
                              SHOWN(item->place));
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

/* A rollback could not tell the former class from the new one with its name. The lines of two classes that swap their
 * names would swap them back in the next build. */
static trilha_status refuse_reused_place(const tracing *t, const trilha_declared *item, trilha_error *err) {
  if (item->former_place.size == 0 || item->past_lineage.size > 0) return TRILHA_OK;
  for (const trilha_declared *other = t->items; other < t->end; other++)
    if (other != item && are_neighbours(item, other) && trilha_text_equal(other->place, item->former_place) &&
        stored(t, item, other->place) != NULL &&
        (stored(t, item, item->place) == NULL || (has_fresh_line(t, item) && has_fresh_line(t, other))))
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
    if (k->is_running && k->is_latest) other = k;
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
    item->lineage =
        trilha_declared_is_listener(item) || item->role == TRILHA_ROLE_OTHER ? (trilha_text){0} : item->place;
    if (status == TRILHA_OK) status = refuse_reused_place(&t, item, err);
    if (status == TRILHA_OK) status = refuse_meeting(&t, item, err);
    if (status == TRILHA_OK) status = refuse_other_inbox(&t, item, item->name, err);
    if (status == TRILHA_OK && is_arriving(&t, item)) status = refuse_other_inbox(&t, item, item->formerly, err);
  }
  for (trilha_declared *item = items; item < t.end; item++) recall_past(&t, item);
  for (trilha_declared *item = items; item < t.end; item++) recall_line_before_namesake(&t, item);
  for (recency least = NEWEST; least <= ANY; least++)
    for (trilha_declared *item = items; item < t.end; item++) recall(&t, item, item->place, least);
  for (trilha_declared *item = items; item < t.end; item++) recall(&t, item, item->former_place, ANY);
  for (trilha_declared *item = items; status == TRILHA_OK && item < t.end; item++)
    status = refuse_unclear_return(&t, item, err);
  for (int parts = NAME_PARTS_MAX; parts >= 0; parts--) {
    for (trilha_declared *item = items; item < t.end; item++) succeed_if_only_pair(&t, item, (likeness){parts, true});
    for (trilha_declared *item = items; item < t.end; item++) succeed_if_only_pair(&t, item, (likeness){parts, false});
  }
  for (trilha_declared *item = items; status == TRILHA_OK && item < t.end; item++)
    status = refuse_ambiguous(&t, item, err);
  for (trilha_declared *item = items; status == TRILHA_OK && item < t.end; item++)
    if (is_new(item) && item->former_place.size > 0) status = begin_lineage(&t, item, err);
  for (trilha_declared *item = items; status == TRILHA_OK && item < t.end; item++) {
    if (is_new(item)) status = begin_lineage(&t, item, err);
    if (item->lineage.size == 0) item->lineage = item->place;
  }
  return status;
}
