/* transport/reaction/envelopes: copies of envelopes for a call that may outlive its lease. Private header. */
#ifndef TRILHA_TRANSPORT_REACTION_ENVELOPES_H
#define TRILHA_TRANSPORT_REACTION_ENVELOPES_H

#include "base/arena.h"
#include "trilha/transport.h"

/* Deep copies in `arena`, with `timeout_ms` lowered to `limit_ms` unless that is 0. NULL when out of memory. */
trilha_envelope *trilha_envelopes_copy(trilha_arena *arena, const trilha_envelope *envelopes, size_t count,
                                       unsigned limit_ms);

#endif
