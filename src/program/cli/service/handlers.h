/* cli/handlers: passes the file's destinations to outbox/declare, which keeps the routes.
 *
 * Each destination with `types` has a relay of its own, and so is a build of its own. */
#ifndef TRILHA_CLI_SERVICE_HANDLERS_H
#define TRILHA_CLI_SERVICE_HANDLERS_H

#include "cli/service/part.h"
#include "outbox/declare.h"

/* Whether the file manages this destination's routes in that source. */
bool trilha_handlers_has_routes(const trilha_config_destination *destination, const trilha_config_source *source);
/* Whether the outbox refused the file itself, so that trying again cannot help. */
bool trilha_handlers_is_refusal(const trilha_error *error);

/* Compares every destination of the part's source with the outbox, and changes nothing. */
trilha_status trilha_handlers_check(const trilha_part *part, trilha_outbox *outbox,
                                    trilha_error *error) TRILHA_MUST_USE;
/* Adds their missing routes, and removes none. It precedes the declarations of single destinations, so that a type that
 * changes its destination always has a route. */
trilha_status trilha_handlers_add_routes(const trilha_part *part, trilha_outbox *outbox,
                                         trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_handlers_relay {
  trilha_text names[TRILHA_OUTBOX_DESTINATIONS_MAX]; /* its own first */
  size_t count;
  trilha_text build;
  bool lacks_routes; /* and the login may not add them */
} trilha_handlers_relay;

/* Declares one destination, and returns what its relay must serve. The result borrows from the arena. */
trilha_status trilha_handlers_declare(const trilha_part *part, trilha_outbox *outbox,
                                      const trilha_config_destination *destination, trilha_arena *arena,
                                      trilha_handlers_relay *ret_relay, trilha_error *error) TRILHA_MUST_USE;

#endif
