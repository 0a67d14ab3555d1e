/* outbox/declare: what an outbox knows of handlers, and a declaration that is compared with it. Private header. */
#ifndef TRILHA_OUTBOX_DECLARE_INTERNAL_H
#define TRILHA_OUTBOX_DECLARE_INTERNAL_H

#include "base/text.h"
#include "outbox/declare.h"
#include "outbox/outbox.h"

#define TRILHA_SHOWN(text) (int)(text).size, (text).data

/* A route that the outbox has, or once had. */
typedef struct trilha_past_route {
  struct trilha_past_route *next;
  trilha_text type_pattern, name;
  bool is_installed, has_lanes;
  bool was_served; /* a relay has run for its destination */
  bool is_leaving; /* a migration has removed it, but a live build keeps it or its messages still wait */
} trilha_past_route;

typedef struct trilha_known_handler {
  struct trilha_known_handler *next;
  trilha_text type_pattern, name, place, lineage, inbox;
  bool is_latest, is_retired;
  bool is_running; /* no build has yet served its destination without it */
} trilha_known_handler;

typedef struct trilha_move_step {
  struct trilha_move_step *next; /* by number; several builds may propose the same one */
  int64_t number;
  trilha_text name, places; /* the handler's lineages, each followed by a line feed */
  bool has_begun, is_shared, has_work;
  bool is_new; /* this declaration adds it */
} trilha_move_step;

typedef struct trilha_move {
  struct trilha_move *next;
  trilha_text type_pattern, id;
  trilha_move_step *steps; /* the first has always begun */
} trilha_move;

/* One build's declaration of a schedule. */
typedef struct trilha_stored_schedule {
  struct trilha_stored_schedule *next;
  trilha_text name, message_type;
  trilha_text destinations; /* the names and former names of the build's handlers, each followed by a line feed */
  bool is_live;
} trilha_stored_schedule;

typedef struct trilha_handler_history {
  trilha_arena *arena;
  trilha_past_route *routes;
  trilha_known_handler *known;
  trilha_move *moves;
  trilha_stored_schedule *schedules;
  int64_t begun_steps; /* without each move's first */
} trilha_handler_history;

/* handler_history.c */
trilha_status trilha_handler_history_read(trilha_outbox *outbox, trilha_arena *arena, trilha_handler_history *ret,
                                          trilha_error *err) TRILHA_MUST_USE;
/* NULL: the outbox never had it. */
const trilha_past_route *trilha_past_route_of(const trilha_handler_history *history, trilha_text type_pattern,
                                              trilha_text name);
bool trilha_route_is_installed(const trilha_handler_history *history, trilha_text type_pattern, trilha_text name);
bool trilha_route_gets_or_has_messages(const trilha_handler_history *history, trilha_text type_pattern,
                                       trilha_text name);
/* Whether it had the item's type, at the item's name or former name. */
bool trilha_known_is_at(const trilha_known_handler *known, const trilha_declared *item);
/* `lines` has a line feed after each. */
bool trilha_lines_have(trilha_text lines, trilha_text line);
bool trilha_move_has(const trilha_move *move, trilha_text lineage);
/* Whether every type of `inner` is one of `outer`. */
bool trilha_pattern_covers(trilha_text outer, trilha_text inner);
/* The step that gets the new messages. */
trilha_move_step *trilha_move_current(const trilha_move *move);
/* The last step of that name, or NULL. */
trilha_move_step *trilha_move_step_named(const trilha_move *move, trilha_text name);

/* handler_lineage.c: sets each item's lineage. */
trilha_status trilha_handler_lineages_find(trilha_declared *items, size_t count, const trilha_handler_history *history,
                                           trilha_error *err) TRILHA_MUST_USE;
/* Refuses a class that may be a moving or retiring one under another name. `moves` are the stored ones of each item. */
trilha_status trilha_handler_lineages_check(const trilha_declaration *declaration,
                                            const trilha_handler_history *history, trilha_move *const *moves,
                                            trilha_error *err) TRILHA_MUST_USE;
bool trilha_lineage_is_declared(const trilha_declared *items, size_t count, const trilha_known_handler *known);

/* handler_moves.c: finds each item's move, or NULL. It adds new moves and steps to `history`, and stores nothing. */
trilha_status trilha_handler_moves_find(const trilha_declaration *declaration, trilha_handler_history *history,
                                        trilha_move **ret_moves, trilha_error *err) TRILHA_MUST_USE;

/* handler_inboxes.c: sets the placement's former inbox, or refuses the item. `move` is NULL once it has ended. */
trilha_status trilha_handler_inbox_follow(const trilha_declaration *declaration, const trilha_handler_history *history,
                                          const trilha_declared *item, const trilha_move *move,
                                          trilha_placement *placement, trilha_error *err) TRILHA_MUST_USE;

/* declared_routes.c: lists the result's missing and surplus routes, and adds the missing ones if the policy allows. */
trilha_status trilha_declared_routes_check(trilha_outbox *outbox, const trilha_declaration *declaration,
                                           const trilha_handler_history *history, trilha_declared_result *result,
                                           trilha_error *err) TRILHA_MUST_USE;

/* declared_schedules.c: refuses a name that another application has. It counts the *namesakes*, which are the stored
 * schedules that have a declared one's name and another type. */
trilha_status trilha_declared_schedules_check(const trilha_declaration *declaration,
                                              const trilha_handler_history *history, int64_t *ret_namesakes,
                                              trilha_error *err) TRILHA_MUST_USE;
/* Adds the member "schedules" of a build's document. */
void trilha_declared_schedules_write(const trilha_declaration *declaration, trilha_buffer *out);
trilha_status trilha_declared_schedules_list(const trilha_handler_history *history, trilha_declared_result *result,
                                             trilha_error *err) TRILHA_MUST_USE;

static inline bool trilha_role_handles(trilha_role role) {
  return role != TRILHA_ROLE_ROUTE && role != TRILHA_ROLE_OWNER;
}

/* Whether the declaring process runs it. */
static inline bool trilha_role_is_run(trilha_role role) {
  return trilha_role_handles(role) && role != TRILHA_ROLE_OTHER;
}

/* Whether it has a lineage. Only a host with listeners names the inbox of a retired handler. */
static inline bool trilha_declared_is_listener(const trilha_declared *item) {
  return item->role == TRILHA_ROLE_LISTENER || (item->role == TRILHA_ROLE_RETIRED && item->inbox.size > 0);
}

#endif
