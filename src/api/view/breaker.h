/* view/breaker: JSON members of a destination's circuit breaker. */
#ifndef TRILHA_VIEW_BREAKER_H
#define TRILHA_VIEW_BREAKER_H

#include "trilha/breaker.h"
#include "trilha/outbox_browse.h"
#include "view/object.h"

void trilha_view_breaker(trilha_buffer *out, const trilha_outbox_breaker *breaker);
void trilha_view_tenant_state(trilha_buffer *out, const trilha_outbox_tenant_state *state);
/* The result of asking for a probe. */
void trilha_view_probe(trilha_buffer *out, trilha_text destination, bool asked);

#endif
