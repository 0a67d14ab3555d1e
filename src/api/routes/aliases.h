/* routes/aliases: replaces a request's abbreviated ids and states' labels by their values before a route reads them. */
#ifndef TRILHA_ROUTES_ALIASES_H
#define TRILHA_ROUTES_ALIASES_H

#include "routes/routes_internal.h"

/* Both find only ids of the caller's tenants. False: an error was answered. */

/* Resolves the id among the operands of the route with this pattern. Call it first. */
bool trilha_api_resolve_path(trilha_call *call, const char *pattern);
/* Resolves a query parameter or a member of the body, if its name is that of an id or a state. */
bool trilha_api_resolve_value(trilha_call *call, const char *name, trilha_text *value);

#endif
