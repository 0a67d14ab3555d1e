/* store/breaker: the stored names of a breaker's states. */
#include "store/breaker.h"

static const char *const NAMES[TRILHA_BREAKER_STATES] = {[TRILHA_BREAKER_PASSING] = "passing",
                                                         [TRILHA_BREAKER_FAILING] = "failing",
                                                         [TRILHA_BREAKER_OPEN] = "open",
                                                         [TRILHA_BREAKER_HELD] = "held"};

const char *trilha_breaker_state_name(trilha_breaker_state state) {
  return NAMES[state];
}

trilha_breaker_state trilha_breaker_state_of(trilha_text name) {
  for (trilha_breaker_state state = TRILHA_BREAKER_PASSING; state < TRILHA_BREAKER_STATES; state++)
    if (trilha_text_is(name, NAMES[state])) return state;
  return TRILHA_BREAKER_PASSING;
}
