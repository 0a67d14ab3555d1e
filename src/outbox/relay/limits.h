/* relay/limits: gives a relay the settings that its handlers have of their own. */
#ifndef TRILHA_RELAY_LIMITS_H
#define TRILHA_RELAY_LIMITS_H

#include "trilha/limits.h"
#include "trilha/relay.h"

/* Limits (docs/reference/limits.md). */
enum { TRILHA_LIMIT_COUNT_MAX = 1000000, TRILHA_LIMIT_MS_MAX = 2000000000 };

typedef struct trilha_limited_handler {
  trilha_text name;
  trilha_text place;          /* in the code, for errors; may be absent */
  const trilha_text *runs_at; /* its other destinations, during a rename */
  size_t runs_at_count;
  trilha_limits limits;
} trilha_limited_handler;

typedef struct trilha_relay_limits {
  const trilha_limited_handler *handlers; /* also those without settings, whose names and time limits count */
  size_t count;
  bool keeps_lease; /* the relay's lease was asked for, so it does not follow a time limit */
  int64_t inbox_retention_ms, restore_window_ms; /* as in trilha_relay_options */
} trilha_relay_limits;

/* Call it once, before the relay runs. It borrows nothing. USAGE (HANDLER_LIMITS) names a handler whose values are
 * invalid or conflict, and USAGE (WINDOW_INVALID) one whose lease or retries do not fit. */
trilha_status trilha_relay_set_limits(trilha_relay *relay, const trilha_relay_limits *limits,
                                      trilha_error *err) TRILHA_MUST_USE;
/* The same checks without a relay, so that a mistake stops a start before it has changed anything. */
trilha_status trilha_relay_check_limits(const trilha_relay_options *options, const trilha_relay_limits *limits,
                                        trilha_error *err) TRILHA_MUST_USE;
/* For the options of that check. */
trilha_transport trilha_relay_unused_transport(trilha_text destination, unsigned max_in_flight);

#endif
