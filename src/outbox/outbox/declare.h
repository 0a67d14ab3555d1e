/* outbox/declare: a process declares its routes and handlers, and the outbox follows the processes that are alive.
 *
 * A handler is a message type and a name, which is its destination. A message runs the code of the build that takes it.
 *
 * Adding a route is immediate. A route goes when a process or a migration has asked for that, and no live build wants
 * it. A build is live from its declaration until its last worker ends or stays silent.
 *
 * A handler that names a former destination *moves*. It runs at both destinations, and gets its new messages at the
 * former one until every live build knows of the move. The outbox keeps the move, so a rolled-back build follows it
 * too. relay/transition.c decides where each message runs, and keeps each aggregate's order. */
#ifndef TRILHA_OUTBOX_DECLARE_H
#define TRILHA_OUTBOX_DECLARE_H

#include "base/arena.h"
#include "outbox/recurring.h"
#include "trilha/outbox.h"

typedef enum trilha_role {
  TRILHA_ROLE_HANDLER,  /* handles the type at this destination, and wants its route */
  TRILHA_ROLE_LISTENER, /* handles it, and leaves the route to others */
  TRILHA_ROLE_RETIRED,  /* handles what waits, and asks to remove the route unless a listener shares it */
  TRILHA_ROLE_ROUTE,    /* only wants the route */
  TRILHA_ROLE_OWNER,    /* asks to remove every route of this destination; it has no type */
  TRILHA_ROLE_OTHER,    /* a handler that another process or relay runs; it is only compared */
  TRILHA_ROLE_COUNT
} trilha_role;
extern const char *const trilha_role_names[TRILHA_ROLE_COUNT];

typedef enum trilha_route_policy {
  TRILHA_ROUTES_CHANGE,  /* add and remove routes; DENIED if one is missing and the login may not */
  TRILHA_ROUTES_RESTORE, /* add only those that the outbox once had, and only if the login may */
  TRILHA_ROUTES_KEEP,
  TRILHA_ROUTES_COUNT
} trilha_route_policy;
extern const char *const trilha_route_policy_names[TRILHA_ROUTES_COUNT];

typedef struct trilha_declared {
  trilha_role role;
  bool is_retiring; /* set by the declaration: a retired handler beside listeners, which counts as one of them */
  trilha_text type_pattern, name;
  trilha_text place;    /* in the code, such as Class.method; only a hint, and may be absent */
  trilha_text formerly; /* the handler's previous name; may be absent */
  trilha_text from;     /* "start" or an ISO-8601 time: a new handler also gets stored messages; may be absent */
  /* Of a listener; each may be absent. */
  trilha_text former_place;  /* its previous place, which only a class that moves or retires may need */
  trilha_text inbox;         /* the module with whose inbox it commits */
  trilha_text other_inboxes; /* the modules whose inboxes its transaction can also write, one a line */
  trilha_text lineage;       /* set by the declaration: a listener's first place, and the place of any other item */
} trilha_declared;

typedef struct trilha_declaration {
  const trilha_declared *items;
  size_t count;
  const trilha_recurring_definition *schedules;
  size_t schedule_count;
  trilha_route_policy routes;
  bool only_enqueues; /* it runs no relay, so it adds routes and changes nothing else */
  bool dry_run;
  const char *former_line; /* what a user writes to name a former name, with {} for that name */
} trilha_declaration;

/* What a declaration did about an item's `from`. Later declarations do nothing about it. */
typedef enum trilha_past {
  TRILHA_PAST_NONE,
  TRILHA_PAST_STARTED, /* it requested a backfill */
  TRILHA_PAST_IGNORED  /* the handler has been getting messages at its destination */
} trilha_past;

/* Where a declared handler must run. */
typedef struct trilha_placement {
  const trilha_text *runs_at;
  size_t count;
  trilha_text first_name;   /* the key of its inbox rows, if each handler has its own */
  trilha_text move;         /* identifies its move among those of its type; absent if it runs only under its name */
  trilha_text former_inbox; /* the module that it has left in that move, whose inbox still counts; may be absent */
  trilha_past past;
} trilha_placement;

typedef struct trilha_route_name {
  trilha_text type_pattern, destination;
} trilha_route_name;

typedef struct trilha_declared_result {
  trilha_placement *placements; /* one for each item; empty for those that handle nothing */
  trilha_route_name *missing;   /* wanted routes that are not installed */
  size_t missing_count;
  trilha_route_name *surplus; /* with TRILHA_ROUTES_KEEP, installed routes that it would ask to remove */
  size_t surplus_count;
  trilha_text *live_schedules; /* the names that live builds declare; one may repeat */
  size_t live_schedule_count;
  trilha_text build; /* its id, for trilha_relay_set_build() */
} trilha_declared_result;

/* Call it before the relay starts, which must follow within 30 s. The result borrows from the arena and the items.
 *
 * Errors: CONFLICT (HANDLER_RENAMED, HANDLER_AMBIGUOUS, HANDLER_INBOX_CHANGED, HANDLER_NAME_TAKEN, BACKFILL_REFUSED,
 * SCHEDULE_NAME_TAKEN), which changes nothing; INVALID (PATTERN_INVALID, DESTINATION_INVALID), USAGE
 * (BACKFILL_FROM_INVALID), LIMIT (DESTINATIONS_MAX), DENIED, and those of the store. */
trilha_status trilha_outbox_declare(trilha_outbox *outbox, const trilha_declaration *declaration, trilha_arena *arena,
                                    trilha_declared_result *ret_result, trilha_error *error) TRILHA_MUST_USE;

#endif
