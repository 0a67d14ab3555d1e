/* outbox/handler_inboxes: keeps a handler from running a message again because it commits with another module's inbox.
 *
 * A name stays with its module. A handler that moves to another module's name also writes a row to the inbox that it
 * has left until the move has ended, because older builds look only there. */
#include "base/error.h"
#include "outbox/declare_internal.h"

/* A rollback returns to a stored inbox. */
static trilha_status refuse_taken_along(const trilha_handler_history *history, const trilha_declared *item,
                                        trilha_error *err) {
  const trilha_known_handler *other = NULL;
  for (const trilha_known_handler *k = history->known; k != NULL; k = k->next) {
    if (!trilha_text_equal(k->name, item->name) || k->inbox.size == 0) continue;
    if (trilha_text_equal(k->inbox, item->inbox)) return TRILHA_OK;
    if (k->is_running && k->is_latest) other = k;
  }
  if (other == NULL) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CONFLICT, "HANDLER_INBOX_CHANGED",
                          "'%.*s' has its inbox in the module '%.*s', and is now in '%.*s', so messages could run "
                          "twice. If you renamed the module, call RenamedFrom(\"%.*s\"). To move the handler, give it "
                          "another name and movingFrom: \"%.*s\"",
                          TRILHA_SHOWN(item->name), TRILHA_SHOWN(other->inbox), TRILHA_SHOWN(item->inbox),
                          TRILHA_SHOWN(other->inbox), TRILHA_SHOWN(item->name));
}

static trilha_text inbox_at(const trilha_handler_history *history, trilha_text type_pattern, trilha_text name) {
  trilha_text found = {0};
  for (const trilha_known_handler *k = history->known; k != NULL; k = k->next)
    if (trilha_text_equal(k->name, name) && trilha_text_equal(k->type_pattern, type_pattern) && k->inbox.size > 0 &&
        (found.size == 0 || k->is_latest))
      found = k->inbox;
  return found;
}

static bool runs_at(const trilha_placement *placement, trilha_text name) {
  for (size_t i = 0; i < placement->count; i++)
    if (trilha_text_equal(placement->runs_at[i], name)) return true;
  return false;
}

/* One inbox row stands for all classes of a name, so two modules cannot each run some of them. */
static trilha_status refuse_split(const trilha_declaration *declaration, const trilha_declared *item, trilha_text name,
                                  trilha_error *err) {
  for (const trilha_declared *other = declaration->items; other < declaration->items + declaration->count; other++)
    if (other->inbox.size > 0 && !trilha_text_equal(other->inbox, item->inbox) &&
        trilha_text_equal(other->type_pattern, item->type_pattern) &&
        (trilha_text_equal(other->name, name) || trilha_text_equal(other->formerly, name)))
      return trilha_error_set(err, TRILHA_CONFLICT, "HANDLER_INBOX_CHANGED",
                              "%.*s cannot leave its module while it commits together with %.*s at '%.*s'. First give "
                              "it a name of its own there, with HandleAt and movingFrom: \"%.*s\". Move it on an hour "
                              "after that deployment, when no older message waits at '%.*s'",
                              TRILHA_SHOWN(item->place), TRILHA_SHOWN(other->place), TRILHA_SHOWN(name),
                              TRILHA_SHOWN(name), TRILHA_SHOWN(name));
  return TRILHA_OK;
}

/* A handler writes one former inbox, and only the first module's shows what has run there. */
static trilha_status refuse_third_module(const trilha_declared *item, trilha_text first_name, trilha_error *err) {
  return trilha_error_set(err, TRILHA_CONFLICT, "HANDLER_INBOX_CHANGED",
                          "%.*s cannot move to a third module while it is still leaving '%.*s', or messages could run "
                          "twice. Move it on an hour after that deployment, when no older message waits at '%.*s'",
                          TRILHA_SHOWN(item->place), TRILHA_SHOWN(first_name), TRILHA_SHOWN(first_name));
}

trilha_status trilha_handler_inbox_follow(const trilha_declaration *declaration, const trilha_handler_history *history,
                                          const trilha_declared *item, const trilha_move *move,
                                          trilha_placement *placement, trilha_error *err) {
  if (item->inbox.size == 0 || item->role == TRILHA_ROLE_OTHER) return TRILHA_OK;
  trilha_status status = refuse_taken_along(history, item, err);
  if (status != TRILHA_OK || move == NULL) return status;
  const trilha_move_step *own = trilha_move_step_named(move, item->name), *left = NULL;
  bool is_needed = false;
  for (const trilha_move_step *step = move->steps; status == TRILHA_OK && step != own; step = step->next) {
    const trilha_text inbox = inbox_at(history, item->type_pattern, step->name);
    if (inbox.size == 0 || trilha_text_equal(inbox, item->inbox) || !runs_at(placement, step->name)) continue;
    if (left != NULL && left->has_work && !trilha_text_equal(inbox, inbox_at(history, item->type_pattern, left->name)))
      return refuse_third_module(item, left->name, err);
    placement->former_inbox = trilha_lines_have(item->other_inboxes, inbox) ? inbox : (trilha_text){0};
    left = step;
    is_needed |= step->has_work || !own->has_begun;
    if ((own->is_new || !own->has_begun) && (step->has_work || step->number == own->number - 1))
      status = refuse_split(declaration, item, step->name, err);
  }
  if (status != TRILHA_OK || !is_needed || placement->former_inbox.size > 0) return status;
  return trilha_error_set(err, TRILHA_CONFLICT, "HANDLER_INBOX_CHANGED",
                          "%.*s moves from the module '%.*s', whose inbox it must also write. That needs both modules "
                          "in this process and in one database, without an ordered inbox. Otherwise stop producing "
                          "%.*s, wait until no message waits at '%.*s', stop every replica, and then migrate and "
                          "deploy without movingFrom",
                          TRILHA_SHOWN(item->place), TRILHA_SHOWN(inbox_at(history, item->type_pattern, left->name)),
                          TRILHA_SHOWN(item->type_pattern), TRILHA_SHOWN(left->name));
}
